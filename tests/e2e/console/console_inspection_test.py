#!/usr/bin/python3
# takes: 35 s
"""The routes that show replicas to the console: commands in logs, the lab's record of a Raft group,
and the copies of a leaderless key. The cases build on each other."""
import base64
import functools
import json

import e2e_path  # noqa: F401
from harness import Dev, Resp, case, equal, expect, http_get, main, settled, wait_until
from openapi import Api

API = Api("native")
SHARD = "/v1/cluster/shards/1"
TRACE = f"{SHARD}/trace"
COPY = "/v1/cluster/keyspaces/carts/copy?for="


@functools.cache
def cluster():
    dev = Dev(3, options=["--", "--shards", "1", "--prefer-leader-ms", "0"])
    dev.start()
    return dev


def get(path, node=1, user=None, wanted=200):
    login = {"Authorization": b"Basic " + base64.b64encode(f"{user}:".encode())} if user else None
    status, headers, body = http_get(cluster().http(node), path, headers=login)
    equal(status, wanted, f"{path}: {body}")
    return API.hold("GET", path.partition("?")[0], status, headers, body)


def lab(path, wanted=200):
    access = get("/v1/cluster/lab")
    status, _, body = http_get(int(access["url"].rpartition(":")[2]), f"/v1/lab{path}", "POST",
                               {"Authorization": f"Bearer {access['token']}"})
    equal(status, wanted, path)
    return json.loads(body)


def shown(entries):
    return [entry["command"] for entry in entries if "command" in entry]


def logged(words, command):
    settled(cluster().resp(1), *words)
    wait_until(lambda: command in shown(get(SHARD)["raft"]["log"]), 20, f"{command} is logged")


@case("a log entry shows its command with its operands, cut to a line")
def summaries():
    for line in ("INCRBY n -5", "SET k v PX 900000 NX", "RPUSH l a b", "LSET l 1 c", "LTRIM l 0 -1",
                 "LPOP l", "LPOP l 2", "SET k w IFEQ v", "ZADD z 1.5 ann"):
        logged(line.split(), line)
    logged(["SET", "k", b"\xff"], {"base64": base64.b64encode(b"SET k \xff").decode()})
    logged(["SET", "k", "x" * 115], "SET k " + "x" * 114)
    logged(["SET", "k", "x" * 70000], "SET")
    logged(["EVAL", "redis.call('set', 'a', 1) redis.call('del', 'k') return 'reply'", 2, "a", "k"],
           "SET a 1; DEL k")


@case("only the chosen group is recorded, within a bound, and a cursor repeats nothing")
def bounded():
    expect(not get(TRACE)["recording"])
    for path in ("/record/x", "/record/-1", "/record/", "/links/1/1/cut", "/links/1/4/cut",
                 "/nodes/4/timeout", "/nodes/0/timeout", "/nodes/1,/timeout", "/nodes//timeout",
                 "/nodes/1,4/kill", "/nodes/1,2", "/nodes/1,2/", "/timers/x"):
        lab(path, 404)
    for path in ("/nodes/1/timeout", "/timers/hold"):
        expect("/v1/lab/record/" in lab(path, 409)["message"], "timers need a recorded group")
    lab("/record/1")

    def is_full():
        with Resp(cluster().resp(1)) as client:
            for _ in range(300):
                client.command("INCR", "n")
        return get(TRACE)["events"][0]["sequence"] > 0
    wait_until(is_full, 120, "the oldest events are dropped")
    events = get(TRACE)["events"]
    equal([event["sequence"] - events[0]["sequence"] for event in events], list(range(1024)))
    equal(get(f"{TRACE}?cursor={events[-3]['at_us']}")["events"][:2], events[-2:])
    get(f"{TRACE}?cursor=x", wanted=400)
    expect(not get("/v1/cluster/shards/0/trace")["recording"])
    lab("/record/999")
    for _ in range(3):  # A node reads the lab's choice at the end of a turn.
        expect(events[-1] in get(TRACE)["events"], "an unknown group discards no record")
    lab("/record/1")


@case("held timers wait at 0, and only the nodes that the lab names time out")
def timers():
    def timer(node):
        return get(TRACE, node)["timers"][-1]["state"]

    def fired(node):
        return sum(event.get("outcome") == "fired" for event in get(TRACE, node)["events"])

    def state(node):
        raft = get(SHARD, node)["raft"]
        return raft["role"], raft["term"], raft["leader"]

    lab("/record/1")
    wait_until(lambda: all(get(TRACE, node)["recording"] for node in (1, 2, 3)), 20, "records")
    expect(lab("/timers/hold")["holds_timers"])
    wait_until(lambda: sorted(map(timer, (1, 2, 3))) == ["off", "quiet", "quiet"], 30, "quiet")
    _, term, leader = state(1)
    first, second = {1, 2, 3} - {leader}
    lab(f"/nodes/{leader}/isolate")
    wait_until(lambda: timer(first) == timer(second) == "held", 30, "the timers run out")
    equal([state(node) for node in (leader, first, second)],
          [("leader", term, leader), ("follower", term, leader), ("follower", term, leader)])
    answer = lab(f"/nodes/{leader},{first}/timeout")
    equal((answer["holds_timers"], answer["faults"][-1]["nodes"]), (False, sorted([leader, first])))
    wait_until(lambda: state(second)[2] not in (None, leader), 30, "a new leader")
    equal([fired(node) for node in (leader, first, second)], [0, 1, 0])
    lab("/timers/hold")
    expect(not lab("/heal")["holds_timers"])
    lab(f"/nodes/{first}/restart")
    wait_until(lambda: http_get(cluster().http(first), TRACE)[0] == 200 and not fired(first)
               and get(TRACE, first)["events"] and state(first)[2], 30,
               "the restarted node follows, and repeats no timeout")


@case("without pre-vote a cut-off node's term rises, also after a restart, but only in that group")
def pre_vote():
    def term(node, shard=SHARD):
        return get(shard, node)["raft"]["term"]

    def rises(node):
        start = term(node)
        wait_until(lambda: term(node) >= start + 2, 30, "its term rises")

    def asks_first(node):
        wait_until(lambda: get(SHARD, node)["raft"]["role"] == "pre-candidate", 30, "a pre-vote")

    lab("/record/1")
    alone = wait_until(lambda: get(SHARD)["raft"]["leader"], 30, "a leader") % 3 + 1
    lab(f"/nodes/{alone}/isolate")
    asks_first(alone)
    map_term = term(alone, "/v1/cluster/shards/0")
    expect(not lab("/pre-vote/off")["pre_vote"])
    rises(alone)
    equal(term(alone, "/v1/cluster/shards/0"), map_term)
    lab("/record/0")
    asks_first(alone)
    lab("/record/1")
    lab(f"/nodes/{alone}/rejoin")  # A node that starts alone waits for its peers.
    pid = lab(f"/nodes/{alone}/restart")["nodes"][alone - 1]["pid"]
    wait_until(lambda: lab("/record/1")["nodes"][alone - 1]["pid"] not in (0, pid), 30, "a restart")
    wait_until(lambda: get(SHARD, alone)["raft"]["leader"], 60, "it knows a leader again")
    lab(f"/nodes/{alone}/isolate")
    rises(alone)
    wait_until(lambda: term(alone) > max(term(node) for node in {1, 2, 3} - {alone}), 30,
               "its term is the highest")
    expect(lab("/pre-vote/on")["pre_vote"])
    asks_first(alone)
    raised = term(alone)
    lab("/pre-vote/off")
    expect(lab("/heal")["pre_vote"])
    settled(cluster().resp(alone), "SET", "rejoined", 1)
    # An election among the other two may have reached that term, so that no further one is needed.
    wait_until(lambda: min(map(term, (1, 2, 3))) >= raised, 30, "all have the raised term")


@case("the end of a lease undoes the faults that were caused under it, and no others")
def leases():
    def faults_of(state):
        return (state["cut_links"], state["holds_timers"], state["pre_vote"], state["lease"],
                [node["state"] for node in state["nodes"]])

    by_hand = ([[1, 2], [1, 3]], False, True, None, ["running"] * 3)
    lab("/record/1")
    lab("/links/1/2/cut")
    for is_returned in (True, False):
        lab("/links/1/3/restore")
        number = lab("/lease/take")["lease"]
        for path in ("/nodes/3/isolate", "/links/1/2/cut", "/timers/hold", "/pre-vote/off",
                     "/nodes/2/pause"):
            lab(f"{path}?lease={number}")
        equal(faults_of(lab("/links/3/1/cut")),
              ([[1, 2], [1, 3], [2, 3]], True, False, number, ["running", "paused", "running"]))
        lab("/lease/take", 409)
        lab("/lease/return", 400)
        lab("/heal?lease=first", 400)
        lab(f"/heal?lease={number + 1}", 409)
        if is_returned:
            lab(f"/lease/return?lease={number}")
        wait_until(lambda: lab("/record/1")["lease"] is None, 60, "the lease ends")
        lab(f"/nodes/3/isolate?lease={number}", 409)
        equal(faults_of(lab("/record/1")), by_hand)
    lab("/heal")
    settled(cluster().resp(2), "SET", "healed", 1)


@case("a node that missed a write is refused a vote, and the record says that its log is behind",
      long_only=True)
def refusal():
    def has_refused():
        equal(lab("/nodes/3/isolate")["cut_links"], [[1, 3], [2, 3]])
        wait_until(lambda: get(SHARD, 3)["raft"]["leader"] is None, 30, "node 3 is alone")
        wait_until(lambda: http_get(cluster().http(1), "/v1/default/k", "PUT", body="v")[0] < 300
                   and get(SHARD)["raft"]["last"] > get(SHARD, 3)["raft"]["last"], 30, "a write")
        lab("/links/2/1/cut")
        wait_until(lambda: get(SHARD)["raft"]["leader"] is None, 30, "node 1 is alone")
        equal(lab("/links/1/3/restore")["cut_links"], [[1, 2], [2, 3]])
        wait_until(lambda: get(SHARD, 3)["raft"]["leader"], 30, "a leader")
        equal(lab("/heal")["cut_links"], [])
        return [event for event in get(TRACE)["events"] if event.get("outcome") == "log-behind"]
    # Node 1 may win before node 3 has asked, so this can take several rounds.
    event = wait_until(has_refused, 120, "a refusal")[0]
    expect((event["message"]["prev_term"], event["message"]["prev_index"])
           < (event["state"]["tail"][-1], event["state"]["last"]), event)


@case("each node shows its own copy of a leaderless key of any type, until they converge")
def copies():
    def write(node, *lines):
        with Resp(cluster().resp(node)) as client:
            client.ok("SELECT", "carts")
            for line in lines:
                client.command("Q.WITH", "LEVEL", "one", *line.split())

    def values(key):
        return [get(COPY + key, node)["copy"]["values"] for node in (1, 2, 3)]
    body = json.dumps({"name": "carts", "engine": "leaderless", "shards": 1})
    wait_until(lambda: http_get(cluster().http(1), "/v1/cluster/keyspaces", "POST",
                                {"Content-Type": "application/json"}, body)[0] in (200, 409),
               30, "a keyspace")
    wait_until(lambda: http_get(cluster().http(3), "/v1/carts/gone?level=all", "PUT",
                                body="old")[0] < 300, 30, "all replicas serve")
    lab("/nodes/3/isolate")
    wait_until(lambda: get(SHARD, 3)["raft"]["leader"] is None, 30, "node 3 is alone")
    write(3, "SADD shop:s b", "INCRBY n 2")
    write(1, "SADD shop:s a", "INCRBY n 5", "HSET h f v", "SET long " + "x" * 257, "DEL gone")
    wait_until(lambda: values("gone") == [[], [], ["old"]], 30, "node 2 has the writes")
    equal((values("shop:s"), values("h")), ([["a"], ["a"], ["b"]], [["f", "v"], ["f", "v"], []]))
    equal([get(COPY + key)["copy"]["holds"] for key in ("gone", "never", "h")],
          ["deleted", "nothing", "hash"])
    equal((values("long")[0], get(COPY + "long")["copy"]["truncated"]), (["x" * 256], True))
    lab("/heal")
    wait_until(lambda: values("n") == [["7"]] * 3, 30, "the counts are merged")
    wait_until(lambda: len({get(COPY + "shop:s", n)["copy"]["digest"] for n in (1, 2, 3)}) == 1,
               30, "the sets are merged")
    get(COPY, wanted=400)


@case("commands and copies are shown only to users who may read their keys")
def users():
    for user, rules in {"shop": "~shop:* +@read", "writer": "%W~* +@read +@write",
                        "getter": "~* +get", "tenant": "~* +@read keyspace=carts"}.items():
        settled(cluster().resp(1), "ACL", "SETUSER", user, "on", "nopass", "+info", *rules.split())
    for line in ("SET secret 1", "MSET shop:2 2 secret 2", "HSET shop:1 f v"):
        logged(line.split(), line)
    logged(["MSET", "shop:" + "k" * 400, 1, "secret", 3], "MSET shop:" + "k" * 110)
    for user in ("shop", "writer", "getter", "tenant"):
        for entries in (get(SHARD, user=user)["raft"]["log"], get(TRACE, user=user)["entries"]):
            equal(shown(entries), ["HSET shop:1 f v"] if user == "shop" else [], user)
        equal(shown(get("/v1/cluster/shards/0", user=user)["raft"]["log"]), [])
    equal([line for line in shown(get("/v1/cluster/shards/0")["raft"]["log"]) if " " in line], [])
    equal([get(COPY + "shop:s", user=user)["copy"]["values"] for user in ("shop", "getter")],
          [["a", "b"], []])
    for user in ("shop", "writer"):
        get(COPY + "n", user=user, wanted=403)


@case("a SORT with a pattern is shown only to users who may read all keys")
def sort_patterns():
    settled(cluster().resp(1), "ACL", "SETUSER", "reader", "on", "nopass", "+info", "~*", "+@read")
    lines = ["SORT shop:l BY secret* STORE shop:s", "SORT shop:l GET secret*->f STORE shop:s",
             "SORT shop:l BY nosort GET # STORE shop:s"]
    for line in lines:
        logged(line.split(), line)
    for user, wanted in (("shop", lines[2:]), ("reader", lines)):
        for entries in (get(SHARD, user=user)["raft"]["log"], get(TRACE, user=user)["entries"]):
            equal([line for line in shown(entries) if line in lines], wanted, user)


if __name__ == "__main__":
    main()
