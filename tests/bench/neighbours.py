#!/usr/bin/python3
"""`make bench NAME=neighbours`: one user's latency beside another's flood, and what counting costs.

- latency: a quiet user sends single commands at random times, alone and beside a user who floods
  the node with pipelines of the same command, in turns. One node, and one Valkey, sync each write.
- cost: the instructions of the source lines that count by user, under callgrind, as in cost.py.

Prints Markdown.
"""
import argparse
import collections
import contextlib
import functools
import pathlib
import random
import re
import statistics
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import Process, encode, equal, need, new_directory, wait_until  # noqa: E402
import cost  # noqa: E402
import probes  # noqa: E402
from report.systems import Quorate, Redis, peer_program  # noqa: E402

LIMIT_S = 60
RULES = ("on", "nopass", "~*", "+@all", "-@dangerous", "+config|get")
COMMANDS = {"GET": ("GET", "quiet"), "SET": ("SET", "quiet", "v" * 100)}
MEAN_GAP_S = 0.001
COST_LOADS = ("GET", "SET", "SET alone")
COUNTING_FILE = re.compile(r"/front/acl/usage\.[ch]$")
COUNTING_LINE = re.compile(r"->meter\b|\busage_\w+|\bsession_output_sent\b|->sent\b")
COUNTING_FUNCTIONS = ("sent", "session_output_sent", "connection_send_output")


# --- Latency ------------------------------------------------------------------------------------

def processed(admin):
    return int(re.search(rb"total_commands_processed:(\d+)", admin.ok("INFO", "stats"))[1])


@contextlib.contextmanager
def flood(system, admin, user, command, options):
    before = processed(admin)
    process = Process([need("redis-benchmark"), "-p", system.resp(1), "--user", user, "-a", "any",
                       "-c", options.clients, "-P", options.pipeline, "-n", 2_000_000_000, "-q",
                       "-t", command, "-d", 100, "-r", 10_000], system.directory, "flood")
    try:
        wait_until(lambda: processed(admin) > before + options.rate // 5, LIMIT_S, "the flood")
        yield
    finally:
        process.kill()
        admin.ok("CLIENT", "KILL", "USER", user)


def time_commands(client, command, seconds):
    line, times = encode(*COMMANDS[command]), []
    until = time.perf_counter() + seconds
    while time.perf_counter() < until:
        time.sleep(random.uniform(0, 2 * MEAN_GAP_S))
        began = time.perf_counter()
        client.send(line)
        reply = client.read()
        times.append(time.perf_counter() - began)
        equal(reply, "OK" if command == "SET" else COMMANDS["SET"][2].encode())
    return times


def p99_us(times):
    return statistics.quantiles(times, n=100, method="inclusive")[-1] * 1e6


def print_latencies(name, system, floods, options):
    """`floods` has the further rules of each flooding user, by the row's title."""
    with system.client(1) as admin, system.client(1) as quiet:
        for user, rules in [("quiet", ()), *((f"flood{i}", each) for i, each in
                                             enumerate(floods.values()))]:
            admin.ok("ACL", "SETUSER", user, *RULES, *rules)
        quiet.ok("AUTH", "quiet", "any")
        quiet.ok(*COMMANDS["SET"])
        for command in COMMANDS:
            times, rates = collections.defaultdict(list), collections.defaultdict(list)
            for _ in range(options.rounds):
                system.settle()
                times[None] += time_commands(quiet, command, options.seconds)
                for i, title in enumerate(floods):
                    with flood(system, admin, f"flood{i}", command, options):
                        before, began = processed(admin), time.perf_counter()
                        own = time_commands(quiet, command, options.seconds)
                        rates[title].append((processed(admin) - before - len(own))
                                            / (time.perf_counter() - began))
                    times[title] += own
            for title in floods:
                alone, beside = p99_us(times[None]), p99_us(times[title])
                print(f"| {command} | {name}{title} | {statistics.mean(rates[title]):,.0f} "
                      f"| {alone:,.0f} | {beside:,.0f} | {beside / alone:.1f} |", flush=True)


def latency(options):
    print("| command | server | flood, a second | p99 alone, µs | p99 beside it, µs | ratio |\n"
          "|---|---|--:|--:|--:|--:|")
    with Quorate(1, 0) as ours:
        rule = f"maxrate={options.rate}"
        print_latencies("Quorate", ours, {f", `{rule}`": [rule], ", no limit": []}, options)
    with Redis(1, 0) as theirs:
        print_latencies("Valkey" if "valkey" in str(peer_program()) else "Redis", theirs, {"": []},
                        options)


# --- Cost ---------------------------------------------------------------------------------------

@functools.cache
def lines_of(file):
    """Of a file of src, however the compiler has named it."""
    path = ROOT / "src" / file.rpartition("src/")[2]
    return path.read_text().splitlines() if "src/" in file and path.is_file() else []


def is_counting(file, function, line):
    text = "".join(lines_of(file)[line - 1:line])
    return (function.partition(".")[0] in COUNTING_FUNCTIONS or COUNTING_FILE.search(file)
            or ("/db/" not in file and COUNTING_LINE.search(text)))


def counting_instructions(profile):
    """Adds up the own costs of those lines. Callgrind gives a name once, and then its number."""
    names, now, line, total, is_call = {}, {}, 0, 0, False
    for text in profile.read_text(errors="replace").splitlines():
        if named := re.match(r"c?(fl|fi|fe|fn)=\((\d+)\)(?: (.*))?", text):
            kind = "function" if named[1] == "fn" else "file"
            name = names.setdefault((kind, named[2]), named[3])
            if text[0] != "c":
                now[kind] = name
        elif text.startswith("calls="):
            is_call = True
        elif costs := re.match(r"([+-]?\d+|\*) (\d+)", text):
            if costs[1] != "*":
                line = int(costs[1]) + (line if costs[1][0] in "+-" else 0)
            if not is_call and is_counting(now["file"], now["function"], line):
                total += int(costs[2])
            is_call = False
    return total


def counting_cost(_):
    options = cost.options_of([])
    options.profiles = new_directory()
    print("| load | instructions | for counting by user | share |\n|---|--:|--:|--:|")
    for name, total in cost.measure_one(COST_LOADS, options)["one node"].items():
        profile = options.profiles / re.sub(r"\W+", "-", f"one node {name}")
        own = counting_instructions(profile) / options.requests
        print(f"| {name} | {total:,.0f} | {own:.0f} | {100 * own / total:.2f} % |")


PARTS = {"latency": latency, "cost": counting_cost}


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--rate", type=int, default=10_000, help="the flooding user's maxrate")
    parser.add_argument("--clients", type=int, default=8, help="its connections")
    parser.add_argument("--pipeline", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--seconds", type=float, default=1.25, help="of each turn")
    options = parser.parse_args()
    print(probes.machine())
    for part in options.parts:
        print()
        PARTS[part](options)


if __name__ == "__main__":
    main()
