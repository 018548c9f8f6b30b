"""A release of the Helm chart in a namespace of its own, driven by the commands of its documents.

The cases of a suite share one control plane. QUORATE_CHART_JOBS of them run at a time.
"""
import concurrent.futures
import contextlib
import functools
import itertools
import json
import os
import re
import ssl
import sys
import threading
import time

import yaml

from harness import (QUORATE, ROOT, Error, Process, Resp, case, equal, expect, new_directory, note,
                     wait_until)
from helpers.control_plane import PlaneWithStandIn
from helpers.kube_api import LIMIT_S, is_rolled_out
from helpers.s3_mock import BUCKET

IMAGE = "localhost/quorate:test"
UPGRADE = "helm upgrade quorate packaging/helm -f values.yaml"
ROLLOUT = "kubectl rollout status statefulset/quorate"
# Helm's own --wait can fail at once, while the pods are still terminating.
UNINSTALL = """helm uninstall quorate
kubectl wait --for delete pod -l app.kubernetes.io/name=quorate --timeout 390s"""
BACK_UP = """kubectl create job now --from cronjob/quorate-backup
kubectl wait --for condition=complete job/now --timeout 5m
kubectl delete job now"""
# Short waits, and elections that a busy machine does not set off.
QUICK = {"image": IMAGE, "stopWaitSeconds": 20, "unreachableSeconds": 20,
         "settings": {"heartbeat-ms": 200, "election-min-ms": 1500, "election-max-ms": 2500}}

FUNCTIONS = """exec 2>&1
quorate() { "$PROGRAM" "$@"; }
kubectl() {
    if [[ $1 != exec || -z $ENTRIES ]]; then "$KUBECTL" "$@"; return; fi
    local input=/dev/null target
    shift
    if [ "$1" = -i ]; then input=/dev/stdin; shift; fi
    target=$1
    if [ "$2" = -c ]; then target+=.$3; shift 2; fi
    sh "$ENTRIES/$target" "${@:3}" < $input
}
"""
# The API server checks the objects as it applies them, and reading its schema is slow.
HELM = """helm() {
    case $1 in install | upgrade) set -- "$@" --disable-openapi-validation ;; esac
    "$HELM" "$@"
}
"""
ARGO_SYNC = ROOT / "tests/e2e/helpers/argo_sync.py"
ARGO = f'helm() {{ {sys.executable} {ARGO_SYNC} "$HELM" "$KUBECTL" "$@"; }}\n'


def code_blocks(path):
    return {section.split("\n")[0]: re.findall(r"^```bash\n(.*?)^```", section, re.M | re.S)
            for section in re.split(r"^#+ ", (ROOT / path).read_text(), flags=re.M)}


GUIDE = code_blocks("docs/guide/kubernetes.md")
REFERENCE = code_blocks("docs/reference/kubernetes.md")
_cases = {}
_numbers = itertools.count(1)


@functools.cache
def _start_cases():
    plane = PlaneWithStandIn({IMAGE: QUORATE})
    pool = concurrent.futures.ThreadPoolExecutor(int(os.environ.get("QUORATE_CHART_JOBS", 4)))

    def run_case(sentence, function, options):
        began = time.monotonic()
        try:
            with Cluster(plane, **options) as cluster:
                function(cluster)
        finally:  # Results are printed in order, and may come much later.
            note(f"{time.monotonic() - began:.0f} s: {sentence}: {repr(sys.exc_info()[1])[:300]}"
                 .removesuffix(": None"))
    return {sentence: pool.submit(run_case, sentence, *entry) for sentence, entry in _cases.items()
            if any(word in sentence for word in sys.argv[1:] or [""])}


def cluster_case(sentence, **options):
    """As harness.case, for a function that takes a Cluster with these options."""
    def register(function):
        _cases[sentence] = (function, options)
        case(sentence)(lambda: _start_cases()[sentence].result())
        return function
    return register


def poll(condition, what, pause_s=0.5):
    return wait_until(lambda: condition() or time.sleep(pause_s), LIMIT_S, what)


class Cluster:
    def __init__(self, plane, by_argo=False, **options):
        self.plane, self.by_argo = plane, by_argo
        self.name = f"case{next(_numbers)}"
        self.config, self.namespace = plane.add_namespace(self.name, **options)
        self.api, self.pod = self.namespace.api, self.namespace.pod
        self.directory = new_directory()
        (self.directory / "packaging").symlink_to(ROOT / "packaging")
        self.values = json.loads(json.dumps(QUICK))
        self.scripts = []
        self.acknowledged = []
        self.numbers = itertools.count()

    def __enter__(self):
        return self

    def __exit__(self, kind, error, trace):
        if kind is not None:
            logs = [f"--- {pod.name} {pod.reported}\n{pod.log()[-700:]}"
                    for pod in list(self.namespace.pods.values())[-7:]]
            logs += [f"--- script\n{script.stdout()[-900:]}" for script in self.scripts[-2:]]
            error.add_note("\n".join([self.attempt("kubectl get pods")[1], *logs]))
        for script in self.scripts:
            if script.is_running():
                script.kill()
        self.namespace.close()

    def start(self, *scripts):
        """Starts a shell script whose tools know only this namespace, which replaces `default`."""
        text = re.sub(r"(quorate|nodes)\.default\b", rf"\1.{self.name}",
                      "\n".join([GUIDE["Kubernetes"][0], *scripts]))
        variables = {"HOME": self.plane.directory, "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
                     "KUBECONFIG": self.config, "ENTRIES": self.namespace.entries,
                     "PROGRAM": QUORATE, "HELM": self.plane.programs["helm"], "IMAGE": IMAGE,
                     "KUBECTL": self.plane.programs["kubectl"], "BUCKET": BUCKET, "GOGC": 400}
        self.scripts.append(Process(
            ["env", "-i", *(f"{name}={value}" for name, value in variables.items()), "bash",
             "-euo", "pipefail", "-c", FUNCTIONS + (ARGO if self.by_argo else HELM) + text],
            self.directory, f"script{len(self.scripts)}", cwd=self.directory))
        return self.scripts[-1]

    def attempt(self, *scripts):
        """(exit code, output)"""
        script = self.start(*scripts)
        poll(lambda: not script.is_running(), f"this ends: {scripts}")
        return script.wait(), script.stdout()

    def shell(self, *scripts):
        code, output = self.attempt(*scripts)
        expect(code == 0, f"exit code {code} of {scripts}\n{output}")
        return output

    def refused(self, *scripts):
        code, output = self.attempt(*scripts)
        expect(code != 0, f"this succeeded: {scripts}\n{output}")
        return output

    def pods_and_claims(self):
        return [item for kind in ("pods", "persistentvolumeclaims")
                for item in self.api.call("GET", kind)["items"]]

    def delete(self, command):
        """Runs a `kubectl delete --wait=false`, and waits until the old pods and claims are gone.
        kubectl's own wait can miss that an object was created again, and then never ends."""
        before = {item["metadata"]["uid"] for item in self.pods_and_claims()}
        self.shell(command)
        poll(lambda: not any("deletionTimestamp" in item["metadata"] and
                             item["metadata"]["uid"] in before for item in self.pods_and_claims()),
             f"this is done: {command}")

    def set_values(self, **values):
        """Changes values.yaml. None removes a value."""
        self.values = {key: value for key, value in (self.values | values).items()
                       if value is not None}
        (self.directory / "values.yaml").write_text(yaml.safe_dump(self.values))

    def install(self, **values):
        self.set_values(**values)
        self.shell(GUIDE["Install"][0], "helm install quorate packaging/helm -f values.yaml --wait")

    def members(self):
        return json.loads(self.shell("admin member list -o json"))

    def expect_members(self, count):
        equal(sorted((node["address"], node["state"]) for node in self.members()),
              [(f"quorate-{number}.quorate-nodes.{self.name}.svc:7482", "normal")
               for number in range(count)])

    def settle(self, count):
        """Waits until all pods are up to date and members, and every replica is current."""
        def is_settled():
            nodes = self.api.call("GET", "statefulsets/quorate")
            return nodes["spec"]["replicas"] == count and is_rolled_out(nodes) and re.search(
                f"{count}/{count} nodes, every shard has a leader, (largest lag 0 \\w+, )?"
                "[a-z ]* may fail", self.attempt("admin status -o plain")[1])
        poll(is_settled, f"{count} nodes are up", 2)

    def client(self, pod=0, user="admin", password=None, domain=".svc", limit_s=30):
        """A connection that has logged in. redis-py would load the system's CAs for each."""
        address = poll(lambda: self.pod(f"quorate-{pod}").address, f"pod {pod} has an address")
        context = ssl.create_default_context(cadata=self.namespace.secret("quorate-tls")["ca.crt"])
        password = password or self.namespace.secret("quorate-admin")["password"].strip()
        client = Resp(7483, limit_s, address)
        client.file.close()
        client.socket = context.wrap_socket(
            client.socket, server_hostname=f"quorate.{self.name}{domain}")
        client.file = client.socket.makefile("rb")
        if isinstance(reply := client.command("AUTH", user, password), Error):
            client.close()
            raise reply
        return client

    def write(self, client):
        key = f"key{next(self.numbers)}"
        if isinstance(reply := client.command("SET", key, key), Error):
            raise reply
        self.acknowledged.append(key)

    def write_some(self):
        with self.client() as client:
            for _ in range(10):
                self.write(client)

    def expect_writes(self):
        expect(self.acknowledged, "nothing was written")
        with self.client() as client:
            equal(client.ok("MGET", *self.acknowledged),
                  [key.encode() for key in self.acknowledged])

    @contextlib.contextmanager
    def writing(self, what):
        """Writes during the block, at the next node after an error, and then reads all back.
        Yields a list that gets the number of errors in a row, for each run of them."""
        stops = threading.Event()
        runs = []
        before = len(self.acknowledged)

        def write():
            errors = 0
            for pod in itertools.cycle(range(3)):
                if stops.wait(0.2):
                    return
                if not self.pod(f"quorate-{pod}").address:
                    continue
                with contextlib.suppress(Error, OSError, EOFError), self.client(pod) as client:
                    while not stops.wait(0.1):
                        self.write(client)
                        errors = 0
                    return
                errors += 1
                runs.append(errors)
        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        try:
            poll(lambda: len(self.acknowledged) > before + 5, "writes succeed")
            yield runs
            count = len(self.acknowledged)
            poll(lambda: len(self.acknowledged) > count, "writes still succeed")
        finally:
            stops.set()
            writer.join(LIMIT_S)
        note(f"{what}: {len(self.acknowledged) - before} writes, {len(runs)} errors, "
             f"at most {max(runs, default=0)} in a row")
        self.expect_writes()

    def crash(self, *numbers):
        """The pods keep their addresses, and stay down until they are replaced."""
        pods = [self.pod(f"quorate-{number}") for number in numbers]
        for pod in pods:
            pod.is_broken = True
            pod.process.kill()
        return pods

    def lose_volumes(self, *numbers):
        """Returns when the pods run again, on empty volumes."""
        old = self.crash(*numbers)
        names = {pod.name for pod in old}
        self.namespace.kept_pending |= names
        self.delete("kubectl delete --wait=false " +
                    " ".join(f"pvc/data-{name} pod/{name}" for name in names))
        self.namespace.kept_pending -= names
        poll(lambda: all(self.pod(pod.name) is not pod and '"serving"' in self.pod(pod.name).log()
                         for pod in old), "the pods run again")

    def lose_everything(self):
        for number in range(self.api.call("GET", "statefulsets/quorate")["spec"]["replicas"]):
            self.crash(number)
        self.shell(*GUIDE["Uninstall"], "rm -rf certs")
