#!/usr/bin/python3
"""A cluster with default settings behaves as one Redis server: no slot rule, databases 0 to 15."""
# takes: 8 s
import json

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, QUORATE, Error, Resp, Serve, case, contains, encode, equal,
                     expect, http_get, main, need, run, settled, wait_until)

NODES = 4
cluster = Serve(NODES, options=[DEFAULT_SHARDS])


def started():
    if not cluster.processes:
        for node in cluster.all_nodes():
            cluster.start(node, listener="name=plain,mode=standalone,"
                                         f"listen=127.0.0.1:{cluster.standalone(node)}")
        cluster.wait_ready()
    return cluster


def tool(*words):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"])


def keyspaces(node=1):
    body = json.loads(http_get(cluster.http(node), "/v1/cluster")[-1])
    return {keyspace["name"]: keyspace for keyspace in body["keyspaces"]}


@case("the default keyspace has one shard, and no slot rule at any node")
def no_slot_rule():
    started()
    equal(keyspaces()["default"]["shards"], 1)
    for node in cluster.all_nodes():
        with Resp(cluster.resp(node)) as client:
            client.ok("MSET", "a", node, "b", 0)
            client.ok("WATCH", "a", "b")
            client.ok("MULTI")
            client.command("RENAME", "a", "c")
            client.command("INCR", "b")
            equal(client.command("EXEC"), ["OK", 1])
            equal(client.command("MGET", "a", "c"), [None, b"%d" % node])


@case("SELECT 1 to 15 works in a pipeline with no set-up, and the databases are separate")
def databases():
    started()
    with Resp(cluster.resp(2)) as client:
        client.send(encode("SELECT", 1) + encode("GET", "n") + encode("SET", "n", "one") +
                    encode("SELECT", 15) + encode("GET", "n") + encode("SET", "n", "fifteen") +
                    encode("SELECT", 16) + encode("GET", "n"))
        replies = [client.read() for _ in range(8)]
    equal(replies[:6] + replies[7:], ["OK", None, "OK", "OK", None, "OK", b"fifteen"])
    expect(isinstance(replies[6], Error))
    for node in cluster.all_nodes():
        with Resp(cluster.resp(node)) as client:
            equal(client.command("GET", "n"), None)
            client.ok("SELECT", 1)
            equal(client.command("GET", "n"), b"one")


@case("keyspace create takes a number that was only read, and not one that was written")
def take_number():
    started()
    with Resp(cluster.resp(1)) as client:
        client.ok("SELECT", 3)
        equal(client.command("GET", "k"), None)
        code, _, err = tool("keyspace", "create", "carts", "--number", 3, "--shards", 2)
        equal(code, 0, err)
        wait_until(lambda: "carts" in keyspaces(), 20, "node 1 has the new keyspace")
        expect("db3" not in keyspaces())
        client.ok("SET", "k", "v")
        equal(http_get(cluster.http(1), "/v1/carts/k")[0], 200)
        client.ok("SELECT", 4)
        client.ok("SET", "k", "kept")
        code, _, err = tool("keyspace", "create", "other", "--number", 4)
        equal(code, 1)
        contains(err, "number 4 is that of keyspace db4")
        equal(client.command("GET", "k"), b"kept")


@case("a stand-alone listener says so and has no cluster commands")
def standalone():
    started()
    with Resp(cluster.standalone(2)) as client:
        contains(client.command("INFO").decode(), "redis_mode:standalone")
        contains(client.command("INFO", "cluster").decode(), "cluster_enabled:0")
        contains(str(client.command("CLUSTER", "SLOTS")), "cluster support disabled")
        equal(client.command("HELLO", 3)[b"mode"], b"standalone")
        client.ok("SET", "s", 1)


@case("redis-benchmark --cluster accepts one shard")
def cluster_tools():
    started()
    settled(cluster.resp(1), "SET", "warm", 1)
    code, out, err = run([need("redis-benchmark"), "--cluster", "-p", cluster.resp(1), "-t", "set",
                          "-n", 200, "-c", 4, "-q"])
    equal(code, 0, out + err)
    contains(out, "requests per second")
    with Resp(cluster.resp(1)) as client:
        lines = client.command("CLUSTER", "NODES").decode().splitlines()
    equal(sorted(line.split()[8] for line in lines if len(line.split()) > 8),
          ["0-16381", "16382-16383"])


@case("doctor suggests sharding; reshard asks before it makes cross-slot operations fail")
def reshard():
    started()
    with Resp(cluster.resp(3)) as client:
        client.ok("SET", "from", 1)
        client.ok("RENAME", "from", "to")
        wait_until(lambda: keyspaces()["default"]["cross_slot"], 20, "the map has the mark")
        contains(tool("doctor")[1],
                 "1 of 4 nodes hold none of its data: quorate reshard default --shards 4")
        equal(tool("keyspace", "alter", "default", "--cross-shard", "refuse")[0], 0)
        code, _, err = tool("reshard", "default", "--shards", 4)
        equal(code, 1)
        contains(err, "CROSSSLOT")
        equal(keyspaces()["default"]["reshard"], None)
        code, _, err = tool("reshard", "default", "--shards", 4, "--force")
        equal(code, 0, err)
        wait_until(lambda: keyspaces(3)["default"]["shards"] == 4, 20, "node 3 has the new map")
        contains(str(client.command("RENAME", "to", "from")), "CROSSSLOT")
        equal(client.command("GET", "to"), b"1")


if __name__ == "__main__":
    main()
