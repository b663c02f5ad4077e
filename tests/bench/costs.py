"""Reads the resource usage of processes from Linux's counters, and describes the machine that they run on."""

import os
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


def machine():
    """Describes the CPU, the number of cores, and how long the disk takes to make 4 KiB durable."""
    lines = Path("/proc/cpuinfo").read_text().splitlines()
    model = next((line.split(":", 1)[1].strip() for line in lines if line.startswith("model name")), "unknown")
    times = []
    with tempfile.NamedTemporaryFile() as file:
        for _ in range(200):
            begin = time.monotonic()
            os.pwrite(file.fileno(), b"x" * 4096, 0)
            os.fdatasync(file.fileno())
            times.append((time.monotonic() - begin) * 1e3)
    times.sort()
    return (f"{model}, {os.cpu_count()} cores, load {os.getloadavg()[0]:.1f}; a sync takes "
            f"{statistics.median(times):.2f} ms, one in twenty {times[-10]:.2f} ms")
