#!/usr/bin/python3
"""`make bench NAME=cost`: user-space instructions for one command, beside redis-server's.

Every server runs under callgrind. Timers, flushes and compactions are left out, because they follow
the clock and not the load. redis-server has `appendfsync always`. The loads are those of mix.py.
Clients log in at the leader as a user with restricted commands and keys. Each sends a pipeline, and
then all read their replies. Prints Markdown.
"""
import argparse
import concurrent.futures
import dataclasses
import itertools
import json
import pathlib
import platform
import re
import shutil
import statistics
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e")]
import mix  # noqa: E402
from harness import (DEFAULT_SHARDS, QUORATE, Error, Process, Resp, Serve,  # noqa: E402
                     answers_ping, encode, equal, expect, free_base_port, need, new_directory, run,
                     wait_until)
from report.page import replace_block  # noqa: E402

LIMIT_S = 300
RULES = ("on", "nopass", "~app:*", "&app:*", "+@all", "-@dangerous")
BUDGETS = ROOT / "tests" / "bench" / "cost_budgets.json"
# A server is some 50 times slower under callgrind, which must not look like a failure.
PATIENT = [DEFAULT_SHARDS, "--heartbeat-ms", 500, "--election-min-ms", 4000, "--election-max-ms",
           8000, "--request-timeout-ms", 60000, "--prefer-leader-ms", 0,
           "--slow-log-us", 60_000_000]
# Reading an absent key from RocksDB makes the disk look slow for so long (rocks/disk_speed.c).
SLOW_DISK_S = 5
TIMERS = ("on_housekeeping", "planner_driver_turn", "log_compaction_tick", "disk_watch_tick")
STORAGE_THREAD = rb"rocksdb|flush_layer|LZ4_compress"
COUNTING = ("--separate-threads=yes",
            *(f"--toggle-collect={name}" for name in (*TIMERS, "serverCron")),
            "--collect-atstart=yes")
BEGIN, END = (f"<!-- {which}: written by tests/bench/cost.py --publish -->\n"
              for which in ("begin", "end"))


def under_callgrind(command, directory):
    return [need("valgrind"), "--tool=callgrind", "--instr-atstart=no", "--fair-sched=yes",
            f"--callgrind-out-file={directory}/callgrind.%p", *command]


class CountedNodes(Serve):
    def __init__(self, nodes, program):
        super().__init__(nodes, PATIENT)
        self.program = program
        symbols = pathlib.Path(QUORATE).read_bytes()
        absent = [name for name in TIMERS if name.encode() + b"\0" not in symbols]
        equal(absent, [], "timers that were renamed, and would be counted")

    def command(self, node, **changes):
        return under_callgrind([*COUNTING, self.program, *super().command(node, **changes)[1:]],
                               self.directory)

    def wait_ready(self, nodes=None):
        wait_until(lambda: all(self.is_ready(node) or not process.is_running()
                               for node, process in self.processes.items()),
                   LIMIT_S, "the nodes are ready")
        super().wait_ready(nodes)


def exchange(clients, commands, pipeline):
    """Sends the commands, a pipeline from each client at a time. None may fail."""
    pipelines = [[encode(*words) for words in commands[at:at + pipeline]]
                 for at in range(0, len(commands), pipeline)]
    for at in range(0, len(pipelines), len(clients)):
        sent = list(zip(clients, pipelines[at:]))
        for client, lines in sent:
            client.send(b"".join(lines))
        for client, lines in sent:
            for line in lines:
                reply = client.read()
                expect(not isinstance(reply, Error), lambda: f"{line[:80]}: {reply}")


@dataclasses.dataclass
class Counter:
    """Counts the instructions of the processes that serve one port."""
    port: int
    directory: pathlib.Path
    processes: dict  # By role.
    options: argparse.Namespace
    database: int = 0

    def control(self, *words):
        for process in self.processes.values():
            code, out, err = run([need("vgdb"), f"--pid={process.pid}", *words], limit_s=LIMIT_S)
            equal(code, 0, out + err)

    def log_in(self):
        client = Resp(self.port, LIMIT_S)
        client.ok("AUTH", "app", "any")
        client.ok("SELECT", self.database)
        return client

    def take_dump(self, role, name):
        """Adds up the threads of the last dump, and deletes it. The first is the event loop."""
        paths = sorted(self.directory.glob(f"callgrind.{self.processes[role].pid}.*"))
        if self.options.profiles:
            shutil.copy(paths[0], self.options.profiles / re.sub(r"\W+", "-", f"{role} {name}"))
        total = 0
        for path in paths:
            dump = path.read_bytes()
            if path == paths[0] or not re.search(STORAGE_THREAD, dump):
                total += int(re.search(rb"\ntotals: (\d+)", dump)[1])
            path.unlink()
        return total

    def measure(self, names):
        """Instructions for one command, by role and load."""
        options = self.options
        with Resp(self.port, LIMIT_S) as admin:
            admin.ok("ACL", "SETUSER", "app", *RULES)
            exchange([admin], mix.data_of(names), 100)
        clients = [self.log_in() for _ in range(options.clients)]
        sources = {name: mix.EVERY_LOAD[name].commands() for name in names}

        def send(name, count):
            exchange(clients, list(itertools.islice(sources[name], count)),
                     mix.EVERY_LOAD[name].pipeline or options.pipeline)
        for name in names:
            send(name, options.clients * 16)
        time.sleep(SLOW_DISK_S)
        self.control("instrumentation", "on")
        send(names[0], options.clients * 16)
        self.control("zero")
        costs = {role: {} for role in self.processes}
        for name in names:
            send(name, options.requests)
            self.control("dump")
            for role in costs:
                costs[role][name] = self.take_dump(role, name) / options.requests
        for client in clients:
            client.close()
        return costs


def count_redis(names, options):
    port, directory = free_base_port(1), new_directory()
    server = Process(under_callgrind(
        [*COUNTING, need("redis-server"), "--port", port, "--bind", "127.0.0.1", "--save", "",
         "--dir", directory, "--appendonly", "yes", "--appendfsync", "always",
         "--slowlog-log-slower-than", -1], directory), directory)
    wait_until(lambda: answers_ping(port), LIMIT_S, "redis-server answers")
    costs = Counter(port, directory, {"redis": server}, options).measure(names)["redis"]
    server.kill()
    return costs


def measure_redis(names, options):
    cache = options.redis_counts
    costs = json.loads(cache.read_text()) if cache and cache.exists() else {}
    missing = [name for name in names if name not in costs]
    if missing:
        costs.update(count_redis(missing, options))
    if missing and cache:
        cache.write_text(json.dumps(costs))
    return costs


def measure_one(names, options):
    with CountedNodes(1, options.program) as node:
        node.start_all()
        roles = {"one node": node.processes[1]}
        return Counter(node.resp(1), node.directory, roles, options).measure(names)


def measure_three(names, options):
    with CountedNodes(3, options.program) as nodes:
        nodes.start_all()
        leader = nodes.leader()
        roles = {"leader of three": nodes.processes[leader],
                 "follower of three": nodes.processes[leader % 3 + 1]}
        costs = Counter(nodes.resp(leader), nodes.directory, roles, options).measure(names)
        equal(nodes.leader(), leader, "the leader at the end")
        return costs


def measure_leaderless(names, options):
    if "SET" not in names:
        return {}
    with CountedNodes(3, options.program) as nodes:
        nodes.start_all()
        code, _, err = run([QUORATE, "keyspace", "create", "carts", "--engine", "leaderless",
                            "--number", 1, "--shards", 1, "--rf", 3, "--level", "quorum", "--http",
                            f"127.0.0.1:{nodes.http(1)}"], limit_s=LIMIT_S)
        equal(code, 0, err)
        roles = {"leaderless coordinator, quorum": nodes.processes[1],
                 "leaderless replica, quorum": nodes.processes[2]}
        return Counter(nodes.resp(1), nodes.directory, roles, options, 1).measure(["SET"])


SETUPS = {"one": measure_one, "three": measure_three, "leaderless": measure_leaderless}


def measure(options):
    """Quorate's instructions by role and load, and redis-server's by load."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        peer = pool.submit(measure_redis, options.loads, options)
        return {role: costs for setup in options.setups
                for role, costs in SETUPS[setup](options.loads, options).items()}, peer.result()


def ratios_of(costs, peer):
    return {name: cost / peer[name] for name, cost in costs.items()}


def table(role, costs, peer):
    ratios = ratios_of(costs, peer)
    return "\n".join([
        f"| load | {role} | redis-server | ratio |", "|---|--:|--:|--:|",
        *(f"| {name} | {costs[name]:,.0f} | {peer[name]:,.0f} | {ratio:.2f} |"
          for name, ratio in ratios.items()),
        f"| **geometric mean** | | | **{statistics.geometric_mean(ratios.values()):.2f}** |",
        f"| **highest** | | | **{max(ratios.values()):.2f}** |"])


def options_of(words):
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--setups", nargs="+", choices=SETUPS, default=["one"])
    parser.add_argument("--loads", "--commands", nargs="+", metavar="REGEX", default=[""],
                        help="only the loads whose name matches: " + "; ".join(mix.LOADS))
    parser.add_argument("--alone", action="store_true",
                        help="instead, the loads that send one request at a time")
    parser.add_argument("--program", default=QUORATE, help="another build of quorate")
    parser.add_argument("--requests", type=int, default=800, help="commands of each load")
    parser.add_argument("--clients", type=int, default=25)
    parser.add_argument("--pipeline", type=int, default=16)
    parser.add_argument("--profiles", type=pathlib.Path, metavar="DIR",
                        help="keep the event loop's files for callgrind_annotate")
    parser.add_argument("--redis-counts", type=pathlib.Path, metavar="FILE",
                        help="save redis-server's counts, and reuse those that the file has")
    parser.add_argument("--publish", action="store_true",
                        help="write the manual's table, and the budgets of cost_test.py; with "
                             "--alone, only the budgets of those loads")
    options = parser.parse_args(words)
    if options.publish and len(words) > 1 + options.alone:
        parser.error("--publish takes no other option than --alone")
    options.loads = [name for name in (mix.ALONE if options.alone else mix.LOADS)
                     if any(re.search(pattern, name) for pattern in options.loads)]
    if not options.loads:
        parser.error("no load matches; --help lists them")
    if any("MULTI" in name for name in options.loads) and (options.pipeline % 4 or
                                                           options.requests % 4):
        parser.error("the load with MULTI needs --pipeline and --requests to be multiples of 4")
    return options


def record_budgets(costs, peer):
    ratios = {name: round(ratio, 3) for name, ratio in ratios_of(costs, peer).items()}
    budgets = {**json.loads(BUDGETS.read_text()), **ratios}
    BUDGETS.write_text(json.dumps({name: budgets[name] for name in mix.EVERY_LOAD
                                   if name in budgets}, indent=2) + "\n")


def publish(costs, peer):
    ours, theirs = (re.search(r"\d+(\.\d+)+", run([program, "--version"])[1])[0]
                    for program in (QUORATE, need("redis-server")))
    replace_block(ROOT / "docs" / "reference" / "performance.md",
                  f"Quorate {ours} and redis-server {theirs}, on {platform.machine()}:\n\n"
                  + table("one node", costs, peer), BEGIN, END)


def main():
    options = options_of(sys.argv[1:])
    if options.profiles:
        options.profiles.mkdir(parents=True, exist_ok=True)
    ours, peer = measure(options)
    print("\n\n".join(table(role, costs, peer) for role, costs in ours.items()))
    if options.publish:
        record_budgets(ours["one node"], peer)
    if options.publish and not options.alone:
        publish(ours["one node"], peer)


if __name__ == "__main__":
    main()
