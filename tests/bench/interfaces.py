#!/usr/bin/python3
"""`make bench NAME=interfaces`: the CPU time of every interface, over that of a peer.

resp      each engine and level, beside three Valkeys
http      single keys, batches and commands, beside RESP on the same cluster
client    libquorate, beside the load generator on the same cluster
dialects  all five, beside RESP on a cluster of the same size and engine
tools     backup, restore, import and export, beside Valkey
disk      one node with little memory, beside Kvrocks

The entries of a row take turns. Each row is saved as it ends, so parts can run apart. The report
has all saved rows of its --size: the targets, then every gap, the worst first. Exit code 1:
something failed to run. A missed target is no failure.
"""
import argparse
import contextlib
import dataclasses
import pathlib
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
import interface_dialects  # noqa: E402
import interface_rows  # noqa: E402
import interface_tools  # noqa: E402
from harness import ROOT  # noqa: E402
from report import page, results, tables, turns  # noqa: E402

PARTS = {"resp": interface_rows.resp, "http": interface_rows.http, "client": interface_rows.client,
         "dialects": interface_dialects.rows, "tools": interface_tools.rows,
         "disk": interface_rows.disk}
SHAPES = ("many", "few", "large")
SIZES = {"full": {"keys": 2000000, "seconds": 4, "rounds": 2, "shapes": SHAPES},
         "short": {"keys": 50000, "seconds": 0.2, "rounds": 2, "shapes": ("many", "large")}}
MANUAL, REPORT = ROOT / "docs/reference/performance.md", ROOT / "tests/bench/REPORT.md"
MARKERS = [f"<!-- {which}: written by tests/bench/interfaces.py --publish -->\n"
           for which in ("begin", "end")]
GAPS_IN_MANUAL = 10

# The title, the row, its two entries, the figure, and the highest ratio.
LEADERLESS = "pipelined SET at `{}`, 16 leaderless shards / one Raft shard"
TARGETS = [
    *((f"CPU µs of a {LEADERLESS.format(level)}", "set-p16-many", level, "raft", "cpu", bound)
      for level, bound in (("one", 1.3), ("causal", 1.3), ("quorum", 1.7))),
    *((f"disk bytes of a {LEADERLESS.format(level)}", "set-p16-many", level, "raft", "disk", 1.25)
      for level in ("one", "causal")),
    ("CPU µs of a PUT, `partitioned` / `sharded`", "views-set-many", "partitioned", "sharded",
     "cpu", 1.15)]
FIGURES = {"cpu": lambda run: 1e6 * sum(run["cpu_s"]),
           "cpu with client": lambda run: 1e6 * (sum(run["cpu_s"]) + run["client_cpu_s"]),
           "disk": lambda run: run["written_bytes"]}


@dataclasses.dataclass
class Ratio:
    """Of two costs for an operation. Each is a sum over the turns, because a median could leave out
    those with a compaction."""
    ours: float
    theirs: float
    rounds: list

    @property
    def value(self):
        return self.ours / self.theirs

    def columns(self):
        return [f"{tables.number(self.ours)} : {tables.number(self.theirs)}",
                f"**{self.value:.2f}**", " ".join(f"{each:.2f}" for each in self.rounds)]


def ratio_of(row, ours, theirs, figure):
    """A Ratio, or the reason why there is none."""
    def cost(runs):
        return sum(map(FIGURES[figure], runs)) / sum(run["all_operations"] for run in runs)

    cells = [row.get("cells", {}).get(name, {"absent": "not run"}) for name in (ours, theirs)]
    for cell in filter(results.problem, cells):
        return results.problem(cell)
    our_runs, their_runs = (cell["runs"] for cell in cells)
    if not all(map(FIGURES[figure], their_runs)):
        return "not measured: the peer's count is 0"  # A file system in memory writes no bytes.
    return Ratio(cost(our_runs), cost(their_runs),
                 [cost([a]) / cost([b]) for a, b in zip(our_runs, their_runs)])


def verdict(ratio, bound):
    if ratio.value > bound:
        return "missed"
    is_established = len(ratio.rounds) >= turns.TARGET_ROUNDS and max(ratio.rounds) <= bound
    return "met" if is_established else "not established"


def targets_table(saved):
    lines = []
    for title, name, ours, theirs, figure, bound in TARGETS:
        ratio = ratio_of(saved.get(name, {}), ours, theirs, figure)
        lines.append([title, *ratio.columns(), f"≤ {bound}", verdict(ratio, bound)]
                     if isinstance(ratio, Ratio) else [title, "", "", "", f"≤ {bound}", ratio])
    return tables.table(["work", "for each", "ratio", "rounds", "target", "verdict"], lines)


def gaps_table(saved, count=None):
    """Each entry over the first of its row. Those without a ratio come first."""
    gaps = []
    for row in saved.values():
        peer, *others = row["cells"]
        gaps += [(row["title"], f"{row['cells'][name]['title']} / {row['cells'][peer]['title']}",
                  ratio_of(row, name, peer, row["figure"])) for name in others]
    measured = sorted((gap for gap in gaps if isinstance(gap[2], Ratio)),
                      key=lambda gap: -gap[2].value)
    return tables.table(["work", "interface / peer", "CPU µs for a key", "ratio", "rounds"],
                        [[*gap] for gap in gaps if isinstance(gap[2], str)] +
                        [[*titles, *ratio.columns()] for *titles, ratio in measured[:count]])


def report(saved):
    return f"{page.settings(saved)}\n\n{targets_table(saved)}\n\n{gaps_table(saved)}\n"


def rows_of(parts, shapes, options):
    """By name. Rows that share their systems follow each other, so that those are filled once."""
    return {f"{name}-{shape}": row for shape in shapes for part in PARTS if part in parts
            for name, row in PARTS[part](interface_rows.Shape.named(shape, options)).items()}


class ShortPool(turns.Pool):
    """Keeping the other systems busy would take longer than a short turn, and reading a system's
    counters would add to its CPU time."""

    @contextlib.contextmanager
    def turn_of(self, key):
        system = self.get(key)
        system.counters = dict
        yield system


def measure(options):
    """Returns whether anything failed."""
    options.data.mkdir(parents=True, exist_ok=True)
    tempfile.tempdir = str(options.data.resolve())
    rows, setting = rows_of(options.parts, options.shapes, options), results.setting(options)
    began, has_failed = time.monotonic(), False
    for name, cells in turns.measure_rows(rows, options,
                                          turns.Pool if options.size == "full" else ShortPool):
        row = {"title": rows[name].title, "figure": rows[name].figure, "setting": setting,
               "cells": cells}
        results.save(options.out, name, row)
        has_failed |= any("failed" in cell for cell in cells.values())
        print(f"{name}, after {time.monotonic() - began:.0f} s:",
              *gaps_table({name: row}).splitlines()[2:], sep="\n", file=sys.stderr, flush=True)
    return has_failed


def parse():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--parts", nargs="+", choices=PARTS, default=PARTS, help="default: all")
    add("--size", choices=SIZES, default="full", help="sets the next four options; `short` takes "
        "minutes, and misses most background work (full)")
    add("--shapes", nargs="+", choices=SHAPES,
        help="--keys values of 128 bytes; 1,000 of them; values of 16 KiB")
    add("--keys", type=int)
    add("--seconds", type=float, help="of a turn; at full size, times 3 for writes to many keys")
    add("--rounds", type=int)
    add("--out", type=pathlib.Path, help="results (build/bench/interfaces-SIZE)")
    add("--data", type=pathlib.Path, default=ROOT / "build/bench-data",
        help="a directory on the disk to be measured (build/bench-data)")
    add("--render", action="store_true", help="measure nothing: report what is saved")
    add("--publish", action="store_true", help="as --render, and into REPORT.md and the manual")
    size = parser.parse_args().size
    parser.set_defaults(**SIZES[size], out=ROOT / f"build/bench/interfaces-{size}")
    options = parser.parse_args()
    if min(options.rounds, options.keys) < 1 or options.seconds < 0.01:
        parser.error("--rounds and --keys begin at 1, --seconds at 0.01")
    return options


def main():
    options = parse()
    has_failed = not (options.render or options.publish) and measure(options)
    saved = results.load(options.out, rows_of(PARTS, SHAPES, options))
    if not saved:
        sys.exit(f"interfaces: {options.out} has no results; measure first")
    (options.out / "report.md").write_text(report(saved))
    print(report(saved), end="")
    if options.publish:
        page.replace_block(REPORT, report(saved), *MARKERS)
        page.replace_block(MANUAL, f"The largest gaps:\n\n{gaps_table(saved, GAPS_IN_MANUAL)}\n\n"
                           + page.machines(saved), *MARKERS)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
