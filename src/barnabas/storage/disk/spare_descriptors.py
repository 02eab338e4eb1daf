"""Spare file descriptors for operations that open a file or folder only briefly.

If the clients or the logs have used up all descriptors, the process could otherwise not even replace a checkpoint.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Lock
from typing import Final

_COUNT: Final = 8

_spares: Final[list[int]] = []
_lock: Final = Lock()


def keep_spares() -> None:
    """Open as many spare descriptors as there should be, or as many as possible."""
    with _lock:
        try:
            while len(_spares) < _COUNT:
                _spares.append(os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC))
        except OSError:
            return  # the next call tries again


@contextmanager
def spares_given_up() -> Iterator[None]:
    """Free the spare descriptors for other files while the block runs."""
    with _lock:
        while _spares:
            os.close(_spares.pop())
    try:
        yield
    finally:
        keep_spares()
