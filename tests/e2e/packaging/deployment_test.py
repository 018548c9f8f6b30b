#!/usr/bin/python3
# takes: 60 s
"""The documented deployments, on hosts that are namespaces: the deployment guide, and the settings
of the compose file and of the Kubernetes manifest. No systemd, container engine or kubelet runs
here; package_test.py and tests/dialects/image_test.py have the first two.
"""
import pathlib
import re
import shutil

import yaml

import e2e_path  # noqa: F401
from harness import (QUORATE, ROOT, case, contains, expect, main, need, new_directory, run,
                     wait_until)
from helpers.container_host import Container
from helpers.deployment_guide import HOSTS, follow_guide
from helpers.doctor import expect_nothing_wrong
from helpers.hosts import Network, do
from helpers.pod import pod_environment

PACKAGING = ROOT / "packaging"
SETTLE_S = 60
EXPOSURE_MAX = 1.2

# The "package" is a tar file. This also does the work of its scripts and of StateDirectory=.
APT_GET = """tar --extract --no-overwrite-dir --keep-directory-symlink --directory / --file "$3"
useradd --system --user-group quorate
install -d -m 700 -o quorate -g quorate /var/lib/quorate
"""
SYSTEMCTL = """setting() { sed -n "s/^$1=//p" /etc/systemd/system/quorate.service; }
start() {
    set -- $(setting ExecStart)
    program=$1; shift
    start-stop-daemon --start --background --notify-await --output /var/log/quorate.log \\
        --make-pidfile --pidfile /run/quorate.pid --chuid "$(setting User)" \\
        --startas "$program" -- "$@"
}
stop() { start-stop-daemon --stop --retry 30 --remove-pidfile --pidfile /run/quorate.pid; }
case "$*" in
    "enable --now quorate") start ;;
    "stop quorate") stop ;;
    "restart quorate") stop; start ;;
    "reload quorate") MAINPID=$(cat /run/quorate.pid); eval "$(setting ExecReload)" ;;
    *) echo "systemctl $*: not known to this test" >&2; exit 1 ;;
esac
"""


def stand_in_package():
    directory = new_directory()
    tree = directory / "tree"
    do("cmake", "--install", pathlib.Path(QUORATE).parent, "--prefix", tree / "usr", "--component",
       "program", "--strip")
    for name, place in (("quorate.conf", "etc/quorate"), ("quorate.service", "etc/systemd/system")):
        (tree / place).mkdir(parents=True)
        shutil.copy(PACKAGING / name, tree / place)
    package = directory / "quorate_0_test.deb"
    do("tar", "--create", "--mode", "a+rX", "--file", package, "--directory", tree, "usr", "etc")
    return package


@case("the deployment guide works word for word, and loses no acknowledged write")
def guide():
    with Network(HOSTS) as network:
        network.workstation.add_script("apt-get", APT_GET)
        for host in network.hosts.values():
            host.root.add_script("apt-get", APT_GET)
            host.root.add_script("systemctl", SYSTEMCTL)
        follow_guide(network, stand_in_package())


@case(f"the unit's exposure is at most {EXPOSURE_MAX}")
def exposure():
    report = do(need("systemd-analyze"), "security", "--offline=true",
                PACKAGING / "quorate.service")
    level = float(re.search(r"exposure level for \S+ ([\d.]+)", report).group(1))
    expect(level <= EXPOSURE_MAX, report)


@case("the sample configuration is valid, and names only settings that exist")
def sample():
    path = PACKAGING / "quorate.conf"
    settings = do(QUORATE, "serve", "--config", path, "--print-config")
    for name in re.findall(r"^#([a-z-]+) = ", path.read_text(), re.M):
        expect(re.search(rf"^[#; ]*{name} =", settings, re.M), f"{name} is not in:\n{settings}")


# --- The settings of containers -------------------------------------------------------------------


def check_and_back_up(containers, variables=()):
    """As `exec` in the first container would."""
    def quorate(*words):
        for container in containers:
            expect(container.process.is_running(), container.process.stderr)
        code, out, err = run(containers[0].command(*words, variables=variables))
        if code != 0:
            raise ValueError(f"quorate {words[0]}: {out}{err}")
        return out

    wait_until(lambda: "3/3 nodes" in quorate("status"), SETTLE_S, "the cluster forms")
    doctor = containers[0].command("doctor", "-o", "json", variables=variables)
    wait_until(lambda: expect_nothing_wrong(run(doctor)[1]), SETTLE_S, "doctor finds nothing wrong")
    quorate("put", "greeting", "hello")
    contains(quorate("backup", "/var/lib/quorate/monday"), "is complete")
    contains(quorate("restore", "/var/lib/quorate/monday", "--verify-only"), "is a sound backup")


@case("nodes with the settings of compose.yaml pass doctor and can be backed up")
def compose():
    services = yaml.safe_load((PACKAGING / "compose.yaml").read_text())["services"]
    with Network(services, are_containers=True) as network:
        check_and_back_up([Container(network.hosts[name], service["environment"])
                           for name, service in services.items()])


def secrets_of_guide():
    """{secret: {key: content}}, made by the commands of the Kubernetes guide."""
    directory = new_directory()
    text = (ROOT / "docs" / "guide" / "kubernetes.md").read_text()
    commands = re.search(r"^## Install$.*?^```bash\n(.*?)^```", text, re.M | re.S).group(1)
    functions = f'quorate() {{ "{QUORATE}" "$@"; }}; kubectl() {{ echo kubectl "$@"; }}\n'
    output = do("bash", "-euc", functions + commands, cwd=directory)
    return {name: {key: (directory / path).read_text()
                   for key, path in re.findall(r"--from-file=(\S+)=(\S+)", rest)}
            for name, rest in re.findall(r"^kubectl create secret generic (\S+)(.*)", output, re.M)}


@case("nodes with the settings of kubernetes.yaml pass their probes and doctor")
def kubernetes():
    objects = {each["kind"]: each
               for each in yaml.safe_load_all((PACKAGING / "kubernetes.yaml").read_text())}
    spec = objects["StatefulSet"]["spec"]
    (container,) = spec["template"]["spec"]["containers"]
    places = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    pods = {f"quorate-{number}.{spec['serviceName']}.default.svc": f"quorate-{number}"
            for number in range(spec["replicas"])}
    secrets = secrets_of_guide()
    volumes = [each for each in spec["template"]["spec"]["volumes"] if "secret" in each]
    with Network(pods, are_containers=True) as network:
        containers = []
        for name, pod in pods.items():
            host = network.hosts[name]
            for volume in volumes:
                for key, content in secrets[volume["secret"]["secretName"]].items():
                    path = f"{places[volume['name']]}/{key}"
                    host.root.write(path, content, volume["secret"]["defaultMode"])
                    do(*host.command("chgrp", "7480", path))
            metadata = {"name": pod, "namespace": "default"}
            variables = pod_environment(container, metadata, lambda _: objects["ConfigMap"]["data"])
            containers.append(Container(host, variables))
        password = secrets["quorate-admin"]["password"].strip()
        check_and_back_up(containers, ["QUORATE_USER=admin", f"QUORATE_PASSWORD={password}"])
        (job,) = objects["CronJob"]["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"]
        variables = [f"{name}={value}" for name, value in pod_environment(job, metadata).items()]
        contains(do(*containers[1].command(*job["args"], variables=variables)), "is complete")
        for kind in ("startupProbe", "livenessProbe", "readinessProbe"):
            probe = container[kind]["httpGet"]
            for address in network.addresses.values():
                url = f"{probe['scheme']}://{address}:{ports[probe['port']]}{probe['path']}"
                # A kubelet neither checks the certificate nor logs in.
                wait_until(lambda url=url: run(["curl", "-fk", "--noproxy", "*", url])[0] == 0,
                           SETTLE_S, f"{url} succeeds")


if __name__ == "__main__":
    main()
