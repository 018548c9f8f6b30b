"""What the seeded random tests of `sharded` and `partitioned` share: a model of the keys and the
groups, the requests that are judged by it, and the failures of nodes.

One client carries its causal past through the whole run, so each read has exactly one right answer.
A write that was slow or failed may have been done twice, or may land later. Its key is retired: it
is not read again, and may or may not be counted.

Every group keeps a replica with its disk. Nodes that stay down are a minority of the map's voters;
nodes that restart empty may be a majority of them.
"""
import time

from view_cluster import NODES_MAX, SETTLE_S

from harness import LONG, equal, expect, wait_until

KEYS = 12
REPLICAS_MAX = 7  # Of a shard.
VOTER_COUNTS = 3, 5  # Of the map, in clusters that have so many members.
STEPS = 8 if LONG else 2
RETRY_AFTER_S = 0.25  # A node repeats a forwarded request that has had no answer for so long.
SKIPPED_AFTER_S = 1  # A view change does not wait for a node that is silent for so long.
NOT_DONE = "Causal dependencies not satisfied; try again later"


class Model:
    def __init__(self, run, cluster, groups):
        self.run = run
        self.random = run.random
        self.cluster = cluster
        self.groups = groups
        self.members = set(cluster.first)
        self.down = set()
        self.values = {f"key{number}": None for number in range(KEYS)}
        self.retired = 0
        self.written = 0
        self.past = None

    def running(self):
        return sorted(self.members - self.down)

    def any_running(self):
        return self.random.choice(self.running())

    def outsiders(self):
        return sorted(set(range(1, NODES_MAX + 1)) - self.members)

    def group_of(self, node):
        return next((number for number, nodes in self.groups.items() if node in nodes), None)

    def has_quorum_without(self, down, members):
        return len(members) >= 3 and len(down) <= (2 if len(members) >= 5 else 1)

    def play(self, events):
        """An event returns False when it does not apply now."""
        for node in self.run.start_order(self.cluster.first):
            self.run.log("start", node)
            self.cluster.start(node)
        self.wait_for_return()
        self.traffic()
        events = [self.crash, self.wipe, self.kill, self.revive, *events]
        for _ in range(STEPS):
            while self.random.choice(events)() is False:
                pass
            self.traffic()
        self.replicate()
        self.check_counts(is_at_once=False)

    # --- Keys -------------------------------------------------------------------------------

    def request(self, node, method, key, **value):
        """The answer, and whether it may have been done more than once."""
        is_in_doubt = False

        def attempt():
            nonlocal is_in_doubt
            began = time.monotonic()
            status, answer = self.cluster.key(node, method, key, self.past, **value)
            is_in_doubt |= time.monotonic() - began >= RETRY_AFTER_S
            if status == 503:
                is_in_doubt |= answer["error"] != NOT_DONE
                raise ValueError(answer["error"])
            return status, answer
        status, answer = wait_until(attempt, SETTLE_S, f"{method} {key} at node {node}")
        self.past = answer["past"]
        return status, answer, is_in_doubt

    def read(self, node, key):
        """Returns the key's group, or None when it does not exist."""
        status, answer, _ = self.request(node, "GET", key)
        wanted = self.values[key]
        equal((status, answer["value"]), (404 if wanted is None else 200, wanted),
              f"GET {key} at node {node}")
        expect(status == 404 or answer["group"] in self.groups, f"{key} is in {answer['group']}")
        return answer["group"]

    def write(self, node, key, value):
        existed = self.values[key] is not None
        if value is None:
            status, _, is_in_doubt = self.request(node, "DELETE", key)
            wanted = 200 if existed else 404
        else:
            status, _, is_in_doubt = self.request(node, "PUT", key, value=value)
            wanted = 200 if existed else 201
        self.values[key] = value
        if not is_in_doubt:
            equal(status, wanted, f"writing {value} to {key} at node {node}")
            return
        self.run.log("retire", key)
        del self.values[key]
        self.values[f"key{KEYS + self.retired}"] = None
        self.retired += 1

    def traffic(self):
        for _ in range(KEYS):
            self.written += 1
            value = None if self.random.random() < 0.15 else f"value {self.written}"
            self.write(self.any_running(), self.random.choice(list(self.values)), value)
            self.read(self.any_running(), self.random.choice(list(self.values)))

    def read_all(self):
        return {key: self.read(self.any_running(), key) for key in self.values}

    def replicate(self):
        """A replica answers a read only when it has the client's whole past."""
        for node in self.running():
            for key in self.values:
                self.read(node, key)

    # --- Groups -----------------------------------------------------------------------------

    def expect_state(self, look, is_at_once):
        """`look` raises when the state is wrong."""
        def is_right():
            try:
                look()
            except AssertionError as wrong:
                raise ValueError(wrong) from None
            return True
        if is_at_once:
            look()
        else:
            wait_until(is_right, SETTLE_S, "the state of the model")

    def check_groups(self, is_at_once):
        def look():
            for node in reversed(self.running()):
                equal(self.cluster.groups(node), self.groups, f"groups at node {node}")
                equal(self.cluster.own_group(node), self.group_of(node), f"group of node {node}")
        self.expect_state(look, is_at_once)

    def key_count(self, node):
        return wait_until(lambda: [self.cluster.key_count(node)], SETTLE_S, "a count")[0]

    def check_counts(self, is_at_once):
        def look():
            count = sum(self.key_count(min(set(nodes) - self.down))
                        for nodes in self.groups.values())
            sure = sum(value is not None for value in self.values.values())
            expect(sure <= count <= sure + self.retired, f"{count} keys are counted, not {sure}")
        self.expect_state(look, is_at_once)

    def change(self, function, at, *arguments):
        """Its status, its answer, and whether it has waited for every running node."""
        self.run.log(function.__name__, *arguments, "at", at)
        began = time.monotonic()
        status, answer = function(at, *arguments)
        self.run.log(status, answer)
        return status, answer, time.monotonic() - began < SKIPPED_AFTER_S

    # --- Failures ---------------------------------------------------------------------------

    def leaving(self):
        """The removed nodes that the cluster map may still list."""
        return set()

    def wait_for_return(self):
        # A removed node keeps its vote on the map, and its replica of `default`, while no live node
        # is free to take them.
        lacks_spare = any(len(self.running()) < seats <= len(self.members)
                          for seats in (*VOTER_COUNTS, REPLICAS_MAX))
        leaving = self.outsiders() if lacks_spare else self.leaving()
        self.cluster.wait_until_stable(self.running(), self.members, leaving, lacks_spare)
        self.check_groups(is_at_once=False)

    def crash(self):
        """Any nodes, with writes that only they may have, come back with their disks."""
        nodes = self.random.sample(self.running(), self.random.randint(1, len(self.running())))
        self.run.log("crash", nodes)
        self.cluster.kill(*nodes)
        for node in self.run.start_order(nodes):
            self.cluster.start(node)
        self.wait_for_return()

    def wipe(self):
        """Most nodes restart empty, but for a replica of each group and a node of the first view:
        without that one the empty nodes could not tell a restart from a first start."""
        founders = sorted(set(self.cluster.first) & set(self.running()))
        if not founders:
            return False
        kept = {self.random.choice(founders)}
        for nodes in self.groups.values():
            if not kept & set(nodes):
                kept.add(self.random.choice(sorted(set(nodes) - self.down)))
        nodes = {node for node in self.running() if node not in kept and self.random.random() < 0.8}
        if not nodes:
            return False
        self.wait_for_return()
        self.replicate()
        self.run.log("wipe", sorted(nodes))
        self.cluster.kill(*nodes)
        self.restart(nodes | self.down, nodes)
        return True

    def kill(self):
        nodes = [node for node in self.running()
                 if set(self.groups.get(self.group_of(node), [None])) - self.down - {node}]
        if not nodes or not self.has_quorum_without({*self.down, nodes[0]}, self.members):
            return False
        self.wait_for_return()
        self.replicate()
        node = self.random.choice(nodes)
        self.run.log("kill", node)
        self.cluster.kill(node)
        self.down.add(node)
        return True

    def revive(self):
        if not self.down:
            return False
        self.restart(self.down, set())
        return True

    def restart(self, nodes, emptied):
        """Those that are not in `emptied` keep their disks by chance."""
        for node in self.run.start_order(sorted(nodes)):
            is_empty = node in emptied or self.random.random() < 0.5
            self.run.log("restart", node, "empty" if is_empty else "with its disk")
            self.cluster.start(node, is_empty)
        self.down.clear()
        self.wait_for_return()
        self.replicate()
