#!/usr/bin/python3
"""Transactions across eight shards through kills, pauses and partitions, as clients saw them.

Clients append unique numbers to lists and read them, in MULTI, scripts and plain commands. The
final lists order the appends, which gives the dependencies between transactions. Together
with the order in real time they must have no cycle. Other clients transfer between accounts.
"""
# time limit: 900 s
import collections
import dataclasses
import graphlib
import itertools
import random
import threading
import time

from chaos import (Error, case, encode, enter_own_network, equal, expect, main, note, rounds,
                   wait_until)
from switched_cluster import SwitchedCluster

ACCOUNTS = [f"account{i}" for i in range(8)]
LISTS = 5
TRANSACTIONS_PER_LIST_SET = 200
FAULT_S = 3
REFUSALS = ("CLUSTERDOWN", "TRYAGAIN", "BUSY")
SCRIPT = """local seen = {}
for i = 2, #ARGV, 2 do
  if ARGV[i] == 'read' then seen[#seen + 1] = redis.call('LRANGE', ARGV[i + 1], 0, -1)
  else redis.call('RPUSH', ARGV[i + 1], ARGV[1]) end
end
return seen"""


@dataclasses.dataclass
class Transaction:
    number: int
    appends: list
    began: float
    ended: float = None  # Only if it is known to be done.
    reads: dict = dataclasses.field(default_factory=dict)
    is_refused: bool = False


def check(history, lists):
    """Raises unless the history is strictly serializable. A transaction reads before it appends."""
    before = collections.defaultdict(set)
    for key, numbers in lists.items():
        equal(len(set(numbers)), len(numbers), f"appends to {key}")
        for earlier, later in zip(numbers, numbers[1:]):
            before[later].add(earlier)
    for one in history:
        present = {one.number in lists[key] for key in one.appends}
        allowed = {False} if one.is_refused else {True} if one.ended else {False, True}
        expect(len(present) <= 1 and present <= allowed, f"half done, lost or not refused: {one}")
        for key, seen in one.reads.items():
            equal(seen, lists[key][:len(seen)], f"what {one.number} read of {key}")
            before[one.number].update(seen[-1:])
            for unseen in set(lists[key][len(seen):][:1]) - {one.number}:
                before[unseen].add(one.number)
    events = sorted([(one.began, "began", one.number) for one in history] +
                    [(one.ended, "ended", one.number) for one in history if one.ended])
    for earlier, later in zip(events, events[1:]):
        before[later].add(earlier)
    for event in events:
        first, second = (event, event[2]) if event[1] == "began" else (event[2], event)
        before[second].add(first)
    graphlib.TopologicalSorter(before).prepare()


def multi(client, commands):
    client.send(b"".join(encode(*words) for words in [("MULTI",), *commands, ("EXEC",)]))
    return [client.read() for _ in range(len(commands) + 2)][-1]


class Clients:
    def __init__(self, cluster):
        self.cluster = cluster
        self.numbers = itertools.count(1)
        self.history, self.wrong, self.audits = [], [], []
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(node, step))
                        for node in cluster.nodes
                        for step in (self.append, self.append, self.transfer)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *ignored):
        self.stop.set()
        for thread in self.threads:
            thread.join(60)

    def is_answer(self, reply):
        if isinstance(reply, Error) and not str(reply).startswith((*REFUSALS, "OUTCOMEUNKNOWN")):
            self.wrong.append(reply)
        return not isinstance(reply, Error)

    def append(self, client):
        number = next(self.numbers)
        keys = [f"list{number // TRANSACTIONS_PER_LIST_SET}:{i}" for i in range(LISTS)]
        reads, appends = (random.sample(keys, random.randint(0, most)) for most in (3, 2))
        reads = reads if reads or appends else keys
        commands = [*(("LRANGE", key, 0, -1) for key in reads),
                    *(("RPUSH", key, number) for key in appends)]
        one = Transaction(number, appends, time.monotonic())
        self.history.append(one)
        if len(commands) == 1:
            reply = client.command(*commands[0])
            reply = reply if isinstance(reply, Error) else [reply]
        elif random.random() < 0.5:
            reply = multi(client, commands)
        else:
            steps = [*(("read", key) for key in reads), *(("append", key) for key in appends)]
            reply = client.command("EVAL" if appends else "EVAL_RO", SCRIPT, 1, steps[0][1], number,
                                   *itertools.chain(*steps))
        if self.is_answer(reply):
            one.reads = {key: list(map(int, seen)) for key, seen in zip(reads, reply)}
            one.ended = time.monotonic()
        else:
            one.is_refused = str(reply).startswith(REFUSALS)

    def transfer(self, client):
        source, target = random.sample(ACCOUNTS, 2)
        amount = random.randint(1, 1000)
        self.is_answer(multi(client, [("DECRBY", source, amount), ("INCRBY", target, amount)]))
        values = client.command("MGET", *ACCOUNTS)
        if self.is_answer(values):
            self.audits.append(sum(int(value or 0) for value in values))

    def work(self, node, step):
        while not self.stop.is_set():
            try:
                with self.cluster.connect(node) as client:
                    while not self.stop.is_set():
                        step(client)
            except (OSError, EOFError):
                self.stop.wait(0.05)

    def done_count(self):
        return sum(one.ended is not None for one in self.history)

    def advance(self):
        wanted = self.done_count() + 100
        wait_until(lambda: self.done_count() >= wanted, 120, "transactions go on")


def strike(cluster, fault, node):
    if fault == "kill":
        cluster.kill(node)
        time.sleep(random.uniform(0, FAULT_S))
        cluster.start(node)
    elif fault == "pause":
        cluster.pause(node, True)
        time.sleep(FAULT_S)
        cluster.pause(node, False)
    else:
        cluster.partition([node])
        time.sleep(FAULT_S)
        cluster.partition([])
    cluster.wait_ready()


def read_list(cluster, key):
    def attempt():
        with cluster.connect(1) as client:
            reply = client.command("LRANGE", key, 0, -1)
        return None if isinstance(reply, Error) else [list(map(int, reply))]
    return wait_until(attempt, 60, f"{key} is not locked")[0]


@case("the checker finds a stale read, a write skew and half of a transaction")
def checker():
    stale = [Transaction(1, ["a"], 1, 2), Transaction(2, [], 3, 4, {"a": []})]
    skew = [Transaction(1, ["a"], 1, 4, {"b": []}), Transaction(2, ["b"], 2, 3, {"a": []})]
    half = [Transaction(1, ["a", "b"], 1)]
    for history, b in ((stale, []), (skew, [2]), (half, [])):
        try:
            check(history, {"a": [1], "b": b})
        except (graphlib.CycleError, AssertionError):
            continue
        raise AssertionError(f"accepted: {history}")


@case("histories are strictly serializable through kills, pauses and partitions", long_only=True)
def faults():
    count = rounds(3, 30)
    with SwitchedCluster(3, ["--shards", "8"]) as cluster:
        with Clients(cluster) as clients:
            for fault in itertools.islice(itertools.cycle(("kill", "pause", "partition")), count):
                clients.advance()
                strike(cluster, fault, random.choice(cluster.nodes))
            clients.advance()
        keys = {key for one in clients.history for key in (*one.appends, *one.reads)}
        lists = {key: read_list(cluster, key) for key in keys}
    equal(clients.wrong, [])
    equal(set(clients.audits), {0})
    check(clients.history, lists)
    note(f"{count} faults; {clients.done_count()} of {len(clients.history)} transactions were "
         f"answered, and {len(clients.audits)} audits")


if __name__ == "__main__":
    enter_own_network("transactions through partitions")
    main()
