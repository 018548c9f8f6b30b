#!/usr/bin/python3
# takes: 30 s
# time limit: 600 s
"""A node under the limits at which the kernel refuses memory: ulimit -v, ulimit -d and strict
overcommit. tests/machines has the real strict overcommit."""
import re
import resource
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, Skip, case, contains, encode, equal, expect, http_get,
                     main, run, wait_until)
from helpers.memory_sweep import MIB

KEYS = 40000
VALUE_SIZE = 15000  # 570 MiB in all. The values are nearly all zeros, so the files are small.
LIMIT_S = 120


class Node(Serve):
    """One node, which a shell starts after the command `prepare`."""

    def __init__(self):
        super().__init__(1, ["--shards", 1, "--request-timeout-ms", 100000])
        self.prefix = []

    def command(self, node, **changes):
        return [*self.prefix, *super().command(node, **changes)]

    def start_after(self, prepare, mounts=False):
        if mounts and run(["unshare", "-m", "true"])[0] != 0:
            raise Skip("a mount namespace needs root")
        if 1 in self.processes:
            self.processes[1].stop(limit_s=LIMIT_S)
        self.prefix = [*(["unshare", "-m"] if mounts else []),
                       "sh", "-c", f'ulimit -c 0 && {prepare} && exec "$@"', "sh"]
        self.start(1)

    def metric(self, name):
        text = http_get(self.http(1), "/metrics", limit_s=LIMIT_S)[2].decode()
        return float(re.search(rf"^quorate_{name}(?:{{.*}})? (\S+)$", text, re.M)[1])

    def wait_loaded(self):
        self.wait_ready()
        wait_until(lambda: self.metric("preload_rows_total") and not self.metric("preload_active"),
                   LIMIT_S, "the node stops loading")

    def for_each_key(self, command, count=KEYS):
        with Resp(self.resp(1), LIMIT_S) as client:
            for first in range(0, count, 100):
                client.send(b"".join(encode(*command(i)) for i in range(first, first + 100)))
                yield from (client.read() for _ in range(100))

    def fill(self, count=KEYS):
        self.wait_ready()
        sizes = self.for_each_key(lambda i: ("SETRANGE", i, VALUE_SIZE - 8, f"{i:8}"), count)
        equal(set(sizes), {VALUE_SIZE})

    def expect_all_keys(self, count=KEYS):
        ends = list(self.for_each_key(lambda i: ("GETRANGE", i, -8, -1), count))
        expect(ends == [b"%8d" % i for i in range(count)], "a value is wrong")

    def log(self):
        return self.processes[1].stderr()

    def limit_address_space(self, size):
        resource.prlimit(self.processes[1].pid, resource.RLIMIT_AS, (size, size))

    def doctor(self):
        return run([QUORATE, "doctor", "--all", "--http", f"127.0.0.1:{self.http(1)}"],
                   LIMIT_S)[1]


@case("a node loads and reads more data than ulimit -v or -d allows, and doctor names the limit")
def ulimits():
    with Node() as node:
        node.start_after("true")
        node.fill()
        for flag, name in (("-v", "address_space"), ("-d", "data_size")):
            node.start_after(f"ulimit {flag} {700 * 1024}")
            node.wait_loaded()
            node.expect_all_keys()
            expect(50 * MIB < node.metric("table_bytes") < 350 * MIB, node.metric("table_bytes"))
            contains(node.log(), f"event=memory_limited limit={name} bytes={700 * MIB}")
            expect("allocation_failed" not in node.log(), node.log())
            contains(node.doctor(), f"ulimit {flag} allows its cache")


@case("under strict overcommit, data takes half of what others leave of the commit limit")
def strict_overcommit():
    with Node() as node:
        meminfo, mode = node.directory / "meminfo", node.directory / "mode"

        def set_committed(mib):
            """In place, because the file is mounted over /proc/meminfo."""
            with open(meminfo, "r+") as file:
                file.write(f"MemTotal: 8000000 kB\nMemAvailable: 7000000 kB\n"
                           f"CommitLimit: {4000 * 1024} kB\nCommitted_AS: {mib * 1024:12} kB\n")

        meminfo.touch()
        mode.write_text("2\n")
        set_committed(3900)
        node.start_after(f"mount --bind {meminfo} /proc/meminfo && "
                         f"mount --bind {mode} /proc/sys/vm/overcommit_memory", mounts=True)
        node.fill(12000)
        # The file does not count the node's growth, so the cache may grow to all that is unused.
        wait_until(lambda: node.metric("table_bytes") < 100 * MIB, LIMIT_S, "the cache is small")
        contains(node.log(), "event=memory_limited limit=commit")
        set_committed(1000)
        wait_until(lambda: node.metric("data_in_memory_ratio") == 1, LIMIT_S, "the rows return")
        set_committed(4000)
        wait_until(lambda: node.metric("table_max_bytes") < 10 * MIB, LIMIT_S, "the cache shrinks")
        node.expect_all_keys(12000)


@case("a cache that is refused memory shrinks, says so and loses nothing")
def refused_cache():
    with Node() as node:
        node.start_after("true")
        node.fill()
        # A false status hides what the process has mapped, so that the cache runs into the limit.
        status = node.directory / "status"
        status.write_text("VmSize: 0 kB\n")
        node.start_after(f"mount --bind {status} /proc/$$/status && ulimit -v {370 * 1024}",
                         mounts=True)
        wait_until(lambda: "event=allocation_failed" in node.log(), LIMIT_S, "the node logs it")
        allowed = int(re.search(r"event=allocation_failed .*table=(\d+)", node.log())[1])
        wait_until(lambda: node.metric("table_max_bytes") <= allowed, LIMIT_S, "the limit falls")
        node.expect_all_keys()


@case("a command that is refused memory gets it from the cache, which returns address space")
def refused_command():
    with Node() as node:
        node.start_after("true")
        node.fill(20000)
        node.start_after("true")
        node.wait_loaded()
        limit = node.processes[1].memory()["VmSize"]
        node.limit_address_space(limit)
        with Resp(node.resp(1), LIMIT_S) as client:
            # A long script runs on a stack of its own, which is mapped when it is needed.
            script = "for i = 1, 3e5 do redis.call('EXISTS', KEYS[1]) end return 1"
            equal(client.ok("EVAL_RO", script, 1, "key"), 1)
        wait_until(lambda: "event=allocation_failed limit=address_space" in node.log(), LIMIT_S,
                   "the node logs the failure")
        node.expect_all_keys(20000)


@case("a node that cannot start or go on within a limit names the limit and its setting")
def fatal():
    with Node() as node:
        for flag, setting in (("-v", "LimitAS"), ("-d", "LimitDATA")):
            for mib in (60, 80, 100, 120):
                node.start_after(f"ulimit {flag} {mib * 1024}")
                expect(node.processes[1].wait(LIMIT_S) != 0)
                log = node.processes.pop(1).stderr()
                contains(log, f"of {mib} MiB are used")
                contains(log, f"raise ulimit {flag}, or systemd's {setting}")
        node.start_after(f"ulimit -v {300 * 1024}")
        node.wait_ready()
        with Resp(node.resp(1), LIMIT_S) as client:
            client.send(encode("EVAL", "return #string.rep('x', 120e6)", 0))
            equal(node.processes[1].wait(LIMIT_S), -signal.SIGABRT)
        expect(re.search(r"out of memory \(\d+ bytes wanted\); .* of 300 MiB .* raise ulimit -v",
                         node.processes.pop(1).stderr()))


if __name__ == "__main__":
    main()
