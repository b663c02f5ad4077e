"""Reads the resource usage of processes from Linux's counters, and describes the machine that they run on."""

import os
import re
import statistics
import tempfile
import time
from collections import Counter
from pathlib import Path


def threads_of(pid):
    """Returns CPU seconds by thread name. The main thread is called "main"."""
    used = Counter()
    for task in Path(f"/proc/{pid}/task").iterdir():
        try:
            name = "main" if task.name == str(pid) else (task / "comm").read_text().strip()
            used[name] += int((task / "schedstat").read_text().split()[0]) / 1e9
        except OSError:
            continue  # the thread has exited
    return used


def is_running(pid: int) -> bool:
    """Whether a thread runs or waits for a core. The CPU time of such a thread is up to a clock tick old."""
    for task in Path(f"/proc/{pid}/task").iterdir():
        try:
            if (task / "stat").read_text().rpartition(")")[2].split()[0] == "R":
                return True
        except OSError:
            continue
    return False


def switches_of(pid):
    """Returns the number of context switches of the process's threads."""
    count = 0
    for task in Path(f"/proc/{pid}/task").iterdir():
        try:
            lines = (task / "status").read_text().splitlines()
        except OSError:
            continue
        count += sum(int(line.split()[1]) for line in lines if "ctxt_switches" in line)
    return count


def calls_of(pid):
    """Returns the number of read and write system calls, including those on sockets. Tracing all calls would distort
    the measurement."""
    lines = Path(f"/proc/{pid}/io").read_text().splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith(("syscr", "syscw")))


def cpu_model():
    """Adds the family and model numbers, because a virtual machine often gives only the name of the product line."""
    fields = dict(re.findall(r"^(.+?)\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.M))
    numbers = f" (family {fields['cpu family']}, model {fields['model']})" if "cpu family" in fields else ""
    return fields.get("model name", "unknown") + numbers


def sync_ms():
    """Returns the median and the 95th percentile of the time that the disk takes to make 4 KiB durable."""
    times = []
    with tempfile.NamedTemporaryFile() as file:
        for _ in range(200):
            begin = time.monotonic()
            os.pwrite(file.fileno(), b"x" * 4096, 0)
            os.fdatasync(file.fileno())
            times.append((time.monotonic() - begin) * 1e3)
    times.sort()
    return statistics.median(times), times[-10]


def machine():
    """Describes the CPU, the number of cores, the load and the disk."""
    median, slow = sync_ms()
    return (f"{cpu_model()}, {os.cpu_count()} cores, load {os.getloadavg()[0]:.1f}; a sync takes "
            f"{median:.2f} ms, one in twenty {slow:.2f} ms")
