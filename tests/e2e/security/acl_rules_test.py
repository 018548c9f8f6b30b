#!/usr/bin/python3
# takes: 6 s
"""Selectors, patterns for reads or writes alone, and ACL LOG, beside redis-server."""
import base64
import http.client
import json

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, STEADY_LEADERS, Dev, Process, Resp, answers_ping, case,
                     contains, equal, expect, free_base_port, main, need, new_directory,
                     wait_until)

LIMIT_S = 30
cluster = Dev(2, options=["--", DEFAULT_SHARDS, *STEADY_LEADERS])
_redis = []
# A and B stand for keys. Commands of one key come from the command table.
LINES = """SET A v; SET A v GET; SET A GET; BITFIELD A GET u4 0; BITFIELD A GET u4 0 INCRBY u4 0 1
BITOP OR A B; SINTERSTORE A B; SUNIONSTORE A B; SDIFFSTORE A B; ZUNIONSTORE A 1 B; ZINTERSTORE A 1 B
ZDIFFSTORE A 1 B; ZRANGESTORE A B 0 1; GEOSEARCHSTORE A B FROMMEMBER m BYRADIUS 1 m; PFMERGE A B
COPY A B; SORT A; SORT A STORE B; GEORADIUS A 0 0 1 m STORE B; RENAME A B; RENAMENX A B; SMOVE A B m
GEORADIUSBYMEMBER A m 1 m STOREDIST B; RPOPLPUSH A B; BRPOPLPUSH A B 1; LMOVE A B LEFT LEFT
BLMOVE A B LEFT LEFT 1; MSET A v B v; MSETNX A v B v; MGET A B; DEL A B; EXISTS A B; BLPOP A B 1
LMPOP 2 A B LEFT; ZMPOP 2 A B MIN; SINTERCARD 2 A B; ZUNION 2 A B; PFCOUNT A B; LCS A B; WATCH A B
XREAD STREAMS A B 0 0; XREADGROUP GROUP g c STREAMS A >; XGROUP CREATE A g 0; XINFO STREAM A
EVAL return 2 A B; EVAL_RO return 2 A B; MEMORY USAGE A; OBJECT ENCODING A; UNLINK A B; TOUCH A B"""


def connect(user=None, node=1):
    if cluster.process is None:
        cluster.start()
    connection = Resp(cluster.standalone(node), LIMIT_S)
    if user is not None:
        wait_until(lambda: connection.command("AUTH", user, "any") == "OK", LIMIT_S, "a login")
    return connection


def connect_to_redis():
    if not _redis:
        port, directory = free_base_port(1), new_directory()
        Process([need("redis-server"), "--port", port, "--bind", "127.0.0.1", "--save", ""],
                directory, cwd=directory)
        wait_until(lambda: answers_ping(port), LIMIT_S, "redis-server answers")
        _redis.append(port)
    return Resp(_redis[0])


def set_user(name, rules, *servers):
    for server in servers:
        server.ok("ACL", "SETUSER", name, "reset", "on", "nopass", "resetchannels", *rules.split())


def outcomes(connection, lines):
    """For each command, whether it was allowed."""
    return [not str(connection.command(*line.split())).startswith("NOPERM")
            for line in lines.split(";")]


def over_http(user, method, path, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", cluster.http(1), timeout=LIMIT_S)
    login = base64.b64encode(f"{user}:any".encode()).decode()
    connection.request(method, path, body, {"Authorization": f"Basic {login}"})
    response = connection.getresponse()
    answer = response.status, response.read()
    connection.close()
    return answer


@case("each command needs the right to read or write each key that it needs in redis-server")
def key_accesses():
    with connect() as ours, connect_to_redis() as theirs:
        set_user("split", "+@all %R~r %W~w ~rw", ours, theirs)
        known = {row[0] for row in ours.ok("COMMAND")}
        lines = [line.split() for line in LINES.replace("\n", ";").split(";")]
        # XCLAIM and XAUTOCLAIM return entries, so here they need the right to read.
        lines += [[row[0], "A"] + ["1"] * (abs(row[1]) - 2) for row in theirs.ok("COMMAND")
                  if row[3:5] == [1, 1] and row[0] in known and b"claim" not in row[0]
                  and "pubsub" not in row[2]]
        expect(len(lines) > 150, len(lines))
        for line in lines:
            for a in ("r", "w", "rw", "none"):
                for b in ("r", "w", "rw") if "B" in line else ("",):
                    words = [{"A": a, "B": b}.get(word, word) for word in line]
                    equal(ours.ok("ACL", "DRYRUN", "split", *words),
                          theirs.ok("ACL", "DRYRUN", "split", *words), str(words))


@case("selectors and patterns are shown as by redis-server, and what is shown can be set again")
def shown():
    with connect() as ours, connect_to_redis() as theirs:
        for rules in ("%R~a %W~b ~c %W~c", "%r~a %W~a %RW~b", "(+get ~a) ( +set %W~b &news )",
                      "() (allkeys allchannels allcommands)", "(+get) clearselectors ~a"):
            set_user("shown", rules, ours, theirs)
            user = ours.ok("ACL", "GETUSER", "shown")
            equal(user[2:], theirs.ok("ACL", "GETUSER", "shown")[2:], rules)
            line = next(one for one in ours.ok("ACL", "LIST") if one.startswith(b"user shown "))
            ours.ok("ACL", "SETUSER", "shown", "reset", *line.split()[2:])
            equal(ours.ok("ACL", "GETUSER", "shown"), user, line)
        malformed = ("(on)", "(keyspace=a)", "%~a", "%X~a", "((+get))", "(~a\t~*)", "(~a\0)")
        for rules, cause in ((["(+get", ">secret", "~a)"], "'(+get': Unmatched"),
                             (["(~" + "a" * 8185 + ")"], "8191 bytes"),
                             ([f"(~{n})" for n in range(65)], "64 selectors"),
                             (["%R~" + "a" * 50000], "8191 bytes"),
                             *(([rule], "Syntax") for rule in malformed)):
            contains(str(ours.command("ACL", "SETUSER", "shown", *rules)), cause)


@case("one selector must allow all of a command, in RESP and over HTTP")
def selectors():
    with connect() as admin:
        set_user("two", "(+@read +copy ~in:*) (+set +copy +publish ~out:* &news)", admin)
        with connect("two", node=2) as user:
            equal(outcomes(user, "GET in:1; SET out:1 v; COPY out:1 out:2; PUBLISH news 1;"
                                 "SCAN 0 MATCH in:*"), [True] * 5)
            equal(outcomes(user, "GET out:1; SET in:1 v; COPY in:1 out:3; PUBLISH other 1; PING;"
                                 "SCAN 0 MATCH out:*; Q.WITH LEVEL local GET out:1"), [False] * 7)
        keys = "/v1/default"
        equal([over_http("two", *request)[0] for request in (
            ("PUT", f"{keys}/out:1", "v"), ("GET", f"{keys}/out:1"), ("GET", f"{keys}/in:1"),
            ("PUT", f"{keys}/in:1", "v"), ("GET", f"{keys}?prefix=in:"),
            ("GET", f"{keys}?prefix=out:"))], [200, 403, 404, 403, 200, 403])
        users = json.loads(over_http("default", "GET", "/v1/cluster/users")[1])["users"]
        equal(next(user for user in users if user["name"] == "two")["selectors"][1],
              {"keys": "~out:*", "channels": "&news", "commands": "-@all +set +copy +publish"})
        set_user("two", "keyspace=other (+@all ~*)", admin)
        with connect("two") as user:
            equal(outcomes(user, "GET a; ACL LIST; PING"), [False, False, True])


@case("a reader cannot write, a writer cannot list or read, and losing either ends a transaction")
def readers_and_writers():
    lines = "SCAN 0; KEYS *; RANDOMKEY; SORT l BY w*; GET k; SET k v IFEQ v; SET k v; FLUSHDB"
    with connect() as admin:
        set_user("reader", "+@all %R~*", admin)
        set_user("writer", "+@all %W~*", admin)
        with connect("reader") as reader, connect("writer") as writer:
            equal(outcomes(reader, lines), [True] * 5 + [False] * 3)
            equal(outcomes(writer, lines), [False] * 6 + [True] * 2)
            equal(outcomes(writer, "MONITOR; PSUBSCRIBE __keyspace@0__:*"), [False] * 2)
        path = "/v1/default/k"
        equal([over_http(user, method, path, body)[0] for user in ("reader", "writer")
               for method, body in (("PUT", "v"), ("GET", None))], [403, 404, 200, 403])
        for before, after in (("+@all ~k*", "+@all %R~k*"), ("+@all %W~k", "+@all %R~k"),
                              ("+multi +exec (+set ~k)", "+multi +exec (+get ~k)")):
            set_user("loser", before, admin)
            with connect("loser") as user:
                equal(outcomes(user, "MULTI; SET k late"), [True, True])
                set_user("loser", after, admin)
                contains(str(user.command("EXEC")), "EXECABORT", after)


@case("the calls of a script have the selectors and the patterns of its caller")
def scripts():
    with connect() as admin, connect_to_redis() as theirs:
        set_user("lua", "+eval +get %R~in:* (+set %W~out:*) (+publish &news) ()", admin, theirs)
        theirs.ok("AUTH", "lua", "any")
        with connect("lua", node=2) as ours:
            for words, is_allowed in (("get in:1", 1), ("get out:1", 0), ("set out:1 v", 1),
                                      ("set out:1 v get", 0), ("set in:1 v", 0), ("del out:1", 0),
                                      ("publish news 1", 1), ("publish other 1", 0)):
                for server in (ours, theirs):
                    reply = server.command("EVAL", "redis.call(unpack(ARGV)) return 1", 0,
                                           *words.split())
                    equal(reply == 1, bool(is_allowed), f"{words}: {reply}")


def logged(connection):
    entries = [dict(zip(entry[::2], entry[1::2])) for entry in connection.ok("ACL", "LOG")]
    return [[entry[name] for name in (b"count", b"reason", b"context", b"object", b"username")]
            for entry in entries]


@case("ACL LOG has the entries that redis-server has, and those of HTTP")
def acl_log():
    lines = """AUTH locked wrong; GET a; SET other 1; GET b; CONFIG GET dir; PUBLISH other 1;
               MGET k more other; MULTI; INCR k; DISCARD; CLIENT MAINT_NOTIFICATIONS ON"""
    with connect() as ours, connect_to_redis() as theirs:
        set_user("noisy", "+set +publish +multi +discard +mget ~k (+mget ~k ~more)", ours, theirs)
        for server, user in ((ours, connect()), (theirs, connect_to_redis())):
            server.ok("ACL", "SETUSER", "locked", "on", ">right")
            server.ok("ACL", "LOG", "RESET")
            with user:
                user.ok("AUTH", "noisy", "any")
                outcomes(user, lines)
        equal(len(logged(ours)), 6)
        equal(logged(ours), logged(theirs))
        ours.ok("CONFIG", "SET", "acllog-max-len", 2)
        over_http("noisy", "PUT", "/v1/default/web", "v")
        over_http("a-password", "GET", "/status")
        equal(logged(ours), [[1, b"auth", b"toplevel", b"AUTH", b"-"],
                             [1, b"key", b"toplevel", b"web", b"noisy"]])
        equal(len(ours.ok("ACL", "LOG", 1)), 1)
        expect(any(line.startswith("log ") for line in ours.ok("ACL", "HELP")), "ACL HELP")


@case("COMMAND lists subcommands, filters as redis-server does, and tells how keys are used")
def command_table():
    with connect() as ours, connect_to_redis() as theirs:
        for words in ("PATTERN config|?et", "ACLCAT transaction", "ACLCAT none", "MODULE json"):
            equal(*(sorted(server.ok("COMMAND", "LIST", "FILTERBY", *words.split()))
                    for server in (ours, theirs)), words)
        expect("pubsub" in ours.ok("COMMAND", "INFO", "publish")[0][2], "the flag of PUBLISH")
        equal(ours.ok("COMMAND", "GETKEYSANDFLAGS", "COPY", "a", "b"),
              [[b"a", ["RO", "access"]], [b"b", ["RW", "update"]]])


if __name__ == "__main__":
    main()
