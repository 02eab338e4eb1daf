"""All that a connector remembers about hidden columns: one record for each table's name. Pure.

The private offsets outlive a reset, and other connectors read them. They lack the topics' prefix, which may change.
While a table waits, its private offset shows those readers the shape from before, so that they come to the same
suspicion.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple, TypeAlias

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from barnabas.connect.api.context import LASTING, PRIVATE, Json, Offsets
from barnabas.connect.connectors.capture.history import ColumnHistory

Shape: TypeAlias = Sequence[str]
"""The names of a table's columns, in order."""
CURRENT, FORMER = "shape", "shape before a rename"
_OLD_SUBJECT: Final = re.compile(r"(hidden columns of|notes on|columns of) (.*)", re.DOTALL)


class Suspect(NamedTuple):
    column: str
    hidden: str
    """As schema.table.column."""
    advice: str
    """It has a place for `hidden`."""


class Trace(Struct, frozen=True):
    name: str
    number: int | None
    hidden_as: tuple[str, ...]
    """Each is a schema.table.column."""
    is_current: bool = True


class Record(Struct, frozen=True, omit_defaults=True):
    """What is known about one table's name."""

    shape: Shape = ()
    """Its columns when it was last seen."""
    hides: bool = False
    is_replaced: bool = False
    """Another table may have taken the name since."""
    suspects: tuple[Suspect, ...] = ()
    traces: dict[int, list[Trace]] = {}
    """PostgreSQL's columns, by the OID of each table that had this name when it was last seen."""
    origins: tuple[str, ...] = ()
    """The earlier names of a table of MySQL."""
    unlisted: tuple[str, ...] = ()
    """Its columns that column.include.list has left out."""


class Records:
    def __init__(self, history: ColumnHistory) -> None:
        self._history: Final = history
        self.all: dict[str, Record] = {}
        self._is_trial = False

    def start(self, server: str, *, is_new: bool) -> None:
        """A new position may belong to another log, so only the shapes and the suspects count there."""
        self.all = dict(records_in(self._history.stored))
        for table in list(self.all) if is_new else ():
            self.change(table, traces={}, origins=(), unlisted=())
        for partition, offset in self._history.stored:
            if (
                offset
                and partition.get("server") == server
                and (old := _OLD_SUBJECT.fullmatch(partition.get(PRIVATE, "")))
            ):
                self._take_over(old[1], old[2], partition, offset)

    def of(self, table: str) -> Record:
        return self.all.get(table) or Record()

    def change(self, table: str, **fields: object) -> None:
        record, partition = replace(self.of(table), **fields), partition_of(table)
        self.all[table] = record
        shown = decoded(self._history.stored.get(partition)) if record.suspects else record.shape
        is_open = record.is_replaced or bool(record.suspects) or not shown
        offset = {**_encoded(shown), "is_replaced": is_open, "hides": record.hides}
        if record.suspects or record.traces or record.origins or record.unlisted:
            offset["record"] = msgspec.json.encode(record).decode()
        self.store(partition, offset if shown or "record" in offset else None)

    def formers(self) -> Iterator[tuple[str, Shape]]:
        return shapes_in(self._history.stored, FORMER)

    def keep_former(self, table: str, shape: Shape) -> None:
        """A later connector's settings may be from before the rename."""
        self.store({PRIVATE: FORMER, LASTING: table, **_encoded(shape)}, _encoded(shape))

    def store(self, partition: Json, offset: Json | None) -> None:
        if not self._is_trial and offset != self._history.stored.get(partition):
            self._history.store(partition, offset)

    @contextlib.contextmanager
    def trial(self) -> Iterator[None]:
        """Forgets the changes that the block makes."""
        before, self.all, self._is_trial = self.all, dict(self.all), True
        try:
            yield
        finally:
            self.all, self._is_trial = before, False

    def _take_over(self, kind: str, subject: str, partition: Json, offset: Json) -> None:
        """From an offset of Barnabas 0.4. Its traces lack the table's name, and get one when the table is seen."""
        if kind == "hidden columns of":
            traces = msgspec.json.decode(offset["columns"], type=list[Trace])
            self.change("", traces=self.of("").traces | ({int(subject): traces} if traces else {}))
            self.store(partition, None)
        elif kind == "notes on" and (origins := (rest := msgspec.json.decode(offset["notes"])).pop("origins", ())):
            self.change(subject, origins=tuple(origins))
            self.store(partition, {"notes": msgspec.json.encode(rest).decode()})
        elif kind == "columns of" and (names := self._history.names(subject)) and names.key is None:
            self.change(subject, unlisted=names.hidden)


def records_in(offsets: Offsets) -> Iterator[tuple[str, Record]]:
    for partition, offset in offsets:
        if offset and partition.get(PRIVATE) == CURRENT:
            plain = Record(decoded(offset), bool(offset.get("hides")), offset["is_replaced"])
            yield (
                partition[LASTING],
                msgspec.json.decode(offset["record"], type=Record) if "record" in offset else plain,
            )


def shapes_in(offsets: Offsets, *kinds: str) -> Iterator[tuple[str, Shape]]:
    for partition, offset in offsets:
        if partition.get(PRIVATE) in kinds and (shape := decoded(offset)):
            yield partition[LASTING], shape


def partition_of(table: str) -> Json:
    return {PRIVATE: CURRENT, LASTING: table}


def decoded(offset: Json | None) -> list[str]:
    return [] if offset is None else msgspec.json.decode(offset["columns"], type=list[str])


def _encoded(shape: Shape) -> Json:
    return {"columns": msgspec.json.encode(shape).decode()}
