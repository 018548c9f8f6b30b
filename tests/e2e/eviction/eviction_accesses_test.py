"""Which requests count as accesses under an eviction policy, seen through OBJECT FREQ."""
# takes: 10 s
import functools
import itertools

import e2e_path  # noqa: F401
import harness
from harness import QUORATE, Error, Resp, case, equal, expect, run, wait_until
from helpers.settling import wait_settled

numbers = itertools.count()


def quorate(cluster, *words):
    code, _, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, err)


@functools.cache
def shared_cluster():
    cluster = harness.Serve(3, ["--shards", 4, "--lease-reads", "--prefer-leader-ms", 0])
    cluster.start_all()
    quorate(cluster, "keyspace", "alter", "default", "--quota", "64M", "--eviction", "allkeys-lfu")
    wait_settled(cluster)
    return cluster


class Pair:
    """Two new keys of one shard. Frequencies fall each minute, so `key` is compared with `twin`."""

    def __init__(self, client):
        self.client, number = client, next(numbers)
        self.key, self.twin = f"{{{number}}}key", f"{{{number}}}twin"
        wait_until(self.create, 30, "the shard's leader records accesses")

    def create(self):
        self.client.ok("DEL", self.key, self.twin)
        self.client.ok("MSET", self.key, 1, self.twin, 1)
        return not isinstance(self.client.command("OBJECT", "FREQ", self.key), Error)

    def lead(self):
        key, twin = (self.client.ok("OBJECT", "FREQ", name) for name in (self.key, self.twin))
        return key - twin


def in_transaction(client, *commands):
    client.ok("MULTI")
    for command in commands:
        client.ok(*command)
    client.ok("EXEC")


OTHERS = "abcdefgh"  # Keys in all shards.
READ = "return redis.call('GET', KEYS[1])"
ACCESSES = {
    "a read": lambda client, key: client.ok("GET", key),
    "a local read": lambda client, key: wait_until(
        lambda: client.ok("GET", key, "LEVEL", "local"), 10, "the replica has the key"),
    "a write": lambda client, key: client.ok("SET", key, 2),
    "a refused SET NX": lambda client, key: client.ok("SET", key, 2, "NX"),
    "a refused SET NX in a transaction": lambda client, key: in_transaction(
        client, ("SET", key, 2, "NX")),
    "a PERSIST without effect": lambda client, key: client.ok("PERSIST", key),
    "TOUCH": lambda client, key: client.ok("TOUCH", key, *OTHERS),
    "MGET across shards": lambda client, key: client.ok("MGET", key, *OTHERS),
    "a script": lambda client, key: client.ok("EVAL", READ, 1, key),
    "a read-only script": lambda client, key: client.ok("EVAL_RO", READ, 1, key),
    "a script's write": lambda client, key: client.ok("EVAL", "redis.call('SET', KEYS[1], 2)", 1,
                                                      key),
    "a script across shards": lambda client, key: client.ok("EVAL", READ, 9, key, *OTHERS),
    "a transaction": lambda client, key: in_transaction(client, ("GET", key)),
    "a transaction across shards": lambda client, key: in_transaction(
        client, ("GET", key), *(("INCR", other) for other in OTHERS)),
}


@case("reads and writes count on every path, at leaders and at followers")
def _():
    cluster = shared_cluster()
    for node, (name, access) in itertools.product(cluster.all_nodes(), ACCESSES.items()):
        with Resp(cluster.resp(node)) as client:
            pair = Pair(client)
            access(client, pair.key)
            wait_until(lambda: pair.lead() > 0, 10, f"{name} through node {node} is counted")


@case("inspections, scans and backups do not count")
def _():
    cluster = shared_cluster()
    with Resp(cluster.resp(1)) as client:
        pair = Pair(client)
        for command in ("EXISTS", "TYPE", "TTL", "WATCH"):
            client.ok(command, pair.key)
        in_transaction(client, ("PING",))
        wait_until(lambda: pair.lead() == 0, 10, "both keys have one frequency")
        client.ok("KEYS", "*")
        client.ok("SCAN", 0, "COUNT", 1000, "TYPE", "string")
        quorate(cluster, "backup", harness.new_directory() / "backup")
        frequency = client.ok("OBJECT", "FREQ", pair.key)
        expect(frequency <= 5, f"a key that was only written has the frequency {frequency}")


@case("without a policy nothing is recorded")
def _():
    cluster = shared_cluster()
    with Resp(cluster.resp(1)) as client:
        pair = Pair(client)
        quorate(cluster, "keyspace", "alter", "default", "--eviction", "noeviction", "--quota", 0)
        wait_until(lambda: isinstance(client.command("OBJECT", "FREQ", pair.key), Error), 30,
                   "the shard has no policy")
        expect(isinstance(client.command("OBJECT", "IDLETIME", pair.key), Error), "an idle time")


if __name__ == "__main__":
    harness.main()
