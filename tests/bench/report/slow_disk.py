"""p99 of GET on cached keys while other clients' reads wait for a slow disk, and without them.

The nodes have a small memory budget, so most keys are in no cache, and preload/slow_disk.c delays
each read of a table file. Cached keys are read in an open loop, where a stall shows.
"""
import functools

from generator import Load
from harness import expect
from helpers.preload_library import preload

from .loads import generator
from .systems import Quorate
from .turns import Entry, Row, under

DELAY_US = 5000
LENGTH = 0.3
HOT_KEYS = 100
COLD_CLIENTS = 4


class SlowDiskQuorate(Quorate):
    def __init__(self, *data):
        super().__init__(3, *data, options=["--memory", "96M"])
        self.switch = self.directory / "slow"

    def start(self, node):
        return super().start(node, {"LD_PRELOAD": preload("slow_disk"),
                                    "SLOW_DISK_FILE": str(self.switch)})


def cached_reads(has_cold_reads, system, ports, seconds):
    generator(reads=100, keys=HOT_KEYS)(system, ports, 0.1)  # Brings them into the cache.
    hot = generator(reads=100, keys=HOT_KEYS, rate=5000, pipeline=16)
    if not has_cold_reads:
        return hot(system, ports, seconds)
    system.switch.touch()
    with Load(ports, **system.flags(), reads=100, clients=COLD_CLIENTS, warm_up_ms=0,
              duration_ms=86400000) as load:
        figures = hot(system, ports, seconds)
        load.interrupt()
        cold = load.figures()
    system.switch.unlink()
    expect(cold["p90_us"] >= DELAY_US, f"the other reads did not wait: p90 {cold['p90_us']} µs")
    return {**figures, "client_cpu_s": figures["client_cpu_s"] + cold["client_cpu_s"],
            "more": {"other reads/s": cold["ops_per_s"], "their p50 in ms": cold["p50_us"] / 1000}}


ROW = Row("GET of cached keys", [
    Entry(name, title, SlowDiskQuorate,
          under(functools.partial(cached_reads, has_cold_reads), length=LENGTH))
    for name, title, has_cold_reads in (("quorate", "beside reads from a 5 ms disk", True),
                                        ("alone", "alone", False))], keys=200000)
