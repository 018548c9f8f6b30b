#!/usr/bin/python3
"""libquorate against real nodes: every call, nodes that die or fall silent, tokens, levels."""
import os
import re
import select
import signal
import time

import e2e_path  # noqa: F401
import client_library as lib
from client_library import Handle
from harness import (QUORATE, ROOT, Dev, Resp, Serve, case, contains, equal, expect, limits_case,
                     main, note, record_limit, resp, run, wait_until)
from helpers.settling import wait_settled

dev = Dev(3)
PREFIX = lib.install()
library = lib.load(PREFIX)


def started():
    """The cluster, for whichever case comes first."""
    if dev.process is None:
        dev.start()
    return dev


def handle(*nodes, **settings):
    return Handle(library, lib.addresses(started(), *nodes), **settings)


def leader_of(key, keyspace=0):
    """The node that clients are sent to for a key."""
    with Resp(started().resp(1)) as client:
        client.ok("SELECT", keyspace)
        slot = client.ok("CLUSTER", "KEYSLOT", key)
        for first, last, leader, *_ in client.ok("CLUSTER", "SLOTS"):
            if first <= slot <= last:
                return 1 + (leader[1] - dev.base) // 10
    raise AssertionError(f"nobody leads {key}")


@case("every call does what its header says")
def calls():
    with handle(1) as db:
        equal(db.get("color"), (lib.NOT_FOUND, None))
        equal(db.set("color", "green"), lib.OK)
        equal(db.get("color"), (lib.OK, b"green"))
        equal(db.append("color", "ish"), (lib.OK, 8))
        equal(db.increment("visits"), (lib.OK, 1))
        equal(db.increment("visits", -3), (lib.OK, -2))
        equal(db.set("color", "red", condition=lib.IF_NEW), lib.NOT_MET)
        equal(db.set("colour", "red", condition=lib.IF_THERE), lib.NOT_MET)
        equal(db.set("color", "red", condition=lib.IF_EQUAL, expected="green"), lib.NOT_MET)
        equal(db.set("color", "red", condition=lib.IF_EQUAL, expected="greenish"), lib.OK)
        equal(db.set("color", "blue", expire_ms=60000), lib.OK)
        equal(db.set("color", "blue", keep_ttl=1), lib.OK)
        code, left = db.command("PTTL", "color")
        expect(code == lib.OK and 0 < left <= 60000, str(left))
        equal(db.set("color", "blue", expire_ms=1), lib.OK)
        wait_until(lambda: db.get("color") == (lib.NOT_FOUND, None), 5, "it expires")
        blob = os.urandom(1000000)
        equal(db.set("blob", blob), lib.OK)
        equal(db.get("blob"), (lib.OK, blob))
        equal(db.set("", ""), lib.OK)
        equal(db.get(""), (lib.OK, b""))
        equal(db.delete("blob", "", "visits", "nothing"), (lib.OK, 3))


@case("many keys are written, read, listed and deleted, whatever they are called")
def many():
    with handle(2) as db:
        names = [f"many:{i}" for i in range(3000)]
        equal(db.set_many([(name, name.upper()) for name in names]), lib.OK, db.error())
        code, values = db.get_many(*names, "many:nothing")
        equal((code, values), (lib.OK, [name.upper().encode() for name in names] + [None]))
        code, found = db.scan("many:")
        equal(code, lib.END)
        equal(sorted(set(found)), sorted(name.encode() for name in names))
        equal(db.delete(*names), (lib.OK, 3000))
        equal(db.scan("many:"), (lib.END, []))
        for names in (["a", "level", "all"], ["x", "after", "y"], ["x", "y", "withmeta"],
                      ["reqid", "x"], ["x", "maxstale", "reqid"]):
            equal(db.set_many([(name, name) for name in names]), lib.OK, db.error())
            equal(db.get_many(*names), (lib.OK, [name.encode() for name in names]))
            equal(db.delete(*names), (lib.OK, len(names)), db.error())
        equal(db.set_many([("LEVEL", "a"), ("WITHMETA", "b")]), lib.OK, db.error())
        equal(db.delete("LEVEL", "WITHMETA"), (lib.OK, 2))
        equal(db.delete()[0], lib.MISUSE)
        equal(db.get_many()[0], lib.MISUSE)


@case("any command can be sent, and mistakes are told")
def commands():
    with handle(3) as db:
        equal(db.command("RPUSH", "list", "a", "b"), (lib.OK, 2))
        equal(db.command("LRANGE", "list", 0, -1), (lib.OK, [b"a", b"b"]))
        equal(db.get("list")[0], lib.REFUSED)
        contains(db.error(), "WRONGTYPE")
        equal(db.command("SELECT", 1)[0], lib.MISUSE)
        contains(db.error(), "a handle has several")
        equal(db.command("NONSENSE")[0], lib.REFUSED)
        contains(db.error(), "unknown command")
        equal(db.command()[0], lib.MISUSE)
        equal(db.get("a", level=lib.QUORUM)[0], lib.REFUSED)
        contains(db.error(), "a read here can be: linearizable")
        equal(db.get("a", level=17)[0], lib.MISUSE)
        equal(db.get("a", condition=lib.IF_NEW)[0], lib.MISUSE)
        equal(db.command("CLUSTER", "KEYSLOT", "{a}b"), (lib.OK, 15495))
        equal(db.command("CLUSTER", "SLOTS")[0], lib.OK)
        equal(db.get_many("a", "b", "c"), (lib.OK, [None] * 3))  # Not CROSSSLOT after that.


@case("the same request_id is done once, whoever sends it")
def ids():
    own = f"{int(time.time() * 1000)}-order-7".encode()
    with handle(1) as first, handle(2) as second:
        equal(first.increment("orders", request_id=own), (lib.OK, 1))
        equal(second.increment("orders", request_id=own), (lib.OK, 1))
        equal(second.increment("orders"), (lib.OK, 2))


@case("a transaction happens as a whole, once, also while its leader is killed")
def transactions():
    with handle() as db:
        equal(db.transaction(("SET", "{t}a", 1), ("INCR", "{t}a"), ("GET", "{t}b")),
              (lib.OK, [b"OK", 2, None]), db.error())
        code, answers = db.transaction(("SET", "{t}b", "x"), ("INCR", "{t}b"))
        equal((code, answers[0]), (lib.OK, b"OK"))
        contains(answers[1], "not an integer")
        equal(db.transaction(("SET", "{t}b", "y"), ("SET", "{t}b"))[0], lib.REFUSED)
        contains(db.error(), "wrong number of arguments")  # And not only that it was aborted.
        equal(db.get("{t}b"), (lib.OK, b"x"))
        equal(db.transaction(("SET", "a", 1), ("SET", "b", 1))[0], lib.OK)
        equal(db.transaction(("PING",))[0], lib.MISUSE)
        equal(db.transaction(*[("INCR", "{t}many")] * 501)[0], lib.MISUSE)
        equal(db.transaction(*[("INCR", "{t}many")] * 500), (lib.OK, list(range(1, 501))))
        codes = []
        for _ in range(300):
            equal(db.send_transaction((("INCR", "{t}in"), ("DECR", "{t}out")),
                                      lambda code, value: codes.append(code)), lib.OK)
        db.poll(0)
        os.kill(dev.pid_of(leader_of("{t}")), signal.SIGKILL)
        wait_until(lambda: db.poll(100) == 0, 40, "all are answered")
        equal(codes, [lib.OK] * 300, db.error())
        equal(db.get_many("{t}in", "{t}out"), (lib.OK, [b"300", b"-300"]))
    wait_until(lambda: all(dev.is_ready(node) for node in dev.all_nodes()), 30, "all serve")


def count_with_callbacks(db, key, count, disturb):
    """So many increments in flight; what they return."""
    codes = []
    for _ in range(count):
        equal(db.send(("INCR", key), lambda code, value: codes.append((code, value))), lib.OK)
    disturb()
    wait_until(lambda: db.poll(100) == 0, 40, "all are answered")
    equal(len(codes), count)
    return codes


def expect_count(codes, count):
    """Each number was returned once."""
    bad = [answer for answer in codes if answer[0] != lib.OK]
    expect(not bad, f"{len(bad)} failed, the first: {bad[:1]}")
    expect(sorted(value for _, value in codes) == list(range(1, count + 1)), "a number is missing")


@case("a thousand increments in flight while the leader is killed count exactly once each")
def killed():
    with handle() as db:
        equal(db.set("count", 0), lib.OK)
        leader = leader_of("count")

        def kill():
            db.poll(0)
            os.kill(dev.pid_of(leader), signal.SIGKILL)

        began = time.monotonic()
        codes = count_with_callbacks(db, "count", 1000, kill)
        note(f"node {leader} killed; all answered after {time.monotonic() - began:.1f} s")
        expect_count(codes, 1000)
        equal(db.get("count"), (lib.OK, b"1000"))
    wait_until(lambda: all(dev.is_ready(node) for node in dev.all_nodes()), 30, "it is back")


@case("a leader that is paused is left, and nothing is lost or done twice")
def paused():
    with handle() as db:
        equal(db.set("count", 0), lib.OK)
        pid = dev.pid_of(leader_of("count"))
        began = time.monotonic()
        try:
            codes = count_with_callbacks(db, "count", 100, lambda: os.kill(pid, signal.SIGSTOP))
        finally:
            os.kill(pid, signal.SIGCONT)
        note(f"all answered after {time.monotonic() - began:.1f} s")
        expect_count(codes, 100)
        equal(db.get("count"), (lib.OK, b"100"))


# --- Causality and levels -----------------------------------------------------------------------


@case("a token takes along what was seen, from handle to handle and node to node")
def tokens():
    with handle(1, level=lib.CAUSAL) as one, handle(2, level=lib.CAUSAL) as two:
        for i in range(60):
            writer, reader = (one, two) if i % 2 == 0 else (two, one)
            equal(writer.set(f"news:{i % 7}", i), lib.OK, writer.error())
            code, token = writer.token()
            equal(code, lib.OK, writer.error())
            equal(reader.after(token), lib.OK, reader.error())
            equal(reader.get(f"news:{i % 7}"), (lib.OK, str(i).encode()))
        equal(one.after(b"nonsense"), lib.REFUSED)
        contains(one.error(), "no token of this cluster")
        equal(one.get("news:1")[0], lib.OK)


@case("a handle that begins to read causally sees what it has written before")
def late_tokens():
    with handle() as db:
        for i in range(40):
            equal(db.set(f"late:{i}", i), lib.OK)
        for i in range(40):
            equal(db.get(f"late:{i}", level=lib.CAUSAL), (lib.OK, str(i).encode()))


@case("a token tells of everything, also of what was done over connections that broke")
def lost_tokens():
    with handle() as writer:
        for i in range(100):
            equal(writer.set(f"lost:{i}", i), lib.OK)
        os.kill(dev.pid_of(leader_of("lost:0")), signal.SIGKILL)
        equal(writer.get("lost:0"), (lib.OK, b"0"), writer.error())
        code, token = writer.token()
        equal(code, lib.OK, writer.error())
    wait_until(lambda: all(dev.is_ready(node) for node in dev.all_nodes()), 30, "all serve")
    for node in dev.all_nodes():
        with handle(node, level=lib.CAUSAL) as reader:
            equal(reader.after(token), lib.OK, reader.error())
            for i in range(100):
                equal(reader.get(f"lost:{i}"), (lib.OK, str(i).encode()))


@case("a leaderless keyspace is found by its name, and serves its levels")
def leaderless():
    code, out, err = run([QUORATE, "keyspace", "create", "carts", "--engine", "leaderless", "--rf",
                          "3", "--number", "1", "--http", f"127.0.0.1:{started().http(1)}"])
    equal(code, 0, out + err)
    with handle(keyspace="carts") as db:
        for name, level in (("one", lib.ONE), ("causal", lib.CAUSAL), ("quorum", lib.QUORUM),
                            ("all", lib.ALL), ("default", lib.DEFAULT)):
            equal(db.set("cart", name, level=level), lib.OK, db.error())
            equal(db.get("cart", level=level), (lib.OK, name.encode()), name)
        equal(db.get("cart", level=lib.LINEARIZABLE)[0], lib.REFUSED)
        contains(db.error(), "a read here can be")
        equal(db.append("cart", "x")[0], lib.REFUSED)
        equal(db.transaction(("SET", "cart", "x"))[0], lib.REFUSED)
        equal(db.get("cart"), (lib.OK, b"default"))
        equal(db.increment("likes", 2), (lib.OK, 2))
        equal(db.increment("likes", 2, level=lib.ALL), (lib.OK, 4))
        equal(db.delete("cart", "likes"), (lib.OK, 2))
    with handle(keyspace=1, level=lib.QUORUM) as db:  # By its number.
        equal(db.set("cart", "pears"), lib.OK, db.error())
        equal(db.get("cart"), (lib.OK, b"pears"))


@case("causality is kept in a leaderless keyspace while its nodes die one after the other")
def moving():
    with handle(keyspace="carts") as db:
        last = 0
        for node in dev.all_nodes():
            wait_until(lambda: all(dev.is_ready(each) for each in dev.all_nodes()), 30, "all serve")
            os.kill(dev.pid_of(node), signal.SIGKILL)
            for last in range(last + 1, last + 30):
                code = db.set("last", last)
                while code == lib.UNKNOWN:  # Its node died with it: the next one settles it.
                    code = db.set("last", last)
                equal(code, lib.OK, db.error())
                equal(db.get("last"), (lib.OK, str(last).encode()), db.error())
    wait_until(lambda: all(dev.is_ready(node) for node in dev.all_nodes()), 30, "all serve")


@case("increments in a leaderless keyspace are never repeated: what is lost is said to be unknown")
def unrepeatable():
    with handle(keyspace="carts") as db:
        began, codes = db.increment("seen", 0)[1], []
        pid = dev.pid_of(leader_of("seen", 1))
        for _ in range(300):
            equal(db.send(("INCR", "seen"), lambda code, value: codes.append(code)), lib.OK)
        db.poll(0)
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: db.poll(100) == 0, 40, "all are answered")
        done, unknown = codes.count(lib.OK), codes.count(lib.UNKNOWN)
        note(f"{done} done, {unknown} unknown")
        equal(done + unknown, 300, str(set(codes)))
        wait_until(lambda: all(dev.is_ready(node) for node in dev.all_nodes()), 30, "all serve")
        code, value = db.get("seen", level=lib.ALL)
        equal(code, lib.OK, db.error())
        expect(done <= int(value) - began <= 300, f"{int(value) - began} counted")


@case("a connection that broke while nobody looked costs no request")
def idle():
    with handle(keyspace="carts") as db:
        equal(db.increment("idle")[0], lib.OK)
        for node in dev.all_nodes():
            os.kill(dev.pid_of(node), signal.SIGKILL)
        wait_settled(dev)
        equal(db.increment("idle")[0], lib.OK, db.error())  # It could not be sent again.
        equal(db.get("idle", level=lib.ALL), (lib.OK, b"2"), db.error())


@case("a handle never writes to the keyspace that has taken over another one's number")
def taken_number():
    def keyspace(*words):
        code, out, err = run([QUORATE, "keyspace", *words, "--http", f"127.0.0.1:{dev.http(1)}"])
        equal(code, 0, out + err)

    keyspace("create", "old", "--number", "7")
    with handle(keyspace="old") as old, handle(keyspace="old") as sleeper:
        equal((old.set("a", "old"), sleeper.set("a", "old")), (lib.OK, lib.OK), old.error())
        keyspace("drop", "old", "--force")
        keyspace("create", "new", "--number", "7")
        with handle(keyspace="new") as new:
            equal(new.set("a", "new"), lib.OK, new.error())
            for db in (old, sleeper):
                for _ in range(3):
                    equal(db.set("a", "lost"), lib.REFUSED)
                contains(db.error(), "there is no keyspace 'old'")
            equal(new.get("a"), (lib.OK, b"new"))
    keyspace("drop", "new", "--force")


@case("stale reads are served by any replica, within the age that is allowed")
def stale():
    with handle() as db:
        equal(db.set("old", "1"), lib.OK)
        wait_until(lambda: db.get("old", level=lib.LOCAL) == (lib.OK, b"1"), 5, "a replica has it")
        equal(db.get("old", level=lib.LOCAL, max_stale_ms=60000), (lib.OK, b"1"), db.error())
        equal(db.get("old", max_stale_ms=1)[0], lib.MISUSE)


@case("a keyspace that nobody knows is told soon")
def missing():
    with handle(keyspace="nothing") as db:
        began = time.monotonic()
        equal(db.get("a")[0], lib.REFUSED)
        contains(db.error(), "there is no keyspace 'nothing'")
        record_limit("seconds until the refusal", time.monotonic() - began, 5)


# --- Event loops and networks -------------------------------------------------------------------


@case("one descriptor tells an event loop all there is to do, time-outs included")
def event_loop():
    leader = leader_of("loop")
    # `lost` knows only the paused node, so it times out whichever node leads by then.
    with handle() as db, handle(leader, timeout_ms=300) as lost:
        answers = []
        pid = dev.pid_of(leader)
        os.kill(pid, signal.SIGSTOP)
        try:
            for each in (db, lost):
                equal(each.send(("GET", "loop"), lambda *answer: answers.append(answer)), lib.OK)
            began = time.monotonic()
            turns = 0
            while len(answers) < 2 and time.monotonic() < began + 10:
                ready = select.select([db.descriptor(), lost.descriptor()], [], [], 5)[0]
                for each in (db, lost):
                    if each.descriptor() in ready:
                        turns += 1
                        each.poll(0)
        finally:
            os.kill(pid, signal.SIGCONT)
        equal(sorted(code for code, _ in answers), [lib.UNAVAILABLE, lib.OK])
        expect(turns < 1000, f"{turns} turns")  # It waits, and does not spin.

        def is_quiet():
            for each in (db, lost):
                each.poll(0)
            return not select.select([db.descriptor(), lost.descriptor()], [], [], 0.5)[0]

        wait_until(is_quiet, 5, "nothing is to be done")


@case("nodes whose announced addresses cannot be reached are used by way of those that can")
def announced():
    with Serve(3) as cluster:
        for node in cluster.all_nodes():  # The address of documentation: nobody has it.
            cluster.start(node, listener=f"name=client,advertise=192.0.2.{node}:7480")
        cluster.wait_ready()
        with Handle(library, lib.addresses(cluster, 1)) as db:
            began = time.monotonic()
            for i in range(200):
                equal(db.set(f"far:{i}", i), lib.OK, db.error())
            took = time.monotonic() - began
            note(f"{took:.1f} s for 200 writes")
            expect(took < 60, "an address that is out of reach costs a second once, not each time")


# --- As users build it --------------------------------------------------------------------------


@case("the library has the names of its headers, no others, and nothing that ends a process")
def names():
    header = "\n".join(path.read_text() for path in (PREFIX / "include/quorate").glob("*.h"))
    declared = set(re.findall(r"^QUORATE_API [^;]*?(quorate_\w+)\(", header, re.M))
    expect(len(declared) > 25, "the headers declare something")
    defined = set()
    needed = set()
    for line in run(["nm", "-D", PREFIX / "lib/libquorate.so"])[1].split("\n"):
        kind, name = line[17:18], line[19:].split("@")[0]
        (needed if kind in "Uw" else defined).add(name)
    equal(defined, declared, "shared")
    static = run(["nm", "-g", "--defined-only", PREFIX / "lib/libquorate.a"])[1]
    equal(set(re.findall(r" [A-Z] (\w+)", static)), declared, "static")
    unwanted = {"abort", "exit", "_exit", "stderr", "stdout", "printf", "signal", "sigaction",
                "pthread_create", "setlocale", "strerror"}
    equal(needed & unwanted, set(), "what it may not call")
    page = (ROOT / "docs/reference/c-client.md").read_text()
    equal(set(re.findall(r"`(quorate_\w+)`", page)), declared, "the reference")


def build(source, *compiler):
    """Its program, built against the installed tree alone."""
    program = PREFIX / f"{source.stem}-{compiler[0]}"
    code, flags, err = run(["pkg-config", "--cflags", "--libs", "libquorate"],
                           env=lib.environment(PREFIX))
    equal(code, 0, err)
    code, out, err = run([*compiler, "-Wall", "-Wextra", "-pedantic", "-Werror", source, "-o",
                          program, *flags.split()])
    equal(code, 0, out + err)
    return program


@case("the examples build as C and as C++ against what was installed, and do what they say")
def examples():
    expected = {"first": ([lib.addresses(started(), 1)], "color: green"),
                "callbacks": ([lib.addresses(dev)], "1000 done, 0 failed, sum 1000"),
                "event_loop": ([lib.addresses(dev, 2)], "line 2 is kept"),
                "causal": ([lib.addresses(dev, 1), lib.addresses(dev, 3)], "it rains")}
    sources = sorted((ROOT / "examples/c").glob("*.c"))
    equal({source.stem for source in sources}, set(expected))
    for source in sources:
        words, wanted = expected[source.stem]
        for compiler in (["gcc", "-std=c11"], ["g++", "-x", "c++"]):
            if source.stem == "event_loop":
                resp(dev.resp(1), "DEL", "event_loop:lines")
            code, out, err = run([build(source, *compiler), *words], stdin=b"one\ntwo\n",
                                 env=lib.environment(PREFIX))
            equal(code, 0, f"{source.stem}: {out} {err}")
            contains(out, wanted)


@case("each header can be included by itself, in old C and new C++")
def headers():
    for header in (PREFIX / "include/quorate").glob("*.h"):
        source = PREFIX / "header.c"
        source.write_text(f"#include <quorate/{header.name}>\nint main(void) {{ return 0; }}\n")
        for compiler in (["gcc", "-std=c99"], ["g++", "-x", "c++", "-std=c++11"],
                         ["g++", "-x", "c++", "-std=c++20"]):
            code, out, err = run([*compiler, "-Wall", "-Wextra", "-pedantic", "-Werror", "-c",
                                  source, "-o", "/dev/null", "-I", PREFIX / "include"])
            equal(code, 0, f"{header.name}: {out} {err}")


@case("the C lines of the guide compile")
def guide():
    page = (ROOT / "docs/guide/c-client.md").read_text()
    blocks = re.findall(r"^```c\n(.*?)^```", page, re.M | re.S)
    expect(len(blocks) > 4, "the guide has C lines")
    names = ("struct quorate *db, struct quorate *writer, struct quorate *reader, char *token, "
             "struct quorate_bytes *words, int tally")
    functions = [f"int block{i}({names})\n{{\n{{\n{block}}}\nreturn 0;\n}}\n"
                 for i, block in enumerate(blocks)]
    source = PREFIX / "guide.c"
    source.write_text("#include <quorate/quorate.h>\n#include <stdio.h>\n"
                      "quorate_callback on_answer;\n" + "\n".join(functions))
    code, out, err = run(["gcc", "-std=c11", "-Wall", "-Werror", "-c", source, "-o", "/dev/null",
                          "-I", PREFIX / "include"])
    equal(code, 0, out + err)


limits_case("a missing keyspace is reported without waiting for the timeout")

main()
