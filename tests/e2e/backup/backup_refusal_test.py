#!/usr/bin/python3
# takes: 5 s
"""A backup that gets no cut of a leaderless shard names the cause."""
import contextlib
import json

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, equal, expect, http_get, main, new_directory, run,
                     wait_until)


def ask_for_cut(cluster):
    shards = json.loads(http_get(cluster.http(1), "/v1/cluster")[2])["shards"]
    newest = max(shard["id"] for shard in shards)
    status, _, body = http_get(cluster.http(1), f"/v1/cluster/shards/{newest}/cut", "POST",
                               {"Content-Type": "application/json"})
    return status, str(body)


def quorate(cluster, *words):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"], limit_s=180)


@contextlib.contextmanager
def minority():
    with Serve(3) as cluster:
        cluster.start_all()
        code, _, err = quorate(cluster, "keyspace", "create", "carts", "--engine", "leaderless",
                               "--shards", "1")
        equal(code, 0, err)
        wait_until(lambda: ask_for_cut(cluster)[0] == 200, 60, "the shard is ready")
        for node in (2, 3):
            cluster.processes[node].kill()
        yield cluster


@case("the route passes on the error of its read")
def route():
    with minority() as cluster:
        status, body = ask_for_cut(cluster)
        expect(status == 503 and "NOREPLICAS" in body, body)


@case("`backup` prints that error", long_only=True)
def command():
    with minority() as cluster:
        code, _, err = quorate(cluster, "backup", new_directory() / "copy", "--keyspace", "carts")
        expect(code != 0 and "NOREPLICAS" in err, err)


if __name__ == "__main__":
    main()
