#!/usr/bin/python3
# takes: 10 s
"""A database that SELECT, MOVE or COPY creates is like database 0, with two nodes in each of two
zones. The cases build on each other."""
import functools
import json

import e2e_path  # noqa: F401
from harness import QUORATE, Error, Resp, Serve, case, contains, equal, main, run, wait_until

EAST, WEST = (1, 2), (3, 4)
WAIT_S = 60
INHERITED = {"rf": 4, "span_zones": True, "leader_zone": "east", "order": "full",
             "cross_shard": "refuse", "floor": "causal", "script_numbers": "legacy"}


class Sites(Serve):
    def command(self, node, **changes):
        return super().command(node, zone="east" if node in EAST else "west", **changes)


sites = Sites(4, ["--shards", 2])


def tool(*words):
    return run([QUORATE, *words, "--url", f"http://127.0.0.1:{sites.http(3)}"], WAIT_S)


def succeeds(*words):
    code, out, err = tool(*words)
    equal(code, 0, out + err)
    return out


def expect_inherited(name, **others):
    found, = [each for each in sites.status(3)["keyspaces"] if each["name"] == name]
    wanted = {**INHERITED, "shards": 1, "eviction": None, **others}
    equal({field: found.get(field) for field in wanted}, wanted, json.dumps(found))
    equal(found.get("quota", 0), 0)


def wait_for_the_rule(*names):
    def holds():
        status = sites.status(3)
        rules = {rule["keyspace"]: rule["in_force"] for rule in status["span_zones"]}
        return rules == dict.fromkeys(names, True) and status["may_fail"] == 1
    wait_until(holds, WAIT_S, "the rule is in force")


def send(number, *words):
    with Resp(sites.resp(3)) as client:
        equal(client.command("SELECT", number), "OK")
        return client.command(*words)


def write(number, key):
    wait_until(lambda: not isinstance(send(number, "SET", key, key), Error), WAIT_S,
               "a write succeeds")


@functools.cache
def start():
    sites.start_all()
    wait_until(lambda: tool("keyspace", "alter", "default", "--rf", 4, "--span-zones")[0] == 0,
               WAIT_S, "the map has the zones")
    succeeds("keyspace", "alter", "default", "--leader-zone", "east", "--order", "full",
             "--cross-shard", "refuse", "--floor", "causal", "--script-numbers", "legacy",
             "--quota", 100_000_000, "--eviction", "allkeys-lru")
    wait_for_the_rule("default")


@case("a new database inherits all but the shards, the quota and the eviction policy")
def inherits():
    start()
    equal(send(1, "DBSIZE"), 0)
    expect_inherited("db1", provisional=True)
    write(1, "early")
    equal(send(1, "COPY", "early", "early", "DB", 2), 1)
    expect_inherited("db2", provisional=None)
    wait_for_the_rule("default", "db1", "db2")


@case("an unused database still gives up its number")
def gives_way():
    start()
    equal(send(3, "DBSIZE"), 0)
    succeeds("keyspace", "create", "jobs", "--number", 3, "--shards", 1)
    succeeds("keyspace", "drop", "jobs")
    wait_for_the_rule("default", "db1", "db2")


@case("it is created with the rule while a node is down")
def node_down():
    start()
    sites.processes[1].kill()
    wait_until(lambda: sites.status(3)["may_fail"] == 0, WAIT_S, "the node is missed")
    write(4, "degraded")
    expect_inherited("db4")


@case("a failover keeps its writes, and one that is created meanwhile spans zones afterwards")
def zone_lost():
    start()
    sites.processes[2].kill()
    contains(succeeds("recover", "zone", "east"), "no acknowledged write is lost")
    equal((send(2, "GET", "early"), send(4, "GET", "degraded")), (b"early", b"degraded"))
    write(5, "alone")
    expect_inherited("db5")
    for machine in EAST:
        sites.start(machine)
    wait_for_the_rule("default", "db1", "db2", "db4", "db5")
    equal(send(5, "GET", "alone"), b"alone")


if __name__ == "__main__":
    with sites:
        main()
