#!/usr/bin/python3
"""Counters, siblings and their expiry times in leaderless keyspaces, through backup and restore."""
# time limit: 1200 s
import json
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, contains, equal, expect, main,
                     new_directory, run, wait_until)
from helpers import released

# Made by release 0.1.0; the README beside it has the commands.
RELEASED_BACKUP = released.FIXTURES / "0.1.0" / "siblings" / "backup"
YEAR_2200_MS = 7258118400000
LWW, SIBLINGS = 1, 2

source = Serve(1, options=["--shards", "1"])
target = Serve(3, options=["--shards", "1"])


def quorate(cluster, *words):
    code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"], limit_s=120)
    equal(code, 0, out + err)
    return out


def selected(cluster, number):
    connection = Resp(cluster.resp(cluster.nodes))
    wait_until(lambda: connection.command("SELECT", number) == "OK", 20, "the keyspace is known")
    connection.ok("CLIENT", "LEVEL", "all")
    return connection


def siblings(connection, key):
    """The oldest first."""
    return connection.ok("Q.SIBLINGS", key)[:0:-1]


def drain(connection, key):
    """Reads and removes all siblings, of which Q.SIBLINGS shows the newest 64. The oldest first."""
    values = []
    for _ in range(2):
        context, *newest = connection.ok("Q.SIBLINGS", key)
        connection.ok("Q.REMOVE", key, context)
        values += newest
    equal(connection.ok("EXISTS", key), 0)
    return values[::-1]


def add_sibling(connection, key, value, expires_ms=None):
    connection.ok("Q.REPLACE", key, "", value)
    if expires_ms:
        connection.ok("SET", key, value, "PXAT", expires_ms)


def now_ms():
    return int(time.time() * 1000)


def format_of(directory):
    return json.loads((directory / "manifest.json").read_text())["backup"]["format"]


@case("a counter expires with its key in every conflict mode")
def counter_expires():
    source.start_all()
    for name, number in ("lww", LWW), ("siblings", SIBLINGS):
        quorate(source, "keyspace", "create", name, "--engine", "leaderless", "--conflicts", name,
                "--number", number, "--shards", 3)
    with selected(source, LWW) as lww, selected(source, SIBLINGS) as both:
        for connection in lww, both:
            connection.ok("SET", "quota", 100, "PX", 1500)
            equal(connection.ok("DECR", "quota"), 99)
        for connection in lww, both:
            wait_until(lambda there=connection: there.ok("GET", "quota") != b"99", 20, "it expires")
            equal((connection.ok("GET", "quota"), connection.ok("DBSIZE")), (None, 0))


@case("siblings, counts, hidden values and their expiry times come back as they were")
def states():
    directory = new_directory() / "backup"
    hour_ms = now_ms() + 3_600_000
    with selected(source, SIBLINGS) as connection:
        for value in 10, 20:
            add_sibling(connection, "counted", value)
        connection.ok("INCRBY", "counted", 5)
        connection.ok("INCRBY", "counter", 7)
        for value, expires_ms in ("a", hour_ms), ("b", None), ("c", hour_ms + 1):
            add_sibling(connection, "expiring", value, expires_ms)
        for value, expires_ms in ("a", None), ("soon", now_ms() + 300_000):
            add_sibling(connection, "soon", value, expires_ms)
        # What only merges of concurrent writes produce.
        for number in range(70):
            connection.ok("Q.RESTORE", "many", "STRING", number + 1, 0, f"v{number}")
        connection.ok("HSET", "types", "field", "value")
        connection.ok("Q.RESTORE", "types", "SET", "hidden")
    with selected(source, LWW) as connection:
        connection.ok("SET", "types", "string", "PXAT", hour_ms)
        connection.ok("Q.RESTORE", "types", "HASH", "field", "value")
    quorate(source, "backup", directory)
    target.start_all()
    contains(quorate(target, "restore", directory), "is restored and verified")
    with selected(target, SIBLINGS) as connection:
        equal(siblings(connection, "counted"), [b"10", b"25"])
        equal((connection.ok("INCR", "counted"), connection.ok("INCR", "counter")), (26, 8))
        equal(siblings(connection, "soon"), [b"a", b"soon"])
        equal(connection.ok("GET", "many"), b"v69")
        equal(drain(connection, "many"), [b"v%d" % number for number in range(70)])
        equal(siblings(connection, "expiring"), [b"a", b"b", b"c"])
        for expires_ms in hour_ms + 1, -1, hour_ms:
            equal(connection.ok("PEXPIRETIME", "expiring"), expires_ms)
            newest = connection.ok("Q.SIBLINGS", "expiring")[0].split(b"_")[-1]
            connection.ok("Q.REMOVE", "expiring", newest)
        equal(connection.ok("HDEL", "types", "field"), 1)
        equal(connection.ok("SMEMBERS", "types"), [b"hidden"])
    with selected(target, LWW) as connection:
        equal(connection.ok("PEXPIRETIME", "types"), hour_ms)
        connection.ok("Q.RESTORE", "types", "STRING", 1, 1, "expired")
        equal(connection.ok("HGETALL", "types"), [b"field", b"value"])


@case("a sibling that has expired since the backup is left out, and the others stay")
def expired_meanwhile():
    directory = new_directory() / "backup"
    with selected(source, SIBLINGS) as connection:
        add_sibling(connection, "brief", "stays")
        add_sibling(connection, "brief", "goes", now_ms() + 1500)
        quorate(source, "backup", directory, "--keyspace", "siblings")
        wait_until(lambda: connection.ok("GET", "brief") == b"stays", 20, "it expires")
    with Serve(1, options=["--shards", "1"]) as new:
        new.start_all()
        contains(quorate(new, "restore", directory), "is restored and verified")
        with selected(new, SIBLINGS) as connection:
            equal((siblings(connection, "brief"), connection.ok("TTL", "brief")), ([b"stays"], -1))


@case("a backup of release 0.1.0 restores with 70 siblings and an expiring one")
def released_backup():
    with Serve(1, options=["--shards", "1"]) as new:
        new.start_all()
        contains(quorate(new, "restore", RELEASED_BACKUP), "is restored and verified")
        with selected(new, SIBLINGS) as connection:
            equal(drain(connection, "many"), [b"v%d" % number for number in range(70)])
            equal(siblings(connection, "expiring"), [b"a", b"c"])
            equal(connection.ok("PEXPIRETIME", "expiring"), YEAR_2200_MS)


@case("the previous release restores this release's backup of siblings", long_only=True)
def rollback():
    directory = new_directory() / "backup"
    quorate(source, "backup", directory, "--keyspace", "siblings")
    with released.Mixed(1, options=["--shards", "1"]) as old:
        old.start_all_released()
        code, out, err = run([released.program(), "restore", directory,
                              "--http", f"127.0.0.1:{old.http(1)}"])
        equal(code, 0, out + err)
        with selected(old, SIBLINGS) as connection:
            equal(siblings(connection, "counted"), [b"10", b"25"])


@case("only a backup with a Raft keyspace has format 6")
def formats():
    for keyspace, number in ("default", 6), ("siblings", 2):
        directory = new_directory() / "backup"
        quorate(source, "backup", directory, "--keyspace", keyspace)
        equal(format_of(directory), number)


@case("Q.RESTORE can be repeated, and refuses what is malformed or not leaderless")
def command():
    with selected(source, SIBLINGS) as connection:
        for position in 2, 1, 2, 1:
            equal(connection.ok("Q.RESTORE", "twice", "STRING", position, 0, position), "OK")
        equal(siblings(connection, "twice"), [b"1", b"2"])
        for words in (("STRING", 0, 0, "v"), ("STRING", 1, -1, "v"), ("STRING", 1, 0),
                      ("HASH", "field"), ("LIST", "element")):
            expect(isinstance(connection.command("Q.RESTORE", "bad", *words), Error), words)
        equal(connection.ok("EXISTS", "bad"), 0)
    with selected(source, 0) as connection:
        contains(str(connection.command("Q.RESTORE", "k", "SET", "m")), "leaderless")
        connection.ok("MULTI")
        connection.command("Q.RESTORE", "k", "SET", "m")
        expect(isinstance(connection.command("EXEC"), Error))


if __name__ == "__main__":
    main()
