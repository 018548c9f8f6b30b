#!/usr/bin/env python3
# takes: 30 s
# time limit: 1200 s
"""A rolling upgrade from release 0.5.0 under load, with a running archiver."""
import signal

import released
import released_0_5
from archiver import Archiver, url_of
from harness import QUORATE, case, contains, equal, expect, main, new_directory
from migration_tools import new_cluster, tool
from released import NEWEST
from upgrade_cluster import (NODES, cluster, expect_refusal, expect_restored, expect_same_replicas,
                             quorate, replace, restorable_point, start_released_cluster,
                             wait_announced, wait_finalized, wait_for_shards)
from upgrade_load import Cache, Load

cluster.release = "0.5.0"
VERSION = 5


def expect_cache_not_restored(archiver):
    """Before the upgrade is finalized, a backup with an eviction policy is refused."""
    directory = new_directory() / "backup"
    with new_cluster() as newer:
        tool(newer, "keyspace", "alter", 0, "--quota", "1M", "--eviction", "allkeys-lru")
        tool(newer, "backup", directory)
    contains(archiver.quorate("restore", directory, "--keyspace", "default", "--as", "early",
                              code=1), "needs cluster version 6")


@case("upgrading from 0.5.0, a rollback and finalizing lose nothing, in the cluster or its archive")
def rolling_upgrade():
    start_released_cluster()
    archiver = Archiver(url_of(cluster))
    archiver.program = released.program(cluster.release)
    archiver.quorate(*released_0_5.KEYSPACE)
    wait_for_shards(released_0_5.DATABASE)
    released_0_5.fill(cluster.resp(1), released.GENERATIONS[0])
    cache = Cache(cluster)
    archiver.quorate(*Cache.CREATE)
    cache.fill(1)
    with archiver, Load(cluster) as load:
        load.wait_served()
        for node in (1, 2):
            replace(load, node, cluster.start)
        wait_announced(cluster, 1, [NEWEST, NEWEST, VERSION, VERSION])
        expect_refusal(1, [3, 4])
        contains(quorate(cluster, 1, *Cache.SET_POLICY)[2], "quorate upgrade finalize")
        cache.fill(1)
        wait_for_shards(released_0_5.DATABASE)
        released_0_5.fill(cluster.resp(1), released.GENERATIONS[1])
        # After a kill, the released program replays the log that the current one wrote.
        replace(load, 1, cluster.start_released, signal.SIGKILL)
        equal(cluster.data_version(1), f"quorate-data {VERSION}")
        load.check(1)
        wait_for_shards(released_0_5.DATABASE)
        released_0_5.check(cluster.resp(1))
        for node in (1, 3, 4):
            replace(load, node, cluster.start)
        wait_announced(cluster, 2, [NEWEST] * 4)
        before = restorable_point(archiver, load)

        archiver.stop()
        archiver.program = QUORATE
        archiver.start()
        expect_cache_not_restored(archiver)
        equal(cache.key_count(2), cache.count)
        contains(quorate(cluster, 2, "upgrade", "finalize")[1], f"finalized at version {NEWEST}")
        wait_finalized(cluster, NODES)
        load.wait_served()
        load.check_new_commands(3)
        archiver.quorate(*Cache.SET_POLICY)
        cache.wait_within_quota(4)
        cache.fill(3)
        cache.wait_within_quota(4)
        after = restorable_point(archiver, load)
    for node in NODES:
        load.check(node)
        expect_same_replicas(node)
    released_0_5.check(cluster.resp(3))
    equal(archiver.listing()["gaps"], [])
    archiver.backup("--verify")
    expect_restored(archiver, "before", *before)
    expect_restored(archiver, "after", *after)


@case("0.5.0 refuses a finalized directory")
def old_program_on_finalized_directory():
    cluster.processes[2].stop()
    process = cluster.start_released(2)
    expect(process.wait() != 0)
    contains(process.stderr(), f"has format version 'quorate-data {NEWEST}'")


if __name__ == "__main__":
    main()
