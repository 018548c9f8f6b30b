#!/usr/bin/python3
# time limit: 1800 s
# long only: it builds the program against Debian 13's libraries
# runs alone: it fetches the packages of the sysroot
"""Data that one version of RocksDB wrote opens with the other. The archive of `make dist` has
Debian 13's RocksDB 9. This system's builds of the same source and of the previous release have
Debian 12's RocksDB 7.

QUORATE_AMD64_ARCHIVE names an archive to test instead of building one.
"""
import contextlib
import functools
import os
import random
import signal

import e2e_path  # noqa: F401
from harness import (FOUND_AT_ONCE, QUORATE, Process, Resp, Serve, Skip, case, contains, encode,
                     equal, expect, http_get, main, new_directory, note, settled, wait_until)
from helpers import released
from helpers.empty_root import must, with_rocksdb_9
from helpers.refills import (LIMIT_S, MEGABYTE, OPTIONS, expect_local, fill, interrupt_refill,
                             wait_installed, wait_log_is_cut)

KEY_COUNT = 3000
BATCH_COUNT = 200
HASH_COUNT = 3


def with_rocksdb_7(program):
    if "librocksdb.so.7" not in must("ldd", program):
        raise Skip("needs Debian 12's RocksDB")
    return program


class Cluster(Serve):
    def start_with(self, program, node):
        self.processes[node] = Process([program, *self.command(node)[1:]], self.directory,
                                       f"node{node}", env=FOUND_AT_ONCE)
        return self.processes[node]

    def restart_with(self, program, nodes):
        for node in nodes:
            if node in self.processes:
                self.stop(node)
            self.start_with(program, node)
        self.wait_ready(nodes)

    def stop(self, node, how=signal.SIGTERM):
        process = self.processes[node]
        if process.is_running():
            process.stop(how, LIMIT_S)
        expect("level=error" not in process.stderr(), process.stderr)

    def metric(self, name):
        page = http_get(self.http(1), "/metrics")[2].decode()
        return float(page.split(f"\n{name} ")[1].split()[0])

    def table_files(self):
        """For each table file of node 1: whether it was ingested. Compactions write the others."""
        files = {}
        for path in (self.data_directory(1) / "db").glob("*.sst"):
            with contextlib.suppress(FileNotFoundError):
                content = path.read_bytes()
                if b"rocksdb.properties" in content:  # It is complete.
                    files[path.name] = b"external_sst_file" in content
        return files


class Model:
    """Strings and large hashes that are overwritten and deleted, and what they must contain."""

    def __init__(self):
        self.strings = {}
        self.hashes = {}

    def change(self, client):
        commands = []
        for key in random.sample(range(KEY_COUNT), BATCH_COUNT):
            if random.random() < 0.2:
                self.strings.pop(key, None)
                commands.append(("DEL", key))
            else:
                self.strings[key] = random.randbytes(500).ljust(random.choice((500, 2000)))
                commands.append(("SET", key, self.strings[key]))
        name = f"hash{random.randrange(HASH_COUNT)}"
        if random.random() < 0.1:
            self.hashes.pop(name, None)
            commands.append(("DEL", name))
        else:
            fields = {b"%d" % random.randrange(KEY_COUNT): random.randbytes(100)
                      for _ in range(BATCH_COUNT)}
            self.hashes.setdefault(name, {}).update(fields)
            commands.append(("HSET", name, *(word for pair in fields.items() for word in pair)))
        client.send(b"".join(encode(*words) for words in commands))
        replies = [client.read() for _ in commands]
        equal([reply for reply in replies if reply != "OK" and not isinstance(reply, int)], [])

    def flush(self, client):
        """The engine deletes a range, which covers rows in the other version's files."""
        client.ok("FLUSHDB")
        self.strings.clear()
        self.hashes.clear()

    def check(self, client):
        values = client.ok("MGET", *range(KEY_COUNT))
        equal([key for key, value in enumerate(values) if value != self.strings.get(key)], [])
        for name, fields in self.hashes.items():
            words = client.ok("HGETALL", name)
            expect(dict(zip(words[::2], words[1::2])) == fields, name)
        equal(client.ok("DBSIZE"), len(self.strings) + len(self.hashes))


def write_until_compacted(cluster, client, model):
    earlier = cluster.table_files()

    def is_compacted():
        model.change(client)
        return cluster.metric("quorate_table_flushes_total") >= 10 and any(
            name not in earlier and not is_ingested
            for name, is_ingested in cluster.table_files().items())
    wait_until(is_compacted, 3 * LIMIT_S, "flushes and a compaction")


def take_turns(programs):
    model = Model()
    left_ingested = set()
    with Cluster(1, ["--shards", 2, "--table-memory", "1M", *OPTIONS[2:]]) as cluster:
        for how, is_flushed in ((signal.SIGTERM, False), (signal.SIGKILL, False),
                                (signal.SIGTERM, True), (signal.SIGKILL, False)):
            for program in programs:
                cluster.restart_with(program, [1])
                settled(cluster.resp(1), "DBSIZE")
                with Resp(cluster.resp(1), LIMIT_S) as client:
                    model.check(client)
                    write_until_compacted(cluster, client, model)
                    earlier = cluster.table_files()
                    if is_flushed:
                        model.flush(client)
                    for _ in range(random.randrange(2, 8)):
                        model.change(client)
                cluster.stop(1, how)
                if any(is_ingested for name, is_ingested in cluster.table_files().items()
                       if name not in earlier):
                    left_ingested.add(program)
        cluster.restart_with(programs[0], [1])
        settled(cluster.resp(1), "DBSIZE")
        with Resp(cluster.resp(1), LIMIT_S) as client:
            model.check(client)
    equal(left_ingested, set(programs), "who has left ingested files for the other")


def exchange_snapshots(programs):
    with Cluster(3, OPTIONS) as cluster:
        staged = cluster.data_directory(3) / "snapshots"
        cluster.restart_with(programs[0], [1, 2, 3])
        for sender, receiver in (programs, programs[::-1]):
            cluster.restart_with(sender, [1, 2])
            cluster.stop(3)
            values = fill(cluster.resp(1), 24)
            wait_log_is_cut(cluster, 3, 24 * MEGABYTE)
            wait_installed(cluster.start_with(receiver, 3))
            expect_local(cluster, 3, values)
            cluster.restart_with(sender, [3])
            expect_local(cluster, 3, values)
            # The receiver stages table files, and the other version finds them after a crash.
            for name in ("progress", "ingest"):
                start = functools.partial(cluster.start_with, receiver)
                values = interrupt_refill(cluster, start, staged / name)
                note(f"left staged: {sorted(os.listdir(staged))}")
                cluster.start_with(sender, 3)
                expect_local(cluster, 3, values)
                wait_until(lambda: not os.listdir(staged), LIMIT_S, "nothing stays staged")
        cluster.stop(3)


def exchange_backups(programs):
    model = Model()
    with Cluster(1, ["--shards", 2, "--table-memory", "1M"]) as cluster:
        url = ["--http", f"127.0.0.1:{cluster.http(1)}"]
        cluster.restart_with(programs[0], [1])
        for number, (writer, reader) in enumerate((programs, programs[::-1])):
            settled(cluster.resp(1), "DBSIZE")
            with Resp(cluster.resp(1), LIMIT_S) as client:
                write_until_compacted(cluster, client, model)
            backup = new_directory() / "backup"
            contains(must(writer, "backup", backup, *url), "is complete")
            cluster.restart_with(reader, [1])
            must(reader, "restore", backup, "--keyspace", "default", "--as", f"copy{number}", *url)
            with Resp(cluster.resp(1), LIMIT_S) as client:
                client.ok("SELECT", f"copy{number}")
                model.check(client)


def add_cases(name, find_program):
    for sentence, steps in (
            ("take turns at flushing and compacting one directory, also after kills", take_turns),
            ("send each other snapshots, and finish each other's installations",
             exchange_snapshots),
            ("restore each other's backups", exchange_backups)):
        @case(f"{name} on RocksDB 7 and the archive {sentence}")
        def run_steps(steps=steps):
            steps((with_rocksdb_7(find_program()), with_rocksdb_9()))


add_cases("this source", lambda: QUORATE)
add_cases(released.RELEASE, released.program)
main()
