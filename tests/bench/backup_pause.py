#!/usr/bin/python3
"""`make bench NAME=backup-pause`: for how long a backup pauses the writes of many databases.

usage: tests/bench/backup_pause.py [--databases N,...] [--backups N] [--shards N] [--keys N]

On three nodes, the first database has --shards shards and --keys keys, and the others one of each.
A client writes to the first database without a break, and so does another to the last. The pause of
a backup is the longest write of either while `quorate backup` runs. For comparison, the same is
measured for as long without a backup, and during a KEYS of the first database. Prints Markdown, and
exits with 1 if the median pause for 16 databases reaches 100 ms.
"""
import argparse
import pathlib
import statistics
import sys
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import QUORATE, Resp, Serve, equal, new_directory, run, wait_until  # noqa: E402

TARGET_MS = 100
TARGET_DATABASES = 16


def connect(cluster, database):
    client = Resp(cluster.resp(1), 60)
    wait_until(lambda: client.command("SELECT", database) == "OK", 30, f"database {database}")
    client.ok("SET", "key", "value")
    return client


def longest_write_ms(clients, action):
    """Returns the longest write while `action` runs, and the seconds that it took."""
    times, ends = [], threading.Event()

    def write(client):
        while not ends.is_set():
            began = time.monotonic()
            client.ok("INCR", "count")
            times.append(time.monotonic() - began)
    threads = [threading.Thread(target=write, args=(client,)) for client in clients]
    for thread in threads:
        thread.start()
    began = time.monotonic()
    try:
        action()
    finally:
        ends.set()
        for thread in threads:
            thread.join()
    return 1000 * max(times), time.monotonic() - began


def measure(databases, options):
    """Returns the longest write during each backup, an equal time without one, and each KEYS."""
    with Serve(3, ["--shards", options.shards]) as cluster:
        cluster.start_all()
        address = f"127.0.0.1:{cluster.http(1)}"

        def quorate(*words):
            code, _, errors = run([QUORATE, *words, "--http", address], 120)
            equal(code, 0, errors)
        for database in range(1, databases):
            quorate("keyspace", "create", f"db{database}", "--number", database, "--shards", 1)
        clients = [connect(cluster, database) for database in range(databases)]
        reader = connect(cluster, 0)
        for first in range(1, options.keys, 1000):
            names = range(first, min(first + 1000, options.keys))
            reader.ok("MSET", *(word for name in names for word in (name, "value")))
        writers, paused, unpaused, listed = [connect(cluster, 0), clients[-1]], [], [], []
        for _ in range(options.backups):
            ms, seconds = longest_write_ms(writers, lambda: quorate("backup", new_directory()))
            paused.append(ms)
            unpaused.append(longest_write_ms(writers, lambda: time.sleep(seconds))[0])
            listed.append(longest_write_ms(writers, lambda: reader.ok("KEYS", "key*"))[0])
        return paused, unpaused, listed


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--databases", default="2,16,64")
    parser.add_argument("--backups", type=int, default=20)
    parser.add_argument("--shards", type=int, default=1)
    parser.add_argument("--keys", type=int, default=1)
    options = parser.parse_args()
    print("| databases | longest write during a backup: median; worst, ms | without a backup "
          "| during KEYS |\n|---|---|---|---|")
    is_missed = False
    for databases in map(int, options.databases.split(",")):
        series = measure(databases, options)
        cells = " | ".join(f"{statistics.median(ms):.0f}; {max(ms):.0f}" for ms in series)
        print(f"| {databases} | {cells} |", flush=True)
        is_missed |= databases == TARGET_DATABASES and statistics.median(series[0]) >= TARGET_MS
    sys.exit(is_missed)


main()
