#!/usr/bin/python3
# takes: 30 s
# time limit: 600 s
"""Each family of commands costs the storage engine as much as its complexity says, in every shape.

Each shape is built at one and ten times its size. A command that reads all of the data runs once,
and any other once for every 100 rows. So ten times the size is ten times the work for both.

In a command, {n} is the number of an existing row, {k} that of its collection, and {new} is unused.
"""
import select
import time

import e2e_path  # noqa: F401
from harness import Resp, case, encode, equal, expect, main, wait_until
from helpers.storage_work import DAY_MS, GROWTH_MAX, LIMIT_S, SIZE, counted_node, steps_of

ROWS_PER_CALL = 100
SMALL = 50  # Elements of a small collection.
TEXT = "v" * 20
APPENDED_SIZE = 15 * 10**6  # At ten times the size. APPEND makes no string above 16 MiB.
# A lookup in a tree is logarithmic. A large collection has another level at ten times the size, so
# two steps become three: 15 times the work. Each call on one may take this many steps for its
# descents. Walking the smallest tree instead would take 47.
DESCENT_STEPS = 16
# A scan crosses fewer deleted rows than this in a run, or remembers them. It may meet one such run
# in the write-back cache and one in RocksDB; their lengths depend on when the last flush happened.
GAP_ROWS = 256
# The counters also show the node's background work, so a cliff must show in every attempt. Each has
# a new node, because a second DEL or XACK of the same rows would do nothing.
ATTEMPTS = 4
IDLE_S = 0.3

STRINGS = """GET {n}; MGET {n} {new}; STRLEN {n}; GETRANGE {n} 0 1; EXISTS {new}; TYPE {n}; TTL {n};
    SET {n} 1; INCR {n}; MSET {n} 1 {new} 1; SETEX {new} 9999 1; DEL {new}"""
RAFT_STRINGS = """APPEND {n} 1; SETRANGE {n} 0 1; GETEX {n} EX 9999; PERSIST {n}; EXPIRE {n} 9999;
    COPY {n} {new}, RENAME {new} other; DUMP {n}; DBSIZE; INFO keyspace; MEMORY USAGE {n};
    PFADD log {n}; PFCOUNT log; SET {n} 1 REQID {now}-{new};
    MULTI, INCR {n}, GET {new}, EXEC; EVAL return(redis.call('incr',KEYS[1])) 1 {n}"""
HASHES = "HGET h{k} {n}; HLEN h{k}; HSET h{k} {new} 1; HDEL h{k} {new}; HSCAN h{k} 0"
SETS = "SISMEMBER s{k} {n}; SCARD s{k}; SADD s{k} {new}; SREM s{k} {new}; SSCAN s{k} 0"
RAFT_COLLECTIONS = """HRANDFIELD h{k}; HINCRBY h{k} count 1; HEXPIRE h{k} 9999 FIELDS 1 {n};
    HTTL h{k} FIELDS 1 {n}; HPERSIST h{k} FIELDS 1 {n}; MEMORY USAGE h{k}; EXPIRE h{k} 9999;
    RENAME h{k} other, RENAME other h{k};
    SRANDMEMBER s{k}; SINTER s{k} tiny; SDIFF tiny s{k}; SINTERCARD 2 s{k} s{k} LIMIT 1;
    SMOVE s{k} moved {n}; SPOP s{k};
    LINDEX l{k} {n}; LRANGE l{k} -9 -1; LSET l{k} -9 1; LPUSH l{k} x, LPOS l{k} x, LREM l{k} 1 x;
    LMOVE l{k} l{k} LEFT RIGHT; RPUSH l{k} 1, LTRIM l{k} 1 -1; BLPOP l{k} 1;
    ZSCORE z{k} {n}; ZRANK z{k} {n}; ZCOUNT z{k} 0 {n}; ZRANGE z{k} 0 inf BYSCORE LIMIT {n} 5;
    ZRANDMEMBER z{k}; ZSCAN z{k} 0; ZINTER 2 z{k} tiny; ZDIFF 2 tiny z{k}; ZADD z{k} {n} {new};
    ZINCRBY z{k} 1 {new}; ZREM z{k} {new}; ZREMRANGEBYSCORE z{k} {n} {n}; ZPOPMIN z{k};
    GEOADD z{k} 9 9 place; GEOSEARCH z{k} FROMLONLAT 9 9 BYRADIUS 1 km;
    XADD x{k} * f 1; XRANGE x{k} {n} + COUNT 5; XREVRANGE x{k} + - COUNT 5;
    XREAD COUNT 5 STREAMS x{k} 0; XREADGROUP GROUP g other COUNT 1 STREAMS x{k} >;
    XREADGROUP GROUP g other COUNT 1 STREAMS x{k} 0; XPENDING x{k} g; XPENDING x{k} g - + 5 other;
    XCLAIM x{k} g third 0 {n}-1; XAUTOCLAIM x{k} g third 0 {n} COUNT 1; XINFO STREAM x{k};
    XINFO GROUPS x{k}; XINFO CONSUMERS x{k} g;
    XACK x{k} g {n}-1; XDELEX x{k} ACKED IDS 1 {n}-1; XADD x{k} ACKED MAXLEN ~ 1 * f 1;
    XGROUP CREATECONSUMER x{k} g {new}, XGROUP DELCONSUMER x{k} g {new}"""
WHOLE_COLLECTIONS = """HGETALL h0; DUMP h0; COPY h0 copy; SMEMBERS s0; SUNIONSTORE to s0 tiny;
    SINTERCARD 2 s0 to; SDIFF s0 to; LRANGE l0 0 -1; LREM l0 0 none; SORT l0 ALPHA LIMIT 0 1;
    ZRANGE z0 0 -1; ZUNIONSTORE sum 2 z0 s0; ZINTERCARD 2 z0 sum; XRANGE x0 - +"""


class Counter:
    """Counts the steps of commands. With those of the `small` size, it notes the cliffs."""

    def __init__(self, node, size, small=None):
        self.node, self.size, self.small = node, size, small
        self.steps, self.cliffs, self.calls = {}, {}, 0

    def count(self, name, run, spare=0, calls=1):
        """A call is one step by itself, even if its batch has read its rows already."""
        self.calls += calls
        before = self.node.work()
        run()
        work = self.node.work_since(before)
        steps = self.steps[name] = calls + steps_of(work)
        short_runs = min(work["skipped"], 2 * GAP_ROWS * min(calls, work["seeks"]))
        if self.small and steps > GROWTH_MAX * self.small[name] + spare + short_runs:
            self.cliffs[name] = f"{self.small[name]} steps, then {steps}: {work}"

    def is_idle(self):
        before = self.node.work()
        time.sleep(IDLE_S)
        return steps_of(self.node.work_since(before)) == 0

    def once(self, lines):
        """A command that outlasts its time slice starts again, and so can do its work twice."""
        for line in map(str.strip, lines.split(";")):
            repeated = GROWTH_MAX * self.small[line] if self.small else 0
            self.count(line, lambda: self.node.send([line.split()]), repeated)

    def often(self, state, lines, numbers, spare=0, per_key=None):
        wait_until(self.is_idle, LIMIT_S, "the node has purged expired and trimmed rows")
        calls = self.size // ROWS_PER_CALL
        picks = [numbers[call * len(numbers) // calls] for call in range(calls)]
        for line in lines.split(";"):
            now = int(time.time() * 1000)
            commands = [
                part.format(n=n, k=n // (per_key or self.size), new=f"new{call}", now=now).split()
                for call, n in enumerate(picks) for part in line.split(", ")]
            self.count(f"{state}: {line.strip()}", lambda: self.node.send(commands),
                       spare * len(commands), len(commands))


def shape(what):
    def register(build):
        def measure(size, small=None):
            with counted_node() as node:
                counter = Counter(node, size, small)
                build(node, size, counter)
            return counter

        @case(f"{what}: no command has a cliff at ten times the size")
        def check():
            small = measure(SIZE)
            expect(sum(small.steps.values()) > small.calls + len(small.steps), "nothing counted")
            cliffs = measure(10 * SIZE, small.steps).cliffs
            for _ in range(ATTEMPTS - 1):
                if cliffs:
                    print(f"# measuring again: {cliffs}", flush=True)
                    again = measure(10 * SIZE, small.steps).cliffs
                    cliffs = {name: again[name] for name in cliffs if name in again}
            equal(cliffs, {})
    return register


def batches(numbers):
    return [numbers[start:start + SMALL] for start in range(0, len(numbers), SMALL)]


def pairs(numbers, second=None):
    return [word for n in numbers for word in (n, second or n)]


def count_strings(node, size, counter, lines):
    numbers = range(size)
    node.send(("MSET", *pairs(batch)) for batch in batches(numbers))
    counter.often("new", f"{lines}; SCAN 0; RANDOMKEY", numbers)
    counter.once("KEYS none*; DBSIZE")
    node.send(("DEL", *batch) for batch in batches(numbers[5:]))
    wait_until(lambda: node.metrics().get("tombstones", 0) == 0, LIMIT_S, "deletions are stable")
    counter.often("deleted", lines, numbers[:5])
    # These scans pass all keys that are left, and further short runs may follow each of them.
    counter.often("deleted", "SCAN 0; RANDOMKEY", numbers, 2 * GAP_ROWS * node.client.ok("DBSIZE"))


@shape("strings")
def strings(node, size, counter):
    count_strings(node, size, counter, f"{STRINGS}; {RAFT_STRINGS}")
    counter.often("flushed", "SET {new} 1, FLUSHDB, SCAN 0", range(size))


@shape("leaderless strings")
def leaderless_strings(node, size, counter):
    node.use_leaderless()
    count_strings(node, size, counter, STRINGS)


def fill_hashes_and_sets(node, size, per_key):
    for batch in batches(range(size)):
        key = batch[0] // per_key
        node.send([("HSET", f"h{key}", *pairs(batch, TEXT)), ("SADD", f"s{key}", *batch)])


def fill_collections(node, size, per_key):
    fill_hashes_and_sets(node, size, per_key)
    add = "for _, n in ipairs(ARGV) do redis.call('XADD', KEYS[1], n .. '-1', 'f', n) end"
    for batch in batches(range(size)):
        key = batch[0] // per_key
        node.send([("RPUSH", f"l{key}", *batch), ("ZADD", f"z{key}", *pairs(batch)),
                   ("EVAL", add, 1, f"x{key}", *batch)])
    node.send(words for key in range(size // per_key) for words in (
        ("XGROUP", "CREATE", f"x{key}", "g", 0),
        ("XREADGROUP", "GROUP", "g", "first", "STREAMS", f"x{key}", ">")))
    node.send([("SADD", "tiny", size - 1)])


@shape("many small collections")
def small_collections(node, size, counter):
    fill_collections(node, size, SMALL)
    counter.often("new", f"{HASHES}; {SETS}; {RAFT_COLLECTIONS}", range(size), per_key=SMALL)


@shape("one large collection of each type")
def large_collections(node, size, counter):
    lines = f"{HASHES}; {SETS}; {RAFT_COLLECTIONS}"
    fill_collections(node, size, size)
    counter.once(WHOLE_COLLECTIONS)
    counter.often("pending", "XADD x0 ACKED MAXLEN 1 * f 1", range(size), DESCENT_STEPS)
    counter.often("new", lines, range(size), DESCENT_STEPS)
    kept = size - size // 5
    node.send((*head, *batch) for batch in batches(range(kept))
              for head in (("HDEL", "h0"), ("SREM", "s0")))
    node.send([("LTRIM", "l0", kept, -1), ("ZREMRANGEBYSCORE", "z0", 0, kept),
               ("XTRIM", "x0", "MINID", kept)])
    counter.often("trimmed", lines, range(kept, size), DESCENT_STEPS)


@shape("one large hash whose fields expire")
def field_ttls(node, size, counter):
    lines = f"HRANDFIELD h0; {HASHES}; HEXPIRE h0 9999 FIELDS 1 {{n}}"
    fill_hashes_and_sets(node, size, size)
    for days in (1, 2):
        node.send(("HPEXPIRE", "h0", days * DAY_MS, "FIELDS", len(batch), *batch)
                  for batch in batches(range(5, size)))
    counter.often("renewed", lines, range(size), DESCENT_STEPS)
    node.send([("HPEXPIRE", "h0", 1, "FIELDS", size - 5, *range(5, size))])
    counter.often("expired", "HGETALL h0; " + lines, range(5), DESCENT_STEPS)


@shape("leaderless hashes and sets")
def leaderless_collections(node, size, counter):
    node.use_leaderless()
    fill_hashes_and_sets(node, size, SMALL)
    counter.often("small", f"{HASHES}; {SETS}", range(size), per_key=SMALL)


@shape("one large bitmap")
def bitmap(node, size, counter):
    bits = range(0, size * 8000, 8000)
    node.send(("SETBIT", "b", bit, 1) for bit in bits[::10])
    counter.often("new", "GETBIT b {n}; SETBIT b {n} 1; BITFIELD b INCRBY u8 {n} 1; BITPOS b 1;"
                  "BITCOUNT b {n} {n} BIT; STRLEN b; GETRANGE b 0 9", bits, DESCENT_STEPS)
    counter.once("BITCOUNT b; BITOP NOT inverse b")
    bit_count = 8 * APPENDED_SIZE * size // (10 * SIZE)
    node.send(("SETBIT", "appended", bit, 1) for bit in range(0, bit_count, 80000))
    counter.often("new", "APPEND appended x", bits, DESCENT_STEPS)


def run_long_script(node, body, size):
    """Runs a read-only script whose body begins after it has become a long one. Writes go on
    meanwhile, so it reads from a snapshot."""
    node.client.send(encode("EVAL_RO", f"for i = 1, 25e6 do end {body} return 1", 0, size))
    end = time.monotonic() + LIMIT_S
    with Resp(node.serve.resp(1), LIMIT_S) as writer:
        while not select.select([node.client.socket], [], [], 0.02)[0] and time.monotonic() < end:
            writer.ok("SET", "other", 1)
    equal(node.client.read(), 1)


@shape("long scripts beside writes")
def long_scripts(node, size, counter):
    node.send(words for batch in batches(range(size)) for words in (
        ("MSET", *pairs(batch)), ("HSET", "hash", *pairs(batch, TEXT))))
    node.send(("DEL", *batch) for batch in batches(range(size)))
    body = f"""redis.call('HGETALL', 'hash')
        for n = 1, ARGV[1] do redis.call('GET', n) end
        for n = 1, ARGV[1] / {ROWS_PER_CALL} do redis.call('KEYS', '*') end"""
    counter.count("reads and scans", lambda: run_long_script(node, body, size),
                  4 * GAP_ROWS * size // ROWS_PER_CALL)


main()
