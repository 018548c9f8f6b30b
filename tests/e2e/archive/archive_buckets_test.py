#!/usr/bin/python3
# takes: 6 s
# time limit: 600 s
"""The archiver on buckets that differ from a plain one: in conditions, logins and versions."""
import collections

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, contains, equal, expect, main, new_directory, note, resp,
                     run)
from helpers.archiver import Archiver, url_of
from helpers.s3_mock import ROLE, error
from helpers.s3_servers import Minio, MockS3

ONE_SHARD = ["--shards", 1]


def write_and_restore(cluster, archiver, count):
    equal(resp(cluster.resp(1), "SET", f"key{count}", 1), "OK")
    contains(archiver.restore(archiver.catch_up(), "--verify-only"), f"of {count} key")


@case("an archive goes on after a kill, with web identity and ETags that match only unquoted")
def _():
    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        s3.conditions, s3.web_token, s3.keeps_session = "unquoted", "token", True
        token = new_directory() / "token"
        token.write_text(s3.web_token)
        env = {**url_of(cluster), **s3.env, "AWS_ACCESS_KEY_ID": "", "AWS_ROLE_ARN": ROLE,
               "AWS_WEB_IDENTITY_TOKEN_FILE": str(token)}
        archiver = Archiver(env, destination=s3.url("a"))
        for count in (1, 2):
            with archiver:
                write_and_restore(cluster, archiver, count)
                expect("conditional" not in archiver.process.stderr())


@case("an archiver replaces a base in a cold storage class, and --list offers none of its times")
def _():
    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        archiver = Archiver(url_of(cluster) | s3.env, destination=s3.url("a"))
        with archiver:
            write_and_restore(cluster, archiver, 1)
            archiver.stop()
        s3.fault_for = lambda request: (
            error(403, "InvalidObjectState")
            if request.operation == "get" and "bases/00000001/" in request.key else None)
        contains(archiver.restore("latest", "--verify-only", code=1), "in a cold storage class")
        equal(archiver.listing()["ranges"], [])
        contains(run([QUORATE, "backup", archiver.destination, "--list"], env=archiver.env)[2],
                 "in a cold storage class")
        with archiver:
            archiver.wait_for_message("bases/00000002 is complete")
            write_and_restore(cluster, archiver, 2)
            (times,) = archiver.listing()["ranges"]
            archiver.restore(times["from"], "--verify-only")


@case("an archiver warns of a server that ignores conditions, and refuses one that fails them")
def _():
    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        archiver = Archiver(url_of(cluster) | s3.env, destination=s3.url("a"))
        s3.conditions = "failing"
        contains(archiver.backup("--follow", code=1), "conditional writes do not work")
        equal(s3.objects, {})
        s3.conditions = "ignored"
        with archiver:
            contains(archiver.process.stderr(), "has no conditional writes")
            write_and_restore(cluster, archiver, 1)


@case("in a locked bucket, a running archiver writes no second version of any object",
      long_only=True)
def _():
    with Serve(1, ONE_SHARD) as cluster, Minio(locked=True) as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, destination=s3.url("a")) as archiver:
            archiver.wait(lambda: s3.sizes("a/.demand.lock"), "the lease is renewed on demand")
            before = collections.Counter(s3.versions())

            def has_committed_often():
                equal(resp(cluster.resp(1), "SET", "key1", 1), "OK")
                return len(s3.versions()) > before.total() + 25  # At most one a second.
            archiver.wait(has_committed_often, "two renewals would have been due", 300)
            after = collections.Counter(s3.versions())
            note(f"objects with several versions: {after - collections.Counter(set(after))}")
            equal({key: count for key, count in after.items() if count > max(before[key], 1)}, {})
            write_and_restore(cluster, archiver, 1)


main()
