#!/usr/bin/python3
# takes: 10 s
"""Reads that miss every cache of a node whose disk is slow: other threads wait for it."""
import random
import re
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, encode, equal, expect, http_get, main, note,
                     run, wait_until)
from helpers.preload_library import preload

COUNT = 2000
PADDING = "x" * 300
LARGE = b"y" * 20000
COLD = ["--shards", 1, "--memory", "80M", "--preload=false"]


def fetches(nodes):
    text = http_get(nodes.http(1), "/metrics")[2].decode()
    return float(re.search(r"^quorate_table_fetches_total (\S+)$", text, re.M)[1])


def ask(client, commands):
    client.send(b"".join(encode(*command) for command in commands))
    replies = [client.read() for _ in commands]
    equal([reply for reply in replies if isinstance(reply, Error)], [])
    return replies


def restart_with_slow_disk(nodes, env=(), **options):
    switch = nodes.directory / "slow"
    nodes.processes[1].stop()
    nodes.start(1, env={"LD_PRELOAD": preload("slow_disk"), "SLOW_DISK_FILE": str(switch),
                        **dict(env)}, **options)
    nodes.wait_ready([1])
    switch.touch()


def fill(client):
    numbers = range(COUNT)
    ask(client, [("SET", f"key{n}", f"{n}{PADDING}") for n in numbers])
    ask(client, [("HSET", "hash", *(word for n in numbers for word in (n, PADDING))),
                 ("ZADD", "zset", *(word for n in numbers for word in (n, f"member{n}"))),
                 ("RPUSH", "list", *numbers)])


# Each is one pipeline.
READS = [[("GET", "key1")],
         [("GET", "key2", "LEVEL", "local")],
         [("GET", "key3", "LEVEL", "causal")],
         [("EVAL_RO", "return redis.call('get', KEYS[1])", 1, "key4")],
         [("GET", f"key{n}") for n in (5, 1, 6, COUNT, 7, 2, 8)],
         [("MGET", *(f"key{n}" for n in range(10, 40)))],
         [("ZRANK", "zset", "member777")],
         [("LRANGE", "list", 500, 1500)],
         [("HGETALL", "hash")],
         [("SCAN", 0, "COUNT", 200)]]


@case("every kind of read waits in other threads, and gets the reply of a warm node")
def reads():
    with Serve(1, [*COLD, "--table-memory", "2M"]) as nodes:
        nodes.start_all()
        create = [QUORATE, "keyspace", "create", "loose", "--engine", "leaderless", "--rf", 1,
                  "--shards", 1, "--number", 1, "--http", f"127.0.0.1:{nodes.http(1)}"]
        wait_until(lambda: run(create)[0] == 0, 60, "the keyspace is created")
        with Resp(nodes.resp(1)) as client:
            fill(client)
            warm = [ask(client, commands) for commands in READS]
            # More than the caches hold: a start reads the keys of a leaderless log.
            for first in range(0, 400, 20):
                ask(client, [("SELECT", 1),
                             *(("SET", f"key{first + n}", LARGE) for n in range(20))])
        restart_with_slow_disk(nodes)
        with Resp(nodes.resp(1)) as client:
            cold = iter(range(1000, COUNT))
            wait_until(lambda: client.command("GET", f"key{next(cold)}") and fetches(nodes) > 0, 60,
                       "the disk is found to be slow")
            fetched = []
            for commands, replies in zip(READS, warm):
                before = fetches(nodes)
                equal(ask(client, commands), replies)
                fetched.append(fetches(nodes) > before)
            # A block has several keys, so a single one may have come with another.
            expect(fetched.count(False) <= 2 and all(fetched[4:]), fetched)
            for n in range(200, 210):  # The write must not pass the read that waits.
                equal(ask(client, [("GET", f"key{n}"), ("SET", f"key{n}", "new"),
                                   ("GET", f"key{n}")]), [f"{n}{PADDING}".encode(), "OK", b"new"])
            before = fetches(nodes)
            equal(ask(client, [("APPEND", f"key{n}", "y") for n in range(100, 130)]), [304] * 30)
            expect(fetches(nodes) > before, "the keys of writes are not fetched")
            before = fetches(nodes)
            equal(ask(client, [("SELECT", 1), *(("GET", f"key{n}") for n in range(20))])[1:],
                  [LARGE] * 20)
            expect(fetches(nodes) > before, "the keys of a leaderless keyspace are not fetched")


@case("a value that is too large for the block cache is not fetched again and again")
def large_values():
    value = b"z" * (2 << 20)
    with Serve(1, [*COLD, "--table-memory", "2M"]) as nodes:
        nodes.start_all()
        with Resp(nodes.resp(1)) as client:
            for n in range(4):
                wait_until(lambda n=n: client.command("SET", n, value) == "OK", 60, "a write")
        restart_with_slow_disk(nodes)
        with Resp(nodes.resp(1)) as client:
            def count_fetches():
                before = fetches(nodes)
                expect(client.ok("GET", random.randrange(4)) == value)
                return fetches(nodes) - before
            count = wait_until(count_fetches, 60, "the disk is found to be slow")
            expect(count <= 2, f"{count} fetches")


def used_memory(client):
    return int(re.search(rb"used_memory:(\d+)", client.ok("INFO", "memory"))[1])


@case("the threads that have read blocks of many sizes keep no memory")
def memory():
    sizes = random.Random(1)
    values = {f"key{n}": b"v" * sizes.randrange(4000, 32000) for n in range(1500)}
    with Serve(1, [*COLD, "--table-memory", "1M",
                   "--checksum-every-ms", 0]) as nodes:
        nodes.start_all()
        with Resp(nodes.resp(1)) as client:
            for pair in values.items():
                client.ok("SET", *pair)
        restart_with_slow_disk(nodes)
        with Resp(nodes.resp(1)) as client:
            before = used_memory(client)
            keys = list(values)
            for first in range(0, len(keys), 32):
                ask(client, [("GET", key) for key in keys[first:first + 32]])
            expect(fetches(nodes) > len(keys) / 2, "the event loop read the blocks")
            grown = used_memory(client) - before
        note(f"{grown >> 10} KiB more are in use")
        expect(grown < 8 << 20, "that is more than the caches hold")


@case("a snapshot is read from the disk in other threads", long_only=True)
def snapshot():
    values = {f"key{n}": random.randbytes(1000 if n > 2 else 10**6) for n in range(8000)}
    with Serve(2, [*COLD, "--log-keep-bytes", "256K",
                   "--wal-segment-size", "1M", "--checksum-every-ms", 0]) as nodes:
        first = f"127.0.0.1:{nodes.peer(1)}"
        nodes.start(1, cluster=first, replication=1)
        nodes.wait_ready([1])
        with Resp(nodes.resp(1)) as client:
            ask(client, [("SET", *pair) for pair in values.items()])
        restart_with_slow_disk(nodes, {"SLOW_DISK_CACHES": "1"}, cluster=first, replication=1)
        receiver, waits = nodes.start(2, cluster=None, join=first), []
        wait_until(lambda: "is normal" in receiver.stderr(), 60, "node 2 has joined")
        code, _, err = run([QUORATE, "keyspace", "alter", "default", "--rf", 2,
                            "--http", f"127.0.0.1:{nodes.http(2)}"])
        equal(code, 0, err)
        started = time.monotonic()
        with Resp(nodes.resp(1)) as client:
            def is_installed():
                began = time.monotonic()
                client.ok("PING")
                waits.append(time.monotonic() - began)
                return "snapshot_installed group=1" in receiver.stderr()
            wait_until(is_installed, 120, "the snapshot is installed")
        note(f"{time.monotonic() - started:.0f} s; the longest PING took {max(waits):.2f} s")
        waited = nodes.processes[1].stderr().count("slow read in the main thread")
        note(f"the event loop waited for {waited} blocks")
        expect(waited < len(values) / 40, "the event loop read over a tenth of the blocks")
        nodes.wait_ready()
        with Resp(nodes.resp(2)) as client:
            copies = ask(client, [("GET", key, "LEVEL", "local") for key in values])
        expect(copies == list(values.values()), "the receiver has other values")


@case("a reshard reads the keys that it moves in other threads")
def reshard():
    values = {f"key{n}": random.randbytes(16000) for n in range(1500)}
    with Serve(1, [*COLD, "--checksum-every-ms", 0]) as nodes:
        nodes.start(1)
        nodes.wait_ready([1])
        with Resp(nodes.resp(1)) as client:
            for pair in values.items():
                client.ok("SET", *pair)
        restart_with_slow_disk(nodes, {"SLOW_DISK_CACHES": "1"})
        code, _, err = run([QUORATE, "reshard", "default", "--shards", 2,
                            "--http", f"127.0.0.1:{nodes.http(1)}"], limit_s=120)
        equal(code, 0, err)
        waited = nodes.processes[1].stderr().count("slow read in the main thread")
        note(f"the event loop waited for {waited} blocks")
        expect(waited < len(values) / 4, "the event loop read over half of the moved values")


if __name__ == "__main__":
    main()
