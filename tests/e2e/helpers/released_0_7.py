"""What the fixtures of release 0.7.0 contain beyond released_0_6.py."""
from harness import Resp, equal
from helpers.released import GENERATIONS

DATABASE = 11
KEYSPACE = ("keyspace", "create", "tasks", "--shards", 2, "--rf", 1, "--number", DATABASE)
KEYS_PER_GENERATION = 10


def fill_stream(client, stream):
    """Leaves entry 1 claimed, 2 released by XNACK, 3 and 4 delivered, and 5 new."""
    client.ok("XGROUP", "CREATE", stream, "group", "$", "MKSTREAM")
    for number in range(1, 6):
        client.ok("XADD", stream, number, "field", number)
    client.ok("XREADGROUP", "GROUP", "group", "first", "COUNT", 4, "STREAMS", stream, ">")
    equal(client.ok("XNACK", stream, "group", "FAIL", "IDS", 2, 1, 2), 2)
    client.ok("XREADGROUP", "GROUP", "group", "second", "COUNT", 1, "CLAIM", 3_600_000,
              "STREAMS", stream, ">")


def fill(port, generation):
    tag = f"{{{generation}}}"
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        fill_stream(client, f"{tag}stream")
        client.ok("RESTORE", f"{tag}copy", 0, client.ok("DUMP", f"{tag}stream"))
        client.ok("MSET", f"{tag}a", b"\x0f", f"{tag}b", b"\x3c", f"{tag}gone", "x")
        client.ok("BITOP", "DIFF", f"{tag}diff", f"{tag}a", f"{tag}b")
        client.ok("BITOP", "ONE", f"{tag}one", f"{tag}a", f"{tag}b")
        client.ok("SET", f"{tag}a", "changed", "IFDEQ", client.ok("DIGEST", f"{tag}a"))
        equal(client.ok("DELEX", f"{tag}gone", "IFDNE", "0" * 16), 1)
        client.ok("GEOADD", f"{tag}places", 1, 1, "inside", 9, 9, "outside")
        client.ok("GEOSEARCHSTORE", f"{tag}found", f"{tag}places", "BYPOLYGON", 3, 0, 0, 0, 5, 4, 0)
        client.ok("ZUNIONSTORE", f"{tag}counts", 2, f"{tag}places", f"{tag}found",
                  "AGGREGATE", "COUNT")
        equal(client.ok("SET", f"{tag}b", "unlogged", "NX"), None)
        client.ok("SET", f"{tag}last", "after a write without an entry")


def check(port):
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        for generation in GENERATIONS:
            tag = f"{{{generation}}}"
            for stream in (f"{tag}stream", f"{tag}copy"):
                equal(client.ok("XLEN", stream), 5)
                equal([(entry[0], entry[1], entry[3])
                       for entry in client.ok("XPENDING", stream, "group", "-", "+", 10)],
                      [(b"1-0", b"second", 2), (b"2-0", b"", 1), (b"3-0", b"first", 1),
                       (b"4-0", b"first", 1)], stream)
            equal(client.ok("MGET", *(tag + name for name in ("a", "b", "diff", "one", "gone"))),
                  [b"changed", b"\x3c", b"\x03", b"\x33", None])
            equal(client.ok("ZRANGE", f"{tag}counts", 0, -1, "WITHSCORES"),
                  [b"outside", b"1", b"inside", b"2"])
        equal(client.ok("DBSIZE"), KEYS_PER_GENERATION * len(GENERATIONS))
