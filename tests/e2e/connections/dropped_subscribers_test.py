#!/usr/bin/python3
# takes: 25 s
"""Which restarts drop a subscriber, and what a dropped one receives."""
import contextlib
import json
import re

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, encode, equal, http_get, main, resp, run,
                     settled, wait_until)
from helpers.settling import wait_settled

KEYS = [f"key{number}" for number in range(12)]
PUBLISH = "redis.call('PUBLISH', ARGV[1], KEYS[1])"


@contextlib.contextmanager
def started(*options):
    with Serve(3, options=["--shards", "3", *options]) as cluster:
        cluster.start_all()
        yield cluster


def subscribe(cluster):
    subscriber = Resp(cluster.resp(1), 60)
    subscriber.ok("HELLO", 3)
    subscriber.ok("SUBSCRIBE", "news")
    return subscriber


def write_keys(cluster, value=1):
    for key in KEYS:
        wait_until(lambda: resp(cluster.resp(1), "SET", key, value) == "OK", 60, "a write")


def wait_polling(cluster):
    """Waits until node 1 polls every shard for messages. Its next request may still ask for the
    shard's position, and a message before that answer would drop the subscribers."""
    def request_counts():
        page = http_get(cluster.http(1), "/metrics")[2].decode()
        counts = dict(re.findall(r'quorate_shard_requests_total{shard="(\d+)"} (\d+)', page))
        return [int(counts[str(shard["id"])]) for shard in shards]

    write_keys(cluster)
    shards = json.loads(http_get(cluster.http(1), "/v1/cluster")[2])["shards"]
    before = request_counts()
    wait_until(lambda: all(now >= then + 2 for now, then in zip(request_counts(), before)), 60,
               "node 1 polls every shard for its subscriber")


def publish_in_scripts(cluster, channel):
    for key in KEYS:
        equal(settled(cluster.resp(1), "EVAL", PUBLISH, 1, key, channel), None)


def expect_to_stay(cluster, subscriber):
    write_keys(cluster)
    publish_in_scripts(cluster, "news")
    equal([subscriber.read() for _ in KEYS], [[b"message", b"news", key.encode()] for key in KEYS])


@case("shards that have published nothing drop no subscriber, also after a reshard")
def silent_shards():
    with started("--replication", "1", "--memory", "256M") as cluster:
        write_keys(cluster)
        code, _, errors = run([QUORATE, "reshard", "default", "--force", "--shards", "5",
                               "--http", f"127.0.0.1:{cluster.http(1)}"], 120)
        equal(code, 0, errors)
        wait_settled(cluster)
        cluster.processes[3].stop()
        with subscribe(cluster) as subscriber:
            cluster.start(3)
            wait_polling(cluster)
            expect_to_stay(cluster, subscriber)


@case("a shard's restart drops no subscriber that has read its last message")
def messages_read():
    with started("--replication", "1") as cluster:
        write_keys(cluster)
        with subscribe(cluster) as subscriber:
            expect_to_stay(cluster, subscriber)
            write_keys(cluster)
            cluster.processes[3].stop()
            cluster.start(3)
            expect_to_stay(cluster, subscriber)


@case("a subscriber of the first node to return stays, though scripts published before the stop")
def staggered_start():
    with started() as cluster:
        write_keys(cluster)
        with subscribe(cluster) as subscriber:
            expect_to_stay(cluster, subscriber)
        write_keys(cluster, "last")
        for key in KEYS:  # The subscriber may have got the messages from other replicas.
            wait_until(lambda: resp(cluster.resp(1), "GET", key, "LEVEL", "local") == b"last", 60,
                       "node 1 has applied the messages")
        for node in (1, 2, 3):
            cluster.processes[node].stop()
        cluster.start(1)
        wait_until(lambda: cluster.has_started(1), 60, "node 1 has started")
        with subscribe(cluster) as subscriber:
            cluster.start(2)
            cluster.start(3)
            wait_polling(cluster)
            expect_to_stay(cluster, subscriber)


@case("one that may have missed a message is closed without an error, and its pop is cancelled")
def dropped():
    with started("--replication", "1") as cluster:
        write_keys(cluster)
        publish_in_scripts(cluster, "other")
        cluster.processes[3].stop()
        ranges = resp(cluster.resp(1), "CLUSTER", "SLOTS")
        queue = next(key for key in map(str, range(100)) for first, last, master, *_ in ranges
                     if master[1] == cluster.resp(1) and
                     first <= resp(cluster.resp(1), "CLUSTER", "KEYSLOT", key) <= last)
        with subscribe(cluster) as subscriber:
            subscriber.send(encode("LLEN", queue) + encode("BLPOP", queue, 0) +
                            encode("RPUSH", queue, "never"))
            equal(subscriber.read(), 0)
            cluster.start(3)
            equal(subscriber.file.read(), b"")
        equal(resp(cluster.resp(1), "RPUSH", queue, "job"), 1)
        equal(resp(cluster.resp(1), "LRANGE", queue, 0, -1), [b"job"])
        contains(cluster.processes[1].stderr(), "reason=missed_messages")
        contains(http_get(cluster.http(1), "/metrics")[2].decode(),
                 'quorate_subscribers_dropped_total{reason="missed_messages"} 1')


if __name__ == "__main__":
    main()
