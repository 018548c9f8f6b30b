"""Memory, rates and start-up time of one node with many keys."""
import contextlib
import functools

import probes
from harness import Skip

from .loads import generator
from .results import attempt
from .systems import Etcd
from .turns import QUORATE_1, REDIS, Entry, Row, steady_load

REDIS_BYTES_PER_KEY = 400  # With room for a rewrite.
STORES = {"quorate": ("Quorate", QUORATE_1), "redis": ("Redis", REDIS),
          "etcd": ("etcd", functools.partial(Etcd, 1))}


def read_into_page_cache(directory):
    """Some machines drop unused pages within the time of a fill, however much memory is free."""
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError), path.open("rb") as file:
            while file.read(1 << 20):
                pass


def with_keys(kind, factor, options):
    """A cell. GETs take turns with those of a node that has all its keys cached. Memory is read
    after the node has served both reads and writes."""
    def measure(system, reads):
        return steady_load(system, generator(reads=reads), "leader", options.seconds / 2)

    keys = round(factor * options.keys)
    if kind is REDIS and keys * REDIS_BYTES_PER_KEY > probes.available_bytes():
        raise Skip("too little memory")
    with kind(keys) as system:
        began = probes.now()
        system.fill()
        more = {"keys": keys, "seconds to fill": probes.now() - began,
                "GET/s after the fill": measure(system, reads=100)["ops_per_s"]}
        runs = []
        with kind(options.keys) as cached:
            cached.fill()
            for _ in range(options.rounds):
                read_into_page_cache(system.data_directory(1))
                runs.append({**measure(system, reads=100),
                             "cached_ops_per_s": measure(cached, reads=100)["ops_per_s"]})
        writes = measure(system, reads=0)
        system.processes[1].kill()
        more |= {"SET/s": writes["ops_per_s"],
                 "MiB on disk": probes.disk_bytes(system.data_directory(1)) / 2**20,
                 "seconds to restart": system.restart(1)}
    resident = max(run["resident_bytes"] for run in [*runs, writes])
    return {"runs": [{**run, "resident_bytes": resident, "more": more} for run in runs]}


class LargeRow(Row):
    """Each entry has all its rounds in a row: two large nodes would share the page cache."""

    def measure(self, _pool, options):
        return {entry.name: {"title": entry.title, **attempt(entry.turn, options)}
                for entry in self.entries}


def row(factor, *stores):
    """With `factor` times --keys."""
    return LargeRow("GET, one node with many keys", [
        Entry(name, STORES[name][0], None, functools.partial(with_keys, STORES[name][1], factor))
        for name in stores])
