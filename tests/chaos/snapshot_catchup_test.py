#!/usr/bin/python3
"""A node that was away for longer than the log is kept comes back by a snapshot."""
# time limit: 300 s
import random
import signal
import time

from chaos import Cluster, Resp, case, encode, equal, expect, main, note, rounds, wait_until
from helpers.refills import has_installed, wait_log_is_cut, wait_snapshots_end

KEEP_BYTES = 65536
KEYS = 4000
VALUE_SIZE = 6000
BATCH = 100
MARK = f"key{KEYS - 1}"  # Written last.
CATCH_UP_LIMIT_S = 60
SPARE_ROUNDS = 20  # While every installation was over before the kill.


def pipeline(port, commands):
    """Sends all and reads all, in batches."""
    replies = []
    with Resp(port, 30) as connection:
        for start in range(0, len(commands), BATCH):
            batch = commands[start:start + BATCH]
            connection.send(b"".join(encode(*words) for words in batch))
            replies += [connection.read() for _ in batch]
    return replies


def write_all(cluster, port, generation):
    values = {f"key{n}": f"{generation}.{n}.".ljust(VALUE_SIZE, "x") for n in range(KEYS)}
    replies = pipeline(port, [("SET", key, value) for key, value in values.items()])
    equal([reply for reply in replies if reply != "OK"], [], "writes")
    replies = pipeline(port, [("RPUSH", f"list{n % 50}", f"{generation}.{n}") for n in range(500)])
    expect(all(isinstance(reply, int) for reply in replies), "pushes")
    return values


def contents(cluster, node):
    """Everything the node itself holds."""
    port = cluster.resp(node)
    keys = [f"key{n}" for n in range(KEYS)]
    lists = [f"list{n}" for n in range(50)]
    values = pipeline(port, [("GET", key, "LEVEL", "local") for key in keys])
    values += pipeline(port, [("LRANGE", key, "0", "-1", "LEVEL", "local") for key in lists])
    return dict(zip(keys + lists, values))


def wait_same(cluster, node, other):
    wanted = cluster.local_value(other, "GET", MARK)
    expect(isinstance(wanted, bytes), f"node {other} answers {wanted}")
    # A node in the middle of an installation answers TRYAGAIN, which is not the same either.
    wait_until(lambda: cluster.local_value(node, "GET", MARK) == wanted, CATCH_UP_LIMIT_S,
               f"node {node} has caught up")
    wait_until(lambda: contents(cluster, node) == contents(cluster, other), CATCH_UP_LIMIT_S,
               f"node {node} holds what node {other} holds")


def is_installing(cluster, node):
    """By the file that is being installed: a replica that is behind forwards local reads."""
    return (cluster.data_directory(node) / "snapshots" / "ingest").exists()


def kill_while_installing(cluster, victim, delay_max_s):
    """Starts the node and kills it up to `delay_max_s` into its installation, or into the repeat of
    an interrupted one. False when it was done before it could be hit."""
    is_repeat = is_installing(cluster, victim)
    process = cluster.start(victim)

    def has_begun():
        if is_repeat:  # Without the file, the repeat is over or was not needed.
            return "snapshot_recovering" in process.stderr() or not is_installing(cluster, victim)
        return is_installing(cluster, victim) or has_installed(process)

    def watch():
        """Polls faster than wait_until, because an installation takes only milliseconds."""
        for _ in range(500):
            if has_begun():
                return True
            time.sleep(0.0001)
        return False
    try:
        wait_until(watch, CATCH_UP_LIMIT_S, f"node {victim} installs a snapshot")
    except AssertionError:
        note(process.stderr()[-4000:])
        raise
    time.sleep(random.uniform(0, delay_max_s))
    process.stop(signal.SIGKILL)
    return is_installing(cluster, victim) and not has_installed(process)


@case("a node that missed more than the log keeps catches up by snapshot, even if killed meanwhile")
def catch_up():
    # One shard: its snapshot takes long enough to be hit.
    options = ["--shards", 1, "--log-keep-bytes", KEEP_BYTES, "--wal-segment-size", "1M"]
    with Cluster(3, options) as cluster:
        cluster.start_all()
        hits = 0
        for generation in range(rounds(2, 8) + SPARE_ROUNDS):
            if generation >= rounds(2, 8) and hits > 0:
                break
            lead = cluster.leader()
            victim = lead % 3 + 1
            wait_snapshots_end(cluster)
            cluster.processes[victim].stop(signal.SIGKILL)
            values = write_all(cluster, cluster.resp(lead), generation)
            wait_log_is_cut(cluster, victim, KEYS * VALUE_SIZE)
            # A delay can outlast the whole installation, so the first hit has none.
            while kill_while_installing(cluster, victim, 0.005 if hits else 0):
                hits += 1
                if hits % 3 == 0:
                    break
            began = time.monotonic()
            cluster.start(victim)
            cluster.wait_ready([victim])
            wait_same(cluster, victim, lead)
            note(f"round {generation}: caught up {time.monotonic() - began:.1f} s after the last "
                 f"start")
            key = random.choice(list(values))
            equal(cluster.local_value(victim, "GET", key), values[key].encode(), key)
        for node in cluster.all_nodes():
            equal(contents(cluster, node), contents(cluster, lead), f"contents of node {node}")
        note(f"killed {hits} times in the middle of an installation")
        expect(hits > 0, "never hit an installation")


main()
