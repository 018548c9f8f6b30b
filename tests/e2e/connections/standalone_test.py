#!/usr/bin/python3
# takes: 8 s
"""The stand-alone port beside redis-server: INFO, and CLIENT across the nodes of a cluster."""
import contextlib
import http.client
import re
import select
import socket

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, LONG, QUORATE, STEADY_LEADERS, Dev, Process, Resp,
                     answers_ping, case, contains, encode, equal, expect, free_base_port,
                     http_get, main, need, new_directory, run, wait_until)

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
        equal([name for name in own if name in wanted], list(wanted))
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


def send_http(method, path, body=b""):
    """A connection to node 2 on which the request has been sent."""
    connection = http.client.HTTPConnection("127.0.0.1", cluster.http(2), timeout=LIMIT_S)
    connection.request(method, path, body, {"Content-Type": "application/json"})
    return contextlib.closing(connection)


@case("CLIENT PAUSE holds HTTP requests on keys too")
def pause_http():
    batch = b'[{"op": "put", "key": "held2", "value": "2"}]'
    commands = "/v1/cluster/keyspaces/default/commands"
    with connect(1) as operator:
        operator.ok("CLIENT", "PAUSE", 600000, "WRITE")
        with send_http("PUT", "/v1/default/held1", b"1") as put, \
                send_http("POST", "/v1/default", batch) as post, \
                send_http("POST", commands, b'[["SET", "held3", "3"]]') as line, \
                send_http("POST", commands, b'[["GET", "held3"]]') as read:
            writes = (put, post, line)
            equal(select.select([w.sock for w in writes], [], [], 0.3)[0], [], "answered writes")
            equal(read.getresponse().status, 200)
            equal(http_get(cluster.http(2), "/v1/default/held1")[0], 404)
            operator.ok("CLIENT", "UNPAUSE")
            equal([write.getresponse().status for write in writes], [200] * 3)
        equal(operator.ok("MGET", "held1", "held2", "held3"), [b"1", b"2", b"3"])
        operator.ok("CLIENT", "PAUSE", 600000)
        with send_http("GET", "/v1/default/held1") as get:
            equal(select.select([get.sock], [], [], 0.3)[0], [], "answered reads")
            equal(http_get(cluster.http(2), "/status")[0], 200)
            operator.ok("CLIENT", "UNPAUSE")
            equal(get.getresponse().read(), b"1")


@case("a blocked client that closes its side gets no reply, as from redis-server")
def half_close():
    for connect_to in (lambda: connect(3), connect_to_redis):
        with connect_to() as client, connect_to() as other:
            client.send(encode("BZPOPMIN", "nothing", 0))
            await_blocked(other, 1)
            client.socket.shutdown(socket.SHUT_WR)
            equal(client.file.read(), b"")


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


@case("the small server commands answer as redis-server does")
def small_commands():
    lines = """ACL GENPASS 0; ACL GENPASS 5000; ACL DRYRUN nobody GET k; ACL DRYRUN default NOSUCH
        ACL DRYRUN default GET; ACL DRYRUN default GET k; REPLICAOF no one
        SLAVEOF no one; MODULE LIST; LATENCY HISTORY other; COMMAND GETKEYSANDFLAGS MGET a b
        COMMAND GETKEYSANDFLAGS PING x; CLIENT PAUSE x; CLIENT PAUSE 1 READ; CLIENT UNPAUSE"""
    with connect(4) as ours, connect_to_redis() as redis:
        for line in lines.replace("\n", ";").split(";"):
            equal(str(ours.command(*line.split())), str(redis.command(*line.split())), line)
        passwords = [ours.ok("ACL", "GENPASS", *bits) for bits in ((), (), (5,), (4096,))]
        equal([len(password) for password in passwords], [64, 64, 2, 1024])
        expect(passwords[0] != passwords[1] and re.fullmatch(b"[0-9a-f]+", passwords[3]))
        contains(ours.ok("LOLWUT"), "Redis ver.")
        contains(str(ours.command("REPLICAOF", "127.0.0.1", 1)), "quorate member add")
        names = ours.ok("MEMORY", "STATS")[::2]
        expect(b"total.allocated" in names and set(names) <= set(redis.ok("MEMORY", "STATS")[::2]))


@case("SAVE and BGSAVE name the tools that take backups, and nothing reports a saved file")
def save():
    with connect(3) as client:
        before = info(client, "persistence")
        equal(before["rdb_last_bgsave_status"], "ok")
        client.ok("SET", "unsaved", 1)
        for words in (["SAVE"], ["BGSAVE"], ["BGSAVE", "SCHEDULE"]):
            contains(str(client.command(*words)), "`quorate backup`, or `quorate export rdb`")
        asked_at = client.ok("TIME")[0]
        wait_until(lambda: client.ok("TIME")[0] != asked_at, LIMIT_S, "the next second")
        after = info(client, "persistence")
        equal([client.ok("LASTSAVE"), int(after["rdb_last_save_time"])],
              [int(before["rdb_last_save_time"])] * 2)
        expect(0 < client.ok("LASTSAVE") <= int(asked_at))
        equal(after["rdb_last_bgsave_status"], "err")
        equal(int(after["rdb_changes_since_last_save"]),
              int(before["rdb_changes_since_last_save"]) + 1)
        contains(str(client.command("BGREWRITEAOF")), "Background append only file rewriting")


@case("ZRANK takes WITHSCORE and still takes a level, and SLOWLOG has the name as it was sent")
def rank_with_score():
    with connect(1) as ours:
        ours.ok("ZADD", "ranked", 1.5, "a", 2, "b")
        ours.ok("CONFIG", "SET", "slowlog-log-slower-than", 0)
        equal([ours.ok(*line.split()) for line in (
            "ZRANK ranked a WITHSCORE", "ZRANK ranked c WITHSCORE", "ZRANK ranked b LEVEL causal",
            "ZREVRANK ranked a withscore")], [[0, b"1.5"], None, 1, [1, b"1.5"]])
        equal(ours.ok("SLOWLOG", "GET", 1)[0][3][:2], [b"ZREVRANK", b"ranked"])
        ours.ok("CONFIG", "SET", "slowlog-log-slower-than", 10000)
        contains(str(ours.command("ZRANK", "ranked", "a", "WITHSCORES")), "syntax")


@case("large elements make a short hash scan in pages, and a stream trim in smaller blocks")
def large_elements():
    with connect(2) as ours, connect_to_redis() as theirs:
        for server in (ours, theirs):
            server.ok("HSET", "wide", *(word for i in range(72) for word in (f"{i:065}", i)))
            cursor, page = server.ok("HSCAN", "wide", 0, "COUNT", 20)
            expect(cursor != b"0" and 20 <= len(page) // 2 < 72, len(page))
            for _ in range(40):
                server.ok("XADD", "heavy", "MAXLEN", "~", 10, "*", "body", "x" * 5000)
            equal(server.ok("XLEN", "heavy"), 10)


@case("LATENCY HISTORY has the seconds in which a command was slow")
def latency():
    with connect(2) as client:
        equal(client.ok("LATENCY", "HISTORY", "command"), [])
        client.ok("CONFIG", "SET", "latency-monitor-threshold", 1)
        client.ok("EVAL", "for i = 1, 1000000 do end", 0)
        client.ok("CONFIG", "SET", "latency-monitor-threshold", 0)
        (_, moment, latest, _), = client.ok("LATENCY", "LATEST")
        # A CONFIG SET may have been slow too, in the second before.
        equal(client.ok("LATENCY", "HISTORY", "command")[-1:], [[moment, latest]])


@case("ACL DRYRUN says whether a command of that user would be refused")
def dry_run():
    with connect(1) as admin, connect(1) as user:
        admin.ok("ACL", "SETUSER", "app", "on", "nopass", "~app:*", "&news", "+get", "+publish")
        user.ok("AUTH", "app", "any")
        verdicts = []
        for line in ("GET app:1", "GET app:1 LEVEL local", "GET other", "SET app:1 1",
                     "PUBLISH news 1", "PUBLISH other 1", "CONFIG GET dir"):
            verdict = admin.ok("ACL", "DRYRUN", "app", *line.split())
            reply = user.command(*line.split())
            verdicts.append(verdict == "OK")
            equal(str(reply).startswith("NOPERM"), verdict != "OK", line)
        equal(verdicts, [True, True, False, False, True, False, False])
        equal(admin.ok("ACL", "WHOAMI"), b"default")


if __name__ == "__main__":
    main()
