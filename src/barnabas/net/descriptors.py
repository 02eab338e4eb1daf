"""The limit on open files and connections, and the errors which say that it is reached.

A process usually starts with a soft limit of 1,024, which is meant for programs that use `select`. Trio does not use
it.
"""

from __future__ import annotations

import errno
from contextlib import suppress
from typing import Final

SHORTAGES: Final = frozenset({errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM})
"""OS errors that are not caused by the file or the peer: a resource has run out, and may be available later."""

_FALLBACKS: Final = (1 << 20, 1 << 16, 10_240)
"""Some systems call the hard limit infinite and refuse to set it. macOS takes the last one."""
_RESERVE_SHARE: Final = 4
_MOST_RESERVED: Final = 1_000


def raise_limit() -> tuple[int, int]:
    """Raise the soft limit to the hard one. Returns the soft limit before and after. Has no effect if this is
    impossible.
    """
    before, hard = _limits()
    if before != hard:
        import resource  # noqa: PLC0415 - the client also runs where this module is missing

        for limit in (hard, *(fallback for fallback in _FALLBACKS if fallback > before)):
            with suppress(ValueError, OSError):
                resource.setrlimit(resource.RLIMIT_NOFILE, (limit, hard))
                break
    return before, _limits()[0]


def most_for_connections() -> int:
    """Clients get only descriptors below this number, because the logs always need some.

    The system gives out the lowest free number, so a number shows how many are in use.
    """
    limit = _limits()[0]
    return limit - min(limit // _RESERVE_SHARE, _MOST_RESERVED)


def _limits() -> tuple[int, int]:
    try:
        import resource  # noqa: PLC0415 - the client also runs where this module is missing
    except ImportError:  # not a Unix
        return 1 << 20, 1 << 20
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    infinite = resource.RLIM_INFINITY
    return (1 << 30 if soft == infinite else soft), hard
