"""A node whose storage work is counted. Its write-back cache is small, so most rows and deletions
reach RocksDB. Its disk never counts as slow, or it would prefetch keys and repeat reads."""
import contextlib
import re

from harness import LONG, QUORATE, Error, Resp, Serve, encode, equal, expect, http_get, run
from helpers.preload_library import preload

SIZE = 10000 if LONG else 1500
GROWTH_MAX = 13
LIMIT_S = 200
BATCH = 500
DAY_MS = 86400 * 1000
COUNTERS = {"seeks": ("storage_seeks",), "rows": ("storage_scanned_rows",),
            "skipped": ("storage_skipped_rows",), "gets": ("table_hits", "table_misses"),
            "bytes": ("storage_loop_read_bytes",)}


class Node:
    def __init__(self, serve, client):
        self.serve = serve
        self.client = client

    def send(self, commands):
        commands = list(commands)
        for start in range(0, len(commands), BATCH):
            batch = commands[start:start + BATCH]
            self.client.send(b"".join(encode(*words) for words in batch))
            for words in batch:
                reply = self.client.read()
                expect(not isinstance(reply, Error), f"{words[:2]}: {reply}")

    def metrics(self):
        page = http_get(self.serve.http(1), "/metrics", limit_s=LIMIT_S)[2].decode()
        return {name: float(number)
                for name, number in re.findall(r"^quorate_(\w+) (\S+)$", page, re.M)}

    def metric(self, name):
        return int(self.metrics()[name])

    def work(self):
        metrics = self.metrics()
        return {kind: sum(int(metrics[f"{name}_total"]) for name in names)
                for kind, names in COUNTERS.items()}

    def work_since(self, before):
        return {kind: count - before[kind] for kind, count in self.work().items()}

    def use_leaderless(self):
        self.tool("keyspace", "create", "loose", "--number", 1, "--engine", "leaderless",
                  "--shards", 1, "--rf", 1)
        self.client.ok("SELECT", 1)

    def tool(self, *words):
        code, _, errors = run([QUORATE, *words, "--http", f"127.0.0.1:{self.serve.http(1)}"],
                              limit_s=LIMIT_S)
        equal(code, 0, errors)


def steps_of(work):
    return work["seeks"] + work["rows"] + work["skipped"] + work["gets"]


@contextlib.contextmanager
def counted_node():
    options = ["--shards", 1, "--table-memory", "1M", "--checksum-every-ms", 0,
               "--request-timeout-ms", 60000, "--preload=false"]
    with Serve(1, options) as serve:
        serve.start(1, env={"LD_PRELOAD": preload("fast_disk")})
        serve.wait_ready()
        with Resp(serve.resp(1), limit_s=LIMIT_S) as client:
            yield Node(serve, client)
