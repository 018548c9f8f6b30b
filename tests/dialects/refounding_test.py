#!/usr/bin/python3
# takes: 15 s
# time limit: 600 s
"""Empty restarts that race with nodes which still run: of their cluster, or of the one before."""
import os
import pathlib
import shutil
import signal
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from harness import LONG, QUORATE, case, equal, expect, main, run, wait_until  # noqa: E402
from replicas_manager import Manager  # noqa: E402
from ring_servers import SERVERS, Ring, generate  # noqa: E402
from view_cluster import SETTLE_S, Client, Partitioned, Sharded  # noqa: E402

RACES = 20 if LONG else 1
# On a busy machine the added node may be stalled for longer than a founder on loopback waits.
PATIENT = [] if LONG else ["--founding-wait-ms", 20000]


def restart_first_view(cluster):
    """Node 3 has been added, and holds the key."""
    for _ in range(RACES):
        cluster.wait_until_stable([1, 2, 3])
        cluster.kill(1, 2)
        cluster.start(1, is_empty=True, flags=PATIENT)
        cluster.start(2, is_empty=True, flags=PATIENT)
        for node in (1, 2):
            status, answer = Client(cluster).ask(node, "GET", "x")
            equal(status, 200, f"node {node}: {answer}")


@case("sharded: the first view restarts empty beside an added node, and finds its keys")
def sharded():
    with Sharded([1, 2], 1) as cluster:
        cluster.form()
        equal(Client(cluster).ask(1, "PUT", "x", value="1")[0], 201)
        cluster.start(3)
        cluster.wait_until_stable([1, 2, 3])
        equal(cluster.add_member(1, next(iter(cluster.groups(1))), 3)[0], 200)
        restart_first_view(cluster)


@case("partitioned: the first view restarts empty beside an added node, and finds its keys",
      long_only=True)
def partitioned():
    with Partitioned([1, 2], 3) as cluster:
        cluster.form()
        Client(cluster).ask(1, "PUT", "x", value="1")
        cluster.start(3)
        equal(cluster.add(1, 3)[0], 200)
        restart_first_view(cluster)


@case("sharded: a node of a cluster that was given up stays stopped, and keeps its data")
def abandoned():
    with Sharded([1], 1) as cluster:
        cluster.form()
        equal(Client(cluster).ask(1, "PUT", "x", value="1")[0], 201)
        cluster.kill(1)
        mark = cluster.directory / "data1" / "abandoned"
        mark.write_text("a damaged mark counts")
        cluster.start(1)
        equal(cluster.processes[1].wait(), 1)
        mark.unlink()
        cluster.start(1)
        cluster.wait_until_stable([1])
        equal(Client(cluster).ask(1, "GET", "x")[0], 200)


def give_up_second_cluster(cluster):
    """Node 2 has been added. These profiles erase a node that is removed, but not one given up."""
    def foreign():
        return cluster.native(1, "/status")["foreign_clusters"]

    cluster.wait_until_stable([1, 2])
    cluster.processes[2].send_signal(signal.SIGSTOP)
    cluster.kill(1)
    cluster.start(1, is_empty=True)
    cluster.wait_until_stable([1])
    equal(Client(cluster).ask(1, "PUT", "x", value="1")[0], 201)
    identity = (cluster.directory / "data1" / "identity").read_bytes()
    cluster.processes[2].send_signal(signal.SIGCONT)
    old = wait_until(foreign, SETTLE_S, "the clusters meet")[0]["cluster_id"]
    wait_until(lambda: cluster.native(1, "/status")["refuses_writes"], SETTLE_S, "the verdict")
    status, answer = (cluster.ask(1, "PUT", "/kvs/x", value="2") if cluster.profile == "sharded"
                      else cluster.key(1, "PUT", "x", None, value="2"))
    expect(status == 503 and answer["error"].startswith("writes are refused")
           and "split brain" in str(answer) and "--http" in str(answer), f"{answer}")
    code, _, error = run([QUORATE, "split-brain", "keep", old,
                          "--http", f"127.0.0.2:{cluster.port + 1}"])
    equal(code, 0, error)
    equal(cluster.processes[1].wait(), 1)
    equal((cluster.directory / "data1" / "identity").read_bytes(), identity)
    expect(any((cluster.directory / "data1" / "wal").iterdir()), "the log is kept")


@case("sharded: split-brain keep stops the losing node, and erases nothing")
def sharded_keep():
    with Sharded([1], 1) as cluster:
        cluster.form()
        cluster.start(2)
        give_up_second_cluster(cluster)


@case("partitioned: split-brain keep stops the losing node, and erases nothing", long_only=True)
def partitioned_keep():
    with Partitioned([1], 2) as cluster:
        cluster.form()
        cluster.start(2)
        equal(cluster.add(1, 2)[0], 200)
        give_up_second_cluster(cluster)


@case("replicas: killed and started at once on a new directory, it serves")
def replicas():
    manager = Manager()
    manager.start()
    for _ in range(RACES):
        # One of the old nodes is slow to stop, as on a busy machine.
        slow = manager.pids()[0]
        os.kill(slow, signal.SIGSTOP)
        os.kill(manager.process.pid, signal.SIGKILL)
        manager.process.wait()
        threading.Timer(0.3, resume, [slow]).start()
        manager = Manager(port=manager.port)
        manager.start()
        equal(manager.write("k", 1), 200)
    manager.end()


def resume(pid):
    try:
        os.kill(pid, signal.SIGCONT)
    except ProcessLookupError:
        pass  # The kernel continues a stopped process whose group is orphaned.


@case("ring: any two servers that restart empty come back with their keys")
def ring():
    def is_whole():
        try:
            return all(servers.held((key // 64 + i) % 4, key) for key in keys for i in range(3))
        except SystemException:
            return False

    generate()
    from chord.ttypes import SystemException
    keys = [0, 64, 128, 192]
    servers = Ring()
    servers.start(*SERVERS)
    for key in keys:
        servers.put(3, key, f"value{key}", "QUORUM")
    for pair in ((0, 1), (0, 2), (1, 2), (2, 3)) if LONG else ((0, 1),):
        wait_until(is_whole, SETTLE_S, "every replica has its keys")
        servers.kill(*pair)
        output = servers.program("shell", "--profile", "ring", stdin="get 128 one\n")[1]
        expect("value128" in str(output), f"the shell finds a live server: {output}")
        for server in pair:
            shutil.rmtree(servers.data_directory(server))
        servers.start(*pair)
        for key in keys:
            wait_until(lambda k=key, s=pair[0]: servers.value(s, k) == (f"value{k}",), SETTLE_S,
                       f"key {key} is back")
    servers.kill(*SERVERS)


if __name__ == "__main__":
    main()
