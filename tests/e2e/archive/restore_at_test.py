#!/usr/bin/python3
# takes: 25 s
"""`quorate restore --at`: what comes back, what the tool says, and what it refuses."""
import fcntl
import json
import os
import random
import signal
import sys
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Serve, Skip, case, contains, equal, expect, http_get,
                     limits_case, main, new_directory, record_limit, run, wait_until)
from helpers import redis_values
from helpers.archiver import now_ms
from helpers.point_in_time import LIMIT_S, Archive, at_node, quorate, select

LIBRARY = "#!lua name=one\nredis.register_function('one', function() return %d end)"
DAY_MS = 86400000


def started(shards):
    cluster = Serve(1, ["--shards", shards])
    cluster.start_all()
    return cluster


def keyspace(cluster, *words):
    quorate("keyspace", *words, *at_node(cluster))


def keyspaces(cluster):
    listed = json.loads(http_get(cluster.http(1), "/v1/cluster")[2])["keyspaces"]
    return {one["name"]: one for one in listed}


def contents(client):
    return {key: (redis_values.contents(client, key), client.ok("PEXPIRETIME", key))
            for key in client.ok("KEYS", "*")}


@case("all data types, scripts, functions, users and keyspaces come back as they were")
def everything():
    with started(3) as old, started(2) as new:
        keyspace(old, "create", "carts", "--engine", "leaderless", "--number", 2, "--shards", 1)
        first, carts = select(old, 0), select(old, 2)
        redis_values.fill(first)
        carts.ok("SET", "cart", "in the base")
        with Archive(old) as archive:
            keyspace(old, "create", "later", "--number", 1, "--placement", "ranges", "--split",
                     "i", "--split", "sm")
            keyspace(old, "create", "newer", "--engine", "leaderless", "--shards", 1)
            later = select(old, 1)
            redis_values.fill(later)
            for words in (("SPOP", "set", 9), ("RENAME", "zset", "renamed"),
                          ("PEXPIRE", "list", DAY_MS), ("GEOADD", "places", 13.4, 52.5, "Berlin"),
                          ("HPEXPIRE", "small hash", DAY_MS, "FIELDS", 1, "b"),
                          ("EVAL", "redis.call('SET', KEYS[1], redis.call('TIME')[2])", 1, "time"),
                          ("FUNCTION", "LOAD", LIBRARY % 1), ("ACL", "SETUSER", "early", "on")):
                first.ok(*words)
            sha = first.ok("SCRIPT", "LOAD", "return 'loaded'")
            carts.ok("SET", "cart", "after the base")
            field_expiry = ("HPEXPIRETIME", "small hash", "FIELDS", 2, "a", "b")
            expected = [contents(first), contents(later), first.ok(*field_expiry)]
            first.ok("SET", "gone since", 1, "PX", 300)
            expires_ms = first.ok("PEXPIRETIME", "gone since")
            at_ms = now_ms()
            for words in (("FLUSHALL",), ("SCRIPT", "FLUSH"), ("ACL", "SETUSER", "late", "on"),
                          ("FUNCTION", "LOAD", "REPLACE", LIBRARY % 2)):
                first.ok(*words)
            time.sleep(0.3)
            archive.catch_up()
        refusal = archive.restore_to(new, at_ms, code=1)[1]
        for part in ("keyspace carts is leaderless", "--allow-earlier", "Nothing was changed"):
            contains(refusal, part)
        equal(archive.restore_to(new, at_ms, "--verify-only")[0]["earlier"], False)
        report, warnings = archive.restore_to(new, at_ms, "--allow-earlier")
        equal(report["earlier"], True)
        first = select(new, 0)
        expect([contents(first), contents(select(new, 1)), first.ok(*field_expiry)] == expected)
        equal([first.ok("EVALSHA", sha, 0), first.ok("FCALL", "one", 0)], [b"loaded", 1])
        equal(sorted(first.ok("ACL", "USERS")), [b"default", b"early"])
        equal([keyspaces(new)["later"][name] for name in ("placement", "shards")], ["ranges", 3])
        equal(report["expired"], int(expires_ms > at_ms))
        equal(select(new, 2).ok("GET", "cart"), b"in the base")
        base_time = archive.listing()["bases"][0]["time"]
        equal(report["leaderless_at"], base_time)
        contains(warnings, f"it comes from its last base, of {base_time}")
        contains(warnings, "keyspace newer is leaderless")
        exact, _ = archive.copy(new, archive.listing()["bases"][0]["time_ms"], "carts")
        equal(exact.ok("GET", "cart"), b"in the base")


@case("one keyspace is restored across MOVE and FLUSHALL, whichever keyspace has decided them")
def one_of_two():
    with started(2) as cluster, Archive(cluster) as archive:
        keyspace(cluster, "create", "shop", "--number", 1, "--shards", 2)
        first, shop = select(cluster, 0), select(cluster, 1)
        first.ok("MSET", "a", 1, "b", 2)
        shop.ok("MSET", "c", 3, "d", 4)
        equal([first.ok("MOVE", "a", 1), shop.ok("MOVE", "c", 0)], [1, 1])
        time.sleep(0.01)
        first.ok("FLUSHALL")
        shop.ok("SET", "e", 5)
        archive.catch_up()
        before = {event["keyspace"]: event["before_ms"] for event in archive.listing()["events"]}
        for name, at_ms, keys in (("default", before["default"], [b"b", b"c"]),
                                  ("shop", before["shop"], [b"a", b"d"]), ("shop", None, [b"e"])):
            equal(sorted(archive.copy(cluster, at_ms, name)[0].ok("KEYS", "*")), keys, name)


@case("the listed times undo a FLUSHALL and a drop, and names mean what they meant then")
def mistakes():
    with started(4) as cluster, Archive(cluster) as archive:
        keyspace(cluster, "create", "shop", "--number", 1, "--shards", 2)
        first, shop = select(cluster, 0), select(cluster, 1)
        for i in range(40):
            first.ok("SET", i, i)
        expected = contents(first)
        time.sleep(0.01)
        first.ok("FLUSHALL")
        shop.ok("MSET", "a", "dropped", "b", "dropped")
        time.sleep(0.01)
        keyspace(cluster, "drop", "shop", "--force")
        without_ms = now_ms()
        keyspace(cluster, "create", "shop", "--number", 1, "--shards", 1)
        select(cluster, 1).ok("SET", "a", "second")
        archive.catch_up()
        before = {(event["kind"], event["keyspace"]): event["before_ms"]
                  for event in archive.listing()["events"]}
        report, _ = archive.restore_to(cluster, before["flush", "default"], "--keyspace", 0, "--as",
                                       "undone")
        first.ok("SWAPDB", 0, report["number"])
        equal(contents(first), expected)
        dropped, _ = archive.copy(cluster, before["drop", "shop"], "shop")
        equal(dropped.ok("MGET", "a", "b"), [b"dropped"] * 2)
        contains(archive.restore_to(cluster, without_ms, "--keyspace", 1, code=1)[1],
                 "no such keyspace")
        archive.catch_up()
        equal(archive.copy(cluster, None, "shop")[0].ok("MGET", "a", "b"), [b"second", None])
        equal(contents(archive.copy(cluster, None, 0)[0]), expected, "after SWAPDB")


def small_archive(cluster):
    client = select(cluster, 0)
    client.ok("SET", "base", random.randbytes(1 << 20))
    with Archive(cluster) as archive:
        client.ok("SET", "log", random.randbytes(2 << 20))
        archive.wait_until_proven()
    return archive


@case("a bad time, a damaged object or an unusable scratch directory changes nothing")
def refusals():
    with started(1) as cluster:
        archive = small_archive(cluster)

        def refused(cause, ms, *flags, code=1):
            contains(archive.restore_to(cluster, ms, "--as", "copy", *flags, code=code)[1], cause)
        span = archive.listing()["ranges"][0]
        refused(span["from"], span["from_ms"] - 1)
        refused(span["to"], span["to_ms"] + 1)
        refused("no zone", None, "--at", "2026-03-01T14:05:09", code=2)
        refused("looks like", None, "--at", "", code=2)
        refused("--scratch-dir", None, "--scratch-dir", cluster.directory / "missing")
        for flags, cause in (((), "not empty"), (("--keyspace", "default"), "default exists")):
            contains(archive.restore_to(cluster, None, *flags, "--scratch-dir", os.devnull,
                                        code=1)[1], cause, "before the replay")
        large = [path for path in archive.destination.rglob("*") if path.stat().st_size > 1 << 20]
        equal(len(large), 2)
        for path in large:
            sound = path.read_bytes()
            path.write_bytes(sound[:9000] + bytes([sound[9000] ^ 1]) + sound[9001:])
            refused(path.name, None)
            path.unlink()
            refused(path.name, None)
            path.write_bytes(sound)
        plain = new_directory() / "plain"
        quorate("backup", plain, *at_node(cluster))
        contains(quorate("restore", plain, "--at", "latest", "--verify-only", code=1)[1],
                 "not an archive")
        equal(list(keyspaces(cluster)), ["default"])
        for ms, count in ((span["from_ms"], 1), (span["to_ms"], 2)):
            equal(archive.restore_to(cluster, ms, "--verify-only")[0]["keys"], count)


@case("a full scratch directory is named, and nothing is changed")
def scratch_full():
    if os.geteuid() != 0 or run(["unshare", "--mount", "true"])[0] != 0:
        raise Skip("mounting a small file system needs root")
    with started(1) as cluster:
        archive = small_archive(cluster)
        script = 'mount -t tmpfs -o size=1m small "$0" && "$@"; echo "exit $?" $(ls -A "$0")'
        _, out, err = run(["unshare", "--mount", "sh", "-c", script, archive.scratch, QUORATE,
                           "restore", archive.destination, "--as", "copy", "--scratch-dir",
                           archive.scratch, *at_node(cluster)], LIMIT_S)
        equal(out, "exit 1\n", err)
        contains(err, f"{archive.scratch} is full")
        equal(list(keyspaces(cluster)), ["default"])


@case("a signal removes the scratch files, and the next restore removes those of a killed one")
def scratch_removed():
    pipe = new_directory() / "pipe"
    os.mkfifo(pipe)
    with started(1) as cluster, open(pipe, "r+b", buffering=0) as full:
        full.write(bytes(fcntl.fcntl(full, fcntl.F_GETPIPE_SZ)))
        archive = small_archive(cluster)
        end = archive.listing()["ranges"][0]["to"]

        def stalled(count):
            """It stops at its error message, for which the pipe has no room."""
            process = Process(["sh", "-c", 'exec "$@" 2>"$0"', pipe, QUORATE, "restore",
                               archive.destination, "--keyspace", "none", "--at", end],
                              cluster.directory, env=archive.env)
            wait_until(lambda: len(list(archive.scratch.glob("*/CURRENT"))) == count, LIMIT_S,
                       "a scratch engine")
            return process
        killed, stopped = stalled(1), stalled(2)
        equal(stopped.stop(), -signal.SIGTERM)
        killed.kill()
        equal(len(list(archive.scratch.iterdir())), 1)
        archive.restore_to(cluster, None, "--verify-only")


@case("more data than the tool's memory, with the largest values, is replayed within 256 MiB",
      long_only=True)
def memory():
    with started(4) as cluster:
        client = select(cluster, 0)

        def write(prefix):
            for i in range(400):
                client.ok("MSET", *[word for j in range(250) for word in (
                    f"{prefix}{i}:{j}", random.randbytes(250) * 4)])
            for i in range(3):
                value = random.randbytes(15 << 20)
                wait_until(lambda i=i, value=value: client.command(
                    "MSET", f"{prefix}{i}", value, f"{i}{prefix}", value) == "OK", LIMIT_S, "MSET")
        write("base")
        with Archive(cluster) as archive:
            write("log")
            archive.catch_up()
        peak = "import resource, subprocess, sys; subprocess.check_call(sys.argv[1:]); " \
               "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss >> 10)"
        code, out, err = run([sys.executable, "-c", peak, QUORATE, "restore", archive.destination,
                              "--as", "copy"], 600, env=archive.env)
        equal(code, 0, err)
        contains(out, "holds 200012 keys")
        record_limit("MiB of the restore", int(out.split()[-1]), 256)


limits_case("a restore stays within its memory")

main()
