#!/usr/bin/python3
# takes: 30 s
# time limit: 900 s
"""Backups, restores and changes of membership say how far they are."""
import contextlib
import os
import pty
import random
import re
import subprocess
import time

import e2e_path  # noqa: F401
from harness import QUORATE, Process, Resp, Serve, case, equal, expect, main, note, wait_until
from helpers.limited_cluster import KEYSPACE, Data, LimitedCluster

LIMIT_S = 200
MIB = 1 << 20
VALUE_SIZE = 50_000
OPTIONS = ["--shards", 2, "--table-memory", "1M", "--request-timeout-ms", 60000]


def fill(nodes, size):
    with Resp(nodes.resp(1), LIMIT_S) as client:
        for number in range(size // VALUE_SIZE):
            value = random.randbytes(VALUE_SIZE)
            wait_until(lambda: client.command("SET", number, value) == "OK", LIMIT_S, "SET")


def tool(nodes, *words):
    return [QUORATE, *map(str, words), "--http", f"127.0.0.1:{nodes.http(1)}"]


def on_terminal(command):
    """What the command writes to its standard error, which is a terminal."""
    reader, writer = pty.openpty()
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=writer, timeout=LIMIT_S)
    os.close(writer)
    text = b""
    with contextlib.suppress(OSError), open(reader, "rb", buffering=0) as terminal:
        while piece := terminal.read(4096):
            text += piece
    equal(done.returncode, 0, text)
    return text.decode()


@case("a backup and a restore show their bytes and a rate")
def backup_and_restore():
    with Serve(1, OPTIONS) as source, Serve(1, OPTIONS) as target:
        source.start_all()
        target.start_all()
        fill(source, 5 * MIB)
        path = source.directory / "backup"
        text = on_terminal(tool(source, "backup", path))
        text += on_terminal(tool(target, "restore", path))
        for what in ("backup", "verify", "restore"):
            expect(re.search(rf"{what}: +\d+ %, [\d.]+ MiB, [\d.]+ MiB/s", text), repr(text))


@case("a change of members shows bytes, a rate and an estimate that falls")
def replacement():
    size = 20 * MIB
    with LimitedCluster("raft", options=["--log-keep-bytes", "256K"]) as cluster:
        cluster.cli("reshard", KEYSPACE, "--shards", 2)
        Data(size).load(cluster)
        cluster.start(4)
        wait_until(lambda: cluster.get(4, "/livez")[0] == 200, LIMIT_S, "the new node runs")
        cluster.network.set_rate(MIB)
        command = Process([QUORATE, "member", "replace", 3, cluster.peer(4)], cluster.directory,
                          env=cluster.environment())
        seen = []

        def has_ended():
            time.sleep(0.2)
            moves = cluster.status(1)["moves"]
            if moves and moves["seconds_left"] is not None:
                seen.append(moves)
            return not command.is_running()
        wait_until(has_ended, LIMIT_S, "the replacement ends")
        equal(command.wait(), 0, command.stderr())
        note(command.stderr())
        expect(re.search(r"[\d.]+ of about [\d.]+ MiB, [\d.]+ MiB/s, \d+ s, about \d+ s left",
                         command.stderr()), command.stderr())
        first, last = seen[0], seen[-1]
        expect(last["seconds_left"] < first["seconds_left"], (first, last))
        expect(size / 2 < first["bytes_done"] + first["bytes_left"] < 2 * size, first)
        expect(size / 2 < last["bytes_done"] < 2 * size, last)


main()
