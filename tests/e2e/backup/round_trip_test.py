#!/usr/bin/python3
# takes: 10 s
"""Seeded random data, built with every write command, is the same after each pair of tools."""
import collections
import contextlib
import functools
import hashlib
import random
import re

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Error, Resp, Serve, case, encode, equal, main, new_directory,
                     note, run, settled)
from helpers.differential import Draw, families, lines
from helpers.peer_server import start_peer
from helpers.redis_values import FAR, contents

source = Serve(1, ["--shards", 1])
SCRIPT = "return(redis.call('RPUSH',KEYS[1],ARGV[1]))"
WORDS = {
    "SHA": hashlib.sha1(SCRIPT.encode()).hexdigest(),
    **{name.upper(): f"#!lua name={name}\nredis.register_function('{name}', "
                     f"function(KEYS, ARGV) {SCRIPT} end)" for name in ("kept", "dropped")}}
PENDING = "XADD s 1 f ?; XADD s 2 f ?; XGROUP CREATE s g 0; XREADGROUP GROUP g c STREAMS s >"
# What the families of differential/ lack. Each line is a round, and `?` a random number.
RECIPES = f"""
    SET a ?; FLUSHALL; SET b ?; FLUSHDB; SET c ?; SWAPDB 0 1; SET d ?; MOVE d 0; FUNCTION FLUSH
    FUNCTION LOAD KEPT; FUNCTION LOAD DROPPED; FUNCTION DELETE dropped; FCALL kept 1 l ?
    EVAL {SCRIPT} 1 l ?; EVALSHA SHA 1 l ?; MULTI; LSET l 0 ?; UNLINK none; EXEC
    RPUSH l ? ? ? ? ?; BLPOP l 1; BRPOP l 1; BLMPOP 1 1 l LEFT; BRPOPLPUSH l m 1
    RPUSH l ? ?; BLMOVE l m LEFT RIGHT 1; SET a 1; DELIFEQ a 2; DELEX a IFEQ 2
    ZADD z ? a ? b ? c ? d; BZPOPMIN z 1; BZPOPMAX z 1; BZMPOP 1 1 z MIN
    XGROUP CREATE s g 0 MKSTREAM; XGROUP CREATECONSUMER s g idle
    MSETNX a ? b ?; SETBIT a ? 1; BITOP XOR c a b; SADD s 1 ?; SINTERSTORE t s s
    {PENDING}; XACK s g 1-0; XCLAIM s g d 0 2-0; XSETID s 1000-5
    {PENDING}; XAUTOCLAIM s g d 0 0 COUNT 1; XGROUP DELCONSUMER s g c
    {PENDING}; XGROUP DESTROY s g
    {PENDING}; XNACK s g FATAL IDS 2 2 1; XREADGROUP GROUP g d COUNT 1 CLAIM 0 STREAMS s >
    {PENDING}; XACKDEL s g IDS 1 1; XDELEX s IDS 1 2; Q.BITRESTORE b ? ? 9000 ?
    ZADD z ? a ? b ? c ? d; ZINCRBY z ? e; ZMPOP 1 z MIN; ZPOPMIN z; ZPOPMAX z; ZDIFFSTORE y 1 z
    ZADD z 0 a 0 b 0 c 0 d; ZREM z a; ZREMRANGEBYLEX z - [b; ZRANGESTORE y z 0 ?
    ZADD z ? a ? b ? c ? d; ZREMRANGEBYRANK z 0 0; ZREMRANGEBYSCORE z ? ?
    Q.HOLDEXPIRY; SET s ? PXAT {FAR}; Q.RESUMEEXPIRY
"""
# Only RECIPES use these, because they would block or disturb other rounds.
DISRUPTIVE = re.compile("flushall|swapdb|move|exec|b[lrz].*|fcall|evalsha")
EXEMPT = {"q.remove", "q.replace", "q.restore",  # Leaderless: see restore_property_test.py.
          "q.import", "q.outcome",  # They write no data.
          "q.xrestore", "function|restore"}  # The copies are built with them.


def pipeline(server, commands):
    server.send(b"".join(encode(*words) for words in commands))
    return [server.read() for _ in commands]


def archive(server, round_number):
    """Moves the keys of a round from database 1 to new names in database 0, and lets them outlive
    the test."""
    commands = []
    for key in sorted(server.ok("KEYS", "*")):
        fields = server.ok("HKEYS", key) if server.ok("TYPE", key) == "hash" else []
        if fields:
            commands.append(("HEXPIRE", key, 3600, "GT", "FIELDS", len(fields), *fields))
        name = b"%d:%s" % (round_number, key)
        commands += [("EXPIRE", key, 3600, "GT"), ("RENAME", key, name), ("MOVE", name, 0)]
    pipeline(server, commands)


def write_commands():
    return {each[0].decode() for command in settled(source.resp(1), "COMMAND")
            for each in command[9] or [command] if "write" in each[2]}


def names_of(words):
    return {str(words[0]).lower(), "|".join(map(str, words[:2])).lower()}


def rounds():
    """Lists of commands, each with whether every seed has it."""
    for recipe in RECIPES.strip().splitlines():
        yield [[random.randrange(1000) if word == "?" else WORDS.get(word, word) for word in words]
               for words in lines(recipe)], True
    modules = {**families(), **families("valkey-server")}
    del modules["functions"], modules["databases"]
    writes = {name for name in write_commands() if not DISRUPTIVE.fullmatch(name)}
    for module in modules.values():
        fixed = [words for words in getattr(module, "FIXED", []) if names_of(words) & writes]
        yield fixed, True
        for _ in range(10 if LONG else 1):
            yield fixed[:random.randint(0, len(fixed))], False
    draw = Draw(random)
    by_family = [module.generators(draw) for module in modules.values()
                 if hasattr(module, "generators")]
    for generators in by_family * (40 if LONG else 2):
        mixed = 4 * generators + random.choice(by_family)
        yield [random.choice(mixed)() for _ in range(random.randrange(10, 150))], False


def snapshot(server):
    found = {}
    for key in server.ok("KEYS", "*"):
        kind, value = server.ok("TYPE", key), contents(server, key)
        if kind == "hash":
            times = server.ok("HPEXPIRETIME", key, "FIELDS", len(value), *value)
            value = dict(zip(value, zip(value.values(), times)))
        elif kind == "stream":
            value = server.ok("XINFO", "STREAM", key, "FULL", "COUNT", 0)
        found[key] = kind, server.ok("PEXPIRETIME", key), value
    found["functions"] = sorted(server.ok("FUNCTION", "LIST", "WITHCODE"))
    return found


@functools.cache
def built():
    """The contents of the source, and the names of the commands that have succeeded there."""
    source.start_all()
    settled(source.resp(1), "DEL", "nothing")
    used = set()
    with Resp(source.resp(1)) as server:
        server.ok("SELECT", 1)
        for number, (commands, is_fixed) in enumerate(rounds()):
            for words, reply in zip(commands, pipeline(server, commands)):
                if not isinstance(reply, Error) and is_fixed:
                    used |= names_of(words)
            archive(server, number)
        server.ok("SELECT", 0)
        return snapshot(server), used


def quorate(cluster, *words):
    code, out, err = run([QUORATE, *words, "--url", f"http://127.0.0.1:{cluster.http(1)}"], 200)
    equal(code, 0, out + err)


@contextlib.contextmanager
def equal_copy():
    """A new cluster with other shards, which must equal the source in the end."""
    wanted, _ = built()
    with Serve(1, ["--shards", 3]) as copy:
        copy.start_all()
        settled(copy.resp(1), "DBSIZE")
        yield copy
        with Resp(copy.resp(1)) as server:
            found = snapshot(server)
        for key in {**wanted, **found}:
            equal(found.get(key), wanted.get(key), repr(key))


def copy_functions(copy):
    settled(copy.resp(1), "FUNCTION", "RESTORE", settled(source.resp(1), "FUNCTION", "DUMP"))


@case("the data is built with every write command, and has keys of every type")
def every_command():
    data, used = built()
    writes = write_commands()
    equal(sorted(writes - used - EXEMPT), [], "commands that need a line in RECIPES")
    kinds = collections.Counter(value[0] for key, value in data.items() if key != "functions")
    equal(sorted(kinds), ["hash", "list", "set", "stream", "string", "zset"])
    note(f"{len(writes & used)} write commands; {dict(kinds)}")


@case("backup and restore keep it")
def backup():
    with equal_copy() as copy:
        directory = new_directory()
        quorate(source, "backup", directory)
        quorate(copy, "restore", directory)


@case("DUMP and RESTORE keep it")
def dump():
    with equal_copy() as copy, Resp(source.resp(1)) as old, Resp(copy.resp(1)) as new:
        for key in old.ok("KEYS", "*"):
            new.ok("RESTORE", key, max(old.ok("PEXPIRETIME", key), 0), old.ok("DUMP", key),
                   "ABSTTL")
        copy_functions(copy)


@case("export rdb and import rdb keep it, in the formats of Redis and of Valkey")
def rdb_file():
    for server in "redis-7.4", "valkey-9":
        with equal_copy() as copy:
            file = new_directory() / "dump.rdb"
            quorate(source, "export", "rdb", file, "--all", "--server", server)
            quorate(copy, "import", "rdb", file, "--all")


@case("export redis and import redis keep it, by way of Valkey", long_only=True)
def live_server():
    with equal_copy() as copy, start_peer("valkey-server") as peer:
        address = "127.0.0.1:" + peer.ok("CONFIG", "GET", "port")[1].decode()
        quorate(source, "export", "redis", address)
        quorate(copy, "import", "redis", address)
        copy_functions(copy)


if __name__ == "__main__":
    main()
