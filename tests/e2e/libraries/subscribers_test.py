#!/usr/bin/python3
# takes: 40 s
# time limit: 600 s
"""Libraries that subscribe and also read, through restarts, a reshard and overload.

The programs in helpers/subscribers get their settings as JSON, subscribe to `news`, and keep
reading keys whose values name them. valkey-glide and ioredis 6 do both on one connection. A
subscriber retries only connection errors, which is enough with Redis. The programs print these
lines:

    read KEY VALUE
    message TEXT
    error TEXT      a read failed, as it may during an outage
    fault TEXT      the subscriber got something other than a message or a lost connection
"""
import concurrent.futures
import contextlib
import itertools
import json
import signal
import time

import e2e_path  # noqa: F401
import harness
import node_packages
from harness import ROOT, Process, Resp, case, encode, equal, main, need, note, wait_until
from helpers.application_cluster import ApplicationCluster

PROGRAMS = ROOT / "tests/e2e/helpers/subscribers"
CURRENT_PYTHON = ROOT / "build" / "redis-py" / "bin" / "python"
KEYS = [f"session:{number}" for number in range(8)]
FILL = ["MSET", *itertools.chain(*((key, f"value-of-{key}") for key in KEYS))]
markers = itertools.count()


class Client:
    def __init__(self, library, command, settings):
        self.library = library
        self.process = Process([*command, json.dumps({"library": library, **settings})],
                               harness.new_directory(), env=node_packages.ENVIRONMENT)
        self.offset = 0
        self.read_count = 0
        self.messages = set()
        self.wrong = []
        self.faults = []

    def take_output(self):
        with open(self.process.out_path, "rb") as output:
            output.seek(self.offset)
            lines = output.read().split(b"\n")[:-1]
        for line in lines:
            self.offset += len(line) + 1
            kind, _, rest = line.decode(errors="replace").partition(" ")
            if kind == "read":
                key, _, value = rest.partition(" ")
                self.read_count += 1
                if value != f"value-of-{key}":
                    self.wrong.append(rest)
            elif kind == "message":
                self.messages.add(rest)
            elif kind == "fault":
                self.faults.append(rest)
        if not self.process.is_running():
            self.faults.append(f"it ended: {self.process.stderr()[-600:]}")


@contextlib.contextmanager
def libraries(port, login):
    node_packages.install()
    commands = {"valkey-glide": [need("node"), PROGRAMS / "subscriber.js"],
                "ioredis": [need("node"), PROGRAMS / "subscriber.js"],
                "redis-py": ["/usr/bin/python3", PROGRAMS / "subscriber.py"],
                "redis-rb": [need("ruby"), PROGRAMS / "subscriber.rb"]}
    if CURRENT_PYTHON.exists():
        commands["current redis-py"] = [CURRENT_PYTHON, PROGRAMS / "subscriber.py"]
    clients = [Client(library, command, {"port": port, "keys": KEYS, **login})
               for library, command in commands.items()]
    try:
        yield clients
    finally:
        for client in clients:
            client.process.kill()
            note(f"{client.library}: {client.read_count} reads, {len(client.wrong)} wrong")


def expect_recovery(clients, ask, event):
    """Every client gets a new message and reads again, and has met no wrong value or fault."""
    marker = f"marker-{next(markers)}"
    for client in clients:
        client.take_output()
    before = {client: client.read_count for client in clients}

    def has_recovered(client):
        ask("PUBLISH", "news", marker)
        time.sleep(0.1)
        client.take_output()
        return client.faults or (marker in client.messages and client.read_count > before[client])
    for client in clients:
        wait_until(lambda: has_recovered(client), 90, f"{client.library} works after {event}")
    equal({client.library: client.wrong[:2] + client.faults[:1] for client in clients
           if client.wrong or client.faults}, {}, f"after {event}")


def publish_heavily(connect):
    """Commits 48 MiB of messages on other channels, which is more than a node remembers."""
    def publish(number):
        def commit():
            connection.send(encode("MULTI") + encode("SETEX", f"job:{number}", 60, 1) +
                            encode("PUBLISH", f"bulk:{number}", b"x" * 2**20) + encode("EXEC"))
            return isinstance([connection.read() for _ in range(4)][-1], list)
        with connect() as connection:
            for _ in range(4):
                wait_until(commit, 120, "a large message is committed")
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        list(pool.map(publish, range(12)))


@case("the control: each library recovers from a restart of Redis, and from overload")
def control():
    port, directory = harness.free_base_port(1), harness.new_directory()

    def ask(*words):
        return harness.resp(port, *words)

    def start():
        process = Process([need("redis-server"), "--port", port, "--bind", "127.0.0.1", "--dir",
                           directory], directory)
        wait_until(lambda: harness.answers_ping(port), 30, "Redis answers")
        return process
    server = start()
    ask(*FILL)
    with libraries(port, {}) as clients:
        expect_recovery(clients, ask, "the start")
        server.stop()
        time.sleep(1)
        server = start()
        expect_recovery(clients, ask, "a restart")
        publish_heavily(lambda: Resp(port, 60))
        expect_recovery(clients, ask, "overload")
    server.stop()


def restart_staggered(cluster):
    """The clients' node returns first, and is alone for long enough to count as cut off."""
    for node in cluster.all_nodes():
        cluster.processes[node].stop(limit_s=60)
    cluster.start(1)
    time.sleep(8)
    cluster.start(2)
    cluster.until_done("GET", KEYS[0])


def return_last_node(cluster):
    """Node 3 has the only copy of a shard, so the clients subscribed while that was down."""
    cluster.start(3)
    cluster.wait_ready()


def reshard(cluster):
    cluster.cli("reshard", "default", "--shards", 3, "--force")


def overload(cluster):
    """The clients' node stalls, with their reads pending, and falls behind the messages."""
    cluster.processes[1].send_signal(signal.SIGSTOP)
    try:
        publish_heavily(lambda: cluster.connect(cluster.resp(2)))
    finally:
        cluster.processes[1].send_signal(signal.SIGCONT)
    cluster.until_done(*FILL)


def run_events(is_secure):
    with ApplicationCluster("standalone", [harness.DEFAULT_SHARDS], is_secure) as cluster:
        def ask(*words):
            return cluster.until_done(*words, node=2)
        cluster.cli("keyspace", "create", "cache", "--number", 7, "--shards", 3, "--rf", 1)
        ask(*FILL)
        with libraries(cluster.port(1), cluster.login) as clients:
            expect_recovery(clients, ask, "the start")
            for event in (restart_staggered, return_last_node, reshard, overload):
                event(cluster)
                expect_recovery(clients, ask, event.__name__)


@case("with TLS and users, every subscriber recovers, and no value belongs to another key")
def secure():
    run_events(is_secure=True)


@case("the same holds on a plain connection", long_only=True)
def plain():
    run_events(is_secure=False)


if __name__ == "__main__":
    main()
