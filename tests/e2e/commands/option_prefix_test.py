#!/usr/bin/python3
"""Q.WITH and the settings for trailing options, on real nodes and through the tools."""
import time

import e2e_path  # noqa: F401
import client_library as lib
import redis.cluster
from harness import QUORATE, Error, Resp, Serve, case, contains, equal, main, run, wait_until

NODES = 4


class WithListeners(Serve):
    """Has three more listeners, on the ports that follow a node's own."""

    def command(self, node, **changes):
        words = super().command(node, **changes)
        for offset, parts in enumerate(("trailing-options=off", "mode=standalone",
                                        "mode=redis-cluster,moved=never"), 3):
            words += ["--listener",
                      f"name=at{offset},listen=127.0.0.1:{self.resp(node) + offset},{parts}"]
        return words


cluster = WithListeners(NODES, options=["--shards", "4"])
library = lib.load(lib.install())


def strict_port(node):
    """Of the listener on which trailing options are off."""
    return cluster.resp(node) + 3


def started():
    if not cluster.processes:
        cluster.start_all()
        cluster.wait_ready()
        tool("keyspace", "create", "carts", "--engine", "leaderless", "--rf", 3, "--shards", 2,
             "--number", 1, "--http", f"127.0.0.1:{cluster.http(1)}")
    return cluster


def tool(*words, stdin=b""):
    code, out, err = run([QUORATE, *words], stdin=stdin)
    equal(code, 0, f"{words}: {out} {err}")
    return out


def new_id(name):
    return f"{int(time.time() * 1000)}-{name}"


@case("a list is all data on the ports for applications, and the tools' port names Q.WITH")
def lists():
    own = new_id("field")
    for offset in 4, 5:
        with Resp(started().resp(1) + offset) as client:
            key = f"job{offset}"
            for state in "queued", "done":
                client.ok("HSET", key, "STATE", state, "REQID", own)
            equal(client.ok("HMGET", key, "STATE", "REQID", "LEVEL", "local"),
                  [b"done", own.encode(), None, None])
            equal(client.ok("RPUSH", f"words{offset}", "THE", "LEVEL", "causal"), 3)
            equal(client.ok("LLEN", f"words{offset}", "LEVEL", "linearizable"), 3)
    with Resp(cluster.resp(1)) as client:
        contains(str(client.command("HSET", "job", "STATE", "queued", "REQID", own)), "Q.WITH")
        equal(client.ok("EXISTS", "job"), 0)


@case("the prefix stores any data")
def data():
    with Resp(started().resp(1)) as client:
        token = client.ok("SET", "k", "v", "WITHMETA")[2]
        own = new_id("once")
        for _ in range(2):
            equal(client.ok("Q.WITH", "REQID", own, "AFTER", token,
                            "RPUSH", "l2", "a", "AFTER", token, "REQID", own), 5)
        equal(client.ok("LLEN", "l2"), 5)
        wait_until(lambda: client.command("SELECT", 1) == "OK", 10, "the keyspace is known")
        equal(client.ok("Q.WITH", "LEVEL", "all", "SADD", "s2", "a", "LEVEL", "one"), 3)
        equal(client.ok("Q.WITH", "LEVEL", "all", "WITHMETA", "SCARD", "s2")[::3], [3, b"all"])


@case("a listener turns trailing options off, and the tools work on it")
def listener():
    port = strict_port(started().nodes)
    with Resp(port) as client:
        equal(client.ok("MGET", "a", "LEVEL", "local"), [None] * 3)
        equal(client.ok("MSET", "x", 1, "LEVEL", "linearizable", "REQID", "kept"), "OK")
        tool("put", "y", "2", "--port", port, "--level", "linearizable")
        equal(tool("delete", "x", "y", "--port", port), "2\n")
        equal(client.ok("EXISTS", "LEVEL", "REQID"), 2)
        equal(tool("delete", "z", "LEVEL", "linearizable", "--port", cluster.resp(1)), "1\n")
        with lib.Handle(library, f"127.0.0.1:{port}") as db:
            equal(db.command("RPUSH", "strict", "a", "LEVEL", "linearizable"), (lib.OK, 3))
    code, _, err = run(cluster.command(1, listener="name=client,trailing-options=no"))
    equal(code, 2, err)
    contains(err, "trailing-options: once, one of on|off")


@case("permissions, redirects and the slow log go by the command inside the prefix")
def inner_command():
    with Resp(started().resp(1)) as admin, Resp(cluster.resp(1)) as reader:
        admin.ok("ACL", "SETUSER", "reader", "on", "nopass", "~mine:*", "+get")
        wait_until(lambda: reader.command("AUTH", "reader", "x") == "OK", 10, "the user is known")
        equal(reader.ok("CLIENT", "TRAILING-OPTIONS", "OFF"), "OK")
        equal(reader.ok("Q.WITH", "LEVEL", "local", "GET", "mine:1"), None)
        contains(str(reader.command("Q.WITH", "GET", "other")), "NOPERM")
        contains(str(reader.command("Q.WITH", "SET", "mine:1", 1)), "run the 'set' command")
        admin.ok("ACL", "DELUSER", "reader")
        admin.ok("CONFIG", "SET", "slowlog-log-slower-than", 1)
        admin.ok("Q.WITH", "LEVEL", "linearizable", "SET", "slow", 1)
        equal(admin.ok("SLOWLOG", "GET", 1)[0][3][:2], [b"set", b"slow"])
        admin.ok("ASKING")

        def redirected():
            replies = {f"key{i}": admin.command("Q.WITH", "GET", f"key{i}") for i in range(40)}
            return {key: reply for key, reply in replies.items() if isinstance(reply, Error)}
        for key, reply in wait_until(redirected, 30, "another node leads a shard").items():
            equal(str(reply).split()[:2], ["MOVED", str(admin.ok("CLUSTER", "KEYSLOT", key))])
    client = redis.cluster.RedisCluster("127.0.0.1", cluster.resp(1))
    for i in range(8):
        equal(client.execute_command("Q.WITH", "RPUSH", f"c{i}", "a", "LEVEL", "linearizable"), 3)
    client.close()


@case("libquorate's raw calls send a list as data, and they and the shell take the prefix")
def raw_calls():
    with lib.Handle(library, lib.addresses(started(), 4)) as db:
        equal(db.command("SET", "raw", 1, "WITHMETA")[1][0], b"OK")
        equal(db.command("GET", "raw", "LEVEL", "local")[0], lib.OK)
        equal(db.command("RPUSH", "raw1", "a", "LEVEL", "linearizable"), (lib.OK, 3))
        equal(db.command("MGET", "none", "LEVEL", "local"), (lib.OK, [None] * 3))
        equal(db.transaction(("SADD", "raw6", "a", "WITHMETA")), (lib.OK, [2]))
        equal(db.command("RPUSH", "raw1", "a", "WITHMETA", level=lib.ALL)[0], lib.REFUSED)
        equal(db.command("Q.WITH", "RPUSH", "raw2", "a", "LEVEL", "linearizable"), (lib.OK, 3))
        own = new_id("raw")
        for _ in range(2):
            equal(db.command("Q.WITH", "REQID", own, "INCR", "raw3"), (lib.OK, 1))
        equal(db.command("Q.WITH", "SELECT", 1)[0], lib.MISUSE)
        equal(db.transaction(("Q.WITH", "RPUSH", "raw4", "a", "REQID", own)), (lib.OK, [3]))
        equal(db.set("raw5", "WITHMETA"), lib.OK)
        equal(db.set("raw5", "x", condition=lib.IF_EQUAL, expected="WITHMETA"), lib.OK)
    lines = b"Q.WITH LEVEL linearizable RPUSH sh a\nQ.WITH RPUSH sh a LEVEL linearizable\n"
    equal(tool("shell", f"127.0.0.1:{cluster.resp(2)}", stdin=lines), "1\n4\n")


if __name__ == "__main__":
    main()
