#!/usr/bin/python3
"""A few seeds of the model test (docs/internals/model-test.md), and tests of the test itself."""
# time limit: 600 s
# takes: 20 s
import contextlib
import types

import e2e_path  # noqa: F401
from harness import case, contains, equal, expect, main
from helpers.model import campaign, plan, shrink
from helpers.model.execution import Failure

SEEDS = [3, 23]  # One for each engine; both fail on 0.1.0.


def failure_of(execution, steps):
    try:
        execution.run(steps)
    except Failure as failure:
        return failure
    raise AssertionError(f"{steps} passed")


@case("a wrong reply and wrong final contents are both noticed")
def detects():
    with campaign.new_execution({"nodes": 1, "engine": "raft", "shards": 1}) as execution:
        execution.redis.ok("SET", "k0~1", "only in the model")
        failure = failure_of(execution, [["http", 1, ["GET", "k1"]], ["batch", 1, ["GET", "k0"]]])
        equal((failure.step, failure.keys), (1, ["k0"]))
        execution.redis.ok("SADD", "k0~2", "only in the model")
        failure = failure_of(execution, [["library", 1, ["SADD", "k0", "a"]]])
        equal(failure.step, 1)
        contains(str(failure), "SMEMBERS")
        failure = failure_of(execution, [["list_begin", "after"], ["list_rest", 1]])
        contains(str(failure), "lacks [b'k0~1'")


@case("a failure is shrunk to the steps that cause it")
def shrinks():
    cause = [["resp", 1, ["SADD", "k1", "m"]], ["restore"], ["resp", 2, ["SREM", "k1", "m"]]]

    def run(steps, with_contents):
        missing = [["SADD", "k1", "m"], "restore", ["SREM", "k1", "m"]]
        for index, step in enumerate(steps):
            while missing and missing[0] in step:
                missing.pop(0)
            if not missing:
                failure = Failure("planted", ["k1"])
                failure.step = index
                raise failure

    execution = types.SimpleNamespace(run=run, forget_keys=lambda: None)
    config, noise = plan.draw(3)
    steps = [*noise[:90], ["batch", 1, ["GET", "k1"], *cause[0][2:]], *noise[90:150], cause[1],
             *noise[150:300], cause[2], *noise[300:]]
    shrinker = shrink.Shrinker(lambda: contextlib.nullcontext(execution), steps,
                               failure_of(types.SimpleNamespace(run=lambda s: run(s, True)), steps),
                               limit_s=300)
    equal(shrinker.shrink()[0], cause)
    equal(plan.from_text(plan.to_text(config, cause)), (config, cause))


@case("the seeds of the long run cover every choice")
def coverage():
    plans = [plan.draw(seed) for seed in campaign.LONG_SEEDS[:60]]
    for name, count in (("nodes", 4), ("engine", 2), ("level", 4), ("conflicts", 2),
                        ("placement", 5), ("rf", 4)):
        equal(len({config[name] for config, _ in plans if name in config}), count, name)
    equal({step[0] for _, steps in plans for step in steps},
          {*plan.INTERFACES, *plan.PROBES, "pause", "restart", "replace", "reshard", "split", "rf",
           "restore"})
    expect(sum(config.get("rf", 7) < config["nodes"] for config, _ in plans) > len(plans) / 3)


@case("a key that is named twice in one leaderless MSET or DEL is written in order")
def repeated_key():
    config = {"nodes": 3, "engine": "leaderless", "placement": "full", "level": "quorum"}
    commands = [["MSET", "k0", "40", "k0", "0"], ["GET", "k0"], ["DEL", "k0", "k0"]]
    campaign.check(config, [[interface, node, *commands] for node in (1, 2, 3)
                            for interface in ("resp", "pipeline", "library")])


campaign.add_cases(SEEDS)

if __name__ == "__main__":
    main()
