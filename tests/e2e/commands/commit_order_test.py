#!/usr/bin/python3
# takes: 5 s
"""Messages of scripts and transactions, on four nodes of which three have each shard."""
import contextlib
import signal
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, encode, equal, expect, main, run, settled,
                     wait_until)
from helpers import released

NODES = (1, 2, 3, 4)
cluster = Serve(4, options=["--shards", "4"])
# The last key counts. Any other one makes another shard the home.
COUNT = "redis.call('PUBLISH', KEYS[#KEYS], redis.call('INCR', KEYS[#KEYS]))"


def quorate(nodes, *words):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{nodes.http(1)}"], 120)


def subscribe(nodes, node, channel):
    subscriber = Resp(nodes.resp(node), 30)
    subscriber.ok("SUBSCRIBE", channel)
    return subscriber


def advance(nodes, key, count=60):
    wanted = int(settled(nodes.resp(1), "GET", key) or 0) + count
    wait_until(lambda: int(settled(nodes.resp(1), "GET", key) or 0) >= wanted, 60, "writes go on")


@contextlib.contextmanager
def counting(nodes, key, writers):
    """Runs a pipelining writer on each of these nodes."""
    is_stopped = threading.Event()

    def write(node):
        batch = [("EVAL", COUNT, 1, key)] + [("EVAL", COUNT, 2, home, key) for home in "abc"]
        with contextlib.suppress(OSError, EOFError), Resp(nodes.resp(node), 30) as client:
            while not is_stopped.wait(0.005):
                client.send(b"".join(encode(*words) for words in batch))
                for _ in batch:
                    client.read()

    threads = [threading.Thread(target=write, args=(node,), daemon=True) for node in writers]
    for thread in threads:
        thread.start()
    try:
        advance(nodes, key)
        yield
        advance(nodes, key)
    finally:
        is_stopped.set()
        for thread in threads:
            thread.join(60)


def numbers(nodes, subscriber, key):
    """What the subscriber has got, and the numbers that were committed."""
    wanted = list(range(1, int(settled(nodes.resp(1), "GET", key)) + 1))
    got = []
    with subscriber:
        for _ in wanted:
            message = subscriber.read()
            expect(not isinstance(message, Error), f"after {got[-1:]}: {message}")
            got.append(int(message[2]))
    return got, wanted


@case("messages of writers on all nodes arrive in commit order, also across shards")
def commit_order():
    cluster.start_all()
    subscribers = [subscribe(cluster, node, "n") for node in NODES]
    with counting(cluster, "n", NODES):
        pass
    for subscriber in subscribers:
        equal(*numbers(cluster, subscriber, "n"))


@case("a pipeline's messages keep their order, and fall between SUBSCRIBE and UNSUBSCRIBE")
def one_connection():
    script = "redis.call('PUBLISH', 'mixed', ARGV[1])"
    commands = []
    for i in range(0, 16, 4):
        commands += [("EVAL", script, 1, f"s{i}", i),
                     ("MULTI",), ("GET", f"t{i}"), ("PUBLISH", "mixed", i + 1), ("EXEC",),
                     ("PUBLISH", "mixed", i + 2),
                     ("MULTI",), ("MGET", *"abc"), ("PUBLISH", "mixed", i + 3), ("EXEC",)]
    with Resp(cluster.resp(1), 30) as writer:
        for node in NODES:
            with subscribe(cluster, node, "mixed") as subscriber:
                writer.send(b"".join(encode(*words) for words in commands))
                equal([writer.read() for _ in commands][-1], [[None] * 3, 1])
                subscriber.send(encode("UNSUBSCRIBE"))
                equal([int(subscriber.read()[2]) for _ in range(16)], list(range(16)))
                equal(subscriber.read()[0], b"unsubscribe")


@case("under the slot rule too, pipelined scripts publish in the order sent")
def slot_rule():
    code, _, errors = quorate(cluster, "keyspace", "create", "strict", "--number", "5",
                              "--shards", "4", "--cross-shard", "refuse")
    equal(code, 0, errors)
    script = "redis.call('PUBLISH', 'strict', KEYS[1])"
    with subscribe(cluster, 2, "strict") as subscriber, Resp(cluster.resp(1), 30) as writer:
        writer.ok("SELECT", 5)
        writer.send(b"".join(encode("EVAL", script, 1, i) for i in range(32)))
        equal([int(subscriber.read()[2]) for _ in range(32)], list(range(32)))


@case("no committed message is lost when the writers' node is killed", long_only=True)
def killed_writer():
    for victim in (2, 3, 4):
        key = f"killed{victim}"
        subscribers = [subscribe(cluster, node, key) for node in NODES if node != victim]
        with counting(cluster, key, [1] + [victim] * 6):
            cluster.processes[victim].kill()
        for subscriber in subscribers:
            equal(*numbers(cluster, subscriber, key))
        cluster.start(victim)
        cluster.wait_ready()


@case("messages arrive in commit order while their keys move to more shards and to fewer",
      long_only=True)
def resharding():
    subscribers = [subscribe(cluster, node, "moved") for node in NODES]
    with counting(cluster, "moved", NODES):
        for shards in ("6", "1"):
            code, _, errors = quorate(cluster, "reshard", "default", "--force", "--shards", shards)
            equal(code, 0, errors)
    for subscriber in subscribers:
        equal(*numbers(cluster, subscriber, "moved"))


def is_writable(nodes, key):
    """On a connection of its own, because a write in doubt holds back that connection's next."""
    with Resp(nodes.resp(1), 30) as client:
        return client.command("SET", key, 1) == "OK"


@case("a subscriber whose node has missed messages is disconnected", long_only=True)
def missed():
    with Serve(2, options=["--shards", "2", "--replication", "1"]) as pair:
        pair.start_all()
        with subscribe(pair, 2, "ch") as subscriber, Resp(pair.resp(1), 30) as writer:
            script = "redis.call('PUBLISH', 'other', ('x'):rep(1000000)) return 1"
            writer.ok("EVAL", script, 0)
            pair.processes[2].send_signal(signal.SIGSTOP)
            try:
                key = next(key for key in "ab" if is_writable(pair, key))
                for _ in range(40):
                    writer.ok("EVAL", script, 1, key)
            finally:
                pair.processes[2].send_signal(signal.SIGCONT)
            equal(subscriber.file.read(), b"", "it is closed without an error")


@case("messages keep their order beside the previous release, and through the finalization",
      long_only=True)
def upgrade():
    with released.Mixed(3, options=["--shards", "4"]) as mixed:
        mixed.start_all_released()
        mixed.upgrade(1, 2)
        subscribers = [subscribe(mixed, node, "mixed") for node in (1, 3)]
        with counting(mixed, "mixed", (1, 2, 3)):
            pass
        for subscriber in subscribers:
            equal(*numbers(mixed, subscriber, "mixed"))
        subscriber = subscribe(mixed, 1, "n")
        mixed.upgrade(3)
        with counting(mixed, "n", (1, 2, 3)):
            wait_until(lambda: quorate(mixed, "upgrade", "finalize")[0] == 0, 30, "it is finalized")
            advance(mixed, "n", 300)
        equal(*numbers(mixed, subscriber, "n"))


if __name__ == "__main__":
    main()
