#!/usr/bin/python3
"""Every port of a plain node and of each profile, against a foreign web page, an anonymous client,
a limited user and an uninvited node. Profiles, ports, commands and native routes are taken from the
program, and a dialect's routes from its OpenAPI file, so that new ones are covered."""
# takes: 90 s
import base64
import contextlib
import json
import os
import pathlib
import re
import select
import signal
import socket
import struct
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from dev_cluster import Cluster  # noqa: E402
from harness import (QUORATE, Error, Resp, Serve, case, contains, equal, expect,  # noqa: E402
                     free_base_port, http_get, main, new_directory, raw_exchange, run, wait_until)
from helpers.tls_harness import Authority, context  # noqa: E402
from openapi import Api  # noqa: E402
from replicas_manager import NODE_PORTS_AWAY, TOKEN, Manager  # noqa: E402

WAIT_S = 60
FOREIGN = "other-site.example"
CARD = "4111-of-another-user"
NAMES = ["--http-hosts", "Proxy.example, *.db.example"]
HEALTH = {"/health", "/healthz", "/livez", "/readyz", "/readyz/default"}
PUBLIC = HEALTH | {"/version", "/openapi.json"}
HELLO = b"\x80\x01\x00\x01" + struct.pack(">i", 5) + b"hello" + struct.pack(">ib", 1, 0)
documents = {}  # The OpenAPI file of each dialect's port, against which its refusals are held.
password_file = new_directory() / "password"
password_file.write_text("secret\n")


def basic(user, password="secret"):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def routes_of(document):
    return [(method.upper(), re.sub(r"{\w+}", "1", re.sub(r"{(keyspace|name)}", "default", path)))
            for path, item in json.loads(document)["paths"].items() for method in item
            if method in ("get", "put", "post", "patch", "delete")]


def dialect_routes(profile, port):
    documents[port] = Api(profile)
    return routes_of(json.dumps(documents[port].document))


def listening_ports(pid):
    """The TCP ports on which a process listens."""
    sockets = set()
    for entry in pathlib.Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            sockets.add(os.readlink(entry))
    tables = pathlib.Path(f"/proc/{pid}/net").glob("tcp*")
    rows = [line.split() for table in tables for line in table.read_text().splitlines()]
    return {int(row[1].split(":")[1], 16) for row in rows
            if row[3] == "0A" and f"socket:[{row[9]}]" in sockets}


def first_answer(port, data):
    with socket.create_connection(("127.0.0.1", port), WAIT_S) as client:
        client.sendall(data)
        with contextlib.suppress(ConnectionResetError):
            return client.recv(4096)
    return b""


def protocol_of(port):
    answer = first_answer(port, b"*1\r\n$4\r\nPING\r\n")
    if answer.startswith(b"HTTP/"):
        return "http"
    if answer == b"+PONG\r\n":
        return "resp"
    expect(first_answer(port, HELLO).startswith(b"\x80\x01"), f"what does port {port} speak?")
    return "thrift"


class Node(Serve):
    """The smallest cluster of a profile, with every kind of listener on its first node."""

    def __init__(self, profile):
        super().__init__(4 if profile == "ring" else 1)
        self.profile = profile
        self.ports = {}
        self.commands = []
        self.servers = self.directory / "nodes.txt"
        self.servers.write_text("".join(f"127.0.0.1:{self.own(n)}\n" for n in self.all_nodes()))

    def own(self, node):
        return self.resp(node) + 5

    def unix_socket(self, node):
        return self.directory / f"{node}.socket"

    def begin(self, node, **changes):
        own = f"127.0.0.1:{self.own(node)}"
        operands, env = {
            "none": ([], {}),
            "raft-keys": ([self.own(node), f"127.0.0.1:{self.peer(node)}"], {}),
            "ring": ([self.own(node), self.servers], {}),
            "partitioned": ([], {"IPPORT": own, "VIEW": own, "K": "1"}),
            "sharded": ([], {"SOCKET_ADDRESS": own, "VIEW": own})}[self.profile]
        self.options = [*NAMES, "--profile", self.profile, *operands, "--listener",
                        f"name=alone,listen=127.0.0.1:{self.standalone(node)},mode=standalone,"
                        f"unix={self.unix_socket(node)}"]
        if self.profile != "none":
            changes.update(cluster=None, peer=None)
        self.start(node, env=env, **changes)

    def __enter__(self):
        for node in self.all_nodes():
            self.begin(node)
        self.wait_ready()
        self.ports = {port: protocol_of(port)
                      for port in listening_ports(self.processes[1].pid) - {self.peer_port()}}
        expect(len(self.ports) >= (3 if self.profile == "none" else 4), self.ports)
        with Resp(self.resp(1), WAIT_S) as client:
            self.commands = [name.decode().split("|") for name in client.ok("COMMAND", "LIST")]
        return self

    def peer_port(self):
        return self.peer(1) if self.profile in ("none", "raft-keys") else self.own(1) + 10000

    def speaking(self, protocol):
        return [port for port, spoken in self.ports.items() if spoken == protocol]

    def routes(self, port):
        if port == self.http(1):
            return routes_of(http_get(port, "/openapi.json")[2])
        return dialect_routes(self.profile, port)

    def acl(self, *words, user="admin"):
        with Resp(self.resp(1), WAIT_S) as client:
            wait_until(lambda: client.command("AUTH", user, "secret") == "OK", WAIT_S, "a login")
            wait_until(lambda: not isinstance(client.command("ACL", *words), Error), WAIT_S, words)


# --- Web pages ------------------------------------------------------------------------------------


def ask(port, method, path, headers):
    sent = None
    if method == "POST":
        kind = "octet-stream" if path == "/v1/default/1" else "json"
        headers = {"Content-Type": f"application/{kind}", **headers}
        sent = '[["GET", "k"]]' if path.endswith("/commands") else '[{"op": "get", "key": "k"}]'
    status, got, body = http_get(port, path, method, headers, sent, WAIT_S)
    if port in documents and status in (401, 403):
        documents[port].hold(method, path, status, got, body)
    return status, body.decode(errors="replace")


def expect_no_pages(port, routes, login=None):
    """`login` is what a page can know or guess."""
    for method, path in routes:
        for headers in (login or {}, basic("default", "any")):
            status, body = ask(port, method, path, {"Host": f"{FOREIGN}:{port}", **headers})
            if path in HEALTH:
                expect(status != 403, f"{path}: {body}")
            else:
                equal((status, "http-hosts" in body), (403, True), f"{method} {path}: {body}")
        for origin in (f"https://{FOREIGN}", "null") if method != "GET" else ():
            status, body = ask(port, method, path, {"Origin": origin, **(login or {})})
            equal((status, "web page" in body), (403, True), f"{method} {path}: {body}")


def expect_own_hosts(port, path, login=None):
    usual = ask(port, "GET", path, login or {})[0]
    expect(usual != 403, path)
    for host in ("localhost", f"db1:{port}", "192.0.2.1", "[2001:db8::1]:80", socket.gethostname(),
                 "proxy.example:8080", "PROXY.example.", "a.db.example"):
        equal(ask(port, "GET", path, {"Host": host, **(login or {})})[0], usual, host)
    for host in ("db.example", "adb.example", "a.proxy.example", f"proxy.example.{FOREIGN}",
                 f"127.0.0.1.{FOREIGN}", "example."):
        equal(ask(port, "GET", path, {"Host": host, **(login or {})})[0], 403, host)
    lines = "".join(f"{name}: {value}\r\n" for name, value in (login or {}).items())
    contains(raw_exchange(port, f"GET {path} HTTP/1.0\r\n{lines}\r\n".encode()), f" {usual} ")


# --- CLIENT PAUSE ---------------------------------------------------------------------------------


@case("CLIENT PAUSE holds the writes of a profile's own port, and with ALL its reads")
def paused_ports():
    requests = {
        "http": [b"%s /k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n" % method
                 for method in (b"GET", b"POST")],
        "thrift": [HELLO, HELLO[:4] + struct.pack(">i", 9) + b"clientPut" + HELLO[-5:]]}
    for profile in ("raft-keys", "ring", "partitioned", "sharded"):
        with Node(profile) as node, Resp(node.resp(1), WAIT_S) as operator:
            port = node.own(1)
            read, write = requests[node.ports[port]]
            for mode, held in (("WRITE", write), ("ALL", read)):
                wait_until(lambda mode=mode: operator.command("CLIENT", "PAUSE", 600000, mode) ==
                           "OK", WAIT_S, "all nodes are paused")
                with socket.create_connection(("127.0.0.1", port), WAIT_S) as client:
                    client.sendall(held)
                    expect(mode == "ALL" or first_answer(port, read), f"{profile}: a read")
                    equal(select.select([client], [], [], 0.2)[0], [], f"{profile}: answers")
                    operator.ok("CLIENT", "UNPAUSE")
                    expect(client.recv(4096), f"{profile}: an answer after the pause")


# --- Users ----------------------------------------------------------------------------------------


def connect(port):
    """`port` may be the path of a Unix socket."""
    if isinstance(port, int):
        return Resp(port, WAIT_S)
    client = Resp.__new__(Resp)
    client.socket = socket.socket(socket.AF_UNIX)
    client.socket.settimeout(WAIT_S)
    client.socket.connect(str(port))
    client.file = client.socket.makefile("rb")
    return client


def expect_refused_on_resp(node, port, user):
    """`user` may run no command; None does not log in."""
    exempt = {"auth", "hello", "quit", "reset"}
    if user:
        exempt |= {"q.token", "q.after", "q.identity", "q.with", "client|trailing-options",
                   "client|on-error", "client|max-idle", "client|order"}
    with connect(port) as client:
        expect(isinstance(client.command("AUTH", "default", "any"), Error), "default logs in")
        if user:
            client.ok("AUTH", user, "secret")
        refusal = "no permissions" if user else "Authentication required"
        for words in node.commands:
            if "|".join(words) not in exempt:
                reply = str(client.command(*words))
                expect(refusal in reply or "wrong number of arg" in reply, f"{words}: {reply}")
        contains(str(client.command("GET", "k")), refusal)


def expect_refused_on_http(node, port, headers, wanted):
    for method, path in node.routes(port):
        # The session tells a user its own rights.
        if path not in PUBLIC and not (wanted == 403 and path == "/v1/cluster/session"):
            status, body = ask(port, method, path, headers)
            equal(status, wanted, f"{method} {path}: {body}")


def expect_own_keys_only(node):
    """A user who may read its own keys finds the value of no other. All routes name the key 1."""
    node.acl("SETUSER", "tenant", "on", ">secret", "~own:*", "+@read", "+@connection")
    with Resp(node.resp(1), WAIT_S) as admin:
        admin.ok("AUTH", "admin", "secret")
        wait_until(lambda: admin.command("SET", 1, CARD) == "OK", WAIT_S, "a key")
        reads = [name.decode().split("|") for name in admin.ok("ACL", "CAT", "read")]
    contains(ask(node.http(1), "GET", "/v1/default/1", basic("admin"))[1], CARD)
    for port in node.speaking("resp"):
        with Resp(port, WAIT_S) as client:
            client.ok("AUTH", "tenant", "secret")
            for words in reads:
                for arguments in ([1], [1, 1], [1, 0, -1]):
                    reply = str(client.command(*words, *arguments))
                    expect(CARD not in reply, f"{words} {arguments}: {reply}")
    for port in node.speaking("http"):
        for method, path in node.routes(port):
            status, body = ask(port, method, path, basic("tenant"))
            expect(CARD not in body, f"{method} {path}: {status} {body}")
    with Resp(node.resp(1), WAIT_S) as admin:
        admin.ok("AUTH", "admin", "secret")
        equal(admin.ok("GET", 1), CARD.encode())
        admin.ok("DEL", 1)


def expect_closed(node):
    for port in [*node.speaking("resp"), node.unix_socket(1)]:
        expect_refused_on_resp(node, port, None)
        expect_refused_on_resp(node, port, "limited")
    for port in node.speaking("http"):
        for headers in ({}, basic("default", "any"), {"Host": FOREIGN}):
            expect_refused_on_http(node, port, headers, 401)
        expect_refused_on_http(node, port, basic("limited"), 403)
        path = next(path for method, path in node.routes(port)
                    if method == "GET" and path not in PUBLIC)
        status, body = ask(port, "GET", path, {"Host": FOREIGN, **basic("admin")})
        expect(status in (200, 404), f"{path}: {status} {body}")
    for port in node.speaking("thrift"):
        contains(first_answer(port, HELLO), "NOPERM")
    for path in HEALTH:
        equal(ask(node.http(1), "GET", path, {"Host": FOREIGN})[0], 200, path)


@contextlib.contextmanager
def uninvited_node(peer_port):
    """A node without a password asks to join meanwhile, and gets nothing."""
    with Serve(1, options=["--skip-auth"]) as stranger:
        process = stranger.start(1, cluster=None, join=f"127.0.0.1:{peer_port}")
        yield
        wait_until(lambda: "event=peer_not_admitted" in process.stderr(), WAIT_S, "it is refused")
        equal({"map", "secret"} & set(os.listdir(stranger.data_directory(1))), set())


def check_profile(profile):
    documents.clear()
    with Node(profile) as node:
        for has_users in (False, True):
            if has_users:
                node.acl("SETUSER", "limited", "on", ">secret", "resetkeyspaces", user="default")
            for port in node.speaking("http"):
                expect_no_pages(port, node.routes(port))
            for port in node.speaking("thrift"):
                expect(b"NOPERM" not in first_answer(port, HELLO), "an open port refuses")
                equal(first_answer(port, b"POST / HTTP/1.1\r\nHost: a\r\n\r\n" + HELLO), b"")
        expect_own_hosts(node.http(1), "/status")

        node.acl("SETUSER", "admin", "on", ">secret", "~*", "+@all", user="default")
        node.acl("SETUSER", "default", "-acl")
        with uninvited_node(node.peer_port()):
            expect_own_keys_only(node)
        node.acl("SETUSER", "default", "+@all")
        for rules in (["off"], ["on", ">other"]):
            node.acl("SETUSER", "default", *rules)
            with uninvited_node(node.peer_port()):
                expect_closed(node)

        # `default` is changed but open, and the only administrator.
        node.acl("SETUSER", "default", "nopass", "-flushall")
        node.acl("DELUSER", "admin", user="default")
        node.processes[1].stop()
        node.begin(1, admin_password_file=password_file)
        node.wait_ready([1])
        with uninvited_node(node.peer_port()):
            node.acl("WHOAMI")
            expect_closed(node)
            node.acl("SETUSER", "default", "on", "nopass", "~*", "+@all")
            expect_closed(node)


def profiles():
    message = run([QUORATE, "serve", "--profile", "?", "--check-config"])[2]
    names = re.findall(r"[a-z-]+", message[message.index("none"):].splitlines()[0])
    expect(len(names) >= 6, message)
    return [name for name in names if name != "replicas"]


for name in profiles():
    case(f"profile {name}: no port serves a foreign page or, once closed, a stranger")(
        lambda name=name: check_profile(name))


@case("a raft-keys request that waited for its node's first map obeys the users")
def before_the_map():
    with Serve(3) as nodes:
        def start(node):
            peers = [f"127.0.0.1:{nodes.peer((node + i - 1) % 3 + 1)}" for i in range(3)]
            nodes.options = ["--profile", "raft-keys", nodes.resp(node) + 5, *peers]
            nodes.start(node, cluster=None, peer=None)
        start(1)
        start(2)
        nodes.wait_ready([1, 2])
        with Resp(nodes.resp(1), WAIT_S) as admin:
            admin.ok("RPUSH", "cards", "4111")
            admin.ok("ACL", "SETUSER", "admin", "on", ">secret", "~*", "+@all")
            admin.ok("AUTH", "admin", "secret")
            admin.ok("ACL", "SETUSER", "default", "off")
            for node in (1, 2):
                nodes.processes[node].send_signal(signal.SIGSTOP)
            start(3)
            port = nodes.resp(3) + 5
            wait_until(lambda: http_get(port, "/admin/status")[0] == 200, WAIT_S, "node 3 answers")
            body = '{"type": "APPEND", "value": "theirs"}'
            with contextlib.ExitStack() as stack:
                address = ("127.0.0.1", port)
                clients = [stack.enter_context(socket.create_connection(address, WAIT_S))
                           for _ in range(2)]
                clients[0].sendall(b"GET /keys/cards HTTP/1.0\r\n\r\n")
                clients[1].sendall(f"POST /keys/cards HTTP/1.0\r\nContent-Length: {len(body)}"
                                   f"\r\n\r\n{body}".encode())
                for node in (1, 2):
                    nodes.processes[node].send_signal(signal.SIGCONT)
                for client in clients:
                    answer = client.recv(4096)
                    expect(answer.split()[1] in (b"401", b"503"), answer)
            wait_until(lambda: admin.command("LRANGE", "cards", 0, -1) == [b"4111"], WAIT_S,
                       "the list is unchanged")


@case("the port of replicas serves no foreign page that knows the published token")
def manager():
    manager = Manager(1)
    manager.start(flags=NAMES)
    expect_own_hosts(manager.port, "/nodes", {"Authorization": f"Bearer {TOKEN}"})
    equal(listening_ports(manager.process.pid), {manager.port})
    routes = dialect_routes("replicas", manager.port)
    expect_no_pages(manager.port, routes, {"Authorization": f"Bearer {TOKEN}"})
    manager.end()
    manager.token = "own"
    manager.start()
    expect_no_pages(manager.port, routes, {"Authorization": "Bearer guess"})
    equal(manager.ask("GET", "/nodes", None, {"Host": FOREIGN, "Authorization": "Bearer own"})[0],
          200)
    peer_port = manager.port + NODE_PORTS_AWAY + 2
    with uninvited_node(peer_port):
        ports = listening_ports(manager.pids()[0]) - {peer_port}
        expect(ports, "the manager's node has no client port")
        for port in ports:
            if first_answer(port, b"GET 1\r\n").startswith(b"-NOAUTH"):
                continue
            for method, path in routes_of(http_get(port, "/openapi.json")[2]):
                expect(path in PUBLIC or ask(port, method, path, {})[0] == 401, path)
    manager.end()


@case("the lab of quorate dev serves no foreign page")
def lab():
    documents.clear()
    with Cluster("--nodes", 1, "--base-port", free_base_port(1)) as dev:
        token = json.loads(http_get(dev.console, "/v1/cluster/lab")[2])["token"]
        (port,) = listening_ports(dev.process.pid)
        expect_no_pages(port, [("GET", "/v1/lab"), ("POST", "/v1/lab/heal")])
        login = {"Authorization": f"Bearer {token}"}
        equal(ask(port, "GET", "/v1/lab", {"Host": FOREIGN, **login})[0], 200)
        equal(ask(port, "POST", "/v1/lab/heal", {"Origin": f"http://{FOREIGN}", **login})[0], 403)


def expect_limits(node, port):
    def counted(name):
        page = http_get(node.http(1), "/metrics", headers=basic("admin"))[2].decode()
        return int(re.search(rf'^quorate_user_{name}\S*"default"}} (\d+)$', page, re.M)[1])

    path = "/status" if port == node.http(1) else "/1"
    request, answer = {"resp": (b"PING\r\n", b"+PONG"), "thrift": (HELLO, b"\x80\x01"),
                       "http": (f"GET {path} HTTP/1.1\r\nHost: a\r\n\r\n".encode(), b"HTTP/1.1 ")
                       }[node.ports[port]]
    wait_until(lambda: counted("connections") == 0, WAIT_S, "the last connection is closed")
    delays, refusals, count = counted("delays"), counted("refusals"), 80
    with socket.create_connection(("127.0.0.1", port), WAIT_S) as client:
        began = time.monotonic()
        client.sendall(request * count)
        received = b""
        while received.count(answer) < count:
            more = client.recv(65536)
            expect(more, f"port {port} has closed after {received[-200:]}")
            received += more
        # A slow machine may need longer for the requests than their limit allows them.
        expect(counted("delays") > delays or time.monotonic() - began > 0.5, f"port {port}")
        refusal = first_answer(port, request)
        expect(b"maxconnections=1" in refusal or (request, refusal) == (HELLO, b""), refusal)
        equal(counted("refusals"), refusals + 1)


@case("a user's limits on connections and requests hold on every kind of port")
def limits():
    for profile in "raft-keys", "ring":
        with Node(profile) as node:
            with Resp(node.resp(1), WAIT_S) as client:
                for words in (["admin", "on", ">secret", "~*", "+@all"],
                              ["default", "maxconnections=1", "maxrate=50"]):
                    wait_until(lambda words=words: client.command("ACL", "SETUSER", *words) == "OK",
                               WAIT_S, words)
            for port in node.ports:
                expect_limits(node, port)


@case("with optional TLS, only the connections that use it may name any host")
def optional_tls():
    authority = Authority()
    with Serve(1, options=[*authority.flags(), "--tls-mode", "optional"]) as node:
        node.start_all()
        for tls, wanted in ((context(authority.ca), 200), (None, 403)):
            equal(http_get(node.http(1), "/status", headers={"Host": FOREIGN}, tls=tls)[0], wanted)


@case("a page under a listed name may change keys, and http-hosts takes only names")
def setting():
    documents.clear()
    with Serve(1, options=NAMES) as node:
        node.start_all()
        for origin, wanted in (("proxy.example:8080", 200), ("a.db.example", 403)):
            headers = {"Host": "proxy.example:8080", "Origin": f"http://{origin}"}
            equal(ask(node.http(1), "PUT", "/v1/default/k", headers)[0], wanted, origin)
    for text in ("*", "*.", "http://a.example", "a.example:80", "a.example b.example", "a.*"):
        code, _, errors = run([QUORATE, "serve", "--check-config", "--http-hosts", text])
        equal(code, 2, text)
        contains(errors, f"http-hosts: '{text}' is neither")


if __name__ == "__main__":
    main()
