#!/usr/bin/python3
# takes: 15 s
# time limit: 600 s
"""Contended locks and polled queues while leaders are killed and paused. Most requests change
nothing, and are answered without a log entry."""
import bisect
import contextlib
import dataclasses
import itertools
import math
import re
import signal
import threading
import time

from chaos import (Dev, Error, Load, Resp, case, encode, equal, expect, harness, kill_pid, leader,
                   main, note, rounds, wait_for_write, wait_until)

RESTART_LIMIT_S = 30
ANSWER_LIMIT_S = 8
CONSUMERS = 6
QUEUE = "{q}jobs"
MOVE = "return redis.call('RPOPLPUSH', KEYS[1], KEYS[2])"
IN_DOUBT, REFUSED = "in doubt", "refused"


@dataclasses.dataclass
class Attempt:
    """A push of a job, or a pop into a list of its own. That list shows later what the pop did."""
    name: bytes
    began: float
    ended: float
    reply: object  # Or IN_DOUBT, or REFUSED.


class Client(threading.Thread):
    """Sends `commands_for(name)` again and again, and goes to the next node after an error."""

    def __init__(self, dev, number, commands_for, pause_s):
        super().__init__(daemon=True)
        self.dev, self.number, self.commands_for, self.pause_s = dev, number, commands_for, pause_s
        self.attempts = []
        self.end = threading.Event()
        self.start()

    def attempt(self, connection):
        name = b"%d.%d" % (self.number, len(self.attempts))
        commands, began = self.commands_for(name), time.monotonic()
        try:
            connection.send(b"".join(encode(*words) for words in commands))
            reply = [connection.read() for _ in commands][-1]
        except (OSError, EOFError):
            reply = IN_DOUBT
        if isinstance(reply, Error):
            reply = IN_DOUBT if str(reply).startswith("OUTCOMEUNKNOWN") else REFUSED
        self.attempts.append(Attempt(name, began, time.monotonic(),
                                     reply[0] if isinstance(reply, list) else reply))
        return reply not in (IN_DOUBT, REFUSED)

    def run(self):
        for turn in itertools.count(self.number):
            with contextlib.suppress(OSError), \
                    Resp(self.dev.resp(turn % 3 + 1), ANSWER_LIMIT_S) as connection:
                while not self.end.wait(self.pause_s) and self.attempt(connection):
                    pass
            if self.end.wait(0.02):
                return


def push(name):
    return [("LPUSH", QUEUE, name)]


def pop(name):
    keys = (QUEUE, b"{q}taken:" + name)
    return [[("RPOPLPUSH", *keys)], [("EVAL", MOVE, 2, *keys)],
            [("MULTI",), ("RPOPLPUSH", *keys), ("EXEC",)]][int(name.split(b".")[1]) % 3]


def read_queues(dev):
    """The jobs that are left, and those that each pop has taken. One script reads them, since a pop
    in doubt may still run."""
    script = """local lists = {redis.call('LRANGE', KEYS[1], 0, -1)}
        for _, key in ipairs(redis.call('KEYS', '{q}taken:*')) do
          lists[#lists + 1] = {key, unpack(redis.call('LRANGE', key, 0, -1))}
        end
        return lists"""

    def read():
        reply = harness.resp(dev.resp(leader(dev)), "EVAL_RO", script, 1, QUEUE)
        if isinstance(reply, Error):
            raise ValueError(reply)
        return reply
    left, *lists = wait_until(read, RESTART_LIMIT_S, "the queues are read")
    return left, {key.partition(b":")[2]: jobs for key, *jobs in lists}


def check_queue(pushes, pops, left, taken):
    for each in pops:
        jobs = taken.get(each.name, [])
        if each.reply == IN_DOUBT:
            expect(len(jobs) <= 1, f"{each} took {jobs}")
        else:
            equal(jobs, [] if each.reply in (None, REFUSED) else [each.reply], f"taken by {each}")
    # No job has left the queue before the pop that took it began.
    stays_until = {job: each.began for each in pops for job in taken.get(each.name, [])}
    stays_until.update((job, math.inf) for job in left)
    equal(len(stays_until), len(left) + sum(map(len, taken.values())), "distinct jobs")
    empty = sorted((each.began, each.ended) for each in pops if each.reply is None)
    for each in pushes:
        if each.reply == IN_DOUBT:
            continue
        equal(each.name in stays_until, each.reply != REFUSED, f"whether {each} is stored")
        until = stays_until.get(each.name, 0)
        during = empty[bisect.bisect(empty, (each.ended,)):bisect.bisect(empty, (until,))]
        equal([span for span in during if span[1] < until], [], f"empty pops beside {each}")
    note(f"{len(stays_until)} jobs, {len(empty)} empty pops, "
         f"{sum(each.reply == IN_DOUBT for each in pops)} pops in doubt")
    expect(taken and empty, "no pop took a job, or none found the queue empty")


def kill_leader(dev):
    victim = leader(dev)
    pid = dev.pid_of(victim)
    expect(kill_pid(pid), f"node {victim} was not running")
    wait_until(lambda: dev.pid_of(victim) != pid and dev.is_ready(victim), RESTART_LIMIT_S,
               f"node {victim} is back")
    wait_for_write(dev.resp(victim), "probe", 1)


def pause_leader(dev):
    """The woken leader finds requests that would change nothing in its old state."""
    victim = leader(dev)
    pid, key = dev.pid_of(victim), f"paused:{time.monotonic_ns()}"
    requests = [("SET", key, "stale", "IFEQ", "new"),
                ("EVAL", "return redis.call('GET', KEYS[1])", 1, key)]
    with contextlib.ExitStack() as stack:
        waiting = [stack.enter_context(Resp(dev.resp(victim), RESTART_LIMIT_S)) for _ in requests]
        wait_for_write(dev.resp(victim), key, "old")
        expect(kill_pid(pid, signal.SIGSTOP), f"node {victim} was not running")
        try:
            wait_for_write(dev.resp(victim % 3 + 1), key, "new")
            for connection, words in zip(waiting, requests):
                connection.send(encode(*words))
        finally:
            kill_pid(pid, signal.SIGCONT)
        replies = [connection.read() for connection in waiting]
    expect(None not in replies and b"old" not in replies, f"node {victim} answered {replies}")


def unlogged_writes(dev):
    pages = b"".join(harness.http_get(dev.http(node), "/metrics")[2] for node in dev.all_nodes())
    return sum(map(int, re.findall(rb"^quorate_unlogged_writes_total (\d+)", pages, re.M)))


def contend(options, count):
    with Dev(3, options=["--", "--shards", 1, *options]) as dev:
        locks = Load([dev.resp(node) for node in dev.all_nodes()], keys=4, locks=None, rate=1000)
        clients = [Client(dev, 0, push, 0.01),
                   *(Client(dev, number + 1, pop, 0.005) for number in range(CONSUMERS))]
        try:
            for fault in (kill_leader, pause_leader) * count:
                before = unlogged_writes(dev)
                wait_until(lambda: unlogged_writes(dev) > before + 500, 60, "requests go unlogged")
                fault(dev)
        finally:
            for client in clients:
                client.end.set()
        for client in clients:
            client.join(2 * ANSWER_LIMIT_S)
            expect(not client.is_alive(), "a client has not ended")
        locks.stop()
        check_queue(clients[0].attempts, [each for one in clients[1:] for each in one.attempts],
                    *read_queues(dev))


@case("locks stay linearizable, and a pop that found nothing never takes a job")
def by_default():
    contend([], rounds(2, 10))


@case("the same holds with lease reads")
def with_leases():
    contend(["--lease-reads"], rounds(1, 10))


main()
