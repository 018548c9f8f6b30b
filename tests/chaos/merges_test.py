#!/usr/bin/python3
# takes: 30 s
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


class Node(Cluster):
    """One node, and the version of each key that it must hold."""

    def __init__(self, disk):
        # A short log makes a flush of each few MiB.
        options = ["--table-memory", "192M", "--log-keep-bytes", "2M", "--wal-segment-size", "4M"]
        super().__init__(1, options, {1: disk / "data"})
        self.disk = disk
        self.versions = {}
        self.noise = random.randbytes(MIB)

    def value(self, key):
        return self.noise[self.versions[key]:][:VALUE_SIZE]

    def metric(self, name):
        page = http_get(self.http(1), "/metrics", limit_s=LIMIT_S)[2].decode()
        return float(re.search(rf"^quorate_{name} (\S+)$", page, re.M).group(1))

    def write(self, keys):
        with Resp(self.resp(1), LIMIT_S) as client:
            for key in keys:
                self.versions[key] = random.randrange(MIB - VALUE_SIZE)
                client.ok("SET", key, self.value(key))

    def write_until(self, holds, what):
        wait_until(lambda: holds() or self.write(random.sample(range(KEYS), 64)), LIMIT_S, what)

    def collect_files(self):
        self.write_until(lambda: self.metric("data_merges_deferred") == 1
                         and 7 <= self.metric("data_level0_files") <= 8, "level 0 collects files")

    def expect_all_keys(self):
        with Resp(self.resp(1), LIMIT_S) as client:
            equal([key for key in self.versions if client.command("GET", key) != self.value(key)],
                  [])
        expect("event=node_failed" not in self.processes[1].stderr())


@contextlib.contextmanager
def filled_node():
    private_mounts()
    disk = scratch_directory()
    mount("-t", "tmpfs", "-o", "size=2g", "none", disk)
    try:
        with Node(disk) as node:
            node.start_all()
            node.write(range(KEYS))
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
        node.write_until(lambda: node.metric("data_merges_deferred") == 0, "the deferral ends")


@case("a node compacts a deferred level 0 within its reserve when the rest of the disk is taken")
def room_taken():
    with filled_node() as node:
        node.collect_files()
        disk = os.statvfs(node.disk)
        size = (disk.f_blocks - disk.f_bfree) * disk.f_frsize + node.metric("disk_reserve_bytes")
        mount("-o", f"remount,size={int(size) // MIB}m", node.disk)
        wait_until(lambda: node.metric("data_merges_deferred") == 0
                   and node.metric("data_level0_files") < 4 and node.metric("disk_low") == 0,
                   LIMIT_S, "level 0 is compacted, and the node is above its reserve")
        node.write(range(64))


main()
