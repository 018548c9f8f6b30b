#!/usr/bin/python3
"""Many users share a cluster: their limits, and how an operator sees who loads it."""
# takes: 25 s
import base64
import contextlib
import json
import re
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, contains, encode, equal, expect, http_get,
                     main, run, wait_until)

WAIT_S = 60
CLIENTS_MAX = 24
nodes = Serve(2, options=["--clients-max", CLIENTS_MAX])


def tool(*words):
    return run([QUORATE, *words, "--url", f"http://127.0.0.1:{nodes.http(1)}"])


def set_user(name, rules):
    if not nodes.processes:
        nodes.start_all()
    wait_until(lambda: tool("user", "set", name, f"on nopass ~* {rules}")[0] == 0, WAIT_S, name)


def try_login(user, node=1):
    """The connection, or the error."""
    client = Resp(nodes.resp(node), WAIT_S)
    reply = client.command("AUTH", user, "any")
    if reply == "OK":
        return client
    client.close()
    return reply


def log_in(user, node=1):
    def attempt():
        client = try_login(user, node)
        return None if isinstance(client, Error) else client
    return wait_until(attempt, WAIT_S, f"{user} logs in")


def request(user, method, path, body=None):
    login = base64.b64encode(f"{user}:any".encode()).decode()
    return http_get(nodes.http(1), path, method, body=body, limit_s=WAIT_S,
                    headers={"Authorization": f"Basic {login}", "Content-Type": "application/json"})


def metric(name, user):
    page = http_get(nodes.http(1), "/metrics")[2].decode()
    return float(re.search(rf'^quorate_user_{name}{{user="{user}"}} (\S+)$', page, re.M)[1])


def client_findings():
    findings = json.loads(tool("doctor", "-o", "json")[1])["findings"]
    return [(each["result"], each["text"]) for each in findings if each["check"] == "clients"]


@case("a flood waits for maxrate and loses nothing, while others are served and top names it")
def flood():
    set_user("flooder", "+@all -@admin maxrate=20")
    count = 5000
    with log_in("flooder") as first, log_in("flooder", 2) as second, log_in("default") as other:
        for client in first, second:
            client.send(encode("INCR", "flood") * count)

        def flooder_in_top():
            users = json.loads(tool("top", "--view", "users", "-o", "json")[1])["users"]
            return [row for row in users if row["user"] == "flooder" and row["connections"] == 2
                    and all(value > 0 for name, value in row.items()
                            if name not in ("user", "refusals_per_second"))]
        wait_until(flooder_in_top, WAIT_S, "top adds up both nodes")
        contains(tool("top", "--view", "users", "--once")[1], "flooder")
        contains(tool("user", "list")[1], "maxrate=20")
        expect(int(other.ok("GET", "flood")) < count, "the flood is held back")
        set_user("flooder", "maxrate=0")
        replies = [client.read() for client in (first, second) for _ in range(count)]
        equal(sorted(replies), list(range(1, 2 * count + 1)))


@case("commands, batches and single requests over HTTP count toward the same rate")
def http_rate():
    rate, count = 200, 150
    set_user("web", f"+@all -@admin maxrate={rate}")
    log_in("web").close()
    began = time.monotonic()
    status, _, body = request("web", "POST", "/v1/cluster/keyspaces/default/commands",
                              json.dumps([["INCR", "web"]] * count))
    equal((status, len(json.loads(body)["results"])), (200, count))
    batch = json.dumps([{"op": "get", "key": "web"}] * count)
    status, _, body = request("web", "POST", "/v1/default", batch)
    equal(status, 200, body)
    equal(request("web", "GET", "/v1/default/web")[::2], (200, str(count).encode()))
    # No machine can be too slow for this: beyond the savings of 100, the rate is an upper bound.
    expect(time.monotonic() - began >= (2 * count - 100) / rate - 0.01)
    equal(metric("requests_total", "web"), 2 * count + 4)
    wait_until(lambda: metric("connections", "web") == 0, WAIT_S, "its connections are closed")


@case("CLIENT LIST and the metrics count the requests, bytes and time of a user")
def counts():
    set_user("counted", "+@all -@admin")
    with log_in("counted") as client, log_in("default") as operator:
        commands = [("SET", "counted", "v" * 1000), ("GET", "counted")]
        for command in commands:
            client.ok(*command)
        line, = (line for line in operator.ok("CLIENT", "LIST").decode().splitlines()
                 if "user=counted" in line)
    fields = dict(field.split("=") for field in line.split())
    received = sum(len(encode(*words)) for words in [("AUTH", "counted", "any"), *commands])
    sent = len("+OK\r\n+OK\r\n$1000\r\n\r\n") + 1000
    equal([int(fields[name]) for name in ("tot-cmds", "tot-net-in", "tot-net-out")],
          [3, received, sent])
    equal([metric(f"{name}_total", "counted")
           for name in ("requests", "input_bytes", "output_bytes")],
          [3, received, sent])
    expect(int(fields["tot-usec"]) > 0 and metric("request_seconds_total", "counted") > 0, line)


@case("doctor names a user while its maxconnections refuses clients")
def own_limit():
    set_user("pool", "+@all -@admin maxconnections=2")
    with log_in("pool"), log_in("pool"), log_in("pool", 2):
        equal(client_findings(), [], "a full pool is no fault")
        contains(str(try_login("pool")), "max number of clients reached: user pool")
        equal(request("pool", "GET", "/v1/default/key")[0], 503)
        (result, text), = client_findings()
        equal((result, tool("doctor")[0]), ("wrong", 1))
        contains(text, "user pool")
    wait_until(lambda: not client_findings(), WAIT_S, "doctor is content")


@case("clients that give up on their maxrate and reconnect fill no port")
def impatient():
    set_user("hasty", "+@all -@admin maxrate=2")
    log_in("hasty").close()
    refused = 0
    for _ in range(2 * CLIENTS_MAX):
        client = try_login("hasty")
        refused += isinstance(client, Error)
        if not isinstance(client, Error):
            with client:
                client.send(encode("INCR", "hasty") * 500)
    expect(refused > 0 and metric("connections", "hasty") < CLIENTS_MAX / 2)
    contains(client_findings()[0][1], "user hasty")
    with log_in("default") as operator:
        operator.ok("CLIENT", "KILL", "USER", "hasty")
    wait_until(lambda: not client_findings(), WAIT_S, "doctor is content")


@case("at a full node, doctor names who leaks connections, and an administrator logs in")
def full_node():
    set_user("leaker", "+@all")
    set_user("victim", "+@all -@admin")
    set_user("boss", "+@all")
    with contextlib.ExitStack() as stack:
        for _ in range(CLIENTS_MAX):
            stack.enter_context(log_in("leaker"))
        for user in "leaker", "victim":
            equal(str(try_login(user)), "ERR max number of clients reached")
        (result, text), = client_findings()
        equal((result, tool("doctor")[0]), ("wrong", 1))
        contains(text, f"User leaker has the most connections, {CLIENTS_MAX} of")
        with Resp(nodes.resp(1), WAIT_S) as silent:
            equal(str(silent.read()), "ERR max number of clients reached")
        for _ in range(16):  # They give way.
            stack.enter_context(Resp(nodes.resp(1), WAIT_S))
        boss = try_login("boss")
        expect(not isinstance(boss, Error), boss)
        with boss:
            equal(boss.ok("CLIENT", "KILL", "USER", "leaker"), CLIENTS_MAX)
        log_in("victim").close()
        wait_until(lambda: not client_findings(), WAIT_S, "doctor is content")


@case("a cluster holds 1,024 users, also after a restart")
def many_users():
    with Serve(1) as node:
        node.start_all()
        with Resp(node.resp(1), WAIT_S) as admin:
            for number in range(1024):
                admin.ok("ACL", "SETUSER", f"app{number}", "on", "nopass", f"~{number}:*", "+set")
            contains(str(admin.command("ACL", "SETUSER", "surplus")), "at most 1024 users")
        node.processes[1].stop()
        node.start(1)
        node.wait_ready()
        with Resp(node.resp(1), WAIT_S) as client:
            equal(len(client.ok("ACL", "USERS")), 1025)
            for number in 0, 511, 1023:
                client.ok("AUTH", f"app{number}", "any")
                client.ok("SET", f"{number}:key", 1)
                contains(str(client.command("SET", "1:key", 1)), "NOPERM")


if __name__ == "__main__":
    main()
