"""Handles SIGTERM and SIGINT while a program is still importing its modules.

Process 1 of a container does not receive signals for which it has no handler. So each program calls `heed` first, and
imports the rest afterwards. Nothing has been touched yet, so the process exits immediately.
"""

from __future__ import annotations

import os
import signal
from types import FrameType
from typing import Final

from barnabas import system

SIGNALS: Final = (signal.SIGTERM, signal.SIGINT)


def heed(*, exit_code: int | None = None) -> None:
    """Exit at the next signal, or at a pending one, with `exit_code` or else with the signal's usual code.

    Code that needs to do more installs its own handlers.
    """

    def end(number: int, frame: FrameType | None) -> None:
        os._exit(128 + number if exit_code is None else exit_code)

    for number in SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:  # shells ignore some signals for background jobs
            signal.signal(number, end)
    system.unblock_signals(SIGNALS)


def hold() -> None:
    """Block signals from now on. They stay blocked while another program replaces this process."""
    system.block_signals(SIGNALS)


def leave_interrupts() -> None:
    """From now on Ctrl-C is a KeyboardInterrupt again, for commands that have something to tidy up."""
    if signal.getsignal(signal.SIGINT) is not signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
