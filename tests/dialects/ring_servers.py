"""Four real servers of the dialect ring, and Apache Thrift's own client for them."""
import base64
import logging
import pathlib
import pickle
import random
import signal
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from harness import (QUORATE, Process, Skip, equal, expect, is_free, need,  # noqa: E402
                     new_directory, run, wait_until)

try:
    from thrift.protocol import TBinaryProtocol
    from thrift.transport import TSocket, TTransport
except ImportError:
    TBinaryProtocol = None

SETTLE_S = 20
SERVERS = range(4)
NOT_ENOUGH = "Not enough replicas alive"


# --- Clients ------------------------------------------------------------------------------------


def generate():
    """The package `chord`, made of the published interface."""
    need("thrift")
    if TBinaryProtocol is None:
        raise Skip("python3-thrift is not installed")
    directory = new_directory()
    code, _, err = run(["thrift", "--gen", "py", "-out", directory,
                        ROOT / "docs/reference/quorate.thrift"])
    equal(code, 0, err)
    sys.path.insert(0, str(directory))
    logging.disable()  # TSocket tells of each port that nobody listens on yet.


class Client:
    """A connection. No generator: Thrift's exceptions do not let one add a traceback."""

    def __init__(self, port, limit_s=10):
        transport = TSocket.TSocket("127.0.0.1", port)
        transport.setTimeout(limit_s * 1000)
        self.transport = TTransport.TBufferedTransport(transport)

    def __enter__(self):
        from chord import KVStore
        self.transport.open()
        return KVStore.Client(TBinaryProtocol.TBinaryProtocol(self.transport))

    def __exit__(self, *ignored):
        self.transport.close()


def replicas(key):
    return {(key // 64 + i) % 4 for i in range(3)}


# --- Servers ------------------------------------------------------------------------------------


def four_ports():
    """As 9000 to 9003: in a row, and free 10,000 above as well."""
    for _ in range(200):
        base = random.randrange(11000, 20000, 10)
        if all(is_free(base + server + above) for server in SERVERS for above in (0, 10000)):
            return base
    raise AssertionError("no free ports")


class Ring:
    def __init__(self, base=None):
        self.directory = new_directory()
        self.base = base or four_ports()
        self.processes = {}
        self.starts = 0
        (self.directory / "nodes.txt").write_text(
            "".join(f"127.0.0.1:{self.port(server)}\n" for server in SERVERS))

    def port(self, server):
        return self.base + server

    def data_directory(self, server):
        return self.directory / f"data{server}"

    def launch(self, server, *options):
        """Starts it without waiting. Each start has a log of its own."""
        self.starts += 1
        self.processes[server] = Process(
            [QUORATE, "serve", "--profile", "ring", self.port(server), "--data-dir",
             self.data_directory(server), *options], self.directory,
            f"server{server}-{self.starts}", cwd=self.directory)

    def start(self, *servers):
        for server in servers:
            self.launch(server)
        for server in servers:
            wait_until(lambda s=server: self.serves(s), SETTLE_S, f"server {server} serves")

    def serves(self, server):
        """It knows the cluster, and its own copies."""
        expect(self.processes[server].is_running(), lambda: self.processes[server].stderr())
        from chord.ttypes import SystemException
        try:
            for back in range(3):
                self.ask(server, "serverGet", self.kv((server - back) % 4 * 64))
            return True
        except (SystemException, TTransport.TTransportException):
            return False

    def kill(self, *servers):
        for server in servers:
            self.processes[server].send_signal(signal.SIGKILL)
            self.processes[server].wait()

    @staticmethod
    def kv(key, value=None, stamp=None):
        from chord.ttypes import KV
        return KV(key=key, value=value, time=stamp)

    def ask(self, server, method, *arguments):
        with Client(self.port(server)) as connection:
            return getattr(connection, method)(*arguments)

    def put(self, server, key, value, level):
        from chord.ttypes import ClientRequest
        return self.ask(server, "clientPut", ClientRequest(level, self.kv(key, value)))

    def get(self, server, key, level):
        """The KV; or the text of the exception."""
        from chord.ttypes import ClientRequest, SystemException
        try:
            answer = self.ask(server, "clientGet", ClientRequest(level, self.kv(key)))
        except SystemException as error:
            return error.message
        equal((answer.status, answer.kv.key), ("SUCCESS", key))
        return answer.kv

    def value(self, server, key, level="QUORUM"):
        found = self.get(server, key, level)
        return found if isinstance(found, str) else (found.value,)

    def held(self, server, key):
        """What one server holds; None = nothing."""
        answer = self.ask(server, "serverGet", self.kv(key))
        equal(answer.status, "SUCCESS" if answer.kv else "FAIL")
        return answer.kv

    def info(self, server):
        return pickle.loads(base64.b64decode(self.ask(server, "getInfo")))

    def program(self, *words, stdin=""):
        return run([QUORATE, *words], cwd=self.directory, stdin=stdin.encode())
