#!/usr/bin/env python3
# takes: 50 s
# time limit: 900 s
"""Clusters that earlier releases left in the middle of their work open whole, on other ports.

tests/fixtures/make_clusters.py made them, and noted what their clients had been told.
"""
import re

import e2e_path  # noqa: F401
from harness import Serve, equal, expect, http_get, main
from helpers import old_clusters
from helpers.old_clusters import wait_for
from helpers.old_facts import ask, read_all
from helpers.settling import is_settled


def metric(cluster, node, name):
    page = http_get(cluster.http(node), "/metrics")[2].decode()
    return int(re.search(rf"\n{name} (\d+)", page)[1])


def wait_at_rest(cluster):
    """Reshards and conversions have ended, and hints are delivered."""
    nodes = cluster.all_nodes()
    wait_for(lambda: is_settled([*map(cluster.http, nodes)]), "the cluster settles")
    for name in ("quorate_hints", "quorate_converting_shards"):
        wait_for(lambda: not any(metric(cluster, node, name) for node in nodes), f"{name} is 0")


def expect_no_lock(port, facts):
    accounts = facts["balances"]
    replies = ask(port, 0, [("MULTI",), *(("INCRBY", one, 0) for one in accounts), ("EXEC",)])
    equal(sum(replies[-1]), sum(accounts.values()), "the sum of the balances")


def wait_for_checksums(cluster):
    def total(name):
        return sum(metric(cluster, node, name) for node in cluster.all_nodes())
    before = total("quorate_checksums_total")
    ask(cluster.resp(1), 0, [("SET", "compared", 1), ("DEL", "compared")])
    wait_for(lambda: total("quorate_checksums_total") > before
             and total("quorate_checksums_pending") == 0, "checksums are compared")
    old_clusters.expect_no_divergence(cluster.processes.values())


def opens_whole(release, name, is_killed):
    with Serve(3, old_clusters.OPTIONS + old_clusters.HINTS * (name == "hints")) as cluster:
        facts = old_clusters.unpack(release, name, cluster.directory)
        old_clusters.upgrade(cluster, is_killed)
        wait_at_rest(cluster)
        found = read_all(cluster.resp(1), facts)
        expect_no_lock(cluster.resp(2), facts)
        wait_for_checksums(cluster)

        for process in cluster.processes.values():
            process.kill()
        cluster.start_all()
        wait_at_rest(cluster)
        for node in (2, 3):
            again = read_all(cluster.resp(node), facts)
            equal([read for read in found if again[read] != found[read]], [], "changed replies")
        shards = old_clusters.cluster_map(cluster, 1)["shards"]
        resharded = {"reshard": "default", "leaderless-reshard": "carts"}.get(name)
        expect(not resharded or [one["keyspace"] for one in shards].count(resharded) == 3, shards)
        for node in cluster.all_nodes():
            equal(list(cluster.data_directory(node).glob("snapshots/*")), [], "staged files")
        old_clusters.expect_same_rows(cluster, cluster.all_nodes(), wait_at_rest)


old_clusters.add_cases({
    "locks": "transfers across shards end whole, and no lock remains",
    "reshard": "a reshard that has moved some keys finishes",
    "leaderless-reshard": "a reshard whose new shards have some keys finishes",
    "hints": "a leaderless replica gets the writes that it missed",
    "snapshot-incoming": "a follower with the start of a snapshot catches up",
    "snapshot-install": "a follower with a staged snapshot catches up",
    "snapshot-progress": "a follower with some parts of a snapshot catches up",
    "snapshot-ingest": "a follower with all parts of a snapshot catches up",
    "transfer": "a leaderless replica with a part of a state transfer catches up"},
    opens_whole, killed_in_short_run={("0.1.0", "reshard"), ("0.3.0", "locks")})

if __name__ == "__main__":
    main()
