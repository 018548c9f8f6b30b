#!/usr/bin/python3
# takes: 20 s
"""`quorate recover` of a cluster that has stopped while a leaderless reshard was sealed."""
import json
import shutil
import signal
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, Skip, case, contains, equal, expect, http_get, main, run,
                     wait_until)

KEY_COUNT = 200
LIMIT_S = 30


def quorate(cluster, node, *words):
    code, out, err = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(node)}"])
    equal(code, 0, out + err)


def carts(cluster, node, limit_s=LIMIT_S):
    client = Resp(cluster.resp(node), limit_s)
    wait_until(lambda: client.command("SELECT", 1) == "OK", LIMIT_S, "the keyspace is known")
    return client


def shards_of_carts(cluster, node):
    shards = json.loads(http_get(cluster.http(node), "/v1/cluster")[2])["shards"]
    return [shard for shard in shards if shard["keyspace"] == "carts"]


def await_pause_of_writes(cluster, node):
    deadline = time.monotonic() + LIMIT_S
    try:
        with carts(cluster, node, 0.5) as client:
            while time.monotonic() < deadline:
                client.command("SET", "probe", 1)
                time.sleep(0.05)
    except OSError:
        pass


def stop_while_sealed(cluster):
    """Returns a node that has the old shard. Of two others, one holds the seal back until the
    other has caught up, and that one then holds back the end of the reshard."""
    quorate(cluster, 1, "keyspace", "create", "carts", "--engine", "leaderless", "--rf", 2,
            "--shards", 1, "--number", 1)
    numbers = shards_of_carts(cluster, 1)[0]["replicas"]
    holders = [node for node in cluster.all_nodes() if cluster.status(node)["self"] in numbers]
    first, second = (cluster.processes[node] for node in cluster.all_nodes() if node not in holders)
    with carts(cluster, holders[0]) as client:
        client.ok("CLIENT", "LEVEL", "all")
        for number in range(KEY_COUNT):
            client.ok("SET", number, "value")
    first.send_signal(signal.SIGSTOP)
    time.sleep(1.5)  # For elections.
    quorate(cluster, holders[0], "keyspace", "alter", "carts", "--shards", 4)
    time.sleep(4)
    second.send_signal(signal.SIGSTOP)
    first.send_signal(signal.SIGCONT)
    await_pause_of_writes(cluster, holders[0])
    for process in cluster.processes.values():
        process.kill()
    return holders[0]


@case("the operator must choose between the old and the new shards, and gets those", long_only=True)
def choice():
    with Serve(4, ["--shards", 1]) as cluster:
        cluster.start_all()
        node = stop_while_sealed(cluster)
        _, plan, notes = cluster.run_recover("plan", node, "-o", "json")
        if "at the end of a reshard" not in notes:
            raise Skip("the machine was too slow to stop the nodes during the seal")
        path = cluster.directory / "undecided.json"
        path.write_text(plan)
        code, _, errors = cluster.run_recover("apply", node, path)
        contains(errors, "was made without --reshard")
        equal(code, 1)

        copy = shutil.copytree(cluster.data_directory(node), cluster.directory / "copy")
        for word, shard_count in ("finish", 4), ("cancel", 1):
            shutil.rmtree(cluster.data_directory(node))
            shutil.copytree(copy, cluster.data_directory(node))
            code, plan, notes = cluster.run_recover("plan", node, "-o", "json", "--reshard", word)
            equal(code, 0, notes)
            path.write_text(plan)
            code, _, errors = cluster.run_recover("apply", node, path)
            equal(code, 0, errors)
            cluster.start(node)
            cluster.wait_ready([node])
            equal(len(shards_of_carts(cluster, node)), shard_count)
            with carts(cluster, node) as client:
                found = sum(client.ok("EXISTS", number) for number in range(KEY_COUNT))
            # The node has the old shard, but only some of the new ones.
            expect(found == KEY_COUNT if word == "cancel" else 0 < found < KEY_COUNT, (word, found))
            cluster.processes[node].stop()


main()
