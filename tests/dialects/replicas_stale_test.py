#!/usr/bin/python3
# takes: 40 s
"""The dialect replicas answers from no node that missed a write, after crashes and restarts."""
import os
import signal

from replicas_manager import Manager  # First: it sets the path to the harness.

from harness import READY_LIMIT_S, case, equal, main, wait_until
from helpers import released

KEYS = 10


def new_manager(**start):
    manager = Manager()
    manager.start(**start)
    manager.write_all("old", KEYS)
    return manager


def expect_seat_back(manager):
    wait_until(lambda: manager.read("seat") == "ann", READY_LIMIT_S, "the write is served")
    manager.all_readable("old", KEYS)
    manager.end()


@case("a restarted manager remembers which nodes missed a write")
def restart():
    manager = new_manager()
    manager.fail(1, 2)
    equal(manager.write("seat", "ann"), 200)
    manager.end(kill=True)
    with manager.broken(0):
        manager.start()
        manager.all_readable("old", KEYS)
        manager.fail(0)  # Otherwise each request waits for the node.
        equal((manager.read("seat"), manager.write("seat", "bob")), (503, 503))
    manager.recover(0)
    expect_seat_back(manager)


@case("a node that missed a write while it hung and crashed is stale too")
def crash():
    manager = new_manager()
    manager.fail(1)
    hung = manager.pids()[-1]
    os.kill(hung, signal.SIGSTOP)
    equal(manager.write("seat", "ann"), 200)
    with manager.broken(2):
        os.kill(hung, signal.SIGKILL)
        wait_until(lambda: hung not in manager.pids(), READY_LIMIT_S, "it has ended")
        manager.fail(2, 0)
    manager.recover(2)
    equal(manager.read("seat"), 503)
    manager.recover(0, 1)
    expect_seat_back(manager)


@case("when the only disk with a write is deleted, the key is served again")
def lost_disk():
    manager = new_manager()
    manager.fail(1, 2)
    equal(manager.write("seat", "lost"), 200)
    manager.fail(0)
    manager.recover(1, 2)
    equal(manager.read("seat"), 503)
    manager.wipe(0)
    manager.recover(0)
    equal((manager.read("seat"), manager.write("seat", "ann")), (404, 200))
    expect_seat_back(manager)


@case("release 0.7.0 opens the directory again, and a write that it makes alone is not missed")
def rollback():
    old = released.program()
    manager = new_manager(program=old)
    manager.end()
    manager.token = "a token of its own"
    manager.start()
    manager.all_readable("old", KEYS)
    manager.end()
    manager.start(program=old)
    manager.all_readable("old", KEYS)
    manager.fail(1, 2)
    equal(manager.write("seat", "ann"), 200)
    manager.end(kill=True)
    with manager.broken(0):
        manager.start()
        equal(manager.read("seat"), 503)
    expect_seat_back(manager)


if __name__ == "__main__":
    main()
