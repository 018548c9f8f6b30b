#!/usr/bin/python3
"""One connection's commands take effect in the order sent: over RESP, in HTTP batches and through
libquorate, in both engines, while nodes are killed, paused and partitioned and keys are resharded.

A short run by default. Under QUORATE_LONG=1 each cluster size takes 5,000 pipelines."""
# time limit: 1500 s
# takes: 30 s
import collections
import http.client
import json
import random
import threading
import time

from chaos import Error, case, encode, enter_own_network, equal, expect, main, note, wait_until
import client_library
from harness import LONG
from switched_cluster import HTTP_PORT, RESP_PORT, SwitchedCluster, address

RAFT, LEADERLESS, FULL = 0, 1, 2
NAMES = {RAFT: "default", LEADERLESS: "carts", FULL: "jobs"}
LEVELS = ("one", "causal", "quorum", "all")
DEPTH = 24
DONE, REFUSED, UNKNOWN = "done", "refused", "unknown"


def outcome_of(reply):
    if not isinstance(reply, Error):
        return DONE
    return UNKNOWN if str(reply).startswith("OUTCOMEUNKNOWN") else REFUSED


class RespClient:
    def __init__(self, cluster, node, keyspace):
        self.connection = cluster.connect(node)
        self.connection.ok("SELECT", keyspace)

    def run(self, commands, level):
        if level:
            self.connection.ok("CLIENT", "LEVEL", level)
        self.connection.send(b"".join(encode(*words) for words in commands))
        return [outcome_of(self.connection.read()) for _ in commands]

    def close(self):
        self.connection.close()


class BatchClient:
    OPERATIONS = {"SET": "put", "APPEND": "append", "DEL": "delete"}

    def __init__(self, cluster, node, keyspace):
        self.connection = http.client.HTTPConnection(address(node), HTTP_PORT, timeout=30)
        self.connection.connect()
        self.path = f"/v1/{NAMES[keyspace]}"

    def run(self, commands, level):
        body = [{"op": self.OPERATIONS[name], "key": key, **{"value": v for v in value}}
                for name, key, *value in commands]
        self.connection.request("POST", self.path + (f"?level={level}" if level else ""),
                                json.dumps(body), {"Content-Type": "application/json"})
        response = self.connection.getresponse()
        answer = json.loads(response.read())
        expect(response.status == 200, answer)
        return [DONE if result["status"] in (200, 404) else
                UNKNOWN if "OUTCOMEUNKNOWN" in result["detail"] else REFUSED
                for result in answer["results"]]

    def close(self):
        self.connection.close()


class LibraryClient:
    library = None

    def __init__(self, cluster, node, keyspace):
        addresses = ",".join(f"{address(each)}:{RESP_PORT}" for each in cluster.nodes)
        self.handle = client_library.Handle(self.library, addresses, keyspace, timeout_ms=3000)

    def run(self, commands, level):
        codes = {}
        options = {"level": getattr(client_library, level.upper())} if level else {}
        for i, words in enumerate(commands):
            equal(self.handle.send(words, lambda code, _, i=i: codes.update({i: code}), **options),
                  client_library.OK)
        while len(codes) < len(commands):  # Each request ends at its time-out.
            self.handle.poll()
        self.handle.callbacks.clear()
        known = {client_library.OK: DONE, client_library.UNKNOWN: UNKNOWN}
        return [known.get(codes[i], REFUSED) for i in range(len(commands))]

    def close(self):
        self.handle.close()


class Worker(threading.Thread):
    """Sends pipelines until told to stop, and remembers what each key must hold."""

    def __init__(self, cluster, kind, node, keyspace):
        super().__init__(daemon=True)
        self.open = lambda: kind(cluster, node, keyspace)
        self.keyspace = keyspace
        self.prefix = f"{kind.__name__}-{node}"
        self.random = random.Random(random.random())
        self.stop = threading.Event()
        self.pipelines = 0
        self.sequence = 0
        self.logs = collections.defaultdict(dict)  # Raft: key -> number appended -> outcome.
        self.values = {}  # Leaderless: key -> value after a pipeline that was all acknowledged.
        self.problem = None

    def append_run(self, client, session):
        """Numbers go to three keys; the keys are the connection's own."""
        numbers = range(self.sequence, self.sequence + DEPTH)
        self.sequence += DEPTH
        generation = self.sequence // 5000  # Keeps values small.
        keys = [f"{self.prefix}-{session}-{generation}-{self.random.randrange(3)}" for _ in numbers]
        for key, number in zip(keys, numbers):
            self.logs[key][number] = UNKNOWN
        outcomes = client.run([("APPEND", k, f"{n} ") for k, n in zip(keys, numbers)], None)
        for key, number, outcome in zip(keys, numbers, outcomes):
            self.logs[key][number] = outcome

    def overwrite_run(self, client, session):
        self.sequence += 1
        key = f"{self.prefix}-{self.sequence}"
        commands = [("DEL", key) if self.random.random() < 0.3 else ("SET", key, str(i))
                    for i in range(5)]
        if set(client.run(commands, self.random.choice(LEVELS))) == {DONE}:
            self.values[key] = commands[-1][2].encode() if commands[-1][0] == "SET" else None

    def run(self):
        send = self.overwrite_run if self.keyspace == LEADERLESS else self.append_run
        session = 0
        while not self.stop.is_set():
            session += 1
            client = None
            try:
                client = self.open()
                while not self.stop.wait(0.02):
                    send(client, session)
                    self.pipelines += 1
            except (OSError, EOFError, http.client.HTTPException):
                self.stop.wait(0.2)  # Its node is down.
            except Exception as problem:
                self.problem = problem
                return
            finally:
                if client is not None:
                    client.close()

    def faults(self, connection):
        """What the keys hold against what was answered."""
        def read(*words):
            def attempt():
                reply = connection.command("GET", *words)
                return None if isinstance(reply, Error) else (reply,)
            return wait_until(attempt, 60, f"a read of {words[0]}")[0]

        for key, outcomes in self.logs.items():
            found = [int(word) for word in (read(key) or b"").split()]
            present = set(found)
            wanted = [number for number, outcome in outcomes.items()
                      if outcome == DONE or (outcome == UNKNOWN and number in present)]
            if found != wanted:
                at = next(i for i, (a, b) in enumerate(zip(found + [-1], wanted + [-2])) if a != b)
                yield f"{key}: {found[at:at + 8]}, wanted {wanted[at:at + 8]}"
        for key, wanted in self.values.items():
            found = read(key, "LEVEL", "all")
            if found != wanted:
                yield f"{key}: {found}, wanted {wanted}"


def progress(workers, count):
    """Waits until the workers have sent `count` more pipelines."""
    goal = sum(worker.pipelines for worker in workers) + count
    wait_until(lambda: sum(worker.pipelines for worker in workers) >= goal, 120, "progress")


def inject(cluster, workers, fault):
    node = random.choice(cluster.nodes)
    # Longer than an election; the long run also outlasts the time-out of requests.
    seconds = random.choice((1.5, 1.5, 6)) if LONG else 1.5
    if fault == "kill":
        cluster.kill(node)
        time.sleep(seconds)
        cluster.start(node)
    elif fault == "pause":
        cluster.pause(node, True)
        time.sleep(seconds)
        cluster.pause(node, False)
    else:
        cluster.partition(random.sample(cluster.nodes, len(cluster.nodes) // 2))
        time.sleep(seconds)
        cluster.partition(())
    cluster.wait_ready()
    progress(workers, 60)


def create_keyspaces(cluster, *keyspaces):
    options = {LEADERLESS: ("--engine", "leaderless"), FULL: ("--order", "full")}
    for number in keyspaces:
        wait_until(lambda: cluster.command("keyspace", "create", NAMES[number], "--number", number,
                                           "--rf", 3, "--shards", 4, *options[number])[0] == 0,
                   30, f"keyspace {NAMES[number]} is created")
    for node in cluster.nodes:
        with cluster.connect(node) as connection:
            wait_until(lambda: all(connection.command("SELECT", n) == "OK" for n in keyspaces), 30,
                       f"node {node} knows the keyspaces")


def keep_order(count):
    LibraryClient.library = client_library.load(client_library.install())
    with SwitchedCluster(count, ["--shards", 4, "--replication", 3]) as cluster:
        create_keyspaces(cluster, LEADERLESS)
        clients = [(RespClient, node) for node in cluster.nodes]
        clients += [(BatchClient, 1), (BatchClient, count), (LibraryClient, 1)]
        workers = [Worker(cluster, kind, node, keyspace)
                   for kind, node in clients for keyspace in (RAFT, LEADERLESS)]
        for worker in workers:
            worker.start()
        try:
            progress(workers, 100)
            shards = 4
            while shards == 4 or (LONG and sum(worker.pipelines for worker in workers) < 5000):
                for fault in ("kill", "pause", "partition") * (2 if LONG else 1):
                    inject(cluster, workers, fault)
                shards = 3 if shards == 6 else 6
                for name in (NAMES[RAFT], NAMES[LEADERLESS]):
                    cluster.must("reshard", name, "--shards", shards)
                progress(workers, 60)
        finally:
            for worker in workers:
                worker.stop.set()
            for worker in workers:
                worker.join(60)
        faults = []
        for worker in workers:
            expect(worker.problem is None and not worker.is_alive(), f"{worker.problem!r}")
            outcomes = [outcome for log in worker.logs.values() for outcome in log.values()]
            expect(worker.values or DONE in outcomes, f"{worker.prefix} got nothing done")
            with cluster.connect(1) as connection:
                connection.ok("SELECT", worker.keyspace)
                faults += worker.faults(connection)
        outcomes = collections.Counter(outcome for worker in workers
                                       for log in worker.logs.values() for outcome in log.values())
        note(f"{sum(worker.pipelines for worker in workers)} pipelines on {count} nodes; Raft "
             f"writes: {dict(outcomes)}; {sum(len(w.values) for w in workers)} leaderless keys; "
             f"{len(faults)} keys out of order")
        equal(faults[:10], [], "keys out of order")


@case("pipelines keep their order on five nodes with three replicas, under faults and reshards")
def five_nodes():
    keep_order(5)


@case("pipelines keep their order on three nodes, under faults and reshards", long_only=True)
def three_nodes():
    keep_order(3)


@case("under full order, a pointer is never visible before the data that were sent before it")
def full_order():
    with SwitchedCluster(3, ["--shards", 2]) as cluster:
        create_keyspaces(cluster, FULL)
        with cluster.connect(1) as writer, cluster.connect(2) as reader:
            for connection in (writer, reader):
                connection.ok("SELECT", FULL)
            contains_order = writer.ok("INFO", "keyspace").decode().split("db2:")[1]
            expect("order=full" in contains_order, contains_order)
            for first in range(0, 400, 20):
                jobs = range(first, first + 20)
                writer.send(b"".join(encode("SET", f"job:{n}", "x") + encode("RPUSH", "jobs", n)
                                     for n in jobs))
                for _ in range(10):
                    newest = reader.ok("LINDEX", "jobs", -1)
                    if newest is not None:
                        equal(reader.ok("GET", b"job:" + newest), b"x", f"job {newest}")
                equal({outcome_of(writer.read()) for _ in range(2 * len(jobs))}, {DONE})
        cluster.must("keyspace", "alter", NAMES[FULL], "--order", "partial")
        listed = json.loads(cluster.command("keyspace", "list", "-o", "json")[1])
        equal([keyspace["order"] for keyspace in listed], ["partial", "partial"])


enter_own_network("pipeline order")
main()
