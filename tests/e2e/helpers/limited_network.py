"""A routed network of namespaces whose links have a rate and a delay, and can be cut. Needs root.

The calling process moves into a new namespace, which is the router. Only traffic between hosts is
limited: what the caller sends to a host is not. Run as a program, this file is the delay line.
"""
import collections
import ctypes
import fcntl
import os
import pathlib
import random
import re
import select
import signal
import socket
import struct
import sys
import time

import e2e_path  # noqa: F401
from harness import Process, Skip, need, new_directory, wait_until
from helpers.hosts import CLONE_NEWNET, do

MTU = 9000
HOSTS = "10.78.0.0/16"
ROUTER = "10.79.0.1"
UNLIMITED = 5_000_000_000
QUEUE_S = 0.05
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000


def batch(program, *lines, prefix=()):
    do(*prefix, program, "-batch", "-", stdin="".join(line + "\n" for line in lines).encode())


class LimitedNetwork:
    """Hosts are numbered from 1. Each has one link, whose rate limits what the host receives."""

    def __init__(self, round_trip_ms=0):
        need("tc")
        if os.geteuid() != 0 or ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
            raise Skip("needs root: it makes network namespaces")
        for name, value in (("ip_forward", 1), ("conf/all/rp_filter", 0),
                            ("conf/default/rp_filter", 0)):
            pathlib.Path("/proc/sys/net/ipv4", name).write_text(str(value))
        batch("ip", "link set lo up", f"address add {ROUTER}/32 dev lo")
        self.directory = new_directory()
        self.rate = UNLIMITED
        self.holders = {}
        self.delay_line = None
        if round_trip_ms:
            self.delay_line = self._start("delay", sys.executable, __file__, round_trip_ms / 2000,
                                          self.directory / "loss")
            batch("ip", f"link set dev delay mtu {MTU} txqueuelen 10000 up",
                  "route add default dev delay table 100")

    def _start(self, name, *command):
        process = Process(command, self.directory, name)
        wait_until(lambda: "ready" in process.stdout(), 30, f"{name} has started")
        return process

    def close(self):
        for process in filter(None, (self.delay_line, *self.holders.values())):
            process.kill()

    @staticmethod
    def address(host):
        return f"10.78.0.{host}"

    def enter(self, host):
        """The start of a command line that runs on the host, which is created on first use."""
        if host not in self.holders:
            self._add(host)
        return ["nsenter", "--target", self.holders[host].pid, "--net"]

    def _add(self, host):
        link = f"host{host}"
        holder = self.holders[host] = self._start(link, "unshare", "--net", "sh", "-c",
                                                  "echo ready; exec sleep infinity")
        batch("ip", f"link add name {link} mtu {MTU} type veth peer name eth0 netns {holder.pid}",
              f"link set {link} up", f"route add {self.address(host)} dev {link} src {ROUTER}",
              f"rule add priority 20 iif {link} lookup 100")
        batch("ip", "link set lo up", f"link set eth0 mtu {MTU} up",
              f"address add {self.address(host)}/32 dev eth0",
              f"route add default via {ROUTER} dev eth0 onlink", prefix=self.enter(host))
        batch("tc", f"qdisc add dev {link} root handle 1: htb", *self._shaping(host),
              f"filter add dev {link} parent 1: protocol ip u32 match ip src {HOSTS} flowid 1:1")

    def _shaping(self, host):
        burst = max(self.rate // 200, 2 * MTU)
        queue = max(int(self.rate * QUEUE_S), 256 << 10)
        return (f"class replace dev host{host} parent 1: classid 1:1 htb rate {self.rate}bps "
                f"burst {burst} cburst {burst} quantum 65536",
                f"qdisc replace dev host{host} parent 1:1 handle 2: bfifo limit {queue}")

    def set_rate(self, bytes_per_second):
        self.rate = int(bytes_per_second)
        for host in self.holders:
            batch("tc", *self._shaping(host))

    def received(self, host):
        """The bytes that other hosts have sent to it so far, packet headers included."""
        statistics = do("tc", "-s", "class", "show", "dev", f"host{host}")
        return int(re.search(r"Sent (\d+) bytes", statistics)[1])

    def set_loss(self, host, share):
        """That share of the host's packets to other hosts vanishes. It needs a round trip."""
        (self.directory / "loss").write_text(f"{self.address(host)} {share}")
        self.delay_line.send_signal(signal.SIGUSR1)

    def set_cut(self, host, is_cut):
        """While a host is cut off, packets between it and other hosts vanish."""
        verb, own = "add" if is_cut else "del", self.address(host)
        batch("ip", f"rule {verb} priority 10 from {own} to {HOSTS} blackhole",
              f"rule {verb} priority 10 from {HOSTS} to {own} blackhole")


def delay_packets(seconds, loss_file):
    """Hands the packets that are routed to the device `delay` back later. Not every kernel has
    netem, and a TCP relay would hide the round trip from congestion control."""
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"delay", IFF_TUN | IFF_NO_PI))
    losses = {}

    def load_loss(*ignored):
        address, share = loss_file.read_text().split()
        losses[socket.inet_aton(address)] = float(share)

    def is_lost(packet):
        source, target = packet[12:16], packet[16:20]
        return (source in losses and target != socket.inet_aton(ROUTER) and
                random.random() < losses[source])
    signal.signal(signal.SIGUSR1, load_loss)
    print("ready", flush=True)
    queue = collections.deque()
    while True:
        wait = max(0, queue[0][0] - time.monotonic()) if queue else None
        if select.select([device], [], [], wait)[0]:
            packet = os.read(device, MTU)
            if not is_lost(packet):
                queue.append((time.monotonic() + seconds, packet))
        while queue and queue[0][0] <= time.monotonic():
            os.write(device, queue.popleft()[1])


if __name__ == "__main__":
    delay_packets(float(sys.argv[1]), pathlib.Path(sys.argv[2]))
