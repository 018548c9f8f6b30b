#!/usr/bin/env python3
# takes: 35 s
# time limit: 1200 s
"""A rolling upgrade from release 0.6.0 under load, with a cache, a Redis Cluster port and a running
archiver."""
import e2e_path  # noqa: F401
from harness import Error, Resp, case, contains, equal, main, resp, settled, wait_until
from helpers import released, released_0_6
from helpers.archiver import Archiver, url_of
from helpers.differential import lines
from helpers.upgrade_cluster import (NODES, cluster, expect_directory_refused, expect_nothing_lost,
                                     finalize, metric, restorable_point, roll_back_and_upgrade_all,
                                     start_released_cluster, upgrade_archiver, upgrade_half,
                                     wait_for_shards)
from helpers.upgrade_load import Cache, Load

cluster.release = "0.6.0"
VERSION = 6
plain_command = cluster.command
cluster.command = lambda node: plain_command(node, listener=released_0_6.listener(cluster, node))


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


def expect_eviction(cache, node):
    cache.fill(node)
    cache.wait_within_quota(node)


NEWER = """SET {new}a x IFDNE 0000000000000000; DELEX {new}a IFDEQ 0000000000000000; DIGEST {new}a
    BITOP DIFF {new}b {new}a {new}c; BITOP ONE {new}b {new}a; ZUNION 1 {new}z AGGREGATE COUNT
    ZINTERSTORE {new}y 1 {new}z AGGREGATE COUNT; GEOSEARCH {new}z BYPOLYGON 3 0 0 0 5 4 0
    GEOSEARCHSTORE {new}y {new}z BYPOLYGON 3 0 0 0 5 4 0; XNACK {new}s g FAIL IDS 1 1 FORCE
    XREADGROUP GROUP g c CLAIM 0 STREAMS {new}s >
    XREADGROUP GROUP g c BLOCK 1 CLAIM 9999 STREAMS {new}s >"""
CALL = "return redis.call(unpack(ARGV))"
LIBRARY = f"#!lua name=newer\nredis.register_function('newer', function(_, ARGV) {CALL} end)"


def expect_gated(node, is_refused):
    """The commands and options of version 7: alone, in a script, a function and a transaction."""
    for words in lines("XADD {new}s * f v; XGROUP CREATE {new}s g 0; GEOADD {new}z 1 1 a"):
        settled(cluster.resp(node), *words)
    settled(cluster.resp(node), "FUNCTION", "LOAD", "REPLACE", LIBRARY)
    for words in lines(NEWER):
        forms = [[words], [("MULTI",), words, ("EXEC",)]]
        if "BLOCK" not in words:
            forms += [[(*head, 1, "{new}", *words)]
                      for head in (("EVAL", CALL), ("FCALL", "newer"))]
        for commands in forms:
            def is_as_expected():
                with Resp(cluster.resp(node)) as server:
                    errors = [str(reply) for reply in [server.command(*each) for each in commands]
                              if isinstance(reply, Error)]
                return "needs cluster version 7" in str(errors) if is_refused else not errors
            wait_until(is_as_expected, 60, str(commands))


def count_unlogged_no_ops():
    """Sends requests that change nothing. Returns how many such requests the nodes have answered
    without a log entry."""
    for node in NODES:
        settled(cluster.resp(node), "DEL", "{new}absent")
        settled(cluster.resp(node), "EVAL", CALL, 1, "{new}absent", "GET", "{new}absent")
    return sum(metric(node, "quorate_unlogged_writes_total") for node in NODES)


@case("upgrading from 0.6.0, a rollback and finalizing lose nothing, in the cluster or its archive")
def rolling_upgrade():
    start_released_cluster()
    archiver = Archiver(url_of(cluster))
    archiver.program = released.program(cluster.release)
    archiver.quorate(*released_0_6.KEYSPACE)
    wait_for_shards(released_0_6.DATABASE)
    released_0_6.fill(cluster.resp(1), released.GENERATIONS[0])
    cache = Cache(cluster)
    archiver.quorate(*Cache.CREATE)
    archiver.quorate(*Cache.SET_POLICY)
    expect_eviction(cache, 1)
    with archiver, Load(cluster) as load:
        upgrade_half(load, VERSION)
        expect_masters_recorded(load, 4)
        expect_eviction(cache, 1)
        roll_back_and_upgrade_all(load, VERSION, released_0_6)
        expect_gated(2, is_refused=True)
        equal(count_unlogged_no_ops(), 0, "requests without an entry before finalizing")
        before = restorable_point(archiver, load)

        upgrade_archiver(archiver)
        finalize(load)
        expect_gated(2, is_refused=False)
        wait_until(count_unlogged_no_ops, 30, "requests that change nothing go unlogged")
        expect_eviction(cache, 3)
        after = restorable_point(archiver, load)
    expect_nothing_lost(load, released_0_6, archiver, before, after)


@case("0.6.0 refuses a finalized directory")
def old_program_on_finalized_directory():
    expect_directory_refused()


@case("a recovery before the upgrade is finalized warns that it loses the functions")
def recovery_warns():
    with released.Mixed(3, ["--shards", 1]) as old:
        old.release = "0.6.0"
        for node in old.all_nodes():
            old.start_released(node)
        old.wait_ready()
        for node in old.all_nodes():
            old.processes[node].stop()
        contains(old.recover_alone(1), "loses ALL function libraries")
        contains(old.run_recover("apply", 1, old.directory / "plan.json")[2], "loses ALL function")


if __name__ == "__main__":
    main()
