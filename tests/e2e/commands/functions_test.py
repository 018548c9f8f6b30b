#!/usr/bin/python3
"""Function libraries on real nodes: every node, users, limits, backups, restarts."""
# takes: 12 s
import os
import subprocess

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, contains, encode, equal, main,
                     new_directory, wait_until)

WAIT_S = 60
NOT_DONE = ("CLUSTERDOWN", "TRYAGAIN", "BUSY", "OUTCOMEUNKNOWN")
cluster = Serve(4, options=["--shards", "2", "--replication", "3"])


def library(version):
    return f"""#!lua name=shop
        server.register_function('call', function(keys, args) return redis.call(unpack(args)) end)
        redis.register_function{{function_name='version', flags={{'no-writes'}},
                                 callback=function() return {version} end}}"""


def ask(node, *words, user=None, of=cluster):
    """The reply to a command that can be repeated, once no election is in its way."""
    def attempt():
        with Resp(of.resp(node), WAIT_S) as connection:
            if user is not None and connection.command("AUTH", user, "any") != "OK":
                return None
            reply = connection.command(*words)
        return None if isinstance(reply, Error) and str(reply).startswith(NOT_DONE) else [reply]
    return wait_until(attempt, WAIT_S, f"an answer to {words[0]}")[0]


def run(of, *words):
    done = subprocess.run([QUORATE, *words, "--http", f"127.0.0.1:{of.http(2)}"], timeout=WAIT_S,
                          capture_output=True, text=True, check=False)
    equal(done.returncode, 0, done.stderr)


@case("once a library is replaced, no node calls the old one")
def replaced():
    cluster.start_all()
    callers = [Resp(cluster.resp(node), WAIT_S) for node in cluster.all_nodes()]
    for version in (1, 2, 3):
        equal(ask(version, "FUNCTION", "LOAD", "REPLACE", library(version)), b"shop")
        for node in cluster.all_nodes():  # The open connections keep each node's cache.
            for key in ("a", "b"):
                equal(ask(node, "FCALL", "version", "1", key), version)
    equal(callers[0].ok("Q.WITH", "LEVEL", "local", "FCALL_RO", "version", "1", "a"), 3)
    for caller in callers:
        caller.close()


@case("a pipeline calls the library that it has just loaded, also inside MULTI")
def pipelined():
    with Resp(cluster.resp(4), WAIT_S) as client:
        client.send(encode("FCALL", "version", "0")
                    + encode("FUNCTION", "LOAD", "REPLACE", library(4)) + encode("MULTI")
                    + encode("FCALL", "version", "0") + encode("EXEC"))
        equal([client.read() for _ in range(5)], [3, b"shop", "OK", "QUEUED", [4]])


@case("with several shards, a cluster client may send one change to every master")
def repeated():
    equal(ask(1, "FUNCTION", "LOAD", library(4)), b"shop")
    contains(str(ask(1, "FUNCTION", "LOAD", library(5))), "already exists")
    equal(ask(1, "FUNCTION", "DELETE", "deleted"), "OK")


@case("libraries past a limit are refused, and the others stay")
def limits():
    head = "#!lua name=big\nredis.register_function('big', function() end) "
    contains(str(ask(1, "FUNCTION", "LOAD", head + "--" + "x" * (15 << 20))), "TOOBIG")
    contains(str(ask(1, "FUNCTION", "LOAD", head + "while true do end")), "FUNCTION LOAD timeout")
    many = "for i = 1, 1e5 do redis.register_function('function_' .. i, function() end) end"
    contains(str(ask(1, "FUNCTION", "LOAD", head + many)), "exceed 1 MiB")
    equal(len(ask(2, "FUNCTION", "LIST")), 1)


@case("a function has its caller's rights, and changing libraries is a write")
def users():
    wait_until(lambda: ask(1, "ACL", "SETUSER", "app", "on", "nopass", "~app:*", "+@scripting",
                           "+@read", "-@write") == "OK", WAIT_S, "the user is there")

    def as_app(*words):
        return str(ask(3, *words, user="app"))
    equal(as_app("FCALL", "call", "1", "app:{t}", "get", "app:{t}"), "None")
    contains(as_app("FCALL", "call", "1", "app:{t}", "get", "{t}"), "can't access")
    contains(as_app("FCALL", "call", "1", "app:{t}", "del", "app:{t}"), "can't run")
    contains(as_app("FCALL", "version", "1", "other"), "NOPERM")
    contains(as_app("FUNCTION", "LIST"), "shop")
    for words in (("LOAD", library(0)), ("DELETE", "shop"), ("FLUSH",), ("RESTORE", "x")):
        contains(as_app("FUNCTION", *words), "NOPERM")


@case("a user of one keyspace calls functions, but cannot change those that others call")
def tenant():
    wait_until(lambda: ask(1, "ACL", "SETUSER", "tenant", "on", "nopass", "~*", "+@all",
                           "keyspace=0") == "OK", WAIT_S, "the user is there")
    equal(ask(3, "FCALL", "version", "0", user="tenant"), 4)
    for words in (("LOAD", library(0)), ("DELETE", "shop"), ("FLUSH",), ("RESTORE", "x")):
        contains(str(ask(3, "FUNCTION", *words, user="tenant")), "NOPERM")


@case("a backup brings functions and stored scripts into a new cluster")
def backup():
    large = [f"return {n} --" + "x" * 600_000 for n in range(3)]  # More than one page.
    hashes = [ask(1, "SCRIPT", "LOAD", script) for script in large]
    equal(ask(1, "EVAL", "return 1", "0"), 1)
    hashes.append("e0e1f9fabfc9d4800c877a703b823ac0578ff8db")
    wait_until(lambda: ask(2, "SCRIPT", "EXISTS", hashes[-1]) == [1], WAIT_S, "it is stored")
    directory = os.path.join(new_directory(), "backup")
    run(cluster, "backup", directory)
    other = Serve(3)
    other.start_all()
    run(other, "restore", directory)
    equal(ask(1, "FUNCTION", "DUMP", of=other), ask(1, "FUNCTION", "DUMP"))
    equal(ask(3, "FCALL", "version", "0", of=other), 4)
    equal([ask(3, "EVALSHA", sha, "0", of=other) for sha in hashes], [0, 1, 2, 1])
    for process in other.processes.values():
        process.kill()


@case("a library that is large and slow to load is loaded once, and not for each call")
def loaded_once():
    code = ("#!lua name=slow\nlocal all = {} for i = 1, 20000 do all[i] = {i} end "
            "for i = 1, %d do end redis.log(redis.LOG_WARNING, 'top-level') "
            "redis.register_function('count', function() return #all end)")
    with Serve(1, ["--shards", "1"]) as node:
        node.start_all()
        # A load has a time limit, so a slow or busy machine gets a shorter loop.
        for halvings in range(8):
            reply = ask(1, "FUNCTION", "LOAD", code % (21_000_000 >> halvings), of=node)
            if "LOAD timeout" not in str(reply):
                break
        equal(reply, b"slow")
        equal([ask(1, "FCALL", "count", 0, of=node) for _ in range(3)], [20000] * 3)
        equal(node.processes[1].stop(), 0)
        equal(node.processes[1].stderr().count('text="top-level"'), 2, "LOAD and the first call")


@case("libraries outlast SCRIPT FLUSH, FLUSHALL and the death of all nodes")
def restart():
    equal([ask(1, "SCRIPT", "FLUSH"), ask(1, "FLUSHALL")], ["OK", "OK"])
    for process in cluster.processes.values():
        process.kill()
    for node in (2, 3, 4):
        cluster.start(node)
    cluster.wait_ready([2, 3, 4])
    for node in (2, 3, 4):
        equal(ask(node, "FCALL", "call", "1", "a", "set", "a", "1"), "OK")


@case("a node with scripts switched off lists and deletes libraries, but runs none")
def switched_off():
    cluster.start(1, env={"QUORATE_SCRIPTS": "false"})
    cluster.wait_ready([1])
    for words in (("FCALL", "version", "0"), ("FUNCTION", "LOAD", library(1))):
        contains(str(ask(1, *words)), "scripts are switched off")
    equal(len(ask(1, "FUNCTION", "LIST")), 1)
    equal(ask(1, "FUNCTION", "FLUSH"), "OK")
    equal(str(ask(2, "FCALL", "version", "0")), "ERR Function not found")
    equal(ask(2, "FUNCTION", "FLUSH", user="tenant"), "OK")


if __name__ == "__main__":
    main()
