#!/usr/bin/python3
"""`make bench NAME=warm-start`: how soon after a restart a node serves from memory again.

usage: tests/bench/warm_start.py [--keys N] [--value-size N] [--seconds N] [FLAG OF SERVE...]

One node is filled, and then restarted three times: without clients, under reads, and under reads
and writes. Each row has the time from readiness until all data is in memory, and the rate of GET
right afterwards, as a share of the rate just before the restart. Prints Markdown.
"""
import argparse
import contextlib
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import Serve, wait_until  # noqa: E402
from generator import Load, run_load  # noqa: E402
from probes import machine  # noqa: E402

LIMIT_S = 600
LOADS = (("none", None), ("GET", 100), ("half GET, half SET", 50))


def wait_until_warm(node):
    wait_until(lambda: node.status(1)["memory"]["data_percent"] == 100, LIMIT_S, "all is loaded")


def restart(node, shape, reads):
    """Returns the seconds until the node is ready, and from then until it is warm."""
    node.processes[1].stop(limit_s=LIMIT_S)
    began = time.monotonic()
    node.start_all()
    ready = time.monotonic()
    with contextlib.nullcontext() if reads is None else Load(
            [node.resp(1)], reads=reads, duration_ms=LIMIT_S * 1000, **shape):
        wait_until_warm(node)
        return ready - began, time.monotonic() - ready


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--keys", type=int, default=3000000)
    parser.add_argument("--value-size", type=int, default=200)
    parser.add_argument("--seconds", type=int, default=5)
    options, flags = parser.parse_known_args()
    shape = {"keys": options.keys, "value_size": options.value_size, "pipeline": 16}
    print(f"# Preloading {options.keys} keys of {options.value_size} bytes\n\n- {machine()}\n\n"
          "| clients meanwhile | ready after | warm after | GET before | GET afterwards |\n"
          "|---|---|---|---|---|")
    with Serve(1, flags) as node:
        def get_rate():
            return run_load([node.resp(1)], reads=100, duration_ms=options.seconds * 1000,
                            **shape)["ops_per_s"]

        node.start_all()
        run_load([node.resp(1)], fill=True, **shape)
        wait_until_warm(node)
        for name, reads in LOADS:
            before = get_rate()
            ready_s, warm_s = restart(node, shape, reads)
            print(f"| {name} | {ready_s:.1f} s | {warm_s:.1f} s | {before}/s | "
                  f"{get_rate() / before:.2f} |", flush=True)


if __name__ == "__main__":
    main()
