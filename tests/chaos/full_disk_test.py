#!/usr/bin/python3
# takes: 8 s
# time limit: 900 s
"""Disks that clients fill, quotas, and space that comes back by itself."""
import contextlib
import json
import os
import re
import socket
import time

from chaos import (Cluster, Error, Resp, case, contains, equal, expect, main, mount, note,
                   private_mounts, run, scratch_directory, wait_until)
from harness import QUORATE, Serve, http_get

LIMIT_S = 120
PATIENT = ["--request-timeout-ms", "60000", "--shards", "2"]
VALUE_SIZE = 100_000
MIB = 1 << 20


@contextlib.contextmanager
def on_small_disks(sizes):
    private_mounts()
    disks = {node: scratch_directory() for node in range(1, len(sizes) + 1)}
    try:
        for node, disk in disks.items():
            mount("-t", "tmpfs", "-o", f"size={sizes[node - 1]}", "none", disk)
        with Cluster(len(sizes), PATIENT, {node: disk / "data" for node, disk in disks.items()}) \
                as cluster:
            cluster.start_all()
            yield cluster, disks
            for process in cluster.processes.values():
                expect(process.is_running() and "node_failed" not in process.stderr(),
                       process.stderr()[-3000:])
    finally:
        for disk in disks.values():
            run(["umount", "-l", disk])


def answer(client, *words):
    """The reply to a command that may be repeated, once it is no passing error."""
    def settled():
        reply = client.command(*words)
        passes = isinstance(reply, Error) and re.match(
            "CLUSTERDOWN|OUTCOMEUNKNOWN|TRYAGAIN|BUSY|NOREPLICAS|CAUSAL|ERR DB index", str(reply))
        return None if passes else (reply,)
    return wait_until(settled, LIMIT_S, f"an answer to {words[0]}")[0]


def is_refused(reply):
    return isinstance(reply, Error) and str(reply).startswith("NOSPACE")


def fill(cluster, client):
    """Writes until that is refused although the logs have given their space back. Returns how many
    keys were written, and the refusal."""
    count = 0

    def is_full():
        nonlocal count
        logs = [directory_size(path / "wal") for path in cluster.directories.values()]
        while (reply := answer(client, "SET", f"k{count}", os.urandom(VALUE_SIZE))) == "OK":
            count += 1
            expect(count < 1000, "no write is refused")
            logs = None
        expect(is_refused(reply), str(reply))
        return logs and sorted(logs)[1] <= 5 * MIB and str(reply)
    refusal = wait_until(is_full, LIMIT_S, "the disks are full")
    return count, refusal


def delete(client, count):
    for key in range(count):
        expect(isinstance(answer(client, "DEL", f"k{key}"), int), "a deletion is refused")


def metric(cluster, node, name):
    page = http_get(cluster.http(node), "/metrics", limit_s=LIMIT_S)[2].decode()
    return float(re.search(rf"^{re.escape(name)} (\S+)$", page, re.M).group(1))


def cli(cluster, *words):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"])


def keyspace(cluster, *words):
    def is_done():
        code, _, err = cli(cluster, "keyspace", *words)
        return code == 0 or "exists" in err
    wait_until(is_done, LIMIT_S, f"keyspace {words[0]}")


def wait_for_finding(cluster, check):
    def is_found():
        findings = json.loads(cli(cluster, "doctor", "-o", "json")[1])["findings"]
        return any(each["check"] == check and each["result"] == "wrong" for each in findings)
    wait_until(is_found, LIMIT_S, f"the doctor finds {check}")


def set_ballast(disk, free):
    """Leaves so many bytes free."""
    status = os.statvfs(disk)
    with open(disk / "ballast", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, status.f_bavail * status.f_frsize - free)


def directory_size(path):
    size = 0
    for folder, _, names in os.walk(path):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                size += os.stat(os.path.join(folder, name)).st_size
    return size


@case("clients fill all three disks, delete, and write again without a restart")
def fill_all():
    with on_small_disks(["64m"] * 3) as (cluster, _), Resp(cluster.resp(1), LIMIT_S) as client:
        answer(client, "RPUSH", "queue", *["job"] * 10)
        count, refusal = fill(cluster, client)
        note(f"{count} values; {refusal}")
        contains(refusal, "nearly full; nothing was done")
        expect(count > 100, "a sixth of the disk is usable")
        equal(len(answer(client, "GET", "k0")), VALUE_SIZE)
        equal(answer(client, "LPOP", "queue"), b"job")
        cluster.wait_ready()
        delete(client, count + 1)
        for node in cluster.all_nodes():
            wait_until(lambda node=node: metric(cluster, node, "quorate_disk_low") == 0, LIMIT_S,
                       "there is room again")
        wait_until(lambda: answer(client, "SET", "again", "v") == "OK", LIMIT_S, "a write")


@case("overwrites that outrun compaction wait, and are not refused")
def overwrite():
    with on_small_disks(["64m"]) as (cluster, _), Resp(cluster.resp(1), LIMIT_S) as client:
        for number in range(1000):
            equal(answer(client, "SET", f"k{number % 80}", os.urandom(VALUE_SIZE)), "OK")
        contains(cluster.processes[1].stderr(), "disk_space_low")


@case("one full disk of three stops no write; two stop those that add data, in both engines")
def full_followers():
    with on_small_disks(["64m"] * 3) as (cluster, disks), Resp(cluster.resp(1), LIMIT_S) as raft, \
            Resp(cluster.resp(1), LIMIT_S) as loose:
        keyspace(cluster, "create", "loose", "--engine", "leaderless", "--number", "1", "--shards",
                 "1", "--rf", "3")
        equal(answer(loose, "SELECT", 1), "OK")
        set_ballast(disks[3], 12 * MIB)
        wait_for_finding(cluster, "space")
        for client in raft, loose:
            wait_until(lambda c=client: answer(c, "SET", "k", "v") == "OK", LIMIT_S, "a write")
        set_ballast(disks[2], 12 * MIB)
        for client in raft, loose:
            wait_until(lambda c=client: is_refused(answer(c, "SET", "k", "v")), LIMIT_S, "NOSPACE")
            equal(answer(client, "GET", "k"), b"v")
            expect(answer(client, "DEL", "k") in (0, 1))
        wait_until(lambda: http_get(cluster.http(1), "/v1/default/k", "PUT", body=b"v")[0] == 507,
                   LIMIT_S, "HTTP says 507")
        equal(metric(cluster, 1, "quorate_disk_low"), 0)
        (disks[2] / "ballast").unlink()
        for client in raft, loose:
            wait_until(lambda c=client: answer(c, "SET", "k", "w") == "OK", LIMIT_S, "a write")


@case("a keyspace at its quota refuses writes until keys are deleted; others go on")
def quota():
    with Cluster(1, PATIENT) as cluster:
        cluster.start_all()
        keyspace(cluster, "create", "small", "--number", "1", "--shards", "2")
        with Resp(cluster.resp(1), LIMIT_S) as client, Resp(cluster.resp(1), LIMIT_S) as other:
            equal(answer(client, "SELECT", 1), "OK")
            for key in range(15):
                equal(answer(client, "SET", f"k{key}", os.urandom(VALUE_SIZE)), "OK")
            keyspace(cluster, "alter", "small", "--quota", "1M")
            wait_until(lambda: is_refused(answer(client, "SET", "k", "v")), LIMIT_S, "NOSPACE")
            contains(str(answer(client, "SET", "k", "v")),
                     "'small' has reached its quota of 1048576")
            equal(answer(other, "SET", "k", "v"), "OK")
            wait_for_finding(cluster, "quota")
            delete(client, 15)
            wait_until(lambda: answer(client, "SET", "k", "v") == "OK", LIMIT_S, "a write")


def expect_space_back(remove, nodes=1):
    """Each node has one shard of 200 MB / nodes; node 1 is watched."""
    with Cluster(nodes, PATIENT) as cluster:
        cluster.start_all()
        keyspace(cluster, "create", "bulk", "--number", "1", "--shards", nodes, "--rf", "1")
        with Resp(cluster.resp(1), LIMIT_S) as client:
            equal(answer(client, "SELECT", 1), "OK")
            for key in range(2000):
                equal(answer(client, "SET", f"k{key}", os.urandom(VALUE_SIZE)), "OK")
            before = directory_size(cluster.data_directory(1))
            values = 2000 * VALUE_SIZE / nodes
            expect(before > values / 2, "node 1 holds no shard")
            remove(cluster, client)
        began = time.monotonic()
        wait_until(lambda: directory_size(cluster.data_directory(1)) < values / 5, 300,
                   "four fifths of the values' space are back")
        note(f"{before >> 20} MiB, then {directory_size(cluster.data_directory(1)) >> 20} MiB "
             f"after {time.monotonic() - began:.0f} s")


@case("an idle node gives back the space of deleted keys, log included", long_only=True)
def back_after_deletes():
    expect_space_back(lambda _, client: delete(client, 2000))


@case("and that of expired keys", long_only=True)
def back_after_expiry():
    expect_space_back(lambda _, client: [answer(client, "PEXPIRE", f"k{key}", 1000)
                                         for key in range(2000)])


@case("and that of a dropped keyspace", long_only=True)
def back_after_drop():
    expect_space_back(lambda cluster, _: keyspace(cluster, "drop", "bulk", "--force"))


@case("and that of a replica that has moved to another node", long_only=True)
def back_after_move():
    expect_space_back(lambda cluster, _: equal(cli(cluster, "member", "drain", "1")[0], 0), nodes=4)


@case("a node that waits for space is alive for systemd and probes, and stops on SIGTERM")
def watchdog():
    private_mounts()
    disk = scratch_directory()
    mount("-t", "tmpfs", "-o", "size=1m", "none", disk)
    try:
        with Serve(1) as alone, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
            listener.bind(str(alone.directory / "notify"))
            listener.settimeout(1)
            process = alone.start(1, data_dir=disk, env={"NOTIFY_SOCKET": listener.getsockname(),
                                                         "WATCHDOG_USEC": "1000000"})
            wait_until(lambda: "waiting_for_space" in process.stderr(), 20, "it waits for space")
            wait_until(lambda: listener.recv(4096) == b"WATCHDOG=1", 20, "a sign of life")
            equal(http_get(alone.http(1), "/livez")[0], 200)
            status, _, body = http_get(alone.http(1), "/readyz")
            equal(status, 503)
            contains(body, "less than 16 MiB are free")
            equal(process.stop(), 0)
            alone.start(1, data_dir=disk)
            wait_until(lambda: http_get(alone.http(1), "/livez")[0] == 200, 20, "it waits again")
            mount("-o", "remount,size=200m", disk)
            alone.wait_ready()
    finally:
        run(["umount", "-l", disk])


@case("a backup goes into an empty mount point, also after one that did not fit or was killed")
def backup_into_mount_point():
    private_mounts()
    disk = scratch_directory()
    mount("-t", "tmpfs", "-o", "size=64k", "none", disk)
    try:
        with Serve(1, ["--shards", "2"]) as alone:
            alone.start_all()
            with Resp(alone.resp(1)) as client:
                client.ok("SET", "large", os.urandom(VALUE_SIZE))
            backup = [QUORATE, "backup", disk, "--http", f"127.0.0.1:{alone.http(1)}"]
            contains(run(backup)[2], "No space left")
            equal(os.listdir(disk), [])
            mount("-o", "remount,size=1m", disk)
            for name in ("lost+found", ".partial"):
                (disk / name).mkdir()
            for name in (".partial/manifest.json", ".partial/00000007.shard", "00000008.shard"):
                (disk / name).write_text("of a run that was killed")
            code, out, err = run(backup)
            equal(code, 0, out + err)
            equal(sorted(os.listdir(disk)),
                  ["00000000.shard", "00000001.shard", "lost+found", "manifest.json"])
            contains(run(backup)[2], "never overwrites")
            contains(run([QUORATE, "restore", disk, "--verify-only"])[1], "sound backup of 1 key:")
    finally:
        run(["umount", "-l", disk])


main()
