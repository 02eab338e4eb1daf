"""Matches names against a parsed pattern, with a nondeterministic automaton that becomes deterministic with use.

A transition between states either consumes a character or is empty. Some empty transitions require an anchor to hold.
The matcher follows all states that a name can have reached. It remembers where a set of states leads with a character,
so most characters cost one look-up. No character costs more than the number of states.
"""

from __future__ import annotations

from typing import Final, TypeAlias

from barnabas.replicated.patterns.charset import CharSet
from barnabas.replicated.patterns.syntax import PatternError, parse
from barnabas.replicated.patterns.tree import Anchor, Choice, Node, Repeat, Sequence

_MAX_STATES: Final = 10_000
_MAX_REMEMBERED: Final = 200_000
"""The total number of states in the cache: a few MB."""
_NOTHING: Final = CharSet()
_NOWHERE: Final = -1

_Key: TypeAlias = tuple[frozenset[int], str]
"""States, and the character before them: '' at the start, otherwise one that represents its kind (see `_kind`)."""


class Pattern:
    """A compiled pattern. Raises `PatternError` if the text is not a valid one."""

    def __init__(self, text: str) -> None:
        self._states = _States()
        accept = self._states.add_final()
        start = self._states.add(parse(text), accept)
        self._accept: Final = accept
        self._start: Final[_Key] = frozenset([start]), ""
        self._steps: dict[tuple[_Key, str], _Key] = {}
        self._ends: dict[_Key, bool] = {}
        self._remembered = 0

    def matches(self, name: str) -> bool:
        """Whether the whole of this name matches."""
        key, steps = self._start, self._steps
        for char in name:
            following = steps.get((key, char))
            if following is None:
                following = self._step(key, char)
            if not following[0]:
                return False
            key = following
        return self._is_end(key)

    def _step(self, key: _Key, char: str) -> _Key:
        if self._remembered >= _MAX_REMEMBERED:
            self._steps.clear()
            self._ends.clear()
            self._remembered = 0
        states, previous = key
        reached = self._states.closure(states, previous, char)
        following = (
            frozenset(self._states.next[state] for state in reached if char in self._states.chars[state]),
            _kind(char),
        )
        self._steps[key, char] = following
        self._remembered += 1 + len(following[0])
        return following

    def _is_end(self, key: _Key) -> bool:
        found = self._ends.get(key)
        if found is None:
            found = self._ends[key] = self._accept in self._states.closure(*key, "")
        return found


class _States:
    """The automaton's states, by number. They are built from the end: each part is told which state follows it."""

    def __init__(self) -> None:
        self.chars: list[CharSet] = []
        """The characters that lead to `next`. Empty if the state only leads to others without a character."""
        self.next: list[int] = []
        self.free: list[tuple[int, ...]] = []
        """The states that it leads to without a character, if its anchor holds."""
        self.anchor: list[Anchor | None] = []

    def add_final(self) -> int:
        return self._new(_NOTHING, _NOWHERE)

    def add(self, node: Node, then: int) -> int:
        """Add states for this part of the pattern, followed by `then`. Returns the first one."""
        match node:
            case Anchor():
                return self._new(_NOTHING, _NOWHERE, (then,), node)
            case Sequence(parts):
                for part in reversed(parts):
                    then = self.add(part, then)
                return then
            case Choice(options):
                return self._new(_NOTHING, _NOWHERE, tuple(self.add(option, then) for option in options))
            case Repeat(part, least, most):
                return self._add_repeat(part, least, most, then)
            case CharSet():
                return self._new(node, then)

    def _add_repeat(self, part: Node, least: int, most: int | None, then: int) -> int:
        first = then
        if most is None:
            first = self._new(_NOTHING, _NOWHERE)
            self.free[first] = self.add(part, first), then
        else:
            for _ in range(most - least):
                first = self._new(_NOTHING, _NOWHERE, (self.add(part, first), then))
        for _ in range(least):
            first = self.add(part, first)
        return first

    def closure(self, states: frozenset[int], previous: str, following: str) -> set[int]:
        """All states that these lead to without a character, between two characters ('' before the first, after the
        last).
        """
        holding = _holding(previous, following)
        found: set[int] = set()
        left = list(states)
        while left:
            state = left.pop()
            if state not in found:
                found.add(state)
                if self.anchor[state] is None or self.anchor[state] in holding:
                    left += self.free[state]
        return found

    def _new(self, chars: CharSet, then: int, free: tuple[int, ...] = (), anchor: Anchor | None = None) -> int:
        if len(self.chars) >= _MAX_STATES:
            raise PatternError("expression too large")
        self.chars.append(chars)
        self.next.append(then)
        self.free.append(free)
        self.anchor.append(anchor)
        return len(self.chars) - 1


def _is_word(char: str) -> bool:
    return char == "_" or (char.isascii() and char.isalnum())


def _kind(char: str) -> str:
    """A character that represents all those which anchors treat alike."""
    return "a" if _is_word(char) else "\n" if char == "\n" else "."


def _holding(previous: str, following: str) -> set[Anchor]:
    boundary = _is_word(previous) != _is_word(following)
    holding = {Anchor.BOUNDARY if boundary else Anchor.NO_BOUNDARY}
    if not previous:
        holding.add(Anchor.START)
    if not following:
        holding.add(Anchor.END)
    if previous in ("", "\n"):
        holding.add(Anchor.LINE_START)
    if following in ("", "\n"):
        holding.add(Anchor.LINE_END)
    return holding
