"""Lists."""

LONG_LIST = [f"{i % 97}:{'v' * (i % 61)}" for i in range(8000)]  # Three levels of pages.

FIXED = [
    ("RPUSH", "{l}a", "x", "y", "x", "z", "x"), ("SET", "{l}s", "v"),
    ("LINSERT", "{l}a", "before", "y", "b"), ("LINSERT", "{l}a", "AFTER", "x", "a"),
    ("LINSERT", "{l}a", "AFTER", "none", "a"), ("LINSERT", "{l}none", "AFTER", "x", "a"),
    ("LINSERT", "{l}s", "BOGUS", "x", "a"), ("LINSERT", "{l}s", "AFTER", "x", "a"),
    ("LREM", "{l}a", "-1", "x"), ("LREM", "{l}a", "one", "x"), ("LREM", "{l}s", "0", "x"),
    ("LREM", "{l}none", "0", "x"), ("LRANGE", "{l}a", "0", "-1"),
    ("LMOVE", "{l}a", "{l}s", "LEFT", "LEFT"), ("LMOVE", "{l}none", "{l}s", "LEFT", "LEFT"),
    ("LMOVE", "{l}a", "{l}b", "UP", "LEFT"), ("LMOVE", "{l}a", "{l}b", "LEFT", "UP"),
    ("BLMOVE", "{l}a", "{l}b", "left", "right", "0"), ("BRPOPLPUSH", "{l}a", "{l}b", "0.5"),
    ("BLMOVE", "{l}a", "{l}b", "UP", "LEFT", "x"), ("BLMOVE", "{l}a", "{l}b", "LEFT", "LEFT", "x"),
    ("BRPOPLPUSH", "{l}a", "{l}b", "-1"), ("BRPOPLPUSH", "{l}s", "{l}b", "0"),
    ("LMPOP", "0", "{l}a", "LEFT"), ("LMPOP", "x", "{l}a", "LEFT"), ("LMPOP", "2", "{l}a", "{l}b"),
    ("LMPOP", "9", "{l}a", "LEFT"), ("LMPOP", "1", "{l}a", "UP"),
    ("LMPOP", "1", "{l}a", "LEFT", "COUNT"), ("LMPOP", "1", "{l}a", "LEFT", "COUNT", "0"),
    ("LMPOP", "1", "{l}a", "LEFT", "COUNT", "1", "COUNT", "1"), ("LMPOP", "1", "{l}none", "LEFT"),
    ("LMPOP", "3", "{l}none", "{l}s", "{l}a", "LEFT"), ("LMPOP", "2", "{l}a", "{l}s", "LEFT"),
    ("BLMPOP", "x", "0", "{l}a", "LEFT"), ("BLMPOP", "x", "1", "{l}a", "LEFT"),
    ("BLMPOP", "0", "2", "{l}none", "{l}b", "RIGHT", "COUNT", "9"), ("EXISTS", "{l}b"),
    # A list of one element keeps its expiry time when it is rotated.
    ("RPUSH", "{l}1", "x"), ("EXPIREAT", "{l}1", "4000000000"), ("RPOPLPUSH", "{l}1", "{l}1"),
    ("EXPIRETIME", "{l}1"),
    ("RPUSH", "{l}long", *LONG_LIST), ("LREM", "{l}long", "0", LONG_LIST[5]),
    ("LREM", "{l}long", "-1", LONG_LIST[99]), ("LINSERT", "{l}long", "AFTER", LONG_LIST[4000], "i"),
    ("LSET", "{l}long", "-3000", "w" * 5000), ("LPOS", "{l}long", "i", "RANK", "-1"),
    ("LTRIM", "{l}long", "1500", "-700"), ("RPOPLPUSH", "{l}long", "{l}long"),
    ("LMPOP", "1", "{l}long", "RIGHT", "COUNT", "900"), ("LRANGE", "{l}long", "0", "-1"),
]


def generators(draw):
    source, value, number, tagged_key = draw.source, draw.value, draw.number, draw.tagged_key

    def key():
        return source.choice([draw.key, tagged_key])()

    def end():
        return source.choice(["LEFT", "RIGHT"])

    def index():
        return source.choice([number(), str(source.randint(-400, 400))])

    def pop_first():
        count = source.randint(1, 3)
        return ("LMPOP", str(count), *[tagged_key() for _ in range(count)], end(),
                *source.choice([(), ("COUNT", number()), ("COUNT", "40")]))

    return [
        lambda: (source.choice(["LPUSH", "RPUSH", "LPUSHX", "RPUSHX"]), key(),
                 *[value() for _ in range(source.randint(1, 4))]),
        lambda: (source.choice(["LPUSH", "RPUSH"]), key(),
                 *[value() for _ in range(source.choice([1, 2, 3, 3, 3, 150]))]),
        lambda: ("LRANGE", key(), index(), index()),
        lambda: ("LLEN", key()),
        lambda: (source.choice(["LPOP", "RPOP"]), key()),
        lambda: (source.choice(["LPOP", "RPOP"]), key(), number()),
        lambda: ("LPOS", key(), value(),
                 *[word for name in source.sample(["RANK", "COUNT", "MAXLEN"], source.randrange(4))
                   for word in (name, str(source.choice([0, 1, 1, 2, 5, -1, -2, 2**63 - 1])))]),
        lambda: ("LINDEX", key(), index()),
        # Redis 7.4 overflows on a huge index, and replaces an element of a small list.
        lambda: ("LSET", key(), str(sorted([-2**30, int(index()), 2**30])[1]), value()),
        lambda: ("LTRIM", key(), index(), index()),
        lambda: ("LINSERT", key(), source.choice(["BEFORE", "AFTER"]), value(), value()),
        lambda: ("LREM", key(), str(source.choice([0, 1, -1, 3, -3, 2**63 - 1])), value()),
        lambda: ("LMOVE", tagged_key(), tagged_key(), end(), end()),
        lambda: ("RPOPLPUSH", tagged_key(), tagged_key()),
        pop_first,
    ]
