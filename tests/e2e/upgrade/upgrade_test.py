#!/usr/bin/env python3
# takes: 75 s
# time limit: 1200 s
"""A rolling upgrade from the previous release, its rollback, and what finalizing changes.

It runs under load, with a cache, a Redis Cluster port and an archiver. The first cases build on
each other. The released program comes from scripts/build_released.sh.
"""
import shutil
import signal

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Error, Process, Resp, case, contains, equal, expect,
                     free_base_port, main, new_directory, note, resp, settled, wait_until)
from helpers import released, released_0_6, released_data
from helpers.archiver import Archiver, url_of
from helpers.differential import lines
from helpers.released import NEWEST, PREVIOUS
from helpers.upgrade_cluster import (NODES, SPARE, cluster, expect_refusal, expect_restored,
                                     expect_same_replicas, metric, quorate, replace,
                                     restorable_point, start_released_cluster, versions,
                                     wait_announced, wait_finalized, wait_for_shards)
from helpers.upgrade_load import Cache, Load

ROLLBACKS = 5 if LONG else 1
EAST, WEST = (1, 2), (3, 4)
NEWER = """SET {new}a x IFDNE 0000000000000000; DELEX {new}a IFDEQ 0000000000000000; DIGEST {new}a
    BITOP DIFF {new}b {new}a {new}c; BITOP ONE {new}b {new}a; ZUNION 1 {new}z AGGREGATE COUNT
    ZINTERSTORE {new}y 1 {new}z AGGREGATE COUNT; GEOSEARCH {new}z BYPOLYGON 3 0 0 0 5 4 0
    GEOSEARCHSTORE {new}y {new}z BYPOLYGON 3 0 0 0 5 4 0; XNACK {new}s g FAIL IDS 1 1 FORCE
    XREADGROUP GROUP g c CLAIM 0 STREAMS {new}s >
    XREADGROUP GROUP g c BLOCK 1 CLAIM 9999 STREAMS {new}s >"""
CALL = "return redis.call(unpack(ARGV))"
LIBRARY = f"#!lua name=newer\nredis.register_function('newer', function(_, ARGV) {CALL} end)"


def masters_named_by(node):
    return [row[2][1] for row in resp(cluster.redis_cluster(node), "CLUSTER", "SLOTS")]


def wait_for_same_masters(nodes, count):
    def agree():
        views = [masters_named_by(node) for node in nodes]
        return views.count(views[0]) == len(views) and len(set(views[0])) >= count
    wait_until(agree, 120, f"both releases name the same {count} masters")


def expect_masters_recorded(load, victim):
    """Nodes of both releases follow the records that replace a dead master."""
    wait_for_same_masters(NODES, len(NODES))
    cluster.processes[victim].kill()
    others = [node for node in NODES if node != victim]
    for node in others:
        wait_until(lambda: released_0_6.recorded_masters(cluster, node), 60, "a recorded master")
    wait_for_same_masters(others, len(others))
    cluster.start_released(victim)
    cluster.wait_ready([victim])
    load.wait_served()
    wait_for_same_masters(NODES, len(NODES))


def expect_newer_commands(node):
    """Redis 8's commands and options: alone, in a script, a function and a transaction."""
    for words in lines("XADD {new}s * f v; XGROUP CREATE {new}s g 0; GEOADD {new}z 1 1 a"):
        settled(cluster.resp(node), *words)
    settled(cluster.resp(node), "FUNCTION", "LOAD", "REPLACE", LIBRARY)
    for words in lines(NEWER):
        forms = [[words], [("MULTI",), words, ("EXEC",)]]
        if "BLOCK" not in words:
            forms += [[(*head, 1, "{new}", *words)]
                      for head in (("EVAL", CALL), ("FCALL", "newer"))]
        for commands in forms:
            def is_served():
                with Resp(cluster.resp(node)) as server:
                    return not any(isinstance(server.command(*each), Error) for each in commands)
            wait_until(is_served, 60, str(commands))


def count_unlogged_no_ops():
    for node in NODES:
        equal(settled(cluster.resp(node), "DEL", "absent"), 0)
    return sum(metric(node, "quorate_unlogged_writes_total") for node in NODES)


def upgrade_half(load):
    """Nodes 1 and 2 get the current program, which does not allow finalizing yet."""
    for node in (1, 2):
        replace(load, node, cluster.start)
    wait_announced(cluster, 1, [NEWEST, NEWEST, PREVIOUS, PREVIOUS])
    expect_refusal(1, [3, 4])
    contains(quorate(cluster, 1, "status")[1], "not finalized")
    contains(quorate(cluster, 1, "doctor")[1], "quorate upgrade")
    equal(metric(1, "quorate_cluster_version"), PREVIOUS)


def use_both_releases(load, cache):
    for node in (1, 4):
        expect_newer_commands(node)
    wait_until(count_unlogged_no_ops, 30, "requests that change nothing go unlogged")
    expect_masters_recorded(load, 4)
    cache.expect_eviction(1)
    wait_for_shards()
    released_data.fill(cluster.resp(1), released.GENERATIONS[1])


def upgrade_rest_and_roll_back(load):
    for node in (3, 4):
        replace(load, node, cluster.start)
    wait_announced(cluster, 1, [NEWEST] * 4)
    load.check(3)

    # After a kill, the released program replays the log that the current one wrote.
    replace(load, 4, cluster.start_released, signal.SIGKILL)
    expect_refusal(1, [4])
    for node, how in ((3, signal.SIGTERM), (2, signal.SIGTERM), (1, signal.SIGKILL)):
        replace(load, node, cluster.start_released, how)
    for node in NODES:
        equal(cluster.data_version(node), f"quorate-data {PREVIOUS}")
    load.check(1)
    wait_for_shards()
    released_data.check(cluster.resp(1))


def finalize(load):
    code, output, errors = quorate(cluster, 2, "upgrade", "finalize")
    equal(code, 0, errors)
    contains(output, f"finalized at version {NEWEST}")
    wait_finalized(cluster, NODES)
    load.wait_served()
    replace(load, 1, cluster.start, signal.SIGKILL)
    equal(quorate(cluster, 3, "upgrade", "finalize")[0], 0, "finalizing again")


@case("upgrading, a rollback and finalizing lose nothing, in the cluster or its archive")
def rolling_upgrade():
    start_released_cluster()
    archiver, cache = Archiver(url_of(cluster)), Cache(cluster)
    archiver.program = released.program()
    released_data.create_keyspaces(archiver.quorate)
    archiver.quorate(*Cache.CREATE)
    wait_for_shards()
    released_data.fill(cluster.resp(1), released.GENERATIONS[0])
    cache.expect_eviction(1)
    with archiver, Load(cluster) as load:
        load.wait_served()
        upgrade_half(load)
        use_both_releases(load, cache)
        for _ in range(ROLLBACKS):
            upgrade_rest_and_roll_back(load)
            upgrade_half(load)
        for node in (3, 4):
            replace(load, node, cluster.start)
        wait_announced(cluster, 2, [NEWEST] * 4)
        before = restorable_point(archiver, load)
        archiver.restore(before[0], "--verify-only")

        archiver.stop()
        archiver.program = QUORATE
        archiver.start()
        finalize(load)
        cache.expect_eviction(3)
        after = restorable_point(archiver, load)
    for node in NODES:
        load.check(node)
        expect_same_replicas(node)
        equal(metric(node, "quorate_cluster_version"), NEWEST)
    wait_for_shards()
    released_data.check(cluster.resp(3))
    equal(archiver.listing()["gaps"], [])
    archiver.backup("--verify")
    expect_restored(archiver, "before", *before)
    expect_restored(archiver, "after", *after)
    note("acknowledged rounds of writes: " + ", ".join(
        f"{len(writer.acknowledged)} of {writer.attempted}" for writer in load.writers))


@case("the previous release cannot join a finalized cluster and is told why; this one can")
def old_joiner():
    flags = {"cluster": None, "join": f"127.0.0.1:{cluster.peer(1)}"}
    process = cluster.start_released(SPARE, **flags)
    wait_until(lambda: f"finalized at version {NEWEST}" in process.stderr(), 30, "it logs why")
    equal(len(cluster.status(1)["nodes"]), len(NODES))
    process.stop()
    cluster.start(SPARE, **flags)
    wait_finalized(cluster, [SPARE])


@case("the previous release refuses to open a finalized data directory")
def old_program_on_finalized_directory():
    cluster.processes[2].stop()
    process = cluster.start_released(2)
    expect(process.wait() != 0)
    contains(process.stderr(), f"has format version 'quorate-data {NEWEST}'")
    for process in cluster.processes.values():
        process.kill()


@case("a member that returns to a finalized cluster with the previous release stops")
def old_member():
    with released.Mixed(3, ["--shards", "1"]) as server:
        server.start_all_released()
        server.processes[3].stop()
        copy = shutil.copytree(server.data_directory(3), server.directory / "copy")
        server.start(3)
        for node, asked in ((1, 2), (2, 3)):  # One of each release answers.
            code, out, err = quorate(server, asked, "member", "may-stop", node, "--wait-s", 30)
            equal(code, 0, out + err)
            server.upgrade(node)
        wait_announced(server, 1, [NEWEST] * 3)
        equal(quorate(server, 1, "upgrade", "finalize")[0], 0)
        wait_finalized(server, [1, 2, 3])

        # Only a copy from before the upgrade lets the previous release start at all.
        server.processes[3].stop()
        process = server.start_released(3, data_dir=copy)
        expect(process.wait() != 0)
        contains(process.stderr(), f"the cluster is finalized at version {NEWEST}")
        server.wait_ready([1, 2])


class Sites(released.Mixed):
    def command(self, node, **changes):
        return super().command(node, zone="east" if node in EAST else "west", **changes)

    def wait_for_tool(self, node, *words, program=QUORATE):
        wait_until(lambda: quorate(self, node, *words, program=program)[0] == 0, 60, str(words))

    def wait_for_the_rule(self, node):
        def holds():
            status = self.status(node)
            return status["may_fail"] == 1 and status["span_zones"][0]["in_force"]
        wait_until(holds, 120, "the rule is in force")


@case("a failover by the previous release is failed back by this one, which then fails over again")
def two_sites():
    with Sites(len(NODES), ["--shards", 2]) as sites:
        old = released.program()
        sites.start_all_released()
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
        equal(settled(sites.resp(3), "COPY", "before", "copy", "DB", 1), 1)
        equal([rule["keyspace"] for rule in sites.status(3)["span_zones"]], ["default", "db1"])
        sites.wait_for_tool(3, "upgrade", "finalize")
        wait_finalized(sites, NODES)
        sites.wait_for_the_rule(1)
        for node in WEST:
            sites.processes[node].kill()
        contains(quorate(sites, 1, "recover", "zone", "west")[1], "no acknowledged write is lost")
        equal(settled(sites.resp(1), "MGET", "before", "between"), [b"1", b"2"])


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
