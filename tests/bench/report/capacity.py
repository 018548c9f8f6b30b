"""Capacity against nodes: requests for each CPU second of the busiest event loop.

All nodes share this machine, so their rate says little. With a machine for each, the busiest loop
would bound the rate, which makes the figure an estimate for separate machines. But a request costs
more when many processes share few processors. The control shows how much: as many nodes, in
independent clusters, which scale perfectly by construction.
"""
import contextlib
import itertools
import resource
import socketserver
import threading
import time

import probes
from generator import Load, run_load
from harness import expect, resp, wait_until

from .loads import TOLERANCE
from .results import attempt, problem, with_turn
from .systems import START_LIMIT_S, Quorate
from .turns import TARGET_ROUNDS, TRIES, Entry, Row

NODES = (3, 12, 24)
CONTROL = "control"
CONTROL_CLUSTERS = NODES[-1] // NODES[0]
CONTROL_TITLE = f"{CONTROL_CLUSTERS} independent clusters of {NODES[0]}"
SLOTS = 16384
STRIPE_SLOTS = 4  # So few that each cluster of the control gets an even part of each shard.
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


class SlotMap(socketserver.StreamRequestHandler):
    """Answers CLUSTER SLOTS with the `slot_map` of its server, and all else with OK."""
    timeout = 60

    def handle(self):
        while head := self.rfile.readline():
            lines = [self.rfile.readline() for _ in range(2 * int(head[1:]))]
            self.wfile.write(self.server.slot_map if lines[-1] == b"SLOTS\r\n" else b"+OK\r\n")


@contextlib.contextmanager
def serving_slots():
    with socketserver.TCPServer(("127.0.0.1", 0), SlotMap) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def striped_map(maps):
    """One encoded reply to CLUSTER SLOTS, from those of clusters that take turns with the slots."""
    leaders = [{slot: leader[1] for first, last, leader, *_ in runs
                for slot in range(first, last + 1)} for runs in maps]
    runs = []
    for port, slots in itertools.groupby(
            range(SLOTS), lambda slot: leaders[slot // STRIPE_SLOTS % len(maps)][slot]):
        slots = list(slots)
        runs.append(b"*3\r\n:%d\r\n:%d\r\n*2\r\n$9\r\n127.0.0.1\r\n:%d\r\n"
                    % (slots[0], slots[-1], port))
    return b"*%d\r\n" % len(runs) + b"".join(runs)


class Control:
    """Independent clusters that the generators take for one, because they get their map from here.
    So clients, sockets, requests in flight and keys are the same as with the largest cluster."""
    nodes = NODES[-1]

    def __init__(self, keys):
        self.keys, self.clusters = keys, []

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            self.clusters = [stack.enter_context(Cluster(NODES[0], self.keys))
                             for _ in range(CONTROL_CLUSTERS)]
            self.server = stack.enter_context(serving_slots())
            self.close = stack.pop_all().close
        return self

    def __exit__(self, *ignored):
        self.close()

    def pids(self):
        return dict(enumerate((pid for each in self.clusters for pid in each.pids().values()), 1))

    def flags(self):
        return self.clusters[0].flags()

    def has_preferred_leaders(self):
        return all(each.has_preferred_leaders() for each in self.clusters)

    def ports(self, _at):
        """Of the map, which then has the current leaders."""
        self.server.slot_map = striped_map([resp(each.resp(1), "CLUSTER", "SLOTS")
                                            for each in self.clusters])
        return [self.server.server_address[1]]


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


def one_round(kind, entries, options):
    """A run for each of these entries, by name."""
    keys = max(1, options.keys // 4)
    with Control(keys) if kind == CONTROL else Cluster(kind, keys) as cluster:
        wait_until(cluster.has_preferred_leaders, START_LIMIT_S, "leaders are in their places")
        run_load(cluster.ports("leader"), **cluster.flags(), fill=True, cluster_aware=True,
                 clients=cluster.nodes, pipeline=64, timeout_ms=60000)
        return {entry.name: turn(cluster, entry.turn, TURN_LENGTH * options.seconds)
                for entry in entries}


class CapacityRow(Row):
    """An entry's kind is its number of nodes or CONTROL, and its turn its share of reads. One kind
    runs at a time, because idle nodes also take CPU time and send segments."""

    def measure(self, _pool, options):
        resource.setrlimit(resource.RLIMIT_NOFILE,
                           [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
        cells = {entry.name: {} for entry in self.entries}
        for kind in (*NODES, CONTROL) * min(options.rounds, self.rounds_max):
            entries = [entry for entry in self.entries
                       if entry.kind == kind and not problem(cells[entry.name])]
            runs = attempt(one_round, kind, entries, options) if entries else {}
            for name in (entry.name for entry in entries):
                cells[name] = with_turn(cells[name], runs if problem(runs) else runs[name])
        return {entry.name: {"title": entry.title, **cells[entry.name]} for entry in self.entries}


ROW = CapacityRow("capacity", [
    Entry(f"{command}-{kind}", f"{command.upper()}, {title}", kind, reads)
    for kind, title in (*((nodes, f"{nodes} nodes") for nodes in NODES), (CONTROL, CONTROL_TITLE))
    for command, reads in READS.items()], rounds_max=TARGET_ROUNDS)
