"""Why a source table needs a new snapshot, and which schema changes are such causes."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from enum import IntEnum
from typing import Final, NamedTuple

from barnabas.connect.connectors.capture.codec import ColumnType
from barnabas.connect.connectors.capture.definitions import Column, Definition
from barnabas.connect.connectors.capture.history import Names, may_be_filled

_WIDER: Final = {("int2", "int4"), ("int2", "int8"), ("int4", "int8"), ("varchar", "text")}
_GROWING: Final = ("varchar", "varbit", "time", "timetz", "timestamp", "timestamptz")


class Need(IntEnum):
    """Each includes those before it."""

    NOTHING = 0
    """As a cause's need, it is a doubt: the sinks compare the table, and that shows whether it needs more."""
    ONE_ROW = 1
    """Any row will do, because its headers have the news."""
    SNAPSHOT = 2
    REMOVAL = 3
    """A snapshot, after which the target tables remove the rows that it has not found."""


class Cause(NamedTuple):
    reason: str
    need: Need
    adds_rows: bool = False
    """Without this, it means nothing for a table that has never sent a row."""
    recurs: bool = False
    """Ordinary writes cause it, so its snapshots keep to a rate."""
    moves_keys: bool = False


JOINED: Final = Cause("it has joined the capture with rows, or has a new name", Need.REMOVAL, adds_rows=True)
REPLACED: Final = Cause("rows have come or gone without events", Need.REMOVAL, adds_rows=True)
DROPPED: Final = Cause("it was dropped or renamed, and created again", Need.REMOVAL)
TRUNCATED: Final = Cause("it was truncated, and skipped.operations leaves that event out", Need.REMOVAL)
SKIPPED: Final = Cause("errors.tolerance=all has skipped an event. Mend its cause first", Need.REMOVAL, adds_rows=True)
MISSED: Final = Cause("a sink has missed some of its events", Need.REMOVAL, adds_rows=True)
RESET: Final = Cause("the connector has begun anew, so its copies may have rows that were deleted before", Need.REMOVAL)
SHARED_TOPIC: Final = Cause("it has shared its topic with another table, and has one of its own now", Need.SNAPSHOT)
ALTERED: Final = Cause("the source's table was altered or rewritten", Need.NOTHING)
UNSEEN: Final = Cause("the source may have missed a change", Need.NOTHING, adds_rows=True)
GAP: Final = Cause("the server had lost changes before the connector read them", Need.REMOVAL)


def causes(table: Definition, old: Names, new: Names, is_sent: Callable[[str], bool]) -> Iterator[Cause]:
    """What the step from the `old` definition to the `new` one means for the rows that were sent before it."""
    if old.oid and old.oid != new.oid:
        yield DROPPED
    if (old.file, old.types) != (new.file, new.types):
        yield ALTERED
    widened = [name for name, kind in new.types.items() if name in old.types and _widens(old.types[name], kind)]
    is_rewritten = new.file != old.file and not widened
    keys = {*(old.key or ()), *(new.key or ())}
    has_new_key = old.key not in (None, new.key) and keys.isdisjoint(table.generated)  # the stream may lack those
    for column in table.columns:
        name = column.name
        is_back = name in table.generated and name in old.numbers and name not in old.types
        if is_back or not (is_sent(name) or name in keys):
            continue
        if name not in old.types:
            yield from _added(table, column, old)
        elif what := _altered(name, old, new, is_rewritten=is_rewritten):
            has_new_key |= name in keys
            yield Cause(f"the column {name} {what}", Need.SNAPSHOT)
        elif (name in old.hidden) != (name in new.hidden):
            yield Cause(f"the settings {'hide' if name in new.hidden else 'show'} the column {name} now", Need.SNAPSHOT)
    if has_new_key:
        yield Cause("its key has other columns or types", Need.REMOVAL, moves_keys=True)


def _added(table: Definition, column: Column, old: Names) -> Iterator[Cause]:
    if column.name in old.numbers:
        yield Cause(f"the column {column.name} was dropped and added again", Need.SNAPSHOT)
    elif column.number in old.numbers.values():
        yield Cause(f"a column was renamed to {column.name}", Need.SNAPSHOT)
    elif column.earlier is not None:
        yield Cause(f"the column {column.name} was added with a constant default", Need.ONE_ROW)
    elif may_be_filled(table, column, old):
        yield Cause(f"the column {column.name} was added with computed values", Need.SNAPSHOT)


def _altered(name: str, old: Names, new: Names, *, is_rewritten: bool) -> str | None:
    if old.numbers.get(name) not in (None, new.numbers.get(name)):
        return "has taken the name of another"
    if old.types[name] != new.types[name] and not _widens(old.types[name], new.types[name]):
        return "has a new type"
    if name in old.traits and (gained := set(new.traits.get(name, ())) - set(old.traits[name])):
        return f"has become {min(gained)}"
    before, after = old.labels.get(name, ()), new.labels.get(name, ())
    is_readable = "?" not in "".join((*before, *after))  # MySQL's catalog lacks emoji
    if is_readable and before != tuple(each for each in after if each in before):
        return "has lost, renamed or moved a label"
    if is_rewritten and name in old.stamps and old.stamps[name] != new.stamps.get(name, old.stamps[name]):
        return "was rewritten"
    return None


def _widens(old: tuple[str, int], new: tuple[str, int]) -> bool:
    """Whether the new type is another one that holds each old value as it is."""
    (was, before), (now, after) = ((label.removesuffix("[]"), modifier) for label, modifier in (old, new))
    if old[0] != new[0]:
        return (was, now) in _WIDER
    if was == "numeric":
        return 0 < before < after and ColumnType(was, before).scale == ColumnType(now, after).scale
    return was in _GROWING and before >= 0 and (after > before or after < 0)
