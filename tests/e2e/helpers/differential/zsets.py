"""Sorted sets."""

A, B, C, S, L = "{z}a", "{z}b", "{z}c", "{z}set", "{z}lex"

FIXED = [tuple(line.split(" ")) for line in f"""
ZADD {A} 1 a 2 b 3 c 0.1 d -inf e +inf f 1e3 g 0x10 h -0 i
ZRANGE {A} 0 -1 WITHSCORES
TYPE {A}
ZADD {A} nx xx 1 a
ZADD {A} gt lt 1 a
ZADD {A} gt nx 1 a
ZADD {A} incr 1 a 2 b
ZADD {A} ch 1
ZADD {A} 1 a 2
ZADD {A} nan a
ZADD {A} 1 new 1e999 a
ZADD {A} 1
ZINCRBY {A} -inf f
ZINCRBY {A} nx a
ZINCRBY {A} x a
ZSCAN {A} 0
ZSCAN {A} 0 MATCH [a-c] COUNT 1
ZSCAN {A} x
ZSCAN {A} 0 COUNT 0
ZSCAN {A} 0 MATCH
ZSCAN none 0
ZRANGE {A} 0 -1 LIMIT 0 1
ZRANGE {A} 0 -1 LIMIT 3 -1
ZRANGE {A} - + BYLEX WITHSCORES
ZRANGE {A} 0 1 REV REV
ZRANGE {A} 0 1 BYSCORE BYLEX
ZRANGE {A} 0 1 BYSCORE LIMIT 0
ZRANGE {A} 0 1 BYSCORE LIMIT x 1
ZREVRANGE {A} 0 1 BYSCORE
ZRANGEBYSCORE {A} 0 1 REV
ZRANGEBYSCORE {A} ( 1e999
ZRANGEBYSCORE {A} nan 1
ZRANGESTORE {B} {A} 0 1 WITHSCORES
ZADD {L} 0 a 0 b 0 c
ZRANGEBYLEX {L} a b
ZRANGEBYLEX {L} +a -
ZRANGEBYLEX {L} + -
ZRANDMEMBER none
ZRANDMEMBER none -2 WITHSCORES
ZRANDMEMBER {A} 0
ZRANDMEMBER {A} x
ZRANDMEMBER {A} 1 BOGUS
ZRANDMEMBER {A} 1 WITHSCORES x
ZRANDMEMBER {A} -9223372036854775808
ZRANDMEMBER {A} 4611686018427387904 WITHSCORES
ZADD {C} 1.5 only
ZRANDMEMBER {C}
ZRANDMEMBER {C} -3 WITHSCORES
SADD {S} a b z
ZUNION 2 {A} {S} WEIGHTS 0 2 WITHSCORES
ZINTER 2 {S} {A} AGGREGATE MAX WITHSCORES
ZDIFF 2 {S} {A} WITHSCORES
ZUNION 0 {A}
ZUNIONSTORE {B} 0 {A}
ZINTERCARD 0 {A}
ZDIFF x {A}
ZINTER 2 {A}
ZUNION 1 {A} WEIGHTS
ZUNION 1 {A} WEIGHTS nan
ZUNION 1 {A} AGGREGATE x
ZUNION 1 {A} LIMIT 1
ZDIFF 1 {A} WEIGHTS 1
ZDIFF 1 {A} AGGREGATE MIN
ZINTERSTORE {B} 1 {A} WITHSCORES
ZINTERCARD 1 {A} LIMIT -1
ZINTERCARD 1 {A} LIMIT x
ZINTERCARD 1 {A} WITHSCORES
SORT {A} ALPHA DESC LIMIT 1 3
SORT {A} BY nosort DESC LIMIT 1 3
SORT {A}
COPY {A} {C} REPLACE
ZREVRANGE {C} 0 -1 WITHSCORES
ZSCORE {C} d
ZPOPMIN {A} -1
ZPOPMIN {A} x
ZPOPMIN {A} 1 2
ZMPOP 0 {A} MIN
ZMPOP 2 {A} MIN
ZMPOP 3 {A} MIN
ZMPOP 1 {A} BOGUS
ZMPOP 1 {A} MIN COUNT
ZMPOP 1 {A} MIN COUNT 0
ZMPOP 1 {A} MIN COUNT 1 COUNT 1
BZPOPMIN {B} {A} 0
BZPOPMAX {B} {A} 0.5
BZPOPMAX {S} {A} 1
BSORT {A} ALPHA DESC LIMIT 1 3
SORT {A} BY nosort DESC LIMIT 1 3
SORT {A}
COPY {A} {C} REPLACE
ZREVRANGE {C} 0 -1 WITHSCORES
ZSCORE {C} d
ZPOPMIN {A} -1
BZPOPMIN {A} x
BZMPOP 0 2 {B} {A} MAX COUNT 2
BZMPOP x 1 {A} MAX
EXPIRE {A} 100
ZADD {A} 5 x
TTL {A}
ZUNIONSTORE {A} 1 {A}
TTL {A}
ZINTERSTORE {S} 2 {A} {B}
EXISTS {S}
COMMAND GETKEYS ZUNIONSTORE d 2 a b WEIGHTS 1 2
COMMAND GETKEYS BZMPOP 0 2 a b MIN
COMMAND GETKEYS BZPOPMIN a b 0
""".strip().splitlines()]

# Redis leaves ranges of names undefined unless all scores are equal: only this key gets them.
LEX = "lex"


def generators(draw):
    source, key, number = draw.source, draw.tagged_key, draw.number

    def some(*choices):
        """Each group of words, or not, in any order."""
        chosen = source.sample(choices, source.randrange(len(choices) + 1))
        return [word for words in chosen for word in words.split(" ")]

    def member():
        return source.choice(["", "a", "aa", "b", "c", "d", "42", "x", b"\x00", b"\xff\r\n"])

    def members():
        return [member() for _ in range(source.randint(1, 4))]

    def score():
        return source.choice(["0", "1", "1", "2", "-3", "0.1", "2.5", "1e300", "inf", "-inf"])

    def pairs():
        return [word for name in members() for word in (score(), name)]

    def scores():
        return [source.choice(["", "("]) + score() for _ in range(2)]

    def names():
        return [source.choice(["-", "+", "[", "(", "[a", "(a", "[b", "(c", "[x"]) for _ in range(2)]

    def limit():
        return f"LIMIT {source.choice([0, 0, 1, 3, -1])} {number()}"

    def keys():
        count = source.randint(1, 3)
        return [str(count), *[key() for _ in range(count)]]

    def weighted_keys():
        words = keys()
        weights = " ".join(source.choice(["1", "2", "0", "0.5", "-1", "inf"]) for _ in words[1:])
        aggregate = source.choice(["SUM", "min", "MAX"])
        return words + some(f"WEIGHTS {weights}", f"AGGREGATE {aggregate}")

    return 3 * [lambda: ("ZADD", key(), *pairs())] + [
        lambda: ("ZADD", draw.key(), *some("XX", "GT", "CH"), *pairs()),
        lambda: ("ZADD", key(), *source.sample(["NX", "XX", "GT", "LT", "CH", "INCR"], 2),
                 score(), member()),
        lambda: ("ZINCRBY", key(), score(), member()),
        lambda: (source.choice(["ZREM", "ZMSCORE"]), key(), *members()),
        lambda: (source.choice(["ZSCORE", "ZRANK", "ZREVRANK"]), key(), member()),
        lambda: ("ZCARD", draw.key()),
        lambda: ("ZRANGE", key(), number(), number(), *some("REV", "WITHSCORES")),
        lambda: ("ZREVRANGE", key(), number(), number(), *some("WITHSCORES")),
        lambda: ("ZRANGE", key(), *scores(), "BYSCORE", *some("REV", "WITHSCORES", limit())),
        lambda: (source.choice(["ZRANGEBYSCORE", "ZREVRANGEBYSCORE"]), key(), *scores(),
                 *some("WITHSCORES", limit())),
        lambda: (source.choice(["ZCOUNT", "ZREMRANGEBYSCORE"]), key(), *scores()),
        lambda: ("ZREMRANGEBYRANK", key(), number(), number()),
        lambda: ("ZRANGESTORE", key(), key(), number(), number(), *some("REV")),
        lambda: ("ZRANGESTORE", key(), key(), *scores(), "BYSCORE", *some("REV", limit())),
        lambda: ("ZADD", LEX, *[word for name in members() for word in ("7", name)]),
        lambda: ("ZRANGE", LEX, *names(), "BYLEX", *some("REV", limit())),
        lambda: (source.choice(["ZRANGEBYLEX", "ZREVRANGEBYLEX"]), LEX, *names(), *some(limit())),
        lambda: (source.choice(["ZLEXCOUNT", "ZREMRANGEBYLEX"]), LEX, *names()),
        lambda: (source.choice(["ZPOPMIN", "ZPOPMAX"]), key(), *some(source.choice("0125"))),
        lambda: ("ZMPOP", *keys(), source.choice(["MIN", "max"]), *some("COUNT 2")),
        lambda: ("ZRANDMEMBER", key(), "100", *some("WITHSCORES")),
        lambda: ("ZSCAN", key(), "0", "COUNT", "1000", *some("MATCH a*")),
        lambda: ("SADD", "{t}z", *members()),
        lambda: (source.choice(["ZUNION", "ZINTER"]), *weighted_keys(), *some("WITHSCORES")),
        lambda: (source.choice(["ZUNIONSTORE", "ZINTERSTORE"]), key(), *weighted_keys()),
        lambda: ("ZDIFF", *keys(), *some("WITHSCORES")),
        lambda: ("ZDIFFSTORE", key(), *keys()),
        lambda: ("ZINTERCARD", *keys(), *some(f"LIMIT {source.randrange(3)}")),
    ]


def unsigned_zero(reply):
    """Whether Redis keeps the sign of a score of 0 depends on the encoding of the set."""
    if isinstance(reply, list):
        return [unsigned_zero(item) for item in reply]
    return b"0" if reply == b"-0" else reply


def normalize(reply, words):
    command = str(words[0]).upper()
    if not command.startswith("Z"):
        return reply
    reply = unsigned_zero(reply)
    if command == "ZRANDMEMBER" and isinstance(reply, list):
        is_flat = len(words) > 3 and reply and not isinstance(reply[0], list)
        return sorted(zip(reply[::2], reply[1::2]) if is_flat else reply)
    if command == "ZSCAN" and isinstance(reply, list):
        return [reply[0], sorted(zip(reply[1][::2], reply[1][1::2]))]
    return reply
