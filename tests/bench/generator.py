"""Runs the load generator (loadgen.c), and reads its figures. Needs tests/e2e on the path."""
import collections
import json
import os
import pathlib
import shutil
import signal
import tempfile

from harness import QUORATE, Process, expect

TOOLS = pathlib.Path(QUORATE).parent / "tools"
LOADGEN = TOOLS / "loadgen"
OWN_PROGRAMS = {"http": "http_load", "ring": "ring_load", "client": "client_load"}  # By protocol.


class Load:
    """A load under way, as a context. `flags` are those of `quorate bench`; with `commands`, a
    request is that template of template_load.c or http_load.c. `login` has QUORATE_USER and
    QUORATE_PASSWORD."""

    def __init__(self, ports, protocol="resp", commands=None, login=None, **flags):
        words = [f"--{name.replace('_', '-')}={'true' if value is True else value}"
                 for name, value in flags.items()]
        program = [TOOLS / "template_load", commands] if commands else [LOADGEN, protocol]
        if protocol in OWN_PROGRAMS:
            program = [TOOLS / OWN_PROGRAMS[protocol], *filter(None, [commands])]
        nodes = ",".join(f"127.0.0.1:{port}" for port in ports)
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="quorate-load-"))
        self.process = Process([*program, "--nodes", nodes, "-o", "json", *words], self.directory,
                               env=login)
        self.intervals = []

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        if self.process.is_running():
            self.process.kill()
        shutil.rmtree(self.directory)

    def figures(self, tolerance=0):
        """Waits for the end, which the generator's own timeout bounds. Fails when more than the
        share `tolerance` of the requests were refused, found no key or were never sent."""
        _, status, usage = os.wait4(self.process.pid, 0)
        self.process.child.returncode = os.waitstatus_to_exitcode(status)
        *self.intervals, figures = map(json.loads, self.process.stdout().splitlines() or ["{}"])
        said = self.process.stderr().strip()
        expect(figures.get("all_operations"), said or "no request was answered")
        bad = figures["errors"] + figures["misses"] + figures["unsent"]
        expect(bad <= tolerance * figures["all_operations"], said or f"{bad} reads found no key")
        del figures["histogram"]
        return {**figures, "client_cpu_s": usage.ru_utime + usage.ru_stime}

    def has_ended(self):
        """Leaves its exit status for `figures`."""
        return bool(os.waitid(os.P_PID, self.process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT))

    def interrupt(self):
        os.kill(self.process.pid, signal.SIGINT)


def run_load(ports, protocol="resp", tolerance=0, **flags):
    with Load(ports, protocol, **flags) as load:
        return load.figures(tolerance)


def quantile_us(intervals, share):
    """Of all requests of these intervals together."""
    counts = collections.Counter()
    for interval in intervals:
        counts.update(dict(interval["histogram"]))
    left = share * counts.total()
    for took_us in sorted(counts):
        left -= counts[took_us]
        if left <= 0:
            return took_us
    return None
