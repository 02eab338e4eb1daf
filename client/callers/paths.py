"""Tells whether a program has caught an exception since it read records, where no `for` statement can say so.

Python keeps no trace of a caught exception. But the bytecode shows which paths lead on from the read.
"""

from __future__ import annotations

import dis
from collections.abc import Iterator
from enum import IntEnum, auto
from functools import lru_cache
from types import CodeType, FrameType
from typing import Any, Final

from barnabas.client.callers.frames import GENERATORS, RETURNING

Trail = tuple[tuple[CodeType, int], ...]
"""Where each of the program's running functions stands, the innermost first."""
RUNNERS: Final = frozenset({"threading", "concurrent", "multiprocessing", "trio", "anyio", "outcome"})
_ALWAYS_JUMPING: Final = frozenset({"JUMP_FORWARD", "JUMP_BACKWARD", "JUMP_BACKWARD_NO_INTERRUPT"})
_WITHOUT_NEXT: Final = RETURNING | _ALWAYS_JUMPING | {"RAISE_VARARGS", "RERAISE"}


class Caught(IntEnum):
    """The evidence of a caught exception."""

    NO = auto()
    PERHAPS = auto()
    """The program has left a `with` or a `try` that can swallow one."""
    LIKELY = auto()
    """That was an `except` or a `suppress` around a loop of reads."""
    SURELY = auto()
    """No path leads on without one, as in a `while True` without a `break`."""


def trail_of(frame: FrameType | None) -> Trail:
    """It ends where the task or thread began."""
    trail = []
    while frame is not None:
        module = frame.f_globals.get("__name__", "")
        if not module.startswith(("barnabas.", "asyncio.tasks")):
            if (package := module.partition(".")[0]) in RUNNERS or package == "asyncio":
                break
            trail.append((frame.f_code, frame.f_lasti))
        frame = frame.f_back
    return tuple(trail)


@lru_cache(maxsize=256)
def caught_between(read: Trail, now: Trail) -> Caught:
    """`now` is empty if the task or thread has returned."""
    running, found, is_in_loop = dict(reversed(now)), Caught.NO, False
    for code, offset in read:
        paths = _Paths(code)
        start = paths.instruction(offset)
        if code.co_flags & GENERATORS and code not in running:
            if only_fails(read) and code is read[0][0] and not paths.returns & paths.after(start):
                return Caught.SURELY
            continue
        here = {paths.instruction(running[code])} if code in running else set()
        still_around = {each for at in here for each in paths.handlers(at)}
        if not (here | paths.returns) & paths.after(start):
            return Caught.SURELY
        loops = paths.loops(start)
        for handler in paths.handlers(start):
            if handler not in still_around and (here or paths.returns) & paths.after(handler):
                ends_loop = is_in_loop or any(handler in paths.handlers(each) for each in loops)
                catches = paths.is_except(handler) or "suppress" in code.co_names
                found = max(found, Caught.LIKELY if ends_loop and catches else Caught.PERHAPS)
        if here:  # a signal's handler may have interrupted the loop
            return max(found, Caught.PERHAPS) if any(start in paths.after(at) for at in here) else found
        is_in_loop |= bool(loops)
    return found


@lru_cache(maxsize=256)
def only_fails(read: Trail) -> bool:
    """Whether a generator has read for a `for` statement without a `break` or a `return`."""
    for code, offset in read[1:2]:
        if not code.co_flags & GENERATORS and {"islice", "zip", "takewhile"}.isdisjoint(code.co_names):
            paths = _Paths(code)
            return paths.has_no_way_out(paths.instruction(offset))
    return False


@lru_cache(maxsize=256)
def will_raise_again(code: CodeType, offset: int) -> bool:
    """For a function that handles an exception: whether it is in a `finally`, or an `except` that ends with `raise`."""
    paths = _Paths(code)
    return not (paths.dismissals | paths.returns) & paths.after(paths.instruction(offset))


@lru_cache(maxsize=256)
def handles_exception(code: CodeType, offset: int) -> bool:
    """Whether this instruction is in an `except`, or in the copy of a `finally` that runs for an exception."""
    paths = _Paths(code)
    targets = list(paths.targets(paths.instruction(offset)))
    # Each enclosing `try` adds a handler and its guard. A guard without its handler is that of a running one.
    return sum(map(paths.ends_handling, targets)) > len(list(paths.handlers(paths.instruction(offset))))


class _Paths:
    """The control flow of one function. Instructions go by their offsets."""

    def __init__(self, code: CodeType) -> None:
        bytecode: Any = dis.Bytecode(code)
        self._table: Final = bytecode.exception_entries
        self._names: Final[dict[int, str]] = {each.offset: each.opname for each in bytecode}
        self._jumps: Final[dict[int, int]] = {it.offset: it.argval for it in bytecode if it.opcode in dis.hasjrel}
        self._sources: Final = {each.offset: (each.opname, each.positions) for each in bytecode}
        self._next: Final = dict(zip(self._names, list(self._names)[1:], strict=False))
        self.returns: Final = {at for at, name in self._names.items() if name in RETURNING}
        self.dismissals: Final = {at for at, name in self._names.items() if name == "POP_EXCEPT"}

    def instruction(self, offset: int) -> int:
        """A frame may point at the cache behind its instruction."""
        return max(at for at in self._names if at <= offset)

    def targets(self, at: int) -> Iterator[int]:
        """Where an exception goes from here, the innermost first."""
        while entry := next((each for each in self._table if each.start <= at < each.end), None):
            at = entry.target
            yield at

    def handlers(self, at: int) -> Iterator[int]:
        return (each for each in self.targets(at) if self._names[each] == "PUSH_EXC_INFO")

    def ends_handling(self, target: int) -> bool:
        """Python guards the body of each handler with code that restores the earlier exception."""
        return self._names[target] == "COPY" and self._next[target] in self.dismissals

    def is_except(self, handler: int) -> bool:
        return self._names[self._next[handler]] != "WITH_EXCEPT_START"

    def loops(self, inside: int) -> list[int]:
        """Where the loops around this instruction begin. An `await` is none."""
        later = self.after(inside)
        # The condition of a `while` may be compiled twice, first in front of the loop.
        inside = max(at for at in later if self._sources[at] == self._sources[inside])
        return [to for at, to in self._jumps.items() if to <= inside < at and at in later and self._names[to] != "SEND"]

    def has_no_way_out(self, asking: int) -> bool:
        """For the instruction with which a `for` statement gets its next item."""
        setting_up = ("SEND", "LOAD_CONST", "LOAD_COMMON_CONSTANT", "PUSH_NULL")
        head = max(at for at, name in self._names.items() if at <= asking and name not in setting_up)
        body = self.after(self._next[head], until=head)
        top = head - 2 if self._names.get(head - 2) == "EXTENDED_ARG" else head
        return self._names[head] in ("FOR_ITER", "GET_ANEXT") and min(body) >= top and self._jumps.get(max(body)) == top

    def after(self, start: int, until: int = -1) -> set[int]:
        """All that can run from here on without a new exception."""
        found, waiting = set[int](), [start]
        while waiting:
            if (at := waiting.pop()) not in found and at != until:
                found.add(at)
                if at in self._jumps and self._names[at] != "END_ASYNC_FOR":
                    waiting.append(self._jumps[at])
                if at in self._next and self._names[at] not in _WITHOUT_NEXT:
                    waiting.append(self._next[at])
                if self._names[at] == "GET_ANEXT":  # an `async for` ends through a handler
                    waiting += [each.target for each in self._table if each.start <= at < each.end]
        return found
