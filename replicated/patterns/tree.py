"""The parts of a parsed pattern."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import TypeAlias

from barnabas.replicated.patterns.charset import CharSet


class Anchor(Enum):
    """Places between characters."""

    START = "\\A"
    END = "\\z"
    LINE_START = "(?m)^"
    LINE_END = "(?m)$"
    BOUNDARY = "\\b"
    NO_BOUNDARY = "\\B"


@dataclass(frozen=True, slots=True)
class Sequence:
    """Parts one after the other. Without parts it is the empty text."""

    parts: tuple[Node, ...]


@dataclass(frozen=True, slots=True)
class Choice:
    """One of several alternatives."""

    options: tuple[Node, ...]


@dataclass(frozen=True, slots=True)
class Repeat:
    """A part repeated `least` to `most` times. None means without limit."""

    part: Node
    least: int
    most: int | None


Node: TypeAlias = CharSet | Anchor | Sequence | Choice | Repeat
"""Any node. A set of characters matches one of them."""
