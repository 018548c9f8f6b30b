#!/usr/bin/python3
"""`make test-long`: runs the long suites in parts, and resumes where it has stopped.

usage: scripts/long_run.py [--table] [PATTERN...]

It runs the parts that have not passed on this commit, or those of them whose name begins with a
PATTERN, and ends with the table of all parts. --table prints only that. The exit code is 0 when
every chosen part has passed. The results and the seed are kept in build/long-run/COMMIT.json.
"""
import argparse
import dataclasses
import hashlib
import json
import os
import random
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import slices

ROOT = Path(__file__).resolve().parent.parent
RECORDS = ROOT / "build" / "long-run"
RUNNER = [sys.executable, str(ROOT / "scripts" / "run_tests.py"), "--long"]
PART_LIMIT_MINUTES = 30


@dataclasses.dataclass(frozen=True)
class Rule:
    name: str
    pattern: str  # Matches the start of "group: suite". The first rule that matches takes a suite.
    count: int = 1
    is_sliced: bool = False  # Each part does a slice of the suite, instead of some of the suites.


RULES = [
    Rule("clang-tidy", "tidy: clang-tidy$", 3, is_sliced=True),
    Rule("lint", "tidy: "),
    Rule("storage-faults", "unit: .*(nth_failure|_flip|out_of_memory)", 2),
    Rule("unit", "unit: ", 3),
    Rule("plants", "sim: planted bugs$", 8, is_sliced=True),
    Rule("crash-plants", "sim: planted bugs that"),
    Rule("determinism", "sim: what must not matter"),
    Rule("new-seeds", "sim: new seeds", 10),
    Rule("sim", "sim: "),
    Rule("model", "e2e: model_long_test", 4, is_sliced=True),
    Rule("packages", "e2e: package_test"),
    Rule("debian-13", "e2e: debian_13_test"),
    Rule("upgrades", "e2e: (upgrade|fixtures)"),
    Rule("migration", "e2e: (migration|follow|import|rdb)", 2),
    Rule("e2e", "e2e: ", 6),
    Rule("image", "dialects: image_test"),
    Rule("random-dialects", "dialects: .*_random_test", 5),
    Rule("dialects", "dialects: ", 2),
    Rule("chaos", "chaos: ", 6),
    Rule("fuzz", "fuzz: "),
    Rule("tsan", "tsan: "),
    Rule("other", ""),
]


@dataclasses.dataclass
class Part:
    name: str
    command: list[str]
    slice: str = "1/1"


@dataclasses.dataclass
class Result:
    is_passed: bool
    passed: int
    failed: int
    skipped: int
    minutes: float
    runs: int


def list_suites() -> list[str]:
    """All suites of the long run but the builds, which each part does for itself."""
    lines = subprocess.run([*RUNNER, "--list"], check=True, capture_output=True, text=True).stdout
    return [line.rpartition(" (")[0] for line in lines.splitlines()
            if not line.startswith("build: ")]


def divide(suites: list[str], rules: list[Rule]) -> list[Part]:
    parts = []
    for rule in rules:
        own = [suite for suite in suites if re.match(rule.pattern, suite)]
        suites = [suite for suite in suites if suite not in own]
        count = rule.count if rule.is_sliced and own else min(rule.count, len(own))
        for index in range(count):
            chosen = own if rule.is_sliced else own[index::count]
            parts.append(Part(f"{rule.name}-{index + 1}" if count > 1 else rule.name,
                              [*RUNNER, "--only", f"^({'|'.join(map(re.escape, chosen))})$"],
                              f"{index + 1}/{count}" if rule.is_sliced else "1/1"))
    return parts


def source_name() -> str:
    """The commit, and a hash of what differs from it."""
    def git(*words: str) -> bytes:
        return subprocess.run(["git", *words], cwd=ROOT, check=True, capture_output=True).stdout
    commit = git("rev-parse", "--short=12", "HEAD").decode().strip()
    changes = git("diff", "HEAD")
    for name in git("ls-files", "-z", "--others", "--exclude-standard").split(b"\0")[:-1]:
        path = ROOT / os.fsdecode(name)
        changes += name + (path.read_bytes() if path.is_file() else b"")
    return f"{commit}-changed-{hashlib.sha256(changes).hexdigest()[:8]}" if changes else commit


class Record:
    """The results of one source tree. All its parts use one seed."""

    def __init__(self, path: Path) -> None:
        self.path = path
        stored = json.loads(path.read_text()) if path.exists() else {}
        fresh = os.environ.get("QUORATE_TEST_SEED", str(random.randrange(1 << 31)))
        self.seed: str = stored.get("seed", fresh)
        self.results = {name: Result(**fields) for name, fields in stored.get("parts", {}).items()}

    def has_passed(self, part: Part) -> bool:
        return part.name in self.results and self.results[part.name].is_passed

    def add(self, part: Part, result: Result) -> None:
        self.results[part.name] = result
        parts = {name: dataclasses.asdict(each) for name, each in self.results.items()}
        self.path.parent.mkdir(parents=True, exist_ok=True)
        temporary = self.path.with_suffix(".new")
        temporary.write_text(json.dumps({"seed": self.seed, "parts": parts}, indent=1))
        temporary.replace(self.path)


def run_part(part: Part, record: Record) -> None:
    """Shows and logs its output, and records the counts of its last line."""
    environment = {**os.environ, "QUORATE_TEST_SEED": record.seed, slices.VARIABLE: part.slice}
    log_path = record.path.with_suffix("") / f"{part.name}.log"
    log_path.parent.mkdir(parents=True, exist_ok=True)
    began = time.monotonic()
    line = ""
    with log_path.open("w") as log, subprocess.Popen(
            part.command, env=environment, stdout=subprocess.PIPE, text=True,
            errors="replace") as process:
        assert process.stdout is not None
        try:
            for line in process.stdout:
                print(line, end="", flush=True)
                log.write(line)
        except KeyboardInterrupt:
            process.terminate()  # It then stops its suites.
            process.communicate()
            raise
    counts = re.fullmatch(r"(\d+) passed, (\d+) failed(?:, (\d+) skipped)?", line.strip())
    passed, failed, skipped = map(int, counts.groups("0")) if counts else (0, 0, 0)
    is_passed = process.returncode == 0 and passed > 0 and failed == 0
    earlier = record.results.get(part.name)
    record.add(part, Result(is_passed, passed, failed or int(not is_passed), skipped,
                            (time.monotonic() - began) / 60, earlier.runs + 1 if earlier else 1))


def table(parts: list[Part], record: Record) -> str:
    lines = [f"Source {record.path.stem}, QUORATE_TEST_SEED={record.seed}", "",
             "| part | result | passed | failed | skipped | minutes |", "|---|---|---|---|---|---|"]
    results = []
    for part in parts:
        result = record.results.get(part.name)
        if result is None:
            lines.append(f"| {part.name} | not run | | | | |")
            continue
        results.append(result)
        verdict = "passed" if result.is_passed else "FAILED"
        verdict += f" in run {result.runs}" if result.runs > 1 else ""
        excess = f", over {PART_LIMIT_MINUTES}" if result.minutes > PART_LIMIT_MINUTES else ""
        lines.append(f"| {part.name} | {verdict} | {result.passed} | {result.failed} | "
                     f"{result.skipped} | {result.minutes:.1f}{excess} |")
    lines += ["", f"{sum(each.is_passed for each in results)} of {len(parts)} parts have passed",
              f"{sum(each.passed for each in results)} passed, "
              f"{sum(each.failed for each in results)} failed, "
              f"{sum(each.skipped for each in results)} skipped"]
    return "\n".join(lines)


def resume(parts: list[Part], record: Record) -> None:
    """Runs the parts that have not passed. One that is interrupted is not recorded."""
    try:
        for part in parts:
            if not record.has_passed(part):
                print(f"=== {part.name}", flush=True)
                run_part(part, record)
    except KeyboardInterrupt:
        print("interrupted")


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--table", action="store_true")
    parser.add_argument("patterns", nargs="*")
    options = parser.parse_args()
    parts = divide(list_suites(), RULES)
    for pattern in options.patterns:
        if not any(part.name.startswith(pattern) for part in parts):
            parser.error(f"no part begins with '{pattern}'; --table lists them")
    chosen = [part for part in parts if part.name.startswith(tuple(options.patterns or [""]))]
    record = Record(RECORDS / f"{source_name()}.json")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if not options.table:
        resume(chosen, record)
    print(table(parts, record))
    return 0 if all(map(record.has_passed, chosen)) else 1


if __name__ == "__main__":
    sys.exit(main())
