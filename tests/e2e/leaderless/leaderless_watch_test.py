#!/usr/bin/python3
"""Changes of a leaderless keyspace: told through any node, and never missed in silence."""
# time limit: 120 s
import json
import signal
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, http_get, main, resp, run,
                     wait_until)

cluster = Serve(3, options=["--shards", "1"])


def quorate(*words):
    code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, out + err)


def at(node, *words):
    with Resp(cluster.resp(node)) as connection:
        connection.ok("SELECT", "1")
        return connection.ok(*words)


def follow(node, position, count, prefix=""):
    """The next changes, none of them missed: (position, ["key change" ...])."""
    told = []
    while len(told) < count:
        position, changes, missed = at(node, "Q.WATCH", prefix, "FROM", position, "WAIT", 8000)
        expect(changes and not missed, f"after {told}: {changes}, missed {missed}")
        told += [f"{key.decode()} {what.decode()}" for key, what, _ in changes]
    return position, told


@case("each kind of change is told, also through a node that has no copy of the shard")
def kinds():
    cluster.start_all()
    quorate("keyspace", "create", "carts", "--engine", "leaderless", "--rf", "2", "--shards", "3",
            "--number", "1")
    for node in (1, 2, 3):
        wait_until(lambda node=node: resp(cluster.resp(node), "SELECT", "1") == "OK", 10,
                   "the node knows the keyspace")
    position = at(1, "Q.WATCH", "")[0]
    for i, (command, *told) in enumerate([
            ("SET a 1", "a set"), ("INCR a", "a incrby"), ("DEL none",), ("DEL a", "a del"),
            ("HSET b f 1 g 2", "b hset"), ("HDEL b f", "b hdel"), ("SET b x", "b set"),
            ("SADD c m n", "c sadd"), ("SREM c m", "c srem"), ("SREM c n", "c del"),
            ("SET d x PX 50", "d set", "d expired")]):
        at(1 + i % 2, "Q.WITH", "LEVEL", "all", *command.split())
        position, changes = follow(1 + i % 3, position, len(told))
        equal(changes, told, command)


@case("watchers with positions of different copies wait at one node, and subscribers with them")
def waiting():
    told = []

    def watch(position):
        told.append(sorted(follow(1, position, 3, "w")[1]))
    watchers = [threading.Thread(target=watch, args=[at(node, "Q.WATCH", "")[0]])
                for node in (1, 2, 3)]
    for watcher in watchers:
        watcher.start()
    with Resp(cluster.resp(1)) as subscriber:
        subscriber.ok("SUBSCRIBE", "__keyevent@1__:set")
        at(1, "Q.WATCH", "none", "WAIT", 1)  # By its end they all wait.
        for key in (b"w{a}", b"w{b}", b"w{c}"):
            at(2, "SET", key, "x")
            equal(subscriber.read(), [b"message", b"__keyevent@1__:set", key])
    for watcher in watchers:
        watcher.join()
    equal(told, 3 * [["w{a} set", "w{b} set", "w{c} set"]])


@case("over HTTP a change has the version of its write, and comes with a token")
def over_http():
    position = at(2, "Q.WATCH", "")[0].decode()
    version = at(1, "SET", "a", "y", "WITHMETA")[1].decode()
    status, headers, body = http_get(
        cluster.http(3), f"/v1/cluster/keyspaces/carts/changes?wait=8000&prefix=a&from={position}")
    equal((status, json.loads(body)["changes"]),
          (200, [{"key": "a", "change": "set", "version": version}]))
    equal(at(3, "GET", "a", "AFTER", headers["Quorate-Token"]), b"y")


@case("a position with a broken source is refused, one with an unknown source has missed changes")
def positions():
    head = at(1, "Q.WATCH", "")[0].decode().rsplit("@", 1)[0]
    with Resp(cluster.resp(1)) as connection:
        connection.ok("SELECT", "1")
        for source in ("@", "@1", "@1.", "@0.1", "@1.0", "@1.1x", "@1." + "9" * 30):
            contains(str(connection.command("Q.WATCH", "", "FROM", head + source)), "no position")
        for source in ("", "@1.1", "@2.1", "@3.1", "@77.1"):
            equal(connection.ok("Q.WATCH", "", "FROM", head + source)[2], 1, source)


def goes_on_after_a_gap(position):
    position, _, missed = at(1, "Q.WATCH", "none", "FROM", position, "WAIT", 8000)
    equal(missed, 1)
    position = at(1, "Q.WATCH", "none", "FROM", position)[0]  # Shards may find out one by one.
    at(1, "MSET", "a", "z", "b", "z", "c", "z")
    equal(sorted(follow(1, position, 3)[1]), ["a set", "b set", "c set"])


@case("when the shards change, or a source stands still or dies, the feed says so and goes on")
def gaps():
    position = at(3, "Q.WATCH", "")[0]
    quorate("keyspace", "alter", "carts", "--rf", "3")
    quorate("reshard", "carts", "--shards", "2")
    goes_on_after_a_gap(position)
    for node, how in ((3, signal.SIGSTOP), (2, signal.SIGKILL)):
        position = at(node, "Q.WATCH", "none", "WAIT", 1)[0]
        threading.Timer(0.1, cluster.processes[node].send_signal, [how]).start()
        goes_on_after_a_gap(position)


if __name__ == "__main__":
    main()
