"""A disk with a write cache, which a power cut empties. QEMU reaches it by NBD on a Unix socket."""
import contextlib
import os
import random
import socket
import struct
import threading

from images import new_directory
from helpers.hosts import do

REQUEST = struct.Struct(">IHHQQI")  # Magic, flags, kind, handle, offset, size.
REPLY = struct.Struct(">IIQ")  # Magic, error, handle.
READ, WRITE, FLUSH = 0, 1, 3
REPLY_MAGIC = 0x67446698
OLD_STYLE_MAGIC = 0x420281861253
HAS_FLUSH = 0b101  # NBD's flags. Without that for FUA, QEMU sends a flush after such a write.
SECTOR_SIZE = 512


class VolatileDisk:
    """Begins as a copy of the raw `image`. `drive` is for Guest's `root`."""

    def __init__(self, image):
        directory = new_directory()
        do("cp", "--sparse=always", "--reflink=auto", image, directory / "disk", limit_s=600)
        self.drive = f"file=nbd:unix:{directory}/nbd,format=raw"
        self.is_stalled = threading.Event()
        self._file = os.open(directory / "disk", os.O_RDWR)
        self._unflushed = []  # (offset, earlier content, new content), the oldest first.
        self._stalls = False
        self._connected = threading.Lock()
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(directory / "nbd"))
        self._listener.listen()
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            link = self._listener.accept()[0]
            with self._connected, link, link.makefile("rb") as stream, contextlib.suppress(OSError):
                self._serve(link, stream)

    def _serve(self, link, stream):
        link.sendall(b"NBDMAGIC" + struct.pack(">QQI124x", OLD_STYLE_MAGIC,
                                               os.fstat(self._file).st_size, HAS_FLUSH))
        while len(head := stream.read(REQUEST.size)) == REQUEST.size:
            _, _, kind, handle, offset, size = REQUEST.unpack(head)
            data = stream.read(size) if kind == WRITE else b""
            if kind == FLUSH and self._stalls and self._unflushed:
                self.is_stalled.set()
            if self.is_stalled.is_set() or kind == WRITE and len(data) < size:
                continue
            if kind == WRITE:
                self._unflushed.append((offset, os.pread(self._file, size, offset), data))
                os.pwrite(self._file, data, offset)
            elif kind == FLUSH:
                self._unflushed.clear()
            link.sendall(REPLY.pack(REPLY_MAGIC, 0, handle)
                         + (os.pread(self._file, size, offset) if kind == READ else b""))

    def stall_at_next_flush(self):
        """The disk then answers nothing more, so a power cut finds writes in its cache."""
        self._stalls = True

    def lose_power(self, tears):
        """Call it once QEMU has ended. Of the writes since the last flush nothing stays, or, if it
        `tears`, each sector by chance. Returns the number of sectors that are lost."""
        with self._connected:
            for offset, earlier, _ in reversed(self._unflushed):
                os.pwrite(self._file, earlier, offset)
            lost = 0
            for offset, _, data in self._unflushed:
                for at in range(0, len(data), SECTOR_SIZE):
                    if tears and random.random() < 0.5:
                        os.pwrite(self._file, data[at:at + SECTOR_SIZE], offset + at)
                    else:
                        lost += 1
            self._unflushed.clear()
            self._stalls = False
            self.is_stalled.clear()
            return lost
