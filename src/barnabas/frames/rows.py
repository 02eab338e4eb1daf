"""Chooses the data frame's columns for a topic, and decodes records into rows."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from difflib import get_close_matches
from itertools import chain
from operator import itemgetter
from typing import Final

import pyarrow as pa
from pyarrow import types

from barnabas.client.columns import Columns
from barnabas.client.errors import ConfigurationError
from barnabas.frames.arrays import Misfit, conformed, fields_of
from barnabas.frames.errors import SAMPLE_ALL, SKIP, BadRecord, ColumnMismatch
from barnabas.frames.formats.decoder import Decoder, Format
from barnabas.frames.formats.windows import KeyDecoder
from barnabas.frames.names import quoted
from barnabas.schemas.json.inference import Path

KEY, TIMESTAMP, PARTITION, OFFSET, HEADERS, TOMBSTONE = RECORD_COLUMNS = (
    "_key", "_timestamp", "_partition", "_offset", "_headers", "_tombstone",
)  # fmt: skip
WHOLE_VALUE: Final = "value"
HEADERS_TYPE: Final = pa.list_(pa.struct({"key": pa.string(), "value": pa.binary()}))
_CAST: Final = "TRY_CAST({} AS DOUBLE)"
_TYPES: Final = {
    TIMESTAMP: pa.timestamp("ms", "UTC"),
    PARTITION: pa.int32(),
    OFFSET: pa.int64(),
    HEADERS: HEADERS_TYPE,
    TOMBSTONE: pa.bool_(),
}


class Rows:
    """It decodes only the part of a record that a chosen column needs."""

    def __init__(self, keys: KeyDecoder, values: Decoder, columns: Sequence[str] | None) -> None:
        self._columns: Final = columns
        self._keys: Final = keys if columns is None or KEY in columns else None
        self._values: Final = values if columns is None or not set(columns) <= set(RECORD_COLUMNS) else None
        self.doubts: Final[dict[Path, str]] = {}
        """What the guess has done to a column, or to a field in it."""
        self.mixed: Final[dict[Path, str]] = {}
        """The doubts about columns that hold numbers as text."""

    @property
    def lacks_values(self) -> bool:
        return self._values is not None and types.is_null(self._values.type)

    @property
    def whole_format(self) -> Format | None:
        """How the column `value` was read, if it has whole values."""
        return None if self._values is None else self._values.whole_format

    @property
    def renamed(self) -> dict[str, str]:
        """For each field that has the name of a record's own column, the column that it gets instead."""
        return {} if self._values is None else _renamed(self._values.type)

    @property
    def type(self) -> pa.DataType:
        """Of the keys and the values together, so far."""
        return pa.struct({each.part: each.type for each in (self._keys, self._values) if each is not None})

    @property
    def has_decoders(self) -> bool:
        return self._keys is not None or self._values is not None

    def learn(self, parts: Iterable[Columns]) -> None:
        parts = list(parts)
        headers = list(chain.from_iterable(each.headers for each in parts))
        if self._keys is not None:
            self._keys.learn(list(chain.from_iterable(each.keys for each in parts)), headers)
        if self._values is not None:
            self._values.learn(list(chain.from_iterable(each.values for each in parts)), headers)
        self._collect_doubts(parts)

    def _collect_doubts(self, parts: Sequence[Columns]) -> None:
        """The decoders have just seen these parts."""
        for field, column in self.renamed.items():
            if self._columns is None or field in self._columns or column in self._columns:
                self.doubts[field, column] = f"The field {field} is the column {column}, because {field} is built in."
        for decoder, is_key in (self._keys, True), (self._values, False):
            if decoder is None:
                continue
            for doubt in decoder.doubts:
                path = (KEY, *doubt.path) if is_key else _path_in_columns(doubt.path, decoder.type)
                if path not in self.doubts and (self._columns is None or path[0] in self._columns):
                    location = _location_of(doubt.example, parts, is_key)
                    self.doubts[path] = doubt.text(".".join(path), location, _CAST, ".".join(map(quoted, path)))
                    if doubt.has_numbers:
                        self.mixed[path] = self.doubts[path]

    def schema(self, topic: str) -> pa.Schema:
        """Raises ConfigurationError if a chosen column does not exist."""
        values = pa.nulls(0, pa.null() if self._values is None else self._values.type)
        found = {name: array.type for name, array in _value_columns(values).items()}
        found |= {KEY: pa.null() if self._keys is None else self._keys.type, **_TYPES}
        for name in self._columns or ():
            if name not in found:
                similar = get_close_matches(name, [*(self._values.left_out if self._values else ()), *found], 1)
                cure = f"did you mean {similar[0]!r}?" if similar else f"{SAMPLE_ALL} looks at every record"
                raise ConfigurationError(f"the sampled records of {topic} have no field {name!r}; {cure}")
        return pa.schema([(name, found[name]) for name in self._columns or found])

    def batch(
        self,
        columns: Columns,
        schema: pa.Schema,
        on_bad: Callable[[BadRecord], None],
        on_blank: Callable[[BadRecord], None],
    ) -> pa.RecordBatch:
        """The functions get each record that is left out, and may raise it. Raises ColumnMismatch."""
        arrays: dict[str, pa.Array] = {}
        problems: dict[int, tuple[str, Misfit | ValueError]] = {}
        for decoder, records in ((self._keys, columns.keys), (self._values, columns.values)):
            if decoder is not None:
                array, own = decoder.read(records, columns.headers)
                arrays |= {KEY: array} if decoder is self._keys else _value_columns(array)
                problems |= {index: (decoder.part, error) for index, error in own.items()}
        self._collect_doubts([columns])
        for index, (part, error) in sorted(problems.items()):
            location = (columns.topic, columns.partition, columns.offsets[index])
            if isinstance(error, Misfit):
                raise ColumnMismatch(*location, error.text(part), f"{SAMPLE_ALL} takes the columns from every record")
            cure = f'{SKIP} leaves such records out, and {part}_format="bytes" decodes none'
            if part == "value" and not (columns.values[index] or b"").strip():
                on_blank(BadRecord(*location, "the value is blank", cure))
            else:
                on_bad(BadRecord(*location, f"the {part} cannot be read: {error}", cure))
        batch = pa.record_batch(
            [
                conformed(arrays[it.name], it.type) if it.name in arrays else _of_record(it.name, columns)
                for it in schema
            ],
            schema,
        )
        return batch.filter([index not in problems for index in range(len(columns))]) if problems else batch


def _value_columns(values: pa.Array) -> dict[str, pa.Array]:
    if not types.is_struct(values.type):
        return {} if types.is_null(values.type) else {WHOLE_VALUE: values}
    renamed = _renamed(values.type)
    return {renamed.get(name, name): each for name, each in fields_of(values).items()}


def _renamed(values: pa.DataType) -> dict[str, str]:
    """The field `_key` is the column `value_key`, or `value_key_` if another field has that name."""
    names = [each.name for each in values] if types.is_struct(values) else []
    renamed = {name: WHOLE_VALUE + name for name in names if name in RECORD_COLUMNS}
    for name in renamed:
        while renamed[name] in names:
            renamed[name] += "_"
    return renamed


def _path_in_columns(path: Path, values: pa.DataType) -> Path:
    if path and types.is_struct(values):
        return (_renamed(values).get(path[0], path[0]), *path[1:])
    return (WHOLE_VALUE, *path)


def _location_of(content: bytes, parts: Sequence[Columns], is_key: bool) -> str:
    """A record may have a schema's id or Connect's envelope around its content."""
    found = (
        (len(data), f"{part.topic}-{part.partition}, offset {offset}")
        for part in parts
        for data, offset in zip(part.keys if is_key else part.values, part.offsets, strict=True)
        if data and content in data
    )
    return min(found, key=itemgetter(0), default=(0, "in an earlier record"))[1]


def fields_for(columns: Sequence[str]) -> set[str]:
    """The fields of the value that these columns may come from, or that decide their names."""
    fields = set(columns)
    for name in columns:
        if (field := name.rstrip("_").removeprefix(WHOLE_VALUE)) in RECORD_COLUMNS:
            fields |= {field, *(name[:end] for end in range(len(WHOLE_VALUE + field), len(name)))}
    return fields


def _of_record(name: str, columns: Columns) -> pa.Array:
    type, count = _TYPES[name], len(columns)
    if name == PARTITION:
        return pa.repeat(pa.scalar(columns.partition, type), count)
    if name == HEADERS:
        return pa.array(columns.headers, type) if any(columns.headers) else _no_headers(count)
    if name == TOMBSTONE:
        return pa.repeat(False, count) if all(columns.values) else pa.array([it is None for it in columns.values], type)
    return pa.array(columns.offsets if name == OFFSET else columns.timestamps, pa.int64()).view(type)


def _no_headers(count: int) -> pa.Array:
    return pa.ListArray.from_arrays(
        pa.repeat(pa.scalar(0, pa.int32()), count + 1), pa.array([], HEADERS_TYPE.value_type)
    )
