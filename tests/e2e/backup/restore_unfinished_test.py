#!/usr/bin/python3
# takes: 40 s
"""No interface serves a keyspace whose restore is unfinished, and no backup or export takes it for
whole. The cluster's other keyspaces go on."""
import contextlib
import functools
import json
import signal
import socket

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Process, Resp, Serve, case, contains, encode, equal, expect,
                     http_get, main, new_directory, resp, run, wait_until)
from helpers import released
from helpers.archiver import Archiver, url_of
from helpers.slow_link import spawn

KEY_COUNT = 3000
VALUE = b"v" * 1000
JSON = {"Content-Type": "application/json"}
SHARED = [("GET", "k1"), ("SET", "k1", "mine", "NX"), ("MGET", "k1", "k2", "k3"), ("DEL", "k1"),
          ("DBSIZE",), ("SCAN", 0), ("KEYS", "*"), ("RANDOMKEY",), ("FLUSHDB",), ("FLUSHALL",),
          ("Q.WATCH", "k"), ("Q.INSPECT", "k1"), ("Q.WITH", "LEVEL", "causal", "GET", "k1")]
RAFT_ONLY = [("MSET", "k1", 1, "k2", 2, "k3", 3), ("RENAME", "k1", "k2"), ("BLPOP", "jobs", 0),
             ("XREAD", "BLOCK", 0, "STREAMS", "log", "$"), ("WATCH", "k1"),
             ("EVAL", "return redis.call('GET', 'k1')", 0), ("Q.IMPORT", "DONE", 0),
             ("Q.WITH", "LEVEL", "local", "GET", "k1")]


class Cluster(released.Mixed):
    def command(self, node, **changes):
        words = super().command(node, **changes)
        for mode, port in (("standalone", self.standalone), ("redis-cluster", self.redis_cluster)):
            words += ["--listener", f"name={mode},listen=127.0.0.1:{port(node)},mode={mode}"]
        return words

    def quorate(self, *words, code=0, program=QUORATE):
        got, out, err = run([program, *words], 120, env=url_of(self))
        equal(got, code, out + err)
        return out + err

    def keyspaces(self, node=1):
        return json.loads(http_get(self.http(node), "/v1/cluster")[2])["keyspaces"]

    def marks(self, node=1):
        return [one["name"] for one in self.keyspaces(node) if one["name"].startswith("restoring-")]

    def select(self, keyspace, node=1, port=Serve.resp):
        client = Resp(port(self, node))
        wait_until(lambda: client.command("SELECT", keyspace) == "OK", 30, f"keyspace {keyspace}")
        return client

    def ask(self, keyspace, *words, node=1):
        with self.select(keyspace, node) as client:
            return client.command(*words)

    def interrupt_restore(self, *flags, program=QUORATE):
        """Kills a restore when about half of a keyspace has arrived. Returns its mark."""
        with Throttle(self.resp(1), KEY_COUNT * len(VALUE) // 2) as throttle:
            process = Process([program, "restore", backup(), *flags, "--port", throttle.port],
                              new_directory(), "restore", env=url_of(self))
            wait_until(lambda: throttle.left <= 0 or not process.is_running(), 60, "half the keys")
            expect(process.is_running(), process.stderr)
            process.kill()
        (mark,) = self.marks()
        return mark


class Throttle:
    """A proxy that passes on only so many of its clients' bytes. It calls `on_change` before it
    passes on a PATCH."""

    on_change = None

    def __init__(self, to, size):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port, self.to, self.left = self.listener.getsockname()[1], to, size

    def __enter__(self):
        spawn(self.accept)
        return self

    def __exit__(self, *ignored):
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                near, far = self.listener.accept()[0], socket.socket()
                far.connect(("127.0.0.1", self.to))
                spawn(self.copy, near, far, True)
                spawn(self.copy, far, near, False)

    def copy(self, source, sink, is_counted):
        with contextlib.suppress(OSError):
            while data := source.recv(16384):
                self.left -= len(data) * is_counted
                if data.startswith(b"PATCH ") and self.on_change:
                    self.on_change()
                if self.left > 0:
                    sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)


def started(nodes=1, shards=1):
    cluster = Cluster(nodes, ["--shards", shards])
    cluster.start_all()
    return cluster


def started_released(nodes=1):
    cluster = Cluster(nodes, ["--shards", 1])
    cluster.start_all_released()
    return cluster


@functools.cache
def backup():
    """Databases 0 and 3 and the leaderless `carts`, number 4, with the same keys. Release 0.7.0
    takes it, so that both releases can restore it."""
    directory = new_directory() / "backup"
    with started_released() as source:
        old = released.program()
        source.quorate("keyspace", "create", "shop", "--number", 3, "--shards", 2, program=old)
        source.quorate("keyspace", "create", "carts", "--number", 4, "--shards", 2, "--engine",
                       "leaderless", program=old)
        for number in (0, 3, 4):
            with source.select(number) as client:
                for first in range(0, KEY_COUNT, 100):
                    client.send(b"".join(encode("SET", f"k{first + i}", VALUE) for i in range(100)))
                    equal({client.read() for _ in range(100)}, {"OK"})
                if number == 0:
                    client.ok("RPUSH", "jobs", "first")
        source.quorate("backup", directory, program=old)
    return directory


@case("a cluster that is formed for a restore is never seen empty, also after a restart")
def awaited():
    with Cluster(3, ["--await-restore"]) as cluster:
        cluster.start_all()
        cluster.processes[2].kill()
        cluster.options.remove("--await-restore")
        cluster.start(2)
        cluster.wait_ready()
        for node, words in ((1, ("GET", "k1")), (2, ("SET", "k1", "mine"))):
            contains(str(cluster.ask(0, *words, node=node)), "LOADING this cluster was formed with")
        cluster.quorate("restore", backup(), "--once")
        equal(cluster.ask(0, "GET", "k1", node=2), VALUE)
        equal(cluster.marks(), [])


@case("the command that its error names opens such a cluster without a restore")
def awaited_in_vain():
    with Cluster(1, ["--await-restore"]) as cluster:
        cluster.start_all()
        cluster.quorate(*str(cluster.ask(0, "GET", "k1")).split("`")[-2].split()[1:])
        equal(cluster.ask(0, "SET", "k1", "mine"), "OK")


def expect_loading(reply, mark, what=""):
    expect(isinstance(reply, Error) and str(reply).startswith("LOADING "), f"{what}: {reply!r:.99}")
    for part in (mark, "repeat the `quorate restore` command", "To abandon it"):
        contains(str(reply), part)


def expect_closed_to_redis_clients(cluster, keyspace, mark, is_raft=True):
    for node, port in ((1, Serve.resp), (cluster.nodes, Serve.standalone)):
        with cluster.select(keyspace, node, port) as client:
            for words in SHARED + RAFT_ONLY * is_raft:
                expect_loading(client.command(*words), mark, words)
            if is_raft:
                client.ok("UNWATCH")  # A WATCH that has failed would abort the transaction.
                equal([client.command("MULTI"), client.command("INCR", "n")], ["OK", "QUEUED"])
                expect_loading(client.command("EXEC"), mark, "EXEC")
            contains(client.ok("INFO", "persistence").decode(), "\nloading:1")


def expect_closed_to_http_clients(cluster, name, mark, is_raft=True):
    admin, get = f"/v1/cluster/keyspaces/{name}", {"operations": [{"op": "get", "key": "k1"}]}
    requests = [("GET", f"/v1/{name}/k1", {}, None), ("PUT", f"/v1/{name}/k1", {}, b"mine"),
                ("DELETE", f"/v1/{name}/k1", {}, None), ("GET", f"/v1/{name}", {}, None),
                ("GET", f"{admin}/changes", {}, None), ("GET", f"{admin}/copy?for=k1", {}, None),
                ("GET", f"/readyz/{name}", {}, None)]
    if is_raft:
        requests += [("GET", f"/v1/{name}?snapshot=1", {"Accept": "application/x-ndjson"}, None),
                     ("POST", f"/v1/{name}", JSON, json.dumps({**get, "atomic": True}))]
    for method, path, headers, body in requests:
        status, _, answer = http_get(cluster.http(1), path, method, headers, body)
        equal(status, 503, f"{method} {path}: {answer[:200]}")
        contains(answer.decode(), mark)
    answer = http_get(cluster.http(1), f"/v1/{name}", "POST", JSON, json.dumps(get))[2]
    equal([(one["status"], one["error"]) for one in json.loads(answer)["results"]],
          [(503, "loading")])
    answer = http_get(cluster.http(1), f"{admin}/commands", "POST", JSON, '[["GET","k1"]]')[2]
    expect_loading(Error(json.loads(answer)["results"][0]["error"]), mark)


def expect_whole(cluster, *keyspaces):
    for keyspace in keyspaces:
        for node in cluster.all_nodes():
            with cluster.select(keyspace, node) as client:
                keys = [f"k{i}" for i in range(0, KEY_COUNT, 30)]
                equal(set(client.ok("MGET", *keys)), {VALUE}, f"{keyspace} at node {node}")


def backed_up_names(directory):
    manifest = json.loads((directory / "manifest.json").read_text())
    return sorted(one["name"] for one in manifest["backup"]["keyspaces"])


@case("a half-restored cluster serves no database, and serves all as soon as the restore returns")
def whole_cluster():
    with started(3, shards=2) as cluster, Resp(cluster.resp(2)) as worker:
        early = cluster.select(3, node=2)
        worker.send(encode("BLPOP", "jobs", 0))
        mark = cluster.interrupt_restore()
        for node in cluster.all_nodes():
            wait_until(lambda node=node: cluster.marks(node), 30, "the mark")
            equal(http_get(cluster.http(node), "/readyz")[0], 200)
        expect_closed_to_redis_clients(cluster, 0, mark)
        expect_closed_to_redis_clients(cluster, 3, mark)
        expect_closed_to_redis_clients(cluster, 4, mark, is_raft=False)
        expect_loading(early.command("GET", "k1"), mark)
        expect_loading(cluster.ask(7, "SET", "k1", "mine"), mark)
        equal([one["provisional"] for one in cluster.keyspaces() if one["number"] == 7], [True])
        replies = [resp(cluster.redis_cluster(node), "GET", "k1") for node in cluster.all_nodes()]
        equal({str(reply).split()[0] for reply in replies} - {"MOVED"}, {"LOADING"})
        expect_closed_to_http_clients(cluster, mark, mark)
        expect_closed_to_http_clients(cluster, "shop", mark)
        expect_closed_to_http_clients(cluster, "carts", mark, is_raft=False)
        contains(cluster.quorate("get", "k1", code=1), "LOADING")
        equal(cluster.status(1)["findings"][0]["code"], "restoring")
        equal(cluster.quorate("status").count(f"({mark}) is unfinished"), 1)
        equal(cluster.quorate("doctor", code=1).count(f"({mark}) is unfinished"), 1)
        contains(http_get(cluster.http(1), "/metrics")[2], "\nquorate_restore_unfinished 1\n")
        files = new_directory()
        for words in (["backup", files / "all"], ["backup", files / "one", "--keyspace", "shop"],
                      ["export", "rdb", files / "dump.rdb", "--all"]):
            contains(cluster.quorate(*words, code=1), f"half restored ({mark})")
        equal(list(files.rglob("manifest.json")) + list(files.glob("*.rdb")), [])

        contains(cluster.quorate("restore", backup()), "is restored and verified")
        expect_whole(cluster, 0, 3, 4)
        equal(early.command("GET", "k1"), VALUE)
        # The worker either got an error and left the job, or has waited for the restore's end.
        job = worker.read()
        equal(cluster.ask(0, "LLEN", "jobs"), 1 if isinstance(job, Error) else 0)
        early.close()


@case("the other keyspaces, their subscribers and their backups go on beside a restore")
def single_keyspace():
    with started(3) as cluster, Resp(cluster.resp(2)) as listener, cluster.select(0) as client:
        listener.ok("PSUBSCRIBE", "__keyevent@*__:set")
        for source in ("shop", "carts"):
            flags = ("--keyspace", source, "--as", f"old-{source}")
            mark = cluster.interrupt_restore(*flags)
            expect_closed_to_redis_clients(cluster, mark, mark, source == "shop")
            expect_closed_to_http_clients(cluster, mark, mark, source == "shop")
            client.ok("SET", source, "mine")
            equal(listener.read()[2:], [b"__keyevent@0__:set", source.encode()])
            equal(http_get(cluster.http(1), "/readyz/default")[0], 200)
            contains(client.ok("INFO", "persistence").decode(), "\nloading:0")
            if source == "shop":
                for words in (("MOVE", source, 9999), ("COPY", source, "k1", "DB", 9999),
                              ("SWAPDB", 0, 9999)):
                    expect_loading(client.command(*words), mark, words)
            directory = new_directory() / "backup"
            contains(cluster.quorate("backup", directory), f"keyspace {mark} is left out")
            equal(backed_up_names(directory), ["default"])
            equal(client.command("FLUSHALL"), "OK")
            contains(cluster.quorate("status"), f"`quorate keyspace drop {mark} --force`")
            cluster.quorate("keyspace", "drop", mark, "--force")
            wait_until(lambda: not cluster.marks(), 30, "the drop")
        cluster.quorate("restore", backup(), *flags)
        expect_whole(cluster, "old-carts")


@case("a restore in place closes only database 0, also to a node that slept through its start")
def in_place():
    with started(3, shards=2) as cluster:
        sleeper = 3
        cluster.quorate("leader", "evict", sleeper)
        wait_until(lambda: {one["leader"] for one in cluster.status(sleeper)["shards"]} <= {1, 2},
                   30, "other leaders")
        commands = [("GET", f"k{KEY_COUNT - 1}"), ("SET", "k2", "mine", "NX"), ("DBSIZE",),
                    ("MGET", "k1", "k2", "k3", "k4"), ("MSET", "k1", 1, "k2", 2, "k3", 3, "k4", 4),
                    ("SCAN", 0)]
        clients = [cluster.select(0, sleeper) for _ in commands]
        cluster.processes[sleeper].send_signal(signal.SIGSTOP)
        for client, words in zip(clients, commands):
            client.send(encode(*words) * 3)
        flags = ("--keyspace", "default", "--in-place")
        mark = cluster.interrupt_restore(*flags)
        cluster.processes[sleeper].send_signal(signal.SIGCONT)
        for client, words in zip(clients, commands):
            with client:
                for _ in range(3):
                    expect_loading(client.read(), mark, words)
        equal(cluster.ask(5, "SET", "new", "database"), "OK")
        directory = new_directory() / "backup"
        cluster.quorate("backup", directory)
        equal(backed_up_names(directory), ["db5"])
        with cluster.select(0) as operator:
            operator.ok("Q.IDENTITY", "RESTORE")
            operator.ok("FLUSHDB")
        cluster.quorate("keyspace", "alter", mark, "--rename", "default")
        wait_until(lambda: cluster.ask(0, "DBSIZE") == 0, 30, "the restore is abandoned")
        cluster.quorate("restore", backup(), *flags)
        expect_whole(cluster, 0)


@case("a restore gives way to a client that has written just before it closed the cluster")
def late_client():
    with started() as cluster:
        with Throttle(cluster.http(1), 1 << 30) as proxy:
            proxy.on_change = lambda: resp(cluster.resp(1), "SET", "k1", "mine")
            code, _, errors = run([QUORATE, "restore", backup(), "--port", cluster.resp(1),
                                   "--http", f"127.0.0.1:{proxy.port}"])
        equal(code, 1, errors)
        contains(errors, "the cluster is not empty")
        equal(([one["name"] for one in cluster.keyspaces()], cluster.ask(0, "GET", "k1")),
              (["default"], b"mine"))


@case("an archive gives no keyspace as of a time when it was half restored")
def archive():
    with started() as cluster:
        cluster.ask(0, "SET", "own", 1)
        flags = ("--keyspace", "shop", "--as", "late")
        mark = cluster.interrupt_restore(*flags)
        with Archiver(url_of(cluster)) as archiver:
            during = archiver.catch_up()
            cluster.quorate("restore", backup(), *flags)
            after = archiver.catch_up()
            contains(archiver.restore(during, "--keyspace", mark, "--as", "half", code=1),
                     f"half restored ({mark})")
            with started() as target:
                archiver.restore(during, env=url_of(target))
                equal((target.marks(), target.ask(0, "GET", "own")), ([], b"1"))
            archiver.restore(after, "--keyspace", "late", "--as", "copy")
        expect_whole(cluster, "copy")


@case("what release 0.7.0 left half restored is closed after the upgrade, and its tool finishes it")
def left_by_release():
    old = released.program()
    with started_released() as cluster:
        mark = cluster.interrupt_restore(program=old)
        half = new_directory() / "half"
        cluster.quorate("backup", half, program=old)
        cluster.processes[1].stop()
        cluster.start_all()
        expect_closed_to_redis_clients(cluster, 0, mark)
        expect_closed_to_redis_clients(cluster, 3, mark)
        contains(cluster.quorate("restore", half, "--verify-only", code=1), "half restored")
        contains(cluster.quorate("export", "rdb", half.parent / "dump.rdb", "--all", "--backup",
                                 half, code=1), "half restored")
        cluster.quorate("restore", backup(), program=old)
        expect_whole(cluster, 0, 3, 4)


@case("a restore in place that release 0.7.0 began leaves the older databases open")
def left_in_place():
    flags = ("--keyspace", "default", "--in-place")
    with started_released() as cluster:
        cluster.ask(1, "SET", "own", 1)
        mark = cluster.interrupt_restore(*flags, program=released.program())
        cluster.processes[1].stop()
        cluster.start_all()
        cluster.quorate("upgrade", "finalize")
        expect_loading(cluster.ask(0, "GET", "k1"), mark)
        equal(cluster.ask(1, "GET", "own"), b"1")
        cluster.quorate("restore", backup(), *flags)
        expect_whole(cluster, 0)


@case("this release's tool restores into nodes of which some are of release 0.7.0")
def mixed_nodes():
    with started_released(3) as cluster:
        cluster.processes[2].stop()
        cluster.start(2)
        cluster.wait_ready()
        mark = cluster.interrupt_restore()
        expect_loading(cluster.ask(3, "GET", "k1", node=2), mark)
        cluster.quorate("restore", backup())
        wait_until(lambda: not cluster.marks(2), 30, "the end of the restore")
        expect_whole(cluster, 0, 3, 4)
        cluster.interrupt_restore("--keyspace", "shop", "--as", "late")
        for node in (1, 2):  # One of the two differs in its release from the map's leader.
            wait_until(lambda node=node: cluster.marks(node), 30, "the mark")
            directory = new_directory() / "backup"
            cluster.quorate("backup", directory, "--url", f"http://127.0.0.1:{cluster.http(node)}")
            equal(backed_up_names(directory), ["carts", "default", "shop"])


main()
