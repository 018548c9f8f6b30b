#!/usr/bin/python3
# takes: 35 s
"""`quorate recover zone` on two nodes in each of two zones, with TLS and users. The cases build on
each other."""
import base64
import contextlib
import functools
import json
import select
import shutil
import socket
import struct

import e2e_path  # noqa: F401
from harness import (QUORATE, Error, Serve, case, contains, equal, expect, free_base_port, http_get,
                     main, resp, run, wait_until)
from helpers.archiver import Archiver, url_of
from helpers.peer_proxy import Proxy
from helpers.tls_harness import Authority, TlsServe, context

EAST, WEST = (1, 2), (3, 4)
CLAIM = "no acknowledged write is lost"
WAIT_S = 60
authority = Authority()
written = []


def login(user):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:secret-{user}".encode()).decode()}


def password_file(user):
    path = authority.directory / f"{user}.password"
    path.write_text(f"secret-{user}")
    path.chmod(0o600)
    return path


def zone_of(machine):
    return "east" if machine in EAST else "west"


class Sites(TlsServe):
    def command(self, node, **changes):
        return super().command(node, zone=zone_of(node), **changes)

    def get(self, node, path):
        status, _, body = http_get(self.http(node), path, headers=login("admin"), tls=self.settings)
        return status, body.decode()

    def client(self, node=1):
        client = super().client(node)
        client.command("AUTH", "admin", "secret-admin")
        return client


sites = Sites(4, context(authority.ca), ["--shards", 2, *authority.flags(),
                                         "--admin-password-file", password_file("admin")])


def tool(machine, *words, user="admin"):
    return run([QUORATE, *words, "--url", f"https://127.0.0.1:{sites.http(machine)}"], WAIT_S,
               env={"QUORATE_TLS_CA": str(authority.ca), "QUORATE_USER": user,
                    "QUORATE_PASSWORD_FILE": str(password_file(user))})


def succeeds(machine, *words):
    code, out, err = tool(machine, *words)
    equal(code, 0, out + err)
    return out


def refused(machine, *words, user="admin"):
    code, out, err = tool(machine, "recover", "zone", *words, user=user)
    equal(code, 1, out + err)
    expect(CLAIM not in out + err, out + err)
    return out + err


def kill(machines):
    for machine in machines:
        sites.processes[machine].kill()


def wait_for_the_rule(machine):
    def holds():
        status = sites.status(machine)
        return [rule["in_force"] for rule in status["span_zones"]] == [True] and \
            status["may_fail"] == 1
    wait_until(holds, WAIT_S, "the rule is in force")


def write(machine):
    with sites.client(machine) as client:
        for _ in range(20):
            key = f"key:{len(written)}"
            wait_until(lambda: not isinstance(client.command("SET", key, key), Error), WAIT_S,
                       "a write succeeds")
            written.append(key)


def expect_all_writes(machine):
    with sites.client(machine) as client:
        equal([key for key in written if client.command("GET", key) != key.encode()], [])


def is_stopped(machine):
    return "stopped by quorate recover zone" in sites.status(machine).get("waiting_for", "")


def stop_by_hand(machine, survivors, zone):
    """Does what a command does before it is interrupted."""
    numbers = sorted(sites.status(each)["self"] for each in survivors)
    order = struct.pack("<BBQQH", 1, 1, int(sites.status(machine)["cluster_id"], 16), 7, len(zone))
    order += zone.encode() + bytes([len(numbers)])
    order += b"".join(struct.pack("<IBH", number, 0, 0) for number in numbers)
    answer = http_get(sites.http(machine), "/v1/cluster/recovery", "POST",
                      {"Content-Type": "application/json", **login("admin")},
                      json.dumps({"order": base64.b64encode(order).decode()}), tls=sites.settings)
    equal(answer[0], 200, answer[2])
    wait_until(lambda: is_stopped(machine), WAIT_S, "the node is stopped")


@functools.cache
def start():
    sites.start_all()
    wait_until(lambda: tool(1, "keyspace", "alter", "default", "--rf", 4, "--span-zones")[0] == 0,
               WAIT_S, "the map has the zones")
    with sites.client(1) as client:
        rules = ("on", ">secret-app", "~*", "+@all", "-@admin")
        equal(client.command("ACL", "SETUSER", "app", *rules), "OK")
    wait_for_the_rule(1)
    write(1)


@case("it is refused while the cluster has its majority, and for a zone that does not exist")
def with_majority():
    start()
    contains(refused(1, "west"), "the cluster has its majority")
    contains(refused(1, "north"), "no node is in zone north. The cluster has ")
    equal(tool(1, "recover", "zone", "no zone")[0], 2)
    write(1)


@case("a stopped node refuses requests, also after a crash, until --cancel")
def cancel():
    start()
    stop_by_hand(1, EAST, "west")
    for end in ("kill", "stop"):
        getattr(sites.processes[1], end)()
        sites.start(1)
        wait_until(lambda: is_stopped(1), WAIT_S, "the node is still stopped")
    with sites.client(1) as client:
        contains(str(client.command("GET", "key:0")), "stopped by quorate recover zone")
    equal(sites.get(1, "/readyz")[0], 503)
    contains(refused(1, "west"), "--cancel lets them go on")
    succeeds(1, "recover", "zone", "west", "--cancel")
    write(1)
    wait_for_the_rule(1)


@case("a survivor on an old copy of its directory does not count, even if all have restarted")
def old_copy():
    start()
    own, old, new = sites.data_directory(2), sites.directory / "old", sites.directory / "new"
    witnessed = sites.data_directory(1) / "witnessed"
    sites.processes[2].stop()
    shutil.copytree(own, old)
    before = witnessed.read_bytes()
    sites.start(2)
    sites.wait_ready([2])
    write(2)
    wait_until(lambda: witnessed.read_bytes() != before, WAIT_S, "node 1 stores the start")
    kill(EAST + WEST)
    own.rename(new)
    old.rename(own)
    for machine in EAST:
        sites.start(machine)
    wait_until(lambda: not sites.processes[2].is_running(), WAIT_S, "the old copy is refused")
    contains(sites.log(2), "the data directory is an old copy")
    shutil.rmtree(own)
    new.rename(own)


@case("one of two survivors cannot prove that nothing is lost, and nothing is changed")
def one_survivor():
    start()
    before = sites.status(1)["cluster_id"]
    output = refused(1, "west")
    for words in ("keyspace default, 2 of 2 shards", "the cluster map", "stop them first",
                  "--allow-loss"):
        contains(output, words)
    equal((sites.status(1)["cluster_id"], is_stopped(1)), (before, False))


@case("survivors that restarted without a majority recover with every write, for @admin only")
def restarted_survivors():
    start()
    kill([1])
    for machine in EAST:
        sites.start(machine)
    for machine in EAST:
        wait_until(lambda: sites.status(machine)["cluster_id"], WAIT_S, "the node answers")
    contains(refused(2, "west", user="app"), "@admin")
    stop_by_hand(1, EAST, "west")
    output = succeeds(2, "recover", "zone", "west")
    for words in (CLAIM, "Archives", "Tokens", "suspended"):
        contains(output, words)
    expect_all_writes(2)
    write(1)
    contains(succeeds(1, "status", "-o", "table"), "suspended by a recovery")
    again = json.loads(succeeds(1, "recover", "zone", "west", "-o", "json"))
    equal((again["lossless"], again["new_cluster"]), (True, sites.status(1)["cluster_id"]))
    for words in ("Archives", "Tokens"):
        contains(again["advice"], words)
    contains(refused(1, "west", "--cancel"), "too late")
    contains(sites.log(1), 'request="POST /v1/cluster/recovery" status=200')


@case("the old nodes set their data aside and rejoin, and the rule returns")
def rejoin():
    start()
    for machine in WEST:
        sites.start(machine)
        wait_until(lambda: (sites.status(machine)["self"] or 0) > 4, WAIT_S, "the node rejoins")
        equal(len(list(sites.data_directory(machine).glob("removed-*/identity"))), 1)
    wait_for_the_rule(1)
    write(3)
    wait_until(lambda: [each["redundant"] for each in sites.status(1)["set_aside"]] == [True] * 2,
               WAIT_S, "the old data is reported")
    contains(succeeds(1, "status", "-o", "table"), "a failover that lost no acknowledged write")
    findings = tool(1, "doctor", "-o", "table")[1]
    expect("set-aside" in findings and "Data is at risk" not in findings, findings)


@case("a leaderless keyspace needs --allow-loss, and then the other zone takes over")
def leaderless():
    start()
    succeeds(3, "keyspace", "create", "loose", "--engine", "leaderless", "--rf", 4, "--shards", 1)
    wait_for_the_rule(3)
    kill(EAST)
    stop_by_hand(3, WEST, "east")
    with sites.client(3) as client:
        client.command("SELECT", 1)
        contains(str(client.command("SET", "key", "value")), "stopped by quorate recover zone")
    with socket.create_server(("127.0.0.1", sites.http(EAST[0]))) as lost:
        report = json.loads(tool(3, "recover", "zone", "east", "-o", "json")[1])
        equal(select.select([lost], [], [], 0)[0], [], "connections to the lost zone")
    equal(([risk["keyspace"] for risk in report["at_risk"]], report["new_cluster"]),
          (["loose"], None))
    contains(report["advice"], "stop them first")
    code, output, progress = tool(3, "recover", "zone", "east", "--allow-loss")
    equal(code, 0, output + progress)
    contains(progress.partition("applying plan")[0], "stop them first")
    contains(output, "leaderless writes to keyspace loose")
    expect(CLAIM not in output, output)
    expect_all_writes(4)
    sites.start(1)
    own = wait_until(lambda: [each for each in sites.status(1)["set_aside"]
                              if each["address"].endswith(f":{sites.peer(1)}")],
                     WAIT_S, "the old data is reported")
    equal(own[0]["redundant"], False)


@case("two zones that were both recovered report a split brain when they meet")
def both_zones():
    with Serve(2, ["--shards", 1, "--replication", 2]) as pair:
        def recover(machine, zone, *flags):
            return run([QUORATE, "recover", "zone", zone, *flags, "--url",
                        f"http://127.0.0.1:{pair.http(machine)}"], WAIT_S)

        zones = {1: "east", 2: "west"}
        for machine, zone in zones.items():
            pair.start(machine, zone=zone)
        pair.wait_ready()
        wait_until(lambda: run([QUORATE, "keyspace", "alter", "default", "--span-zones", "--url",
                                f"http://127.0.0.1:{pair.http(1)}"])[0] == 0, WAIT_S, "zones")
        wait_until(lambda: all(pair.status(each)["span_zones"][0]["in_force"] for each in zones),
                   WAIT_S, "the rule is in force")
        pair.processes[2].kill()
        contains(recover(1, "west")[1], CLAIM + ",\nunless zone west has already taken over")
        pair.processes[1].kill()
        pair.start(2, zone="west")
        wait_until(lambda: pair.status(2)["cluster_id"], WAIT_S, "the node answers")
        code, output, _ = recover(2, "east")
        expect(code == 1 and CLAIM not in output, "nobody vouches for a restarted node: " + output)
        contains(output, "Other writes are safe, unless zone east has already taken over")
        code, output, _ = recover(2, "east", "--allow-loss", "-o", "json")
        equal(code, 0)
        contains(json.loads(output)["unless"], "zone east has already taken over")
        pair.start(1, zone="east")
        for machine in zones:
            wait_until(lambda: "split brain" in pair.status(machine)["verdict"], WAIT_S,
                       "the node reports it")


@case("a survivor's cells all count and restart together, and a stopped archiver follows later")
def cells():
    options = ["--cells", 2, "--shards", 4, "--replication", 2]
    with Serve(2, options, free_base_port(23)) as pair:
        def quorate(*words):
            return run([QUORATE, *words], WAIT_S, env=url_of(pair))

        def is_at_rest():
            status = pair.status(1)
            nodes = json.loads(http_get(pair.http(1), "/v1/cluster")[2])["nodes"]
            return (status["span_zones"][0]["in_force"] and not status["moves"] and
                    [node["replicas"] for node in nodes] == [2] * 4)

        pair.start(1, zone="east")
        pair.start(2, zone="west")
        pair.wait_ready()
        wait_until(lambda: quorate("keyspace", "alter", "default", "--span-zones")[0] == 0, WAIT_S,
                   "the rule is accepted")
        wait_until(is_at_rest, WAIT_S, "each cell has replicas")
        with Archiver(url_of(pair)) as archiver:
            equal(resp(pair.resp(1), "SET", "before", 1), "OK")
            before = archiver.catch_up()
        pair.processes[2].kill()
        code, out, err = quorate("recover", "zone", "west")
        expect(code == 0 and CLAIM in out, out + err)
        equal(pair.processes[1].stderr().count("event=failover_stopped"), 2, "starts while stopped")
        equal(resp(pair.resp(1), "SET", "after", 1), "OK")
        with archiver:
            contains(archiver.process.stderr(), "was recovered as")
            contains(archiver.restore(archiver.catch_up(), "--verify-only"), "of 2 keys")
            contains(archiver.restore(before, "--verify-only"), "of 1 key")


@case("a node that was admitted just before the loss, but never invited, starts over by itself")
def newcomer():
    with Serve(2, ["--shards", 1, "--replication", 2], free_base_port(4)) as nodes:
        def quorate(*words):
            return run([QUORATE, *words], WAIT_S, env=url_of(nodes))

        nodes.start(1, zone="east")
        nodes.start(2, zone="west")
        nodes.wait_ready()
        wait_until(lambda: quorate("keyspace", "alter", "default", "--span-zones")[0] == 0, WAIT_S,
                   "the rule is accepted")
        wait_until(lambda: nodes.status(1)["span_zones"][0]["in_force"], WAIT_S, "it is in force")
        # Nothing listens at the advertised address until the failover is over.
        nodes.start(3, zone="east", cluster=None, join=f"127.0.0.1:{nodes.peer(1)}",
                    advertise=f"127.0.0.1:{nodes.peer(4)}")
        wait_until(lambda: len(nodes.status(1)["nodes"]) == 3, WAIT_S, "it is admitted")
        nodes.processes[2].kill()
        code, out, err = quorate("recover", "zone", "west")
        expect(code == 0 and "was joining, and will start over" in out, out + err)
        equal(resp(nodes.resp(1), "SET", "key", "value"), "OK")
        with contextlib.closing(Proxy(nodes.peer(4), nodes.peer(3))):
            wait_until(lambda: (nodes.status(3)["self"] or 0) > 3, WAIT_S, "it has a new number")
            wait_until(lambda: resp(nodes.resp(3), "GET", "key") == b"value", WAIT_S, "it serves")


if __name__ == "__main__":
    with sites:
        main()
