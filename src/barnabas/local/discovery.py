"""Finds the clusters that `barnabas dev` runs in the subdirectories of the current directory."""

from __future__ import annotations

import os
from pathlib import Path

from barnabas import system


def running_below() -> list[Path]:
    """The subdirectories in which this user runs a cluster. In a place like /tmp, other users have some too."""
    try:
        with os.scandir() as entries:
            running = [Path(entry.name) for entry in entries if entry.is_dir() and is_running(Path(entry.name))]
        return sorted(directory for directory in running if directory.lstat().st_uid == os.geteuid())
    except (FileNotFoundError, PermissionError):
        return []


def other_directories(asked: Path) -> str:
    """The end of a message which says that no cluster runs in `asked`."""
    return "".join(f"; one runs with --dir {directory}" for directory in running_below() if directory != asked)


def is_running(directory: Path) -> bool:
    """`barnabas dev` and its nodes hold this lock until the last of them has exited."""
    if not system.IS_UNIX:
        return False
    try:
        with open(directory / ".dev.lock", "rb", opener=_open_at_once) as lock:
            system.lock_file(lock, shared=True)
    except BlockingIOError:
        return True
    except OSError:
        return False
    return False


def _open_at_once(path: str, flags: int) -> int:
    """A pipe with the lock's name must not stall the command."""
    return os.open(path, flags | os.O_NONBLOCK)
