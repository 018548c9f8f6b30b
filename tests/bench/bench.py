#!/usr/bin/python3
"""`make bench`: Quorate beside Valkey, Kvrocks, etcd and the floor, in one report.

Each row is saved as it ends. Its turns join the saved or published ones of the same build and
options, and replace others. Exit code 1: something failed to run. A missed target is no failure.
docs/reference/performance.md has the method.
"""
import argparse
import fnmatch
import pathlib
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from generator import LOADGEN  # noqa: E402
from harness import QUORATE, ROOT  # noqa: E402
from report import page, results, tables, targets, turns  # noqa: E402
from report.rows import GROUPS, ROWS, SECTIONS  # noqa: E402

MANUAL = ROOT / "docs/reference/performance.md"
RUNS = ROOT / "tests/bench/published"


def parse():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--section", metavar="NAME,...",
        help=f"`all`, `targets`, or some of {','.join(SECTIONS)} (targets; with --only or --list, "
        "all)")
    add("--only", metavar="ROW,...", help="names of rows, or patterns: 'set,get-c*'")
    add("--systems", metavar="NAME,...", help="only these entries of the rows: 'quorate,redis'")
    add("--list", action="store_true", help="name the rows and their entries, and stop")
    add("--resume", action="store_true", help="skip rows that are saved whole with these options")
    add("--rounds", type=int, default=5, help="turns of each entry; at most 2 in `targets` (5)")
    add("--seconds", type=float, default=10, help="of a turn; times 3 for a headline (10)")
    add("--keys", type=int, default=400000, help="strings in the keyspace (%(default)s)")
    add("--out", type=pathlib.Path, default=ROOT / "build/bench", help="results (build/bench)")
    add("--data", type=pathlib.Path, default=ROOT / "build/bench-data",
        help="a directory on the disk to be measured (build/bench-data)")
    add("--render", action="store_true", help="measure nothing: report what is saved")
    add("--publish", action="store_true", help="as --render, and into the manual and the README")
    options = parser.parse_args()
    if min(options.rounds, options.keys) < 1 or options.seconds < 0.01:
        parser.error("--rounds and --keys begin at 1, --seconds at 0.01")
    return options, choose(parser, options)


def choose(parser, options):
    """The rows to measure, by name, with the entries that were asked for."""
    section = options.section or ("all" if options.only or options.list else "targets")
    sections = GROUPS.get(section) or section.split(",")
    if not set(sections) <= set(SECTIONS):
        parser.error(f"--section takes one of {','.join(GROUPS)}, or some of {','.join(SECTIONS)}")
    rows = {name: row for each in sections for name, row in SECTIONS[each].items()}
    if options.only:
        patterns = options.only.split(",")
        for pattern in patterns:
            if not fnmatch.filter(rows, pattern):
                parser.error(f"no row is called {pattern}; --list names them")
        rows = {name: row for name, row in rows.items()
                if any(fnmatch.fnmatch(name, pattern) for pattern in patterns)}
    if options.systems:
        names = options.systems.lower().split(",")
        for name in set(names) - {entry.name for row in rows.values() for entry in row.entries}:
            parser.error(f"these rows have no entry called {name}; --list names them")
        rows = {name: row.only(names) for name, row in rows.items() if row.only(names).entries}
    return rows


def is_complete(row, saved_row, options):
    cells = saved_row["cells"]
    return (saved_row["setting"].endswith(results.sizes(options)) and
            all(entry.name in cells and not results.problem(cells[entry.name])
                for entry in row.entries))


def measure(rows, options):
    """Returns whether anything failed."""
    for program in (pathlib.Path(QUORATE), LOADGEN):
        if not program.exists():
            sys.exit(f"bench: {program} is missing; `make bench` builds it")
    if options.resume:
        saved = results.load(options.out, rows)
        rows = {name: row for name, row in rows.items()
                if name not in saved or not is_complete(row, saved[name], options)}
    options.data.mkdir(parents=True, exist_ok=True)
    tempfile.tempdir = str(options.data.resolve())
    setting, pool = results.setting(options), results.pool_of(options)
    began, has_failed = time.monotonic(), False
    for name, cells in turns.measure_rows(rows, options):
        row = {"title": rows[name].title, "setting": setting, "pool": pool, "cells": cells}
        earlier = {**page.published(RUNS), **results.load(options.out, [name])}
        row = results.pooled(earlier.get(name, {}), row)
        results.save(options.out, name, row)
        has_failed |= any("failed" in cell for cell in cells.values())
        verdicts = [each for each in targets.judge({name: row}) if "value" in each]
        lines = [*tables.of_cells({name: row}).splitlines()[2:],
                 *tables.of_verdicts(verdicts).splitlines()[2:]]
        lines += tables.of_capacity(cells).splitlines() if name == "capacity" else []
        lines += [f"{cell['title']}: {results.values(cell, 'gap_s')} s" for cell in cells.values()
                  if "gap_s" in cell.get("runs", [{}])[0]]
        print(f"{name}, after {time.monotonic() - began:.0f} s:", *lines, sep="\n", file=sys.stderr)
    return has_failed


def main():
    options, rows = parse()
    if options.list:
        for section, of_section in SECTIONS.items():
            for name in filter(rows.get, of_section):
                print(f"{section:12} {name:16}", *(entry.name for entry in rows[name].entries))
        return 0
    has_failed = not (options.render or options.publish) and measure(rows, options)
    saved = results.load(options.out, ROWS)
    if not saved:
        sys.exit(f"bench: {options.out} has no results; measure first")
    print(page.write(saved, options.out))
    if options.publish:
        print(page.publish(saved, MANUAL, ROOT / "tests/bench/REPORT.md", RUNS, ROOT / "README.md"))
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
