"""Reads the Iceberg sink's target tables for a comparison."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any, Final

import pyarrow
from pyiceberg.exceptions import NoSuchTableError
from pyiceberg.manifest import DataFileContent
from pyiceberg.table import Table

from barnabas.connect.api.comparison import UNFIT, Cells, Incomparable
from barnabas.connect.changes.decoder import runs_alike
from barnabas.connect.changes.headers import COLUMNS
from barnabas.connect.connectors.exact import known_schema
from barnabas.connect.connectors.iceberg.catalogs import asking_the_catalog, open_catalog
from barnabas.connect.connectors.iceberg.columns import arrow_schema
from barnabas.connect.connectors.iceberg.mirror.files import Files, optional
from barnabas.connect.connectors.iceberg.mirror.index import Index
from barnabas.connect.connectors.iceberg.mirror.snapshots import Snapshots
from barnabas.connect.connectors.iceberg.mirror.target import Mirror, id_columns
from barnabas.connect.connectors.iceberg.patches import patch_pyiceberg
from barnabas.connect.connectors.iceberg.retyping import retype
from barnabas.connect.connectors.iceberg.rows import texts_of
from barnabas.connect.connectors.iceberg.settings import IcebergSettings
from barnabas.connect.connectors.iceberg.sink import IcebergSink
from barnabas.connect.data import DataError, SinkRecord

_MISFITS: Final = (pyarrow.ArrowException, OverflowError, UnicodeError)


class IcebergTargetTables(IcebergSink):
    """It only routes."""

    def __init__(self, settings: IcebergSettings, allowed_path: Callable[[Path], Path]) -> None:
        if not settings.mirrors:
            raise Incomparable("without iceberg.tables.upsert-mode-enabled, the sink keeps a history and no copy")
        super().__init__(settings)
        patch_pyiceberg()
        self._warn, self._routes, self._targets, self._needs_tombstones = lambda *_: None, settings.routes(), {}, {}
        with asking_the_catalog():
            self._catalog = open_catalog(settings, allowed_path)

    def targets(self, record: SinkRecord) -> Sequence[str]:
        return self._tables_for(record)

    def target_table(self, target: str, sample: SinkRecord) -> IcebergTargetTable | None:
        assert self._catalog is not None
        try:
            with asking_the_catalog():
                return IcebergTargetTable(self._catalog.load_table(target), self.settings, target, sample)
        except NoSuchTableError:
            return None


class IcebergTargetTable(Mirror):
    """It makes rows as the sink does, and never prepares, adds or commits any."""

    def __init__(self, table: Table, settings: IcebergSettings, name: str, sample: SinkRecord) -> None:
        super().__init__(table, settings, retype, settings.id_columns_of(name))
        self._lacks: Final = settings.needs_column
        self._needs_column = lambda _: False
        self._read_columns()
        self._store.key = tuple(self._ids[each] for each in id_columns(self._named, sample, self._ids))
        self._schema: Final = arrow_schema(optional(self._columns.fields))
        self.key: Sequence[str] = [self._names[id] for id in self._store.key]
        self.columns: Sequence[str] = list(self._names.values())

    def has_other_columns(self) -> bool:
        with asking_the_catalog():
            return self._table.catalog.load_table(self._table.name()).schema().as_struct() != self._columns

    def stored(self) -> Iterator[list[Cells]]:
        with asking_the_catalog(), closing(Index(self._store.key)) as index:
            snapshots, files = Snapshots(), Files(self._table)
            index.allows_null = True  # deleted rows from before a new key have none
            snapshots.follow(self._table)
            index.follow(snapshots.live, files)
            for path, file in snapshots.live.items():
                if file.content == DataFileContent.DATA:
                    yield from map(_cells, files.rows(file, list(self._names), index.live_positions(path)))

    def written(self, records: Sequence[SinkRecord]) -> list[Cells]:
        found, single = list[Cells](), list[SinkRecord]()
        for run, rows in runs_alike(records, self._edits.pattern):
            if rows and (cells := self._written_alike(run[0], rows)):
                found += cells
            else:
                single += run
        return found + self._written_each(single)

    def _written_alike(self, first: SinkRecord, rows: Sequence[dict[str, Any]]) -> list[Cells] | None:
        """For the rows of records like the first. None if `_written_each` has to look at them."""
        record = self._edits.of(first).row
        with asking_the_catalog():
            fitting, rest = self._fit(record)
        if rest or self._partitioning.checks_rows:
            return None
        try:
            columns = self._row_maker(known_schema(record), texts_of(record)).columns(rows)
            return _cells(pyarrow.table(columns, schema=self._schema).select(list(fitting))) if columns else None
        except (DataError, *_MISFITS):
            return None

    def _written_each(self, records: Sequence[SinkRecord]) -> list[Cells]:
        rows, others = list[dict[str, Any]](), list[Cells]()
        with asking_the_catalog():
            for edit in map(self._edits.of, records):
                if edit.action == "truncate":
                    raise Incomparable("the source's table was truncated meanwhile; try again")
                if edit.action in ("write", "delete"):
                    row, rest = (
                        self._fit(edit.row) if edit.action == "write" else (self._key_in(self._deleted(edit)), {})
                    )
                    rows.append(row)
                    others.append(rest)
        try:
            stored = _cells(pyarrow.Table.from_pylist(rows, self._schema))
        except _MISFITS:
            raise Incomparable("a column of the copy cannot hold a value of the source") from None
        return [{name: it[name] for name in row} | rest for row, it, rest in zip(rows, stored, others, strict=True)]

    def _fit(self, record: SinkRecord) -> tuple[dict[str, Any], Cells]:
        """The values for the columns, and the cells of the fields that the target table cannot take."""
        in_headers = (name for name, it in (COLUMNS.read(record) or {}).items() if it.form is None and not it.role)
        ids = {self._ids[name] for name in (*record.value, *in_headers) if name in self._ids}
        lacking = (name for name, value in record.value.items() if name not in self._ids and value is not None)
        others: Cells = dict.fromkeys(lacking if self._evolves else filter(self._lacks, lacking), UNFIT)
        try:
            row = self._partitioning.fitted(self._made(record, None))
        except DataError:
            row = self._key_in(record)
            for id in ids.difference(self._store.key):
                try:
                    row |= self._made(record, (id,))
                except DataError:
                    others[self._names[id]] = UNFIT
        return {name: value for name, value in row.items() if self._ids[name] in ids}, others


def _cells(rows: pyarrow.Table) -> list[Cells]:
    return list(rows.cast(pyarrow.schema(map(_readable, rows.schema))).to_pylist())


def _readable(field: pyarrow.Field) -> pyarrow.Field:
    """With texts for times, because Python's own end at the year 9999."""
    kind = field.type
    if pyarrow.types.is_struct(kind):
        kind = pyarrow.struct(map(_readable, kind))
    elif pyarrow.types.is_map(kind):
        kind = pyarrow.map_(_readable(kind.key_field), _readable(kind.item_field))
    elif pyarrow.types.is_list(kind) or pyarrow.types.is_large_list(kind):
        kind = pyarrow.large_list(_readable(kind.value_field))
    return field.with_type(pyarrow.string() if pyarrow.types.is_temporal(kind) else kind)
