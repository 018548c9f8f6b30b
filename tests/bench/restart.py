#!/usr/bin/python3
"""`make bench NAME=restart`: how long a node with many keys takes until it is ready again.

usage: tests/bench/restart.py [--keys N] [--tries N] [--shards N] [--lagging]

Three nodes with N keys of 16 bytes and values of 128 bytes. One node after the other is stopped and
started: by an orderly stop, by kill -9, by kill -9 after it missed a tenth of all keys being
written again. Shown is the time from the start of the process to /readyz, and what the node had on
disk. With --lagging: a node was away until the logs of all shards (300) had been cut off behind it,
and must be sent a snapshot of each; shown is the time until it has installed the last one.
Prints Markdown.
"""
import argparse
import os
import pathlib
import signal
import statistics
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import Serve, resp, wait_until  # noqa: E402
from generator import LOADGEN, run_load  # noqa: E402
from probes import machine  # noqa: E402

NODES = 3
QUIET_S = 6  # No snapshot for so long: there will be none.


def fill(cluster, nodes, keys):
    run_load(map(cluster.resp, nodes), fill=True, clients=16, pipeline=64, keys=keys)


def size_mib(directory):
    return sum(path.stat().st_size for path in directory.rglob("*") if path.is_file()) / 2**20


def time_to_ready(cluster, node):
    start = time.monotonic()
    cluster.start(node)
    cluster.wait_ready([node])
    return time.monotonic() - start


def stop(cluster, node, number):
    cluster.processes[node].stop(number)
    data = cluster.data_directory(node)
    return f"log {size_mib(data / 'wal'):.0f} MiB, db {size_mib(data / 'db'):.0f} MiB"


def restart(cluster, number, tries):
    """Median and extremes over `tries` restarts, a node after the other."""
    times = []
    for turn in range(tries):
        node = turn % NODES + 1
        on_disk = stop(cluster, node, number)
        times.append(time_to_ready(cluster, node))
    return times, on_disk


def restart_lagging(cluster, keys):
    """A node that has missed a tenth of what there is; ready when it serves, then caught up."""
    on_disk = stop(cluster, 3, signal.SIGKILL)
    fill(cluster, (1, 2), keys // 10)
    seconds = time_to_ready(cluster, 3)
    return [seconds], on_disk


def installed(cluster, node):
    return cluster.processes[node].stderr().count("event=snapshot_installed")


def lagging(shards):
    """Time until a node that was away has the state of all shards; how many came as snapshots."""
    with Serve(NODES, ["--shards", shards, "--log-keep-bytes", "64K", "--wal-segment-size",
                       "64K"]) as cluster:
        cluster.start_all()
        fill(cluster, cluster.all_nodes(), 10 * shards)
        cluster.processes[3].stop(signal.SIGKILL)
        fill(cluster, (1, 2), 100 * shards)
        start = time.monotonic()
        cluster.start(3)
        cluster.wait_ready([3])
        lines = [f"- ready after {time.monotonic() - start:.2f} s"]
        count = 0
        last = time.monotonic()
        while time.monotonic() < last + QUIET_S:
            time.sleep(0.05)
            if installed(cluster, 3) > count:
                count = installed(cluster, 3)
                last = time.monotonic()
        return [*lines, f"- {count} snapshots installed after {last - start:.2f} s"]


def row(name, result):
    times, on_disk = result
    return f"| {name} | {statistics.median(times):.2f} s ({min(times):.2f}-{max(times):.2f}) | " \
           f"{on_disk} |"


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--keys", type=int, default=1000000)
    parser.add_argument("--tries", type=int, default=3)
    parser.add_argument("--shards", type=int, default=1)
    parser.add_argument("--lagging", action="store_true")
    options = parser.parse_args()
    if options.lagging:
        shards = options.shards if options.shards > 1 else 300
        print("\n".join([f"# A node that lags in {shards} shards", "", f"- {machine()}",
                         *lagging(shards)]))
        return
    lines = [f"# Restart, {NODES} nodes, {options.keys} keys, shards {options.shards}", "",
             f"- {machine()}", "",
             "| after | time to ready, median (min-max) | on disk |", "|---|---|---|"]
    with Serve(NODES, ["--shards", options.shards]) as cluster:
        cluster.start_all()
        fill(cluster, cluster.all_nodes(), options.keys)
        wait_until(lambda: resp(cluster.resp(1), "DBSIZE") == options.keys, 60, "all keys")
        for name, number in (("kill -9", signal.SIGKILL), ("an orderly stop", signal.SIGTERM)):
            lines.append(row(name, restart(cluster, number, options.tries)))
            print(lines[-1], file=sys.stderr)
        lines.append(row("kill -9, a tenth written meanwhile",
                         restart_lagging(cluster, options.keys)))
    print("\n".join(lines))


if __name__ == "__main__":
    for program in (ROOT / "build/release/quorate", LOADGEN):
        if not os.access(program, os.X_OK):
            raise SystemExit(f"restart: {program} is missing: build first (make release; tools)")
    main()
