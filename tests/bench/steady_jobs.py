"""For steady.py: p99 of SET at a third of the peak rate, during each background job / without."""
import functools
import json
import os
import time

import probes
from generator import quantile_us
from harness import Process, equal, expect, wait_until
from report import background
from report.loads import generator
from report.systems import Quorate
from helpers.storage_work import Node

LIMIT_S = 120
SCRUB_PERIOD_MS = 200


class Cluster(Quorate):
    """Its nodes run `program`."""
    has_users = False  # After a restart, a login would hash its password during the load.

    def __init__(self, program, *arguments, **options):
        super().__init__(*arguments, **options)
        self.program = program
        self.checksum_every_ms = 0

    def settle(self, window_s=0.03):
        """Nodes that compare their replicas are never idle."""
        if not self.checksum_every_ms:
            super().settle(window_s)

    def command(self, node, **changes):
        changes = {"checksum_every_ms": self.checksum_every_ms, **changes}
        return [self.program, *super().command(node, **changes)[1:]]


class Jobs:
    """Fills a cluster, and measures its peak rate. A `job` takes a background.Watch, and returns
    the spans of time in which it ran. A method named after a job returns the p99 during it."""

    def __init__(self, cluster, seconds):
        self.cluster, self.seconds = cluster, seconds
        self.keyspace = "loose" if cluster.keyspace else "default"
        cluster.fill()
        with cluster.client(1) as client:
            client.ok("SELECT", cluster.keyspace)
            Node(cluster, client).send(
                ("HSET", f"hash:{key}", *(word for n in range(50) for word in (n, os.urandom(200))))
                for key in range(cluster.keys // 100))
        cluster.settle()
        load = generator(reads=0, clients=background.CLIENTS)
        self.rate = load(cluster, cluster.ports("leader"), seconds / 2)["ops_per_s"] // 3 + 1
        cluster.settle()

    def p99_us(self, job, keys=background.HOT_KEYS):
        intervals, spans, _ = background.watched_load(self.cluster, "leader", job, rate=self.rate,
                                                      keys=min(keys, self.cluster.keys))
        p99_us = quantile_us(background.busy_intervals(intervals, spans, self.rate), 0.99)
        expect(p99_us, "the job was never seen")
        return p99_us

    def quiet_p99_us(self):
        if self.cluster.checksum_every_ms:
            self.restart(0)
        return self.p99_us(self.idle)

    def ratio(self, method):
        """Compares with the lower p99 before and after the job, so that a stall in one of them
        does not flatter it. After a reshard, requests for moved keys are forwarded, which is no
        cost of the job, so there the higher one counts."""
        before_us, during_us, after_us = self.quiet_p99_us(), method(self), self.quiet_p99_us()
        return during_us / (max if method is Jobs.reshard else min)(before_us, after_us)

    def tool(self, *words):
        cluster, began = self.cluster, probes.now()
        process = Process([cluster.program, *words, "--http", f"127.0.0.1:{cluster.http(1)}"],
                          cluster.directory, "tool")
        equal(process.wait(LIMIT_S), 0, process.stderr())
        return [(began, probes.now())]

    def idle(self, watch):
        began = probes.now()
        background.nothing(self.seconds, watch)
        return [(began, probes.now())]

    def set_replicas(self, count):
        def is_done():
            shards = json.loads(self.cluster.get(1, "/v1/cluster")[1])["shards"]
            return all(len(shard["replicas"]) == count and shard["replicas"] == shard["target"]
                       for shard in shards if shard["keyspace"] == self.keyspace)
        began = probes.now()
        self.tool("keyspace", "alter", self.keyspace, "--rf", count)
        wait_until(is_done, LIMIT_S, f"the keyspace has {count} replicas")
        return [(began, probes.now())]

    def restart(self, checksum_every_ms):
        self.cluster.checksum_every_ms = checksum_every_ms
        for process in self.cluster.processes.values():
            process.kill()
        for node in self.cluster.all_nodes():
            self.cluster.start(node)
        self.cluster.wait_ready()
        self.cluster.fill()  # Warms the caches.
        wait_until(lambda: not self.cluster.has_hidden_work(), LIMIT_S, "the flushes end")

    def backup(self):
        return self.p99_us(lambda _: self.tool("backup", self.cluster.directory / "backup",
                                               "--keyspace", self.keyspace))

    def compaction(self):
        before = self.cluster.thread_seconds("rocksdb:low")
        p99_us = self.p99_us(functools.partial(background.until_compacted, 2 * self.seconds),
                             keys=self.cluster.keys)
        expect(self.cluster.thread_seconds("rocksdb:low") > before, "no compaction ran")
        return p99_us

    def new_replica(self):
        def copies():
            event = "transfer_ends" if self.cluster.keyspace else "snapshot_installed"
            return sum(each.stderr().count(event) for each in self.cluster.processes.values())
        self.set_replicas(2)
        self.cluster.fill()  # Otherwise the third node might still have a current replica.
        before = copies()
        p99_us = self.p99_us(lambda _: self.set_replicas(3))
        expect(copies() > before, "the new replica was filled from the log")
        return p99_us

    def reshard(self):
        p99_us = self.p99_us(lambda _: self.tool("reshard", self.keyspace, "--shards", 2))
        self.cluster.shards = 1 if self.cluster.keyspace else 2  # Of the keyspace `default`.
        return p99_us

    def checksum(self):
        self.restart(1000 * background.CHECKSUM_PERIOD_S)
        return self.p99_us(functools.partial(background.checksum_steps,
                                             1.5 * background.CHECKSUM_PERIOD_S))

    def scrub(self):
        """A round can take longer than the measurement. The load goes on until one has ended."""
        def job(watch):
            slices = self.cluster.total("quorate_background_slices_total")
            rounds = self.cluster.total("quorate_copy_comparisons_total")
            spans = self.idle(watch)
            expect(self.cluster.total("quorate_background_slices_total") > slices, "no scrub ran")
            while self.cluster.total("quorate_copy_comparisons_total") == rounds:
                expect(probes.now() < spans[0][1] + LIMIT_S, "no round of comparisons has ended")
                time.sleep(1)
            return spans
        self.restart(SCRUB_PERIOD_MS)
        return self.p99_us(job)


RAFT_JOBS = {"a backup": Jobs.backup, "flushes and a compaction": Jobs.compaction,
             "a snapshot": Jobs.new_replica, "checksums": Jobs.checksum, "a reshard": Jobs.reshard}
LEADERLESS_JOBS = {"a leaderless backup": Jobs.backup, "a state transfer": Jobs.new_replica,
                   "anti-entropy": Jobs.scrub, "a leaderless reshard": Jobs.reshard}


def measure(program, options, is_leaderless):
    """Yields the name and the ratio of each job."""
    flags = [*background.STEADY, "--table-memory", round(2**24 * options.scale),
             "--log-keep-bytes", round(2**23 * options.scale)]
    with Cluster(program, 3, round(100_000 * options.scale), options=flags,
                 leaderless=is_leaderless) as cluster:
        jobs = Jobs(cluster, options.seconds)
        failures = []
        for name, method in (LEADERLESS_JOBS if is_leaderless else RAFT_JOBS).items():
            try:
                yield name, jobs.ratio(method)
            except AssertionError as failure:
                failures.append(f"{name}: {failure}")
        expect(not failures, "; ".join(failures))
