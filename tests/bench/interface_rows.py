"""For interfaces.py: the shapes of data, and the rows of RESP, HTTP and libquorate.

A part is a function from a shape to its rows, by name. The first entry of a row is its peer.
"""
import dataclasses
import functools
import json

import resident
from report import loads, structures
from report.systems import Kvrocks, Quorate, Redis
from report.turns import HEADLINE_LENGTH, Entry, Row, repeating, sustained, under

PIPELINE = 16  # Also the size of a batch.
FEW_KEYS, LARGE_KEYS_MIN = 1000, 200
SMALL_VALUE, LARGE_VALUE = 128, 16384
READS = {"SET": 0, "GET": 100}
LEADERLESS_LEVELS = ("one", "causal", "quorum", "all")
# The only Raft shard may stay with its first leader, which saves waiting for the preferred one.
ANY_LEADER = ("--prefer-leader-ms", 0)

RAFT = functools.partial(Quorate, 3, options=ANY_LEADER)
WEAKER_RAFT = functools.partial(RAFT)  # Another cluster, because its level changes.
RAFT_16 = functools.partial(Quorate, 3, shards=16)
VALKEYS = functools.partial(Redis, 3)
LITTLE_MEMORY = functools.partial(Quorate, 1, options=["--memory", "136M", *ANY_LEADER])
SMALL_KVROCKS = functools.partial(Kvrocks, 1, memory_mib=128)


@functools.cache
def leaderless(nodes, shards):
    """Cached, because entries share a system only if their kinds are identical."""
    return functools.partial(Quorate, nodes, options=ANY_LEADER, leaderless=True,
                             leaderless_shards=shards)


@dataclasses.dataclass
class GapRow(Row):
    figure: str = "cpu"  # Of interfaces.FIGURES.


@dataclasses.dataclass
class Shape:
    name: str
    keys: int
    value_size: int
    is_full: bool  # The size of the run.

    @classmethod
    def named(cls, name, options):
        large_keys = max(LARGE_KEYS_MIN, options.keys * SMALL_VALUE // LARGE_VALUE)
        data = {"many": (options.keys, SMALL_VALUE), "few": (FEW_KEYS, SMALL_VALUE),
                "large": (large_keys, LARGE_VALUE)}[name]
        return cls(name, *data, options.size == "full")

    def row(self, title, entries, figure="cpu"):
        return GapRow(f"{title}; {self.keys:,} keys of {self.value_size:,} bytes", entries,
                      self.value_size, self.keys, figure=figure)

    def turn(self, command, load, at="leader", level=None, may_flush=True):
        """At full size, a turn of writes ends with the flush that they need. The keyspace keeps
        the `level` afterwards."""
        before = (lambda system, _seconds: system.set_level(level)) if level else None
        if command == "GET" or not self.is_full:
            return under(load, at, before=before)
        length = HEADLINE_LENGTH if self.name == "many" else 1
        return (sustained if may_flush else under)(load, at, length=length, before=before)


def engines(shape, command, pipeline):
    def entry(name, title, kind, at="leader", level=None):
        load = loads.generator(reads=READS[command], pipeline=pipeline)
        return Entry(name, title, kind, shape.turn(command, load, at, level))

    return shape.row(command + f", pipeline {pipeline}" * (pipeline > 1), [
        entry("valkeys", "three Valkeys", VALKEYS),
        entry("raft", "one Raft shard", RAFT),
        *(entry(f"raft-{level}", f"one Raft shard at `{level}`", WEAKER_RAFT, level=level)
          for level in ("causal", "local") if command == "GET"),
        entry("raft-16", "16 Raft shards", RAFT_16, "all"),
        *(entry(level, f"16 leaderless shards at `{level}`", leaderless(3, 16), level=level)
          for level in LEADERLESS_LEVELS)])


def resp(shape):
    rows = {f"{command.lower()}-p{PIPELINE}": engines(shape, command, PIPELINE)
            for command in READS}
    if shape.name == "many":
        rows |= {command.lower(): engines(shape, command, 1) for command in READS}
        turn = under(loads.generator(commands="PFADD visitors {key}", keys=structures.ALWAYS_NEW,
                                     pipeline=PIPELINE))
        rows["pfadd"] = shape.row(f"PFADD that mostly changes nothing, pipeline {PIPELINE}", [
            Entry("valkeys", "three Valkeys", VALKEYS, turn),
            Entry("raft", "one Raft shard", RAFT, turn)])
    return rows


def over_http(template, size=1):
    def load(system, resp_ports, seconds):
        ports = [system.http(node) for node in system.processes if system.resp(node) in resp_ports]
        return loads.batches(template, size, protocol="http")(system, ports, seconds)
    return load


def http(shape):
    def post(path, item):
        body = json.dumps([item] * PIPELINE, separators=(",", ":"))
        return over_http(f"POST {path}\nContent-Type: application/json\n\n{body}", PIPELINE)

    def row(title, command, *entries):
        return shape.row(title, [Entry(name, label, RAFT, shape.turn(command, load))
                                 for name, label, load in entries])

    key, rows = "bench:{number}", {}
    for command, method, value in (("SET", "PUT", ["{value}"]), ("GET", "GET", [])):
        operation = {"op": method.lower(), "key": key, **dict(zip(["value"], value))}
        single = "\n\n".join([f"{method} /v1/default/{key}", *value])
        pipeline = ";".join([" ".join([command, "{key}", *value])] * PIPELINE)
        rows[f"http-{command.lower()}"] = row(
            command, command, ("resp", "RESP", loads.generator(reads=READS[command])),
            ("http", "HTTP", over_http(single)))
        rows[f"batch-{command.lower()}"] = row(
            f"{PIPELINE} {command}s at once", command,
            ("resp", "a RESP pipeline", loads.batches(pipeline, PIPELINE)),
            ("batch", "an HTTP batch", post("/v1/default", operation)),
            ("commands", "commands over HTTP",
             post("/v1/cluster/keyspaces/default/commands", [command, key, *value])))
    return rows


def client(shape):
    def entry(command, in_flight, protocol, title):
        load = loads.generator(protocol=protocol, reads=READS[command], clients=1,
                               pipeline=in_flight)
        return Entry(protocol, title, RAFT, shape.turn(command, load))

    return {f"client-{command.lower()}-p{in_flight}": shape.row(
        f"{command}, one client with {in_flight} in flight, and its CPU time",
        [entry(command, in_flight, "resp", "RESP"),
         entry(command, in_flight, "client", "libquorate")], "cpu with client")
        for command in READS for in_flight in (1, 50)}


def uncached(load):
    def with_disk_reads(system, ports, seconds):
        with repeating(lambda: resident.uncache_files(system), resident.UNCACHE_EVERY_S):
            return load(system, ports, seconds)
    return with_disk_reads


def disk(shape):
    """As the row `beyond` of resident.py. Only at full size is the data larger than the memory."""
    if shape.name != "many":
        return {}
    shape = dataclasses.replace(shape, keys=max(1, shape.keys * 3 // 4), value_size=1024)
    return {f"disk-{command.lower()}": shape.row(
        f"{command}, one node with little memory and no page cache",
        [Entry(name, title, kind,
               shape.turn(command, uncached(loads.generator(reads=READS[command]))))
         for name, title, kind in (("kvrocks", "Kvrocks", SMALL_KVROCKS),
                                   ("raft", "`--memory 136M`", LITTLE_MEMORY))])
        for command in ("GET", "SET")}
