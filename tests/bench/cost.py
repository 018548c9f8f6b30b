#!/usr/bin/python3
"""`make bench NAME=cost`: user-space instructions for one command, beside redis-server's.

usage: tests/bench/cost.py [--setups NAME ...] [--commands NAME ...] [--requests N] [--clients N]
                           [--pipeline N] [--profiles DIR]

Every server runs under callgrind, which counts all of its threads. redis-server has `appendfsync
always`. The load is redis-benchmark, by default with 50 connections and a pipeline of 16, on 4,000
keys with 128-byte values; one more key has a TTL. It goes to the leader. Counting starts after a
warm-up. Prints Markdown. --profiles keeps the files for callgrind_annotate.
"""
import argparse
import dataclasses
import hashlib
import pathlib
import re
import shutil
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e")]
from harness import (DEFAULT_SHARDS, QUORATE, Process, Resp, Serve, answers_ping,  # noqa: E402
                     equal, free_base_port, need, new_directory, run, wait_until)

KEYS = 4000
LIMIT_S = 300
KEY, VALUE = "key:__rand_int__", "x" * 128
SCRIPT = "return redis.call('set', KEYS[1], ARGV[1])"
SCRIPT_SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
COMMANDS = {
    "SET": ("SET", KEY, VALUE),
    "GET": ("GET", KEY),
    "EVALSHA of a SET": ("EVALSHA", SCRIPT_SHA, 1, KEY, VALUE),
    "ZADD": ("ZADD", "scores", "__rand_int__", "member:__rand_int__"),
}
# A server is some 50 times slower under callgrind, which must not look like a failure.
PATIENT = [DEFAULT_SHARDS, "--heartbeat-ms", 500, "--election-min-ms", 4000, "--election-max-ms",
           8000, "--request-timeout-ms", 60000, "--prefer-leader-ms", 0,
           "--slow-log-us", 60_000_000]
# Reading an absent key from RocksDB makes the disk look slow for so long (src/store/disk_speed.c).
SLOW_DISK_S = 5


def under_callgrind(command, directory):
    return [need("valgrind"), "--tool=callgrind", "--instr-atstart=no", "--fair-sched=yes",
            f"--callgrind-out-file={directory}/callgrind.%p", *command]


class CountedNodes(Serve):
    def command(self, node, **changes):
        return under_callgrind(super().command(node, **changes), self.directory)


@dataclasses.dataclass
class Counter:
    """Counts the instructions of the processes that serve one port."""
    name: str
    port: int
    directory: pathlib.Path
    processes: dict  # By role.
    options: argparse.Namespace
    database: int = 0

    def control(self, *words):
        for process in self.processes.values():
            code, out, err = run([need("callgrind_control"), *words, process.pid], limit_s=LIMIT_S)
            equal(code, 0, out + err)

    def load(self, command, requests):
        code, out, err = run([need("redis-benchmark"), "-q", "-p", self.port, "--dbnum",
                              self.database, "-c", self.options.clients, "-P",
                              self.options.pipeline, "-r", KEYS, "-n", requests, *command],
                             limit_s=LIMIT_S)
        equal(code, 0, out + err)

    def prepare(self):
        with Resp(self.port, LIMIT_S) as client:
            equal(client.ok("SCRIPT", "LOAD", SCRIPT).decode(), SCRIPT_SHA)
            client.ok("SET", "expires", 1, "EX", 100000)
            for key in range(0, KEYS, 100):
                client.ok("MSET", *(word for i in range(key, key + 100)
                                    for word in (f"key:{i:012}", VALUE)))
        self.load(COMMANDS["SET"], KEYS)
        time.sleep(SLOW_DISK_S)
        self.control("--instr=on")

    def take_dump(self, role, row):
        dumps = self.directory.glob(f"callgrind.{self.processes[role].pid}.*")
        dump = max(dumps, key=lambda path: int(path.suffix[1:]))
        if self.options.profiles:
            name = re.sub(r"\W+", "-", f"{self.name} {role} {row}")
            shutil.copy(dump, self.options.profiles / name)
        return int(re.search(r"^totals: (\d+)", dump.read_text(errors="replace"), re.M)[1])

    def measure(self, row):
        """Instructions for one command, by role."""
        self.load(COMMANDS[row], KEYS)
        self.control("--zero")
        self.load(COMMANDS[row], self.options.requests)
        self.control("--dump")
        return {role: self.take_dump(role, row) / self.options.requests for role in self.processes}


def measure_redis(rows, options):
    port, directory = free_base_port(1), new_directory()
    server = Process(under_callgrind(
        [need("redis-server"), "--port", port, "--bind", "127.0.0.1", "--save", "", "--dir",
         directory, "--appendonly", "yes", "--appendfsync", "always"], directory), directory)
    wait_until(lambda: answers_ping(port), LIMIT_S, "redis-server answers")
    counter = Counter("redis", port, directory, {"server": server}, options)
    counter.prepare()
    costs = {row: counter.measure(row)["server"] for row in rows}
    server.kill()
    return costs


def measure_one(rows, options):
    with CountedNodes(1, PATIENT) as node:
        node.start_all()
        counter = Counter("one", node.resp(1), node.directory, {"node": node.processes[1]}, options)
        counter.prepare()
        for row in rows:
            yield row, "one node", counter.measure(row)["node"]


def measure_three(rows, options):
    with CountedNodes(3, PATIENT) as nodes:
        nodes.start_all()
        leader = nodes.leader()
        roles = {"leader": nodes.processes[leader], "follower": nodes.processes[leader % 3 + 1]}
        counter = Counter("three", nodes.resp(leader), nodes.directory, roles, options)
        counter.prepare()
        for row in rows:
            for role, cost in counter.measure(row).items():
                yield row, f"{role} of three", cost
        equal(nodes.leader(), leader, "the leader at the end")


def measure_leaderless(rows, options):
    if "SET" not in rows:
        return
    with CountedNodes(3, PATIENT) as nodes:
        nodes.start_all()
        code, _, err = run([QUORATE, "keyspace", "create", "carts", "--engine", "leaderless",
                            "--number", 1, "--shards", 1, "--rf", 3, "--level", "quorum", "--http",
                            f"127.0.0.1:{nodes.http(1)}"], limit_s=LIMIT_S)
        equal(code, 0, err)
        roles = {"coordinator": nodes.processes[1], "replica": nodes.processes[2]}
        counter = Counter("leaderless", nodes.resp(1), nodes.directory, roles, options, 1)
        counter.prepare()
        for role, cost in counter.measure("SET").items():
            yield "SET", f"leaderless {role}, quorum", cost


SETUPS = {"one": measure_one, "three": measure_three, "leaderless": measure_leaderless}


def options_of(words):
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--setups", nargs="+", choices=SETUPS, default=list(SETUPS))
    parser.add_argument("--commands", nargs="+", choices=COMMANDS, default=list(COMMANDS))
    parser.add_argument("--requests", type=int, default=16000)
    parser.add_argument("--clients", type=int, default=50)
    parser.add_argument("--pipeline", type=int, default=16)
    parser.add_argument("--profiles", type=pathlib.Path)
    return parser.parse_args(words)


def main():
    options = options_of(sys.argv[1:])
    if options.profiles:
        options.profiles.mkdir(parents=True, exist_ok=True)
    peer = measure_redis(options.commands, options)
    print("| command | process | instructions | redis-server | ratio |\n|---|---|--:|--:|--:|")
    for setup in options.setups:
        for row, process, cost in SETUPS[setup](options.commands, options):
            print(f"| {row} | {process} | {cost:,.0f} | {peer[row]:,.0f} | "
                  f"{cost / peer[row]:.2f} |", flush=True)


if __name__ == "__main__":
    main()
