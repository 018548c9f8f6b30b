"""A root directory that has the unpacked binary archive and no other program or library."""
import contextlib
import functools
import os
import pathlib
import re
import urllib.request

from harness import (ROOT, STEADY_LEADERS, Ports, Process, Serve, Skip, contains, equal, expect,
                     free_base_port, new_directory, run, wait_until)
from helpers import tls_harness
from helpers.s3_servers import MockS3

LIMIT_S = 300
HOME = "opt/a b:c;$LIB"  # Characters that a dynamic loader treats specially.
CA = "/data/certs/ca.crt"
UNSHARE = ["unshare", "--user", "--map-root-user", "--mount"]


def must(*command, **options):
    code, out, err = run(command, limit_s=LIMIT_S, **options)
    equal(code, 0, f"{command}: {out} {err}")
    return out


@functools.cache
def built_archive(arch):
    """What `make dist` builds, or the file that a variable like QUORATE_ARM64_ARCHIVE names."""
    given = os.environ.get(f"QUORATE_{arch.upper()}_ARCHIVE")
    if given:
        return pathlib.Path(given).resolve()
    code, out, err = run([ROOT / "scripts/dist.sh", arch], limit_s=1500)
    equal(code, 0, out[-4000:] + err[-4000:])
    return ROOT / out.splitlines()[-1]


@functools.cache
def with_rocksdb_9():
    home = new_directory()
    must("tar", "-xf", built_archive("amd64"), "--strip-components=1", "-C", home)
    expect(list(home.glob("lib/quorate/librocksdb.so.9*")), "the archive has another RocksDB")
    return home / "bin/quorate"


class EmptyRoot:
    def __init__(self, archive, prepare="true"):
        """`prepare` is a shell command that runs in the namespaces of each process."""
        code, _, err = run([*UNSHARE, "sh", "-ec", prepare])
        if code != 0:
            raise Skip(f"cannot set up a user namespace: {err.strip()}")
        self.prepare = prepare
        self.path = new_directory()
        self.home = self.path / HOME
        for name in (HOME, "proc", "tmp", "bin"):
            (self.path / name).mkdir(parents=True)
        contains(must("sha256sum", "--check", "SHA256SUMS", cwd=archive.parent), archive.name)
        must("tar", "-xf", archive, "--strip-components=1", "-C", self.home)
        (self.path / "bin/quorate").symlink_to(f"../{HOME}/bin/quorate")
        self.write("dev/null", "")
        self.write("etc/hosts", "127.0.0.1 localhost\n")
        self.write("etc/nsswitch.conf", "hosts: myhostname\n")  # A module that is not bundled.

    def write(self, name, text):
        path = self.path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o600)
        return path

    def command(self, *words):
        enter = (f'{self.prepare}; mount --rbind /proc "$0/proc"; '
                 'mount --bind /dev/null "$0/dev/null"; unset SSL_CERT_FILE SSL_CERT_DIR TMPDIR; '
                 'PATH=$PATH:/bin exec unshare --root "$0" quorate "$@"')
        return [*UNSHARE, "sh", "-ec", enter, self.path, *words]

    def quorate(self, *words, **options):
        return must(*self.command(*words), **options)

    @contextlib.contextmanager
    def cluster(self, env=None):
        ports = Ports(free_base_port(3), 3)
        dev = Process(self.command("dev", "--tls", "--dir", "/data", "--base-port", ports.base,
                                   "--", *STEADY_LEADERS), new_directory(), env=env)
        try:
            wait_until(lambda: "ready" in dev.stdout() or not dev.is_running(), LIMIT_S, "ready")
            expect(dev.is_running(), dev.stderr)
            yield ports
            equal(dev.stop(limit_s=LIMIT_S), 0)
        finally:
            dev.kill()


def check_licences(root):
    licences = root.home / "licenses"
    sources = dict(re.findall(r"^([a-z]\S+) +(\S+)=\d", (licences / "README").read_text(), re.M))
    equal({"glibc", "rocksdb", "curl", "libsodium", "lua-cjson"} - set(sources.values()), set())
    for package in sources:
        contains((licences / package).read_text(), "copyright")
    expect((licences / "common-licenses/LGPL-2.1").exists())


def check_client_library(root):
    """The archive's examples are built by this system's compiler, against its libc and OpenSSL."""
    work = new_directory()
    (work / "archive").symlink_to(root.home)  # No search path can hold the characters of HOME.
    flags = must("pkg-config", "--cflags", "--libs", "libquorate",
                 env={"PKG_CONFIG_PATH": str(work / "archive/lib/pkgconfig")}).split()
    examples = root.home / "doc/examples/c"
    for source in examples.glob("*.c"):
        must("cc", source, *flags, f"-Wl,-rpath,{work}/archive/lib", "-o", work / source.stem)
    must("cc", examples / "first.c", "-I", root.home / "include", root.home / "lib/libquorate.a",
         "-o", work / "static")
    contains(must("ldd", work / "first"), f"{work}/archive/lib/libquorate.so")
    with Serve() as server:
        server.start_all()
        for name in ("first", "static"):
            contains(must(work / name, f"127.0.0.1:{server.resp(1)}"), "color: green")


def check_commands(root, ports):
    redis = ["--url", f"rediss://localhost:{ports.resp(1)}", "--tls-ca", CA]
    script = b"""EVAL "redis.call('SET', KEYS[1], cjson.encode({bit.bor(40, 2)}))" 1 answer\n"""
    root.quorate("shell", *redis, stdin=script)
    contains(root.quorate("get", "answer", *redis), "[42]")
    pid = int((root.path / "data/nodes/1/pid").read_text())
    equal(must("cat", f"/proc/{pid}/comm"), "quorate\n")


def check_backup(root, ports):
    """The cluster and S3 are both verified by the system's CAs, at Fedora's path."""
    authority = tls_harness.Authority()
    url = ["--url", f"https://localhost:{ports.http(1)}"]
    contains("".join(run(root.command("status", *url), LIMIT_S)[1:]), "certificate")
    root.write("etc/pki/tls/certs/ca-bundle.crt",
               authority.ca.read_text() + (root.path / CA[1:]).read_text())
    root.write("key", bytes(range(32)).hex())
    with MockS3(authority.pair("node")) as s3:
        store = [s3.url("b"), "--s3-endpoint", s3.endpoint, "--encryption-key-file", "/key", *url]
        root.quorate("backup", *store, env=s3.env)
        root.quorate("restore", *store, "--keyspace", "default", "--as", "copy", env=s3.env)
    contains(root.quorate("get", "answer", "--keyspace", "copy",
                          "--url", f"rediss://localhost:{ports.resp(2)}"), "[42]")


def check_console(root, ports):
    request = urllib.request.Request(f"https://127.0.0.1:{ports.http(1)}/",
                                     headers={"Accept": "text/html"})
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}),
        urllib.request.HTTPSHandler(context=tls_harness.context(root.path / CA[1:])))
    with opener.open(request, timeout=LIMIT_S) as page:
        contains(page.read(), "<script")


def check_cluster(root, env=None):
    with root.cluster(env) as ports:
        check_commands(root, ports)
        check_backup(root, ports)
        check_console(root, ports)
