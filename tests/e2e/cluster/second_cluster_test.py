#!/usr/bin/python3
# takes: 45 s
# time limit: 600 s
"""A grown cluster's founder restarts empty, two clusters meet, and abandoned nodes start again."""
import shutil
import signal

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Process, Serve, case, contains, equal, expect, http_get, main,
                     resp, run, settled, wait_until)
from helpers.settling import wait_settled

RACES = 20 if LONG else 1
# On a busy machine the members may be stalled for longer than a founder on loopback waits.
PATIENT = {} if LONG else {"founding_wait_ms": 20000}
SETTLE_S = 40


class Grown(Serve):
    """Node 1 is started without a list, and nodes 2 and 3 join it."""

    def __init__(self, addresses=3):
        super().__init__(addresses, options=["--dead-after-ms", "1000"])

    def start(self, node, **changes):
        """With the default founding-wait-ms, which Serve.start turns off."""
        join = None if node == 1 else f"127.0.0.1:{self.peer(1)}"
        command = self.command(node, **{"cluster": None, "join": join,
                                        "shards": None if join else 1, **changes})
        self.processes[node] = Process(command, self.directory, f"node{node}")
        return self.processes[node]

    def grow(self):
        self.start(1)
        self.wait_ready([1])
        equal(settled(self.resp(1), "SET", "k", "old"), "OK")
        self.start(2)
        self.start(3)
        self.wait_ready([1, 2, 3])
        wait_settled(self, [1, 2, 3])

    def expect_return(self, value):
        """Node 1 has been started empty. Taking its old place takes six seconds."""
        wait_until(lambda: "event=rejoining" in self.processes[1].stderr(), SETTLE_S,
                   "node 1 asks for its place")
        expect("cluster_formed" not in self.processes[1].stderr().split("event=rejoining")[0])
        self.wait_ready([1])
        equal(settled(self.resp(1), "GET", "k"), value)

    def wipe(self, node):
        self.processes[node].kill()
        shutil.rmtree(self.data_directory(node))

    def begin_endless_removal(self):
        """Of node 1, which is wiped. The removal waits for a shard whose only replica was there."""
        equal(tool(self, 2, "keyspace", "create", "one", "--rf", "1", "--shards", "3")[0], 0)
        equal(tool(self, 2, "keyspace", "alter", "default", "--rf", "2")[0], 0)
        self.wipe(1)
        wait_until(lambda: tool(self, 2, "member", "remove", "1", "--force", "--no-wait")[0] == 0,
                   SETTLE_S, "the removal begins")
        wait_until(lambda: all(b"removing" in http_get(self.http(node), "/v1/cluster")[2]
                               for node in (2, 3)), SETTLE_S, "both members know of it")

    def signal_joiners(self, number):
        for node in (2, 3):
            self.processes[node].send_signal(number)

    def split(self):
        """Node 1 founds a second cluster and takes a write; returns the old and the new id."""
        old = self.status(1)["cluster_id"]
        self.signal_joiners(signal.SIGSTOP)
        self.wipe(1)
        self.start(1)
        self.wait_ready([1])
        equal(settled(self.resp(1), "SET", "k", "new"), "OK")
        # A backup pauses the writes of a keyspace with several shards.
        equal(tool(self, 1, "keyspace", "create", "wide", "--rf", "1", "--shards", "2")[0], 0)
        self.signal_joiners(signal.SIGCONT)
        wait_until(lambda: not self.is_ready(1), SETTLE_S, "the second cluster is not ready")
        return old, self.status(1)["cluster_id"]


def tool(cluster, node, *words):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(node)}"])


def expect_wrong(cluster, node, *parts):
    code, out, _ = tool(cluster, node, "doctor")
    equal(code, 1, out)
    for part in parts:
        contains(out, part)


def expect_stopped(cluster, node, text):
    equal(cluster.processes[node].wait(SETTLE_S), 1)
    contains(cluster.processes[node].stderr(), text)


@case("the only founder of a grown cluster, started empty, returns to it")
def founder_returns():
    with Grown() as cluster:
        cluster.grow()
        for _ in range(RACES):
            cluster.wipe(1)
            cluster.start(1, **PATIENT)
            cluster.expect_return(b"old")
            wait_settled(cluster)


@case("a second cluster only reads once it has met the first, and stops when that is kept")
def older_is_kept():
    with Grown() as cluster:
        cluster.grow()
        old, new = cluster.split()
        for words in (("SET", "k", "lost"), ("DEL", "k"),
                      ("EVAL", "redis.call('DEL', 'k')", 1, "k")):
            contains(str(resp(cluster.resp(1), *words)), "CLUSTERDOWN split brain")
        equal(http_get(cluster.http(1), "/v1/default/k", "PUT", body="lost")[0], 503)
        equal(resp(cluster.resp(1), "GET", "k"), b"new")
        equal(settled(cluster.resp(2), "APPEND", "k", "er"), 5)
        expect_wrong(cluster, 1, f"cluster {old}", "split-brain keep")
        wait_until(lambda: cluster.status(2)["foreign_clusters"], SETTLE_S, "node 2 reports it")
        expect_wrong(cluster, 2, f"cluster {new} (127.0.0.1:{cluster.peer(1)})")
        contains(tool(cluster, 1, "split-brain", "status")[1], f"{new}, which refuses writes")
        contains(cluster.processes[1].stderr(), "event=split_brain ")
        contains(cluster.processes[2].stderr(), "event=foreign_cluster ")
        equal(tool(cluster, 1, "backup", cluster.directory / "backup")[0], 0)

        for wrong, text in (("0123456789abcdef", "has not met"), ("old", "16 hexadecimal digits")):
            code, _, error = tool(cluster, 1, "split-brain", "keep", wrong)
            expect(code != 0 and text in error, error)
        contains(tool(cluster, 1, "split-brain", "keep", old)[1], "its nodes stop")
        expect_stopped(cluster, 1, f"has kept cluster {old}")
        cluster.start(1)
        expect_stopped(cluster, 1, f"has kept cluster {old}")
        cluster.wipe(1)
        cluster.start(1, **PATIENT)
        cluster.expect_return(b"older")


@case("a second cluster refuses writes across a restart, until it is kept and the first stops")
def newer_is_kept():
    with Grown() as cluster:
        cluster.grow()
        _, new = cluster.split()
        cluster.signal_joiners(signal.SIGSTOP)
        cluster.processes[1].kill()
        cluster.start(1)
        wait_until(lambda: resp(cluster.resp(1), "GET", "k") == b"new", SETTLE_S, "a read")
        contains(str(resp(cluster.resp(1), "SET", "k", "lost")), "split brain")
        contains(tool(cluster, 1, "split-brain", "keep", new)[1], "takes writes")
        equal(resp(cluster.resp(1), "SET", "k", "newer"), "OK")
        cluster.signal_joiners(signal.SIGCONT)
        wait_until(lambda: tool(cluster, 2, "split-brain", "keep", new)[0] == 0, SETTLE_S,
                   "the first cluster takes the decision")
        for node in (2, 3):
            expect_stopped(cluster, node, f"has kept cluster {new}")
        equal(resp(cluster.resp(1), "SET", "k", "newest"), "OK")


@case("a member that was down when its cluster was given up stops when it returns")
def late_member():
    with Grown() as cluster:
        cluster.grow()
        _, new = cluster.split()
        cluster.processes[3].kill()
        wait_until(lambda: tool(cluster, 2, "split-brain", "keep", new)[0] == 0, SETTLE_S,
                   "the first cluster takes the decision")
        expect_stopped(cluster, 2, f"has kept cluster {new}")
        equal(settled(cluster.resp(1), "SET", "k", "newer"), "OK")
        cluster.processes[1].kill()
        cluster.start(1)
        cluster.start(3)
        expect_stopped(cluster, 3, f"has kept cluster {new}")
        equal(settled(cluster.resp(1), "GET", "k"), b"newer")


@case("an emptied founder that is being removed founds nothing in reach of its cluster",
      long_only=True)
def removing_member():
    with Grown() as cluster:
        cluster.grow()
        old = cluster.status(1)["cluster_id"]
        cluster.begin_endless_removal()
        process = cluster.start(1)
        wait_until(lambda: "no new one is founded" in process.stderr(),
                   SETTLE_S, "node 1 says why it waits")
        expect("cluster_formed" not in process.stderr(), process.stderr)
        # Out of their reach it does. That is reported, and stops no writes.
        cluster.signal_joiners(signal.SIGSTOP)
        cluster.wait_ready([1])
        cluster.signal_joiners(signal.SIGCONT)
        wait_until(lambda: cluster.status(1)["foreign_clusters"], SETTLE_S, "node 1 reports it")
        expect_wrong(cluster, 1, f"cluster {old}")
        equal(settled(cluster.resp(1), "SET", "k", "new"), "OK")


@case("an empty majority founds nothing while a cluster is removing another listed node",
      long_only=True)
def removing_listed_member():
    with Grown(5) as cluster:
        cluster.grow()
        reason = f"{cluster.status(1)['cluster_id']} sends messages to 127.0.0.1:{cluster.peer(1)}"
        cluster.begin_endless_removal()
        founders = (1, 4, 5)
        listed = ",".join(f"127.0.0.1:{cluster.peer(node)}" for node in founders)
        for _ in range(RACES):
            for node in founders:
                cluster.start(node, cluster=listed, join=None, shards=1, bootstrap="majority")
            for node in founders:
                wait_until(lambda: reason in cluster.status(node)["waiting_for"], SETTLE_S,
                           f"node {node} says why it waits")
            for node in founders:
                expect("cluster_formed" not in cluster.processes[node].stderr())
                cluster.wipe(node)


@case("with --bootstrap never an empty founder waits for its cluster")
def never():
    with Grown() as cluster:
        cluster.grow()
        cluster.signal_joiners(signal.SIGSTOP)
        cluster.wipe(1)
        process = cluster.start(1, bootstrap="never", founding_wait_ms=0)
        wait_until(lambda: "never forbids founding" in cluster.status(1)["waiting_for"], SETTLE_S,
                   "node 1 says why it waits")
        expect("no effect" not in process.stderr(), process.stderr)
        cluster.signal_joiners(signal.SIGCONT)
        cluster.expect_return(b"old")


@case("nodes that a recovery has abandoned stay stopped without the survivor, and can be recovered")
def abandoned():
    def recover(node):
        cluster.recover_alone(node)
        cluster.start(node)
        cluster.wait_ready([node])

    with Serve(3, options=["--shards", "1"]) as cluster:
        cluster.start_all()
        equal(settled(cluster.resp(1), "SET", "k", "old"), "OK")
        wait_until(lambda: resp(cluster.resp(2), "GET", "k", "LEVEL", "local") == b"old", SETTLE_S,
                   "node 2 has the key")
        for process in cluster.processes.values():
            process.kill()
        recover(1)
        for _ in range(2):
            for node in (2, 3):
                cluster.start(node)
            for node in (2, 3):
                expect_stopped(cluster, node, "given up as lost")
            cluster.processes[1].kill()
        recover(2)
        equal(settled(cluster.resp(2), "GET", "k"), b"old")


@case("doctor names the data directory of a node that was once started alone and ignores its list")
def started_alone():
    with Serve(3, options=["--shards", "1"]) as cluster:
        cluster.start(1, cluster=None)
        cluster.wait_ready([1])
        cluster.processes[1].stop()
        process = cluster.start(1)
        cluster.wait_ready([1])
        contains(process.stderr(), "event=cluster_list_ignored")
        expect_wrong(cluster, 1, "but is ignored", str(cluster.data_directory(1)))
        cluster.start(2)
        wait_until(lambda: "was once started alone" in cluster.status(2)["waiting_for"], SETTLE_S,
                   "node 2 names the cause")

        cluster.processes[1].stop()
        cluster.start(1, cluster=None)
        wait_until(lambda: cluster.status(1)["ignored_list"], SETTLE_S, "node 1 hears node 2")
        expect_wrong(cluster, 1, f"127.0.0.1:{cluster.peer(2)} wants to found a cluster")


@case("a sole member logs its ignored list although its own address has changed with it")
def started_alone_elsewhere():
    with Serve(3, options=["--shards", "1"]) as cluster:
        cluster.start(1, cluster=None, peer=f"127.0.0.1:{cluster.peer(3)}")
        cluster.wait_ready([1])
        cluster.processes[1].stop()
        listed = f"127.0.0.1:{cluster.peer(1)},127.0.0.1:{cluster.peer(2)}"
        process = cluster.start(1, cluster=listed)
        cluster.wait_ready([1])
        contains(process.stderr(), "event=cluster_list_ignored")
        expect_wrong(cluster, 1, "but is ignored")


if __name__ == "__main__":
    main()
