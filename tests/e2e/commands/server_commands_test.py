#!/usr/bin/python3
"""Commands that involve every node, and settings that CONFIG SET changes."""
# takes: 10 s
import concurrent.futures
import contextlib
import os
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, STEADY_LEADERS, Dev, Error, Resp, Serve, case, contains, encode,
                     equal, expect, main, run, wait_until)

WAIT_S = 60
dev = Dev(3, options=["--", "--shards", "1", *STEADY_LEADERS, "--value-size-max", str(2 << 20)])


def connect(node, database=0):
    client = Resp(dev.resp(node) + 3, WAIT_S)
    client.ok("SELECT", database)
    return client


def refused(client, text, *words):
    reply = client.command(*words)
    expect(isinstance(reply, Error), f"{words[0]} was not refused")
    contains(str(reply), text)


@contextlib.contextmanager
def frozen(node):
    with connect(node) as client:
        pid = int(client.ok("INFO", "server").split(b"process_id:")[1].split()[0])
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@case("FLUSHALL in a script works while there is one database")
def script_flushall():
    dev.start()
    flush = "return redis.call('flushall')"
    with connect(1) as client:
        client.ok("SET", "k", "v")
        refused(client, "read-only", "EVAL_RO", flush, 0)
        client.ok("EVAL", flush, 0)
        equal(client.ok("DBSIZE"), 0)
        with connect(1, 1) as other:
            other.ok("SET", "k", "v")
        wait_until(lambda: isinstance(client.command("EVAL", flush, 0), Error), WAIT_S, "a refusal")


@case("the size limit of RESTORE applies to each value, and not to the payload")
def restore_limit():
    with connect(1) as client:
        client.ok("RPUSH", "list", *[b"x" * (1 << 20)] * 3)
        client.ok("RESTORE", "copy", 0, client.ok("DUMP", "list"))
        equal(client.ok("LLEN", "copy"), 3)
        client.ok("SETBIT", "bits", 3 << 23, 1)
        refused(client, "value-size-max", "RESTORE", "large", 0, client.ok("DUMP", "bits"))
        refused(client, "value-size-max", "SETRANGE", "bits", 1 << 24, 1)
        client.ok("FLUSHDB")


@case("XREADGROUP drains a backlog that is too large for one reply, and loses no entry")
def large_delivery():
    with connect(1) as client:
        for key, count in ("a", 1), ("b", 16):
            client.ok("XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
            for _ in range(count):
                client.ok("XADD", key, "*", "f", b"x" * (2 << 20))
        read = ("XREADGROUP", "GROUP", "g", "c")
        replies = [client.ok(*read, "STREAMS", "a", "b", ">", ">") for _ in range(2)]
        equal(sum(len(entries) for reply in replies for _, entries in reply), 17)
        equal([client.ok("XPENDING", key, "g")[0] for key in "ab"], [1, 16])
        client.ok("FLUSHDB")


@case("XINFO tells of consumers that have never read")
def stream_info():
    with connect(1) as client:
        client.ok("XADD", "s", "*", "f", "v")
        client.ok("XGROUP", "CREATE", "s", "g", 0)
        client.ok("XGROUP", "CREATECONSUMER", "s", "g", "c")
        equal(client.ok("XINFO", "CONSUMERS", "s", "g")[0][-2:], [b"inactive", -1])
        client.ok("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")
        expect(client.ok("XINFO", "CONSUMERS", "s", "g")[0][-1] >= 0, "it has been active")


@case("PUBLISH and PUBSUB in a script count the subscribers of every node")
def script_audience():
    def call(*words):
        return client.ok("EVAL", "return redis.call(unpack(ARGV))", 0, *words)

    with connect(1) as client, connect(2) as second:
        with connect(1) as first, connect(3) as third:
            first.ok("SUBSCRIBE", "news")
            second.ok("SUBSCRIBE", "news")
            third.ok("PSUBSCRIBE", "n*")
            wait_until(lambda: call("PUBLISH", "news", "x") == 3, WAIT_S, "three receivers")
            equal(call("PUBSUB", "NUMSUB", "news", "none"), [b"news", 2, b"none", 0])
            equal(call("PUBSUB", "CHANNELS"), [b"news"])
            equal(call("PUBSUB", "NUMPAT"), 1)
            equal(call("SPUBLISH", "news", "x"), 0)
        wait_until(lambda: call("PUBLISH", "news", "x") == 1, WAIT_S, "one receiver")


@case("SWAPDB moves connections, fails watches, ends waits and flushes caches")
def swaps():
    with connect(1) as zero, connect(2, 5) as five, connect(3) as watcher, \
            connect(3, 5) as waiter, connect(2) as cache:
        zero.ok("SET", "k", "zero")
        five.ok("SET", "k", "five")
        watcher.ok("WATCH", "absent")
        waiter.send(encode("BLPOP", "queue", 0))
        wait_until(lambda: b"blocked_clients:1" in watcher.ok("INFO", "clients"), WAIT_S, "a wait")
        cache.ok("SUBSCRIBE", "__redis__:invalidate")
        listed = five.ok("CLIENT", "LIST", "TYPE", "PUBSUB")
        five.ok("CLIENT", "TRACKING", "ON", "REDIRECT", listed.split()[0][3:])
        zero.ok("SWAPDB", 0, 5)
        equal([zero.ok("GET", "k"), five.ok("GET", "k")], [b"five", b"zero"])
        contains(str(waiter.read()), "UNBLOCKED")
        equal(cache.read(), [b"message", b"__redis__:invalidate", None])
        watcher.ok("MULTI")
        watcher.ok("SET", "absent", 1)
        equal(watcher.command("EXEC"), None)
        zero.ok("SWAPDB", 6, 0)
        equal(zero.ok("DBSIZE"), 0)
        refused(zero, "out of range", "SWAPDB", 0, 99)
        refused(zero, "invalid first", "SWAPDB", "a", 1)


@case("no client reads the old contents of a database after another has read the new")
def swaps_at_once():
    def read_in_turn():
        seen = []
        while not seen or seen[-1] < 10:
            seen += [int(client.ok("GET", "round")) for client in readers]
        return seen

    readers = [connect(node) for node in (1, 2, 3)]
    readers[0].ok("SET", "round", 0)
    with connect(2, 5) as staging, concurrent.futures.ThreadPoolExecutor() as pool:
        reading = pool.submit(read_in_turn)
        try:
            for number in range(1, 11):
                staging.ok("SET", "round", number)
                staging.ok("SWAPDB", 0, 5)
            seen = reading.result(WAIT_S)
        finally:
            for client in readers:
                client.socket.close()
    equal(seen, sorted(seen))


@case("a MOVE whose client leaves at once ends with the key in one database")
def abandoned_move():
    with connect(1) as source, connect(1, 5) as target:
        for key in range(20):
            source.ok("SET", key, "v")
            with connect(2) as mover:
                mover.send(encode("MOVE", key, 5))
                source.ok("CLIENT", "KILL", "ADDR", "%s:%d" % mover.socket.getsockname())
        wait_until(lambda: all(source.ok("EXISTS", key) + target.ok("EXISTS", key) == 1
                               for key in range(20)), WAIT_S, "each key is in one database")


@case("above maxmemory, commands and scripts that add data are refused")
def memory_limit():
    write = "return redis.call('set', 'k', 1)"
    with connect(1) as client:
        client.ok("CONFIG", "SET", "maxmemory", 1)
        refused(client, "OOM", "SET", "k", 1)
        refused(client, "OOM", "EVAL", write, 0)
        client.ok("EVAL", "#!lua flags=allow-oom\n" + write, 0)
        equal(client.ok("DEL", "k"), 1)
        client.ok("CONFIG", "SET", "maxmemory", "100gb")
        client.ok("SET", "k", 1)


@case("a script may SORT BY if one selector has SORT and all keys")
def sort_with_selectors():
    script = "return redis.call('sort', 'numbers', 'by', 'weight*')"
    with connect(1) as admin, connect(1) as client:
        admin.ok("RPUSH", "numbers", 1)
        admin.ok("ACL", "SETUSER", "wide", "on", ">p", "+eval", "(+sort ~*)")
        admin.ok("ACL", "SETUSER", "narrow", "on", ">p", "+eval", "(+sort ~numbers)", "(+get ~*)")
        client.ok("AUTH", "wide", "p")
        equal(client.ok("EVAL", script, 0), [b"1"])
        client.ok("AUTH", "narrow", "p")
        refused(client, "ACL permissions", "EVAL", script, 0)


@case("CLIENT LIST and CLIENT KILL name a node that is silent")
def silent_node():
    with connect(1) as client, frozen(3):
        refused(client, "node 3 does not answer", "CLIENT", "LIST")
        refused(client, "node 3 does not answer", "CLIENT", "KILL", "TYPE", "PUBSUB")


@case("CLIENT PAUSE and UNPAUSE name a node that is disconnected")
def disconnected_node():
    with Serve(3) as cluster:
        cluster.start_all()
        cluster.processes[3].kill()
        with Resp(cluster.resp(1), WAIT_S) as client:
            wait_until(lambda: cluster.status(1)["nodes"][2]["state"] == "unreachable", WAIT_S,
                       "node 3 is gone")
            refused(client, "OUTCOMEUNKNOWN - node 3", "CLIENT", "PAUSE", 600000, "WRITE")
            refused(client, "OUTCOMEUNKNOWN - node 3", "CLIENT", "UNPAUSE")
            client.ok("PUBLISH", "released", 1)


@case("INFO does not show a database as empty while a shard is silent")
def silent_shard():
    with Serve(3, ["--request-timeout-ms", 2000]) as cluster:
        for node in cluster.all_nodes():
            cluster.start(node, listener="name=plain,mode=standalone,"
                                         f"listen=127.0.0.1:{cluster.standalone(node)}")
        cluster.wait_ready()
        equal(run([QUORATE, "keyspace", "create", "thin", "--number", 1, "--rf", 1, "--shards", 3,
                   "--http", f"127.0.0.1:{cluster.http(1)}"])[0], 0)
        with Resp(cluster.standalone(1), WAIT_S) as client:
            client.ok("SELECT", 1)
            wait_until(lambda: client.command("SET", "k", 1) == "OK", WAIT_S, "a write")
            wait_until(lambda: "db1:keys=1," in str(client.command("INFO", "keyspace")), WAIT_S,
                       "the key is counted")
            cluster.processes[3].kill()
            refused(client, "TRYAGAIN", "INFO", "keyspace")
            contains(client.ok("INFO"), "db1:keys=1,")
        with Resp(cluster.standalone(2), WAIT_S) as client:  # This node has never counted them.
            contains(client.ok("INFO"), "db1:keys=-1,")
        with Resp(cluster.resp(2), WAIT_S) as client:
            contains(client.ok("INFO"), "db1:keys=-1,")
            expect(b"keys=-1" not in client.ok("INFO", "keyspace"), "a count in a description")


@case("INFO counts Lua's memory, the allocator's pages and the snapshots that a node has sent")
def real_values():
    def field(node, name):
        with Resp(cluster.resp(node), WAIT_S) as client:
            return int(client.ok("INFO").split(f"\n{name}:".encode())[1].split()[0])

    with Serve(2, ["--shards", 1]) as cluster:
        cluster.start(1, cluster=f"127.0.0.1:{cluster.peer(1)}")
        cluster.wait_ready([1])
        equal([field(1, "used_memory_lua"), field(1, "sync_full")], [0, 0])
        expect(field(1, "allocator_active") > 0)
        with Resp(cluster.resp(1), WAIT_S) as client:
            for _ in range(2):
                client.ok("EVAL", "return redis.call('incr', 'k')", 0)
            expect(field(1, "used_memory_lua") > 0)
            process = cluster.processes[1]
            cluster.start(2, cluster=None, join=f"127.0.0.1:{cluster.peer(1)}")
            wait_until(lambda: "event=snapshot_sent" in process.stderr(), WAIT_S, "a snapshot")
            expect(field(1, "sync_full") > 0)


@case("CONFIG SET timeout closes idle connections")
def idle_timeout():
    with connect(2) as client:
        client.ok("CONFIG", "SET", "timeout", 1)
        equal(client.socket.recv(1), b"")


if __name__ == "__main__":
    main()
