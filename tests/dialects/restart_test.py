#!/usr/bin/python3
# takes: 25 s
"""Start order and empty restarts in the dialects sharded, partitioned and raft-keys.

Their containers run with --rm, so a restart loses the data directory. Nodes may start in any order
and with any delay.
"""
import concurrent.futures
import http.client
import json
import pathlib
import random
import shutil
import sys
import time
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from harness import (LONG, QUORATE, Process, case, contains, equal, expect,  # noqa: E402
                     is_free, main, new_directory, note, run, wait_until)

SETTLE_S = 60
KEYS = [f"key{number}" for number in range(12)]


class Nodes:
    """Node N has the address 127.0.0.(N + 1). `first` are those of the initial view."""

    def __init__(self, first, more=0):
        self.first = list(range(1, first + 1))
        self.directory = new_directory()
        self.processes = {}
        self.starts = 0
        for _ in range(200):
            self.port = random.randrange(11000, 20000)
            if all(is_free(self.port + above, f"127.0.0.{node + 1}")
                   for node in range(1, first + more + 1) for above in (0, 10000)):
                return
        raise AssertionError("no free port")

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        self.kill(*self.processes)

    def address(self, node, above=0):
        return f"127.0.0.{node + 1}:{self.port + above}"

    def view(self, nodes):
        return ",".join(self.address(node) for node in nodes)

    def arguments(self, node):
        return []

    def environment(self, node):
        return {}

    def start(self, *nodes):
        for node in nodes:
            self.starts += 1
            command = [QUORATE, "serve", "--data-dir", self.directory / f"data{node}"]
            self.processes[node] = Process(command + self.arguments(node), self.directory,
                                           f"node{node}-{self.starts}", env=self.environment(node))

    def kill(self, *nodes):
        for node in nodes:
            self.processes[node].kill()

    def wipe(self, *nodes):
        self.kill(*nodes)
        for node in nodes:
            shutil.rmtree(self.directory / f"data{node}")

    def ask(self, node, method, path, body=None, kind="application/json"):
        connection = http.client.HTTPConnection(self.address(node), timeout=30)
        try:
            connection.request(method, path, body, {"Content-Type": kind})
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def store(self, node, key, value):
        wait_until(lambda: self.put(node, key, value), SETTLE_S, f"a write of {key} at {node}")

    def expect_value(self, node, key, value):
        wait_until(lambda: self.get(node, key) == value, SETTLE_S, f"{key} is {value} at {node}")

    def fill(self, nodes):
        """Returns when every replica has all its keys."""
        for key in KEYS:
            self.store(nodes[0], key, key)
        self.expect_keys(nodes)

    def expect_keys(self, nodes):
        for node in nodes:
            for key in KEYS:
                self.expect_value(node, key, key)

    def expect_one_cluster(self, nodes):
        """All have the old keys, and each one's writes are read at all others."""
        self.expect_keys(nodes)
        value = f"after{self.starts}"
        for writer in nodes:
            self.store(writer, f"new{writer}", value)
            for reader in nodes:
                self.expect_value(reader, f"new{writer}", value)

    def wait_for_log(self, node, part):
        wait_until(lambda: part in self.processes[node].stderr(), SETTLE_S, f"{node} logs {part}")

    def wait_for_refusal(self, node, path, part):
        def is_refused():
            status, text = self.ask(node, "GET", path)
            if status != 503 or part not in text:
                raise ValueError(f"{status} {text}")
            return True
        wait_until(is_refused, SETTLE_S, f"a 503 of {node} with {part}")


class Sharded(Nodes):
    """One client, whose causal metadata has to stay valid throughout."""

    def __init__(self, first, shards):
        super().__init__(first)
        self.shards = shards
        self.metadata = None

    def environment(self, node):
        return {"SOCKET_ADDRESS": self.address(node), "VIEW": self.view(self.first),
                "SHARD_COUNT": str(self.shards)}

    def request(self, node, method, key, **members):
        status, text = self.ask(node, method, f"/kvs/{key}",
                                json.dumps({"causal-metadata": self.metadata, **members}))
        answer = json.loads(text)
        self.metadata = answer.get("causal-metadata", self.metadata)
        return status, answer

    def put(self, node, key, value):
        return self.request(node, "PUT", key, value=value)[0] in (200, 201)

    def get(self, node, key):
        return self.request(node, "GET", key)[1].get("value")

    def wait_until_seated(self, nodes):
        def is_seated(node):
            status, text = self.ask(node, "GET", "/shard/node-shard-id")
            return status == 200 and json.loads(text)["node-shard-id"] is not None
        for node in nodes:
            wait_until(lambda node=node: is_seated(node), SETTLE_S, f"{node} is in a shard")


class Partitioned(Nodes):
    def __init__(self, first, size=2, more=0):
        super().__init__(first, more)
        self.size = size

    def environment(self, node):
        view = {"VIEW": self.view(self.first)} if node in self.first else {}
        return {"K": str(self.size), "ip_port": self.address(node), **view}

    def form(self, node, path, **fields):
        return self.ask(node, "PUT", path, urllib.parse.urlencode(fields),
                        "application/x-www-form-urlencoded")

    def put(self, node, key, value):
        return self.form(node, "/kvs", key=key, value=value, causal_payload="")[0] in (200, 201)

    def get(self, node, key):
        return json.loads(self.ask(node, "GET", f"/kvs?key={key}&causal_payload=")[1]).get("value")

    def page(self, node, path, name):
        return json.loads(self.ask(node, "GET", f"/kvs/{path}")[1]).get(name)

    def partition(self, node):
        return self.page(node, "get_partition_id", "partition_id")

    def fill(self, nodes):
        super().fill(nodes)
        self.wait_until_replicated(nodes)

    def wait_until_replicated(self, nodes):
        """A read may be answered by another replica; the count of keys is the node's own."""
        def is_replicated():
            counts = {(self.partition(node), self.page(node, "get_number_of_keys", "count"))
                      for node in nodes}
            return (len(counts) == len(dict(counts)) and None not in dict(counts)
                    and sum(count or 0 for _, count in counts) >= len(KEYS))
        wait_until(is_replicated, SETTLE_S, "the replicas of each partition hold the same")


class RaftKeys(Nodes):
    def __init__(self, first):
        super().__init__(first)
        self.flags = []

    def arguments(self, node):
        return ["--profile", "raft-keys", self.port, self.address(node, 10000),
                *(self.address(other, 10000) for other in self.first if other != node), *self.flags]

    def put(self, node, key, value):
        body = json.dumps({"type": "PUT", "value": [value]})
        return self.ask(node, "POST", f"/keys/{key}", body)[0] == 204

    def get(self, node, key):
        status, text = self.ask(node, "GET", f"/keys/{key}")
        return json.loads(text)[0] if status == 200 else None

    def recover(self, node):
        data, plan = self.directory / f"data{node}", self.directory / "plan.json"
        for source in (("--data-dir", data), (plan,)):
            code, out, err = run([QUORATE, "recover", "plan", *source, "-o", "json"])
            equal(code, 0, err)
            plan.write_text(out)
        code, _, err = run([QUORATE, "recover", "apply", "--data-dir", data, plan])
        equal(code, 0, err)


# --- Start order --------------------------------------------------------------------------------


def late_starts(nodes, order):
    """The last two nodes are a whole group, and start when the others have founded the cluster."""
    with nodes:
        nodes.start(*order[:-2])
        nodes.wait_for_log(order[0], "cluster_formed")
        for node in order[-2:]:
            time.sleep(3)
            began = time.monotonic()
            nodes.start(node)
        for key in KEYS:
            nodes.store(node, key, key)
        note(f"every key is written {time.monotonic() - began:.2f} s after the last start")
        nodes.expect_keys(order)
        nodes.kill(order[-2])
        nodes.expect_keys(order[-1:])


@case("a group whose nodes all start seconds after the founding serves", long_only=True)
def late_group():
    late_starts(Partitioned(6), (1, 2, 3, 4, 5, 6))
    late_starts(Sharded(6, 3), (1, 2, 3, 4, 6, 5))


@case("a node that waits for the founding names the missing nodes in its 503", long_only=True)
def founding_waits():
    for nodes, path in ((Sharded(3, 1), "/view"), (Partitioned(3), "/kvs/get_partition_id"),
                        (RaftKeys(3), "/keys/a")):
        with nodes:
            nodes.start(2)
            nodes.wait_for_refusal(
                2, path, f"waiting for {nodes.address(1, 10000)}, {nodes.address(3, 10000)}")


# --- Empty restarts -----------------------------------------------------------------------------


def sharded_restart(count, shards, wiped, gap_s=0):
    with Sharded(count, shards) as nodes:
        nodes.start(*nodes.first)
        nodes.fill(nodes.first)
        nodes.wipe(*wiped)
        began = time.monotonic()
        for node in wiped:
            time.sleep(gap_s)
            began = time.monotonic()
            nodes.start(node)
        nodes.expect_keys(wiped)
        note(f"{wiped} of {count} serve {time.monotonic() - began:.2f} s after the last start")
        nodes.expect_one_cluster(nodes.first)
        nodes.wait_until_seated(wiped)
        for node in wiped:
            nodes.wait_for_log(node, "transfer_ends")
            expect("cluster_formed" not in nodes.processes[node].stderr().split("invited")[0],
                   "an empty node has founded a cluster")
        return nodes


@case("sharded: two of three nodes restarted empty get the survivor's data")
def two_of_three():
    contains(sharded_restart(3, 1, (2, 3)).processes[1].stderr(), "map_rebuilt")


@case("sharded: likewise when they start seconds apart, or are four of six", long_only=True)
def apart():
    sharded_restart(3, 1, (2, 3), gap_s=3)
    sharded_restart(6, 2, (1, 2, 4, 5))


@case("sharded: of two nodes the first, restarted empty, serves again")
def first_of_two():
    sharded_restart(2, 1, (1,))


@case("sharded: of two nodes the second, restarted empty, serves again", long_only=True)
def second_of_two():
    sharded_restart(2, 1, (2,))


@case("partitioned: nodes 1 and 3 of four restart empty; the rebuild waits for node 4 and names it")
def first_and_third():
    with Partitioned(4) as nodes:
        nodes.start(*nodes.first)
        nodes.fill(nodes.first)
        before = [nodes.partition(node) for node in nodes.first]
        nodes.kill(4)
        nodes.wipe(1, 3)
        nodes.start(1, 3)
        missing = f"with or without their data: {nodes.address(4, 10000)}"
        nodes.wait_for_log(2, f"{missing}. If one of them runs and was removed, empty its")
        nodes.wait_for_log(1, missing)
        for node in (1, 3):
            nodes.wait_for_refusal(node, "/kvs/get_partition_id", missing)
        expect("map_rebuilt" not in nodes.processes[2].stderr(), "rebuilt without node 4")
        nodes.start(4)
        nodes.expect_one_cluster(nodes.first)
        nodes.wait_until_replicated(nodes.first)
        equal([nodes.partition(node) for node in nodes.first], before, "the partitions")


@case("partitioned: an added node, which has no VIEW, restarts empty and survives the first nodes",
      long_only=True)
def added_node():
    with Partitioned(2, size=3, more=1) as nodes:
        nodes.start(1, 2, 3)
        nodes.fill([1, 2])
        wait_until(lambda: nodes.form(1, "/kvs/view_update", type="add",
                                      ip_port=nodes.address(3))[0] == 200, SETTLE_S, "3 is added")
        nodes.wipe(3)
        nodes.start(3)
        nodes.wait_for_log(3, "transfer_ends")
        nodes.wait_until_replicated([1, 2, 3])
        nodes.wipe(1, 2)
        nodes.start(1)
        nodes.wait_for_log(1, "rejoining")
        nodes.start(2)
        nodes.expect_one_cluster([1, 2, 3])


@case("sharded: a shard whose replicas all restart empty takes writes again", long_only=True)
def whole_shard():
    with Sharded(4, 2) as nodes:
        nodes.start(*nodes.first)
        nodes.fill(nodes.first)
        nodes.wait_until_seated([3])
        own = json.loads(nodes.ask(3, "GET", "/shard/node-shard-id")[1])["node-shard-id"]
        kept = [key for key in KEYS if nodes.request(2, "GET", key)[1]["shard-id"] == own]
        nodes.wipe(1, 2)
        nodes.start(1, 2)
        for key in kept:
            nodes.expect_value(1, key, key)
        nodes.fill(nodes.first)


@case("sharded: while the rebuild waits for a member, a 503 names it", long_only=True)
def rebuild_waits():
    with Sharded(4, 2) as nodes:
        nodes.start(*nodes.first)
        nodes.fill(nodes.first)
        nodes.kill(4)
        nodes.wipe(1, 3)
        nodes.start(1, 3)
        missing = f"with or without their data: {nodes.address(4, 10000)}"
        nodes.wait_for_refusal(1, "/view", missing)
        nodes.wait_for_refusal(2, "/shard/key-count/2", missing)
        nodes.start(4)
        nodes.expect_one_cluster(nodes.first)


@case("raft-keys: with two of three nodes empty all refuse, and the recovery that they name works",
      long_only=True)
def raft_keys_majority():
    with RaftKeys(3) as nodes:
        nodes.start(*nodes.first)
        nodes.fill(nodes.first)
        nodes.wipe(2, 3)
        nodes.start(2, 3)
        nodes.wait_for_refusal(1, "/keys/key0",
                               f"{nodes.address(2, 10000)}, {nodes.address(3, 10000)}")
        for node in nodes.first:  # Takes longer than two empty nodes would to found a cluster.
            nodes.wait_for_refusal(node, "/keys/key0", "run quorate recover")
            expect(not nodes.put(node, "key0", "refused"), f"node {node} has taken a write")
        nodes.wipe(2, 3)
        nodes.kill(1)
        nodes.recover(1)
        nodes.start(1)
        nodes.flags = ["--join", nodes.address(1, 10000)]
        nodes.start(2, 3)
        nodes.expect_one_cluster(nodes.first)
        wait_until(lambda: "'partner_nodes_count': 2" in (page := nodes.ask(
            1, "GET", "/admin/status")[1]) and "'readonly_nodes_count': 0" in page,
            SETTLE_S, "three members")


@case("sharded: a valid reshard is never answered with 400 because a node restarts empty meanwhile")
def restart_during_reshard():
    def reshard():
        return nodes.ask(1, "PUT", "/shard/reshard", json.dumps({"shard-count": 3}))
    six = [1, 2, 3, 4, 5, 6]
    for delay_s in [0.02 + 0.004 * i for i in range(20)] if LONG else [0.03]:
        with Sharded(6, 2) as nodes, concurrent.futures.ThreadPoolExecutor(1) as pool:
            nodes.start(*six)
            nodes.wait_until_seated(six)
            nodes.fill(six)
            answer = pool.submit(reshard)
            time.sleep(delay_s)
            nodes.wipe(6)
            nodes.start(6)
            status, text = answer.result()
            note(f"after {delay_s:.3f} s: {status}")
            expect(status in (200, 503), f"{status} {text}")
            wait_until(lambda: status == 200 or reshard()[0] == 200, SETTLE_S, "a repeat")
            equal(len(json.loads(nodes.ask(1, "GET", "/shard/ids")[1])["shard-ids"]), 3)
            nodes.wait_until_seated(six)
            nodes.expect_keys(six)


if __name__ == "__main__":
    main()
