"""Tells from a frame's last instruction how a `for` statement or a function has ended.

Python gives an iterator no word of that. But it drops the iterator at once, and the instruction that does so for a
`break` cannot raise an exception. Any instruction that is not known here counts as a failure.
"""

from __future__ import annotations

import gc
from enum import Enum, auto
from opcode import opname
from types import FrameType, TracebackType
from typing import Final

_ASKING: Final = frozenset({"FOR_ITER", "GET_AITER"})
_LEAVING: Final = frozenset({"POP_TOP", "POP_ITER", "END_FOR"})
_CALLING: Final = frozenset({"map", "filter", "starmap", "filterfalse", "takewhile", "dropwhile", "groupby"})
RETURNING: Final = frozenset({"RETURN_VALUE", "RETURN_CONST"})
GENERATORS: Final = 0x20 | 0x200
"""The flags of plain and async generators."""


class End(Enum):
    """How a loop, a task or a thread has ended."""

    NOT_YET = auto()
    WELL = auto()
    FAILED = auto()
    PASSED_ON = auto()
    """A loop has returned a value, so the code around it may work on its record."""


def _instruction(frame: FrameType, back: int = 0) -> str:
    return opname[frame.f_code.co_code[frame.f_lasti - 2 * back]]


def _has_failed_in_head(frame: FrameType) -> bool:
    """For `for x in map(parse, consumer)`. Only a traceback shows it, and the search for one is slow."""
    return not _CALLING.isdisjoint(frame.f_code.co_names) and any(
        isinstance(each, TracebackType) and each.tb_lasti == frame.f_lasti for each in gc.get_referrers(frame)
    )


def end_of_function(frame: FrameType) -> End:
    """For a frame that runs no more."""
    return End.WELL if _instruction(frame) in RETURNING else End.FAILED


class Loop:
    """One `for` statement, or one call of `handle`."""

    __slots__ = ("_at", "_code", "end", "retries")

    def __init__(self, frame: FrameType | None = None, *, retries: bool = False) -> None:
        self.retries: Final = retries
        """Whether the loop itself deals with an undecodable record."""
        self._code: Final = None if frame is None else frame.f_code
        self._at: Final = -1 if frame is None else frame.f_lasti
        self.end = End.NOT_YET

    @staticmethod
    def of(frame: FrameType) -> Loop | None:
        """None unless a `for` statement in this frame is using the iterator now."""
        return Loop(frame) if _instruction(frame) in _ASKING else None

    @property
    def is_in_generator(self) -> bool:
        return self._code is not None and bool(self._code.co_flags & GENERATORS)

    def repeats(self, other: Loop | None) -> bool:
        """Whether the other loop's statement has begun again."""
        is_same = other is not None and other is not self and (self._code, self._at) == (other._code, other._at)
        return is_same and self._code is not None

    def dropped_in(self, frame: FrameType | None) -> None:
        """This frame drops the iterator. That says nothing if it is another function's, or a closing generator's."""
        if self.end is not End.NOT_YET or frame is None or frame.f_code is not self._code:
            return
        if frame.f_lasti == self._at:
            self.end = End.FAILED if _has_failed_in_head(frame) else End.WELL
        elif _instruction(frame) in _LEAVING:
            self.end = End.PASSED_ON if _instruction(frame, back=1) == "SWAP" else End.WELL
        elif not (self.is_in_generator and _instruction(frame) in ("YIELD_VALUE", "RESUME")):
            self.end = End.FAILED
