"""Lists."""

FIXED = []


def generators(draw):
    source, key, value, number = draw.source, draw.key, draw.value, draw.number
    return [
        lambda: (source.choice(["LPUSH", "RPUSH"]), key(),
                 *[value() for _ in range(source.randint(1, 4))]),
        lambda: ("LRANGE", key(), number(), number()),
        lambda: ("LLEN", key()),
        lambda: (source.choice(["LPOP", "RPOP"]), key()),
        lambda: (source.choice(["LPOP", "RPOP"]), key(), number()),
        lambda: ("LPOS", key(), value(),
                 *[word for name in source.sample(["RANK", "COUNT", "MAXLEN"], source.randrange(4))
                   for word in (name, str(source.choice([0, 1, 1, 2, 5, -1, -2, 2**63 - 1])))]),
        lambda: ("LINDEX", key(), number()),
        lambda: ("LSET", key(), number(), value()),
        lambda: ("LTRIM", key(), number(), number()),
    ]
