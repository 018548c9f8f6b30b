#!/usr/bin/python3
"""A node whose data directory disappears while it runs."""
import contextlib
import shutil

from harness import QUORATE, Resp, Serve, case, contains, equal, expect, main, run, settled


def expect_failed(process):
    equal(process.wait(), 1)
    contains(process.stderr(), "the data directory was deleted or moved")


@case("no write is acknowledged after the data directory was deleted")
def no_write():
    with Serve(1, ["--shards", "1"]) as server:
        server.start_all()
        with Resp(server.resp(1)) as client:
            client.ok("SET", "a", 1)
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
            damage(server.data_directory(1))
            expect_failed(server.processes[1])


@case("doctor reports such a member, and the others go on")
def doctor():
    with Serve(3, ["--shards", "1"]) as cluster:
        cluster.start_all()
        shutil.rmtree(cluster.data_directory(3))
        expect_failed(cluster.processes[3])
        equal(settled(cluster.resp(1), "SET", "a", 1), "OK")
        code, out, _ = run([QUORATE, "doctor", "--http", f"127.0.0.1:{cluster.http(1)}"])
        equal(code, 1, out)


if __name__ == "__main__":
    main()
