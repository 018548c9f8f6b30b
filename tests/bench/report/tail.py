"""The latency of SET in an open loop, at several offered loads."""
import dataclasses
import functools
import math

from harness import expect

from . import deployed
from .loads import TOLERANCE
from .turns import Row, short

CLIENTS = 256
RATES = (2500, 5000, 10000, 20000, 40000)
CATCH_UP_MS = 3000  # After its turn, an overloaded system gets so long for its backlog.


def offered(rate, load, system, ports, seconds):
    """Requests that an overloaded system left no place for count as latencies, not as errors."""
    run = load(system, ports, seconds)
    expect(run["errors"] <= TOLERANCE * run["all_operations"], f"{run['errors']} requests failed")
    return {**run, "offered_per_s": rate}


def row(title, kinds):
    """An entry is named after its system and its rate."""
    def at_rate(rate):
        def turn(load):
            return short(functools.partial(offered, rate, load))
        entries = deployed.sets(turn, kinds, turn, clients=CLIENTS, rate=rate, tolerance=math.inf,
                                timeout_ms=CATCH_UP_MS)
        return [dataclasses.replace(entry, name=f"{entry.name}-{rate}",
                                    title=f"{entry.title}, {rate:,}/s") for entry in entries]
    return Row(title, [entry for rate in RATES for entry in at_rate(rate)], rounds_max=1)


ROWS = {"offered": row("SET at an offered load", deployed.ON_THIS_MACHINE),
        "offered-cloud": row(f"SET at an offered load, {deployed.CLOUD_TITLE}",
                             deployed.IN_A_CLOUD)}
