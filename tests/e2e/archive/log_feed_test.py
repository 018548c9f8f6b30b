#!/usr/bin/python3
# takes: 25 s
"""The nodes' side of an archive, by its documented bytes (docs/formats/log-feed.md)."""
import collections
import json
import re
import signal
import struct
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, contains, equal, expect, http_get, main, run, settled,
                     wait_until)

NOW = 2**64 - 1
NOTHING, REPLICA, LEADER, REMOVED = range(4)
GONE, DIVERGED = 1, 2
SMALL_LOG = ["--shards", 1, "--log-keep-bytes", "64K", "--wal-segment-size", "64K"]
Section = collections.namedtuple("Section", "source problem more end entries")


def positions(groups, cluster_id=0, next_group=0):
    return struct.pack("<BQQQII", 1, cluster_id, 0, 0, next_group, len(groups)) + b"".join(
        struct.pack("<IIQQB", group, 0, *groups[group], 1) for group in sorted(groups))


def read(cluster, node, group, position=(NOW, 0)):
    status, _, page = http_get(cluster.http(node), "/v1/cluster/log", "POST",
                               body=positions({group: position}))
    equal(status, 200, page[:300])
    _, source, problem, more, index, term, _, *members = struct.unpack_from("<I3B3Q4B", page, 29)
    at = 64 + 4 * sum(members)
    count, = struct.unpack_from("<I", page, at)
    at += 8
    entries = []
    for _ in range(count):
        entry_term, _, _, size = struct.unpack_from("<QQBI", page, at)
        at += 21 + size
        entries.append((entry_term, page[at - size:at]))
    return Section(source, problem, more, (index, term), entries)


def read_keys(cluster, node, group, position):
    """The numbers of the keys that were written after the position."""
    found = set()
    while True:
        section = read(cluster, node, group, position)
        equal(section.problem, 0, f"node {node} after {position}")
        for term, payload in section.entries:
            position = position[0] + 1, term
            found.update(map(int, re.findall(rb"key-(\d+)-", payload)))
        if not section.more:
            return found


def find_leader(cluster, group):
    """The node, and the end of its log."""
    def look():
        sections = ((node, read(cluster, node, group)) for node in cluster.all_nodes())
        return next(((node, each.end) for node, each in sections if each.source == LEADER), None)
    return wait_until(look, 60, "a confirmed leader")


def hold(cluster, name, groups=None, hold_ms=3600_000, archived_ms=0):
    cluster_id = int(json.loads(http_get(cluster.http(1), "/v1/cluster")[2])["cluster"], 16)
    body = struct.pack("<BQQ", 1, hold_ms, archived_ms)
    body += positions(groups, cluster_id, max(groups) + 1) if groups else b""
    return http_get(cluster.http(1), f"/v1/cluster/archives/{name}", "PUT", body=body)[0]


def retire(cluster, name):
    equal(http_get(cluster.http(1), f"/v1/cluster/archives/{name}", "DELETE")[0], 200)


def archives(cluster, node):
    page = json.loads(http_get(cluster.http(node), "/v1/cluster/archives")[2])
    return {archive["name"]: archive for archive in page["archives"]}


def metric(cluster, node, name):
    page = http_get(cluster.http(node), "/metrics")[2].decode()
    return float(re.search(rf"^quorate_{name}\S* (\S+)", page, re.M)[1])


def quorate(cluster, *words):
    return run([QUORATE, *words, "--url", f"redis://127.0.0.1:{cluster.resp(1)}"], limit_s=120)


def write(cluster, numbers, keyspace="default", size=20000):
    for number in numbers:
        path = f"/v1/{keyspace}/key-{number}-"
        wait_until(lambda: http_get(cluster.http(1), path, "PUT", body=b"v" * size)[0] == 200, 60,
                   "a write")


def write_until(cluster, predicate, what):
    wait_until(lambda: settled(cluster.resp(1), "SET", "filler", "f" * 30000) and predicate(), 60,
               what)


def restart(cluster, nodes):
    for node in nodes:
        cluster.processes[node].kill()
    for node in nodes:
        cluster.start(node)
    cluster.wait_ready()


@case("reading writes no entry, and only a leader with a quorum gives a watermark")
def watermarks():
    with Serve(3, ["--shards", 1]) as cluster:
        cluster.start_all()
        write(cluster, [1])
        ends = set()
        for _ in range(30):
            leader, end = find_leader(cluster, 1)
            ends.add(end)
        expect(len(ends) < 10, ends)  # Elections and checksums write some.
        equal(read(cluster, leader, 1, (end[0], end[1] + 1)).problem, DIVERGED)
        equal(read(cluster, leader, 99).source, NOTHING)
        for node in set(cluster.all_nodes()) - {leader}:
            cluster.processes[node].kill()
        equal(read(cluster, leader, 1).source, REPLICA)
        equal(read_keys(cluster, leader, 1, (0, 0)), {1})


@case("a node that was down for a shard's whole life shows an empty log, also after a restart")
def skipped_shard():
    with Serve(3, SMALL_LOG) as cluster:
        cluster.start_all()
        equal(hold(cluster, "all"), 200)
        wait_until((cluster.data_directory(3) / "archives").exists, 60, "the hold is stored")
        cluster.processes[3].kill()
        equal(quorate(cluster, "keyspace", "create", "brief", "--shards", 1)[0], 0)
        equal(quorate(cluster, "keyspace", "drop", "brief", "--force")[0], 0)
        cluster.start(3)
        cluster.wait_ready()
        empty = Section(REMOVED, 0, 0, (0, 0), [])
        wait_until(lambda: read(cluster, 3, 2, (0, 0)) == empty, 60, "the empty log")
        cluster.processes[2].kill()
        write(cluster, [1])  # Node 3 must sync its log for this.
        restart(cluster, [2, 3])
        equal(read(cluster, 3, 2, (0, 0)), empty)
        retire(cluster, "all")
        write_until(cluster, lambda: read(cluster, 3, 2).source == NOTHING, "the log is dropped")


@case("every replica holds the log for the slower of two archives, through restarts and a drop")
def holds():
    with Serve(3, SMALL_LOG) as cluster:
        cluster.start_all()
        _, start = find_leader(cluster, 1)
        equal(hold(cluster, "slow", {1: start}, archived_ms=int(time.time() - 3600) * 1000), 200)
        wait_until(lambda: all((cluster.data_directory(node) / "archives").exists()
                               for node in cluster.all_nodes()), 60, "the hold is stored")
        equal(quorate(cluster, "keyspace", "create", "brief", "--shards", 1)[0], 0)
        write(cluster, range(100, 110), "brief")
        wait_until(lambda: all(109 in read_keys(cluster, node, 2, (0, 0))
                               for node in cluster.all_nodes()), 60, "all replicas have the keys")
        equal(quorate(cluster, "keyspace", "drop", "brief", "--force")[0], 0)
        write(cluster, range(40))
        equal(hold(cluster, "fast", {1: find_leader(cluster, 1)[1], 3: (0, 0)}), 200)
        write_until(cluster, lambda: all(metric(cluster, node, "log_retained_bytes") > 1e6
                                         for node in cluster.all_nodes()), "the log is retained")
        restart(cluster, cluster.all_nodes())
        for node in cluster.all_nodes():
            equal(read_keys(cluster, node, 1, start), set(range(40)))
            equal(read_keys(cluster, node, 2, (0, 0)), set(range(100, 110)))
            equal(read(cluster, node, 2).source, REMOVED)
            expect(metric(cluster, node, 'archive_lag_seconds{archive="slow"}') >= 3600)
        contains(quorate(cluster, "doctor")[1], "archive slow cannot restore the last")

        cluster.processes[3].kill()
        retire(cluster, "slow")
        restart(cluster, [3])
        for node in cluster.all_nodes():
            wait_until(lambda: set(archives(cluster, node)) == {"fast"}, 60, "it is retired")
            write_until(cluster, lambda: read(cluster, node, 1, start).problem == GONE,
                        "its log is dropped")
            equal(read(cluster, node, 2).source, NOTHING)


@case("a hold expires but its lag stays, a ninth archive is refused, and a damaged file is ignored")
def limits():
    with Serve(1, SMALL_LOG) as cluster:
        cluster.start_all()
        equal(hold(cluster, "dead", hold_ms=1), 200)
        write(cluster, range(20))
        wait_until(lambda: not archives(cluster, 1)["dead"]["held"], 60, "the hold expires")
        write_until(cluster, lambda: read(cluster, 1, 1, (0, 0)).problem == GONE, "the log goes")
        expect(metric(cluster, 1, "archive_lag_seconds") > 0)
        equal([hold(cluster, f"a{number}") for number in range(8)], [200] * 7 + [409])
        retire(cluster, "dead")
        for number in range(40):
            equal(hold(cluster, f"brief{number}"), 200)
            retire(cluster, f"brief{number}")
        equal(len(archives(cluster, 1)), 7)
        cluster.processes[1].stop(signal.SIGTERM)
        (cluster.data_directory(1) / "archives").write_bytes(b"damaged")
        restart(cluster, [1])
        contains(cluster.processes[1].stderr(), "event=archives_file_failed")


@case("a node does not start while it cannot read its archives' holds")
def unreadable():
    with Serve(1, SMALL_LOG) as cluster:
        cluster.start_all()
        cluster.processes[1].stop(signal.SIGTERM)
        path = cluster.data_directory(1) / "archives"
        path.mkdir()
        process = cluster.start(1)
        expect(process.wait(30) > 0, "it did not stop with an error")
        contains(process.stderr(), "cannot read the file 'archives'")
        path.rmdir()
        restart(cluster, [1])


@case("a rolling restart under writes leaves the log of the map on every node", long_only=True)
def rolling():
    with Serve(3, SMALL_LOG) as cluster:
        cluster.start_all()
        _, start = find_leader(cluster, 0)
        equal(hold(cluster, "away"), 200)
        for node in (2, 3):
            cluster.processes[node].stop()
            settled(cluster.resp(1), "SCRIPT", "LOAD", f"return 'key-{node}-'")
            wanted = metric(cluster, 1, "log_retained_bytes") + 2e6
            write_until(cluster, lambda: metric(cluster, 1, "log_retained_bytes") > wanted,
                        "the log leaves memory")
            restart(cluster, [node])
        for node in cluster.all_nodes():
            wait_until(lambda: read_keys(cluster, node, 0, start) == {2, 3}, 60, "both scripts")


@case("an only replica waits for a running archiver to move, and leaves its log", long_only=True)
def only_replica():
    with Serve(3, [*SMALL_LOG, "--replication", 1]) as cluster:
        cluster.start_all()
        write(cluster, range(40))
        old, start = find_leader(cluster, 1)
        write(cluster, [77])
        equal(hold(cluster, "behind", {1: start}), 200)
        equal(http_get(cluster.http(1), f"/v1/cluster/nodes/{old}/drain", "POST",
                       {"Content-Type": "application/json"})[0], 200)
        process = cluster.processes[old]
        wait_until(lambda: hold(cluster, "behind", {1: start})
                   and "event=replica_retired group=1 " in process.stderr(), 120, "the move")
        contains(process.stderr(), "event=move_awaits_archive group=1 ")
        restart(cluster, [old])
        equal(read_keys(cluster, old, 1, start), {77})
        hold(cluster, "behind", {1: find_leader(cluster, 1)[1]})
        wait_until(lambda: read(cluster, old, 1).source == NOTHING, 60, "the tail is dropped")


main()
