"""The errors that plugins raise. Any other exception fails the task too, and its status shows the traceback."""

from __future__ import annotations


class ConnectError(Exception):
    """The task cannot go on. The worker restarts it after a back-off."""


class FatalError(ConnectError):
    """The task cannot go on until a person has looked at it, so the worker does not restart it."""


class RetriableError(ConnectError):
    """The other system is down or busy. The worker waits, and then calls the same method with the same arguments."""

    def __init__(self, message: str, *, after: float | None = None) -> None:
        """`after`: seconds to wait. By default the wait grows with each failure in a row."""
        super().__init__(message)
        self.after = after


class SettingError(ValueError):
    """A setting is missing, unknown or has a wrong value."""

    def __init__(self, name: str, problem: str) -> None:
        super().__init__(name, problem)
        self.name = name
        self.problem = problem

    def __str__(self) -> str:
        return self.problem if self.name in self.problem else f"{self.name}: {self.problem}"
