"""A Kubernetes cluster whose one node is a guest, with Debian's containerd, a kubelet and
kube-proxy. The control plane and CoreDNS run outside the guest, because emulation is slow."""
import json
import time
import types

import images
from image_archives import pause_image, quorate_image
from helpers.chart_cluster import IMAGE
from helpers.control_plane import CONTROLLERS, SERVICE_NETWORK, ControlPlane, installed
from guest import LIMIT_S
from harness import note, wait_until
from helpers.hosts import do
from helpers.kube_api import Api
from helpers.pod import data_of
from wired_guest import INSIDE, OUTSIDE, boot_wired, packages_of

NODE = "guest"
POD_NETWORK = "10.79.0.0/24"
PAUSE = "localhost/pause:test"
VOLUMES = 6
# The guest's date falls behind, and Helm's certificates are valid only from when they are made.
DATE_AHEAD_S = 4 * 3600

CONTAINERD = f"""version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE}"
cni.bin_dir = "/usr/lib/cni"
containerd.runtimes.runc.runtime_type = "io.containerd.runc.v2"
containerd.runtimes.runc.options.SystemdCgroup = true
"""
POD_BRIDGE = {"cniVersion": "1.0.0", "name": "pods", "plugins": [{
    "type": "bridge", "isDefaultGateway": True, "hairpinMode": True,
    "ipam": {"type": "host-local", "subnet": POD_NETWORK}}]}
# Only the control plane and the test can reach the kubelet.
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"}, "cgroupDriver": "systemd", "resolvConf": "",
    "clusterDNS": [OUTSIDE], "clusterDomain": "cluster.local"}
START = f"""modprobe br_netfilter; sysctl -q net.ipv4.ip_forward=1
systemctl restart containerd
for disk in /dev/vdb /dev/vdc; do ctr --namespace k8s.io images import - < $disk; done
systemd-run --unit kubelet kubelet --config /root/kubelet.json --kubeconfig /root/kubeconfig \\
    --node-ip {INSIDE}
systemd-run --unit kube-proxy kube-proxy --kubeconfig /root/kubeconfig --cluster-cidr {POD_NETWORK}
"""
# There is no other name server to ask.
COREFILE = """cluster.local {{
    bind {address}
    kubernetes {{
        kubeconfig {config} test
    }}
}}
. {{
    bind {address}
    template ANY ANY {{
        rcode NXDOMAIN
    }}
}}
"""


class Namespace:
    """What chart_cluster.py asks of a namespace, answered by the API server."""
    entries = ""  # Only the stand-in kubelet needs scripts that imitate `kubectl exec`.
    pods = {}  # Only the stand-in kubelet has pods that are local processes.

    def __init__(self, api):
        self.api = api

    def secret(self, name):
        return data_of(self.api.call("GET", f"secrets/{name}"))

    def pod(self, name):
        status = (self.api.find(f"pods/{name}") or {}).get("status", {})
        return types.SimpleNamespace(address=status.get("podIP"))

    def close(self):
        """The pods end with the guest."""


class PlaneWithGuest(ControlPlane):
    def __init__(self):
        programs = {name: installed("kubernetes", name) for name in ("kubelet", "kube-proxy")}
        coredns = installed("coredns")
        packages = packages_of("guest-kubelet")
        pause = pause_image(PAUSE, images.system(*packages).boot_files / "busybox")
        self.guest = boot_wired(packages, memory_mib=4096, disks=[quorate_image(IMAGE), pause])
        for network in POD_NETWORK, SERVICE_NETWORK:
            do("ip", "route", "add", network, "via", INSIDE)
        super().__init__(OUTSIDE, f"{CONTROLLERS},endpointslice")
        config = self.write_config("default")
        (self.directory / "Corefile").write_text(COREFILE.format(address=OUTSIDE, config=config))
        self.programs["coredns"] = coredns
        self.start("coredns", "-conf", self.directory / "Corefile")
        self.start_node(programs, config)
        for number in range(VOLUMES):
            self.add_volume(f"volume{number}")

    def start_node(self, programs, config):
        for name, path in programs.items():
            self.guest.write(f"/usr/local/bin/{name}", path, 0o755)
        for path, content in {
            "/etc/containerd/config.toml": CONTAINERD,
            "/etc/cni/net.d/pods.conflist": json.dumps(POD_BRIDGE),
            "/root/kubelet.json": json.dumps(KUBELET),
            "/root/kubeconfig": config,
            f"{self.pki}/ca.crt": self.pki / "ca.crt",
        }.items():
            self.guest.write(path, content)
        self.guest.sh(f"date --set @{int(time.time()) + DATE_AHEAD_S}\n{START}",
                      limit_s=3 * LIMIT_S)

        def ready_node():
            time.sleep(2)
            status = (self.api.find(f"/api/v1/nodes/{NODE}") or {}).get("status", {})
            return any(each["type"] == "Ready" and each["status"] == "True"
                       for each in status.get("conditions", [])) and status["nodeInfo"]
        node = wait_until(ready_node, LIMIT_S, "the node is ready")
        note(f"kubelet {node['kubeletVersion']}, {node['containerRuntimeVersion']}")

    def add_volume(self, name):
        """A directory of root's, which the kubelet must give to the pod's group."""
        self.guest.sh(f"install -d /var/lib/volumes/{name}")
        self.api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": {
            "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"],
            "local": {"path": f"/var/lib/volumes/{name}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [
                {"key": "kubernetes.io/hostname", "operator": "In", "values": [NODE]}]}]}}}})

    def add_namespace(self, name):
        config = self.create_namespace(name)
        return config, Namespace(Api(config))
