"""GET and SET on a million values of 1 KiB: one Quorate node beside a peer with equal memory.

Beside Valkey, the node's budget is what Valkey needs to hold the data. Beside Kvrocks, both get a
tenth of the data's size. During those turns their table files are evicted from the page cache
again and again, so that reads reach the disk however much memory the machine has.
"""
import contextlib
import functools
import os

from .loads import generator
from .systems import Kvrocks, Quorate
from .turns import REDIS, Entry, repeating, sustained, target_row, under

MEMORY_MIB = 96
VALUE_SIZE = 1024
KEYS_FACTOR = 2.5
VALKEY_BYTES_PER_KEY = 1366  # Resident, without the copies that a log rewrite makes.
EVICT_EVERY_S = 0.1
READING_TURN = functools.partial(under, length=0.5)


def with_valkeys_memory(keys, value_size):
    budget = max(MEMORY_MIB, keys * VALKEY_BYTES_PER_KEY >> 20)
    return Quorate(1, keys, value_size, options=["--memory", f"{budget}M"])


IN_MEMORY = (("quorate", "Quorate, one node with Valkey's memory", with_valkeys_memory),
             ("redis", "one Valkey", REDIS))
ON_DISK = (("quorate", "Quorate, one node",
            functools.partial(Quorate, 1, options=["--memory", f"{MEMORY_MIB}M"])),
           ("kvrocks", "Kvrocks", functools.partial(Kvrocks, 1, memory_mib=MEMORY_MIB)))


def evict(directory):
    for pattern in ("*.sst", "*.blob"):
        for path in directory.rglob(pattern):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def cached(reads, system, ports, seconds):
    return {**generator(reads=reads)(system, ports, seconds),
            "more": {"MiB of values": system.keys * VALUE_SIZE / 2**20}}


def uncached(reads, system, ports, seconds):
    evict(system.directory)
    with repeating(lambda: evict(system.directory), EVICT_EVERY_S):
        return cached(reads, system, ports, seconds)


def rows(suffix, title, stores, load):
    return {f"{command.lower()}-{suffix}": target_row(
        f"{command}, {title}",
        [Entry(*store, turn(functools.partial(load, reads))) for store in stores],
        value_size=VALUE_SIZE, keys_factor=KEYS_FACTOR)
        for command, reads, turn in (("GET", 100, READING_TURN), ("SET", 0, sustained))}


IN_MEMORY_ROWS = rows("1g", "1 GB of data", IN_MEMORY, cached)
ON_DISK_ROWS = rows("disk", "data larger than memory", ON_DISK, uncached)
