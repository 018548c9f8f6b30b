#!/usr/bin/python3
# takes: 30 s
"""`quorate watch` and `scan --values`: their lines, and a watch through failovers and gaps."""
import json
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Resp, Serve, case, contains, equal, main, new_directory,
                     resp, run, settled, wait_until)

cluster = Serve(3)
LIMIT_S = 40


def url():
    if not cluster.processes:
        cluster.start_all()
    return f"redis://127.0.0.1:{cluster.resp(1)}"


def tool(*words, code=0):
    got, out, err = run([QUORATE, *words, "--url", url()])
    equal(got, code, f"{words}: {err}")
    return out if code == 0 else err


def lines(watch, count):
    wait_until(lambda: watch.stdout().count("\n") >= count, LIMIT_S, f"{count} lines")
    return watch.stdout().splitlines()[1:]


def start(prefix, *flags, keyspace="0"):
    """Returns a watch that has begun. Its first line is about the key `prefix`."""
    tool("put", prefix, "first", "--keyspace", keyspace)
    # Once the node has applied the write, the watch begins after it.
    wait_until(lambda: keyspace != "0" or resp(cluster.resp(1), "GET", prefix, "LEVEL", "local"),
               LIMIT_S, "the key is at the node")
    watch = Process([QUORATE, "watch", prefix, "--existing", "--url", url(), "--keyspace", keyspace,
                     *flags], new_directory())
    lines(watch, 1)
    return watch


@case("scan prints values in every format, and none for other types")
def scan():
    url()
    with Resp(cluster.resp(1)) as connection:
        wanted = {f"s:{i}": f"value {i}" for i in range(2500)}
        connection.ok("MSET", *(word for pair in wanted.items() for word in pair))
        connection.ok("MSET", "u:a\tb", "1\n2", "u:empty", "", "v:", b"\xff")
        connection.ok("HSET", "u:hash", "a", "b")
    equal(sorted(tool("scan", "s:", "--values").splitlines()),
          sorted(f"{key}\t{value}" for key, value in wanted.items()))
    equal(sorted(tool("scan", "u:", "--values", "-o", "plain").splitlines()),
          ['"u:a\\x09b"\t"1\\n2"', "u:empty\t", "u:hash"])
    equal({row["key"]: row["value"]
           for row in json.loads(tool("scan", "u:", "--values", "-o", "json"))},
          {"u:a\tb": "1\n2", "u:empty": "", "u:hash": None})
    contains(tool("scan", "v:", "--values", "-o", "json", code=1), "not UTF-8 text")


@case("watch prints the changes of a prefix or a key, as text or JSON")
def formats():
    text = start("a", "--values")
    exact = start("ab", "--exact", "-o", "json", "--values", "--count", "3")
    port = cluster.resp(2)
    for count, command in enumerate((("SET", "ab", "x\x1b[2J"), ("HSET", "abc\n", "f", "v"),
                                     ("DEL", "ab"))):
        resp(port, "SET", "other", "1")
        resp(port, *command)
        lines(text, 3 + count)
        lines(exact, 2)
    equal(lines(text, 5)[1:], ['set\tab\t"x\\x1b[2J"', 'hset\t"abc\\n"', "del\tab"])
    equal(exact.wait(), 0)
    equal([json.loads(line) for line in exact.stdout().splitlines()],
          [{"change": "exists", "key": "ab", "value": "first"},
           {"change": "set", "key": "ab", "value": "x\x1b[2J"},
           {"change": "del", "key": "ab", "value": None}])
    text.stop()
    contains(tool("watch", "--keyspace", "none", code=1), "no keyspace 'none'")


@case("a watch ends with an error after a flush, and when its keyspace is dropped")
def gaps():
    for name, engine in (("flushed", "raft"), ("dropped", "leaderless")):
        tool("keyspace", "create", name, "--engine", engine)
        settled(cluster.resp(1), "SELECT", name)
    flushed, dropped = (start("g", keyspace=name) for name in ("flushed", "dropped"))
    tool("put", "g1", "x", "--keyspace", "dropped")
    wait_until(lambda: "\tg1\n" in dropped.stdout(), LIMIT_S, "a leaderless change")
    with Resp(cluster.resp(1)) as connection:
        connection.ok("SELECT", "flushed")
        connection.ok("FLUSHDB")
    tool("keyspace", "drop", "dropped", "--force")
    equal((flushed.wait(LIMIT_S), dropped.wait(LIMIT_S)), (1, 1))
    contains(flushed.stderr(), "changes were missed")
    contains(dropped.stderr(), "keyspace")


@case("a watch prints each change once, although nodes die, hang, restart and lack a majority")
def failover():
    watch = start("f", "--values", "--timeout-ms", "2000")
    wanted = []

    def write(node):
        for _ in range(20):
            key = f"f{len(wanted)}"
            settled(cluster.resp(node), "SET", key, "v", "NX")
            wanted.append(f"set\t{key}\tv")

    def restart(node):
        cluster.processes[node].stop()
        cluster.start(node)
        cluster.wait_ready([node])

    # The watch sleeps while its node restarts, and so finds one that has forgotten the changes.
    watch.send_signal(signal.SIGSTOP)
    write(1)
    write(1)
    restart(1)
    watch.send_signal(signal.SIGCONT)
    lines(watch, 1 + len(wanted))
    for node, number in ((2, signal.SIGSTOP), (3, signal.SIGKILL), (1, signal.SIGKILL)):
        cluster.processes[node].send_signal(number)
        write(node % 3 + 1)
        lines(watch, 1 + len(wanted))
        cluster.processes[node].kill()
        cluster.start(node)
        cluster.wait_ready()
    reported = watch.stderr().count("waiting for the cluster")
    for node in (1, 3):
        cluster.processes[node].kill()
    wait_until(lambda: watch.stderr().count("waiting for the cluster") > reported, LIMIT_S,
               "the outage is reported")
    cluster.start(1)
    write(2)
    equal(sorted(lines(watch, 1 + len(wanted))), sorted(wanted))
    contains(watch.stderr(), "the cluster answers again")


main()
