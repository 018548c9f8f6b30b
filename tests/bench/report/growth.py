"""Memory, rates and start-up time of one node with many keys."""
import contextlib
import functools

import probes
from harness import Skip

from .loads import generator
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


def with_keys(kind, factor, _system, options):
    """The node is alone on the machine: two large ones would take each other's page cache.
    Memory is read after it has served both reads and writes."""
    def measure(system, reads):
        return steady_load(system, generator(reads=reads), "leader", options.seconds / 4)

    keys = round(factor * options.keys)
    if kind is REDIS and keys * REDIS_BYTES_PER_KEY > probes.available_bytes():
        raise Skip("too little memory")
    with kind(options.keys) as system:
        system.fill()
        cached = measure(system, reads=100)
    with kind(keys) as system:
        began = probes.now()
        system.fill()
        fill_s = probes.now() - began
        reads = measure(system, reads=100)
        read_into_page_cache(system.data_directory(1))
        warm_reads = measure(system, reads=100)
        writes = measure(system, reads=0)
        system.processes[1].kill()
        more = {"keys": keys, "SET/s": writes["ops_per_s"], "seconds to fill": fill_s,
                "GET/s from the page cache": warm_reads["ops_per_s"],
                "MiB on disk": probes.disk_bytes(system.data_directory(1)) / 2**20,
                "seconds to restart": system.restart(1)}
    return {**reads, "resident_bytes": writes["resident_bytes"], "more": more,
            "cached_ops_per_s": cached["ops_per_s"]}


def row(factor, *stores):
    """With `factor` times --keys. Filling takes long, so the row has one round."""
    return Row("GET, one node with many keys",
               [Entry(name, STORES[name][0], None,
                      functools.partial(with_keys, STORES[name][1], factor)) for name in stores],
               rounds_max=1)
