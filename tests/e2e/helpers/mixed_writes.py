"""Mixed writes whose results can be checked without keeping their values.

A round has about 3 MiB: strings from 100 bytes to 1 MiB that do not compress, hash fields, and
overwrites and deletions of the round before. Every command is idempotent, so refused ones are sent
again.
"""
import random

from harness import Error, Resp, encode, equal, wait_until

SIZES = ((100, 1000), (1000, 500), (16 << 10, 96), (1 << 20, 1))  # Bytes, keys of a round.
FIELDS = 20
LIMIT_S = 120
READ_BATCH = 400
NOISE = random.Random(1).randbytes(2 << 20)


def value_of(stamp, size):
    offset = stamp * 7919 % (1 << 20)
    return b"%016d" % stamp + NOISE[offset:offset + size - 16]


class MixedWrites:
    def __init__(self, port, keyspace=0):
        self.port = port
        self.keyspace = keyspace
        self.rounds = 0
        self.stamp = 0
        self.size = 0  # Of all acknowledged values.
        self.model = {}  # The command that reads it: (stamp, size), or None when deleted.

    def connect(self):
        client = Resp(self.port, LIMIT_S)
        wait_until(lambda: client.command("SELECT", self.keyspace) == "OK", LIMIT_S, "SELECT")
        return client

    def fresh(self, size):
        self.stamp += 1
        return self.stamp, size

    def new_keys(self):
        changes = {("GET", f"{self.rounds}:{size}:{i}"): self.fresh(size)
                   for size, count in SIZES for i in range(count)}
        changes.update({("HGET", f"{self.rounds}:hash", i): self.fresh(200) for i in range(FIELDS)})
        return changes

    @staticmethod
    def command(read, content):
        if content is None:
            return encode("DEL", read[1])
        return encode("SET" if read[0] == "GET" else "HSET", *read[1:], value_of(*content))

    @staticmethod
    def exchange(client, commands):
        """The replies, none of them an error."""
        replies = [Error("not sent")] * len(commands)

        def attempt():
            places = [i for i, reply in enumerate(replies) if isinstance(reply, Error)]
            client.send(b"".join(commands[i] for i in places))
            for i in places:
                replies[i] = client.read()
            return not any(isinstance(reply, Error) for reply in replies)
        wait_until(attempt, LIMIT_S, "every command of a batch succeeds")
        return replies

    def write(self, size):
        """Whole rounds, until `size` more bytes are acknowledged."""
        end = self.size + size
        with self.connect() as client:
            while self.size < end:
                changes = self.new_keys()
                for i in range(50 if self.rounds > 0 else 0):
                    changes["GET", f"{self.rounds - 1}:1000:{i}"] = self.fresh(300)
                    changes["GET", f"{self.rounds - 1}:100:{i}"] = None
                self.exchange(client, [self.command(*change) for change in changes.items()])
                self.model.update(changes)
                self.size += sum(content[1] for content in changes.values() if content)
                self.rounds += 1

    def interrupt(self, kill):
        """Calls `kill` while a round is in flight; its keys are not checked."""
        with self.connect() as client:
            client.send(b"".join(self.command(*change) for change in self.new_keys().items()))
            kill()
        self.rounds += 1

    def verify(self, port=None):
        self.port = port or self.port
        items = list(self.model.items())
        with self.connect() as client:
            for at in range(0, len(items), READ_BATCH):
                batch = items[at:at + READ_BATCH]
                replies = self.exchange(client, [encode(*read) for read, _ in batch])
                wrong = [read for (read, content), reply in zip(batch, replies)
                         if reply != (value_of(*content) if content else None)]
                equal(wrong, [], "acknowledged writes that are lost")
        return len(items)
