"""Reads file data only if it is in the page cache: preadv2 with RWF_NOWAIT.

Python offers this as `os.preadv`, except in builds for old systems such as conda-forge's. Those call the C library.
"""

from __future__ import annotations

import ctypes
import os
from collections.abc import Callable
from typing import TypeAlias

from barnabas import system

ReadCached: TypeAlias = Callable[[int, bytearray, int], int]
"""Takes a descriptor, the buffer to fill and the position in the file. Returns how many bytes there were. Raises
BlockingIOError if it would have to wait for the disk, and OSError.
"""


def _by_python() -> ReadCached | None:
    if not hasattr(os, "RWF_NOWAIT"):
        return None
    preadv, nowait = os.preadv, os.RWF_NOWAIT
    return lambda fd, buffer, position: preadv(fd, (buffer,), position, nowait)


def by_c_library() -> ReadCached | None:
    """On Linux with glibc 2.26 or newer."""
    if not system.IS_LINUX:
        return None

    class Piece(ctypes.Structure):
        _fields_ = (("base", ctypes.c_void_p), ("size", ctypes.c_size_t))

    preadv = getattr(ctypes.CDLL(None, use_errno=True), "preadv64v2", None)
    if preadv is None:
        return None
    preadv.argtypes = (ctypes.c_int, ctypes.POINTER(Piece), ctypes.c_int, ctypes.c_int64, ctypes.c_int)
    preadv.restype = ctypes.c_ssize_t
    nowait = 8

    def read(fd: int, buffer: bytearray, position: int) -> int:
        held = ctypes.c_char.from_buffer(buffer)
        count: int = preadv(fd, Piece(ctypes.addressof(held), len(buffer)), 1, position, nowait)
        if count < 0:
            error = ctypes.get_errno()
            raise OSError(error, os.strerror(error))
        return count

    return read


read_cached = _by_python() or by_c_library()
"""None where the system cannot tell what is in memory."""
