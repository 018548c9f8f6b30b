#!/usr/bin/python3
"""`make bench NAME=churn`: whether the cost of collections follows their live data.

usage: tests/bench/churn.py [--pairs N] [--members N] [--nodes N] [--only churn|reads|removals]

Beside redis-server without persistence, it measures the servers' CPU time for N and 10 N
additions and removals on each type, and for reads of a collection that has lost --members members
against a fresh one. Then it deletes a set of 10 times --members members, lets 600 sets expire at
once, and counts elections. Prints Markdown.
"""
import argparse
import ctypes
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import (Error, Process, Resp, Serve, answers_ping, encode, expect,  # noqa: E402
                     free_base_port, need, new_directory, wait_until)

PIPELINE = 100
# Of each type: add member i, remove the oldest or member i, read everything.
TYPES = {
    "list": (lambda i: ("RPUSH", i), lambda i: ("LPOP",), ("LRANGE", 0, -1)),
    "set": (lambda i: ("SADD", i), lambda i: ("SPOP",), ("SMEMBERS",)),
    "hash": (lambda i: ("HSET", i, "v"), lambda i: ("HDEL", i), ("HGETALL",)),
    "zset": (lambda i: ("ZADD", i, i), lambda i: ("ZPOPMIN",), ("ZRANGE", 0, -1)),
    "stream": (lambda i: ("XADD", f"{i + 1}-0", "f", "v"), lambda i: ("XDEL", f"{i + 1}-0"),
               ("XRANGE", "-", "+")),
}


class Target:
    def __init__(self, name, port, pids):
        self.name = name
        self.connection = Resp(port, limit_s=120)
        self.pids = pids

    def cpu_s(self):
        return sum(int(task.read_text().split()[0]) for pid in self.pids
                   for task in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9

    def run(self, key, commands):
        """Pipelines the commands, each with the key as its first argument. Returns CPU seconds."""
        began = self.cpu_s()
        batch = []
        for name, *arguments in commands:
            batch.append(encode(name, key, *arguments))
            if len(batch) == PIPELINE:
                self.exchange(batch)
        self.exchange(batch)
        return self.cpu_s() - began

    def exchange(self, batch):
        self.connection.send(b"".join(batch))
        for _ in batch:
            reply = self.connection.read()
            expect(not isinstance(reply, Error), str(reply))
        batch.clear()

    def fill_set(self, key, count):
        """In the order in which sets are stored, which is several times faster than any other."""
        xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
        xxh3.argtypes, xxh3.restype = (ctypes.c_char_p, ctypes.c_size_t), ctypes.c_uint64
        members = sorted((b"%d" % i for i in range(count)), key=lambda name: xxh3(name, len(name)))
        for first in range(0, count, 10_000):
            self.connection.ok("SADD", key, *members[first:first + 10_000])


def churn(targets, pairs):
    print(f"| type | server | CPU s for {pairs:,} pairs | for {10 * pairs:,} | ratio |")
    print("|---|---|---|---|---|")
    for kind, (add, remove, _) in TYPES.items():
        for target in targets:
            small, large = (target.run(f"churn:{kind}:{count}",
                                       (step(i) for i in range(count) for step in (add, remove)))
                            for count in (pairs, 10 * pairs))
            print(f"| {kind} | {target.name} | {small:.3f} | {large:.3f} | {large / small:.1f} |")


def shrunken(targets, members, reads):
    print(f"\n| type | server | CPU s for {reads:,} reads of 10 members "
          f"| after losing {members:,} | ratio |")
    print("|---|---|---|---|---|")
    for kind, (add, remove, read) in TYPES.items():
        for target in targets:
            target.run(f"fresh:{kind}", map(add, range(members, members + 10)))
            target.run(f"worn:{kind}", map(add, range(members + 10)))
            target.run(f"worn:{kind}", map(remove, range(members)))
            fresh, worn = (target.run(f"{age}:{kind}", [read] * reads) for age in ("fresh", "worn"))
            print(f"| {kind} | {target.name} | {fresh:.3f} | {worn:.3f} | {worn / fresh:.1f} |")


def watch(cluster, target, what, start):
    """Reads another key for ten seconds after `start`."""
    def terms():
        return sum(shard["term"] for shard in cluster.status(1)["shards"])
    before, cpu_s, slowest = terms(), target.cpu_s(), 0.0
    began = time.monotonic()
    start()
    took = time.monotonic() - began
    while time.monotonic() < began + 10:
        asked = time.monotonic()
        target.connection.ok("GET", "other")
        slowest = max(slowest, time.monotonic() - asked)
        time.sleep(0.01)
    print(f"| {what} | {took * 1000:.0f} | {slowest * 1000:.0f} | {target.cpu_s() - cpu_s:.2f} "
          f"| {terms() - before} |")


def removals(cluster, target, members):
    def expire():
        at_ms = int(time.time() * 1000) + 2000
        target.exchange([encode("PEXPIREAT", f"expiring:{i}", at_ms) for i in range(600)])

    print("\n| removal | its commands, ms | slowest GET, ms | CPU s in 10 s | elections |")
    print("|---|---|---|---|---|")
    target.fill_set("large", members)
    watch(cluster, target, f"DEL of {members:,} members",
          lambda: target.connection.ok("DEL", "large"))
    for i in range(600):
        target.fill_set(f"expiring:{i}", 1500)
    watch(cluster, target, "600 sets of 1,500 members expire", expire)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--pairs", type=int, default=20_000)
    parser.add_argument("--members", type=int, default=1_000_000)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--only", choices=("churn", "reads", "removals"))
    options = parser.parse_args()
    port, directory = free_base_port(1), new_directory()
    redis = Process([need("redis-server"), "--port", port, "--save", "", "--bind", "127.0.0.1",
                     "--dir", directory], directory, "redis")
    wait_until(lambda: answers_ping(port), 30, "redis-server answers")
    with Serve(options.nodes) as cluster:
        cluster.start_all()
        quorate = Target("Quorate", cluster.resp(cluster.leader()),
                         [process.pid for process in cluster.processes.values()])
        targets = [quorate, Target("Redis", port, [redis.pid])]
        if options.only in (None, "churn"):
            churn(targets, options.pairs)
        if options.only in (None, "reads"):
            shrunken(targets, options.members, options.pairs)
        if options.only in (None, "removals"):
            removals(cluster, quorate, 10 * options.members)
    redis.stop()


if __name__ == "__main__":
    main()
