"""`Transform` and `Predicate`: the classes that change or choose single records."""

from __future__ import annotations

from typing import TypeVar

from barnabas.connect.api.settings import Plugin, S
from barnabas.connect.data import Record

R = TypeVar("R", bound=Record)


class Transform(Plugin[S]):
    """Each task has an instance of its own, and calls it in its own thread."""

    def apply(self, record: R) -> R | None:
        """The record that takes this one's place, or `None` to drop it. Raise DataError if the record is at fault.

        Leave the record and its value as they are, and change `record.copy()`: the connector may still need them.
        """
        raise NotImplementedError


class Predicate(Plugin[S]):
    """Chooses the records to which a transform applies."""

    def test(self, record: Record) -> bool:
        """Whether the record is chosen."""
        raise NotImplementedError
