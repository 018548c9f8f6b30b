#!/usr/bin/python3
# takes: 35 s
"""The dialect replicas against real nodes, from its contract (docs/reference/dialects.md).

Every answer that a case gets is held against docs/reference/openapi/replicas.json, and in the end
every answer of that file must have been seen.
"""
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import signal
import sys
import pathlib

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from harness import (QUORATE, READY_LIMIT_S, case, contains, equal, expect, free_base_port,
                     http_get, main, need, new_directory, run, wait_until)
from replicas_manager import GONE_S, NODE_PORTS_AWAY, TOKEN, Manager, api, is_running

# Needs a node that does not come up within 30 s.
NOT_PROVOKED = {("/recover/{node}", "post", "503")}

manager = Manager()


@case("one command starts three nodes, and the session of the documents works")
def session():
    need("curl")
    manager.start()
    equal(manager.alive(), [0, 1, 2])
    equal(manager.process.stderr().count("warning"), 1, "warnings")
    page = (ROOT / "docs/reference/dialects.md").read_text()
    section = re.search(r"^## replicas\n(.*?)(?=^## |\Z)", page, re.M | re.S).group(1)
    steps = re.findall(r"^\$ (curl .*)\n((?:(?!\$ |```).*\n)*)", section, re.M)
    expect(len(steps) >= 5, "the page has a session")
    auth = f"AUTH='Authorization: Bearer {TOKEN}'; "
    for command, wanted in steps:
        code, out, err = run(["bash", "-c", auth + command.replace(":5000", f":{manager.port}")])
        wanted = re.sub(r"500(\d)", lambda found: str(manager.port + int(found[1])), wanted)
        equal((code, out.strip()), (0, wanted.strip()), f"{command}: {err}")


@case("without the token every request is 403, and nothing is done")
def unauthorised():
    equal(manager.write("secret", 1), 200)
    wanted = 403, {"error": "Unauthorized", "message": "Invalid API token"}
    for headers in ({}, {"Authorization": "Bearer wrong"}, {"Authorization": TOKEN},
                    {"Authorization": f"Bearer {TOKEN}x"}, {"Authorization": f"Basic {TOKEN}"},
                    {"Authorization": "Bearer "}, {"X-Token": TOKEN}):
        for method, path, body in (
                ("POST", "/write", {"key": "new", "value": 1}), ("GET", "/read/secret", None),
                ("DELETE", "/delete/secret", None), ("POST", "/fail/0", None),
                ("POST", "/recover/0", None), ("GET", "/nodes", None),
                ("POST", "/set_replication_strategy", {"strategy": "consistent"}),
                ("GET", "/nodes_for_key/secret", None), ("GET", "/other", None)):
            equal(manager.ask(method, path, body, headers), wanted, f"{path} with {headers}")
    equal((manager.read("secret"), manager.read("new"), manager.alive()), (1, 404, [0, 1, 2]))


@case("a key is written once, read as it was written, and deleted once")
def rows():
    body = {"key": "k1", "value": "v1", "strategy": "full", "replication_factor": 3}
    equal(manager.ask("POST", "/write", body),
          (200, {"status": "success", "message": "Key k1 written successfully"}))
    exists = 409, {"error": "Key already exists", "message": "The key k1 already exists"}
    equal(manager.ask("POST", "/write", {"key": "k1", "value": "v2"}), exists)
    equal(manager.ask("GET", "/read/k1"),
          (200, {"key": "k1", "value": "v1", "message": "Read from replica 0",
                 "status": "success"}))
    equal(manager.ask("DELETE", "/delete/k1"),
          (200, {"status": "success", "message": "Key k1 deleted successfully"}))
    equal(manager.ask("DELETE", "/delete/k1"),
          (404, {"error": "Key not found", "message": "Key does not exist"}))
    equal(manager.ask("GET", "/read/k1"),
          (404, {"error": "Key not found", "message": "All replicas failed or key not found"}))
    equal((manager.write("k1", "again"), manager.read("k1")), (200, "again"))
    values = ["", 0, -1.5, True, False, [], {"a": [None, {"b": "é\0\n\""}]}, "x" * 100000]
    for number, value in enumerate(values):
        equal(manager.write(f"typed{number}", value), 200)
        equal(manager.read(f"typed{number}"), value)
    equal((manager.write("a/b c?é", 1), manager.read("a/b%20c%3F%C3%A9")), (200, 1))


@case("an update replaces an existing value, and creates no key")
def update():
    body = {"key": "changing", "value": {"n": 2}}
    equal(manager.ask("PUT", "/update", body),
          (404, {"error": "Key not found", "message": "Key does not exist"}))
    equal(manager.write("changing", 1), 200)
    equal([manager.status("PUT", "/update", body, {}),
           manager.status("PUT", "/update", {"key": "changing"}),
           manager.status("PUT", "/update", body | {"value": "x" * (2 << 20)}),
           manager.read("changing")], [403, 400, 413, 1])
    equal(manager.ask("PUT", "/update", body),
          (200, {"status": "success", "message": "Key changing updated successfully"}))
    equal((manager.write("changing", 3), manager.read("changing")), (409, {"n": 2}))


@case("bad input is refused in the words of old, and changes nothing")
def bad_input():
    required = 400, {"error": "Invalid input", "message": "Key and value are required"}
    for body in (None, "", "[]", "7", "{}", {"key": "bad"}, {"value": 1}, {"key": "", "value": 1},
                 {"key": None, "value": 1}, {"key": "bad", "value": None}):
        equal(manager.ask("POST", "/write", body), required, f"{body}")
    for body in (None, "[]", "{}", {"replication_factor": 2}, {"strategy": None}):
        equal(manager.ask("POST", "/set_replication_strategy", body),
              (400, {"error": "Invalid input", "message": "Replication strategy is required"}),
              f"{body}")
    for body in ({"strategy": "some"}, {"strategy": 5}, {"strategy": "Full"},
                 *({"strategy": "consistent", "replication_factor": factor}
                   for factor in (0, -1, 4, 99, "2", 1.5, [2]))):
        equal(manager.status("POST", "/set_replication_strategy", body), 400, f"{body}")
    for path in ("/fail/x", "/fail/", "/fail/-1", "/fail/1.0", "/fail/3", "/fail/99999999999",
                 "/recover/x", "/recover/3", "/recover/0x"):
        equal(manager.status("POST", path), 404, path)
    for method, path in (("GET", "/write"), ("POST", "/read/k1"), ("GET", "/delete/k1"),
                         ("GET", "/fail/0"), ("POST", "/nodes"), ("PUT", "/write")):
        equal(manager.status(method, path), 405, path)
    for path in ("/", "/nope", "/read/", "/nodes/", "/write/", "/v1/replicas/k1", "/status"):
        equal(manager.status("GET", path), 404, path)
    equal(manager.write("bad", "x" * (2 << 20)), 413)
    equal(manager.write("k" * 20000, 1), 413)
    equal((manager.read("bad"), manager.read("k1"), manager.alive()), (404, "again", [0, 1, 2]))
    equal(manager.status("GET", "/nodes_for_key/k1"), 400, "the strategy is still full")


@case("a value comes back as its original bytes, and a number is a key")
def original_bytes():
    headers = {"Authorization": f"Bearer {TOKEN}"}
    texts = ["19.99", "1.10", "1e-400", "18446744073709551615", '{"b": 1, "a\\u0000": [0.1 ]}',
             '"\\u00e9"', "[" + ",".join(["19.99"] * 250000) + "]"]
    for number, text in enumerate(texts):
        equal(manager.status("POST", "/write", f'{{"key": {number}, "value": {text}}}'), 200)
        status, _, body = http_get(manager.port, f"/read/{number}", "GET", headers)
        equal(status, 200)
        expect(f'"key":"{number}","value":{text},"message"' in body.decode(), f"{body[:200]}")
        equal(manager.status("DELETE", f"/delete/{number}"), 200)


@case("a refusal names the syntax error or the limit")
def reasons():
    deep = "[" * 3000 + "]" * 3000
    for path, body, status, reason in (
            ("/write", "{", 400, "The body is not JSON: "),
            ("/set_replication_strategy", '{"strategy" 1}', 400, "expected ':' at byte 12"),
            ("/write", {"key": True, "value": 1}, 400, "string or a number"),
            ("/write", f'{{"key": "bad", "value": {deep}}}', 413, "2048"),
            ("/write", {"key": "bad", "value": "x" * (2 << 20)}, 413,
             "The value exceeds the limit of 2097152 bytes"),
            ("/write", {"key": "k" * 20000, "value": 1}, 413,
             "The key exceeds the limit of 16384 bytes")):
        got, answer = manager.ask("POST", path, body)
        equal(got, status, reason)
        contains(answer["message"], reason)


@case("a value of another interface comes back whole, or as an error")
def foreign_values():
    node_http = manager.port + NODE_PORTS_AWAY + 1
    text = "Grüße aus 東京\n" * 500
    for key, value in (("text", text.encode()), ("bytes", b"\xff\xfe")):
        wait_until(lambda: http_get(node_http, f"/v1/replicas/{key}?level=all", "PUT", None,
                                    value)[0] == 200, READY_LIMIT_S, "a native write")
    equal(manager.read("text"), text)
    status, answer = manager.ask("GET", "/read/bytes")
    equal((status, answer["error"]), (409, "Value is not text"))
    equal((manager.write("bytes", 1), manager.status("DELETE", "/delete/bytes")), (409, 200))


@case("of many who write one key at once, one is told that it did")
def one_writer():
    with concurrent.futures.ThreadPoolExecutor(24) as pool:
        replies = list(pool.map(lambda body: manager.ask("POST", "/write", body),
                                ({"key": f"race{i % 4}", "value": i} for i in range(48))))
    answers = [status for status, _ in replies]
    equal(sorted(answers), [200] * 4 + [409] * 44,
          f"unexpected: {[body for status, body in replies if status not in (200, 409)]}")
    for key in range(4):
        equal(answers[manager.read(f"race{key}")], 200, "the value is the winner's")


def read_at_once(keys):
    """The answers to requests that the manager finds in one turn, as it is paused meanwhile."""
    with contextlib.ExitStack() as stack:
        def get(connection, path):
            connection.request("GET", path, headers={"Authorization": f"Bearer {TOKEN}"})

        connections = [stack.enter_context(contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", manager.port, timeout=READY_LIMIT_S)))
            for _ in keys]
        for connection in connections:
            get(connection, "/read/none")
            connection.getresponse().read()
        os.kill(manager.process.pid, signal.SIGSTOP)
        try:
            for connection, key in zip(connections, keys):
                get(connection, f"/read/{key}")
        finally:
            os.kill(manager.process.pid, signal.SIGCONT)
        return [json.load(connection.getresponse()) for connection in connections]


@case("of many who read at once, each gets its own key from that key's first replica")
def many_readers():
    manager.write_all("many", 50)
    keys = [f"many{i}" for i in range(100)]
    for strategy, factor in (("consistent", 2), ("full", 3)):
        manager.use(strategy, factor)
        answers = read_at_once(keys)
        equal([answer.get("value", answer.get("error")) for answer in answers],
              list(range(50)) + ["Key not found"] * 50)

        def are_read_from_first():
            firsts = [0 if strategy == "full" else manager.holders(key)[0] for key in keys[:50]]
            return ([answer["message"] for answer in read_at_once(keys[:50])] ==
                    [f"Read from replica {node}" for node in firsts])
        wait_until(are_read_from_first, READY_LIMIT_S, "the first replicas answer")


@case("strategies change at run time, both ways, and keys stay readable meanwhile")
def strategies():
    for i in range(10):
        equal(manager.write(f"s{i}", i), 200)
    equal(manager.ask("GET", "/nodes_for_key/s0"),
          (400, {"error": "Invalid strategy", "message": "Consistent hashing is not enabled"}))
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for strategy, factor in (("consistent", 2), ("consistent", 1), ("full", 3),
                                 ("consistent", 2)):
            change = pool.submit(manager.use, strategy, factor)
            while not change.done():
                manager.all_readable("s", 10)
            change.result()
            manager.all_readable("s", 10)
            if strategy == "consistent":
                # Enough keys for every shard: a node may have only one until they are balanced.
                places = [manager.holders(f"s{i}") for i in range(150)]
                expect(all(len(set(place)) == factor for place in places), f"{places}")
                equal(set(sum(places, [])), {0, 1, 2}, "every node has some")


@case("3 nodes, 2 replicas, 10 keys: with any one node failed all are readable, and afterwards")
def one_failure():
    for i in range(10):
        equal(manager.write(f"one{i}", i), 200)
    for node in range(3):
        manager.fail(node)
        equal(manager.alive(), [other for other in range(3) if other != node])
        manager.all_readable("one", 10)
        equal(manager.write(f"while{node}", node), 200)
        equal(manager.read(f"while{node}"), node)
        manager.recover(node)
        equal(manager.alive(), [0, 1, 2])
        manager.all_readable("one", 10)
    manager.all_readable("while", 3)


@case("a recovered node has what was written and deleted while it was away")
def catches_up():
    manager.use("full", 3)
    manager.fail(0)
    for i in range(10):
        equal(manager.write(f"away{i}", i), 200)
    equal(manager.status("DELETE", "/delete/one9"), 200)
    manager.recover(0)
    manager.fail(1, 2)
    equal(manager.ask("GET", "/read/away0")[1]["message"], "Read from replica 0")
    manager.all_readable("away", 10)
    manager.all_readable("one", 9)
    equal(manager.read("one9"), 404)
    equal(manager.status("POST", "/set_replication_strategy", {"strategy": "consistent"}), 503)
    equal(manager.write("last", "alive"), 200)
    manager.recover(1, 2)
    equal(manager.read("last"), "alive")


@case("with all nodes failed a write is 503, and the first one to recover still has the keys")
def total_failure():
    manager.use("consistent", 3)
    manager.fail(0, 1, 2)
    equal(manager.alive(), [])
    equal(manager.read("away0"), 404)
    equal(manager.write("lost", 1), 503)
    equal(manager.status("PUT", "/update", {"key": "away0", "value": 1}), 503)
    equal(manager.status("DELETE", "/delete/away0"), 503)
    equal(manager.status("GET", "/nodes_for_key/away0"), 503)
    manager.recover(1)
    equal(manager.alive(), [1])
    manager.all_readable("away", 10)
    equal(manager.write("alone", 1), 200)
    manager.recover(0, 2)
    manager.all_readable("away", 10)
    equal((manager.read("alone"), manager.read("lost")), (1, 404))


@case("a key whose newest write is on a dead node gets 503, and other keys are served")
def stale_nodes():
    manager.use("full", 3)
    equal([manager.write("gone", 0), manager.write("moved", "old")], [200, 200])
    manager.fail(1, 2)
    equal([manager.write("seat", "ann"), manager.status("DELETE", "/delete/gone"),
           manager.status("PUT", "/update", {"key": "moved", "value": "new"})], [200] * 3)
    manager.fail(0)
    manager.recover(1, 2)
    for key in ("seat", "gone", "moved"):
        for method, path, body in (("GET", f"/read/{key}", None),
                                   ("DELETE", f"/delete/{key}", None),
                                   ("POST", "/write", {"key": key, "value": "bob"}),
                                   ("PUT", "/update", {"key": key, "value": "bob"})):
            status, answer = manager.ask(method, path, body)
            equal(status, 503, f"{method} {key}")
            contains(answer["message"], "newest write")
    manager.all_readable("away", 10)
    equal(manager.write("meanwhile", 1), 200)
    manager.recover(0)
    manager.fail(0, 1)
    equal([manager.read(key) for key in ("seat", "gone", "moved", "meanwhile")],
          ["ann", 404, "new", 1])
    manager.recover(0, 1)
    manager.use("consistent", 3)


@case("a node that dies by itself comes back by itself")
def crash():
    victim = manager.pids()[1]
    os.kill(victim, signal.SIGKILL)
    manager.all_readable("away", 10)
    wait_until(lambda: manager.alive() == [0, 1, 2] and victim not in manager.pids(),
               READY_LIMIT_S, "it runs again")


@case("the shell does what the menu of old did")
def shell():
    need("curl")
    equal(manager.write("kept", 0), 200)
    lines = ["strategy consistent 2", "write menu some words", "3", "menu", "nodes", "fail 0",
             "read menu", "recover all", "8", "delete menu", "read menu", "exit", "delete kept"]
    code, out, err = run([QUORATE, "shell", "--profile", "replicas",
                          f"127.0.0.1:{manager.port}"], stdin="\n".join(lines).encode())
    equal((code, err), (1, ""), out)
    recovered = [f"Node {node} recovered" for node in range(3)]
    said = out.split("\n")
    equal(said[:2], ["Replication strategy set to consistent with factor 2",
                     "Key menu written successfully"])
    equal(said[2], "some words")
    equal(said[4:8], [*(f"node {node}: alive" for node in range(3)), "Node 0 failed"])
    equal(said[8], "some words")
    equal(said[10:], [*recovered, *recovered, "Key menu deleted successfully",
                      "error: All replicas failed or key not found", ""])
    equal(manager.read("kept"), 0, "nothing is done after exit")
    code, out, _ = run([QUORATE, "shell", "--profile", "replicas",
                        f"127.0.0.1:{manager.port}", "--token", "x"], stdin=b"nodes\n")
    equal((code, out), (1, "error: Invalid API token\n"))


@case("the menu updates a key, and demonstrates failure and recovery without leaving a trace")
def demonstration():
    def menu(*lines):
        return run([QUORATE, "shell", "--profile", "replicas", f"127.0.0.1:{manager.port}"], 120,
                   stdin="\n".join(lines).encode())[:2]

    equal(menu("write edited 1", "10", "edited", "two words", "9", "delete edited")[0], 0)
    equal(manager.read("edited"), "two words")
    code, out = menu("demo")
    story = re.search(r"Key (\S+) written.*replica (\d)\n.*node \2: dead.*before the failure\n"
                      r"Read from replica (?!\2).*Node \2 recovered\nupdated during", out, re.S)
    expect(code == 0 and story, out)
    equal((manager.alive(), manager.read(story[1])), ([0, 1, 2], 404))
    code, out = menu("fail 2", "11")
    expect(code == 1 and "all alive" in out, out)
    equal(manager.alive(), [0, 1])
    manager.recover(2)


@case("kill -9 of the whole thing leaves no process, and a restart keeps keys and strategy")
def killed():
    pids = manager.pids()
    equal(len(pids), 3)
    os.kill(manager.process.pid, signal.SIGKILL)
    manager.process.wait()  # It may take its time to let go of the port.
    manager.start()  # At once, while the old nodes are still ending.
    wait_until(lambda: not any(map(is_running, pids)), GONE_S, "the old nodes are gone")
    manager.all_readable("away", 10)
    equal(len(manager.ask("GET", "/nodes_for_key/away0")[1]["nodes"]), 2)
    pids = [manager.process.pid, *manager.pids()]
    equal(manager.process.stop(), 0)
    expect(not any(map(is_running, pids)), "a stop leaves none behind")


@case("5 nodes, 3 replicas, 20 keys: with any two nodes failed all are readable")
def two_failures():
    five = Manager(5, "a token of its own")
    five.start()
    equal(five.ask("GET", "/nodes", headers={"Authorization": f"Bearer {TOKEN}"})[0], 403)
    expect("a token of its own" not in five.process.stderr(), "it is in no log")
    five.use("consistent", 3)
    for i in range(20):
        equal(five.write(f"k{i}", i), 200)
    for pair in ((0, 1), (2, 4)):
        five.fail(*pair)
        five.all_readable("k", 20)
        five.recover(*pair)
        five.all_readable("k", 20)
    equal(five.process.stop(), 0)


@case("the bench measures every scenario, and leaves nothing behind")
def bench():
    directory = new_directory()
    port = free_base_port(3)
    code, out, err = run([QUORATE, "bench", "replicas", "--keys", 20, "--port", port, "--dir",
                          directory], limit_s=120)
    equal((code, err), (0, ""), out)
    rows = [line.split() for line in out.strip().split("\n")[1:]]
    steps = ["write", "read", "fail", "recover"]
    equal([row[:3] for row in rows],
          [[strategy, keys, step] for strategy, keys in (("consistent", "10"), ("full", "5"),
                                                         ("consistent", "20"), ("full", "20"))
           for step in steps])
    expect(all(float(row[5]) > 0 for row in rows), out)
    equal(list(directory.iterdir()), [])


@case("arguments that make no sense are refused with a reason")
def arguments():
    for words, reason in ((["x"], "port"), (["0"], "port"), ([5000, 8], "number of nodes"),
                          ([5000, 3, 1], "no more"), (["--listen", "127.0.0.1:1"], "places")):
        code, _, err = run([QUORATE, "serve", "--profile", "replicas", *words])
        equal(code, 2, f"{words}")
        contains(err, reason)
    # The image of containers has this for its health check.
    code, _, err = run([QUORATE, "serve", "--profile", "replicas", "--check-config"],
                       env={"QUORATE_HTTP": "127.0.0.1:7481"})
    equal(code, 0, err)


@case("every answer of the OpenAPI file was seen")
def everything_seen():
    equal(sorted(api.documented() - api.seen - NOT_PROVOKED), [])


if __name__ == "__main__":
    main()
