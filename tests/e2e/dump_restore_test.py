#!/usr/bin/python3
"""DUMP and RESTORE move values of every type between Quorate, redis-server and Valkey."""
import random

from harness import STEADY_LEADERS, Dev, Error, Resp, case, contains, encode, equal, main
from peer_server import start_peer

dev = Dev(3, options=["--", *STEADY_LEADERS])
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


def move_all(source, target):
    fill(source)
    target.ok("FLUSHDB")
    for key in values():
        target.ok("RESTORE", key, 0, source.ok("DUMP", key))
        equal(contents(target, key), contents(source, key), key)
    # The checks of a payload walk a stream's nodes forwards only.
    equal(target.ok("XREVRANGE", "stream", "+", "-"), source.ok("XREVRANGE", "stream", "+", "-"))


def payload_of(value, version=10):
    data, checksum = value + version.to_bytes(2, "little"), 0
    for byte in data:
        checksum ^= byte
        for _ in range(8):
            checksum = checksum >> 1 ^ (0x95ac9329ac4bc9b5 if checksum & 1 else 0)
    return data + checksum.to_bytes(8, "little")


@case("values move from redis-server to Quorate and back")
def with_redis():
    dev.start()
    with start_peer("redis-server") as redis, Resp(dev.resp(2)) as quorate:
        move_all(redis, quorate)
        move_all(quorate, redis)
        # Later servers encode an element of this size differently, and refuse Redis 7.0's form.
        redis.ok("XADD", "odd", "1-1", "f", "x" * 16378)
        quorate.ok("RESTORE", "odd", 0, redis.ok("DUMP", "odd"))
        redis.ok("RESTORE", "odd", 0, quorate.ok("DUMP", "odd"), "REPLACE")


@case("values move from Valkey to Quorate and back, and fields keep their expiry times")
def with_valkey():
    with start_peer("valkey-server") as valkey, Resp(dev.resp(3)) as quorate:
        move_all(valkey, quorate)
        move_all(quorate, valkey)
        valkey.ok("HPEXPIREAT", "small hash", FAR, "FIELDS", 1, "a")
        quorate.ok("RESTORE", "first", FAR + 1, valkey.ok("DUMP", "small hash"), "ABSTTL")
        quorate.ok("RESTORE", "second", 0, quorate.ok("DUMP", "first"))
        for key, own_time in (("first", FAR + 1), ("second", -1)):
            equal(quorate.ok("HPEXPIRETIME", key, "FIELDS", 2, "a", "b"), [FAR, -1])
            equal(quorate.ok("PEXPIRETIME", key), own_time)


@case("a payload with a sound checksum and unsound contents is refused, and the key stays")
def unsound():
    no_entries = b"\x13\x00\x00\x01\x01\x00\x00\x00\x00\x00"
    group = b"\x01g\x00\x00\x00"
    pending = b"\x01" + bytes(15) + b"\x01" + bytes(8) + b"\x01"
    with Resp(dev.resp(1)) as quorate:
        quorate.ok("RESTORE", "sound", 0, payload_of(no_entries + b"\x01" + group + bytes(2)))
        quorate.ok("SET", "kept", "v")
        for value, error in ((b"\x01\x00", "Bad data format"),
                             (b"\x01\x02\x01a", "Bad data format"),
                             (b"\x00\x01ab", "Bad data format"),
                             (b"\x02\x02\x01a\x01a", "Bad data format"),
                             (b"\x04\x02\x01a\x01b\x01a\x01c", "Bad data format"),
                             (b"\x03\x01\x01a\xfd", "Bad data format"),
                             (no_entries + b"\x02" + 2 * (group + bytes(2)), "Bad data format"),
                             (no_entries + b"\x01" + group + pending + b"\x00", "Bad data format"),
                             (b"\x07\x00", "RDB type 7"),
                             (b"\x00\x80\x7f\xff\xff\xff", "TOOBIG")):
            contains(str(quorate.command("RESTORE", "kept", 0, payload_of(value), "REPLACE")),
                     error, repr(value))
        equal(quorate.ok("GET", "kept"), b"v")


if __name__ == "__main__":
    main()
