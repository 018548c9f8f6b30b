#!/usr/bin/env python3
# takes: 20 s
# time limit: 1200 s
"""Snapshots between real nodes: sent once, ingested, and exchanged with the previous release."""
import contextlib
import os
import signal
import socket
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Serve, case, contains, equal, expect, http_get,
                     main, note, resp, run, settled, wait_until)
from helpers import released
from helpers.peer_proxy import Proxy
from helpers.refills import (LIMIT_S, MEGABYTE, OPTIONS, expect_local, fill, interrupt_refill,
                             refill, wait_installed, wait_log_is_cut)


class Meter(Proxy):
    """Counts the bytes that it passes on, and breaks every connection from `limit` bytes on."""

    size = 0
    limit = float("inf")

    def copy(self, passage, source, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while (data := source.recv(1 << 16)) and self.size < self.limit:
                self.size += len(data)
                sink.sendall(data)
        passage.close()

    def cut_at(self, size):
        self.limit = size
        wait_until(lambda: self.size >= size, LIMIT_S, f"{size} bytes have passed")


@case("a snapshot is compressed, and outlasts a cut, a change of leader and a kill of its receiver")
def sent_once():
    with Serve(3, OPTIONS) as cluster, \
            contextlib.closing(Meter(cluster.peer(3), cluster.peer(3) + 2)) as link:
        behind = {"peer": f"127.0.0.1:{link.to}", "advertise": f"127.0.0.1:{cluster.peer(3)}"}
        cluster.start(1)
        cluster.start(2)
        cluster.start(3, **behind)
        cluster.wait_ready()
        settled(cluster.resp(3), "SET", "deleted", "old")
        expect_local(cluster, 3, {"deleted": b"old"})
        cluster.processes[3].stop()
        settled(cluster.resp(1), "DEL", "deleted")
        values = fill(cluster.resp(1), 60)
        wait_log_is_cut(cluster, 3, 60 * MEGABYTE)
        stored = 30 * MEGABYTE

        link.size, link.limit = 0, stored * 0.5
        cluster.start(3, **behind)
        link.cut_at(stored * 0.5)
        sender = cluster.leader()
        code, _, errors = run([QUORATE, "leader", "evict", sender,
                               "--http", f"127.0.0.1:{cluster.http(1)}"])
        equal(code, 0, errors)
        wait_until(lambda: cluster.leader() not in (sender, 3), LIMIT_S, "another node leads")
        values.update(fill(cluster.resp(1), 0.6))
        time.sleep(35 if LONG else 0)
        link.cut_at(stored * 0.8)
        fifth = cluster.data_directory(3) / "snapshots" / "part-4"
        wait_until(fifth.exists, LIMIT_S, "four parts are complete")
        cluster.processes[3].stop(signal.SIGKILL)
        first = fifth.with_name("part-0").stat().st_ino
        link.limit = float("inf")
        wait_installed(cluster.start(3, **behind))
        tables = os.scandir(cluster.data_directory(3) / "db")
        expect(first in [table.inode() for table in tables], "a part is a file of the database")
        expect_local(cluster, 3, {**values, "deleted": None})
        note(f"{link.size / MEGABYTE:.1f} MB sent for 60 MB of values")
        # The kill loses up to one part of 4 MiB. Starting over once would cost at least half more.
        expect(link.size < stored * 1.45, f"{link.size} bytes were sent")
        wait_until(lambda: not list(fifth.parent.iterdir()), LIMIT_S, "nothing stays staged")


@case("parts that are damaged while their node is down, or while it runs, are fetched again")
def damaged_parts():
    with Serve(3, OPTIONS) as cluster, \
            contextlib.closing(Meter(cluster.peer(3), cluster.peer(3) + 2)) as link:
        behind = {"peer": f"127.0.0.1:{link.to}", "advertise": f"127.0.0.1:{cluster.peer(3)}"}
        cluster.start(1)
        cluster.start(2)
        cluster.start(3, **behind)
        cluster.wait_ready()
        cluster.processes[3].stop()
        values = fill(cluster.resp(1), 36)
        wait_log_is_cut(cluster, 3, 36 * MEGABYTE)
        link.size, link.limit = 0, 11 * MEGABYTE
        process = cluster.start(3, **behind)
        staged = cluster.data_directory(3) / "snapshots"
        wait_until((staged / "part-2").exists, LIMIT_S, "two parts are complete")
        process.stop(signal.SIGKILL)
        os.truncate(staged / "part-1", 2 * MEGABYTE)
        link.limit = link.size + 7 * MEGABYTE
        process = cluster.start(3, **behind)
        wait_until(lambda: "file=snapshots/part-1" in process.stderr(), LIMIT_S, "it is noticed")
        with open(staged / "part-0", "r+b") as part:
            part.seek(2 * MEGABYTE)
            part.write(bytes(512))
        link.limit = float("inf")
        wait_installed(process)
        expect_local(cluster, 3, values)
        contains(process.stderr(), "snapshot_damaged group=1 file=snapshots/part-0")
        expect("level=error" not in process.stderr(), process.stderr())


@case("the previous release and this one refill each other")
def mixed():
    with released.Mixed(3, OPTIONS) as cluster:
        cluster.start_all_released()
        expect_local(cluster, 3, refill(cluster, 3, cluster.start))
        cluster.upgrade(2)
        expect_local(cluster, 1, refill(cluster, 1, cluster.start_released))


@case("both releases start on each other's unfinished transfers and installations")
def upgrade_and_rollback():
    with released.Mixed(3, OPTIONS) as cluster:
        cluster.start_all_released()
        staged = cluster.data_directory(3) / "snapshots"
        programs = cluster.start_released, cluster.start
        for name in ("progress", "ingest"):
            for first, second in (programs, programs[::-1]):
                values = interrupt_refill(cluster, first, staged / name)
                note(f"{second.__name__} finds {sorted(os.listdir(staged))}")
                process = second(3)
                expect_local(cluster, 3, values)
                wait_until(lambda: not os.listdir(staged), LIMIT_S, "nothing stays staged")
                expect("level=error" not in process.stderr(), process.stderr())


@case("/livez answers while a start waits for the disk, also for a further cell")
def slow_start():
    with Serve(1, ["--shards", 1, "--cells", 2]) as alone:
        alone.start_all()
        settled(alone.resp(1), "SET", "cat", "tom")
        alone.processes[1].stop()
        # RocksDB blocks on a pipe in the place of this file.
        current = alone.data_directory(1) / "cell-2" / "db" / "CURRENT"
        kept = current.rename(alone.directory / "CURRENT")
        os.mkfifo(current)
        alone.start(1)
        pipe = wait_until(lambda: os.open(current, os.O_WRONLY | os.O_NONBLOCK), LIMIT_S, "a read")
        wait_until(lambda: http_get(alone.http(1), "/livez")[0] == 200, LIMIT_S, "/livez")
        status, _, body = http_get(alone.http(1), "/readyz")
        equal(status, 503)
        contains(body.decode(), "this node is starting")
        os.write(pipe, kept.rename(current).read_bytes())
        os.close(pipe)
        alone.wait_ready()
        equal(resp(alone.resp(1), "GET", "cat"), b"tom")


if __name__ == "__main__":
    main()
