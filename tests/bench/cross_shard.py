#!/usr/bin/python3
"""What crossing shards costs: rates and CPU time on three nodes with eight shards.

usage: tests/bench/cross_shard.py [REQUESTS]

The load is redis-benchmark with 50 connections to one node, on a million random keys. MSET and MGET
are compared with a keyspace that splits them instead (--cross-shard refuse). The job queues are
those of tests/bench/queues, with 50 jobs in circulation and 10 running. Prints Markdown.
"""
import json
import os
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e")]
import node_packages  # noqa: E402
from harness import QUORATE, Serve, equal, need, run  # noqa: E402

QUEUES = ROOT / "tests" / "bench" / "queues"
QUEUE_SECONDS = 5
# Sidekiq has no prefix for its keys, and writes the key `queues` together with each job.
TAG = "{queues}"
TRANSFER = "redis.call('DECRBY', KEYS[1], 5) return redis.call('INCRBY', KEYS[2], 5)"
KEYS = [f"k{i}:__rand_int__" for i in range(100)]
MSET = ["MSET", *[word for key in KEYS for word in (key, "value")]]


def cpu_s(cluster: Serve) -> float:
    ticks = 0
    for process in cluster.processes.values():
        fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def measure(cluster: Serve, name: str, count: int, words: list[str], clients: int = 50) -> None:
    began, used = time.monotonic(), cpu_s(cluster)
    code, _, err = run([need("redis-benchmark"), "-p", str(cluster.resp(1)), "-q", "-c",
                        str(clients), "-r", "1000000", "-n", str(count), *words], limit_s=300)
    equal(code, 0, err)
    rate = count / (time.monotonic() - began)
    print(f"| {name} | {rate:,.0f} | {(cpu_s(cluster) - used) / count * 1e6:,.0f} |", flush=True)


def measure_queue(cluster: Serve, name: str, tag: str) -> None:
    used = cpu_s(cluster)
    load = [cluster.resp(1), 1, QUEUE_SECONDS, 50]
    command = ([need("node"), QUEUES / "bullmq.js", *load, 10] if name == "BullMQ" else
               [need("sidekiq"), "-c", 10, "-q", tag or "default", "-r", QUEUES / "sidekiq.rb"])
    code, out, err = run(command, limit_s=300, env={**node_packages.ENVIRONMENT, "TAG": tag,
                                                    "BENCH": " ".join(map(str, load))})
    equal(code, 0, err)
    counts = json.loads(out.splitlines()[-1])
    cpu_us = (cpu_s(cluster) - used) / counts["all_operations"] * 1e6
    print(f"| {name} job {'with' if tag else 'without'} a hash tag | "
          f"{counts['operations'] / QUEUE_SECONDS:,.0f} | {cpu_us:,.0f} |", flush=True)


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 20000
    node_packages.install()
    print("| request | per second | CPU µs of all nodes |\n|---|---|---|")
    for rule in ("allow", "refuse"):
        with Serve(3, options=["--shards", "8"]) as cluster:
            cluster.start_all()
            equal(run([QUORATE, "keyspace", "alter", "default", "--cross-shard", rule, "--http",
                       f"127.0.0.1:{cluster.http(1)}"])[0], 0)
            if rule == "allow":
                near, far = (["EVAL", TRANSFER, "2", "{a}__rand_int__", tag + "__rand_int__"]
                             for tag in ("{a}", "{b}"))
                measure(cluster, "transfer by script within a shard", count, near)
                measure(cluster, "transfer by script across two shards", count, far)
                measure(cluster, "the same from one client", count // 20, far, clients=1)
                for queue in ("BullMQ", "Sidekiq"):
                    for tag in (TAG, ""):
                        measure_queue(cluster, queue, tag)
            how = "atomic" if rule == "allow" else "split"
            measure(cluster, f"MSET of 100 keys, {how}", count // 10, MSET)
            measure(cluster, f"MGET of 100 keys, {how}", count // 4, ["MGET", *KEYS])


if __name__ == "__main__":
    main()
