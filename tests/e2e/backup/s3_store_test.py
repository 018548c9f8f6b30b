#!/usr/bin/python3
# takes: 20 s
"""The object store on S3, through object_tool: against MinIO, and against a mock with faults."""
import itertools
import json
import pathlib
import random
import signal
import time

import e2e_path  # noqa: F401
import harness
from harness import case, contains, equal, expect, wait_until
from helpers.s3_mock import (ACCESS_KEY, CUT, DROP, LOSE_ANSWER, ROLE, SECRET_KEY, STALL, Answer,
                             Upload, document, element, error, sts_error)
from helpers.s3_servers import Minio, MockS3
from helpers.tls_harness import Authority

TOOL = pathlib.Path(harness.QUORATE).parent / "tools" / "object_tool"
MIB = 1 << 20
HOME = harness.new_directory()
FILES = {"empty": b"", "small": random.randbytes(1000), "large": random.randbytes(8 * MIB + 1),
         "key": b"ab" * 32}
for file_name, file_contents in FILES.items():
    (HOME / file_name).write_bytes(file_contents)
DEMAND_LOCK = "p/.demand.lock"
ODD = "a b+c=d&e%2F~é*(<'\">)#:@"


def tool(s3, *words, fails=None, prefix="p", env=None):
    code, out, err = harness.run([TOOL, s3.url(prefix), *words], 180, cwd=HOME,
                                 env={**s3.env, **(env or {})})
    equal(code, 3 if fails else 0, f"{words}: {err}")
    contains(err, fails or "")
    expect(SECRET_KEY not in err and "secret-token" not in err, err)
    return out


def get(s3, name, *flags, offset=0, size=-1, **options):
    tool(s3, *flags, "get", name, offset, size, "got", **options)
    return (HOME / "got").read_bytes()


def names(listing):
    return [line.split("\t")[0] for line in listing.splitlines()]


def holder(s3, *words, first=()):
    """A process that has taken the lock, and a file whose creation makes it go on with `words`."""
    directory = harness.new_directory()
    process = harness.Process([TOOL, s3.url("p"), "lock", *first, "await", directory / "go",
                               *words], directory, env=s3.env, cwd=HOME)
    wait_until(lambda: process.stdout() or not process.is_running(), 90, "the lock is taken")
    expect(process.is_running(), process.stderr)
    return process, directory / "go"


def check_objects(s3, *flags):
    for name in ("empty", "small", "large"):
        data = FILES[name]
        tool(s3, *flags, "create", name, name)
        tool(s3, *flags, "create", name, "small", fails=f"s3://backups/p/{name} exists already")
        expect(get(s3, name, *flags) == data, name)
        for offset in (len(data) // 2, len(data) + MIB):
            equal(get(s3, name, *flags, offset=offset, size=700), data[offset:offset + 700])
        equal(tool(s3, *flags, "list", name), f"{name}\t{len(data)}\n")
    tool(s3, *flags, "create", "small", "large", fails="exists already")
    tool(s3, *flags, "replace", "large", "small", "delete", "small", "delete", "small")
    equal(get(s3, "large", *flags), FILES["small"])
    get(s3, "small", *flags, fails="s3://backups/p/small is missing")


def check_listings(s3):
    keys = sorted([ODD + "?", "a-/q", "a.b", "a/1/x", "a/1/y", "a/2", "a0", "b"])
    tool(s3, *(word for key in keys for word in ("create", key, "small")), prefix=ODD)
    equal(sorted(s3.sizes(ODD)), [f"{ODD}/{key}" for key in keys])
    for query, wanted in [(("lock", "sweep", "tree", ""), keys),
                          (("list", ""), [keys[0], "a-/", "a.b", "a/", "a0", "b"]),
                          (("tree", "a/1"), ["a/1/x", "a/1/y"]),
                          (("list", "a/"), ["a/1/", "a/2"]),
                          (("list", "c/"), [])]:
        equal(names(tool(s3, *query, prefix=ODD)), wanted, str(query))
    tool(s3, "copy", "copy", ODD, keys[0], prefix="")
    equal(get(s3, "copy", prefix=""), FILES["small"])
    tool(s3, "copy", "copy", ODD, "b", prefix="", fails="exists already")


def check_takeover(s3):
    holder(s3)[0].kill()
    expect(s3.sizes("p/.lock"))
    tool(s3, "lock")
    equal(s3.sizes("p/.lock"), {})


@case("MinIO stores, reads, lists, copies and locks, also with odd characters in keys")
def _():
    with Minio() as s3:
        check_objects(s3)
        check_listings(s3)
        check_takeover(s3)
        get(s3, "x", env={"AWS_SECRET_ACCESS_KEY": "wrong"}, fails="SignatureDoesNotMatch")


@case("so does a versioned bucket of MinIO with Object Lock, where deleted names can be used again")
def _():
    with Minio(locked=True) as s3:
        check_objects(s3)
        check_listings(s3)
        check_takeover(s3)
        tool(s3, "lock", "create", "small", "small")
        equal(s3.versions().count("p/small"), 2)


@case("a given part size holds for every part but the last")
def _():
    with MockS3() as s3:
        (HOME / "larger").write_bytes(bytes(10 * MIB + 1))
        tool(s3, "--part-size", 5 * MIB, "create", "x", "larger")
        equal([int(part.headers["content-length"]) for part in s3.requests("part")],
              [5 * MIB, 5 * MIB, 1])


@case("the mock does the same with encryption and with pages of two entries")
def _():
    with MockS3() as s3:
        s3.page_size = 2
        check_objects(s3, "--key", "key")
        check_listings(s3)
        check_takeover(s3)
        equal((s3.uploads, len(s3.requests("copy"))), ({}, 1))


@case("MinIO lists more objects than one page holds, and renews a lease", long_only=True)
def _():
    with Minio() as s3:
        process, go = holder(s3, "create", "x", "small")
        keys = [f"log/{i:04}" for i in range(1100)]
        tool(s3, *(word for key in keys for word in ("create", key, "empty")))
        equal(names(tool(s3, "list", "log/")), keys)
        tool(s3, "lock", fails=f"is being written to it, by process {process.pid}")
        go.touch()
        equal(process.wait(60), 0, process.stderr())


@case("requests share a connection, and the bucket can be named in the host")
def _():
    with MockS3() as s3:
        # libcurl itself resolves every name below localhost to loopback.
        tool(s3, "--addressing", "virtual", "create", "x", "small", "list", "", "delete", "x",
             env={"AWS_ENDPOINT_URL": f"http://localhost:{s3.port}"})
        equal([entry.headers["host"] for entry in s3.log], [f"backups.localhost:{s3.port}"] * 3)
        equal(s3.connection_count, 1)


@case("an endpoint with dot segments is signed as it is sent")
def _():
    with MockS3() as s3:
        for name, path in enumerate(("/./", "/unused/..")):
            tool(s3, "create", name, "small",
                 env={"AWS_ENDPOINT_URL": f"http://127.0.0.1:{s3.port}{path}"})
            equal(get(s3, name), FILES["small"])


@case("transient errors are retried, and a commit whose answer is lost is recognised")
def _():
    with MockS3() as s3:
        s3.faults = {"put": [error(503, "SlowDown"), error(409, "ConditionalRequestConflict"),
                             LOSE_ANSWER],
                     "begin": [DROP, Answer(502, b"<html>")],
                     "part": [None, error(400, "RequestTimeout"), Answer(200), LOSE_ANSWER],
                     "complete": [error(200, "InternalError"), Answer(200, b" "), LOSE_ANSWER],
                     "list": [CUT, Answer(429), error(400, "ThrottlingException"),
                              error(400, "TokenRefreshRequired")]}
        listing = tool(s3, "create", "a", "small", "create", "b", "large", "list", "")
        equal(names(listing), ["a", "b"])
        expect(s3.objects["p/b"].body == FILES["large"] and not any(s3.faults.values()))


@case("a failed upload is aborted and leaves no object, also after an error inside a 200")
def _():
    for operation, fault, message in [("part", error(403, "AccessDenied"), "AccessDenied"),
                                      ("complete", error(200, "InvalidPart"), "InvalidPart"),
                                      ("complete", error(409, "ConditionalRequestConflict"),
                                       "must begin again"),
                                      ("complete", error(404, "NoSuchUpload"), "was aborted")]:
        with MockS3() as s3:
            s3.faults[operation] = [fault]
            tool(s3, "create", "x", "large", fails=message)
            equal((list(s3.objects), list(s3.uploads)), ([], []))


@case("a sweep aborts the unfinished uploads of its own prefix only")
def _():
    with MockS3() as s3:
        s3.page_size = 2
        s3.uploads = {str(i): Upload(key, {}, {})
                      for i, key in enumerate(["p2/x", "p/a", "p/b c", "p/b c", "p/d/e"])}
        tool(s3, "sweep", prefix="")
        s3.faults["list_uploads"] = [error(403, "AccessDenied"), error(400, "NotImplemented")]
        tool(s3, "sweep", "sweep", "sweep")
        equal(list(s3.uploads), ["0"])


@case("a download resumes where it broke off, but not in another version of the object")
def _():
    with MockS3() as s3:
        s3.store("p/x", FILES["large"])
        s3.faults["get"] = [CUT, CUT, error(500, "InternalError"), CUT]
        expect(get(s3, "x") == FILES["large"])
        contains(s3.log[1].headers["range"], f"bytes={MIB // 2}-")
        s3.faults["get"] = [None, lambda: s3.store("p/x", FILES["large"][::-1])]
        get(s3, "x", fails="p/x was replaced while it was read")
        s3.faults["get"] = [Answer(200, b"all of it", {"ETag": "1"})]
        get(s3, "x", offset=3, fails="did not send the range")


@case("a stalled connection is replaced, and retries end with the timeout")
def _():
    with MockS3() as s3:
        s3.faults["put"] = [STALL]
        tool(s3, "--timeout", 9000, "create", "x", "small")
        s3.fault_for = lambda request: STALL
        get(s3, "x", "--timeout", 100, fails="stalled for 33 ms (2 attempts)")


@case("a permanent error is reported at once, and never as a missing object")
def _():
    with MockS3() as s3:
        for fault, message in [
                (error(404, "NoSuchBucket"), "NoSuchBucket"),
                (Answer(404, b"<html></html>"), "check --s3-endpoint"),
                (Answer(301, headers={"x-amz-bucket-region": "eu-west-1"}), "-region eu-west-1"),
                (error(403, "RequestTimeTooSkewed"), "clock"),
                (error(403, "InvalidObjectState"), "in a cold storage class"),
                (error(403, "AccessDenied", "a\nb\x9bc"), '"a?b??c"; the credentials are from')]:
            s3.faults["get"] = [fault]
            get(s3, "x", fails=message)
        s3.region = "auto"
        get(s3, "x", fails="give --s3-region auto")
        get(s3, "x", env={"AWS_REGION": "auto"}, fails="is missing")


@case("a listing passes empty pages, and fails rather than be incomplete or endless")
def _():
    def page(token, *keys):
        return document("ListBucketResult", *(element("Contents", Key=k, Size=1) for k in keys),
                        IsTruncated=str(token is not None).lower(), NextContinuationToken=token)
    with MockS3() as s3:
        s3.faults["list"] = [page("1"), page(None, "p/", "p/a+b", "p/folder/", "p/" + "x" * 900)]
        equal(names(tool(s3, "tree", "")), ["a+b"])
        for pages, message in [([page("")], "no new continuation token"),
                               ([page("1"), page("1")], "no new continuation token"),
                               ([page("1", "p/b"), page(None, "p/a")], "in order"),
                               ([page(None, "q/a")], "malformed entry"),
                               ([document("html")], "not an S3 answer")]:
            s3.faults["list"] = pages
            tool(s3, "tree", "", fails=message)


@case("rotated credentials are read again, and an expired token is not printed")
def _():
    def write(secret, token):
        (HOME / "credentials").write_text(
            f"[default]\naws_access_key_id={ACCESS_KEY}\naws_secret_access_key={secret}\n"
            f"aws_session_token={token}\n")

    def rotate():
        s3.secret = "second"
        write(s3.secret, s3.session_token)
    with MockS3() as s3:
        s3.session_token = "new+/=" * 400
        get(s3, "x", env={"AWS_SESSION_TOKEN": "secret-token"}, fails="ExpiredToken")
        write(SECRET_KEY, "secret-token")
        s3.faults = {"put": [None, lambda: write(SECRET_KEY, s3.session_token)], "delete": [rotate]}
        tool(s3, "create", "x", "small", "delete", "x",
             env={"AWS_ACCESS_KEY_ID": "", "AWS_SHARED_CREDENTIALS_FILE": "credentials"})


def web_identity(s3, token):
    """Rotates the token, and returns the variables that name it."""
    s3.web_token = token
    (HOME / "token").write_text(token + "\n")
    return {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_ROLE_ARN": ROLE,
            "AWS_WEB_IDENTITY_TOKEN_FILE": str(HOME / "token")}


@case("web identity gives one session to all connections, and a new one when S3 refuses it")
def _():
    def revoke():
        s3.session_token = "another"
        web_identity(s3, "second")
    with MockS3() as s3:
        env = web_identity(s3, "first+&=")
        s3.faults["assume_role"] = [DROP, sts_error(400, "Throttling"),
                                    sts_error(400, "ExpiredTokenException")]
        s3.faults["delete"] = [revoke]
        tool(s3, "lock", "create", "x", "small", "copy", "y", "", "x", "delete", "x", env=env)
        equal((list(s3.objects), len(s3.requests("assume_role"))), (["p/y"], 5))


@case("web identity is renewed before it expires, and outlasts a failed renewal")
def _():
    def let_half_pass():
        web_identity(s3, "second")
        time.sleep(s3.session_s / 2)
    with MockS3() as s3:
        s3.session_s = 4
        s3.faults["put"] = [let_half_pass]
        tool(s3, "create", "x", "small", "create", "y", "small", env=web_identity(s3, "first"))
        equal([entry.operation for entry in s3.log], ["assume_role", "put"] * 2)
        s3.faults = {"put": [let_half_pass], "assume_role": [None, sts_error(503, "Unavailable")]}
        tool(s3, "replace", "x", "small", "delete", "y", env=web_identity(s3, "first"))
        equal((list(s3.objects), s3.faults["assume_role"]), (["p/x"], []))


@case("a token that STS calls invalid is tried again")
def _():
    with MockS3() as s3:
        s3.faults["assume_role"] = [sts_error(400, "InvalidIdentityToken")]
        tool(s3, "create", "x", "small", env=web_identity(s3, "token"))
        equal([entry.operation for entry in s3.log], ["assume_role"] * 2 + ["put"])


@case("a refused web identity names the role and the cause, but not the token")
def _():
    with MockS3() as s3:
        env = web_identity(s3, "secret-token")
        s3.web_token = "another"
        get(s3, "x", "--timeout", 3000, env=env,
            fails=f"{ROLE} cannot be assumed at {s3.endpoint}: HTTP 400 InvalidIdentityToken")
        s3.faults["assume_role"] = [document("html")]
        get(s3, "x", env=env, fails="HTTP 200 without valid credentials")
        get(s3, "x", "--timeout", 1, env=web_identity(s3, ""), fails="token is empty")
        equal(s3.requests("get"), [])


@case("a TLS server is verified against the given CA")
def _():
    files = Authority().directory
    with MockS3((files / "node.crt", files / "node.key")) as s3:
        tool(s3, "create", "x", "small", fails="check --s3-ca-file")
        tool(s3, "create", "x", "small", env={"AWS_CA_BUNDLE": str(files / "ca.crt")})


@case("a lock of another machine is taken over only when it has expired")
def _():
    def foreign(count, age_s=0):
        lock = {"token": "t", "host": "db9", "pid": 99999999, "pid_space": "x", "count": count}
        s3.store("p/.lock", json.dumps(lock).encode(), age_s=age_s)
    for conditions in ("honoured", "ignored", "refused", "refused with 400", "unquoted"):
        with MockS3() as s3:
            s3.conditions = conditions
            s3.faults["get"] = [lambda: foreign(1), lambda: foreign(2)]
            tool(s3, "lock", fails="by process 99999999 on db9")
            foreign(3, age_s=60)
            s3.faults["get"] = [None, lambda: foreign(4)]  # It wins the race for the old lock.
            tool(s3, "lock", fails="is locked")
            foreign(5, age_s=60)
            s3.faults["put"] = [LOSE_ANSWER]
            tool(s3, "lock", "create", "x", "small")
            equal(list(s3.objects), ["p/x"])
            tool(s3, "lock", "create", "x", "empty", fails="exists already")


@case("a server on which the lease could not be renewed is refused at the start")
def _():
    with MockS3() as s3:
        s3.conditions = "failing"
        tool(s3, "lock", "create", "x", "small", fails="refuses its own ETag in If-Match, with and")
        equal(s3.objects, {})
        s3.faults["put"] = [error(412, "PreconditionFailed")] * 2
        tool(s3, "lock", fails="refuses If-None-Match for an object that does not exist")


@case("a lock that is renewed on demand is not taken over for its age, but once asked in vain")
def _():
    def foreign(count):
        lock = {"token": "t", "host": "db9", "pid": 7, "on_demand": True, "count": count}
        s3.store(DEMAND_LOCK, json.dumps(lock).encode(), age_s=3600)

    def let_time_pass():
        lock = json.loads(s3.objects[DEMAND_LOCK].body)
        equal((lock["token"], lock["on_demand"]), ("t", False))
        s3.store(DEMAND_LOCK, s3.objects[DEMAND_LOCK].body, age_s=60)

    def on_read(number, action):
        reads = itertools.count(1)
        s3.fault_for = lambda request: action if (request.operation, request.key) == (
            "get", DEMAND_LOCK) and next(reads) == number else None
    with MockS3() as s3:
        for number in (2, 3):
            foreign(1)
            on_read(number, lambda: foreign(2))
            tool(s3, "lock", fails="by process 7 on db9")
            equal(list(s3.objects), [DEMAND_LOCK])
        on_read(3, let_time_pass)
        tool(s3, "lock")
        equal(s3.objects, {})


def check_fenced_after_pause(s3, first, go):
    first.send_signal(signal.SIGSTOP)
    second, _ = holder(s3)
    go.touch()
    first.send_signal(signal.SIGCONT)
    equal(first.wait(60), 3)
    contains(first.stderr(), "another backup has taken it over")
    equal(list(s3.objects), ["p/.lock"])
    second.kill()


@case("a holder that renews on demand writes only when asked, and is fenced after a pause",
      long_only=True)
def _():
    def await_reads(count):
        wanted = len(s3.requests("get")) + count
        wait_until(lambda: len(s3.requests("get")) >= wanted, 120, "the lock is read")

    with MockS3() as s3:
        s3.conditions = "unquoted"
        first, go = holder(s3, "create", "x", "small", first=("on-demand",))
        wait_until(lambda: list(s3.objects) == [DEMAND_LOCK], 60, "the lock is moved")
        s3.store("p/.lock", b'{"token": "of a killed 0.4.0"}', age_s=60)
        put_count = len(s3.requests("put"))
        await_reads(2)
        equal(len(s3.requests("put")), put_count)
        tool(s3, "lock", fails=f"by process {first.pid}")
        check_fenced_after_pause(s3, first, go)


@case("a holder that was paused beyond its lease writes nothing more", long_only=True)
def _():
    with MockS3() as s3:
        check_fenced_after_pause(s3, *holder(s3, "create", "x", "small"))


harness.main()
