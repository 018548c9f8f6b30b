"""The hosts and the workstation of docs/guide/deployment.md, each a guest, with SSH and NTP.

The guide's blocks run as they are written. Only the environment differs from a user's: timeouts
suit emulation, and small limits make a short run flush tables, start log files and send snapshots.
"""
import base64
import concurrent.futures
import contextlib
import json
import re
import ssl
import time

import images
from helpers.deployment_guide import DIRECTORY, QUOTED, VIEW, sections
from guest import LIMIT_S, Guest
from harness import Resp, contains, equal, http_get, note, wait_until
from switch import Switch
from volatile_disk import VolatileDisk

HOSTS = ("db1", "db2", "db3")
SPARE_HOST = "db4"
HTTP_PORT, APPLICATION_PORT = 7481, 7483
MEMORY_MIB = 512  # The least that the guide asks for.
PACKAGES = ("chrony",)
SHOP, CARTS = 1, 2  # The numbers of the guide's keyspace, and of a leaderless one.
STALL_LIMIT_S = 10
POLL_S = 1  # Each question costs a guest a TLS handshake.

# OpenSSL's code for SSSE3 is slower in emulation than its plain code.
SERVICE_OVERRIDE = """[Service]
Environment=OPENSSL_ia32cap=~0x20000000000
Environment=QUORATE_HEARTBEAT_MS=500 QUORATE_ELECTION_MIN_MS=4000 QUORATE_ELECTION_MAX_MS=8000
Environment=QUORATE_REQUEST_TIMEOUT_MS=20000 QUORATE_DEAD_AFTER_MS=60000
Environment=QUORATE_WAL_SEGMENT_SIZE=512K QUORATE_LOG_KEEP_BYTES=64K QUORATE_TABLE_MEMORY=4M
"""
SSH_CONFIG = "StrictHostKeyChecking accept-new\nKexAlgorithms curve25519-sha256\nLogLevel ERROR\n"
NTP_SERVER = "local stratum 1\nallow 10.77.0.0/24\n"
NTP_CLIENT = "server workstation iburst minpoll 1 maxpoll 1\nmakestep 0.1 -1\n"
# The guide says to source cluster.sh in each new shell.
NEW_SHELL = f"""set -u; cd {DIRECTORY}; umask 077
quorate() {{ command quorate "$@" $([ $1 = cert -o $1 = configure ] || echo --timeout-ms 60000); }}
[ ! -e cluster.sh ] || source cluster.sh
"""


class NodeFailed(AssertionError):
    """A node has ended by itself, or refuses its data."""


def wait_slowly(predicate, what):
    return wait_until(lambda: predicate() or time.sleep(POLL_S), LIMIT_S, what)


class Deployment:
    """Follows the guide's steps 1 to 6 with `package`, and adds the leaderless keyspace `carts`.
    `guide` is the text of the guide that came with an earlier release's package."""

    def __init__(self, package, guide=None):
        self.switch = Switch([*HOSTS, SPARE_HOST, "workstation"])
        self.workstation = Guest("workstation", MEMORY_MIB, PACKAGES, switch=self.switch)
        self.hosts = {}
        self.disks = {}
        self.workstation.boot()
        self._set_up_ntp(self.workstation, NTP_SERVER)
        self.workstation.write("/root/.ssh/config", SSH_CONFIG)
        self._ssh_key = self.workstation.sh(
            "ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub")
        self.add_hosts(*HOSTS)
        self.give_package(package)
        with self.logs_on_failure():
            self.follow(*(heading for heading, _ in sections(guide) if heading[0].isdigit()),
                        guide=guide)
            self.sh(f"quorate keyspace create carts --engine leaderless --number {CARTS} --shards 1"
                    "\nquorate user set shop keyspace=carts")

    @staticmethod
    def _set_up_ntp(guest, settings):
        guest.write("/etc/chrony/chrony.conf", settings)
        guest.sh("systemctl restart chrony; systemctl start ssh")

    def add_hosts(self, *names):
        for name in names:
            self.disks[name] = VolatileDisk(images.system(*PACKAGES).disk)
            self.hosts[name] = Guest(name, MEMORY_MIB, PACKAGES, (HTTP_PORT, APPLICATION_PORT),
                                     switch=self.switch, root=self.disks[name].drive)
            self.hosts[name].power_on()

        def prepare(name):
            host = self.hosts[name]
            host.wait_booted()
            self._set_up_ntp(host, NTP_CLIENT)
            host.write("/root/.ssh/authorized_keys", self._ssh_key + "\n")
            host.write("/etc/systemd/system/quorate.service.d/emulation.conf", SERVICE_OVERRIDE)
            host.sh("sync")
        with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
            list(pool.map(prepare, names))

    @contextlib.contextmanager
    def logs_on_failure(self):
        try:
            yield self
        except Exception:
            for name, host in self.hosts.items():
                with contextlib.suppress(OSError, AssertionError):
                    note(f"{name}:\n" + host.sh("journalctl -u quorate -o cat -n 20", limit_s=60))
            raise

    # --- The workstation ----------------------------------------------------------------------

    def give_package(self, package):
        self.workstation.sh(f"rm -f {DIRECTORY}/*.deb")
        self.workstation.write(f"{DIRECTORY}/{package.name}", package)

    def run(self, script):
        """(exit code, output and errors). In braces, ssh cannot take the script for its input."""
        return self.workstation.run(f"{NEW_SHELL}{{\n{script}\n}} </dev/null 2>&1")[:2]

    def sh(self, script):
        """The output of a script that must succeed, and print what its comments quote."""
        code, output = self.run(script)
        equal(code, 0, f"{script}{output[-3000:]}\nexit code")
        for quoted in QUOTED.findall(script):
            contains(output, quoted, script)
        return output

    def _holds(self, view):
        """`doctor` may find that an emulated disk is slow, and nothing else."""
        code, output = self.run(view)
        wrong = set(re.findall(r"^wrong +\S+ +(\S+)", output, re.M))
        if code != 0 and wrong != {"disk"} or any(
                quoted not in output for quoted in QUOTED.findall(view)):
            raise ValueError(output)
        return True

    def follow(self, *headings, guide=None):
        """Runs the blocks of these sections, and gives the clients their credentials."""
        for heading in headings:
            for block in dict(sections(guide))[heading]:
                if VIEW.fullmatch(block):
                    wait_slowly(lambda b=block: self._holds(b), "the cluster is as the guide shows")
                else:
                    self.sh(block)
                if "trusted.crt" in block or ".password" in block:
                    self._fetch_credentials()

    def _fetch_credentials(self):
        self._tls = ssl.create_default_context(
            cadata=self.workstation.sh(f"cat {DIRECTORY}/trusted.crt"))
        lines = self.workstation.sh(f"cd {DIRECTORY}; grep -H . *.password").splitlines()
        self._passwords = dict(line.split(".password:") for line in lines)

    # --- Clients ------------------------------------------------------------------------------

    def connect(self, name, keyspace, level=None, limit_s=LIMIT_S / 5):
        """A connection of the guide's application, with TLS and its password."""
        connection = Resp(self.hosts[name].ports[APPLICATION_PORT], limit_s)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(connection.close)
            connection.file.close()
            connection.socket = self._tls.wrap_socket(connection.socket, server_hostname=name)
            connection.file = connection.socket.makefile("rb")
            connection.ok("AUTH", "shop", self._passwords["shop"])
            connection.ok("SELECT", keyspace)
            if level is not None:
                connection.ok("CLIENT", "LEVEL", level)
            on_failure.pop_all()
        return connection

    def get(self, name, path, user=None):
        """(status, body)"""
        login = user and base64.b64encode(f"{user}:{self._passwords[user]}".encode()).decode()
        status, _, body = http_get(self.hosts[name].ports[HTTP_PORT], path, tls=self._tls,
                                   headers=login and {"Authorization": f"Basic {login}"},
                                   limit_s=LIMIT_S / 5)
        return status, body.decode()

    def status(self):
        return json.loads(self.get(next(iter(self.hosts)), "/status", "admin")[1])

    def leader(self):
        """The name of the host that leads the keyspace `shop`."""
        def find():
            status = self.status()
            leader, = (shard["leader"] for shard in status["shards"] if shard["keyspace"] == "shop")
            return next((node["addresses"]["peer"].split(":")[0] for node in status["nodes"]
                         if node["number"] == leader), None)
        return wait_slowly(find, "shop has a leader")

    # --- Faults -------------------------------------------------------------------------------

    def cut_power(self, names, tears):
        """Cuts these hosts' power during a flush of each disk. Returns the sectors lost."""
        for name in names:
            self.disks[name].stall_at_next_flush()
        end = time.monotonic() + STALL_LIMIT_S
        for name in names:
            self.disks[name].is_stalled.wait(max(0, end - time.monotonic()))
        for name in names:
            self.hosts[name].power_off()
        return sum(self.disks[name].lose_power(tears) for name in names)

    def restore_power(self, names):
        """Boots these hosts, and leaves it to systemd to start their nodes."""
        for name in names:
            self.hosts[name].power_on()
        for name in names:
            self.hosts[name].wait_booted()

    def expect_no_failure(self, name):
        """Looks for a failure in the node's journal. systemd hides an exit by a restart, and a
        node with damaged data keeps running."""
        log = self.hosts[name].sh("journalctl --boot --unit quorate --output cat")
        if re.search("Main process exited|Failed with result|event=damaged", log):
            raise NodeFailed(f"{name}: {log[-2000:]}")

    def wait_ready(self):
        def is_ready(name):
            with contextlib.suppress(OSError):
                if self.get(name, "/readyz")[0] == 200:
                    return True
            for other in self.hosts:
                self.expect_no_failure(other)
            time.sleep(4 * POLL_S)
        for name in self.hosts:
            wait_slowly(lambda n=name: is_ready(n), f"{name} is ready")
