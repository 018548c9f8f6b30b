"""Systems take turns under a load, so that a slow minute of the machine hits all of them."""
import dataclasses
import functools

import probes
from generator import run_load
from harness import wait_until

from .results import attempt, problem
from .systems import Echo, Etcd, Floor, Quorate, Redis

TRIES = 3
# At level all, a few writes of one key end in doubt (docs/internals/costs.md). They are shown.
TOLERANCE = 0.001

# A kind of system is called with the number of keys and the size of values.
QUORATE_3 = functools.partial(Quorate, 3)
QUORATE_1 = functools.partial(Quorate, 1)
ETCD_3 = functools.partial(Etcd, 3)
ETCD_1 = functools.partial(Etcd, 1)
REDIS = functools.partial(Redis, 1)
FLOOR_3 = functools.partial(Floor, 3)
FLOOR_1 = functools.partial(Floor, 1)
ECHO = functools.partial(Echo, 1)


@dataclasses.dataclass
class Entry:
    """A system in a row: where clients connect, and flags of the generator for it alone."""
    label: str
    kind: object
    at: str = "leader"
    flags: dict = dataclasses.field(default_factory=dict)


class Pool:
    """Systems that are started and filled when first asked for, by kind and size of values."""

    def __init__(self, keys):
        self.keys = keys
        self.systems = {}

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        self.keep_only(())

    def get(self, kind, value_size=128):
        if (kind, value_size) not in self.systems:
            keys = max(1, min(self.keys, self.keys * 512 // value_size))  # Fewer of large ones.
            system = self.systems[kind, value_size] = kind(keys, value_size)
            system.start_all()
            system.fill()
        return self.systems[kind, value_size]

    def keep_only(self, wanted):
        for key in set(self.systems) - set(wanted):
            self.systems.pop(key).close()

    def drop(self, kind, value_size=128):
        self.keep_only(set(self.systems) - {(kind, value_size)})


def _counted_load(system, at, seconds, flags):
    """The generator's figures, and what was spent until the system was idle again."""
    leader, ports = system.leader(), system.ports(at)
    pids = [pid for node, pid in sorted(system.pids().items(), key=lambda p: p[0] != leader)]
    syncs, written = system.syncs(), probes.device_written_bytes(system.directory)
    cpu = [probes.cpu_seconds(pid) for pid in pids]
    began, machine_cpu = probes.now(), probes.machine_cpu_seconds()
    run = run_load(ports, **system.flags(), **flags, tolerance=TOLERANCE,
                   duration_ms=round(seconds * 1000), warm_up_ms=round(seconds * 200))
    system.settle()
    cpu = [round(probes.cpu_seconds(pid) - before, 4) for pid, before in zip(pids, cpu)]
    others = probes.machine_cpu_seconds() - machine_cpu - sum(cpu) - run["client_cpu_s"]
    writes = run["all_operations"] * (100 - flags["reads"]) // 100
    return {**run, "cpu_s": cpu, "other_cpus": round(max(0, others) / (probes.now() - began), 2),
            "written_bytes": probes.device_written_bytes(system.directory) - written,
            "stored_bytes": writes * (16 + system.value_size),
            "syncs": max(0, system.syncs() - syncs),
            "resident_bytes": max(map(probes.resident_bytes, pids))}


def turn(system, at, seconds, **flags):
    """One run. It is repeated when a leader moved, since clients were then at a follower."""
    for repeats in range(TRIES):
        leaders = wait_until(system.leaders, 60, "every shard has a leader")
        run = _counted_load(system, at, seconds, flags)
        if system.leaders() == leaders:
            return {**run, "repeats": repeats}
    raise AssertionError(f"leaders moved in each of {TRIES} tries")


def alternate(pool, entries, rounds, measure, value_size=128):
    """The cells of a row, by measure(system, entry). Another one begins each round. A system that
    fails is stopped and leaves the row."""
    def prepare(entry):
        pool.get(entry.kind, value_size)
        return {"runs": []}

    def add_run(entry):
        run = measure(pool.get(entry.kind, value_size), entry)
        return {"runs": [*cells[entry.label]["runs"], run]}

    cells = {entry.label: {} for entry in entries}
    for number, step in enumerate([prepare] + [add_run] * rounds):
        first = number % len(entries)
        for entry in entries[first:] + entries[:first]:
            if not problem(cells[entry.label]):
                cells[entry.label] = attempt(step, entry)
                if problem(cells[entry.label]):
                    pool.drop(entry.kind, value_size)
    return cells


@dataclasses.dataclass
class Row:
    """A closed loop on several systems."""
    title: str
    entries: list
    flags: dict
    value_size: int = 128

    def measure(self, pool, rounds, seconds):
        def run(system, entry):
            return turn(system, entry.at, seconds, **{**self.flags, **entry.flags})
        return alternate(pool, self.entries, rounds, run, self.value_size)


def measure_rows(rows, names, options, rounds):
    """Yields (name, cells). A system runs from the first row that needs it to the last."""
    with Pool(options.keys) as pool:
        for place, name in enumerate(names):
            pool.keep_only((entry.kind, rows[later].value_size)
                           for later in names[place:] for entry in rows[later].entries)
            entries = [entry for entry in rows[name].entries
                       if any(word in entry.label for word in options.systems.split(","))]
            if entries:
                row = dataclasses.replace(rows[name], entries=entries)
                yield name, row.measure(pool, rounds, options.seconds)
