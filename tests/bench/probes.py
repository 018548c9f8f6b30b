"""What Linux tells of processes, of the disk and of the machine."""
import contextlib
import os
import pathlib
import platform
import re
import resource
import subprocess
import time

TICKS = os.sysconf("SC_CLK_TCK")


def _proc(path):
    return pathlib.Path("/proc", path).read_text()


def _field(path, name):
    return int(re.search(rf"^{name}:\s+(\d+)", _proc(path), re.M).group(1))


def now():
    """Seconds by the clock of the generator's intervals."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def cpu_seconds(pid):
    """Of all threads, and of the children that have ended."""
    fields = _proc(f"{pid}/stat").rpartition(")")[2].split()
    clock = ~pid << 3 | 2  # As clock_getcpuclockid(3): nanoseconds, where /proc has ticks.
    return time.clock_gettime(clock) + (int(fields[13]) + int(fields[14])) / TICKS


def children_cpu_seconds():
    """Of this process's children that have ended and were waited for."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _threads(pid):
    """Name, state and CPU seconds of each."""
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has just ended.
            name, state = re.search(r"\((.*)\) (\w)", _proc(f"{pid}/task/{thread}/stat")).groups()
            yield name, state, int(_proc(f"{pid}/task/{thread}/schedstat").split()[0]) / 1e9


def thread_seconds(pid, prefix):
    """CPU time of the threads whose names begin so."""
    return sum(seconds for name, _, seconds in _threads(pid) if name.startswith(prefix))


def main_thread_seconds(pid):
    """CPU time of the first thread, which runs the event loop of Quorate and of Redis."""
    return int(_proc(f"{pid}/task/{pid}/schedstat").split()[0]) / 1e9


def tcp_segments():
    """Sent by all processes of this network namespace."""
    names, counts = (line.split() for line in _proc("net/snmp").splitlines()
                     if line.startswith("Tcp:"))
    return int(counts[names.index("OutSegs")])


def waits_for_disk(pid):
    return any(state == "D" for _, state, _ in _threads(pid))


def machine_cpu_seconds():
    """Of all processes together."""
    return sum(map(int, _proc("stat").split()[1:4])) / TICKS


def stolen_seconds():
    """For how long the hypervisor has kept this machine's processors from running."""
    return int(_proc("stat").split()[8]) / TICKS


def resident_bytes(pid):
    return _field(f"{pid}/status", "VmRSS") * 1024


def anonymous_bytes(pid):
    """Heaps and stacks: without the program's own pages, which the kernel drops and rereads."""
    return (_field(f"{pid}/status", "RssAnon") + _field(f"{pid}/status", "VmSwap")) * 1024


def available_bytes():
    return _field("meminfo", "MemAvailable") * 1024


def write_calls(pid):
    """Of the main thread: not of children, such as the one that rewrites a log."""
    return _field(f"{pid}/task/{pid}/io", "syscw")


def written_bytes(pid):
    """To disks, by all threads and by the children that have ended."""
    return _field(f"{pid}/io", "write_bytes")


def disk_bytes(directory):
    return sum(path.stat().st_blocks * 512 for path in directory.rglob("*"))


def file_system(directory):
    return subprocess.check_output(["df", "--output=fstype", directory], text=True).split()[-1]


def hardware():
    cpu = re.search(r"model name\s*: (.*)", _proc("cpuinfo"))
    virtual = "virtual " if " hypervisor" in _proc("cpuinfo") else ""
    return (f"{len(os.sched_getaffinity(0))} {virtual}CPUs "
            f"({cpu.group(1) if cpu else platform.machine()}), "
            f"{_field('meminfo', 'MemTotal') / 2**20:.0f} GiB, "
            f"Linux {platform.release().partition('-')[0]}")


def machine():
    return f"{hardware()}, load before the run {os.getloadavg()[0]:.2f}"
