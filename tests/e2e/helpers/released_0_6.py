"""What the fixtures of release 0.6.0 contain beyond released_0_5.py."""
import json

from harness import Resp, equal, expect, http_get, wait_until
from helpers.released import EXPIRES_AT_MS, GENERATIONS

DATABASE = 10
POLICY = "volatile-lru"
QUOTA = 100_000
KEYSPACE = ("keyspace", "create", "pages", "--shards", 2, "--rf", 1, "--number", DATABASE,
            "--quota", QUOTA, "--eviction", POLICY)
PAGE = b"p" * 1000
PAGE_COUNT = 2 * QUOTA // len(PAGE)


def fill(port, generation):
    """Writes one key that must stay, and twice the quota in keys that may be evicted."""
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        client.ok("SET", f"{generation}:kept", "no TTL")
        for i in range(PAGE_COUNT):
            client.ok("SET", f"{generation}:page:{i}", PAGE, "PXAT", EXPIRES_AT_MS)
        wait_until(lambda: len(client.ok("KEYS", "*:page:*")) * len(PAGE) <= QUOTA, 60,
                   "pages are evicted")


def check(port):
    with Resp(port) as client:
        client.ok("SELECT", DATABASE)
        equal(client.ok("CONFIG", "GET", "maxmemory-policy")[1], POLICY.encode())
        equal(client.ok("MGET", *(f"{generation}:kept" for generation in GENERATIONS)),
              [b"no TTL"] * len(GENERATIONS))
        listed = client.ok("KEYS", "*:page:*")
        values = dict(zip(listed, client.ok("MGET", *listed)))
        pages = client.ok("KEYS", "*:page:*")  # Eviction may have removed some of `listed`.
        equal({values[page] for page in pages}, {PAGE})
        expect(0.5 < len(pages) * len(PAGE) / QUOTA <= 1, f"{len(pages)} pages are left")


def listener(server, node):
    """The Redis Cluster port, without which 0.6.0 records no master."""
    return f"name=apps,listen=127.0.0.1:{server.redis_cluster(node)},mode=redis-cluster"


def recorded_masters(server, node=1):
    """The nodes that the cluster map records as masters, by shard."""
    shards = json.loads(http_get(server.http(node), "/v1/cluster")[2])["shards"]
    return [shard["master"] for shard in shards if "master" in shard]
