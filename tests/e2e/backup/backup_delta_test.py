#!/usr/bin/python3
"""Incremental backups: what they fetch and store, rewrites, upgrades, and series on S3."""
# takes: 25 s
import json
import random
import shutil
import threading

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Process, Resp, case, contains, encode, equal, expect,
                     main, new_directory, run, wait_until)
from helpers import released
from helpers.s3_mock import error
from helpers.s3_servers import Minio, MockS3


class Scene(released.Mixed):
    """One node, and the commands that back it up."""

    def __init__(self, is_released=False, env=None):
        super().__init__(1, ["--shards", 1])
        self.env = env
        self.process = self.start_released(1) if is_released else self.start(1)
        self.wait_ready()
        self.client = Resp(self.resp(1), 120)

    def words(self, *words, program=QUORATE):
        return [program, *words, "--http", f"127.0.0.1:{self.http(1)}"]

    def quorate(self, *words, fails=None, program=QUORATE):
        code, out, err = run(self.words(*words, program=program), 240, env=self.env)
        equal(code, 1 if fails else 0, f"{words}: {out} {err}")
        contains(err, fails or "")
        return out

    def backup(self, *words, to=None):
        return json.loads(self.quorate("backup", to or new_directory(), *words, "-o", "json"))

    def after(self, old):
        """An incremental backup, which must hold what a full one does."""
        new = self.backup("--since", old["directory"])
        self.quorate("backup", new["directory"], "--verify")
        equal(*([(shard["keys"], shard["digest"]) for shard in shards(each)]
                for each in (new, self.backup())))
        return new

    def fill(self, numbers, size=100, prefix="{tag}"):
        """The default prefix puts all keys into one slot, so that any change touches every slot."""
        for at in range(0, len(numbers), 500):
            self.client.ok("MSET", *(word for number in numbers[at:at + 500]
                                     for word in (f"{prefix}{number}", random.randbytes(size))))


def manifest(backup):
    with open(f"{backup['directory']}/manifest.json") as file:
        return json.load(file)["backup"]


def shards(backup):
    return [shard for keyspace in manifest(backup)["keyspaces"] for shard in keyspace["data"]]


def delta_count(backup):
    return sum(len(shard.get("deltas", [])) for shard in shards(backup))


def change_one_percent(scene, count):
    changes = [lambda key: ("SET", key, random.randbytes(16)), lambda key: ("DEL", key),
               lambda key: ("SET", key + "new", "x" * 16),
               lambda key: ("SET", key, "x" * 16, "EX", 90000),
               lambda key: ("SET", key, "x", "PX", 1)]
    keys = [f"{{tag}}{number}" for number in random.sample(range(count), count // 100)]
    scene.client.send(b"".join(encode(*changes[i % 5](key)) for i, key in enumerate(keys)))
    expect(all(scene.client.read() in ("OK", 0, 1) for _ in keys))
    wait_until(lambda: scene.client.ok("EXISTS", *keys[4::5]) == 0, 30, "keys expire")


def check_shares(engine):
    count = 300000 if LONG else 6000
    with Scene() as scene:
        scene.quorate("keyspace", "create", "shop", "--engine", engine, "--shards", 1, "--rf", 1)
        scene.client.ok("SELECT", "shop")
        scene.fill(range(count), 16)
        full = last = scene.backup()
        for day in (1, 2):
            change_one_percent(scene, count)
            scene.client.ok("HSET", "hash", day, day)
            old, last = last, scene.after(last)
            expect(last["fetched"] < 0.04 * full["fetched"], (last, full))
            expect(last["stored"] < 0.02 * full["stored"], (last, full))
            equal(delta_count(last), day)
            shutil.rmtree(old["directory"])
        same = scene.after(last)
        equal((same["stored"], delta_count(same)), (0, 2))
        contains(scene.quorate("restore", same["directory"], "--keyspace", "shop", "--as", "copy"),
                 f"holds {scene.client.ok('DBSIZE')} keys")


for each_engine in ("raft", "leaderless"):
    case(f"changing 1 % of small {each_engine} keys costs a few percent of a full backup")(
        lambda engine=each_engine: check_shares(engine))


@case("a full backup fetches each byte once, and a file has the lowest format for its records")
def formats():
    with Scene() as scene:
        scene.fill(range(1000))
        scene.client.ok("HSET", "a", "f", 1)
        for number, command in enumerate([("PING",), ("ZADD", "e", 1, "x"),
                                          ("HEXPIRE", "a", 9000, "FIELDS", 1, "f")], 1):
            scene.client.ok(*command)
            backup = scene.backup()
            with open(f"{backup['directory']}/{shards(backup)[0]['file']:08}.shard", "rb") as file:
                equal(file.read(10), b"QRTSHARD" + bytes([number, 0]))
            expect(backup["fetched"] < backup["stored"], backup)


@case("a full backup through a spool, plain or encrypted, has the bytes of one that reads twice")
def spooled():
    key = new_directory() / "key"
    key.write_text(random.randbytes(32).hex())
    key.chmod(0o600)
    with Scene() as scene:
        empty = scene.backup()
        scene.fill(range(3000), 1000, prefix="")
        scene.client.ok("RPUSH", "list", *range(5000))
        scene.quorate("reshard", "default", "--shards", 2)
        by_slots = scene.backup("--since", empty["directory"])
        for backup in (scene.backup(), scene.backup("--encryption-key-file", key)):
            expect(backup["fetched"] < backup["stored"], backup)
            equal(backup["stored"], by_slots["stored"])
        equal(*([shard["checksum"] for shard in shards(each)]
                for each in (scene.backup(), by_slots)))


@case("a shard is rewritten, without being fetched, when its deltas are many or waste space")
def rewrites():
    with Scene() as scene:
        scene.fill(range(1000), 300)
        last = scene.backup()
        for day in range(1, 32):
            scene.client.ok("ZADD", "days", day, day)
            last = scene.backup("--since", last["directory"])
            equal(delta_count(last), day % 31)
            expect(last["fetched"] < 2000, last)
        for wanted in (1, 0):
            scene.fill(range(400), 300)
            last = scene.after(last)
            equal(delta_count(last), wanted)
        scene.client.ok("FLUSHALL")
        equal([shard["size"] for shard in shards(scene.after(last))], [27])


@case("a backup with deltas is exported, and gives its unchanged slots after a reshard")
def reshard():
    with Scene() as scene:
        scene.fill(range(1000), 300, "k")
        full = scene.backup()
        scene.fill(range(100), 200, "k")
        last = scene.after(full)
        equal(delta_count(last), 1)
        contains(scene.quorate("export", "rdb", new_directory() / "dump.rdb", "--backup",
                               last["directory"]), "exported 1000 keys")
        scene.quorate("reshard", "default", "--shards", 3, "--force")
        equal(scene.after(last)["fetched"], 0)


@case("a backup of the previous release serves as --since, whose tool reads until finalizing")
def previous_release():
    with Scene(is_released=True) as scene:
        scene.fill(range(1000), 300, "k")
        old = {"directory": new_directory() / "old"}
        scene.quorate("backup", old["directory"], program=released.program())
        scene.fill(range(10), 300, "k")
        for step, reader in ((lambda: None, released.program()),
                             (lambda: scene.upgrade(1), released.program()),
                             (lambda: scene.quorate("upgrade", "finalize"), QUORATE)):
            step()
            new = scene.after(old)
            expect(new["fetched"] < new["reused"] / 3, new)
            equal(delta_count(new), 1)
            scene.quorate("restore", new["directory"], "--verify-only", program=reader)


def key_flags():
    path = new_directory() / "key"
    path.write_text(random.randbytes(32).hex())
    path.chmod(0o600)
    return ["--encryption-key-file", path]


@case("an encrypted series shares files by hard links, and refuses a run without its key")
def encrypted():
    key, series = key_flags(), new_directory()
    with Scene() as scene:
        for count in (1000, 10):
            scene.fill(range(count))
            scene.backup("--keep", 2, *key, to=series)
        equal((series / "latest/00000000.shard").stat().st_nlink, 2)
        for wrong in ([], key_flags()):
            scene.quorate("backup", series, "--keep", 1, *wrong, fails="the same key")
        equal(len(list(series.glob("2*"))), 2)
        expect(all(b"{tag}" not in path.read_bytes() for path in series.glob("2*/*")))
        contains(scene.quorate("restore", series / "latest", "--as", "copy", *key), "1000 keys")


def file_names(s3, prefix):
    return sorted(key.split("/")[-1] for key in s3.sizes(prefix))


def check_series(s3, *flags):
    with Scene(env=s3.env) as scene:
        series, latest = s3.url("daily"), s3.url("daily/latest")
        for count in (1000, 10, 10):
            scene.fill(range(count))
            scene.backup("--keep", 1, *flags, to=series)
        chain = ["00000000.01.delta", "00000000.02.delta", "00000000.shard"]
        equal(file_names(s3, "daily"), [*chain, "latest", "manifest.json"])
        scene.quorate("restore", series, *flags, fails=f"such as {latest}")
        scene.backup("--since", latest, *flags, to=s3.url("alone"))
        scene.quorate("backup", s3.url("alone"), *flags, fails="never overwrites")
        scene.quorate("backup", series, *flags, fails="never overwrites")

        copy = new_directory()
        for key in s3.sizes("daily"):
            (copy / key).parent.mkdir(parents=True, exist_ok=True)
            (copy / key).write_bytes(s3.request("GET", key))
        for location in (series, latest, copy / "daily", copy / "daily/latest"):
            equal(scene.quorate("backup", location, "--verify", *flags).count("1000 keys"), 1)

        lost = next(key for key in s3.sizes("daily") if key.endswith(chain[0]))
        s3.request("DELETE", lost)
        scene.quorate("restore", latest, "--as", "copy", *flags, fails=lost)
        equal(scene.backup("--keep", 1, *flags, to=series)["reused"], 0)
        equal(file_names(s3, "daily"), [chain[2], "latest", "manifest.json"])
        for name, location in enumerate((latest, s3.url("alone"))):
            contains(scene.quorate("restore", location, "--as", f"c{name}", *flags), "1000 keys")


@case("a series on S3 stores each file once, and deletes only what no kept backup needs")
def on_s3():
    with MockS3() as s3:
        check_series(s3, *key_flags())


@case("so does a series on MinIO", long_only=True)
def on_minio():
    with Minio() as s3:
        check_series(s3)


@case("a series on S3 deletes no file while a manifest is unreadable, and notices a lost one")
def unreadable_manifest():
    with MockS3() as s3, Scene(env=s3.env) as scene:
        for count in (1000, 10):
            scene.fill(range(count))
            scene.backup("--keep", 1, to=s3.url("daily"))
        (name,) = [key for key in s3.sizes() if key.endswith(".json")]
        sound = s3.request("GET", name)
        s3.store(name, sound[:-9])
        scene.quorate("backup", s3.url("daily"), "--keep", 1, fails="are kept, because")
        s3.store(name, sound)
        equal(scene.quorate("backup", s3.url("daily"), "--verify").count("1000 keys"), 2)
        s3.request("DELETE", max(key for key in s3.sizes() if key.endswith(".json")))
        scene.quorate("backup", s3.url("daily"), "--verify", fails="no complete backup")


@case("an incremental backup whose cut is lost compares the shard again")
def lost_cut():
    with MockS3() as s3, Scene(env=s3.env) as scene:
        scene.fill(range(1000))
        scene.backup(to=s3.url("old"))
        scene.fill(range(10))
        reads_old, goes_on = threading.Event(), threading.Event()

        def hold(request):
            if request.key.endswith(".shard"):
                reads_old.set()
                goes_on.wait(120)

        s3.fault_for = hold
        process = Process(scene.words("backup", s3.url("new"), "--since", s3.url("old")),
                          new_directory(), env=s3.env)
        expect(reads_old.wait(120), process.stderr)
        scene.process.kill()
        scene.start_all()
        goes_on.set()
        equal(process.wait(120), 0, process.stderr())
        contains(process.stderr(), "it is copied anew")
        equal(file_names(s3, "new"), ["00000000.01.delta", "00000000.shard", "manifest.json"])
        contains(scene.quorate("backup", s3.url("new"), "--verify"), "1000 keys")


@case("a series on S3 stays sound when its writer is killed at any write", long_only=True)
def killed():
    with MockS3() as s3, Scene(env=s3.env) as scene:
        scene.fill(range(1000))
        scene.backup("--keep", 1, to=s3.url("daily"))
        writes_left, process = 0, None

        def kill_in_time(request):
            nonlocal writes_left
            writes_left -= not request.operation.lower().startswith(("get", "list", "head"))
            if writes_left != 0:
                return None
            writes_left = -1
            process.kill()
            return error(500, "InternalError")

        s3.fault_for = kill_in_time
        for count in (10, 1000):  # A delta, then a rewrite.
            for writes in range(2, 40):
                scene.fill(range(count))
                writes_left = writes
                process = Process(scene.words("backup", s3.url("daily"), "--keep", 1),
                                  new_directory(), env=s3.env)
                code, writes_left = process.wait(120), -1
                contains(scene.quorate("backup", s3.url("daily"), "--verify"), "1000 keys")
                if code == 0:
                    break
            expect(code == 0 and writes > 4, process.stderr)
        equal(file_names(s3, "daily"), ["00000000.shard", "latest", "manifest.json"])


main()
