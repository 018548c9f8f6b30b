#!/usr/bin/python3
# takes: 15 s
# time limit: 900 s
"""Interrupts the procedure of docs/guide/migrating.md at each step, and then goes each way that the
guide offers. Every acknowledged write must be on the side that the messages name."""
import contextlib
import itertools
import random
import re
import threading
import time

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, LONG, QUORATE, ROOT, Process, Resp, Serve, case, contains,
                     equal, expect, main, new_directory, note, resp, run, settled, wait_until)
from helpers.following import LIMIT_S, Importer, Relay, url_of
from helpers.redis_sources import (DOWN_AFTER_S, REDIS_8, add_user, one_server, redis_cluster,
                                   with_sentinel)

KEYS = ["{a}jobs", "{b}jobs"]
# A loaded test machine can take longer than the default.
CUT_OVER = ["--cut-over", "--pause-ms", 20000]
# The command is killed when it sends a request that matches.
CUTS = {"pausing": rb"315360000000|\r\n1000000\r\n", "counting": rb"DBSIZE",
        "closed": rb"Q\.RESUMEEXPIRY", "recorded": rb"DEL __quorate_import__\r"}
STEPS = ["checked", "copying", "loading", "following", "comparing", *CUTS, "switched", "exporting"]
WAYS = ["go_on", "go_back", "give_up"]


def least_rights(kind):
    """From the table of the reference."""
    text = (ROOT / "docs" / "reference" / "cli.md").read_text()
    table = text.split("### Rights at the source")[1].split("\n#")[0]
    others = {with_sentinel: "Sentinel", redis_cluster: "Redis Cluster", None: "optional"}
    rows = [row for row in table.splitlines() if row.startswith("|")
            and not any(word in row for other, word in others.items() if other is not kind)]
    return " ".join(re.findall(r"`(\+[^`]+)`", "".join(rows))).replace("\\", "")


class Writer(threading.Thread):
    """Offers jobs to every server, as clients with stale or new addresses do."""

    def __init__(self, servers):
        super().__init__(daemon=True)
        self.ports = [server.port for server in servers]
        self.numbers = itertools.count()
        self.acknowledged = set()
        self.is_wanted = True

    def push(self, port, key, limit_s=0.1):
        job = b"%d" % next(self.numbers)
        with contextlib.suppress(OSError, EOFError), Resp(port, limit_s) as server:
            if isinstance(server.command("RPUSH", key, job), int):
                self.acknowledged.add(job)
                return True
        return False

    def run(self):
        while self.is_wanted:
            for port, key in itertools.product(self.ports, KEYS):
                self.push(port, key)
            time.sleep(0.01)

    def advance(self):
        wanted = len(self.acknowledged) + random.randrange(2, 10)
        wait_until(lambda: len(self.acknowledged) >= wanted, LIMIT_S, "the source takes writes")

    def stop(self):
        self.is_wanted = False
        self.join(LIMIT_S)


class Move:
    def __init__(self, servers, cluster, login):
        self.servers, self.cluster, self.flags = servers, cluster, ["--all", *login]
        self.masters = [server for server in servers if server.info("role") == "master"]
        self.importer = Importer(servers[0].address, cluster, *self.flags)
        self.writer = Writer(servers)
        self.is_switched = False

    def kill_at(self, pattern, verb, *flags):
        is_started, is_killed = threading.Event(), threading.Event()
        requests = []

        def look(request):
            requests.append(request)
            if re.search(pattern, b"".join(requests), re.S):
                is_started.wait(LIMIT_S)
                process.kill()
                is_killed.set()
                raise OSError("the request is dropped")
        source, target = Relay(self.servers[0].port, look), Relay(self.cluster.resp(1), look)
        url = url_of(self.cluster) if verb == "export" else f"redis://{target.address}"
        process = Process([QUORATE, verb, "redis", source.address, "--url", url, *self.flags,
                           *flags], new_directory(), verb)
        is_started.set()
        expect(is_killed.wait(LIMIT_S), lambda: f"no {pattern}: {process.stderr()}")

    def expect_jobs(self, ports):
        lists = [resp(port, "LRANGE", key, 0, -1) for port in ports for key in KEYS]
        jobs = [job for found in lists if isinstance(found, list) for job in found]
        equal(self.writer.acknowledged - set(jobs), set(), "lost jobs")
        equal(len(jobs), len(set(jobs)), "repeated jobs")

    def disconnect_clients(self):
        self.writer.stop()
        for master in self.masters:
            master.ok("CLIENT", "KILL", "TYPE", "normal")

    def switch(self, watch_s=0):
        time.sleep(watch_s)
        self.disconnect_clients()
        for server, key in itertools.product(self.servers, KEYS):
            expect(not self.writer.push(server.port, key), f"{server.address} takes writes")
        expect(self.writer.push(self.cluster.resp(1), random.choice(KEYS), LIMIT_S))
        self.expect_jobs([self.cluster.resp(1)])
        self.is_switched = True

    def interrupt(self, step):
        self.importer.run("--check")
        if step in ("copying", "loading"):
            self.kill_at(rb"RPUSH", "import", *["--follow"] * (step == "loading"))
        if step in STEPS[:3]:
            return
        self.importer.__enter__()
        self.writer.advance()
        if step == "following":
            self.importer.process.kill()
        elif step == "comparing":
            self.kill_at(rb"LRANGE", "import", "--verify-only", "--pause-ms", 500)
        elif step in CUTS:
            self.kill_at(CUTS[step], "import", *CUT_OVER)
        else:
            self.importer.cut_over()
            self.switch()
        if step == "exporting":
            self.disconnect_clients()
            self.importer.run("--reopen")
            self.kill_at(rb"FLUSHALL.*AUTH", "export", "--flush")

    def go_on(self, step):
        if step == "exporting":
            self.go_back(step)
        elif step == "copying":
            self.writer.stop()
            contains(self.importer.run("--replace"), "with the same contents")
            self.expect_jobs([self.cluster.resp(1)])
        elif step == "switched":
            contains(self.importer.run(*CUT_OVER, code=1), "cut over already")
            self.switch()
        else:
            if step in ("checked", "loading", "following"):
                self.writer.advance()
                contains(self.importer.run(*CUT_OVER, code=1), "The source was not paused")
                self.importer.__enter__()
            contains(self.importer.run(*CUT_OVER), "Quorate has every change")
            self.switch(2 * DOWN_AFTER_S if LONG and step == "comparing" else 0)

    def go_back(self, step):
        self.disconnect_clients()
        contains(self.importer.run("--reopen"), f"reopened {len(self.servers)} server")
        export = [QUORATE, "export", "redis", self.servers[0].address, *self.flags, "--flush",
                  "--url", url_of(self.cluster)]
        code, out, err = run(export, LIMIT_S)
        equal(code, 0 if self.is_switched else 6, out + err)
        for key in KEYS:
            expect(any(self.writer.push(master.port, key, LIMIT_S) for master in self.masters))
        equal(run(export, LIMIT_S)[0], 6, "an export after writes at the source")
        self.expect_jobs([master.port for master in self.masters])
        for replica in self.servers[len(self.masters):]:
            offset = int(self.masters[0].info("master_repl_offset"))
            wait_until(lambda r=replica, o=offset: int(r.info("slave_repl_offset")) >= o, LIMIT_S,
                       "the replica replicates")

    def give_up(self, step):
        """Then also goes back, by mistake."""
        if not self.is_switched:
            self.stop_importer()
            self.importer.run("--reopen")
            self.writer.advance()
            equal(settled(self.cluster.resp(1), "FLUSHDB"), "OK")
        self.go_back(step)

    def stop_importer(self):
        if self.importer.process is not None:
            self.importer.process.kill()


def walk(kind, program, count=None):
    pairs = list(itertools.product(STEPS, WAYS))
    with kind(program) as servers, Serve(1, options=[DEFAULT_SHARDS]) as cluster:
        cluster.start_all()
        login = add_user(servers, least_rights(kind))
        for step, way in random.sample(pairs, count or len(pairs)):
            note(f"{kind.__name__}: {step}, {way}")
            move = Move(servers, cluster, login)
            move.writer.start()
            try:
                move.writer.advance()
                move.interrupt(step)
                getattr(move, way)(step)
            finally:
                move.stop_importer()
                move.disconnect_clients()
            move.importer.run("--reopen")
            for master in move.masters:
                master.ok("FLUSHALL")
            for words in ["FLUSHDB"], ["Q.IMPORT", "NONE"]:
                equal(settled(cluster.resp(1), *words), "OK")


for source in one_server, with_sentinel, redis_cluster:
    case(f"{source.__name__}: a sample of interruptions loses no write")(
        lambda source=source: walk(source, "redis-server", 2))
    for name, path in ("Redis 8", REDIS_8), ("Valkey", "valkey-server"):
        case(f"{source.__name__} of {name}: no interruption loses a write", long_only=True)(
            lambda source=source, path=path: walk(source, path))

main()
