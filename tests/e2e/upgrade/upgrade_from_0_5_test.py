#!/usr/bin/env python3
# takes: 30 s
# time limit: 1200 s
"""A rolling upgrade from release 0.5.0 under load, with a running archiver."""
import e2e_path  # noqa: F401
from harness import case, contains, equal, main, new_directory
from helpers import released, released_0_5
from helpers.archiver import Archiver, url_of
from helpers.migration_tools import new_cluster, tool
from helpers.upgrade_cluster import (cluster, expect_directory_refused, expect_nothing_lost,
                                     finalize, quorate, restorable_point, roll_back_and_upgrade_all,
                                     start_released_cluster, upgrade_archiver, upgrade_half,
                                     wait_for_shards)
from helpers.upgrade_load import Cache, Load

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
        upgrade_half(load, VERSION)
        contains(quorate(cluster, 1, *Cache.SET_POLICY)[2], "quorate upgrade finalize")
        cache.fill(1)
        roll_back_and_upgrade_all(load, VERSION, released_0_5)
        before = restorable_point(archiver, load)

        upgrade_archiver(archiver)
        expect_cache_not_restored(archiver)
        equal(cache.key_count(2), cache.count)
        finalize(load)
        archiver.quorate(*Cache.SET_POLICY)
        cache.wait_within_quota(4)
        cache.fill(3)
        cache.wait_within_quota(4)
        after = restorable_point(archiver, load)
    expect_nothing_lost(load, released_0_5, archiver, before, after)


@case("0.5.0 refuses a finalized directory")
def old_program_on_finalized_directory():
    expect_directory_refused()


if __name__ == "__main__":
    main()
