#!/usr/bin/python3
# takes: 75 s
# time limit: 900 s
"""A disaster drill with everything at once: two sites with TLS and users, databases that SELECT has
created, a cache, an archiver, the guide's clients, libquorate and a browser. Each site falls silent
in turn, and closes nothing. The long run adds an ioredis that subscribes again only after a minute.
The cases build on each other."""
import base64
import functools
import itertools
import json
import re
import signal
import threading
import time

import e2e_path  # noqa: F401
import client_library
import node_packages
from harness import (LONG, QUORATE, ROOT, Error, Process, Resp, Serve, case, contains, equal,
                     expect, http_get, limits_case, main, need, note, record_limit, run,
                     wait_until)
from helpers import django_package
from helpers.archiver import Archiver
from helpers.console_driver import Browser
from helpers.doctor import expect_nothing_wrong
from helpers.tls_harness import Authority, TlsResp, TlsServe, context

SITES = {"east": (1, 2), "west": (3, 4)}
PASSWORD = "drill-password"
WAIT_S = 150 if LONG else 90
CACHE, QUOTA = 4, 2**20
GUIDE = (ROOT / "docs" / "guide" / "migrating.md").read_text()
IOREDIS_SENTINEL = "ioredis, and the `connection` of BullMQ"

# Each program writes the keys NAME:0, NAME:1 and so on, and prints those that are acknowledged.
JS = """
const fs = require('fs'), Redis = require('ioredis'), [name, password] = process.argv.slice(1);
%s
redis.on('error', () => {});
(async () => {
  for (let n = 0; ; n++) {
    await redis.set(`${name}:${n}`, n).then(() => console.log(n, Date.now() / 1000), () => {});
    await new Promise(done => setTimeout(done, 100));
  }
})();
"""
PYTHON = """
import itertools, logging, sys, time
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException, RedisError
from redis.sentinel import Sentinel
logging.disable()
name, password = sys.argv[1:]
%s
for n in itertools.count():
    try:
        redis.set(f"{name}:{n}", n)
        print(n, time.time(), flush=True)
    except (RedisError, RedisClusterException):
        pass
    time.sleep(0.1)
"""


def poll(predicate, what):
    """As wait_until, but leaves the processors to the nodes."""
    return wait_until(lambda: predicate() or time.sleep(0.3), WAIT_S, what)


def served(client, *words):
    """The reply. An error is raised as one after which `poll` tries again."""
    reply = client.command(*words)
    if isinstance(reply, Error):
        raise ValueError(f"{words[0]}: {reply}")
    return reply


def ask(connect, database, *words):
    """Sends a command that may be repeated until it is served, because a busy machine causes
    elections at any time."""
    def attempt():
        with connect() as client:
            served(client, "SELECT", database)
            return [served(client, *words)]
    return poll(attempt, f"{words[0]} is served")[0]


class Sites(TlsServe):
    def __init__(self):
        self.authority = Authority()
        super().__init__(4, context(self.authority.ca))
        password = self.directory / "password"
        password.touch(0o600)
        password.write_text(PASSWORD)
        (self.directory / "trusted.crt").write_bytes(self.authority.ca.read_bytes())
        self.options = ["--shards", 2, "--prefer-leader-ms", 500, *self.authority.flags(),
                        "--admin-password-file", password]

    def command(self, node, **changes):
        listeners = (f"name=plain,listen=127.0.0.1:{self.standalone(node)},mode=standalone "
                     f"name=apps,listen=127.0.0.1:{self.redis_cluster(node)},mode=redis-cluster")
        return super().command(node, zone="east" if node in SITES["east"] else "west",
                               listener=listeners)

    def url(self, node):
        return f"https://127.0.0.1:{self.http(node)}"

    def login(self, nodes, user="admin"):
        return {"QUORATE_URL": ",".join(map(self.url, nodes)), "QUORATE_USER": user,
                "QUORATE_PASSWORD": PASSWORD, "QUORATE_TLS_CA": str(self.authority.ca)}

    def get(self, node, path):
        login = base64.b64encode(f"admin:{PASSWORD}".encode()).decode()
        status, _, body = http_get(self.http(node), path, tls=self.settings,
                                   headers={"Authorization": f"Basic {login}"})
        return status, body.decode()

    def client(self, node=1):
        client = TlsResp(self.standalone(node), self.settings)
        client.socket.settimeout(WAIT_S)
        served(client, "AUTH", "admin", PASSWORD)
        return client

    def ask(self, node, database, *words):
        return ask(functools.partial(self.client, node), database, *words)

    def next_announced_port(self, node):
        with self.client(node) as client:
            served(client, "SUBSCRIBE", "+switch-master")
            return int(client.read()[2].split()[-1])

    def tool(self, node, *words):
        return run([QUORATE, *words], WAIT_S, env=self.login([node]))

    def signal(self, zone, number):
        for node in SITES[zone]:
            self.processes[node].send_signal(number)

    def master(self, node):
        address = self.ask(node, 0, "SENTINEL", "get-master-addr-by-name", "mymaster")
        return address and (int(address[1]) - self.base) // 10 + 1

    def wait_for_the_rule(self, node, keyspace_count):
        def holds():
            status = self.status(node)
            return ([rule["in_force"] for rule in status["span_zones"]] == [True] * keyspace_count
                    and status["may_fail"] == 1 and len(status["nodes"]) == 4)
        poll(holds, "the rule is in force")


class Program:
    """A client that is set up as in a code block of the guide, but with this cluster's nodes."""

    def __init__(self, sites, name, heading, database, limit_s=10, without=None):
        self.name, self.database, self.limit_s = name, database, limit_s
        language, recipe = re.search(rf"^```(\w+)\n((?://|#) {heading}\n.*?)^```", GUIDE,
                                     re.M | re.S).groups()
        ports = map(sites.standalone if database else sites.redis_cluster, sites.all_nodes())
        # The first of the guide's nodes is the model.
        listed, first = re.search(r"""\[(([^[]*?["']db1.*?748\d ?[})]).*?)\]""", recipe,
                                  re.S).groups()
        recipe = recipe.replace(listed, ", ".join(
            re.sub(r"748\d", str(port), first.replace("db1", "127.0.0.1")) for port in ports))
        recipe = re.sub(r"\b(db: |db=)1", rf"\g<1>{database}", recipe)
        if without:
            recipe, count = re.subn(rf".*{without}.*\n", "", recipe)
            equal(count, 1, without)
        # Django's Python has a redis-py that is newer than Debian 12's.
        command = ([need("node"), "-e", JS % recipe] if language == "js" else
                   [django_package.python(), "-c", PYTHON % recipe])
        self.process = Process([*command, name, PASSWORD], sites.directory, name,
                               env=node_packages.ENVIRONMENT, cwd=sites.directory)

    def acknowledged(self):
        """Each write's number, and when it was acknowledged."""
        expect(self.process.is_running(),
               lambda: f"{self.name} ended: {self.process.stderr()[-900:]}")
        lines = map(str.split, self.process.stdout().split("\n")[:-1])
        return [(int(number), float(at)) for number, at in lines]

    def stop(self):
        self.process.kill()


class Library:
    """One handle of libquorate at the causal level, whose tokens a new cluster refuses."""

    name, database, limit_s = "libquorate", 3, 10

    def __init__(self, sites):
        library = client_library.load(client_library.install())
        addresses = ",".join(f"127.0.0.1:{sites.resp(node)}" for node in sites.all_nodes())
        self.handle = client_library.Handle(library, addresses, self.database,
                                            client_library.CAUSAL)
        library.quorate_set_credentials(self.handle.db, b"shop", PASSWORD.encode())
        library.quorate_set_tls(self.handle.db, bytes(sites.authority.ca), None, None)
        self.writes, self.unseen, self.ended = [], [], threading.Event()
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def write(self):
        """A write counts only if the handle can also read it."""
        for number in itertools.takewhile(lambda _: not self.ended.wait(0.1), itertools.count()):
            key = f"{self.name}:{number}"
            if self.handle.set(key, number) == client_library.OK:
                at, (code, _) = time.time(), self.handle.get(key)
                self.writes += [(number, at)] * (code == client_library.OK)
                self.unseen += [key] * (code == client_library.NOT_FOUND)

    def acknowledged(self):
        equal(self.unseen, [], "its own writes that libquorate has not seen")
        return list(self.writes)

    def stop(self):
        self.ended.set()
        self.thread.join(WAIT_S)


class Drill:
    def __init__(self):
        node_packages.install()
        django_package.python()  # Skips before anything has started.
        self.browser = Browser(["--ignore-certificate-errors", "--no-proxy-server"])
        self.browser.faults = True
        sites = self.sites = Sites()
        sites.start_all()
        poll(lambda: sites.tool(1, "keyspace", "alter", "default", "--rf", 4, "--span-zones",
                                "--leader-zone", "east")[0] == 0, "the rule is accepted")
        for user, *rules in (("shop", "~*", "&*", "+@all", "-@admin"), ("archiver", "+@backup")):
            sites.ask(1, 0, "ACL", "SETUSER", user, "on", f">{PASSWORD}", *rules)
        for database in (1, 2, 3, CACHE):
            sites.ask(1, database, "SET", "first", 1)
        poll(lambda: sites.tool(1, "keyspace", "alter", f"db{CACHE}", "--quota", QUOTA,
                                "--eviction", "allkeys-lru")[0] == 0, "the quota is accepted")
        self.wait_at_rest("west")
        self.archiver = Archiver(sites.login(sites.all_nodes(), "archiver")).__enter__()
        self.clients = []
        if LONG:
            self.add_slow_subscriber()
        self.clients += [Program(sites, "ioredis-sentinel", IOREDIS_SENTINEL, 1),
                         Program(sites, "redis-py-sentinel", "redis-py", 2),
                         Program(sites, "ioredis-cluster", "ioredis as a cluster client", 0),
                         Program(sites, "redis-py-cluster", "redis-py as a cluster client", 0),
                         Library(sites)]
        self.browser.open(sites.url(3))
        self.browser.log_in(user="admin", password=PASSWORD)
        self.browser.look(where=".verdict", text="Healthy")
        self.browser.record_claims()
        self.wait_for_writes(time.time())
        self.page_count = itertools.count()

    def add_slow_subscriber(self):
        """Adds an ioredis that only an announcement moves. It never repeats a subscription whose
        first login has timed out, so it is started until all nodes have it."""
        def is_subscribed():
            program = Program(self.sites, "ioredis-sentinel-slow", IOREDIS_SENTINEL, 1, 70,
                              "sentinelReconnectStrategy.*socketTimeout")
            for _ in range(50):
                time.sleep(0.3)
                if self.sites.ask(1, 0, "PUBSUB", "NUMSUB", "+switch-master")[1] == 4:
                    return program
            return program.stop()
        self.clients.append(poll(is_subscribed, "ioredis has subscribed"))

    def wait_at_rest(self, zone):
        """The zone must be one that has stayed up: a node that wakes first shows its old state."""
        self.sites.wait_for_the_rule(SITES[zone][0], 5)
        poll(lambda: all(self.sites.master(node) in SITES["east"]
                         for node in self.sites.all_nodes()), "the master is in east")

    def wait_for_writes(self, since):
        """Returns each client's first acknowledgement after that time."""
        def first(client):
            return next((at for _, at in client.acknowledged() if at > since), None)
        return {client: poll(functools.partial(first, client), f"{client.name} writes")
                for client in self.clients}

    def expect_all_writes(self, connect, writes):
        for client, numbers in writes.items():
            values = ask(connect, client.database, "MGET",
                         *(f"{client.name}:{number}" for number in numbers))
            equal([number for number, value in zip(numbers, values) if value != b"%d" % number], [],
                  f"lost writes of {client.name}")

    def writes(self):
        return {client: [number for number, _ in client.acknowledged()] for client in self.clients}

    def expect_eviction(self, node):
        for _ in range(6):
            self.sites.ask(node, CACHE, "SET", f"page:{next(self.page_count)}", "x" * (QUOTA // 4))
        poll(lambda: self.sites.ask(node, CACHE, "DBSIZE") <= 4, "the cache evicts")

    def lose(self, lost, kept):
        sites, node = self.sites, SITES[kept][0]
        self.browser.take_claims()
        sites.signal(lost, signal.SIGSTOP)
        self.archiver.process.send_signal(signal.SIGCONT)
        poll(lambda: not sites.status(node)["map_group"]["available"], "the majority is gone")
        began = time.time()
        code, out, err = sites.tool(node, "recover", "zone", lost)
        equal(code, 0, out + err)
        contains(out, f"no acknowledged write is lost,\nunless zone {lost} has already taken over")
        note(f"seconds of `recover zone {lost}`: {time.time() - began:.1f}")
        port = poll(lambda: sites.next_announced_port(node), "the master is announced")
        expect(port in map(sites.standalone, SITES[kept]), port)
        for client, at in self.wait_for_writes(began).items():
            record_limit(f"seconds until {client.name} writes", at - began, client.limit_s)
        self.archiver.catch_up()
        note(f"seconds until the archive is seen to be current: {time.time() - began:.1f}")
        self.expect_all_writes(functools.partial(sites.client, node), self.writes())
        self.expect_eviction(node)

    def bring_back(self, lost, kept):
        began = time.time()
        self.sites.signal(lost, signal.SIGCONT)
        self.wait_at_rest(kept)
        note(f"seconds until the rule is in force again: {time.time() - began:.1f}")
        self.wait_for_writes(time.time())


start = functools.cache(Drill)


@case("the master's site falls silent: every client, the archiver and the page follow the failover")
def first_loss():
    drill = start()
    drill.lose("east", "west")
    drill.browser.look(where=".verdict", text="Zones not spanned.*2 of 2")
    drill.browser.activity_has("^Zone east was given up")
    claims = drill.browser.take_claims()
    expect("recover zone west" not in claims and "Split brain" not in claims, claims)
    poll(lambda: drill.browser.take_claims() == ["Zones not spanned"], "the page claims no more")


@case("the site wakes, acknowledges nothing of its own, and rejoins")
def first_return():
    drill = start()
    # Until the next loss, so that it knows none of that loss's survivors as a member.
    drill.archiver.process.send_signal(signal.SIGSTOP)
    drill.bring_back("east", "west")
    drill.browser.look(where=".verdict", text="Healthy")
    claims = drill.browser.take_claims()
    expect(not any("recover zone" in claim or claim == "Split brain" for claim in claims), claims)


@case("the other site falls silent, with the page's own node: the page leads to a survivor")
def second_loss():
    drill = start()
    browser = drill.browser
    drill.lose("west", "east")
    browser.look(text="this page is refused there")
    claims = browser.take_claims()
    expect("recover zone east" not in claims and "Split brain" not in claims, claims)
    browser.look(where=".tools", text="Stale")
    survivor = browser.link_target("open the console")
    expect(survivor.rstrip("/") in map(drill.sites.url, SITES["east"]), survivor)
    browser.open(survivor)
    browser.log_in(user="admin", password=PASSWORD)
    browser.look(where=".verdict", text="Zones not spanned.*2 of 2")


@case("in the end no write is lost, the one archive restores them all, and no alert is due")
def end():
    drill = start()
    sites = drill.sites
    drill.bring_back("west", "east")
    writes = drill.writes()
    for client in drill.clients:
        client.stop()
    note(f"acknowledged writes: {sum(map(len, writes.values()))}")
    drill.expect_all_writes(functools.partial(sites.client, 3), writes)
    drill.archiver.catch_up()
    poll(lambda: [archive["lag_ms"] < 10_000 for archive in
                  json.loads(sites.get(1, "/v1/cluster/archives")[1])["archives"]] == [True],
         "the cluster knows one archive, which is current")
    poll(lambda: expect_nothing_wrong(sites.tool(1, "doctor", "-o", "json")[1]),
         "the doctor finds nothing wrong")
    drill.archiver.stop()
    equal(len(drill.archiver.listing()["ranges"]), 3)
    with Serve(1) as target:
        target.start_all()
        code, out, err = run([QUORATE, "restore", drill.archiver.destination, "--no-users", "--url",
                              f"http://127.0.0.1:{target.http(1)}"], WAIT_S)
        equal(code, 0, out + err)
        drill.expect_all_writes(lambda: Resp(target.resp(1)), writes)


limits_case("each client writes again within 10 s of the command, or 70 s with ioredis's default")

if __name__ == "__main__":
    main()
