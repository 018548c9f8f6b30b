#!/usr/bin/python3
"""What clients have done to keyspaces, by SELECT and by cross-slot commands, around a restore."""
import json

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, main, new_directory, resp,
                     run, wait_until)

OPTIONS = ["--shards", "1"]
backup = new_directory() / "backup"


def quorate(server, *words):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{server.http(1)}"])


def fine(server, *words):
    """Returns what it wrote to stderr."""
    code, out, err = quorate(server, *words)
    equal(code, 0, out + err)
    return err


def in_database(server, number, *words):
    with Resp(server.resp(1)) as client:
        client.ok("SELECT", number)
        return client.ok(*words)


def cross_slot(server):
    return {each["name"] for each in server.status(1)["keyspaces"] if each["cross_slot"]}


@case("a restore warns when a client has taken the keyspace's number, and its advice works")
def number_taken():
    with Serve(1, OPTIONS) as server:
        server.start_all()
        fine(server, "keyspace", "create", "shop", "--number", 1, "--shards", 1)
        for number in (0, 1, 2):
            in_database(server, number, "SET", "a", "old")
        for number in (0, 1):
            in_database(server, number, "RENAME", "a", "b")
        wait_until(lambda: in_database(server, 0, "COPY", "b", "a") in (0, 1) and
                   in_database(server, 1, "COPY", "b", "a") in (0, 1) and
                   cross_slot(server) == {"default", "shop"}, 20, "the marks")
        fine(server, "backup", backup)
        fine(server, "keyspace", "drop", "shop", "--force")
        in_database(server, 1, "SET", "late", "new")
        warning = fine(server, "restore", backup, "--keyspace", "shop")
        contains(warning, "clients that SELECT 1 do not see the restored keys")
        for command in warning.split("SELECT 1")[1].split("`")[1:4:2]:
            fine(server, *command.split()[1:])
        equal(in_database(server, 1, "GET", "b"), b"old")
        equal(cross_slot(server), {"default", "shop"})

        fine(server, "keyspace", "drop", "db2", "--force")
        equal(resp(server.resp(1), "SELECT", 2), "OK")
        expect("SELECT" not in fine(server, "restore", backup, "--keyspace", "db2"))
        equal(in_database(server, 2, "GET", "a"), b"old")


@case("SELECT without a write does not stop a full restore, which keeps the cross-slot marks")
def selected_only():
    with Serve(1, OPTIONS) as server:
        server.start_all()
        for number in (1, 2, 9):
            equal(resp(server.resp(1), "SELECT", number), "OK")
        code, out, err = quorate(server, "restore", backup, "-o", "json")
        equal(code, 0, err)
        equal(json.loads(out)["restored"], 5)
        equal([in_database(server, number, "DBSIZE") for number in (0, 1, 2, 9)], [2, 2, 1, 0])
        equal(cross_slot(server), {"default", "shop"})
        fine(server, "keyspace", "alter", "shop", "--cross-shard", "refuse")
        code, _, err = quorate(server, "reshard", "shop", "--shards", 2)
        equal(code, 1, err)
        contains(err, "--force")


@case("a restore into several shards needs no warning; one key in a database stops it")
def more_shards():
    with Serve(1, OPTIONS) as server:
        server.start_all()
        in_database(server, 9, "SET", "a", "new")
        contains(quorate(server, "restore", backup)[2], "the cluster has a keyspace db9")
        fine(server, "keyspace", "drop", "db9", "--force")
        expect("CROSSSLOT" not in fine(server, "restore", backup, "--shards", 2))


if __name__ == "__main__":
    main()
