#!/usr/bin/python3
"""Change feeds, archives and blocked clients see an eviction as a deletion."""
# takes: 10 s
import os

import e2e_path  # noqa: F401
from harness import Error, Resp, case, encode, equal, expect, main, wait_until
from helpers.archiver import Archiver, url_of
from helpers.migration_tools import new_cluster, tool

QUOTA = 100_000
LIMIT_S = 60


def connect(cluster, database=1):
    client = Resp(cluster.resp(1), LIMIT_S)
    client.ok("SELECT", database)
    return client


def create_cache(cluster):
    tool(cluster, "keyspace", "create", "cache", "--number", 1, "--shards", 2)


def set_policy(cluster):
    tool(cluster, "keyspace", "alter", "cache", "--quota", QUOTA, "--eviction", "allkeys-lru")


def push_lists(client, prefix, count):
    """Each list has 10 kB, and so has pages."""
    for i in range(count):
        client.ok("RPUSH", f"{prefix}:{i}", *(os.urandom(100) for _ in range(100)))
    return {f"{prefix}:{i}".encode() for i in range(count)}


def lists_of(client):
    return {key: client.ok("LRANGE", key, 0, -1) for key in client.ok("KEYS", "*")}


@case("a feed names exactly the evicted keys, and an archive restores the times before and after")
def feed_and_archive():
    with new_cluster() as cluster:
        create_cache(cluster)
        with connect(cluster) as cache, Archiver(url_of(cluster)) as archiver:
            written = push_lists(cache, "old", 30)
            before, before_ms = lists_of(cache), archiver.catch_up()
            position = cache.ok("Q.WATCH", "")[0]
            set_policy(cluster)
            written |= push_lists(cache, "new", 30)
            wait_until(lambda: cache.ok("DBSIZE") <= QUOTA // 10_200, LIMIT_S,
                       "the cache is within its quota")
            tool(cluster, "keyspace", "alter", "cache", "--quota", "1G")
            after, after_ms = lists_of(cache), archiver.catch_up()
            expect(len(after) > 0, "the cache is not emptied")

            _, changes, missed = cache.ok("Q.WATCH", "", "FROM", position, "COUNT", 1000)
            evicted = [key for key, operation, _ in changes if operation == b"evicted"]
            equal((sorted(evicted), missed), (sorted(written - set(after)), 0))
            for name, at_ms, lists in (("before", before_ms, before), ("after", after_ms, after)):
                archiver.restore(at_ms, "--keyspace", "cache", "--as", name)
                with connect(cluster, name) as copy:
                    equal(lists_of(copy), lists, name)


@case("a blocked XREADGROUP gets an error when its stream is evicted")
def blocked_reader():
    with new_cluster() as cluster:
        create_cache(cluster)
        with connect(cluster) as cache, connect(cluster) as reader:
            cache.ok("XADD", "events", "*", "field", os.urandom(2 * QUOTA))
            cache.ok("XGROUP", "CREATE", "events", "group", "$")
            reader.send(encode("XREADGROUP", "GROUP", "group", "reader", "BLOCK", 0,
                               "STREAMS", "events", ">"))
            wait_until(lambda: b"blocked_clients:1" in cache.ok("INFO", "clients"), LIMIT_S,
                       "the reader blocks")
            set_policy(cluster)
            expect(isinstance(reader.read(), Error))
            equal(cache.ok("EXISTS", "events"), 0)


if __name__ == "__main__":
    main()
