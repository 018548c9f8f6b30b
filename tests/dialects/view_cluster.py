"""Clusters of the dialects `sharded` and `partitioned` behind one interface, for their tests.

Node N listens on 127.0.0.(N + 1) and is started by its environment. It also gets a native HTTP
port, through which a test sees the cluster map. A group is a shard or a partition.
"""
import contextlib
import http.client
import json
import pathlib
import shutil
import sys
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from harness import (QUORATE, Process, equal, expect, free_base_port, is_free,  # noqa: E402
                     new_directory, wait_until)

NODES_MAX = 10
SETTLE_S = 40
ANSWER_S = 40


def host_of(node):
    return f"127.0.0.{node + 1}"


def free_port():
    for _ in range(200):
        port = free_base_port(1)
        if all(is_free(port + above, host_of(node))
               for node in range(1, NODES_MAX + 1) for above in (0, 1, 10000)) and port < 22000:
            return port
    raise AssertionError("no free port")


class Cluster:
    profile = ""

    def __init__(self, first, port=None):
        self.first = list(first)
        self.port = port or free_port()
        self.directory = new_directory()
        self.processes = {}
        self.starts = 0

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        self.kill(*self.processes)

    def address(self, node):
        return f"{host_of(node)}:{self.port}"

    def node_at(self, address):
        return int(address.split(":")[0].split(".")[3]) - 1

    def start(self, node, is_empty=False, program=QUORATE, flags=()):
        data = self.directory / f"data{node}"
        if is_empty:
            shutil.rmtree(data, ignore_errors=True)
        self.starts += 1
        self.processes[node] = Process(
            [program, "serve", "--profile", self.profile, "--data-dir", data,
             "--http", f"{host_of(node)}:{self.port + 1}", *flags],
            self.directory, f"node{node}-start{self.starts}", env=self.environment(node))

    def form(self, program=QUORATE):
        for node in self.first:
            self.start(node, program=program)
        self.wait_until_stable(self.first)

    def kill(self, *nodes):
        for node in nodes:
            self.processes[node].kill()

    def http(self, node, method, path, body=None, headers=None, port=None):
        connection = http.client.HTTPConnection(host_of(node), port or self.port, timeout=ANSWER_S)
        with contextlib.closing(connection):
            connection.request(method, path, body=body, headers=headers or {})
            response = connection.getresponse()
            return response.status, json.loads(response.read())

    def native(self, node, path):
        return self.http(node, "GET", path, port=self.port + 1)[1]

    def placement(self, node):
        keyspaces = self.native(node, "/v1/cluster")["keyspaces"]
        return next(each["placement"] for each in keyspaces if each["name"] == self.profile)

    def is_stable(self, node, running, members, leaving, lacks_spare):
        """The node's map has one normal member for each of `members`, it hears those that are
        running, nothing moves, and the voters are as many as are due. The removal of the nodes in
        `leaving` may still be under way. Without a spare node they also stay in the targets."""
        expect(self.processes[node].is_running(), self.processes[node].stderr)
        cluster = self.native(node, "/v1/cluster")
        if self.profile not in [keyspace["name"] for keyspace in cluster.get("keyspaces", [])]:
            return False
        ignored = {member["number"] for member in cluster["nodes"]
                   if member["state"] == "removing" and self.node_at(member["address"]) in leaving}
        unreplaced = ignored if lacks_spare else set()
        nodes = [member for member in cluster["nodes"] if member["number"] not in ignored]
        voters = cluster["map_group"]
        alive = {self.node_at(member["address"]) for member in nodes if member["alive"]}
        due = 5 if len(nodes) >= 5 else 3 if len(nodes) >= 3 else 1
        if (sorted(self.node_at(member["address"]) for member in nodes) == sorted(members)
                and alive >= set(running) and all(member["state"] == "normal" for member in nodes)
                and (len(voters["replicas"]) == due or len(running) < due)
                and all(set(shard["replicas"]) - ignored == set(shard["target"]) - unreplaced
                        for shard in (voters, *cluster["shards"]))):
            return True
        raise ValueError([[(m["number"], m["address"], m["state"], m["alive"]) for m in nodes],
                          [(s["replicas"], s["target"]) for s in (voters, *cluster["shards"])]])

    def wait_until_stable(self, running, members=None, leaving=(), lacks_spare=False):
        members = members or running
        for node in running:
            wait_until(lambda n=node: self.is_stable(n, running, members, leaving, lacks_spare),
                       SETTLE_S, f"node {node} sees a stable cluster of {sorted(running)}")

    def page(self, node, path, name):
        status, answer = self.http(node, "GET", path)
        if status != 200:
            raise ValueError(f"{path} at node {node}: {status} {answer}")
        return answer[name]


class Sharded(Cluster):
    profile = "sharded"

    def __init__(self, first, shard_count, port=None):
        super().__init__(first, port)
        self.shard_count = shard_count

    def environment(self, node):
        running = [other for other, process in self.processes.items() if process.is_running()]
        view = self.first if node in self.first else [*running, node]
        return {"SOCKET_ADDRESS": self.address(node), "VIEW": ",".join(map(self.address, view)),
                **({"SHARD_COUNT": str(self.shard_count)} if node in self.first else {})}

    def ask(self, node, method, path, **members):
        return self.http(node, method, path, json.dumps(
            {name.replace("_", "-"): value for name, value in members.items()}))

    def key(self, node, method, key, past, **value):
        """The status, and the value, group and causal past of the answer; or its error."""
        status, answer = self.ask(node, method, f"/kvs/{key}", causal_metadata=past, **value)
        return status, {"value": answer.get("value"), "group": answer.get("shard-id"),
                        "past": answer.get("causal-metadata", past), "error": answer.get("error")}

    def view(self, node):
        return sorted(map(self.node_at, self.page(node, "/view", "view")))

    def groups(self, node):
        return {shard: sorted(map(self.node_at,
                                  self.page(node, f"/shard/members/{shard}", "shard-members")))
                for shard in self.page(node, "/shard/ids", "shard-ids")}

    def own_group(self, node):
        return self.page(node, "/shard/node-shard-id", "node-shard-id")

    def key_count(self, node):
        return self.page(node, f"/shard/key-count/{self.own_group(node)}", "shard-key-count")

    def add(self, at, node):
        return self.ask(at, "PUT", "/view", socket_address=self.address(node))

    def remove(self, at, node):
        return self.ask(at, "DELETE", "/view", socket_address=self.address(node))

    def add_member(self, at, shard, node):
        return self.ask(at, "PUT", f"/shard/add-member/{shard}", socket_address=self.address(node))

    def reshard(self, at, count):
        return self.ask(at, "PUT", "/shard/reshard", shard_count=count)


class Partitioned(Cluster):
    profile = "partitioned"

    def __init__(self, first, size, port=None):
        super().__init__(first, port)
        self.size = size

    def environment(self, node):
        view = {"VIEW": ",".join(map(self.address, self.first))} if node in self.first else {}
        return {"K": str(self.size), "ip_port": self.address(node), **view}

    def ask(self, node, method, path, **fields):
        form = urllib.parse.urlencode(fields)
        if method != "PUT":
            return self.http(node, method, f"{path}?{form}")
        return self.http(node, method, path, form,
                         {"Content-Type": "application/x-www-form-urlencoded"})

    def key(self, node, method, key, past, **value):
        """As Sharded.key."""
        status, answer = self.ask(node, method, "/kvs", key=key, causal_payload=past or "", **value)
        return status, {"value": answer.get("value"), "group": answer.get("partition_id"),
                        "past": answer.get("causal_payload", past), "error": answer.get("error")}

    def groups(self, node):
        return {number: sorted(map(self.node_at, self.page(
            node, f"/kvs/get_partition_members?partition_id={number}", "partition_members")))
            for number in self.page(node, "/kvs/get_all_partition_ids", "partition_id_list")}

    def own_group(self, node):
        return self.page(node, "/kvs/get_partition_id", "partition_id")

    def key_count(self, node):
        return self.page(node, "/kvs/get_number_of_keys", "count")

    def add(self, at, node):
        return self.ask(at, "PUT", "/kvs/view_update", type="add", ip_port=self.address(node))

    def remove(self, at, node):
        return self.ask(at, "PUT", "/kvs/view_update", type="remove", ip_port=self.address(node))


class Client:
    """Carries its causal past from one answer to the next request, and repeats after a 503."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.past = None

    def ask(self, node, method, key, **value):
        def attempt():
            status, answer = self.cluster.key(node, method, key, self.past, **value)
            if status == 503:
                raise ValueError(answer["error"])
            return status, answer
        status, answer = wait_until(attempt, SETTLE_S, f"{method} {key} at node {node}")
        self.past = answer["past"]
        return status, answer

    def fill(self, node, count):
        """Writes keys whose values are their names. Returns the group of each."""
        keys = [f"key{number}" for number in range(count)]
        return {key: self.ask(node, "PUT", key, value=key)[1]["group"] for key in keys}

    def read_back(self, node, keys):
        """Of keys from `fill`; returns their groups."""
        answers = {key: self.ask(node, "GET", key)[1] for key in keys}
        equal({key: answers[key]["value"] for key in keys}, {key: key for key in keys})
        return {key: answers[key]["group"] for key in keys}
