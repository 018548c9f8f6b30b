"""Every row, by section. What a target compares is in one row, so that it takes turns."""
import functools

from . import (background, capacity, deployed, failover, growth, loads, simulator, slow_disk,
               structures, tail)
from .systems import Cells, Echo, Floor, Latencies, Quorate, ReadFloor, TlsQuorate, TlsRedis
from .turns import (ETCD_3, KVROCKS, QUORATE_1, QUORATE_3, REDIS, Entry, Row, headline, short,
                    target_row, under)

LEADERLESS = functools.partial(Quorate, 3, leaderless=True)
SHARDED = functools.partial(Quorate, 3, shards=16)
AWARE = {"cluster_aware": True}
SET, GET = {"reads": 0}, {"reads": 100}

# By name: the title, the kind of system, where clients connect, and flags of the generator.
SYSTEMS = {
    "quorate": ("Quorate", QUORATE_3, "leader", {}),
    "redis": ("Redis", REDIS, "leader", {}),
    "kvrocks": ("Kvrocks", KVROCKS, "leader", {}),
    "etcd": ("etcd", ETCD_3, "leader", {}),
    "floor": ("floor", functools.partial(Floor, 3), "leader", {}),
    "echo": ("floor", functools.partial(Echo, 1), "leader", {}),
    "read-floor": ("floor", functools.partial(ReadFloor, 2), "leader", {}),
    "send-thread": ("Quorate, `--send-thread`",
                    functools.partial(Quorate, 3, options=["--send-thread"]), "leader", {}),
    "follower": ("Quorate, at a follower", QUORATE_3, "follower", {}),
    "shards": ("Quorate, 16 shards", SHARDED, "all", {}),
    "tls": ("Quorate, TLS", functools.partial(TlsQuorate, 3), "leader", {}),
    "redis-tls": ("Redis, TLS", functools.partial(TlsRedis, 1), "leader", {}),
    "delay": ("Quorate, 1 ms between nodes",
              functools.partial(Quorate, 3, latencies=Latencies(link_us=1000)), "leader", {}),
    # A cluster of its own, because evicting old ids would burden the plain writes.
    "reqid": ("Quorate, REQID", functools.partial(Quorate, 3), "leader",
              {"commands": "SET {key} {value} REQID {id}"}),
    "lease": ("Quorate, lease reads", functools.partial(Quorate, 3, options=["--lease-reads"]),
              "leader", {}),
    "single": ("Quorate, one node", QUORATE_1, "leader", {}),
    "single-floor": ("floor, one node", functools.partial(Floor, 1), "leader", {}),
    **{f"follower-{level}": (f"Quorate, {level} at a follower", QUORATE_3, "follower",
                             {"level": level}) for level in ("causal", "local")},
    **{level: (f"Quorate, leaderless {level}", LEADERLESS, "leader", {"level": level})
       for level in ("one", "causal", "quorum", "all")},
    **{f"cells-{count}": (f"Quorate, {count} cell{'s' * (count > 1)}",
                          functools.partial(Cells, count), "leader", AWARE) for count in (1, 2)},
    **{f"shards-{count}": (f"Quorate, {count:,} shards",
                           functools.partial(Quorate, 3, shards=count), "leader", AWARE)
       for count in (10, 100, 1000)},
}


def entries(names, turn, **flags):
    """The generator drives these of SYSTEMS, each in turn(load, at)."""
    return [Entry(name, label, kind, turn(loads.generator(**flags, **own_flags), at))
            for name in names.split() for label, kind, at, own_flags in [SYSTEMS[name]]]


def closed_loop(title, names, value_size=128, length=1.0, **flags):
    return Row(title, entries(names, functools.partial(under, length=length), **flags), value_size)


def set_and_get(suffix, title, names, value_size=128, **flags):
    return {f"{command.lower()}-{suffix}":
            closed_loop(f"{command}, {title}", names, value_size, **share, **flags)
            for command, share in (("SET", SET), ("GET", GET))}


def same_turn(title, turn, names="quorate redis"):
    return Row(title, [Entry(name, *SYSTEMS[name][:2], turn) for name in names.split()])


def pipeline(name, title, commands):
    return Entry(name, f"Quorate, {title}", QUORATE_3,
                 under(loads.long_pipeline(commands), length=0.25))


WRITE, READ, PAIRS = "SET {key} {value}", "GET {key}", loads.PIPELINE_PAIRS

CLOUD = deployed.CLOUD_TITLE

# With the default options, these take about 25 minutes on two cores. Rows that share their
# systems follow each other, so that those are filled once.
TARGET_SECTIONS = {
    "strings": {"set": target_row("SET", deployed.sets(headline) +
                                  entries("floor", short, **SET))},
    "reads": {"get": target_row("GET", deployed.gets(short) + entries("read-floor", short, **GET))},
    "latency": {"offered": tail.ROWS["offered"]},
    "one-client": {
        "set-c1": target_row("SET, 1 client",
                             deployed.entries(short, loads.generator(clients=1, **SET)) +
                             entries("floor", short, clients=1, **SET)),
        "get-c1": target_row("GET, 1 client", deployed.gets(short, clients=1) +
                             entries("read-floor", short, clients=1, **GET))},
    "jobs": {"bullmq": target_row("BullMQ jobs", deployed.entries(headline, loads.bullmq))},
    "capacity": {"capacity": capacity.ROW},
    "hashes": {"hset": structures.HSET},
    "sets": {"zadd": structures.ZADD, "sadd": structures.SADD},
    "lists": {"lpush": structures.LPUSH, "rpop": structures.RPOP},
    "cloud": {"set-cloud": target_row(f"SET, {CLOUD}", deployed.sets(short, deployed.IN_A_CLOUD)),
              "get-cloud": target_row(f"GET, {CLOUD}", deployed.gets(short, deployed.IN_A_CLOUD))},
}
TARGET_ROWS = {name for section in TARGET_SECTIONS.values() for name in section}
SECTIONS = {
    **TARGET_SECTIONS,
    "setups": {
        # Long enough to fill the log that is kept, which starts a flush.
        "set-setups": closed_loop("SET, other setups", "quorate follower shards quorum tls delay",
                                  length=1.6, **SET),
        "get-setups": closed_loop("GET, other setups", "quorate follower kvrocks", **GET),
        "set-p16": closed_loop("SET, pipeline 16", "quorate redis kvrocks floor reqid", **SET,
                               pipeline=16)},
    "applications": {
        "redis-benchmark": same_turn("redis-benchmark GET, pipeline 16",
                                     under(loads.redis_benchmark_get)),
        "pipelines": Row("1,000 SETs and 1,000 GETs in one pipeline", [
            pipeline("grouped", "grouped", [WRITE] * PAIRS + [READ] * PAIRS),
            pipeline("alternating", "alternating", [WRITE, READ] * PAIRS),
            pipeline("same-key", "each GET of the key just set", [WRITE, "GET {same}"] * PAIRS)]),
        "script": same_turn("EVALSHA with a GET and a SET",
                            under(loads.script(loads.SCRIPT, "{value}"), length=0.5)),
        "sidekiq": same_turn("Sidekiq jobs", under(loads.sidekiq)),
        "pfadd": structures.PFADD,
        "limiter": structures.LIMITER},
    "background": {"compaction": background.COMPACTION, "checksum": background.CHECKSUM,
                   "slow-disk": slow_disk.ROW, "join": background.JOIN},
    "failover": {"failover": failover.KILLED, "silent-leader": failover.SILENT},
    "large": {"memory": growth.row(50, "quorate"), "simulator": simulator.ROW},
    "etcd": set_and_get("etcd", "beside etcd", "quorate etcd"),
    "clients": {
        **set_and_get("c256", "256 clients", "quorate send-thread redis etcd", clients=256),
        **set_and_get("zipf", "Zipf", "quorate redis", distribution="zipf"),
        "get-p16": closed_loop("GET, pipeline 16", "quorate redis echo", **GET, pipeline=16),
        "mix-50": closed_loop("SET:GET 50:50", "quorate redis", reads=50),
        "mix-95": closed_loop("SET:GET 5:95", "quorate redis", reads=95)},
    "levels": {
        "set-levels": closed_loop("SET, levels", "quorate one causal quorum all", **SET),
        "get-levels": closed_loop("GET, levels", "quorate lease follower-causal follower-local "
                                  "one causal quorum all redis", **GET)},
    "network": {
        "offered-cloud": tail.ROWS["offered-cloud"],
        **set_and_get("tls", "TLS", "quorate tls redis redis-tls"),
        **set_and_get("tls-p16", "TLS, pipeline 16", "quorate tls redis redis-tls", pipeline=16),
        **set_and_get("tls-16k", "TLS, 16 KiB", "quorate tls redis redis-tls", 16384),
        "get-delay": closed_loop("GET, delay", "quorate delay", **GET)},
    "sizes": {**set_and_get("4k", "4 KiB", "quorate redis etcd", 4096),
              **set_and_get("64k", "64 KiB", "quorate redis etcd", 65536)},
    "single": {
        "set-1node": closed_loop("SET, one node", "single redis single-floor", **SET),
        "get-1node": closed_loop("GET, one node", "single redis", **GET),
        **set_and_get("cells", "one process, 16 shards", "cells-1 cells-2")},
    "growth": {
        **set_and_get("shards", "more shards", "quorate shards-10 shards-100 shards-1000"),
        "keys-1m": growth.row(2.5, "quorate", "redis", "etcd"),
        "keys-20m": growth.row(50, "redis")},
}
GROUPS = {"all": SECTIONS, "targets": TARGET_SECTIONS}
ROWS = {name: row for section in SECTIONS.values() for name, row in section.items()}
