#!/usr/bin/python3
"""`make bench NAME=archive`: what `backup --follow` costs the nodes, the store and its machine, and
what a restore costs. The part `replay` is described in archive_replay.py.

In the part `follow`, three nodes run with TLS and users, each in a network namespace (needs root).
For each size, a keyspace of eight shards is loaded. Then clients overwrite random keys at a fixed
rate, with small and with large incompressible values.

A cycle has four rounds of each: without an archive, twice with one, and without again, so that a
drift cancels out. It takes one base, whose cost has a row of its own. CPU time is that of all nodes
for each write, up to the moment when the archive has them all. Bytes written are keys and values.

Prints a Markdown row for each result. Exits with 1 if a target is missed.
"""
import argparse
import pathlib
import re
import shutil
import statistics
import sys
import time

from catch_up import MB, MIB, ROOT, Table, disk_usage, reported  # It adds tests/e2e to the path.
import archive_replay
from harness import QUORATE, Process, Skip, equal, expect, new_directory
from helpers.archiver import Archiver, time_text
from helpers.limited_cluster import KEYSPACE, Client, Data, LimitedCluster, SteadyWrites

LIMIT_S = 3600
QUIET_LIMIT_S = 60
TOOL_MIB = archive_replay.TOOL_MIB
PARTS = ["follow", "replay"]


class SmallData(Data):
    def key(self, index):
        return b"user:%07d" % index


def cpu_s(cluster):
    """Of all threads, and finer than the ticks in /proc."""
    # This is how Linux numbers the CPU clock of a process.
    return sum(time.clock_gettime(~process.pid << 3 | 2) for process in cluster.processes.values())


def wait_quiet(cluster):
    """Waits for compactions, which would be charged to the next round."""
    began = time.monotonic()
    while time.monotonic() < began + QUIET_LIMIT_S:
        before = cpu_s(cluster)
        time.sleep(1)
        if cpu_s(cluster) - before < 0.1:
            return
    print(f"warning: the nodes are still busy after {QUIET_LIMIT_S} s", file=sys.stderr)


def peak_mib(process):
    status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
    return sum(map(int, re.findall(r"VmHWM:\s*(\d+)", status))) / 1024


class Workload:
    def __init__(self, data, writes_per_s):
        self.data, self.writes_per_s = data, writes_per_s
        self.cpu_us = {False: [], True: []}  # For a write, in each round; by whether it followed.
        self.written = self.growth = 0
        self.rates, self.errors = [], []

    def run_round(self, cluster, seconds, archiver):
        data = self.data
        wait_quiet(cluster)
        size = disk_usage(archiver.destination) if archiver else 0
        before_s = cpu_s(cluster)
        with SteadyWrites(cluster, data, self.writes_per_s * data.value_size,
                          cluster.members) as writes:
            time.sleep(seconds)
        count = writes.written() / data.value_size
        rest_until = time.monotonic() + 2
        if archiver:
            archiver.catch_up()
            self.growth += disk_usage(archiver.destination) - size
            self.written += count * (data.value_size + len(data.key(len(data.versions) // 2)))
        time.sleep(max(0, rest_until - time.monotonic()))
        self.cpu_us[bool(archiver)].append((cpu_s(cluster) - before_s) / count * 1e6)
        self.rates.append(count / seconds)
        self.errors += writes.errors

    def report(self, table):
        what = f"{self.data.value_size} B values"
        table.row(f"{what}: writes a second", f"{min(self.rates):.0f} to {max(self.rates):.0f}")
        table.none_of(f"{what}: client errors", self.errors)
        for follows, rounds in self.cpu_us.items():
            table.row(f"{what}: CPU for a write, {'with' if follows else 'without'} following",
                      ", ".join(f"{us:.1f}" for us in rounds) + " µs")
        extra = statistics.median(self.cpu_us[True]) / statistics.median(self.cpu_us[False]) - 1
        table.row(f"{what}: more CPU, by the medians", f"{extra:+.1%}", "10%", extra <= 0.1)
        ratio = self.growth / self.written
        table.row(f"{what}: growth of the archive",
                  f"{ratio:.2f} times the {self.written / MB:.1f} MB written", "2", ratio <= 2)


class Run:
    def __init__(self, options, table, cluster, size):
        self.options, self.table, self.cluster = options, table, cluster
        self.data = Data(size)
        self.workloads = [Workload(SmallData(32 * 100_000, 32), options.small_per_s),
                          Workload(self.data, options.large_per_s)]
        self.archive = new_directory() / "archive"

    def report_memory(self, what, mib):
        self.table.row(f"peak memory of {what}", f"{mib:.0f} MiB", f"{TOOL_MIB} MiB",
                       mib < TOOL_MIB)

    def run_tool(self, what, *words):
        process = Process([QUORATE, *words], new_directory(), env=self.cluster.environment())
        began, mib = time.monotonic(), 0
        while process.is_running() and time.monotonic() < began + LIMIT_S:
            mib = max(mib, peak_mib(process))
            time.sleep(0.02)
        equal(process.wait(), 0, process.stderr())
        self.table.row(f"duration of {what}", f"{time.monotonic() - began:.1f} s")
        self.report_memory(what, mib)

    def rounds(self, archiver=None):
        for workload in self.workloads:
            workload.run_round(self.cluster, self.options.round_s, archiver)

    def cycle(self):
        """Returns a time in the archive, and the versions of the large values at that time."""
        shutil.rmtree(self.archive, ignore_errors=True)
        self.rounds()
        archiver = Archiver(self.cluster.environment(), destination=self.archive)
        began, before_s = time.monotonic(), cpu_s(self.cluster)
        archiver.start()
        archiver.wait_for_message("following:", LIMIT_S)
        self.table.row("a base: duration; CPU of all nodes; size",
                       f"{time.monotonic() - began:.0f} s; {cpu_s(self.cluster) - before_s:.1f} s; "
                       f"{disk_usage(self.archive) / MB:.0f} MB")
        self.rounds(archiver)
        self.rounds(archiver)
        state = archiver.catch_up(), list(self.data.versions)
        self.report_memory("backup --follow", peak_mib(archiver.process))
        archiver.stop()
        equal(len(archiver.listing()["bases"]), 1, "bases: the rounds wrote too much")
        archiver.backup("--retire")
        self.rounds()
        return state

    def restore(self, at_ms, versions):
        self.cluster.cli("keyspace", "drop", KEYSPACE, "--force")
        self.run_tool("restore --at", "restore", self.archive, "--at", time_text(at_ms),
                      "--keyspace", KEYSPACE, "--rf", 1)
        with Client(self.cluster, 1) as client:
            for index in range(0, len(versions), len(versions) // 1000 + 1):
                expect(versions[index] is None or client.ok("GET", self.data.key(index))
                       == self.data.value(index, versions[index]), f"key {index} is wrong")

    def measure(self):
        self.cluster.cli("reshard", KEYSPACE, "--shards", 8)
        self.data.load(self.cluster)
        for workload in self.workloads:  # A first round also hashes passwords and adds keys.
            warm_up = Workload(workload.data, workload.writes_per_s)
            warm_up.run_round(self.cluster, self.options.round_s, None)
        self.run_tool("backup", "backup", self.archive)
        states = [self.cycle() for _ in range(self.options.cycles)]
        for workload in self.workloads:
            workload.report(self.table)
        self.restore(*states[-1])
        shutil.rmtree(self.archive)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)

    def add(flag, default, text, **more):
        parser.add_argument(flag, default=default, help=text + " (default: %(default)s)", **more)
    add("--only", PARTS, "parts to run", nargs="+", choices=PARTS)
    add("--replay-gb", [0.2, 2], "sizes of the data that is replayed", type=float, nargs="+")
    add("--shapes", list(archive_replay.SHAPES), "of that data", nargs="+",
        choices=archive_replay.SHAPES)
    add("--keep", None, "a directory that keeps its archives for the next run", type=pathlib.Path)
    add("--gb", [0.5, 5], "sizes of the data on each node", type=float, nargs="+")
    add("--cycles", 2, "for each size", type=int)
    add("--round-s", 10, "length of a round", type=float)
    add("--small-per-s", 10000, "writes of 32 bytes", type=int)
    add("--large-per-s", 4 * MIB // 16384, "writes of 16 KiB", type=int)
    add("--logs", ROOT / "build" / "bench" / "archive", "for the nodes' logs", type=pathlib.Path)
    options = parser.parse_args()
    if min(options.cycles, options.round_s, options.small_per_s, options.large_per_s,
           1000 * min(options.gb + options.replay_gb)) < 1:
        parser.error("sizes must be at least 0.001, and the other numbers at least 1")
    table = Table()
    try:
        for gigabytes in options.gb if "follow" in options.only else []:
            table.subject = f"{gigabytes:g} GB"
            with reported(options, table, LimitedCluster("raft")) as cluster:
                Run(options, table, cluster, gigabytes * 1000 * MB).measure()
        if "replay" in options.only:
            archive_replay.run(options, table)
    except Skip as why:
        sys.exit(str(why))
    sys.exit(1 if table.misses else 0)


if __name__ == "__main__":
    main()
