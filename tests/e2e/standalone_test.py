#!/usr/bin/python3
# takes: 8 s
"""The stand-alone port beside redis-server: INFO, and CLIENT across the nodes of a cluster."""
import re
import socket

from harness import (DEFAULT_SHARDS, LONG, QUORATE, STEADY_LEADERS, Dev, Process, Resp,
                     answers_ping, case, contains, encode, equal, expect, free_base_port, main,
                     need, new_directory, run, wait_until)

LIMIT_S = 30
cluster = Dev(4, options=["--", DEFAULT_SHARDS, *STEADY_LEADERS])
_redis = []


def connect(node):
    if cluster.process is None:
        cluster.start()
    return Resp(cluster.standalone(node), LIMIT_S)


def connect_to_redis():
    if not _redis:
        port, directory = free_base_port(1), new_directory()
        Process([need("redis-server"), "--port", port, "--bind", "127.0.0.1", "--save", ""],
                directory, cwd=directory)
        wait_until(lambda: answers_ping(port), LIMIT_S, "redis-server answers")
        _redis.append(port)
    return Resp(_redis[0])


def fields(line):
    return dict(pair.split("=", 1) for pair in line.decode().split())


def listed(client, *options):
    lines = client.ok("CLIENT", "LIST", *options).splitlines()
    return {int(fields(line)["id"]): fields(line) for line in lines}


def info(client, *sections):
    return dict(re.findall(r"^(\w+):(.*)\r$", client.ok("INFO", *sections).decode(), re.M))


def await_blocked(client, count):
    wait_until(lambda: info(client, "clients")["blocked_clients"] == str(count), LIMIT_S,
               f"{count} clients are blocked")


@case("CLIENT INFO has the fields of Redis, in its order")
def client_fields():
    with connect(2) as ours, connect_to_redis() as redis:
        own, wanted = fields(ours.ok("CLIENT", "INFO")), fields(redis.ok("CLIENT", "INFO"))
        equal(list(own)[:len(wanted)], list(wanted))
        for name in ("flags", "db", "multi", "cmd", "user", "redir", "resp", "events"):
            equal(own[name], wanted[name], name)
        equal(own["laddr"], f"127.0.0.1:{cluster.standalone(2)}")
        for client in (ours, redis):
            client.ok("HELLO", 3)
            client.send(encode("CLIENT", "INFO"))
            equal((client.line()[:1], client.file.read(7)), (b"=", b"txt:id="))


@case("INFO keyspace is as in Redis, and the shell still finds keyspaces by name")
def keyspace():
    with connect(1) as ours, connect_to_redis() as redis:
        for client in (ours, redis):
            for words in (("SELECT", 5), ("SELECT", 6), ("MSET", "a", 1, "b", 2)):
                client.ok(*words)
        wait_until(lambda: ours.ok("INFO", "keyspace") == redis.ok("INFO", "keyspace"), LIMIT_S,
                   "the same section")
        equal(ours.ok("INFO").count(b"db6:"), 1)
        equal(info(ours)["tcp_port"], str(cluster.standalone(1)))
    _, out, err = run([QUORATE, "shell", "--url", f"redis://127.0.0.1:{cluster.standalone(1)}"] +
                      ["--keyspace", "db6"], stdin=b"GET b\n")
    contains(out, "2", err)


@case("INFO counts hits, misses and bytes")
def counters():
    with connect(3) as client:
        client.ok("SET", "there", "x" * 5000)
        client.ok("CONFIG", "RESETSTAT")
        for words in (("GET", "there"), ("GET", "no"), ("MGET", "no", "there"), ("HGETALL", "no")):
            client.ok(*words)
        stats = info(client, "stats")
        equal((stats["keyspace_hits"], stats["keyspace_misses"]), ("2", "3"))
        expect(10000 < int(stats["total_net_output_bytes"]) < 11000, stats)
        expect(50 < int(stats["total_net_input_bytes"]) < 1000, stats)


@case("CLIENT LIST, KILL and UNBLOCK reach the connections of all nodes, whose ids differ")
def across_nodes():
    clients = [connect(node) for node in cluster.all_nodes()]
    ids = [client.ok("CLIENT", "ID") for client in clients]
    equal(len(set(ids)), 4)
    for node, client in enumerate(clients, 1):
        client.ok("CLIENT", "SETNAME", f"worker{node}")
    for client in clients:
        everybody = listed(client)
        equal([everybody[id]["name"] for id in ids], [f"worker{node}" for node in (1, 2, 3, 4)])
    first, second, third, fourth = clients
    equal(set(listed(first, "ID", ids[1], ids[3], 7)), {ids[1], ids[3]})
    with Resp(cluster.resp(1)) as released:
        equal(set(listed(released)) & set(ids), {ids[0]}, "what the cluster port lists")
    second.send(encode("BLPOP", "nothing", 0))
    wait_until(lambda: listed(first)[ids[1]]["flags"] == "b", LIMIT_S, "it blocks")
    equal(first.ok("CLIENT", "UNBLOCK", ids[1]), 1)
    equal(second.read(), None)
    equal(first.ok("CLIENT", "KILL", "ID", ids[0]), 0, "a connection that names itself")
    equal(first.ok("CLIENT", "KILL", "ID", ids[1]), 1)
    equal(first.ok("CLIENT", "KILL", everybody[ids[2]]["addr"]), "OK")
    equal(first.ok("CLIENT", "KILL", "ID", ids[3], "MAXAGE", 1000), 0)
    equal(first.ok("CLIENT", "KILL", "LADDR", everybody[ids[3]]["laddr"]), 1)
    expect(all(client.is_closed_by_peer() for client in (second, third, fourth)))
    equal(str(first.command("CLIENT", "KILL", "192.0.2.1:1")), "ERR No such client")
    first.ok("MULTI")
    first.ok("CLIENT", "LIST", "ID", ids[0])
    contains(first.ok("EXEC")[0], "name=worker1")
    equal(first.ok("CLIENT", "KILL", "ID", ids[0], "SKIPME", "no"), 1)
    expect(first.is_closed_by_peer())


@case("CLIENT PAUSE holds writes, or everything, on all nodes until UNPAUSE or its time")
def pause():
    with connect(1) as operator, connect(2) as writer, connect(2) as reader:
        operator.ok("CLIENT", "PAUSE", 600000, "WRITE")
        writer.send(encode("SET", "paused", 1))
        await_blocked(reader, 1)
        reader.ok("MULTI")
        reader.ok("GET", "paused")
        equal(reader.ok("EXEC"), [None])
        operator.ok("CLIENT", "UNPAUSE")
        equal(writer.read(), "OK")
        await_blocked(reader, 0)
        operator.ok("CLIENT", "PAUSE", 600000)
        reader.send(encode("PING"))
        reader.socket.settimeout(0.2)
        try:
            expect(not reader.socket.recv(1), "a paused client was answered")
        except socket.timeout:
            reader.socket.settimeout(LIMIT_S)
        operator.ok("CLIENT", "UNPAUSE")
        equal(reader.read(), "PONG")
        operator.ok("CLIENT", "PAUSE", 100)
        equal(reader.ok("GET", "paused"), b"1")
        contains(str(operator.command("CLIENT", "PAUSE", -1)), "negative")


@case("a client's name may have 64 KiB")
def long_names():
    name = b"n" * 65536
    with connect(1) as client, connect(2) as other:
        own = client.ok("HELLO", 2, "SETNAME", name)[7]
        client.ok("CLIENT", "SETINFO", "LIB-NAME", "l" * 1000)
        equal(listed(other)[own]["name"], name.decode())
        contains(str(client.command("CLIENT", "SETNAME", name + b"n")), "at most 65536 bytes")
        equal(client.ok("CLIENT", "GETNAME"), name)


@case("a connection can subscribe to the notifications of many keys")
def many_subscriptions():
    count = 300000 if LONG else 5000
    with connect(2) as listener, connect(1) as writer:
        for command in ("SUBSCRIBE", "UNSUBSCRIBE"):
            for first in range(0, count, 1000):
                listener.send(b"".join(encode(command, f"__keyspace@0__:{number}:watched")
                                       for number in range(first, first + 1000)))
                counts = [listener.read()[2] for _ in range(1000)]
            equal(counts[-1], count if command == "SUBSCRIBE" else 0)
            if command == "SUBSCRIBE":
                writer.ok("SET", "unwatched", 1)
                writer.ok("SET", f"{count - 1}:watched", 1)
                equal(listener.read()[1:], [b"__keyspace@0__:%d:watched" % (count - 1), b"set"])


if __name__ == "__main__":
    main()
