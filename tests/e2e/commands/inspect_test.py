#!/usr/bin/python3
"""What people ask when they wonder: Q.EXPLAIN, Q.INSPECT, Q.OUTCOME and `quorate inspect key`."""
import json
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, contains, equal, expect, main, resp, run,
                     wait_until)

# So few requests may be under way that parts of one wait for each other.
cluster = Serve(3, options=["--shards", "4", "--waiting-max", "4"])


def pairs(flat):
    return {flat[i].decode(): flat[i + 1] for i in range(0, len(flat), 2)}


def new_id(name):
    return f"{int(time.time() * 1000)}-{name}"


def cli(*words, code=0):
    def answer():
        done = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"], limit_s=30)
        return None if "too few nodes are alive" in done[2] else done  # On a busy machine.
    got, out, err = wait_until(answer, 20, f"{words}: all nodes are alive")
    equal(got, code, f"{words}: {out} {err}")
    return out + err


@case("Q.EXPLAIN answers before the cluster has formed")
def early():
    cluster.start(1)
    def answers():
        said = resp(cluster.resp(1), "Q.EXPLAIN", "GET", "k")
        return isinstance(said, (list, Error))
    wait_until(answers, 10, "an answer")
    expect(cluster.processes[1].is_running())


@case("Q.INSPECT shows the same version of a key on every replica, at whatever node it is asked")
def inspect():
    cluster.start(2)
    cluster.start(3)
    cluster.wait_ready([1, 2, 3])
    equal(resp(cluster.resp(1), "SET", "k", "value"), "OK")
    equal(resp(cluster.resp(1), "RPUSH", "l", "a", "b"), 2)
    for node in (1, 2, 3):
        def agree(node=node):
            said = [pairs(one) for one in resp(cluster.resp(node), "Q.INSPECT", "k")]
            equal([one["node"] for one in said], [1, 2, 3])
            return {(one["holds"], one["size"]) for one in said} == {(b"string", 5)} and \
                len({one["version"] for one in said}) == 1
        wait_until(agree, 10, "all replicas have it")
    lists = [pairs(one) for one in resp(cluster.resp(2), "Q.INSPECT", "l")]
    expect((b"list", 2) in [(one["holds"], one["size"]) for one in lists], lists)


@case("a replica that is down is shown as such, and the others answer")
def one_down():
    cluster.processes[3].kill()
    said = [pairs(one) for one in resp(cluster.resp(1), "Q.INSPECT", "k")]
    contains(said[2]["error"].decode(), "CLUSTERDOWN the node")
    equal([one["holds"] for one in said[:2]], [b"string", b"string"])
    table = cli("inspect", "key", "k")
    contains(table, "CLUSTERDOWN the node")
    equal(len(json.loads(cli("inspect", "key", "k", "-o", "json"))["replicas"]), 3)
    contains(cli("inspect", "key", "k", "--keyspace", "x", code=1), "no keyspace of that name")


@case("Q.OUTCOME tells what was done, and what it calls never done is not done later")
def outcome():
    port = cluster.resp(1)
    done = new_id("done")
    equal(resp(port, "INCRBY", "n", "7", "REQID", done), 7)
    equal(resp(cluster.resp(2), "Q.OUTCOME", "n", done), ["done", 7])
    lost = new_id("lost")
    for _ in range(2):
        equal(resp(port, "Q.OUTCOME", "n", lost), ["never", None])
    late = resp(port, "INCRBY", "n", "1", "REQID", lost)
    expect(isinstance(late, Error) and str(late).startswith("WITHDRAWN "), repr(late))
    equal(resp(port, "GET", "n"), b"7")
    many = new_id("many")
    equal(resp(port, "Q.OUTCOME", "a", many), ["never", None])
    late = resp(port, "Q.WITH", "REQID", many, "DEL", "a", "{a}b")
    expect(isinstance(late, Error) and str(late).startswith("WITHDRAWN "), repr(late))
    equal(resp(port, "Q.OUTCOME", "n", "1000-old"), ["expired", None])
    cli("keyspace", "create", "whole", "--placement", "full", "--rf", "2", "--number", "5")
    with Resp(port) as connection:
        wait_until(lambda: connection.command("SELECT", "5") == "OK", 10, "the keyspace")
        connection.ok("MULTI")
        for key in ("a", "b"):
            equal(connection.command("SET", key, "1"), "QUEUED")
        spread = new_id("exec")
        equal(connection.command("EXEC", "REQID", spread), ["OK", "OK"])
        equal(connection.command("Q.OUTCOME", "a", spread), ["done", ["OK", "OK"]])
    expect(isinstance(resp(port, "Q.OUTCOME", "n", "nonsense"), Error), "an id has a form")


@case("Q.EXPLAIN says who would do what, and does nothing")
def explain():
    with Resp(cluster.resp(1)) as connection:
        said = pairs(connection.command("Q.EXPLAIN", "SET", "k", "other"))
        equal((said["engine"], said["level"]), (b"raft", b"linearizable"))
        contains(said["how"].decode(), "majority")
        equal(sorted(pairs(said["keys"][0])["replicas"]), [1, 2, 3])
        equal(connection.command("GET", "k"), b"value")
        said = pairs(connection.command("Q.EXPLAIN", "GET", "k", "LEVEL", "local"))
        equal(said["level"], b"local")
        cli("keyspace", "create", "loose", "--engine", "leaderless", "--rf", "2", "--number",
            "6")
        wait_until(lambda: connection.command("SELECT", "6") == "OK", 10, "the keyspace")
        refused = connection.command("Q.EXPLAIN", "APPEND", "k", "x")
        contains(str(refused), "needs an order of writes")
        connection.ok("SELECT", "0")
        for words in (("PING",), ("WATCH", "k"), ("SET", "k"), ("GET", "k", "LEVEL", "all")):
            expect(isinstance(connection.command("Q.EXPLAIN", *words), Error), words)


if __name__ == "__main__":
    main()
