#!/usr/bin/python3
"""`quorate top`: at a terminal that is drawn on, resized and given back; and once, for scripts."""
import fcntl
import json
import os
import pty
import re
import select
import signal
import struct
import termios
import threading
import time

import e2e_path  # noqa: F401
from harness import QUORATE, Dev, Resp, case, contains, equal, expect, main, run

dev = Dev(3, options=["--no-restart", "--", "--prefer-leader-ms", "0"])
BEGIN, END = "\x1b[?1049h", "\x1b[?1049l"
CONTROL = re.compile(r"\x1b\[[?\d;]*[a-zA-Z]")


class Terminal:
    """A terminal of some size that `quorate top` runs at."""

    def __init__(self, columns=100, lines=30, node=1):
        self.fd, self.inner = pty.openpty()
        self.resize(columns, lines)
        self.modes = termios.tcgetattr(self.inner)
        self.shown = ""
        self.pid = os.fork()
        if self.pid == 0:
            os.setsid()
            fcntl.ioctl(self.inner, termios.TIOCSCTTY, 0)
            for fd in range(3):
                os.dup2(self.inner, fd)
            os.execve(QUORATE, [QUORATE, "top", "--http", f"127.0.0.1:{dev.http(node)}",
                                "--every-ms", "300"], {"TERM": "xterm"})

    def resize(self, columns, lines):
        fcntl.ioctl(self.inner, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))

    def read(self, limit_s):
        if select.select([self.fd], [], [], limit_s)[0]:
            self.shown += os.read(self.fd, 65536).decode()

    def screen(self):
        """Lines of the newest picture that is complete."""
        return CONTROL.sub("", self.shown.split("\x1b[H")[-2]).replace("\r", "").split("\n")

    def until(self, text, limit_s=20):
        """The first picture from now on that has it."""
        self.shown = ""
        deadline = time.monotonic() + limit_s
        while time.monotonic() < deadline:
            self.read(0.1)
            if self.shown.count("\x1b[H") > 1 and text in "\n".join(self.screen()):
                return self.screen()
        raise AssertionError(f"no {text!r} in {self.shown[-3000:]!r}")

    def type(self, text):
        os.write(self.fd, text.encode())

    def ended(self):
        """The exit code; the terminal is as it was."""
        deadline = time.monotonic() + 10
        done = (0, 0)
        while done[0] == 0 and time.monotonic() < deadline:
            self.read(0.05)
            done = os.waitpid(self.pid, os.WNOHANG)
        expect(done[0] != 0, "it does not end")
        self.read(0)
        expect(self.shown.endswith(END), repr(self.shown[-100:]))
        equal(termios.tcgetattr(self.inner), self.modes)
        return os.waitstatus_to_exitcode(done[1])


def top(*words, code=0):
    got, out, err = run([QUORATE, "top", "--http", f"127.0.0.1:{dev.http(1)}", *words])
    equal(got, code, out + err)
    return out


@case("once it tells what happens within a second, in every form")
def once():
    dev.start()
    is_over = threading.Event()

    def work():
        with Resp(dev.resp(2)) as connection:
            while not is_over.is_set():
                connection.command("SET", "same", "value")
    worker = threading.Thread(target=work)
    worker.start()
    try:
        told = json.loads(top("-o", "json"))
        table = top("--once")
        plain = top("-o", "plain").split("\n")
    finally:
        is_over.set()
        worker.join()
    contains(told["verdict"], "3/3 nodes, every shard has a leader")
    equal([node["number"] for node in told["nodes"]], [1, 2, 3])
    busy = told["nodes"][1]
    expect(busy["requests_per_second"] > 10 and busy["p99_us"] >= busy["p50_us"] > 0, str(busy))
    expect(busy["clients"] >= 1 and busy["memory_bytes"] > 1_000_000, str(busy))
    equal(sum(node["leads"] for node in told["nodes"]), 16)
    first, second = told["shards"][:2]
    expect(first["requests_per_second"] > 10 and second["requests_per_second"] == 0, str(first))
    contains(table, "requests a second, half of them within")
    equal(len([line for line in plain if line.startswith("node\t")]), 3)
    expect("\x1b" not in table, "no colours in a pipe")


@case("at a terminal it is drawn anew, follows its size and its keys, and gives it back")
def live():
    terminal = Terminal()
    screen = terminal.until("requests")
    contains(screen[0], "3/3 nodes")
    equal(len(screen), 30)
    terminal.type("k")
    terminal.until("Busiest keys")
    terminal.type("s")
    terminal.until("Slow commands")
    terminal.type("l")
    terminal.until("[lag]")
    terminal.resize(40, 8)
    os.kill(terminal.pid, signal.SIGWINCH)
    deadline = time.monotonic() + 10
    while len(screen) != 8:
        expect(time.monotonic() < deadline, str(screen))
        screen = terminal.until("nodes")
    expect(max(len(line) for line in screen) <= 40, str(screen))
    terminal.type("q")
    equal(terminal.ended(), 0)


@case("Ctrl-C and signals give the terminal back, too")
def interrupted():
    terminal = Terminal()
    terminal.until("node state")
    terminal.type("\x03")
    equal(terminal.ended(), 0)
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        terminal = Terminal()
        terminal.until("node state")
        os.kill(terminal.pid, number)
        equal(terminal.ended(), 0)


@case("a node that hangs or is gone is shown as such, also the one that was asked")
def gone():
    terminal = Terminal()
    terminal.until("node state")
    os.kill(dev.pid_of(3), signal.SIGSTOP)
    terminal.until("3 away     no answer from")
    os.kill(dev.pid_of(3), signal.SIGCONT)
    terminal.until("3 up ")
    os.kill(dev.pid_of(1), signal.SIGKILL)
    screen = terminal.until("1 away     cannot reach")
    screen = terminal.until("2/3 nodes")
    contains("\n".join(screen), "2 up")
    terminal.type("q")
    equal(terminal.ended(), 0)
    contains(run([QUORATE, "top", "--http", f"127.0.0.1:{dev.http(1)}"])[2], "names another node")


main()
