#!/usr/bin/python3
# time limit: 2400 s
"""The package of the last release, deployed on three guests and upgraded as the guide says. The
same cluster then goes through the rest of the guide's "Day two"."""
import functools

import debs
from helpers import released
from clients import Clients
from deployment import SPARE_HOST, Deployment, sections
from harness import ROOT, case, expect, main, note
from helpers.hosts import do


@functools.cache
def deployment():
    guide = do("git", "-C", ROOT, "show", f"{released.COMMIT}:docs/guide/deployment.md")
    return Deployment(debs.package(released.program(), released.COMMIT), guide)


def runs_installed_program(host):
    installed, running = host.sh("stat --dereference --format %i /usr/bin/quorate "
                                 "/proc/$(systemctl show -P MainPID quorate)/exe").split()
    return running == installed


@case("an upgrade of the previous package loses no write, nor does a power cut after it")
def upgrade():
    with deployment().logs_on_failure() as cluster, Clients(cluster) as clients:
        cluster.give_package(debs.package())
        cluster.follow(sections()[0][0])
        for host in cluster.hosts.values():
            expect(not runs_installed_program(host), "the installation has restarted the node")
        clients.wait_for_progress()
        cluster.follow("Restart or upgrade")
        for host in cluster.hosts.values():
            expect(runs_installed_program(host), "the node still runs the old program")
        cluster.sh(f'quorate upgrade finalize  # "finalized at version {released.NEWEST}"')
        clients.wait_for_progress()
        note(f"{cluster.cut_power(list(cluster.hosts), tears=True)} sectors lost")
        cluster.restore_power(cluster.hosts)


@case("monitoring, a backup and a new CA work as the guide says, and lose no write")
def maintenance():
    with deployment().logs_on_failure() as cluster, Clients(cluster):
        cluster.follow("Monitor", "Back up", "Renew certificates or rotate the CA")


@case("a lost host is replaced, and a keyspace and the whole cluster are restored")
def repairs():
    with deployment().logs_on_failure() as cluster:
        cluster.hosts.pop("db3").power_off()
        cluster.add_hosts(SPARE_HOST)
        cluster.follow("Replace a host", "Restore a keyspace", "Restore the whole cluster")


if __name__ == "__main__":
    main()
