#!/usr/bin/python3
"""Backups under load, restored into clusters of 1, 3 and 5 nodes; a node that dies meanwhile."""
# time limit: 300 s
import json
import os
import random
import signal
import stat
import threading
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Process, Resp, Serve, case, contains, equal, expect, main,
                     new_directory, run, settled, wait_until)

cluster = Serve(3, options=["--shards", "8"])
backups = new_directory()

FILLERS = 6000
FILLER_SIZE = 8000
# Elements that read like options of ours, and bytes of every kind.
ODD_LIST = [b"LEVEL", b"local", b"x", b"MAXSTALE", b"5", b"", b"REQID", bytes(range(256)),
            b"maxstale", b"MAXSTALE", b"LEVEL", b"linearizable"]
LARGE = bytes(random.Random(1).randbytes(3 * 1024 * 1024 // 2))


def quorate(source, *words, node=1, limit_s=120):
    """Of a subcommand that talks to `source`."""
    where = ["--http", f"127.0.0.1:{source.http(node)}"]
    if words[0] == "restore":
        where += ["--port", str(source.resp(node))]
    return run([QUORATE, *words, *where], limit_s=limit_s)


def fine(source, *words, node=1):
    code, out, err = quorate(source, *words, node=node)
    equal(code, 0, f"{words}: {out} {err}")
    return out


def refused(source, *words, code=1):
    got, out, err = quorate(source, *words)
    equal(got, code, f"{words}: {out} {err}")
    return err


class Writer(threading.Thread):
    """Appends to a list of its own and raises a register, and knows what was acknowledged."""

    def __init__(self, name):
        super().__init__(daemon=True)
        self.name = name
        self.asked = 0
        self.acknowledged = 0
        self.ends = False
        self.problem = None

    def run(self):
        try:
            while not self.ends:
                self.step()
        except Exception as problem:  # The main thread tells of it.
            self.problem = problem

    def step(self):
        number = self.asked
        self.asked += 1
        request = f"{int(time.time() * 1000)}-{self.name}_{number}"
        for words in (("Q.WITH", "REQID", request, "RPUSH", f"list:{self.name}", str(number)),
                      ("SET", f"register:{self.name}", str(number))):
            self.insist(words)
        self.acknowledged = number + 1

    def insist(self, words):
        """Whoever answers; until it is done."""
        end = time.monotonic() + 30
        while time.monotonic() < end:
            node = random.randint(1, 3)
            try:
                with Resp(cluster.resp(node)) as connection:
                    if not isinstance(connection.command(*words), Error):
                        return
            except (OSError, EOFError):
                pass
            time.sleep(0.01)
        raise AssertionError(f"{words} was never done")


class Load:
    """Writers, and what they had done before and had begun after the body."""

    def __init__(self, names):
        self.writers = [Writer(name) for name in names]

    def __enter__(self):
        for writer in self.writers:
            writer.start()
        wait_until(lambda: all(writer.acknowledged > 3 for writer in self.writers), 30, "writes")
        self.least = {writer.name: writer.acknowledged for writer in self.writers}
        return self

    def __exit__(self, *ignored):
        self.most = {writer.name: writer.asked for writer in self.writers}
        for writer in self.writers:
            writer.ends = True
        for writer in self.writers:
            writer.join(40)
            expect(writer.problem is None and not writer.is_alive(), writer.problem)

    def check(self, port):
        """What is there is a beginning of what was written, with all that was acknowledged."""
        for name, least in self.least.items():
            elements = settled(port, "LRANGE", f"list:{name}", "0", "-1")
            equal(elements, [b"%d" % i for i in range(len(elements))], f"list:{name}")
            expect(least <= len(elements) <= self.most[name],
                   f"{name}: {least} <= {len(elements)} <= {self.most[name]}")
            value = int(settled(port, "GET", f"register:{name}"))
            expect(least - 1 <= value < self.most[name], f"{name}: {least}, {value}")


def selected(source, number):
    connection = Resp(source.resp(1))
    wait_until(lambda: connection.command("SELECT", str(number)) == "OK", 10, "SELECT")
    return connection


def fill():
    filler = random.Random(2)
    with Resp(cluster.resp(1)) as connection:
        for first in range(0, FILLERS, 100):
            words = [word for i in range(first, first + 100)
                     for word in (f"filler{i}", filler.randbytes(FILLER_SIZE))]
            connection.ok("MSET", *words)
        connection.ok("SET", "large", LARGE)
        connection.ok("Q.WITH", "LEVEL", "linearizable", "RPUSH", "odd", *ODD_LIST)
        connection.ok("SET", bytes(range(256)), "binary")
        connection.ok("SET", "for an hour", "x", "PX", "3600000")
        connection.ok("SET", "hardly", "x", "PX", "500")
        connection.ok("RPUSH", "list for an hour", "a", "b")
        connection.ok("PEXPIRE", "list for an hour", "3600000")
        for first in range(0, 5000, 500):
            connection.ok("RPUSH", "long", *[str(i) for i in range(first, first + 500)])
            connection.ok("SADD", "set", *[str(i) for i in range(first, first + 500)])
            connection.ok("HSET", "hash", *[str(i) for i in range(first, first + 500)])
        # What reads like an option.
        connection.ok("SADD", "set", "WITHMETA")
        connection.ok("Q.WITH", "SADD", "set", "LEVEL", "one")
        connection.ok("HSET", "hash", "LEVEL", "one")
        connection.ok("HSET", "hash", "level", "5")


def check_rest(port):
    equal(settled(port, "SCARD", "set"), 5003)
    equal(settled(port, "SMISMEMBER", "set", "4999", "LEVEL", "one", "WITHMETA", "two"),
          [1, 1, 1, 1, 0])
    equal(settled(port, "HLEN", "hash"), 2502)
    equal(settled(port, "HMGET", "hash", "LEVEL", "4998", "level"), [b"one", b"4999", b"5"])
    equal(settled(port, "GET", "large"), LARGE)
    equal(settled(port, "LRANGE", "odd", "0", "-1"), ODD_LIST)
    equal(settled(port, "GET", bytes(range(256))), b"binary")
    equal(settled(port, "LLEN", "long"), 5000)
    equal(settled(port, "LRANGE", "long", "4990", "-1"), [b"%d" % i for i in range(4990, 5000)])
    expect(0 < settled(port, "PTTL", "for an hour") <= 3600000)
    expect(0 < settled(port, "PTTL", "list for an hour") <= 3600000)
    equal(settled(port, "GET", "hardly"), None)
    equal(settled(port, "PTTL", "large"), -1)
    value = settled(port, "GET", f"filler{FILLERS - 1}")
    equal(len(value), FILLER_SIZE)


first_load = Load(["a", "b", "c"])


@case("a cluster is copied while clients write to it")
def copy():
    cluster.start_all()
    fill()
    fine(cluster, "keyspace", "create", "carts", "--placement", "mod", "--shards", "3", "--number",
         "1", "--value-size-max", "1000", "--floor", "linearizable")
    fine(cluster, "keyspace", "create", "names", "--placement", "ranges", "--split", "h", "--split",
         "\u00f6", "--number", "7")
    with selected(cluster, 1) as connection:
        connection.ok("MSET", *[word for i in range(200) for word in (f"cart{i}", str(i))])
    with selected(cluster, 7) as connection:
        connection.ok("SET", "ida", "1")
    fine(cluster, "keyspace", "alter", "names", "--number", "none")
    time.sleep(0.6)  # One key has expired by now.
    with first_load:
        out = fine(cluster, "backup", backups / "first", "-o", "json", node=2)
    result = json.loads(out)
    equal((result["shards"], result["reused"]), (14, 0))
    expect(result["fetched"] > FILLERS * FILLER_SIZE, result)
    equal(result["keys"], FILLERS + 200 + 1 + 6 + 8)
    equal(stat.S_IMODE(os.stat(backups / "first").st_mode), 0o700)
    for entry in os.scandir(backups / "first"):
        equal(stat.S_IMODE(entry.stat().st_mode), 0o600, entry.name)
    expect(not (backups / "first.partial").exists())
    contains(fine(cluster, "restore", backups / "first", "--verify-only"), "is a sound backup")


def check_restored(target, replicas, shards=3):
    first_load.check(target.resp(target.nodes))
    check_rest(target.resp(1))
    keyspaces = {each["name"]: each
                 for each in json.loads(fine(target, "keyspace", "list", "-o", "json"))}
    equal(sorted(keyspaces), ["carts", "default", "names"])
    carts = keyspaces["carts"]
    equal((carts["placement"], carts["shards"], carts["number"], carts["floor"],
           carts["value_size_max"], carts["rf"]),
          ("mod", shards, 1, "linearizable", 1000, replicas))
    equal((keyspaces["names"]["placement"], keyspaces["names"]["number"]), ("ranges", None))
    with selected(target, 1) as connection:
        equal(connection.ok("DBSIZE"), 200)
        equal(connection.ok("MGET", "cart0", "cart199"), [b"0", b"199"])


@case("the backup is restored into one node, with other shards, and compared")
def one_node():
    with Serve(1, options=["--shards", "2"]) as target:
        target.start_all()
        out = fine(target, "restore", backups / "first", "--shards", "5")
        contains(out, "is restored and verified")
        keyspaces = json.loads(fine(target, "keyspace", "list", "-o", "json"))
        equal(next(each["shards"] for each in keyspaces if each["name"] == "default"), 5)
        check_restored(target, 1, shards=5)
        contains(refused(target, "restore", backups / "first"), "has a keyspace")


@case("the backup is restored into five nodes")
def five_nodes():
    with Serve(5, options=["--shards", "16"]) as target:
        target.start_all()
        result = json.loads(fine(target, "restore", backups / "first", "-o", "json", node=3))
        equal((result["verified"], result["expired"]), (True, 0))
        check_restored(target, 3)


@case("a restore that is killed is done again, into three nodes, and nothing is there twice")
def interrupted():
    with Serve(3, options=["--shards", "8"]) as target:
        target.start_all()
        words = [QUORATE, "restore", backups / "first", "--http", f"127.0.0.1:{target.http(1)}",
                 "--port", target.resp(1)]
        process = Process(words, backups, "killed")
        with Resp(target.resp(2)) as connection:
            connection.ok("Q.IDENTITY", "RESTORE")
            wait_until(lambda: connection.command("DBSIZE") > 1000, 60, "keys")
        process.kill()
        expect(process.child.returncode == -signal.SIGKILL, "it was done already")
        contains(fine(target, "keyspace", "list"), "restoring-")
        code, out, err = quorate(target, "restore", backups / "first", node=2)
        equal(code, 0, err)
        contains(err, "it is done again")
        contains(out, "is restored and verified")
        check_restored(target, 3)


@case("a leader that dies while a cluster is restored neither loses nor doubles anything")
def restore_without_leader():
    with Serve(3, options=["--shards", "8"]) as target:
        target.start_all()
        process = Process([QUORATE, "restore", backups / "first", "--http",
                           f"127.0.0.1:{target.http(1)}", "--port", target.resp(2)], backups,
                          "restore")
        with Resp(target.resp(2)) as connection:
            connection.ok("Q.IDENTITY", "RESTORE")
            wait_until(lambda: connection.command("DBSIZE") > 1000, 60, "keys")
        expect(process.is_running(), "it was done already")
        target.processes[3].kill()
        equal(process.wait(90), 0, process.stderr())
        first_load.check(target.resp(1))
        check_rest(target.resp(1))


@case("an incremental backup is sent what has changed and is as good as a whole one")
def incremental():
    with Resp(cluster.resp(1)) as connection:
        for i in range(5):
            connection.ok("SET", f"filler{i}", "new")
    result = json.loads(fine(cluster, "backup", backups / "second", "--since", backups / "first",
                             "-o", "json"))
    expect(result["fetched"] * 20 < result["reused"], result)
    files = [entry.stat().st_nlink for entry in os.scandir(backups / "second")]
    expect(files.count(2) >= 4, f"shards that nobody wrote to are shared: {files}")
    code, _, _ = run(["rm", "-r", backups / "first"])
    equal(code, 0)
    with Serve(1) as target:
        target.start_all()
        fine(target, "restore", backups / "second")
        check_rest(target.resp(1))
        equal(settled(target.resp(1), "GET", "filler4"), b"new")
        equal(settled(target.resp(1), "DBSIZE"), FILLERS + 6 + 8)


@case("a leader that is killed meanwhile costs its shards another try")
def kill_leader():
    shards = cluster.status(1)["shards"]
    victim = shards[7]["leader"]
    with Load(["d", "e"]) as load:
        process = Process([QUORATE, "backup", backups / "third", "--keyspace", "default", "--http",
                           f"127.0.0.1:{cluster.http(victim)}"], backups, "third")
        wait_until(lambda: (backups / "third.partial" / "00000001.shard").exists(), 30, "files")
        cluster.processes[victim].kill()
        equal(process.wait(90), 0, process.stderr())
    contains(process.stderr(), "it is copied anew")
    with Serve(1) as target:
        target.start_all()
        fine(target, "restore", backups / "third")
        load.check(target.resp(1))
        check_rest(target.resp(1))
    cluster.start(victim)
    cluster.wait_ready()


@case("what cannot be right is refused, and says what to do")
def refusals():
    contains(refused(cluster, "backup", backups / "second"), "name another directory")
    contains(refused(cluster, "backup", backups / "x", "--keyspace", "nobody"),
             "there is no keyspace nobody to copy")
    contains(refused(cluster, "backup", backups / "x", "--since", backups), "no complete backup")
    expect(not (backups / "x.partial").exists())
    contains(refused(cluster, "restore", backups / "second"), "has a keyspace")
    with Serve(1) as target:
        target.start_all()
        equal(settled(target.resp(1), "SET", "k", "v"), "OK")
        contains(refused(target, "restore", backups / "second"), "holds 1 key.")
        equal(settled(target.resp(1), "DEL", "k"), 1)
        path = backups / "second" / "00000003.shard"
        with open(path, "r+b") as file:
            file.seek(path.stat().st_size // 2)
            byte = file.read(1)
            file.seek(-1, os.SEEK_CUR)
            file.write(bytes([byte[0] ^ 1]))
        error = refused(target, "restore", backups / "second")
        contains(error, "00000003.shard is damaged")
        contains(refused(target, "restore", backups / "second", "--verify-only"), "is damaged")
        equal(settled(target.resp(1), "DBSIZE"), 0)
    os.rename(backups / "third" / "manifest.json", backups / "third" / "manifest")
    contains(refused(cluster, "restore", backups / "third", "--verify-only"), "no complete backup")
    (backups / "empty").mkdir()
    contains(refused(cluster, "restore", backups / "empty"), "neither a backup nor an archive")
    (backups / "empty").rmdir()
    contains(refused(cluster, "restore", backups / "empty"), "cannot be opened")
    equal(quorate(cluster, "backup")[0], 2)


if __name__ == "__main__":
    main()
