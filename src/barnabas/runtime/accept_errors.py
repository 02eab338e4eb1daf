"""Logs periodically that a listener cannot accept connections, and makes it pause before it tries again."""

from __future__ import annotations

import errno
import math
from typing import Final

import trio

from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_RETRY_SECONDS: Final = 0.1
_SAY_AGAIN_SECONDS: Final = 60.0
_TOO_MANY_FILES: Final = (errno.EMFILE, errno.ENFILE)


class AcceptTrouble:
    """One listener's accept failures. `name` is for the log. Unaccepted clients wait in the system's queue."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._said_at = -math.inf

    async def wait_out(self, error: OSError | MemoryError) -> None:
        """Log a failed accept if a log line is due, and pause."""
        now = trio.current_time()
        if now >= self._said_at + _SAY_AGAIN_SECONDS:
            self._said_at = now
            log.error(
                "cannot accept connections",
                listener=self._name,
                reason=str(error) or "out of memory",
                advice=_advice(error),
            )
        await trio.sleep(_RETRY_SECONDS)


def _advice(error: OSError | MemoryError) -> str:
    if isinstance(error, OSError) and error.errno in _TOO_MANY_FILES:
        return "raise the limit of open files (ulimit -Hn, LimitNOFILE), or lower max.connections"
    return "clients wait until this passes"
