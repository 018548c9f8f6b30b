#!/usr/bin/python3
# takes: 60 s
# time limit: 400 s
"""Backups, exports and archives of several databases hold a state that the cluster had."""
import contextlib
import json
import select
import socket
import socketserver
import threading
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Resp, Serve, case, equal, expect, http_get, main,
                     new_directory, run, wait_until)
from helpers import released
from helpers.archiver import Archiver, now_ms, time_text

DATABASES = 16
ORDERS, SHIPMENTS = 0, DATABASES - 1
JSON = {"Content-Type": "application/json"}
# Parts of requests of the tool, in the order in which it sends them.
BEGIN, SNAPSHOT, END, READ = b"/pauses?", b"/cut", b"/pauses/", b"?page=0"

cluster = Serve(3, ["--shards", 1])


def quorate(server, *words, port=None):
    url = f"http://127.0.0.1:{port or server.http(1)}"
    code, out, err = run([QUORATE, *words, "--url", url], 120)
    equal(code, 0, f"{words}: {out} {err}")


def connect(server, database, node=1):
    client = Resp(server.resp(node), 60)
    wait_until(lambda: client.command("SELECT", database) == "OK", 30, f"database {database}")
    return client


def create_databases(server):
    for database in range(DATABASES):
        with connect(server, database) as client:
            client.ok("SET", "count", 0)


class Shop(threading.Thread):
    """Stores the number of an order in one database, and then that of its shipment in another."""

    def __init__(self, server, node=1):
        super().__init__(daemon=True)
        self.clients = [connect(server, database, node) for database in (ORDERS, SHIPMENTS)]
        self.count = int(self.clients[0].ok("GET", "count"))
        self.errors = []
        self.ends = False

    def step(self):
        for client in self.clients:
            while (reply := client.command("SET", "count", self.count + 1)) != "OK":
                self.errors.append(reply)
                if self.ends:
                    return
        self.count += 1

    def run(self):
        while not self.ends:
            self.step()

    def advance(self):
        count = self.count + 3
        wait_until(lambda: self.count >= count, 60, "the shop writes")

    def __enter__(self):
        self.start()
        self.advance()
        return self

    def __exit__(self, *ignored):
        self.ends = True
        self.join(60)
        for client in self.clients:
            client.close()


@contextlib.contextmanager
def restored(*words):
    """A new node that holds what the command has put into it."""
    with Serve(1, ["--shards", 1]) as target:
        target.start_all()
        quorate(target, *words)
        yield target


def read(server, database, key="count"):
    with connect(server, database) as client:
        return client.ok("GET", key)


def expect_one_moment(*words):
    with restored(*words) as target:
        orders, shipments = int(read(target, ORDERS)), int(read(target, SHIPMENTS))
    expect(orders - shipments in (0, 1), f"{words}: {orders} orders, {shipments} shipments")


class Relay(socketserver.ThreadingTCPServer):
    """Passes the tool's requests to node 1. Runs `action` before the first that has `part`."""

    daemon_threads = True
    delay_s = 0  # How long each part of an answer is held back.

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection(self.server.node) as node:
                while readable := select.select([self.request, node], [], [], 120)[0]:
                    data = readable[0].recv(1 << 16)
                    if not data:
                        return
                    if readable[0] is self.request:
                        self.server.inspect(data.partition(b"\r\n")[0])
                    else:
                        time.sleep(self.server.delay_s)
                    (self.request if readable[0] is node else node).sendall(data)

    def __init__(self, server, part=None, action=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.node, self.port = ("127.0.0.1", server.http(1)), self.server_address[1]
        self.part, self.action, self.requests = part, action, []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def inspect(self, line):
        self.requests.append(line)
        if self.part and self.part in line:
            self.part = None
            self.action()
            self.action = None

    def count(self, part):
        return sum(part in line for line in self.requests)

    def __exit__(self, kind, *ignored):
        self.shutdown()
        self.server_close()
        expect(kind or not self.action, "the action has failed, or was not run")


def back_up(server, part=None, action=None):
    """Returns the backup's directory, and the relay through which it was taken."""
    directory = new_directory() / "backup"
    with Relay(server, part, action) as relay:
        quorate(server, "backup", directory, port=relay.port)
    return directory, relay


def cluster_page(server, node=1):
    return json.loads(http_get(server.http(node), "/v1/cluster")[2])


def shard_of(server, database):
    page = cluster_page(server)
    name = next(one["name"] for one in page["keyspaces"] if one["number"] == database)
    return next(one for one in page["shards"] if one["keyspace"] == name)


def move_leader(database, node):
    """`node` is the place of a node in the harness."""
    shard, number = shard_of(cluster, database)["id"], cluster.status(node)["self"]
    status, _, body = http_get(cluster.http(1), f"/v1/cluster/shards/{shard}/leader", "PUT", JSON,
                               json.dumps({"node": number}))
    equal(status, 200, body)
    wait_until(lambda: shard_of(cluster, database)["leader"] == number, 30, "the new leader")


@case("full and incremental backups, and exports, of 16 databases are one moment")
def backups():
    cluster.start_all()
    create_databases(cluster)
    move_leader(ORDERS, 1)
    move_leader(SHIPMENTS, 2)
    folder = new_directory()
    with Shop(cluster) as shop:
        quorate(cluster, "backup", folder / "full")
        shop.advance()
        quorate(cluster, "backup", folder / "incremental", "--since", folder / "full")
        shop.advance()
        quorate(cluster, "export", "rdb", folder / "dump.rdb", "--all")
    equal(shop.errors, [])
    expect_one_moment("restore", folder / "full")
    expect_one_moment("restore", folder / "incremental")
    expect_one_moment("import", "rdb", folder / "dump.rdb", "--all")


@case("the requests during the pause do not grow with the number of databases")
def round_trips():
    _, relay = back_up(cluster)
    first = next(at for at, line in enumerate(relay.requests) if BEGIN in line)
    last = next(at for at, line in enumerate(relay.requests) if END in line)
    equal((relay.count(BEGIN), relay.count(END)), (1, 1))
    expect(last - first <= 5, relay.requests[first:last])


@case("a FLUSHDB, alone or in a script, waits for the pause")
def flush():
    clients = [connect(cluster, database) for database in (1, 2)]

    def send():
        clients[0].send(b"FLUSHDB\r\n")
        clients[1].send(b"EVAL \"return redis.call('FLUSHDB')\" 0\r\n")
        time.sleep(0.2)
    directory, relay = back_up(cluster, SNAPSHOT, send)
    equal([client.read() for client in clients], ["OK", "OK"])
    equal([client.ok("DBSIZE") for client in clients], [0, 0])
    if relay.count(BEGIN) == 1:  # On a slow machine, the pause may have expired.
        with restored("restore", directory) as target:
            equal((read(target, 1), read(target, 2)), (b"0", b"0"))


@case("a backup whose pause expires begins again")
def expired_pause():
    with Shop(cluster) as shop:
        directory, relay = back_up(cluster, SNAPSHOT, shop.advance)
    expect(relay.count(BEGIN) >= 2, relay.requests)
    expect_one_moment("restore", directory)


@case("a change of leader during the pause lets no write through")
def new_leader():
    with Shop(cluster):
        directory, _ = back_up(cluster, SNAPSHOT, lambda: move_leader(SHIPMENTS, 3))
    expect_one_moment("restore", directory)


@case("a backup begins again if it loses the snapshot of one database")
def lost_snapshot():
    move_leader(SHIPMENTS, 3)

    def kill():
        cluster.processes[3].kill()
        shop.advance()
    try:
        with Shop(cluster) as shop:
            directory, relay = back_up(cluster, READ, kill)
    finally:
        cluster.start(3)
        cluster.wait_ready()
    expect(relay.count(BEGIN) >= 2, relay.requests)
    expect_one_moment("restore", directory)


@case("a backup has the database that was created, and the swap that was made, before its pause")
def changed_keyspaces():
    def create():
        with connect(cluster, DATABASES - 2) as old:
            quorate(cluster, "keyspace", "create", "new", "--number", 20, "--shards", 1)
            with connect(cluster, 20) as new:
                new.ok("SET", "count", "first")
            old.ok("SET", "count", "second")

    def swap():
        with connect(cluster, 3) as client:
            client.ok("SWAPDB", 3, DATABASES - 2)
            client.ok("SET", "count", "third")
    with restored("restore", back_up(cluster, BEGIN, create)[0]) as target:
        equal((read(target, 20), read(target, DATABASES - 2)), (b"first", b"second"))
    with restored("restore", back_up(cluster, BEGIN, swap)[0]) as target:
        equal((read(target, 3), read(target, DATABASES - 2)), (b"third", b"0"))


@case("writes go on, without an error, after the tool has died during the pause")
def dead_tool():
    directory = new_directory()
    with Shop(cluster) as shop, Relay(cluster, SNAPSHOT, lambda: tool.kill()) as relay:
        tool = Process([QUORATE, "backup", directory / "backup", "--http",
                        f"127.0.0.1:{relay.port}"], directory, "tool")
        wait_until(lambda: not tool.is_running(), 60, "the tool is killed")
        shop.advance()
    equal(shop.errors, [])
    expect(not (directory / "backup").exists())


@case("an archive's base, and its restores to a time and to the end, are one moment")
def archive():
    move_leader(ORDERS, 1)
    move_leader(SHIPMENTS, 2)
    with Shop(cluster) as shop, Relay(cluster) as relay:
        # The orders are read from node 1, and the shipments a little later from node 2.
        relay.delay_s = 0.05
        with Archiver({"QUORATE_URL": f"http://127.0.0.1:{relay.port}"}) as archiver:
            shop.advance()
            middle = now_ms()
            archiver.catch_up()
    expect_one_moment("restore", next((archiver.destination / "bases").iterdir()))
    expect_one_moment("restore", archiver.destination, "--at", time_text(middle))
    expect_one_moment("restore", archiver.destination, "--at", "latest")


@case("a backup is one moment while a database is resharded")
def reshard():
    name = shard_of(cluster, SHIPMENTS)["keyspace"]
    with connect(cluster, SHIPMENTS) as client:
        client.ok("MSET", *(word for i in range(2000) for word in (f"key{i}", i)))

    def begin():
        quorate(cluster, "reshard", name, "--shards", 3, "--no-wait")
    with Shop(cluster):
        directory, _ = back_up(cluster, BEGIN, begin)
    expect_one_moment("restore", directory)
    with restored("restore", directory) as target, connect(target, SHIPMENTS) as client:
        equal(client.ok("DBSIZE"), 2001)


@case("a backup that waits for a dead shard pauses no writes")
def dead_shard():
    with Serve(3, ["--shards", 1]) as server:
        server.start_all()
        quorate(server, "keyspace", "create", "lone", "--shards", 3, "--rf", 1)
        server.processes[3].kill()
        directory = new_directory()
        with Relay(server) as relay:
            tool = Process([QUORATE, "backup", directory / "backup", "--http",
                            f"127.0.0.1:{relay.port}"], directory, "tool")
            wait_until(lambda: relay.count(b"/status") >= 8 or relay.count(BEGIN), 60,
                       "the tool looks for a leader")
            equal(relay.count(BEGIN), 0)
            server.start(3)
            wait_until(lambda: not tool.is_running(), 60, "the backup ends")
        expect((directory / "backup" / "manifest.json").exists(), tool.stderr)


@case("a backup needs neither the HTTP port of the cluster map's leader, nor the map's majority")
def without_map_leader():
    with Serve(3, ["--shards", 1]) as server, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        for node in server.all_nodes():
            server.start(node, listener=f"name=http,advertise=127.0.0.1:{closed.getsockname()[1]}")
        server.wait_ready()
        quorate(server, "keyspace", "alter", "default", "--rf", 1)
        wait_until(lambda: len(shard_of(server, 0)["replicas"]) == 1, 60, "a single replica")
        places = {server.status(node)["self"]: node for node in server.all_nodes()}
        (home,) = shard_of(server, 0)["replicas"]
        port = server.http(places[home])
        with connect(server, 0) as client:
            client.ok("SET", "count", 7)

        def expect_backup():
            directory = new_directory() / "backup"
            quorate(server, "backup", directory, port=port)
            with restored("restore", directory) as target:
                equal(read(target, 0), b"7")
        quorate(server, "leader", "evict", home)
        wait_until(lambda: cluster_page(server, places[home])["map_group"]["leader"]
                   not in (home, None), 60, "another node leads the map")
        expect_backup()
        for number in places.keys() - {home}:
            server.processes[places[number]].kill()
        expect_backup()


@case("a backup is one moment through a node of release 0.7.0, and through a new one beside it")
def rolling_upgrade():
    with released.Mixed(3, ["--shards", 1]) as mixed:
        mixed.start_all_released()
        create_databases(mixed)
        with Shop(mixed, node=2):
            old, relay = back_up(mixed)
            expect(relay.count(BEGIN) > DATABASES, relay.requests)
            mixed.upgrade(1)
            new, _ = back_up(mixed)
    expect_one_moment("restore", old)
    expect_one_moment("restore", new)


if __name__ == "__main__":
    main()
