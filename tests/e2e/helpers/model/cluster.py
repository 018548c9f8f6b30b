"""Real nodes with one keyspace under test, and the events that happen to them."""
import json
import shutil
import signal
import threading

from harness import QUORATE, Process, Serve, expect, http_get, run, wait_until
from helpers.settling import wait_settled

KEYSPACE = "model"
KEYSPACE_NUMBER = 1
SETTLE_LIMIT_S = 90
SPARE_PLACES = 5  # For replacements: one more than a plan has events.


class Cluster:
    """Node numbers are those of the plan; `places` maps them to ports and directories."""

    def __init__(self, config):
        self.config = config
        self.serve = None
        self.places = {}
        self.next_place = 0
        self.timers = {}

    def __enter__(self):
        try:
            self.start_nodes()
            fields = {name: value for name, value in self.config.items() if name != "nodes"}
            self.change("POST", "", {"name": KEYSPACE, "number": KEYSPACE_NUMBER, **fields})
            self.settle()
        except BaseException:
            self.stop_nodes()
            raise
        return self

    def __exit__(self, *ignored):
        self.stop_nodes()

    # --- processes ---

    def start_nodes(self):
        count = self.config["nodes"]
        self.serve = Serve(count + SPARE_PLACES, options=["--shards", "1"])
        self.places = {node: node for node in range(1, count + 1)}
        self.next_place = count + 1
        for place in self.places.values():
            self.start_process(place)
        self.serve.wait_ready(list(self.places.values()))

    def start_process(self, place):
        founders = range(1, self.config["nodes"] + 1)
        if place in founders:
            self.serve.start(place, cluster=",".join(map(self.peer_address, founders)))
        else:
            command = self.serve.command(place, cluster=None) + ["--await-invite"]
            self.serve.processes[place] = Process(command, self.serve.directory, f"node{place}")

    def stop_nodes(self):
        self.resume_all()
        for process in self.serve.processes.values():
            process.kill()
        shutil.rmtree(self.serve.directory, ignore_errors=True)

    def process(self, node):
        return self.serve.processes[self.places[node]]

    def crashes(self):
        """The end of the log of each node that has ended by itself."""
        return [f"node {node} ended: {self.process(node).stderr()[-600:]}"
                for node in self.places if not self.process(node).is_running()]

    def peer_address(self, place):
        return f"127.0.0.1:{self.serve.peer(place)}"

    def resp_port(self, node):
        return self.serve.resp(self.places[node])

    def http_port(self, node):
        return self.serve.http(self.places[node])

    # --- administration ---

    def map_at(self, node):
        status, _, body = http_get(self.http_port(node), "/v1/cluster")
        if status != 200:
            raise ValueError(f"/v1/cluster of node {node}: {status} {body}")
        return json.loads(body)

    def keyspace(self):
        return next(each for each in self.map_at(1)["keyspaces"] if each["name"] == KEYSPACE)

    def change(self, method, path, fields):
        """503 and 504 are documented as safe to repeat."""
        def attempt():
            status, _, body = http_get(self.http_port(1), f"/v1/cluster/keyspaces{path}", method,
                                       {"Content-Type": "application/json"}, json.dumps(fields))
            expect(status in (200, 503, 504), f"{method} {fields}: {status} {body}")
            return json.loads(body)["version"] if status == 200 else None
        version = wait_until(attempt, SETTLE_LIMIT_S, f"{method} {fields} is done")
        wait_until(lambda: self.map_at(1)["version"] >= version, SETTLE_LIMIT_S, "the new map")

    def tool(self, *words, http_port=None):
        address = f"127.0.0.1:{http_port or self.http_port(1)}"
        code, out, err = run([QUORATE, *words, "--http", address], limit_s=2 * SETTLE_LIMIT_S)
        expect(code == 0, f"quorate {words[0]} exited with {code}: {out} {err}")

    def settle(self):
        self.resume_all()
        first = min(self.places)
        wait_until(lambda: KEYSPACE in (each["name"] for each in self.map_at(first)["keyspaces"]),
                   SETTLE_LIMIT_S, "the keyspace exists")
        wait_settled(self.serve, self.places.values(), SETTLE_LIMIT_S)

    # --- events ---

    def pause(self, node, duration_ms):
        self.resume_all()
        self.process(node).send_signal(signal.SIGSTOP)
        self.resume_after(node, duration_ms)

    def resume_after(self, node, delay_ms):
        timer = threading.Timer(delay_ms / 1000, self.process(node).send_signal, [signal.SIGCONT])
        self.timers.setdefault(node, []).append(timer)
        timer.start()

    def resume_soon(self, node):
        """A request sent to a paused node now is waiting for it before it has caught up."""
        if len(self.timers.get(node, [])) == 1:
            self.resume_after(node, 10)

    def resume_all(self):
        for node, timers in self.timers.items():
            for timer in timers:
                timer.cancel()
            self.process(node).send_signal(signal.SIGCONT)
        self.timers = {}

    def restart(self, node, how):
        self.resume_all()
        self.process(node).stop(signal.SIGKILL if how == "kill" else signal.SIGTERM)
        self.start_process(self.places[node])
        self.serve.wait_ready([self.places[node]])

    def replace(self, node, how):
        """A node is only lost for good when every group can do without it."""
        self.settle()
        known = self.map_at(node)
        old, new = self.process(node), self.next_place
        self.next_place += 1
        fewest = 3 if self.config["engine"] == "raft" else 2
        helper = node
        if how == "dead" and all(len(shard["replicas"]) >= fewest for shard in known["shards"]):
            old.kill()
        if len(self.places) > 1:
            helper = node % len(self.places) + 1
        self.start_process(new)
        self.tool("member", "replace", known["self"], self.peer_address(new), "--no-wait",
                  http_port=self.http_port(helper))
        self.places[node] = new
        wait_until(lambda: all(each["number"] != known["self"]
                               for each in self.map_at(node)["nodes"]),
                   SETTLE_LIMIT_S, f"node {known['self']} has left")
        old.kill()
        self.serve.wait_ready([new])

    def reshard(self, shards):
        """Requests go on while keys move; likewise for split and rf."""
        self.settle()
        if shards != self.keyspace()["shards"]:
            self.change("PATCH", f"/{KEYSPACE}", {"shards": shards})

    def split(self, key):
        self.settle()
        if all(shard.get("split") != key for shard in self.map_at(1)["shards"]):
            self.change("PATCH", f"/{KEYSPACE}",
                        {"shards": self.keyspace()["shards"] + 1, "splits": [key]})

    def rf(self, replicas):
        self.settle()
        self.change("PATCH", f"/{KEYSPACE}", {"rf": replicas})

    def restore(self):
        """Backs up, and goes on with a new cluster restored from that."""
        self.settle()
        directory = self.serve.directory.with_name(self.serve.directory.name + "-backup")
        try:
            self.tool("backup", directory)
            self.stop_nodes()
            self.start_nodes()
            self.tool("restore", directory, "--port", self.resp_port(1))
        finally:
            shutil.rmtree(directory, ignore_errors=True)
        self.settle()
