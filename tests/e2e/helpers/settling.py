"""The tests' one definition of a settled cluster."""
import json

from harness import http_get, wait_until

SETTLE_LIMIT_S = 90


def _page(port, path, tls):
    status, _, body = http_get(port, path, tls=tls)
    if status != 200:
        raise ValueError(f"{path} at port {port} answers {status}: {body[:200]}")
    return json.loads(body)


def _map_obstacles(cluster, member_count):
    members = [(node["number"], node["state"], node["alive"]) for node in cluster["nodes"]]
    if [member[1:] for member in members] != [("normal", True)] * member_count:
        yield f"the members are {members}"
    for keyspace in cluster["keyspaces"]:
        if keyspace.get("reshard"):
            yield f"{keyspace['name']} is being resharded"
    factors = {each["name"]: {"all": member_count, "given": 1}.get(each["rf"], each["rf"])
               for each in cluster["keyspaces"]}
    for group in (cluster["map_group"], *cluster["shards"]):
        factor = factors.get(group.get("keyspace"), 3 if member_count >= 3 else 1)
        if sorted(group["replicas"]) != sorted(group["target"]):
            yield f"replicas are moving: {group}"
        elif len(group["replicas"]) < min(factor, member_count):
            yield f"replicas are missing: {group}"


def _node_obstacles(status, may_fail):
    for group in (status["map_group"], *status["shards"]):
        if not group["available"]:
            yield f"a group is unavailable: {group}"
    for peer in (status["leaderless"] or {}).get("backlog", []):
        if peer["writes"]:
            yield f"writes are not yet replicated: {peer}"
    if status["may_fail"] < may_fail:
        yield status["verdict"]


def is_settled(http_ports, may_fail=0, balanced=False, tls=None):
    """True if the nodes at these native HTTP ports are all the members and have the same map,
    nothing moves, every group is available, and no leaderless write awaits replication. Each node
    must report that `may_fail` nodes may fail; with `balanced`, that the preferred replicas lead.
    Otherwise raises ValueError with the reason, which `wait_until` shows when it gives up."""
    versions = set()
    for port in http_ports:
        cluster = _page(port, "/v1/cluster", tls)
        versions.add(cluster["version"])
        obstacles = [*_map_obstacles(cluster, len(http_ports)),
                     *_node_obstacles(_page(port, "/status", tls), may_fail)]
        if balanced:
            obstacles += [f"the leadership has yet to move: {shard}" for shard in cluster["shards"]
                          if shard["leader"] not in (None, shard.get("master", shard["target"][0]))]
        if obstacles:
            raise ValueError(f"node {cluster['self']}: {obstacles[0]}")
    if len(versions) > 1:
        raise ValueError(f"the maps have the versions {sorted(versions)}")
    return True


def wait_settled(cluster, nodes=None, limit_s=SETTLE_LIMIT_S, **conditions):
    """Waits for `is_settled` of a harness cluster whose members are `nodes`, by default all."""
    ports = [cluster.http(node) for node in nodes or cluster.all_nodes()]
    wait_until(lambda: is_settled(ports, **conditions), limit_s, "the cluster settles")
