"""Hashes."""

FIXED = []


def generators(draw):
    source, key, value, number = draw.source, draw.key, draw.value, draw.number
    return [
        lambda: (source.choice(["HSET", "HMSET"]), key(),
                 *[x for _ in range(source.randint(1, 4)) for x in (value(), value())]),
        lambda: (source.choice(["HGET", "HEXISTS", "HSTRLEN"]), key(), value()),
        lambda: (source.choice(["HDEL", "HMGET"]), key(),
                 *[value() for _ in range(source.randint(1, 4))]),
        lambda: (source.choice(["HGETALL", "HKEYS", "HVALS", "HLEN"]), key()),
        lambda: ("HINCRBY", key(), value(), number()),
        lambda: ("HSETNX", key(), value(), value()),
        lambda: ("HRANDFIELD", key(), "100", *source.choice([(), ("WITHVALUES",)])),
    ]


def normalize(reply, words):
    command = str(words[0]).upper()
    if not isinstance(reply, list):
        return reply
    if command in ("HKEYS", "HVALS"):
        return sorted(reply)
    if command == "HRANDFIELD":
        is_flat = len(words) > 3 and reply and not isinstance(reply[0], list)
        return sorted(zip(reply[::2], reply[1::2]) if is_flat else reply)
    if command == "HGETALL":
        return sorted(zip(reply[::2], reply[1::2]))
    if command == "HSCAN":
        return [reply[0], sorted(zip(reply[1][::2], reply[1][1::2]))]
    return reply
