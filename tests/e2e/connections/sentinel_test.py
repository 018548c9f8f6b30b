#!/usr/bin/python3
# takes: 25 s
"""Sentinel clients leave a master that is killed, cut off or frozen.

The libraries run with the settings of docs/guide/migrating.md, on a cluster with TLS and users.
"""
import base64
import http.client
import json
import re
import sys
import time
import urllib.parse

import e2e_path  # noqa: F401
import node_packages
from harness import (DEFAULT_SHARDS, ROOT, STEADY_LEADERS, Dev, Error, Process, Resp, Serve,
                     case, contains, encode, equal, expect, main, need, new_directory, note,
                     wait_until)
from helpers.tls_harness import TlsResp, context

LIMIT_S = 60
ADMIN = ("admin", "an-administrator-password")
SHOP = ("shop", "a-shop-password")

# Each prints the time at which every acknowledged write was sent, and at which it was answered.
IOREDIS = """
const fs = require('fs'), Redis = require('ioredis'), password = process.argv[1];
%s
redis.on('error', () => {});
(async () => { for (;;) {
  const sent = Date.now() / 1000;
  await redis.incr('ioredis').then(() => console.log(sent, Date.now() / 1000), console.error);
  await new Promise(done => setTimeout(done, 50));
} })();
"""
REDIS_PY = """
import sys, time
from redis import RedisError
from redis.sentinel import Sentinel
password = sys.argv[1]
%s
while True:
    sent = time.time()
    try:
        redis.incr("redis-py")
        print(sent, time.time(), flush=True)
    except RedisError as error:
        print(repr(error), file=sys.stderr, flush=True)
    time.sleep(0.05)
"""


class Cluster(Dev):
    def __init__(self):
        password = new_directory() / "password"
        password.write_text(ADMIN[1])
        password.chmod(0o600)
        super().__init__(3, options=["--tls", "--", "--admin-password-file", password,
                                     DEFAULT_SHARDS, "--prefer-leader-ms", 0])
        self.ca = self.directory / "data" / "certs" / "ca.crt"

    def start(self):
        super().start()
        with self.client(1, ADMIN) as admin:
            admin.ok("SELECT", 1)
            admin.ok("SET", "claimed", 1)
            admin.ok("ACL", "SETUSER", SHOP[0], "on", f">{SHOP[1]}", "keyspace=1", "~*", "+@all",
                     "-@admin", "resetchannels")
        self.https("POST", "/v1/cluster/keyspaces",
                   json.dumps({"name": "carts", "number": 2, "engine": "leaderless", "shards": 1}))

    def client(self, node, login=ADMIN, port=None):
        client = TlsResp(port or self.standalone(node), context(self.ca))
        client.socket.settimeout(LIMIT_S)  # A socket that has timed out cannot be read again.
        wait_until(lambda: client.command("AUTH", *login) == "OK", LIMIT_S, "the login")
        return client

    def https(self, method, path, body=None):
        connection = http.client.HTTPSConnection("127.0.0.1", self.http(1), timeout=LIMIT_S,
                                                 context=context(self.ca))
        login = base64.b64encode(":".join(ADMIN).encode()).decode()
        connection.request(method, path, body, {"Authorization": f"Basic {login}",
                                                "Content-Type": "application/json"})
        answer = connection.getresponse()
        text = answer.read()
        connection.close()
        expect(answer.status < 300, text)
        return json.loads(text)

    def lab(self, path):
        if not hasattr(self, "access"):
            self.access = self.https("GET", "/v1/cluster/lab")
        connection = http.client.HTTPConnection(urllib.parse.urlsplit(self.access["url"]).netloc,
                                                timeout=LIMIT_S)
        connection.request("POST", f"/v1/lab{path}",
                           headers={"Authorization": f"Bearer {self.access['token']}"})
        equal(connection.getresponse().status, 200, path)
        connection.close()

    def master(self):
        """Once all nodes name the same one."""
        def agreed():
            ports = set()
            for node in self.all_nodes():
                with self.client(node) as client:
                    address = client.command("SENTINEL", "get-master-addr-by-name", "mymaster")
                ports.add(address and int(address[1]))
            return next((node for node in self.all_nodes() if {self.standalone(node)} == ports), 0)
        return wait_until(agreed, LIMIT_S, "all nodes name one master")

    def recipe(self, language):
        text = (ROOT / "docs" / "guide" / "migrating.md").read_text()
        block = re.search(rf"^```{language}\n(.*?)^```", text, re.M | re.S).group(1)
        block = re.sub(r"db(\d)(\W+(?:port: )?)7483",
                       lambda match: f"127.0.0.1{match[2]}{self.standalone(int(match[1]))}", block)
        return block.replace("trusted.crt", str(self.ca))


cluster = Cluster()


def started():
    if cluster.process is None:
        cluster.start()
        cluster.lab("/heal")
    return cluster


def start_writers():
    node_packages.install()
    directory = new_directory()
    return {"ioredis": Process([need("node"), "-e", IOREDIS % cluster.recipe("js"), SHOP[1]],
                               directory, "ioredis", env=node_packages.ENVIRONMENT),
            "redis-py": Process([sys.executable, "-c", REDIS_PY % cluster.recipe("python"),
                                 SHOP[1]], directory, "redis-py")}


def first_write_after(writer, moment):
    """When the first write that was sent after `moment` was acknowledged."""
    def found():
        expect(writer.is_running(), writer.stderr)
        times = [line.split() for line in writer.stdout().split("\n")[:-1]]
        return next((float(done) for sent, done in times if float(sent) > moment), None)
    try:
        return wait_until(found, LIMIT_S, "a write")
    except AssertionError as why:
        raise AssertionError(f"{why}: {writer.stderr()[-1000:]}") from None


def survive(writers, fault, repair):
    victim = cluster.master()
    for writer in writers.values():
        first_write_after(writer, time.time())
    began = time.time()
    cluster.lab(f"/nodes/{victim}/{fault}")
    struck = time.time() + 0.2
    pauses = {name: first_write_after(writer, struck) - began for name, writer in writers.items()}
    note(f"{fault}: " + ", ".join(f"{name} {pause:.1f} s" for name, pause in pauses.items()))
    cluster.lab(f"/nodes/{victim}/{repair}")


def survive_all(*faults):
    started()
    writers = start_writers()
    try:
        for fault, repair in faults:
            survive(writers, fault, repair)
    finally:
        for writer in writers.values():
            writer.kill()


@case("ioredis and redis-py write again after the master is killed, and after it is cut off")
def libraries():
    survive_all(("kill", "restart"), ("isolate", "rejoin"))


@case("ioredis and redis-py write again after the master is paused", long_only=True)
def libraries_after_pause():
    survive_all(("pause", "resume"))


def expect_closed_after(client, *prefixes):
    reply = client.read()
    expect(isinstance(reply, Error) and str(reply).startswith(prefixes), reply)
    equal(client.file.read(), b"", "what follows the error")


@case("a master that is cut off is replaced in events, and sends away those who need a leader")
def cut_off():
    started()
    old = cluster.master()
    other = old % 3 + 1
    listener, everything = cluster.client(other, SHOP), cluster.client(other)
    writer, waiter, subscriber, reader, carts = (cluster.client(old) for _ in range(5))
    released = cluster.client(old, port=cluster.resp(old))
    listener.ok("SENTINEL", "get-master-addr-by-name", "shop")
    listener.ok("SUBSCRIBE", "+switch-master")
    everything.ok("PSUBSCRIBE", "*")
    subscriber.ok("SUBSCRIBE", "news")
    reader.ok("SET", "kept", "yes")
    wait_until(lambda: carts.command("SELECT", 2) == "OK", LIMIT_S, "the keyspace is known")
    waiter.send(encode("BLPOP", "nothing", 0))
    wait_until(lambda: b"blocked_clients:1" in reader.ok("INFO", "clients"), LIMIT_S, "it blocks")

    cluster.lab(f"/nodes/{old}/isolate")
    wait_until(lambda: reader.ok("ROLE")[0] == b"slave", LIMIT_S, "it stops being the master")
    events = [listener.read()[2].split() for _ in range(2)]
    equal([event[0] for event in events], [b"mymaster", b"shop"])
    # Changes within a second share one event, which then begins with an earlier master.
    equal(events[0][1:4:2], [b"127.0.0.1"] * 2)
    expect(int(events[0][2]) in map(cluster.standalone, cluster.all_nodes()), events)
    expect(int(events[0][4]) in {cluster.standalone(node) for node in {1, 2, 3} - {old}}, events)
    equal(everything.command("PING"), [b"pong", b""], "what a pattern for everything gets")
    expect_closed_after(waiter, "CLUSTERDOWN", "OUTCOMEUNKNOWN")
    equal(subscriber.file.read(), b"")
    writer.send(encode("SET", "refused", 1) + encode("PING"))
    expect_closed_after(writer, "CLUSTERDOWN")
    equal(reader.command("SENTINEL", "get-master-addr-by-name", "mymaster"), None)
    contains(reader.ok("INFO", "replication"), "role:slave")
    equal(reader.ok("GET", "kept", "LEVEL", "local"), b"yes")
    equal(carts.ok("SET", "cart", 1, "LEVEL", "one"), "OK")
    equal(carts.ok("ROLE")[0], b"master")
    equal(released.ok("ROLE")[0], b"slave")

    cluster.lab("/heal")
    wait_until(lambda: reader.ok("ROLE")[0] == b"master", LIMIT_S, "it serves again")
    equal(reader.ok("GET", "refused"), None)


@case("clients cannot publish to +switch-master, alone, in a transaction or in a script")
def reserved():
    with started().client(1) as listener, cluster.client(2) as client:
        listener.ok("SUBSCRIBE", "+switch-master", "end")
        listener.read()
        wait_until(lambda: client.ok("PUBLISH", "end", "not yet") == 1, LIMIT_S, "a link")
        forged = ("+switch-master", "mymaster a 1 b 2")
        contains(str(client.command("PUBLISH", *forged)), "reserved")
        client.ok("MULTI")
        client.ok("PUBLISH", *forged)
        equal(client.ok("EXEC"), [0])
        client.ok("EVAL", "redis.call('publish', ARGV[1], ARGV[2])", 0, *forged)
        client.ok("PUBLISH", "end", "end")
        for message in iter(lambda: listener.read()[2], b"end"):
            expect(b"a 1 b 2" not in message, message)


@case("a sentinel listener says that it is one, names the stand-alone port, and serves no data")
def sentinel_listener():
    with Serve(3, [DEFAULT_SHARDS, *STEADY_LEADERS]) as nodes:
        for node in nodes.all_nodes():
            port = nodes.standalone(node)
            nodes.start(node, listener=f"name=watch,listen=127.0.0.1:{port + 1},mode=sentinel "
                                       f"name=plain,listen=127.0.0.1:{port},mode=standalone")
        nodes.wait_ready()
        old = nodes.leader()
        other = old % 3 + 1
        with Resp(nodes.standalone(other) + 1, LIMIT_S) as client:
            address = [b"127.0.0.1", b"%d" % nodes.standalone(old)]
            wait_until(lambda: client.ok("SENTINEL", "get-master-addr-by-name", "mymaster") ==
                       address, LIMIT_S, "it names the leader")
            contains(client.ok("INFO"), "redis_mode:sentinel")
            contains(client.ok("INFO"), f"status=ok,address=127.0.0.1:{nodes.standalone(old)}")
            equal(client.ok("ROLE"), [b"sentinel", [b"mymaster"]])
            wait_until(lambda: len(client.ok("SENTINEL", "sentinels", "mymaster")) == 2, LIMIT_S,
                       "it knows the others")
            equal({int(peer[5]) for peer in client.ok("SENTINEL", "sentinels", "mymaster")},
                  {nodes.standalone(node) + 1 for node in {1, 2, 3} - {other}})
            contains(str(client.command("GET", "k")), "unknown command")
            client.ok("PSUBSCRIBE", "*")
            with Resp(nodes.standalone(other)) as application:
                equal(application.ok("PUBLISH", "news", "private"), 0)
            nodes.processes[old].kill()
            with Resp(nodes.standalone(other), LIMIT_S) as late:
                wait_until(lambda: late.ok("SENTINEL", "get-master-addr-by-name", "mymaster")
                           not in (None, address), LIMIT_S, "it names another master")
                late.ok("SUBSCRIBE", "+switch-master")
                equal([client.read()[2] for _ in range(2)], [b"+odown", b"+switch-master"])
                equal(late.ok("PING"), [b"pong", b""], "what one gets that subscribed afterwards")


if __name__ == "__main__":
    main()
