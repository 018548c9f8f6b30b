"""A stand-in for the kubelets, the pod network, DNS and the storage driver of control_plane.py."""
import contextlib
import http.server
import itertools
import os
import pathlib
import shutil
import ssl
import threading
import traceback

from harness import note
from helpers.hosts import do
from helpers.pod import Pod, data_of

STORE = pathlib.Path("/run/namespaces")
HOSTS_SIZE = 2048
LOG_PORT = 10250
STORAGE_CLASS = "on-first-use"
PROVISIONER = "quorate.test/directory"


class Namespace:
    """The pods of one namespace, with their disks and names."""

    def __init__(self, kubelet, api, is_ipv6):
        self.kubelet, self.api, self.is_ipv6 = kubelet, api, is_ipv6
        self.directory = STORE / api.namespace
        self.entries = self.directory / "entries"  # For `kubectl exec`, a script for each target.
        (self.entries / "deploy").mkdir(parents=True)
        self.pods = {}  # By uid, oldest first, with the deleted ones.
        self.kept_pending = set()  # Names whose new pods get neither a container nor an address.
        self.is_closed = False
        self.lock = threading.Lock()
        self.hosts = self.directory / "hosts"
        self.hosts.touch(0o644)
        self.publish_names()

    def secret(self, name):
        return data_of(self.api.call("GET", f"secrets/{name}"))

    def disk(self, claim):
        uid = self.api.call("GET", f"persistentvolumeclaims/{claim}")["metadata"]["uid"]
        return self.directory / uid

    def pod(self, prefix):
        """The newest pod whose name begins so, or None."""
        return next((pod for pod in reversed(list(self.pods.values()))
                     if pod.name.startswith(prefix)), None)

    def publish_names(self):
        """One write of a constant size, so that no reader finds the file empty."""
        with self.lock, open(self.hosts, "r+b", buffering=0) as file:
            lines = [f"{address} {pod.name}.{pod.spec['subdomain']}.{self.api.namespace}.svc\n"
                     for pod in list(self.pods.values()) if (address := pod.address)]
            lines.append("127.0.0.1 localhost kubernetes.default.svc\n")
            file.write("".join(lines).ljust(HOSTS_SIZE, "\n").encode())

    def connect(self, pod):
        number = next(self.kubelet.numbers)
        address, rest = ((f"fd00:79::{number:x}", "/64 nodad") if self.is_ipv6 else
                         (f"10.79.{number // 256}.{number % 256}", "/16"))
        do("ip", "-batch", "-", stdin=f"netns add {pod.uid}\n"
           f"link add pod{number} type veth peer name eth0 netns {pod.uid}\n"
           f"link set pod{number} master switch up\n".encode())
        do("ip", "-netns", pod.uid, "-batch", "-", stdin="link set lo up\nlink set eth0 up\n"
           f"address add {address}{rest} dev eth0\n".encode())
        pod.address = address
        self.publish_names()

    def disconnect(self, pod):
        if pod.address:
            pod.address = None
            self.publish_names()
            do("ip", "netns", "delete", pod.uid)

    def close(self):
        self.is_closed = True
        for pod in list(self.pods.values()):
            pod.is_broken = True
            pod.grace_s = 0
            pod.is_deleted.set()
            pod.kill()
        for pod in list(self.pods.values()):
            pod.join(60)
        for path in self.directory.glob("*/data*"):  # Frees the memory, and keeps the logs.
            shutil.rmtree(path, ignore_errors=True)


class LogHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        namespace, pod, container = self.path.split("?")[0].split("/")[2:]
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.server.namespaces[namespace].pod(pod).log(container).encode())

    def log_message(self, *ignored):
        pass


class Kubelet:
    """`images` has the program of each image, and `pki` the API server's certificate."""

    def __init__(self, api, network, images, pki):
        self.api, self.images = api, images
        self.root = network.workstation.path
        self.namespaces = {}
        self.numbers = itertools.count(2)
        self.provisioned = set()
        self.is_stopped = False
        network.workstation.write("/usr/local/bin/quorate", "")
        # Without an address of its own, a bridge takes that of a port, and ports come and go.
        do("ip", "-batch", "-", stdin=b"link set switch address 02:00:00:00:00:01\n"
           b"address add 10.79.0.1/16 dev switch\n")
        if os.path.exists("/proc/net/if_inet6"):
            do("ip", "address", "add", "fd00:79::1/64", "dev", "switch", "nodad")
        api.call("POST", "/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": STORAGE_CLASS,
                         "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": PROVISIONER, "volumeBindingMode": "WaitForFirstConsumer"})
        self.serve_logs(pki)
        for resource, handle in (("pods", self.on_pod), ("persistentvolumeclaims", self.on_claim),
                                 ("secrets", self.on_data), ("configmaps", self.on_data)):
            threading.Thread(target=self.follow, args=(resource, handle), daemon=True).start()

    def serve_logs(self, pki):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pki / "api.crt", pki / "api.key")
        server = http.server.ThreadingHTTPServer(("127.0.0.1", LOG_PORT), LogHandler)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        server.namespaces = self.namespaces
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def add_namespace(self, api, is_ipv6):
        self.namespaces[api.namespace] = Namespace(self, api, is_ipv6)
        return self.namespaces[api.namespace]

    def follow(self, resource, handle):
        while not self.is_stopped:
            try:
                for event, item in self.api.watch(f"/api/v1/{resource}"):
                    namespace = self.namespaces.get(item["metadata"].get("namespace"))
                    if namespace and not namespace.is_closed:
                        handle(namespace, item, event == "DELETED")
            except Exception:
                if not self.is_stopped:
                    note(f"watching {resource}: {traceback.format_exc()}")

    def on_pod(self, namespace, item, is_gone):
        metadata = item["metadata"]
        if metadata["uid"] not in namespace.pods and "nodeName" in item["spec"]:
            pod = Pod(namespace, item)
            pod.start()
            namespace.pods[metadata["uid"]] = pod
        if (pod := namespace.pods.get(metadata["uid"])) and (
                is_gone or "deletionTimestamp" in metadata):
            pod.grace_s = metadata.get("deletionGracePeriodSeconds", 0)
            pod.is_deleted.set()

    def on_claim(self, namespace, claim, is_gone):
        metadata = claim["metadata"]
        is_used = "volume.kubernetes.io/selected-node" in metadata.get("annotations", {})
        if is_used and not is_gone and metadata["uid"] not in self.provisioned:
            self.provisioned.add(metadata["uid"])
            self.api.call("POST", "/api/v1/persistentvolumes", {
                "metadata": {"name": metadata["uid"]},
                "spec": {"accessModes": claim["spec"]["accessModes"],
                         "storageClassName": STORAGE_CLASS,
                         "capacity": claim["spec"]["resources"]["requests"],
                         "claimRef": {key: metadata[key] for key in ("name", "namespace", "uid")},
                         "hostPath": {"path": str(namespace.directory / metadata["uid"])}}})

    def on_data(self, namespace, item, is_gone):
        for pod in [] if is_gone else list(namespace.pods.values()):
            with contextlib.suppress(FileNotFoundError):  # The namespace was closed meanwhile.
                pod.refresh(item["metadata"]["name"])

    def stop(self):
        self.is_stopped = True
        for namespace in list(self.namespaces.values()):
            namespace.close()
