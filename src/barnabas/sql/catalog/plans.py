"""The plan of a query: steps that records pass in order.

A record has a key, which is a tuple, and a row of named columns. Expressions see only the row, so `Read` and `Expose`
put the key's columns there. A plan names its own stores and internal topics, and holds its own copy of each source.
A later release must run a stored plan with the same results and the same state: add steps and optional fields here,
but change the meaning of none.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, Literal

import msgspec

from barnabas.sql.catalog.sources import EventTime, KeyWindow, Source
from barnabas.sql.dialect import DIALECTS, Dialect, DialectName
from barnabas.sql.formats import Format
from barnabas.sql.language.expressions import Expression
from barnabas.sql.types import Field, SqlType

PLAN_VERSION: Final = 2
"""The highest that this release runs."""
VERSIONS: Final[dict[DialectName, int]] = {"ksqldb": 1, "standard": 2}
"""A release that knows only version 1 would run any plan in ksqlDB's dialect."""
COUNT_BITS: Final = 64


class Computed(msgspec.Struct, frozen=True):
    """A column, and the expression that gives it."""

    name: str
    type: SqlType
    expression: Expression

    @property
    def field(self) -> Field:
        return Field(self.name, self.type)


class _Step(msgspec.Struct, frozen=True, tag=True, tag_field="step", omit_defaults=True):
    pass


class Read(_Step, frozen=True):
    """`columns` pairs each name in the row with a column or a pseudo column of the source. No other is decoded."""

    source: Source
    columns: tuple[tuple[str, str], ...]
    is_loaded_first: bool = False
    """Whether it is a table that is read to its end before a stream looks it up."""
    selects_all: bool = False
    """Whether the query has `*` for a source with guessed columns, and so expects every field."""


class Filter(_Step, frozen=True):
    """A stream loses the rows that fail. In a table they become deletions."""

    condition: Expression
    has_changed: bool = False
    """Whether the topic may have rows that only an earlier condition has passed."""


class Select(_Step, frozen=True):
    """Replaces the row."""

    columns: tuple[Computed, ...]
    ends_subquery: bool = False


class Explode(_Step, frozen=True):
    """Repeats the row for each result of the table functions, which become further columns."""

    calls: tuple[Computed, ...]


class Expose(_Step, frozen=True):
    """Adds columns to the row: one for each part of the key, the window's bounds, and the timestamp."""

    key: tuple[str, ...]
    bounds: tuple[str, str] | None = None
    timestamp: str | None = None


class Rekey(_Step, frozen=True):
    """Replaces the key, with its window. In ksqlDB's dialect, a grouping drops rows with a NULL in the key."""

    key: tuple[Computed, ...]
    is_grouping: bool = False


class Repartition(_Step, frozen=True):
    """Passes records through an internal topic. With a `format`, keys land where that format would put them."""

    name: str
    format: Format | None = None
    gathers: bool = False
    """Whether the records of one key may come from several partitions."""
    keeps_keys: bool = False
    """Whether it only has to bring the records without a key together. Those of each key keep their order."""


class Keep(_Step, frozen=True):
    """Keeps each key's latest row in a store. `drops_absent` holds back deletions of rows that it does not have."""

    store: str
    key: tuple[Field, ...]
    columns: tuple[Field, ...]
    drops_absent: bool = False
    has_grown: bool = False
    """Whether stored structs may lack fields, which are then NULL."""


class Regroup(_Step, frozen=True):
    """Sends each change of a kept table to the groups that the row leaves and joins. `key` names columns."""

    name: str
    key: tuple[str, ...]


class Windows(msgspec.Struct, frozen=True, omit_defaults=True):
    """`size_ms` is the gap of sessions."""

    kind: Literal["TUMBLING", "HOPPING", "SESSION"]
    size_ms: int
    advance_ms: int
    grace_ms: int
    retention_ms: int
    silence_ms: int | None = None

    @property
    def in_keys(self) -> KeyWindow:
        return KeyWindow(self.kind, None if self.kind == "SESSION" else self.size_ms)


class Aggregate(_Step, frozen=True):
    """Folds each key's rows, which have the columns `inputs`. The new row has a column for each call.

    With `is_total`, the only call is a COUNT or a SUM, and the store holds a bare number. A standard SUM must tell
    NULL from 0, so its number is the sum shifted by `COUNT_BITS`, plus the count of the values.
    With `is_distinct`, the only call is COUNT(*), and a group's row comes only once. A stream then stays a stream, and
    a table deletes a group that has lost its last row.
    """

    store: str
    key: tuple[Field, ...]
    inputs: tuple[Field, ...]
    calls: tuple[Computed, ...]
    windows: Windows | None = None
    is_final: bool = False
    is_total: bool = False
    is_distinct: bool = False
    counter: int | None = None
    """The place of a COUNT(*) among the calls, if a table deletes a group that has lost its last row."""


class Within(msgspec.Struct, frozen=True, omit_defaults=True):
    """With `is_eager`, an outer join reports a row without a partner at once, and not when its window closes."""

    before_ms: int
    after_ms: int
    grace_ms: int
    is_eager: bool = False
    silence_ms: int | None = None


class Join(_Step, frozen=True):
    """The new row has the columns of both sides. `foreign_key` finds the right key in a left row."""

    name: str
    kind: Literal["INNER", "LEFT", "RIGHT", "OUTER"]
    right: tuple[Step, ...]
    within: Within | None = None
    foreign_key: Expression | None = None
    right_key: Expression | None = None
    """In a FULL join of tables that can have a row for NULL. Two such rows are no pair, but would share a key."""


class Stamp(_Step, frozen=True):
    """Takes each record's timestamp from a column of the row, or else from the part of the key with that name."""

    time: EventTime
    key_position: int | None = None


class Write(_Step, frozen=True):
    """The key and the row have the target's key columns and value columns."""

    target: Source
    keeps_versions: bool = False
    """Whether an aggregate takes its rows in the order of time, and writes each update."""


Step = (
    Read | Filter | Select | Explode | Expose | Rekey | Repartition | Keep | Regroup | Aggregate | Join | Stamp | Write
)


class QueryPlan(msgspec.Struct, frozen=True):
    """`store` is the one that pull queries read, if the query fills a table. `is_insert` marks INSERT INTO."""

    id: str
    steps: tuple[Step, ...]
    store: str | None = None
    sql: str = ""
    is_insert: bool = False
    version: int = 1
    dialect_name: DialectName = "ksqldb"
    """A stored plan without one has ksqlDB's types in its state and its topics."""

    @property
    def dialect(self) -> Dialect:
        return DIALECTS[self.dialect_name]

    @property
    def sources(self) -> tuple[Source, ...]:
        """What it reads, from left to right."""
        return tuple(step.source for step in all_steps(self.steps) if isinstance(step, Read))

    @property
    def target(self) -> Source | None:
        """What it writes. The query of a source table, and one that serves a client, write nothing."""
        last = self.steps[-1]
        return last.target if isinstance(last, Write) else None

    @property
    def has_subqueries(self) -> bool:
        """The steps of each stand before those that read it."""
        return any(isinstance(step, Select) and step.ends_subquery for step in all_steps(self.steps))

    @property
    def keeps_versions(self) -> bool:
        """See `Write`."""
        return any(isinstance(step, Write) and step.keeps_versions for step in self.steps)


def all_steps(steps: tuple[Step, ...]) -> Iterator[Step]:
    """These steps and those of the right sides of their joins."""
    for step in steps:
        if isinstance(step, Join):
            yield from all_steps(step.right)
        yield step
