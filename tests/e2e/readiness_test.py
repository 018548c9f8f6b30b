#!/usr/bin/python3
"""An operator who waits for /readyz between replacements and restarts keeps every majority."""
# time limit: 400 s
# takes: 20 s
import json
import shutil

from harness import (LONG, QUORATE, Error, Resp, Serve, case, contains, encode, equal, expect,
                     http_get, main, resp, run, wait_until)

KEYS = 400
VALUE = b"v" * (20000 if LONG else 2000)
OPTIONS = ["--shards", "4", "--dead-after-ms", "2000"]


def quorate(cluster, node, *words):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(node)}"])


def pipeline(connection, commands):
    connection.send(b"".join(encode(*words) for words in commands))
    return [connection.read() for _ in commands]


def fill(cluster):
    cluster.start_all()
    code, out, err = quorate(cluster, 1, "keyspace", "create", "carts", "--engine", "leaderless",
                             "--rf", "3", "--shards", "2", "--number", "1", "--level", "quorum")
    equal(code, 0, out + err)
    wait_until(lambda: resp(cluster.resp(1), "SELECT", "1") == "OK", 10, "the keyspace")
    with Resp(cluster.resp(1)) as connection:
        for database in (0, 1):
            connection.ok("SELECT", database)
            for key in range(KEYS):
                connection.ok("SET", f"key{key}", VALUE)


def expect_no_gap(cluster, node):
    """The weakest reads give the whole answer or an error."""
    with Resp(cluster.resp(node)) as connection:
        for database, level in ((0, "local"), (0, "causal"), (1, "one")):
            connection.ok("SELECT", database)
            gets = [("GET", f"key{key}", "LEVEL", level) for key in range(0, KEYS, 20)]
            for reply in pipeline(connection, gets):
                expect(isinstance(reply, Error) or reply == VALUE, f"{level}: {reply!r:.80}")
        connection.ok("SELECT", 0)
        count = connection.command("DBSIZE", "LEVEL", "local")
        expect(isinstance(count, Error) or count == KEYS, f"DBSIZE: {count}")


def wipe(cluster, node):
    cluster.processes[node].kill()
    shutil.rmtree(cluster.data_directory(node))
    cluster.start(node)


def replace(cluster, node):
    wipe(cluster, node)

    def is_ready():
        if cluster.status(node)["map_version"] > 0:
            expect_no_gap(cluster, node)
        return cluster.is_ready(node)
    wait_until(is_ready, 90, f"the replacement of node {node} is ready")
    status = cluster.status(node)
    normal = {entry["number"] for entry in status["nodes"] if entry["member"] == "normal"}
    equal(len(status["map_group"]["replicas"]), cluster.nodes, "voters of the map")
    for shard in [status["map_group"], *status["shards"]]:
        equal(len(normal.intersection(shard["replicas"])), len(shard["replicas"]), str(shard))


def expect_all_keys(cluster, node):
    with Resp(cluster.resp(node)) as connection:
        for database in (0, 1):
            connection.ok("SELECT", database)
            for key in range(KEYS):
                wait_until(lambda key=key: connection.command("GET", f"key{key}") == VALUE, 20,
                           f"key{key} of keyspace {database}")


@case("a replacement is ready when it holds its replicas, and then the next node may go")
def replacement():
    with Serve(3, options=OPTIONS) as cluster:
        fill(cluster)
        replace(cluster, 3)
        wipe(cluster, 2)
        expect_all_keys(cluster, 3)
        cluster.processes[2].kill()
        for node in (1, 3):
            wait_until(lambda node=node: cluster.is_ready(node), 20, "ready with a node down")


@case("doctor does not take a successor at a lost node's address for that node")
def doctor():
    with Serve(3, options=OPTIONS) as cluster:
        cluster.start_all()
        wait_until(lambda: all("http" in entry["addresses"]
                               for entry in cluster.status(1)["nodes"]), 10, "addresses")
        wipe(cluster, 2)
        wipe(cluster, 3)
        wait_until(lambda: cluster.status(1)["verdict"].startswith("1/3"), 20, "two are missed")
        for node in (2, 3):
            wait_until(lambda node=node: http_get(cluster.http(node), "/readyz")[0] == 503, 10,
                       "the successor answers")
        code, out, _ = quorate(cluster, 1, "doctor", "--output", "json")
        equal(code, 1, out)
        for node in (2, 3):
            finding, = [entry for entry in json.loads(out)["findings"]
                        if entry["node"] == node and entry["check"] == "answers"]
            equal(finding["result"], "wrong", finding["text"])
            contains(finding["text"], "data directory was lost")


@case("all of three and of five nodes are replaced, then restarted, one after the other",
      long_only=True)
def rolling():
    for count in (3, 5):
        with Serve(count, options=OPTIONS) as cluster:
            fill(cluster)
            for node in cluster.all_nodes():
                replace(cluster, node)
            for node in cluster.all_nodes():
                cluster.processes[node].kill()
                cluster.start(node)
                cluster.wait_ready([node])
            expect_all_keys(cluster, 1)


if __name__ == "__main__":
    main()
