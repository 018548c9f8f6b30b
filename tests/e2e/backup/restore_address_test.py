#!/usr/bin/python3
"""`quorate restore` and `quorate backup` use only the cluster that their flags name."""
import json

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Resp, Serve, case, contains, equal, expect, http_get, main,
                     new_directory, run, wait_until)

live = Serve(1, options=["--shards", "2"])
backup = new_directory() / "monday"


def http_flag(cluster, node=1):
    return ["--http", f"127.0.0.1:{cluster.http(node)}"]


def shop(cluster, *words):
    with Resp(cluster.resp(1)) as connection:
        wait_until(lambda: connection.command("SELECT", 1) == "OK", 10, "the keyspace is known")
        return connection.ok(*words)


def keyspaces(cluster):
    return json.loads(http_get(cluster.http(1), "/v1/cluster")[2])["keyspaces"]


@case("the addresses of two different clusters are refused, and neither cluster is changed")
def two_clusters():
    live.start_all()
    equal(run([QUORATE, "keyspace", "create", "shop", "--number", 1, "--shards", 1,
               *http_flag(live)])[0], 0)
    shop(live, "SET", "balance", 100)
    equal(run([QUORATE, "backup", backup, *http_flag(live)])[0], 0)
    shop(live, "SET", "balance", 250)
    with Serve(1, options=["--shards", "2"]) as new:
        new.start_all()
        before = keyspaces(live), keyspaces(new)
        for http, other in (new, live), (live, new):
            code, _, err = run([QUORATE, "restore", backup, *http_flag(http),
                                "--host", "127.0.0.1", "--port", other.resp(1)])
            equal(code, 1, err)
            contains(err, "belongs to a different cluster")
        equal((keyspaces(live), keyspaces(new)), before)
    equal(shop(live, "GET", "balance"), b"250")


@case("either address is enough, also when the two ports are not adjacent")
def one_address():
    for flag in "--http", "--port":
        with Serve(1, options=["--shards", "2"]) as new:
            http = new.resp(1) + 5
            new.start(1, http=f"127.0.0.1:{http}")
            wait_until(lambda http=http: http_get(http, "/readyz")[0] == 200, 30, "it is ready")
            value = f"127.0.0.1:{http}" if flag == "--http" else new.resp(1)
            code, out, err = run([QUORATE, "restore", backup, flag, value])
            equal(code, 0, out + err)
            equal(shop(new, "GET", "balance"), b"100")
    equal(shop(live, "GET", "balance"), b"250")


@case("a backup without keyspace 0 restores although one of its keyspaces is called default")
def name_is_taken():
    renamed = new_directory() / "renamed"
    for words in (("keyspace", "alter", "default", "--rename", "first"),
                  ("keyspace", "alter", "shop", "--rename", "default"),
                  ("backup", renamed, "--keyspace", "default")):
        equal(run([QUORATE, *words, *http_flag(live)])[0], 0, words)
    with Serve(1, options=["--shards", "2"]) as new:
        new.start_all()
        code, out, err = run([QUORATE, "restore", renamed, *http_flag(new)])
        equal(code, 0, out + err)
        equal(http_get(new.http(1), "/v1/default/balance")[2], b"250")
        expect(not any(each["name"].startswith("restoring-") for each in keyspaces(new)))


@case("a backup takes no shard from another cluster that answers at a member's address")
def foreign_member():
    with Serve(3, options=["--shards", "1"]) as source:
        source.start_all()
        equal(run([QUORATE, "keyspace", "create", "single", "--rf", 1, "--shards", 3,
                   *http_flag(source)])[0], 0)
        source.processes[2].kill()
        with Serve(1, options=["--shards", "8"], base=source.resp(2)) as other:
            other.start(1, peer=f"127.0.0.1:{source.peer(2) + 1}", cluster=None)
            other.wait_ready()
            directory = new_directory()
            process = Process([QUORATE, "backup", directory / "backup", "--keyspace", "single",
                               *http_flag(source)], directory, "backup")
            wait_until(lambda: process.stderr() or not process.is_running(), 30, "a message")
            process.kill()
            contains(process.stderr(), f"127.0.0.1:{source.http(2)} leads to another cluster")
            expect(not (directory / "backup").exists())


if __name__ == "__main__":
    main()
