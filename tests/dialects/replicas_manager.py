"""The program of the dialect replicas and a client of it, for the tests of that dialect."""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from harness import (QUORATE, READY_LIMIT_S, Process, equal, free_base_port,  # noqa: E402
                     http_get, new_directory, wait_until)
from openapi import Api  # noqa: E402

TOKEN = "your_api_token_here"
NODES_MAX = 7
NODE_PORTS_AWAY = 10000
GONE_S = 15
ANSWER_LIMIT_S = 100

api = Api("replicas")


def is_running(pid):
    try:
        state = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0]
    except FileNotFoundError:
        return False
    return state != "Z"


class Manager:
    """`quorate serve --profile replicas` and a client of it."""

    def __init__(self, nodes=3, token=None, port=None):
        self.nodes = nodes
        self.token = token
        self.port = port or free_base_port(NODES_MAX)
        self.directory = new_directory()
        self.process = None

    def start(self, nodes=None, program=QUORATE, flags=()):
        """`nodes` is the count on the command line. A cluster grows to it, and never shrinks."""
        nodes = nodes or self.nodes
        self.nodes = max(self.nodes, nodes)
        environment = {"QUORATE_TOKEN": self.token} if self.token else None
        self.process = Process([program, "serve", "--profile", "replicas", self.port, nodes,
                                "--data-dir", self.directory / "data", *flags], self.directory,
                               "serve", env=environment)
        self.process.more_logs = [self.directory / f"data/node-{node}/log"
                                  for node in range(self.nodes)]
        # The manager itself waits for up to 30 s for a node that does not start.
        wait_until(lambda: self.status("GET", "/nodes") == 200, 30 + READY_LIMIT_S, "an answer")

    def ask(self, method, path, body=None, headers=None):
        """(status, answer) with the token, or with `headers` instead."""
        if isinstance(body, (dict, list)):
            body = json.dumps(body)
        if headers is None:
            headers = {"Authorization": f"Bearer {self.token or TOKEN}"}
        status, got, text = http_get(self.port, path, method, headers, body, limit_s=ANSWER_LIMIT_S)
        return status, api.hold(method, path, status, got, text)

    def status(self, *words):
        return self.ask(*words)[0]

    def write(self, key, value):
        return self.status("POST", "/write", {"key": key, "value": value})

    def read(self, key):
        """The value; a status when there is none."""
        status, answer = self.ask("GET", f"/read/{key}")
        return answer["value"] if status == 200 else status

    def use(self, strategy, factor):
        equal(self.ask("POST", "/set_replication_strategy",
                       {"strategy": strategy, "replication_factor": factor}),
              (200, {"status": "success", "message":
                     f"Replication strategy set to {strategy} with factor {factor}"}))

    def fail(self, *nodes):
        for node in nodes:
            equal(self.ask("POST", f"/fail/{node}"),
                  (200, {"status": "success", "message": f"Node {node} failed"}))

    def recover(self, *nodes):
        for node in nodes:
            equal(self.ask("POST", f"/recover/{node}"),
                  (200, {"status": "success", "message": f"Node {node} recovered"}))

    def alive(self):
        _, answer = self.ask("GET", "/nodes")
        equal([(node["node_id"], node["port"]) for node in answer["nodes"]],
              [(node, self.port + node) for node in range(self.nodes)])
        return [node["node_id"] for node in answer["nodes"] if node["status"] == "alive"]

    def pids(self):
        files = [self.directory / f"data/node-{node}/pid" for node in range(self.nodes)]
        return [int(path.read_text()) for path in files if path.exists()]

    def end(self, kill=False):
        """Ends the program, and waits for its nodes."""
        pids = self.pids()
        if kill:
            os.kill(self.process.pid, signal.SIGKILL)
            self.process.wait()
        else:
            equal(self.process.stop(), 0)
        wait_until(lambda: not any(map(is_running, pids)), GONE_S, "the nodes are gone")

    def wipe(self, node):
        shutil.rmtree(self.directory / f"data/node-{node}")

    @contextlib.contextmanager
    def broken(self, node):
        """Keeps the node from starting."""
        identity = self.directory / f"data/node-{node}/data/identity"
        intact = identity.read_bytes()
        identity.write_bytes(b"this node cannot start")
        yield
        identity.write_bytes(intact)

    def holders(self, key):
        status, answer = self.ask("GET", f"/nodes_for_key/{key}")
        equal(status, 200, f"{answer}")
        return answer["nodes"]

    def write_all(self, name, count):
        equal([self.write(f"{name}{i}", i) for i in range(count)], [200] * count, name)

    def all_readable(self, name, count):
        equal([self.read(f"{name}{i}") for i in range(count)], list(range(count)), name)
