#!/usr/bin/python3
"""Real nodes whose wall clocks are wrong: one of them, and all of them until they are corrected."""
# time limit: 240 s
import json
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, contains, equal, expect, http_get,
                     main, new_directory, run, wait_until)
from helpers import old_clusters
from helpers.skewed_clocks import Skewed

HOUR_MS = 3600 * 1000
DAY_MS = 24 * HOUR_MS
NODES = (1, 2, 3)
KEYS = [f"key{i}" for i in range(12)]  # Some in each shard.


def now_ms():
    return int(time.time() * 1000)


def ask(cluster, *words, node=1, keyspace=0):
    """Repeats while the cluster elects."""
    def attempt():
        with Resp(cluster.resp(node)) as connection:
            connection.ok("SELECT", str(keyspace))
            reply = connection.command(*words)
        is_passing = isinstance(reply, Error) and str(reply).startswith(
            ("CLUSTERDOWN", "OUTCOMEUNKNOWN", "TRYAGAIN", "NOREPLICAS"))
        return None if is_passing else [reply]
    return wait_until(attempt, 30, f"an answer to {words}")[0]


def quorate(cluster, *words):
    where = ["--http", f"127.0.0.1:{cluster.http(1)}"]
    if words[0] == "restore":
        where += ["--port", str(cluster.resp(1))]
    code, out, err = run([QUORATE, *words, *where], limit_s=120)
    equal(code, 0, f"{words}: {out} {err}")


def findings(cluster, check):
    out = run([QUORATE, "doctor", "--http", f"127.0.0.1:{cluster.http(1)}", "-o", "json"])[1]
    return [one for one in json.loads(out)["findings"] if one["check"] == check]


def means_real_time(cluster, key, node=1, keyspace=0):
    at_ms = now_ms() + HOUR_MS
    ask(cluster, "SET", key, "v", "PXAT", str(at_ms), node=node, keyspace=keyspace)
    left_ms = ask(cluster, "PTTL", key, node=node, keyspace=keyspace)
    return HOUR_MS - 60000 < left_ms < HOUR_MS + 2000


def expect_right_time(cluster, name):
    """Times to live, deadlines and request ids work in every shard."""
    for key in KEYS:
        expect(means_real_time(cluster, key), f"PXAT of {key}")
        request = f"{now_ms()}-{name}"
        for _ in range(2):
            equal(ask(cluster, "INCR", f"{{{key}}}{name}", "REQID", request), 1, key)
        equal(ask(cluster, "SET", f"{{{key}}}lock", "me", "PX", "50"), "OK")
    for key in KEYS:
        wait_until(lambda key=key: ask(cluster, "GET", f"{{{key}}}lock") is None, 20, "it expires")


def version(cluster, key):
    return int(ask(cluster, "GET", key, "WITHMETA")[1].split(b".")[0])


def leads_a_shard(cluster, node):
    page = http_get(cluster.http(node), "/metrics")[2].decode()
    return any(line.startswith("quorate_shard_leader{") and '"0"' not in line
               and line.endswith(f" {node}") for line in page.splitlines())


@case("one clock that is a day ahead, from the start or by a step, expires nothing")
def one_wrong_clock():
    with Skewed([DAY_MS, 0, 0]) as cluster:
        cluster.start_all()
        wait_until(lambda: leads_a_shard(cluster, 1), 60, "node 1 leads a shard")
        expect_right_time(cluster, "start")
        wait_until(lambda: [one["node"] for one in findings(cluster, "clock")
                            if one["result"] == "wrong"] == [1], 20, "doctor names node 1 alone")
        wait_until(lambda: "clock_off" in cluster.processes[1].stderr(), 20, "node 1 notices")
        cluster.restart_all()
        for key in KEYS:
            equal(ask(cluster, "GET", key), b"v", key)
        expect_right_time(cluster, "restart")
        cluster.shift([1], 0)
        wait_until(lambda: "clock_right" in cluster.processes[1].stderr(), 20, "node 1 notices")
        cluster.shift([2], DAY_MS)
        for key in KEYS:
            equal(ask(cluster, "APPEND", key, ""), 1, key)
        expect_right_time(cluster, "step")
        equal([one["result"] for one in findings(cluster, "time")], ["fine"] * 3)


@case("after all clocks were a day ahead the shards recover, and what expired stays gone")
def all_clocks_ahead():
    with Skewed([0, 0, 0]) as cluster, Serve(1) as target:
        cluster.start_all()
        late_ms = now_ms() + 2 * DAY_MS
        ask(cluster, "SET", "late", "v", "PXAT", str(late_ms))
        for key in KEYS:
            ask(cluster, "SET", f"{{{key}}}soon", "v", "EX", "3600")
        cluster.shift(NODES, DAY_MS)
        for key in KEYS:
            wait_until(lambda key=key: ask(cluster, "GET", f"{{{key}}}soon") is None, 20, "expiry")
        ask(cluster, "SET", "counted", "1")
        before = version(cluster, "counted")
        cluster.shift(NODES, 0)
        for key in KEYS:
            wait_until(lambda key=key: means_real_time(cluster, key), 20, "the shard is rewound")
        expect_right_time(cluster, "corrected")
        told = findings(cluster, "time")
        equal({one["result"] for one in told} - {"fine"}, {"note"})
        contains(" ".join(one["text"] for one in told), "set back by 864")
        cluster.restart_all()
        expect_right_time(cluster, "restarted")
        ask(cluster, "SET", "counted", "2")
        expect(version(cluster, "counted") > before, "versions grow")
        backup = new_directory() / "backup"
        quorate(cluster, "backup", backup)
        target.start_all()
        quorate(target, "restore", backup)
        for where in (cluster, target):
            equal(ask(where, "PEXPIRETIME", "late"), late_ms)
            equal([ask(where, "EXISTS", f"{{{key}}}soon", key) for key in KEYS], [1] * len(KEYS))


@case("shards that 0.1.0 left with their time ahead recover when the cluster is upgraded")
def left_by_release():
    with Serve(3) as cluster:
        facts = old_clusters.unpack("0.1.0", "clock-ahead", cluster.directory)
        old_clusters.upgrade(cluster)
        for key in KEYS:
            equal(ask(cluster, "GET", key), b"ahead")
            wait_until(lambda key=key: means_real_time(cluster, key), 20, "the shard is rewound")
            equal(ask(cluster, "GET", f"{{{key}}}soon"), None)
        expect_right_time(cluster, "finalized")
        expect(version(cluster, KEYS[0]) > facts["version"], "versions grow")


def expect_leaderless_follows(cluster, name):
    for node in NODES:
        wait_until(lambda node=node: means_real_time(cluster, f"at{node}", node, 1), 20,
                   f"PXAT means real time at node {node}")
    at_ms = now_ms() + HOUR_MS
    ask(cluster, "SET", "absolute", name, "PXAT", str(at_ms), "LEVEL", "all", keyspace=1)
    ask(cluster, "SET", "relative", name, "EX", "3600", "LEVEL", "all", keyspace=1)
    backup = new_directory() / "backup"
    quorate(cluster, "backup", backup)
    with Serve(1) as target:
        target.start_all()
        quorate(target, "restore", backup)
        for where, node in [(cluster, node) for node in NODES] + [(target, 1)]:
            equal(ask(where, "PEXPIRETIME", "absolute", node=node, keyspace=1), at_ms)
            equal(ask(where, "GET", "relative", node=node, keyspace=1), name.encode())
            expect(3500 < ask(where, "TTL", "relative", node=node, keyspace=1) <= 3601, "its TTL")


@case("leaderless time follows clocks that are corrected, forward and back")
def leaderless():
    with Skewed([-3 * HOUR_MS] * 3) as cluster:
        cluster.start_all()
        quorate(cluster, "keyspace", "create", "carts", "--engine", "leaderless", "--rf", "3",
                "--shards", "2", "--number", "1")
        ask(cluster, "SET", "first", "v", "LEVEL", "all", keyspace=1)
        cluster.shift(NODES, 0)
        expect_leaderless_follows(cluster, "forward")
        cluster.shift(NODES, DAY_MS)
        wait_until(lambda: ask(cluster, "GET", "absolute", keyspace=1) is None, 20, "expiry")
        ask(cluster, "SET", "relative", "ahead", "LEVEL", "all", keyspace=1)
        cluster.shift(NODES, 0)
        expect_leaderless_follows(cluster, "back")
        contains(" ".join(one["text"] for one in findings(cluster, "time")), "leaderless")


if __name__ == "__main__":
    main()
