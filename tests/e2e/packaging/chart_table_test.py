#!/usr/bin/python3
# long only: it runs a Kubernetes control plane
# time limit: 1500 s
# takes: 900 s
"""Each action on the Helm chart from each state of its cluster, by Helm and by Argo CD's rules.

A cell ends healthy with all data that survived. Where a hook stops or advises, the cell follows
its advice. Choose cells by any part of their names: chart_table_test.py "argo, healthy" "drain".
"""
import functools
import itertools
import os
import re
import signal

import e2e_path  # noqa: F401
from harness import contains, equal, expect, main
from helpers.chart_cluster import BACK_UP, GUIDE, REFERENCE, UNINSTALL, UPGRADE, cluster_case, poll

ABSENT, HEALTHY, ONE_DOWN, MAJORITY_DOWN, VOLUMES_LOST = STATES = (
    "absent", "healthy", "one pod down", "majority down", "volumes lost")
# An update reaches these pods last.
DOWN = {ONE_DOWN: (0,), MAJORITY_DOWN: (0, 1)}
LOST = (1, 2)
RESTORE = {"claim": "quorate-backups", "path": "backups/latest"}


def prepare(cluster, state, replicas=3, backs_up=False):
    if state == ABSENT:
        cluster.shell(GUIDE["Install"][0])
        cluster.set_values()
        return
    cluster.install(replicas=replicas)
    cluster.write_some()
    cluster.settle(replicas)
    if backs_up:
        cluster.shell(BACK_UP)
    cluster.crash(*DOWN.get(state, ()))
    if state == VOLUMES_LOST:
        cluster.lose_volumes(*LOST)
        poll(lambda: "below a majority" in cluster.shell("admin status"), "pod 0 knows it")


class Change:
    """A running installation, upgrade or sync with the cluster's values."""

    def __init__(self, cluster, script=f"{UPGRADE} --install"):
        self.cluster = cluster
        self.earlier = list(cluster.namespace.pods.values())
        self.script = cluster.start(script)

    def hook(self, name):
        pod = self.cluster.pod(f"quorate-{name}-")
        return None if pod in self.earlier else pod

    def wait_applied(self):
        poll(lambda: self.hook("members") or not self.script.is_running(), "it is applied")

    def ends(self):
        poll(lambda: not self.script.is_running(), "the change ends")
        return self.script.wait()

    def succeeds(self):
        expect(self.ends() == 0, self.script.stdout)

    def fails_in(self, name):
        """Returns the hook's log."""
        expect(self.ends() != 0, "the change succeeded")
        log = self.hook(name).log()
        contains(self.script.stdout(), f"quorate-{name}")
        if not self.cluster.by_argo:  # Helm prints the log, with quotes escaped.
            contains(self.script.stdout(), log.split("\n")[0].split('"')[0])
        return log

    def interrupt(self):
        os.killpg(self.script.pid, signal.SIGTERM)
        self.ends()
        poll(lambda: self.cluster.by_argo or
             "pending" not in self.cluster.shell("helm status quorate | grep STATUS"), "Helm ends")


def deletion_in(log, numbers):
    """The command that a hook advises, which must name exactly these pods."""
    (command,) = re.findall(r"^ *(kubectl .* delete pod .*)$", log, re.M)
    equal(command.split(" pod ")[1].split(),
          [*(f"quorate-{number}" for number in numbers), "--wait=false"])
    return command


def plan_recovery(cluster, survivors):
    pods = " ".join(f"quorate-{number}" for number in survivors)
    return cluster.attempt(f'pods="{pods}"', GUIDE["Recover"][0]), f'pods="{pods}"'


def recover_from(cluster, survivors):
    """Returns the upgrade that ends the maintenance."""
    (code, plan), variables = plan_recovery(cluster, survivors)
    equal(code, 0, plan)
    return Change(cluster, f"{variables}\n{GUIDE['Recover'][1]}")


def deploy(cluster, state, installed=3):
    """Applies the cluster's values, and does what the hooks advise."""
    change = Change(cluster)
    change.wait_applied()
    logs = [change.hook("check").log()]
    if state in (MAJORITY_DOWN, VOLUMES_LOST):
        logs.append(poll(lambda: "delete pod" in (log := change.hook("members").log()) and log,
                         "the waiting hook advises"))
    if state in DOWN:
        names = " ".join(f"quorate-{number}" for number in DOWN[state])
        contains(logs[-1], f"These pods do not answer: {names}")
        cluster.delete(deletion_in(logs[0], DOWN[state]))
    elif state == VOLUMES_LOST:
        contains(logs[0], 'If most volumes were lost, follow\n"Recover"')
        change.interrupt()
        change = recover_from(cluster, [each for each in range(installed) if each not in LOST])
    else:
        expect("delete pod" not in logs[0], logs[0])
    change.succeeds()
    return change


def nodes_of(cluster):
    return [pod for pod in cluster.namespace.pods.values()
            if "subdomain" in pod.spec and not pod.is_deleted.is_set()]


def install(cluster, state):
    """On an existing release, this repeats the installation with the same values."""
    prepare(cluster, state)
    if state == ABSENT:
        cluster.shell("helm install quorate packaging/helm -f values.yaml --wait")
        equal(cluster.api.call("GET", "persistentvolumeclaims/quorate-backups")["status"]["phase"],
              "Bound")
    else:
        before = nodes_of(cluster)
        deploy(cluster, state)
        expect(state != HEALTHY or nodes_of(cluster) == before, "a pod was replaced")


def upgrade(cluster, state):
    """A misspelt setting, and then its correction."""
    prepare(cluster, state)
    before, settings = nodes_of(cluster), cluster.values["settings"]
    cluster.set_values(settings=settings | {"client-max": 777})
    contains(Change(cluster).fails_in("check"), "client-max")
    equal(nodes_of(cluster), before, "the pods")
    cluster.set_values(settings=settings | {"clients-max": 777})
    deploy(cluster, state)
    cluster.settle(3)
    if state == HEALTHY:
        equal([pod.pre_stop.wait() for pod in before], [0] * 3, "each pod was allowed to stop")
    for number in range(3):
        with cluster.client(number) as client:
            equal(client.ok("CONFIG", "GET", "maxclients"), [b"maxclients", b"777"])


def scale(cluster, state):
    prepare(cluster, state)
    cluster.set_values(replicas=4)
    deploy(cluster, state)


def drain(cluster, state):
    """Scales down, which needs a cluster that can take the last pod's replicas."""
    prepare(cluster, state, replicas=4)
    cluster.set_values(replicas=3)
    if state == ONE_DOWN:
        poll(lambda: "snapshot_installed" in cluster.pod("quorate-3").log(),
             "the last node stands in for the one that is down")
    if state != HEALTHY:
        before = nodes_of(cluster)
        contains(Change(cluster).fails_in("drain"), "Keep replicas=4")
        equal(nodes_of(cluster), before, "the pods")
        cluster.set_values(replicas=4)
        deploy(cluster, state, installed=4)
        cluster.settle(4)
        cluster.set_values(replicas=3)
    cluster.shell("admin keyspace create spread --shards 4")
    expect(all(node["replicas"] > 0 for node in cluster.members()), "a node has nothing to drain")
    log = deploy(cluster, HEALTHY).hook("drain").log()
    expect(re.search(r"draining +quorate-3\S+ +yes +0 ", log), f"pod 3 stopped undrained: {log}")


def recover(cluster, state):
    prepare(cluster, state)
    if state == VOLUMES_LOST:
        recover_from(cluster, [0]).succeeds()
    elif state == MAJORITY_DOWN:
        change = recover_from(cluster, [2])
        change.wait_applied()
        cluster.delete(deletion_in(change.hook("check").log(), DOWN[state]))
        poll(lambda: all("given up as lost" in cluster.pod(f"quorate-{number}").log()
                         for number in DOWN[state]), "the abandoned nodes stop")
        cluster.lose_volumes(*DOWN[state])
        change.succeeds()
    else:
        (code, plan), _ = plan_recovery(cluster, [2])
        expect(code != 0, f"a plan abandons a running node: {plan}")
        contains(plan, f"quorate-1.quorate-nodes.{cluster.name}.svc")
        change = Change(cluster)
        change.wait_applied()
        if state == ONE_DOWN:
            cluster.delete(deletion_in(change.hook("check").log(), DOWN[state]))
        change.succeeds()


def retry_failed_installations(cluster):
    """Helm's retry is an upgrade, whether the failure came before or after the nodes started."""
    for wrong, hook, cause in (("settings.shard=2", "check", "did not finish"),
                               ("restore.path=missing", "restore", "no finished restore")):
        Change(cluster, f"{UPGRADE} --install --set {wrong}").fails_in(hook)
        advice = Change(cluster).fails_in("check")
        expect(re.search(f"{cause}.*helm uninstall,.* and install again", advice), advice)
        cluster.shell(UNINSTALL)


def restore(cluster, state):
    """A cluster that serves keeps its data. Any other is given up, and replaced by its backup."""
    prepare(cluster, HEALTHY if state == ABSENT else state, backs_up=True)
    cluster.set_values(restore=RESTORE)
    if state in (HEALTHY, ONE_DOWN):
        with cluster.client(2) as client:
            poll(lambda: client.command("GET", "key0") == b"key0", "the cluster serves")
            cluster.write(client)
        if not cluster.by_argo:  # Helm restores only at an installation.
            cluster.shell(UNINSTALL)
        change = Change(cluster)
        change.wait_applied()
        if cluster.by_argo and state == ONE_DOWN:
            cluster.delete(deletion_in(change.hook("check").log(), DOWN[state]))
        contains(change.fails_in("restore"), "not empty")
        if not cluster.by_argo:
            contains(Change(cluster).fails_in("check"), "remove restore from the values")
        cluster.set_values(restore=None)
    else:
        if state == ABSENT:
            cluster.lose_everything()
        else:  # As an operator would, without help for the pods that still run.
            cluster.shell(*GUIDE["Uninstall"], "rm -r certs")
        cluster.shell(GUIDE["Install"][0])
        if state == ABSENT and not cluster.by_argo:
            retry_failed_installations(cluster)
        deploy(cluster, ABSENT)
        cluster.expect_writes()
        cluster.write_some()
        cluster.shell(BACK_UP)
    deploy(cluster, HEALTHY)


def cell(action, state, cluster):
    action(cluster, state)
    count = cluster.values.get("replicas", 3)
    cluster.settle(count)
    cluster.expect_members(count)
    cluster.write_some()
    cluster.expect_writes()


def recover_without_founders(cluster, state):
    """The three empty pods wait for the last one, which has all data."""
    prepare(cluster, state, replicas=4)
    cluster.shell("admin keyspace alter default --rf all")
    poll(lambda: all(node["replicas"] > 0 for node in cluster.members()), "all have the data", 2)
    cluster.settle(4)
    cluster.crash(3)
    cluster.lose_volumes(0, 1, 2)
    poll(lambda: re.search("cluster_boot.*quorate-3", cluster.pod("quorate-0").log()), "they wait")
    recover_from(cluster, [3]).succeeds()


def restore_without_founders(cluster, state):
    """The second cluster takes a write, and its backup becomes the latest."""
    prepare(cluster, state, backs_up=True)
    cluster.lose_volumes(0, 1, 2)
    cluster.settle(3)
    log = cluster.shell("admin put late write", *REFERENCE["Replace a second cluster"])
    (old,) = re.findall(r"(backups/\w+) is of another cluster", log)
    (new,) = re.findall(r"backups/(\w+) is complete", log)
    equal(os.readlink(cluster.namespace.disk("quorate-backups") / "backups" / "latest"), new)
    cluster.lose_everything()
    cluster.shell(GUIDE["Install"][0])
    cluster.set_values(restore=RESTORE | {"path": old})
    deploy(cluster, ABSENT)


for verb, action in (("recover", recover_without_founders), ("restore", restore_without_founders)):
    cluster_case(f"helm, founders' volumes lost, {verb}: it ends healthy with its data")(
        functools.partial(cell, action, HEALTHY))

# An absent cluster has no node to drain, and no volume to recover from.
MEANINGLESS = {(ABSENT, drain), (ABSENT, recover)}

for state, action, tool in itertools.product(
        STATES, (install, upgrade, scale, drain, recover, restore), ("helm", "argo")):
    if (state, action) not in MEANINGLESS:
        cluster_case(f"{tool}, {state}, {action.__name__}: it ends healthy with its data",
                     by_argo=tool == "argo")(functools.partial(cell, action, state))

if __name__ == "__main__":
    main()
