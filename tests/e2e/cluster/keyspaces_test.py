#!/usr/bin/python3
"""Keyspaces on three real nodes: SELECT, the HTTP path, redis-py and redis-cli; every placement."""
# time limit: 300 s
import json

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, contains, equal, expect, http_get, main,
                     need, resp, run, wait_until)

cluster = Serve(3, options=["--shards", "4"])

# Number, name and what it is placed by; keyspace 0 is `default`.
KEYSPACES = [(1, "carts", ["--placement", "slots", "--shards", "3", "--rf", "3"]),
             (2, "ring", ["--placement", "ring", "--shards", "3", "--rf", "1"]),
             (3, "mod", ["--placement", "mod", "--shards", "3", "--rf", "1"]),
             (4, "sorted", ["--placement", "ranges", "--split", "key3", "--split", "key6"]),
             (5, "whole", ["--placement", "full", "--rf", "3"])]


def fine(*words, node=1):
    code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(node)}"])
    equal(code, 0, f"{words}: {err}")
    return out


def selected(node, number):
    """A connection to a node, in a keyspace; the caller closes it."""
    connection = Resp(cluster.resp(node))
    equal(connection.command("SELECT", str(number)), "OK")
    return connection


def knows(node, number):
    """Without SELECT, which would create it."""
    listed = json.loads(http_get(cluster.http(node), "/v1/cluster")[2])["keyspaces"]
    return any(keyspace["number"] == number for keyspace in listed)


@case("keyspaces of all placements are created, and every node lets them be selected")
def create():
    cluster.start_all()
    for number, name, options in KEYSPACES:
        fine("keyspace", "create", name, "--number", str(number), *options, node=1 + number % 3)
    for node in cluster.all_nodes():
        for number, _, _ in KEYSPACES:
            wait_until(lambda node=node, number=number: knows(node, number), 10,
                       f"keyspace {number} at node {node}")
        error = resp(cluster.resp(node), "SELECT", "16")
        expect(isinstance(error, Error), error)
        contains(str(error), "ERR DB index is out of range")


@case("the same keys hold other values in each keyspace, at any node")
def values():
    for number, _, _ in [(0, "default", [])] + KEYSPACES:
        with selected(1 + number % 3, number) as connection:
            pairs = [word for i in range(10) for word in (f"key{i}", f"{number}-{i}")]
            equal(connection.command("MSET", *pairs), "OK")
    for number, _, _ in [(0, "default", [])] + KEYSPACES:
        for node in cluster.all_nodes():
            with selected(node, number) as connection:
                equal(connection.command("MGET", *[f"key{i}" for i in range(10)]),
                      [f"{number}-{i}".encode() for i in range(10)])
                equal(connection.command("DBSIZE"), 10)
    with selected(2, 4) as connection:
        equal(connection.command("DEL", "key0", "key5", "key9", "nothing"), 3)
    with selected(3, 3) as connection:
        equal(connection.command("EXISTS", "key0", "key5", "key9"), 3)
    with selected(1, 4) as connection:
        equal(connection.command("DBSIZE"), 7)


@case("a pipeline goes where its SELECTs say, and its replies keep their order")
def pipeline():
    with Resp(cluster.resp(2)) as connection:
        connection.send(b"GET key1\r\nSELECT 2\r\nGET key1\r\nSET key1 new\r\nGET key1\r\n"
                        b"SELECT 77\r\nSELECT 5\r\nGET key1\r\nRESET\r\nGET key1\r\n")
        got = [connection.read() for _ in range(10)]
    equal(got[:5], [b"0-1", "OK", b"2-1", "OK", b"new"])
    contains(str(got[5]), "DB index is out of range")
    equal(got[6:], ["OK", b"5-1", "RESET", b"0-1"])


@case("a scan that goes from node to node meets every key once, whatever the placement")
def scan():
    for number, _, _ in KEYSPACES:
        with selected(1, number) as connection:
            wanted = connection.command("DBSIZE")
        for count in ("1", "4", "100"):
            cursor, seen, node = b"0", [], 1
            while True:
                with selected(node, number) as connection:
                    cursor, keys = connection.command("SCAN", cursor, "COUNT", count)
                seen += keys
                node = 1 + node % 3
                if cursor == b"0":
                    break
            equal(len(seen), wanted, f"keyspace {number}")
            equal(len(set(seen)), wanted, f"keyspace {number}")


@case("a transaction stays in its keyspace, and may use all its ranges")
def transactions():
    with selected(1, 4) as connection:
        equal(connection.command("WATCH", "key1"), "OK")
        equal(connection.command("MULTI"), "OK")
        equal(connection.command("SET", "key1", "a"), "QUEUED")
        equal(connection.command("SET", "key2", "b"), "QUEUED")  # Another slot, the same range.
        equal(connection.command("SET", "key7", "c"), "QUEUED")
        equal(connection.command("EXEC"), ["OK"] * 3)
        equal(connection.command("MULTI"), "OK")
        contains(str(connection.command("SELECT", "0")), "not possible inside MULTI")
        contains(str(connection.command("EXEC")), "EXECABORT")
        equal(connection.command("MULTI"), "OK")
        equal(connection.command("SET", "key1", "a"), "QUEUED")
        equal(connection.command("SET", "key2", "b"), "QUEUED")
        equal(connection.command("EXEC"), ["OK", "OK"])
        equal(connection.command("MGET", "key1", "key2"), [b"a", b"b"])
    equal(resp(cluster.resp(2), "GET", "key1"), b"0-1")


@case("HTTP serves the keyspace of its path")
def http():
    port = cluster.http(3)
    equal(http_get(port, "/v1/carts/key1")[::2], (200, b"1-1"))
    equal(http_get(port, "/v1/sorted/a%20b/c", "PUT", body=b"{\x00}")[0], 200)
    equal(http_get(cluster.http(1), "/v1/sorted/a%20b/c")[::2], (200, b"{\x00}"))
    with selected(2, 4) as connection:
        equal(connection.command("GET", "a b/c"), b"{\x00}")
    equal(http_get(port, "/v1/sorted/a%20b/c", "DELETE")[0], 200)
    for path, error in (("/v1/sorted/a%20b/c", "no_key"), ("/v1/nobody/key1", "no_keyspace")):
        status, _, body = http_get(port, path)
        equal((status, json.loads(body)["error"]), (404, error))
    large = b"x" * (3 * 1024 * 1024)
    equal(http_get(port, "/v1/default/large", "PUT", body=large)[0], 200)
    equal(http_get(port, "/v1/default/large")[::2], (200, large))
    equal(resp(cluster.resp(1), "DEL", "large"), 1)


@case("floor, default level and limit of a keyspace take effect at every node")
def settings():
    fine("keyspace", "create", "strict", "--number", "8", "--floor", "linearizable", "--rf", "3",
         "--value-size-max", "100")
    for node in cluster.all_nodes():
        wait_until(lambda node=node: knows(node, 8), 10, f"keyspace 8 at node {node}")
        with selected(node, 8) as connection:
            contains(str(connection.command("GET", "a", "LEVEL", "local")), "LEVEL local is below")
            equal(connection.command("SET", "a", "x" * 100), "OK")
            contains(str(connection.command("SET", "a", "x" * 101)),
                     "TOOBIG a value in keyspace 'strict' may have at most 100 bytes")
        status, _, body = http_get(cluster.http(node), "/v1/strict/a", "PUT", body=b"x" * 101)
        equal((status, json.loads(body)["error"]), (413, "too_big"))
    with selected(1, 8) as connection:
        contains(str(connection.command("INFO", "keyspace")), "db8:name=strict,engine=raft")
        equal(connection.command("CONFIG", "GET", "databases"), [b"databases", b"16"])


@case("redis-py and redis-cli select by number as they do with Redis")
def stock_clients():
    need("redis-cli")
    import redis
    for number, _, _ in KEYSPACES:
        client = redis.Redis(port=cluster.resp(3), db=number)
        equal(client.get("key2"), b"b" if number == 4 else f"{number}-2".encode())
        equal(len(set(client.scan_iter(count=3))), client.dbsize())
        client.close()
    code, out, err = run(["redis-cli", "-p", str(cluster.resp(1)), "-n", "1", "GET", "key3"])
    equal((code, out.strip()), (0, "1-3"), err)
    described = redis.Redis(port=cluster.resp(1)).info("keyspace")
    equal(described["db4"]["placement"], "ranges")


@case("a keyspace that is dropped is gone for those who had it selected, for good")
def drop():
    old = selected(2, 2)
    fine("keyspace", "drop", "ring", "--force")
    wait_until(lambda: not knows(2, 2), 10, "node 2 knows it is gone")
    contains(str(old.command("GET", "key1")), "ERR the keyspace was dropped")
    fine("keyspace", "create", "ring", "--number", "2", "--placement", "ring", "--rf", "3")
    wait_until(lambda: knows(2, 2), 10, "node 2 knows the new one")
    contains(str(old.command("SET", "key1", "x")), "ERR the keyspace was dropped")
    equal(old.command("SELECT", "2"), "OK")
    equal(old.command("GET", "key1"), None)
    equal(old.command("DBSIZE"), 0)
    old.close()


@case("all of it is there after a restart of all nodes")
def restart():
    for node in cluster.all_nodes():
        cluster.processes[node].stop()
    cluster.start_all()
    for number, _, _ in KEYSPACES:
        with selected(1, number) as connection:
            wanted = {2: None, 4: b"a"}.get(number, f"{number}-1".encode())
            equal(connection.command("GET", "key1"), wanted)


main()
