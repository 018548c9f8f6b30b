"""The servers that are measured, behind one interface. Nodes are numbered from 1."""
import base64
import dataclasses
import json
import re
import shutil
import time

import probes
from generator import TOOLS, run_load
from harness import (DEFAULT_SHARDS, QUORATE, Error, Process, Resp, Serve, Skip, encode, expect,
                     http_get, need, resp, run, wait_until)
from helpers.preload_library import preload
from helpers.tls_harness import Authority, TlsServe, context

START_LIMIT_S = 300
SETTLE_LIMIT_S = 600  # Millions of keys leave a backlog of compactions.
IDLE_SHARE = 0.15  # Of one processor, for all nodes.
BACKGROUND_THREADS = ("flush", "rocksdb:low", "filter", "reclaim")
PACING_PAUSE_S = 0.02  # Longer than any pause of those threads.
PROBE_KEY = "bench:0000000000"
BUSY_BYTES = 1100 << 10  # A node counts as idle after 20 s with less than 1 MiB of writes.
ELEMENTS = 20  # Of each collection.
DAY_S = 86400
USER, PASSWORD = "app", "password-of-the-benchmark"
# Queue libraries need INFO, and redis-benchmark needs CONFIG GET.
RULES = ("on", f">{PASSWORD}", "~*", "&*", "+@all", "-@dangerous", "+info", "+config|get")


@dataclasses.dataclass(frozen=True)
class Latencies:
    """What a system is given beyond this machine's own disk and loopback. Clients have no delay."""
    sync_us: int = 0  # The least time of an fsync or fdatasync, by preload/slow_disk.c.
    link_us: int = 0  # Between nodes, in each direction, by delay_relay.c.


LOCAL = Latencies()
CLOUD = Latencies(sync_us=1000, link_us=500)


def metric(page, name):
    return float(re.search(rf"^{name} (\S+)$", page, re.M)[1])


def peer_program():
    """Valkey where it is installed, else redis-server."""
    try:
        return need("valkey-server")
    except Skip:
        return need("redis-server")


class System(Serve):
    """Has the ports, the directory and the processes of the harness; a subclass has `command`."""
    protocol = "resp"
    keyspace = 0
    has_users = False

    def __init__(self, nodes, keys, value_size=128, latencies=LOCAL):
        super().__init__(nodes)
        self.keys, self.value_size, self.latencies = keys, value_size, latencies
        self.relay = None
        self.login = {}  # The environment of clients.

    def __enter__(self):
        try:
            self.start_all()
        except Exception:
            self.close()
            raise
        return self

    def __exit__(self, *ignored):
        self.close()

    def close(self):
        for process in filter(None, [*self.processes.values(), self.relay]):
            if process.is_running():
                process.kill()
        shutil.rmtree(self.directory, ignore_errors=True)

    def start(self, node, env=None, **changes):
        if self.latencies.sync_us:
            env = {"LD_PRELOAD": preload("slow_disk"),
                   "SLOW_SYNC_US": str(self.latencies.sync_us), **(env or {})}
        return super().start(node, env, **changes)

    def replication_port(self, node):
        """Where the node listens for other nodes."""
        return self.peer(node)

    def link_port(self, node):
        """Where other nodes connect to reach it."""
        return self.replication_port(node) + (10000 if self.latencies.link_us else 0)

    def start_all(self):
        if self.latencies.link_us:
            ports = [port for node in self.all_nodes()
                     for port in (self.link_port(node), self.replication_port(node))]
            self.relay = Process([TOOLS / "delay_relay", self.latencies.link_us, *ports],
                                 self.directory, "relay")
            wait_until(self.relay.stdout, 10, "the relay listens")
        super().start_all()

    def pids(self):
        return {node: process.pid for node, process in self.processes.items()}

    def cpu_seconds(self):
        return sum(map(probes.cpu_seconds, self.pids().values()))

    def leaders(self):
        """The node that leads each shard; nothing while one has none."""
        return [1]

    def leader(self):
        return wait_until(self.leaders, 60, "every shard has a leader")[0]

    def ports(self, at):
        leader = self.leader()
        followers = [node for node in self.processes if node != leader]
        nodes = {"leader": [leader], "follower": followers[:1], "all": list(self.processes)}[at]
        return [self.resp(node) for node in nodes]

    def flags(self):
        """What the generator must know of it."""
        return {"protocol": self.protocol, "keyspace": self.keyspace, "keys": self.keys,
                "value_size": self.value_size, "login": self.login}

    def user_nodes(self):
        """Those that must be told of a new user."""
        return [self.leader()]

    def add_user(self):
        def is_known(node):
            with self.client(node) as client:
                return client.command("AUTH", USER, PASSWORD) == "OK"
        for node in self.user_nodes():
            with self.client(node) as client:
                client.ok("ACL", "SETUSER", USER, *RULES)
        wait_until(lambda: all(map(is_known, self.processes)), 60, "every node knows the user")
        self.login = {"QUORATE_USER": USER, "QUORATE_PASSWORD": PASSWORD}

    def fill(self):
        if self.has_users:
            self.add_user()
        figures = run_load(self.ports("leader"), **self.flags(), fill=True, clients=16,
                           pipeline=max(1, min(64, 32768 // self.value_size)), timeout_ms=60000)
        self.settle(window_s=0.2)
        return figures

    def client(self, node):
        return Resp(self.resp(node), 60)

    def other_data(self, number):
        """Commands that write one collection of each type, and ten strings with a TTL."""
        members = [f"member{each}" for each in range(ELEMENTS)]
        pairs = [word for pair in enumerate(members) for word in pair]
        return [("HSET", f"hash:{number}", *pairs), ("SADD", f"set:{number}", *members),
                ("RPUSH", f"list:{number}", *members), ("ZADD", f"zset:{number}", *pairs),
                *(("SET", f"session:{number}:{each}", "x", "EX", DAY_S) for each in range(10))]

    def prepare(self):
        """Fills the keyspace as applications do: with collections and TTLs beside the strings."""
        self.fill()
        with self.client(self.leader()) as client:
            client.ok("SELECT", self.keyspace)
            for first in range(0, self.keys // 400 + 1, 50):
                commands = [command for number in range(first, first + 50)
                            for command in self.other_data(number)]
                client.send(b"".join(encode(*command) for command in commands))
                for reply in [client.read() for _ in commands]:
                    expect(not isinstance(reply, Error), reply)
        self.settle()

    def counters(self):
        """Running totals that a turn reports the growth of."""
        return {"syncs": self.syncs()}

    def helper_cpu_seconds(self):
        """Of processes that belong to the measurement, not to the system."""
        return probes.cpu_seconds(self.relay.pid) if self.relay else 0

    def finish_work(self):
        """As `settle`, with the work that earlier loads have made necessary but that is put off."""
        self.settle()

    def stay_busy(self):
        """Puts off work that it does only when idle, which would fall into a peer's turn."""

    def has_hidden_work(self):
        """Work that the CPU time of its processes does not show."""
        return False

    def settle(self, window_s=0.03):
        """Waits for the work that a load left behind, so that it falls into nobody else's turn."""
        def is_idle():
            expect(all(each.is_running() for each in self.processes.values()), "a node has ended")
            before = self.cpu_seconds()
            time.sleep(window_s)
            spent = self.cpu_seconds() - before
            return (spent < IDLE_SHARE * window_s and not self.has_hidden_work()
                    and not any(map(probes.waits_for_disk, self.pids().values())))
        wait_until(is_idle, SETTLE_LIMIT_S, "background work ends")

    def writes(self, node, limit_s):
        """Whether one write on a new connection is acknowledged; may raise as sockets do."""
        with Resp(self.resp(node), limit_s) as connection:
            return connection.command("SET", "probe", "x") == "OK"

    def has_keys(self, node):
        return isinstance(resp(self.resp(node), "GET", PROBE_KEY), bytes)

    def restart(self, node):
        """Of a node that was killed: seconds until it serves a key."""
        began = probes.now()
        process = self.start(node)

        def serves():
            expect(process.is_running(), lambda: f"node {node} ended: {process.stderr()[-150:]}")
            return self.has_keys(node)
        wait_until(serves, START_LIMIT_S, f"node {node} serves again")
        return probes.now() - began


class Quorate(System):
    """With default settings, unless `shards` or `options` say otherwise."""
    has_users = True

    def __init__(self, nodes, *data, shards=None, options=(), leaderless=False,
                 leaderless_shards=None, latencies=LOCAL):
        super().__init__(nodes + 1, *data, latencies=latencies)  # Ports for one that joins.
        self.nodes, self.shards, self.keyspace = nodes, shards or 1, int(leaderless)
        self.leaderless_shards = leaderless_shards or self.shards
        self.options = [*(["--shards", shards] if shards else [DEFAULT_SHARDS]), *options]

    def cluster(self):
        return ",".join(f"127.0.0.1:{self.link_port(node)}" for node in self.all_nodes())

    def command(self, node, **changes):
        relayed = {"advertise": f"127.0.0.1:{self.link_port(node)}"} if self.relay else {}
        return super().command(node, **{**relayed, **changes})

    def get(self, node, path):
        status, _, body = http_get(self.http(node), path)
        return status, body.decode()

    def start_all(self):
        super().start_all()
        if self.keyspace:
            code, _, err = run([QUORATE, "keyspace", "create", "loose", "--engine", "leaderless",
                                "--rf", 3, "--shards", self.leaderless_shards,
                                "--number", self.keyspace, "--http", f"127.0.0.1:{self.http(1)}"])
            expect(code == 0, err)
            wait_until(self.has_all_copies, 30, "the leaderless keyspace is on every node")

    def other_data(self, number):
        return [command for command in super().other_data(number)
                if not self.keyspace or command[0] in ("HSET", "SADD", "SET")]

    def prepare(self):
        """Leaders move to their preferred nodes after 5 s, which must not fall into a turn."""
        if "--prefer-leader-ms" not in self.options:
            wait_until(self.has_preferred_leaders, 120, "leaders are on their preferred nodes")
        super().prepare()

    def has_preferred_leaders(self):
        shards = json.loads(self.get(1, "/v1/cluster")[1])["shards"]
        return self.leaders() == [shard["replicas"][0] for shard in shards
                                  if shard["keyspace"] == "default"]

    def set_level(self, level):
        """Of the keyspace under load. Naming a level in each request would cost CPU time."""
        def has_level(node):
            return any((each["name"], each["level"]) == (name, level)
                       for each in json.loads(self.get(node, "/v1/cluster")[1])["keyspaces"])
        name = "loose" if self.keyspace else "default"
        status, _, body = http_get(self.http(1), f"/v1/cluster/keyspaces/{name}", "PATCH",
                                   {"Content-Type": "application/json"},
                                   json.dumps({"level": level}))
        expect(status == 200, body)
        wait_until(lambda: all(map(has_level, self.processes)), 60, "every node has the level")

    def has_all_copies(self):
        with Resp(self.resp(1)) as connection:
            return (connection.command("SELECT", self.keyspace) == "OK" and
                    connection.command("SET", "probe", "x", "LEVEL", "all") == "OK")

    def leaders(self):
        led = sorted((shard["id"], node) for node in self.processes
                     for status in [self.status(node)] for shard in status["shards"]
                     if shard["keyspace"] == "default" and shard["leader"] == status["self"])
        return [node for _, node in led] if len(led) == len(dict(led)) == self.shards else None

    def metrics_pages(self):
        return [self.get(node, "/metrics")[1] for node in self.processes]

    def total(self, name):
        return sum(metric(page, name) for page in self.metrics_pages())

    def thread_seconds(self, prefix):
        return sum(probes.thread_seconds(pid, prefix) for pid in self.pids().values())

    def finish_work(self):
        """The flush of the write-back cache, and with it any compaction that it makes due."""
        for node in self.processes:
            with self.client(node) as client:
                client.ok("BGREWRITEAOF")
        self.settle()

    def stay_busy(self):
        with self.client(self.leader()) as client:
            # It stores nothing, and is logged because of its size.
            client.ok("SET", "busy", bytes(BUSY_BYTES), "XX")

    def has_hidden_work(self):
        """A paced flush or compaction can take less than IDLE_SHARE."""
        before = self.thread_seconds(BACKGROUND_THREADS)
        time.sleep(PACING_PAUSE_S)
        return self.thread_seconds(BACKGROUND_THREADS) != before

    def counters(self):
        return {"syncs": self.total("quorate_log_syncs_total"),
                "elections": self.total("quorate_elections_total"),
                "flushes": self.total("quorate_table_flushes_total") / self.nodes,
                "compaction_cpu_s": self.thread_seconds("rocksdb:low") / self.nodes}


class TlsQuorate(Quorate):
    """TLS for clients and between the nodes."""
    get, client = TlsServe.get, TlsServe.client
    is_ready, status = TlsServe.is_ready, TlsServe.status

    def __init__(self, nodes, *data):
        self.authority = Authority()
        self.settings = context(self.authority.ca)
        super().__init__(nodes, *data, options=self.authority.flags())

    def flags(self):
        return {**super().flags(), "tls_ca": self.authority.ca}


class Cells(Quorate):
    """One process with 16 shards. Cell k has the ports that node k + 1 would have."""

    def __init__(self, cells, *data):
        super().__init__(cells, *data, shards=16,
                         options=["--cells", cells, "--cell-port-step", 10])
        self.nodes = 1
        self.places = [1, *range(3, cells + 2)]

    def has_preferred_leaders(self):
        return all(sum(shard["leader"] == status["self"] for shard in status["shards"]
                       if shard["keyspace"] == "default") == self.shards // len(self.places)
                   for status in map(self.status, self.places))

    def leaders(self):
        return [1] * self.shards

    def metrics_pages(self):
        return [self.get(place, "/metrics")[1] for place in self.places]


class Etcd(System):
    protocol = "etcd"

    def command(self, node):
        client, peer = (f"http://127.0.0.1:{port}" for port in (self.resp(node), self.peer(node)))
        cluster = ",".join(f"n{n}=http://127.0.0.1:{self.peer(n)}" for n in self.all_nodes())
        return [need("etcd"), "--name", f"n{node}", "--data-dir", self.data_directory(node),
                "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                "--initial-cluster", cluster, "--logger", "zap", "--log-level", "error",
                "--quota-backend-bytes", 16 << 30]

    def call(self, node, path, limit_s=1, **fields):
        body = {name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}
        status, _, answer = http_get(self.resp(node), f"/v3/{path}", "POST",
                                     body=json.dumps(body), limit_s=limit_s)
        return json.loads(answer) if status == 200 else {}

    def is_ready(self, node):
        return bool(self.call(node, "kv/range", key=PROBE_KEY))

    def prepare(self):
        self.fill()

    def has_keys(self, node):
        return "kvs" in self.call(node, "kv/range", key=PROBE_KEY)

    def writes(self, node, limit_s):
        return bool(self.call(node, "kv/put", limit_s, key="probe", value="x"))

    def leaders(self):
        return [node for node in self.processes
                for status in [self.call(node, "maintenance/status", 10)]
                if status and status.get("leader") == status["header"]["member_id"]]

    def syncs(self):
        return sum(metric(http_get(self.resp(node), "/metrics")[2].decode(),
                          "etcd_disk_wal_fsync_duration_seconds_count") for node in self.processes)


class Redis(System):
    """Node 1 is the primary, and any others are its replicas. All sync each write."""
    has_users = True

    def replication_port(self, node):
        return self.resp(node)

    def command(self, node):
        self.data_directory(node).mkdir(exist_ok=True)
        # Debian 12's redis-server has no WAITAOF.
        program = need("valkey-server") if self.nodes > 1 else peer_program()
        return [program, "--port", self.resp(node), "--bind", "127.0.0.1",
                "--dir", self.data_directory(node), "--appendonly", "yes",
                "--appendfsync", "always", "--save", "", "--repl-diskless-sync-delay", 0,
                *(["--replicaof", "127.0.0.1", self.link_port(1)] if node > 1 else [])]

    def is_ready(self, node):
        return resp(self.resp(node), "PING") == "PONG" and (node == 1 or self.is_current(node))

    def is_current(self, replica):
        wanted = self.info(1, "master_repl_offset")
        with self.client(replica) as client:
            is_linked = b"master_link_status:up" in client.ok("INFO", "replication")
        return is_linked and self.info(replica, "slave_repl_offset") >= wanted

    def user_nodes(self):
        return list(self.processes)

    def info(self, node, name):
        with self.client(node) as client:
            return int(re.search(rf"^{name}:(\d+)", client.ok("INFO").decode(), re.M)[1])

    def has_hidden_work(self):
        return any(self.info(node, "aof_rewrite_in_progress") > 0 or
                   (node > 1 and not self.is_current(node)) for node in self.processes)

    def syncs(self):
        """It does not count them, but syncs after each write that is not to a socket."""
        return sum(probes.write_calls(pid) - self.info(node, "total_writes_processed")
                   for node, pid in self.pids().items())

    def counters(self):
        return {**super().counters(), "rewrites": self.info(1, "aof_rewrites"),
                "resyncs": self.info(1, "sync_full")}


class TlsRedis(Redis):
    """The load goes to a second port, with TLS."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.authority = Authority()

    def command(self, node):
        cert, key = self.authority.pair("node")
        return [*super().command(node), "--tls-port", self.http(node), "--tls-cert-file", cert,
                "--tls-key-file", key, "--tls-ca-cert-file", self.authority.ca,
                "--tls-auth-clients", "no"]

    def ports(self, at):
        return [self.http(1)]

    def flags(self):
        return {**super().flags(), "tls_ca": self.authority.ca}


class Kvrocks(System):
    """Syncs each write, except while it is filled. It has no users with restricted commands."""

    def __init__(self, *arguments, memory_mib=None):
        super().__init__(*arguments)
        self.is_synced = False
        self.memory_flags = [] if memory_mib is None else [
            "--rocksdb.block_cache_size", memory_mib // 2, "--rocksdb.write_buffer_size",
            memory_mib // 4, "--rocksdb.max_write_buffer_number", 2]

    def command(self, node):
        return [need("kvrocks"), "--port", self.resp(node), "--bind", "127.0.0.1",
                "--dir", self.data_directory(node), *self.memory_flags,
                "--rocksdb.write_options.sync", "yes" if self.is_synced else "no"]

    is_ready = Redis.is_ready

    def prepare(self):
        super().prepare()
        self.processes[1].stop(limit_s=START_LIMIT_S)
        self.is_synced = True
        self.restart(1)
        expect(resp(self.resp(1), "CONFIG", "GET", "rocksdb.write_options.sync")[1] == b"yes")
        self.settle(window_s=0.2)

    def syncs(self):
        return json.loads(resp(self.resp(1), "STATS"))["rocksdb.wal.synced"]


class Floor(System):
    """floor.c with a log; its first process starts the others."""

    def arguments(self):
        return ["log", self.resp(1), self.nodes, self.directory]

    def start_all(self):
        self.processes[1] = Process([TOOLS / "floor", *self.arguments()], self.directory)
        self.wait_ready([1])

    def is_ready(self, node):
        return bool(self.pids())

    def pids(self):
        return dict(enumerate(map(int, self.processes[1].stdout().split()[1:]), 1))

    def prepare(self):
        """It keeps nothing."""

    def syncs(self):
        return sum(map(probes.write_calls, self.pids().values()))


class Echo(Floor):
    def arguments(self):
        return ["echo", self.resp(1), self.value_size]


class ReadFloor(Floor):
    def arguments(self):
        return ["read", self.resp(1), self.value_size]
