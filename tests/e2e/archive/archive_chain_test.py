#!/usr/bin/python3
"""The archive as a chain: spans, lost catalogs, rival writers, upgrades and counts of requests."""
# takes: 90 s
# time limit: 600 s
import concurrent.futures
import itertools
import json
import re
import shutil
import threading
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, case, contains, equal, expect, http_get, limits_case,
                     main, note, record_limit, run, settled, wait_until)
from helpers import old_clusters, released
from helpers.archiver import LIMIT_S, Archiver, now_ms, time_text, url_of
from helpers.following import Relay
from helpers.s3_mock import error
from helpers.s3_servers import MockS3
from helpers.skewed_clocks import Skewed, wall_clock_env

ONE_SHARD = ["--shards", 1]


def write(cluster, *keys):
    for key in keys:
        equal(settled(cluster.resp(1), "SET", key, 1, limit_s=LIMIT_S), "OK")


def keys_at(archiver, cluster, at, *flags):
    name = f"copy{now_ms()}"
    archiver.restore(at, "--keyspace", "default", "--as", name, *ONE_SHARD, *flags)
    with Resp(cluster.resp(1), LIMIT_S) as client:
        client.ok("SELECT", name)
        return {key.decode() for key in client.ok("KEYS", "*")}


def errors_of(archiver, *words):
    code, out, errors = run([QUORATE, *words], LIMIT_S, env=archiver.env)
    equal(code, 0, out + errors)
    return errors


def with_clock_of(cluster):
    return url_of(cluster) | wall_clock_env(cluster.clock_file(1))


def archive_step_back(cluster):
    """All clocks are an hour ahead for a moment, and a flush follows."""
    def last_ms():
        return archiver.listing()["ranges"][-1]["to_ms"]

    archiver = Archiver(with_clock_of(cluster))
    with archiver:
        write(cluster, "early")
        cluster.shift(cluster.all_nodes(), 3600000)
        archiver.wait(lambda: last_ms() > now_ms() + 3000000, "the archive is ahead")
        cluster.shift(cluster.all_nodes(), 0)
        archiver.wait(lambda: last_ms() <= now_ms(), "a new span can be restored")
        write(cluster, "late")
        now_ms()
        equal(settled(cluster.resp(1), "FLUSHDB", limit_s=LIMIT_S), "OK")
        flushed_ms = now_ms()
        archiver.wait(lambda: last_ms() > flushed_ms, "the flush is archived")
        archiver.stop()
    archiver.env = url_of(cluster)
    return archiver


def expect_two_spans(archiver, cluster, format_number):
    """The flush is undone with the listed words."""
    found = archiver.listing()
    equal(found["format"], format_number)
    contains(found["ranges"][-1]["began"], "clock went back by")
    text = archiver.backup("--list")
    contains(text, "began: the cluster's clock went back")
    ((at, span),) = re.findall(r"undo it with --at (\S+) --span (\d+)", text)
    contains(archiver.restore(at, "--verify-only", code=1), f"--span {span}")
    before_base = found["ranges"][-1]["from_ms"] - 1
    contains(archiver.restore(before_base, "--verify-only", code=1), "clock went back")
    equal(keys_at(archiver, cluster, at, "--span", span), {"early", "late"})
    equal(keys_at(archiver, cluster, at, "--span", found["ranges"][0]["span"]), {"early"})
    archiver.backup("--verify")


@case("when time goes back a span begins, and a time in two spans needs --span")
def time_goes_back():
    with Skewed([0, 0, 0], shards=1) as cluster:
        cluster.start_all()
        expect_two_spans(archive_step_back(cluster), cluster, 2)


@case("a step back is noticed although the clock has made it up when the archiver returns",
      long_only=True)
def unseen_step():
    with Skewed([0, 0, 0], shards=1) as cluster:
        cluster.start_all()
        with Archiver(with_clock_of(cluster)) as archiver:
            cluster.shift(cluster.all_nodes(), 3600000)
            archiver.wait(lambda: archiver.listing()["ranges"][0]["to_ms"] > now_ms() + 3000000,
                          "the archive is ahead")
            write(cluster, "ahead")
            archiver.stop()
        cluster.shift(cluster.all_nodes(), 0)
        with Resp(cluster.resp(1), LIMIT_S) as client:
            wait_until(lambda: client.command("SET", "clock", 1, "PX", 60000) == "OK" and
                       client.command("PEXPIRETIME", "clock") < now_ms() + 600000,
                       LIMIT_S, "the shard follows the clocks")
        corrected_ms = now_ms()
        cluster.shift(cluster.all_nodes(), 7200000)
        with archiver:
            archiver.wait_for_message("clock went back")
        contains(archiver.restore(corrected_ms, "--verify-only", code=1), "--span")


class Counters:
    """Each writer increments its counters in turn, so at any moment they descend by at most 1."""

    KEYS = [[f"w{writer}:{place}" for place in range(8)] for writer in range(6)]

    def __init__(self, cluster):
        self.cluster = cluster
        self.delay_s = 0.05
        self.refuses_pause = False
        relays = [Relay(cluster.http(node), self.on_request) for node in cluster.all_nodes()]
        self.archiver = Archiver(
            {"QUORATE_URL": ",".join(f"http://{one.address}" for one in relays)})

    def on_request(self, request):
        """Lets the writers go on between the reads of two nodes."""
        if b"/v1/cluster/log" in request:
            time.sleep(self.delay_s)
        if self.refuses_pause and b"pause" in request.partition(b"\r\n")[0]:
            raise ConnectionResetError

    def increment(self, keys, is_done):
        with Resp(self.cluster.resp(1), LIMIT_S) as client:
            for key in itertools.cycle(keys):
                if is_done.wait(0.001):
                    return
                client.ok("INCR", key)

    def archive(self, end):
        """Calls `end` while the archiver and the writers run. Returns the archiver's messages."""
        is_done = threading.Event()
        with self.archiver, concurrent.futures.ThreadPoolExecutor(len(self.KEYS)) as pool:
            writers = [pool.submit(self.increment, keys, is_done) for keys in self.KEYS]
            try:
                self.archiver.catch_up()
                end()
            finally:
                is_done.set()
        for writer in writers:
            writer.result(LIMIT_S)
        return self.archiver.process.stderr()

    def restore(self, *flags):
        name = f"copy{now_ms()}"
        self.archiver.restore("latest", "--keyspace", "default", "--as", name, *ONE_SHARD, *flags)
        with Resp(self.cluster.resp(1), LIMIT_S) as client:
            client.ok("SELECT", name)
            return [[int(value or 0) for value in client.ok("MGET", *keys)] for keys in self.KEYS]

    def expect_one_moment(self, *flags):
        restored = self.restore(*flags)
        for counts in restored:
            expect(counts == sorted(counts, reverse=True) and counts[0] > 0 and
                   counts[0] - counts[-1] <= 1, counts)
        return restored


SPREAD = ["--shards", 6, "--replication", 1]


@case("an archiver that stops beside writers ends all shards at one moment")
def stop_beside_writers():
    with Serve(3, SPREAD) as cluster:
        cluster.start_all()
        counters = Counters(cluster)
        for _ in range(2):
            said = counters.archive(counters.archiver.stop)
            expect("different moments" not in said, said)
            equal(counters.expect_one_moment(), counters.restore("--allow-uneven-end"))
            equal(settled(cluster.resp(1), "FLUSHDB", limit_s=LIMIT_S), "OK")


@case("an archiver whose last pause fails says so, and `latest` is still one moment")
def stop_without_pause():
    def stop():
        counters.refuses_pause = True
        counters.archiver.stop()

    with Serve(3, SPREAD) as cluster:
        cluster.start_all()
        counters = Counters(cluster)
        said = counters.archive(stop)
        counters.expect_one_moment("--allow-earlier")  # A slow machine may overrun by a second.
        contains(said, "the writers could not be paused")


@case("if shards end over a second apart, `latest` needs the choice of one moment or all writes")
def uneven_end():
    def lag():
        counters.delay_s = 1.3
        counters.archiver.catch_up()

    with Serve(3, SPREAD) as cluster:
        cluster.start_all()
        counters = Counters(cluster)
        counters.archive(lag)
        counters.delay_s = 0
        refusal = counters.archiver.restore("latest", "--keyspace", 0, "--as", "refused", code=1)
        for part in ("--allow-earlier", "--allow-uneven-end", "Nothing was changed"):
            contains(refusal, part)
        contains(errors_of(counters.archiver, "restore", counters.archiver.destination,
                           "--verify-only"), "--allow-uneven-end")
        moment = counters.expect_one_moment("--allow-earlier")
        every = counters.restore("--allow-uneven-end")
        expect(sum(map(sum, every)) > sum(map(sum, moment)), (every, moment))


@case("an archive without its catalogs is restored and rebuilt, and its end is called unproven")
def lost_catalogs():
    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster)) as archiver:
            write(cluster, "first")
            archiver.stop()
        sound = archiver.listing()
        equal((sound["format"], sound["end_unproven"]), (2, False))
        contains(errors_of(archiver, "backup", archiver.destination, "--rebuild-catalog"), "sound")
        (archiver.destination / "archive.catalog").unlink()
        shutil.rmtree(archiver.destination / "catalogs")
        equal(archiver.listing(), sound | {"end_unproven": True, "end_recorded": False,
                                           "proven": None, "proven_ms": None})
        contains(errors_of(archiver, "restore", archiver.destination, "--verify-only"), "unproven")
        equal(keys_at(archiver, cluster, "latest"), {"first"})
        contains(archiver.backup("--verify", code=1), "--rebuild-catalog")
        for flag in ("--rebuild-catalog", "--verify", "--list"):
            contains(errors_of(archiver, "backup", archiver.destination, flag), "unproven")
        write(cluster, "second")
        with archiver:
            archiver.stop()
        equal((archiver.listing()["gaps"], archiver.listing()["end_unproven"]), ([], False))
        equal(keys_at(archiver, cluster, "latest"), {"first", "second"})


@case("the loss of the last segments is noticed, or the restore says that it would not be")
def lost_tail():
    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster)) as archiver:
            write(cluster, "the last key")
            archiver.wait_until_proven()
        listing = archiver.listing()
        equal((listing["end_recorded"], listing["end_unproven"]), (False, False))
        contains(archiver.backup("--list"), f"proven up to {listing['proven']}")
        contains(errors_of(archiver, "restore", archiver.destination, "--verify-only"),
                 f"proven only up to {listing['proven']}")
        segments = sorted(archiver.destination.glob("log/*/*.segment"))
        tail = list(itertools.dropwhile(lambda path: b"the last key" not in path.read_bytes(),
                                        segments))
        for path in tail:
            path.unlink()
        contains(archiver.restore("latest", "--verify-only", code=1), f"{tail[0]} is missing")
        with archiver:
            archiver.stop()
        expect(archiver.listing()["end_recorded"] and "proven" not in archiver.backup("--list"))
        errors = errors_of(archiver, "restore", archiver.destination, "--verify-only")
        expect("proven" not in errors, errors)
        equal(keys_at(archiver, cluster, "latest"), {"the last key"})


@case("on S3, a lost tail behind the last catalog is announced, and the next archiver repairs it")
def unproven_tail():
    def refuse_catalogs(request):
        if request.operation == "put" and request.key.endswith(".catalog"):
            return error(403, "AccessDenied")

    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, destination=s3.url("archive")) as archiver:
            write(cluster, "proven")
            archiver.wait_until_proven()
            s3.fault_for = refuse_catalogs
            archiver.catch_up()
            kept = set(s3.objects)
            write(cluster, "lost")
            lost_ms = archiver.catch_up()
            expect(archiver.listing()["proven_ms"] < lost_ms)
        with s3.mutex:  # A new secret refuses any request of the dead archiver that arrives late.
            s3.secret = archiver.env["AWS_SECRET_ACCESS_KEY"] = "another secret"
            s3.fault_for = lambda request: None
            for key in set(s3.objects) - kept:
                del s3.objects[key]
        contains(errors_of(archiver, "restore", archiver.destination, "--verify-only"),
                 "proven only up to")
        equal(keys_at(archiver, cluster, "latest"), {"proven"})
        with archiver:
            archiver.stop()
        equal(keys_at(archiver, cluster, "latest"), {"proven", "lost"})


@case("if no catalog follows the first base, the listing and a restore say that nothing is proven")
def nothing_proven():
    def refuse_later_catalogs(request):
        if request.operation == "put" and request.key.endswith(".catalog") and any(
                key.endswith(".segment") for key in list(s3.objects)):
            return error(403, "AccessDenied")

    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        s3.fault_for = refuse_later_catalogs
        with Archiver(url_of(cluster) | s3.env, destination=s3.url("archive")) as archiver:
            listing = archiver.listing()
        equal((listing["proven_ms"], listing["end_unproven"]), (None, False))
        contains(archiver.backup("--list"), "no part of it is proven")
        contains(errors_of(archiver, "restore", archiver.destination, "--verify-only"),
                 "no part of the end of the archive is proven")


@case("an archiver refuses to continue an archive whose bases are newer than its log")
def lost_log():
    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        write(cluster, "first")
        with Archiver(url_of(cluster)) as archiver:
            archiver.stop()
        for folder in ("log", "catalogs"):
            shutil.rmtree(archiver.destination / folder)
        for flag in ("--follow", "--rebuild-catalog"):
            contains(archiver.backup(flag, code=1), "00000001 is newer than the archive's log")
        archiver.quorate("restore", archiver.destination / "bases/00000001", "--verify-only")


@case("a commit of a dead archiver that arrives late does not count")
def late_request():
    is_sent, may_arrive = threading.Event(), threading.Event()
    late = []

    def delay_one_commit(request):
        if request.operation == "put" and request.key.endswith(".segment") and not late:
            late.append(request.key)
            is_sent.set()
            may_arrive.wait(LIMIT_S)

    def note_condition(request, original):
        answer = original(request)
        if may_arrive.is_set() and request.key == late[0] and request.operation == "put":
            late.append(answer and answer.status)
        return answer

    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, destination=s3.url("archive")) as archiver:
            s3.fault_for = delay_one_commit
            write(cluster, "first")
            archiver.wait(is_sent.is_set, "a commit is on its way")
        write(cluster, "second")
        with archiver:
            original = s3.failed_condition
            s3.failed_condition = lambda request: note_condition(request, original)
            may_arrive.set()
            archiver.wait(lambda: len(late) > 1, "the late commit arrives")
            equal(late[1], 412)
            archiver.stop()
        archiver.backup("--verify")
        equal(keys_at(archiver, cluster, "latest"), {"first", "second"})


@case("the archivers of both releases continue each other's archive, also through an upgrade",
      long_only=True)
def upgrade():
    with released.Mixed(1, ONE_SHARD) as cluster:
        cluster.start_all_released()
        old = Archiver(url_of(cluster))
        old.program = released.program()
        new = Archiver(url_of(cluster), destination=old.destination)
        keys, history = set(), []

        def follow(archiver, key):
            write(cluster, key)
            keys.add(key)
            history.append((archiver.catch_up(), set(keys)))

        for archiver, key in ((old, "old"), (new, "new"), (old, "old again")):
            with archiver:
                follow(archiver, key)
                archiver.stop()
        cluster.upgrade(1)
        with new:
            follow(new, "before finalizing")
            wait_until(lambda: run([QUORATE, "upgrade", "finalize"], env=new.env)[0] == 0,
                       LIMIT_S, "the upgrade is finalized")
            follow(new, "after finalizing")
        equal((new.listing()["gaps"], len(new.listing()["bases"])), ([], 1))
        new.backup("--verify")
        for at, expected in history:
            equal(keys_at(new, cluster, at), expected)


@case("a stored archive of 0.4.0 goes on without a gap when its cluster is upgraded")
def stored_archive():
    with Serve(1, ONE_SHARD) as cluster:
        history = old_clusters.unpack("0.4.0", "archived", cluster.directory)["history"]
        archiver = Archiver(url_of(cluster), "--retain-s", "3650d",
                            destination=cluster.directory / "archive")
        equal(archiver.listing()["format"], 1)
        old_clusters.upgrade(cluster)
        with archiver:
            archiver.wait(lambda: archiver.listing()["format"] == 2, "the archive is in format 2")
            write(cluster, "new")
            history.append((archiver.catch_up(), ["archived", "logged", "new"]))
        equal(archiver.listing()["gaps"], [])
        archiver.backup("--verify")
        for at, expected in history:
            equal(keys_at(archiver, cluster, at), set(expected))


@case("a stored archive of 0.4.0 in which time goes back restores both of its spans")
def stored_spans():
    with Serve(1, ONE_SHARD) as cluster:
        old_clusters.unpack("0.4.0", "archive-spans", cluster.directory)
        cluster.start_all()
        expect_two_spans(Archiver(url_of(cluster), destination=cluster.directory / "archive"),
                         cluster, 1)


@case("a flush is listed under the name that its keyspace had, also around a swap")
def swapped():
    with Serve(1, ONE_SHARD) as cluster:
        cluster.start_all()
        with Resp(cluster.resp(1), LIMIT_S) as client:
            client.ok("SELECT", 1)
            client.ok("SET", "key", 1)
            with Archiver(url_of(cluster)) as archiver:
                archiver.stop()
            for command in (["FLUSHDB"], ["SWAPDB", 0, 1], ["SET", "key", 2], ["FLUSHDB"]):
                client.ok(*command)
                now_ms()
        with archiver:
            archiver.catch_up()
        equal([event["keyspace"] for event in archiver.listing()["events"]], ["db1", "db1"])


@case("an archive is retired after `recover`, and by its name once its destination is gone")
def retire():
    def known():
        return {one["name"] for one in
                json.loads(http_get(cluster.http(1), "/v1/cluster/archives")[2])["archives"]}

    with Serve(3, ONE_SHARD) as cluster:
        cluster.start_all()
        with Archiver(url_of(cluster)) as kept, Archiver(url_of(cluster)) as deleted:
            kept.stop()
        names = [archiver.listing()["archive"] for archiver in (kept, deleted)]
        shutil.rmtree(deleted.destination)
        for process in cluster.processes.values():
            process.stop()
        cluster.recover_alone(1)
        cluster.start(1)
        cluster.wait_ready([1])
        equal(known(), set(names))
        kept.backup("--retire")
        contains(deleted.backup("--retire", code=1), f"quorate backup {names[1]} --retire")
        deleted.quorate("backup", names[1], "--retire")
        equal(known(), set())


@case("a busy cluster makes a PUT a second, and an idle one under 10,000 a day", long_only=True)
def requests():
    def puts_a_second(seconds, action):
        count, began = len(s3.requests("put")), time.monotonic()
        while time.monotonic() < began + seconds:
            action()
            time.sleep(0.1)
        return (len(s3.requests("put")) - count) / (time.monotonic() - began)

    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, destination=s3.url("archive")) as archiver:
            s3.log.clear()
            busy = puts_a_second(20, lambda: write(cluster, "key"))
            expect(any(one.key.endswith(".catalog") for one in s3.requests("put")), "no catalog")
            puts_a_second(90, lambda: None)  # The last checksum comes, and commits slow down.
            idle = puts_a_second(100, lambda: None) * 86400
            # The restore waits for the commit that reaches its time.
            contains(archiver.restore(now_ms(), "--verify-only"), "of 1 key;")
            write(cluster, "after the pause")
            written = time.time()

            def stored_at():
                return [one[-1] for key, one in list(s3.objects.items())
                        if key.endswith(".segment") and b"after the pause" in one.body]
            archiver.wait(stored_at, "the write is stored")
        record_limit("seconds until a write after the pause is stored", stored_at()[0] - written, 5)
        note(f"{busy:.2f} PUTs a second when busy, and {idle:.0f} a day when idle")
        expect(0 < busy < 1.2 and 0 < idle < 10000, (busy, idle))


@case("a restore waits for a time that the archiver on S3 has yet to commit, but not for ever")
def idle_tail():
    with Serve(1, ONE_SHARD) as cluster, MockS3() as s3:
        cluster.start_all()
        with Archiver(url_of(cluster) | s3.env, destination=s3.url("archive")) as archiver:
            def has_waited():
                code, _, errors = run([QUORATE, "restore", archiver.destination, "--verify-only",
                                       "--at", time_text(now_ms())], LIMIT_S, env=archiver.env)
                return code == 0 and "waiting for the archiver's next commit" in errors
            archiver.wait(has_waited, "a restore of the present succeeds")
            future = now_ms() + 3600_000
            contains(archiver.restore(future, "--verify-only", code=1), "after the end")


limits_case("the loss of an idle site loses at most 5 s of writes")

if __name__ == "__main__":
    main()
