#!/usr/bin/python3
# time limit: 3600 s
"""The Helm chart under a real kubelet and containerd, with cluster DNS and Services. The cases
share one installation: the guide's trial, whose nodes have 256 MiB."""
import contextlib

from guest import started_once
from kube_node import PlaneWithGuest
from harness import case, contains, equal, expect, main, note
from helpers.chart_cluster import BACK_UP, GUIDE, ROLLOUT, Cluster, poll
from overfill import overfill

LIMIT = 256 << 20
PODS = [f"quorate-{number}" for number in range(3)]
UPGRADE = "helm upgrade quorate packaging/helm --reuse-values"


@started_once
def start():
    return Cluster(PlaneWithGuest())


@contextlib.contextmanager
def installation():
    cluster = start()
    try:
        yield cluster
    except Exception:
        note(cluster.attempt("kubectl get pods; kubectl get events | tail -n 20; kubectl logs "
                             "--selector app.kubernetes.io/name --prefix --tail 10")[1])
        note(cluster.plane.guest.log("kubelet")[-2000:])
        raise


def container(cluster, pod):
    """The status of the node's container."""
    return cluster.api.call("GET", f"pods/{pod}")["status"]["containerStatuses"][0]


def restarts(cluster):
    return [container(cluster, pod)["restartCount"] for pod in PODS]


def control_group(cluster, pod):
    identifier = container(cluster, pod)["containerID"].partition("//")[2]
    return cluster.plane.guest.sh(f"find /sys/fs/cgroup -name '*{identifier}*'")


@case("the guide's trial installs, and serves through its Service with TLS and a password")
def install():
    with installation() as cluster:
        contains(cluster.shell(*GUIDE["Try it on one machine"]), "3/3 nodes")
        cluster.expect_members(3)
        contains(cluster.shell("admin get greeting --url https://quorate.default.svc"), "hello")
        equal(restarts(cluster), [0, 0, 0])


@case("a killed process and a pod that is deleted by force return, and no write is lost")
def killed():
    with installation() as cluster, cluster.writing("kills"):
        cluster.plane.guest.sh(f"echo 1 > {control_group(cluster, PODS[0])}/cgroup.kill")
        poll(lambda: container(cluster, PODS[0])["restartCount"] == 1, "the kubelet restarts it")
        cluster.settle(3)
        address = cluster.pod(PODS[1]).address
        cluster.delete(f"kubectl delete pod {PODS[1]} --force --grace-period 0 --wait=false")
        poll(lambda: cluster.pod(PODS[1]).address not in (None, address), "it has a new address")
        cluster.settle(3)
        cluster.expect_members(3)


@case("an upgrade replaces each pod while writes go on, and a backup runs as a Job")
def rolling_upgrade():
    with installation() as cluster, cluster.writing("upgrade"):
        before = {container(cluster, pod)["containerID"] for pod in PODS}
        cluster.shell(f"{UPGRADE} --set settings.bootstrap=never,backup.enabled=true")
        cluster.shell(ROLLOUT)
        cluster.settle(3)
        expect(before.isdisjoint(container(cluster, pod)["containerID"] for pod in PODS))
        equal(restarts(cluster), [0, 0, 0])
        cluster.shell(BACK_UP)


@case("more data than the pods' memory limit kills no node")
def memory_limit():
    with installation() as cluster:
        before = restarts(cluster)
        with cluster.client(limit_s=300) as client:
            expect_data = overfill(client, LIMIT)
        cluster.settle(3)
        with cluster.client(2, limit_s=300) as client:
            expect_data(client)
        equal(restarts(cluster), before)
        for pod in PODS:
            limit, peak, kills = cluster.plane.guest.sh(
                f"cd {control_group(cluster, pod)}; cat memory.max; "
                "grep VmHWM /proc/$(head -n 1 cgroup.procs)/status; "
                "grep '^oom_kill ' memory.events").splitlines()
            note(f"{pod}: {' '.join(peak.split())}")
            equal((int(limit), kills), (LIMIT, "oom_kill 0"))


if __name__ == "__main__":
    main()
