#!/usr/bin/python3
"""Replicas catch up over a limited link while clients write more than the log keeps in memory."""
# takes: 25 s
import contextlib
import random
import time

import e2e_path  # noqa: F401
import harness
from harness import STEADY_LEADERS, case, equal, expect, wait_until
from helpers import released
from helpers.limited_cluster import Client, Data, LimitedCluster, SteadyWrites

MB = 10**6
DATA_SIZE = 16 * MB
LINK_RATE = 6 * MB
# What a sender may have in flight, and the other traffic between nodes.
SLACK = 4 * MB
OPTIONS = ("--log-keep-bytes", "1M", *STEADY_LEADERS)


@contextlib.contextmanager
def refill(cluster, data, rate=LINK_RATE / 3):
    """Within it, the last member is refilled under writes. None may fail or be missing there."""
    cluster.network.set_rate(LINK_RATE)
    with SteadyWrites(cluster, data, rate, (1, 2)) as writes:
        yield writes
    equal(writes.errors, [])
    data.verify(cluster, cluster.members[-1])


def expect_sent_once(cluster, node, writes, before=0):
    cluster.wait_caught_up(node)
    sent, written = cluster.network.received(node) - before, writes.written()
    expect(sent <= 1.3 * DATA_SIZE + written + SLACK,
           f"{sent} bytes were sent for {DATA_SIZE} of data and {written} of writes")


def load_without_node_3(cluster):
    data = Data(DATA_SIZE)
    cluster.stop(3)
    wait_until(lambda: cluster.shards()[0]["leader"] != 3, 30, "node 3 has handed over")
    data.load(cluster)
    return data


def restarted_node(engine):
    with LimitedCluster(engine, options=OPTIONS) as cluster:
        data = load_without_node_3(cluster)
        before = cluster.network.received(3)
        with refill(cluster, data) as writes:
            cluster.start(3)
            expect_sent_once(cluster, 3, writes, before)


def killed_newcomer(engine):
    with LimitedCluster(engine, options=OPTIONS) as cluster:
        data = Data(DATA_SIZE)
        data.load(cluster)
        with refill(cluster, data) as writes:
            new = cluster.begin_replacement(3)
            wait_until(lambda: cluster.network.received(new) > 0.9 * DATA_SIZE, 60, "most has come")
            cluster.processes[new].kill()
            cluster.start(new)
            expect_sent_once(cluster, new, writes)
            cluster.wait_replaced()


def cut_off_newcomer(engine):
    with LimitedCluster(engine, options=(*OPTIONS, "--dead-after-ms", "2000")) as cluster:
        data = Data(DATA_SIZE)
        data.load(cluster)
        with refill(cluster, data, LINK_RATE / 20) as writes:
            cluster.network.set_rate(LINK_RATE // 2)
            new = cluster.begin_replacement(3)
            wait_until(lambda: cluster.network.received(new) > 0.8 * DATA_SIZE, 60, "most has come")
            cluster.network.set_cut(new, True)
            time.sleep(6)
            cluster.network.set_cut(new, False)
            cluster.wait_replaced()
            expect_sent_once(cluster, new, writes)


def mixed_cluster(engine, upgraded):
    programs = dict.fromkeys((1, 2, 3), released.program())
    with LimitedCluster(engine, options=OPTIONS, programs=programs) as cluster:
        for node in upgraded:
            cluster.stop(node)
            del cluster.programs[node]
            cluster.start(node)
            cluster.wait_ready(node)
            cluster.wait_caught_up(node)
        data = load_without_node_3(cluster)
        with refill(cluster, data):
            cluster.start(3)
            cluster.wait_caught_up(3)


@case("a restarted Raft follower catches up under writes, and is sent the data once")
def _():
    restarted_node("raft")


@case("a restarted leaderless replica catches up under writes", long_only=True)
def _():
    restarted_node("leaderless")


@case("a new Raft replica that is killed resumes its refill", long_only=True)
def _():
    killed_newcomer("raft")


@case("a new leaderless replica that is killed resumes its refill", long_only=True)
def _():
    killed_newcomer("leaderless")


@case("a new replica resumes its refill after a cut longer than dead-after-ms", long_only=True)
def _():
    cut_off_newcomer("raft")
    cut_off_newcomer("leaderless")


@case("leader move and leader evict neither wait for a refill nor restart it", long_only=True)
def _():
    with LimitedCluster("raft", options=OPTIONS) as cluster:
        data = Data(DATA_SIZE)
        data.load(cluster)
        with refill(cluster, data, LINK_RATE / 100) as writes:
            cluster.network.set_rate(LINK_RATE // 6)
            new = cluster.begin_replacement(3)
            wait_until(lambda: cluster.network.received(new) > 0.6 * DATA_SIZE, 60, "most has come")
            cluster.network.set_cut(new, True)
            shard = cluster.shards()[0]
            other = 3 - shard["leader"]
            cluster.cli("leader", "move", shard["id"], other, "--wait-s", 20)
            cluster.cli("leader", "evict", other, "--wait-s", 20)
            cluster.network.set_cut(new, False)
            cluster.network.set_rate(LINK_RATE)
            cluster.wait_replaced()
            expect_sent_once(cluster, new, writes)


@case("a leaderless replica of the previous release is refilled under writes")
def _():
    mixed_cluster("leaderless", upgraded=[1, 2])


@case("a Raft follower of the previous release is refilled under writes", long_only=True)
def _():
    mixed_cluster("raft", upgraded=[1, 2])


@case("nodes of the previous release refill a current one under writes, in both engines",
      long_only=True)
def _():
    mixed_cluster("raft", upgraded=[3])
    mixed_cluster("leaderless", upgraded=[3])


@case("a long read at the leader causes no election, with TLS and a round trip of 80 ms",
      long_only=True)
def long_read():
    with LimitedCluster("raft", "1G", 80) as cluster:
        with Client(cluster, cluster.members[0]) as client:
            for _ in range(15):
                client.ok("RPUSH", "list", *(random.getrandbits(32) for _ in range(100_000)))
        before = cluster.unplanned_elections()
        for _ in range(6):
            with Client(cluster, cluster.shards()[0]["leader"]) as client:
                equal(len(client.ok("SORT_RO", "list", "ALPHA", "LIMIT", 500_000, 1)), 1)
            cluster.wait_caught_up(cluster.members[0])
            equal(cluster.unplanned_elections() - before, set())


harness.main()
