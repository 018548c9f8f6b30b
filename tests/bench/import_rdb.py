#!/usr/bin/python3
"""The rate and memory of `quorate import rdb`, beside `redis-cli --pipe` into a durable Redis.

usage: tests/bench/import_rdb.py [--keys N] [--nodes N] [--tries N] [--shapes NAME ...]

The commands go into a Redis with `appendfsync always`, which then saves the file that is imported
into a new cluster. The targets are half of Redis's rate and 256 MiB. CPU time counts the client
and all servers. Prints Markdown.
"""
import argparse
import itertools
import os
import pathlib
import statistics
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e")]
import harness  # noqa: E402
from probes import machine  # noqa: E402


# Commands in which NUMBER stands for the key's number, and TEXT for 100 random hexadecimal digits.
NUMBER, TEXT = b"#" * 8, b"?" * 100
KEY, WORDS = b"key:" + NUMBER, [b"word %s %d" % (NUMBER, i) for i in range(5)]
SHAPES = {
    "strings": [("SET", KEY, TEXT)],
    "mixed": [("SET", KEY, TEXT), ("SET", KEY, TEXT, "EX", 86400), ("HSET", KEY, *WORDS, TEXT),
              ("RPUSH", KEY, *WORDS), ("SADD", KEY, *WORDS),
              ("ZADD", KEY, *[part for pair in enumerate(WORDS) for part in pair])],
    "one-list": [("RPUSH", "list", TEXT)],
}


def write_commands(path, shape, count):
    templates = itertools.cycle([harness.encode(*words) for words in SHAPES[shape]])
    with open(path, "wb") as out:
        for number, template in zip(range(count), templates):
            text = harness.random.randbytes(50).hex().encode()
            out.write(template.replace(NUMBER, b"%08d" % number).replace(TEXT, text))


def cpu_seconds(process):
    fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def measure(command, servers, stdin=None):
    """(seconds, CPU seconds, peak MiB of the command)"""
    before, began = sum(map(cpu_seconds, servers)), time.monotonic()
    child = subprocess.Popen([str(word) for word in command], stdin=stdin,
                             stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    harness.equal(status, 0, str(command))
    cpu = sum(map(cpu_seconds, servers)) - before + usage.ru_utime + usage.ru_stime
    return time.monotonic() - began, cpu, usage.ru_maxrss / 1024


def into_redis(commands, directory):
    port = harness.free_base_port(1)
    redis = harness.Process([harness.need("redis-server"), "--port", port, "--bind", "127.0.0.1",
                             "--dir", directory, "--save", "", "--appendonly", "yes",
                             "--appendfsync", "always", "--auto-aof-rewrite-percentage", 0],
                            directory)
    harness.wait_until(lambda: harness.answers_ping(port), 10, "redis-server answers")
    with open(commands, "rb") as stdin:
        figures = measure(["redis-cli", "-p", port, "--pipe"], [redis], stdin)
    harness.Resp(port, 600).ok("SAVE")
    redis.kill()
    return figures


def into_quorate(path, nodes):
    with harness.Serve(nodes, [harness.DEFAULT_SHARDS, *harness.STEADY_LEADERS]) as cluster:
        cluster.start_all()
        return measure([harness.QUORATE, "import", "rdb", path, "--port",
                        cluster.resp(cluster.leader())], cluster.processes.values())


def print_row(shape, arguments):
    runs = []
    with harness.temporary_directory() as scratch:
        write_commands(scratch / "commands", shape, arguments.keys)
        for _ in range(arguments.tries):
            with harness.temporary_directory() as directory:
                runs.append((into_redis(scratch / "commands", directory),
                             into_quorate(directory / "dump.rdb", arguments.nodes)))
    (theirs, their_cpu), (ours, our_cpu) = (
        [statistics.median(run[side][figure] for run in runs) for figure in (0, 1)]
        for side in (0, 1))
    print(f"| {shape} | {arguments.keys / ours:,.0f} | {arguments.keys / theirs:,.0f} | "
          f"{theirs / ours:.2f} | {our_cpu:.1f} : {their_cpu:.1f} | "
          f"{max(run[1][2] for run in runs):.0f} |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--keys", type=int, default=10**6, help="or elements of the one list")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--tries", type=int, default=3)
    parser.add_argument("--shapes", nargs="+", choices=SHAPES, default=list(SHAPES))
    arguments = parser.parse_args()
    print(f"{machine()}; {arguments.keys:,} keys, {arguments.nodes} nodes\n\n"
          "| data | Quorate, keys/s | Redis, keys/s | ratio | CPU seconds | importer, MiB |\n"
          "|---|---|---|---|---|---|")
    for shape in arguments.shapes:
        print_row(shape, arguments)


if __name__ == "__main__":
    main()
