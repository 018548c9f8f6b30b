#!/usr/bin/python3
# takes: 20 s
# time limit: 1200 s
"""Clients that contend for one leaderless key: no old value comes back, and no writer fails."""
import concurrent.futures
import contextlib
import random
import time

import e2e_path  # noqa: F401
from harness import LONG, QUORATE, Resp, case, equal, expect, main, note, resp, run, wait_until
from helpers import released

ROUNDS = 20000 if LONG else 1500
WRITES = 4000 if LONG else 300
CLIENTS = 4
KEY = "hot"


@contextlib.contextmanager
def leaderless_cluster(nodes, replicas, upgraded=()):
    """If `upgraded` names nodes, the others run the previous release."""
    with released.Mixed(nodes, options=["--shards", "1"]) as cluster:
        if upgraded:
            cluster.start_all_released()
            cluster.upgrade(*upgraded)
        else:
            cluster.start_all()
        code, out, err = run([QUORATE, "keyspace", "create", "contended", "--engine", "leaderless",
                              "--rf", replicas, "--shards", "1", "--number", "1",
                              "--http", f"127.0.0.1:{cluster.http(1)}"])
        equal(code, 0, out + err)
        yield cluster


def connect(cluster, node, level):
    """A connection that has written the key at that level."""
    wait_until(lambda: resp(cluster.resp(node), "SELECT", "1") == "OK", 20, "the keyspace is known")
    connection = Resp(cluster.resp(node))
    connection.ok("SELECT", "1")
    connection.ok("CLIENT", "LEVEL", level)
    wait_until(lambda: connection.command("SET", KEY, "first") == "OK", 20, "the shard serves")
    return connection


def together(cluster, nodes, level, work):
    """Runs work(connection, client number) for all clients at once; returns their results."""
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(connect(cluster, nodes[number % len(nodes)], level))
                       for number in range(CLIENTS)]
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            return list(pool.map(work, connections, range(CLIENTS)))


def read_overwrite_read(connection, number):
    """Returns the values that came back after this client had seen them replaced."""
    draw = random.Random(number)
    replaced, last, revived = set(), None, []

    def see(value):
        nonlocal last
        if value in replaced:
            revived.append(value)
        if value != last and last is not None:
            replaced.add(last)
        last = value

    for turn in range(ROUNDS // CLIENTS):
        see(connection.ok("GET", KEY))
        if draw.random() < 0.2:
            connection.ok("DEL", KEY)
            see(None)
        else:
            value = f"{number}.{turn}".encode()
            connection.ok("SET", KEY, value)
            see(value)
        see(connection.ok("GET", KEY))
        time.sleep(draw.uniform(0, 0.004))
    return revived


def overwrite(connection, number):
    draw = random.Random(number)
    for turn in range(WRITES // CLIENTS):
        equal(connection.command("SET", KEY, f"{number}.{turn}"), "OK", f"write {turn}")
        time.sleep(draw.uniform(0, 0.004))


def expect_no_old_value(cluster, nodes):
    revived = sum(together(cluster, nodes, "quorum", read_overwrite_read), [])
    note(f"{len(revived)} old values in {ROUNDS} rounds")
    expect(not revived, f"values came back after they were overwritten: {revived[:10]}")


@case("three nodes: a value that a quorum client has read and overwritten never comes back")
def three_nodes():
    with leaderless_cluster(3, "3") as cluster:
        expect_no_old_value(cluster, (1, 2, 3))


@case("five nodes: nor does it when some clients use nodes without a replica")
def five_nodes():
    with leaderless_cluster(5, "3") as cluster:
        expect_no_old_value(cluster, (2, 3, 4, 5))


@case("five nodes: nor does it with five replicas", long_only=True)
def five_replicas():
    with leaderless_cluster(5, "5") as cluster:
        expect_no_old_value(cluster, (1, 2, 3, 4))


@case("upgraded nodes keep that promise while others run the previous release", long_only=True)
def beside_old_nodes():
    with leaderless_cluster(5, "5", upgraded=(1, 2)) as cluster:
        expect_no_old_value(cluster, (1, 2))


def expect_no_error(nodes):
    with leaderless_cluster(nodes, str(nodes)) as cluster:
        together(cluster, range(1, nodes + 1), "all", overwrite)
        cluster.processes[nodes].kill()
        together(cluster, range(1, nodes), "quorum", overwrite)


@case("three nodes: four writers of one key get no error, at all and with a node down at quorum")
def writers_on_three_nodes():
    expect_no_error(3)


@case("five nodes: nor do they there", long_only=True)
def writers_on_five_nodes():
    expect_no_error(5)


main()
