#!/usr/bin/python3
# takes: 8 s
"""libquorate keeps the order of a pipeline whose connection breaks before any answer arrives."""
import contextlib
import select
import socket
import threading
import time

import e2e_path  # noqa: F401
import client_library as lib
from harness import QUORATE, Serve, case, equal, expect, main, resp, run, settled, wait_until

library = lib.load(lib.install())


class Relay:
    """A port forward. The connection that first carries `first` loses all answers from there on,
    and its requests are kept back in `rest` from the word `kept` on."""

    def __init__(self, port):
        self.port, self.broken, self.passed, self.rest = port, None, b"", b""
        self.request_bytes = 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.relay, args=self.listener.accept()[:1],
                             daemon=True).start()

    def relay(self, near):
        with contextlib.suppress(OSError):  # The node may have stopped.
            far = socket.create_connection(("127.0.0.1", self.port), 30)
            while True:
                for side in select.select([near, far], [], [])[0]:
                    data = side.recv(65536)
                    if not data:
                        return
                    self.request_bytes += len(data) if side is near else 0
                    if side is near and self.broken is None and b"first" in data:
                        self.passed, word, rest = data.partition(b"kept")
                        far.sendall(self.passed)
                        self.rest, self.broken = word + rest, (near, far)
                        return
                    (far if side is near else near).sendall(data)

    def finish_broken(self):
        """Delivers the rest, and waits until the node has served all of that connection."""
        self.broken[1].sendall(self.rest + b"QUIT\r\n")
        while self.broken[1].recv(65536):
            pass


class Program:
    """A handle whose node is behind a relay."""

    def __init__(self, cluster, relay, db):
        self.cluster, self.relay, self.db = cluster, relay, db
        self.port = cluster.resp(1)
        self.results = {}

    def send(self, *writes):
        """A list is a transaction."""
        for place, write in enumerate(writes):
            send = self.db.send_transaction if isinstance(write, list) else self.db.send
            equal(send(write, lambda *result, at=place: self.results.update({at: result})), lib.OK)

    def send_unanswered(self, *writes):
        self.send(*writes)
        wait_until(lambda: self.db.poll(10) and self.relay.broken, 30, "the pipeline is sent")

    def finish(self):
        """Returns the writes' codes. The handle's timeout bounds the wait."""
        if self.relay.broken:
            self.relay.broken[0].close()
        while self.db.poll(100) > 0:
            pass
        return [self.results[place][0] for place in sorted(self.results)]

    def set_rights(self, *rules):
        settled(self.port, "ACL", "SETUSER", "default", *rules)


def keyspace_command(cluster, *words):
    code, _, err = run([QUORATE, "keyspace", *words, "--http", f"127.0.0.1:{cluster.http(1)}"])
    equal(code, 0, err)


@contextlib.contextmanager
def connected(*keyspace_words):
    """By default the keys a and d are in one shard, and b is in the other."""
    with Serve(1, ["--shards", 2]) as cluster:
        relay = Relay(cluster.resp(1))
        cluster.start(1, listener=f"name=client,advertise={relay.address}")
        cluster.wait_ready()
        if keyspace_words:
            keyspace_command(cluster, *keyspace_words)
        with lib.Handle(library, relay.address, *keyspace_words[1:2], timeout_ms=60000) as db:
            equal([db.delete(*keys) for keys in ("a", "b", "ab")], [(lib.OK, 0)] * 3, db.error())
            yield Program(cluster, relay, db)


def with_id(name, write):
    return ("Q.WITH", "REQID", f"{int(time.time() * 1000)}-{name}", *write)


@case("all writes run once and in order, also if the old connection delivers them later")
def once():
    with connected() as program:
        program.set_rights("-rpushx")
        program.send_unanswered(("RPUSH", "a", "first"), ("RPUSHX", "a", "refused"),
                                ("RPUSH", "a", "later"), ("RPUSH", "a", "kept"),
                                [("RPUSH", "a", "last")])
        wait_until(lambda: resp(program.port, "LLEN", "a"), 30, "its beginning has run")
        program.set_rights("+rpushx")
        equal(program.finish(), [lib.OK] * 5)
        program.relay.finish_broken()
        equal(resp(program.port, "LRANGE", "a", 0, -1), b"first refused later kept last".split())


def overwrite(earlier, later, keyspace_words=(), rules=()):
    """Pipelines a write of "first" to the key a, which is refused until the connection breaks, and
    one of "later"."""
    with connected(*keyspace_words) as program:
        program.set_rights("-set", "-mset", *rules)
        program.send_unanswered(earlier, later)
        program.relay.finish_broken()
        program.set_rights("+set", "+mset")
        equal((program.finish(), program.db.get("a")), ([lib.OK] * 2, (lib.OK, b"later")))


FIRST, LATER = ("SET", "a", "first"), ("GETSET", "a", "later")
LATER_TWO = ("EVAL", "return redis.call('GETSET', KEYS[1], 'later') or 0", 2, "a", "d")
SLOT_RULE = ("alter", "default", "--cross-shard", "refuse")


@case("a refused write is not overtaken if it has keys in several slots")
def several_slots():
    overwrite(("MSET", "b", 1, "a", "first"), LATER_TWO)


@case("nor if it is a transaction across shards")
def transaction():
    overwrite([("SET", "b", 1), FIRST], LATER)


@case("nor if the program chose the request ids")
def own_id():
    overwrite(with_id("x", FIRST), with_id("y", LATER))


@case("nor in a keyspace of key ranges")
def ranges():
    overwrite(FIRST, LATER, "create names --number 5 --placement ranges --split h".split())


@case("nor for a user without Q.OUTCOME")
def without_right():
    overwrite(FIRST, LATER, rules=["-q.outcome"])


@case("a split DEL whose answer is lost does not run twice")
def split():
    with connected(*SLOT_RULE) as program:
        settled(program.port, "MSET", "a", 1, "b", 1)
        program.send_unanswered(("DEL", "a", "b", "first"), ("DEL", "b", "d"))
        program.relay.finish_broken()
        settled(program.port, "MSET", "a", 2, "b", 2)
        program.finish()
        equal(program.results, {0: (lib.OK, 2), 1: (lib.OK, 0)})
        equal(resp(program.port, "MGET", "a", "b"), [b"2", b"2"])


@case("writes with the program's ids or with several slots are sent without waiting for answers")
def pipelined():
    for writes in ([with_id(i, FIRST) for i in range(30)],
                   [[("SET", "b", 1), FIRST], FIRST, ("MSET", "a", "first", "b", 1)] * 10):
        with connected() as program:
            program.send_unanswered(*writes)
            equal(program.relay.passed.count(b"first"), 30)
            equal(program.finish(), [lib.OK] * 30)


@case("FLUSHALL does not overtake a write that a refusal has halted")
def flush():
    with connected() as program:
        program.set_rights("-del")
        program.send(("DEL", "a", "b"), ("MSET", "a", 1, "b", 1), ("FLUSHALL",))
        equal(program.finish(), [lib.REFUSED, lib.OK, lib.OK])
        equal(resp(program.port, "EXISTS", "a", "b"), 0)


@case("a long queue is not sent again for each of its refusals")
def many_refusals():
    with connected() as program:
        equal(program.db.set("d", "v" * 100000), lib.OK)
        keyspace_command(program.cluster, "alter", "default", "--quota", "1")
        wait_until(lambda: program.db.set("a", 1) == lib.REFUSED, 30, "the quota is reached")
        program.set_rights("-incr")
        for write in (("SET", "a", 1), ("MSET", "a", 1, "b", 1), ("INCR", "a"),
                      ("EVALSHA", "0" * 40, 1, "a")):
            program.relay.request_bytes = 0
            program.send(*[write, ("DEL", "a")] * 1000)
            equal(program.finish(), [lib.REFUSED, lib.OK] * 1000)
            each = program.relay.request_bytes // 2000
            expect(each < 1000, f"{write[0]}: {each} bytes were sent for each write")


if __name__ == "__main__":
    main()
