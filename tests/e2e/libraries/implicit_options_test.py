#!/usr/bin/python3
"""Options that libquorate and the HTTP commands route add by themselves, and the commands that
take none."""
import base64
import functools
import json
import socket
import socketserver
import threading
import time

import e2e_path  # noqa: F401
import client_library as lib
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, http_get, main, resp, run,
                     wait_until)

library = lib.load(lib.install())
DATABASES = {"default": 0, "other": 1, "carts": 2, "ordered": 3}


@functools.cache
def server():
    node = Serve(1, options=["--shards", "4"])
    node.start(1, listener=f"name=client,advertise={proxy.address}")
    node.wait_ready()
    for name, *flags in (("other",), ("carts", "--engine", "leaderless"),
                         ("ordered", "--order", "full")):
        code, out, err = run([QUORATE, "keyspace", "create", name, "--number", DATABASES[name],
                              "--rf", 1, "--shards", 2, *flags,
                              "--http", f"127.0.0.1:{node.http(1)}"])
        equal(code, 0, out + err)
    return node


def handle(**settings):
    return lib.Handle(library, lib.addresses(server()), **settings)


def post(lines, keyspace="default", level="linearizable"):
    path = f"/v1/cluster/keyspaces/{keyspace}/commands?allow=server&level={level}"
    status, _, body = http_get(server().http(1), path, "POST", {"Content-Type": "application/json"},
                               json.dumps(lines))
    return status, json.loads(body)


def every_command():
    """A line of the least length for each command and subcommand that COMMAND lists."""
    rows = resp(server().resp(1), "COMMAND")
    lines = [["COPY", "1", "2", "DB", "1"], ["COPY", "1", "2", "DB", "0"]]
    for name, arity, flags, *_ in rows + [sub for row in rows for sub in row[9]]:
        words = name.decode().split("|")
        filler = "0.01" if "blocking" in flags else "1"
        if words != ["q.with"]:
            lines.append(words + [filler] * (abs(arity) - len(words)))
    expect(len(lines) > 300, f"{len(lines)} commands")
    return lines


@case("libquorate gives no command an option that it refuses")
def library_table():
    refused = []
    for keyspace, level in (("default", None), ("default", lib.CAUSAL), ("carts", lib.QUORUM)):
        with handle(keyspace=keyspace, level=level) as db:
            for line in every_command():
                code, _ = db.command(*line)
                expect(code in (lib.OK, lib.REFUSED, lib.MISUSE), f"{line}: {db.error()}")
                if code != lib.OK and "takes no options" in db.error():
                    refused.append((keyspace, *line))
    equal(refused, [])


@case("?level= is given to no command that refuses it")
def http_table():
    refused = []
    for keyspace, level in (("default", "linearizable"), ("carts", "quorum")):
        for line in every_command():
            status, answer = post([line], keyspace, level)
            expect(status in (200, 400), f"{line}: {answer}")
            if "takes no options" in str(answer):
                refused.append((keyspace, *line))
    equal(refused, [])


@case("libquorate flushes, moves, copies and publishes")
def library_effects():
    with handle(level=lib.LINEARIZABLE) as db, handle(keyspace="other") as other:
        equal(db.command("FLUSHALL"), (lib.OK, b"OK"))
        equal(db.set("a", "1"), lib.OK)
        equal(db.command("COPY", "a", "b", "REPLACE", "db", 1), (lib.OK, 1), db.error())
        equal(db.command("MOVE", "a", 1), (lib.OK, 1), db.error())
        equal(other.get_many("a", "b"), (lib.OK, [b"1", b"1"]))
        equal(db.command("PUBLISH", "news", "x"), (lib.OK, 0), db.error())
        equal(other.command("FLUSHDB"), (lib.OK, b"OK"), other.error())
        equal(other.command("DBSIZE"), (lib.OK, 0))


@case("a request id that the program gives is never dropped")
def own_ids():
    own = f"{int(time.time() * 1000)}-own"
    with handle() as db:
        equal(db.set("kept", "1"), lib.OK)
        for line, fields in ((["FLUSHDB"], {"request_id": own.encode()}),
                             (["Q.WITH", "REQID", own, "MOVE", "kept", 1], {})):
            equal(db.command(*line, **fields)[0], lib.REFUSED)
            contains(db.error(), "takes no options")
        equal(db.get("kept"), (lib.OK, b"1"))


@case("a flush keeps its place among the requests of a handle")
def flush_order():
    with handle() as db:
        for flush in ("FLUSHDB", "FLUSHALL"):
            codes = []
            for line in ([["SET", f"before{i}", i] for i in range(200)] + [[flush]] +
                         [["SET", f"after{i}", i] for i in range(20)]):
                equal(db.send(line, lambda code, value, codes=codes: codes.append(code)), lib.OK)
            wait_until(lambda: db.poll(100) == 0, 30, "all are answered")
            equal(set(codes), {lib.OK}, flush)
            equal(set(db.scan()[1]), {b"after%d" % i for i in range(20)}, flush)


@case("the HTTP route flushes, moves, copies, publishes and lists with ?level=")
def http_effects():
    hidden = {"base64": base64.b64encode(b"DB").decode()}
    equal(post([["FLUSHALL"], ["SET", "k", "v"], ["PUBLISH", "a", "b"], ["KEYS", "*"],
                ["RANDOMKEY"], ["COPY", "k", "c", "DB", 1], ["COPY", "k", "d", hidden, "1"],
                ["MOVE", "k", "1"], ["FLUSHDB"]]),
          (200, {"results": ["OK", "OK", 0, ["k"], "k", 1, 1, 1, "OK"]}))
    equal(post([["EXISTS", "c", "d", "k"]], "other"), (200, {"results": [3]}))
    # A copy within the database still gets the level.
    (reply,) = post([["COPY", "k", "e", "DB", 1]], "other", "quorum")[1]["results"]
    contains(reply["error"], "LEVEL")


class ReplyDropper(socketserver.ThreadingTCPServer):
    """A proxy that ends a connection in place of the first reply after it has passed on `word`."""
    daemon_threads = True

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            self.drops = False
            with socket.create_connection(("127.0.0.1", server().resp(1))) as node:
                threading.Thread(target=self.copy_replies, args=(node,), daemon=True).start()
                try:
                    while data := self.request.recv(65536):
                        if not self.server.has_dropped and self.server.word in data:
                            self.drops = self.server.has_dropped = True
                        node.sendall(data)
                    node.shutdown(socket.SHUT_RDWR)
                except OSError:
                    pass  # One side has hung up.

        def copy_replies(self, node):
            try:
                while (data := node.recv(65536)) and not self.drops:
                    self.request.sendall(data)
                self.request.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass  # The client has hung up.

    def __init__(self):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.word, self.has_dropped = b"", True
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()


proxy = ReplyDropper()


def without_reply(*line):
    """The node advertises the proxy, so that requests for a leader pass it too."""
    server()
    with lib.Handle(library, proxy.address, "ordered") as db:
        proxy.word, proxy.has_dropped = line[0].encode(), False
        equal(db.command("DEL", "copy")[0], lib.OK, db.error())
        equal(db.set("source", "1"), lib.OK, db.error())
        answer = db.command(*line)
        expect(proxy.has_dropped, f"{line} went through the proxy")
        return answer


@case("after a lost reply libquorate repeats a write only under a request id")
def lost_replies():
    code = "#!lua name=lost\nredis.register_function('lost', function() return 1 end)"
    lines = (["FLUSHDB"], ["FLUSHALL"], ["MOVE", "source", 1], ["COPY", "source", "copy", "DB", 1],
             ["FUNCTION", "LOAD", code], ["FUNCTION", "FLUSH"], ["SPUBLISH", "news", "x"])
    equal([line for line in lines if without_reply(*line)[0] != lib.UNKNOWN], [])
    # Without its id, the second try would find the copy and return 0.
    equal(without_reply("COPY", "source", "copy", "DB", DATABASES["ordered"]), (lib.OK, 1))


@case("a message whose reply is lost is published once")
def lost_publication():
    with Resp(server().resp(1)) as subscriber:
        subscriber.command("SUBSCRIBE", "news")
        code, _ = without_reply("PUBLISH", "news", "first")
        resp(server().resp(1), "PUBLISH", "news", "second")
        equal([subscriber.read()[2] for _ in range(2)], [b"first", b"second"])
        equal(code, lib.UNKNOWN)


@case("MULTI in a leaderless keyspace is refused for the engine, not for options")
def leaderless_transaction():
    with Resp(server().resp(1)) as client:
        client.ok("SELECT", DATABASES["carts"])
        for line in (["SET", "a", "b"], ["GET", "a"], ["PUBLISH", "a", "b"], ["FLUSHALL"],
                     ["SET", "a", "b", "LEVEL", "all"]):
            client.ok("MULTI")
            equal(str(client.command(*line)),
                  "ERR a transaction needs a raft keyspace, and 'carts' is leaderless", str(line))
            contains(str(client.command("EXEC")), "EXECABORT")


if __name__ == "__main__":
    main()
