"""Capacity against nodes: requests for each CPU second of the busiest event loop.

All nodes share this machine, so their rate says little. With a machine for each, the busiest loop
would bound the rate, which makes the figure an estimate for separate machines.
"""
import contextlib
import resource
import time

import probes
from generator import Load, run_load
from harness import expect, wait_until

from .loads import TOLERANCE
from .results import attempt, problem, with_turn
from .systems import START_LIMIT_S, Quorate
from .turns import TARGET_ROUNDS, TRIES, Entry, Row

NODES = (3, 12, 24)
READS = {"set": 0, "get": 100}
CLIENTS_PER_NODE = 32
# The scheduler divides the cores among processes. A single generator would get too little to keep
# many nodes busy, and they would wake up for each request.
NODES_PER_GENERATOR = 3
SHARDS_PER_NODE = 4
INTERVAL_MS = 100
TURN_LENGTH = 0.5  # Times --seconds.
WARM_UP_SHARE = 0.2
DAY_MS = 86400000


class Cluster(Quorate):
    has_users = False  # Each client has a connection to each node, and each would log in.

    def __init__(self, nodes, keys):
        super().__init__(nodes, keys, shards=SHARDS_PER_NODE * nodes)


def sample(pids):
    return {"at": probes.now(), "segments": probes.tcp_segments(),
            "loops": [probes.main_thread_seconds(pid) for pid in pids],
            "all": sum(map(probes.cpu_seconds, pids))}


def requests_between(intervals, began, ended):
    """An interval that lies partly outside counts in proportion."""
    return sum(sum(count for _, count in each["histogram"]) *
               max(0, min(ended * 1e6, each["to_us"]) - max(began * 1e6, each["from_us"])) /
               (each["to_us"] - each["from_us"]) for each in intervals)


def await_interval(load):
    """A generator prints its first interval once it has made all its connections."""
    size = load.process.out_path.stat().st_size
    wait_until(lambda: load.process.out_path.stat().st_size > size or load.has_ended(),
               START_LIMIT_S, "the load runs")


def under_load(cluster, reads, seconds):
    pids, ports = list(cluster.pids().values()), cluster.ports("leader")
    with contextlib.ExitStack() as stack:
        loads = [stack.enter_context(Load(
            ports, **cluster.flags(), reads=reads, cluster_aware=True,
            clients=CLIENTS_PER_NODE * NODES_PER_GENERATOR, every_ms=INTERVAL_MS, warm_up_ms=0,
            duration_ms=DAY_MS, timeout_ms=60000))
            for _ in range(cluster.nodes // NODES_PER_GENERATOR)]
        for load in loads:
            await_interval(load)
        time.sleep(WARM_UP_SHARE * seconds)
        before = sample(pids)
        time.sleep(seconds)
        after = sample(pids)
        for load in loads:
            await_interval(load)
            load.interrupt()
            load.figures(TOLERANCE)
    requests = sum(requests_between(load.intervals, before["at"], after["at"]) for load in loads)
    expect(requests > 0, "no request was answered")
    busiest = max(b - a for a, b in zip(before["loops"], after["loops"]))
    return {"capacity": round(requests / busiest), "measured_us": round(seconds * 1e6),
            "shared_per_s": round(requests / (after["at"] - before["at"])),
            "cpu_us": round(1e6 * (after["all"] - before["all"]) / requests, 2),
            "segments": round((after["segments"] - before["segments"]) / requests, 2)}


def turn(cluster, reads, seconds):
    """Repeated if a leader has moved, because the generator would not follow it."""
    for _ in range(TRIES):
        wait_until(cluster.has_preferred_leaders, START_LIMIT_S, "leaders are in their places")
        run = under_load(cluster, reads, seconds)
        if cluster.has_preferred_leaders():
            return run
    raise AssertionError(f"leaders moved in each of {TRIES} tries")


def one_round(nodes, entries, options):
    """A run for each of these entries, by name."""
    with Cluster(nodes, max(1, options.keys // 4)) as cluster:
        wait_until(cluster.has_preferred_leaders, START_LIMIT_S, "leaders are in their places")
        run_load(cluster.ports("all"), **cluster.flags(), fill=True, clients=nodes, pipeline=64,
                 timeout_ms=60000)
        return {entry.name: turn(cluster, entry.turn, TURN_LENGTH * options.seconds)
                for entry in entries}


class CapacityRow(Row):
    """An entry's kind is its number of nodes, and its turn its share of reads. One cluster runs at
    a time, because idle nodes also take CPU time and send segments."""

    def measure(self, _pool, options):
        resource.setrlimit(resource.RLIMIT_NOFILE,
                           [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
        cells = {entry.name: {} for entry in self.entries}
        for nodes in NODES * min(options.rounds, self.rounds_max):
            entries = [entry for entry in self.entries
                       if entry.kind == nodes and not problem(cells[entry.name])]
            runs = attempt(one_round, nodes, entries, options) if entries else {}
            for name in (entry.name for entry in entries):
                cells[name] = with_turn(cells[name], runs if problem(runs) else runs[name])
        return {entry.name: {"title": entry.title, **cells[entry.name]} for entry in self.entries}


ROW = CapacityRow("capacity", [
    Entry(f"{command}-{nodes}", f"{command.upper()}, {nodes} nodes", nodes, reads)
    for nodes in NODES for command, reads in READS.items()], rounds_max=TARGET_ROUNDS)
