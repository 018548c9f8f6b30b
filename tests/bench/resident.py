#!/usr/bin/python3
"""`make bench NAME=resident`: data that fits in memory, and data that does not, beside peers.

usage: tests/bench/resident.py [--rounds N] [--write-rounds N] [--scale X] [ROW...]

The rows are small, large, three, failover, hashes, leases, bytes, growth and beyond; --scale
multiplies their numbers of keys. Both sides sync every write, have a user with a password where
they can, and take turns.

A round of reads has four turns of 0.75 s for each side. A round of writes has one: it
overwrites as many keys as there are, which is one cycle of Quorate's merge and of Valkey's rewrite,
and ends when the server is idle again. Prints Markdown, with the ratio of every round.
"""
import argparse
import contextlib
import os
import pathlib
import statistics
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import Error, encode, expect  # noqa: E402
import probes  # noqa: E402
from generator import run_load  # noqa: E402
from report.systems import Kvrocks, Latencies, Quorate, Redis  # noqa: E402
from report.turns import repeating  # noqa: E402

LOAD_MS = 3000
UNCACHE_EVERY_S = 0.1
READ_TURNS, READ_TURN_MS = 4, 750
FIELDS = [word for field in range(5) for word in (f"field{field}", "v" * 20)]


def budget_beside(peer, factor=1):
    """A value for --memory: a multiple of the peer's resident size, or a node's minimum."""
    return f"{max(int(probes.resident_bytes(peer.pids()[1]) * factor) >> 20, 80)}M"


def turn(system, count=0, duration_ms=LOAD_MS, **flags):
    """Runs loads until `count` requests are done. Returns their rate, and µs of CPU time for each.
    With a count, the time until the system is idle is part of the turn."""
    cpu, done, seconds = system.cpu_seconds(), 0, 0
    while done == 0 or done < count:
        figures = run_load(system.ports("leader"), **{**system.flags(), **flags}, warm_up_ms=0,
                           duration_ms=duration_ms, timeout_ms=60000)
        done += figures["all_operations"]
        seconds += duration_ms / 1000
    ended = probes.now()
    system.settle()
    seconds += probes.now() - ended if count else 0
    return done / seconds, (system.cpu_seconds() - cpu) * 1e6 / done


def one_round(pair, order, **load):
    """Returns the rate and the CPU time for a request, of each side."""
    turns = {system: [] for system in pair}
    if "count" not in load:
        order, load = order * READ_TURNS, {**load, "duration_ms": READ_TURN_MS}
    for system in order:
        pair[0].stay_busy()
        turns[system].append(turn(system, **load))
    return [[statistics.mean(part) for part in zip(*turns[system])] for system in pair]


def compare(options, title, pair, **load):
    rounds = []
    for number in range(options.write_rounds if "count" in load else options.rounds):
        rounds.append(one_round(pair, pair if number % 2 == 0 else pair[::-1], **load))
        print(f"{title}: {rounds[-1]}", file=sys.stderr, flush=True)
    rates, costs = ([statistics.median(each[side][part] for each in rounds) for side in (0, 1)]
                    for part in (0, 1))
    ratios = ", ".join(f"{ours[0] / theirs[0]:.2f}" for ours, theirs in rounds)
    sizes = [probes.resident_bytes(system.pids()[1]) >> 20 for system in pair]
    print(f"| {title} | {rates[0] / 1000:.1f}k : {rates[1] / 1000:.1f}k | {ratios} | "
          f"{costs[0]:.1f} : {costs[1]:.1f} | {sizes[0]} : {sizes[1]} |", flush=True)


def compare_both(options, title, pair, count):
    compare(options, f"GET, {title}", pair, reads=100)
    compare(options, f"overwrites, {title}", pair, reads=0, count=count)


def send_all(system, command_of, count):
    with system.client(system.leader()) as client:
        for first in range(0, count, 1000):
            numbers = range(first, min(first + 1000, count))
            client.send(b"".join(encode(*command_of(f"bench:{n:010}")) for n in numbers))
            for reply in [client.read() for _ in numbers]:
                expect(not isinstance(reply, Error), reply)
    system.settle()


def small(options):
    keys = options.count(3_000_000)
    with Quorate(1, keys, 200) as ours, Redis(1, keys, 200) as theirs:
        ours.fill()
        theirs.fill()
        compare_both(options, f"{keys:,} keys of 200 bytes / one Valkey", [ours, theirs], keys)


def large(options):
    keys = options.count(1_000_000)
    with Redis(1, keys, 1024) as theirs:
        theirs.fill()
        budget = budget_beside(theirs, 1.6)
        with Quorate(1, keys, 1024, options=["--memory", budget]) as ours:
            ours.fill()
            compare_both(options, f"{keys:,} keys of 1 KiB, `--memory {budget}` / one Valkey",
                         [ours, theirs], keys)


def three(options):
    keys = options.count(3_000_000)
    with Quorate(3, keys, 200) as ours, Redis(3, keys, 200) as theirs:
        ours.fill()
        theirs.fill()
        compare(options, f"SET, {keys:,} keys, three nodes / three Valkeys", [ours, theirs],
                reads=0, count=keys)


def failover(options):
    """Followers serve no reads, so only their writes and the background scan keep them warm."""
    keys, ratios = options.count(3_000_000), []
    with Quorate(3, keys, 200) as ours:
        ours.fill()
        for _ in range(options.rounds):
            before, leader = turn(ours, reads=100)[0], ours.leader()
            ours.processes.pop(leader).kill()
            ours.leader()
            ratios.append(turn(ours, reads=100)[0] / before)
            ours.restart(leader)
            ours.settle(window_s=1)
        print(f"| GET after a failover / before, {keys:,} keys | | "
              f"{', '.join(f'{ratio:.2f}' for ratio in ratios)} | | |", flush=True)


def hashes(options):
    keys = options.count(1_000_000)
    with Quorate(3, keys) as ours, Redis(3, keys) as theirs:
        for system in (ours, theirs):
            send_all(system, lambda key: ("HSET", key, *FIELDS), keys)
            system.add_user()
        compare(options, f"HGETALL, {keys:,} hashes, three nodes / three Valkeys", [ours, theirs],
                commands="HGETALL {key}")


def leases(options):
    keys = options.count(100_000)
    for clients, link_us in ((1, 0), (50, 500)):
        with Quorate(3, keys, options=["--lease-reads"], latencies=Latencies(0, link_us)) as ours, \
                Redis(1, keys) as theirs:
            ours.fill()
            theirs.fill()
            compare(options, f"GET with leases, {clients} clients, {link_us} µs between nodes / "
                    "one Valkey", [ours, theirs], reads=100, clients=clients)


def bytes_per_key(options):
    """Of the cache and of `used_memory`, after a flush. Neither has logs or buffers."""
    keys = options.count(2_000_000)
    for title, command_of in (("100 bytes", lambda key: ("SET", key, "v" * 100)),
                              ("with a TTL", lambda key: ("SET", key, "v" * 100, "EX", 86400)),
                              ("a hash of five fields", lambda key: ("HSET", key, *FIELDS))):
        with Quorate(1, keys) as ours, Redis(1, keys) as theirs:
            empty = theirs.info(1, "used_memory")
            for system in (ours, theirs):
                send_all(system, command_of, keys)
            ours.finish_work()
            sizes = ours.total("quorate_table_bytes"), theirs.info(1, "used_memory") - empty
            resident = [probes.resident_bytes(each.pids()[1]) >> 20 for each in (ours, theirs)]
            print(f"| bytes for a key, {title} / Valkey | {sizes[0] / keys:.0f} : "
                  f"{sizes[1] / keys:.0f} | {sizes[0] / sizes[1]:.2f} | | "
                  f"{resident[0]} : {resident[1]} |", flush=True)


def growth(options):
    """One request at a time, so the loop's CPU time between two replies bounds its turns."""
    keys, batch = options.count(20_000_000), 250
    request = encode("MSET", *[word for i in range(batch) for word in (f"########{i:03}", "v")])
    with Quorate(1, keys) as ours, ours.client(1) as client:
        pid, costs = ours.pids()[1], []
        before = probes.main_thread_seconds(pid)
        for number in range(keys // batch):
            client.send(request.replace(b"########", b"%08d" % number))
            expect(client.read() == "OK")
            spent = probes.main_thread_seconds(pid)
            costs.append(spent - before)
            before = spent
        slow = sum(cost > 0.01 for cost in costs)
        print(f"| CPU time of the loop for one MSET of {batch}, while growing to {keys:,} keys | "
              f"longest {max(costs) * 1000:.1f} ms; {slow} of {len(costs):,} above 10 ms | | | "
              f"{probes.resident_bytes(pid) >> 20} |", flush=True)


def uncache_files(*systems):
    for system in systems:
        for path in (*system.directory.rglob("*.sst"), *system.directory.rglob("*.blob")):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def beyond(options):
    """Quorate's budget is the resident size that Kvrocks has after reads. Table files are evicted
    from the page cache again and again, so reads reach the disk whatever memory the host has."""
    keys = options.count(1_500_000)
    with Kvrocks(1, keys, 1024, memory_mib=128) as theirs:
        theirs.prepare()
        turn(theirs, reads=100)
        budget = budget_beside(theirs)
        with Quorate(1, keys, 1024, options=["--memory", budget]) as ours:
            ours.fill()
            with repeating(lambda: uncache_files(ours, theirs), UNCACHE_EVERY_S):
                compare_both(options, f"{keys:,} keys of 1 KiB, `--memory {budget}` / Kvrocks",
                             [ours, theirs], keys // 10)


ROWS = {"small": small, "large": large, "three": three, "failover": failover, "hashes": hashes,
        "leases": leases, "bytes": bytes_per_key, "growth": growth, "beyond": beyond}


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--write-rounds", type=int, default=2)
    parser.add_argument("--scale", type=float, default=1)
    parser.add_argument("rows", nargs="*", default=list(ROWS))
    options = parser.parse_args()
    options.count = lambda usual: int(usual * options.scale)
    if unknown := set(options.rows) - set(ROWS):
        parser.error(f"no such row: {', '.join(sorted(unknown))}")
    print(f"{probes.machine()}\n\n| work | median per second | ratio in each round | "
          "µs of CPU time | resident MiB |\n| --- | --- | --- | --- | --- |", flush=True)
    for name in options.rows:
        ROWS[name](options)


if __name__ == "__main__":
    main()
