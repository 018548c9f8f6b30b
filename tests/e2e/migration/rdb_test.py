#!/usr/bin/python3
"""`quorate import rdb` and `quorate export`, judged by redis-server and Valkey.

REDIS_SERVERS may name more server programs, separated by colons, to test other releases.
"""
# takes: 30 s
import json
import os
import signal

import e2e_path  # noqa: F401
from harness import (IO_LIMIT_S, LONG, QUORATE, Error, Process, Resp, Serve, answers_ping, case,
                     contains, encode, equal, expect, free_base_port, main, need, new_directory,
                     run, wait_until)
from helpers.redis_values import FAR, contents, fill, values, with_checksum

cluster = Serve(4)
scratch = new_directory()


class Peer(Resp):
    """A running Redis or Valkey that has loaded `data`, and a connection to it."""

    def __init__(self, program="redis-server", data=None, options=()):
        self.port, self.directory = free_base_port(1), new_directory()
        self.address, self.file_path = f"127.0.0.1:{self.port}", self.directory / "dump.rdb"
        if data is not None:
            self.file_path.write_bytes(data)
        words = run([need(program), "--version"])[1].split()
        self.release = words[0].lower() + "-" + words[2].removeprefix("v=")
        self.is_old = self.release < "redis-7"
        self.process = Process(
            [need(program), "--port", self.port, "--bind", "127.0.0.1", "--save", "", "--dir",
             self.directory, "--sanitize-dump-payload", "yes", *options,
             *([] if self.is_old else ["--enable-debug-command", "yes"])], self.directory, "peer")
        wait_until(lambda: answers_ping(self.port), 6 * IO_LIMIT_S, f"{program} answers")
        super().__init__(self.port, 6 * IO_LIMIT_S)

    def __exit__(self, *ignored):
        self.close()
        self.process.kill()

    def save(self):
        self.ok("SAVE")
        return self.file_path


def quorate(*words, code=0, stdin=b"", env=None, node=2):
    """What it printed, and what it complained of."""
    got, out, err = run([QUORATE, *words, "--url", f"redis://127.0.0.1:{cluster.resp(node)}"],
                        stdin=stdin, env=env, limit_s=200)
    equal(got, code, out + err)
    return out + err


def exported(*words):
    path = scratch / "export.rdb"
    quorate("export", "rdb", path, "--replace", *words)
    return path.read_bytes()


def emptied():
    """A connection to the cluster, which has no keys."""
    if not cluster.processes:
        cluster.start_all()
    connection = Resp(cluster.resp(1))
    connection.ok("FLUSHALL")
    return connection


def pipeline(server, commands):
    server.send(b"".join(encode(*words) for words in commands))
    equal([reply for reply in (server.read() for _ in commands) if isinstance(reply, Error)], [])


def fill_databases(peer):
    """Returns whether the server lets fields expire."""
    fill(peer)
    pipeline(peer, [("PEXPIREAT", key, FAR) for key in ("noise", "list", "stream", "string 0")]
             + [("XADD", "odd size", "1-1", "f", "x" * 16378, "g", "h"), ("SET", b"\xff\r\n", 1),
                ("SELECT", 5), ("RPUSH", "queue", "LEVEL", "local", *range(2500)),
                *[("SET", f"key:{i}", i) for i in range(2500)], ("SELECT", 0)])
    return all(peer.command("HPEXPIREAT", key, FAR, "FIELDS", 1, field) == [1]
               for key, field in (("small hash", "a"), ("hash", "element 5")))


def expect_same(source, copy, has_field_expiry):
    """DEBUG DIGEST covers neither expiry times nor consumer groups."""
    equal(copy.ok("DEBUG", "DIGEST"), source.ok("DEBUG", "DIGEST"), source.release)
    for key in values():
        equal(contents(copy, key), contents(source, key), key)
    for key in ("noise", "list", "stream"):
        expect(abs(copy.ok("PTTL", key) - source.ok("PTTL", key)) < 60000, key)
    if has_field_expiry:
        equal(copy.ok("HPEXPIRETIME", "small hash", "FIELDS", 2, "a", "b"), [FAR, -1])


def round_trip(program):
    with emptied() as ours, Peer(program) as source:
        has_field_expiry = fill_databases(source)
        told = json.loads(quorate("import", "rdb", source.save(), "--all", "-o", "json"))
        equal((told["keys"], told["databases"]), (source.ok("DBSIZE") + 2501, [0, 5]))
        equal([ours.ok("PEXPIRETIME", key) for key in ("noise", "stream", "set")], [FAR, FAR, -1])
        contains(quorate("export", "rdb", scratch / "none.rdb", "--all", code=1), "with --server")
        equal([path.name for path in scratch.iterdir() if path.name != "export.rdb"], [])
        with Peer(program, exported("--all", "--server", source.release)) as copy:
            expect_same(source, copy, has_field_expiry)
            pipeline(copy, [("SELECT", 9), ("SET", "stale", 1), ("SELECT", 0), ("DEL", "set")])
            contains(quorate("export", "redis", copy.address, "--all", code=6), "--flush")
            quorate("export", "redis", copy.address, "--all", "--flush")
            expect_same(source, copy, has_field_expiry)


@case("a file of redis-server has the same digest after import and export")
def with_redis():
    for program in ["redis-server", *filter(None, os.environ.get("REDIS_SERVERS", "").split(":"))]:
        round_trip(program)


@case("a file of Valkey has the same digest after import and export")
def with_valkey():
    round_trip("valkey-server")


@case("functions are imported and exported, or named when the other side cannot have them")
def functions():
    code = "#!lua name=library\nredis.register_function('seven', function() return 7 end)"
    with emptied() as ours, Peer() as source:
        source.ok("FUNCTION", "LOAD", code)
        contains(quorate("import", "rdb", source.save(), "--skip-functions"), "was left out")
        equal(ours.ok("FUNCTION", "LIST"), [])
        contains(quorate("import", "rdb", source.save()), "1 function library was loaded")
        equal(ours.ok("FCALL", "seven", 0), 7)
        source.ok("FUNCTION", "FLUSH")
        quorate("export", "redis", source.address, "--all")
        with Peer(data=exported("--all")) as copy:
            equal([server.ok("FCALL", "seven", 0) for server in (source, copy)], [7, 7])
        contains(quorate("export", "rdb", "-", "--all", "--server", "redis-6", code=1),
                 "--skip-functions")
        contains(quorate("import", "rdb", "-", code=1,
                         stdin=file_of(b"\xf5\x12#!lua name=broken\n")), '"broken" is refused')
        ours.ok("FUNCTION", "FLUSH")


AOF_BASE = b"\xfa\x08aof-base\xc0\x01"  # The auxiliary field that marks such a file.


def file_of(*records, version=b"REDIS0010"):
    return with_checksum(version + b"\xfe\x00" + b"".join(records) + b"\xff")


@case("a module's value, truncation and a bad checksum are named, and nothing is imported")
def bad_files():
    first, last = b"\x00\x05first\x01v", b"\x00\x04last\x05value"
    module = b"\x07\x03doc\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05\x02{}\x00"
    sound = file_of(first, last)
    path = scratch / "export.rdb"
    with emptied() as ours:
        for data, *parts in (
                (file_of(first, module, last), 'key "doc"', "ReJSON-RL", "--skip-modules"),
                (sound[:-12], "offset 27", 'in key "last"', "truncated"),
                (sound[:-3], 'after key "last"', "truncated"),
                (sound.replace(b"value", b"valuE"), "checksum at offset 33"),
                (file_of(first, b"\x1c\x03a\x1br\x00"), r'key "a\x1br"', "an array of Redis"),
                (file_of(first, b"\x1d\x01k\x00"), 'key "k"', "type 29"),
                (file_of(first, b"\x10\x01h\x03abc"), 'key "h"', "damaged"),
                (file_of(first, b"\x00\x03big\x80\x7f\xff\xff\xff"), 'key "big"', "16 MiB"),
                (file_of(b"\xf3", version=b"VALKEY080"), "slot migration"),
                (b"\x1f\x8b" + sound, "not an RDB file"),
                (b"", "truncated"),
                (file_of(AOF_BASE, first), "base of an append-only file", "SAVE"),
                (sound + encode("DEL", "first"), "append-only")):
            path.write_bytes(data)
            said = quorate("import", "rdb", path, code=1)
            for part in parts:
                contains(said, part)
            equal(ours.ok("DBSIZE"), 0)
        path.write_bytes(file_of(first, module, last))
        equal(run([need("redis-check-rdb"), path])[0], 0)
        contains(quorate("import", "rdb", path, "--skip-modules"), "1 key of a module")
        equal(ours.ok("MGET", "first", "doc", "last"), [b"v", None, b"value"])
        contains(quorate("import", "rdb", "-", "--replace", stdin=sound[:-1], code=1), "incomplete")
        contains(quorate("import", "rdb", "-", "--replace", stdin=sound + b"*1", code=1), "append")
        ours.ok("DEL", "first")
        contains(quorate("import", "rdb", "-", "--replace", code=1,
                         stdin=file_of(AOF_BASE, first)), "nothing was imported")
        equal(ours.ok("EXISTS", "first"), 0)
        contains(quorate("import", "rdb", "-", "--replace", stdin=sound[:-8] + bytes(8)),
                 "no checksum")


@case("a keyspace that has keys needs --replace, and databases that are left out are named")
def choices():
    with emptied() as ours, Peer() as source:
        pipeline(source, [("RPUSH", "list", "a"), ("SET", "gone", 1, "PX", 1), ("SELECT", 3),
                          ("SADD", "set", "a"), ("DEBUG", "SET-ACTIVE-EXPIRE", 0),
                          ("SET", "gone", 1, "PX", 1)])
        path = source.save()
        ours.ok("RPUSH", "list", "old")
        contains(quorate("import", "rdb", path, "--all", code=6), "nothing was imported")
        contains(quorate("import", "rdb", path, "--replace"), "without --all: database 3")
        equal(ours.ok("LRANGE", "list", 0, -1), [b"a"])
        contains(quorate("import", "rdb", path, "--all", "--keyspace", 3, code=2), "both")
        contains(quorate("import", "rdb", path, "--db", 3, "--keyspace", "nowhere", code=1),
                 "no keyspace")
        contains(quorate("import", "rdb", path, "--db", 3, "--keyspace", 4), "1 more had expired")
        with Peer(data=exported("--keyspace", 4, "--db", 0)) as copy:
            equal(copy.ok("KEYS", "*"), [b"set"])
        contains(quorate("export", "rdb", scratch / "export.rdb", code=6), "--replace")
        source.ok("CLIENT", "PAUSE", 600_000, "WRITE")
        words = ("export", "redis", source.address, "--flush", "--timeout-ms", 500)
        wait_until(lambda: "CLIENT UNPAUSE" in quorate(*words, code=1), 60, "the pause is named")
        contains(quorate("export", "redis", f"127.0.0.1:{cluster.resp(1)}", "--flush", code=1),
                 "a node of Quorate")
        expect(not any(keyspace["cross_slot"] for keyspace in cluster.status(1)["keyspaces"]))


@case("--prune deletes what the file lacks, but most of a keyspace only with --force")
def prune():
    with emptied() as ours, Peer() as source:
        source.ok("DEBUG", "POPULATE", 3000)
        pipeline(source, [("SELECT", 3), ("SET", "key:1", 1)])
        quorate("import", "rdb", source.save(), "--all")
        pipeline(source, [("FLUSHDB",), ("SELECT", 0), ("DEL", "key:1", "key:2"), ("INCR", "new")])
        path, flags = source.save(), ("--replace", "--prune")
        contains(quorate("import", "rdb", path, "--all", *flags, code=6),
                 "would delete 1 of the 1 key of keyspace 3")
        quorate("import", "rdb", path, "--prune", code=2)
        quorate("import", "rdb", "-", *flags, stdin=path.read_bytes(), code=2)
        equal((ours.ok("DBSIZE"), ours.ok("EXISTS", "new")), (3000, 0))
        contains(quorate("import", "rdb", path, *flags), "deleted 2 keys")
        equal(sorted(ours.ok("KEYS", "*")), sorted(source.ok("KEYS", "*")))
        ours.ok("SELECT", 3)
        forced = ("import", "rdb", "-", "--all", *flags, "--force", "-o", "json")
        quorate(*forced, stdin=path.read_bytes()[:-1], code=1)
        equal(ours.ok("DBSIZE"), 1)
        out, err = quorate(*forced, stdin=path.read_bytes()).split("quorate import rdb:")
        equal(json.loads(out)["pruned"], 1)
        contains(err, "--prune will delete 1 of the")
        equal(ours.ok("DBSIZE"), 0)


@case("--prune with the file of a cluster's master keeps the keys of the other masters")
def prune_one_master():
    with emptied() as ours, Peer(options=["--cluster-enabled", "yes"]) as master:
        keys = [f"key:{i}" for i in range(300)]
        pipeline(ours, [("SET", key, 1) for key in keys])
        master.ok("CLUSTER", "ADDSLOTS", *range(16384))
        wait_until(lambda: b"cluster_state:ok" in master.ok("CLUSTER", "INFO"), 30, "a cluster")
        stale, *own = [key for key in keys if master.ok("CLUSTER", "KEYSLOT", key) < 11000]
        pipeline(master, [("SET", key, 2) for key in own])
        words = ("import", "rdb", master.save(), "--replace", "--prune")
        for flags in (), ("--force",):
            contains(quorate(*words, *flags, code=6), "one master of a Redis Cluster")
        contains(quorate(*words, "--slots", "11000-16383", code=2), "which --slots lacks")
        for slots in "5-4", "-1", "3-", "0-16384", "1,,2", "all":
            contains(quorate(*words, "--slots", slots, code=2), "--slots")
        equal(set(ours.ok("MGET", *keys)), {b"1"})
        contains(quorate(*words, "--slots", "0-99,100,101-10999"), "deleted 1 key that")
        contains(quorate("import", "rdb", "-", *words[3:], "--force", code=6,
                         stdin=master.file_path.read_bytes()), "were not deleted")
        equal(ours.ok("MGET", *keys),
              [None if key == stale else b"2" if key in own else b"1" for key in keys])


@case("--prune trusts no empty slot if the file says that it is of a cluster")
def prune_marked():
    # The slot of "g", 7233, lies in a short gap between those of "b" and "c".
    keys = [b"\x00\x01%c\x01v" % name for name in b"abcdf"]
    with emptied() as ours:
        for mark, code in (b"\xf4\x00\x01\x00", 6), (b"\xfa\x09slot-info\x050,1,0", 6), (b"", 0):
            ours.ok("SET", "g", 1)
            quorate("import", "rdb", "-", "--replace", "--prune", "--force", code=code,
                    stdin=file_of(mark, *keys))
            equal(ours.ok("EXISTS", "g"), int(code != 0))


@case("a backup is exported without a cluster, and leaderless keys as they are read")
def from_backup():
    with emptied() as ours:
        quorate("keyspace", "create", "carts", "--engine", "leaderless", "--conflicts", "siblings",
                "--number", 20, "--shards", 2)
        quorate("import", "rdb", "-", "--keyspace", "carts",
                stdin=file_of(b"\x00\x01s\x01v", b"\x04\x01h\x01\x01f\x01v", b"\x02\x01m\x01\x01a"))
        pipeline(ours, [("SELECT", 20), ("CLIENT", "LEVEL", "all"), ("Q.REPLACE", "s", "", "new")])
        equal(ours.ok("Q.SIBLINGS", "s")[1:], [b"new", b"v"])
        backup = new_directory()
        quorate("backup", backup)
        path = backup.parent / f"{backup.name}.rdb"
        words = ["export", "rdb", path, "--backup", backup, "--keyspace", "carts", "--db", 0]
        contains(quorate(*words, code=1), "1 key had concurrent values")
        quorate(*words, "--replace", "--skip-siblings")
        with Peer(data=path.read_bytes()) as copy:
            equal([contents(copy, key) for key in "shm"],
                  [ours.ok("GET", "s"), {b"f": b"v"}, [b"a"]])
        path.unlink()
        shard = max(backup.glob("*.shard"), key=lambda file: file.stat().st_size)
        shard.write_bytes(shard.read_bytes()[:-1] + b"?")
        contains(quorate("export", "rdb", path, "--backup", backup, "--all", code=1), shard.name)
        expect(not path.exists())
        quorate("keyspace", "drop", "carts", "--force")


@case("an export fills the masters of a Redis Cluster, and fails when the target evicts")
def to_cluster():
    options = ["--cluster-enabled", "yes"]
    with emptied() as ours, Peer(options=options) as low, Peer(options=options) as high:
        low.ok("CLUSTER", "ADDSLOTSRANGE", 0, 5000)
        high.ok("CLUSTER", "ADDSLOTSRANGE", 5001, 16383)
        low.ok("CLUSTER", "MEET", "127.0.0.1", high.port)
        pipeline(ours, [("SET", f"key:{i}", "x" * 1000) for i in range(3000)])
        with Peer(options=["--maxmemory", "2mb", "--maxmemory-policy", "allkeys-lru"]) as small:
            contains(quorate("export", "redis", small.address, code=1), "evicted")
        for master in (low, high):
            wait_until(lambda: b"cluster_state:ok" in master.ok("CLUSTER", "INFO"), 30, "a cluster")
            master.ok("CONFIG", "SET", "requirepass", "secret")
        contains(quorate("export", "redis", low.address, code=1), "REDISCLI_AUTH")
        quorate("export", "redis", low.address, "--all", env={"REDISCLI_AUTH": "secret"})
        equal(low.ok("DBSIZE") + high.ok("DBSIZE"), 3000)
        expect(low.ok("DBSIZE") > 0 and high.ok("DBSIZE") > 0)


@case("an import doubles and loses nothing when the leader of its keys is killed")
def election():
    count = 200000 if LONG else 20000
    with emptied() as ours, Peer() as source:
        source.ok("DEBUG", "POPULATE", count)
        source.ok("EVAL", "for i = 1, ARGV[1] do redis.call('RPUSH', 'list:' .. i % 2000, i) "
                  "redis.call('RPUSH', 'long', i) redis.call('XADD', 'x:' .. i % 9, i, 'f', i) end",
                  0, count)
        victim = cluster.leader()
        node = victim % 4 + 1
        importer = Process([QUORATE, "import", "rdb", source.save(), "--port", cluster.resp(node)],
                           new_directory())
        wait_until(lambda: ours.ok("DBSIZE") > 0, 60, "the first keys")
        cluster.processes[victim].stop(signal.SIGKILL)
        equal(importer.wait(200), 0, importer.stderr())
        path = scratch / "export.rdb"
        quorate("export", "rdb", path, "--replace", node=node)
        with Peer(data=path.read_bytes()) as copy:
            equal(copy.ok("DEBUG", "DIGEST"), source.ok("DEBUG", "DIGEST"))


main()
