#!/usr/bin/python3
# takes: 70 s
# time limit: 600 s
"""Sentinel announces one new master for each failure or command that needs one, and no other."""
import json
import signal
import sys
import time

import e2e_path  # noqa: F401
import node_packages
from harness import (LONG, QUORATE, Process, Resp, Serve, case, equal, http_get, main, need,
                     note, resp, run, wait_until)

LIMIT_S = 60
KILLS = 30 if LONG else 2
# A busy machine must not cause an election. The end of a process is noticed at once all the same.
OPTIONS = ["--election-min-ms", 2000, "--election-max-ms", 2500, "--prefer-leader-ms", 2000]
# A node that has returned gets shards back after 3 s, and an announcement takes 1 s more.
QUIET_S = 5

# An ioredis client that hides no error: a command fails if an announcement closes its connection.
IOREDIS = """
const Redis = require('ioredis');
const redis = new Redis({
  name: 'mymaster', failoverDetector: true, maxRetriesPerRequest: 0,
  sentinels: process.argv.slice(1).map(port => ({ host: '127.0.0.1', port: Number(port) })),
});
redis.on('error', () => {});
redis.once('ready', async () => {
  redis.on('close', () => console.log('closed'));
  for (;;) {
    await redis.multi().incr('{jobs}:done').rpop('{jobs}:queue').exec()
      .then(() => console.log('ok'), error => console.log(error.message));
    await new Promise(done => setTimeout(done, 20));
  }
});
"""
# A redis-py client that keeps writing, and prints when each write was sent and how it ended.
REDIS_PY = """
import sys, time
from redis import RedisError
from redis.sentinel import Sentinel
redis = Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1:]]).master_for("mymaster")
while True:
    sent = time.time()
    try:
        redis.incr("writes")
        print(sent, "ok", flush=True)
    except RedisError as error:
        print(sent, repr(error), flush=True)
    time.sleep(0.02)
"""


class Cluster(Serve):
    def __init__(self, shards, has_cluster_port, options=()):
        super().__init__(3, ["--shards", shards, *OPTIONS, *options])
        self.has_cluster_port = has_cluster_port
        self.subscribers = {}

    def __enter__(self):
        self.start_all()
        for node in self.all_nodes():
            self.subscribe(node)
        self.wait_at_rest()
        return self

    def command(self, node):
        listeners = f"name=plain,listen=127.0.0.1:{self.standalone(node)},mode=standalone"
        if self.has_cluster_port:
            port = self.redis_cluster(node)
            listeners += f" name=apps,listen=127.0.0.1:{port},mode=redis-cluster"
        return super().command(node, listener=listeners)

    def node_at(self, port):
        return (int(port) - self.base) // 10 + 1

    def subscribe(self, node):
        self.subscribers[node] = wait_until(lambda: Resp(self.resp(node), LIMIT_S), LIMIT_S,
                                            "the node listens")
        wait_until(lambda: isinstance(self.subscribers[node].command("SUBSCRIBE", "+switch-master"),
                                      list), LIMIT_S, "a subscription")

    def restart(self, node):
        self.subscribers.pop(node).close()
        self.start(node)
        self.subscribe(node)
        self.wait_ready([node])

    def announced(self, node):
        """The masters that the node has announced since the last call."""
        masters, reply = [], self.subscribers[node].command("PING")
        while reply[0] != b"pong":
            masters.append(self.node_at(reply[2].split()[-1]))
            reply = self.subscribers[node].read()
        return masters

    def named(self, node):
        address = resp(self.standalone(node), "SENTINEL", "get-master-addr-by-name", "mymaster")
        return address and self.node_at(address[1])

    def wait_replaced(self, former):
        """Returns the first other master that the other nodes name, which must be the same."""
        def successor(node):
            master = self.named(node)
            return master != former and master
        masters = {wait_until(lambda: successor(node), LIMIT_S, "a new master")
                   for node in self.all_nodes() if node != former}
        equal(len(masters), 1, f"the number of new masters, {masters}")
        return masters.pop()

    def shards(self, node):
        return json.loads(http_get(self.http(node), "/v1/cluster")[2])["shards"]

    def wait_at_rest(self):
        """Returns the master, once all nodes name it, it leads, and the leaders are balanced."""
        def master():
            leaders = [shard["leader"] for shard in self.shards(1)]
            counts = [leaders.count(node) for node in self.all_nodes()]
            named = {self.named(node) for node in self.all_nodes()}
            if self.has_cluster_port:
                named |= {self.node_at(resp(self.redis_cluster(node), "CLUSTER", "SLOTS")[0][2][1])
                          for node in self.all_nodes()}
            return max(counts) - min(counts) <= 1 and named == {leaders[0]} and leaders[0]
        return wait_until(master, 8 * LIMIT_S, "the cluster is at rest")

    def wait_recorded(self, master):
        for node in self.all_nodes():
            if self.processes[node].is_running():
                wait_until(lambda: self.shards(node)[0].get("master") == master, LIMIT_S,
                           f"node {master} is recorded")

    def expect_announced(self, master, nodes):
        """These nodes announce the master once, the others announce nothing, and it stays."""
        time.sleep(QUIET_S)
        equal({node: self.announced(node) for node in self.all_nodes()},
              {node: [master] * (node in nodes) for node in self.all_nodes()}, "announcements")
        equal({self.named(node) for node in self.all_nodes()}, {master})

    def quorate(self, *words):
        code, output, errors = run([QUORATE, *words, "--http", f"127.0.0.1:{self.http(1)}"], 120)
        equal(code, 0, output + errors)


def errors_after_recovery(writer, moment):
    """The failures of redis-py after the first write that it sent after `moment` succeeded."""
    def outcomes():
        lines = (line.split(" ", 1) for line in writer.stdout().split("\n")[:-1])
        later = [outcome for sent, outcome in lines if float(sent) > moment]
        return "ok" in later and later[later.index("ok"):]
    return set(wait_until(outcomes, LIMIT_S, "redis-py writes")) - {"ok"}


def kill_master(cluster, victim, writer):
    """Returns the new master."""
    cluster.processes[victim].kill()
    killed_at = time.time()
    master = cluster.wait_replaced(victim)
    ports = map(cluster.standalone, cluster.all_nodes())
    ioredis = Process([need("node"), "-e", IOREDIS, *ports], cluster.directory,
                      f"ioredis-{killed_at}", env=node_packages.ENVIRONMENT)
    try:
        wait_until(ioredis.stdout, LIMIT_S, "ioredis writes")
        wait_until(lambda: cluster.shards(master)[0].get("master") != victim, LIMIT_S, "a record")
        cluster.restart(victim)
        cluster.expect_announced(master, set(cluster.all_nodes()) - {victim})
        equal(cluster.shards(master)[0]["leader"], master, "the leader")
        equal(set(ioredis.stdout().split("\n")[:-1]), {"ok"}, "what ioredis sees")
    finally:
        ioredis.kill()
    equal(errors_after_recovery(writer, killed_at), set(), "errors of redis-py")
    return master


def kill_masters(shards, has_cluster_port, count):
    node_packages.install()
    with Cluster(shards, has_cluster_port) as cluster:
        ports = map(cluster.standalone, cluster.all_nodes())
        writer = Process([sys.executable, "-c", REDIS_PY, *ports], cluster.directory, "redis-py")
        try:
            masters = [cluster.wait_at_rest()]
            for _ in range(count):
                masters.append(kill_master(cluster, masters[-1], writer))
                equal(cluster.wait_at_rest(), masters[-1])
        finally:
            writer.kill()
        note(f"{count} kills, {count} announcements; the masters were {masters}")


@case("each kill of the leader gives one announcement, and libraries then see no error")
def kills():
    kill_masters(1, True, KILLS)


@case("without a Redis Cluster port, each kill gives one announcement and leaders stay balanced")
def kills_with_balance():
    kill_masters(6, False, min(KILLS, 5))


@case("a stop, a hang, an eviction and a pin give one announcement each, and undoing them none")
def other_causes():
    with Cluster(1, False) as cluster:
        everyone = set(cluster.all_nodes())
        former = cluster.wait_at_rest()
        cluster.wait_recorded(former)
        cluster.processes[former].stop()
        master = cluster.wait_replaced(former)
        cluster.wait_recorded(master)
        cluster.restart(former)
        cluster.expect_announced(master, everyone - {former})

        former = master
        cluster.processes[former].send_signal(signal.SIGSTOP)
        master = cluster.wait_replaced(former)
        cluster.processes[former].send_signal(signal.SIGCONT)
        cluster.wait_recorded(master)
        cluster.expect_announced(master, everyone)

        former = master
        cluster.quorate("leader", "evict", former)
        master = cluster.wait_replaced(former)
        cluster.wait_recorded(master)
        cluster.quorate("leader", "evict", former, "--undo")
        cluster.expect_announced(master, everyone)

        master = max(everyone - {master})
        cluster.quorate("leader", "move", 1, master)
        cluster.wait_recorded(master)
        cluster.quorate("leader", "move", 1, "--undo")
        cluster.expect_announced(master, everyone)
        equal(cluster.wait_at_rest(), master)


@case("a master that is its shard's only replica stops without waiting for a successor")
def sole_replica():
    with Cluster(1, False, ["--replication", 1, "--drain-ms", 60000]) as cluster:
        master = cluster.wait_at_rest()
        cluster.wait_recorded(master)
        cluster.subscribers.pop(master).close()
        equal(cluster.processes[master].stop(limit_s=25), 0)  # That wait would last 30 s.


if __name__ == "__main__":
    main()
