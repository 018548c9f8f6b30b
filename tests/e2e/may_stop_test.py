#!/usr/bin/python3
# takes: 15 s
"""Only current replicas count towards "may fail" and may-stop, and every node shows a refill."""
import json
import random
import signal

from harness import (QUORATE, Process, Resp, Serve, case, contains, equal, expect, http_get, main,
                     note, run, wait_until)
from slow_link import SlowServe
from settling import wait_settled

LIMIT_S = 60
SHORT_LOG = ["--log-keep-bytes", "256K", "--wal-segment-size", "1M"]


def command(cluster, node, *words):
    return [QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(node)}"]


def may_stop(cluster, asked, node, *flags):
    return run(command(cluster, asked, "member", "may-stop", node, *flags))


def write(cluster, node, database, count):
    with Resp(cluster.resp(node)) as client:
        client.ok("SELECT", database)
        for i in range(count):
            wait_until(lambda: client.command("SET", i, random.randbytes(50_000)) == "OK", LIMIT_S,
                       "a write")


def expect_refill_shown(cluster, asked, shard, behind, state):
    def refill():
        return next((one for one in cluster.status(asked)["refills"] if one["shard"] == shard
                     and one["state"] == state and one["seconds_left"] and one["seconds"] >= 3),
                    None)
    found = wait_until(refill, LIMIT_S, f"node {asked} shows the time left of a {state} refill")
    note(found["text"])
    equal(found["node"], behind)
    expect(0 < found["done"] < found["total"], found)
    printed = run(command(cluster, asked, "status"))[1]
    contains(printed, "cannot acknowledge writes, no further node may fail")
    metrics = http_get(cluster.http(asked), "/metrics")[2].decode()
    contains(metrics, "\nquorate_nodes_may_fail 0\n")
    expect(int(metrics.split("\nquorate_shards_degraded ")[1].split()[0]) > 0, "none is degraded")
    contains(metrics, f'_progress_ratio{{shard="{shard}",node="{behind}",state="{state}"}} 0.')


def check_refill(state, database, options=()):
    with SlowServe(4, ["--shards", 1, "--replication", 3, "--prefer-leader-ms", 0,
                       *options]) as cluster:
        cluster.start_all()
        if database:
            equal(run(command(cluster, 1, "keyspace", "create", "loose", "--engine", "leaderless",
                              "--shards", 1, "--rf", 3, "--level", "quorum", "--number", 1))[0], 0)
        wait_settled(cluster, may_fail=1)
        shard = cluster.status(1)["shards"][database]
        behind, needed, writer = shard["replicas"]
        equal(may_stop(cluster, writer, behind, "--wait-s", LIMIT_S)[0], 0)
        cluster.processes[behind].stop()
        equal(may_stop(cluster, writer, needed)[0], 1)
        write(cluster, writer, database, 400)
        cluster.links[behind].rate = 700_000
        cluster.start(behind)
        waiter = Process(command(cluster, behind, "member", "may-stop", needed, "--wait-s", 200),
                         cluster.directory, "waiter")
        for asked in cluster.all_nodes():
            expect_refill_shown(cluster, asked, shard["id"], behind, state)
            code, out, _ = may_stop(cluster, asked, needed, "--output", "json")
            equal(code, 1)
            contains(json.loads(out)["reason"], f"3 replicas, and would have 1; node {behind}")
        equal(may_stop(cluster, writer, behind, "--wait-s", 5)[0], 0)
        contains(run(command(cluster, needed, "status", "--output", "table"))[1],
                 f"shard {shard['id']}: node {behind} ")
        contains(run(command(cluster, needed, "doctor", "--output", "plain"))[1],
                 f"wrong\t{behind}\trefill\tshard {shard['id']}: ")
        expect(waiter.is_running(), waiter.logs)
        cluster.links[behind].rate = 0
        equal(waiter.wait(LIMIT_S), 0)
        cluster.processes[needed].stop()
        write(cluster, writer, database, 1)


@case("no other replica may stop while one catches up from the log")
def log():
    check_refill("log", 0)


@case("nor while one receives a snapshot", long_only=True)
def snapshot():
    check_refill("snapshot", 0, SHORT_LOG)


@case("nor while a leaderless one catches up on missed writes", long_only=True)
def missed_writes():
    check_refill("writes", 1)


@case("nor while a leaderless one fetches the shard's state", long_only=True)
def transfer():
    check_refill("transfer", 1, SHORT_LOG)


@case("a host that answers nothing does not count, and doctor gives it 2 s", long_only=True)
def silent_host():
    with Serve(3) as cluster:
        cluster.start_all()
        cluster.processes[3].send_signal(signal.SIGSTOP)
        wait_until(lambda: cluster.status(1)["nodes"][2]["state"] == "unreachable", LIMIT_S, "loss")
        contains(may_stop(cluster, 1, 2)[1], "node 3 is down")
        contains(run(command(cluster, 1, "doctor", "--timeout-ms", 600000))[1], " 2000 ms")


@case("may-stop does not wait for a shard without a spare replica, or for an unknown node")
def refusals():
    with Serve(1) as cluster:
        cluster.start_all()
        for node, wanted, text in ((1, 1, "needs 1 of its 1 replicas"),
                                   (2, 1, "no member has this number"),
                                   ("x", 2, "not the number of a node")):
            code, out, err = may_stop(cluster, 1, node, "--wait-s", 600)
            equal(code, wanted)
            contains(out + err, text)


if __name__ == "__main__":
    main()
