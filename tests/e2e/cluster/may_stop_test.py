#!/usr/bin/python3
# takes: 15 s
"""Only current replicas count towards "may fail" and may-stop, and every node shows a refill."""
import json
import random
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Resp, Serve, case, contains, equal, expect, http_get, main,
                     new_directory, note, run, wait_until)
from helpers.refills import wait_log_is_cut
from helpers.settling import wait_settled
from helpers.slow_link import SlowServe

LIMIT_S = 60
VALUE_SIZE = 50_000
MISSED_COUNT = 400
SHORT_LOG = ["--log-keep-bytes", "256K", "--wal-segment-size", "1M"]


def command(cluster, node, *words):
    return [QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(node)}"]


def may_stop(cluster, asked, node, *flags):
    return run(command(cluster, asked, "member", "may-stop", node, *flags))


def write(cluster, node, database, count):
    with Resp(cluster.resp(node)) as client:
        client.ok("SELECT", database)
        for i in range(count):
            wait_until(lambda: client.command("SET", i, random.randbytes(VALUE_SIZE)) == "OK",
                       LIMIT_S, "a write")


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
        write(cluster, writer, database, MISSED_COUNT)
        if state in ("snapshot", "transfer"):
            wait_log_is_cut(cluster, behind, MISSED_COUNT * VALUE_SIZE)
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


def probe(name, *flags):
    return [QUORATE, "probe", "--socket", name, "--may-stop", *flags]


class Probed(Serve):
    """Each node has a probe socket."""

    def socket(self, node):
        return f"may-stop-{self.http(node)}"

    def command(self, node, **changes):
        return super().command(node, probe_socket=self.socket(node), **changes)


def check_waits_beside(*keyspace):
    with Probed(3, ["--shards", 1]) as cluster:
        cluster.start_all()
        wait_settled(cluster, may_fail=1)
        equal(run(probe(cluster.socket(3), "--wait-s", LIMIT_S))[:2], (0, "node 3 may stop\n"))
        equal(run(command(cluster, 1, "keyspace", "create", "tight", "--shards", 3,
                          *keyspace))[0], 0)

        def status():
            return http_get(cluster.http(3), "/v1/cluster/nodes/3/may-stop")[0]
        wait_until(lambda: status() == 409, LIMIT_S, "only the permanent objection")
        cluster.processes[1].stop()
        wait_until(lambda: status() == 503, LIMIT_S, "the temporary objection")
        waiters = [Process(words, cluster.directory, f"waiter{i}") for i, words in enumerate((
            probe(cluster.socket(3), "--wait-s", 200),
            command(cluster, 3, "member", "may-stop", "self", "--wait-s", 200)))]
        for waiter in waiters:
            wait_until(lambda: "waiting: node 3 may not stop" in waiter.stderr(), LIMIT_S, "a wait")
            expect(waiter.is_running(), waiter.stderr())
        cluster.start(1)
        for waiter in waiters:
            equal(waiter.wait(LIMIT_S), 1)
        contains(waiters[0].stderr().splitlines()[-1], "of keyspace tight needs")


@case("a keyspace with one replica does not end the wait for a node that is down")
def beside_one_replica():
    check_waits_beside("--rf", 1)


@case("nor does a keyspace at level all", long_only=True)
def beside_level_all():
    check_waits_beside("--engine", "leaderless", "--rf", 3, "--level", "all")


@case("the probe retries until the node answers, needs no login, and lets an empty node stop")
def probe_retries():
    password = new_directory() / "password"
    password.write_text("a long enough password")
    with Probed(3, ["--admin-password-file", password]) as cluster:
        name = cluster.socket(1)
        equal(run(probe(name))[0], 1)
        equal(run([QUORATE, "probe", "--socket", name, "--wait-s", 1])[0], 2)
        waiter = Process(probe(name, "--wait-s", 200), cluster.directory, "waiter")
        wait_until(lambda: "waiting: no node serves" in waiter.stderr(), LIMIT_S, "a wait")
        cluster.start(1)
        equal(waiter.wait(LIMIT_S), 0)
        env = {"QUORATE_PROBE_SOCKET": name, "QUORATE_PASSWORD_FILE": "/missing",
               "QUORATE_TLS_CA": "/missing"}
        equal(run([QUORATE, "probe", "--may-stop"], env=env)[:2],
              (0, "this node may stop: it serves no replica\n"))


if __name__ == "__main__":
    main()
