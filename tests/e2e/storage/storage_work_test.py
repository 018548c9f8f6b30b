#!/usr/bin/python3
# takes: 30 s
"""The storage engine's work grows linearly with the data, whatever its shape.

Each workload runs on a new node at one and ten times its size. A workload is a generator: the part
after its `yield` is measured. command_work_test.py counts the families of commands.
"""
import random
import time

import e2e_path  # noqa: F401
from harness import case, equal, expect, main, note, wait_until
from helpers.storage_work import DAY_MS, GROWTH_MAX, LIMIT_S, SIZE, counted_node, steps_of

FIELDS = 50
KEYS_PER_DELETE = 5000
# Only a large run crosses RocksDB's tombstones in the expiry index. While it narrows its window, it
# may waste a move of 1,024 rows for each bit of a deadline (store/rocks/rocks_skip.c).
WASTED_STEPS = 64 * 1024


def measure(workload, size):
    with counted_node() as node:
        steps = workload(node, size)
        next(steps)
        before = node.work()
        next(steps, None)
        work = node.work_since(before)
    note(f"{size} rows: {work}")
    return work


def linear(what, fixed_steps=0):
    """Whether a compaction has dropped the deleted rows is a matter of timing, and the members of
    one pop share the few pages of a small set. So the small run counts as at least two steps a
    row."""
    def register(workload):
        @case(f"{what}: ten times the data is at most {GROWTH_MAX} times the work")
        def check():
            small, large = measure(workload, SIZE), measure(workload, 10 * SIZE)
            steps = [steps_of(small), steps_of(large)]
            limit = GROWTH_MAX * max(steps[0], 2 * SIZE) + fixed_steps
            expect(0 < steps[1] <= limit, f"steps: {steps}")
        return workload
    return register


def now_ms():
    return int(time.time() * 1000)


# --- Expiry ---


def expire_beside_writes(node, commands, size):
    """The deadlines have passed already, and take effect when the measurement begins."""
    node.send([("Q.HOLDEXPIRY",), *commands])
    yield
    node.send([("Q.RESUMEEXPIRY",), *[("SET", "other", 1)] * (size // 16 + 1)])
    wait_until(lambda: node.metric("expiring_keys") == 0, LIMIT_S, "the keys are purged")


@linear("keys that expire at one time")
def equal_deadlines(node, size):
    due = now_ms() - 1000
    return expire_beside_writes(node, [("SET", n, 1, "PXAT", due) for n in range(size)], size)


@linear("keys that expire at different times")
def spread_deadlines(node, size):
    due = now_ms() - 1000
    return expire_beside_writes(node, [("SET", n, 1, "PXAT", due - n) for n in range(size)], size)


@linear("fields of many hashes that expire at one time")
def field_deadlines(node, size):
    due = now_ms() - 1000
    commands = [words for n in range(size) for words in
                (("HSET", n, "a", 1, "b", 1), ("HPEXPIREAT", n, due, "FIELDS", 1, "a"))]
    return expire_beside_writes(node, commands, size)


@linear("fields of one large hash that expire at one time")
def large_hash_deadline(node, size):
    due = now_ms() - 1000
    commands = [("HSETEX", "large", "PXAT", due, "FIELDS", FIELDS,
                 *(word for n in range(start, start + FIELDS) for word in (n, 1)))
                for start in range(0, size, FIELDS)]
    return expire_beside_writes(node, [("HSET", "large", "stays", 1), *commands], size)


def expire_one_by_one(node, size):
    for number in range(size // 100):
        node.send([("SET", f"short{number}", 1, "PX", 1)])
        time.sleep(0.002)  # The next write finds this key due.


@linear("short TTLs ahead of renewed ones", WASTED_STEPS)
def renewed(node, size):
    for days in (1, 2):
        node.send(("SET", n, 1, "PX", days * DAY_MS) for n in range(size))
    yield
    expire_one_by_one(node, size)


@linear("short TTLs ahead of deleted keys", WASTED_STEPS)
def deleted(node, size):
    node.send(("SET", n, 1, "PX", DAY_MS) for n in range(size))
    node.send(("DEL", n) for n in range(size))
    yield
    expire_one_by_one(node, size)


@linear("leaderless keys that expire at one time")
def leaderless_deadlines(node, size):
    node.use_leaderless()
    yield  # The purge may begin before the last write.
    due = now_ms() + 1000 + size // 10
    node.send(("SET", n, 1, "PXAT", due) for n in range(size))
    node.send([("SET", "last", 1, "PX", 1)])  # On a slow machine the others may be gone already.
    wait_until(lambda: node.metric("tombstones") == 0, LIMIT_S, "the keys are purged")


@linear("short leaderless TTLs ahead of renewed ones")
def leaderless_renewed(node, size):
    node.use_leaderless()
    yield from renewed(node, size)
    wait_until(lambda: node.metric("tombstones") == size, LIMIT_S, "the keys are purged")


# --- Commands ---


@linear("SCAN and RANDOMKEY after nearly all keys were deleted")
def scans_after_deletions(node, size):
    """A flush may fall between any two commands. A DEL of KEYS_PER_DELETE keys leaves runs of
    deleted rows above GAP_ROWS_MIN (cache/gaps.h); every scan would cross shorter ones again."""
    node.send(("SET", n, 1) for n in range(size))
    node.send(("DEL", *range(start, min(start + KEYS_PER_DELETE, size)))
              for start in range(2, size, KEYS_PER_DELETE))
    yield
    node.send([("SCAN", 0), ("RANDOMKEY",)] * (size // 100))


def drain(node, size, add, pop):
    """`add` makes the command that adds a batch of members."""
    node.send(add([random.randbytes(16) for _ in range(FIELDS)]) for _ in range(size // FIELDS))
    yield
    node.send([(pop, "queue", FIELDS)] * (size // FIELDS))
    equal(node.client.ok("EXISTS", "queue"), 0)


@linear("draining a list")
def draining_a_list(node, size):
    return drain(node, size, lambda members: ("RPUSH", "queue", *members), "LPOP")


@linear("draining a set")
def draining_a_set(node, size):
    return drain(node, size, lambda members: ("SADD", "queue", *members), "SPOP")


@linear("draining a sorted set")
def draining_a_sorted_set(node, size):
    return drain(node, size, lambda members: (
        "ZADD", "queue", *(word for m in members for word in (m[-1], m))), "ZPOPMIN")


@linear("trimming a stream")
def trimming(node, size):
    node.send(("XADD", "stream", "*", "field", n) for n in range(size))
    yield
    node.send(("XTRIM", "stream", "MAXLEN", left) for left in reversed(range(0, size, FIELDS)))


main()
