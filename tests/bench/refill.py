#!/usr/bin/env python3
"""What one snapshot costs its sender and its receiver: CPU time, memory and disk.

One node is loaded with incompressible values, and a second one takes them over on loopback.
Both have --memory 256M. No client writes meanwhile: catch_up.py measures that.
"""
import argparse
import binascii
import contextlib
import os
import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from harness import QUORATE, Process, Resp, Serve, encode, equal, resp, wait_until  # noqa: E402

VALUE_SIZE = 16000
BATCH = 200
LIMIT_S = 3600


def load(port, count):
    """In the order of slots, which saves most compactions."""
    noise = os.urandom(VALUE_SIZE * BATCH)
    keys = sorted((b"key%d" % n for n in range(count)),
                  key=lambda key: binascii.crc_hqx(key, 0) % 16384)
    with Resp(port, LIMIT_S) as client:
        for start in range(0, count, BATCH):
            def write(some=keys[start:start + BATCH]):
                client.send(b"".join(encode("SET", key, noise[i * VALUE_SIZE:(i + 1) * VALUE_SIZE])
                                     for i, key in enumerate(some)))
                return [client.read() for _ in some] == ["OK"] * len(some)
            wait_until(write, LIMIT_S, "a batch is written")


def disk_size(directory):
    sizes = {}
    for path in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            status = path.stat()
            sizes[status.st_ino] = status.st_size
    return sum(sizes.values())


def cpu_s(process):
    fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def figure(process, file, name):
    return int(pathlib.Path(f"/proc/{process.pid}/{file}").read_text().split(name)[1].split()[0])


def wait_idle(process, seconds):
    def is_idle():
        before = cpu_s(process)
        time.sleep(seconds)
        return cpu_s(process) - before < seconds / 100
    wait_until(is_idle, LIMIT_S, "compactions have ended")


def measure(gigabytes):
    options = ["--shards", 1, "--memory", "256M", "--log-keep-bytes", "8M",
               "--background-rate", "1G", "--checksum-every-ms", 0]
    count = int(gigabytes * 1e9 / VALUE_SIZE)
    with Serve(2, options) as cluster:
        first = f"127.0.0.1:{cluster.peer(1)}"
        sender = cluster.start(1, cluster=first, replication=1)
        cluster.wait_ready([1])
        load(cluster.resp(1), count)
        # Releasing an engine snapshot lets RocksDB rewrite the files that a sorted load has left.
        resp(cluster.resp(1), "SCAN", 0)
        wait_idle(sender, 25)  # An idle node flushes and compacts after 20 s.
        before = {1: (cpu_s(sender), figure(sender, "io", "\nwrite_bytes:")), 2: (0, 0)}
        peaks = {1: disk_size(cluster.data_directory(1)), 2: 0}
        print(f"{gigabytes} GB: the sender's directory has {peaks[1] / 1e9:.2f} GB", flush=True)
        receiver = cluster.start(2, cluster=None, join=first)
        wait_until(lambda: "is normal" in receiver.stderr(), LIMIT_S, "it has joined")
        Process([QUORATE, "member", "remove", 1, "--http", f"127.0.0.1:{cluster.http(2)}"],
                cluster.directory)
        costs = {}

        def sample(node):
            process = cluster.processes[node]
            peaks[node] = max(peaks[node], disk_size(cluster.data_directory(node)))
            written = figure(process, "io", "\nwrite_bytes:") - before[node][1]
            costs[node] = (f"{cpu_s(process) - before[node][0]:.1f} s of CPU, "
                           f"{figure(process, 'status', 'VmHWM:') // 1024} MiB at most, "
                           f"{peaks[node] / 1e9:.2f} GB of disk, {written / 1e9:.2f} GB written")

        def is_installed():
            sample(1)
            sample(2)
            time.sleep(0.1)
            return "snapshot_installed group=1" in receiver.stderr()
        wait_until(is_installed, LIMIT_S, "the snapshot is installed")
        wait_idle(receiver, 2)
        sample(2)
        print(f"  sender: {costs[1]}\n  receiver: {costs[2]}")
        equal(len(resp(cluster.resp(2), "GET", f"key{count - 1}", "LEVEL", "local")), VALUE_SIZE)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gb", type=float, nargs="+", default=[0.5, 5], help="sizes of the data")
    for size in parser.parse_args().gb:
        measure(size)
