#!/usr/bin/python3
# takes: 25 s
# time limit: 900 s
"""The dialects' clusters that earlier releases left behind open whole.

tests/fixtures/make_dialects.py made them. They need their old ports, so the test runs in a network
namespace of its own.
"""
import functools
import os
import shutil
import sys
import threading

import ring_servers
from harness import Skip, case, equal, main, run
from helpers import old_clusters
from helpers.old_clusters import cluster_map, wait_for
from helpers.settling import is_settled
from stored_dialects import DIALECTS

INSIDE = "OLD_CLUSTERS_HAVE_A_NETWORK"
generating = threading.Lock()
generate_once = functools.cache(ring_servers.generate)


def enter_own_network():
    """Starts this program anew in the namespace, if the machine allows one."""
    unshare = ["unshare", "--net", *(["--map-root-user"] if os.geteuid() != 0 else [])]
    if INSIDE not in os.environ and run([*unshare, "true"])[0] == 0:
        os.execvpe("unshare", [*unshare, "sh", "-c", 'ip link set lo up && exec "$@"', "sh",
                               sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})


def wait_settled(cluster):
    wait_for(lambda: is_settled([*map(cluster.http, cluster.nodes)]), "it settles")


def expect_values(cluster, values, nodes):
    for node in nodes:
        equal({key: cluster.get(node, key) for key in values}, values, f"at node {node}")


def expect_placement_by_modulo(cluster, values):
    """It lasts through a view change."""
    def placement():
        return [one["placement"] for one in cluster_map(cluster, 0)["keyspaces"]
                if one["name"] == "partitioned"]
    equal(placement(), ["mod"])
    cluster.form(0, "PUT", "/kvs/view_update", type="remove", ip_port=cluster.address(1))
    equal([cluster.ask(0, "GET", f"/kvs/get_partition_members?partition_id={number}")
           ["partition_members"] for number in (0, 1)],
          [[cluster.address(0)], [cluster.address(2)]])
    equal(placement(), ["mod"])
    expect_values(cluster, values, (0, 2))


def opens_whole(release, name, is_killed):
    if INSIDE not in os.environ:
        raise Skip("this machine allows no network namespace")
    if name == "ring":
        with generating:
            generate_once()
    with DIALECTS[name](release, name, options=old_clusters.OPTIONS) as cluster:
        facts = old_clusters.unpack(release, name, cluster.directory)
        values, cluster.past = dict(facts["values"]), facts["past"]
        old_clusters.start_and_upgrade(cluster, cluster.launch, cluster.nodes, is_killed)
        expect_values(cluster, values, cluster.nodes[::-1])
        wait_settled(cluster)
        equal([[key, cluster.group_of(key)] for key, _ in facts["groups"]], facts["groups"])
        for node, key in zip(cluster.nodes, list(values)):
            values[key] = f"new{node}"
            cluster.put(node, key, values[key])
        old_clusters.expect_no_divergence(cluster.processes.values())

        cluster.kill_all()
        cluster.start_all()
        wait_settled(cluster)
        expect_values(cluster, values, cluster.nodes)
        if name == "partitioned-k1":
            expect_placement_by_modulo(cluster, values)
        else:
            old_clusters.expect_same_rows(cluster, cluster.nodes, wait_settled)


old_clusters.add_cases({
    "sharded": "keys stay in their shards, and old causal metadata is valid",
    "partitioned": "keys stay in their partitions, and an old causal payload is valid",
    "partitioned-k1": "placement by modulo lasts through a view change",
    "raft-keys": "every node has every key",
    "ring": "every server has every key",
    "replicas": "a failed node recovers, and every key is there",
    "replicas-hashed": "every key is there, with its two replicas"},
    opens_whole, killed_in_short_run={("0.3.0", "sharded")})


def add_case_of_empty_nodes(release):
    @case(f"{release} sharded: if most voters restart empty, the others rebuild the map and open")
    def rebuilds():
        if INSIDE not in os.environ:
            raise Skip("this machine allows no network namespace")
        with DIALECTS["sharded"](release, "sharded", options=old_clusters.OPTIONS) as cluster:
            facts = old_clusters.unpack(release, "sharded", cluster.directory)
            for node in (1, 2):
                shutil.rmtree(cluster.data_directory(node))
            old_clusters.start_and_upgrade(cluster, cluster.launch, (0, 3))
            wait_settled(cluster)
            # Node 3 has missed the later writes.
            expect_values(cluster, {key: value for key, value in facts["values"]
                                    if str(value).startswith("first")}, cluster.nodes)


add_case_of_empty_nodes("0.1.0")
add_case_of_empty_nodes("0.6.0")

if __name__ == "__main__":
    enter_own_network()
    main()
