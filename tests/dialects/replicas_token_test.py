#!/usr/bin/python3
# takes: 25 s
"""The token of the dialect replicas: what it guards, and the older system's settings file."""
import base64
import codecs
import json

from replicas_manager import NODE_PORTS_AWAY, TOKEN, Manager  # First: it sets the harness's path.

from harness import (QUORATE, Error, Resp, case, contains, equal, expect, free_base_port, http_get,
                     main, new_directory, run, wait_until)

SERVE = [QUORATE, "serve", "--profile", "replicas"]


def node_ports(manager):
    return [manager.port + NODE_PORTS_AWAY + 10 * node for node in range(manager.nodes)]


def http_as(port, path, password, user="admin", method="GET", body=None):
    login = base64.b64encode(f"{user}:{password}".encode()).decode()
    headers = {"Authorization": f"Basic {login}"} if password else {}
    status, _, text = http_get(port + 1, path, method, headers, body)
    return status, text


def expect_guarded(manager, *wrong):
    for port in node_ports(manager):
        for password in (None, TOKEN, *wrong):
            for user in ("admin", "default", "guest"):
                for path in ("/v1/replicas/card", "/v1/cluster", "/status"):
                    equal(http_as(port, path, password, user)[0], 401, f"{user}:{password} {path}")
            with Resp(port) as client:
                expect(password is None or isinstance(client.command("AUTH", password), Error))
                contains(str(client.command("SELECT", 1)), "NOAUTH")
        equal(http_as(port, "/v1/replicas/card", manager.token), (200, b'"secret"'))
        with Resp(port) as client:
            client.ok("AUTH", manager.token)
            client.ok("SELECT", 1)
            equal(client.command("GET", "card"), b'"secret"')


@case("a token of the user's own guards every node, whatever the directory was made with")
def guards_nodes():
    manager = Manager()
    manager.start()
    equal(manager.write("card", "secret"), 200)
    first = node_ports(manager)[0]
    with Resp(first) as client:
        client.ok("ACL", "SETUSER", "guest", "on", ">old user", "~*", "+@all")
    for token, wrong in (("first: token", "old user"), ("second token", "first: token")):
        manager.end()
        manager.token = token
        manager.start()
        equal(manager.read("card"), "secret")
        expect_guarded(manager, wrong)
    manager.fail(1)
    manager.wipe(1)
    manager.recover(1)
    expect_guarded(manager)
    status = [QUORATE, "status", "--http", f"127.0.0.1:{first + 1}"]
    wait_until(lambda: "3/3 nodes" in run(status, env={"QUORATE_PASSWORD": manager.token})[1], 120,
               "status shows that the emptied node is replaced")
    with Resp(first) as client:
        client.ok("AUTH", manager.token)
        contains(str(client.command("ACL", "SETUSER", "other", "on", "nopass")), "manager's token")
    equal(http_as(first, "/v1/cluster/users/guest", manager.token, method="DELETE")[0], 409)
    for log in manager.process.logs():
        expect(manager.token not in log.read_text(), f"the token is in {log}")
    manager.end()
    manager.token = None
    manager.start()
    equal((manager.read("card"), http_as(first, "/v1/replicas/card", None)),
          ("secret", (200, b'"secret"')))
    manager.end()


@case("beyond loopback, the published token needs --insecure")
def published_token():
    def check(*flags, **variables):
        return run([*SERVE, "--check-config", *flags], env=variables)

    for code, _, err in (check(QUORATE_BIND="0.0.0.0"), check("--bind", "0.0.0.0"),
                         check("--bind", "0.0.0.0", QUORATE_TOKEN=TOKEN)):
        equal(code, 2, err)
        contains(err, "QUORATE_TOKEN")
        contains(err, "--insecure")
    for code, _, err in (check("--insecure", QUORATE_BIND="0.0.0.0"), check("--bind", "127.0.0.2"),
                         check(QUORATE_BIND="0.0.0.0", QUORATE_TOKEN="x" * 512)):
        equal(code, 0, err)
    code, _, err = check(QUORATE_TOKEN="x" * 513)
    equal(code, 2)
    contains(err, "512 bytes")


def beside(content):
    directory = new_directory()
    (directory / "config").mkdir()
    (directory / "config/config.json").write_bytes(content)
    return directory


@case("quorate dev and the shell take the token from config/config.json")
def settings_file():
    port = free_base_port()
    directory = beside(json.dumps({"API_TOKEN": "from the file"}).encode())
    shell = [QUORATE, "shell", "--profile", "replicas", f"127.0.0.1:{port}"]
    code, out, err = run([QUORATE, "dev", "--profile", "replicas", "--port", port, "--nodes", 2,
                          "--detach"], cwd=directory)
    try:
        equal(code, 0, out + err)
        equal(Manager(2, port=port).status("GET", "/nodes"), 403)
        equal(run([QUORATE, "dev", "kill", 1], cwd=directory)[:2], (0, "node 1 is down\n"))
        listed = (0, "node 0: alive\nnode 1: dead\n", "")
        equal(run(shell, stdin=b"nodes\n", cwd=directory), listed)
        equal(run(shell, stdin=b"nodes\n", cwd=beside(b'{"database": "shop"}'),
                  env={"QUORATE_TOKEN": "from the file"}), listed)
    finally:
        equal(run([QUORATE, "dev", "stop"], cwd=directory)[0], 0)


@case("config/config.json is read as editors save it, and arguments override it")
def saved_files():
    text = '{\r\n  "API_TOKEN": "s3cret",\r\n  "host": "127.0.0.1", "port": 5000\r\n}\r\n'
    for content in (text.encode(), codecs.BOM_UTF8 + text.encode(), text.encode("utf-16")):
        directory = beside(content)
        code, out, err = run([*SERVE, "--print-config"], cwd=directory)
        equal(code, 0, err)
        contains(out, "replicas-127.0.0.1:5000")
        contains(out, "token = s3cret  ; config/config.json")
    out = run([*SERVE, 5002, "--token", "mine", "--print-config"], cwd=directory)[1]
    contains(out, "replicas-127.0.0.1:5002")
    contains(out, "token = mine")


@case("the profile refuses to run without rebuild-map, which its writes need")
def needs_rebuild_map():
    code, _, err = run([*SERVE, "--rebuild-map=false", "--print-config"])
    equal(code, 2, err)
    contains(err, "profile replicas needs it")


@case("a config/config.json that cannot be honoured is refused, without showing the token")
def refused_files():
    for content, reason in ((b"", "not JSON"), (b'{\n"API_TOKEN": s3cret}', "config.json:2"),
                            (b'{"API_TOKEN": "a", "API_TOKEN": "s3cret"}', "duplicate"),
                            (b'["s3cret"]', "JSON object"), (b'{"API_TOKEN": ""}', '"API_TOKEN"'),
                            (b'{"api_token": "s3cret"}', '"api_token" cannot'),
                            (b'{"API_TOKEN": "s3cret "}', "no blank"),
                            (b'{"port": 5432}', '"port" cannot'),
                            (b'{"nodes_db": 2}', '"nodes_db" cannot'),
                            (b'{"host": "127.0.0.2"}', '"host" cannot')):
        code, _, err = run([*SERVE, "--check-config"], cwd=beside(content))
        equal(code, 2, f"{content}")
        contains(err, reason)
        contains(err, "config/config.json")
        expect("s3cret" not in err, err)


if __name__ == "__main__":
    main()
