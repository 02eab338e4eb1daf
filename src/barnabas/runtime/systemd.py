"""Tells systemd how the node is doing, if systemd has started it with `Type=notify` (sd_notify).

The unit counts as started when the node is ready, so a restart returns when the node serves again. While a node starts
or stops, it asks for more time repeatedly. Recovering logs may take a long time, and a node that is still working must
not be killed. If the event loop hangs, the requests stop, and the unit's timeouts apply.

With `WatchdogSec=`, a node that has been ready also pings systemd from its event loop. It goes on while it is not
ready, because a restart would not bring back other nodes.
"""

from __future__ import annotations

import os
import socket
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from math import inf
from typing import Final

import trio

from barnabas.runtime.logging import get_logger
from barnabas.runtime.process import StopRequest

log = get_logger(__name__)

_VARIABLE: Final = "NOTIFY_SOCKET"
_INTERVAL: Final = 0.25
_REPEAT: Final = 5.0
_PINGS: Final = 6
"""In each period of the watchdog."""
_MORE_TIME: Final = "EXTEND_TIMEOUT_USEC=30000000"
"""The time runs from when systemd gets the message."""


async def keep_systemd_informed(
    missing: Callable[[], Sequence[str]], stop: StopRequest, environment: Mapping[str, str] = os.environ
) -> None:
    """Report until cancelled. Returns at once if systemd is not listening. `missing` says what the node waits for."""
    address = environment.get(_VARIABLE, "")
    if not address:
        return
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as channel:
        channel.setblocking(False)
        try:
            channel.connect(f"\0{address[1:]}" if address.startswith("@") else address)
            await _report(channel, missing, stop, float(environment.get("WATCHDOG_USEC") or inf) / 1e6)
        except OSError as error:
            log.warning("systemd cannot be told about the node", socket=address, reason=error.strerror)


async def _report(
    channel: socket.socket, missing: Callable[[], Sequence[str]], stop: StopRequest, watchdog: float
) -> None:
    was_ready, told, repeat_at = False, "", inf
    pinged_at = trio.current_time()
    while True:
        lacks = missing()
        if stop.requested:
            lines = ["STOPPING=1", f"STATUS=stopping: {stop.reason}", _MORE_TIME]
        elif lacks:
            lines = [f"STATUS=waiting for {lacks[0]}", *([] if was_ready else [_MORE_TIME])]
        else:
            lines = ["STATUS=ready", "READY=1"]
        if (text := "\n".join(lines)) != told or trio.current_time() >= repeat_at:
            with suppress(BlockingIOError):  # systemd is busy: send it again
                channel.send(text.encode())
                told, was_ready = text, was_ready or not lacks
                repeat_at = trio.current_time() + _REPEAT if _MORE_TIME in lines else inf
        if was_ready and trio.current_time() >= pinged_at + watchdog / _PINGS:
            with suppress(BlockingIOError):
                channel.send(b"WATCHDOG=1")
                pinged_at = trio.current_time()
        await trio.sleep(_INTERVAL)
