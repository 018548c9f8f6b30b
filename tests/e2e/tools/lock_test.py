#!/usr/bin/python3
# takes: 50 s
"""`quorate lock`: exclusion, tokens, signals and terminals, and the end of the command's process
group when the cluster or the tool fails."""
import contextlib
import os
import pathlib
import pty
import select
import signal

import e2e_path  # noqa: F401
from harness import (IO_LIMIT_S, QUORATE, Process, Serve, case, contains, equal, expect,
                     free_base_port, main, new_directory, resp, run, settled, wait_until)

cluster = Serve(3)
LIMIT_S = 40
# Has a child, and both ignore SIGTERM. Prints their ids.
STUBBORN = "trap '' TERM; sleep 100 & echo $$ $!; wait"


def url(node=1):
    if not cluster.processes:
        cluster.start_all()
    return f"redis://127.0.0.1:{cluster.resp(node)}"


def words(name, script, *flags, node=1):
    return [QUORATE, "lock", name, "--url", url(node), *flags, "--", "sh", "-c", script]


def hold(name, script, *flags, node=1):
    """Returns the tool, and the ids that its command has printed."""
    tool = Process(words(name, script, *flags, node=node), new_directory())
    wait_until(lambda: tool.stdout().endswith("\n"), LIMIT_S, f"the command of {name} runs")
    return tool, [int(word) for word in tool.stdout().split()]


def state(pid):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0]
    return "Z"


def wait_gone(pids):
    wait_until(lambda: all(state(pid) == "Z" for pid in pids), LIMIT_S, f"{pids} have ended")


def successor_finds_none_of(name, pids):
    script = "".join(f"cut -d' ' -f3 /proc/{pid}/stat; " for pid in pids) + "echo next"
    code, out, err = run(words(name, script))
    equal((code, out.replace("Z\n", "")), (0, "next\n"), err)


@case("the command gets stdin and a token, its status is passed on, and the lock is released")
def status():
    equal(run(words("a", "cat; echo $FENCING_TOKEN; exit 42"), stdin=b"in "), (42, "in 1\n", ""))
    equal(run(words("a", "echo $FENCING_TOKEN; kill -9 $$"))[:2], (137, "2\n"))
    equal(run(words("a", "ls /proc/$$/fd"))[1].split(), ["0", "1", "2"], "inherited descriptors")
    for program, wanted in (("no-such-program", 127), ("/", 126)):
        code, _, err = run([QUORATE, "lock", "a", "--url", url(), "--", program])
        equal(code, wanted, err)
        contains(err, f"cannot run {program}")
    equal(resp(cluster.resp(1), "EXISTS", "a"), 0)


@case("the command gets the caller's environment, without the password from a file")
def environment():
    password = new_directory() / "password"
    password.write_text("a long enough password\n")
    with Serve(1, ["--admin-password-file", password]) as closed:
        closed.start_all()
        code, out, err = run([QUORATE, "lock", "e", "--url", f"redis://127.0.0.1:{closed.resp(1)}",
                              "--", "env"],
                             env={"QUORATE_USER": "admin", "QUORATE_PASSWORD_FILE": str(password),
                                  "FENCING_TOKEN": "of an outer lock"})
    equal(code, 0, err)
    equal(sorted(line for line in out.splitlines()
                 if line.startswith(("QUORATE_PASSWORD", "FENCING_TOKEN"))),
          ["FENCING_TOKEN=1", f"QUORATE_PASSWORD_FILE={password}"])


@case("commands under one lock run one after another, in the order of their tokens")
def exclusion():
    directory = new_directory()
    script = "mkdir inside && echo $FENCING_TOKEN >> tokens && sleep 0.1 && rmdir inside"
    tools = [Process(words("b", script, node=1 + i % 3), directory, f"t{i}", cwd=directory)
             for i in range(9)]
    equal([tool.wait(LIMIT_S) for tool in tools], [0] * 9)
    tokens = [int(line) for line in (directory / "tokens").read_text().split()]
    equal((len(tokens), tokens), (9, sorted(set(tokens))))


@case("a taken lock names its holder, and signals reach the whole group")
def signals():
    tool, pids = hold("c", "trap 'exit 9' TERM; sleep 100 & echo $!; wait", "--holder", "db1:80")
    code, out, err = run(words("c", "echo ran", "--wait-s", "0"))
    equal((code, out), (6, ""))
    contains(err, "'c' is held by 'db1:80 ")
    equal(tool.stop(signal.SIGTERM), 9)
    equal([state(pid) for pid in pids], ["Z"])
    equal(hold("c", "echo $$; exec sleep 100")[0].stop(signal.SIGINT), -signal.SIGINT)
    equal(resp(cluster.resp(1), "EXISTS", "c"), 0)


@case("the lock is kept until the children that outlive the command have ended")
def orphans():
    tool, (child,) = hold("d", "sleep 100 & echo $!; exit 3", "--expires-ms", "9000")
    wait_until(lambda: "waiting for its process group" in tool.stderr(), LIMIT_S, "a note")
    equal(resp(cluster.resp(1), "EXISTS", "d"), 1)
    os.kill(child, signal.SIGTERM)
    equal(tool.wait(), 3)


@case("wrong usage, and keyspaces that cannot keep a lock, are refused before the command runs")
def refusals():
    for name, *flags in (("loose", "--engine", "leaderless"),
                         ("cache", "--quota", "1M", "--eviction", "volatile-lru")):
        equal(run([QUORATE, "keyspace", "create", name, *flags, "--url", url()])[0], 0)
        settled(cluster.resp(1), "SELECT", name)
    resp(cluster.resp(1), "HSET", "hash", "a", "b")
    resp(cluster.resp(1), "SET", "e:token", "text")
    for command, wanted, text in (
            (words("x", "echo ran", "--keyspace", "loose"), 1, "leaderless"),
            (words("x", "echo ran", "--keyspace", "cache"), 1, "evicts keys by volatile-lru"),
            (words("x", "echo ran", "--keyspace", "none"), 1, "no keyspace 'none'"),
            ([QUORATE, "lock", "x", "--port", free_base_port(1), "--", "echo"], 1, "reach"),
            (words("hash", "echo ran"), 1, "WRONGTYPE"),
            (words("e", "echo ran"), 1, "not an integer"),
            (words("x", "echo ran", "--expires-ms", "100"), 2, "3000"),
            (words("", "echo ran"), 2, "NAME -- COMMAND"),
            ([QUORATE, "lock", "x", "--url", url()], 2, "NAME -- COMMAND")):
        code, out, err = run(command)
        equal((code, out), (wanted, ""), err)
        contains(err, text)
    equal(resp(cluster.resp(1), "EXISTS", "e"), 0)


@case("a user needs rights only to the lock's keys and to INFO, and no scripts")
def rights():
    url()
    for rule, wanted in (("-info", (1, "")), ("+info", (0, "1\n"))):
        resp(cluster.resp(1), "ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@string",
             "+@connection", rule)
        code, out, err = run(words("app:job", "echo $FENCING_TOKEN"),
                             env={"QUORATE_USER": "app", "QUORATE_PASSWORD": "secret"})
        equal((code, out), wanted, err)
        expect(code == 0 or "NOPERM" in err, err)


@case("the whole group ends when the tool is killed")
def killed():
    tool, pids = hold("f", STUBBORN)
    tool.stop(signal.SIGKILL)
    wait_gone(pids)


@case("the group of a stopped tool has ended when the next holder starts")
def stopped():
    tool, pids = hold("g", STUBBORN, "--expires-ms", "9000")
    tool.send_signal(signal.SIGSTOP)
    successor_finds_none_of("g", pids)
    equal(tool.wait(), -signal.SIGKILL)


@case("a lock that another has overwritten ends the command, and is left alone")
def stolen():
    tool, pids = hold("h", STUBBORN, "--expires-ms", "9000")
    resp(cluster.resp(1), "SET", "h", "thief")
    equal(tool.wait(LIMIT_S), 5)
    contains(tool.stderr(), "the lock was lost while the command ran, so the command was stopped")
    wait_gone(pids)
    equal(resp(cluster.resp(1), "GET", "h"), b"thief")
    code, _, err = run(words("i", f"{QUORATE} delete i --url {url()}"))
    equal(code, 5, err)


@case("at a terminal, the command reads input, and Ctrl-Z, fg and Ctrl-C work")
def terminal():
    environment = {"PS1": "ready> ", "PATH": os.environ["PATH"], "QUORATE_URL": url(),
                   "TERM": "dumb", "HISTFILE": ""}
    shell, near = pty.fork()
    if shell == 0:
        os.execvpe("bash", ["bash", "--norc", "-i"], environment)

    def answer(typed, wanted):
        os.write(near, typed.encode())
        shown = ""
        while wanted not in shown:
            expect(select.select([near], [], [], IO_LIMIT_S)[0], f"{wanted!r} in {shown!r}")
            shown += os.read(near, 4096).decode()

    try:
        answer("", "ready> ")
        answer(f"{QUORATE} lock t -- sh -c 'echo $((6*7)); exec sed s/^/got-/'\n", "42\r\n")
        answer("one\n", "got-one")
        answer("\x1a", "Stopped")
        answer("fg\n", "got-/'")
        answer("two\n", "got-two")
        answer("\x03", "ready> ")
        answer("echo status $?\n", "status 130\r\n")
        # A script gets the terminal back.
        answer(f"sh -c '{QUORATE} lock t -- sh -c \"expr 6 + 7; read a\"; expr 7 + 7; read b; "
               "echo $b$b'\n", "13\r\n")
        answer("three\n", "14\r\n")
        answer("x\n", "xx")
    finally:
        os.kill(shell, signal.SIGKILL)
        os.waitpid(shell, 0)
        os.close(near)
    equal(resp(cluster.resp(1), "EXISTS", "t"), 0)


@case("the lock is renewed at another node when its leader dies or hangs")
def failover():
    url()
    for number in (signal.SIGKILL, signal.SIGSTOP):
        leader = cluster.leader()
        other = cluster.resp(leader % 3 + 1)
        tool, _ = hold("j", "echo $$; exec sleep 100", "--expires-ms", "24000", node=leader)
        first_end = resp(other, "PEXPIRETIME", "j")
        cluster.processes[leader].send_signal(number)
        wait_until(lambda: settled(other, "PEXPIRETIME", "j") > first_end, LIMIT_S, "a renewal")
        equal(tool.stop(), 128 + signal.SIGTERM, tool.stderr())
        equal(settled(other, "EXISTS", "j"), 0)
        cluster.processes[leader].kill()
        cluster.start(leader)
        cluster.wait_ready()


@case("without a majority the group is stopped, and a waiting tool takes over afterwards")
def outage():
    polite, _ = hold("k", "trap 'echo bye; exit 0' TERM; echo $$; sleep 100 & wait",
                     "--expires-ms", "9000")
    stubborn, pids = hold("l", STUBBORN, "--expires-ms", "9000")
    waiting = Process(words("l", "echo $FENCING_TOKEN"), new_directory())
    wait_until(lambda: "waiting" in waiting.stderr(), LIMIT_S, "the second tool waits")
    for node in (2, 3):
        cluster.processes[node].kill()
    for tool in (polite, stubborn):
        equal(tool.wait(LIMIT_S), 5, tool.stderr())
        contains(tool.stderr(), "the lock was not renewed in time")
    contains(polite.stdout(), "bye")
    equal([state(pid) for pid in pids], ["Z", "Z"])
    cluster.start(2)
    equal(waiting.wait(LIMIT_S), 0, waiting.stderr())
    expect(int(waiting.stdout()) > 1, waiting.stdout())


main()
