#!/usr/bin/python3
# takes: 15 s
"""Many clients that each want much memory at the same moment keep a node within its budget."""
import contextlib
from concurrent.futures import ThreadPoolExecutor

import e2e_path  # noqa: F401
from harness import QUORATE, Resp, Serve, case, encode, equal, expect, main, note, run, wait_until
from helpers.memory_sweep import MIB, Sweep, expect_within

CLIENTS = 12
LIMIT_S = 200
VALUE = b"v" * MIB


@contextlib.contextmanager
def small_node():
    with Serve(1, ["--memory", "80M", "--shards", 4, "--script-time-ms", 60000,
                   "--request-timeout-ms", 100000]) as nodes:
        nodes.start_all()
        yield nodes, Sweep(nodes.resp(1))
        note(f"peak {expect_within(nodes, 1, 'the crowd') >> 20} of 80 MiB")


def together(nodes, commands, database=0, may_close=False):
    """Sends each command on its own connection, repeats it after BUSY, and returns the replies.
    `may_close`: large replies that are unread at one time can exceed client-memory-max."""
    def ask(command):
        for _ in range(CLIENTS if may_close else 1):
            client = Sweep(nodes.resp(1))
            with client.client, contextlib.suppress(RuntimeError):
                client.must(["SELECT", database])
                return client.must(command)
        return "closed"

    with ThreadPoolExecutor(len(commands)) as pool:
        return list(pool.map(ask, commands))


@case("many KEYS with large replies are served within the budget")
def keys():
    names = [b"%04000d" % i for i in range(3000)]
    with small_node() as (nodes, client):
        for first in range(0, len(names), 100):
            client.must(*[["SET", name, 1] for name in names[first:first + 100]])
        for reply in together(nodes, [["KEYS", "*"]] * CLIENTS, may_close=True):
            expect(sorted(reply) == names, f"a reply has {len(reply)} keys")


@case("many writers of the largest values wait for each other, and none is closed")
def writers():
    with small_node() as (nodes, client):
        count = 3 * CLIENTS
        equal(together(nodes, [["SET", i, VALUE * 2] for i in range(count)]), ["OK"] * count)
        equal([client.must(["STRLEN", i]) for i in range(count)], [2 * MIB] * count)


@case("a client that stops in the middle of a large request holds other writers up only briefly",
      long_only=True)
def stopped_writer():
    with small_node() as (nodes, _), contextlib.ExitStack() as stopped:
        for i in range(2):
            stopped.enter_context(Resp(nodes.resp(1), LIMIT_S)).send(
                encode("SET", i, VALUE * 2)[:-1])
        equal(together(nodes, [["SET", "key", VALUE * 2]], may_close=True), ["OK"])


@case("many large MGETs are served within the budget, in each engine", long_only=True)
def values():
    names = [f"key{i}" for i in range(10)]
    with small_node() as (nodes, client):
        equal(run([QUORATE, "keyspace", "create", "loose", "--engine", "leaderless", "--shards", 1,
                   "--rf", 1, "--number", 1, "--http", f"127.0.0.1:{nodes.http(1)}"])[0], 0)
        for database in (0, 1):
            wait_until(lambda n=database: client.call(["SELECT", n], ["SET", "a", 1]) == "OK",
                       LIMIT_S, "a write")
            for name in names:
                client.must(["SET", name, VALUE])
            replies = together(nodes, [["MGET", *names]] * CLIENTS, database, may_close=True)
            expect(replies == [[VALUE] * len(names)] * CLIENTS, "the replies")


@case("scripts that grow in all shards, beside sorts, stay within the budget", long_only=True)
def scripts():
    script = "local kept = {} for i = 1, 300 do kept[i] = string.rep('x', 100000) .. i " \
             "for _ = 1, 2000 do end end return #kept"
    with small_node() as (nodes, client):
        for _ in range(38):
            client.must(["RPUSH", "{a}list", *[b"e" * 32000] * 32])
        runs = [[name, script, 1, tag] for name in ("EVAL", "EVAL_RO") for tag in "abcd"]
        sorts = [["SORT", "{a}list", "ALPHA", "LIMIT", 0, 1, "STORE", "{a}to"]] * 3
        equal(together(nodes, runs + sorts), [300] * len(runs) + [1] * len(sorts))


if __name__ == "__main__":
    main()
