"""One table, and the rows that wait for its next commit."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import lru_cache, partial
from typing import Any, Final

import pyarrow
from pyiceberg.io.pyarrow import schema_to_pyarrow
from pyiceberg.table import Table

from barnabas.connect.api import ConnectError, FatalError, Place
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
from barnabas.connect.connectors.iceberg.columns import Change, aliases_in, changes, check_names
from barnabas.connect.connectors.iceberg.offsets import UNKNOWN, Position
from barnabas.connect.connectors.iceberg.partitions import PartitionColumns, check_transforms
from barnabas.connect.connectors.iceberg.rows import RowMaker, texts_of
from barnabas.connect.data import DataError, Schema, SinkRecord
from barnabas.connect.data.text import parse_number
from barnabas.runtime.logging import get_logger
from barnabas.schemas.logical import Logical
from barnabas.schemas.times import UNITS

_log: Final = get_logger("barnabas.connect")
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
    def __init__(self, table: Table, connector: str, rounded: Sequence[str]) -> None:
        self._rounded: Final = rounded
        self._warn: Final = once_a_field(connector, table=".".join(table.name()))
        self._table: Final = table
        self._connector: Final = connector
        self._stretches: Final[dict[Place, _Stretch]] = {}
        self._fitting: Final[set[Schema]] = set()
        self._units: Final[dict[str, str]] = {}
        """Those of the waiting rows, by their properties."""
        self._read_columns()

    def _read_columns(self) -> None:
        """Only while no rows wait, so that all rows of a commit have the same columns."""
        self._units.clear()
        self._columns = self._table.schema().as_struct()
        self._arrow_schema = pyarrow.schema(
            map(_plain, schema_to_pyarrow(self._table.schema(), include_field_ids=False))
        )
        self._aliases = aliases_in(list(self._table.name_mapping() or ()))
        maker = partial(RowMaker, self._columns, self._aliases, self, self._rounded, self._warn)
        self._row_maker = lru_cache(_ROW_MAKERS)(maker)
        self._row_maker(None)  # refuses a column that cannot be written, before any record comes
        try:
            check_transforms(self._table.spec(), self._table.schema())
        except ValueError as error:
            raise ConnectError(f"the table {'.'.join(self._table.name())} cannot be written: {error}") from None
        self._partitioning = PartitionColumns(self._table.spec(), self._columns)

    @property
    def size(self) -> int:
        return sum(stretch.rows.size for stretch in self._stretches.values() if stretch.rows is not None)

    def unwritten(self, place: Place, topic_id: str, records: Sequence[SinkRecord]) -> list[SinkRecord]:
        """Those of the records that the table does not have yet."""
        if is_first := place not in self._stretches:
            key = offsets.key_of(self._connector, place)
            stored = offsets.stored(self._table.refresh(), key)
            self._stretches[place] = _Stretch(key, stored, self._table.properties.get(offsets.id_key(key), ""))
        stretch = self._stretches[place]
        offset, newest_ms = stretch.reached
        if records[0].offset < offset and topic_id and stretch.topic_id not in ("", topic_id):
            raise FatalError(
                f"{place[0]}-{place[1]} is at offset {records[0].offset}, but another topic of that name was written "
                f"up to {offset}. If it was created anew, stop the connector and reset its offsets. "
                "If it is a copy, give the connector that offset"
            )
        if any(record.offset < offset and UNKNOWN < newest_ms < (record.timestamp or 0) for record in records):
            raise FatalError(
                f"{place[0]}-{place[1]} has new records below offset {offset}, up to which it was written. "
                "If the topic was created anew, stop the connector and reset its offsets"
            )
        if records[0].offset < offset:
            self._warn(_SKIPPED, f"{place[0]}-{place[1]}")
        if is_first:  # never later, because records of a deleted topic may still be waiting
            stretch.topic_id = topic_id
        stretch.newest_ms = max(stretch.newest_ms, *(record.timestamp or UNKNOWN for record in records))
        return [record for record in records if record.offset >= offset]

    def drop(self, place: Place) -> None:
        self._stretches.pop(place, None)

    def evolve(self, schema: Schema, *, is_guess: bool) -> None:
        """Give the table the columns that this schema needs. Raises DataError if it cannot have them."""
        if schema in self._fitting:
            return
        if self._changes(schema, is_guess):
            self.commit()
            self._table.refresh()
            self._read_columns()  # another task may have been first
            self._apply(self._changes(schema, is_guess))
        if len(self._fitting) == _KNOWN_SCHEMAS:
            self._fitting.clear()
        self._fitting.add(schema)

    def expect(self, record: SinkRecord) -> None:
        """Find the forms in which the record's values will be written. That may read the table."""
        self._row_maker(known_schema(record), texts_of(record))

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
        return list(changes(self._columns, schema, self._aliases, is_guess=is_guess))

    def _apply(self, needed: list[Change]) -> None:
        try:
            transaction = self._table.transaction()
            update = transaction.update_schema()
            for change in needed:
                change(update)
            update.commit()
            check_names(transaction.table_metadata.schema().fields)
            transaction.commit_transaction()
        except ValueError as error:
            raise DataError(f"the table cannot get the record's columns: {error}") from None
        self._read_columns()

    def add(self, place: Place, records: Sequence[SinkRecord]) -> Rejected:
        """Keep the records that fit the columns, and return the others."""
        rows: list[tuple[SinkRecord, dict[str, Any]]] = []
        rejected = []
        for record in records:
            try:
                value = with_true_row(record, self._rounded, self._warn, takes_text=True).value
                row = self._row_maker(known_schema(record), texts_of(record)).make(value)
                rows.append((record, self._partitioning.fitted(row)))
            except DataError as error:
                rejected.append((record, error.with_traceback(None)))
        if rows:
            stretch = self._stretches[place]
            stretch.rows = stretch.rows or ArrowRows(self._arrow_schema)
            rejected += stretch.rows.add(rows)
            stretch.reached = Position(records[-1].offset + 1, stretch.newest_ms)
        return rejected

    def commit(self) -> None:
        waiting = {stretch: stretch.rows.table() for stretch in self._stretches.values() if stretch.rows}
        if any(waiting.values()):
            began = {stretch.key: stretch.began for stretch in waiting}
            reached = {stretch.key: stretch.reached for stretch in waiting}
            ids = {offsets.id_key(stretch.key): stretch.topic_id for stretch in waiting if stretch.topic_id}
            offsets.append(self._table, pyarrow.concat_tables(waiting.values()), began, reached, self._units, ids)
            for stretch in waiting:
                stretch.began = stretch.reached
        for stretch in waiting:
            stretch.rows = None
        if waiting:
            self._table.refresh()
            self._read_columns()


def _plain(field: pyarrow.Field) -> pyarrow.Field:
    """Arrow cannot make its type for UUIDs from Python's values, and pyiceberg takes 16 bytes as well."""
    type = field.type
    if isinstance(type, pyarrow.BaseExtensionType):
        return field.with_type(type.storage_type)
    if isinstance(type, pyarrow.StructType):
        return field.with_type(pyarrow.struct(map(_plain, type)))
    if isinstance(type, pyarrow.MapType):
        return field.with_type(pyarrow.map_(_plain(type.key_field), _plain(type.item_field)))
    return field.with_type(pyarrow.large_list(_plain(type.value_field))) if type.num_fields else field
