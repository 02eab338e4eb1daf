"""How a process talks to the supervisor that forked it, such as `barnabas dev`. For the channel that they share, see
`barnabas.local.processes`.
"""

from __future__ import annotations

import contextlib
import os
from typing import TYPE_CHECKING

import trio

if TYPE_CHECKING:
    from barnabas.runtime.process import StopRequest


async def watch_supervisor(channel: int, stop: StopRequest) -> None:
    """Ask this process to stop when the supervisor is gone. `channel` is the descriptor of this end."""
    await trio.lowlevel.wait_readable(channel)
    stop.request("the supervisor is gone")


def tell_supervisor(channel: int) -> None:
    """Say that this process is ready."""
    with contextlib.suppress(OSError):  # the supervisor is gone; `watch_supervisor` notices that
        os.write(channel, b"r")
