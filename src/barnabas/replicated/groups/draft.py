"""Gathers the records and replies of one decision while its steps run."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from barnabas.protocol.errors import WireError
from barnabas.replicated.answers import Answer, Decision, OnceWaiter, Waiter
from barnabas.replicated.groups.events import GroupEvent, GroupListener, nobody_listens
from barnabas.replicated.records import CoordinatorRecord
from barnabas.replicated.runtime import Result


class Draft:
    """The time of a decision, and its records and replies so far. `may_see`: see `Caller`.

    `now` is in seconds of the monotonic clock, and `now_ms` is the wall clock in ms. `listener` gets the events.
    """

    __slots__ = ("_listener", "answers", "may_be_split", "may_see", "now", "now_ms", "records")

    def __init__(self, now: float, now_ms: int, listener: GroupListener = nobody_listens) -> None:
        self.now = now
        self.now_ms = now_ms
        self._listener = listener
        self.may_see: Callable[[str], bool] = lambda topic: True
        self.records: list[CoordinatorRecord] = []
        self.may_be_split = False
        """Whether the records may take several batches, because a crash between them does no harm."""
        self.answers: list[Answer] = []

    def answer(self, waiter: Waiter, response: Any) -> None:
        """Send this answer once the decision is committed."""
        self.answers.append((waiter, response))

    def tell(self, event: GroupEvent) -> None:
        """Pass on this event once the decision is committed. If it never is, the event is dropped."""
        self.answer(OnceWaiter(self._listener, _ignore), event)

    def decision(self, *, atomic: bool = True) -> Decision:
        """The finished decision. `atomic`: all records or none, see `Result`."""
        return Result(self.records, self.answers, atomic and not self.may_be_split)


def _ignore(error: WireError) -> None:
    pass


def answered(waiter: Waiter, response: Any) -> Decision:
    """A decision that only answers and writes no records."""
    return Result((), [(waiter, response)])
