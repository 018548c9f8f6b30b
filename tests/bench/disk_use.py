#!/usr/bin/python3
"""`make bench NAME=disk-use`: what one node writes to its disk, and when it frees deleted data.

usage: tests/bench/disk_use.py [--keys N] [--value-size BYTES] [--passes N]
                               [--only overwrites|deletions]

overwrites  Fills the keys, and overwrites random ones, at least --passes times as many, from the
            end of one compaction to the end of another. Reports the bytes written and the CPU time
            for each overwrite. Half a pass later it times SCAN, and a start after kill -9.
deletions   Stores 500 MB and deletes them in three ways, while a client writes 200 KB a second.
            Reports when they count as garbage, and when nine tenths of their space are free.
"""
import argparse
import contextlib
import pathlib
import random
import re
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import (QUORATE, Resp, Serve, equal, http_get, run, settled,  # noqa: E402
                     wait_until)

BATCH_SIZE = 1 << 19
DELETED_SIZE = 500_000_000
DELETED_VALUE_SIZE = 1000
LIMIT_S = 120
NOISE = memoryview(random.randbytes(64 * BATCH_SIZE))


def metric(node, name):
    found = re.search(rf"^{name} (\S+)$", http_get(node.http(1), "/metrics")[2].decode(), re.M)
    return float(found.group(1)) if found else 0


def batches(numbers, value_size):
    """Lists of names, each followed by a random value."""
    count = BATCH_SIZE // value_size
    for first in range(0, len(numbers), count):
        noise = NOISE[random.randrange(len(NOISE) - BATCH_SIZE):][:BATCH_SIZE].tobytes()
        yield [word for i, number in enumerate(numbers[first:first + count])
               for word in (b"key:%d" % number, noise[i * value_size:(i + 1) * value_size])]


def costs(node):
    """Bytes written to the disk, CPU seconds of the process, and those of its compactions."""
    process = pathlib.Path(f"/proc/{node.processes[1].pid}")
    written = int(re.search(r"^wchar: (\d+)", (process / "io").read_text(), re.M).group(1))
    ticks = sum(map(int, (process / "stat").read_text().rpartition(")")[2].split()[11:13]))
    compacting = 0
    for task in process.glob("task/*"):
        with contextlib.suppress(OSError):  # Short threads end meanwhile.
            if (task / "comm").read_text().startswith("rocksdb:low"):
                compacting += int((task / "schedstat").read_text().split()[0])
    return written, ticks / 100, compacting / 1e9


def time_scan(node, client):
    """CPU time of a call in µs, without that of compactions."""
    before, cursor, calls = costs(node), 0, 2000
    for _ in range(calls):
        cursor = client.command("SCAN", cursor, "COUNT", 100)[0]
    _, cpu_s, compacting_s = (new - old for new, old in zip(costs(node), before))
    return (cpu_s - compacting_s) / calls * 1e6


def overwrites(arguments):
    with Serve(1) as node:
        node.start_all()
        client = Resp(node.resp(1), LIMIT_S)

        def write(numbers):
            for words in batches(numbers, arguments.value_size):
                client.ok("MSET", *words)

        def overwrite_until_compacted(count_min):
            count, sizes = 0, [0, 0]
            while count <= count_min or sizes[-1] >= sizes[-2]:
                write(random.choices(range(arguments.keys), k=arguments.keys // 50))
                count += arguments.keys // 50
                sizes.append(metric(node, "quorate_data_bytes"))
            return count
        write(range(arguments.keys))
        overwrite_until_compacted(arguments.keys // 2)
        before = costs(node)
        count = overwrite_until_compacted(arguments.passes * arguments.keys)
        written, cpu_s, compacting_s = (new - old for new, old in zip(costs(node), before))
        print(f"for each overwrite: {written / count:.0f} bytes written, "
              f"{cpu_s / count * 1e6:.1f} µs, of which {compacting_s / count * 1e6:.2f} compacting")
        write(random.choices(range(arguments.keys), k=arguments.keys // 2))
        print(f"{metric(node, 'quorate_data_bytes') / 1e6:.0f} MB in files, "
              f"{metric(node, 'quorate_data_level0_files'):.0f} files in level 0, "
              f"{metric(node, 'quorate_data_merges_total'):.0f} deferred merges")
        print(f"SCAN of 100 keys: {time_scan(node, client):.0f} µs")
        node.processes[1].kill()
        began = time.monotonic()
        node.start_all()
        settled(node.resp(1), "GET", "key:0")
        print(f"start: {time.monotonic() - began:.1f} s, {costs(node)[1]:.1f} s of CPU time")


def table_bytes(node):
    total = 0
    for path in (node.data_directory(1) / "db").glob("*.sst"):
        with contextlib.suppress(OSError):  # It was deleted meanwhile.
            total += path.stat().st_size
    return total


def deletion(way):
    with Serve(1, ["--memory", "1G"]) as node:
        node.start_all()
        client, writer = Resp(node.resp(1), LIMIT_S), Resp(node.resp(1), LIMIT_S)

        def keyspace(*words):
            equal(run([QUORATE, "keyspace", *words, "--http", f"127.0.0.1:{node.http(1)}"])[0], 0)
        if way == "keyspace drop":
            keyspace("create", "doomed", "--number", "1", "--rf", "1")
            settled(node.resp(1), "SELECT", 1)
            client.ok("SELECT", 1)
        for words in batches(range(DELETED_SIZE // DELETED_VALUE_SIZE), DELETED_VALUE_SIZE):
            client.ok(*(("RPUSH", "list", *words[1::2]) if way == "DEL" else ("MSET", *words)))
        before, began, counted_s = table_bytes(node), time.monotonic(), []
        if way == "keyspace drop":
            keyspace("drop", "doomed", "--force")
        else:
            client.ok(*(("DEL", "list") if way == "DEL" else ("FLUSHALL", "ASYNC")))

        def is_free():
            writer.ok("SET", "session", random.randbytes(10_000))
            time.sleep(0.04)
            left = table_bytes(node)
            if metric(node, "quorate_data_garbage_bytes") > left / 2 or left < before / 2:
                counted_s.append(time.monotonic() - began)
            return left < before / 10
        wait_until(is_free, LIMIT_S, "the space is free")
        print(f"{way}: {before / 1e6:.0f} MB in files, counted after {counted_s[0]:.1f} s, "
              f"free after {time.monotonic() - began:.1f} s")


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--value-size", type=int, default=1024)
    parser.add_argument("--passes", type=float, default=3)
    parser.add_argument("--only", choices=["overwrites", "deletions"])
    arguments = parser.parse_args()
    if arguments.only != "deletions":
        overwrites(arguments)
    if arguments.only != "overwrites":
        for way in "FLUSHALL", "keyspace drop", "DEL":
            deletion(way)


main()
