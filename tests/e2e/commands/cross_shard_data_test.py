#!/usr/bin/python3
"""What a transaction across shards fetches, its time, and the collections that it moves."""
# takes: 8 s
# time limit: 600 s
import random
import time

import e2e_path  # noqa: F401
from harness import (LONG, STEADY_LEADERS, Error, Resp, Serve, case, encode, equal, expect,
                     http_get, main, note, settled, wait_until)
from helpers.memory_sweep import expect_within

# The tags {a} and {b} are in different shards.
cluster = Serve(1, options=["--shards", 8, *STEADY_LEADERS, "--request-timeout-ms", 30000])
COUNT = 20000


def connect():
    if not cluster.processes:
        cluster.start_all()
    equal(settled(cluster.resp(1), "FLUSHDB"), "OK")
    return Resp(cluster.resp(1), 60)


def pipeline(client, commands):
    client.send(b"".join(encode(*words) for words in commands))
    return [client.read() for _ in commands]


def multi(client, *commands):
    return pipeline(client, [("MULTI",), *commands, ("EXEC",)])[-1]


def metric(name, server=cluster, node=1):
    page = http_get(server.http(node), "/metrics")[2].decode()
    return sum(float(line.split()[-1]) for line in page.splitlines() if line.startswith(name))


def within(most, client, *commands):
    """The replies of a transaction that sends at most so many requests to shards."""
    before = metric("quorate_shard_requests_total")
    replies = multi(client, *commands)
    count = metric("quorate_shard_requests_total") - before
    expect(0 < count <= most, f"{count} requests for {str(commands[0])[:150]}")
    return replies


def pairs(names, value):
    return [word for name in names for word in (name, value(name))]


def fill(client, tag):
    client.ok("HSET", tag + "hash", *pairs(range(COUNT), lambda i: f"{i:050}"))
    client.ok("HEXPIREAT", tag + "hash", 1 << 33, "FIELDS", COUNT // 2, *range(0, COUNT, 2))
    client.ok("HSET", tag + "wide", *pairs(range(2000), lambda i: f"{i:02000}"))
    client.ok("ZADD", tag + "zset", *pairs(range(COUNT), str))
    client.ok("SADD", tag + "set", *range(COUNT))
    client.ok("RPUSH", tag + "list", *range(COUNT))
    client.ok("SETRANGE", tag + "text", 7, "0123456789" * 50000)
    client.ok("EVAL", "for i = 1, 5000 do redis.call('XADD', KEYS[1], i, 'f', ARGV[1]) end", 1,
              tag + "stream", "v" * 30)
    client.ok("XGROUP", "CREATE", tag + "stream", "group", 0)
    client.ok("XREADGROUP", "GROUP", "group", "me", "COUNT", 4000, "STREAMS", tag + "stream", ">")


READS = {"hash": ("HGETALL",), "wide": ("HGETALL",), "zset": ("ZRANGE", 0, -1, "WITHSCORES"),
         "set": ("SMEMBERS",), "list": ("LRANGE", 0, -1), "text": ("GET",),
         "stream": ("XRANGE", "-", "+")}
DIGEST = "return redis.sha1hex(cmsgpack.pack(redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))))"


def contents(client, tag):
    return [*(client.ok("EVAL_RO", DIGEST, 1, tag + name, *READS[name]) for name in READS),
            client.ok("HEXPIRETIME", tag + "hash", "FIELDS", 500, *range(500)),
            client.ok("ZMSCORE", tag + "zset", *range(0, COUNT, 50)),
            client.ok("XPENDING", tag + "stream", "group")]


def scattered_commands():
    def some(end=COUNT):
        return random.sample(range(1, end), 100)
    return [("HMGET", "wide", *some(2000)), ("HDEL", "wide", *some(2000)),
            ("HSET", "wide", *pairs(some(2000), str)), ("HSET", "hash", *pairs(some(), str)),
            ("HEXPIREAT", "hash", 1 << 34, "FIELDS", 100, *some()), ("HDEL", "hash", *some()),
            ("SMISMEMBER", "set", *some()), ("SREM", "set", *some()), ("ZMSCORE", "zset", *some()),
            ("ZADD", "zset", *pairs(some(), lambda i: COUNT - i)), ("ZREM", "zset", *some()),
            ("ZPOPMIN", "zset", 200), ("ZREMRANGEBYRANK", "zset", 5000, 7000),
            ("ZREVRANGE", "zset", 100, 9000), ("LRANGE", "list", 5000, 15000),
            ("LTRIM", "list", 3000, -3000), ("GETRANGE", "text", 100000, 400000),
            ("SETRANGE", "text", 200000, "edit"), ("XACK", "stream", "group", *some(4000)),
            ("XDEL", "stream", *some(5000))]


def on(tag, words):
    return (words[0], tag + words[1], *words[2:])


@case("a command on 100 scattered elements takes a few requests, and does what it does in a shard")
def scattered():
    with connect() as client:
        fill(client, "{a}near")
        fill(client, "{a}far")
        for _ in range(2 if LONG else 1):
            for words in scattered_commands():
                expect(within(24, client, on("{a}far", words), ("GET", "{b}"))[0] ==
                       client.ok(*on("{a}near", words)), words[0])
        equal(contents(client, "{a}far"), contents(client, "{a}near"))
        for words in ("SPOP", "set", 100), ("ZRANDMEMBER", "zset", 100):
            equal(len(set(within(12, client, on("{a}far", words), ("GET", "{b}"))[0])), 100)


@case("a script that fails at a nil finds 2,000 keys, or 200 fields, in a few rounds")
def found_keys():
    loop = "local s = 0 for _, i in ipairs(redis.call('LRANGE', KEYS[1], 0, %d)) do %s end return s"
    with connect() as client:
        ids = range(2000)
        pipeline(client, [("RPUSH", "{a}ids", *ids),
                          ("HSET", "{b}wide", *pairs(ids, lambda i: f"{i:01000}")),
                          *(("HSET", f"job:{i}", "n", i, "doc", f'{{"n": {i}}}') for i in ids)])
        for last, step in [
                (1999, "s = s + redis.call('HGET', 'job:' .. i, 'n')"),
                (1999, "s = s + cjson.decode(redis.call('HGET', 'job:' .. i, 'doc')).n"
                       " + 0 * redis.call('HGET', 'job:' .. i, 'n')"),
                (199, "s = s + redis.call('HGET', '{b}wide', i)")]:
            equal(within(40, client, ("EVAL", loop % (last, step), 1, "{a}ids")),
                  [sum(range(last + 1))])


@case("a script does not run long on a key that only seems absent, and keeps no guess")
def false_absence():
    endless = """local t, step = 0, redis.call('GET', '{b}step') or 0
                 while t < 100 do
                   t = t + step
                   if step == 0 then redis.log(redis.LOG_WARNING, 'on a false state') end
                 end
                 return t"""
    first_free = """local i = 0
                    while redis.call('EXISTS', 'slot' .. i) == 1 do
                      redis.call('INCR', 'slot' .. i)
                      i = i + 1
                    end
                    return i"""
    with connect() as client:
        client.ok("MSET", "{b}step", 10, *pairs([f"slot{i}" for i in range(20)], lambda _: 0))
        equal(client.ok("EVAL", endless, 1, "{a}"), 100)
        expect("on a false state" not in cluster.processes[1].stderr())
        equal(client.ok("EVAL", first_free, 1, "{a}"), 20)
        equal((client.ok("DBSIZE"), client.ok("MGET", "slot0", "slot19")), (21, [b"1", b"1"]))


@case("keys that are named by the time or by chance are found in one round")
def fixed_time_and_seed():
    with connect() as client:
        client.ok("SADD", "{a}set", *range(50))
        for name in ("redis.call('XADD', '{a}stream', '*', 'f', 1)", "redis.call('TIME')[2]",
                     "redis.call('SPOP', '{a}set')", "math.random(1e9)"):
            script = (f"local name = {name} redis.call('SET', '{{a}}' .. name, 1) "
                      "redis.call('SET', '{b}' .. name, 1) return name .. ''")
            [found] = within(12, client, ("EVAL", script, 2, "{a}set", "{a}stream"))
            equal(client.ok("DEL", b"{a}" + found, b"{b}" + found), 2)


@case("keys with one deadline are never seen half expired")
def one_deadline():
    keys = ["{a}", "{b}", "{c}"]
    with connect() as client:
        for _ in range(300 if LONG else 20):
            multi(client, *[("SET", key, 1, "PX", 15) for key in keys])
            count, end = 3, time.monotonic() + 60
            while count == 3 and time.monotonic() < end:
                count = client.ok("EVAL", "return redis.call('EXISTS', unpack(ARGV))", 1, "{a}",
                                  *keys)
            equal(count, 0)


@case("large keys of every type are changed, copied and renamed in one transaction")
def transfers():
    before, after = scattered_commands(), scattered_commands()
    with connect() as client:
        replies = []
        for source, copy, target in ("{a}0", "{a}1", "{a}2"), ("{a}3", "{b}4", "{c}5"):
            fill(client, source)
            client.ok("EXPIREAT", source + "list", 1 << 33)
            client.ok("RPUSH", copy + "set", *range(1000))
            done = multi(client, *[on(source, words) for words in before],
                         *[("COPY", source + name, copy + name, "REPLACE") for name in READS],
                         *[("RENAME", source + name, target + name) for name in READS],
                         *[on(copy, words) for words in after])
            expect(not isinstance(done, Error), str(done)[:200])
            replies.append([done, contents(client, copy), contents(client, target),
                            client.ok("EXPIRETIME", copy + "list")])
        expect(replies[0] == replies[1])
        equal(client.ok("DBSIZE"), 4 * len(READS))


@case("a list that is larger than the memory budget moves, also when nodes die", long_only=True)
def beyond_the_budget():
    budget, mib = 80 << 20, 120

    def batch(number):
        return [b"%08d" % (number * 512 + i) * 256 for i in range(512)]

    def begin(client, *words):
        commits = metric("quorate_shard_commit_index", server)
        client.send(encode(*words))
        wait_until(lambda: metric("quorate_shard_commit_index", server) > commits + 30, 60,
                   "parts are being staged")

    with Serve(3, options=["--shards", 8, "--memory", budget]) as server:
        server.start_all()
        with Resp(server.resp(1), 300) as client:
            for number in range(mib):
                client.ok("RPUSH", "{a}", *batch(number))
            with Resp(server.resp(2), 300) as doomed:
                begin(doomed, "RENAME", "{a}", "{b}")
                server.processes[2].kill()
            server.start(2)
            server.wait_ready()
            equal([settled(server.resp(1), "EXISTS", key) for key in ("{a}", "{b}")], [1, 0])
            began = time.monotonic()
            client.ok("RENAME", "{a}", "{b}")
            note(f"RENAME of {mib} MiB took {time.monotonic() - began:.1f} s and "
                 f"{metric('quorate_cross_shard_restarts_total', server):.0f} restarts")
            begin(client, "COPY", "{b}", "{c}")
            server.processes[3].kill()
            equal(client.read(), 1)
            for number in range(mib):
                expect(client.ok("LPOP", "{c}", 512) == batch(number))
            equal(client.ok("KEYS", "*"), [b"{b}"])
        for node in 1, 2:
            size = expect_within(server, node, f"node {node}", budget)
            note(f"node {node} used at most {size >> 20} MiB")


if __name__ == "__main__":
    main()
