#!/usr/bin/python3
"""Who becomes a peer of a closed cluster, and how the members get its secret."""
# takes: 100 s
import base64
import contextlib
import json
import re
import select
import shutil
import socket
import struct
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, contains, equal, expect, http_get, main,
                     new_directory, run, wait_until)
from helpers.tls_harness import Authority

WAIT_S = 60
PASSWORD = "made-up-for-this-test"
ADMIN = {"QUORATE_USER": "admin", "QUORATE_PASSWORD": PASSWORD}
LOGIN_HEADER = {"Authorization": b"Basic " + base64.b64encode(f"admin:{PASSWORD}".encode())}
RESPONSE, PROOF, OFFER, LOGIN, GRANT = range(2, 7)


def file_with(password):
    path = new_directory() / "password"
    path.write_text(password + "\n")
    return path


class Nodes(Serve):
    """The first `founders` found a cluster. The others have ports, and start as they are told."""

    def __init__(self, founders, options=()):
        super().__init__(founders + 2, ["--shards", "1", *options])
        self.founders = range(1, founders + 1)

    def address(self, node):
        return f"127.0.0.1:{self.peer(node)}"

    def cluster(self):
        return ",".join(self.address(node) for node in self.founders)

    def found(self, **flags):
        for node in self.founders:
            self.start(node, **flags)
        self.wait_ready(self.founders)

    def log(self, node):
        return self.processes[node].stderr()

    def wait_for_log(self, node, pattern):
        return wait_until(lambda: re.search(pattern, self.log(node)), WAIT_S, pattern)

    def wait_settled(self, nodes):
        for node in nodes:
            self.wait_for_log(node, "event=peer_secret_settled")

    def admin(self, node, password=PASSWORD):
        client = Resp(self.resp(node), WAIT_S)
        wait_until(lambda: client.command("AUTH", "admin", password) == "OK", WAIT_S, "a login")
        return client

    def must(self, node, *words):
        with self.admin(node) as client:
            wait_until(lambda: not isinstance(client.command(*words), Error), WAIT_S, words)

    def close(self, node=1):
        rules = ["on", f">{PASSWORD}", "~*", "+@all"]
        with Resp(self.resp(node), WAIT_S) as client:
            wait_until(lambda: client.command("ACL", "SETUSER", "admin", *rules) == "OK", WAIT_S,
                       "an administrator")
        self.must(node, "ACL", "SETUSER", "default", "off")

    def close_without(self, absent):
        """Closes the cluster, and replaces its secret while `absent` stays down."""
        self.close()
        self.wait_settled(self.founders)
        for node in self.founders:
            self.processes[node].kill()
            directory = self.data_directory(node)
            (directory / "secret").rename(directory / "secret.old")
        for node in set(self.founders) - {absent}:
            self.start(node)

    def tool(self, *words, node=1):
        return run([QUORATE, *words, "--url", f"http://127.0.0.1:{self.http(node)}"], env=ADMIN)

    def expect_member(self, node):
        """It has the secret, and reads what another node has just written."""
        self.wait_ready([node])
        self.must(1, "SET", "card", node)
        with self.admin(node) as client:
            wait_until(lambda: client.command("GET", "card") == b"%d" % node, WAIT_S, "the key")
        equal(self.secret(node), self.secret(1))

    def expect_outside(self, node):
        """Returns the words of the command that it asks for."""
        command = self.wait_for_log(node, r'event=peer_not_admitted .*run: quorate ([^"]*)"')[1]
        expect(not (self.data_directory(node) / "map").exists(), "it has the map")
        expect(not (self.data_directory(node) / "secret").exists(), "it has the secret")
        return command.split()

    def secret(self, node):
        return (self.data_directory(node) / "secret").read_bytes()[14:46]

    def empty(self, node):
        self.processes[node].kill()
        shutil.rmtree(self.data_directory(node))


class Recorder:
    """A proxy to a port, which keeps each connection's bytes: [from the dialler, to it]."""

    def __init__(self, port):
        self.port = port
        self.connections = []
        self.server = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.server.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            near = self.server.accept()[0]
            threading.Thread(target=self.pass_on, args=[near], daemon=True).start()

    def pass_on(self, near):
        record = [b"", b""]
        self.connections.append(record)
        with contextlib.suppress(OSError), near, \
                socket.create_connection(("127.0.0.1", self.port)) as far:
            while True:
                is_far = select.select([near, far], [], [])[0][0] is far
                data = (far if is_far else near).recv(65536)
                if not data:
                    return
                record[is_far] += data
                (near if is_far else far).sendall(data)


def greetings(data):
    """The kinds of the greeting frames among whole frames."""
    kinds = []
    while len(data) >= 38:
        if data[5] & 8:
            kinds.append(data[37])
        data = data[36 + struct.unpack_from("<I", data, 8)[0]:]
    return kinds


def count_callers(port):
    with open("/proc/net/tcp") as table:
        rows = [line.split() for line in table]
    return sum(row[1].endswith(f":{port:04X}") and row[3] == "01" for row in rows)


@case("only the current password or the administrator's command admits a node")
def joining():
    with Nodes(1) as nodes:
        nodes.found(admin_password_file=file_with("former"))
        with nodes.admin(1, "former") as client:
            client.ok("ACL", "SETUSER", "admin", f">{PASSWORD}")
        nodes.must(1, "ACL", "SETUSER", "admin", "<former")
        nodes.start(2, cluster=None, join=nodes.address(1))
        nodes.start(3, cluster=None, join=nodes.address(1), admin_password_file=file_with("former"))
        nodes.wait_for_log(1, "event=peer_login_failed")
        nodes.expect_outside(3)
        nodes.empty(3)
        equal(nodes.expect_outside(2), ["member", "add", nodes.address(2)])
        contains(http_get(nodes.http(2), "/readyz")[2].decode(), "quorate member add")
        equal(nodes.tool("member", "add", nodes.address(2))[0], 0)
        nodes.expect_member(2)

        recorder = Recorder(nodes.peer(1))
        nodes.start(3, cluster=None, join=recorder.address,
                    admin_password_file=file_with(PASSWORD))
        nodes.expect_member(3)
        (sent, received), = [pair for pair in recorder.connections if GRANT in greetings(pair[1])]
        expect({LOGIN, PROOF} <= set(greetings(sent)), greetings(sent))
        for hidden in (PASSWORD.encode(), nodes.secret(1)):
            expect(hidden not in sent + received, "it was sent in the clear")

        # The same bytes prove nothing on another connection.
        with socket.create_connection(("127.0.0.1", nodes.peer(1)), WAIT_S) as again:
            again.sendall(sent)
            again.shutdown(socket.SHUT_WR)
            answer = greetings(again.makefile("rb").read())
        expect(RESPONSE in answer and GRANT not in answer, answer)

        # A greeting for one address does not count at another.
        recorder = Recorder(nodes.peer(2))
        nodes.tool("member", "add", recorder.address)
        expect(any(RESPONSE in greetings(pair[1]) for pair in recorder.connections), "no greeting")
        expect(all(PROOF not in greetings(pair[0]) for pair in recorder.connections), "a proof")

        backup = nodes.directory / "backup"
        equal(nodes.tool("backup", backup)[0], 0)
        secret = nodes.secret(1)
        for path in nodes.directory.rglob("*"):
            if path.is_file() and path.name != "secret":
                with contextlib.suppress(FileNotFoundError):
                    data = path.read_bytes()
                    expect(secret not in data and secret.hex().encode() not in data, path)


@case("closing a cluster locks out no member, and admits no stranger meanwhile")
def closing():
    with Nodes(3) as nodes:
        nodes.found()
        expect(not (nodes.data_directory(1) / "secret").exists(), "an open cluster has a secret")
        nodes.close_without(3)
        nodes.start(4, cluster=None, join=nodes.address(2))
        nodes.start(3, data_dir=nodes.data_directory(5))
        nodes.wait_for_log(1, "event=peer_secret_waits node=3")
        nodes.expect_outside(4)
        nodes.wait_for_log(3, "event=peer_not_admitted")
        expect(not (nodes.data_directory(5) / "secret").exists(), "the address alone has sufficed")
        nodes.processes[4].kill()
        nodes.processes[3].kill()
        nodes.start(3)
        nodes.wait_settled(nodes.founders)
        nodes.expect_member(3)

        # A member's directory and id do not suffice without the secret.
        nodes.processes[3].stop()
        (nodes.data_directory(3) / "secret").unlink()
        nodes.must(1, "SET", "card", "written-later")
        nodes.start(3)
        nodes.wait_for_log(3, f"event=peer_not_admitted .* member add {nodes.address(3)}")
        nodes.wait_for_log(1, "event=peer_frame_refused .*has not proved")
        for path in (nodes.data_directory(3) / "wal").iterdir():
            expect(b"written-later" not in path.read_bytes(), path)
        equal(nodes.tool("member", "add", nodes.address(3))[0], 0)
        nodes.expect_member(3)

        nodes.empty(3)
        nodes.start(3)
        command = nodes.expect_outside(3)
        equal(command, ["member", "replace", "3", nodes.address(3)])
        wait_until(lambda: nodes.tool(*command)[0] == 0, WAIT_S, "the old node counts as lost")
        nodes.expect_member(3)

        nodes.must(1, "ACL", "SETUSER", "default", "on")
        nodes.start(4, cluster=None, join=nodes.address(2))
        nodes.wait_ready([4])
        nodes.must(1, "ACL", "SETUSER", "default", "off")
        nodes.wait_settled([4])
        nodes.expect_member(4)


@case("without TLS, no command and no password file closes a cluster while a member is down")
def refused_closing():
    with Nodes(3) as nodes:
        nodes.found()
        nodes.processes[3].kill()
        with socket.create_server(("127.0.0.1", nodes.peer(3))):  # A connection is no member.
            with Resp(nodes.resp(1), WAIT_S) as client:
                wait_until(lambda: client.command("ACL", "SETUSER", "admin", "on", f">{PASSWORD}",
                                                  "~*", "+@all") == "OK", WAIT_S, "a user")
                for rule in ("off", "-acl", f">{PASSWORD}"):
                    contains(str(client.command("ACL", "SETUSER", "default", rule)),
                             "node 3 is down", rule)
            nodes.processes[2].stop()
            nodes.start(2, admin_password_file=file_with(PASSWORD))
            nodes.wait_for_log(2, "event=admin_refused .*node 3 is down")
            with Resp(nodes.resp(2), WAIT_S) as client:
                contains(str(client.command("GET", "card")), "NOAUTH")
            for node in (1, 2):
                expect(not (nodes.data_directory(node) / "secret").exists(), "it has a secret")
        nodes.start(3)
        nodes.wait_settled(nodes.founders)
        nodes.expect_member(3)


@case("a password file beside a stored open `default` makes no secret while a member is down")
def stored_default():
    with Nodes(3) as nodes:
        nodes.found()
        with Resp(nodes.resp(2), WAIT_S) as client:
            for user, *rules in (("admin", f">{PASSWORD}"), ("default", "nopass", "-keys")):
                wait_until(lambda: client.command("ACL", "SETUSER", user, "on", "~*", "+@all",
                                                  *rules) == "OK", WAIT_S, user)
        nodes.processes[3].kill()
        nodes.processes[2].stop()
        nodes.start(2, admin_password_file=file_with(PASSWORD))
        nodes.wait_for_log(2, "event=(admin_refused .*node 3 is down|peer_secret_waits)")
        nodes.must(2, "SET", "card", 0)
        for node in (1, 2):
            expect(not (nodes.data_directory(node) / "secret").exists(), "it has a secret")
        with nodes.admin(2) as client:
            contains(str(client.command("ACL", "SETUSER", "default", "off")), "node 3 is down")
        nodes.start(3)
        nodes.wait_settled([2])
        nodes.expect_member(2)


@case("while a member is down, the others demand the secret, which no address of a stranger gets")
def unsettled():
    with Nodes(3) as nodes:
        nodes.found()
        nodes.close_without(1)
        nodes.wait_for_log(2, "event=peer_secret_waits node=1")
        nodes.must(2, "SET", "card", "written-later")

        # The directory of a member poses as it from another address.
        shutil.copytree(nodes.data_directory(1), nodes.data_directory(4))
        nodes.start(4, cluster=None)
        nodes.wait_for_log(2, "event=peer_frame_refused .*has not proved")
        nodes.wait_for_log(4, "event=peer_not_admitted")
        expect(nodes.secret(4) != nodes.secret(2), "it has the secret")
        nodes.processes[4].kill()
        nodes.start(1)
        nodes.wait_settled(nodes.founders)
        nodes.expect_member(2)


@case("while the secret is replaced, a member's address without the old one gets and gives none")
def replacing():
    with Nodes(3) as nodes:
        nodes.found()
        nodes.close_without(3)
        nodes.start(4, cluster=None, join=nodes.address(1), admin_password_file=file_with(PASSWORD))
        nodes.expect_member(4)
        shutil.copytree(nodes.data_directory(3), nodes.data_directory(5))
        (nodes.data_directory(5) / "secret.old").unlink()
        nodes.start(3, data_dir=nodes.data_directory(5))
        wait_until(lambda: re.search("event=peer_(not_admitted|secret_settled)", nodes.log(3)),
                   WAIT_S, "the others' answer")
        for node in (1, 2, 4):
            expect(nodes.secret(node) != nodes.secret(5), f"it shares a secret with {node}")
        nodes.processes[3].kill()
        nodes.start(3)
        nodes.wait_settled([1, 2, 3, 4])
        nodes.expect_member(3)
        expect(not list(nodes.data_directory(3).glob("secret.*")), "the old secret is kept")


@case("a node that joins with a password file closes no cluster while a member is down")
def joining_open():
    with Nodes(3) as nodes:
        nodes.found()
        nodes.processes[3].kill()
        nodes.start(4, cluster=None, join=nodes.address(1), admin_password_file=file_with(PASSWORD))
        nodes.wait_for_log(4, "event=(admin_refused .*node 3 is down|peer_secret_waits)")
        for node in (1, 2, 4):
            expect(not (nodes.data_directory(node) / "secret").exists(), "it has a secret")
        nodes.start(3)
        nodes.wait_settled([1, 2, 3, 4])
        nodes.expect_member(4)


@case("with the password file, founders with cells get one secret, and an emptied one comes back")
def founding():
    password_file = file_with(PASSWORD)
    with Nodes(3, ["--cells", "2"]) as nodes:
        nodes.found(admin_password_file=password_file)

        def secrets(node):
            return [path.read_bytes() for path in nodes.data_directory(node).rglob("secret")]

        def are_equal():
            every = [secret for node in nodes.founders for secret in secrets(node)]
            return len(every) == 6 and len(set(every)) == 1 and every[0][46] == 1
        wait_until(are_equal, WAIT_S, "all cells have the settled secret")
        nodes.must(1, "SET", "card", 0)
        nodes.empty(3)
        nodes.start(3, admin_password_file=password_file)
        nodes.expect_member(3)
        wait_until(are_equal, WAIT_S, "the new cells have it")


@case("two closed clusters with one password find each other, and the newer one refuses writes")
def two_clusters():
    password_file = file_with(PASSWORD)
    with Nodes(1) as nodes:
        nodes.found(admin_password_file=password_file)
        nodes.start(2, cluster=None, join=nodes.address(1), admin_password_file=password_file)
        nodes.expect_member(2)
        nodes.processes[2].kill()
        nodes.empty(1)
        nodes.found(admin_password_file=password_file)
        nodes.must(1, "SET", "card", 0)
        nodes.start(2, cluster=None, admin_password_file=password_file)
        nodes.wait_for_log(1, "event=split_brain ")
        nodes.wait_for_log(2, "event=foreign_cluster ")
        expect(nodes.secret(1) != nodes.secret(2), "a settled secret was replaced")


@case("keepalives prove the secret too, so a leader whose loop is held up stays leader")
def keepalives():
    options = ["--script-time-ms", 2500, "--quiet-after-ms", 0, "--prefer-leader-ms", 0]
    for tls in ([], Authority().flags() + ["--tls-mode", "optional"]):
        with Nodes(3, [*options, *tls]) as nodes:
            nodes.found()
            nodes.close()
            nodes.wait_settled(nodes.founders)

            def shard():
                return json.loads(http_get(nodes.http(1), "/status", headers=LOGIN_HEADER)[2])[
                    "shards"][0]
            before = shard()
            wait_until(lambda: all(count_callers(nodes.peer(node)) == 6 for node in nodes.founders),
                       WAIT_S, "data, control and keepalives")
            with nodes.admin(before["leader"]) as client:
                expect(isinstance(client.command("EVAL", "while true do end", 1, "k"), Error))
                client.ok("SET", "k", "v")
            equal(shard()["term"], before["term"])
            for node in nodes.founders:
                expect("has not proved" not in nodes.log(node), nodes.log(node))


@case("a node does not start with a damaged secret")
def damaged():
    with Nodes(1) as nodes:
        nodes.found()
        nodes.close()
        nodes.wait_settled([1])
        nodes.processes[1].stop()
        (nodes.data_directory(1) / "secret").write_bytes(b"damaged")
        code, _, errors = run(nodes.command(1))
        expect(code != 0, errors)
        contains(errors, "the file secret of the data directory cannot be used")


if __name__ == "__main__":
    main()
