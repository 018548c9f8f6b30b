"""A cluster of each dialect behind one interface, for making and opening stored clusters.

A dialect names its nodes by their addresses, so a stored cluster starts on its old ports.
"""
import json
import pathlib
import sys
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

import ring_servers  # noqa: E402
from harness import QUORATE, Process, equal, http_get, new_directory, wait_until  # noqa: E402
from helpers.old_clusters import LIMIT_S, RELEASES  # noqa: E402
from replicas_manager import is_running  # noqa: E402

PEER_PORTS_AWAY = 10000


class Dialect:
    """`write` and `read` raise ValueError while the cluster does not serve. The value None stands
    for a deleted key."""

    nodes = (0, 1, 2, 3)
    deletes = True

    def __init__(self, release, name, program=QUORATE, options=()):
        self.port = 2000 + 100 * (list(DIALECTS).index(name) * 8 + RELEASES.index(release))
        self.program = program
        self.options = options
        self.directory = new_directory()
        self.processes = {}
        self.past = None  # The causal metadata of the only client.

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        self.kill_all()

    def address(self, node, above=0):
        return f"127.0.0.1:{self.port + node + above}"

    def view(self):
        return ",".join(map(self.address, self.nodes))

    def http(self, node):
        return self.port + 50 + node

    def data_directory(self, node):
        return self.directory / f"node{node}"

    def operands(self, node):
        return []

    def environment(self, node):
        return {}

    def start_all(self):
        self.launch()
        self.recover_failed()

    def recover_failed(self):
        """Only a manager keeps nodes failed across a restart."""

    def launch(self):
        for node in self.nodes:
            self.processes[node] = Process(
                [self.program, "serve", "--profile", self.profile, *self.operands(node),
                 "--data-dir", self.data_directory(node), "--http", f"127.0.0.1:{self.http(node)}",
                 *self.options],
                self.directory, f"node{node}", env=self.environment(node), cwd=self.directory)

    def kill(self, node):
        self.processes[node].kill()

    def kill_all(self):
        for process in self.processes.values():
            process.kill()

    def ask(self, node, method, path, body=None, headers=None):
        """The answer, or None for 404."""
        status, _, text = http_get(self.port + node, path, method,
                                   headers or {"Content-Type": "application/json"}, body, LIMIT_S)
        if status not in (200, 201, 204, 404):
            raise ValueError(f"{method} {path}: {status} {text}")
        return None if status == 404 else json.loads(text or "{}")

    def put(self, node, key, value):
        wait_until(lambda: [self.write(node, key, value)], LIMIT_S, f"a write of {key}")

    def get(self, node, key):
        return wait_until(lambda: [self.read(node, key)], LIMIT_S, f"a read of {key}")[0]


class Sharded(Dialect):
    profile = "sharded"

    def environment(self, node):
        return {"SOCKET_ADDRESS": self.address(node), "VIEW": self.view(), "SHARD_COUNT": "2"}

    def request(self, node, method, key, **members):
        answer = self.ask(node, method, f"/kvs/key{key}",
                          json.dumps({"causal-metadata": self.past, **members})) or {}
        self.past = answer.get("causal-metadata", self.past)
        return answer

    def write(self, node, key, value):
        self.request(node, "DELETE" if value is None else "PUT", key, value=value)

    def read(self, node, key):
        return self.request(node, "GET", key).get("value")

    def group_of(self, key):
        return self.request(0, "GET", key).get("shard-id")


class Partitioned(Dialect):
    profile = "partitioned"
    size = 2

    def environment(self, node):
        return {"K": str(self.size), "ip_port": self.address(node), "VIEW": self.view()}

    def form(self, node, method, path, **fields):
        form = urllib.parse.urlencode(fields)
        if method != "PUT":
            return self.ask(node, method, f"{path}?{form}")
        return self.ask(node, method, path, form,
                        {"Content-Type": "application/x-www-form-urlencoded"})

    def request(self, node, method, key, **fields):
        answer = self.form(node, method, "/kvs", key=f"key{key}", causal_payload=self.past or "",
                           **fields) or {}
        self.past = answer.get("causal_payload", self.past)
        return answer

    def write(self, node, key, value):
        if value is None:
            self.request(node, "DELETE", key)
        else:
            self.request(node, "PUT", key, value=value)

    def read(self, node, key):
        return self.request(node, "GET", key).get("value")

    def group_of(self, key):
        return self.request(0, "GET", key).get("partition_id")


class Unreplicated(Partitioned):
    nodes = (0, 1, 2)
    size = 1


class RaftKeys(Dialect):
    profile = "raft-keys"
    nodes = (0, 1, 2)
    deletes = False

    def operands(self, node):
        return [self.port + node, *(self.address(one, PEER_PORTS_AWAY)
                                    for one in sorted(self.nodes, key=lambda one: one != node))]

    def write(self, node, key, value):
        self.ask(node, "POST", f"/keys/key{key}", json.dumps({"type": "PUT", "value": [value]}))

    def read(self, node, key):
        return (self.ask(node, "GET", f"/keys/key{key}") or [None])[0]


class Ring(Dialect):
    """Needs ring_servers.generate()."""

    profile = "ring"
    deletes = False

    def operands(self, node):
        return [self.port + node]

    def launch(self):
        (self.directory / "nodes.txt").write_text(self.view().replace(",", "\n") + "\n")
        super().launch()

    def call(self, node, method, key, value=None):
        from chord.ttypes import KV, ClientRequest, SystemException
        try:
            with ring_servers.Client(self.port + node, LIMIT_S) as client:
                answer = getattr(client, method)(ClientRequest("QUORUM", KV(key=key, value=value)))
        except (SystemException, ring_servers.TTransport.TTransportException) as error:
            raise ValueError(error.message) from None
        return answer

    def write(self, node, key, value):
        self.call(node, "clientPut", key, value)

    def read(self, node, key):
        return self.call(node, "clientGet", key).kv.value


class Replicas(Dialect):
    """One process, the manager, runs the nodes and answers for them."""

    profile = "replicas"
    nodes = (0, 1, 2)

    def http(self, node):
        return self.port + PEER_PORTS_AWAY + 10 * node + 1

    def data_directory(self, node):
        return self.directory / "data" / f"node-{node}" / "data"

    def manage(self, method, path, body=None):
        return self.ask(0, method, path, body and json.dumps(body),
                        {"Authorization": "Bearer your_api_token_here"})

    def launch(self):
        self.processes[0] = Process(
            [self.program, "serve", "--profile", self.profile, self.port, len(self.nodes),
             "--data-dir", self.directory / "data", *self.options], self.directory, "manager")
        self.processes[0].more_logs = [self.data_directory(node).with_name("log")
                                       for node in self.nodes]

    def recover_failed(self):
        for node in wait_until(lambda: self.manage("GET", "/nodes"), LIMIT_S, "an answer")["nodes"]:
            if node["status"] != "alive":
                wait_until(lambda: self.manage("POST", f"/recover/{node['node_id']}"), LIMIT_S,
                           "the node is recovered")

    def kill(self, node):
        equal(self.manage("POST", f"/fail/{node}")["status"], "success")

    def kill_all(self):
        pids = [int(path.read_text()) for path in self.directory.glob("data/node-*/pid")]
        super().kill_all()
        wait_until(lambda: not any(map(is_running, pids)), LIMIT_S, "the nodes are gone")

    def write(self, node, key, value):
        self.manage("DELETE", f"/delete/key{key}")  # A write does not replace a value.
        if value is not None:
            self.manage("POST", "/write", {"key": f"key{key}", "value": value})

    def read(self, node, key):
        return (self.manage("GET", f"/read/key{key}") or {}).get("value")


class HashedReplicas(Replicas):
    """Its maker chooses consistent hashing, with two replicas of each key."""

    def group_of(self, key):
        """Only the number of its nodes lasts: a node that fails gives its keys to others."""
        return len(self.manage("GET", f"/nodes_for_key/key{key}")["nodes"])


# Ports depend on the order.
DIALECTS = {"sharded": Sharded, "partitioned": Partitioned, "partitioned-k1": Unreplicated,
            "raft-keys": RaftKeys, "ring": Ring, "replicas": Replicas,
            "replicas-hashed": HashedReplicas}
