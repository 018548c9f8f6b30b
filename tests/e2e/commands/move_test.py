#!/usr/bin/python3
"""MOVE and COPY between databases, among clients that contend for the key."""
# takes: 11 s
import concurrent.futures
import itertools
import json
import os

import e2e_path  # noqa: F401
from harness import (QUORATE, STEADY_LEADERS, Dev, Error, Resp, case, contains, equal, expect,
                     http_get, main, run, wait_until)

WAIT_S = 60
dev = Dev(3, options=["--", *STEADY_LEADERS])


def connect(node, database):
    client = Resp(dev.resp(node), WAIT_S)
    client.ok("SELECT", database)
    return client


def create(*words):
    code, _, err = run([QUORATE, "keyspace", "create", *words, "--shards", "2",
                        "--http", f"127.0.0.1:{dev.http(1)}"])
    equal(code, 0, err)


@case("MOVE creates its target database, keeps the times of fields, and wakes a waiter there")
def moves():
    dev.start()
    with connect(1, 0) as source:
        source.ok("HSET", "h", "f", "1", "g", "2")
        source.ok("HPEXPIREAT", "h", 4102444800000, "FIELDS", 1, "f")
        equal(source.ok("MOVE", "h", 1), 1)
        with connect(2, 1) as target:
            equal(target.ok("HPEXPIRETIME", "h", "FIELDS", 2, "f", "g"), [4102444800000, -1])
            equal(target.ok("TTL", "h"), -1)
            source.ok("RPUSH", "l", "job")
            target.send(b"BLPOP l 0\r\n")
            equal(source.ok("MOVE", "l", 1), 1)
            equal(target.read(), [b"l", b"job"])


@case("MOVE and COPY see the writes before them in a pipeline")
def pipelined():
    for node in dev.all_nodes():
        with connect(node, 0) as source, connect(node, 1) as target:
            source.send(b"SET piped 1\r\nCOPY piped twin DB 1\r\nINCR piped\r\nMOVE piped 1\r\n")
            equal([source.read() for _ in range(4)], ["OK", 1, 2, 1])
            equal([target.ok("GETDEL", key) for key in ("twin", "piped")], [b"1", b"2"])


@case("MOVE and COPY send Redis's keyspace events in both databases")
def events():
    heard = []

    def channels_of(*keys):
        listener.send(b"PING\r\n")
        while (message := listener.read())[0] != b"pong":
            heard.append(message[2:])
        return sorted(channel for channel, key in heard if key in keys)

    def feeds_have_begun():
        """A feed begins in each shard separately, so the mark shares the moved key's shard."""
        for client in (source, target):
            client.ok("SET", "{told}mark", 1)
        return len(set(channels_of(b"{told}mark"))) == 2

    with connect(1, 0) as source, connect(1, 1) as target, connect(1, 0) as listener:
        listener.ok("PSUBSCRIBE", "__keyevent@*")
        wait_until(feeds_have_begun, WAIT_S, "events of both databases arrive")
        source.ok("SET", "told", "v")
        equal([source.ok("COPY", "told", "copy", "DB", 1), source.ok("MOVE", "told", 1)], [1, 1])
        wait_until(lambda: len(channels_of(b"told", b"copy")) >= 4, WAIT_S, "four events")
        equal(channels_of(b"told", b"copy"), [b"__keyevent@0__:move_from", b"__keyevent@0__:set",
                                              b"__keyevent@1__:copy_to", b"__keyevent@1__:move_to"])


@case("of clients that move one key to different databases, exactly one succeeds")
def one_winner():
    movers = [connect(node, 0) for node in (1, 2, 3)]
    readers = [connect(1, database) for database in range(4)]
    for key in range(20):
        readers[0].ok("SET", key, "v")
        for database, mover in enumerate(movers, 1):
            mover.send(b"MOVE %d %d\r\n" % (key, database))
        replies = [mover.read() for mover in movers]
        equal(sorted(replies), [0, 0, 1])
        equal([reader.ok("EXISTS", key) for reader in readers], [0, *replies])


@case("no write to the source is lost or doubled while a key moves")
def no_lost_write():
    count = 40
    with connect(1, 0) as writer, connect(2, 0) as mover, connect(3, 1) as target, \
            concurrent.futures.ThreadPoolExecutor(1) as pool:
        for key in ("a", "b", "c"):
            writer.ok("RPUSH", key, 0)
            writes = pool.submit(lambda k=key: [writer.ok("RPUSH", k, n) for n in range(1, count)])
            reply = mover.command("MOVE", key, 1)
            writes.result(WAIT_S)
            equal(reply, 1)
            found = target.ok("LRANGE", key, 0, -1) + writer.ok("LRANGE", key, 0, -1)
            equal([int(n) for n in found], list(range(count)))


@case("of two clients that take a moving key in either database, only one gets it")
def taken_once():
    with connect(1, 0) as mover, connect(2, 0) as here, connect(3, 1) as there:
        for number in range(100):
            mover.ok("SET", "voucher", "v")
            mover.send(b"MOVE voucher 1\r\n")
            for _ in range(number % 8):
                there.ok("EXISTS", "voucher")
            there.send(b"GETDEL voucher\r\n")
            here.send(b"GETDEL voucher\r\n")
            taken = [here.read(), there.read(), mover.read(), there.ok("GETDEL", "voucher")]
            equal(taken.count(b"v"), 1, taken)


@case("a large collection moves whole, unless a value exceeds the limit of its new database")
def large():
    create("small", "--number", "9", "--value-size-max", "1024")
    elements = [b"%0100d" % number for number in range(3000)]
    with connect(1, 0) as source, connect(1, 1) as copies, connect(1, 9) as small:
        source.ok("RPUSH", "k", *elements, b"x" * 1025)
        source.ok("SET", "string", b"x" * 1025)
        equal(source.ok("COPY", "k", "k", "DB", 1), 1)
        for words in ("MOVE", "k", 9), ("COPY", "string", "k", "DB", 9):
            contains(str(source.command(*words)), "TOOBIG")
        source.ok("RPOP", "k")
        equal([source.ok("MOVE", "k", 9), source.ok("EXISTS", "k")], [1, 0])
        equal(small.ok("LRANGE", "k", 0, -1), elements)
        equal(copies.ok("LRANGE", "k", 0, -2), elements)


@case("a database at its quota takes no key, but gives keys away and stops no FLUSHALL")
def full():
    create("full", "--number", "10", "--quota", "1048576")
    with connect(1, 10) as source, connect(1, 0) as target:
        keys = itertools.count()
        wait_until(lambda: "NOSPACE" in str(source.command("SET", next(keys), os.urandom(99999))),
                   WAIT_S, "the quota is reached")
        equal([source.ok("COPY", 0, "copied", "DB", 0, "REPLACE"), target.ok("STRLEN", "copied")],
              [1, 99999])
        contains(str(target.command("MOVE", "copied", 10)), "NOSPACE")
        target.ok("DEL", 0)
        equal(source.ok("MOVE", 0, 0), 1)
        target.send(b"MULTI\r\nFLUSHALL\r\nSET k v\r\nEXEC\r\n")
        equal([target.read() for _ in range(4)][-1], ["OK", "OK"])
        equal(source.ok("DBSIZE"), 0)


@case("WAIT counts the replicas of every database that a command has written")
def waits():
    create("single", "--number", "11", "--rf", "1")
    with connect(1, 11) as writer:
        writer.ok("SET", "waited", "v")
    for database, words in (11, ("MOVE", "waited", 0)), (0, ("FLUSHALL",)):
        with connect(1, database) as client:
            client.ok(*words)
            client.ok("SELECT", 0)
            equal(client.ok("WAIT", 1, 100), 0, words[0])
    with connect(1, 0) as client:
        client.ok("MSET", *range(40))
        equal(client.ok("WAIT", 2, 1000 * WAIT_S), 2)


@case("a transaction, script or HTTP batch cannot reach another database")
def refused():
    with connect(1, 0) as client:
        client.ok("SET", "k", "v")
        for words in (("MOVE", "k", 1), ("COPY", "k", "k", "DB", 1)):
            client.ok("MULTI")
            expect(isinstance(client.command(*words), Error), words)
            contains(str(client.command("EXEC")), "EXECABORT")
            contains(str(client.command("EVAL", "redis.call(unpack(ARGV))", 1, "k", *words)),
                     "not allowed")
            client.command("Q.EXPLAIN", *words)
            answer = http_get(dev.http(1), "/v1/default", "POST",
                              {"Content-Type": "application/json"},
                              json.dumps([[str(word) for word in words]]))
            contains(str(answer), "error")
        equal(client.ok("GET", "k"), b"v")


if __name__ == "__main__":
    main()
