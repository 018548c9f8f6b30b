#!/usr/bin/python3
# time limit: 3600 s
"""The image under Debian's Docker, by the lines of the container guide, of the Compose files, and
of the pages of `partitioned` and `sharded`. The browser runs outside the guest. The cases share
one guest."""
import contextlib
import json
import re
import time

from image_archives import quorate_image
from helpers.container_guide import block_with, console, sees_every_node, uses_the_lab
from helpers.container_host import publish
from helpers.control_plane import installed
from guest import LIMIT_S, started_once
from harness import ROOT, Resp, case, contains, equal, http_get, main, note, wait_until
from overfill import overfill
from system_pages import commands, paste_into
from wired_guest import INSIDE, boot_wired, packages_of

LIMIT = 256 << 20
PORTS = range(7480, 7505)
# Connections from the test arrive at the guest's loopback, as those of a browser in it would.
OPEN_LOOPBACK = f"""sysctl -q net.ipv4.conf.eth1.route_localnet=1
iptables -t nat -I PREROUTING -i eth1 -d {INSIDE} -p tcp -j DNAT --to-destination 127.0.0.1"""
REMOVE_ALL = """docker ps --all --quiet | xargs -r docker rm --force --volumes
docker network prune --force; docker volume prune --force"""
WITH_LIMIT = ('docker() { if [ "$1" = run ]; then set -- run --memory 256m "${@:2}"; fi; '
              'command docker "$@"; }')


@started_once
def start():
    compose = installed("compose", "docker-compose")  # Debian 12 has only Compose 1.
    guest = boot_wired(packages_of("guest-docker"), memory_mib=3072,
                       disks=[quorate_image("quorate:latest")])
    guest.write("/usr/local/lib/docker/cli-plugins/docker-compose", compose, 0o755)
    for name in "compose.yaml", "compose.dialects.yaml", "ring-nodes.txt":
        guest.write(f"/root/packaging/{name}", ROOT / "packaging" / name)
    guest.sh(f"systemctl start docker; docker load < /dev/vdb; {OPEN_LOOPBACK}",
             limit_s=3 * LIMIT_S)
    note(guest.sh("docker info --format 'Docker {{.ServerVersion}} {{.SecurityOptions}}'; "
                  "docker compose version"))
    publish(zip(PORTS, PORTS), INSIDE)
    return guest


@contextlib.contextmanager
def docker():
    """The guest, without containers."""
    guest = start()
    try:
        yield guest
    except Exception:
        note(guest.run("docker ps --all; docker ps --all --quiet | "
                       "xargs -r -n1 docker logs --tail 8 2>&1")[1])
        raise
    finally:
        guest.sh(REMOVE_ALL)


def eventually(guest, command):
    """The command's output, once it succeeds."""
    return guest.sh(f"for _ in {{1..90}}; do {command} && exit; sleep 2; done; exit 1")


def wait_healthy(guest, name):
    eventually(guest, f"docker inspect -f '{{{{.State.Health.Status}}}}' {name} | grep -x healthy")


def published_hosts(guest):
    return set(re.findall(r"(\S+):[\d-]+->", guest.sh("docker ps --format '{{.Ports}}'")))


def expect_limits(guest, count):
    """So many containers have the limit, and the kernel has killed no process in them."""
    groups = "/sys/fs/cgroup/system.slice/docker-*.scope"
    equal(guest.sh(f"cat {groups}/memory.max").split(), [str(LIMIT)] * count)
    equal(guest.sh(f"grep -h '^oom_kill ' {groups}/memory.events").split("\n"),
          ["oom_kill 0"] * count)


def wait_ready():
    for port in (7481, 7491, 7501):
        wait_until(lambda port=port: time.sleep(2) or http_get(port, "/readyz")[0] == 200, LIMIT_S,
                   f"port {port} is ready")


@case("the guide's line opens the classroom on loopback only, also within 256 MB")
def classroom():
    run_line, stop_line = block_with("--name classroom")
    for is_limited in (False, True):
        with docker() as guest:
            guest.sh(f"{WITH_LIMIT}; {run_line}" if is_limited else run_line)
            wait_ready()
            contains(eventually(guest, "docker logs classroom 2>&1 | grep -B9 ^ready"),
                     "warning: --bind")
            equal(published_hosts(guest), {"127.0.0.1"})
            with console() as browser:
                sees_every_node(browser)
                uses_the_lab(browser)
            equal(http_get(7485, "/v1/lab")[0], 401)
            wait_healthy(guest, "classroom")
            if is_limited:
                expect_limits(guest, 1)
            guest.sh(stop_line)
            eventually(guest, '[ -z "$(docker ps --all --quiet; docker volume ls --quiet)" ]')


@case("the guide's lines of Compose work, its console shows every node, and its data stay")
def compose():
    make, up, write, status, down = block_with("compose.yaml up")
    equal(make, "make image")  # The guest has that image already.
    with docker() as guest:
        guest.sh(up)
        equal(guest.sh(write), "OK")
        contains(guest.sh(status), "3/3 nodes")
        equal(published_hosts(guest), {"127.0.0.1"})
        with console() as browser:
            sees_every_node(browser)
        contains(guest.sh(status.replace("status", "backup monday")), "is complete")
        guest.sh(down)
        # As the file advises for containers with limits.
        limits = {"mem_limit": "256m", "environment": {"QUORATE_MEMORY_SPLIT": "1"}}
        guest.write("/root/limits.json",
                    json.dumps({"services": {f"node{number}": limits for number in (1, 2, 3)}}))
        guest.sh(up.replace(" up ", " -f limits.json up "))
        contains(eventually(guest, "redis-cli -e -p 7503 get greeting"), "hello")
        expect_limits(guest, 3)
        guest.sh(down)


@case("the guide's single node takes more data than its 256 MB, and keeps them through a kill")
def single_node():
    (line,) = block_with("--memory 256m")
    with docker() as guest:
        guest.sh(line)
        eventually(guest, "redis-cli -e -p 7483 set greeting hello")
        equal(published_hosts(guest), {"127.0.0.1"})
        with Resp(7483, LIMIT_S) as client:
            expect_data = overfill(client, LIMIT)
        expect_limits(guest, 1)
        guest.sh(f"docker rm --force quorate; {line}")
        eventually(guest, "redis-cli -e -p 7483 set greeting again")
        with Resp(7483, LIMIT_S) as client:
            expect_data(client)
        wait_healthy(guest, "quorate")
        expect_limits(guest, 1)


@case("the guide's line for the host's network forms a cluster, and outlives Docker's restart")
def host_network():
    (line,) = block_with("--network host")
    with docker() as guest:
        # The guest is 10.0.0.1 on this network, and two containers stand for the other hosts.
        guest.sh(f"docker network create --subnet 10.0.0.0/24 hosts; {WITH_LIMIT}; {line}")
        for number in 2, 3:
            other = (line.replace("--network host", f"--network hosts --ip 10.0.0.{number}")
                     .replace("--name quorate", f"--name host{number}")
                     .replace("--volume quorate", f"--volume host{number}"))
            guest.sh(WITH_LIMIT + "; " + re.sub(r"=10\.0\.0\.1(?!,)", f"=10.0.0.{number}", other))
        eventually(guest, "redis-cli -e -h 10.0.0.1 -p 7483 set greeting hello")
        guest.sh("systemctl restart docker")
        contains(eventually(guest, "redis-cli -e -h 10.0.0.3 -p 7483 get greeting"), "hello")
        eventually(guest, "docker exec quorate quorate status | grep '3/3 nodes'")
        expect_limits(guest, 3)


@case("any user can run a node on a new volume, and a flag of redis-server gets advice")
def first_start():
    with docker() as guest:
        guest.sh("docker run --detach --name other --user 1000 quorate")
        eventually(guest, "docker exec other quorate put greeting hello")
        code, _, advice = guest.run("docker run --rm quorate --requirepass secret")
        equal(code, 2)
        contains(advice, "--admin-password-file")


def paste_page(name, count):
    """The page's session, without and with a limit for each of its `count` containers."""
    (build, _), *session, remove_containers, remove_network = commands(name, "bash")
    equal(build, "docker build -t quorate .")  # The guest has that image already.
    for prelude in "", WITH_LIMIT:
        with docker() as guest:
            paste_into(lambda script: guest.run(f"set +e; {prelude}\n{{\n{script}}} </dev/null",
                                                limit_s=2 * LIMIT_S)[1], session)
            equal(published_hosts(guest), {"127.0.0.1"})
            if prelude:
                expect_limits(guest, count)
            guest.sh(f"{remove_containers[0]}; {remove_network[0]}")


@case("the Docker session of `partitioned` works as pasted, also within 256 MB")
def partitioned():
    paste_page("partitioned", 5)


@case("the Docker session of `sharded` works as pasted, also within 256 MB")
def sharded():
    paste_page("sharded", 6)


@case("each profile of compose.dialects.yaml becomes healthy, and answers on its published ports")
def dialects():
    json_body = "curl -fs -H Content-Type:application/json"
    for profile, request in {
        "sharded": f"""{json_body} -X PUT -d '{{"value": 1, "causal-metadata": null}}' """
                   "127.0.0.1:8087/kvs/pet",
        "partitioned": "curl -fs -X PUT -d 'key=pet&value=cat&causal_payload=' 127.0.0.1:8083/kvs",
        "raft-keys": f"""{json_body} -d '{{"type": "PUT", "value": ["cat"]}}' """
                     "127.0.0.1:8082/keys/pets",
        "ring": "echo put 7 seven quorum | docker run --rm --interactive --network host quorate "
                "shell --profile ring 127.0.0.1:9003 | grep SUCCESS",
        "replicas": "curl -s -w '%{http_code}' 127.0.0.1:5000/nodes | grep 403",  # No token given.
    }.items():
        with docker() as guest:
            command = f"docker compose -f packaging/compose.dialects.yaml --profile {profile}"
            guest.sh(f"{command} up --detach --wait")
            eventually(guest, request)
            equal(published_hosts(guest), {"127.0.0.1"})
            guest.sh(f"{command} down")


if __name__ == "__main__":
    main()
