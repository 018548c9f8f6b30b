#!/usr/bin/python3
"""Transactions across eight shards through kills, pauses and partitions, as clients saw them.

Clients append unique numbers to lists and read them, in MULTI, scripts and plain commands. The
final lists order the appends, which gives the dependencies between transactions. Together
with the order in real time they must have no cycle. Other clients transfer between accounts,
draw tickets from one hot counter in pipelines, and watch keys that expire together.
"""
# time limit: 1200 s
import collections
import dataclasses
import graphlib
import itertools
import random
import threading
import time

from chaos import (Error, case, encode, enter_own_network, equal, expect, main, note, rounds,
                   wait_until)
from harness import QUORATE
from helpers import released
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
TICKET = """local ticket = redis.call('INCR', KEYS[1])
redis.call('SET', 'ticket:' .. ticket, ARGV[1])
return ticket"""
TICKET_CLIENTS = 8  # For each node.
EXISTS = "return redis.call('EXISTS', unpack(ARGV))"
RESHARDS = (["--prefix", "ticket", "--prefix", "list"], ["--shards", 5],
            ["--shards", 8, "--drop-prefix", "ticket", "--drop-prefix", "list"])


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
    members = {key: set(numbers) for key, numbers in lists.items()}
    for one in history:
        present = {one.number in members[key] for key in one.appends}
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


def check_tickets(draws, told, owners):
    """`owners` has the stored number of the draw of each ticket, and `told` the ticket that each
    answered draw got. The tickets are a list to which each draw appends."""
    equal(set(owners) - {one.number for one in draws}, set(), "tickets without a draw")
    for number, ticket in told.items():
        equal(owners[ticket - 1:ticket], [number], f"the owner of ticket {ticket}")
    check(draws, {"tickets": owners})


def multi(client, commands):
    client.send(b"".join(encode(*words) for words in [("MULTI",), *commands, ("EXEC",)]))
    return [client.read() for _ in range(len(commands) + 2)][-1]


class Clients:
    def __init__(self, cluster):
        self.draw_numbers = itertools.count(1)
        self.draws, self.told, self.deadlines = [], {}, []
        self.cluster = cluster
        self.numbers = itertools.count(1)
        self.history, self.wrong, self.audits = [], [], []
        self.stop = threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(node, step))
                        for node in cluster.nodes
                        for step in (self.append, self.append, self.transfer, self.expire,
                                     *[self.draw] * TICKET_CLIENTS)]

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

    def draw(self, client):
        draws = [Transaction(next(self.draw_numbers), ["tickets"], time.monotonic())
                 for _ in range(random.randint(1, 3))]
        self.draws.extend(draws)
        client.send(b"".join(encode("EVAL", TICKET, 1, "tickets", one.number) for one in draws))
        last = 0
        for one in draws:
            reply = client.read()
            if self.is_answer(reply):
                one.ended = time.monotonic()
                expect(reply > last, f"a pipeline got ticket {reply} after {last}")
                self.told[one.number] = last = reply
            else:
                one.is_refused = str(reply).startswith(REFUSALS)

    def expire(self, client):
        name = random.getrandbits(60)
        keys = [f"{{{tag}}}{name}" for tag in "abc"]
        at_ms = int(time.time() * 1000) + 300
        if not self.is_answer(multi(client, [("SET", key, 1, "PXAT", at_ms) for key in keys])):
            return
        look = random.choice([
            lambda: client.command("EXISTS", *keys),
            lambda: client.command("EVAL", EXISTS, 1, keys[0], *keys),
            lambda: multi(client, [("INCR", "looks"), ("EXISTS", *keys)])])
        seen = []
        while seen[-2:] != [0, 0] and not self.stop.is_set():
            reply = look()
            if self.is_answer(reply):
                seen.append(reply[-1] if isinstance(reply, list) else reply)
        self.deadlines.append(tuple(count for count, _ in itertools.groupby(seen)))

    def work(self, node, step):
        while not self.stop.is_set():
            try:
                with self.cluster.connect(node) as client:
                    while not self.stop.is_set():
                        step(client)
            except (OSError, EOFError):
                self.stop.wait(0.05)
            except Exception as error:
                self.wrong.append(error)
                return

    def done_count(self):
        return sum(one.ended is not None for one in self.history)

    def advance(self):
        wanted, tickets = self.done_count() + 100, len(self.told) + 100
        wait_until(lambda: self.wrong or self.done_count() >= wanted and len(self.told) >= tickets,
                   120, "transactions go on")
        equal(self.wrong, [])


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


def suffer(clients, count):
    for fault in itertools.islice(itertools.cycle(("kill", "pause", "partition")), count):
        clients.advance()
        strike(clients.cluster, fault, random.choice(clients.cluster.nodes))
    clients.advance()


def read_numbers(cluster, *words):
    def attempt():
        with cluster.connect(1) as client:
            reply = client.command(*words)
        return None if isinstance(reply, Error) else [[item and int(item) for item in reply]]
    return wait_until(attempt, 60, f"{words[1]} is not locked")[0]


def judge(clients):
    cluster = clients.cluster
    keys = {key for one in clients.history for key in (*one.appends, *one.reads)}
    equal(clients.wrong, [])
    equal(set(clients.audits), {0})
    check(clients.history, {key: read_numbers(cluster, "LRANGE", key, 0, -1) for key in keys})
    (count,) = read_numbers(cluster, "MGET", "tickets")
    names = [f"ticket:{i}" for i in range(1, count + 2)]
    owners = [owner for first in range(0, len(names), 500)
              for owner in read_numbers(cluster, "MGET", *names[first:first + 500])]
    equal(owners.pop(), None, "a ticket beyond the counter")
    check_tickets(clients.draws, clients.told, owners)
    note(f"answered: {clients.done_count()} of {len(clients.history)} transactions, "
         f"{len(clients.told)} of {len(clients.draws)} draws, {len(clients.audits)} audits; "
         f"{len(clients.deadlines)} deadlines")
    equal(set(clients.deadlines) - {(), (3,), (0,)}, {(3, 0)}, "of three keys with one deadline")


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


@case("the checker finds a ticket that is lost, given twice, or given out of order")
def ticket_checker():
    draws = [Transaction(1, ["tickets"], 1, 2), Transaction(2, ["tickets"], 3, 4)]
    check_tickets(draws, {1: 1, 2: 2}, [1, 2])
    for told, owners in (({1: 1, 2: 3}, [1, None, 2]), ({1: 1, 2: 1}, [2]), ({1: 2, 2: 1}, [2, 1])):
        try:
            check_tickets(draws, told, owners)
        except (graphlib.CycleError, AssertionError):
            continue
        raise AssertionError(f"accepted: {owners}")


@case("histories are strictly serializable through kills, pauses and partitions", long_only=True)
def faults():
    with SwitchedCluster(3, ["--shards", "8"]) as cluster:
        with Clients(cluster) as clients:
            suffer(clients, rounds(3, 30))
        judge(clients)


@case("so they are while prefix rules come, move and go, on four nodes", long_only=True)
def prefixes():
    with SwitchedCluster(4, ["--shards", "8", "--replication", "3"]) as cluster:
        with Clients(cluster) as clients:
            for flags in RESHARDS:
                cluster.must("reshard", "default", *flags, "--no-wait")
                strike(cluster, random.choice(("kill", "partition")), random.choice(cluster.nodes))
                suffer(clients, rounds(1, 2))
                wait_until(lambda: '"begun"' not in cluster.command("status", "-o", "json")[1], 180,
                           "the reshard ends")
        judge(clients)


@case("so they are beside the previous release, and through the finalization", long_only=True)
def mixed():
    with SwitchedCluster(3, ["--shards", "8"], released.program()) as cluster:
        with Clients(cluster) as clients:
            for node in cluster.nodes:
                cluster.programs[node] = QUORATE
                strike(cluster, "kill", node)
                suffer(clients, rounds(1, 3) if node != cluster.nodes[-1] else 0)
            wait_until(lambda: cluster.command("upgrade", "finalize")[0] == 0, 60, "it finalizes")
            clients.advance()
            suffer(clients, rounds(1, 3))
        judge(clients)


if __name__ == "__main__":
    enter_own_network("transactions through partitions")
    main()
