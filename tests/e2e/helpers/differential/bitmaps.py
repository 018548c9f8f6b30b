"""Bitmaps, HyperLogLog and LCS."""
from . import lines

FIXED = lines("""
    SET {b}s foobar; RPUSH {b}l x; SETBIT {b}s -1 1; SETBIT {b}s 4294967296 1; SETBIT {b}s 1 2
    SETBIT {b}s #1 1; SETBIT {b}s 1 x; GETBIT {b}s 4294967295; GETBIT {b}s x; GETBIT {b}l 0
    BITCOUNT {b}s 0; BITCOUNT {b}s 0 x; BITCOUNT {b}s 0 1 WORD; BITCOUNT {b}s 0 1 BIT x
    BITPOS {b}s 2; BITPOS {b}s x; BITPOS {b}s 1 x; BITPOS {b}s 1 0 1 WORD; BITPOS {b}s 1 0 1 BIT x
    BITOP NAND {b}d {b}s; BITOP NOT {b}d {b}s {b}s; BITOP AND {b}d; BITOP OR {b}d {b}s {b}l
    BITFIELD {b}s; BITFIELD {b}s GET u64 0; BITFIELD {b}s GET i0 0; BITFIELD {b}s GET I8 0
    BITFIELD {b}s GET u8; BITFIELD {b}s GET u8 #-1; BITFIELD {b}s SET u8 0 x
    BITFIELD {b}s OVERFLOW x; BITFIELD {b}s OVERFLOW; BITFIELD {b}s GET u8 #536870912
    BITFIELD_RO {b}s SET u8 0 1; BITFIELD_RO {b}s OVERFLOW SAT GET u8 0; BITFIELD_RO {b}none
    LCS {b}s {b}l; LCS {b}s {b}s LEN IDX; LCS {b}s {b}s MINMATCHLEN; LCS {b}s {b}s MINMATCHLEN x
    PFADD {b}s a; PFCOUNT {b}s; PFMERGE {b}d {b}s; PFADD {b}l a; PFCOUNT {b}none {b}l
    PFADD {b}h; GET {b}h; PFADD {b}h a b c; GET {b}h; APPEND {b}h hello; PFCOUNT {b}h
    PFMERGE {b}d {b}h; PFCOUNT {b}none {b}h; PFMERGE {b}d; GET {b}d; DEL {b}s {b}l {b}h {b}d
    """)


def generators(draw):
    source, key = draw.source, draw.tagged_key

    def sketch():
        # Their own keys: Redis caches counts in the value, so its bytes may differ.
        return source.choice(["{b}h1", "{b}h2", "{b}h3"])

    def offset():
        # Some are far enough out for the string to be stored in chunks.
        return source.choice([source.randrange(200)] * 6 + [8 * 4096 * 5 + source.randint(-70, 70)])

    def index():
        return source.choice([source.randint(-12, 12), source.randint(-200, 200), 2**62, -2**62])

    def span(least):
        return [index(), index(), source.choice(["BIT", "byte"])][:source.choice([0, least, 2, 3])]

    def clause(verbs):
        verb = source.choice(verbs)
        if verb == "OVERFLOW":
            return [verb, source.choice(["WRAP", "SAT", "FAIL"])]
        kind = source.choice(["i1", "u1", "i5", "u8", "i16", "u31", "u63", "i63", "i64"])
        at = source.choice([offset(), f"#{source.randrange(4)}"])
        number = source.choice([0, 1, -1, 15, 16, -17, 255, 2**31, 2**62, -2**61, 2**63 - 1])
        return [verb, kind, at] + ([] if verb == "GET" else [number])

    def clauses(*verbs):
        return [word for _ in range(source.randint(1, 5)) for word in clause(verbs)]

    def text():
        return bytes(source.choices(b"ab\x00\xff", k=source.choice([0, 1, 7, 20, 150])))

    return [
        lambda: ("SET", key(), text()),
        lambda: ("DEL", source.choice([key(), sketch()])),
        lambda: (source.choice(["GET", "STRLEN", "TYPE", "PEXPIRETIME"]), key()),
        lambda: ("PEXPIREAT", key(), "4000000000000"),
        lambda: source.choice([("MGET", key(), key()), ("GETEX", key(), "PERSIST"), ("INCR", key()),
                               ("GETDEL", key()), ("SET", key(), text(), "GET", "KEEPTTL")]),
        lambda: ("APPEND", key(), text()),
        lambda: ("SETRANGE", key(), offset() // 8, text()),
        lambda: ("GETRANGE", key(), index(), index()),
        lambda: ("SETBIT", key(), offset(), source.randrange(2)),
        lambda: ("GETBIT", key(), offset()),
        lambda: ("BITCOUNT", key(), *span(2)),
        lambda: ("BITPOS", key(), source.randrange(2), *span(1)),
        lambda: ("BITOP", source.choice(["AND", "OR", "xor"]), key(),
                 *[key() for _ in range(source.randint(1, 3))]),
        lambda: ("BITOP", "NOT", key(), key()),
        lambda: ("BITFIELD", key(), *clauses("GET", "SET", "INCRBY", "OVERFLOW")),
        lambda: ("BITFIELD_RO", key(), *clauses("GET")),
        lambda: ("MSET", "{b}x", text(), "{b}y", text()),
        lambda: ("LCS", "{b}x", "{b}y", *source.choice([
            (), ("LEN",), ("IDX",), ("IDX", "WITHMATCHLEN", "MINMATCHLEN", source.randint(0, 4))])),
        lambda: ("PFADD", sketch(),
                 *[source.randrange(10**source.randint(1, 12))
                   for _ in range(source.choice([0, 1, 1, 3, 30, 600]))]),
        lambda: ("PFCOUNT", *[sketch() for _ in range(source.randint(1, 3))]),
        lambda: ("PFMERGE", *[sketch() for _ in range(source.randint(1, 3))]),
    ]
