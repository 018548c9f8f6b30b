#!/usr/bin/python3
"""Backups that run by themselves: retention, verification, the metric, and during a reshard."""
# takes: 25 s
import io
import json
import os
import re
import shlex
import signal
import threading
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, ROOT, STEADY_LEADERS, Process, Resp, Serve, case, contains,
                     encode, equal, expect, http_get, main, need, new_directory, run, wait_until)

KEYS = 6000
END, KEEP, DROP, INSERT = range(4)


def quorate(cluster, *words, code=0, node=1):
    got, out, err = run([QUORATE, *words, "--url", f"http://127.0.0.1:{cluster.http(node)}"],
                        limit_s=120)
    equal(got, code, out + err)
    return out + err


def last_backup_s(cluster):
    page = http_get(cluster.http(1), "/metrics")[2].decode()
    return float(re.search(r"^quorate_backup_timestamp_seconds (\S+)", page, re.M)[1])


def dated(directory):
    return sorted(path.name for path in directory.glob("2*"))


@case("a series keeps its newest backups, survives damage, and spares what is not its own")
def series():
    directory = new_directory() / "daily"
    with Serve(1, ["--shards", 2]) as old, Serve(1, ["--shards", 2]) as cluster:
        old.start_all()
        cluster.start_all()
        quorate(old, "backup", directory, "--keep", 1)
        (of_old,) = dated(directory)
        (directory / "notes").mkdir()
        (directory / "20200101T000000Z.partial").mkdir()
        quorate(cluster, "backup", new_directory(), "--keyspace", "default")
        equal(last_backup_s(cluster), 0)
        taken = []
        for number in range(3):
            quorate(cluster, "put", f"key{number}", "value")
            contains(quorate(cluster, "backup", directory, "--keep", 2), "of another cluster")
            taken.append(os.readlink(directory / "latest"))
        equal(dated(directory), [of_old, *taken[1:]])
        expect((directory / "notes").exists() and abs(last_backup_s(cluster) - time.time()) < 600)

        for shard in (directory / "latest").glob("*.shard"):
            shard.write_bytes(shard.read_bytes().replace(b"value", b"valuE"))
        code, out, err = run([QUORATE, "backup", directory, "--verify", "-o", "json"])
        equal((code, json.loads(out)[0]["verified"], json.loads(out)[2]["verified"]),
              (1, True, False), err)
        contains(quorate(cluster, "backup", directory, "--keep", 1), "a full backup instead")
        contains(quorate(cluster, "backup", directory, "--keep", 1, "--no-users", code=2), "whole")
        contains(quorate(cluster, "backup", directory / "latest", "--verify"), "backup of 3 keys")
        contains(quorate(cluster, "restore", directory, code=1), f"such as {directory}/latest")

        kept = dated(directory)
        equal(len(kept), 2)
        contains(quorate(cluster, "backup", directory / "latest", "--keep", 1, code=1), "a backup")
        cluster.processes[1].stop()
        quorate(cluster, "backup", directory, "--keep", 1, code=1)
        equal(dated(directory), kept)


@case("the command of the packaged timer takes a backup")
def timer():
    units = [ROOT / "packaging" / f"quorate-backup.{kind}" for kind in ("service", "timer")]
    directory = new_directory()
    text = units[0].read_text().replace("/usr/bin/quorate", QUORATE)
    with Serve(1) as cluster:
        cluster.start_all()
        variables = dict(word.split("=") for word in re.search(r"^Environment=(.*)", text, re.M)[1]
                         .split()) | {"BACKUP_DIRECTORY": str(directory)}
        command = re.search(r"^ExecStart=(.*)", text, re.M)[1]
        code, out, err = run(shlex.split(re.sub(r"\${(\w+)}", lambda m: variables[m[1]], command)),
                             env={"QUORATE_URL": f"http://127.0.0.1:{cluster.http(1)}"})
        equal((code, len(dated(directory))), (0, 1), out + err)
    (directory / units[0].name).write_text(text)
    (directory / units[1].name).write_text(units[1].read_text())
    code, out, err = run([need("systemd-analyze"), "verify", "--man=no", directory / units[1].name])
    equal(code, 0, out + err)


class Raiser(threading.Thread):
    """Raises every key in turn, and knows which values were acknowledged."""

    def __init__(self, port, keyspace):
        super().__init__(daemon=True)
        self.connection = Resp(port, 60)
        self.connection.ok("SELECT", keyspace)
        self.acknowledged = [0] * KEYS
        self.ends = False

    def run(self):
        for step in range(1, 10**9):
            numbers = range(step * 50 % KEYS, step * 50 % KEYS + 50)
            self.connection.send(b"".join(encode("SET", f"k{i}", f"{step:0300}") for i in numbers))
            for i in numbers:
                self.acknowledged[i] = step if self.connection.read() == "OK" else -1
            if self.ends:
                return
            time.sleep(0.01)


def has_begun(cluster, name):
    keyspaces = json.loads(http_get(cluster.http(1), "/v1/cluster")[2])["keyspaces"]
    (reshard,) = [keyspace["reshard"] for keyspace in keyspaces if keyspace["name"] == name]
    return reshard and (reshard["begun"] or name == "carts")


def apply_delta(old, delta):
    """See "A delta" in docs/formats/backup.md."""
    new, old, delta = b"", io.BytesIO(old), io.BytesIO(delta[10:])
    while True:
        number = 0
        for shift in range(0, 63, 7):
            (byte,) = delta.read(1)
            number |= (byte & 127) << shift
            if byte < 128:
                break
        size, action = divmod(number, 4)
        if action == END:
            return new
        piece = (delta if action == INSERT else old).read(size)
        new += b"" if action == DROP else piece


def read_records(path):
    """The records of a shard file, with its deltas applied."""
    data = path.read_bytes()
    table_end = next(at for at in range(10, len(data), 27) if data[at:at + 1] == b"E") + 17
    records = data[table_end:]
    for delta in sorted(path.parent.glob(f"{path.stem}.*.delta")):
        records = apply_delta(records, delta.read_bytes())
    return records


def back_up_while_resharded(cluster, name, create, reshard, kills=False):
    """Every backup must have each key once, and every write that was acknowledged before it."""
    quorate(cluster, "keyspace", "create", name, *create)
    raiser = Raiser(cluster.resp(1), name)
    raiser.connection.ok("MSET", *[word for i in range(KEYS) for word in (f"k{i}", "0" * 300)])
    raiser.start()
    process = Process([QUORATE, "reshard", name, *reshard, "--force", "--http",
                       f"127.0.0.1:{cluster.http(1)}"], new_directory())
    wait_until(lambda: has_begun(cluster, name) or not process.is_running(), 30, "the reshard")
    backups = []
    # Of two pairs of backups, one has the same shards throughout, and so a delta.
    least = 4 if "leaderless" in create else 1
    while len(backups) < least or (len(backups) < (40 if LONG else 12) and process.is_running()):
        before, directory = list(raiser.acknowledged), new_directory()
        if kills and len(backups) == 2:
            threading.Timer(0.1, cluster.processes[4].send_signal, [signal.SIGKILL]).start()
        since = ["--since", backups[-1][0]] if len(backups) % 2 else []
        quorate(cluster, "backup", directory, "--keyspace", name, *since)
        backups.append((directory, before))
    raiser.ends = True
    raiser.join(60)
    equal(process.wait(200), 0, process.stderr())
    expect(least == 1 or any(any(path.glob("*.delta")) for path, _ in backups), "no delta")
    moved = []
    for directory, before in backups:
        (keyspace,) = json.loads((directory / "manifest.json").read_text())["backup"]["keyspaces"]
        data = b"".join(map(read_records, directory.glob("*.shard")))
        found = [(int(key), int(value))
                 for key, value in re.findall(rb"\0k(\d+)\x2c\x01\0\0(\d{300})", data)]
        equal(sorted(key for key, _ in found), list(range(KEYS)))
        equal([key for key, value in found if value < before[key]], [], "stale keys")
        moved.append(sum(file["keys"] for file in keyspace["data"][keyspace["shards"]:]))
    chosen = backups[moved.index(max(moved))][0]
    contains(quorate(cluster, "restore", chosen, "--as", f"{name}-copy"), f"holds {KEYS} keys")
    return max(moved)


SLOW_RESHARDS = [*STEADY_LEADERS[4:], "--shards", 1, "--reshard-pace", 5]


@case("a backup during a reshard to more shards has each key once, with every acknowledged write")
def reshard():
    with Serve(4, SLOW_RESHARDS) as cluster:
        cluster.start_all()
        plans = [("mod", ["--shards", 2, "--placement", "mod"], ["--shards", 3]),
                 ("ranges", ["--placement", "ranges", "--split", "k2"], ["--split", "k4"])]
        for name, create, change in plans:
            expect(back_up_while_resharded(cluster, name, create, change) > 0, name)
        back_up_while_resharded(cluster, "carts", ["--engine", "leaderless", "--shards", 2],
                                ["--shards", 3])
        expect(back_up_while_resharded(cluster, "more", ["--shards", 2], ["--shards", 5], True) > 0)


@case("a backup during a reshard to fewer shards has each key once, with every acknowledged write",
      long_only=True)
def reshard_to_fewer():
    with Serve(4, SLOW_RESHARDS) as cluster:
        cluster.start_all()
        expect(back_up_while_resharded(cluster, "fewer", ["--shards", 3], ["--shards", 1]) > 0)


main()
