#!/usr/bin/python3
# takes: 40 s
# time limit: 1200 s
"""Seeded histories with clock steps, reverted disks, `recover` and kills, archived under writes.

Then objects of the archive are damaged or removed in turn. Every restore must give the true state
of its time, or fail and name the cause; `latest` is the state at the end. The seed fixes the
faults, but not the scheduling.
"""
import collections
import contextlib
import itertools
import json
import math
import random
import re
import shutil
import struct
import threading
import time

import e2e_path  # noqa: F401
from harness import (LONG, QUORATE, Error, Resp, Serve, case, encode, equal, expect, main,
                     new_directory, note, run, wait_until)
from helpers.archiver import LIMIT_S, Archiver, is_empty_segment, now_ms, time_text
from helpers.point_in_time import at_node, quorate, select
from helpers.skewed_clocks import Skewed, wall_clock_env

WRITERS = range(3)
# How far a cut may be from its time: see "Clock offsets" in docs/reference/archive.md.
TOLERANCE_MS = 1000
# Each is longer than a run, so no two moments have the same cluster time. One is beyond retention.
STEPS_MS = [3600_000, -3600_000, 2 * 3600_000, 10 * 86400_000]
OUTSIDE = re.compile(r"gap|nearest|the archive (begins|ends)|can be restored")
WRONG_CLOCKS = re.compile(r"clock was ahead|clocks disagreed")

# `real_ms` is by the test's clock, `cluster_ms` by that of most nodes. `branch` counts the reverts
# and recoveries before it.
Moment = collections.namedtuple("Moment", "real_ms cluster_ms branch after")


def read_state(client):
    """Each writer's write numbers. A transaction appends one, and sets it in another key."""
    state = []
    for writer in WRITERS:
        log, last = client.ok("MGET", f"log{writer}", f"last{writer}")
        state.append([int(word) for word in (log or b"").split()])
        equal(state[-1][-1:], [int(last)] if last else [], f"a torn transaction of writer {writer}")
    return state


class Writers:
    def __init__(self, ports):
        self.ports = ports
        self.numbers = itertools.count()
        self.sent_ms, self.acknowledged_ms = {}, {}
        self.threads, self.stopping = [], threading.Event()

    def start(self):
        self.stopping.clear()
        self.threads = [threading.Thread(target=self.write, args=(one,)) for one in WRITERS]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def write(self, writer):
        while not self.stopping.wait(0.05):
            number, ports = next(self.numbers), self.ports()
            self.sent_ms[number] = time.time() * 1000
            with contextlib.suppress(OSError, EOFError), \
                    Resp(ports[number % len(ports)], LIMIT_S) as client:
                client.send(encode("MULTI") + encode("APPEND", f"log{writer}", f"{number} ")
                            + encode("SET", f"last{writer}", number) + encode("EXEC"))
                reply = [client.read() for _ in range(4)][-1]
                if isinstance(reply, list) and not any(isinstance(one, Error) for one in reply):
                    self.acknowledged_ms[number] = time.time() * 1000

    def await_writes(self, count):
        wanted = len(self.acknowledged_ms) + count
        wait_until(lambda: len(self.acknowledged_ms) >= wanted, LIMIT_S, "writes go on")


class History:
    """Runs faults on a cluster and its archiver, and records what was true when."""

    def __init__(self, cluster, draw, base_interval_s):
        self.cluster, self.draw, self.base_interval_s = cluster, draw, base_interval_s
        self.nodes = list(cluster.all_nodes())
        self.writers = Writers(lambda: [cluster.resp(node) for node in self.nodes])
        self.archiver, self.moments = None, []
        self.branches = []  # The last state of each.
        self.clock_file = new_directory() / "clock"
        self.shift_archiver(0)

    def __enter__(self):
        self.cluster.start_all()
        return self

    def __exit__(self, *ignored):
        for process in self.cluster.processes.values():
            process.kill()
        if self.archiver:
            self.archiver.process.kill()
        self.writers.stop()

    def shift_archiver(self, shift_ms):
        self.clock_file.touch()
        with open(self.clock_file, "r+b") as file:
            file.write(struct.pack("q", shift_ms))

    def begin_archive(self):
        interval_s = self.base_interval_s or self.draw.choice([5, 3600])
        urls = ",".join(f"http://127.0.0.1:{self.cluster.http(node)}" for node in self.nodes)
        self.archiver = Archiver({"QUORATE_URL": urls, **wall_clock_env(self.clock_file)},
                                 "--base-interval-s", interval_s)
        self.archiver.__enter__()

    def restart_archiver(self):
        """An archiver exits if it cannot reach a node at its start, so the next fault waits."""
        self.archiver.start()
        self.archiver.wait_for_message("resuming")

    def catch_up(self):
        """With all clocks right. A range that ends in the future is from before their correction;
        if no other follows it, the restores will show what that costs."""
        archiver, now = self.archiver, now_ms()

        def has_reached():
            end_ms = archiver.listing()["ranges"][-1]["to_ms"]
            return end_ms >= now and (end_ms <= now_ms() + TOLERANCE_MS or now_ms() > now + 20_000)
        archiver.wait(has_reached, "the archive reaches the present")

    def mark(self, after, shift_ms=0):
        """Lets the writers work, and records a moment in between."""
        self.writers.await_writes(self.draw.randint(20, 60))
        now = now_ms()
        self.moments.append(Moment(now, now + shift_ms, len(self.branches), after))
        self.writers.await_writes(self.draw.randint(10, 30))

    def end_branch(self):
        self.writers.stop()
        with select(self.cluster, 0) as client:
            self.branches.append(read_state(client))

    def stop_nodes(self):
        for node in self.nodes:
            self.cluster.processes[node].kill()

    def start_nodes(self):
        for node in self.nodes:
            self.cluster.start(node)
        self.cluster.wait_ready(self.nodes)

    def await_cluster_time(self, shift_ms):
        def follows(key):
            with Resp(self.cluster.resp(1), LIMIT_S) as client:
                before = now_ms()
                is_set = client.command("SET", key, 1, "PX", 600_000) == "OK"
                end = client.command("PEXPIRETIME", key)
            return is_set and isinstance(end, int) and (
                before - 300 <= end - 600_000 - shift_ms <= now_ms() + 300)
        for key in range(8):  # In every shard.
            wait_until(lambda key=key: follows(key), LIMIT_S, "the shards follow the clocks")

    def step_clocks(self, everywhere=False):
        nodes = self.draw.sample(self.nodes, self.draw.randint(0, len(self.nodes)))
        has_archiver = not nodes or self.draw.random() < 0.6
        step_ms = self.draw.choice(STEPS_MS)
        if everywhere:
            nodes, has_archiver, step_ms = self.nodes, True, STEPS_MS[0]
        what = f"a step of {step_ms} ms on nodes {nodes}{' and the archiver' * has_archiver}"
        note(what)
        for shift_ms in (step_ms, 0):
            self.cluster.shift(nodes, shift_ms)
            self.shift_archiver(shift_ms if has_archiver else 0)
            cluster_shift_ms = shift_ms if 2 * len(nodes) > len(self.nodes) else 0
            self.await_cluster_time(cluster_shift_ms)
            self.mark(what if shift_ms else f"the correction of {what}", cluster_shift_ms)
            if shift_ms:
                self.writers.await_writes(100)  # The archiver commits meanwhile.

    def step_all_clocks(self):
        self.step_clocks(everywhere=True)

    def revert_disks(self):
        snapshot = new_directory()
        self.stop_nodes()
        for node in self.nodes:
            shutil.copytree(self.cluster.data_directory(node), snapshot / str(node))
        self.start_nodes()
        self.mark("a snapshot")
        self.catch_up()
        self.end_branch()
        is_archiver_down = self.draw.random() < 0.7 or not LONG
        if is_archiver_down:
            self.archiver.process.kill()
        self.stop_nodes()
        for node in self.nodes:
            shutil.rmtree(self.cluster.data_directory(node))
            (snapshot / str(node)).rename(self.cluster.data_directory(node))
        self.start_nodes()
        self.writers.start()
        if is_archiver_down:  # The new log grows beyond the abandoned one.
            self.writers.await_writes(sum(map(len, self.branches[-1])) - self.count_writes() + 30)
            self.restart_archiver()
        self.mark("a revert")

    def count_writes(self):
        with select(self.cluster, 0) as client:
            return sum(len(wait_until(lambda one=one: client.ok("GET", f"log{one}"), LIMIT_S,
                                      "a write").split()) for one in WRITERS)

    def recover(self):
        """Node 1 goes on alone. The archiver follows it."""
        self.catch_up()
        self.end_branch()
        self.stop_nodes()
        self.nodes = [1]
        self.cluster.recover_alone(1)
        self.start_nodes()
        self.writers.start()
        self.mark("a recovery")

    def kill_node(self):
        node = self.draw.choice(self.nodes)
        self.cluster.processes[node].kill()
        if len(self.nodes) > 1:
            self.mark(f"a kill of node {node}")
        self.cluster.start(node)
        self.cluster.wait_ready(self.nodes)
        self.mark(f"a restart of node {node}")

    def kill_archiver(self):
        time.sleep(self.draw.random())
        self.archiver.process.kill()
        self.mark("a kill of the archiver")
        self.restart_archiver()

    def pause_writers(self):
        """The archive gets empty segments."""
        self.writers.stop()
        for _ in range(3):
            self.catch_up()
        self.moments.append(Moment(*[now_ms()] * 2, len(self.branches), "a pause"))
        self.catch_up()
        self.writers.start()

    def run(self, faults, stops_cleanly):
        self.begin_archive()
        self.writers.start()
        self.mark("the start")
        for fault in faults:
            note(fault.__name__)
            fault(self)
            if self.draw.random() < 0.5:
                self.catch_up()
        self.catch_up()
        self.mark("all faults")
        self.end_branch()
        self.catch_up()
        if stops_cleanly:
            self.archiver.stop()
        else:
            self.archiver.wait_until_proven()
        self.__exit__()

    def has_had(self, state):
        return any(all(got == final[:len(got)] for got, final in zip(state, branch))
                   for branch in self.branches)

    def flaw(self, state, moment):
        """Why `state` was not true at that moment, or None."""
        for got, final in zip(state, self.branches[moment.branch]):
            if got != final[:len(got)]:
                return f"it has holes, or another history's {sorted(set(got) - set(final))}"
            late = [n for n in got if self.writers.sent_ms[n] > moment.real_ms + TOLERANCE_MS]
            lost = [n for n in final[len(got):] if
                    self.writers.acknowledged_ms.get(n, math.inf) < moment.real_ms - TOLERANCE_MS]
            if late or lost:
                return f"a writer has {len(late)} later writes, and lacks {len(lost)} earlier ones"
        return None


class Judge:
    """Restores the archive of a history into `target`."""

    def __init__(self, history, archiver, target):
        self.history, self.directory, self.target = history, archiver.destination, target
        self.archiver, listing = archiver, archiver.listing()
        self.ranges = listing["ranges"]
        self.is_proven = listing["proven_ms"] == self.ranges[-1]["to_ms"]
        self.is_end_recorded = listing["end_recorded"]
        self.latest = None  # The state of the intact archive.
        self.restorable = []  # Moments, each with the flags that it needs.
        self.counts = collections.Counter()

    def restore(self, moment, *flags):
        """The state or None, and the errors. Without a moment, it restores `latest`."""
        at = time_text(moment.cluster_ms) if moment else "latest"
        code, out, err = run([QUORATE, "restore", self.directory, "--at", at,
                              "--keyspace", "default", "--as", "copy", "--shards", 1, "-o", "json",
                              *at_node(self.target), *flags], LIMIT_S)
        expect(code in (0, 1, 2), f"the restore ends with {code}: {err}")
        if code and WRONG_CLOCKS.search(err) and "--allow-earlier" not in flags:
            return self.restore(moment, *flags, "--allow-earlier")
        self.counts["refused" if code else "restored"] += 1
        if code:
            return None, err
        with select(self.target, json.loads(out)["number"]) as client:
            state = read_state(client)
        quorate("keyspace", "drop", "copy", "--force", *at_node(self.target))
        return state, err

    def check_intact(self, moment):
        listed = [one for one in self.ranges if one["from_ms"] <= moment.cluster_ms <= one["to_ms"]]
        context = f"{moment} in {self.ranges}"
        state, err = self.restore(moment)
        if state is not None:
            flaw = self.history.flaw(state, moment)
            expect(flaw is None, f"a wrong restore: {flaw}\n{context}\n{err}")
            self.restorable.append((moment, ()))
        elif len(listed) > 1 or (listed and "clock went back" in err):
            expect("--span" in err, f"{context}\n{err}")
            self.check_spans(moment, listed)
        else:
            expect(not listed and OUTSIDE.search(err), f"refused without cause: {context}\n{err}")

    def check_spans(self, moment, listed):
        """A span whose clock jumped over the time gives the state before the jump."""
        for span in listed:
            flags = ("--span", span["span"])
            state, err = self.restore(moment, *flags)
            expect(state is not None, f"{moment} {flags}: {err}")
            expect(self.history.has_had(state), f"{moment} {flags} is of no history")
            flaw = self.history.flaw(state, moment)
            has_jumped = span["to_ms"] - span["from_ms"] > STEPS_MS[0] / 2
            expect(flaw is None or has_jumped, f"a wrong restore: {flaw}\n{moment} in {span}")
            if flaw is None:
                self.restorable.append((moment, flags))

    def check_latest(self):
        self.latest, err = self.restore(None)
        equal(self.latest, self.history.branches[-1], err)

    def is_needless(self, path):
        """Whether every restore must succeed without the object."""
        return path.suffix in (".catalog", ".retention") or (
            self.is_end_recorded and is_empty_segment(path))

    def is_idle_end(self, path):
        """Whether it is the last segment, has no writes, and so no catalog refers to it."""
        return (not self.is_end_recorded and is_empty_segment(path)
                and path == max(self.directory.rglob("*.segment")))

    @contextlib.contextmanager
    def damaged(self, path, is_missing):
        """Yields a description of the damage."""
        name, contents = path.relative_to(self.directory), bytearray(path.read_bytes())
        saved = path.rename(new_directory() / "saved")
        at = self.history.draw.randrange(8 * len(contents))
        if not is_missing:
            contents[at // 8] ^= 1 << at % 8
            path.write_bytes(contents)
        yield f"{name} {'missing' if is_missing else f'with bit {at} flipped'}"
        saved.replace(path)

    def check_damaged(self, path, is_missing):
        """Restores `latest`, and the first time after the object was written, which most likely
        needs it."""
        written_ms = path.stat().st_mtime * 1000 - (1000 if path.suffix == ".segment" else 0)
        after = next((one for one in self.restorable if one[0].real_ms > written_ms),
                     self.restorable[-1])
        is_needless = self.is_needless(path)
        self.counts["needless"] += is_needless
        may_end_earlier = is_missing and path.suffix == ".segment" and not self.is_proven
        loses_time = is_missing and self.is_idle_end(path)
        with self.damaged(path, is_missing) as damage:
            for moment, flags in (after, (None, ())):
                state, err = self.restore(moment, *flags)
                context = f"{damage}, {moment or 'latest'}\n{err}"
                if state is None:
                    expect(not is_needless, f"refused without need: {context}")
                    may_be_outside = may_end_earlier or (moment and loses_time)
                    expect(path.name in err or (may_be_outside and OUTSIDE.search(err)),
                           f"the cause is not named: {context}")
                elif moment:
                    flaw = self.history.flaw(state, moment)
                    expect(flaw is None, f"a wrong restore: {flaw}\n{context}")
                else:
                    expect(state == self.latest or (may_end_earlier and "would not show" in err),
                           f"another state: {context}")

    def objects(self, wants_all):
        """All, or one of each kind."""
        paths = sorted(path for path in self.directory.rglob("[!.]*")
                       if path.is_file() and path.stat().st_size > 0)
        self.history.draw.shuffle(paths)
        return paths if wants_all else list({(path.suffix, path.parent == self.directory): path
                                             for path in paths}.values())


def check_history(node_count, faults, damages_all=LONG, base_interval_s=None, stops_cleanly=None):
    """Returns the counts of the restores. What is None is drawn."""
    draw = random.Random(random.getrandbits(64))
    with Skewed([0] * node_count, shards=2) as cluster, \
            History(cluster, draw, base_interval_s) as history:
        history.run(faults, draw.random() < 0.5 if stops_cleanly is None else stops_cleanly)
    with Serve(1, ["--shards", 1]) as target:
        target.start_all()
        judge = Judge(history, history.archiver, target)
        for moment in history.moments:
            judge.check_intact(moment)
        judge.check_latest()
        for path in judge.objects(damages_all) if judge.restorable else []:
            for is_missing in (False, True):
                judge.check_damaged(path, is_missing)
        note(f"{len(judge.restorable)} of {len(history.moments)} moments restore; "
             f"in all {dict(judge.counts)}")
        expect(history.moments[-1] in dict(judge.restorable), "the last moment does not restore")
    return judge.counts


@case("restores are true or refused after clocks were ahead, a revert, a kill and damage")
def _():
    faults = [History.step_all_clocks, History.revert_disks, History.kill_archiver]
    check_history(1, random.sample(faults, len(faults)))


@case("restores are true or refused with each object of an archive damaged or missing in turn",
      long_only=True)
def _():
    counts = check_history(1, [History.pause_writers, History.kill_archiver], damages_all=True,
                           base_interval_s=5, stops_cleanly=True)
    expect(counts["refused"] > 0 and counts["needless"] > 2 * 4, counts)  # 4 are no segments.


def drawn_history():
    faults = [History.step_clocks] * 3 + [History.revert_disks] * 2 + [
        History.kill_archiver, History.kill_node, History.pause_writers, History.recover]
    node_count, drawn = random.choice([1, 3, 3]), random.sample(faults, 5)
    # `recover` refuses the disks of a majority.
    check_history(3 if History.recover in drawn else node_count, drawn)


for history_number in range(1, 7):
    case(f"restores are true or refused in drawn history {history_number}", True)(drawn_history)

if __name__ == "__main__":
    main()
