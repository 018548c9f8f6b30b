#!/usr/bin/env python3
# takes: 45 s
# time limit: 1200 s
"""A rolling upgrade from release 0.7.0 under load with a running archiver, and one of two sites
between a failover and the failback."""
import e2e_path  # noqa: F401
from harness import QUORATE, case, contains, equal, main, settled, wait_until
from helpers import released, released_0_7
from helpers.archiver import Archiver, url_of
from helpers.upgrade_cluster import (NODES, cluster, expect_directory_refused, expect_nothing_lost,
                                     finalize, metric, quorate, restorable_point,
                                     roll_back_and_upgrade_all, start_released_cluster,
                                     upgrade_archiver, upgrade_half, wait_finalized,
                                     wait_for_shards)
from helpers.upgrade_load import Load

cluster.release = "0.7.0"
VERSION = 7
EAST, WEST = (1, 2), (3, 4)


def count_unlogged_no_ops():
    for node in NODES:
        equal(settled(cluster.resp(node), "DEL", "absent"), 0)
    return sum(metric(node, "quorate_unlogged_writes_total") for node in NODES)


@case("upgrading from 0.7.0, a rollback and finalizing lose nothing, in the cluster or its archive")
def rolling_upgrade():
    start_released_cluster()
    archiver = Archiver(url_of(cluster))
    archiver.program = released.program(cluster.release)
    archiver.quorate(*released_0_7.KEYSPACE)
    wait_for_shards(released_0_7.DATABASE)
    released_0_7.fill(cluster.resp(1), released.GENERATIONS[0])
    with archiver, Load(cluster) as load:
        upgrade_half(load, VERSION)
        wait_until(count_unlogged_no_ops, 30, "requests that change nothing go unlogged")
        roll_back_and_upgrade_all(load, VERSION, released_0_7)
        before = restorable_point(archiver, load)

        upgrade_archiver(archiver)
        finalize(load)
        after = restorable_point(archiver, load)
    expect_nothing_lost(load, released_0_7, archiver, before, after)


@case("0.7.0 refuses a finalized directory")
def old_program_on_finalized_directory():
    expect_directory_refused()


class Sites(released.Mixed):
    release = cluster.release

    def command(self, node, **changes):
        return super().command(node, zone="east" if node in EAST else "west", **changes)

    def wait_for_tool(self, node, *words, program=QUORATE):
        wait_until(lambda: quorate(self, node, *words, program=program)[0] == 0, 60, str(words))

    def wait_for_the_rule(self, node):
        def holds():
            status = self.status(node)
            return status["may_fail"] == 1 and status["span_zones"][0]["in_force"]
        wait_until(holds, 120, "the rule is in force")


@case("a failover by 0.7.0 is failed back by the current program, which then fails over again")
def two_sites():
    with Sites(len(NODES), ["--shards", 2]) as sites:
        old = released.program(sites.release)
        for node in NODES:
            sites.start_released(node)
        sites.wait_ready()
        sites.wait_for_tool(3, "keyspace", "alter", "default", "--rf", 4, "--span-zones",
                            program=old)
        sites.wait_for_the_rule(3)
        equal(settled(sites.resp(1), "SET", "before", 1), "OK")
        for node in EAST:
            sites.processes[node].kill()
        contains(quorate(sites, 3, "recover", "zone", "east", program=old)[1],
                 "no acknowledged write is lost")
        equal(settled(sites.resp(3), "SET", "between", 2), "OK")

        for node in WEST:
            sites.processes[node].stop()
        sites.start_all()
        sites.wait_for_the_rule(3)
        sites.wait_for_tool(3, "upgrade", "finalize")
        wait_finalized(sites, NODES)
        sites.wait_for_the_rule(1)
        for node in WEST:
            sites.processes[node].kill()
        contains(quorate(sites, 1, "recover", "zone", "west")[1], "no acknowledged write is lost")
        equal(settled(sites.resp(1), "MGET", "before", "between"), [b"1", b"2"])


if __name__ == "__main__":
    main()
