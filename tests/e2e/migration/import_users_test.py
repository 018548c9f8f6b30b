#!/usr/bin/python3
"""`quorate import users`, and the ACL rules that it needs, beside redis-server."""
import hashlib
import json

import e2e_path  # noqa: F401
from harness import QUORATE, Resp, Serve, case, contains, equal, expect, main, new_directory, run
from helpers.peer_server import start_peer

ADMIN = {"QUORATE_USER": "default", "QUORATE_PASSWORD": "root secret"}
USERS = {
    "default": "on ~* &* +@all",
    "app": "on sanitize-payload ~* &* +@all -shutdown -config|rewrite -debug -replconf",
    "ann@example.com": "on ~ann:* &news +@read +@pubsub",
    "split": "on %R~r:* %W~w:* %R~b:* %W~b:* +@all",
    "selective": "on %R~* +@read (~w:* +set)",
    "monitor": "on -@all +info +config|get +slowlog|len +client|list",
    "deploy": "on ~* +function +fcall",
    "roaming": "on ~* +@all (~w:* -@all +set)",
    "retired": "off ~* +@all",
}


def quorate(cluster, *words, code=0, env=None):
    got, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"], env=env)
    equal(got, code, out + err)
    return out, err


def password_of(name):
    return "root secret" if name == "default" else f"{name} secret"


def logged_in(port, name, password=None):
    connection = Resp(port)
    return connection if connection.command("AUTH", name, password or password_of(name)) == "OK" \
        else connection.close()


def digest(password):
    return hashlib.sha256(password.encode()).hexdigest()


@case("the users of a running Redis log in with their passwords, and have the same permissions")
def from_server():
    with Serve(3, ["--shards", 1]) as cluster, start_peer("redis-server") as redis:
        cluster.start_all()
        commands = [name.decode() for name in redis.ok("ACL", "CAT", "slow")[::2]]
        USERS["long"] = " ".join(["on", *(f"~service:{n}:cache:*" for n in range(200)), "~r:*",
                                  *("+" + name for name in commands)])
        for name, rules in USERS.items():
            redis.ok("ACL", "SETUSER", name, *rules.split(), ">" + password_of(name))
        redis.ok("ACL", "SETUSER", "app", ">second")
        url = f"redis://127.0.0.1:{redis.socket.getpeername()[1]}"
        contains(quorate(cluster, "import", "users", url, code=1)[1], "REDISCLI_AUTH")
        out, _ = quorate(cluster, "import", "users", url, env={"REDISCLI_AUTH": "root secret"})
        contains(out, "imported 10 users")
        port = cluster.resp(1)
        equal({name for name in USERS if not logged_in(port, name)}, {"retired"})
        expect(logged_in(port, "app", "second") and not logged_in(port, "app", "wrong"))
        expect(not logged_in(port, "app", digest("second")), "a hash is no password")
        root = logged_in(port, "default")
        expect(digest("second").encode() not in b" ".join(root.ok("ACL", "LIST")))
        contains(str(root.ok("ACL", "GETUSER", "app")), "-shutdown")
        confined = [line.split()[1] for line in root.ok("ACL", "LIST") if b"keyspace=0" in line]
        expect(confined and b"app" not in confined, confined)

        for name in USERS:
            for line in ("GET r:k", "SET r:k v", "SET w:k v", "GET w:k", "INCR b:k", "GET ann:1",
                         "PUBLISH news x", "PUBLISH other x", "SLOWLOG LEN", "CONFIG GET maxmemory",
                         "CLIENT LIST", "FUNCTION DELETE l", "SELECT 1"):
                theirs, ours = (server.command("ACL", "DRYRUN", name, *line.split()) == "OK"
                                for server in (redis, root))
                equal(ours, theirs, f"{name}: {line}")

        backup = new_directory()
        quorate(cluster, "backup", backup, env=ADMIN)
        with Serve(1) as other:
            other.start_all()
            quorate(other, "restore", backup, "--users-only")
            expect(logged_in(other.resp(1), "ann@example.com"))
        contains(quorate(cluster, "import", "users", f"redis://:root%20secret@127.0.0.1:{port}",
                         code=1, env=ADMIN)[1], "a node of Quorate")


@case("a file's users are imported one by one, and those that are refused or kept are named")
def from_file():
    path = new_directory() / "users.acl"
    path.write_bytes("\r\n".join([
        "\ufeff# Written by hand.", "", f"user hashed on #{digest('old')} ~* &* +@all -json.set",
        "user  plain\ton >pw ~* +get +select db=0,3", "user typo on nopass ~* +@all -flushal",
        "user odd on nopass +select|0", "user a/\x1bb on", "user kept off"]).encode())
    with Serve(1) as cluster:
        cluster.start_all()
        port = cluster.resp(1)
        root = Resp(port)
        root.ok("ACL", "SETUSER", "kept", "on", ">text")
        out, err = quorate(cluster, "import", "users", path, "-o", "json", code=1)
        equal(json.loads(out), {"imported": ["hashed", "plain"], "kept": ["kept"],
                                "refused": ["typo", "odd", "a/\x1bb"]})
        for part in ("-flushal", "select|0", r"a/\x1bb", "plain has no rule for channels", "open"):
            contains(err, part)
        contains(str(root.ok("ACL", "GETUSER", "plain")), "[b'0', b'3']")

        root.ok("ACL", "SETUSER", "hashed", ">new", "!" + digest("old"))
        expect(logged_in(port, "hashed", "new") and not logged_in(port, "hashed", "old"))
        contains(str(root.command("ACL", "SETUSER", "kept", "#" + digest("x"))), "resetpass")
        (line,) = [line for line in root.ok("ACL", "LIST") if line.startswith(b"user kept")]
        root.ok("ACL", "SETUSER", "kept", "reset", *line.split()[2:])
        expect(logged_in(port, "kept", "text"), "a line of ACL LIST sets the same user again")
        root.ok("ACL", "SETUSER", "kept", "resetpass", ">text", "#" + digest("x"))
        expect(logged_in(port, "kept", "text") and logged_in(port, "kept", "x"))
        expect(digest("x") not in cluster.processes[1].stderr(), "the audit log hides hashes")

        path.write_text("user kept off\nrequirepass secret\n")
        err = quorate(cluster, "import", "users", path, "--replace", code=1)[1]
        expect("line 2" in err and "secret" not in err and logged_in(port, "kept", "x"), err)
        path.write_text("user kept off\n")
        quorate(cluster, "import", "users", path, "--replace")
        expect(not logged_in(port, "kept", "x"))


@case("Valkey's rules for databases, also in selectors, never grant more than they did")
def databases():
    path = new_directory() / "users.acl"
    path.write_text("user all on nopass alldbs -@all +select (~a alldbs -@all +get)\n"
                    "user one on nopass ~* db=1 +@all (~a +@all db=1)\n"
                    "user stuck on nopass ~* db=1 +get\n"
                    "user mixed on nopass alldbs +select (~a db=1 +get)\n")
    with Serve(1) as cluster:
        cluster.start_all()
        contains(quorate(cluster, "import", "users", path, code=1)[1],
                 "mixed is not imported: a selector has other databases")
        for name, line, is_allowed in [
                ("all", "GET a", True), ("all", "GET b", False), ("all", "SELECT 2", True),
                ("one", "SELECT 1", True), ("one", "SLOWLOG LEN", True), ("one", "GET a", False),
                ("one", "FLUSHALL", False), ("stuck", "GET a", False)]:
            reply = logged_in(cluster.resp(1), name).command(*line.split())
            equal("NOPERM" not in str(reply), is_allowed, f"{name}: {line}: {reply}")


main()
