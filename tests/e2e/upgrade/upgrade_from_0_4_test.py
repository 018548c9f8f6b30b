#!/usr/bin/env python3
# takes: 30 s
# time limit: 1200 s
"""A rolling upgrade from release 0.4.0 under load, with a running archiver."""
import e2e_path  # noqa: F401
from harness import case, equal, main, resp, wait_until
from helpers import released, released_0_4
from helpers.archiver import Archiver, url_of
from helpers.upgrade_cluster import (cluster, expect_directory_refused, expect_nothing_lost,
                                     finalize, restorable_point, roll_back_and_upgrade_all,
                                     start_released_cluster, upgrade_archiver, upgrade_half,
                                     wait_for_shards)
from helpers.upgrade_load import Load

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
        upgrade_half(load, 4)
        roll_back_and_upgrade_all(load, 4, released_0_4)
        expect_gated(2, is_refused=True)
        before = restorable_point(archiver, load)
        archiver.restore(before[0], "--verify-only")

        upgrade_archiver(archiver)
        finalize(load)
        expect_gated(2, is_refused=False)
        after = restorable_point(archiver, load)
    expect_nothing_lost(load, released_0_4, archiver, before, after)
    equal(resp(cluster.resp(4), "EVAL", "return redis.call('ECHO', 0.1)", 0), b"0.1")


@case("0.4.0 refuses to open a finalized directory")
def old_program_on_finalized_directory():
    expect_directory_refused()


if __name__ == "__main__":
    main()
