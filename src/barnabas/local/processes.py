"""The nodes of a development cluster as child processes of the supervisor: how they are forked, and their state.

Each child has its own log file and its own session, so that Ctrl-C reaches only the supervisor. The child and the
supervisor share a socket pair, called the channel. The child sends a byte when it is ready. It stops when it reads end
of file, because that means the supervisor has exited or was killed.
"""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import Any, Literal

from barnabas import system
from barnabas.local import early_signals
from barnabas.local.children import exit_after
from barnabas.local.layout import NodeSpec

State = Literal["starting", "ready", "not ready", "paused", "stopping", "stopped", "died"]

NodeMain = Callable[[NodeSpec, int], int]
"""Runs one node in the forked child: its spec and the descriptor of the channel -> exit code."""

SIGNALS = system.STOP_SIGNALS
LAST_BYTES = 16_384


@dataclass(slots=True)
class Node:
    """The supervisor's knowledge of one node. Times are monotonic seconds."""

    spec: NodeSpec
    pid: int | None = None
    state: State = "stopped"
    channel: socket.socket | None = None
    status: dict[str, Any] = field(default_factory=dict)
    """The node's last status."""
    was_ready: bool = False
    """Whether the node has become ready during this run."""
    asked_to_stop: bool = False
    started_at: float = 0.0
    log_start: int = 0
    """The position in the log file at which this run begins."""
    ended: str = ""
    """How its last run ended: an exit code or a signal."""
    early_deaths: int = 0
    """How often in a row it died soon after it was started."""
    restart_at: float | None = None
    waiting_for_exit: list[socket.socket] = field(default_factory=list)

    @property
    def name(self) -> str:
        return self.spec.name

    def signal(self, number: signal.Signals) -> None:
        """Send the node a signal. Does nothing if it has exited."""
        if self.pid is not None:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def last_words(self) -> str:
        """The node's output after its last log event, which says why it failed. Of a traceback, only the last line."""
        try:
            with self.spec.log_file.open("rb") as log:
                size = log.seek(0, os.SEEK_END)
                log.seek(max(self.log_start, size - LAST_BYTES))
                lines = log.read().decode("utf-8", "replace").strip().splitlines()
        except OSError:
            return ""
        if size - self.log_start > LAST_BYTES:
            del lines[:1]  # only its end was read
        words = list(takewhile(lambda line: not line.startswith("{"), reversed(lines)))[::-1]
        return words[-1] if any('  File "' in line for line in words) else "\n".join(words)


def fork(node: Node, main: NodeMain, shed: Callable[[], None]) -> None:
    """Start the node's process. `shed` runs in the child and closes the descriptors that only the supervisor needs."""
    ours, theirs = socket.socketpair()
    node.log_start = _size(node.spec.log_file)
    sys.stdout.flush()
    sys.stderr.flush()
    # A signal that reached the child while it still has the supervisor's handlers would be lost.
    system.block_signals(SIGNALS)
    try:
        pid = os.fork()
        if pid == 0:
            exit_after(partial(_become, node.spec, main, shed, ours, theirs))
    finally:
        system.unblock_signals(SIGNALS)
    theirs.close()
    node.pid, node.channel, node.state = pid, ours, "starting"
    node.was_ready, node.asked_to_stop, node.restart_at, node.status = False, False, None, {}


def _become(
    spec: NodeSpec, main: NodeMain, shed: Callable[[], None], ours: socket.socket, theirs: socket.socket
) -> int:
    """In the child: run the node."""
    os.setsid()
    signal.set_wakeup_fd(-1)
    for number in (signal.SIGHUP, signal.SIGCHLD):
        signal.signal(number, signal.SIG_DFL)
    early_signals.heed(exit_code=0)
    system.unblock_signals(SIGNALS)
    ours.close()
    shed()
    _redirect(spec.log_file)
    return main(spec, theirs.fileno())


def _redirect(log_file: Path) -> None:
    log = os.open(log_file, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    null = os.open(os.devnull, os.O_RDONLY)
    os.dup2(null, 0)
    os.dup2(log, 1)
    os.dup2(log, 2)
    os.close(null)
    os.close(log)


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0
