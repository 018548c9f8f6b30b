#!/usr/bin/python3
# takes: 20 s
"""Requests that change nothing add no log entry, and keep the guarantees of writes. Three nodes
with TLS, users and lease reads."""
import contextlib
import functools
import itertools
import select
import signal
import time

import e2e_path  # noqa: F401
import redis
from harness import (DEFAULT_SHARDS, QUORATE, STEADY_LEADERS, Error, case, contains, encode, equal,
                     expect, http_get, main, wait_until)
from helpers.tls_harness import Authority, TlsServe, context, must

USERS = {"admin": "~* &* +@all", "app": "~* &* +@all -@dangerous", "reader": "%R~* +@all -@admin"}
CALL = "return redis.call(unpack(ARGV))"
LIBRARY = f"#!lua name=any\nredis.register_function('any', function(_, ARGV) {CALL} end)"
NEVER_MS = 4_000_000_000_000
DATA = f"""SET string v; SET number 1; SET lasting v PXAT {NEVER_MS}; HSET hash f v; RPUSH list a
    SADD set a; ZADD zset 1 a; XADD stream 1-0 f v; XGROUP CREATE stream g $"""
KEYS = "string number lasting hash list set zset stream none other".split()
# Each finds nothing to do in DATA.
NO_OPS = """SET string x NX; SET string x NX PX 60000; SET string x NX GET; SET none x XX
    SET string x IFEQ y; SET string x IFNE v; SETNX string x; MSETNX none x string x
    MSETEX 1 string x NX; HSETNX hash f x; HSETEX hash FNX FIELDS 1 f x; LPUSHX none a
    RPUSHX none a; ZADD zset NX 2 a; ZADD zset XX 2 b; ZADD zset GT 0 a; RENAMENX string number
    LPOP none; RPOP none; RPOP none 2; LMPOP 2 none other LEFT; LMOVE none list LEFT RIGHT
    RPOPLPUSH none list; SPOP none; SMOVE set other b; ZPOPMIN none; ZPOPMAX none
    ZMPOP 1 none MIN
    DEL none; DEL none other; UNLINK none; GETDEL none; DELEX string IFEQ y; HDEL hash g
    HGETDEL hash FIELDS 1 g; LREM list 0 b; LTRIM none 0 1; SREM set b
    ZREM zset b; ZREMRANGEBYSCORE zset 5 6; ZREMRANGEBYRANK zset 5 6; ZREMRANGEBYLEX zset [x [y
    XDEL stream 9-0; XDELEX stream IDS 1 9-0; XACK stream g 9-0; XACKDEL stream g IDS 1 9-0
    XTRIM stream MAXLEN 5
    EXPIRE none 60; PEXPIRE none 60; EXPIREAT none 1; PEXPIREAT none 1; EXPIRE string 60 XX
    EXPIRE lasting 60 GT; PERSIST string; GETEX none EX 60; GETEX string PERSIST
    HEXPIRE hash 60 FIELDS 1 g; HPEXPIRE hash 60 XX FIELDS 1 f; HPERSIST hash FIELDS 1 f
    HGETEX hash EX 60 FIELDS 1 g"""
numbers = itertools.count()


def lines(text):
    return [tuple(line.split()) for line in text.replace("\n", ";").split(";")]


class Cluster(TlsServe):
    def __init__(self):
        self.authority = Authority()
        super().__init__(3, context(self.authority.ca),
                         [DEFAULT_SHARDS, *STEADY_LEADERS, "--lease-reads",
                          *self.authority.flags()])
        self.start_all()
        with self.client() as client:
            for user, rules in USERS.items():
                client.ok("ACL", "SETUSER", user, "on", ">secret", *rules.split())
            client.ok("FUNCTION", "LOAD", LIBRARY)
            client.ok("ACL", "SETUSER", "default", "-@all", "+@read", "+@admin")
        wait_until(lambda: all(map(self.knows_users, self.all_nodes())), 30, "the users are known")
        self.head = self.leader()
        self.followers = [node for node in self.all_nodes() if node != self.head]
        self.both = (self.head, self.followers[0])
        with self.log_in(self.head) as client:
            for words in [*lines(DATA), ("XGROUP", "CREATECONSUMER", "stream", "g", "c")]:
                client.ok(*words)

    def knows_users(self, node):
        with self.client(node) as client:
            return isinstance(client.command("DEL", "none"), Error)

    def log_in(self, node, user="app"):
        client = self.client(node)
        client.ok("AUTH", user, "secret")
        return client

    def entries(self):
        return sum(shard["commit"] for shard in self.status(self.head)["shards"])

    def unlogged(self):
        return self.metric(self.head, "quorate_unlogged_writes_total")

    def is_unlogged(self, action):
        """Tries again if the shard has logged something of its own meanwhile."""
        for _ in range(5):
            before = self.entries()
            action()
            if self.entries() == before:
                return True
        return False

    @contextlib.contextmanager
    def paused(self, *nodes):
        try:
            for node in nodes:
                self.processes[node].send_signal(signal.SIGSTOP)
            for node in nodes:
                with open(f"/proc/{self.processes[node].pid}/stat") as stat:
                    wait_until(lambda: stat.seek(0) == 0 and ") T " in stat.read(), 10, "it stops")
            yield
        finally:
            for node in nodes:
                self.processes[node].send_signal(signal.SIGCONT)


shared = functools.cache(Cluster)


def new_id():
    return f"{int(time.time() * 1000)}-{next(numbers)}"


def pipelined(client, *commands):
    client.send(b"".join(encode(*words) for words in commands))
    return [client.read() for _ in commands]


def transaction(client, *commands):
    return pipelined(client, ("MULTI",), *commands, ("EXEC",))[-1]


SHAPES = {
    "alone": lambda client, words: client.ok(*words),
    "in a script": lambda client, words: client.ok("EVAL", CALL, 0, *words),
    "in a function": lambda client, words: client.ok("FCALL", "any", 0, *words),
    "in a transaction": lambda client, words: transaction(client, words)[0],
}


def stored(client):
    return [(client.ok("DUMP", key), client.ok("PEXPIRETIME", key)) for key in KEYS]


@case("conditional sets, pops, removals and changes of expiry that find nothing to do add no entry")
def single_commands():
    cluster = shared()
    logged = []
    for node in cluster.both:
        with cluster.log_in(node) as client, cluster.log_in(node) as watcher:
            before = stored(client)
            watcher.ok("WATCH", *KEYS)
            for words in lines(NO_OPS):
                wanted = client.ok("Q.WITH", "REQID", new_id(), *words)
                if not cluster.is_unlogged(lambda: equal(client.ok(*words), wanted, str(words))):
                    logged.append(" ".join(words))
            equal(stored(client), before)
            equal(transaction(watcher, ("SET", "watched", 1)), ["OK"], "after WATCH of all keys")
    equal(logged, [], "logged")


@case("scripts, functions and transactions that read or find nothing to do add no entry")
def wrapped_commands():
    cluster = shared()
    logged = []
    for node, (name, shape) in itertools.product(cluster.both, list(SHAPES.items())[1:]):
        with cluster.log_in(node) as client:
            commands = lines(NO_OPS + "; GET string; HGETALL hash; EXISTS none")

            def run_all():
                for words in commands:
                    reply = shape(client, words)
                    expect(not isinstance(reply, Error), f"{words} {name}: {reply}")
            if not cluster.is_unlogged(run_all):
                logged += [f"{' '.join(words)} {name}" for words in commands
                           if not cluster.is_unlogged(lambda: shape(client, words))]
            equal(shape(client, ("GET", "string")), b"v")
            equal(shape(client, ("SET", "string", "x", "NX")), None)
    equal(logged, [], "logged")


@case("a script by its hash, polls of Huey and of a stream, BLPOP and an HTTP DELETE add no entry")
def other_forms():
    cluster = shared()
    poll = [("HEXISTS", "hash", "g"), ("HGET", "hash", "f"), ("HDEL", "hash", "g")]
    for node in cluster.both:
        with cluster.log_in(node) as client:
            sha = client.ok("SCRIPT", "LOAD", CALL)
            login = {"Authorization": "Basic YXBwOnNlY3JldA=="}  # app:secret
            for name, action, wanted in [
                    ("EVALSHA", lambda: client.ok("EVALSHA", sha, 0, "GET", "string"), b"v"),
                    ("MULTI", lambda: transaction(client, *poll), [0, b"v", 0]),
                    ("BLPOP", lambda: client.ok("BLPOP", "none", 0.01), None),
                    # It is a change whenever it renews the time when its consumer was seen.
                    ("XREADGROUP", lambda: client.ok(*"XREADGROUP GROUP g c STREAMS stream >"
                                                     .split()), None),
                    ("DELETE", lambda: http_get(cluster.http(node), "/v1/kv/default/none", "DELETE",
                                                login, tls=cluster.settings)[0], 404)]:
                expect(cluster.is_unlogged(lambda: equal(action(), wanted, name)), name)


@case("redis-py's transactions of reads, Huey's poll and a lookup script add no entry")
def redis_py():
    cluster = shared()
    for node in cluster.both:
        with redis.Redis("127.0.0.1", cluster.resp(node), username="app", password="secret",
                         ssl=True, ssl_ca_certs=str(cluster.authority.ca),
                         socket_timeout=30) as client:
            lookup = client.register_script(CALL)
            lookup(args=["GET", "string"])  # Loads it.
            multi = functools.partial(client.pipeline, transaction=True)
            for name, action, wanted in [
                    ("reads", lambda: multi().get("string").llen("list").execute(), [b"v", 1]),
                    ("poll", lambda: multi().hexists("hash", "g").hget("hash", "g")
                     .hdel("hash", "g").execute(), [False, None, 0]),
                    ("script", lambda: lookup(args=["GET", "string"]), b"v"),
                    ("script in a transaction",
                     lambda: multi().evalsha(lookup.sha, 0, "GET", "string").execute(), [b"v"])]:
                expect(cluster.is_unlogged(lambda: equal(action(), wanted, name)), name)


@case("an equal value, a message and a request id are logged")
def still_logged():
    cluster = shared()
    equal_values = f"""SET string v; SET string v XX; SET string v IFEQ v; HSET hash f v
        PEXPIREAT lasting {NEVER_MS}; INCRBY number 0; LTRIM list 0 -1"""
    for node in cluster.both:
        with cluster.log_in(node) as client:
            actions = {f"{words} {name}": functools.partial(shape, client, words)
                       for name, shape in SHAPES.items() for words in lines(equal_values)}
            actions |= {f"PUBLISH {name}": functools.partial(SHAPES[name], client,
                                                             ("PUBLISH", "news", "x"))
                        for name in ("in a script", "in a function")}
            actions["PUBLISH in a transaction"] = lambda: transaction(
                client, ("DEL", "none"), ("PUBLISH", "news", "x"))
            actions["REQID"] = lambda: client.ok("Q.WITH", "REQID", new_id(), "DEL", "none")
            for name, action in actions.items():
                before = cluster.entries(), cluster.unlogged()
                action()
                expect(cluster.entries() > before[0], f"{name} has no entry")
                equal(cluster.unlogged(), before[1], name)


@case("a repeated request id gets its first reply, though the key has appeared since")
def repeated_id():
    cluster = shared()
    for node in cluster.both:
        with cluster.log_in(node) as client:
            key, deletion, taking = f"repeated{node}", new_id(), new_id()
            equal(client.ok("Q.WITH", "REQID", deletion, "DEL", key), 0)
            for _ in range(2):
                equal(client.ok("SET", key, "mine", "NX", "REQID", taking), "OK")
            equal(client.ok("Q.WITH", "REQID", deletion, "DEL", key), 0)
            equal(client.ok("GET", key), b"mine")


@case("a request that meets an overdue key is answered only after an entry has expired the key")
def overdue_key():
    cluster = shared()
    for node, (name, shape) in itertools.product(cluster.both, SHAPES.items()):
        with cluster.log_in(node) as client:
            before = cluster.entries()
            client.ok("SET", "overdue", 1, "PX", 1)
            time.sleep(0.003)
            equal(shape(client, ("SET", "overdue", 2, "XX")), None, name)
            expect(cluster.entries() >= before + 2, f"{name}: only the SET has an entry")


@case("it sees the earlier writes of its connection and of others, and not the later ones")
def order():
    cluster = shared()
    steps = lines("""DEL k; SET k 1; SET k 2 NX; GET k; DEL k; SET k 3 XX; RPOP k; LPUSH k 4; RPOP k
        RPOP k""")
    wanted = [0, "OK", None, b"1", 1, None, None, 1, b"4", None]
    for node in cluster.both:
        with cluster.log_in(node) as client, cluster.log_in(cluster.followers[1]) as other:
            for pause_s in (0, 0.00005, 0.0002, 0.001) * 10:
                for words in steps:
                    client.send(encode(*words))
                    time.sleep(pause_s)
                equal([client.read() for _ in steps], wanted)
                other.ok("LPUSH", "k", 5)
                equal([client.ok("RPOP", "k"), client.ok("RPOP", "k")], [b"5", None])


@case("a transaction without effects obeys WATCH and ends it")
def watch():
    cluster = shared()
    for node in cluster.both:
        with cluster.log_in(node) as client, cluster.log_in(cluster.followers[1]) as other:
            client.ok("WATCH", "watched")
            equal(transaction(client, ("GET", "string")), [b"v"])
            other.ok("SET", "watched", 2)
            equal(transaction(client, ("DEL", "none")), [0], "after the end of WATCH")
            for words in (("GET", "string"), ("DEL", "none"), ("SET", "string", "lost")):
                client.ok("WATCH", "watched")
                other.ok("SET", "watched", 3)
                before = cluster.unlogged()
                equal(transaction(client, words), None, str(words))
                equal(cluster.unlogged(), before + 1, str(words))
            equal(client.ok("GET", "string"), b"v")


@case("it sends no keyspace event")
def no_events():
    cluster = shared()
    with cluster.log_in(cluster.head, "admin") as client, cluster.log_in(cluster.head) as listener:
        client.ok("CONFIG", "SET", "notify-keyspace-events", "KA")
        listener.ok("PSUBSCRIBE", "__keyspace@0__:*")

        def is_listening():
            client.ok("SET", "first", 1)
            return select.select([listener.socket], [], [], 0.1)[0]
        wait_until(is_listening, 30, "an event arrives")
        for words in lines(NO_OPS):
            client.ok(*words)
        client.ok("SET", "last", 1)
        keys = iter(lambda: listener.read()[2].partition(b":")[2], b"last")
        equal(set(keys) - {b"first"}, set())
        client.ok("CONFIG", "SET", "notify-keyspace-events", "")


@case("WAIT after it counts the followers that have what it saw, and the connection's writes")
def wait():
    cluster = shared()
    for node, sees_own in itertools.product(cluster.both, (False, True)):
        with cluster.log_in(node) as client, cluster.log_in(cluster.head) as other:
            with cluster.paused(cluster.followers[1]):
                (client if sees_own else other).ok("SET", "awaited", 1)
                equal(client.ok("SET", "awaited", 2, "NX"), None)
                wait_until(lambda: client.ok("WAIT", 1, 1000), 10, "one follower has it")
                equal(client.ok("WAIT", 2, 50), 1)
            equal(client.ok("WAIT", 2, 0), 2)


@case("its causal token covers the write that it saw")
def causal_token():
    cluster = shared()
    late = cluster.followers[1]
    for node, (name, shape) in itertools.product(cluster.both, SHAPES.items()):
        key = f"causal{next(numbers)}"
        with cluster.log_in(node) as client, cluster.log_in(cluster.head) as other, \
                cluster.log_in(late) as reader:
            client.ok("GET", "string", "LEVEL", "causal")
            older = client.ok("Q.TOKEN")
            with cluster.paused(late):
                other.ok("SET", key, "held")
                equal(shape(client, ("SET", key, "mine", "NX")), None, name)
                token = client.ok("Q.TOKEN")
                reader.send(encode("GET", key, "LEVEL", "causal", "AFTER", token))
            expect(token != older, f"{name}: the token has not changed")
            equal(reader.read(), b"held", name)


@case("a user who may only read is refused, though nothing would change")
def rights():
    cluster = shared()
    for node in cluster.both:
        with cluster.log_in(node, "reader") as client:
            equal(client.ok("GET", "string"), b"v")
            for words in lines("DEL none; SET string x NX; RPOP none; EXPIRE none 1"):
                contains(str(client.command(*words)), "NOPERM")
                contains(str(client.command("EVAL", CALL, 0, *words)), "can't access")
                contains(str(transaction(client, words)), "EXECABORT")


@case("at the quota a conditional set is refused, though it would fail, and a removal is not")
def space():
    cluster = shared()

    def set_quota(quota):
        must(QUORATE, "keyspace", "alter", "default", "--quota", quota, "--tls-ca",
             cluster.authority.ca, "--url", f"https://admin:secret@127.0.0.1:{cluster.http(1)}")

    def is_refused(client):
        return "NOSPACE" in str(client.command("SET", "filler", "x" * 1000))
    set_quota(1)
    try:
        for node in cluster.both:
            with cluster.log_in(node) as client:
                wait_until(lambda: is_refused(client), 30, "the quota is reached")
                taking = ("SET", "string", "x", "NX")
                for reply in (client.command(*taking), client.command("EVAL", CALL, 0, *taking),
                              transaction(client, taking)):
                    contains(str(reply), "NOSPACE")
                expect(cluster.is_unlogged(lambda: equal(client.ok("DEL", "none"), 0)))
    finally:
        set_quota(0)
        with cluster.log_in(cluster.head) as client:
            wait_until(lambda: not is_refused(client), 30, "the quota is gone")


@case("a transaction sent in one piece is answered in one, and holds back no other reply")
def one_write():
    cluster = shared()
    commands = [("MULTI",), ("GET", "string"), ("EXEC",)]
    with cluster.log_in(cluster.head) as whole, cluster.log_in(cluster.head) as behind_ping:
        with cluster.paused(*cluster.followers):
            whole.send(b"".join(encode(*words) for words in commands))
            behind_ping.send(b"".join(encode(*words) for words in [("PING",), *commands]))
            equal([behind_ping.read() for _ in range(3)], ["PONG", "OK", "QUEUED"])
            has_early_reply = bool(select.select([whole.socket], [], [], 0.05)[0])
        replies = [whole.read() for _ in commands]
        if not isinstance(replies[-1], Error):  # A long stall deposes the leader.
            equal((has_early_reply, replies), (False, ["OK", "QUEUED", [b"v"]]))


@case("a leader without a majority answers none, whatever its lease and the connection's level")
def needs_majority():
    cluster = shared()
    requests = [[("DEL", "none")], [("EVAL", CALL, 0, "GET", "string")],
                [("MULTI",), ("GET", "string"), ("EXEC",)]]
    with contextlib.ExitStack() as stack:
        clients = []
        for level, commands in itertools.product(("linearizable", "causal", "local"), requests):
            client = stack.enter_context(cluster.log_in(cluster.head))
            for words in [("CLIENT", "LEVEL", level), *commands[:-1]]:
                client.ok(*words)
            clients.append((client, commands[-1]))
        with cluster.log_in(cluster.head) as reader:
            reader.ok("GET", "string")  # Renews the lease.
        with cluster.paused(*cluster.followers):
            for client, words in clients:
                client.send(encode(*words))
            time.sleep(0.3)
            for client, words in clients:
                if select.select([client.socket], [], [], 0)[0]:
                    reply = client.read()
                    expect(isinstance(reply, Error), f"{words[0]} was answered {reply!r}")


if __name__ == "__main__":
    main()
