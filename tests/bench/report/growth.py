"""Memory, rates and start-up time of one node with many keys."""
import functools

import probes
from harness import Skip

from .loads import generator
from .systems import Etcd
from .turns import QUORATE_1, REDIS, Entry, Row, steady_load

REDIS_BYTES_PER_KEY = 400  # With room for a rewrite.
STORES = {"quorate": ("Quorate", QUORATE_1), "redis": ("Redis", REDIS),
          "etcd": ("etcd", functools.partial(Etcd, 1))}


def with_keys(kind, factor, _system, options):
    """The node is alone on the machine: two large ones would take each other's page cache.
    Memory is read after it has served both reads and writes."""
    keys = round(factor * options.keys)
    if kind is REDIS and keys * REDIS_BYTES_PER_KEY > probes.available_bytes():
        raise Skip("too little memory")
    with kind(options.keys) as system:
        system.fill()
        cached = steady_load(system, generator(reads=100), "leader", options.seconds / 4)
    with kind(keys) as system:
        system.fill()
        reads, writes = (steady_load(system, generator(reads=share), "leader", options.seconds / 4)
                         for share in (100, 0))
        system.processes[1].kill()
        more = {"keys": keys, "SET/s": writes["ops_per_s"],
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
