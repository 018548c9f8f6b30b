#!/usr/bin/python3
"""An archive whose destination is moved, fills up, or loses and damages files."""
# takes: 8 s
# time limit: 600 s
import collections
import os
import re
import threading

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, contains, equal, expect, http_get, main, resp
from helpers.archiver import LIMIT_S, Archiver, url_of
from helpers.s3_mock import error
from helpers.s3_servers import MockS3

ONE_SHARD = ["--shards", 1]


def bases(archiver):
    return [base["folder"] for base in archiver.listing()["bases"]]


def has_noted_backup(cluster):
    return b"\nquorate_backup_timestamp_seconds 0\n" not in http_get(cluster.http(1), "/metrics")[2]


@case("a moved destination stops the archiver, and a base that lacks a file is replaced")
def moved():
    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster)) as archiver:
            archiver.destination = archiver.destination.rename(
                archiver.destination.with_name("moved"))
            equal(resp(cluster.resp(1), "SET", "key", "value"), "OK")
            equal(archiver.process.wait(LIMIT_S), 1)
            contains(archiver.process.stderr(), "was moved, deleted or unmounted")
        lost = max(archiver.destination.glob("bases/*/*.rows"))
        lost.unlink()
        with archiver:
            contains(archiver.process.stderr(), f"{lost} is missing")
            at = archiver.catch_up()
        contains(archiver.restore(at, "--verify-only"), "this is the state of")
        latest = archiver.restore("latest", "--verify-only")
        contains(latest, "replays to a state of 1 key;")  # Its first base is not sound.
        contains(latest, "this is the state of")


@case("a lost segment is noticed, and a new base makes later times restorable")
def lost_segment():
    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, destination=s3.url("archive")) as archiver:
            for key in ("first", "second"):
                equal(resp(cluster.resp(1), "SET", key, 1), "OK")
                archiver.catch_up()
            archiver.stop()
        (lost,) = [key for key, one in s3.objects.items() if b"second" in one.body]
        del s3.objects[lost]
        refusal = archiver.restore("latest", "--verify-only", code=1)
        (earlier,) = re.findall(r"--at (\S+) does not need it", refusal)
        contains(archiver.restore(earlier, "--verify-only"), "this is the state of")
        with archiver:
            contains(archiver.process.stderr(), f"{lost} is missing")
        contains(archiver.restore("latest", "--verify-only"), "of 2 keys")


@case("a base that is stored damaged is neither committed nor reported", long_only=True)
def damaged_base():
    def damage_new_rows(request):
        if request.operation == "put" and request.key.endswith("manifest.json"):
            key = max(key for key in list(s3.objects) if key.endswith(".rows"))
            body = s3.objects[key].body
            s3.store(key, body[:-1] + bytes([body[-1] ^ 1]))

    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, "--base-interval-s", 1, "--retain-s", 1,
                      destination=s3.url("archive")) as archiver:
            archiver.catch_up()
            archiver.stop()
        intact = bases(archiver)[-1]
        equal(resp(cluster.resp(1), "SET", "key", "value"), "OK")
        cluster.processes[1].stop()  # It forgets the last report.
        cluster.start_all()
        s3.fault_for = damage_new_rows
        with archiver:
            archiver.wait_for_message("will be taken again")
            archiver.catch_up()
            equal(bases(archiver)[-1], intact)
            expect(not has_noted_backup(cluster))
            s3.fault_for = lambda request: None
            archiver.wait(lambda: has_noted_backup(cluster), "a base is reported")
        archiver.backup("--verify")


@case("a confirmed retention frees a store that has no room for a segment", long_only=True)
def full():
    def refuse_segments(request):
        if request.operation == "put" and request.key.endswith(".segment") and any(
                first in key for key in list(s3.objects)):
            return error(403, "QuotaExceeded")

    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, "--base-interval-s", 1,
                      destination=s3.url("archive")) as archiver:
            equal(resp(cluster.resp(1), "SET", "first", 1), "OK")
            archiver.wait(lambda: len(bases(archiver)) > 1, "a second base")
            first, second_ms = bases(archiver)[0], archiver.listing()["bases"][1]["time_ms"]
            archiver.wait(lambda: archiver.catch_up() > second_ms + 1000, "the base is 1 s old")
            s3.fault_for = refuse_segments
            equal(resp(cluster.resp(1), "SET", "second", 2), "OK")
            archiver.wait_for_message("QuotaExceeded")
            archiver.wait_for_message("restart with a shorter --retain-s and --confirm-retention")
        archiver.flags = ("--retain-s", 1, "--confirm-retention")
        with archiver:
            archiver.catch_up()
        contains(archiver.restore("latest", "--verify-only"), "of 2 keys")


@case("a base that is due does not wait for a second round of deletions", long_only=True)
def slow_deletion():
    is_deleting, may_delete = threading.Event(), threading.Event()

    def delay_first_base(request):
        if request.operation == "delete" and "bases/00000001/" in request.key:
            is_deleting.set()
            may_delete.wait(LIMIT_S)

    def write():
        equal(resp(cluster.resp(1), "SET", "key", os.urandom(8)), "OK")

    def place_of(operation, folder):
        return next((place for place, request in enumerate(list(s3.log))
                     if request.operation == operation and folder in request.key), None)

    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, "--base-interval-s", 1, "--retain-s", 8,
                      destination=s3.url("archive")) as archiver:
            s3.fault_for = delay_first_base
            archiver.wait(lambda: write() or is_deleting.is_set(), "a base is deleted")
            oldest, *_, newest = archiver.listing()["bases"]
            expiring, due = oldest["folder"], f"bases/{int(newest['folder'][-8:]) + 1:08}"
            write()
            archiver.wait(lambda: archiver.catch_up() > newest["time_ms"] + 1000 and
                          expiring not in bases(archiver), "a base expires, and another is due")
            s3.log.clear()
            may_delete.set()
            archiver.wait(lambda: None not in (place_of("put", due), place_of("delete", expiring)),
                          "both jobs")
        expect(place_of("put", due) < place_of("delete", expiring))


@case("--verify reads a file that several bases share once", long_only=True)
def shared_files():
    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        archiver = Archiver(url_of(cluster) | s3.env, "--leaderless-interval-s", 1,
                            destination=s3.url("archive"))
        archiver.quorate("keyspace", "create", "carts", "--engine", "leaderless", *ONE_SHARD)
        with Resp(cluster.resp(1), LIMIT_S) as client:
            client.ok("SELECT", "carts")
            for i in range(50):
                client.ok("SET", i, os.urandom(4000))
            with archiver:
                client.ok("SET", "in a delta", 1)
                count = len(bases(archiver))
                archiver.wait(lambda: len(bases(archiver)) > count + 2, "more bases")
                archiver.stop()
        s3.log.clear()
        archiver.backup("--verify")
        reads = collections.Counter(request.key for request in s3.requests("get")
                                    if request.key.endswith((".shard", ".delta")))
        equal(list(reads.values()), [1, 1], str(reads))


@case("a single backup spares the shared files in a pruned folder of a series", long_only=True)
def pruned_folder():
    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        equal(resp(cluster.resp(1), "SET", "key", os.urandom(100_000)), "OK")
        series = Archiver(url_of(cluster) | s3.env, destination=s3.url("series"))
        for _ in range(2):
            series.backup("--keep", 1)
        (pruned,) = [os.path.dirname(key) for key in s3.objects if key.endswith(".shard")]
        equal(resp(cluster.resp(1), "SET", "key", "changed"), "OK")
        contains(series.quorate("backup", s3.url(pruned), code=1), "later backups may share")
        series.backup("--verify")


if __name__ == "__main__":
    main()
