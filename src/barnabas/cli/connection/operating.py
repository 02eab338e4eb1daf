"""Runs an operation for a command, and prints on standard error what the operation reports."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from typing import TypeVar

from barnabas.cli.connection.access import Access
from barnabas.cli.connection.session import with_admin
from barnabas.cli.terminal.progress import is_watched, progress_bar
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import Admin
from barnabas.operations.events import Event, LeftMoving, Notice, Progress, Report

T = TypeVar("T")


class Printer:
    """A line for each notice, and a bar while bytes are copied or read."""

    def __init__(self, title: str = "moving") -> None:
        self._title = title
        self._bar = ExitStack()
        self._advance: Callable[[int], None] | None = None

    def report(self, event: Event) -> None:
        """Show one event."""
        match event:
            case Notice(text, is_warning):
                say(f"barnabas: warning: {text}" if is_warning else text, err=True)
            case Progress(is_last=True):
                self.close()
            case Progress(copied, total):
                if self._advance is None:
                    bar = progress_bar(self._title, max(total, 1), watched=is_watched(prints=False))
                    self._advance = self._bar.enter_context(bar)
                self._advance(copied)
            case LeftMoving(throttled):
                self.close()
                limit = ", with their limit until `barnabas reassign verify` removes it" if throttled else ""
                say(f"barnabas: the moves go on{limit}; `barnabas reassign list` shows them", err=True)

    def close(self) -> None:
        """Remove the bar."""
        self._bar.close()
        self._advance = None


def operate(access: Access, work: Callable[[Admin, Report], Awaitable[T]], title: str = "moving") -> T:
    """Run `work` with an open Admin, and with a `report` that prints. `title` is that of its bar."""
    printer = Printer(title)
    try:
        return with_admin(access, lambda admin: work(admin, printer.report))
    finally:
        printer.close()
