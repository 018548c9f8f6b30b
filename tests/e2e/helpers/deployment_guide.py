"""Follows docs/guide/deployment.md word for word on a hosts.Network, while clients write.

Every ```bash block runs in one shell on the workstation, which ends at the first command that
fails. What a comment quotes must be in the block's output. The test itself only watches, and cuts
the power of the host that the guide says is lost.
"""
import contextlib
import itertools
import re
import ssl
import subprocess
import threading

import yaml

from harness import ROOT, Error, Resp, contains, encode, equal, expect, note, run, wait_until
from helpers.deployment_recipes import Recipes
from helpers.hosts import do

HOSTS = ("db1", "db2", "db3", "db4", "db5")
GUIDE = ROOT / "docs" / "guide" / "deployment.md"
QUOTED = re.compile(r'  # "([^"]+)"$', re.M)
DIRECTORY = "/root/cluster"
BLOCK_LIMIT_S = 180
SETTLE_S = 60
# A block of only these shows a moment's view, so it is repeated until it holds.
VIEW = re.compile(r"(quorate (status|doctor)\b.*\n)+")


def sections(text=None):
    """[(heading, [block, ...]), ...] of the guide, or of `text`, an earlier release's guide."""
    result = []
    text = text or GUIDE.read_text()
    for heading, block in re.findall(r"^#+ ([^\n]*)|^```bash\n(.*?)^```", text, re.M | re.S):
        if heading:
            result.append((heading, []))
        else:
            result[-1][1].append(block)
    # The restore of the whole cluster tells its reader to repeat step 4.
    found = dict(result)
    if "run both blocks of [step 4]" in text:
        found["Restore the whole cluster"][1:1] = [
            QUOTED.sub("", block) for block in found["4. Start the nodes"]]
    return [section for section in result if section[1]]


class Shell:
    def __init__(self, root):
        self.root = root
        self.child = subprocess.Popen([str(word) for word in root.command("bash")], text=True,
                                      stdin=subprocess.PIPE)
        self.child.stdin.write(f"set -euo pipefail; cd {DIRECTORY}\n")

    def close(self):
        self.child.kill()
        self.child.wait()

    def _run(self, block, how):
        """(exit code, output)"""
        status, output = self.root.path / "run/status", self.root.path / "run/output"
        status.write_text("")
        self.root.write("/run/block", block)
        self.child.stdin.write(f"{how} </dev/null >/run/output 2>&1; echo $? >/run/status\n"
                               "set -e\n")
        self.child.stdin.flush()
        try:
            wait_until(lambda: status.read_text() or self.child.poll() is not None, BLOCK_LIMIT_S,
                       "the commands end")
        except AssertionError as why:
            raise AssertionError(f"{why}:\n{block}{output.read_text()[-3000:]}") from None
        return int(status.read_text() or self.child.returncode), output.read_text()

    def _check(self, block, how):
        code, output = self._run(block, how)
        equal(code, 0, f"{block}{output[-3000:]}\nexit code")
        for quoted in QUOTED.findall(block):
            contains(output, quoted, block)

    def _holds(self, block):
        try:
            self._check(block, "set +e; (set -e; source /run/block)")
        except AssertionError as why:
            raise ValueError(why) from why
        return True

    def follow(self, block):
        if VIEW.fullmatch(block):
            wait_until(lambda: self._holds(block), SETTLE_S, "the cluster is as the guide shows")
        else:
            self._check(block, "source /run/block")


class Load:
    """One client for each host, which writes new keys as the guide's application. A client whose
    node fails goes on to the next. Each reconnects often, so that handshakes are under load too."""

    WRITES_PER_CONNECTION = 20
    PAUSE_S = 0.02

    def __init__(self, network):
        self.network = network
        self.files = network.workstation.path / DIRECTORY.lstrip("/")
        self.acknowledged = []
        self.failures = 0
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self._write, args=(first,), daemon=True)
                        for first in range(3)]

    def connect(self, host, user="shop", keyspace=1):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.files / "trusted.crt")
        connection = Resp(7483, host=self.network.addresses[host])
        connection.file.close()
        connection.socket = context.wrap_socket(connection.socket, server_hostname=host)
        connection.file = connection.socket.makefile("rb")
        connection.ok("AUTH", user, (self.files / f"{user}.password").read_text().strip())
        connection.ok("SELECT", keyspace)
        return connection

    def _write(self, first):
        keys = (f"key:{first}:{number}" for number in itertools.count())
        for host in itertools.islice(itertools.cycle(HOSTS), first, None):
            with contextlib.suppress(OSError, EOFError, AssertionError):
                while True:
                    with self.connect(host) as connection:
                        for key in itertools.islice(keys, self.WRITES_PER_CONNECTION):
                            connection.ok("SET", key, key.upper())
                            self.acknowledged.append(key)
                            if self.stopping.wait(self.PAUSE_S):
                                return
            self.failures += 1
            if self.stopping.wait(self.PAUSE_S):
                return

    def start(self):
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            if thread.is_alive():
                thread.join()

    def wait_for_progress(self):
        wanted = len(self.acknowledged) + 10
        wait_until(lambda: len(self.acknowledged) >= wanted, SETTLE_S, "writes are acknowledged")

    def verify(self, keys, host, **login):
        expect(keys, "no write was acknowledged")
        lost = []
        with self.connect(host, **login) as connection:
            for first in range(0, len(keys), 500):
                batch = keys[first:first + 500]
                connection.send(b"".join(encode("GET", key) for key in batch))
                lost += [key for key in batch if connection.read() != key.upper().encode()]
        equal(lost, [], f"acknowledged writes that {host} does not have")


class Reader:
    """What happens around the guide's sections."""

    def __init__(self, network):
        self.network = network
        self.shell = Shell(network.workstation)
        self.load = Load(network)
        self.in_backup = []
        self.old_ca = None
        self.old_password = None
        self.before = {
            "6. Check the cluster": self.start_load,
            "Back up": self.note_backup,
            "Rotate a password": self.note_password,
            "Renew certificates or rotate the CA": self.note_ca,
            "Replace a host": network.hosts["db3"].power_off,
            "Restore the whole cluster": self.verify_all_writes,
        }
        self.after = {
            "4. Start the nodes": self.verify_closed,
            "6. Check the cluster": lambda: Recipes(network, DIRECTORY).check(self.shell),
            "Monitor": self.verify_scrape,
            "Rotate a password": self.verify_new_password,
            "Renew certificates or rotate the CA": self.verify_new_ca,
            "Restore a keyspace": self.verify_restored_keyspace,
            "Restore the whole cluster": self.verify_restored_cluster,
        }

    def curl(self, url, ca="trusted.crt"):
        return run(self.network.workstation.command(
            "curl", "--silent", "--max-time", "10", "--cacert", f"{DIRECTORY}/{ca}", "--output",
            "/dev/null", "--write-out", "%{http_code}", url))[:2]

    def verify_closed(self):
        for host in HOSTS[:3]:
            equal(self.curl(f"https://{host}:7481/v1/default/x"), (0, "401"), "without a login")
            expect(self.curl(f"http://{host}:7481/readyz")[1] != "200", "it serves without TLS")

    def start_load(self):
        with self.load.connect("db1") as connection:
            refusal = connection.command("SELECT", 0)
            if not isinstance(refusal, Error):
                refusal = connection.command("GET", "x")
            contains(str(refusal), "NOPERM", "the application in another keyspace")
            for words in (("SCRIPT", "FLUSH"), ("SUBSCRIBE", "billing:1")):
                contains(str(connection.command(*words)), "NOPERM", " ".join(words))
        self.load.start()
        self.load.wait_for_progress()

    def note_backup(self):
        self.in_backup = list(self.load.acknowledged)

    def verify_scrape(self):
        """Requests each target as the guide's configuration tells Prometheus to."""
        text = re.search(r"^```yaml\n(.*?)^```", GUIDE.read_text(), re.M | re.S)[1]
        job, = yaml.safe_load(text)["scrape_configs"]
        password = (self.load.files / job["basic_auth"]["password_file"]).read_text().strip()
        for target in job["static_configs"][0]["targets"]:
            contains(do(*self.network.workstation.command(
                "curl", "--silent", "--max-time", "30", "--cacert",
                f"{DIRECTORY}/{job['tls_config']['ca_file']}", "--user",
                f"{job['basic_auth']['username']}:{password}",
                f"{job['scheme']}://{target}/metrics")), "\nquorate_info{")

    def note_password(self):
        self.old_password = (self.load.files / "shop.password").read_text().strip()

    def verify_new_password(self):
        with self.load.connect("db1") as connection:
            contains(str(connection.command("AUTH", "shop", self.old_password)), "WRONGPASS")

    def note_ca(self):
        self.old_ca = (self.load.files / "trusted.crt").read_text()

    def verify_new_ca(self):
        (self.load.files / "old.crt").write_text(self.old_ca)
        for host in HOSTS[:3]:
            equal(self.curl(f"https://{host}:7481/livez"), (0, "200"), "with the new CA")
            equal(self.curl(f"https://{host}:7481/livez", "old.crt")[0], 60, "curl's exit code")

    def verify_restored_keyspace(self):
        password = (self.load.files / "admin.password").read_text().strip()
        keys = do(*self.network.workstation.command(
            "QUORATE_USER=admin", f"QUORATE_PASSWORD={password}", "quorate", "scan", "--url",
            "https://db4", "--tls-ca", f"{DIRECTORY}/trusted.crt", "--keyspace", "shop-monday",
            "-o", "plain")).split()
        equal(set(self.in_backup) - set(keys), set(), "keys that the restored keyspace lacks")

    def verify_all_writes(self):
        self.load.stop()
        for host in ("db1", "db2", "db4", "db5"):
            self.load.verify(self.load.acknowledged, host)
        note(f"{len(self.load.acknowledged)} acknowledged writes, {len(self.in_backup)} before the "
             f"backup, none lost; clients changed nodes {self.load.failures} times")

    def verify_loading(self):
        with self.load.connect("db4", "admin", 0) as connection:
            contains(str(connection.command("GET", "x")), "LOADING", "before the restore")

    def verify_restored_cluster(self):
        (self.load.files / "shop.password").write_text(self.old_password)  # That of the backup.
        self.load.verify(self.in_backup, "db4")

    def read(self):
        for heading, blocks in sections():
            self.before.pop(heading, lambda: None)()
            for block in blocks:
                if heading == "Restore the whole cluster" and block.startswith("quorate restore"):
                    self.verify_loading()
                self.shell.follow(block)
                if self.load.acknowledged and not self.load.stopping.is_set():
                    self.load.wait_for_progress()
            self.after.pop(heading, lambda: None)()
        equal([*self.before, *self.after], [], "sections that the guide no longer has")


def follow_guide(network, package):
    """`package` is the file that the workstation starts with."""
    network.workstation.write(f"{DIRECTORY}/{package.name}", package.read_bytes())
    reader = Reader(network)
    try:
        reader.read()
    except Exception:
        for name, host in network.hosts.items():
            note(f"{name}: {host.log()[-2500:]}")
        raise
    finally:
        reader.load.stop()
        reader.shell.close()
