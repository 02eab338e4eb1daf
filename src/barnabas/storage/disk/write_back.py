"""Starts writing new records to disk steadily, a few megabytes at a time.

Left alone, Linux gathers them for half a minute, and then writes gigabytes at once. Meanwhile a sync of any other file
waits, and so may a write that only goes to memory. This module makes nothing durable; `Flush` does that.
"""

from __future__ import annotations

import ctypes
from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Final

from barnabas import system

if TYPE_CHECKING:
    from barnabas.storage.disk.disk import File

PORTION: Final = 8 * 1024 * 1024
"""Bytes per file."""
_SYNC_FILE_RANGE_WRITE: Final = 2


def begin_writing(file: File, position: int, size: int) -> None:
    """Ask the system to write this part now. It may wait a little, so call it in a thread.

    A failing disk is noticed by the next sync of the file.
    """
    call = _sync_file_range()
    if call is not None and file.fd >= 0:
        call(file.fd, position, size, _SYNC_FILE_RANGE_WRITE)


@cache
def _sync_file_range() -> Callable[[int, int, int, int], int] | None:
    """Linux's function, which Python's `os` lacks."""
    if not system.IS_LINUX:
        return None
    found = getattr(ctypes.CDLL(None), "sync_file_range", None)
    if found is not None:
        found.argtypes = (ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint)
    return found
