#!/usr/bin/python3
"""What libraries and mid-sized sites do on Redis works with default settings, at a follower."""
# takes: 6 s
import e2e_path  # noqa: F401
from harness import Dev, Resp, case, contains, encode, equal, expect, main

WAIT_S = 120
dev = Dev(3, options=["--", "--shards", "1", "--request-timeout-ms", "60000"])
nodes = {}


def pipeline(lines):
    """The replies to many commands."""
    client = nodes["follower"]
    replies = []
    for start in range(0, len(lines), 5000):
        part = lines[start:start + 5000]
        client.send(b"".join(encode(*words) for words in part))
        replies += [client.read() for _ in part]
    return replies


def ok(*words):
    return nodes["follower"].ok(*words)


@case("a client that keeps cursors in a double misses nothing")
def cursors():
    dev.start()
    nodes["follower"] = Resp(dev.resp(2), WAIT_S)
    names = [b"m%d" % i for i in range(2000)]
    pairs = [word for name in names for word in (name, 1)]
    pipeline([("MSET", *pairs), ("SADD", "s", *names), ("HSET", "h", *pairs),
              ("ZADD", "z", *pairs[::-1])])
    in_script = ("EVAL", "return redis.call('scan', unpack(ARGV))", 0)
    for words, width in ((("SCAN",), 1), (in_script, 1), (("SSCAN", "s"), 1), (("HSCAN", "h"), 2),
                         (("ZSCAN", "z"), 2)):
        found, cursor = [], None
        while cursor != 0:
            cursor, items = ok(*words, int(cursor or 0), "MATCH", "m*", "COUNT", 40)
            cursor = float(cursor)
            expect(cursor < 2 ** 53, f"{words}: {cursor}")
            found += items[::width]
        equal(sorted(found), sorted(names), words)


@case("a transaction has 70,000 commands and 2,000 watched keys")
def transaction():
    ok("WATCH", *(f"m{i}" for i in range(2000)))
    replies = pipeline([("MULTI",), *[("INCR", "n")] * 70_000, ("EXEC",)])
    equal(replies[-1], list(range(1, 70_001)))
    ok("WATCH", *(f"m{i}" for i in range(2000)))
    ok("SET", "m1999", "changed")
    equal(pipeline([("MULTI",), ("INCR", "n"), ("EXEC",)])[-1], None)


@case("a leaderboard of 200,000 members is weighted and stored")
def leaderboard():
    pipeline([("ZADD", "board", *(word for i in range(start, start + 1000) for word in (i, i)))
              for start in range(0, 200_000, 1000)])
    equal(ok("ZUNIONSTORE", "board", 1, "board", "WEIGHTS", 0.5), 200_000)
    equal(ok("ZSCORE", "board", 199_998), b"99999")
    contains(str(nodes["follower"].command("ZUNION", 30, *["board"] * 30)), "2^28 steps of work")


@case("a value has 5 MB, and BITOP joins a week of bitmaps")
def values():
    equal(ok("SET", "day", b"\1" * 5_000_000), "OK")
    equal(ok("BITOP", "OR", "week", *["day"] * 14), 5_000_000)


@case("XREAD and XREADGROUP without COUNT return all entries")
def streams():
    pipeline([("XADD", "events", "*", "f", "x" * 700)] * 15_000)
    equal(len(ok("XREAD", "STREAMS", "events", 0)[0][1]), 15_000)
    ok("XGROUP", "CREATE", "events", "g", 0)
    for start in (">", "0"):
        equal(len(ok("XREADGROUP", "GROUP", "g", "c", "STREAMS", "events", start)[0][1]), 15_000)


@case("a group gets a backlog beyond one reply in parts, and XREAD is refused", long_only=True)
def backlog():
    pipeline([("XADD", "big", "*", "f", "x" * (1 << 20))] * 70)
    contains(str(nodes["follower"].command("XREAD", "STREAMS", "big", 0)), "TOOBIG")
    ok("XGROUP", "CREATE", "big", "g", 0)
    equal([len(ok("XREADGROUP", "GROUP", "g", "c", "STREAMS", "big", ">")[0][1])
           for _ in range(3)], [29, 29, 12])


if __name__ == "__main__":
    main()
