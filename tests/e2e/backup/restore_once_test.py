#!/usr/bin/python3
# takes: 10 s
"""`restore --once` can be repeated by a hook, and `latest` does not lead to an empty cluster."""
import json
import os
import shutil

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, http_get, main,
                     new_directory, run)


def quorate(cluster, *words, code=0, env=None):
    got, out, err = run([QUORATE, *words, "--url", f"http://127.0.0.1:{cluster.http(1)}"],
                        limit_s=120, env=env)
    equal(got, code, out + err)
    return out + err


def started():
    cluster = Serve(1, ["--shards", 2])
    cluster.start_all()
    return cluster


def cluster_page(cluster):
    return json.loads(http_get(cluster.http(1), "/v1/cluster")[2])


def patch(cluster, keyspace, **fields):
    code, out, err = run(["curl", "-sSf", "-X", "PATCH", "-H", "Content-Type: application/json",
                          "-d", json.dumps(fields),
                          f"http://127.0.0.1:{cluster.http(1)}/v1/cluster/keyspaces/{keyspace}"])
    equal(code, 0, out + err)


def values(cluster, *keys):
    with Resp(cluster.resp(1)) as client:
        return [client.command("GET", key) for key in keys]


def new_series(source):
    series = new_directory() / "daily"
    quorate(source, "put", "old", "1")
    quorate(source, "user", "set", "app", "on", "nopass")
    quorate(source, "backup", series, "--keep", 5)
    return series


@case("a finished restore is not repeated, even after writes and without its backup")
def repeated():
    with started() as source, started() as target:
        series = new_series(source)
        latest = series / "latest"
        contains(quorate(source, "restore", latest, "--once", code=1), "not empty")
        contains(quorate(target, "restore", latest, "--once"), "holds 1 key,")
        quorate(target, "put", "old", "2")
        quorate(target, "user", "delete", "app")
        version = cluster_page(target)["version"]
        other = shutil.copytree(latest, series.parent / "other")
        shutil.rmtree(series)
        target.processes[1].stop()
        target.start_all()
        equal(json.loads(quorate(target, "restore", latest, "--once", "-o", "json")),
              {"directory": str(latest), "already_restored": True})
        contains(quorate(target, "restore", other, "--once", code=1), "not empty")
        equal(values(target, "old"), [b"2"])
        equal(cluster_page(target)["version"], version)
        quorate(target, "restore", other, "--once", "--users-only", code=2)


@case("the record survives a reshard, and --metrics-file has the outcome of every run")
def resharded():
    metrics = new_directory() / "restore.prom"
    with started() as source, started() as target:
        latest = new_series(source) / "latest"
        contains(quorate(source, "backup", latest.parent, "--verify"), "backup of 1 key,")
        contains(quorate(source, "restore", latest, "--verify-only"), "backup of 1 key:")
        words = ["restore", latest, "--once", "--metrics-file", metrics]
        quorate(target, "restore", latest, "--once")
        quorate(target, "reshard", "default", "--shards", 3, "--force")
        contains(quorate(target, *words), "already restored")
        contains(metrics.read_text(), "\nquorate_rehearsal_success 1\n")
        target.processes[1].stop()
        quorate(target, *words, code=1)
        contains(metrics.read_text(), "\nquorate_rehearsal_success 0\n")


@case("a restore that was interrupted before its users adds only those")
def users_left():
    with started() as source, started() as target:
        latest = new_series(source) / "latest"
        quorate(target, "restore", latest, "--once", "--no-users")
        complete = cluster_page(target)["keyspaces"][0]["restore_id"]
        patch(target, "default", restore_id=complete - 1)
        quorate(target, "put", "old", "2")
        contains(quorate(target, "restore", latest, "--once"), "1 user was added")
        equal(values(target, "old"), [b"2"])
        equal(cluster_page(target)["keyspaces"][0]["restore_id"], complete)


@case("a half-restored cluster is finished from the backup that was begun")
def interrupted():
    with started() as source, started() as target:
        series = new_series(source)
        quorate(source, "put", "second", "1")
        quorate(source, "backup", series, "--keep", 5)
        begun = os.readlink(series / "latest")
        backup_id = json.loads((series / "latest" / "manifest.json").read_text())["checksum"]
        quorate(target, "put", "old", "1")
        patch(target, "default", name=f"restoring-{backup_id}_all")
        contains(quorate(target, "backup", series, "--keep", 5, code=1), "half restored")
        equal(os.readlink(series / "latest"), begun)
        quorate(source, "put", "later", "1")
        quorate(source, "backup", series, "--keep", 5)
        contains(quorate(target, "restore", series / "latest", "--once"), f"continues from {begun}")
        equal(values(target, "old", "second", "later"), [b"1", b"1", None])
        contains(quorate(target, "restore", series / "latest", "--once"), "already restored")


@case("the backup of an empty cluster does not become `latest`, and restoring it is not silent")
def empty():
    with started() as source, started() as target:
        series = new_series(source)
        before = os.readlink(series / "latest")
        said = quorate(target, "backup", series, "--keep", 1)
        equal(os.readlink(series / "latest"), before)
        contains(said, "this one has no keys")
        nothing = max(series.glob("2*"))
        contains(quorate(target, "restore", nothing, "--once", code=1), "holds no keys")
        contains(quorate(target, "restore", nothing), f"warning: {nothing} holds no keys")
        contains(quorate(target, "restore", series / "latest", "--once"), "holds 1 key,")
        quorate(target, "backup", series, "--keep", 1)
        expect(os.readlink(series / "latest") > nothing.name, "latest has not moved")


@case("a backup whose users close the cluster is recorded with a login from that backup",
      long_only=True)
def closes():
    login = {"QUORATE_USER": "boss", "QUORATE_PASSWORD": "a-long-enough-password"}
    backup = new_directory() / "backup"
    with started() as source, started() as target:
        with Resp(source.resp(1)) as client:
            client.ok("SET", "old", "1")
            client.ok("ACL", "SETUSER", "boss", "on", ">" + login["QUORATE_PASSWORD"], "~*",
                      "+@all")
            client.ok("ACL", "SETUSER", "default", "off")
        quorate(source, "backup", backup, env=login)
        contains(quorate(target, "restore", backup, "--once", env=login), "holds 1 key,")
        contains(quorate(target, "restore", backup, "--once", env=login), "already restored")


if __name__ == "__main__":
    main()
