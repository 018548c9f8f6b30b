#!/usr/bin/python3
"""The archiver's retention, its rereading, bases by the cost of replay, and its health check."""
# takes: 60 s
# time limit: 600 s
import contextlib
import os
import re
import shutil
import struct
import time

import e2e_path  # noqa: F401
from harness import Serve, case, contains, equal, expect, main, new_directory, resp, run
from helpers.archiver import Archiver, url_of
from helpers.s3_mock import error
from helpers.s3_servers import MockS3
from helpers.skewed_clocks import wall_clock_env

ONE_SHARD = ["--shards", 1]
DAY_MS = 24 * 3600 * 1000


class Site(Serve):
    """One node. It and the programs that get `clock_env` share a clock that the test sets."""

    def __init__(self):
        super().__init__(1, ONE_SHARD)
        self.clock_file = new_directory() / "clock"
        self.clock_file.write_bytes(struct.pack("q", 0))
        self.clock_env = wall_clock_env(self.clock_file)

    def start(self, node, env=None, name=None, **changes):
        return super().start(node, self.clock_env, name, **changes)

    def shift(self, shift_ms):
        with open(self.clock_file, "r+b") as file:
            file.write(struct.pack("q", shift_ms))


def bases(archiver):
    return [base["folder"] for base in archiver.listing()["bases"]]


def write(cluster):
    equal(resp(cluster.resp(1), "SET", "key", os.urandom(8)), "OK")


def add_bases(archiver, cluster, count):
    archiver.wait(lambda: len(bases(archiver)) >= count or write(cluster), f"{count} bases")


def run_once(archiver, cluster, *flags):
    """Restarts the archiver until it has committed a write, and returns its log."""
    archiver.flags = flags
    with archiver:
        write(cluster)
        archiver.stop()
    return archiver.process.stderr()


def flip_bit(path):
    contents = bytearray(path.read_bytes())
    contents[len(contents) // 2] ^= 1
    path.with_name(".damaged").write_bytes(contents)
    path.with_name(".damaged").replace(path)


@case("neither a jump of the clocks nor a restart deletes history, but a confirmation does")
def accidents():
    with Site() as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster) | cluster.clock_env, "--retain-s", "30d",
                      "--base-interval-s", 1) as archiver:
            add_bases(archiver, cluster, 2)
            cluster.shift(400 * DAY_MS)
            archiver.wait(lambda: archiver.listing()["ranges"][-1]["to_ms"] >
                          time.time() * 1000 + 399 * DAY_MS, "the archive is in the future")
            archiver.stop()
        kept = bases(archiver)
        equal(kept[0], "bases/00000001")
        contains(run_once(archiver, cluster), "the retention is 30 days")
        contains(run_once(archiver, cluster, "--retain-s", 1),
                 "changes from 30 days to 1 second in about 1 day")
        listing = archiver.listing()
        equal((listing["retain_s"], listing["pending_retain_s"]), (30 * DAY_MS // 1000, 1))
        flip_bit(max(archiver.destination.glob("retention/*")))
        log = run_once(archiver, cluster)
        expect(".retention is damaged" in log and "to 30 days" in log, log)
        shutil.rmtree(archiver.destination / "retention")
        contains(run_once(archiver, cluster), "from one that is not stored to 7 days")
        equal(bases(archiver)[:len(kept)], kept)
        archiver.flags = ("--retain-s", 1, "--confirm-retention")
        with archiver:
            archiver.wait(lambda: not list(archiver.destination.glob("bases/00000001/*")),
                          "the first base is deleted")
            contains(archiver.process.stderr(), "deleting bases/00000001 and the history from")
        contains(archiver.backup("--follow", "--confirm-retention", code=2), "--retain-s")


@case("a shorter retention takes effect after its grace period", long_only=True)
def grace():
    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        archiver = Archiver(url_of(cluster))
        run_once(archiver, cluster, "--retain-s", 5)
        run_log = run_once(archiver, cluster, "--retain-s", 1)
        contains(run_log, "changes from 5 seconds to 1 second")
        with archiver:
            archiver.wait_for_message("the retention is 1 second")
        expect(len(list(archiver.destination.glob("retention/*"))) <= 3)


@case("the loss of the newest retention object undoes no raise")
def lost_raise():
    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        archiver = Archiver(url_of(cluster))
        run_once(archiver, cluster, "--retain-s", "1d")
        run_once(archiver, cluster, "--retain-s", "30d")
        max(archiver.destination.glob("retention/*")).unlink()
        contains(run_once(archiver, cluster), "the retention is 30 days")


@contextlib.contextmanager
def full_bucket(suffixes, *flags):
    """A stopped archiver, its bases and its cluster. The bucket refuses objects with those suffixes
    until the first base is deleted."""
    def refuse(request):
        if request.operation == "put" and request.key.endswith(suffixes) and any(
                f"{before[0]}/" in key for key in list(s3.objects)):
            return error(403, "QuotaExceeded")

    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, "--base-interval-s", 1, *flags,
                      destination=s3.url("archive")) as archiver:
            add_bases(archiver, cluster, 3)
            archiver.stop()
        before = bases(archiver)
        s3.fault_for = refuse
        yield archiver, before, cluster


def check_confirmation(suffixes):
    with full_bucket(suffixes) as (archiver, before, cluster):
        archiver.flags += ("--retain-s", 1)
        write(cluster)
        archiver.start()
        archiver.wait(lambda: re.search("destination is full,", archiver.process.stderr()),
                      "the archiver finds no room")
        archiver.process.kill()
        contains(archiver.process.stderr(), "restart with --retain-s 1 --confirm-retention")
        equal(bases(archiver), before)
        archiver.backup("--verify")
        archiver.flags += ("--confirm-retention",)
        with archiver:
            archiver.wait(lambda: bases(archiver)[-1] != before[-1] or write(cluster), "a base")
            archiver.stop()
        expect(before[0] not in bases(archiver))
        archiver.backup("--verify")


@case("a full destination deletes nothing for a shorter retention until that is confirmed")
def full():
    check_confirmation((".segment", ".catalog", ".retention", ".rows"))


@case("nor does a base that does not fit", long_only=True)
def no_room_for_base():
    check_confirmation(".rows")


@case("when the grace period ends, a full destination gives up the oldest base", long_only=True)
def full_after_grace():
    with full_bucket(".segment", "--retain-s", 20) as (archiver, before, cluster):
        archiver.flags = ("--retain-s", 1)
        with archiver:
            deletions = re.findall(r"deleting (\S+) .*: (.*)", archiver.process.stderr())
        equal(deletions[0][0], before[0])
        equal([name for name, cause in deletions[1:] if "is full" in cause], [])
        archiver.backup("--verify")


@case("a flipped bit in the newest base or its log brings a new base, at a start or later")
def rereading():
    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        archiver = Archiver(url_of(cluster))
        run_once(archiver, cluster)
        damaged = max(archiver.destination.glob("bases/*/*.rows"))
        flip_bit(damaged)
        archiver.flags = ("--reread-interval-s", 1)
        with archiver:
            log = archiver.process.stderr()
            expect(re.search(f"{damaged} is damaged.*02 is complete.*following:", log, re.S), log)
            write(cluster)
            archiver.catch_up()
            damaged = max(archiver.destination.glob("log/*/*.segment"))
            flip_bit(damaged)
            archiver.wait_for_message("bases/00000003 is complete")
            contains(archiver.process.stderr(), f"{damaged} is damaged")
            at = archiver.catch_up()
        contains(archiver.restore(at, "--verify-only"), "of 1 key;")


@case("rereading keeps to its rate, and holds up neither the log nor a stop", long_only=True)
def rereading_rate():
    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        equal(resp(cluster.resp(1), "SET", "large", os.urandom(1 << 20)), "OK")
        archiver = Archiver(url_of(cluster) | s3.env, destination=s3.url("archive"))
        run_once(archiver, cluster)
        key = max(s3.objects, key=lambda key: len(s3.objects[key].body))
        s3.store(key, s3.objects[key].body[:-1] + bytes([s3.objects[key].body[-1] ^ 1]))
        expect("is damaged" not in run_once(archiver, cluster, "--reread-rate", "1K"))
        contains(run_once(archiver, cluster), "is damaged")


@case("a log that compresses well brings a base by its cost of replay, also across a restart")
def replay_cost():
    def write_many():
        for _ in range(4):  # Each counts as 10,000 writes, or 0.15 s.
            equal(resp(cluster.resp(1), "MSET", *["a", "b"] * 10000), "OK")

    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster), "--base-replay-s", 1) as archiver:
            write_many()
            archiver.catch_up()
            archiver.stop()
        with archiver:
            equal(len(bases(archiver)), 1)
            write_many()
            archiver.wait_for_message("bases/00000002 is complete")


@case("the health check fails while the store or the cluster does, and after a stop")
def health():
    path = new_directory() / "health"

    def check(*flags):
        return run([archiver.program, "backup", archiver.destination, "--health",
                    "--health-file", path, *flags])

    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        archiver = Archiver(url_of(cluster) | s3.env, "--health-file", path,
                            destination=s3.url("archive"))
        contains(check()[2], "No such file")
        path.write_text("notes")
        contains(archiver.backup("--follow", *archiver.flags, code=1), "not a health file")
        equal(path.read_text(), "notes")
        path.unlink()
        with archiver:
            archiver.wait(lambda: check()[0] == 0, "the check passes")
            for breaks, mends in (
                    (lambda: setattr(s3, "fault_for", refuse_segments) or write(cluster),
                     lambda: setattr(s3, "fault_for", lambda request: None)),
                    (cluster.processes[1].kill, cluster.start_all)):
                breaks()
                archiver.wait(lambda: "no progress for" in check("--health-limit-s", 2)[2],
                              "the check fails")
                mends()
                archiver.wait(lambda: check("--health-limit-s", 2)[0] == 0, "the check passes")
            archiver.stop()
        equal(check()[0], 1)


def refuse_segments(request):
    if request.operation == "put" and request.key.endswith(".segment"):
        return error(403, "AccessDenied")


if __name__ == "__main__":
    main()
