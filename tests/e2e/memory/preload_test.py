#!/usr/bin/python3
# takes: 20 s
"""A node loads its stored rows into memory by itself, and tells how much of its data is there."""
import json
import random
import re

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Resp, Serve, case, contains, encode, equal, expect, http_get,
                     main, run, wait_until)
from helpers.refills import wait_log_is_cut

LIMIT_S = 100
COUNT = 12000
LEADERLESS = 1
OPTIONS = ["--shards", 2, "--request-timeout-ms", 60000]
# It compresses to a few bytes, so the size of the files says nothing about memory.
PADDING = "x" * 400


def metric(nodes, node, name):
    text = http_get(nodes.http(node), "/metrics", limit_s=LIMIT_S)[2].decode()
    return float(re.search(rf"^quorate_{name} (\S+)$", text, re.M)[1])


def tool(nodes, *words):
    code, out, errors = run([QUORATE, *words, "--http", f"127.0.0.1:{nodes.http(1)}"], LIMIT_S)
    expect(code == 0 or words[0] == "doctor", errors)
    return out


def ask(nodes, node, commands, database=0):
    replies = []
    with Resp(nodes.resp(node), LIMIT_S) as client:
        client.ok("SELECT", database)
        client.ok("CLIENT", "ORDER", "SHARD")  # A restart would apply a group's last commit.
        for start in range(0, len(commands), 500):
            batch = commands[start:start + 500]
            client.send(b"".join(encode(*words) for words in batch))
            replies += [client.read() for _ in batch]
    return replies


def fill(nodes, database=0, count=COUNT):
    commands = [("SET", number, f"{number}{PADDING}") for number in range(count)]
    equal(set(ask(nodes, 1, commands, database)), {"OK"})


def restart(nodes, node, **settings):
    equal(nodes.processes[node].stop(limit_s=LIMIT_S), 0)
    nodes.start(node, **settings)
    nodes.wait_ready([node])


def wait_until_warm(nodes, node):
    wait_until(lambda: metric(nodes, node, "data_in_memory_ratio") == 1, LIMIT_S, "all is loaded")


def expect_served_from_memory(nodes, node, database=0):
    before = metric(nodes, node, "table_misses_total")
    level = "one" if database == LEADERLESS else "local"
    values = ask(nodes, node, [("GET", n, "LEVEL", level) for n in range(COUNT)], database)
    expect(values == [f"{number}{PADDING}".encode() for number in range(COUNT)], "wrong values")
    misses = metric(nodes, node, "table_misses_total") - before
    expect(misses < 10, f"{misses} misses")  # The node also looks for rows that do not exist.


def cache_finding(nodes):
    findings = json.loads(tool(nodes, "doctor", "-o", "json"))["findings"]
    (finding,) = [each for each in findings if each["check"] == "cache"]
    return finding


@case("after a start, both engines serve from memory, and status, INFO and doctor say so")
def start():
    with Serve(1, OPTIONS) as nodes:
        nodes.start_all()
        tool(nodes, "keyspace", "create", "loose", "--number", LEADERLESS, "--engine",
             "leaderless", "--rf", 1)
        for database in (0, LEADERLESS):
            fill(nodes, database)
        restart(nodes, 1)
        wait_until_warm(nodes, 1)
        for database in (0, LEADERLESS):
            expect_served_from_memory(nodes, 1, database)
        expect(metric(nodes, 1, "preload_rows_total") >= COUNT)
        contains(nodes.processes[1].stderr(), "event=preloaded ")
        contains(tool(nodes, "status"), "node 1 has 100 % of its data in memory\n")
        contains(ask(nodes, 1, [("INFO", "memory")])[0].decode(), "data_in_memory_perc:100.00%")
        equal(cache_finding(nodes)["result"], "fine")


@case("with --preload false the share is right too, and grows with the reads")
def switched_off():
    with Serve(1, [*OPTIONS, "--preload=false"]) as nodes:
        nodes.start_all()
        fill(nodes)
        restart(nodes, 1)
        wait_until(lambda: nodes.status(1)["memory"]["data_percent"] is not None, LIMIT_S, "known")
        equal(nodes.status(1)["memory"]["data_percent"], 0)
        ask(nodes, 1, [("GET", number) for number in range(COUNT // 4)])
        expect(0.23 < metric(nodes, 1, "data_in_memory_ratio") < 0.26)
        equal(metric(nodes, 1, "preload_rows_total"), 0)


@case("loading stops at a full cache, and the budget that doctor then names holds all data")
def too_small():
    with Serve(1, OPTIONS) as nodes:
        nodes.start_all()
        fill(nodes, count=6 * COUNT)
        restart(nodes, 1, memory="80M")
        wait_until(lambda: cache_finding(nodes)["result"] == "note", LIMIT_S, "it is full")
        expect(0 < metric(nodes, 1, "data_in_memory_ratio") < 0.9)
        budget = re.search(r"--memory to (\d+M)", cache_finding(nodes)["text"])[1]
        restart(nodes, 1, memory=budget)
        wait_until_warm(nodes, 1)


@case("evicted rows are loaded again when a deletion has made room")
def room_again():
    with Serve(1, [*OPTIONS, "--table-memory", "12M", "--log-keep-bytes", "128K"]) as nodes:
        nodes.start_all()
        fill(nodes)
        fill(nodes, 2, 4 * COUNT)
        expect(metric(nodes, 1, "data_in_memory_ratio") < 0.6)
        equal(ask(nodes, 1, [("FLUSHDB",)], 2), ["OK"])
        fill(nodes, 2, 2000)  # The log asks for a flush, which frees the deleted rows.
        wait_until_warm(nodes, 1)
        expect_served_from_memory(nodes, 1)


@case("the rows of a reshard and of a restore are served from memory")
def moved_rows():
    with Serve(1, OPTIONS) as nodes, Serve(1, OPTIONS) as restored:
        nodes.start_all()
        fill(nodes)
        tool(nodes, "backup", nodes.directory / "backup")
        tool(nodes, "reshard", "default", "--shards", 3, "--force")
        restored.start_all()
        tool(restored, "restore", nodes.directory / "backup")
        for each in (nodes, restored):
            wait_until_warm(each, 1)
            expect_served_from_memory(each, 1)


@case("a follower loads the rows of a snapshot")
def snapshot():
    with Serve(3, [*OPTIONS, "--log-keep-bytes", "64K", "--wal-segment-size", "64K"]) as nodes:
        nodes.start_all()
        equal(nodes.processes[3].stop(limit_s=LIMIT_S), 0)
        wait_until(lambda: ask(nodes, 1, [("DEL", n) for n in range(9)]) == [0] * 9, LIMIT_S, "DEL")
        fill(nodes)
        wait_log_is_cut(nodes, 3, COUNT * len(PADDING) // 2)  # Each shard has half of the keys.
        process = nodes.start(3)
        wait_until(lambda: process.stderr().count("event=snapshot_installed") >= 2, LIMIT_S,
                   "both shards are installed")
        nodes.wait_ready([3])
        wait_until(lambda: None not in ask(nodes, 3, [("GET", n, "LEVEL", "local")
                                                      for n in range(COUNT - 9, COUNT)]),
                   LIMIT_S, "it has caught up")
        wait_until_warm(nodes, 3)
        expect_served_from_memory(nodes, 3)


def flip_bit(nodes, part):
    """In place, so that a running node sees it."""
    count = 0
    for path in nodes.data_directory(1).glob("db/*.sst"):
        at = path.read_bytes().find(part)
        if at >= 0:
            with path.open("r+b") as file:
                file.seek(at)
                file.write(bytes([part[0] ^ 1]))
            count += 1
    expect(count > 0, "no file holds the value")


def fill_random(nodes):
    values = [random.randbytes(5000) for _ in range(200)]
    nodes.start_all()
    equal(set(ask(nodes, 1, [("SET", *pair) for pair in enumerate(values)])), {"OK"})
    return values


@case("a backup finds damage in a file although all rows are in memory")
def damage_is_not_masked():
    with Serve(1, OPTIONS) as nodes:
        values = fill_random(nodes)
        restart(nodes, 1)
        wait_until_warm(nodes, 1)
        flip_bit(nodes, values[50][100:120])
        equal(ask(nodes, 1, [("GET", 50)]), [values[50]])
        Process([QUORATE, "backup", nodes.directory / "backup", "--http",
                 f"127.0.0.1:{nodes.http(1)}"], nodes.directory)
        wait_until(lambda: "Corruption" in nodes.processes[1].stderr(), LIMIT_S, "it is logged")


@case("damage that only the loading meets is logged, and does not stop the node")
def damage_at_start():
    with Serve(1, OPTIONS) as nodes:
        values = fill_random(nodes)
        equal(nodes.processes[1].stop(limit_s=LIMIT_S), 0)
        flip_bit(nodes, values[50][100:120])
        process = nodes.start(1, checksum_every_ms=0)
        nodes.wait_ready()
        wait_until(lambda: "event=preload_failed" in process.stderr(), LIMIT_S, "it is logged")
        contains(process.stderr(), "Corruption")
        equal(ask(nodes, 1, [("GET", 51)]), [values[51]])
        wait_until(lambda: 0.9 < metric(nodes, 1, "data_in_memory_ratio") < 1, LIMIT_S,
                   "the rows after the damage are loaded")


if __name__ == "__main__":
    main()
