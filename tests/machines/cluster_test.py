#!/usr/bin/python3
# time limit: 2400 s
"""Three guests are three machines: the deployment guide's cluster, from the package, while they
lose power, freeze and have wrong clocks. The cases share the cluster, and the last one ruins it."""
import functools
import json
import random
import re
import time

import debs
from clients import Clients, WritesLost
from deployment import CARTS, SHOP, Deployment, NodeFailed, sections, wait_slowly
from guest import LIMIT_S
from harness import case, contains, equal, expect, main, note

TTL_S = 5 * 3600
# With the error number 0, these calls succeed without reaching the kernel.
NO_SYNCS = "[Service]\nSystemCallFilter=~fsync:0 fdatasync:0 sync_file_range:0\n"
# What the clients say, or a node that notices it first and refuses to serve.
LOST_WRITES = re.compile("are lost|has lost what was written|damaged|corrupt", re.I)


@functools.cache
def deployment():
    return Deployment(debs.package())


def outage(cluster, names, tears):
    lost = cluster.cut_power(names, tears)
    note(f"{', '.join(names)}: {lost} sectors lost{', and others kept' if tears else ''}")
    expect(lost > 0, "the power cut found no unflushed write")


@case("the deployment guide sets up a cluster that requires TLS and a login")
def set_up():
    with deployment().logs_on_failure() as cluster:
        for name in cluster.hosts:
            equal(cluster.get(name, "/v1/shop/greeting")[0], 401, "without a login")
            equal(cluster.get(name, "/v1/shop/greeting", "shop"), (200, "hello"))


@case("the others serve while the leader has no power, and it returns from torn writes")
def one_loses_power():
    with deployment().logs_on_failure() as cluster, Clients(cluster) as clients:
        leader = cluster.leader()
        outage(cluster, [leader], tears=True)
        for _ in range(2):  # Writes more than the other nodes keep in their logs.
            clients.wait_for_progress()
        cluster.restore_power([leader])


@case("no acknowledged write is lost when all lose power, with unflushed writes dropped or torn")
def all_lose_power():
    with deployment().logs_on_failure() as cluster, Clients(cluster) as clients:
        for tears in False, True:
            outage(cluster, list(cluster.hosts), tears)
            cluster.restore_power(cluster.hosts)
            cluster.wait_ready()
            clients.wait_for_progress()


@case("a certificate and a setting that the guide has just stored survive a power cut")
def settings_survive():
    with deployment().logs_on_failure() as cluster:
        name = random.choice(list(cluster.hosts))
        listing = "cat /etc/quorate/node.crt /etc/quorate/node.key /etc/quorate/quorate.conf"
        cluster.hosts[name].sh("sed -i /^bootstrap/d /etc/quorate/quorate.conf; sync")
        steps = dict(sections())
        cluster.sh(f"hosts={name}\n{steps['Renew certificates or rotate the CA'][1]}"
                   f"{steps['4. Start the nodes'][1]}")
        stored = cluster.hosts[name].sh(listing)
        cluster.hosts[name].power_off()
        cluster.disks[name].lose_power(tears=False)
        cluster.restore_power([name])
        expect(cluster.hosts[name].sh(listing) == stored, "the files have changed")
        cluster.wait_ready()


@case("a leader that was frozen, with its clocks, gives no stale answer when it goes on")
def frozen():
    with deployment().logs_on_failure() as cluster, Clients(cluster) as clients:
        leader = cluster.hosts[cluster.leader()]
        leader.freeze()
        try:
            clients.wait_for_progress()
        finally:
            leader.thaw()


def wrong_clocks(cluster):
    """The hosts whose clocks `doctor` finds wrong."""
    findings = json.loads(cluster.run("quorate doctor -o json")[1])["findings"]
    return [f"db{finding['node']}" for finding in findings
            if finding["check"] == "clock" and finding["result"] == "wrong"]


def expect_right_ttls(cluster, name, earlier_key):
    for keyspace in SHOP, CARTS:
        with cluster.connect(name, keyspace) as connection:
            connection.ok("SET", "deadline", "v", "EXAT", int(time.time()) + TTL_S)
            for key in earlier_key, "deadline":
                left_s = connection.ok("TTL", key)
                expect(TTL_S - 2 * LIMIT_S < left_s <= TTL_S + LIMIT_S,
                       f"{key} of keyspace {keyspace} has {left_s} s of {TTL_S} left")


@case("a leader whose clock is a day ahead, or 40 minutes behind, is named and harms nothing")
def wrong_clock():
    with deployment().logs_on_failure() as cluster, Clients(cluster) as clients:
        name = cluster.leader()
        host = cluster.hosts[name]
        try:
            # Certificates are valid from an hour before they were made.
            for offset_s in 86400, -2400:
                for keyspace, level in (SHOP, None), (CARTS, "all"):
                    with cluster.connect(name, keyspace, level) as connection:
                        connection.ok("SET", "lasting", "v", "EX", TTL_S)
                host.sh(f"systemctl stop chrony; date --set @{int(time.time()) + offset_s}")
                clients.wait_for_progress()
                wait_slowly(lambda: wrong_clocks(cluster) == [name], f"doctor names {name} alone")
                expect_right_ttls(cluster, name, "lasting")
            contains(host.log(), "event=clock_off")
        finally:
            host.sh("systemctl start chrony")
        wait_slowly(lambda: not wrong_clocks(cluster), "NTP has corrected the clock")


@case("control: nodes whose syncs do nothing fail the test of a power cut")
def without_syncs():
    with deployment().logs_on_failure() as cluster:
        for host in cluster.hosts.values():
            host.write("/run/systemd/system/quorate.service.d/no-syncs.conf", NO_SYNCS)
            host.sh("sync; systemctl daemon-reload; systemctl restart quorate")
        cluster.wait_ready()
        try:
            with Clients(cluster):
                cluster.cut_power(list(cluster.hosts), tears=False)
                cluster.restore_power(cluster.hosts)
        except (WritesLost, NodeFailed) as failure:
            note(failure)
            expect(LOST_WRITES.search(str(failure)), "it failed for another reason")
        else:
            raise AssertionError("nothing was noticed")


if __name__ == "__main__":
    main()
