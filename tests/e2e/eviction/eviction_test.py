"""Keyspaces with an eviction policy, on three real nodes: the quota holds, and clients are told."""
# takes: 40 s
import contextlib
import functools
import itertools
import json
import os
import threading

import e2e_path  # noqa: F401
import harness
from harness import Error, Resp, case, encode, equal, expect, wait_until
from helpers.settling import wait_settled

KIB = 1 << 10
MIB = 1 << 20
KEY_SIZE = 16
OOM = "OOM command not allowed when used memory > 'maxmemory'."
POLICIES = ["allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu",
            "volatile-random", "volatile-ttl"]
numbers = itertools.count(1)


@functools.cache
def shared_cluster():
    cluster = harness.Serve(3, ["--shards", 1])
    cluster.start_all()
    return cluster


class Cache:
    """A new keyspace. Its keys and values have fixed sizes, so DBSIZE tells its live bytes."""

    def __init__(self, policy, quota, shards=4, value_size=KIB - KEY_SIZE, cluster=None):
        self.cluster = cluster or shared_cluster()
        self.number = next(numbers)
        self.name = f"cache{self.number}"
        self.quota, self.value_size = quota, value_size
        self.nodes = list(self.cluster.all_nodes())
        self.serials = itertools.count()
        self.change("POST", "", name=self.name, number=self.number, shards=shards, quota=quota,
                    eviction=policy)
        self.settle()

    def __enter__(self):
        return self

    def __exit__(self, kind, *ignored):
        if kind is None:
            self.change("DELETE", f"/{self.name}?force=true")

    def settle(self):
        wait_settled(self.cluster)

    def change(self, method, path, **fields):
        status, _, body = harness.http_get(
            self.cluster.http(self.nodes[0]), f"/v1/cluster/keyspaces{path}", method,
            {"Content-Type": "application/json"}, json.dumps(fields) if fields else None, 60)
        expect(status < 300, f"{method} {path}: {status} {body}")

    def alter(self, **fields):
        self.change("PATCH", f"/{self.name}", **fields)
        self.quota = fields.get("quota", self.quota)

    def connect(self, node=None):
        client = Resp(self.cluster.resp(node or self.nodes[0]), 60)
        client.ok("SELECT", self.number)
        return client

    def new_key(self, prefix=""):
        return prefix + str(next(self.serials)).zfill(KEY_SIZE - len(prefix))

    def live_bytes(self, client):
        return client.ok("DBSIZE") * (KEY_SIZE + self.value_size)

    def write(self, size, node=None, prefix="", options=(), depth=32):
        """Writes new keys in pipelines, and returns them. Every write must succeed."""
        keys = [self.new_key(prefix) for _ in range(size // (KEY_SIZE + self.value_size))]
        with self.connect(node) as client:
            for first in range(0, len(keys), depth):
                batch = keys[first:first + depth]
                client.send(b"".join(encode("SET", key, os.urandom(self.value_size), *options)
                                     for key in batch))
                equal([client.read() for _ in batch], ["OK"] * len(batch))
        return keys

    def write_together(self, size, node, count):
        """Writes new keys with MSET, `count` at a time."""
        with self.connect(node) as client:
            for _ in range(size // count // (KEY_SIZE + self.value_size)):
                pairs = [(self.new_key(), b"x" * self.value_size) for _ in range(count)]
                client.ok("MSET", *itertools.chain(*pairs))

    def flood(self, size, write=None, clients=1, **how):
        """Writes with that many clients at each node. Returns the most live bytes that it saw."""
        peak = 0
        nodes = self.nodes * clients
        writers = [functools.partial(write or self.write, size // len(nodes), node, **how)
                   for node in nodes]
        with in_background(*writers) as threads, self.connect() as client:
            while any(thread.is_alive() for thread in threads):
                count = client.command("DBSIZE")
                peak = max(peak, 0 if isinstance(count, Error) else count)
                threads[0].join(0.005)
        return peak * (KEY_SIZE + self.value_size)

    def expect_full(self):
        with self.connect() as client:
            wait_until(lambda: self.live_bytes(client) <= self.quota, 60, "within the quota")
            size = self.live_bytes(client)
        expect(size >= 0.9 * self.quota, f"only {size} of {self.quota} bytes are left")

    def expect_to_hold(self, size, **how):
        peak = self.flood(size, **how)
        harness.note(f"peak: {peak / self.quota:.3f} of the quota")
        expect(peak <= 1.1 * self.quota, f"{peak} bytes with a quota of {self.quota}")
        self.expect_full()

    def count(self, keys):
        with self.connect() as client:
            return client.ok("EXISTS", *keys)

    def overfill(self):
        """Exceeds the quota with one key that has no TTL, and waits until all nodes know."""
        with self.connect() as client:
            client.ok("SET", "large", b"x" * self.quota)
        for node in self.nodes:
            with self.connect(node) as client:
                wait_until(lambda: is_oom(client.command("MSET", "p", 1, "q", 1, "r", 1, "s", 1))
                           and all(is_oom(client.command("SET", key, 1)) for key in "abcdefgh"),
                           10, "OOM")


@contextlib.contextmanager
def in_background(*functions):
    failures = []

    def guarded(function):
        try:
            function()
        except Exception as failure:  # It is raised in the test's thread.
            failures.append(failure)
    threads = [threading.Thread(target=guarded, args=[each], daemon=True) for each in functions]
    for thread in threads:
        thread.start()
    yield threads
    for thread in threads:
        thread.join(240)
        expect(not thread.is_alive(), "a client has not finished")
    if failures:
        raise failures[0]


def is_oom(reply):
    return isinstance(reply, Error) and str(reply).startswith(OOM)


@case("every policy keeps a keyspace within 10 % of its quota, and volatile ones spare other keys")
def _():
    for policy in POLICIES:
        with Cache(policy, 512 * KIB) as cache:
            lasting = cache.write(64 * KIB)
            cache.expect_to_hold(2 * MIB, options=("EX", 1000))
            if policy.startswith("volatile"):
                equal(cache.count(lasting), len(lasting), policy)


@case("many shards share a small quota, also with more than the quota in flight")
def _():
    with Cache("allkeys-lru", 256 * KIB, shards=512 if harness.LONG else 64) as cache:
        cache.expect_to_hold(3 * MIB, depth=128)


@case("one hash tag or one value may take the whole quota, and idle shards give way to it")
def _():
    with Cache("allkeys-lru", 2 * MIB, shards=16) as cache, cache.connect() as client:
        client.ok("SET", "large", b"x" * MIB)
        hot = cache.write(900 * KIB, prefix="{hot}")
        equal(cache.count(["large", *hot]), 1 + len(hot))
        client.ok("FLUSHDB")
        idle = cache.write(1900 * KIB)
        cache.expect_to_hold(6 * MIB, prefix="{hot}")
        expect(cache.count(idle) < len(idle) / 10, f"{cache.count(idle)} idle keys are left")


@case("a value above the quota is refused, and evicts nothing")
def _():
    with Cache("allkeys-lru", 64 * KIB) as cache, cache.connect(1) as client:
        client.ok("SET", "{a}small", 1)
        wait_until(lambda: "OOM the value is larger" in str(
            client.command("SET", "{a}large", b"x" * 65 * KIB)), 30, "the shard has its policy")
        equal(client.ok("GET", "{a}small"), b"1")

        def run_transaction(*command):
            client.ok("MULTI")
            client.ok(*command)
            return client.command("EXEC")

        refusal = run_transaction("SET", "{a}large", b"x" * 65 * KIB)
        expect("OOM the value is larger" in str(refusal), refusal)
        # This command is larger than the quota, but none of its values is.
        equal(run_transaction("HSET", "{a}hash", *("field", b"x" * KIB) * 65), [1])


@case("a value that a script makes larger than the quota is evicted before the other keys")
def _():
    script = "redis.call('SET', KEYS[1], string.rep('x', 3 * 2 ^ 20))"
    for policy in ("allkeys-lru", "allkeys-random"):
        with Cache(policy, MIB, shards=4) as cache, cache.connect() as client:
            for size in (200 * KIB, 700 * KIB):  # Before and after the shards list their keys.
                keys = cache.write(size)
                client.ok("EVAL", script, 1, "large")
                wait_until(lambda: client.ok("EXISTS", "large") == 0, 30, "it is evicted")
                left = cache.count(keys)
                harness.note(f"{policy}: {left} of {len(keys)} keys are left")
                expect(left >= len(keys) * 0.8, f"{policy}: {left} of {len(keys)} keys are left")


@case("transactions, scripts and writes across shards are slowed like other writes")
def _():
    with Cache("allkeys-random", MIB) as cache:
        value = b"x" * cache.value_size
        script = "for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1]) end return 'OK'"

        def write(node):
            with cache.connect(node) as client:
                for turn in range(30):
                    keys = [cache.new_key("{one}" * (turn % 2)) for _ in range(8)]
                    client.ok("MSET", *(word for key in keys[:4] for word in (key, value)))
                    client.ok("EVAL", script, 4, *keys[4:], value)
                    client.ok("MULTI")
                    for _ in range(8):
                        client.ok("SET", cache.new_key("{one}" * (turn % 2)), value)
                    equal(client.ok("EXEC"), ["OK"] * 8)
                    size = cache.live_bytes(client)
                    expect(size <= 1.1 * cache.quota, f"{size} live bytes")
        with in_background(*(functools.partial(write, node) for node in cache.nodes * 2)):
            pass
        cache.expect_full()


@case("many large writes across shards at once are slowed by their size")
def _():
    with Cache("allkeys-lru", 2 * MIB, value_size=4 * KIB - KEY_SIZE) as cache:
        cache.expect_to_hold(8 * MIB, write=cache.write_together, clients=6, count=5)


@case("a lower quota, or a first policy, is reached while writes go on")
def _():
    with Cache("noeviction", 1 << 30, value_size=112) as cache:
        cache.flood(4 * MIB, depth=256)
        for quota in (2 * MIB, 256 * KIB):
            cache.alter(quota=quota, eviction="allkeys-lfu")
            cache.flood(256 * KIB)
            cache.expect_full()


@case("a reshard evicts nothing by itself, and eviction goes on during and after one")
def _():
    with Cache("allkeys-lru", 4 * MIB, shards=1) as cache:
        keys = cache.write(3900 * KIB)
        cache.alter(shards=3)
        cache.settle()
        equal(cache.count(keys), len(keys))
        with in_background(lambda: (cache.alter(shards=7), cache.settle())) as (reshard,):
            while reshard.is_alive():
                cache.flood(MIB)
        cache.expect_to_hold(6 * MIB)


@case("WATCH, tracking clients and subscribers learn of an eviction")
def _():
    with Cache("volatile-ttl", 64 * KIB) as cache, cache.connect(1) as watcher, \
            cache.connect(2) as tracker, cache.connect(3) as subscriber:
        subscriber.ok("CONFIG", "SET", "notify-keyspace-events", "Ee")
        subscriber.ok("SUBSCRIBE", f"__keyevent@{cache.number}__:evicted")
        watcher.ok("SET", "victim", 1, "EX", 1000)
        tracker.ok("HELLO", 3)
        tracker.ok("CLIENT", "TRACKING", "ON")
        equal(tracker.ok("GET", "victim"), b"1")
        watcher.ok("WATCH", "victim")
        cache.overfill()
        equal(subscriber.read()[2], b"victim")
        equal(tracker.read(), [b"invalidate", [b"victim"]])
        watcher.ok("MULTI")
        watcher.ok("DEL", "victim")
        equal(watcher.command("EXEC"), None)


@case("with nothing to evict, every kind of write that adds data gets OOM, and the rest go on")
def _():
    with Cache("volatile-lru", 64 * KIB) as cache:
        with cache.connect() as client:
            client.ok("RPUSH", "{a}jobs", *range(20))
        cache.overfill()
        for node in cache.nodes:
            with cache.connect(node) as client:
                expect_oom_only_for_additions(client)
        status, _, body = harness.http_get(
            cache.cluster.http(2), f"/v1/{cache.name}/web", "PUT", body="1")
        equal((status, json.loads(body)["error"]), (507, "out_of_memory"))
        harness.contains("".join(each.stderr() for each in cache.cluster.processes.values()),
                         f"event=nothing_to_evict keyspace={cache.name}")
        with cache.connect() as client:
            equal(client.ok("EXISTS", "{a}new", "{b}new", "{c}new", "web"), 0)
            client.ok("DEL", "large")
            wait_until(lambda: client.command("SET", "{a}new", 1) == "OK", 10, "room again")


def expect_oom_only_for_additions(client):
    for keys in (["{a}new"], ["{a}new", "{b}new", "{c}new"]):
        for verb, words, fails in (("SET", [1], True), ("DEL", [], False)):
            script = f"for _, key in ipairs(KEYS) do redis.call('{verb}', key, unpack(ARGV)) end"
            equal(is_oom(client.command("EVAL", script, len(keys), *keys, *words)), fails, script)
            client.ok("MULTI")
            for key in keys:
                client.ok(verb, key, *words)
            equal(is_oom(client.command("EXEC")), fails, f"{verb} {keys} in a transaction")
    expect(is_oom(client.command("EVAL", "#!lua\nreturn 1", 1, "{a}new")))
    for target in ("{a}active", "{b}active"):
        expect(client.ok("BLMOVE", "{a}jobs", target, "LEFT", "LEFT", 5) is not None)
    equal(client.ok("BLPOP", "{a}jobs", 5)[0], b"{a}jobs")
    equal(client.ok("STRLEN", "large"), 64 * KIB)


@case("with nothing to evict, the writes that Redis accepts above maxmemory succeed too")
def _():
    script = "redis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[#KEYS], 1)"
    for shards in (1, 4):
        with Cache("volatile-lru", 64 * KIB, shards) as cache, cache.connect() as client:
            client.ok("MSET", "{a}1", 1, "{a}2", 2)
            client.ok("HSET", "hash", "field", 1)
            client.ok("XGROUP", "CREATE", "stream", "group", "$", "MKSTREAM")
            client.ok("RPUSH", "{a}list", 1)
            with Resp(cache.cluster.resp(1)) as other:
                other.ok("SET", "moved", 1)
                cache.overfill()
                equal(other.ok("MOVE", "moved", cache.number), 1)
            for line in ("RENAME {a}1 {a}3", "RENAME {a}3 {b}3", "RENAMENX {a}2 {c}2",
                         "HEXPIRE hash 1000 FIELDS 1 field", "HPEXPIRE hash 9000000 FIELDS 1 field",
                         "HEXPIREAT hash 9999999999 FIELDS 1 field",
                         "HPEXPIREAT hash 9999999999000 FIELDS 1 field",
                         "HGETEX hash EX 1000 FIELDS 1 field", "XGROUP SETID stream group 0",
                         "LMOVE {a}list {a}list LEFT RIGHT"):
                client.ok(*line.split())
            client.ok("EVAL", "return redis.call('RENAME', KEYS[1], KEYS[2])", 2, "{b}3", "{b}4")
            for keys in (["{a}5"], ["{a}6", "{b}6"]):
                equal(client.ok("EVAL", script, len(keys), *keys), "OK")
            equal(client.ok("EXISTS", "moved", "{b}4", "{c}2", "{a}5", "{b}6"), 5)
            expect(is_oom(client.command("SET", "new", 1)))


@case("under Q.HOLDEXPIRY nothing is evicted and writes get OOM, until it ends")
def _():
    with Cache("allkeys-lru", 64 * KIB) as cache, cache.connect() as client:
        keys = cache.write(32 * KIB)
        client.ok("Q.HOLDEXPIRY")
        cache.overfill()
        equal(cache.count(keys), len(keys))
        client.ok("Q.RESUMEEXPIRY")
        wait_until(lambda: client.command("SET", "new", 1) == "OK", 10, "room again")
        expect(cache.count(["large", *keys]) <= len(keys))


@case("after the policy is removed nothing is evicted, and the quota gives NOSPACE again")
def _():
    with Cache("allkeys-lru", 256 * KIB) as cache, cache.connect() as client:
        cache.flood(2 * MIB)
        cache.alter(eviction="noeviction", quota=1 << 30)
        cache.settle()
        keys = cache.write(MIB)
        cache.alter(quota=256 * KIB)
        wait_until(lambda: str(client.command("SET", "more", 1)).startswith("NOSPACE"), 30,
                   "NOSPACE")
        equal(cache.count(keys), len(keys))


@case("a queue in another database loses nothing while a cache evicts through a crash and restarts")
def _():
    with harness.Serve(3, ["--shards", 1]) as cluster:
        cluster.start_all()
        cache = Cache("allkeys-lru", MIB, shards=6, cluster=cluster)
        with Resp(cluster.resp(1), 60) as queue:
            queue.ok("RPUSH", "jobs", *range(1000))
            cache.nodes = [1, 2]
            with in_background(lambda: cache.expect_to_hold(12 * MIB)), cache.connect() as client:
                wait_until(lambda: cache.live_bytes(client) > 0.9 * MIB, 30, "a full cache")
                cluster.processes[3].kill()
                for job in range(1000, 1100):
                    queue.ok("RPUSH", "jobs", job)
        for node in (1, 2):
            cluster.processes[node].stop()
        cluster.start_all()
        cache.nodes = [1, 2, 3]
        cache.expect_to_hold(3 * MIB)
        equal(harness.resp(cluster.resp(3), "LRANGE", "jobs", 0, -1),
              [b"%d" % job for job in range(1100)])


@case("a cache that is larger than the node's memory keeps its quota and its used keys")
def _():
    with harness.Serve(1, ["--shards", 1, "--memory", "80M"]) as cluster:
        cluster.start_all()
        cache = Cache("allkeys-lru", 100 * MIB, value_size=8 * KIB - KEY_SIZE, cluster=cluster)
        used = cache.write(MIB)
        with cache.connect() as client:
            for _ in range(60 if harness.LONG else 20):
                cache.write(8 * MIB)
                client.send(b"".join(encode("GETRANGE", key, 0, 0) for key in used))
                expect(not any(isinstance(client.read(), Error) for _ in used))
                expect(cache.live_bytes(client) <= 1.1 * cache.quota)
        cache.expect_full()
        expect(cache.count(used) >= 0.9 * len(used), f"{cache.count(used)} of {len(used)} are left")


if __name__ == "__main__":
    harness.main()
