"""A pod of kubelet.py, whose containers are processes.

They run in a read-only root, with their pod's user, variables and volumes. A StatefulSet's pod has
a network of its own and a new address; the others share the test's, where its servers listen.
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

from harness import ROOT, Process, note, run
from helpers.kube_api import Refused

UNVERIFIED = ssl._create_unverified_context()  # Probes check no certificate.
TICK_S = 0.3
PROBE_S = 1
READY_PROBE_S = 3
RESTART_DELAY_S = 3
SOURCES = {"secret": ("secrets", "secretName"), "configMap": ("configmaps", "name")}


def image_environment():
    dockerfile = (ROOT / "packaging" / "Dockerfile").read_text()
    text = re.search(r"^ENV ((?:.*\\\n)*.*)", dockerfile, re.M).group(1)
    return dict(re.findall(r"(QUORATE_\w+)=(\S+)", text))


def expand(text, variables):
    return re.sub(r"\$\$|\$\((\w+)\)",
                  lambda match: variables.get(match[1], match[0]) if match[1] else "$", text)


def pod_environment(container, metadata, config_map=lambda name: {}):
    fields = {f"metadata.{key}": value for key, value in metadata.items()}
    fields.update({f"metadata.labels['{key}']": value
                   for key, value in metadata.get("labels", {}).items()})
    result = {}
    for entry in container.get("env", []):
        source = entry.get("valueFrom", {})
        if key := source.get("configMapKeyRef"):
            if (value := config_map(key["name"]).get(key["key"])) is not None:
                result[entry["name"]] = value
        elif source:
            result[entry["name"]] = fields.get(source["fieldRef"]["fieldPath"], "")
        else:
            result[entry["name"]] = expand(entry.get("value", ""), result)
    return result


def data_of(item):
    """The entries of a Secret or ConfigMap as text; none if it does not exist."""
    data = (item or {}).get("data", {})
    if data and item["kind"] == "Secret":
        return {key: base64.b64decode(value).decode() for key, value in data.items()}
    return data


def service_links(services):
    result = {}
    for service in services:
        address, port = service["spec"]["clusterIP"], service["spec"]["ports"][0]["port"]
        prefix = service["metadata"]["name"].upper().replace("-", "_")
        if address != "None":
            result.update({f"{prefix}_SERVICE_HOST": address, f"{prefix}_SERVICE_PORT": str(port),
                           f"{prefix}_PORT": f"tcp://{address}:{port}",
                           f"{prefix}_PORT_{port}_TCP_ADDR": address})
    return result


class Pod(threading.Thread):
    def __init__(self, namespace, pod):
        super().__init__(name=pod["metadata"]["name"], daemon=True)
        self.namespace, self.api, self.kubelet = namespace, namespace.api, namespace.kubelet
        self.metadata, self.spec = pod["metadata"], pod["spec"]
        self.uid = self.metadata["uid"]
        self.directory = namespace.directory / self.uid
        self.pid_file = self.directory / "pid"  # Exists while a container can be joined.
        self.is_deleted = threading.Event()
        self.is_broken = False  # Its container is not restarted, as if it kept crashing.
        self.grace_s = self.spec["terminationGracePeriodSeconds"]
        self.volumes = {}
        self.lock = threading.Lock()
        self.address = self.process = self.pre_stop = self.reported = self.prober = None
        self.processes = {}  # The latest of each container.

    def log(self, container=None):
        process = self.processes.get(container, self.process)
        return process.stderr() + process.stdout() if process else ""

    def is_ready(self):
        return self.reported == ("Running", True)

    def has_ended(self):
        return self.reported is not None and self.reported[0] in ("Succeeded", "Failed")

    def project(self, volume):
        """Writes the files of a Secret or ConfigMap. False if the pod must wait for it."""
        for key, (resource, field) in SOURCES.items():
            if source := volume.get(key):
                item = self.api.find(f"{resource}/{source[field]}")
                directory, data = self.volumes[volume["name"]], data_of(item)
                paths = {each["path"]: each["key"] for each in source.get("items", [])}
                paths = {path: key for path, key in (paths or {key: key for key in data}).items()
                         if key in data}
                for path, key in paths.items():
                    (directory / ".new").write_text(data[key])
                    (directory / ".new").chmod(source["defaultMode"])
                    (directory / ".new").replace(directory / path)
                for path in set(os.listdir(directory)) - set(paths):
                    (directory / path).unlink()
                return item is not None or source.get("optional", False)
        return True

    def refresh(self, name):
        """Follows a change of the Secret or ConfigMap with this name."""
        with self.lock:
            for volume in self.spec["volumes"] if self.volumes and not self.has_ended() else []:
                if any(volume.get(key, {}).get(field) == name
                       for key, (_, field) in SOURCES.items()):
                    self.project(volume)

    def mount_volumes(self):
        with self.lock:
            for volume in self.spec["volumes"]:
                path = self.directory / volume["name"]
                if source := volume.get("persistentVolumeClaim"):
                    path = self.namespace.disk(source["claimName"])
                path.mkdir(parents=True, exist_ok=True)
                os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
                path.chmod(0o2770)
                self.volumes[volume["name"]] = path
            return all(list(map(self.project, self.spec["volumes"])))

    def variables(self, container):
        result = {"PATH": "/usr/local/bin:/usr/bin:/bin", **image_environment()}
        if self.spec["enableServiceLinks"]:
            result.update(service_links(self.api.call("GET", "services")["items"]))
        for source in container.get("envFrom", []):
            result.update(self.namespace.secret(source["secretRef"]["name"]))
        return result | pod_environment(container, self.metadata,
                                        lambda name: data_of(self.api.find(f"configmaps/{name}")))

    def isolate(self, container):
        """The start of a command line that makes the container's namespaces."""
        root = self.kubelet.root
        mounts = {"/dev": "/dev", "/proc": "/proc", "/etc/hosts": self.namespace.hosts,
                  "/usr/local/bin/quorate": self.kubelet.images[container["image"]]}
        for mount in container.get("volumeMounts", []):
            (root / mount["mountPath"][1:]).mkdir(parents=True, exist_ok=True)
            mounts[mount["mountPath"]] = self.volumes[mount["name"]]
        table = self.directory / f"{container['name']}.fstab"
        table.write_text("".join(f"{source} {root}{target} none rbind\n"
                                 for target, source in mounts.items()))
        script = (f"mount -n -o bind,ro {root} {root}; mount -n -a -T {table}; "
                  f'echo $$ > {self.pid_file}; exec "$@"')
        return [*(["nsenter", f"--net=/run/netns/{self.uid}"] if self.address else []), "unshare",
                "--mount", "sh", "-ec", script, "sh"]

    def launch(self, container):
        """Returns the start of a command line that joins the running container."""
        variables = self.variables(container)
        words = container.get("command", ["quorate"]) + container.get("args", [])
        user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        inside = ["chroot", "--userspec", user, str(self.kubelet.root), "env", "-i",
                  *(f"{name}={value}" for name, value in variables.items())]
        self.process = self.processes[container["name"]] = Process(
            self.isolate(container) + inside +
            [expand(word, variables) for word in words], self.directory, container["name"])
        return ["sh", "-ec", f'read pid < {self.pid_file}; exec nsenter -t $pid -m -n "$@"', "sh",
                *inside]

    @contextlib.contextmanager
    def reachable(self, entry, *names):
        """Lets `kubectl exec` enter a container by these names."""
        paths = [self.namespace.entries / name for name in names]
        for path in paths:
            (self.directory / "entry").write_text(shlex.join(entry) + ' "$@"')
            (self.directory / "entry").replace(path)
        try:
            yield
        finally:
            for path in paths:
                path.unlink(missing_ok=True)

    def report(self, phase, is_ready=False):
        if self.reported != (phase, is_ready):
            condition = {"type": "Ready", "status": str(is_ready),
                         "lastTransitionTime": time.strftime("%FT%TZ", time.gmtime())}
            self.api.find(f"pods/{self.name}/status", "PATCH", {
                "metadata": {"uid": self.uid},
                "status": {"phase": phase, "conditions": [condition]}})
            self.reported = (phase, is_ready)

    def passes(self, container, kind, entry):
        if kind not in container:
            return True
        if "exec" in container[kind]:
            return run(entry + container[kind]["exec"]["command"])[0] == 0
        probe = container[kind]["httpGet"]
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        self.prober = self.prober or http.client.HTTPSConnection(
            self.address, ports[probe["port"]], context=UNVERIFIED,
            timeout=container[kind]["timeoutSeconds"])
        try:
            self.prober.request("GET", probe["path"])
            answer = self.prober.getresponse()
            answer.read()
            return answer.status == 200
        except (OSError, http.client.HTTPException):
            self.prober.close()
            return False

    def completes(self, container):
        entry = self.launch(container)
        # A container that ends at once is never entered.
        if not self.is_deleted.wait(TICK_S) and self.process.is_running():
            with self.reachable(entry, f"{self.name}.{container['name']}"):
                while self.process.is_running() and not self.is_deleted.wait(TICK_S):
                    pass
        code = self.process.stop()
        self.process.kill()  # Its children end with it.
        self.pid_file.unlink(missing_ok=True)
        return code == 0 and not self.is_deleted.is_set()

    def serve(self, container):
        entry = self.launch(container)
        owner = self.metadata["labels"]["app.kubernetes.io/name"]
        has_started = False
        with self.reachable(entry, self.name, f"deploy/{owner}"):
            while not self.is_deleted.wait(READY_PROBE_S if self.is_ready() else PROBE_S):
                has_started = self.process.is_running() and (has_started or all(
                    self.passes(container, f"{kind}Probe", entry)
                    for kind in ("startup", "liveness")))
                self.report("Running",
                            has_started and self.passes(container, "readinessProbe", entry))
                if not self.process.is_running():
                    self.pid_file.unlink(missing_ok=True)
                    if not self.is_deleted.wait(RESTART_DELAY_S) and not self.is_broken:
                        self.launch(container)
        self.report("Running")
        if "lifecycle" in container and self.process.is_running() and self.pid_file.exists():
            hook = container["lifecycle"]["preStop"]["exec"]["command"]
            self.pre_stop = Process(entry + hook, self.directory, "pre-stop")
            end = time.monotonic() + self.grace_s
            while self.pre_stop.is_running() and time.monotonic() < end:
                time.sleep(TICK_S)
            self.pre_stop.kill()
        self.process.stop(signal.SIGTERM, 60)

    def can_start(self):
        return (self.name not in self.namespace.kept_pending and self.mount_volumes() and
                all(each["image"] in self.kubelet.images for each in self.spec["containers"]))

    def run_containers(self):
        while not self.can_start():
            if self.is_deleted.wait(PROBE_S):
                return False
        if "subdomain" in self.spec:
            self.namespace.connect(self)
        if not all(map(self.completes, self.spec.get("initContainers", []))):
            return False
        if self.spec["restartPolicy"] == "Always":
            self.serve(*self.spec["containers"])
            return True
        return all(list(map(self.completes, self.spec["containers"])))

    def run(self):
        try:
            self.directory.mkdir()
            try:
                succeeded = self.run_containers()
            finally:
                self.kill()
                self.namespace.disconnect(self)
            if not self.namespace.is_closed:
                self.report("Succeeded" if succeeded else "Failed")
                self.is_deleted.wait()
            if not self.namespace.is_closed:
                self.api.find(f"pods/{self.name}", "DELETE", {
                    "gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})
        except Exception as error:
            is_replaced = isinstance(error, Refused) and error.status in (409, 422)
            if not is_replaced and not self.namespace.is_closed:
                note(f"pod {self.name}: {traceback.format_exc()}")

    def kill(self):
        for process in filter(None, (self.process, self.pre_stop)):
            if process.is_running():
                process.kill()
