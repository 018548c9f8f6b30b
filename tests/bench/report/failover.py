"""The gap in a client's writes when the leader is lost under load, with default timers.

It lasts from the last write acknowledged before the loss to the first one after it. The client
tries the survivors in turn and gives each try little time: etcd holds a request that it sent to the
dead leader for 7 s, and waiting for that would measure a timeout instead of a failover.
"""
import contextlib
import functools
import http.client
import itertools
import os
import random
import signal
import time

import probes
from generator import Load
from harness import expect, wait_until

from .systems import Quorate
from .turns import ETCD_3, TRIES, Entry, Row

KILLS_PER_ROUND = 3
RATE = 2000
TRY_S = 0.05
GAP_LIMIT_S = 30
# A cluster of its own: other rows with 1,000 keys delete the one that a restart is tested with.
QUORATE_3 = functools.partial(Quorate, 3)


def next_write(system, nodes):
    """When one was acknowledged."""
    end = probes.now() + GAP_LIMIT_S
    for node in itertools.cycle(nodes):
        with contextlib.suppress(OSError, EOFError, http.client.HTTPException):
            if system.writes(node, TRY_S):
                return probes.now()
        expect(probes.now() < end, f"no write within {GAP_LIMIT_S} s")
        time.sleep(0.002)


def kill(process):
    process.child.kill()
    process.child.wait()  # Without a limit it does not poll.


def silence(process):
    """As when its host vanishes, no connection closes and no message comes."""
    process.child.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED)


def lose_leader(lose, system, _options):
    for _ in range(TRIES):
        leader = system.leader()
        survivors = [node for node in system.all_nodes() if node != leader]
        with Load(map(system.resp, survivors), **system.flags(), reads=0, rate=RATE,
                  duration_ms=2000 * GAP_LIMIT_S) as load:
            time.sleep(random.uniform(0.2, 0.3))  # Out of step with the heartbeats.
            expect(load.process.is_running(), load.process.stderr)
            if system.leaders() != [leader]:
                continue
            last = next_write(system, survivors)
            lose(system.processes[leader])
            gap = next_write(system, survivors) - last
        kill(system.processes[leader])
        system.restart(leader)
        wait_until(lambda: system.is_ready(leader), GAP_LIMIT_S, "the node is ready again")
        system.settle()
        return {"gap_s": round(gap, 3)}
    raise AssertionError(f"the leader moved by itself in each of {TRIES} tries")


def row(title, lose):
    turn = functools.partial(lose_leader, lose)
    return Row(title, [Entry("quorate", "Quorate", QUORATE_3, turn),
                       Entry("etcd", "etcd", ETCD_3, turn)],
               keys=1000, turns_per_round=KILLS_PER_ROUND)


KILLED = row("kill -9 of the leader", kill)
SILENT = row("the leader goes silent", silence)
