"""How long clients wait before they try again."""

from __future__ import annotations

from typing import Final

_FIRST: Final = 0.05
_DOUBLINGS: Final = 5
_MOST: Final = 1.0


def retry_pause(retries: int, jitter: float) -> float:
    """Seconds to wait after this many retries.

    The wait doubles each time, up to a limit. `jitter`, from 0 to 1, varies it at random.
    """
    return min(_FIRST * 2.0 ** min(retries, _DOUBLINGS), _MOST) * (0.8 + 0.4 * jitter)
