#!/usr/bin/python3
"""A node whose data directory disappears while it runs."""
import contextlib
import pathlib
import shutil
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, main, run, settled,
                     wait_until)


@contextlib.contextmanager
def paused(process):
    """A running node creates and deletes files, which would make copying and removing fail."""
    def is_stopped():
        threads = pathlib.Path(f"/proc/{process.pid}/task").glob("*/stat")
        return all(path.read_text().rpartition(")")[2].split()[0] == "T" for path in threads)
    process.send_signal(signal.SIGSTOP)
    wait_until(is_stopped, 30, "every thread is stopped")
    yield
    process.send_signal(signal.SIGCONT)


def expect_failed(process):
    equal(process.wait(), 1)
    contains(process.stderr(), "the data directory was deleted or moved")


@case("no write is acknowledged after the data directory was deleted")
def no_write():
    with Serve(1, ["--shards", "1"]) as server:
        server.start_all()
        with Resp(server.resp(1)) as client:
            client.ok("SET", "a", 1)
            with paused(server.processes[1]):
                shutil.rmtree(server.data_directory(1))
            with contextlib.suppress(EOFError, OSError):
                expect(client.command("SET", "a", 2) != "OK", "a write to deleted files")
        expect_failed(server.processes[1])


@case("an idle node notices a directory that is moved, replaced by a copy, or lacks a part")
def idle():
    def replace(path):
        shutil.copytree(path, path.with_name("copy"))
        path.rename(path.with_name("moved"))
        path.with_name("copy").rename(path)
    for damage in (lambda path: path.rename(path.with_name("moved")), replace,
                   lambda path: shutil.rmtree(path / "wal"),
                   lambda path: shutil.rmtree(path / "db")):
        with Serve(1, ["--shards", "1"]) as server:
            server.start_all()
            with paused(server.processes[1]):
                damage(server.data_directory(1))
            expect_failed(server.processes[1])


@case("doctor reports such a member, and the others go on")
def doctor():
    with Serve(3, ["--shards", "1"]) as cluster:
        cluster.start_all()
        with paused(cluster.processes[3]):
            shutil.rmtree(cluster.data_directory(3))
        expect_failed(cluster.processes[3])
        equal(settled(cluster.resp(1), "SET", "a", 1), "OK")
        doctor = [QUORATE, "doctor", "--http", f"127.0.0.1:{cluster.http(1)}"]
        wait_until(lambda: run(doctor)[0] == 1, 30, "doctor reports it")


if __name__ == "__main__":
    main()
