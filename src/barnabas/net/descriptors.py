"""The limit on open files and connections, and the errors which say that it is reached.

A process usually starts with a soft limit of 1,024, which is meant for programs that use `select`. Trio does not use
it.
"""

from __future__ import annotations

import errno
from typing import Final

from barnabas import system

SHORTAGES: Final = frozenset({errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM})
"""OS errors that are not caused by the file or the peer: a resource has run out, and may be available later."""

_RESERVE_SHARE: Final = 4
_MAX_RESERVED: Final = 1_000


def raise_limit() -> tuple[int, int]:
    """Raise the soft limit to the hard one. Returns the soft limit before and after. Has no effect if this is
    impossible.
    """
    before = system.open_files_limit()
    system.raise_open_files_limit()
    return before, system.open_files_limit()


def most_for_connections() -> int:
    """Clients get only descriptors below this number, because the logs always need some.

    The system gives out the lowest free number, so a number shows how many are in use.
    """
    limit = system.open_files_limit()
    return limit - min(limit // _RESERVE_SHARE, _MAX_RESERVED)
