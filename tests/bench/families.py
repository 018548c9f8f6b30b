#!/usr/bin/python3
"""`make bench NAME=families`: each command family on three durable nodes, beside one durable Redis.

usage: tests/bench/families.py [--sizes N,N] [--requests N] [--rounds N]

redis-benchmark sends each command from 50 clients to the leader, on a key with that many elements.
Redis has `appendfsync always`. The two take turns, each waits until the other's background work has
ended, and the rates are medians. The first round finds the least in the cache. Prints Markdown.
"""
import argparse
import pathlib
import statistics
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e")]
from harness import Error, Resp, encode, equal, expect, run, wait_until  # noqa: E402
from probes import machine  # noqa: E402
from report.systems import Quorate, Redis  # noqa: E402

RANDOM = "__rand_int__"
SCRIPT = "redis.call('zincrby', KEYS[1], 1, ARGV[1]) return redis.call('zrank', KEYS[1], ARGV[1])"
CHUNK = 500


def member(number):
    return f"{number:012d}"


# The commands that put elements with the given numbers into the key.
FILL = {
    "zset": lambda numbers: [("ZADD", "zset", *(w for n in numbers for w in (n, member(n))))],
    "list": lambda numbers: [("RPUSH", "list", *map(member, numbers))],
    "set": lambda numbers: [("SADD", "set", *map(member, numbers))],
    "hash": lambda numbers: [("HSET", "hash", *(w for n in numbers for w in (member(n), n)))],
    "stream": lambda numbers: [("XADD", "stream", "*", "f", n) for n in numbers],
    "bitmap": lambda numbers: [("SETBIT", "bitmap", numbers[-1], 1)],
    "hll": lambda numbers: [("PFADD", "hll", *map(member, numbers))],
}


def commands(size):
    return [("ZINCRBY", "zset", 1, RANDOM), ("ZRANK", "zset", RANDOM),
            ("LMOVE", "list", "list", "LEFT", "RIGHT"), ("SRANDMEMBER", "set"),
            ("HINCRBY", "hash", RANDOM, 1),
            ("XADD", "stream", "MAXLEN", "~", size, "*", "f", RANDOM),
            ("BITFIELD", "bitmap", "INCRBY", "u8", size // 2, 1), ("PFADD", "hll", RANDOM),
            ("EVAL", SCRIPT, 1, "zset", RANDOM)]


def fill(port, size):
    with Resp(port, 120) as client:
        for first in range(0, size, CHUNK):
            numbers = range(first, min(first + CHUNK, size))
            lines = [line for make in FILL.values() for line in make(numbers)]
            client.send(b"".join(encode(*line) for line in lines))
            for reply in [client.read() for _ in lines]:
                expect(not isinstance(reply, Error), reply)


def rate(system, size, requests, command):
    port = system.ports("leader")[0]
    code, out, err = run(["redis-benchmark", "-p", port, "-c", 50, "-n", requests, "-r", size,
                          "--csv", *command], limit_s=300)
    equal(code, 0, err)
    system.settle()
    return float(out.strip().rsplit('","', 7)[1])


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--sizes", default="1000,1000000")
    parser.add_argument("--requests", type=int, default=100000)
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    print(f"{machine()}; median of {arguments.rounds}\n\n"
          "| command | elements | Quorate | Redis | ratio | by round |\n|---|---|---|---|---|---|")
    for size in map(int, arguments.sizes.split(",")):
        with Quorate(3, 0) as quorate, Redis(1, 0) as redis:
            # Otherwise the leader moves after 5 s, and the clients are at a follower from then on.
            wait_until(quorate.has_preferred_leaders, 120, "the preferred node leads")
            systems = [quorate, redis]
            for system in systems:
                fill(system.ports("leader")[0], size)
                system.settle(window_s=0.2)
            for command in commands(size):
                rounds = [[rate(system, size, arguments.requests, command) for system in systems]
                          for _ in range(arguments.rounds)]
                ours, theirs = map(statistics.median, zip(*rounds))
                by_round = " ".join(f"{pair[0] / pair[1]:.2f}" for pair in rounds)
                print(f"| {command[0]} | {size:,} | {ours:,.0f} | {theirs:,.0f} | "
                      f"{ours / theirs:.2f} | {by_round} |", flush=True)


if __name__ == "__main__":
    main()
