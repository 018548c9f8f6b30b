"""Expiry times of hash fields, HGETDEL and MSETEX."""
from helpers.differential import lines

PEER = "valkey-server"
TIMES = ["4000000000456", "4000000000789", "4000000001000", "1"]

FIXED = lines("""
    HSET h a 1 b 2 c 3; HEXPIRE h 100 FIELDS 2 a; HEXPIRE h 100 FIELDS x a; HEXPIRE h 1 FIELD 1 a
    HEXPIRE h 100 NX XX FIELDS 1 a; HEXPIRE h 100 GT LT FIELDS 1 a; HEXPIRE h 1 XX GT FIELDS 1 a
    HEXPIRE h -1 FIELDS 1 a; HEXPIRE h x FIELDS 1 a; HEXPIRE h 9223372036854775807 FIELDS 1 a
    HEXPIRE h 1000 FIELDS 2 a none; HPEXPIRE h 2000000 GT FIELDS 2 a b; HEXPIRE none 1 FIELDS 1 a
    HEXPIREAT h 4000000000 FIELDS 1 a; HPEXPIREAT h 4000000000556 NX FIELDS 2 a b
    HEXPIRETIME h FIELDS 4 a b c none; HTTL h FIELDS 2 c none; HPTTL none FIELDS 1 a
    HTTL h FIELDS 2 a; HINCRBY h a 1; HINCRBYFLOAT h b 1; HPEXPIRETIME h FIELDS 2 a b
    HSET h a 5; HPERSIST h FIELDS 4 a b c none; HPERSIST h FIELDS 2 a; HPERSIST none FIELDS 1 a
    HEXPIRE h 0 FIELDS 2 a a; HGETEX h FIELDS 2 b none; HGETEX h EX -1 FIELDS 1 b
    HGETEX h EX 1 PERSIST FIELDS 1 b; HGETEX h KEEPTTL FIELDS 1 b; HGETEX none FIELDS 1 b
    HGETEX h EXAT 4000000000 FIELDS 2 b c; TTL h; PERSIST h; EXPIREAT h 4100000000; EXPIRETIME h
    HGETEX h PERSIST FIELDS 1 b; EXPIRETIME h; HGETEX h PXAT 1 FIELDS 2 b c; EXISTS h
    HSETEX h FIELDS 2 a 1; HSETEX h FNX FXX FIELDS 1 a 1; HSETEX h PERSIST FIELDS 1 a 1
    HSETEX h XX FIELDS 1 a 1; HSETEX h FXX FIELDS 1 a 1; EXISTS h
    HSETEX h NX FNX EXAT 4000000000 FIELDS 2 a 1 b 2; HSETEX h KEEPTTL FIELDS 2 a 3 c 4
    HSETEX h FIELDS 1 b 5; HSETEX h FNX FIELDS 2 a 1 d 1; HEXPIRETIME h FIELDS 4 a b c d
    HGETDEL h FIELDS 2 a; HGETDEL h FIELDS 3 a a none; HGETDEL h FIELDS 2 b c; EXISTS h
    HSET h a 1 b 2; HSETEX h PXAT 1 FIELDS 2 a 3 c 3; HSETEX h EX 0 FIELDS 1 b 4; EXISTS h
    SET s v; HTTL s FIELDS 1 a; HEXPIRE s 1 FIELDS 1 a; HGETDEL s FIELDS 1 a; HSETEX s FIELDS 1 a 1
    MSETEX 0 a b; MSETEX x a b; MSETEX 2 a b; MSETEX 1 a b NX XX; MSETEX 1 a b EX 0
    MSETEX 1 a b EX 1 KEEPTTL; MSETEX 1 a b GET; MSETEX 1 {m}a 1 XX; MSETEX 1 {m}a 1 NX EX 1000
    MSETEX 2 {m}b 2 {m}a 2 NX; MSETEX 2 {m}b 2 {m}a 2 XX; MSETEX 1 {m}b 2
    MSETEX 2 {m}a 3 {m}b 3 PXAT 4000000000123 XX; MSETEX 1 {m}a 4 KEEPTTL; PEXPIRETIME {m}a
    MGET {m}a {m}b; COMMAND GETKEYS MSETEX 2 a 1 b 2 NX""")


def generators(draw):
    source, key = draw.source, draw.key

    def fields(*values):
        names = source.sample(range(200), source.choice([1, 3, 60]))
        return ("FIELDS", len(names), *[word for name in names for word in (f"f{name}", *values)])

    def time(*others):
        return source.choice([(), ("PXAT", source.choice(TIMES)), *[(word,) for word in others]])

    def one_of(*words):
        return source.sample(words, source.randrange(2))

    return [
        lambda: ("HSETEX", key(), *one_of("NX", "XX", "FNX", "FXX"), *time("KEEPTTL"), *fields(7)),
        lambda: ("HSET", key(), *fields("v")[2:]),
        lambda: ("HPEXPIREAT", key(), source.choice(TIMES), *one_of("NX", "XX", "GT", "LT"),
                 *fields()),
        lambda: ("HGETEX", key(), *time("PERSIST"), *fields()),
        lambda: (source.choice(["HPERSIST", "HGETDEL", "HPEXPIRETIME", "HEXPIRETIME"]), key(),
                 *fields()),
        lambda: ("HINCRBY", key(), f"f{source.randrange(200)}", 1),
        lambda: (source.choice(["HLEN", "HGETALL"]), key()),
        lambda: ("COPY", draw.tagged_key(), draw.tagged_key(), "REPLACE"),
        # No time that has passed: Valkey would store the keys, and count them for a while.
        lambda: ("MSETEX", 2, "{t}y", 1, "{t}z", 2, *one_of("NX", "XX"),
                 *source.choice([(), ("KEEPTTL",), ("PXAT", TIMES[0])])),
    ]
