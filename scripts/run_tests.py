#!/usr/bin/python3
"""Builds and runs the tests, counts cases, and ends with one line: N passed, N failed[, N skipped].

usage: scripts/run_tests.py --basic | --quick | --all | --suite NAME ... [--long] [--only REGEX]
                            [--list] [--results FILE]

--basic   `make test`: unit tests, some seeds and BASIC_SCRIPTS, all on the release build
--quick   `make check`: lint of what changed, unit tests under the sanitizers, a short simulation
--all     `make test-all`: both, and all end-to-end tests, dialects, short chaos and a sample of
          planted bugs; the same work for the same commit. A suite of the long run alone counts
          as one skip
--long    (or QUORATE_LONG=1) everything at full length, with a fresh seed; also all planted bugs,
          fuzzing, TSan and the container image. `make test-long` runs this in parts (long_run.py)
--suite   one of: tidy unit sim e2e dialects chaos machines fuzz tsan
--results counts the suites that FILE has results of instead of running them, and adds the others

What is a test:
- a unit test file (cmocka; one case per TEST), or a fuzz target over its kept inputs,
- a file *_test.{py,sh} below tests/e2e, dialects, chaos or machines that prints TAP
  ("ok N - name", "not ok N - name", "ok N - name # SKIP why"); CONTRIBUTING.md lists the header
  lines that say how to run it,
- the steps written down in this file: house rules, their self-tests, simulator, fuzzers.

Suites that only compute run at the lowest priority, in the time that the others spend waiting.
Three of the others run at a time, and up to five while a core is idle.

A case that is missing after an abort, a time limit or an exit code without a reason has failed.
Each test runs in its own session without stdin; whatever it leaves running is ended with it. Logs
are in build/test-logs. QUORATE_TEST_DEADLINE (seconds since 1970): what has not begun then fails.
QUORATE_TEST_SEED replays the random choices of an earlier run.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import enum
import functools
import json
import os
import pathlib
import random
import re
import select
import shutil
import signal
import subprocess
import sys
import threading
import time

import idle_cpu
import previous_release
import slices
import unit_programs

ROOT = pathlib.Path(__file__).resolve().parent.parent
LOGS = ROOT / "build" / "test-logs"
PYTHON = "/usr/bin/python3"
JOBS = 2
# Suites of the foreground wait for about two thirds of their time.
FOREGROUND_JOBS = 3
# More start while a core is idle. Their bursts of work can coincide, so there is a limit.
FOREGROUND_JOBS_MAX = 5
POLL_S = 0.5
# The scripts of `make test`. They need no old release, and no package of `make test-all`.
BASIC_SCRIPTS = ("chaos: kill_all_test.py", "chaos: kill_leader_test.py",
                 "e2e: connections/front_door_test.py", "e2e: backup/backup_test.py",
                 "e2e: upgrade/fixtures_test.py", "e2e: readme_test.py",
                 "dialects: partitioned_test.py", "dialects: raft_keys_test.py",
                 "dialects: replicas_test.py", "dialects: ring_test.py",
                 "dialects: sharded_test.py")
SCRIPT_LIMIT_S = 300
# Against hangs, not slowness: background suites get only the CPU time that is left over.
BACKGROUND_LIMIT_S = 1200
LONG_LIMIT_S = 7200
# Unit tests below these folders, or that use these calls, depend on real time and must not starve.
REAL_TIME_UNITS = ("unit_net_", "unit_server_", "unit_client_", "unit_cli_")
REAL_TIME_CALLS = re.compile(r"harness/child\.h|base/os/clock\.h|\b(usleep|nanosleep|alarm)\(")
# Only the long run has these under the sanitizers. They spend their time in the simulator's own
# code, or in protocol cores that allocate nothing.
UNSANITIZED_UNITS = re.compile(r"unit_sim_(check_history_linear|crash_crash|fault_damage"
                               r"|fault_faults|history_random|operator_operator)$"
                               r"|unit_core_(.*_random|leaderless_.*_search"
                               r"|cluster_boot_(boot|known_cluster))$")
# Freed memory is reused sooner than in the long run, which saves a third of the page faults.
SHORT_ASAN_OPTIONS = "quarantine_size_mb=32:allocator_release_to_os_interval_ms=-1"
# ASan's check for uses of a returned stack frame nearly doubles the time of these sweeps, so they
# have it only in the long run. They start first.
SWEEP_UNITS = re.compile(r"nth_failure|_flip|out_of_memory|wal_recovery|moves_departed"
                         r"|checksum_quarantine|cross_shard_steps|node_random|sim_dialect_run")
LONG_ONLY = "only in the long run"  # The reason that such a case gives for its skip.
# The long run repeats these with transactions across shards.
SHARDED_SCRIPTS = ("applications_test.py", "commands_vs_redis_test.py")
BASIC_SEEDS = 20
RECENT_SEEDS = 20
NEW_SEEDS = 5000
NEW_DIALECT_SEEDS = 1000
# In the order of the simulator's option `dialect`, from 1.
SIM_DIALECTS = ("sharded", "partitioned", "ring", "raft-keys", "replicas", "native HTTP")
PLANT_SAMPLE = "a sample of planted bugs"
LOG_LINES_SHOWN = 120
SUMMARY_END_LINES = 10  # The summary has so many of each end of a failed case's diagnostics.
EXCEPTION_LINE = re.compile(r"# (\w+\.)*[A-Z]\w+: ")  # The last line of a Python traceback.
TERM_GRACE_S = 5

ENVIRONMENT = {
    # ASan reports a crash itself instead of letting cmocka turn it into a failed case.
    "ASAN_OPTIONS": "handle_segv=2:handle_sigbus=2:handle_sigfpe=2:handle_sigill=2"
                    ":handle_sigtrap=2:detect_stack_use_after_return=1:strict_string_checks=1",
    "UBSAN_OPTIONS": "print_stacktrace=1",
    "PYTHONUNBUFFERED": "1",
    "PYTHONDONTWRITEBYTECODE": "1",
}
# Randomised unit tests run their own default number of seeds unless a variable says otherwise.
SHORT_ENVIRONMENT = {"RAFT_RUNS": "300", "LEADERLESS_RUNS": "100"}
LONG_ENVIRONMENT = {"QUORATE_LONG": "1", "QUORATE_CHAOS": "full", "QUORATE_FAULTS": "full"}


class Lane(enum.Enum):
    FIRST = enum.auto()  # Before all others; if one fails, the run ends.
    BACKGROUND = enum.auto()  # Only computes: runs at the lowest priority.
    FOREGROUND = enum.auto()  # Depends on real time, and mostly waits.
    ALONE = enum.auto()  # Last, with nothing beside it: it compares speeds, or shares ports.


@dataclasses.dataclass
class Case:
    name: str
    status: str  # passed, failed or skipped
    why: str = ""
    diagnostics: list[str] = dataclasses.field(default_factory=list)  # TAP's lines after a failure.


@dataclasses.dataclass(eq=False)
class Suite:
    """A command and how to read its result."""
    group: str
    name: str
    command: list
    judge: object  # function (output, exit code or None, suite) -> list of Case
    limit_s: float = BACKGROUND_LIMIT_S
    lane: Lane = Lane.BACKGROUND
    takes_s: float = 0  # A rough estimate: the longest suites of a lane start first.
    needs: list = dataclasses.field(default_factory=list)  # Builds that have to pass before.
    environment: dict = dataclasses.field(default_factory=dict)  # Overrides ENVIRONMENT.
    is_long_only: bool = False  # A short run counts it as one skipped case.
    is_basic: bool = False  # `make test` runs it.
    uses_host_network: bool = False  # Two such suites could take the same ports.
    cases: list = dataclasses.field(default_factory=list)
    seconds: float = 0.0
    cpu_seconds: float = 0.0
    ended: threading.Event = dataclasses.field(default_factory=threading.Event)

    @property
    def has_failed(self):
        return any(case.status == "failed" for case in self.cases)

    @property
    def title(self):
        name = self.name.split(" [")[0]  # A judge may append its summary in brackets.
        return f"{self.group}: {name}"

    @property
    def log(self):
        number, count = slices.number_and_count()
        name = f"{self.title} {number}" if count > 1 else self.title
        return LOGS / (re.sub(r"[^\w.-]+", "-", name) + ".log")


def one_case(suite, good, why=""):
    return [Case(suite.name, "passed" if good else "failed", why)]


def reason_of(code):
    if code is None:
        return "time limit"
    return signal.Signals(-code).name if code < 0 else f"exit code {code}"


def judge_exit(wanted=0):
    return lambda output, code, suite: one_case(suite, code == wanted,
                                                f"{reason_of(code)}, wanted {wanted}")


def judge_tap(output, code, suite):
    planned = 0
    cases = []
    for line in output.split("\n"):
        plan = re.match(r"1\.\.(\d+)", line)
        result = re.match(r"(not )?ok\b\s*\d*\s*(?:- )?(.*)", line)
        if plan:
            planned += int(plan.group(1))
        elif result:
            name, _, note = result.group(2).partition("#")
            skipped = re.match(r"\s*SKIP\b\s*(.*)", note, re.I)
            status = "skipped" if skipped else "failed" if result.group(1) else "passed"
            cases.append(Case(name.strip(), status, skipped.group(1) if skipped else ""))
        elif line.startswith("#") and cases and cases[-1].status == "failed":
            cases[-1].diagnostics.append(line)
    for number in range(len(cases), planned):
        cases.append(Case(f"case {number + 1} never reported", "failed", reason_of(code)))
    if code != 0 and not any(case.status == "failed" for case in cases):
        cases.append(Case("ends well", "failed", reason_of(code)))
    if planned and len(cases) > planned and code == 0:
        cases.append(Case("keeps to its plan", "failed", f"{len(cases)} cases, plan {planned}"))
    return cases or one_case(suite, False, "reported no case")


def judge_sim(wanted):
    """The last line is the simulator's own summary; the exit code must agree with it."""
    def judge(output, code, suite):
        lines = output.strip().split("\n")
        last = re.match(r"seeds=(\d+) hours=\S+ ops=(\d+) .*violations=(\d+) undecided=(\d+) "
                        r"hash=\S+$", lines[-1])
        if not last:
            return one_case(suite, False, f"no summary line, {reason_of(code)}")
        suite.name += f" [{lines[-1]}]"
        violated = int(last.group(3)) > 0
        good = code == wanted and violated == bool(wanted) and int(last.group(2)) > 0
        decided = last.group(4) == "0"
        return one_case(suite, good and decided,
                        f"{reason_of(code)}, wanted {wanted}, undecided {last.group(4)}")
    return judge


def judge_unreached(output, code, suite):
    """A campaign too small to reach everything: says so, and names marks and faults."""
    named = re.findall(r"^  mark \w+: ", output, re.M)
    faults = re.findall(r"^  fault \w+: ", output, re.M)
    good = code == 1 and "VIOLATION checker=marks" in output and named and faults
    return one_case(suite, good, f"{reason_of(code)}, {len(named)} marks named")


CRASH_STATES_WANTED = 10000


def judge_crash_states(output, code, suite):
    last = re.match(r"states=(\d+) recoveries=(\d+) workloads=(\d+) violations=(\d+) hash=\S+$",
                    output.strip().split("\n")[-1])
    if not last:
        return one_case(suite, False, f"no summary line, {reason_of(code)}")
    states, recoveries, workloads, violations = map(int, last.groups())
    suite.name += f" [{last.group(0)}]"
    good = code == 0 and violations == 0 and workloads > 0 and recoveries >= states
    return one_case(suite, good and states >= CRASH_STATES_WANTED,
                    f"{reason_of(code)}, {states} states, wanted {CRASH_STATES_WANTED}")


def judge_same_hash(output, code, suite):
    hashes = re.findall(r"^seeds=.* hash=(\S+)$", output, re.M)
    return one_case(suite, code == 0 and len(hashes) == 2 and hashes[0] == hashes[1],
                    f"hashes {hashes}, {reason_of(code)}")


def lower_session_priority(pid):
    """Linux shares the CPU between sessions first, where `nice` alone has no effect."""
    for _ in range(10):
        # Without root the kernel allows ten changes a second.
        with contextlib.suppress(BlockingIOError):
            with contextlib.suppress(FileNotFoundError, PermissionError, ProcessLookupError):
                pathlib.Path(f"/proc/{pid}/autogroup").write_text("19")
            return
        time.sleep(0.05)


class Runner:
    def __init__(self, deadline):
        self.deadline = deadline
        self.lock = threading.Lock()
        self.running = set()
        self.stopped = False

    def run(self, suite):
        try:
            self.run_and_judge(suite)
        finally:
            suite.ended.set()

    def run_and_judge(self, suite):
        failed_builds = [needed.name for needed in suite.needs if needed.has_failed]
        limit_s = suite.limit_s
        if self.deadline is not None:
            limit_s = min(limit_s, self.deadline - time.time())
        if limit_s <= 0 or self.stopped:
            suite.cases = one_case(suite, False, "not run: out of time")
        elif failed_builds:
            suite.cases = one_case(suite, False, f"not run: build {failed_builds[0]} failed")
        else:
            began = time.monotonic()
            code = self.run_command(suite, limit_s)
            suite.seconds = time.monotonic() - began
            output = suite.log.read_text(errors="replace")
            suite.cases = suite.judge(output, code, suite)
        with self.lock:
            self.show(suite)

    def run_command(self, suite, limit_s):
        """Returns the exit code, negative for a signal, None when the time limit struck."""
        is_background = suite.lane is Lane.BACKGROUND
        command = ["nice", "-n", 19, *suite.command] if is_background else suite.command
        with open(suite.log, "wb") as log:
            process = subprocess.Popen(
                [str(word) for word in command], cwd=ROOT,
                env={**os.environ, **ENVIRONMENT, **suite.environment},
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT,
                start_new_session=True)
            if is_background:
                lower_session_priority(process.pid)
            with self.lock:
                self.running.add(process.pid)
            ended = self.wait(process, limit_s)
            if not ended:
                os.killpg(process.pid, signal.SIGTERM)
                self.wait(process, TERM_GRACE_S)
            # The leader is not reaped yet, so its group number cannot be anybody else's.
            os.killpg(process.pid, signal.SIGKILL)
            with self.lock:
                self.running.discard(process.pid)
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
            suite.cpu_seconds = usage.ru_utime + usage.ru_stime
            return process.returncode if ended else None

    @staticmethod
    def wait(process, seconds):
        """True when the process ended; it stays a zombie so that its group number stays ours."""
        handle = os.pidfd_open(process.pid)
        poll = select.poll()
        poll.register(handle, select.POLLIN)
        ended = bool(poll.poll(max(0, seconds) * 1000))
        os.close(handle)
        return ended

    def stop(self):
        self.stopped = True
        with self.lock:
            for group in self.running:
                os.killpg(group, signal.SIGTERM)

    @staticmethod
    def show(suite):
        failed = [case for case in suite.cases if case.status == "failed"]
        skipped = [case for case in suite.cases if case.status == "skipped"]
        word = "FAIL" if failed else "ok  "
        note = f", {len(skipped)} skipped" if skipped else ""
        print(f"{word} {suite.group}: {suite.name} "
              f"({len(suite.cases)} cases{note}, {suite.seconds:.1f} s, "
              f"{suite.cpu_seconds:.1f} s CPU)", flush=True)
        for case in skipped:
            print(f"     skipped: {case.name}: {case.why}")
        if failed:
            for case in failed:
                print(f"     failed: {case.name}{': ' + case.why if case.why else ''}")
            lines = suite.log.read_text(errors="replace").split("\n") if suite.seconds else []
            if len(lines) > LOG_LINES_SHOWN:
                print(f"     | ... the end of {suite.log.relative_to(ROOT)}:")
            for line in lines[-LOG_LINES_SHOWN:]:
                print("     | " + line)
        sys.stdout.flush()


def build(preset, *targets, lane=Lane.BACKGROUND, name=None):
    return Suite("build", name or preset, ["scripts/build.sh", preset, *targets], judge_exit(),
                 LONG_LIMIT_S, lane, takes_s=1000)


def previous_release_build() -> Suite:
    """If the release cannot be built, only the cases that use it fail, and they say why."""
    return Suite("build", "previous release",
                 ["bash", "-c", "scripts/build_released.sh || true"], judge_exit(),
                 LONG_LIMIT_S, takes_s=900)


def setup_suites(suites, is_long):
    """What these suites need besides the release build, before any of them starts."""
    suites = [suite for suite in suites if not suite.is_basic]
    groups = {suite.group for suite in suites}
    if is_long and any(suite.name == "tools/sim_replay_test.py" for suite in suites):
        yield build("plants", "quorate-sim", lane=Lane.FIRST)
    if "e2e" in groups:
        # The tests themselves are in networks that lead nowhere.
        yield Suite("build", "Node.js clients", [PYTHON, "tests/e2e/node_packages.py"],
                    judge_exit(), lane=Lane.FIRST)
    if any(re.search("console|docker|drill", suite.name) for suite in suites):
        yield Suite("build", "tools of the console", ["scripts/console.sh", "install", "dev"],
                    judge_exit(), lane=Lane.FIRST)
    if any(re.search("(applications|drill)_test", suite.name) for suite in suites):
        yield Suite("build", "Django", [PYTHON, "tests/e2e/helpers/django_package.py"],
                    judge_exit(), lane=Lane.FIRST)


def tidy_suites(is_quick, is_long):
    yield Suite("tidy", "house rules", ["scripts/tidy.py"], judge_exit())
    yield Suite("tidy", "clang-format", ["scripts/lint.py", "format"], judge_exit())
    yield Suite("tidy", "clang-tidy",
                ["scripts/lint.py", "tidy", *([] if is_long else ["--changed"])], judge_exit(),
                LONG_LIMIT_S, takes_s=200)
    yield Suite("tidy", "flake8, mypy, shellcheck", ["scripts/lint_scripts.py"], judge_exit())
    yield Suite("tidy", "console: tsc, Biome", ["scripts/console.sh", "check"], judge_exit())
    yield Suite("tidy", "purity of core, wire and base", ["scripts/purity.sh"], judge_exit())
    yield Suite("tidy", "patches of planted bugs", ["scripts/plant_patches.py", "check"],
                judge_exit())
    if not is_quick:
        for name in ("tidy.py", "lint.py", "lint_scripts.py", "purity.sh", "determinism.sh"):
            yield Suite("tidy", f"planted violations, {name}", [f"scripts/{name}", "--self-test"],
                        judge_tap)
        yield Suite("tidy", "planted violations, run_tests_self_test.py",
                    ["scripts/run_tests_self_test.py"], judge_tap, lane=Lane.FOREGROUND)
        yield Suite("tidy", "the runner of the long run", ["scripts/long_run_self_test.py"],
                    judge_tap)


def unit_suites(debug, release, options):
    """One for each test file and build. `add_unit_programs` completes their commands."""
    is_full = ENVIRONMENT.get("QUORATE_FAULTS", os.environ.get("QUORATE_FAULTS")) == "full"
    has_basic = options.basic or options.all and not options.long
    for name, source in unit_programs.sources().items():
        is_real_time = name.startswith(REAL_TIME_UNITS) or bool(
            REAL_TIME_CALLS.search(source.read_text()))
        limit_s = SCRIPT_LIMIT_S if is_real_time else BACKGROUND_LIMIT_S
        is_sanitized = is_full or not UNSANITIZED_UNITS.match(name)
        asan_options = [ENVIRONMENT["ASAN_OPTIONS"]]
        if not is_full:
            asan_options.append(SHORT_ASAN_OPTIONS)
            if SWEEP_UNITS.search(name):
                asan_options.append("detect_stack_use_after_return=0")
        how = {"limit_s": LONG_LIMIT_S if is_full or SWEEP_UNITS.search(name) else limit_s,
               "lane": Lane.FOREGROUND if is_real_time else Lane.BACKGROUND,
               "takes_s": 1 if SWEEP_UNITS.search(name) else 0}
        if has_basic or not is_sanitized:
            yield Suite("unit", f"{name} without sanitizers", [name], judge_tap, **how,
                        needs=[release], is_basic=True)
        if is_sanitized:
            yield Suite("unit", name, [name], judge_tap, **how, needs=[debug],
                        environment={"ASAN_OPTIONS": ":".join(asan_options)})


def add_unit_programs(suites: list[Suite], built: Suite) -> None:
    """Chooses the programs of the unit tests that need this build, and makes them its targets."""
    preset = built.command[1]
    own = [suite for suite in suites if suite.group == "unit" and built in suite.needs]
    for suite in own:
        program = unit_programs.program_of(suite.command[0], len(own))
        suite.command.insert(0, f"build/{preset}/tests/{program}")
        if program not in built.command:
            built.command.append(program)


def dialect_sim_suites(sim: str, first_new: int) -> list[Suite]:
    suites = []
    for number, name in enumerate(SIM_DIALECTS, 1):
        command = [sim, "--set", f"dialect={number}", "--jobs", JOBS]
        count = 3 if name == "replicas" else 10  # Its 28 shards make a seed expensive.
        suites += [
            Suite("sim", f"{count} seeds of {name}", [*command, "--seeds", count], judge_sim(0),
                  is_basic=True),
            Suite("sim", f"new dialect seeds: {name}",
                  [*command, "--start", first_new, "--seeds", NEW_DIALECT_SEEDS], judge_sim(0),
                  LONG_LIMIT_S, takes_s=200, is_long_only=True)]
    return suites


def sim_suites(is_quick, is_long, debug):
    sim = "build/release/quorate-sim"
    seeds = 1000 if is_long else 100
    if is_long:
        # A hundred seeds do not get everywhere; a thousand must.
        yield Suite("sim", f"{seeds} seeds",
                    [sim, "--seeds", seeds, "--jobs", JOBS, "--require-marks", "--require-pairs"],
                    judge_sim(0), LONG_LIMIT_S, takes_s=seeds / 2)
    else:
        for part in range(BASIC_SEEDS), range(BASIC_SEEDS, seeds):
            yield Suite("sim", f"seeds {part[0]} to {part[-1]}",
                        [sim, "--start", part.start, "--seeds", len(part), "--jobs", JOBS],
                        judge_sim(0), LONG_LIMIT_S, takes_s=len(part) / 2, is_basic=0 in part)
    yield Suite("sim", "clients that mix every pair of features",
                [sim, "--seeds", 1000 if is_long else 30, "--set", "mixed_focus=1", "--jobs", JOBS,
                 "--require-pairs"], judge_sim(0), LONG_LIMIT_S, takes_s=seeds / 5)
    yield Suite("sim", "one sequence explains all commands",
                [sim, "--seeds", 1000 if is_long else 30, "--set", "sequence_focus=1",
                 "--jobs", JOBS], judge_sim(0), LONG_LIMIT_S, takes_s=seeds / 3)
    yield Suite("sim", "marks that one seed does not reach are named",
                [sim, "--seeds", 1, "--require-marks"], judge_unreached)
    yield Suite("sim", "every seed that ever failed", [sim, "--seeds-file", "tests/seeds.txt"],
                judge_sim(0), takes_s=150, is_long_only=True)
    first = (int(ENVIRONMENT["QUORATE_TEST_SEED"]) + 1) * NEW_SEEDS
    new = slices.chosen_range(range(first, first + NEW_SEEDS))
    yield Suite("sim", "new seeds",
                [sim, "--start", new.start, "--seeds", len(new), "--jobs", JOBS], judge_sim(0),
                LONG_LIMIT_S + len(new), is_long_only=True)
    yield from dialect_sim_suites(sim, first)
    if not is_long:
        recent = (f"grep '^[0-9]' tests/seeds.txt | tail -n {RECENT_SEEDS} >build/recent-seeds.txt"
                  f" && {sim} --seeds-file build/recent-seeds.txt")
        yield Suite("sim", f"the last {RECENT_SEEDS} seeds that failed",
                    ["bash", "-c", recent], judge_sim(0), takes_s=20, is_basic=True)
    yield Suite("sim", "every pattern of links of 3 nodes, silent, reset and with failures",
                [sim, "--partitions", "3", "--seeds", 7 * 192, "--jobs", JOBS], judge_sim(0),
                takes_s=50)
    yield Suite("sim", "some patterns of links of 5 nodes whose leader exits",
                [sim, "--partitions", "5", "--start", 2 * 5180 + 4800, "--seeds", 200,
                 "--jobs", JOBS], judge_sim(0), takes_s=10)
    yield Suite("sim", f"{CRASH_STATES_WANTED} crash states of a node, and more",
                [sim, "--crash-states", "--jobs", JOBS, "--limit", 3000 if is_long else 700],
                judge_crash_states, takes_s=30)
    yield Suite("sim", "a dropped acknowledged write is noticed", [sim, "--plant-selftest"],
                judge_sim(1), is_basic=True)
    yield Suite("sim", "what a run is made of cannot see the machine", ["scripts/determinism.sh"],
                judge_exit())
    # How many workers there are must not matter either.
    same = f"{sim} --start 400 --seeds {10 if is_long else 3} --jobs"
    yield Suite("sim", "the same seeds twice give the same hash",
                ["bash", "-c", f"{same} 1 | tail -n 1; {same} 2 | tail -n 1"], judge_same_hash)
    if not is_quick:
        yield Suite("sim", PLANT_SAMPLE,
                    ["scripts/sim_plants.py", "--tap", "--sample", "--no-build", "--seeds", 200,
                     "--jobs", 1], judge_tap)
        count = 30 if is_long else 5
        yield Suite("sim", f"{count} seeds under ASan and UBSan",
                    ["build/debug/quorate-sim", "--start", 2000, "--seeds", count, "--jobs", JOBS],
                    judge_sim(0), needs=[debug])
    for name, command in (
            ("what must not matter leaves the hashes alone",
             ["scripts/sim_determinism.py", "--seeds", 10]),
            ("planted bugs", ["scripts/sim_plants.py", "--tap", "--seeds", 1000]),
            ("planted bugs that crash states must show",
             ["scripts/sim_plants.py", "--tap", "--crash"])):
        # A full sweep of storage faults would pass for a test that hangs on its plant.
        yield Suite("sim", name, ["env", "-u", "QUORATE_FAULTS", *command], judge_tap,
                    LONG_LIMIT_S, is_long_only=True)


def in_own_network(command):
    """Without root it takes a user namespace, whose capabilities the command does not keep."""
    unshare = ["unshare", "--net"]
    if os.geteuid() != 0:
        unshare += ["--map-current-user", "--keep-caps"]
        command = ["setpriv", "--inh-caps=-all", "--ambient-caps=-all", *command]
    return [*unshare, "sh", "-c", 'ip link set lo up && exec "$@"', "sh", *command]


@functools.cache
def has_own_networks():
    """May scripts have ports that nobody else sees?"""
    return shutil.which("unshare") is not None and subprocess.run(
        in_own_network(["true"]), capture_output=True, check=False).returncode == 0


def script_suite(group, path, is_long, previous):
    name = path.relative_to(ROOT / "tests" / group).as_posix()
    head = "\n".join(path.read_text(errors="replace").split("\n")[:20])
    limit = re.search(r"time limit: (\d+) s", head)
    takes = re.search(r"# takes: (\d+) s", head)
    command = [PYTHON if path.suffix == ".py" else "bash", path]
    # At full length, chaos fills the machine. So do guests, whose packages must be fetched.
    alone = "# runs alone: " in head or group == "machines" or group == "chaos" and is_long
    uses_host_network = alone or not has_own_networks()
    limit_s = int(limit.group(1)) if limit else SCRIPT_LIMIT_S
    return Suite(group, name,
                 ["scripts/count_orphans.py",
                  *(command if uses_host_network else in_own_network(command))],
                 judge_tap, 3 * limit_s if is_long else limit_s,
                 Lane.ALONE if alone else Lane.FOREGROUND, int(takes.group(1)) if takes else 10,
                 [previous] if previous_release.is_used_by(path) else [],
                 is_long_only="# long only: " in head or group == "machines",
                 is_basic=f"{group}: {name}" in BASIC_SCRIPTS, uses_host_network=uses_host_network)


def script_suites(group, is_long, previous):
    paths = [path for path in sorted((ROOT / "tests" / group).rglob("*_test.*"))
             if path.suffix in (".py", ".sh")]
    suites = [script_suite(group, path, is_long, previous) for path in paths]
    for path in paths:
        if is_long and path.name in SHARDED_SCRIPTS:
            sharded = script_suite(group, path, is_long, previous)
            sharded.name += " on eight shards"
            sharded.environment["SHARDS"] = "8"
            suites.append(sharded)
    return suites


def skipped(suite: Suite) -> Suite:
    return Suite(suite.group, suite.name,
                 ["echo", f"ok 1 - all its cases # SKIP {LONG_ONLY}"], judge_tap,
                 SCRIPT_LIMIT_S, Lane.FOREGROUND)


def load_results(path: pathlib.Path | None) -> dict:
    return json.loads(path.read_text()) if path is not None and path.exists() else {}


def save_results(suites: list[Suite], path: pathlib.Path) -> None:
    """Builds are left out: the next run may need other targets of them."""
    path.write_text(json.dumps({**load_results(path), **{
        suite.title: {"cases": [dataclasses.asdict(case) for case in suite.cases],
                      "seconds": suite.seconds, "cpu_seconds": suite.cpu_seconds}
        for suite in suites if suite.ended.is_set() and suite.group != "build"}}))


def restore_results(suites: list[Suite], results: dict) -> None:
    """The suites that have a result end with it, without running."""
    for suite in suites:
        if result := results.get(suite.title):
            suite.cases = [Case(**case) for case in result["cases"]]
            suite.seconds, suite.cpu_seconds = result["seconds"], result["cpu_seconds"]
            suite.ended.set()


def suites_of(groups, options):
    """The chosen suites, behind the builds that they need."""
    debug = build("debug")
    release = build("release", lane=Lane.FIRST)
    release_units = build("release", name="release, unit tests")
    previous = previous_release_build()
    makers = {
        "tidy": lambda: tidy_suites(options.quick, options.long),
        "unit": lambda: unit_suites(debug, release_units, options),
        "sim": lambda: sim_suites(options.quick, options.long, debug),
        "e2e": lambda: script_suites("e2e", options.long, previous),
        "dialects": lambda: script_suites("dialects", options.long, previous),
        "chaos": lambda: script_suites("chaos", options.long, previous),
        "machines": lambda: script_suites("machines", options.long, previous),
        "fuzz": lambda: [Suite("fuzz", "every target, 20 s each", ["scripts/fuzz.sh", "--all", 20],
                               judge_tap, LONG_LIMIT_S, Lane.ALONE, is_long_only=options.all)],
        "tsan": lambda: [Suite("tsan", "data races", ["scripts/tsan.sh"], judge_exit(),
                               LONG_LIMIT_S, Lane.ALONE, is_long_only=options.all)],
    }
    suites = [skipped(suite) if suite.is_long_only and not options.long else suite
              for group, maker in makers.items() if group in groups for suite in maker()
              if re.search(options.only, suite.title) and (suite.is_basic or not options.basic)]
    restore_results(suites, load_results(options.results))
    due = [suite for suite in suites if not suite.ended.is_set()]
    if {suite.group for suite in due} - {"unit", "fuzz", "tsan"}:
        release.command += ["quorate", "quorate-sim", "libquorate", "tools"]
    if any(suite.name == PLANT_SAMPLE for suite in due):
        release.command.append("quorate-sim-sample")
    if any(suite.group == "sim" and debug in suite.needs for suite in due):
        debug.command.append("quorate-sim")
    for built in release_units, debug:
        add_unit_programs(due, built)
    for suite in due:
        if options.long and suite.lane is Lane.BACKGROUND:
            suite.limit_s = max(suite.limit_s, LONG_LIMIT_S)  # Other parts run beside it.
    first = [release] if release.command[-1] != release.name else []  # It has targets.
    needed = [built for built in (release_units, debug, previous)
              if any(built in suite.needs for suite in due)]
    return [*first, *needed, *setup_suites(due, options.long), *suites]


def may_start(suite: Suite, running: list[Suite], jobs: int,
              idle: idle_cpu.IdleCpu | None) -> bool:
    """`jobs` suites of a lane run in any case. Without `idle`, no more than that do."""
    if not all(needed.ended.is_set() for needed in suite.needs):
        return False
    if suite.uses_host_network and any(other.uses_host_network for other in running):
        return False
    count = sum(other.lane is suite.lane for other in running)
    return count < jobs or (suite.lane is Lane.FOREGROUND and count < FOREGROUND_JOBS_MAX
                            and idle is not None and idle.has_spare_core())


def run_lanes(runner, suites, jobs_by_lane, idle=None):
    """Runs the suites of these lanes side by side, the longest first."""
    waiting = [suite for suite in sorted(suites, key=lambda suite: -suite.takes_s)
               if suite.lane in jobs_by_lane and not suite.ended.is_set()]
    running = {}
    with concurrent.futures.ThreadPoolExecutor(JOBS + FOREGROUND_JOBS_MAX) as pool:
        try:
            while waiting or running:
                for suite in list(waiting):
                    if may_start(suite, list(running.values()), jobs_by_lane[suite.lane], idle):
                        waiting.remove(suite)
                        running[pool.submit(runner.run, suite)] = suite
                        if idle is not None and suite.lane is Lane.FOREGROUND:
                            idle.restart()
                assert running, f"{waiting[0].title} needs a build that is not part of the run"
                for job in concurrent.futures.wait(running, POLL_S, "FIRST_COMPLETED").done:
                    del running[job]
                    job.result()
        except KeyboardInterrupt:
            runner.stop()  # Here, because leaving the pool waits for its suites.
            raise


def run_all(runner, suites, idle=None):
    run_lanes(runner, suites, {Lane.FIRST: JOBS})
    if not any(suite.has_failed for suite in suites if suite.lane is Lane.FIRST):
        run_lanes(runner, suites, {Lane.BACKGROUND: JOBS, Lane.FOREGROUND: FOREGROUND_JOBS}, idle)
        run_lanes(runner, suites, {Lane.ALONE: 1})


def cause_of(case: Case) -> list[str]:
    lines = [case.why, *case.diagnostics] if case.why else case.diagnostics
    if len(lines) <= 2 * SUMMARY_END_LINES:
        return lines
    messages = [line for line in lines[SUMMARY_END_LINES:-SUMMARY_END_LINES]
                if EXCEPTION_LINE.match(line)]
    return [*lines[:SUMMARY_END_LINES], "...", *messages[:SUMMARY_END_LINES],
            *lines[-SUMMARY_END_LINES:]]


def print_skips(suites: list[Suite]) -> None:
    skips = [(suite, case) for suite in suites for case in suite.cases if case.status == "skipped"]
    unable = [(suite, case) for suite, case in skips if case.why != LONG_ONLY]
    if skips:
        print(f"\nskipped: {len(skips) - len(unable)} left to the long run, "
              f"{len(unable)} could not run")
    for suite, case in unable:
        print(f"could not run: {suite.group}: {suite.name}: {case.name}: {case.why}")


def summary(suites, seconds):
    print("\nseconds      CPU  cases  suite")
    for suite in sorted(suites, key=lambda suite: -suite.seconds):
        if suite.seconds >= 1:
            print(f"{suite.seconds:7.1f}  {suite.cpu_seconds:7.1f}  {len(suite.cases):5}  "
                  f"{suite.group}: {suite.name}")
    print("\nseconds      CPU  cases  group (suites overlap, so seconds do not add up)")
    for group in dict.fromkeys(suite.group for suite in suites):
        own = [suite for suite in suites if suite.group == group]
        print(f"{sum(suite.seconds for suite in own):7.1f}  "
              f"{sum(suite.cpu_seconds for suite in own):7.1f}  "
              f"{sum(len(suite.cases) for suite in own):5}  {group}")
    print(f"{seconds:7.1f}  {sum(suite.cpu_seconds for suite in suites):7.1f}  "
          f"{sum(len(suite.cases) for suite in suites):5}  the whole run")
    print_skips(suites)
    # Once more and last, where it is seen when only the end of the output is.
    for suite in suites:
        for case in suite.cases:
            if case.status == "failed":
                print(f"failed: {suite.group}: {suite.name}: {case.name}")
                for line in cause_of(case):
                    print(f"     | {line:.300}")
    cases = [case for suite in suites for case in suite.cases]
    count = {status: sum(case.status == status for case in cases)
             for status in ("passed", "failed", "skipped")}
    line = f"{count['passed']} passed, {count['failed']} failed"
    if count["skipped"]:
        line += f", {count['skipped']} skipped"
    print(line, flush=True)
    return 1 if count["failed"] or not count["passed"] else 0


def parse(arguments):
    parser = argparse.ArgumentParser(add_help=True, usage=__doc__)
    parser.add_argument("--all", action="store_true")
    parser.add_argument("--basic", action="store_true")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--long", action="store_true",
                        default=os.environ.get("QUORATE_LONG") == "1")
    every_group = ["tidy", "unit", "sim", "e2e", "dialects", "chaos", "machines", "fuzz", "tsan"]
    parser.add_argument("--suite", action="append", default=[], choices=every_group)
    parser.add_argument("--only", default="")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--results", type=pathlib.Path)
    options = parser.parse_args(arguments)
    if options.suite:
        groups = set(options.suite)
    elif options.quick:
        groups = {"tidy", "unit", "sim"}
    elif options.long or options.all or options.basic:
        groups = set(every_group)
    else:
        parser.error("one of --basic, --quick, --all, --long, --suite")
    return options, groups


def choose_environment(is_long):
    """How much the tests do, and the seed of their random choices. The caller's variables win."""
    seed = os.environ.get("QUORATE_TEST_SEED", str(random.randrange(1 << 31) if is_long else 0))
    chosen = {"QUORATE_TEST_SEED": seed, "QUORATE_FAULTS_TURN": seed, "PYTHONHASHSEED": seed,
              **(LONG_ENVIRONMENT if is_long else SHORT_ENVIRONMENT)}
    ENVIRONMENT.update({name: os.environ.get(name, value) for name, value in chosen.items()})


def main(arguments):
    options, groups = parse(arguments)
    choose_environment(options.long)
    suites = suites_of(groups, options)
    if options.list:
        for suite in suites:
            print(f"{suite.group}: {suite.name} ({suite.lane.name.lower()})")
        return 0
    LOGS.mkdir(parents=True, exist_ok=True)
    deadline = os.environ.get("QUORATE_TEST_DEADLINE")
    runner = Runner(float(deadline) if deadline else None)
    print(f"QUORATE_TEST_SEED={ENVIRONMENT['QUORATE_TEST_SEED']}", flush=True)
    # Suites run in sessions of their own, so they must be stopped from here.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    began = time.monotonic()
    try:
        # The parts of the long run share the machine, and each would take its idle time.
        run_all(runner, suites, None if options.long else idle_cpu.IdleCpu())
        if options.results is not None:
            save_results(suites, options.results)
    except KeyboardInterrupt:
        runner.stop()
        print("interrupted")
        suites.append(Suite("run", "interrupted", [], None, cases=[Case("interrupted", "failed")]))
    return summary(suites, time.monotonic() - began)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
