#!/usr/bin/python3
# long only: it runs a Kubernetes control plane
# time limit: 900 s
# takes: 600 s
"""The Helm chart and its guide, with a real control plane and pods that are processes."""
import contextlib
import itertools
import json
import re
import threading

import redis

import released
from control_plane import HOSTS, LIMIT_S, ControlPlane
from harness import QUORATE, ROOT, case, contains, equal, expect, main, note, wait_until
from s3_mock import BUCKET
from s3_servers import MockS3

IMAGE = "localhost/quorate:test"
GUIDE = {section.split("\n")[0]: re.findall(r"^```bash\n(.*?)^```", section, re.M | re.S)
         for section in re.split(r"^#+ ", (ROOT / "docs/guide/kubernetes.md").read_text(),
                                 flags=re.M)}
UPGRADE = "helm upgrade quorate packaging/helm -f values.yaml"
TRIAL = "quorate packaging/helm -f packaging/helm/trial.yaml --set image=$IMAGE"
ROLLOUT = "kubectl rollout status statefulset/quorate"
BACK_UP = """kubectl create job now --from cronjob/quorate-backup
kubectl wait --for condition=complete job/now --timeout 5m"""


class Cluster(ControlPlane):
    def __init__(self, zones, images=None):
        super().__init__(zones, {IMAGE: QUORATE, **(images or {})})
        self.acknowledged = []
        self.numbers = itertools.count()

    def shell(self, *scripts):
        script = "\n".join(scripts)
        code, output = self.attempt(
            f"IMAGE={IMAGE} BUCKET={BUCKET}\n{GUIDE['Kubernetes'][0]}{script}")
        equal(code, 0, f"{script}\n{output}")
        return output

    def members(self):
        return json.loads(self.shell("admin member list -o json"))

    def expect_members(self, count):
        equal(sorted((node["address"], node["state"]) for node in self.members()),
              [(f"{host}:7482", "normal") for host in HOSTS[:count]])

    def settle(self, count):
        def is_settled():
            status = self.shell("sleep 1; admin status || true")
            return f"{count}/{count} nodes, every shard has a leader" in status
        wait_until(is_settled, LIMIT_S, f"{count} nodes are up")
        self.shell(ROLLOUT)

    def client(self, pod=0, user="admin", secret="quorate-admin"):
        return redis.Redis(self.network.addresses[HOSTS[pod]], 7483, username=user, ssl=True,
                           password=self.kubelet.secret(secret)["password"].strip(),
                           ssl_ca_data=self.kubelet.secret("quorate-tls")["ca.crt"],
                           socket_timeout=30)

    def expect_writes(self):
        equal(self.client().mget(self.acknowledged), [key.encode() for key in self.acknowledged])

    @contextlib.contextmanager
    def writing(self, what):
        """Writes during the block, at the next node after an error, and then reads all back."""
        clients = [self.client(pod) for pod in range(3)]
        stops = threading.Event()
        errors = []
        before = len(self.acknowledged)

        def write():
            while not stops.wait(0.1):
                key = f"key{next(self.numbers)}"
                try:
                    clients[len(errors) % 3].set(key, key)
                    self.acknowledged.append(key)
                except redis.RedisError as error:
                    errors.append(str(error)[:24])
        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        try:
            wait_until(lambda: len(self.acknowledged) > before + 10, LIMIT_S, "writes succeed")
            yield
        finally:
            stops.set()
            writer.join(LIMIT_S)
        note(f"{what}: {len(self.acknowledged) - before} writes, {len(errors)} errors "
             f"{sorted(set(errors))}")
        self.expect_writes()

    def crash(self, *numbers):
        for number in numbers:
            self.kubelet.kept_down.add(f"quorate-{number}")
            self.kubelet.pod(f"quorate-{number}").process.kill()

    def wait_archived(self, place):
        """A dropped keyspace is listed, and so shows how far the archive has got."""
        self.shell("admin keyspace create marker --shards 1; admin keyspace drop marker",
                   f"until kubectl exec deploy/quorate-archive -- quorate backup {place} --list |"
                   "grep marker; do sleep 1; done")

    def lose_everything(self):
        self.crash(0, 1, 2)
        self.shell(*GUIDE["Uninstall"])
        self.kubelet.kept_down.clear()


@case("a trial runs on one machine, outlives its release, and is restored from a volume")
def trial():
    with Cluster("a") as cluster:
        contains(cluster.shell(*GUIDE["Try it on one machine"]), "3/3 nodes")
        archive = "/var/lib/quorate/archive"
        with cluster.writing("reinstall"):
            cluster.shell("helm uninstall quorate",
                          "while kubectl get pods | grep quorate; do sleep 1; done",
                          f"helm install {TRIAL} --set archive.enabled=true", ROLLOUT,
                          f"until kubectl exec deploy/quorate-archive -- quorate backup {archive} "
                          "--list | grep ^restorable; do sleep 1; done")
        cluster.wait_archived(archive)
        contains(cluster.shell(f"kubectl exec deploy/quorate-archive -- quorate restore {archive} "
                               "--keyspace 0 --as undone", "admin get greeting --keyspace undone"),
                 "hello")
        cluster.lose_everything()
        cluster.shell(f"helm install {TRIAL} --set restore.claim=quorate-archive")
        cluster.expect_writes()


@case("scaling in three zones loses no write, even when it is careless or refused")
def scaling():
    with Cluster("aaabbc") as cluster:
        secrets, install = GUIDE["Install"]
        cluster.shell(secrets, install.replace("\n", "\necho 'zones: true' >> values.yaml\n", 1))
        equal(sorted(node["zone"] for node in cluster.members()), ["a", "b", "c"])
        first = cluster.kubelet.pod("quorate-2")
        with cluster.writing("scale up"):
            cluster.shell(GUIDE["Scale"][0])
            cluster.expect_members(5)
        with cluster.writing("refused"):
            cluster.shell("admin keyspace create wide --rf 4 --shards 1")
            expect(cluster.attempt(f"{UPGRADE} --set replicas=3")[0] != 0, "it was accepted")
            contains(cluster.kubelet.pod("quorate-drain").process.stderr(), "wide")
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
                          "kubectl wait --for delete pod/quorate-3 pod/quorate-4 --timeout 5m")
            cluster.kubelet.kept_down.clear()
            cluster.shell("kubectl scale statefulset/quorate --replicas 5")
            cluster.settle(5)
        with cluster.writing("rollback to three"):
            cluster.shell("helm rollback quorate 1 --force-conflicts")
            cluster.expect_members(3)
        expect(cluster.kubelet.pod("quorate-2") is first, "scaling has restarted a pod")


def update_while_a_node_is_down(cluster):
    last = cluster.kubelet.pod("quorate-2")
    cluster.crash(1)
    cluster.shell("kubectl rollout restart statefulset/quorate",
                  "kubectl delete pod quorate-2 --wait=false")
    wait_until(lambda: last.pre_stop and last.pre_stop.stderr().count("may not stop") > 1, LIMIT_S,
               "the pod waits")
    cluster.shell("admin put still available")
    cluster.kubelet.kept_down.clear()
    equal(last.pre_stop.wait(LIMIT_S), 0)
    cluster.settle(3)


@case("users and writes survive updates, a lost volume, an outage, and a restore from S3")
def operating():
    with Cluster("aaa") as cluster, MockS3() as s3:
        (cluster.directory / "s3.env").write_text(
            "".join(f"{name}={value}\n" for name, value in s3.env.items()))
        cluster.shell(*GUIDE["Install"], *GUIDE["Users"])
        shop = cluster.client(0, "shop", "shop-password")
        connection = shop.client_id()
        cluster.shell(*GUIDE["Archive"], BACK_UP)
        equal(shop.client_id(), connection, "an upgrade keeps a user's connection")
        expect(shop.set("shop:cart", "full"))
        with cluster.writing("rolling update"):
            cluster.shell(*GUIDE["Update and restart"])
        with cluster.writing("update while a node is down"):
            update_while_a_node_is_down(cluster)
        with cluster.writing("lost volume"):
            cluster.shell("kubectl delete pvc/data-quorate-1 pod/quorate-1")
            cluster.settle(3)
            equal(max(node["number"] for node in cluster.members()), 4)
        with cluster.writing("outage"):
            cluster.crash(0, 1, 2)
            cluster.shell("kubectl delete pod -l app.kubernetes.io/name=quorate")
            cluster.kubelet.kept_down.clear()
            cluster.settle(3)
        cluster.wait_archived(s3.url("prod"))
        cluster.lose_everything()
        cluster.shell("rm -r certs", GUIDE["Install"][0], *GUIDE["Restore"])
        cluster.expect_writes()
        equal(cluster.client(0, "shop", "shop-password").get("shop:cart"), b"full")


@case("the manifest of 0.3.0 is upgraded in place, and then adopted by Helm")
def from_0_3():
    with Cluster("aaaa", {"quorate:0.3.0": released.program("0.3.0")}) as cluster:
        cluster.shell(GUIDE["Install"][0],
                      f"kubectl apply -f {ROOT}/tests/fixtures/kubernetes-0.3.0.yaml", ROLLOUT)
        with cluster.writing("upgrade"):
            contains(cluster.shell(GUIDE["Without Helm"][0]),
                     f"finalized at version {released.NEWEST}")
        with cluster.writing("adoption"):
            cluster.shell(GUIDE["Without Helm"][1], BACK_UP)
            equal(len(cluster.kubelet.disks), 4, "volumes")
            cluster.shell("helm upgrade quorate packaging/helm --set image=$IMAGE,replicas=4")
            cluster.expect_members(4)


if __name__ == "__main__":
    main()
