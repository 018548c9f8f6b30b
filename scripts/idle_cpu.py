"""Tells the test runner when the machine has a core to spare for one more script."""
import os
import time
from collections.abc import Callable
from pathlib import Path

# Long enough to include the start of a script's cluster.
WINDOW_S = 3.0


def idle_seconds() -> float:
    """Since boot, summed over the CPUs that this process may use. Disk waits are not idle time."""
    names = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    rows = [line.split() for line in Path("/proc/stat").read_text().splitlines()]
    return sum(int(row[4]) for row in rows if row[0] in names) / os.sysconf("SC_CLK_TCK")


class IdleCpu:
    def __init__(self, read_idle: Callable[[], float] = idle_seconds,
                 clock: Callable[[], float] = time.monotonic) -> None:
        self.read_idle = read_idle
        self.clock = clock
        self.restart()

    def restart(self) -> None:
        """Discards the current window, because the load has changed."""
        self.began_at = self.clock()
        self.idle_before = self.read_idle()

    def has_spare_core(self) -> bool:
        """Whether a whole window has ended, with one core idle on average. True once for each."""
        elapsed = self.clock() - self.began_at
        if elapsed < WINDOW_S:
            return False
        idle = self.read_idle() - self.idle_before
        self.restart()
        return idle >= elapsed
