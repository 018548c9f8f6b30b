"""Hashes."""

FIXED = [
    ("HINCRBYFLOAT", "f", "f", "inf"), ("HINCRBYFLOAT", "f", "f", "nan"),
    ("INCRBYFLOAT", "s", "-inf"),
    # Three levels of pages.
    ("HSET", "h", *[word for i in range(3000) for word in (f"field {i}", "v" * (i % 50))]),
    ("HDEL", "h", *[f"field {i}" for i in range(0, 3000, 3)]), ("HSET", "h", "field 1", "w" * 5000),
    ("HMGET", "h", "field 0", "field 1", "field 2999"), ("HGETALL", "h"),
    ("HRANDFIELD", "h", "3000", "WITHVALUES"),
]


def generators(draw):
    source, key, value, number = draw.source, draw.key, draw.value, draw.number
    return [
        lambda: (source.choice(["HSET", "HMSET"]), key(),
                 *[x for _ in range(source.randint(1, 4)) for x in (value(), value())]),
        lambda: ("HSET", key(), *[x for _ in range(source.choice([1, 1, 100]))
                                  for x in (f"field {source.randrange(200)}", value())]),
        lambda: ("HDEL", key(), *[f"field {source.randrange(200)}" for _ in range(50)]),
        lambda: (source.choice(["HGET", "HEXISTS", "HSTRLEN"]), key(), value()),
        lambda: (source.choice(["HDEL", "HMGET"]), key(),
                 *[value() for _ in range(source.randint(1, 4))]),
        lambda: (source.choice(["HGETALL", "HKEYS", "HVALS", "HLEN"]), key()),
        lambda: ("HINCRBY", key(), value(), number()),
        lambda: ("HSETNX", key(), value(), value()),
        lambda: ("HRANDFIELD", key(), "1000", *source.choice([(), ("WITHVALUES",)])),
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
