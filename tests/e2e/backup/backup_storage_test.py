#!/usr/bin/python3
# takes: 15 s
"""`backup` and `restore` on S3 and with encryption."""
import contextlib
import random

import e2e_path  # noqa: F401
from harness import (QUORATE, STEADY_LEADERS, Process, Resp, Serve, case, contains, equal, expect,
                     main, new_directory, resp, run, wait_until)
from helpers.s3_mock import ACCESS_KEY, CUT, DROP, LOSE_ANSWER, SECRET_KEY, STALL, error
from helpers.s3_servers import Minio, MockS3

HOME = new_directory()
KEY = random.randbytes(32).hex()
(HOME / "key").write_text(KEY + "\n")
(HOME / "other-key").write_text(KEY[::-1])
WITH_KEY = ("--encryption-key-file", "key")
VALUES = {f"key{i}": b"confidential" + random.randbytes(1000) for i in range(100)}


@contextlib.contextmanager
def node_with(values):
    with Serve(1, ["--shards", 2, *STEADY_LEADERS]) as node:
        node.start_all()
        with Resp(node.resp(1), 60) as client:
            for pair in values.items():
                client.ok("SET", *pair)
        yield node


def command(node, *words):
    return [QUORATE, *words, "--http", f"127.0.0.1:{node.http(1)}"]


def quorate(node, env, *words, code=0):
    got, out, err = run(command(node, *words), 240, env=env, cwd=HOME)
    equal(got, code, out + err)
    expect(KEY not in out + err and SECRET_KEY not in out + err, out + err)
    return out + err


def expect_values(node, values):
    with Resp(node.resp(1), 60) as client:
        equal(client.ok("DBSIZE"), len(values))
        equal([key for key, value in values.items() if client.ok("GET", key) != value], [])


@case("a lost cluster comes back from an encrypted series on MinIO")
def _():
    values = {**VALUES, "multipart": random.randbytes(9 << 20)}
    (HOME / "credentials").write_text(
        f"[site]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n")
    with Minio() as s3:
        env = {**s3.env, "QUORATE_ENCRYPTION_KEY_FILE": "key"}
        with node_with(values) as node:
            for value in (b"first", b"second"):
                values["key0"] = value
                equal(resp(node.resp(1), "SET", "key0", value), "OK")
                quorate(node, env, "backup", s3.url("a b/daily/"), "--keep", 1)
        for name in s3.sizes():
            stored = s3.request("GET", name)
            expect(stored.startswith(b"QRTCRYPT") and b"confidential" not in stored, name)
        with node_with({}) as node:
            contains(quorate(node, env, "backup", s3.url("a b/daily"), "--verify"), "is a sound")
            quorate(node, {**s3.env, "AWS_SECRET_ACCESS_KEY": "overridden"}, "restore",
                    s3.url("a b/daily/latest"), *WITH_KEY, "--s3-endpoint", s3.endpoint,
                    "--s3-credentials-file", "credentials", "--s3-profile", "site")
            expect_values(node, values)


@case("a wrong key or a damaged object is named before the cluster is changed")
def _():
    with MockS3() as s3, node_with(VALUES) as source, node_with({}) as target:
        def refused(folder, flags, message):
            contains(quorate(target, s3.env, "restore", s3.url(folder), *flags, code=1), message)
            expect_values(target, {})
        quorate(source, s3.env, "backup", s3.url("a"), *WITH_KEY)
        for key in VALUES:
            resp(source.resp(1), "SETRANGE", key, 0, "changed")
        quorate(source, s3.env, "backup", s3.url("b"), *WITH_KEY)
        quorate(source, s3.env, "backup", s3.url("plain"))
        refused("a", (), "a/manifest.json is encrypted: give its key")
        refused("a", (WITH_KEY[0], "other-key"), "a/manifest.json is encrypted with another key")
        refused("a", (WITH_KEY[0], KEY), "needs the name of a file")
        refused("plain", WITH_KEY, "plain/manifest.json is not encrypted")
        first, last, manifest = sorted(s3.sizes("a/"))
        for name in (last, manifest):
            good = s3.objects.pop(name).body
            refused("a", WITH_KEY, name.removeprefix("a/"))
            for bad in (good[:-1], good[:-1] + bytes([good[-1] ^ 1]), s3.objects[first].body):
                s3.store(name, bad)
                refused("a", WITH_KEY, f"{s3.url(name)} fails authentication")
            s3.store(name, good)
        s3.objects[last] = s3.objects[last.replace("a/", "b/")]
        refused("a", WITH_KEY, s3.url(last))
        expect("restoring" not in quorate(target, {}, "keyspace", "list"))


@case("a backup that was killed is repeated and restored while a third of the requests fail")
def _():
    faults = [DROP, LOSE_ANSWER, CUT, error(503, "SlowDown")] + [None] * 8
    with MockS3() as s3, node_with(VALUES) as source, node_with({}) as target:
        s3.fault_for = lambda request: (
            STALL if (request.operation, request.key) == ("put", "a/manifest.json") else None)
        killed = Process(command(source, "backup", s3.url("a")), HOME, env=s3.env)
        wait_until(lambda: "a/manifest.json" in [put.key for put in s3.requests("put")], 90,
                   "the manifest is sent")
        killed.kill()
        s3.fault_for = lambda request: random.choice(faults)
        quorate(target, s3.env, "restore", s3.url("a"), code=1)
        quorate(source, s3.env, "backup", s3.url("a"))
        contains(quorate(source, s3.env, "backup", s3.url("a"), code=1), "exists already")
        quorate(target, s3.env, "restore", s3.url("a"))
        expect_values(target, VALUES)


@case("an empty key file name or a mistyped URL writes no backup")
def _():
    with MockS3() as s3, node_with({}) as node:
        before = sorted(HOME.iterdir())
        for words in [("local", WITH_KEY[0], ""), ("s3:backups",), (f"{s3.endpoint}/backups",),
                      (f"s3://me:{SECRET_KEY}@backups",)]:
            quorate(node, s3.env, "backup", *words, code=1)
        equal((sorted(HOME.iterdir()), s3.log), (before, []))


main()
