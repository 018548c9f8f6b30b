#!/usr/bin/python3
# takes: 10 s
"""`--url` and QUORATE_URL: one way to name a cluster, and keyspaces by name or number."""
import json
import select
import signal
import socket
import socketserver
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, STEADY_LEADERS, Process, Resp, Serve, answers_ping, case, contains,
                     equal, expect, free_base_port, main, need, new_directory, resp, run,
                     wait_until)
from helpers.settling import wait_settled
from helpers.shell_terminal import Terminal

# A node that holds an election is not ready, so a list would pass over it.
cluster = Serve(4, ["--shards", "2", *STEADY_LEADERS])
# Each node of a list gets a tenth of the timeout, by default 2 s. On a starved machine a healthy
# node can need more, above all to hash a password. Only a node that hangs uses all of its time.
LIST_TIMEOUT = ("--timeout-ms", 50000)
LOGIN_TIMEOUT = ("--timeout-ms", 300000)


def redis(node):
    return f"redis://127.0.0.1:{cluster.resp(node)}"


def http(node):
    return f"http://127.0.0.1:{cluster.http(node)}"


def cli(*words, code=0, url=None, stdin=b"", **env):
    """stdout, or stderr for a failure."""
    if url is not None:
        env["QUORATE_URL"] = url
    got, out, err = run([QUORATE, *words], env=env, stdin=stdin)
    equal(got, code, f"{words}: {out}{err}")
    return out if code == 0 else err


class Tunnel(socketserver.ThreadingTCPServer):
    """Forwards a port, as `ssh -L` does, and keeps what clients send."""
    allow_reuse_address = daemon_threads = True

    def __init__(self, port, target):
        super().__init__(("127.0.0.1", port), None)
        self.target = target
        self.sent = b""
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request, client_address):
        with socket.create_connection(("127.0.0.1", self.target)) as node:
            while data := (side := select.select([request, node], [], [])[0][0]).recv(65536):
                self.sent += data if side is request else b""
                (node if side is request else request).sendall(data)

    def __exit__(self, *ignored):
        self.shutdown()
        self.server_close()


def asked_node(*words, **env):
    return json.loads(cli("status", "-o", "json", *words, **env))["self"]


@case("every command takes the URL of either protocol, from the flag or the variable")
def every_command():
    cluster.start_all()
    dump = b'{"header": {}, "kvs": [{"key": "ZQ==", "value": "MQ=="}], "count": 1}'
    for url in http(2), redis(2):
        directory = new_directory() / "backup"
        cli("put", "a", "1", "--url", url)
        equal(cli("append", "a", "2", url=url), "2\n")
        equal(cli("shell", url=url, stdin=b"GET a\n"), "12\n")
        equal(asked_node(url=url), 2)
        contains(cli("scan", url=url), "a\n")
        for words in (["member", "list"], ["keyspace", "list"], ["user", "list"],
                      ["upgrade", "status"], ["inspect", "key", "a"], ["inspect", "conflicts"],
                      ["top", "--once", "--every-ms", "100", "--timeout-ms", "15000"],
                      ["backup", directory], ["bench", "--fill", "--keys", "5", "--clients", "1"]):
            cli(*words, url=url)
        contains(run([QUORATE, "doctor", "--all", "--url", url])[1], "answers")
        cli("import", "etcd", "-", "--replace", url=url, stdin=dump)
        with Serve(1, ["--shards", "1"]) as new:
            new.start_all()
            port = new.http(1) if url.startswith("http") else new.resp(1)
            cli("restore", directory, url=f"{url.rsplit(':', 1)[0]}:{port}")
            equal(resp(new.resp(1), "GET", "a"), b"12")
        cli("restore", directory, "--verify-only", url="redis://127.0.0.1:1")
        cli("delete", "a", url=url)


@case("an address without a scheme may be of either protocol, and older flags take URLs")
def spellings():
    cli("put", "k", "v", url=redis(1))
    for port in cluster.resp(3), cluster.http(3):
        equal(cli("get", "k", url=f"127.0.0.1:{port}"), "v\n")
        equal(asked_node(url=f"localhost:{port}"), 3)
    dead = "redis://127.0.0.1:1"  # A flag wins over the variable.
    equal(asked_node("--http", http(2) + "/", url=dead), 2)
    equal(cli("get", "k", "--host", f"127.0.0.1:{cluster.resp(2)}", url=dead), "v\n")
    equal(cli("get", "k", "--port", cluster.resp(2), url=dead), "v\n")
    equal(cli("shell", redis(2), url=dead, stdin=b"GET k\n"), "v\n")


@case("what names no cluster is refused with its cause, and no password is shown")
def refusals():
    for words, cause in (
            (["--url", "ftp://db1"], "scheme"), (["--url", "db1,,db2"], "host is missing"),
            (["--url", "redis://a,rediss://b"], "all entries use TLS or none"),
            (["--url", "redis://a/1,b/2"], "another keyspace"),
            (["--url", "a", "--port", "1"], "one of the two"),
            (["--host", "a:1", "--port", "2"], "--port is 2"),
            (["--url", "redis://a", "--tls"], "contradict"), (["-h", "db1"], "--url"),
            (["--keyspace", "a b"], "neither the number")):
        contains(cli("get", "k", *words, code=2), cause)
    err = cli("status", url="redis://u:hunter,2@db1", code=2)
    contains(err, "QUORATE_URL")
    contains(err, "%2C")
    expect("hunter" not in err, err)
    contains(cli("import", "redis", "dump.rdb", url=redis(1), code=2), "quorate import rdb")


@case("keyspaces go by name or number, also one that has no number")
def keyspaces():
    url = redis(1)
    cli("keyspace", "create", "carts", "--number", "20", "--shards", "1", url=url)
    cli("keyspace", "create", "plain", "--shards", "1", "--engine", "leaderless", url=url)
    cli("put", "k", "cart", "--keyspace", "carts", url=url)
    cli("put", "k", "none", url=url + "/plain")
    equal(cli("get", "k", url=http(1) + "/v1/20"), "cart\n")
    equal(cli("get", "k", "--keyspace", "default", url=url + "/20"), "v\n")
    equal(cli("shell", url=url + "/carts", stdin=b"GET k\nkeyspace plain\nGET k\n"),
          "cart\nOK\nnone\n")
    contains(cli("get", "k", "--keyspace", "nothing", url=url, code=1), "no keyspace 'nothing'")
    with Resp(cluster.resp(1)) as connection:
        contains(str(connection.command("SELECT", "nothing")), "not an integer")
    cli("inspect", "key", "k", "--keyspace", "0", url=url)
    dump = b'{"header": {}, "kvs": [{"key": "ZQ==", "value": "MQ=="}], "count": 1}'
    for name, reported in ("carts", 20), ("plain", "plain"):
        out = cli("import", "etcd", "-", "--replace", "-o", "json", "--keyspace", name, url=url,
                  stdin=dump)
        equal(json.loads(out)["keyspace"], reported)
        equal(cli("get", "e", "--keyspace", name, url=url), "1\n")
    for flags, wanted in (["--keyspace", "20"], ["carts"]), ([], ["default", "carts", "plain"]):
        directory = new_directory() / "backup"
        cli("backup", directory, *flags, url=url + "/0")  # The path does not narrow a backup.
        manifest = json.loads((directory / "manifest.json").read_text())["backup"]
        equal([each["name"] for each in manifest["keyspaces"]], wanted)
    contains(cli("keyspace", "alter", "20", "--rename", "baskets", url=url), "baskets")
    contains(cli("keyspace", "drop", "20", "--force", url=url), "baskets is dropped")


@case("import takes host, port, login and database from the source's URL")
def import_source():
    port = free_base_port(1)
    server = Process([need("redis-server"), "--port", port, "--save", "", "--bind", "127.0.0.1"],
                     new_directory())
    wait_until(lambda: answers_ping(port), 30, "Redis serves")
    with Resp(port) as source:
        source.ok("SELECT", 3)
        source.ok("SET", "from", "three")
        source.ok("CONFIG", "SET", "requirepass", "p@ss")
    for login in ":p%40ss", "default:p@ss", "p%40ss":
        cli("import", "redis", f"redis://{login}@127.0.0.1:{port}/3", "--skip", url=http(1))
    equal(cli("get", "from", url=http(1)), "three\n")
    contains(cli("import", "redis", f"redis://127.0.0.1:{port}/3", "--db", "1", url=http(1),
                 code=2), "another database")
    server.kill()


@case("a list passes over nodes that are down, hang, or have no cluster")
def failover():
    with socket.create_server(("127.0.0.1", 0)) as silent, Serve(2) as unformed:
        unformed.start(1)
        wait_until(lambda: answers_ping(unformed.resp(1)), 30, "the lone node listens")
        hanging = f"127.0.0.1:{silent.getsockname()[1]}"
        equal(asked_node(*LIST_TIMEOUT, url=f"http://127.0.0.1:1,{hanging},"
                         f"127.0.0.1:{unformed.http(1)},127.0.0.1:{cluster.http(3)}"), 3)
        lone = f"127.0.0.1:{unformed.resp(1)}"
        equal(cli("get", "k", *LIST_TIMEOUT, url=f"redis://{lone}, {http(2)}"), "v\n")
        contains(cli("status", *LIST_TIMEOUT, url=f"redis://127.0.0.1:1,{lone}"), "starting")
    err = cli("get", "k", url="redis://127.0.0.1:1,127.0.0.1:2", code=1)
    contains(err, "127.0.0.1:1: Connection refused")
    contains(err, "127.0.0.1:2: Connection refused")


@case("a shell at a terminal goes on at the next node when its node dies")
def shell_failover():
    url = f"{redis(4)},{redis(1)}"
    shell = Terminal(new_directory(), "--url", url, *LIST_TIMEOUT)
    contains(shell.type("PING\n"), "PONG")
    cluster.processes[4].stop(signal.SIGKILL)
    contains(shell.type("PING\n"), "no answer")
    contains(shell.type("PING\n"), "PONG")
    equal(shell.close(), 0)
    cli("bench", "--fill", "--keys", "5", "--clients", "2", *LIST_TIMEOUT, url=url)


@case("the login comes from the URL, and what the URL lacks from the variables")
def login():
    url, get = http(1), ("get", "k", *LOGIN_TIMEOUT)
    cli("user", "set", "app", "on ~* &* +@all", "--password-stdin", *LOGIN_TIMEOUT, url=url,
        stdin=b"p@ss,w\n")
    cluster.start(4)  # Closing the cluster needs every member.
    wait_settled(cluster)
    cli("user", "set", "default", "off", url=url)
    equal(cli(*get, url=f"http://app:p%40ss%2Cw@127.0.0.1:{cluster.http(1)}"), "v\n")
    equal(asked_node(url=f"redis://app@127.0.0.1:{cluster.resp(1)}", QUORATE_PASSWORD="p@ss,w"), 1)
    contains(cli(*get, url=url, code=1), "QUORATE_PASSWORD")
    contains(cli(*get, url=f"redis://app:x@127.0.0.1:{cluster.resp(1)},{redis(2)}", code=1),
             "WRONGPASS")


@case("behind a tunnel, the password goes to no port that was only guessed")
def guessed_ports():
    login = {"QUORATE_USER": "app", "QUORATE_PASSWORD": "p@ss,w"}
    base = free_base_port(1)
    with Tunnel(base, cluster.resp(1)) as to_resp, Tunnel(base + 1, cluster.http(1)) as to_http:
        contains(cli("status", url=f"redis://127.0.0.1:{base}", code=1, **login), "was not sent")
        expect(b"p@ss,w" in to_resp.sent)
        expect(b"GET /status" in to_http.sent and b"Authorization" not in to_http.sent)
        contains(cli("get", "k", url=f"http://127.0.0.1:{base + 1}", code=1, **login),
                 "was not sent")
        # A guess is still good when it shows its cluster without a login.
        cli("user", "set", "default", "on nopass +info", url=http(1), **login)
        equal(asked_node(url=f"redis://127.0.0.1:{base}", **login), 1)


if __name__ == "__main__":
    main()
