#!/usr/bin/python3
# takes: 30 s
"""Nodes with the founding settings of the chart, or of compose.yaml, start no second cluster.

The nodes are processes on loopback, which take the places of the rendered names.
"""
import json
import shutil

import yaml

import e2e_path  # noqa: F401
from harness import Serve, case, equal, expect, http_get, main, settled, wait_until
from helpers.chart import PACKAGING, pod_of, render
from helpers.pod import pod_environment

LIMIT_S = 60


def chart_settings(replicas):
    objects = render(f"replicas: {replicas}")
    (container,) = pod_of(objects["StatefulSet", "quorate"])["containers"]
    return [pod_environment(container, {"name": f"quorate-{number}", "namespace": "data"},
                            lambda name: objects["ConfigMap", name]["data"])
            for number in range(replicas)]


def start(nodes, settings, *numbers):
    names = [each["QUORATE_ADVERTISE"] for each in settings]
    for node in numbers:
        own = settings[node - 1]
        listed = ",".join(f"127.0.0.1:{nodes.peer(names.index(name) + 1)}"
                          for name in own["QUORATE_CLUSTER"].split(","))
        nodes.start(node, cluster=listed, env={
            key: own[key] for key in ("QUORATE_AUTO_JOIN", "QUORATE_BOOTSTRAP") if key in own})


def empty(nodes, *numbers):
    for node in numbers:
        nodes.processes[node].kill()
    for node in numbers:
        shutil.rmtree(nodes.data_directory(node))


def expect_waiting(nodes, numbers, absent):
    def waits(node):
        log = nodes.processes[node].stderr().rpartition("event=starting")[2]
        expect("cluster_formed" not in log, log)
        return any("cluster_boot" in line and f":{nodes.peer(absent)}" in line
                   for line in log.splitlines())
    for node in numbers:
        wait_until(lambda node=node: waits(node), LIMIT_S, f"node {node} waits for {absent}")


def states_of_members(nodes):
    page = json.loads(http_get(nodes.http(1), "/v1/cluster")[2])
    return [each["state"] for each in page["nodes"]]


def expect_members(nodes, count):
    nodes.wait_ready(range(1, count + 1))
    wait_until(lambda: states_of_members(nodes) == ["normal"] * count, LIMIT_S, f"{count} members")
    for node in range(1, count + 1):
        equal(settled(nodes.resp(node), "GET", "key"), b"value")


@case("the chart's first three pods lose their volumes while the later ones are down, and wait")
def grown():
    three, five = chart_settings(3), chart_settings(5)
    with Serve(5, ["--shards", 1, "--replication", 5]) as nodes:
        start(nodes, three, 1, 2, 3)
        nodes.wait_ready([1, 2, 3])
        settled(nodes.resp(1), "SET", "key", "value")
        start(nodes, five, 4, 5)
        expect_members(nodes, 5)
        empty(nodes, 2)
        start(nodes, five, 2)
        expect_members(nodes, 5)
        for node in (4, 5):
            nodes.processes[node].kill()
        empty(nodes, 1, 2, 3)
        start(nodes, five, 1, 2, 3)
        expect_waiting(nodes, (1, 2, 3), 4)
        nodes.recover_alone(4)
        start(nodes, five, 4)
        expect_members(nodes, 4)


@case("five pods of the chart found one cluster, which takes an emptied pod with a shorter list")
def founded_by_five():
    with Serve(5, ["--shards", 1]) as nodes:
        start(nodes, chart_settings(5), *nodes.all_nodes())
        nodes.wait_ready()
        settled(nodes.resp(1), "SET", "key", "value")
        empty(nodes, 2)
        start(nodes, chart_settings(3), 2)
        expect_members(nodes, 5)


@case("two emptied nodes of compose.yaml wait for the third")
def compose():
    services = yaml.safe_load((PACKAGING / "compose.yaml").read_text())["services"]
    settings = [service["environment"] for service in services.values()]
    with Serve(len(settings), ["--shards", 1]) as nodes:
        start(nodes, settings, *nodes.all_nodes())
        nodes.wait_ready()
        nodes.processes[3].kill()
        empty(nodes, 1, 2)
        start(nodes, settings, 1, 2)
        expect_waiting(nodes, (1, 2), 3)


main()
