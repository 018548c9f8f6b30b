#!/usr/bin/python3
# takes: 25 s
"""Follows each page of docs/systems with the console open in Chromium. After every command, the
console must say what that system's own interface says."""
import ast
import contextlib
import functools
import json
import pathlib
import re
import shlex
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from helpers.console_driver import Browser  # noqa: E402
from dev_cluster import FIRST_PORTS, Cluster  # noqa: E402
from harness import (FOUND_AT_ONCE, QUORATE, Skip, case, contains, equal,  # noqa: E402
                     expect, http_get, is_free, main, run, wait_until)
from system_pages import session_of  # noqa: E402

KEYS = {"raft-keys": "pets", "ring": "7"}


@functools.cache
def browser():
    started = Browser()
    started.faults = True
    return started


def ask(port, path, body=None):
    """The JSON of a successful answer, or else None."""
    status, _, text = http_get(port, path, "GET", {"Authorization": "Bearer your_api_token_here"},
                               body)
    return json.loads(text) if status == 200 else None


def health(down, noun="Node", title=None):
    return {"down": [f"{noun} {node}" for node in down],
            "health": title or ("Degraded" if down else "Healthy")}


def held_by(nodes, noun="Node"):
    return {"replicas": ", ".join(map(str, sorted(nodes))),
            "owners": [f"{noun} {node}" for node in sorted(nodes)]}


def raft_keys():
    text = http_get(8082, "/admin/status")[2].decode()
    status = ast.literal_eval(text.replace("TCPNode", ""))
    down = [i + 1 for i in (0, 1) if not status[f"partner_node_status_server_127.0.0.1:1808{i}"]]
    told = health(down, title=None if status["has_quorum"] else "No quorum") | held_by([1, 2, 3])
    value = ask(8082, "/keys/pets")
    return told | ({"value": value} if value else {})


def ring_shell(line, server=0):
    return "".join(run([QUORATE, "shell", "--profile", "ring", f"127.0.0.1:{9000 + server}"],
                       stdin=line.encode())[1:])


def ring():
    listing = run([QUORATE, "inspect", "--profile", "ring"])[1]
    down = [i for i in range(4) if f"'serverID': {i}" not in listing]
    copies = re.findall(r"'serverID': (\d).*key=7, value='(\w+)'", listing)
    title = None if "SUCCESS" in ring_shell("get 7 quorum") else "Limited"
    return health(down, "Server", title) | held_by([0, 1, 2], "Server") | {
        "shard": "Range 0-63", "value": re.findall(r"value='(\w+)'", ring_shell("get 7 one")),
        "copies": [text for server, value in copies for text in (f"Server {server}", value)]}


def partitioned():
    told = health([node for node in range(1, 5) if is_free(8080 + node)])
    found = ask(8081, "/kvs?key=pet&causal_payload=")
    members = ask(8081, f"/kvs/get_partition_members?partition_id={found['partition_id']}")
    told |= {"shard": f"Partition {found['partition_id']}", "value": [found["value"]]}
    nodes = [int(address[-1]) for address in members["partition_members"]]
    if len(nodes) == 1:  # The interface hides which node keeps a lone member's second copy.
        return [told | held_by([*nodes, other]) for other in range(1, 6) if other not in nodes]
    return told | held_by(nodes)


def sharded():
    view = ask(8091, "/view")["view"]
    told = health([node for node in range(1, 7) if f"127.0.0.1:809{node}" not in view])
    found = ask(8091, "/kvs/pet", '{"causal-metadata": null}')
    members = ask(8091, f"/shard/members/{found['shard-id']}")["shard-members"]
    return told | held_by([int(address[-1]) for address in members]) | {
        "shard": f"Shard {found['shard-id']}", "value": [json.dumps(found["value"])]}


def replicas():
    nodes = ask(5000, "/nodes")["nodes"]
    told = health([node["node_id"] for node in nodes if node["status"] == "dead"])
    told |= held_by((ask(5000, "/nodes_for_key/pet") or {"nodes": range(3)})["nodes"])
    found = ask(5000, "/read/pet")
    return told | ({"value": [json.dumps(found["value"])]} if found else {})


def compare(name, describe, command):
    """`describe` returns the facts that the console must show, or a list of alternatives."""
    last = []

    def agree():
        try:
            told = describe()
        except TypeError:  # A request failed, which the systems' clients retry.
            return False
        choices = told if isinstance(told, list) else [told]
        answer = browser().step("describeKey", {"key": KEYS.get(name, "pet"),
                                                "readsValue": "value" in choices[0]})
        # The page's policy blocks a new node until the step reloads the page.
        equal([error for error in answer["errors"] if "Content Security Policy" not in error], [])
        if "failure" in answer:
            print("# trying again:", answer["failure"].replace("\n", " "))
        last[:] = told, answer
        shown = answer.get("result", {})
        return any(all(shown.get(fact) == facts[fact] for fact in facts) for facts in choices)
    try:
        wait_until(agree, 60, "the console agrees")
    except AssertionError as error:
        raise AssertionError(f"{error} after `{command}`: {last}") from None


def follow(name, describe, cluster):
    with subprocess.Popen(["timeout", "280", "bash"], cwd=cluster.directory, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT) as bash:
        for command, comment in session_of(name)[1][:-1]:  # Without the stop.
            print(command.replace("build/release/quorate", shlex.quote(QUORATE)),
                  "printf '\\n<end>\\n'", sep="\n", file=bash.stdin, flush=True)
            output = ""
            while (line := bash.stdout.readline()) != "<end>\n":
                expect(line, f"the shell ended at {command}")
                output += line
            contains(output, comment, command)
            if "() {" not in command:
                compare(name, describe, command)


def shows_hints(cluster):
    """Server 1 has no replica of key 137, so it keeps a hint for the one that is cut off."""
    browser().look(view="keys", text="No keys")
    wait_until(lambda: "SUCCESS" in ring_shell("put 137 old quorum", 1), 30, "a put")
    equal(browser().describe_key(key="137", readsValue=True)["replicas"], "0, 2, 3")
    browser().look(text="3 of 3 agree")
    cluster.lab("/nodes/4/isolate")
    browser().look(where=".tools", text="Degraded")
    wait_until(lambda: "SUCCESS" in ring_shell("put 137 new quorum", 1), 30, "a put")
    browser().look(where=".copies li", text=r"Server 3differsold.*Time \d+Hint at server 1: new")
    equal(browser().levels_of_reads(), ["one"], "any other level may repair")
    browser().picture("hints")
    cluster.lab("/heal")
    browser().look(where=".card:not(:has(.pending))", text="3 of 3 agree.*new.*new.*new")
    browser().look(view="keys?keyspace=ring&key=137", where=".detail", text="3 of 3 agree")
    browser().look(view="keys?prefix=13", where=".keys", text="^137string$")
    browser().look(view="lab", where=".process", text="^Server 0running127.0.0.1:9000Kill")
    for key in ("x", "2147483648", ""):
        equal(http_get(cluster.console, f"/v1/cluster/profile/locate?for={key}")[0], 400)


@contextlib.contextmanager
def opened(name):
    if not all(is_free(FIRST_PORTS[name] + i) for i in range(7)):
        raise Skip("the page's ports are in use")
    browser().step("open", "about:blank")
    with Cluster("--profile", name, env=FOUND_AT_ONCE) as cluster:
        browser().open(f"http://127.0.0.1:{cluster.console}/")
        yield cluster


@case("the ring's replicas are seen to diverge and converge, with the hint between them")
def hints():
    with opened("ring") as cluster:
        shows_hints(cluster)


def register(describe):
    name = describe.__name__.replace("_", "-")

    @case(f"the console agrees with {name} at every step of its page", long_only=True)
    def session():
        with opened(name) as cluster:
            follow(name, describe, cluster)
            browser().describe_key(key=KEYS.get(name, "pet"), readsValue=False)
            browser().picture(name, whole=True)
            if name == "partitioned":
                cluster.lab("/nodes/3/isolate")
                cluster.lab("/nodes/4/isolate")
                browser().look(view="overview", text="Unavailable.*no replica of partition 1,")
                browser().activity_has("^Node 4 became unreachable")
                browser().picture("overview", whole=True)


for system in (ring, raft_keys, partitioned, sharded, replicas):
    register(system)

if __name__ == "__main__":
    main()
