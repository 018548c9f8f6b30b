#!/usr/bin/python3
"""`make bench NAME=grow`: what it costs to grow a cluster that is in use.

usage: tests/bench/grow.py [--keys N] [--seconds N]

Three nodes with N keys of 16 bytes and values of 128 bytes, 16 shards. Eight clients write to them,
one request at a time, while nothing happens; while a fourth node joins and takes over its share of
the replicas; while the keyspace goes to 64 shards, and back to 16. Shown is how long each took,
what clients saw meanwhile, how many bytes were handed over beside the least that an even placement
has to move, and how long keys were on their way. Prints Markdown.
"""
import argparse
import json
import os
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import QUORATE, Serve, expect, http_get, resp, run, wait_until  # noqa: E402
from generator import LOADGEN, Load  # noqa: E402
from probes import machine  # noqa: E402
from restart import fill  # noqa: E402

FOUNDERS = (1, 2, 3)
SHARDS, MORE_SHARDS = 16, 64
LIMIT_S = 600
KEY_SIZE, VALUE_SIZE = 16, 128


def map_of(cluster):
    status, _, body = http_get(cluster.http(1), "/v1/cluster")
    expect(status == 200, f"/v1/cluster: {status} {body}")
    return json.loads(body)


def is_spread(cluster):
    """Four nodes hold equally many replicas, and nothing moves."""
    found = map_of(cluster)
    held = [node["replicas"] for node in found["nodes"]]
    still = all(shard["replicas"] == shard["target"] for shard in found["shards"])
    return len(held) == len(FOUNDERS) + 1 and still and max(held) - min(held) <= 1


def join(cluster):
    contacts = ",".join(f"127.0.0.1:{cluster.peer(node)}" for node in FOUNDERS)
    cluster.start(4, cluster=None, join=contacts)
    wait_until(lambda: is_spread(cluster), LIMIT_S, "the fourth node has its share")


def reshard(cluster, shards):
    code, out, err = run([QUORATE, "reshard", "default", "--shards", shards, "--http",
                          f"127.0.0.1:{cluster.http(1)}"], limit_s=LIMIT_S)
    if code != 0:
        raise SystemExit(f"grow: {out}{err}")


def handed_over(cluster):
    """Bytes, longest pause, and pauses by their upper end, of all nodes."""
    size, longest, pauses = 0, 0, {}
    for node in cluster.processes:
        stats = cluster.status(node)["handed_over"]
        size += stats["bytes"]
        longest = max(longest, stats["longest_pause_ms"])
        for each in stats["pauses"]:
            key = each["up_to_ms"] or 10**6
            pauses[key] = pauses.get(key, 0) + each["count"]
    return size, longest, pauses


def share(pauses, before, limit_ms):
    """Percent of the pieces since `before` that took at most so long."""
    now = {key: count - before.get(key, 0) for key, count in pauses.items()}
    total = sum(now.values())
    return 100 * sum(count for key, count in now.items() if key <= limit_ms) / max(total, 1)


def measure(cluster, keys, seconds, change):
    """How long the change takes, and what eight clients see while it is under way."""
    with Load(map(cluster.resp, FOUNDERS), reads=0, clients=8, keys=keys, value_size=VALUE_SIZE,
              warm_up_ms=seconds * 200, duration_ms=seconds * 800) as load:
        time.sleep(seconds * 0.2)
        began = time.monotonic()
        change()
        return time.monotonic() - began, load.figures(tolerance=0.01)


def row(name, took, seen, rest="| | |"):
    return (f"| {name} | {took:.1f} s | {seen['ops_per_s']:.0f} | {seen['p50_us'] / 1000:.1f} | "
            f"{seen['p99_us'] / 1000:.1f} | {seen['max_us'] / 1000:.0f} {rest}")


def reshard_row(cluster, options, before, after):
    size, _, pauses = handed_over(cluster)
    took, seen = measure(cluster, options.keys, options.seconds,
                         lambda: reshard(cluster, after))
    size_now, longest, pauses_now = handed_over(cluster)
    moved = (size_now - size) / 1e6
    least = options.keys * (KEY_SIZE + VALUE_SIZE) * (1 - min(before, after) / max(before, after))
    return row(f"{before} -> {after} shards", took, seen,
               f"| {moved:.0f} ({least / 1e6:.0f}) | {share(pauses_now, pauses, 50):.0f} % within "
               f"50 ms, longest {longest} ms |")


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--keys", type=int, default=1000000)
    parser.add_argument("--seconds", type=int, default=15)
    options = parser.parse_args()
    lines = [f"# Growing, {options.keys} keys", "", f"- {machine()}", "",
             "| while | took | SET/s | p50 ms | p99 ms | longest ms | MB handed over (least) | "
             "keys on their way |", "|---|---|---|---|---|---|---|---|"]
    with Serve(4, ["--shards", SHARDS]) as cluster:
        founders = ",".join(f"127.0.0.1:{cluster.peer(node)}" for node in FOUNDERS)
        for node in FOUNDERS:
            cluster.start(node, cluster=founders)
        cluster.wait_ready(FOUNDERS)
        fill(cluster, FOUNDERS, options.keys)
        wait_until(lambda: resp(cluster.resp(1), "DBSIZE") == options.keys, 60, "all keys")
        lines.append(row("nothing", *measure(cluster, options.keys, options.seconds, lambda: None)))
        lines.append(row("a fourth node joins", *measure(cluster, options.keys, options.seconds,
                                                         lambda: join(cluster))))
        lines.append(reshard_row(cluster, options, SHARDS, MORE_SHARDS))
        lines.append(reshard_row(cluster, options, MORE_SHARDS, SHARDS))
    print("\n".join(lines))


if __name__ == "__main__":
    for program in (ROOT / "build/release/quorate", LOADGEN):
        if not os.access(program, os.X_OK):
            raise SystemExit(f"grow: {program} is missing: build first (make release; tools)")
    main()
