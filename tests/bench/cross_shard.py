#!/usr/bin/python3
"""What crossing shards costs: rates and CPU time on three nodes with eight shards.

usage: tests/bench/cross_shard.py [REQUESTS]

The load is redis-benchmark with 50 connections to one node, on a million random keys. MSET and MGET
are compared with a keyspace that splits them instead (--cross-shard refuse). Prints Markdown.
"""
import os
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e")]
from harness import QUORATE, Serve, equal, need, run  # noqa: E402

TRANSFER = "redis.call('DECRBY', KEYS[1], 5) return redis.call('INCRBY', KEYS[2], 5)"
KEYS = [f"k{i}:__rand_int__" for i in range(100)]
MSET = ["MSET", *[word for key in KEYS for word in (key, "value")]]


def cpu_s(cluster: Serve) -> float:
    ticks = 0
    for process in cluster.processes.values():
        fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def measure(cluster: Serve, name: str, count: int, words: list[str]) -> None:
    began, used = time.monotonic(), cpu_s(cluster)
    code, _, err = run([need("redis-benchmark"), "-p", str(cluster.resp(1)), "-q", "-c", "50",
                        "-r", "1000000", "-n", str(count), *words], limit_s=300)
    equal(code, 0, err)
    rate = count / (time.monotonic() - began)
    print(f"| {name} | {rate:,.0f} | {(cpu_s(cluster) - used) / count * 1e6:,.0f} |", flush=True)


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 20000
    print("| request | per second | CPU µs of all nodes |\n|---|---|---|")
    for rule in ("allow", "refuse"):
        with Serve(3, options=["--shards", "8"]) as cluster:
            cluster.start_all()
            equal(run([QUORATE, "keyspace", "alter", "default", "--cross-shard", rule, "--http",
                       f"127.0.0.1:{cluster.http(1)}"])[0], 0)
            if rule == "allow":
                for name, other in (("within a shard", "{a}"), ("across two shards", "{b}")):
                    measure(cluster, f"transfer by script {name}", count,
                            ["EVAL", TRANSFER, "2", "{a}__rand_int__", other + "__rand_int__"])
            how = "atomic" if rule == "allow" else "split"
            measure(cluster, f"MSET of 100 keys, {how}", count // 10, MSET)
            measure(cluster, f"MGET of 100 keys, {how}", count // 4, ["MGET", *KEYS])


if __name__ == "__main__":
    main()
