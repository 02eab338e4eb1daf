"""Rows in the formats of a registry: a zero byte, the schema's id, and then the data.

A record is read with the schema that it names. Rows are written with the first of these that exists:

1. the schema of KEY_SCHEMA_ID or VALUE_SCHEMA_ID,
2. the schema made from the columns, if the topic's subject has it,
3. the subject's latest schema, if it has a place for every column, so that inserting a row changes nobody's schema,
4. the schema made from the columns, as a new version.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final

from barnabas.client.errors import SchemaRegistryError
from barnabas.client.schemas.framing import prefix, split
from barnabas.client.schemas.schema import WithReferences
from barnabas.client.schemas.serializers import check_rules
from barnabas.runtime.logging import get_logger
from barnabas.sql.dialect import Dialect
from barnabas.sql.errors import SqlError
from barnabas.sql.formats import avro, json_rows, json_schema, schemas
from barnabas.sql.formats.evolution import Evolution
from barnabas.sql.formats.format import SCHEMA_TYPES, Format, Functions, Row
from barnabas.sql.types import Field, SqlType, StructType
from barnabas.streams.errors import SchemaNotLookedUp

if TYPE_CHECKING:
    from barnabas.sql.formats.schemas import Registry

_log: Final = get_logger(__name__)
_MAX_FAILURES: Final = 100_000


def functions(registry: Registry | None, evolution: Evolution, wanted: Sequence[bool], topic: str) -> Functions:
    format, columns, is_key = evolution.format, evolution.columns, evolution.is_key
    if registry is None:
        raise SqlError(f"The format {format} needs a schema registry: set ksql.schema.registry.url.")
    is_bare = format.is_bare(len(columns), is_key=is_key)
    encode = _Writing(registry, evolution, topic).encode
    return encode, _Reading(
        registry, evolution, _Shape(columns, wanted, is_bare, evolution.dialect), schemas.subject_of(topic, is_key)
    ).decode


def second_decoder(evolution: Evolution, columns: Sequence[Field]) -> Callable[[bytes], Row | None]:
    """Reads other columns of a value that was decoded before, so it needs no look-up."""
    shape = _Shape(columns, [True] * len(columns), False, evolution.dialect)

    @cache
    def decoder(id: int | str) -> Callable[[bytes], Row | None]:
        return shape.decoder(evolution.seen[id])

    def decode(data: bytes) -> Row | None:
        id, content = split(data, (), is_key=False)
        return decoder(id)(content)

    return decode


def protobuf_without_registry(
    format: Format, columns: Sequence[Field], wanted: Sequence[bool], dialect: Dialect
) -> Functions:
    """A bare message, whose fields are numbered in the order of the columns."""
    protobuf, whole = schemas.language("PROTOBUF"), StructType(tuple(columns))
    written, shape = WithReferences(protobuf.schema_of(whole, format)), _Shape(columns, wanted, False, dialect)
    write, read = protobuf.writer(written, whole, None), protobuf.reader(written, shape.type, dialect)
    names = [column.name for column in columns]
    first_message = b"\0"
    return (
        lambda row: write(dict(zip(names, row, strict=True))).removeprefix(first_message),
        lambda data: shape.row(read(first_message + data)),
    )


class _Shape:
    """The type to read, which has only the wanted columns, and the way from its values to rows."""

    def __init__(self, columns: Sequence[Field], wanted: Sequence[bool], is_bare: bool, dialect: Dialect) -> None:
        self.dialect: Final = dialect
        fields = tuple(column for column, is_wanted in zip(columns, wanted, strict=True) if is_wanted)
        self.type: Final[SqlType] = columns[0].type if is_bare else StructType(fields)
        self.whole: Final[SqlType] = columns[0].type if is_bare else StructType(tuple(columns))
        self._names: Final = None if is_bare else [column.name for column in columns]
        self.wanted: Final = None if is_bare else [column if column in fields else None for column in columns]
        self._json_decoder: Final = partial(json_rows.decoder, columns, is_bare, wanted, dialect)

    def decoder(self, written: WithReferences) -> Callable[[bytes], Row | None]:
        if written.schema.type == "JSON" and json_schema.restorer(written, self.type, self.dialect) is None:
            return self._json_decoder()
        read = schemas.language(written.schema.type).reader(written, self.type, self.dialect)
        return lambda data: self.row(read(data))

    def row(self, value: Any) -> Row | None:
        if value is None:
            return None
        return (value,) if self._names is None else tuple(map(value.get, self._names))


class _Reading:
    """A task decodes its whole batch again after each look-up, so a failure must be remembered, or that never ends.

    The schema may yet appear, so the registry is asked again whenever the number of failed records has doubled.
    """

    def __init__(self, registry: Registry, evolution: Evolution, shape: _Shape, subject: str) -> None:
        self._registry: Final = registry
        self._evolution: Final = evolution
        self._format: Final = evolution.format
        self._shape: Final = shape
        self._subject: Final = subject
        self._readers: Final[dict[int | str, Callable[[bytes], Row | None]]] = {}
        self._failures: Final[dict[int | str, str]] = {}
        self._misses: Final[Counter[int | str]] = Counter()

    def decode(self, data: bytes) -> Row | None:
        id, content = split(data, (), is_key=False)
        if read := self._readers.get(id):
            return read(content)
        self._misses[id] += 1
        if id not in self._failures or self._misses[id].bit_count() == 1:
            raise SchemaNotLookedUp(partial(self._look_up, id))
        raise ValueError(self._failures[id])

    async def _look_up(self, id: int | str) -> None:
        if len(self._failures) >= _MAX_FAILURES:
            self._failures.clear()
            self._misses.clear()
        written = await schemas.by_id(self._registry, id, self._subject)
        try:
            if written is None:
                raise ValueError("the registry does not have it")
            if written.schema.type != SCHEMA_TYPES[self._format.name]:
                raise ValueError(f"it is of type {written.schema.type}, but the format is {self._format}")
            await self._evolution.add_remarks(self._registry, self._subject, id, written)
            self._readers[id] = self._evolution.reading(written, await self._decoder(written))
            self._evolution.seen[id] = written
        except ValueError as error:
            self._failures[id] = f"schema {id}: {error}"
            self._misses[id] = max(self._misses[id], 2)

    async def _decoder(self, written: WithReferences) -> Callable[[bytes], Row | None]:
        shape, expected = self._shape, None
        if written.schema.type != "AVRO":
            return shape.decoder(written)
        if avro.lacking(written, shape.type):
            if (id := self._format.schema_id) is None:
                expected = await _closest_avro(self._registry, self._subject, written, shape.whole)
            else:
                expected = await schemas.by_id(self._registry, id, self._subject)
        if shape.wanted is not None and (read_row := avro.row_reader(written, shape.wanted, shape.dialect, expected)):
            return read_row
        read = avro.reader(written, shape.type, shape.dialect, expected)
        if bare := avro.bare_bytes(written, self._format, is_key=self._evolution.is_key):
            warn = None if self._format.bare_bytes else partial(_log.warning, subject=self._subject)
            return lambda data: shape.row(read(bare.content(data, warn)))
        return lambda data: shape.row(read(data))


async def _closest_avro(
    registry: Registry, subject: str, written: WithReferences, type: SqlType
) -> WithReferences | None:
    """The newest of the versions that fit best. The latest may have dropped a field or an alias since."""
    closest: dict[tuple[int, int], WithReferences] = {}
    numbers = await registry.versions(subject) if await schemas.latest(registry, subject) else []
    for number in sorted(numbers, reverse=True):
        found = await schemas.by_id(registry, (await registry.version(subject, number)).id, subject)
        if found and found.schema.type == "AVRO" and (far := avro.distance(written, type, found)):
            closest.setdefault(far, found)
        if (0, 0) in closest:
            break
    return closest[min(closest)] if closest else None


class _Writing:
    def __init__(self, registry: Registry, evolution: Evolution, topic: str) -> None:
        format, columns, is_key = evolution.format, evolution.columns, evolution.is_key
        self._evolution: Final = evolution
        self._registry: Final = registry
        self._format: Final = format
        self._columns: Final = columns
        self._is_key: Final = is_key
        self._subject: Final = schemas.subject_of(topic, is_key)
        self._type: Final = schemas.whole_type(format, columns, is_key=is_key)
        self._names: Final = None if format.is_bare(len(columns), is_key=is_key) else [each.name for each in columns]
        self._head = b""
        self._write: Callable[[Any], bytes] | None = None

    def encode(self, row: Row) -> bytes | None:
        if self._names is None and row[0] is None:
            return None
        if self._write is None:
            raise SchemaNotLookedUp(self._look_up)
        return self._head + self._write(row)

    async def _look_up(self) -> None:
        id = self._format.schema_id
        if id is None:
            id = await self._choose()
        written = await schemas.by_id(self._registry, id, self._subject)
        if written is None:
            raise SqlError(f"The registry has no schema {id}.")
        check_rules(self._subject, written.schema)
        try:
            write = self._row_writer(written)
        except ValueError as error:
            raise SqlError(f"Rows cannot be written with schema {id} of {self._subject}: {error}.") from None
        self._head, self._write = prefix(id), self._evolution.writing(written, write)

    def _row_writer(self, written: WithReferences) -> Callable[[Row], bytes]:
        names, language = self._names, written.schema.type
        if names and language == "AVRO" and (write_row := avro.row_writer(written, StructType(tuple(self._columns)))):
            return write_row
        write = schemas.language(language).writer(written, self._type, self._format.schema_name)
        if bare := avro.bare_bytes(written, self._format, is_key=self._is_key):
            return lambda row: bare.stored(write(row[0]))
        return lambda row: write(row[0] if names is None else dict(zip(names, row, strict=True)))

    async def _choose(self) -> int:
        own = schemas.own_schema(self._format, self._columns, is_key=self._is_key)
        try:
            return (await self._registry.look_up(self._subject, own)).id
        except SchemaRegistryError as error:
            if error.status != schemas.NOT_FOUND:
                raise
        version = await schemas.latest(self._registry, self._subject)
        if version and version.schema.type == own.type:
            written = await schemas.by_id(self._registry, version.id, self._subject)
            if written and self._fits(written):
                return version.id
        return await self._registry.register(self._subject, own)

    def _fits(self, written: WithReferences) -> bool:
        try:
            offered = schemas.language(written.schema.type).type_of(written, self._format.schema_name)
            if written.schema.type == "AVRO":  # its writer refuses a column that has no place
                self._row_writer(written)
                return True
        except ValueError:
            return False
        return schemas.holds(offered, self._type)
