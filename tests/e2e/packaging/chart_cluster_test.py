#!/usr/bin/python3
# long only: it runs a Kubernetes control plane
# time limit: 1200 s
# takes: 600 s
"""The Helm chart's guide and reference, with a real control plane and pods that are processes.

chart_table_test.py starts from broken clusters.
"""
import json
import re
import socket
import ssl
import time

import e2e_path  # noqa: F401
from harness import IO_LIMIT_S, ROOT, Error, contains, equal, expect, main, note
from helpers import released
from helpers.chart_cluster import (BACK_UP, GUIDE, REFERENCE, ROLLOUT, UNINSTALL, UPGRADE,
                                   cluster_case, poll)
from helpers.s3_servers import MockS3
from helpers.tls_harness import context

TRIAL = "quorate packaging/helm -f packaging/helm/trial.yaml --set image=$IMAGE"
OLD_IMAGE = f"quorate:{released.RELEASE}"
REPLACE_VOLUME = "kubectl delete pvc/data-quorate-1 pod/quorate-1 --wait=false"
REPLACE_PODS = "kubectl delete pod -l app.kubernetes.io/name=quorate --wait=false"


def wait_archived(cluster, place):
    """Waits until the archive has every shard up to the present."""
    now_ms = time.time() * 1000

    def has_reached():
        code, output = cluster.attempt("kubectl exec deploy/quorate-archive -- "
                                       f"quorate backup {place} --list -o json 2>/dev/null")
        return code == 0 and any(one["to_ms"] >= now_ms for one in json.loads(output)["ranges"])
    poll(has_reached, "the archive reaches the present", 2)
    note(f"the archive reached the present in {time.time() - now_ms / 1000:.0f} s")


def logs_in(cluster, user, password):
    try:
        with cluster.client(0, user, password) as client:
            return client.ok("PING") == "PONG"
    except Error as error:
        contains(str(error), "WRONGPASS")
        return False


def password_in(cluster, name):
    return (cluster.directory / name).read_text().strip()


@cluster_case("a trial runs on one machine, outlives its release, and is restored from a volume",
              machines="kubernetes.io/hostname=machine0")
def trial(cluster):
    contains(cluster.shell(*GUIDE["Try it on one machine"]), "3/3 nodes")
    archive = "/var/lib/quorate/archive"
    with cluster.writing("reinstall"):
        cluster.shell(UNINSTALL, f"helm install {TRIAL} --set archive.enabled=true --wait",
                      f"until kubectl exec deploy/quorate-archive -- quorate backup {archive} "
                      "--list | grep ^restorable; do sleep 2; done")
    expect(not cluster.api.call("GET", "secrets/quorate-admin").get("immutable"))
    wait_archived(cluster, archive)
    contains(cluster.shell(f"kubectl exec deploy/quorate-archive -- quorate restore {archive} "
                           "--keyspace 0 --as undone", "admin get greeting --keyspace undone"),
             "hello")
    cluster.lose_everything()
    cluster.shell(f"helm install {TRIAL} --set restore.claim=quorate-archive")
    cluster.expect_writes()


@cluster_case("Argo CD's rules create an archiver's user first, and replace no generated secret",
              by_argo=True)
def argo_trial(cluster):
    cluster.set_values(secrets={"generate": True}, archive={"enabled": True, "user": "copier"},
                       users={"copier": {"rules": "on +@backup +info", "secret": "copier"}})
    cluster.shell("kubectl create secret generic copier --from-literal=password=copy", UPGRADE,
                  "kubectl rollout status deploy/quorate-archive")
    cluster.write_some()
    before = [cluster.namespace.secret(f"quorate-{name}") for name in ("tls", "admin")]
    cluster.refused(UPGRADE)
    contains(cluster.pod("quorate-check").log(), "Set secrets.generate=false")
    contains(cluster.refused(f'"$HELM" template {TRIAL} -s templates/secrets.yaml |'
                             "kubectl apply -f -"), "immutable")
    cluster.set_values(secrets=None)
    cluster.shell(UPGRADE)
    equal([cluster.namespace.secret(f"quorate-{name}") for name in ("tls", "admin")], before)
    cluster.expect_writes()


@cluster_case("scaling in three zones loses no write, even when it is careless or refused")
def scaling(cluster):
    secrets, install = GUIDE["Install"]
    cluster.shell(secrets, install.replace("\n", "\necho 'zones: true' >> values.yaml\n", 1))
    equal(sorted(node["zone"] for node in cluster.members()), ["a", "b", "c"])
    first = cluster.pod("quorate-2")
    with cluster.writing("scale up"):
        cluster.shell(GUIDE["Scale"][0])
        cluster.expect_members(5)
    with cluster.writing("refused"):
        cluster.shell("admin keyspace create wide --rf 4 --shards 1")
        contains(cluster.refused(f"{UPGRADE} --set replicas=3"), "wide")
        cluster.expect_members(5)
        cluster.shell("admin keyspace drop wide")
    with cluster.writing("scale down"):
        cluster.shell(GUIDE["Scale"][1])
        cluster.expect_members(3)
    with cluster.writing("up again"):
        cluster.shell(f"{UPGRADE} --set replicas=5")
        cluster.expect_members(5)
        cluster.settle(5)
    with cluster.writing("careless"):
        cluster.crash(3, 4)  # The worst case: no hook delays either pod.
        cluster.shell("kubectl scale statefulset/quorate --replicas 3",
                      "kubectl wait --for delete pod/quorate-3 pod/quorate-4 --timeout 5m",
                      "kubectl scale statefulset/quorate --replicas 5")
        cluster.settle(5)
    with cluster.writing("rollback to three"):
        cluster.shell("helm rollback quorate 1 --force-conflicts")
        cluster.expect_members(3)
    expect(cluster.pod("quorate-2") is first, "scaling has restarted a pod")


@cluster_case("wrong images and secrets replace no pod, and pods without addresses are not absent")
def guards(cluster):
    cluster.install(replicas=4)
    cluster.write_some()
    before = cluster.pod("quorate-3")
    cluster.refused(f"{UPGRADE} --set image=quorate:missing --timeout 10s")  # No hook can start.
    contains(cluster.refused(f"{UPGRADE} --set secrets.tls=misspelt"),
             "secret misspelt does not exist")
    expect(not before.is_deleted.is_set(), "a pod was replaced")

    cluster.namespace.kept_pending |= {pod.name for pod in cluster.crash(0, 1, 2, 3)}
    cluster.delete(REPLACE_PODS)
    contains(cluster.refused(f"{UPGRADE} --set replicas=3"), "Keep replicas=4")
    cluster.shell("kubectl delete configmap quorate-state")  # As in an installation of 0.4.0.
    contains(cluster.refused(f"{UPGRADE} --set replicas=3"), "skipJobs={drain}")
    equal(cluster.api.call("GET", "statefulsets/quorate")["spec"]["replicas"], 4)
    cluster.namespace.kept_pending.clear()
    cluster.shell(f"{UPGRADE} --set 'skipJobs={{drain}}'")
    cluster.settle(4)
    lower = "helm upgrade quorate packaging/helm --reuse-values --set replicas=3"
    contains(cluster.refused(lower), "Remove drain from skipJobs")
    cluster.shell("kubectl delete configmap quorate-state")  # Only DNS shows the last pod.
    contains(cluster.refused(lower), "Remove drain from skipJobs")
    equal(cluster.api.call("GET", "statefulsets/quorate")["spec"]["replicas"], 4)
    cluster.expect_writes()


def update_while_a_node_is_down(cluster):
    """A keyspace with one replica objects for ever, which must not end the wait."""
    cluster.shell("admin keyspace create single --rf 1 --shards 3")
    last = cluster.pod("quorate-2")
    cluster.crash(1)
    poll(lambda: cluster.api.call("GET", "statefulsets/quorate")["status"]["readyReplicas"] == 2,
         "Kubernetes sees the crash")
    contains(cluster.refused(f"kubectl drain {last.spec['nodeName']} --timeout 5s --dry-run=server"
                             " --delete-emptydir-data --pod-selector"
                             f" statefulset.kubernetes.io/pod-name=quorate-2,case={cluster.name}"),
             "disruption budget")
    cluster.shell("kubectl rollout restart statefulset/quorate")
    poll(lambda: last.pre_stop and last.pre_stop.stderr(), "the pod waits")
    cluster.shell("admin put still available")
    expect(last.pre_stop.is_running(), last.pre_stop.stderr)
    cluster.shell("kubectl delete pod quorate-1")
    poll(lambda: not last.pre_stop.is_running(), "the pod stops")
    cluster.shell(ROLLOUT, "admin keyspace drop single")
    cluster.settle(3)


@cluster_case("users and writes survive updates, a lost volume, an outage, and a restore from S3")
def operating(cluster):
    with MockS3() as s3:
        (cluster.directory / "s3.env").write_text(
            "".join(f"{name}={value}\n" for name, value in s3.env.items()))
        secrets, install = GUIDE["Install"]
        label = f"\necho 'podLabels: {{case: {cluster.name}}}' >> values.yaml\n"
        cluster.shell(secrets, install.replace("\n", label, 1), *GUIDE["Users"])
        shop = cluster.client(0, "shop", password_in(cluster, "shop.password"))
        connection = shop.ok("CLIENT", "ID")
        cluster.shell(*GUIDE["Archive"], BACK_UP)
        equal(shop.ok("CLIENT", "ID"), connection, "an upgrade keeps a user's connection")
        shop.ok("SET", "shop:cart", "full")
        with cluster.writing("rolling update"):
            cluster.shell(*GUIDE["Update and restart"])
        with cluster.writing("update while a node is down"):
            update_while_a_node_is_down(cluster)
        with cluster.writing("lost volume"):
            cluster.delete(REPLACE_VOLUME)
            cluster.settle(3)
            equal(max(node["number"] for node in cluster.members()), 4)
        with cluster.writing("outage"):
            cluster.crash(0, 1, 2)
            cluster.delete(REPLACE_PODS)
            cluster.settle(3)
        wait_archived(cluster, s3.url("prod"))
        cluster.lose_everything()
        cluster.shell(GUIDE["Install"][0], *GUIDE["Restore"])
        cluster.expect_writes()
        with cluster.client(0, "shop", password_in(cluster, "shop.password")) as shop:
            equal(shop.ok("GET", "shop:cart"), b"full")


def is_accepted_as_peer(cluster, name):
    """A node hangs up on bytes that are no frame, and sends an alert for a wrong certificate."""
    certs = cluster.directory / "certs"
    settings = context(certs / "ca.crt", (certs / f"{name}.crt", certs / f"{name}.key"))
    plain = socket.create_connection((cluster.pod("quorate-0").address, 7482), IO_LIMIT_S)
    try:
        with settings.wrap_socket(plain, server_hostname=f"quorate.{cluster.name}") as connection:
            connection.sendall(b"no frame" * 8)
            return connection.recv(1) == b""
    except ssl.SSLError as error:
        contains(str(error), "alert")
        return False


def check_certificate_names(cluster):
    for domain in ("", ".svc.cluster.local"):
        with cluster.client(domain=domain) as client:
            equal(client.ok("PING"), "PONG")
    cluster.shell("quorate cert node other '*.quorate-nodes.other.svc' --dir certs")
    equal([is_accepted_as_peer(cluster, name) for name in ("quorate", "other")], [True, False])


@cluster_case("passwords are rotated, imported and reset on pods that have only IPv6", is_ipv6=True)
def passwords(cluster):
    cluster.install(networkPolicy={"enabled": True}, userId=1000680000)
    check_certificate_names(cluster)
    cluster.shell(*GUIDE["Users"])
    add, remove, rotate_admin = REFERENCE["Rotate a password"]
    cluster.shell(add)
    both = [password_in(cluster, name) for name in ("shop.old", "shop.password")]
    equal([logs_in(cluster, "shop", password) for password in both], [True, True])
    cluster.shell(remove)
    equal([logs_in(cluster, "shop", password) for password in both], [False, True])

    cluster.shell("echo 'user old on >secret +ping' |"
                  "kubectl exec -i quorate-0 -- tee /var/lib/quorate/users.acl",
                  "admin import users /var/lib/quorate/users.acl")
    expect(logs_in(cluster, "old", "secret"))

    first = password_in(cluster, "admin.password")
    cluster.shell(rotate_admin, UPGRADE)
    expect(not logs_in(cluster, "admin", first))
    cluster.write_some()
    cluster.shell("kubectl patch secret quorate-admin -p '{\"stringData\": {\"password\": \"x\"}}'")
    expect(not logs_in(cluster, "admin", "x"))
    cluster.shell(*REFERENCE["Reset a lost password"])
    cluster.settle(3)
    cluster.expect_writes()


@cluster_case("a removed pod hands over its writes, and a damaged or stale volume is replaced")
def volumes(cluster):
    cluster.install(replicas=4)
    cluster.write_some()
    cluster.shell("admin keyspace create carts --engine leaderless --rf all --shards 1",
                  "admin put cart full --keyspace carts --level all")
    cluster.settle(4)
    (last,) = cluster.crash(3)
    number = max(node["number"] for node in cluster.members())
    cluster.shell(f"admin member remove {number} --force", "kubectl delete pod quorate-3")
    poll(lambda: list(last.volumes["data"].glob("data.removed-*")), "the pod starts over")
    cluster.settle(4)
    equal(list(last.volumes["data"].glob("data.removed-*/removed*")), [])
    contains(cluster.shell("admin get cart --keyspace carts"), "full")
    cluster.settle(4)

    (damaged,) = cluster.crash(1)
    (damaged.volumes["data"] / "data" / "identity").write_bytes(b"damaged")
    damaged.is_broken = False
    poll(lambda: "identity" in damaged.log() and not damaged.process.is_running(), "it refuses")
    cluster.delete(REPLACE_VOLUME)
    cluster.settle(4)
    cluster.expect_members(4)
    cluster.expect_writes()


@cluster_case("of two clusters, the one that the founders formed on empty volumes is kept")
def split_brain(cluster):
    cluster.install(replicas=4)
    listed = cluster.api.call("GET", "configmaps/quorate-state")["data"]["furtherPods"]
    patch = """kubectl patch configmap quorate-state -p '{"data": {"furtherPods": "%s"}}'"""
    cluster.shell(patch % "")  # As if `kubectl scale` had added the last pod.
    cluster.crash(3, 0, 1, 2)
    cluster.lose_volumes(0, 1, 2)
    poll(lambda: "every shard has a leader" in cluster.attempt("admin status")[1], "a new cluster")
    cluster.shell(patch % listed)
    cluster.write_some()
    cluster.shell("kubectl delete pod quorate-3")
    status = poll(lambda: re.search(r"^own\t(\w+).*^other", cluster.shell(
        "admin split-brain status -o plain"), re.M | re.S), "the clusters meet")
    cluster.shell(f"admin split-brain keep {status[1]}")
    cluster.delete("kubectl delete pvc/data-quorate-3 pod/quorate-3 --wait=false")
    cluster.shell(UPGRADE)
    cluster.settle(4)
    cluster.write_some()
    cluster.expect_writes()


def unpack_previous_release(cluster):
    """Offers its image, and puts its files in old/packaging."""
    cluster.plane.kubelet.images[OLD_IMAGE] = released.program()
    cluster.shell("mkdir old", f"git -C {ROOT} archive {released.COMMIT} packaging | tar x -C old")


@cluster_case("the previous release's chart is upgraded without an outage, and rolled back")
def previous_chart(cluster):
    unpack_previous_release(cluster)
    cluster.set_values(image=OLD_IMAGE, secrets={"generate": True}, unreachableSeconds=None,
                       users={"shop": {"rules": "on +ping", "secret": "shop"}})
    cluster.shell("kubectl create secret generic shop --from-literal=password=tea",
                  "helm install quorate old/packaging/helm -f values.yaml", ROLLOUT)
    upgrade = "helm upgrade quorate packaging/helm --reuse-values --set image=$IMAGE --wait"
    for what, command in (("upgrade", upgrade), ("rollback", "helm rollback quorate 1 --wait"),
                          ("upgrade again", f"{UPGRADE} --set image=$IMAGE --wait")):
        with cluster.writing(what) as errors:
            cluster.shell(command)
        expect(max(errors, default=0) < 3, f"{what}: all three nodes refused a write")
    expect(logs_in(cluster, "shop", "tea"))
    contains(cluster.shell("admin upgrade finalize"), f"finalized at version {released.NEWEST}")


@cluster_case("the previous release's manifest is upgraded in place, and then adopted by Helm")
def previous_manifest(cluster):
    unpack_previous_release(cluster)
    cluster.shell(GUIDE["Install"][0], "kubectl apply -f old/packaging/kubernetes.yaml", ROLLOUT)
    with cluster.writing("upgrade"):
        contains(cluster.shell(GUIDE["Without Helm"][0]), f"finalized at version {released.NEWEST}")
    with cluster.writing("adoption"):
        cluster.shell("kubectl scale statefulset/quorate --replicas 4", ROLLOUT,
                      "admin keyspace create spread --shards 4")
        expect(all(node["replicas"] > 0 for node in cluster.members()), "nothing to drain")
        cluster.shell(GUIDE["Without Helm"][1], BACK_UP)
        log = cluster.pod("quorate-drain").log()
        expect(re.search(r"draining +quorate-3\S+ +yes +0 ", log), f"pod 3 was not drained: {log}")
        cluster.expect_members(3)
        equal(len(cluster.api.call("GET", "persistentvolumeclaims")["items"]), 5, "volumes")
        cluster.shell("helm upgrade quorate packaging/helm --set image=$IMAGE,replicas=4")
        cluster.expect_members(4)


if __name__ == "__main__":
    main()
