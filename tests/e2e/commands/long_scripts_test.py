#!/usr/bin/python3
"""A long script causes no election or timeout, can be killed, and holds up no other shard."""
# takes: 12 s
import select
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, encode, equal, main, new_directory, run,
                     wait_until)

WAIT_S = 120
# A request waits for four times script-time-ms. A leader with less than a quarter of a processor
# takes longer for the script, and that attempt is repeated.
REQUEST_LIMIT_S = 10
cluster = Serve(3, options=["--shards", "1", "--script-time-ms", "2500",
                            "--request-timeout-ms", "1500", "--prefer-leader-ms", "0",
                            "--election-min-ms", "1200", "--election-max-ms", "1500"])


def term():
    return cluster.status(1)["shards"][0]["term"]


@case("a runaway script is ended, and the requests behind it wait for that")
def runaway():
    cluster.start_all()
    leader = cluster.leader()
    follower = leader % 3 + 1
    with Resp(cluster.resp(follower), WAIT_S) as client:
        client.ok("SET", "n", 0)
        time.sleep(1)  # The keepalive thread learns of the links twice a second.
        before = term()
        # Printing a number takes longer than the steps that it counts as, so CPU time ends this.
        script = "redis.call('set', 'half', 1) while true do local text = tostring(1.5) end"
        for attempt in range(5):
            began = time.monotonic()
            client.send(encode("EVAL", script, 0) + encode("INCR", f"n{attempt}") +
                        encode("EXISTS", "half"))
            ended, *behind = (client.read() for _ in range(3))
            if "OUTCOMEUNKNOWN" not in str(ended) or time.monotonic() - began < REQUEST_LIMIT_S:
                break
        contains(str(ended), "exceeded script-time-ms")
        equal(behind, [1, 0])
        equal(term(), before)


@case("a script goes on after its process was stopped for longer than the limit")
def stopped():
    with Serve(1, options=["--shards", "1", "--script-time-ms", "1000"]) as alone:
        alone.start_all()
        with Resp(alone.resp(1), WAIT_S) as client:
            client.ok("SET", "n", 0)
            client.send(encode("EVAL", "for i = 1, 2e7 do end return redis.call('incr', 'n')", 0))
            for _ in range(6):
                time.sleep(0.005)
                alone.processes[1].send_signal(signal.SIGSTOP)
                time.sleep(0.3)
                alone.processes[1].send_signal(signal.SIGCONT)
            equal(client.read(), 1)


LOOP = "while true do end"
# More nodes than replicas. No script reaches its limit, so only KILL ends a loop.
wide = Serve(4, options=["--shards", "4", "--script-time-ms", "600000", "--prefer-leader-ms", "0",
                         "--election-min-ms", "1200", "--election-max-ms", "1500"])


def ask(node, *words):
    with Resp(wide.resp(node), WAIT_S) as client:
        return client.command(*words)


def start(node, *words, other="FUNCTION"):
    """Sends a script, and waits until the KILL for the other kind finds it."""
    if not wide.processes:
        wide.start_all()
    client = Resp(wide.resp(node), WAIT_S)
    client.send(encode(*words))
    wait_until(lambda: str(ask(node, other, "KILL")).startswith("BUSY"), 30, "a long script")
    return client


def kill(node, client, kind="SCRIPT"):
    with client:
        equal(ask(node, kind, "KILL"), "OK")
        contains(str(client.read()), "Script killed")
    contains(str(ask(node, kind, "KILL")), "NOTBUSY")


@case("SCRIPT KILL at any node ends a loop, whose shard alone took no writes meanwhile")
def killed():
    for node in wide.all_nodes():
        looping = start(node, "EVAL", "redis.call('set', KEYS[1], 100) " + LOOP, 1, "a")
        with Resp(wide.resp(node), WAIT_S) as writer:
            writer.send(encode("INCR", "a"))
            for other in wide.all_nodes():
                equal([ask(other, "PING"), ask(other, "SET", "b", 1), ask(other, "SET", "c", 1)],
                      ["PONG", "OK", "OK"])
                equal(wide.is_ready(other), True)
            equal(int(ask(node, "GET", "a") or 0), node - 1)
            equal(select.select([writer.socket], [], [], 0)[0], [])
            kill(node % 4 + 1, looping)
            equal(writer.read(), node)


@case("a write across shards and a backup wait for a loop in one shard", long_only=True)
def across():
    looping = start(1, "EVAL", "redis.call('incr', KEYS[1]) " + LOOP, 1, "a")
    command = [QUORATE, "backup", new_directory() / "copy", "--http", f"127.0.0.1:{wide.http(2)}"]
    with ThreadPoolExecutor(5) as pool:
        backup = pool.submit(run, command, limit_s=WAIT_S)
        writes = [pool.submit(ask, node, "MSET", "{a}m", 1, "{b}m", 1) for node in wide.all_nodes()]
        time.sleep(20)  # Longer than five tries of a pause.
        kill(2, looping)
        equal([write.result() for write in writes], ["OK"] * 4)
        code, _, errors = backup.result()
        equal(code, 0, errors)


@case("KILL ends functions, scripts across shards, and loops inside pcall, sort and patterns")
def kinds():
    both = "redis.call('mset', '{a}x', 1, '{b}x', 1) "
    for code in (LOOP, "while true do pcall(coroutine.wrap(function() %s end)) end" % LOOP,
                 "table.sort({1, 2}, function() %s end)" % LOOP,
                 "string.find(string.rep('a', 1e4), '.-.-.-.-b')"):
        kill(2, start(1, "EVAL", both + code, 0))
    ask(1, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function(k) "
        "redis.call('set', k[1], 1) %s end)" % LOOP)
    kill(3, start(2, "FCALL", "f", 1, "{a}x", other="SCRIPT"), "FUNCTION")
    equal(ask(4, "EXISTS", "{a}x", "{b}x"), 0)


@case("a long read-only script holds up no write, and does not see it")
def snapshot():
    reader = start(1, "EVAL_RO", "while not redis.call('get', KEYS[1]) do end", 1, "late")
    for node in wide.all_nodes():
        equal(ask(node, "INCR", "late"), node)
    kill(2, reader)


@case("long scripts finish beside a loop, also across shards, and log their lines once")
def beside():
    looping = start(1, "EVAL", LOOP, 1, "a")
    work = "for i = 1, 3e7 do end return redis.call('incr', KEYS[1]) + redis.call('incr', KEYS[2])"
    equal(ask(2, "EVAL", "redis.log(redis.LOG_WARNING, 'once') " + work, 2, "{b}1", "{b}2"), 2)
    equal(ask(3, "EVAL", work, 2, "{b}1", "{c}2"), 3)
    kill(4, looping)
    equal(sum(p.stderr().count("script_log") for p in wide.processes.values()), 1)


@case("a user cannot kill the scripts of a keyspace that it may not use")
def foreign():
    looping = start(1, "EVAL", LOOP, 1, "a")
    with Resp(wide.resp(2), WAIT_S) as client:
        client.ok("SELECT", 1)
        client.ok("SET", "claimed", 1)
        client.ok("ACL", "SETUSER", "tenant", "on", ">secret", "~*", "+@all", "keyspace=1")
        client.ok("AUTH", "tenant", "secret")
        contains(str(client.command("SCRIPT", "KILL")), "NOTBUSY")
    kill(2, looping)


@case("a script that needs much memory waits while a long one holds much, and then finishes")
def memory():
    large = "local text = string.rep(string.rep('x', 1e4), 2e3) "
    ask(1, "FUNCTION", "LOAD", "#!lua name=m\nredis.register_function('m', function() "
        + large + "return #text end)")
    hold = large + "redis.log(redis.LOG_WARNING, 'holds') " + LOOP
    looping = start(1, "EVAL_RO", "for i = 1, 3e7 do end " + hold, 1, "a")
    wait_until(lambda: any('"holds' in p.stderr() for p in wide.processes.values()), 60, "its line")
    with Resp(wide.resp(2), WAIT_S) as client:
        client.send(encode("FCALL", "m", 1, "a"))
        equal(select.select([client.socket], [], [], 0.5)[0], [])
        equal(ask(3, "SCRIPT", "KILL"), "OK")
        contains(str(looping.read()), "Script killed")
        equal(client.read(), 20000000)


if __name__ == "__main__":
    main()
