#!/usr/bin/python3
"""A long history of causal clients at three real nodes that pause and are killed: nobody is ever
shown an effect without its cause, or what it knows to be replaced."""
# time limit: 900 s
import os
import random
import signal
import time

from chaos import TOOLS, Dev, Process, Resp, case, equal, expect, kill_pid, main, note, wait_until
from harness import QUORATE, new_directory, run

FULL = os.environ.get("QUORATE_CHAOS") == "full"
OPERATIONS = 1000000 if FULL else 60000
KILLS_MAX = 3  # Each ends the sessions at that node, and the program has so many.


def open_keyspace(dev):
    code, out, err = run([QUORATE, "keyspace", "create", "loose", "--engine", "leaderless", "--rf",
                          "3", "--number", "1", "--shards", "8", "--http",
                          f"127.0.0.1:{dev.http(1)}"])
    equal(code, 0, out + err)
    for node in dev.all_nodes():
        with Resp(dev.resp(node)) as connection:
            wait_until(lambda at=connection: at.command("SELECT", "1") == "OK", 20,
                       f"node {node} knows the keyspace")


def start_load(dev, *more, operations=OPERATIONS, keys=200):
    ports = ",".join(str(dev.resp(node)) for node in dev.all_nodes())
    return Process([TOOLS / "causal_load", "--ports", ports, "--operations", operations, "--keys",
                    keys, "--seed", random.randrange(1 << 32), *more], new_directory(), "load")


def disturb(dev, load):
    """Nodes stand still for a moment all the time; some are killed."""
    kills = 0
    while load.is_running():
        time.sleep(random.uniform(0.1, 1))
        node = random.choice(list(dev.all_nodes()))
        pid = wait_until(lambda: dev.pid_of(node), 30, f"node {node} runs")
        if kills < KILLS_MAX and random.random() < 0.1:
            kill_pid(pid)
            kills += 1
            wait_until(lambda: dev.pid_of(node) != pid and dev.is_ready(node), 60,
                       f"node {node} is back")
            continue
        kill_pid(pid, signal.SIGSTOP)
        time.sleep(random.uniform(0.01, 0.3))
        kill_pid(pid, signal.SIGCONT)


@case("no client at level causal is shown less than it, or who wrote what it saw, had seen")
def history():
    with Dev(3) as dev:
        open_keyspace(dev)
        load = start_load(dev)
        disturb(dev, load)
        note(load.stdout())
        expect(load.wait() == 0 and "verdict: ok" in load.stdout(), load.stdout() + load.stderr())


@case("the judge finds what clients are shown that leave their tokens behind")
def forgetful():
    with Dev(3) as dev:
        open_keyspace(dev)
        load = start_load(dev, "--forget", "--moves-every", 20, operations=1000000, keys=20)
        disturb(dev, load)
        note(load.stdout())
        expect(load.wait() == 1 and "verdict: violation" in load.stdout(), load.stdout())


main()
