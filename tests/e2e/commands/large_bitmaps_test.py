#!/usr/bin/python3
# takes: 15 s
"""Bitmaps of up to 2^32 bits: compared with Redis, and carried through every tool."""
import json
import random
import re
from pathlib import Path

import e2e_path  # noqa: F401
from harness import (LONG, Resp, case, contains, equal, expect, http_get, main,
                     new_directory, note, resp, wait_until)
from helpers.following import LIMIT_S, Importer, Redis
from helpers.migration_tools import new_cluster, send, tool
from helpers.point_in_time import Archive
from helpers.redis_values import FAR
from helpers.refills import refill

MIB = 1 << 20
ALL_BITS = 1 << 32
# Redis and RDB files hold every byte, so the short run uses less with them.
FEWER_BITS = 17 * MIB * 8 + 24
PEER_BITS = ALL_BITS if LONG else FEWER_BITS
PATIENT = "--request-timeout-ms", 200000


def fill(port, size, key="bits"):
    """Returns the offsets of the set bits. The bitmap expires, and ends with a chunk of zeros."""
    bits = {7, *random.sample(range(size - 50000), 300)}
    with Resp(port, LIMIT_S) as client:
        client.ok("BITFIELD", key, *(word for bit in bits for word in ("SET", "u1", bit, 1)))
        client.ok("SETBIT", key, size - 1, 0)
        client.ok("PEXPIREAT", key, FAR)
    return bits


def expect_bitmap(port, size, bits, key="bits", prefix=()):
    gets = [word for bit in bits for word in ("GET", "u1", bit)]
    with Resp(port, LIMIT_S) as client:
        equal([client.ok(*prefix, name, key) for name in ("STRLEN", "BITCOUNT", "PEXPIRETIME")],
              [size // 8, len(bits), FAR], key)
        equal(client.ok(*prefix, "BITFIELD_RO", key, *gets), [1] * len(bits), key)


def random_command():
    def offset():
        chunk = random.choice([0, 1, 2, 255, 256, 4095, 4096, 4097, 4300])
        return max(chunk * 4096 * 8 + random.randint(-70, 70), 0)
    key, *others = random.choices("abcd", k=random.randint(2, 4))
    first, last = sorted([offset(), offset()])
    span = random.choice([(), (first, last, "BIT"), (first // 8, last // 8), (first // 8, -1)])
    return random.choice([
        ("SETBIT", key, offset(), random.randrange(2)), ("BITCOUNT", key, *span),
        ("BITFIELD", key, "SET", "i64", last, -1, "INCRBY", "u13", first, 77),
        ("BITPOS", key, 0, *span), ("BITPOS", key, 1, *span),
        ("GETRANGE", key, last // 8, last // 8 + 5000),
        ("BITOP", random.choice(["AND", "OR", "XOR"]), key, *others),
        random.choice([("DEL", key), ("SET", key, random.randbytes(5000))])])


@case("random commands on several shards get the replies of Redis")
def against_redis():
    last = [("SETBIT", "a", FEWER_BITS, 1), ("MGET", "a", "b"), ("BITOP", "NOT", "{a}2", "a"),
            ("BITPOS", "{a}2", 0, 9000), ("GET", "{a}2")]
    with Redis() as redis, new_cluster("--shards", 3, *PATIENT) as cluster, \
            Resp(cluster.resp(1), LIMIT_S) as client:
        for words in [random_command() for _ in range(2000 if LONG else 150)] + last:
            expect(client.ok(*words) == redis.ok(*words), str(words))


@case("transactions, scripts, COPY and RENAME take them across shards, and they expire")
def across_shards():
    script = "EVAL return(redis.call('SETBIT',KEYS[1],ARGV[1],0)+redis.call('BITCOUNT',KEYS[2]))"
    last = ALL_BITS - 1
    with new_cluster("--shards", 3, *PATIENT) as cluster:
        port = cluster.resp(1)
        bits = fill(port, ALL_BITS, "a")
        equal(send(port, "COPY a b; RENAME b c"), [1, "OK"])
        expect_bitmap(port, ALL_BITS, bits, "c")
        for other in "c", "a":
            equal(send(port, f"MULTI; SETBIT a {last} 1; BITOP AND {{a}}2 a {other}; EXEC")[-1],
                  [0, ALL_BITS // 8])
            equal(send(port, f"{script} 2 a {other} {last}"), [1 + len(bits)])
        for reply in send(port, "GET a; MGET b a; GETDEL a"):
            expect(re.match("TOOBIG .*bitmap", str(reply)), str(reply))
        equal(send(port, "MOVE a 1; SELECT 1; MOVE a 0"), [1, "OK", 1])
        contains(str(send(port, "BITOP NOT b a")), "with keys of one shard")
        equal(http_get(cluster.http(1), "/v1/default/a")[0], 413)
        expect_bitmap(port, ALL_BITS, bits, "a")
        equal(send(port, "PEXPIRE a 1; DEL c {a}2"), [1, 2])
        wait_until(lambda: resp(port, "DBSIZE") == 0, LIMIT_S, "the bitmap expires")


@case("backups, their deltas and the archive keep them, unless the target's limit is lower")
def backups():
    series = new_directory() / "series"
    with new_cluster() as old:
        resp(old.resp(1), "SET", "other", random.randbytes(4 * MIB))
        tool(old, "backup", series, "--keep", 2)
        bits = fill(old.resp(1), ALL_BITS)
        tool(old, "backup", series, "--keep", 2)
        manifest = json.loads((series / "latest" / "manifest.json").read_text())["backup"]
        equal((manifest["format"], len(manifest["keyspaces"][0]["data"][0]["deltas"])), (6, 1))
        with Archive(old) as archive:
            later = fill(old.resp(1), ALL_BITS, "later")
            archive.catch_up()
    with new_cluster("--shards", 2) as new:
        tool(new, "restore", series / "latest")
        expect_bitmap(new.resp(1), ALL_BITS, bits)
    with new_cluster() as new:
        archive.restore_to(new, None)
        expect_bitmap(new.resp(1), ALL_BITS, bits)
        expect_bitmap(new.resp(1), ALL_BITS, later, "later")
    with new_cluster("--bitmap-size-max", "16M") as new:
        contains(str(resp(new.resp(1), "EVAL", "redis.call('SETBIT', 'b', 2^27, 1)", 0)),
                 "bitmap-size-max")
        contains(tool(new, "restore", series / "latest", code=1), "bitmap-size-max")


@case("export and import keep them: by file, from a server, and when following")
def export_and_import():
    file = new_directory() / "dump.rdb"
    with Redis() as redis, new_cluster() as old:
        bits = fill(old.resp(1), PEER_BITS)
        tool(old, "export", "rdb", file)
        tool(old, "export", "redis", redis.address)
        expect_bitmap(redis.port, PEER_BITS, bits)
        old_address = f"127.0.0.1:{old.resp(1)}"
        for source in ("rdb", file), ("redis", redis.address), ("redis", old_address):
            with new_cluster() as new:
                tool(new, "import", *source)
                expect_bitmap(new.resp(1), PEER_BITS, bits)
                expect(resp(new.resp(1), "MEMORY", "USAGE", "bits") < 2 * MIB, "zeros are stored")
        with new_cluster() as new, Importer(redis.address, new) as importer:
            redis.ok("SETBIT", "bits", PEER_BITS - 50000, 1)
            importer.catch_up(redis)
            expect_bitmap(new.resp(1), PEER_BITS, bits | {PEER_BITS - 50000})
        redis.ok("SETBIT", "bits", PEER_BITS - 50000, 0)
        for bit in 8, PEER_BITS - 1:
            resp(old.resp(1), "SETBIT", "bits", bit, 1)
            contains(tool(old, "import", "redis", redis.address, "--verify-only", code=1), "bits")
            resp(old.resp(1), "SETBIT", "bits", bit, 0)
        tool(old, "import", "redis", redis.address, "--verify-only")


@case("a snapshot and a reshard move them")
def moving():
    local = "Q.WITH", "LEVEL", "local"
    with new_cluster("--shards", 1, "--log-keep-bytes", "256K", "--wal-segment-size", "1M",
                     *PATIENT, nodes=3) as cluster:
        cluster.processes[3].stop()
        bitmaps = {key: fill(cluster.resp(1), ALL_BITS, key) for key in "abc"}
        refill(cluster, 3, cluster.start)
        cluster.wait_ready()
        expect_bitmap(cluster.resp(3), ALL_BITS, bitmaps["a"], "a", local)
        tool(cluster, "reshard", "default", "--shards", 3, "--force")
        for key, bits in bitmaps.items():
            expect_bitmap(cluster.resp(2), ALL_BITS, bits, key)


@case("a script waits for a BITOP that is applied in slices, and a restart replays both")
def slices():
    with new_cluster("--shards", 1, *PATIENT) as cluster:
        lines = (f"SETBIT a {FEWER_BITS - 1} 1; BITOP NOT a a; COPY a b;"
                 "EVAL return(redis.call('SETBIT','b',9,0)) 1 b")
        equal(send(cluster.resp(1), lines), [0, FEWER_BITS // 8, 1, 1])
        cluster.processes[1].kill()
        cluster.start_all()
        equal(send(cluster.resp(1), "BITCOUNT b"), [FEWER_BITS - 2])


@case("one command writes to a limited number of chunks, however many fields it has")
def chunks_of_one_command():
    def set_all(offsets):
        return client.command("BITFIELD", "b", *(word for at in offsets
                                                 for word in ("SET", "u1", at, 1)))
    chunks = range(0, 32769 * 4096, 4096)
    with new_cluster("--shards", 1, *PATIENT) as cluster, Resp(cluster.resp(1), LIMIT_S) as client:
        contains(str(set_all(8 * at for at in chunks)), "32768 chunks")
        pieces = [word for at in chunks for word in (at, "x")]
        contains(str(client.command("Q.BITRESTORE", "b", *pieces)), "32768 chunks")
        equal(set_all(range(ALL_BITS - 40000, ALL_BITS)), [0] * 40000)
        equal(client.ok("BITCOUNT", "b"), 40000)
        if LONG:
            equal(set_all(8 * at for at in chunks[1:]), [0] * 32768)


@case("a node with a budget of 128 MiB inverts, combines, copies and backs up 512 MiB",
      long_only=True)
def dense():
    with new_cluster("--shards", 1, "--memory", "128M", *PATIENT) as cluster, \
            Resp(cluster.resp(1), 300) as client:
        bits = fill(cluster.resp(1), ALL_BITS)
        for line in "BITOP NOT a bits", "COPY a b", "BITOP XOR b b bits":
            client.ok(*line.split())
        equal([client.ok("BITCOUNT", "a"), client.ok("BITPOS", "b", 0)],
              [ALL_BITS - len(bits), ALL_BITS])
        client.ok("DEL", "b")
        tool(cluster, "backup", new_directory(), limit_s=300)
        status = Path(f"/proc/{cluster.processes[1].pid}/status").read_text()
        peak = int(re.search(r"VmHWM:\s*(\d+)", status)[1]) // 1024
        note(f"peak memory: {peak} MiB")
        expect(peak <= 128, f"{peak} MiB")


if __name__ == "__main__":
    main()
