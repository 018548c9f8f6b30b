"""An Ethernet switch between guests, on a Unix socket. It leads nowhere else."""
import contextlib
import queue
import socket
import threading

from images import new_directory

QUEUED_FRAMES_MAX = 1000


class Switch:
    """Knows its hosts from the start, so that each guest's /etc/hosts can name them all."""

    def __init__(self, names):
        self.addresses = {name: f"10.77.0.{number}" for number, name in enumerate(names, 1)}
        self.path = new_directory() / "switch"
        self._outputs = {}  # The queue of frames for each Ethernet address that has sent one.
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(self.path))
        self._listener.listen()
        threading.Thread(target=self._accept, daemon=True).start()

    def qemu_options(self, name):
        number = int(self.addresses[name].split(".")[-1])
        return ["-netdev", f"stream,id=lan,server=off,addr.type=unix,addr.path={self.path}",
                "-device", f"virtio-net-pci,netdev=lan,romfile=,mac=52:54:00:77:00:{number:02x}"]

    def _accept(self):
        while True:
            link = self._listener.accept()[0]
            output = queue.Queue(QUEUED_FRAMES_MAX)
            for work in self._receive, self._send:
                threading.Thread(target=work, args=(link, output), daemon=True).start()

    def _receive(self, link, own_output):
        """QEMU sends each frame after its size."""
        with contextlib.suppress(OSError), link.makefile("rb") as stream:
            while len(size := stream.read(4)) == 4:
                frame = stream.read(int.from_bytes(size, "big"))
                if len(frame) < int.from_bytes(size, "big"):
                    break
                self._outputs[frame[6:12]] = own_output
                known = self._outputs.get(frame[:6])
                for output in [known] if known else set(self._outputs.values()) - {own_output}:
                    with contextlib.suppress(queue.Full):  # That guest is frozen or off.
                        output.put_nowait(size + frame)

    @staticmethod
    def _send(link, output):
        with contextlib.suppress(OSError), link:
            while True:
                link.sendall(output.get())
