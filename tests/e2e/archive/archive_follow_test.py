#!/usr/bin/python3
"""`quorate backup --follow`: resuming, gaps, bases, retention, the listing and verification."""
# takes: 60 s
# time limit: 600 s
import http.server
import itertools
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import tarfile
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, ROOT, Process, Resp, Serve, case, contains, equal, expect, http_get,
                     main, need, new_directory, note, resp, run, settled)
from helpers import released, released_0_2, released_0_3
from helpers.archiver import LIMIT_S, Archiver, is_empty_segment, now_ms, url_of
from helpers.s3_mock import error
from helpers.s3_servers import MockS3
from helpers.tls_harness import Authority, TlsServe, context, replace

TWO_SHARDS = ["--shards", 2]
LEADERLESS = ("keyspace", "create", "carts", "--engine", "leaderless", "--shards", 2, "--number", 1)
copies = itertools.count()


def write(cluster, value, node=1):
    """Sets keys of all shards, and one that no later call changes. Returns them."""
    keys = {f"key{i}".encode(): value.encode() for i in range(8)} | {value.encode(): b"1"}
    for key, text in keys.items():
        equal(settled(cluster.resp(node), "SET", key, text, limit_s=LIMIT_S), "OK")
    return keys


def contents_at(archiver, cluster, at, keyspace="default", flags=()):
    name = f"copy{next(copies)}"
    archiver.restore(at, "--keyspace", keyspace, "--as", name, "--shards", 1, *flags)
    with Resp(cluster.resp(1), LIMIT_S) as client:
        client.ok("SELECT", name)
        return {key: client.ok("GET", key) for key in client.ok("KEYS", "*")}


def size_of(directory):
    """Without the empty segments, which only advance the time."""
    files = [path.stat() for path in directory.rglob("*")
             if path.is_file() and not is_empty_segment(path)]
    return sum({status.st_ino: status.st_size for status in files}.values())


def expect_damage_is_named(archiver, pattern):
    path = max(archiver.destination.glob(pattern))
    original = path.read_bytes()
    for damaged in (None, original[:-2], original[:-3] + bytes([original[-3] ^ 1]) + original[-2:]):
        path.unlink()
        if damaged is not None:
            path.write_bytes(damaged)
        contains(archiver.backup("--verify", code=1), path.name)
        path.write_bytes(original)


@case("an archive lists flushes and drops, also from while it was stopped, and names damage")
def listing():
    with Serve(1, TWO_SHARDS) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster)) as archiver:
            before = write(cluster, "first")
            now_ms()
            equal(resp(cluster.resp(1), "FLUSHDB"), "OK")
            archiver.process.kill()
            archiver.quorate("keyspace", "create", "shop", "--shards", 2, "--cross-shard", "refuse")
            with Resp(cluster.resp(1)) as client:
                client.ok("SELECT", "shop")
                client.ok("SET", "stock", 4)
                client.ok("FLUSHDB")
                client.ok("SET", "stock", 5)
            archiver.quorate("keyspace", "drop", "shop", "--force")
            archiver.start()
            archiver.catch_up()
            last = write(cluster, "just before the stop")
            archiver.stop()
        found = archiver.listing()
        equal([len(found[name]) for name in ("ranges", "gaps", "bases")], [1, 0, 1])
        equal([(event["kind"], event["keyspace"]) for event in found["events"]],
              [("flush", "default"), ("flush", "shop"), ("drop", "shop")])
        flush, _, drop = re.findall(r"--at (\S+)", archiver.backup("--list"))
        contains(archiver.backup("--list", "-o", "plain"), f"\tshop\t{drop}\n")
        equal(contents_at(archiver, cluster, flush), before)
        equal(contents_at(archiver, cluster, drop, "shop"), {b"stock": b"5"})
        equal(contents_at(archiver, cluster, found["ranges"][0]["to"]), last)
    for pattern in ("log/*/*.segment", "bases/*/*.rows", "bases/*/*.json", "archive.catalog"):
        expect_damage_is_named(archiver, pattern)
    expect(json.loads(archiver.backup("--verify", "-o", "json"))[0]["verified"])


@case("the packaged service follows; a second writer, another cluster and other files are refused")
def refusals():
    directory = new_directory()
    unit = directory / "quorate-archive.service"
    text = (ROOT / "packaging" / unit.name).read_text().replace("/usr/bin/quorate", QUORATE)
    unit.write_text(text)
    with Serve(1, TWO_SHARDS) as cluster, Serve(1, TWO_SHARDS) as other:
        cluster.start_all()
        other.start_all()
        archiver = Archiver(url_of(cluster))
        variables = dict(re.findall(r"(ARCHIVE_\w+)=(\S+)", text))
        command = shlex.split(re.search(r"^ExecStart=(.*)", text, re.M)[1].replace("$$", "$"))
        code, _, err = run(command, env=archiver.env | variables)
        expect(code != 0 and "ARCHIVE_DESTINATION: set it in" in err, err)
        variables["ARCHIVE_DESTINATION"] = str(archiver.destination)
        for setting in ({"ARCHIVE_RETAIN": "30 days"}, {}):
            if archiver.process:
                archiver.stop()
            archiver.process = Process(command, new_directory(),
                                       env=archiver.env | variables | setting)
            archiver.wait_for_message("following:")
            contains(archiver.process.stderr(), "the retention is 30 days")
        for flag in ("--follow", "--retire"):
            contains(archiver.backup(flag, code=1), "locked")
        archiver.stop()
        contains(archiver.backup("--follow", code=1, env=url_of(other)), "of another cluster")
        contains(archiver.backup("--keep", 1, code=1), "--follow")
        contains(archiver.quorate("backup", directory, "--follow", code=1), "empty destination")
        key = directory / "key"
        key.write_text(os.urandom(32).hex())
        with_key = archiver.backup("--follow", "--encryption-key-file", key, code=1)
        expect("is not encrypted" in with_key and "empty destination" not in with_key, with_key)
        with_key = archiver.backup("--retire", "--encryption-key-file", key, code=1)
        expect("is not encrypted" in with_key and "is gone" not in with_key, with_key)
        contains(archiver.quorate("backup", directory, "--list", code=1), "is not an archive")
        contains(archiver.backup("--follow", "--keyspace", "default", code=2), "whole cluster")
        contains(archiver.backup("--retain-s", "1d", code=2), "needs --follow")
        name = archiver.listing()["archive"].encode()
        expect(name in http_get(cluster.http(1), "/metrics")[2])
        archiver.backup("--retire")
        expect(name not in http_get(cluster.http(1), "/metrics")[2])
        contains(archiver.backup("--verify"), "is a sound archive")
    code, out, err = run([need("systemd-analyze"), "verify", "--man=no", unit])
    equal(code, 0, out + err)


@case("entries that the nodes have dropped become a gap, and a new base follows")
def gap():
    with Serve(1, [*TWO_SHARDS, "--log-keep-bytes", "64K", "--wal-segment-size", "64K"]) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster)) as archiver:
            before = write(cluster, "before")
            archiver.stop()
            archiver.backup("--retire")
            for _ in range(100):
                equal(resp(cluster.resp(1), "SET", "key0", os.urandom(30000)), "OK")
            lost = now_ms()
            after = before | write(cluster, "after")
            cluster.processes[1].stop()
            cluster.start_all()
            archiver.start()
            archiver.wait_for_message("has a gap")
            archiver.wait_for_message("following:")
            (found,) = archiver.listing()["gaps"]
            contains(archiver.backup("--list"), f"{found['to']}: {found['reason']}")
            contains(archiver.restore(lost, "--keyspace", "default", "--as", "lost", code=1),
                     f"{found['from']} and {found['to']}")
            equal(contents_at(archiver, cluster, found["from"]), before)
            equal(contents_at(archiver, cluster, found["to"]), after)
            archiver.backup("--verify")


def restore_fixture(name):
    """Returns its listing, and the report of the restore."""
    directory = new_directory()
    with tarfile.open(released.FIXTURES / f"{name}.tar.xz") as packed:
        packed.extractall(directory)
    with Serve(1, TWO_SHARDS) as cluster:
        cluster.start_all()
        archiver = Archiver(url_of(cluster), destination=directory / name)
        archiver.backup("--verify")
        listing = archiver.listing()
        report = json.loads(archiver.restore(listing["events"][0]["before"], "-o", "json",
                                             "--allow-earlier"))
        for check in (released.check, released.check_user, released_0_2.check, released_0_3.check):
            check(cluster.resp(1))
    return listing, report


@case("an archive that was written in format 1 is restored")
def fixture():
    equal(restore_fixture("archive-1")[0]["format"], 1)


@case("an archive that was written in format 2 is restored, with its checksums and retention")
def fixture_2():
    listing, report = restore_fixture("archive-2")
    equal([listing[name] for name in ("format", "end_recorded", "retain_s")], [2, True, 30 * 86400])
    expect(report["compared"]["checksums"] > 0, report)


def expire_and_restore(archiver, cluster, names):
    archiver.quorate(*LEADERLESS)
    cart = os.urandom(200_000)
    with Resp(cluster.resp(1)) as client:
        client.ok("SELECT", 1)
        client.ok("SET", "cart", cart)
    keys, history = {}, []
    while archiver.listing()["bases"][0]["folder"] < "bases/00000004":
        expect(len(history) < 60, "no base expires")
        keys = keys | write(cluster, f"value{len(history)}")
        history.append((archiver.catch_up(), keys))
        if len(history) % 4 == 0:
            archiver.process.kill()
            archiver.start()
    archiver.wait(lambda: not re.search(r"00000001/\S*(rows|json)|/0+\.segment", " ".join(names())),
                  "expired objects are deleted")
    archiver.stop()
    archiver.backup("--verify")
    (kept,) = archiver.listing()["ranges"]
    expect(kept["to_ms"] - kept["from_ms"] >= 4000, kept)
    for at, keys in [one for one in history if one[0] >= kept["from_ms"]][:2]:
        equal(contents_at(archiver, cluster, at), keys)
    equal(contents_at(archiver, cluster, kept["to"], "carts", ["--allow-earlier"]), {b"cart": cart})


RETENTION = ("--retain-s", 4, "--base-interval-s", 3, "--leaderless-interval-s", 1)


@case("retention in a directory keeps what later times need, through kills", long_only=True)
def retention():
    with Serve(1, TWO_SHARDS) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster), *RETENTION) as archiver:
            expire_and_restore(archiver, cluster, lambda: map(str, archiver.destination.rglob("*")))
        expect(size_of(archiver.destination) < 400_000, "the bases share the cart")


@case("retention on S3 keeps the encrypted files that later bases share")
def retention_on_s3():
    key = new_directory() / "key"
    key.touch(0o600)
    key.write_text(os.urandom(32).hex())
    with Serve(1, TWO_SHARDS) as cluster, MockS3() as s3:
        cluster.start_all()
        env = url_of(cluster) | s3.env | {"QUORATE_ENCRYPTION_KEY_FILE": str(key)}
        with Archiver(env, *RETENTION, destination=s3.url("archive")) as archiver:
            expire_and_restore(archiver, cluster, s3.sizes)
        expect(sum(s3.sizes().values()) < 400_000, "the bases share the cart")


@case("following goes on during a base, and after an outage of the store", long_only=True)
def store_faults():
    is_copying, may_copy = threading.Event(), threading.Event()

    def delay_bases(request):
        if request.key.endswith(".rows") and request.operation == "put" and not may_copy.is_set():
            is_copying.set()
            return error(503, "SlowDown")

    with Serve(1, TWO_SHARDS) as cluster, MockS3() as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, "--base-interval-s", 1, "--s3-timeout-ms", "35s",
                      destination=s3.url("archive")) as archiver:
            contains(archiver.backup("--follow", code=1), "locked")
            s3.fault_for = delay_bases
            keys = write(cluster, "first")
            archiver.wait(is_copying.is_set, "a base is copied")
            during_base = keys | write(cluster, "during the base")
            during_base_ms = archiver.catch_up()
            may_copy.set()
            s3.fault_for = lambda request: error(503, "ServiceUnavailable")
            during_outage = during_base | write(cluster, "during the outage")
            during_outage_ms = now_ms()
            archiver.wait_for_message("trying again")
            s3.fault_for = lambda request: None
            archiver.catch_up()
            archiver.stop()
        equal(contents_at(archiver, cluster, during_base_ms), during_base)
        equal(contents_at(archiver, cluster, during_outage_ms), during_outage)
        archiver.backup("--verify")


@case("kills of nodes, reshards and an outage of the cluster leave no gap", long_only=True)
def cluster_faults():
    with Serve(4, ["--shards", 3, "--replication", 3]) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster)) as archiver:
            cluster.processes[1].kill()  # The only node that the archiver was told of.
            keys = write(cluster, "without node 1", node=2)
            history = [(archiver.catch_up(), keys)]
            cluster.start(1)
            cluster.wait_ready()
            archiver.quorate("reshard", "default", "--shards", 5)
            archiver.process.kill()
            keys = keys | write(cluster, "in shards that are removed")
            history.append((now_ms(), keys))
            archiver.quorate("reshard", "default", "--shards", 2)
            archiver.start()
            archiver.catch_up()
            keys = keys | write(cluster, "before the outage")
            for process in cluster.processes.values():
                process.kill()
            archiver.wait_for_message("no node of the cluster answers")
            cluster.start_all()
            keys = keys | write(cluster, "after the outage")
            history.append((archiver.catch_up(), keys))
            equal((archiver.listing()["gaps"], len(archiver.listing()["bases"])), ([], 1))
            for at, keys in history:
                equal(contents_at(archiver, cluster, at), keys)

            for node, process in cluster.processes.items():
                process.kill()
                shutil.rmtree(cluster.data_directory(node))
            cluster.start_all()
            equal(archiver.process.wait(LIMIT_S), 1, archiver.process.stderr())
            for part in ("another cluster", "a new destination",
                         f"has reached {archiver.listing()['ranges'][0]['to']}"):
                contains(archiver.process.stderr(), part)
            archiver.backup("--verify")


@case("an archiver waits until another cluster at its address says whether it is a successor")
def busy_successor():
    questions, is_busy = [], True

    class OtherCluster(http.server.BaseHTTPRequestHandler):
        def answer(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            is_named = "Quorate-Cluster" in self.headers
            questions.extend([self.path] * (not is_named))
            body = b'{"cluster_id": "00000000000000aa", "nodes": []}'
            self.send_response(421 if is_named else 503 if is_busy else 200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST = do_PUT = answer

        def log_message(self, *ignored):
            pass

    with Serve(1, TWO_SHARDS) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster)) as archiver:
            cluster.processes[1].kill()
            with http.server.ThreadingHTTPServer(("127.0.0.1", cluster.http(1)),
                                                 OtherCluster) as other:
                threading.Thread(target=other.serve_forever, daemon=True).start()
                archiver.wait(lambda: questions.count("/status") >= 6, "it asks again")
                is_busy = False
                equal(archiver.process.wait(LIMIT_S), 1)
                contains(archiver.process.stderr(), "a new destination")
                other.shutdown()


@case("an archive follows a rolling upgrade", long_only=True)
def upgrade():
    with released.Mixed(3, TWO_SHARDS) as cluster:
        cluster.start_all_released()
        keys = write(cluster, "old release")
        with Archiver(url_of(cluster)) as archiver:
            for node in cluster.all_nodes():
                keys |= write(cluster, f"before restart {node}")
                cluster.upgrade(node)
            equal(contents_at(archiver, cluster, archiver.catch_up()), keys)
            equal(archiver.listing()["gaps"], [])


@case("a user who may not take backups is refused before an archive is created")
def without_right():
    with Serve(1, TWO_SHARDS) as cluster:
        cluster.start_all()
        with Resp(cluster.resp(1), LIMIT_S) as client:
            client.ok("ACL", "SETUSER", "viewer", "on", ">viewer-password", "+info")
        archiver = Archiver(url_of(cluster) | {"QUORATE_USER": "viewer",
                                               "QUORATE_PASSWORD": "viewer-password"})
        contains(archiver.backup("--follow", code=1), "+@backup")
        equal(list(archiver.destination.rglob("*")), [])


@case("a user with only +@backup follows over TLS, until the right is revoked", long_only=True)
def secured():
    authority = Authority()
    with TlsServe(1, context(authority.ca), [*TWO_SHARDS, *authority.flags()]) as cluster:
        cluster.start_all()
        env = url_of(cluster, scheme="https") | {
            "QUORATE_TLS_CA": str(authority.ca), "QUORATE_USER": "archiver",
            "QUORATE_PASSWORD": "archiver-password"}
        with cluster.client() as client:
            client.ok("ACL", "SETUSER", "archiver", "on", ">archiver-password", "+@backup")
            with Archiver(env) as archiver:
                client.ok("SET", "key", "value")
                client.ok("FLUSHDB")
                archiver.catch_up()
                equal(len(archiver.listing()["events"]), 1)
                client.ok("ACL", "SETUSER", "archiver", "-@backup")
                equal(archiver.process.wait(LIMIT_S), 1)
                contains(archiver.process.stderr(), "+@backup")


@case("a renewed client certificate is used, and a key without it is named", long_only=True)
def renewal():
    authority = Authority()
    authority.cert("client", "renewed")
    (cert, key), (new_cert, new_key) = authority.pair("client"), authority.pair("renewed")
    with TlsServe(1, context(authority.ca, (cert, key)),
                  [*TWO_SHARDS, *authority.flags(), "--tls-client-auth"]) as cluster:
        cluster.start_all()
        env = url_of(cluster, scheme="https") | {
            "QUORATE_TLS_CA": str(authority.ca), "QUORATE_TLS_CERT": str(cert),
            "QUORATE_TLS_KEY": str(key)}
        with Archiver(env) as archiver:
            archiver.process.send_signal(signal.SIGSTOP)
            replace(key, new_key)
            cluster.processes[1].kill()
            cluster.start_all()
            archiver.process.send_signal(signal.SIGCONT)
            archiver.wait_for_message(key.name)
            replace(cert, new_cert)
            archiver.catch_up()


@case("the largest entries are archived within 256 MiB, and idle time adds only small segments",
      long_only=True)
def cost():
    with Serve(1, [*TWO_SHARDS, "--checksum-every-ms", 0]) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster), "--base-interval-s", 1) as archiver:
            value = os.urandom(15 << 20)
            archiver.process.send_signal(signal.SIGSTOP)
            with Resp(cluster.resp(1), LIMIT_S) as client:
                for _ in range(3):
                    client.ok("MSET", "a", value, "{a}b", value[::-1])
            written_ms = now_ms()
            archiver.process.send_signal(signal.SIGCONT)
            archiver.wait(lambda: archiver.listing()["bases"][-1]["time_ms"] > written_ms, "a base")
            status = pathlib.Path(f"/proc/{archiver.process.pid}/status").read_text()
            peak_mib = int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10
            note(f"peak memory: {peak_mib} MiB")
            expect(peak_mib < 256)
            archiver.wait_until_proven()
            size, idle_ms = size_of(archiver.destination), now_ms()
            for _ in range(4):
                archiver.catch_up()
            expect(size_of(archiver.destination) < size + 1000, archiver.process.stderr)
            empty = [path.stat().st_size for path in archiver.destination.rglob("*.segment")
                     if path.stat().st_mtime * 1000 > idle_ms and is_empty_segment(path)]
            note(f"empty segments: {empty} bytes")
            expect(empty and max(empty) < 200, empty)
        expect(contents_at(archiver, cluster, written_ms) == {b"a": value, b"{a}b": value[::-1]})


if __name__ == "__main__":
    main()
