#!/usr/bin/python3
"""Live leaderless replicas converge on writes whose origin is down: five nodes, three replicas."""
# time limit: 180 s
# takes: 12 s
import json
import re

import e2e_path  # noqa: F401
from harness import QUORATE, Resp, Serve, case, equal, http_get, main, resp, run, wait_until

COUNT = 300  # More than one batch.


def quorate(cluster, *words):
    code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, out + err)
    return out


def connect(cluster, node):
    wait_until(lambda: resp(cluster.resp(node), "SELECT", "1") == "OK", 30, "the keyspace is known")
    connection = Resp(cluster.resp(node))
    connection.ok("SELECT", "1")
    connection.ok("CLIENT", "LEVEL", "one")
    return connection


def metric(cluster, node, name):
    page = http_get(cluster.http(node), "/metrics")[2].decode()
    return float(re.search(rf"^quorate_{name} (\S+)$", page, re.M)[1])


def wait_for_writes(cluster, node):
    connection = connect(cluster, node)
    wait_until(lambda: connection.command("GET", "deleted") is None and all(
        connection.command("GET", f"key:{i}") == b"new" for i in range(COUNT)), 30,
        f"node {node} has the writes")


def strand_and_converge(restarts_holder):
    options = ["--shards", "1", "--hint-bytes-max", "16M", "--resume-alone"]
    with Serve(5, options=options) as cluster:
        cluster.start_all()
        quorate(cluster, "keyspace", "create", "carts", "--engine", "leaderless", "--rf", "3",
                "--shards", "1", "--number", "1")
        connections = {node: connect(cluster, node) for node in cluster.all_nodes()}
        shards = json.loads(quorate(cluster, "status", "-o", "json"))["shards"]
        replicas = next(shard["replicas"] for shard in shards if shard["keyspace"] == "carts")
        origin, holder, last = replicas
        coordinator = next(node for node in cluster.all_nodes() if node not in replicas)
        writer = connections[coordinator]
        wait_until(lambda: writer.command("SET", "deleted", "old", "LEVEL", "all") == "OK", 30,
                   "all replicas serve")

        cluster.processes[holder].kill()
        cluster.processes[last].kill()
        wait_until(lambda: writer.command("DEL", "deleted") in (0, 1), 30, "the origin serves")
        for i in range(COUNT):
            writer.ok("SET", f"key:{i}", "new")
        cluster.processes[origin].kill()

        # The holder gets the writes as hints. Those for the last replica stay on a dead node.
        cluster.start(holder)
        wait_for_writes(cluster, holder)
        cluster.processes[coordinator].kill()
        if restarts_holder:
            cluster.processes[holder].kill()
            cluster.start(holder)
        cluster.start(last)
        # Until it serves, the last replica would forward reads to the holder.
        wait_until(lambda: metric(cluster, holder, "stranded_writes_sent_total") > COUNT, 30,
                   "the holder spreads the writes")
        wait_for_writes(cluster, last)
        if not restarts_holder:
            equal(metric(cluster, holder, "stranded_keys_scanned_total"), 0)
        cluster.processes[holder].kill()
        wait_for_writes(cluster, last)


@case("a replica gets from a live peer what only hints had taken from a dead origin")
def converge():
    strand_and_converge(restarts_holder=False)


@case("it does so after that peer was killed and started again", long_only=True)
def converge_after_restart():
    strand_and_converge(restarts_holder=True)


if __name__ == "__main__":
    main()
