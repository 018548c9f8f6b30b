#!/usr/bin/python3
"""Cursors, request ids and transactions across shards, between this release and the previous."""
# time limit: 1200 s
# takes: 15 s
import json
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, case, encode, equal, expect, http_get, main, run,
                     settled, wait_until)
from helpers import released

OLD, NEW = 1, 2
KEYS = {f"k{i}".encode() for i in range(100)}
PASSING = ("CLUSTERDOWN", "TRYAGAIN", "OUTCOMEUNKNOWN")

cluster = released.Mixed(3, ["--shards", "1", "--drain-ms", "200"])
kept = {}


def quorate(*words):
    code, _, errors = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(NEW)}"], 120)
    equal(code, 0, errors)


def command(node, *words):
    def attempt():
        with Resp(cluster.resp(node), 30) as connection:
            if connection.command("SELECT", 1) != "OK":
                return None
            reply = connection.command(*words)
        return not (isinstance(reply, Error) and str(reply).startswith(PASSING)) and [reply]
    return wait_until(attempt, 60, f"{words[0]} is served")[0]


def scan(nodes, cursor=b"0", at_least=None, words=("SCAN",)):
    """(cursor, keys) at the end, or when there are that many keys. The nodes take turns."""
    keys = []
    while True:
        cursor, page = command(nodes[0], *words, cursor, "COUNT", 10)
        nodes, keys = nodes[1:] + nodes[:1], keys + page
        if cursor == b"0" or (at_least and len(keys) >= at_least):
            return cursor, keys


def after(node):
    def attempt():
        status, _, body = http_get(cluster.http(node), "/v1/ring?after=k1", limit_s=30)
        return status != 503 and (status, json.loads(body).get("error"))
    return wait_until(attempt, 60, "a page is served")


@case("nodes of both releases continue each other's scans, and answer each other's ids")
def mixed():
    cluster.start_all_released()
    cluster.upgrade(NEW, 3)
    quorate("keyspace", "create", "ring", "--number", 1, "--placement", "ring", "--shards", 5)
    equal(command(OLD, "MSET", *(word for key in KEYS for word in (key, "0"))), "OK")
    members = sorted(b"member %d" % i for i in range(1000))
    equal(command(OLD, "SADD", "set", *members), len(members))
    for nodes in ([OLD, NEW], [NEW, OLD]):
        equal(sorted(scan(nodes, words=("SSCAN", "set"))[1]), members)
    equal(command(OLD, "DEL", "set"), 1)
    for nodes in ([OLD, NEW], [NEW, OLD]):
        equal(sorted(scan(nodes)[1]), sorted(KEYS))
    equal(after(NEW), (200, None))
    for first, second in ((OLD, NEW), (NEW, OLD)):
        kept[first] = f"{int(time.time() * 1000)}-first{first}"
        for node in (first, second):
            equal(command(node, "INCR", f"k{first}", "REQID", kept[first]), 1)


@case("after a reshard a cursor of the previous release omits nothing")
def resharded():
    cursor, keys = scan([OLD], at_least=60)
    quorate("reshard", "ring", "--shards", 2)
    equal({*keys, *scan([NEW], cursor)[1]}, KEYS)
    equal(after(NEW), (200, None))


@case("after finalizing, ids from before get their first reply, and new ones are compared")
def finalized():
    cluster.upgrade(OLD)
    wait_until(lambda: run([QUORATE, "upgrade", "finalize", "--http",
                            f"127.0.0.1:{cluster.http(NEW)}"])[0] == 0, 60, "it is finalized")
    wait_until(lambda: cluster.status(NEW)["upgrade"]["finalized"], 30, "the node knows it")
    equal(after(NEW), (200, None))
    for first, request_id in kept.items():
        equal(command(NEW, "INCR", f"k{first}", "REQID", request_id), 1)
    request_id = f"{int(time.time() * 1000)}-new"
    equal(command(NEW, "INCR", "k1", "REQID", request_id), 2)
    expect(str(command(NEW, "Q.WITH", "REQID", request_id, "DEL", "k1")).startswith("REQIDREUSED "))


@case("a leader of the previous release serves the pages that a transaction fetches ahead")
def pages_fetched_ahead():
    fields = [word for field in range(400) for word in (field, "x" * 200)]
    pairs = [(key, field) for field in range(0, 400, 40) for key in range(30)]
    members = range(0, 60000, 301)
    with released.Mixed(2, ["--shards", 4, "--replication", 1]) as mixed:
        mixed.start_all_released()
        mixed.upgrade(1)
        for key in range(30):
            settled(mixed.resp(1), "HSET", key, *fields)
        for key in "abcd":  # One in each shard, with inner pages.
            settled(mixed.resp(1), "ZADD", key, *[i // 2 for i in range(120000)])
        commands = [("HSET", key, field, key + field) for key, field in pairs]
        commands += [("ZINCRBY", key, 5000, member) for member in members for key in "abcd"]
        scores = [b"%d" % (member + 5000) for member in members]
        with Resp(mixed.resp(1)) as client:
            client.send(b"".join(encode(*words) for words in [("MULTI",), *commands, ("EXEC",)]))
            equal([client.read() for _ in range(len(commands) + 2)][-1],
                  [0] * len(pairs) + [score for score in scores for _ in "abcd"])
        with Resp(mixed.resp(2)) as client:
            equal([client.ok("HGET", *pair) for pair in pairs],
                  [b"%d" % sum(pair) for pair in pairs])
            equal([client.ok("ZMSCORE", key, *members) for key in "abcd"], [scores] * 4)


@case("leaders of the previous release take part in MOVE, COPY, FLUSHALL, KEYS and DBSIZE")
def across_databases():
    keys = sorted(KEYS)
    with released.Mixed(2, ["--shards", 4, "--replication", 1]) as mixed:
        mixed.start_all_released()
        mixed.upgrade(1)
        settled(mixed.resp(1), "MSET", *[word for key in keys for word in (key, key)])
        with Resp(mixed.resp(1), 30) as new, Resp(mixed.resp(2), 30) as old:
            equal([new.ok("MOVE", key, 1) for key in keys[:30]], [1] * 30)
            equal([new.ok("COPY", key, key, "DB", 1) for key in keys[30:60]], [1] * 30)
            equal(new.ok("MOVE", keys[30], 1), 0)
            for database, held in enumerate((keys[30:], keys[:60])):
                for client in (new, old):
                    client.ok("SELECT", database)
                    equal((sorted(client.ok("KEYS", "*")), client.ok("DBSIZE")), (held, len(held)))
                    equal(client.ok("MGET", *held), held)
            new.ok("FLUSHALL")
            for database in (0, 1):
                old.ok("SELECT", database)
                equal(old.ok("DBSIZE"), 0)
                old.ok("SET", "unlocked", 1)


if __name__ == "__main__":
    main()
