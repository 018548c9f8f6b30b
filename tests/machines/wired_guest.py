"""A guest on a bridge with the test, in a network that only the two have.

The test can then use the ports that the manual names, and reach addresses behind the guest.

While the guest computes, its clocks count instructions, a nanosecond each. So health checks, probes
and elections keep the time limits that ship, however slow the emulation is. Its date falls behind.
"""
import images
from guest import Guest
from harness import ROOT, at_stop
from helpers.hosts import Network, do

OUTSIDE = "10.77.0.254"  # The test's address, on the bridge of hosts.Network.
INSIDE = "10.77.0.1"


def packages_of(name):
    return do(ROOT / "scripts" / "install_deps.sh", name, "--list").split()


def boot_wired(packages, **options):
    """The guest runs until the test ends. From here on, this process has no way out either."""
    images.system(*packages)  # Fetches the packages while that is possible.
    Network([]).__enter__()
    do("ip", "-batch", "-", stdin=b"tuntap add wire mode tap\nlink set wire master switch up\n")
    guest = Guest(packages=packages, **options, qemu_options=[
        "-icount", "shift=0", "-netdev", "tap,id=wire,ifname=wire,script=no,downscript=no",
        "-device", "virtio-net-pci,netdev=wire,romfile="])
    at_stop(guest.power_off)
    guest.boot()
    guest.sh(f"ip address add {INSIDE}/24 dev eth1; ip link set eth1 up")
    return guest
