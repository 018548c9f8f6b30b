"""A machine that QEMU emulates, with Debian's kernel, systemd and cgroup v2.

A guest reaches only the other guests of its switch. The test reaches it through ports that are
forwarded from 127.0.0.1. Its root is a copy-on-write layer that lasts until the test ends.
"""
import contextlib
import functools
import json
import pathlib
import secrets
import shlex
import shutil
import socket

import debs
import images
from harness import Process, equal, expect, free_base_port, need, new_directory, note, wait_until
from helpers.hosts import do

HERE = pathlib.Path(__file__).resolve().parent
# Emulation is ten or more times slower than the machine, which others may be using too.
LIMIT_S = 600
AGENT_PORT = 2000
OWN_ADDRESS = "10.0.2.15"  # Forwarded connections arrive here, from 10.0.2.2.
KERNEL_OPTIONS = ("console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests init_on_alloc=0 "
                  "no_timer_check nowatchdog tsc=reliable systemd.show_status=error "
                  "systemd.default_timeout_start_sec=600")
AGENT_UNIT = """[Service]
ExecStart=/usr/bin/perl /run/agent/agent.pl {port} {token}
Environment=HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive
WorkingDirectory=/root
OOMScoreAdjust=-1000
OOMPolicy=continue
TasksMax=infinity
IgnoreSIGPIPE=no
"""
# These only slow the boot down, or wake an idle guest.
MASKED_UNITS = """apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer
    e2scrub_reap.service fstrim.timer getty.target getty-static.service ldconfig.service
    systemd-logind.service systemd-update-utmp.service systemd-update-utmp-runlevel.service
    systemd-tmpfiles-clean.timer systemd-pstore.service systemd-random-seed.service
    systemd-binfmt.service systemd-modules-load.service systemd-remount-fs.service
    kmod-static-nodes.service modprobe@.service dev-hugepages.mount dev-mqueue.mount
    sys-kernel-debug.mount sys-kernel-tracing.mount sys-kernel-config.mount
    sys-fs-fuse-connections.mount""".split()


def started_once(start):
    """As functools.cache, but also repeats an exception, so that no case retries a failed boot."""
    @functools.cache
    def outcome():
        try:
            return start()
        except Exception as error:
            return error

    def shared():
        if isinstance(result := outcome(), Exception):
            raise result
        return result
    return shared


def copy_on_write(image, path):
    """The drive `path`, which begins as the raw `image` and leaves that unchanged."""
    do(need("qemu-img"), "create", "-q", "-f", "qcow2", "-F", "raw", "-b", image, path)
    return f"file={path},format=qcow2,cache=unsafe"


class Guest:
    """`with Guest() as guest` boots it, and cuts its power at the end.

    packages: Debian's packages that it has besides those of every guest.
    ports:    its TCP ports that the test can reach; `self.ports` maps them to those of 127.0.0.1.
    disks:    raw images, which become /dev/vdb and so on. The guest changes only a layer over them.
    switch:   a Switch that knows its name.
    root:     QEMU's options for a drive that takes the place of the root's layer.
    """

    def __init__(self, name="guest", memory_mib=1024, packages=(), ports=(), disks=(), switch=None,
                 root=None, cpus=1, kernel_options="", qemu_options=()):
        self.name = name
        self.system = images.system(*packages)
        self.directory = new_directory()
        self.process = None
        self.ports = {port: free_base_port(1) for port in (AGENT_PORT, *ports)}
        self._token = secrets.token_hex(16)
        self._console = self.directory / "console"
        self._make_initrd(switch)
        drives = [root or copy_on_write(self.system.disk, self.directory / "root"),
                  *(copy_on_write(pathlib.Path(disk).resolve(), self.directory / f"disk{number}")
                    for number, disk in enumerate(disks))]
        forwards = "".join(f",hostfwd=tcp:127.0.0.1:{outer}-{OWN_ADDRESS}:{inner}"
                           for inner, outer in self.ports.items())
        self._command = [
            need("qemu-system-x86_64"), "-accel", "tcg,tb-size=512", "-cpu", "Nehalem,+rdrand",
            "-m", memory_mib, "-smp", cpus, "-nodefaults", "-display", "none", "-no-reboot",
            "-serial", f"file:{self._console}",
            "-qmp", f"unix:{self.directory}/monitor,server=on,wait=off",
            "-kernel", self.system.kernel, "-initrd", self.directory / "initrd",
            "-append", f"{KERNEL_OPTIONS} {kernel_options}",
            "-netdev", f"user,id=test,restrict=on,ipv6=off{forwards}",
            "-device", "virtio-net-pci,netdev=test,romfile=",
            *(switch.qemu_options(name) if switch else []),
            *(word for drive in drives for word in ("-drive", f"{drive},if=virtio")), *qemu_options]

    def __enter__(self):
        self.boot()
        return self

    def __exit__(self, kind, *ignored):
        if kind is not None:
            self.note_logs()
        self.power_off()

    def _make_initrd(self, switch):
        tree = self.directory / "first"
        shutil.copytree(self.system.boot_files, tree)
        shutil.copy(HERE / "init.sh", tree / "init")
        (tree / "init").chmod(0o755)
        addresses = switch.addresses if switch else {}
        network = ["link set lo up", "link set eth0 up", f"address add {OWN_ADDRESS}/24 dev eth0"]
        if switch:
            network += ["link set eth1 up", f"address add {addresses[self.name]}/24 dev eth1"]
        # As after Debian's installer, a host's own name is a loopback address.
        hosts = {"localhost": "127.0.0.1", **addresses, self.name: "127.0.1.1"}
        units = "files/run/systemd/system"
        for name, text in {
            "network.sh": "".join(f"ip {line}\n" for line in network),
            "files/etc/hostname": self.name + "\n",
            "files/etc/hosts": "".join(f"{where} {who}\n" for who, where in hosts.items()),
            "files/run/agent/agent.pl": (HERE / "agent.pl").read_text(),
            f"{units}/agent.service": AGENT_UNIT.format(port=AGENT_PORT, token=self._token),
            f"{units}/multi-user.target.d/agent.conf": "[Unit]\nWants=agent.service\n",
        }.items():
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            (tree / name).write_text(text)
        for unit in MASKED_UNITS + ([] if switch else ["ssh.service"]):
            (tree / units / unit).symlink_to("/dev/null")
        need("cpio")
        do("sh", "-c", "chmod -R a+rX . && find . | cpio --quiet -o -H newc > ../initrd", cwd=tree)

    # --- Power --------------------------------------------------------------------------------

    def power_on(self):
        """Returns at once. QEMU ends with the thread that calls this."""
        self._console.write_text("")
        self.process = Process(self._command, self.directory, self.name)

    def wait_booted(self):
        """Commands can then be run. Other services may still be starting."""
        def has_booted():
            expect(self.process.is_running(), lambda: f"{self.name} did not boot: "
                   f"{self.process.stderr()}{self.console()[-3000:]}")
            return "the agent listens" in self.console()
        wait_until(has_booted, LIMIT_S, f"{self.name} has booted")

    def boot(self):
        self.power_on()
        self.wait_booted()

    def power_off(self):
        """The guest loses its memory. What its kernel has sent to a layer stays there."""
        if self.process is not None and self.process.is_running():
            self.process.kill()

    def reboot(self):
        """In good order: systemd stops the services and unmounts the disks."""
        self.sh("(sleep 1; systemctl start --no-block reboot.target) &")
        self.process.wait(LIMIT_S)
        self.boot()

    def monitor(self, command, **arguments):
        """The result of a command of QEMU's machine protocol."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(LIMIT_S)
            connection.connect(str(self.directory / "monitor"))
            replies = (reply for reply in map(json.loads, connection.makefile())
                       if "return" in reply or "error" in reply)
            for request in ({"execute": "qmp_capabilities"},
                            {"execute": command, "arguments": arguments}):
                connection.sendall(json.dumps(request).encode())
                reply = next(replies)
                expect("return" in reply, f"{command}: {reply}")
            return reply["return"]

    def freeze(self):
        """The guest's clocks stop too, so it cannot tell afterwards that time has passed."""
        self.monitor("stop")

    def thaw(self):
        self.monitor("cont")

    # --- Commands and files -------------------------------------------------------------------

    def _exchange(self, script, stdin, limit_s):
        text = script.encode()
        try:
            with socket.create_connection(("127.0.0.1", self.ports[AGENT_PORT]), limit_s) as agent:
                agent.sendall(f"{self._token} {len(text)}\n".encode() + text + stdin)
                agent.shutdown(socket.SHUT_WR)
                reply = agent.makefile("rb").read()
        except TimeoutError:
            raise AssertionError(f"{self.name}: not within {limit_s} s: {script}") from None
        if not reply:
            raise ConnectionError(f"{self.name} did not answer: {script}")
        head, _, rest = reply.partition(b"\n")
        code, size = map(int, head.split())
        return code, rest[:size], rest[size:]

    def run(self, script, stdin=b"", limit_s=LIMIT_S):
        """(exit code, stdout, stderr) of a script, which root runs with `bash -e -o pipefail`."""
        code, out, err = self._exchange(script, stdin, limit_s)
        return code, out.decode(errors="replace"), err.decode(errors="replace")

    def sh(self, script, stdin=b"", limit_s=LIMIT_S):
        """The output of a script that must succeed, without white space at its ends."""
        code, out, err = self.run(script, stdin, limit_s)
        equal(code, 0, f"{self.name}: {script}: {out[-2000:]} {err[-2000:]}")
        return out.strip()

    def write(self, path, content, mode=0o644):
        """`content` is text, bytes, or the Path of a file on this machine."""
        if isinstance(content, pathlib.Path):
            content = content.read_bytes()
        self.sh(f"install -D --mode {mode:o} /dev/null {shlex.quote(path)}; "
                f"cat > {shlex.quote(path)}",
                content.encode() if isinstance(content, str) else content)

    def read(self, path):
        code, out, err = self._exchange(f"cat {shlex.quote(path)}", b"", LIMIT_S)
        equal(code, 0, err.decode(errors="replace"))
        return out

    def install(self, package=None):
        """Installs Quorate's package, by default that of the program under test. As on any machine,
        this does not start the service."""
        self.write("/var/tmp/quorate.deb", package or debs.package())
        self.sh("dpkg --install /var/tmp/quorate.deb; rm /var/tmp/quorate.deb")

    def console(self):
        return self._console.read_text(errors="replace")

    def log(self, unit="quorate"):
        return self.sh(f"journalctl --unit {unit} --output cat")

    def note_logs(self):
        note(f"the console of {self.name}:\n{self.console()[-1500:]}")
        with contextlib.suppress(OSError, AssertionError):
            note(self.run("journalctl --lines 40 --output short-monotonic", limit_s=60)[1])
