"""Small writes to a node that flushes and compacts on a disk of 10 MB/s."""
import collections
import random
import re
import time

from harness import Resp, equal, expect, http_get, wait_until
from helpers.preload_library import preload

RATE = 10**7
VALUE_SIZE = 100_000
LEVEL_0_FILES = 4  # So many flushes start a compaction.
LIMIT_S = 240

Outcome = collections.namedtuple("Outcome", "waits_s queued_max least_share seconds")


def disk_share(node):
    """1 for a release without the metric."""
    page = http_get(node.http(1), "/metrics")[2].decode()
    found = re.search(r"^quorate_background_disk_ratio (\S+)$", page, re.M)
    return float(found[1]) if found else 1


def write_beside_compaction(node, flush_mib, watch_s=LIMIT_S):
    """Starts the node, and fills it until the flush begins that will cause a compaction. Then
    throttles the disk, and sends INCRs until that compaction has deleted its input, or for
    `watch_s`."""
    switch, database = node.directory / "slow", node.data_directory(1) / "db"
    node.start(1, {"LD_PRELOAD": preload("throttled_disk"), "SLOW_DISK_FILE": str(switch),
                   "SLOW_DISK_RATE": str(RATE)}, table_memory=f"{4 * flush_mib}M",
               log_keep_bytes="1G", checksum_every_ms=0, request_timeout_ms=60000)
    node.wait_ready([1])
    end = time.monotonic() + LIMIT_S
    with Resp(node.resp(1), LIMIT_S) as client:
        def write_value():
            expect(time.monotonic() < end, "the flushes did not come")
            client.ok("SET", random.randbytes(8), random.randbytes(VALUE_SIZE))

        def is_flushing():
            return (database / "incoming").exists()

        # The first file goes to the last level. Each flush ends before the next layer is filled.
        while len(inputs := list(database.glob("*.sst"))) < LEVEL_0_FILES or is_flushing():
            wait_until(lambda: not is_flushing(), LIMIT_S, "the flush ends")
            write_value()
        switch.touch()
        while not is_flushing() and len(list(database.glob("*.sst"))) == len(inputs):
            write_value()
        waits_s, shares, began = [], [], time.monotonic()
        while max(inputs).exists() and time.monotonic() < began + watch_s:
            expect(time.monotonic() < end, "the compaction did not end")
            sent = time.monotonic()
            equal(client.ok("INCR", "counter"), len(waits_s) + 1)
            waits_s.append(time.monotonic() - sent)
            if len(waits_s) % 10 == 1:
                shares.append(disk_share(node))
            time.sleep(0.02)
    queued = re.findall(r"disk queue: (\d+)", node.processes[1].stderr())
    return Outcome(waits_s, int(queued[-1]), min(shares), time.monotonic() - began)
