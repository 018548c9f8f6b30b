#!/usr/bin/python3
"""Measures what snapshots cost: the CPU time of a large MGET beside a writer, and the peak memory
of a node with a budget while long reads wait, or while a paused backup has a snapshot.

usage: tests/bench/snapshots.py [mget | reads | pipelines | backup]...     (all by default)
"""
import os
import random
import select
import signal
import statistics
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from harness import (QUORATE, Process, Resp, Serve, encode, equal, expect,  # noqa: E402
                     wait_until)
from helpers.memory_sweep import MIB, take_peak  # noqa: E402
from probes import main_thread_seconds  # noqa: E402

LIMIT_S = 600
PATIENT = ("--request-timeout-ms", LIMIT_S * 1000)
KEYS, ASKED, ROUNDS = 600_000, 90_000, 9
BUDGET_MIB = 256
READERS, MEMBERS = 60, 200_000
PAGES, HOT_PAGES = 2000, 1400
PAGE_SIZE, PAGES_IN_BATCH, WRITTEN = 20_000, 100, 600e6
# The manual's limit of one command at that budget is 180 MiB.
ELEMENT_SIZE, SORTED_MIB = 32000, 175


def mget_seconds(nodes, client, has_writer):
    """The CPU time of the event loop, which includes that of up to 100 SETs a second."""
    request = encode("MGET", *(f"k{i}" for i in random.sample(range(KEYS), ASKED)))
    is_over = threading.Event()

    def write():
        with Resp(nodes.resp(1), LIMIT_S) as writer:
            while has_writer and not is_over.wait(0.01):
                writer.ok("SET", "tick", 1)

    thread = threading.Thread(target=write)
    thread.start()
    began = main_thread_seconds(nodes.processes[1].pid)
    client.send(request)
    select.select([client.socket], [], [], LIMIT_S)
    is_over.set()
    thread.join()
    expect(None not in client.read(), "MGET lacks values")
    return main_thread_seconds(nodes.processes[1].pid) - began


def mget():
    with Serve(1, ["--shards", 1, *PATIENT]) as nodes:
        nodes.start_all()
        with Resp(nodes.resp(1), LIMIT_S) as client:
            for first in range(0, KEYS, 2000):
                client.ok("MSET", *(word for i in range(first, first + 2000)
                                    for word in (f"k{i}", os.urandom(100).hex())))
            rounds = [[mget_seconds(nodes, client, has_writer) for has_writer in (False, True)]
                      for _ in range(ROUNDS)]
    alone, beside = (statistics.median(column) * 1000 for column in zip(*rounds))
    print(f"MGET of {ASKED} keys: {alone:.0f} ms of CPU time alone, {beside:.0f} ms beside a "
          f"writer, ratio {beside / alone:.2f} (medians of {ROUNDS} alternating rounds)")


def write_pages(client, key_count):
    """Returns the bytes that the node has accepted."""
    client.send(b"".join(encode("SET", f"page:{random.randrange(key_count)}", os.urandom(PAGE_SIZE))
                         for _ in range(PAGES_IN_BATCH)))
    return PAGE_SIZE * [client.read() for _ in range(PAGES_IN_BATCH)].count("OK")


def print_peak(nodes, what):
    print(f"{what}: {take_peak(nodes, 1) >> 20} MiB at the peak, of a budget of {BUDGET_MIB}")


def waiting_reads(what, around=()):
    """Keeps slow reads waiting while another database is written. Each of them stands between two
    writes `around`, if that is given."""
    write = encode(*around) if around else b""
    request = write + encode("SINTERCARD", 4, "set0", "set1", "set2", "set3") + write
    with Serve(1, ["--memory", f"{BUDGET_MIB}M", "--shards", 1, *PATIENT]) as nodes:
        nodes.start_all()
        with Resp(nodes.resp(1), LIMIT_S) as client:
            for first in range(0, MEMBERS, 5000):
                client.ok("SADD", "set0", *range(first, first + 5000))
            for i in (1, 2, 3):
                client.ok("COPY", "set0", f"set{i}")
            client.ok("SELECT", 1)
            written, readers = 0, []
            while written < WRITTEN:
                ready = select.select([reader.socket for reader in readers], [], [], 0)[0]
                for reader in [reader for reader in readers if reader.socket in ready]:
                    if str(MEMBERS).encode() in reader.socket.recv(4096):
                        readers.remove(reader)
                        reader.close()
                while len(readers) < min(READERS, 10 + written // 8e6):
                    readers.append(Resp(nodes.resp(1), LIMIT_S))
                    readers[-1].send(request)
                written += write_pages(client, PAGES)
        print_peak(nodes, f"{len(readers)} {what}")


def backup():
    """The pages are overwritten often, so the layer that the snapshot keeps is as large as any."""
    with Serve(1, ["--memory", f"{BUDGET_MIB}M", "--shards", 1, *PATIENT]) as nodes:
        nodes.start_all()
        with Resp(nodes.resp(1), LIMIT_S) as client:
            for _ in range(SORTED_MIB * MIB // ELEMENT_SIZE // 16):
                client.ok("RPUSH", "list", *(os.urandom(ELEMENT_SIZE) for _ in range(16)))
            for _ in range(50):
                write_pages(client, HOT_PAGES)
            target = nodes.directory / "backup"
            tool = Process([QUORATE, "backup", target, "--http", f"127.0.0.1:{nodes.http(1)}"],
                           nodes.directory, "backup")
            wait_until(lambda: any(path.stat().st_size > 0
                                   for path in nodes.directory.glob("*backup*/*")),
                       LIMIT_S, "the backup has begun")
            tool.send_signal(signal.SIGSTOP)
            expect(not (target / "manifest.json").exists(),
                   "the backup has ended before it could be paused")
            for _ in range(50):
                write_pages(client, HOT_PAGES)
            sort = ("list", "ALPHA", "LIMIT", 0, 1)
            equal(len(client.ok("SORT_RO", *sort)), 1)
            equal(client.command("SORT", *sort, "STORE", "first"), 1)
            tool.send_signal(signal.SIGCONT)
            equal(tool.wait(LIMIT_S), 0, "the backup's exit code")
        print_peak(nodes, f"a paused backup beside SORT of {SORTED_MIB} MiB")


PARTS = {"mget": mget,
         "reads": lambda: waiting_reads("waiting long reads"),
         "pipelines": lambda: waiting_reads("long reads between two writes", ("INCR", "count")),
         "backup": backup}

if __name__ == "__main__":
    for name in sys.argv[1:] or PARTS:
        PARTS[name]()
