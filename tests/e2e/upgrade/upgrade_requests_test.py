#!/usr/bin/python3
"""Cursors and request ids of release 0.1.0 stay valid during and after a rolling upgrade."""
# time limit: 1200 s
# takes: 5 s
# long only: `make test-all` builds no release before 0.3.0
import json
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, case, contains, equal, expect, http_get, main, run,
                     wait_until)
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


def scan(nodes, cursor=b"0", at_least=None):
    """(cursor, keys) at the end, or when there are that many keys. The nodes take turns."""
    keys = []
    while True:
        cursor, page = command(nodes[0], "SCAN", cursor, "COUNT", 10)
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
    released.program()
    cluster.start_released(OLD)
    for node in (NEW, 3):
        cluster.start(node)
    cluster.wait_ready()
    quorate("keyspace", "create", "ring", "--number", 1, "--placement", "ring", "--shards", 5)
    equal(command(OLD, "MSET", *(word for key in KEYS for word in (key, "0"))), "OK")
    for nodes in ([OLD, NEW], [NEW, OLD]):
        equal(sorted(scan(nodes)[1]), sorted(KEYS))
    equal(after(NEW), (200, None))
    for first, second in ((OLD, NEW), (NEW, OLD)):
        kept[first] = f"{int(time.time() * 1000)}-first{first}"
        for node in (first, second):
            equal(command(node, "INCR", f"k{first}", "REQID", kept[first]), 1)


@case("before finalizing a new command is refused, also in a transaction, which then does nothing")
def gated():
    refusal = "HRANDFIELD needs cluster version 2: run `quorate upgrade finalize`"
    equal(command(OLD, "DEL", "hash"), 0)
    contains(str(command(NEW, "HRANDFIELD", "hash")), refusal)
    with Resp(cluster.resp(NEW), 30) as connection:
        for words in (("SELECT", 1), ("MULTI",), ("HSET", "hash", "f", "v"),
                      ("HRANDFIELD", "hash")):
            connection.ok(*words)
        contains(str(connection.command("EXEC")), refusal)
    equal(command(OLD, "EXISTS", "hash"), 0)


@case("after a reshard a cursor of 0.1.0 omits nothing, and what cannot be complete is refused")
def resharded():
    cursor, keys = scan([OLD], at_least=60)
    quorate("reshard", "ring", "--shards", 2)
    equal({*keys, *scan([NEW], cursor)[1]}, KEYS)
    contains(str(command(OLD, "SCAN", scan([NEW], at_least=1)[0])), "invalid cursor")
    equal(after(NEW), (409, "order_changed"))


@case("after finalizing, ids from before get their first reply, and new ones are compared")
def finalized():
    cluster.processes[OLD].stop()
    cluster.start(OLD)
    cluster.wait_ready()
    wait_until(lambda: run([QUORATE, "upgrade", "finalize", "--http",
                            f"127.0.0.1:{cluster.http(NEW)}"])[0] == 0, 60, "it is finalized")
    wait_until(lambda: cluster.status(NEW)["upgrade"]["finalized"], 30, "the node knows it")
    equal(after(NEW), (200, None))
    for first, request_id in kept.items():
        equal(command(NEW, "INCR", f"k{first}", "REQID", request_id), 1)
    request_id = f"{int(time.time() * 1000)}-new"
    equal(command(NEW, "INCR", "k1", "REQID", request_id), 2)
    expect(str(command(NEW, "DEL", "k1", "REQID", request_id)).startswith("REQIDREUSED "))
    equal(command(NEW, "HRANDFIELD", "hash", 1), [])


if __name__ == "__main__":
    main()
