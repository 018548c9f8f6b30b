#!/usr/bin/python3
# takes: 5 s
"""Reads that miss every cache of a node whose disk is slow: other threads wait for it."""
import pathlib
import re

from harness import (QUORATE, Error, Resp, Serve, case, encode, equal, expect, http_get, main, run,
                     wait_until)

SHIM = pathlib.Path(__file__).resolve().parent.parent / "bench" / "preload" / "slow_disk.c"
COUNT = 2000
PADDING = "x" * 300
LARGE = b"y" * 20000


def fetches(nodes):
    text = http_get(nodes.http(1), "/metrics")[2].decode()
    return float(re.search(r"^quorate_table_fetches_total (\S+)$", text, re.M)[1])


def ask(client, commands):
    client.send(b"".join(encode(*command) for command in commands))
    replies = [client.read() for _ in commands]
    equal([reply for reply in replies if isinstance(reply, Error)], [])
    return replies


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
    with Serve(1, ["--shards", 1, "--memory", "80M", "--table-memory", "2M"]) as nodes:
        library, switch = nodes.directory / "slow_disk.so", nodes.directory / "slow"
        code, _, err = run(["cc", "-shared", "-fPIC", "-o", library, SHIM])
        equal(code, 0, err)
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
        nodes.processes[1].stop()
        nodes.start(1, env={"LD_PRELOAD": str(library), "SLOW_DISK_FILE": str(switch)})
        nodes.wait_ready()
        switch.touch()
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


if __name__ == "__main__":
    main()
