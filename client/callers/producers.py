"""The producers that a task or thread had opened before a consumer. They deliver before the consumer's last commit."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar
from typing import Any, Final
from weakref import WeakMethod

from barnabas.client.callers.signals import GRACE

Delivers = Callable[[float], Any]
"""Waits at most these seconds for a producer's records, and says whether all were written."""
_AFTER_ERROR: Final = 1.0
"""The program is stopping, and the producer's own wait is still to come."""


class Producers:
    """Those of one kind."""

    def __init__(self) -> None:
        self._opened: Final[ContextVar[tuple[WeakMethod[Delivers], ...]]] = ContextVar("producers", default=())

    def add(self, delivers: Delivers) -> None:
        self._opened.set(tuple(map(WeakMethod, dict.fromkeys([*self.all(), delivers]))))

    def all(self) -> list[Delivers]:
        return [delivers for each in self._opened.get() if (delivers := each()) is not None]


def patience_after(error: BaseException | None) -> float:
    return GRACE if error is None else _AFTER_ERROR


ASYNC: Final = Producers()
BLOCKING: Final = Producers()
