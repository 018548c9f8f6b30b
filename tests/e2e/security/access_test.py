#!/usr/bin/python3
"""A cluster with --admin-password-file: its first second, every command and route for every kind
of user, keyspace rules, the audit log, and backups with users."""
# takes: 20 s
import base64
import json
import re
import socket

import e2e_path  # noqa: F401
from harness import (QUORATE, Dev, Error, Resp, Serve, case, contains, encode, equal,
                     expect, http_get, main, new_directory, raw_exchange, resp, run, wait_until)

WAIT_S = 30
PASSWORD = "first: s3cret"
SHOP_PASSWORD = "pässword of shop"
ADMIN = {"QUORATE_USER": "admin", "QUORATE_PASSWORD": PASSWORD}
ROOT = {"QUORATE_USER": "root"}
files = new_directory()
password_file = files / "admin.password"
password_file.write_bytes(b"\xef\xbb\xbf" + PASSWORD.encode() + b"\r\n")
cluster = Serve(4, options=["--shards", "2", "--replication", "2", "--prefer-leader-ms", "0"])
FOUNDERS = ",".join(f"127.0.0.1:{cluster.peer(node)}" for node in (1, 2, 3))

# They take any password, which saves this test the hashes. Keyspace shop has the number 1.
USERS = {
    "root": "on nopass ~* &* +@all",
    "disabled": "off nopass ~* &* +@all",
    "nothing": "on nopass ~*",
    "scraper": "on nopass +info",
    "reader": "on nopass ~* +@read +select",
    "app": "on nopass ~* &* +@all -@admin",
    "prefix": "on nopass ~own:* &* +@all -@admin",
    "tenant": "on nopass ~* &* +@all keyspace=shop keyspace=carts",
}


def password_of(user):
    """An empty one is refused without a hash."""
    return PASSWORD if user == "admin" else ""


def login(user, node=1, database=0):
    connection = Resp(cluster.resp(node), WAIT_S)
    if user is not None:
        connection.command("AUTH", user, password_of(user))
    if database:
        connection.command("SELECT", database)
    return connection


def basic(user, password=None):
    pair = f"{user}:{password or password_of(user)}".encode()
    return {"Authorization": "Basic " + base64.b64encode(pair).decode()} if user else {}


def ask(user, method, path, body=None, node=1):
    is_json = body is None or body[:1] in b"[{"
    headers = basic(user) | {"Content-Type": f"application/{'json' if is_json else 'octet-stream'}"}
    return http_get(cluster.http(node), path, method, headers, body, WAIT_S)


def quorate(env, *words, at=cluster, code=0, stdin=""):
    got, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{at.http(1)}"], env=env,
                        stdin=stdin.encode())
    equal(got, code, f"{words}: {out}{err}")
    return out + err


def refusal(reply):
    text = str(reply) if isinstance(reply, Error) else "-"
    if text.startswith("EXECABORT"):  # As in Redis, a refused EXEC has the reason behind this.
        return "NOAUTH" if "Authentication" in text else "NOPERM" if "permissions" in text else None
    return text.split()[0] if text.startswith(("NOAUTH", "NOPERM")) else None


def logged(event, node=1):
    return [line for line in cluster.processes[node].stderr().splitlines()
            if f" event={event} " in line]


def expect_logged(event, *parts):
    wait_until(lambda: any(all(part in line for part in parts) for line in logged(event)), WAIT_S,
               f"{event} with {parts}")


def expect_closed(node):
    for words in (["SET", "early", "1"], ["INFO"], ["PING"], ["CONFIG", "GET", "*"], ["HELLO", 3]):
        equal(refusal(resp(cluster.resp(node), *words)), "NOAUTH", f"node {node}: {words}")
    for method, path in (("PUT", "/v1/default/early"), ("GET", "/status"), ("GET", "/metrics")):
        equal(ask(None, method, path, node=node)[0], 401, f"node {node}: {path}")


@case("a password file that cannot be used stops the start, with the cause")
def bad_files():
    for name, text, cause in (("missing", None, "No such file"), ("empty", "\n", "password"),
                              ("long", "x" * 513, "512 bytes")):
        if text is not None:
            (files / name).write_text(text)
        code, _, err = run([QUORATE, "serve", "--admin-password-file", files / name,
                            "--check-config"])
        equal(code, 2, err)
        contains(err, "admin-password-file: ")
        contains(err, cause)


@case("nobody is anonymous before, while and after the cluster forms, nor on a node that joins")
def first_second():
    probe = f"access-{cluster.base}"  # The health check of the container image.
    cluster.start(1, cluster=FOUNDERS, admin_password_file=password_file, probe_socket=probe)
    cluster.start(4, cluster=None, join=f"127.0.0.1:{cluster.peer(1)}")  # It has no file.
    wait_until(lambda: cluster.has_started(1) and cluster.has_started(4), WAIT_S, "both start")
    wait_until(lambda: ask(None, "GET", "/healthz")[0] == 200, WAIT_S, "node 1 lives")
    wait_until(lambda: ask(None, "GET", "/livez", node=4)[0] == 200, WAIT_S, "node 4 lives")
    expect_closed(1)
    equal(ask(None, "GET", "/health")[0], 503)
    equal(ask("admin", "GET", "/status")[0], 200, "the administrator sees what it waits for")
    for node in (2, 3):
        cluster.start(node, cluster=FOUNDERS, admin_password_file=password_file)

    def formed(nodes):
        expect_closed(1)
        expect(isinstance(resp(cluster.resp(4), "SET", "early", "1"), Error), "node 4 was open")
        equal(ask("admin", "GET", "/status")[0], 200)
        return all(ask(None, "GET", "/health", node=node)[0] == 200 for node in nodes)
    wait_until(lambda: formed((1, 2, 3)), WAIT_S, "the founders are ready")
    quorate(ADMIN, "member", "add", f"127.0.0.1:{cluster.peer(4)}")
    wait_until(lambda: formed(cluster.all_nodes()), WAIT_S, "all nodes are ready")
    for node in cluster.all_nodes():
        expect_closed(node)
    with login("admin", 4) as admin:
        equal(admin.ok("ACL", "USERS"), [b"admin", b"default"])
        equal(admin.ok("GET", "early"), None)
    equal(run([QUORATE, "probe"], env={"QUORATE_PROBE_SOCKET": probe})[0], 0)
    equal(sum(len(logged("admin_created", node)) for node in cluster.all_nodes()), 1)


@case("quorate user set takes keyspace rules, and says when the user cannot work")
def users():
    quorate(ADMIN, "keyspace", "create", "shop", "--number", "1", "--shards", "1", "--rf", "2")
    quorate(ADMIN, "keyspace", "create", "carts", "--number", "2", "--shards", "1", "--rf", "2",
            "--engine", "leaderless")
    with login("admin") as admin:
        for name, rules in USERS.items():
            admin.ok("ACL", "SETUSER", name, *rules.split())
        for rule in ("keyspace=", "keyspace=a,b", "keyspace=a*", "keyspace=" + "a" * 64):
            contains(str(admin.command("ACL", "SETUSER", "x", rule)), "one keyspace")
        equal(admin.ok("ACL", "GETUSER", "tenant")[-2:], [b"keyspaces", [b"shop", b"carts"]])
        contains(str(admin.ok("ACL", "LIST")), "+@all resetkeyspaces keyspace=shop keyspace=carts")
    said = quorate(ROOT, "user", "set", "shop", "--password-stdin", stdin=SHOP_PASSWORD)
    contains(said, "it is off")
    contains(said, "no commands")
    equal(quorate(ROOT, "user", "set", "shop", "on ~* +@all -@admin keyspace=1"),
          "user shop is set\n")
    contains(quorate(ROOT, "user", "list"), "~* keyspace=shop keyspace=carts &*")
    (files / "shop.password").write_text(SHOP_PASSWORD + "\n")
    shop = {"QUORATE_USER": "shop", "QUORATE_PASSWORD_FILE": str(files / "shop.password")}
    contains(quorate(shop, "keyspace", "list"), "carts")
    contains(quorate({"QUORATE_PASSWORD_FILE": str(files / "missing")}, "keyspace", "list", code=2),
             "No such file")


# --- Every command ------------------------------------------------------------------------------

OPEN_COMMANDS = {"auth", "hello", "quit", "reset"}
FOR_EVERY_USER = {"q.token", "q.after", "q.with", "client|on-error", "client|order",
                  "q.identity", "client|max-idle", "client|trailing-options"}
# Flagged as reads or writes, but they tell of no key.
WITHOUT_KEY_NAMES = {"dbsize", "exec", "wait", "waitaof", "cluster|countkeysinslot"}
# Other lines are filled with the word 1, which is a key, a count and a number.
LINES = {"xread": "STREAMS 1 0", "xreadgroup": "GROUP g c STREAMS 1 >", "q.explain": "GET 1",
         "q.with": "LEVEL", "select": "0", "auth": "root any"}
LINES |= dict.fromkeys(["eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro"], "1 1 1")
NOT_FOR_TENANTS = {"flushall", "swapdb", "select",
                   "function|load", "function|delete", "function|restore"}


def all_commands():
    """{name: (words, flags, categories)}, as the server lists them."""
    found = {}
    with login("root") as root:
        categories = {name.decode(): set(root.ok("ACL", "CAT", name))
                      for name in root.ok("ACL", "CAT")}
        for row in root.ok("COMMAND"):
            for name, arity, flags, *_ in row[9] or [row]:
                words = name.decode().split("|")
                filler = ["1"] * (abs(arity) - len(words))
                rest = LINES[words[0]].split() if words[0] in LINES else filler
                found[name.decode()] = (words + rest, set(flags),
                                        {key for key, names in categories.items() if name in names})
    return found


def expected_refusal(user, database, name, flags, categories):
    is_on_data = bool(flags & {"readonly", "write"} or name == "q.explain") and \
        "pubsub" not in categories and not name.startswith("function|")
    allowed = {
        "root": True,
        "nothing": False,
        "scraper": name == "info",
        "reader": "read" in categories or name == "select",
        "app": "admin" not in categories,
        "prefix": "admin" not in categories and (not is_on_data or name in WITHOUT_KEY_NAMES),
        "tenant": ("admin" not in categories or name == "monitor")
        and name not in NOT_FOR_TENANTS and (database == 1 or not is_on_data),
    }
    if name in OPEN_COMMANDS - {"hello"}:
        return None
    if user not in allowed:
        return "NOAUTH"
    return None if allowed[user] or name in FOR_EVERY_USER | OPEN_COMMANDS else "NOPERM"


@case("every command is refused to exactly those kinds of user that lack it")
def commands():
    table = all_commands()
    expect(len(table) > 250, f"only {len(table)} commands")
    wrong = []
    for user, database in [(None, 0), *((user, 0) for user in USERS), ("tenant", 1)]:
        for name, (words, flags, categories) in table.items():
            with login(user, database=database) as connection:
                connection.send(encode(*words))
                connection.socket.shutdown(socket.SHUT_WR)  # Ends a blocking command.
                is_ended = "blocking" in categories and connection.file.peek(1) == b""
                reply = None if is_ended else connection.read()
            wanted = expected_refusal(user, database, name, flags, categories)
            if refusal(reply) != wanted:
                wrong.append(f"{user} in {database}: {words}: {str(reply)[:80]}, wanted {wanted}")
    expect(not wrong, "\n".join(wrong[:60]))


# --- Every route --------------------------------------------------------------------------------

# A route that is in none of these must be for administrators alone.
OPEN_ROUTES = {"/livez", "/readyz", "/health", "/healthz", "/version", "/openapi.json", "/",
               "/console/{file}", "/readyz/{keyspace}"}
INFO_ROUTES = {"/status", "/metrics", "/v1/cluster", "/v1/cluster/events", "/v1/cluster/upgrade",
               "/v1/cluster/doctor", "/v1/cluster/history", "/v1/cluster/lag",
               "/v1/cluster/shards/{shard}", "/v1/cluster/top-keys", "/v1/cluster/top-users",
               "/v1/cluster/shards/{shard}/trace", "/v1/cluster/profile/locate",
               "/v1/cluster/nodes/{node}/may-stop", "/v1/cluster/archives"}
KEYSPACE_INFO_ROUTES = {"/v1/cluster/keyspaces/{name}/placement",
                        "/v1/cluster/keyspaces/{name}/locate"}
COMMANDS_ROUTE = "/v1/cluster/keyspaces/{name}/commands"
KEY_ROUTES = {"/v1/{keyspace}", "/v1/{keyspace}/{key}", "/v1/cluster/keyspaces/{name}/changes",
              "/v1/cluster/keyspaces/{name}/copy", COMMANDS_ROUTE}
BACKUP_ROUTES = {"/v1/cluster/shards/{shard}/cut", "/v1/cluster/cuts/{cut}",
                 "/v1/cluster/cuts/{cut}/records", "/v1/cluster/cuts/{cut}/slots",
                 "/v1/cluster/cuts/{cut}/digests", "/v1/cluster/cuts",
                 "/v1/cluster/shards/{shard}/pauses", "/v1/cluster/shards/{shard}/pauses/{pause}"}
BODIES = {"/v1/{keyspace}": b'[{"op": "get", "key": "99"}]', "/v1/{keyspace}/{key}": b"1",
          "/v1/cluster/shards/{shard}/cut": None, COMMANDS_ROUTE: b'[["SET", "99", "1"]]'}


def users_of_route(method, template, keyspace):
    tenant = {"tenant"} if keyspace == "shop" else set()
    if template in OPEN_ROUTES:
        return {None, *USERS}
    if template in INFO_ROUTES:
        return {"root", "scraper", "app", "prefix", "tenant"}
    if template in KEYSPACE_INFO_ROUTES:
        return {"root", "scraper", "app", "prefix"} | tenant
    if template == "/v1/cluster/session":
        return set(USERS) - {"disabled"}
    if template in KEY_ROUTES:
        reads = method == "GET" or template == "/v1/{keyspace}"  # The batch above only reads.
        return {"root", "app"} | tenant | ({"reader"} if reads else set())
    return {"root"} | (tenant if template in BACKUP_ROUTES else set())


def open_cut(keyspace):
    """(node, shard, cut) at the leader of a shard."""
    shards = json.loads(ask("root", "GET", "/v1/cluster")[2])["shards"]
    shard = next(shard["id"] for shard in shards if shard.get("keyspace") == keyspace)

    def at_leader():
        for node in cluster.all_nodes():
            status, _, body = ask("root", "POST", f"/v1/cluster/shards/{shard}/cut", node=node)
            if status == 200:
                return node, shard, json.loads(body)["cut"]
        return None
    return wait_until(at_leader, WAIT_S, "a cut")


@case("every route is refused to exactly those kinds of user that lack it")
def routes():
    # A unit test holds this document equal to the table of routes.
    paths = json.loads(ask(None, "GET", "/openapi.json")[2])["paths"]
    operations = sorted(((method.upper(), template) for template, item in paths.items()
                         for method in set(item) - {"parameters"}), reverse=True)  # DELETE last.
    expect(len(operations) > 30, f"only {len(operations)} routes")
    wrong = []
    for keyspace in ("default", "shop"):
        equal(ask("root", "PUT", f"/v1/{keyspace}/keeps-it-from-being-dropped", b"1")[0], 200)
        node, shard, cut = open_cut(keyspace)
        words = {"keyspace": keyspace, "name": keyspace, "shard": shard, "cut": cut}
        for method, template in operations:
            path = re.sub(r"{(\w+)}", lambda match: str(words.get(match[1], 99)), template)
            path += "?wait=0" if template.endswith("/changes") else ""
            path += "?for=99" if template.endswith("/copy") else ""
            body = BODIES.get(template, b"{}") if method not in ("GET", "DELETE") else None
            body = b'{"shards": [%d]}' % shard if template == "/v1/cluster/cuts" else body
            allowed = users_of_route(method, template, keyspace)
            for user in sorted([None, *USERS], key=lambda each: each in allowed):
                status, _, answer = ask(user, method, path, body, node)
                status = 403 if template == COMMANDS_ROUTE and b"NOPERM" in answer else status
                wanted = None if user in allowed else 401 if user in (None, "disabled") else 403
                if (status if status in (401, 403) else None) != wanted:
                    wrong.append(f"{user}: {method} {path}: {status}, wanted {wanted}")
    expect(not wrong, "\n".join(wrong[:60]))


# --- Keyspaces ----------------------------------------------------------------------------------


@case("a user of one keyspace reaches no other by SELECT, COPY, MULTI or a script")
def ways_out():
    with login("root") as root, login("tenant", database=1) as tenant:
        root.ok("SET", "secret", "of default")
        tenant.ok("SELECT", "shop")
        tenant.ok("SET", "k", "v")
        for words in (["SELECT", 0], ["SELECT", 5], ["SELECT", 9000], ["SELECT", "default"],
                      ["FLUSHALL"], ["COPY", "k", "secret", "DB", 0, "REPLACE"], ["MOVE", "k", 0],
                      ["MOVE", "k", 5]):
            equal(refusal(tenant.command(*words)), "NOPERM", words)
        for words in (["SWAPDB", 0, 1], ["EVAL", "return redis.call('select', 0)", 0],
                      ["EVAL", "return redis.call('flushall')", 0],
                      ["EVAL", "return redis.call('copy', 'k', 'secret', 'db', 0, 'replace')", 0]):
            expect(isinstance(tenant.command(*words), Error), f"{words} was served")
        tenant.ok("MULTI")
        equal(refusal(tenant.command("SELECT", 0)), "NOPERM")
        contains(str(tenant.command("EXEC")), "EXECABORT")
        equal(tenant.ok("EVAL", "return redis.call('get', KEYS[1])", 1, "k"), b"v")
        equal(root.ok("MGET", "secret", "k"), [b"of default", None])
        root.ok("SELECT", 1)
        root.ok("SELECT", 0)
        root.ok("AUTH", "tenant", "any")
        equal(refusal(root.command("GET", "secret")), "NOPERM", "selected before the login")
    expect("db5" not in quorate(ROOT, "keyspace", "list"), "a refused SELECT made a database")
    equal(ask("tenant", "PUT", "/v1/carts/k", b"v")[0], 200)
    equal(ask("tenant", "GET", "/v1/nowhere/k")[0], 403)


@case("a script's message on a notification channel arrives or is refused, as PUBLISH's is")
def scripted_notifications():
    channels = ["__keyspace@1__:a:1", "__keyspace@1__:b", "__keyspace@0__:a:1", "__keys",
                "__keyevent@1__:set", "__keyevent@0__:set", "__keyspace@12__:a:1",
                "__keyspace@700__:a:1", "__keyspace@65537__:a:1"]
    script = "return redis.call('publish', ARGV[1], '')"
    with login("root") as root, login("root") as listener:
        listener.ok("PSUBSCRIBE", "*")
        for rules, count in ((["~*"], 9), (["~a:*"], 5), (["%W~*"], 0),
                             (["~*", "keyspace=shop"], 4),
                             (["~a:*", "keyspace=1", "keyspace=db12", "keyspace=700"], 3),
                             (["~b", "(+publish ~* &__keyevent*)", "keyspace=shop"], 2)):
            root.ok("ACL", "SETUSER", "notifier", "on", "nopass", "&*", "+@all", *rules)
            with login("notifier", database=1) as user:
                allowed = [name for name in channels
                           if not isinstance(user.command("PUBLISH", name, ""), Error)]
                equal(len(allowed), count, rules)
                for name in (*channels, "end"):
                    reply = user.command("EVAL", script, 0, name)
                    equal("can't publish" in str(reply), name not in (*allowed, "end"),
                          f"{rules}, {name}: {reply}")
            wanted = [*allowed, *allowed, "end"]
            equal([listener.read()[2].decode() for _ in wanted], wanted, rules)
            root.ok("ACL", "DELUSER", "notifier")


@case("MONITOR and notifications show a user only its keyspaces, and end when it loses one")
def watching():
    with login("root") as root, login("tenant") as monitor, login("tenant") as listener, \
            login("tenant", database=1) as blocked:
        equal(refusal(listener.command("SUBSCRIBE", "__keyspace@0__:secret")), "NOPERM")
        equal(refusal(listener.command("PSUBSCRIBE", "__keyevent@0__:*")), "NOPERM")
        listener.ok("PSUBSCRIBE", "__keyspace@*__:*")
        monitor.ok("MONITOR")
        for i in range(20):
            root.ok("SELECT", 0)
            root.ok("SET", "secret", i)
            root.ok("SELECT", 1)
            root.ok("SET", "mine", i)
        root.ok("SET", "last", 1)
        channels, lines = [], []
        while not channels or not channels[-1].endswith(b"last"):
            channels.append(listener.read()[2])
        while not lines or '"last"' not in lines[-1]:
            lines.append(monitor.read())
        expect(all(name.startswith(b"__keyspace@1__:") for name in channels), channels)
        expect(all(" [1 " in line and "secret" not in line for line in lines), lines)
        blocked.send(encode("BLPOP", "queue", 0))
        contains(monitor.read(), "BLPOP")
        root.ok("ACL", "SETUSER", "tenant", "resetkeyspaces", "keyspace=carts")
        equal(refusal(blocked.read()), "NOPERM")
        expect(monitor.is_closed_by_peer() and listener.is_closed_by_peer())
        equal(refusal(blocked.command("GET", "mine")), "NOPERM")
        root.ok("ACL", "SETUSER", "tenant", "keyspace=shop")
        equal(blocked.ok("GET", "mine"), b"19")


@case("the port of a dialect asks for a login on a node with an administrator")
def dialect():
    with Serve(1) as own:
        port = own.resp(1) + 5
        own.options = ["--profile", "partitioned"]
        own.start(1, cluster=None, peer=None, admin_password_file=password_file,
                  env={"IPPORT": f"127.0.0.1:{port}", "VIEW": f"127.0.0.1:{port}", "K": "1"})
        own.wait_ready()
        with Resp(own.resp(1), WAIT_S) as admin:
            admin.ok("AUTH", "admin", PASSWORD)
            for name, keyspace in (("in", "partitioned"), ("out", "default")):
                admin.ok("ACL", "SETUSER", name, "on", "nopass", "~*", "+@all",
                         f"keyspace={keyspace}")

        def put(user, path, body):
            form = {"Content-Type": "application/x-www-form-urlencoded"}
            return http_get(port, path, "PUT", basic(user) | form, body, WAIT_S)[0]
        wait_until(lambda: put("in", "/kvs", "key=a&value=1") in (200, 201), WAIT_S, "a write")
        equal([put(user, "/kvs", "key=a&value=2") for user in (None, "out")], [401, 403])
        equal(put("in", "/kvs/view_update", "type=remove&ip_port=127.0.0.1:1"), 403)
        contains(http_get(port, "/kvs?key=a", headers=basic("admin"))[2], '"1"')


# --- The audit log ------------------------------------------------------------------------------


@case("failed logins and administration are logged with who, from where and what, and no secret")
def audit():
    equal(http_get(cluster.http(1), "/status", headers=basic("admin", "guess-1"),
                   limit_s=WAIT_S)[0], 401)
    expect_logged("login_failed", "user=admin client=127.0.0.1:", "http reason=wrong_password")
    with login("root") as root:
        me = "user=root client=%s:%d" % root.socket.getsockname()
        root.command("AUTH", "guess-2\nlevel=error", "")
        root.ok("ACL", "SETUSER", "odd", '~"\x7f\x9b')
        root.command("ACL", "SETUSER", "odd", "guess-3")
        root.command("CONFIG", "SET", "requirepass", "guess-4")
        root.ok("ACL", "DELUSER", "odd")
    expect_logged("login_failed", "user=- ", "resp reason=unknown_user")
    expect_logged("user_changed", me, 'result=ok target="odd" rules="~\\"\\u007f\\u00c2\\u009b"')
    expect_logged("user_changed", me, 'action=delete result=ok target="odd"')
    expect_logged("user_changed", 'target="shop" rules="resetpass >***"')
    expect_logged("admin_command", me, 'command="config set requirepass"')
    expect_logged("admin_request", "user=admin ", "POST /v1/cluster/keyspaces", "shop",
                  "status=200")
    expect_logged("admin_denied", "user=nothing ")
    for node, process in cluster.processes.items():
        for secret in (PASSWORD, "of shop", "guess-"):
            expect(secret not in process.stderr(), f"{secret!r} is in the log of node {node}")


@case("commands that change a node or a whole keyspace are logged")
def audited_commands():
    lines = ("client pause 1 WRITE", "client unpause", "swapdb 0 0", "q.holdexpiry",
             "q.resumeexpiry", "acl log reset")
    with login("root") as root:
        root.ok("ACL", "LOG", 7)
        for line in lines:
            root.ok(*line.split())
    for line in lines:
        expect_logged("admin_command", "user=root ", f'command="{line}"')
    equal([line for line in logged("admin_command") if "acl log 7" in line], [])


@case("a flood of failed logins is counted, and hides no change")
def flood():
    before = len(logged("login_failed"))
    request = b"GET /status HTTP/1.1\r\nHost: x\r\nAuthorization: none\r\n"
    last = request + b"Connection: close\r\n\r\n"
    raw_exchange(cluster.http(1), (request + b"\r\n") * 999 + last)
    quorate(ROOT, "user", "set", "after-flood", "off")
    expect_logged("user_changed", "after-flood")

    def all_counted():
        dropped = sum(int(line.split("count=")[1]) for line in logged("audit_dropped")
                      if "of=login_failed" in line)
        return dropped > 0 and len(logged("login_failed")) - before + dropped >= 1000
    wait_until(all_counted, WAIT_S, "each is logged or counted")


# --- Backups ------------------------------------------------------------------------------------


def contents(database):
    with login("root", database=database) as root:
        return root.ok("GET", "balance"), root.ok("LRANGE", "queue", 0, -1)


@case("a backup carries the users, and restore closes the new cluster with them")
def backup_with_users():
    for database in (0, 1, 2):
        with login("root", database=database) as root:
            root.ok("FLUSHDB")
            root.ok("SET", "balance", 100 + database)
            if database != 2:
                root.ok("RPUSH", "queue", "a", "b")
    contains(quorate(ROOT, "backup", files / "all"), "users with the hashes")
    with Serve(1, options=["--shards", "1"]) as new:
        new.start_all()
        said = quorate(ROOT, "restore", files / "all", "--no-users", at=new)
        contains(said, "open to all")
        contains(run([QUORATE, "doctor", "--http", f"127.0.0.1:{new.http(1)}"])[1], "open to all")
        quorate({}, "user", "set", "app", "on nopass +ping", at=new)
        said = quorate(ROOT, "restore", files / "all", "--users-only", at=new)
        contains(said, "user app exists here")
        expect("open to all" not in said, said)
        equal(refusal(resp(new.resp(1), "GET", "balance")), "NOAUTH")
    with Serve(1, options=["--shards", "1"]) as new:
        new.start_all()
        code, _, said = run([QUORATE, "restore", files / "all", "--url",
                             f"redis://127.0.0.1:{new.resp(1)}"], env=ADMIN)
        expect(code == 0 and "open to all" not in said, said)
        equal(refusal(resp(new.resp(1), "GET", "balance")), "NOAUTH")
        equal(quorate(ROOT, "user", "list", at=new), quorate(ROOT, "user", "list"))
        with Resp(new.resp(1), WAIT_S) as shop:
            shop.ok("AUTH", "shop", SHOP_PASSWORD)
            equal(refusal(shop.command("GET", "balance")), "NOPERM")
            shop.ok("SELECT", 1)
            equal(shop.ok("GET", "balance"), b"101")


@case("a user of one keyspace backs up that one, and neither others nor the users")
def backup_by_tenant():
    tenant = {"QUORATE_USER": "tenant"}
    contains(quorate(tenant, "backup", files / "refused", code=1), "limited to keyspaces")
    contains(quorate(tenant, "backup", files / "refused", "--keyspace", "default", code=1),
             "@admin")
    quorate(tenant, "backup", files / "shop", "--keyspace", "shop")
    expect('"users"' not in (files / "shop" / "manifest.json").read_text())


@case("one keyspace is restored into a running cluster, also under another name")
def restore_one():
    def restore(*words, **more):
        return quorate(ROOT, "restore", files / "all", *words, **more)

    with login("root", database=1) as root:
        root.ok("SET", "balance", 250)
    contains(restore(code=1), "--keyspace")
    contains(restore("--keyspace", "shop", code=1), "keyspace shop exists")
    contains(restore("--keyspace", "default", "--in-place", code=1), "holds 2 keys")
    contains(restore("--in-place", code=2), "--in-place needs --keyspace")
    contains(restore("--keyspace", "nope", code=1), "default, shop, carts")
    contains(restore("--as", "copy", code=1), "--as needs --keyspace")
    contains(restore("--keyspace", "shop", "--as", "a/b", code=2), "the name of a keyspace")
    contains(restore("--keyspace", "1", "--as", "monday"), "keyspace monday (number 16)")
    equal([contents(1), contents(16)], [(b"250", [b"a", b"b"]), (b"101", [b"a", b"b"])])
    # As if that had broken off: it is done again, and no element is there twice.
    marker = re.findall(r"restoring-\w+", "\n".join(logged("admin_request")))[-1]
    renaming = json.dumps({"name": marker}).encode()
    equal(ask("root", "PATCH", "/v1/cluster/keyspaces/monday", renaming)[0], 200)
    said = restore("--keyspace", "shop", "--as", "monday")
    contains(said, "done again")
    equal(contents(int(re.search(r"number (\d+)", said)[1])), (b"101", [b"a", b"b"]))
    restore("--keyspace", "carts", "--as", "old-carts")
    equal(ask("root", "GET", "/v1/old-carts/balance?level=all")[2], b"102")

    quorate(ROOT, "keyspace", "drop", "shop", "--force")
    with login("root", database=1):  # A client that has reconnected must not cost it its number.
        contains(quorate(ROOT, "restore", files / "shop", "--keyspace", "shop"), "(number 1)")
    with login("root") as root:
        root.ok("FLUSHDB")
    for words in (["--keyspace", "default"], ["--keyspace", "shop", "--as", "default"]):
        said = restore(*words, code=1)
        expect("--as" in said and "--in-place" in said, said)
    equal(contents(0), (None, []))
    restore("--keyspace", "default", "--in-place")
    equal([contents(0), contents(1)], [(b"100", [b"a", b"b"]), (b"101", [b"a", b"b"])])
    names = [each["name"] for each in json.loads(ask("root", "GET", "/v1/cluster")[2])["keyspaces"]]
    equal(sorted(names), ["carts", "default", "monday", "old-carts", "shop"])


@case("a restore in place that broke off needs the flag again, and says how to get out")
def restore_in_place_again():
    words = ["restore", files / "all", "--keyspace", "default"]
    marker = re.findall(r"restoring-\w+", "\n".join(logged("admin_request")))[-1]
    quorate(ROOT, "keyspace", "alter", "default", "--rename", marker)
    with login("root") as root:
        root.ok("Q.IDENTITY", "RESTORE")
        root.ok("MSET", "balance", 7, "{balance}new", 1)
        contains(quorate(ROOT, *words, code=1), "--in-place")
        equal(root.ok("GET", "balance"), b"7")
        said = quorate(ROOT, *words, "--in-place", code=1)
        contains(said, "FLUSHDB")
        contains(said, f"keyspace alter {marker} --rename default")
        root.ok("FLUSHDB")
    quorate(ROOT, *words, "--in-place")
    equal(contents(0), (b"100", [b"a", b"b"]))


@case("a copy takes no number that the backup uses, not even while it is filled")
def copy_number():
    for name in ("monday", "old-carts"):
        quorate(ROOT, "keyspace", "drop", name, "--force")
    numbers = {"low": 16, "high": 9999}
    for name, number in numbers.items():
        quorate(ROOT, "keyspace", "create", name, "--number", number, "--shards", 1)
    quorate(ROOT, "backup", files / "numbered")
    for name in numbers:
        quorate(ROOT, "keyspace", "drop", name, "--force")
    contains(quorate(ROOT, "restore", files / "numbered", "--keyspace", "low", "--as", "copy"),
             "(number 17)")
    contains([line for line in logged("admin_request") if "POST" in line][-1], "9998")


@case("the file does not bring back a password that was changed")
def only_initial():
    quorate(ROOT, "user", "set", "admin", "resetpass")
    cluster.processes[1].stop()
    cluster.start(1, cluster=FOUNDERS, admin_password_file=password_file)
    cluster.wait_ready([1])
    equal(ask("admin", "GET", "/status")[0], 401)
    equal(ask("root", "GET", "/status")[0], 200)


@case("the file closes a cluster that has users but has never set default")
def existing_users():
    with Serve(1, options=["--shards", "1"]) as old:
        old.start_all()
        quorate({}, "user", "set", "app", "on nopass ~* +@all -@admin", at=old)
        old.processes[1].stop()
        old.start(1, admin_password_file=password_file)
        old.wait_ready()
        equal(refusal(resp(old.resp(1), "SET", "k", 1)), "NOAUTH")
        with Resp(old.resp(1), WAIT_S) as connection:
            connection.ok("AUTH", "app", "")
            connection.ok("SET", "k", 1)
            connection.ok("AUTH", "admin", PASSWORD)
            expect("cluster_open" not in old.processes[1].stderr())
            connection.ok("ACL", "SETUSER", "default", "on", "nopass", "~*", "+get")
        equal(refusal(resp(old.resp(1), "GET", "k")), "NOAUTH")
        wait_until(lambda: "cluster_open" in old.processes[1].stderr(), WAIT_S, "a warning")


@case("quorate dev and cells start closed too", long_only=True)
def dev_and_cells():
    flag = ["--admin-password-file", password_file]
    with Dev(2, options=["--", *flag, "--shards", "2"]) as dev, \
            Serve(1, options=[*flag, "--cells", "2", "--cell-port-step", "5"]) as cells:
        cells.start_all()
        for port in (dev.resp(1), dev.resp(2), cells.resp(1), cells.resp(1)):
            equal(refusal(resp(port, "GET", "k")), "NOAUTH")
            with Resp(port, WAIT_S) as admin:
                admin.ok("AUTH", "admin", PASSWORD)
                admin.ok("SET", "k", 1)
        for words in (["get", "k", "--url", f"http://127.0.0.1:{cells.http(1)}"],
                      ["status", "--url", f"redis://127.0.0.1:{cells.resp(1)}"]) * 4:
            code, _, err = run([QUORATE, *words], env=ADMIN)
            equal(code, 0, err)


if __name__ == "__main__":
    main()
