"""Hosts with names: each has its own network, /etc/hosts and resolver settings.

They hang on a bridge in this process's network, where a small name server answers for them.
Call chaos.enter_own_network() first.
"""
import json
import os
import socket
import struct
import threading

from chaos import Process, ip, run, wait_until
from harness import QUORATE, new_directory

NAME_SERVER = "10.78.0.254"


def address(host, network=0):
    return f"10.78.{network}.{host}"


class NameServer:
    """`names` maps a name to its IPv4 addresses, or to None: queries for it are dropped."""

    def __init__(self):
        self.names = {}
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((NAME_SERVER, 53))
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        while True:
            query, sender = self.socket.recvfrom(512)
            end = query.index(0, 12)
            name = query[13:13 + query[12]].decode()
            found = self.names.get(name, [])
            if found is None:
                continue
            wants_ipv4 = query[end + 1:end + 3] == b"\0\1"
            records = [struct.pack(">HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(each)
                       for each in found if wants_ipv4]
            head = struct.pack(">HHHHH", 0x8180 if found else 0x8183, 1, len(records), 0, 0)
            self.socket.sendto(query[:2] + head + query[12:end + 5] + b"".join(records), sender)


class NamedHosts:
    """Host i is db<i>, at address(i) and at address(i, 1)."""

    def __init__(self, count):
        self.directory = new_directory()
        self.holders = {}
        self.nodes = {}
        self.data = None
        ip("link", "set", "lo", "up")
        ip("link", "add", "switch", "type", "bridge")
        ip("addr", "add", f"{NAME_SERVER}/16", "dev", "switch")
        ip("link", "set", "switch", "up")
        self.dns = NameServer()
        (self.directory / "resolv.conf").write_text(
            f"nameserver {NAME_SERVER}\nsearch .\noptions timeout:30 attempts:5\n")
        for host in range(1, count + 1):
            self._add(host)

    def _add(self, host):
        hosts, ready = self.directory / f"hosts{host}", self.directory / f"ready{host}"
        hosts.touch()
        holder = Process(["unshare", "--net", "--mount", "sh", "-c",
                          'mount --bind "$1" /etc/hosts && mount --bind "$2" /etc/resolv.conf && '
                          'touch "$3" && exec sleep 3600',
                          "sh", hosts, self.directory / "resolv.conf", ready],
                         self.directory, f"host{host}")
        self.holders[host] = holder
        wait_until(ready.exists, 10, "the host has its own network and files")
        ip("link", "add", f"to{host}", "type", "veth", "peer", "name", "eth0", "netns", holder.pid)
        ip("link", "set", f"to{host}", "master", "switch", "up")
        for device in "lo", "eth0":
            ip("link", "set", device, "up", inside=holder.pid)
        for network in 0, 1:
            ip("addr", "add", f"{address(host, network)}/16", "dev", "eth0", inside=holder.pid)

    def reset(self, own_name="127.0.1.1"):
        """No nodes and no data. Each host has its own name in /etc/hosts, as Debian does, unless
        `own_name` is None."""
        for node in self.nodes.values():
            node.kill()
        self.nodes = {}
        self.data = new_directory()
        self.dns.names = {f"db{host}": [address(host)] for host in self.holders}
        for host in self.holders:
            self.write_hosts(host, f"{own_name} db{host}\n" if own_name else "")

    def write_hosts(self, host, lines):
        (self.directory / f"hosts{host}").write_text("127.0.0.1 localhost\n" + lines)

    def _command(self, host, words):
        return ["nsenter", "-t", self.holders[host].pid, "--net", "--mount",
                os.path.abspath(QUORATE), *words]

    def cli(self, host, *words):
        return run(self._command(host, words), limit_s=90)

    def serve_words(self, host, *flags):
        return ["serve", "--insecure", "--data-dir", self.data / str(host), *flags]

    def start(self, host, *flags):
        self.nodes[host] = Process(self._command(host, self.serve_words(host, *flags)),
                                   new_directory(), f"node{host}")
        return self.nodes[host]

    def status(self, host):
        """{} while the node does not answer."""
        code, out, _ = self.cli(host, "status", "-o", "json")
        return json.loads(out) if code == 0 else {}

    def wait_up(self, count, hosts=None, limit_s=60):
        for host in hosts or self.nodes:
            def is_up(host=host):
                verdict = self.status(host).get("verdict", "")
                return verdict.startswith(f"{count}/") and "every shard has a leader" in verdict
            wait_until(is_up, limit_s, f"db{host} sees {count} nodes and all leaders")
