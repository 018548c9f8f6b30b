#!/usr/bin/python3
"""Restarts three nodes in turn under ZUNIONSTORE, and times the INCRs of the other nodes' clients.
The target for their longest wait is 0.2 s. Exits with 1 if a client got an error."""
import argparse
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from harness import Serve  # noqa: E402
from helpers.rolling_restarts import prepare, restart  # noqa: E402


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--restarts", type=int, default=20)
    parser.add_argument("--away-s", type=float, default=5, help="how long each node stays down")
    parser.add_argument("--members", type=int, default=5000, help="of the union")
    parser.add_argument("--shards", type=int, default=1)
    options = parser.parse_args()
    waits, errors = [], []
    with Serve(3, ["--shards", options.shards]) as cluster:
        cluster.start_all()
        prepare(cluster, options.members)
        print("node  missed unions  current after  longest wait: stop   return  errors")
        for number in range(options.restarts):
            seen = restart(cluster, number % 3 + 1, options.away_s)
            print(f"{seen.node:4} {seen.missed:14} {seen.catch_up_s:12.1f} s "
                  f"{seen.longest_wait(False):17.3f} s {seen.longest_wait(True):6.3f} s "
                  f"{len(seen.errors):7}", flush=True)
            waits += [took for _, took in seen.waits]
            errors += seen.errors
    waits.sort()
    print(f"{len(waits)} INCRs: median {waits[len(waits) // 2]:.3f} s, longest {waits[-1]:.3f} s; "
          f"{len(errors)} errors", *errors[:5], sep="\n")
    sys.exit(1 if errors else 0)


if __name__ == "__main__":
    main()
