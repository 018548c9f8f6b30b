#!/usr/bin/python3
# runs alone: batches end by the clock, so a busy machine makes more of them and raises the counts
# time limit: 600 s
"""The instructions of the loads in tests/bench/mix.py stay within their budgets.

A budget is a ratio to redis-server's instructions. `make bench NAME=cost ARGS=--publish` records
them anew, after a change that makes commands cheaper; with `--alone`, those of the second case.
"""
import json
import statistics
import sys

import e2e_path  # noqa: F401
from harness import ROOT, case, equal, expect, main, note

sys.path.insert(0, str(ROOT / "tests" / "bench"))
import cost  # noqa: E402

MEAN_TOLERANCE, LOAD_TOLERANCE = 1.05, 1.2


def shares_of_budgets(budgets, names):
    options = cost.options_of([])
    options.loads = names
    ours, peer = cost.measure(options)
    note(cost.table("one node", ours["one node"], peer))
    return {name: ratio / budgets[name]
            for name, ratio in cost.ratios_of(ours["one node"], peer).items()}


def expect_within_budgets(loads):
    budgets = json.loads(cost.BUDGETS.read_text())
    equal(list(budgets), list(cost.mix.EVERY_LOAD), "the loads that have a budget")
    shares = shares_of_budgets(budgets, list(loads))
    # On a busy machine, the end of a flush or the growth of a table can fall into another load.
    suspects = [name for name, share in shares.items() if share > LOAD_TOLERANCE]
    if suspects:
        shares.update(shares_of_budgets(budgets, suspects))
    equal({name: share for name, share in shares.items() if share > LOAD_TOLERANCE}, {},
          "loads over their budgets")
    mean = statistics.geometric_mean(shares.values())
    expect(mean <= MEAN_TOLERANCE, f"the geometric mean is {mean:.2f} of its budget")


@case("the mix costs one node at most 5 % more than its budget, and no load 20 % more")
def within_budget():
    expect_within_budgets(cost.mix.LOADS)


@case("so do requests that are sent alone, whether or not they change something")
def alone_within_budget():
    expect_within_budgets(cost.mix.ALONE)


if __name__ == "__main__":
    main()
