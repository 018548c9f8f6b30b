#!/usr/bin/python3
# time limit: 3600 s
"""The packaged service on a real kernel: its idea of spare memory is the kernel's."""
import contextlib
import functools
import os
import random
import re
import time

import images
from guest import LIMIT_S, Guest
from harness import (Resp, Serve, case, contains, encode, equal, expect, http_get, main,
                     new_directory, note, wait_until)

MIB = 2**20
VALUE_SIZE = 15000
RESP_PORT, HTTP_PORT = 7480, 7481
SLICE = "/sys/fs/cgroup/shared.slice"
GROUP = f"{SLICE}/quorate.service"
DROP_IN = "/run/systemd/system/quorate.service.d"


def pipelined(port, commands):
    with Resp(port, LIMIT_S) as client:
        for first in range(0, len(commands), 50):
            batch = commands[first:first + 50]
            client.send(b"".join(encode(*command) for command in batch))
            yield from (client.read() for _ in batch)


def metric_at(port, name):
    text = http_get(port, "/metrics", limit_s=LIMIT_S)[2].decode()
    return float(re.search(rf"^quorate_{name} (\S+)$", text, re.M)[1])


class Data:
    """A disk with a data directory, filled outside the guest because that is faster. `noise` bytes
    of each value do not compress."""

    def __init__(self, name, keys, noise):
        self.name, self.keys = name, keys
        with Serve(1, ["--shards", 1, "--request-timeout-ms", 100000]) as node:
            node.start_all()
            fill = [("SETRANGE", i, VALUE_SIZE - noise, os.urandom(noise)) for i in range(keys)]
            equal(set(pipelined(node.resp(1), fill)), {VALUE_SIZE})
            equal(next(pipelined(node.resp(1), [("BGREWRITEAOF",)])),
                  "Background append only file rewriting started")
            wait_until(lambda: metric_at(node.http(1), "data_level0_files") < 4, LIMIT_S,
                       "the files are compacted")
            node.processes[1].stop(limit_s=LIMIT_S)
            self.peer = node.cluster()
            self.disk = images.make_disk(node.directory / "disk", "4G", node.data_directory(1))


class Machine:
    """The one guest of all cases. `small` is 260 MiB of rows with tiny files, and `large` is
    1,000 MiB of rows with 260 MiB of files."""

    def __init__(self):
        self.small, self.large = Data("small", 17500, 8), Data("large", 70000, 3750)
        swap = new_directory() / "swap"
        swap.touch()
        os.truncate(swap, 512 * MIB)
        self.guest = Guest(memory_mib=1400, ports=(RESP_PORT, HTTP_PORT),
                           disks=[self.small.disk, self.large.disk, swap])
        self.running = None  # The arguments of `service`, if the next case can use it.
        self.guest.boot()
        self.guest.install()
        self.sh = self.guest.sh
        self.sh("cd /var/lib; mkdir -p quorate/small quorate/large /neighbour\n"
                "mount /dev/vdb quorate/small; mount /dev/vdc quorate/large\n"
                "rmdir quorate/*/lost+found; chown -R quorate:quorate quorate\n"
                "mount -t tmpfs -o size=100% none /neighbour")
        self.settings = self.sh("grep -v ^data-dir /etc/quorate/quorate.conf")

    def start(self, data, memory, unit):
        settings = self.settings.replace("memory = 50%", f"memory = {memory}")
        self.guest.write("/etc/quorate/quorate.conf",
                         f"{settings}\ndata-dir = /var/lib/quorate/{data.name}\ninsecure = true\n"
                         f"listen = 0.0.0.0:{RESP_PORT}\nhttp = 0.0.0.0:{HTTP_PORT}\n"
                         f"peer = {data.peer}\nrequest-timeout-ms = 100000\n")
        # With an empty page cache, the kernel charges the program's pages to the service.
        self.sh(f"mkdir -p {DROP_IN}; cat > {DROP_IN}/test.conf; systemctl daemon-reload\n"
                "sync; echo 3 > /proc/sys/vm/drop_caches; systemctl start quorate",
                f"[Service]\nSlice=shared.slice\nRestart=no\n{unit}\n".encode())

    def stop(self):
        self.sh(f"echo max > {GROUP}/memory.high || true; rm -f /neighbour/*\n"
                "sysctl -q vm.overcommit_memory=0; systemctl kill -s KILL quorate || true\n"
                "systemctl stop quorate shared.slice || true; systemctl reset-failed\n"
                "! grep -q vdd /proc/swaps || swapoff /dev/vdd")

    def metric(self, name):
        return metric_at(self.guest.ports[HTTP_PORT], name)

    def rows_mib(self):
        return round(self.metric("table_bytes") / MIB)

    def wait_loaded(self):
        wait_until(lambda: self.guest.run("systemctl is-active quorate")[0] != 0
                   or self.metric("preload_rows_total") and not self.metric("preload_active"),
                   LIMIT_S, "the node stops loading")
        equal(self.guest.run("systemctl is-active quorate")[0], 0, "the service's state")

    def settled_rows_mib(self):
        """The size of the rows once it has not fallen for five seconds."""
        least, since = self.rows_mib(), time.monotonic()
        while time.monotonic() < since + 5:
            time.sleep(0.5)
            rows = self.rows_mib()
            if rows < least:
                least, since = rows, time.monotonic()
        return least

    def read(self, keys):
        sizes = pipelined(self.guest.ports[RESP_PORT], [("STRLEN", key) for key in keys])
        equal(set(sizes), {VALUE_SIZE})

    def number(self, path, key):
        return int(re.search(rf"^{key}:?\s+(\d+)", self.sh(f"cat {path}"), re.M)[1])

    def host_mib(self, key):
        return self.number("/proc/meminfo", key) // 1024

    def group_mib(self, key, group=GROUP):
        return self.number(f"{group}/memory.stat", key) // MIB

    def doctor(self):
        return self.guest.run("quorate doctor --all")[1]

    def log(self):
        return self.sh("journalctl -o cat _SYSTEMD_INVOCATION_ID="
                       "$(systemctl show --property InvocationID --value quorate)")


the_machine = functools.cache(Machine)


@contextlib.contextmanager
def service(data="small", memory="50%", unit="", overcommit=0):
    """The service once it has loaded its data. `memory` is its setting, and `unit` a drop-in.
    Loading is slow, so a case takes over the service of the last one if that passed."""
    machine = the_machine()
    wanted, running, machine.running = (data, memory, unit, overcommit), machine.running, None
    try:
        if wanted != running:
            machine.stop()
            machine.sh(f"sysctl -q vm.overcommit_memory={overcommit}")
            machine.start(getattr(machine, data), memory, unit)
        machine.wait_loaded()
        yield machine
    except Exception:
        machine.guest.note_logs()
        raise
    machine.running = wanted


def expect_small_shortage_costs_little(machine):
    before = machine.rows_mib()
    equal(machine.metric("data_in_memory_ratio"), 1)
    reserve = machine.host_mib("MemTotal") // 10
    taken = 0
    # The last step is measured anew, because MemAvailable is an estimate.
    for left in (reserve + 60, reserve - 40):
        size = machine.host_mib("MemAvailable") - left
        machine.sh(f"fallocate -l {size}M /neighbour/{taken}")
        taken += size
    wait_until(lambda: machine.rows_mib() < before - 10, 60, "the node gives memory back")
    after = machine.settled_rows_mib()
    available = machine.host_mib("MemAvailable")
    note(f"rows: {before} to {after} MiB; available: {available} MiB; reserve: {reserve} MiB")
    expect(before - after < 100, "the shortage cost too many rows")
    expect(available > reserve - 15, "the host did not get the memory")
    machine.sh("rm /neighbour/*")
    wait_until(lambda: machine.metric("data_in_memory_ratio") == 1, LIMIT_S, "the rows return")


@case("the service as shipped gives about 40 MiB to a host that lacks 40 MiB")
def shipped():
    with service() as machine:
        expect_small_shortage_costs_little(machine)
        expect("cannot read" not in machine.doctor() and "memory_unreadable" not in machine.log())


@case("file names that the kernel has cached for a neighbour in the same slice cost no rows")
def cached_names():
    with service() as machine:
        before = machine.rows_mib()
        used = machine.group_mib("anon", SLICE)
        machine.sh(f"echo {used + 170}M > {SLICE}/memory.max\n"
                   "systemd-run --quiet --wait --slice shared.slice "
                   "perl -e 'stat \"/srv/\" . \"x\" x 240 . $_ for 1..220000'")
        expect(machine.group_mib("slab_reclaimable", SLICE) > 100, "too few names are cached")
        expect(machine.settled_rows_mib() >= before - 1, f"the rows had {before} MiB")
        machine.sh(f"echo max > {SLICE}/memory.max")


@case("a node shrinks and answers when MemoryHigh is lowered to 60 MiB below its use")
def lowered_high():
    with service() as machine:
        for _ in range(3):  # Repeated, because what the node is doing at that moment varies.
            wait_until(lambda: machine.metric("data_in_memory_ratio") == 1, LIMIT_S, "rows return")
            limit = machine.group_mib("anon") - 60
            began = time.monotonic()
            machine.sh(f"echo {limit}M > {GROUP}/memory.high")
            with Resp(machine.guest.ports[RESP_PORT], 240) as client:
                equal(client.ok("STRLEN", 1), VALUE_SIZE)
            wait_until(lambda n=limit: machine.group_mib("anon") < n, 240, "the node shrinks")
            note(f"{limit + 60} to {machine.group_mib('anon')} MiB, and an answer, "
                 f"in {time.monotonic() - began:.1f} s")
            machine.sh(f"echo max > {GROUP}/memory.high")


@case("the service is not swapped; if swap is allowed, swapped rows do not count as in memory")
def swapped():
    # The write fails if the kernel has reclaimed less than that.
    reclaim = f"echo 150M > {GROUP}/memory.reclaim || true"
    with service() as machine:
        machine.sh("mkswap -q /dev/vdd; swapon /dev/vdd")
        before = machine.metric("data_in_memory_ratio")
        equal(machine.sh(f"{reclaim}; cat {GROUP}/memory.swap.current"), "0")
        machine.sh(f"echo max > {GROUP}/memory.swap.max; {reclaim}")
        wait_until(lambda: machine.metric("data_in_memory_ratio") < before * 0.8, 60,
                   "the share falls")
        contains(machine.doctor(), "MiB of its memory are in swap")


@case("with huge pages and no budget, a shortage of 40 MiB costs under 100 MiB of rows")
def huge_pages():
    with service(memory="0") as machine:
        expect(machine.group_mib("anon_thp") > 200, "the rows are not in huge pages")
        expect_small_shortage_costs_little(machine)


@case("where the files fit in memory but the rows do not, under 5 % of reads reach the disk")
def files_stay_cached():
    with service("large", memory="auto", unit="MemoryMax=512M") as machine:
        def disk_reads_per_key(count):
            before = int(machine.sh("cat /sys/block/vdc/stat").split()[0])
            machine.read(random.choices(range(machine.large.keys), k=count))
            return (int(machine.sh("cat /sys/block/vdc/stat").split()[0]) - before) / count

        before = machine.rows_mib()
        disk_reads_per_key(2500)
        after = machine.settled_rows_mib()
        # This reads each block as the service would in time. Twice, to make its pages active.
        machine.sh(f"echo $BASHPID > {GROUP}/cgroup.procs; cd /var/lib/quorate/large/db\n"
                   "cat *.sst *.sst > /dev/null")
        share = disk_reads_per_key(2000)
        note(f"rows: {before} to {after} MiB; files: {machine.metric('data_bytes') / MIB:.0f} MiB; "
             f"disk reads for each key: {share:.3f}")
        expect(after < before - 32, "the rows left no room for the files")
        expect(share < 0.05)


@case("under strict overcommit, a node serves more data than the commit limit allows")
def strict_overcommit():
    with service("large", memory="0", overcommit=2) as machine:
        machine.read(random.choices(range(machine.large.keys), k=2000))
        note(f"rows: {machine.rows_mib()} MiB; committed: {machine.host_mib('Committed_AS')} of "
             f"{machine.host_mib('CommitLimit')} MiB")
        contains(machine.log(), "event=memory_limited limit=commit")
        contains(machine.doctor(), "the host's commit limit allows its cache")
        before = machine.rows_mib()
        machine.sh(f"fallocate -l {before // 2}M /neighbour/file")
        wait_until(lambda: machine.rows_mib() < before * 7 / 8, 60, "a neighbour gets memory")
        machine.read(random.choices(range(machine.large.keys), k=500))


@case("a node that cannot read the host's memory or its cgroup says so in its log and in doctor")
def hidden():
    for unit, file in (("ProcSubset=pid", "/proc/meminfo"),
                       ("InaccessiblePaths=/sys/fs/cgroup", "/sys/fs/cgroup")):
        with service(memory="128M", unit=unit) as machine:
            contains(machine.log(), f"event=memory_unreadable file={file} ")
            contains(machine.doctor(), f"cannot read {file}")


if __name__ == "__main__":
    main()
