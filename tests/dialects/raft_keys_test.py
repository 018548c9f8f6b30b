#!/usr/bin/python3
"""The dialect raft-keys against real nodes, from its contract (docs/reference/dialects.md).

Every answer that a case gets is held against docs/reference/openapi/raft-keys.json, and in the end
every answer of that file must have been seen.
"""
import ast
import concurrent.futures
import json
import os
import pathlib
import re
import signal
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from harness import (QUORATE, Error, Process, Resp, Serve, case, contains, equal, expect, http_get,
                     main, need, resp, run, wait_until)

API = json.loads((ROOT / "docs/reference/openapi/raft-keys.json").read_text())
MEBIBYTE = 1 << 20
SETTLE_S = 20

seen = set()  # (path of the file, method, status)


# --- Answers, held against the file -------------------------------------------------------------


def resolve(part):
    name = part.get("$ref")
    return API["components"]["responses"][name.rsplit("/", 1)[1]] if name else part


def documented():
    return {(path, method, status)
            for path, item in API["paths"].items()
            for method, operation in item.items() if method != "parameters"
            for status, response in operation["responses"].items()
            if "x-rare" not in resolve(response)}


def fits(schema, value):
    if schema["type"] == "array":
        return isinstance(value, list) and all(fits(schema["items"], item) for item in value)
    return isinstance(value, str) and value in schema.get("enum", [value])


def hold_against_file(method, path, status, headers, body):
    """What the file does not know has no body, and says that it is not there."""
    for template, item in API["paths"].items():
        if not re.fullmatch(re.sub(r"{\w+}", "[^/]+", template), path) or method not in item:
            continue
        responses = item[method]["responses"]
        expect(str(status) in responses, f"{method} {path}: {status} is not in the file")
        seen.add((template, method, str(status)))
        content = resolve(responses[str(status)]).get("content")
        if content is None:
            equal((body, headers.get("Content-Type")), (b"", None), f"{status} of {path}")
            return
        kind, = content
        equal(headers["Content-Type"], kind, f"{status} of {path}")
        value = json.loads(body) if kind == "application/json" else body.decode()
        expect(fits(content[kind]["schema"], value), f"{method} {path}: {value!r}")
        return
    equal(status, 405 if method in ("get", "post") else 501, f"{method} {path}")
    equal(body, b"")


def ask(port, path, method="GET", body=None):
    status, headers, answer = http_get(port, path, method=method, body=body)
    hold_against_file(method.lower(), path, status, headers, answer)
    return status, answer


# --- Nodes --------------------------------------------------------------------------------------


class Nodes(Serve):
    """Three nodes as the older system was started; node i also serves Redis clients."""

    def addresses(self, node):
        others = [other for other in self.all_nodes() if other != node]
        return [f"127.0.0.1:{self.peer(number)}" for number in (node, *others)]

    def command(self, node, **changes):
        return [QUORATE, "serve", "--profile", "raft-keys", self.http(node), *self.addresses(node),
                "--data-dir", self.data_directory(node), *self.options]

    def is_ready(self, node):
        return http_get(self.http(node), "/keys/none", limit_s=4)[0] in (200, 404)

    def get(self, node, key):
        status, body = ask(self.http(node), f"/keys/{key}")
        return json.loads(body) if status == 200 else status

    def post(self, node, key, kind, value):
        return ask(self.http(node), f"/keys/{key}", "POST",
                   json.dumps({"type": kind, "value": value}))[0]

    def page(self, node):
        """The status as a dict; nodes in it are their addresses."""
        status, body = ask(self.http(node), "/admin/status")
        equal(status, 200)
        return ast.literal_eval(re.sub(r"TCPNode\(('[^']*')\)", r"\1", body.decode()))

    def lead(self):
        """The number of the leader, once all that run agree on it."""
        def find():
            pages = {node: self.page(node) for node in self.all_nodes()
                     if node in self.processes and self.processes[node].is_running()}
            leaders = {page["leader"] for page in pages.values()}
            of = [node for node, page in pages.items() if page["state"] == 2]
            same = len(leaders) == 1 and len(of) == 1
            return of[0] if same and leaders == {pages[of[0]]["self"]} else None
        return wait_until(find, SETTLE_S, "one leader")

    def position(self):
        """Term and commit index, once they are the same on all nodes."""
        def find():
            pages = [self.page(node) for node in self.all_nodes()]
            positions = {(page["raft_term"], page["commit_idx"]) for page in pages}
            return positions.pop() if len(positions) == 1 else None
        return wait_until(find, SETTLE_S, "one term and commit index")


nodes = Nodes(3)


def in_one_term(check):
    """Calls it, and again when there was an election meanwhile: on a busy machine one may come at
    any time, and adds an entry of its own."""
    for _ in range(10):
        term = nodes.position()[0]
        try:
            check()
        except AssertionError:
            if nodes.position()[0] == term:
                raise
        else:
            return
    raise AssertionError("one election after the other")


def adds(count, action, what=""):
    """The action adds so many entries, on all nodes."""
    def check():
        before = nodes.position()[1]
        action()
        equal(nodes.position()[1] - before, count, what)
    in_one_term(check)


def listens(process):
    """Ports on which a process waits for connections."""
    sockets = {os.readlink(entry.path) for entry in os.scandir(f"/proc/{process.pid}/fd")}
    ports = set()
    for line in pathlib.Path(f"/proc/{process.pid}/net/tcp").read_text().split("\n")[1:]:
        fields = line.split()
        if len(fields) > 9 and fields[3] == "0A" and f"socket:[{fields[9]}]" in sockets:
            ports.add(int(fields[1].split(":")[1], 16))
    return ports


# --- Cases --------------------------------------------------------------------------------------


@case("the three start scripts and curl: the session of the documents")
def session():
    need("curl")
    here = Nodes(3)
    ports = {**{6000 + i: here.peer(i + 1) for i in range(3)},
             **{8080 + i: here.http(i + 1) for i in range(3)}}

    def moved(text):
        return re.sub(r"\b(600[0-2]|808[0-2])\b", lambda found: str(ports[int(found[0])]), text)
    with here:
        for node in here.all_nodes():
            script = here.directory / f"node{node}.sh"
            script.write_text(moved((ROOT / f"examples/raft-keys/node{node}.sh").read_text()))
            here.processes[node] = Process(
                ["bash", script, "--data-dir", here.data_directory(node)], here.directory,
                f"node{node}",
                env={"PATH": f"{os.path.dirname(QUORATE)}:{os.environ['PATH']}"})
        here.wait_ready()
        page = (ROOT / "docs/reference/dialects.md").read_text()
        page = re.search(r"^## raft-keys\n(.*?)(?=^## |\Z)", page, re.M | re.S).group(1)
        steps = re.findall(r"^\$ (curl .*)\n((?:(?!\$ |```).*\n)*)", page, re.M)
        expect(len(steps) >= 5, "the page has a session")
        for command, wanted in steps:
            code, out, err = run(["bash", "-c", moved(command)])
            equal((code, out.strip()), (0, wanted.strip()), f"{command}: {err}")


@case("a node opens its own port and the one for its partners, and warns once")
def ports():
    nodes.start_all()
    for node in nodes.all_nodes():
        process = nodes.processes[node]
        equal(listens(process), {nodes.http(node), nodes.peer(node)})
        equal(process.stderr().count("warning"), 1, "warnings")


@case("any node takes any request, and reads what another one has just acknowledged")
def any_node():
    equal(nodes.get(1, "pets"), 404)
    equal(nodes.post(1, "pets", "PUT", ["cat", "dog"]), 204)
    equal(nodes.get(2, "pets"), ["cat", "dog"])
    for number in range(9):
        equal(nodes.post(number % 3 + 1, "pets", "APPEND", str(number)), 204)
        equal(nodes.get((number + 1) % 3 + 1, "pets")[-1], str(number))
    equal(nodes.post(3, "pets", "PUT", ["fish"]), 204)
    equal(nodes.get(1, "pets"), ["fish"])
    equal(nodes.post(2, "fresh", "APPEND", "first"), 204)
    equal(nodes.get(3, "fresh"), ["first"])


@case("a list may be empty, and strings are any text")
def texts():
    equal(nodes.post(1, "none-yet", "PUT", []), 204)
    equal(nodes.get(2, "none-yet"), [])
    strings = ["", "\0", "\"\\\n", "é 漢 \U0001f408", " ", "x" * 5000]
    for text in strings:
        equal(nodes.post(3, "none-yet", "APPEND", text), 204)
    equal(nodes.get(1, "none-yet"), strings)
    equal(nodes.post(1, "none-yet", "PUT", []), 204)
    equal(nodes.get(2, "none-yet"), [])
    equal(nodes.post(2, "a%20b%00%C3%A9", "PUT", ["k"]), 204)
    equal(nodes.get(1, "a%20b%00%c3%a9"), ["k"])


@case("a PUT or APPEND adds exactly 1 to the commit index of all nodes, a GET nothing")
def counts():
    adds(0, lambda: [nodes.get(node, key) for node in nodes.all_nodes()
                     for key in ("pets", "nobody")], "GETs")
    writes = [("PUT", [str(number) for number in range(500)]), ("APPEND", "a"), ("PUT", []),
              ("APPEND", "b"), ("PUT", ["c"]), ("PUT", [])]
    for number, (kind, value) in enumerate(writes):
        adds(1, lambda node=number % 3 + 1, kind=kind, value=value:
             equal(nodes.post(node, "counted", kind, value), 204), f"{kind} {value!r:.20}")


@case("appends through all nodes at once: each is there once, and adds 1")
def at_once():
    wanted = [str(number) for number in range(60)]

    def action():
        equal(nodes.post(1, "many", "PUT", []), 204)
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            answers = list(pool.map(
                lambda text: nodes.post(int(text) % 3 + 1, "many", "APPEND", text), wanted))
        equal(answers, [204] * len(wanted))
        equal(sorted(nodes.get(2, "many"), key=int), wanted)
    adds(1 + len(wanted), action)


BAD = (("", "request is"), ("{", "request is"), ("[]", "request is"), ("7", "request is"),
       ('{"type": "PUT"}', "request is"), ('{"value": ["a"]}', "request is"),
       ('{"type": "PUT", "value": ["a"]', "request is"), ("\xff\xfe", "request is"),
       ('{"type": "DELETE", "value": ["a"]}', "request type is"),
       ('{"type": ["PUT"], "value": ["a"]}', "request type is"),
       ('{"type": "PUT", "value": "a"}', "request value is"),
       ('{"type": "PUT", "value": ["a", 1]}', "request value is"),
       ('{"type": "PUT", "value": [null]}', "request value is"),
       ('{"type": "APPEND", "value": ["a"]}', "request value is"),
       ('{"type": "APPEND", "value": 5}', "request value is"))


@case("bad input is 400 in the words of old, and changes nothing")
def bad_input():
    def action():
        for text, wanted in BAD:
            status, body = ask(nodes.http(2), "/keys/pets", "POST", text.encode("latin-1"))
            equal(status, 400, text)
            contains(body, f"The {wanted} not", text)
        status, _, _ = http_get(nodes.http(1), "/keys/" + "k" * 9000, method="POST",
                                body='{"type": "PUT", "value": []}')
        equal(status, 431, "a key that is longer than a head may be")
        equal(nodes.get(1, "pets"), ["fish"])
    adds(0, action)
    long_key = "k" * 7000
    equal(nodes.post(1, long_key, "PUT", ["long"]), 204)
    equal(nodes.get(2, long_key), ["long"])


@case("nothing but the documented paths and methods answers")
def nothing_else():
    body = '{"type": "PUT", "value": ["x"]}'

    def action():
        for path in ("/", "/keys", "/keys/", "/keys/a/b", "/admin", "/admin/status",
                     "/admin/status/x", "/status", "/livez", "/v1/default/pets", "/v1/cluster",
                     "/KEYS/pets"):
            for method in ("GET", "POST", "PUT", "DELETE", "PATCH", "HEAD", "OPTIONS", "TRACE"):
                ask(nodes.http(1), path, method, body if method != "TRACE" else None)
        for method in ("PUT", "DELETE", "PATCH", "HEAD", "OPTIONS"):
            ask(nodes.http(1), "/keys/pets", method, body)
        equal(http_get(nodes.http(1), "/keys/pets", method="BREW")[0], 501)
    adds(0, action)


PAGE = ("version revision self state leader has_quorum partner_nodes_count partner* "
        "readonly_nodes_count log_len last_applied commit_idx raft_term next_node_idx_count next* "
        "match_idx_count match* leader_commit_idx uptime self_code_version enabled_code_version")


@case("the status page has the members of old in their order, and tells the truth")
def status_page():
    in_one_term(look_at_pages)


def look_at_pages():
    leader = nodes.lead()
    commit = nodes.position()[1]
    for node in nodes.all_nodes():
        page = nodes.page(node)
        me, *partners = nodes.addresses(node)
        leads = node == leader
        lists = {"partner*": [f"partner_node_status_server_{at}" for at in sorted(partners)],
                 "next*": [f"next_node_idx_server_{at}" for at in sorted(partners) if leads],
                 "match*": [f"match_idx_server_{at}" for at in sorted(partners) if leads]}
        wanted = [name for word in PAGE.split() for name in lists.get(word, [word])]
        equal(list(page), wanted, f"members of node {node}")
        equal((page["self"], page["state"]), (me, 2 if leads else 0))
        equal(page["leader"], nodes.addresses(leader)[0])
        equal((page["has_quorum"], page["partner_nodes_count"]), (True, 2))
        equal([page[name] for name in lists["partner*"]], [2, 2])
        equal((page["commit_idx"], page["last_applied"]), (commit, commit))
        equal([page[name] for name in lists["match*"]], [commit] * (2 * leads))
        equal([page[name] for name in lists["next*"]], [commit + 1] * (2 * leads))


@case("two of three nodes are enough to begin; the third one gets all they have")
def early():
    with Nodes(3) as here:
        here.start(1)
        here.start(3)
        here.wait_ready([1, 3])
        equal(here.post(3, "early", "PUT", ["bird"]), 204)
        here.start(2)
        here.wait_ready()
        equal(here.get(2, "early"), ["bird"])

        def whole():
            pages = [here.page(node) for node in here.all_nodes()]
            return all(page["has_quorum"] and page["partner_nodes_count"] == 2 and
                       [page[name] for name in page if "partner_node_status" in name] == [2, 2]
                       for page in pages)
        wait_until(whole, SETTLE_S, "three nodes that see each other")
        leader = here.lead()
        here.processes[leader].kill()
        wait_until(lambda: here.get(leader % 3 + 1, "early") == ["bird"],
                   SETTLE_S, "two nodes go on without the third")


def restart(node):
    nodes.start(node)
    nodes.wait_ready([node])


@case("followers that have been idle show each other as connected")
def idle_partners():
    with Nodes(3, options=["--prefer-leader-ms", "100"]) as here:  # One node leads all groups.
        here.start_all()
        time.sleep(8)  # Idleness is the condition: any status request would end it.
        for page in [here.page(node) for node in here.all_nodes()]:
            equal([page[name] for name in page if "partner_node_status" in name], [2, 2])


@case("kill -9 of the leader: another one in a later term; back, it follows with all data")
def leader_dies():
    old = nodes.lead()
    term = nodes.page(old)["raft_term"]
    nodes.processes[old].kill()
    other = old % 3 + 1
    wait_until(lambda: nodes.post(other, "during", "PUT", ["written"]) == 204, SETTLE_S, "a write")
    new = nodes.lead()
    expect(new != old and nodes.page(new)["raft_term"] > term, "a new leader in a new term")
    equal(nodes.page(new)[f"partner_node_status_server_{nodes.addresses(old)[0]}"], 0)
    restart(old)
    in_one_term(lambda: equal(nodes.page(old)["state"], 0, "its role"))
    equal((nodes.get(old, "during"), nodes.get(old, "pets")), (["written"], ["fish"]))


@case("with two of three down nothing is read, written or committed; then all goes on")
def two_down():
    survivor = nodes.lead()
    before = nodes.position()[1]
    dead = [node for node in nodes.all_nodes() if node != survivor]
    for node in dead:
        nodes.processes[node].kill()
    wait_until(lambda: nodes.page(survivor)["has_quorum"] is False, SETTLE_S, "no quorum")
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        answers = [pool.submit(nodes.post, survivor, "pets", "APPEND", "never"),
                   pool.submit(nodes.post, survivor, "pets", "PUT", ["never"]),
                   pool.submit(nodes.get, survivor, "pets")]
        equal([answer.result() for answer in answers], [503] * 3)
    equal(nodes.page(survivor)["commit_idx"], before)
    for node in dead:
        nodes.start(node)
    nodes.wait_ready()
    expect(nodes.page(survivor)["has_quorum"], "a quorum again")
    equal(nodes.get(survivor, "pets"), ["fish"])
    equal(nodes.post(dead[0], "pets", "APPEND", "again"), 204)
    equal(nodes.get(dead[1], "pets"), ["fish", "again"])


@case("kill -9 of all nodes: what was acknowledged is there when they are back")
def all_down():
    equal(nodes.post(1, "last", "APPEND", "word"), 204)
    for process in nodes.processes.values():
        process.send_signal(signal.SIGKILL)
    for process in nodes.processes.values():
        process.wait()
    # From now on with a port for Redis clients, which only a flag opens.
    for node in nodes.all_nodes():
        nodes.options = ["--listen", f"127.0.0.1:{nodes.resp(node)}", "--value-size-max", "2M"]
        nodes.start(node)
    nodes.wait_ready()
    equal((nodes.get(2, "last"), nodes.get(3, "pets")), (["word"], ["fish", "again"]))


@case("Redis clients see the same lists; a string of theirs is 409 until a PUT")
def shared_lists():
    equal(resp(nodes.resp(1), "LRANGE", "pets", 0, -1), [b"fish", b"again"])
    equal(resp(nodes.resp(2), "RPUSH", "pets", "bird", b"\xff"), 4)
    equal(nodes.get(3, "pets"), 409, "an element that is not text")
    equal(resp(nodes.resp(2), "RPOP", "pets"), b"\xff")
    equal(nodes.get(3, "pets"), ["fish", "again", "bird"])
    equal(resp(nodes.resp(2), "SET", "text", "string"), "OK")
    equal((nodes.get(1, "text"), nodes.post(1, "text", "APPEND", "a")), (409, 409))
    equal(nodes.post(1, "text", "PUT", ["a"]), 204)
    equal(resp(nodes.resp(3), "LPOP", "text"), b"a")
    equal(nodes.get(1, "text"), 404)
    expect(isinstance(resp(nodes.resp(1), "GET", "pets"), Error), "a list is no string")


@case("what exceeds a limit is 413, and changes nothing")
def too_large():
    largest = "x" * (2 * MEBIBYTE)

    def action():
        equal(nodes.post(1, "large", "APPEND", largest + "x"), 413)
        equal(nodes.post(1, "large", "PUT", [largest + "x"]), 413)
        equal(nodes.post(1, "large", "PUT", [""] * 65533), 413)
        equal(nodes.post(1, "large", "PUT", [""] * 250000), 413)
        equal(nodes.get(1, "large"), 404)
    adds(0, action)
    # A large one takes its time: 503 on a busy machine, and then it may be repeated.
    wait_until(lambda: nodes.post(1, "large", "PUT", [largest] * 2) == 204, SETTLE_S, "a PUT")
    wait_until(lambda: nodes.get(3, "large") == [largest] * 2, SETTLE_S, "a GET")


@case("a list that has grown past what an answer may be is 413 to readers, and can be replaced")
def too_large_to_read():
    with Nodes(1) as here:
        here.options = ["--listen", f"127.0.0.1:{here.resp(1)}"]
        here.start_all()
        with Resp(here.resp(1), 60) as connection:
            def grow():
                connection.command("RPUSH", "grown", *[b"x" * (2 * MEBIBYTE)] * 3)
                length = connection.command("LLEN", "grown")
                return not isinstance(length, Error) and length > 32  # More than 64 MiB.
            wait_until(grow, 60, "a list that is too large")
        wait_until(lambda: here.get(1, "grown") == 413, SETTLE_S, "413")
        wait_until(lambda: here.post(1, "grown", "PUT", ["small"]) == 204, SETTLE_S, "a PUT")
        equal(here.get(1, "grown"), ["small"])


@case("every answer of the OpenAPI file was seen")
def everything_seen():
    equal(sorted(documented() - seen), [])


if __name__ == "__main__":
    main()
