"""Reduces a failing plan by delta debugging.

Most failures are races, so a candidate without events is run many times, each time on new keys and
all on one cluster. A candidate with events needs a cluster of its own and is run once.
"""
import contextlib
import time

from helpers.model import plan
from helpers.model.execution import Failure

ROUNDS = 100
ROUNDS_LIMIT_S = 1.5


def on_keys(steps, keys):
    """The events, and the commands that name one of the keys."""
    kept = []
    for step in steps:
        if not plan.is_request(step):
            kept.append(step)
        elif commands := [each for each in step[2:] if set(plan.keys_of(each)) & set(keys)]:
            kept.append([*step[:2], *commands])
    return kept


def without_ranges(steps):
    """Candidates that lack a half, a quarter, ... a single step."""
    size = len(steps) // 2
    while size >= 1:
        for start in range(0, len(steps), size):
            yield steps[:start] + steps[start + size:]
        size //= 2


def simpler_steps(steps):
    """Candidates with one command less, or with plain RESP for one request."""
    for i, step in enumerate(steps):
        if not plan.is_request(step):
            continue
        for j in range(2, len(step) if len(step) > 3 else 0):
            yield [*steps[:i], step[:j] + step[j + 1:], *steps[i + 1:]]
        if step[0] != "resp":
            yield [*steps[:i], ["resp", *step[1:]], *steps[i + 1:]]


def repeat(execution, steps, with_contents):
    """Runs steps without events until they fail or have had their rounds."""
    deadline = time.monotonic() + ROUNDS_LIMIT_S
    for _ in range(ROUNDS):
        execution.run(steps, with_contents)
        if time.monotonic() > deadline:
            return


class Shrinker:
    """`new_execution` returns a context manager for an Execution on a new cluster."""

    def __init__(self, new_execution, steps, failure, limit_s):
        self.new_execution = new_execution
        self.with_contents = failure.step == len(steps)
        self.steps = steps[:failure.step + 1]
        self.failure = failure
        self.deadline = time.monotonic() + limit_s
        self.stack = contextlib.ExitStack()
        self.shared = None

    def adopt(self, steps):
        """True when the candidate fails too; it is then the smallest known."""
        try:
            if all(map(plan.is_request, steps)):
                self.shared = self.shared or self.stack.enter_context(self.new_execution())
                self.shared.forget_keys()
                repeat(self.shared, steps, self.with_contents)
            else:
                self.stack.close()
                self.shared = None
                with self.new_execution() as execution:
                    execution.run(steps, self.with_contents)
        except Failure as failure:
            if bool(failure.keys) != bool(self.failure.keys):
                return False  # Another kind of failure.
            self.steps, self.failure = steps[:failure.step + 1], failure
            return True
        return False

    def adopt_first(self, candidates):
        return any(time.monotonic() < self.deadline and steps != self.steps and self.adopt(steps)
                   for steps in candidates)

    def shrink(self):
        """(steps, their failure)."""
        with self.stack:
            few = on_keys(self.steps, self.failure.keys)
            self.adopt_first([list(filter(plan.is_request, few)), few])
            while self.adopt_first(self.steps[:i] + self.steps[i + 1:]
                                   for i, step in enumerate(self.steps)
                                   if not plan.is_request(step)):
                pass
            while (self.adopt_first(without_ranges(self.steps))
                   or self.adopt_first(simpler_steps(self.steps))):
                pass
        return self.steps, self.failure
