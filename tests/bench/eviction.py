#!/usr/bin/python3
"""`make bench NAME=eviction`: hit ratios beside Valkey and exact LRU, and SET while evicting.

usage: tests/bench/eviction.py [--keys N] [--hit-keys N] [--rounds N] [--seconds N]
                               [--shapes TEXT] [ROW...]

The rows are hits, shapes, one and three. The cache holds --hit-keys keys in the first, and --keys
in the last two.

- hits: one client reads Zipf keys, and writes those that it misses. Both servers get the same
  trace in step, and Valkey's `maxmemory` is adjusted until they hold equally many keys.
- shapes: the same client, and caches of many shapes, each beside an exact LRU with the same quota.
  --shapes chooses those whose line has that text. It also counts the misses of hot keys: those
  that the exact LRU would have kept with half of the quota.
- one, three: SET on that many nodes, in turns with a twin cluster that has no quota or policy.
  The CPU time is that of all nodes, and includes the flush of what a turn has written.

Prints Markdown.
"""
import argparse
import collections
import dataclasses
import itertools
import pathlib
import random
import re
import statistics
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))
from harness import QUORATE, Error, encode, equal, expect, run, wait_until  # noqa: E402
from helpers.settling import wait_settled  # noqa: E402
import probes  # noqa: E402
from generator import run_load  # noqa: E402
from report.systems import Quorate, Redis  # noqa: E402

VALUE_SIZE = 100
KEY_SIZE = len("bench:0000000000")
ZIPF_EXPONENT = 0.99  # That of `quorate bench`.
RANGE_FACTOR = 20  # Zipf keys are drawn from this many times the keys that fit.
TRACE_FACTOR = 12  # Reads for each key that fits, in the warm-up and again in the measurement.
READS_AT_ONCE = 200
ADJUST_EVERY = 25  # Batches of reads.
NEW_KEYS = 10**9  # A uniform draw from so many keys nearly always writes a new one.
HIT_POINTS_MAX, RATE_RATIO_MIN = 2, 0.7
SHAPE_POINTS_MAX = 3
HOT_MISSES_MAX = 0.005  # A share of the reads of hot keys.
KB, MB = 1000, 1000000


def set_policy(system, policy, keys, value_size=VALUE_SIZE):
    quota = keys * (KEY_SIZE + value_size)
    code, _, err = run([QUORATE, "keyspace", "alter", "default", "--quota", quota, "--eviction",
                        policy, "--http", f"127.0.0.1:{system.http(1)}"])
    equal(code, 0, err)
    with system.client(system.leader()) as client:
        wait_until(lambda: policy.encode() in client.ok("INFO", "memory"), 30, "the policy is set")


def info_number(client, name):
    return int(re.search(rf"^{name}:(\d+)", client.ok("INFO").decode(), re.M)[1])


def verdict(is_met):
    return "met" if is_met else "missed"


class VolatileValkey(Redis):
    """Has no append-only file, whose buffers would take a varying part of `maxmemory`."""

    def command(self, node):
        return [*super().command(node), "--appendonly", "no"]


def zipf_batches(key_count, read_count):
    sums = list(itertools.accumulate(rank ** -ZIPF_EXPONENT for rank in range(1, key_count + 1)))
    draw = random.Random(99)
    for _ in range(read_count // READS_AT_ONCE):
        yield [b"bench:%010d" % number
               for number in draw.choices(range(key_count), cum_weights=sums, k=READS_AT_ONCE)]


def read_through(client, keys):
    """Returns how many of the keys were found."""
    values = client.ok("MGET", *keys)
    missed = dict.fromkeys(key for key, value in zip(keys, values) if value is None)
    client.send(b"".join(encode("SET", key, b"v" * VALUE_SIZE) for key in missed))
    for reply in [client.read() for _ in missed]:
        expect(not isinstance(reply, Error), reply)
    return len(keys) - values.count(None)


def read_exactly(cache, capacity, keys):
    """As read_through, in an exact LRU cache."""
    hits = sum(key in cache for key in keys)
    for key in keys:
        cache[key] = None
        cache.move_to_end(key)
    while len(cache) > capacity:
        cache.popitem(last=False)
    return hits


def match_key_count(valkey, wanted):
    """Sets `maxmemory` to what that many keys take."""
    used, count = info_number(valkey, "used_memory"), valkey.ok("DBSIZE")
    key_size = valkey.ok("MEMORY", "USAGE", valkey.ok("RANDOMKEY"))
    valkey.ok("CONFIG", "SET", "maxmemory", used + (wanted - count) * key_size)


def mean_counts(pairs):
    return [round(statistics.mean(side)) for side in zip(*pairs)]


def compare_hits(options, policy):
    reads = TRACE_FACTOR * options.hit_keys
    batches = zipf_batches(RANGE_FACTOR * options.hit_keys, 2 * reads)
    with Quorate(1, 0) as ours, VolatileValkey(1, 0) as theirs, \
            ours.client(1) as client, theirs.client(1) as valkey:
        set_policy(ours, policy, options.hit_keys)
        valkey.ok("CONFIG", "SET", "maxmemory-policy", policy)
        exact, hits, counts = collections.OrderedDict(), collections.Counter(), []
        capacity = valkey_target = options.hit_keys
        is_full = False
        for number, keys in enumerate(batches, 1):
            found = {"ours": read_through(client, keys), "theirs": read_through(valkey, keys),
                     "exact": read_exactly(exact, capacity, keys)}
            is_measured = number > reads // READS_AT_ONCE
            hits.update(found if is_measured else {})
            counts.append((client.ok("DBSIZE"), valkey.ok("DBSIZE")))
            if number % ADJUST_EVERY == 0:
                if is_full:  # A single count varies with late eviction, and with Valkey's buffers.
                    capacity, in_valkey = mean_counts(counts[-ADJUST_EVERY:])
                    valkey_target += capacity - in_valkey
                is_full = info_number(client, "evicted_keys") > 0
                match_key_count(valkey, valkey_target)
    ratios = {side: 100 * count / reads for side, count in hits.items()}
    held = mean_counts(counts[reads // READS_AT_ONCE:])
    expect(abs(held[0] / held[1] - 1) < 0.02, f"the servers held {held} keys")
    print(f"| {policy} | {held[0]:,.0f} : {held[1]:,.0f} | {ratios['ours']:.1f} % | "
          f"{ratios['theirs']:.1f} % | {ratios['exact']:.1f} % | "
          f"{verdict(ratios['ours'] >= ratios['theirs'] - HIT_POINTS_MAX)} |", flush=True)


def hit_rows(options):
    print("\n| policy | keys held, Quorate : Valkey | hits | Valkey | exact LRU | "
          f"at most {HIT_POINTS_MAX} points below Valkey |\n|---|---|---|---|---|---|")
    for policy in ("allkeys-lru", "allkeys-lfu"):
        compare_hits(options, policy)


@dataclasses.dataclass(frozen=True)
class Shape:
    shards: int
    keys: int  # How many keys fit in a shard, on average.
    sizes: tuple  # The sizes of values, which the keys take in turn.
    nodes: int = 1
    policy: str = "allkeys-lru"
    has_tags: bool = False  # Half of the keys share one hash tag, and the most popular another.

    def capacity(self):
        return self.shards * self.keys

    def key(self, number):
        tag = b"{hot}" if number < self.capacity() // 4 else b"{big}" if number % 2 else b"other"
        return b"%s:%010d" % (tag if self.has_tags else b"bench", number)

    def size(self, number):
        return self.sizes[number % len(self.sizes)]

    def cells(self):
        sizes = " to ".join(f"{size:,}" for size in sorted({min(self.sizes), max(self.sizes)}))
        return (f"| {self.nodes} | {self.shards} | {self.keys:,} | {sizes} | "
                f"{self.policy}{', hash tags' * self.has_tags} |")


MIXED = (100, 100, 100, 100, KB, 10 * KB, 100 * KB)
SHAPES = [
    Shape(1, 4, (5 * MB,)), Shape(16, 4, (100, 100 * KB, 10 * KB, 100, 250 * KB, KB, 5 * MB)),
    Shape(1, 10000, (100,)), Shape(16, 10000, (100,)), Shape(64, 1000, (100,)),
    Shape(1, 256, MIXED), Shape(16, 16, (16 * KB,)), Shape(64, 4, (100,)), Shape(64, 4, MIXED),
    Shape(16, 16, MIXED, has_tags=True), Shape(64, 100, (100,), has_tags=True),
    Shape(16, 4, (16 * KB,), nodes=3), Shape(64, 4, MIXED, nodes=3),
    Shape(16, 1000, (100,), nodes=3, has_tags=True),
    Shape(16, 16, MIXED, nodes=3, policy="allkeys-lfu"),
    Shape(16, 16, MIXED, nodes=3, policy="volatile-lru"),
    Shape(64, 4, (KB,), policy="volatile-lfu")]


class ExactLru:
    def __init__(self, quota):
        self.sizes, self.room = collections.OrderedDict(), quota

    def use(self, number, size):
        self.room += self.sizes.pop(number, 0) - size
        self.sizes[number] = size
        while self.room < 0:
            self.room += self.sizes.popitem(last=False)[1]


def run_shape(shape, client, quota):
    """Returns the counts of reads and hits after the warm-up. A batch is small beside the cache."""
    draw, capacity = random.Random(99), shape.capacity()
    numbers = range(RANGE_FACTOR * capacity)
    sums = list(itertools.accumulate((number + 1) ** -ZIPF_EXPONENT for number in numbers))
    at_once = min(capacity // 16 + 1, 5 * READS_AT_ONCE)
    batches = max(4 * capacity, 1000 if max(shape.sizes) < MB else 250) // at_once
    exact, hot, counts = ExactLru(quota), ExactLru(quota // 2), collections.Counter()
    for batch in range(2 * batches):
        drawn = draw.choices(numbers, cum_weights=sums, k=at_once)
        client.send(b"".join(encode("GETRANGE", shape.key(each), 0, 0) for each in drawn))
        missed = [each for each in drawn if client.read() == b""]
        if batch >= batches:
            counts.update(reads=at_once, ours=at_once - len(missed),
                          exact=sum(each in exact.sizes for each in drawn),
                          hot=sum(each in hot.sizes for each in drawn),
                          hot_missed=sum(each in hot.sizes for each in missed))
        client.send(b"".join(encode("SET", shape.key(each), b"v" * shape.size(each), "EX", 100000)
                             for each in missed))
        equal([client.read() for _ in missed], ["OK"] * len(missed))
        for each, model in itertools.product(drawn, (exact, hot)):
            model.use(each, KEY_SIZE + shape.size(each))
    return counts


def shape_rows(options):
    print("\n| nodes | shards | keys in a shard | bytes of a value | policy | hits | exact LRU | "
          f"misses of hot keys | at most {SHAPE_POINTS_MAX} points below, and "
          f"{100 * HOT_MISSES_MAX} % of such misses under LRU |\n{'|---' * 9}|")
    for shape in SHAPES:
        if options.shapes not in shape.cells():
            continue
        mean_size = sum(shape.sizes) // len(shape.sizes)
        with Quorate(shape.nodes, 0, shards=shape.shards) as system, system.client(1) as client:
            set_policy(system, shape.policy, shape.capacity(), mean_size)
            wait_settled(system)
            counts = run_shape(shape, client, shape.capacity() * (KEY_SIZE + mean_size))
        ours, exact = (100 * counts[side] / counts["reads"] for side in ("ours", "exact"))
        # LFU is meant to evict a key that was used recently but only once.
        keeps_hot = "lfu" in shape.policy or counts["hot_missed"] <= HOT_MISSES_MAX * counts["hot"]
        is_met = ours >= exact - SHAPE_POINTS_MAX and keeps_hot
        print(f"{shape.cells()} {ours:.1f} % | {exact:.1f} % | "
              f"{counts['hot_missed']} of {counts['hot']:,} | {verdict(is_met)} |", flush=True)


def turn(system, options, load):
    """Returns the rate, the µs of CPU time for a request, and the evictions for a request."""
    with system.client(system.leader()) as client:
        cpu, evicted = system.cpu_seconds(), info_number(client, "evicted_keys")
        figures = run_load(system.ports("leader"), **{**system.flags(), **load}, reads=0,
                           warm_up_ms=0, duration_ms=options.seconds * 1000, timeout_ms=60000)
        system.finish_work()
        done = figures["all_operations"]
        return (figures["ops_per_s"], (system.cpu_seconds() - cpu) * 1e6 / done,
                (info_number(client, "evicted_keys") - evicted) / done)


def compare_rates(options, title, pair, **load):
    rounds = []
    for number in range(options.rounds):
        figures = {system: turn(system, options, load)
                   for system in (pair if number % 2 == 0 else pair[::-1])}
        rounds.append([figures[system] for system in pair])
    rates, costs, evictions = (
        [statistics.median(each[side][part] for each in rounds) for side in (0, 1)]
        for part in range(3))
    expect(evictions[0] > 0, "nothing was evicted")
    ratios = [evicting[0] / plain[0] for evicting, plain in rounds]
    print(f"| {title} | {evictions[0]:.2f} | {rates[0] / 1000:.1f}k : {rates[1] / 1000:.1f}k | "
          f"{costs[0]:.1f} : {costs[1]:.1f} | {', '.join(f'{each:.2f}' for each in ratios)} | "
          f"{verdict(statistics.median(ratios) >= RATE_RATIO_MIN)} |", flush=True)


def rate_rows(options, nodes, loads):
    print(f"\n| SET on {nodes} node{'s' * (nodes > 1)}, {options.keys:,} keys, allkeys-lru | "
          "evictions for a SET | rate, evicting : not | µs of CPU time | ratios of the rounds | "
          f"≥ {RATE_RATIO_MIN} |\n|---|---|---|---|---|---|")
    flags = ["--prefer-leader-ms", 0]
    with Quorate(nodes, options.keys, VALUE_SIZE, options=flags) as evicting, \
            Quorate(nodes, options.keys, VALUE_SIZE, options=flags) as plain:
        set_policy(evicting, "allkeys-lru", options.keys)
        for system in (evicting, plain):
            run_load(system.ports("leader"), **system.flags(), fill=True, clients=16, pipeline=64)
            system.finish_work()
        for title, load in loads.items():
            compare_rates(options, title, [evicting, plain], **load)


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--keys", type=int, default=100000)
    parser.add_argument("--hit-keys", type=int, default=20000)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=2)
    parser.add_argument("--shapes", default="")
    parser.add_argument("rows", nargs="*", metavar="ROW")
    options = parser.parse_args()
    zipf = {"keys": RANGE_FACTOR * options.keys, "distribution": "zipf"}
    zipf_loads = {"Zipf keys": zipf, "Zipf keys, pipeline 16": {**zipf, "pipeline": 16}}
    worst = {"new keys, pipeline 16": {"keys": NEW_KEYS, "pipeline": 16}}
    rows = {"hits": lambda: hit_rows(options),
            "shapes": lambda: shape_rows(options),
            "one": lambda: rate_rows(options, 1, {**zipf_loads, **worst}),
            "three": lambda: rate_rows(options, 3, {**zipf_loads, **worst})}
    if set(options.rows) - set(rows):
        parser.error(f"the rows are {', '.join(rows)}")
    print(f"# Eviction\n\n- Values have {VALUE_SIZE} bytes, except in the table of shapes.\n"
          f"- {probes.machine()}")
    for name in options.rows or rows:
        rows[name]()


if __name__ == "__main__":
    main()
