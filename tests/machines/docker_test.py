#!/usr/bin/python3
# time limit: 3600 s
"""The image under Debian's Docker: the classroom and Compose, by the lines of the container
guide. The browser runs outside the guest. The cases share one guest."""
import contextlib
import functools
import json
import re
import time

from image_archives import quorate_image
from container_guide import block_with, console, sees_every_node, uses_the_lab
from container_host import publish
from control_plane import installed
from guest import LIMIT_S
from harness import ROOT, case, contains, equal, http_get, main, note, wait_until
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


@functools.cache
def start():
    """Returns the guest, or why it did not start."""
    try:
        compose = installed("compose", "docker-compose")  # Debian 12 has only Compose 1.
        guest = boot_wired(packages_of("guest-docker"), memory_mib=3072,
                           disks=[quorate_image("quorate:latest")])
        guest.write("/usr/local/lib/docker/cli-plugins/docker-compose", compose, 0o755)
        guest.write("/root/packaging/compose.yaml", ROOT / "packaging" / "compose.yaml")
        guest.sh(f"systemctl start docker; docker load < /dev/vdb; {OPEN_LOOPBACK}",
                 limit_s=3 * LIMIT_S)
        note(guest.sh("docker info --format 'Docker {{.ServerVersion}} {{.SecurityOptions}}'; "
                      "docker compose version"))
        publish(zip(PORTS, PORTS), INSIDE)
        return guest
    except Exception as error:
        return error


@contextlib.contextmanager
def docker():
    """The guest, without containers."""
    if isinstance(guest := start(), Exception):
        raise guest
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
    equal(make, "make image")  # That image is loaded.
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


if __name__ == "__main__":
    main()
