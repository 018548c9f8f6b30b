#!/usr/bin/python3
# takes: 60 s
# time limit: 900 s
"""What each background job reads from RocksDB, in which thread, and how fast.

A case fills one shard with one shape of data, and runs all jobs of its engine on it. Before each
job, the nodes restart and their files leave the kernel's page cache. The long run repeats each case
with ten times the data, which is several times the block cache.
"""
import collections
import concurrent.futures
import contextlib
import json
import os
import pathlib
import random
import re
import threading
import time

import e2e_path  # noqa: F401
from harness import LONG, Resp, Serve, case, equal, expect, http_get, main, note, wait_until
from helpers.settling import wait_settled
from helpers.storage_work import GROWTH_MAX, LIMIT_S, Node

MIB = 1 << 20
SIZE = 15000
VALUE_SIZE = 200
# About the bytes that are stored beside a value.
KEY_OVERHEAD = 40
ELEMENT_OVERHEAD = 20
EXPIRY_OVERHEAD = 50
FIELDS = 50
RATE = 16 * MIB
READ_FACTOR_MAX = 2.5
LOOP_SHARE_MAX = 0.02
# The loop also reads for requests and for flushes of the cluster map.
OTHER_READS_SIZE = 64 << 10
# A job may be ahead of its rate by its credit and its last slice.
BURST_SIZE = 1.1 * MIB
OPTIONS = ["--shards", 1, "--memory", "128M", "--table-memory", "4M", "--log-keep-bytes", "256K",
           "--background-rate", RATE, "--request-timeout-ms", 60000, "--preload=false"]


# --- Shapes: each writes `size` values ---


def value():
    return random.randbytes(VALUE_SIZE)


def batches(names):
    return [[word for name in names[start:start + FIELDS] for word in (name, value())]
            for start in range(0, len(names), FIELDS)]


def strings(size):
    return [("MSET", *pairs) for pairs in batches(range(size))]


def mostly_deleted_strings(size):
    return strings(size) + [("DEL", *range(start + 5, start + FIELDS))
                            for start in range(0, size, FIELDS)]


def small_hashes(size):
    return [("HSET", pairs[0], *pairs) for pairs in batches(range(size))]


def one_large_list(size):
    return [("RPUSH", "a", *pairs[1::2]) for pairs in batches(range(size))]


def one_large_hash(size):
    return [("HSET", "a", *pairs) for pairs in batches(random.sample(range(size), size))]


def one_large_hash_with_expiring_fields(size):
    return [("HSETEX", "a", "EX", 86400, "FIELDS", FIELDS, *pairs)
            for pairs in batches(random.sample(range(size), size))]


def one_large_set(size):
    return [("SADD", "a", *pairs[1::2]) for pairs in batches(range(size))]


RANDOM_FILLS = (one_large_hash, one_large_hash_with_expiring_fields, one_large_set)


def steps_in(metrics):
    return sum(metrics[f"storage_{kind}"] for kind in ("seeks", "scanned_rows", "skipped_rows"))


class Shard:
    """Two nodes, one of which holds the only shard of keyspace 1."""

    def __init__(self, serve, engine, layout=("--shards", 1)):
        self.serve = serve
        self.node = Node(serve, None)
        self.start()
        self.node.tool("keyspace", "create", "k", "--number", 1, "--engine", engine,
                       "--rf", 1, *layout)
        self.id, self.holder = self.about()["id"], self.about()["replicas"][0]

    def ask(self, node, path, method="GET", body=None):
        status, _, answer = http_get(self.serve.http(node), path, method, body=body,
                                     headers={"Content-Type": "application/json"}, limit_s=LIMIT_S)
        expect(status < 300, f"{path}: {status} {answer[:200]}")
        return answer

    def about(self):
        shards = json.loads(self.ask(1, "/v1/cluster"))["shards"]
        return max(shards, key=lambda shard: shard["id"])

    def start(self, **options):
        for node in self.serve.all_nodes():
            self.serve.start(node, **{"checksum_every_ms": 0, **options})
        self.serve.wait_ready()

    def restart(self, **options):
        for process in self.serve.processes.values():
            process.stop(limit_s=LIMIT_S)
        self.stored_size = sum(path.stat().st_size
                               for path in self.serve.directory.glob("node*/db/*.sst"))
        self.started = time.monotonic()
        self.start(**options)
        self.send([("EXISTS", "other")])
        for path in self.serve.directory.glob("node*/db/*.sst"):
            with contextlib.suppress(FileNotFoundError), open(path) as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def send(self, commands):
        with Resp(self.serve.resp(1), limit_s=LIMIT_S) as client:
            client.ok("SELECT", 1)
            for start in range(0, len(commands), 20):
                Node(self.serve, client).send(commands[start:start + 20])

    def metrics(self, node):
        page = self.ask(node, "/metrics").decode()
        return {name: float(number)
                for name, number in re.findall(r"^quorate_(\w+)_total (\S+)$", page, re.M)}

    def metric(self, name):
        return self.metrics(self.holder)[name]

    def gauge(self, name):
        page = self.ask(self.holder, "/metrics").decode()
        return int(re.search(rf"^quorate_{name} (\d+)$", page, re.M)[1])

    def work(self):
        """Of all nodes together."""
        work = collections.Counter(seconds=time.monotonic())
        for node, process in self.serve.processes.items():
            metrics = self.metrics(node)
            loop = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}")
            work.update(
                workers=metrics["storage_background_read_bytes"],
                loop=metrics["storage_loop_read_bytes"],
                expired_holds=metrics["background_expired_holds"],
                loop_disk=int((loop / "io").read_text().split("\nread_bytes:")[1].split()[0]),
                steps=steps_in(metrics),
                cpu_s=(int((loop / "schedstat").read_text().split()[0]) / 1e9 +
                       metrics["background_cpu_seconds"]))
        return dict(work)

    def work_since(self, before):
        return {kind: count - before[kind] for kind, count in self.work().items()}


# --- Jobs ---


def backup(shard):
    shard.node.tool("backup", shard.serve.directory / "backup")


def row_backup(shard):
    cut = json.loads(shard.ask(shard.holder, f"/v1/cluster/shards/{shard.id}/cut", "POST",
                               '{"rows":true}'))["cut"]
    port, page = shard.serve.http(shard.holder), 0
    while http_get(port, f"/v1/cluster/cuts/{cut}/rows?page={page}", limit_s=LIMIT_S)[0] == 200:
        page += 1
    shard.ask(shard.holder, f"/v1/cluster/cuts/{cut}", "DELETE")
    shard.row_count = shard.metric("storage_scanned_rows")


def refill(shard):
    """A snapshot or a state transfer."""
    shard.node.tool("keyspace", "alter", "k", "--rf", 2)
    wait_until(lambda: len(shard.about()["replicas"]) == 2, LIMIT_S, "the replica is filled")


def checksum(shard):
    """Returns how much faster it may have run: each step that waits doubles the rate."""
    pending = [1]

    def has_read_all():
        pending.append(shard.gauge("checksums_pending"))
        return shard.metric("storage_scanned_rows") >= 0.98 * shard.row_count
    wait_until(has_read_all, LIMIT_S, "a round of checksums has read all rows")
    note(f"up to {max(pending)} steps were pending")
    return 2 ** (max(pending) - 1)


def scrub(shard):
    shard.send([("SET", "other", 1)])
    wait_until(lambda: shard.metric("copy_comparisons") > 0, LIMIT_S, "a round has ended")


def reshard(shard):
    shard.node.tool("reshard", "k", "--shards", 2)


JOBS = {"raft": (row_backup, backup, refill, checksum, reshard),
        "leaderless": (backup, refill, scrub, reshard)}
RATES = {refill: RATE, checksum: RATE / 16, scrub: RATE / 4}
# These run on both replicas. Each one also answers the scrub of the other.
READERS = {checksum: 2, scrub: 4, reshard: 2}


def run_job(shard, job):
    is_periodic = job in (checksum, scrub)
    shard.restart(checksum_every_ms=700 if is_periodic else 0)
    before = shard.work()
    if is_periodic:  # It may have begun already.
        before.update(workers=0, steps=0, seconds=shard.started)
    speed_up = job(shard) or 1
    return {**shard.work_since(before), "speed_up": speed_up, "stored": shard.stored_size}


def sorted_backup_reads_max(work, size):
    """The table files once, with the overwritten pages in their blocks, and the spool once."""
    return 1.1 * (work["stored"] + size)


def check_job(engine, shape, size, job, work):
    read = work["workers"] + work["loop"]
    row_size = VALUE_SIZE + (KEY_OVERHEAD if "strings" in shape.__name__ else ELEMENT_OVERHEAD)
    row_size += EXPIRY_OVERHEAD if shape is one_large_hash_with_expiring_fields else 0
    factor = read / (READERS.get(job, 1) * size * row_size)
    in_loop = work["loop"]
    if job is reshard:  # Applying its entries reads rows again, from the page cache.
        in_loop = min(in_loop, work["loop_disk"])
    text = (f"{job.__name__} of {size} values: {factor:.2f} times the data, "
            f"{100 * in_loop / max(read, 1):.1f} % in the loop, {work['steps']:.0f} steps")
    note(text)
    factor_max = READ_FACTOR_MAX
    if job is backup and shape in RANDOM_FILLS:  # They may leave too few files for a compaction.
        data_size = size * row_size
        factor_max = max(factor_max, sorted_backup_reads_max(work, data_size) / data_size)
    # The few rows that deletions leave may all be in the block cache.
    has_read = work["steps"] > 0 if shape is mostly_deleted_strings else read > 0
    expect(has_read and factor <= factor_max, f"{text}: {work}")
    if job is reshard and work["expired_holds"] > 0:
        note("a worker was starved for over a second, so the follower's loop has read for itself")
    else:
        expect(in_loop <= LOOP_SHARE_MAX * read + OTHER_READS_SIZE, f"{text}: {work}")
    if job in RATES and shape is not mostly_deleted_strings:
        rate = RATES[job] * work["speed_up"]
        expect(size * VALUE_SIZE <= BURST_SIZE + rate * work["seconds"], f"too fast: {work}")


def check_jobs(engine, shape, size):
    steps = {}
    with Serve(2, OPTIONS) as serve:
        shard = Shard(serve, engine)
        shard.send(shape(size))
        if engine == "leaderless":  # The loop's reads for a purge would count as the job's.
            wait_until(lambda: shard.gauge("tombstones") == 0, LIMIT_S, "tombstones are purged")
        for job in JOBS[engine]:
            work = run_job(shard, job)
            check_job(engine, shape, size, job, work)
            # A checksum is awaited only at the holder: the other replica may not have begun.
            steps[job.__name__] = (steps_in(shard.metrics(shard.holder)) if job is checksum
                                   else work["steps"])
    return steps


def register_shape(engine, shape, long_only=False):
    @case(f"{engine}, {shape.__name__.replace('_', ' ')}: each job reads little, outside the loop",
          long_only=long_only)
    def check():
        small = check_jobs(engine, shape, SIZE)
        large = check_jobs(engine, shape, 10 * SIZE) if LONG else {}
        # Whether a compaction has dropped the deleted rows is a matter of timing.
        least = 2 * SIZE if shape is mostly_deleted_strings else 0
        for job, steps in large.items():
            expect(steps <= GROWTH_MAX * max(small[job], least), f"{job}: {small[job]}, {steps}")


@case("raft: a backup right after a random fill reads the table files once, and its spool once")
def uncompacted():
    with Serve(1, OPTIONS) as serve:
        shard = Shard(serve, "raft")
        shard.send(one_large_hash(SIZE))
        work = run_job(shard, backup)
        read, size = work["workers"] + work["loop"], SIZE * (VALUE_SIZE + ELEMENT_OVERHEAD)
        note(f"{read / size:.2f} times the data; the files hold {shard.stored_size / size:.2f}")
        expect(size < read <= sorted_backup_reads_max(work, size), work)
        expect(work["loop"] <= OTHER_READS_SIZE, work)


@case("raft: a backup that sorts a collection has its memory in the ledger, until its cut ends")
def reserved():
    with Serve(1, OPTIONS) as serve:
        def bulk_size():
            metrics = shard.ask(1, "/metrics").decode()
            return int(re.search(r'_used_bytes{account="bulk"} (\d+)$', metrics, re.M)[1])

        shard = Shard(serve, "raft")
        shard.send(one_large_hash(SIZE))
        shard.restart()
        cut = json.loads(shard.ask(1, f"/v1/cluster/shards/{shard.id}/cut", "POST", "{}"))["cut"]
        page = size = 0
        while size < MIB:
            size += len(shard.ask(1, f"/v1/cluster/cuts/{cut}/records?page={page}"))
            page += 1
        wait_until(lambda: bulk_size() > 2 * MIB, LIMIT_S, "the idle cut has a reservation")
        shard.ask(1, f"/v1/cluster/cuts/{cut}", "DELETE")
        wait_until(lambda: bulk_size() == 0, LIMIT_S, "it is released")


def write_until(shard, stop):
    """Returns the last value of each key."""
    values = {}
    while not stop.wait(0.005):
        batch = {f"w{random.randrange(1000)}": value() for _ in range(10)}
        shard.send([("SET", *pair) for pair in batch.items()])
        values.update(batch)
    return values


def register_engine(engine):
    @case(f"{engine}: a reshard at --reshard-pace 1 takes a small part of a core")
    def paced():
        with Serve(1, [*OPTIONS, "--reshard-pace", 1]) as serve:
            shard = Shard(serve, engine)
            shard.send(strings(4 * SIZE))
            shard.node.tool("reshard", "k", "--shards", 4, "--no-wait")
            wait_until(lambda: shard.metric("background_slices") > 0, LIMIT_S, "it begins")
            before = shard.work()
            time.sleep(3)
            work = shard.work_since(before)
            note(work)
            expect(work["cpu_s"] <= 0.3 + 0.02 * work["seconds"], work)
            expect(shard.metric("storage_scanned_rows") < 3 * SIZE, "it was not paced")

    @case(f"{engine}: the jobs end under steady writes, and lose none")
    def busy():
        stop = threading.Event()
        with Serve(2, OPTIONS) as serve, concurrent.futures.ThreadPoolExecutor() as pool:
            shard = Shard(serve, engine)
            shard.send(small_hashes(SIZE))
            shard.restart(checksum_every_ms=200)
            writer = pool.submit(write_until, shard, stop)
            try:
                for job in (backup, refill, reshard):
                    job(shard)
            finally:
                stop.set()
            values = writer.result()
            wait_settled(serve)
            with Resp(serve.resp(2), limit_s=LIMIT_S) as client:
                client.ok("SELECT", 1)
                equal(client.ok("MGET", *values), list(values.values()))


def register_placement(placement, before, after):
    @case(f"leaderless, {placement}: a reshard from {before} to {after} shards reads little",
          long_only=placement != "rendezvous")
    def check():
        # Each step reads its first block again. At a lower pace, timing decides their number.
        with Serve(1, [*OPTIONS, "--reshard-pace", 100]) as serve:
            shard = Shard(serve, "leaderless", ("--placement", placement, "--shards", before))
            shard.send(strings(SIZE))
            shard.restart()
            started = shard.work()
            shard.node.tool("reshard", "k", "--shards", after)
            work = shard.work_since(started)
            factor = (work["workers"] + work["loop"]) / (SIZE * (VALUE_SIZE + KEY_OVERHEAD))
            note(f"{factor:.2f} times the data")
            expect(0 < factor <= READ_FACTOR_MAX, work)
            with Resp(serve.resp(1), limit_s=LIMIT_S) as client:
                client.ok("SELECT", 1)
                equal(client.ok("DBSIZE"), SIZE)


@case("leaderless: DBSIZE counts the keys outside the event loop")
def count():
    with Serve(1, OPTIONS) as serve:
        shard = Shard(serve, "leaderless")
        shard.send(strings(2 * SIZE))
        shard.restart()
        before = shard.work()
        with Resp(serve.resp(1), limit_s=LIMIT_S) as client:
            client.ok("SELECT", 1)
            equal(client.ok("DBSIZE"), 2 * SIZE)
        work = shard.work_since(before)
        note(work)
        expect(work["workers"] > 0 and work["loop"] <= OTHER_READS_SIZE, work)


register_placement("rendezvous", 5, 6)
register_placement("rendezvous", 6, 5)
register_placement("ring", 5, 6)
register_placement("mod", 3, 6)
register_shape("raft", strings, long_only=True)
register_shape("raft", mostly_deleted_strings, long_only=True)
register_shape("raft", small_hashes)
register_shape("raft", one_large_list, long_only=True)
register_shape("raft", one_large_hash)
register_shape("raft", one_large_hash_with_expiring_fields, long_only=True)
register_shape("raft", one_large_set, long_only=True)
register_shape("leaderless", strings)
register_shape("leaderless", mostly_deleted_strings, long_only=True)
register_shape("leaderless", small_hashes, long_only=True)
for each in JOBS:
    register_engine(each)

main()
