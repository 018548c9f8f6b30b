"""A container without an engine: a host of hosts.py with the image's variables and user, and ports
that a proxy publishes on this process's loopback."""
import contextlib
import pathlib
import socket
import threading

from harness import QUORATE, Process, new_directory
from helpers.hosts import Host, do
from helpers.pod import image_environment


class Container:
    """Runs `quorate` with these arguments on the host."""

    def __init__(self, host: Host, environment, arguments=("serve",)):
        self.host = host
        self.variables = [f"{name}={value}"
                          for name, value in {**image_environment(), **environment}.items()]
        host.root.write("/usr/local/bin/quorate", pathlib.Path(QUORATE).read_bytes(), 0o755)
        do(*host.command("install", "-d", "-o", "7480", "-g", "7480", "/var/lib/quorate"))
        self.process = Process(self.command(*arguments), new_directory(), "node")

    def command(self, *words, variables=()):
        return self.host.command(*self.variables, *variables, "env", "--chdir=/var/lib/quorate",
                                 "setpriv", "--reuid=7480", "--regid=7480", "--clear-groups",
                                 "quorate", *words)


def _copy(source, sink):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)


def _relay(client, target):
    with client, contextlib.suppress(OSError), socket.create_connection(target) as server:
        back = threading.Thread(target=_copy, args=(server, client), daemon=True)
        back.start()
        _copy(client, server)
        back.join()


def _accept(listener, target):
    while True:
        threading.Thread(target=_relay, args=(listener.accept()[0], target), daemon=True).start()


def publish(pairs, address):
    """Leads each pair's first port of loopback to its second at `address`, as Docker's proxy does.
    The ports stay open, so call it inside a Network."""
    for outer, inner in pairs:
        listener = socket.create_server(("127.0.0.1", outer))
        threading.Thread(target=_accept, args=(listener, (address, inner)), daemon=True).start()
