#!/usr/bin/python3
"""`make bench NAME=turns`: the event loop's longest turn for each command on its largest input.

usage: tests/bench/turns.py [--scale X] [--part PART ...] [--only COMMAND ...] [--all] [-- FLAG ...]

One node runs the recipes of tests/e2e/helpers/memory_sweep.py, which has one for every row of the
command table, on millions of short elements. So each reaches the limit on its arguments, its reply
or its work. The recipes in LARGEST add the inputs that the sweep lacks. Flags after `--` go to the
node.

Meanwhile another process sends PING after PING. A turn is the CPU time that the event loop has used
while one PING waited, from the command's first byte until the node has answered a later write.

Prints the turns above a quarter of the limit as Markdown, or with --all each one. Fails if a turn
exceeds 100 ms, unless docs/reference/limits.md names the cause: the command, or a large message.
"""
import argparse
import functools
import multiprocessing
import os
import pathlib
import re
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e")]
from harness import Resp, Serve, encode, equal, expect  # noqa: E402
from helpers import memory_sweep  # noqa: E402
from probes import machine  # noqa: E402

TURN_MAX_MS = 100
MIB = 1 << 20
LARGE_REQUEST = 4 * MIB
LARGE_REPLY = 8 * MIB
LIMIT_S = 300
ARGUMENTS = 1_000_000
# A reply of 64 MiB holds the list, and a command can just store the others within its work limit.
COUNTS = {"list": 5_000_000, "set": 2_000_000, "hash": 1_000_000, "zset": 1_000_000,
          "stream": 1_000_000}
PARTS = ("none", "bitmap", "expiry", *COUNTS)
END = b"the end of the reply"
SESSIONS = "for n = 1, tonumber(ARGV[1]) do redis.call(ARGV[2], ARGV[3] .. n, unpack(ARGV, 4)) end"
ENTRIES = "for n = ARGV[1], ARGV[2] do redis.call('XADD', KEYS[1], n .. '-1', 'f', n) end"

# In the syntax of the sweep. `@many` is the most arguments, and `@half` half of that. `A & B` is
# one measurement of several commands; `@wait` lets 50 ms pass.
LARGEST = {"none": """
mset {a}k%,1*@half; mget {a}k%*@many; exists {a}k%*@many; touch {a}k%*@many; watch {a}k%*@third
del {a}k%*@many; msetnx {a}k%,1*@half; unlink {a}k%*@many; msetex @half {a}k%,1*@half EX 100000
del {a}k%*@many; multi & incr_each & exec; set {a}large @largest; get {a}large
append {a}large @empty; dump {a}large; copy {a}large @to; mget {a}large*3; bitcount {a}large
bitop XOR @to {a}large*128; setbit {a}large 0 1; pfadd {a}sketch %*@many; pfcount {a}sketch*65536
pfmerge @to {a}sketch*65535; bitfield @to SET,u8,#%,1*@quarter
eval @sessions 1 @to @half SET {a}script: 1
""", "bitmap": """
setbit {a}sparse @last_bit 1; bitop NOT {a}dense {a}sparse; bitcount {a}dense; bitpos {a}dense 0
bitop AND @to {a}dense {a}sparse; bitop XOR @to {a}dense*4; copy {a}dense @to
getrange {a}dense 0 67000000; eval @call 1 @to BITCOUNT {a}dense; multi & bitcount {a}dense & exec
set @to 1 & bitcount {a}dense & set @to 2; bitfield {a}dense SET,u8,1%0000,1*@chunks; del {a}dense
""", "expiry": """
eval @sessions 1 @to @half SET {a}session: 1 EX 86400
eval @sessions 1 @to @half EXPIRE {a}session: 90000; set {a}lock 1 PX 20 & @wait & get {a}lock
dbsize; keys *; eval @sessions 1 @to @half DEL {a}session:; scan 0; randomkey; flushdb
""", "set": """
sunionstore {b}to @set; sintercard 2 @set {b}to; del {b}to
""", "zset": """
zunionstore {b}to 1 @zset; del {b}to
"""}


@functools.lru_cache(maxsize=16)
def repeated(parts, count):
    """The encoding of `count` groups of words, in which `%` counts."""
    def bulk(word):
        return b"$%d\r\n%s\r\n" % (len(word), word)
    columns = [[bulk(part.replace(b"%", b"%d" % i)) for i in range(count)]
               if b"%" in part[:20] else [bulk(part)] * count for part in parts]
    return b"".join(word for row in zip(*columns) for word in row)


def loop_cpu_ms(pid):
    return int(pathlib.Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0]) / 1e6


def probe(port, pid, longest, count):
    if os.geteuid() == 0:
        os.nice(-10)  # A probe that is not scheduled would take several turns for one.
    with Resp(port, LIMIT_S) as client:
        while True:
            before = loop_cpu_ms(pid)
            client.command("PING")
            longest.value = max(longest.value, loop_cpu_ms(pid) - before)
            count.value += 1
            time.sleep(0.002)


class Bench(memory_sweep.Sweep):
    def __init__(self, port, pid, scale):
        super().__init__(port)
        self.pid = pid
        self.has_large_message = False  # In the last measurement.
        self.counts = {kind: int(count * scale) for kind, count in COUNTS.items()}
        many = int(ARGUMENTS * scale)
        self.numbers = {"@many": many, "@half": many // 2, "@third": many // 3,
                        "@quarter": many // 4, "@chunks": int(32768 * scale),
                        "@last_bit": int(2 ** 32 * scale) - 1}
        self.longest = multiprocessing.Value("d", 0, lock=False)
        self.probes = multiprocessing.Value("q", 0, lock=False)
        self.prober = multiprocessing.Process(target=probe, daemon=True,
                                              args=(port, pid, self.longest, self.probes))
        self.prober.start()

    def element(self, number):
        return b"%d" % number

    def fill(self, kind):
        """Keeps a copy, from which `restore` renews the collection."""
        key, count = "{a}whole", self.counts[kind]
        self.must(["DEL", key])
        for first in range(0, count, 250_000):
            numbers = range(first, min(first + 250_000, count))
            if kind == "stream":
                self.must(["EVAL", ENTRIES, 1, key, numbers[0], numbers[-1]])
            elif kind in ("list", "set"):
                items = [b"1", b"0"] * (len(numbers) // 2) if kind == "list" else numbers
                self.must(["RPUSH" if kind == "list" else "SADD", key, *items])
            else:
                self.must(["HSET" if kind == "hash" else "ZADD", key,
                           *(n for n in numbers for _ in range(2))])
        if kind == "stream":
            self.must(["XGROUP", "CREATE", key, "g", 0])

    def restore(self, kind):
        if self.sizes([kind])[0] < 0.9 * self.counts[kind]:
            self.must(["COPY", "{a}whole", "{a}" + kind, "REPLACE"])

    def widen(self, line):
        """Raises the counts of a recipe of the sweep to their limits."""
        many = 10_000 if line.startswith("xclaim") else self.numbers["@many"]
        many = many // 40 if line.startswith("q.bitrestore") else many
        for old, new in (("7000", many), ("3500", many // 2), ("-50000", -many)):
            line = re.sub(rf"(?<=[ *]){old}\b", str(new), line)
        return line

    def encode_line(self, line):
        if line == "incr_each":
            return b"".join(encode("INCR", f"{{a}}k{i}") for i in range(self.numbers["@third"]))
        names = {"@largest": b"v" * (16 * MIB), "@sessions": SESSIONS, "@call": memory_sweep.CALL,
                 **self.numbers}
        count, data = 0, []
        for word in line.split():
            group = re.fullmatch(r"(.+)\*(\d+|@\w+)", word)
            words = [each for part in (group[1].split(",") if group else [word])
                     for each in ([names[part]] if part in names else self.expand(part, "{a}to"))]
            times = int(names.get(group[2], group[2])) if group else 1
            parts = tuple(part if isinstance(part, bytes) else str(part).encode() for part in words)
            data.append(repeated(parts, times) if group else encode(*parts).partition(b"\r\n")[2])
            count += len(parts) * times
        return b"*%d\r\n" % count + b"".join(data)

    def exchange(self, data):
        """Returns the first line of the replies, and skips the rest without parsing it."""
        self.client.send(data + encode("ECHO", END))
        first, tail, size = self.client.line(), b"", 0
        while not tail.endswith(END + b"\r\n"):
            received = self.client.file.read1(4 * MIB)
            expect(received, "the node closed the connection")
            tail, size = (tail + received[-64:])[-64:], size + len(received)
        self.has_large_message |= len(data) >= LARGE_REQUEST or size >= LARGE_REPLY
        return first.decode(errors="replace")

    def await_probe(self):
        wanted = self.probes.value + 2
        while self.probes.value < wanted:
            expect(self.prober.is_alive(), "the probe has ended")
            time.sleep(0.001)

    def measure(self, line):
        """Returns the longest turn and the CPU time in ms, and the start of the reply."""
        batches = [b"".join(self.encode_line(command.strip()) for command in batch.split("&")
                            if command.strip()) for batch in line.split("@wait")]
        self.await_probe()
        self.has_large_message = False
        self.longest.value, before = 0, loop_cpu_ms(self.pid)
        for number, batch in enumerate(batches):
            time.sleep(0.05 if number > 0 else 0)
            reply = self.exchange(batch)
        self.must(["UNWATCH"], ["DEL", "{a}to"])
        self.await_probe()
        expect(reply[0] != "-" or memory_sweep.EXPECTED.search(reply) or "xrestore" in line,
               f"{line}: {reply}")
        return self.longest.value, loop_cpu_ms(self.pid) - before, reply[:24]


def lines_of(part, bench):
    swept = memory_sweep.lines_by_kind(memory_sweep.recipes()).get(part, [])
    added = [line.strip() for line in re.split("[;\n]", LARGEST.get(part, "")) if line.strip()]
    return [bench.widen(line) for _, _, line in swept if line != "flushdb"] + added


def is_wanted(line, only):
    return not only or line.split()[0] in only


def run_part(part, bench, only):
    """Yields the line and the results of each measurement. The recipes of LARGEST build on each
    other, so all of them up to the last wanted one run."""
    lines = lines_of(part, bench)
    while lines and not is_wanted(lines[-1], only):
        lines.pop()
    if lines and part in COUNTS:
        bench.fill(part)
    if lines and part in ("none", "list"):
        bench.prepare()
    for line in lines:
        if is_wanted(line, only) or part not in COUNTS:
            if "@" + part in line.split():
                bench.restore(part)
            result = bench.measure(line)
            if is_wanted(line, only):
                yield line, result
    bench.must(["FLUSHDB"])


def is_documented(line):
    manual = (ROOT / "docs/reference/limits.md").read_text()
    section = manual.partition("\n## Long commands\n")[2].partition("\n## ")[0]
    rows = [row for row in section.splitlines() if row.startswith("|")]
    name = "COPY ... DB" if re.match("copy .* DB ", line) else line.split()[0].upper()
    name = "...STORE" if re.match(r"\w+store {b}", line) else name
    return any(f"`{name}`" in row for row in rows)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--scale", type=float, default=1)
    parser.add_argument("--part", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--only", nargs="+", type=str.lower, default=[])
    parser.add_argument("--all", action="store_true")
    parser.add_argument("flags", nargs="*")
    arguments = parser.parse_args()
    equal(memory_sweep.commands_without_recipe(), [], "commands without a recipe")
    missed, count = [], 0
    print(machine(), end="\n\n")
    print("| command | longest turn, ms | CPU time, ms | reply |\n|---|--:|--:|---|")
    with Serve(1, ["--shards", "2", "--request-timeout-ms", "100000", *arguments.flags]) as node:
        node.start_all()
        bench = Bench(node.resp(1), node.processes[1].pid, arguments.scale)
        for part in arguments.part:
            for line, (turn_ms, cpu_ms, reply) in run_part(part, bench, arguments.only):
                count += 1
                if turn_ms > TURN_MAX_MS / 4 or arguments.all:
                    print(f"| `{line}` | {turn_ms:.0f} | {cpu_ms:.0f} | `{reply}` |", flush=True)
                if turn_ms > TURN_MAX_MS and not (bench.has_large_message or is_documented(line)):
                    missed.append(line)
        bench.prober.terminate()
    expect(count > 0, "no recipe has such a command")
    print(f"\n{count} measurements")
    expect(not missed, f"turns above {TURN_MAX_MS} ms: {missed}")


if __name__ == "__main__":
    main()
