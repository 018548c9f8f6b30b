"""Keys of every type and encoding, for tests that move them between servers."""
import random

from harness import Error, encode, equal

FAR = 4000000000123
# Integers of every width, and strings at the sizes where an encoding changes.
WORDS = [0, -1, 127, 128, -4096, 4096, 2**15, -2**23, 2**31, -2**63, "007", "", b"\x00\xff",
         *["ab" * (size // 2) + "c" * (size % 2) for size in (63, 64, 126, 4096, 16377, 16379)]]


def values():
    """The commands that build each key, without the key."""
    many = [f"element {i}" for i in range(700)]
    entries = [("XADD", f"{i // 3 * 70000 + 1}-{i % 3}", "name", i, *(("more", "x") * (i % 7 == 0)))
               for i in range(250)]
    return {
        **{f"string {i}": [("SET", word)] for i, word in enumerate(WORDS)},
        "noise": [("SET", random.randbytes(70000))],
        "chunks": [("SETRANGE", 50000, "end")],
        "hyperloglog": [("PFADD", *many)],
        "list": [("RPUSH", *WORDS, *many)],
        "integers": [("SADD", 1, -70000, 2**40)],
        "small set": [("SADD", "a", 1)],
        "set": [("SADD", *WORDS, *many)],
        "small zset": [("ZADD", 1.5, "a", "inf", 7, "-inf", "b", 1e300, "c", 3, "d")],
        "zset": [("ZADD", *[word for name in WORDS + many for word in (random.random(), name)])],
        "small hash": [("HSET", "b", 1, "a", "", 7, "x")],
        "hash": [("HSET", *[word for name in WORDS + many for word in (name, name)])],
        "empty stream": [("XADD", "5-5", "f", "v"), ("XDEL", "5-5")],
        "stream": [*entries, ("XADD", "*", *[word for name in WORDS for word in (name, name)]),
                   ("XDEL", "1-1", "70001-0")],
    }


def fill(server):
    server.ok("FLUSHDB")
    commands = [(name, key, *rest) for key, lines in values().items() for name, *rest in lines]
    commands += [("XGROUP", "CREATE", "stream", "idle", "$"),
                 ("XGROUP", "CREATE", "stream", "g", 0),
                 ("XGROUP", "CREATECONSUMER", "stream", "g", "waiting"),
                 *[("XREADGROUP", "GROUP", "g", name, "COUNT", 70, "STREAMS", "stream", ">")
                   for name in ("first", "second")],
                 ("XCLAIM", "stream", "g", "second", 0, "1-0"), ("XDEL", "stream", "1-2")]
    server.send(b"".join(encode(*words) for words in commands))
    equal([reply for reply in (server.read() for _ in commands) if isinstance(reply, Error)], [])


def without_new_fields(reply):
    """Valkey tells when a consumer was last active, which Redis 7.0 does not; trees differ."""
    if not isinstance(reply, list):
        return reply
    dropped = (b"active-time", b"radix-tree-keys", b"radix-tree-nodes", b"lag")
    return [without_new_fields(item) for before, item in zip([None, *reply], reply)
            if item not in dropped and before not in dropped]


def contents(server, key):
    kind = server.ok("TYPE", key)
    if kind == "stream":
        return without_new_fields(server.ok("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    if kind == "hash":
        pairs = server.ok("HGETALL", key)
        return dict(zip(pairs[::2], pairs[1::2]))
    if kind == "zset":
        pairs = server.ok("ZRANGE", key, 0, -1, "WITHSCORES")
        return list(zip(pairs[::2], map(float, pairs[1::2])))
    if kind == "set":
        return sorted(server.ok("SMEMBERS", key))
    return server.ok("LRANGE", key, 0, -1) if kind == "list" else server.ok("GET", key)


def with_checksum(data):
    """Appends the CRC-64 that ends an RDB file and a DUMP payload."""
    checksum = 0
    for byte in data:
        checksum ^= byte
        for _ in range(8):
            checksum = checksum >> 1 ^ (0x95ac9329ac4bc9b5 if checksum & 1 else 0)
    return data + checksum.to_bytes(8, "little")
