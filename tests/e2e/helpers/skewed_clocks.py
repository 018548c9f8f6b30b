"""A cluster whose wall clocks are set by the test."""
import os
import struct

from harness import Serve
from helpers.preload_library import preload


def wall_clock_env(clock_file):
    """The environment that shifts a program's wall clock by the milliseconds in the file."""
    return {"LD_PRELOAD": preload("wall_clock"), "WALL_CLOCK_FILE": str(clock_file),
            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}


class Skewed(Serve):
    """One node for each shift; each has a wall clock that the test sets."""

    def __init__(self, shifts_ms, shards=3):
        super().__init__(len(shifts_ms), options=["--shards", shards])
        for node, shift_ms in zip(self.all_nodes(), shifts_ms):
            self.clock_file(node).write_bytes(struct.pack("q", shift_ms))

    def clock_file(self, node):
        return self.directory / f"clock{node}"

    def shift(self, nodes, shift_ms):
        for node in nodes:
            with open(self.clock_file(node), "r+b") as file:
                file.write(struct.pack("q", shift_ms))

    def start(self, node, env=None, name=None, **changes):
        return super().start(node, wall_clock_env(self.clock_file(node)), name, **changes)

    def restart_all(self):
        for process in self.processes.values():
            process.kill()
        self.start_all()
