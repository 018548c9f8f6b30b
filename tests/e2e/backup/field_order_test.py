#!/usr/bin/python3
# takes: 5 s
"""Small hashes and sets keep their insertion order through a restore."""
import json

import e2e_path  # noqa: F401
from harness import QUORATE, Resp, Serve, case, equal, main, new_directory, run, settled

NAMES = [f"field {number}" for number in range(128)]


def quorate(cluster, *words):
    code, out, err = run([QUORATE, *words, "--url", f"redis://127.0.0.1:{cluster.resp(1)}"])
    equal(code, 0, out + err)
    return out


def contents(client):
    return [client.ok("HKEYS", key) for key in ("plain", "heavy", "timed", "changed")] + [
        client.ok("SMEMBERS", "set"), client.ok("HPEXPIRETIME", "timed", "FIELDS", 128, *NAMES),
        client.ok("HLEN", "large")]


@case("a full and an incremental backup restore the order, also of large and expiring fields")
def order():
    series = new_directory()
    with Serve(1, ["--shards", 1]) as cluster:
        cluster.start_all()
        settled(cluster.resp(1), "SET", "padding", "v" * 200000)
        client = Resp(cluster.resp(1))
        for key, value in (("plain", "v"), ("heavy", "v" * 10000), ("timed", "v"), ("changed", "v"),
                           ("large", "v")):
            client.ok("HSET", key, *[word for name in NAMES for word in (name, value)])
        client.ok("HSET", "large", "one too many", "v")
        client.ok("HEXPIRE", "timed", 100000, "FIELDS", 43, *NAMES[::3])
        client.ok("SADD", "set", *NAMES)
        quorate(cluster, "backup", series / "first")
        client.ok("HDEL", "changed", NAMES[0])
        client.ok("HSET", "changed", NAMES[0], "v")
        quorate(cluster, "backup", series / "second", "--since", series / "first")
        wanted = contents(client)
        equal(wanted[0], [name.encode() for name in NAMES])
        for name in ("first", "second"):
            quorate(cluster, "restore", series / name, "--keyspace", "default", "--as", name)
        client.ok("SELECT", "second")
        equal(contents(client), wanted)
        client.ok("SELECT", "first")
        equal(client.ok("HKEYS", "changed"), wanted[0])
        manifest = json.loads((series / "first" / "manifest.json").read_text())["backup"]
        equal(manifest["cluster_version"] >= 8, True)


main()
