#!/usr/bin/python3
"""Keys of eight shards used together: replies, waiting, backups, reshards and faults."""
# takes: 25 s
import contextlib
import json
import random
import re
import threading
import time

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, QUORATE, STEADY_LEADERS, Error, Process, Resp, Serve, case,
                     contains, encode, equal, expect, http_get, main, new_directory, note, run,
                     settled, wait_until)

cluster = Serve(3, options=["--shards", "8"])
ACCOUNTS = [f"account{i}" for i in range(12)]
TRANSFER = "redis.call('DECRBY', KEYS[1], 5) return redis.call('INCRBY', ARGV[1], 5)"


def connect(node=1):
    if not cluster.processes:
        cluster.start_all()
    return Resp(cluster.resp(node))


@contextlib.contextmanager
def connect_patiently():
    """To a new cluster that gives large transactions time on a busy machine. A coordinator waits
    two election timeouts for each answer of a shard."""
    options = ["--shards", "8", *STEADY_LEADERS, "--request-timeout-ms", 30000]
    with Serve(3, options=options) as server:
        server.start_all()
        with Resp(server.resp(1), 60) as client:
            yield client


def tool(*words, server=cluster):
    code, out, err = run([QUORATE, *map(str, words), "--http", f"127.0.0.1:{server.http(1)}"])
    equal(code, 0, err)
    return out


def multi(client, *commands):
    client.send(b"".join(encode(*words) for words in [("MULTI",), *commands, ("EXEC",)]))
    return [client.read() for _ in range(len(commands) + 2)][-1]


def transaction_count():
    page = str(http_get(cluster.http(1), "/metrics"))
    return int(re.search(r"quorate_cross_shard_transactions_total (\d+)", page)[1])


def total(values):
    return sum(int(value or 0) for value in values)


class Bank:
    """Clients that transfer, each transfer with a receipt in a third key, and that audit."""

    def __init__(self, server=cluster, clients=6):
        self.server = server
        self.stop = threading.Event()
        self.done, self.unknown, self.errors, self.bad_sums = [], [], [], []
        self.threads = [threading.Thread(target=self.work, args=(i,)) for i in range(clients)]

    def __enter__(self):
        if not self.server.processes:
            self.server.start_all()
        settled(self.server.resp(1), "DEL", *ACCOUNTS,
                *[f"receipts{i}" for i in range(len(self.threads))])
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *ignored):
        self.stop.set()
        for thread in self.threads:
            thread.join(60)

    def step(self, client, number, receipt):
        source, target = random.sample(ACCOUNTS, 2)
        moves = random.choice([[("EVAL", TRANSFER, 1, source, target)],
                               [("DECRBY", source, 3), ("INCRBY", target, 3)]])
        self.unknown.append(receipt)
        reply = multi(client, *moves, ("RPUSH", f"receipts{number}", receipt))
        if not str(reply).startswith("OUTCOMEUNKNOWN"):
            self.unknown.remove(receipt)
        (self.errors if isinstance(reply, Error) else self.done).append(
            reply if isinstance(reply, Error) else receipt)
        values = client.command("MGET", *ACCOUNTS)
        if isinstance(values, Error):
            self.errors.append(values)
        elif total(values) != 0:
            self.bad_sums.append(values)

    def work(self, number):
        count = 0
        while not self.stop.is_set():
            try:
                with Resp(self.server.resp(random.randint(1, 3))) as client:
                    while not self.stop.is_set():
                        count += 1
                        self.step(client, number, f"{number}-{count}".encode())
            except (OSError, AssertionError, EOFError) as error:
                self.errors.append(error)
                self.stop.wait(0.05)

    def advance(self, count=50):
        wanted = len(self.done) + count
        wait_until(lambda: len(self.done) >= wanted, 60, "transfers go on")

    def audit(self):
        equal(self.bad_sums, [])
        equal(total(settled(self.server.resp(1), "MGET", *ACCOUNTS)), 0)
        receipts = [receipt for i in range(len(self.threads))
                    for receipt in settled(self.server.resp(1), "LRANGE", f"receipts{i}", 0, -1)]
        equal(sorted(set(receipts) - set(self.unknown)), sorted(self.done))
        equal(len(receipts), len(set(receipts)))


@case("large collections are changed, combined and renamed across shards")
def collections():
    members = [f"member{i:05}" for i in range(20000)]
    with connect() as client:
        client.ok("SADD", "big", *members)
        client.ok("RPUSH", "queue", *members)
        client.ok("EXPIRE", "big", 1000)
        equal(client.ok("SMOVE", "big", "small", "member00007"), 1)
        equal(client.ok("LMOVE", "queue", "other", "RIGHT", "LEFT"), b"member19999")
        equal(client.ok("SUNIONSTORE", "union", "big", "small"), 20000)
        for source, target in zip(["big", "b", "c"], ["b", "c", "d"]):
            client.ok("RENAME", source, target)
        equal(client.ok("SDIFF", "union", "d"), [b"member00007"])
        expect(0 < client.ok("TTL", "d") <= 1000)
        equal(client.ok("EVAL", "redis.call('GET', 'a') return redis.call('LINDEX', 'queue', 7777)",
                        0), b"member07777")
        equal(client.ok("DBSIZE"), 5)
        client.ok("FLUSHDB")
        equal(client.ok("DBSIZE"), 0)
    expect(transaction_count() > 0)


@case("a repeated request id gets the first reply, and a pipeline keeps its order around a script")
def order():
    request_id = f"{int(time.time() * 1000)}-twice"
    with connect() as client:
        for _ in range(2):
            equal(client.ok("Q.WITH", "REQID", request_id, "EVAL", TRANSFER, 1, "x", "y"), 5)
        push = "return redis.call('RPUSH', ARGV[1], ARGV[2])"
        client.send(b"".join(encode("EVAL", push, 1, "x", "log", i) if i % 2 else
                             encode("RPUSH", "log", i) for i in range(40)))
        equal([client.read() for _ in range(40)], list(range(1, 41)))


@case("a repeated DEL deletes nothing again, also where a slot lies in several shards")
def repeated_delete():
    keys = [random.randbytes(8).hex() for _ in range(2000)]
    request_id = f"{int(time.time() * 1000)}-delete"
    with connect() as client:
        tool("keyspace", "create", "ring", "--number", 9, "--placement", "ring", "--shards", 4)
        wait_until(lambda: client.command("SELECT", 9) == "OK", 10, "the keyspace is there")
        for _ in range(2):
            client.ok("MSET", *(word for key in keys for word in (key, 1)))
            equal(client.ok("Q.WITH", "REQID", request_id, "DEL", *keys), len(keys))
        equal(client.ok("EXISTS", *keys), len(keys))
    tool("keyspace", "drop", "ring", "--force")


@case("scripts list and count the keys of all shards, with their own writes")
def listing():
    keys = [f"cache:{i}".encode() for i in range(12000)]
    scan = """local found, cursor = {}, '0'
              repeat
                local page = redis.call('SCAN', cursor, 'MATCH', 'cache:7*', 'COUNT', 500)
                cursor = page[1]
                for _, key in ipairs(page[2]) do found[#found + 1] = key end
              until cursor == '0'
              return found"""
    clear = """redis.call('SADD', 'cache:1new', 1)
               for _, key in ipairs(redis.call('KEYS', 'cache:1*')) do redis.call('DEL', key) end
               return {redis.call('DBSIZE'), #redis.call('KEYS', '*')}"""
    with connect_patiently() as client:
        equal(client.ok("EVAL", "return redis.call('RANDOMKEY')", 0), None)
        client.ok("MSET", *(word for key in keys for word in (key, key)))
        equal(sorted(client.ok("EVAL_RO", scan, 0)),
              sorted(key for key in keys if key.startswith(b"cache:7")))
        expect(client.ok("EVAL", "return redis.call('GET', redis.call('RANDOMKEY'))", 0) in keys)
        left = sum(not key.startswith(b"cache:1") for key in keys)
        equal(client.ok("EVAL", clear, 0), [left, left])
        equal(client.ok("DBSIZE"), left)


@case("MGET takes more from one shard than fits into one message, and edited strings")
def large_read():
    values = {f"{{a}}{i}": bytes([i]) * (25 << 19) for i in range(3)}
    with connect_patiently() as client:
        for key, value in values.items():
            client.ok("SET", key, value)
        client.ok("SETRANGE", "{b}edited", 1 << 20, "end")
        client.ok("HSET", "{b}hash", "field", 1)
        expect(client.ok("MGET", *values, "{b}edited", "{b}hash") ==
               [*values.values(), bytes(1 << 20) + b"end", None])
        equal(client.ok("DEL", *values, "{b}edited", "{b}hash"), 5)


@case("a DEL of any size is one transaction, or is refused", long_only=True)
def oversized_delete():
    keys = [f"{i:01000}" for i in range(20000)]
    with connect_patiently() as client:
        for half in keys[:10000], keys[10000:]:
            client.ok("MSET", *(word for key in half for word in (key, 1)))
        contains(str(client.command("DEL", *keys)), "TOOBIG")
        equal(client.ok("DEL", keys[0], *range(100001), keys[1]), 2)
        equal(client.ok("DBSIZE"), len(keys) - 2)


@case("blocking commands wait for keys of several shards, and their writes cause events")
def blocking():
    keys = [f"jobs{i}" for i in range(6)]
    with connect(1) as waiter, connect(2) as writer, connect(3) as listener:
        equal(waiter.command("BLPOP", *keys, "0.05"), None)
        for key in keys:
            waiter.send(encode("BRPOP", *keys, 0))
            wait_until(lambda: b"blocked_clients:1" in settled(cluster.resp(1), "INFO", "clients"),
                       10, "it blocks")
            writer.ok("LPUSH", key, "job")
            equal(waiter.read(), [key.encode(), b"job"])
        multi(writer, ("RPUSH", keys[4], "late"), ("RPUSH", keys[2], "early"))
        equal(waiter.command("BLPOP", *keys, 0), [b"jobs2", b"early"])
        waiter.send(encode("XREAD", "BLOCK", 0, "STREAMS", "s1", "s2", "s3", "$", "$", "$"))
        wait_until(lambda: b"blocked_clients:1" in settled(cluster.resp(1), "INFO", "clients"),
                   10, "it blocks")
        writer.ok("XADD", "s3", "1-1", "f", "v")
        equal(waiter.read(), [[b"s3", [[b"1-1", [b"f", b"v"]]]]])
        listener.ok("CONFIG", "SET", "notify-keyspace-events", "KA")
        listener.ok("PSUBSCRIBE", "__keyspace@0__:taken")
        equal(waiter.command("BLMOVE", "jobs4", "taken", "LEFT", "LEFT", 0), b"late")
        writer.ok("RENAME", "taken", "jobs0")
        equal([listener.read()[3] for _ in range(2)], [b"lpush", b"rename_from"])


@case("under load, a backup is one point in time and a reshard causes no error")
def backup_and_reshard():
    directory = f"{new_directory()}/backup"
    with Bank() as bank:
        bank.advance()
        tool("backup", directory)
        tool("reshard", "default", "--shards", 5)
        bank.advance()
    bank.audit()
    equal(bank.errors + bank.unknown, [])
    with Serve(1) as restored:
        restored.start_all()
        tool("restore", directory, "--rf", 1, server=restored)
        values = settled(restored.resp(1), "MGET", *ACCOUNTS)
        expect(any(values))
        equal(total(values), 0)


@case("transfers stay whole, and leave no lock, when a node is killed")
def one_kill():
    with Bank() as bank:
        bank.advance()
        cluster.processes[1].kill()
        bank.advance()
        cluster.start(1)
        cluster.wait_ready()
        bank.advance()
    bank.audit()


class ThreeOfSix(Serve):
    def cluster(self):
        return ",".join(f"127.0.0.1:{self.peer(node)}" for node in (1, 2, 3))

    def start_invited(self, node):
        self.processes[node] = Process([*self.command(node, cluster=None), "--await-invite"],
                                       self.directory, f"node{node}")


@case("one shard on three nodes grows to eight on six under load, with no error", long_only=True)
def growing():
    with ThreeOfSix(6, options=[DEFAULT_SHARDS]) as server:
        for node in (1, 2, 3):
            server.start(node)
        server.wait_ready((1, 2, 3))
        with Bank(server) as bank:
            for node in (4, 5, 6):
                bank.advance()
                server.start_invited(node)
                tool("member", "add", f"127.0.0.1:{server.peer(node)}", server=server)
            contains(run([QUORATE, "doctor", "--http", f"127.0.0.1:{server.http(1)}"])[1],
                     "quorate reshard default --shards 8")
            tool("reshard", "default", "--shards", 8, server=server)
            wait_until(lambda: len({shard["leader"] for shard in server.status(1)["shards"]}
                                   - {None}) == 6, 120, "all six nodes lead shards")
            bank.advance()
        bank.audit()
        equal(bank.errors + bank.unknown, [])
        note(f"{len(bank.done)} transfers")


@case("a transaction on thousands of pages of many collections reads and writes each")
def many_pages():
    fields = [word for field in range(50) for word in (field, "x" * 200)]
    members = [word for member in range(20000) for word in (member, member)]
    with connect_patiently() as client:
        client.send(b"".join(encode("HSET", key, *fields) for key in range(300)))
        equal({client.read() for _ in range(300)}, {50})
        client.ok("HSET", 7, 25, "y" * 100_000)
        client.ok("ZADD", "scores", *members)
        pairs = [(key, field) for field in range(0, 50, 5) for key in range(300)]
        chosen = random.sample(range(20000), 1000)
        equal(multi(client, *[("HSET", key, field, key + field) for key, field in pairs],
                    *[("ZINCRBY", "scores", 5000, member) for member in chosen]),
              [0] * len(pairs) + [b"%d" % (member + 5000) for member in chosen])
        equal(multi(client, *[("HGET", key, field) for key, field in pairs]),
              [b"%d" % (key + field) for key, field in pairs])


@case("a keyspace can refuse what crosses hash slots")
def refusing():
    numbers = range(20)
    with connect() as client, connect() as earlier:
        client.ok("RPUSH", "numbers", *numbers)
        client.ok("MSET", *(word for i in numbers for word in (f"weight{i}", -i)))
        earlier.ok("MULTI")
        earlier.ok("SORT", "numbers", "BY", "weight*")
        tool("keyspace", "alter", "default", "--cross-shard", "refuse")
        equal(json.loads(tool("keyspace", "list", "-o", "json"))[0].get("cross_shard"), "refuse")
        wait_until(lambda: "CROSSSLOT" in str(client.command("SUNION", "x", "y")), 10,
                   "the node knows the rule")
        equal(earlier.ok("EXEC"), [[b"%d" % i for i in reversed(numbers)]])
        contains(str(client.command("EVAL", TRANSFER, 1, "x", "y")), "CROSSSLOT")
        client.ok("MSET", "{t}a", 1, "b", 2)
        client.ok("RENAME", "{t}a", "{t}b")


if __name__ == "__main__":
    main()
