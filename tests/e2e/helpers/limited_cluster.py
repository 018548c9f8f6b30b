"""Nodes with TLS, users and a memory budget on limited links, with bulk data and steady writes."""
import base64
import binascii
import contextlib
import functools
import http.client
import itertools
import json
import os
import random
import re
import shutil
import socket
import threading
import time

from harness import (FOUND_AT_ONCE, QUORATE, Process, Resp, encode, equal, expect, new_directory,
                     wait_until)
from helpers.hosts import do
from helpers.limited_network import LimitedNetwork
from helpers.tls_harness import Authority, context

RESP_PORT, HTTP_PORT, PEER_PORT = 7480, 7481, 7482
NODES_MAX = 16
PASSWORD = "limited-cluster-password"
KEYSPACE, DATABASE = "bulk", 1
SLOTS = 16384
LIMIT_S = 60


class Client(Resp):
    """A connection of the user `app` to the keyspace `bulk`."""

    def __init__(self, cluster, node):
        host = cluster.network.address(node)
        plain = socket.create_connection((host, RESP_PORT), LIMIT_S)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = cluster.tls.wrap_socket(plain, server_hostname=host)
        self.file = self.socket.makefile("rb")
        self.ok("AUTH", "app", PASSWORD)
        self.ok("SELECT", DATABASE)


class LimitedCluster:
    """Three founders and the keyspace `bulk` of one shard. Node N runs on host N of `network`.
    `programs` names the nodes that run another program than the current one."""

    def __init__(self, engine, memory="256M", round_trip_ms=0, options=(), programs=None):
        self.engine = engine
        self.network = LimitedNetwork(round_trip_ms)
        self.directory = new_directory()
        self.authority = Authority()
        self.authority.cert("node", "any", *map(self.network.address, range(1, NODES_MAX + 1)))
        self.tls = context(self.authority.ca)
        password_file = self.directory / "password"
        password_file.touch(0o600)
        password_file.write_text(PASSWORD)
        self.options = [*self.authority.flags("any"), "--admin-password-file", password_file,
                        "--memory", memory, *options]
        self.programs = programs or {}
        self.members = [1, 2, 3]
        self.processes = {}
        self.all_processes = []

    def __enter__(self):
        for node in self.members:
            self.start(node)
        for node in self.members:
            self.wait_ready(node)
        self.cli("user", "set", "app", "on ~* &* +@all -@admin", "--password-stdin",
                 "--timeout-ms", 1000 * LIMIT_S, stdin=PASSWORD.encode())
        level = ["--level", "quorum"] if self.engine == "leaderless" else []
        self.cli("keyspace", "create", KEYSPACE, "--number", DATABASE, "--shards", 1,
                 "--engine", self.engine, *level)
        for node in self.members:
            self.wait_caught_up(node)
        return self

    def __exit__(self, *ignored):
        for process in self.processes.values():
            process.kill()
        self.network.close()
        for node in self.processes:
            self.wipe(node)

    def data_directory(self, node):
        return self.directory / f"node{node}"

    def peer(self, node):
        return f"{self.network.address(node)}:{PEER_PORT}"

    def start(self, node):
        host = self.network.address(node)
        founders = ",".join(map(self.peer, (1, 2, 3)))
        command = [*self.network.enter(node), self.programs.get(node, QUORATE), "serve",
                   "--data-dir", self.data_directory(node), "--listen", f"{host}:{RESP_PORT}",
                   "--http", f"{host}:{HTTP_PORT}", "--peer", self.peer(node), *self.options,
                   *(["--cluster", founders] if node <= 3 else ["--await-invite"])]
        name = f"node{node}-start{len(self.all_processes)}"
        self.processes[node] = Process(command, self.directory, name, env=FOUND_AT_ONCE)
        self.all_processes.append(self.processes[node])

    def stop(self, node):
        equal(self.processes[node].stop(limit_s=LIMIT_S), 0, f"exit code of node {node}")

    def wipe(self, node):
        shutil.rmtree(self.data_directory(node), ignore_errors=True)

    def running(self):
        return [node for node in self.members if self.processes[node].is_running()]

    def environment(self):
        url = f"https://{self.network.address(self.running()[0])}:{HTTP_PORT}"
        return {"QUORATE_URL": url, "QUORATE_TLS_CA": str(self.authority.ca),
                "QUORATE_USER": "admin", "QUORATE_PASSWORD": PASSWORD}

    def cli(self, *words, **options):
        return do(QUORATE, *words, **options, env=self.environment())

    def get(self, node, path):
        process = self.processes[node]
        expect(process.is_running(), lambda: f"node {node} has ended: {process.stderr()[-2000:]}")
        login = base64.b64encode(f"admin:{PASSWORD}".encode()).decode()
        connection = http.client.HTTPSConnection(self.network.address(node), HTTP_PORT,
                                                 timeout=LIMIT_S, context=self.tls)
        with contextlib.closing(connection):
            connection.request("GET", path, headers={"Authorization": f"Basic {login}"})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def status(self, node=None):
        return json.loads(self.get(node or self.running()[0], "/status")[1])

    def shards(self, node=None):
        return [shard for shard in self.status(node)["shards"] if shard["keyspace"] == KEYSPACE]

    def wait_ready(self, node, limit_s=LIMIT_S):
        wait_until(lambda: time.sleep(0.1) or self.get(node, "/readyz")[0] == 200, limit_s,
                   f"node {node} is ready")

    def _applied(self, node, member="applied"):
        """How far the node has applied each log or stream of the keyspace."""
        status = self.status(node)
        shards = [shard for shard in status["shards"] if shard["keyspace"] == KEYSPACE]
        if self.engine == "raft":
            return {shard["id"]: shard["applied"] or 0 for shard in shards}
        vectors = (status["leaderless"] or {})["vectors"]
        return {(shard["id"], origin): int(vectors[str(shard["id"])][member].get(str(origin), 0))
                for shard in shards for origin in shard["replicas"]}

    def wait_caught_up(self, node, limit_s=LIMIT_S):
        """Waits until the node is less than half a second behind the other members."""
        def has_caught_up():
            wanted = [self._applied(other, "last_write")
                      for other in self.running() if other != node]
            time.sleep(0.5)
            applied = self._applied(node)
            return applied and all(value >= other.get(key, 0)
                                   for key, value in applied.items() for other in wanted)
        wait_until(has_caught_up, limit_s, f"node {node} catches up")
        self.wait_ready(node, limit_s)

    def begin_replacement(self, old):
        """Destroys a node, and invites a new one in its place. Returns the new node's number."""
        new = max(self.processes) + 1
        self.stop(old)
        self.wipe(old)
        self.members.remove(old)
        self.start(new)
        wait_until(lambda: self.get(new, "/livez")[0] == 200, LIMIT_S, f"node {new} runs")
        self.cli("member", "replace", old, self.peer(new), "--no-wait")
        self.members.append(new)
        return new

    def wait_replaced(self, limit_s=LIMIT_S):
        def is_done():
            time.sleep(0.5)
            return sorted(node["number"] for node in self.status()["nodes"]) == self.members
        wait_until(is_done, limit_s, "the replaced node has left")

    def leader_count(self):
        """How often any group has got a leader so far."""
        return sum(process.stderr().count(" role=leader ") for process in self.all_processes)

    def unplanned_elections(self):
        """The (group, term) of elections so far that began with a pre-vote, as no handover does.
        A group's first election is left out."""
        found = set()
        for process in self.all_processes:
            roles, led = {}, set()
            for line in re.findall(r"event=raft_role (.*)", process.stderr()):
                fields = dict(re.findall(r"(\w+)=(\S+)", line))
                group, role = fields["group"], fields["role"]
                if role == "candidate" and roles.get(group, "").startswith("pre") and group in led:
                    found.add((group, fields["term"]))
                if fields["leader"] != "0":
                    led.add(group)
                roles[group] = role
        return found


@functools.cache
def slot_tags():
    """A hash tag for each slot."""
    tags = {}
    for number in itertools.count():
        tags.setdefault(binascii.crc_hqx(b"%x" % number, 0) % SLOTS, b"%x" % number)
        if len(tags) == SLOTS:
            return tags


class Data:
    """Keys with incompressible values, and the version of each that was last acknowledged."""

    def __init__(self, size, value_size=16384):
        self.value_size = value_size
        self.versions = [0] * (int(size) // value_size)  # None after a write that has failed.
        self.size = len(self.versions) * value_size
        self.noise = os.urandom((32 << 20) + value_size)

    def key(self, index):
        return b"{%s}:%d" % (slot_tags()[index * SLOTS // len(self.versions)], index)

    def value(self, index, version):
        start = (index * (self.value_size + 1) + version * 7_368_787) % (32 << 20)
        return self.noise[start:start + self.value_size]

    def command(self, index, version):
        return "SET", self.key(index), self.value(index, version)

    def read(self, client, level, index):
        return client.ok("Q.WITH", "LEVEL", level, "GET", self.key(index))

    def commands(self, indexes, version):
        return b"".join(encode(*self.command(index, version)) for index in indexes)

    def load(self, cluster):
        """Writes the keys in the order in which they are stored, which spares compactions. This can
        overload a disk, so writes that time out are repeated. Returns how many were."""
        late = []
        step = max(1, (2 << 20) // self.value_size)
        with Client(cluster, cluster.shards()[0]["leader"] or cluster.members[0]) as client:
            unanswered = ()
            for first in range(0, len(self.versions) + step, step):
                indexes = range(first, min(first + step, len(self.versions)))
                client.send(self.commands(indexes, 0))
                for index in unanswered:
                    reply = client.read()
                    if str(reply).startswith(("OUTCOMEUNKNOWN", "BUSY")):
                        late.append(index)
                    else:
                        equal(reply, "OK", f"loading key {index}")
                unanswered = indexes
            for index in late:
                wait_until(lambda: client.command(*self.command(index, 0)) == "OK", LIMIT_S,
                           f"key {index} is loaded")
        return len(late)

    def verify(self, cluster, node, count=1000):
        """Compares a sample of the node's own replica with what was acknowledged."""
        level = "local" if cluster.engine == "raft" else "one"
        known = [index for index, version in enumerate(self.versions) if version is not None]
        cluster.wait_caught_up(node)
        with Client(cluster, node) as client:
            for index in random.sample(known, min(count, len(known))):
                value = self.read(client, level, index)
                expect(value == self.value(index, self.versions[index]),
                       f"node {node} has a wrong value for key {index}")


class HashData(Data):
    """Each value is a hash, cut into fields of 512 bytes."""
    FIELD_SIZE = 512

    def fields(self):
        return range(0, self.value_size, self.FIELD_SIZE)

    def command(self, index, version):
        value = self.value(index, version)
        return "HMSET", self.key(index), *(
            word for at in self.fields() for word in (at, value[at:at + self.FIELD_SIZE]))

    def read(self, client, level, index):
        parts = client.ok("Q.WITH", "LEVEL", level, "HMGET", self.key(index), *self.fields())
        return b"".join(part or b"" for part in parts)


class SteadyWrites:
    """Within `with`, clients of the given nodes overwrite random keys at `rate` bytes a second."""

    CONNECTIONS = 4
    versions = itertools.count(1)

    def __init__(self, cluster, data, rate, nodes):
        self.cluster, self.data, self.rate = cluster, data, rate
        self.nodes = list(nodes)
        self.errors = []
        self._counts = [0] * self.CONNECTIONS
        self._connected = [None] * self.CONNECTIONS
        self._ended = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(lane,), daemon=True)
                         for lane in range(self.CONNECTIONS)]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *ignored):
        self._ended.set()
        for thread in self._threads:
            thread.join(2 * LIMIT_S)

    def written(self):
        return sum(self._counts) * self.data.value_size

    def avoid(self, node):
        """Moves the clients to the other members."""
        self.nodes = [member for member in self.cluster.members if member != node]
        wait_until(lambda: node not in self._connected, 2 * LIMIT_S, f"clients leave node {node}")

    def _node_of(self, lane):
        nodes = self.nodes
        return nodes[lane % len(nodes)]

    def _run(self, lane):
        while not self._ended.is_set():
            node = self._connected[lane] = self._node_of(lane)
            try:
                with Client(self.cluster, node) as client:
                    self._write(lane, node, client)
            except (OSError, EOFError, AssertionError) as error:
                self.errors.append(f"node {node}: {error!r}")
                self._ended.wait(0.5)

    def _write(self, lane, node, client):
        data = self.data
        own_keys = range(lane, len(data.versions), self.CONNECTIONS)
        gap_s = data.value_size * self.CONNECTIONS / self.rate
        due = time.monotonic()
        while self._node_of(lane) == node and not self._ended.wait(0.02):
            due = max(due, time.monotonic() - max(0.5, 2 * gap_s))  # No burst after a pause.
            count = min(int((time.monotonic() - due) / gap_s), len(own_keys))
            due += count * gap_s
            indexes, version = random.sample(own_keys, count), next(self.versions)
            for index in indexes:
                data.versions[index] = None
            client.send(data.commands(indexes, version))
            for index in indexes:
                reply = client.read()
                if reply == "OK":
                    data.versions[index] = version
                    self._counts[lane] += 1
                else:
                    self.errors.append(f"node {node}: {reply}")
