"""Strings."""

FIXED = []


def generators(draw):
    source, key, value, number = draw.source, draw.key, draw.value, draw.number
    return [
        lambda: ("GET", key()),
        lambda: ("SET", key(), value(), *source.sample(["NX", "XX", "GET"], source.randrange(2))),
        lambda: ("SET", key(), value(), "XX", "GET"),
        lambda: ("APPEND", key(), value()),
        lambda: ("STRLEN", key()),
        lambda: ("GETRANGE", key(), number(), number()),
        lambda: (source.choice(["INCR", "DECR"]), key()),
        lambda: (source.choice(["INCRBY", "DECRBY"]), key(), number()),
        lambda: ("MGET", *[key() for _ in range(source.randint(1, 4))]),
        lambda: ("MSET", *[x for _ in range(source.randint(1, 3)) for x in (key(), value())]),
        lambda: ("SETRANGE", key(), source.choice(["0", "1", "7"]), value()),
        # No SET that is over at once: Redis' DBSIZE counts such a key until somebody meets it.
        lambda: ("SET", key(), value(),
                 *source.choice([("EXAT", "4000000111"), ("PXAT", "4000000000123"),
                                 ("KEEPTTL",)])),
        lambda: ("GETEX", key(), *source.choice([(), ("PERSIST",), ("EXAT", "4000000000")])),
        lambda: ("GETDEL", key()),
    ]
