#!/usr/bin/python3
# takes: 20 s
"""CLIENT TRACKING: beside redis-server, across nodes, and with caches that must not stay stale."""
import json
import random
import threading
from concurrent.futures import ThreadPoolExecutor

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, LONG, QUORATE, Dev, Error, Process, Resp, answers_ping, case,
                     encode, equal, expect, free_base_port, http_get, main, need,
                     new_directory, note, run, wait_until)

LIMIT_S = 30
# With three replicas, one node has none.
cluster = Dev(4, options=["--", DEFAULT_SHARDS, "--prefer-leader-ms", 0, "--client-memory-max",
                          "16M"])


class Client(Resp):
    """Keeps push messages apart from replies."""

    def __init__(self, port, protocol=3):
        super().__init__(port, LIMIT_S)
        self.pushes = []
        self.ok("HELLO", protocol)

    def on_push(self, push):
        self.pushes.append(push)

    def command(self, *words):
        self.send(encode(*words))
        return self.reply()

    def reply(self):
        while self.file.peek(1)[:1] == b">":
            self.on_push(self.read())
        return self.read()

    def invalidated(self):
        """The keys of the next invalidation."""
        push = self.pushes.pop(0) if self.pushes else self.read()
        return push[-1]


def connect(node, *tracking, protocol=3):
    if cluster.process is None:
        cluster.start()
    client = Client(cluster.standalone(node), protocol)
    if tracking:
        client.ok("CLIENT", "TRACKING", *tracking)
    return client


def lab(path):
    access = json.loads(http_get(cluster.http(1), "/v1/cluster/lab")[2])
    status = http_get(int(access["url"].rpartition(":")[2]), f"/v1/lab{path}", "POST",
                      {"Authorization": f"Bearer {access['token']}"})[0]
    equal(status, 200, path)


def leader():
    with connect(1) as client:
        address = wait_until(lambda: client.ok("SENTINEL", "get-master-addr-by-name", "mymaster"),
                             LIMIT_S, "a leader")
    return next(node for node in cluster.all_nodes() if cluster.standalone(node) == int(address[1]))


LINES = """
CLIENT TRACKINGINFO; CLIENT GETREDIR; CLIENT CACHING yes; CLIENT TRACKING maybe
CLIENT TRACKING on PREFIX a; CLIENT TRACKING on BCAST OPTIN; CLIENT TRACKING on OPTIN OPTOUT
CLIENT TRACKING on REDIRECT 999999; CLIENT TRACKING on BCAST PREFIX ab PREFIX a
CLIENT TRACKING on x
MSET a 1 b 2; CLIENT TRACKING on; CLIENT TRACKINGINFO; CLIENT GETREDIR; CLIENT TRACKING on BCAST
GET a; GET missing; SET b 3; SET a 2; SET a 3; SETNX missing 1; GET a; SETNX a 4; DEL a
HSET h f 1; HGETALL h; HSET h g 2; HGET h f; EXPIRE h 1000; LLEN l; RPUSH l x; LLEN l; LPOP l
MULTI; PTTL none; GET b; EXEC; INCR b; SET none 1; GET b; MULTI; INCR b; EXEC
GET b; EVAL return(redis.call('incr','b')) 0; GET b; RENAME b c; GET c; CLIENT TRACKING off
SET c 1; CLIENT TRACKING on OPTIN; CLIENT TRACKING on OPTOUT; CLIENT CACHING no; GET c; SET c 2
CLIENT CACHING yes; CLIENT TRACKINGINFO; CLIENT CACHING yes; GET c; GET d; SET d 1; SET c 3
CLIENT CACHING yes; MULTI; PTTL d; GET c; EXEC; GET e; SET e 1; SET c 4; SET d 2
CLIENT TRACKING off
CLIENT TRACKING on OPTOUT; CLIENT CACHING no; GET c; GET d; SET c 5; SET d 5; CLIENT TRACKING off
CLIENT TRACKING on NOLOOP; GET c; SET c 6; CLIENT TRACKING off
CLIENT TRACKING on; EVAL return(redis.call('get',KEYS[1])) 1 c; SET c 7; GET c; MULTI; FLUSHDB; EXEC
CLIENT TRACKING off; CLIENT TRACKING on BCAST PREFIX x PREFIX y; MSET x1 1 y1 1; CLIENT TRACKING off
CLIENT TRACKING on BCAST PREFIX user:; CLIENT TRACKING on BCAST PREFIX us; CLIENT TRACKINGINFO
SET user:1 a; SET other b; DEL user:1; CLIENT TRACKING on BCAST PREFIX cart: NOLOOP; SET cart:1 a
RESET; HELLO 3; CLIENT GETREDIR; SET cart:1 b
"""


def transcript(client):
    result = []
    for line in filter(None, map(str.strip, LINES.replace("\n", ";").split(";"))):
        client.send(encode(*line.split()))
        reply = client.reply()
        result.append((line, None if line == "HELLO 3" else str(reply), client.pushes))
        client.pushes = []
    return result


@case("one connection gets the replies and invalidations of redis-server, in its order")
def beside_redis():
    port, directory = free_base_port(1), new_directory()
    redis = Process([need("redis-server"), "--port", port, "--bind", "127.0.0.1", "--save", ""],
                    directory, cwd=directory)
    wait_until(lambda: answers_ping(port), LIMIT_S, "redis-server answers")
    with Client(port) as theirs, connect(leader()) as ours:
        for own, wanted in zip(transcript(ours), transcript(theirs)):
            equal(own, wanted)
    redis.kill()


@case("NOLOOP leaves out a client's own writes across shards, and no write of another client")
def own_across_shards():
    own = ["MSET a 1 b 1 c 1", "RENAME a b", "MULTI", "DEL b", "RPUSH a 1", "INCR c", "EXEC",
           "BLMOVE a b LEFT LEFT 1", "DEL a b c"]
    with Dev(3, options=["--", "--shards", 4, "--prefer-leader-ms", 0]) as sharded:
        for node, mode in ((1, []), (2, []), (3, ["BCAST", "PREFIX", 3])):
            # Keys of its own, because the last round's writes may reach this node late.
            names = {tag: f"{node}{{{tag}}}".encode() for tag in "abc"}
            with Client(sharded.standalone(node)) as client, Client(sharded.standalone(1)) as other:
                client.ok("CLIENT", "TRACKING", "on", "NOLOOP", *mode)
                client.ok("MGET", *names.values())
                client.pushes.clear()
                for line in own:
                    client.ok(*(names.get(word, word) for word in line.split()))
                client.ok("PING")
                equal(client.pushes, [], f"at node {node}")
                other.ok("MSET", names["a"], 2, names["b"], 2)
                keys = client.invalidated()
                keys += client.invalidated() if len(keys) == 1 else []
                equal(sorted(keys), [names["a"], names["b"]])


@case("the reply to a client's write across shards comes before its invalidations")
def reply_first_across_shards():
    with Dev(3, options=["--", "--shards", 4, "--prefer-leader-ms", 0]) as sharded:
        for node, mode in ((1, []), (2, []), (3, ["BCAST", "PREFIX", 3])):
            with Client(sharded.standalone(node)) as client:
                client.ok("CLIENT", "TRACKING", "on", *mode)
                for turn in range(10):
                    keys = [f"{node}:{turn}{{{tag}}}".encode() for tag in "abc"]
                    client.ok("MGET", *keys)
                    client.ok("MSET", *(word for key in keys for word in (key, 1)))
                    equal(client.pushes, [], f"before the reply at node {node}")
                    client.ok("PING")
                    equal(sorted(key for push in client.pushes for key in push[1]), keys)
                    client.pushes.clear()
        with Client(sharded.standalone(1)) as client:
            client.ok("CLIENT", "TRACKING", "on")
            client.ok("MGET", *keys)
            for _ in range(10):
                client.ok("MSET", *(word for key in keys for word in (key, 1)))
                client.ok("MULTI")
                client.ok("FLUSHDB")
                client.pushes.clear()
                client.ok("EXEC")
                equal(client.pushes, [], "before the reply to FLUSHDB")
                client.ok("PING")
                equal({push[1] for push in client.pushes}, {None})


@case("every node reports writes through any other, expiry and FLUSHDB, and its own writes at once")
def across_nodes():
    for node in cluster.all_nodes():
        with connect(node, "on") as client, connect(node % 4 + 1) as writer:
            key = f"key{node}".encode()
            client.ok("SET", key, 1)
            client.ok("GET", key)
            writer.ok("SET", key, 2)
            equal(client.invalidated(), [key])
            client.ok("GET", key)
            client.ok("SET", key, 3)
            client.ok("PING")
            equal(client.pushes, [[b"invalidate", [key]]], f"after its own write at node {node}")
            client.pushes.clear()
            client.ok("GET", "weak", "LEVEL", "local")
            equal(client.invalidated(), [b"weak"])
            client.ok("SET", key, 4, "PX", 300)
            if client.ok("GET", key) is not None:
                equal(client.invalidated(), [key])
    clients = [connect(node, "on") for node in cluster.all_nodes()]
    for client in clients:
        client.ok("GET", "flushed")
    with connect(1) as writer:
        writer.ok("SET", "flushed", 1)
        writer.ok("FLUSHDB")
    for client in clients:
        with client:
            wait_until(lambda: client.invalidated() is None, LIMIT_S, "the flush")


@case("a client's own FLUSHDB, FLUSHALL, MOVE and COPY to a database invalidate with their reply")
def own_writes_between_keyspaces():
    writes = ((3, "FLUSHDB"), (4, "FLUSHALL"), (4, "MULTI; FLUSHALL; EXEC"), (3, "MOVE own 4"),
              (4, "SET own 5; COPY own 3 DB 3 REPLACE"))
    for node in cluster.all_nodes():
        for database, lines in writes * 3:
            with connect(node, "on") as client:
                client.ok("SELECT", 4)
                client.ok("DEL", "own")
                client.ok("SELECT", 3)
                key = "3" if "COPY" in lines else "own"
                client.ok("SET", key, 1)
                client.ok("PING")
                client.ok("GET", key)
                client.pushes.clear()
                client.ok("SELECT", database)
                for line in lines.split("; "):
                    client.ok(*line.split())
                client.ok("ECHO", "is not held")
                expect(client.pushes, f"no invalidation after {lines} at node {node}")


@case("a BCAST client's own flush of a leaderless keyspace invalidates with its reply")
def own_leaderless_flush():
    def keyspace(*words):
        code, _, err = run([QUORATE, "keyspace", *words, "--http",
                            f"127.0.0.1:{cluster.http(1)}"])
        equal(code, 0, err)

    connect(1).close()
    keyspace("create", "carts", "--number", 20, "--engine", "leaderless", "--shards", 4)
    try:
        for node in cluster.all_nodes():
            with connect(node) as client:
                wait_until(lambda: client.command("SELECT", 20) == "OK", LIMIT_S, "the keyspace")
                client.ok("CLIENT", "TRACKING", "on", "BCAST")
                for number in range(50):
                    client.ok("SET", f"cart:{number}", 1)
                    client.ok("GET", f"cart:{number}")
                    client.pushes.clear()
                    client.ok("FLUSHDB")
                    client.ok("ECHO", "is not held")
                    expect(client.pushes, f"no invalidation after flush {number} at node {node}")
    finally:
        keyspace("drop", "carts", "--force")


@case("invalidations are redirected to a RESP2 subscriber of another node, until it has gone")
def redirect():
    with connect(1, protocol=2) as target, connect(3) as writer:
        number = target.ok("CLIENT", "ID")
        target.ok("SUBSCRIBE", "__redis__:invalidate")
        with connect(2, "on", "REDIRECT", number, "BCAST", "PREFIX", "p:") as client:
            writer.ok("SELECT", 9)
            writer.ok("MSET", "p:1", 1, "q:1", 1)
            equal(target.read(), [b"message", b"__redis__:invalidate", [b"p:1"]])
            equal(writer.ok("CLIENT", "KILL", "ID", number), 1)
            expect(target.is_closed_by_peer())
            writer.ok("SET", "p:2", 1)
            equal(client.read(), [b"tracking-redir-broken", number])


@case("past their memory limit the oldest tracked keys are invalidated")
def limit():
    keys = [b"%04d" % number + b"k" * 8000 for number in range(600)]
    with connect(2, "on") as client:
        for key in keys:
            client.ok("GET", key)
        expect(50 < len(client.pushes) < 200, len(client.pushes))
        equal([push[1][0] for push in client.pushes], keys[:len(client.pushes)])


@case("tracking-table-max-keys invalidates the oldest keys, also when it is lowered")
def key_limit():
    with connect(3, "on") as client:
        client.ok("MGET", "one", "two", "three")
        client.ok("CONFIG", "SET", "tracking-table-max-keys", 2)
        equal(client.invalidated(), [b"one"])
        client.ok("GET", "four")
        equal(client.invalidated(), [b"two"])
        client.ok("CONFIG", "SET", "tracking-table-max-keys", 0)


def takes_writes(node, key="probe"):
    with connect(node) as client:
        return client.command("SET", key, node) == "OK"


@case("a node that is cut off flushes its clients' caches")
def cut_off():
    node = leader()
    with connect(node, "on") as client:
        client.ok("GET", "cached")
        lab(f"/nodes/{node}/isolate")
        try:
            equal(client.invalidated(), None)
        finally:
            lab("/heal")
    wait_until(lambda: all(map(takes_writes, cluster.all_nodes())), LIMIT_S, "all are back")


@case("a connection is closed when its invalidations cannot reach another node's subscriber")
def redirect_cut_off():
    with connect(1, protocol=2) as target:
        number = target.ok("CLIENT", "ID")
        target.ok("SUBSCRIBE", "__redis__:invalidate")
        with connect(2, "on", "REDIRECT", number) as client:
            client.ok("GET", "cached")
            lab("/nodes/1/isolate")
            try:
                wait_until(lambda: takes_writes(3, "cached"), LIMIT_S, "a write")
                expect(client.is_closed_by_peer())
            finally:
                lab("/heal")
    wait_until(lambda: all(map(takes_writes, cluster.all_nodes())), LIMIT_S, "all are back")


class Cache(Client):
    """Caches as a library does, and reads and writes in pipelines."""

    def __init__(self, node):
        super().__init__(cluster.resp(node))
        self.values = {}
        self.flushes = 0
        self.ok("SELECT", 7)
        self.ok("CLIENT", "TRACKING", "on")

    def on_push(self, push):
        self.flushes += push[1] is None
        for key in list(self.values) if push[1] is None else push[1]:
            self.values.pop(key, None)

    def step(self, keys):
        lines = [(random.choice(("GET", "GET", "INCR")), random.choice(keys)) for _ in range(8)]
        lines = [line for line in lines if line[0] == "INCR" or line[1] not in self.values]
        self.send(b"".join(encode(*line) for line in lines))
        for name, key in lines:
            reply = self.reply()
            if name == "GET" and not isinstance(reply, Error):
                self.values[key] = reply

    def agrees_with(self, truth):
        self.ok("PING")
        return all(value == truth[key] for key, value in self.values.items())


def shard_count(node):
    keyspaces = json.loads(http_get(cluster.http(node), "/v1/cluster")[2])["keyspaces"]
    return next((keyspace["shards"] for keyspace in keyspaces
                 if keyspace["name"] == "db7" and not keyspace["reshard"]), None)


@case("no cache stays stale under contention, failovers and a reshard")
def coherence():
    keys = [b"n%d" % number for number in range(12)]
    with connect(1) as client:
        client.ok("SELECT", 7)
        client.ok("SET", keys[0], 0)
    caches = [Cache(node) for node in cluster.all_nodes()]

    def round_with(fault):
        done = threading.Event()

        def work(cache):
            for _ in range(20):
                cache.step(keys)
            while not done.is_set():
                cache.step(keys)
        with ThreadPoolExecutor(len(caches)) as pool:
            running = pool.map(work, caches)
            try:
                fault()
            finally:
                done.set()
            list(running)
        with connect(1) as client:
            client.ok("SELECT", 7)
            truth = dict(zip(keys, client.ok("MGET", *keys)))
        for cache in caches:
            wait_until(lambda: cache.agrees_with(truth), LIMIT_S, "a cache is up to date")
        return sum(len(cache.values) for cache in caches)

    def fail_over():
        def current():
            shards = cluster.status(other)["shards"]
            return next((shard["leader"] for shard in shards if shard["keyspace"] == "db7"), None)
        other = next(node for node in cluster.all_nodes()
                     if any(shard["keyspace"] == "db7" and shard["leader"] not in (None, 0, node)
                            for shard in cluster.status(node)["shards"]))
        old = current()
        lab(f"/nodes/{old}/isolate")
        wait_until(lambda: current() not in (None, 0, old), LIMIT_S, "another leader")
        lab("/heal")

    def reshard():
        code, out, err = run([QUORATE, "reshard", "db7", "--shards", 3, "--force", "--http",
                              f"127.0.0.1:{cluster.http(1)}"])
        equal(code, 0, out + err)
        wait_until(lambda: all(shard_count(node) == 3 for node in cluster.all_nodes()), LIMIT_S,
                   "the reshard is over")

    quiet = [lambda: None] * (200 if LONG else 5)
    faults = [fail_over] * (10 if LONG else 1) + [reshard]
    compared = sum(map(round_with, quiet + faults + quiet))
    expect(compared > 0, "nothing was cached")
    note(f"{compared} cached values compared, {sum(cache.flushes for cache in caches)} flushes")


@case("BCAST reports only the keys that the user may read")
def users():
    with connect(1) as admin:
        admin.ok("ACL", "SETUSER", "shop", "on", "nopass", "~shop:*", "+@all")
        with connect(1) as client:
            client.ok("AUTH", "shop", "any")
            client.ok("CLIENT", "TRACKING", "on", "BCAST")
            admin.ok("MSET", "secret", 1, "shop:1", 1)
            equal(client.invalidated(), [b"shop:1"])
            admin.ok("ACL", "SETUSER", "shop", "resetkeys")
            equal(client.invalidated(), None)


@case("BCAST is not flushed again for a lost keyspace that the user may not read")
def foreign_keyspace():
    with connect(1) as admin, connect(1) as client:
        admin.ok("ACL", "SETUSER", "guest", "on", "nopass", "~*", "+@all", "resetkeyspaces")
        client.ok("AUTH", "guest", "any")
        client.ok("CLIENT", "TRACKING", "on", "BCAST")
        lab("/nodes/1/isolate")
        try:
            equal(client.invalidated(), None)

            def is_quiet():
                client.pushes.clear()
                return client.command("PING") and not client.pushes
            wait_until(is_quiet, LIMIT_S, "a PING without a flush")
        finally:
            lab("/heal")


if __name__ == "__main__":
    main()
