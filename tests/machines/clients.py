"""Applications of a Deployment, which keep working through its faults, and are then judged.

Each keyspace has two kinds. tests/chaos/chaos_load.c records a history, which must be
linearizable. A writer adds new keys, and each that was acknowledged must reach every node.
"""
import contextlib
import functools
import itertools
import pathlib
import random
import select
import signal
import socket
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "chaos"))

import chaos  # noqa: E402
from deployment import CARTS, HOSTS, POLL_S, SHOP, wait_slowly  # noqa: E402
from guest import LIMIT_S  # noqa: E402
from harness import Error, encode, note  # noqa: E402

FAILURES = (OSError, EOFError, AssertionError)  # How a connection can fail.
ANSWER_LIMIT_S = 60
# Emulated nodes cannot serve much more than these rates.
OPERATIONS_PER_S = 3
WRITES_PER_S = 2
VALUE_SIZE = 4000
PROGRESS_WRITES = 10
_runs = itertools.count()


class WritesLost(AssertionError):
    """A node that has caught up lacks writes that were acknowledged."""


class Relay:
    """A port without TLS or login that leads to a node, for the load programs."""

    def __init__(self, connect):
        self._connect = connect
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            client = self._listener.accept()[0]
            threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client):
        with client, contextlib.suppress(*FAILURES):
            try:
                node = self._connect()
            except FAILURES:
                time.sleep(POLL_S)
                client.recv(1 << 16)
                client.sendall(b"-ERR the relay has not sent the request\r\n")
                return
            with node:
                other = {client: node.socket, node.socket: client}
                while True:
                    source = select.select(other, [], [])[0][0]
                    data = source.recv(1 << 16)  # A whole TLS record, so none stays buffered.
                    if not data:
                        return
                    other[source].sendall(data)


def value_of(key):
    return random.Random(key).randbytes(VALUE_SIZE)


class Writer:
    """Writes new keys at the keyspace's own level, and changes nodes after each failure."""

    def __init__(self, deployment, keyspace, prefix):
        self.deployment = deployment
        self.keyspace = keyspace
        self.acknowledged = []
        self._keys = (f"{prefix}:new:{number}" for number in itertools.count())
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)
        self._thread.start()

    def _write(self):
        for name in itertools.islice(itertools.cycle(HOSTS), self.keyspace, None):
            with contextlib.suppress(*FAILURES), self.deployment.connect(
                    name, self.keyspace, limit_s=ANSWER_LIMIT_S) as connection:
                while not self._stopping.wait(1 / WRITES_PER_S):
                    key = next(self._keys)
                    connection.ok("SET", key, value_of(key))
                    self.acknowledged.append(key)
            if self._stopping.wait(POLL_S):
                return

    def stop(self):
        self._stopping.set()
        self._thread.join()

    def missing(self, name, level):
        missing = []
        with self.deployment.connect(name, self.keyspace, level) as connection:
            for first in range(0, len(self.acknowledged), 50):
                keys = self.acknowledged[first:first + 50]
                connection.send(b"".join(encode("GET", key) for key in keys))
                for key in keys:
                    if isinstance(reply := connection.read(), Error):
                        raise ValueError(f"{name}: {reply}")
                    missing += [key] * (reply != value_of(key))
        return missing

    def verify(self):
        """First asks for the whole cluster's answer, which is final, and then each replica."""
        whole, own = (None, "local") if self.keyspace == SHOP else ("all", "one")
        lost, = wait_slowly(lambda: [self.missing(HOSTS[0], whole)], "the keys are read")
        if lost:
            raise WritesLost(f"{len(lost)} of {len(self.acknowledged)} acknowledged writes to "
                             f"keyspace {self.keyspace} are lost, such as {lost[0]}")
        for name in HOSTS:
            wait_slowly(lambda n=name: not self.missing(n, own), f"{name} has every write")


class Clients:
    """`with Clients(deployment)` runs them, and judges them at the end."""

    def __init__(self, deployment):
        self.deployment = deployment
        self.prefix = f"run{next(_runs)}"

    def _relays(self, keyspace, level=None):
        return [Relay(functools.partial(self.deployment.connect, name, keyspace, level,
                                        ANSWER_LIMIT_S)).port for name in HOSTS]

    def _history(self, keyspace, level, **options):
        return chaos.Load(self._relays(keyspace, level), f"{self.prefix}-keyspace{keyspace}",
                          clients=3, keys=8, rate=OPERATIONS_PER_S, closing_seconds=LIMIT_S,
                          timeout_ms=ANSWER_LIMIT_S * 1000, **options)

    def __enter__(self):
        self.writers = [Writer(self.deployment, number, self.prefix) for number in (SHOP, CARTS)]
        self.histories = [self._history(SHOP, None),
                          self._history(CARTS, "quorum", only_get_set=None)]
        try:
            self.wait_for_progress()
        except BaseException:
            self._abandon()
            raise
        return self

    def wait_for_progress(self):
        for writer, wanted in [(writer, len(writer.acknowledged) + PROGRESS_WRITES)
                               for writer in self.writers]:
            wait_slowly(lambda w=writer, n=wanted: len(w.acknowledged) >= n,
                        f"keyspace {writer.keyspace} acknowledges writes")

    def _abandon(self):
        for history in self.histories:
            history.process.kill()
        for writer in self.writers:
            writer.stop()

    def __exit__(self, kind, *ignored):
        try:
            if kind is None:
                self._judge()
        finally:
            self._abandon()
            for name in HOSTS if kind is None else ():  # A failed node explains other failures.
                self.deployment.expect_no_failure(name)

    def _judge(self):
        self.deployment.wait_ready()
        self.wait_for_progress()
        for history in self.histories:
            history.process.send_signal(signal.SIGTERM)
        for writer in self.writers:
            writer.stop()
        for writer in self.writers:
            writer.verify()
            note(f"keyspace {writer.keyspace}: every node has all {len(writer.acknowledged)} keys")
        for history in self.histories:
            history.process.wait(2 * LIMIT_S)
            history.stop()
