#!/usr/bin/python3
"""A leaderless keyspace on real nodes: levels, sessions, nodes that stand still, die, and leave."""
# time limit: 240 s
import http.client
import random
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, contains, equal, expect, main, note,
                     new_directory, resp, run, wait_until)

KEYS = 3000
cluster = Serve(4, options=["--shards", "4", "--log-keep-bytes", "1048576"])
founders = ",".join(f"127.0.0.1:{cluster.peer(node)}" for node in (1, 2, 3))


def quorate(*words, code=0, limit_s=90):
    where = ["--http", f"127.0.0.1:{cluster.http(1)}"]
    got, out, err = run([QUORATE, *words, *where], limit_s=limit_s)
    equal(got, code, f"{words}: {out} {err}")
    return out + err


def client(node):
    """A connection that has selected the keyspace."""
    connection = Resp(cluster.resp(node))
    connection.ok("SELECT", "1")
    return connection


def at(node, *words):
    with client(node) as connection:
        return connection.command(*words)


def refused(reply, prefix):
    expect(isinstance(reply, Error) and str(reply).startswith(prefix), f"{prefix} is not {reply!r}")


@case("each level is served at each node, and a session goes on at another one with its token")
def levels():
    for node in (1, 2, 3):
        cluster.start(node, cluster=founders)
    cluster.wait_ready([1, 2, 3])
    quorate("keyspace", "create", "carts", "--engine", "leaderless", "--rf", "3", "--shards", "8",
            "--number", "1")
    for node in (1, 2, 3):
        wait_until(lambda node=node: resp(cluster.resp(node), "SELECT", "1") == "OK", 10,
                   "the node knows the keyspace")
    for node in (1, 2, 3):
        for level in ("one", "causal", "quorum", "all"):
            key = f"{node}{level}"
            equal(at(node, "SET", key, level, "LEVEL", level), "OK")
            equal(at(node, "GET", key, "LEVEL", level), level.encode(), key)
            if level in ("quorum", "all"):
                equal(at(1 + node % 3, "GET", key, "LEVEL", "quorum"), level.encode(), key)
    token = ""
    for i in range(200):
        with client(1 + i % 3) as writer, client(1 + (i + 1) % 3) as reader:
            # Only a write that knows of the one before is sure to win over it.
            equal(writer.command("Q.AFTER", token), "OK")
            equal(writer.command("SET", "s", f"v{i}"), "OK")
            token = writer.command("Q.TOKEN")
            equal(reader.command("Q.AFTER", token), "OK")
            equal(reader.command("GET", "s"), f"v{i}".encode())
    refused(at(1, "APPEND", "n", "x"), "ERR this command needs an order of writes")


@case("the level of a request goes before that of its connection, its client's name, its keyspace")
def precedence():
    with client(1) as connection:
        def level(*options):
            return connection.ok("GET", "s", *options, "WITHMETA")[3]
        equal(level(), b"causal")
        connection.ok("CLIENT", "SETNAME", "app;level=quorum")
        equal(level(), b"quorum")
        connection.ok("CLIENT", "LEVEL", "one")
        equal((level(), level("LEVEL", "all")), (b"one", b"all"))
        connection.ok("CLIENT", "LEVEL", "default")
        equal(level(), b"quorum")


def over_http(node, method, path, headers=None, body=None):
    """Status, headers and body."""
    connection = http.client.HTTPConnection("127.0.0.1", cluster.http(node), timeout=20)
    try:
        connection.request(method, f"/v1/carts/{path}", body=body, headers=headers or {})
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read()
    finally:
        connection.close()


@case("a client of the HTTP API takes its token from node to node")
def tokens_over_http():
    token = {}
    for i in range(100):
        status, headers, _ = over_http(1 + i % 3, "PUT", "h", token, f"v{i}")
        equal((status, headers["Quorate-Level"]), (200, "causal"))
        token = {"Quorate-Token": headers["Quorate-Token"]}
        status, headers, body = over_http(1 + (i + 1) % 3, "GET", "h", token)
        equal((status, body), (200, f"v{i}".encode()))
        token = {"Quorate-Token": headers["Quorate-Token"]}
    with client(2) as connection:
        equal(connection.command("Q.AFTER", token["Quorate-Token"]), "OK", "RESP has the same")
    equal(over_http(2, "GET", "h?level=linearizable")[0], 400)


@case("with two of three nodes standing still the third one takes writes, and no quorum is claimed")
def alone():
    wait_until(lambda: at(1, "SET", "before", "1", "LEVEL", "all") == "OK", 20, "all have a write")
    # The backlog follows the peers' reports, which can arrive after a write's acknowledgement.
    wait_until(lambda: "has still to get" not in quorate("status"), 20, "no backlog is left")
    for node in (2, 3):
        cluster.processes[node].send_signal(signal.SIGSTOP)
    try:
        wait_until(lambda: isinstance(at(1, "GET", "before", "LEVEL", "quorum"), Error), 20,
                   "the others are missed")
        refused(at(1, "SET", "x", "1", "LEVEL", "quorum"), "NOREPLICAS")
        for i in range(100):
            equal(at(1, "SET", f"alone{i}", "1"), "OK")
        equal(at(1, "GET", "before"), b"1")
        contains(quorate("status"), "node 2 has still to get 100 writes of this one")
    finally:
        for node in (2, 3):
            cluster.processes[node].send_signal(signal.SIGCONT)
    for node in (2, 3):
        wait_until(lambda node=node: at(node, "GET", "alone99", "LEVEL", "one") == b"1", 20,
                   "the others have what was written meanwhile")
    for node in (1, 2, 3):
        wait_until(lambda node=node: at(node, "GET", "before", "LEVEL", "all") == b"1", 20,
                   "all hear each other again")


def apart(node, work):
    """Does something at one node while the others stand still."""
    others = [other for other in (1, 2, 3) if other != node]
    for other in others:
        cluster.processes[other].send_signal(signal.SIGSTOP)
    try:
        work()
    finally:
        for other in others:
            cluster.processes[other].send_signal(signal.SIGCONT)


def count_and_add(node, count, *members):
    for _ in range(count):
        expect(isinstance(at(node, "INCR", "hits"), int))
    expect(at(node, "SADD", "tags", *members) >= 1)


@case("counters and sets keep what was added to them on each side of a partition")
def merged():
    equal(at(1, "SET", "hits", "5", "LEVEL", "all"), "OK")
    apart(1, lambda: count_and_add(1, 30, "left", "both", "LEVEL"))
    apart(2, lambda: count_and_add(2, 12, "right", "both"))
    for node in (1, 2, 3):
        for level in ("quorum", "all"):  # The latter waits until it hears both others again.
            wait_until(lambda node=node: at(node, "GET", "hits", "LEVEL", level) == b"47", 20,
                       "all is counted")
        equal(at(node, "SMEMBERS", "tags", "LEVEL", "all"), [b"LEVEL", b"both", b"left", b"right"])
    equal(at(3, "TYPE", "tags"), "set")
    equal(at(3, "SREM", "tags", "none", "LEVEL"), 1)
    equal(at(3, "SADD", "tags", "LEVEL"), 1)
    refused(at(1, "INCR", "tags"), "WRONGTYPE")
    refused(at(1, "SADD", "hits", "x"), "WRONGTYPE")
    equal(resp(cluster.resp(1), "SADD", "s", "x"), 1)  # Raft keyspaces have sets of their own.
    with client(1) as connection:  # Faster than the disk: each rests on the one before.
        connection.send(b"INCR fast\r\n" * 500)
        equal([connection.read() for _ in range(500)], list(range(1, 501)))


def canonical(command, reply):
    """Without the order of fields, which nobody promises."""
    if isinstance(reply, Error):
        return str(reply)
    if command in ("HGETALL", "HSCAN"):
        pairs = reply[1] if command == "HSCAN" else reply
        return sorted(zip(pairs[::2], pairs[1::2]))
    if command == "SSCAN":
        return reply[0], sorted(reply[1])
    return sorted(reply) if command in ("HKEYS", "HVALS") else reply


@case("to one client a hash answers as one of a raft keyspace does")
def hashes():
    draw = random.Random(33)
    with client(1) as loose, Resp(cluster.resp(1)) as ordered:
        for _ in range(600):
            a, b, c = (draw.choice(["", "a", "ab", "b", "WITHMETA"]) for _ in range(3))
            command, *rest = draw.choice(
                [("HSET", a, b), ("HSET", a, "1", b, "2", c, "3"), ("HMSET", a, c), ("HDEL", a),
                 ("HDEL", a, b, "a"), ("HGET", a), ("HMGET", a, b, c), ("HEXISTS", a),
                 ("HSTRLEN", a), ("HLEN",), ("HGETALL",), ("HKEYS",), ("HVALS",), ("TYPE",),
                 ("HSCAN", 0, "MATCH", "a*"), ("SSCAN", 0), ("EXISTS",), ("GET",), ("DEL",),
                 draw.choice([("SET", a), ("SADD", a), ("INCR",)])])
            equal(*(canonical(command, each.command("Q.WITH", command, "drawn", *rest))
                    for each in (loose, ordered)), f"{command} {rest}")
        for command in ("HSETNX", "HINCRBY"):
            refused(loose.command(command, "drawn", "a", 1), "ERR this command needs an order")
        loose.ok("DEL", "drawn")


@case("a hash is as large as a value may be, and a full one can still be changed")
def large_hash():
    most = 2 * 1024 * 1024 - 21 - len("f")
    with client(1) as connection:
        refused(connection.command("HSET", "large", "f", "x" * (most + 1)), "TOOBIG")
        equal(connection.command("HSET", "large", "f", "x" * most), 1)
        refused(connection.command("HSET", "large", "g", ""), "TOOBIG")
        refused(connection.command("HMGET", "large", *["f"] * 1000), "TOOBIG")
        equal(connection.command("HSET", "large", "f", "y"), 0)
        equal(connection.command("Q.WITH", "LEVEL", "all", "HDEL", "large", "f"), 1)


PROFILE = [b"both", b"second", b"left", b"1", b"right", b""]


@case("fields of a hash that are written at different nodes merge one by one")
def fields():
    equal(at(1, "Q.WITH", "LEVEL", "all", "HSET", "profile", "old", "x", "both", "first"), 2)
    apart(1, lambda: equal(at(1, "HSET", "profile", "left", "1"), 1))
    apart(2, lambda: equal(at(2, "HSET", "profile", "right", "", "both", "second"), 1))
    apart(3, lambda: equal(at(3, "HDEL", "profile", "old"), 1))
    for node in (1, 2, 3):
        wait_until(lambda node=node: at(node, "HGETALL", "profile", "LEVEL", "all") == PROFILE, 20,
                   "all fields are there")
    equal(at(1, "SCAN", 0, "COUNT", 10000, "TYPE", "hash")[1], [b"profile"])
    contains(quorate("inspect", "key", "profile", "--keyspace", "carts"), "hash")


@case("a keyspace that keeps siblings returns both of two writes that knew nothing of each other")
def siblings():
    quorate("keyspace", "create", "baskets", "--conflicts", "siblings", "--rf", "3", "--number",
            "2")

    def ask(node, *words):
        with Resp(cluster.resp(node)) as connection:
            connection.ok("SELECT", "2")
            return connection.command(*words)
    for node in (1, 2, 3):
        wait_until(lambda node=node: resp(cluster.resp(node), "SELECT", "2") == "OK", 10,
                   "the node knows the keyspace")
    apart(1, lambda: equal(ask(1, "Q.REPLACE", "cart", "", "apples"), "OK"))
    apart(2, lambda: equal(ask(2, "Q.REPLACE", "cart", "", "pears"), "OK"))
    for node in (1, 2, 3):
        wait_until(lambda node=node: ask(node, "GET", "none", "LEVEL", "all") is None, 20,
                   "all hear each other again")
    context, *texts = ask(3, "Q.SIBLINGS", "cart", "LEVEL", "all")
    equal(sorted(texts), [b"apples", b"pears"])
    equal(ask(3, "GET", "cart"), texts[0], "the newest")
    equal(ask(1, "Q.REPLACE", "cart", "", "left", "LEVEL", "all"), "OK", "unseen: it stays beside")
    equal(ask(2, "Q.REPLACE", "cart", context, "right", "LEVEL", "all"), "OK")
    equal(ask(3, "Q.SIBLINGS", "cart", "LEVEL", "all")[1:], [b"right", b"left"])
    equal(ask(3, "HSET", "gone", "f", "v"), 1)
    equal(ask(3, "SET", "gone", "x", "LEVEL", "all"), "OK")
    equal(ask(1, "Q.REMOVE", "gone", ask(1, "Q.SIBLINGS", "gone")[0], "LEVEL", "all"), "OK")
    equal(ask(2, "GET", "gone", "LEVEL", "all"), None)
    refused(ask(1, "Q.REPLACE", "cart", "nonsense", "x"), "ERR that is no context")
    refused(at(1, "Q.SIBLINGS", "cart"), "ERR this keyspace keeps no siblings")


@case("a node that was dead for thousands of writes and deletions comes back to the same")
def away():
    with client(1) as connection:
        for i in range(KEYS):
            connection.ok("SET", f"key{i}", "old")
    wait_until(lambda: at(3, "GET", f"key{KEYS - 1}", "LEVEL", "one") == b"old", 20, "all is at 3")
    cluster.processes[3].kill()
    with client(2) as connection:
        for i in range(KEYS):
            value = f"new{i}" + 500 * "x"
            connection.command(*(("DEL", f"key{i}") if i % 3 == 0 else ("SET", f"key{i}", value)))
    cluster.start(3, cluster=founders)
    cluster.wait_ready([3])

    def is_there():
        with client(3) as connection:
            found = connection.command("Q.WITH", "LEVEL", "one", "MGET",
                                       *(f"key{i}" for i in range(KEYS)))
        return all((value is None) == (i % 3 == 0) and value != b"old"
                   for i, value in enumerate(found))
    wait_until(is_there, 30, "the node that was away has what the others have")
    note(f"{cluster.processes[3].stderr().count('transfer_ends')} shards were given as states")


@case("replicas move to a node that joins, and off one that is removed")
def moves():
    process = cluster.start(4, cluster=None, join=f"127.0.0.1:{cluster.peer(1)}")
    cluster.wait_ready([4])
    expect(process.is_running())
    wait_until(lambda: "copy_started" in process.stderr(), 60, "the new node is given replicas")
    quorate("member", "remove", "3", limit_s=120)
    wait_until(lambda: not cluster.processes[3].is_running(), 60, "node 3 has left")
    for node in (1, 2, 4):
        for i in (0, 1, 2, KEYS - 2, KEYS - 1):
            value = at(node, "GET", f"key{i}", "LEVEL", "quorum")
            equal(value is None, i % 3 == 0, f"key{i} at node {node}")


@case("a backup has what was written at any node, and becomes such a keyspace again")
def backup():
    directory = new_directory() / "b"
    written = {}
    for i in range(300):
        written[f"late{i}"] = f"{i}".encode()
        equal(at((1, 2, 4)[i % 3], "SET", f"late{i}", i, "LEVEL", "one"), "OK")
    equal(at(1, "DEL", "late0"), 1)
    contains(quorate("backup", directory), str(directory))
    equal(at(2, "SET", "late1", "after"), "OK")
    with Serve(1, options=["--shards", "2"]) as target:
        target.start_all()
        target.wait_ready()
        code, out, err = run([QUORATE, "restore", directory, "--http",
                              f"127.0.0.1:{target.http(1)}", "--port", target.resp(1)], limit_s=90)
        equal(code, 0, out + err)
        contains(out, "is restored and verified")
        with Resp(target.resp(1)) as connection:
            connection.ok("SELECT", "1")
            equal(connection.command("GET", "late0"), None)
            for key, value in list(written.items())[1:]:
                equal(connection.command("GET", key, "LEVEL", "all"), value, key)
            refused(connection.command("APPEND", "late1", "x"), "ERR this command needs an order")
            equal(connection.command("GET", "hits"), b"47")
            equal(connection.command("HGETALL", "profile"), PROFILE)
            equal(connection.command("SMEMBERS", "tags"), [b"LEVEL", b"both", b"left", b"right"])
            connection.ok("SELECT", "2")
            equal(connection.command("Q.SIBLINGS", "cart")[1:], [b"right", b"left"])


if __name__ == "__main__":
    main()
