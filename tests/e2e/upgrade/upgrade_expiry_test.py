#!/usr/bin/env python3
# takes: 45 s
# time limit: 1200 s
# long only: expiry_replay_test.c covers the current program in the short run
"""Replicas of the previous release and of this one purge the same keys at the same entries."""
import signal
import time

import e2e_path  # noqa: F401
from harness import Resp, case, equal, http_get, main, note, wait_until
from helpers import released
from helpers.storage_work import LIMIT_S, Node

KEYS = 12000
OPTIONS = ["--shards", 1, "--replication", 3, "--checksum-every-ms", 20, "--table-memory", "1M",
           "--request-timeout-ms", 60000]


def metric(serve, node, name):
    page = http_get(serve.http(node), "/metrics", limit_s=LIMIT_S)[2].decode()
    return float(page.split(f"\nquorate_{name} ")[1].split()[0])


def total(serve, name):
    return sum(metric(serve, node, name) for node in serve.all_nodes())


def expire_keys(serve, client):
    """Half of the keys have one deadline. Writes purge a few keys each, and ticks the rest."""
    node = Node(serve, client)
    node.send(("SET", f"k{i}", i) for i in range(KEYS))
    due_ms = int(time.time() * 1000) + 1500
    node.send(("PEXPIREAT", f"k{i}", due_ms + (i % 1000 if i % 2 else 300)) for i in range(KEYS))

    def are_purged():
        node.send(("SET", "other", i) for i in range(20))
        return client.ok("DBSIZE") == 1
    wait_until(are_purged, LIMIT_S, "all keys have expired")
    begun = total(serve, "checksums_total")
    wait_until(lambda: are_purged() and total(serve, "checksums_total") >= begun + 3, LIMIT_S,
               "the replicas have compared their states")


@case("replicas of both releases agree while many keys expire, also after a replay")
def mixed_replicas():
    with released.Mixed(3, OPTIONS) as serve:
        serve.start_all_released()
        # After each kill, the other program replays the log.
        for node, start in (2, serve.start), (3, serve.start), (2, serve.start_released):
            serve.processes[node].stop(signal.SIGKILL)
            start(node)
            serve.wait_ready()
            with Resp(serve.resp(1), limit_s=LIMIT_S) as client:
                expire_keys(serve, client)
            note(f"{total(serve, 'checksums_total'):.0f} comparisons")
            equal(total(serve, "fences_total"), 0)


if __name__ == "__main__":
    main()
