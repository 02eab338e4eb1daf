"""Checks whether a schema is compatible with the earlier versions of its subject.

BACKWARD    consumers with the new schema can read data written with the last one
FORWARD     consumers with the last schema can read data written with the new one
FULL        both
..._TRANSITIVE      the same with all earlier schemas
NONE        anything may follow
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, Protocol, TypeVar

from barnabas.registry.comparison_budget import TooMuchWork
from barnabas.registry.long_work import result_of
from barnabas.registry.records import Schema
from barnabas.registry.traits import Traits

P = TypeVar("P", bound="Parsed")

LEVELS: Final = (
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
)
_MAX_SHOWN: Final = 10 * 1024
"""The most characters of an earlier schema that a message shows."""
_OTHER_TYPE: Final = "Incompatible because of different schema type"


class Parsed(Protocol):
    """A schema that was parsed. Two of the same type can be compared."""

    @property
    def schema(self) -> Schema:
        """The schema, with its text in the form in which it is stored."""
        ...

    @property
    def traits(self) -> Traits: ...

    def in_format(self, name: str) -> str:
        """The text for `?format=NAME`. The stored text, if the type has no such format."""
        ...

    def cannot_read(self: P, written: P, names: tuple[str, str]) -> list[str]:
        """The reasons why this schema cannot read data written with the other one.

        `names` says which of the two is "new" and which is "old", for the messages.
        """
        ...


Earlier = tuple[int, Callable[[], Parsed]]
"""An earlier version: its number, and a function that parses it when it is needed."""


def incompatibilities(level: str, new: Parsed, earlier: Sequence[Earlier]) -> list[str]:
    """The reasons why `new` may not follow the earlier versions, which are given oldest first. Empty if it may."""
    if level == "NONE":
        return []
    last_first = earlier[::-1]
    for version, parse in last_first if level.endswith("_TRANSITIVE") else last_first[:1]:
        old = parse()
        characters = len(new.schema.text) + len(old.schema.text)
        if reasons := result_of((level, new, old), characters, partial(_between, level, new, old)):
            text = old.schema.text
            shown = f"'{text}'" if len(text) <= _MAX_SHOWN else f"<truncated> '{text[:_MAX_SHOWN]}...'"
            about = [f"{{oldSchemaVersion: {version}}}", f"{{oldSchema: {shown}}}"]
            return [*reasons, *about, f"{{validateFields: 'false', compatibility: '{level}'}}"]
    return []


def _between(level: str, new: Parsed, old: Parsed) -> list[str]:
    if new.schema.type != old.schema.type:
        return [_OTHER_TYPE]
    reasons: list[str] = []
    try:
        if level.startswith(("BACKWARD", "FULL")):
            reasons += new.cannot_read(old, ("new", "old"))
        if level.startswith(("FORWARD", "FULL")):
            reasons += old.cannot_read(new, ("old", "new"))
    except RecursionError:
        return ["The schemas are nested too deeply to be compared"]
    except TooMuchWork as error:
        return [f"The schemas cannot be compared: {error}"]
    return reasons
