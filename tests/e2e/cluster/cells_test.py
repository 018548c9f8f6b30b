#!/usr/bin/python3
# takes: 40 s
"""Several cells in a process: shards and clients are spread, and a process fails as one node."""
import collections
import contextlib
import itertools
import json
import re
import shutil
import signal
import socket
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, Dev, Resp, Serve, case, contains, equal, expect, free_base_port,
                     http_get, main, resp, run, settled, wait_until)

LIMIT_S = 60
STEP = 100
SHARDS = 6


def free_base():
    return free_base_port(2 * STEP // 10 + 3)


class Cells(Serve):
    def __init__(self, processes):
        super().__init__(processes, ["--shards", SHARDS, "--prefer-leader-ms", 100], free_base())

    def command(self, node, **changes):
        return super().command(node, **{"cells": 2, **changes})

    def cli(self, *words):
        return run([QUORATE, *words, "--http", f"127.0.0.1:{self.http(1)}"])

    def refusal(self, node, code=1, **changes):
        process = self.start(node, name="refused", **changes)
        equal(process.wait(LIMIT_S), code)
        return process.stderr()


def wait_spread(cluster, newest=0):
    """Until each cell has half of the shards. No group ever has two cells of a process."""
    def is_spread():
        page = json.loads(http_get(cluster.http(1), "/v1/cluster")[2])
        nodes = page.get("nodes", [])
        if len(nodes) != 2 * cluster.nodes or nodes[-1]["number"] < newest:
            return False
        process = {node["number"]: (int(node["address"].split(":")[1]) - cluster.base) % STEP
                   for node in nodes}
        for group in [page["map_group"], *page["shards"]]:
            equal(len({process[node] for node in group["replicas"]}), len(group["replicas"]))
        return all(node["replicas"] == SHARDS // 2 and node["state"] == "normal" for node in nodes)
    wait_until(is_spread, LIMIT_S, "shards are spread over the cells")


@contextlib.contextmanager
def lone_process():
    with Cells(1) as cluster:
        cluster.start_all()
        wait_spread(cluster)
        yield cluster


@contextlib.contextmanager
def load(ports):
    """Yields the keys whose writes were acknowledged, by port."""
    acknowledged = {port: [] for port in ports}
    is_over = threading.Event()
    numbers = itertools.count()

    def write(port):
        while not is_over.wait(0.02):
            with contextlib.suppress(OSError, EOFError), Resp(port) as connection:
                for key in itertools.islice(numbers, 20):
                    if not is_over.is_set() and connection.command("SET", key, key) == "OK":
                        acknowledged[port].append(key)
    threads = [threading.Thread(target=write, args=(port,)) for port in ports]
    for thread in threads:
        thread.start()
    try:
        yield acknowledged
    finally:
        is_over.set()
        for thread in threads:
            thread.join()


def expect_keys(port, acknowledged):
    keys = list(itertools.chain(*acknowledged.values()))
    expect(keys)
    for at in range(0, len(keys), 1000):
        part = keys[at:at + 1000]
        equal(settled(port, "MGET", *part), [b"%d" % key for key in part])


@case("three processes of two cells live through a kill and a lost disk; one alone recovers")
def three_processes():
    with Cells(3) as cluster:
        cluster.start_all()
        with load([cluster.resp(node) for node in (1, 2, 3)]) as acknowledged:
            wait_spread(cluster)
            wait_until(lambda: "one more process may fail" in cluster.status(1)["verdict"],
                       LIMIT_S, "the verdict counts processes")
            contains(cluster.cli("keyspace", "create", "wide", "--rf", 4)[2], "as many processes")
            cluster.processes[3].kill()
            for keys in (acknowledged[cluster.resp(node)] for node in (1, 2)):
                wanted = len(keys) + 100
                wait_until(lambda: len(keys) >= wanted, LIMIT_S, "writes go on")
        expect_keys(cluster.resp(2), acknowledged)

        shutil.rmtree(cluster.data_directory(3))
        cluster.start(3)
        wait_spread(cluster, newest=8)
        equal(cluster.cli("backup", cluster.directory / "backup")[0], 0)
        with lone_process() as target:
            restore = target.cli("restore", cluster.directory / "backup", "--port", target.resp(1))
            equal(restore[0], 0, restore[2])
            contains(restore[2], "had 3 replicas and gets 1")
        for process in cluster.processes.values():
            process.kill()

        first, second = cluster.data_directory(3), cluster.data_directory(3) / "cell-2"
        recover = [QUORATE, "recover"]
        contains(run([*recover, "plan", "--data-dir", first])[2], "directory of each cell")
        plan = cluster.directory / "plan.json"
        plan.write_text(
            run([*recover, "plan", "--data-dir", first, "--data-dir", second, "-o", "json"])[1])
        equal(run([*recover, "apply", "--data-dir", first, plan])[0], 0)
        contains(cluster.refusal(3), "of another cluster")
        equal(run([*recover, "apply", "--data-dir", second, plan])[0], 0)
        cluster.start(3)
        cluster.wait_ready([3])
        expect_keys(cluster.resp(3), acknowledged)

        shutil.rmtree(cluster.data_directory(1) / "cell-2")
        shutil.move(cluster.data_directory(2) / "cell-2", cluster.data_directory(1))
        contains(cluster.refusal(1), "part of another process")
        cluster.processes[3].kill()  # Or it may tell the next one to stop before that serves.
        cluster.start(2)  # What its second cell held is on two other processes.
        wait_until(lambda: "event=serving cell=2" in cluster.processes[2].stderr(), LIMIT_S,
                   "an empty cell starts")


@case("a node gets a second cell, shares clients and shards with it, and gives it up again")
def one_process():
    with Cells(1) as cluster:
        port = cluster.resp(1)
        own_ports = {port + STEP, port + 2 * STEP}

        def restart(**changes):
            equal(cluster.processes[1].stop(), 0)
            cluster.start(1, **changes)
            cluster.wait_ready()

        def serving_port():
            return int(re.search(rb"tcp_port:(\d+)", resp(port, "INFO", "server"))[1])

        cluster.start(1, cells=1)
        cluster.wait_ready()
        with load([port]) as acknowledged:
            restart()
            wait_spread(cluster)
            cluster.processes[1].send_signal(signal.SIGUSR1)
            wait_until(lambda: "event=state cell=2" in cluster.processes[1].stderr(), LIMIT_S,
                       "the second cell logs its state")
            # A signal sent while another is pending may go to an idle thread, where TSan holds it.
            cluster.processes[1].send_signal(signal.SIGHUP)
        equal(collections.Counter(serving_port() for _ in range(10)), dict.fromkeys(own_ports, 5))
        wait_until(lambda: {row[2][1] for row in resp(port, "CLUSTER", "SLOTS")} == own_ports,
                   LIMIT_S, "cluster clients are told the cells' own ports")
        contains(http_get(cluster.http(1) + 2 * STEP, "/metrics")[2], "quorate_table_bytes")
        backup = cluster.cli("backup", cluster.directory / "backup")
        equal(backup[0], 0, backup[2])

        equal(cluster.processes[1].stop(), 0)
        contains(cluster.refusal(1, cells=1), "start with --cells 2")
        restart()
        contains(cluster.cli("member", "remove", 1, "--no-wait")[2], "leaves last")
        removal = cluster.cli("member", "remove", 2)
        equal(removal[0], 0, removal[2])
        wait_until(lambda: "cell_left" in cluster.processes[1].stderr(), LIMIT_S, "the cell ends")
        wait_until(lambda: {serving_port() for _ in range(4)} == {port + STEP}, LIMIT_S,
                   "the first cell takes all clients")
        for cells in (2, 1):
            restart(cells=cells)
            expect_keys(port, acknowledged)


@case("cells find each other at other ports")
def other_ports():
    with lone_process() as cluster:
        keys = range(30)
        for key in keys:
            equal(settled(cluster.resp(1), "SET", key, key), "OK")
        equal(cluster.processes[1].stop(), 0)
        cluster.base += 10
        cluster.start_all()
        wanted = [f"127.0.0.1:{cluster.peer(1) + step}" for step in (0, 2 * STEP)]
        wait_until(lambda: all(address in cluster.cli("member", "list")[1] for address in wanted),
                   LIMIT_S, "the map has the new addresses")
        expect_keys(cluster.resp(1), {cluster.resp(1): keys})


@case("a cell's directory is not started alone, nor given up unasked")
def lost_directory():
    with lone_process() as cluster:
        equal(cluster.processes[1].stop(), 0)
        second = cluster.data_directory(1) / "cell-2"
        contains(cluster.refusal(1, cells=1, data_dir=second, cluster=None,
                                 peer=f"127.0.0.1:{cluster.peer(1) + 2 * STEP}"), "a further cell")
        (second / "identity").write_text("damaged")
        contains(cluster.refusal(1, cells=1), "no readable directory")
        shutil.rmtree(second)
        contains(cluster.refusal(1, cells=1), "no readable directory")
        contains(cluster.refusal(1), "cannot go on without it")
        second.mkdir()
        contains(cluster.refusal(1), "cannot go on without it")

        cluster.start(1, cells=1, env={"QUORATE_GIVE_UP_CELLS": "true"})
        wait_until(lambda: "3 of 6 shards have no" in cluster.cli("doctor")[1], LIMIT_S,
                   "the other shards are served")
        equal(cluster.processes[1].stop(), 0)


@case("an empty mount point is taken for a cell; one with files is not")
def mount_point():
    with Cells(1) as cluster:
        second = cluster.data_directory(1) / "cell-2"
        (second / "lost+found").mkdir(parents=True)
        (second / "file").touch()
        contains(cluster.refusal(1), "node1 holds files but no VERSION")
        (second / "file").unlink()
        cluster.start_all()


@case("the doctor finds the leaders in all cells, and users log in at each")
def doctor_and_users():
    with lone_process() as cluster:
        def is_well():
            findings = json.loads(cluster.cli("doctor", "-o", "json")[1])["findings"]
            checks = collections.Counter(finding["check"] for finding in findings)
            return (checks["leaders"], checks["files"], checks["clock"]) == (0, 1, 2)
        wait_until(is_well, LIMIT_S, "no leader is missed, and files are counted once")

        port = cluster.resp(1)
        with Resp(port, LIMIT_S) as connection:  # Hashing a password is slow on a busy machine.
            equal(connection.command("ACL", "SETUSER", "default", "resetpass", ">secret"), "OK")
        wait_until(lambda: all("NOAUTH" in str(resp(port, "GET", 1)) for _ in range(2)), LIMIT_S,
                   "both cells ask for the password")
        ports = set()
        for _ in range(2):
            with Resp(port, LIMIT_S) as connection:
                contains(str(connection.command("AUTH", "guess")), "WRONGPASS")
                wait_until(lambda: connection.command("AUTH", "secret") == "OK", LIMIT_S, "AUTH")
                equal(connection.command("MGET", *range(30)), [None] * 30)
                ports.add(re.search(rb"tcp_port:(\d+)", connection.command("INFO", "server"))[1])
        equal(len(ports), 2)


@case("ports in use, ports that do not exist, too many cells and profiles are refused")
def refusals():
    with Cells(1) as cluster:
        for port in (cluster.resp(1), cluster.peer(1) + 2 * STEP):
            with socket.create_server(("127.0.0.1", port)):
                contains(cluster.refusal(1), f"{port}: address already in use")
        contains(cluster.refusal(1, 2, listen="127.0.0.1:65336"), "port 65536")
        contains(cluster.refusal(1, 2, cells=17), "16")
        equal(run([*cluster.command(1, cells=16), "--check-config"])[0], 0)
        contains(cluster.refusal(1, 2, profile="ring"), "leave --cells out")


@case("quorate dev passes --cells on")
def dev():
    with Dev(1, options=["--cells", 2], base=free_base()) as cluster:
        wait_until(lambda: len(cluster.status(1)["nodes"]) == 2, LIMIT_S, "two cells are members")


if __name__ == "__main__":
    main()
