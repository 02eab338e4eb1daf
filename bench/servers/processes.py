"""What Linux knows about a process: its CPU time, its memory and its files."""

from __future__ import annotations

import contextlib
import ctypes
import os
import time
from pathlib import Path

_LIBC = ctypes.CDLL(None)


def cpu_of(pid: int) -> float:
    """Seconds of user and system time, of all threads. /proc counts in steps of 10 ms, too coarse for short turns."""
    clock = ctypes.c_int()
    if _LIBC.clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise ProcessLookupError(f"process {pid} is gone")
    return time.clock_gettime(clock.value)


def family_cpu_of(pid: int) -> float:
    """`cpu_of` the process and all its descendants, including those that have ended."""
    seconds = 0.0
    for member in family_of(pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the process has just ended
            of_children = Path(f"/proc/{member}/stat").read_bytes().rpartition(b")")[2].split()[13:15]
            seconds += cpu_of(member) + sum(map(int, of_children)) / os.sysconf("SC_CLK_TCK")
    return seconds


def compiler_cpu_of(pid: int) -> float:
    """Seconds that a JVM's just-in-time compilers have used. Other processes have no such threads."""
    nanoseconds = 0
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has just ended
            if "CompilerThre" in (thread / "comm").read_text():
                nanoseconds += int((thread / "schedstat").read_text().split()[0])
    return nanoseconds / 1e9


def rss_of(pid: int) -> float:
    """Resident memory, in MB."""
    return _megabytes(pid, "VmRSS:")


def peak_rss_of(pid: int) -> float:
    """The most resident memory that the process has had, in MB."""
    return _megabytes(pid, "VmHWM:")


def pss_of(pid: int) -> float:
    """Resident memory in MB, with each shared page divided among its processes. So the figures can be added."""
    return _megabytes(pid, "Pss:", "smaps_rollup")


def disk_reads_of(pid: int) -> int:
    """The bytes that the process has read from a disk, and not from the page cache."""
    return int(dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())["read_bytes"])


def open_files_of(pid: int) -> int:
    """Sockets count too."""
    return len(list(Path(f"/proc/{pid}/fd").iterdir()))


def family_of(pid: int) -> list[int]:
    """The process and all its descendants."""
    children: dict[int, list[int]] = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the process has just ended
            parent = int(stat.read_bytes().rpartition(b")")[2].split()[1])
            children.setdefault(parent, []).append(int(stat.parent.name))
    family = [pid]
    for member in family:
        family.extend(children.get(member, ()))
    return family


def _megabytes(pid: int, field: str, file: str = "status") -> float:
    for line in Path(f"/proc/{pid}/{file}").read_text().splitlines():
        if line.startswith(field):
            return int(line.split()[1]) / 1024
    raise ProcessLookupError(f"process {pid} is gone")
