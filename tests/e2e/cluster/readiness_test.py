#!/usr/bin/python3
"""An operator who waits for /readyz between replacements and restarts keeps every majority."""
# time limit: 400 s
# takes: 30 s
import json
import shutil

import e2e_path  # noqa: F401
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
        wait_until(lambda: quorate(cluster, 1, "doctor")[1].endswith("as a new member\n"), 20,
                   "the whole verdict, which ends with what becomes of an empty node")


def create(cluster, name, *options):
    code, out, err = quorate(cluster, 1, "keyspace", "create", name, "--shards", 3, *options)
    equal(code, 0, out + err)
    for node in cluster.all_nodes():
        wait_until(lambda node=node: probe(cluster, node, f"/{name}") == 200, 20, name)


def probe(cluster, node, rest=""):
    return http_get(cluster.http(node), f"/readyz{rest}")[0]


@case("shards that are down everywhere fail their keyspace's probe, and no node's")
def shards_down():
    with Serve(3, options=["--shards", "2"]) as cluster:
        cluster.start_all()
        create(cluster, "one", "--rf", 1)
        create(cluster, "two", "--rf", 2)
        create(cluster, "copy", "--rf", 1, "--engine", "leaderless")
        create(cluster, "all", "--rf", 3, "--engine", "leaderless", "--level", "all")
        code, out, _ = quorate(cluster, 1, "doctor")
        contains(out, "keyspace one has one replica in a cluster of 3 nodes")
        expect("Nothing is wrong" not in out and "keyspace two has one" not in out, out)
        cluster.processes[3].kill()
        wait_until(lambda: cluster.status(1)["verdict"].startswith("2/3"), 20, "node 3 is missed")
        for node in (1, 2):
            wait_until(lambda n=node: probe(cluster, n) == probe(cluster, n, "/default") == 200,
                       20, f"node {node} knows the new leaders")
        equal([probe(cluster, 2, rest) for rest in ("?level=local", "/default", "/none")],
              [200, 200, 404])
        equal([probe(cluster, 1, f"/{name}") for name in ("one", "two", "copy", "all")], [503] * 4)
        equal([probe(cluster, 1, f"/{name}?level=local") for name in ("one", "all")], [503, 200])

        status, doctor = quorate(cluster, 1, "status")[1], quorate(cluster, 1, "doctor")[1]
        metrics = http_get(cluster.http(1), "/metrics")[2]
        for name, count in (("one", 1), ("two", 2), ("copy", 1), ("all", 3)):
            contains(status, f"keyspace {name}: {count} of 3 shards unavailable")
            contains(doctor, f"{count} of 3 shards of keyspace {name} have too few")
            contains(metrics, f'unavailable_shards{{keyspace="{name}"}} {count}')
        contains(metrics, 'unavailable_shards{keyspace="default"} 0')
        expect("every shard has a leader" not in status, status)

        cluster.processes[2].kill()
        wait_until(lambda: probe(cluster, 1) == 503, 20, "a node without a majority is not ready")
        cluster.start(2)
        cluster.wait_ready([1, 2])


@case("a replacement becomes ready although a shard was lost with its predecessor")
def lost_shard():
    with Serve(3, options=OPTIONS) as cluster:
        cluster.start_all()
        create(cluster, "one", "--rf", 1)
        wipe(cluster, 3)
        cluster.wait_ready()
        wait_until(lambda: [probe(cluster, 3, rest) for rest in ("/default", "/one")] == [200, 503],
                   20, "only the keyspace with one replica is unavailable")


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
