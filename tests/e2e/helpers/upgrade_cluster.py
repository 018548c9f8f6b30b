"""The cluster that the tests of rolling upgrades use, and their steps."""
import json
import signal

from harness import QUORATE, Resp, equal, free_base_port, http_get, resp, run, wait_until
from helpers import released, released_0_6, released_data
from helpers.released import NEWEST
from helpers.upgrade_load import LEADERLESS, TAGS

NODES = (1, 2, 3, 4)
SPARE = 5
# Replicas compare their states often, so that one which applies an entry differently is found.
OPTIONS = ["--shards", "4", "--replication", "3", "--checksum-every-ms", "200",
           "--wal-segment-size", "1M", "--drain-ms", "200"]


class WithRedisCluster(released.Mixed):
    def command(self, node, **changes):
        return super().command(node, listener=released_0_6.listener(self, node), **changes)


cluster = WithRedisCluster(len(NODES), OPTIONS, free_base_port(SPARE))


def quorate(server, node, *words, program=QUORATE):
    return run([program, *words, "--http", f"127.0.0.1:{server.http(node)}"])


def versions(server, node):
    status, _, body = http_get(server.http(node), "/v1/cluster/upgrade")
    return json.loads(body) if status == 200 else {}


def wait_announced(server, node, wanted):
    """`wanted`: the version that each member supports."""
    def announced():
        return sorted((one["address"], one["supported_version"])
                      for one in versions(server, node).get("nodes", []))
    rows = sorted((f"127.0.0.1:{server.peer(place)}", version)
                  for place, version in enumerate(wanted, 1))
    wait_until(lambda: announced() == rows, 30, f"node {node} sees {wanted}")


def wait_finalized(server, nodes):
    for node in nodes:
        wait_until(lambda: versions(server, node).get("finalized"), 30, f"node {node} finalized")
        equal(server.data_version(node), f"quorate-data {NEWEST}")


def metric(node, name):
    page = http_get(cluster.http(node), "/metrics")[2].decode()
    return float(next(line for line in page.splitlines() if line.startswith(f"{name} ")).split()[1])


def expect_same_replicas(node):
    for name in ("quorate_fences_total", "quorate_copy_repairs_total", "quorate_copy_differing"):
        equal(metric(node, name), 0, f"{name} of node {node}")


def replace(load, node, start, how=signal.SIGTERM):
    expect_same_replicas(node)
    cluster.processes[node].stop(how)
    start(node)
    cluster.wait_ready([node])
    load.wait_served()


def expect_refusal(node, missing):
    code, _, errors = quorate(cluster, node, "upgrade", "finalize")
    equal(code, 1, errors)
    named = [other for other in NODES if f"127.0.0.1:{cluster.peer(other)}" in errors]
    equal(named, missing, errors)


def start_released_cluster():
    cluster.start_all_released()
    code, _, errors = quorate(cluster, 1, "keyspace", "create", "carts", "--engine", "leaderless",
                              "--rf", 3, "--shards", 4, "--level", "quorum", "--number", LEADERLESS,
                              program=released.program())
    equal(code, 0, errors)
    for node in NODES:
        wait_until(lambda: resp(cluster.resp(node), "SELECT", LEADERLESS) == "OK", 30, "a keyspace")


def restorable_point(archiver, load):
    """A time that the archive has reached, and the rounds that were acknowledged before it."""
    rounds = set(load.writers[0].acknowledged)
    return archiver.catch_up(), rounds


def expect_restored(archiver, name, at, rounds):
    archiver.restore(at, "--keyspace", "default", "--as", name, "--shards", 1)
    with Resp(cluster.resp(1)) as client:
        client.ok("SELECT", name)
        pushed, twins = ([int(item) for tag in range(TAGS)
                          for item in client.ok("LRANGE", f"{{{tag}}}{key}", 0, -1)]
                         for key in ("list", "twin"))
        equal(rounds - set(pushed), set(), "lost transactions")
        equal(pushed, twins, "parts of transactions")
        equal(set(client.ok("MGET", *(f"once:{i}" for i in rounds))), {b"1"})


def wait_for_shards():
    """Most keyspaces of released_data have one replica of each shard, which may have restarted."""
    def is_served(node):
        with Resp(cluster.resp(node)) as client:
            return all(client.command("SELECT", module.DATABASE) == "OK"
                       and isinstance(client.command("DBSIZE"), int)
                       for module in released_data.MODULES)
    wait_until(lambda: all(map(is_served, NODES)), 60, "every node serves the keyspaces")
