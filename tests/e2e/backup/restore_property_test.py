#!/usr/bin/python3
"""Any backup that verifies restores, whatever bytes it holds: seeded contents of every type in
both engines, read back from the new cluster and compared with what was written."""
# time limit: 1200 s
import random
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, SEED, Error, Resp, Serve, case, contains, encode, equal, expect,
                     main, new_directory, run, wait_until)
from helpers import released

KEYSPACES = {0: "raft", 1: "lww", 2: "siblings"}
TYPES = {"raft": ["string", "list", "set", "hash"],
         "lww": ["string", "counter", "set", "hash"],
         "siblings": ["string", "counter", "set", "hash", "siblings"]}
OPTIONS = [(b"LEVEL", b"linearizable"), (b"LEVEL", b"quorum"), (b"LEVEL", b"local"),
           (b"AFTER", b"twelve chars or more"), (b"MAXSTALE", b"5"), (b"WITHMETA", b"WITHMETA"),
           (b"REQID", b"1700000000000-a"), (b"Q.WITH", b"STRING"), (b"PXAT", b"1"), (b"NX", b"GET")]
ODD = [b"", b"\0", b"\r\n", b"*1\r\n$4\r\nPING\r\n", b"{}", b"{a}", b"-0", b"007", b"+5", b"0",
       b"9223372036854775807", b"-9223372036854775808", bytes(range(256))]
VALUE_SIZE_MAX = 16 * 1024 * 1024


def draw_words(draw, count, large=0):
    words = []
    while len(words) < count:
        kind = draw.random()
        if kind < 0.45:
            name, value = draw.choice(OPTIONS)
            words += [name if draw.random() < 0.8 else name.lower(), value][:draw.randint(1, 2)]
        elif kind < 0.65:
            words.append(draw.choice(ODD))
        else:
            words.append(draw.randbytes(large if kind > 0.98 else draw.randint(1, 20)))
    return words


def draw_value(draw, engine):
    """(type, contents, expiry time or -1)"""
    kind = draw.choice(TYPES[engine])
    count = draw.choice([1, 2, 2, 3, 3, 5, 12])
    words = draw_words(draw, 2 * count, large=draw.choice([5000, 300_000]))
    contents = {"string": words[0], "counter": draw.randint(-2**62, 2**62), "list": words,
                "set": set(words), "hash": dict(zip(words[::2], words[1::2])),
                "siblings": words[:count + 1]}[kind]
    may_expire = engine == "raft" or kind in ("string", "counter", "siblings")
    hours = draw.choice([1, 24, 500_000]) if may_expire and draw.random() < 0.3 else 0
    return kind, contents, int(time.time() + 3600 * hours) * 1000 if hours else -1


def draw_contents(seed):
    draw = random.Random(f"{SEED} {seed}")
    contents = {}
    for number, engine in KEYSPACES.items():
        keys = [key for key in draw_words(draw, 150, large=16 * 1024) if key or engine == "raft"]
        contents[number] = {key: draw_value(draw, engine) for key in keys}
    # Around the points at which a restore splits a collection into commands.
    for size in 999, 1000, 1001, 2002:
        elements = [b"e"] * (size - 2) + list(draw.choice(OPTIONS))
        contents[0][b"list %d" % size] = "list", elements, -1
    contents[0][b"long"] = "list", draw_words(draw, 1500, large=60_000), -1
    contents[0][b"after"] = "list", [b"x", *OPTIONS[3]], -1
    return contents


def commands_for(key, kind, contents, expiry):
    """One element per command, which no server can take for an option."""
    until = ["PXAT", expiry] if expiry > 0 else []
    if kind == "string":
        return [["SET", key, contents, *until]]
    if kind == "counter":
        return ([["SET", key, 0, *until]] if until else []) + [["INCRBY", key, contents]]
    if kind == "siblings":
        return [["Q.REPLACE", key, "", each] for each in contents] + (
            [["SET", key, contents[-1], *until]] if until else [])
    if kind == "hash":
        commands = [["HSET", key, *pair] for pair in contents.items()]
    else:
        commands = [["RPUSH" if kind == "list" else "SADD", key, each] for each in contents]
    return commands + ([["PEXPIREAT", key, expiry]] if until else [])


def selected(cluster, number, node=1):
    connection = Resp(cluster.resp(node), limit_s=60)
    wait_until(lambda: connection.command("SELECT", number) == "OK", 20, "the keyspace is known")
    connection.ok("CLIENT", "LEVEL", "all")
    return connection


def pipeline(connection, commands):
    for first in range(0, len(commands), 200):
        part = commands[first:first + 200]
        connection.send(b"".join(encode(*command) for command in part))
        for command in part:
            reply = connection.read()
            expect(not isinstance(reply, Error), f"{command[0]}: {reply}")


def quorate(cluster, *words):
    code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"], limit_s=300)
    equal(code, 0, out + err)
    return out


def back_up(contents, is_finalized=True):
    directory = new_directory() / "backup"
    with released.Mixed(1, options=["--shards", "2"]) as source:
        if is_finalized:
            source.start_all()
        else:
            source.start_all_released()
            source.upgrade(1)
        quorate(source, "keyspace", "alter", "default", "--value-size-max", VALUE_SIZE_MAX)
        for number in 1, 2:
            quorate(source, "keyspace", "create", KEYSPACES[number], "--engine", "leaderless",
                    "--conflicts", KEYSPACES[number], "--number", number, "--shards", 3,
                    "--value-size-max", VALUE_SIZE_MAX)
        for number, keys in contents.items():
            with selected(source, number) as connection:
                pipeline(connection, [command for key, value in keys.items()
                                      for command in commands_for(key, *value)])
        quorate(source, "backup", directory)
        contains(quorate(source, "restore", directory, "--verify-only"), "is a sound backup")
    return directory


def read_value(connection, key, kind):
    if kind == "list":
        return connection.ok("LRANGE", key, 0, -1)
    if kind == "set":
        return set(connection.ok("SMEMBERS", key))
    if kind == "hash":
        flat = connection.ok("HGETALL", key)
        return dict(zip(flat[::2], flat[1::2]))
    if kind == "siblings":
        return connection.ok("Q.SIBLINGS", key)[:0:-1]
    value = connection.ok("GET", key)
    return int(value) if kind == "counter" else value


def restore_and_compare(target, contents, seed, is_finalized=True):
    backup = back_up(contents, is_finalized)
    contains(quorate(target, "restore", backup), "is restored and verified")
    for number, keys in contents.items():
        with selected(target, number, node=target.nodes) as connection:
            equal(connection.ok("DBSIZE"), len(keys), f"seed {seed}, {KEYSPACES[number]}")
            for key, (kind, value, expiry) in keys.items():
                what = f"seed {seed}, {KEYSPACES[number]}, {kind} {key[:40]!r}"
                expect(read_value(connection, key, kind) == value, what)
                equal(connection.ok("PEXPIRETIME", key), expiry, what)


@case("random contents come back as they were written, also with more nodes than replicas")
def random_contents():
    for seed in range(20 if LONG else 2):
        with Serve(1 + 2 * (seed % 2), options=["--shards", "4"]) as target:
            target.start_all()
            restore_and_compare(target, draw_contents(seed), seed)


@case("a backup does not depend on the type of `k`, the key that it reads to reach the replicas")
def probed_key():
    contents = {0: {b"k": ("list", [b"e"], -1)}, 1: {b"k": ("hash", {b"f": b"v"}, -1)},
                2: {b"k": ("set", {b"m"}, -1)}}
    with Serve(1, options=["--shards", "2"]) as target:
        target.start_all()
        restore_and_compare(target, contents, "none")


@case("the empty key, which a leaderless keyspace cannot hold, is refused and harms nothing")
def empty_key():
    with Serve(1, options=["--shards", "1"]) as node:
        node.start_all()
        quorate(node, "keyspace", "create", "lww", "--engine", "leaderless", "--number", 1)
        with selected(node, 1) as connection:
            for words in (("SET", "", "v"), ("MSET", "a", "", "", "v"), ("DEL", "a", ""),
                          ("INCR", ""), ("SADD", "", "m")):
                contains(str(connection.command(*words)), "cannot be empty")
            equal(connection.ok("MSET", "b", ""), "OK")
            equal(connection.ok("MGET", "a", "b", ""), [None, b"", None])


@case("values, fields and elements of the largest size come back", long_only=True)
def largest():
    large = random.Random(SEED).randbytes(VALUE_SIZE_MAX)
    fields = {**{b"%d" % number: b"v" * 4000 for number in range(100)}, large[2000:]: large}
    contents = {0: {b"string": ("string", large, -1), b"hash": ("hash", fields, -1),
                    b"list": ("list", [b"x", large, b"", large], -1)},
                1: {b"string": ("string", large, -1)},
                2: {b"siblings": ("siblings", [large, b"x"], -1)}}
    with Serve(1, options=["--shards", "2"]) as target:
        target.start_all()
        restore_and_compare(target, contents, "none")


@case("servers of the previous release take random contents, unless their cluster was finalized",
      long_only=True)
def released_target():
    finalized = back_up({0: {b"key": ("string", b"value", -1)}})
    for seed in range(5):
        with released.Mixed(3, options=["--shards", "4"]) as target:
            target.start_all_released()
            code, _, errors = run([QUORATE, "restore", finalized, "--http",
                                   f"127.0.0.1:{target.http(1)}"])
            equal(code, 1, errors)
            contains(errors, "which this cluster has not reached. Nothing was changed")
            restore_and_compare(target, draw_contents(seed), seed, is_finalized=False)


if __name__ == "__main__":
    main()
