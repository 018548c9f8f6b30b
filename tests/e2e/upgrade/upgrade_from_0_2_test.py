#!/usr/bin/env python3
# takes: 15 s
# time limit: 1200 s
# long only: `make test-all` builds no release before 0.3.0
"""A rolling upgrade from release 0.2.0 under load, its rollback, and finalizing.

The cases build on each other. The released program comes from scripts/build_released.sh.
"""
import signal

import e2e_path  # noqa: F401
from harness import case, contains, equal, expect, main, resp, settled
from helpers import released, released_0_2
from helpers.released import NEWEST
from helpers.upgrade_cluster import (NODES, cluster, expect_refusal, expect_same_replicas, metric,
                                     quorate, replace, start_released_cluster, versions,
                                     wait_announced, wait_finalized)
from helpers.upgrade_load import Load

cluster.release = "0.2.0"
EXPIRE_FIELD = ("HPEXPIRE", "expiring", "100", "FIELDS", "1", "a")
LOAD = ("FUNCTION", "LOAD", "REPLACE",
        "#!lua name=a\nredis.register_function('f', function() return 1 end)")


@case("under load: upgrading from 0.2.0, a rollback, upgrading again and finalizing lose nothing")
def rolling_upgrade():
    start_released_cluster()
    released_0_2.fill(cluster.resp(1), "flushed")
    with Load(cluster) as load:
        load.wait_served()
        for node in (1, 2):
            replace(load, node, cluster.start)
        wait_announced(cluster, 1, [NEWEST, NEWEST, 2, 2])
        expect_refusal(1, [3, 4])
        settled(cluster.resp(1), "HSET", "expiring", "a", "1", "b", "2")
        contains(str(resp(cluster.resp(1), *EXPIRE_FIELD)), "needs cluster version 3")
        for words in (LOAD, ("FCALL", "f", "0"), ("MOVE", "expiring", "2")):
            contains(str(resp(cluster.resp(1), *words)), "cluster version 3")
        equal([resp(cluster.resp(1), "FUNCTION", word) for word in ("FLUSH", "LIST")], ["OK", []])
        released_0_2.fill(cluster.resp(1), "logged")
        # After a kill, the released program replays the log that the current one wrote.
        replace(load, 1, cluster.start_released, signal.SIGKILL)
        equal(cluster.data_version(1), "quorate-data 2")
        load.check(1)
        released_0_2.check(cluster.resp(1))
        for node in (1, 3, 4):
            replace(load, node, cluster.start)
        wait_announced(cluster, 2, [NEWEST] * 4)
        code, output, errors = quorate(cluster, 2, "upgrade", "finalize")
        equal(code, 0, errors)
        contains(output, f"finalized at version {NEWEST}")
        wait_finalized(cluster, NODES)
        equal(settled(cluster.resp(3), *EXPIRE_FIELD), [1])
        equal(settled(cluster.resp(3), *LOAD), b"a")
        equal(settled(cluster.resp(4), "FCALL", "f", "0"), 1)
        load.wait_served()
        load.check_new_commands(3)
    for node in NODES:
        load.check(node)
        expect_same_replicas(node)
        equal(metric(node, "quorate_cluster_version"), NEWEST)
    released_0_2.check(cluster.resp(3))


@case("0.2.0 refuses to open a finalized directory")
def old_program_on_finalized_directory():
    cluster.processes[2].stop()
    process = cluster.start_released(2)
    expect(process.wait() != 0)
    contains(process.stderr(), f"has format version 'quorate-data {NEWEST}'")
    for process in cluster.processes.values():
        process.kill()


@case("founders of 0.2.0 and of this release form one cluster, which can be finalized")
def mixed_founders():
    with released.Mixed(3, ["--shards", "1"]) as server:
        server.release = cluster.release
        server.start(1)
        server.start(2)
        server.start_released(3)
        server.wait_ready()
        equal([versions(server, node)["cluster_version"] for node in (1, 2, 3)], [1, 1, 1])
        server.processes[3].stop()
        server.start(3)
        wait_announced(server, 1, [NEWEST] * 3)
        equal(quorate(server, 1, "upgrade", "finalize")[0], 0)
        wait_finalized(server, [1, 2, 3])


if __name__ == "__main__":
    main()
