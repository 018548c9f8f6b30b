#!/usr/bin/python3
"""`quorate get`, `put`, `append`, `delete` and `scan`: values, exit codes, and answers that are
lost."""
import json
import os
import re
import socket
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, Dev, Resp, case, contains, equal, expect, main, run, wait_until)

dev = Dev(3)


def verb(*words, port=None, stdin=b"", code=0):
    """What it prints; on stderr, when the exit code is another one."""
    got, out, err = run([QUORATE, words[0], "--port", port or dev.resp(1), *words[1:]],
                        stdin=stdin, limit_s=30)
    equal(got, code, f"{words}: {out} {err}")
    return out if code == 0 else err


@case("a key is put, read, appended to, found and deleted")
def life():
    dev.start()
    equal(verb("put", "greeting", "hello"), "")
    equal(verb("get", "greeting"), "hello\n")
    equal(verb("append", "greeting", " world"), "11\n")
    equal(json.loads(verb("get", "greeting", "-o", "json")),
          {"key": "greeting", "value": "hello world"})
    verb("put", "degrees", "--", "-5")
    equal(verb("get", "degrees"), "-5\n")
    equal(verb("delete", "greeting", "degrees", "nothing"), "2\n")


@case("exit codes tell what a script wants to know")
def codes():
    contains(verb("get", "nothing", code=4), "there is no key 'nothing'")
    equal(run([QUORATE, "delete", "nothing", "--port", str(dev.resp(2))])[:2], (4, "0\n"))
    verb("put", "lock", "me", "--if-new", "--expires-ms", "60000")
    contains(verb("put", "lock", "you", "--if-new", code=6), "the condition does not hold")
    verb("put", "lock", "you", "--if-value", "nobody", code=6)
    verb("put", "lock", "you", "--if-value", "", code=6)  # As an empty variable would be.
    contains(verb("put", "lock", "you", "--if-new", "--if-there", code=1), "syntax")
    verb("put", "lock", "you", "--if-value", "me")
    with Resp(dev.resp(1)) as connection:
        equal(connection.ok("TTL", "lock"), -1)  # As SET without KEEPTTL.
        connection.ok("HSET", "hash", "a", "b")
    contains(verb("get", "hash", code=1), "'hash' is a hash, not a string: read it with `HGETALL")
    verb("put", "absent", "x", "--if-there", code=6)
    contains(verb("get", "a", port=1, code=1), "cannot reach 127.0.0.1:1")
    contains(verb("get", "a", "--keyspace", "99", code=1), "no keyspace has the number 99")
    contains(verb("put", "a", code=2), "say KEY VALUE")
    contains(verb("get", "a", "--level", "strong", code=1), "LEVEL")


@case("a value may be any bytes, from stdin and to stdout")
def binary():
    blob = os.urandom(100000)
    verb("put", "blob", "-", stdin=blob)
    with Resp(dev.resp(1)) as connection:
        equal(connection.ok("GET", "blob"), blob)
    path = dev.directory / "out"
    code = os.waitstatus_to_exitcode(
        os.system(f"{QUORATE} get blob -o plain --port {dev.resp(3)} > {path}"))
    equal((code, path.read_bytes() == blob), (0, True))
    contains(verb("get", "blob", "-o", "json", code=1), "not UTF-8 text")
    full = f"{QUORATE} get blob -o plain --port {dev.resp(3)} > /dev/full"
    equal(os.waitstatus_to_exitcode(os.system(full)), 1)
    directory = f"{QUORATE} put blob - --port {dev.resp(3)} < / 2> /dev/null"
    equal(os.waitstatus_to_exitcode(os.system(directory)), 1)
    with Resp(dev.resp(1)) as connection:
        equal(connection.ok("GET", "blob"), blob)


@case("scan finds every key that begins so, whatever it is made of")
def scan():
    with Resp(dev.resp(1)) as connection:
        for first in range(0, 5000, 500):
            connection.ok("MSET", *(word for i in range(first, first + 500)
                                    for word in (f"many:{i}", "v")))
        connection.ok("MSET", "o*e", "1", "ode", "2")
    found = verb("scan", "many:").split()
    equal((len(found), len(set(found))), (5000, 5000))
    equal(verb("scan", "o*"), "o*e\n")
    equal(sorted(json.loads(verb("scan", "o", "-o", "json"))), ["o*e", "ode"])


@case("in a leaderless keyspace they work without ids")
def leaderless():
    code, out, err = run([QUORATE, "keyspace", "create", "loose", "--engine", "leaderless", "--rf",
                          "3", "--number", "1", "--http", f"127.0.0.1:{dev.http(1)}"])
    equal(code, 0, out + err)
    loose = ("--keyspace", "1", "--level", "quorum")
    wait_until(lambda: run([QUORATE, "put", "a", "b", "--port", str(dev.resp(1)), *loose])[0] == 0,
               20, "the keyspace takes writes")
    equal(verb("get", "a", *loose), "b\n")
    contains(verb("append", "a", "c", "--keyspace", "1", code=1), "a raft keyspace")
    equal(verb("delete", "a", *loose), "1\n")


def greet(connection):
    """Answers Q.IDENTITY and SELECT."""
    for reply in b"*2\r\n$16\r\n000000000000000a\r\n$0\r\n\r\n", b"+OK\r\n":
        if connection.recv(4096):
            connection.sendall(reply)


class Forgetful(threading.Thread):
    """A server that drops the connection when it is asked to write, so many times; then it says
    OK."""

    def __init__(self, times):
        super().__init__(daemon=True)
        self.times = times
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        self.ids = []

    def run(self):
        while len(self.ids) <= self.times:
            connection, _ = self.socket.accept()
            with connection:
                greet(connection)
                asked = re.search(rb"REQID\r\n\$\d+\r\n(\S+)\r\n", connection.recv(4096))
                if asked is None:
                    continue  # The client's time was up.
                self.ids.append(asked.group(1))
                if len(self.ids) > self.times:
                    connection.sendall(b"+OK\r\n")


class Leaderless(Forgetful):
    """It knows no ids, and drops the connection at the first write without one."""

    def run(self):
        while True:
            connection, _ = self.socket.accept()
            with connection:
                greet(connection)
                while b"REQID" in connection.recv(4096):
                    connection.sendall(b"-ERR REQID needs a raft keyspace\r\n")
                self.ids.append(b"")


@case("without an id a write whose answer is lost is not sent again")
def doubtful():
    for words in (("put", "a", "b"), ("delete", "a")):
        server = Leaderless(0)
        server.start()
        code, out, err = run([QUORATE, *words, "--port", str(server.port), "--timeout-ms", "1500"])
        equal(code, 5, out + err)
        contains(err, "it may have been done or not")
        equal(len(server.ids), 1)


@case("a write whose answer is lost is sent again, with the same id")
def again():
    server = Forgetful(1)
    server.start()
    verb("put", "a", "b", port=server.port)
    server.join(10)
    expect(len(server.ids) == 2 and server.ids[0] == server.ids[1], str(server.ids))


@case("a write whose answers are all lost is in doubt, and exit code 5 says so")
def doubt():
    server = Forgetful(1000)
    server.start()
    contains(verb("put", "a", "b", "--timeout-ms", "2000", port=server.port, code=5),
             "look before you repeat it")
    expect(len(set(server.ids)) == 1 < len(server.ids), str(server.ids))


main()
