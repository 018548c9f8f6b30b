"""Sets."""

FIXED = [
    ("SADD", "{s}a", "a", "b", "c"), ("SADD", "{s}b", "b", "c", "d"), ("SET", "{s}s", "v"),
    ("SINTER", "{s}none", "{s}s"), ("SDIFF", "{s}none", "{s}s"), ("SUNION", "{s}a", "{s}s"),
    ("SINTERSTORE", "{s}a", "{s}s"), ("SDIFF", "{s}a", "{s}a"), ("SINTER", "{s}a", "{s}a"),
    ("SMOVE", "{s}none", "{s}s", "a"), ("SMOVE", "{s}a", "{s}s", "x"),
    ("SMOVE", "{s}a", "{s}a", "a"), ("SMOVE", "{s}a", "{s}b", "b"), ("SMEMBERS", "{s}a"),
    ("SINTERCARD", "0", "{s}a"), ("SINTERCARD", "x", "{s}a"), ("SINTERCARD", "2", "{s}a"),
    ("SINTERCARD", "1", "{s}a", "LIMIT"), ("SINTERCARD", "1", "{s}a", "LIMIT", "-1"),
    ("SINTERCARD", "1", "{s}a", "BOGUS", "1"),
    ("SINTERCARD", "1", "{s}b", "LIMIT", "1", "LIMIT", "2"),
    ("EXPIRE", "{s}s", "1000"), ("SUNIONSTORE", "{s}s", "{s}a", "{s}b"), ("PEXPIRETIME", "{s}s"),
    ("SDIFFSTORE", "{s}s", "{s}none"), ("EXISTS", "{s}s"),
    ("SRANDMEMBER", "{s}a", str(-2**63)), ("SRANDMEMBER", "{s}none", "-2000000"),
    ("SADD", "{s}1", "x"), ("SRANDMEMBER", "{s}1", "-10001"),
    # Three levels of pages.
    ("SADD", "{s}2", *[f"member {i}" for i in range(0, 6000, 2)]),
    ("SADD", "{s}3", *[f"member {i}" for i in range(0, 6000, 3)]),
    ("SINTER", "{s}2", "{s}3"), ("SDIFF", "{s}3", "{s}2"), ("SDIFF", "{s}2", "{s}3"),
    ("SINTERCARD", "2", "{s}2", "{s}3", "LIMIT", "700"), ("SUNIONSTORE", "{s}2", "{s}2", "{s}3"),
    ("SDIFFSTORE", "{s}3", "{s}2", "{s}3"), ("SRANDMEMBER", "{s}3", "9000"),
    ("SPOP", "{s}3", "9000"), ("EXISTS", "{s}3"),
]


def generators(draw):
    source, tagged_key = draw.source, draw.tagged_key

    def key():
        return source.choice([draw.key, tagged_key])()

    def member():
        return source.choice([draw.value(), f"member {source.randrange(400)}"])

    def keys():
        return [tagged_key() for _ in range(source.randint(1, 3))]

    def count_common():
        operands = keys()
        return ("SINTERCARD", str(len(operands)), *operands,
                *source.choice([(), ("LIMIT", draw.number())]))

    return [
        lambda: (source.choice(["SADD", "SREM", "SMISMEMBER"]), key(),
                 *[member() for _ in range(source.randint(1, 4))]),
        lambda: (source.choice(["SADD", "SADD", "SREM"]), key(),
                 *[member() for _ in range(source.choice([2, 5, 200]))]),
        lambda: (source.choice(["SMEMBERS", "SCARD"]), key()),
        lambda: ("SISMEMBER", key(), member()),
        lambda: (source.choice(["SPOP", "SRANDMEMBER"]), key(), "100000"),
        lambda: ("SMOVE", tagged_key(), tagged_key(), member()),
        lambda: (source.choice(["SINTER", "SUNION", "SDIFF"]), *keys()),
        lambda: (source.choice(["SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE"]), tagged_key(),
                 *keys()),
        count_common,
    ]


def normalize(reply, words):
    command = str(words[0]).upper()
    if not isinstance(reply, list):
        return reply
    if command in ("SMEMBERS", "SPOP", "SRANDMEMBER", "SINTER", "SUNION", "SDIFF"):
        return sorted(reply)
    if command == "SSCAN":
        return [reply[0], sorted(reply[1])]
    return reply
