#!/usr/bin/python3
# takes: 5 s
"""Pub/sub, notifications, FLUSHDB and key counts on four nodes, of which three have each shard."""
import signal

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, QUORATE, Resp, Serve, case, contains, encode, equal, expect,
                     http_get, main, run, settled, wait_until)

cluster = Serve(4, options=[DEFAULT_SHARDS])
NODES = (1, 2, 3, 4)


def connect(node, database=0):
    connection = Resp(cluster.resp(node))
    wait_until(lambda: connection.command("SELECT", database) == "OK", 20, "the keyspace is known")
    return connection


def until(connection, wanted, *words):
    """Repeats an idempotent command: a node that stalls is left out of counts, or loses a term."""
    wait_until(lambda: connection.command(*words) == wanted, 30, f"{words} gives {wanted}")


def create_keyspace(name, number, *options):
    code, _, errors = run([QUORATE, "keyspace", "create", name, "--number", str(number), *options,
                           "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, errors)


@case("messages reach the subscribers of all nodes in order, and counts cover the cluster")
def across_nodes():
    cluster.start_all()
    subscribers = [connect(node) for node in NODES]
    for subscriber in subscribers:
        equal(subscriber.ok("SUBSCRIBE", "news"), [b"subscribe", b"news", 1])
    with connect(2) as publisher:
        until(publisher, [b"news", 4], "PUBSUB", "NUMSUB", "news")
        until(publisher, [b"news"], "PUBSUB", "CHANNELS")
        publisher.send(b"".join(encode("PUBLISH", "news", i) for i in range(500)))
        expect(all(1 <= publisher.read() <= 4 for _ in range(500)))
        for subscriber in subscribers:
            equal([int(subscriber.read()[2]) for _ in range(500)], list(range(500)))
        until(publisher, 4, "PUBLISH", "news", "counted")
        for subscriber in subscribers:
            subscriber.close()
        until(publisher, [b"news", 0], "PUBSUB", "NUMSUB", "news")


@case("the messages of scripts and transactions keep their order on the server's own channels")
def server_channels():
    script = "for i, channel in ipairs(ARGV) do redis.call('publish', channel, i) end"
    for channels in (["__redis__:invalidate"], ["__keyspace@0__:unused"],
                     ["news", "__keyevent@0__:custom", "other", "__keys", "last"]):
        with connect(3) as subscriber, connect(2) as publisher:
            for channel in channels:
                subscriber.ok("SUBSCRIBE", channel)
            commands = [("EVAL", script, 0, *channels), ("MULTI",), ("DEL", "absent"),
                        *(("PUBLISH", channel, "") for channel in channels), ("EXEC",)]
            publisher.send(b"".join(encode(*words) for words in commands * 5))
            equal([subscriber.read()[1].decode() for _ in channels * 10], channels * 10)


@case("a transaction or script publishes after its commit, and a restart publishes nothing",
      long_only=True)
def after_commit():
    with connect(1) as subscriber, connect(4) as client:
        subscriber.ok("SUBSCRIBE", "done")
        for end, message, wanted in (("DISCARD", "never", "OK"), ("EXEC", "1", ["OK", "OK", 1])):
            for words in (("MULTI",), ("FLUSHDB",), ("SET", "k", message),
                          ("PUBLISH", "done", message)):
                client.ok(*words)
            equal(client.ok(end), wanted)
        client.ok("WATCH", "k")
        client.ok("SET", "k", "changed")
        client.ok("MULTI")
        client.ok("PUBLISH", "done", "never")
        equal(client.ok("EXEC"), None)
        equal(client.ok("EVAL", "redis.call('publish', 'done', 2) return redis.call('del', 'k')",
                        0), 1)
        cluster.processes[2].kill()
        cluster.start(2)
        cluster.wait_ready()
        client.ok("PUBLISH", "done", "3")
        equal([subscriber.read()[2] for _ in range(3)], [b"1", b"2", b"3"])


@case("FLUSHDB and FLUSHALL empty every kind of keyspace, and INFO counts the keys")
def flushing():
    create_keyspace("sharded", 1, "--shards", "4")
    create_keyspace("leaderless", 2, "--engine", "leaderless", "--shards", "2")
    pairs = [word for i in range(300) for word in (f"k{i}", "x")]
    connections = [connect(4, database) for database in range(3)]
    for connection in connections:
        until(connection, "OK", "MSET", *pairs)
        until(connection, "OK", "SET", "k0", "x", "EX", "1000")
        until(connection, 300, "DBSIZE")
    for node in NODES:
        wait_until(lambda node=node: all(f"db{number}:keys=300,expires=1\r\n".encode()
                                         in settled(cluster.resp(node), "INFO")
                                         for number in (0, 1)), 30, "INFO has the counts")
    contains(http_get(cluster.http(1), "/metrics")[2].decode(), "\nquorate_keys ")
    until(connections[1], "OK", "FLUSHDB", "ASYNC")
    until(connections[1], 0, "DBSIZE")
    until(connections[0], 300, "DBSIZE")
    until(connections[1], "OK", "MSET", *pairs)
    until(connections[0], "OK", "FLUSHALL")
    for connection in connections:
        until(connection, 0, "DBSIZE")
        until(connection, [], "KEYS", "*")
        connection.close()


@case("notifications have each command's events, and a flush does not end them", long_only=True)
def notifications():
    for node in NODES:
        with connect(node) as subscriber, connect(1) as writer, connect(1) as later:
            subscriber.ok("CONFIG", "SET", "notify-keyspace-events", "AEn")
            subscriber.ok("PSUBSCRIBE", "*")
            writer.ok("PUBLISH", "start", "")
            equal(subscriber.read()[2], b"start")
            for command in ("SET s x EX 100", "FLUSHDB", "RPUSH l a", "RPOP l"):
                writer.ok(*command.split())
            equal([subscriber.read()[2].decode().split(":")[1] for _ in range(7)],
                  ["new", "set", "expire", "new", "rpush", "rpop", "del"])
            later.ok("SELECT", 4 + node)  # A keyspace that is younger than the subscription.
            later.ok("SET", "k", "x")
            equal(subscriber.read()[2:], [f"__keyevent@{4 + node}__:new".encode(), b"k"])


@case("a paused node delays one PUBLISH and then catches up; a dead one is left out",
      long_only=True)
def outages():
    with connect(1) as publisher, connect(2) as near, connect(3) as far:
        near.ok("SUBSCRIBE", "news")
        far.ok("SUBSCRIBE", "news")
        cluster.processes[3].send_signal(signal.SIGSTOP)
        try:
            equal([publisher.ok("PUBLISH", "news", i) for i in range(3)], [1, 1, 1])
        finally:
            cluster.processes[3].send_signal(signal.SIGCONT)
        for subscriber in (near, far):
            equal([subscriber.read()[2] for _ in range(3)], [b"0", b"1", b"2"])
        cluster.processes[3].kill()
        equal(publisher.ok("PUBLISH", "news", "3"), 1)


if __name__ == "__main__":
    main()
