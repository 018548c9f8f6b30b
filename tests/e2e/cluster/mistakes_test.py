#!/usr/bin/python3
"""Mistakes of operators with members, on real processes: each is refused with what to do, or
survived. Others are in join_test, members_test, admin_test and boot_test."""
# time limit: 300 s
import json
import shutil
import signal

import e2e_path  # noqa: F401
from harness import (QUORATE, Process, Serve, case, contains, equal, expect, http_get, main, run,
                     settled, wait_until)

LIMIT_S = 40
FOUNDERS = (1, 2, 3)
# Places 4 to 7 have ports and nothing else.
cluster = Serve(7, options=["--shards", "4"])
started = [0]


def address(place):
    return f"127.0.0.1:{cluster.peer(place)}"


def listed(*places):
    return ",".join(address(place) for place in places)


def start(place, *words, **changes):
    """A process of that place, with no list unless it is named."""
    started[0] += 1
    flags = {"cluster": None, **changes}
    process = Process(cluster.command(place, **flags) + list(words), cluster.directory,
                      f"start{started[0]}")
    cluster.processes[place] = process
    return process


def readyz(place):
    code, _, body = http_get(cluster.http(place), "/readyz")
    return code, body.decode()


def waits_saying(place, *parts):
    """It is not ready, and says why."""
    wait_until(lambda: readyz(place)[0] == 503 and all(part in readyz(place)[1] for part in parts),
               LIMIT_S, f"place {place} says {parts}")
    return readyz(place)[1]


def quorate(*words, node=1):
    return run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(node)}"], limit_s=90)


def members(node=1):
    code, out, err = quorate("member", "list", "-o", "json", node=node)
    equal(code, 0, err)
    return {each["number"]: each for each in json.loads(out)}


def at(place, node=1):
    """The numbers of the members with that address."""
    return [number for number, each in members(node).items() if each["address"] == address(place)]


def serves(place):
    cluster.wait_ready([place])
    equal(settled(cluster.resp(place), "SET", f"place{place}", "x"), "OK")
    equal(settled(cluster.resp(place), "GET", "key"), b"value")


@case("--join and --cluster together, and --join through oneself, are refused at once")
def flags():
    for words, part in ((["--cluster", listed(4, 5), "--join", address(1)], "choose one"),
                        (["--join", address(4)], "own peer address"),
                        (["--join", "non sense"], "non sense")):
        process = start(4, *words)
        equal(process.wait(), 2, words)
        contains(process.stderr(), part)


@case("--join to an address where nobody listens waits, says for whom, and goes on later")
def nobody():
    process = start(4, "--join", address(1))
    contains(waits_saying(4, "waiting to be let into the cluster of", address(1)), address(4))
    for place in FOUNDERS:
        cluster.start(place, cluster=listed(*FOUNDERS))
    cluster.wait_ready(FOUNDERS)
    equal(settled(cluster.resp(1), "SET", "key", "value"), "OK")
    serves(4)
    expect(process.is_running())
    wait_until(lambda: at(4) == [4], LIMIT_S, "it is a member")


@case("a joiner with a live member's address is told so, and that member stays what it is")
def taken():
    spare = cluster.directory / "taken"
    # It cannot listen where the other one does: it only claims the address.
    started[0] += 1
    command = cluster.command(5, cluster=None, join=address(1), data_dir=spare)
    command[command.index("--peer") + 1] = address(4)
    process = Process(command, cluster.directory, f"start{started[0]}")
    expect(process.wait() != 0, "two processes listen at one address")
    contains(process.stderr(), address(4))
    contains(process.stderr(), "in use")
    equal(at(4), [4])
    serves(4)


@case("a list that differs from that of the cluster is told of, and makes no second cluster")
def other_list():
    start(5, cluster=listed(1, 2, 3, 5))
    text = waits_saying(5, "not a member")
    contains(text, listed(1, 2, 3))
    contains(text, "--join")
    cluster.processes[5].kill()
    equal(len(members()), 4, "nobody came in by it")


@case("a node that joined and lost its disk comes back by the same command under a new number")
def joined_lost_disk():
    old = at(4)[0]
    cluster.processes[4].kill()
    shutil.rmtree(cluster.data_directory(4))
    start(4, "--join", listed(1, 2))
    wait_until(lambda: at(4) and old not in members(), LIMIT_S, "it is another member")
    new = at(4)[0]
    expect(new > old, f"{new} after {old}")
    serves(4)


@case("a directory put back after its place was taken by another one cannot come back")
def stale_copy():
    cluster.processes[4].stop()
    copy = cluster.directory / "copy"
    shutil.copytree(cluster.data_directory(4), copy)
    old = at(4)[0]
    shutil.rmtree(cluster.data_directory(4))
    start(4, "--join", listed(1, 2))
    wait_until(lambda: at(4) and old not in members(), LIMIT_S, "it is another member")
    serves(4)
    cluster.processes[4].stop()
    shutil.move(cluster.data_directory(4), cluster.directory / "newer")
    shutil.copytree(copy, cluster.data_directory(4))
    process = start(4)
    equal(process.wait(LIMIT_S), 1)
    contains(process.stderr(), "has left the cluster")
    contains(process.stderr(), "--join")
    shutil.rmtree(cluster.data_directory(4))
    shutil.move(cluster.directory / "newer", cluster.data_directory(4))
    start(4)
    serves(4)
    expect(old not in members())


@case("a removed node that is started again ends, and says that its number is gone")
def removed():
    number = at(4)[0]
    code, out, err = quorate("member", "remove", str(number))
    equal(code, 0, out + err)
    process = cluster.processes[4]
    if process.is_running():
        process.stop(signal.SIGTERM)
    for words in ([], ["--join", address(1)]):
        process = start(4, *words)
        equal(process.wait(LIMIT_S), 1, words)
        contains(process.stderr(), "has left the cluster")
        contains(process.stderr(), "never used again")
    equal(sorted(members()), [1, 2, 3])


@case("a node of another cluster is not let in, nor a member's directory put into another cluster")
def two_clusters():
    for place in (5,):
        start(place, cluster=address(place))
        cluster.wait_ready([place])
    equal(settled(cluster.resp(5), "SET", "key", "other"), "OK")
    cluster.processes[5].stop()
    start(5, "--join", address(1))
    cluster.wait_ready([5])
    equal(settled(cluster.resp(5), "GET", "key"), b"other", "its disk wins over --join")
    equal(sorted(members(1)), [1, 2, 3])
    equal(sorted(members(5)), [1])
    code, _, err = quorate("member", "add", address(5))
    equal(code, 1)
    contains(err, f"nobody at {address(5)} asked to join")
    cluster.processes[5].kill()


@case("a member that comes back with another peer address and another listener is found there")
def moved():
    number = at(3)[0]
    cluster.processes[3].stop()
    process = start(3, peer=address(6), cluster=listed(*FOUNDERS))
    equal(process.wait(), 2)
    contains(process.stderr(), f"{address(6)} is not in the list")
    contains(process.stderr(), "a node that has data needs no list")
    start(3, "--listener", f"name=client,advertise=db.example:{cluster.resp(3)}",
          peer=address(6))
    cluster.wait_ready([3])
    wait_until(lambda: at(6) == [number], LIMIT_S, "the map has its new address")
    equal(len(members()), 3)

    def advertised():
        # Whoever leads is shown; the node itself always knows its own.
        return b"db.example" in settled(cluster.resp(1), "CLUSTER", "NODES")
    wait_until(advertised, LIMIT_S, "the others tell clients its new address")


if __name__ == "__main__":
    main()
