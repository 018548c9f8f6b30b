#!/usr/bin/python3
# time limit: 900 s
# long only: it builds a Debian base image and the program in it
# runs alone: it fetches the packages of the image
"""The image of containers: built from packaging/Dockerfile, run as packaging/compose*.yaml say.

Needs neither a registry nor a daemon: the base image is made of the packages of this machine's own
mirror, podman runs the containers. This process moves to namespaces of its own before it begins,
with a tmpfs for images and volumes and, once the image is built, a network that leads nowhere. All
of that is gone when the process is, however it ends.
"""
import atexit
import contextlib
import ctypes
import importlib.util
import json
import os
import pathlib
import shlex
import shutil
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests" / "e2e"))

from harness import (Skip, case, contains, equal, expect, http_get, main, note, resp, run,
                     wait_until)

TOOLS = ("unshare", "mmdebstrap", "podman", "runc", "iptables", "ip", "ccache")
STORE = pathlib.Path("/var/lib/containers")  # A tmpfs here, as is what they have in /run.
IMAGE = "localhost/quorate"
BASE = "localhost/debian:bookworm-slim"
BUILD_LIMIT_S = 600
SETTLE_S = 30
STOP_S = 5
CLONE_NEWNET = 0x40000000

STORAGE_CONF = """[storage]
driver = "{driver}"
graphroot = "/var/lib/containers/images"
runroot = "/var/lib/containers/run"
"""
CONTAINERS_CONF = """[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
runtime = "runc"
tmp_dir = "/var/lib/containers/libpod"
[network]
network_backend = "netavark"
network_config_dir = "/var/lib/containers/networks"
"""


# --- The machine --------------------------------------------------------------------------------


def why_not():
    if os.getuid() != 0:
        return "containers need root here"
    missing = [tool for tool in TOOLS if shutil.which(tool) is None]
    if importlib.util.find_spec("yaml") is None:
        missing.append("python3-yaml")
    return f"not installed: {' '.join(missing)}" if missing else None


def enter_namespaces():
    """Begins this program anew, as the first process of its own."""
    if why_not() is None and os.getpid() != 1:
        os.execvp("unshare", ["unshare", "--mount", "--pid", "--fork", "--kill-child",
                              "--mount-proc", sys.executable, *sys.argv])


def do(*words, limit_s=60):
    code, out, err = run(words, limit_s=limit_s)
    equal(code, 0, f"{shlex.join(str(word) for word in words)}: {err[-3000:]}")
    return out


def mirror():
    """Where this machine has its own packages from."""
    lines = do("apt-get", "indextargets", "--format", "$(CODENAME) $(COMPONENT) $(REPO_URI)",
               "Created-By: Packages").split("\n")
    found = [line.split()[2] for line in lines if line.startswith("bookworm main ")]
    if not found:
        raise Skip("this machine has no mirror of Debian 12")
    return found[0]


def prepare_store():
    for place in (STORE, pathlib.Path("/run/containers")):
        place.mkdir(exist_ok=True)
        do("mount", "-t", "tmpfs", "tmpfs", place)
    has_overlay = "overlay" in pathlib.Path("/proc/filesystems").read_text().split()
    (STORE / "storage.conf").write_text(
        STORAGE_CONF.format(driver="overlay" if has_overlay else "vfs"))
    (STORE / "containers.conf").write_text(CONTAINERS_CONF)
    (STORE / "tmp").mkdir()
    os.environ.update(CONTAINERS_STORAGE_CONF=str(STORE / "storage.conf"),
                      CONTAINERS_CONF=str(STORE / "containers.conf"), TMPDIR=str(STORE / "tmp"),
                      BUILDAH_ISOLATION="chroot")


def leave_network():
    """From here on there is only what podman makes; its files are not this machine's, either."""
    libc = ctypes.CDLL(None, use_errno=True)
    equal(libc.unshare(CLONE_NEWNET), 0, "unshare")
    do("ip", "link", "set", "lo", "up")
    do("mount", "-t", "tmpfs", "tmpfs", "/run")
    atexit.register(remove_all)
    (STORE / "built").touch()


# --- Containers ---------------------------------------------------------------------------------


def podman(*words, limit_s=60):
    return do("podman", *words, limit_s=limit_s)


def inspect(name, what):
    return podman("inspect", "--format", what, name).strip()


def remove_all():
    """Containers, networks, and the empty control groups that podman leaves."""
    podman("rm", "--all", "--force", "--volumes", "--time", "0")
    podman("network", "prune", "--force")
    for parent in pathlib.Path("/sys/fs/cgroup").glob("*/libpod_parent"):
        for group in (*parent.glob("*/"), parent):
            with contextlib.suppress(OSError):
                group.rmdir()


def need_tools():
    reason = why_not()
    if reason:
        raise Skip(reason)


def need_image():
    """Each case begins with it, and with nothing that runs."""
    need_tools()
    expect((STORE / "built").exists(), "there is no image")
    remove_all()


def is_healthy(name):
    """Asks as the daemon of docker would do every 10 s."""
    return run(["podman", "healthcheck", "run", name])[0] == 0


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


@case("the Dockerfile builds a small image whose user is not root")
def build():
    need_tools()
    prepare_store()
    began = time.monotonic()
    do("mmdebstrap", "--quiet", "--variant=apt", "bookworm", STORE / "base.tar", mirror(),
       limit_s=BUILD_LIMIT_S)
    podman("import", "--quiet", STORE / "base.tar", BASE)
    (STORE / "base.tar").unlink()
    note(f"base image: {time.monotonic() - began:.0f} s")
    began = time.monotonic()
    cache = do("ccache", "--get-config", "cache_dir").strip()
    pathlib.Path(cache).mkdir(parents=True, exist_ok=True)
    do("env", "BUILDER=podman", ROOT / "scripts" / "image.sh", IMAGE, "--build-arg",
       f"BASE={BASE}", "--volume", f"{cache}:/root/.cache/ccache", limit_s=BUILD_LIMIT_S)
    note(f"image: {time.monotonic() - began:.0f} s")
    leave_network()
    equal(inspect(IMAGE, "{{.Config.User}}"), "7480:7480")
    added = int(inspect(IMAGE, "{{.Size}}")) - int(inspect(BASE, "{{.Size}}"))
    expect(added < 60 << 20, f"{added >> 20} MiB beside the base image")


@case("three nodes of compose.yaml have their data again in new containers")
def native():
    with running("compose.yaml") as nodes:
        wait_until(lambda: http_get(7481, "/readyz")[0] == 200, SETTLE_S, "the cluster serves")
        equal(resp(7480, "SET", "greeting", "hello"), "OK")
        equal(resp(7500, "GET", "greeting"), b"hello")
        places = {(replica[0], replica[1]) for slots in resp(7490, "CLUSTER", "SLOTS")
                  for replica in slots[2:]}
        equal(places, {(b"127.0.0.1", port) for port in (7480, 7490, 7500)},
              "what clients on this machine are told")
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
            (("QUORATE_CLUSTER=node1",), "QUORATE_CLUSTER")):
        words = [word for variable in variables for word in ("--env", variable)]
        code, _, err = run(["podman", "run", "--rm", *words, IMAGE])
        equal(code, 2, f"{variables}: {err}")
        contains(err, reason)


if __name__ == "__main__":
    enter_namespaces()
    main()
