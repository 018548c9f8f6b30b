#!/usr/bin/python3
"""`make bench`: Quorate beside etcd, redis-server and the floor, in one report.

Each row is saved as it ends, and replaces an earlier result of that row alone; the report is made
of all that is saved. Exit code 1: something failed to run. A missed target is no failure.
docs/reference/performance.md has the method.
"""
import argparse
import fnmatch
import pathlib
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from generator import LOADGEN, TOOLS  # noqa: E402
from harness import QUORATE, ROOT  # noqa: E402
from report import background, failover, growth, page, results, rows, tail  # noqa: E402

# Each has ROWS, by name, and measure(names, options), which yields (name, cells).
SECTIONS = {"rows": rows, "tail": tail, "background": background, "failover": failover,
            "growth": growth}


def parse():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--section", default=",".join(SECTIONS), help="some of %(default)s")
    add("--only", default="*", metavar="ROW,...", help="names of rows, or patterns: 'set,get-c*'")
    add("--systems", default="", metavar="WORD,...", help="only those whose label has a word")
    add("--list", action="store_true", help="name the rows, and stop")
    add("--rounds", type=int, default=5, help="turns of each system in a row (%(default)s)")
    add("--seconds", type=float, default=0.7, help="measured in each turn (%(default)s)")
    add("--keys", type=int, default=100000, help="of the base row (%(default)s)")
    add("--kills", type=int, default=30, help="of each system's leader (%(default)s)")
    add("--etcd-keys-max", type=int, default=1000000, help="in growth (%(default)s)")
    add("--out", type=pathlib.Path, default=ROOT / "build/bench", help="results (build/bench)")
    add("--data", type=pathlib.Path, default=ROOT / "build/bench-data",
        help="a directory on the disk to be measured (build/bench-data)")
    add("--render", action="store_true", help="measure nothing: report what is saved")
    add("--publish", action="store_true", help="as --render, and into docs/reference")
    options = parser.parse_args()
    if min(options.rounds, options.keys, options.kills) < 1 or options.seconds < 0.01:
        parser.error("--rounds, --keys and --kills begin at 1, --seconds at 0.01")
    sections, patterns = options.section.split(","), options.only.split(",")
    if not set(sections) <= set(SECTIONS):
        parser.error(f"--section takes some of {','.join(SECTIONS)}")
    for pattern in patterns:
        if not any(fnmatch.filter(SECTIONS[section].ROWS, pattern) for section in sections):
            parser.error(f"no row is called {pattern}; --list names them")
    return options, {section: [name for name in SECTIONS[section].ROWS
                               if any(fnmatch.fnmatch(name, pattern) for pattern in patterns)]
                     for section in sections}


def measure(chosen, options):
    """Returns whether anything failed."""
    for program in (pathlib.Path(QUORATE), LOADGEN, TOOLS / "floor"):
        if not program.exists():
            sys.exit(f"bench: {program} is missing; `make bench` builds it")
    options.data.mkdir(parents=True, exist_ok=True)
    tempfile.tempdir = str(options.data.resolve())
    setting = results.setting(options)
    began, has_failed = time.monotonic(), False
    for section, names in chosen.items():
        for name, cells in SECTIONS[section].measure(names, options):
            results.save(options.out, section, name, {"setting": setting, "cells": cells})
            has_failed |= any("failed" in cell for cell in cells.values())
            print(f"{time.monotonic() - began:5.0f} s  {name}: {results.summary(cells)}",
                  file=sys.stderr)
    return has_failed


def main():
    options, chosen = parse()
    if options.list:
        print("\n".join(f"{section}: {' '.join(names)}" for section, names in chosen.items()))
        return 0
    has_failed = not (options.render or options.publish) and measure(chosen, options)
    saved = results.load(options.out, SECTIONS)
    if not saved:
        sys.exit(f"bench: {options.out} has no results; measure first")
    print(page.write(saved, options.out))
    if options.publish:
        print(page.publish(saved, ROOT / "docs/reference/performance.md"))
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
