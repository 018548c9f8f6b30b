#!/usr/bin/python3
# takes: 40 s
# time limit: 900 s
"""`quorate import redis --follow` and `--cut-over`, from real Redis and Valkey servers."""
import contextlib
import json
import random
import select
import signal
import threading
import time

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, LONG, QUORATE, Error, Resp, Serve, Skip, case, contains,
                     encode, equal, expect, free_base_port, main, note, resp, run, settled,
                     wait_until)
from helpers import redis_values
from helpers.differential import Draw, families
from helpers.following import LIMIT_S, Importer, Redis, Relay, database, expect_same, url_of
from helpers.tls_harness import Authority

cluster = Serve(3, options=[DEFAULT_SHARDS])


def here(number=0, node=1):
    connection = Resp(cluster.resp(node), LIMIT_S)
    connection.ok("SELECT", number)
    return connection


def importer(source, *flags):
    """Into empty keyspaces."""
    for node in cluster.all_nodes():
        if node not in cluster.processes or not cluster.processes[node].is_running():
            cluster.start(node)
    cluster.wait_ready()
    equal(settled(cluster.resp(1), "FLUSHALL"), "OK")
    return Importer(source if isinstance(source, str) else source.address, cluster, *flags)


def create_keyspace(number, *flags):
    code, out, err = run([QUORATE, "keyspace", "create", f"k{number}", "--number", number, *flags,
                          "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, out + err)
    for node in cluster.all_nodes():
        wait_until(lambda node=node: resp(cluster.resp(node), "SELECT", number) == "OK", LIMIT_S,
                   "the keyspace is known")


def expect_copy(source, *numbers):
    for number in numbers or [0]:
        expect_same(database(source.port, number), database(cluster.resp(1), number),
                    f"database {number}")


def pipeline(server, commands):
    server.send(b"".join(encode(*words) for words in commands))
    return [server.read() for _ in commands]


class Counting(threading.Thread):
    """Writes what is wrong if it is applied twice, not at all, or in part."""

    def __init__(self, port, databases=(0,)):
        super().__init__(daemon=True)
        self.server = Resp(port, LIMIT_S)
        self.databases = databases
        self.count = 0
        self.is_wanted = True

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *ignored):
        self.is_wanted = False
        self.join(LIMIT_S)

    def run(self):
        while self.is_wanted:
            tag = self.count % 50
            pipeline(self.server, [
                ("SELECT", self.databases[self.count % len(self.databases)]),
                ("MULTI",), ("INCR", "{c}left"), ("INCR", "{c}right"), ("EXEC",),
                ("RPUSH", f"list:{tag}", self.count),
                ("EVAL", "redis.call('incr', KEYS[1]) redis.call('incr', KEYS[2])", 2,
                 "{c}left", "{c}right")])
            self.count += 1
            time.sleep(0.001)

    def advance(self, count=100):
        wanted = self.count + count
        wait_until(lambda: self.count >= wanted, LIMIT_S, "the writer goes on")


# --- Replaying ----------------------------------------------------------------------------------


def is_known_to_differ(words):
    """Quorate refuses these, which stops an importer: Valkey truncates a huge index, and SORT takes
    an element that begins with a zero byte for the number 0."""
    return (words[0] == "LSET" and len(str(words[2])) > 9) or \
        (words[0] != "SET" and any(word[:1] == b"\0" for word in words[2:]
                                   if isinstance(word, bytes)))


def count_reloads(following):
    return following.process.stderr().count("current max_deleted_entry_id")


def start_over(following, source, replica):
    """Both copies load a new snapshot."""
    equal(following.process.wait(), 1)
    contains(following.process.stderr(), "the copy is incomplete")
    replica.ok("REPLICAOF", "NO", "ONE")
    replica.replicate(source)
    following.start()
    following.says(" from offset ")


def replay_random(program, rounds):
    """Every family of commands, in two databases, partly in transactions. The copy is compared with
    a real replica, because a master does not send everything, such as counts of deliveries. The
    importer may stop only if a command fails in that replica too."""
    modules = {**families(), **(families(program) if program != "redis-server" else {})}
    draw = Draw(random)
    by_family = [module.generators(draw) for module in modules.values()
                 if hasattr(module, "generators")]
    between = [lambda: ("SELECT", random.choice([0, 1])),
               lambda: ("MOVE", draw.key(), random.choice([0, 1])),
               lambda: ("COPY", draw.key(), draw.key(), "DB", random.choice([0, 1]), "REPLACE")]
    with Redis(program=program) as source, Redis(program=program) as replica:
        replica.replicate(source)
        redis_values.fill(source.connection)
        with importer(source, "--all") as following:
            expect_copy(source)
            following.verify()
            source.ok("FLUSHDB")
            snapshots = 2
            for number in range(rounds):
                generators = 3 * by_family[number % len(by_family)] + random.choice(by_family)
                commands = [random.choice(generators + between)() for _ in range(150)]
                commands = [words for words in commands if not is_known_to_differ(words)]
                errors = replica.info("unexpected_error_replies")
                pipeline(source.connection, [*commands[:100], ("MULTI",), *commands[100:105],
                                             ("EXEC",), *commands[105:]])
                # Keys with a short life could expire between the two readings.
                for db in 0, 1:
                    source.ok("SELECT", db)
                    for key in source.ok("KEYS", "*"):
                        if source.ok("PTTL", key) < 1000 * LIMIT_S:
                            source.ok("PERSIST", key)
                source.ok("INCR", "rounds")
                is_acknowledged = source.ok("WAIT", 2, 1000 * LIMIT_S // 2) == 2
                if not is_acknowledged and replica.info("unexpected_error_replies") != errors:
                    snapshots += 2 + count_reloads(following)
                    start_over(following, source, replica)
                elif not is_acknowledged:
                    following.catch_up(source)
                expect_copy(replica, 0, 1)
                if number % 5 == 4:
                    source.ok(random.choice(["FLUSHDB", "FLUSHALL"]))
            equal(int(source.info("sync_full")), snapshots + count_reloads(following))


@case("an XSETID below a deleted id, which Redis 7.0 accepts, loads a new snapshot")
def lowered_stream_id():
    with Redis() as source, importer(source, "--all") as following:
        for words in ("XADD s 1-1 f v", "XADD s 5-1 f v", "XDEL s 5-1", "XSETID s 2-0"):
            if isinstance(source.connection.command(*words.split()), Error):
                raise Skip("this Redis refuses it")
        following.says("following 127", 2)
        source.ok("XADD", "s", "3-0", "f", "v")
        following.catch_up(source)
        expect_copy(source)


@case("a key that the source made without telling its replicas is found, and stops the importer")
def unreplicated_key():
    with Redis() as source, Redis() as replica, importer(source) as following:
        replica.replicate(source)
        equal(source.ok("BITFIELD", "k", "OVERFLOW", "FAIL", "INCRBY", "u8", 0, 1000), [None])
        source.ok("INCR", "other")
        following.catch_up(source)
        if source.ok("EXISTS", "k") == here().ok("EXISTS", "k"):
            raise Skip("this Redis replicates it")
        contains(following.run("--verify-only", "-o", "plain", code=1), "key\tmissing\tk")
        source.ok("RENAME", "k", "renamed")
        following.says("refuses RENAME k: ERR no such key")
        wait_until(lambda: replica.info("unexpected_error_replies") == "1", LIMIT_S,
                   "the command fails in a real replica too")
        start_over(following, source, replica)
        expect_copy(source)


@case("a snapshot of every type, and random commands of every family, leave an equal copy")
def random_commands():
    replay_random("redis-server", 400 if LONG else 15)


@case("the same holds for Valkey, whose hash fields expire", long_only=True)
def random_commands_of_valkey():
    replay_random("valkey-server", 400)


@case("each change is applied once, and transactions whole, while importer and leader are killed")
def exactly_once():
    torn = []

    def look():
        with contextlib.suppress(OSError, EOFError, AssertionError), here(node=watched) as server:
            left, right = server.ok("MGET", "{c}left", "{c}right")
            torn.extend([(left, right)] * (left != right))

    with Redis() as source, importer(source, "--all") as following:
        with Counting(source.port, (0, 3)) as writer:
            # A kill while the importer opens a database's keyspace costs a new snapshot.
            writer.advance(2)
            following.catch_up(source)
            for turn in range(30 if LONG else 2):
                leader = cluster.leader()
                watched = leader % 3 + 1
                writer.advance(random.randrange(20, 200))
                following.restart()
                for _ in range(50):
                    look()
                if turn % 3 == 0:
                    cluster.processes[leader].kill()
                    following.catch_up(source)
                    cluster.start(leader)
                    cluster.wait_ready()
        following.catch_up(source)
        expect_copy(source, 0, 3)
        equal((torn, source.info("sync_full")), ([], "1"))
        note(f"{writer.count} rounds of writes")


@case("a key lives on if the source extends it while the importer is down, and expires afterwards")
def expiry():
    with Redis() as source, importer(source) as following:
        source.ok("FLUSHDB")  # In the first transaction, which the leader evaluates.
        following.catch_up(source)
        at = int(time.time() * 1000) + 1500
        pipeline(source.connection, [
            ("SET", "lock", "me", "PXAT", at), ("SET", "doomed", 1, "PXAT", at),
            ("HSET", "session", "a", 1), ("PEXPIREAT", "session", at)])
        following.catch_up(source)
        following.process.kill()
        if pipeline(source.connection, [("HSET", "session", "b", 2), ("PERSIST", "session"),
                                        ("PEXPIRE", "lock", 3_600_000)]) != [1, 1, 1]:
            note("the machine was too slow to extend the keys")
        wait_until(lambda: time.time() * 1000 > at + 300, LIMIT_S, "the time has passed")
        following.restart()
        equal(source.ok("EXISTS", "doomed"), 0)
        following.catch_up(source)
        expect_copy(source)
        source.ok("SET", "short", 1, "PX", 500)
        following.cut_over()
        with here() as target:
            wait_until(lambda: target.ok("EXISTS", "short") == 0, LIMIT_S, "keys expire again")
            equal(target.ok("KEYS", "__*"), [])


@case("doctor notes the hold on expiry, and calls it wrong when the importer is gone")
def abandoned():
    def findings():
        out = run([QUORATE, "doctor", "-o", "json", "--http", f"127.0.0.1:{cluster.http(2)}"])[1]
        return [finding["result"] for finding in json.loads(out)["findings"]
                if finding["check"] == "expiry"]

    with Redis() as source:
        pipeline(source.connection, [("SET", "k", 1), ("SELECT", 3), ("SET", "k", 1)])
        with importer(source, "--all") as following:
            wait_until(lambda: findings() == ["note", "note"], LIMIT_S, "both holds are noted")
            following.process.kill()
            wait_until(lambda: findings() == ["wrong", "wrong"], LIMIT_S, "the importer is missed")
        for number, left in (0, ["wrong"]), (3, []):
            here(number).ok("FLUSHDB")
            wait_until(lambda left=left: findings() == left, LIMIT_S, "the hold has ended")


def relayed_importer(source, on_request, *flags):
    return Importer(source.address, cluster, *flags).through(Relay(cluster.resp(1), on_request))


@case("a flush of the copy is noticed although the reply to Q.HOLDEXPIRY is lost")
def lost_hold_reply():
    def with_lost_reply():
        """The commands of the migration, through a relay that loses that reply in keyspace 3."""
        holds = []

        def lose_reply(request):
            if b"Q.HOLDEXPIRY" in request:
                holds.append(request)
                if len(holds) == 2:
                    here(3).ok("Q.HOLDEXPIRY")
                    raise ConnectionResetError

        return relayed_importer(source, lose_reply, "--all")

    with Redis() as source:
        pipeline(source.connection, [("SET", "k", 1), ("SELECT", 3), ("SET", "k", 1)])
        with importer(source, "--all") as following:
            following.catch_up(source)
        here(3).ok("FLUSHDB")
        with with_lost_reply() as following:
            expect_copy(source, 0, 3)
            pipeline(here(3), [("FLUSHDB",), ("SET", "k", "the count is right")])
            contains(with_lost_reply().run("--cut-over", "--pause-ms", 20000, code=1),
                     "keyspace 3 lost its reply, so the importer has to load a new snapshot")
            following.says(" from offset ", 2)
            following.cut_over()
            expect_copy(source, 0, 3)


@case("a cut-over that loses the cluster in its check for a flush says what to do")
def outage_during_hold():
    holds = []

    def fail_from_hold(request):
        if holds or b"Q.HOLDEXPIRY" in request:
            holds.append(request)
            raise ConnectionResetError

    with Redis() as source:
        source.connection.ok("SET", "k", 1)
        with importer(source) as following:
            following.catch_up(source)
            contains(relayed_importer(source, fail_from_hold).run(
                "--cut-over", "--pause-ms", 20000, "--timeout-ms", 3000, code=1), "Q.RESUMEEXPIRY")
            here(0).ok("Q.RESUMEEXPIRY")
            contains(following.run("--cut-over", "--pause-ms", 20000, code=1), "a new snapshot")
            following.says(" from offset ", 2)
            following.cut_over()


@case("an outage of the keyspace before the check for a flush costs no new snapshot")
def outage_before_hold():
    failed = []

    def fail_first(request):
        if not failed and (b"DBSIZE" in request or b"Q.HOLDEXPIRY" in request):
            failed.append(request)
            raise ConnectionResetError

    with Redis() as source:
        source.connection.ok("SET", "k", 1)
        with importer(source) as following:
            following.catch_up(source)
        with relayed_importer(source, fail_first) as following:
            source.connection.ok("SET", "k", 2)
            following.catch_up(source)
            expect(failed, "the relay has failed a request")
            contains(source.connection.ok("INFO", "stats").decode(), "sync_full:1\r")
            following.cut_over()


@case("functions come with the snapshot and the stream")
def functions():
    def library(name):
        return f"#!lua name={name}\nredis.register_function('{name}', function() return 7 end)"

    with Redis() as source:
        source.ok("FUNCTION", "LOAD", library("early"))
        source.ok("FUNCTION", "LOAD", library("dropped"))
        with importer(source, "--all") as following:
            source.ok("FUNCTION", "LOAD", library("late"))
            source.ok("FUNCTION", "DELETE", "dropped")
            following.catch_up(source)
        replies = pipeline(here(), [("FCALL", name, 0) for name in ("early", "late", "dropped")])
        expect(replies[:2] == [7, 7] and isinstance(replies[2], Error), str(replies))


@case("a reshard of the target needs no new snapshot", long_only=True)
def reshard():
    with Redis() as source:
        following = importer(source, "--keyspace", 22)
        create_keyspace(22, "--shards", 2)
        source.ok("MSET", *range(200))
        with following:
            code, out, err = run([QUORATE, "reshard", "k22", "--shards", 3,
                                  "--http", f"127.0.0.1:{cluster.http(1)}"])
            equal(code, 0, out + err)
            source.ok("MSET", *range(100, 300))
            following.cut_over()
        expect_same(database(source.port), database(cluster.resp(1), 22))


@case("a keyspace of several shards is followed slot by slot")
def sharded():
    with Redis() as source:
        following = importer(source, "--keyspace", 20)
        create_keyspace(20, "--shards", 3, "--cross-shard", "refuse")
        with following, Counting(source.port) as writer:
            source.ok("MSET", *[word for n in range(500) for word in (f"key:{n}", n)])
            source.ok("DEL", *[f"key:{n}" for n in range(0, 500, 2)])
            writer.advance()
            following.restart()
            writer.advance()
            writer.__exit__()
            following.catch_up(source)
            expect_same(database(source.port), database(cluster.resp(1), 20))
            source.ok("RENAME", "key:1", "key:2")
            following.says("refuses RENAME key:1: CROSSSLOT")
            equal(following.process.wait(), 1)
            contains(following.run("--cut-over", code=1), "no complete snapshot")
            following.start()
            following.says("following 127")
            following.cut_over()
        with here(20) as target:
            equal((target.ok("DBSIZE"), target.ok("GET", "key:2")), (source.ok("DBSIZE"), b"1"))


@case("a large RENAME across shards needs no new snapshot, also if it outlasts --timeout-ms",
      long_only=True)
def large_rename():
    with Redis() as source:
        following = importer(source, "--keyspace", 27, "--timeout-ms", 1000)
        create_keyspace(27, "--shards", 8)
        with following:
            for _ in range(60):
                source.ok("RPUSH", "{a}building", *["x" * 2000] * 500)
                following.catch_up(source)
            source.ok("RENAME", "{a}building", "{b}live")
            following.catch_up(source)
            with here(27) as target:
                equal((target.ok("LLEN", "{b}live"), source.info("sync_full")), (30_000, "1"))


@case("a batch that is too large is split, and SWAPDB or a lost backlog loads a new snapshot",
      long_only=True)
def new_snapshots():
    with Redis("--repl-diskless-sync", "no") as source, importer(source, "--all") as following:
        source.ok("SET", "large", "x" * 12_000_000)
        following.catch_up(source)
        following.process.send_signal(signal.SIGSTOP)
        pipeline(source.connection, [("COPY", "large", f"copy:{n}") for n in range(14)])
        following.process.send_signal(signal.SIGCONT)
        following.catch_up(source)
        equal((here().ok("STRLEN", "copy:13"), source.info("sync_full")), (12_000_000, "1"))
        pipeline(source.connection, [("FLUSHALL",), ("SET", "k", 0), ("SWAPDB", 0, 2)])
        following.says("following 127", 2)
        expect_copy(source, 0, 2)
        following.process.kill()
        source.ok("CONFIG", "SET", "repl-backlog-size", 16384)
        pipeline(source.connection, [("SET", f"key:{n}", "x" * 1000) for n in range(5000)])
        pipeline(source.connection, [("SELECT", 2), ("FLUSHDB",)])
        following.start()
        following.says("raise its repl-backlog-size")
        following.says("following 127")
        expect_copy(source, 0, 2)


# --- The source fails ---------------------------------------------------------------------------


@case("after a failover the importer finds the new master, and drops changes that it never got")
def failover():
    with Redis() as first, Redis() as second, Redis() as third:
        second.replicate(first)
        with importer(first) as following:
            with Counting(first.port) as writer:
                writer.advance()
            following.catch_up(first)
            offset = "master_repl_offset"
            wait_until(lambda: second.info(offset) == first.info(offset), LIMIT_S,
                       "the replica has everything")
            third.replicate(second)
            first.process.kill()
            second.ok("REPLICAOF", "NO", "ONE")
            following.says(f"following {second.address} again")
            second.ok("INCR", "{c}left")
            following.catch_up(second)
            expect_copy(second)

            wait_until(lambda: third.ok("GET", "{c}left") == second.ok("GET", "{c}left"), LIMIT_S,
                       "the next replica has everything")
            third.ok("REPLICAOF", "NO", "ONE")
            second.ok("SET", "lost", "x")
            third.ok("SET", "other", "y" * 1000)
            following.catch_up(second)
            second.ok("REPLICAOF", "127.0.0.1", third.port)
            following.says("has lost changes that the copy has")
            following.says(f"following {third.address} from")
            expect_copy(third)


@case("a master that goes silent is left for its promoted replica", long_only=True)
def silent_master():
    with Redis() as first, Redis() as second:
        second.replicate(first)
        with importer(first) as following:
            first.ok("INCR", "count")
            equal(first.ok("WAIT", 2, 1000 * LIMIT_S // 2), 2)
            first.process.send_signal(signal.SIGSTOP)
            second.ok("REPLICAOF", "NO", "ONE")
            second.ok("INCR", "count")
            following.says(f"following {second.address} again")
            following.catch_up(second)
            expect_copy(second)


@case("a source that restarts empty does not wipe the copy, which --force can keep")
def empty_source():
    with Redis() as source, importer(source) as following:
        source.ok("SET", "precious", 1)
        following.catch_up(source)
        source.process.kill()
        with Redis(port=source.port):
            following.says("is empty and has another history")
            equal(following.process.wait(), 1)
        contains(following.run("--cut-over", code=1), "The source was not paused")
        contains(following.run("--cut-over", "--force"), "last changes may be missing")
        equal(here().ok("KEYS", "*"), [b"precious"])


@case("nor does a source that has restarted empty and taken a write")
def nearly_empty_source():
    with Redis() as source, importer(source) as following:
        source.ok("MSET", *range(200))
        following.catch_up(source)
        following.process.send_signal(signal.SIGSTOP)
        source.process.kill()
        with Redis(port=source.port) as restarted:
            restarted.ok("SET", "heartbeat", 1)
            following.process.send_signal(signal.SIGCONT)
            following.says("is nearly empty")
            equal(following.process.wait(), 1)
        following.run("--cut-over", "--force")
        equal(here().ok("DBSIZE"), 100)


@case("all masters of a Redis Cluster are followed, also across moved slots")
def redis_cluster():
    ports = [free_base_port(1) for _ in range(2)]
    flags = ("--cluster-enabled", "yes", "--cluster-port")
    with Redis(*flags, ports[0] + 1, port=ports[0]) as low, \
            Redis(*flags, ports[1] + 1, port=ports[1]) as high:
        low.ok("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        high.ok("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        high.ok("CLUSTER", "MEET", "127.0.0.1", low.port, low.port + 1)
        for master in low, high:
            wait_until(lambda m=master: b"cluster_state:ok" in m.ok("CLUSTER", "INFO"), LIMIT_S,
                       "the cluster is formed")
        low.ok("RPUSH", "b", 1)
        with importer(low, "--all") as following:
            low.ok("RPUSH", "b", 2)
            high.ok("RPUSH", "a", 1)
            following.restart()
            high.ok("RPUSH", "a", 2)
            equal([found["same"] for found in following.verify()], [1, 1])
            slot, low_id = low.ok("CLUSTER", "KEYSLOT", "a"), low.ok("CLUSTER", "MYID")
            low.ok("CLUSTER", "SETSLOT", slot, "IMPORTING", high.ok("CLUSTER", "MYID"))
            high.ok("CLUSTER", "SETSLOT", slot, "MIGRATING", low_id)
            high.ok("MIGRATE", "127.0.0.1", low.port, "a", 0, 5000)
            for master in low, high:
                master.ok("CLUSTER", "SETSLOT", slot, "NODE", low_id)
            following.says(f"following {high.address} from")
            low.ok("RPUSH", "a", 3)
            following.cut_over()
        equal(database(cluster.resp(1)),
              {b"a": ([b"1", b"2", b"3"], -1), b"b": ([b"1", b"2"], -1)})
        expect(is_paused(low.port, "b") and is_paused(high.port, "d"))


@case("a cluster with TLS is followed and refilled by the host names that its nodes announce")
def cluster_with_names():
    authority = Authority()
    cert, key = authority.openssl("named", "subjectAltName=DNS:localhost")

    def master():
        port = free_base_port(1)
        return Redis("--cluster-enabled", "yes", "--cluster-port", port + 1, "--tls-port", port + 2,
                     "--tls-cluster", "yes", "--tls-cert-file", cert, "--tls-key-file", key,
                     "--tls-ca-cert-file", authority.ca, "--tls-auth-clients", "no",
                     "--cluster-announce-hostname", "localhost", port=port)

    with master() as low, master() as high:
        low.ok("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        high.ok("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        high.ok("CLUSTER", "MEET", "127.0.0.1", low.port + 2, low.port + 1)
        for node in low, high:
            wait_until(lambda n=node: b"cluster_state:ok" in n.ok("CLUSTER", "INFO")
                       and n.ok("CLUSTER", "NODES").count(b",localhost") == 2, LIMIT_S,
                       "the cluster is formed")
        low.ok("RPUSH", "b", 1)
        flags = ("--all", "--source-tls-ca", authority.ca)
        contains(importer(f"rediss://127.0.0.1:{low.port + 2}", *flags).run("--follow", code=1),
                 "certificate")
        with importer(f"rediss://localhost:{low.port + 2}", *flags) as following:
            following.says(f"following localhost:{high.port + 2} from")
            high.ok("RPUSH", "a", 1)
            following.catch_up(high)
            equal([found["same"] for found in following.verify()], [1, 1])
            following.cut_over()
        equal(database(cluster.resp(1)), {b"a": ([b"1"], -1), b"b": ([b"1"], -1)})
        export = [QUORATE, "export", "redis", f"rediss://localhost:{low.port + 2}", "--flush",
                  "--target-tls-ca", authority.ca, "--url", url_of(cluster)]
        for node in low, high:
            node.ok("CLIENT", "UNPAUSE")
        code, out, err = run(export, LIMIT_S)
        equal(code, 0, out + err)
        equal([node.ok("KEYS", "*") for node in (low, high)], [[b"b"], [b"a"]])


# --- Comparing ----------------------------------------------------------------------------------


@case("a comparison beside a writer names each real difference, and no other")
def compare_while_following():
    with Redis() as source, importer(source) as following, Counting(source.port):
        source.ok("MSET", "same", 1, "changed", 1, "removed", 1)
        following.catch_up(source)
        code, out, _ = run([*following.command, "--verify-only", "-o", "json"], LIMIT_S)
        found = json.loads(out)
        equal([found[kind]["count"] for kind in ("different", "missing", "extra")], [0, 0, 0])
        equal(code, 1 if found["changing"]["count"] else 0)
        with here() as target:
            pipeline(target, [("SET", "changed", 2), ("DEL", "removed"), ("SET", "own key", 1),
                              ("LPUSH", "list:7", "stray"), ("INCRBY", "{c}left", 10**9)])
        lines = following.run("--verify-only", "--pause-ms", 20000, "-o", "plain", code=1)
        equal(sorted(line for line in lines.splitlines() if line.startswith("key\t")),
              ["key\tdifferent\tchanged", "key\tdifferent\tlist:7", "key\tdifferent\t{c}left",
               "key\textra\town key", "key\tmissing\tremoved"])
        following.process.kill()
        contains(following.run("--verify-only", code=1), "no importer is running")
        contains(following.run("--replace", code=6), "belongs to an import with --follow")


# --- The cut-over -------------------------------------------------------------------------------


def is_paused(port, key="straggler"):
    with Resp(port) as writer:
        writer.send(encode("SET", key, 1))
        return not select.select([writer.socket], [], [], 0.2)[0]


@case("a cut-over that fails reopens the source; one that succeeds has every acknowledged write")
def cut_over():
    with Redis() as source, importer(source) as following:
        contains(following.run("--follow", code=3), "another importer is following")

        def fall_behind(request):
            if b"PAUSE" in request and b"UNPAUSE" not in request:
                following.process.send_signal(signal.SIGSTOP)
                resp(source.port, "INCR", "late")

        with Counting(source.port) as writer:
            failing = Importer(Relay(source.port, fall_behind).address, cluster)
            said = failing.run("--cut-over", "--pause-ms", 1000, "--timeout-ms", 60000, code=1)
            contains(said, "bytes behind. The cut-over has failed, and the source takes writes")
            writer.advance()
            following.process.send_signal(signal.SIGCONT)
            equal(following.cut_over()["source"], "paused")
            writer.is_wanted = False
            expect(is_paused(source.port))
            expect_copy(source)
            expect(int(here().ok("GET", "{c}left")) >= 2 * writer.count)
            contains(following.run("--follow", code=6), "needs an empty one")
            source.ok("CLIENT", "UNPAUSE")


# --- Refusals -----------------------------------------------------------------------------------


@case("a source with TLS and a user is followed; one that denies CLIENT PAUSE refuses writes")
def tls_and_user():
    authority = Authority()
    cert, key = authority.pair("node")
    port = free_base_port(1)
    with Redis("--tls-port", port + 1, "--tls-cert-file", cert, "--tls-key-file", key,
               "--tls-ca-cert-file", authority.ca, "--tls-auth-clients", "no", port=port) as source:
        source.ok("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@read", "+info", "+psync",
                  "+replconf", "+config")
        source.ok("SET", "before", "x" * 300_000)
        address = f"rediss://mover@127.0.0.1:{port + 1}"
        flags = ("--source-tls-ca", authority.ca, "--password")
        contains(importer(address, *flags, "wrong").run("--follow", code=1), "WRONGPASS")
        with importer(address, *flags, "secret") as following:
            source.ok("SET", "after", "y" * 300_000)
            equal(following.cut_over()["source"], "refusing")
        contains(str(source.connection.command("SET", "straggler", 1)), "NOREPLICAS")
        expect_copy(source)


@case("a cluster with TLS and users is followed into, compared, cut over to and exported")
def secured_target():
    authority = Authority()
    password = authority.directory / "password"
    password.write_text("admin secret\n")
    password.chmod(0o600)
    options = [DEFAULT_SHARDS, *authority.flags(), "--admin-password-file", password]
    with Redis() as source, Serve(3, options) as secured:
        for node in secured.all_nodes():
            secured.start(node)
        env = {"QUORATE_URL": url_of(secured).replace("redis:", "rediss:"),
               "QUORATE_TLS_CA": str(authority.ca), "QUORATE_USER": "admin",
               "QUORATE_PASSWORD_FILE": str(password)}
        wait_until(lambda: run([QUORATE, "get", "k"], env=env)[0] == 4, LIMIT_S, "it serves")
        pipeline(source.connection, [("SELECT", 2), ("RPUSH", "queue", "a")])
        following = Importer(source.address, secured, "--all")
        contains(following.run("--follow", code=1), "TLS")
        following.command = ["env", *[f"{name}={value}" for name, value in env.items()],
                             QUORATE, "import", "redis", source.address, "--all"]
        anonymous = {**env, "QUORATE_USER": "", "QUORATE_PASSWORD_FILE": ""}
        contains(run([QUORATE, "import", "redis", source.address, "--follow"], env=anonymous)[2],
                 "QUORATE_USER")
        with following:
            source.ok("RPUSH", "queue", "b")
            following.restart()
            secured.processes[1].kill()
            pipeline(source.connection, [("RPUSH", "queue", "c"), ("SELECT", 0), ("SET", "k", 1)])
            following.catch_up(source)
            equal([found["same"] for found in following.verify()], [1, 1])
            following.cut_over()
        source.ok("CLIENT", "UNPAUSE")
        code, out, err = run([QUORATE, "export", "redis", source.address, "--all", "--flush"],
                             LIMIT_S, env=env)
        equal(code, 0, out + err)
        equal(database(source.port, 2), {b"queue": ([b"a", b"b", b"c"], -1)})


@case("a source that refuses PSYNC, or an unfit keyspace, is explained, and nothing is written")
def refusals():
    with Redis("--rename-command", "PSYNC", "") as source:
        source.ok("SET", "k", 1)
        following = importer(source)
        contains(following.run("--follow", code=1), "the same command without --follow")
        contains(following.run("--check"), "PSYNC or REPLCONF is refused")
        contains(following.run("--cut-over", code=1), "no import is following")
        equal(here().ok("DBSIZE"), 0)
        create_keyspace(21, "--engine", "leaderless", "--shards", 1)
        contains(following.run("--follow", "--keyspace", 21, code=1), "needs a Raft keyspace")
        for flags in ["--follow", "--replace"], ["--prune"], ["--force"], ["--pause-ms", 100]:
            following.run(*flags, code=2)
        expect(not isinstance(source.connection.command("SET", "k", 2), Error))


@case("a keyspace that has keys is refused with advice that works for its database")
def occupied():
    with Redis() as source:
        pipeline(source.connection, [("SELECT", 9), ("SET", "k", 1), ("SELECT", 0)])
        following = importer(source, "--all")
        here(9).ok("SET", "own", 1)
        said = following.run("--follow", code=6)
        contains(said, "has 1 key, and")
        contains(said, "quorate keyspace alter NAME --number N")
        code, _, err = run([QUORATE, "keyspace", "alter", 9, "--number", 29,
                            "--url", url_of(cluster)], LIMIT_S)
        equal(code, 0, err)
        with following:
            following.cut_over()
        equal((here(9).ok("KEYS", "*"), here(29).ok("KEYS", "*")), ([b"k"], [b"own"]))


main()
