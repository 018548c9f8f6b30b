#!/usr/bin/python3
"""The same commands at redis-server 7 and at Quorate: the same replies, byte by byte.

What differs on purpose is in the table DIFFERENCES, with the reason. The random part draws from
every command with arguments of every kind; its seed is printed.
"""
# time limit: 300 s
import os
import random
import time

from harness import (IO_LIMIT_S, STEADY_LEADERS, Dev, Error, Process, Resp, case, encode, equal,
                     expect, is_free, main, need, new_directory, note, wait_until)

dev = Dev(3, options=["--", *STEADY_LEADERS])
servers = {}

# (words, Quorate's reply or a prefix of its error, reason)
DIFFERENCES = [
    (("RENAME", "a", "b"), "CROSSSLOT", "both names must be in one hash slot, as in Redis Cluster"),
    (("GETEX", "none", "EX", "0"), "ERR invalid expire time in 'getex' command",
     "a time is judged before the key is looked at"),
    (("SUBSCRIBE", "c"), "ERR there are messages about changes", "not a message broker"),
    (("PUBLISH", "c", "m"), "ERR unknown command 'PUBLISH'", "not a message broker"),
    (("FLUSHALL",), "ERR unknown command 'FLUSHALL'", "no command drops all data at once"),
    (("EVAL", "return 1", "0"), "ERR unknown command 'EVAL'", "no scripts"),
    (("GET", "k", "LEVEL", "local"), None, "LEVEL is Quorate's own option"),
]

FIXED = [
    # connection
    ("PING",), ("PING", "x"), ("PING", "x", "y"), ("ping",), ("ECHO", "x"), ("ECHO",),
    ("ECHO", "a", "b"),
    # strings
    ("GET", "none"), ("SET", "s", "abc"), ("GET", "s"), ("get", "s"), ("SET", "s"), ("GET",),
    ("SET", "s", "x", "NX"), ("SET", "s2", "x", "NX"), ("SET", "s", "x", "XX"),
    ("SET", "none", "x", "XX"), ("SET", "s", "y", "GET"), ("SET", "fresh", "y", "GET"),
    ("SET", "s", "z", "NX", "XX"), ("SET", "s", "z", "BOGUS"), ("SET", "s", "z", "xx", "get"),
    ("SET", "s", "q", "NX", "GET"), ("SET", "newkey", "q", "NX", "GET"), ("STRLEN", "s"),
    ("STRLEN", "none"), ("APPEND", "s", "123"), ("APPEND", "made", "x"),
    ("GETRANGE", "s", "0", "-1"), ("GETRANGE", "s", "-2", "-1"), ("GETRANGE", "s", "2", "1"),
    ("GETRANGE", "s", "5", "100"), ("GETRANGE", "none", "0", "-1"), ("GETRANGE", "s", "-100", "1"),
    ("GETRANGE", "s", "-1", "-100"), ("GETRANGE", "s", "a", "1"),
    ("GETRANGE", "s", "9223372036854775808", "1"), ("GETRANGE", "s", "0"),
    # numbers
    ("INCR", "n"), ("INCRBY", "n", "41"), ("DECR", "n"), ("DECRBY", "n", "1"), ("INCRBY", "n", "x"),
    ("INCRBY", "n", "1.5"), ("INCRBY", "n", " 1"), ("INCRBY", "n", "+1"), ("INCRBY", "n", "01"),
    ("INCR", "s"), ("SET", "big", "9223372036854775807"), ("INCR", "big"), ("DECRBY", "big", "1"),
    ("SET", "small", "-9223372036854775808"), ("DECR", "small"),
    ("DECRBY", "n", "-9223372036854775808"), ("INCRBY", "n", "9223372036854775808"),
    ("SET", "padded", " 1"), ("INCR", "padded"), ("SET", "zeros", "007"), ("INCR", "zeros"),
    ("SET", "nothing", ""), ("INCR", "nothing"), ("INCR",), ("INCR", "a", "b"),
    # many keys
    ("MSET", "a", "1", "b", "2"), ("MGET", "a", "none", "b"), ("MSET", "a"),
    ("MSET", "a", "1", "b"), ("MSET", "a", "1", "a", "2"), ("GET", "a"), ("MGET",),
    ("EXISTS", "a", "a", "none"), ("EXISTS",), ("DEL", "a", "a", "none"), ("DEL",), ("DEL", "none"),
    # lists
    ("RPUSH", "l", "a", "b", "c"), ("LPUSH", "l", "y", "z"), ("LRANGE", "l", "0", "-1"),
    ("LRANGE", "l", "1", "2"), ("LRANGE", "l", "-2", "-1"), ("LRANGE", "l", "3", "1"),
    ("LRANGE", "l", "0", "100"), ("LRANGE", "none", "0", "-1"), ("LRANGE", "l", "x", "1"),
    ("LRANGE", "l", "-100", "-100"), ("LLEN", "l"), ("LLEN", "none"), ("LPOP", "l"), ("RPOP", "l"),
    ("LPOP", "l", "2"), ("RPOP", "l", "0"), ("LPOP", "l", "-1"), ("LPOP", "l", "x"),
    ("LPOP", "l", "9"), ("LPOP", "l"), ("LPOP", "l", "1"), ("RPOP", "none", "0"), ("EXISTS", "l"),
    ("RPUSH", "l"), ("LPOP",), ("LPOP", "l", "1", "2"),
    ("RPUSH", "p", "a", "b", "c", "1", "c", "c"), ("LPOS", "p", "c"), ("LPOS", "p", "x"),
    ("LPOS", "p", "c", "RANK", "2"), ("LPOS", "p", "c", "rank", "-2", "count", "0"),
    ("LPOS", "p", "c", "RANK", "4"), ("LPOS", "p", "c", "COUNT", "2", "MAXLEN", "4"),
    ("LPOS", "p", "c", "MAXLEN", "2"), ("LPOS", "p", "x", "COUNT", "1"), ("LPOS", "none", "c"),
    ("LPOS", "none", "c", "COUNT", "0"), ("LPOS", "p"), ("LPOS", "p", "c", "RANK"),
    ("LPOS", "p", "c", "RANK", "0"), ("LPOS", "p", "c", "RANK", "x"), ("LPOS", "s", "c"),
    ("LPOS", "p", "c", "COUNT", "-1"), ("LPOS", "p", "c", "COUNT", "x"),
    ("LPOS", "p", "c", "MAXLEN", "-1"), ("LPOS", "p", "c", "BOGUS", "1"),
    ("LPOS", "s", "c", "RANK", "0"), ("DEL", "p"),
    # the wrong kind
    ("RPUSH", "list", "x"), ("GET", "list"), ("INCR", "list"), ("APPEND", "list", "x"),
    ("STRLEN", "list"), ("GETRANGE", "list", "0", "1"), ("MGET", "list", "s"),
    ("SET", "list2", "x", "GET"), ("SET", "list", "x", "GET"), ("LPUSH", "s", "x"),
    ("LRANGE", "s", "0", "1"), ("LLEN", "s"), ("LPOP", "s"), ("SET", "list", "now a string"),
    ("TYPE", "list"), ("GET", "list"),
    # keys
    ("TYPE", "s"), ("TYPE", "none"), ("TYPE",), ("DBSIZE",), ("DBSIZE", "x"),
    ("SCAN", "0", "COUNT", "0"), ("SCAN", "0", "COUNT", "x"), ("SCAN", "x"), ("SCAN", "0", "BOGUS"),
    ("SCAN", "0", "MATCH"), ("SCAN",),
    # expiry
    ("SET", "e", "v", "EX", "100"), ("TTL", "e"), ("SET", "e", "v", "PX", "100000"), ("TTL", "e"),
    ("SET", "e", "v", "EXAT", "4000000000"), ("EXPIRETIME", "e"), ("PEXPIRETIME", "e"),
    ("SET", "e", "v", "PXAT", "4000000000600"), ("EXPIRETIME", "e"), ("PEXPIRETIME", "e"),
    ("APPEND", "e", "w"), ("PEXPIRETIME", "e"), ("SET", "e", "5", "KEEPTTL"), ("INCR", "e"),
    ("PEXPIRETIME", "e"), ("SET", "e", "x", "XX", "GET", "KEEPTTL"), ("PEXPIRETIME", "e"),
    ("SETNX", "e", "y"), ("PEXPIRETIME", "e"), ("GETSET", "e", "v"), ("TTL", "e"), ("PTTL", "e"),
    ("TTL", "none"), ("PTTL", "none"), ("EXPIRETIME", "none"), ("PEXPIRETIME", "none"),
    ("EXPIRETIME", "e"), ("PEXPIRETIME", "e"), ("TTL",), ("TTL", "a", "b"),
    ("SET", "e", "v", "EX", "0"), ("SET", "e", "v", "EX", "-1"), ("SET", "e", "v", "EX", "x"),
    ("SET", "e", "v", "EX", "1.5"), ("SET", "e", "v", "EX"),
    ("SET", "e", "v", "EX", "1", "PX", "1"),
    ("SET", "e", "v", "KEEPTTL", "EX", "1"), ("SET", "e", "v", "EX", "1", "KEEPTTL"),
    ("SET", "e", "v", "PERSIST"), ("SET", "e", "v", "PXAT", "0"),
    ("SET", "e", "v", "EX", "x", "BOGUS"),
    ("SET", "e", "v", "EX", "9223372036854775807"), ("SET", "e", "v", "PX", "9223372036854775807"),
    ("SET", "e", "v", "EX", "9223372036854776"), ("SET", "e", "v", "PX", "9223372036854775808"),
    ("SET", "e", "v", "NX", "EX", "100"), ("TTL", "e"), ("SET", "e", "v", "EX", "7", "EX", "200"),
    ("TTL", "e"), ("SETEX", "e", "100", "w"), ("GET", "e"), ("TTL", "e"), ("SETEX", "e", "0", "w"),
    ("SETEX", "e", "x", "w"), ("SETEX", "e", "10"), ("PSETEX", "e", "100000", "w"), ("TTL", "e"),
    ("PSETEX", "e", "-1", "w"), ("MSET", "e", "v"), ("TTL", "e"),
    ("EXPIRE", "e", "100"), ("TTL", "e"), ("EXPIRE", "none", "100"), ("PEXPIRE", "e", "200000"),
    ("TTL", "e"), ("EXPIRE", "e", "100", "NX"), ("EXPIRE", "e", "100", "GT"),
    ("EXPIRE", "e", "300", "LT"), ("EXPIRE", "e", "300", "GT"), ("EXPIRE", "e", "100", "XX", "LT"),
    ("TTL", "e"), ("EXPIRE", "e", "500", "XX", "GT"), ("TTL", "e"), ("PERSIST", "e"),
    ("PERSIST", "e"),
    ("PERSIST", "none"), ("EXPIRE", "e", "100", "XX"), ("EXPIRE", "e", "100", "GT"),
    ("EXPIRE", "e", "100", "LT"), ("EXPIRE", "e", "200", "NX", "XX"),
    ("EXPIRE", "e", "200", "GT", "LT"),
    ("EXPIRE", "e", "200", "NX", "GT"), ("EXPIRE", "e", "200", "BOGUS"),
    ("EXPIRE", "e", "200", "gt"),
    ("EXPIRE", "e", "x"), ("EXPIRE", "e", "x", "BOGUS"), ("EXPIRE", "e"),
    ("EXPIRE", "e", "9223372036854775807"), ("EXPIRE", "e", "-9223372036854775808"),
    ("EXPIRE", "e", "9223372036854776"), ("PEXPIRE", "e", "9223372036854775807"),
    ("EXPIREAT", "e", "9223372036854775807"), ("EXPIREAT", "e", "4000000000"), ("EXPIRETIME", "e"),
    ("PEXPIREAT", "e", "4000000000001"), ("PEXPIRETIME", "e"),
    ("PEXPIREAT", "e", "9223372036854775807"), ("PEXPIRETIME", "e"), ("EXPIRE", "e", "-5"),
    ("EXISTS", "e"), ("SET", "e", "v"), ("EXPIREAT", "e", "1"), ("EXISTS", "e"), ("SET", "e", "v"),
    ("EXPIRE", "e", "-1", "LT"), ("GET", "e"), ("SET", "e", "v", "PXAT", "1"), ("GET", "e"),
    ("TTL", "e"), ("GETEX", "e"), ("SET", "e", "v"), ("GETEX", "e"), ("GETEX", "e", "EX", "100"),
    ("TTL", "e"), ("GETEX", "e", "PERSIST"), ("TTL", "e"), ("GETEX", "e", "PXAT", "4000000000001"),
    ("PEXPIRETIME", "e"), ("GETEX", "e", "EXAT", "4000000000"), ("GETEX", "e"), ("EXPIRETIME", "e"),
    ("GETEX", "e", "EX", "0"), ("GETEX", "e", "BOGUS"), ("GETEX", "e", "EX"),
    ("GETEX", "e", "KEEPTTL"),
    ("GETEX", "e", "EX", "1", "PERSIST"), ("GETEX",), ("GETEX", "e", "PXAT", "1"), ("GET", "e"),
    ("SET", "e", "v"), ("GETDEL", "e"), ("GETDEL", "e"), ("GETDEL",), ("GETDEL", "a", "b"),
    ("RPUSH", "el", "a", "b"), ("EXPIRE", "el", "100"), ("RPUSH", "el", "c"), ("TTL", "el"),
    ("LPOP", "el", "2"), ("TTL", "el"), ("LPOP", "el"), ("TTL", "el"), ("RPUSH", "el", "a"),
    ("TTL", "el"), ("GETEX", "el"), ("GETDEL", "el"), ("EXPIRE", "el", "100"),
    ("SET", "el", "v", "KEEPTTL"), ("TTL", "el"), ("RPUSH", "el2", "a"), ("EXPIRE", "el2", "0"),
    ("EXISTS", "el2"), ("SET", "el", "v", "PX", "1", "NX"), ("TTL", "el"), ("DEL", "el"),
    # hashes
    ("HSET", "h", "a", "1", "b", "2"), ("HSET", "h", "a", "3", "level", "5"), ("HSET", "h", "a"),
    ("HSET", "h", "a", "b", "c"), ("HGET", "h", "level"), ("HGET", "h", "none"),
    ("HGET", "none", "a"), ("HGETALL", "h"), ("HGETALL", "none"), ("HKEYS", "h"), ("HVALS", "h"),
    ("HKEYS", "none"), ("HVALS", "none"), ("HLEN", "h"), ("HLEN", "none"), ("HEXISTS", "h", "a"),
    ("HEXISTS", "h", "x"), ("HSTRLEN", "h", "a"), ("HSTRLEN", "h", "x"), ("HSTRLEN", "none", "x"),
    ("HMGET", "h", "a", "x", "b"), ("HMGET", "none", "a", "x"), ("HMGET", "h"),
    ("HMSET", "h", "m", "1"), ("HMSET", "h", "m"), ("HMSET", "h", "m", "1", "n"),
    ("HSETNX", "h", "m", "2"), ("HSETNX", "h", "new", "2"), ("HSETNX", "h2", "new", "2"),
    ("HDEL", "h", "m", "m", "x"), ("HDEL", "h2", "new"), ("EXISTS", "h2"), ("HDEL", "none", "a"),
    ("HINCRBY", "h", "n", "5"), ("HINCRBY", "h", "n", "-7"), ("HINCRBY", "h", "n", "x"),
    ("HSET", "h", "t", "text"), ("HINCRBY", "h", "t", "1"), ("HINCRBYFLOAT", "h", "t", "1"),
    ("HSET", "h", "big", "9223372036854775807"), ("HINCRBY", "h", "big", "1"),
    ("HINCRBYFLOAT", "h", "f", "10.5"), ("HINCRBYFLOAT", "h", "f", "-0.5"),
    ("HINCRBYFLOAT", "h", "f", "x"), ("HINCRBYFLOAT", "h", "f", "1e2"), ("HSCAN", "h", "0"),
    ("HSCAN", "h", "0", "MATCH", "[ab]"), ("HSCAN", "none", "0"), ("HSCAN", "h", "x"),
    ("HSCAN", "h", "0", "COUNT", "0"), ("HSCAN", "h"), ("TYPE", "h"), ("GET", "h"),
    ("HSET", "s", "a", "1"), ("HGETALL", "s"), ("HSCAN", "s", "0"), ("LPUSH", "h", "x"),
    ("EXPIRE", "h", "100"), ("HSET", "h", "x", "y"), ("TTL", "h"), ("PERSIST", "h"), ("TTL", "h"),
    ("OBJECT", "ENCODING", "none"), ("OBJECT", "REFCOUNT", "h"), ("OBJECT", "REFCOUNT", "none"),
    ("SET", "h", "a string now"), ("HLEN", "h"), ("DEL", "h"),
    ("HSET", "r", "f", "v"), ("HRANDFIELD", "r"), ("HRANDFIELD", "r", "0"),
    ("HRANDFIELD", "r", "-3"), ("HRANDFIELD", "r", "-3", "withvalues"), ("HSET", "r", "g", "w"),
    ("HRANDFIELD", "r", "2"), ("HRANDFIELD", "r", "9", "WITHVALUES"), ("HRANDFIELD", "none"),
    ("HRANDFIELD", "r", "0", "WITHVALUES"), ("HRANDFIELD", "none", "-2", "WITHVALUES"),
    ("HRANDFIELD",), ("HRANDFIELD", "r", "x"), ("HRANDFIELD", "r", "x", "y", "z"),
    ("HRANDFIELD", "r", "1", "BOGUS"), ("HRANDFIELD", "r", "1", "WITHVALUES", "x"),
    ("HRANDFIELD", "r", "WITHVALUES"), ("HRANDFIELD", "r", str(2**63 - 1)),
    ("HRANDFIELD", "r", str(2**62 - 1), "WITHVALUES"), ("HRANDFIELD", "s"),
    ("HRANDFIELD", "r", str(2**62), "WITHVALUES"), ("HRANDFIELD", "s", "0"), ("DEL", "r"),
    # sets
    ("SADD", "u", "a", "b", "a"), ("SADD", "u", "b", "c", "level", "5"), ("SADD", "u"),
    ("SMEMBERS", "u"), ("SMEMBERS", "none"), ("SCARD", "u"), ("SCARD", "none"),
    ("SISMEMBER", "u", "a"), ("SISMEMBER", "u", "x"), ("SMISMEMBER", "u", "a", "x", "b"),
    ("SMISMEMBER", "none", "a"), ("SMISMEMBER", "u"), ("SREM", "u", "a", "x", "a"),
    ("SREM", "none", "a"), ("SSCAN", "u", "0"), ("SSCAN", "u", "0", "MATCH", "[ab]", "COUNT", "99"),
    ("SSCAN", "u", "0", "BOGUS", "1"), ("SRANDMEMBER", "none"), ("SRANDMEMBER", "none", "2"),
    ("SRANDMEMBER", "u", "100"), ("SRANDMEMBER", "u", "0"), ("SRANDMEMBER", "u", "x"),
    ("SPOP", "none"), ("SPOP", "none", "2"), ("SPOP", "u", "0"), ("SPOP", "u", "-1"),
    ("SPOP", "u", "x"), ("SPOP", "u", "100"), ("EXISTS", "u"), ("SPOP", "u"), ("SADD", "s", "x"),
    ("SMEMBERS", "s"), ("SADD", "one", "x"), ("SRANDMEMBER", "one"), ("SRANDMEMBER", "one", "-3"),
    ("SPOP", "one"), ("TYPE", "one"),
    # more of strings, lists and keys
    ("SET", "e", "v"), ("SETRANGE", "e", "3", "xy"), ("SETRANGE", "e", "0", "ab"),
    ("SETRANGE", "e", "1", ""), ("SETRANGE", "none", "1", ""), ("EXISTS", "none"), ("GET", "e"),
    ("SETRANGE", "e", "-1", "x"), ("SETRANGE", "e", "x", "x"), ("SETRANGE", "list", "0"),
    ("INCRBYFLOAT", "fl", "10.50"), ("INCRBYFLOAT", "fl", "0.1"), ("INCRBYFLOAT", "fl", "-5"),
    ("INCRBYFLOAT", "fl", "5e0"), ("INCRBYFLOAT", "fl", "x"), ("INCRBYFLOAT", "e", "1"),
    ("RPUSH", "l", "a", "b", "c", "d", "e"), ("LINDEX", "l", "0"), ("LINDEX", "l", "-1"),
    ("LINDEX", "l", "5"), ("LINDEX", "l", "-6"), ("LINDEX", "none", "0"), ("LINDEX", "l", "x"),
    ("LSET", "l", "1", "B"), ("LSET", "l", "-1", "E"), ("LSET", "l", "5", "x"),
    ("LSET", "none", "0", "x"), ("LSET", "l", "x", "x"), ("LRANGE", "l", "0", "-1"),
    ("LTRIM", "l", "1", "-2"), ("LRANGE", "l", "0", "-1"), ("LTRIM", "l", "0", "99"),
    ("LTRIM", "l", "5", "9"), ("EXISTS", "l"), ("LTRIM", "none", "0", "1"),
    ("LTRIM", "l", "a", "b"),
    ("RPUSHX", "l", "x"), ("LPUSHX", "l", "x"), ("RPUSH", "l", "x"), ("RPUSHX", "l", "y", "z"),
    ("LPUSHX", "l", "w"), ("LRANGE", "l", "0", "-1"), ("RPUSHX", "e", "x"),
    ("RENAME", "l", "l"), ("RENAME", "none", "none"), ("RENAME", "{l}none", "{l}x"),
    ("RENAME", "l", "{l}3"), ("LRANGE", "{l}3", "0", "-1"), ("EXISTS", "l"), ("SET", "{l}e", "v"),
    ("RENAMENX", "{l}3", "{l}e"), ("RENAMENX", "{l}3", "{l}4"), ("RENAME", "{l}4", "{l}e"),
    ("TYPE", "{l}e"), ("TOUCH", "e", "e", "none"), ("TOUCH",), ("DEL", "{l}e"), ("SET", "e", "v"),
    ("EXPIREAT", "e", "4000000000"), ("RENAME", "e", "{e}2"), ("EXPIRETIME", "{e}2"),
    ("DEL", "{e}2"), ("HSET", "h", "a", "1"), ("RENAME", "h", "{h}2"), ("HGETALL", "{h}2"),
    ("DEL", "{h}2"),
    ("MEMORY", "USAGE", "none"), ("MEMORY", "USAGE"), ("MEMORY", "USAGE", "s", "SAMPLES"),
    # unknown
    ("NOSUCH",), ("nosuch", "a", "b c"), ("NOSUCH", "x" * 200), ("",),
]


def start_redis():
    port = next(p for p in random.sample(range(12000, 30000), 100) if is_free(p))
    directory = new_directory()
    process = Process([need("redis-server"), "--port", port, "--save", "", "--appendonly", "no",
                       "--bind", "127.0.0.1", "--dir", directory], directory, "redis")
    wait_until(lambda: Resp(port).ok("PING") == "PONG", IO_LIMIT_S, "redis-server answers")
    expect(process.is_running(), process.stdout)
    return port


def plain(reply, words=("",)):
    """An error as its text, and in an order of its own what has none."""
    command = str(words[0]).upper()
    if isinstance(reply, Error):
        return f"-{reply}"
    if command in ("HKEYS", "HVALS", "SMEMBERS", "SPOP", "SRANDMEMBER") and isinstance(reply, list):
        return sorted(reply)
    if command == "HRANDFIELD" and isinstance(reply, list):
        is_flat = len(words) > 3 and reply and not isinstance(reply[0], list)
        return sorted(zip(reply[::2], reply[1::2]) if is_flat else reply)
    if command == "HGETALL" and isinstance(reply, list):
        return sorted(zip(reply[::2], reply[1::2]))
    if command == "HSCAN" and isinstance(reply, list):
        return [reply[0], sorted(zip(reply[1][::2], reply[1][1::2]))]
    if command == "SSCAN" and isinstance(reply, list):
        return [reply[0], sorted(reply[1])]
    return reply


def fixed_replies():
    """Of each fixed command: (words, Redis' reply, Quorate's). A TTL may differ by the whole
    seconds, usually none, that have passed since the commands that may have set it."""
    times = []
    for words in FIXED:
        times.append(time.monotonic())
        theirs, ours = (plain(connection.command(*words), words) for connection in servers.values())
        if (words[0] == "TTL" and all(isinstance(ttl, int) and ttl > 0 for ttl in (theirs, ours))
                and abs(theirs - ours) <= round(time.monotonic() - times[-10:][0] + 0.05)):
            ours = theirs
        yield words, theirs, ours


@case("both servers start")
def start():
    dev.start()
    servers["redis"] = Resp(start_redis())
    servers["quorate"] = Resp(dev.resp(2))


@case("fixed commands, their options and their errors are answered alike")
def fixed():
    different = [(words, theirs, ours) for words, theirs, ours in fixed_replies() if theirs != ours]
    for words, theirs, ours in different:
        note(f"{words}: redis {theirs!r}, quorate {ours!r}")
    equal(len(different), 0, "different replies")


@case("fixed commands are answered alike in RESP3")
def fixed_resp3():
    for connection in servers.values():
        expect(isinstance(connection.command("HELLO", "3"), dict))
    for words, theirs, ours in fixed_replies():
        equal(ours, theirs, str(words))
    for connection in servers.values():
        connection.command("HELLO", "2")


@case("the table of differences is still true")
def differences():
    for words, wanted, reason in DIFFERENCES:
        with Resp(dev.resp(1)) as connection:
            reply = connection.command(*words)
            if wanted is None:
                expect(not isinstance(reply, Error), f"{words}: {reply}")
            else:
                expect(isinstance(reply, Error) and str(reply).lower().startswith(wanted.lower()),
                       f"{words} ({reason}): {reply!r}, wanted -{wanted}")


def random_words(source):
    def key():
        return source.choice(["k1", "k2", "k3", "k4", b"\x00\xff", "", "{t}x"])

    def value():
        return source.choice(["", "x", "42", "-1", "9223372036854775807", "text", b"\r\n",
                              "y" * 300])

    def number():
        return str(source.choice([0, 1, -1, 2, -2, 5, -5, 100, -100, 2**63 - 1, -2**63]))

    return source.choice([
        lambda: ("GET", key()),
        lambda: ("SET", key(), value(), *source.sample(["NX", "XX", "GET"], source.randrange(2))),
        lambda: ("SET", key(), value(), "XX", "GET"),
        lambda: ("DEL", *[key() for _ in range(source.randint(1, 3))]),
        lambda: ("EXISTS", *[key() for _ in range(source.randint(1, 3))]),
        lambda: ("APPEND", key(), value()),
        lambda: ("STRLEN", key()),
        lambda: ("GETRANGE", key(), number(), number()),
        lambda: (source.choice(["INCR", "DECR"]), key()),
        lambda: (source.choice(["INCRBY", "DECRBY"]), key(), number()),
        lambda: ("MGET", *[key() for _ in range(source.randint(1, 4))]),
        lambda: ("MSET", *[x for _ in range(source.randint(1, 3)) for x in (key(), value())]),
        lambda: (source.choice(["LPUSH", "RPUSH"]), key(),
                 *[value() for _ in range(source.randint(1, 4))]),
        lambda: ("LRANGE", key(), number(), number()),
        lambda: ("LLEN", key()),
        lambda: (source.choice(["LPOP", "RPOP"]), key()),
        lambda: (source.choice(["LPOP", "RPOP"]), key(), number()),
        lambda: ("TYPE", key()),
        lambda: (source.choice(["HSET", "HMSET"]), key(),
                 *[x for _ in range(source.randint(1, 4)) for x in (value(), value())]),
        lambda: (source.choice(["HGET", "HEXISTS", "HSTRLEN"]), key(), value()),
        lambda: (source.choice(["HDEL", "HMGET", "SADD", "SREM", "SMISMEMBER"]), key(),
                 *[value() for _ in range(source.randint(1, 4))]),
        lambda: (source.choice(["HGETALL", "HKEYS", "HVALS", "HLEN", "SMEMBERS", "SCARD"]), key()),
        lambda: ("HINCRBY", key(), value(), number()),
        lambda: ("HSETNX", key(), value(), value()),
        lambda: ("HRANDFIELD", key(), "100", *source.choice([(), ("WITHVALUES",)])),
        lambda: ("SPOP", key(), "100"),
        lambda: ("LPOS", key(), value(),
                 *[word for name in source.sample(["RANK", "COUNT", "MAXLEN"], source.randrange(4))
                   for word in (name, str(source.choice([0, 1, 1, 2, 5, -1, -2, 2**63 - 1])))]),
        lambda: ("LINDEX", key(), number()),
        lambda: ("LSET", key(), number(), value()),
        lambda: ("LTRIM", key(), number(), number()),
        lambda: ("SETRANGE", key(), source.choice(["0", "1", "7"]), value()),
        lambda: (source.choice(["RENAME", "RENAMENX"]), "{t}x", source.choice(["{t}x", "{t}y"])),
        lambda: (source.choice(["RENAME", "RENAMENX"]), "{t}y", "{t}x"),
        # No SET that is over at once: Redis' DBSIZE counts such a key until somebody meets it.
        lambda: ("SET", key(), value(),
                 *source.choice([("EXAT", "4000000111"), ("PXAT", "4000000000123"),
                                 ("KEEPTTL",)])),
        lambda: ("PEXPIREAT", key(), source.choice(["4000000000456", "4000000000789", "1"]),
                 *source.sample(["NX", "XX", "GT", "LT"], source.randrange(2))),
        lambda: ("GETEX", key(), *source.choice([(), ("PERSIST",), ("EXAT", "4000000000")])),
        lambda: (source.choice(["PEXPIRETIME", "PERSIST", "GETDEL"]), key()),
        lambda: ("DBSIZE",),
    ])()


@case("6,000 random commands, pipelined by 100, are answered alike")
def random_commands():
    seed = int(os.environ.get("SEED", random.randrange(2**32)))
    note(f"SEED={seed}")
    source = random.Random(seed)
    for connection in servers.values():
        connection.ok("DEL", "k1", "k2", "k3", "k4", b"\x00\xff", "", "{t}x", "{t}y")
    # Other keys are the same at both, so DBSIZE agrees too.
    for batch in range(60):
        commands = [random_words(source) for _ in range(100)]
        replies = {}
        for name, connection in servers.items():
            connection.send(b"".join(encode(*words) for words in commands))
            replies[name] = [plain(connection.read(), words) for words in commands]
        for number, words in enumerate(commands):
            equal(replies["quorate"][number], replies["redis"][number],
                  f"batch {batch}, command {number}: {words}")


@case("keys vanish at both when their time has come, from reads, counts and SCAN")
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


@case("SCAN finds the same keys, with MATCH and TYPE too")
def scan():
    def scan_all(connection, *options):
        found, cursor = [], "0"
        for _ in range(10000):
            cursor, keys = connection.ok("SCAN", cursor, *options)
            found += keys
            if cursor == b"0":
                return sorted(found)
        raise AssertionError("SCAN does not end")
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


@case("inline commands are understood alike")
def inline():
    for line in (b"PING\r\n", b"PING\n", b"SET inline 'a b'\r\n", b'GET inline\r\n',
                 b'SET inline "\\x41\\n"\r\n', b"GET   inline\r\n", b'ECHO ""\r\n'):
        replies = []
        for connection in servers.values():
            connection.send(line)
            replies.append(plain(connection.read()))
        equal(replies[1], replies[0], repr(line))


@case("malformed requests end the connection with the same error")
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
