"""The driver of the seeded random tests of the dialects.

    def scenario(run):
        for node in run.start_order(range(4)):
            start(node)
        run.log("kill", run.random.choice(nodes))

    @case("seeded starts, kills and restarts agree with the model")
    def seeded():
        run_seeds(scenario, short=2)

Each seed runs in a forked process. The servers and directories that it gets from the harness end
with it. A seed fails by any exception, or when a server's log shows a failed check; its event log
and the end of each server's log are then printed. A seed fixes the random choices, not the timing.

QUORATE_LONG=1         50 seeds and start gaps of 0 to 5 s, instead of a few seeds and short gaps
QUORATE_TEST_SEED=N    the first seed
QUORATE_TEST_SEEDS=N   the number of seeds
QUORATE_TEST_JOBS=N    the number of seeds that run side by side
QUORATE_TEST_REPLAY=N  only seed N, with its event log printed as it runs; or `--seed N`
"""
import multiprocessing
import multiprocessing.connection
import os
import pathlib
import random
import sys
import time
import traceback

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

import harness  # noqa: E402

LONG_SEEDS = 50
GAP_MAX_S = 5.0 if harness.LONG else 0.5
SEED_LIMIT_S = 280
JOBS_MAX = 16
FIRST_PORT = 11000
PORTS_PER_JOB = 500
PORTS_PER_BLOCK = 100
PEER_PORT_OFFSET = 10000
SERVER_LOG_LINES = 15


def _seed_to_replay():
    """Takes `--seed N` off the command line, where the harness looks for names of cases."""
    if "--seed" not in sys.argv:
        text = os.environ.get("QUORATE_TEST_REPLAY")
    else:
        at = sys.argv.index("--seed")
        text = "".join(sys.argv[at + 1:at + 2])
        del sys.argv[at:at + 2]
    if text is not None and not text.isdecimal():
        sys.exit(f"the seed to replay must be a number, not {text!r}")
    return None if text is None else int(text)


REPLAY = _seed_to_replay()


class Run:
    """One seed: its random choices and its event log."""

    def __init__(self, seed, job, events_path):
        self.seed = seed
        self.random = random.Random(seed)
        self._job = job
        self._events_path = events_path
        self._began = time.monotonic()

    def log(self, *words):
        line = f"{time.monotonic() - self._began:7.3f} {' '.join(map(str, words))}"
        with open(self._events_path, "a", errors="backslashreplace") as events:
            events.write(line + "\n")
        if REPLAY is not None:
            harness.note(line)

    def gap(self):
        """Sleeps for a start gap: none for a third of the calls, else up to GAP_MAX_S."""
        seconds = max(0.0, self.random.uniform(-0.5, 1.0)) * GAP_MAX_S
        if seconds > 0:
            self.log(f"gap of {seconds:.2f} s")
            time.sleep(seconds)

    def start_order(self, nodes):
        """Yields the nodes in a random order, with a start gap between one and the next."""
        nodes = list(nodes)
        self.random.shuffle(nodes)
        for index, node in enumerate(nodes):
            if index > 0:
                self.gap()
            yield node

    def base_port(self):
        """A port P such that P to P + 99, and those 10,000 higher, are free on 127.0.0.1 and are
        not given to a seed that runs beside this one."""
        first = FIRST_PORT + self._job * PORTS_PER_JOB
        for base in range(first, first + PORTS_PER_JOB, PORTS_PER_BLOCK):
            if all(harness.is_free(port + offset) for port in range(base, base + PORTS_PER_BLOCK)
                   for offset in (0, PEER_PORT_OFFSET)):
                return base
        raise AssertionError(f"no free block of ports from {first}")


def _server_logs():
    paths = dict.fromkeys(path for process in harness._processes for path in process.logs())
    return "".join(
        f"--- {path.parent.name}/{path.name}\n"
        + "".join(path.read_text(errors="replace").splitlines(True)[-SERVER_LOG_LINES:])
        for path in paths if path.exists())


def _run_seed(scenario, seed, job, events_path):
    """The body of the forked process."""
    harness._die_with_parent()
    harness._processes.clear()  # Those belong to the parent.
    harness._directories.clear()
    random.seed(seed)
    run = Run(seed, job, events_path)
    try:
        scenario(run)
        harness._expect_no_crash()
    except Exception:  # Every kind of failure is reported with the events that led to it.
        run.log(f"failed\n{traceback.format_exc()}{_server_logs()}")
        sys.exit(1)
    finally:
        harness._stop_everything()


def run_seeds(scenario, short=2, jobs=2):
    """Calls `scenario(run)` for each seed: `short` seeds in a short run, `jobs` at a time. Raises
    after the last one if any failed."""
    count = int(os.environ.get("QUORATE_TEST_SEEDS", LONG_SEEDS if harness.LONG else short))
    jobs = max(1, min(int(os.environ.get("QUORATE_TEST_JOBS", jobs)), JOBS_MAX))
    seeds = [REPLAY] if REPLAY is not None else list(range(harness.SEED, harness.SEED + count))
    directory = harness.new_directory()
    waiting = seeds[::-1]
    running = {}  # job -> (process, seed, deadline)
    failed = []
    while waiting or running:
        for job in range(jobs):
            if waiting and job not in running:
                seed = waiting.pop()
                (directory / str(seed)).touch()
                process = multiprocessing.get_context("fork").Process(
                    target=_run_seed, args=(scenario, seed, job, directory / str(seed)))
                process.start()
                running[job] = (process, seed, time.monotonic() + SEED_LIMIT_S)
        multiprocessing.connection.wait([entry[0].sentinel for entry in running.values()], 1)
        for job, (process, seed, deadline) in list(running.items()):
            if process.is_alive():
                if time.monotonic() < deadline:
                    continue
                harness.note(f"seed {seed} did not end within {SEED_LIMIT_S} s")
                process.terminate()
            process.join()
            del running[job]
            if process.exitcode != 0:
                failed.append(seed)
                if REPLAY is None:
                    harness.note(f"seed {seed}:\n{(directory / str(seed)).read_text()}")
    harness.note(f"{len(seeds) - len(failed)} of {len(seeds)} seeds are clean")
    harness.expect(not failed, lambda: (
        f"seeds {sorted(failed)} failed; replay one with "
        f"{'QUORATE_LONG=1 ' if harness.LONG else ''}{sys.argv[0]} --seed {min(failed)}"))
