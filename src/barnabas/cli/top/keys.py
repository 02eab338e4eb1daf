"""Reads single keys from the terminal while `top` draws."""

from __future__ import annotations

import os
import sys
import termios
import tty
from typing import Final

import trio

_LEAVE: Final = frozenset(b"qQ")


async def wait_for_q() -> None:
    """Return when the user presses `q`, or when the terminal is gone. Without a keyboard, wait until cancelled."""
    if not sys.stdin.isatty():
        await trio.sleep_forever()
    descriptor = sys.stdin.fileno()
    before = termios.tcgetattr(descriptor)
    try:
        tty.setcbreak(descriptor, termios.TCSANOW)
        while True:
            await trio.lowlevel.wait_readable(descriptor)
            keys = os.read(descriptor, 64)
            if not keys or _LEAVE.intersection(keys):
                return
    finally:
        if os.isatty(descriptor):
            termios.tcsetattr(descriptor, termios.TCSANOW, before)
