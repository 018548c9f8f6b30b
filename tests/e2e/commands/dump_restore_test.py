#!/usr/bin/python3
"""DUMP and RESTORE move values of every type between Quorate, redis-server and Valkey."""
import e2e_path  # noqa: F401
from harness import STEADY_LEADERS, Dev, Resp, case, contains, equal, main
from helpers.peer_server import start_peer
from helpers.redis_values import FAR, contents, fill, values, with_checksum

dev = Dev(3, options=["--", *STEADY_LEADERS])


def move_all(source, target):
    fill(source)
    target.ok("FLUSHDB")
    for key in values():
        target.ok("RESTORE", key, 0, source.ok("DUMP", key))
        equal(contents(target, key), contents(source, key), key)
    # The checks of a payload walk a stream's nodes forwards only.
    equal(target.ok("XREVRANGE", "stream", "+", "-"), source.ok("XREVRANGE", "stream", "+", "-"))


def payload_of(value, version=10):
    return with_checksum(value + version.to_bytes(2, "little"))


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
