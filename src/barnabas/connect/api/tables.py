"""The state of each table of a change source or a sink. The worker shows it in the task's status and metrics."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from itertools import accumulate
from typing import Final, Literal, Protocol, get_args, runtime_checkable

import msgspec
from msgspec import Struct

State = Literal["in sync", "not compared", "comparing", "copying", "out of sync", "waiting"]
STATES: Final = ("in sync", "copying", "out of sync", "waiting")
"""Those that a connector may show. With `in sync` it says that it knows of no harm. The worker adds the other two."""
ALARMS: Final = ("out of sync", "waiting")
_ROOM_FOR_FACTS: Final = 600_000
"""Bytes, because a status is one record."""
_MAX_TABLES: Final = 100
_LONGEST_TEXT: Final = 2000


class TableState(Struct, frozen=True, omit_defaults=True):
    state: State
    """`comparing` and `copying` end by themselves. The `ALARMS` need the command."""
    reason: str = ""
    """It quotes no row, because all who may see the status see it."""
    command: str = ""


class Doubt(Struct, frozen=True, order=True, array_like=True):
    """Something has happened after which a copy may differ. The worker then compares it, once for each doubt."""

    reason: str
    """Such as "the source's table was altered". It quotes no row."""
    mark: str
    """Tells this doubt from the earlier ones with the same reason, as a time or a position does."""


class Facts(Struct, frozen=True, omit_defaults=True):
    """What the worker that compares a table needs to know from a task."""

    state: State = "in sync"
    doubts: tuple[Doubt, ...] = ()
    topics: tuple[str, ...] = ()
    originals: tuple[tuple[str, str], ...] = ()
    """The connector and the table that the events' headers name."""
    keeps_rows: bool = False


class TableSummary(Struct, frozen=True):
    """What a task's status has room for."""

    counts: dict[str, int]
    """By state."""
    tables: dict[str, TableState]
    """Those that are not in sync, the worst first."""
    facts: dict[str, Facts] = {}
    """Of each table, as far as there is room."""

    @staticmethod
    def of(
        states: Mapping[str, TableState], scrubbed: Callable[[str], str], facts: Mapping[str, Facts] | None = None
    ) -> TableSummary:
        counts = Counter[str](each.state for each in states.values())
        tables = {
            name: TableState(it.state, scrubbed(it.reason)[:_LONGEST_TEXT], scrubbed(it.command)[:_LONGEST_TEXT])
            for name, it in worst_first(states).items()
        }
        known = sorted((facts or {}).items())
        sizes = accumulate(len(msgspec.json.encode(it)) for it in known)
        fitting = {name: it for (name, it), size in zip(known, sizes, strict=True) if size <= _ROOM_FOR_FACTS}
        return TableSummary({state: counts[state] for state in STATES}, tables, fitting)

    def state_of(self, table: str) -> TableState:
        """Of a table with facts."""
        return self.tables.get(table) or TableState(self.facts[table].state)


def badness(state: TableState) -> int:
    return get_args(State).index(state.state)


def worst_first(states: Mapping[str, TableState]) -> dict[str, TableState]:
    """Those that are not in sync, as far as a status has room."""
    others = ((name, it) for name, it in states.items() if it.state != "in sync")
    return dict(sorted(others, key=lambda item: (-badness(item[1]), item[0]))[:_MAX_TABLES])


@runtime_checkable
class ShowsTables(Protocol):
    @property
    def table_states(self) -> Mapping[str, TableState]:
        """By the table's name. The worker reads it from its own thread, so replace it and never change it."""
        ...


@runtime_checkable
class RaisesDoubts(Protocol):
    @property
    def doubts(self) -> Mapping[str, Doubt]:
        """Each table's latest, by its name in `table_states`. Replace it and never change it.

        A doubt is never taken back. Store it with the write that removes its evidence, and show it again after a start.
        """
        ...


@runtime_checkable
class KeepsRows(Protocol):
    def keeps_rows(self, table: str) -> bool:
        """Whether the sink's table has rows on purpose that its source lacks. The worker calls it in its own thread."""
        ...


@runtime_checkable
class HoldsTables(Protocol):
    """A sink that can go on with its other tables after `put` has raised DataError.

    It has then kept no record of that call. If it has a `flush`, it may also have dropped what it had gathered from
    that partition. The worker pauses the topic, and commits no offset for those records.
    """

    def hold(self, topic: str, state: TableState | None) -> None:
        """Show this state for the topic's tables, as long as the task has any of its partitions. None ends that."""
