"""What guests boot from: Debian roots with their kernel, and further disks. All is made once, and
kept in build/machines or $QUORATE_GUEST_CACHE. Delete that folder to get Debian's updates."""
import contextlib
import dataclasses
import fcntl
import functools
import hashlib
import os
import pathlib
import platform
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from harness import ROOT, Skip, need, new_directory  # noqa: E402
from helpers.hosts import BOOTSTRAP_LIMIT_S, do  # noqa: E402

CACHE = pathlib.Path(os.environ.get("QUORATE_GUEST_CACHE", ROOT / "build" / "machines")).resolve()
ROOT_SIZE = "8G"
BOOT_MODULES = "virtio_pci virtio_blk virtio_net"
# The kernel is only unpacked: installing it would build an initramfs that takes long to boot.
ADD_KERNEL = r"""set -e
kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ {print $2; exit}')
cd /tmp
apt-get --quiet download "$kernel"
dpkg --fsys-tarfile "$kernel"_*.deb | tar --extract --keep-directory-symlink --directory /
rm "$kernel"_*.deb
depmod "${kernel#linux-image-}"
"""


def cached(kind, key, make):
    """The folder that `make(folder)` has filled for this key, now or in an earlier run."""
    folder = CACHE / f"{kind}-{hashlib.sha256(repr(key).encode()).hexdigest()[:16]}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            unfinished = pathlib.Path(f"{folder}.unfinished")
            shutil.rmtree(unfinished, ignore_errors=True)
            unfinished.mkdir()
            make(unfinished)
            unfinished.rename(folder)
    return folder


def make_disk(path, size, content=None):
    """A sparse ext4 image with the files of the folder `content`, and their owners."""
    do(need("mke2fs"), "-q", "-t", "ext4", "-E", "lazy_itable_init=0,lazy_journal_init=0",
       *(["-d", content] if content else []), path, size, limit_s=BOOTSTRAP_LIMIT_S)
    return path


@dataclasses.dataclass(frozen=True)
class System:
    disk: pathlib.Path
    kernel: pathlib.Path
    boot_files: pathlib.Path  # busybox, and the modules that it loads in the order of their names.


def _copy_boot_files(tree, folder):
    kernel, = (tree / "boot").glob("vmlinuz-*")
    shutil.copy(kernel, folder / "vmlinuz")
    (folder / "boot").mkdir()
    shutil.copy(tree / "usr" / "bin" / "busybox", folder / "boot")
    lines = do("chroot", tree, "modprobe", "--show-depends", "--all", "--set-version",
               kernel.name.removeprefix("vmlinuz-"), *BOOT_MODULES.split()).splitlines()
    modules = dict.fromkeys(line.split()[1] for line in lines if line.startswith("insmod "))
    for number, module in enumerate(modules):
        source = tree / module.lstrip("/")
        shutil.copy(source, folder / "boot" / f"{number:02}-{source.name}")


@functools.cache
def system(*more_packages):
    """This machine's release of Debian, with systemd and the libraries that Quorate needs."""
    if os.geteuid() != 0 or platform.machine() != "x86_64":
        raise Skip("guests need root on an amd64 machine")
    release = platform.freedesktop_os_release()["VERSION_CODENAME"]
    listed = do(ROOT / "scripts" / "install_deps.sh", "guest", "--list", limit_s=BOOTSTRAP_LIMIT_S)
    packages = sorted({*listed.split(), *more_packages})

    def make(folder):
        tree = new_directory() / "root"
        do(need("mmdebstrap"), "--variant=apt", f"--include={','.join(packages)}",
           "--dpkgopt=path-exclude=/usr/share/locale/*",
           '--customize-hook=chroot "$1" sh -c "$ADD_KERNEL"', release, tree, "-",
           stdin=do(ROOT / "scripts" / "debian_sources.sh", release).encode(),
           env={"ADD_KERNEL": ADD_KERNEL}, limit_s=BOOTSTRAP_LIMIT_S)
        # The guests have no mirror and no name server.
        for name in ("apt/sources.list", "resolv.conf"):
            with contextlib.suppress(FileNotFoundError):
                (tree / "etc" / name).unlink()
            (tree / "etc" / name).touch()
        _copy_boot_files(tree, folder)
        make_disk(folder / "root.img", ROOT_SIZE, tree)
        shutil.rmtree(tree)

    folder = cached("system", (release, packages, ADD_KERNEL, BOOT_MODULES, ROOT_SIZE), make)
    return System(folder / "root.img", folder / "vmlinuz", folder / "boot")
