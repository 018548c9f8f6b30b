#!/usr/bin/python3
# takes: 40 s
# time limit: 600 s
"""Keyspaces get the replicas that their users wanted as soon as there are nodes for them."""
import json
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, case, contains, equal, expect, http_get, main,
                     new_directory, run)
from helpers.doctor import expect_nothing_wrong
from helpers.growing import Growing


@case("keyspaces of every origin survive the first node's disk, once two nodes are added")
def every_origin():
    with Growing(3) as cluster:
        cluster.found()
        cluster.tool("keyspace", "create", "plain", "--shards", 2, "--number", 1)
        contains(cluster.tool("keyspace", "create", "three", "--shards", 1, "--number", 2,
                              "--rf", 3), "three has 1 of 3")
        equal(cluster.post("keyspaces", name="loose", engine="leaderless", level="quorum",
                           shards=2, number=3)[0], 200)
        cluster.tool("keyspace", "create", "cache", "--shards", 1, "--rf", 1)
        cluster.fill(range(5))
        names = ("default", "plain", "three", "loose", "db4")
        equal(cluster.factors(), {**dict.fromkeys(names, (1, 3)), "cache": (1, 1)})
        contains(cluster.tool("status"), "new nodes will get more replicas: default has 1 of 3, ")
        expect_nothing_wrong(run([QUORATE, "doctor", "-o", "json", "--http",
                                  f"127.0.0.1:{cluster.http(1)}"])[1])
        expect(b"\nquorate_shards_degraded 0\n" in http_get(cluster.http(1), "/metrics")[2])

        written = []
        is_done = threading.Event()

        def write():
            with Resp(cluster.resp(1)) as client:
                client.ok("SELECT", 3)
                while not is_done.wait(0.005):
                    key = f"meanwhile{len(written)}"
                    if not isinstance(client.command("SET", key, "v"), Error):
                        written.append(key)
        writer = threading.Thread(target=write)
        writer.start()
        try:
            cluster.add(2, 3)
        finally:
            is_done.set()
            writer.join(60)
        equal(cluster.factors(), {**dict.fromkeys(names, (3, 3)), "cache": (1, 1)})
        expect("new nodes" not in cluster.tool("status"))
        contains(cluster.tool("member", "drain", 3, code=1), "keeps 3 replicas")
        cluster.lose(1)
        cluster.expect_filled(2, range(5))
        with Resp(cluster.resp(3)) as client:
            client.ok("SELECT", 3)
            equal(client.ok("EXISTS", *written), len(written))


@case("a cluster moves from one node to another, and still wants three replicas")
def moves():
    with Growing(2) as cluster:
        cluster.found()
        cluster.fill([0])
        expect("lacks_nodes" not in str(cluster.status(1)["findings"]))
        cluster.add(2)
        equal(cluster.factors(), {"default": (2, 3)})
        findings = cluster.status(1)["findings"]
        expect({"code": "lacks_nodes", "severity": "warning", "title": "Too few nodes",
                "text": "keyspace default has 2 of 3 replicas: add nodes"} in findings, findings)
        cluster.tool("member", "remove", 1, node=2)
        equal(cluster.factors(2), {"default": (1, 3)})
        cluster.expect_filled(2, [0])


@case("a backup keeps what was wanted, through a restore into a smaller cluster")
def restores():
    backup = new_directory() / "backup"
    with Growing(1) as source:
        source.found()
        equal(source.post("keyspaces", name="wide", shards=1, number=1, rf_wanted=5)[0], 200)
        source.tool("keyspace", "create", "cache", "--shards", 1, "--rf", 1)
        source.fill([0, 1])
        source.tool("backup", backup)
    with Growing(3) as target:
        target.found(replication=1)
        target.add(2)
        target.tool("restore", backup)
        equal(target.factors(), {"default": (2, 3), "wide": (2, 5), "cache": (1, 1)})
        target.add(3)
        equal(target.factors(), {"default": (3, 3), "wide": (3, 5), "cache": (1, 1)})
        target.lose(1)
        target.expect_filled(3, [0, 1])


@case("a keyspace that is created after a recovery gets its replicas when the nodes are back")
def recovers():
    with Growing(5) as cluster:
        cluster.found()
        cluster.add(2, 3)
        for node in (1, 2, 3):
            cluster.processes[node].kill()
        cluster.recover_alone(1)
        cluster.found()
        cluster.tool("keyspace", "create", "later", "--shards", 1)
        cluster.fill([0, 1])
        cluster.members = [1]
        cluster.add(4, 5)
        equal(cluster.factors(), dict.fromkeys(("default", "later", "db1"), (3, 3)))


@case("requests for replicas that cannot be met are refused")
def refusals():
    with Growing(1) as cluster:
        cluster.found()
        contains(cluster.tool("keyspace", "create", "wide", "--rf", 5, code=1),
                 "the cluster has 1 that may hold data: add nodes, or ask for --rf 3")
        for fields in ({"rf_wanted": 0}, {"rf_wanted": 8}, {"rf_wanted": "all"},
                       {"rf_wanted": 3, "rf": 1}):
            status, body = cluster.post("keyspaces", name="wide", **fields)
            equal((status, json.loads(body)["detail"]), (400, "rf_wanted"))
        for names in ("default", [1], [""], ["a b"], ["nosuch"]):
            equal(cluster.post("upgrade/finalize", keep_rf=names)[0], 400, str(names))


main()
