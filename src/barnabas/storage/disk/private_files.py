"""Which files of a log directory only the node's user may read: those of the metadata log, which hold credentials."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from typing import Final

_PRIVATE: Final = "__cluster_metadata-"
"""The metadata log's folder begins like this, and so do the copies that a restore leaves next to it."""
_OF_OTHERS: Final = stat.S_IRWXG | stat.S_IRWXO


def mode_of(path: str, usual: int) -> int:
    """The mode for a new file or folder with this path in a log directory."""
    return usual & ~_OF_OTHERS if path.startswith(_PRIVATE) else usual


def close_to_others(directory: str) -> list[str]:
    """Take other users' access to existing private files away. Returns a line for each file where this fails."""
    failures: list[str] = []
    for path in _private_paths(directory):
        try:
            if (mode := stat.S_IMODE(os.stat(path).st_mode)) & _OF_OTHERS:
                os.chmod(path, mode & ~_OF_OTHERS)
        except FileNotFoundError:
            continue
        except OSError as error:
            failures.append(f"{path}: {error.strerror}")
    return failures


def _private_paths(directory: str) -> Iterator[str]:
    _, folders, _ = next(os.walk(directory), ("", [], []))
    for name in folders:
        if name.startswith(_PRIVATE):
            for folder, _, files in os.walk(os.path.join(directory, name)):
                yield folder
                yield from (os.path.join(folder, file) for file in files)
