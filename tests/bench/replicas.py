#!/usr/bin/python3
"""The replica manager's experiment: full replication against consistent hashing.

Runs `quorate bench replicas` several times, each on a new cluster, and writes a report and its
chart to build/bench. With --publish it updates the results in the manual instead.
"""
import argparse
import collections
import os
import pathlib
import re
import statistics
import subprocess
import sys

import matplotlib
import probes
from matplotlib.figure import Figure

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
QUORATE = os.environ.get("QUORATE_BIN", str(ROOT / "build" / "release" / "quorate"))
PAGE = ROOT / "docs" / "systems" / "replicas-experiment.md"
COLOURS = {"full": "#4477aa", "consistent": "#ee7733"}
STEPS = {"write": "write a key", "read": "read a key", "fail": "fail all three nodes",
         "recover": "recover all three nodes"}

Scenario = tuple[str, int, str]  # Strategy, key count and step.


class Results:
    """Milliseconds for each scenario: Quorate's in every round, and the older system's."""

    def __init__(self, keys: int) -> None:
        self.keys = keys
        self.rounds: dict[Scenario, list[float]] = collections.defaultdict(list)
        self.older: dict[Scenario, list[str]] = {}

    def add_round(self, directory: pathlib.Path) -> None:
        done = subprocess.run([QUORATE, "bench", "replicas", "--keys", str(self.keys), "--dir",
                               str(directory)], stdout=subprocess.PIPE, text=True)
        if done.returncode != 0:
            sys.exit("replicas: a round failed, so no report was written")
        for line in done.stdout.splitlines()[1:]:
            strategy, keys, step, *older, seconds = line.split()
            scenario = (strategy, int(keys), step)
            self.rounds[scenario].append(float(seconds) * 1000)
            if older[0] != "-":
                self.older[scenario] = [text if text == "-" else f"{float(text) * 1000:.1f}"
                                        for text in older]

    def compared(self, strategy: str, step: str) -> list[float]:
        """The rounds at equal key counts; writes and reads are per key."""
        divisor = self.keys if step in ("write", "read") else 1
        return [ms / divisor for ms in self.rounds[strategy, self.keys, step]]


def number(ms: float) -> str:
    return f"{ms:,.{0 if ms >= 100 else 1 if ms >= 3 else 2}f}"


def summary(rounds: list[float]) -> str:
    return f"{number(statistics.median(rounds))} ({number(min(rounds))} to {number(max(rounds))})"


def verdict(full: list[float], consistent: list[float]) -> str:
    if max(full) >= min(consistent) and max(consistent) >= min(full):
        return "no clear difference: the ranges overlap"
    ratio = statistics.median(full) / statistics.median(consistent)
    slower = "full" if ratio > 1 else "consistent"
    return f"`{slower}` takes {max(ratio, 1 / ratio):.1f} times as long"


def tables(results: Results) -> list[str]:
    lines = [f"| with {results.keys} keys | `full` | `consistent` | finding |", "|---|---|---|---|"]
    for step, title in STEPS.items():
        full, consistent = (results.compared(strategy, step) for strategy in COLOURS)
        lines.append(f"| {title} | {summary(full)} | {summary(consistent)} | "
                     f"{verdict(full, consistent)} |")
    lines += ["", "At the sizes of the original's published figures, for all keys together:", "",
              "| strategy | keys | step | Quorate | original, published | original, on two cores |",
              "|---|---|---|---|---|---|"]
    for (strategy, keys, step), older in results.older.items():
        ours = summary(results.rounds[strategy, keys, step])
        lines.append(f"| `{strategy}` | {keys} | {step} | {ours} | {' | '.join(older)} |")
    return lines


def draw(results: Results, path: pathlib.Path) -> None:
    matplotlib.rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "replicas"})
    figure = Figure(figsize=(9, 3.2), layout="constrained")
    figure.suptitle(f"{results.keys} keys on three nodes; bars are medians, dots are rounds; "
                    "lower is better", fontsize=10)
    for axes, (step, title) in zip(figure.subplots(1, len(STEPS)), STEPS.items()):
        for strategy, colour in COLOURS.items():
            rounds = results.compared(strategy, step)
            median = statistics.median(rounds)
            label = f"{strategy}\n{number(median)} ms"
            axes.bar(label, median, color=colour)
            axes.plot([label] * len(rounds), rounds, "k.", markersize=4)
        axes.set_title(title, fontsize=10)
        axes.spines[["top", "right"]].set_visible(False)
    figure.supylabel("milliseconds", fontsize=10)
    figure.savefig(path, metadata={"Date": None})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5, help="at least 3 (default 5)")
    parser.add_argument("--keys", type=int, default=100, help="for the comparison (default 100)")
    parser.add_argument("--publish", action="store_true", help="write to docs/systems")
    options = parser.parse_args()
    if options.rounds < 3 or options.keys < 1:
        parser.error("a comparison needs at least 3 rounds and 1 key")
    directory = ROOT / "build" / "bench"
    directory.mkdir(parents=True, exist_ok=True)
    machine = f"{probes.machine()}, {probes.file_system(directory)}"
    results = Results(options.keys)
    for index in range(options.rounds):
        print(f"round {index + 1} of {options.rounds}", file=sys.stderr)
        results.add_round(directory)
    page = PAGE if options.publish else directory / PAGE.name
    chart = page.with_suffix(".svg")
    draw(results, chart)
    section = "\n".join([
        f"Times are in milliseconds: the median and range of {options.rounds} rounds.",
        f"The machine: {machine}.", "",
        f"![Bar charts of the table below]({chart.name})", "", *tables(results)])
    page.write_text(re.sub(r"(?<=## Results\n).*?(?=\n## )", lambda _: f"\n{section}\n",
                           PAGE.read_text(), count=1, flags=re.S))
    print(f"{section}\n\nThe report is {page}")


if __name__ == "__main__":
    main()
