"""Simulated cluster-hours per minute of CPU time, with the simulator's default checkers."""
import pathlib
import re

from harness import QUORATE

from .loads import output_and_cpu
from .turns import Entry, Row

SIMULATOR = pathlib.Path(QUORATE).parent / "quorate-sim"
SEEDS_PER_SECOND = 6  # Of --seconds.


def campaign(_system, options):
    """Seeds differ widely in cost, so one long campaign says more than the median of short ones."""
    seeds = max(1, round(SEEDS_PER_SECOND * options.seconds))
    out, cpu_s = output_and_cpu([SIMULATOR, "--seeds", seeds, "--start", 1], seeds)
    hours = float(re.search(r"\bhours=(\S+)", out.splitlines()[-1])[1])
    return {"hours_per_cpu_minute": round(60 * hours / cpu_s, 3), "more": {"seeds": seeds}}


ROW = Row("simulator", [Entry("quorate", "quorate-sim", None, campaign)], rounds_max=1)
