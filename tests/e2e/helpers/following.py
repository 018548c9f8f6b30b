"""Redis servers, importers and comparisons for the tests of `quorate import redis --follow`."""
import contextlib
import copy
import json
import select
import socket
import threading

from harness import (QUORATE, Error, Process, Resp, equal, expect, free_base_port, need,
                     new_directory, resp, run, wait_until)
from helpers.redis_values import contents

LIMIT_S = 60


class Redis:
    """A redis-server that is ready to be followed."""

    def __init__(self, *flags, program="redis-server", port=None):
        self.port = port or free_base_port(1)
        self.address = f"127.0.0.1:{self.port}"
        directory = new_directory()
        self.process = Process(
            [need(program), "--port", self.port, "--save", "", "--bind", "127.0.0.1",
             "--dir", directory, "--repl-diskless-sync-delay", 0, "--repl-backlog-size", "64mb",
             *flags], directory, "redis")
        wait_until(lambda: resp(self.port, "PING") is not None, LIMIT_S, f"{program} answers")
        self.connection = Resp(self.port, LIMIT_S)
        self.ok = self.connection.ok

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        self.process.kill()

    def info(self, name):
        lines = self.ok("INFO").decode().split()
        return dict(line.split(":", 1) for line in lines if ":" in line).get(name)

    def replicate(self, master):
        self.ok("REPLICAOF", "127.0.0.1", master.port)
        wait_until(lambda: self.info("master_link_status") == "up", LIMIT_S, "it is in sync")


class Relay:
    """Forwards connections to the port `backend`. `on_request` sees what clients send, and
    `rewrite` changes it."""

    def __init__(self, backend, on_request=None, rewrite=bytes):
        self.rewrite = rewrite
        self.backend = backend
        self.on_request = on_request
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.forward, args=self.listener.accept()[:1],
                             daemon=True).start()

    def forward(self, client):
        with contextlib.suppress(OSError), client, \
                socket.create_connection(("127.0.0.1", self.backend)) as server:
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                for end in select.select([client, server], [], [])[0]:
                    data = end.recv(65536)
                    if not data:
                        return
                    if end is client and self.on_request is not None:
                        self.on_request(data)
                    if end is client:
                        server.sendall(self.rewrite(data))
                    else:
                        client.sendall(data)


def url_of(cluster):
    return "redis://" + ",".join(f"127.0.0.1:{cluster.resp(node)}" for node in cluster.all_nodes())


class Importer:
    """The commands of one migration. As a context it runs --follow."""

    def __init__(self, address, cluster, *flags):
        self.command = [QUORATE, "import", "redis", address, "--url", url_of(cluster), *flags]
        self.directory = new_directory()
        self.process = None
        self.starts = 0

    def __enter__(self):
        self.start()
        self.says(" from offset ")
        return self

    def __exit__(self, kind, *ignored):
        self.process.kill()
        if kind is not None:
            print("# " + self.process.stderr()[-2000:].replace("\n", "\n# "))

    def through(self, *relays, login=""):
        """The same commands, with the target behind `relays`."""
        relayed = copy.copy(self)
        relayed.command = list(self.command)
        nodes = ",".join(relay.address for relay in relays)
        relayed.command[self.command.index("--url") + 1] = f"redis://{login}{nodes}"
        return relayed

    def start(self):
        self.starts += 1
        self.process = Process([*self.command, "--follow"], self.directory, f"follow{self.starts}")

    def restart(self):
        self.process.kill()
        self.start()
        self.says("again, from")

    def says(self, text, count=1, limit_s=LIMIT_S):
        def has_said():
            is_running = self.process.is_running()
            found = self.process.stderr().count(text) >= count
            expect(found or is_running, lambda: f"no {text!r} in {self.process.stderr()}")
            return found
        wait_until(has_said, limit_s, f"the importer says {text!r}")

    def run(self, *flags, code=0, limit_s=LIMIT_S):
        """Returns what it printed to both outputs."""
        got, out, err = run([*self.command, *flags], limit_s)
        equal(got, code, out + err)
        return out + err

    def verify(self, *flags, code=0, limit_s=LIMIT_S):
        got, out, err = run([*self.command, "--verify-only", "-o", "json", *flags], limit_s)
        equal(got, code, out + err)
        return json.loads(out)

    def cut_over(self, *flags):
        # A loaded test machine can take longer than the default.
        printed = self.run("--cut-over", "--pause-ms", 20000, "-o", "json", *flags)
        result = json.JSONDecoder().raw_decode(printed)[0]  # Warnings may follow.
        equal(self.process.wait(), 0, self.process.stderr())
        return result

    def catch_up(self, source):
        """The importer acknowledges only what it has applied, less one byte."""
        offset = int(source.info("master_repl_offset")) - 1

        def has_acknowledged():
            expect(self.process.is_running(), self.process.stderr)
            lines = source.ok("INFO", "replication").decode().split()
            return any(int(line.split("offset=")[1].split(",")[0]) >= offset
                       for line in lines if ",port=0,state=online" in line)
        wait_until(has_acknowledged, LIMIT_S, "the importer has caught up")


def comparable(server, key):
    """A key's contents, without what a master does not replicate."""
    value = contents(server, key)
    if server.ok("TYPE", key) == "stream":
        groups = server.ok("XINFO", "GROUPS", key)
        return (server.ok("XRANGE", key, "-", "+"), value[value.index(b"last-generated-id") + 1],
                [(group[1], group[group.index(b"last-delivered-id") + 1],
                  [entry[:2]
                   for entry in server.ok("XPENDING", key, group[1], "-", "+", 1000)])
                 for group in groups])
    return value[:8] + value[16:] if isinstance(value, bytes) and value[:4] == b"HYLL" else value


def database(port, number=0):
    """Every key with its contents and expiry time, read without the importer's comparison."""
    with Resp(port, LIMIT_S) as server:
        expect(number == 0 or not isinstance(server.command("SELECT", number), Error))
        return {key: (comparable(server, key), server.ok("PEXPIRETIME", key))
                for key in server.ok("KEYS", "*") if not key.startswith(b"__quorate_import__")}


def expect_same(theirs, ours, what=""):
    for key in sorted({*theirs, *ours}):
        equal(ours.get(key), theirs.get(key), f"{what} key {key!r}")
