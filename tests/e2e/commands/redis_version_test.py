#!/usr/bin/python3
# takes: 8 s
"""The announced version is true: lists and behaviour are compared with a real Redis 7.4."""
import fnmatch
import functools
import random
import re

import e2e_path  # noqa: F401
from harness import (IO_LIMIT_S, QUORATE, ROOT, STEADY_LEADERS, Dev, Resp, case, contains,
                     encode, equal, expect, main, note, run, wait_until)
from helpers.differential import lines
from helpers.peer_server import REDIS_7_4, start_peer

dev = Dev(3, options=["--", *STEADY_LEADERS, "--shards", "8"])
SHARDED, SINGLE, LEADERLESS = 0, 1, 2
# As in docs/reference/compatibility.md.
ABSENT = {*"""config|rewrite debug failover latency|graph migrate module|load module|loadex
    module|unload pfdebug pfselftest psync replconf restore-asking script|debug shutdown
    sync""".split(), *(f"cluster|{name}" for name in """addslots addslotsrange bumpepoch
    count-failure-reports delslots delslotsrange failover flushslots forget meet replicate reset
    saveconfig set-config-epoch setslot""".split())}


@functools.cache
def redis():
    return start_peer(REDIS_7_4)


def connect(database=SINGLE, node=2):
    if dev.process is None:
        dev.start()
        equal(run([QUORATE, "keyspace", "create", "loose", "--number", LEADERLESS, "--engine",
                   "leaderless", "--http", f"127.0.0.1:{dev.http(1)}"])[0], 0)
    client = Resp(dev.standalone(node))
    client.ok("SELECT", database)
    return client


def as_map(pairs):
    return dict(zip(pairs[::2], pairs[1::2]))


def info(client, *sections):
    return dict(re.findall(r"^(\w+):(.*)\r$", client.ok("INFO", *sections).decode(), re.M))


def pipeline(client, commands):
    client.send(b"".join(encode(*words) for words in commands))
    return [client.read() for _ in commands]


def compare(client, commands):
    commands = [("FLUSHDB",), *commands]
    for words, ours, theirs in zip(commands, *(pipeline(c, commands) for c in (client, redis()))):
        equal(repr(ours), repr(theirs), str(words))


@case("HELLO, INFO and scripts announce 7.4")
def announced():
    with connect() as client:
        equal(as_map(client.ok("HELLO"))[b"version"], b"7.4.0")
        equal(info(client)["redis_version"], "7.4.0")
        equal(client.ok("EVAL", "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}", 0),
              [b"7.4.0", 0x070400])
        contains(client.ok("EVAL", "return redis.call('INFO')", 0).decode(), "version:7.4.0\r\n")


def arities(client):
    return {row[0].decode(): row[1] for top in client.ok("COMMAND") for row in (top, *top[9])}


def tokens(arguments):
    for argument in map(as_map, arguments):
        yield argument.get(b"token", b"").decode()
        if argument[b"name"] not in (b"unit", b"client-type"):  # The reference abbreviates these.
            yield from tokens(argument.get(b"arguments", []))


@case("every command of Redis exists with its arity and options, except the documented ones")
def commands():
    with connect() as client:
        ours, theirs = arities(client), arities(redis())
        for words in lines("MEMORY PURGE; MEMORY MALLOC-STATS; LATENCY DOCTOR; MODULE HELP"):
            expect(client.ok(*words), words)
    with Resp(dev.resp(1)) as client:
        shard = client.ok("CLUSTER", "MYSHARDID")
        expect(re.search(b"^" + shard + rb" \S+ \S*master", client.ok("CLUSTER", "NODES"), re.M))
    equal(set(theirs) - set(ours), ABSENT)
    equal({name: ours[name] for name in set(theirs) - ABSENT if ours[name] != theirs[name]}, {})
    reference = (ROOT / "docs/reference/commands.md").read_text().upper()
    missing = []
    for name in sorted(set(theirs) - ABSENT):
        row = re.search(rf"^\| `{name.upper().replace('|', ' ')}[ `].*", reference, re.M)
        arguments = as_map(redis().ok("COMMAND", "DOCS", name)[1]).get(b"arguments", [])
        missing += [f"{name} {token}" for token in tokens(arguments) if token not in row[0]]
    equal(missing, [], "options that the reference lacks")


@case("INFO has Redis's fields once, except the documented ones, and numbers where Redis has them")
def info_fields():
    text = (ROOT / "docs/reference/info.md").read_text()
    absent = re.findall(r"`([\w*]+)`", re.search(r"^Left out.*", text, re.M)[0])
    redis().ok("CONFIG", "SET", "appendonly", "yes")
    wait_until(lambda: "aof_base_size" in info(redis()), IO_LIMIT_S, "the fields of the AOF")
    with connect() as client:
        compare(client, lines("SET k v"))
        text = client.ok("INFO", "everything")
        names = re.findall(rb"^(\w+):", text, re.M)
        equal(len(names), len(set(names)))
        for section in re.findall(rb"^# (\w+)", redis().ok("INFO", "everything"), re.M):
            expect(b"# " + section in text, section)
            ours = info(client, section, "listeners")
            for name, value in info(redis(), section).items():
                if re.fullmatch(r"(cmdstat|latency_percentiles_usec)_(?!set$).*|errorstat.*|db0",
                                name):
                    continue
                if any(fnmatch.fnmatch(name, pattern) for pattern in absent):
                    expect(name not in ours, name)
                    continue
                expect(name in ours, name)
                for number in r"-?\d{1,19}", r"\d+\.\d+", r"\d+\.\d+%":
                    if re.fullmatch(number, value):
                        expect(re.fullmatch(number, ours[name]), f"{name}:{ours[name]}")
        equal(*(info(c)["total_system_memory"] for c in (client, redis())))
        client.ok("WATCH", "a", "b")
        client.command("AUTH", "nobody", "wrong")
        equal([info(client)[name] for name in
               ("watching_clients", "total_watched_keys", "acl_access_denied_auth")],
              ["1", "2", "1"])
        equal(*(re.findall(rb"(\S+)=", c.ok("CLIENT", "INFO")) for c in (client, redis())))
    redis().ok("CONFIG", "SET", "appendonly", "no")


@case("CONFIG has every setting of Redis once, and takes back its values, except on security")
def settings():
    with connect() as client:
        ours = client.ok("CONFIG", "GET", "*")
        equal(sorted(ours[::2]), sorted(redis().ok("CONFIG", "GET", "*")[::2]))
        for name, value in as_map(ours).items():
            is_security = re.fullmatch(b"requirepass|bind|protected-mode|tls-.*", name)
            equal(client.command("CONFIG", "SET", name, value) == "OK", not is_security, str(name))
        contains(str(client.command("CONFIG", "SET", "hz", 11)), "does not use")
        equal(as_map(ours)[b"cluster-enabled"], b"no")
        equal(as_map(ours)[b"bind"], b"127.0.0.1")
    with Resp(dev.resp(1)) as client:
        equal(client.ok("CONFIG", "GET", "cluster-enabled")[1], b"yes")


@case("the reference names every field of INFO that has a neutral value")
def neutral_fields():
    section = (ROOT / "docs/reference/info.md").read_text().split("### Neutral fields")[1]
    patterns = re.findall(r"`([\w*]+)`", section.split("\n#")[0])
    source = ROOT / "src/front/resp/commands/neutral_values.c"
    names = re.findall(r'[" ](\w+):', source.read_text())
    expect(len(names) > 50)
    equal([name for name in names if not any(fnmatch.fnmatch(name, p) for p in patterns)], [])


@case("numbers are printed as by Redis, and read back exactly")
def numbers():
    with connect() as client:
        short = [f"{sign}{digits}e{exponent}" for sign in "+-" for digits in (1, 25, 1999)
                 for exponent in (-300, *range(-12, 17), 300)]
        compare(client, [("EVAL", "local n = tonumber(ARGV[1]) return {{double = n}, "
                          "redis.call('ECHO', n), redis.call('ZINCRBY', 'z', n, n)}", 0, text)
                         for text in short])
        scores = sorted(random.random() * 10 ** random.randint(-25, 14) for _ in range(3000))
        ours, theirs = (pipeline(c, [("ZADD", "r", *(repr(s) for s in scores for _ in "12")),
                                     ("ZRANGE", "r", 0, -1, "WITHSCORES")])[1][1::2]
                        for c in (client, redis()))
        equal(list(map(float, ours)), scores)
        # Redis's algorithm, Grisu2, sometimes misses the shortest or the closest digits.
        different = sum(a != b for a, b in zip(ours, theirs))
        note(f"{different} of {len(scores)} texts differ")
        expect(different < 30)


@case("small additions and corrections up to 7.4 behave as in Redis")
def additions():
    no_values = lines(r"""HSET h d 1; HSCAN h 0 NOVALUES; HSCAN h 0 MATCH NOVALUES
        HSCAN h 0 NOVALUES MATCH d COUNT 5; HSCAN h 0 NOVALUES COUNT; SCAN 0 NOVALUES; SADD s a
        SSCAN s 0 NOVALUES; OBJECT IDLETIME none; KEYS [\g-i]; HSCAN h 0 MATCH [\c-e]""")
    with connect(LEADERLESS) as client:
        compare(client, no_values)
    with connect() as client:
        compare(client, [*no_values, *lines("""MULTI; HSCAN h 0 NOVALUES; EXEC; RPUSH l a b c
            WATCH l; LTRIM l 0 -1; MULTI; LLEN l; EXEC; ZADD z 0.1 m"""),
                         *(("EVAL", "return redis.call(unpack(ARGV))", 0, *words) for words in
                           lines("""BLPOP none l 0; BRPOPLPUSH l m 0; BLMOVE none m LEFT LEFT 0
                               BZPOPMIN z 0; BZPOPMAX z 0; HSCAN h 0 NOVALUES""")),
                         ("EVAL", "local t = os.clock() while os.clock() == t do end return 1", 0)])
        contains(str(client.command("OBJECT", "IDLETIME", "h")), "idle time is not tracked")


@case("XREAD and XREADGROUP with BLOCK answer a script at once, on one shard and on eight")
def reads_in_scripts():
    reads = [("EVAL", "return redis.call(unpack(ARGV))", 0, *words) for words in lines("""
        XREAD BLOCK 0 STREAMS s t 0 0; XREAD BLOCK 0 STREAMS s $; XREAD BLOCK -1 STREAMS s 0
        XREADGROUP GROUP g c BLOCK 0 STREAMS s >; XREADGROUP GROUP g d BLOCK 0 STREAMS s >""")]
    for database in SINGLE, SHARDED:
        with connect(database) as client:
            compare(client, [*lines("XADD s 1 f v; XADD t 2 f v; XGROUP CREATE s g 0"), *reads,
                             ("XPENDING", "s", "g")])


@case("commands on all keys inside MULTI see the transaction's writes, on one shard and on eight")
def key_walks():
    for database in SINGLE, SHARDED:
        for node in dev.all_nodes():
            with connect(database, node) as client:
                compare(client, lines("""MULTI; DBSIZE; RANDOMKEY; KEYS *; SCAN 0; EXEC
                    MSET a 1 b 2 c 3; MULTI; DBSIZE; DEL a b; KEYS *; RANDOMKEY; SADD s x; DBSIZE
                    SCAN 0 TYPE set; SCAN 0 MATCH c COUNT 99; EXEC; DBSIZE
                    WATCH c; SET c 4; MULTI; DBSIZE; EXEC; MULTI; KEYS; EXEC
                    MULTI; KEYS c; FLUSHDB; DBSIZE; SET n 1; KEYS *; EXEC"""))
    with connect(LEADERLESS) as client:
        contains(str(pipeline(client, lines("MULTI; DBSIZE"))[1]), "needs a raft keyspace")


def consumers(client, key="s"):
    return {row[1].decode(): as_map(row) for row in client.ok("XINFO", "CONSUMERS", key, "g")}


@case("a consumer that finds nothing is listed, and is seen without being active")
def waiting_consumers():
    for client, idle_ms in (redis(), 150), (connect(), 2100):
        pipeline(client, lines("""FLUSHDB; XGROUP CREATE s g $ MKSTREAM
            XREADGROUP GROUP g polls STREAMS s >; XREADGROUP GROUP g blocks BLOCK 1 STREAMS s >
            XAUTOCLAIM s g claims 0 0; XADD s 1 f v; XREADGROUP GROUP g works STREAMS s >"""))
        equal({name: row[b"inactive"] >= 0 for name, row in consumers(client).items()},
              {"polls": False, "blocks": False, "claims": False, "works": True})
        wait_until(lambda: consumers(client)["works"][b"idle"] > idle_ms, IO_LIMIT_S, "it idles")
        client.ok("XREADGROUP", "GROUP", "g", "works", "BLOCK", 1, "STREAMS", "s", ">")
        client.ok("COPY", "s", "copy")
        row = consumers(client, "copy")["works"]
        expect(row[b"inactive"] - row[b"idle"] >= 100, row)


@case("a consumer that finds nothing breaks no WATCH, and hides no other write from it")
def watched_streams():
    def idle(name, option=""):
        return f"XREADGROUP GROUP g {name} {option} STREAMS a b > >"

    def commits(client, other, change, queued):
        pipeline(other, lines(f"""DEL a b; XGROUP CREATE a g $ MKSTREAM
            XGROUP CREATE b g $ MKSTREAM; {idle("first")}"""))
        client.ok("WATCH", "a")
        pipeline(other, lines(f"{idle('second')}; {change}; {idle('third')}"))
        return pipeline(client, [("MULTI",), queued, ("EXEC",)])[-1] is not None

    harmless = (idle("blocks", "BLOCK 1"), "XAUTOCLAIM a g claims 0 0",
                f"MULTI; {idle('queued')}; EXEC")
    writes = ("XADD a MAXLEN 0 1 f v", "EXPIRE a 999", "RENAME a c; RENAME c a", "COPY b a REPLACE",
              f"MULTI; {idle('queued')}; EXPIRE a 999; EXEC",
              f"MULTI; EXPIRE a 999; {idle('queued')}; EXEC")
    second = Resp(int(redis().ok("CONFIG", "GET", "port")[1]))
    for pair in (redis(), second), (connect(), connect()), (connect(SHARDED), connect(SHARDED)):
        for queued in ("XLEN", "a"), ("EVAL", "return 1", 1, "a"), ("XLEN", "b"):
            equal([change for change in harmless + writes if commits(*pair, change, queued)],
                  list(harmless), str(queued))


@case("blocked readers of streams in several shards are listed, and + waits for a first entry")
def blocked_readers():
    with connect(SHARDED, 1) as client, connect(SHARDED) as worker, connect(SHARDED, 3) as reader:
        pipeline(client, lines("""FLUSHDB; XGROUP CREATE a g $ MKSTREAM
            XGROUP CREATE b g $ MKSTREAM"""))
        worker.send(b"XREADGROUP GROUP g w BLOCK 0 STREAMS a b > >\r\n")
        reader.send(b"XREAD BLOCK 0 STREAMS a b + +\r\n")
        wait_until(lambda: all("w" in consumers(client, key) for key in "ab"), IO_LIMIT_S, "listed")
        client.ok("XADD", "b", 1, "f", "v")
        equal([worker.read(), reader.read()], 2 * [[[b"b", [[b"1-0", [b"f", b"v"]]]]]])


def scan(client, words, cursor_end):
    found, cursor = [], 0
    for _ in range(1000):
        cursor, page = client.ok(*words, cursor, "COUNT", 40)
        expect(int(cursor) < cursor_end, f"{words}: {cursor}")
        found += [word for word in page if word != b"1"]
        if cursor == b"0":
            return sorted(found)
    raise AssertionError(f"{words} does not end")


@case("cursors survive Lua's tostring, those of collections fit an int, and COUNT spans shards")
def cursors():
    names = sorted(b"%s%d" % (prefix, i) for prefix in (b"k", b"{tag}") for i in range(300))
    pairs = [word for name in names for word in (name, 1)]
    for database in LEADERLESS, SHARDED, SINGLE:
        with connect(database) as client:
            client.ok("FLUSHDB")
            client.ok("MSET", *pairs)
            equal(scan(client, ["SCAN"], 10 ** 14), names)
            cursor, page = client.ok("SCAN", 0, "COUNT", 5000)
            equal((cursor, sorted(page)), (b"0", names))
            if database != LEADERLESS:
                equal(client.ok("EVAL", """local at, n = 0, 0 repeat
                    local page = redis.call('SCAN', tostring(at)) at = tonumber(page[1])
                    n = n + #page[2] until at == 0 return n""", 0), len(names))
    with connect() as client:
        for add, read, words in (("HSET", "HSCAN", pairs), ("SADD", "SSCAN", names),
                                 ("ZADD", "ZSCAN", pairs[::-1])):
            client.ok(add, read, *words)
            equal(scan(client, [read, read], 2 ** 31), names)


@case("the client in an entry of ACL LOG has the refused command")
def refused_command():
    with connect() as admin, connect() as client:
        admin.ok("ACL", "SETUSER", "limited", "on", ">secret", "+set", "~mine")
        client.ok("AUTH", "limited", "secret")
        names = []
        for words in lines("GET k; SET other 1; CONFIG GET x; AUTH limited wrong"):
            client.command(*words)
            entry = as_map(admin.ok("ACL", "LOG")[0])
            names.append(re.search(rb" cmd=(\S+)", entry[b"client-info"])[1])
        equal(names, [b"get", b"set", b"config|get", b"auth"])


if __name__ == "__main__":
    main()
