"""Runs seeds of the model test, or replays a plan that a failure has printed.

    cd tests/e2e && python3 -m helpers.model.campaign FIRST [LAST] [--shrink-s N]
    cd tests/e2e && python3 -m helpers.model.campaign --replay FILE
"""
import argparse
import contextlib
import functools
import pathlib
import sys
import time

import client_library
from harness import case, note
from helpers.model import plan, shrink
from helpers.model.cluster import Cluster
from helpers.model.execution import Execution, Failure, start_redis

SHRINK_LIMIT_S = 60
LONG_SEEDS = range(1, 501)


@functools.cache
def shared():
    """(redis-server, libquorate), for all seeds."""
    return start_redis(), client_library.load(client_library.install())


@contextlib.contextmanager
def new_execution(config):
    redis, library = shared()
    redis.ok("FLUSHALL")
    with Cluster(config) as cluster, \
            contextlib.closing(Execution(cluster, redis, library)) as execution:
        yield execution


def check(config, steps, shrink_limit_s=SHRINK_LIMIT_S):
    """The counts of what was done. AssertionError with the shrunk plan when it fails."""
    try:
        with new_execution(config) as execution:
            execution.run(steps)
    except Failure as first:
        shrinker = shrink.Shrinker(lambda: new_execution(config), steps, first, shrink_limit_s)
        steps, failure = shrinker.shrink()
        shown = plan.to_text(config, steps) if shrink_limit_s > 0 else f"{config}\n"
        raise AssertionError(f"step {first.step}: {first}\nshrunk to {len(steps)} steps: "
                             f"{failure}\n{shown}") from None
    counts = execution.counts
    if counts["in doubt"] * 10 > counts["compared"]:
        raise AssertionError(f"too many outcomes are unknown: {dict(counts)}")
    return counts


def add_cases(seeds):
    """Registers a test case for each seed."""
    def run(seed):
        config, steps = plan.draw(seed)
        note(config)
        note(dict(check(config, steps)))

    for seed in seeds:
        case(f"seed {seed} behaves as Redis")(functools.partial(run, seed))


def replay(path):
    config, steps = plan.from_text(pathlib.Path(path).read_text())
    with new_execution(config) as execution:
        execution.run(steps)
        if all(map(plan.is_request, steps)):
            shrink.repeat(execution, steps, with_contents=False)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("seeds", type=int, nargs="*", help="one seed, or the first and the last")
    parser.add_argument("--shrink-s", type=int, default=SHRINK_LIMIT_S)
    parser.add_argument("--engine", help="skip seeds of the other engine")
    parser.add_argument("--without", action="append", default=[], choices=plan.INTERFACES,
                        help="send the requests of this interface by plain RESP instead")
    parser.add_argument("--replay", metavar="FILE")
    arguments = parser.parse_args()
    if arguments.replay:
        return replay(arguments.replay)
    if len(arguments.seeds) not in (1, 2):
        parser.error("give one seed, or the first and the last")
    failed = 0
    for seed in range(arguments.seeds[0], arguments.seeds[-1] + 1):
        config, steps = plan.draw(seed)
        if arguments.engine not in (None, config["engine"]):
            continue
        steps = [["resp", *step[1:]] if step[0] in arguments.without else step for step in steps]
        began = time.monotonic()
        try:
            outcome = f"ok {dict(check(config, steps, arguments.shrink_s))}"
        except AssertionError as error:
            failed += 1
            outcome = f"FAILED {error}"
        print(f"seed {seed} ({time.monotonic() - began:.1f} s): {outcome}", flush=True)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
