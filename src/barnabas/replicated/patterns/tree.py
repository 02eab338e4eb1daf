"""The parts of a parsed pattern."""

from __future__ import annotations

from enum import Enum
from typing import TypeAlias

import msgspec

from barnabas.replicated.patterns.charset import CharSet


class Anchor(Enum):
    """Places between characters."""

    START = "\\A"
    END = "\\z"
    LINE_START = "(?m)^"
    LINE_END = "(?m)$"
    BOUNDARY = "\\b"
    NO_BOUNDARY = "\\B"


class Sequence(msgspec.Struct, frozen=True):
    """Parts one after the other. Without parts it is the empty text."""

    parts: tuple[Node, ...]


class Choice(msgspec.Struct, frozen=True):
    """One of several alternatives."""

    options: tuple[Node, ...]


class Repeat(msgspec.Struct, frozen=True):
    """A part repeated `least` to `most` times. None means without limit."""

    part: Node
    least: int
    most: int | None


Node: TypeAlias = CharSet | Anchor | Sequence | Choice | Repeat
"""Any node. A set of characters matches one of them."""
