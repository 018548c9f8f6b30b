#!/usr/bin/python3
"""Tests long_run.py on parts that are shell commands. TAP output."""
import concurrent.futures
import contextlib
import io
import re
import signal
import sys
import tempfile
import unittest.mock
from collections.abc import Callable
from pathlib import Path

from long_run import (RULES, Lane, Part, Record, Result, Rule, divide, git, list_suites, load,
                      pattern_of, resume, save, source_name, table)

PASSES = "echo 2 passed, 0 failed"


def run(directory: Path, source: str = "commit", suites: str = "all", again: bool = False,
        **scripts: str) -> str:
    """One invocation. Returns the names of the parts that it started, and then its table.
    A part that has the name of a lane runs in that lane."""
    parts = [Part(name, ["sh", "-c", f"cd {directory}; {script}"], suites.split(),
                  lane=Lane.__members__.get(name, Lane.TIMED))
             for name, script in scripts.items()]
    (directory / "source").write_text(source)
    record = Record(directory, (directory / "source").read_text)
    with contextlib.redirect_stdout(io.StringIO()) as output:
        resume(parts, record, again)
    started = re.findall(r"^=== (.*)", output.getvalue(), re.M)
    return f"ran {' '.join(started)}.\n{table(parts, record)}"


def resumes(directory: Path) -> bool:
    first = run(directory, a=PASSES, b="echo 3 passed, 1 failed, 2 skipped; exit 1", c=PASSES)
    second = run(directory, a=PASSES, b=PASSES, c=PASSES)
    return (first.startswith("ran a b c.") and "| b | FAILED | 3 | 1 | 2 |" in first
            and first.endswith("2 of 3 parts have passed\n7 passed, 1 failed, 2 skipped")
            and second.startswith("ran b.") and "| b | passed in run 2 | 2 | 0 | 0 | 1 |" in second)


def keeps_suites(directory: Path) -> bool:
    fails = ("echo 'ok   x [hash=1] (5 cases, 0.1 s, 0.1 s CPU)'; "
             "echo 'ok   y (2 cases, 1 skipped, 0.1 s, 0.1 s CPU)'; false")
    passes = f'echo "$0" >>patterns; {PASSES}'
    run(directory, suites="x y z", a=fails, b=fails)
    resumed = run(directory, "another", suites="x y z", a=passes)
    run(directory, suites="x y z", again=True, b=passes)
    return ("| a | passed in run 2 on an earlier source | 7 | 0 |" in resumed
            and (directory / "patterns").read_text().split() == ["^(y|z)$", "^(x|y|z)$"])


def survives_a_change(directory: Path) -> bool:
    before = run(directory, a=PASSES, b=PASSES, c="false", d="false")
    repeated = run(directory, "another", again=True, b=PASSES)
    after = run(directory, "another", a=PASSES, b=PASSES, c=PASSES, d="false")
    return ("earlier" not in before and repeated.startswith("ran b.")
            and after.startswith("ran c d.") and "| a | passed on an earlier source |" in after
            and "\nPassed only on an earlier source: a\n" in after)


def starts_anew(directory: Path) -> bool:
    run(directory, a=PASSES)
    return run(directory, suites="others", a=PASSES).startswith("ran a.")


def notices_edits(directory: Path) -> bool:
    outputs = [run(directory, a=f"echo another >source; {PASSES}"), run(directory, a=PASSES)]
    return all("| a | passed on an earlier source |" in output for output in outputs)


def names_the_product(directory: Path) -> bool:
    git(directory, "init")
    names = []
    for name, text in (("src/a.c", "1"), ("tests/a.c", "1"), ("console/tests/a.js", "1"),
                       ("src/a.c", "2"), ("packaging/a.conf", "")):
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
        names.append(source_name(directory))
    git(directory, "add", ".")
    return len(set(names[:3])) == 1 and len(set(names)) == 3 and source_name(directory) == names[-1]


def has_lanes(directory: Path) -> bool:
    """Neither end of a named pipe opens without the other."""
    return "3 of 3 parts have passed" in run(
        directory, TIMED=f"test -p pipe && timeout 600 cat pipe && {PASSES}",
        COMPUTING=f"timeout 600 cp /dev/null pipe && {PASSES}", FIRST=f"mkfifo pipe; {PASSES}")


def doubts(directory: Path) -> bool:
    return run(directory, a="true", b=f"{PASSES}; exit 1", c="echo 0 passed, 0 failed",
               d="echo 1 passed, 1 failed", e=f"{PASSES}, 1 skipped").count("FAILED") == 5


def is_interrupted(directory: Path) -> bool:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # The signal follows more output than a pipe holds, so the runner is reading by then.
    first = run(directory, a=PASSES, b="seq 50000; kill $PPID; exec sleep 600", c=PASSES)
    return (first.startswith("ran a b.") and "| b | not run |" in first
            and run(directory, a=PASSES, b=PASSES, c=PASSES).startswith("ran b c."))


def keeps_early_failure(directory: Path) -> bool:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    run(directory, a="echo '     failed: x'; seq 50000; kill $PPID; exec sleep 600")
    return "| a | passed in run 2 | 2 | 0 | 0 | 1 |" in run(directory, a=PASSES)


def keeps_seed(directory: Path) -> bool:
    for name in "ab":
        run(directory, source=name, again=True, a=f"echo $QUORATE_TEST_SEED >>seeds; {PASSES}")
    first, second = (directory / "seeds").read_text().split()
    return first == second


def keeps_full_length(directory: Path) -> bool:
    with unittest.mock.patch.dict("os.environ", QUORATE_CHAOS="short"):
        return "| a | passed |" in run(directory, a=f'test "$QUORATE_CHAOS" = full && {PASSES}')


def shares_seed(directory: Path) -> bool:
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        records = pool.map(lambda number: Record(directory / str(number // 4), str), range(400))
        return len({(record.directory, record.seed) for record in records}) == 100


def is_carried_over(directory: Path) -> bool:
    parts = [Part(name, [], [name]) for name in "abc"]
    first = Record(directory / "first", lambda: "source", "7")
    for part in parts[:2]:
        first.add(part, Result(True, 2, 0, 0, 1.5, 1, 0, "earlier", "commit"))
    first.set_progress(parts[2], {"c": (1, "earlier")})
    save(parts, first, directory / "saved")
    second = load(parts, directory / "second", lambda: "source", directory / "saved")
    is_same = table(parts, second) == table(parts, first) and "c" in second.progress_of(parts[2])
    second.add(parts[0], Result(False, 1, 1, 0, 1.5, 2, 0, "source", "commit"))
    second = load(parts, directory / "second", lambda: "source", directory / "saved")
    save(parts, second, directory / "saved")
    first.set_progress(parts[0], {"a": (1, "earlier")})
    first = load(parts, directory / "first", lambda: "later", directory / "saved")
    is_replaced = not first.progress_of(parts[0])
    second.set_progress(parts[0], {"a": (1, "source")})  # It has gone on from the same failure.
    save(parts, second, directory / "saved")
    first = load(parts, directory / "first", lambda: "later", directory / "saved")
    return (is_same and list(map(first.has_passed, parts)) == [False, True, False]
            and is_replaced and "a" in first.progress_of(parts[0]))


def refuses_foreign_results(directory: Path) -> bool:
    save([], Record(directory / "first", lambda: "source", "7"), directory / "saved")
    Record(directory, lambda: "source", "8")
    with contextlib.suppress(ValueError):
        load([], directory, lambda: "source", directory / "saved")
        return False
    return True


def is_sliced(_: Path) -> bool:
    parts = divide(["big", "a", "b"], [Rule("big", "big", 2, is_sliced=True), Rule("rest", "", 3)])
    return [(part.name, pattern_of(part.suites), part.slice) for part in parts] == [
        ("big-1", "^(big)$", "1/2"), ("big-2", "^(big)$", "2/2"),
        ("rest-1", "^(a)$", "1/1"), ("rest-2", "^(b)$", "1/1")]


def keeps_other_parts(_: Path) -> bool:
    suites = [f"suite {number}" for number in range(100)]
    before, after = ({part.result_name for part in divide(chosen, [Rule("all", "", 5)])}
                     for chosen in (suites, ["new", *suites]))
    return len(before & after) == 4


def covers(_: Path) -> bool:
    suites = list_suites()
    patterns = [pattern_of(part.suites) for part in divide(suites, RULES)
                if part.slice.startswith("1/")]
    return bool(suites) and all(sum(bool(re.search(pattern, suite)) for pattern in patterns) == 1
                                for suite in suites)


CASES: list[tuple[str, Callable[[Path], bool]]] = [
    ("a second run repeats only the failed part, and the table says so", resumes),
    ("a failed part repeats only the suites that have not passed, until --again", keeps_suites),
    ("results of an earlier source are kept and named, until --again", survives_a_change),
    ("a part with other suites starts anew", starts_anew),
    ("a part that ran during an edit counts for neither source", notices_edits),
    ("the source is the product's files, committed or not, and no test", names_the_product),
    ("lanes run side by side, after the first", has_lanes),
    ("a part passes only with exit code 0, a passed case, and none failed or skipped", doubts),
    ("an interrupted run keeps its results, and resumes at that part", is_interrupted),
    ("a failure before an interruption is counted", keeps_early_failure),
    ("a resumed run keeps its seed", keeps_seed),
    ("runs that start together agree on the seed", shares_seed),
    ("the caller's variables do not shorten a part", keeps_full_length),
    ("results go to another checkout and back, and a later failure wins", is_carried_over),
    ("results of another seed are refused", refuses_foreign_results),
    ("a large suite is sliced, and small ones are dealt out", is_sliced),
    ("a new suite among many changes only one part", keeps_other_parts),
    ("every suite of the long run is in exactly one part", covers),
]


def main() -> int:
    failed = 0
    print(f"1..{len(CASES)}")
    for number, (name, check) in enumerate(CASES, 1):
        with tempfile.TemporaryDirectory() as directory:
            is_good = check(Path(directory))
        failed += not is_good
        print(f"{'ok' if is_good else 'not ok'} {number} - long run: {name}", flush=True)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
