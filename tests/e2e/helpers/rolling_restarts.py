"""Rolling restarts under writes that are cheap to replicate and expensive to apply."""
import contextlib
import threading
import time
from dataclasses import dataclass, field

from harness import QUORATE, Error, Resp, equal, run, wait_until
from helpers.settling import wait_settled

LIMIT_S = 120
UNION = ("ZUNIONSTORE", "{z}week", 2, "{z}day0", "{z}day1")


@dataclass
class Restart:
    """What the clients of the other nodes saw of one restart."""
    node: int
    waits: list = field(default_factory=list)  # Of each INCR: when it ended, and its seconds.
    errors: list = field(default_factory=list)
    unions: int = 0
    missed: int = 0  # Unions while the node was down.
    started_at: float = 0
    catch_up_s: float = 0  # From the start until another node may stop.

    def longest_wait(self, after_start):
        return max((took for at, took in self.waits if (at >= self.started_at) == after_start),
                   default=0)


def prepare(cluster, members):
    wait_settled(cluster, balanced=True)
    with Resp(cluster.resp(1), LIMIT_S) as client:
        for day in range(2):
            client.ok("ZADD", f"{{z}}day{day}",
                      *(word for n in range(members // 2) for word in (n, f"player{day}-{n}")))


@contextlib.contextmanager
def load(cluster, nodes, seen):
    """One client keeps the shard busy half of the time, and one for each node counts visits."""
    is_over = threading.Event()

    def repeat(node, words):
        try:
            with Resp(cluster.resp(node), LIMIT_S) as client:
                while not is_over.is_set():
                    began = time.monotonic()
                    reply = client.command(*words)
                    took = time.monotonic() - began
                    if isinstance(reply, Error):
                        seen.errors.append(f"node {node}: {reply}")
                    elif words is UNION:
                        seen.unions += 1
                    else:
                        seen.waits.append((began + took, took))
                    is_over.wait(took if words is UNION else 0.01)
        except Exception as error:  # A thread's failure would otherwise go unnoticed.
            seen.errors.append(f"node {node}: {error!r}")

    jobs = [(nodes[0], UNION)] + [(node, ("INCR", "{z}visits")) for node in nodes]
    threads = [threading.Thread(target=repeat, args=job) for job in jobs]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        is_over.set()
        for thread in threads:
            thread.join()


def await_may_stop(cluster, node):
    code, out, err = run([QUORATE, "member", "may-stop", node, "--wait-s", LIMIT_S,
                          "--http", f"127.0.0.1:{cluster.http(node)}"], LIMIT_S + 10)
    equal(code, 0, out + err)


def restart(cluster, node, away_s):
    """Restarts a node as the manual says, and returns once it has its leaderships again."""
    seen = Restart(node)
    others = [other for other in cluster.all_nodes() if other != node]
    with load(cluster, others, seen):
        wait_until(lambda: seen.unions or seen.errors, LIMIT_S, "the load runs")
        await_may_stop(cluster, node)
        cluster.processes[node].stop()
        before = seen.unions
        time.sleep(away_s)
        seen.missed, seen.started_at = seen.unions - before, time.monotonic()
        cluster.start(node)
        await_may_stop(cluster, others[0])
        seen.catch_up_s = time.monotonic() - seen.started_at
        wait_settled(cluster, may_fail=1, balanced=True)
        served = len(seen.waits)
        wait_until(lambda: len(seen.waits) > served + 4 or seen.errors, LIMIT_S, "they serve")
    return seen
