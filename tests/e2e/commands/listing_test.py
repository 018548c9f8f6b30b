#!/usr/bin/python3
"""Listings over HTTP and SCAN are complete, make progress, and cost no more with a small limit."""
# time limit: 400 s
# takes: 6 s
import json
import urllib.parse

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, equal, expect, http_get, main, run, settled,
                     wait_until)

cluster = Serve(4, options=["--shards", "4", "--replication", "3"])
LINES = {"Accept": "application/x-ndjson"}
KEYS = [f"p/{i}" for i in range(300)]
OTHERS = [f"other/{i}" for i in range(300)]
KEYSPACES = {
    "default": None,
    "ring": "--placement ring --shards 5",
    "ranges": "--placement ranges --split other/2 --split p/2",
    "loose": "--placement mod --shards 5 --engine leaderless --level quorum",
    "slots": "--shards 2 --engine leaderless --level quorum",
}


def quorate(*words):
    code, _, errors = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"], 120)
    equal(code, 0, errors)


def connect(node, keyspace):
    connection = Resp(cluster.resp(node), 30)
    number = list(KEYSPACES).index(keyspace)
    wait_until(lambda: connection.command("SELECT", number) == "OK", 30, "the keyspace is known")
    return connection


def until_served(connection, *words):
    return wait_until(lambda: [r for r in [connection.command(*words)]
                               if not isinstance(r, Exception)], 60, f"{words[0]} is served")[0]


def get(node, path, headers=None):
    def attempt():
        status, _, body = http_get(cluster.http(node), path, headers=headers, limit_s=30)
        expect(status in (200, 503), f"{path}: {status} {body}")
        return status == 200 and [json.loads(line) for line in body.splitlines()]
    return wait_until(attempt, 60, f"{path} is served")


class Listing:
    """Pages through the keys of KEYS by `cursor`, `after` or SCAN, from node to node."""

    def __init__(self, keyspace, way, limit):
        self.keyspace, self.way, self.limit = keyspace, way, limit
        self.keys, self.cursor, self.pages, self.is_over = [], "0", 0, False

    def read_page(self):
        self.pages += 1
        node = 1 + self.pages % 4
        if self.way == "scan":
            with connect(node, self.keyspace) as connection:
                cursor, keys = until_served(connection, "SCAN", self.cursor, "MATCH", "p/*",
                                            "COUNT", self.limit)
            self.cursor, self.is_over = cursor.decode(), cursor == b"0"
            expect(0 <= int(cursor) < 10 ** 14, cursor)
            self.keys += [key.decode() for key in keys]
            return
        query = {"prefix": "p/", "limit": self.limit}
        if self.keys:
            query[self.way] = self.keys[-1] if self.way == "after" else self.cursor
        page, = get(node, f"/v1/{self.keyspace}?{urllib.parse.urlencode(query)}")
        self.cursor, self.is_over = page["cursor"], page["cursor"] is None
        expect(len(page["keys"]) <= self.limit and (page["keys"] or self.is_over), page)
        expect(int(self.cursor or 0) < 1 << 53, page)
        self.keys += page["keys"]

    def finish(self):
        while not self.is_over:
            self.read_page()
        equal(sorted(self.keys), sorted(KEYS), f"{self.keyspace} by {self.way}")


def shard_reads():
    pages = [http_get(cluster.http(node), "/metrics")[2].decode() for node in cluster.all_nodes()]
    return sum(float(line.split()[-1]) for page in pages for line in page.splitlines()
               if line.startswith("quorate_shard_requests_total{"))


@case("paging by `after` reaches every key, whatever the limit")
def after():
    cluster.start_all()
    cluster.wait_ready()
    settled(cluster.resp(1), "DBSIZE")
    for number, (name, flags) in enumerate(KEYSPACES.items()):
        if flags:
            quorate("keyspace", "create", name, "--number", number, "--rf", 3, *flags.split())
        for node in cluster.all_nodes():  # Or its HTTP port answers 404 for the keyspace.
            connect(node, name).close()
        with connect(1, name) as connection:
            for keys in (KEYS, OTHERS):
                until_served(connection, "MSET", *(word for key in keys for word in (key, "v")))
        for limit in (1, 10000) if name == "default" else (40, 10000):
            Listing(name, "after", limit).finish()


@case("a small limit takes no more reads of shards than a large one")
def cost():
    def reads(keyspace, query, headers):
        def undisturbed():
            """A page that is refused during an election is asked for again, and counts twice."""
            changes, before = cluster.role_changes(), shard_reads()
            status, _, body = http_get(cluster.http(2), f"/v1/{keyspace}?{query}", headers=headers,
                                       limit_s=30)
            expect(status in (200, 503), f"{query}: {status} {body}")
            count = shard_reads() - before
            return status == 200 and cluster.role_changes() == changes and [count]
        return wait_until(undisturbed, 60, "a listing without a change of leaders")[0]

    for keyspace in ("default", "ring"):
        for query, headers in (("prefix=none/", LINES), ("prefix=none/", None), ("", LINES)):
            small, large = (reads(keyspace, f"{query}&limit={limit}", headers)
                            for limit in (1, 10000))
            expect(0 < small <= large, f"{keyspace}?{query}: {small} reads against {large}")


@case("a listing that spans a reshard has every key once")
def reshard():
    for name, flags in (("default", "--shards 7"), ("ring", "--shards 2"), ("loose", "--shards 2"),
                        ("ranges", "--shards 4 --split p/15"), ("slots", "--shards 3")):
        listings = [Listing(name, way, 25) for way in ("cursor", "after", "scan")]
        for listing in listings:
            while len(listing.keys) < len(KEYS) // 3:
                listing.read_page()
        quorate("reshard", name, *flags.split())
        for listing in listings:
            listing.finish()


if __name__ == "__main__":
    main()
