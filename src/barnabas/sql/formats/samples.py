"""Guesses the formats and columns of a topic that nobody has declared, from some of its records."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final, NamedTuple

from barnabas.client.schemas.framing import split
from barnabas.client.schemas.schema import WithReferences
from barnabas.runtime.environment import in_thread
from barnabas.schemas.json.inference import DECIMAL_DIGITS, Dialect, Inference, Path, Shape
from barnabas.schemas.json.reading import read_json
from barnabas.schemas.null_keys import ZERO_BYTE, zero_is_null
from barnabas.sql import dialect, types
from barnabas.sql.errors import SqlError
from barnabas.sql.formats import avro, schemas
from barnabas.sql.formats.format import SCHEMA_TYPES, Format, check_columns
from barnabas.sql.formats.guessed import BUILT_IN, ONLY_NULLS, doubt_text, name_of
from barnabas.sql.types import ArrayType, DecimalType, Field, MapType, SqlType, StructType

Column = Sequence[bytes | None]
Placed = Sequence[tuple[bytes | None, str]]
"""Values, each with its location in the topic."""

_TAKEN: Final = BUILT_IN | {""}
_DIALECT: Final = Dialect(
    max_columns=500, max_fields=500, deepest=16, has_maps=True, folds_case=True, reserved=BUILT_IN
)
_TYPES: Final = {"boolean": types.BOOLEAN, "integer": types.BIGINT, "fraction": types.DOUBLE}
_FORMATS: Final = {type: name for name, type in SCHEMA_TYPES.items()}


class Guess(NamedTuple):
    """For the keys or for the values."""

    format: Format
    columns: tuple[Field, ...]
    doubts: tuple[tuple[Path, str], ...] = ()


class Wishes(NamedTuple):
    """What a query needs of a guess. Whole numbers in the fields that are `divided` may be fractions."""

    dialect: dialect.Dialect
    divided: frozenset[str] = frozenset()


async def infer(
    registry: schemas.Registry | None,
    topic: str,
    keys: Column,
    values: Column,
    parts: AsyncIterator[Placed],
    wishes: Wishes,
) -> tuple[Guess, Guess]:
    """The newest `keys` and `values` choose the formats. The columns of plain JSON come from all `parts`.

    The key is the column ROWKEY. A value that is no JSON object is the column ROWVAL. Those that name a registered
    schema get their columns from the newest such schema. Without any values, the topic's subject may still have one.
    """
    if wishes.dialect.has_standard_keys and zero_is_null(keys):
        keys = [each for each in keys if each != ZERO_BYTE]
    key = await _registered(registry, topic, keys, is_key=True) or _plain("ROWKEY", keys)
    value = await _registered(registry, topic, values, is_key=False) or await infer_values(values, parts, wishes)
    taken = _TAKEN | {column.name for column in key.columns}
    columns = tuple(column for column in value.columns if column.name not in taken)
    return key, value._replace(columns=columns, doubts=(*value.doubts, *_about_built_in(value.columns)))


def _about_built_in(fields: Sequence[Field]) -> Iterator[tuple[Path, str]]:
    """For the queries that use a built-in column, and may mean the field of that name."""
    for name in (each.name for each in fields if each.name.upper() in BUILT_IN):
        cure = "only `barnabas query` reads it" if name in BUILT_IN else f"for the field, write `{name}`"
        yield (name.upper(),), f"{name.upper()} is the built-in column, and not the field {name}: {cure}."


async def infer_values(newest: Column, parts: AsyncIterator[Placed], wishes: Wishes) -> Guess:
    """For values without a schema. A few bad records do not keep a topic from being JSON."""
    present = [data for data in _present(newest) if data.strip()]
    parsed = await in_thread(partial(_parsed, [(data, "") for data in present]))
    has_objects = sum(isinstance(each, dict) for each, _ in parsed) * 2 > len(present)
    found = _Json(wishes, only_objects=has_objects)
    if has_objects or (parsed and len(parsed) == len(present)):
        async for part in parts:
            await in_thread(partial(found.add, part))
    return found.guess() or _plain("ROWVAL", newest)


def is_text(data: bytes) -> bool:
    try:
        return "".join(data.decode().split()).isprintable()
    except UnicodeDecodeError:
        return False


def _present(column: Column) -> list[bytes]:
    return [data for data in column if data is not None]


async def _registered(registry: schemas.Registry | None, topic: str, column: Column, *, is_key: bool) -> Guess | None:
    """None if the records have no schema. If their schema gives no columns, the guess says why."""
    subject, present = schemas.subject_of(topic, is_key), _present(column)
    version = None if registry is None else await schemas.latest(registry, subject)
    if version is None and is_key:
        return None  # a small BIGINT starts with a zero byte too
    ids, content = [], b""
    for data in present:
        with suppress(ValueError):
            id, content = split(data, (), is_key=is_key)
            ids.append(id)
    if len(ids) * 2 < len(present) or not (ids or (version and not is_key)):
        return None
    plain, id = _plain("ROWKEY" if is_key else "ROWVAL", column), ids[-1] if ids or not version else version.id
    written = None if registry is None else await schemas.by_id(registry, id, subject)
    if written is not None:
        try:
            return _of_schema(written, content, is_key)
        except SqlError as error:
            why = error.message
    elif plain.columns[0].type != types.BYTES or not id:
        return None
    else:
        why = f"The registry has no schema {id}." if registry else "To read schemas, set ksql.schema.registry.url."
    name = plain.columns[0].name
    return plain._replace(doubts=(((name,), f"The schema {id} of {topic} gives no columns, so {name} is raw. {why}"),))


def _of_schema(written: WithReferences, content: bytes, is_key: bool) -> Guess:
    """Raises SqlError."""
    if written.schema.type not in _FORMATS:
        raise SqlError(f"SQL has no format for {written.schema.type}.")
    name = _message_in(content, written) if written.schema.type == "PROTOBUF" else None
    refusals = []
    for wrap in (None, False):
        format = Format(_FORMATS[written.schema.type], wrap, schema_name=name)
        try:
            columns = schemas.columns_of(format, written, is_key=is_key)
            check_columns(format, columns, is_key=is_key)
        except SqlError as error:
            refusals.append(error)
        else:
            return Guess(avro.with_doubt(format, written), columns)
    raise refusals[0]


def _message_in(content: bytes, written: WithReferences) -> str | None:
    """A file has many messages, and each record says which of them it is. None if this one does not."""
    from barnabas.client.schemas.protobuf import ProtobufFormat  # noqa: PLC0415 - protobuf is slow to import

    try:
        return ProtobufFormat(written).name_in(content)
    except (ValueError, KeyError):
        return None


def _plain(name: str, column: Column) -> Guess:
    return Guess(Format("KAFKA"), (Field(name, _kafka_type(_present(column))),))


def _kafka_type(present: list[bytes]) -> SqlType:
    if all(map(is_text, present)):
        return types.STRING
    sizes = set(map(len, present))
    return types.INTEGER if sizes == {4} else types.BIGINT if sizes == {8} else types.BYTES


def _parsed(sample: Placed) -> list[tuple[Any, str]]:
    found = []
    for data, location in sample:
        with suppress(ValueError):  # the query reports it
            found += [(read_json(data), location)] if data else []
    return found


class _Json:
    """Widens a guess part by part, so that no part need stay in memory."""

    def __init__(self, wishes: Wishes, *, only_objects: bool) -> None:
        self._wishes: Final = wishes
        self._only_objects: Final = only_objects
        self._inference: Final = Inference[str](_DIALECT)

    def add(self, part: Placed) -> None:
        found = [each for each in _parsed(part) if isinstance(each[0], dict) or not self._only_objects]
        self._inference.add([value for value, _ in found], [location for _, location in found])

    def guess(self) -> Guess | None:
        """None if the values are only good as text."""
        inference = self._inference
        type = _type_of(inference.shape, "ROWVAL", self._wishes)
        if type == types.STRING:
            return None
        columns = (
            type.fields if isinstance(type, StructType) and any(it.name not in _TAKEN for it in type.fields) else ()
        )
        root = () if columns else ("ROWVAL",)
        doubts = tuple(((*root, *it.path), doubt_text(it, (*root, *it.path), it.example)) for it in inference.doubts)
        doubts += tuple(
            (path, f"The field {name_of(path)} {ONLY_NULLS}.") for path in _only_null(inference.shape, root)
        )
        return Guess(Format("JSON", None if columns else False), columns or (Field("ROWVAL", type),), doubts)


def _only_null(shape: Shape, path: Path) -> Iterator[Path]:
    if shape.kind == "null":
        yield path
    elif shape.kind == "object" and shape.fields:
        yield from (it for name, each in shape.fields.items() for it in _only_null(each, (*path, name)))
    elif shape.kind in ("object", "map", "array"):
        yield from _only_null(shape.items or Shape(), path)


def _type_of(shape: Shape, name: str, wishes: Wishes) -> SqlType:
    """A string can hold anything, so it also stands for what is always null."""
    if shape.kind == "object" and shape.fields:
        return StructType(tuple(Field(own, _type_of(each, own, wishes)) for own, each in shape.fields.items()))
    if shape.kind in ("object", "map", "array"):
        item = _type_of(shape.items or Shape(), name, wishes)
        return ArrayType(item) if shape.kind == "array" else MapType(types.STRING, item)
    if shape.blanks and not wishes.dialect.guesses_safely:
        return types.STRING
    is_divided = shape.kind == "integer" and name in wishes.divided and wishes.dialect.guesses_safely
    if shape.kind == "decimal" or (is_divided and shape.exceeds_floats):
        return DecimalType(DECIMAL_DIGITS, shape.scale)
    return types.DOUBLE if is_divided else _TYPES.get(shape.kind, types.STRING)
