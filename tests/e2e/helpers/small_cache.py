"""A small keyspace with an eviction policy, and what clients and tools say of it."""
import json
import os

from harness import QUORATE, Resp, run
from helpers.archiver import url_of
from helpers.migration_tools import tool

QUOTA = 200_000
VALUE_SIZE = 1000


def create_cache(cluster, policy="allkeys-lru"):
    return tool(cluster, "keyspace", "create", "cache", "--number", 1, "--shards", 2,
                "--quota", QUOTA, "--eviction", policy)


def described(cluster, name="cache"):
    keyspaces = json.loads(tool(cluster, "keyspace", "list", "-o", "json"))
    return next(each for each in keyspaces if each["name"] == name)


def connect(cluster, database=1):
    client = Resp(cluster.resp(1), 60)
    client.ok("SELECT", database)
    return client


def fields_of(info):
    return dict(line.split(":", 1) for line in info.decode().splitlines() if ":" in line)


def fill(client, size):
    for i in range(size // VALUE_SIZE):
        client.ok("SET", f"key:{i}", os.urandom(VALUE_SIZE))


def findings(cluster, check):
    _, out, _ = run([QUORATE, "doctor", "-o", "json"], env=url_of(cluster))
    return [(each["result"], each["text"]) for each in json.loads(out)["findings"]
            if each["check"] == check]
