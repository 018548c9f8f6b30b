#!/usr/bin/python3
"""Shows that run_tests.py counts what must count as failed. TAP output."""
import contextlib
import io
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
from unittest import mock

import idle_cpu
import run_tests
import slices
import unit_programs
from run_tests import (Lane, Runner, Suite, judge_exit, judge_same_hash, judge_sim, judge_tap,
                       judge_unreached)

SIM_LINE = "seeds=2 hours=0.1 ops=9 faults=3 violations=%d undecided=%d hash=ab"
UNREACHED = "echo VIOLATION checker=marks; echo '  mark A: a'; echo '  fault b: in 0'"


def counts(script, judge=judge_tap, limit_s=20.0, deadline=None):
    """Runs a shell script as a suite and returns (passed, failed, skipped)."""
    runner = Runner(deadline)
    runner.show = lambda suite: None
    suite = Suite("self", f"test-{os.getpid()}", ["scripts/count_orphans.py", "bash", "-c", script],
                  judge, limit_s, Lane.FOREGROUND)
    runner.run(suite)
    return tuple(sum(case.status == status for case in suite.cases)
                 for status in ("passed", "failed", "skipped"))


def is_alive(marker):
    """Whether a process with this word in its command line is still there."""
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if marker.encode() in path.read_bytes():
                return True
        except OSError:
            continue
    return False


def leftovers_are_ended(script, limit_s):
    seconds = f"98765.{os.getpid()}{int(limit_s)}"
    result = counts(script.replace("SECONDS", seconds), limit_s=limit_s)
    for _ in range(50):
        if not is_alive(seconds):
            return result
        time.sleep(0.1)
    return "still running"


def shell_suite(name, script, **how):
    return Suite("self", name, ["bash", "-c", script], judge_exit(), **how)


def outcomes(*suites, idle=None):
    """Runs them as a whole run would: the status of each, "" for one that was left out."""
    runner = Runner(None)
    runner.show = lambda suite: None
    run_tests.run_all(runner, suites, idle)
    return [suite.cases[0].status if suite.cases else "" for suite in suites]


def after_build(script):
    marker = run_tests.LOGS / "built"
    marker.unlink(missing_ok=True)
    build = shell_suite("build", f"sleep 0.2; touch {marker}; {script}")
    return outcomes(build, shell_suite("user", f"test -e {marker}", needs=[build],
                                       lane=Lane.FOREGROUND))


def cpu_of_orphan_counts():
    """The orphan computes for 0.3 s; `cat` ends when it does."""
    burn = f"{sys.executable} -c 'import time\nwhile time.process_time() < 0.3: pass'"
    suite = Suite("self", "orphan", ["scripts/count_orphans.py", "bash", "-c", f"({burn} &) | cat"],
                  judge_exit(), lane=Lane.FOREGROUND)
    outcomes(suite)
    return suite.cpu_seconds >= 0.3


def skipped_of(mode):
    """Which of a long-only script, a long-only step and a short script the mode skips."""
    options, groups = run_tests.parse([mode, "--only", "image_test|data races|shell_test"])
    options.long = mode == "--long"  # The long run sets QUORATE_LONG for this script too.
    run_tests.choose_environment(options.long)
    return [suite.name for suite in run_tests.suites_of(groups, options)
            if "SKIP" in str(suite.command)]


def chosen(*arguments):
    """The suites of a short run with these arguments, by title."""
    options, groups = run_tests.parse(map(str, arguments))
    options.long = False
    for name in run_tests.LONG_ENVIRONMENT:  # The long run sets them for this script too.
        run_tests.ENVIRONMENT[name] = ""
    run_tests.choose_environment(False)
    suites = run_tests.suites_of(groups, options)
    by_title = {suite.title: suite for suite in suites}
    assert len(by_title) == len(suites), "two suites have one title"
    return by_title


def basic_run_is_small():
    """Its builds, whether it has all its scripts and unit tests, and what the full run lacks."""
    basic = chosen("--basic")
    units = {suite.command[1] for suite in basic.values() if suite.group == "unit"}
    return ([title for title in basic if title.startswith("build: ")],
            set(run_tests.BASIC_SCRIPTS) <= set(basic), units == set(unit_programs.sources()),
            set(basic) - set(chosen("--all")))


def programs_of(pattern):
    suites = chosen("--suite", "unit", "--only", pattern)
    return suites["build: debug"].command[2:]


def second_run_of_ci():
    """What `--all` runs after `--basic`: the suites that it repeats, and those that it loses."""
    path = run_tests.LOGS / "ci.json"
    basic = chosen("--basic")
    for suite in basic.values():
        suite.cases = run_tests.one_case(suite, True)
        suite.ended.set()
    run_tests.save_results(basic.values(), path)
    due = {title for title, suite in chosen("--all", "--results", path).items() if not suite.cases}
    return due & set(basic), set(chosen("--all")) - due - set(basic)


def counts_of_two_runs():
    """The last line of the second run, and how often a suite of both has run."""
    path, marks = run_tests.LOGS / "two.json", run_tests.LOGS / "marks"

    def suites():
        return [shell_suite("a [its summary]", f"echo >>{marks}"), shell_suite("b", "false")]
    first, second = suites(), [*suites(), shell_suite("c", "true")]
    outcomes(*first)
    run_tests.save_results(first, path)
    run_tests.restore_results(second, run_tests.load_results(path))
    outcomes(*second)
    with contextlib.redirect_stdout(io.StringIO()) as output:
        code = run_tests.summary(second, 0)
    return output.getvalue().splitlines()[-1], code, marks.read_text().count("\n")


def end_of_ci(test, test_all):
    """The last line and the exit code of .ci/run, if these are the recipes of its targets."""
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory)
        shutil.copytree(run_tests.ROOT / ".ci", root / ".ci")
        (root / "Makefile").write_text(f"test:\n\t@{test}\ntest-all:\n\t@{test_all}\n")
        done = subprocess.run([root / ".ci" / "run"], capture_output=True, text=True, timeout=60,
                              env={"PATH": os.environ["PATH"]}, check=False)
    return done.stdout.splitlines()[-1], done.returncode


class FixedIdle:
    def __init__(self, is_idle):
        self.has_spare_core = lambda: is_idle
        self.restart = lambda: None


def most_at_once(idle, **how):
    """How many of eight suites the scheduler starts before any of them ends."""
    running = []
    for _ in range(8):
        suite = shell_suite("a", "true", **{"lane": Lane.FOREGROUND, **how})
        if run_tests.may_start(suite, running, run_tests.FOREGROUND_JOBS, idle):
            running.append(suite)
    return len(running)


def spare_cores(*samples):
    """The answers at these readings of the clock and of the idle time."""
    now = [0, 0]
    idle = idle_cpu.IdleCpu(lambda: now[1], lambda: now[0])
    answers = []
    for now[:] in samples:
        answers.append(idle.has_spare_core())
    return answers


def passes_waiting_suites():
    """The build ends only once a suite has run that is behind those which wait for it."""
    marker = run_tests.LOGS / "passed"
    build = shell_suite("build", f"until test -e {marker}; do sleep 0.05; done", limit_s=60)
    waiting = [shell_suite(f"user {i}", "true", needs=[build], lane=Lane.FOREGROUND, takes_s=9)
               for i in range(4)]
    return outcomes(build, *waiting, shell_suite("other", f"touch {marker}", lane=Lane.FOREGROUND))


def five_run_together():
    """Each ends only once all have started."""
    folder = run_tests.LOGS / "together"
    folder.mkdir()
    script = f"touch {folder}/$$; until [ $(ls {folder} | wc -l) = 5 ]; do sleep 0.05; done"
    return outcomes(*(shell_suite(f"a{i}", script, lane=Lane.FOREGROUND, limit_s=60)
                      for i in range(5)), idle=FixedIdle(True))


def log_of_slice(value):
    with mock.patch.dict(os.environ, {slices.VARIABLE: value}):
        return shell_suite("a", "true").log.name


def builds_needed_by(*titles):
    suites = chosen("--all")
    return [[build.name for build in suites[title].needs] for title in titles]


def end_of_summary(script):
    """The summary of a run of this TAP script, from its first failed case on."""
    suite = Suite("self", "tap", ["bash", "-c", script], judge_tap)
    outcomes(suite)
    with contextlib.redirect_stdout(io.StringIO()) as output:
        run_tests.summary([suite], 0)
    return output.getvalue().partition("the whole run\n")[2].splitlines()


def counts_after_unfinished_line():
    script = ("import os, harness\n"
              "harness.case('a')(lambda: os.write(2, b'unfinished'))\n"
              "harness.main()")
    return counts(f'cd tests/e2e; QUORATE_BIN=/bin/true {sys.executable} -c "{script}"')


CASES = [
    ("a process test's result counts after an unfinished line of other output",
     counts_after_unfinished_line, (1, 0, 0)),
    ("the summary ends with why each case failed",
     lambda: end_of_summary("echo not ok 1 - a; echo '# cause'; echo ok 2 - b; echo '# 6 s'"),
     ["failed: self: tap: a", "     | # cause", "1 passed, 1 failed"]),
    ("the summary says how a suite ended that reported no failure",
     lambda: end_of_summary("echo ok 1 - a; exit 3")[1], "     | exit code 3"),
    ("the summary keeps both ends of a long cause",
     lambda: [line.split()[-1] for line in end_of_summary("echo not ok; seq -f '# %g' 50")[1:-1]],
     [*map(str, range(1, 11)), "...", *map(str, range(41, 51))]),
    ("the summary keeps the message of an exception from the middle of a long cause",
     lambda: end_of_summary("echo not ok; seq -f '# %g' 20; echo '# harness.Failure: why'; "
                            "seq -f '# %g' 20")[12], "     | # harness.Failure: why"),
    ("the summary tells cases left to the long run from those that could not run",
     lambda: end_of_summary("echo 'ok 1 - a # SKIP no root'; "
                            "echo 'ok 2 - b # SKIP only in the long run'")[-3:-1],
     ["skipped: 1 left to the long run, 1 could not run", "could not run: self: tap: a: no root"]),
    ("a suite waits for the build that it needs", lambda: after_build("true"), ["passed"] * 2),
    ("a suite whose build failed has failed", lambda: after_build("false"), ["failed"] * 2),
    ("a suite that waits for a build keeps no other waiting", passes_waiting_suites,
     ["passed"] * 6),
    ("only scripts that run the previous release wait for it",
     lambda: builds_needed_by("e2e: upgrade/upgrade_test.py",
                              "e2e: upgrade/upgrade_replicas_test.py",
                              "e2e: upgrade/fixtures_test.py", "e2e: tools/shell_test.py"),
     [["previous release"], ["previous release"], [], []]),
    ("more scripts start only while a core is idle, and up to a limit",
     lambda: [most_at_once(idle) for idle in (None, FixedIdle(False), FixedIdle(True))], [3, 3, 5]),
    ("the additional scripts run beside the others", five_run_together, ["passed"] * 5),
    ("idle time starts no more of other lanes",
     lambda: most_at_once(FixedIdle(True), lane=Lane.ALONE), 3),
    ("scripts on the machine's own network run one at a time",
     lambda: most_at_once(FixedIdle(True), uses_host_network=True), 1),
    ("a core is spare once for each whole window in which it was idle",
     lambda: spare_cores((1, 2), (3, 3), (3.5, 4), (6, 5.9), (9, 9)),
     [False, True, False, False, True]),
    ("the machine's idle time can be read", lambda: idle_cpu.idle_seconds() >= 0, True),
    ("the basic run has all unit tests, one kind of build, and is part of the full run",
     basic_run_is_small, (["build: release", "build: release, unit tests"], True, True, set())),
    ("one unit test is linked alone", lambda: programs_of("wire_http$"), ["test_wire_http"]),
    ("many unit tests share the programs of their layers, unless they replace functions",
     lambda: programs_of("unit_base_|fuzz_session$"), ["test_fuzz_session", "tests_base"]),
    ("after the basic run, the full run repeats only the release build and loses nothing",
     second_run_of_ci, ({"build: release"}, set())),
    ("a second run counts the results of the first, failures too, without repeating them",
     counts_of_two_runs, ("2 passed, 1 failed", 1, 1)),
    ("CI passes the results of its first run to the second, and ends with that one's line",
     lambda: end_of_ci("echo 7 >$(RESULTS); echo 7 passed, 0 failed",
                       "echo $$(($$(cat $(RESULTS)) + 2)) passed, 0 failed, 1 skipped"),
     ("9 passed, 0 failed, 1 skipped", 0)),
    ("CI goes on after a failed case, and fails",
     lambda: end_of_ci("echo 1 passed, 2 failed; false", "echo 5 passed, 2 failed; false"),
     ("5 passed, 2 failed", 1)),
    ("CI counts a failure if either run ends without its line, or both do",
     lambda: [end_of_ci("false", "echo 5 passed, 0 failed"),
              end_of_ci("echo 1 passed, 0 failed", "echo no packages"),
              end_of_ci("false", "false")],
     [("5 passed, 1 failed", 1), ("1 passed, 1 failed", 1), ("0 passed, 1 failed, 0 skipped", 1)]),
    ("nothing runs after a failed set-up",
     lambda: outcomes(shell_suite("a", "false", lane=Lane.FIRST), shell_suite("b", "true")),
     ["failed", ""]),
    ("background suites run at the lowest priority",
     lambda: outcomes(shell_suite("a", "test $(nice) = 19")), ["passed"]),
    ("the CPU time of an orphan counts", cpu_of_orphan_counts, True),
    ("a long-only suite runs in the long run, and is skipped otherwise",
     lambda: (skipped_of("--all"), skipped_of("--long")), (["image_test.py", "data races"], [])),
    ("cases of a clean run are counted",
     lambda: counts("echo 1..2; echo ok 1 - a; echo ok 2 - b"), (2, 0, 0)),
    ("a failed case is counted",
     lambda: counts("echo 1..2; echo ok 1 - a; echo not ok 2 - b; exit 1"), (1, 1, 0)),
    ("a skipped case is told apart, whichever way it is spelt",
     lambda: counts("echo 1..2; echo 'ok 1 - a # SKIP no root'; echo 'not ok 2 # SKIP'"),
     (0, 0, 2)),
    ("slices of one suite have logs of their own",
     lambda: [log_of_slice(value) for value in ("1/1", "1/2", "2/2")],
     ["self-a.log", "self-a-1.log", "self-a-2.log"]),
    ("cases missing after an abort have failed",
     lambda: counts("echo 1..3; echo ok 1 - a; kill -ABRT $$"), (1, 2, 0)),
    ("an exit code without a failed case is a failure",
     lambda: counts("echo 1..1; echo ok 1 - a; exit 3"), (1, 1, 0)),
    ("more cases than planned are a failure",
     lambda: counts("echo 1..1; echo ok 1 - a; echo ok 2 - b"), (2, 1, 0)),
    ("a suite that says nothing has failed", lambda: counts("true"), (0, 1, 0)),
    ("a time limit fails what was not reported",
     lambda: counts("echo 1..2; echo ok 1 - a; sleep 60", limit_s=0.5), (1, 1, 0)),
    ("what a suite leaves running is ended",
     lambda: leftovers_are_ended("sleep SECONDS & echo ok 1 - a", 10), (1, 0, 0)),
    ("what runs at the time limit is ended, children too",
     lambda: leftovers_are_ended("trap '' TERM; sleep SECONDS & echo ok 1 - a; wait", 1),
     (1, 1, 0)),
    ("past the deadline nothing is run and it counts as failed",
     lambda: counts("echo ok 1 - a", deadline=time.time() - 1), (0, 1, 0)),
    ("an exit code other than the wanted one fails",
     lambda: counts("exit 0", judge_exit(1)), (0, 1, 0)),
    ("a clean simulation passes",
     lambda: counts(f"echo {SIM_LINE % (0, 0)}", judge_sim(0)), (1, 0, 0)),
    ("a simulation with violations fails even if it exits 0",
     lambda: counts(f"echo {SIM_LINE % (1, 0)}", judge_sim(0)), (0, 1, 0)),
    ("a simulation that leaves a key undecided fails",
     lambda: counts(f"echo {SIM_LINE % (0, 1)}", judge_sim(0)), (0, 1, 0)),
    ("a simulation without its summary fails",
     lambda: counts("echo fine", judge_sim(0)), (0, 1, 0)),
    ("two different hashes of one seed fail",
     lambda: counts(f"echo {SIM_LINE % (0, 0)}; echo {SIM_LINE % (0, 0)}c", judge_same_hash),
     (0, 1, 0)),
    ("a campaign that reaches too little and says what passes for it",
     lambda: counts(f"{UNREACHED}; exit 1", judge_unreached), (1, 0, 0)),
    ("a campaign that reaches too little and exits 0 fails",
     lambda: counts(UNREACHED, judge_unreached), (0, 1, 0)),
    ("a campaign that fails for another reason is not taken for one",
     lambda: counts("echo VIOLATION seed=1 checker=start; exit 1", judge_unreached), (0, 1, 0)),
]


def main():
    failed = 0
    print(f"1..{len(CASES)}")
    with tempfile.TemporaryDirectory() as directory:
        run_tests.LOGS = pathlib.Path(directory)
        for number, (name, act, wanted) in enumerate(CASES, 1):
            found = act()
            if found != wanted:
                failed += 1
                print(f"# wanted {wanted}, found {found}")
            print(f"{'ok' if found == wanted else 'not ok'} {number} - runner: {name}", flush=True)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
