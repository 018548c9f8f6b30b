#!/usr/bin/python3
# takes: 20 s
"""`quorate leader`: leaders go where the operator says, and stay there."""
import json
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, http_get, main, run,
                     settled, wait_until)

LIMIT_S = 60
cluster = Serve(3, ["--shards", "6", "--prefer-leader-ms", "100"])


def quorate(*words, node=1, of=cluster):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{of.http(node)}"], 2 * LIMIT_S)


def fine(*words, **where):
    code, out, err = quorate(*words, **where)
    equal(code, 0, out + err)
    return out + err


def led_by(node, of=cluster):
    status = of.status(node)
    return {shard["id"] for shard in [status["map_group"], *status["shards"]]
            if shard["leader"] == status["self"]}


class Counter(threading.Thread):
    def __init__(self):
        super().__init__(daemon=True)
        self.replies = []
        self.stops = False

    def run(self):
        with Resp(cluster.resp(1), LIMIT_S) as client:
            while not self.stops:
                self.replies.append(client.command("INCR", f"counter:{len(self.replies) % 20}"))


@case("an eviction fails no write, and outlasts a restart and the preference for that node")
def evict():
    cluster.start_all()
    wait_until(lambda: len(led_by(2) - {0}) == 2, LIMIT_S, "node 2 leads its share")
    counter = Counter()
    counter.start()
    contains(fine("leader", "evict", 2), "node 2 leads no shard")
    wait_until(lambda: not led_by(2), LIMIT_S, "node 2 knows that it leads nothing")
    counter.stops = True
    counter.join(LIMIT_S)
    equal(counter.replies, [i // 20 + 1 for i in range(len(counter.replies))])
    contains(fine("status"), "leaders are evicted from node 2")
    contains(quorate("doctor")[1], "leader evict 2 --undo")
    contains(quorate("leader", "move", 1, 2)[2], "leaders are evicted from node 2")

    # Node 3 getting its shards back shows that preferences have been followed since.
    for node in (2, 3):
        cluster.processes[node].kill()
        cluster.start(node)
        cluster.wait_ready()
    preferring = {shard["id"] for shard in cluster.status(3)["shards"] if shard["replicas"][0] == 3}
    wait_until(lambda: preferring <= led_by(3) and not led_by(2), LIMIT_S, "only node 3 gets any")
    contains(fine("leader", "evict", 2, "--undo"), "node 2 may lead again")
    wait_until(lambda: len(led_by(2) - {0}) == 2, LIMIT_S, "node 2 leads its share again")


@case("a pinned shard stays where it is not preferred, fails over, and returns")
def move():
    preferred, _, other = cluster.status(1)["shards"][0]["replicas"]
    contains(fine("leader", "move", 1, other), f"shard 1 is led by node {other}")
    equal(json.loads(fine("leader", "move", 0, other, "-o", "json"))["shard"], 0)
    expect({0, 1} <= led_by(other))
    contains(fine("status"), f"shard 1 is pinned to node {other}")
    cluster.processes[other].kill()
    equal(settled(cluster.resp(preferred), "SET", "b", 1), "OK")
    wait_until(lambda: {0, 1} <= set().union(*map(led_by, {1, 2, 3} - {other})), LIMIT_S,
               "other replicas lead")
    code, _, err = quorate("leader", "move", 2, other, "--wait-s", 1, node=preferred)
    equal(code, 1, err)
    contains(err, "does not lead shard 2 yet")
    cluster.start(other)
    cluster.wait_ready()
    wait_until(lambda: {0, 1, 2} <= led_by(other), LIMIT_S, "the pinned shards return")
    contains(fine("leader", "move", 1, "--undo"), "shard 1 is not pinned")
    wait_until(lambda: 1 in led_by(preferred), LIMIT_S, "the preferred node leads again")


@case("what cannot lead is refused, and shards with one replica are named")
def refusals():
    fine("keyspace", "create", "one", "--rf", 1, "--shards", 3)
    fine("keyspace", "create", "carts", "--engine", "leaderless", "--shards", 1)
    shards = {shard["keyspace"]: shard for shard in cluster.status(1)["shards"]}
    stranger = shards["one"]["replicas"][0] % 3 + 1
    for words, code, text in ((["move", shards["one"]["id"], stranger], 1, "has no replica"),
                              (["move", shards["carts"]["id"], 1], 1, "is leaderless"),
                              (["move", 999, 1], 1, "no such shard"),
                              (["evict", 9], 1, "no such node"),
                              (["evict", "x"], 2, "not the number of a node"),
                              (["move", 1], 2, "name a shard and a node"),
                              (["move", 1, 2, "--undo"], 2, "name a shard and a node")):
        got, _, err = quorate("leader", *words)
        equal(got, code, err)
        contains(err, text)
    wait_until(lambda: http_get(cluster.http(3), "/readyz/one")[0] == 200, LIMIT_S, "it is served")
    contains(fine("leader", "evict", 3), "has the only replica of 1 shard,")
    for process in cluster.processes.values():
        process.kill()


@case("an eviction covers all cells of a process, also where nobody prefers leaders",
      long_only=True)
def cells():
    options = ["--shards", "8", "--cells", "2", "--cell-port-step", "3", "--prefer-leader-ms", "0"]
    with Serve(3, options) as many:
        many.start_all()
        # A cell is in the map before its listeners are.
        wait_until(lambda: sum("http" in one["addresses"] for one in many.status(1)["nodes"]) == 6,
                   LIMIT_S, "all cells have announced their listeners")
        wait_until(lambda: not many.status(1)["moves"], LIMIT_S, "all cells have their replicas")
        contains(fine("leader", "evict", 1, of=many), "node 1 leads no shard")
        evicted = [node for node in many.status(1)["nodes"] if node.get("evicted")]
        equal(len(evicted), 2)
        for port in (int(node["addresses"]["http"].split(":")[1]) for node in evicted):
            status = json.loads(http_get(port, "/status")[2])
            expect(all(shard["leader"] != status["self"] for shard in status["shards"]), status)


if __name__ == "__main__":
    main()
