#!/usr/bin/python3
# takes: 45 s
"""Two dialects whose nodes have networks of their own, as the older systems' containers had: a node
is taken off the network, with its address, and put back; or it is killed. All the while clients
ask the others. The last case holds the answers to the time limits of those systems; it belongs to
the long run, where the script has the machine to itself."""
# time limit: 600 s
import contextlib
import http.client
import json
import os
import signal
import threading
import time
import urllib.parse

from chaos import (Process, case, enter_own_network, equal, expect, ip, main, note, rounds,
                   wait_until)
from harness import QUORATE, Skip, limits_case, new_directory, record_limit

SETTLE_S = 30
ANSWER_S = 1.0  # Of a key.
VIEW_S = 15.0   # Of a change of the view.
HEAL_S = 5.0    # Then replicas hold the same again.
RESUME_S = 2.0  # For so long a sharded replica that was cut off takes no writes from its peers.


class Network:
    """Nodes 1, 2, ... at `prefix`.2 and up, all on one switch. Each ends with its namespace."""

    def __init__(self, name, prefix, port):
        self.name, self.prefix, self.port = name, prefix, port
        self.directory = new_directory()
        self.processes = {}
        self.repeated = []  # The requests that `served` has repeated.
        # With an address of its own: else it has that of one of its links, and another one when
        # that link goes, and for seconds no answer finds its way to the clients here.
        ip("link", "add", name, "address", "02:77:00:00:01:00", "type", "bridge")
        ip("addr", "add", f"{prefix}.254/16", "dev", name)
        ip("link", "set", name, "up")

    def host(self, node):
        return f"{self.prefix}.{node + 1}"

    def address(self, node):
        return f"{self.host(node)}:{self.port}"

    def start(self, node, **env):
        serve = f"ip link set lo up; exec {QUORATE} serve --data-dir {self.directory}/{node}"
        process = Process(["unshare", "-n", "sh", "-c", serve], self.directory, f"node{node}",
                          env=env)
        self.processes[node] = process
        wait_until(lambda: os.readlink(f"/proc/{process.pid}/ns/net") !=
                   os.readlink("/proc/self/ns/net"), 10, "the node has a network of its own")
        self.connect(node)

    def connect(self, node):
        pid, link = self.processes[node].pid, f"{self.name}{node}"
        ip("link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", pid)
        ip("link", "set", link, "master", self.name, "up")
        ip("link", "set", "eth0", "address", f"02:77:00:00:00:{node:02x}", "up", inside=pid)
        ip("addr", "add", f"{self.host(node)}/16", "dev", "eth0", inside=pid)

    def disconnect(self, node):
        """Its interface goes, and the address with it."""
        ip("link", "del", f"{self.name}{node}")

    def kill(self, node):
        self.processes[node].send_signal(signal.SIGKILL)
        self.processes[node].wait()

    def ask(self, node, method, path, body=None, limit_s=20):
        connection = http.client.HTTPConnection(self.host(node), self.port, timeout=limit_s)
        with contextlib.closing(connection):
            connection.request(method, path, body=body)
            response = connection.getresponse()
            return response.status, json.loads(response.read())

    def served(self, node, method, path, body=None):
        """As ask. A node answers 503 when a replica stalls for a second, and then the request is
        repeated: it must still succeed while the fault lasts."""
        def attempt():
            answer = self.ask(node, method, path, body)
            if answer[0] == 503:
                self.repeated.append(path)
                return None
            return answer
        return wait_until(attempt, SETTLE_S, f"{method} {path} at node {node} is served")


class Client(threading.Thread):
    """Writes and reads at one node until it is told to end."""

    def __init__(self, once):
        super().__init__(daemon=True)
        self.once = once
        self.ends = False
        self.took_s = []
        self.problem = None

    def run(self):
        while not self.ends:
            began = time.monotonic()
            try:
                self.once(len(self.took_s))
            except Exception as problem:  # It is told by whoever ends the client.
                self.problem = repr(problem)
                return
            self.took_s.append(time.monotonic() - began)
            time.sleep(0.005)


@contextlib.contextmanager
def load(what, *onces):
    """Clients that ask all the while. Their answers are within the limit, but for a few that a busy
    machine may delay."""
    clients = [Client(once) for once in onces]
    for client in clients:
        client.start()
    try:
        yield
        wanted = [max(50, len(client.took_s) + 10) for client in clients]
        wait_until(lambda: all(client.problem or len(client.took_s) > count
                               for client, count in zip(clients, wanted)),
                   SETTLE_S, f"{what}: clients get answers")
    finally:
        for client in clients:
            client.ends = True
    for client in clients:
        client.join(30)
        expect(client.problem is None, f"{what}: {client.problem}")
        expect(len(client.took_s) > 50, f"{what}: {len(client.took_s)} answers")
    took_s = sorted(each for client in clients for each in client.took_s)
    note(f"{what}: {len(took_s)} answers, half within {1000 * took_s[len(took_s) // 2]:.0f} ms")
    record_limit(f"{what}: 98th percentile, seconds", took_s[len(took_s) * 98 // 100], ANSWER_S)
    record_limit(f"{what}: slowest answer, seconds", took_s[-1], 2 * ANSWER_S)


def wait_healed(predicate, what):
    began = time.monotonic()
    result = wait_until(predicate, SETTLE_S, what)
    record_limit(f"seconds until {what}", time.monotonic() - began, HEAL_S)
    return result


# --- partitioned --------------------------------------------------------------------------------


class Partitioned(Network):
    def start_all(self, count):
        for node in range(1, count + 1):
            self.start_one(node, range(1, count + 1))
        for node in range(1, count + 1):
            wait_until(lambda n=node: self.page(n, "get_partition_id")[0] == 200, SETTLE_S,
                       f"node {node}")

    def start_one(self, node, view):
        self.start(node, K="2", ip_port=self.address(node), VIEW=",".join(map(self.address, view)))

    def page(self, node, page):
        return self.ask(node, "GET", f"/kvs/{page}")

    def put(self, node, key, value):
        """The payload."""
        form = urllib.parse.urlencode({"key": key, "value": value, "causal_payload": ""})
        status, body = self.served(node, "PUT", "/kvs", form)
        expect(status in (200, 201), f"PUT {key} at node {node}: {status} {body}")
        return body["causal_payload"]

    def get(self, node, key, payload=""):
        return self.served(node, "GET", f"/kvs?key={key}&causal_payload={payload}")[1].get("value")

    def update(self, node, kind, other):
        began = time.monotonic()
        form = urllib.parse.urlencode({"type": kind, "ip_port": self.address(other)})
        status, body = self.served(node, "PUT", "/kvs/view_update", form)
        equal(status, 200, f"{kind} {other}: {body}")
        record_limit(f"seconds to {kind} a node", time.monotonic() - began, VIEW_S)

    def count(self, *nodes):
        return sum(self.served(node, "GET", "/kvs/get_number_of_keys")[1]["count"]
                   for node in nodes)

    def work(self, node):
        payload = ""

        def once(number):
            nonlocal payload
            key = f"n{node}_{number // 2 % 50}"
            if number % 2 == 0:
                payload = self.put(node, key, number)
            else:
                equal(self.get(node, key, payload), str(number - 1), f"GET {key}")
        return once


@case("partitioned: nodes leave the network and are killed, and keys are still answered")
def partitioned():
    here = Partitioned("first", "10.0.0", 8080)
    here.start_all(4)  # 1 and 2, 3 and 4.
    for turn in range(rounds(1, 10)):
        payload = here.put(1, f"deleted{turn}", "yes")
        equal(here.get(2, f"deleted{turn}", payload), "yes")
        with load("node 2 off the network", here.work(1), here.work(3)):
            time.sleep(1)
            here.disconnect(2)
            time.sleep(4)
        here.put(1, f"missed{turn}", "yes")
        equal(here.ask(1, "DELETE", f"/kvs?key=deleted{turn}&causal_payload={payload}")[0], 200)
        here.connect(2)
        healed, repeated = time.monotonic(), len(here.repeated)
        # The counts alone are equal before the repair too: one key more, and one fewer.
        wait_until(lambda: here.get(2, f"deleted{turn}") is None and here.count(2) == here.count(1)
                   and here.get(2, f"missed{turn}") == "yes",
                   SETTLE_S, "node 2 holds what node 1 does")
        record_limit("seconds until the replicas are equal", time.monotonic() - healed, HEAL_S)
        del here.repeated[repeated:]  # Node 2 may refuse while it reconnects, within that limit.
        equal([here.get(node, f"deleted{turn}") for node in (1, 2)], [None, None],
              "what was deleted stays so")
        with load("node 4 killed and removed", here.work(1), here.work(3)):
            time.sleep(1)
            here.kill(4)
            here.update(1, "remove", 4)
        here.start_one(4, range(1, 5))
        wait_until(lambda: here.page(4, "get_partition_id")[0] == 404, SETTLE_S, "node 4 is idle")
        here.update(2, "add", 4)
    record_limit("requests that were answered with 503", len(here.repeated), 1)


@case("partitioned: a partition off the network is an error; back, it has its values")
def lost_partition():
    here = Partitioned("third", "10.1.0", 8080)
    here.start_all(4)
    for number in range(40):
        here.put(1, f"key{number}", number)
    for node in (3, 4):
        here.disconnect(node)
    began = time.monotonic()
    statuses = [here.ask(1, "GET", f"/kvs?key=key{number}&causal_payload=")[0]
                for number in range(40)]
    record_limit("mean seconds of an answer", (time.monotonic() - began) / 40, ANSWER_S)
    expect(200 in statuses and set(statuses) - {200, 201}, f"{statuses}")
    for node in (3, 4):
        here.connect(node)
    wait_healed(lambda: all(here.get(1, f"key{number}") == str(number) for number in range(40)),
                "all values are back")


# --- sharded ------------------------------------------------------------------------------------


class Sharded(Network):
    def start_all(self, count):
        view = ",".join(self.address(node) for node in range(1, count + 1))
        for node in range(1, count + 1):
            self.start(node, SOCKET_ADDRESS=self.address(node), VIEW=view, SHARD_COUNT="2")
        for node in range(1, count + 1):
            wait_until(lambda n=node: all(self.put(n, f"warm{i}", 1)[0] in (200, 201)
                                          for i in range(10)), SETTLE_S, f"node {node}")

    def put(self, node, key, value, metadata=None):
        return self.served(node, "PUT", f"/kvs/{key}",
                           json.dumps({"value": value, "causal-metadata": metadata}))

    def get(self, node, key, metadata=None):
        return self.ask(node, "GET", f"/kvs/{key}", json.dumps({"causal-metadata": metadata}))

    def view(self, node):
        return len(self.ask(node, "GET", "/view")[1]["view"])

    def work(self, node):
        def once(number):
            status, body = self.put(node, f"n{node}.{number % 50}", number)
            expect(status in (200, 201), f"PUT at node {node}: {status} {body}")
        return once


early_answers = []  # Of a replica that came back, each time that it was asked within RESUME_S.


@case("sharded: a replica off the network keeps causality when it is back, and catches up")
def sharded():
    here = Sharded("second", "10.10.0", 8090)
    here.start_all(6)
    shard = here.ask(6, "GET", "/shard/node-shard-id")[1]["node-shard-id"]
    key = next(key for key in (f"key{number}" for number in range(100))
               if here.put(1, key, "old")[1]["shard-id"] == shard)
    wait_healed(lambda: here.get(6, key)[1].get("value") == "old", "node 6 has it")
    for _ in range(rounds(1, 10)):
        with load("node 6 off the network", here.work(1), here.work(2)):
            here.disconnect(6)
            wait_healed(lambda: here.view(1) == 5, "it is not listed")
            metadata = here.put(1, key, "new")[1]["causal-metadata"]
            healed = time.monotonic()
            here.connect(6)
            first = wait_healed(lambda: here.get(6, key, metadata), "node 6 answers")
            behind_s = time.monotonic() - healed
            stale = here.get(6, key)[1].get("value")
            refused = time.monotonic()
            second = here.get(6, key, metadata)
            refused_s = time.monotonic() - refused
            for status, body in (first, second):
                expect(status == 503 or body.get("value") == "new", f"{status} {body}")
            asked_s = time.monotonic() - healed
            record_limit("seconds until it has been asked three times", asked_s, RESUME_S)
            if asked_s < RESUME_S:  # Afterwards it may have caught up.
                early_answers.append((first[0], stale, second[0]))
            wait_healed(lambda: here.get(6, key, metadata)[1].get("value") == "new",
                        "it has caught up")
            caught_s = time.monotonic() - healed
            wait_healed(lambda: here.view(1) == 6, "it is listed")
        note(f"answers {behind_s:.1f} s after it is back, has all after {caught_s:.1f} s; what it "
             f"lacks is refused within {1000 * refused_s:.0f} ms")
        here.put(1, key, "old")
        wait_healed(lambda: here.get(6, key)[1].get("value") == "old", "node 6 has it")


@case("sharded: for two seconds after it is back, that replica is behind and says so")
def sharded_behind():
    if not early_answers:
        raise Skip("it was not asked within two seconds")
    equal(set(early_answers), {(503, "old", 503)})


limits_case("keys, views and repairs keep to the time limits of the older systems")

if __name__ == "__main__":
    enter_own_network("dialects")
    main()
