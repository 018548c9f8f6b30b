#!/usr/bin/python3
# time limit: 3600 s
# long only: it builds a Debian base image and the program in it
# runs alone: it fetches the packages of the image
"""The container image: built from the Dockerfile, run as packaging/compose*.yaml and the older
systems' instructions say, and under a memory limit. containers.py has the setup.
"""
import contextlib
import json
import pathlib
import re
import shlex
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from containers import (BASE, BUILD_LIMIT_S, IMAGE, PORT, build, enter_namespaces,  # noqa: E402
                        inspect, leave_network, need_image, peak_resident_mib, podman,
                        provide_image, single_node, wait_serving)
from harness import (case, contains, equal, expect, http_get, main, note, resp, run,  # noqa: E402
                     wait_until)
from helpers.hosts import do  # noqa: E402
from helpers.memory_sweep import BUDGET, OPTIONS, Sweep  # noqa: E402
from helpers.mixed_writes import MixedWrites  # noqa: E402
from system_pages import commands, paste  # noqa: E402

SETTLE_S = 30
STOP_S = 5


def is_healthy(name):
    """Asks as the daemon of docker would do every 10 s."""
    return run(["podman", "healthcheck", "run", name])[0] == 0


def pin_bridge_address(network):
    """Debian 12's netavark lets the bridge take the lowest MAC address of its ports. When that
    changes, a container that has just started loses the name server for up to a minute."""
    bridge = podman("network", "inspect", "--format", "{{.NetworkInterface}}", network).strip()
    address = json.loads(do("ip", "-json", "link", "show", bridge))[0]["address"]
    do("ip", "link", "set", bridge, "address", address)


class Compose:
    """What `docker compose` does with the files of packaging/, as far as these go."""

    def __init__(self, file, profile=None):
        import yaml  # May be missing, which the cases say.
        content = yaml.safe_load((ROOT / "packaging" / file).read_text())
        self.services = {name: service for name, service in content["services"].items()
                         if service.get("profiles", [None]) == [profile]}
        expect(self.services, f"{file} has no services of {profile}")
        self.networks = content.get("networks", {})

    def up(self):
        for name in {self.network(service)[0] for service in self.services.values()}:
            subnet = [word for config in self.networks.get(name, {}).get("ipam", {}).get(
                "config", []) for word in ("--subnet", config["subnet"])]
            podman("network", "create", *subnet, name)
        for name in self.services:
            self.start(name)
        for name in self.services:
            wait_until(lambda name=name: is_healthy(name), SETTLE_S, f"{name} is healthy")

    @staticmethod
    def network(service):
        return next(iter(service.get("networks", {"nodes": {}}).items()))

    def start(self, name):
        service = self.services[name]
        network, place = self.network(service)
        words = ["--name", name, "--net", network]
        if "ipv4_address" in place:
            words += ["--ip", place["ipv4_address"]]
        for variable, value in service.get("environment", {}).items():
            words += ["--env", f"{variable}={value}"]
        for port in service.get("ports", []):
            words += ["--publish", port]
        for volume in service.get("volumes", []):
            words += ["--volume", volume.replace("./", f"{ROOT}/packaging/", 1)]
        if "healthcheck" in service:
            words += ["--health-cmd", service["healthcheck"]["test"]]
        podman("run", "--detach", *words, IMAGE, *shlex.split(service.get("command", "")))
        pin_bridge_address(network)


@contextlib.contextmanager
def running(file, profile=None):
    need_image()
    nodes = Compose(file, profile)
    try:
        nodes.up()
        yield nodes
    except Exception:
        for name in nodes.services:
            note(f"{name}: {run(['podman', 'logs', '--tail', '15', name])[2]}")
        raise


def stop(name):
    """As `docker stop`, which kills after 10 s: that would be another exit code."""
    podman("stop", name)
    equal(inspect(name, "{{.State.ExitCode}}"), "0", f"exit code of {name}")


def ask(port, method, path, body=None):
    """(status, value) of a dialect, by the port that is published on loopback."""
    text = json.dumps(body) if isinstance(body, dict) else body
    kind = "application/json" if isinstance(body, dict) else "application/x-www-form-urlencoded"
    status, _, answer = http_get(port, path, method, {"Content-Type": kind}, text)
    return status, json.loads(answer) if answer else None


# --- Cases --------------------------------------------------------------------------------------


@case("the Dockerfile builds a small image of Debian 13 with its updates, whose user is not root")
def image():
    if provide_image():
        build(f"{IMAGE}-by-file", "--file", "packaging/Dockerfile")
        equal(inspect(f"{IMAGE}-by-file", "{{.RootFS.Layers}}"),
              inspect(IMAGE, "{{.RootFS.Layers}}"), "layers of -f packaging/Dockerfile")
        plan = podman("run", "--rm", "--network", "host", "--user", "0", "--entrypoint", "sh",
                      IMAGE, "-ec", "apt-get update --error-on=any; apt-get -s upgrade",
                      limit_s=BUILD_LIMIT_S)
        contains(plan, "trixie-security")
        contains(plan, "\n0 upgraded, 0 newly installed, 0 to remove and 0 not upgraded")
        build(f"{BASE}-updated", "--target", "updated")
        added = int(inspect(IMAGE, "{{.Size}}")) - int(inspect(f"{BASE}-updated", "{{.Size}}"))
        expect(added < 60 << 20, f"{added >> 20} MiB beside the base image and its updates")
    leave_network()
    equal(inspect(IMAGE, "{{.Config.User}}"), "7480:7480")
    equal(sorted(json.loads(inspect(IMAGE, "{{json .Config.ExposedPorts}}"))),
          ["8080/tcp", "8090/tcp"])


@case("three nodes of compose.yaml pass doctor and backup, and keep their data in new containers")
def native():
    with running("compose.yaml") as nodes:
        wait_until(lambda: http_get(7481, "/readyz")[0] == 200, SETTLE_S, "the cluster serves")
        equal(resp(7480, "SET", "greeting", "hello"), "OK")
        equal(resp(7500, "GET", "greeting"), b"hello")
        places = {(replica[0], replica[1]) for slots in resp(7490, "CLUSTER", "SLOTS")
                  for replica in slots[2:]}
        equal(places, {(b"127.0.0.1", port) for port in (7480, 7490, 7500)},
              "what clients on this machine are told")
        wait_until(lambda: run(["podman", "exec", "node1", "quorate", "doctor"])[0] == 0, SETTLE_S,
                   "doctor finds nothing wrong")
        contains(podman("exec", "node1", "quorate", "backup", "monday"), "is complete")
        for name in nodes.services:
            stop(name)
        for name in nodes.services:
            podman("rm", name)
            nodes.start(name)
        wait_until(lambda: resp(7490, "GET", "greeting") == b"hello", SETTLE_S, "data are back")


@case("a node that hangs is unhealthy")
def hung():
    need_image()
    podman("run", "--detach", "--name", "alone", IMAGE)
    wait_until(lambda: is_healthy("alone"), SETTLE_S, "alone is healthy")
    podman("kill", "--signal", "STOP", "alone")
    expect(not is_healthy("alone"), "healthy, though it is stopped")
    podman("kill", "--signal", "CONT", "alone")
    expect(is_healthy("alone"), "not healthy again")
    equal(podman("exec", "alone", "id", "-u").strip(), "7480")


@case("the health check needs no port, and flags of serve need no command")
def any_port():
    need_image()
    for name, words in (("moved", ["--http", "127.0.0.1:9999"]),
                        ("profile", ["serve", "--profile", "replicas", "--insecure"])):
        podman("run", "--detach", "--read-only", "--name", name, IMAGE, *words)
        wait_until(lambda name=name: is_healthy(name), SETTLE_S, f"{name} is healthy")
    # The command line tools load libcurl only when they need it.
    wait_until(lambda: "1/1 nodes" in podman("exec", "moved", "quorate", "status", "--http",
                                             "127.0.0.1:9999"), SETTLE_S, "status answers")


@case("a volume that is in use, or belongs to another user, is refused with advice")
def refused_volume():
    need_image()
    podman("run", "--detach", "--name", "first", "--volume", "one:/var/lib/quorate", IMAGE)
    wait_until(lambda: is_healthy("first"), SETTLE_S, "first is healthy")
    code, _, err = run(["podman", "run", "--rm", "--volume", "one:/var/lib/quorate", IMAGE])
    equal(code, 3, err)
    contains(err, "a container that mounts the same volume")
    with tempfile.TemporaryDirectory() as of_root:
        pathlib.Path(of_root).chmod(0o755)
        code, _, err = run(["podman", "run", "--rm", "--volume", f"{of_root}:/var/lib/quorate",
                            IMAGE])
    equal(code, 1, err)
    contains(err, "runs as user 7480")


@case("any user can run a node on a new volume, and no other user can read or remove its data")
def any_user():
    need_image()
    volume = ["--volume", "own:/var/lib/quorate"]
    podman("run", "--detach", "--name", "own", "--user", "1000", *volume, IMAGE)
    wait_until(lambda: is_healthy("own"), SETTLE_S, "own is healthy")
    for line in ("ls data", "mv data other"):
        code, _, err = run(["podman", "run", "--rm", *volume, "--entrypoint", "sh", "--user",
                            "1001", IMAGE, "-c", line])
        expect(code != 0 and re.search("denied|not permitted", err), f"{line}: {err}")


@case("under a limit of 256 MB a node takes 2 GB, is killed, and has every acknowledged write")
def limited():
    need_image()
    with single_node("small", "--memory", "256m", "--memory-swap", "256m"):
        contains(run(["podman", "logs", "small"])[2], f"bytes={256 << 20} source=cgroup")
        load = MixedWrites(PORT)
        load.write(2 << 30)
        note(f"{load.size >> 20} MiB written; peak {peak_resident_mib('small')} MiB resident")
        load.interrupt(lambda: podman("kill", "small"))
        podman("wait", "small")
        podman("start", "small")
        wait_serving()
        note(f"{load.verify()} keys verified; peak {peak_resident_mib('small')} MiB resident")


@case("under the smallest limit no command gets a node killed, nor does the start after it")
def swept():
    need_image()
    limit = str(BUDGET)
    with single_node("swept", "--memory", limit, "--memory-swap", limit, options=OPTIONS):
        def restart():
            equal(inspect("swept", "{{.State.Running}}"), "true")
            podman("kill", "swept")
            podman("wait", "swept")
            podman("start", "swept")
            wait_serving()
        note(f"{Sweep(PORT).run(restart)} commands were refused")


@case("a limit below the minimum ends the container with the reason")
def too_small():
    need_image()
    code, _, err = run(["podman", "run", "--rm", "--memory", "64m", IMAGE])
    equal(code, 2, err)
    contains(err, "the cgroup's limit of 64M is below the minimum of 80M")


@case("docker run lines in the style of the older systems' instructions form their clusters")
def run_lines():
    need_image()
    podman("tag", IMAGE, "hw4", "asg4img")
    podman("network", "create", "--subnet=10.0.0.0/16", "mynet")
    podman("network", "create", "--subnet=10.10.0.0/16", "asg4net")
    view = ",".join(f"10.0.0.{host}:8080" for host in range(20, 24))
    for host in range(20, 24):
        podman("run", "--detach", *f"-p 80{host}:8080 --ip=10.0.0.{host} --net=mynet -e K=2 "
               f"-e VIEW={view} -e ip_port=10.0.0.{host}:8080 hw4".split())
    view = ",".join(f"10.10.0.{host}:8090" for host in range(2, 8))
    for host in range(2, 8):
        podman("run", "--detach", *f"--rm -p 808{host}:8090 --net=asg4net --ip=10.10.0.{host} "
               f"--name=node{host} -e=SHARD_COUNT=2 -e=SOCKET_ADDRESS=10.10.0.{host}:8090 "
               f"-e=VIEW={view} asg4img".split())
    wait_until(lambda: ask(8020, "PUT", "/kvs", "key=pet&value=cat&causal_payload=")[0] in
               (200, 201), SETTLE_S, "partitioned takes a key")
    wait_until(lambda: ask(8023, "GET", "/kvs?key=pet&causal_payload=")[1].get("value") == "cat",
               SETTLE_S, "partitioned has it at another node")
    wait_until(lambda: ask(8082, "PUT", "/kvs/x", {"value": 1, "causal-metadata": None})[0] in
               (200, 201), SETTLE_S, "sharded takes a key")
    wait_until(lambda: ask(8087, "GET", "/kvs/x", {"causal-metadata": None})[1].get("value") == 1,
               SETTLE_S, "sharded has it at another node")


@case("the Docker sessions of docs/systems work as pasted")
def pages():
    for name in ("partitioned", "sharded"):
        need_image()
        (first, _), *rest = commands(name, "bash")
        equal(first, "docker build -t quorate .")  # The first case has built that image.
        paste([('docker() { podman "$@"; }', ""), *rest], ROOT)


@case("a node that has hardly begun stops at once")
def early_stop():
    need_image()
    podman("run", "--detach", "--name", "early", IMAGE)
    began = time.monotonic()
    stop("early")
    took = time.monotonic() - began
    expect(took < STOP_S, f"{took:.1f} s")


@case("six nodes that are told SHARD_COUNT, SOCKET_ADDRESS and VIEW are two shards")
def sharded():
    with running("compose.dialects.yaml", "sharded"):
        wait_until(lambda: all(ask(8082 + node, "GET", f"/kvs/{key}", {})[0] == 404
                               for node in range(6) for key in range(8)), SETTLE_S, "all serve")
        view = [f"10.10.0.{host}:8090" for host in range(2, 8)]
        equal(sorted(ask(8082, "GET", "/view")[1]["view"]), view)
        ids = ask(8083, "GET", "/shard/ids")[1]["shard-ids"]
        members = [ask(8084, "GET", f"/shard/members/{shard}")[1]["shard-members"]
                   for shard in ids]
        equal([len(part) for part in members], [3, 3])
        equal(sorted(sum(members, [])), view)
        status, answer = ask(8085, "PUT", "/kvs/x", {"value": [1], "causal-metadata": None})
        equal((status, answer["result"]), (201, "created"))
        known = {"causal-metadata": answer["causal-metadata"]}
        wait_until(lambda: ask(8087, "GET", "/kvs/x", known)[1].get("value") == [1], SETTLE_S,
                   "the key is found at another node")


@case("four nodes that are told K, VIEW and ip_port are two partitions")
def partitioned():
    with running("compose.dialects.yaml", "partitioned"):
        wait_until(lambda: ask(8080, "PUT", "/kvs", "key=pet&value=cat&causal_payload=")[0] in
                   (200, 201), SETTLE_S, "a key is written")
        equal(ask(8083, "GET", "/kvs?key=pet&causal_payload=")[1]["value"], "cat")
        ids = ask(8081, "GET", "/kvs/get_all_partition_ids")[1]["partition_id_list"]
        equal(len(ids), 2)
        path = f"/kvs/get_partition_members?partition_id={ids[0]}"
        equal(ask(8082, "GET", path)[1]["partition_members"], ["10.0.0.20:8080", "10.0.0.21:8080"])


@case("raft-keys, ring and replicas serve from containers")
def others():
    with running("compose.dialects.yaml", "raft-keys"):
        wait_until(lambda: ask(8080, "POST", "/keys/pets", {"type": "PUT", "value": ["cat"]})[0] ==
                   204, SETTLE_S, "a list is written")
        equal(ask(8082, "GET", "/keys/pets"), (200, ["cat"]))
    with running("compose.dialects.yaml", "ring"):
        def talk(line):
            return podman("exec", "ring3", "sh", "-c",
                          f"echo {line} | quorate shell --profile ring 127.0.0.1:9003")
        wait_until(lambda: "SUCCESS" in talk("put 7 seven quorum"), SETTLE_S, "a value is written")
        contains(talk("get 7 quorum"), "seven")
    with running("compose.dialects.yaml", "replicas"):
        equal(http_get(5000, "/nodes")[0], 403, "without the token")


@case("an environment that makes no sense ends the container with the reason")
def wrong_environment():
    need_image()
    for variables, reason in (
            (("SOCKET_ADDRESS=10.10.0.2:8090", "VIEW=10.10.0.2:8090", "SHARD_COUNT=2"),
             "SHARD_COUNT is '2'"),
            (("K=2", "ip_port=10.0.0.20:8080", "VIEW=here"), "'here' is no address"),
            (("QUORATE_LISTEN=0.0.0.0:7480",), "others can reach"),
            (("QUORATE_CLUSTER=node1:x",), "QUORATE_CLUSTER")):
        words = [word for variable in variables for word in ("--env", variable)]
        code, _, err = run(["podman", "run", "--rm", *words, IMAGE])
        equal(code, 2, f"{variables}: {err}")
        contains(err, reason)


if __name__ == "__main__":
    enter_namespaces()
    main()
