"""The pauses between a service's attempts."""

from collections.abc import Awaitable, Callable

import trio


def pause_after(retries: int, first: float, longest: float) -> float:
    return min(first * 2.0 ** min(retries, 64), longest)


async def retry(
    attempt: Callable[[], Awaitable[bool]], longest: float, jitter: Callable[[], float] = lambda: 0
) -> None:
    """Until an attempt returns True. `jitter`, from 0 to 1, makes a pause up to twice as long."""
    retries = 0
    while not await attempt():
        await trio.sleep(pause_after(retries, 0.05, longest) * (1 + jitter()))
        retries += 1
