#!/usr/bin/python3
# takes: 15 s
# time limit: 900 s
"""The dialect raft-keys under seeded starts, kills and restarts, judged against a model.

- The history of each key is linearizable. A write whose outcome is unknown may take effect once, at
  any later time; one that was answered with a plain 503 never does.
- Without a majority of running nodes with intact logs, every request is refused.
- With one, every running node with an intact log serves. That is checked by repeating a request,
  because a node may stall for seconds.
"""
import ast
import concurrent.futures
import http.client
import json
import re
import shutil
import time

from random_run import run_seeds
from harness import (LONG, QUORATE, Process, case, equal, expect, http_get, main,
                     new_directory, wait_until)
from helpers.settling import is_settled

NODES = range(3)
KEYS = ("a", "b")
STEPS = 10 if LONG else 3
LIMIT_S = 60
UNKNOWN = "unknown"


class Register:
    """All states that one key may be in: its list or None, and the writes that may yet happen."""

    def __init__(self):
        self.states = {(None, frozenset())}

    @staticmethod
    def apply(value, write):
        kind, argument = write
        return argument if kind == "PUT" else (value or ()) + (argument,)

    def reachable(self):
        states = set(self.states)
        todo = list(states)
        while todo:
            value, pending = todo.pop()
            new = {(self.apply(value, write), pending - {write}) for write in pending} - states
            states |= new
            todo += new
        return states

    def wrote(self, write):
        self.states = {(self.apply(value, write), pending) for value, pending in self.reachable()}

    def may_write(self, write):
        self.states = {(value, pending | {write}) for value, pending in self.states}

    def read(self, found):
        states = self.reachable()
        self.states = {state for state in states if state[0] == found}
        expect(self.states, f"read {found}; possible were {({value for value, _ in states})}")


class Scenario:
    def __init__(self, run):
        self.run = run
        self.random = run.random
        self.base = run.base_port()
        self.directory = new_directory()
        self.processes = {}  # Of the nodes that run.
        self.emptied = set()  # Nodes that have lost their disk, and are not members again yet.
        self.registers = {key: Register() for key in KEYS}
        self.count = 0

    # --- Requests ---

    def has_majority(self):
        return len(self.processes.keys() - self.emptied) >= 2

    def ask(self, node, path, body=None):
        """(status, body). The status is 503 if nothing was done, UNKNOWN if that is not known."""
        try:
            status, _, text = http_get(self.base + node, path, "POST" if body else "GET", body=body)
        except ConnectionRefusedError:
            return 503, b"connection refused"
        except (OSError, http.client.HTTPException) as error:
            return UNKNOWN, repr(error).encode()
        return UNKNOWN if status == 503 and text.startswith(b"OUTCOMEUNKNOWN") else status, text

    def draw_write(self):
        self.count += 1
        word = f"v{self.count}"
        return ("PUT", (word, "x")) if self.random.random() < 0.3 else ("APPEND", word)

    def write(self, node, key, write=None, may_succeed=False):
        write = write or self.draw_write()
        status, text = self.ask(node, f"/keys/{key}",
                                json.dumps({"type": write[0], "value": write[1]}))
        self.run.log(f"{write[0]} {key} {write[1]} at {node}:", status, text.decode())
        expect(status in (204, 503, UNKNOWN), "a status outside the contract")
        if status == 204:
            expect(may_succeed or self.has_majority(), "acknowledged without a majority")
            self.registers[key].wrote(write)
        elif status == UNKNOWN:
            self.registers[key].may_write(write)
        return status == 204

    def read(self, node, key):
        status, text = self.ask(node, f"/keys/{key}")
        self.run.log(f"GET {key} at {node}:", status, text.decode())
        expect(status in (200, 404, 503, UNKNOWN), "a status outside the contract")
        if status in (200, 404):
            expect(self.has_majority(), "answered without a majority")
            self.registers[key].read(tuple(json.loads(text)) if status == 200 else None)
        return status in (200, 404)

    def traffic(self):
        """A write, and a read straight after its answer at any node."""
        key = self.random.choice(KEYS)
        requests = (self.write, self.read)
        for request in requests if self.has_majority() else [self.random.choice(requests)]:
            node = self.random.choice(sorted(self.processes))
            if not request(node, key) and self.has_majority() and node not in self.emptied:
                wait_until(lambda: self.read(node, key), LIMIT_S, f"node {node} serves")
                wait_until(lambda: request(node, key), LIMIT_S, f"node {node} serves")
        for node, process in self.processes.items():
            expect(process.is_running(), f"node {node} has ended")

    def is_whole(self):
        """The status pages show three voters that hear each other and agree on the log."""
        pages = []
        for node in NODES:
            status, text = self.ask(node, "/admin/status")
            if status != 200:
                return False
            pages.append(ast.literal_eval(re.sub(r"TCPNode\(('[^']*')\)", r"\1", text.decode())))
        return len({(page["leader"], page["commit_idx"]) for page in pages}) == 1 and all(
            page["leader"] and page["has_quorum"] and page["readonly_nodes_count"] == 0
            and page["partner_nodes_count"] == 2
            and [page[name] for name in page if "partner_node_status" in name] == [2, 2]
            for page in pages) and is_settled([self.base + 20 + node for node in NODES])

    # --- Faults ---

    def start(self, node):
        self.run.log("start", node)
        self.count += 1
        addresses = [f"127.0.0.1:{self.base + 10 + (node + i) % 3}" for i in NODES]
        self.processes[node] = Process(
            [QUORATE, "serve", "--profile", "raft-keys", self.base + node, *addresses,
             "--data-dir", self.directory / f"data{node}",
             "--http", f"127.0.0.1:{self.base + 20 + node}"],
            self.directory, f"node{node}-{self.count}")
        wait_until(lambda: self.ask(node, "/admin/status")[1] != b"connection refused", LIMIT_S,
                   f"node {node} listens")
        if len(self.processes) == 3 and len(self.emptied) == 1:
            self.traffic()
            wait_until(self.is_whole, LIMIT_S, "the emptied node is a member again")
            self.emptied.clear()

    def kill(self, node):
        """While a write is in flight."""
        write = (self.random.choice(sorted(self.processes)), self.random.choice(KEYS),
                 self.draw_write(), self.has_majority())
        delay_s = self.random.uniform(0, 0.004)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            written = pool.submit(self.write, *write) if self.has_majority() else None
            time.sleep(delay_s)
            self.run.log("kill", node)
            self.processes.pop(node).kill()
            if written is not None:
                written.result()

    def lose_disk(self, node):
        if node in self.processes:
            self.kill(node)
        self.run.log("wipe", node)
        shutil.rmtree(self.directory / f"data{node}")
        self.emptied.add(node)

    def start_all(self, nodes):
        for node in self.run.start_order(sorted(set(nodes) - self.processes.keys())):
            self.start(node)
            self.traffic()

    def step(self):
        wanted = set(self.random.sample(NODES, self.random.choice((1, 2, 2, 2, 3, 3))))
        restarted = {node for node in sorted(self.processes) if self.random.random() < 0.3}
        for node in sorted((self.processes.keys() - wanted) | restarted):
            self.kill(node)
        if LONG and not self.emptied and self.random.random() < 0.2:
            self.lose_disk(self.random.choice(NODES))
        self.start_all(wanted)
        self.traffic()

    def converge(self):
        self.start_all(NODES)
        wait_until(self.is_whole, LIMIT_S, "three voters agree")
        for node in NODES:
            for key in KEYS:
                wait_until(lambda: self.read(node, key), LIMIT_S, f"node {node} serves")

    def lose_majority(self):
        """Two nodes come back empty beside the third. Nobody may serve, also not after the 2 s in
        which two empty nodes would found a cluster."""
        for node in self.random.sample(NODES, 2):
            self.lose_disk(node)
        self.start_all(NODES)
        for node in NODES:
            self.write(node, KEYS[0])
            self.read(node, KEYS[0])

    def play(self):
        self.converge()
        for _ in range(STEPS):
            self.step()
        self.converge()
        if LONG and self.random.random() < 0.4:
            self.lose_majority()


@case("the model accepts a late write of unknown outcome once, and no lost write")
def model():
    def accepts(*reads):
        register = Register()
        register.may_write(("APPEND", "late"))
        register.wrote(("APPEND", "sure"))
        try:
            for found in reads:
                register.read(found)
        except AssertionError:
            return False
        return True
    equal([accepts(("sure",), ("sure", "late")), accepts(("late", "sure")), accepts(None),
           accepts(("late",)), accepts(("late", "sure"), ("sure",)),
           accepts(("late", "sure", "late"))], [True, True, False, False, False, False])


@case("seeded starts, kills and restarts are linearizable, and refused without a majority")
def seeded():
    run_seeds(lambda run: Scenario(run).play(), short=2)


if __name__ == "__main__":
    main()
