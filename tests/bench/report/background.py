"""p99 of SET during background work, and p99 without it, in an open loop at half of the peak.

The generator prints a histogram for each interval while the nodes are watched. A turn pools the
requests of the intervals in which the work was seen: an average over all of it would hide short
work. Each row has one kind of work only, and each turn yields both percentiles.
"""
import functools
import itertools
import time

import probes
from generator import Load, quantile_us
from grow import is_spread
from harness import expect, wait_until

from .loads import TOLERANCE, generator
from .systems import Quorate, metric
from .turns import Entry, Row, steady_load

CLIENTS = 256
INTERVAL_S = 0.1
WARM_UP_S = 0.3
HOT_KEYS = 1000  # Writes to so few keys fill no layer of the table, so they cause no compaction.
COMPACTION_CPU_S = 0.05  # Less than this, on a node, is housekeeping.
COMPACTION_LIMIT = 5  # Times --seconds.
CHECKSUM_PERIOD_S = 8  # A step takes about half of it. A turn is one period.
STEADY = ["--prefer-leader-ms", 0]
NO_CHECKSUMS = ["--checksum-every-ms", 0]


class Watch:
    """Notes when the storage engine of any node works."""

    def __init__(self, system):
        self.system = system
        self.engine_spans = []
        self.last = self.sample()

    def sample(self):
        return probes.now(), self.system.thread_seconds(("rocksdb", "flush"))

    def step(self):
        """Waits for an interval; returns whether the engine worked in it."""
        time.sleep(INTERVAL_S)
        began, spent = self.last
        self.last = ended, spent_now = self.sample()
        has_worked = abs(spent_now - spent) > 0.001  # The sum falls when a thread ends.
        if has_worked:
            self.engine_spans.append((began, ended))
        return has_worked

    def steps(self, seconds):
        end = probes.now() + seconds
        while probes.now() < end:
            yield self.step()


def half_of_peak(system, at, options):
    """Measured once for a system, so that all its turns have the same rate."""
    if not hasattr(system, "half_of_peak"):
        load = generator(reads=0, clients=CLIENTS)
        peak = steady_load(system, load, at, options.seconds / 2)["ops_per_s"]
        system.half_of_peak = peak // 2 + 1
    return system.half_of_peak


def watched_load(system, at, work, **flags):
    """Runs an open loop until work(watch) returns the spans of time in which the work ran.
    Returns the load's intervals, those spans, and the spans of the storage engine."""
    with Load(system.ports(at), **{**system.flags(), **flags}, reads=0, clients=CLIENTS,
              warm_up_ms=0, duration_ms=86400000, every_ms=round(INTERVAL_S * 1000)) as load:
        wait_until(lambda: load.process.stdout() or load.process.stderr(), 60, "the load begins")
        time.sleep(WARM_UP_S)
        began, watch = probes.now(), Watch(system)
        spans = work(watch)
        load.interrupt()
        load.figures(TOLERANCE)
    system.settle()
    intervals = [each for each in load.intervals if each["from_us"] / 1e6 >= began]
    return intervals, spans, watch.engine_spans


def overlaps(interval, spans, after_s=0):
    return any(interval["from_us"] / 1e6 < end + after_s and interval["to_us"] / 1e6 > begin
               for begin, end in spans)


def busy_intervals(intervals, spans, rate):
    """Those with work, and those after them until its backlog is gone. While requests wait for a
    client, even the fastest takes CLIENTS / rate (Little's law)."""
    busy, is_behind = [], False
    for each in intervals:
        has_caught_up = each["histogram"] and quantile_us([each], 0) / 1e6 < CLIENTS / rate
        if overlaps(each, spans, after_s=INTERVAL_S):
            is_behind = True
        elif not is_behind:
            continue
        elif has_caught_up:
            is_behind = False
        busy.append(each)
    return busy


def quiet_intervals(intervals, spans, rate):
    busy = {each["from_us"] for each in busy_intervals(intervals, spans, rate)}
    return [each for each in intervals if each["from_us"] not in busy]


def compare(busy, quiet, rate):
    p99_us, quiet_p99_us = quantile_us(busy, 0.99), quantile_us(quiet, 0.99)
    expect(p99_us, "the work was never seen; raise `--seconds`")
    expect(quiet_p99_us, f"at {rate} SET/s the nodes were never without work or its backlog")
    return {"ops_per_s": rate, "p50_us": quantile_us(busy, 0.5), "p99_us": p99_us,
            "quiet_p99_us": quiet_p99_us,
            "more": {"seconds at work": len(busy) * INTERVAL_S,
                     "quiet seconds": len(quiet) * INTERVAL_S}}


def until_compacted(seconds, watch):
    """Ends three intervals after a compaction. Flushes may never pause."""
    def compaction_cpu_s():
        return watch.system.thread_seconds("rocksdb:low") / watch.system.nodes

    spent = [compaction_cpu_s()]
    for _ in watch.steps(COMPACTION_LIMIT * seconds):
        spent.append(compaction_cpu_s())
        if spent[-1] - spent[0] > COMPACTION_CPU_S and spent[-1] - spent[-4:][0] < 0.001:
            break
    return watch.engine_spans


def nothing(seconds, watch):
    list(watch.steps(seconds))
    return []


def compaction(system, options):
    """Writes to all keys hardly leave a quiet interval, so a load on few keys gives those."""
    rate = half_of_peak(system, "leader", options)
    quiet, _, _ = watched_load(
        system, "leader", functools.partial(nothing, max(1, 0.3 * options.seconds)), rate=rate,
        keys=HOT_KEYS)
    before = system.counters()
    intervals, spans, _ = watched_load(
        system, "leader", functools.partial(until_compacted, options.seconds), rate=rate)
    grown = {name: total - before[name] for name, total in system.counters().items()}
    return {**compare(busy_intervals(intervals, spans, rate), quiet, rate), **grown}


def checksum_steps(seconds, watch):
    """Intervals in which the leader began a step, or was hashing at either end."""
    leader = watch.system.leader()

    def look():
        page = watch.system.get(leader, "/metrics")[1]
        return (probes.now(), metric(page, "quorate_checksums_total"),
                metric(page, "quorate_checksums_pending"))

    looks = [look()] + [look() for _ in watch.steps(seconds)]
    return [(began, ended) for (began, before, was_busy), (ended, count, is_busy)
            in itertools.pairwise(looks) if count > before or was_busy or is_busy]


def checksum(system, options):
    """The load is on few keys, so that no compaction is counted; checksums cover all keys."""
    rate = half_of_peak(system, "leader", options)
    intervals, spans, _ = watched_load(
        system, "leader", functools.partial(checksum_steps, CHECKSUM_PERIOD_S),
        rate=rate, keys=min(HOT_KEYS, system.keys))
    return compare(busy_intervals(intervals, spans, rate), quiet_intervals(intervals, spans, rate),
                   rate)


def fourth_node_joins(seconds, watch):
    nothing(seconds, watch)
    began = probes.now()
    watch.system.start(4, cluster=None, join=watch.system.cluster())
    expect(any(is_spread(watch.system) for _ in watch.steps(120)), "no even spread within 120 s")
    return [(began, probes.now())]


def join(_system, options):
    """The rate is half of the peak of four nodes: on the same cores, three reach more."""
    with Quorate(4, options.keys, shards=16, options=NO_CHECKSUMS) as system:
        system.prepare()
        rate = half_of_peak(system, "all", options)
    with Quorate(3, options.keys, shards=16, options=NO_CHECKSUMS) as system:
        system.prepare()
        intervals, spans, engine_spans = watched_load(
            system, "all", functools.partial(fourth_node_joins, max(1, options.seconds / 2)),
            rate=rate)
    return compare(busy_intervals(intervals, spans, rate),
                   quiet_intervals(intervals, spans + engine_spans, rate), rate)


class StringsOnly(Quorate):
    """Without collections a SET reads nothing, so cache misses do not blur the comparison."""

    def other_data(self, number):
        return []


def row(title, turn, kind, **more):
    return Row(f"SET during {title}", [Entry("quorate", "Quorate", kind, turn)], **more)


# With so many keys few writes overwrite each other, so compactions come soonest.
COMPACTION = row("flushes and a compaction", compaction,
                 functools.partial(StringsOnly, 3, options=STEADY + NO_CHECKSUMS), keys=1000000)
CHECKSUM = row("checksums", checksum, functools.partial(
    Quorate, 3, options=[*STEADY, "--checksum-every-ms", 1000 * CHECKSUM_PERIOD_S]))
JOIN = row("the join of a node", join, None)
