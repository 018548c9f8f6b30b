#!/usr/bin/python3
# takes: 40 s
"""The instructions of SET and GET stay within their budgets (tests/bench/cost.py counts them)."""
import sys

from harness import ROOT, case, expect, main, note

sys.path.insert(0, str(ROOT / "tests" / "bench"))
import cost  # noqa: E402

# Ratios to redis-server's instructions. Lower one when a change makes its command cheaper.
BUDGETS = {"SET": 0.70, "GET": 0.90}
TOLERANCE = 1.1


@case("pipelined SET and GET on one node cost at most 10 % more than their budgets")
def within_budget():
    options = cost.options_of(["--requests", "8000"])
    peer = cost.measure_redis(BUDGETS, options)
    for command, _, instructions in list(cost.measure_one(BUDGETS, options)):
        ratio = instructions / peer[command]
        figures = f"{command}: {instructions:.0f} instructions, {ratio:.2f} of redis-server's"
        note(figures)
        expect(ratio <= BUDGETS[command] * TOLERANCE, f"{figures}; budget {BUDGETS[command]}")


if __name__ == "__main__":
    main()
