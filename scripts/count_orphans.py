#!/usr/bin/python3
"""Runs a command and reaps the processes it orphans, so that their CPU time counts as its own.

usage: scripts/count_orphans.py COMMAND...

The nodes of a cluster that a test kills as a group would otherwise be reaped by init, and
run_tests.py would not see what they cost. Ends as the command did.
"""
import contextlib
import ctypes
import os
import signal
import subprocess
import sys
import time

PR_SET_CHILD_SUBREAPER = 36
# Orphans die with their parent, but need a moment. What is left then, the runner ends.
LINGER_S = 0.5


def reap_until(pid: int) -> int:
    while True:
        ended, status = os.wait()
        if ended == pid:
            return os.waitstatus_to_exitcode(status)


def reap_the_rest() -> None:
    end = time.monotonic() + LINGER_S
    with contextlib.suppress(ChildProcessError):
        while time.monotonic() < end:
            if os.waitpid(-1, os.WNOHANG)[0] == 0:
                time.sleep(0.01)


def main(command: list[str]) -> int:
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    # The runner signals the whole group; stay until the command has cleaned up.
    signal.signal(signal.SIGTERM, lambda number, frame: None)
    child = subprocess.Popen(command)
    code = reap_until(child.pid)
    reap_the_rest()
    if code < 0:
        if -code != signal.SIGKILL:
            signal.signal(-code, signal.SIG_DFL)
        os.kill(os.getpid(), -code)
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
