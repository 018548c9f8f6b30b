#!/usr/bin/python3
# takes: 20 s
# time limit: 600 s
"""Restores from a damaged or expiring archive, with a wrong clock, and with shifted deadlines."""
import json
import random
import re
import shutil
import struct
import sys
import threading
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, contains, equal, expect, main, new_directory, run,
                     wait_until)
from helpers.archiver import Archiver, now_ms, time_text, url_of
from helpers.point_in_time import LIMIT_S, Archive, at_node, quorate, select
from helpers.s3_servers import MockS3
from helpers.skewed_clocks import Skewed, wall_clock_env

HOUR_MS = 3600000


def started():
    cluster = Serve(1, ["--shards", 1])
    cluster.start_all()
    return cluster


def clock_env(shift_ms):
    """A program that gets it sees another time of day."""
    clock = new_directory() / "clock"
    clock.write_bytes(struct.pack("q", shift_ms))
    return wall_clock_env(clock)


def flip(path):
    stored = bytearray(path.read_bytes())
    stored[len(stored) // 2] ^= 1
    path.unlink()  # Bases may share it by a hard link.
    path.write_bytes(stored)


def segment_with(archive, text):
    (path,) = [path for path in archive.destination.rglob("*.segment") if text in path.read_bytes()]
    return path


def take_full_base(archive):
    """Restarts the archiver while the newest base lacks a file, which makes it take another."""
    archive.stop()
    hidden = max(archive.destination.glob("bases/*/*.rows"))
    moved = hidden.rename(archive.destination.with_name("hidden"))
    count = len(archive.listing()["bases"])
    archive.start()
    archive.wait(lambda: len(archive.listing()["bases"]) > count, "a new base")
    moved.rename(hidden)


def two_bases(cluster):
    """Keys a to d: a is in the first base, and c before the second. Returns the archive, the
    values, and a time after each write."""
    client = select(cluster, 0)
    values = {key: random.randbytes(64) for key in "abcd"}
    client.ok("SET", "a", values["a"])
    with Archive(cluster) as archive:
        times = {"a": archive.catch_up()}
        for key in "bcd":
            if key == "d":
                take_full_base(archive)
            client.ok("SET", key, values[key])
            times[key] = archive.catch_up()
        archive.stop()
    return archive, values, times


@case("damage costs only the times that need it, and an earlier state needs consent")
def damage():
    with started() as cluster:
        archive, values, times = two_bases(cluster)
        first, second = [archive.destination / base["folder"]
                         for base in archive.listing()["bases"] if base["kind"] == "full"]

        def keys(ms, *flags):
            report, warnings = archive.restore_to(cluster, ms, "--verify-only", *flags)
            return report["keys"], report["earlier"], warnings

        def refusal(ms, *flags):
            return archive.restore_to(cluster, ms, "--verify-only", *flags, code=1)[1]

        equal(keys(times["b"], "--span", 0)[:2], (2, False))
        contains(refusal(times["b"], "--span", 7), "no span 7")
        contains(refusal(times["d"] + HOUR_MS), "after the end")
        equal(keys(times["d"] + HOUR_MS, "--allow-earlier")[:2], (4, True))
        contains(refusal(times["a"] - HOUR_MS, "--allow-earlier"), "before the start")

        for path in (max(second.glob("*.rows")), second / "manifest.json"):
            sound = path.read_bytes()
            flip(path)
            copy, warnings = archive.copy(cluster, times["d"])
            equal(copy.ok("MGET", *values), list(values.values()))
            contains(warnings, f"from the older base bases/{first.name}")
            contains(warnings, path.name)
            path.write_bytes(sound)

        segment_with(archive, values["c"]).unlink()
        said = refusal(times["c"])
        (earlier,) = re.findall(r"--at (\S+) does not need it", said)
        (later,) = re.findall(r"later time that can be restored is --at (\S+?Z)", said)
        equal([keys(None, "--at", at)[0] for at in (earlier, later)], [2, 3])
        count, is_earlier, warnings = keys(times["c"], "--allow-earlier")
        equal((count, is_earlier), (2, True))
        contains(warnings, f"EARLIER state: --at {earlier}")
        equal(keys(None)[:2], (4, False))

        flip(max(second.glob("*.rows")))
        contains(refusal(None), f"--at {earlier} does not need it")
        equal(keys(None, "--allow-earlier")[:2], (2, True))

        alone = shutil.copytree(first, new_directory() / "base")
        flip(max(first.glob("*.rows")))
        contains(refusal(None, "--allow-earlier"), "no earlier time can be restored")
        out, _ = quorate("restore", alone, "--as", "alone", "-o", "json", *at_node(cluster))
        equal(select(cluster, json.loads(out)["number"]).ok("MGET", "a", "b"), [values["a"], None])


@case("a lost first segment after a base leaves the times before it, and the base itself")
def first_segment():
    with started() as cluster:
        archive, _, times = two_bases(cluster)
        base = archive.listing()["bases"][-1]
        for path in archive.destination.rglob("*.segment"):
            if path.stat().st_mtime * 1000 >= base["time_ms"]:
                flip(path)
        said = archive.restore_to(cluster, times["d"], "--verify-only", code=1)[1]
        (earlier,) = re.findall(r"--at (\S+) does not need it", said)
        expect(time_text(times["b"]) <= earlier < base["time"], said)
        archive.restore(earlier, "--verify-only")
        contains(said, f"{base['folder']} can be restored alone")
        contains(quorate("restore", archive.destination / base["folder"], "--verify-only")[0],
                 "of 3 keys")


@case("a damaged leaderless base gives way to an older one only with consent")
def leaderless():
    with started() as cluster:
        quorate("keyspace", "create", "carts", "--engine", "leaderless", "--number", 1, "--shards",
                1, *at_node(cluster))
        carts = select(cluster, 1)
        carts.ok("SET", "cart", "old")
        with Archive(cluster) as archive:
            carts.ok("SET", "cart", "new")
            take_full_base(archive)
            archive.catch_up()
        newest = archive.destination / archive.listing()["bases"][-1]["folder"]
        for path in [*newest.glob("*.shard"), *newest.glob("*.delta")]:
            flip(path)
        flags = ("--keyspace", "carts", "--as", "copy")
        contains(archive.restore_to(cluster, None, *flags, code=1)[1], "--allow-earlier takes")
        report, _ = archive.restore_to(cluster, None, *flags, "--allow-earlier")
        equal([report["earlier"], select(cluster, report["number"]).ok("GET", "cart")],
              [True, b"old"])
        report, _ = archive.restore_to(cluster, None, "--keyspace", "default", "--verify-only")
        equal(report["earlier"], False)


@case("a restore fetches several segments at once, and says when retention deletes its base")
def on_s3():
    with started() as cluster, MockS3() as s3:
        client = select(cluster, 0)
        archiver = Archiver(url_of(cluster) | s3.env, destination=s3.url("archive"))
        with archiver:
            for key in range(3):
                client.ok("SET", key, 1)
                at_ms = archiver.catch_up()
            archiver.stop()
        segments = sorted(key for key in s3.objects if key.endswith(".segment"))
        written = segments[-2:]
        both_asked = threading.Barrier(2)
        met = []

        def hold_segments(request):
            if request.operation == "get" and request.key in written and len(met) < 2:
                met.append(both_asked.wait(LIMIT_S))
        before = dict(s3.objects)
        s3.fault_for = hold_segments
        contains(archiver.restore("latest", "--verify-only"), "of 3 keys")
        equal(sorted(met), [0, 1])

        s3.fault_for = lambda request: None
        rows = [key for key in before if key.endswith(".rows")]
        del s3.objects[max(rows)]
        archiver.flags = ("--retain-s", 1, "--confirm-retention")
        with archiver:
            archiver.wait(lambda: client.ok("INCR", "n") and min(rows) not in s3.objects,
                          "the first base expires")
            archiver.stop()
        after = dict(s3.objects)

        def expire_at_rows(request):
            if request.key.endswith(".rows"):
                s3.objects.clear()
                s3.objects.update(after)
        s3.objects.clear()
        s3.objects.update(before)
        s3.fault_for = expire_at_rows
        contains(archiver.restore(at_ms, "--verify-only", code=1), "retention has deleted bases/")


@case("a restore goes by the cluster's time, whatever its own machine's clock says")
def wrong_clock():
    with Skewed([0], shards=1) as cluster:
        cluster.start_all()
        client, backup = select(cluster, 0), new_directory() / "backup"
        client.ok("SET", "session", 1, "PX", HOUR_MS)
        client.ok("RPUSH", "list", 1, 2)
        quorate("backup", backup, *at_node(cluster))
        for shift_ms in (2 * HOUR_MS, -2 * HOUR_MS):
            out, _ = quorate("restore", backup, "--as", f"copy{shift_ms}", "-o", "json",
                             *at_node(cluster), env=clock_env(shift_ms))
            copy = select(cluster, json.loads(out)["number"])
            equal([copy.ok("PEXPIRETIME", "session"), copy.ok("LRANGE", "list", 0, -1)],
                  [client.ok("PEXPIRETIME", "session"), [b"1", b"2"]])


@case("--shift-deadlines gives keys and fields the time that they had left")
def shifted():
    def deadlines(client):
        return [*(client.ok("PEXPIRETIME", key) for key in ("string", "list", "hash")),
                *client.ok("HPEXPIRETIME", "hash", "FIELDS", 2, "expires", "stays")]

    with started() as old, Skewed([24 * HOUR_MS], shards=1) as new:
        client, backup = select(old, 0), new_directory() / "backup"
        with Archive(old) as archive:
            client.ok("SET", "string", 1, "PX", HOUR_MS)
            client.ok("RPUSH", "list", 1)
            client.ok("PEXPIRE", "list", 2 * HOUR_MS)
            client.ok("HSET", "hash", "expires", 1, "stays", 2)
            client.ok("HPEXPIRE", "hash", 3 * HOUR_MS, "FIELDS", 1, "expires")
            client.ok("SET", "gone", 1, "PX", 1)
            wait_until(lambda: client.ok("EXISTS", "gone") == 0, LIMIT_S, "a key expires")
            at_ms = archive.catch_up()
        quorate("backup", backup, *at_node(old))
        new.start_all()
        report, _ = archive.restore_to(new, at_ms, "--as", "plain")
        equal([report["restored"], report["expired"]], [1, 2])
        typed = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(at_ms // 1000))
        sources = ([archive.destination, "--at", f"{typed}.{at_ms % 1000:03} UTC"], [backup])
        for i, source in enumerate(sources):
            report = json.loads(quorate("restore", *source, "--as", f"copy{i}", "-o", "json",
                                        "--shift-deadlines", *at_node(new))[0])
            by_ms = report["shifted_ms"]
            expect(24 * HOUR_MS - 1000 <= by_ms <= 24 * HOUR_MS + now_ms() - at_ms + 60000, report)
            equal([report["restored"], report["expired"]], [3, 0])
            equal(deadlines(select(new, report["number"])),
                  [ms + by_ms if ms > 0 else ms for ms in deadlines(client)])


@case("a large hash with an expiring field is restored in little memory", long_only=True)
def large_hash():
    with started() as cluster:
        client, backup = select(cluster, 0), new_directory() / "backup"
        for at in range(0, 8000, 100):
            fields = [word for n in range(at, at + 100) for word in (n, "x" * 20000)]
            client.ok("HSET", "h", *fields)
        client.ok("HEXPIRE", "h", 86400, "FIELDS", 1, 0)
        quorate("backup", backup, *at_node(cluster))
        peak = "import resource, subprocess, sys; subprocess.check_call(sys.argv[1:]); " \
               "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss >> 10)"
        code, out, err = run([sys.executable, "-c", peak, QUORATE, "restore", backup, "--as",
                              "copy", *at_node(cluster)], 600)
        equal(code, 0, err)
        expect(int(out.split()[-1]) < 100, f"{out.split()[-1]} MiB for a hash of 160 MB")


@case("overwritten data takes about twice its size in scratch space, as announced", long_only=True)
def scratch_space():
    def fill():
        for key in random.sample(range(5000), 5000):
            client.ok("SET", key, random.randbytes(20000))

    def measure():
        while not done.wait(0.02):
            try:
                sizes.append(sum(path.stat().st_size for path in archive.scratch.glob("*/*")))
            except FileNotFoundError:
                pass  # A compaction has removed it.

    with started() as cluster:
        client = select(cluster, 0)
        fill()
        with Archive(cluster) as archive:
            for _ in range(3):
                fill()
            archive.catch_up()
        sizes, done = [], threading.Event()
        watcher = threading.Thread(target=measure, daemon=True)
        watcher.start()
        said = archive.restore_to(cluster, None, "--verify-only")[1]
        done.set()
        watcher.join()
        (mib,) = re.findall(r"or ([\d.]+) MiB if the data has not grown", said)
        expect(100e6 < max(sizes) <= 210e6 < float(mib) * 2 ** 20 < 310e6, f"{max(sizes)}: {said}")


main()
