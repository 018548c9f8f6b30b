"""A stand-in for the kubelets and the storage driver of control_plane.py.

Containers are processes in a read-only root, with their pod's user, variables and volumes. A pod
whose name is a host of the network runs there; the others share the test's loopback interface.
"""
import base64
import contextlib
import http.client
import os
import re
import shlex
import signal
import ssl
import threading
import time
import traceback
import urllib.error

from harness import ROOT, Process, new_directory, note, run

UNVERIFIED = ssl._create_unverified_context()  # Probes check no certificate.
TICK_S = 1
RESTART_DELAY_S = 2
MOUNT_POINTS = ["/var/lib/quorate", *(f"/etc/quorate/{name}"
                                      for name in ("tls", "admin", "key", "user"))]


def image_environment():
    dockerfile = (ROOT / "packaging" / "Dockerfile").read_text()
    text = re.search(r"^ENV ((?:.*\\\n)*.*)", dockerfile, re.M).group(1)
    return dict(re.findall(r"(QUORATE_\w+)=(\S+)", text))


def expand(text, variables):
    return re.sub(r"\$\$|\$\((\w+)\)",
                  lambda match: variables.get(match[1], match[0]) if match[1] else "$", text)


def pod_environment(container, metadata):
    fields = {f"metadata.{key}": value for key, value in metadata.items()}
    fields.update({f"metadata.labels['{key}']": value
                   for key, value in metadata.get("labels", {}).items()})
    result = {}
    for entry in container["env"]:
        result[entry["name"]] = (expand(entry["value"], result) if "value" in entry else
                                 fields.get(entry["valueFrom"]["fieldRef"]["fieldPath"], ""))
    return result


def new_volume():
    path = new_directory()
    os.chown(path, 0, 7480)
    path.chmod(0o2770)
    return path


class Pod(threading.Thread):
    def __init__(self, kubelet, pod):
        super().__init__(name=pod["metadata"]["name"], daemon=True)
        self.kubelet, self.api = kubelet, kubelet.api
        self.metadata, self.spec = pod["metadata"], pod["spec"]
        self.host = f"{self.name}.{self.spec.get('subdomain')}.default.svc"
        self.is_deleted = threading.Event()
        self.volumes = {}
        self.process = self.pre_stop = self.reported = None

    def make_volume(self, volume):
        if "persistentVolumeClaim" in volume:
            name = volume["persistentVolumeClaim"]["claimName"]
            claim = self.api.call("GET", f"persistentvolumeclaims/{name}")
            return self.kubelet.disks[claim["metadata"]["uid"]]
        directory = new_volume()
        if source := volume.get("secret"):
            data = self.kubelet.secret(source["secretName"])
            for item in source.get("items") or [{"key": key, "path": key} for key in data]:
                (directory / item["path"]).write_text(data[item["key"]])
                (directory / item["path"]).chmod(source["defaultMode"])
        return directory

    def enter(self, container):
        """The start of a command line that runs in the container."""
        variables = {"PATH": "/usr/local/bin:/usr/bin:/bin", **image_environment()}
        for source in container.get("envFrom", []):
            variables.update(self.kubelet.secret(source["secretRef"]["name"]))
        variables.update(pod_environment(container, self.metadata))
        root = self.kubelet.network.workstation.path
        mounts = [f"-o bind,ro {root} {root}", f"--rbind /dev {root}/dev",
                  f"--rbind /proc {root}/proc",
                  f"--bind {self.kubelet.images[container['image']]} {root}/usr/local/bin/quorate"]
        mounts += [f"--bind {self.volumes[mount['name']]} {root}{mount['mountPath']}"
                   for mount in container.get("volumeMounts", [])]
        user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        script = "".join(f"mount {mount}; " for mount in mounts)
        host = self.kubelet.network.hosts.get(self.host)
        return [*(["nsenter", "--net", "--target", str(host.pid)] if host else []), "unshare",
                "--mount", "sh", "-ec", f'{script}exec chroot --userspec {user} {root} "$@"', "sh",
                "env", "-i", *(f"{name}={value}" for name, value in variables.items())]

    def launch(self, container):
        variables = pod_environment(container, self.metadata)
        words = container.get("command", ["quorate"]) + container.get("args", [])
        self.process = Process(self.enter(container) + [expand(word, variables) for word in words],
                               new_directory())

    def report(self, phase, is_ready=False):
        if self.reported != (phase, is_ready):
            condition = {"type": "Ready", "status": str(is_ready),
                         "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}
            self.api.call("PATCH", f"pods/{self.name}/status",
                          {"status": {"phase": phase, "conditions": [condition]}})
            self.reported = (phase, is_ready)

    def passes(self, container, kind):
        if kind not in container:
            return True
        if "exec" in container[kind]:
            return run(self.enter(container) + container[kind]["exec"]["command"])[0] == 0
        probe = container[kind]["httpGet"]
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        connection = http.client.HTTPSConnection(self.kubelet.network.addresses[self.host],
                                                 ports[probe["port"]], context=UNVERIFIED,
                                                 timeout=container[kind]["timeoutSeconds"])
        with contextlib.closing(connection), contextlib.suppress(OSError):
            connection.request("GET", probe["path"])
            return connection.getresponse().status == 200
        return False

    def completes(self, container):
        self.launch(container)
        while self.process.is_running() and not self.is_deleted.wait(TICK_S):
            pass
        return self.process.stop() == 0

    def serve(self, container):
        self.launch(container)
        owner = self.metadata["labels"]["app.kubernetes.io/name"]
        for name in (self.name, f"deploy/{owner}"):
            (self.kubelet.entries / name).write_text(shlex.join(self.enter(container)) + ' "$@"')
        while not self.is_deleted.wait(2 * TICK_S):
            self.report("Running", self.process.is_running() and all(
                self.passes(container, f"{kind}Probe")
                for kind in ("startup", "liveness", "readiness")))
            if not self.process.is_running() and self.name not in self.kubelet.kept_down:
                time.sleep(RESTART_DELAY_S)
                self.launch(container)
        grace_s = self.spec["terminationGracePeriodSeconds"]
        if "lifecycle" in container and self.process.is_running():
            hook = container["lifecycle"]["preStop"]["exec"]["command"]
            self.pre_stop = Process(self.enter(container) + hook, new_directory())
            self.pre_stop.wait(grace_s)
        self.process.stop(signal.SIGTERM, grace_s)

    def run(self):
        try:
            self.volumes = {each["name"]: self.make_volume(each) for each in self.spec["volumes"]}
            succeeded = all(map(self.completes, self.spec.get("initContainers", [])))
            if succeeded and self.spec["restartPolicy"] == "Always":
                self.serve(*self.spec["containers"])
            elif succeeded:
                self.report("Running")
                succeeded = all(map(self.completes, self.spec["containers"]))
            self.report("Succeeded" if succeeded else "Failed")
            self.is_deleted.wait()
            self.api.call("DELETE", f"pods/{self.name}", {
                "gracePeriodSeconds": 0, "preconditions": {"uid": self.metadata["uid"]}})
        except Exception as error:
            is_gone = isinstance(error, urllib.error.HTTPError) and error.code in (404, 409)
            if not (is_gone and self.is_deleted.is_set()) and not self.kubelet.stops.is_set():
                note(f"pod {self.name}: {traceback.format_exc()}")


class Kubelet(threading.Thread):
    def __init__(self, api, network, images):
        super().__init__(daemon=True)
        self.api, self.network, self.images = api, network, images
        self.pods = {}  # By uid, oldest first, with the deleted ones.
        self.disks = {}  # By the uid of their claim.
        self.kept_down = set()  # Pods whose container is not restarted.
        self.stops = threading.Event()
        self.entries = new_directory()  # For `kubectl exec`, a script for each target.
        (self.entries / "deploy").mkdir()
        network.workstation.write("/usr/local/bin/quorate", "")
        for place in MOUNT_POINTS:
            (network.workstation.path / place[1:]).mkdir(parents=True, exist_ok=True)

    def secret(self, name):
        return {key: base64.b64decode(value).decode()
                for key, value in self.api.call("GET", f"secrets/{name}")["data"].items()}

    def pod(self, prefix):
        """The newest pod whose name begins so."""
        return [pod for pod in list(self.pods.values()) if pod.name.startswith(prefix)][-1]

    def provision(self, claim):
        uid = claim["metadata"]["uid"]
        self.disks[uid] = new_volume()
        self.api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": uid}, "spec": {
            "accessModes": claim["spec"]["accessModes"],
            "capacity": claim["spec"]["resources"]["requests"],
            "claimRef": {key: claim["metadata"][key] for key in ("name", "namespace", "uid")},
            "hostPath": {"path": str(self.disks[uid])}}})

    def run(self):
        while not self.stops.wait(TICK_S):
            for claim in self.api.call("GET", "persistentvolumeclaims")["items"]:
                if claim["metadata"]["uid"] not in self.disks:
                    self.provision(claim)
            listed = {pod["metadata"]["uid"]: pod for pod in self.api.call("GET", "pods")["items"]}
            for uid, pod in listed.items():
                if uid not in self.pods and "nodeName" in pod["spec"]:
                    self.pods[uid] = Pod(self, pod)
                    self.pods[uid].start()
            for uid, pod in self.pods.items():
                if uid not in listed or "deletionTimestamp" in listed[uid]["metadata"]:
                    pod.is_deleted.set()

    def stop(self):
        self.stops.set()
        self.join(60)
        for pod in self.pods.values():
            self.kept_down.add(pod.name)
            for process in filter(None, (pod.process, pod.pre_stop)):
                process.kill()
            pod.is_deleted.set()
