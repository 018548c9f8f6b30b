#!/usr/bin/python3
# takes: 15 s
# time limit: 900 s
"""The dialect ring under seeded starts, kills and restarts, judged against a model of its contract.

Safety is checked on every answer:
- a request succeeds only if as many replicas of the key run as its level needs;
- a get returns a value that was put to that key;
- a QUORUM get returns nothing older than any QUORUM put or get before it.
Liveness is checked by repeating a request, because a server may stall for seconds:
- ONE works with one replica of the key up and QUORUM with two, whatever else is down;
- a running replica gets every acknowledged put whose coordinator runs (hinted handoff), and keeps
  what it has held;
- in the end all replicas of a key hold the same.
"""
import dataclasses
import shutil

from random_run import run_seeds
from harness import LONG, case, equal, expect, http_get, main, wait_until
from ring_servers import NOT_ENOUGH, SERVERS, Ring, generate, replicas
from helpers.settling import is_settled

KEYS = (1, 2, 70, 130, 200, 201)
NEEDED = {"ONE": 1, "QUORUM": 2}
STEPS = 10 if LONG else 4
LIMIT_S = 60


@dataclasses.dataclass
class Put:
    """Its value is its position among the puts to its key."""
    is_acknowledged: bool = False
    holders: set = dataclasses.field(default_factory=set)  # Servers that must pass it on.


class Scenario:
    def __init__(self, run):
        self.run = run
        self.random = run.random
        self.ring = Ring(run.base_port())
        self.http_ports = [self.ring.base + 20 + server for server in SERVERS]
        self.up = set()
        self.puts = {key: [] for key in KEYS}
        self.floor = dict.fromkeys(KEYS, -1)  # The newest put that a quorum has shown.
        # Whether every server has its place and its disk. Liveness is promised only then.
        self.is_whole = False

    # --- Requests ---

    def may_succeed(self, key, level):
        return len(self.up & replicas(key)) >= NEEDED[level]

    def call(self, function, *arguments):
        """The answer, or None for "Not enough replicas alive" and a broken connection."""
        from chord.ttypes import SystemException
        from thrift.transport.TTransport import TTransportException
        for server in self.up:
            expect(self.ring.processes[server].is_running(), f"server {server} has ended")
        try:
            answer = function(*arguments)
        except SystemException as error:
            answer = error.message
        except (TTransportException, OSError):
            return None
        if isinstance(answer, str):
            equal(answer, NOT_ENOUGH)
            return None
        return answer

    def is_at_least(self, key, found, wanted):
        """A put that failed may take effect at any later time."""
        return found >= wanted or (found >= 0 and not self.puts[key][found].is_acknowledged)

    def position(self, key, kv):
        name, _, position = kv.value.partition(".")
        expect(name == str(key) and int(position) < len(self.puts[key]), f"nobody put {kv}")
        return int(position)

    def put(self, server, key, level):
        position = len(self.puts[key])
        put = Put()
        self.puts[key].append(put)
        answer = self.call(self.ring.put, server, key, f"{key}.{position}", level)
        self.run.log(f"put {key}.{position} {level} at {server}:", answer and answer.status)
        if answer is None:
            return False
        equal(answer.status, "SUCCESS")
        expect(self.may_succeed(key, level), "acknowledged by too few replicas")
        put.is_acknowledged = True
        put.holders.add(server)
        if level == "QUORUM":
            self.floor[key] = position
        return True

    def get(self, server, key, level):
        kv = self.call(self.ring.get, server, key, level)
        self.run.log(f"get {key} {level} at {server}:", kv and kv.value)
        if kv is None:
            return False
        expect(self.may_succeed(key, level), "answered by too few replicas")
        found = self.position(key, kv)
        if level == "QUORUM":
            expect(self.is_at_least(key, found, self.floor[key]),
                   f"a quorum had shown {key}.{self.floor[key]}")
            if self.puts[key][found].is_acknowledged:
                self.floor[key] = found
        return True

    def held(self, server, key):
        """The position of what the server holds: -1 = nothing, None = no answer."""
        info = self.call(self.ring.info, server)
        if info is None:
            return None
        expect(all(server in replicas(other) for other in info["kvMem"]), "keys of others")
        return self.position(key, info["kvMem"][key]) if key in info["kvMem"] else -1

    def traffic(self):
        """A put, and a get straight after its answer at any server."""
        key = self.random.choice(KEYS)
        for request in (self.put, self.get):
            level = self.random.choice(list(NEEDED))
            server = self.random.choice(sorted(self.up))
            if not request(server, key, level) and self.is_whole and self.may_succeed(key, level):
                if request == self.put or self.owed(key, self.up) >= 0:
                    wait_until(lambda: request(server, key, level), LIMIT_S, "it succeeds")

    # --- Liveness ---

    def owed(self, key, servers):
        """The newest put that one of these servers must pass on."""
        return max((position for position, put in enumerate(self.puts[key])
                    if put.holders & servers), default=-1)

    def check_handoff(self):
        for key in KEYS:
            wanted = self.owed(key, self.up)
            for server in sorted(self.up & replicas(key)) if wanted >= 0 else ():
                def has_it():
                    found = self.held(server, key)
                    return found is not None and self.is_at_least(key, found, wanted)
                wait_until(has_it, LIMIT_S, f"server {server} holds {key}.{wanted}")
        self.run.log("the running replicas hold what they are owed")

    def converge(self):
        """Starts all servers, and waits until the replicas of each key agree."""
        for server in self.run.start_order(sorted(set(SERVERS) - self.up)):
            self.start(server)
            self.traffic()
        wait_until(lambda: is_settled(self.http_ports), LIMIT_S, "four members, and no move")
        # getInfo does not show a copy that is still filling: it asks another replica instead.
        wait_until(lambda: all(http_get(port, "/readyz")[0] == 200 for port in self.http_ports),
                   LIMIT_S, "every server has fetched its keys")
        for key in KEYS:
            def agree():
                found = {self.held(server, key) for server in replicas(key)}
                wanted = max(self.floor[key], self.owed(key, self.up))
                return (len(found) == 1 and None not in found
                        and self.is_at_least(key, found.pop(), wanted))
            wait_until(agree, LIMIT_S, f"the replicas of key {key} agree")
        for key in KEYS:  # A server that has joined late, or anew, holds its share.
            wait_until(lambda: self.put(key % 4, key, "QUORUM"), LIMIT_S, "a put")
            self.puts[key][-1].holders |= replicas(key)
        self.check_handoff()
        self.is_whole = True

    # --- Faults ---

    def start(self, server):
        self.run.log("start", server)
        self.ring.launch(server, "--http", f"127.0.0.1:{self.http_ports[server]}")
        self.up.add(server)
        wait_until(lambda: self.call(self.ring.ask, server, "getServerID") == server, LIMIT_S,
                   f"server {server} listens")

    def kill(self, server):
        self.run.log("kill", server)
        self.up.remove(server)
        self.ring.kill(server)

    def lose_disk(self, server):
        """Any put at ONE may have been on that disk alone."""
        if server in self.up:
            self.kill(server)
        self.run.log("wipe", server)
        shutil.rmtree(self.ring.data_directory(server))
        self.is_whole = False
        for puts in self.puts.values():
            for put in puts:
                put.holders.clear()

    def step(self):
        """Kills some servers and starts others; at least one runs afterwards."""
        wanted = set(self.random.sample(SERVERS, self.random.choice((1, 2, 2, 3, 3, 4))))
        restarted = {server for server in sorted(self.up) if self.random.random() < 0.25}
        for server in sorted((self.up - wanted) | restarted):
            self.kill(server)
        for server in self.run.start_order(sorted(wanted - self.up)):
            self.start(server)
            self.traffic()
        for _ in range(3 if LONG else 1):
            self.traffic()
        if self.is_whole:
            self.check_handoff()

    def play(self):
        self.converge()
        disk_lost_at = self.random.randrange(2 * STEPS) if LONG else None
        for step in range(STEPS):
            if step == disk_lost_at:
                self.lose_disk(self.random.choice(SERVERS))
                self.step()
                self.converge()
            self.step()
        self.converge()


@case("seeded starts, kills and restarts agree with the model of the contract")
def seeded():
    generate()
    run_seeds(lambda run: Scenario(run).play(), short=2)


if __name__ == "__main__":
    main()
