"""The ClickHouse sink. `put` encodes rows and `flush` inserts them, so the worker reads nothing during an outage."""

from __future__ import annotations

import secrets
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Any, Final

import msgspec

from barnabas.connect.api import RetriableError, SettingError, Sink, TopicPartition
from barnabas.connect.api.tables import Doubt
from barnabas.connect.changes.events import is_change_event
from barnabas.connect.changes.headers import COPY, PREFIX
from barnabas.connect.changes.target_table_state import CannotFollow, is_empty_snapshot
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.clickhouse.batches import Progress, Row
from barnabas.connect.connectors.clickhouse.delivery import Delivery
from barnabas.connect.connectors.clickhouse.mirror import Mirror, register
from barnabas.connect.connectors.clickhouse.readiness import lacks_for_copy
from barnabas.connect.connectors.clickhouse.server import Server, ServerError
from barnabas.connect.connectors.clickhouse.settings import ClickHouseSettings
from barnabas.connect.connectors.clickhouse.state import ServerStore, StateTable
from barnabas.connect.connectors.clickhouse.statements import Insert, TableName
from barnabas.connect.connectors.clickhouse.tables import fields_of, is_nullable
from barnabas.connect.connectors.clickhouse.target import TargetTable
from barnabas.connect.connectors.exact import known_schema, with_true_row
from barnabas.connect.connectors.target_tables import BEHIND, UNREGISTERED, TargetTableSink, TargetTableStates, digest
from barnabas.connect.data import DataError, SinkRecord
from barnabas.connect.data.errors import MissingKey
from barnabas.runtime.logging import get_logger

_log: Final = get_logger(__name__)
_CHECK_SECONDS: Final = 30.0
_ROWS: Final = 50_000
_LOGIN_REFUSED: Final = (192, 193, 194, 516)


class ClickHouseSink(TargetTableSink, Sink[ClickHouseSettings]):
    """Writes records as rows to ClickHouse, or mirrors captured tables there."""

    ignores_tombstones = False
    _server: Server | None = None

    def split(self, max_tasks: int) -> Sequence[Any]:
        """ClickHouse has no lock with which several tasks could agree on a truncation."""
        return [None] * (1 if self.settings.mirrors else max_tasks)

    async def validate(self) -> None:
        server = Server(self.settings)
        try:
            await server.greet()
        except RetriableError as error:
            is_login = isinstance(error, ServerError) and error.code in _LOGIN_REFUSED
            raise SettingError("username" if is_login else "hostname", str(error)) from None
        finally:
            await server.close()

    async def lacks_for_copy(self) -> list[str]:
        return await lacks_for_copy(self.settings)

    async def start(self) -> None:
        settings, name = self.settings, self.context.connector
        server = self._server = self._server or Server(settings)
        await server.greet()
        self._state = StateTable(server, TableName(settings.database, settings.state_table), name)
        keeps_state = settings.exactly_once or settings.mirrors
        if keeps_state:
            await self._state.create()
        if idle := settings.idle():
            _log.warning("these settings have no effect", connector=name, settings=idle)
        tokens = iter(partial(secrets.token_hex, 16), "")
        self._store = ServerStore(server, self._state if keeps_state else None)
        self._delivery = Delivery(self._store, tokens)
        self._check_at = 0.0
        self._batches = self._delivery.batches
        self._targets: dict[TableName, TargetTable] = {}
        self._registered: set[TableName] = set()
        self._mirrors: dict[TableName, Mirror] = {}
        self._states = TargetTableStates(name, settings.stale_rows)
        self._warn = once_a_field(name)
        self._flushed_at = self.now()
        self._taken: tuple[SinkRecord, int] | None = None
        """The first record of a `put` that must be repeated, and the offset at which it goes on."""

    async def stop(self) -> None:
        if self._server is not None:
            await self._server.close()

    @property
    def applies_changes(self) -> bool:
        return self.settings.mirrors

    async def reopen(self, topic: str, tables: Collection[str]) -> None:
        for database, _, name in (table.partition(".") for table in tables):
            self._states.route(topic, str(table := self._target(TableName(database, name)).name), is_written=False)
            await self._resume(topic, table)

    async def _resume(self, topic: str, name: TableName) -> None:
        with suppress(ServerError):  # a transform may choose another table, and `put` meets any real error
            if await self._mirrors[self._target(name).name].resume():
                self._states.route(topic, str(name), is_written=False)

    async def open(self, partitions: Sequence[TopicPartition]) -> None:
        await self._check_targets(partitions, inspects=True)
        await self._delivery.open({partition: self._mark_name(partition) for partition in partitions})
        for topic in {topic for topic, _ in partitions} if self.settings.mirrors else ():
            await self._resume(topic, self.settings.table_of(topic))

    async def _check_targets(self, partitions: Collection[TopicPartition], *, inspects: bool) -> None:
        """Doubt the mirrors if the server has lost writes, as after a restore. New marks would hide that."""
        known = {**self._states.expected, **self.context.committed} if self.settings.mirrors else {}
        if not (committed := {it: known[it] for it in partitions if known.get(it)}):
            return
        marks = await self._store.marks([self._mark_name(it) for it in committed])
        for topic in {topic for topic, _ in committed}:
            own = {it: at for it, at in sorted(committed.items()) if it[0] == topic}
            reached = {it: marks[name].reached for it in own if (name := self._mark_name(it)) in marks}
            for name in self._states.all_tables_of(topic):
                database, _, table = name.partition(".")
                mirror = self._mirrors[self._target(TableName(database, table)).name]
                if inspects:
                    await mirror.inspect(digest(own))
                if lost := [(it, at) for it, at in own.items() if reached.get(it, 0) < at]:
                    mirror.seen.doubt = Doubt(BEHIND, digest(lost))
                if mirror.seen.doubt:
                    self._states.doubt(name, mirror.seen.doubt)
                    await mirror.save()

    async def _check_server(self) -> None:
        """A quiet sink sends nothing that could fail during an outage, so it also looks from time to time."""
        assert self._server is not None
        if self._server.has_failed or self.now() >= self._check_at:
            await self._check_targets(self.context.assignment, inspects=self._server.has_failed)
            self._server.has_failed, self._check_at = False, self.now() + _CHECK_SECONDS

    def _mark_name(self, partition: TopicPartition) -> str:
        return f"partition/{partition[0]}/{partition[1]}/{self.context.topic_id(partition[0]).hex()}"

    async def put(self, records: Sequence[SinkRecord]) -> None:
        first = records[0]
        partition = first.original_topic, first.original_partition
        mark = self._batches.marks.get(partition)
        if mark is None or (mark.name != self._mark_name(partition) and self.context.topic_id(partition[0])):
            await self.open([partition])
        self._batches.read_from(partition, first.offset)
        if self._taken is not None and self._taken[0] is first:
            records = [record for record in records if record.offset >= self._taken[1]]
        self._taken = None
        for topic, run in groupby(records, attrgetter("topic")):
            target = self._target(self.settings.table_of(topic))
            self._states.route(partition[0], str(target.name))
            if not await self._take(partition, target, list(run), first):
                break
        settings = self.settings
        if len(self._batches) >= (settings.buffer_count or _ROWS) or self._batches.size >= settings.buffer_bytes:
            self.context.request_commit()

    def _target(self, name: TableName) -> TargetTable:
        assert self._server is not None
        if name not in self._targets:
            target = self._targets[name] = TargetTable(name, self._server, self.settings, self.context.connector)
            if self.settings.mirrors:
                self._mirrors[name] = Mirror(target, self._server, self._state, self.settings, self._warn)
        return self._targets[name]

    async def _take(
        self, partition: TopicPartition, target: TargetTable, records: list[SinkRecord], first: SinkRecord
    ) -> bool:
        """Returns whether the records after these are wanted."""
        target.recheck()
        try:
            await self._register(target)
        except RetriableError:
            self._taken = first, records[0].offset
            raise
        progress, rows = self._batches.progress(partition, target.name), list[Row]()
        if mirror := self._mirrors.get(target.name):
            mirror.expect(records)
        for record in records:
            if record.offset >= progress.end and (made := mirror.follow(record) if mirror else _plain(record, target)):
                rows.append(Row(record, progress, *made))
                continue
            if rows:
                self._batches.add(target.name, rows)
                rows = []
            try:
                if (made := await self._checked_row(record, target, progress)) is not None:
                    rows.append(Row(record, progress, *made))
            except RetriableError:
                self._taken = first, record.offset
                raise
            except DataError as error:
                if not self._give_up(record, error, partition, is_first=record is first):
                    return False
        self._batches.add(target.name, rows)
        return True

    async def _register(self, target: TargetTable) -> None:
        if not self.settings.mirrors and target.name not in self._registered and (table := await target.find()):
            try:
                await register(table, self._state)
            except ServerError:
                self._warn(UNREGISTERED, str(target.name))
            self._registered.add(target.name)

    def _give_up(self, record: SinkRecord, error: DataError, partition: TopicPartition, *, is_first: bool) -> bool:
        """If the record stops its topic, those before it are committed first, so that a user can skip it alone."""
        stops_table = isinstance(error, CannotFollow) or (isinstance(error, MissingKey) and record.header(COPY.key))
        if self.context.tolerant and not stops_table:
            self.context.report(record, error)
            return True
        if not is_first or partition in self._batches.unwritten():
            self.context.rewind({partition: record.offset})
            self.context.request_commit()
            return False
        if not stops_table:
            self.context.report(record, error)
        raise error

    async def _checked_row(self, record: SinkRecord, target: TargetTable, at: Progress) -> tuple[Insert, bytes] | None:
        """Before it blames a record, it checks whether the table has changed."""
        try:
            return await self._row(record, target, at)
        except DataError:
            if target.is_fresh or not await target.refresh():
                raise
        return await self._row(record, target, at)

    async def _row(self, record: SinkRecord, target: TargetTable, at: Progress) -> tuple[Insert, bytes] | None:
        is_written = record.offset < at.end
        if mirror := self._mirrors.get(target.name):
            partitions = self.context.partition_count(record.original_topic)
            on_empty = partial(self._batches.discard, target.name)
            return await mirror.apply(record, is_written=is_written, partitions=partitions, on_empty=on_empty)
        if is_written or is_empty_snapshot(record):
            return None
        if record.value is None:
            self._warn("tombstones are skipped: the sink only appends, so deleted rows stay", record.original_topic)
            return None
        if isinstance(record.value, str | bytes):
            record = record.copy()
            try:
                record.value, record.value_schema = msgspec.json.decode(record.value), None
            except (ValueError, RecursionError):
                raise DataError("the value is a string that is not JSON") from None
        if not isinstance(record.value, dict):
            raise DataError(f"the value must be a struct or a JSON object, not a {type(record.value).__name__}")
        if is_change_event(record.value_schema, record.value):
            self._warn("change events are appended as they are; set debeziumCDCEnabled=true to apply them", "op")
        record = with_true_row(record, self.settings.round_fields, self._warn, takes_text=True)
        row = fields_of(record.value, record.value_schema)
        if self.settings.takes_null_as_default:
            columns = (await target.ensure(row, known_schema(record))).columns
            row = {name: it for name, it in row.items() if it is not None or is_nullable(columns.get(name, ""))}
        layout = await target.layout(row, known_schema(record))
        return layout.insert, layout.joined(layout.cells(row))

    async def tick(self) -> None:
        await self._check_server()
        if not len(self._batches) and not self._delivery.refused:
            self._confirm()
            await self._delivery.save()
            await self._tend_mirrors()
        elif self.now() - self._flushed_at >= self.settings.buffer_flush_time / 1000:
            self.context.request_commit()

    async def flush(self, offsets: Mapping[TopicPartition, int]) -> Mapping[TopicPartition, int]:
        delivery = self._delivery
        await self._check_server()
        if not self._batches.planned:
            self._confirm()
        for mirror in self._mirrors.values():
            await mirror.save()
        await delivery.write()
        while delivery.refused:
            self.context.report(*delivery.refused.pop(0))
        unwritten = self._batches.unwritten()
        if delivery.is_outdated:
            self._start_over()
        elif unwritten:
            self.context.request_commit()
        else:
            await self._tend_mirrors()
        self._flushed_at = self.now()
        return {partition: min(offset, unwritten.get(partition, offset)) for partition, offset in offsets.items()}

    async def close(self, partitions: Sequence[TopicPartition]) -> None:
        if self._batches.planned or self._delivery.refused:
            self._start_over()  # the new owner may or may not find the plan, so only the state table can decide
        else:
            self._confirm()
            try:
                await self._delivery.save()
            except RetriableError as error:
                _log.warning("the last commit is not noted", connector=self.context.connector, reason=str(error))
        self._batches.close(set(partitions))
        for partition in partitions:
            self._states.expected.pop(partition, None)
        if not self._batches.marks:
            self._forget_tables()
        self._states.keep_only(topic for topic, _ in self.context.assignment.difference(partitions))

    def _start_over(self) -> None:
        self.context.rewind(self._delivery.give_up())
        self._forget_tables()

    def _forget_tables(self) -> None:
        self._targets.clear()
        self._mirrors.clear()
        self._taken = None

    def _confirm(self) -> None:
        for partition, offset in self.context.committed.items():
            self._batches.confirm(partition, offset)

    async def _tend_mirrors(self) -> None:
        for name, mirror in self._mirrors.items():
            await mirror.tend(self.now(), self._states.whole(str(name), mirror.seen.copied))
            if mirror.seen.copied is not None:
                self._states.set(str(name), mirror.seen.copied)
                if mirror.seen.doubt:
                    self._states.doubt(str(name), mirror.seen.doubt)


def _plain(record: SinkRecord, target: TargetTable) -> tuple[Insert, bytes] | None:
    """The row of a record that has a known layout, and no row header."""
    value, schema = record.value, record.value_schema
    if type(value) is not dict or (record.headers and any(it.key.startswith(PREFIX) for it in record.headers)):
        return None
    layout = target.layouts.get((schema, tuple(value)))
    if layout and (not schema or len(value) >= len(schema.fields)) and (data := layout.quickly(value)):
        return layout.insert, data
    return None
