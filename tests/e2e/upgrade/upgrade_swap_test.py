#!/usr/bin/env python3
# takes: 25 s
# time limit: 1200 s
# long only: swap_test.c covers the current program in the short run
"""SWAPDB and keyspace notifications during a rolling upgrade from the previous release."""
import e2e_path  # noqa: F401
from harness import STEADY_LEADERS, Resp, case, contains, equal, main, wait_until
from helpers import released
from helpers.upgrade_cluster import quorate, wait_announced, wait_finalized

WAIT_S = 30
NODES = (1, 2, 3)
OLD, NEW = 1, 3
LEADERLESS = 2
KEYS = [f"k{i}" for i in range(12)]  # Some are in the shards of each node.
cluster = released.Mixed(len(NODES), ["--shards", 1, *STEADY_LEADERS])


def connect(node, database):
    client = Resp(cluster.resp(node), WAIT_S)
    wait_until(lambda: client.command("SELECT", database) == "OK", WAIT_S, "the keyspace is known")
    return client


def administer(*words):
    code, _, errors = quorate(cluster, OLD, *words, program=released.program())
    equal(code, 0, errors)


def swap_through(node):
    """The first reply that does not say that the nodes are still connecting."""
    replies = []
    with connect(node, 0) as client:
        def is_answered():
            replies.append(str(client.command("SWAPDB", 0, 1)))
            return "is not reachable" not in replies[-1]
        wait_until(is_answered, WAIT_S, "all nodes are connected")
    return replies[-1]


def expect_side(side):
    for node in NODES:
        with connect(node, 0) as client:
            wait_until(lambda: isinstance(client.command("GET", "side"), bytes), WAIT_S, "a leader")
            equal(client.ok("GET", "side"), side, f"node {node}")


def write_keys(node, database):
    with connect(node, database) as writer:
        for key in KEYS:
            wait_until(lambda key=key: writer.command("SET", key, "v") == "OK", WAIT_S, key)


@case("a swap by the previous release survives, and a mixed cluster refuses swaps on every node")
def mixed_swap():
    cluster.__enter__().start_all_released()
    for number, engine in (1, "raft"), (LEADERLESS, "leaderless"):
        administer("keyspace", "create", engine, "--engine", engine, "--number", number,
                   "--rf", 1, "--shards", 3)
    for number in 0, 1:
        with connect(OLD, number) as client:
            wait_until(lambda n=number: client.command("SET", "side", n) == "OK", WAIT_S, "a write")
    equal(swap_through(OLD), "OK")
    cluster.upgrade(NEW)
    wait_announced(cluster, OLD, [released.PREVIOUS, released.PREVIOUS, released.NEWEST])
    contains(swap_through(NEW), "needs cluster version 8")
    contains(swap_through(OLD), "nothing was done")
    expect_side(b"1")


@case("subscribers of each release hear the writes to the shards of both")
def mixed_subscribers():
    for database in 0, LEADERLESS:
        write_keys(OLD, database)
        for node, writer in (NEW, OLD), (OLD, NEW):
            with connect(node, 0) as subscriber:
                subscriber.ok("PSUBSCRIBE", f"__keyspace@{database}__:*")
                write_keys(writer, database)
                equal(sorted(subscriber.read()[2].decode() for _ in KEYS),
                      sorted(f"__keyspace@{database}__:{key}" for key in KEYS))


@case("a subscriber is disconnected if old replicas may hide a new keyspace's first writes")
def new_leaderless():
    with connect(NEW, 0) as subscriber:
        subscriber.ok("PSUBSCRIBE", "__keyspace@3__:*")
        administer("keyspace", "create", "late", "--engine", "leaderless", "--number", 3)
        subscriber.socket.settimeout(WAIT_S)
        equal(subscriber.socket.recv(1), b"")


@case("swaps work again once the upgrade is finalized, also beside an unwritten database")
def finalized():
    cluster.upgrade(1, 2)
    wait_announced(cluster, OLD, [released.NEWEST] * len(NODES))
    code, _, errors = quorate(cluster, OLD, "upgrade", "finalize")
    equal(code, 0, errors)
    wait_finalized(cluster, NODES)
    expect_side(b"1")
    with connect(OLD, 5):
        equal(swap_through(NEW), "OK")
    expect_side(b"0")


if __name__ == "__main__":
    main()
