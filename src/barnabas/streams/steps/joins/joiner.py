"""The user's function of a join, and the three kinds of joins."""

from __future__ import annotations

from collections.abc import Callable
from enum import IntEnum
from typing import Any, Literal

import msgspec

Kind = Literal["inner", "left", "outer"]


class Side(IntEnum):
    """The stream or table whose method was called is the left one."""

    LEFT = 0
    RIGHT = 1

    @property
    def other(self) -> Side:
        return Side.RIGHT if self is Side.LEFT else Side.LEFT


class Joiner(msgspec.Struct, frozen=True):
    """`function` takes the left value and the right one."""

    function: Callable[[Any, Any], Any]
    kind: Kind

    def keeps(self, side: Side) -> bool:
        """Whether a value of this side has a result even without a partner."""
        return self.kind == "outer" or (self.kind == "left" and side is Side.LEFT)

    def join(self, side: Side, value: Any, partner: Any) -> Any:
        """The result for a value of this side. It is None if the kind of join needs one of the two that is None."""
        if value is None and (partner is None or not self.keeps(side.other)):
            return None
        if partner is None and not self.keeps(side):
            return None
        return self.function(value, partner) if side is Side.LEFT else self.function(partner, value)
