#!/usr/bin/python3
"""`make test-long`: runs the long suites in parts, and resumes where it has stopped.

usage: scripts/long_run.py [--table | --again] [--results FILE] [PATTERN...]

It runs the parts that have not passed, or those of them whose name begins with a PATTERN, and ends
with the table of all parts. --table prints only that. Results survive a change of the product's
source: the table names the parts that passed only on an earlier one, and --again repeats the chosen
parts even if they have passed. A part that skips a case fails. The exit code is 0 when every chosen
part has passed. The results, the seed and the logs are kept in build/long-run; remove it to start a
new run. --results carries the seed and the results between checkouts: FILE is read first if it
exists, and written at the end. A part that failed or was interrupted leaves out the suites that
have passed, unless --again is given.
"""
import argparse
import concurrent.futures
import dataclasses
import enum
import fcntl
import hashlib
import json
import os
import random
import re
import signal
import subprocess
import sys
import threading
import time
import zlib
from collections.abc import Callable
from pathlib import Path

import slices
from run_tests import LONG_ENVIRONMENT

ROOT = Path(__file__).resolve().parent.parent
RECORDS = ROOT / "build" / "long-run"
RUNNER = [sys.executable, str(ROOT / "scripts" / "run_tests.py"), "--long"]
PART_LIMIT_MINUTES = 30
# With this many suites for each part, a hash of their names spreads them evenly enough.
HASHED_SUITES_MIN = 8
# The runner's line for a suite without failed or skipped cases.
PASSED_SUITE = re.compile(r"ok   (.*?)(?: \[.*\])? \((\d+) cases, [\d.]+ s,")
# What users get is built from these files. Each result records their hash as its source.
PRODUCT = ["src", "include", "console", ":!console/tests", "examples", "packaging", "Dockerfile",
           "CMake*", "docs/reference/openapi", "scripts/*.cmake", "scripts/install_*.sh",
           *(f"scripts/{name}.sh" for name in ("build", "console", "deb", "image", "sysroot")),
           "scripts/debian_sources.sh", "scripts/dist.*"]


class Lane(enum.Enum):
    """The parts of a lane run one after the other, and the lanes side by side."""
    FIRST = enum.auto()  # Before the other lanes, because it installs tools that they share.
    TIMED = enum.auto()  # Judges time limits, or uses the machine's own network.
    WAITING = enum.auto()  # Mostly waits for clusters, in network namespaces.
    COMPUTING = enum.auto()  # Takes the CPU time that the other lanes leave.


@dataclasses.dataclass(frozen=True)
class Rule:
    name: str
    pattern: str  # Matches the start of "group: suite". The first rule that matches takes a suite.
    count: int = 1
    lane: Lane = Lane.TIMED
    is_sliced: bool = False  # Each part does a slice of the suite, instead of some of the suites.


RULES = [
    Rule("clang-tidy", "tidy: clang-tidy$", 3, Lane.COMPUTING, is_sliced=True),
    Rule("lint", "tidy: ", 1, Lane.FIRST),
    Rule("storage-faults", "unit: .*(nth_failure|_flip|out_of_memory)", 2, Lane.COMPUTING),
    Rule("unit", "unit: ", 5, Lane.COMPUTING),
    Rule("plants", "sim: planted bugs$", 4, Lane.COMPUTING, is_sliced=True),
    Rule("crash-plants", "sim: planted bugs that", 2, Lane.COMPUTING, is_sliced=True),
    Rule("determinism", "sim: what must not matter", 1, Lane.COMPUTING),
    Rule("new-seeds", "sim: new seeds", 5, Lane.COMPUTING, is_sliced=True),
    Rule("dialect-seeds", "sim: new dialect seeds", 2, Lane.COMPUTING),
    Rule("sim", "sim: ", 1, Lane.COMPUTING),
    Rule("chaos", "chaos: ", 6),
    Rule("model", "e2e: commands/model_long_test", 4, Lane.WAITING, is_sliced=True),
    Rule("packages", "e2e: packaging/package_test"),
    Rule("chart", "e2e: packaging/chart_(cluster|table)_test", 2, Lane.WAITING),
    Rule("rocksdb-9", "e2e: packaging/dist_storage_test"),
    Rule("dist", "e2e: packaging/dist_"),
    Rule("bad-blocks", "e2e: storage/bad_blocks_test"),
    Rule("debian-13", "e2e: packaging/debian_13_test"),
    Rule("upgrades", "e2e: upgrade/"),
    Rule("migration", "e2e: migration/", 2),
    Rule("memory", "e2e: memory/memory_ledger_test", 5, is_sliced=True),
    Rule("e2e", "e2e: ", 9),
    Rule("image", "dialects: image_test"),
    Rule("random-dialects", "dialects: .*_random_test", 5, Lane.WAITING),
    Rule("dialects", "dialects: ", 2),
    Rule("machines", "machines: ", 6),
    Rule("fuzz", "fuzz: "),
    Rule("tsan", "tsan: "),
    Rule("other", ""),
]


# The suites that have passed in a part that has not: their number of cases, and their source.
Progress = dict[str, tuple[int, str]]


def pattern_of(suites: list[str]) -> str:
    return f"^({'|'.join(map(re.escape, suites))})$"


@dataclasses.dataclass
class Part:
    name: str
    command: list[str]  # Its last argument is added: a pattern of the suites to run.
    suites: list[str]
    slice: str = "1/1"
    lane: Lane = Lane.TIMED

    @property
    def result_name(self) -> str:
        """A result holds only for the suites and the slice that its part had then."""
        suites = hashlib.sha256(f"{pattern_of(self.suites)} {self.slice}".encode()).hexdigest()
        return f"{self.name}-{suites[:8]}.json"


@dataclasses.dataclass
class Counts:
    passed: int
    failed: int  # At least 1 if the run has not passed, for whatever reason.
    skipped: int


@dataclasses.dataclass
class Result:
    is_passed: bool
    passed: int
    failed: int
    skipped: int
    minutes: float  # Of the longest recorded attempt, if suites were left out.
    runs: int
    failed_at_first: int  # The cases that failed in the part's first run.
    source: str  # From `source_name`, or "edited" if the part's suites ran on several sources.
    commit: str


def list_suites() -> list[str]:
    """All suites of the long run but the builds, which each part does for itself."""
    lines = subprocess.run([*RUNNER, "--list"], check=True, capture_output=True, text=True).stdout
    return [line.rpartition(" (")[0] for line in lines.splitlines()
            if not line.startswith("build: ")]


def deal(suites: list[str], count: int) -> list[list[str]]:
    """Many suites are dealt by hash, so that a new suite discards the result of only one part."""
    if len(suites) < HASHED_SUITES_MIN * count:
        return [suites[index::count] for index in range(count)]
    return [[suite for suite in suites if zlib.crc32(suite.encode()) % count == index]
            for index in range(count)]


def divide(suites: list[str], rules: list[Rule]) -> list[Part]:
    parts = []
    for rule in rules:
        own = [suite for suite in suites if re.match(rule.pattern, suite)]
        suites = [suite for suite in suites if suite not in own]
        count = rule.count if rule.is_sliced and own else min(rule.count, len(own))
        for index, chosen in enumerate([own] * count if rule.is_sliced else deal(own, count)):
            parts.append(Part(f"{rule.name}-{index + 1}" if count > 1 else rule.name,
                              [*RUNNER, "--only"], chosen,
                              f"{index + 1}/{count}" if rule.is_sliced else "1/1", rule.lane))
    return parts


def git(root: Path, *words: str) -> bytes:
    return subprocess.run(["git", *words], cwd=root, check=True, capture_output=True).stdout


def source_name(root: Path) -> str:
    """A hash of the product's files, committed or not."""
    names = git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard", *PRODUCT)
    digest = hashlib.sha256()
    for name in sorted(names.split(b"\0")[:-1]):
        path = root / os.fsdecode(name)
        if path.is_file():
            digest.update(name + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()[:12]


def write_json(path: Path, value: object) -> None:
    temporary = path.with_name(f"{path.name}.{os.getpid()}")
    temporary.write_text(json.dumps(value, indent=1) + "\n")
    temporary.replace(path)


class Record:
    """The results of one long run, a file for each part. All parts use one seed."""

    def __init__(self, directory: Path, current_source: Callable[[], str],
                 seed: str | None = None) -> None:
        self.current_source = current_source
        self.directory = directory
        directory.mkdir(parents=True, exist_ok=True)
        with (directory / "seed").open("a+") as file:
            fcntl.flock(file, fcntl.LOCK_EX)  # Runs of different parts may start together.
            file.seek(0)
            self.seed = file.read()
            if not self.seed:
                self.seed = seed or str(random.randrange(1 << 31))
                file.write(self.seed)

    def result_of(self, part: Part) -> Result | None:
        path = self.directory / part.result_name
        return Result(**json.loads(path.read_text())) if path.exists() else None

    def has_passed(self, part: Part) -> bool:
        result = self.result_of(part)
        return result is not None and result.is_passed

    def add(self, part: Part, result: Result) -> None:
        write_json(self.directory / part.result_name, dataclasses.asdict(result))

    def progress_of(self, part: Part) -> Progress:
        path = self.directory / f"progress-{part.result_name}"
        return dict(json.loads(path.read_text())) if path.exists() else {}

    def set_progress(self, part: Part, progress: Progress) -> None:
        write_json(self.directory / f"progress-{part.result_name}", progress)


def save(parts: list[Part], record: Record, path: Path) -> None:
    results = {part.result_name: dataclasses.asdict(result) for part in parts
               if (result := record.result_of(part)) is not None}
    progress = {part.result_name: suites for part in parts if (suites := record.progress_of(part))}
    write_json(path, {"seed": record.seed, "results": results, "progress": progress})


def load(parts: list[Part], records: Path, current_source: Callable[[], str], path: Path) -> Record:
    """Merges saved results into this checkout's record. The later run wins, then the failure."""
    saved = json.loads(path.read_text())
    record = Record(records, current_source, saved["seed"])
    if saved["seed"] != record.seed:
        raise ValueError(f"{record.directory} has another seed; remove that directory first")
    for part in parts:
        own = record.result_of(part)
        fields = saved["results"].get(part.result_name)
        theirs = Result(**fields) if fields else None
        if theirs is not None:
            record.add(part, max(own or theirs, theirs,
                                 key=lambda one: (one.runs, not one.is_passed)))
        progress = saved.get("progress", {}).get(part.result_name, {})
        if record.result_of(part) != own:
            record.set_progress(part, progress)
        elif own == theirs:
            record.set_progress(part, {**progress, **record.progress_of(part)})
    return record


class Runner:
    def __init__(self, record: Record) -> None:
        self.record = record
        self.lock = threading.Lock()
        self.processes: list[subprocess.Popen[str]] = []
        self.is_stopped = False

    def run_lane(self, parts: list[Part]) -> None:
        for part in parts:
            self.run_part(part)

    def run_suites(self, part: Part, suites: list[str], source: str) -> Counts | None:
        """Shows and logs their output. None if they were interrupted before any failure."""
        environment = {**os.environ, **LONG_ENVIRONMENT, "QUORATE_TEST_SEED": self.record.seed,
                       slices.VARIABLE: part.slice}
        with self.lock:
            if self.is_stopped:
                return None
            print(f"=== {part.name}", flush=True)
            # In its own session it gets Ctrl-C only through `stop`, and is not recorded as failed.
            process = subprocess.Popen([*part.command, pattern_of(suites)], env=environment,
                                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                                       errors="replace", start_new_session=True)
            self.processes.append(process)
        line, failures = "", 0
        with process, (self.record.directory / f"{part.name}.log").open("a", 1) as log:
            assert process.stdout is not None
            for line in process.stdout:
                print(f"{part.name}: {line}", end="", flush=True)
                log.write(line)
                self.note_progress(part, line, source)
                failures += line.startswith("     failed: ") and not self.is_stopped
        counts = re.fullmatch(r"(\d+) passed, (\d+) failed(?:, (\d+) skipped)?", line.strip())
        passed, failed, skipped = map(int, counts.groups("0")) if counts else (0, 0, 0)
        if self.is_stopped:
            return Counts(passed, failures, skipped) if failures else None
        is_passed = process.returncode == 0 and passed > 0 and failed == skipped == 0
        return Counts(passed, failed or int(not is_passed), skipped)

    def run_part(self, part: Part) -> None:
        """Runs its suites that have not passed, and records the result."""
        record = self.record
        commit = git(ROOT, "describe", "--always", "--dirty", "--abbrev=8").decode().strip()
        source = record.current_source()
        kept = record.progress_of(part)
        if len(kept) == len(part.suites):
            kept = {}  # The part has failed outside its suites.
        record.set_progress(part, kept)
        began = time.monotonic()
        counts = self.run_suites(part, [name for name in part.suites if name not in kept], source)
        if counts is None:
            return
        earlier = record.result_of(part)
        passed = counts.passed + sum(cases for cases, _ in kept.values())
        sources = {source, record.current_source(), *(name for _, name in kept.values())}
        minutes = max((time.monotonic() - began) / 60, earlier.minutes if earlier and kept else 0)
        record.add(part, Result(
            counts.failed == 0, passed, counts.failed, counts.skipped, round(minutes, 2),
            runs=earlier.runs + 1 if earlier else 1,
            failed_at_first=earlier.failed_at_first if earlier else counts.failed,
            source=source if len(sources) == 1 else "edited", commit=commit))
        if counts.failed == 0:
            record.set_progress(part, {})

    def note_progress(self, part: Part, line: str, source: str) -> None:
        suite = PASSED_SUITE.match(line)
        if suite and suite[1] in part.suites and not self.is_stopped:
            self.record.set_progress(
                part, {**self.record.progress_of(part), suite[1]: (int(suite[2]), source)})

    def stop(self) -> None:
        with self.lock:
            self.is_stopped = True
            for process in self.processes:
                process.terminate()  # It then stops its suites.


def table(parts: list[Part], record: Record) -> str:
    source = record.current_source()
    lines = [f"Source {source}, QUORATE_TEST_SEED={record.seed}", "",
             "| part | result | passed | failed | skipped | failed at first | minutes | commit |",
             "|---|---|---|---|---|---|---|---|"]
    results = []
    passed_earlier = []
    for part in parts:
        result = record.result_of(part)
        if result is None:
            lines.append(f"| {part.name} | not run | | | | | | |")
            continue
        results.append(result)
        verdict = "passed" if result.is_passed else "FAILED"
        verdict += f" in run {result.runs}" if result.runs > 1 else ""
        if result.source != source:
            verdict += " on an earlier source"
            if result.is_passed:
                passed_earlier.append(part.name)
        excess = f", over {PART_LIMIT_MINUTES}" if result.minutes > PART_LIMIT_MINUTES else ""
        lines.append(f"| {part.name} | {verdict} | {result.passed} | {result.failed} | "
                     f"{result.skipped} | {result.failed_at_first} | "
                     f"{result.minutes:.1f}{excess} | {result.commit} |")
    if passed_earlier:
        lines += ["", f"Passed only on an earlier source: {' '.join(passed_earlier)}",
                  "Repeat with --again those that the changes since their commits can affect."]
    lines += ["", f"{sum(each.is_passed for each in results)} of {len(parts)} parts have passed",
              f"{sum(each.passed for each in results)} passed, "
              f"{sum(each.failed for each in results)} failed, "
              f"{sum(each.skipped for each in results)} skipped"]
    return "\n".join(lines)


def resume(parts: list[Part], record: Record, again: bool = False) -> bool:
    """Runs the parts that have not passed. False if interrupted, which records only failures."""
    due = [part for part in parts if again or not record.has_passed(part)]
    for part in parts if again else []:
        record.set_progress(part, {})
    lanes = {lane: [part for part in due if part.lane is lane] for lane in Lane}
    runner = Runner(record)
    with concurrent.futures.ThreadPoolExecutor(len(lanes)) as pool:
        try:
            pool.submit(runner.run_lane, lanes.pop(Lane.FIRST)).result()
            jobs = [pool.submit(runner.run_lane, lane) for lane in lanes.values()]
            for job in concurrent.futures.as_completed(jobs):
                job.result()
            return not runner.is_stopped
        except KeyboardInterrupt:
            print("interrupted")
            return False
        finally:
            runner.stop()


def open_record(parts: list[Part], path: Path | None) -> Record:
    if path is not None and path.exists():
        return load(parts, RECORDS, lambda: source_name(ROOT), path)
    record = Record(RECORDS, lambda: source_name(ROOT), os.environ.get("QUORATE_TEST_SEED"))
    if path is not None:
        save(parts, record, path)  # A bad path fails now, and not hours later.
    return record


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--table", action="store_true")
    parser.add_argument("--again", action="store_true")
    parser.add_argument("--results", type=Path)
    parser.add_argument("patterns", nargs="*")
    options = parser.parse_args()
    parts = divide(list_suites(), RULES)
    for pattern in options.patterns:
        if not any(part.name.startswith(pattern) for part in parts):
            parser.error(f"no part begins with '{pattern}'; --table lists them")
    chosen = [part for part in parts if part.name.startswith(tuple(options.patterns or [""]))]
    if not options.table and subprocess.run(["unshare", "--net", "true"], check=False).returncode:
        parser.error("the parts need network namespaces to keep their ports apart: run as root")
    try:
        record = open_record(parts, options.results)
    except (OSError, ValueError) as error:
        parser.error(f"cannot use {options.results or RECORDS}: {error}")
    except (KeyError, TypeError):
        parser.error(f"cannot use {options.results}: it was not written by --results")
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    has_ended = options.table or resume(chosen, record, options.again)
    if options.results is not None:
        save(parts, record, options.results)
    print(table(parts, record))
    return 0 if has_ended and all(map(record.has_passed, chosen)) else 1


if __name__ == "__main__":
    sys.exit(main())
