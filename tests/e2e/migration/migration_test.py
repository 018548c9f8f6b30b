#!/usr/bin/python3
# takes: 10 s
# time limit: 1800 s
"""The procedure of docs/guide/migrating.md: its own lines, and with job queues under load.

QUORATE_MIGRATION_KEYS sets how many other keys the source has beside the queues.
"""
import contextlib
import os
import re
import threading
import time

import e2e_path  # noqa: F401
from harness import (DEFAULT_SHARDS, QUORATE, ROOT, Process, Resp, Serve, case, contains, encode,
                     equal, expect, main, new_directory, note, run, wait_until)
from helpers import job_queues
from helpers.following import LIMIT_S, Importer, Redis, Relay, database, url_of

KEYS = int(os.environ.get("QUORATE_MIGRATION_KEYS", 1_000_000))
SLOW_S = 900
JOBS_MAX = 10**9
# Of each request of the queues. Without it a producer takes a whole core and outruns its worker.
LATENCY_S = 0.004


def guide_lines(source, cluster):
    """The `bash` blocks of the guide, with this test's addresses."""
    text = (ROOT / "docs" / "guide" / "migrating.md").read_text()
    for block in re.findall(r"^```bash\n(.*?)^```", text, re.M | re.S):
        for line in block.splitlines():
            line = line.replace("redis://db1,db2,db3", url_of(cluster))
            line = line.replace("-h old-redis", f"-p {source.port}")
            yield re.sub(r"^quorate", QUORATE, line.replace("old-redis", source.address))


@case("the lines of the guide move a server here and back")
def guide():
    directory = new_directory()
    with Redis() as source, Serve(1, options=[DEFAULT_SHARDS]) as cluster:
        cluster.start_all()
        source.ok("RPUSH", "queue", "a", "b")
        variables = []
        for line in guide_lines(source, cluster):
            script = "\n".join([*variables, line])
            if re.match(r"export \w+=", line):
                variables.append(line)
            elif "--follow" in line:
                importer = Process(["bash", "-c", script], directory, "follow")
                wait_until(lambda: "following" in importer.stderr(), LIMIT_S, "it follows")
                source.ok("LPOP", "queue")
            else:
                pause = " --pause-ms 20000 #" if "--cut-over" in line else " #"
                code, out, err = run(["bash", "-c", script.replace(" #", pause)])
                equal(code, 0, f"{line}: {out}{err}")
                contains(out, "".join(re.findall(r'# "([^"]+)"', line)), line)
            if "--cut-over" in line:
                equal(importer.wait(), 0)
                with Resp(cluster.resp(1)) as target:
                    equal(target.ok("RPUSH", "queue", "c"), 2)
        equal(database(source.port), {b"queue": ([b"b", b"c"], -1)})


def fill(source, count):
    """Every type; a fifth of the keys expire."""
    kinds = [("SET", "value"), ("RPUSH", "a", "b", "c"), ("HSET", "f", 1, "g", 2),
             ("SADD", "a", "b"), ("ZADD", 1, "a", 2, "b"), ("XADD", "1-1", "f", "v"),
             ("PFADD", "a", "b")]
    for first in range(0, count, 5000):
        commands = []
        for number in range(first, min(first + 5000, count)):
            name, *rest = kinds[number % len(kinds)]
            commands.append(encode(name, f"key:{number}", *rest))
            commands += [encode("EXPIRE", f"key:{number}", 86400)] * (number % 5 == 0)
        source.connection.send(b"".join(commands))
        for _ in commands:
            source.connection.read()


def digest(source, count):
    """Of the keys that `fill` has made."""
    return hash(tuple(tuple(source.ok("DEBUG", "DIGEST-VALUE",
                                      *[f"key:{number}" for number in range(first, first + 1000)]))
                      for first in range(0, count, 1000)))


@contextlib.contextmanager
def timed(what):
    began = time.monotonic()
    yield
    note(f"{what} took {time.monotonic() - began:.1f} s")


def advance(queues, count=50):
    for queue in queues:
        wanted = len(queue.done()) + count
        wait_until(lambda q=queue, n=wanted: len(q.done()) >= n, SLOW_S, "jobs are done")


def drain(queues):
    for queue in queues:
        wait_until(lambda q=queue: not q.missing(), SLOW_S, "every acknowledged job is done")


@contextlib.contextmanager
def longest_pauses(queues, when):
    """Notes the longest time for which each producer acknowledged nothing."""
    pauses = [0.0] * len(queues)
    has_ended = threading.Event()

    def watch():
        last = [(0, time.monotonic())] * len(queues)
        while not has_ended.wait(0.005):
            for i, queue in enumerate(queues):
                size, now = queue.producer.out_path.stat().st_size, time.monotonic()
                pauses[i] = max(pauses[i], now - last[i][1])
                last[i] = (size, now) if size != last[i][0] else last[i]
    thread = threading.Thread(target=watch, daemon=True)
    thread.start()
    yield
    has_ended.set()
    thread.join()
    note(f"{when}, the producers paused for {pauses[0]:.2f} s (BullMQ) and {pauses[1]:.2f} s "
         "(Sidekiq)")


@contextlib.contextmanager
def at_rest(queues):
    with contextlib.ExitStack() as stack:
        for queue in queues:
            stack.enter_context(queue.paused())
        drain(queues)
        time.sleep(1)  # A job is printed before it is marked as done.
        yield


def disconnect(server, sidekiq):
    """Closes the connections of the halted producers. Returns the job that Sidekiq's is adding.

    That job may fail, on Redis too: redis-rb does not repeat a pipeline after its first reply."""
    in_flight = sidekiq.acknowledged()[-1] + 1
    server.ok("CLIENT", "KILL", "TYPE", "normal")
    return in_flight


def follow_through_faults(importer, source, cluster, queues):
    """Kills the importer three times and the leader once. Returns the node that was killed."""
    importer.start()
    with Resp(cluster.resp(1), LIMIT_S) as target:
        wait_until(lambda: target.ok("DBSIZE") > KEYS // 10, SLOW_S, "keys are loaded")
    importer.process.kill()
    with timed("loading the snapshot"):
        importer.start()
        importer.says("following 127", limit_s=SLOW_S)
    full_syncs = source.info("sync_full")
    for turn in range(2):
        advance(queues)
        importer.restart()
    leader = cluster.leader()
    cluster.processes[leader].kill()
    advance(queues)
    cluster.start(leader)
    cluster.wait_ready()
    with timed("the comparison"):
        found = importer.verify("--pause-ms", 60000, limit_s=SLOW_S)[0]
    expect(found["same"] >= KEYS and found["changing"]["count"] == 0, found)
    equal(source.info("sync_full"), full_syncs)
    return leader


@case("BullMQ and Sidekiq are moved under load and back, and every job runs once", long_only=True)
def job_queues_move():
    with Redis("--repl-backlog-size", "256mb", "--enable-debug-command", "yes") as source, \
            Serve(3, options=[DEFAULT_SHARDS]) as cluster, contextlib.ExitStack() as stack:
        cluster.start_all()
        fill(source, KEYS)
        original = digest(source, KEYS)
        # Stands for the DNS name or the proxy that clients use.
        name = Relay(source.port, lambda request: time.sleep(LATENCY_S))
        queues = [stack.enter_context(job_queues.JobQueue(kind, [name.address]))
                  for kind in ("BullMQ", "Sidekiq")]
        bullmq, sidekiq = queues
        for queue in queues:
            queue.add(JOBS_MAX)
        advance(queues)

        importer = Importer(source.address, cluster, "--all")
        stack.callback(lambda: importer.process.kill())
        with longest_pauses(queues, "before the cut-over"):
            leader = follow_through_faults(importer, source, cluster, queues)
        with longest_pauses(queues, "at the cut-over"):
            advance(queues)
            result = importer.cut_over()
            name.backend = cluster.resp(leader % 3 + 1)
            at_cut_over = disconnect(source, sidekiq)
            advance(queues, 200)
        note(f"{KEYS} keys; the cut-over took {result['paused_ms']} ms")

        with at_rest(queues):
            source.ok("CLIENT", "UNPAUSE")
            with timed("the export"):
                code, out, err = run([QUORATE, "export", "redis", source.address, "--all",
                                      "--flush", "--url", url_of(cluster)], SLOW_S)
            equal(code, 0, out + err)
            name.backend = source.port
            with Resp(cluster.resp(leader % 3 + 1)) as target:
                at_return = disconnect(target, sidekiq)
        advance(queues, 200)
        with at_rest(queues):
            for queue, may_fail in (bullmq, set()), (sidekiq, {at_cut_over, at_return}):
                equal(len(queue.done()), len(set(queue.done())), "jobs that ran")
                equal(queue.acknowledged(), sorted(set(queue.acknowledged())), "acknowledged jobs")
                equal(queue.unacknowledged() - may_fail, set(),
                      f"jobs that could not be added ({queue.producer_errors()})")
                note(f"{len(queue.done())} jobs, {len(queue.unacknowledged())} not acknowledged")
        equal(digest(source, KEYS), original, "the digest of the other keys")


main()
