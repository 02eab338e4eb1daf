"""Reads one table or query, a pass at a time. A pass has the rows between the last position and a safe bound."""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from itertools import chain, pairwise
from typing import Any, Final, NamedTuple

import sqlalchemy as sql
from sqlalchemy.dialects import mysql

from barnabas.connect.api import PRIVATE, FatalError, Json, Offsets
from barnabas.connect.changes.headers import ROW, RowHeader
from barnabas.connect.connectors.sql import cautions, transactions, zones
from barnabas.connect.connectors.sql.changes import TableName
from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.connectors.sql.layout import hides_rows
from barnabas.connect.connectors.sql.missed_rows_check import MissedRowsCheck
from barnabas.connect.connectors.sql.order import Order, Position
from barnabas.connect.connectors.sql.records import RowReader
from barnabas.connect.connectors.sql.rows import (
    Column,
    before_repeated_hour,
    columns_of_query,
    columns_of_table,
    instant,
    selected,
    skipped_time,
)
from barnabas.connect.connectors.sql.source_settings import SourceSettings
from barnabas.connect.data import DataError, Schema, SourceRecord
from barnabas.connect.data.logical import timestamp_from_millis
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_RECHECK_SECONDS: Final = 0.2
_WARN_AFTER_SECONDS: Final = 60.0
_HAS_NAN: Final = "has NaN"
_WAS_REAL: Final = "was real"
_IS_GONE: Final = "is gone"
_SKEW: Final = timedelta(minutes=5)
"""A writer's clock may be so far ahead without being in another zone."""
_OTHER_ZONE: Final = (
    "the column has times of the server's zone, so its values are shifted: set db.timezone, and reset the offsets"
)
_BELOW_OFFSET: Final = "all numbers are below the offset; if they have begun anew, reset the offsets"
_ONLY_IN_HEADER: Final = (
    "a value is exact only in a header: readers other than Barnabas's sinks get milliseconds, no padding, or the "
    "nearest value of Kafka's type. For timestamps, set timestamp.granularity"
)


class _Fence(NamedTuple):
    """Rows below `bound` are all there once `awaited` have ended."""

    bound: datetime | int | None
    awaited: frozenset[str]
    warn_at: float


class Feed:
    """`table` is None for the query."""

    def __init__(self, database: Database, settings: SourceSettings, table: TableName | None, stored: Offsets) -> None:
        self.due = 0.0
        """When to call `ready` again, by the monotonic clock."""
        self._database, self._settings, self._table = database, settings, table
        self._fence: _Fence | None = None
        self._columns_partition: Final[Json] = {PRIVATE: f"columns of {table}"}
        self._ever_seen = dict(stored.get(self._columns_partition) or {})
        self._warned: set[tuple[str, str]] = set()
        if table is None:
            self._topic = settings.topic_prefix
            text = settings.query.rstrip("; \n").replace(":", r"\:")
            self._from: sql.FromClause = sql.text(text + "\n").columns().subquery("q")
            names: list[Json] = [{"query": "query"}]
        else:
            self._topic = settings.topic_of(table.name)
            self._from = sql.Table(table.name, sql.MetaData(), schema=table.schema, quote=True, quote_schema=True)
            names = [{"protocol": "1", "table": name} for name in (str(table), f"{database.address.database}.{table}")]
            names.append({"table": table.name})
        self.partition: Final = names[0]
        """Versions of Confluent's connector have used each of the names."""
        self.position = Position.of(next(filter(None, map(stored.get, names)), {}))
        self._order: Final = Order(database, settings, table)
        counts = settings.mode != "bulk" and settings.behavior_on_late_rows != "ignore"
        self._missed_rows: Final = (
            MissedRowsCheck(database, settings, self._from, self._order, stored) if counts else None
        )
        self._has_begun = False

    def begin_at_initial_time(self) -> bool:
        """Apply `timestamp.initial` if no row has been read. Returns whether the position has changed."""
        initial = self._settings.timestamp_initial
        if initial is None or not self._settings.by_time or self.position != Position():
            return False
        self._order.columns, now = self._describe(), transactions.now(self._database)
        start = self._by_stamping_clock(now, now) if initial < 0 else timestamp_from_millis(initial)
        if initial >= 0 and self._order.is_in_servers_zone():
            start = zones.by_servers_clock(self._database, start)
        self.position = Position(start)
        return True

    def ready(self) -> bool:
        """Whether `rows` may begin a pass. If not, `due` is later."""
        if self._fence is None:
            self._order.columns = self._describe()
            bound = self._bound()
            waits = self._settings.wait_for_transactions and bound is not None
            awaited = transactions.open_transactions(self._database) if waits else frozenset[str]()
            self._fence = _Fence(bound, awaited, time.monotonic() + _WARN_AFTER_SECONDS)
        else:
            awaited = self._fence.awaited and self._fence.awaited & transactions.open_transactions(self._database)
            self._fence = self._fence._replace(awaited=awaited)
        if awaited and time.monotonic() > self._fence.warn_at:
            log.warning("new rows wait for open transactions", topic=self._topic, transactions=sorted(awaited)[:10])
            self._fence = self._fence._replace(warn_at=time.monotonic() + _WARN_AFTER_SECONDS)
        self.due = time.monotonic() + _RECHECK_SECONDS
        return not awaited

    def rows(
        self, report: Callable[[DataError], None], remember: Callable[[Json, Json], None], feeds: int
    ) -> Generator[SourceRecord]:
        """One pass. `position` follows the rows that were taken, or given to `report` because they make no record."""
        assert self._fence is not None
        settings = self._settings
        bound, self._fence, self._order.columns = self._fence.bound, None, self._describe()
        self._warn_at_start()
        self._remember_columns(remember)
        if self._missed_rows is not None:
            self._missed_rows.maybe_count(self.position, feeds)
        reader = self._reader()
        schema = reader.schema
        if bound is not None or settings.mode == "bulk":
            options = {"yield_per": settings.batch_max_rows}
            with self._database.connection.execute(self._select(schema, bound), execution_options=options) as result:
                for row, following in pairwise(chain(result, [None])):
                    assert row is not None
                    if self._missed_rows is not None:
                        self._missed_rows.add(row[-4], row[-3])
                    try:
                        value, texts = reader.read(row)
                    except DataError as error:
                        report(DataError(f"a row of {self._order.name}: {error}"))
                        with suppress(ValueError):  # its time may be the bad value
                            self.position = self._position_after(row, following)
                        continue
                    if nans := [name for name in texts if value[name] is None and not schema.fields[name].optional]:
                        self._ever_seen = self._ever_seen | dict.fromkeys(nans, _HAS_NAN)
                        remember(self._columns_partition, self._ever_seen)
                        reader = self._reader()
                        schema = reader.schema
                    record = SourceRecord(self._topic, value, value_schema=schema, source_partition=self.partition)
                    record.headers = (reader.header, ROW.header(RowHeader(texts=texts))) if texts else (reader.header,)
                    for name in reader.in_seconds:
                        self._warn_once(cautions.IN_SECONDS, name)
                    for name in texts:
                        self._warn_once(_ONLY_IN_HEADER, name)
                    self.position = self._position_after(row, following)
                    record.source_offset = self.position.offset()
                    yield record
        if self._missed_rows is not None:
            self._missed_rows.store(self.position, remember)
        self._database.connection.rollback()
        self.due = time.monotonic() + settings.poll_interval_ms / 1000

    def _warn_at_start(self) -> None:
        database, columns = self._database, self._order.columns
        if not self._has_begun:
            if self._table is not None and hides_rows(database, self._table):
                log.warning(cautions.HIDDEN_ROWS, table=str(self._table))
            for name in () if self._ever_seen else cautions.once_changed(database, columns):
                self._warn_once(cautions.WAS_CHANGED, name)
            self._has_begun = True

    def _remember_columns(self, remember: Callable[[Json, Json], None]) -> None:
        columns = self._order.columns
        reals = {each.name: _WAS_REAL for each in columns if isinstance(each.type, sql.REAL | mysql.FLOAT)}
        back = {each.name: True for each in columns if self._ever_seen.get(each.name) == _IS_GONE}
        for name in back:
            self._check_older_rows(name)
        gone = dict.fromkeys(self._dropped(), _IS_GONE)
        if (seen := {each.name: True for each in columns} | self._ever_seen | back | gone | reals) != self._ever_seen:
            self._ever_seen = seen
            remember(self._columns_partition, seen)

    def _check_older_rows(self, column: str) -> None:
        if self._missed_rows is None or self.position == Position():
            return
        older = sql.select(sql.literal(1)).select_from(self._from).where(~self._order.after(self.position))
        if self._database.connection.scalar(older.limit(1)):
            problem = cautions.ADDED_AGAIN.format(column, self._table)
            if self._settings.behavior_on_late_rows == "fail":
                raise FatalError(f"{problem}, or set behavior.on.late.rows=warn")
            self._warn_once(problem, column)

    def _dropped(self) -> list[str]:
        # to some target tables, another case is the same column
        folded = {each.name.lower() for each in self._order.columns}
        return sorted(name for name in self._ever_seen if self._table and name.lower() not in folded)

    def _reader(self) -> RowReader:
        """NaN is null in its field. That stays optional, because a registry would refuse the way back."""
        columns = [
            it._replace(nullable=True) if self._ever_seen.get(it.name) == _HAS_NAN else it for it in self._order.columns
        ]
        reals = [name for name, past in self._ever_seen.items() if past == _WAS_REAL]
        return RowReader(self._table and self._table.name, columns, self._dropped(), reals, self._settings)

    def _warn_once(self, problem: str, column: str) -> None:
        if (problem, column) not in self._warned:
            self._warned.add((problem, column))
            log.warning(problem, topic=self._topic, column=column)

    def _position_after(self, row: Sequence[Any], following: Sequence[Any] | None) -> Position:
        """The last two columns are the time and the number. Rows that share both are done only all together."""
        *_, moment, number = row
        if (moment is None and number is None) or (following is not None and tuple(following[-2:]) == (moment, number)):
            return self.position
        zone, number = self._database.zone, None if number is None else int(number)
        if moment is not None and (skipped := skipped_time(moment, zone)):
            return Position(skipped.replace(tzinfo=zone, fold=1).astimezone(UTC), number, skipped)
        return Position(None if moment is None else instant(moment, zone), number)

    # Statements

    def _describe(self) -> list[Column]:
        if self._table is None:
            return columns_of_query(self._database, self._from)
        return columns_of_table(self._database, self._table)

    def _bound(self) -> datetime | int | None:
        """A time is cut to whole seconds, because a column may have no more: later rows must never lie below it."""
        if self._settings.by_time:
            delay = timedelta(milliseconds=self._settings.timestamp_delay_interval_ms)
            now = transactions.now(self._database)
            self._order.compares_wall_times = self._order.is_in_servers_zone() and zones.has_seasons(
                self._database, now
            )
            bound = self._by_stamping_clock(now - delay, now).replace(microsecond=0)
            if any(isinstance(each.type, sql.Date) for each in self._order.time_columns()):  # today may get more rows
                bound = bound.astimezone(self._database.zone).replace(hour=0, minute=0, second=0, fold=0)
            return bound if any(self._order.have_zones()) else before_repeated_hour(bound, self._database.zone)
        if self._settings.by_number:
            newest = self._database.connection.scalar(
                sql.select(sql.func.max(self._order.number())).select_from(self._from)
            )
            if newest is not None and (self.position.number is None or newest > self.position.number):
                return int(newest) + 1
            if newest is not None and newest != self.position.number:
                self._warn_once(_BELOW_OFFSET, self._order.number().name)
        return None

    def _by_stamping_clock(self, moment: datetime, now: datetime) -> datetime:
        """No row that is written after `moment` has an earlier time than this.

        A column without a zone may be stamped in `db.timezone` or in the server's. The clock that is behind is safe
        for both. The other counts only while a row has a time that the first has not yet shown.
        """
        database, columns = self._database, self._order.time_columns()
        if all(self._order.have_zones()) or zones.is_the_same(database, moment):
            return moment
        servers = zones.by_servers_clock(database, moment)
        if self._order.is_in_servers_zone():
            return servers
        behind, ahead = (self._order.parameter(each + _SKEW) for each in sorted(zones.latest_shown(database, now)))
        proof = (
            sql.select(sql.literal(1))
            .select_from(self._from)
            .where(self._order.time() > behind, self._order.time() < ahead)
        )
        if database.connection.scalar(proof.limit(1)) is None:
            return min(moment, servers)
        if servers > moment:
            self._warn_once(_OTHER_ZONE, columns[0].name)
        return max(moment, servers)

    def _select(self, schema: Schema, bound: datetime | int | None) -> sql.Select[*tuple[Any, ...]]:
        settings = self._settings
        columns = [selected(each, schema.fields[each.name], self._database.dialect) for each in self._order.columns]
        groups = [] if self._missed_rows is None else self._missed_rows.groups()
        moment = self._order.ordered_time() if settings.by_time else sql.null()
        number = self._order.number() if settings.by_number else sql.null()
        labelled = (each.label(f"barnabas_{index}") for index, each in enumerate((*columns, *groups, moment, number)))
        select = sql.select(*labelled).select_from(self._from).where(self._order.after(self.position))
        if settings.by_time:
            select = select.where(moment < self._order.parameter(bound)).order_by(moment)
        elif settings.by_number:
            select = select.where(number < self._order.parameter(bound))
        return select.order_by(number) if settings.by_number else select
