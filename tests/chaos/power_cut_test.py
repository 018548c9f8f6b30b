#!/usr/bin/python3
"""Power cuts: nodes on loop-mounted ext4 lose everything that was not on the device."""
# takes: 50 s
# time limit: 900 s
import contextlib
import random
import subprocess
import time

from chaos import (POWER_CUT, Cluster, Error, Load, Resp, boottime_us, case, encode, equal, expect,
                   main, mount, need, note, private_mounts, report_gaps, rounds, run,
                   scratch_directory, wait_for_write, wait_until)
from harness import QUORATE

IMAGE_MB = 384
LIMIT_S = 120
# More than one table file of 64 MiB, so that a deletion covers a whole one.
KEYS, VALUE_SIZE = 1800, 64 * 1024
CANARY = b"written but never synced" * 1000


class Disks:
    """One ext4 image for each node."""

    def __init__(self, nodes, size_mb=IMAGE_MB):
        self.directory = scratch_directory()
        self.nodes = nodes
        for node in nodes:
            image = self.image(node)
            with open(image, "wb") as file:
                file.truncate(size_mb << 20)
            code, _, errors = run([need("mkfs.ext4"), "-q", "-F", image])
            expect(code == 0, errors)
            self.mount_point(node).mkdir()
            self.attach(node)

    def image(self, node):
        return self.directory / f"disk{node}.ext4"

    def mount_point(self, node):
        return self.directory / f"disk{node}"

    def attach(self, node):
        mount("-o", "loop", self.image(node), self.mount_point(node))

    def detach(self, node):
        wait_until(lambda: run(["umount", self.mount_point(node)])[0] == 0, 20,
                   f"disk {node} is unmounted")

    def cut_power(self):
        cuts = [subprocess.Popen([POWER_CUT, self.mount_point(node)], stdin=subprocess.DEVNULL)
                for node in self.nodes]
        for cut in cuts:
            expect(cut.wait(20) == 0, "EXT4_IOC_SHUTDOWN refused")

    def close(self):
        for node in self.nodes:
            run(["umount", "-l", self.mount_point(node)])
            self.image(node).unlink()


def cut_once(cluster, disks, number):
    # A new name each time: ext4 writes a truncated file out when it is closed (auto_da_alloc).
    canaries = [disks.mount_point(node) / f"canary{number}" for node in cluster.all_nodes()]
    for canary in canaries:
        canary.write_bytes(CANARY)
    began = boottime_us()
    disks.cut_power()
    for node in cluster.all_nodes():
        cluster.processes[node].kill()
        disks.detach(node)
        disks.attach(node)
    for canary in canaries:
        expect(not canary.exists() or canary.read_bytes() != CANARY,
               "unsynced data survived: the power cut was none")
    for node in cluster.all_nodes():
        cluster.start(node)
    cluster.wait_ready()
    return began


@contextlib.contextmanager
def cluster_on_disks(count, options=(), size_mb=IMAGE_MB):
    private_mounts()
    disks = Disks(range(1, count + 1), size_mb)
    directories = {node: disks.mount_point(node) / "data" for node in disks.nodes}
    try:
        with Cluster(count, ["--wal-segment-size", "4M", *options], directories) as cluster:
            cluster.start_all()
            yield cluster, disks
    finally:
        disks.close()


@case("a power cut of all three disks under load loses no acknowledged write")
def cut_all():
    with cluster_on_disks(3) as (cluster, disks):
        load = Load(cluster.resp_ports())
        faults = []
        for number in range(rounds(2, 10)):
            time.sleep(random.uniform(0.8, 2.0))
            faults.append(cut_once(cluster, disks, number))
            wait_for_write(cluster.resp(1), "probe", number)
        time.sleep(0.5)
        gaps = load.stop()
        report_gaps("power cut of all", faults, gaps)
        note(f"{len(faults)} power cuts")


# The log is short, so that a start cannot bring back rows that the table files have lost.
SMALL_FLUSHES = ["--table-memory", "48M", "--log-keep-bytes", "4M"]


def pipeline(cluster, node, commands):
    with Resp(cluster.resp(node), LIMIT_S) as client:
        client.send(b"".join(encode(*words) for words in commands))
        return [client.read() for _ in commands]


def value_of(version):
    return random.Random(version).randbytes(VALUE_SIZE) if version else None


def write(cluster, model, keys, deletes=False):
    for first in range(0, len(keys), 50):
        versions = {key: None if deletes else random.random() for key in keys[first:first + 50]}
        commands = [("SET", key, value_of(version)) if version else ("DEL", key)
                    for key, version in versions.items()]
        wait_until(lambda c=commands: not any(isinstance(reply, Error)
                                              for reply in pipeline(cluster, 1, c)),
                   LIMIT_S, "the keys are written")
        model.update(versions)


def await_model(cluster, node, model):
    keys = list(model)
    for first in range(0, len(keys), 50):
        commands = [("GET", key, "LEVEL", "local") for key in keys[first:first + 50]]
        wanted = [value_of(model[words[1]]) for words in commands]
        wait_until(lambda c=commands, w=wanted: pipeline(cluster, node, c) == w, LIMIT_S,
                   f"node {node} has the newest rows, and no deleted one")


def table_mb(cluster, node):
    size = 0
    for path in (cluster.data_directory(node) / "db").glob("*.sst"):
        with contextlib.suppress(FileNotFoundError):
            size += path.stat().st_size
    return size >> 20


@case("writes after FLUSHALL survive power cuts while its files are freed, and no old key returns")
def cut_after_flushall():
    with cluster_on_disks(1, SMALL_FLUSHES, 1024) as (cluster, disks):
        for number in range(rounds(2, 10)):
            model = {}
            write(cluster, model, range(KEYS))
            before = table_mb(cluster, 1)
            equal(pipeline(cluster, 1, [("FLUSHALL", "ASYNC")]), ["OK"])
            model = dict.fromkeys(model)
            write(cluster, model, random.sample(range(KEYS), 50))

            def is_freed(size_mb):
                write(cluster, model, [0])  # The node stays busy.
                return table_mb(cluster, 1) < size_mb
            if number % 2 == 0:
                wait_until(lambda b=before: is_freed(b - 16), LIMIT_S, "the first file is freed")
            else:
                time.sleep(random.uniform(0, 0.7))
            cut_once(cluster, disks, number)
            await_model(cluster, 1, model)
            wait_until(lambda: is_freed(80), LIMIT_S, "the space is free")


@case("a replica that is dropped and added again under power cuts has exactly the current rows")
def cut_around_dropped_replica():
    options = [*SMALL_FLUSHES, "--shards", "1", "--replication", "3"]
    with cluster_on_disks(3, options, 1024) as (cluster, disks):
        def set_factor(factor):
            words = ["keyspace", "alter", "default", "--rf", str(factor)]
            wait_until(lambda: run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"])[0]
                       == 0, LIMIT_S, "the replication factor changes")

        def smallest_mb():
            return min(table_mb(cluster, node) for node in disks.nodes)
        model = {}
        for number in range(rounds(1, 4)):
            write(cluster, model, range(KEYS))
            set_factor(2)
            wait_until(lambda: smallest_mb() < 90, LIMIT_S, "a node frees its replica")
            cut_once(cluster, disks, 2 * number)
            write(cluster, model, random.sample(range(KEYS), KEYS // 2), deletes=True)
            write(cluster, model, random.sample(range(KEYS), 100))
            set_factor(3)
            time.sleep(random.uniform(0, 2))
            cut_once(cluster, disks, 2 * number + 1)
            wait_until(lambda: "every shard has a leader" in (status := run(
                [QUORATE, "status", "--http", f"127.0.0.1:{cluster.http(1)}"])[1])
                and "moving" not in status, LIMIT_S, "the replica is back")
            for node in disks.nodes:
                await_model(cluster, node, model)


main()
