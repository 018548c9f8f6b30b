"""GET and SET on more data than a server's memory holds: one Quorate node beside Kvrocks.

Both get the same small memory budget. During a turn their table files are evicted from the page
cache again and again, so that reads reach the disk however much memory the machine has.
"""
import contextlib
import functools
import os
import threading

from .loads import generator
from .systems import Kvrocks, Quorate
from .turns import Entry, Row, under

MEMORY_MIB = 96
VALUE_SIZE = 1024
EVICT_EVERY_S = 0.1
STORES = (("quorate", "Quorate, one node",
           functools.partial(Quorate, 1, options=["--memory", f"{MEMORY_MIB}M"])),
          ("kvrocks", "Kvrocks", functools.partial(Kvrocks, 1, memory_mib=MEMORY_MIB)))


def evict(directory):
    for pattern in ("*.sst", "*.blob"):
        for path in directory.rglob(pattern):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def uncached(reads, system, ports, seconds):
    def keep_evicting():
        while not has_ended.wait(EVICT_EVERY_S):
            evict(system.directory)
    has_ended, thread = threading.Event(), threading.Thread(target=keep_evicting)
    evict(system.directory)
    thread.start()
    try:
        return {**generator(reads=reads)(system, ports, seconds),
                "more": {"MiB of values": system.keys * VALUE_SIZE / 2**20}}
    finally:
        has_ended.set()
        thread.join()


class DiskRow(Row):
    def pool_key(self, entry, options):
        return entry.kind, options.keys, VALUE_SIZE


ROWS = {f"{command.lower()}-disk":
        DiskRow(f"{command}, data larger than memory",
                [Entry(*store, under(functools.partial(uncached, reads))) for store in STORES])
        for command, reads in (("GET", 100), ("SET", 0))}
