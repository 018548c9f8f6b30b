#!/usr/bin/python3
"""`quorate shell`: through a pipe, and at a terminal with editing, completion and history."""
import os
import signal
import stat
import subprocess
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Dev, case, contains, equal, expect, main, new_directory, resp, run,
                     wait_until)
from helpers.shell_terminal import Terminal

dev = Dev(3)
RED = "\x1b[31m(error)\x1b[0m "


def piped(text, *words, code=0):
    got, out, err = run([QUORATE, "shell", address(), *words], stdin=text.encode())
    equal(got, code, out + err)
    return out


def address():
    return f"127.0.0.1:{dev.resp(1)}"


@case("through a pipe each line is answered as it is, and the last one gives the exit code")
def pipe():
    dev.start()
    equal(piped('SET greeting "a\\tb\\x21"\nGET greeting\nRPUSH l 1 \'two words\'\nLRANGE l 0 -1\n'
                'GET nothing\nEXIT\nGET greeting\n'), "OK\na\tb!\n2\n1\ntwo words\n\n")
    equal(piped('SET text "one\ntwo"\nGET text\n'), "OK\none\ntwo\n")
    contains(piped("GET greeting\nGET\n", code=1), "ERR wrong number of arguments")
    contains(piped('SET a "b"c\n', code=1), "a blank belongs behind a closing quote")
    contains(piped('help\nSET a "b', code=1), "a quote is not closed")
    contains(piped("GET a\n", "--level", "strong", code=1), "LEVEL a connection")
    contains(piped("help set\n"), "set key value [NX | XX")
    many = "RPUSH many " + " ".join(str(i) for i in range(1000)) + "\n"
    equal(len(piped(3 * many + "LRANGE many 0 -1\n").split()), 3003)


@case("passwords stay out of the history")
def passwords():
    home = new_directory()
    shell = Terminal(home, address())
    for line in ("auth default secret", ' "AUTH" "secret"x', "hello 2 auth default secret",
                 "acl setuser u nope >secret", "get author"):
        shell.type(line + "\n")
    shell.close()
    history = (home / ".quorate_history").read_text()
    expect("author" in history and "secret" not in history, history)


@case("at a terminal there are a prompt, completion, history and words of its own")
def terminal():
    home = new_directory()
    shell = Terminal(home, address())
    contains(shell.type("set a 'it''s'\n"), "a blank belongs")
    contains(shell.type('set a "x \\" y"\n'), "OK\n")
    contains(shell.type("get a\n"), '"x \\" y"\n')
    contains(shell.type("set name Müller\n"), "OK\n")
    contains(shell.type("strlen name\n"), "(integer) 7\n")  # Nothing was dropped.
    contains(shell.type("persi\ta\n"), "(integer) 0\n")  # PERSIST, completed.
    contains(shell.type("getex nothing\n"), "(nil)\n")
    contains(shell.type("get\n"), RED + "ERR wrong number")
    contains(shell.type("level local\n"), f"{address()} local> ")
    wait_until(lambda: '"x' in shell.type("get a\n"), 10, "the replica has it")
    shell.type("timing\n")
    contains(shell.type("get a\n"), " ms)\n")
    contains(shell.type("\x10\n"), '"x \\" y"\n')  # The line before.
    contains(shell.type('set b "one\n', "... "), "...")
    contains(shell.type('two"\n'), "OK\n")
    equal(shell.close(), 0)
    history = home / ".quorate_history"
    equal(stat.S_IMODE(history.stat().st_mode), 0o600)
    again = Terminal(home, address())
    again.type("\x10\x10\x10\x10\n")
    equal(again.close(), 0)


@case("Ctrl-D ends the shell also when it is typed before the prompt, and NUL is ignored")
def early_end():
    for typed in (b"\x04", b"set early yes\n\x04"):
        equal(Terminal(new_directory(), address(), typed_ahead=typed).exit_code(), 0)
    shell = Terminal(new_directory(), address())
    contains(shell.type("\x00get\x00 early\n"), '"yes"\n')
    os.write(shell.fd, b"\x00")
    equal(shell.close(), 0)


@case("levels and the names of keyspaces are completed")
def completion():
    equal(run([QUORATE, "keyspace", "create", "carts", "--shards", "1", "--number", "12", "--http",
               f"127.0.0.1:{dev.http(1)}"])[0], 0)
    wait_until(lambda: "carts" in piped("INFO keyspace\n"), 10, "the node knows the keyspace")
    shell = Terminal(new_directory(), address())
    contains(shell.type("get Müller level linea\t\n"), "(nil)\n")
    contains(shell.type("keyspace ca\t\n"), "[12]> ")
    contains(shell.type("level ca\t\n"), "[12] causal> ")
    contains(shell.type("keyspace nothing\n"), "no keyspace of that name")
    contains(shell.type("keyspace 0\n"), f"{address()} causal> ")
    equal(shell.close(), 0)


def break_connections():
    expect(resp(dev.resp(1), "CLIENT", "KILL", "TYPE", "normal") >= 1, "a connection is closed")


@case("a script stops when its connection breaks, so nothing runs without its WATCH")
def broken_script():
    for rest in ("MULTI\nSET w mine\nEXEC\n", "GET w\nMULTI\nSET w mine\nEXEC\n"):
        with subprocess.Popen([QUORATE, "shell", address()], text=True, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as shell:
            print("WATCH w", file=shell.stdin, flush=True)
            equal(shell.stdout.readline(), "OK\n")
            break_connections()
            contains(shell.communicate(rest, 20)[1], "line 2: stopped here")
        equal((shell.returncode, piped("GET w\n")), (5, "\n"))


@case("at a terminal, a transaction that lost a line or its WATCH is refused up to its EXEC")
def cancelled():
    shell = Terminal(new_directory(), address())
    for before, breaks, failing in ((["watch t"], True, ["get t", "multi"]),
                                    (["watch t"], True, ["multi"]),
                                    (["ping"], True, ["multi"]),
                                    (["ping"], True, ["watch t", "multi"]),
                                    (["watch t"], False, ["multi now"]),
                                    ([], False, ["watch o'brien", "multi"]),
                                    (["multi", "incr t"], False, ["incr o'brien"])):
        for line in before:
            shell.type(line + "\n")
        if breaks:
            break_connections()
        for line in failing:
            shell.type(line + "\n")
        contains(shell.type("incr t\n"), "nothing was done")
        contains(shell.type("exec\n"), "nothing was done")
        contains(shell.type("get t\n"), "(nil)")
    for line in ("watch t", "unwatch"):
        contains(shell.type(line + "\n"), "OK")
    break_connections()
    contains(shell.type("ping\n"), "no answer")
    contains(shell.type("incr t\n"), "(integer) 1")
    equal(shell.close(), 0)


@case("a node that goes is told of, and the shell goes on when it is back")
def lost():
    shell = Terminal(new_directory(), address())
    contains(shell.type("level local\n"), "OK")
    contains(shell.type("multi\n"), "OK")
    os.kill(dev.pid_of(1), signal.SIGKILL)
    told = shell.type("get a\n")
    expect("no answer" in told or "cannot reach" in told, told)
    dev.wait_ready()
    contains(shell.type("set a alone\n"), "nothing was done")  # It belonged to the transaction.
    contains(shell.type("discard\n"), "nothing was done")
    deadline = time.monotonic() + 30
    while '"x' not in shell.type("get a\n"):
        expect(time.monotonic() < deadline, "it never goes on")
        time.sleep(0.2)
    contains(shell.type("get a\n"), " local> ")
    equal(shell.close(), 0)


main()
