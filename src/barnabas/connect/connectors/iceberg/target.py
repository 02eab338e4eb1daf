"""One table, and the rows that wait for its next commit."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache, partial, reduce
from typing import Any, Final

import pyarrow
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.table import Table
from pyiceberg.types import NestedField, StructType

from barnabas.connect.api import ConnectError, FatalError, TopicPartition
from barnabas.connect.changes.headers import COLUMNS, LatestSnapshot
from barnabas.connect.changes.target_table_state import TargetTableState
from barnabas.connect.connectors.arrow_rows import ArrowRows, Rejected
from barnabas.connect.connectors.cautions import once_a_field
from barnabas.connect.connectors.exact import (
    SAMPLE,
    SCALE_ASSUMED,
    UNIT_ASSUMED,
    UNIT_BY_NAME,
    known_schema,
    unit_shown,
    values_at,
    with_true_row,
)
from barnabas.connect.connectors.iceberg import offsets
from barnabas.connect.connectors.iceberg.columns import (
    Change,
    aliases_in,
    arrow_schema,
    changes,
    check_names,
    row_schema,
)
from barnabas.connect.connectors.iceberg.expiry import expire
from barnabas.connect.connectors.iceberg.offsets import UNKNOWN, Position
from barnabas.connect.connectors.iceberg.partitions import PartitionColumns, check_transforms
from barnabas.connect.connectors.iceberg.properties import TableForWriting
from barnabas.connect.connectors.iceberg.rows import RowMaker, texts_of
from barnabas.connect.connectors.iceberg.settings import IcebergSettings
from barnabas.connect.connectors.iceberg.state import written_by
from barnabas.connect.connectors.iceberg.successors import present_column, wider_type, with_successor, with_type
from barnabas.connect.data import DataError, Schema, SinkRecord
from barnabas.connect.data.text import parse_number
from barnabas.runtime.logging import get_logger
from barnabas.schemas.logical import Logical
from barnabas.schemas.times import UNITS

Retype = Callable[[Table, NestedField], None]
"""As in `retyping`, which builds on the mirror's files."""

_log: Final = get_logger(__name__)
_KNOWN_SCHEMAS: Final = 10_000
_ROW_MAKERS: Final = 100
_BASE64: Final = re.compile(r"(?!Infinity)([\w+/=]{4})+")
_SKIPPED: Final = (
    "records are skipped, because the table has their offsets. That is right after a crash or a rebalance; "
    "if the topic was created anew, stop the connector and reset its offsets"
)
_SCALE: Final = "barnabas.connect.base64-scale:"
_UNIT: Final = "barnabas.connect.unit:"


class _Stretch:
    """The records of one partition since the last commit."""

    def __init__(self, key: str, stored: Position, topic_id: str) -> None:
        self.topic_id = topic_id
        self.key: Final = key
        self.began = self.reached = stored
        self.newest_ms = stored.newest_ms
        """Also of the records that were rejected."""
        self.rows: ArrowRows | None = None


class Target:
    def __init__(self, table: Table, settings: IcebergSettings, retype: Retype) -> None:
        self._rewrite_with: Final = retype
        self._rounded: Final = settings.round_fields
        self._evolves: Final = settings.evolves
        self._needs_column: Callable[[str], bool] = settings.needs_column
        self._warn: Final = once_a_field(settings.name, table=".".join(table.name()))
        self._table: Final = TableForWriting(table, settings.write_properties)
        self._last_snapshot_id: int | None = None
        self._connector: Final = settings.name
        self._stretches: Final[dict[TopicPartition, _Stretch]] = {}
        self._fitting: Final[set[Schema]] = set()
        self._refused_types: Final[dict[NestedField, str]] = {}
        self._units: Final[dict[str, str]] = {}
        """Those of the waiting rows, by their properties."""
        self._read_columns()

    def _read_columns(self) -> None:
        """Only while no rows wait, so that all rows of a commit have the same columns."""
        self._units.clear()
        self._columns = self._table.schema().as_struct()
        self._arrow_schema = arrow_schema(self._columns.fields)
        self._aliases = aliases_in(list(self._table.name_mapping() or ()))
        maker = partial(
            RowMaker, self._columns, self._aliases, self, self._rounded, self._warn, needs_column=self._needs_column
        )
        self._row_maker = lru_cache(_ROW_MAKERS)(maker)
        self._column_maker: Callable[..., RowMaker] = lru_cache(_ROW_MAKERS)(self._new_column_maker)
        self._wider = lru_cache(_ROW_MAKERS)(self._wider_columns)
        self._row_maker(None)  # refuses a column that cannot be written, before any record comes
        try:
            check_transforms(self._table.spec(), self._table.schema())
        except ValueError as error:
            raise ConnectError(f"the table {'.'.join(self._table.name())} cannot be written: {error}") from None
        self._partitioning = PartitionColumns(self._table.spec(), self._columns)

    @property
    def size(self) -> int:
        return sum(stretch.rows.size for stretch in self._stretches.values() if stretch.rows is not None)

    def unwritten(self, partition: TopicPartition, topic_id: str, records: Sequence[SinkRecord]) -> list[SinkRecord]:
        """Those of the records that the table does not have yet."""
        if is_first := partition not in self._stretches:
            if self._successors(self._table.refresh()):  # the partition's last task has changed a type
                self._catch_up()
            key = offsets.key_of(self._connector, partition)
            stored = offsets.stored(self._table, key)
            self._stretches[partition] = _Stretch(key, stored, self._table.properties.get(offsets.id_key(key), ""))
        stretch = self._stretches[partition]
        offset, newest_ms = stretch.reached
        if records[0].offset < offset and topic_id and stretch.topic_id not in ("", topic_id):
            raise FatalError(
                f"{partition[0]}-{partition[1]} is at offset {records[0].offset}, but another topic of that name was "
                f"written up to {offset}. If it was created anew, stop the connector and reset its offsets. "
                "If it is a copy, give the connector that offset"
            )
        if any(record.offset < offset and UNKNOWN < newest_ms < (record.timestamp or 0) for record in records):
            raise FatalError(
                f"{partition[0]}-{partition[1]} has new records below offset {offset}, up to which it was written. "
                "If the topic was created anew, stop the connector and reset its offsets"
            )
        if records[0].offset < offset:
            self._warn(_SKIPPED, f"{partition[0]}-{partition[1]}")
        if is_first:  # never later, because records of a deleted topic may still be waiting
            stretch.topic_id = topic_id
        stretch.newest_ms = max(stretch.newest_ms, *(record.timestamp or UNKNOWN for record in records))
        return [record for record in records if record.offset >= offset]

    def drop(self, partition: TopicPartition) -> None:
        self._stretches.pop(partition, None)

    @property
    def table_state(self) -> TargetTableState | None:
        """None until a captured record is committed. A table that only appends has nothing to follow."""
        return TargetTableState("")

    def tend(self, now: float, whole: LatestSnapshot | None) -> None:
        """Called about once a second, and before offsets are committed. After any error, it may be called again."""

    def close(self) -> None:
        """The task stops."""

    def prepare(self, record: SinkRecord) -> None:
        """Do all for the record that may read or change the table. Raises DataError."""
        if self._evolves:
            self._evolve(record)
        self._row_maker(known_schema(record), texts_of(record))

    def _evolve(self, record: SinkRecord) -> None:
        schema, is_guess = row_schema(record), record.value_schema is None
        if schema not in self._fitting:
            if self._changes(schema, is_guess):
                self._catch_up()
                self._apply(self._changes(schema, is_guess), record)
            if len(self._fitting) == _KNOWN_SCHEMAS:
                self._fitting.clear()
            self._fitting.add(schema)
        while self._needed_type(schema, record):
            self._catch_up()
            if wider := self._needed_type(schema, record):
                self._retype(wider)

    def _catch_up(self) -> None:
        """Another task may have changed the columns first."""
        self.commit()
        self._table.refresh()
        self._read_columns()

    def _wider_columns(self, schema: Schema, is_mirror: bool) -> list[tuple[NestedField, NestedField]]:
        """The columns that may be too narrow for this schema, each with its wider form."""
        kinds = (
            (it, wider_type(it.field_type, schema.fields.get(it.name), is_mirror=is_mirror))
            for it in self._columns.fields
        )
        return [(it, with_type(it, kind)) for it, kind in kinds if kind != it.field_type]

    def _may_retype(self, record: SinkRecord) -> bool:
        """Whether another value in a record of this form could need another type."""
        return self._evolves and bool(self._wider(row_schema(record), record.header(COLUMNS.key) is not None))

    def _needed_type(self, schema: Schema, record: SinkRecord) -> NestedField | None:
        """A new type rewrites the table, so a column gets one only when a value needs it."""
        pairs = self._wider(schema, record.header(COLUMNS.key) is not None)
        return next((wider for own, wider in pairs if not self._fits(own, record) and self._fits(wider, record)), None)

    def _fits(self, column: NestedField, record: SinkRecord) -> bool:
        value = with_true_row(record, self._rounded, self._warn, takes_text=True, merges=True).value.get(column.name)
        try:
            self._column_maker(column, known_schema(record), texts_of(record)).make({column.name: value})
        except DataError:
            return False
        return True

    def _new_column_maker(
        self, column: NestedField, schema: Schema | None, texts: tuple[tuple[str, str], ...]
    ) -> RowMaker:
        return RowMaker(
            StructType(column), self._aliases, self, self._rounded, self._warn, schema, texts, self._needs_column
        )

    def _retype(self, wider: NestedField) -> None:
        about = {"table": ".".join(self._table.name()), "column": wider.name, "to": str(wider.field_type)}
        if wider not in self._refused_types:
            _log.info("a column needs another type, which rewrites the table", connector=self._connector, **about)
            try:
                self._rewrite_with(self._table, wider)
            except ValueError as error:
                self._refused_types[wider] = str(error)
        if (reason := self._refused_types.get(wider)) is not None:
            raise DataError(f"column {wider.name} cannot become {wider.field_type}: {reason}; fill a new table")
        self._read_columns()

    def _successors(self, table: Table) -> dict[int, NestedField]:
        """By their ids, the columns that another task has replaced since this one read them."""
        present = {it.field_id: present_column(table.metadata, it) for it in self._columns.fields}
        return {id: it for id, it in present.items() if it.field_id != id}

    def base64_scale(self, column: int, path: str, own: int) -> int | None:
        """A text column that has decimals in base64 keeps that form, and its first scale."""
        key = f"{_SCALE}{column}"
        if (scale := self._units.get(key) or self._table.properties.get(key)) is None:
            texts = map(str, values_at(self._sample(path), path))
            scale = str(own) if any(_BASE64.fullmatch(it) and parse_number(it) is None for it in texts) else "none"
            if scale != "none":
                _log.warning(SCALE_ASSUMED, connector=self._connector, column=path, scale=own, kept_in=key)
        self._units[key] = scale
        return None if scale == "none" else int(scale)

    def _sample(self, path: str) -> list[Any]:
        outer = tuple(it.name for it in self._columns.fields if f"{path}.".startswith(f"{it.name}."))
        return list(self._table.scan(selected_fields=outer, limit=SAMPLE).to_arrow().to_pylist())

    def unit_of(self, column: int, path: str, logical: Logical) -> int | None:
        """A column that has times as numbers keeps its unit."""
        key = f"{_UNIT}{column}"
        if (name := self._units.get(key) or self._table.properties.get(key)) is None:
            if logical.base == "string":
                return None
            older = list(values_at(rows := self._sample(path), path))
            name = UNITS[(shown := unit_shown(older, logical)) or logical.unit]
            if shown is None and rows and logical.kind != "duration":
                _log.warning(UNIT_ASSUMED, connector=self._connector, column=path, unit=name, kept_in=key)
        if name not in UNIT_BY_NAME:
            raise FatalError(f"the table's property {key} must be one of {', '.join(UNIT_BY_NAME)}")
        self._units[key] = name
        return UNIT_BY_NAME[name]

    def _changes(self, schema: Schema, is_guess: bool) -> list[Change]:
        ids = self._table.schema().identifier_field_names()  # Iceberg lets none of them be optional
        fields = {name: it.replace(optional=False) if name in ids else it for name, it in schema.fields.items()}
        return list(changes(self._columns, schema.replace(fields=fields), self._aliases, is_guess=is_guess))

    def _properties_for(self, record: SinkRecord, new: Sequence[NestedField]) -> dict[str, str]:
        """Those that the table gets together with these columns."""
        return {}

    def _apply(self, needed: list[Change], record: SinkRecord) -> None:
        try:
            transaction = self._table.transaction()
            update = transaction.update_schema()
            for change in needed:
                change(update)
            update.commit()
            check_names(fields := transaction.table_metadata.schema().fields)
            if properties := self._properties_for(record, fields[len(self._columns.fields) :]):
                transaction.set_properties(properties)
            transaction.commit_transaction()
        except ValueError as error:
            raise DataError(f"the table cannot get the record's columns: {error}") from None
        self._read_columns()

    def add(self, partition: TopicPartition, records: Sequence[SinkRecord]) -> Rejected:
        """Keep the records that fit the columns, and return the others."""
        rows: list[tuple[SinkRecord, dict[str, Any]]] = []
        rejected = []
        for record in records:
            try:
                rows += [(record, row) for row in self._rows(record)]
            except DataError as error:
                rejected.append((record, error.with_traceback(None)))
        if rows:
            rejected += self._waiting(partition, records[-1]).add(rows)
        return rejected

    def _waiting(self, partition: TopicPartition, last: SinkRecord) -> ArrowRows:
        """The partition's rows, which are to get those up to this record."""
        stretch = self._stretches[partition]
        stretch.rows = stretch.rows or ArrowRows(self._arrow_schema)
        stretch.reached = Position(last.offset + 1, stretch.newest_ms)
        return stretch.rows

    def _rows(self, record: SinkRecord) -> list[dict[str, Any]]:
        value = with_true_row(record, self._rounded, self._warn, takes_text=True).value
        return [self._partitioning.fitted(self._row_maker(known_schema(record), texts_of(record)).make(value))]

    def _write(self, table: Table, rows: pyarrow.Table, reached: Mapping[str, str], more: Mapping[str, str]) -> None:
        more = {**more, **written_by(table.properties, self._connector)}
        with table.transaction() as transaction:
            transaction.append(rows, snapshot_properties=dict(reached))
            transaction.set_properties({**reached, **more})
        self._last_snapshot_id = table.metadata.current_snapshot_id

    def _tidy(self) -> None:
        """A commit is done."""
        with suppress(CommitFailedException):  # the next commit tries again
            if self._table.metadata.current_snapshot_id == self._last_snapshot_id:  # or two tasks would do the same
                expire(self._table, self._warn)

    def commit(self) -> None:
        waiting = {stretch: stretch.rows.table() for stretch in self._stretches.values() if stretch.rows}
        if any(waiting.values()):
            began = {stretch.key: stretch.began for stretch in waiting}
            reached = {stretch.key: stretch.reached for stretch in waiting}
            ids = {offsets.id_key(stretch.key): stretch.topic_id for stretch in waiting if stretch.topic_id}
            rows, texts = pyarrow.concat_tables(waiting.values()), {key: str(at) for key, at in reached.items()}

            def write(table: Table) -> None:
                present = reduce(with_successor, self._successors(table).values(), rows)
                self._write(table, present, texts, self._units | ids)

            offsets.write_once(self._table, write, began, reached, self._units)
            for stretch in waiting:
                stretch.began = stretch.reached
        for stretch in waiting:
            stretch.rows = None
        if waiting:
            self._table.refresh()
            self._read_columns()
            self._tidy()
