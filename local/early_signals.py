"""Handles SIGTERM and SIGINT while a command is still importing its modules.

Process 1 of a container does not receive signals for which it has no handler, so a node needs handlers from its first
line. If the process is the `barnabas` command, importing this module installs them. A node's process executes another
program during startup (`lean.become`). `hold` blocks signals until that program imports this module again.

Nothing has been touched yet, so the process exits immediately. A node exits as if it had stopped cleanly.
"""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Sequence
from types import FrameType
from typing import Final

SIGNALS: Final = (signal.SIGTERM, signal.SIGINT)

NODES: Final = (["server"], ["broker"], ["controller"], ["registry"])
"""The commands that run a cluster node or a schema registry."""
_COMMANDS: Final = ("/barnabas", "/cli/__main__.py")
_NODE_PROGRAMS: Final = ("/cli/lean.py", "/cli/container.py")


def heed(*, exit_code: int | None = None) -> None:
    """Exit at the next signal, or at a pending one, with `exit_code` or else with the signal's usual code.

    Code that needs to do more installs its own handlers.
    """

    def end(number: int, frame: FrameType | None) -> None:
        os._exit(128 + number if exit_code is None else exit_code)

    for number in SIGNALS:
        if signal.getsignal(number) is not signal.SIG_IGN:  # shells ignore some signals for background jobs
            signal.signal(number, end)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)


def hold() -> None:
    """Block signals from now on. They stay blocked while another program replaces this process."""
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)


def leave_interrupts() -> None:
    """From now on Ctrl-C is a KeyboardInterrupt again, for commands that have something to tidy up."""
    if signal.getsignal(signal.SIGINT) is not signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


def starts_node(arguments: Sequence[str]) -> bool:
    """Whether these `barnabas` arguments start a node, unlike a command about a node such as `broker drain 3`."""
    return arguments[:1] in NODES and all(word.startswith("-") for word in arguments[1:2])


def is_command() -> bool:
    """Whether this process is the `barnabas` command, and not a program that only imports it."""
    return sys.argv[0].endswith(_COMMANDS)


def _heed_if_ours() -> None:
    program, *arguments = sys.argv
    if program.endswith(_NODE_PROGRAMS) or (is_command() and starts_node(arguments)):
        heed(exit_code=0)
    elif is_command():
        heed()


_heed_if_ours()
