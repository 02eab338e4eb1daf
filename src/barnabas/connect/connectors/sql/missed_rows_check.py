"""Detects rows that appear behind the source's position, where no poll reads them.

Rows are counted in groups. A group may lose rows, but it gains only those that were read. A row that leaves can hide
one that joins its group, so there are two groupings:

- The recent rows are grouped by slot: a minute, or a run of numbers. A slot also knows the residues of its rows.
- The newest `MAX_ROWS` are grouped by residue: a number's remainder, or a time's second. A private offset keeps these
  counts, for the rows that come while no task runs.
"""

from __future__ import annotations

import json
import time
import zlib
from collections import OrderedDict
from collections.abc import Callable
from datetime import timedelta
from typing import Any, Final, NamedTuple

import sqlalchemy as sql

from barnabas.connect.api import PRIVATE, FatalError, Json, Offsets
from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.connectors.sql.order import Order, Position
from barnabas.connect.connectors.sql.rows import (
    FIRST_TIMESTAMP,
    instant,
)
from barnabas.connect.connectors.sql.source_settings import SourceSettings
from barnabas.connect.data.logical import timestamp_from_millis
from barnabas.runtime.logging import get_logger

MAX_ROWS: Final = 1_000_000
_RECENT_TIME: Final = timedelta(hours=27)
"""No two zones are further apart."""
_RECENT_NUMBERS: Final = 100_000
_RESIDUES: Final = 61
"""A prime, because numbers may grow in steps. Each residue has a bit in a BIGINT."""
_MAX_SLOTS: Final = 5000
"""More than twice the recent ones."""
_COUNT_EVERY_SECONDS: Final = 60.0
_REST_AFTER_COUNT: Final = 100
"""A task spends at most one part in so many on counting."""

_log: Final = get_logger(__name__)


class _Slot(NamedTuple):
    rows: int = 0
    residues: int = 0

    def exceeds(self, known: _Slot) -> bool:
        return self.rows > known.rows or bool(self.residues & ~known.residues)


class MissedRowsCheck:
    def __init__(
        self, database: Database, settings: SourceSettings, rows: sql.FromClause, order: Order, stored: Offsets
    ) -> None:
        self._database, self._settings, self._from, self._order = database, settings, rows, order
        chosen = settings.mode, settings.timestamp_column_name, settings.incrementing_column_name
        self._subject: Final = zlib.crc32(repr((*chosen, settings.query, settings.db_timezone)).encode())
        self._partition: Final[Json] = {PRIVATE: f"rows of {order.name}"}
        self._stored = stored.get(self._partition)
        self._slots: OrderedDict[Any, _Slot] = OrderedDict()
        self._counts: list[int] = []
        """By residue. Empty before the first count."""
        self._slots_from = self._counts_from = Position()
        self._due = 0.0

    def groups(self) -> list[sql.ColumnElement[Any]]:
        """What a pass selects for `add`."""
        return [self._slot(), self._residue()]

    def add(self, slot: object, residue: int) -> None:
        rows, residues = self._slots.get(slot, (0, 0))
        self._slots[slot] = _Slot(rows + 1, residues | 1 << residue)
        self._counts[residue] += 1
        if len(self._slots) > _MAX_SLOTS:
            self._slots.popitem(last=False)

    def store(self, position: Position, remember: Callable[[Json, Json], None]) -> None:
        ends = {"from": json.dumps(self._counts_from.offset() or {}), "to": json.dumps(position.offset() or {})}
        offset = ends | {"of": self._subject, "rows": json.dumps(self._counts)}
        if offset != self._stored and (self._stored or position != Position()):
            self._stored = offset
            remember(self._partition, offset)

    def maybe_count(self, position: Position, feeds: int) -> None:
        """Raises FatalError. The task's `feeds` share its time."""
        if (began := time.monotonic()) < self._due:
            return
        self._check_times()
        recent, low = self._recent(position), self._furthest(position)
        slots, counts = self._by_slot(recent, position), self._by_residue(low, position)
        late = [name for name, slot in slots.items() if slot.exceeds(self._slots.get(name, _Slot()))]
        if late and self._counts:
            self._found_late(f", at or after {min(late)},")
        elif known := self._known(position):
            ends, before = known
            now = counts if ends == (low, position) else self._by_residue(*ends)
            if any(new > old for new, old in zip(now, before, strict=True)):
                self._found_late("")
        self._slots, self._slots_from, self._counts, self._counts_from = slots, recent, counts, low
        if position != Position():
            self._due = began + max(_COUNT_EVERY_SECONDS, _REST_AFTER_COUNT * feeds * (time.monotonic() - began))

    def _known(self, position: Position) -> tuple[tuple[Position, Position], list[int]] | None:
        """A range and its counts, unless the settings have changed or the offset was moved back."""
        if self._counts:
            return (self._counts_from, position), self._counts
        if self._stored is None or self._stored["of"] != self._subject or position == Position():
            return None
        low, high = (Position.of(json.loads(self._stored[end])) for end in ("from", "to"))
        return ((low, high), json.loads(self._stored["rows"])) if high.order <= position.order else None

    def _check_times(self) -> None:
        if self._database.dialect == "sqlite" and self._settings.by_time:
            select = sql.select(sql.literal(1)).select_from(self._from).where(self._order.has_unreadable_time())
            if self._database.connection.scalar(select.limit(1)):
                column = self._settings.timestamp_column_name[0]
                self._found(f"have a time in {column} that SQLite cannot read", "write it as 2026-01-31 12:00:00")

    def _found_late(self, where: str) -> None:
        cure = (
            "stamp all rows by one clock and zone, or let timestamp.delay.interval.ms cover the difference"
            if self._settings.by_time
            else "number the rows in the order of their writing, without a sequence's CACHE"
        )
        self._found(f"have appeared behind the offset{where} and were not read", cure)

    def _found(self, problem: str, cure: str) -> None:
        text = f"rows of {self._order.name} {problem}: {cure}. Then move the offset back"
        if self._settings.behavior_on_late_rows == "fail":
            raise FatalError(f"{text}, or set behavior.on.late.rows=warn")
        _log.warning(text)

    def _recent(self, position: Position) -> Position:
        moment, number, _ = position
        if moment is not None and moment - FIRST_TIMESTAMP > 2 * _RECENT_TIME:  # or else a zone may not show it
            moment -= _RECENT_TIME
        low = Position(moment, None if number is None else max(number - _RECENT_NUMBERS, -(2**63)))
        return self._slots_from if self._slots_from != Position() and low.order < self._slots_from.order else low

    def _furthest(self, position: Position) -> Position:
        initial, column = self._settings.timestamp_initial, self._column()
        low = Position(None if initial is None or initial < 0 else timestamp_from_millis(initial))
        select = self._select(low, position, column).order_by(column.desc()).offset(MAX_ROWS).limit(1)
        if (found := self._database.connection.scalar(select)) is None:
            return low
        if not self._settings.by_time:
            return Position(number=int(found))
        try:
            return Position(instant(found, self._database.zone))
        except (ValueError, OverflowError):  # such as 0000-00-00
            return self._recent(position)

    def _by_slot(self, low: Position, high: Position) -> OrderedDict[Any, _Slot]:
        bit = sql.cast(sql.literal_column("1"), sql.BigInteger).op("<<")(self._residue())
        select = self._select(low, high, self._slot(), sql.func.count(), sql.func.sum(sql.distinct(bit)))
        found = self._database.connection.execute(select.group_by(sql.text("1")))
        return OrderedDict((slot, _Slot(rows, int(residues))) for slot, rows, residues in found)

    def _by_residue(self, low: Position, high: Position) -> list[int]:
        select, counts = self._select(low, high, self._residue(), sql.func.count()), [0] * _RESIDUES
        for residue, rows in self._database.connection.execute(select.group_by(sql.text("1"))):
            counts[residue] = rows
        return counts

    def _select(self, low: Position, high: Position, *columns: sql.ColumnElement[Any]) -> sql.Select[*tuple[Any, ...]]:
        column, first = self._column(), low.time if self._settings.by_time else low.number
        is_read = sql.not_(sql.func.coalesce(self._order.after(high), sql.false(), type_=sql.Boolean))
        is_near = column.is_not(None) if first is None else column >= self._order.parameter(first)
        return sql.select(*columns).select_from(self._from).where(is_near, is_read)

    def _column(self) -> sql.ColumnElement[Any]:
        return self._order.time() if self._settings.by_time else self._order.number()

    def _slot(self) -> sql.ColumnElement[Any]:
        if self._settings.by_time:
            return sql.func.substr(sql.cast(self._column(), sql.Text), 1, len("2026-01-31 12:00"))
        return self._column() - self._column() % _RESIDUES

    def _residue(self) -> sql.ColumnElement[Any]:
        residue: sql.ColumnElement[Any]
        if self._settings.by_number:
            residue = sql.func.abs(self._order.number() % _RESIDUES)
        elif self._database.dialect == "postgresql":  # its EXTRACT refuses a date
            residue = sql.func.date_part(sql.literal_column("'second'"), self._column())
        else:
            residue = sql.extract("second", self._column())
        return sql.cast(sql.func.coalesce(residue, 0), sql.Integer)
