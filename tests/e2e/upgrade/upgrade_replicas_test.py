#!/usr/bin/python3
# takes: 35 s
# time limit: 1500 s
"""Release 0.7.0 did not record how many replicas were wanted, so its keyspaces get three."""
import json

import e2e_path  # noqa: F401
from harness import case, contains, equal, expect, main, new_directory, wait_until
from helpers.growing import LIMIT_S, Growing
from helpers.settling import wait_settled


def restart(cluster, node, is_released):
    cluster.processes[node].stop()
    cluster.is_released = is_released
    cluster.launch(node)
    cluster.wait_ready([node])


def wait_supported(cluster):
    def is_supported():
        upgrade = json.loads(cluster.tool("upgrade", "status", "-o", "json"))
        return all(node["supported_version"] == upgrade["supported_version"]
                   for node in upgrade["nodes"])
    wait_until(is_supported, LIMIT_S, "all nodes support the new version")


@case("finalizing gives a grown cluster three replicas, except where the operator objects")
def grown():
    with Growing(3, is_released=True) as cluster:
        cluster.found()
        cluster.tool("keyspace", "create", "loose", "--engine", "leaderless", "--level", "quorum",
                     "--shards", 2, "--number", 1)
        cluster.tool("keyspace", "create", "cache", "--shards", 1)
        cluster.fill([0, 1])

        # Both releases apply the same commands to the map, and the older one replays them.
        restart(cluster, 1, is_released=False)
        cluster.fill([2])
        cluster.is_released = True
        cluster.add(2, 3)
        cluster.tool("keyspace", "create", "whole", "--shards", 1)
        before = {**dict.fromkeys(("default", "loose", "cache", "db2"), (1, None)),
                  "whole": (3, None)}
        restart(cluster, 1, is_released=True)
        wait_settled(cluster)
        for node in cluster.members:
            equal(cluster.factors(node), before)
        for node in cluster.members:
            restart(cluster, node, is_released=False)
        wait_supported(cluster)

        contains(cluster.tool("upgrade", "status"), "--keep-rf NAME")
        equal([line for line in cluster.tool("upgrade", "status", "-o", "plain").splitlines()
               if line.startswith("raises-rf")],
              [f"raises-rf\t{name}\t1" for name in ("default", "loose", "cache", "db2")])
        contains(cluster.tool("upgrade", "finalize", "--keep-rf", "cach", code=1),
                 "there is no keyspace cach, nothing was done")
        equal(cluster.factors(), before)
        cluster.tool("upgrade", "finalize", "--keep-rf", "cache")
        cluster.tool("upgrade", "finalize")
        expect("--keep-rf" not in cluster.tool("upgrade", "status"))
        equal(cluster.factors(), {**dict.fromkeys(before, (3, 3)), "cache": (1, 1)})
        wait_settled(cluster)
        cluster.lose(1)
        cluster.expect_filled(2, [0, 1, 2])


@case("release 0.7.0 opens the leaderless replicas that were added before finalizing")
def added_replicas():
    with Growing(3, is_released=True) as cluster:
        cluster.found()
        cluster.add(2, 3)
        cluster.tool("keyspace", "create", "loose", "--engine", "leaderless", "--level", "quorum",
                     "--shards", 3, "--rf", 1, "--number", 1)
        cluster.fill([1])
        for node in (1, 2):
            restart(cluster, node, is_released=False)
        cluster.tool("keyspace", "alter", "loose", "--rf", 3)
        wait_settled(cluster)
        cluster.fill([1])
        for node in (1, 2):
            restart(cluster, node, is_released=True)
        wait_settled(cluster)
        equal(cluster.factors()["loose"], (3, None))
        cluster.lose(3)
        cluster.expect_filled(1, [1])


@case("a single node and its backup get three replicas when they get the nodes")
def single():
    backup = new_directory() / "backup"
    with Growing(3, is_released=True) as cluster:
        cluster.found()
        cluster.fill([0, 1])
        cluster.tool("backup", backup)
        restart(cluster, 1, is_released=False)
        cluster.tool("upgrade", "finalize")
        equal(cluster.factors(), {"default": (1, 3), "db1": (1, 3)})
        cluster.add(2, 3)
        equal(cluster.factors(), {"default": (3, 3), "db1": (3, 3)})
    with Growing(3) as cluster:
        cluster.start_all()
        cluster.tool("restore", backup)
        equal(cluster.factors(), {"default": (3, 3), "db1": (3, 3)})


main()
