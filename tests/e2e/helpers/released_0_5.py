"""What the fixtures of release 0.5.0 contain beyond released_0_4.py."""
from harness import Resp, equal
from helpers.released import GENERATIONS

DATABASE = 8
KEYSPACE = ("keyspace", "create", "events", "--shards", 2, "--rf", 1, "--number", DATABASE)
LAST_BIT = 2**32 - 1


def fill(port, generation):
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        for offset in (7, 2**27, LAST_BIT):
            client.ok("SETBIT", f"{generation}:bits", offset, 1)
        stream = f"{generation}:stream"
        client.ok("XGROUP", "CREATE", stream, "group", "$", "MKSTREAM")
        for number in range(1, 8):
            client.ok("XADD", stream, number, "field", number)
        client.ok("XREADGROUP", "GROUP", "group", "worker", "COUNT", 6, "STREAMS", stream, ">")
        equal(client.ok("XACKDEL", stream, "group", "ACKED", "IDS", 1, 1), [1])
        equal(client.ok("XDELEX", stream, "KEEPREF", "IDS", 1, 2), [1])
        equal(client.ok("XDELEX", stream, "DELREF", "IDS", 1, 3), [1])
        client.ok("XACK", stream, "group", 4)
        equal(client.ok("XTRIM", stream, "MAXLEN", 0, "ACKED"), 1)


def check(port):
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        for generation in GENERATIONS:
            bits = f"{generation}:bits"
            equal(client.ok("STRLEN", bits), LAST_BIT // 8 + 1)
            equal([client.ok("GETBIT", bits, offset) for offset in (6, 7, 2**27, LAST_BIT)],
                  [0, 1, 1, 1])
            stream = f"{generation}:stream"
            equal([entry[0] for entry in client.ok("XRANGE", stream, "-", "+")],
                  [b"5-0", b"6-0", b"7-0"])
            equal([entry[0] for entry in client.ok("XPENDING", stream, "group", "-", "+", 10)],
                  [b"2-0", b"5-0", b"6-0"])
        equal(client.ok("DBSIZE"), 2 * len(GENERATIONS))
