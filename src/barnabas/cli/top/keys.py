"""Reads single keys from the terminal while `top` draws."""

from __future__ import annotations

import os
import sys
from typing import Final

import trio

from barnabas import system

_LEAVE: Final = frozenset(b"qQ")


async def wait_for_q() -> None:
    """Return when the user presses `q`, or when the terminal is gone. Without a Unix terminal, never return."""
    if not (system.IS_UNIX and sys.stdin.isatty()):
        await trio.sleep_forever()
    descriptor = sys.stdin.fileno()
    with system.single_keys(descriptor):
        while True:
            await trio.lowlevel.wait_readable(descriptor)
            keys = os.read(descriptor, 64)
            if not keys or _LEAVE.intersection(keys):
                return
