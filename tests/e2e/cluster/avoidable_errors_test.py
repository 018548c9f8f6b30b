#!/usr/bin/python3
# takes: 45 s
# time limit: 900 s
"""A client gets no error that the cluster could have avoided, and no silence that hides a fault."""
import contextlib
import signal
import threading
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Error, Resp, Serve, case, contains, encode, equal, expect,
                     http_get, main, note, resp, run, wait_until)
from helpers.peer_proxy import Proxy

LIMIT_S = 60
PATIENT = ["--request-timeout-ms", 600000]


class Proxied(Serve):
    """Every peer port is behind a proxy."""

    def __init__(self, nodes, options):
        super().__init__(nodes, ["--shards", 1, "--prefer-leader-ms", 0, *options])
        self.proxies = {node: Proxy(self.peer(node) + 2, self.peer(node))
                        for node in self.all_nodes()}

    def __exit__(self, *reasons):
        for proxy in self.proxies.values():
            proxy.close()
        super().__exit__(*reasons)

    def cluster(self):
        return ",".join(f"127.0.0.1:{self.peer(node) + 2}" for node in self.all_nodes())

    def command(self, node, **changes):
        return super().command(node, advertise=f"127.0.0.1:{self.peer(node) + 2}", **changes)

    def start_led_by_1(self):
        """The others would wait ten minutes for an election, and as long before they ask about a
        forward."""
        self.start(1)
        for node in self.all_nodes()[1:]:
            self.start(node, election_min_ms=599000, election_max_ms=600000)
        self.wait_ready()

    def cut(self, one, other):
        self.proxies[one].cut.add(other)
        self.proxies[other].cut.add(one)


def quorate(cluster, *words):
    code, _, errors = run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(1)}"], 120)
    equal(code, 0, errors)


def sent(cluster, node, *words):
    client = Resp(cluster.resp(node), LIMIT_S)
    client.send(encode(*words))
    return client


def wait_blocked(cluster, node):
    wait_until(lambda: b"blocked_clients:1" in resp(cluster.resp(node), "INFO", "clients"), LIMIT_S,
               "the command blocks")


@case("answers that the leader's connection lost are noticed when it is replaced")
def reset_connection():
    with Proxied(3, PATIENT) as cluster:
        cluster.start_led_by_1()
        equal(resp(cluster.resp(2), "SET", "read", "value"), "OK")
        cluster.proxies[2].stick(1, returns=True)
        request_id = f"{int(time.time() * 1000)}-once"
        clients = [sent(cluster, 2, "GET", "read"),
                   sent(cluster, 2, "Q.WITH", "REQID", request_id, "INCR", "with id"),
                   sent(cluster, 2, "INCR", "plain")]
        wait_until(lambda: resp(cluster.resp(1), "MGET", "with id", "plain") == [b"1", b"1"],
                   LIMIT_S, "the leader has applied both writes")
        cluster.proxies[2].reset_stuck()
        equal([client.read() for client in clients], [b"value", 1, 1])
        equal(resp(cluster.resp(2), "MGET", "with id", "plain"), [b"1", b"1"])


@case("connections that stay open and carry nothing are dialled again")
def stuck_connections():
    with Proxied(3, []) as cluster:
        cluster.start_all()
        cluster.proxies[3].stick()
        cluster.processes[3].stop(signal.SIGKILL)
        cluster.start(3)
        cluster.wait_ready()


@case("a node that cannot reach the leader forwards through one that can")
def relayed():
    for nodes in (3, 4):
        with Proxied(nodes, ["--replication", 3, "--request-timeout-ms", 30000]) as cluster:
            cluster.start_all()
            leader = cluster.leader()
            node = nodes if leader != nodes else 1
            with Resp(cluster.resp(node), LIMIT_S) as client, \
                    Resp(cluster.resp(node), LIMIT_S) as listener:
                listener.ok("CONFIG", "SET", "notify-keyspace-events", "KA")
                listener.ok("SUBSCRIBE", "__keyspace@0__:price:a")
                equal(client.command("INCR", "n"), 1)
                cluster.cut(node, leader)
                client.send((encode("INCR", "n") + encode("GET", "n")) * 20)
                equal([int(client.read()) for _ in range(40)], sorted([*range(2, 22)] * 2))
                client.send(encode("BLPOP", "queue", 0))
                wait_blocked(cluster, node)
                equal(resp(cluster.resp(leader), "RPUSH", "queue", "job"), 1)
                equal(client.read(), [b"queue", b"job"])
                position = client.ok("Q.WATCH", "price:")[0]
                client.send(encode("Q.WATCH", "price:", "FROM", position, "WAIT", 300000))
                equal(resp(cluster.resp(leader), "SET", "price:a", 1), "OK")
                equal(len(client.read()[1]), 1)
                equal(listener.read()[1:], [b"__keyspace@0__:price:a", b"set"])


@case("a blocked command outlasts a script that holds the leader up for longer than its timeout")
def busy_leader():
    options = ["--shards", 1, "--script-time-ms", 3000, "--request-timeout-ms", 1500,
               "--prefer-leader-ms", 0]
    with Serve(3, options) as cluster:
        cluster.start_all()
        leader = cluster.leader()
        node = leader % 3 + 1
        with sent(cluster, node, "BLPOP", "queue", 0) as worker:
            wait_blocked(cluster, node)
            with sent(cluster, leader, "EVAL", "while true do end", 1, "k") as client:
                expect(isinstance(client.read(), Error))
                wait_until(lambda: client.command("RPUSH", "queue", "job") == 1, LIMIT_S, "a push")
            equal(worker.read(), [b"queue", b"job"])


@case("on a node that is cut off, feeds, long polls and blocked commands end with an error")
def cut_off():
    with Proxied(3, ["--request-timeout-ms", 2000]) as cluster:
        cluster.start_all()
        position = resp(cluster.resp(3), "Q.WATCH", "price:")[0]
        waiting = [sent(cluster, 3, "BLPOP", "queue", 0)]
        wait_blocked(cluster, 3)
        waiting += [sent(cluster, 3, "XREAD", "BLOCK", 0, "STREAMS", "stream", 0),
                    sent(cluster, 3, "Q.WATCH", "price:", "FROM", position, "WAIT", 300000)]
        for node in (1, 2):
            cluster.cut(3, node)
        for client in waiting:
            contains(str(client.read()), "CLUSTERDOWN")
        with sent(cluster, 3, "Q.WATCH", "price:", "FROM", position) as client:
            path = f"/v1/cluster/keyspaces/default/changes?from={position.decode()}&wait=100"
            equal(http_get(cluster.http(3), path, limit_s=LIMIT_S)[0], 503)
            contains(str(client.read()), "CLUSTERDOWN")


@case("a leaderless feed ends with an error only where a read at its keyspace's level would")
def leaderless_feed():
    with Serve(3, ["--shards", 1]) as cluster:
        cluster.start_all()
        clients = {}
        for number, level in enumerate(("quorum", "causal"), 1):
            quorate(cluster, "keyspace", "create", level, "--engine", "leaderless", "--rf", 3,
                    "--shards", 1, "--level", level, "--number", number)
            client = Resp(cluster.resp(1), LIMIT_S)
            client.ok("SELECT", number)
            client.ok("SET", "k", "v")
            clients[level] = (client, client.ok("Q.WATCH", "price:")[0])
        for node in (2, 3):
            cluster.processes[node].send_signal(signal.SIGSTOP)
        client, position = clients["quorum"]
        contains(str(client.command("Q.WATCH", "price:", "FROM", position, "WAIT", 300000)),
                 "NOREPLICAS")
        client, position = clients["causal"]
        equal(client.command("Q.WATCH", "price:", "FROM", position, "WAIT", 100)[1:], [[], 0])


@case("a blocked XREAD gets the entries that the writer's pipeline deletes at once")
def deleted_entry():
    with Serve(3, ["--shards", 1]) as cluster:
        cluster.start_all()
        for node in cluster.all_nodes():
            reader = sent(cluster, node, "XREAD", "COUNT", 1, "BLOCK", 0, "STREAMS", "s", 0)
            with reader, Resp(cluster.resp(1)) as writer:
                wait_blocked(cluster, node)
                writer.send(encode("MULTI") + encode("XADD", "s", "1-1", "done", 1)
                            + encode("XADD", "s", "2-1", "done", 2) + encode("EXEC")
                            + encode("DEL", "s"))
                equal(reader.read(), [[b"s", [[b"1-1", [b"done", b"1"]]]]])
                equal([writer.read() for _ in range(5)][-1], 1)
                # It does not see what its own connection has added and deleted before.
                reader.send(encode("XADD", "s", "1-1", "done", 1) + encode("DEL", "s")
                            + encode("XREAD", "BLOCK", 50, "STREAMS", "s", 0))
                equal([reader.read() for _ in range(3)], [b"1-1", 1, None])


class Counter(threading.Thread):
    """Pipelines INCR on keys of its own, and keeps every reply that is not the next number."""

    def __init__(self, cluster, node, database):
        super().__init__(daemon=True)
        self.client = Resp(cluster.resp(node), LIMIT_S)
        self.client.ok("SELECT", database)
        self.keys = [f"{node}:{i}" for i in range(8)]
        self.rounds = 0
        self.faults = []
        self.is_stopped = False

    def run(self):
        while not self.is_stopped and not self.faults:
            try:
                self.client.send(b"".join(encode("INCR", key) for key in self.keys))
                self.rounds += 1
                self.faults += [reply for reply in (self.client.read() for _ in self.keys)
                                if isinstance(reply, Error) or reply != self.rounds]
            except (OSError, EOFError) as error:
                self.faults.append(error)


@contextlib.contextmanager
def counting(cluster, nodes, databases=(0,)):
    counters = [Counter(cluster, node, database) for node in nodes for database in databases]
    for counter in counters:
        counter.start()
    yield
    for counter in counters:
        counter.is_stopped = True
        counter.join(LIMIT_S)
        equal(counter.faults, [], f"after {counter.rounds} rounds")
        expect(counter.rounds > 0)
    note(f"{8 * sum(counter.rounds for counter in counters)} writes")


@case("reshards up and down under pipelined load give no error")
def reshards():
    for nodes in (3, 5) if LONG else (5,):
        with Serve(nodes, ["--shards", 1, "--replication", 3, *PATIENT]) as cluster:
            cluster.start_all()
            with counting(cluster, cluster.all_nodes()):
                for _ in range(25 if LONG else 2):
                    for shards in (8, 1):
                        quorate(cluster, "reshard", "default", "--force", "--shards", shards)


@case("a drain, its end, and orderly restarts under pipelined load give no error")
def maintenance():
    with Serve(4, ["--shards", 4, "--replication", 3, *PATIENT]) as cluster:
        cluster.start_all()
        with counting(cluster, (1, 2)):
            for _ in range(5 if LONG else 1):
                quorate(cluster, "member", "drain", 2)
                quorate(cluster, "member", "drain", 2, "--undo")
                for node in (3, 4):
                    equal(cluster.processes[node].stop(), 0)
                    cluster.start(node)
                    cluster.wait_ready([node])


@case("orderly restarts of a leaderless shard's coordinators give no error")
def leaderless_restarts():
    with Serve(4, ["--shards", 1, "--replication", 3, *PATIENT]) as cluster:
        cluster.start_all()
        quorate(cluster, "keyspace", "create", "carts", "--engine", "leaderless", "--rf", 3,
                "--shards", 8, "--level", "quorum", "--number", 1)
        with counting(cluster, (1, 2), (1,)):
            for node in (3, 4) * (10 if LONG else 2):
                equal(cluster.processes[node].stop(), 0)
                cluster.start(node)
                cluster.wait_ready([node])


@case("messages keep their connection's order while its node does not reach the subscriber's",
      long_only=True)
def delayed_messages():
    def logged(client, text):
        client.ok("EVAL", "redis.call('PUBLISH', 'ch', ARGV[1])", 0, text)

    with Proxied(3, PATIENT) as cluster:
        cluster.start_led_by_1()
        with Resp(cluster.resp(1), 30) as other, Resp(cluster.resp(2), 30) as writer, \
                Resp(cluster.resp(3), 30) as subscriber:
            subscriber.ok("SUBSCRIBE", "ch")
            for has_other_writer in False, True:
                cluster.cut(2, 3)
                writer.ok("PUBLISH", "ch", "first")
                logged(writer, "second")
                if has_other_writer:
                    logged(other, "third")
                    equal([subscriber.read()[2] for _ in range(2)], [b"second", b"third"])
                for proxy in cluster.proxies.values():
                    proxy.cut.clear()
                if not has_other_writer:
                    equal([subscriber.read()[2] for _ in range(2)], [b"first", b"second"])
            equal(subscriber.file.read(), b"", "it is closed without an error")


def start_standalone(cluster):
    for node in cluster.all_nodes():
        cluster.start(node, listener="name=one,mode=standalone,"
                                     f"listen=127.0.0.1:{cluster.standalone(node)}")
    cluster.wait_ready()


@case("a subscriber is dropped if its node has missed a message of a node that dies")
def missed_message():
    with Proxied(3, PATIENT) as cluster:
        cluster.start_led_by_1()
        with Resp(cluster.resp(1), LIMIT_S) as reached, Resp(cluster.resp(3), LIMIT_S) as cut_off:
            for subscriber in reached, cut_off:
                subscriber.ok("SSUBSCRIBE", "ch")
            cluster.cut(2, 3)
            equal(resp(cluster.resp(2), "SPUBLISH", "ch", "first"), 1)
            cluster.processes[2].kill()
            equal(cut_off.file.read(), b"", "it is closed without an error")
            equal(resp(cluster.resp(3), "SPUBLISH", "ch", "second"), 1)
            equal([reached.read()[2] for _ in range(2)], [b"first", b"second"])


@case("on the stand-alone port of a node that is cut off, a pop in doubt waits, and PUBLISH fails")
def stalled_followers():
    with Serve(3, ["--shards", 1, "--request-timeout-ms", 2000]) as cluster:
        start_standalone(cluster)
        leader = cluster.leader()
        followers = [cluster.processes[node] for node in cluster.all_nodes() if node != leader]
        with Resp(cluster.standalone(leader), LIMIT_S) as worker:
            worker.ok("RPUSH", "jobs", "first")
            for process in followers:
                process.send_signal(signal.SIGSTOP)
            try:
                worker.send(encode("BRPOP", "jobs", 0))
                wait_until(lambda: resp(cluster.standalone(leader), "ROLE")[0] == b"slave", LIMIT_S,
                           "the node is cut off")
                published = resp(cluster.standalone(leader), "PUBLISH", "ch", 1)
                contains(str(published), "OUTCOMEUNKNOWN")
            finally:
                for process in followers:
                    process.send_signal(signal.SIGCONT)
            reply = worker.read()
        if isinstance(reply, Error):  # The leader had stepped down before the pop arrived.
            contains(str(reply), "CLUSTERDOWN")
        else:
            equal(reply, [b"jobs", b"first"])
        wait_until(lambda: resp(cluster.resp(leader), "LLEN", "jobs") == isinstance(reply, Error),
                   LIMIT_S, "the job is in one place")


@case("the writes right after the confirmation of a subscription send their notifications")
def first_notifications():
    with Serve(4, ["--shards", 8, "--replication", 1]) as cluster:
        cluster.start_all()
        with Resp(cluster.resp(1), LIMIT_S) as writer:
            keys = [f"key{number}" for number in range(20)]
            writes = b"".join(encode("SET", key, 1) for key in keys)
            wait_until(lambda: writer.command("DEL", *keys) == 0, LIMIT_S, "all shards serve")
            for number in range(12):
                with Resp(cluster.resp(number % 4 + 1), 20) as subscriber:
                    subscriber.ok("SUBSCRIBE", "__keyevent@0__:set")
                    writer.send(writes)
                    equal([writer.read() for _ in keys], ["OK"] * len(keys))
                    equal({subscriber.read()[2].decode() for _ in keys}, set(keys))


if __name__ == "__main__":
    main()
