#!/usr/bin/python3
# takes: 15 s
"""Subscriptions that begin to cover more keys, on a node that hears late from the others."""
import select

import e2e_path  # noqa: F401
from harness import QUORATE, STEADY_LEADERS, Resp, case, encode, equal, main, run, wait_until
from helpers.slow_link import SlowServe

WAIT_S = 20
DELAY_S = 0.1
KEYS = [f"k{i}" for i in range(12)]  # Some are in the shards of each node.
cluster = SlowServe(3, options=["--shards", "1", *STEADY_LEADERS])


def connect(node, database=0):
    client = Resp(cluster.resp(node), WAIT_S)
    wait_until(lambda: client.command("SELECT", database) == "OK", WAIT_S, "the keyspace is known")
    return client


def keyspace(*words):
    code, _, errors = run([QUORATE, "keyspace", *words, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, errors)


def write_keys(client, prefix=""):
    client.send(b"".join(encode("SET", prefix + key, "v") for key in KEYS))
    equal([client.read() for _ in KEYS], ["OK"] * len(KEYS))


def heard(subscriber, count):
    """The channels of the next messages, sorted, or None if the node closes the connection."""
    try:
        return sorted(subscriber.read()[2].decode() for _ in range(count))
    except (ConnectionError, EOFError):
        return None


def channels(database, prefix=""):
    return sorted(f"__keyspace@{database}__:{prefix}{key}" for key in KEYS)


@case("a write that follows CONFIG SET is notified, also if that was part of a transaction")
def config_set():
    cluster.__enter__().start_all()
    for number in 1, 2:
        keyspace("create", f"single{number}", "--number", str(number), "--rf", "1", "--shards", "3")
    for is_queued in False, True:
        with connect(3) as admin, connect(3) as subscriber, connect(1, 1) as writer:
            write_keys(writer)
            admin.ok("CONFIG", "SET", "notify-keyspace-events", "")
            subscriber.ok("PSUBSCRIBE", "__keyspace@1__:*")
            cluster.links[3].delay_s = DELAY_S
            if is_queued:
                admin.ok("MULTI")
            admin.ok("CONFIG", "SET", "notify-keyspace-events", "KA")
            if is_queued:
                equal(admin.ok("EXEC"), ["OK"])
            write_keys(writer, "new")
            equal(heard(subscriber, len(KEYS)), channels(1, "new"))
            cluster.links[3].delay_s = 0


@case("the writes around a SWAPDB are notified under the number that they used")
def swap():
    with connect(3) as subscriber, connect(1, 1) as writer, connect(1, 2) as other, \
            connect(1) as admin:
        subscriber.ok("PSUBSCRIBE", "__keyspace@1__:*")
        cluster.links[3].delay_s = DELAY_S / 4  # A swap may take 3 s.
        wanted = []
        for swap in "ab":
            admin.send(encode("SWAPDB", 1, 2))
            for i in range(WAIT_S * 100):
                has_ended = select.select([admin.socket], [], [], 0.01)[0]
                other.ok("SET", f"other{i}", "v")
                writer.ok("SET", f"{swap}{i}", "v")
                wanted.append(f"__keyspace@1__:{swap}{i}")
                if has_ended:
                    break
            equal(admin.read(), "OK")
        equal(heard(subscriber, len(wanted)), sorted(wanted))
        cluster.links[3].delay_s = 0


@case("a subscriber hears the first writes to a new leaderless keyspace, or is disconnected")
def new_leaderless():
    for number, delay_s in (3, 0), (4, 5 * DELAY_S):
        with connect(3) as subscriber:
            subscriber.ok("PSUBSCRIBE", f"__keyspace@{number}__:*")
            cluster.links[3].delay_s = delay_s
            keyspace("create", f"leaderless{number}", "--number", str(number), "--engine",
                     "leaderless", "--rf", "1", "--shards", "3")
            with connect(1, number) as writer:
                if delay_s == 0:
                    with connect(3, number) as later:  # It waits for the feeds' positions.
                        later.ok("PSUBSCRIBE", f"__keyspace@{number}__:*")
                for key in KEYS:
                    wait_until(lambda key=key: writer.command("SET", key, "v") == "OK", WAIT_S, key)
            result = heard(subscriber, len(KEYS))
            if result is not None or delay_s == 0:
                equal(result, channels(number))
            cluster.links[3].delay_s = 0


@case("a subscriber is disconnected when a keyspace in use gets its number")
def renumbered():
    with connect(3) as subscriber:
        subscriber.ok("PSUBSCRIBE", "__keyspace@9__:*")
        keyspace("alter", "single1", "--number", "9")
        equal(heard(subscriber, 1), None)


if __name__ == "__main__":
    main()
