"""A cluster whose nodes each have a network namespace, joined by a bridge in this process's own.

Nodes can be killed, restarted, paused and cut off from each other. Clients always reach them.
Call chaos.enter_own_network() first.
"""
import os
import signal

from chaos import Process, Resp, equal, ip, run, wait_until
from harness import QUORATE, new_directory, sharded

RESP_PORT, HTTP_PORT, PEER_PORT = 7480, 7481, 7482


def address(node):
    return f"10.77.0.{node}"


def mac(node, reachable=True):
    return f"02:77:{'00' if reachable else 'ff'}:00:00:{node:02x}"


class SwitchedCluster:
    def __init__(self, count, options=(), program=QUORATE):
        self.nodes = list(range(1, count + 1))
        self.programs = dict.fromkeys(self.nodes, program)
        self.options = list(options)
        self.directory = new_directory()
        self.hosts = {}
        self.processes = {}
        self.starts = 0

    def __enter__(self):
        ip("link", "set", "lo", "up")
        ip("link", "add", "switch", "type", "bridge")
        ip("addr", "add", "10.77.0.254/24", "dev", "switch")
        ip("link", "set", "switch", "up")
        for node in self.nodes:
            self._add_host(node)
            self.start(node)
        self.wait_ready()
        return self

    def __exit__(self, *ignored):
        for process in self.processes.values():
            process.kill()
        for node, host in self.hosts.items():
            ip("link", "del", f"to{node}")
            host.kill()
        ip("link", "del", "switch")

    def _add_host(self, node):
        """A process that only keeps the namespace alive while its node is restarted."""
        host = Process(["unshare", "-n", "sleep", "3600"], self.directory, f"host{node}")
        self.hosts[node] = host
        wait_until(lambda: os.readlink(f"/proc/{host.pid}/ns/net") !=
                   os.readlink("/proc/self/ns/net"), 10, "the host has a network of its own")
        ip("link", "add", f"to{node}", "type", "veth", "peer", "name", "eth0", "netns", host.pid)
        ip("link", "set", f"to{node}", "master", "switch", "up")
        ip("link", "set", "lo", "up", inside=host.pid)
        ip("link", "set", "eth0", "address", mac(node), "up", inside=host.pid)
        ip("addr", "add", f"{address(node)}/24", "dev", "eth0", inside=host.pid)

    def start(self, node):
        self.starts += 1
        here = address(node)
        self.processes[node] = Process(
            ["nsenter", "-t", self.hosts[node].pid, "-n", self.programs[node], "serve",
             "--insecure", "--data-dir", self.directory / str(node),
             "--cluster", ",".join(f"{address(each)}:{PEER_PORT}" for each in self.nodes),
             "--listen", f"{here}:{RESP_PORT}", "--http", f"{here}:{HTTP_PORT}",
             "--peer", f"{here}:{PEER_PORT}", *sharded(self.options)],
            self.directory, f"node{node}-{self.starts}")

    def kill(self, node):
        self.processes[node].kill()

    def pause(self, node, paused):
        self.processes[node].send_signal(signal.SIGSTOP if paused else signal.SIGCONT)

    def partition(self, side):
        """Cuts the nodes of `side` off from the others; an empty side heals the network."""
        for one in self.nodes:
            for other in self.nodes:
                if one != other:
                    ip("neigh", "replace", address(other), "lladdr",
                       mac(other, (one in side) == (other in side)), "dev", "eth0", "nud",
                       "permanent", inside=self.hosts[one].pid)

    def block(self, source, target, blocked=True, port=PEER_PORT):
        """`source` cannot connect to `target`; the connection that `target` dials still works."""
        ip("rule", "add" if blocked else "del", "to", address(target), "ipproto", "tcp", "dport",
           port, "blackhole", inside=self.hosts[source].pid)

    def connect(self, node, limit_s=30):
        return Resp(RESP_PORT, limit_s, host=address(node))

    def wait_ready(self):
        for node in self.nodes:
            url = f"http://{address(node)}:{HTTP_PORT}/readyz"
            wait_until(lambda: run(["curl", "-sf", "--noproxy", "*", "-m", "3", url])[0] == 0, 90,
                       f"node {node} is ready")

    def command(self, *words):
        """A `quorate` subcommand against node 1. Returns the exit code and the output."""
        code, out, err = run([QUORATE, *words, "--http", f"{address(1)}:{HTTP_PORT}"], 180)
        return code, out + err

    def must(self, *words):
        code, output = self.command(*words)
        equal(code, 0, f"{words}: {output}")
