#!/usr/bin/python3
# takes: 10 s
# time limit: 600 s
"""All nodes of a leaderless profile are recreated in turn, as containers are for a new image."""
import concurrent.futures
import contextlib
import os
import pathlib
import random
import shutil
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from harness import LONG, case, equal, expect, main, note, wait_until  # noqa: E402
from replicas_manager import Manager  # noqa: E402
from ring_servers import SERVERS, Ring, generate  # noqa: E402
from view_cluster import SETTLE_S, Client, Partitioned, Sharded  # noqa: E402

ROUNDS = 20
FOUR = [1, 2, 3, 4]


def recreate_hastily(nodes, kill, start):
    """The pauses decide which old nodes the new ones meet."""
    pause_s = random.choice([0.02, 0.1, 0.3, 0.6])
    for node in random.sample(list(nodes), len(nodes)):
        kill(node)
        time.sleep(random.uniform(0, pause_s))
        start(node)
        time.sleep(random.uniform(0, pause_s))


def expect_one_cluster(cluster):
    cluster.wait_until_stable(cluster.first)
    equal(len({cluster.native(node, "/status")["cluster_id"] for node in cluster.first}), 1)
    client = Client(cluster)
    client.read_back(cluster.first[-1], client.fill(1, 8))


def without_waiting(cluster):
    with cluster:
        cluster.form()
        forgotten = 0
        for _ in range(ROUNDS):
            recreate_hastily(FOUR, cluster.kill, lambda node: cluster.start(node, is_empty=True))
            expect_one_cluster(cluster)
            forgotten += "cluster_forgotten" in cluster.processes[1].stderr()
        note(f"{forgotten} of {ROUNDS} rounds needed the empty check")


def with_waiting(cluster, rounds):
    with cluster:
        cluster.form()
        values = {f"key{number}": os.urandom(100000).hex() for number in range(20)}
        client = Client(cluster)
        for key, value in values.items():
            client.ask(1, "PUT", key, value=value)
        for _ in range(rounds):
            for node in cluster.first:
                for key, value in values.items():
                    expect(client.ask(node, "GET", key)[1]["value"] == value, f"{key} is kept")
            for node in cluster.first:
                cluster.kill(node)
                cluster.start(node, is_empty=True)
                wait_until(lambda n=node: cluster.own_group(n) is not None, SETTLE_S,
                           f"node {node} names its group")
        equal([key for key in values if client.ask(1, "GET", key)[1]["value"] != values[key]], [])


@case("partitioned: a silent added node blocks a new cluster, and is named, until it is empty too")
def silent_member():
    with Partitioned([1, 2], 4) as cluster:
        cluster.form()
        cluster.start(3)
        equal(cluster.add(1, 3)[0], 200)
        cluster.wait_until_stable([1, 2, 3])
        cluster.kill(1, 2)
        cluster.start(1, is_empty=True, flags=["--founding-wait-ms", 2000])
        wait_until((cluster.directory / "data1" / "known-cluster").exists, SETTLE_S, "they meet")
        cluster.kill(1, 3)
        cluster.start(1)
        cluster.start(2, is_empty=True)
        remedy = f"with or without their data: 127.0.0.4:{cluster.port + 10000}"
        for node in (1, 2):
            wait_until(lambda n=node: remedy in cluster.key(n, "GET", "x", None)[1]["error"],
                       SETTLE_S, f"node {node} names the remedy")
        cluster.start(3, is_empty=True)
        expect_one_cluster(cluster)


@case("partitioned: hasty recreations always end in one cluster", long_only=True)
def partitioned_hasty():
    without_waiting(Partitioned(FOUR, 2))


@case("sharded: hasty recreations always end in one cluster", long_only=True)
def sharded_hasty():
    without_waiting(Sharded(FOUR, 2))


@case("partitioned: waiting for get_partition_id loses no key", long_only=True)
def partitioned_waiting():
    with_waiting(Partitioned(FOUR, 2), ROUNDS)


@case("sharded: waiting for node-shard-id loses no key")
def sharded_waiting():
    with_waiting(Sharded(FOUR, 2) if LONG else Sharded([1, 2], 1), ROUNDS if LONG else 1)


@contextlib.contextmanager
def new_ring():
    generate()
    ring = Ring()
    ring.start(*SERVERS)
    yield ring
    ring.kill(*SERVERS)


def launch_empty(ring, server):
    shutil.rmtree(ring.data_directory(server), ignore_errors=True)
    ring.launch(server)


def await_call(what, call, *arguments):
    from thrift.Thrift import TException

    def attempt():
        try:
            return [call(*arguments)]
        except TException as error:
            raise ValueError(repr(error)) from None
    return wait_until(attempt, SETTLE_S, what)[0]


@case("ring: hasty recreations always end in one cluster", long_only=True)
def ring_hasty():
    with new_ring() as ring:
        for turn in range(ROUNDS):
            recreate_hastily(SERVERS, ring.kill, lambda server: launch_empty(ring, server))
            for server in SERVERS:
                await_call(f"server {server} has its shards", ring.info, server)
            for key in (0, 64, 128, 192):
                await_call(f"a put of {key}", ring.put, 0, key, str(turn), "QUORUM")
                equal([ring.value(server, key) for server in SERVERS], [(str(turn),)] * 4)


@case("ring: waiting for getInfo loses no key", long_only=True)
def ring_waiting():
    with new_ring() as ring:
        for key in range(0, 256, 16):
            ring.put(0, key, os.urandom(50000).hex(), "QUORUM")
        for server in SERVERS:
            await_call("hints are delivered", ring.ask, server, "resendHints", server)
        before = [ring.info(server) for server in SERVERS]
        for server in list(SERVERS) * ROUNDS:
            ring.kill(server)
            launch_empty(ring, server)
            expect(await_call("getInfo", ring.info, server) == before[server], "it has its keys")


@contextlib.contextmanager
def new_manager(nodes=3):
    manager = Manager(nodes)
    manager.start()
    manager.write_all("key", 20)
    yield manager
    manager.end()


def fail_and_wipe(manager, *nodes):
    manager.fail(*nodes)
    for node in nodes:
        manager.wipe(node)


@case("replicas: waiting for recover loses no key", long_only=True)
def replicas_waiting():
    with new_manager() as manager:
        for node in [0, 1, 2] * ROUNDS:
            fail_and_wipe(manager, node)
            manager.recover(node)
        manager.all_readable("key", 20)


def recover_together(manager, *nodes):
    with concurrent.futures.ThreadPoolExecutor(len(nodes)) as pool:
        list(pool.map(manager.recover, nodes))


@contextlib.contextmanager
def last_directory_away(manager):
    manager.fail(0)
    fail_and_wipe(manager, 1, 2)
    away = (manager.directory / "data/node-0").rename(manager.directory / "away")
    yield
    away.rename(manager.directory / "data/node-0")


@case("replicas: a directory that returns before a new cluster forms is joined", long_only=True)
def replicas_directory_returns():
    with new_manager() as manager, concurrent.futures.ThreadPoolExecutor(2) as pool:
        with last_directory_away(manager):
            answers = [pool.submit(manager.status, "POST", "/recover/1")]
            wait_until((manager.directory / "data/node-1/data/identity").exists, SETTLE_S,
                       "node 1 waits for other founders")
        answers.append(pool.submit(manager.status, "POST", "/recover/2"))
        concurrent.futures.wait(answers, timeout=5)  # Time in which the two could found a cluster.
        manager.recover(0, 1, 2)
        manager.all_readable("key", 20)
        manager.write_all("after", 5)


@case("replicas: a split brain is named, and its remedy works", long_only=True)
def replicas_split_brain():
    with new_manager() as manager:
        with last_directory_away(manager):
            recover_together(manager, 1, 2)
        manager.ask("POST", "/recover/0")
        wait_until(lambda: "Split brain" in manager.ask(
            "POST", "/write", {"key": os.urandom(8).hex(), "value": 1})[1]["message"],
            SETTLE_S, "a write names the cause")
        fail_and_wipe(manager, 1, 2)
        recover_together(manager, 1, 2)
        manager.all_readable("key", 20)
        manager.write_all("after", 5)


@case("replicas: a node without its keys is not alive after the manager restarts", long_only=True)
def replicas_restart_while_refilling():
    with new_manager(5) as manager:
        manager.use("consistent", 2)
        source, emptied = manager.holders("key0")
        manager.end()
        manager.wipe(emptied)
        identity = manager.directory / f"data/node-{source}/data/identity"
        intact = identity.read_bytes()
        identity.write_bytes(b"this node cannot start")
        for start in ("first", "second"):
            manager.start()
            wait_until((manager.directory / f"data/node-{emptied}/data/map").exists, SETTLE_S,
                       "it has joined")
            expect(emptied not in manager.alive(), f"it lacks keys after the {start} start")
            manager.end()
        identity.write_bytes(intact)
        manager.start()
        wait_until(lambda: emptied in manager.alive(), SETTLE_S, "it is refilled")
        manager.all_readable("key", 20)


@case("replicas: hasty recreations always end in one cluster", long_only=True)
def replicas_hasty():
    with new_manager() as manager, concurrent.futures.ThreadPoolExecutor(3) as pool:
        for turn in range(ROUNDS):
            answers = []
            recreate_hastily(range(3), lambda node: fail_and_wipe(manager, node),
                             lambda node, a=answers: a.append(
                                 pool.submit(manager.status, "POST", f"/recover/{node}")))
            concurrent.futures.wait(answers)
            wait_until(lambda: manager.alive() == [0, 1, 2], SETTLE_S, "all are alive")
            manager.write_all(f"turn{turn}-", 5)
            manager.all_readable(f"turn{turn}-", 5)


@case("replicas: an emptied majority is refilled, one node after the other")
def replicas_majority():
    for count in (3, 5) if LONG else (3,):
        with new_manager(count) as manager:
            lost = range(count // 2 + 1)
            fail_and_wipe(manager, *lost)
            manager.recover(*lost)
            manager.fail(*range(len(lost), count))
            equal(manager.alive(), list(lost))
            manager.all_readable("key", 20)


@case("replicas: an emptied node is not alive without its keys; with all emptied they start anew",
      long_only=True)
def replicas_all():
    with new_manager() as manager, concurrent.futures.ThreadPoolExecutor(3) as pool:
        manager.fail(1, 2)
        fail_and_wipe(manager, 0)
        first = pool.submit(manager.recover, 0)
        wait_until(manager.pids, SETTLE_S, "node 0 runs")
        equal(manager.alive(), [])
        for node in (1, 2):
            (manager.directory / f"data/node-{node}").rename(manager.directory / f"old-{node}")
        manager.recover(1, 2)
        first.result()
        equal(manager.alive(), [0, 1, 2])
        manager.write_all("key", 20)


@case("partitioned: an add succeeds although another node restarts empty meanwhile", long_only=True)
def add_during_restart():
    for delay_s in (0, 0.02, 0.05, 0.1, 0.2, 0.3):
        with Partitioned(FOUR, 2) as cluster, concurrent.futures.ThreadPoolExecutor(1) as pool:
            cluster.form()
            client = Client(cluster)
            keys = client.fill(1, 20)
            client.read_back(3, keys)
            cluster.start(5)
            answer = pool.submit(cluster.add, 1, 5)
            time.sleep(delay_s)
            cluster.kill(4)
            cluster.start(4, is_empty=True)
            equal(answer.result()[0], 200, f"after {delay_s} s: {answer.result()}")
            cluster.wait_until_stable([*FOUR, 5])
            equal(cluster.groups(1), {0: [1, 2], 1: [3, 4], 2: [5]})
            client.read_back(5, keys)


@case("partitioned: a start with another K warns that the stored layout is kept", long_only=True)
def other_layout():
    with Partitioned([1, 2], 2) as cluster:
        cluster.form()
        for cluster.size in (2, 1):
            cluster.kill(1)
            cluster.start(1)
            cluster.wait_until_stable([1, 2])
            equal("layout_kept" in cluster.processes[1].stderr(), cluster.size == 1)


if __name__ == "__main__":
    main()
