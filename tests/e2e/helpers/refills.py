"""Steps of the tests in which a node misses writes, and is refilled by a snapshot."""
import concurrent.futures
import random
import signal
import time

from harness import Resp, encode, resp, wait_until

OPTIONS = ["--shards", 1, "--log-keep-bytes", "256K", "--wal-segment-size", "1M"]
VALUE_SIZE = 20000
MEGABYTE = 10 ** 6
LIMIT_S = 90


def fill(port, megabytes):
    """Half of each value can be compressed away."""
    values = {f"key{n}": random.randbytes(VALUE_SIZE // 2).ljust(VALUE_SIZE)
              for n in range(int(megabytes * MEGABYTE) // VALUE_SIZE)}
    keys = list(values)
    with Resp(port, LIMIT_S) as client:
        for start in range(0, len(keys), 50):
            def write(some=keys[start:start + 50]):
                client.send(b"".join(encode("SET", key, values[key]) for key in some))
                return [client.read() for _ in some] == ["OK"] * len(some)
            wait_until(write, LIMIT_S, "a batch is written")
    return values


def expect_local(cluster, node, values):
    wait_until(lambda: cluster.is_ready(node), LIMIT_S, f"node {node} is ready")
    with Resp(cluster.resp(node)) as client:
        for key, value in values.items():
            wait_until(lambda: client.command("GET", key, "LEVEL", "local") == value, LIMIT_S, key)


def has_installed(process):
    return "snapshot_installed group=1" in process.stderr()


def wait_installed(process):
    wait_until(lambda: has_installed(process), LIMIT_S, "it installs")


def miss_writes(cluster, node, start):
    """Stops the node, writes, and starts it again. Returns its new process and the values."""
    cluster.processes[node].stop()
    values = fill(cluster.resp(node % cluster.nodes + 1), 12)
    time.sleep(0.5)  # The log is cut ten times a second.
    return start(node), values


def refill(cluster, node, start, has_snapshot=has_installed):
    """Has the node miss writes until it needs a snapshot, and returns the last values. The log is
    cut only after a flush, so a node may still catch up from it."""
    def attempt():
        process, values = miss_writes(cluster, node, start)
        key = next(reversed(values))
        wait_until(lambda: has_snapshot(process) or (
            cluster.is_ready(node)
            and resp(cluster.resp(node), "GET", key, "LEVEL", "local") == values[key]),
            LIMIT_S, f"node {node} catches up")
        return has_snapshot(process) and values
    return wait_until(attempt, LIMIT_S, f"node {node} needs a snapshot")


def interrupt_refill(cluster, start, path):
    """Kills node 3 when a snapshot has created `path`, which exists only for a moment. Returns the
    values that the node has missed, or None if the log still had them."""
    process, values = miss_writes(cluster, 3, start)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        caught_up = pool.submit(wait_until, lambda: not process.is_running() or cluster.is_ready(3),
                                LIMIT_S, "node 3 catches up")
        while not (path.exists() or caught_up.done()):
            time.sleep(0.001)
        got_snapshot = not caught_up.done() or has_installed(process)
        process.stop(signal.SIGKILL)
        caught_up.result()
    return values if got_snapshot else None
