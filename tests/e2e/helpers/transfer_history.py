"""Transfers between accounts, and the check that a restored state is a consistent cut of them.

A transfer also appends its name to the journals of both accounts. The journals of the live cluster
are therefore the committed history, and a cut has a prefix of each.
"""
import contextlib
import dataclasses
import itertools
import math
import random
import threading
import time

from harness import LONG, encode, equal, expect

ACCOUNTS = range(24)
OPENING = 1000


@dataclasses.dataclass
class Transfer:
    changes: dict
    sent_ms: int
    acknowledged_ms: float = math.inf


def now_ms():
    return time.time_ns() // 1000000


def balance(account):
    return f"{{account {account}}}"


def journal(account):
    return f"{{account {account}}}:journal"


def read_accounts(client):
    return {account: (int(client.ok("GET", balance(account))),
                      client.ok("LRANGE", journal(account), 0, -1)) for account in ACCOUNTS}


class Transfers:
    """`connect` gives a client of any node. Each of `chores` is repeated with one."""

    def __init__(self, connect, chores=()):
        self.connect = connect
        self.history = {}
        self.numbers = itertools.count()
        self.acknowledged = 0
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.repeat, args=(step,), daemon=True)
                        for step in [self.transfer] * 3 + list(chores)]
        with connect() as client:
            client.ok("MSET", *[word for one in ACCOUNTS for word in (balance(one), OPENING)])

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *ignored):
        self.stop()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def repeat(self, step):
        while not self.stopping.wait(0.05):
            with contextlib.suppress(OSError, EOFError), self.connect() as client:
                while not self.stopping.wait(0.01 if LONG else 0.1):
                    step(client)

    def transfer(self, client):
        """Up to three in a pipeline, which commit as a group."""
        names = [b"%d" % next(self.numbers) for _ in range(random.randint(1, 3))]
        commands = []
        for name in names:
            amount = random.randint(1, 99)
            changes = dict(zip(random.sample(ACCOUNTS, 2), (-amount, amount)))
            self.history[name] = Transfer(changes, now_ms())
            commands += [("MULTI",), *[("INCRBY", balance(one), by) for one, by in changes.items()],
                         *[("RPUSH", journal(one), name) for one in changes], ("EXEC",)]
        client.send(b"".join(encode(*words) for words in commands))
        for name in names:
            if isinstance([client.read() for _ in range(6)][-1], list):
                self.history[name].acknowledged_ms = now_ms()
                self.acknowledged += 1

    def check_whole(self, accounts):
        """Returns the names of the transfers that the state has."""
        journals = {account: set(names) for account, (_, names) in accounts.items()}
        for account, (amount, names) in accounts.items():
            for name in names:
                expect(all(name in journals[one] for one in self.history[name].changes),
                       f"transfer {name} is torn")
            equal(amount, OPENING + sum(self.history[name].changes[account] for name in names),
                  f"account {account}")
        equal(sum(amount for amount, _ in accounts.values()), OPENING * len(ACCOUNTS), "the total")
        return set().union(*journals.values())

    def first_lost_ms(self, restored):
        return min((transfer.acknowledged_ms for name, transfer in self.history.items()
                    if name not in restored), default=math.inf)

    def check_cut(self, accounts, committed, at_ms):
        """Returns by how many ms the cut misses that time, in either direction."""
        restored = self.check_whole(accounts)
        for account, (_, names) in accounts.items():
            expect(names == committed[account][1][:len(names)],
                   f"account {account} lacks a transfer that a later one depends on")
        last_sent_ms = max((self.history[name].sent_ms for name in restored), default=0)
        return max(0, at_ms - self.first_lost_ms(restored), last_sent_ms - at_ms)
