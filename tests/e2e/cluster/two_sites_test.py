#!/usr/bin/python3
# takes: 40 s
"""Two sites of two nodes, 60 ms apart, with TLS, users and --span-zones. Each is lost in turn under
writes, and comes back. A site is one network namespace, so this needs root. The long run has eight
shards, 1 GB and default settings. The cases build on each other."""
import collections
import functools
import itertools
import json
import socket
import statistics
import threading
import time

import e2e_path  # noqa: F401
from harness import (FOUND_AT_ONCE, LONG, QUORATE, Error, Process, Resp, case, contains, encode,
                     equal, expect, limits_case, main, new_directory, note, record_limit, run,
                     wait_until)
from helpers.limited_cluster import Data
from helpers.limited_network import LimitedNetwork
from helpers.tls_harness import Authority, context

HOSTS = {"east": 1, "west": 2}
ZONES = {1: "east", 2: "east", 3: "west", 4: "west"}  # Of machines, which outlast node numbers.
ROUND_TRIP_MS = 60
SHARDS = 8 if LONG else 2
DATA_SIZE = 10**9 if LONG else 2 * 10**6
VALUE_SIZE = 250_000
OPTIONS = () if LONG else ("--prefer-leader-ms", 500)
SERVICE_LIMIT_S = 15
WAIT_S = 600 if LONG else 90
PASSWORD = "two-sites-password"
CLAIM = "no acknowledged write is lost"

Write = collections.namedtuple("Write", "machine keys sent_at answered_at reply")


def machines_of(zone):
    return [machine for machine in ZONES if ZONES[machine] == zone]


def host_of(machine):
    return LimitedNetwork.address(HOSTS[ZONES[machine]])


def port_of(machine):
    return 7470 + 10 * machine


def poll(predicate, what):
    """As wait_until, but leaves the processors to the nodes."""
    return wait_until(lambda: predicate() or time.sleep(0.2), WAIT_S, what)


class Client(Resp):
    """It reaches every machine without delay, also while the sites are cut apart."""

    def __init__(self, sites, machine, user="app"):
        plain = socket.create_connection((host_of(machine), port_of(machine)), WAIT_S)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = sites.tls.wrap_socket(plain, server_hostname=host_of(machine))
        self.file = self.socket.makefile("rb")
        self.ok("AUTH", user, PASSWORD)


class Sites:
    def __init__(self):
        self.network = LimitedNetwork(ROUND_TRIP_MS)
        self.directory = new_directory()
        self.authority = Authority()
        self.authority.cert("node", "any", *map(self.network.address, HOSTS.values()))
        self.tls = context(self.authority.ca)
        self.password_file = self.directory / "password"
        self.password_file.touch(0o600)
        self.password_file.write_text(PASSWORD)
        self.processes = {}
        self.starts = itertools.count()
        self.data = Data(DATA_SIZE, VALUE_SIZE)
        self.writes = []
        self.definitions = []  # The names of acknowledged users, each with a function.

    def data_directory(self, machine):
        return self.directory / f"machine{machine}"

    def start(self, machine):
        """Always with the same command."""
        host, port = host_of(machine), port_of(machine)
        command = [*self.network.enter(HOSTS[ZONES[machine]]), QUORATE, "serve",
                   "--data-dir", self.data_directory(machine), "--zone", ZONES[machine],
                   "--listen", f"{host}:{port}", "--http", f"{host}:{port + 1}",
                   "--peer", f"{host}:{port + 2}", "--shards", SHARDS,
                   "--cluster", ",".join(f"{host_of(each)}:{port_of(each) + 2}" for each in ZONES),
                   "--admin-password-file", self.password_file, *self.authority.flags("any"),
                   *OPTIONS]
        self.processes[machine] = Process(command, self.directory,
                                          f"machine{machine}-start{next(self.starts)}",
                                          env=FOUND_AT_ONCE)

    def run_tool(self, machine, *words):
        """Runs at the machine's site, so it reaches only what that site reaches."""
        return run([*self.network.enter(HOSTS[ZONES[machine]]), QUORATE, *words], WAIT_S,
                   env={"QUORATE_URL": f"https://{host_of(machine)}:{port_of(machine) + 1}",
                        "QUORATE_TLS_CA": str(self.authority.ca), "QUORATE_USER": "admin",
                        "QUORATE_PASSWORD": PASSWORD})

    def tool(self, machine, *words):
        code, out, err = self.run_tool(machine, *words)
        equal(code, 0, out + err)
        return out

    def status(self, machine):
        """Raises ValueError if the node does not answer."""
        return json.loads(self.run_tool(machine, "status", "-o", "json")[1])

    def wait_for_the_rule(self, machine):
        def holds():
            status = self.status(machine)
            return ([rule["in_force"] for rule in status["span_zones"]] == [True] and
                    status["may_fail"] == 1 and len(status["nodes"]) == len(ZONES) and
                    [zone["loss"] for zone in status["zones"]] == ["stops_writes"] * 2)
        poll(holds, "the rule is in force")

    def wait_for_leaders(self, zone):
        numbers = [self.status(machine)["self"] for machine in machines_of(zone)]

        def are_there():
            shards = self.status(machines_of(zone)[0])["shards"]
            return [shard["leader"] in numbers for shard in shards] == [True] * SHARDS
        poll(are_there, f"the leaders are in {zone}")

    def prefer(self, zone):
        self.tool(machines_of(zone)[0], "keyspace", "alter", "default", "--leader-zone", zone)
        self.wait_for_leaders(zone)

    def batches(self):
        indexes = range(len(self.data.versions))
        return [indexes[first:first + 16] for first in range(0, len(indexes), 16)]

    def fill(self):
        def store(indexes):
            client.send(self.data.commands(indexes, 0))
            return [client.read() for _ in indexes] == ["OK"] * len(indexes)

        with Client(self, 1) as client:
            for indexes in self.batches():
                poll(functools.partial(store, indexes), "the data is stored")

    def define(self, machine):
        """Adds a function and a user."""
        name = f"late{len(self.definitions)}"
        with Client(self, machine, "admin") as client:
            client.ok("FUNCTION", "LOAD", f"#!lua name={name}\n"
                      f"redis.register_function('{name}', function() return '{name}' end)")
            client.ok("ACL", "SETUSER", name, "on", f">{PASSWORD}", "~*", "+@all")
        self.definitions.append(name)

    def expect_everything(self, machine):
        """Every acknowledged write is there, and any other is whole or absent."""
        for name in self.definitions:
            with Client(self, machine, name) as client:
                equal(client.ok("FCALL", name, 0), name.encode())
        with Client(self, machine) as client:
            writes = list(self.writes)
            for first in range(0, len(writes), 500):
                some = writes[first:first + 500]
                values = iter(client.ok("MGET", *(key for write in some for key in write.keys)))
                for write in some:
                    found = [next(values) == key.encode() for key in write.keys]
                    expect(all(found) or not (any(found) or write.reply == "OK"), f"lost: {write}")
            for indexes in self.batches():
                client.send(b"".join(encode("GET", self.data.key(index)) for index in indexes))
                equal([index for index in indexes if client.read() != self.data.value(index, 0)],
                      [], "large values that differ")


class Writers:
    """Within `with`, a client of each machine writes new keys, and connects again after a failure.
    Every fourth write has two keys, and so is often a transaction across shards."""

    numbers = itertools.count()

    def __init__(self, sites):
        self.sites = sites
        self.ended = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(machine,), daemon=True)
                        for machine in ZONES]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *ignored):
        self.ended.set()
        for thread in self.threads:
            thread.join(WAIT_S)

    def run(self, machine):
        while not self.ended.wait(0.1):
            try:
                with Client(self.sites, machine) as client:
                    while not self.ended.wait(0.01):
                        self.write(machine, client)
            except (OSError, EOFError, AssertionError) as error:
                now = time.monotonic()
                self.sites.writes.append(Write(machine, ("unsent",), now, now, error))

    def write(self, machine, client):
        number = next(self.numbers)
        keys = (f"a:{number}", f"b:{number}")[:1 if number % 4 else 2]
        sent_at, reply = time.monotonic(), None
        try:
            reply = client.command("MSET", *(word for key in keys for word in (key, key)))
        finally:
            self.sites.writes.append(Write(machine, keys, sent_at, time.monotonic(), reply))

    def since(self, moment, machines):
        return [write for write in list(self.sites.writes)
                if write.sent_at >= moment and write.machine in machines]

    def wait_for_successes(self, machines):
        """Returns a time by which each of the machines has acknowledged some more writes."""
        now = time.monotonic()
        for machine in machines:
            poll(lambda: sum(write.reply == "OK" for write in self.since(now, [machine])) >= 5,
                 f"machine {machine} acknowledges writes")
        return time.monotonic()

    def expect_no_error(self, moment, machines):
        equal([write for write in self.since(moment, machines) if write.reply != "OK"][:3], [])


@functools.cache
def start():
    sites = Sites()
    for machine in ZONES:
        sites.start(machine)
    poll(lambda: sites.run_tool(1, "keyspace", "alter", "default", "--rf", 4,
                                "--span-zones")[0] == 0, "the rule is accepted")
    with Client(sites, 1, "admin") as client:
        client.ok("ACL", "SETUSER", "app", "on", f">{PASSWORD}", "~*", "+@all", "-@admin")
    sites.wait_for_the_rule(1)
    sites.prefer("east")
    sites.fill()
    return sites


def fail_over(sites, writers, lost, kept):
    """Returns a time at which the survivors served again."""
    poll(lambda: f"quorate recover zone {lost}" in sites.tool(kept[0], "status"),
         "status names the command")
    expect("replacement" not in sites.tool(kept[0], "status"), "it advises what needs a majority")
    began = time.monotonic()
    contains(sites.tool(kept[0], "recover", "zone", lost), CLAIM)
    record_limit(f"seconds of `recover zone {lost}`", time.monotonic() - began, SERVICE_LIMIT_S)
    serving_at = writers.wait_for_successes(kept)
    first = min(write.answered_at for write in writers.since(began, kept) if write.reply == "OK")
    record_limit("seconds from its start to the first write", first - began, SERVICE_LIMIT_S)
    contains(sites.tool(kept[0], "status", "-o", "table"), "suspended by a recovery")
    sites.expect_everything(kept[1])
    return serving_at


def fail_back(sites, writers, lost, kept, old_numbers):
    """Waits, without a command, until the old nodes, the rule and the leaders are back. Returns a
    time at which all nodes served."""
    began = time.monotonic()
    sites.wait_for_the_rule(kept[0])
    note(f"seconds until the rule is in force again: {time.monotonic() - began:.1f}")
    rejoined_at = writers.wait_for_successes(ZONES)
    sites.wait_for_leaders(lost)
    writers.wait_for_successes(ZONES)
    for machine in machines_of(lost):
        contains(sites.processes[machine].stderr(), 'aside, and joins that cluster"')
        expect(sites.status(machine)["self"] not in old_numbers, "it has its old number")
        equal(len(list(sites.data_directory(machine).glob("removed-*/identity"))), 1)
    poll(lambda: "to free the space, delete" in sites.tool(kept[0], "status", "-o", "table"),
         "status says what to do with the old data")
    return rejoined_at


@case("a write waits for the other site")
def latency():
    sites = start()
    for machine, where in ((1, "at the leaders' site"), (3, "at the other site")):
        times_ms = []
        with Client(sites, machine) as client:
            for index in range(100 if LONG else 5):
                began = time.monotonic()
                client.ok("SET", f"latency:{machine}:{index}", "x" * 100)
                times_ms.append(1000 * (time.monotonic() - began))
        note(f"ms of a write {where}: median {statistics.median(times_ms):.1f}, "
             f"slowest {max(times_ms):.1f}")
        expect(min(times_ms) >= ROUND_TRIP_MS, f"acknowledged too early: {times_ms}")


@case("the leaders' site is killed: nothing is lost, and its nodes and leaders return")
def killed():
    sites = start()
    lost, kept = machines_of("east"), machines_of("west")
    old_numbers = [node["number"] for node in sites.status(1)["nodes"]]
    with Writers(sites) as writers:
        writers.wait_for_successes(ZONES)
        sites.define(lost[0])
        for machine in lost:
            sites.processes[machine].kill()
        serving_at = fail_over(sites, writers, "east", kept)
        for machine in lost:
            sites.start(machine)
        rejoined_at = fail_back(sites, writers, "east", kept, old_numbers)
    writers.expect_no_error(serving_at, kept)
    writers.expect_no_error(rejoined_at, lost)


@case("the other site is cut off: it acknowledges nothing, nothing is lost, and it rejoins")
def cut_off():
    sites = start()
    lost, kept = machines_of("west"), machines_of("east")
    old_numbers = [node["number"] for node in sites.status(1)["nodes"]]
    with Writers(sites) as writers:
        moving_at = writers.wait_for_successes(ZONES)
        sites.prefer("west")
        writers.wait_for_successes(ZONES)
        writers.expect_no_error(moving_at, ZONES)
        sites.define(lost[0])
        sites.network.set_cut(HOSTS["west"], True)
        cut_at = time.monotonic()
        serving_at = fail_over(sites, writers, "west", kept)
        for machine in lost:
            poll(lambda: any(isinstance(write.reply, Error) and write.answered_at > serving_at
                             for write in writers.since(cut_at, [machine])),
                 f"machine {machine} refuses a write")
        equal([write for write in writers.since(cut_at, lost) if write.reply == "OK"], [])
        sites.network.set_cut(HOSTS["west"], False)
        rejoined_at = fail_back(sites, writers, "west", kept, old_numbers)
    writers.expect_no_error(serving_at, kept)
    writers.expect_no_error(rejoined_at, lost)
    sites.expect_everything(lost[0])
    note(f"acknowledged writes: {sum(write.reply == 'OK' for write in sites.writes)}")


limits_case(f"the survivors serve within {SERVICE_LIMIT_S} s of the command")

if __name__ == "__main__":
    main()
