#!/usr/bin/python3
# takes: 40 s
"""The dialect sharded against real nodes, from its contract (docs/reference/dialects.md).

Six nodes in two shards, each on an address of its own, as the older system's containers were; more
come later. Every answer that a case gets is held against docs/reference/openapi/sharded.json, and
in the end every answer of that file that a healthy cluster gives must have been seen.
"""
import contextlib
import http.client
import json
import pathlib
import random
import re
import signal
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from harness import (QUORATE, Process, Resp, case, contains, equal, expect, free_base_port,
                     http_get, is_free, limits_case, main, new_directory, record_limit, run,
                     wait_until)
from openapi import Api

SETTLE_S = 30
RETRY_S = 10
FIRST = range(1, 7)
LATE = 7
KEYS = 600
NOT_SATISFIED = {"error": "Causal dependencies not satisfied; try again later"}
JSON_TYPE = {"Content-Type": "application/json"}

api = Api("sharded")


# --- Nodes --------------------------------------------------------------------------------------


def free_port():
    for _ in range(200):
        port = random.randrange(11000, 20000)
        if all(is_free(port + above, f"127.0.0.{node + 1}")
               for node in (*FIRST, LATE) for above in (0, 10000)):
            return port
    raise AssertionError("no free port")


class Nodes:
    def __init__(self, first=FIRST):
        self.first = first
        self.directory = new_directory()
        self.port = free_port()
        self.processes = {}

    def address(self, node):
        return f"127.0.0.{node + 1}:{self.port}"

    def addresses(self, nodes):
        return sorted(self.address(node) for node in nodes)

    def start(self, *nodes, shards=2, directory="data", flags=()):
        for node in nodes:
            view = [self.address(other) for other in self.first]
            env = {"SOCKET_ADDRESS": self.address(node),
                   "VIEW": ",".join(view if node in self.first else [*view, self.address(node)])}
            if shards is not None:
                env["SHARD_COUNT"] = str(shards)
            self.processes[node] = Process(
                [QUORATE, "serve", "--data-dir", self.directory / f"{directory}{node}", *flags],
                self.directory, f"node{node}", env=env)

    def kill(self, *nodes):
        for node in nodes:
            self.processes[node].send_signal(signal.SIGKILL)
            self.processes[node].wait()

    def ask(self, node, method, path, body=None, raw=None, limit_s=30):
        connection = http.client.HTTPConnection(f"127.0.0.{node + 1}", self.port, timeout=limit_s)
        with contextlib.closing(connection):
            text = raw if raw is not None else None if body is None else json.dumps(body)
            connection.request(method, path, body=text,
                               headers={"Content-Type": "application/json"})
            response = connection.getresponse()
            value = api.hold(method, path, response.status, response.headers, response.read())
        return response.status, value

    def serves(self, node):
        """Keys of all shards; some of these are in each."""
        return all(self.ask(node, "GET", f"/kvs/key{number}", {})[0] != 503
                   for number in range(20))

    def page(self, node, path, name):
        status, value = self.ask(node, "GET", path)
        equal((status, list(value)), (200, [name]), path)
        return value[name]

    def view(self, node):
        return sorted(self.page(node, "/view", "view"))

    def ids(self, node=1):
        return self.page(node, "/shard/ids", "shard-ids")

    def members(self, shard, node=1):
        return self.page(node, f"/shard/members/{shard}", "shard-members")

    def key_counts(self, node=1):
        return [self.page(node, f"/shard/key-count/{shard}", "shard-key-count")
                for shard in self.ids(node)]


nodes = Nodes()


class Client:
    """One that keeps what the last answer said, and asks again while a replica is behind."""

    def __init__(self):
        self.metadata = None

    def ask(self, node, method, key, **members):
        body = {"causal-metadata": self.metadata, **members}

        def once():
            status, value = nodes.ask(node, method, f"/kvs/{key}", body)
            return None if (status, value) == (503, NOT_SATISFIED) else (status, value)
        status, value = wait_until(once, RETRY_S, f"{method} {key} at {node}")
        self.metadata = value.pop("causal-metadata", self.metadata)
        return status, value

    def put(self, node, key, value):
        status, answer = self.ask(node, "PUT", key, value=value)
        expect((status, answer["result"]) in ((200, "replaced"), (201, "created")), str(answer))
        return status

    def get(self, node, key):
        status, answer = self.ask(node, "GET", key)
        return answer["value"] if status == 200 else status


# --- Cases --------------------------------------------------------------------------------------


@case("six nodes start in any order, and each is in exactly one shard")
def start():
    nodes.start(5, 2)
    time.sleep(0.3)
    nodes.start(1, 6, 3, 4)
    for node in FIRST:
        wait_until(lambda n=node: nodes.serves(n), SETTLE_S, f"node {node} serves")
    equal(len(nodes.ids()), 2)
    members = {shard: nodes.members(shard) for shard in nodes.ids()}
    equal(sorted(sum(members.values(), [])), nodes.addresses(FIRST))
    expect(all(len(part) >= 2 for part in members.values()), str(members))
    for node in FIRST:
        wait_until(lambda n=node: nodes.view(n) == nodes.addresses(FIRST), SETTLE_S,
                   f"node {node} has all in its view")
        equal(nodes.ids(node), nodes.ids())
        own = nodes.page(node, "/shard/node-shard-id", "node-shard-id")
        expect(nodes.address(node) in members[own], f"node {node} is not in shard {own}")


@case("a key is created, replaced, found and deleted through any node")
def keys():
    client = Client()
    for node in FIRST:
        key = f"first{node}"
        equal(client.put(node, key, "one"), 201)
        status, answer = client.ask(node % 6 + 1, "PUT", key, value="two")
        equal((status, answer["result"]), (200, "replaced"))
        expect(answer["shard-id"] in nodes.ids())
        status, found = client.ask((node + 1) % 6 + 1, "GET", key)
        equal((status, found), (200, {"result": "found", "value": "two",
                                      "shard-id": answer["shard-id"]}))
        status, answer = client.ask((node + 2) % 6 + 1, "DELETE", key)
        equal((status, answer), (200, {"result": "deleted", "shard-id": answer["shard-id"]}))
        for method in ("GET", "DELETE"):
            equal(client.ask(node, method, key), (404, {"error": "Key does not exist"}))
        equal(client.put(node, key, "again"), 201)


@case("values of every JSON type come back with their type")
def types():
    client = Client()
    for value in ("text", "", "é\u0000\n\"", 0, -7, 1.5, 1e300, 2 ** 53, True, False, None, [], {},
                  [1, [2, {"three": [None]}]], {"a": {"b": [1.25, "2"]}, "": 0}):
        client.put(1, "typed", value)
        got = client.get(4, "typed")
        equal((got, type(got)), (value, type(value)))


@case("what is wrong with a request is said in the words of old, and nothing is done")
def bad_requests():
    equal(nodes.ask(1, "PUT", "/kvs/bad", {"causal-metadata": None}),
          (400, {"error": "PUT request does not specify a value"}))
    equal(nodes.ask(1, "PUT", "/kvs/" + 51 * "k", {"value": 1, "causal-metadata": None}),
          (400, {"error": "Key is too long"}))
    equal(nodes.ask(1, "PUT", "/kvs/" + 50 * "k", {"value": 1})[0], 201)
    equal(nodes.ask(1, "PUT", "/kvs/" + 50 * "%C3%A9", {"value": 1})[0], 201)
    for raw in ("{", "\xff", "{\"value\": 1} x"):
        equal(nodes.ask(1, "PUT", "/kvs/bad", raw=raw.encode("latin-1"))[0], 400)
    equal(nodes.ask(1, "PUT", "/kvs/bad", [1])[0], 400)
    equal(nodes.ask(1, "PUT", "/kvs/bad", {"value": (3 << 20) * "x"})[0], 413)
    equal(nodes.ask(1, "GET", "/kvs/bad"), (404, {"error": "Key does not exist"}))
    equal(nodes.ask(1, "POST", "/kvs/bad", {"value": 1})[0], 405)
    for path in ("/", "/kvs", "/kvs/", "/shard", "/shard/members/", "/views"):
        equal(nodes.ask(1, "GET", path)[0], 404, path)
    for shard in ("0", "3", "one", "-1", "1x"):
        for method, page in (("GET", "members"), ("GET", "key-count"), ("PUT", "add-member")):
            equal(nodes.ask(1, method, f"/shard/{page}/{shard}",
                            {"socket-address": nodes.address(1)})[0], 404, f"{page}/{shard}")


def raw_get(here, path):
    connection = http.client.HTTPConnection("127.0.0.2", here.port, timeout=30)
    with contextlib.closing(connection):
        connection.request("GET", path)
        return connection.getresponse().read().decode()


@case("a value comes back as its bytes, one of another interface whole or as an error")
def original_bytes():
    one, port = Nodes(first=(1,)), free_base_port(1)
    one.start(1, shards=1, flags=["--profile", "sharded", "--listen", f"127.0.0.1:{port}",
                                  "--http", f"127.0.0.1:{port + 1}"])
    wait_until(lambda: one.ask(1, "PUT", "/kvs/n", {"value": 0})[0] < 300, SETTLE_S, "a write")

    def put(value):
        return one.ask(1, "PUT", "/kvs/n", raw=f'{{"value": {value} }}'.encode())
    for value in ("19.99", "1.10", "12345678901234567890.5", "1e-400", "18446744073709551615",
                  '{"\\u0000": [ "\\u00e9é" ]}', "[" + ",".join(["19.99"] * 250000) + "]"):
        wait_until(lambda v=value: put(v)[0] == 200, RETRY_S, value[:30])
        for path in ("/kvs/n", "/key-value-store/n"):
            wait_until(lambda v=value, p=path: f'"value":{v},' in raw_get(one, p), RETRY_S, path)
    wait_until(lambda: put(json.dumps("é" * 400000))[0] == 200, RETRY_S, "escapes are not counted")
    for value, status, reason in (("[1,]", 400, "not JSON: expected a value at byte 13"),
                                  ("[" * 2048 + "]" * 2048, 400, "2048 levels"),
                                  (json.dumps("x" * (3 << 20)), 413, "2097152 bytes")):
        answer = put(value)
        equal(answer[0], status)
        contains(answer[1]["error"], reason)

    text = "Grüße aus 東京\n" * 400
    page = "/v1/cluster/keyspaces/sharded"
    equal(http_get(port + 1, page, "PATCH", JSON_TYPE, '{"number": 1}')[0], 200)
    with Resp(port) as other:
        other.ok("SELECT", 1)
        other.ok("SET", "text", text)
        other.ok("SET", "binary", b"a\xff")
        other.ok("SADD", "set", "a")
    equal(one.ask(1, "GET", "/kvs/text")[1]["value"], text)
    for path in ("/kvs/binary", "/kvs/set", "/key-value-store/binary"):
        equal(one.ask(1, "GET", path)[0], 409, path)
    one.kill(1)


@case("metadata that no answer had is refused")
def forged():
    client = Client()
    client.put(1, "safe", "value")
    mangled = client.metadata[:-1] + ("A" if client.metadata[-1] != "A" else "B")
    for metadata in (mangled, client.metadata + "A", "x", 7, {}, [client.metadata], "é"):
        for method, members in (("PUT", {"value": "lost"}), ("GET", {}), ("DELETE", {})):
            equal(nodes.ask(2, method, "/kvs/safe", {"causal-metadata": metadata, **members})[0],
                  400, f"{method} with {metadata!r}")
    equal(client.get(2, "safe"), "value")


@case("a client sees its own past, and what that rests on, at all six nodes")
def causal_chain():
    for turn in range(5):
        writer, reader = Client(), Client()
        for step in range(6):
            writer.put(step % 6 + 1, f"chain{turn}-{step}", step)
        reader.metadata = writer.metadata
        for step in reversed(range(6)):
            for node in FIRST:
                equal(reader.get(node, f"chain{turn}-{step}"), step)
        reader.put(turn % 6 + 1, f"chain{turn}-0", "effect")
        other = Client()
        other.metadata = reader.metadata
        for node in FIRST:
            equal(other.get(node, f"chain{turn}-0"), "effect")


old = Client()  # Its metadata is from before the reshard.


@case("keys are spread evenly, and any node counts those of any shard")
def spread():
    before = sum(nodes.key_counts())
    for number in range(KEYS):
        old.put(number % 6 + 1, f"key{number}", number)

    def all_count():
        return all(sum(nodes.key_counts(node)) == before + KEYS for node in FIRST)
    wait_until(all_count, RETRY_S, "every node counts all keys")
    counts = nodes.key_counts(3)
    mean = sum(counts) / len(counts)
    expect(all(0.75 * mean <= count <= 1.25 * mean for count in counts), str(counts))


@case("three shards instead of two: every key is there with metadata from before")
def reshard():
    before = sum(nodes.key_counts())
    for count, status in ((4, 400), (7, 400), (100000, 400), (0, 400), ("3", 400), (None, 400)):
        equal(nodes.ask(1, "PUT", "/shard/reshard", {"shard-count": count})[0], status)
    equal(nodes.ask(1, "PUT", "/shard/reshard", {"shard-count": 4})[1],
          {"error": "Not enough nodes to provide fault tolerance with requested shard count"})
    began = time.monotonic()
    equal(nodes.ask(2, "PUT", "/shard/reshard", {"shard-count": 3}), (200, {"result": "resharded"}))
    record_limit(f"seconds to reshard {before} keys", time.monotonic() - began, 20)
    equal(len(nodes.ids(2)), 3)
    members = [nodes.members(shard, 2) for shard in nodes.ids(2)]
    equal([len(part) for part in members], [2, 2, 2])
    equal(sorted(sum(members, [])), nodes.addresses(FIRST))
    metadata = old.metadata
    for number in range(KEYS):
        old.metadata = metadata
        equal(old.get(number % 6 + 1, f"key{number}"), number)
    counts = wait_until(lambda: sum(nodes.key_counts(5)) == before and nodes.key_counts(5),
                        RETRY_S, "no key is lost, and none doubled")
    mean = sum(counts) / len(counts)
    expect(all(0.75 * mean <= count <= 1.25 * mean for count in counts), str(counts))


@case("a replica that is killed leaves the view by itself, and returns with what it missed")
def killed():
    client = Client()
    victim = 6
    shard = nodes.page(victim, "/shard/node-shard-id", "node-shard-id")
    client.put(victim, "before", 1)
    for node in FIRST:  # Or the client's past could be lost with the victim.
        equal(client.get(node, "before"), 1)
    nodes.kill(victim)
    wait_until(lambda: nodes.view(1) == nodes.addresses(FIRST[:-1]), RETRY_S, "it is not listed")
    expect(nodes.address(victim) in nodes.members(shard), "it keeps its shard")
    for number in range(30):
        client.put(number % 5 + 1, f"while{number}", number)
    nodes.start(victim)
    wait_until(lambda: nodes.view(1) == nodes.addresses(FIRST), SETTLE_S, "it is listed again")
    wait_until(lambda: nodes.serves(victim), SETTLE_S, "it serves")
    for number in range(30):
        equal(client.get(victim, f"while{number}"), number)


@case("a shard without any live node cannot be asked, and comes back with its keys")
def shard_gone():
    client = Client()
    shard = nodes.page(6, "/shard/node-shard-id", "node-shard-id")
    victims = [node for node in FIRST if nodes.address(node) in nodes.members(shard)]
    asked, = [node for node in FIRST if node not in victims][:1]
    key = next(f"key{number}" for number in range(KEYS)
               if client.ask(asked, "GET", f"key{number}")[1]["shard-id"] == shard)
    value = client.get(asked, key)
    nodes.kill(*victims)
    for method, members in (("GET", {}), ("PUT", {"value": 1}), ("DELETE", {})):
        equal(nodes.ask(asked, method, f"/kvs/{key}", members),
              (503, {"error": "Cannot forward request"}))
    nodes.start(*victims)
    for node in (asked, *victims):
        wait_until(lambda n=node: nodes.serves(n), SETTLE_S, "the shard is back")
    equal(client.get(victims[0], key), value)


@case("a node that comes later is in the view, and in a shard when it is told so")
def late():
    address = {"socket-address": nodes.address(LATE)}
    shard = nodes.ids()[0]
    equal(nodes.ask(1, "PUT", f"/shard/add-member/{shard}", address),
          (404, {"error": "View has no such replica"}))
    nodes.start(LATE, shards=None)
    expect(nodes.ask(1, "PUT", "/view", address) in ((201, {"result": "added"}),
                                                     (200, {"result": "already present"})))
    equal(nodes.ask(1, "PUT", "/view", address), (200, {"result": "already present"}))
    # PUT /view reserves the place of a node that is still starting, and does not wait for it.
    wait_until(lambda: nodes.ask(LATE, "GET", "/view")[0] == 200, SETTLE_S, "it has joined")
    for node in (*FIRST, LATE):
        wait_until(lambda n=node: nodes.view(n) == nodes.addresses((*FIRST, LATE)), SETTLE_S,
                   f"node {node} has all in its view")
    equal(nodes.page(LATE, "/shard/node-shard-id", "node-shard-id"), None)
    equal(old.get(LATE, "key1"), 1)

    equal(nodes.ask(2, "PUT", f"/shard/add-member/{shard}", address),
          (200, {"result": "node added to shard"}))
    equal(nodes.members(shard, 2)[-1], nodes.address(LATE))
    equal(nodes.ask(2, "PUT", f"/shard/add-member/{nodes.ids()[1]}", address)[0], 400)
    wait_until(lambda: nodes.page(LATE, "/shard/node-shard-id", "node-shard-id") == shard, RETRY_S,
               "it knows its shard")
    for number in range(0, KEYS, 20):
        equal(old.get(LATE, f"key{number}"), number)


@case("a node that is deleted from the view is gone, and its keys are not")
def deleted():
    address = {"socket-address": nodes.address(LATE)}
    nodes.kill(LATE)
    equal(nodes.ask(1, "DELETE", "/view", address), (200, {"result": "deleted"}))
    equal(nodes.ask(1, "DELETE", "/view", address), (404, {"error": "View has no such replica"}))
    for method in ("PUT", "DELETE"):
        equal(nodes.ask(1, method, "/view", {"socket-address": "nowhere"})[0], 400)
        equal(nodes.ask(1, method, "/view", raw="")[0], 400)
    for node in FIRST:
        wait_until(lambda n=node: nodes.view(n) == nodes.addresses(FIRST), RETRY_S,
                   f"node {node} has heard of it")
    expect(all(nodes.address(LATE) not in nodes.members(shard) for shard in nodes.ids()))
    for number in range(0, KEYS, 20):
        equal(old.get(number % 6 + 1, f"key{number}"), number)


@case("clients of other years find the same keys at their paths, in their words")
def older_keys():
    path = "/key-value-store/older"
    status, added = nodes.ask(1, "PUT", path, {"value": [1], "causal-metadata": ""})
    equal((status, added["message"]), (201, "Added successfully"))
    expect(added["shard-id"] in nodes.ids())
    client = Client()
    client.metadata = added["causal-metadata"]
    equal(client.get(2, "older"), [1])

    def ask(method, **members):
        status, answer = wait_until(
            lambda: (lambda got: got if got[0] != 503 else None)(
                nodes.ask(3, method, path, {"causal-metadata": client.metadata, **members})),
            RETRY_S, f"{method} in older words")
        client.metadata = answer.pop("causal-metadata", client.metadata)
        expect(answer.pop("shard-id", added["shard-id"]) == added["shard-id"])
        return status, answer
    equal(ask("PUT", value="two"), (200, {"message": "Updated successfully"}))
    equal(ask("GET"), (200, {"doesExist": True, "message": "Retrieved successfully",
                             "value": "two"}))
    equal(ask("DELETE"), (200, {"doesExist": True, "message": "Deleted successfully"}))
    for method in ("GET", "DELETE"):
        equal(ask(method), (404, {"doesExist": False, "error": "Key does not exist",
                                  "message": f"Error in {method}"}))
        equal(nodes.ask(1, method, path, {"causal-metadata": "x"})[0], 400)
    equal(ask("PUT"), (400, {"error": "Value is missing", "message": "Error in PUT"}))
    equal(ask("PUT", value=(3 << 20) * "x")[0], 413)
    equal(nodes.ask(1, "PUT", "/key-value-store/" + 51 * "k", {"value": 1}),
          (400, {"error": "Key is too long", "message": "Error in PUT"}))
    for page in ("/key-value-store", "/key-value-store/", "/key-value-store-views"):
        equal(nodes.ask(1, "GET", page)[0], 404, page)
    equal(client.ask(1, "GET", "older"), (404, {"error": "Key does not exist"}))


@case("clients of other years see and change the same view and the same shards")
def older_pages():
    pages, newcomer = "/key-value-store-shard", nodes.address(LATE)
    address = {"socket-address": newcomer}
    shard = nodes.ids()[0]
    absent = {"error": "Socket address does not exist in the view"}
    equal(nodes.ask(1, "DELETE", "/key-value-store-view", address),
          (404, {**absent, "message": "Error in DELETE"}))
    equal(nodes.ask(1, "PUT", f"{pages}/add-member/{shard}", address),
          (404, {**absent, "message": "Error in PUT"}))
    nodes.start(LATE, shards=None, directory="older")
    status, answer = nodes.ask(1, "PUT", "/key-value-store-view", address)
    present = (404, {"error": "Socket address already exists in the view",
                     "message": "Error in PUT"})
    expect((status, answer) in ((201, {"message": "Replica added successfully to the view"}),
                                present), f"{status} {answer}")
    equal(nodes.ask(1, "PUT", "/key-value-store-view", address), present)
    equal(nodes.ask(1, "PUT", f"{pages}/add-member/{shard}", address),
          (200, {"message": "Node added to shard successfully"}))
    equal(nodes.ask(1, "PUT", f"{pages}/add-member/{nodes.ids()[1]}", address)[0], 400)

    def told(page, name, message, value):
        equal(nodes.ask(1, "GET", page), (200, {"message": message, name: value}))
    told("/key-value-store-view", "view", "View retrieved successfully",
         nodes.page(1, "/view", "view"))
    told(f"{pages}/shard-ids", "shard-ids", "Shard IDs retrieved successfully", nodes.ids())
    told(f"{pages}/node-shard-id", "shard-id", "Shard ID of the node retrieved successfully",
         nodes.page(1, "/shard/node-shard-id", "node-shard-id"))
    told(f"{pages}/shard-id-members/{shard}", "shard-id-members",
         "Members of shard ID retrieved successfully", nodes.members(shard))
    told(f"{pages}/shard-id-key-count/{shard}", "shard-id-key-count",
         "Key count of shard ID retrieved successfully", nodes.key_counts()[0])
    for page in ("shard-id-members", "shard-id-key-count"):
        equal(nodes.ask(1, "GET", f"{pages}/{page}/99")[0], 404)

    equal(nodes.ask(1, "DELETE", "/key-value-store-view", address),
          (200, {"message": "Replica deleted successfully from the view"}))
    nodes.kill(LATE)
    for method in ("PUT", "DELETE"):
        equal(nodes.ask(1, method, "/key-value-store-view", {})[0], 400)
    equal(nodes.ask(1, "PUT", f"{pages}/reshard", {"shard-count": 4}),
          (400, {"message": "Not enough nodes to provide fault-tolerance with the given shard "
                            "count!"}))
    equal(nodes.ask(1, "PUT", f"{pages}/reshard", {"shard-count": 3}),
          (200, {"message": "Resharding done successfully"}))


@case("a node whose disk is lost comes back at its address, and is given its keys")
def lost_disk():
    victim = 3
    shard = nodes.page(victim, "/shard/node-shard-id", "node-shard-id")
    nodes.kill(victim)
    nodes.start(victim, directory="new")
    wait_until(lambda: nodes.page(1, f"/shard/members/{shard}", "shard-members").count(
        nodes.address(victim)) == 1 and nodes.view(1) == nodes.addresses(FIRST), SETTLE_S,
        "it has its old place")
    wait_until(lambda: nodes.ask(victim, "GET", "/shard/node-shard-id")
               == (200, {"node-shard-id": shard}), SETTLE_S, "it knows its shard")
    wait_until(lambda: nodes.serves(victim), SETTLE_S, "it serves")
    for number in range(0, KEYS, 20):
        equal(old.get(victim, f"key{number}"), number)


@case("without a quorum the view stays as it is, and keys are served all the same")
def no_quorum():
    by_shard = {shard: nodes.members(shard) for shard in nodes.ids()}
    lives = [node for node in FIRST if nodes.address(node) in by_shard[nodes.ids()[0]]]
    dead = [node for node in FIRST if node not in lives]
    nodes.kill(*dead)
    wait_until(lambda: nodes.view(lives[0]) == nodes.addresses(lives), RETRY_S, "few are left")
    refusal = (503, {"error": "no quorum for view changes"})
    address = {"socket-address": nodes.address(dead[0])}
    began = time.monotonic()
    equal(nodes.ask(lives[0], "DELETE", "/view", address), refusal)
    equal(nodes.ask(lives[1], "PUT", "/view", {"socket-address": nodes.address(LATE)}), refusal)
    equal(nodes.ask(lives[0], "PUT", "/shard/reshard", {"shard-count": 1}), refusal)
    record_limit("seconds for three refusals", time.monotonic() - began, 15)
    client = Client()
    statuses = {nodes.ask(lives[0], "PUT", f"/kvs/alone{number}", {"value": number})[0]
                for number in range(20)}
    equal(statuses, {201, 503}, "keys of one shard, and of the others")
    nodes.start(*[node for node in dead if node != 3])
    nodes.start(*[node for node in dead if node == 3], directory="new")
    for node in FIRST:
        wait_until(lambda n=node: nodes.serves(n), SETTLE_S, f"node {node} serves")
    equal(client.ask(dead[0], "PUT", "together", value=1)[0], 201)


@case("of two nodes either can be deleted when it is dead, and the other one goes on")
def one_of_two():
    for dead, left in ((1, 2), (2, 1)):  # One of them votes on the cluster map.
        two = Nodes(first=(1, 2))
        two.start(1, 2, shards=1)
        for node in two.first:
            wait_until(lambda t=two, n=node: t.serves(n), SETTLE_S, f"node {node} serves")
        made = two.ask(dead, "PUT", "/kvs/kept", {"value": 1})[1]
        before = {"causal-metadata": made["causal-metadata"]}
        wait_until(lambda t=two, n=left, m=before: t.ask(n, "GET", "/kvs/kept", m)[0] == 200,
                   RETRY_S, "the other one has it")
        two.kill(dead)
        address = {"socket-address": two.address(dead)}
        equal(two.ask(left, "DELETE", "/view", address), (200, {"result": "deleted"}))
        equal(two.view(left), [two.address(left)])
        equal(two.ask(left, "GET", "/kvs/kept", before)[1]["value"], 1)
        equal(two.ask(left, "PUT", "/kvs/new", {"value": 2, **before})[0], 201)
        two.processes[left].kill()


@case("an environment that makes no sense is refused with a sentence")
def bad_environment():
    good = {"SOCKET_ADDRESS": "127.0.0.2:8090", "VIEW": "127.0.0.2:8090,127.0.0.3:8090"}
    for name, value, part in (("SHARD_COUNT", "2", "SHARD_COUNT"),
                              ("SHARD_COUNT", "x", "SHARD_COUNT"), ("VIEW", "127.0.0.2", "VIEW"),
                              ("SOCKET_ADDRESS", "8090", "IP:PORT")):
        code, _, err = run([QUORATE, "serve", "--print-config"], env={**good, name: value})
        expect(code != 0 and part in err, f"{name} {value}: {code} {err}")
    code, out, err = run([QUORATE, "serve", "--print-config"], env=good)
    expect(code == 0 and re.search(r"^profile = sharded", out, re.M), f"{out} {err}")


@case("every answer of the OpenAPI file was seen")
def coverage():
    equal(sorted(api.documented() - api.seen), [])


limits_case("reshards and refusals are answered before clients give up")

if __name__ == "__main__":
    main()
