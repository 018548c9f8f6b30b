"""Keeps a node's memory full: writers, a reader of cold keys, and clients that do not read.

The writers' values are large and do not compress, so flushes and compactions run all the time.
One more client sends PING. All keys are in the shard of the tag {b}, away from the sweep's inputs.
"""
import contextlib
import os
import random
import socket
import threading
import time

from harness import Error, Resp, encode, equal, expect, wait_until

MIB = 1 << 20
WRITERS = 4
STALLED = 40


class Pressure:
    """A context manager. `check` fails if one of the clients that read has got an error."""

    def __init__(self, port, budget, pause_s=0.1):
        self.port, self.budget, self.pause_s = port, budget, pause_s
        self.value = os.urandom(budget // 200)
        self.key_count = 100
        self.ended = threading.Event()
        self.is_paused = False
        self.failures = []
        self.writes = self.pings = self.closed_writers = 0
        self.longest_ping_s = 0.0
        self.stalled = []
        steps = [self.write] * WRITERS + [self.read, self.stall, self.ping]
        self.threads = [threading.Thread(target=self.repeat, args=[step]) for step in steps]

    def repeat(self, step):
        """The node closes a writer if the requests that are arriving exceed client-memory-max."""
        while not self.ended.is_set():
            try:
                with Resp(self.port, 300) as client:
                    while not self.ended.wait(self.pause_s):
                        if not self.is_paused or step == self.ping:
                            step(client)
            except Exception as error:  # `check` reports it in the test's thread.
                is_closed = isinstance(error, (ConnectionResetError, BrokenPipeError, EOFError))
                if not is_closed or step != self.write:
                    self.failures.append(f"{step.__name__}: {error!r}")
                    return
                self.closed_writers += 1

    def key(self):
        return f"{{b}}load{random.randrange(self.key_count)}"

    @staticmethod
    def is_served(reply):
        expect(not isinstance(reply, Error) or str(reply).startswith("BUSY "), lambda: str(reply))
        return not isinstance(reply, Error)

    def write(self, client):
        is_served = self.is_served(client.command("SET", self.key(), self.value))
        self.writes += is_served
        self.ended.wait(self.pause_s * len(self.value) / MIB)

    def read(self, client):
        self.is_served(client.command("GETRANGE", self.key(), 0, 9))

    def stall(self, client):
        """Adds one, since the node keeps closing them."""
        self.is_served(client.command("SETRANGE", "{b}unread", self.budget // 512, "x"))
        if len(self.stalled) == STALLED:
            self.stalled.pop(0).close()
        self.stalled.append(socket.create_connection(("127.0.0.1", self.port), 60))
        self.stalled[-1].sendall(encode("GET", "{b}unread") * 20)

    def ping(self, client):
        began = time.monotonic()
        equal(client.command("PING"), "PONG")
        self.longest_ping_s = max(self.longest_ping_s, time.monotonic() - began)
        self.pings += 1

    @contextlib.contextmanager
    def paused(self):
        """For writing gigabytes of input, which would take hours beside the other writers."""
        self.is_paused = True
        yield
        self.is_paused = False
        writes = self.writes
        wait_until(lambda: self.failures or self.writes >= writes + 2 * WRITERS, 300, "they write")

    def check(self):
        equal(self.failures, [])

    def __enter__(self):
        with Resp(self.port, 300) as client:
            for i in range(self.key_count):
                wait_until(lambda i=i: client.command("SET", f"{{b}}load{i}", self.value) == "OK",
                           300, "the caches are filled")
            for _ in range(STALLED):
                self.stall(client)
        for thread in self.threads:
            self.ended.wait(self.pause_s / 2)  # Spreads the clients over time.
            thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        for thread in self.threads:
            thread.join(300)
        for connection in self.stalled:
            connection.close()
