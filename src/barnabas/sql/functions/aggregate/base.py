"""The form of an aggregate."""

from __future__ import annotations

import abc
from typing import Any


class Aggregator(abc.ABC):
    """One call of an aggregate function. A state is plain data that a store keeps, so its layout is a storage format.

    No method changes a state: the old one may still wait in a cache.
    """

    takes_nulls = False
    """Whether `add` and `undo` also see rows in which an argument is null."""
    ordered = False
    """Whether `add` gets a last argument that grows with each row, to order the rows of two sessions that merge."""
    is_plain_total = False
    """The state is a number to which `add` adds the value, so generated code needs no call."""

    @abc.abstractmethod
    def initial(self) -> Any: ...

    @abc.abstractmethod
    def add(self, state: Any, *values: Any) -> Any: ...

    @abc.abstractmethod
    def merge(self, earlier: Any, later: Any) -> Any:
        """The state of a session that joins two others."""

    def max_kept(self) -> int | None:
        """The length at which a state takes no more values, although the result needs them."""
        return None

    def result(self, state: Any) -> Any:
        return state


class Undoable(Aggregator):
    """An aggregate that works on tables, where a row's old value must leave the group."""

    @abc.abstractmethod
    def undo(self, state: Any, *values: Any) -> Any: ...
