#!/usr/bin/python3
# takes: 60 s
"""The dialect partitioned against real nodes, from its contract (docs/reference/dialects.md).

Nodes have addresses of their own, 127.0.0.2 and up, and are started by their environment. Every
answer that a case gets is held against docs/reference/openapi/partitioned.json, and in the end
every answer of that file must have been seen.
"""
import collections
import contextlib
import http.client
import pathlib
import random
import signal
import sys
import time
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from harness import (QUORATE, Process, Resp, case, contains, equal, expect, free_base_port,
                     http_get, is_free, limits_case, main, new_directory, record_limit, run,
                     wait_until)
from openapi import Api

SETTLE_S = 20
NODES = 7
# What a client of a key waits at most; generous for a machine that others use as well.
ANSWER_S = 1.0
# Likewise of a view, when there is no quorum.
VIEW_ANSWER_S = 5.0
JSON_TYPE = {"Content-Type": "application/json"}

api = Api("partitioned")


# --- Nodes --------------------------------------------------------------------------------------


def host_of(node):
    return f"127.0.0.{node + 1}"


def free_port():
    """One that is free on all addresses, and 10,000 above as well."""
    for _ in range(200):
        port = random.randrange(11000, 20000)
        if all(is_free(port + above, host_of(node))
               for node in range(1, NODES + 1) for above in (0, 10000)):
            return port
    raise AssertionError("no free port")


Answer = collections.namedtuple("Answer", "status body")


class Nodes:
    """Nodes 1 to 7 on one port, each on its own address."""

    def __init__(self, size):
        self.size = size
        self.port = free_port()
        self.directory = new_directory()
        self.processes = {}

    def __enter__(self):
        return self

    def __exit__(self, *ignored):
        for process in self.processes.values():
            process.kill()

    def address(self, node):
        return f"{host_of(node)}:{self.port}"

    def start(self, node, view=(), own="ip_port", **more):
        env = {"K": str(self.size), own: self.address(node),
               "XDG_DATA_HOME": str(self.directory), "HOME": str(self.directory), **more}
        if view:
            env["VIEW"] = ",".join(map(self.address, view))
        self.processes[node] = Process(
            [QUORATE, "serve", "--data-dir", self.directory / f"node{node}"], self.directory,
            f"node{node}", env=env)

    def form(self, *view):
        """In an order of their own, and each with its own name for its address."""
        for number, node in enumerate(reversed(view)):
            self.start(node, view, ("ip_port", "IPPORT")[number % 2])
        for node in view:
            wait_until(lambda n=node: self.answers(n), SETTLE_S, f"node {node}")

    def answers(self, node):
        process = self.processes[node]
        expect(process.is_running(), process.stderr)
        with contextlib.suppress(OSError):
            return self.ask(node, "GET", "get_partition_id").status == 200
        return False

    def ask(self, node, method, page="", limit_s=20, form=None, **query):
        """Parameters are the query, unless they are given as a form."""
        path = "/kvs" + (f"/{page}" if page else "")
        target = path + ("?" + urllib.parse.urlencode(query) if query else "")
        connection = http.client.HTTPConnection(host_of(node), self.port, timeout=limit_s)
        try:
            connection.request(
                method, target, body=None if form is None else urllib.parse.urlencode(form),
                headers={"Content-Type": "application/x-www-form-urlencoded"} if form else {})
            response = connection.getresponse()
            body = api.hold(method, path, response.status, response.headers, response.read())
        finally:
            connection.close()
        return Answer(response.status, body)

    def put(self, node, key, value, payload=""):
        return self.ask(node, "PUT", form={"key": key, "value": value, "causal_payload": payload})

    def get(self, node, key, payload=""):
        return self.ask(node, "GET", key=key, causal_payload=payload)

    def delete(self, node, key, payload=""):
        return self.ask(node, "DELETE", key=key, causal_payload=payload)

    def update(self, node, kind, other):
        return self.ask(node, "PUT", "view_update", form={"ip_port": self.address(other),
                                                           "type": kind})

    def partitions(self, node):
        """The nodes of each partition, by its number, as one node tells."""
        numbers = self.ask(node, "GET", "get_all_partition_ids").body["partition_id_list"]
        by_address = {self.address(other): other for other in range(1, NODES + 1)}
        return {number: [by_address[address] for address in
                         self.ask(node, "GET", "get_partition_members",
                                  partition_id=number).body["partition_members"]]
                for number in numbers}

    def count(self, node):
        return self.ask(node, "GET", "get_number_of_keys").body["count"]

    def wait_replicated(self, count):
        """Until all replicas have so many keys: a write waits only 100 ms for the others."""
        def is_replicated():
            counts = [{self.ask(node, "GET", "get_number_of_keys").body.get("count")
                       for node in members} for members in self.partitions(1).values()]
            return (all(len(each) == 1 and None not in each for each in counts)
                    and sum(map(min, counts)) == count)
        wait_until(is_replicated, SETTLE_S, f"the replicas hold {count} keys")

    def agreed(self, nodes):
        """The partitions as all of them tell; None while one has not heard of the last change."""
        if any(self.ask(node, "GET", "get_partition_id").status != 200 for node in nodes):
            return None
        first, *others = [self.partitions(node) for node in nodes]
        return first if all(other == first for other in others) else None

    def check(self, nodes, keys):
        """Directly after a view change: who is where, and that no key is missing."""
        partitions = wait_until(lambda: self.agreed(nodes), SETTLE_S, "all have the same view")
        equal(len(partitions), -(-len(nodes) // self.size), "partitions")
        equal(sorted(sum(partitions.values(), [])), sorted(nodes), "nodes in partitions")
        expect(max(map(len, partitions.values())) <= self.size, f"{partitions}")
        equal(sum(self.count(members[0]) for members in partitions.values()), len(keys), "keys")
        return partitions


def missing(answer):
    equal(answer, Answer(404, {"msg": "error", "error": "key does not exist"}))


def value_of(answer):
    equal(answer.status, 200, f"{answer.body}")
    return answer.body["value"]


trio = Nodes(3)  # One partition of three.


# --- Cases --------------------------------------------------------------------------------------


PAGES = ("get_number_of_keys", "get_partition_id", "get_all_partition_ids", "get_partition_members")


def all_answers(here, node):
    """Of each request, whatever it is about."""
    return [here.get(node, "a"), here.put(node, "a", "b"), here.delete(node, "a"),
            here.update(node, "add", 5), *(here.ask(node, "GET", page) for page in PAGES)]


def listens(here, node):
    with contextlib.suppress(OSError):
        return here.ask(node, "GET", "get_partition_id").status


@case("one of three nodes is not enough to begin, and says so")
def alone():
    with Nodes(3) as here:
        here.start(2, (1, 2, 3))
        wait_until(lambda: listens(here, 2), SETTLE_S, "node 2 listens")
        equal({answer.status for answer in all_answers(here, 2)}, {503})


@case("three nodes start by their environment alone, in any order, and warn once")
def start():
    trio.form(1, 2, 3)
    for node in (1, 2, 3):
        equal(trio.processes[node].stderr().count("warning"), 1, "warnings")
        equal(trio.ask(node, "GET", "get_partition_id").body,
              {"msg": "success", "partition_id": 0})
    equal(trio.partitions(2), {0: [1, 2, 3]})


@case("a key is new, replaced, read at any node, deleted, and stays deleted")
def life_of_a_key():
    missing(trio.get(1, "pet"))
    missing(trio.delete(1, "pet"))
    made = trio.put(1, "pet", "cat")
    equal((made.status, made.body["partition_id"]), (201, 0))
    trio.wait_replicated(1)
    equal([value_of(trio.get(node, "pet")) for node in (1, 2, 3)], ["cat"] * 3)
    replaced = trio.put(2, "pet", "dog", made.body["causal_payload"])
    equal(replaced.status, 200)
    expect(replaced.body["timestamp"] >= made.body["timestamp"], "time goes on")
    read = trio.get(3, "pet", replaced.body["causal_payload"])
    equal((value_of(read), read.body["timestamp"]), ("dog", replaced.body["timestamp"]))
    equal([trio.count(node) for node in (1, 2, 3)], [1] * 3)
    equal(trio.delete(3, "pet").status, 200)
    trio.wait_replicated(0)
    for node in (1, 2, 3):
        missing(trio.get(node, "pet"))
        equal(trio.count(node), 0)
    equal(trio.put(1, "pet", "again").status, 201)
    trio.wait_replicated(1)
    equal(trio.delete(2, "pet").status, 200)
    trio.wait_replicated(0)


@case("another replica shows a write at once to whoever brings its payload")
def causal_reads():
    payload = ""
    for number in range(30):
        writer, reader = number % 3 + 1, (number + 1) % 3 + 1
        payload = trio.put(writer, "counter", number, payload).body["causal_payload"]
        answer = trio.get(reader, "counter", payload)
        equal(value_of(answer), str(number))
        payload = answer.body["causal_payload"]
    payload = trio.delete(1, "counter", payload).body["causal_payload"]
    missing(trio.get(2, "counter", payload))


@case("values are any text, up to 1.5 MB; parameters may stand in the query as well")
def values():
    for text in ("", "a b+c&d=e%20", "é 漢 \U0001f408\n\"\\", "x" * 1500000):
        # Whoever takes too long over a large one, on a busy machine, says so within the second.
        wait_until(lambda t=text: trio.put(1, "text", t).status in (200, 201), SETTLE_S, "a value")
        wait_until(lambda t=text: trio.get(2, "text").body.get("value") == t, SETTLE_S, "the value")
    equal(trio.ask(3, "PUT", key="by_query", value="7").status, 201)
    trio.wait_replicated(2)
    equal(value_of(trio.get(1, "by_query")), "7")
    longest = "k" * 250
    equal(trio.put(1, longest, "v").status, 201)
    trio.wait_replicated(3)
    equal(value_of(trio.get(3, longest)), "v")
    for key in ("text", "by_query", longest):
        equal(trio.delete(1, key).status, 200)
    trio.wait_replicated(0)


@case("bad input is refused with two fields, and changes nothing")
def bad_input():
    for key in ("", "k" * 251, "a-b", "a b", "é"):
        equal(trio.put(1, key, "v").status, 404, key)
        missing(trio.get(1, key))
        missing(trio.delete(1, key))
    for form in ({}, {"key": "a"}, {"value": "a"}, {"key": "a", "value": "x" * (2 << 20)},
                 {"key": "a", "value": "b", "causal_payload": "no-token"}):
        equal(trio.ask(2, "PUT", form=form).status, 404, f"{form}"[:80])
    equal(trio.get(2, "a", "no-token").status, 404)
    for form in ({}, {"type": "add"}, {"ip_port": trio.address(4)}, {"type": "add", "ip_port": "x"},
                 {"type": "grow", "ip_port": trio.address(4)}):
        equal(trio.ask(2, "PUT", "view_update", form=form).status, 400, f"{form}")
    equal(trio.update(2, "remove", 4).status, 404)
    for number in ("", "1", "-1", "x"):
        equal(trio.ask(3, "GET", "get_partition_members", partition_id=number).status, 404)
    for method, page in (("POST", ""), ("PATCH", ""), ("GET", "view_update"), ("GET", "nothing"),
                         ("PUT", "get_number_of_keys"), ("DELETE", "get_partition_id")):
        expect(trio.ask(1, method, page).status in (404, 405), f"{method} {page}")
    equal([trio.count(node) for node in (1, 2, 3)], [0] * 3)


def put_body(here, body, content_type, query=""):
    connection = http.client.HTTPConnection(host_of(1), here.port, timeout=20)
    with contextlib.closing(connection):
        connection.request("PUT", "/kvs" + query, body, {"Content-Type": content_type})
        response = connection.getresponse()
        return Answer(response.status,
                      api.hold("PUT", "/kvs", response.status, response.headers, response.read()))


@case("forms are read as Flask reads them, and what is not text is an error")
def forms():
    plain, multipart = "application/x-www-form-urlencoded", "multipart/form-data; boundary=b"
    part = '--b\r\nContent-Disposition: form-data; name="value"\r\n\r\nsee /p?a=1&value=9&b\r\n'
    with Nodes(1) as here:
        port = free_base_port(1)
        here.start(1, (1,), QUORATE_PROFILE="partitioned", QUORATE_LISTEN=f"127.0.0.1:{port}",
                   QUORATE_HTTP=f"127.0.0.1:{port + 1}")
        wait_until(lambda: here.put(1, "f", "").status < 300, SETTLE_S, "a write")
        for request, value in ((("key=f&value=100%", plain), "100%"),
                               ((part + "--b--", multipart, "?key=f"), "see /p?a=1&value=9&b")):
            wait_until(lambda r=request: put_body(here, *r).status == 200, SETTLE_S, value)
            equal(value_of(here.get(1, "f")), value)
        for request, reason in ((("key=f&value=1&causal_payload=%zz", plain), "causal_payload"),
                                ((part, multipart, "?key=f"), "no closing boundary"),
                                (('{"key": "f", "value": "1"}', "application/json"), "is JSON"),
                                (("key=f&value=" + "x" * (2 << 20), plain), "1.5 MiB")):
            answer = put_body(here, *request)
            equal(answer.status, 404)
            contains(answer.body["error"], reason)
        page = "/v1/cluster/keyspaces/partitioned"
        equal(http_get(port + 1, page, "PATCH", JSON_TYPE, '{"number": 1}')[0], 200)
        with Resp(port) as other:
            other.ok("SELECT", 1)
            other.ok("SET", "binary", b"a\xff")
            other.ok("SADD", "set", "a")
        equal([here.get(1, key).status for key in ("binary", "set")], [409, 409])


def timed(function, *arguments):
    began = time.monotonic()
    answer = function(*arguments)
    return answer, time.monotonic() - began


@case("a replica that hangs, and one that is killed: keys are answered; back, it has all")
def killed_replica():
    payload = trio.put(3, "kept", "before").body["causal_payload"]
    trio.wait_replicated(1)
    for number, harm in ((3, signal.SIGSTOP), (2, signal.SIGKILL)):
        trio.processes[number].send_signal(harm)
        took_s = []
        for turn in range(12):
            made, put_s = timed(trio.put, 1, f"during{number}_{turn}", turn)
            equal(made.status, 201)
            _, get_s = timed(lambda: missing(trio.get(1, "nobody")))
            read, read_s = timed(trio.get, 1, "kept", payload)
            equal(value_of(read), "before")
            took_s += [put_s, get_s, read_s]
        record_limit("median seconds of an answer", sorted(took_s)[len(took_s) // 2], ANSWER_S)
        if harm == signal.SIGSTOP:
            trio.processes[number].send_signal(signal.SIGCONT)
    equal(trio.delete(1, "kept").status, 200)
    trio.start(2, (1, 2, 3))
    wait_until(lambda: trio.answers(2), SETTLE_S, "node 2 is back")
    wait_until(lambda: trio.get(2, "kept").status == 404, SETTLE_S, "the delete arrives")
    trio.wait_replicated(24)
    missing(trio.get(2, "kept"))


@case("a node without VIEW is idle until it is added")
def idle():
    with Nodes(2) as here:
        here.form(1)
        here.start(2)
        wait_until(lambda: listens(here, 2), SETTLE_S, "node 2 listens")
        equal(all_answers(here, 2),
              [Answer(404, {"msg": "error", "error": "node is not in the view"})] * 8)
        equal(here.update(1, "add", 2),
              Answer(200, {"msg": "success", "partition_id": 0, "number_of_partitions": 1}))
        equal(here.put(2, "a", "b").status, 201)
        again = here.ask(1, "PUT", "view_update", type="add", ip_port=here.address(2))
        equal(again.body["partition_id"], 0, "a request whose fields are in the query")
        equal(here.update(2, "remove", 1).status, 200)
        equal(value_of(here.get(2, "a")), "b")
        equal(here.update(2, "remove", 2).status, 409)


@case("from one node to seven and back: no key is missing after any view change")
def view_changes():
    with Nodes(2) as here:
        keys = {f"key{number}": str(number) for number in range(60)}
        here.form(1)
        for node in range(2, NODES + 1):
            here.start(node)
        payload = ""
        for key, value in keys.items():
            payload = here.put(1, key, value, payload).body["causal_payload"]
        there = [1]
        for node in range(2, NODES + 1):
            wait_until(lambda n=node: listens(here, n), SETTLE_S, f"node {node} listens")
            answer = here.update(there[-1], "add", node)
            equal(answer.status, 200, f"add {node}: {answer.body}")
            there.append(node)
            partitions = here.check(there, keys)
            expect(node in partitions[answer.body["partition_id"]], f"{answer.body} {partitions}")
            equal(answer.body["number_of_partitions"], len(partitions))
            if len(partitions) == 4:
                expect(all(here.count(nodes[0]) for nodes in partitions.values()), "spread")
        equal({key: value_of(here.get(random.choice(there), key, payload)) for key in keys}, keys)
        # One of a full partition goes: seven in twos were four partitions, and are three then.
        for node in (1, 7, 4, 2, 6, 3):
            there.remove(node)
            answer = here.update(random.choice(there), "remove", node)
            equal(answer.status, 200, f"remove {node}: {answer.body}")
            equal(answer.body["number_of_partitions"], len(here.check(there, keys)))
        equal({key: value_of(here.get(5, key, payload)) for key in keys}, keys)


@case("a dead node can be removed: its partner has everything; a removed live one can come again")
def dead_node():
    with Nodes(2) as here:
        keys = {f"key{number}": str(number) for number in range(40)}
        here.form(1, 2, 3, 4, 5)
        for key, value in keys.items():
            here.put(1, key, value)
        here.wait_replicated(len(keys))
        here.check([1, 2, 3, 4, 5], keys)
        here.processes[3].kill()
        answer = here.update(1, "remove", 3)
        equal(answer, Answer(200, {"msg": "success", "number_of_partitions": 2}))
        here.check([1, 2, 4, 5], keys)
        equal(here.update(1, "remove", 2).status, 200)
        wait_until(lambda: listens(here, 2) == 404, SETTLE_S, "node 2 is idle")
        equal(here.update(4, "add", 2).status, 200)
        here.check([1, 2, 4, 5], keys)
        equal({key: value_of(here.get(2, key)) for key in keys}, keys)


@case("a dead node that was alone in its partition can be removed: its keys stay")
def lone_dead_node():
    with Nodes(2) as here:
        here.form(1, 2, 3)
        payload, keys = "", [f"key{number}" for number in range(40)]
        for key in keys:
            payload = here.put(1, key, key, payload).body["causal_payload"]
        time.sleep(1)  # No answer shows when the guest has the last write.
        here.processes[3].kill()
        equal(here.update(1, "remove", 3),
              Answer(200, {"msg": "success", "number_of_partitions": 1}))
        here.check([1, 2], keys)
        equal([value_of(here.get(2, key, payload)) for key in keys], keys)
        equal(here.put(2, "new", "value", payload).status, 201)


@case("of two nodes either can be removed when it is dead: the other one has everything")
def one_of_two():
    for dead, left in ((1, 2), (2, 1)):  # One of them votes on the cluster map.
        with Nodes(2) as here:
            here.form(1, 2)
            keys = {f"key{number}": str(number) for number in range(20)}
            payload = ""
            for key, value in keys.items():
                payload = here.put(dead, key, value, payload).body["causal_payload"]
            here.wait_replicated(len(keys))
            here.processes[dead].kill()
            equal(here.update(left, "remove", dead),
                  Answer(200, {"msg": "success", "number_of_partitions": 1}))
            here.check([left], keys)
            equal({key: value_of(here.get(left, key, payload)) for key in keys}, keys)
            payload = here.put(left, "new", "value", payload).body["causal_payload"]
            here.start(dead, (1, 2))  # With all that it had.
            wait_until(lambda h=here, d=dead: listens(h, d) == 404, SETTLE_S, "it is idle")
            equal(here.update(left, "add", dead).status, 200)
            equal(value_of(here.get(dead, "new", payload)), "value")
            here.check([1, 2], [*keys, "new"])


@case("a removed node is idle whatever VIEW it is started with, and can be added again")
def removed_with_view():
    with Nodes(2) as here:
        here.form(1, 2, 3)
        here.processes[3].kill()
        equal(here.update(1, "remove", 3).status, 200)
        for _ in range(2):  # First with its old data, then without.
            here.start(3, (1, 2, 3))
            wait_until(lambda: listens(here, 3) == 404, SETTLE_S, "node 3 is idle")
            time.sleep(2)
            equal(listens(here, 3), 404)
            here.processes[3].kill()
        here.start(3, (1, 2, 3))
        wait_until(lambda: listens(here, 3) == 404, SETTLE_S, "node 3 is idle")
        equal(here.update(2, "add", 3).status, 200)
        here.check([1, 2, 3], [])


@case("a partition that is cut off is an error, and the others go on; back, it has its values")
def lost_partition():
    with Nodes(1) as here:
        here.form(1, 2, 3)
        keys = [f"key{number}" for number in range(20)]
        owner = {key: here.put(1, key, key).body["partition_id"] for key in keys}
        partitions = here.partitions(1)
        lost = next(number for number in partitions if partitions[number] == [3])
        gone = next(key for key in keys if owner[key] == lost)
        here.processes[3].send_signal(signal.SIGSTOP)
        for key in keys:
            equal(here.get(1, key).status, 503 if owner[key] == lost else 200, key)
        record_limit("seconds until the error", timed(here.get, 1, gone)[1], ANSWER_S)
        equal((here.put(1, gone, "x").status, here.delete(2, gone).status), (503, 503))
        here.processes[3].send_signal(signal.SIGCONT)
        wait_until(lambda: all(here.get(1, key).status == 200 for key in keys), SETTLE_S, "all")
        equal([value_of(here.get(2, key)) for key in keys], keys)


@case("without a quorum for it the view stays, and one says so")
def no_quorum():
    trio.processes[2].kill()
    trio.processes[3].kill()
    no_quorum = Answer(503, {"msg": "error", "error": "no quorum for view changes"})
    # At first the node may take the silence of the others for a pause.
    wait_until(lambda: trio.update(1, "remove", 3) == no_quorum, SETTLE_S, "a refusal")
    record_limit("seconds until the refusal", timed(trio.update, 1, "remove", 3)[1], VIEW_ANSWER_S)
    equal(trio.put(1, "alone", "yes").status, 201)


@case("nodes that start after the founding take their seats, also both of one partition")
def late_nodes():
    with Nodes(2) as here:
        view = range(1, 7)
        for node in view:
            here.start(node, view)
            if node == 4:
                wait_until(lambda: here.answers(1), SETTLE_S, "four nodes found the cluster")
            elif node > 4:
                wait_until(lambda n=node: here.answers(n), SETTLE_S, f"the late node {node}")
        equal(sorted(here.partitions(6).values()), [[1, 2], [3, 4], [5, 6]])
        written = [wait_until(lambda k=key: (answer := here.put(1, f"k{k}", "v")).status < 300
                              and answer, SETTLE_S, f"k{key} is written") for key in range(12)]
        equal({answer.body["partition_id"] for answer in written}, {0, 1, 2})
        for key, answer in enumerate(written):
            equal(value_of(here.get(6, f"k{key}", answer.body["causal_payload"])), "v")


@case("when view_update answers, every node has the new view")
def view_is_known():
    with Nodes(1) as here:
        here.form(1, 2, 3)
        for node in (4, 5, 6):
            here.start(node)
            wait_until(lambda n=node: here.ask(n, "GET", "get_partition_id").status == 404,
                       SETTLE_S, "the idle node answers")
            added = here.update(1, "add", node)
            equal(added.status, 200, f"{added.body}")
            equal(here.ask(node, "GET", "get_partition_id").body.get("partition_id"),
                  added.body["partition_id"], "at the new node")
            for other in range(1, node):
                ids = here.ask(other, "GET", "get_all_partition_ids").body["partition_id_list"]
                equal(len(ids), node, f"partitions at node {other}")


@case("what is wrong with the environment is said at the start")
def bad_environment():
    good = {"K": "2", "VIEW": "127.0.0.2:8080", "ip_port": "127.0.0.2:8080"}
    command = [QUORATE, "serve", "--profile", "partitioned", "--check-config"]
    equal(run(command, env=good)[0], 0)
    for change, part in (({"K": "0"}, "K"), ({"K": ""}, "K"), ({"K": "8"}, "K"),
                         ({"ip_port": ""}, "ip_port"), ({"ip_port": "8080"}, "ip_port"),
                         ({"VIEW": "a,b"}, "VIEW"), ({"VIEW": "127.0.0.3:8080"}, "cluster")):
        code, _, err = run(command, env={**good, **change})
        expect(code == 2 and part in err, f"{change}: {code} {err}")


@case("every answer of the OpenAPI file was seen")
def everything_seen():
    equal(sorted(api.documented() - api.seen), [])


limits_case("keys and views are answered in time while nodes are down")

if __name__ == "__main__":
    main()
