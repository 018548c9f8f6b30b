#!/usr/bin/python3
# takes: 35 s
"""The console and the lab through a container's published ports, with the container guide's line
and with compose.yaml. The containers are namespaces; tests/machines/docker_test.py has Docker."""
import contextlib
import json
import re
import shlex

import yaml

import e2e_path  # noqa: F401
from harness import (QUORATE, ROOT, case, contains, equal, expect, free_base_port, http_get, main,
                     new_directory, resp, run, wait_until)
from helpers.container_guide import block_with, console, port_pairs, sees_every_node, uses_the_lab
from helpers.container_host import Container, publish
from helpers.hosts import Network, do

SETTLE_S = 90
LAB_PORT = 7485
WARNING = "warning: --bind 0.0.0.0"


@contextlib.contextmanager
def dev_container(arguments, pairs=()):
    with Network(["box"], are_containers=True) as network:
        container = Container(network.hosts["box"], {}, arguments)
        publish(pairs, network.addresses["box"])

        def is_ready():
            expect(container.process.is_running(), container.process.stderr)
            return "Ctrl-C" in container.process.stdout()
        wait_until(is_ready, SETTLE_S, "`quorate dev` is ready")
        yield container


def classroom():
    words = shlex.split(block_with("--name classroom")[0])
    return dev_container(words[words.index("quorate") + 1:],
                         port_pairs(words[words.index("-p") + 1]))


def open_ports(container):
    """The TCP ports that listen beyond loopback."""
    lines = do(*container.host.command("ss", "--no-header", "--listening", "--tcp", "--numeric"))
    return sorted(int(port) for host, port in re.findall(r"(\S+):(\d+) ", lines)
                  if host != "127.0.0.1")


def lab(method, path, **headers):
    access = json.loads(http_get(7501, "/v1/cluster/lab")[2])
    equal(access["url"], f"http://127.0.0.1:{LAB_PORT}")
    return http_get(LAB_PORT, f"/v1/lab{path}", method,
                    {"Authorization": f"Bearer {access['token']}", **headers})[0]


@case("the guide's line opens the classroom: every node, an experiment, and clients' addresses")
def classroom_opens():
    with classroom() as container:
        contains(container.process.stderr(), WARNING)
        equal(open_ports(container), sorted([LAB_PORT, *(
            base + offset for base in (7480, 7490, 7500) for offset in (0, 1, 3, 4))]))
        equal(resp(7483, "SET", "greeting", "hello"), "OK")
        for port in (7480, 7484):
            def told(port=port):
                return {(replica[0], replica[1]) for slots in resp(port, "CLUSTER", "SLOTS")
                        for replica in slots[2:]}
            wait_until(lambda port=port: told(port) == {(b"127.0.0.1", port + 10 * node)
                                                        for node in range(3)},
                       SETTLE_S, f"clients of port {port} are told published ports")
        with console("http://localhost:7481/") as browser:
            sees_every_node(browser)
            uses_the_lab(browser)


@case("a published lab needs its token and the console's origin, and its faults are not unhealthy")
def lab_checks():
    with classroom() as container:
        equal(lab("POST", "/nodes/1/kill", Authorization="Bearer " + "0" * 32), 401)
        for origin in ("http://other.example:7481", "http://127.0.0.1:8000", "http://box:7481"):
            equal(lab("POST", "/nodes/1/kill", Origin=origin), 403, origin)
        equal(http_get(7481, "/v1/default/k", "PUT", {"Origin": "http://other.example"}, "v")[0],
              403)
        equal(lab("POST", "/nodes/1,2,3/kill", Origin="http://127.0.0.1:7491"), 200)
        wait_until(lambda: open_ports(container) == [LAB_PORT], SETTLE_S, "the nodes have ended")
        do(*container.command("probe"))
        do(*container.command("dev", "start", "1", "2", "3"))


@case("without --bind nothing leaves loopback, whatever the image's variables say")
def closed():
    for flags in ([], ["--profile", "raft-keys"], ["--profile", "replicas"]):
        with dev_container(["dev", *flags]) as container:
            equal(open_ports(container), [], flags)
            contains(container.process.stderr(), "give --bind 0.0.0.0")
            expect(WARNING not in container.process.stderr())


@case("--bind opens a profile's client ports and its console, and no peer port")
def profiles():
    with dev_container(["dev", "--bind", "0.0.0.0", "--profile", "partitioned", "--nodes", "2",
                        "--", "--insecure"], [(7481, 7481), (8082, 8082)]) as container:
        equal(open_ports(container), [7480, 7481, LAB_PORT, 7490, 7491, 8081, 8082])
        equal(http_get(8082, "/kvs/get_partition_id")[0], 200)
        wait_until(lambda: sorted(node["addresses"].get("http", "") for node in json.loads(
            http_get(7481, "/status")[2])["nodes"]) == ["127.0.0.1:7481", "127.0.0.1:7491"],
            SETTLE_S, "the nodes advertise loopback")
    with dev_container(["dev", "--bind", "0.0.0.0", "--profile", "replicas"]) as container:
        equal(open_ports(container), [5000])
        contains(container.process.stdout(), "the console stays on loopback")


@case("the console of compose.yaml shows every node")
def compose():
    services = yaml.safe_load((ROOT / "packaging" / "compose.yaml").read_text())["services"]
    with Network(services, are_containers=True) as network:
        for name, service in services.items():
            Container(network.hosts[name], service["environment"])
            for mapping in service["ports"]:
                publish(port_pairs(mapping), network.addresses[name])
        for port in (7481, 7491, 7501):
            wait_until(lambda port=port: http_get(port, "/readyz")[0] == 200, SETTLE_S,
                       f"port {port} is ready")
        with console("http://127.0.0.1:7491/") as browser:
            sees_every_node(browser)
        headers = http_get(7481, "/status", headers={"Origin": "http://127.0.0.1:7511"})[1]
        expect("access-control-allow-origin" not in map(str.lower, headers), headers)


@case("settings that cannot be published are refused with the cause")
def refused():
    dev = [QUORATE, "dev", "--dir", new_directory(), "--base-port", free_base_port(), "--bind"]
    code, _, err = run([*dev, "10.0.0.1"])
    equal(code, 2, err)
    contains(err, "0.0.0.0")
    code, _, err = run([*dev, "0.0.0.0"], env={"QUORATE_LISTENER": "name=client,moved=never"})
    equal(code, 1, err)
    contains(err, "would override the listeners")
    serve = [QUORATE, "serve", "--check-config", "--profile", "raft-keys", "8080", "127.0.0.1:6000",
             "--listen", "127.0.0.1:7480", "--http", "127.0.0.1:7481",
             "--listener", "name=http,published=desk:1"]
    listeners = [f"--listener=name=l{port},listen=127.0.0.1:{port}" for port in range(7001, 7008)]
    do(*serve, *listeners[1:])
    code, _, err = run([*serve, *listeners])
    equal(code, 2, err)
    contains(err, "there can be 7 listeners")


if __name__ == "__main__":
    main()
