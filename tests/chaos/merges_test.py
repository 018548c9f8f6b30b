#!/usr/bin/python3
# takes: 30 s
# time limit: 600 s
"""Deferred merges of level 0 on a real file system, and the ways in which they end."""
import contextlib
import os
import random
import re

from chaos import (Cluster, Resp, case, equal, expect, main, mount, private_mounts, run,
                   scratch_directory, wait_until)
from harness import QUORATE, http_get

LIMIT_S = 120
MIB = 1 << 20
VALUE_SIZE = 16 * 1024
KEYS = 80 * MIB // VALUE_SIZE
# A short log makes a flush of each few MiB.
SMALL = ["--table-memory", "192M", "--log-keep-bytes", "2M", "--wal-segment-size", "4M"]


class Node(Cluster):
    """One node, and the version of each key that it must hold."""

    def __init__(self, disk, options, key_count):
        super().__init__(1, options, {1: disk / "data"})
        self.disk = disk
        self.key_count = key_count
        self.versions = {}
        self.noise = random.randbytes(MIB)

    def value(self, key):
        return self.noise[self.versions[key]:self.versions[key] + VALUE_SIZE]

    def metric(self, name):
        page = http_get(self.http(1), "/metrics", limit_s=LIMIT_S)[2].decode()
        return float(re.search(rf"^quorate_{name} (\S+)$", page, re.M).group(1))

    def write(self, keys):
        with Resp(self.resp(1), LIMIT_S) as client:
            for first in range(0, len(keys), 64):
                batch = keys[first:first + 64]
                self.versions.update({key: random.randrange(MIB - VALUE_SIZE) for key in batch})
                client.ok("MSET", *(word for key in batch for word in (key, self.value(key))))

    def write_until(self, holds, what):
        count = self.key_count // 80
        wait_until(lambda: holds() or self.write(random.sample(range(self.key_count), count)),
                   LIMIT_S, what)

    def output_size(self):
        """Bytes of the table files that a compaction is writing."""
        size = 0
        for path in (self.disk / "data" / "db").glob("*.sst"):
            with contextlib.suppress(FileNotFoundError):
                size += path.stat().st_size
        return size - self.metric("data_bytes")

    def lose_room_and_recover(self):
        """Leaves only the reserve free, of which a running compaction has used a part."""
        disk = os.statvfs(self.disk)
        used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize - max(0, self.output_size())
        size_mib = int(used + self.metric("disk_reserve_bytes")) // MIB
        mount("-o", f"remount,size={size_mib}m", self.disk)
        wait_until(lambda: self.metric("data_merges_deferred") == 0
                   and self.metric("data_level0_files") < 4 and self.metric("disk_low") == 0,
                   LIMIT_S, "level 0 is compacted, and the node is above its reserve")
        self.write(range(64))

    def collect_files(self):
        self.write_until(lambda: self.metric("data_merges_deferred") == 1
                         and self.metric("data_level0_files") >= 7, "level 0 collects files")

    def expect_all_keys(self):
        with Resp(self.resp(1), LIMIT_S) as client:
            equal([key for key in self.versions if client.command("GET", key) != self.value(key)],
                  [])
        expect("event=node_failed" not in self.processes[1].stderr())


@contextlib.contextmanager
def filled_node(options=SMALL, key_count=KEYS):
    private_mounts()
    disk = scratch_directory()
    mount("-t", "tmpfs", "-o", "size=8g", "none", disk)
    try:
        with Node(disk, options, key_count) as node:
            node.start_all()
            node.write(range(key_count))
            yield node
            node.expect_all_keys()
    finally:
        run(["umount", "-l", disk])


@case("a node whose rows fit merges rarely, also after kill -9, until it has to evict rows")
def fitting():
    with filled_node() as node:
        node.write_until(lambda: node.metric("data_merges_total") > 0, "level 0 is merged")
        node.collect_files()
        node.processes[1].kill()
        node.start_all()
        node.expect_all_keys()
        node.collect_files()
        node.write(range(KEYS, 3 * KEYS))
        node.write_until(lambda: node.metric("data_merges_deferred") == 0, "the deferral ends")


@case("merges are not deferred while a keyspace stores half of its quota")
def quota():
    with filled_node() as node:
        node.collect_files()
        equal(run([QUORATE, "keyspace", "alter", "default", "--quota", "150M",
                   "--http", f"127.0.0.1:{node.http(1)}"])[0], 0)
        # These writes keep the node busy. They store nothing, so they cannot reach the quota.
        with Resp(node.resp(1), LIMIT_S) as client:
            wait_until(lambda: client.ok("SET", "absent", node.noise, "XX")
                       or node.metric("data_merges_deferred") == 0, LIMIT_S, "the deferral ends")


@case("a node compacts a deferred level 0 within its reserve when the rest of the disk is taken")
def room_taken():
    with filled_node() as node:
        node.collect_files()
        node.lose_room_and_recover()


@case("a merge whose output exceeds the reserve is abandoned when its room is taken",
      long_only=True)
def room_taken_during_merge():
    with filled_node(["--memory", "4G"], 1400 * MIB // VALUE_SIZE) as node:
        merges = node.metric("data_merges_total")
        node.write_until(lambda: node.metric("data_merges_total") > merges, "all rows are merged")
        node.write_until(lambda: node.metric("data_bytes") > 2000 * MIB
                         and node.metric("data_level0_files") > 8
                         and node.output_size() > 100 * MIB, "the next merge has begun")
        merges = node.metric("data_merges_total")
        node.lose_room_and_recover()
        equal(node.metric("data_merges_total"), merges)


main()
