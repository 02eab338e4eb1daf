"""Reads the ClickHouse sink's mirrors for a comparison.

A value is its bytes in RowBinary, which the sink's encoders and the server both give. A key is its text.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Sequence
from itertools import islice
from typing import Any, Final, TypeVar

import trio

from barnabas.connect.api import RetriableError
from barnabas.connect.api.comparison import UNFIT, Cells, Incomparable
from barnabas.connect.changes.decoder import EventDecoder, runs_alike
from barnabas.connect.connectors.clickhouse.mirror import row_of
from barnabas.connect.connectors.clickhouse.server import Server, ServerError
from barnabas.connect.connectors.clickhouse.settings import ClickHouseSettings
from barnabas.connect.connectors.clickhouse.statements import TableName, literal, quoted
from barnabas.connect.connectors.clickhouse.tables import Layout, Table, mirror_columns
from barnabas.connect.connectors.clickhouse.values import split_sized, unsized
from barnabas.connect.data import DataError, Schema, SinkRecord

T = TypeVar("T")

PAGE_ROWS = 10_000
_PAGE_BYTES: Final = 16 << 20
_CHUNK: Final = 1000
_MAX_KEY_BYTES: Final = 100_000
"""ClickHouse parses 256 KiB of a query, and the keys are in hex."""
_REWRITTEN: Final = ("JSON", "Object(", "Variant(", "Dynamic", "AggregateFunction(")
"""The server does not give back the bytes that such a column has got."""


def _ask(settings: ClickHouseSettings, request: Callable[[Server], Awaitable[T]]) -> T:
    async def main() -> T:
        server = Server(settings)
        try:
            return await request(server)
        finally:
            await server.close()

    try:
        return trio.run(main)
    except ServerError as error:  # its text may quote a key
        raise Incomparable(f"ClickHouse refuses to read the copy, with its code {error.code}") from None
    except RetriableError as error:
        raise Incomparable(str(error)) from None


def _described(settings: ClickHouseSettings, name: TableName) -> Table | None:
    async def describe(server: Server) -> Table | None:
        await server.greet()
        return await server.describe(name)

    return _ask(settings, describe)


class ClickHouseTargetTables:
    def __init__(self, settings: ClickHouseSettings, _: object) -> None:
        if not settings.mirrors:
            raise Incomparable("without debeziumCDCEnabled, the sink keeps a history and no copy")
        self._settings: Final = settings

    def targets(self, record: SinkRecord) -> Sequence[str]:
        return [str(self._settings.table_of(record.topic))]

    def target_table(self, target: str, sample: SinkRecord) -> ClickHouseTargetTable | None:
        table = _described(self._settings, self._settings.table_of(sample.topic))
        return None if table is None else ClickHouseTargetTable(self._settings, table, sample)

    def stop(self) -> None:
        """Each request has had a connection of its own."""


class ClickHouseTargetTable:
    def __init__(self, settings: ClickHouseSettings, table: Table, sample: SinkRecord) -> None:
        if (own := mirror_columns(table)) is None:
            raise Incomparable("the copy is no ReplacingMergeTree(_version, is_deleted)")
        if " TTL " in table.engine:
            raise Incomparable("the copy's rows expire")
        self._settings: Final = settings
        self._table: Final = table
        self._is_deleted: Final = own.is_deleted
        self._decoder: Final = EventDecoder(settings.unavailable_value_placeholder, follows_deleted=True)
        self._layouts: Final[dict[tuple[Schema | None, tuple[str, ...]], Layout]] = {}
        if set(row_of(self._decoder.decode(sample), settings.round_fields, _ignore)[2]) != set(own.key):
            raise Incomparable(f"the copy is ordered by ({table.sorting_key}), which is not the records' key")
        others = (it for it in table.columns if it not in (*own.key, own.version, own.is_deleted))
        self._others: Final = [it for it in others if not any(kind in table.columns[it] for kind in _REWRITTEN)]
        self.key: Sequence[str] = own.key
        self.columns: Sequence[str] = [*own.key, *self._others]

    def has_other_columns(self) -> bool:
        return _described(self._settings, self._table.name) != self._table

    def _rows(self, query: str, width: int) -> list[tuple[bytes, ...]]:
        """Of a query whose columns are all strings."""
        parts = split_sized(_ask(self._settings, lambda server: server.read(f"{query} FORMAT RowBinary")))
        return list(iter(lambda: tuple(islice(parts, width)), ()))

    def stored(self) -> Iterator[list[Cells]]:
        key, size, after = list(map(quoted, self.key)), min(_CHUNK // 10, PAGE_ROWS), ""
        cells = [*(f"toString({it})" for it in key), *(f"formatRow('RowBinary', {quoted(it)})" for it in self._others)]
        query = f"SELECT {', '.join(cells)} FROM {self._table.name.sql} FINAL WHERE NOT {quoted(self._is_deleted)}"
        while True:
            rows = self._rows(f"{query}{after} ORDER BY {', '.join(key)} LIMIT {size}", len(cells))
            for first in range(0, len(rows), _CHUNK):
                yield [
                    dict(zip(self.columns, (*map(_text, it[: len(key)]), *it[len(key) :]), strict=True))
                    for it in rows[first : first + _CHUNK]
                ]
            if len(rows) < size:
                return
            after, held = self._after(rows[-1]), sum(len(cell) for row in rows for cell in row)
            size = max(1, min(PAGE_ROWS, size * _PAGE_BYTES // (held + 1)))

    def _after(self, row: Sequence[bytes]) -> str:
        """ClickHouse uses no index to compare tuples."""
        types = self._table.columns
        *outer, (name, value) = (
            (quoted(it), f"CAST(unhex('{text.hex()}'), {literal(types[it])})")
            for it, text in zip(self.key, row, strict=False)
        )
        test = f"{name} > {value}"
        for name, value in reversed(outer):
            test = f"({name} > {value} OR {name} = {value} AND {test})"
        return f" AND {test}"

    def written(self, records: Sequence[SinkRecord]) -> list[Cells]:
        rows = list[dict[str, Any]]()
        for run, alike in runs_alike(records, lambda it: self._decoder.pattern(self._decoder.decode(it))):
            if (event := self._decoder.decode(run[0])).action == "truncate":
                raise Incomparable("the source's table was truncated meanwhile; try again")
            if event.action in ("write", "delete"):
                values, schema, _ = row_of(event, self._settings.round_fields, _ignore)
                values = {name: it for name, it in values.items() if name not in event.missing}
                layout = self._layout(tuple(values), schema)
                rows += (self._fit(layout, it) for it in alike or [values])
        for name in self.key:
            for row, text in zip(rows, self._texts(name, [it[name] for it in rows]), strict=True):
                row[name] = text
        return rows

    def _layout(self, names: tuple[str, ...], schema: Schema | None) -> Layout:
        settings = self._settings
        if (layout := self._layouts.get((schema, names))) is None:
            layout = Layout(self._table, names, schema, settings.round_fields, skips=settings.skips_unknown_fields)
            self._layouts[schema, names] = layout
        return layout

    def _fit(self, layout: Layout, values: dict[str, Any]) -> dict[str, Any]:
        cells: dict[str, Any]
        try:
            cells = layout.cells(values)
        except DataError:
            cells = dict[str, Any](layout.cells({name: values[name] for name in self.key}))
            for name in values.keys() - cells.keys():
                try:
                    cells.update(layout.cells({name: values[name]}))
                except DataError:
                    cells[name] = UNFIT
        if len(self.columns) + 2 == len(self._table.columns):
            return cells
        return {name: it for name, it in cells.items() if name in self.columns or name not in self._table.columns}

    def _texts(self, name: str, cells: list[bytes]) -> list[str]:
        """As the server prints these values of a column."""
        type = self._table.columns[name]
        if type == "String":
            return [_text(unsized(it)) for it in cells]
        if type.removeprefix("U").removeprefix("Int").isdecimal():
            return [str(int.from_bytes(it, "little", signed=type[0] == "I")) for it in cells]
        found, step = list[str](), max(1, _MAX_KEY_BYTES // max(map(len, cells), default=1))
        for first in range(0, len(cells), step):
            data, structure = b"".join(cells[first : first + step]).hex(), literal(f"v {type}")
            rows = f"format(RowBinary, {structure}, unhex('{data}'))"
            found += (_text(it) for (it,) in self._rows(f"SELECT toString(v) FROM {rows}", 1))
        return found


def _text(data: bytes) -> str:
    return data.decode(errors="backslashreplace")


def _ignore(*_: str) -> None:
    """The sink has warned already."""
