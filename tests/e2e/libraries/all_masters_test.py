#!/usr/bin/python3
# takes: 30 s
# time limit: 600 s
"""A client that asks all masters of a listener with mode=redis-cluster sees each key once."""
import functools
import itertools
import json
import threading

import e2e_path  # noqa: F401
import harness
import node_packages
from harness import ROOT, case, contains, encode, equal, expect, main, need, run, wait_until
from helpers.application_cluster import ApplicationCluster

KEYS = sorted(b"key:%d" % number for number in range(200))
FILL = ["MSET", *itertools.chain(*((key, 1) for key in KEYS))]
LIBRARY = "#!lua name=twice\nredis.register_function('two', function() return 2 end)"
CURRENT_PYTHON = ROOT / "build" / "redis-py" / "bin" / "python"


class Cluster(ApplicationCluster):
    def __init__(self, *options, is_secure=False):
        super().__init__("redis-cluster", options, is_secure)

    def at(self, port, database=0):
        connection = self.connect(port)
        wait_until(lambda: connection.command("SELECT", database) == "OK", 30, "the keyspace")
        return connection

    def slots(self, node, database=0):
        with self.at(self.port(node), database) as connection:
            return [(row[0], row[1], row[2][1]) for row in connection.ok("CLUSTER", "SLOTS")]

    def masters(self, count=3, database=0, nodes=(1, 2, 3)):
        """New connections to the masters, once the nodes agree on so many."""
        def agreed():
            views = [self.slots(node, database) for node in nodes]
            ports = sorted({row[2] for row in views[0]})
            return views.count(views[0]) == len(views) and len(ports) == count and ports
        return [self.at(port, database) for port in wait_until(agreed, 60, f"{count} masters")]

    def fill(self, database=0):
        with self.at(self.resp(1), database) as connection:
            wait_until(lambda: connection.command(*FILL) == "OK", 60, "the keys are written")

    def wait_for_copies(self, database):
        """The copies of a leaderless shard answer by themselves, and may lag."""
        for node in self.all_nodes():
            with self.at(self.resp(node), database) as connection:
                wait_until(lambda: connection.command("DBSIZE") == len(KEYS), 60, "all copies")


@functools.cache
def shared():
    cluster = Cluster("--shards", 6).__enter__()
    cluster.fill()
    return cluster


def direct(connection, *words):
    return connection.ok(*words)


def transaction(connection, *commands):
    for words in [("MULTI",), *commands]:
        connection.ok(*words)
    return connection.ok("EXEC")


def in_multi(connection, *words):
    return transaction(connection, words)[0]


def in_script(connection, *words):
    return connection.ok("EVAL", "return redis.call(unpack(ARGV))", 0, *words)


def scan(connection, cursor=0, ask=direct):
    keys = []
    for _ in range(1000):
        cursor, page = ask(connection, "SCAN", cursor, "COUNT", 15)
        expect(int(cursor) < 2**53, "the cursor fits a JavaScript number")
        keys += page
        if cursor == b"0":
            return keys
    raise AssertionError("the scan does not end")


def expect_each_key_once(masters, ask=direct):
    shares = [sorted(ask(master, "KEYS", "*")) for master in masters]
    equal(sorted(sum(shares, [])), KEYS)
    equal(sum(ask(master, "DBSIZE") for master in masters), len(KEYS))
    for master, share in zip(masters, shares):
        equal(sorted(scan(master, ask=ask)), share)
        equal({ask(master, "RANDOMKEY") for _ in range(5)} - set(share), set())


def expect_libraries_see_each_key_once(cluster):
    node_packages.install()
    programs = [(need("node"), "js"), ("/usr/bin/python3", "py"), (need("ruby"), "rb")]
    programs += [(CURRENT_PYTHON, "py")] * CURRENT_PYTHON.exists()
    names = [key.decode() for key in KEYS]
    for program, suffix in programs:
        script = ROOT / f"tests/e2e/helpers/applications/all_masters.{suffix}"
        code, out, err = run([program, script,
                              json.dumps({"port": cluster.port(2), **cluster.login})],
                             limit_s=120, env=node_packages.ENVIRONMENT)
        equal(code, 0, out + err)
        for library, seen in json.loads(out.split("RESULT ")[1].splitlines()[0]).items():
            equal((seen["size"], sorted(seen["keys"]), sorted(seen["scanned"])),
                  (len(names), names, names), library)


@case("a default cluster has one master, whose replicas answer for the same keys")
def one_master():
    with Cluster(harness.DEFAULT_SHARDS) as cluster:
        cluster.fill()
        (master,) = cluster.masters(1)
        wait_until(lambda: master.ok("CLUSTER", "NODES").count(b" slave ") == 2, 30, "replicas")
        equal(master.ok("CLUSTER", "NODES").count(b"master"), 1)
        port = cluster.slots(1)[0][2]
        replica = cluster.at(master.ok("CLUSTER", "SLOTS")[0][3][1])
        equal(replica.ok("ROLE")[:4], [b"slave", b"127.0.0.1", port, b"connected"])
        for line in ("role:slave", "link_status:up", "redis_mode:cluster", "cluster_enabled:1"):
            contains(replica.ok("INFO"), line)
        wait_until(lambda: str(replica.command("GET", "foo")) == f"MOVED 12182 127.0.0.1:{port}",
                   30, "a redirect")
        replica.ok("READONLY")
        equal(replica.ok("GET", KEYS[0]), b"1")
        expect_each_key_once([replica])
        master.ok("FUNCTION", "LOAD", LIBRARY)
        contains(str(master.command("FUNCTION", "LOAD", LIBRARY)), "already exists")
        expect_libraries_see_each_key_once(cluster)


@case("the master of a default cluster stays when its predecessor returns, and leads the shard")
def master_stays():
    def shard():
        return json.loads(harness.http_get(cluster.http(3), "/v1/cluster")[2])["shards"][0]

    with Cluster(harness.DEFAULT_SHARDS) as cluster:
        cluster.fill()
        cluster.masters(1)
        equal(cluster.slots(3)[0][2], cluster.port(1))
        cluster.processes[1].kill()
        winner = wait_until(lambda: shard().get("master"), 30, "the new master is recorded")
        (other,) = {2, 3} - {winner}
        cluster.start(1)
        cluster.wait_ready()
        cluster.processes[other].stop()
        cluster.start(other)
        cluster.wait_ready()
        (master,) = cluster.masters(1)
        port = cluster.port(winner)
        equal(cluster.slots(1)[0][2], port)
        wait_until(lambda: shard()["leader"] == winner, 60, "the master leads")
        equal(cluster.at(cluster.port(1)).ok("ROLE")[:3], [b"slave", b"127.0.0.1", port])
        expect_each_key_once([master])


@case("cluster libraries count, list and scan each key once, with TLS and a user")
def libraries():
    with Cluster("--shards", 8, is_secure=True) as cluster:
        cluster.fill()
        cluster.masters()
        expect_libraries_see_each_key_once(cluster)


@case("each master lists and counts the keys of its slots, and the default listener all keys")
def own_slots():
    cluster = shared()
    masters = cluster.masters()
    expect_each_key_once(masters)
    for node, master in enumerate(masters, 1):
        own = {slot for first, last, port in cluster.slots(1) if port == cluster.port(node)
               for slot in range(first, last + 1)}
        keys = master.ok("KEYS", "*")
        expect(all(master.ok("CLUSTER", "KEYSLOT", key) in own for key in keys))
        equal(master.ok("DBSIZE"), len(keys))
        wait_until(lambda: b"db0:keys=%d," % len(keys) in master.ok("INFO", "keyspace"), 30, "INFO")
        contains(str(master.command("SCAN", 2**62)), "invalid cursor")
        expect_each_key_once([cluster.at(cluster.resp(node))])
    code, out, err = run([need("redis-cli"), "--cluster", "check", f"127.0.0.1:{cluster.port(1)}"])
    equal(code, 0, out + err)
    contains(out, f"{len(KEYS)} keys in 3 masters")


@case("the quorate commands see all keys through one master")
def tools():
    cluster = shared()
    elsewhere = cluster.masters()[1].ok("RANDOMKEY").decode()
    url = f"redis://127.0.0.1:{cluster.port(1)}"
    equal(sorted(run([harness.QUORATE, "scan", "key:", "--url", url])[1].encode().split()), KEYS)
    equal(run([harness.QUORATE, "get", elsewhere, "--url", url])[1].strip(), "1")


@case("transactions and scripts see the same keys, and their own writes")
def atomic():
    masters = shared().masters()
    expect_each_key_once(masters, in_multi)
    expect_each_key_once(masters, in_script)
    master = masters[1]
    keys = master.ok("KEYS", "*")
    cursor, page = master.ok("SCAN", 0)
    equal(sorted(page + scan(master, cursor, in_multi)), sorted(keys))
    equal(transaction(master, ["DBSIZE"], ["DEL", keys[0]], ["DBSIZE"], ["FLUSHDB"],
                      ["SET", keys[0], 1], ["DBSIZE"]),
          [len(keys), 1, len(keys) - 1, "OK", "OK", 1])
    shared().fill()


@case("a master flushes only the keys that it shows")
def flushes():
    masters = shared().masters()
    for flush in (lambda: masters[0].ok("FLUSHDB"), lambda: masters[0].ok("FLUSHALL"),
                  lambda: masters[0].ok("EVAL", "redis.call('FLUSHDB')", 0)):
        before = [sorted(master.ok("KEYS", "*")) for master in masters]
        flush()
        equal([sorted(master.ok("KEYS", "*")) for master in masters], [[], *before[1:]])
        shared().fill()
    refused = masters[0].command("EVAL", "redis.call('SET', ARGV[1], 2) redis.call('FLUSHDB')", 0,
                                 before[1][0])
    contains(str(refused), "CROSSSLOT")
    equal(sum(master.ok("DBSIZE") for master in masters), len(KEYS))


@case("changes that are sent to all masters at once succeed at each")
def changes():
    masters = shared().masters()
    for words, reply in ((("FUNCTION", "LOAD", LIBRARY), b"twice"), (("SCRIPT", "FLUSH"), "OK"),
                         (("FUNCTION", "DELETE", "twice"), "OK"), (("FLUSHALL",), "OK"),
                         (("CONFIG", "SET", "notify-keyspace-events", "AKE"), "OK"),
                         (("DBSIZE",), 0), (("RANDOMKEY",), None)):
        for master in masters:
            master.send(encode(*words))
        equal([master.read() for master in masters], [reply] * 3, words[0])
    shared().fill()


@case("only a key's master notifies of it, and PUBSUB counts each subscriber once")
def notifications():
    cluster = shared()
    masters, subscribers = cluster.masters(), cluster.masters()
    for subscriber in subscribers:
        subscriber.ok("SUBSCRIBE", "__keyevent@0__:expired")
    equal([master.ok("PUBSUB", "NUMSUB", "__keyevent@0__:expired")[1] for master in masters],
          [1, 1, 1])
    shares = [sorted(master.ok("KEYS", "*")) for master in masters]
    with cluster.at(cluster.resp(1)) as writer:
        writer.send(b"".join(encode("PEXPIRE", key, 50) for key in KEYS))
        equal([writer.read() for _ in KEYS], [1] * len(KEYS))
    heard = [sorted(subscriber.read()[2] for _ in share)
             for subscriber, share in zip(subscribers, shares)]
    wait_until(lambda: cluster.until_done("DBSIZE") == 0, 30, "all keys have expired")
    cluster.fill()
    equal(heard, shares)
    equal([subscriber.ok("PING")[0] for subscriber in subscribers], [b"pong"] * 3)


@case("the same holds for leaderless keyspaces, single copies, prefix rules and other placements")
def keyspaces():
    kinds = ((3, "--engine", "leaderless"), (3, "--rf", 1), (1, "--placement", "ring"))
    with Cluster("--shards", 3) as cluster:
        for number, (count, *flags) in enumerate(kinds, 1):
            cluster.cli("keyspace", "create", f"k{number}", "--number", number, "--shards", 6,
                        *flags)
            cluster.fill(number)
            cluster.wait_for_copies(number)
            masters = cluster.masters(count, number)
            wait_until(lambda: b"state:ok" in masters[0].ok("CLUSTER", "INFO"), 30, "state ok")
            expect_each_key_once(masters)
        scan_across(cluster, lambda: cluster.cli("reshard", "k1", "--shards", 9), 3, 3, 1)
        cluster.cli("reshard", "k2", "--prefix", "key:1", "--force")
        expect_each_key_once(cluster.masters(3, 2))


def scan_across(cluster, change, count_before, count_after, database=0):
    """Scans that began at all masters are exact. One that takes them in turn misses no key."""
    masters = cluster.masters(count_before, database)
    begun = [master.ok("SCAN", 0, "COUNT", 3) for master in masters]
    in_turn = scan(masters[0])
    before = cluster.slots(1, database)
    change()
    fresh = cluster.masters(count_after, database)
    expect(cluster.slots(1, database) != before, "slots have moved")
    equal(sorted(key for master, (cursor, page) in zip(masters, begun)
                 for key in page + scan(master, cursor)), KEYS)
    equal(sorted(set(in_turn).union(*map(scan, masters[1:]))), KEYS)
    expect_each_key_once(fresh)


@case("a scan misses no key when leaders are moved, or the keyspace is resharded")
def moving():
    cluster = shared()
    scan_across(cluster, lambda: cluster.cli("leader", "evict", 3), 3, 2)
    scan_across(cluster, lambda: cluster.cli("leader", "evict", 3, "--undo"), 2, 3)
    scan_across(cluster, lambda: cluster.cli("reshard", "default", "--shards", 8, "--force"), 3, 3)


@case("scans that run throughout a reshard miss no key")
def during_reshard():
    cluster = shared()
    masters = cluster.masters()
    before = cluster.slots(1)
    reshard = threading.Thread(target=cluster.cli,
                               args=("reshard", "default", "--shards", 5, "--force"))
    reshard.start()
    while reshard.is_alive():
        equal(sorted(set().union(*map(scan, masters))), KEYS)
    expect(cluster.slots(1) != before, "slots have moved")


@case("the others take the slots of a node that is down or lacks the listener, and give them back")
def failover():
    cluster = shared()
    third = cluster.masters()[2]
    share = third.ok("KEYS", "*")
    cursor, page = third.ok("SCAN", 0)
    cluster.processes[3].kill()
    cluster.fill()
    expect_each_key_once(cluster.masters(2, nodes=(1, 2)))
    cluster.start(3, listener=None)
    cluster.wait_ready()
    first = cluster.at(cluster.port(1))
    wait_until(lambda: first.ok("CLUSTER", "NODES").count(b"\n") == 2, 30, "node 3 is not shown")
    expect_each_key_once(cluster.masters(2, nodes=(1, 2)))
    cluster.processes[3].stop()
    cluster.start(3)
    cluster.wait_ready()
    masters = cluster.masters()
    equal(set(share) - set(page + scan(masters[2], cursor)), set(), "a cursor survives a restart")
    expect_each_key_once(masters)


if __name__ == "__main__":
    main()
