#!/usr/bin/python3
# takes: 5 s
"""Who may take a backup, and what it fetches."""
import base64
import json
import re

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, http_get, main,
                     new_directory, resp, run, settled)

LIBRARY = "#!lua name=one\nredis.register_function('one', function() return 1 end)"


def quorate(cluster, *words, code=0, login="", node=1):
    got, out, err = run([QUORATE, *words, "--url",
                         f"redis://{login}127.0.0.1:{cluster.resp(node)}"])
    equal(got, code, out + err)
    return out + err


@case("+@backup alone takes a whole backup, and permits no route or command that changes anything")
def own_right():
    backup = new_directory() / "whole"
    with Serve(1, ["--shards", 2]) as cluster:
        cluster.start_all()
        own = Resp(cluster.resp(1))
        settled(cluster.resp(1), "SET", "key", "value")
        own.ok("FUNCTION", "LOAD", LIBRARY)
        for rules, code in (("+@backup -@admin +info", 1), ("+@backup -@backup +info", 1),
                            ("+@all -@admin ~*", 1), ("+@backup ~* keyspace=default", 1),
                            ("+@admin +info", 0), ("-@backup +@admin +info", 0),
                            ("+@all -@backup +info", 1), ("+@all -@backup", 1)):
            own.ok("ACL", "SETUSER", "other", "reset", "on", "nopass", *rules.split())
            quorate(cluster, "backup", new_directory(), login="other:any@", code=code)
        quorate(cluster, "status", login="other:any@")  # -@backup has left it INFO.
        own.ok("ACL", "SETUSER", "copier", "on", "nopass", "+@backup")
        expect("warning" not in quorate(cluster, "backup", backup, login="copier:any@"))
        quorate(cluster, "export", "rdb", backup.parent / "dump.rdb", login="copier:any@")

        headers = {"Authorization": "Basic " + base64.b64encode(b"copier:any").decode()}
        paths = json.loads(http_get(cluster.http(1), "/openapi.json")[2])["paths"]
        bodies = {"/v1/{keyspace}": '[{"op": "delete", "key": "key"}]'}
        for path, methods in paths.items():
            if re.search(r"/(archives|backups|cuts?|log|pauses|commands)\b", path):
                continue
            headers["Content-Type"] = f"application/{'octet-stream' if '{key}' in path else 'json'}"
            for method in {"post", "put", "patch", "delete"} & set(methods):
                status, _, body = http_get(cluster.http(1), re.sub(r"{\w+}", "default", path),
                                           method.upper(), headers, bodies.get(path))
                equal(status, 403, f"{method} {path}: {body}")
        own.ok("AUTH", "copier", "any")
        for words in ("FLUSHALL",), ("DEL", "key"), ("ACL", "SETUSER", "copier", "+@all"):
            contains(str(own.command(*words)), "NOPERM")
    with Serve(1, ["--shards", 1]) as new:
        new.start_all()
        contains(quorate(new, "restore", backup), "2 users were added")
        equal([resp(new.resp(1), "GET", "key"), resp(new.resp(1), "FCALL", "one", 0)],
              [b"value", 1])


@case("a backup fetches each byte once, whichever types come last, and keeps an import's state")
def fetched_once():
    first, second = new_directory(), new_directory()
    with Serve(1, ["--shards", 1]) as cluster:
        cluster.start_all()
        for words in (("SET", "b", "v" * 300000), ("ZADD", "d", 1, "m"),  # In the order of slots.
                      ("HSETEX", "a", "EX", 9999, "FIELDS", 1, "f", "v")):
            settled(cluster.resp(1), *words)
        fetched = json.loads(quorate(cluster, "backup", first, "-o", "json"))["fetched"]
        expect(300000 < fetched < 301000, f"{fetched} bytes were fetched")
        settled(cluster.resp(1), "Q.IMPORT", "UNFINISHED", 0)
        contains(quorate(cluster, "backup", second, "--since", first), "unfinished import")
        equal([file.stat().st_nlink for file in second.glob("*.shard")], [2])
        contains(quorate(cluster, "restore", second, "--keyspace", 0, "--as", "copy",
                         "--allow-unfinished-import"), "unfinished")
        keyspaces = json.loads(http_get(cluster.http(1), "/v1/cluster")[2])["keyspaces"]
        equal([each["import"]["state"] for each in keyspaces], ["unfinished"] * 2)
        contains(quorate(cluster, "keyspace", "drop", "copy", "--force"), "with 3 keys")
        contains(quorate(cluster, "backup", "ftp://127.0.0.1/nightly", code=1), "kind of URL")


if __name__ == "__main__":
    main()
