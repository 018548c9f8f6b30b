#!/usr/bin/python3
# takes: 30 s
"""Two nodes in each of two zones, with --span-zones. The cases build on each other."""
import contextlib
import functools
import threading

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Resp, Serve, case, contains, equal, expect, http_get, main,
                     run, wait_until)
from helpers.console_driver import Browser

# The zone of each machine. Machine 5 replaces 4, and machines 6 and 7 replace the zone east.
ZONES = {1: "east", 2: "east", 3: "west", 4: "west", 5: "west", 6: "east", 7: "east"}
FOUNDERS = (1, 2, 3, 4)
WAIT_S = 60
acknowledged = []


class Sites(Serve):
    def cluster(self):
        return ",".join(f"127.0.0.1:{self.peer(node)}" for node in FOUNDERS)

    def command(self, node, **changes):
        return super().command(node, **{"zone": ZONES[node], **changes})


sites = Sites(len(ZONES), ["--shards", 2, "--replication", 3])


def tool(*words, fails=False, at=None):
    """The output of a command for machine 3, or for machine 1 of the cluster `at`."""
    port = at.http(1) if at else sites.http(3)
    code, out, err = run([QUORATE, *words, "--url", f"http://127.0.0.1:{port}"], WAIT_S)
    equal(code != 0, fails, out + err)
    return out + err


def losses():
    return {zone["name"]: zone["loss"] for zone in sites.status(3)["zones"]}


def is_in_force():
    return [rule["in_force"] for rule in sites.status(3)["span_zones"]] == [True]


def wait_for_the_rule():
    both = {"east": "stops_writes", "west": "stops_writes"}
    wait_until(lambda: is_in_force() and losses() == both and sites.status(3)["may_fail"] == 1,
               WAIT_S, "the rule is in force")


def metrics():
    return http_get(sites.http(3), "/metrics")[2].decode()


@contextlib.contextmanager
def writing():
    """Keeps writing through machine 3 until it loses the connection. Yields the list of errors."""
    stop, errors = threading.Event(), []

    def write():
        try:
            with Resp(sites.resp(3)) as client:
                while not stop.wait(0.01):
                    key = f"key:{len(acknowledged)}"
                    reply = client.command("SET", key, key)
                    (errors if isinstance(reply, Error) else acknowledged).append(key)
        except (OSError, EOFError) as error:
            errors.append(repr(error))

    thread = threading.Thread(target=write)
    thread.start()
    try:
        wait_for_writes()
        yield errors
    finally:
        stop.set()
        thread.join()


def wait_for_writes():
    count = len(acknowledged)
    wait_until(lambda: len(acknowledged) > count + 20, WAIT_S, "writes succeed")


def expect_all_writes():
    with Resp(sites.resp(3)) as client:
        equal([key for key in acknowledged if client.command("GET", key) != key.encode()], [])


@functools.cache
def start():
    for node in FOUNDERS:
        sites.start(node)
    sites.wait_ready(FOUNDERS)
    listed = "nodes in zone east: 1 2\nnodes in zone west: 3 4"
    wait_until(lambda: listed in tool("member", "list", "-o", "table"), WAIT_S,
               "the map has the zones")


@case("without --span-zones, status says that a zone's loss can lose writes")
def without_rule():
    start()
    expect("loses_writes" in losses().values(), losses())
    contains(tool("status", "-o", "table"), "could lose acknowledged writes of")
    contains(tool("keyspace", "alter", "default", "--span-zones", fails=True), "ask for --rf 4")
    contains(tool("keyspace", "create", "loose", "--engine", "leaderless", "--rf", 4,
                  "--span-zones", fails=True), "a leaderless keyspace cannot have --span-zones")


@case("--span-zones is set, removed and set again on a running keyspace, and no write fails")
def set_online():
    start()
    with writing() as errors:
        tool("keyspace", "alter", "default", "--rf", 4, "--span-zones")
        wait_for_the_rule()
        tool("keyspace", "alter", "default", "--span-zones=false")
        wait_until(lambda: len(sites.status(3)["map_group"]["replicas"]) == 3, WAIT_S,
                   "the cluster map has three voters again")
        equal(sorted(zone["cluster_map"] == "loses_writes" for zone in sites.status(3)["zones"]),
              [False, True])
        tool("keyspace", "alter", "default", "--span-zones")
        tool("keyspace", "alter", "default", "--order", "full")
        wait_for_the_rule()
        wait_for_writes()
    equal(errors, [])
    equal(sorted(sites.status(3)["map_group"]["replicas"]), [1, 2, 3, 4])
    for command in (["status"], ["doctor", "--all"]):
        output = run([QUORATE, *command, "-o", "table", "--url",
                      f"http://127.0.0.1:{sites.http(3)}"], WAIT_S)[1]
        contains(output, "keyspace default: --span-zones is in force\n")
        contains(output, "losing zone east would lose no write, but stop writes to keyspace "
                         "default and the cluster map until an operator acts")
    contains(metrics(), 'quorate_zone_loss{zone="west"} 1\n')
    contains(metrics(), 'quorate_keyspace_spans_zones{keyspace="default"} 1\n')


@case("the console's overview shows --span-zones, and what each zone's loss would do")
def console():
    start()
    browser = Browser()
    browser.open(f"http://127.0.0.1:{sites.http(3)}/")
    browser.look(text="in forceKeyspace default: --span-zones is in force")
    browser.look(text="stops writesLosing zone east would lose no write")
    browser.close()


@case("a leaderless keyspace can lose writes with a zone, unless its floor is a quorum")
def leaderless():
    start()

    def fates():
        return [zone["keyspaces"].get("loose") for zone in sites.status(3)["zones"]]

    tool("keyspace", "create", "loose", "--engine", "leaderless", "--rf", 4, "--shards", 1)
    equal(fates(), ["loses_writes"] * 2)
    tool("keyspace", "alter", "loose", "--level", "quorum", "--floor", "quorum")
    wait_until(lambda: fates() == ["stops_writes"] * 2, WAIT_S, "a quorum needs both zones")
    tool("keyspace", "drop", "loose")


@case("a node that restarts in the other zone stops with the reason")
def other_zone():
    start()
    sites.processes[4].stop()
    process = sites.start(4, zone="east")
    wait_until(lambda: not process.is_running(), WAIT_S, "the node stops")
    contains(process.stderr(), "node 4 cannot change to zone east")


@case("one lost node stops nothing, and is replaced only within its zone")
def lost_node():
    start()
    with writing():
        wait_until(lambda: "is in force; repairs wait for node 4, or a replacement in zone west"
                   in tool("status", "-o", "table"), WAIT_S, "status names the zone")
        expect("recover zone" not in tool("status"), "status advises a failover")
        contains(tool("member", "remove", 4, fails=True), "start a new node with --zone west")
        for machine, fails in ((6, True), (5, False)):
            sites.start(machine, cluster=None, env={"QUORATE_AWAIT_INVITE": "true"})
            output = tool("member", "replace", 4, f"127.0.0.1:{sites.peer(machine)}", fails=fails)
            if fails:
                contains(output, "cannot be replaced from outside its zone")
                sites.processes[machine].kill()
            expect(is_in_force())
        wait_for_the_rule()
        wait_for_writes()
    equal([sorted(shard["replicas"]) for shard in sites.status(3)["shards"]], [[1, 2, 3, 5]] * 2)


@case("after a zone's loss, recover keeps every write, and the rule returns with a second zone")
def lost_zone():
    start()
    with Resp(sites.resp(1)) as client:
        library = "#!lua name=kept\nredis.register_function('seven', function() return 7 end)"
        equal(client.command("FUNCTION", "LOAD", library), b"kept")
        sha = client.command("SCRIPT", "LOAD", "return 8")
    with writing():
        for machine in (1, 2, 3, 5):
            sites.processes[machine].kill()
    reports = [sites.directory / f"report{machine}.json" for machine in (3, 5)]
    plan = sites.directory / "plan.json"
    for machine, report in zip((3, 5), reports):
        report.write_text(sites.run_recover("plan", machine, "-o", "json")[1])
    code, text, err = run([QUORATE, "recover", "plan", *reports, "-o", "json"], WAIT_S)
    equal(code, 0, err)
    plan.write_text(text)
    for machine in (3, 5):
        equal(sites.run_recover("apply", machine, plan)[0], 0)
    sites.start(3)
    sites.start(5, cluster=None, join=f"127.0.0.1:{sites.peer(3)}")
    sites.wait_ready((3, 5))
    expect_all_writes()
    with Resp(sites.resp(5)) as client:
        equal([client.command("FCALL", "seven", 0), client.command("EVALSHA", sha, 0)], [7, 8])
    contains(tool("doctor", "-o", "table", fails=True), "--span-zones is not in force; it waits "
             "for more nodes: 4 replicas need 2 nodes in each of two zones")
    contains(metrics(), 'quorate_keyspace_spans_zones{keyspace="default"} 0\n')
    equal(losses(), {"west": "loses_writes"})
    with writing():
        for machine in (6, 7):
            sites.start(machine, cluster=None, join=f"127.0.0.1:{sites.peer(3)}")
        wait_for_the_rule()
    expect_all_writes()


@case("a restore keeps --span-zones where the zones allow it, and otherwise warns and goes on")
def restore():
    start()
    tool("keyspace", "create", "pair", "--rf", 2, "--shards", 1, "--span-zones")
    backup = sites.directory / "backup"
    tool("backup", backup)
    with Serve(2) as small:
        for node, zone in ((1, "north"), (2, "south")):
            small.start(node, zone=zone)
        small.wait_ready()
        wait_until(lambda: len(small.status(1)["zones"]) == 2, WAIT_S, "the map has the zones")
        tool("restore", backup, at=small)
        equal([each.get("span_zones") for each in small.status(1)["keyspaces"]], [True, True])
    with Serve(1) as single:
        single.start_all()
        output = tool("restore", backup, at=single)
        contains(output, "warning: keyspace default is restored without --span-zones")
        contains(output, "no node with a --zone")
        equal(single.status(1)["span_zones"], [])
        with Resp(single.resp(1)) as client:
            equal(client.command("GET", acknowledged[0]), acknowledged[0].encode())


if __name__ == "__main__":
    with sites:
        main()
