"""`quorate shell` at a pseudo-terminal."""
import os
import pty
import select
import time

from harness import QUORATE, expect, wait_until


class Terminal:
    """Types, and reads what appears until a prompt does."""

    def __init__(self, home, *words, typed_ahead=b""):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            if typed_ahead:
                select.select([0], [], [], 20)
            os.execve(QUORATE, [QUORATE, "shell", *map(str, words)],
                      {"HOME": str(home), "TERM": "xterm", "PATH": "/usr/bin:/bin",
                       "LC_ALL": "C.UTF-8"})
        if typed_ahead:
            os.write(self.fd, typed_ahead)
        else:
            self.until("> ")

    def until(self, end):
        shown = ""
        deadline = time.monotonic() + 20
        while not shown.endswith(end):
            expect(time.monotonic() < deadline, f"no {end!r} after {shown!r}")
            if select.select([self.fd], [], [], 0.2)[0]:
                shown += os.read(self.fd, 65536).decode()
        return shown.replace("\r\n", "\n")

    def type(self, text, end="> "):
        os.write(self.fd, text.encode())
        return self.until(end)

    def close(self):
        os.write(self.fd, b"\x04")
        return self.exit_code()

    def exit_code(self):
        def has_ended():
            pid, status = os.waitpid(self.pid, os.WNOHANG)
            return pid and [os.waitstatus_to_exitcode(status)]
        return wait_until(has_ended, 20, "the shell ends")[0]
