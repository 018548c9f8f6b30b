"""Hosts with names on one bridge, each with its own root directory, processes and network.

A root directory is an overlay of a base directory. All of it is in mounts and a network that only
this process and its children see, so it ends with them. Needs root.
"""
import ctypes
import os
import pathlib
import shlex
import shutil

from harness import Process, Skip, equal, need, new_directory, run, wait_until

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
BOOTSTRAP_LIMIT_S = 1500
STORE = pathlib.Path("/run/hosts")
ENVIRONMENT = ["env", "-i", "HOME=/root", "LANG=C.UTF-8", "DEBIAN_FRONTEND=noninteractive",
               "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"]

SSH = f"""host=${{1#root@}}; shift
exec nsenter --target "$(cat /run/host-pids/$host)" --all --root --wd \\
    {shlex.join(ENVIRONMENT)} sh -c "cd /root; $*"
"""
SCP = """if [ "$1" = -r ]; then
    tar --create --directory "$(dirname "$2")" "$(basename "$2")" | ssh "${3%:}" tar --extract
    exit
fi
exec ssh "${2%%:*}" "cat > ${2#*:}" < "$1"
"""
SUDO = 'exec "$@"\n'


def do(*words, limit_s=60, **options):
    code, out, err = run(words, limit_s=limit_s, **options)
    equal(code, 0, f"{shlex.join(map(str, words))}: {out[-2000:]} {err[-2000:]}")
    return out


def debian_mirror():
    """Where this machine has its own packages from."""
    lines = do("apt-get", "indextargets", "--format", "$(CODENAME) $(COMPONENT) $(REPO_URI)",
               "Created-By: Packages").split("\n")
    found = [line.split()[2] for line in lines if line.startswith("bookworm main ")]
    if not found:
        raise Skip("this machine has no mirror of Debian 12")
    return found[0]


def minimal_debian(release, kept_in, *options):
    """The root of Debian's essential packages and apt. If the environment variable `kept_in` names
    a directory, the system stays there between runs."""
    if os.geteuid() != 0:
        raise Skip("needs root")
    root = pathlib.Path(os.environ.get(kept_in) or new_directory() / "root")
    if not root.exists():
        do(need("mmdebstrap"), "--quiet", "--variant=apt", *options, release, root,
           debian_mirror(), limit_s=BOOTSTRAP_LIMIT_S)
    return root


def replace_file(path, content, mode):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)  # It may be a link that leads out of its root.
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    path.chmod(mode)


def forbid_service_starts(root):
    """Packages that are installed below `root` from now on do not start their services."""
    replace_file(root / "usr" / "sbin" / "policy-rc.d", "#!/bin/sh\nexit 101\n", 0o755)


def chroot_command(root, *words, has_own_pids=False, host_name=None):
    """The command line that runs `words` below `root`. With `has_own_pids`, whatever it starts ends
    with it. With a `host_name` it has its own network, else this process's."""
    options = ["--pid", "--fork", "--kill-child"] if has_own_pids else []
    proc = "-t proc proc" if has_own_pids else "--rbind /proc"
    enter = f'mount --rbind /dev "$0/dev" && mount {proc} "$0/proc" && exec chroot "$0" "$@"'
    if host_name is not None:
        options += ["--net", "--uts"]
        enter = f"hostname {shlex.quote(host_name)} && {enter}"
    return ["unshare", "--mount", *options, "sh", "-c", enter, root, *ENVIRONMENT, *words]


def children_of(pid):
    return [int(word) for word in
            pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


class Root:
    """A writable copy of a base directory."""

    def __init__(self, name, base):
        place = STORE / name
        self.path = place / "root"
        for part in ("root", "upper", "work"):
            (place / part).mkdir(parents=True)
        do("mount", "-t", "overlay", "overlay", "-o",
           f"lowerdir={base},upperdir={place}/upper,workdir={place}/work", self.path)

    def write(self, name, content, mode=0o644):
        replace_file(self.path / name.lstrip("/"), content, mode)

    def add_script(self, name, text):
        self.write(f"/usr/local/bin/{name}", "#!/bin/sh\nset -eu\n" + text, 0o755)

    def command(self, *words):
        return chroot_command(self.path, *words)


class Host:
    """A host whose first process only reaps orphans."""

    def __init__(self, name, root):
        self.name = name
        self.root = root
        self.process = Process(self.boot_command(), new_directory(), name)
        self.pid = wait_until(self.first_process, 60, f"{name} has booted")

    def boot_command(self):
        return chroot_command(self.root.path, "bash", "-c", "while :; do sleep 3600; done",
                              has_own_pids=True, host_name=self.name)

    def first_process(self, program="bash"):
        if not self.process.is_running():
            raise AssertionError(f"{self.name} did not boot: {self.process.stderr()}")
        return next((pid for pid in children_of(self.process.pid)
                     if pathlib.Path(f"/proc/{pid}/comm").read_text() == program + "\n"), None)

    def command(self, *words):
        return ["nsenter", "--target", self.pid, "--all", "--root", "--wd", *ENVIRONMENT, *words]

    def log(self):
        return run(self.command("cat", "/var/log/quorate.log"))[1]

    def power_off(self):
        self.process.kill()


class Network:
    """Hosts, and a workstation that reaches them with ssh and scp.

    As after Debian's installer, a host's own name is a loopback address, except in containers.
    """

    def __init__(self, names, base="/", kind=Host, are_containers=False):
        self.are_containers = are_containers
        self.addresses = {name: f"10.77.0.{number}" for number, name in enumerate(names, 1)}
        self.base = base
        self.kind = kind
        self.hosts = {}
        self.workstation = None

    def __enter__(self):
        if os.geteuid() != 0 or ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
            raise Skip("needs root: it makes networks and mounts of its own")
        if shutil.which("ip") is None:
            raise Skip("iproute2 is not installed")
        do("mount", "--make-rprivate", "/")
        do("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
        do("ip", "-batch", "-", stdin=b"link set lo up\nlink add switch type bridge\n"
           b"address add 10.77.0.254/24 dev switch\nlink set switch up\n")
        self.workstation = self._new_root("workstation")
        for name, text in (("ssh", SSH), ("scp", SCP), ("sudo", SUDO)):
            self.workstation.add_script(name, text)
        try:
            for name in self.addresses:
                self._add_host(name)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *ignored):
        for host in self.hosts.values():
            host.power_off()

    def _new_root(self, name):
        root = Root(name, self.base)
        addresses = {"localhost": "127.0.0.1", **self.addresses}
        if not self.are_containers:
            addresses[name] = "127.0.1.1"
        root.write("/etc/hosts", "".join(f"{where} {who}\n" for who, where in addresses.items()))
        root.write("/etc/resolv.conf", "")
        return root

    def _add_host(self, name):
        host = self.hosts[name] = self.kind(name, self._new_root(name))
        link = f"to{len(self.hosts)}"
        do("ip", "-batch", "-", stdin=f"link add {link} type veth peer name eth0 netns {host.pid}\n"
           f"link set {link} master switch up\n".encode())
        do("nsenter", "--target", host.pid, "--net", "ip", "-batch", "-",
           stdin=f"link set lo up\nlink set eth0 up\n"
           f"address add {self.addresses[name]}/24 dev eth0\n".encode())
        self.workstation.write(f"/run/host-pids/{name}", str(host.pid))
