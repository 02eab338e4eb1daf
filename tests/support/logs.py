"""What is logged while a test looks."""

from __future__ import annotations

from collections.abc import Iterator, MutableMapping
from contextlib import contextmanager
from threading import get_ident
from typing import Any

import structlog
from structlog import testing


@contextmanager
def capture_logs(*, every_thread: bool = False) -> Iterator[list[MutableMapping[str, Any]]]:
    """As structlog's own, but only what this thread logs: others may have nodes that an earlier test has left.

    structlog's own also leaves structlog set up. Nodes that later tests embed would then print all their events.
    """
    before, thread = structlog.is_configured(), get_ident()

    def of_this_thread(_logger: Any, _level: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
        if not every_thread and get_ident() != thread:
            raise structlog.DropEvent
        return event

    try:
        with testing.capture_logs([of_this_thread]) as events:
            yield events
    finally:
        if not before:
            structlog.reset_defaults()
