"""The entries of a row take turns, so that a slow minute of the machine hits all of them."""
import contextlib
import dataclasses
import functools
import threading

import probes
from harness import wait_until

from .results import attempt, problem, with_turn
from .systems import Etcd, Kvrocks, Quorate, Redis

TRIES = 3
BUSY_EVERY_S = 15
STOLEN_CPUS_MAX = 0.25
HEADLINE_LENGTH, SUSTAINED_LENGTH, SHORT_LENGTH = 3, 1.5, 0.3  # Of a turn, times --seconds.
TARGET_ROUNDS = 2  # At most so many in one run of a section with targets. Runs are pooled.

# A kind of system is called with the number of keys and the size of values.
QUORATE_3 = functools.partial(Quorate, 3)
QUORATE_1 = functools.partial(Quorate, 1)
ETCD_3 = functools.partial(Etcd, 3)
REDIS = functools.partial(Redis, 1)
KVROCKS = functools.partial(Kvrocks, 1)


@dataclasses.dataclass
class Entry:
    """One line of a row. turn(system, options) returns the figures of one turn. Entries of the
    same kind share one running system; without a kind, `system` is None."""
    name: str
    title: str
    kind: object
    turn: object


@contextlib.contextmanager
def repeating(action, every_s):
    """Calls `action` periodically in another thread."""
    def repeat():
        while not has_ended.wait(every_s):
            action()
    has_ended, thread = threading.Event(), threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        has_ended.set()
        thread.join()


class Pool:
    """Systems that are started and filled when first asked for, by (kind, keys, value size)."""

    def __init__(self):
        self.systems = {}

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        self.keep_only(())

    def get(self, key):
        kind, *data = key
        if kind is not None and key not in self.systems:
            system = self.systems[key] = kind(*data)
            system.start_all()
            system.prepare()
        return self.systems.get(key)

    def keep_only(self, wanted):
        for key in set(self.systems) - set(wanted):
            self.systems.pop(key).close()

    def drop(self, key):
        self.keep_only(set(self.systems) - {key})

    @contextlib.contextmanager
    def turn_of(self, key):
        """Yields that system. The others start no background work meanwhile."""
        def keep_others_busy():
            for other in others:
                attempt(other.stay_busy)

        system = self.get(key)
        others = [each for each in self.systems.values() if each is not system]
        for other in others:
            attempt(other.stay_busy)  # A broken system fails in its own turn.
            attempt(other.settle)
        with repeating(keep_others_busy, BUSY_EVERY_S):
            yield system


def counted_load(system, load, at, seconds, is_sustained):
    """The load's figures, what the system did meanwhile, and its CPU time until it is idle. The
    rate of a sustained load also counts the time until then, so that no work is left out."""
    if is_sustained:
        system.finish_work()
    leader, ports = system.leader(), system.ports(at)
    pids = [pid for node, pid in sorted(system.pids().items(), key=lambda p: p[0] != leader)]
    counters, helper_cpu = system.counters(), system.helper_cpu_seconds()
    cpu = [probes.cpu_seconds(pid) for pid in pids]
    written = sum(map(probes.written_bytes, pids))
    began, machine_cpu = probes.now(), probes.machine_cpu_seconds()
    loop_cpu = probes.main_thread_seconds(pids[0])
    stolen = probes.stolen_seconds()
    run = load(system, ports, seconds)
    run["stolen_cpus"] = round((probes.stolen_seconds() - stolen) / (probes.now() - began), 2)
    loop_cpu = probes.main_thread_seconds(pids[0]) - loop_cpu
    if is_sustained:
        ended = probes.now()
        system.finish_work()
        rest_s = probes.now() - ended
        run["more"] = {**run.get("more", {}), "ops/s under load": run["ops_per_s"],
                       "seconds until idle": rest_s}
        run["ops_per_s"] = round(run["ops_per_s"] * seconds / (seconds + rest_s))
    counted = {name: round(max(0, total - counters[name]), 3)
               for name, total in system.counters().items()}
    system.settle()
    cpu = [round(probes.cpu_seconds(pid) - before, 4) for pid, before in zip(pids, cpu)]
    client_cpu = run["client_cpu_s"] + system.helper_cpu_seconds() - helper_cpu
    others = probes.machine_cpu_seconds() - machine_cpu - sum(cpu) - client_cpu
    return {**run, **counted, "cpu_s": cpu, "client_cpu_s": round(client_cpu, 4),
            "loop_cpu_s": round(loop_cpu, 2),
            "cpu_us": round(1e6 * sum(cpu) / run["all_operations"], 3),
            "written_bytes": sum(map(probes.written_bytes, pids)) - written,
            "other_cpus": round(max(0, others) / (probes.now() - began), 2),
            "resident_bytes": max(map(probes.resident_bytes, pids))}


def steady_load(system, load, at, seconds, before=None, is_sustained=False):
    """As counted_load, but repeated when a leader moved: clients were then at a follower. A turn
    that the hypervisor disturbed is repeated too, unless it is sustained, but the last try counts.
    Each try follows before(system, seconds), which is not measured."""
    for repeats in range(TRIES):
        if before:
            before(system, seconds)
        leaders = wait_until(system.leaders, 60, "every shard has a leader")
        try:
            run = counted_load(system, load, at, seconds, is_sustained)
        except AssertionError:
            if system.leaders() == leaders:
                raise
        else:
            is_last = is_sustained or run["stolen_cpus"] <= STOLEN_CPUS_MAX or repeats == TRIES - 1
            if system.leaders() == leaders and is_last:
                return {**run, "repeats": repeats}
    raise AssertionError(f"leaders moved in each of {TRIES} tries")


def under(load, at="leader", length=1.0, before=None):
    """The turn of an entry: `load` at the leader, a follower or all nodes, for that share of
    --seconds."""
    return lambda system, options: steady_load(system, load, at, length * options.seconds, before)


short = functools.partial(under, length=SHORT_LENGTH)


def sustained(load, at="leader", before=None, length=SUSTAINED_LENGTH):
    """A turn that is long enough for compactions and log rewrites, and includes them."""
    return lambda system, options: steady_load(system, load, at, length * options.seconds, before,
                                               is_sustained=True)


headline = functools.partial(sustained, length=HEADLINE_LENGTH)  # For the README's writes.


@dataclasses.dataclass
class Row:
    title: str
    entries: list
    value_size: int = 128
    keys: int = 0  # 0: as --keys, or fewer of large values.
    turns_per_round: int = 1
    rounds_max: int = 1000

    def pool_key(self, entry, options):
        keys = self.keys or max(1, int(options.keys * 128 / self.value_size))
        return entry.kind, keys, self.value_size

    def only(self, names):
        return dataclasses.replace(self, entries=[entry for entry in self.entries
                                                  if entry.name in names])

    def measure(self, pool, options):
        """Returns the cells. Another entry begins each round. One that fails leaves the row, and
        its system is started anew for the others."""
        cells = {entry.name: {} for entry in self.entries}

        def prepare(entry):
            pool.get(self.pool_key(entry, options))

        def take_turn(entry):
            with pool.turn_of(self.pool_key(entry, options)) as system:
                return entry.turn(system, options)

        def record(entry, outcome):
            cells[entry.name] = with_turn(cells[entry.name], outcome)
            if problem(cells[entry.name]):
                pool.drop(self.pool_key(entry, options))

        for entry in self.entries:
            if failure := attempt(prepare, entry):
                record(entry, failure)
        for number in range(min(options.rounds, self.rounds_max) * self.turns_per_round):
            first = (number + 1) % len(self.entries)
            for entry in self.entries[first:] + self.entries[:first]:
                if not problem(cells[entry.name]):
                    record(entry, attempt(take_turn, entry))
        return {entry.name: {"title": entry.title, **cells[entry.name]} for entry in self.entries}


target_row = functools.partial(Row, rounds_max=TARGET_ROUNDS)


def measure_rows(rows, options, pool_kind=Pool):
    """Yields (name, cells). A system runs from the first row that needs it to the last."""
    names = list(rows)
    with pool_kind() as pool:
        for place, name in enumerate(names):
            pool.keep_only(rows[later].pool_key(entry, options)
                           for later in names[place:] for entry in rows[later].entries)
            yield name, rows[name].measure(pool, options)
