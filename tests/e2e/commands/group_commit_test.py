#!/usr/bin/python3
"""Transactions across shards that commit as a group keep what each has when it runs alone."""
# takes: 8 s
import contextlib
import re
import time

import e2e_path  # noqa: F401
from harness import (STEADY_LEADERS, Error, Resp, Serve, case, contains, encode, equal, expect,
                     http_get, main, settled, wait_until)

OPTIONS = ["--shards", "8", *STEADY_LEADERS, "--request-timeout-ms", 30000]
cluster = Serve(3, options=OPTIONS)
# {a}, {b} and {c} are in different shards.
TICKET = "redis.call('SET', KEYS[2], 1) local n = redis.call('INCR', KEYS[1]) "


def connect(node=1):
    if not cluster.processes:
        cluster.start_all()
        settled(cluster.resp(1), "FLUSHDB")
    return Resp(cluster.resp(node), 60)


def metric(name):
    return sum(map(float, re.findall(rf"quorate_{name}(?:{{[^}}]*}})? (\d+)",
                                     str(http_get(cluster.http(1), "/metrics")))))


def multi(*commands, request_id=None):
    options = ("Q.WITH", "REQID", request_id) if request_id else ()
    return [("MULTI",), *commands, (*options, "EXEC")]


def script(code, key):
    return [("EVAL", TICKET + code, 2, key, "{b}x")]


def send(client, *requests):
    client.send(b"".join(encode(*words) for request in requests for words in request))


def reply(client, request):
    return [client.read() for _ in request][-1]


def pipeline(client, requests):
    send(client, *requests)
    return [reply(client, request) for request in requests]


@contextlib.contextmanager
def crowd(count, nodes=1):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(connect(1 + i % nodes)) for i in range(count)]


def release_together(clients, requests):
    """A pause lets each node read all its requests before it serves one."""
    with crowd(3, 3) as admins:
        for admin in admins:
            admin.ok("CLIENT", "PAUSE", 30000, "WRITE")
        for client, request in zip(clients, requests):
            send(client, request)
        for admin in admins:
            admin.ok("CLIENT", "UNPAUSE")


def together(clients, requests):
    before = metric("cross_shard_grouped_total")
    release_together(clients, requests)
    replies = [reply(client, request) for client, request in zip(clients, requests)]
    expect(metric("cross_shard_grouped_total") > before, "no group was formed")
    return replies


@case("a shared counter costs few entries")
def counter():
    with crowd(150, 3) as clients:
        before = metric("shard_commit_index")
        replies = together(clients, [multi(("INCRBY", f"{{b}}order{i}", i), ("INCR", "{a}orders"))
                                     for i in range(150)])
        equal([own for own, _ in replies], list(range(150)))
        equal(sorted(ticket for _, ticket in replies), list(range(1, 151)))
        expect(metric("shard_commit_index") - before <= 2 * 150, "more than two entries each")


@case("a pipeline commits in order with few entries")
def pipelined():
    with connect() as client:
        before = metric("shard_commit_index")
        requests = [[("RPUSH", "{a}log", i)] if i % 3 == 1 else
                    multi(("RPUSH", "{a}log", i), ("SET", f"item{i}", i)) for i in range(600)]
        equal(pipeline(client, requests),
              [i + 1 if i % 3 == 1 else [i + 1, "OK"] for i in range(600)])
        expect(metric("shard_commit_index") - before <= 600, "more than one entry each")
        equal(pipeline(client, [[("MGET", f"item{i}", "{a}no", "{b}no")] for i in range(0, 90, 3)]),
              [[b"%d" % i, None, None] for i in range(0, 90, 3)])


@case("a failing or long member leaves the others alone")
def isolation():
    odd = ["return redis.call('LPUSH', KEYS[1], 1)", "redis.call('KEYS', 'none') return n",
           "for i = 1, 3e7 do end return n",
           "for i = 1, 12 do local size = #redis.call('GET', '{c}' .. i) end return n"]
    codes = [code for special in odd for code in ("return n", special)] + ["return n"]
    with crowd(len(codes)) as clients:
        clients[0].ok("MSET", *[word for i in range(1, 13) for word in (f"{{c}}{i}", "v")])
        replies = together(clients, [script(code, "{a}mixed") for code in codes])
        contains(str(replies.pop(1)), "WRONGTYPE")
        equal(len(set(replies) & set(range(1, 10))), 8, replies)
        equal(clients[0].ok("GET", "{a}mixed"), b"9")
        replies = pipeline(clients[0], [script(code, "{a}piped") for code in codes])
        contains(str(replies.pop(1)), "WRONGTYPE")
        equal(replies, [1, *range(3, 10)])


@case("the other members commit before an endless script runs")
def endless():
    requests = [script("while true do end" if i == 2 else "return n", "{a}kill") for i in range(5)]
    with crowd(5) as clients:
        release_together(clients, requests)
        equal(sorted(clients[i].read() for i in (0, 1, 3, 4)), [1, 2, 3, 4])
        wait_until(lambda: clients[0].command("SCRIPT", "KILL") == "OK", 30, "the script runs")
        contains(str(clients[2].read()), "killed")
        equal(clients[0].ok("GET", "{a}kill"), b"4")


@case("members that fit the memory budget one by one all succeed", long_only=True)
def memory():
    code = "return redis.call('SET', KEYS[2], string.rep('x', 2^19) .. redis.call('INCR', KEYS[1]))"
    keys = [f"{{b}}{i}" for i in range(24)]
    with Serve(1, options=[*OPTIONS, "--memory", "80M"]) as small:
        small.start_all()
        settled(small.resp(1), "FLUSHDB")
        with Resp(small.resp(1), 60) as client:
            equal(pipeline(client, [[("EVAL", code, 2, "{a}n", key)] for key in keys]), ["OK"] * 24)
            reads = [multi(("GETRANGE", key, 2**19, -1), ("DECR", "{a}n")) for key in keys]
            equal(pipeline(client, reads), [[b"%d" % i, 24 - i] for i in range(1, 25)])


@case("only the member beyond a limit is refused", long_only=True)
def limits():
    large = "for i = 1, 40 do redis.call('SET', '{c}big' .. i, string.rep('x', 2^20)) end"
    with crowd(5) as clients:
        replies = together(clients, [script(large if i == 2 else "return n", "{a}limit")
                                     for i in range(5)])
        contains(str(replies.pop(2)), "TOOBIG")
        equal(sorted(replies), [1, 2, 3, 4])
        equal(clients[0].ok("EXISTS", "{c}big1"), 0)


@case("each member has its own watch")
def watches():
    with crowd(8) as clients:
        clients[0].ok("SET", "{c}present", 1)
        keys = ["{c}present"] * 3 + ["{c}absent"] * 3 + ["{c}own1", "{c}own2"]
        requests = [multi(("INCR", "{a}watched"), ("SET", key, 1), ("DEL", key)) for key in keys]
        for client, key in zip(clients, keys):
            client.ok("WATCH", key)
        equal([key for key, said in zip(keys, together(clients, requests)) if said],
              keys[2:4] + keys[6:])
        clients[6].ok("WATCH", keys[6])
        clients[7].ok("WATCH", keys[7])
        pipeline(clients[0], [[("SET", keys[6], 1)], [("DEL", keys[6])]])
        equal([bool(said) for said in together(clients, requests)], [True] * 6 + [False, True])


@case("each member has its own request id")
def request_ids():
    now = int(time.time() * 1000)
    ids = [f"{now}-g{i % 15}" for i in range(20)] + ["1-old"]
    requests = [multi(("INCR", "{a}once"), ("INCR", "{b}once"), request_id=name) for name in ids]
    requests.append([("Q.WITH", "REQID", f"{now}-del", "DEL", "{b}d", "{c}d")])
    with crowd(21) as clients:
        clients[0].ok("MSET", "{b}d", 1, "{c}d", 1)
        first = together(clients, requests)
        contains(str(first.pop()), "REQIDEXPIRED")
        equal(first[15:], first[:5])
        equal(sorted(first[:15]), [[i, i] for i in range(1, 16)])
        for _ in range(2):
            again = pipeline(clients[0], requests)
            equal((again[:20], again[21]), (first, 2))
        equal([pipeline(clients[0], [requests[i]])[0] for i in (7, 21)], [first[7], 2])
        equal(clients[0].ok("MGET", "{a}once", "{b}once"), [b"15", b"15"])


@case("messages of all members arrive once")
def messages():
    with crowd(6) as clients, connect(2) as listener:
        listener.ok("SUBSCRIBE", "news")
        together(clients, [script("redis.call('PUBLISH', 'news', n) return n", "{a}told")] * 6)
        clients[0].ok("PUBLISH", "news", 7)
        equal(sorted(int(listener.read()[2]) for _ in range(7)), list(range(1, 8)))


@case("each member has its own keyspace events, and a feed has the last change")
def events():
    steps = [("SET", "{a}seen", 1), ("INCR", "{a}seen"), ("DEL", "{a}seen"), ("SADD", "{a}seen", 1)]
    with connect() as client, connect(2) as listener:
        listener.ok("CONFIG", "SET", "notify-keyspace-events", "KA")
        listener.ok("SUBSCRIBE", "__keyspace@0__:{a}seen")
        position, before = client.ok("Q.WATCH", "{a}seen")[0], metric("cross_shard_grouped_total")
        pipeline(client, [multi(("INCR", "{b}seen"), step) for step in steps * 3])
        expect(metric("cross_shard_grouped_total") > before, "no group was formed")
        equal([listener.read()[2] for _ in range(12)], [b"set", b"incrby", b"del", b"sadd"] * 3)
        _, changes, has_missed = client.ok("Q.WATCH", "{a}seen", "FROM", position)
        equal((changes[-1][:2], has_missed), ([b"{a}seen", b"sadd"], 0))


@case("a version that a client sees names one write")
def versions():
    cross = [("MSET", "{a}v", 0, "{b}v", 0)]
    with connect() as client:
        replies = pipeline(client, [cross, [("SET", "{a}v", 1, "WITHMETA")], cross])
        expect(replies[1][1] != client.ok("GET", "{a}v", "WITHMETA")[1], "same version")


@case("each member has its own rights")
def rights():
    with crowd(4) as clients:
        equal(clients[0].ok("ACL", "SETUSER", "narrow", "on", ">a-long-password",
                            "~{a}*", "~{b}*", "+@all"), "OK")
        equal(clients[1].ok("AUTH", "narrow", "a-long-password"), "OK")
        replies = together(clients,
                           [script("return redis.call('INCR', '{c}secret')", "{a}rights")] * 4)
        expect(isinstance(replies.pop(1), Error), "the narrow user wrote the key")
        equal(sorted(replies), [1, 2, 3])


if __name__ == "__main__":
    main()
