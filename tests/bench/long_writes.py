#!/usr/bin/python3
"""`make bench NAME=long-writes`: whether a short write waits for another database's long one.

usage: tests/bench/long_writes.py [--elements N] [--rounds N]

Database 1 runs a `SORT ... STORE` of some seconds. Meanwhile one client of database 0 repeats
`LPUSH`, and another repeats a short command: a `COPY` of one byte, a `ZUNIONSTORE` of one member,
or, as the control, a `SET`. Rounds alternate between them, on a node without and with a budget.

Prints the median of the rounds' longest `LPUSH`, and its ratio to the control's. Fails if a ratio
exceeds 1.5.
"""
import argparse
import statistics
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from harness import Resp, Serve, equal  # noqa: E402
from probes import machine  # noqa: E402

RATIO_MAX = 1.5
LIMIT_S = 300
BATCH = 10_000
PAUSE_S = 0.005
SORT = ("SORT", "ids", "BY", "w*", "GET", "#", "GET", "v*", "GET", "u*", "STORE", "report")
CONTROL = ("SET", "copy", "x")
SHORT_COMMANDS = (CONTROL, ("COPY", "byte", "copy", "REPLACE"), ("ZUNIONSTORE", "all", 1, "top"))


def fill(client, elements):
    """Leaves the client in database 1."""
    client.ok("SET", "byte", "x")
    client.ok("ZADD", "top", 1, "ann")
    client.ok("SELECT", 1)
    for first in range(0, elements, BATCH):
        client.ok("RPUSH", "ids", *range(first, min(first + BATCH, elements)))


def repeat(port, words, is_over, waits):
    with Resp(port, LIMIT_S) as client:
        while not is_over.wait(PAUSE_S):
            began = time.monotonic()
            client.ok(*words)
            waits.append(time.monotonic() - began)


def run_round(port, sorter, short, elements):
    """Returns the seconds of the SORT, and of the longest LPUSH during it."""
    is_over = threading.Event()
    pushes = []
    threads = [threading.Thread(target=repeat, args=(port, words, is_over, waits))
               for words, waits in ((("LPUSH", "jobs", 1), pushes), (short, []))]
    for thread in threads:
        thread.start()
    try:
        began = time.monotonic()
        equal(sorter.command(*SORT), 3 * elements, "the length of the sorted list")
        took = time.monotonic() - began
    finally:
        is_over.set()
        for thread in threads:
            thread.join()
    return took, max(pushes)


def measure(flags, arguments):
    """Returns the results of run_round for each short command."""
    results = {short: [] for short in SHORT_COMMANDS}
    with Serve(1, ["--shards", "1", *flags]) as node:
        node.start_all()
        with Resp(node.resp(1), LIMIT_S) as client:
            fill(client, arguments.elements)
            for _ in range(arguments.rounds):
                for short, rounds in results.items():
                    rounds.append(run_round(node.resp(1), client, short, arguments.elements))
    return results


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--elements", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    print(f"On {machine()}:\n")
    print("| budget | short command | SORT, s | longest LPUSH, ms | / control |")
    print("|---|---|--:|--:|--:|")
    worst = 0
    for budget, flags in (("none", []), ("2G", ["--memory", "2G"])):
        medians = {short: [statistics.median(column) for column in zip(*rounds)]
                   for short, rounds in measure(flags, arguments).items()}
        for short, (took, longest) in medians.items():
            ratio = longest / medians[CONTROL][1]
            worst = max(worst, ratio)
            print(f"| {budget} | {short[0]} | {took:.1f} | {longest * 1000:.0f} | {ratio:.2f} |")
    return 0 if worst <= RATIO_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
