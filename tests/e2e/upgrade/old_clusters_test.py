#!/usr/bin/env python3
# takes: 50 s
# time limit: 900 s
"""Clusters that earlier releases left in the middle of their work open whole, on other ports.

tests/fixtures/make_clusters.py made them, and noted what their clients had been told.
"""
import re

import e2e_path  # noqa: F401
from harness import Error, Resp, Serve, encode, equal, expect, http_get, main, wait_until
from helpers import old_clusters
from helpers.old_clusters import LIMIT_S, summary, wait_for
from helpers.settling import is_settled


def metric(cluster, node, name):
    page = http_get(cluster.http(node), "/metrics")[2].decode()
    return int(re.search(rf"\n{name} (\d+)", page)[1])


def wait_at_rest(cluster):
    """Reshards and conversions have ended, and hints are delivered."""
    nodes = cluster.all_nodes()
    wait_for(lambda: is_settled([*map(cluster.http, nodes)]), "the cluster settles")
    for name in ("quorate_hints", "quorate_converting_shards"):
        wait_for(lambda: not any(metric(cluster, node, name) for node in nodes), f"{name} is 0")


def ask(port, database, commands):
    """Repeats all commands while one fails, as it may during an election."""
    def attempt():
        with Resp(port, LIMIT_S) as client:
            client.send(b"".join(encode(*words) for words in [("SELECT", database), *commands]))
            replies = [client.read() for _ in range(len(commands) + 1)]
        for reply in replies:
            if isinstance(reply, Error):
                raise ValueError(reply)
        return replies
    return summary(wait_until(attempt, LIMIT_S, "all commands are answered")[1:])


def read_all(port, facts):
    """Checks every noted read, that there is no other key, and the balances. Returns the replies,
    which tell what became of the writes in doubt."""
    found = {}
    for database in sorted({database for database, _, _ in facts["reads"]}):
        reads = {tuple(words): right for number, words, right in facts["reads"]
                 if number == database}
        *replies, keys = ask(port, database, [*reads, ("KEYS", "*")])
        equal([(words, reply, right) for (words, right), reply in zip(reads.items(), replies)
               if reply not in right][:5], [], f"wrong replies in database {database}")
        present = {words[1] for words, reply in zip(reads, replies) if reply}
        equal(set(keys) ^ present, set(facts["balances"] if database == 0 else ()), "other keys")
        found.update({(database, *words): reply for words, reply in zip(reads, replies)})
    balances = dict(facts["balances"])
    for source, target, amount, counter in facts["transfers"]:
        moved = amount * int(found[0, "GET", counter] or 0)
        balances[source] -= moved
        balances[target] += moved
    equal(ask(port, 0, [("GET", account) for account in balances]),
          [str(balance) for balance in balances.values()], "the balances")
    return found


def expect_no_lock(port, facts):
    accounts = facts["balances"]
    replies = ask(port, 0, [("MULTI",), *(("INCRBY", one, 0) for one in accounts), ("EXEC",)])
    equal(sum(replies[-1]), sum(accounts.values()), "the sum of the balances")


def wait_for_checksums(cluster):
    def total(name):
        return sum(metric(cluster, node, name) for node in cluster.all_nodes())
    before = total("quorate_checksums_total")
    ask(cluster.resp(1), 0, [("SET", "compared", 1), ("DEL", "compared")])
    wait_for(lambda: total("quorate_checksums_total") > before
             and total("quorate_checksums_pending") == 0, "checksums are compared")
    old_clusters.expect_no_divergence(cluster.processes.values())


def opens_whole(release, name):
    with Serve(3, old_clusters.OPTIONS + old_clusters.HINTS * (name == "hints")) as cluster:
        facts = old_clusters.unpack(release, name, cluster.directory)
        old_clusters.upgrade(cluster)
        wait_at_rest(cluster)
        found = read_all(cluster.resp(1), facts)
        expect_no_lock(cluster.resp(2), facts)
        wait_for_checksums(cluster)

        for process in cluster.processes.values():
            process.kill()
        cluster.start_all()
        wait_at_rest(cluster)
        for node in (2, 3):
            again = read_all(cluster.resp(node), facts)
            equal([read for read in found if again[read] != found[read]], [], "changed replies")
        shards = old_clusters.cluster_map(cluster, 1)["shards"]
        resharded = {"reshard": "default", "leaderless-reshard": "carts"}.get(name)
        expect(not resharded or [one["keyspace"] for one in shards].count(resharded) == 3, shards)
        for node in cluster.all_nodes():
            equal(list(cluster.data_directory(node).glob("snapshots/*")), [], "staged files")
        old_clusters.expect_same_rows(cluster, cluster.all_nodes(), wait_at_rest)


old_clusters.add_cases({
    "locks": "transfers across shards end whole, and no lock remains",
    "reshard": "a reshard that has moved some keys finishes",
    "leaderless-reshard": "a reshard whose new shards have some keys finishes",
    "hints": "a leaderless replica gets the writes that it missed",
    "snapshot-incoming": "a follower with the start of a snapshot catches up",
    "snapshot-install": "a follower with a staged snapshot catches up",
    "snapshot-progress": "a follower with some parts of a snapshot catches up",
    "snapshot-ingest": "a follower with all parts of a snapshot catches up",
    "transfer": "a leaderless replica with a part of a state transfer catches up"}, opens_whole)

if __name__ == "__main__":
    main()
