"""A TCP proxy for a node's peer port, which can lose what one peer sends."""
import contextlib
import socket
import struct
import threading

FRAME_HEADER_SIZE = 36


class Passage:
    """One proxied connection."""

    def __init__(self, near, far):
        self.sockets = (near, far)
        self.sender = None  # The node that has dialled it, once its frames name it.
        self.is_stuck = False
        self.returns = False  # Though stuck, it passes frames to the node that has dialled it.

    def close(self):
        for one in self.sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)


class Proxy:
    """Passes connections on to a port, from its creation until close()."""

    def __init__(self, port, to):
        self.listener = socket.create_server(("127.0.0.1", port))
        self.to = to
        self.passages = []
        self.cut = set()  # Nodes whose frames are discarded, also on new connections.
        self.thread = threading.Thread(target=self.accept, daemon=True)
        self.thread.start()

    def accept(self):
        while True:
            try:
                near, _ = self.listener.accept()
            except OSError:
                return
            try:
                far = socket.create_connection(("127.0.0.1", self.to))
            except OSError:
                near.close()
                continue
            passage = Passage(near, far)
            self.passages.append(passage)
            for source, sink in ((near, far), (far, near)):
                threading.Thread(target=self.copy, args=(passage, source, sink),
                                 daemon=True).start()

    def copy(self, passage, source, sink):
        with contextlib.suppress(OSError), source.makefile("rb") as frames:
            while len(header := frames.read(FRAME_HEADER_SIZE)) == FRAME_HEADER_SIZE:
                size, sender = struct.unpack_from("<II", header, 8)
                frame = header + frames.read(size)
                if source is passage.sockets[0]:
                    passage.sender = sender
                is_returned = passage.returns and source is passage.sockets[1]
                if (not passage.is_stuck or is_returned) and passage.sender not in self.cut:
                    sink.sendall(frame)
        # Also after a reset, which is what a killed node sends if it had unread input.
        if not passage.is_stuck:
            with contextlib.suppress(OSError):
                sink.shutdown(socket.SHUT_WR)

    def stick(self, sender=None, returns=False):
        """The open connections, of that node or of all, go on reading and pass nothing on. With
        `returns`, only the frames of the node that has dialled are lost."""
        for passage in self.passages:
            passage.returns = returns
            passage.is_stuck = passage.is_stuck or sender in (None, passage.sender)

    def reset_stuck(self):
        for passage in self.passages:
            if passage.is_stuck:
                passage.close()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.listener.close()
        for passage in self.passages:
            passage.close()
            for one in passage.sockets:
                one.close()
