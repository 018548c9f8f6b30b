#!/usr/bin/python3
# takes: 15 s
"""Rolling restarts behind the nginx and HAProxy configurations of packaging/.

Only the addresses of those files are replaced. Clients repeat a request, with its id, after an
error, as the HTTP guide tells them to; how often they had to is reported.
"""
import base64
import collections
import http.client
import json
import os
import re
import shutil
import socket
import threading
import time
import urllib.parse

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, ROOT, Process, Resp, Serve, Skip, case, equal, expect,
                     free_base_port, http_get, main, note, resp, run, wait_until)
from helpers.tls_harness import Authority, TlsServe, context

ROUNDS = 10 if LONG else 1
LIMIT_S = 60
PAUSE_S = 0.002 if LONG else 0.02  # Between a client's requests.
CHANGES = "/v1/cluster/keyspaces/default/changes"


def find_program(name):
    path = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if path is None:
        raise Skip(f"{name} is not installed")
    return path


def localized(name, cluster, port):
    """The packaged file with the test's addresses. The proxy gets `port` and the one after it."""
    def server(match):
        node = int(match[1])
        own = cluster.http(node) if match[2] == "7481" else cluster.standalone(node)
        return f"127.0.0.1:{own}" + (f" check port {cluster.http(node)}" if match[3] else "")
    text = (ROOT / "packaging" / name).read_text()
    text = re.sub(r"10\.0\.0\.(\d):(748[13])( check port 7481)?", server, text)
    text = re.sub(r"(listen|bind) :?8(080|443)", rf"\1 127.0.0.1:{port}", text)
    text = text.replace("bind :6379", f"bind 127.0.0.1:{port + 1}")
    expect(not re.search(r"10\.0\.0|\b(748\d|8080|6379)\b", text), f"an address is left: {text}")
    text = text.replace("/etc/quorate/", f"{cluster.directory}/")
    path = cluster.directory / name
    path.write_text(text)
    return path


def start_nginx(cluster, port, name="nginx.conf"):
    directory = cluster.directory
    temporary = "".join(f"{kind}_temp_path {directory}/{kind};"
                        for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (directory / "main.conf").write_text(
        f"daemon off; master_process off; pid {directory}/nginx.pid; error_log stderr; events {{}}"
        f"http {{ access_log off; {temporary} include {localized(name, cluster, port)}; }}")
    return Process([find_program("nginx"), "-e", "stderr", "-p", directory, "-c",
                    directory / "main.conf"], directory, "nginx")


def start_haproxy(cluster, port, name="haproxy.cfg"):
    return Process([find_program("haproxy"), "-db", "-f", localized(name, cluster, port)],
                   cluster.directory, "haproxy")


def start_nodes(cluster, nodes):
    for node in nodes:
        cluster.start(node, listener="name=standalone,mode=standalone,"
                                     f"listen=127.0.0.1:{cluster.standalone(node)}")
    cluster.wait_ready(nodes)


class Client(threading.Thread):
    """Calls `step` again and again, on one kept connection to the proxy."""

    def __init__(self, port):
        super().__init__(daemon=True)
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=LIMIT_S)
        self.repeated = collections.Counter()
        self.steps = 0
        self.stopping = False
        self.failure = None

    def ask(self, method, path, body=None):
        """The body of the 200 that the request gets in the end."""
        headers = {}
        if method != "GET":
            headers = {"Idempotency-Key": f"{int(time.time() * 1000)}-{os.urandom(8).hex()}",
                       "Content-Type": "application/octet-stream"}

        def attempt():
            try:
                self.connection.request(method, path, body, headers)
                response = self.connection.getresponse()
                answer = response.read()
            except (OSError, http.client.HTTPException) as error:
                self.connection.close()
                self.repeated[type(error).__name__] += 1
                return None
            if response.status in (502, 503, 504):
                self.repeated[response.status] += 1
                return None
            equal(response.status, 200, f"{method} {path}: {answer}")
            return (answer,)
        return wait_until(attempt, LIMIT_S, f"an answer to {method} {path}")[0]

    def run(self):
        try:
            while not self.stopping:
                self.step()
                self.steps += 1
                time.sleep(PAUSE_S)
        except Exception as error:  # Raised again in the main thread.
            self.failure = error

    def check(self):
        if self.failure is not None:
            raise self.failure
        return True

    def finish(self):
        self.stopping = True
        self.join(2 * LIMIT_S)
        self.check()
        expect(not self.is_alive(), "a client hangs")


class Writer(Client):
    def step(self):
        self.ask("PUT", f"/v1/default/key/{self.steps}", str(self.steps))


class Counter(Client):
    """A lost increment and one that is carried out twice both show in the next number."""

    def step(self):
        answer = json.loads(self.ask("POST", "/v1/default/counter?increment=1"))
        equal(answer["number"], self.steps + 1, "the counter")


class Reader(Client):
    def __init__(self, port, writer):
        super().__init__(port)
        self.writer = writer

    def step(self):
        last = self.writer.steps - 1
        if last >= 0:
            equal(int(self.ask("GET", f"/v1/default/key/{last}")), last, "an acknowledged write")


class Poller(Client):
    """Follows the keys with a prefix. Its polls outlast the test unless they are answered."""

    def __init__(self, port, prefix):
        super().__init__(port)
        self.prefix = prefix
        self.position = json.loads(self.ask("GET", CHANGES))["position"]
        self.keys = set()
        self.has_missed = False

    def step(self):
        query = urllib.parse.urlencode({"from": self.position, "prefix": self.prefix,
                                        "wait": 30000})
        page = json.loads(self.ask("GET", f"{CHANGES}?{query}"))
        self.position = page["position"]
        self.has_missed |= page["missed"]
        self.keys |= {change["key"] for change in page["changes"]}
        self.stopping |= f"{self.prefix}end" in self.keys


def wait_for_progress(clients):
    for client, steps in [(client, client.steps) for client in clients]:
        wait_until(lambda: client.check() and client.steps >= steps + 5, 2 * LIMIT_S,
                   f"the {type(client).__name__} goes on")


def serves_without_errors(port):
    """Enough requests for each node to have its turn twice."""
    return all(http_get(port, "/v1/default/counter")[0] == 200 for _ in range(6))


def restart_under_load(cluster, port):
    writer, counter = Writer(port), Counter(port)
    busy = [writer, counter, Reader(port, writer)]
    pollers = [Poller(port, "key/"), *(Poller(port, "quiet/") for _ in range(3))]
    for client in busy + pollers:
        client.start()
    wait_for_progress(busy)
    for node in list(cluster.all_nodes()) * ROUNDS:
        equal(cluster.processes[node].stop(limit_s=LIMIT_S), 0)
        wait_until(lambda: serves_without_errors(port), LIMIT_S, f"the proxy avoids node {node}")
        wait_for_progress(busy)
        start_nodes(cluster, [node])
        wait_for_progress(busy)
    for client in busy:
        client.finish()
    for prefix in ("key/", "quiet/"):
        writer.ask("PUT", f"/v1/default/{prefix}end", "end")
    written = {f"key/{number}" for number in range(writer.steps)}
    for poller in pollers:
        poller.join(2 * LIMIT_S)
        poller.finish()
    equal([poller.keys for poller in pollers[1:]], [{"quiet/end"}] * 3)
    # The last change of another shard may come after the end mark.
    follower = pollers[0]
    while not follower.has_missed and not written <= follower.keys:
        known = len(follower.keys)
        began = time.monotonic()
        follower.step()
        expect(len(follower.keys) > known or time.monotonic() - began < 25, "changes are missing")
    for number in range(writer.steps):
        equal(int(writer.ask("GET", f"/v1/default/key/{number}")), number)
    equal(int(writer.ask("GET", "/v1/default/counter")), counter.steps)
    repeated = sum((client.repeated for client in busy + pollers), collections.Counter())
    note(f"{3 * ROUNDS} restarts, {writer.steps + counter.steps} acknowledged writes, "
         f"repeated by clients: {dict(repeated)}")


def check_requests_pass_unchanged(cluster, port):
    client = Client(port)
    value = os.urandom(1500000)  # Above nginx's default limit.
    client.ask("PUT", "/v1/default/a//b%2Fc%20d", value)
    expect(client.ask("GET", "/v1/default/a//b%2Fc%20d") == value, "the value differs")
    wait_until(lambda: resp(cluster.resp(1), "STRLEN", "a//b/c d") == len(value), LIMIT_S,
               "the key is as the client wrote it")


def probe_count(cluster, node):
    """Rounds of HAProxy's probes: each of its two listeners sends one."""
    metrics = http_get(cluster.http(node), "/metrics")[2].decode()
    return int(re.search(r'_count{op="nothing",level="linearizable"} (\d+)', metrics)[1]) // 2


def run_behind(start_proxy, also=lambda port: None):
    with Serve(3, ["--shards", "2"]) as cluster:
        start_nodes(cluster, cluster.all_nodes())
        port = free_base_port(1)
        proxy = start_proxy(cluster, port)
        try:
            wait_until(lambda: expect(proxy.is_running(), proxy.stderr) or
                       http_get(port, "/livez")[0] == 200, LIMIT_S, "the proxy serves")
            restart_under_load(cluster, port)
            check_requests_pass_unchanged(cluster, port)
            also(port)
        finally:
            proxy.kill()


@case("a rolling restart behind nginx loses no acknowledged write")
def behind_nginx():
    run_behind(start_nginx)


@case("nginx repeats no write that a node has read, and passes over a node that is down")
def no_repeats():
    """In place of nodes 2 and 3 are servers that hang up after they have read a request."""
    seen = []

    def hang_up(listener):
        while True:
            with listener.accept()[0] as connection:
                seen.append(connection.recv(65536).split()[0].decode())

    nodes, port = Serve(3), free_base_port(1)
    for node in (2, 3):
        listener = socket.create_server(("127.0.0.1", nodes.http(node)))
        threading.Thread(target=hang_up, args=(listener,), daemon=True).start()
    proxy = start_nginx(nodes, port)
    try:
        wait_until(lambda: socket.create_connection(("127.0.0.1", port)).close() is None, LIMIT_S,
                   "the proxy listens")
        methods = ["PUT", "DELETE", "POST"] * 3
        equal([http_get(port, "/v1/default/k", method, body=b"v")[0] for method in methods],
              [502] * len(methods))
        equal(seen, methods)
    finally:
        proxy.kill()


@case("a rolling restart behind HAProxy loses no acknowledged write")
def behind_haproxy():
    def redis_port(port):
        wait_until(lambda: resp(port + 1, "GET", "key/0") == b"0", LIMIT_S, "Redis clients pass")
    run_behind(start_haproxy, redis_port)


@case("HAProxy keeps serving the default keyspace while a one-replica keyspace has lost its node")
def single_replica():
    with Serve(3, ["--shards", "2"]) as cluster:
        start_nodes(cluster, cluster.all_nodes())
        code, out, err = run([QUORATE, "keyspace", "create", "cache", "--rf", 1, "--shards", 3,
                              "--http", f"127.0.0.1:{cluster.http(1)}"])
        equal(code, 0, out + err)
        port = free_base_port(1)
        proxy = start_haproxy(cluster, port)
        try:
            wait_until(lambda: http_get(port, "/livez")[0] == 200, LIMIT_S, "the proxy serves")
            counter = Counter(port)
            counter.start()
            cluster.processes[3].kill()
            # By its third failed probe of a node HAProxy would have taken it out.
            probes = probe_count(cluster, 1) + 3, probe_count(cluster, 2) + 3
            wait_until(lambda: all(probe_count(cluster, node) >= probes[node - 1]
                                   for node in (1, 2)), LIMIT_S, "HAProxy probes")
            expect(not re.search(r"node[12] is DOWN", proxy.stderr()), proxy.stderr)
            wait_for_progress([counter])
            counter.finish()
            equal(wait_until(lambda: resp(port + 1, "GET", "counter"), LIMIT_S, "a read"),
                  str(counter.steps).encode())
            wait_until(lambda: http_get(port, "/readyz/cache")[0] == 503, LIMIT_S, "it is missed")
        finally:
            proxy.kill()


def secure_socket(port, settings):
    return settings.wrap_socket(socket.create_connection(("127.0.0.1", port), LIMIT_S),
                                server_hostname="quorate.example")


def secure_status(port, settings, method, login):
    connection = http.client.HTTPConnection("quorate.example", port)
    connection.sock = secure_socket(port, settings)
    try:
        headers = {"Authorization": "Basic " + base64.b64encode(login).decode()} if login else {}
        connection.request(method, "/v1/default/k", "v" if method == "PUT" else None, headers)
        return connection.getresponse().status
    finally:
        connection.close()


def secure_get(port, settings):
    client = Resp.__new__(Resp)
    client.socket = secure_socket(port, settings)
    client.file = client.socket.makefile("rb")
    with client:
        client.ok("AUTH", "shop", "secret")
        return client.command("GET", "k")


@case("the TLS configurations serve a user, refuse others, and survive the loss of a node")
def with_tls():
    authority = Authority()
    authority.cert("node", "db", "quorate.example")
    settings = context(authority.ca)
    password = authority.directory / "password"
    password.write_text("an administrator's password")
    password.chmod(0o600)
    options = [*authority.flags("db"), "--admin-password-file", password, "--shards", "1"]
    with TlsServe(3, settings, options) as cluster:
        start_nodes(cluster, cluster.all_nodes())
        with cluster.client() as admin:
            admin.ok("AUTH", "admin", password.read_text())
            admin.ok("ACL", "SETUSER", "shop", "on", ">secret", "~*", "+@all", "-@admin")
        shutil.copy(authority.ca, cluster.directory)
        (cluster.directory / "balancer.pem").write_text(
            "".join(path.read_text() for path in authority.pair("db")))
        nginx, haproxy = free_base_port(1), free_base_port(1)
        proxies = [start_nginx(cluster, nginx, "nginx-tls.conf"),
                   start_haproxy(cluster, haproxy, "haproxy-tls.cfg")]

        def serve():
            for proxy in proxies:
                expect(proxy.is_running(), proxy.stderr)
            return all(secure_status(port, settings, "PUT", b"shop:secret") == 200 and
                       secure_status(port, settings, "GET", None) == 401 and
                       secure_get(haproxy + 1, settings) == b"v"
                       for _ in range(3) for port in (nginx, haproxy))
        try:
            wait_until(serve, LIMIT_S, "both proxies serve")
            cluster.processes[1].kill()
            wait_until(serve, LIMIT_S, "both proxies avoid the lost node")
        finally:
            for proxy in proxies:
                proxy.kill()


if __name__ == "__main__":
    main()
