"""Nodes whose peer ports are behind proxies that limit the rate, add a delay, and buffer."""
import contextlib
import queue
import socket
import threading
import time

from harness import Serve

CHUNK_SIZE = 32768
PACKET_SIZE = 1500  # As with fair queueing, one packet does not wait for other connections.


def spawn(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


class SlowLink:
    """The way into one node. It reads each connection without limit, so senders feel no pressure.
    The connections share `rate`, in bytes a second; 0 = unlimited."""

    def __init__(self, port, to, links):
        self.links = links  # Of all nodes, by number.
        self.listener = socket.create_server(("127.0.0.1", port))
        self.to = to
        self.rate = self.delay_s = self.bytes = self.free_at = 0
        self.lock = threading.Lock()
        spawn(self.accept)

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                near, _ = self.listener.accept()
                with contextlib.suppress(OSError):
                    far = socket.create_connection(("127.0.0.1", self.to))
                    dialler = []
                    for source, sink in ((near, far), (far, near)):
                        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                        chunks = queue.SimpleQueue()
                        spawn(self.read, source, chunks, dialler if source is near else [])
                        spawn(self.write, sink, chunks, dialler if sink is near else [])
                    continue
                near.close()

    def read(self, source, chunks, sender):
        """Appends the sender's link to `sender`, once a plain frame names that node."""
        with contextlib.suppress(OSError):
            while data := source.recv(CHUNK_SIZE):
                number = int.from_bytes(data[12:16], "little")
                if not sender and data.startswith(b"QRF1") and number in self.links:
                    sender.append(self.links[number])
                with self.lock:
                    self.bytes += len(data)
                chunks.put((time.monotonic() + self.delay_s, data))
        chunks.put(None)

    def write(self, sink, chunks, receiver):
        """Frames that return to the dialler take the way into that node, if it is known."""
        with contextlib.suppress(OSError):
            for due, data in iter(chunks.get, None):
                link = receiver[0] if receiver else self
                if rate := link.rate:
                    with link.lock:
                        link.free_at = max(link.free_at, time.monotonic() - 0.02) + len(data) / rate
                        due = max(due, link.free_at) if len(data) > PACKET_SIZE else due
                time.sleep(max(0, due - time.monotonic()))
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


class SlowServe(Serve):
    def __enter__(self):
        self.links = {}
        for node in self.all_nodes():
            self.links[node] = SlowLink(self.peer(node) + 2, self.peer(node), self.links)
        return self

    def __exit__(self, *reasons):
        for link in self.links.values():
            link.close()
        super().__exit__(*reasons)

    def cluster(self):
        return ",".join(f"127.0.0.1:{self.peer(node) + 2}" for node in self.all_nodes())

    def command(self, node, **changes):
        return super().command(node, advertise=f"127.0.0.1:{self.peer(node) + 2}", **changes)

    def limit(self, rate, delay_s=0):
        for link in self.links.values():
            link.rate, link.delay_s = rate, delay_s

    def bytes_sent(self):
        return sum(link.bytes for link in self.links.values())
