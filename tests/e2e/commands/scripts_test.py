#!/usr/bin/python3
"""Scripts on real nodes: the registry through failover and restart, users, shards, the switch."""
# takes: 6 s
import hashlib
import time

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, contains, encode, equal, main, wait_until

WAIT_S = 60
CALL = "return redis.call(unpack(ARGV))"
LOADED = "redis.call('set', KEYS[1], ARGV[1]) return redis.call('get', KEYS[1])"
cluster = Serve(4, options=["--shards", "2", "--replication", "3", "--script-memory-max", "2M",
                            "--script-time-ms", "200", "--request-timeout-ms", "60000"])


def sha(script):
    return hashlib.sha1(script.encode()).hexdigest()


def ask(node, *words, user=None):
    with Resp(cluster.resp(node), WAIT_S) as connection:
        if user is not None:
            # The node may not have the map with that user yet.
            wait_until(lambda: connection.command("AUTH", user, "any") == "OK", WAIT_S, "a login")
        return connection.command(*words)


@case("a script that one node has loaded runs through every node, in both shards")
def loaded():
    cluster.start_all()
    equal(ask(1, "SCRIPT", "LOAD", LOADED), sha(LOADED).encode())
    for node in cluster.all_nodes():
        for key in ("a", "b"):
            equal(ask(node, "EVALSHA", sha(LOADED), "1", key, str(node)), str(node).encode())
    contains(str(ask(2, "EVALSHA", sha("return 'unknown'"), "0")), "NOSCRIPT")


@case("with several shards a script may use any key")
def slots():
    equal(ask(2, "EVAL", CALL, "1", "{t}a", "set", "{t}undeclared", "1"), "OK")
    equal(ask(2, "EVAL", CALL, "1", "{t}a", "set", "b", "2"), "OK")
    equal(ask(2, "EVAL", CALL, "0", "get", "b"), b"2")
    equal(ask(2, "EVAL", "return 1", "2", "a", "b"), 1)


@case("BLMPOP and BZMPOP run in a script without waiting, as in Redis")
def multi_pops():
    equal(ask(2, "EVAL", CALL, "1", "jobs", "blmpop", "0", "1", "jobs", "left"), None)
    equal(ask(2, "EVAL", CALL, "1", "jobs", "bzmpop", "0", "1", "jobs", "min"), None)
    equal(ask(2, "RPUSH", "jobs", "x"), 1)
    equal(ask(2, "EVAL", CALL, "1", "jobs", "blmpop", "0", "1", "jobs", "left"), [b"jobs", [b"x"]])
    equal(ask(2, "EXISTS", "jobs"), 0)


@case("a script past a limit writes nothing, and takes its transaction with it")
def limits():
    write = "redis.call('set', KEYS[1], 1) "
    contains(str(ask(3, "EVAL", write + "while true do end", "1", "c")), "script-time-ms")
    greedy = ("EVAL", write + "return #string.rep('x', 3e6)", "1", "c")
    contains(str(ask(3, *greedy)), "script-memory-max")

    def transaction():
        with Resp(cluster.resp(3), WAIT_S) as connection:
            connection.send(encode("MULTI") + encode("SET", "c", "1") + encode(*greedy)
                            + encode("EXEC"))
            return "script-memory-max" in str([connection.read() for _ in range(4)][-1])
    wait_until(transaction, WAIT_S, "the transaction is refused")
    equal(ask(3, "EXISTS", "c"), 0)


@case("the caller's ACL applies whichever node leads")
def users():
    wait_until(lambda: ask(1, "ACL", "SETUSER", "app", "on", "nopass", "~app:*", "+@scripting",
                           "+get", "+publish", "resetchannels", "&*t*") == "OK",
               WAIT_S, "the user is there")
    for node in cluster.all_nodes():
        def call(*words, node=node):
            return str(ask(node, "EVAL", CALL, "1", "app:{t}", *words, user="app"))
        equal(call("get", "app:{t}x"), "None")
        contains(call("get", "{t}undeclared"), "can't access")
        equal(call("publish", "to all", "x"), "0")
        contains(call("publish", "app:x", "x"), "can't publish")
        contains(call("del", "app:{t}x"), "can't run this command")


@case("a script's messages are published with its reply, unless it is ended")
def publishes():
    with Resp(cluster.resp(4), WAIT_S) as subscriber:
        subscriber.command("SUBSCRIBE", "news")
        publish = "redis.call('publish', 'news', ARGV[1]) "
        contains(str(ask(4, "EVAL", publish + "while true do end", "0", "lost")), "script-time-ms")
        equal(ask(4, "EVAL", publish + "return {7}", "0", "sent"), [7])
        equal(subscriber.read(), [b"message", b"news", b"sent"])


@case("MONITOR shows the calls of a script, whichever node leads")
def monitored():
    for node in cluster.all_nodes():
        with Resp(cluster.resp(node), WAIT_S) as monitor:
            monitor.ok("MONITOR")
            equal(ask(node, "EVALSHA", sha(LOADED), "1", "a", "x\n"), b"x\n")
            lines = (monitor.read() for _ in range(100))
            calls = (line.partition(" ")[2] for line in lines if " lua] " in line)
            equal([next(calls), next(calls)], ['[0 lua] "set" "a" "x\\n"', '[0 lua] "get" "a"'])


@case("an EVALSHA in a transaction counts as its hash")
def by_hash():
    large = ask(2, "SCRIPT", "LOAD", "return redis.call('incr', KEYS[1]) --" + "x" * 23_000)
    with Resp(cluster.resp(2), WAIT_S) as client:
        client.send(encode("MULTI") + encode("EVALSHA", large, 1, "calls") * 2000 + encode("EXEC"))
        equal([client.read() for _ in range(2002)][-1], list(range(1, 2001)))


@case("a script or transaction that is repeated with its REQID publishes once")
def repeated():
    identifier = f"{int(time.time() * 1000)}-"
    script = "redis.call('publish', 'news', 'script') return redis.call('incr', KEYS[1])"
    with Resp(cluster.resp(4), WAIT_S) as subscriber, Resp(cluster.resp(4), WAIT_S) as client:
        subscriber.command("SUBSCRIBE", "news")
        for receivers in (1, 0):
            equal(client.ok("Q.WITH", "REQID", identifier + "s", "EVAL", script, "1", "n"), 1)
            for line in ("MULTI", "INCR n", "PUBLISH news transaction"):
                client.ok(*line.split())
            equal(client.ok("EXEC", "REQID", identifier + "t"), [2, receivers])
        client.ok("PUBLISH", "news", "end")
        equal([subscriber.read()[2] for _ in range(3)], [b"script", b"transaction", b"end"])


@case("scripts in flight when their leader is killed take effect once, in order, and publish once")
def failover():
    count = 600
    script = ("local n = redis.call('incr', KEYS[1]) redis.call('publish', 'counts', n) "
              "return {n, ARGV[1]}")
    ask(1, "SCRIPT", "LOAD", script)
    slot = ask(1, "CLUSTER", "KEYSLOT", "counter")
    port = next(row[2][1] for row in ask(1, "CLUSTER", "SLOTS") if row[0] <= slot <= row[1])
    leader = next(node for node in cluster.all_nodes() if cluster.resp(node) == port)
    survivor = next(node for node in cluster.all_nodes() if node != leader)
    equal(ask(survivor, "EVALSHA", sha(script), "1", "{counter}warm", "x"), [1, b"x"])
    numbers = range(1, count + 1)
    with Resp(cluster.resp(survivor), WAIT_S) as subscriber, \
            Resp(cluster.resp(survivor), WAIT_S) as client:
        subscriber.command("SUBSCRIBE", "counts")
        lines = [encode("EVALSHA", sha(script), "1", "counter", n) for n in numbers]
        client.send(b"".join(lines[:-100]))
        replies = [client.read()]
        cluster.processes[leader].kill()
        client.send(b"".join(lines[-100:]))
        replies += [client.read() for _ in numbers[1:]]
        equal(replies, [[n, b"%d" % n] for n in numbers])
        equal(client.ok("GET", "counter"), b"%d" % count)
        client.ok("PUBLISH", "counts", count + 1)
        equal([int(subscriber.read()[2]) for _ in range(count + 1)], [*numbers, count + 1])
    cluster.start(leader)
    cluster.wait_ready([leader])


@case("scripts are known after all nodes were killed, and run while one stays down")
def restart():
    for process in cluster.processes.values():
        process.kill()
    cluster.start(2)
    cluster.start(3)
    cluster.start(4)
    cluster.wait_ready([2, 3, 4])
    for node in (2, 3, 4):
        equal(ask(node, "EVALSHA", sha(LOADED), "1", "a", "again"), b"again")


@case("a flush through one node reaches the others")
def flush():
    equal(ask(2, "SCRIPT", "FLUSH"), "OK")
    equal(ask(3, "SCRIPT", "EXISTS", sha(LOADED)), [0])
    wait_until(lambda: "NOSCRIPT" in str(ask(4, "EVALSHA", sha(LOADED), "1", "a", "x")), WAIT_S,
               "node 4 has forgotten the script")


@case("a node with scripts switched off refuses them")
def switched_off():
    cluster.start(1, env={"QUORATE_SCRIPTS": "false"})
    cluster.wait_ready([1])
    for words in (("EVAL", "return 1", "0"), ("SCRIPT", "LOAD", "return 1")):
        contains(str(ask(1, *words)), "scripts are switched off")
    equal(ask(1, "EXISTS", "a"), 1)


if __name__ == "__main__":
    main()
