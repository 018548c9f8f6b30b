#!/usr/bin/python3
# takes: 60 s
"""An archive agrees with the cluster that it comes from, or says that it does not."""
import json
import random
import re
import shutil

import e2e_path  # noqa: F401
from harness import QUORATE, ROOT, Serve, case, contains, equal, expect, main, new_directory, run
from helpers import redis_values
from helpers.archiver import LIMIT_S, Archiver, url_of
from helpers.point_in_time import select
from helpers.s3_mock import error
from helpers.s3_servers import MockS3


def started(*flags, nodes=1):
    cluster = Serve(nodes, ["--shards", 1, *flags])
    cluster.start_all()
    return cluster


def write(cluster, prefix, count):
    client = select(cluster, 0)
    for number in range(count):
        client.ok("SET", f"{prefix}{number}", number)


def rehearse(archiver, *flags):
    return json.loads(archiver.restore("latest", "--verify-only", "-o", "json", *flags))


def take_snapshot(cluster):
    cluster.processes[1].stop()
    snapshot = new_directory() / "snapshot"
    shutil.copytree(cluster.data_directory(1), snapshot)
    cluster.start_all()
    return snapshot


def revert(cluster, snapshot):
    cluster.processes[1].stop()
    shutil.rmtree(cluster.data_directory(1))
    shutil.copytree(snapshot, cluster.data_directory(1))
    cluster.start_all()


def restart(cluster):
    cluster.processes[1].stop()
    cluster.start_all()


def gauges(path):
    samples = re.findall(r"^(\w+) (.+)$", path.read_text(), re.M)
    return {name: float(value) for name, value in samples}


def revert_and_resume(is_abandoned_in_base, real_count):
    with started() as cluster:
        write(cluster, "common", 3)
        snapshot = take_snapshot(cluster)
        write(cluster, "abandoned", 20 if is_abandoned_in_base else 0)
        with Archiver(url_of(cluster)) as archiver:
            write(cluster, "abandoned", 0 if is_abandoned_in_base else 20)
            archiver.catch_up()
            archiver.stop()
            revert(cluster, snapshot)
            write(cluster, "real", real_count)
            archiver.start()
            archiver.catch_up()
            equal(rehearse(archiver)["keys"], 3 + real_count)
            contains(archiver.backup("--list"), "the history forked")


@case("a cluster that is reverted to a disk snapshot gets a gap, and not a spliced log")
def reverted():
    revert_and_resume(False, 100)


@case("until the history after a revert has a base, `latest` needs consent and fails a rehearsal")
def reverted_without_base():
    with started() as cluster:
        snapshot = take_snapshot(cluster)
        with Archiver(url_of(cluster)) as archiver:
            write(cluster, "abandoned", 5)
            archiver.catch_up()
            archiver.stop()
            equal(rehearse(archiver)["earlier"], False)
            revert(cluster, snapshot)
            write(cluster, "real", 20)
            for number in range(2, 20):  # No base can be stored under these names.
                (archiver.destination / f"bases/{number:08}").touch()
            archiver.start()
            archiver.wait_for_message("will be taken again")
            archiver.stop()
        path = new_directory() / "quorate.prom"
        refusal = archiver.restore("latest", "--verify-only", "--metrics-file", path, code=1)
        expect("has no base yet" in refusal and "--allow-earlier or --span 0" in refusal, refusal)
        equal(gauges(path)["quorate_rehearsal_success"], 0)
        contains(archiver.restore("latest", "--keyspace", 0, "--as", "copy", code=1),
                 "Nothing was changed")
        for flags, is_earlier in ((["--allow-earlier"], True), (["--span", 0], False)):
            result = rehearse(archiver, *flags, "--metrics-file", path)
            equal((result["keys"], result["earlier"], gauges(path)["quorate_rehearsal_success"]),
                  (5, is_earlier, int(not is_earlier)))


@case("a revert is noticed if the abandoned writes are only in the base", long_only=True)
def reverted_before_base():
    revert_and_resume(True, 100)


@case("a revert is noticed if the new log is shorter, or as long", long_only=True)
def reverted_and_short():
    revert_and_resume(False, 5)
    revert_and_resume(False, 20)


def wait_all_compared(archiver):
    def is_all_compared():
        compared = rehearse(archiver)["compared"]
        return compared["share"] == 1 and compared["later_entries"] == 0
    archiver.catch_up()
    archiver.wait(is_all_compared, "the checksums cover all data")


def compares_all(nodes):
    with started("--checksum-every-ms", 200, nodes=nodes) as cluster:
        with Archiver(url_of(cluster)) as archiver:
            archiver.quorate("keyspace", "create", "later", "--number", 1, "--shards", 2)
            write(cluster, "key", 50)
            redis_values.fill(select(cluster, 1))
            wait_all_compared(archiver)
            path = new_directory() / "quorate.prom"
            contains(archiver.restore("latest", "--verify-only", "--metrics-file", path),
                     "compared with the source: 100.0 %")
            found = gauges(path)
            equal((found["quorate_rehearsal_success"], found["quorate_rehearsal_compared_ratio"]),
                  (1, 1))
            alerts = (ROOT / "packaging" / "alerts.yml").read_text()
            expect(set(re.findall(r"quorate_rehearsal_\w+", alerts)) <= set(found), found)


@case("a replay matches the checksums of a single node, also in shards newer than the base")
def compared_alone():
    compares_all(1)


@case("a replay matches the checksums of three replicas", long_only=True)
def compared_with_replicas():
    compares_all(3)


@case("keys and collections that are written after the last checksum do not count as compared")
def replaced():
    with started("--checksum-every-ms", 200) as cluster, Archiver(url_of(cluster)) as archiver:
        write(cluster, "key", 100)
        wait_all_compared(archiver)
        cluster.options[-1] = 0
        restart(cluster)
        write(cluster, "key", 50)
        archiver.catch_up()
        share = rehearse(archiver)["compared"]["share"]
        expect(0.45 < share < 0.55, share)
        client = select(cluster, 0)
        client.ok("FLUSHDB")
        client.ok("SADD", "set", *range(500))
        archiver.catch_up()
        equal(rehearse(archiver)["compared"]["share"], 0)


@case("a collection that has changed after the last checksum does not count as compared")
def changed_collection():
    def fill(key):
        select(cluster, 0).ok("HSET", key, *(word for field in range(500)
                                             for word in (field, random.randbytes(100))))

    with started("--checksum-every-ms", 200) as cluster, Archiver(url_of(cluster)) as archiver:
        fill("changed")
        fill("unchanged")
        wait_all_compared(archiver)
        cluster.options[-1] = 0
        restart(cluster)
        fill("changed")
        archiver.catch_up()
        share = rehearse(archiver)["compared"]["share"]
        expect(0.45 < share < 0.55, share)


@case("a checksum of a part of a shard counts only for the keys that it has hashed",
      long_only=True)
def partly_compared():
    def fill():
        for key in range(24):  # A step hashes 16 of them, so a round has two steps.
            select(cluster, 0).ok("SET", key, bytes(1 << 19))

    def share_at(at_ms):
        report = json.loads(archiver.restore(at_ms, "--verify-only", "-o", "json"))
        return report["compared"]["share"]

    def compare_all():
        """The archiver may miss a step's result, so a small write asks for further rounds."""
        archiver.catch_up()
        archiver.wait(lambda: select(cluster, 0).ok("INCR", "small") and share_at("latest") > 0.99,
                      "a whole round has matched")
        return archiver.listing()["ranges"][-1]["to_ms"]

    with started("--checksum-every-ms", 1500) as cluster, Archiver(url_of(cluster)) as archiver:
        fill()
        compare_all()
        cluster.options[-1] = 0
        restart(cluster)
        fill()
        none_ms = archiver.catch_up()
        cluster.options[-1] = 1500
        restart(cluster)
        all_ms = compare_all()
        archiver.stop()
    share = share_at(none_ms)
    expect(share < 0.01, share)
    while not 0.01 < share < 0.99 and none_ms + 1 < all_ms:  # Bisects for a time between two steps.
        middle_ms = (none_ms + all_ms) // 2
        share = share_at(middle_ms)
        none_ms, all_ms = (middle_ms, all_ms) if share <= 0.01 else (none_ms, middle_ms)
    expect(abs(share - 2 / 3) < 0.02 or abs(share - 1 / 3) < 0.02, share)


@case("a rehearsal fails if the previous base cannot be replayed, unless it is unreadable")
def previous_base_fails():
    def rehearse_with_small_files():
        return run(["sh", "-c", 'trap "" XFSZ; ulimit -f 2048; exec "$@"', "sh", QUORATE, "restore",
                    archiver.destination, "--verify-only"], LIMIT_S)

    with started() as cluster:
        select(cluster, 0).ok("SET", "large", random.randbytes(4 << 20))
        with Archiver(url_of(cluster)) as archiver:
            select(cluster, 0).ok("DEL", "large")
            take_base(archiver)
    code, _, errors = rehearse_with_small_files()
    equal(code, 1, errors)
    contains(errors, "File too large")
    (archiver.destination / "bases/00000001/manifest.json").unlink()
    code, _, errors = rehearse_with_small_files()
    equal(code, 0, errors)
    contains(errors, "is not compared with the log before it")


@case("a segment that is refused once fails the restore, instead of hiding the later checksums")
def unreadable_once():
    marker = random.randbytes(32)
    with started("--checksum-every-ms", 200) as cluster, MockS3() as s3:
        with Archiver(url_of(cluster) | s3.env, destination=s3.url("archive")) as archiver:
            archiver.catch_up()
            select(cluster, 0).ok("SET", "first", marker)
            archiver.catch_up()
            write(cluster, "key", 10)
            wait_all_compared(archiver)
            archiver.stop()
        refused = min(key for key, stored in s3.objects.items() if marker in stored.body)
        asked = []  # The base's rows, and the segments after them.

        def refuse_in_first_pass(request):
            if request.key.endswith(".rows"):
                asked[:] = [request.key]
            elif asked and request.key.endswith(".segment"):
                asked.append(request.key)
                if request.key == refused and asked.count(asked[1]) == 1:
                    return error(403, "AccessDenied")
            return None
        s3.fault_for = refuse_in_first_pass
        contains(archiver.restore("latest", "--verify-only", code=1), refused.split("/")[-1])


@case("without checksums a restore says so and succeeds, and a rehearsal compares the next base")
def not_compared():
    with started("--checksum-every-ms", 0) as cluster, Archiver(url_of(cluster)) as archiver:
        redis_values.fill(select(cluster, 0))
        archiver.catch_up()
        result = rehearse(archiver)
        equal((result["verified"], result["compared"]["share"], result["compared"]["checksums"]),
              (True, 0, 0))
        contains(archiver.restore("latest", "--verify-only"), "not compared with the source")
        contains(archiver.restore("latest", "--verify-only", "--metrics-file",
                                  new_directory() / "missing" / "file", code=1), "cannot write")
        take_base(archiver)
        equal(rehearse(archiver)["compared"]["base_shards"], 1)


def take_base(archiver):
    archiver.stop()
    archiver.flags = ("--base-interval-s", 1)
    archiver.start()
    archiver.wait_for_message("bases/00000002 is complete")
    archiver.stop()


@case("a log of another history fails the comparison, with checksums and with the next base")
def mismatch():
    # Both histories end with an election at one index, so the archiver can compare only its term.
    with started("--checksum-every-ms", 0) as cluster:
        write(cluster, "common", 3)
        snapshot = take_snapshot(cluster)
        write(cluster, "abandoned", 20)
        restart(cluster)
        with Archiver(url_of(cluster)) as archiver:
            archiver.stop()
            revert(cluster, snapshot)
            write(cluster, "real", 20)
            cluster.options[-1] = 200  # Checksums begin only now, so both logs are equally long.
            restart(cluster)
            archiver.start()
            archiver.catch_up()
            write(cluster, "more", 1)
            archiver.wait(lambda: rehearse(archiver, "--ignore-mismatch")["compared"]["mismatches"],
                          "a checksum is archived")
            path = new_directory() / "quorate.prom"
            contains(archiver.restore("latest", "--verify-only", "--metrics-file", path, code=1),
                     "differs from the cluster's checksum at log entry")
            equal(gauges(path)["quorate_rehearsal_success"], 0)
            ignored = rehearse(archiver, "--ignore-mismatch", "--metrics-file", path)
            equal((ignored["verified"], gauges(path)["quorate_rehearsal_success"]), (False, 0))
            said = archiver.restore("latest", "--keyspace", 0, "--as", "kept", "--ignore-mismatch")
            expect("NOT verified" in said and "and verified" not in said, said)
            contains(archiver.restore("latest", "--keyspace", 0, "--as", "copy", code=1),
                     "Nothing was changed")
            # With one shard a base logs no pause, so it is compared before the last checksum is.
            archiver.quorate("keyspace", "drop", "kept", "--force")
            take_base(archiver)
            second_ms = archiver.listing()["bases"][1]["time_ms"]  # A third may have followed.
            contains(archiver.restore(second_ms, "--verify-only", code=1), "from bases/00000002")


main()
