#!/usr/bin/python3
"""`make bench NAME=follow`: whether `quorate import redis --follow` keeps up with its source.

usage: tests/bench/follow.py [--writes N] [--rate N] [--seconds N] [--nodes N] [--shards N]

The writes are SET, HSET, RPUSH, ZADD and INCR on 100,000 keys. First a stopped importer catches up
on --writes of them, and so does a Redis replica with `appendfsync always`. Then the source takes
--rate writes a second, and the lag is how long WAIT takes. Fails if the importer is slower than
--rate. Prints Markdown.
"""
import argparse
import pathlib
import signal
import statistics
import sys
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import Resp, Serve, encode, equal  # noqa: E402
from helpers.following import LIMIT_S, Importer, Redis  # noqa: E402
from probes import cpu_seconds, machine, resident_bytes  # noqa: E402

KEYS = 100_000
BATCH = 100
KINDS = [lambda n: ("SET", "x" * 100), lambda n: ("HSET", n % 7, n), lambda n: ("RPUSH", n),
         lambda n: ("ZADD", n, n % 11), lambda n: ("INCR",)]


def write(server, first, count):
    commands = []
    for number in range(first, first + count):
        name, *rest = KINDS[number % len(KINDS)](number)
        commands.append(encode(name, f"key:{number * 7919 % KEYS}", *rest))
    server.send(b"".join(commands))
    for _ in commands:
        server.read()


def wait_for_replica(server):
    """Seconds until the replica has acknowledged a write."""
    began = time.monotonic()
    server.ok("INCR", "mark")
    equal(server.ok("WAIT", 1, 1000 * LIMIT_S * 10), 1)
    return time.monotonic() - began


def catch_up(source, process, pids, count):
    """Writes a second, and CPU microseconds of each process for a write."""
    process.send_signal(signal.SIGSTOP)
    for first in range(0, count, 1000):
        write(source.connection, first, 1000)
    before = [cpu_seconds(pid) for pid in pids]
    process.send_signal(signal.SIGCONT)
    with Resp(source.port, 10 * LIMIT_S) as server:
        rate = count / wait_for_replica(server)
    return rate, [(cpu_seconds(pid) - was) * 1e6 / count for pid, was in zip(pids, before)]


def lags_under_load(source, rate, seconds):
    """The rate that was reached, and the lags in ms."""
    lags = []
    has_ended = threading.Event()

    def sample():
        with Resp(source.port, 10 * LIMIT_S) as server:
            while not has_ended.wait(0.1):
                lags.append(1000 * wait_for_replica(server))
    sampler = threading.Thread(target=sample)
    sampler.start()
    began = time.monotonic()
    for first in range(0, rate * seconds, BATCH):
        time.sleep(max(0, began + first / rate - time.monotonic()))
        write(source.connection, first, BATCH)
    reached = rate * seconds / (time.monotonic() - began)
    has_ended.set()
    sampler.join()
    return reached, lags


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in (("writes", 500_000), ("rate", 10_000), ("seconds", 20), ("nodes", 3),
                          ("shards", 1)):
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    with Redis() as source, Redis("--appendonly", "yes", "--appendfsync", "always") as replica:
        replica.replicate(source)
        peer_rate, (peer_cpu,) = catch_up(source, replica.process, [replica.process.pid],
                                          options.writes)
    with Redis() as source, Serve(options.nodes, ["--shards", options.shards]) as cluster:
        cluster.start_all()
        with Importer(source.address, cluster) as importer:
            pids = [importer.process.pid, *(node.pid for node in cluster.processes.values())]
            rate, cpu = catch_up(source, importer.process, pids, options.writes)
            reached, lags = lags_under_load(source, options.rate, options.seconds)
            memory = resident_bytes(importer.process.pid) / 2**20
            importer.verify(limit_s=10 * LIMIT_S)
    print(f"{machine()}\n\n| replica | writes/s | CPU per write |\n|---|---|---|")
    print(f"| Redis, `appendfsync always` | {peer_rate:,.0f} | {peer_cpu:.1f} µs |")
    print(f"| importer, {options.nodes} nodes, {options.shards} shards | {rate:,.0f} "
          f"({rate / peer_rate:.2f} of Redis) | {cpu[0]:.1f} µs, and {sum(cpu[1:]):.1f} µs in the "
          f"nodes |\n")
    print(f"At {reached:,.0f} writes/s the lag is {statistics.median(lags):.0f} ms, at most "
          f"{max(lags):.0f} ms. The importer has {memory:.0f} MiB.")
    sys.exit(0 if rate >= options.rate else 1)


main()
