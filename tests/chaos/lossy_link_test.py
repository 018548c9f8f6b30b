#!/usr/bin/python3
# takes: 20 s
# time limit: 900 s
"""A node loses a fifth of the packets that it sends to its peers."""
import json
import re

from chaos import case, contains, equal, expect, main, run, wait_until
from harness import QUORATE, STEADY_LEADERS
from helpers.limited_cluster import Client, LimitedCluster

LIMIT_S = 200
ROUND_TRIP_MS = 4
LOSSY = 1


def findings(cluster):
    """Those of the check `links`, by node."""
    out = run([QUORATE, "doctor", "-o", "json"], LIMIT_S, env=cluster.environment())[1]
    return {one["node"]: one for one in json.loads(out)["findings"] if one["check"] == "links"}


def metric(cluster, node, name, peer):
    page = cluster.get(node, "/metrics")[1]
    found = re.search(rf'^quorate_peer_{name}{{node="{peer}"}} (\S+)$', page, re.M)
    return float(found[1]) if found else 0


@case("the metrics show a link's round trip and losses, and the doctor names a lossy leader")
def lossy_leader():
    with LimitedCluster("raft", round_trip_ms=ROUND_TRIP_MS, options=STEADY_LEADERS) as cluster:
        cluster.cli("leader", "move", cluster.shards()[0]["id"], LOSSY)
        wait_until(lambda: metric(cluster, LOSSY, "round_trip_seconds", 2) >= ROUND_TRIP_MS / 1000,
                   LIMIT_S, "the round trip is measured")
        cluster.network.set_loss(LOSSY, 0.2)
        with Client(cluster, LOSSY) as client:
            def is_named():
                for _ in range(10):
                    client.command("SET", "key", "value")
                found = findings(cluster)
                return found.get(LOSSY, {}).get("result") == "wrong" and found
            found = wait_until(is_named, LIMIT_S, "the doctor names the leader")
        contains(found[LOSSY]["text"], f"quorate leader evict {LOSSY}")
        equal([node for node, one in found.items() if one["result"] == "wrong"], [LOSSY])
        for peer in (2, 3):
            expect(metric(cluster, LOSSY, "segments_total", peer) >
                   metric(cluster, LOSSY, "retransmitted_segments_total", peer) > 0)

        cluster.cli("leader", "evict", LOSSY, "--no-wait")
        wait_until(lambda: findings(cluster).get(LOSSY, {}).get("result") != "wrong", LIMIT_S,
                   "a node that does not lead is only noted")


main()
