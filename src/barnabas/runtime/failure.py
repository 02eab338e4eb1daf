"""The errors that stop a node on purpose."""

from __future__ import annotations

from typing import Final

from barnabas.runtime.settings.provided_values import hidden
from barnabas.storage.disk.disk import StorageError


class NodeFailure(Exception):
    """The node cannot start or continue, for a reason that its user can understand. The text is one line.

    The process writes it to standard error and exits with code 1. Mistakes in the settings are `settings.SettingsError`
    (exit code 2).
    """

    def __str__(self) -> str:
        return hidden(super().__str__())


_EXPECTED: Final = (NodeFailure, StorageError)


def cause_of(error: BaseException) -> BaseException:
    """The only exception in a group, at any depth. Other groups stay groups.

    When a disk fails, several tasks may fail at once. If all the exceptions are NodeFailure or StorageError, the first
    one is returned.
    """
    while isinstance(error, BaseExceptionGroup) and (len(error.exceptions) == 1 or not error.split(_EXPECTED)[1]):
        error = error.exceptions[0]
    return error
