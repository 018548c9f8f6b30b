"""The part `replay` of `make bench NAME=archive`: how a restore's cost grows with the archive.

One node with eight shards is filled, an archiver takes a base, and a client overwrites random
elements with incompressible values. The node then stops. `restore --verify-only` does all that a
restore does before it writes to a cluster: once for the base alone, and once with the log.
"""
import os
import random
import re
import shutil
import socket
import sys
import time

from catch_up import MB, disk_usage  # It adds tests/e2e to the path.
from harness import QUORATE, Process, Serve, contains, equal, expect, new_directory
from helpers.archiver import Archiver, url_of

LIMIT_S = 3600
TOOL_MIB = 256
GROWTH_MAX = 1.5  # Of the CPU time for each byte, from one size to ten times as much.
VALUE_SIZE = 200
BATCH = 1000
TRIES = 20
NOISE = random.Random(1).randbytes(4 * MB)
UNITS = {"B": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40}


def value():
    at = int(random.random() * (len(NOISE) - VALUE_SIZE))
    return NOISE[at:at + VALUE_SIZE]


def command(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(w), w) for w in words)


class Strings:
    """Keys of 200 bytes. The log has one SET for every four."""
    name = "strings"
    SET = b"*3\r\n$3\r\nSET\r\n$12\r\nkey:%%08d\r\n$%d\r\n%%b\r\n" % VALUE_SIZE

    def __init__(self, size):
        self.count = int(size // VALUE_SIZE)
        self.write_count = self.count // 4

    def fill(self):
        return (self.SET % (index, value()) for index in range(self.count))

    def overwrite(self):
        return self.SET % (int(random.random() * self.count), value())

    def key_count(self):
        return self.count


class Collections:
    """Four fifths are hashes of 100 fields of 200 bytes, and the rest is eight sorted sets with
    members of 100 bytes. The log has a write for every 4,000 bytes: HSET and ZINCRBY in turn."""
    name = "collections"
    FIELDS, SETS, MEMBER_SIZE = 100, 8, 100

    def __init__(self, size):
        self.hashes = int(size * 0.8 // (self.FIELDS * VALUE_SIZE))
        self.members = int(size * 0.2 // (self.SETS * self.MEMBER_SIZE))
        self.write_count = int(size // 4000)
        self.is_hash_turn = False

    def member(self, index):
        at = index * self.MEMBER_SIZE % (len(NOISE) - self.MEMBER_SIZE)
        return b"%08d" % index + NOISE[at:at + self.MEMBER_SIZE - 8]

    def fill(self):
        for key in range(self.hashes):
            yield command(b"HSET", b"hash:%d" % key, *(
                word for field in range(self.FIELDS) for word in (b"%d" % field, value())))
        for key in range(self.SETS):
            for first in range(0, self.members, self.FIELDS):
                yield command(b"ZADD", b"zset:%d" % key, *(
                    word for index in range(first, min(first + self.FIELDS, self.members))
                    for word in (b"%d" % index, self.member(index))))

    def overwrite(self):
        self.is_hash_turn = not self.is_hash_turn
        if self.is_hash_turn:
            return command(b"HSET", b"hash:%d" % random.randrange(self.hashes),
                           b"%d" % random.randrange(self.FIELDS), value())
        return command(b"ZINCRBY", b"zset:%d" % random.randrange(self.SETS),
                       b"%d" % random.randrange(-self.members // 2, self.members // 2),
                       self.member(random.randrange(self.members)))

    def key_count(self):
        return self.hashes + self.SETS


SHAPES = {shape.name: shape for shape in (Strings, Collections)}


def send_all(port, commands):
    """Pipelines them in batches, each of which ends with a PING. A batch is repeated if the node
    refuses a part of it, as it may on a busy machine."""
    def refusal(batch):
        connection.sendall(b"".join(batch) + command(b"PING"))
        replies = b"\n"
        while not replies.endswith(b"+PONG\r\n"):
            received = connection.recv(MB)
            expect(received, "the node has closed the connection")
            replies += received
        return re.search(rb"\n-[A-Z].*", replies)

    def send(batch):
        for _ in range(TRIES):
            found = refusal(batch)
            if not found:
                return
            print(f"warning: repeating a batch after {found[0].strip()}", file=sys.stderr)
            time.sleep(1)
        raise AssertionError(f"the node has refused a batch {TRIES} times")

    with socket.create_connection(("127.0.0.1", port), LIMIT_S) as connection:
        batch, size = [], 0
        for one in commands:
            batch.append(one)
            size += len(one)
            if len(batch) == BATCH or size > MB:
                send(batch)
                batch, size = [], 0
        send(batch)


def make_archive(shape, destination):
    random.seed(1)
    with Serve(1, ["--shards", 8, "--table-memory", "1G"]) as cluster:
        cluster.start_all()
        send_all(cluster.resp(1), shape.fill())
        archiver = Archiver(url_of(cluster), "--base-replay-s", "1d", destination=destination)
        archiver.start()
        archiver.wait_for_message("following:", LIMIT_S)
        send_all(cluster.resp(1), (shape.overwrite() for _ in range(shape.write_count)))
        archiver.catch_up()
        archiver.stop()
        equal(len(archiver.listing()["bases"]), 1, "bases")
    shutil.rmtree(cluster.directory)


class Rehearsal:
    """One `restore --verify-only`: its CPU time, peak memory, and peak and announced scratch space.
    """

    def __init__(self, source, shape):
        scratch = new_directory()
        process = Process([QUORATE, "restore", source, "--verify-only", "--scratch-dir", scratch],
                          new_directory())
        self.scratch_size, pid, until = 0, 0, time.monotonic() + LIMIT_S
        while not pid:
            expect(time.monotonic() < until, "the restore has not ended")
            self.scratch_size = max(self.scratch_size, disk_usage(scratch))
            time.sleep(0.05)
            pid, status, usage = os.wait4(process.pid, os.WNOHANG)
        equal(status, 0, process.stderr())
        contains(process.stdout(), f" {shape.key_count()} keys")
        self.cpu_s, self.mib = usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024
        number, unit = re.search(r"needs up to ([\d.]+) (\w+)", process.stderr()).groups()
        self.announced_size = float(number) * UNITS[unit]


def measure(table, shape, archive):
    """Returns the CPU time of the whole restore."""
    base = Rehearsal(archive / "bases" / "00000001", shape)
    whole = Rehearsal(archive, shape)
    base_size = disk_usage(archive / "bases")
    table.row("the base alone: size; CPU time", f"{base_size / MB:.0f} MB; {base.cpu_s:.1f} s, or "
              f"{base.cpu_s / base_size * 1e9:.1f} ns a byte")
    table.row(f"with {shape.write_count:,} writes: CPU time", f"{whole.cpu_s:.1f} s, or "
              f"{(whole.cpu_s - base.cpu_s) / shape.write_count * 1e6:.1f} µs more for each")
    mib = max(base.mib, whole.mib)
    table.row("peak memory", f"{mib:.0f} MiB", f"{TOOL_MIB} MiB", mib < TOOL_MIB)
    for what, run in (("the base alone", base), ("the whole", whole)):
        table.row(f"scratch space of {what}", f"{run.scratch_size / MB:.0f} MB",
                  f"{run.announced_size / MB:.0f} MB", run.scratch_size <= run.announced_size)
    return whole.cpu_s


def run(options, table):
    for name in options.shapes:
        previous = None
        for gigabytes in sorted(options.replay_gb):
            table.subject = f"{gigabytes:g} GB of {name}"
            shape = SHAPES[name](round(gigabytes * 1000) * MB)
            archive = (options.keep or new_directory()).resolve() / f"{name}-{gigabytes:g}"
            if not archive.exists():
                make_archive(shape, archive)
            cpu_s = measure(table, shape, archive)
            if not options.keep:
                shutil.rmtree(archive)
            if previous:
                factor, growth = gigabytes / previous[0], cpu_s / previous[1]
                table.row(f"CPU time for {factor:g} times the size", f"{growth:.1f} times",
                          f"{GROWTH_MAX * factor:g}", growth <= GROWTH_MAX * factor)
            previous = gigabytes, cpu_s
