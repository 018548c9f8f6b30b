#!/usr/bin/env python3
# takes: 25 s
# time limit: 1200 s
# long only: `make test-all` builds no release before 0.3.0
"""A rolling upgrade from release 0.1.0 under load, its rollback, and what finalizing changes.

The first cases build on each other. The released program comes from scripts/build_released.sh.
"""
import os
import shutil
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, case, contains, equal, expect, free_base_port, main,
                     new_directory, note, wait_until)
from helpers import released
from helpers.released import NEWEST
from helpers.upgrade_cluster import (NODES, SPARE, cluster, expect_refusal, expect_same_replicas,
                                     metric, quorate, replace, start_released_cluster, versions,
                                     wait_announced, wait_finalized)
from helpers.upgrade_load import Load

ROUNDS = 5 if os.environ.get("QUORATE_LONG") == "1" else 1


def upgrade_and_roll_back(load):
    for node in (1, 2):
        replace(load, node, cluster.start)
    wait_announced(cluster, 1, [NEWEST, NEWEST, None, None])
    expect_refusal(1, [3, 4])
    contains(quorate(cluster, 1, "status")[1], "not finalized")
    contains(quorate(cluster, 1, "keyspace", "alter", "default", "--order", "full")[2],
             "upgrade finalize")
    contains(quorate(cluster, 1, "doctor")[1], "quorate upgrade")
    equal(metric(1, "quorate_cluster_version"), 1)
    for node in (3, 4):
        replace(load, node, cluster.start)
    wait_announced(cluster, 1, [NEWEST] * 4)
    load.check(3)

    # After a kill, the released program replays the log that the current one wrote.
    replace(load, 4, cluster.start_released, signal.SIGKILL)
    expect_refusal(1, [4])
    for node, how in ((3, signal.SIGTERM), (2, signal.SIGKILL), (1, signal.SIGTERM)):
        replace(load, node, cluster.start_released, how)
    for node in NODES:
        equal(cluster.data_version(node), "quorate-data 1")
    load.check(1)


@case("under load: a rolling upgrade, a rollback, the upgrade again, and finalizing lose nothing")
def rolling_upgrade():
    start_released_cluster()
    with Load(cluster) as load:
        load.wait_served()
        for _ in range(ROUNDS):
            upgrade_and_roll_back(load)
        for node in NODES:
            replace(load, node, cluster.start)
        wait_announced(cluster, 2, [NEWEST] * 4)
        code, output, errors = quorate(cluster, 2, "upgrade", "finalize")
        equal(code, 0, errors)
        contains(output, f"finalized at version {NEWEST}")
        wait_finalized(cluster, NODES)
        load.wait_served()
        replace(load, 1, cluster.start, signal.SIGKILL)
    for node in NODES:
        load.check(node)
        expect_same_replicas(node)
        equal(metric(node, "quorate_cluster_version"), NEWEST)
    equal(quorate(cluster, 3, "upgrade", "finalize")[0], 0, "finalizing again")
    note("acknowledged rounds of writes: " + ", ".join(
        f"{len(writer.acknowledged)} of {writer.attempted}" for writer in load.writers))


@case("0.1.0 cannot join a finalized cluster and is told why; the current program can")
def old_joiner():
    flags = {"cluster": None, "join": f"127.0.0.1:{cluster.peer(1)}"}
    process = cluster.start_released(SPARE, **flags)
    wait_until(lambda: f"finalized at version {NEWEST}" in process.stderr(), 30, "it logs why")
    equal(len(cluster.status(1)["nodes"]), len(NODES))
    process.stop()
    cluster.start(SPARE, **flags)
    wait_finalized(cluster, [SPARE])


@case("0.1.0 refuses to open a finalized data directory")
def old_program_on_finalized_directory():
    cluster.processes[2].stop()
    process = cluster.start_released(2)
    expect(process.wait() != 0)
    contains(process.stderr(), f"has format version 'quorate-data {NEWEST}'")
    for process in cluster.processes.values():
        process.kill()


@case("a cluster founded with a 0.1.0 node is not finalized; afterwards that node is refused")
def mixed_founders():
    with released.Mixed(3, ["--shards", "1"]) as server:
        server.start(1)
        server.start(2)
        server.start_released(3)
        server.wait_ready()
        wait_announced(server, 1, [NEWEST, NEWEST, None])
        equal(versions(server, 1)["cluster_version"], 1)

        server.processes[3].stop()
        copy = shutil.copytree(server.data_directory(3), server.directory / "copy")
        server.start(3)
        wait_announced(server, 1, [NEWEST] * 3)
        equal(quorate(server, 1, "upgrade", "finalize")[0], 0)
        wait_finalized(server, [1, 2, 3])

        # Only a copy from before the upgrade lets 0.1.0 start at all.
        server.processes[3].stop()
        server.start_released(3, data_dir=copy)
        wait_until(lambda: "peer_version_refused" in server.processes[1].stderr(), 30, "a refusal")
        server.wait_ready([1, 2])
        expect(not server.is_ready(3), "the refused node is ready")


@case("new clusters start finalized: by all, by a majority, with cells, and after a recovery")
def new_clusters():
    with released.Mixed(3, ["--shards", "1", "--bootstrap", "majority"]) as server:
        server.start(1)
        server.start(2)
        wait_finalized(server, [1, 2])
    with released.Mixed(1, ["--shards", "2", "--cells", "2", "--cell-port-step", "3"]) as server:
        server.start_all()
        wait_finalized(server, [1])
        wait_until(lambda: [one["supported_version"] for one in versions(server, 1)["nodes"]]
                   == [NEWEST, NEWEST], 30, "the second cell has joined")
    with released.Mixed(3, ["--shards", "1"]) as server:
        server.start_all()
        wait_finalized(server, [1, 2, 3])
        for process in server.processes.values():
            process.stop()
        server.recover_alone(1)
        server.start(1)
        wait_finalized(server, [1])


@case("a new cluster of every profile starts finalized")
def profiles():
    port = free_base_port(4)
    address = f"127.0.0.1:{port}"
    ring = [port + 10 * i for i in range(4)]
    for profile, nodes, environment in (
            ("raft-keys", [[port, f"127.0.0.1:{port + 2}"]], {}),
            ("ring", [[one] for one in ring], {}),
            ("sharded", [[]], {"SOCKET_ADDRESS": address, "VIEW": address, "SHARD_COUNT": "1"}),
            ("partitioned", [[]], {"ip_port": address, "VIEW": address, "K": "1"}),
            ("replicas", [[port, 1]], {})):
        directory = new_directory()
        (directory / "nodes.txt").write_text("".join(f"127.0.0.1:{one}\n" for one in ring))
        processes = [Process([QUORATE, "serve", "--profile", profile, *arguments, "--data-dir",
                              directory / f"data{i}"], directory, f"node{i}", environment,
                             cwd=directory)
                     for i, arguments in enumerate(nodes)]

        def is_finalized():
            for process in processes:
                expect(process.is_running(), process.stderr)
            found = [(path.parent / "VERSION").read_text() for path in directory.rglob("identity")]
            return found == [f"quorate-data {NEWEST}\n"] * len(nodes)
        wait_until(is_finalized, 30, f"{profile} is finalized")
        for process in processes:
            process.kill()


if __name__ == "__main__":
    main()
