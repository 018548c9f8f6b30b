#!/usr/bin/python3
# takes: 600 s
# time limit: 1500 s
# long only: a node that stalls for seconds is evicted, which the model does not expect
"""`sharded` under seeded starts, failures, view changes and reshards (view_model.py)."""
from random_run import run_seeds
from view_cluster import SETTLE_S, Sharded
from view_model import Model

from harness import LONG, case, equal, expect, main, wait_until

MEMBERS_MAX = 9
SHARD_SIZE_MAX = 7


class ShardedModel(Model):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.held_by = {}  # A deleted node keeps its address while one of these is down.

    def leaving(self):
        return {node for node, holders in self.held_by.items() if holders & self.down}

    def check_view(self, is_at_once):
        """Nodes that are down may still be listed."""
        def look():
            for node in self.running():
                equal(sorted(set(self.cluster.view(node)) - self.down), self.running(),
                      f"the view at node {node}")
        self.expect_state(look, is_at_once)

    def check_all(self, is_at_once):
        self.check_groups(is_at_once)
        self.check_view(is_at_once)
        self.read_all()
        self.check_counts(is_at_once=False)

    def forget(self, nodes):
        self.members -= nodes
        self.down -= nodes
        self.groups = {shard: sorted(set(held) - nodes) for shard, held in self.groups.items()}

    def add(self):
        """A node joins by itself, before or after it is asked for; a deleted one is idle."""
        if len(self.members) == MEMBERS_MAX:
            return False
        node = self.random.choice(self.outsiders()[:3])
        if node in self.leaving():
            return False
        is_idle = node in self.cluster.processes and self.cluster.processes[node].is_running()
        is_asked_first = is_idle or self.random.random() < 0.4
        is_empty = self.random.random() < 0.5
        if not is_asked_first:
            self.run.log("start", node, "empty" if is_empty else "with its disk")
            self.cluster.start(node, is_empty)
        status, _, is_at_once = self.change(self.cluster.add, self.any_running(), node)
        expect(status == 201 or (status == 200 and not is_asked_first), f"status {status}")
        if is_asked_first and not is_idle:
            self.run.gap()
            self.run.log("start", node, "empty" if is_empty else "with its disk")
            self.cluster.start(node, is_empty)
        self.members.add(node)
        self.check_all(is_at_once and is_idle)
        return self.random.random() < 0.3 or self.add_member()

    def add_member(self):
        guests = [node for node in self.running() if self.group_of(node) is None]
        shard = self.random.choice(list(self.groups))
        if not guests or len(self.groups[shard]) == SHARD_SIZE_MAX:
            return None if guests else False
        dead = set(self.groups[shard]) & self.down
        status, _, is_at_once = self.change(self.cluster.add_member, self.any_running(), shard,
                                            guests[0])
        equal(status, 200)
        is_held = any(holders & dead for holders in self.held_by.values())
        if 2 * len(dead) > len(self.groups[shard]) or (
                is_held and not dead & set(self.cluster.groups(guests[0])[shard])):
            self.forget(dead)
        self.groups[shard] = sorted([*self.groups[shard], guests[0]])
        self.check_all(is_at_once)
        return True

    def remove(self):
        node = self.random.choice(sorted(self.down) * 2 + sorted(self.members))
        if not self.has_quorum_without(self.down - {node}, self.members - {node}):
            return False
        others = set(self.groups.get(self.group_of(node), [None])) - {node}
        wanted = 400 if not others else 503 if node not in self.down and others & self.down else 200
        status, _, is_at_once = self.change(self.cluster.remove, self.any_running(), node)
        equal(status, wanted)
        if status == 200:
            self.held_by[node] = others
            self.forget({node})
        self.check_all(is_at_once)
        return True

    def reshard(self):
        live = self.running()
        count = self.random.randint(1, len(live) // 2 + (self.random.random() < 0.2))
        evicted = {node for node in self.down if self.group_of(node) is not None}
        if not self.has_quorum_without(self.down - evicted, self.members - evicted):
            return False
        at = self.any_running()
        status, _, is_at_once = self.change(self.cluster.reshard, at, count)
        equal(status, 200 if count <= len(live) // 2 else 400)
        if status == 200:
            groups = self.cluster.groups(at)
            kept = evicted & set(sum(groups.values(), []))
            expect(not kept or count == len(self.groups), f"{kept} are down, and in new shards")
            self.forget(evicted - kept)
            self.groups = groups
            sizes = [len(set(nodes) - kept) for nodes in groups.values()]
            seated = sorted(node for node in sum(groups.values(), []) if node not in kept)
            equal(list(self.groups), list(range(1, count + 1)))
            expect(len(set(seated) & set(live)) == len(seated) ==
                   min(len(live), count * SHARD_SIZE_MAX) and max(sizes) - min(sizes) <= 1,
                   f"{live} are not spread: {self.groups}")
        self.check_all(is_at_once)
        return True

    def wait_for_return(self):
        super().wait_for_return()
        for node in self.running():
            wait_until(lambda n=node: set(self.cluster.view(n)) >= set(self.running()), SETTLE_S,
                       f"node {node} lists every running node")


def scenario(run):
    first = range(1, run.random.randint(4, 7 if LONG else 5) + 1)
    count = run.random.randint(1, len(first) // 2)
    run.log(len(first), "nodes in", count, "shards")
    groups = {shard + 1: [node for node in first if (node - 1) * count // len(first) == shard]
              for shard in range(count)}
    model = ShardedModel(run, Sharded(first, count, run.base_port()), groups)
    model.play([model.kill, model.add, model.add_member, model.remove, *2 * [model.reshard]])


@case("seeded starts, failures, view changes and reshards agree with the model")
def seeded():
    run_seeds(scenario, short=2, jobs=4 if LONG else 2)


if __name__ == "__main__":
    main()
