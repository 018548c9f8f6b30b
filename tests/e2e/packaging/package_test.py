#!/usr/bin/python3
# time limit: 2400 s
# long only: it builds the Debian packages, and boots systems that install them
# runs alone: it fetches the packages of those systems
"""The Debian packages: checked by lintian, and installed on minimal Debian systems that run systemd
and have no checkout.

QUORATE_PACKAGES names a directory with packages that are already built. QUORATE_BASE_SYSTEM names a
directory that keeps the minimal system between runs.
"""
import contextlib
import functools
import os
import pathlib
import signal

import e2e_path  # noqa: F401
from harness import ROOT, at_stop, case, contains, equal, expect, main, need, run, wait_until
from helpers.deployment_guide import HOSTS, follow_guide
from helpers.deployment_recipes import RECIPE_PACKAGES
from helpers.hosts import Host, Network, Root, do, forbid_service_starts, minimal_debian

BUILD_LIMIT_S = 1200
SETTLE_S = 60


@functools.cache
def packages():
    """{name: file}"""
    directory = os.environ.get("QUORATE_PACKAGES")
    if directory is None:
        need("dh")
        do(ROOT / "scripts" / "deb.sh", limit_s=BUILD_LIMIT_S)
    return {path.name.split("_")[0]: path
            for path in pathlib.Path(directory or ROOT / "build" / "deb").glob("*.deb")}


@functools.cache
def base_system():
    """Debian's essential packages, apt and systemd. What the tests will install is in apt's cache,
    because their network leads nowhere."""
    need("systemd-nspawn")
    base = minimal_debian("bookworm", "QUORATE_BASE_SYSTEM", "--include=systemd",
                          "--skip=cleanup/apt", "--aptopt=APT::Install-Recommends false")
    files = []
    for name in ("quorate", "libquorate0.1", "libquorate-dev"):
        files.append(f"/tmp/{name}.deb")
        (base / "tmp" / f"{name}.deb").write_bytes(packages()[name].read_bytes())
    do("chroot", base, "apt-get", "install", "--yes", "--download-only", *files, "curl",
       "redis-tools", "gcc", "libc6-dev", "pkgconf", *RECIPE_PACKAGES, limit_s=BUILD_LIMIT_S)
    do("chroot", base, "rm", *files)
    return base


def own_control_groups():
    """This process's groups in the hierarchies that systemd uses."""
    paths = dict(line.split(":", 2)[1:]
                 for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    for line in pathlib.Path("/proc/mounts").read_text().splitlines():
        _, place, kind, options = line.split()[:4]
        if kind == "cgroup2" or "name=systemd" in options:
            yield pathlib.Path(place + paths["" if kind == "cgroup2" else "name=systemd"])


class SystemdHost(Host):
    """A host that boots systemd, in control groups of its own below this process's."""

    def __init__(self, name, root: Root):
        self.groups = [parent / f"quorate-test-{os.getpid()}-{name}"
                       for parent in own_control_groups()]
        for group in self.groups:
            group.mkdir()
        super().__init__(name, root)
        at_stop(self.power_off)  # systemd outlives a killed systemd-nspawn.
        wait_until(lambda: run(self.command("systemctl", "is-active", "multi-user.target"))[0] == 0,
                   SETTLE_S, f"{name} has started its services")

    def boot_command(self):
        enter = "".join(f"echo $$ > {group}/cgroup.procs && " for group in self.groups)
        return ["sh", "-c", enter + 'exec "$@"', "sh", "systemd-nspawn", "--quiet", "--boot",
                "--keep-unit", "--register=no", "--private-network", "--resolv-conf=off",
                "--link-journal=no", "--machine", self.name, "--directory", self.root.path]

    def first_process(self, program="systemd"):
        return super().first_process(program)

    def log(self):
        return run(self.command("journalctl", "--unit", "quorate", "--output", "cat"))[1]

    def power_off(self):
        if self.process.is_running():
            os.kill(self.pid, signal.SIGKILL)
            self.process.wait()
        for top in self.groups:
            for group in sorted(top.glob("**"), reverse=True):
                with contextlib.suppress(FileNotFoundError):
                    group.rmdir()


def install(host, *names):
    files = [f"/tmp/{name}.deb" for name in names if name in packages()]
    for file in files:
        do(*host.command("sh", "-c", f"cat > {file}"),
           stdin=packages()[pathlib.Path(file).stem].read_bytes())
    do(*host.command("apt-get", "install", "--yes", "--reinstall", *files,
                     *(name for name in names if name not in packages())), limit_s=BUILD_LIMIT_S)


@case("lintian has no error or warning")
def lintian():
    equal(do(need("lintian"), "--fail-on", "error,warning", *packages().values(),
             limit_s=BUILD_LIMIT_S), "")


@case("the package starts nothing, serves as installed, and keeps data through upgrade and purge")
def life_cycle():
    with Network(["db1"], base_system(), SystemdHost) as network:
        host = network.hosts["db1"]

        def sh(line):
            return do(*host.command("sh", "-ec", line), limit_s=BUILD_LIMIT_S).strip()

        def main_pid():
            return sh("systemctl show --property MainPID --value quorate")

        def wait_for_greeting():
            wait_until(lambda: "hello" in run(host.command("quorate", "get", "greeting"))[1],
                       SETTLE_S, "the key is read")

        install(host, "quorate")
        equal(main_pid(), "0", "the service after installation")
        sh("cd /usr/share; ls man/man1/quorate.1.gz bash-completion/completions/quorate")
        sh("cd /usr/share/doc/quorate; ls guide/backup.md reference/openapi/native.json")
        sh("systemd-analyze verify --man=no quorate.service; systemctl start quorate")
        sh("quorate put greeting hello")
        sh("systemctl start quorate-backup.timer quorate-backup.service")
        contains(sh("quorate backup /var/lib/quorate-backups --verify"), "backup of 1 key,")
        pid = main_pid()
        status = sh(f"cat /proc/{pid}/status")
        for line in ("Seccomp:\t2", "NoNewPrivs:\t1", "CapBnd:\t0000000000000000"):
            contains(status, line)
        equal(sh(f"stat --format %U /proc/{pid}"), "quorate")

        contains(sh("cat /etc/quorate/quorate.conf"), "\nmemory = 50%\n")
        sh("sed -i /^memory/d /etc/quorate/quorate.conf")
        install(host, "quorate")
        expect("\nmemory" not in sh("cat /etc/quorate/quorate.conf"), "an upgrade set a budget")
        equal(main_pid(), pid, "the process after an upgrade")
        sh(f"kill -9 {pid}")
        wait_until(lambda: main_pid() not in (pid, "0"), SETTLE_S, "systemd restarts the node")
        wait_for_greeting()

        install(host, "libquorate0.1", "libquorate-dev", "gcc", "libc6-dev", "pkgconf")
        contains(sh("gcc /usr/share/doc/libquorate-dev/examples/first.c -o /tmp/first "
                    "$(pkg-config --cflags --libs libquorate); /tmp/first 127.0.0.1:7480"), "green")

        pid = main_pid()
        sh("apt-get purge --yes quorate")
        expect(run(host.command("test", "-d", f"/proc/{pid}"))[0] != 0, "it runs after a purge")
        install(host, "quorate")
        sh("systemctl start quorate")
        wait_for_greeting()


@case("the deployment guide works word for word from the package, and loses no acknowledged write")
def guide():
    with Network(HOSTS, base_system(), SystemdHost) as network:
        # The recipes start the proxies themselves.
        forbid_service_starts(network.workstation.path)
        install(network.workstation, *RECIPE_PACKAGES)
        follow_guide(network, packages()["quorate"])


if __name__ == "__main__":
    main()
