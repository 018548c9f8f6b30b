#!/usr/bin/python3
# takes: 25 s
# time limit: 600 s
"""Restores to a point in time after kills, reshards, wrong clocks and the loss of all disks."""
import random
import shutil
import signal
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Process, Resp, Serve, case, contains, equal, expect,
                     limits_case, main, new_directory, note, record_limit, wait_until)
from helpers.archiver import now_ms, url_of
from helpers.point_in_time import LIMIT_S, Archive, at_node, quorate, select
from helpers.s3_servers import Minio
from helpers.skewed_clocks import Skewed
from helpers.tls_harness import Authority, TlsServe, context
from helpers.transfer_history import Transfers, read_accounts

FILLER = {b"filler %d" % i: b"%06d" % i * 300 for i in range(6000 if LONG else 300)}
# Large enough that a RENAME to another shard stages its pages.
LARGE = [b"%05d" % i * 40 for i in range(2000)]
LARGE_NAMES = [f"large {i}" for i in range(4)]


def fill(cluster):
    with select(cluster, 0) as client:
        words = [word for pair in FILLER.items() for word in pair]
        for at in range(0, len(words), 600):
            wait_until(lambda at=at: client.command("MSET", *words[at:at + 600]) == "OK", LIMIT_S,
                       "MSET")
        client.ok("RPUSH", LARGE_NAMES[0], *LARGE)


def rename_large(client):
    client.command("RENAME", *random.sample(LARGE_NAMES, 2))
    time.sleep(0.05 if LONG else 0.3)


def check_filled(client):
    expect(client.ok("MGET", *FILLER) == list(FILLER.values()), "a key was lost in a reshard")
    lists = sorted(client.ok("LRANGE", name, 0, -1) for name in LARGE_NAMES)
    expect(lists == [[], [], [], LARGE], f"the renamed list: {[len(one) for one in lists]}")


def await_transfers(transfers, count=300 if LONG else 30):
    wanted = transfers.acknowledged + count
    wait_until(lambda: transfers.acknowledged >= wanted, LIMIT_S, "transfers go on")


def kill_leader(cluster, transfers):
    node = cluster.leader()
    cluster.processes[node].kill()
    await_transfers(transfers)
    cluster.start(node)
    cluster.wait_ready()


def reshard(cluster, count):
    """When it began and ended."""
    began_ms = now_ms()
    quorate("reshard", "default", "--shards", count, *at_node(cluster))
    return began_ms, now_ms()


def check_times(archive, cluster, transfers, times):
    archive.catch_up()
    equal(archive.listing()["gaps"], [])
    with select(cluster, 0) as client:
        committed = read_accounts(client)
    misses_ms = []
    with Serve(1, ["--shards", 1]) as target:
        target.start_all()
        for at_ms in times:
            client, warnings = archive.copy(target, at_ms)
            with client:
                misses_ms.append(transfers.check_cut(read_accounts(client), committed, at_ms))
                check_filled(client)
                client.ok("FLUSHDB")
            expect(misses_ms[-1] < 1000, f"the cut misses {at_ms} by {misses_ms[-1]} ms")
            expect("left out" not in warnings, warnings)
    note(f"{transfers.acknowledged} transfers, {len(times)} restores from "
         f"{len(archive.listing()['bases'])} bases; the worst cut is {max(misses_ms)} ms off")
    return committed


def connector(cluster):
    return lambda: Resp(cluster.resp(random.choice(cluster.all_nodes())), 60)


@case("restores to random times are consistent cuts, through kills, reshards and clock offsets")
def random_times():
    with Skewed([-100, 0, 100], shards=8) as cluster:
        cluster.start_all()
        fill(cluster)
        transfers = Transfers(connector(cluster), [rename_large])
        with Archive(cluster) as archive:
            with transfers:
                await_transfers(transfers)
                kill_leader(cluster, transfers)
                archive.process.kill()
                reshards = [reshard(cluster, 11)]
                archive.start()
                if LONG:
                    kill_leader(cluster, transfers)
                    reshards.append(reshard(cluster, 6))
                    archive.process.kill()
                    kill_leader(cluster, transfers)
                    archive.start()
                    reshards.append(reshard(cluster, 8))
                await_transfers(transfers)
            whole = (archive.listing()["ranges"][0]["from_ms"], now_ms())
            spans = [whole] * 29 + reshards * 7 if LONG else [whole, whole, *reshards]
            committed = check_times(archive, cluster, transfers,
                                    [random.randint(*span) for span in spans])
    # Half of one transfer is undone, so the check must fail.
    amount, names = committed[0]
    committed[0] = (amount - transfers.history[names[-1]].changes[0], names[:-1])
    try:
        transfers.check_whole(committed)
    except AssertionError as failure:
        contains(str(failure), "is torn")
    else:
        expect(False, "a torn cut has passed")


@case("a base that is taken during a reshard restores, from its first millisecond on",
      long_only=True)
def base_in_reshard():
    with Serve(4, ["--shards", 5, "--reshard-pace", 1]) as cluster:
        cluster.start_all()
        fill(cluster)
        with Transfers(connector(cluster), [rename_large]) as transfers:
            moving = Process([QUORATE, "reshard", "default", "--shards", 3, *at_node(cluster)],
                             cluster.directory, "reshard")
            await_transfers(transfers, 30)
            with Archive(cluster) as archive:
                equal(moving.wait(600), 0)
                transfers.stop()
                manifest = next(archive.destination.rglob("manifest.json")).read_text()
                contains(manifest, '"begun":true', "the map of the base")
                first_ms = archive.listing()["ranges"][0]["from_ms"]
                check_times(archive, cluster, transfers,
                            [first_ms, *(random.randint(first_ms, now_ms()) for _ in range(5))])


@case("a cut never falls between a RENAME's decision and the pages that it has staged",
      long_only=True)
def staged_pages():
    with Skewed([-100, 0, 100], shards=8) as cluster:
        cluster.start_all()
        client = select(cluster, 0)
        client.ok("RPUSH", 0, *LARGE)
        with Archive(cluster) as archive:
            began_ms = now_ms()
            for i in range(30):
                client.ok("RENAME", i, i + 1)
            ended_ms = archive.catch_up()
        for _ in range(40):
            report, _ = archive.restore_to(cluster, random.randint(began_ms, ended_ms),
                                           "--verify-only")
            equal(report["keys"], 1)


@case("after clocks were ahead, later times restore exactly, and times in between are refused",
      long_only=True)
def rewound_clocks():
    with Skewed([0, 0, 0], shards=1) as cluster:
        cluster.start_all()
        with Archive(cluster) as archive, select(cluster, 0) as client:
            def shift(by_ms):
                cluster.shift(cluster.all_nodes(), by_ms)
                wait_until(lambda: client.command("SET", "clock", 1, "PX", 60000) == "OK" and abs(
                    client.command("PEXPIRETIME", "clock") - 60000 - by_ms - now_ms()) < 1000,
                    LIMIT_S, "the shard follows the clocks")
            client.ok("APPEND", "key", "a")
            shift(3600000)
            client.ok("APPEND", "key", "b")
            ahead_ms = now_ms()
            archive.catch_up()
            shift(0)
            client.ok("APPEND", "key", "c")
            corrected_ms = now_ms()
            client.ok("APPEND", "key", "d")
            archive.catch_up()
            contains(archive.restore_to(cluster, ahead_ms, "--keyspace", "default", "--as", "early",
                                        code=1)[1], "clock was ahead")
            for at_ms, value in ((ahead_ms, b"a"), (corrected_ms, b"abc"), (None, b"abcd")):
                flags = ["--allow-earlier"] if at_ms == ahead_ms else []
                copy, warnings = archive.copy(cluster, at_ms, flags=flags)
                equal(copy.ok("GET", "key"), value)
                equal("clock was ahead" in warnings, at_ms == ahead_ms, warnings)


@case("with all disks deleted, a new cluster comes back from MinIO, with TLS, users and encryption")
def site_lost():
    authority = Authority()
    key = new_directory() / "key"
    key.touch(0o600)
    key.write_text(random.randbytes(32).hex())

    def new_cluster():
        """Each node hashes each password, which takes most of this case's time."""
        return TlsServe(3 if LONG else 1, context(authority.ca),
                        [*authority.flags(), "--shards", 4])

    def connect(cluster):
        client = cluster.client(random.choice(cluster.all_nodes()))
        client.socket.settimeout(LIMIT_S)
        return client

    def log_in(cluster):
        client = connect(cluster)
        if client.command("AUTH", "bank", "secret") != "OK":
            raise ConnectionError("the node does not know the user yet")
        return client

    with Minio() as s3, new_cluster() as old, new_cluster() as new:
        old.start_all()
        admin = connect(old)
        admin.ok("ACL", "SETUSER", "archiver", "on", ">copy" if LONG else "nopass", "+@backup")
        env = {**s3.env, **url_of(old, scheme="https"),
               "QUORATE_TLS_CA": str(authority.ca), "QUORATE_USER": "archiver",
               "QUORATE_PASSWORD": "copy", "QUORATE_ENCRYPTION_KEY_FILE": str(key)}
        with Archive(old, destination=s3.url("site"), env=env) as archive:
            admin.ok("ACL", "SETUSER", "bank", "on", ">secret", "~*", "+@all")
            wait_until(lambda: log_in(old), LIMIT_S, "a login").ok("ACL", "SETUSER", "default",
                                                                   "off")
            with Transfers(lambda: log_in(old)) as transfers:
                await_transfers(transfers)
                covered_ms = archive.catch_up()
                time.sleep(random.uniform(6, 8) if LONG else 0.3)
                for process in (archive.process, *old.processes.values()):
                    process.send_signal(signal.SIGKILL)
                lost_ms = now_ms()
        for node, process in old.processes.items():
            process.kill()
            shutil.rmtree(old.data_directory(node))
        new.start_all()
        report, _ = archive.restore_to(new, None)
        equal(report["open"], False)
        contains(str(new.client().command("GET", "x")), "NOAUTH")
        accounts = read_accounts(wait_until(lambda: log_in(new), LIMIT_S, "a login"))
        first_lost_ms = transfers.first_lost_ms(transfers.check_whole(accounts))
        expect(first_lost_ms >= covered_ms, "a write that the listing covered is lost")
        record_limit("seconds of writes lost", max(0, lost_ms - first_lost_ms) / 1000, 5)


limits_case("the loss of a site loses less than 5 s of writes")

main()
