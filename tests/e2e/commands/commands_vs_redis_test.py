#!/usr/bin/python3
"""The same commands at Redis 7.4 (or Valkey 9) and at Quorate: the same replies, byte by byte.

What differs on purpose is in the table DIFFERENCES, with the reason. The random part draws from
every command with arguments of every kind; its seed is printed. The commands are in differential/,
one module for each family. FAMILY=name in the environment runs only that one. SHARDS=8
runs the families on that many shards, also those that otherwise have one.
"""
# time limit: 300 s
import contextlib
import os
import random
import time

import e2e_path  # noqa: F401
from helpers.differential import Draw, families
from harness import (IO_LIMIT_S, LONG, QUORATE, STEADY_LEADERS, Dev, Error, Process, Resp, case,
                     encode, equal, expect, is_free, main, need, new_directory, note, run,
                     wait_until)
from helpers.peer_server import REDIS_7_4

SHARDS = ["--shards", os.environ["SHARDS"]] if "SHARDS" in os.environ else []
dev = Dev(3, options=["--", *STEADY_LEADERS, *SHARDS])
servers = {}
FAMILIES = {**families(), **families("valkey-server")}
CHOSEN, OF_VALKEY = ([name for name in families(peer) if os.environ.get("FAMILY", name) == name]
                     for peer in ("redis-server", "valkey-server"))
if SHARDS:  # Cluster clients may repeat a FUNCTION LOAD or DELETE there, unlike in Redis.
    CHOSEN = [name for name in CHOSEN if name != "functions"]

# (words, Quorate's reply or a prefix of its error, reason)
DIFFERENCES = [
    (("GETEX", "none", "EX", "0"), "ERR invalid expire time in 'getex' command",
     "a time is judged before the key is looked at"),
    (("GET", "k", "LEVEL", "local"), None, "LEVEL is Quorate's own option"),
]


def comparison(name):
    """A case that is skipped without Redis 7.4."""
    return lambda function: case(name)(lambda: need(REDIS_7_4) and function())


def start_redis(program=REDIS_7_4):
    port = next(p for p in random.sample(range(12000, 30000), 100) if is_free(p))
    directory = new_directory()
    process = Process([need(program), "--port", port, "--save", "", "--appendonly", "no",
                       "--bind", "127.0.0.1", "--dir", directory], directory, "redis")
    wait_until(lambda: Resp(port).ok("PING") == "PONG", IO_LIMIT_S, f"{program} answers")
    expect(process.is_running(), process.stdout)
    return port


def plain(reply, words=("",)):
    """An error as its text, and in an order of its own what has none."""
    if isinstance(reply, Error):
        return f"-{reply}"
    for family in FAMILIES.values():
        if hasattr(family, "normalize"):
            reply = family.normalize(reply, words)
    return reply


def scan_all(connection, *options):
    found, cursor = [], "0"
    for _ in range(10000):
        cursor, keys = connection.ok("SCAN", cursor, *options)
        found += keys
        if cursor == b"0":
            return sorted(found)
    raise AssertionError("SCAN does not end")


def delete_all():
    for connection in servers.values():
        keys = scan_all(connection, "COUNT", "1000")
        if keys:
            connection.ok("DEL", *keys)


def needs_one_shard(name):
    return getattr(FAMILIES[name], "ONE_SHARD", False)


@contextlib.contextmanager
def database_of(name):
    for connection in servers.values():
        connection.ok("SELECT", "1" if needs_one_shard(name) else "0")
    try:
        yield
    finally:
        for connection in servers.values():
            connection.ok("SELECT", "0")


def fixed_commands(names):
    for name in names:
        with database_of(name):
            delete_all()
            yield from getattr(FAMILIES[name], "FIXED", [])


def fixed_replies(names=CHOSEN):
    """Of each fixed command: (words, Redis' reply, Quorate's). A TTL may differ by the whole
    seconds, usually none, that have passed since the commands that may have set it."""
    times = []
    for words in fixed_commands(names):
        times.append(time.monotonic())
        theirs, ours = (plain(connection.command(*words), words) for connection in servers.values())
        if (words[0] == "TTL" and all(isinstance(ttl, int) and ttl > 0 for ttl in (theirs, ours))
                and abs(theirs - ours) <= round(time.monotonic() - times[-10:][0] + 0.05)):
            ours = theirs
        yield words, theirs, ours


@comparison("both servers start")
def start():
    dev.start()
    if SHARDS:
        equal(run([QUORATE, "keyspace", "create", "db1", "--number", "1", *SHARDS, "--http",
                   f"127.0.0.1:{dev.http(1)}"])[0], 0)
    servers["redis"] = Resp(start_redis())
    servers["quorate"] = Resp(dev.resp(2))


@comparison("fixed commands, their options and their errors are answered alike")
def fixed():
    different = [(words, theirs, ours) for words, theirs, ours in fixed_replies() if theirs != ours]
    for words, theirs, ours in different:
        note(f"{words}: redis {theirs!r}, quorate {ours!r}")
    equal(len(different), 0, "different replies")


@comparison("fixed commands are answered alike in RESP3")
def fixed_resp3():
    for connection in servers.values():
        expect(isinstance(connection.command("HELLO", "3"), dict))
    for words, theirs, ours in fixed_replies():
        equal(ours, theirs, str(words))
    for connection in servers.values():
        connection.command("HELLO", "2")


@comparison("the table of differences is still true")
def differences():
    for words, wanted, reason in DIFFERENCES:
        with Resp(dev.resp(1)) as connection:
            reply = connection.command(*words)
            if wanted is None:
                expect(not isinstance(reply, Error), f"{words}: {reply}")
            else:
                expect(isinstance(reply, Error) and str(reply).lower().startswith(wanted.lower()),
                       f"{words} ({reason}): {reply!r}, wanted -{wanted}")


def compare_random(source, generators, batch_count, what):
    """Pipelines of 100 commands; every other one in RESP3."""
    delete_all()
    for batch in range(batch_count):
        commands = [source.choice(generators)() for _ in range(100)]
        replies = {}
        for name, connection in servers.items():
            connection.ok("HELLO", "3" if batch % 2 == 1 else "2")
            connection.send(b"".join(encode(*words) for words in commands))
            replies[name] = [plain(connection.read(), words) for words in commands]
            connection.ok("HELLO", "2")
        for number, words in enumerate(commands):
            equal(replies["quorate"][number], replies["redis"][number],
                  f"{what}, batch {batch}, command {number}: {words}")


def generators_of(source, names):
    return [generator for name in names if hasattr(FAMILIES[name], "generators")
            for generator in FAMILIES[name].generators(Draw(source))]


def draw_seed():
    seed = int(os.environ.get("SEED", random.randrange(2**32)))
    note(f"SEED={seed}")
    return seed


@comparison("random commands of each family are answered alike")
def random_by_family():
    seed = draw_seed()
    for name in CHOSEN:
        source = random.Random(f"{seed} {name}")
        own = generators_of(source, [name])
        if own:
            generators = 4 * own + generators_of(source, ["keys"])
            with database_of(name):
                compare_random(source, generators, 100 if LONG or len(CHOSEN) == 1 else 4, name)


@comparison("6,000 random commands of all families are answered alike")
def random_commands():
    source = random.Random(draw_seed())
    names = [name for name in sorted({*CHOSEN, "keys", "strings"}) if not needs_one_shard(name)]
    compare_random(source, generators_of(source, names), 60, "mixed")


@comparison("commands that follow Valkey are answered as by it")
def beside_valkey():
    redis, servers["redis"] = servers["redis"], Resp(start_redis("valkey-server"))
    try:
        for words, theirs, ours in fixed_replies(OF_VALKEY):
            equal(ours, theirs, str(words))
        seed = draw_seed()
        for name in OF_VALKEY:
            source = random.Random(f"{seed} {name}")
            generators = 4 * generators_of(source, [name]) + generators_of(source, ["keys"])
            compare_random(source, generators, 100 if LONG or not CHOSEN else 10, name)
    finally:
        delete_all()
        servers["redis"] = redis
        delete_all()


@comparison("keys vanish at both when their time has come, from reads, counts and SCAN")
def vanish():
    for connection in servers.values():
        before = connection.ok("DBSIZE")
        connection.ok("SET", "gone:1", "v", "PX", "1000")
        connection.ok("RPUSH", "gone:2", "a", "b")
        connection.ok("PEXPIRE", "gone:2", "1000")
        connection.ok("SET", "gone:3", "v", "PX", "100000")
        equal(connection.ok("DBSIZE"), before + 3)
        expect(0 < connection.ok("PTTL", "gone:1") <= 1000)
        # No reply shows the key later than its time by more than a turn.
        wait_until(lambda c=connection: c.ok("EXISTS", "gone:1", "gone:2") == 0, IO_LIMIT_S, "gone")
        equal(connection.ok("GET", "gone:1"), None)
        equal(connection.ok("LLEN", "gone:2"), 0)
        equal(connection.ok("TTL", "gone:1"), -2)
        equal(connection.ok("DBSIZE"), before + 1)
        equal(connection.ok("SCAN", "0", "COUNT", "10000", "MATCH", "gone:*")[1], [b"gone:3"])
        equal(connection.ok("SET", "gone:1", "v", "XX"), None)
        equal(connection.ok("DEL", "gone:3"), 1)


@comparison("SCAN finds the same keys, with MATCH and TYPE too")
def scan():
    for connection in servers.values():
        connection.send(b"".join(encode("SET", f"scan:{i}", "x") for i in range(300)))
        for _ in range(300):
            connection.read()
    for options in ((), ("COUNT", "1"), ("COUNT", "1000"), ("MATCH", "scan:1*"),
                    ("MATCH", "scan:?"), ("MATCH", "scan:[1-3]"), ("MATCH", "scan:[^1-8]"),
                    ("MATCH", "scan\\:1"), ("MATCH", "nothing*"), ("TYPE", "list"),
                    ("TYPE", "string", "MATCH", "k*")):
        got = {name: scan_all(connection, *options) for name, connection in servers.items()}
        equal(got["quorate"], got["redis"], f"SCAN {options}")


@comparison("inline commands are understood alike")
def inline():
    for line in (b"PING\r\n", b"PING\n", b"SET inline 'a b'\r\n", b'GET inline\r\n',
                 b'SET inline "\\x41\\n"\r\n', b"GET   inline\r\n", b'ECHO ""\r\n'):
        replies = []
        for connection in servers.values():
            connection.send(line)
            replies.append(plain(connection.read()))
        equal(replies[1], replies[0], repr(line))


@comparison("malformed requests end the connection with the same error")
def malformed():
    for data in (b"*1\r\n+PING\r\n", b"*abc\r\n", b"*1\r\n$abc\r\n", b"*1\r\n$-5\r\n",
                 b"*2147483648\r\n", b"*1\r\n$536870913\r\n", b'GET "open\r\n'):
        replies = []
        for name in ("redis", "quorate"):
            with Resp(servers[name].socket.getpeername()[1]) as connection:
                connection.send(data)
                replies.append(plain(connection.read()))
                expect(connection.is_closed_by_peer(), f"{name} keeps the connection")
        if replies[0] != replies[1]:
            note(f"{data!r}: redis {replies[0]!r}, quorate {replies[1]!r}")
        # The words may differ where the limits do; that it is an error and the end may not.
        expect(str(replies[1]).startswith(("-ERR Protocol error", "-TOOBIG")),
               f"{data!r}: {replies[1]!r}")


if __name__ == "__main__":
    main()
