"""Latency in an open loop at half of each system's own peak, beside the time of one fdatasync."""
import functools

import probes

from .rows import GET, SET, echo, etcd, floor, quorate
from .turns import Pool, Row, alternate, turn

CLIENTS = 256
ROWS = {"tail-set": Row("SET", [quorate, etcd, floor], {**SET, "clients": CLIENTS}),
        "tail-get": Row("GET", [quorate, echo], {**GET, "clients": CLIENTS})}


def at_half_peak(flags, seconds, system, entry):
    peak = turn(system, entry.at, seconds, **flags)["ops_per_s"]
    with probes.Standstill() as standstill:
        run = turn(system, entry.at, 2 * seconds, **flags, rate=peak // 2 + 1)
    return {**run, "peak_per_s": peak, "standstill": standstill.share,
            "fdatasync_us": round(probes.fdatasync_us(system.directory))}


def measure(names, options):
    with Pool(options.keys) as pool:
        for name in names:
            run = functools.partial(at_half_peak, ROWS[name].flags, options.seconds)
            yield name, alternate(pool, ROWS[name].entries, options.rounds, run)
