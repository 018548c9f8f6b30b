#!/usr/bin/python3
"""Stored bytes in paths, in JSON and on terminals: they stay the data that they are."""
import base64
import json
import os
import pty
import select
import signal
import subprocess
import urllib.parse

import e2e_path  # noqa: F401
from harness import (IO_LIMIT_S, QUORATE, Resp, Serve, case, contains, equal, expect, http_get,
                     main, need, new_directory, resp, run, wait_until)

cluster = Serve(3, options=["--shards", "2"])
HOSTILE = b"\x1b[31mred\nx\r\xc2\x9b2J\x9b" + "é".encode()
SHOWN = '"\\x1b[31mred\\nx\\x0d\\xc2\\x9b2J\\x9bé"'


def port():
    if not cluster.processes:
        cluster.start_all()
    return cluster.resp(1)


def get_json(path, node=1):
    return json.loads(http_get(cluster.http(node), path)[2])


def curl(*words):
    code, out, err = run([need("curl"), "-sS", "--noproxy", "*", *words])
    equal(code, 0, err)
    return json.loads(out)


def on_terminal(*words, typed=b"", piped=None):
    """What a tool writes to a terminal. It reads `piped` from a pipe, else `typed` from there."""
    near, far = pty.openpty()
    with subprocess.Popen([QUORATE, *map(os.fsencode, words)], stdout=far, stderr=far,
                          stdin=far if piped is None else subprocess.PIPE,
                          env={"TERM": "dumb", "HOME": str(new_directory())}) as child:
        os.close(far)
        if piped is not None:
            child.stdin.write(piped)
            child.stdin.close()
        output = b""
        try:
            while select.select([near], [], [], IO_LIMIT_S)[0]:
                output += os.read(near, 65536)
                if typed and output.endswith(b"> "):
                    line, _, typed = typed.partition(b"\n")
                    os.write(near, line + b"\n")
        except OSError:
            pass  # The tool has ended.
        child.kill()
    os.close(near)
    output = output.replace(b"\r\n", b"\n")
    expect(b"\x1b[31mred" not in output and b"\x9b" not in output, repr(output))
    return output.decode()


@case("a listed key that is put into a URL names that key and no other")
def dot_segments():
    keys = ["tmp/../cfg", "tmp/./cfg", "tmp/a/..", "tmp/.", "../default/cfg", "./cfg"]
    others = ["cfg", "tmp/cfg", "tmp/", "tmp/a.b/...", ""]
    with Resp(port()) as client:
        position = get_json("/v1/cluster/keyspaces/default/changes")["position"]
        for key in keys + others:
            client.ok("SET", key, "v")
        lines = http_get(cluster.http(1), "/v1/default",
                         headers={"Accept": "application/x-ndjson"})[2].splitlines()
        listed = {urllib.parse.unquote(key): key
                  for key in [json.loads(line)["key"] for line in lines[:-1]]}
        equal([listed[key] for key in others], others, "other keys are printed as before")
        wait_until(lambda: {change["key"] for change in get_json(
            f"/v1/cluster/keyspaces/default/changes?from={position}")["changes"]}
            == set(listed.values()), IO_LIMIT_S, "the feed names them alike")
        for key in keys:
            curl("-X", "DELETE", f"http://127.0.0.1:{cluster.http(1)}/v1/default/{listed[key]}")
        equal((client.ok("EXISTS", *keys), client.ok("EXISTS", *others)), (0, len(others)))


@case("a resumed upload is refused, and the value stays whole")
def content_range():
    equal(resp(port(), "SET", "upload", "old"), "OK")
    path = new_directory() / "file"
    path.write_text("0123456789")
    url = f"http://127.0.0.1:{cluster.http(1)}/v1/default/upload"
    equal(curl("-C", 8, "-T", path, url).get("error"), "bad_range")
    for method in ("POST", "DELETE"):
        headers = {"Content-Range": "bytes 0-1/10", "Content-Type": "application/octet-stream"}
        equal(http_get(cluster.http(1), "/v1/default/upload", method, headers, b"01")[0], 400)
    equal(resp(port(), "GET", "upload"), b"old")
    equal(curl("-H", "Content-Range: bytes 0-9/10", "-T", path, url), {"done": True})
    equal(resp(port(), "GET", "upload"), b"0123456789")


@case("get, scan and the shell escape stored bytes on a terminal, and leave them alone in a pipe")
def terminals():
    with Resp(port()) as client:
        client.ok("MSET", "t:v", HOSTILE, b"t:" + HOSTILE, 1, "t:lines", "a\nb", "t:c1", "\x9b")
    at = ["--port", str(port())]
    equal(on_terminal("get", "t:v", *at), SHOWN + "\n")
    equal(on_terminal("get", "t:lines", *at), "a\nb\n")
    contains(on_terminal("get", "t:c1", "-o", "json", *at), '"\\u009b"')
    contains(on_terminal("get", HOSTILE, *at), "there is no key '\\x1b[31mred")
    equal(sorted(on_terminal("scan", "t:", *at).splitlines()),
          ['"t:' + SHOWN[1:], "t:c1", "t:lines", "t:v"])
    address = f"127.0.0.1:{port()}"
    typed = on_terminal("shell", address, typed=b"GET t:v\nGET t:lines\nINFO server\nexit\n")
    for part in (SHOWN, '"a\\nb"', "\nredis_mode:cluster"):
        contains(typed, part)
    contains(on_terminal("shell", address, piped=b'GET t:v\n"\\x1b[31mred"\n'), SHOWN)
    piped = subprocess.run([QUORATE, "get", "t:v", "-o", "plain", *at], capture_output=True,
                           timeout=IO_LIMIT_S, check=True)
    equal(piped.stdout, HOSTILE)


@case("errors and the list of users keep text that is not ASCII")
def text_in_json():
    equal(resp(port(), "ACL", "SETUSER", "shop", "~корзина:*"), "OK")
    users = {user["name"]: user for user in get_json("/v1/cluster/users")["users"]}
    equal(users["shop"]["keys"], "~корзина:*")
    equal(get_json(urllib.parse.quote("/нет\x1b".encode() + b"\xff"))["detail"], "/нет??")
    equal(get_json(urllib.parse.quote("/" + "я" * 600))["detail"], "/" + "я" * 511)


@case("the conflict report has the keys and the lost values as they were")
def conflicts():
    lost = {"корзина:7": "Zoë 東京".encode(), "a/../b": HOSTILE + b"\0", "long": "東".encode() * 400}
    port()
    code, _, err = run([QUORATE, "keyspace", "create", "carts", "--engine", "leaderless",
                        "--shards", 1, "--number", 1, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, err)

    def write(node, values, *level):
        with Resp(cluster.resp(node)) as client:
            wait_until(lambda: client.command("SELECT", 1) == "OK", 20, "the keyspace is known")
            for key, value in values.items():
                wait_until(lambda: client.command("SET", key, value, *level) == "OK", 20, "SET")

    def report():
        found = [each for node in (1, 2) for each in
                 get_json("/v1/cluster/conflicts", node)["conflicts"]]
        return found if len(found) == len(lost) else None

    for node in cluster.all_nodes():
        write(node, {"ready": 1}, "LEVEL", "all")
    for node in (2, 3):  # Nodes 1 and 2 write in turn, each without the other.
        cluster.processes[node].stop(signal.SIGKILL)
    write(1, lost)
    cluster.processes[1].stop()
    cluster.start(2)
    cluster.start(3)
    cluster.wait_ready([2, 3])
    write(2, dict.fromkeys(lost, "newer"))
    cluster.start(1)
    found = {each["key"]: each["lost"] for each in wait_until(report, 30, "three conflicts")}
    equal(found[urllib.parse.quote("корзина") + ":7"]["value"], "Zoë 東京")
    equal(base64.b64decode(found["a%2F%2E%2E%2Fb"]["value_base64"]), HOSTILE + b"\0")
    equal((found["long"]["value"], found["long"]["size"]), ("東" * 341, 1200))
    table = on_terminal("inspect", "conflicts", "--http", f"127.0.0.1:{cluster.http(2)}")
    equal(len(table.splitlines()), 1 + len(lost), table)
    for part in ("корзина:7", "Zoë 東京", '"\\x1b[31mred\\nx'):
        contains(table, part)


@case("a write that is done in part names its keys as they are", long_only=True)
def partial_write():
    port()
    code, _, err = run([QUORATE, "keyspace", "create", "thin", "--engine", "leaderless", "--rf", 1,
                        "--shards", 3, "--number", 2, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, err)
    pairs = [word for i in range(20) for word in (f"ключ{i}", "v")]
    with Resp(port()) as client:
        wait_until(lambda: client.command("SELECT", 2) == "OK" == client.command("MSET", *pairs),
                   20, "every shard takes writes")
        cluster.processes[3].stop()
        contains(str(client.command("MSET", *pairs)), "'ключ")


if __name__ == "__main__":
    main()
