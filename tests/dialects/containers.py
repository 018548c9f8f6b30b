"""Builds the image and runs containers with podman, for its test and its benchmark.

Needs neither a registry nor a daemon: the base image is made of the packages of this machine's own
mirror. The process moves to namespaces of its own before it begins, with a tmpfs for images and
volumes and, once the image is built, a network that leads nowhere. All of that is gone when the
process is, however it ends. Needs tests/e2e on the path.

QUORATE_IMAGE_ARCHIVE names a file that keeps the image between runs: it is loaded if it exists, and
written after the build otherwise. Run as a program, this file only writes that archive.
"""
import atexit
import contextlib
import ctypes
import importlib.util
import os
import pathlib
import shutil
import sys
import tempfile
import time

from harness import ROOT, Skip, equal, expect, note, resp, run, wait_until
from helpers.hosts import debian_mirror, do

TOOLS = ("unshare", "mmdebstrap", "podman", "runc", "iptables", "ip", "ccache")
STORE = pathlib.Path("/var/lib/containers")  # A tmpfs here, as is what they have in /run.
IMAGE = "localhost/quorate"
BASE = "localhost/debian:trixie-slim"
BUILD_LIMIT_S = 1500
CLONE_NEWNET = 0x40000000
PORT = 7480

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


def build(name, *words):
    """With this machine's caches of object files and npm packages."""
    do(ROOT / "scripts" / "console.sh", "install", limit_s=BUILD_LIMIT_S)
    for cache, inside in ((do("ccache", "--get-config", "cache_dir"), "/root/.cache/ccache"),
                          (do("npm", "config", "get", "cache"), "/root/.npm")):
        pathlib.Path(cache.strip()).mkdir(parents=True, exist_ok=True)
        words += ("--volume", f"{cache.strip()}:{inside}")
    do("env", "BUILDER=podman", ROOT / "scripts" / "image.sh", name, *words, "--build-arg",
       f"BASE={BASE}", "--build-arg", "PACKAGES_DATE=fixed", limit_s=BUILD_LIMIT_S)


def build_image():
    """From the Dockerfile in the repository's root. Like Debian's own after some weeks, the base
    image has the sources of security updates, but not the updates."""
    began = time.monotonic()
    sources = STORE / "sources.list"
    sources.write_text(do(ROOT / "scripts" / "debian_sources.sh", "trixie"))
    do("mmdebstrap", "--quiet", "--variant=apt",
       f"--customize-hook=upload {sources} /etc/apt/sources.list", "trixie", STORE / "base.tar",
       debian_mirror(), limit_s=BUILD_LIMIT_S)
    podman("import", "--quiet", STORE / "base.tar", BASE)
    (STORE / "base.tar").unlink()
    note(f"base image: {time.monotonic() - began:.0f} s")
    began = time.monotonic()
    build(IMAGE)
    note(f"image: {time.monotonic() - began:.0f} s")


def provide_image():
    """True if it was built now, and its layers are cached."""
    need_tools()
    prepare_store()
    archive = os.environ.get("QUORATE_IMAGE_ARCHIVE")
    is_new = not (archive and os.path.exists(archive))
    if is_new:
        build_image()
    else:
        podman("load", "--quiet", "--input", archive, limit_s=BUILD_LIMIT_S)
    if is_new and archive:
        podman("save", "--quiet", "--multi-image-archive", "--output", archive, IMAGE, BASE,
               limit_s=BUILD_LIMIT_S)
    return is_new


def wait_serving():
    wait_until(lambda: resp(PORT, "SET", "ready", "yes") == "OK", 120, "the node serves")


@contextlib.contextmanager
def single_node(name, *words, options=()):
    """One node at PORT of loopback. Its data are on disk: a tmpfs would count as its memory."""
    (ROOT / "build").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="volume-", dir=ROOT / "build") as volume:
        os.chown(volume, 7480, 7480)
        try:
            podman("run", "--detach", "--name", name, *words,
                   "--volume", f"{volume}:/var/lib/quorate",
                   "--publish", f"127.0.0.1:{PORT}:7480", IMAGE,
                   "--listen", "0.0.0.0:7480", "--insecure", *options,
                   "--listener", f"name=client,advertise=127.0.0.1:{PORT}")
            wait_serving()
            yield
        except Exception:
            note(f"{name}: {run(['podman', 'logs', '--tail', '15', name])[2]}")
            raise
        finally:
            remove_all()


def peak_resident_mib(name):
    status = pathlib.Path(f"/proc/{inspect(name, '{{.State.Pid}}')}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) >> 10


if __name__ == "__main__":
    enter_namespaces()
    provide_image()
