"""Costs as keys, shards and nodes grow. No target is a ratio of these, so they get fewer rounds."""
import functools

import probes
from generator import TOOLS
from harness import Skip, expect, run

from .results import attempt
from .rows import GET, SET
from .systems import Quorate
from .turns import ETCD_1, QUORATE_1, REDIS, Entry, Row, measure_rows, turn

ROUNDS_MAX = 3
REDIS_BYTES_PER_KEY = 400  # With room for a rewrite.
KEYS = {"keys-100k": 100000, "keys-1m": 1000000, "keys-20m": 20000000}
STORES = {"Quorate": QUORATE_1, "etcd": ETCD_1, "redis": REDIS}


def entry(label, nodes, **more):
    return Entry(f"Quorate, {label}", functools.partial(Quorate, nodes, **more),
                 flags={"cluster_aware": True})


by_shards = [entry(f"{count:,} shard{'s' * (count > 1)}", 3, shards=count)
             for count in (1, 10, 100, 1000)]
by_nodes = [entry(f"{count} nodes", count, shards=16) for count in (3, 5, 7)]
CLUSTERS = {"shards-set": Row("SET, 3 nodes", by_shards, SET),
            "shards-get": Row("GET, 3 nodes", by_shards, GET),
            "nodes-set": Row("SET, 16 shards of 3 replicas", by_nodes, SET),
            "nodes-get": Row("GET, 16 shards of 3 replicas", by_nodes, GET)}
ROWS = [*CLUSTERS, "simulated", *KEYS]


def with_keys(kind, keys, options, rounds):
    """One node, alone on the machine: two large ones would take each other's page cache."""
    if kind is ETCD_1 and keys > options.etcd_keys_max:
        raise Skip("filling it takes too long (`--etcd-keys-max`)")
    if kind is REDIS and keys * REDIS_BYTES_PER_KEY > probes.available_bytes():
        raise Skip("too little memory")
    with kind(keys) as system:
        pid = system.pids()[1]
        cell = {"empty_bytes": probes.resident_bytes(pid), "fill_per_s": system.fill()["ops_per_s"]}
        for name, flags in (("get", GET), ("set", SET)):
            cell[name] = {"runs": [turn(system, "leader", options.seconds, **flags)
                                   for _ in range(rounds)]}
        cell["resident_bytes"] = probes.resident_bytes(pid)
        system.processes[1].kill()
        cell["disk_bytes"] = probes.disk_bytes(system.data_directory(1))
        cell["start_s"] = round(system.restart(1), 3)
        return cell


def simulated():
    """The table of scale.c."""
    code, out, err = run([TOOLS / "scale"], limit_s=600)
    expect(code == 0, err)
    head, _, *lines = ([cell.strip() for cell in line.split("|")[1:-1]]
                       for line in out.splitlines())
    return {"head": head, "lines": lines}


def measure(names, options):
    rounds = min(options.rounds, ROUNDS_MAX)
    yield from measure_rows(CLUSTERS, [name for name in names if name in CLUSTERS], options, rounds)
    if "simulated" in names:
        yield "simulated", {"Quorate": attempt(simulated)}
    for name in filter(KEYS.get, names):
        yield name, {label: attempt(with_keys, kind, KEYS[name], options, rounds)
                     for label, kind in STORES.items()}
