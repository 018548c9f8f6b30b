#!/usr/bin/python3
"""`make bench NAME=idle-commands`: requests that change nothing, on three nodes.

rates         each beside the read that it should equal, for one client and for 50
instructions  of requests that are sent alone, beside those of --baseline
queues        Huey, Bee-Queue and BullMQ beside three Valkeys, and their log entries while idle

What is compared takes turns. CPU time is that of all servers. Prints Markdown, with every round.
"""
import argparse
import contextlib
import json
import pathlib
import statistics
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
import cost  # noqa: E402
import mix  # noqa: E402
import node_packages  # noqa: E402
from generator import run_load  # noqa: E402
from harness import QUORATE, STEADY_LEADERS, Process, equal, expect, need, run  # noqa: E402
from probes import machine  # noqa: E402
from report.systems import Quorate, Redis  # noqa: E402

QUEUES = ROOT / "tests" / "bench" / "queues"
READS = "HEXISTS results 7;HGET results 7"
SHA = mix.SHAS["getter"]
# A title, the request, the read that it is compared with, and the least ratio of their rates.
PAIRS = [
    ("failing `SET NX` / `GET`", "SET lock mine NX", "GET lock", 0.9),
    ("empty `RPOP` / `GET`", "RPOP jobs", "GET lock", 0.9),
    ("`DEL` of an absent key / `GET`", "DEL absent", "GET lock", 0.9),
    ("`EVALSHA` / `EVALSHA_RO`", f"EVALSHA {SHA} 1 lock", f"EVALSHA_RO {SHA} 1 lock", 0.8),
    ("`MULTI` of two reads / the reads", f"MULTI;{READS};EXEC", READS, 0.8),
    ("the same with an `HDEL` of nothing", f"MULTI;{READS};HDEL results 7;EXEC", READS, 0.8),
]
INSTRUCTIONS_MAX = 1.03
JOBS, CONCURRENCY = 50, 4


class Release(Quorate):
    """Three nodes of one program."""

    def __init__(self, program):
        super().__init__(3, 1, options=STEADY_LEADERS)
        self.program = program

    def command(self, node, **changes):
        return [self.program, *super().command(node, **changes)[1:]]

    def entries(self):
        return sum(shard["commit"] for shard in self.status(self.leader())["shards"])


def programs_of(options):
    return {"this build": QUORATE, **({"baseline": options.baseline} if options.baseline else {})}


def in_turns(names, rounds, measure):
    """The results by name, one for each round. Every other round runs backwards."""
    results = {name: [] for name in names}
    for number in range(rounds):
        for name in list(results)[::-1 if number % 2 else 1]:
            results[name].append(measure(name))
    return results


def median(results, column):
    return statistics.median(result[column] for result in results)


def ratios_of(ours, theirs, column):
    return [one[column] / other[column] for one, other in zip(ours, theirs)]


def described(ratios):
    return f"**{statistics.median(ratios):.2f}** | {' '.join(f'{each:.2f}' for each in ratios)}"


def verdict(ratios, is_met):
    return ("met" if all(map(is_met, ratios)) else
            "not established" if is_met(statistics.median(ratios)) else "missed")


def row(*cells):
    print(f"| {' | '.join(map(str, cells))} |", flush=True)


def head(*cells):
    print()
    row(*cells)
    row(*["---"] * len(cells))


def rates(options):
    def turn(commands):
        cpu = system.cpu_seconds()
        # A nil counts as a miss.
        figures = run_load(system.ports("leader"), tolerance=1, commands=commands, clients=clients,
                           warm_up_ms=0, duration_ms=int(options.seconds * 1000))
        equal(figures["errors"], 0, f"errors of {commands}")
        return figures["ops_per_s"], (system.cpu_seconds() - cpu) * 1e6 / figures["all_operations"]

    head("request / read", "clients", "thousands a second", "CPU µs each", "ratio of rates",
         "rounds", "target", "verdict")
    with Release(QUORATE) as system:
        with system.client(system.leader()) as client:
            client.ok("SET", "lock", "held")
            client.ok("HSET", "results", 1, "done")
            client.ok("SCRIPT", "LOAD", mix.SCRIPTS["getter"])
        loads = [commands for _, request, read, _ in PAIRS for commands in (request, read)]
        for clients in (1, 50):
            results = in_turns(loads, options.rounds, turn)
            for title, request, read, target in PAIRS:
                both = results[request], results[read]
                ratios = ratios_of(*both, 0)
                row(title, clients, " : ".join(f"{median(each, 0) / 1000:.1f}" for each in both),
                    " : ".join(f"{median(each, 1):.1f}" for each in both), described(ratios),
                    f"≥ {target}", verdict(ratios, lambda ratio: ratio >= target))


def instructions(options):
    def turn(name):
        counting = cost.options_of([])
        counting.program = programs_of(options)[name]
        return cost.measure_three(list(mix.ALONE), counting)["leader of three"]

    expect(options.baseline, "the part `instructions` needs --baseline")
    ours, theirs = in_turns(programs_of(options), options.slow_rounds, turn).values()
    head("sent alone", "the leader's instructions : the baseline's", "ratio", "rounds", "target",
         "verdict")
    for name, load in mix.ALONE.items():
        ratios = ratios_of(ours, theirs, name)
        row(name, f"{median(ours, name):,.0f} : {median(theirs, name):,.0f}", described(ratios),
            *((f"≤ {INSTRUCTIONS_MAX}", verdict(ratios, lambda ratio: ratio <= INSTRUCTIONS_MAX))
              if load.changes else ("", "")))


def install_queues():
    """By library: its program, which takes the arguments of bullmq.js, and its environment."""
    bee_queue, huey = ROOT / "build" / "bee-queue", ROOT / "build" / "huey"
    with contextlib.redirect_stdout(sys.stderr):
        node_packages.install()
        node_packages.install(bee_queue, QUEUES / "package.json")
    if not (huey / "bin" / "huey_consumer").exists():
        code, _, err = run([need("micromamba"), "create", "-q", "-y", "-p", huey, "-c",
                            "conda-forge", "huey=2.6", "redis-py"], limit_s=300)
        equal(code, 0, err)
    return {"Huey": ([huey / "bin" / "python", QUEUES / "huey_jobs.py"], {}),
            "Bee-Queue": ([need("node"), QUEUES / "bee_queue.js"],
                          {"NODE_PATH": str(bee_queue / "node_modules")}),
            "BullMQ": ([need("node"), QUEUES / "bullmq.js"], node_packages.ENVIRONMENT)}


def idle_entries(clusters, command, env, seconds):
    """Log entries a minute in each cluster, while a worker waits for jobs."""
    workers = [Process([*command, *each.ports("leader"), 0, 0, 0, CONCURRENCY], each.directory,
                       "worker", env=env) for each in clusters]
    time.sleep(3)
    before = [each.entries() for each in clusters]
    time.sleep(seconds)
    counts = [each.entries() - was for each, was in zip(clusters, before)]
    for worker in workers:
        expect(worker.is_running(), worker.stderr)
        worker.kill()
    return [count * 60 / seconds for count in counts]


def queues(options):
    def turn(name):
        system = systems[name]
        entries = getattr(system, "entries", int)
        before = system.cpu_seconds(), entries()
        code, out, err = run([*command, *system.ports("leader"), 0.5, 4 * options.seconds, JOBS,
                              CONCURRENCY], limit_s=60 + 4 * options.seconds, env=env)
        equal(code, 0, err)
        counts = json.loads(out.splitlines()[-1])
        done = counts["all_operations"]
        return (counts["operations"] / (4 * options.seconds),
                (system.cpu_seconds() - before[0]) * 1e6 / done, (entries() - before[1]) / done)

    libraries = install_queues()
    head("library", "server", "jobs a second", "CPU µs each", "entries each",
         "idle entries a minute", "rate / three Valkeys'", "rounds")
    with contextlib.ExitStack() as stack:
        ours = {name: stack.enter_context(Release(program))
                for name, program in programs_of(options).items()}
        systems = {**ours, "three Valkeys": stack.enter_context(Redis(3, 1))}
        for library, (command, env) in libraries.items():
            results = in_turns(systems, options.slow_rounds, turn)
            idle = dict(zip(ours, idle_entries(ours.values(), command, env, options.idle_seconds)))
            for name, each in results.items():
                row(library, name, f"{median(each, 0):,.0f}", f"{median(each, 1):,.0f}",
                    *((f"{median(each, 2):.2f}", f"{idle[name]:.0f}",
                       described(ratios_of(each, results["three Valkeys"], 0)))
                      if name in ours else [""] * 4))


PARTS = {"rates": rates, "instructions": instructions, "queues": queues}


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", nargs="+", choices=PARTS,
                        help="default: all; without --baseline, all but instructions")
    parser.add_argument("--baseline", type=lambda text: pathlib.Path(text).resolve(),
                        metavar="PROGRAM", help="an optimised build of an earlier release")
    parser.add_argument("--seconds", type=float, default=0.5,
                        help="of a turn; a queue's is four times as long (%(default)s)")
    parser.add_argument("--rounds", type=int, default=7, help="of rates (%(default)s)")
    parser.add_argument("--slow-rounds", type=int, default=3,
                        help="of instructions and queues (%(default)s)")
    parser.add_argument("--idle-seconds", type=float, default=30)
    options = parser.parse_args()
    print(machine())
    for name in options.parts or [name for name in PARTS
                                  if options.baseline or name != "instructions"]:
        PARTS[name](options)


if __name__ == "__main__":
    main()
