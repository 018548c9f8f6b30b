#!/usr/bin/python3
"""A leaderless value that exceeds a frame is repaired and read: four nodes, three replicas."""
# time limit: 240 s
# takes: 60 s
# long only: it writes the value anew with each sibling, 500 MB on each replica
import json

import e2e_path  # noqa: F401
from harness import QUORATE, Resp, Serve, case, equal, expect, main, resp, run, wait_until

NODES = (1, 2, 3, 4)
SIBLINGS, SIZE, KEYS = 22, 2_000_000, 20
cluster = Serve(len(NODES), options=["--shards", "1", "--log-keep-bytes", "1048576"])


def client(node):
    connection = Resp(cluster.resp(node), limit_s=60)
    connection.ok("SELECT", "1")
    return connection


def at(node, *words):
    with client(node) as connection:
        return connection.command(*words)


def wait_for_keyspace(node):
    wait_until(lambda: resp(cluster.resp(node), "SELECT", "1") == "OK", 30,
               "the node knows the keyspace")


def quorate(*words):
    code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, out + err)
    return out


@case("a replica that was away gets a key with 44 MB of siblings, and the rest of its shard")
def repair():
    cluster.start_all()
    quorate("keyspace", "create", "papers", "--engine", "leaderless", "--conflicts", "siblings",
            "--rf", "3", "--shards", "1", "--number", "1")
    for node in NODES:
        wait_for_keyspace(node)
    shards = json.loads(quorate("status", "-o", "json"))["shards"]
    writer, _, away = replicas = next(s["replicas"] for s in shards if s["keyspace"] == "papers")
    outsider = next(node for node in NODES if node not in replicas)
    wait_until(lambda: at(writer, "SET", "first", "1", "LEVEL", "all") == "OK", 30, "it is served")
    cluster.processes[away].kill()
    values = [bytes([ord("a") + i]) * SIZE for i in range(SIBLINGS)]
    with client(writer) as connection:
        for value in values:
            connection.ok("Q.REPLACE", "paper", "", value)
        for i in range(KEYS):
            connection.ok("SET", f"key{i}", "1")
    cluster.start(away)
    cluster.wait_ready([away])
    wait_for_keyspace(away)

    def shows_all(node, level):
        reply = at(node, "Q.SIBLINGS", "paper", "LEVEL", level)
        return isinstance(reply, list) and reply[1:] == values[::-1]

    wait_until(lambda: all(at(away, "GET", f"key{i}", "LEVEL", "one") == b"1" for i in range(KEYS)),
               90, "the other keys have come")
    wait_until(lambda: shows_all(away, "one"), 60, "the large key has come")
    wait_until(lambda: shows_all(outsider, "quorum"), 60, "a node without a replica reads it")
    wait_until(lambda: at(outsider, "Q.WITH", "LEVEL", "quorum", "DEL", "paper") in (0, 1), 60,
               "DEL")
    wait_until(lambda: at(away, "Q.WITH", "LEVEL", "all", "EXISTS", "paper") == 0, 60, "it is gone")
    for process in cluster.processes.values():
        expect("peer_message_too_big" not in process.stderr(), "a message was dropped for its size")


if __name__ == "__main__":
    main()
