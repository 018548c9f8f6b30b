#!/usr/bin/python3
# takes: 110 s
# time limit: 600 s
"""Cut-overs and comparisons that run at the same time: none reopens what another has closed."""
import contextlib
import signal
import threading

import e2e_path  # noqa: F401
from harness import Process, case, contains, equal, expect, main, new_directory, resp, wait_until
from helpers.following import LIMIT_S, Importer, Redis, Relay
from helpers.migration_tools import CUT_OVER, new_cluster, send, takes_writes

LOCK = "__quorate_import__:lock"
COMPARE = ["--verify-only", "--pause-ms", 20000]
LOST = "lost the import's lock"


@contextlib.contextmanager
def migration():
    """Yields the source, the target's port and a running importer."""
    with Redis() as source, new_cluster() as cluster:
        source.ok("SET", "k", 1)
        with Importer(source.address, cluster) as importer:
            importer.catch_up(source)
            yield source, cluster.resp(1), importer


def has_run(source, command):
    return b"cmdstat_" + command in resp(source.port, "INFO", "commandstats")


def counts_copy(request):
    """A cut-over sends this when the source is closed."""
    return b"INFO keyspaces" in request


def records_success(request):
    return b'"phase":"closed"' in request


class Stalled:
    """A command that is stopped at its first request to the target that `is_due` accepts."""

    def __init__(self, importer, port, flags, is_due):
        self.is_due = is_due
        self.is_held, self.is_released = threading.Event(), threading.Event()
        command = importer.through(Relay(port, self.on_request)).command
        self.process = Process([*command, *flags, "--timeout-ms", LIMIT_S * 1000],
                               new_directory(), "stalled")
        expect(self.is_held.wait(LIMIT_S), self.process.stderr)
        self.process.send_signal(signal.SIGSTOP)

    def on_request(self, request):
        if self.is_held.is_set() or self.is_due(request):
            self.is_held.set()
            self.is_released.wait(LIMIT_S)

    def finish(self, code):
        self.is_released.set()
        self.process.send_signal(signal.SIGCONT)
        equal(self.process.wait(LIMIT_S), code, self.process.stderr())
        return self.process.stderr()


def changing_key(source, port):
    """Returns a step that changes a key which differs, and is true once the source was paused."""
    resp(port, "INCRBY", "k", 10**9)

    def step(request):
        if has_run(source, b"client|pause"):
            return True
        if b"PEXPIRETIME" in request:
            resp(source.port, "INCR", "k")
        return False
    return step


@case("a cut-over that was overtaken leaves the source closed, and expiry running")
def overtaken():
    for is_due, message in (
            (counts_copy, LOST),
            (lambda request: b"Q.HOLDEXPIRY" in request, "has ended the import")):
        with migration() as (source, port, importer):
            slower = Stalled(importer, port, CUT_OVER, is_due)
            importer.cut_over()
            source.ok("CONFIG", "RESETSTAT")
            said = slower.finish(1)
            expect(not has_run(source, b"client|unpause"), said)
            expect(not takes_writes(source), said)
            equal(send(port, "Q.RESUMEEXPIRY; KEYS *"), [0, [b"k"]])
            contains(said, message)


@case("a cut-over that was overtaken and cannot ask the cluster leaves the source closed")
def overtaken_and_cut_off():
    with migration() as (source, port, importer):
        slower = Stalled(importer, port, CUT_OVER, counts_copy)
        importer.cut_over()
        send(port, "ACL SETUSER default -info -get -set")
        said = slower.finish(1)
        expect(not takes_writes(source), said)
        contains(said, "may still be closed")


@case("a repeated cut-over that was overtaken does not advise to give the move up")
def repeat_is_overtaken():
    with migration() as (_, port, importer):
        send(port, "ACL SETUSER default -q.resumeexpiry")
        contains(importer.run(*CUT_OVER, code=1), "Repeat the command")
        send(port, "ACL SETUSER default +@all")
        slower = Stalled(importer, port, CUT_OVER, lambda request: b"import__:0" in request)
        importer.cut_over()
        said = slower.finish(1)
        contains(said, LOST)
        expect("FLUSHDB" not in said, said)


@case("a cut-over does not succeed after another has reopened the source")
def reopened_meanwhile():
    def break_count(request):
        return request.replace(b"INFO keyspaces", b"NOSUCHCOMMAND")

    with migration() as (source, port, importer):
        slower = Stalled(importer, port, CUT_OVER, records_success)
        failing = importer.through(Relay(port, rewrite=break_count))
        contains(failing.run(*CUT_OVER, code=1), "the source takes writes again")
        source.ok("SET", "k", 2)
        importer.catch_up(source)
        contains(slower.finish(1), LOST)
        importer.cut_over()
        equal(send(port, "GET k; KEYS *"), [b"2", [b"k"]])


@case("a comparison does not lift the pause of a cut-over")
def comparison_beside_cut_over():
    with migration() as (source, port, importer):
        comparison = Stalled(importer, port, COMPARE, changing_key(source, port))
        cut_over = Stalled(importer, port, CUT_OVER, records_success)
        comparison.finish(1)
        cut_over.finish(0)
        expect(not takes_writes(source), "the source is closed")


@case("a comparison lifts its pause, or lets it run out if its user cannot take the lock")
def comparison_alone():
    for rights, may_lock in ("+@all", True), ("-set", False):
        with migration() as (source, port, importer):
            send(port, f"ACL SETUSER checker on >secret ~* +@all {rights}")
            relay = Relay(port, changing_key(source, port))
            checker = importer.through(relay, login="checker:secret@")
            said = checker.run(*COMPARE, "-o", "plain", code=1)
            contains(said, "key\tdifferent\tk")
            equal(has_run(source, b"client|unpause"), may_lock, said)
            equal(resp(port, "EXISTS", LOCK), 0)


@case("a cut-over at work keeps its lock against another one, and through a replayed flush")
def holder_is_alive():
    with migration() as (source, port, importer):
        importer.process.send_signal(signal.SIGSTOP)
        source.ok("FLUSHALL")
        source.ok("SET", "k", 2)
        first = Process([*importer.command, *CUT_OVER, "--timeout-ms", LIMIT_S * 1000],
                        new_directory(), "first")
        wait_until(lambda: resp(port, "EXISTS", LOCK), LIMIT_S, "the first has the lock")
        contains(importer.run(*CUT_OVER, "--force", code=1), "is running. Nothing was done")
        importer.process.send_signal(signal.SIGCONT)
        equal(first.wait(LIMIT_S), 0, first.stderr())
        equal(send(port, "GET k; KEYS *"), [b"2", [b"k"]])


@case("a cut-over that loses the cluster reopens the source")
def cluster_is_lost():
    def hold_from_count(request):
        if is_lost.is_set() or counts_copy(request):
            is_lost.set()
            has_ended.wait(LIMIT_S)

    is_lost, has_ended = threading.Event(), threading.Event()
    with migration() as (source, port, importer):
        nodes = [Relay(port, hold_from_count) for _ in range(3)]
        said = importer.through(*nodes).run(*CUT_OVER, code=1)
        has_ended.set()
        contains(said, "the source takes writes again")
        source.ok("SET", "k", 2)


@case("the importer deletes a copy only when the lock is free")
def new_snapshot_waits():
    with migration() as (source, port, importer):
        send(port, "DEL k")
        rejecting = Stalled(importer, port, CUT_OVER, lambda request: b"DELIFEQ" in request)
        importer.says("waiting for the lock")
        equal(resp(port, "EXISTS", LOCK), 1)
        contains(rejecting.finish(1), "the source takes writes again")
        importer.says(" from offset ", 2)
        importer.cut_over()
        equal(resp(port, "KEYS", "*"), [b"k"])


@case("a value that is no lock is named")
def foreign_value():
    with migration() as (_, port, importer):
        for value in "", "1" * 100, "1\0":
            resp(port, "SET", LOCK, value)
            contains(importer.run(*CUT_OVER, code=1), "is no lock; delete it")


@case("a lock that was left behind does not count as data")
def orphaned_lock():
    with Redis() as source, new_cluster() as cluster:
        source.ok("SET", "k", 1)
        equal(resp(cluster.resp(1), "SET", LOCK, "1 1"), "OK")
        Importer(source.address, cluster).run()
        equal(resp(cluster.resp(1), "GET", "k"), b"1")


main()
