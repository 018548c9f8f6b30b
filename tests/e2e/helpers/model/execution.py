"""Runs steps on a cluster and on redis-server, and compares every reply and the final contents."""
import collections
import http.client
import time

from harness import (IO_LIMIT_S, Error, Process, Resp, free_base_port, need, new_directory,
                     wait_until)
from helpers.model import plan
from helpers.model.interfaces import Client
from helpers.model.listing import Listing

# docs/reference/errors.md: nothing was done, and the request may be sent again.
RETRYABLE = ("CLUSTERDOWN", "TRYAGAIN", "BUSY", "NOREPLICAS", "CAUSAL")
# With every node running, a request must be served within this time.
RETRY_LIMIT_S = 45
TTL_TOLERANCE_S = 3600
BALLAST_VALUE = "x" * 65536
FILLER_COUNT = 40  # Keys that only listings see.
PAGE_SIZE = 7
READERS = {b"string": ["GET"], b"set": ["SMEMBERS"], b"hash": ["HGETALL"],
           b"list": ["LRANGE", "0", "-1"], b"none": ["EXISTS"]}


class Failure(Exception):
    """`step` is the index of the failing step, or their count for the final contents. `keys` are
    the plan's keys that are involved; none when an event has failed."""

    def __init__(self, text, keys=()):
        super().__init__(text)
        self.keys = list(keys)
        self.step = None


def start_redis():
    port, directory = free_base_port(1), new_directory()
    Process([need("redis-server"), "--port", port, "--save", "", "--appendonly", "no", "--bind",
             "127.0.0.1", "--dir", directory], directory, "redis")
    return wait_until(lambda: Resp(port), IO_LIMIT_S, "redis-server listens")


def prefix_of(reply):
    return str(reply).split()[0] if isinstance(reply, Error) else None


def normalized(command, reply):
    """Without what Redis leaves open: the order of members, error texts, elapsed time."""
    if isinstance(reply, Error):
        return ("error", prefix_of(reply))
    if isinstance(reply, str):
        return reply.encode()
    if command[0] == "HGETALL":
        return sorted(zip(reply[::2], reply[1::2]))
    if command[0] in ("SMEMBERS", "HKEYS", "HVALS"):
        return sorted(reply)
    if command[0] == "TTL" and 0 <= plan.LONG_TTL_S - reply < TTL_TOLERANCE_S:
        return plan.LONG_TTL_S
    return reply


def needs_raft(command):
    """docs/guide/levels.md, "What leaderless keyspaces cannot do"."""
    if command[0] == "SET":
        return any(word in ("NX", "XX", "GET", "KEEPTTL") for word in command[3:])
    return any(template.split()[0] == command[0] for _, template in plan.RAFT_ONLY)


class Execution:
    """May run several plans on one cluster: each run has keys of its own."""

    def __init__(self, cluster, redis, library):
        self.cluster = cluster
        self.redis = redis
        self.client = Client(cluster, library)
        self.counts = collections.Counter()
        self.names = {}  # The key that stands for each key of the plan.
        self.round = 0
        self.retired = set()
        self.has_fillers = False
        self.listing = None
        self.first_use = None  # Of the last request id: the id, the command as sent, its reply.

    def close(self):
        self.client.disconnect()

    def name_of(self, key):
        return self.names.setdefault(key, f"{key}~{self.round}")

    def renamed(self, command):
        positions = plan.key_positions(command)
        return [self.name_of(word) if i in positions else word for i, word in enumerate(command)]

    def retire(self, command):
        """A write in doubt may take effect at any time, so nothing more is said of its keys."""
        for key in plan.keys_of(command):
            self.retired.add(self.name_of(key).encode())
            self.names[key] += "+"

    def forget_keys(self):
        """After a failure the keys so far may differ, which is not to count against later runs."""
        self.retired.update(self.redis.ok("KEYS", "*"))
        self.retired.update(name.encode() for name in self.names.values())

    # --- requests ---

    def judge(self, where, command, sent, reply):
        """False when the command was refused and has to be sent again."""
        if prefix_of(reply) in RETRYABLE:
            self.counts["refused"] += 1
            return False
        if prefix_of(reply) == "OUTCOMEUNKNOWN":
            self.counts["in doubt"] += 1
            self.retire(command)
            return True
        if sent != self.renamed(command):
            return True  # It followed a write in doubt in one pipeline.
        if self.cluster.config["engine"] == "leaderless" and needs_raft(command):
            wanted = Error("ERR needs a raft keyspace")
        else:
            wanted = self.redis.command(*sent)
        self.counts["compared"] += 1
        for key in plan.keys_of(sent) if self.listing else []:
            self.listing.note(key.encode(), self.redis.ok("EXISTS", key))
        if normalized(command, reply) != normalized(command, wanted):
            raise Failure(f"{where}: {' '.join(sent)[:200]!r} returned {reply!r:.300}, "
                          f"Redis {wanted!r:.300}", plan.keys_of(command))
        return True

    def send(self, interface, node, commands):
        """Until all are served. The model sees commands in the order in which that happened."""
        deadline = time.monotonic() + RETRY_LIMIT_S
        while True:
            sent = [self.renamed(command) for command in commands]
            replies = self.client.send(interface, node, sent)
            refused = [(command, reply) for command, words, reply in zip(commands, sent, replies)
                       if not self.judge(f"{interface} at node {node}", command, words, reply)]
            if not refused:
                return
            commands = [command for command, _ in refused]
            if time.monotonic() > deadline:
                raise Failure(f"{interface} at node {node}: {commands[0]} is still refused after "
                              f"{RETRY_LIMIT_S} s: {refused[0][1]}", plan.keys_of(commands[0]))
            self.cluster.resume_all()
            time.sleep(0.02)  # Back-off between retries.

    def request(self, interface, node, *commands):
        self.counts[interface] += 1
        is_sequential = interface in plan.SEQUENTIAL
        for group in [[command] for command in commands] if is_sequential else [commands]:
            self.send(interface, node, group)

    def until_served(self, what, attempt, prefixes=RETRYABLE):
        """The first result of a repeatable request that is none of these errors."""
        deadline = time.monotonic() + RETRY_LIMIT_S
        while prefix_of(reply := attempt()) in prefixes:
            if time.monotonic() > deadline:
                raise Failure(f"{what} is still refused after {RETRY_LIMIT_S} s: {reply}")
            self.cluster.resume_all()
            time.sleep(0.02)  # Back-off between retries.
        return reply

    # --- request ids ---

    def send_with_id(self, interface, node, batch_id, sent):
        return self.until_served(f"{sent} with an id",
                                 lambda: self.client.send(interface, node, [sent], batch_id)[0],
                                 (*RETRYABLE, "OUTCOMEUNKNOWN"))

    def id_first(self, interface, node, command):
        batch_id = f"{int(time.time() * 1000)}-m{self.counts['id_first']}"
        sent = self.renamed(command)
        reply = self.send_with_id(interface, node, batch_id, sent)
        self.judge(f"{interface} at node {node}, with an id", command, sent, reply)
        self.first_use = (batch_id, sent, reply)

    def id_again(self, interface, node):
        """Redis does not see the repeat, so a second effect shows in later replies."""
        if self.first_use:
            batch_id, sent, first = self.first_use
            reply = self.send_with_id(interface, node, batch_id, sent)
            if normalized(sent, reply) != normalized(sent, first):
                raise Failure(f"{interface} at node {node}: {sent} returned {first!r}, and with "
                              f"the same id {reply!r}")

    def id_misuse(self, interface, node, command):
        """Another operation on the first key of the id's request."""
        if self.first_use:
            batch_id, sent, _ = self.first_use
            other = [command[0], sent[1], *command[2:]]
            reply = self.send_with_id(interface, node, batch_id, other)
            if prefix_of(reply) != "REQIDREUSED":
                raise Failure(f"{interface} at node {node}: {other} with the id of {sent} "
                              f"returned {reply!r}")

    # --- listings ---

    def list_begin(self, way):
        if not self.has_fillers:
            fillers = [f"filler{i}" for i in range(FILLER_COUNT)]
            self.send("pipeline", 1, [["SET", key, "x"] for key in fillers])
            for key in fillers:
                del self.names[key]
            self.has_fillers = True
        self.listing = Listing(way, self.redis.ok("KEYS", "*"))

    def list_page(self, node):
        listing = self.listing
        if listing is None:
            return
        page = self.until_served("a page", lambda: self.client.page(
            listing.way, node, listing.position, PAGE_SIZE))
        if isinstance(page, Error):
            raise Failure(f"a page by {listing.way} at node {node}: {page}")
        listing.add(*page)
        if listing.is_over:
            self.listing = None
            if fault := listing.fault(self.retired):
                raise Failure(fault)

    def list_rest(self, node):
        """From node to node."""
        while self.listing:
            self.list_page(node)
            node = node % self.cluster.config["nodes"] + 1

    # --- events ---

    def event(self, name, *arguments):
        self.counts[name] += 1
        if name in plan.PROBES:
            getattr(self, name)(*arguments)
            return
        if name == "pause":
            node, duration_ms, ballast_count = arguments
            self.cluster.pause(node, duration_ms)
            for i in range(ballast_count):  # The paused node will lag by this much.
                self.send("resp", node % self.cluster.config["nodes"] + 1,
                          [["SET", f"{plan.KEYS[i % len(plan.KEYS)]}-ballast", BALLAST_VALUE]])
            return
        if name in ("restart", "replace", "restore"):
            self.client.disconnect()
        getattr(self.cluster, name)(*arguments)
        if name == "restore":
            self.client.token = b""  # A token is good for one cluster.
            self.first_use = None  # A backup has no request ids.

    # --- final contents ---

    def compare_keys(self):
        for node in self.cluster.places:
            for key in list(self.names):
                reader = READERS[self.redis.ok("TYPE", self.name_of(key)).encode()]
                self.send("pipeline", node,
                          [["TYPE", key], ["TTL", key], [reader[0], key, *reader[1:]]])

    def compare_listing(self):
        self.listing = Listing("resp", self.redis.ok("KEYS", "*"))
        self.list_rest(1)

    def compare_contents(self):
        """With the token at once; then, when replication has settled, as a new client."""
        self.compare_keys()
        self.compare_listing()
        self.cluster.settle()
        self.client.disconnect()
        self.client.token = b""
        self.compare_keys()
        self.compare_listing()

    def run(self, steps, with_contents=True):
        """Raises Failure."""
        self.names = {}
        self.listing = self.first_use = None
        self.round += 1
        index = 0
        try:
            for index, step in enumerate(steps):
                (self.request if plan.is_request(step) else self.event)(*step)
            index = len(steps)
            if with_contents:
                self.compare_contents()
        except Failure as failure:
            failure.step = index
            raise
        except (AssertionError, OSError, EOFError, http.client.HTTPException) as error:
            failure = Failure("\n".join([f"{type(error).__name__}: {error}",
                                         *self.cluster.crashes()]))
            failure.step = index
            raise failure from error
