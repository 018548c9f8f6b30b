#!/usr/bin/python3
# takes: 60 s
# time limit: 900 s
"""Seeded runs on real, small, unequal file systems: fill, delete and restart, with both engines.

No node may fail, no acknowledged write may be lost, and all replicas must return by themselves.
SMALL_DISKS_SEEDS="7 8" chooses the seeds.
"""
import contextlib
import json
import os
import random
import re
import signal

from chaos import (Cluster, Error, Resp, case, encode, equal, expect, main, mount, need, note,
                   private_mounts, run, scratch_directory, wait_until)
from harness import LONG, QUORATE, SEED, http_get

LIMIT_S = 120
MIB = 1 << 20
RAFT, LEADERLESS = 0, 1
PASSING = "CLUSTERDOWN|OUTCOMEUNKNOWN|TRYAGAIN|BUSY|NOREPLICAS|CAUSAL|NOSPACE|ERR DB index"


class Fleet(Cluster):
    """A node on each file system, and a model of the keys: (keyspace, name) -> (seed, size)."""

    def __init__(self, disks, shards):
        super().__init__(len(disks), ["--shards", str(shards), "--replication", str(len(disks))],
                         {node: disk / "data" for node, disk in disks.items()})
        self.disks = disks
        self.model = {}
        self.started = []

    def start(self, node, env=None, name=None, **changes):
        self.started.append(super().start(node, env, name, **changes))
        return self.started[-1]

    def __exit__(self, kind, *rest):
        for node, process in self.processes.items() if kind else ():
            note("\n".join([f"node {node}:", *process.stderr().splitlines()[-25:]]))
            with contextlib.suppress(OSError):
                page = http_get(self.http(node), "/metrics")[2].decode()
                note(" ".join(re.findall(r"^quorate_((?:disk_|data_|nodes_may).*)", page, re.M)))
        super().__exit__(kind, *rest)

    def restart(self, node, number):
        self.processes[node].stop(number, LIMIT_S)
        self.start(node)
        # A node without space is not ready after a start, because it cannot catch up.
        wait_until(lambda: self.expect_no_failure() or self.pipeline(node, RAFT, [("PING",)]),
                   LIMIT_S, f"node {node} answers")

    def events(self, name):
        return [line for process in self.started for line in process.stderr().splitlines()
                if re.search(f"event=({name}) ", line)]

    def cli(self, *words):
        return run([QUORATE, *words, "--http", f"127.0.0.1:{self.http(1)}"])

    def metric(self, node, name):
        page = http_get(self.http(node), "/metrics", limit_s=LIMIT_S)[2].decode()
        found = re.search(rf"^{name} (\S+)$", page, re.M)
        return float(found.group(1)) if found else None

    def expect_no_failure(self):
        equal(self.events("node_failed|waiting_for_space|flush_failed"), [])
        expect(all(process.is_running() for process in self.processes.values()), "a node exited")

    def pipeline(self, node, keyspace, commands):
        with Resp(self.resp(node), LIMIT_S) as client:
            selected = client.command("SELECT", keyspace)
            if selected != "OK":
                return [selected] * len(commands)
            client.send(b"".join(encode(*words) for words in commands))
            return [client.read() for _ in commands]

    def write(self, node, keyspace, versions, may_refuse=False):
        """Sets or deletes keys until each is acknowledged. False if some lacked space instead."""
        left = dict(versions)
        in_doubt = set()

        def is_settled():
            self.expect_no_failure()
            doubted_before = set(in_doubt)
            in_doubt.update(left)
            replies = self.pipeline(node, keyspace, [
                ("SET", name, value_of(version)) if version else ("DEL", name)
                for name, version in left.items()])
            for name, reply in zip(list(left), replies):
                is_refused = str(reply).startswith("NOSPACE")
                if not isinstance(reply, Error):
                    self.model[keyspace, name] = left.pop(name)
                elif is_refused and may_refuse and name in doubted_before:
                    left[name] = None
                elif is_refused and may_refuse:
                    del left[name]
                else:
                    expect(re.match(PASSING, str(reply)), str(reply))
            return not left
        wait_until(is_settled, LIMIT_S, f"node {node} answers writes")
        return all(self.model.get((keyspace, name)) == versions[name] for name in versions)

    def holds_model(self, node):
        for keyspace, names in batches(self.model, 50):
            level = "local" if keyspace == RAFT else "one"
            replies = self.pipeline(node, keyspace, [("GET", n, "LEVEL", level) for n in names])
            if replies != [value_of(self.model[keyspace, name]) for name in names]:
                return False
        return True

    def await_return(self):
        def has_returned():
            self.expect_no_failure()
            return all(self.metric(node, "quorate_nodes_may_fail") == len(self.disks) // 2
                       and self.metric(node, "quorate_disk_low") == 0 for node in self.disks)
        wait_until(has_returned, LIMIT_S, "all replicas are current")
        for node in self.disks:
            wait_until(lambda n=node: self.holds_model(n), LIMIT_S, f"node {node} has all writes")
        self.expect_no_failure()

    def needed_mib(self, node):
        """What the doctor says that the node needs, or 0."""
        for finding in json.loads(self.cli("doctor", "-o", "json")[1] or "{}").get("findings", []):
            found = re.search(r"needs (\d+) MiB more", json.dumps(finding))
            if found and finding["node"] == node and finding["result"] == "wrong":
                return int(found.group(1))
        return 0


def value_of(version):
    return random.Random(version[0]).randbytes(version[1]) if version else None


def batches(keys, size):
    for keyspace in RAFT, LEADERLESS:
        names = [name for space, name in keys if space == keyspace]
        for first in range(0, len(names), size):
            yield keyspace, names[first:first + size]


def make_disk(size_mib, kind):
    disk = scratch_directory()
    if kind == "tmpfs":
        mount("-t", "tmpfs", "-o", f"size={size_mib}m", "none", disk)
        return disk
    image = scratch_directory() / "image"
    with open(image, "wb") as file:
        file.truncate((size_mib + 8) * MIB)
    equal(run([need("mkfs.ext4"), "-qF", "-m0", "-b4096", "-N1024", "-Jsize=4", image])[0], 0)
    mount("-o", "loop", image, disk)
    image.unlink()
    return disk


@contextlib.contextmanager
def fleet_on(sizes_mib, shards=2, kind="tmpfs"):
    private_mounts()
    disks = {}
    try:
        for node, size in enumerate(sizes_mib, 1):
            disks[node] = make_disk(size, kind)
        with Fleet(disks, shards) as fleet:
            fleet.start_all()
            create = ("keyspace", "create", "loose", "--engine", "leaderless", "--number", "1",
                      "--shards", str(shards), "--rf", str(len(disks)), "--level", "quorum")
            wait_until(lambda: (done := fleet.cli(*create))[0] == 0 or "exists" in done[2],
                       LIMIT_S, "the keyspace is created")
            yield fleet
    finally:
        for disk in disks.values():
            run(["umount", "-l", disk])


def maybe_restart(fleet, rng, chance):
    if rng.random() < chance:
        fleet.restart(rng.choice(list(fleet.disks)), rng.choice([signal.SIGKILL, signal.SIGTERM]))


def fill(fleet, rng, size_mib, keyspaces):
    """Writes about that much through all nodes. A fifth of the writes overwrite a key."""
    value_size = rng.choice([20_000, 100_000, 500_000])
    count = 2 * MIB // value_size
    for batch in range(size_mib // 2):
        names = [f"k{batch if rng.random() < 0.8 else rng.randint(0, batch)}:{i}"
                 for i in range(count)]
        versions = {name: (rng.random(), rng.randint(value_size // 2, value_size * 3 // 2))
                    for name in names}
        fleet.write(rng.choice(list(fleet.disks)), rng.choice(keyspaces), versions, True)
        maybe_restart(fleet, rng, 2 / size_mib)


def delete(fleet, rng, kept_mib):
    """Deletes random keys until so much is left."""
    keys = [key for key, version in fleet.model.items() if version]
    rng.shuffle(keys)
    kept = 0
    while keys and (kept := kept + fleet.model[keys[-1]][1]) < kept_mib * MIB:
        keys.pop()
    for keyspace, names in batches(keys, 100):
        fleet.write(rng.choice(list(fleet.disks)), keyspace, dict.fromkeys(names))
        maybe_restart(fleet, rng, 0.5 * len(names) / len(keys))


def play(seed):
    rng = random.Random(seed)
    small = rng.randint(64, 100)
    # In every other run the second disk fills too, so that writes are refused.
    sizes = [small, small * 4 if seed % 2 == 0 else rng.randint(small, small * 2), small * 5]
    rng.shuffle(sizes)
    keyspaces = [[RAFT, LEADERLESS], [RAFT], [LEADERLESS]][seed % 3]
    kind = rng.choice(["tmpfs", "ext4"])
    note(f"{kind} of {sizes} MiB, keyspaces {keyspaces}")
    with fleet_on(sizes, rng.randint(1, 4), kind) as fleet:
        for _ in range(2 if LONG else 1):
            fill(fleet, rng, small * 5 // 4, keyspaces)
            fleet.restart(sizes.index(small) + 1, rng.choice([signal.SIGKILL, signal.SIGTERM]))
            delete(fleet, rng, small * rng.uniform(0.05, 0.25))
            fleet.await_return()
        note(f"{len(fleet.started)} starts, {len(fleet.events('replica_dropped'))} drops, "
             f"{len(fleet.events('deletions_fetched'))} scans for deletions")


def add_seed(seed):
    @case(f"seed {seed}: no node fills its disk, and all return after deletions and restarts")
    def seeded():
        play(seed)


for each in os.environ.get("SMALL_DISKS_SEEDS", "").split() or range(
        12 * SEED, 12 * SEED + (12 if LONG else 1)):
    add_seed(int(each))


def write_mib(fleet, count):
    for first in range(0, count * 8, 16):
        fleet.write(1, RAFT, {f"k{i}": (random.random(), MIB // 8)
                              for i in range(first, first + 16)})


@case("a node that is too small drops nothing, and returns with the space that doctor asks for")
def doctor_says():
    with fleet_on([400, 400, 64]) as fleet:
        write_mib(fleet, 40)
        # The data, as much for a compaction, 32 MiB, an eighth of these two, and the log.
        missing = 40 + (40 + 32) * 9 // 8 + 4 - 64
        answers = []

        def has_settled():
            """Sizes lag behind the writes, and can count a flush twice just after its end."""
            answers.append(fleet.needed_mib(3))
            return missing - 1 <= answers[-1] < missing + 16
        wait_until(has_settled, LIMIT_S, "the doctor says how much is missing")
        needed = answers[-1]
        note(f"{list(dict.fromkeys(answers))} MiB")
        equal(fleet.events("replica_dropped"), [])
        mount("-o", f"remount,size={64 + needed}m", fleet.disks[3])
        fleet.await_return()


@case("a node returns although it has missed more expired leaderless keys than it can hold",
      long_only=True)
def expired():
    with fleet_on([400, 400, 64]) as fleet:
        write_mib(fleet, 40)
        wait_until(lambda: fleet.needed_mib(3), LIMIT_S, "node 3 needs space")
        for batch in range(30):
            commands = [("SET", f"k{batch}:{i}", random.randbytes(MIB // 8), "PX", 500)
                        for i in range(16)]
            wait_until(lambda c=commands: set(fleet.pipeline(1, LEADERLESS, c)) == {"OK"}, LIMIT_S,
                       "the keys are written")
            fleet.model.update({(LEADERLESS, words[1]): None for words in commands})
        fleet.write(1, LEADERLESS, {"k0:0": (1, 1000)})
        fleet.write(1, RAFT, {name: None for keyspace, name in fleet.model if keyspace == RAFT})
        fleet.await_return()


@case("a node returns after overwrites that free too little each to count as garbage",
      long_only=True)
def shrunk():
    with fleet_on([400, 400, 64], 1) as fleet:
        names = [f"k{i}" for i in range(49_000)]
        for first in range(0, len(names), 1000):
            fleet.write(1, RAFT, {name: (random.random(), 480)
                                  for name in names[first:first + 1000]})
        wait_until(lambda: fleet.metric(3, "quorate_disk_low") == 1
                   and fleet.metric(3, "quorate_data_bytes") > 21 * MIB, LIMIT_S, "node 3 is full")
        fleet.write(1, RAFT, dict.fromkeys(names[:16_000], (1, 1)))
        fleet.await_return()


def kill_learner():
    """False if the learner was promoted before the kill, so that no exchange was needed."""
    with fleet_on([400, 400, 400, 64, 64], 1) as fleet:
        write_mib(fleet, 60)
        wait_until(lambda: fleet.needed_mib(4) and fleet.needed_mib(5), LIMIT_S, "two need space")
        fleet.write(1, RAFT, {name: None for _, name in list(fleet.model)[80:]})
        demoted = wait_until(lambda: fleet.events("replica_demoted"), LIMIT_S, "one is a learner")
        learner, other = (4, 5) if " replica=4 " in demoted[0] else (5, 4)
        fleet.processes[learner].stop(signal.SIGKILL, LIMIT_S)
        wait_until(lambda: fleet.holds_model(other), LIMIT_S, "the other returns")
        changes = sorted(fleet.events("replica_demoted|members_change"))  # By time.
        expect(any(f" replica={other} " in line for line in changes),
               "the other node returned without a demotion")
        fleet.start(learner)
        fleet.await_return()
        return "members_change" not in changes[1]


@case("with five replicas, a full node returns while another is down as a learner", long_only=True)
def absent_learner():
    expect(any(kill_learner() for _ in range(5)), "no voter took the learner's place")


def await_two_voters(fleet, shard_count):
    def has_shrunk():
        changes = "".join(fleet.events("members_change"))
        return all(f"group={group + 1} voters=2 learners=0" in changes
                   for group in range(shard_count))
    wait_until(has_shrunk, LIMIT_S, "every shard shrinks")


def await_moves_and_write(fleet):
    wait_until(lambda: "every shard has a leader" in (status := fleet.cli("status")[1])
               and "moving" not in status, LIMIT_S, "the moves end")
    fleet.write(1, RAFT, {f"new{i}": (i, 100) for i in range(20)})
    wait_until(lambda: fleet.holds_model(3), LIMIT_S, "node 3 serves all writes")


@case("a lower replication factor drops the replicas of a full node", long_only=True)
def fewer_replicas():
    with fleet_on([400, 400, 64], 3) as fleet:
        write_mib(fleet, 60)
        wait_until(lambda: fleet.needed_mib(3), LIMIT_S, "node 3 needs space")
        equal(fleet.cli("keyspace", "alter", "default", "--rf", "2")[0], 0)
        await_two_voters(fleet, 3)
        delete(fleet, random.Random(1), 5)
        await_moves_and_write(fleet)


@case("a drain that needs a full node allows deletions, and ends after them", long_only=True)
def drain_onto_full_node():
    with fleet_on([400, 400, 64], 1) as fleet:
        for keyspace in "default", "loose":
            equal(fleet.cli("keyspace", "alter", keyspace, "--rf", "all")[0], 0)
        write_mib(fleet, 80)
        wait_until(lambda: fleet.needed_mib(3), LIMIT_S, "node 3 needs space")
        equal(fleet.cli("member", "drain", "2", "--no-wait")[0], 0)
        wait_until(lambda: "moving" in fleet.cli("status")[1], LIMIT_S, "the drain begins")
        delete(fleet, random.Random(1), 5)
        await_two_voters(fleet, 1)
        await_moves_and_write(fleet)


@case("copies that exceed a follower's disk do not stop it", long_only=True)
def copies():
    with fleet_on([600, 600, 64], 1) as fleet:
        write_mib(fleet, 2)
        names = [f"copy{i}" for i in range(800)]
        commands = [("COPY", "k0", name, "REPLACE") for name in names]
        wait_until(lambda: set(map(str, fleet.pipeline(1, RAFT, commands))) == {"1"}, LIMIT_S,
                   "all copies are made")
        wait_until(lambda: fleet.needed_mib(3), LIMIT_S, "node 3 needs space")
        fleet.write(1, RAFT, dict.fromkeys(names))
        fleet.await_return()


@case("a node returns although another program has taken its space for compactions",
      long_only=True)
def lost_reserve():
    with fleet_on([600, 600, 160]) as fleet:
        write_mib(fleet, 50)
        fleet.await_return()
        fleet.restart(3, signal.SIGTERM)
        fleet.await_return()
        take_space(fleet.disks[3] / "ballast", 6 * MIB)
        write_mib(fleet, 10)
        delete(fleet, random.Random(1), 2)
        fleet.await_return()


def take_space(path, left):
    status = os.statvfs(path.parent)
    with open(path, "wb") as file:
        os.posix_fallocate(file.fileno(), 0, status.f_bavail * status.f_frsize - left)


@case("a start on a full disk deletes the files that the node can do without")
def spare_files():
    with fleet_on([64, 64, 64], 1) as fleet:
        write_mib(fleet, 2)
        for name in "db/999999.sst", "snapshots/part-0", "wal/spare-99":
            fleet.processes.pop(3).stop(signal.SIGTERM, LIMIT_S)
            take_space(fleet.data_directory(3) / name, 0)
            fleet.start(3)
            fleet.await_return()
        equal(len(fleet.events("spare_files_deleted")), 3)


@case("overwriting a seventh of the disks is never refused while a node is down", long_only=True)
def overwrites():
    with fleet_on([700, 700, 700], 4) as fleet:
        fleet.processes.pop(3).stop(signal.SIGTERM, LIMIT_S)
        for _ in range(10):
            write_mib(fleet, 100)
        equal([fleet.metric(node, "quorate_writes_without_space_total") for node in (1, 2)], [0, 0])
        fleet.start(3)
        fleet.await_return()


main()
