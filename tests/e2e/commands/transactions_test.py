#!/usr/bin/python3
"""MULTI, EXEC and WATCH: in the words of Redis, and true while leaders are killed.

redis-py runs its own pipelines and retry loops; raw connections send EXEC with REQID, whose outcome
is always learnt in the end.
"""
# time limit: 300 s
import os
import random
import signal
import threading
import time

import e2e_path  # noqa: F401
from harness import (IO_LIMIT_S, Dev, Error, Process, Resp, Skip, case, equal, expect, is_free,
                     leader_of, main, need, new_directory, note, wait_until)

try:
    import redis
except ImportError:
    redis = None

dev = Dev(3)
KILL_S = 12
WORKERS = 6

# Each is sent on connections of their own to redis-server and to Quorate.
CONVERSATIONS = [
    ["MULTI", "MULTI", "SET a 1", "EXEC"],
    ["MULTI", "WATCH a", "EXEC"],
    ["EXEC"], ["DISCARD"], ["UNWATCH"], ["EXEC x"], ["WATCH"], ["MULTI x"],
    ["MULTI", "EXEC extra", "EXEC"],
    ["MULTI", "DISCARD x", "EXEC"],
    ["MULTI", "MULTI x", "EXEC"],
    ["MULTI", "WATCH", "EXEC"],
    ["MULTI", "FOO", "SET a 1", "EXEC", "EXEC"],
    ["MULTI", "GET", "DISCARD", "EXEC"],
    ["MULTI", "EXEC"],
    ["MULTI", "SET a 1", "INCR a", "APPEND a x", "INCR a", "GET a", "STRLEN a", "EXEC", "GET a"],
    ["SET a 1", "MULTI", "GET a", "LPUSH a b", "GET a", "EXEC"],
    ["DEL l", "MULTI", "RPUSH l a b c", "LRANGE l 0 -1", "LPOP l", "LPOP l 5", "LPOP l", "LPOP l 1",
     "LLEN l", "LRANGE l 0 -1", "EXEC"],
    ["MULTI", "SETNX a 1", "SETNX a 2", "SET a x NX GET", "GETSET a y", "DEL a", "EXISTS a",
     "TYPE a", "EXEC"],
    ["WATCH a", "MULTI", "EXEC"],
    ["WATCH a b", "MULTI", "SET a 1", "SET b 1", "MSETNX a 2 c 2", "RENAME a c", "EXEC"],
    ["DEL a b", "WATCH a b", "SET b 1", "DEL b", "MULTI", "SET a 1", "EXEC"],
    ["MSET a 1 b 1", "MULTI", "SET c 1", "FLUSHALL", "SET b 2", "EXEC", "MGET a b c"],
    ["WATCH a", "SET a 3", "MULTI", "EXEC", "MULTI", "GET a", "EXEC"],
    ["WATCH a", "SET a 3", "MULTI", "FOO", "EXEC"],
    ["WATCH a", "SET a 3", "UNWATCH", "MULTI", "GET a", "EXEC"],
    ["WATCH a", "SET a 3", "MULTI", "DISCARD", "MULTI", "GET a", "EXEC"],
    ["SET a 1", "WATCH a", "SET a 1", "MULTI", "GET a", "EXEC"],
    ["SET a 1", "WATCH a", "SET a 2 NX", "MULTI", "GET a", "EXEC"],
    ["SET a 1", "WATCH a a", "DEL a", "MULTI", "GET a", "EXEC"],
    ["SET a 1", "WATCH a", "EXPIRE a 100", "MULTI", "GET a", "EXEC"],
    ["DEL l", "RPUSH l a b", "WATCH l", "LPOP l", "MULTI", "LLEN l", "EXEC"],
    ["SET a 1", "MULTI", "SET a 2", "EXPIRE a 100", "TTL a", "PERSIST a", "TTL a", "GETDEL a",
     "EXEC"],
    ["MULTI", "SET a 1", "RESET", "EXEC"],
    ["MULTI", "CLIENT GETNAME", "SELECT 0", "SET a 1", "CLIENT SETNAME n", "PUBSUB NUMSUB c",
     "CONFIG GET maxmemory", "GET a", "EXEC", "CLIENT GETNAME"],
    ["WATCH a", "SET a 1", "MULTI", "CLIENT SETNAME n", "EXEC", "MULTI", "CLIENT SETNAME n",
     "DISCARD", "CLIENT GETNAME"],
    ["MULTI", "PING", "SET a 1", "ECHO a", "UNWATCH", "PING a b", "EXEC"],
    ["DEL q", "WATCH q", "SET q 1", "DEL q", "MULTI", "EXISTS q", "EXEC"],
    ["HELLO 3", "WATCH a", "SET a 3", "MULTI", "GET a", "EXEC", "MULTI", "DEL a", "LPOP a", "GET a",
     "LPOP a 1", "EXEC"],
    ["DEL {x}1 {x}2", "MSETNX {x}1 1 {x}2 2", "MSETNX {x}2 1 {x}3 2", "GET {x}3", "MSETNX a",
     "MSETNX a b c", "MULTI", "DEL {x}1", "MSETNX {x}1 a {x}4 b", "MSETNX {x}1 a {x}5 b", "EXEC"],
]

# (conversation, its last reply, reason): what differs on purpose.
DIFFERENCES = [
    (["MULTI", "SET a 1 FOO", "EXEC"], "EXECABORT ", "syntax is judged when a command is queued"),
    (["MULTI", "SELECT 1", "EXEC"], "EXECABORT ", "one transaction, one database"),
    (["MULTI", "GET a LEVEL local"], "ERR LEVEL, MAXSTALE and REQID", "EXEC takes options"),
]


def start_redis():
    port = next(p for p in random.sample(range(12000, 30000), 100) if is_free(p))
    directory = new_directory()
    Process([need("redis-server"), "--port", port, "--save", "", "--appendonly", "no", "--bind",
             "127.0.0.1", "--dir", directory], directory, "redis")
    wait_until(lambda: Resp(port).ok("PING") == "PONG", IO_LIMIT_S, "redis-server answers")
    return port


def plain(reply):
    if isinstance(reply, list):
        return [plain(item) for item in reply]
    return f"-{reply}" if isinstance(reply, Error) else reply


def comparable(lines, replies):
    """HELLO tells who answers."""
    return [None if line.startswith("HELLO") else plain(reply)
            for line, reply in zip(lines, replies)]


def hold(port, lines, together=False):
    """The replies of one conversation that begins with no key, line by line or in one piece."""
    with Resp(port) as connection:
        for key in ("a", "b", "l", "q", "{x}1", "{x}2", "{x}3", "{x}4", "{x}5"):
            connection.ok("DEL", key)
        if together:
            connection.send(b"".join(line.encode() + b"\r\n" for line in lines))
            return comparable(lines, [connection.read() for _ in lines])
        return comparable(lines, [connection.command(*line.split()) for line in lines])


@case("a cluster starts")
def start():
    dev.start()


@case("every conversation is answered as by redis-server")
def conversations():
    port = start_redis()
    different = 0
    for lines in CONVERSATIONS:
        wanted = hold(port, lines)
        for node in dev.all_nodes():
            got = hold(dev.resp(node), lines)
            if got != wanted:
                different += 1
                note(f"{lines}: redis {wanted!r}, quorate {got!r}")
    equal(different, 0, "different conversations")


@case("the same conversations in one piece")
def pipelined():
    for lines in CONVERSATIONS:
        equal(hold(dev.resp(2), lines, together=True), hold(dev.resp(1), lines), str(lines))


@case("what differs from Redis differs as written down")
def differences():
    for lines, wanted, reason in DIFFERENCES:
        got = hold(dev.resp(2), lines)[-1]
        good = got == wanted if isinstance(wanted, list) else str(got).startswith("-" + wanted)
        expect(good, f"{lines} ({reason}): {got!r}, wanted {wanted!r}")


@case("EXEC with REQID is done once, by whomever it is asked again")
def request_ids():
    identifier = f"{int(time.time() * 1000)}-once"
    with Resp(dev.resp(1)) as one, Resp(dev.resp(3)) as other:
        one.ok("DEL", "once")
        for connection in (one, other):
            connection.ok("MULTI")
            connection.ok("INCR", "once")
            equal(connection.ok("EXEC", "REQID", identifier), [1])
        equal(other.ok("GET", "once"), b"1")


@case("FLUSHALL inside MULTI empties every database, and keeps what is written behind it")
def flush_all():
    with Resp(dev.resp(2)) as connection:
        for line in ("SET a 1", "SELECT 1", "WATCH before", "SET before 1", "MULTI", "FLUSHALL"):
            connection.ok(*line.split())
        equal(connection.command("EXEC"), None)
        for line in ("MULTI", "DBSIZE", "KEYS *", "FLUSHALL", "DBSIZE"):
            connection.ok(*line.split())
        equal(connection.ok("EXEC"), [1, [b"before"], "OK", 0])
        for line in ("SELECT 0", "SET a 1", "SELECT 1"):
            connection.ok(*line.split())
        for line in ("MULTI", "FLUSHALL", "SET behind 1", "INFO keyspace"):
            connection.ok(*line.split())
        flushed, written, info = connection.ok("EXEC")
        equal([flushed, written, info[:10]], ["OK", "OK", b"# Keyspace"])
        equal(connection.ok("KEYS", "*"), [b"behind"])
        connection.ok("SELECT", "0")
        equal(connection.ok("DBSIZE"), 0)


@case("a transaction whose replies are too large does nothing")
def too_large():
    with Resp(dev.resp(2)) as connection:
        connection.ok("SET", "big", b"x" * (2 << 20))
        connection.ok("SET", "{big}n", "1")
        connection.ok("MULTI")
        connection.ok("INCR", "{big}n")
        for _ in range(17):
            connection.ok("GET", "big")
        reply = connection.command("EXEC")
        expect(str(reply).startswith("TOOBIG "), repr(reply)[:200])
        equal(connection.ok("GET", "{big}n"), b"1")


def py_client(node, **options):
    if redis is None:
        raise Skip("python3-redis is not installed")
    return redis.Redis(host="127.0.0.1", port=dev.resp(node), socket_timeout=8, **options)


@case("redis-py: transactions, WATCH loops and locks of its own")
def redis_py():
    r = py_client(1)
    with r.pipeline(transaction=True) as pipe:
        equal(pipe.set("{p}a", 1).incr("{p}a").rpush("{p}l", "x").get("{p}a").execute(),
              [True, 2, 1, b"2"])
    with r.pipeline() as pipe:
        pipe.watch("{p}a")
        equal(pipe.get("{p}a"), b"2")
        py_client(2).set("{p}a", 10)
        pipe.multi()
        pipe.set("{p}a", 3)
        try:
            pipe.execute()
            expect(False, "the key had changed")
        except redis.WatchError:
            pass
    equal(r.get("{p}a"), b"10")

    def double(pipe):
        value = int(pipe.get("{p}a"))
        pipe.multi()
        pipe.set("{p}a", 2 * value)
    equal(r.transaction(double, "{p}a"), [True])
    equal(r.get("{p}a"), b"20")
    with r.pipeline() as pipe:
        pipe.set("{p}a", 1).rpush("{p}a", "x")
        replies = pipe.execute(raise_on_error=False)
        expect(replies[0] is True and isinstance(replies[1], redis.ResponseError), repr(replies))


class Book:
    """What the workers know of one key that counts successful changes."""

    def __init__(self):
        self.lock = threading.Lock()
        self.done = 0
        self.unknown = 0
        self.conflicts = 0
        self.problems = []

    def add(self, field):
        with self.lock:
            setattr(self, field, getattr(self, field) + 1)


def count_with_redis_py(node, book, stop):
    """The loop of redis-py's own documentation."""
    r = py_client(node, retry_on_timeout=False)
    while not stop.is_set():
        asked = False
        try:
            with r.pipeline(transaction=True) as pipe:
                pipe.watch("py:count")
                value = int(pipe.get("py:count") or 0)
                pipe.multi()
                pipe.set("py:count", value + 1)
                asked = True
                pipe.execute()
                book.add("done")
        except redis.WatchError as error:
            # Its text for a connection that broke, perhaps behind EXEC.
            book.add("unknown" if "ConnectionError" in str(error) else "conflicts")
        except (redis.ConnectionError, redis.TimeoutError):
            book.add("unknown" if asked else "conflicts")
            time.sleep(0.05)
        except redis.ResponseError as error:
            text = str(error)
            if text.startswith("OUTCOMEUNKNOWN"):
                book.add("unknown")
            elif not isinstance(error, (redis.exceptions.ClusterDownError,
                                        redis.exceptions.TryAgainError,
                                        redis.exceptions.ExecAbortError)):
                book.problems.append(text)


def attempt(connection, commands):
    """Sends them together; the reply to the last."""
    connection.send(b"".join(b"*%d\r\n%s" % (len(words), b"".join(
        b"$%d\r\n%s\r\n" % (len(str(word)), str(word).encode()) for word in words))
                             for words in commands))
    return [connection.read() for _ in commands][-1]


def settle(node, prefix, commands_of, stop_s=40):
    """EXEC with REQID at one node after the other until its outcome is known: array, or None."""
    identifier = f"{int(time.time() * 1000)}-{prefix}"
    end = time.monotonic() + stop_s
    while time.monotonic() < end:
        try:
            with Resp(dev.resp(node), limit_s=8) as connection:
                commands = commands_of(connection)
                reply = attempt(connection, [("MULTI",), *commands, ("EXEC", "REQID", identifier)])
            if not isinstance(reply, Error):
                return reply
            text = str(reply)
            expect(text.startswith(("OUTCOMEUNKNOWN", "CLUSTERDOWN", "TRYAGAIN", "EXECABORT")),
                   text)
        except (OSError, EOFError):
            pass
        node = node % 3 + 1
        time.sleep(0.05)
    raise AssertionError("no outcome of a transaction with REQID")


def count_with_id(node, book, stop):
    """Compare and set whose outcome is always learnt: the value it wrote is in the reply."""
    number = 0
    seen = set()

    def commands(connection):
        connection.ok("WATCH", "id:count")
        value = int(connection.ok("GET", "id:count") or 0)
        return [("SET", "id:count", value + 1), ("GET", "id:count")]

    def patient(connection):
        try:
            return commands(connection)
        except AssertionError as error:
            raise OSError(str(error)) from None
    while not stop.is_set():
        number += 1
        reply = settle(node, f"w{node}x{number}x{id(stop)}", patient)
        if reply is None:
            book.add("conflicts")
            continue
        value = int(reply[1])
        expect(value not in seen, f"{value} was counted twice")
        seen.add(value)
        book.add("done")


def transfer(node, book, stop):
    """Moves amounts between two accounts; every reader must find the same sum."""
    number = 0
    while not stop.is_set():
        number += 1
        amount = random.randrange(1, 100)
        reply = settle(node, f"t{node}x{number}x{id(stop)}", lambda _: [
            ("DECRBY", "{bank}a", amount), ("INCRBY", "{bank}b", amount), ("INCR", "{bank}n"),
            ("MGET", "{bank}a", "{bank}b")])
        a, b, _, seen = reply
        expect([int(x) for x in seen] == [a, b] and a + b == 1000, f"torn: {reply}")
        book.add("done")


def audit(node, book, stop):
    while not stop.is_set():
        try:
            with Resp(dev.resp(node), limit_s=8) as connection:
                for level in ([], ["Q.WITH", "LEVEL", "local"]):
                    reply = connection.command(*level, "MGET", "{bank}a", "{bank}b")
                    if not isinstance(reply, Error) and reply[0] is not None:
                        expect(sum(int(x) for x in reply) == 1000, f"torn: {reply}")
                        book.add("done")
        except (OSError, EOFError):
            pass
        time.sleep(0.01)


def run_workers(work, stop):
    """Threads whose first failure is raised by the function returned."""
    failures = []

    def guarded(function, *arguments):
        try:
            function(*arguments)
        except Exception as error:  # Whatever it is, the case fails by it.
            failures.append(error)
            stop.set()
    threads = [threading.Thread(target=guarded, args=entry, daemon=True) for entry in work]
    for thread in threads:
        thread.start()

    def finish():
        stop.set()
        for thread in threads:
            thread.join(60)
        expect(not any(thread.is_alive() for thread in threads), "a worker hangs")
        if failures:
            raise failures[0]
    return finish


def kill_leaders(until, stop):
    """kill -9 of whoever leads, again and again; `quorate dev` starts it anew."""
    kills = 0
    while time.monotonic() < until and not stop.is_set():
        for node in dev.all_nodes():
            try:
                leader = leader_of(dev.status(node))
            except (OSError, ValueError, AssertionError):
                continue
            if leader:
                os.kill(dev.pid_of(leader), signal.SIGKILL)
                kills += 1
                break
        stop.wait(2.5)
    return kills


@case("counters and sums are right while leaders are killed")
def under_fire():
    stop = threading.Event()
    books = {name: Book() for name in ("py", "id", "bank", "audit")}
    with Resp(dev.resp(1)) as connection:
        connection.ok("DEL", "py:count")
        connection.ok("DEL", "id:count")
        connection.ok("MSET", "{bank}a", 1000, "{bank}b", 0)
    work = []
    for worker in range(WORKERS):
        node = worker % 3 + 1
        if redis is not None:
            work.append((count_with_redis_py, node, books["py"], stop))
    for node in dev.all_nodes():
        work.append((count_with_id, node, books["id"], stop))
        work.append((transfer, node, books["bank"], stop))
        work.append((audit, node, books["audit"], stop))
    finish = run_workers(work, stop)
    kills = kill_leaders(time.monotonic() + KILL_S, stop)
    finish()
    for node in dev.all_nodes():
        wait_until(lambda node=node: dev.is_ready(node), 30, f"node {node} is ready again")
    with Resp(dev.resp(2)) as connection:
        py = int(connection.ok("GET", "py:count") or 0)
        counted = int(connection.ok("GET", "id:count") or 0)
        a, b = (int(x) for x in connection.ok("MGET", "{bank}a", "{bank}b"))
        transfers = int(connection.ok("GET", "{bank}n") or 0)
    note(f"{kills} kills; redis-py {books['py'].done} done, {books['py'].unknown} unknown, "
         f"{books['py'].conflicts} tried again; REQID {books['id'].done} done, "
         f"{books['id'].conflicts} conflicts; {transfers} transfers; {books['audit'].done} audits")
    expect(kills >= 3, f"{kills} kills")
    equal(books["py"].problems, [], "errors that redis-py does not know")
    expect(books["py"].done <= py <= books["py"].done + books["py"].unknown,
           f"{py}: {books['py'].done} done, {books['py'].unknown} unknown")
    equal(counted, books["id"].done, "compare and set with REQID")
    equal(transfers, books["bank"].done, "transfers with REQID")
    equal(a + b, 1000, "the sum")
    expect(books["id"].done > 20 and books["bank"].done > 20, "work was done")


if __name__ == "__main__":
    main()
