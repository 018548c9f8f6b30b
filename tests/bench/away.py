#!/usr/bin/python3
"""`make bench NAME=away`: a replica of a leaderless keyspace that was dead for some minutes.

usage: tests/bench/away.py [--minutes N] [--rate N]

Two clusters of three nodes at a time, with N writes a second of 128 bytes to random keys. One
node of each is killed, and started again N minutes later. In one cluster the others have kept all
that it missed, and send that (a stream); in the other one their logs hold little, and it is given
the whole state (a transfer). Shown is how much it missed, and how long it took until it held the
same as the others, while the writes went on. Prints Markdown.
"""
import argparse
import json
import pathlib
import random
import sys
import threading
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import Error, QUORATE, Resp, Serve, http_get, resp, run, wait_until  # noqa: E402

KEYS = 100_000
VALUE_SIZE = 128
LIMIT_S = 300
SAMPLE = 2000
WAYS = {"stream": [], "transfer": ["--log-keep-bytes", "1M"]}


class Load(threading.Thread):
    """Writes at a steady rate to the two nodes that stay."""

    def __init__(self, cluster, rate):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.rate = rate
        self.ended = threading.Event()
        self.written = 0
        self.errors = 0

    def run(self):
        with Resp(self.cluster.resp(1)) as one, Resp(self.cluster.resp(2)) as two:
            for connection in (one, two):
                connection.ok("SELECT", "1")
            begun = time.monotonic()
            while not self.ended.is_set():
                for connection in (one, two):
                    key = f"key{random.randrange(KEYS)}"
                    value = f"{self.written}".ljust(VALUE_SIZE, "x")
                    self.errors += isinstance(connection.command("SET", key, value), Error)
                    self.written += 1
                ahead_s = begun + self.written / self.rate - time.monotonic()
                if ahead_s > 0:
                    time.sleep(ahead_s)


def backlog(cluster):
    """What nodes 1 and 2 have for node 3: writes and bytes."""
    writes = size = 0
    for node in (1, 2):
        status, _, body = http_get(cluster.http(node), "/status")
        if status != 200:
            raise SystemExit(f"away: /status: {status} {body}")
        for entry in (json.loads(body)["leaderless"] or {}).get("backlog", []):
            if entry["node"] == 3:
                writes += entry["writes"]
                size += entry["bytes"]
    return writes, size


def has_the_same(cluster):
    keys = [f"key{i}" for i in random.sample(range(KEYS), SAMPLE)]
    found = []
    for node in (1, 3):
        with Resp(cluster.resp(node)) as connection:
            connection.ok("SELECT", "1")
            found.append(connection.command("Q.WITH", "LEVEL", "one", "MGET", *keys))
    return found[0] == found[1]


def begin(way):
    cluster = Serve(3, options=["--shards", "4", *WAYS[way]])
    cluster.start_all()
    cluster.wait_ready()
    code, out, err = run([QUORATE, "keyspace", "create", "away", "--engine", "leaderless", "--rf",
                          "3", "--shards", "4", "--number", "1", "--http",
                          f"127.0.0.1:{cluster.http(1)}"])
    if code != 0:
        raise SystemExit(out + err)
    for node in (1, 2, 3):
        wait_until(lambda node=node: resp(cluster.resp(node), "SELECT", "1") == "OK", 10,
                   "the node knows the keyspace")
    return cluster


def come_back(way, cluster, load, written_before):
    """The row of one cluster."""
    kept, size = backlog(cluster)
    missed = load.written - written_before
    begun = time.monotonic()
    cluster.start(3)
    cluster.wait_ready([3])
    ready_s = time.monotonic() - begun
    wait_until(lambda: backlog(cluster)[0] < load.rate, LIMIT_S, "the node has caught up")
    caught_up_s = time.monotonic() - begun
    load.ended.set()
    load.join()
    wait_until(lambda: has_the_same(cluster), LIMIT_S, "it has the same as the others")
    states = cluster.processes[3].stderr().count("event=transfer_ends")
    return (f"| {way} | {missed} | {load.errors} | {kept} | {size / 1e6:.1f} | {ready_s:.1f} "
            f"| {caught_up_s:.1f} | {states} |")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    parser.add_argument("--minutes", type=float, default=10)
    parser.add_argument("--rate", type=int, default=300, help="writes a second")
    arguments = parser.parse_args()
    clusters = {way: begin(way) for way in WAYS}
    loads = {way: Load(cluster, arguments.rate) for way, cluster in clusters.items()}
    for load in loads.values():
        load.start()
    time.sleep(5)
    before = {way: load.written for way, load in loads.items()}
    for cluster in clusters.values():
        cluster.processes[3].kill()
    time.sleep(arguments.minutes * 60)
    print(f"A node was dead for {arguments.minutes:g} minutes; {arguments.rate} writes a second.\n")
    print("| given by | missed | errors | kept for it | MB | s to ready | s to the same | states |")
    print("|---|---|---|---|---|---|---|---|")
    for way, cluster in clusters.items():
        print(come_back(way, cluster, loads[way], before[way]), flush=True)
    for cluster in clusters.values():
        for process in cluster.processes.values():
            process.kill()


if __name__ == "__main__":
    main()
