"""Clients that keep writing during an upgrade, and the check that nothing acknowledged was lost.

Every write adds something unique, so that a write in doubt may or may not be there and an
acknowledged one must be. Writes go out in pipelines, through every node in turn.
"""
import functools
import itertools
import threading
import time

from harness import Error, Resp, encode, equal, expect, wait_until

RAFT, LEADERLESS = 0, 1  # Keyspace numbers.
EXPIRES_AT_MS = 4102444800000  # The year 2100.
DUMP_OF_V = bytes.fromhex("000176090041fa9f7e4dbee97f")  # The string "v".
TAGS = 8  # Hash tags that the collections are spread over.
ROUNDS_PER_READ = 500
# What a client may be told while nodes restart. Any other error is a fault.
TRANSIENT = ("OUTCOMEUNKNOWN", "CLUSTERDOWN", "TRYAGAIN", "BUSY", "NOREPLICAS", "LOADING")


def read_settled(client, commands):
    """The replies, once none of them is an error."""
    def attempt():
        client.send(b"".join(encode(*words) for words in commands))
        replies = [client.read() for _ in commands]
        errors = [reply for reply in replies if isinstance(reply, Error)]
        if errors:
            raise ValueError(errors[0])
        return replies
    return wait_until(attempt, 30, "the node answers reads")


class Writer(threading.Thread):
    def __init__(self, cluster, keyspace):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.keyspace = keyspace
        self.acknowledged = set()  # Rounds of which every write was acknowledged.
        self.served_by = dict.fromkeys(cluster.all_nodes(), 0)
        self.attempted = 0
        self.faults = []
        self.is_stopped = threading.Event()

    def commands(self, i):
        tag = f"{{{i % TAGS}}}"
        commands = [("SET", f"key:{i}", i), ("SET", f"ttl:{i}", i, "PXAT", EXPIRES_AT_MS),
                    ("SET", f"short:{i}", i, "PX", 20), ("SET", f"deleted:{i}", i),
                    ("SADD", f"{tag}set", i), ("HSET", f"{tag}hash", i, i), ("INCR", "counter"),
                    ("SADD", f"{tag}removed", i), ("HSET", f"{tag}emptied", i, i)]
        if self.keyspace == RAFT:
            commands += [("INCR", f"once:{i}", "REQID", f"{int(time.time() * 1000)}-{i}")] * 2
            commands += [("MULTI",), ("RPUSH", f"{tag}list", i), ("RPUSH", f"{tag}twin", i),
                         ("EXEC",)]
        return commands

    def removals(self, i):
        tag = f"{{{i % TAGS}}}"
        commands = [("DEL", f"deleted:{i}"), ("SREM", f"{tag}removed", i),
                    ("HDEL", f"{tag}emptied", i)]
        if self.keyspace == LEADERLESS:
            # Weaker levels take other paths. Only the comparison of replicas judges these.
            commands += [("Q.WITH", "LEVEL", level, *words) for level in ("one", "causal")
                         for words in (("SADD", "weak", i), ("SREM", "weak", i),
                                       ("SET", f"weak:{i}", i), ("DEL", f"weak:{i}"))]
        return commands

    def send(self, client, commands):
        client.send(b"".join(encode(*words) for words in commands))
        errors = [str(reply) for reply in (client.read() for _ in commands)
                  if isinstance(reply, Error)]
        self.faults += [error for error in errors if not error.startswith(TRANSIENT)]
        return not errors

    def run(self):
        for node in itertools.cycle(self.cluster.all_nodes()):
            if self.is_stopped.wait(0.005):
                return
            i = self.attempted
            try:
                with Resp(self.cluster.resp(node)) as client:
                    if not self.send(client, [("SELECT", self.keyspace)]):
                        continue
                    self.attempted += 1
                    if self.send(client, self.commands(i)) and self.send(client, self.removals(i)):
                        self.acknowledged.add(i)
                        self.served_by[node] += 1
            except (OSError, EOFError):
                continue  # The node is restarting.

    def check(self, node):
        """Reads everything through a node. The writer may still be running."""
        rounds = sorted(self.acknowledged)
        with Resp(self.cluster.resp(node)) as client:
            read_all = functools.partial(read_settled, client)

            def read_each(command, prefix):
                return read_all([(command, f"{prefix}:{i}") for i in rounds])

            def read_tags(command, name, *more):
                replies = read_all([(command, f"{{{t}}}{name}", *more) for t in range(TAGS)])
                return [int(item) for reply in replies for item in reply]

            read_all([("SELECT", self.keyspace)])
            equal(read_each("GET", "key"), [str(i).encode() for i in rounds], "values")
            equal(set(read_each("PEXPIRETIME", "ttl")), {EXPIRES_AT_MS}, "expiry times")
            equal(set(read_each("GET", "deleted")), {None}, "deleted keys")
            equal(set(rounds) - set(read_tags("SMEMBERS", "set")), set(), "lost members")
            equal(set(rounds) - set(read_tags("HKEYS", "hash")), set(), "lost fields")
            count = int(read_all([("GET", "counter")])[0])
            expect(len(rounds) <= count <= self.attempted,
                   f"counted {count}: {len(rounds)} acknowledged, {self.attempted} attempted")
            equal(set(rounds) & set(read_tags("SMEMBERS", "removed")), set(), "removed members")
            equal(set(rounds) & set(read_tags("HKEYS", "emptied")), set(), "removed fields")
            if self.keyspace == RAFT:
                equal(set(read_each("GET", "once")), {b"1"}, "writes with a request id")
                for name in ("list", "twin"):
                    pushed = read_tags("LRANGE", name, 0, -1)
                    equal(len(pushed), len(set(pushed)), "transactions applied twice")
                    equal(set(rounds) - set(pushed), set(), "lost transactions")
        equal(self.faults, [], "errors")


class FieldWriter(Writer):
    """Writes places, fields that expire, and dumped values."""

    def commands(self, i):
        tag = f"{{{i % TAGS}}}"
        return [("GEOADD", f"{tag}places", 13, 52, i),
                ("HSETEX", f"{tag}fields", "PXAT", EXPIRES_AT_MS, "FIELDS", 1, i, i),
                ("MSETEX", 1, f"{tag}many:{i}", i, "PXAT", EXPIRES_AT_MS),
                ("RESTORE", f"restored:{i}", 0, DUMP_OF_V, "REPLACE")]

    def removals(self, i):
        return [("HSETEX", "taken", "FIELDS", 1, i, i), ("HGETDEL", "taken", "FIELDS", 1, i)]

    def check(self, node):
        """Reads in pipelines. Round by round it would be no faster than the running writer."""
        rounds = sorted(self.acknowledged)
        with Resp(self.cluster.resp(node)) as client:
            for first in range(0, len(rounds), ROUNDS_PER_READ):
                self.check_rounds(client, rounds[first:first + ROUNDS_PER_READ])
        equal(self.faults, [], "errors")

    def check_rounds(self, client, rounds):
        def read_each(command_of):
            return read_settled(client, [command_of(f"{{{i % TAGS}}}", i) for i in rounds])

        places = read_each(lambda tag, i: ("GEOHASH", f"{tag}places", i))
        equal([i for i, place in zip(rounds, places) if place == [None]], [], "lost places")
        for command_of, wanted in (
                (lambda tag, i: ("HPEXPIRETIME", f"{tag}fields", "FIELDS", 1, i), [EXPIRES_AT_MS]),
                (lambda tag, i: ("PEXPIRETIME", f"{tag}many:{i}"), EXPIRES_AT_MS),
                (lambda tag, i: ("GET", f"restored:{i}"), b"v"),
                (lambda tag, i: ("HEXISTS", "taken", i), 0)):
            for i, reply in zip(rounds, read_each(command_of)):
                equal(reply, wanted, f"round {i}")


class Cache:
    """A keyspace with a quota and an eviction policy."""

    NUMBER = 9
    QUOTA = 200_000
    VALUE = "x" * 1000
    CREATE = ("keyspace", "create", "cache", "--number", NUMBER, "--shards", 2, "--quota", QUOTA,
              "--eviction", "allkeys-lru")

    def __init__(self, cluster):
        self.cluster = cluster
        self.count = 0

    def ask(self, node, commands):
        def attempt():
            with Resp(self.cluster.resp(node)) as client:
                if client.command("SELECT", self.NUMBER) != "OK":
                    return None
                client.send(b"".join(encode(*words) for words in commands))
                replies = [client.read() for _ in commands]
            errors = [str(reply) for reply in replies if isinstance(reply, Error)]
            equal([error for error in errors if not error.startswith(TRANSIENT)], [], "errors")
            return not errors and replies
        return wait_until(attempt, 60, f"node {node} serves the cache")

    def expect_eviction(self, node):
        """Writes twice the quota, and waits until the cache is within it."""
        first, self.count = self.count, self.count + 2 * self.QUOTA // len(self.VALUE)
        self.ask(node, [("SET", f"page:{i}", self.VALUE) for i in range(first, self.count)])
        wait_until(lambda: 0.8 < self.ask(node, [("DBSIZE",)])[0] * len(self.VALUE) / self.QUOTA
                   <= 1, 60, "the cache is within its quota")


class Load:
    """The writers of both engines."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.writers = [Writer(cluster, RAFT), Writer(cluster, LEADERLESS),
                        FieldWriter(cluster, RAFT)]

    def __enter__(self):
        for writer in self.writers:
            writer.start()
        return self

    def __exit__(self, *ignored):
        for writer in self.writers:
            writer.is_stopped.set()
        for writer in self.writers:
            writer.join(60)

    def wait_served(self):
        """Until every node has acknowledged another round of each writer."""
        before = [dict(writer.served_by) for writer in self.writers]

        def is_served():
            equal([fault for writer in self.writers for fault in writer.faults], [], "errors")
            return all(writer.served_by[node] > count
                       for writer, counts in zip(self.writers, before)
                       for node, count in counts.items())
        wait_until(is_served, 60, "every node takes writes to both engines")

    def check(self, node):
        for writer in self.writers:
            writer.check(node)
