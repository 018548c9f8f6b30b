#!/usr/bin/python3
"""Q.WATCH: changes are seen once, in order, from any node, also when a client was away."""
# time limit: 120 s
import os
import signal
import threading
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Dev, Error, Resp, case, contains, encode, equal, expect, main, run,
                     wait_until)

dev = Dev(3)
SEEN = {}


def follow(connection, position, prefix="", wait=0, count=1000):
    """All there is from a position on: (position, changes, missed)."""
    options = ["WAIT", str(wait)] if wait else []
    position, changes, missed = connection.ok("Q.WATCH", prefix, "FROM", position, "COUNT",
                                              str(count), *options)
    return position, [(key, what) for key, what, version in changes], missed


@case("a watch begins now, and shows what was done to keys that begin with a prefix")
def begin():
    dev.start()
    with Resp(dev.resp(1)) as connection:
        connection.ok("SET", "user:before", "x")
        position, changes, missed = connection.ok("Q.WATCH", "user:")
        equal((changes, missed), ([], 0))
        connection.ok("SET", "user:1", "a")
        connection.ok("SET", "other", "a")
        connection.ok("HSET", "user:2", "f", "v")
        connection.ok("SET", "user:1", "b", "NX")  # Changes nothing.
        connection.ok("DEL", "user:1", "user:none")
        connection.ok("RPUSH", "user:list", "a")
        connection.ok("LPOP", "user:list")
        position, changes, missed = follow(connection, position, "user:")
        # In order for each key; keys of several shards in any.
        equal(sorted(changes), sorted([(b"user:1", b"set"), (b"user:2", b"hset"),
                                       (b"user:1", b"del"), (b"user:list", b"rpush"),
                                       (b"user:list", b"del")]))
        expect(changes.index((b"user:1", b"set")) < changes.index((b"user:1", b"del")))
        equal(missed, 0)
        equal(follow(connection, position, "user:")[1], [])


@case("whoever waits is told at once, through any node, and in vain when nothing happens")
def wait():
    with Resp(dev.resp(2)) as watcher, Resp(dev.resp(3)) as writer:
        position = watcher.ok("Q.WATCH", "w")[0]
        begun = time.monotonic()
        equal(follow(watcher, position, "w", wait=600)[1], [])
        expect(time.monotonic() - begun > 0.5)
        for i in range(20):
            timer = threading.Timer(0.02, lambda: writer.ok("SET", f"w{i}", "x"))
            timer.start()
            position, changes, _ = follow(watcher, position, "w", wait=20000)
            timer.join()
            equal(changes, [(b"w%d" % i, b"set")])


@case("a key whose time has come is told of, too; a transaction once for each key")
def others():
    with Resp(dev.resp(1)) as connection:
        position = connection.ok("Q.WATCH", "t")[0]
        connection.ok("SET", "t:short", "x", "PX", "50")
        changes = []
        while (b"t:short", b"expired") not in changes:
            position, more, _ = follow(connection, position, "t", wait=5000)
            expect(more, "nothing within 5 s")
            changes += more
        equal(changes, [(b"t:short", b"set"), (b"t:short", b"expired")])
        connection.ok("MULTI")
        connection.ok("SET", "{t}a", "1")
        connection.ok("INCR", "{t}a")
        connection.ok("SET", "{t}b", "1")
        connection.ok("EXEC")
        connection.ok("RENAME", "{t}a", "{t}c")
        position, changes, _ = follow(connection, position, "{t}")
        equal(sorted(changes), [(b"{t}a", b"incrby"), (b"{t}a", b"rename_from"), (b"{t}b", b"set"),
                                (b"{t}c", b"rename_to")])


@case("pages of one change show the same as one page of all")
def pages():
    with Resp(dev.resp(3)) as connection:
        begin_at = connection.ok("Q.WATCH", "p")[0]
        connection.ok("MSET", *[word for i in range(300) for word in (f"p{i}", "x")])
        for i in range(100):
            connection.ok("APPEND", f"p{i % 7}", "y")
        whole, position = [], begin_at
        while True:
            position, changes, missed = follow(connection, position, "p", count=10000)
            equal(missed, 0)
            if not changes:
                break
            whole += changes
        equal(len(whole), 400)
        single, position = [], begin_at
        while True:
            position, changes, _ = follow(connection, position, "p", count=1)
            if not changes:
                break
            single += changes
        equal(sorted(single), sorted(whole))


@case("SCAN and a watch together miss nothing while others write")
def cache():
    stop = threading.Event()

    def write():
        with Resp(dev.resp(1)) as writer:
            i = 0
            while not stop.is_set():
                i += 1
                writer.ok("SET", f"c{i % 50}", str(i))
                if i % 9 == 0:
                    writer.ok("DEL", f"c{i % 50}")
    thread = threading.Thread(target=write)
    thread.start()
    try:
        with Resp(dev.resp(2)) as connection:
            copy = {}

            def read(keys):
                for key in keys:
                    value = connection.ok("GET", key)
                    if value is None:
                        copy.pop(key, None)
                    else:
                        copy[key] = value
            position = connection.ok("Q.WATCH", "c")[0]
            read(connection.ok("KEYS", "c*"))
            for _ in range(50):
                position, changes, missed = follow(connection, position, "c", wait=1000)
                equal(missed, 0)
                read({key for key, _ in changes})
            stop.set()
            thread.join()
            final = {key: connection.ok("GET", key) for key in connection.ok("KEYS", "c*")}

            def has_caught_up():  # The replica that tells of changes may be a moment behind.
                read({key for key, _ in follow(connection, position, "c", count=10000)[1]})
                return copy == final
            wait_until(has_caught_up, 10, "the copy is what the store has")
    finally:
        stop.set()


@case("a client that was away goes on where it was, at another node, after a leader has died")
def away():
    with Resp(dev.resp(1)) as connection:
        position = connection.ok("Q.WATCH", "a")[0]
    with Resp(dev.resp(2)) as connection:
        for i in range(50):
            connection.ok("SET", f"a{i}", "x")
        os.kill(dev.pid_of(1), signal.SIGKILL)  # It comes back by itself.
        for i in range(50, 100):
            wait_until(lambda i=i: connection.command("SET", f"a{i}", "x") == "OK", 20, "a write")
    with Resp(dev.resp(3)) as connection:
        seen = set()
        while len(seen) < 100:
            position, changes, missed = follow(connection, position, "a", wait=5000)
            equal(missed, 0)
            expect(changes, f"only {len(seen)}")
            seen |= {key for key, _ in changes}
    wait_until(lambda: dev.is_ready(1), 20, "the killed node is back for the cases below")


@case("a position that means nothing is refused, and one that is too old says so")
def positions():
    with Resp(dev.resp(2)) as connection:
        position = connection.ok("Q.WATCH", "")[0].decode()
        cluster, places = position.split("/")
        for bad in ("x", "deadbeef/" + places, cluster + "/", cluster + "/x:1", position + "x",
                    cluster + "/1:0", "/", f"{cluster[:8]}.1/{places}", f"{cluster}.1/{places}"):
            contains(str(connection.command("Q.WATCH", "", "FROM", bad)), "no position")
        old = cluster + "/" + ",".join(place.split(":")[0] + ":1" for place in places.split(","))
        after, changes, missed = connection.ok("Q.WATCH", "none", "FROM", old)
        expect(missed in (0, 1))
        equal(connection.ok("Q.WATCH", "none", "FROM", after)[2], 0)
        # Some of its shards are none of the keyspace's.
        equal(connection.ok("Q.WATCH", "none", "FROM", position + ",4000000:7")[2], 1)
        for words in (("COUNT", "0"), ("COUNT", "x"), ("WAIT", "-1"), ("BOGUS", "1"), ("FROM",)):
            expect(isinstance(connection.command("Q.WATCH", "", *words), Error), words)


def quorate(*words):
    code, _, err = run([QUORATE, *words, "--url", f"redis://127.0.0.1:{dev.resp(1)}"], limit_s=100)
    equal(code, 0, err)


@case("a watcher that waits is told of a change in a shard that was added meanwhile")
def added_shard():
    quorate("keyspace", "create", "growing", "--shards", "1")
    with Resp(dev.resp(1)) as watcher, Resp(dev.resp(1)) as writer:
        watcher.ok("SELECT", "growing")
        writer.ok("SELECT", "growing")
        watcher.send(encode("Q.WATCH", "a", "FROM", watcher.ok("Q.WATCH", "a")[0], "WAIT", 300000))
        quorate("reshard", "growing", "--shards", "2")
        writer.ok("SET", "a", "v")  # Slot 15495, in the new shard.
        _, changes, missed = watcher.read()
        equal(([change[0] for change in changes], missed), ([b"a"], 0))
    quorate("keyspace", "drop", "growing", "--force")


@case("changes in a shard that came and went between two reads are reported as missed")
def passing_shard():
    quorate("keyspace", "create", "passing", "--shards", "1")
    with Resp(dev.resp(1)) as connection:
        other = connection.ok("Q.WATCH", "none")[0]
        connection.ok("SELECT", "passing")
        position = connection.ok("Q.WATCH", "")[0]
        quorate("reshard", "passing", "--shards", "2")
        for number in range(20):
            connection.ok("SET", f"k{number}", "v")
        quorate("reshard", "passing", "--shards", "1")
        position, _, missed = connection.ok("Q.WATCH", "", "FROM", position)
        equal(missed, 1)
        equal(connection.ok("Q.WATCH", "", "FROM", position)[2], 0)
        connection.ok("SELECT", 0)
        equal(connection.ok("Q.WATCH", "none", "FROM", other)[2], 0)
    quorate("keyspace", "drop", "passing", "--force")


def message(connection, *wanted):
    """Reads up to that message: a node that comes back tells of what was before, too."""
    while list(wanted) != connection.read():
        pass


@case("subscribers get Redis' notifications, from any node, in RESP2 and RESP3")
def subscribe():
    with Resp(dev.resp(1)) as old, Resp(dev.resp(2)) as new, Resp(dev.resp(3)) as writer:
        equal(old.ok("SUBSCRIBE", "__keyspace@0__:s1", "__keyevent@0__:del"),
              [b"subscribe", b"__keyspace@0__:s1", 1])
        equal(old.read(), [b"subscribe", b"__keyevent@0__:del", 2])
        contains(str(old.command("GET", "x")), "only (P|S)SUBSCRIBE")
        equal(old.ok("PING"), [b"pong", b""])
        new.command("HELLO", "3")
        equal(new.ok("PSUBSCRIBE", "__key*__:s[12]"), [b"psubscribe", b"__key*__:s[12]", 1])
        writer.ok("SET", "s1", "x")
        message(old, b"message", b"__keyspace@0__:s1", b"set")
        message(new, b"pmessage", b"__key*__:s[12]", b"__keyspace@0__:s1", b"set")
        equal(new.ok("GET", "s1"), b"x")
        writer.ok("SET", "s3", "x")
        writer.ok("DEL", "s3")
        message(old, b"message", b"__keyevent@0__:del", b"s3")
        equal(old.ok("UNSUBSCRIBE", "__keyevent@0__:del")[2], 1)
        equal(old.ok("UNSUBSCRIBE"), [b"unsubscribe", b"__keyspace@0__:s1", 0])
        equal(old.ok("GET", "s3"), None)
        equal(old.ok("PUNSUBSCRIBE"), [b"punsubscribe", None, 0])
        equal(old.ok("SUBSCRIBE", "news"), [b"subscribe", b"news", 1])


@case("a subscriber that does not read costs no memory, and goes on or is told")
def slow_subscriber():
    with Resp(dev.resp(1)) as slow, Resp(dev.resp(1)) as writer:
        slow.ok("PSUBSCRIBE", "__keyspace@0__:*")
        for first in range(0, 60000, 500):
            writer.ok("MSET", *[word for i in range(first, first + 500) for word in (f"m{i}", "x")])
        line = next(line for line in writer.ok("CLIENT", "LIST").decode().splitlines()
                    if "cmd=psubscribe" in line)
        waiting = int(line.split("obl=")[1].split()[0])
        expect(waiting < 100000, line)
        seen = set()
        while len(seen) < 60000:
            message = slow.read()
            expect(isinstance(message, list), message)
            seen.add(message[2])


@case("WAIT says on how many other replicas writes are")
def replicas():
    with Resp(dev.resp(2)) as connection:
        expect(connection.ok("WAIT", "1", "0") >= 1)  # It has written nothing: others have.
        connection.ok("SET", "w1", "x")
        expect(connection.ok("WAIT", "1", "0") in (1, 2))
        connection.ok("MSET", *[word for i in range(50) for word in (f"w{i}", "x")])
        equal(connection.ok("WAIT", "2", "10000"), 2)
        equal(connection.ok("WAIT", "2", "10000"), 2)
        connection.ok("SET", "w1", "x")
        equal(connection.ok("WAITAOF", "1", "2", "10000"), [1, 2])
        os.kill(dev.pid_of(3), signal.SIGSTOP)
        try:
            for i in range(20):
                wait_until(lambda i=i: connection.command("SET", f"w{i}", "x") == "OK", 20, "write")
            begun = time.monotonic()
            equal(connection.ok("WAIT", "2", "300"), 1)
            expect(time.monotonic() - begun > 0.25)
        finally:
            os.kill(dev.pid_of(3), signal.SIGCONT)


@case("SLOWLOG and LATENCY tell what took long")
def slow_log():
    with Resp(dev.resp(1)) as connection:
        equal(connection.ok("SLOWLOG", "RESET"), "OK")
        equal(connection.ok("SLOWLOG", "LEN"), 0)
        os.kill(dev.pid_of(2), signal.SIGSTOP)
        os.kill(dev.pid_of(3), signal.SIGSTOP)
        others = [dev.pid_of(2), dev.pid_of(3)]
        connection.send(encode("PING") + encode("SET", "slow", "x" * 100, "LEVEL", "linearizable"))
        equal(connection.read(), "PONG")  # So the node has the SET before the time begins.
        time.sleep(0.3)
        for pid in others:
            os.kill(pid, signal.SIGCONT)
        connection.read()
        entry = connection.ok("SLOWLOG", "GET")[0]
        expect(entry[2] > 100000, entry)
        equal(entry[3], [b"set", b"slow", b"... (1 more arguments)"])
        histogram = connection.ok("LATENCY", "HISTOGRAM", "set")
        equal(histogram[0], b"set")
        expect(histogram[1][1] >= 1, histogram)
        expect(b"set" in connection.ok("LATENCY", "HISTOGRAM"))
        equal(connection.ok("ACL", "WHOAMI"), b"default")
        equal(connection.ok("ROLE"), [b"master", 0, []])


@case("KEYS and RANDOMKEY see every key")
def keys():
    with Resp(dev.resp(1)) as connection:
        connection.ok("MSET", *[word for i in range(3000) for word in (f"k{i}", "x")])
        equal(sorted(connection.ok("KEYS", "k*")), sorted(b"k%d" % i for i in range(3000)))
        equal(connection.ok("KEYS", "k[12]"), connection.ok("KEYS", "k[21]"))
        equal(len({connection.ok("RANDOMKEY") for _ in range(200)}) > 50, True)
        equal(connection.ok("KEYS", "nothing*"), [])


@case("RANDOMKEY draws each of a few keys, however they are spaced")
def random_key():
    with Resp(dev.resp(1)) as connection:
        connection.ok("SELECT", "7")
        connection.ok("MSET", *[word for i in range(12) for word in (f"{{one slot}}{i}", "x")])
        # Uniform draws miss a key with a probability below 1e-13.
        equal(len({connection.ok("RANDOMKEY") for _ in range(400)}), 12)


if __name__ == "__main__":
    main()
