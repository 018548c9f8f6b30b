#!/usr/bin/python3
# takes: 30 s
"""The dialect ring against four real servers, from its contract (docs/reference/dialects.md).

The client is Apache Thrift's own: python3-thrift and what its compiler makes of quorate.thrift.
"""
import concurrent.futures
import contextlib
import pathlib
import random
import re
import signal
import socket
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from harness import (case, contains, equal, expect, free_base_port, http_get, is_free, main,
                     wait_until)
from ring_servers import NOT_ENOUGH, SERVERS, SETTLE_S, Client, Ring, generate, replicas

BAD_REQUEST = "Bad request format"

try:
    from thrift.Thrift import TApplicationException
except ImportError:
    pass  # generate() skips.

ring = Ring()


def fails(message, function, *arguments):
    from chord.ttypes import SystemException
    try:
        answer = function(*arguments)
    except SystemException as error:
        equal(error.message, message)
        return
    raise AssertionError(f"{answer} instead of {message!r}")


def put_everywhere(server, key, value, level="QUORUM"):
    """Returns when all replicas have it: a put waits only 300 ms for more than its level needs."""
    answer = ring.put(server, key, value, level)

    def is_held():
        copies = [ring.held(replica, key) for replica in replicas(key)]
        return all(copy and copy.value == value and copy == copies[0] for copy in copies)
    wait_until(is_held, SETTLE_S, f"all replicas hold key {key}")
    return answer


# --- Cases --------------------------------------------------------------------------------------


@case("four servers start from nodes.txt and say who they are")
def start():
    generate()
    ring.start(*SERVERS)
    for server in SERVERS:
        equal((ring.ask(server, "hello"), ring.ask(server, "getServerID")), (str(server), server))
        equal(ring.processes[server].stderr().count("warning"), 1, "warnings")
        equal(ring.info(server), {"serverID": server, "kvMem": {}})


@case("any server takes any key at both levels; three hold it, as old on all of them")
def any_server():
    last = 0
    for number, key in enumerate((0, 63, 64, 127, 128, 191, 192, 255)):
        for level in ("ONE", "QUORUM"):
            text = f"{key} {level} é"
            answer = put_everywhere(number % 4, key, text, level)
            equal((answer.status, answer.kv), ("SUCCESS", None))
            for server in SERVERS:
                equal(ring.value(server, key, level), (text,), f"key {key} by {server}")
        found = ring.get(0, key, "QUORUM")
        expect(abs(found.time / 100000 - time.time()) < 3600, "time is in units of 10 us")
        expect(number % 4 == 0 or found.time != last, "each put has a time of its own")
        last = found.time
        equal({server: ring.held(server, key) for server in SERVERS},
              {server: found if server in replicas(key) else None for server in SERVERS})


@case("what is wrong with a request is said in the words of old, and nothing is done")
def bad_requests():
    from chord.ttypes import ClientRequest
    kv = ring.kv
    for request in (ClientRequest("ONE", kv(5)), ClientRequest("one", kv(5, "x")),
                    ClientRequest("ALL", kv(5, "x")), ClientRequest(None, kv(5, "x")),
                    ClientRequest("ONE", None), ClientRequest("ONE", kv(None, "x"))):
        fails(BAD_REQUEST, ring.ask, 0, "clientPut", request)
    for request in (ClientRequest("ONE", kv(5, "x")), ClientRequest("Quorum", kv(5)),
                    ClientRequest("", kv(5))):
        fails(BAD_REQUEST, ring.ask, 1, "clientGet", request)
    for server in SERVERS:
        for level in ("ONE", "QUORUM"):
            equal(ring.get(server, 5, level), NOT_ENOUGH, "a key that is not there")
    fails(BAD_REQUEST, ring.ask, 0, "resendHints", 4)


@case("getInfo is a pickle that Python reads with the classes of the interface")
def info():
    odd = "'\"\\\n\x00 é 漢 \U0001f408"
    put_everywhere(0, 10, odd)
    put_everywhere(0, 11, "")
    put_everywhere(0, 300, "beyond")  # 300 div 64 mod 4 = 0
    for server in (0, 1, 2):
        found = ring.info(server)
        equal(found["serverID"], server)
        equal(found["kvMem"][10], ring.get(3, 10, "QUORUM"))
        equal((found["kvMem"][11].value, found["kvMem"][300].value), ("", "beyond"))
        expect(list(found["kvMem"]) == sorted(found["kvMem"]), "in order")
    expect(10 not in ring.info(3)["kvMem"], "server 3 holds nothing of key 10")


@case("serverPut, serverGet and serverDelete are about the one server that is asked")
def one_server():
    put_everywhere(0, 20, "all")
    common = ring.held(1, 20)
    equal(ring.ask(1, "serverPut", ring.kv(20, "own", 5)).status, "SUCCESS")
    equal(ring.held(1, 20), ring.kv(20, "own", 5))
    equal((ring.held(0, 20), ring.held(2, 20), ring.held(3, 20)), (common, common, None))
    equal(ring.value(1, 20), ("all",), "the newest copy wins")
    equal(ring.ask(0, "serverDelete", ring.kv(20)), None)
    equal((ring.held(0, 20), ring.held(2, 20)), (None, common))
    equal(ring.value(0, 20), ("all",), "two copies are a quorum")
    ring.ask(1, "serverDelete", ring.kv(20))
    equal((ring.value(1, 20), ring.value(1, 20, "ONE")), (NOT_ENOUGH, ("all",)))
    ring.ask(2, "serverDelete", ring.kv(20))
    equal(ring.value(2, 20, "ONE"), NOT_ENOUGH)
    for server in replicas(20):  # As a coordinator of old did it.
        ring.ask(server, "serverPut", ring.kv(20, "by hand", 7))
    equal(ring.get(3, 20, "QUORUM"), ring.kv(20, "by hand", 7))
    equal(ring.ask(0, "resendHints", 1), None)
    ring.ask(3, "serverPut", ring.kv(20, "no replica", 9))
    equal((ring.held(3, 20), ring.info(3)["kvMem"][20]), (ring.kv(20, "no replica", 9),) * 2)
    equal(ring.get(3, 20, "QUORUM"), ring.kv(20, "by hand", 7))
    ring.ask(3, "serverDelete", ring.kv(20))
    expect(20 not in ring.info(3)["kvMem"], "it is gone there")


@case("servers that are told something at the same time all know it")
def servers_at_once():
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for turn in range(25):
            list(pool.map(lambda server, t=turn: ring.ask(
                server, "serverPut", ring.kv(21, f"{server}.{t}", t + 1)), SERVERS))
            equal([ring.held(server, 21).value for server in SERVERS],
                  [f"{server}.{turn}" for server in SERVERS])
    for server in SERVERS:
        ring.ask(server, "serverDelete", ring.kv(21))


@case("the console: its answers and its errors")
def console():
    lines = """put 30 value one
               get 30 QUORUM
               get 31 one
               put 256 x one
               get -1 one
               put 30 x two
               put 30 one
               get 30
               nonsense
               exit
               get 30 one"""
    code, out, err = ring.program("shell", "--profile", "ring", stdin=lines)
    equal((code, err), (0, ""))
    out = re.sub(r"time=\d+", "time=T", out)
    out_of_range = "Keys are out of range [0, 255]"
    equal(out.split("\n"), [
        "ServerResponse(status='SUCCESS', kv=None)",
        "ServerResponse(status='SUCCESS', kv=KV(key=30, value='value', time=T))", NOT_ENOUGH,
        out_of_range, out_of_range, 'ConstLevel should be either "ONE" or "QUORUM"',
        BAD_REQUEST, BAD_REQUEST, BAD_REQUEST, ""])
    code, out, _ = ring.program("shell", "--profile", "ring", f"127.0.0.1:{ring.port(3)}",
                                stdin="get 30 one")
    contains(out, "value='value'")


@case("the inspector: a line for each server, a warning where copies differ")
def inspector():
    ring.ask(3, "serverDelete", ring.kv(300))
    code, out, err = ring.program("inspect", "--profile", "ring")
    equal((code, err), (0, ""))
    lines = out.strip().split("\n")
    equal(len(lines), 4)
    from chord.ttypes import KV
    for server in SERVERS:
        shown = eval(lines[server], {"KV": KV})  # As Python prints it, so it reads it.
        wanted = ring.info(server)
        wanted["kvMem"].pop(300, None)  # The console's keys end at 255.
        equal(shown, wanted)
    ring.ask(2, "serverPut", ring.kv(30, "stale", 1))
    code, _, err = ring.program("inspect", "--profile", "ring")
    contains(err, "warning: copies of key 30 differ")
    contains(err, "server 2 has KV(key=30, value='stale', time=1)")
    equal((code, err.count("\n")), (0, 1))
    put_everywhere(0, 30, "value")
    equal(ring.program("inspect", "--profile", "ring")[2], "")


@case("16 connections at once, some of them idle, on all servers")
def at_once():
    from chord.ttypes import ClientRequest

    def work(number):
        with Client(ring.port(number % 4)) as connection:
            for turn in range(20):
                key = 1000 + number * 16 + turn % 16
                connection.clientPut(ClientRequest("QUORUM", ring.kv(key, f"{number}.{turn}")))
                answer = connection.clientGet(ClientRequest("QUORUM", ring.kv(key)))
                equal(answer.kv.value, f"{number}.{turn}")
        return True
    with contextlib.ExitStack() as idle:
        for server in SERVERS:
            for _ in range(4):
                idle.enter_context(Client(ring.port(server)))
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            equal(list(pool.map(work, range(16))), [True] * 16)


@case("bytes that are no Thrift close their connection and nothing else")
def garbage():
    source = random.Random(7)
    for data in (b"GET / HTTP/1.1\r\n\r\n", b"\x80\x01\x00\x01\xff\xff\xff\xff", b"\0" * 100,
                 *(source.randbytes(500) for _ in range(20))):
        with socket.create_connection(("127.0.0.1", ring.port(1)), 10) as connection:
            connection.sendall(data)
            connection.shutdown(socket.SHUT_WR)
            with contextlib.suppress(ConnectionResetError):
                equal(connection.recv(100), b"", repr(data[:20]))
    with Client(ring.port(1)) as connection:  # An unknown method is an answer, and no end.
        connection._oprot.writeMessageBegin("nothing", 1, 7)
        connection._oprot.writeByte(0)
        connection._oprot.trans.flush()
        try:
            connection.recv_hello()
            raise AssertionError("an unknown method was answered")
        except TApplicationException as error:
            equal(error.type, TApplicationException.UNKNOWN_METHOD)
        equal(connection.hello(), "1")


@case("one replica down: both levels go on; back, it is given what it missed")
def one_down():
    put_everywhere(1, 42, "before")
    ring.kill(1)
    for key, level in ((40, "ONE"), (41, "QUORUM")):
        wait_until(lambda k=key, v=level: ring.put(3, k, "missed", v).status == "SUCCESS",
                   SETTLE_S, level)
        gets_in_the_end(0, key, level, "missed")
    wait_until(lambda: ring.held(2, 40), SETTLE_S, "key 40 at server 2")
    ring.ask(0, "serverDelete", ring.kv(40))
    ring.start(1)
    for key in (40, 41):
        wait_until(lambda k=key: ring.held(1, k), SETTLE_S, f"key {key} at server 1")
        equal(ring.held(1, key).value, "missed")
    equal(ring.held(1, 42).value, "before", "its own data")


@case("two replicas down: ONE goes on, QUORUM fails, and the others' keys are not affected")
def two_down():
    ring.kill(1, 2)
    fails(NOT_ENOUGH, ring.put, 0, 50, "x", "QUORUM")
    equal(ring.get(0, 41, "QUORUM"), NOT_ENOUGH)
    equal(ring.put(3, 51, "alone", "ONE").status, "SUCCESS")
    equal(ring.value(3, 51, "ONE"), ("alone",))
    equal(ring.put(0, 192, "two", "QUORUM").status, "SUCCESS")  # Servers 3, 0, 1.
    equal(ring.value(3, 192), ("two",))


@case("a coordinator that dies before the others are back has not forgotten what they lack")
def hints_survive():
    equal(ring.put(0, 52, "alone", "ONE").status, "SUCCESS")
    ring.kill(0)
    ring.start(1, 2)
    equal(ring.value(1, 52, "ONE"), NOT_ENOUGH, "only server 0 has it")
    ring.start(0)
    for server in (1, 2):
        for key in (51, 52):
            wait_until(lambda s=server, k=key: ring.held(s, k), SETTLE_S, f"{key} at {server}")
            equal(ring.held(server, key).value, "alone")
    equal(ring.value(2, 51), ("alone",))


@case("kill -9 of all four: what was acknowledged is there when they are back")
def all_down():
    ring.put(2, 60, "kept", "QUORUM")
    ring.kill(*SERVERS)
    ring.start(*SERVERS)
    equal((ring.value(3, 60), ring.value(0, 51)), (("kept",), ("alone",)))
    for process in ring.processes.values():
        equal(process.stop(), 0)


def acknowledged(here, server, key, value, level):
    from chord.ttypes import SystemException
    try:
        return here.put(server, key, value, level).status == "SUCCESS"
    except SystemException:
        return False


def put_in_the_end(*words):
    wait_until(lambda: acknowledged(ring, *words), SETTLE_S, f"put {words}")


def gets_in_the_end(server, key, level, value):
    wait_until(lambda: ring.value(server, key, level) == (value,), SETTLE_S,
               f"{value} of key {key} at {level} from server {server}")


@case("restarted alone, a server serves ONE from its own log; with a second replica, QUORUM")
def alone():
    ring.start(*SERVERS)
    put_in_the_end(0, 0, "a", "QUORUM")
    put_in_the_end(0, 200, "b", "QUORUM")
    ring.kill(*SERVERS)
    ring.start(0)
    gets_in_the_end(0, 0, "ONE", "a")
    put_in_the_end(0, 5, "x", "ONE")
    equal(ring.info(0)["kvMem"][5].value, "x")
    equal(ring.get(0, 200, "QUORUM"), NOT_ENOUGH)
    ring.start(3)
    gets_in_the_end(0, 200, "QUORUM", "b")
    put_in_the_end(3, 200, "c", "QUORUM")
    ring.kill(0, 3)


@case("a put straight after a restart loses to a later put at a replica that has not seen it")
def put_after_restart():
    ring.start(*SERVERS)
    ring.kill(0, 2, 3)
    time.sleep(2)  # The timestamps that server 0 has reserved pass.
    put_in_the_end(1, 3, "first", "ONE")
    ring.kill(1)
    ring.start(1)
    put_in_the_end(1, 3, "second", "ONE")
    ring.kill(1)
    ring.start(0)
    put_in_the_end(0, 3, "third", "ONE")
    ring.start(1)
    gets_in_the_end(1, 3, "QUORUM", "third")
    ring.kill(0, 1)


@case("hints survive their coordinator's restart, and are delivered while the replica that "
      "acknowledged the write is dead")
def hinted_handoff():
    page = free_base_port(1)

    def start_coordinator():
        ring.launch(3, "--http", f"127.0.0.1:{page}")
        wait_until(lambda: ring.serves(3), SETTLE_S, "server 3 serves")

    def metric(name):
        return float(re.search(rf"^{name} (.+)$", http_get(page, "/metrics")[2].decode(), re.M)[1])

    for server in (0, 1, 2):
        ring.launch(server)
    start_coordinator()
    put_in_the_end(3, 0, "old", "QUORUM")
    wait_until(lambda: metric("quorate_hints") == 0, SETTLE_S, "no hints")
    ring.kill(0, 1)
    put_in_the_end(3, 0, "new", "ONE")
    ring.kill(2, 3)
    start_coordinator()
    expect(metric("quorate_hints") >= 2 and metric("quorate_hint_bytes") > 0, "hints for 0 and 1")
    ring.start(0, 1)
    gets_in_the_end(3, 0, "QUORUM", "new")
    wait_until(lambda: metric("quorate_hints") == 0, SETTLE_S, "the hints are dropped")
    equal([ring.held(server, 0).value for server in (0, 1)], ["new", "new"])
    expect(metric("quorate_hints_delivered_total") >= 2, "they are counted")
    ring.start(2)


@case("a put that a stalled replica reads late does not overwrite a later put")
def stalled_replica():
    for server in replicas(7):
        key = 7 + server
        put_in_the_end(3, key, "before", "QUORUM")
        ring.processes[server].send_signal(signal.SIGSTOP)
        try:
            # A put that was not acknowledged may take effect at any time.
            is_certain = acknowledged(ring, 3, key, "first", "QUORUM")
            put_in_the_end((server + 1) % 3, key, "second", "QUORUM")
        finally:
            ring.processes[server].send_signal(signal.SIGCONT)
        # When this one is acknowledged, the replica has read what waited for it.
        put_in_the_end(server, 12, f"after {server}", "QUORUM")
        wait_until(lambda s=server, k=key: ring.held(s, k).value != "before", SETTLE_S, "a put")
        if is_certain:
            gets_in_the_end(server, key, "QUORUM", "second")
    ring.kill(*SERVERS)


@case("three of four are enough to begin; the last one is given its keys when it comes")
def late():
    here = Ring()
    here.start(0, 1, 2)
    for server, key in enumerate((10, 70, 130)):
        wait_until(lambda s=server, k=key: here.put(s, k, "early", "QUORUM"), SETTLE_S, "a put")
    here.start(3)
    for key in (70, 130):
        wait_until(lambda k=key: here.held(3, k), SETTLE_S, f"key {key} at server 3")
        equal(here.held(3, key).value, "early")
    equal((here.held(3, 10), here.ask(3, "getServerID")), (None, 3))
    for process in here.processes.values():
        process.kill()


@case("quorate dev runs the four of nodes.txt, and dev stop ends them")
def dev():
    here = Ring()
    code, out, err = here.program("dev", "--profile", "ring", "--detach")
    equal(code, 0, out + err)
    try:
        equal(here.put(1, 1, "x", "QUORUM").status, "SUCCESS")
        equal([here.ask(server, "getServerID") for server in SERVERS], list(SERVERS))
    finally:
        code, out, err = here.program("dev", "stop")
    equal(code, 0, out + err)
    expect(all(is_free(here.port(server)) for server in SERVERS), "all have ended")


if __name__ == "__main__":
    main()
