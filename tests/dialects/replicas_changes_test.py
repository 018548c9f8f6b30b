#!/usr/bin/python3
# takes: 20 s
# long only: it moves every shard several times, and each move must end within 30 s
"""The dialect replicas when keys have to move: strategies with a node down, repair, growth."""
from replicas_manager import Manager  # First: it sets the path to the harness.

from harness import case, contains, equal, expect, main, wait_until

KEYS = 20

manager = Manager()


def all_holders():
    return [sorted(manager.holders(f"k{i}")) for i in range(KEYS)]


@case("a change to full with a node down leaves every key readable and writable")
def full_with_a_node_down():
    manager.start()
    manager.use("consistent", 2)
    manager.write_all("k", KEYS)
    manager.fail(0)
    manager.use("full", 3)
    manager.all_readable("k", KEYS)
    manager.write_all("during", KEYS)
    manager.recover(0)
    manager.fail(1, 2)
    manager.all_readable("k", KEYS)
    manager.all_readable("during", KEYS)
    status, answer = manager.ask("POST", "/set_replication_strategy", {"strategy": "consistent"})
    equal(status, 503)
    contains(answer["message"], "The strategy is as it was")
    manager.all_readable("k", KEYS)
    manager.recover(1, 2)


@case("fail moves only the keys of that node, and recover brings exactly those back")
def minimal_moves():
    five = Manager(5)
    five.start()
    five.use("consistent", 2)

    def holders():
        return [set(five.holders(f"k{i}")) for i in range(200)]
    five.write_all("k", 200)
    before = holders()
    five.fail(2)
    for old, new in zip(before, holders()):
        expect(len(new) == 2 and 2 not in new and old - {2} <= new, f"from {old} to {new}")
    five.recover(2)
    wait_until(lambda: holders() == before, 30, "every key is where it was")
    five.all_readable("k", 200)
    five.end()


@case("with consistent hashing a failed node's keys are on other nodes when fail answers")
def repair():
    manager.use("consistent", 2)
    manager.fail(1)
    equal(all_holders(), [[0, 2]] * KEYS)
    manager.fail(2)
    manager.all_readable("k", KEYS)
    manager.recover(1, 2)


@case("so they are with one replica, and the factor is one again afterwards")
def repair_of_single_copies():
    manager.use("consistent", 1)
    victim = manager.holders("k0")[0]
    manager.fail(victim)
    manager.all_readable("k", KEYS)
    expect(all(len(nodes) == 1 and victim not in nodes for nodes in all_holders()))
    second = manager.holders("k0")[0]
    manager.fail(second)
    manager.all_readable("k", KEYS)
    manager.end(kill=True)
    manager.start()
    expect(all(len(nodes) == 1 for nodes in all_holders()))
    manager.all_readable("k", KEYS)


@case("a restart with a larger count adds real nodes, and a smaller count removes none")
def growth():
    manager.use("consistent", 2)
    manager.end()
    manager.start(5)
    equal({node for i in range(100) for node in manager.holders(f"k{i}")}, set(range(5)))
    manager.use("full", 5)
    manager.fail(0, 1, 2)
    manager.all_readable("k", KEYS)
    manager.end()
    manager.start(3)
    equal(manager.alive(), [0, 1, 2, 3, 4])
    contains(manager.process.stderr(), "event=node_count_kept requested=3 nodes=5")
    manager.all_readable("k", KEYS)


@case("a node that was added later is replaced when its directory is gone")
def lost_directory():
    manager.fail(4)
    manager.wipe(4)
    manager.recover(4)
    manager.fail(0, 1, 2, 3)
    manager.all_readable("k", KEYS)
    manager.end()


if __name__ == "__main__":
    main()
