#!/usr/bin/python3
"""A leaderless keyspace of five real nodes, each in a network of its own, while links between them
are cut: every pattern there is, but for names. All nodes go on taking causal reads and writes;
quorums are served exactly where a node reaches a majority; soon after the links are back all
replicas hold the same."""
# time limit: 1200 s
import itertools
import os
import threading
import time

from chaos import (Error, Process, Resp, case, enter_own_network, equal, expect, ip, main, note,
                   wait_until)
from harness import QUORATE, SEED, limits_case, new_directory, record_limit, run

NODES = range(1, 6)
PAIRS = list(itertools.combinations(NODES, 2))
PORT = 7480
KEYS = 40
FULL = os.environ.get("QUORATE_CHAOS") == "full"
LASTS_S = 20 if FULL else 4
GAP_MAX_S = 1.5  # Of one client: a node's clock, or its disk, may hold a write for a moment.
EQUAL_WITHIN_S = 5
SETTLE_S = 60


def patterns():
    """One graph of each shape on five nodes: 34."""
    seen = {}
    for count in range(len(PAIRS) + 1):
        for links in itertools.combinations(PAIRS, count):
            shape = min(tuple(sorted(tuple(sorted((names[a - 1], names[b - 1]))) for a, b in links))
                        for names in itertools.permutations(NODES))
            seen.setdefault(shape, links)
    return list(seen.values())


def address(node):
    return f"10.77.0.{node}"


def mac(node, is_there=True):
    return f"02:77:{'00' if is_there else 'ff'}:00:00:0{node}"


class Cluster:
    """Each node in a namespace that ends with its process; this process has the switch."""

    def __init__(self):
        self.directory = new_directory()
        self.processes = {}
        ip("link", "set", "lo", "up")
        ip("link", "add", "switch", "type", "bridge")
        ip("addr", "add", "10.77.0.254/24", "dev", "switch")
        ip("link", "set", "switch", "up")
        for node in NODES:
            self.start(node)

    def start(self, node):
        listed = ",".join(f"{address(each)}:7482" for each in NODES)
        serve = (f"exec {QUORATE} serve --data-dir {self.directory}/{node} --cluster {listed} "
                 f"--listen {address(node)}:{PORT} --http {address(node)}:7481 "
                 f"--peer {address(node)}:7482 --insecure --shards 2")
        wait = "until ip -o addr show dev eth0 2>/dev/null | grep -q inet; do sleep 0.05; done; "
        process = Process(["unshare", "-n", "sh", "-c", wait + serve], self.directory,
                          f"node{node}")
        self.processes[node] = process
        wait_until(lambda: os.readlink(f"/proc/{process.pid}/ns/net") !=
                   os.readlink("/proc/self/ns/net"), 10, "the node has a network of its own")
        ip("link", "add", f"to{node}", "type", "veth", "peer", "name", "eth0", "netns", process.pid)
        ip("link", "set", f"to{node}", "master", "switch", "up")
        ip("link", "set", "lo", "up", inside=process.pid)
        ip("link", "set", "eth0", "address", mac(node), "up", inside=process.pid)
        ip("addr", "add", f"{address(node)}/24", "dev", "eth0", inside=process.pid)

    def connect(self, node):
        return Resp(PORT, host=address(node))

    def set_links(self, links):
        """What goes to a node without a link goes to a card that nobody has."""
        for a, b in PAIRS:
            for one, other in ((a, b), (b, a)):
                ip("neigh", "replace", address(other), "lladdr", mac(other, (a, b) in links), "dev",
                   "eth0", "nud", "permanent", inside=self.processes[one].pid)


class Client(threading.Thread):
    """Writes and reads at one node, one after the other."""

    def __init__(self, cluster, node, number):
        super().__init__(daemon=True)
        self.cluster, self.node, self.number = cluster, node, number
        self.ends = False
        self.done = 0
        self.missing = 0  # Reads of what has not crossed yet.
        self.gap_s = 0.0
        self.problem = None

    def run(self):
        last = time.monotonic()
        with self.cluster.connect(self.node) as connection:
            connection.ok("SELECT", "1")
            while not self.ends:
                key = f"k{self.done % KEYS}"
                words = (("SET", key, f"{self.number}.{self.node}.{self.done}") if self.done % 2
                         else ("GET", key))
                reply = connection.command(*words)
                now = time.monotonic()
                if isinstance(reply, Error):
                    if not str(reply).startswith("CAUSAL"):
                        self.problem = f"node {self.node}: {words}: {reply}"
                        return
                    self.missing += 1
                self.gap_s = max(self.gap_s, now - last)
                last = now
                self.done += 1
                time.sleep(0.002)


def state(cluster, node):
    with cluster.connect(node) as connection:
        connection.ok("SELECT", "1")
        return connection.ok("Q.WITH", "LEVEL", "one", "MGET", *(f"k{i}" for i in range(KEYS)))


def judge_quorums(cluster, links):
    """Returns how many writes a node refused although it has links to a majority. It may do so
    while a peer stalls, but must serve the write before the links are back."""
    refusals = []

    def is_served(connection, words):
        reply = connection.command(*words)
        if reply != "OK":
            refusals.append(reply)
        return reply == "OK"

    for node in NODES:
        reached = 1 + sum(node in pair for pair in links)
        with cluster.connect(node) as connection:
            connection.ok("SELECT", "1")
            words = ("SET", f"q{node}", "1", "LEVEL", "quorum")
            what = f"links {links}: quorum at node {node}"
            if reached >= 3:
                wait_until(lambda: is_served(connection, words), SETTLE_S, what)
            else:
                reply = connection.command(*words)
                expect(isinstance(reply, Error), f"{what}: {reply!r}")
    if refusals:
        note(f"links {links}: {len(refusals)} refusals, the first: {refusals[0]}")
    return len(refusals)


def cut_for_a_while(cluster, links, number):
    clients = [Client(cluster, node, number) for node in NODES]
    cluster.set_links(links)
    for client in clients:
        client.start()
    time.sleep(2)
    refused = judge_quorums(cluster, links)
    time.sleep(LASTS_S - 2)
    wait_until(lambda: all(client.done > 100 or not client.is_alive() for client in clients),
               SETTLE_S, f"links {links}: every node serves")
    for client in clients:
        client.ends = True
    for client in clients:
        client.join(20)
        expect(client.problem is None, client.problem)
        expect(not client.is_alive() and client.done > 100, f"{links}: {client.done} at a node")
    gap_s = max(client.gap_s for client in clients)
    record_limit(f"links {links}: seconds without an answer", gap_s, GAP_MAX_S)
    record_limit(f"links {links}: quorum writes refused with a majority", refused, 1)
    cluster.set_links(PAIRS)
    healed = time.monotonic()
    wait_until(lambda: all(state(cluster, node) == state(cluster, 1) for node in NODES),
               SETTLE_S, f"after links {links} all replicas hold the same")
    record_limit(f"links {links}: seconds until the replicas are equal", time.monotonic() - healed,
                 EQUAL_WITHIN_S)
    return sum(client.missing for client in clients)


@case("whatever links are cut, every node serves causal clients, and quorums are what they say")
def partitions():
    cluster = Cluster()
    wait_until(lambda: all(cluster.connect(node).command("SET", "a", "1") == "OK"
                           for node in NODES), 40, "the cluster serves")
    code, out, err = run([QUORATE, "keyspace", "create", "loose", "--engine", "leaderless",
                          "--rf", "5", "--number", "1", "--shards", "4", "--http",
                          f"{address(1)}:7481"])
    equal(code, 0, out + err)
    wait_until(lambda: all(cluster.connect(node).command("SELECT", "1") == "OK" for node in NODES),
               20, "all nodes know the keyspace")
    shapes = patterns()
    equal(len(shapes), 34)
    # Few links, some, and many.
    chosen = shapes if FULL else [shapes[(SEED + at) % len(shapes)] for at in (4, 15, 26)]
    missing = max(cut_for_a_while(cluster, links, number) for number, links in enumerate(chosen))
    note(f"{len(chosen)} patterns of {LASTS_S} s: up to {missing} reads of what had not crossed")


limits_case("no client waits 1.5 s, a majority refuses no write, and replicas agree within 5 s")

if __name__ == "__main__":
    enter_own_network("partitions")
    main()
