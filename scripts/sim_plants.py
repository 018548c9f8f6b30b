#!/usr/bin/env python3
"""Builds the planted bugs and runs each until what ought to catch it does.

usage: scripts/sim_plants.py [--seeds 1000] [--jobs 2] [--no-build] [--tap] [--crash | --sample]
                             [--record] [NAME...]

src/base/plants.def says what catches a plant: the simulator, running the same seeds twice and
comparing their hashes, or a test program. Prints a table: plant, seeds needed (or how else),
checker or test case that caught it, what the plant is. Exit status 0 when every plant was caught,
and half of those of the simulator within MEDIAN_MAX seeds; else 1. docs/internals/sim-plants.md
lists the plants.

--tap prints a test case for each plant instead, and one for the median. --crash asks instead which
of the plants that a crash can show (CRASH) the enumeration of crash states catches. --sample runs
only the plants of SAMPLE, in a simulator that is linked from the release build. --record writes
the seeds that have caught plants to tests/mutants/seeds.txt, and later runs try those first.
"""
import argparse
import concurrent.futures
import os
import pathlib
import re
import signal
import statistics
import subprocess
import sys
import time

import plant_seeds
import slices

ROOT = pathlib.Path(__file__).resolve().parent.parent
BUILD = ROOT / "build" / "plants"
MEDIAN_MAX = 300
TEST_CPU_LIMIT_S = 120  # A plant may make its test loop.
TEST_LIMIT_S = 1800
TWICE_SEEDS = 3
CRASH = ("ACKEARLY B02 B03 B26 B29 B30 B31 B48 B49 B50 APPLYTWICE COMPACTVOTE FSYNCRETRY GATE "
         "GATEALL IDSYNC INCARNATION INSTALLWAIT NODIRSYNC NOREWRITE RECYCLED RETIREEARLY SNAPSYNC "
         "STATEHEAD").split()
# A few seeds catch each. CMakeLists.txt lists the files that they are in.
SAMPLE = ("VOTELOG", "B08", "ACKEARLY", "B49", "B44", "B45")


class Plant:
    def __init__(self, name, tool, text, hint):
        self.name, self.tool, self.text, self.hint = name, tool, text, hint
        self.simulator = BUILD / "quorate-sim"
        self.is_caught = False
        self.seeds = None  # Of the simulator.
        self.by = "-"
        self.took_s = 0.0

    def where(self):
        if self.tool == "twice":
            return f"{TWICE_SEEDS}, twice"
        if self.tool == "crash":
            return "crash states"
        if self.tool not in ("sim", "partitions"):
            return f"test_{self.tool}"
        return str(self.seeds) if self.is_caught else "escaped"

    def row(self):
        return f"| {self.name} | {self.where()} | {self.by} | {self.text} |"


def plants():
    """Every row of the table but NONE."""
    text = (ROOT / "src" / "base" / "plants.def").read_text(encoding="utf-8")
    rows = re.findall(r'^\s*X\((\w+), (\w+),\s*"([^"]*)"\)', text, re.MULTILINE)
    hints = plant_seeds.read()
    if unknown := set(hints) - {row[0] for row in rows}:
        sys.exit(f"{plant_seeds.PATH}: no such plant: {' '.join(sorted(unknown))}")
    return [Plant(*row, hints.get(row[0], plant_seeds.Hint())) for row in rows if row[0] != "NONE"]


def build(chosen, is_sample):
    tests = sorted({f"test_{plant.tool}" for plant in chosen
                    if plant.tool not in ("sim", "partitions", "twice", "crash")})
    targets = ["release", "quorate-sim-sample"] if is_sample else ["plants", "quorate-sim", *tests]
    subprocess.run([ROOT / "scripts" / "build.sh", *targets], check=True, stdout=subprocess.DEVNULL)


def failed_check(errors):
    where = re.search(r"check failed at \S*?(\w+\.c):\d+", errors)
    return f" in {where.group(1)}" if where else ""


def simulate(plant, name, runs):
    """(seed, checker) of the first violation with the plant `name`, or None."""
    done = subprocess.run([plant.simulator, "--plant", name, *runs, "--set", plant.hint.options,
                           "--jobs", "1", "--stop"],
                          capture_output=True, text=True, errors="replace", check=False)
    if done.returncode not in (0, 1):
        sys.exit(f"{plant.name}: {done.stderr.strip()}")
    found = re.search(r"^VIOLATION seed=(\d+) checker=(\w+)", done.stdout, re.MULTILINE)
    if found is None:
        return None
    seed, checker = found.groups()
    return int(seed), checker + (failed_check(done.stderr) if checker == "assertion" else "")


def run_simulator(plant, seeds):
    if plant.tool == "partitions":
        found = simulate(plant, plant.name, ["--partitions", "3"])
    else:
        found = simulate(plant, plant.name, ["--seed", str(plant.hint.seed)])
        if found is None:
            found = simulate(plant, plant.name, ["--start", "1", "--seeds", str(seeds)])
        if found and simulate(plant, "NONE", ["--seed", str(found[0])]):
            plant.by = f"seed {found[0]} fails without the plant too"
            return
    if found:
        plant.is_caught = True
        plant.seeds, plant.by = found


def run_twice(plant):
    """One process after the other: addresses differ, and so does the time."""
    command = [BUILD / "quorate-sim", "--plant", plant.name, "--seeds", str(TWICE_SEEDS)]
    last = [subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, check=False)
            .stdout.decode("utf-8", "replace").split("\n")[-2:][0] for _ in range(2)]
    hashes = [re.search(r"hash=(\w+)$", line) for line in last]
    plant.is_caught = all(hashes) and hashes[0].group(1) != hashes[1].group(1)
    plant.by = "hash"


def run_crash_states(plant):
    """What a plant does to a machine that crashes; no seeds, but a place to crash."""
    done = subprocess.run([BUILD / "quorate-sim", "--plant", plant.name, "--crash-states",
                           "--again", "0", "--jobs", "1", "--stop"],
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, check=False)
    output = done.stdout.decode("utf-8", "replace")
    found = re.search(r"^VIOLATION workload=(\w+) cut=([\d.]+) checker=(\w+)", output, re.MULTILINE)
    plant.is_caught = done.returncode == 1 and found is not None
    if plant.is_caught:
        plant.by = f"{found.group(3)}, {found.group(1)} {found.group(2)}"


def run_test(plant):
    """The first case that fails with the plant, or what the program died of."""
    program = BUILD / "tests" / f"test_{plant.tool}"
    if not os.access(program, os.X_OK):
        sys.exit(f"{program} is not built")
    command = ["prlimit", f"--cpu={TEST_CPU_LIMIT_S}:", program]
    environment = dict(os.environ, QUORATE_PLANT=plant.name)
    try:
        done = subprocess.run(command, env=environment, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, check=False, timeout=TEST_LIMIT_S)
    except subprocess.TimeoutExpired:
        plant.by = f"no end in {TEST_LIMIT_S} s"
        return
    output = done.stdout.decode("utf-8", "replace")
    failed = re.search(r"^not ok \d+ - (\w+)", output, re.MULTILINE)
    plant.is_caught = done.returncode != 0
    if failed:
        plant.by = failed.group(1)
    elif done.returncode == -signal.SIGXCPU:
        plant.by = f"no end in {TEST_CPU_LIMIT_S} s of CPU time"
    elif plant.is_caught:
        plant.by = "assertion" + failed_check(done.stderr.decode("utf-8", "replace"))


def run(plant, seeds):
    started = time.monotonic()
    if plant.tool in ("sim", "partitions"):
        run_simulator(plant, seeds)
    elif plant.tool == "twice":
        run_twice(plant)
    elif plant.tool == "crash":
        run_crash_states(plant)
    else:
        run_test(plant)
    plant.took_s = time.monotonic() - started
    return plant


def median(done):
    seeds = [plant.seeds for plant in done if plant.seeds is not None]
    return statistics.median_high(seeds) if seeds else 0


def show_table(done, seeds):
    finished = []
    print("| plant | seeds or test | caught by | what it is |\n|---|---|---|---|", flush=True)
    for plant in done:
        finished.append(plant)
        print(plant.row(), flush=True)
        print(f"{plant.name}: {plant.took_s:.1f} s", file=sys.stderr, flush=True)
    escaped = [plant.name for plant in finished if not plant.is_caught]
    needed = [plant.seeds for plant in finished if plant.seeds is not None]
    print(f"{len(finished)} plants, {len(escaped)} escaped {seeds} seeds; seeds needed: median "
          f"{median(finished)}, most {max(needed, default=0)}", file=sys.stderr)
    if escaped:
        print("escaped: " + " ".join(escaped), file=sys.stderr)
    return not escaped and median(finished) <= MEDIAN_MAX


def show_tap(done, count, seeds):
    finished = []
    has_median = seeds > 0
    print(f"1..{count + has_median}", flush=True)
    for number, plant in enumerate(done, 1):
        finished.append(plant)
        if plant.is_caught:
            print(f"ok {number} - {plant.name} is caught: {plant.text}", flush=True)
            print(f"# {plant.where()}, {plant.by}, {plant.took_s:.1f} s", flush=True)
        else:
            limit = f"{seeds} seeds" if plant.tool == "sim" else plant.where()
            print(f"not ok {number} - {plant.name} escapes {limit}: {plant.text}", flush=True)
            print(f"# {plant.by}", flush=True)
    if not has_median:
        return all(plant.is_caught for plant in finished)
    is_low = median(finished) <= MEDIAN_MAX
    print(f"{'ok' if is_low else 'not ok'} {count + 1} - half of them need {median(finished)} "
          f"seeds or fewer, {MEDIAN_MAX} at most", flush=True)
    return is_low and all(plant.is_caught for plant in finished)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", type=int, default=1000)
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--no-build", action="store_true")
    parser.add_argument("--tap", action="store_true")
    parser.add_argument("--crash", action="store_true")
    parser.add_argument("--sample", action="store_true")
    parser.add_argument("--record", action="store_true")
    parser.add_argument("names", nargs="*")
    arguments = parser.parse_args()
    if arguments.sample:
        arguments.names = SAMPLE
    chosen = [plant for plant in plants() if not arguments.names or plant.name in arguments.names]
    if arguments.crash:
        arguments.seeds = 0  # There are none.
        chosen = [plant for plant in chosen if arguments.names or plant.name in CRASH]
        for plant in chosen:
            plant.tool = "crash"
    unknown = set(arguments.names) - {plant.name for plant in chosen}
    if unknown:
        parser.error("no such plant: " + " ".join(sorted(unknown)))
    chosen = slices.chosen(chosen)
    if arguments.sample:
        for plant in chosen:
            plant.simulator = ROOT / "build" / "release" / "quorate-sim-sample"
    if not arguments.no_build:
        build(chosen, arguments.sample)
    with concurrent.futures.ThreadPoolExecutor(arguments.jobs) as pool:
        done = pool.map(lambda plant: run(plant, arguments.seeds), chosen)
        if arguments.tap:
            is_good = show_tap(done, len(chosen), arguments.seeds)
        else:
            is_good = show_table(done, arguments.seeds)
    if arguments.record:
        plant_seeds.record({plant.name: plant.seeds for plant in chosen
                            if plant.tool == "sim" and plant.is_caught})
    return 0 if is_good else 1


if __name__ == "__main__":
    sys.exit(main())
