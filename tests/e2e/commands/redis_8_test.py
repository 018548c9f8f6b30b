#!/usr/bin/python3
# takes: 15 s
"""The commands and options that Redis 8 and Valkey 9 added to our types: compared with those
servers, followed by the importer, and copied by the other tools."""
import random

import e2e_path  # noqa: F401
from harness import LONG, Error, Resp, case, contains, encode, equal, expect, main
from helpers.differential import lines
from helpers.following import LIMIT_S, Importer, Redis, database, expect_same
from helpers.migration_tools import events_until_deletion, new_cluster, send, subscribe
from helpers.redis_sources import REDIS_8

VALKEY = "valkey-server"
ROUNDS = 30 if LONG else 3
LONG_IDLE_MS = 10 ** 11  # Only released entries have been idle for so long.
STREAM = "; ".join(f"XADD s {number} f v" for number in range(1, 9)) + "; XGROUP CREATE s g 0"
HELLO = "9555e8555c62dcfd"
TRIANGLE = "3 0 0 0 5 4 0"

FIXED = f"""
    SET a hello; DIGEST a; DIGEST none; RPUSH l x; DIGEST l; SET l x IFDEQ {HELLO}
    SET a x IFDNE {HELLO}; SET a x IFDEQ 12; SET a hello IFDEQ {HELLO.upper()} GET EX 100
    SET a x IFDEQ {'z' * 16}; SET none x IFDEQ 12; SET b x IFDNE 12 GET; SET a x IFDEQ
    SET a x IFNE y IFDEQ {HELLO}; SET a x NX IFDNE {HELLO}; SET a x IFEQ y IFNE y; SET c x NX NX
    SET c y IFEQ z IFEQ x; DELEX a IFDEQ 12; DELEX none IFDNE 12; DELEX a IFDNE {HELLO}
    DELEX a IFDEQ {HELLO}; DELEX b IFDNE {HELLO}; MGET a b c; DELEX l IFEQ x
    SETRANGE long 40000 x; APPEND long y; DIGEST long; SETBIT huge 200000000 1; DIGEST huge
    BITOP DIFF d c; BITOP DIFF1 d c; BITOP ANDOR d c; BITOP ONE d c; BITOP DIFF d c l
    BITOP DIFF c none none; EXISTS c; BITOP TWO d c
    ZADD z 1 a inf b 0 c; SADD t a d; ZUNION 2 z t AGGREGATE COUNT WITHSCORES
    ZINTER 3 z z t WEIGHTS 2 -3 0.5 AGGREGATE count WITHSCORES; ZDIFF 1 z AGGREGATE COUNT
    ZUNIONSTORE y 2 z t WEIGHTS inf -inf AGGREGATE COUNT; ZRANGE y 0 -1 WITHSCORES
    ZINTERSTORE y 2 z t AGGREGATE COUNT; ZRANGE y 0 -1 WITHSCORES
    {STREAM}; XREADGROUP GROUP g c COUNT 4 STREAMS s >; XNACK s g SILENT IDS 3 3 3 9
    XNACK s g fatal IDS 1 1; XNACK s g FAIL FORCE IDS 2 6 9; XNACK s g FATAL IDS 1 2 RETRYCOUNT 7
    XPENDING s g; XPENDING s g IDLE {LONG_IDLE_MS ** 2 // 10 ** 4} - + 9; XINFO GROUPS s
    XCLAIM s g d {2 ** 62} 1 4; XAUTOCLAIM s g d {2 ** 62} 0 COUNT 1; XPENDING s g - + 9
    XREADGROUP GROUP g e CLAIM {LONG_IDLE_MS} COUNT 3 STREAMS s >
    XREADGROUP GROUP g e CLAIM 0 STREAMS s 0; XREADGROUP GROUP g e CLAIM -1 STREAMS s >
    XREADGROUP GROUP g e CLAIM x STREAMS s >; XREAD CLAIM 1 STREAMS s 0
    XNACK s g LATER IDS 1 1; XNACK s g FAIL IDS 0 1; XNACK s g FAIL IDS 2 1; XNACK s g FAIL IDS 1 x
    XNACK s g FAIL IDS 1 1 2; XNACK s g FAIL FORCE FORCE FORCE; XNACK s g FAIL IDS 1 1 RETRYCOUNT
    XNACK s g FAIL IDS 1 1 RETRYCOUNT -1; XNACK s g FAIL IDS 1 1 RETRYCOUNT x; XNACK s g FAIL IDS 1
    XNACK s none FAIL IDS 1 1; XNACK none g FAIL IDS 1 1; XNACK l g FAIL IDS 1 1
"""
FIXED_POLYGONS = f"""
    GEOADD g 1 1 a 2 2 b 3 3 BYPOLYGON; GEOSEARCH g BYPOLYGON {TRIANGLE} WITHDIST WITHHASH
    GEOSEARCH g FROMMEMBER BYPOLYGON BYRADIUS 1 m; GEOSEARCH none BYPOLYGON {TRIANGLE}
    GEOSEARCH g BYPOLYGON 2 0 0 0 5 4 0; GEOSEARCH g BYPOLYGON 4 0 0 0 5 4 0
    GEOSEARCH g BYPOLYGON x 0 0 0 5 4 0; GEOSEARCH g BYPOLYGON 3 0 0 0 95 4 0
    GEOSEARCH g BYPOLYGON {TRIANGLE} FROMLONLAT 1 1; GEOSEARCH g FROMMEMBER a BYPOLYGON {TRIANGLE}
    GEOSEARCH g BYBOX 1 1 m BYPOLYGON {TRIANGLE}; GEOSEARCH g BYPOLYGON {TRIANGLE} BYRADIUS 1 m
    GEOSEARCH g BYPOLYGON 3 1 1 1 1 1 1 BYPOLYGON {TRIANGLE}; GEOSEARCH g BYPOLYGON 3 1 1 1 1 1 1
    GEOSEARCHSTORE d g BYPOLYGON {TRIANGLE} COUNT 1; ZRANGE d 0 -1 WITHSCORES
"""
# Writes that the two servers have added, each in the forms that they replicate differently.
WRITES = f"""
    SET a hello; SET a hello IFEQ hello; SET b x; MSETEX 2 m 1 n 2 NX EX 900; MSETEX 1 m 2 KEEPTTL
    HSETEX h FNX EX 900 FIELDS 3 a 1 b 2 c 3; HGETEX h PERSIST FIELDS 1 a; HGETDEL h FIELDS 1 c
    HGETEX h EX 800 FIELDS 1 a; HINCRBYFLOAT h a 0.5; HINCRBY h b 1; HSETEX h PXAT 1 FIELDS 1 z 1
    {STREAM}; XREADGROUP GROUP g c COUNT 6 STREAMS s >; ZADD z 1 a 2 b; GEOADD g 1 1 a 2 2 b 9 9 c
"""
WRITES_OF = {
    REDIS_8: f"""
        SET a y IFDEQ {HELLO}; SET c x IFDNE short; SET c y IFEQ z IFEQ x; SET d x NX NX; DELEX d
        SET d hello; DELEX d IFDEQ {HELLO}; INCREX i BYINT 5 EX 900; INCREX i BYFLOAT 0.5
        BITOP DIFF b1 a b; BITOP DIFF1 b2 a b; BITOP ANDOR b3 a b; BITOP ONE b4 a b c
        ZUNIONSTORE z1 2 z g AGGREGATE COUNT; ZINTERSTORE z2 2 z g WEIGHTS 2 3 AGGREGATE COUNT
        XNACK s g FAIL IDS 3 3 1 2; XNACK s g FATAL IDS 1 7 FORCE; XACKDEL s g IDS 1 4
        XREADGROUP GROUP g d COUNT 1 CLAIM {LONG_IDLE_MS} STREAMS s >; XDELEX s DELREF IDS 1 5
        XCFGSET s IDMP-DURATION 50; XADD s IDMP p i * f v; XIDMPRECORD s p j 8-0
        XADD s IDMP p i * f v; XADD s IDMPAUTO p * f v; XADD s IDMPAUTO p MAXLEN ~ 0 * f v""",
    VALKEY: f"""
        DELIFEQ b x; HSETEX k NX FIELDS 1 a 1; GEOSEARCHSTORE g1 g BYPOLYGON {TRIANGLE} COUNT 1"""}
GROUPS = b"string bitmap hash list set sorted-set geo hyperloglog stream generic".split()
NOT_REPLAYED = {"migrate", "restore-asking", "pfdebug"}  # They move or debug keys.


def plain(reply, words):
    """Returns the reply with each idle time replaced by whether its entry was released."""
    if isinstance(reply, Error):
        return str(reply)
    if words[0] == "XPENDING" and len(words) > 3:
        return [[*entry[:2], entry[2] < 0, entry[3]] for entry in reply]
    if words[0] == "XREADGROUP" and reply is not None:
        entries = reply[b"s"] if isinstance(reply, dict) else reply[0][1]
        return [[*entry[:2], *(idle > LONG_IDLE_MS for idle in entry[2:3]), *entry[3:]]
                for entry in entries]
    return reply


def replies_to(port, commands):
    with Resp(port, LIMIT_S) as client:
        client.send(b"".join(encode(*words) for words in commands))
        return [plain(client.read(), words) for words in commands]


def expect_same_replies(peer, cluster, commands, protocol=2):
    commands = [("HELLO", protocol), ("FLUSHDB",), *commands]
    pairs = zip(replies_to(cluster.resp(1), commands), replies_to(peer.port, commands))
    for words, (ours, theirs) in list(zip(commands, pairs))[1:]:
        equal(ours, theirs, " ".join(map(str, words))[:200])


@case("fixed commands and their errors get the replies of Redis 8 and Valkey 9, also in RESP3")
def fixed():
    with new_cluster() as cluster:
        for program, text in (REDIS_8, FIXED), (VALKEY, FIXED_POLYGONS):
            with Redis(program=program) as peer:
                for protocol in 2, 3:
                    expect_same_replies(peer, cluster, lines(text), protocol)


def random_bit_operations(bit_count):
    """Sources of several lengths, whose bits lie close enough together to overlap."""
    places = [random.randrange(bit_count) for _ in range(6)]
    for key in "abcd":
        for place in random.sample(places, random.randint(1, 4)):
            yield "BITFIELD", key, "SET", "u62", place, random.getrandbits(62)
    for operator in "DIFF", "DIFF1", "ANDOR", "ONE", "AND", "XOR":
        target = random.choice("att")
        yield "BITOP", operator, target, *random.choices("abcdn", k=random.randint(2, 4))
        yield "DIGEST", target


@case("BITOP gives the results of Redis 8, in one row and in chunks")
def bit_operations():
    with Redis(program=REDIS_8) as peer, new_cluster() as cluster:
        for bit_count in [100, 300, 10 ** 6] * 3 * ROUNDS + [3 * 10 ** 8] * ROUNDS:
            expect_same_replies(peer, cluster, list(random_bit_operations(bit_count)))


def random_searches():
    size = random.choice([0.001, 0.1, 3, 20])
    middle = random.uniform(-150, 150), random.uniform(-55, 55)

    def points(count):
        return [[f"{at + random.uniform(-size, size):.7f}" for at in middle] for _ in range(count)]
    for number, point in enumerate(points(100)):
        yield "GEOADD", "g", *point, number
    for _ in range(10):
        vertices = points(random.randint(3, 9))
        polygon = "BYPOLYGON", len(vertices), *sum(vertices, [])
        # The cells of a large shape reach the map's edges, where unsorted results differ.
        unsorted = [[], ["COUNT", 3, "ANY"]] if size < 20 else []
        yield "GEOSEARCH", "g", *polygon, *random.choice([["DESC"], *unsorted])
        yield "GEOSEARCHSTORE", "t", "g", *polygon, "COUNT", 5
        yield "ZRANGE", "t", 0, -1, "WITHSCORES"


@case("random polygons find the members that Valkey finds, in its order")
def polygons():
    with Redis(program=VALKEY) as peer, new_cluster() as cluster:
        for _ in range(10 * ROUNDS):
            expect_same_replies(peer, cluster, list(random_searches()))


def random_releases(count):
    top = 8
    yield from lines(f"{STREAM}; XGROUP CREATE s h 0")
    for top in range(top + 1, top + count):
        group, consumer = random.choice("ggh"), random.choice("cde")
        ids = [random.randint(max(top - 25, 1), top) for _ in range(random.randint(1, 5))]
        read = "XREADGROUP", "GROUP", group, consumer, "COUNT", random.randint(1, 4)
        yield "XADD", "s", top, "f", "v" * 200
        yield random.choice([
            *[("XNACK", "s", group, mode, "IDS", len(ids), *ids, *random.choice([[], ["FORCE"]]))
              for mode in ("SILENT", "FAIL", "FATAL")],
            *[(*read, *options, "STREAMS", "s", ">") for options in
              ([], ["CLAIM", LONG_IDLE_MS], ["CLAIM", LONG_IDLE_MS, "NOACK"])],
            ("XCLAIM", "s", group, consumer, LONG_IDLE_MS, *ids), ("XACK", "s", group, *ids[:2]),
            ("XDEL", "s", ids[0]), ("XGROUP", "DELCONSUMER", "s", group, consumer),
            ("XACKDEL", "s", group, "DELREF", "IDS", 1, ids[0])])
        yield "XPENDING", "s", group, "-", "+", 1000
        yield "XPENDING", "s", group
    yield "DEL", "s"


@case("random releases and claims get the replies and events of Redis 8")
def releases():
    with Redis(program=REDIS_8) as peer, new_cluster() as cluster, \
            subscribe(peer.port) as theirs, subscribe(cluster.resp(1)) as ours:
        for _ in range(2 * ROUNDS):
            expect_same_replies(peer, cluster, list(random_releases(200)))
            equal(events_until_deletion(ours), events_until_deletion(theirs))


def write_commands(port):
    with Resp(port, LIMIT_S) as server:
        server.ok("HELLO", 3)
        groups = {name: docs[b"group"] for name, docs in server.ok("COMMAND", "DOCS").items()}
        return {row[0].decode() for row in server.ok("COMMAND")
                if "write" in row[2] and groups[row[0]].replace(b"dset", b"d-set") in GROUPS}


@case("the importer follows every write that these servers have added to our types")
def following():
    for program, text in WRITES_OF.items():
        commands = lines(WRITES + text)
        with Redis(program=program) as source, new_cluster() as cluster, \
                Importer(source.address, cluster) as importer:
            missing = write_commands(source.port) - write_commands(cluster.resp(1)) - NOT_REPLAYED
            equal(missing - {words[0].lower() for words in commands}, set(), "without a recipe")
            for words in commands:
                source.ok(*words)
            importer.catch_up(source)
            expect_same(database(source.port), database(cluster.resp(1)))
            importer.verify()


@case("the last of a repeated expiry option counts, for a client and for the importer")
def repeated_options():
    strings = ["SET k{} v {}", "GETEX k{} {}", "MSETEX 2 EX 1 k{} PX {}"]
    hashes = ["HSETEX h{} {} FIELDS 2 EX 1 PX 2", "HGETEX h{} {} FIELDS 1 EX"]
    options = ["EX 100 EX 900", "PX x PX 100000 PX 900000", "EX 100 XX EX 900 XX", "EX 1 PX 1",
               "EXAT 4000000000 EXAT 4000000001", "PXAT 4000000000000 PXAT 4000000000001"]
    for program, forms in (REDIS_8, strings), (VALKEY, strings + hashes):
        commands = [form.format(*pair).split() for form in forms for pair in enumerate(options)]
        with Redis(program=program) as source, new_cluster() as cluster:
            expect_same_replies(source, cluster, commands)
        with Redis(program=program) as source, new_cluster() as cluster, \
                Importer(source.address, cluster) as importer:
            importer.catch_up(source)
            for form in forms:
                replies_to(source.port, [form.format(*pair).split() for pair in enumerate(options)])
                importer.catch_up(source)
                expect_same(database(source.port), database(cluster.resp(1)), form)
                times = lines("; ".join(f"HPEXPIRETIME h{i} FIELDS 2 EX PX" for i in range(6)))
                equal(replies_to(cluster.resp(1), times), replies_to(source.port, times), form)


@case("released entries stay released through an import and through DUMP and RESTORE")
def copies():
    reads = lines("XPENDING s g; XPENDING s g - + 9; XINFO GROUPS s")
    filler = [("XADD", "s", "*", "f", "v" * 1000)] * 2000  # The importer then reads in pages.
    with Redis(program=REDIS_8) as source:
        replies_to(source.port, lines(f"{STREAM}; XREADGROUP GROUP g c COUNT 3 STREAMS s >;"
                                      "XNACK s g SILENT IDS 2 3 1"))
        for more in [], filler:
            replies_to(source.port, more)
            wanted = replies_to(source.port, reads)
            with new_cluster() as cluster, Resp(cluster.resp(1)) as server:
                Importer(source.address, cluster).run()
                equal(replies_to(cluster.resp(1), reads), wanted)
                source.ok("RESTORE", "back", 0, server.ok("DUMP", "s"), "REPLACE")
                equal(source.ok("XCLAIM", "back", "g", "d", LONG_IDLE_MS, 1, 2, 3, "JUSTID"),
                      [b"1-0", b"3-0"])
                server.ok("RESTORE", "s", 0, source.ok("DUMP", "s"), "REPLACE")
                equal(replies_to(cluster.resp(1), reads), wanted)
        with new_cluster() as cluster, Importer(source.address, cluster) as importer:
            equal(replies_to(cluster.resp(1), reads), wanted)
            importer.verify()


@case("a comparison of digests needs the right to read, and XNACK only that to write")
def rights():
    with new_cluster() as cluster:
        port = cluster.resp(1)
        send(port, f"{STREAM}; ACL SETUSER u on >secret %W~s %W~w %R~r +@stream +@string")
        replies = send(port, f"AUTH u secret; XNACK s g FAIL IDS 1 1 FORCE; DIGEST r; DIGEST w;"
                             f"SET w x IFDEQ {HELLO}; SET w x IFDNE {HELLO};"
                             "XNACK r g FAIL IDS 1 1")
        equal(replies[:3], ["OK", 1, None])
        expect(len(replies) == 7)
        for reply in replies[3:]:
            contains(str(reply), "NOPERM")


if __name__ == "__main__":
    main()
