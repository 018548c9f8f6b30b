"""Renders the Helm chart."""
import os

import yaml

from harness import ROOT, equal, run
from helpers.control_plane import installed

PACKAGING = ROOT / "packaging"


def template(values, release="quorate", chart=PACKAGING / "helm"):
    return run([installed("helm"), "template", release, chart, "--kubeconfig",
                os.devnull, "--namespace", "data", "--values", "-"], stdin=values.encode())


def objects_of(text):
    return {(each["kind"], each["metadata"]["name"]): each
            for each in yaml.safe_load_all(text) if each}


def render(values, **options):
    code, out, err = template(values, **options)
    equal(code, 0, err)
    return objects_of(out)


def pod_of(owner):
    return owner["spec"]["template"]["spec"]
