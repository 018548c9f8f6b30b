"""Commands on keys of any type."""

FIXED = []


def generators(draw):
    source, key = draw.source, draw.key
    return [
        lambda: ("DEL", *[key() for _ in range(source.randint(1, 3))]),
        lambda: ("EXISTS", *[key() for _ in range(source.randint(1, 3))]),
        lambda: ("TYPE", key()),
        lambda: (source.choice(["RENAME", "RENAMENX"]), draw.tagged_key(), draw.tagged_key()),
        lambda: ("PEXPIREAT", key(), source.choice(["4000000000456", "4000000000789", "1"]),
                 *source.sample(["NX", "XX", "GT", "LT"], source.randrange(2))),
        lambda: (source.choice(["PEXPIRETIME", "PERSIST"]), key()),
        lambda: ("DBSIZE",),
    ]
