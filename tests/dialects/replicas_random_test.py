#!/usr/bin/python3
# takes: 20 s
# time limit: 600 s
# long only: each seed restarts a cluster of up to six nodes many times
"""The dialect replicas under seeded failures, restarts, growth and changes of strategy.

After each answer every key is read and some are written. The model is a dictionary: the events are
chosen so that the contract promises every key, except in an outage of all nodes and when the only
copy of a key is deleted.
"""
import os
import signal

from random_run import run_seeds  # First: it sets the path to the harness.

from harness import LONG, case, contains, equal, expect, main
from replicas_manager import Manager

KEYS = [f"key{i}" for i in range(12)]
EVENTS = 14 if LONG else 7
NODES_MAX = 6 if LONG else 4


class Model:
    def __init__(self, run):
        self.run = run
        self.random = run.random
        self.manager = Manager(run.random.choice((1, 2, 3, 3, 3, 3, 4)), port=run.base_port())
        self.values = {}
        self.written = 0
        self.failed = set()
        self.factor = None  # Full replication.
        # Since all nodes last ran, the map may have been without a quorum.
        self.is_degraded = False
        # With full replication: the nodes that are known to be replicas of every key.
        self.complete = self.nodes()

    def nodes(self):
        return set(range(self.manager.nodes))

    def live(self):
        return self.nodes() - self.failed

    def tolerated(self):
        """Failures after which the map's voters (1, 3 or 5) certainly have a majority."""
        return 0 if self.manager.nodes < 3 else 1 if self.manager.nodes < 5 else 2

    def pick(self, nodes):
        return self.random.choice(sorted(nodes))

    def note_live(self):
        self.is_degraded = bool(self.failed) and (self.is_degraded
                                                  or len(self.failed) > self.tolerated())
        if not self.is_degraded:
            self.complete |= self.live()

    # ---- requests on keys ----

    def read_all(self):
        equal({key: self.manager.read(key) for key in KEYS},
              {key: self.values.get(key, 404) for key in KEYS})

    def change_key(self):
        key = self.random.choice(KEYS)
        if self.random.random() < 0.35:
            self.run.log("delete", key)
            equal(self.manager.status("DELETE", f"/delete/{key}"),
                  200 if key in self.values else 404)
            self.values.pop(key, None)
            return
        self.written += 1
        value = f"value{self.written}"
        self.run.log("write", key, value)
        equal(self.manager.write(key, value), 409 if key in self.values else 200)
        self.values.setdefault(key, value)

    def probe(self):
        """Writes come first or last, so that events follow writes directly and the other way."""
        steps = [self.read_all] + [self.change_key] * 4
        self.random.shuffle(steps)
        for step in steps:
            step()

    def check_placement(self):
        if self.factor is None:
            equal(self.manager.status("GET", "/nodes_for_key/key0"), 400)
        elif not self.is_degraded:
            for key in KEYS:
                holders = set(self.manager.holders(key))
                expect(len(holders) <= self.factor
                       and len(holders & self.live()) == min(self.factor, len(self.live())),
                       f"{key} is on {holders}")

    # ---- events; False when one does not apply now ----

    def fail(self):
        node = self.pick(self.live())
        others = self.live() - {node}
        if not (others & self.complete if self.factor is None else others and not self.is_degraded):
            return False
        self.run.log("fail", node)
        self.manager.fail(node)
        self.failed.add(node)
        self.note_live()
        self.check_placement()
        return True

    def recover(self):
        if not self.failed:
            return False
        node = self.pick(self.failed)
        self.run.log("recover", node)
        self.manager.recover(node)
        self.failed.remove(node)
        self.note_live()
        return True

    def change_strategy(self):
        factor = self.random.choice((None, 2, 2, self.random.randint(1, self.manager.nodes)))
        factor = factor and min(factor, self.manager.nodes)
        self.run.log("strategy", factor or "full")
        status, answer = self.manager.ask("POST", "/set_replication_strategy", {
            "strategy": "consistent" if factor else "full", "replication_factor": factor})
        if status == 200:
            self.factor = factor
            self.complete = self.live()
        else:
            expect(status == 503 and self.is_degraded, f"{status} {answer}")
            contains(answer["message"], "The strategy is as it was")
        self.check_placement()
        return True

    def crash(self):
        node = self.pick(self.live())
        self.read_all()  # Only `fail` waits for a write that one replica has acknowledged.
        self.run.log("crash", node)
        os.kill(int((self.manager.directory / f"data/node-{node}/pid").read_text()), signal.SIGKILL)
        self.read_all()
        self.manager.recover(node)
        return True

    def outage(self):
        self.run.log("outage")
        for node in self.random.sample(sorted(self.live()), len(self.live())):
            self.run.log("fail", node)
            self.manager.fail(node)
        self.failed = self.nodes()
        equal((self.manager.write("lost", 1), self.manager.read(KEYS[0])), (503, 404))
        while self.recover():
            for key in KEYS:
                value = self.manager.read(key)
                holders = self.nodes() if self.factor is None else set(self.manager.holders(key))
                unserved = (503 if holders & self.live() else 404) if self.failed else None
                expect(value in (self.values.get(key, 404), unserved), f"{key} is {value}")
        equal(self.manager.read("lost"), 404)
        return True

    def may_lose_a_disk(self):
        return not self.failed and self.manager.nodes >= 3

    def lose_disk(self):
        if not self.may_lose_a_disk():
            return False
        node = self.pick(self.nodes())
        self.run.log("fail, wipe and recover", node)
        self.manager.fail(node)
        self.manager.wipe(node)
        self.manager.recover(node)
        return True

    def restart(self):
        kill = self.random.random() < 0.7
        wiped = None
        if self.may_lose_a_disk() and self.random.random() < 0.5:
            wiped = self.pick(self.nodes())
        count = self.manager.nodes + self.random.choice((-1, 0, 0, 1, 1, 2))
        count = max(1, min(count, NODES_MAX))
        self.run.log("kill" if kill else "stop", f"and start with {count} nodes; wiped: {wiped}")
        self.manager.end(kill)
        if wiped is not None:
            self.manager.wipe(wiped)
        self.manager.start(count)
        if wiped is not None and self.factor == 1:
            self.values = {key: value for key, value in self.values.items()
                           if self.manager.read(key) != 404}
        self.failed = set()
        self.note_live()
        self.check_placement()
        return True


def scenario(run):
    model = Model(run)
    run.log("start with", model.manager.nodes, "nodes")
    model.manager.start()
    for _ in range(3):
        model.probe()
    weights = {model.fail: 6, model.recover: 5, model.change_strategy: 5, model.restart: 3,
               model.crash: 1, model.outage: 1, model.lose_disk: 1}
    done = 0
    while done < EVENTS:
        if run.random.choices(list(weights), list(weights.values()))[0]():
            done += 1
            model.probe()
            equal(model.manager.alive(), sorted(model.live()))
    while model.recover():
        model.read_all()
    model.manager.end()


@case("seeded failures, restarts, growth and strategies agree with the model")
def seeded():
    run_seeds(scenario, short=2, jobs=2)


if __name__ == "__main__":
    main()
