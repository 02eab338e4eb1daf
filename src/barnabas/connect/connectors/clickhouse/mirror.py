"""Applies a captured table's events to a ReplacingMergeTree, in which the highest version of a key counts.

A row's version is the number of the source's latest snapshot, followed by 64 bits that count the sink's writes. So an
event from before a snapshot never replaces one from after it, whichever partition is ahead, and the rows that a
complete snapshot has not found are those below its number. A row without such a number is another program's.

What the table has seen is stored before its rows and before any offset. One task writes all mirrors of a connector.
Each sink has its own entry for the table, and reads those of the others before it removes rows.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any, Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from barnabas.connect.api.tables import Doubt
from barnabas.connect.changes.decoder import ChangeEvent, EventDecoder, Pattern
from barnabas.connect.changes.epochs import Epochs
from barnabas.connect.changes.events import from_plain
from barnabas.connect.changes.headers import (
    COLUMNS,
    COPY,
    EPOCH,
    ROW,
    Epoch,
    LatestSnapshot,
    RowHeader,
    is_same_origin,
    schema_of,
)
from barnabas.connect.changes.placeholders import check_complete
from barnabas.connect.changes.target_table_state import CannotFollow, Rules, TargetTableState
from barnabas.connect.connectors.cautions import Warn
from barnabas.connect.connectors.clickhouse.older import OlderRows
from barnabas.connect.connectors.clickhouse.server import Server
from barnabas.connect.connectors.clickhouse.settings import ClickHouseSettings
from barnabas.connect.connectors.clickhouse.state import Entry, StateTable
from barnabas.connect.connectors.clickhouse.statements import Insert, literal, quoted
from barnabas.connect.connectors.clickhouse.tables import Layout, MirrorColumns, Table, fields_of, mirror_columns
from barnabas.connect.connectors.clickhouse.target import TargetTable
from barnabas.connect.connectors.clickhouse.values import MISFITS, Target, arguments, encoder, unsized
from barnabas.connect.connectors.exact import known_schema, with_true_row
from barnabas.connect.connectors.target_tables import EMPTY, REPLACED, SPARED, StallTimer, digest
from barnabas.connect.data import DataError, Schema, SinkRecord
from barnabas.connect.data.errors import MissingKey

_WIDE: Final = ("UInt128", "UInt256")
_REGISTER_SECONDS: Final = 600.0
_NO_TRUNCATION: Final = {
    "shared": "several tables share it",
    "other sink": "another sink writes another table to it. If that sink is gone, delete its rows in the state table",
    "too late": "it has rows from both before and after the truncation",
    "unordered": "the topic has several partitions, and its events do not say which came after the truncation",
}


class Seen(Struct):
    version: int = 0
    epochs: Epochs | None = None
    copied: TargetTableState | None = None
    former_sinks: dict[str, int] = {}
    """The user has let a repair remove their rows. Each counts again once its entry has another version."""
    doubt: Doubt | None = None


class Mirror:
    def __init__(
        self, target: TargetTable, server: Server, state: StateTable, settings: ClickHouseSettings, warn: Warn
    ) -> None:
        self._target: Final = target
        self._server: Final = server
        self._state: Final = state
        self._settings: Final = settings
        self._rules: Final = Rules(state.connector, settings.stale_rows, settings.stale_rows_confirmed)
        self._warn: Final = warn
        self._decoder: Final = EventDecoder(settings.unavailable_value_placeholder, follows_deleted=True)
        self._stall_timer: Final = StallTimer()
        self._table: Table | None = None
        self._own = MirrorColumns((), "", "", ())
        self.seen = Seen()
        self._saved = b""
        self._writes = 0
        self._registered = 0, -inf
        """`_writes` when other sinks could last see that this one lives, and when they may next."""
        self._had_rows = False
        self._recorded: Final[list[str]] = []
        self._is_counted = False
        self._older: Final = OlderRows(server)
        self._batch: Sequence[SinkRecord] = ()
        self._last: tuple[Pattern, Layout, LatestSnapshot | None] | None = None
        """Of the last event, if others can follow it."""

    async def resume(self) -> bool:
        """Read what the table has seen, so that a quiet one shows its state too. Returns whether it is a mirror."""
        if (table := await self._target.find()) is None or mirror_columns(table) is None:
            return False
        await self._load(table)
        return True

    async def inspect(self, mark: str) -> None:
        """Doubt a table that the sink has written to, if that is gone or empty."""
        await self._target.refresh()
        if not await self.resume() or not await self._server.select(f"SELECT 1 FROM {self._target.name.sql} LIMIT 1"):
            self.seen.doubt = Doubt(EMPTY, mark)
        elif self.seen.copied is None:
            self.seen.doubt = Doubt(REPLACED, mark)

    def expect(self, batch: Sequence[SinkRecord]) -> None:
        """These records come next, so one query can serve them all."""
        self._batch, self._last = batch, None

    def follow(self, record: SinkRecord) -> tuple[Insert, bytes] | None:
        """The row of an event that is like the last one. None if `apply` has to look at it."""
        if self._last is None:
            return None
        pattern, layout, latest = self._last
        if (row := pattern.row_of(record)) is None:
            return None
        try:
            cells = layout.cells(row | {self._own.version: self._next_version(latest), self._own.is_deleted: False})
        except DataError:
            return None
        return self._queue(layout, cells, latest, is_whole=True)

    async def apply(
        self, record: SinkRecord, *, is_written: bool, partitions: int, on_empty: Callable[[], None]
    ) -> tuple[Insert, bytes] | None:
        """The row that an event makes, if any. Raises DataError."""
        self._last = None
        if (event := self._decoder.decode(record)).action == "skip":
            return None
        if event.action in ("truncate", "tell"):
            if (table := await self._target.find()) is None:
                return None
            key: tuple[str, ...] = ()
            values: dict[str, Any] = {}
            schema = None
        else:
            values, schema, key = row_of(event, self._settings.round_fields, self._warn)
            table = await self._target.ensure(values, schema, key, event.columns)
        await self._load(table)
        latest = COPY.read(record)
        if key and set(key) != set(self._own.key):
            if latest and self.seen.copied and self.seen.copied.skips(latest, tuple(sorted(key))):
                return None
            raise CannotFollow(
                f"{table.name} is ordered by ({table.sorting_key}), but the key is ({', '.join(key)}): "
                "drop the table, restart the sink, and take a snapshot"
            )
        if not self._follows_snapshot(latest, tuple(sorted(key))):
            return None
        verdict = await self._follow_epoch(record, event.action == "truncate", is_written, partitions, on_empty)
        if not key or not verdict or is_written:
            return None
        return await self._write(event, values, schema, latest)

    async def _load(self, table: Table) -> None:
        if table is self._table:
            return
        if (own := mirror_columns(table)) is None:
            raise CannotFollow(f"{table.name} must be a ReplacingMergeTree(_version, is_deleted) in ClickHouse 23.8+")
        if self._table is not None and self._table.uuid == table.uuid:
            self._table, self._own = table, own
            return
        (found,) = await self._server.select(
            f"SELECT count() AS n, max(toUInt64({quoted(own.version)})) AS v FROM {table.name.sql}"
        )
        name = _name_of(table)
        self.seen = msgspec.json.decode((await self._state.get([name])).get(name, "{}"), type=Seen)
        if self.seen.copied is not None:
            self.seen.copied = self.seen.copied.under(self._rules)
        self._had_rows, self._writes = int(found["n"]) > 0, int(found["v"])
        self._table, self._own, self._registered = table, own, (self._writes, -inf)

    def _follows_snapshot(self, latest: LatestSnapshot | None, key: tuple[str, ...]) -> bool:
        seen = self.seen
        if seen.copied is None:
            if latest is None:
                self._had_rows = True
                return True
            seen.copied = TargetTableState.first(latest, None, has_rows=self._had_rows)
        seen.copied = seen.copied.after(latest, key, self._rules)
        if latest is not None and seen.copied.spares_recorded(latest):
            seen.copied = seen.copied.having_lagged()
        return latest is None or not seen.copied.skips(latest, key)

    async def _follow_epoch(
        self, record: SinkRecord, is_truncate: bool, is_written: bool, partitions: int, on_empty: Callable[[], None]
    ) -> bool:
        """Empties the table if that is due. Returns whether the event is from after the last truncation."""
        epochs, verdict = self.seen.epochs, "write"
        if (epoch := EPOCH.read(record)) is not None:
            epochs = epochs or Epochs.first(epoch, is_truncate=is_truncate, has_rows=self._had_rows)
            epochs, verdict = epochs.after(epoch, is_truncate=is_truncate)
        elif is_truncate and not is_written:
            verdict = "unordered" if partitions > 1 else "empty"
        if verdict == "empty" and not all(_has_source(it, epoch) for it in (await self._other_sinks()).values()):
            verdict = "other sink"
        if verdict in _NO_TRUNCATION:
            raise CannotFollow(f"{self._target.name} cannot be truncated: {_NO_TRUNCATION[verdict]}")
        if verdict == "empty":
            with self._target.asking("truncate"):
                if await self._has_others():
                    await self._delete(self._is_own)
                    self.seen.doubt = Doubt(SPARED, f"{record.original_partition}:{record.offset}")
                else:
                    await self._server.write(f"TRUNCATE TABLE {self._target.name.sql}")
            self._older.clear()
            on_empty()
        self.seen.epochs = epochs
        return verdict != "skip"

    async def _has_others(self) -> bool:
        """Whether versions show rows that a truncation must spare."""
        assert self._table is not None
        can_tell = self.seen.copied is not None and self._table.columns[self._own.version] in _WIDE
        rows = f"FROM {self._table.name.sql} FINAL WHERE NOT {quoted(self._own.is_deleted)} AND NOT {self._is_own}"
        return (
            can_tell and self._rules.policy != "remove" and bool(await self._server.select(f"SELECT 1 {rows} LIMIT 1"))
        )

    async def _other_sinks(self) -> dict[str, Seen]:
        assert self._table is not None
        found = await self._state.of_others(_name_of(self._table))
        others = {sink: msgspec.json.decode(text, type=Seen) for sink, text in found.items()}
        return {sink: seen for sink, seen in others.items() if seen.version != self.seen.former_sinks.get(sink)}

    async def _write(
        self, event: ChangeEvent, row: dict[str, Any], schema: Schema | None, latest: LatestSnapshot | None
    ) -> tuple[Insert, bytes] | None:
        assert self._table is not None
        record, state, own = event.record, self.seen.copied, self._own
        for name in row.keys() & {own.version, own.is_deleted}:
            raise CannotFollow(
                f"the sink needs the column {name} of {self._table.name}: rename the field with a transform, "
                "or drop the table, restart the sink, and take a snapshot"
            )
        missing = [name for name in event.missing if name in row]
        check_complete(record, missing)
        row = row | {own.version: self._next_version(latest), own.is_deleted: event.action == "delete"}
        layout = await self._target.layout(row, schema, partial(_default, record, self._server.zone))
        cells = layout.cells({name: value for name, value in row.items() if name not in missing})
        key = tuple(cells[name] for name in own.key)
        missing = [name for name, _ in layout.insert.columns if name in missing]
        older = await self._older_cells(event, b"".join(key), layout)
        if event.action == "delete" and older:
            layout = await self._target.layout(cells | older, schema)
        if is_whole := older.keys() >= set(missing):
            cells |= older
        else:
            if latest is None or state is None:
                raise DataError(f"the event lacks the large value of {missing[0]}, and the table lacks its row")
            layout = await self._target.layout({name: row[name] for name in cells}, schema)
            self.seen.copied = state.with_hole(latest, digest(key))
        if pattern := self._decoder.pattern(event):
            self._last = pattern, layout, latest
        return self._queue(layout, cells, latest, is_whole=is_whole)

    def _next_version(self, latest: LatestSnapshot | None) -> int:
        assert self._table is not None
        number = latest.number if latest else self.seen.copied.newest if self.seen.copied else 0
        self._writes += 1
        return (number << 64 if self._table.columns[self._own.version] in _WIDE else 0) | self._writes

    def _queue(
        self, layout: Layout, cells: dict[str, bytes], latest: LatestSnapshot | None, *, is_whole: bool
    ) -> tuple[Insert, bytes]:
        key, state = tuple([cells[name] for name in self._own.key]), self.seen.copied
        if is_whole and state is not None and state.holes:
            self.seen.copied = state.without_hole(digest(key))
        if latest is not None and state is not None and state.counts(latest):
            self._recorded.append(f"{self._keys_prefix(state)}{digest(key)}")
        self._older.queued[b"".join(key)] = cells
        return layout.insert, layout.joined(cells)

    def _taken_over(self, event: ChangeEvent) -> tuple[str, ...]:
        """The columns whose values come from the key's last row."""
        return self._own.expiry if event.action == "delete" else event.missing

    async def _older_cells(self, event: ChangeEvent, key: bytes, layout: Layout) -> dict[str, bytes]:
        """A deleted row has no large values to lend."""
        if not (wanted := self._taken_over(event)):
            return {}
        table = await self._target.find()
        assert table is not None
        if not (names := tuple(name for name in wanted if name in table.columns)):
            return {}
        with self._target.asking("read"):
            found = await self._older.find(table, self._own, key, names, self._later_keys(event, layout))
        if event.action == "write" and any(found.get(self._own.is_deleted, b"")):
            return {}
        return {name: found[name] for name in names if name in found}

    def _later_keys(self, event: ChangeEvent, layout: Layout) -> Iterator[bytes]:
        """Those of the batch's later events that need the same columns."""
        for record in self._batch:
            with suppress(DataError):  # the record meets that error in its turn
                later = self._decoder.decode(record) if record.offset > event.record.offset else None
                if later and self._taken_over(later) == self._taken_over(event):
                    values = row_of(later, self._settings.round_fields, self._warn)[0]
                    cells = layout.cells({name: values.get(name) for name in self._own.key})
                    yield b"".join(cells[name] for name in self._own.key)

    def _keys_prefix(self, state: TargetTableState) -> str:
        assert self._table is not None
        return f"key/{digest((_name_of(self._table), state.key_set))}/"

    async def save(self) -> None:
        if self._table is not None and (self._recorded or msgspec.json.encode(self.seen) != self._saved):
            self.seen.version += 1
            recorded = (Entry(name, 1, None, expires=True) for name in self._recorded)
            await self._state.put([Entry(_name_of(self._table), self.seen.version, self.seen), *recorded])
            self._saved, self._is_counted = msgspec.json.encode(self.seen), False
            self._recorded.clear()

    async def tend(self, now: float, whole: LatestSnapshot | None) -> None:
        """Removes stale rows when that is due. The table must have all rows that `apply` has made."""
        self._older.clear()
        self.expect(())
        if self._writes != self._registered[0] and now >= self._registered[1]:
            self._saved, self._registered = b"", (self._writes, now + _REGISTER_SECONDS)
        await self.save()
        if self._table is None or (state := self.seen.copied) is None:
            return
        if state.is_noting and not self._is_counted and (state.rows is not None or whole):
            state = state.having_read(max(0, await self._state.count(self._keys_prefix(state)) - state.read))
            self._is_counted = True
        self.seen.copied = state = state.having_all(whole, self._rules).under(self._rules)
        is_overdue = state.is_noting and self._stall_timer.is_over(state, now)
        if state.chore(self._rules, is_overdue=is_overdue) is None:
            return
        others = await self._other_sinks()
        self.seen.copied = state = replace(state, writers=(self._rules.sink, *sorted(others)))
        chore = state.chore(self._rules, is_overdue=is_overdue)
        table, version, is_deleted = self._table.name.sql, quoted(self._own.version), quoted(self._own.is_deleted)
        rows = f"FROM {table} FINAL WHERE NOT {is_deleted}"
        is_stale = f"{version} < toUInt128('{state.snapshot << 64}')"
        is_removable = is_stale if state.removes_any_row(self._rules) else f"{is_stale} AND {self._is_own}"
        if self._table.columns[self._own.version] not in _WIDE:
            self._warn(f"stale rows can be removed only from a table whose {self._own.version} is a UInt128", table)
            self.seen.copied, chore = state.blocked("refused"), None
        if chore == "count":
            [found] = await self._server.select(f"SELECT countIf({is_removable}) AS stale, count() AS total {rows}")
            self.seen.copied = state = state.counted(int(found["stale"]), int(found["total"]))
            chore = state.chore(self._rules, is_overdue=False)
        if chore == "remove":
            self.seen.copied = state = state.removing()
            await self.save()
            await self._delete(is_removable)
            has_others = bool(await self._server.select(f"SELECT 1 {rows} AND {is_stale} LIMIT 1"))
            self.seen.copied = state.removed(has_others=has_others)
            self.seen.former_sinks |= {sink: seen.version for sink, seen in others.items()}
        elif chore == "check":
            has_stale_rows = await self._server.select(f"SELECT 1 {rows} AND {is_stale} LIMIT 1")
            self.seen.copied = state.blocked("found") if has_stale_rows else state.clean()
        self._stall_timer.renew()
        await self.save()

    @property
    def _is_own(self) -> str:
        return f"{quoted(self._own.version)} >= toUInt128('{1 << 64}')"

    async def _delete(self, condition: str) -> None:
        table, version, is_deleted = self._target.name.sql, quoted(self._own.version), quoted(self._own.is_deleted)
        kept = ", ".join(map(quoted, (*self._own.key, *self._own.expiry)))
        await self._server.write(
            f"INSERT INTO {table} ({kept}, {version}, {is_deleted}) "
            f"SELECT {kept}, {version} + 1, 1 FROM {table} FINAL WHERE NOT {is_deleted} AND {condition}"
        )


def row_of(
    event: ChangeEvent, rounded: Collection[str], warn: Warn
) -> tuple[dict[str, Any], Schema | None, tuple[str, ...]]:
    """The values, their schema and the key's fields. A delete has only those fields."""
    record, schema, row = event.record, event.schema, event.row if event.action == "write" else None
    if record.key is None:
        raise MissingKey("the record has no key, which a mirror needs")
    if not isinstance(record.key, dict) or not record.key:
        raise DataError("a mirror needs keys that are structs or JSON objects: check the converters")
    key, inner = tuple(record.key), record.copy()
    inner.value, inner.value_schema = (record.key, record.key_schema) if row is None else (row, schema)
    inner = with_true_row(inner, rounded, warn, takes_text=True, merges=True)
    values = fields_of(inner.value, inner.value_schema)
    values = {name: values.get(name) for name in key} if row is None else record.key | values
    if any(values.get(name) is None for name in key):
        raise DataError(f"the row lacks a value for its key ({', '.join(key)})")
    return values, known_schema(inner), key


async def register(table: Table, state: StateTable) -> None:
    """A sink that only appends tells those that keep this table as a mirror."""
    if mirror_columns(table) is not None and await state.exists():
        name = _name_of(table)
        seen = msgspec.json.decode((await state.get([name])).get(name, "{}"), type=Seen)
        seen.version += 1
        await state.put([Entry(name, seen.version, seen)])


def _has_source(other: Seen, epoch: Epoch | None) -> bool:
    """Whether another sink's events are from the same table, as after the sink has got a new name."""
    if epoch is None or (seen := other.epochs or other.copied) is None:
        return False
    return seen.source == epoch.table and is_same_origin(seen.origin, epoch.origin)


def _name_of(table: Table) -> str:
    return f"table/{table.name}/{table.uuid}"


def _default(record: SinkRecord, zone: str, name: str, type: str) -> str:
    """The clause that gives older rows what they got in the source, when it added the column."""
    if (column := (COLUMNS.read(record) or {}).get(name)) is None or column.earlier is None:
        return ""
    plain, text = column.earlier
    schema = schema_of(column.form) if column.form else None
    older = SinkRecord("", {name: schema and from_plain(name, schema, plain)})
    older.headers = COLUMNS.header({name: column}), ROW.header(RowHeader(texts={} if text is None else {name: text}))
    value = with_true_row(older, (), lambda *_: None, takes_text=True).value[name]
    if value is None:
        return ""
    try:
        encoder(type, schema, Target(False, zone))(value)
        return f" DEFAULT {_constant(value, schema, type, Target(False, zone))}"
    except MISFITS as error:
        raise CannotFollow(f"older rows cannot get the default of the new column {name}: {error}") from None


def _constant(value: Any, schema: Schema | None, type: str, target: Target) -> str:
    """An expression for a value that fits the type."""
    kind, _, rest = type.partition("(")
    inner, items = arguments(rest[:-1]), schema and schema.values
    if value is None:
        text = "NULL"
    elif kind == "Array":
        text = f"[{', '.join(_constant(each, items, inner[0], target) for each in value)}]"
    elif kind == "Map":
        pairs = (f"{literal(str(key))}, {_constant(each, items, inner[1], target)}" for key, each in value.items())
        text = f"map({', '.join(pairs)})"
    else:
        shown = unsized(encoder("String", schema, target)(value))
        text = f"unhex('{(shown.removesuffix(b'Z') if 'DateTime64' in type else shown).hex()}')"
    return f"CAST({text}, {literal(type)})"
