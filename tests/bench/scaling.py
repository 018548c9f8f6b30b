#!/usr/bin/python3
"""`make bench NAME=scaling`: ten times the size may cost at most twelve times the CPU.

usage: tests/bench/scaling.py [--size N] [--rounds N] [--only WORD ...] [--redis | --instructions]

Each operation runs at a tenth of the size and at the size, at a follower of three nodes with
default settings. The CPU time is that of all nodes' event loops, and the mean of the runs. Prints
Markdown. Fails if a ratio is above twelve, or after an election.

A round is one large run or ten small ones, so both sizes process the same amount of data. The least
of a few small runs would leave out amortized work, such as sealing a layer of the cache, of which
every large run has its share.

--redis measures one Redis instead, for comparison, and judges no ratio.

--instructions counts those of one node's event loop instead, with callgrind and in one round. That
shows the growth of the algorithms, without cache misses and page faults.
"""
import argparse
import pathlib
import re
import statistics
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e")]
import node_packages  # noqa: E402
from cost import under_callgrind  # noqa: E402
from harness import Error, Resp, encode, equal, expect, need, run, wait_until  # noqa: E402
from probes import machine  # noqa: E402
from report import loads  # noqa: E402
from report.systems import Quorate, Redis  # noqa: E402

GROWTH = 10
RATIO_MAX = 12
CHUNK = 1000
LIMIT_S = 600
LARGE_SCRIPT = "return redis.call('incr', KEYS[1]) --" + "x" * 23_000
SIMILAR_STRINGS = ("local seen = {} for i = 1, tonumber(ARGV[1]) do "
                   "seen[ARGV[2] .. i .. ARGV[2]] = true end")


def send(client, lines):
    for first in range(0, len(lines), CHUNK):
        part = lines[first:first + CHUNK]
        client.send(b"".join(encode(*line) for line in part))
        for reply in [client.read() for _ in part]:
            expect(not isinstance(reply, Error), reply)


def fill(client, head, size, words):
    send(client, [(*head, *(word for n in range(first, first + CHUNK) for word in words(n)))
                  for first in range(0, size, CHUNK)])


# Each operation prepares its data, and returns the function that is measured.

def backlog(step):
    def prepare(client, size):
        def node(step):
            port = client.socket.getpeername()[1]
            code, _, err = run([need("node"), loads.QUEUES / "bullmq_backlog.js", port, step, size],
                               limit_s=LIMIT_S, env=node_packages.ENVIRONMENT)
            equal(code, 0, err)
        loads.install_node_packages()
        node("add")
        return lambda: node(step)
    return prepare


def similar_strings(client, size):
    return lambda: client.ok("EVAL", SIMILAR_STRINGS, 0, size, "bull:" + "q" * 60)


def evalsha_in_multi(client, size):
    sha = client.ok("SCRIPT", "LOAD", LARGE_SCRIPT)
    return lambda: send(client, [("MULTI",), *[("EVALSHA", sha, 1, "n")] * size, ("EXEC",)])


def multi(client, size):
    return lambda: send(client, [("MULTI",), *(("SET", n, n) for n in range(size)), ("EXEC",)])


def watch(client, size):
    return lambda: send(client, [("WATCH", *range(size)), ("MULTI",), ("INCR", "n"), ("EXEC",)])


def on_sorted_sets(*command):
    def prepare(client, size):
        for key in "ab":
            fill(client, ("ZADD", key), size, lambda n, key=key: (n, f"{key}{n}"))
        return lambda: client.ok(*command)
    return prepare


def on_sets(*command):
    def prepare(client, size):
        for key in "ab":
            fill(client, ("SADD", key), size, lambda n, key=key: (f"{key}{n}",))
        return lambda: client.ok(*command)
    return prepare


def bitop(client, size):
    days = [f"day{n}" for n in range(7)]
    for day in days:
        client.ok("SET", day, b"\1" * min(size * 64, 16 << 20))
    return lambda: client.ok("BITOP", "OR", "week", *days)


def large_value(client, size):
    return lambda: client.ok("SET", "value", b"\1" * min(size * 64, 16 << 20))


def on_stream(*command):
    def prepare(client, size):
        send(client, [("XADD", "s", "*", "f", n) for n in range(size)])
        client.ok("XGROUP", "CREATE", "s", "g", 0)
        return lambda: equal(len(client.ok(*command)[0][1]), size)
    return prepare


OPERATIONS = {
    "BullMQ drain": backlog("drain"),
    "BullMQ clean": backlog("clean"),
    "BullMQ obliterate": backlog("obliterate"),
    "similar strings in a script": similar_strings,
    "EVALSHA of 23 kB in MULTI": evalsha_in_multi,
    "SET in MULTI": multi,
    "WATCH": watch,
    "ZUNIONSTORE": on_sorted_sets("ZUNIONSTORE", "to", 2, "a", "b"),
    "ZRANGESTORE": on_sorted_sets("ZRANGESTORE", "to", "a", 0, -1),
    "SUNIONSTORE": on_sets("SUNIONSTORE", "to", "a", "b"),
    "SORT": on_sets("SORT", "a", "ALPHA", "STORE", "to"),
    "BITOP of 7, 64 bytes an element": bitop,
    "SET, 64 bytes an element": large_value,
    "XREAD": on_stream("XREAD", "STREAMS", "s", 0),
    "XREADGROUP": on_stream("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">"),
}


class CountedQuorate(Quorate):
    def __init__(self):
        super().__init__(1, 0, options=["--request-timeout-ms", LIMIT_S * 1000, "--script-time-ms",
                                        LIMIT_S * 1000, "--checksum-every-ms", 0])

    def command(self, node):
        return under_callgrind(["--separate-threads=yes", *super().command(node)], self.directory)

    def control(self, word):
        code, out, err = run([need("callgrind_control"), word, self.pids()[1]], limit_s=LIMIT_S)
        equal(code, 0, out + err)


def instructions(prepare, size):
    with CountedQuorate() as node, Resp(node.resp(1), LIMIT_S) as client:
        operate = prepare(client, size)
        node.settle(window_s=0.2)
        node.control("--instr=on")
        operate()
        node.settle(window_s=0.2)
        node.control("--dump")
        dump = node.directory / f"callgrind.{node.pids()[1]}.1-01"
        return int(re.search(rb"^totals: (\d+)", dump.read_bytes(), re.M)[1])


def loop_seconds(system):
    paths = [pathlib.Path(f"/proc/{pid}/task/{pid}/schedstat") for pid in system.pids().values()]
    return sum(int(path.read_text().split()[0]) for path in paths) / 1e9


def cost(system, port, prepare, size):
    with Resp(port, LIMIT_S) as client:
        client.ok("FLUSHDB")
        operate = prepare(client, size)
        system.settle(window_s=0.2)
        before = loop_seconds(system)
        operate()
        system.settle()
        return loop_seconds(system) - before


def mean_cost(system, port, prepare, size, arguments):
    runs = arguments.rounds * (arguments.size // size)
    return statistics.fmean(cost(system, port, prepare, size) for _ in range(runs))


def print_table(title, operations, size, measure):
    """Returns the names of the operations that grow too fast."""
    sizes = (size // GROWTH, size)
    print(f"{title}\n\n| operation | {sizes[0]:,} | {sizes[1]:,} | ratio |\n|---|---|---|---|")
    missed = []
    for name, prepare in operations.items():
        small, large = (measure(prepare, each) for each in sizes)
        print(f"| {name} | {small:.3f} | {large:.3f} | {large / small:.1f} |", flush=True)
        if large / small > RATIO_MAX:
            missed.append(name)
    return missed


def time_system(system, port, operations, arguments):
    title = f"{machine()}; CPU seconds, mean of {arguments.rounds} rounds"
    return print_table(title, operations, arguments.size,
                       lambda prepare, size: mean_cost(system, port, prepare, size, arguments))


def term(quorate):
    return quorate.status(1)["shards"][0]["term"]


def time_quorate(operations, arguments):
    with Quorate(3, 0) as quorate:
        wait_until(quorate.has_preferred_leaders, 120, "the preferred node leads")
        first_term = term(quorate)
        missed = time_system(quorate, quorate.ports("follower")[0], operations, arguments)
        equal(term(quorate), first_term, "the term of the shard")
        return missed


def time_redis(operations, arguments):
    # Redis looks for each watched key among the others, which would take minutes.
    operations = {name: prepare for name, prepare in operations.items() if prepare is not watch}
    with Redis(1, 0) as redis:
        time_system(redis, redis.ports("leader")[0], operations, arguments)
    return []


def count_instructions(operations, arguments):
    return print_table("Millions of instructions", operations, arguments.size,
                       lambda prepare, size: instructions(prepare, size) / 1e6)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--size", type=int, default=200_000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", nargs="+", default=[""])
    modes = parser.add_mutually_exclusive_group()
    modes.add_argument("--redis", dest="measure", action="store_const", const=time_redis)
    modes.add_argument("--instructions", dest="measure", action="store_const",
                       const=count_instructions)
    arguments = parser.parse_args()
    operations = {name: prepare for name, prepare in OPERATIONS.items()
                  if any(word in name for word in arguments.only)}
    missed = (arguments.measure or time_quorate)(operations, arguments)
    expect(not missed, f"above {RATIO_MAX} times the cost: {missed}")


if __name__ == "__main__":
    main()
