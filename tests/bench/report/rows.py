"""The base row, and one factor changed at a time. What a target compares is in the same row."""
import functools

from .systems import Cells, Quorate
from .turns import (ECHO, ETCD_3, FLOOR_1, FLOOR_3, QUORATE_1, QUORATE_3, REDIS, Entry, Row,
                    measure_rows)

LEASE = functools.partial(Quorate, 3, options=["--lease-reads"])
LEADERLESS = functools.partial(Quorate, 3, leaderless=True)
SHARDED = functools.partial(Quorate, 3, shards=16)
CELLS = {"1 cell": functools.partial(Cells, 1), "2 cells": functools.partial(Cells, 2)}
SET, GET = {"reads": 0}, {"reads": 100}

quorate, etcd, redis = Entry("Quorate", QUORATE_3), Entry("etcd", ETCD_3), Entry("redis", REDIS)
floor, echo = Entry("floor", FLOOR_3), Entry("floor", ECHO)
alone = Entry("Quorate", QUORATE_1)
etcd_64 = Entry("etcd, 64 clients", ETCD_3, flags={"clients": 64})
stores = [quorate, etcd, redis]
lease = Entry("Quorate, lease", LEASE)
followers = [Entry(f"Quorate, {level} at a follower", QUORATE_3, "follower", {"level": level})
             for level in ("causal", "local")]
levels = [Entry(f"Quorate, leaderless {level}", LEADERLESS, flags={"level": level})
          for level in ("one", "causal", "quorum", "all")]
sharded = [Entry("Quorate, cluster-aware client", SHARDED, flags={"cluster_aware": True}),
           Entry("Quorate, plain client", SHARDED, "all")]
cells = [Entry(f"Quorate, {name}, {client} client", kind, flags=flags)
         for client, flags in (("cluster-aware", {"cluster_aware": True}), ("plain", {}))
         for name, kind in CELLS.items()]

ROWS = {
    "set": Row("SET, base", [quorate, etcd_64, redis, floor], SET),
    "set-c1": Row("SET, 1 client", [*stores, floor], {**SET, "clients": 1}),
    "set-c16": Row("SET, 16 clients", [*stores, floor], {**SET, "clients": 16}),
    "set-c256": Row("SET, 256 clients", [*stores, floor], {**SET, "clients": 256}),
    "set-p16": Row("SET, pipeline 16", [*stores, floor], {**SET, "pipeline": 16}),
    "set-zipf": Row("SET, Zipf", stores, {**SET, "distribution": "zipf"}),
    "get": Row("GET, base", [quorate, lease, *followers, etcd, redis, echo], GET),
    "get-c1": Row("GET, 1 client", [*stores, echo], {**GET, "clients": 1}),
    "get-c16": Row("GET, 16 clients", stores, {**GET, "clients": 16}),
    "get-c256": Row("GET, 256 clients", [quorate, lease, *followers, etcd, redis, echo],
                    {**GET, "clients": 256}),
    "get-p16": Row("GET, pipeline 16", [*stores, echo], {**GET, "pipeline": 16}),
    "get-zipf": Row("GET, Zipf", stores, {**GET, "distribution": "zipf"}),
    "mix-50": Row("SET:GET 50:50", stores, {"reads": 50}),
    "mix-95": Row("SET:GET 5:95", stores, {"reads": 95}),
    "set-1node": Row("SET, 1 node", [alone, redis, Entry("floor", FLOOR_1)], SET),
    "get-1node": Row("GET, 1 node", [alone, redis], GET),
    "get-1node-p16": Row("GET, 1 node, pipeline 16", [alone, redis], {**GET, "pipeline": 16}),
    "set-levels": Row("SET, levels", [quorate, *levels], SET),
    "get-levels": Row("GET, levels", [quorate, *levels], GET),
    "set-16shards": Row("SET, 16 shards", sharded, SET),
    "get-16shards": Row("GET, 16 shards", sharded, GET),
    "set-cells": Row("SET, 1 process, 16 shards", cells, SET),
    "set-cells-p16": Row("SET, 1 process, 16 shards, pipeline 16", cells, {**SET, "pipeline": 16}),
    "get-cells": Row("GET, 1 process, 16 shards", cells, GET),
    "get-cells-p16": Row("GET, 1 process, 16 shards, pipeline 16", cells, {**GET, "pipeline": 16}),
    "set-4k": Row("SET, 4 KiB", [*stores, floor], SET, 4096),
    "get-4k": Row("GET, 4 KiB", stores, GET, 4096),
    "set-64k": Row("SET, 64 KiB", [*stores, floor], SET, 65536),
    "get-64k": Row("GET, 64 KiB", stores, GET, 65536),
}


def measure(names, options):
    return measure_rows(ROWS, names, options, options.rounds)
