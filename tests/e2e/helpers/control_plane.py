"""A Kubernetes control plane in a private network, for a real kubelet or for kubelet.py."""
import json
import secrets
import time

from harness import QUORATE, ROOT, Process, Skip, at_stop, expect, new_directory, wait_until
from helpers.hosts import Network, do
from helpers.kube_api import LIMIT_S, Api
from helpers.kubelet import LOG_PORT, Kubelet

ETCD = "http://127.0.0.1:2379"
CONTROLLERS = ("statefulset,deployment,replicaset,job,garbagecollector,serviceaccount,disruption,"
               "persistentvolume-binder,pvc-protection")
SERVICE_NETWORK = "10.78.0.0/24"
ZONES = "aaabbc"  # Of each machine.


def installed(peer, name=None):
    """Only the versions that scripts/install_deps.sh has installed."""
    path = ROOT / "build" / peer / "bin" / (name or peer)
    if not path.exists():
        raise Skip(f"{path.name} is not installed")
    return path


class ControlPlane:
    """Runs at `address` until the test ends. The process must be in a Network of hosts.py."""

    def __init__(self, address, controllers=CONTROLLERS):
        self.address = address
        self.server = f"https://{address}:6443"
        self.directory = new_directory()
        self.pki = self.directory / "pki"
        self.token = secrets.token_hex()
        self.programs = {name: installed(name) for name in ("helm", "kubectl", "etcd")}
        self.programs.update({name: installed("kubernetes", f"kube-{name}")
                              for name in ("apiserver", "controller-manager", "scheduler")})
        self.processes = []
        do(QUORATE, "cert", "ca", "--dir", self.pki)
        do(QUORATE, "cert", "node", "api", address, "--dir", self.pki)
        self.api = Api(self.write_config("default"))
        self.start_api_server()
        common = [f"--kubeconfig={self.write_config('default')}", "--leader-elect=false",
                  "--secure-port=0"]
        self.start("controller-manager", *common, f"--controllers={controllers}",
                   "--kube-api-qps=200", "--kube-api-burst=400")
        self.start("scheduler", *common)

    def write_config(self, namespace):
        path = self.directory / f"{namespace}.kubeconfig"
        path.touch(0o600)
        path.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": self.server, "certificate-authority": f"{self.pki}/ca.crt"}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {
                "cluster": "test", "user": "test", "namespace": namespace}}]}))
        return path

    def start(self, name, *flags):
        self.processes.append(
            Process(["env", "-i", "GOGC=300", self.programs[name], *flags], self.directory, name))

    def start_api_server(self):
        pki = self.pki
        (pki / "tokens").write_text(f"{self.token},test,test,system:masters\n")
        self.start("etcd", "--data-dir=/run/etcd", f"--listen-client-urls={ETCD}",
                   f"--advertise-client-urls={ETCD}", "--listen-peer-urls=http://127.0.0.1:2380")
        self.start("apiserver", f"--etcd-servers={ETCD}", f"--bind-address={self.address}",
                   f"--advertise-address={self.address}", "--endpoint-reconciler-type=none",
                   f"--tls-cert-file={pki}/api.crt", f"--tls-private-key-file={pki}/api.key",
                   f"--token-auth-file={pki}/tokens", "--anonymous-auth=false",
                   f"--service-account-issuer={self.server}",
                   f"--service-account-key-file={pki}/api.crt",
                   f"--service-account-signing-key-file={pki}/api.key",
                   f"--service-cluster-ip-range={SERVICE_NETWORK}",
                   "--kubelet-preferred-address-types=InternalIP",
                   # The first needs a newer etcd; the second gives pods their zone.
                   "--feature-gates=WatchList=false,PodTopologyLabelsAdmission=true",
                   "--enable-admission-plugins=PodNodeSelector",
                   "--disable-admission-plugins=TaintNodesByCondition")
        self.wait_for("/readyz")
        self.wait_for("/api/v1/namespaces/default")

    def wait_for(self, path):
        def exists():
            time.sleep(0.5)
            for process in self.processes:
                expect(process.is_running(), process.stderr)
            return self.api.call("GET", path)
        wait_until(exists, LIMIT_S, f"{path} answers")

    def create_namespace(self, name, machines=""):
        """Returns its kubeconfig. `machines` is a label selector."""
        self.api.call("POST", "/api/v1/namespaces", {"metadata": {
            "name": name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"},
            "annotations": {"scheduler.alpha.kubernetes.io/node-selector": machines}}})
        self.wait_for(f"/api/v1/namespaces/{name}/serviceaccounts/default")
        return self.write_config(name)


class PlaneWithStandIn(ControlPlane):
    """Its pods are processes of kubelet.py. `images` has the program of each image."""

    def __init__(self, images):
        network = Network([], are_containers=True).__enter__()
        super().__init__("127.0.0.1")
        for number, zone in enumerate(ZONES):
            self.add_machine(f"machine{number}", zone)
        self.kubelet = Kubelet(self.api, network, images, self.pki)
        at_stop(self.kubelet.stop)

    def add_machine(self, name, zone):
        labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone}
        self.api.call("POST", "/api/v1/nodes", {
            "metadata": {"name": name, "labels": labels},
            "status": {"capacity": {"cpu": "1000", "memory": "4Ti", "pods": "2000"},
                       "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
                       "daemonEndpoints": {"kubeletEndpoint": {"Port": LOG_PORT}}}})

    def add_namespace(self, name, is_ipv6=False, machines=""):
        """Returns its kubeconfig, and its part of the kubelet."""
        config = self.create_namespace(name, machines)
        return config, self.kubelet.add_namespace(Api(config), is_ipv6)
