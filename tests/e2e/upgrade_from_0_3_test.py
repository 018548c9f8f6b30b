#!/usr/bin/env python3
# takes: 15 s
# time limit: 1200 s
"""A rolling upgrade from release 0.3.0 under load, its rollback, and finalizing."""
import signal

import released
import released_0_3
from harness import case, contains, equal, expect, main
from upgrade_cluster import (NODES, cluster, expect_refusal, expect_same_replicas, quorate, replace,
                             start_released_cluster, wait_announced, wait_finalized)
from upgrade_load import Load

cluster.release = "0.3.0"


@case("under load: upgrading from 0.3.0, a rollback, upgrading again and finalizing lose nothing")
def rolling_upgrade():
    start_released_cluster()
    released_0_3.fill(cluster.resp(1), released.GENERATIONS[0])
    with Load(cluster) as load:
        load.wait_served()
        for node in (1, 2):
            replace(load, node, cluster.start)
        wait_announced(cluster, 1, [4, 4, 3, 3])
        expect_refusal(1, [3, 4])
        code, out, err = quorate(cluster, 1, "member", "may-stop", 3, "--wait-s", 30)
        equal(code, 0, out + err)
        contains(err, "node 4 runs an older release")
        contains(quorate(cluster, 4, "member", "may-stop", 3)[2], "ask an upgraded one")
        released_0_3.fill(cluster.resp(1), released.GENERATIONS[1])
        # After a kill, the released program replays the log that the current one wrote.
        replace(load, 1, cluster.start_released, signal.SIGKILL)
        equal(cluster.data_version(1), "quorate-data 3")
        load.check(1)
        released_0_3.check(cluster.resp(1))
        for node in (1, 3, 4):
            replace(load, node, cluster.start)
        wait_announced(cluster, 2, [4, 4, 4, 4])
        contains(quorate(cluster, 2, "upgrade", "finalize")[1], "finalized at version 4")
        wait_finalized(cluster, NODES)
        load.wait_served()
        load.check_new_commands(3)
    for node in NODES:
        load.check(node)
        expect_same_replicas(node)
    released_0_3.check(cluster.resp(3))


@case("0.3.0 refuses to open a directory of version 4")
def old_program_on_finalized_directory():
    cluster.processes[2].stop()
    process = cluster.start_released(2)
    expect(process.wait() != 0)
    contains(process.stderr(), "has format version 'quorate-data 4'")


if __name__ == "__main__":
    main()
