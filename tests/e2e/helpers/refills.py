"""Steps of the tests in which a node misses writes, and is refilled by a snapshot."""
import concurrent.futures
import random
import signal
import time

from harness import Resp, encode, equal, resp, wait_until

OPTIONS = ["--shards", 1, "--log-keep-bytes", "256K", "--wal-segment-size", "1M"]
VALUE_SIZE = 20000
MEGABYTE = 10 ** 6
MISSED_MEGABYTES = 12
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


def wait_snapshots_end(cluster):
    """Waits until each sender knows that its snapshots have ended, which may be later than the
    receiver. If the receiver stopped before that, the others would keep their logs for it."""
    def has_open_stream(process):
        log = process.stderr()
        open_count = log.count("event=snapshot_send ") - log.count("event=snapshot_sent ")
        return process.is_running() and open_count > 0
    wait_until(lambda: not any(map(has_open_stream, cluster.processes.values())), LIMIT_S,
               "no snapshot is being sent")


def wait_log_is_cut(cluster, absent, missed_size):
    """Waits until node `absent` needs a snapshot: every other node's log is smaller than the
    `missed_size` bytes that it lacks. It must not have stopped during a catch-up. Even so, the
    others keep its entries for an election timeout, and then drop them gradually."""
    others = [node for node in cluster.all_nodes() if node != absent]

    def log_size(node):
        return sum(path.stat().st_size for path in (cluster.data_directory(node) / "wal").iterdir())

    def is_cut():
        resp(cluster.resp(others[0]), "DEL", "no such key")  # Segments are removed after a write.
        return max(map(log_size, others)) < missed_size
    wait_until(is_cut, LIMIT_S, "the logs are cut")


def miss_writes(cluster, node, start):
    """Stops the node, writes more than the log keeps, and starts it again. Returns its new process
    and the values."""
    wait_snapshots_end(cluster)
    cluster.processes[node].stop()
    values = fill(cluster.resp(node % cluster.nodes + 1), MISSED_MEGABYTES)
    wait_log_is_cut(cluster, node, MISSED_MEGABYTES * MEGABYTE)
    return start(node), values


def refill(cluster, node, start):
    """Has the node miss writes and receive a snapshot. Returns the values."""
    process, values = miss_writes(cluster, node, start)
    wait_installed(process)
    return values


def interrupt_refill(cluster, start, path):
    """Kills node 3 when a snapshot has created `path`. That exists only for a moment, so the kill
    may come after the installation. Returns the values that the node has missed."""
    process, values = miss_writes(cluster, 3, start)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        installed = pool.submit(wait_until,
                                lambda: not process.is_running() or has_installed(process),
                                LIMIT_S, "node 3 installs a snapshot")
        while not (path.exists() or installed.done()):
            time.sleep(0.001)
        equal(process.stop(signal.SIGKILL), -signal.SIGKILL, "the exit status of node 3")
        installed.result()
    return values
