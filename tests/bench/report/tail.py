"""Latency in an open loop at half of each system's own peak, beside the time of one fdatasync."""
import probes

from .loads import generator
from .turns import steady_load

CLIENTS = 256


def at_half_peak(reads):
    def turn(system, options):
        peak = steady_load(system, generator(reads=reads, clients=CLIENTS), "leader",
                           options.seconds / 2)["ops_per_s"]
        with probes.Standstill() as standstill:
            run = steady_load(system, generator(reads=reads, clients=CLIENTS, rate=peak // 2 + 1),
                              "leader", options.seconds)
        more = {"fdatasync in µs": probes.fdatasync_us(system.directory),
                "generator's p99 lag in µs": run["lag_p99_us"]}
        if standstill.share is not None:
            more["% of time that the machine stood still"] = 100 * standstill.share
        return {**run, "more": more}
    return turn
