#!/usr/bin/python3
# takes: 60 s
# time limit: 600 s
"""Rows take the memory that nothing else needs, and give it back when something does."""
import contextlib
import os
import pathlib
import re
import sys

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Resp, Serve, Skip, case, encode, equal, expect, http_get,
                     main, note, run, wait_until)
from helpers.memory_sweep import MIB, expect_within

OPTIONS = ["--shards", 1, "--request-timeout-ms", 100000]
NEIGHBOUR = """
import sys, time
held, began = [], time.monotonic()
while len(held) < int(sys.argv[1]) / 10:
    held.append(b"x" * 10 * 2**20)
    time.sleep(max(0, began + len(held) / 10 - time.monotonic()))
"""


def metric(nodes, name, node=1):
    text = http_get(nodes.http(node), "/metrics", limit_s=60)[2].decode()
    return float(re.search(rf"^quorate_{name} (\S+)$", text, re.M).group(1))


def rows_mib(nodes, node=1):
    return metric(nodes, "table_bytes", node) / MIB


def load(nodes, keys, value_size, *flags):
    code, _, err = run([QUORATE, "bench", "--nodes", f"127.0.0.1:{nodes.resp(1)}", "--keys", keys,
                        "--value-size", value_size, "--clients", 4, "--pipeline", 32,
                        "--timeout-ms", 100000, *flags], limit_s=300)
    equal(code, 0, err)


def read(nodes, keys):
    load(nodes, keys, 1, "--reads", 100, "--warm-up-ms", 0, "--duration-ms", 500)


class Wrapped(Serve):
    """Each node is started by a shell, after the command `prepare`."""

    def __init__(self, nodes, prepare, wrapper=()):
        super().__init__(nodes, OPTIONS)
        self.prefix = [*wrapper, "sh", "-c", f'{prepare} && exec "$@"', "sh"]

    def command(self, node, **changes):
        return [*self.prefix, *super().command(node, **changes)]


def set_available(path, mib):
    """In place, because the file is mounted over /proc/meminfo."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT), "w") as file:
        file.write(f"MemTotal: {8000 * 1024} kB\nMemAvailable: {mib * 1024:12} kB\n")


@case("without flags, all rows stay in memory until the host runs short, and then return")
def default():
    if run(["unshare", "-m", "true"])[0] != 0:
        raise Skip("a mount namespace needs root")
    with Wrapped(1, 'mount --bind "$MEMINFO" /proc/meminfo', ["unshare", "-m"]) as nodes:
        meminfo = nodes.directory / "meminfo"
        set_available(meminfo, 7000)
        nodes.start(1, {"MEMINFO": str(meminfo)})
        nodes.wait_ready()
        load(nodes, 250000, 1024, "--fill")
        misses = metric(nodes, "table_misses_total")
        read(nodes, 250000)
        equal(metric(nodes, "table_misses_total"), misses)
        before = nodes.processes[1].memory()["RssAnon"]
        expect(rows_mib(nodes) > 250)
        set_available(meminfo, 100)
        wait_until(lambda: nodes.processes[1].memory()["RssAnon"] < before - 100 * MIB, 60,
                   "the process gives 100 MiB back")
        expect(rows_mib(nodes) > 100, "the cache keeps table-memory")
        set_available(meminfo, 7000)
        wait_until(lambda: read(nodes, 250000) or rows_mib(nodes) > 200, 120, "the rows return")


@case("a full cache keeps its size and the budget while values change size, and lends to a command")
def full_budget():
    budget = 400 * MIB
    with Serve(1, ["--memory", "400M", *OPTIONS]) as nodes:
        nodes.start_all()
        for keys, value_size in ((160000, 1024), (400000, 300), (35000, 5000)):
            load(nodes, keys, value_size, "--fill")
            for _ in range(3):
                read(nodes, keys)
                expect(rows_mib(nodes) > 125, f"values of {value_size}: {rows_mib(nodes)} MiB")
            expect_within(nodes, 1, f"values of {value_size}", budget)
        with Resp(nodes.resp(1), 300) as client:
            for _ in range(24):
                client.ok("RPUSH", "list", *[os.urandom(100000) for _ in range(100)])
            equal(client.ok("SORT", "list", "ALPHA", "LIMIT", 0, 1, "STORE", "first"), 1)
        expect_within(nodes, 1, "a SORT of 240 MB", budget)
        wait_until(lambda: read(nodes, 35000) or rows_mib(nodes) > 125, 120, "the rows return")


@case("a large result under a small budget is not flushed in tiny files")
def spilled_result():
    with Serve(1, ["--memory", "160M", *OPTIONS]) as nodes:
        nodes.start_all()
        with Resp(nodes.resp(1), 300) as client:
            for i in range(100):
                client.ok("SADD", f"day{i // 10}",
                          *[(b"%d.%d" % (i, j)).ljust(1000, b"x") for j in range(1000)])
            before = metric(nodes, "table_flushes_total")
            equal(client.ok("SUNIONSTORE", "all", *[f"day{i}" for i in range(10)]), 100000)
        flushes = metric(nodes, "table_flushes_total") - before
        expect(flushes < 150, f"{flushes} flushes for 100 MB")
        expect_within(nodes, 1, "the union", 160 * MIB)


@case("under maxmemory, rewriting a little data shrinks the caches and refuses no write")
def maxmemory():
    with Serve(1, OPTIONS) as nodes:
        nodes.start_all()
        with Resp(nodes.resp(1), 100) as client:
            def used_mib():
                return int(re.search(rb"used_memory:(\d+)", client.ok("INFO", "memory"))[1]) / MIB

            load(nodes, 120000, 1024, "--fill")
            expect(used_mib() > 120)
            client.ok("CONFIG", "SET", "maxmemory", "100mb")
            value = os.urandom(20000)
            for first in range(0, 15000, 50):
                client.send(b"".join(encode("SET", f"cache:{i % 500}", value, "EX", 600)
                                     for i in range(first, first + 50)))
                equal([client.read() for _ in range(50)], ["OK"] * 50)
            wait_until(lambda: used_mib() <= 100, 60, "the process is below maxmemory")


@contextlib.contextmanager
def child_cgroup(limit):
    """A memory cgroup below the test's own. Yields the command that moves a shell into it."""
    own = re.search(r":memory:(.*)", pathlib.Path("/proc/self/cgroup").read_text())
    if not own or os.geteuid() != 0:
        raise Skip("a limited cgroup needs root and cgroup v1")
    group = pathlib.Path(f"/sys/fs/cgroup/memory{own[1]}/quorate-test-{os.getpid()}")
    group.mkdir()
    try:
        (group / "memory.limit_in_bytes").write_text(str(limit))
        yield f"echo $$ > {group}/cgroup.procs"
    finally:
        wait_until(lambda: not (group / "cgroup.procs").read_text(), 60, "the cgroup is empty")
        group.rmdir()


@case("three nodes fill one cgroup at once, a neighbour grows by 100 MB/s, and no one is killed",
      long_only=True)
def shared_cgroup():
    with child_cgroup(2500 * MIB) as enter, Wrapped(3, enter) as nodes:
        nodes.start_all()
        load(nodes, 900000, 1024, "--fill")
        note(f"MiB of rows when full: {[round(rows_mib(nodes, n)) for n in nodes.all_nodes()]}")
        expect(sum(rows_mib(nodes, node) for node in nodes.all_nodes()) > 1200)
        neighbour = Process(["sh", "-c", f'{enter} && exec "$@"', "sh", sys.executable, "-c",
                             NEIGHBOUR, 1000], nodes.directory, "neighbour")
        wait_until(lambda: not neighbour.is_running(), 120, "the neighbour ends")
        equal(neighbour.child.returncode, 0)
        read(nodes, 900000)
        expect(all(process.is_running() for process in nodes.processes.values()))


if __name__ == "__main__":
    main()
