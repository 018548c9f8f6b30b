"""Stores more data than a container may hold, with little work for an emulated network."""
import os

from harness import encode, equal

VALUE_SIZE = 15000
BATCH = 100


def overfill(client, limit):
    """Copies one value until there are a quarter more bytes than `limit`. Returns a function that
    checks the copies through a client."""
    value = os.urandom(VALUE_SIZE)
    keys = [f"{{copies}}{number}" for number in range(limit * 5 // 4 // VALUE_SIZE)]
    client.ok("SET", "{copies}", value)
    for first in range(0, len(keys), BATCH):
        batch = keys[first:first + BATCH]
        client.send(b"".join(encode("COPY", "{copies}", key) for key in batch))
        equal({client.read() for _ in batch}, {1})

    def expect_data(reader):
        equal(reader.ok("EXISTS", *keys), len(keys))
        equal(set(reader.ok("MGET", *keys[::len(keys) // 20])), {value})
    return expect_data
