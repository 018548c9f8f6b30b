#!/usr/bin/python3
# takes: 15 s
"""No client changes the data between the OK of CLIENT PAUSE and the end of the pause."""
import concurrent.futures
import contextlib
import select
import threading
import time

import e2e_path  # noqa: F401
from harness import (STEADY_LEADERS, Process, Resp, Serve, answers_ping, case, contains, encode,
                     equal, expect, free_base_port, main, need, new_directory, wait_until)

LIMIT_S = 60
QUIET_S = 0.1  # How long a test looks for what must not happen.
SPIN = ("local began = os.clock() while os.clock() - began < tonumber(ARGV[1]) do end "
        "return redis.call('incr', KEYS[1])")
cluster = Serve(3, ["--shards", 4, *STEADY_LEADERS])
_redis = []


def ours(node):
    if not cluster.processes:
        cluster.start_all()
    return Resp(cluster.resp(node), LIMIT_S)


def redis(_):
    if not _redis:
        port, directory = free_base_port(1), new_directory()
        Process([need("redis-server"), "--port", port, "--bind", "127.0.0.1", "--save", ""],
                directory, cwd=directory)
        wait_until(lambda: answers_ping(port), LIMIT_S, "redis-server answers")
        _redis.append(port)
    return Resp(_redis[0], LIMIT_S)


@contextlib.contextmanager
def paused(operator):
    try:
        operator.ok("CLIENT", "PAUSE", 600000, "WRITE")
        yield
    finally:
        operator.ok("CLIENT", "UNPAUSE")


def is_held(client):
    return not select.select([client.socket], [], [], 3 * QUIET_S)[0]


def begin_script(client, operator, key, seconds):
    """Returns when the client's node has begun a script that writes after that many seconds."""
    client.send(encode("EVAL", SPIN, 1, key, seconds) + encode("CLIENT", "SETNAME", key))
    wait_until(lambda: f"name={key}".encode() in operator.ok("CLIENT", "LIST"), LIMIT_S, "it runs")


def repeat(client, commands, stop):
    with client:
        while not stop.is_set():
            client.send(b"".join(encode(*words) for words in commands))
            for _ in commands:
                client.read()


@case("writes, transactions, scripts and blocked commands change nothing after the OK, as in Redis")
def under_load():
    loads = [[("INCR", f"n{i % 4}") for i in range(200)],
             [("MULTI",), ("INCR", "n0"), ("INCR", "n1"), ("INCR", "n2"), ("EXEC",)] * 10,
             [("MULTI",), ("GET", "n0"), ("GET", "n3"), ("EXEC",)] * 10,
             [("EVAL", "return redis.call('incr', KEYS[1])", 1, "n3")] * 20,
             [("RPUSH", "jobs", "job")], [("BLMOVE", "jobs", "done", "LEFT", "RIGHT", 0.2)],
             [("BLPOP", "other", "jobs", 0.2)]]

    def data(client):
        return (client.ok("MGET", "n0", "n1", "n2", "n3"), client.ok("LLEN", "jobs"),
                client.ok("LLEN", "done"))

    for connect in (redis, ours):
        stop = threading.Event()
        with connect(1) as operator, concurrent.futures.ThreadPoolExecutor(len(loads)) as pool:
            running = [pool.submit(repeat, connect(i % 3 + 1), load, stop)
                       for i, load in enumerate(loads)]
            try:
                seen = data(operator)
                for _ in range(10):
                    wait_until(lambda seen=seen: data(operator) != seen, LIMIT_S, "writes go on")
                    with paused(operator):
                        seen = data(operator)
                        time.sleep(QUIET_S)
                        equal(data(operator), seen, connect.__name__)
                operator.ok("CLIENT", "PAUSE", 1, "WRITE")
            finally:
                stop.set()
            for load in running:
                load.result()


@case("the OK waits for a running script, also if its client was killed")
def running_script():
    for node, is_killed in ((2, False), (1, True), (2, True), (3, True)):
        key = f"slow{node}{is_killed}"
        with ours(node) as operator, ours(node) as client:
            client_id = client.ok("CLIENT", "ID")
            begin_script(client, operator, key, 0.5)
            if is_killed:
                operator.ok("CLIENT", "KILL", "ID", client_id)
            with paused(operator):
                seen = operator.ok("GET", key)
                expect(is_killed or seen == b"1", seen)
            operator.ok("EVAL", "return redis.call('pexpire', KEYS[1], 600000)", 1, key)
            equal(operator.ok("GET", key), seen, key)


@case("a script that outlasts the request timeout gives an error instead of OK")
def endless_script():
    with Serve(1, ["--request-timeout-ms", 1000]) as node:
        node.start_all()
        with Resp(node.resp(1), LIMIT_S) as operator, Resp(node.resp(1), LIMIT_S) as client:
            begin_script(client, operator, "endless", 1000)
            contains(str(operator.command("CLIENT", "PAUSE", 600000, "WRITE")),
                     "OUTCOMEUNKNOWN - earlier writes or scripts have not ended")
            operator.ok("SCRIPT", "KILL")
            contains(str(client.read()), "killed")
            operator.ok("CLIENT", "PAUSE", 600000, "WRITE")


@case("FUNCTION LOAD waits, while keys expire and blocked commands time out, as in Redis")
def meanwhile():
    library = "#!lua name=held\nredis.register_function('held', function() return 1 end)"
    for connect in (redis, ours):
        with connect(1) as operator, connect(2) as loader, connect(3) as worker:
            worker.send(encode("BLPOP", "nothing", 1))
            operator.ok("SET", "brief", 1, "PX", 500)
            with connect(3) as observer:
                wait_until(lambda: b"cmd=blpop" in observer.ok("CLIENT", "LIST"), LIMIT_S, "BLPOP")
            with paused(operator):
                loader.send(encode("FUNCTION", "LOAD", library))
                equal(worker.read(), None)
                wait_until(lambda: operator.ok("GET", "brief") is None, LIMIT_S, "it expires")
                expect(is_held(loader), connect.__name__)
            equal(loader.read(), b"held")


@case("CLIENT PAUSE in a transaction follows the transaction's writes, as in Redis")
def in_transaction():
    for connect in (redis, ours):
        with connect(1) as operator, connect(2) as writer:
            for words in (["MULTI"], ["SET", "last", 1], ["CLIENT", "PAUSE", 600000, "WRITE"]):
                operator.ok(*words)
            equal(operator.ok("EXEC"), ["OK", "OK"])
            writer.send(encode("INCR", "last"))
            expect(is_held(writer), connect.__name__)
            operator.ok("CLIENT", "UNPAUSE")
            equal(writer.read(), 2)


@case("CLIENT PAUSE in a pipeline waits for the writes before it, and holds those behind it")
def in_pipeline():
    pause, incr = encode("CLIENT", "PAUSE", 600000, "WRITE"), encode("INCR", "piped")
    queued = encode("MULTI") + pause + encode("EXEC")
    with ours(1) as operator, ours(2) as client:
        for commands, replies in ((pause, ["OK"]), (queued, ["OK", "QUEUED", ["OK"]])):
            operator.ok("DEL", "piped")
            client.send(incr + encode("EVAL", SPIN, 1, "piped", 0.1) + commands + incr)
            equal([client.read() for _ in range(2 + len(replies))], [1, 2, *replies])
            expect(is_held(client))
            equal(operator.ok("GET", "piped"), b"2")
            operator.ok("CLIENT", "UNPAUSE")
            equal(client.read(), 3)


@case("CLIENT PAUSE does not wait for a write that is behind a blocked command")
def behind_blocked():
    with ours(2) as operator, ours(2) as worker:
        for words in (("BLPOP", "idle", 0), ("BLPOP", "idle", "idle2", "idle3", 0),
                      ("XREAD", "BLOCK", 0, "STREAMS", "idle", "$")):
            operator.ok("DEL", "behind")
            worker_id = worker.ok("CLIENT", "ID")
            worker.send(encode(*words) + encode("INCR", "behind"))
            wait_until(lambda: b"blocked_clients:1" in operator.ok("INFO", "clients"), LIMIT_S,
                       "it blocks")
            with paused(operator):
                equal([operator.ok("CLIENT", "UNBLOCK", worker_id), worker.read()], [1, None])
                expect(is_held(worker))
            equal(worker.read(), 1)


@case("a node that restarts during a pause learns of it, and of its end")
def restart():
    with ours(1) as operator:
        with paused(operator):
            cluster.processes[3].kill()
            cluster.start(3)
            cluster.wait_ready()
            writer = ours(3)
            writer.send(encode("SET", "late", 1))
            equal(select.select([writer.socket], [], [], 2.5)[0], [], "answers after one reminder")
        with writer:
            equal(writer.read(), "OK")


if __name__ == "__main__":
    main()
