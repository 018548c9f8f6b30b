"""Clusters whose members come and go while nodes are killed: for members_test and reshard_test."""
import contextlib
import http.client
import json
import random
import shutil
import signal
import threading
import time

from chaos import Cluster, Process, expect, harness, kill_pid, note, run, wait_until
from helpers.settling import is_settled

FOUNDERS = (1, 2, 3)
PLACES = 6  # The last one is where a replacement starts.
STEP_LIMIT_S = 90
READY_LIMIT_S = 60


class Members(Cluster):
    """A cluster whose members come and go; `running` are the places whose process is wanted."""

    def __init__(self):
        super().__init__(PLACES)
        self.running = set()
        self.lock = threading.Lock()  # Held by whoever starts or kills processes.

    def cluster(self):
        return ",".join(self.address(place) for place in FOUNDERS)

    def address(self, place):
        return f"127.0.0.1:{self.peer(place)}"

    def begin(self, place, *words, **changes):
        """Starts the process of a place. One that is a member needs no flag to find the others."""
        self.starts += 1
        command = self.command(place, cluster=changes.get("cluster"), join=changes.get("join"))
        self.processes[place] = Process([*command, *words], self.directory,
                                        f"node{place}.{self.starts}")
        self.running.add(place)

    def end(self, place):
        self.running.discard(place)
        expect(kill_pid(self.processes[place].pid), f"place {place} ended by itself: "
               f"{self.processes[place].stderr()[-2000:]}")
        self.processes[place].wait()

    def end_removed(self, place):
        """One that has left may have ended already; killed a moment ago, it may just be starting,
        and then hears of it."""
        self.running.discard(place)
        code = self.processes[place].stop()
        expect(code in (0, 1, -signal.SIGTERM), lambda: f"place {place} ended with {code}: "
               f"{self.processes[place].stderr()[-2000:]}")

    def map_at(self, place):
        status, _, body = harness.http_get(self.http(place), "/v1/cluster", limit_s=5)
        expect(status == 200, lambda: f"/v1/cluster of place {place}: {status} {body}")
        return json.loads(body)

    def map(self):
        """The newest map that a running node knows, which says who its members are."""
        newest = None
        for place in sorted(self.running):
            with contextlib.suppress(OSError, AssertionError, http.client.HTTPException,
                                     ValueError):
                found = self.map_at(place)
                if newest is None or found["version"] > newest["version"]:
                    newest = found
        return newest or {"nodes": [], "shards": [], "version": 0}

    def member(self, place):
        """The newest member at that address, or None."""
        found = [each for each in self.map()["nodes"] if each["address"] == self.address(place)]
        return max(found, key=lambda each: each["number"], default=None)


class Killer(threading.Thread):
    """kill -9 of a random node, one at a time, each started again and waited for.

    A process dies with the thread that started it (PR_SET_PDEATHSIG), so this one only ends with
    the program.
    """

    def __init__(self, cluster, dice):
        super().__init__(daemon=True)
        self.cluster = cluster
        self.dice = dice
        self.stopped = threading.Event()
        self.idle = threading.Event()
        self.spared = set()  # Places that are not killed.
        self.killed = []
        self.problem = None

    def strike(self):
        cluster = self.cluster
        with cluster.lock:
            if ends(cluster):
                raise AssertionError(f"ended by themselves: {ends(cluster)}")
            able = [place for place in cluster.running - self.spared if cluster.is_ready(place)]
            if not able:
                return
            victim = self.dice.choice(sorted(able))
            cluster.end(victim)
            self.killed.append(victim)
            time.sleep(self.dice.choice([0, 0, 0.3, 1.0]))
            cluster.begin(victim)
        wait_until(lambda: victim not in cluster.running or cluster.is_ready(victim), READY_LIMIT_S,
                   f"place {victim} is ready again")

    def run(self):
        try:
            while not self.stopped.wait(self.dice.uniform(0.5, 2.5)):
                with contextlib.suppress(OSError, http.client.HTTPException):
                    self.strike()
        except BaseException as problem:  # Told by the case: a thread's own end is not seen.
            self.problem = problem
        self.idle.set()
        threading.Event().wait()

    def rest(self):
        self.stopped.set()
        self.idle.wait()
        if self.problem is not None:
            raise self.problem


def operate(cluster, words, is_done):
    """An operator's command, asked at any node, until what it is for is so. What fails because a
    node was killed meanwhile is asked again, as its message says."""
    began = time.monotonic()
    answers = []
    while not is_done():
        expect(time.monotonic() - began < STEP_LIMIT_S,
               lambda: f"{words} is not done after {STEP_LIMIT_S} s: {answers[-5:]}, map: "
                       f"{json.dumps(cluster.map())[:4000]}")
        place = random.choice(sorted(cluster.running))
        code, out, err = run([harness.QUORATE, *words, "--http",
                              f"127.0.0.1:{cluster.http(place)}", "--wait-s", "30"], limit_s=60)
        expect(code in (0, 1, 5), lambda: f"{words}: exit code {code}: {out} {err}")
        answers.append(f"{code} {err[-300:]}")
    note(f"{' '.join(words)}: {time.monotonic() - began:.1f} s, {len(answers)} times asked")
    return answers


def state_of(cluster, place):
    member = cluster.member(place)
    return member["state"] if member else None


def numbers(cluster):
    return {each["number"] for each in cluster.map()["nodes"]}


def ends(cluster):
    """What the processes that should run, and do not, said last."""
    return {place: cluster.processes[place].stderr()[-1000:] for place in sorted(cluster.running)
            if not cluster.processes[place].is_running()}


def wait_for(cluster, place, what, is_done):
    """As wait_until, and tells how it stands with the node of that place when it takes too long."""
    try:
        wait_until(is_done, STEP_LIMIT_S, what)
    except AssertionError as problem:
        found = cluster.map()
        moving = [shard for shard in [*found["shards"], *[found.get("map_group")]]
                  if shard and shard["replicas"] != shard["target"]]
        raise AssertionError(f"{problem}: nodes {json.dumps(found['nodes'])}, moving "
                             f"{json.dumps(moving)}, ended {ends(cluster)}, its log ends with "
                             f"{cluster.processes[place].stderr()[-3000:]}") from None


def join(cluster, killer, place):
    """By --join; the killer lets it live until it is a member: before that it has nothing to lose,
    but also no directory that tells whom it wants to join."""
    killer.spared.add(place)
    contacts = ",".join(cluster.address(other) for other in sorted(cluster.running))
    began = time.monotonic()
    with cluster.lock:
        cluster.begin(place, join=contacts)
    wait_for(cluster, place, f"place {place} joins",
             lambda: state_of(cluster, place) == "normal")
    note(f"place {place} joined: {time.monotonic() - began:.1f} s")
    killer.spared.discard(place)


def wait_placed(cluster, count):
    wait_for(cluster, min(cluster.running), f"{count} normal members, every shard in its place",
             lambda: len(cluster.running) == count
             and is_settled([cluster.http(place) for place in sorted(cluster.running)]))


def leave(cluster, killer, place):
    """Drained, removed, stopped, its directory deleted. Returns its number."""
    number = cluster.member(place)["number"]
    operate(cluster, ["member", "drain", str(number)],
            lambda: any(each["number"] == number and each["state"] == "draining"
                        and each["load"] == 0 for each in cluster.map()["nodes"]))
    killer.spared.add(place)
    operate(cluster, ["member", "remove", str(number)], lambda: number not in numbers(cluster))
    with cluster.lock:
        cluster.end_removed(place)
        shutil.rmtree(cluster.data_directory(place))
    killer.spared.discard(place)
    return number
