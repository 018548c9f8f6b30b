"""p99 of SET while nodes do other work, beside p99 while they do none, in one open loop.

The generator prints a histogram for each interval, and the nodes are watched meanwhile. Requests of
the intervals in which the work was seen are pooled, and so are those of the quiet ones: an average
over the whole run would hide short work. Work that was never seen is "not measured".
"""
import contextlib
import itertools
import time

import probes
from generator import Load, quantile_us
from grow import is_spread
from harness import Skip, expect

from .results import attempt
from .systems import Quorate
from .tail import CLIENTS
from .turns import TOLERANCE, turn

INTERVAL_S = 0.1
WARM_UP_S = 0.5
KEYS_FACTOR = 4  # Times the keys of the base row, so that there is something to move.
NO_CHECKSUMS = ["--checksum-every-ms", 0]


class Watch:
    """Notes when the storage engine of any node works."""

    def __init__(self, system):
        self.system = system
        self.engine_spans = []
        self.last = self.sample()

    def engine_seconds(self, prefix=("rocksdb", "flush")):
        return sum(probes.thread_seconds(self.system.pids()[node], prefix)
                   for node in self.system.all_nodes())

    def sample(self):
        files = {}
        for path in self.system.directory.glob("node*/db/**/*.sst"):
            with contextlib.suppress(FileNotFoundError):
                files[path] = path.stat().st_size
        return probes.now(), self.engine_seconds(), files

    def step(self):
        """Waits for an interval; returns whether the engine worked in it."""
        time.sleep(INTERVAL_S)
        began, spent, files = self.last
        self.last = ended, spent_now, files_now = self.sample()
        # The sum falls when a thread of a flush ends.
        has_worked = abs(spent_now - spent) > 0.001 or files_now != files
        if has_worked:
            self.engine_spans.append((began, ended))
        return has_worked

    def steps(self, seconds):
        end = probes.now() + seconds
        while probes.now() < end:
            yield self.step()


# Each kind of work returns the spans of time in which it ran, and a few words on what was seen.


def compaction(watch, options):
    """With default settings, flushes come by themselves, and after some of them a compaction."""
    before = watch.engine_seconds("rocksdb:low")
    began = probes.now()
    for has_worked in watch.steps(20 * options.rounds * options.seconds):
        spent = watch.engine_seconds("rocksdb:low") - before
        if spent > 0.05 and not has_worked and probes.now() - began > 3 * options.rounds:
            break
    seen = f"flushes, and {spent:.1f} s of CPU in compactions"
    return watch.engine_spans, seen if spent > 0.05 else "flushes only, no compaction"


def checksum(watch, options):
    """Intervals in which a step began, or at either end of which one was being hashed."""
    def look():
        return (probes.now(), watch.system.total("quorate_checksums_total"),
                watch.system.total("quorate_checksums_pending"))

    looks = [look()] + [look() for _ in watch.steps(3 * options.rounds + 1)]
    spans = [(began, ended) for (began, before, was_busy), (ended, count, is_busy)
             in itertools.pairwise(looks) if count > before or was_busy or is_busy]
    return spans, f"{looks[-1][1] - looks[0][1]:.0f} steps"


def join(watch, options):
    system = watch.system
    list(watch.steps(1 + options.rounds * options.seconds))
    began = probes.now()
    process = system.start(4, cluster=None, join=system.cluster())
    expect(any(is_spread(system) for _ in watch.steps(120)), "no even spread within 120 s")
    snapshots = process.stderr().count("event=snapshot_installed")
    ended = probes.now()
    list(watch.steps(1 + options.rounds * options.seconds))
    return [(began, ended)], f"one join, {snapshots} snapshots"


# Title, work, shards, settings.
ROWS = {"compaction": ("flush and compaction", compaction, 1, NO_CHECKSUMS),
        "checksum": ("checksum", checksum, 1, ["--checksum-every-ms", 3000]),
        "join": ("snapshots and rebalance", join, 16, NO_CHECKSUMS)}


def overlaps(interval, spans, after_s=0):
    return any(interval["from_us"] / 1e6 < end + after_s and interval["to_us"] / 1e6 > begin
               for begin, end in spans)


def pooled(intervals):
    return {"seconds": sum(each["to_us"] - each["from_us"] for each in intervals) / 1e6,
            "p50_us": quantile_us(intervals, 0.5), "p99_us": quantile_us(intervals, 0.99)}


def quiet_intervals(intervals, spans, rate):
    """Those after work are left out until its backlog is gone, or they would flatter the ratio.
    While requests wait for a client, even the fastest takes CLIENTS / rate (Little's law)."""
    is_behind = True
    for each in intervals:
        if overlaps(each, spans, after_s=INTERVAL_S):
            is_behind = True
        elif not is_behind:
            yield each
        elif each["histogram"] and quantile_us([each], 0) / 1e6 < CLIENTS / rate:
            is_behind = False


def compare(intervals, spans, engine_spans, rate):
    during = pooled([each for each in intervals if overlaps(each, spans)])
    quiet = pooled(list(quiet_intervals(intervals, spans + engine_spans, rate)))
    if during["p99_us"] is None:
        raise Skip("the work was never seen; raise `--seconds`")
    expect(quiet["p99_us"], f"at {rate} SET/s the nodes were never without work or its backlog")
    timeline = [[round((each["to_us"] - intervals[0]["from_us"]) / 1e6, 2),
                 quantile_us([each], 0.99), overlaps(each, spans)] for each in intervals]
    return {"during": during, "quiet": quiet, "timeline": timeline}


def measure_row(name, options):
    _, work, shards, settings = ROWS[name]
    at, flags = "leader" if shards == 1 else "all", {"reads": 0, "clients": CLIENTS}
    # A single shard keeps the leader that clients are connected to.
    settings = settings + (["--prefer-leader-ms", 0] if shards == 1 else [])

    def cluster(nodes):
        return Quorate(nodes, KEYS_FACTOR * options.keys, shards=shards, options=settings)

    # A fourth node brings no processor along: half of what three can do would be all it can.
    with cluster(4 if work is join else 3) as system:
        system.fill()
        rate = turn(system, at, 2 * options.seconds, **flags)["ops_per_s"] // 2 + 1
    with cluster(3) as system:
        system.fill()
        with Load(system.ports(at), **system.flags(), **flags, rate=rate, warm_up_ms=0,
                  duration_ms=86400000, every_ms=round(INTERVAL_S * 1000)) as load:
            time.sleep(WARM_UP_S)
            began, watch = probes.now(), Watch(system)
            spans, seen = work(watch, options)
            load.interrupt()
            errors = load.figures(TOLERANCE)["errors"]
    intervals = [each for each in load.intervals if each["from_us"] / 1e6 >= began]
    return {"rate": rate, "seen": seen, "errors": errors,
            **compare(intervals, spans, watch.engine_spans, rate)}


def measure(names, options):
    for name in names:
        yield name, {"Quorate": attempt(measure_row, name, options)}
