#!/usr/bin/python3
"""`make bench NAME=overload`: large writes, long commands and long pipelines, beside redis-server.

usage: tests/bench/overload.py [--seconds N] [--in-flight N] [--count N] [--shards N]
                               [--memory SIZE]

Three nodes take --seconds of 1 MiB writes with --in-flight of them at a time. Then a fresh cluster
gets commands of --count arguments, and as many GETs that are written before any reply is read.
Counts replies, elections and peak memory. redis-server is one process without persistence.
tests/bench/churn.py measures collections. Prints Markdown.
"""
import argparse
import collections
import contextlib
import os
import pathlib
import re
import sys
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import (Error, Process, Resp, Serve, answers_ping, encode,  # noqa: E402
                     free_base_port, need, new_directory, wait_until)
from probes import machine  # noqa: E402

LIMIT_S = 600
DEPTH = 4  # Writes in flight on one connection.
KEYS = 500


class Target:
    def __init__(self, name, ports, processes, terms=lambda: 0):
        self.name, self.ports, self.processes, self.terms = name, ports, list(processes), terms

    def measure(self, what, load):
        """Prints a row; `load` returns how often each kind of reply came."""
        terms, began = self.terms(), time.monotonic()
        replies = ", ".join(f"{count:,} {kind}" for kind, count in load(self).most_common())
        took = time.monotonic() - began
        time.sleep(1)  # Followers apply later, and an election would take its time.
        texts = [pathlib.Path(f"/proc/{each.pid}/status").read_text() for each in self.processes]
        peak = max(int(re.search(r"VmHWM:\s*(\d+)", text).group(1)) for text in texts) >> 10
        print(f"| {what} | {self.name} | {took:.1f} | {replies} | {self.terms() - terms} "
              f"| {peak} |", flush=True)


@contextlib.contextmanager
def quorate(options):
    with Serve(3, ["--shards", options.shards, "--memory", options.memory]) as nodes:
        nodes.start_all()
        time.sleep(12)  # Leaderships move to their preferred nodes.
        yield Target("Quorate", [nodes.resp(node) for node in nodes.all_nodes()],
                     nodes.processes.values(),
                     lambda: sum(shard["term"] for shard in nodes.status(1)["shards"]))


@contextlib.contextmanager
def redis(_):
    port, directory = free_base_port(1), new_directory()
    process = Process([need("redis-server"), "--port", port, "--save", "", "--bind", "127.0.0.1",
                       "--dir", directory], directory, "redis")
    wait_until(lambda: answers_ping(port), LIMIT_S, "redis-server answers")
    yield Target("Redis", [port], [process])
    process.stop()


def read_kinds(client, count):
    replies = (client.read() for _ in range(count))
    return collections.Counter(str(reply).split()[0] if isinstance(reply, Error) else "done"
                               for reply in replies)


def write_until(port, number, until, tally):
    value = os.urandom(1 << 20)
    with Resp(port, LIMIT_S) as client:
        while time.monotonic() < until:
            for _ in range(DEPTH):
                number += 97
                client.send(encode("SET", f"large{number % KEYS}", value))
            tally.update(read_kinds(client, DEPTH))


def large_writes(target, options):
    until = time.monotonic() + options.seconds
    tallies = [collections.Counter() for _ in range(max(options.in_flight // DEPTH, 1))]
    threads = [threading.Thread(target=write_until,
                                args=(target.ports[i % len(target.ports)], i, until, tally))
               for i, tally in enumerate(tallies)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return sum(tallies, collections.Counter())


def send_all(data, count):
    def load(target):
        with Resp(target.ports[0], LIMIT_S) as client:
            client.send(data)
            return read_kinds(client, count)
    return load


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, default in ("seconds", 60), ("in-flight", 96), ("count", 1_000_000), ("shards", 1):
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--memory", default="0", help="the budget of each node; 0: none")
    options = parser.parse_args()
    count = options.count
    long_ones = {f"{' '.join(words)} with {count:,} arguments": (encode(*words, *range(count)), 1)
                 for words in (["RPUSH", "list"], ["SADD", "set"], ["MSET"], ["MGET"], ["DEL"])}
    long_ones[f"{count:,} GETs, then their replies"] = (
        encode("SET", "k", "v" * 100) + encode("GET", "k") * count, count + 1)
    print(f"{machine()}\n\n| load | server | seconds | replies | elections | peak MiB so far |")
    print("|---|---|---|---|---|---|")
    for system in quorate, redis:
        with system(options) as target:
            target.measure(f"1 MiB writes, {options.in_flight} in flight",
                           lambda each: large_writes(each, options))
        with system(options) as target:
            for what, (data, replies) in long_ones.items():
                target.measure(what, send_all(data, replies))


if __name__ == "__main__":
    main()
