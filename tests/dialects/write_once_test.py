#!/usr/bin/python3
# takes: 35 s
"""An acknowledged PUT does not take effect again when a paused replica resumes."""
import concurrent.futures
import contextlib
import os
import signal

import redis
from replicas_manager import NODE_PORTS_AWAY, Manager
from view_cluster import SETTLE_S, Client, Partitioned, Sharded, host_of

from harness import QUORATE, case, equal, expect, main, run, wait_until
from helpers import released

NODES = (1, 2, 3, 4)
KEYS = 24


@contextlib.contextmanager
def paused(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def put_then_delete(cluster, key, running):
    """The key, if its PUT through node 1 was acknowledged. Any other may take effect late."""
    client = Client(cluster)
    status, answer = cluster.key(1, "PUT", key, None, value="first")
    if status not in (200, 201):
        return None
    client.past = answer["past"]
    client.ask(running, "DELETE", key)
    return key


def await_replication(cluster, key, source, target):
    """Waits until the target has all that the source has written."""
    value = f"from {source} to {target}"
    Client(cluster).ask(source, "PUT", key, value=value)
    wait_until(lambda: cluster.key(target, "GET", key, None)[1]["value"] == value, SETTLE_S, value)


def check_pauses(cluster):
    """Pauses nodes 3 and 4 in turn. Node 1 forwards to them, and prefers one of the two."""
    groups = Client(cluster).fill(1, KEYS)
    marker, *keys = [key for key, group in groups.items() if group == cluster.own_group(3)]
    for stalled, running, chosen in ((3, 4, keys[::2]), (4, 3, keys[1::2])):
        pid = cluster.processes[stalled].pid
        with paused(pid), concurrent.futures.ThreadPoolExecutor() as pool:
            jobs = [pool.submit(put_then_delete, cluster, key, running) for key in chosen]
        deleted = [job.result() for job in jobs if job.result()]
        expect(deleted, f"no PUT succeeded while node {stalled} was paused")
        await_replication(cluster, marker, running, stalled)
        await_replication(cluster, marker, stalled, running)
        equal({key: Client(cluster).ask(running, "GET", key)[0] for key in deleted},
              dict.fromkeys(deleted, 404))


@case("sharded: a PUT beside a paused replica succeeds, and a later DELETE holds")
def sharded():
    with Sharded(NODES, 2) as cluster:
        cluster.form()
        check_pauses(cluster)


@case("partitioned: a PUT beside a paused replica succeeds, and a later DELETE holds")
def partitioned():
    with Partitioned(NODES, 2) as cluster:
        cluster.form()
        check_pauses(cluster)


@case("sharded: the same holds while the replicas run the previous release")
def mixed_releases():
    with Sharded(NODES, 2) as cluster:
        cluster.form(released.program())
        for node in (1, 2):
            cluster.processes[node].stop()
            cluster.start(node)
            cluster.wait_until_stable(NODES)
        check_pauses(cluster)


def check_statuses(cluster, name):
    """Each write is at another node than the one before, and is then read without a payload."""
    client = Client(cluster)
    for number, node in enumerate(NODES):
        key = f"{name}{number}"
        other = NODES[number - 1]
        for at, method, value, status in ((node, "PUT", "a", 201), (other, "PUT", "b", 200),
                                          (node, "DELETE", None, 200), (other, "DELETE", None, 404),
                                          (other, "PUT", "c", 201)):
            equal(client.ask(at, method, key, value=value)[0], status, f"{method} {key} at {at}")
        for at in NODES:
            wait_until(lambda: cluster.key(at, "GET", key, None)[1]["value"] == "c", SETTLE_S, key)


@case("partitioned: writes tell new keys from old ones at each step of an upgrade")
def partitioned_upgrade():
    with Partitioned(NODES, 2) as cluster:
        cluster.form(released.program())
        for nodes in ((1, 3), (2, 4)):
            for node in nodes:
                cluster.processes[node].stop()
                cluster.start(node)
                cluster.wait_until_stable(NODES)
            check_statuses(cluster, f"after{nodes[0]}_")
        finalize = [QUORATE, "upgrade", "finalize", "--http", f"{host_of(1)}:{cluster.port + 1}"]
        wait_until(lambda: equal(run(finalize)[0], 0) or True, SETTLE_S, "it is finalized")
        check_statuses(cluster, "finalized")


@case("partitioned: a PUT that fails because its whole partition has just stalled stays undone")
def partitioned_stall():
    with Partitioned(NODES, 2) as cluster:
        cluster.form()
        client = Client(cluster)
        groups = client.fill(1, KEYS)
        marker, key, *_ = [key for key, group in groups.items() if group == cluster.own_group(3)]
        with paused(cluster.processes[3].pid), paused(cluster.processes[4].pid):
            equal(cluster.key(1, "PUT", key, client.past, value="late")[0], 503)
        await_replication(cluster, marker, 3, 4)
        await_replication(cluster, marker, 4, 3)
        for node in NODES:
            client.read_back(node, [key])


@case("replicas: a write beside a paused node succeeds, and a later delete holds", long_only=True)
def replicas():
    manager = Manager()
    manager.start()
    wait_until(lambda: manager.alive() == [0, 1, 2], SETTLE_S, "all nodes run")
    manager.write_all("before", 3)
    with paused(manager.pids()[0]):
        equal((manager.write("key", 1), manager.status("DELETE", "/delete/key")), (200, 200))
    manager.write_all("after", 3)
    equal((manager.read("key"), manager.write("key", 3)), (404, 200))
    manager.use("consistent", 1)
    for node in range(3):
        client = redis.Redis("127.0.0.1", manager.port + NODE_PORTS_AWAY + 10 * node, db=1,
                             socket_timeout=SETTLE_S)
        line = "Q.WITH LEVEL one STAMP HERE GET key"
        if node in manager.holders("key"):
            equal(client.execute_command(*line.split()), b"3")
        else:
            expect("no replica" in error_of(client, line), f"node {node} forwards the read")
    manager.end()


def error_of(client, line):
    try:
        return f"no error: {client.execute_command(*line.split())}"
    except redis.ResponseError as error:
        return str(error)


@case("replicas: a write that is repeated with its STAMP at another node does not undo a later one")
def stamps():
    manager = Manager()
    manager.start()
    wait_until(lambda: manager.alive() == [0, 1, 2], SETTLE_S, "all nodes run")
    manager.write_all("before", 3)
    first, second = (redis.Redis("127.0.0.1", manager.port + NODE_PORTS_AWAY + 10 * node, db=1,
                                 socket_timeout=SETTLE_S) for node in (0, 1))
    stamp = first.execute_command("Q.WITH", "STAMP", "NEW", "SET", "key", 1)
    equal(manager.read("key"), 404)
    write = ("Q.WITH", "LEVEL", "all", "STAMP", stamp, "SET", "key", 1)
    equal((first.execute_command(*write), manager.read("key")), (b"OK", 1))
    for line in ("SET key 2", "DEL key"):
        error = error_of(first, f"Q.WITH STAMP {stamp.decode()} {line}")
        expect("another write of this key" in error, f"{line}: {error}")
    equal(manager.status("DELETE", "/delete/key"), 200)
    equal(second.execute_command(*write), b"OK")
    for line, text in (("Q.WITH STAMP 5.1 SET key 2", "too old"),
                       (f"Q.WITH STAMP {2 ** 63 - 1}.1 SET key 2", "in the future"),
                       ("Q.WITH STAMP 5. SET key 2", "STAMP must be"),
                       ("Q.WITH STAMP NEW GET key", "plain SET or DEL"),
                       ("Q.WITH STAMP NONE DEL key other", "plain SET or DEL"),
                       ("Q.WITH STAMP NONE SET key 2 EX 9", "plain SET or DEL"),
                       ("SET key 2 STAMP NONE", "syntax")):
        error = error_of(first, line)
        expect(text in error, f"{line}: {error}")
    equal(manager.read("key"), 404)
    with_level = "Q.WITH LEVEL all STAMP NONE WITHMETA SET other 1".split()
    wait_until(lambda: first.execute_command(*with_level)[3] == b"all", SETTLE_S, "level all")
    manager.fail(2)
    expect(first.execute_command(*with_level)[3] in (b"quorum", b"one"), "the level reached")
    manager.end()


main()
