#!/usr/bin/python3
# takes: 20 s
"""Empty nodes with --auto-join after a recovery or a removal, and whom `recover` takes for lost."""
import http.server
import json
import shutil
import socket
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, Serve, case, contains, equal, expect, http_get, main, run, settled,
                     wait_until)
from helpers import released
from helpers.tls_harness import Authority, TlsServe, context

LIMIT_S = 120
OPTIONS = ["--auto-join", "--shards", "2"]


class Orchestrated:
    """All nodes have the same settings, and the first three are listed."""
    tool_flags = ()
    tool_env = None

    def addresses(self, count):
        return [f"127.0.0.1:{self.peer(node)}" for node in range(1, count + 1)]

    def cluster(self):
        return ",".join(self.addresses(3))

    def quorate(self, *words, node=1):
        code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{self.http(node)}",
                              *self.tool_flags], LIMIT_S, env=self.tool_env)
        equal(code, 0, f"{words}: {out}{err}")
        return out

    def numbers(self, count, node=1):
        """Waits until exactly the first `count` nodes are members; their numbers in that order."""
        members = json.loads(self.quorate("member", "reconcile", *self.addresses(count), "-o",
                                          "json", node=node))
        by_address = {member["address"]: member["number"] for member in members}
        return [by_address[address] for address in self.addresses(count)]

    def lose(self, *nodes):
        for node in nodes:
            self.processes[node].kill()
        for node in nodes:
            shutil.rmtree(self.data_directory(node))

    def wait_log(self, node, text):
        wait_until(lambda: text in self.processes[node].stderr(), LIMIT_S, f"{node} logs {text}")

    def plan(self, node, *flags, timeout_ms=60000):
        return self.run_recover("plan", node, "-o", "json", "--timeout-ms", timeout_ms, *flags)

    def recover(self, node, *flags):
        return self.recover_alone(node, "--timeout-ms", 60000, *flags)


class Nodes(Orchestrated, Serve):
    def __init__(self, count=3):
        super().__init__(count, OPTIONS)

    def write_key(self, holder):
        equal(settled(self.resp(1), "SET", "key", "kept"), "OK")
        wait_until(lambda: settled(self.resp(holder), "GET", "key", "LEVEL", "local") == b"kept",
                   LIMIT_S, "the survivor has the key")


class MixedNodes(Orchestrated, released.Mixed):
    pass


class SecureNodes(Orchestrated, TlsServe):
    pass


def expect_renumbered(numbers):
    """Node 1 has survived. A replacement that was not committed may have used up a number."""
    first, second, third = numbers
    expect(first == 1 and second != third and min(second, third) > 3, f"numbers {numbers}")


@case("listed nodes that lost their disks do not block a recovery, and then join as new members")
def listed_return():
    with Nodes() as nodes:
        nodes.start_all()
        nodes.write_key(1)
        nodes.lose(2, 3)
        for node in (2, 3):
            nodes.start(node)
            nodes.wait_log(node, "event=rejoining")
        nodes.processes[1].stop()
        notes = nodes.recover(1)
        for node in (2, 3):
            contains(notes, f"node {node} counts as lost: a node with an empty data directory")
        nodes.processes[2].kill()  # It remembers the old cluster, and node 3 does not.
        nodes.lose(3)
        for node in (2, 3, 1):
            nodes.start(node)
        nodes.wait_ready()
        expect_renumbered(nodes.numbers(3))
        for node in (2, 3):
            equal(settled(nodes.resp(node), "GET", "key"), b"kept")


@case("listed nodes on new disks join a cluster that was recovered from an unlisted node")
def unlisted_survivor():
    with Nodes(4) as nodes:
        nodes.start_all()
        nodes.numbers(4)
        nodes.lose(1, 2, 3)
        nodes.processes[4].stop()
        nodes.recover(4)
        nodes.start(4)
        equal(settled(nodes.resp(4), "SET", "key", "new"), "OK")
        for node in (1, 2, 3):
            nodes.start(node, founding_wait_ms="600000")
        expect(min(nodes.numbers(4, node=4)[:3]) > 4, "they have new numbers")
        equal(settled(nodes.resp(1), "GET", "key"), b"new")


@case("a listed node that was removed remembers its cluster, and joins it as a new member")
def removed_founder():
    with Nodes(4) as nodes:
        nodes.start_all()
        nodes.numbers(4)
        nodes.quorate("member", "remove", "2")
        nodes.processes[2].wait(LIMIT_S)
        for node in (1, 3, 4):
            nodes.processes[node].stop()
        directory = nodes.data_directory(2)
        prepared = directory.with_name("node2.rejoining")
        prepared.touch()  # The new directory cannot be made, so the old one must stay.
        equal(nodes.start(2).wait(LIMIT_S), 1)
        contains(nodes.processes[2].stderr(), "event=start_over_failed")
        expect((directory / "identity").exists(), "the old directory is still in place")
        prepared.unlink()
        nodes.start(2)
        nodes.wait_log(2, "event=starting_over")
        nodes.processes[2].kill()
        directory.rename(prepared)  # As after a crash between the two renames.
        nodes.start(2)
        wait_until(directory.exists, LIMIT_S, "the data directory")
        expect((directory / "known-cluster").exists(), "it must not found another")
        for node in (1, 3, 4):
            nodes.start(node)
        nodes.wait_ready()
        equal(nodes.numbers(4), [1, 5, 3, 4])
        (identity,) = nodes.directory.glob("node2.removed-*/identity")
        expect(not identity.with_name("removed").exists(), "Raft replicas are not set aside")
        code, _, err = run([QUORATE, "recover", "plan", "--data-dir", str(identity.parent)],
                           LIMIT_S)
        equal(code, 1, err)
        contains(err, "its data directory may be deleted")


class QuietHandler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *ignored):
        pass


@case("recover ignores other programs, but not another cluster or an address that stays silent")
def occupants():
    with Nodes() as nodes:
        nodes.start_all()
        nodes.lose(2, 3)
        nodes.processes[1].stop()
        nodes.start(2, cluster=nodes.addresses(2)[1])
        nodes.wait_ready([2])
        with http.server.HTTPServer(("127.0.0.1", nodes.peer(3)), QuietHandler) as web:
            threading.Thread(target=web.serve_forever, daemon=True).start()
            code, _, err = nodes.plan(1)
            equal(code, 1, err)
            contains(err, "refused: there is an answer from a node of another cluster")
            equal(nodes.plan(1, "--force")[0], 0)
            nodes.lose(2)
            code, _, err = nodes.plan(1)
            web.shutdown()
        equal(code, 0, err)
        contains(err, "node 3 counts as lost: another program")
        contains(err, f"node 2 counts as lost: cannot reach 127.0.0.1:{nodes.peer(2)}: "
                      "Connection refused")
        with socket.create_server(("127.0.0.1", nodes.peer(3))):
            code, _, err = nodes.plan(1, timeout_ms=1000)
        equal(code, 1, err)
        contains(err, "(it is silent), so it may not be lost")


@case("a disk that returns after a recovery is not recovered beside the running cluster")
def second_recovery():
    with Nodes() as nodes:
        nodes.start_all()
        nodes.numbers(3)
        for node in (1, 2, 3):
            nodes.processes[node].stop()
        code, plan, err = nodes.plan(2)
        equal(code, 0, err)
        path = nodes.directory / "second.json"
        path.write_text(plan)
        nodes.recover(1)
        nodes.start(1)
        nodes.wait_ready([1])
        for code, _, err in (nodes.plan(2),
                             nodes.run_recover("apply", 2, "--timeout-ms", 60000, path)):
            equal(code, 1, err)
            contains(err, "may have been recovered already")


@case("a member of the previous release is unharmed by recover's question, and makes it refuse")
def released_member():
    with MixedNodes(3, ["--shards", "1"]) as nodes:
        nodes.start_all_released()
        equal(settled(nodes.resp(2), "SET", "key", "before"), "OK")
        nodes.processes[1].stop()
        code, _, err = nodes.plan(1, timeout_ms=1000)
        equal(code, 1, err)
        for node in (2, 3):
            contains(err, f"node {node} (127.0.0.1:{nodes.peer(node)})")
        nodes.wait_ready([2, 3])
        equal(settled(nodes.resp(2), "SET", "key", "after"), "OK")
        equal(settled(nodes.resp(3), "GET", "key"), b"after")


@case("a list of nonmembers is reported as ignored until they join")
def ignored_list():
    with Nodes() as nodes:
        def expect_gauge(value):
            line = f"\nquorate_cluster_list_ignored {value}\n".encode()
            wait_until(lambda: line in http_get(nodes.http(1), "/metrics")[2], LIMIT_S, str(line))
        nodes.start(1, cluster=nodes.addresses(1)[0])
        nodes.wait_ready([1])
        nodes.processes[1].stop()
        nodes.start(1)
        nodes.wait_ready([1])
        expect_gauge(1)
        for node in (2, 3):
            nodes.start(node, founding_wait_ms="600000")
        nodes.numbers(3)
        expect_gauge(0)


@case("with TLS and users, recover asks with a node's certificate, and the empty nodes join")
def secure():
    authority = Authority()
    password = authority.ca.parent / "password"
    password.write_text("correct horse battery")
    options = [*OPTIONS, *authority.flags(), "--admin-password-file", password]
    with SecureNodes(3, context(authority.ca), options) as nodes:
        nodes.tool_flags = ["--tls-ca", str(authority.ca)]
        nodes.tool_env = {"QUORATE_USER": "admin", "QUORATE_PASSWORD_FILE": str(password)}
        certificate = [str(word) for word in authority.flags()]
        nodes.start_all()
        nodes.numbers(3)
        nodes.processes[1].stop()
        contains(nodes.plan(1, *certificate)[2], "nothing is lost")
        nodes.lose(2, 3)
        for node in (2, 3):
            nodes.start(node)
            nodes.wait_log(node, "event=serving")
        for flags in ([], nodes.tool_flags):
            code, _, err = nodes.plan(1, *flags)
            equal(code, 1, err)
            contains(err, "With TLS, give a node's --tls-ca, --tls-cert and --tls-key")
        contains(nodes.recover(1, *certificate), "a node with an empty data directory")
        nodes.start(1)
        expect_renumbered(nodes.numbers(3))


if __name__ == "__main__":
    main()
