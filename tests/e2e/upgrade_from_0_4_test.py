#!/usr/bin/env python3
# takes: 30 s
# time limit: 1200 s
"""A rolling upgrade from release 0.4.0 under load, with a running archiver."""
import signal

import released
import released_0_4
from archiver import Archiver, url_of
from harness import QUORATE, case, contains, equal, expect, main, resp, wait_until
from released import NEWEST
from upgrade_cluster import (NODES, cluster, expect_refusal, expect_restored, expect_same_replicas,
                             quorate, replace, restorable_point, start_released_cluster,
                             wait_announced, wait_finalized, wait_for_shards)
from upgrade_load import Load

cluster.release = "0.4.0"


def expect_gated(node, is_refused):
    """Commands, options and limits of cluster version 5, sent alone and from a script."""
    script = "EVAL", "return redis.call(unpack(ARGV))", 1, "{new}"
    for line, error in (("XDELEX {new}s IDS 1 1", "version 5"),
                        ("XTRIM {new}s MAXLEN 0 ACKED", "version 5"),
                        ("SETBIT {new}b 4294967295 1", "TOOBIG")):
        for prefix in (), script:
            def is_as_expected():
                reply = resp(cluster.resp(node), *prefix, *line.split())
                return error in str(reply) if is_refused else isinstance(reply, (int, list))
            wait_until(is_as_expected, 60, line)


@case("upgrading from 0.4.0, a rollback and finalizing lose nothing, in the cluster or its archive")
def rolling_upgrade():
    start_released_cluster()
    archiver = Archiver(url_of(cluster))
    archiver.program = released.program(cluster.release)
    for words in released_0_4.SETUP:
        archiver.quorate(*words)
    wait_for_shards(released_0_4.DATABASE)
    released_0_4.fill(cluster.resp(1), released.GENERATIONS[0])
    with archiver, Load(cluster) as load:
        load.wait_served()
        for node in (1, 2):
            replace(load, node, cluster.start)
        wait_announced(cluster, 1, [NEWEST, NEWEST, 4, 4])
        expect_refusal(1, [3, 4])
        wait_for_shards(released_0_4.DATABASE)
        released_0_4.fill(cluster.resp(1), released.GENERATIONS[1])
        # After a kill, the released program replays the log that the current one wrote.
        replace(load, 1, cluster.start_released, signal.SIGKILL)
        equal(cluster.data_version(1), "quorate-data 4")
        load.check(1)
        wait_for_shards(released_0_4.DATABASE)
        released_0_4.check(cluster.resp(1))
        for node in (1, 3, 4):
            replace(load, node, cluster.start)
        wait_announced(cluster, 2, [NEWEST] * 4)
        expect_gated(2, is_refused=True)
        before = restorable_point(archiver, load)
        archiver.restore(before[0], "--verify-only")

        archiver.stop()
        archiver.program = QUORATE
        archiver.start()
        contains(quorate(cluster, 2, "upgrade", "finalize")[1], f"finalized at version {NEWEST}")
        wait_finalized(cluster, NODES)
        load.wait_served()
        load.check_new_commands(3)
        expect_gated(2, is_refused=False)
        after = restorable_point(archiver, load)
    for node in NODES:
        load.check(node)
        expect_same_replicas(node)
    released_0_4.check(cluster.resp(3))
    equal(resp(cluster.resp(4), "EVAL", "return redis.call('ECHO', 0.1)", 0), b"0.1")
    equal(archiver.listing()["gaps"], [])
    archiver.backup("--verify")
    expect_restored(archiver, "before", *before)
    expect_restored(archiver, "after", *after)


@case("0.4.0 refuses to open a finalized directory")
def old_program_on_finalized_directory():
    cluster.processes[2].stop()
    process = cluster.start_released(2)
    expect(process.wait() != 0)
    contains(process.stderr(), f"has format version 'quorate-data {NEWEST}'")


if __name__ == "__main__":
    main()
