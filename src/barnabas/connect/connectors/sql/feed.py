"""Reads one table or query, a pass at a time. A pass has the rows between the last position and a safe bound."""

from __future__ import annotations

import json
import re
import time
import zlib
from collections.abc import Callable, Generator, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from itertools import chain, pairwise
from typing import Any, Final, NamedTuple

import sqlalchemy as sql
from sqlalchemy.dialects import mysql

from barnabas.connect.api import PRIVATE, ConnectError, FatalError, Json, Offsets
from barnabas.connect.changes.headers import ROW, RowNotes
from barnabas.connect.connectors.sql import transactions, zones
from barnabas.connect.connectors.sql.census import NUMBER_REACH, NUMBERS_IN_A_SLOT, TIME_REACH, Census
from barnabas.connect.connectors.sql.changes import TableName
from barnabas.connect.connectors.sql.database import Database
from barnabas.connect.connectors.sql.records import RowReader
from barnabas.connect.connectors.sql.rows import (
    FIRST_TIMESTAMP,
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
from barnabas.connect.data.logical import timestamp_from_millis, timestamp_to_millis
from barnabas.runtime.logging import get_logger

log = get_logger("barnabas.connect.sql")

_SQLITE_TIME: Final = "%Y-%m-%d %H:%M:%f"
_LOOK_AGAIN_SECONDS: Final = 0.2
_WARN_AFTER_SECONDS: Final = 60.0
_COUNT_EVERY_SECONDS: Final = 60.0
_REST_AFTER_COUNT: Final = 100
"""A slow count is repeated only after so many times its duration."""
_HAS_NAN: Final = "has NaN"
_SKEW: Final = timedelta(minutes=5)
"""A writer's clock may be so far ahead without being in another zone."""
_OTHER_ZONE: Final = (
    "the column has times of the server's zone, so its values are shifted: set db.timezone, and reset the offsets"
)
_WAS_CHANGED: Final = (
    "records from before this offset may have shifted or rounded values; fill a copy anew if its key has the column"
)
_ONLY_IN_HEADER: Final = (
    "a value is exact only in a header: readers other than Barnabas's sinks get milliseconds, or the nearest value "
    "of Kafka's type. For timestamps, set timestamp.granularity"
)


class Position(NamedTuple):
    """All rows up to here have been read."""

    time: datetime | None = None
    number: int | None = None
    skipped: datetime | None = None
    """The last row's time, if the clocks of `db.timezone` skip it. No offset can say so, and `time` is earlier."""

    @staticmethod
    def of(offset: Json) -> Position:
        """Raises ValueError."""
        if any(name not in ("incrementing", "timestamp", "timestamp_nanos") for name in offset) or any(
            type(value) is not int for value in offset.values()
        ):
            raise ValueError("an offset has the whole numbers incrementing, timestamp and timestamp_nanos")
        moment = timestamp_from_millis(offset["timestamp"]) if "timestamp" in offset else None
        if moment is not None and "timestamp_nanos" in offset:
            moment = moment.replace(microsecond=offset["timestamp_nanos"] // 1000)
        return Position(moment, offset.get("incrementing"))

    def offset(self) -> Json | None:
        """In the form of Confluent's connector."""
        offset = {} if self.number is None else {"incrementing": self.number}
        if self.time is not None:
            offset |= {"timestamp": timestamp_to_millis(self.time), "timestamp_nanos": self.time.microsecond * 1000}
        return offset or None

    @property
    def order(self) -> tuple[datetime, int]:
        return self.time or FIRST_TIMESTAMP, self.number or 0

    def reach(self) -> Position:
        """How far back to look for late rows."""
        time = self.time
        if time is not None and time - FIRST_TIMESTAMP > 2 * TIME_REACH:  # or else a zone may not be able to show it
            time -= TIME_REACH
        return Position(time, None if self.number is None else max(self.number - NUMBER_REACH, -(2**63)))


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
        self._columns: list[Column] = []
        self._compares_wall_times = False
        self._columns_partition: Final[Json] = {PRIVATE: f"columns of {table}"}
        self._ever_seen = dict(stored.get(self._columns_partition) or {})
        self._census_partition: Final[Json] = {PRIVATE: f"rows of {table}"}
        self._counted: Json | None = stored.get(self._census_partition)
        self._census: Census | None = None
        self._census_from = Position()
        self._census_due = 0.0
        self._warned: set[tuple[str, str]] = set()
        if table is None:
            self._topic = settings.topic_prefix
            text = settings.query.rstrip("; \n").replace(":", r"\:")
            self._from: sql.FromClause = sql.text(text + "\n").columns().subquery("q")
            names: list[Json] = [{"query": "query"}]
        else:
            self._topic = settings.topic_prefix + re.sub(r"[^a-zA-Z0-9._-]", "_", table.name)
            self._from = sql.Table(table.name, sql.MetaData(), schema=table.schema, quote=True, quote_schema=True)
            names = [{"protocol": "1", "table": name} for name in (str(table), f"{database.address.database}.{table}")]
            names.append({"table": table.name})
        self.partition: Final = names[0]
        """Versions of Confluent's connector have used each of the names."""
        self.position = Position.of(next(filter(None, map(stored.get, names)), {}))

    def begin_at_initial_time(self) -> bool:
        """Apply `timestamp.initial` if no row has been read. Returns whether the position has changed."""
        initial = self._settings.timestamp_initial
        if initial is None or not self._settings.by_time or self.position != Position():
            return False
        self._columns, now = self._describe(), transactions.now(self._database)
        start = self._by_stamping_clock(now, now) if initial < 0 else timestamp_from_millis(initial)
        if initial >= 0 and self._is_in_servers_zone():
            start = zones.by_servers_clock(self._database, start)
        self.position = Position(start)
        return True

    def ready(self) -> bool:
        """Whether `rows` may begin a pass. If not, `due` is later."""
        if self._fence is None:
            self._columns = self._describe()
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
        self.due = time.monotonic() + _LOOK_AGAIN_SECONDS
        return not awaited

    def rows(
        self, report: Callable[[DataError], None], remember: Callable[[Json, Json], None]
    ) -> Generator[SourceRecord]:
        """One pass. `position` follows the rows that were taken, or given to `report` because they make no record."""
        assert self._fence is not None
        settings = self._settings
        bound, self._fence, self._columns = self._fence.bound, None, self._describe()
        names = {each.name for each in self._columns}
        if self._table is not None and not names <= self._ever_seen.keys():
            if not self._ever_seen and self.position != Position():
                self._warn_of_older_records()
            self._ever_seen = dict.fromkeys(sorted(names), True) | self._ever_seen
            remember(self._columns_partition, self._ever_seen)
        if settings.mode != "bulk" and settings.behavior_on_late_rows != "ignore":
            self._look_behind(remember)
        reader = self._reader()
        schema = reader.schema
        if bound is not None or settings.mode == "bulk":
            options = {"yield_per": settings.batch_max_rows}
            with self._database.connection.execute(self._select(schema, bound), execution_options=options) as result:
                for row, following in pairwise(chain(result, [None])):
                    assert row is not None
                    if self._census is not None:
                        self._census.add(row[len(self._columns)])
                    try:
                        value, texts = reader.read(row)
                    except DataError as error:
                        report(DataError(f"a row of {self._name()}: {error}"))
                        with suppress(ValueError):  # its time may be the bad value
                            self.position = self._position_after(row, following)
                        continue
                    if nans := [name for name in texts if value[name] is None and not schema.fields[name].optional]:
                        self._ever_seen = self._ever_seen | dict.fromkeys(nans, _HAS_NAN)
                        remember(self._columns_partition, self._ever_seen)
                        reader = self._reader()
                        schema = reader.schema
                    record = SourceRecord(self._topic, value, value_schema=schema, source_partition=self.partition)
                    record.headers = (reader.header, ROW.header(RowNotes(texts=texts))) if texts else (reader.header,)
                    for name in texts:
                        self._warn_once(_ONLY_IN_HEADER, name)
                    self.position = self._position_after(row, following)
                    record.source_offset = self.position.offset()
                    yield record
        self._database.connection.rollback()
        self.due = time.monotonic() + settings.poll_interval_ms / 1000

    def _reader(self) -> RowReader:
        """NaN is null in its field. That stays optional, because a registry would refuse the way back."""
        folded = {each.name.lower() for each in self._columns}  # to some copies, another case is the same column
        dropped = sorted(name for name in self._ever_seen if name.lower() not in folded)
        columns = [
            it._replace(nullable=True) if self._ever_seen.get(it.name) == _HAS_NAN else it for it in self._columns
        ]
        return RowReader(self._table and self._table.name, columns, dropped, self._settings)

    def _warn_of_older_records(self) -> None:
        for each in self._columns:
            if isinstance(each.type, mysql.FLOAT) or (
                isinstance(each.type, mysql.TIMESTAMP)
                and not zones.is_the_same(self._database, transactions.now(self._database))
            ):
                self._warn_once(_WAS_CHANGED, each.name)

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

    # Late rows

    def _look_behind(self, remember: Callable[[Json, Json], None]) -> None:
        """A private offset keeps the last count's sum, for the rows that come while no task runs."""
        settings, began = self._settings, time.monotonic()
        if began < self._census_due:
            return
        chosen = settings.mode, settings.timestamp_column_name, settings.incrementing_column_name
        subject = zlib.crc32(repr((*chosen, settings.query, settings.db_timezone)).encode())
        if self._census is None and self._counted and self._counted["of"] == subject:
            low, high = (Position.of(json.loads(self._counted[end])) for end in ("from", "to"))
            counts = self._count(low, high) if high.order <= self.position.order else {}
            if sum(counts.values()) > self._counted["rows"]:
                self._found_late(min(counts))
        low = self.position.reach()
        if self._census_from != Position() and low.order < self._census_from.order:
            low = self._census_from
        counts = self._count(low, self.position)
        if self._census is not None and (slot := self._census.first_with_more(counts)) is not None:
            self._found_late(slot)
        self._census, self._census_from = Census(counts), low
        if self.position != Position() or self._counted:
            ends = {"from": json.dumps(low.offset() or {}), "to": json.dumps(self.position.offset() or {})}
            if (counted := ends | {"of": subject, "rows": sum(counts.values())}) != self._counted:
                self._counted = counted
                remember(self._census_partition, counted)
            self._census_due = began + max(_COUNT_EVERY_SECONDS, _REST_AFTER_COUNT * (time.monotonic() - began))

    def _found_late(self, slot: object) -> None:
        problem = f"rows of {self._name()} have appeared behind the offset, at or after {slot}, and were not read"
        if self._settings.behavior_on_late_rows == "warn":
            log.warning(problem, topic=self._topic)
            return
        cure = (
            "stamp all rows by one clock and zone, or let timestamp.delay.interval.ms cover the difference"
            if self._settings.by_time
            else "number the rows in the order of their writing, without a sequence's CACHE"
        )
        raise FatalError(f"{problem}: {cure}. Then move the offset back, or set behavior.on.late.rows=warn")

    def _count(self, low: Position, high: Position) -> dict[Any, int]:
        column, first = (self._time(), low.time) if self._settings.by_time else (self._number(), low.number)
        if first is None:
            return {}
        is_read = sql.not_(sql.func.coalesce(self._after(high), sql.false(), type_=sql.Boolean))
        select = sql.select(self._slot().label("barnabas_slot"), sql.func.count()).select_from(self._from)
        select = select.where(column >= self._parameter(first), is_read).group_by(sql.text("1"))
        return {slot: count for slot, count in self._database.connection.execute(select) if slot is not None}

    def _slot(self) -> sql.ColumnElement[Any]:
        if self._settings.by_time:
            return sql.func.substr(sql.cast(self._time(), sql.Text), 1, len("2026-01-31 12:00"))
        return self._number() - self._number() % NUMBERS_IN_A_SLOT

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
            self._compares_wall_times = self._is_in_servers_zone() and zones.has_seasons(self._database, now)
            bound = self._by_stamping_clock(now - delay, now).replace(microsecond=0)
            if any(isinstance(each.type, sql.Date) for each in self._time_columns()):  # today may get more rows
                bound = bound.astimezone(self._database.zone).replace(hour=0, minute=0, second=0, fold=0)
            return bound if any(self._have_zones()) else before_repeated_hour(bound, self._database.zone)
        if self._settings.by_number:
            newest = self._database.connection.scalar(sql.select(sql.func.max(self._number())).select_from(self._from))
            if newest is not None and (self.position.number is None or newest > self.position.number):
                return int(newest) + 1
        return None

    def _have_zones(self) -> list[bool]:
        is_postgresql = self._database.dialect == "postgresql"
        return [is_postgresql and getattr(each.type, "timezone", False) for each in self._time_columns()]

    def _is_in_servers_zone(self) -> bool:
        """MariaDB shows and compares a TIMESTAMP in its own zone. Offsets have it so too."""
        return all(isinstance(each.type, mysql.TIMESTAMP) for each in self._time_columns())

    def _by_stamping_clock(self, moment: datetime, now: datetime) -> datetime:
        """No row that is written after `moment` has an earlier time than this.

        A column without a zone may be stamped in `db.timezone` or in the server's. The clock that is behind is safe
        for both. The other counts only while a row has a time that the first has not yet shown.
        """
        database, columns = self._database, self._time_columns()
        if all(self._have_zones()) or zones.is_the_same(database, moment):
            return moment
        servers = zones.by_servers_clock(database, moment)
        if self._is_in_servers_zone():
            return servers
        behind, ahead = (self._parameter(each + _SKEW) for each in sorted(zones.latest_shown(database, now)))
        proof = sql.select(sql.literal(1)).select_from(self._from).where(self._time() > behind, self._time() < ahead)
        if database.connection.scalar(proof.limit(1)) is None:
            return min(moment, servers)
        if servers > moment:
            self._warn_once(_OTHER_ZONE, columns[0].name)
        return max(moment, servers)

    def _select(self, schema: Schema, bound: datetime | int | None) -> sql.Select[Any]:
        settings = self._settings
        columns = [selected(each, schema.fields[each.name], self._database.dialect) for each in self._columns]
        slot = sql.null() if self._census is None else self._slot()
        moment = self._ordered_time() if settings.by_time else sql.null()
        number = self._number() if settings.by_number else sql.null()
        labelled = (each.label(f"barnabas_{index}") for index, each in enumerate((*columns, slot, moment, number)))
        select = sql.select(*labelled).select_from(self._from).where(self._after(self.position))
        if settings.by_time:
            select = select.where(moment < self._parameter(bound)).order_by(moment)
        elif settings.by_number:
            select = select.where(number < self._parameter(bound))
        return select.order_by(number) if settings.by_number else select

    def _after(self, position: Position) -> sql.ColumnElement[bool]:
        has_number = position.number is not None and self._settings.by_number
        later = self._number() > self._parameter(position.number) if has_number else None
        if not self._settings.by_time:
            return sql.true() if later is None else later
        if (last := position.skipped or position.time) is None:
            return sql.true()
        moment = self._ordered_time()
        near = last - 2 * zones.LONGEST_STEP if self._compares_wall_times else last  # for the index
        same = sql.false() if later is None else sql.and_(moment == self._parameter(last), later)
        return sql.and_(self._time() >= self._parameter(near), sql.or_(moment > self._parameter(last), same))

    def _ordered_time(self) -> sql.ColumnElement[Any]:
        """In a repeated hour, the order of the instants is not that of the offsets."""
        return sql.func.timestamp(sql.cast(self._time(), sql.CHAR)) if self._compares_wall_times else self._time()

    def _parameter(self, value: datetime | int | None) -> sql.ColumnElement[Any]:
        if value == FIRST_TIMESTAMP and self._database.dialect == "postgresql":
            return sql.literal_column("'-infinity'")
        if isinstance(value, datetime) and value.tzinfo and not any(self._have_zones()):
            value = value.astimezone(self._database.zone).replace(tzinfo=None)
        is_text = isinstance(value, datetime) and self._database.dialect == "sqlite"
        parameter = sql.bindparam(None, str(value) if is_text else value, type_=_AsGiven())
        return sql.func.strftime(_SQLITE_TIME, parameter) if is_text else parameter

    def _time_columns(self) -> list[Column]:
        return [self._find("timestamp.column.name", name) for name in self._settings.timestamp_column_name]

    def _time(self) -> sql.ColumnElement[Any]:
        chosen = self._time_columns()
        self._check_not_null(chosen)
        times = [_column(each.name) for each in chosen]
        moment = times[0] if len(times) == 1 else sql.func.coalesce(*times)
        if self._database.dialect != "sqlite":
            if wrong := [each.name for each in chosen if not isinstance(each.type, sql.DateTime | sql.Date)]:
                raise ConnectError(f"timestamp.column.name: {wrong[0]} of {self._name()} is not a timestamp")
            return moment
        from_millis = sql.func.strftime(_SQLITE_TIME, moment.op("/")(1000.0), "unixepoch")
        from_text = sql.func.strftime(_SQLITE_TIME, moment)
        return sql.case((sql.func.typeof(moment) == "integer", from_millis), else_=from_text)

    def _number(self) -> sql.ColumnElement[Any]:
        name = self._settings.incrementing_column_name
        name = name or next((each.name for each in self._columns if each.is_automatic), "")
        if not name:
            raise ConnectError(f"{self._name()} has no automatic number: set incrementing.column.name")
        column = self._find("incrementing.column.name", name)
        kind = column.type
        is_whole = isinstance(kind, sql.Integer) or (isinstance(kind, sql.Numeric) and kind.scale == 0)
        is_unknown = self._database.dialect == "sqlite" and self._table is None  # an empty result has no types
        if not is_whole and not is_unknown:
            raise ConnectError(f"incrementing.column.name: {name} of {self._name()} is not a whole number")
        self._check_not_null([column])
        return _column(column.name)

    def _find(self, setting: str, name: str) -> Column:
        """A query's column may be named with its table, as in `orders.id`."""
        for wanted in (name, name.rpartition(".")[2]):
            for same in (str, str.lower):
                if found := [each for each in self._columns if same(each.name) == same(wanted)]:
                    return found[0]
        raise ConnectError(f"{setting}: {self._name()} has no column {name}")

    def _check_not_null(self, columns: list[Column]) -> None:
        if self._table is not None and self._settings.validate_non_null and all(each.nullable for each in columns):
            raise ConnectError(
                f"the column {columns[0].name} of {self._table} allows null, and such rows would never be read: "
                "make it NOT NULL, or set validate.non.null=false"
            )

    def _name(self) -> str:
        return "the query" if self._table is None else f"the table {self._table}"


class _AsGiven(sql.types.UserDefinedType[Any]):
    """Keeps SQLAlchemy from casting a parameter, which would drop a time's zone."""

    cache_ok = True


def _column(name: str) -> sql.ColumnElement[Any]:
    return sql.column(sql.quoted_name(name, True))
