"""Work that outlasts a request: it shows its progress, and can be stopped."""

from __future__ import annotations

import secrets
import time
from collections import deque
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

import trio

from barnabas.console.frame.problems import Problem, explain, is_expected
from barnabas.operations.events import Event, LeftMoving, Notice, Progress
from barnabas.operations.wording import bytes_text
from barnabas.runtime.logging import get_logger
from barnabas.service.access.permissions import Permission

log = get_logger(__name__)


@dataclass(eq=False, slots=True)
class Job:
    """The work reports to it, and the pages read it."""

    title: str
    shown_with: Permission
    """Without it, the user no longer sees the job."""
    command: str = ""
    then: str = ""
    """Where the user goes afterwards."""
    template: str = ""
    """Shows the result. It gets `job` and the context."""
    context: Mapping[str, Any] = field(default_factory=dict)
    is_change: bool = False
    """A change goes on when its user has left. Other work ends with the link."""
    id: str = field(default_factory=lambda: secrets.token_hex(8))
    url: str = ""
    began_ms: int = field(default_factory=lambda: int(time.time() * 1000))
    state: Literal["running", "done", "stopped", "failed"] = "running"
    done: float = 0
    total: float | None = None
    text: str = ""
    notes: deque[Notice] = field(default_factory=lambda: deque(maxlen=200))
    result: Any = None
    problem: Problem | None = None
    ended: trio.Event = field(default_factory=trio.Event)
    _scope: trio.CancelScope = field(default_factory=trio.CancelScope)

    @property
    def is_running(self) -> bool:
        return self.state == "running"

    def progress(self, done: float, total: float | None = None, text: str = "") -> None:
        """Say how far the work is. Without a total, the bar shows only that it goes on."""
        self.done, self.total, self.text = done, total, text

    def note(self, text: str, warning: bool = False) -> None:
        """Add a line for the user."""
        self.notes.append(Notice(text, warning))

    def report(self, event: Event) -> None:
        """The `report` for an operation."""
        match event:
            case Notice():
                self.notes.append(event)
            case Progress(copied, total):
                self.progress(copied, total, f"{bytes_text(copied)} of {bytes_text(total)} copied")
            case LeftMoving(throttled):
                limit = ", with their limit until `barnabas reassign verify` removes it" if throttled else ""
                self.note(f"The moves that have begun go on{limit}.", warning=True)

    def stop(self) -> None:
        """Cancel the work."""
        self._scope.cancel()

    async def run(self, work: Callable[[Job], Awaitable[str | None]], after: Callable[[], Awaitable[None]]) -> None:
        """Do the work, and then `after`, however the work has ended."""
        state: Literal["done", "stopped", "failed"] = "stopped"
        try:
            try:
                with self._scope:
                    self.text = await work(self) or self.text
                    state = "done"
            except Exception as error:
                if not is_expected(error):
                    log.exception("a job failed", job=self.title)
                state, self.problem = "failed", explain(error)
            await after()
        finally:
            self.state = state
            self.ended.set()
