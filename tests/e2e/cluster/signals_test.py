#!/usr/bin/python3
"""Signals and orderly stops: exit 0, leadership handed over, nothing acknowledged lost."""
# time limit: 300 s
import os
import pathlib
import signal
import socket
import statistics
import threading
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Error, Process, Resp, Serve, Skip, case, contains, equal,
                     expect, leader_of, limits_case, main, new_directory, note, record_limit, resp,
                     run, wait_until)

cluster = Serve(3)


class Writer(threading.Thread):
    """Writes through one node without pause; keeps the acknowledged number and the longest gap."""

    def __init__(self, port):
        super().__init__(daemon=True)
        self.port = port
        self.stopping = False
        self.acknowledged = 0
        self.longest_gap_s = 0.0
        self.errors = []

    def run(self):
        last = time.monotonic()
        with Resp(self.port) as connection:
            while not self.stopping:
                reply = connection.command("SET", "written", str(self.acknowledged + 1))
                if reply == "OK":
                    self.acknowledged += 1
                    now = time.monotonic()
                    self.longest_gap_s = max(self.longest_gap_s, now - last)
                    last = now
                else:
                    self.errors.append(str(reply))

    def finish(self):
        self.stopping = True
        self.join(20)
        expect(not self.is_alive(), "the writer hangs")


@case("a node of a cluster stops on SIGTERM with 0 and comes back")
def term():
    cluster.start_all()
    follower = cluster.leader() % 3 + 1
    equal(cluster.processes[follower].stop(signal.SIGTERM), 0)
    cluster.start(follower)
    cluster.wait_ready()


@case("SIGINT does the same")
def interrupt():
    follower = cluster.leader() % 3 + 1
    equal(cluster.processes[follower].stop(signal.SIGINT), 0)
    cluster.start(follower)
    cluster.wait_ready()


@case("writes through another node get no error while the leader stops")
def hand_over():
    """Here any stall may add an election. process_exit_test.py counts them, where none can."""
    gaps = write_gaps(5 if LONG else 2)
    record_limit("median of the longest pauses, seconds", statistics.median(gaps), 0.3)


def write_gaps(stops):
    """The longest time without an acknowledged write around each stop of a leader."""
    gaps = []
    for _ in range(stops):
        leader = cluster.leader()
        writer = Writer(cluster.resp(leader % 3 + 1))
        writer.start()
        wait_until(lambda: writer.acknowledged > 50, 10, "writes flow")
        equal(cluster.processes[leader].stop(signal.SIGTERM), 0)
        count = writer.acknowledged
        wait_until(lambda: writer.acknowledged > count + 50, 10, "writes flow again")
        writer.finish()
        equal(writer.errors, [], "refused writes")
        gaps.append(writer.longest_gap_s)
        expect(int(resp(writer.port, "GET", "written")) == writer.acknowledged, "the last write")
        cluster.start(leader)
        cluster.wait_ready()
    return gaps


@case("requests in flight at a stopping node get their answer or an honest error")
def in_flight():
    leader = cluster.leader()
    with Resp(cluster.resp(leader)) as connection:
        for number in range(200):
            connection.send(b"*3\r\n$3\r\nSET\r\n$6\r\nflight\r\n$3\r\n%03d\r\n" % number)
        cluster.processes[leader].send_signal(signal.SIGTERM)
        last = -1
        try:
            for number in range(200):
                reply = connection.read()
                expect(reply == "OK" or isinstance(reply, Error), repr(reply))
                last = number if reply == "OK" else last
        except (EOFError, ConnectionResetError):
            pass  # Not read any more: those have no answer, and may or may not have happened.
    equal(cluster.processes[leader].wait(), 0)
    value = int(wait_until(lambda: resp(cluster.resp(leader % 3 + 1), "GET", "flight"), 10,
                           "a value"))
    expect(value >= last, f"acknowledged {last}, found {value}")
    cluster.start(leader)
    cluster.wait_ready()


@case("systemd hears that a node is ready, how it is, that it lives, and that it stops")
def systemd():
    with Serve(1) as alone, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        path = str(alone.directory / "notify")
        listener.bind(path)
        listener.settimeout(1)
        heard = set()

        def has_heard(*wanted):
            heard.add(listener.recv(4096).decode().split("=")[0])
            return heard >= set(wanted)
        process = alone.start(1, env={"NOTIFY_SOCKET": path, "WATCHDOG_USEC": "1000000"})
        wait_until(lambda: has_heard("READY", "STATUS", "WATCHDOG"), 30, "its first words")
        equal(process.stop(), 0)
        wait_until(lambda: has_heard("STOPPING"), 10, "its last word")


@case("a node that waits for disk space feeds the watchdog, and HUP does not end it")
def waits_for_space():
    with Serve(1) as alone, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        if run(["unshare", "-m", "mount", "-t", "tmpfs", "none", alone.directory])[0] != 0:
            raise Skip("no mount namespace")
        path = str(alone.directory / "notify")
        listener.bind(path)
        listener.settimeout(20)
        disk = alone.data_directory(1)
        disk.mkdir()
        process = Process(["unshare", "-m", "sh", "-c",
                           'mount -t tmpfs -o size=1m none "$0" && exec "$@"', disk,
                           *alone.command(1)], alone.directory,
                          env={"NOTIFY_SOCKET": path, "WATCHDOG_USEC": "100000"})
        equal(listener.recv(4096), b"READY=1")
        contains(listener.recv(4096).decode(), "waiting for space")
        process.send_signal(signal.SIGHUP)
        equal([listener.recv(4096) for _ in range(5)], [b"WATCHDOG=1"] * 5)
        expect(process.is_running(), process.stderr())
        process.kill()


@case("USR1 and HUP do not end a node")
def other_signals():
    process = cluster.processes[1]
    process.send_signal(signal.SIGUSR1)
    process.send_signal(signal.SIGHUP)
    time.sleep(0.3)
    expect(process.is_running(), "ended")
    equal(resp(cluster.resp(1), "PING"), "PONG")


@case("all three stop at once within the limit, and everything is there after the restart")
def all_at_once():
    equal(resp(cluster.resp(1), "SET", "final", "value"), "OK")
    for process in cluster.processes.values():
        process.send_signal(signal.SIGTERM)
    began = time.monotonic()
    for process in cluster.processes.values():
        equal(process.wait(), 0)
    note(f"{time.monotonic() - began:.2f} s for three nodes")
    cluster.start_all()
    equal(resp(cluster.resp(2), "GET", "final"), b"value")


@case("started in any order, with pauses, the three form one cluster")
def start_order():
    for order in ((3, 1, 2), (2, 3, 1)):
        with Serve(3) as fresh:
            for node in order:
                fresh.start(node)
                time.sleep(0.3)
            fresh.wait_ready()
            wait_until(lambda: {leader_of(fresh.status(node)) for node in fresh.all_nodes()}
                       in ({1}, {2}, {3}), 30, "all name one leader")


@case("as a container's first process, a node that has not finished its start stops on SIGTERM")
def first_process():
    isolated = ["unshare", "--pid", "--fork", "--kill-child"]
    if run([*isolated, "true"])[0] != 0:
        raise Skip("needs a PID namespace")
    directory = new_directory()
    os.mkfifo(directory / "config")
    parent = Process([*isolated, QUORATE, "serve", "--config", directory / "config"], directory)
    # This succeeds once the node has opened the file, and the node then waits for its content.
    config = wait_until(lambda: os.open(directory / "config", os.O_WRONLY | os.O_NONBLOCK), 30,
                        "the node reads its configuration")
    node = pathlib.Path(f"/proc/{parent.pid}/task/{parent.pid}/children").read_text()
    os.kill(int(node), signal.SIGTERM)
    equal(parent.wait(), 0)
    os.close(config)


limits_case("writes pause for less than 300 ms while the leader stops")

if __name__ == "__main__":
    main()
