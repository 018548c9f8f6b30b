"""SORT and COPY, which take keys of several types."""


FIXED = [
    ("RPUSH", "l", "3", "1", "2", "10", "1e1", "-inf", ""), ("SADD", "u", "b", "a", "c"),
    ("SET", "s", "v"), ("SORT", "l"), ("SORT", "l", "ALPHA", "DESC"), ("SORT", "u"), ("SORT", "s"),
    ("SORT", "none"), ("SORT", "l", "LIMIT", "1"), ("SORT", "l", "LIMIT", "x", "1"),
    ("SORT", "l", "BOGUS"), ("SORT_RO", "l", "STORE", "x"), ("SORT", "l", "DESC", "ASC"),
    ("SORT", "l", "BY", "nosort", "DESC", "LIMIT", "1", "3"), ("SORT", "l", "GET", "x", "GET", "#"),
    ("MSET", "w_a", "3", "w_b", "1", "w_c", "2", "w_a->", "odd"), ("HSET", "h_a", "f", "9"),
    ("HSET", "h_b", "f", "-9"), ("SORT", "u", "BY", "w_*"), ("SORT", "u", "BY", "h_*->f", "DESC"),
    ("SORT", "u", "BY", "h_*->f", "ALPHA"), ("SORT", "u", "BY", "none_*"),
    ("SORT_RO", "u", "ALPHA", "GET", "w_*", "GET", "h_*->f", "GET", "h_*", "GET", "w_*->"),
    ("SORT", "u", "ALPHA", "GET", "h_*->f", "STORE", "s"), ("LRANGE", "s", "0", "-1"),
    ("SORT", "u", "BY", "nosort", "STORE", "s"), ("LRANGE", "s", "0", "-1"),
    ("SORT", "none", "STORE", "s"), ("EXISTS", "s"), ("SET", "w_b", "x"),
    ("SORT", "u", "BY", "w_*"),
    ("ZADD", "z", "1", "c", "2", "a", "3", "b"), ("SORT", "z", "ALPHA"),
    ("SORT", "z", "BY", "nosort"), ("SORT", "z", "BY", "nosort", "DESC", "LIMIT", "1", "5"),
    ("EXPIREAT", "z", "4000000000"), ("COPY", "z", "y"), ("EXPIRETIME", "y"),
    ("ZADD", "y", "0", "b"), ("ZRANGE", "y", "0", "-1"), ("ZRANGE", "z", "0", "-1"),
    ("COPY", "w_a", "y", "REPLACE"), ("EXPIRETIME", "y"),
    ("XADD", "x1", "1-1", "f", "v"), ("XGROUP", "CREATE", "x1", "g", "0"),
    ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "x1", ">"), ("XDEL", "x1", "1-1"),
    ("COPY", "x1", "x2"), ("XPENDING", "x2", "g"), ("XADD", "x2", "1-1", "f", "v"),
    ("SETRANGE", "chunks", "40000", "end"), ("COPY", "chunks", "y", "REPLACE"), ("GET", "y"),
    ("COPY", "l", "l"), ("COPY", "none", "x"), ("COPY", "l", "u"), ("COPY", "l", "m", "DB"),
    ("COPY", "l", "m", "DB", "x"), ("COPY", "l", "m", "BOGUS"), ("COPY", "l", "m", "DB", "1"),
    ("COPY", "w_a", "m", "REPLACE"), ("EXPIRETIME", "m"), ("GET", "m"),
    ("RPUSH", "long", *[str(i * 7919 % 5000) for i in range(5000)]), ("COPY", "long", "long2"),
    ("DEL", "long"), ("SORT", "long2", "DESC", "STORE", "long2"), ("LRANGE", "long2", "0", "-1"),
    ("RPUSH", "alike", "id:", *[f"id:{'-' * (i % 11)}{i * 7919 % 300}" for i in range(500)]),
    ("SORT", "alike", "ALPHA", "STORE", "alike"), ("LRANGE", "alike", "0", "-1"),
    ("OBJECT", "FREQ", "none"), ("OBJECT", "IDLETIME", "none"),
]


def generators(draw):
    source, key = draw.source, draw.tagged_key

    def elements():
        return [str(source.randrange(-5, 300)) for _ in range(source.choice([1, 3, 100]))]

    def options():
        choices = [("DESC",), ("LIMIT", str(source.randint(-1, 6)), str(source.randint(-1, 6))),
                   ("GET", "#"), ("GET", "w_*"), ("GET", "h_*->f"),
                   source.choice([("BY", "w_*"), ("BY", "h_*->f")])]
        return [word for option in source.sample(choices, source.randrange(4)) for word in option]

    return [
        lambda: (source.choice(["RPUSH", "SADD"]), key(), *elements()),
        lambda: ("SET", f"w_{source.randrange(20)}", str(source.randrange(5))),
        lambda: ("HSET", f"h_{source.randrange(20)}", "f", str(source.randrange(5))),
        lambda: (source.choice(["SORT", "SORT_RO"]), key(), *options()),
        lambda: ("SORT", key(), *options(), "STORE", key()),
        lambda: ("COPY", key(), key(), *source.choice([(), ("REPLACE",)])),
        lambda: ("LRANGE", key(), "0", "-1"),
    ]
