#!/usr/bin/python3
# takes: 600 s
# time limit: 1500 s
# long only: a node that stalls for seconds is evicted, which the model does not expect
"""`partitioned` under seeded starts, failures and view changes (view_model.py)."""
from random_run import run_seeds
from view_cluster import Partitioned
from view_model import Model

from harness import LONG, case, contains, equal, expect, main

MEMBERS_MAX = 9


class PartitionedModel(Model):
    def partition_count(self, node_count):
        return -(-node_count // self.cluster.size)

    def update(self, function, node):
        """A change that waits for a node that is down says so, and is done when it is back."""
        owners = self.read_all()
        self.replicate()
        at = self.any_running()
        others_down = self.down - {node}
        status, answer, is_at_once = self.change(function, at, node)
        if status == 503 and others_down:
            contains(answer["error"], self.cluster.address(min(others_down)))
            self.read_all_at(sorted(set(self.running()) - {node}))
            for other in sorted(others_down):
                self.cluster.start(other)
            self.down -= others_down
            status, answer, is_at_once = self.change(function, at, node)
            is_at_once = False
        equal(status, 200)
        self.members ^= {node}
        self.down.discard(node)
        self.check_layout(node, at if at != node else self.any_running(), answer)
        self.check_groups(is_at_once)
        self.check_counts(is_at_once)
        return owners, answer

    def read_all_at(self, nodes):
        for key in self.values:
            status, answer, _ = self.request(self.random.choice(nodes), "GET", key)
            equal(answer["value"], self.values[key], f"{key} after a refusal ({status})")

    def check_layout(self, node, at, answer):
        """Takes the new partitions into the model, if the contract allows them."""
        before = self.groups

        def look():
            after = self.cluster.groups(at)
            equal(sorted(sum(after.values(), [])), sorted(self.members))
            equal(len(after), self.partition_count(len(self.members)), "partitions")
            expect(all(len(nodes) <= self.cluster.size for nodes in after.values()), f"{after}")
            expect(len(set(before) ^ set(after)) <= 1, f"ids changed: {before} to {after}")
            expect(all(set(before[number]) - {node} <= set(after[number])
                       for number in set(before) & set(after)), f"reshuffled: {before} to {after}")
            self.groups = after
        self.expect_state(look, is_at_once=False)
        equal(answer["number_of_partitions"], len(self.groups))

    def check_moves(self, owners, ids_before):
        changed = ids_before ^ set(self.groups)
        for key, owner in self.read_all().items():
            expect(owner == owners[key] or changed & {owner, owners[key]},
                   f"{key} moved from partition {owners[key]} to {owner}")

    def may_block(self):
        """That takes 14 s, so it is rare."""
        return not self.down or (LONG and self.random.random() < 0.3)

    def add(self):
        if len(self.members) == MEMBERS_MAX or not self.may_block():
            return False
        node = self.random.choice(self.outsiders()[:3])
        if node not in self.cluster.processes or not self.cluster.processes[node].is_running():
            is_empty = self.random.random() < 0.5
            self.run.log("start", node, "empty" if is_empty else "with its disk")
            self.cluster.start(node, is_empty)
        ids = set(self.groups)
        owners, answer = self.update(self.cluster.add, node)
        equal(answer["partition_id"], self.group_of(node))
        self.check_moves(owners, ids)
        return True

    def remove(self):
        node = self.random.choice(sorted(self.down) or sorted(self.members))
        if not self.has_quorum_without(self.down - {node}, self.members - {node}):
            return False
        if len(self.down) > 1 and self.partition_count(len(self.members) - 1) < len(self.groups):
            return False  # The merge would wait for the other node that is down.
        ids = set(self.groups)
        owners, _ = self.update(self.cluster.remove, node)
        self.check_moves(owners, ids)
        return True


def scenario(run):
    first = range(1, run.random.randint(3, 7 if LONG else 5) + 1)
    size = run.random.choice([1, 2, 2, 3])
    run.log(len(first), "nodes with K =", size)
    groups = {at // size: list(first[at:at + size]) for at in range(0, len(first), size)}
    model = PartitionedModel(run, Partitioned(first, size, run.base_port()), groups)
    model.play([model.kill, model.add, model.add, model.remove, model.remove])


@case("seeded starts, failures and view changes agree with the model")
def seeded():
    run_seeds(scenario, short=2, jobs=4 if LONG else 2)


if __name__ == "__main__":
    main()
