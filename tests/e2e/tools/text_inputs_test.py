#!/usr/bin/python3
"""Files and flags as people save and type them are read rightly, or refused with the cause."""
# takes: 5 s
import base64
import codecs
import json
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Serve, case, contains, equal, expect, http_get, main,
                     new_directory, resp, run, settled, wait_until)

server = Serve(1, options=["--shards", "1"])
home = new_directory()
BOM = codecs.BOM_UTF8


def savings(text):
    """The text as editors of several systems save it."""
    crlf = text.replace("\n", "\r\n")
    return [text.encode(), BOM + crlf.encode(), text.replace("\n", "\r").encode(),
            crlf.encode("utf-16"), text.encode("utf-16-be"), text.rstrip("\n").encode()]


def serve(*flags, config=None, env=None):
    if config is not None:
        (home / "quorate.conf").write_bytes(config)
        flags += ("--config", "quorate.conf")
    return run([QUORATE, "serve", "--print-config", *flags], cwd=home,
               env={"HOME": str(home), **(env or {})})


def settings(*flags, **sources):
    code, out, err = serve(*flags, **sources)
    equal((code, err), (0, ""), repr(sources))
    return dict(line.split("  ; ")[0].split(" = ", 1) for line in out.splitlines())


def refusal(*flags, **sources):
    code, _, err = serve(*flags, **sources)
    equal(code, 2, repr((flags, sources)))
    return err


def shell(script):
    return run([QUORATE, "shell", f"127.0.0.1:{server.resp(1)}"], stdin=script)


def tool(*words, **options):
    return run([QUORATE, *words, "--port", server.resp(1)], **options)


def admin(*words, **options):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{server.http(1)}"], **options)


def post(path, body):
    status, _, answer = http_get(server.http(1), path, "POST",
                                 {"Content-Type": "application/json"}, body)
    return status, json.loads(answer)


def ask(*words):
    return resp(server.resp(1), *words)


@case("a path in the configuration has no quotes, comment, tilde or no-break space")
def paths():
    for value, path in (('"/var/lib/quorate"', "/var/lib/quorate"), ("'d e'", "d e"),
                        ("data  # the fast disk", "data"), ("~/quorate", f"{home}/quorate"),
                        ("\u00a0/var/lib/quorate", "/var/lib/quorate"), ("disk#2", "disk#2"),
                        ('"disk #2" # quoted', '"disk #2"')):
        equal(settings(config=f"data-dir = {value}\n".encode())["data-dir"], path)
    equal(settings("--data-dir=~/q")["data-dir"], f"{home}/q")
    equal(settings(env={"QUORATE_DATA_DIR": '"/srv/q"\r'})["data-dir"], "/srv/q")
    contains(refusal("--data-dir=~/q", env={"HOME": ""}), "HOME is not set")


@case("a data directory that 0.1.0 made from a misread path is still used, with a warning")
def misread_paths():
    for literal in ("~/old", '"old"', "old # the disk"):
        (home / literal).mkdir(parents=True)
        code, out, err = serve(config=f"data-dir = {literal} ; comment\n".encode())
        equal(code, 0, err)
        contains(next(line for line in out.splitlines() if line.startswith("data-dir")), literal)
        contains(err, f"warning: data-dir: '{literal}' exists as it is written")


@case("a token is read literally, as in 0.1.0, with a warning if it looks quoted or commented")
def literal_token():
    for token, warns in (("abc #1", True), ('"abc"', True), ("'abc", True), ("#abc", False)):
        code, out, err = serve(config=f"token = {token} ; comment\n".encode())
        equal(code, 0, err)
        contains(out, f"\ntoken = {token}  ; ")
        equal("part of the token" in err, warns, err)
        expect("abc" not in err, err)


@case("a TLS variable of the other commands that overrides the file gets a warning")
def tls_variables():
    config = b"tls-ca = file.crt\n"
    contains(serve(config=config, env={"QUORATE_TLS_CA": "client.crt"})[2],
             "QUORATE_TLS_CA overrides tls-ca")
    expect("overrides" not in serve(config=config, env={"QUORATE_TLS_CA": "file.crt"})[2])


@case("the configuration may have any encoding, line ends, indentation and case")
def config_files():
    text = ("# node one\ndata-dir = data\n  zone = a\ntable-memory = 512mb\nlease-reads = True\n"
            "LOG_LEVEL = WARN\nlistener = name=a,listen=127.0.0.1:1\n  name=b,listen=127.0.0.1:2\n")
    wanted = {"data-dir": "data", "zone": "a", "table-memory": "512M", "lease-reads": "true",
              "log-level": "warn",
              "listener": "name=a,listen=127.0.0.1:1 name=b,listen=127.0.0.1:2"}
    for saved in savings(text):
        got = settings(config=saved)
        equal({name: got[name] for name in wanted}, wanted, repr(saved))
    contains(refusal(config=b"\nlisten 127.0.0.1:7480\n"), "quorate.conf:2: an = is missing")
    contains(refusal(config=b'data-dir = "a\n'), "begins with a quote")
    contains(refusal(config=text.encode("utf-32")), "UTF-32")


@case("sizes, durations, switches and words are taken in their usual spellings")
def typed():
    for size in ("512MB", "512MiB", "512Mi", "0.5G"):
        equal(settings("--table-memory", size)["table-memory"], "512M")
    contains(refusal("--table-memory", "4G"), "64K to 1G")
    for duration in ("5s", "5000ms"):
        equal(settings("--request-timeout-ms", duration)["request-timeout-ms"], "5000")
    contains(refusal("--request-timeout-ms", "1h"), "10..600000 milliseconds")
    equal(settings(env={"QUORATE_INSECURE": "1"})["insecure"], "true")
    equal(settings("--insecure=yes")["insecure"], "true")
    contains(refusal("--insecure", "true"), "write --insecure or --insecure=true")
    contains(run([QUORATE, "keyspace", "drop", "x", "--force", "no"])[2], "--force=false")


@case("a setting that has no effect gets a warning")
def no_effect():
    for config, name in ((b"token = s3cret", "token"), (b"bind = 127.0.0.1", "bind"),
                         (b"bootstrap = majority", "bootstrap"),
                         (b"cell-port-step = 10", "cell-port-step"),
                         (b"scripts = off\nscript-time-ms = 9", "script-time-ms"),
                         (b"await-invite = on\nreplication = 5", "replication")):
        code, _, err = serve(config=config)
        equal((code, err.count("\n")), (0, 1), err)
        contains(err, f"warning: {name} has no effect")
        expect("s3cret" not in err, err)
    contains(serve(config=b"token = s3cret")[2], "protects nothing")
    contains(serve(config=b"\n")[2], "quorate.conf is empty")
    settings(config=serve()[1].encode())  # Defaults that are spelled out get none.


@case("a script of the shell may have any encoding, line ends and comments")
def scripts():
    server.start_all()
    settled(server.resp(1), "SET", "a", "0")
    text = "SET name \"Corner shop\"\n# the shop's keys\nSET b 2\n  # that's all\nMGET name b\n"
    for saved in savings(text):
        equal(shell(saved), (0, "OK\nOK\nCorner shop\n2\n", ""), repr(saved))
    equal(shell(b'SET a "x\r\n#y\rz"\r\nGET a')[1], "OK\nx\r\n#y\rz\n")


@case("a script names each line that fails, and stops when it cannot choose its keyspace")
def failing_scripts():
    code, _, err = shell(b'SET a "1\n"\nINCR a b\nSET c 3\n')
    equal((code, ask("GET", "c")), (1, b"3"))
    expect(err.startswith("line 3: ERR wrong number") and err.count("\n") == 1, err)
    code, _, err = shell(b"MULTI\nLPUSH c x\nEXEC\nPING\n")
    expect(code == 1 and err.startswith("line 3: WRONGTYPE"), err)
    for choice in (b"keyspace crats", b"SELECT 4711", b"level strong", b"AUTH nobody x"):
        code, _, err = shell(choice + b"\nSET cart:7 apples\n")
        equal((code, ask("GET", "cart:7")), (1, None), repr(choice))
        contains(err, "line 1: stopped here")
    contains(shell(b"RPUSH l" + b" x" * 1023)[2], "at most 1024 words")


@case("a script stops at a line that cannot be sent, and runs no part of its transaction")
def stopped_scripts():
    for lines in (b"SELECT 5'", b'SET a "b"c', b"SLECT 5", b"CLIENT LEVL local", b"WATCH",
                  b"MULTI now", b"HELLO 2 AUTH nobody x", b"MULTI\nSET ran 1\nINCR o'brien",
                  b"MULTI\nSET ran 1\nMULTI", b"MULTI\nSET ran 1\nINCR"):
        code, _, err = shell(lines + b"\nSET ran 1\nEXEC\nSET ran 1\n")
        equal((code, ask("GET", "ran")), (1, None), repr(lines))
        contains(err, f"line {len(lines.splitlines())}: stopped here")
    for end in (b"", b"exit\nEXEC\n"):
        code, _, err = shell(b"MULTI\nSET ran 1\n" + end)
        equal((code, ask("GET", "ran")), (1, None), repr(end))
        contains(err, "ends inside MULTI")
    now = b"%d" % (time.time() * 1000)
    for end in (b"EXEC", b"DISCARD", b"RESET", b"EXEC REQID %s-a" % now,
                b"Q.WITH REQID %s-b EXEC" % now):
        equal(shell(b"WATCH ran\nMULTI\nINCR sound\n" + end)[::2], (0, ""), repr(end))
    equal(ask("GET", "sound"), b"3")


@case("the shell prints the messages of a subscription as they come")
def subscription():
    (home / "script").write_text("psubscribe __keyspace@0__:* news.*\n")
    listener = Process(["sh", "-c", f"exec {QUORATE} shell 127.0.0.1:{server.resp(1)} < script"],
                       home, cwd=home)
    wait_until(lambda: "news.*" in listener.stdout(), 20, "both patterns are confirmed")
    ask("PUBLISH", "news.today", "rain")
    wait_until(lambda: listener.stdout().endswith("news.today\nrain\n"), 20, "the message")
    listener.kill()


@case("one password file serves to set the password and to log in")
def passwords():
    saved = BOM + b"correct horse battery\r\n\r\n"
    equal(admin("user", "set", "u", "on ~* +@all", "--password-stdin", stdin=saved)[0], 0)
    wait_until(lambda: ask("AUTH", "u", "correct horse battery") == "OK", 20, "the login")
    for password in ("\ufeffcorrect horse battery", "correct horse battery\r"):
        code, out, err = tool("get", "c", env={"QUORATE_USER": "u", "QUORATE_PASSWORD": password})
        equal((code, out.strip()), (0, "3"), err)
    (home / "blank").write_text("correct horse battery \n")
    for words in (("get", "c"), ("user", "list")):
        err = (tool if words[0] == "get" else admin)(
            *words, env={"QUORATE_USER": "u", "QUORATE_PASSWORD_FILE": str(home / "blank")})[2]
        contains(err, "the password has a blank at an end")
    for saved, doubt in ((b"secret \n", "ends with a blank"), (b"a\xc2\xa0b", "no-break space")):
        (home / "password").write_bytes(saved)
        contains(serve("--admin-password-file", "password")[2], doubt)
    code, _, err = admin("user", "set", "u", "--password-stdin", stdin=saved)
    expect(code == 0 and f"warning: line 1: the password has a {doubt}" in err, err)
    code, _, err = admin("user", "set", "u", "--password-stdin", stdin=b"\r\n")
    expect(code == 2 and "at least one" in err, err)


@case("JSON may have a byte order mark, null and whole reals, and its errors have a place")
def json_bodies():
    put = '[{"op":"put","key":"a","value":"x","ttl":%s}]'
    equal(post("/v1/default", BOM + (put % "60000.0").encode())[0], 200)
    expect(0 < ask("PTTL", "a") <= 60000)
    equal((post("/v1/default", put % "null")[0], ask("PTTL", "a")), (200, -1))
    for body, cause in ((put % "0.5", "whole"), ((put % "1").encode("utf-16"), "UTF-16"),
                        ('[{"op":"put","key":"sale-50%","value":"x"}]', "write % as %25"),
                        ('[{"op":"increment","key":"a","by":9007199254740993.0}]', "integer"),
                        ('[{"op":"delete","key":"a","if_match":null}]', "if_match")):
        status, answer = post("/v1/default", body)
        expect(status == 400 and cause in answer["message"], answer)
    status, answer = post("/v1/default", '[\n{"op":"get","key":"é"},]'.encode())
    equal((status, answer["detail"]), (400, "line 2, column 24"))
    status, answer = post("/v1/cluster/keyspaces", BOM + b'{"name":"reals","shards":1.0}')
    equal(status, 200, answer)


@case("an etcd dump may be UTF-16, and a member list or a snapshot is named")
def etcd_dumps():
    keys = [{"key": base64.b64encode(key).decode(), "value": "eA=="} for key in (b"/a", b"/b")]
    text = json.dumps({"header": {"revision": 4}, "kvs": keys, "count": 2}, indent=1) + "\n"
    for saved in savings(text):
        (home / "dump").write_bytes(saved)
        contains(tool("import", "etcd", home / "dump", "--replace")[1], "all 2 keys", repr(saved))
    for saved, cause in ((b'{"header":{},"members":[{"ID":1}]}', "list of etcd members"),
                         (bytes(16) + b"\xed\xda\x0c\xed\x02\0\0\0", "is a snapshot")):
        (home / "dump").write_bytes(saved)
        code, _, err = tool("import", "etcd", home / "dump", "--replace")
        expect(code == 1 and cause in err, err)


@case("other commands take durations and words in any case too")
def other_commands():
    for expiry in ("7776000000", "90d"):
        equal(tool("put", "later", "x", "--expires-ms", expiry)[0], 0)
        expect(2**32 < ask("PTTL", "later") <= 7776000000)
    code, out, err = admin("keyspace", "create", "near", "--shards", "1", "--level", "LOCAL",
                           "-o", "JSON")
    equal(code, 0, err)
    equal(json.loads(out)["level"], "local")


@case("the table of keyspaces keeps its columns, and alter says that it has begun a reshard")
def keyspace_table():
    equal(admin("keyspace", "create", "n" * 30, "--engine", "leaderless", "--shards", "1")[0], 0)
    rows = admin("keyspace", "list")[1].splitlines()
    equal({row.index("slots") for row in rows[1:]}, {rows[0].index("placement")})
    code, out, err = admin("keyspace", "alter", "near", "--shards", "2")
    equal(code, 0, err)
    expect("resharded to 2 shards" in err or out.splitlines()[1].split()[5] == "2", out + err)


if __name__ == "__main__":
    main()
