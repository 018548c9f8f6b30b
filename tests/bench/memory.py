#!/usr/bin/python3
"""`make bench NAME=memory`: write rates of a container limited to 256 MB and of an unlimited one.

usage: tests/bench/memory.py [--mib N] [--seconds N] [--tries N]

One node in the container image, on an empty directory for each run; limited and unlimited runs
take turns. "mixed" is N MiB of tests/e2e/helpers/mixed_writes.py from one Python client. The SET
rows are 16 clients with pipelines of 8 on 1,000,000 keys. Needs root and podman. Prints Markdown.
"""
import argparse
import pathlib
import statistics
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e"), str(ROOT / "tests" / "dialects")]
import containers  # noqa: E402
from generator import run_load  # noqa: E402
from helpers.mixed_writes import MixedWrites  # noqa: E402
from probes import machine  # noqa: E402

LIMITED = ("--memory", "256m", "--memory-swap", "256m")


def mixed(mib):
    load = MixedWrites(containers.PORT)
    began = time.monotonic()
    load.write(mib << 20)
    return load.size / 2**20 / (time.monotonic() - began)


def sets(seconds, value_size):
    figures = run_load([containers.PORT], reads=0, clients=16, pipeline=8, keys=1000000,
                       value_size=value_size, duration_ms=1000 * seconds)
    return figures["ops_per_s"]


def measure(load, limit):
    with containers.single_node("bench", *limit):
        return load(), containers.peak_resident_mib("bench")


def print_row(name, load, tries):
    runs = [(measure(load, LIMITED), measure(load, ())) for _ in range(tries)]
    small, free = (statistics.median(run[side][0] for run in runs) for side in (0, 1))
    peaks = " and ".join(str(max(run[side][1] for run in runs)) for side in (0, 1))
    print(f"| {name} | {small:,.0f} | {free:,.0f} | {small / free:.2f} | {peaks} |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--mib", type=int, default=2048)
    parser.add_argument("--seconds", type=int, default=15)
    parser.add_argument("--tries", type=int, default=3)
    arguments = parser.parse_args()
    if reason := containers.why_not():
        sys.exit(reason)
    containers.enter_namespaces()
    hardware = machine()
    containers.provide_image()
    containers.leave_network()
    print(f"{hardware}; median of {arguments.tries}\n")
    print("| load | 256 MB | unlimited | ratio | peak resident MiB |\n|---|---|---|---|---|")
    print_row("mixed, MiB/s", lambda: mixed(arguments.mib), arguments.tries)
    for size in (100, 1000):
        print_row(f"SET/s, {size} bytes", lambda size=size: sets(arguments.seconds, size),
                  arguments.tries)


if __name__ == "__main__":
    main()
