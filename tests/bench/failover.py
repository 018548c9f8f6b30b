#!/usr/bin/python3
"""`make bench NAME=failover`: job queues while the leader is killed, beside Redis with Sentinel.

usage: tests/bench/failover.py [--jobs N] [--kills N] [--shards N] [--queue NAME] [--system NAME]

The programs of examples/applications add and run the jobs. The leader (the master) is killed and
restarted at even steps of the producer's progress, and then cut off from the other nodes for 5 s
while clients still reach it. With several shards that is the leader of the first one. The producer
is paused while a node recovers, and from 0.2 s into the partition. Needs root. Prints Markdown;
exits 1 if Quorate loses a job of clients on a surviving node.
"""
import argparse
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / "tests" / "e2e"), str(ROOT / "tests" / "chaos")]
import chaos  # noqa: E402
import node_packages  # noqa: E402
from harness import DEFAULT_SHARDS, Process, Resp, wait_until  # noqa: E402
from helpers import job_queues  # noqa: E402
from probes import machine  # noqa: E402
from switched_cluster import RESP_PORT, SwitchedCluster, address  # noqa: E402

SENTINEL_PORT = 26379
PARTITION_S = 5
SURVIVOR = "Quorate, clients on a surviving node"


class Quorate(SwitchedCluster):
    port = RESP_PORT

    def __init__(self, options, count=3):
        super().__init__(count, options)

    def client_addresses(self):
        return [f"{address(node)}:{self.port}" for node in self.nodes]

    def ask(self, node, port, *words):
        with Resp(port, 2, host=address(node)) as client:
            return client.command(*words)

    def leader_at(self, node):
        named = self.ask(node, self.port, "SENTINEL", "get-master-addr-by-name", "mymaster")
        return named and next(each for each in self.nodes if address(each) == named[0].decode())

    def leader(self):
        """When the three nodes with a replica agree."""
        named = set(map(self.leader_at, self.nodes[:3]))
        return named.pop() if len(named) == 1 else None


class QuorateWithSurvivor(Quorate):
    """The fourth node holds no replica of the first shard, so it is never killed."""

    def __init__(self, options):
        super().__init__(options, 4)

    def client_addresses(self):
        return [f"{address(4)}:{RESP_PORT}"]


class RedisWithSentinel(Quorate):
    """Each host has a server with `appendfsync always`, and a sentinel that is never killed."""
    port = SENTINEL_PORT

    def run_on(self, node, name, settings, *flags):
        path = self.directory / f"{name}{node}.conf"
        if not path.exists():
            (self.directory / f"{name}{node}").mkdir()
            path.write_text(f"dir {path.with_suffix('')}\nprotected-mode no\n{settings}")
        self.starts += 1
        return Process(["nsenter", "-t", self.hosts[node].pid, "-n", "redis-server", path, *flags],
                       self.directory, f"{name}{node}-{self.starts}")

    def start(self, node):
        follows = f"replicaof {address(1)} {RESP_PORT}\n" if node != 1 else ""
        self.processes[node] = self.run_on(
            node, "redis", f"port {RESP_PORT}\nappendonly yes\nappendfsync always\n"
                           f"repl-diskless-sync-delay 0\n{follows}")
        if -node not in self.processes:
            self.processes[-node] = self.run_on(
                node, "sentinel", f"port {SENTINEL_PORT}\n"
                                  f"sentinel monitor mymaster {address(1)} {RESP_PORT} 2\n"
                                  "sentinel down-after-milliseconds mymaster 1000\n"
                                  "sentinel failover-timeout mymaster 3000\n", "--sentinel")

    def is_whole(self):
        leader = self.leader()
        if leader is None:
            return False
        for node in self.nodes:
            fields = self.ask(node, self.port, "SENTINEL", "master", "mymaster")
            state = dict(zip(fields[::2], fields[1::2]))
            if (state[b"num-slaves"], state[b"num-other-sentinels"]) != (b"2", b"2"):
                return False
        return self.ask(leader, RESP_PORT, "INFO", "replication").count(b"state=online") == 2

    def wait_ready(self):
        wait_until(self.is_whole, 120, "a master has both replicas")


SYSTEMS = {SURVIVOR: QuorateWithSurvivor, "Quorate, nodes as sentinels": Quorate,
           "Redis with Sentinel": RedisWithSentinel}


def kill_leader(system, queue):
    leader = wait_until(system.leader, 60, "the nodes agree on a leader")
    system.kill(leader)
    other = next(node for node in system.nodes if node != leader)
    wait_until(lambda: system.leader_at(other) not in (None, leader), 60, "another node leads")
    system.start(leader)
    with queue.paused():
        system.wait_ready()


def cut_off_leader(system, queue):
    system.partition([wait_until(system.leader, 60, "the nodes agree on a leader")])
    with queue.paused(after_s=0.2):
        time.sleep(PARTITION_S)
    system.partition([])
    with queue.paused():
        system.wait_ready()


def drain(queue):
    """Waits until nothing is missing, or no job has run for longer than a stalled one waits."""
    count, since = -1, time.monotonic()
    while queue.missing() and time.monotonic() < since + 70:
        if len(queue.done()) != count:
            count, since = len(queue.done()), time.monotonic()
        time.sleep(0.2)


def measure(system_name, queue_name, jobs, kills, shards):
    faults = [kill_leader] * kills + [cut_off_leader]
    with SYSTEMS[system_name](["--shards", shards] if shards else [DEFAULT_SHARDS]) as system, \
            job_queues.JobQueue(queue_name, system.client_addresses()) as queue:
        queue.add(jobs)
        during_load = 0
        for step, fault in enumerate(faults, 1):
            wait_until(lambda: queue.producer.out_path.read_bytes().count(b"\n") >=
                       step * jobs // (len(faults) + 2) or
                       not queue.producer.is_running(), 300, "the producer goes on")
            during_load += queue.producer.is_running()
            fault(system, queue)
        queue.producer.wait(600)
        drain(queue)
        done, acknowledged = queue.done(), len(queue.acknowledged())
        print(f"| {queue_name} | {system_name} | {during_load} | {acknowledged:,} | "
              f"{len(queue.missing()):,} | {len(done) - len(set(done)):,} |", flush=True)
        return system_name != SURVIVOR or not queue.missing()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--jobs", type=int, default=20000)
    parser.add_argument("--kills", type=int, default=10)
    parser.add_argument("--shards", type=int)
    parser.add_argument("--queue", default="", help="part of a name")
    parser.add_argument("--system", default="", help="part of a name")
    arguments = parser.parse_args()
    node_packages.install()
    hardware = machine()
    chaos.enter_own_network("the failover benchmark")
    print(f"{hardware}\n\n| queue | store | faults under load | acknowledged | lost | ran twice |\n"
          "|---|---|---|---|---|---|")
    results = [measure(system, queue, arguments.jobs, arguments.kills, arguments.shards)
               for queue in job_queues.NAMES if arguments.queue in queue
               for system in SYSTEMS if arguments.system in system]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
