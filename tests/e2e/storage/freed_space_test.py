#!/usr/bin/python3
# takes: 20 s
"""A node that is never idle gives back the disk space of large deletions."""
import contextlib
import random
import re
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, equal, expect, http_get, limits_case, main,
                     record_limit, run, settled, wait_until)

MIB = 1 << 20
LIMIT_S = 90
SIZE_MIB = 96


def table_mib(node):
    size = 0
    for path in (node.data_directory(1) / "db").glob("*.sst"):
        with contextlib.suppress(FileNotFoundError):
            size += path.stat().st_size
    return size / MIB


def metric_mib(node, name):
    page = http_get(node.http(1), "/metrics")[2].decode()
    return float(re.search(rf"^quorate_{name} (\S+)$", page, re.M).group(1)) / MIB


def keyspace(node, *words):
    equal(run([QUORATE, "keyspace", *words, "--http", f"127.0.0.1:{node.http(1)}"])[0], 0)


def expect_space_back(what, command_of, delete):
    """Fills a second keyspace with `command_of(number, values)`, and calls `delete`."""
    with Serve(1) as node:
        node.start_all()
        keyspace(node, "create", "doomed", "--number", "1", "--rf", "1")
        settled(node.resp(1), "SELECT", 1)
        with Resp(node.resp(1), LIMIT_S) as client, Resp(node.resp(1), LIMIT_S) as writer:
            client.ok("SELECT", 1)
            for number in range(SIZE_MIB):
                client.ok(*command_of(number, [random.randbytes(MIB // 256) for _ in range(256)]))
            client.ok("BGREWRITEAOF")
            wait_until(lambda: metric_mib(node, "data_bytes") > SIZE_MIB, LIMIT_S, "it is flushed")
            began = time.monotonic()
            delete(node, client)

            def is_free():
                # Too much for an idle node, and too little for a flush within the time limit.
                writer.ok("SET", "session", random.randbytes(10_000))
                time.sleep(0.03)
                garbage = metric_mib(node, "data_garbage_bytes")
                expect(garbage < 1.2 * SIZE_MIB, f"{garbage} MiB of garbage are more than stored")
                return table_mib(node) < SIZE_MIB / 3
            wait_until(is_free, LIMIT_S, "the space is free")
            record_limit(f"seconds until the space of {what} is free", time.monotonic() - began, 20)


def strings(number, values):
    return ["MSET", *(word for i, value in enumerate(values) for word in (f"{number}:{i}", value))]


@case("a busy node frees the files of FLUSHALL")
def flushall():
    expect_space_back("FLUSHALL", strings, lambda _, client: client.ok("FLUSHALL", "ASYNC"))


@case("a busy node frees the files of a dropped keyspace")
def dropped():
    expect_space_back("a keyspace", strings,
                      lambda node, _: keyspace(node, "drop", "doomed", "--force"))


@case("a busy node frees the files of a large list")
def collection():
    expect_space_back("a list", lambda _, values: ["RPUSH", "list", *values],
                      lambda _, client: client.ok("DEL", "list"))


limits_case("the space of a deletion is free within 20 s")
main()
