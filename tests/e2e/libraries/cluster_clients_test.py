#!/usr/bin/python3
# takes: 35 s
"""Cluster-aware and plain clients against any node, through a change of leaders.

Every node has three listeners: the default one, "public" (node 3 lacks it), and "moved", which
answers MOVED to everybody; there are eight shards. At the end nodes 4 and 5 join. What is measured
is in docs/reference/clients.md.
"""
# time limit: 600 s
import contextlib
import json
import logging
import re
import select
import signal
import subprocess
import threading
import time

import e2e_path  # noqa: F401
import harness
import node_packages
from harness import Error, Resp, Serve, case, contains, equal, expect, main, need, note, run
from harness import wait_until
from helpers.settling import wait_settled

try:
    import redis
    import redis.cluster
except ImportError:
    redis = None

logging.disable()  # redis-py tells every MOVED with a traceback.
OPERATIONS = 300
ROUNDS = 5  # Of a measurement, while leaders keep changing.
SHARDS = 8
FOUNDERS = (1, 2, 3)
PLACES = 5
# What node-redis says of what it had sent to a node that leads nothing any more.
DROPPED = "Disconnects client"
PUBLIC = 3
MOVED = 4


class Cluster(Serve):
    def __init__(self):
        super().__init__(PLACES, base=free_ports(), options=["--shards", SHARDS])
        self.members = FOUNDERS

    def all_nodes(self):
        return self.members

    def cluster(self):
        return ",".join(f"127.0.0.1:{self.peer(node)}" for node in FOUNDERS)

    def port(self, node, listener="client"):
        return self.resp(node) + {"client": 0, "public": PUBLIC, "moved": MOVED}[listener]

    def command(self, node, **changes):
        words = super().command(node, **changes)
        words += ["--listener", f"name=moved,listen=127.0.0.1:{self.port(node, 'moved')},"
                                "moved=always"]
        if node != 3:
            words += ["--listener", f"name=public,listen=127.0.0.1:{self.port(node, 'public')},"
                                    f"advertise=localhost:{self.port(node, 'public')}"]
        return words

    def ask(self, node, *words, listener="client"):
        return harness.resp(self.port(node, listener), *words)

    def slots(self, node, listener="client"):
        return self.ask(node, "CLUSTER", "SLOTS", listener=listener)

    def counters(self, listener):
        """Sums over the nodes: (requests, forwarded, moved answers)."""
        sums = [0, 0, 0]
        for node in self.all_nodes():
            text = self.ask(node, "INFO", "listeners").decode()
            found = re.search(rf"name={listener},.*requests=(\d+),forwarded=(\d+),"
                              r"moved_answers=(\d+)", text)
            if found:
                sums = [a + int(b) for a, b in zip(sums, found.groups())]
        return sums

    def leaders(self):
        """Per run of slots, the port of its leader; None while nodes disagree."""
        views = []
        for node in self.all_nodes():
            views.append([(run[0], run[1], run[2][1]) for run in self.slots(node)])
        return views[0] if all(view == views[0] for view in views) else None

    def wait_agreed(self):
        return wait_until(self.leaders, 20, "all nodes name the same leaders")

    def wait_spread(self):
        """Until several nodes lead: redis-benchmark --cluster refuses a cluster of one leader."""
        wait_until(lambda: len({each[2][1] for each in self.slots(1)}) > 1, 40,
                   "node 1 names several leaders")

    def change_leaders(self):
        """The first leader is paused until the others have replaced it; connections stay open."""
        before = self.wait_agreed()
        node = (before[0][2] - self.base) // 10 + 1
        others = [other for other in self.all_nodes() if other != node]
        self.processes[node].send_signal(signal.SIGSTOP)
        try:
            wait_until(lambda: all(run[2][1] != before[0][2] for other in others
                                   for run in self.slots(other)), 20, "another leader")
        finally:
            self.processes[node].send_signal(signal.SIGCONT)
        after = self.wait_agreed()
        expect(after != before, "the leaders have changed")
        wait_settled(self, balanced=True)


def free_ports():
    for _ in range(50):
        base = harness.free_base_port(PLACES)
        if all(harness.is_free(base + 10 * node + extra)
               for node in range(PLACES) for extra in (PUBLIC, MOVED)):
            return base
    raise AssertionError("no free ports")


cluster = Cluster()


@case("nodes tell each other their addresses, and describe the same cluster")
def same_cluster():
    cluster.start_all()
    ids = {cluster.ask(node, "CLUSTER", "MYID") for node in cluster.all_nodes()}
    equal(len(ids), 3)

    def complete():
        return all(cluster.ask(node, "CLUSTER", "NODES").count(b"\n") == 3
                   for node in cluster.all_nodes())
    wait_until(complete, 10, "every node knows the addresses of all")
    cluster.wait_agreed()
    for node in cluster.all_nodes():
        runs = cluster.slots(node)
        equal(len(runs), SHARDS)
        equal(runs[0][0], 0)
        equal(runs[-1][1], 16383)
        for before, run in zip(runs, runs[1:]):
            equal(run[0], before[1] + 1)
        for run in runs:
            for host, port, name, _ in run[2:]:
                equal(host, b"127.0.0.1")
                expect(port in [cluster.resp(n) for n in cluster.all_nodes()] and name in ids)
    contains(cluster.ask(1, "CLUSTER", "INFO"), "cluster_state:ok")
    contains(cluster.ask(1, "INFO", "cluster"), "cluster_enabled:1")


@case("a client is told the addresses of the listener it came in by")
def listeners():
    inside = {cluster.port(3)} | {cluster.port(node, "public") for node in (1, 2)}
    for node in (1, 2):
        found = {(host, port) for run in cluster.slots(node, "public")
                 for host, port, _, _ in run[2:]}
        equal({port for _, port in found}, inside, "node 3 has only its default listener")
        equal({host for host, port in found if port != cluster.port(3)}, {b"localhost"})
    equal({port for run in cluster.slots(3, "moved") for _, port, _, _ in run[2:]},
          {cluster.port(node, "moved") for node in cluster.all_nodes()})


@case("MOVED comes only to who asked for the cluster, and names the leader")
def moved():
    leader = cluster.wait_agreed()[0][2]
    follower = next(node for node in cluster.all_nodes() if cluster.resp(node) != leader)
    key = "{06S}"  # Slot 0.
    with Resp(cluster.port(follower)) as connection:
        equal(connection.ok("SET", key, "1"), "OK")
        equal(connection.ok("READONLY"), "OK")
        equal(connection.ok("GET", key), b"1", "a read where the node has a replica")
        reply = connection.command("SET", key, "2")
        expect(isinstance(reply, Error), reply)
        equal(str(reply), f"MOVED 0 127.0.0.1:{leader}")
        equal(connection.command("MGET", key, "another"), [b"1", None], "several slots")
        equal(connection.ok("RESET"), "RESET")
        equal(connection.ok("SET", key, "3"), "OK")
        equal(connection.ok("MGET", key, "another"), [b"3", None])
    with Resp(cluster.port(follower, "moved")) as connection:
        equal(str(connection.command("GET", key)), f"MOVED 0 127.0.0.1:{leader + MOVED}")
    with Resp(leader) as connection:
        equal(connection.ok("CLUSTER", "KEYSLOT", key), 0)
        connection.ok("ASKING")
        equal(connection.ok("GET", key), b"3")


@case("keys of a slot are counted and listed at any node")
def keys_in_slot():
    for number in range(20):
        cluster.ask(1, "SET", "{tag}%d" % number, "x")
    for node in cluster.all_nodes():
        with Resp(cluster.port(node)) as connection:
            slot = connection.ok("CLUSTER", "KEYSLOT", "tag")
            equal(connection.ok("CLUSTER", "COUNTKEYSINSLOT", slot), 20)
            keys = connection.ok("CLUSTER", "GETKEYSINSLOT", slot, 7)
            equal(len(keys), 7)
            expect(all(key.startswith(b"{tag}") for key in keys), keys)
            equal(connection.ok("CLUSTER", "COUNTKEYSINSLOT", slot + 1), 0)


@case("redis-cli -c follows MOVED, and --cluster check and info are content")
def redis_cli():
    need("redis-cli")
    for node in cluster.all_nodes():
        for listener in ("client", "moved"):
            port = cluster.port(node, listener)
            code, out, err = run(["redis-cli", "-c", "-p", port, "SET", f"cli{node}", listener])
            equal((code, out.strip().split("\n")[-1]), (0, "OK"), err)
            _, out, _ = run(["redis-cli", "-c", "-p", port, "GET", f"cli{node}"])
            contains(out, listener)
        code, out, err = run(["redis-cli", "--cluster", "check", f"127.0.0.1:{cluster.port(node)}"])
        equal(code, 0, out + err)
        contains(out, "[OK] All nodes agree about slots configuration.")
        contains(out, "[OK] All 16384 slots covered.")


@case("redis-benchmark --cluster spreads over the leaders")
def benchmark():
    need("redis-benchmark")
    cluster.wait_spread()
    command = ["redis-benchmark", "--cluster", "-p", cluster.port(1), "-n", 2000, "-c", 10, "-q",
               "-t", "set,get"]
    code, out, err = run(command)
    equal(code, 0, err)
    contains(out, "SET:")
    contains(out, "GET:")


# --- Clients that live through a change of leaders ------------------------------------------------


class NodeClient:
    """cluster_load.js as a child."""

    def __init__(self, kind, port):
        node_packages.install()
        self.kind = kind
        # Unbuffered: select() does not see a line that has already been read into a buffer.
        self.child = subprocess.Popen(
            ["node", node_packages.HERE / "cluster_load.js", kind, str(port)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env={**harness.os.environ, **node_packages.ENVIRONMENT}, start_new_session=True,
            bufsize=0, preexec_fn=harness._die_with_parent)

    def run(self, count, prefix):
        return self.ask(f"{count} {prefix}")

    def ask(self, request):
        self.child.stdin.write(f"{request}\n".encode())
        while True:  # valkey-glide writes its own lines in between.
            ready, _, _ = select.select([self.child.stdout], [], [], 60)
            expect(ready, f"{self.kind} does not come to an end")
            line = self.child.stdout.readline().decode(errors="replace")
            if line == "":
                raise AssertionError(self.child.stderr.read()[-2000:].decode(errors="replace"))
            if line.startswith("RESULT "):
                return json.loads(line[len("RESULT "):])

    def close(self):
        self.child.kill()
        self.child.wait()
        for stream in (self.child.stdin, self.child.stdout, self.child.stderr):
            stream.close()


class PythonClient:
    """redis-py, plain or cluster."""

    def __init__(self, kind, port):
        if redis is None:
            raise harness.Skip("python3-redis is not installed")
        make = redis.cluster.RedisCluster if kind.endswith("cluster") else redis.Redis
        self.client = make(host="127.0.0.1", port=port, socket_timeout=15)

    def run(self, count, prefix):
        result = {"done": 0, "wrong": 0, "errors": []}
        for number in range(count):
            key = f"{prefix}{number}"
            try:
                self.client.set(key, key)
                result["wrong"] += self.client.get(key) != key.encode()
                result["done"] += 1
            except redis.RedisError as error:
                result["errors"].append(str(error))
        return result

    def close(self):
        with contextlib.suppress(redis.RedisError):
            self.client.close()


def new_client(kind, port):
    return PythonClient(kind, port) if kind.startswith("redis-py") else NodeClient(kind, port)


def whole(result, count):
    dropped = result["errors"].count(DROPPED)
    errors = [text for text in result["errors"] if text != DROPPED]
    equal((result["done"] + dropped, result["wrong"], errors), (count, 0, []))


def share(client, listener, prefix, warm_up):
    """What came of a client's requests by a listener: (requests, forwarded, moved). A node forwards
    while a leader changes, so only a measurement that such a change has disturbed is repeated."""
    for _ in range(ROUNDS):
        changes = cluster.role_changes()
        warm_up()
        before = cluster.counters(listener)
        result = client.run(OPERATIONS, prefix)
        whole(result, OPERATIONS)
        found = [b - a for a, b in zip(before, cluster.counters(listener))]
        # An operation that node-redis has dropped may not have reached any node.
        expect(found[0] >= 2 * result["done"] > 0, (found, result))
        if found[1] == 0 or cluster.role_changes() == changes:
            break
        note(f"{prefix}: leaders changed during the measurement")
        wait_settled(cluster, balanced=True)
    return found


PLAIN = ["redis-py", "ioredis", "node-redis", "valkey-glide"]
AWARE = ["redis-py cluster", "ioredis cluster", "node-redis cluster", "valkey-glide cluster"]
REFRESHING = "ioredis cluster, refreshing"
GROUPS = {"plain": ("client", PLAIN), "aware": ("client", AWARE + [REFRESHING]),
          "moved": ("moved", AWARE)}
measured = {}


class Measure:
    """One client of one kind, alive through a change of leaders."""

    def __init__(self, kind, group, port):
        self.kind = kind
        self.listener = GROUPS[group][0]
        self.name = f"{group}-{re.sub('[ ,]+', '-', kind)}"
        self.shares = []
        self.problem = None
        self.client = None
        self.attempt(lambda: self.open(port))

    def open(self, port):
        self.client = new_client(self.kind, port)
        whole(self.client.run(50, f"{self.name}-warm-"), 50)

    def attempt(self, work):
        """What goes wrong is told by the case of this kind, not by the first of its group."""
        if self.problem is None:
            try:
                work()
            except (AssertionError, OSError, ValueError, harness.Skip) as problem:
                self.problem = problem

    def warm_up(self):
        cluster.wait_agreed()
        if self.kind == REFRESHING:
            self.client.ask("refreshed")

    def phase(self, name):
        def work():
            self.shares.append(
                share(self.client, self.listener, f"{self.name}-{name}-", self.warm_up))
        self.attempt(work)

    def close(self):
        if self.client is not None:
            self.client.close()

    def judged(self):
        self.close()
        if self.problem is not None:
            raise self.problem
        for when, (requests, forwarded, answers) in zip(("before", "after"), self.shares):
            note(f"{when}: {requests} requests, {forwarded} forwarded "
                 f"({100 * forwarded / requests:.0f} %), {answers} MOVED")
        return self.shares


def measure_before(group):
    """Connects the group's clients and measures them. A client keeps the leaders that it found when
    it connected, so all start again if one changes meanwhile: a handover can come at any time."""
    listener, kinds = GROUPS[group]
    for _ in range(ROUNDS):
        wait_settled(cluster, balanced=True)
        leader = cluster.wait_agreed()[0][2]
        changes = cluster.role_changes()
        follower = next(node for node in cluster.all_nodes() if cluster.resp(node) != leader)
        clients = [Measure(kind, group, cluster.port(follower, listener)) for kind in kinds]
        for client in clients:
            client.phase("before")
        if cluster.role_changes() == changes or any(client.problem for client in clients):
            return clients
        note(f"{group}: leaders changed after the clients had connected")
        for client in clients:
            client.close()
    raise AssertionError("leaders keep changing")


def measure(group):
    if group not in measured:
        clients = measure_before(group)
        cluster.change_leaders()
        for client in clients:
            client.phase("after")
        measured[group] = {client.kind: client for client in clients}
    return measured[group]


def add_case(group, kind, sentence, judge):
    @case(sentence, long_only=group in ("plain", "moved"))
    def through():
        judge(measure(group)[kind].judged())


def judge_plain(shares):
    for _, forwarded, answers in shares:
        equal(answers, 0)
    expect(shares[0][1] > 0, "its node does not lead all shards")


def judge_aware(shares):
    """Who does not look again sends some of it to the old leaders, which send it on."""
    equal(shares[0][1], 0, "it knew the leaders")


def judge_nothing_forwarded(shares):
    equal([forwarded for _, forwarded, _ in shares], [0, 0])


for one in PLAIN:
    add_case("plain", one, f"{one}, plain, lives through a change of leaders and meets no MOVED",
             judge_plain)
for one in AWARE:
    add_case("aware", one, f"{one} lives through a change of leaders", judge_aware)
add_case("aware", REFRESHING, f"{REFRESHING}, has nothing sent on", judge_nothing_forwarded)
for one in AWARE:
    add_case("moved", one, f"{one} by a moved=always listener has nothing sent on",
             judge_nothing_forwarded)


@case("clients of every kind go on when the leader's process is replaced by another")
def replaced():
    clients = {}
    try:
        for kind in PLAIN + AWARE:
            clients[kind] = new_client(kind, cluster.port(1))
            whole(clients[kind].run(20, f"replaced-{kind[:5]}-a-"), 20)
        node = (cluster.wait_agreed()[0][2] - cluster.base) // 10 + 1
        cluster.processes[node].stop()
        cluster.start(node)
        cluster.wait_ready()
        cluster.wait_agreed()
        for kind, client in clients.items():
            result = wait_until(lambda client=client: client.run(1, "replaced-wait-")["done"] == 1,
                                20, f"{kind} is connected again")
            expect(result)
            whole(client.run(20, f"replaced-{kind[:5]}-b-"), 20)
    finally:
        for client in clients.values():
            client.close()


class Worker(threading.Thread):
    """A client that writes and reads all the time, until stop()."""

    def __init__(self, kind, group):
        super().__init__(daemon=True)
        self.kind = kind
        self.listener = GROUPS[group][0]
        self.name = f"join-{group}-{re.sub('[ ,]+', '-', kind)}"
        self.client = new_client(kind, cluster.port(1, self.listener))
        self.ended = threading.Event()
        self.result = {"done": 0, "wrong": 0, "errors": []}
        self.problem = None

    def run(self):
        round_number = 0
        try:
            while not self.ended.is_set():
                round_number += 1
                result = self.client.run(10, f"{self.name}-{round_number}-")
                for key, value in result.items():
                    self.result[key] += value
                time.sleep(0.05)
        except (AssertionError, OSError, ValueError) as problem:
            self.problem = problem

    def stop(self):
        self.ended.set()
        self.join()
        if self.problem is not None:
            raise self.problem


def joined_and_placed():
    """Every node has heard of five members and of every shard where it is to be."""
    for node in cluster.all_nodes():
        status, _, body = harness.http_get(cluster.http(node), "/v1/cluster")
        equal(status, 200)
        found = json.loads(body)
        if [each["state"] for each in found["nodes"]] != ["normal"] * PLACES:
            return False
        if any(each["replicas"] != each["target"] for each in found["shards"]):
            return False
        if any(each["replicas"] == 0 for each in found["nodes"]):
            return False
    return True


def share_after_join(worker):
    requests, forwarded, answers = share(
        worker.client, worker.listener, f"{worker.name}-after-",
        lambda: whole(worker.client.run(OPERATIONS, f"{worker.name}-learns-"), OPERATIONS))
    note(f"{worker.kind} by {worker.listener}: {worker.result['done']} operations during the join, "
         f"{len(worker.result['errors'])} errors; after it {requests} requests, {forwarded} "
         f"forwarded ({100 * forwarded / requests:.0f} %), {answers} MOVED")
    return forwarded


@case("clients go on while two nodes join, and moved=always finds the new ones: nothing forwarded",
      long_only=True)
def joins():
    kinds = [(kind, "plain") for kind in PLAIN] + [(kind, "aware") for kind in AWARE]
    kinds += [(kind, "moved") for kind in AWARE]
    workers, missing = [], set()
    try:
        for kind, group in kinds:
            try:
                workers.append(Worker(kind, group))
            except harness.Skip as why:
                missing.add(str(why))
        expect(workers, "no client at all")
        for worker in workers:
            worker.start()
        for node in (4, 5):
            cluster.start(node, cluster=None, join=f"127.0.0.1:{cluster.peer(2)}")
            cluster.wait_ready([node])
            cluster.members = tuple(range(1, node + 1))
        wait_until(joined_and_placed, 90, "the new nodes have their share of the shards")
        for worker in workers:
            worker.stop()
        for worker in workers:
            equal(worker.result["wrong"], 0, worker.name)
            expect(worker.result["done"] > 0, worker.name)
            # node-redis drops its connection to a node that leads no more, with what it sent there.
            others = [text for text in worker.result["errors"] if text != DROPPED]
            equal(others, [], worker.name)
            forwarded = share_after_join(worker)
            if worker.listener == "moved":
                equal(forwarded, 0, worker.name)
    finally:
        for worker in workers:
            worker.ended.set()
            worker.join()
            worker.client.close()
    if missing:
        raise harness.Skip("only some clients took part: " + "; ".join(sorted(missing)))


@case("redis-cli -c and redis-benchmark --cluster find the nodes that joined", long_only=True)
def tools_after_join():
    cluster.wait_agreed()  # Also the nodes that have no replica of a shard.
    need("redis-cli")
    for node in cluster.all_nodes():
        code, out, err = run(["redis-cli", "-c", "-p", cluster.port(node), "SET", f"late{node}",
                              "x"])
        equal((code, out.strip().split("\n")[-1]), (0, "OK"), err)
    leaders = {each[2][1] for each in cluster.slots(1)}
    expect(leaders <= {cluster.resp(node) for node in cluster.all_nodes()}, leaders)
    need("redis-benchmark")
    cluster.wait_spread()
    code, out, err = run(["redis-benchmark", "--cluster", "-p", cluster.port(1), "-n", 1000, "-c",
                          10, "-q", "-t", "set,get"])
    equal(code, 0, out + err)


@case("the settings are checked, printed and refused with what to do")
def settings():
    words = cluster.command(1)
    code, out, err = run([*words, "--check-config"])
    equal(code, 0, err)
    code, out, err = run([*words, "--print-config"])
    equal(code, 0, err)
    contains(out, f"listener = name=moved,listen=127.0.0.1:{cluster.port(1, 'moved')},moved=always "
                  f"name=public,listen=127.0.0.1:{cluster.port(1, 'public')}")
    code, out, err = run([*words, "--listener", "name=all,listen=0.0.0.0:1,advertise=0.0.0.0:1",
                          "--insecure", "--check-config"])
    equal(code, 2)
    contains(err, "not 0.0.0.0")


if __name__ == "__main__":
    main()
