#!/usr/bin/python3
"""16 -> 64 -> 16 shards and 3 -> 5 -> 3 nodes under load, while nodes are killed.

The number of shards changes while members come and go, and a thread kills any node with kill -9 and
starts it again, one at a time. Clients of all nodes write and read all the while.
"""
# time limit: 900 s
import json
import os
import random
import time

from chaos import Load, boottime_us, case, expect, harness, main, note, report_gaps, rounds, run
from members import FOUNDERS, Killer, Members, join, leave, wait_for, wait_placed

SHARDS = 16
MORE_SHARDS = 64



def shards_are(cluster, count):
    """By the newest map that a node knows."""
    found = [each for each in cluster.map().get("keyspaces", []) if each["name"] == "default"]
    return bool(found) and found[0]["shards"] == count and found[0]["reshard"] is None


def begin_reshard(cluster, count):
    """Asked at any node until one has taken it: the one that is asked may be killed meanwhile."""
    def is_taken():
        place = random.choice(sorted(cluster.running))
        code, _, err = run([harness.QUORATE, "reshard", "default", "--shards", count, "--detach",
                            "--http", f"127.0.0.1:{cluster.http(place)}"], limit_s=60)
        expect(code in (0, 1, 5), f"reshard: exit code {code}: {err}")
        return code == 0
    wait_for(cluster, min(cluster.running), f"a reshard to {count} begins", is_taken)


def finish_reshard(cluster, count, began):
    wait_for(cluster, min(cluster.running), f"{count} shards", lambda: shards_are(cluster, count))
    note(f"{count} shards: {time.monotonic() - began:.1f} s")


def handed_over(cluster):
    """By nodes that were not killed since: how much, and how long keys were on their way."""
    for place in sorted(cluster.running):
        stats = cluster.status(place)["handed_over"]
        pauses = {str(each["up_to_ms"]): each["count"] for each in stats["pauses"] if each["count"]}
        note(f"place {place}: {stats['bytes']} bytes in {stats['pieces']} pieces, longest pause "
             f"{stats['longest_pause_ms']} ms, {json.dumps(pauses)}")


@case("16 -> 64 -> 16 shards and 3 -> 5 -> 3 nodes with kill -9 lose no write and break no order")
def reshard():
    seed = int(os.environ.get("CHAOS_SEED", random.randrange(1 << 32)))
    note(f"seed {seed} (CHAOS_SEED); timing is the machine's")
    dice = random.Random(seed)
    with Members() as cluster:
        for place in FOUNDERS:
            cluster.begin(place, cluster=cluster.cluster())  # With SHARDS, as in all tests.
        cluster.wait_ready(FOUNDERS)
        load = Load(cluster.resp_ports(), clients=16)
        killer = Killer(cluster, dice)
        killer.start()
        faults = []
        try:
            for _ in range(rounds(1, 5)):
                for count, changes in ((MORE_SHARDS, join), (SHARDS, leave)):
                    faults.append(boottime_us())
                    began = time.monotonic()
                    begin_reshard(cluster, count)
                    for place in (4, 5):
                        changes(cluster, killer, place)
                    finish_reshard(cluster, count, began)
        finally:
            killer.rest()
        wait_placed(cluster, 3)
        cluster.wait_ready(sorted(cluster.running))
        handed_over(cluster)
        note(f"killed: {killer.killed}")
        report_gaps("reshards with kill -9", faults, load.stop())


main()
