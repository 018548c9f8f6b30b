"""Deploys a chart by Argo CD's rules, behind Helm's command line. It is no part of Argo CD.

The rules are those of "Helm" and "Sync Phases and Waves" in Argo CD's user guide:
- The chart is rendered by `helm template`, and every operation is the same kind of sync.
- If any object has an Argo CD hook, Helm's hooks are ignored. Otherwise those of installations and
  upgrades become PreSync and PostSync hooks, and their weights become waves.
- Objects are applied by phase and then by wave. A wave must be healthy before the next begins.
- A failed hook ends the sync. Nothing else has a time limit.

usage: argo_sync.py HELM KUBECTL install|upgrade|uninstall RELEASE [CHART FLAG...]
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import time

import yaml

import e2e_path  # noqa: F401
from helpers.kube_api import Api, is_rolled_out

ARGO = "argocd.argoproj.io/"
PHASES = ("PreSync", "Sync", "PostSync")
HELM_PHASES = {"pre-install": "PreSync", "pre-upgrade": "PreSync",
               "post-install": "PostSync", "post-upgrade": "PostSync"}
TRACKED = pathlib.Path("argo-tracked.json")
POLL_S = 1


def annotation(item, key, default=""):
    return item["metadata"].get("annotations", {}).get(key, default)


def is_hook(item):
    return bool(annotation(item, ARGO + "hook") or annotation(item, "helm.sh/hook"))


def path_of(item):
    return f"{item['kind'].lower()}s/{item['metadata']['name']}"


def steps_of(item, has_argo_hooks):
    """Each (phase, wave) in which the object is applied."""
    if not is_hook(item):
        phases = ["Sync"]
    elif has_argo_hooks:
        phases = annotation(item, ARGO + "hook").split(",")
    else:
        phases = [HELM_PHASES.get(event) for event in annotation(item, "helm.sh/hook").split(",")]
    wave = annotation(item, ARGO + "sync-wave", annotation(item, "helm.sh/hook-weight", 0))
    return {(PHASES.index(phase), int(wave)) for phase in phases if phase in PHASES}


class Application:
    def __init__(self, kubectl):
        self.kubectl = kubectl
        self.api = Api(os.environ["KUBECONFIG"])
        self.tracked = json.loads(TRACKED.read_text()) if TRACKED.exists() else {}

    def is_healthy(self, item):
        if item["kind"] in ("StatefulSet", "Deployment"):
            return is_rolled_out(self.api.call("GET", path_of(item)))
        if item["kind"] == "PersistentVolumeClaim":
            return self.api.call("GET", path_of(item))["status"]["phase"] == "Bound"
        if item["kind"] == "Job":
            conditions = self.api.call("GET", path_of(item))["status"].get("conditions", [])
            if any(each["type"] == "Failed" for each in conditions):
                sys.exit(f"the sync failed: {path_of(item)}")
            return any(each["type"] == "Complete" for each in conditions)
        return True

    def delete_hook(self, hook, policy):
        policies = (annotation(hook, ARGO + "hook-delete-policy") or
                    annotation(hook, "helm.sh/hook-delete-policy").title().replace("-", ""))
        if policy in (policies or "BeforeHookCreation"):
            self.api.find(path_of(hook), "DELETE", {"propagationPolicy": "Foreground"})
            while self.api.find(path_of(hook)):
                time.sleep(POLL_S)

    def remove(self, paths, option):
        """Deletes tracked objects, except those whose sync options turn `option` off."""
        paths = [path for path in paths if f"{option}=false" not in self.tracked[path]]
        if paths:
            subprocess.run([self.kubectl, "delete", "--ignore-not-found", *paths], check=True)
        for path in paths:
            del self.tracked[path]
        TRACKED.write_text(json.dumps(self.tracked))

    def apply(self, items):
        plain = [item for item in items if not is_hook(item)]
        if plain:
            self.tracked.update({path_of(item): annotation(item, ARGO + "sync-options")
                                 for item in plain})
            TRACKED.write_text(json.dumps(self.tracked))
            subprocess.run([self.kubectl, "apply", "--validate=false", "--openapi-patch=false",
                            "-f", "-"], check=True, text=True,
                           input=json.dumps({"apiVersion": "v1", "kind": "List", "items": plain}))
        for hook in filter(is_hook, items):
            self.delete_hook(hook, "BeforeHookCreation")
            self.api.call("POST", "jobs", hook)

    def sync(self, items):
        has_argo_hooks = any(annotation(item, ARGO + "hook") for item in items)
        steps = sorted(set().union(*(steps_of(item, has_argo_hooks) for item in items)))
        for step in steps:
            wave = [item for item in items if step in steps_of(item, has_argo_hooks)]
            if step == (PHASES.index("Sync"), 0):
                self.remove(set(self.tracked) - set(map(path_of, items)), "Prune")
            self.apply(wave)
            awaited = list(filter(is_hook, wave)) if step == steps[-1] else wave
            awaited.sort(key=is_hook, reverse=True)  # So that a failed hook is noticed.
            while not all(map(self.is_healthy, awaited)):
                time.sleep(POLL_S)
        for hook in filter(is_hook, items):
            self.delete_hook(hook, "HookSucceeded")


def main(helm, kubectl, verb, *words):
    application = Application(kubectl)
    if verb == "uninstall":
        application.remove(list(application.tracked), "Delete")
        return
    flags = [word for word in words if not re.fullmatch("--install|--wait", word)]
    text = subprocess.run([helm, "template", *flags, "--kubeconfig", os.devnull, "--namespace",
                           application.api.namespace], check=True, stdout=subprocess.PIPE).stdout
    application.sync([item for item in yaml.load_all(text, yaml.CSafeLoader) if item])


if __name__ == "__main__":
    main(*sys.argv[1:])
