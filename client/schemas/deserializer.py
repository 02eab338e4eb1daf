"""A deserializer for keys and values whose schemas are in a registry, in any of its formats.

In each topic, the first record with a schema gets the schema from the registry. Later ones need no network.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from types import UnionType
from typing import TYPE_CHECKING, Any, Final, Generic, Literal, TypeAlias

from barnabas.client.deserializer import RecordDeserializer
from barnabas.client.errors import SchemaRegistryError
from barnabas.client.positions import ConsumerRecord
from barnabas.client.schemas.arguments import checked_constructor
from barnabas.client.schemas.formats import Format, format_of, with_references, written_with
from barnabas.client.schemas.framing import split
from barnabas.client.schemas.kinds import is_another_kind, kinds_in
from barnabas.client.schemas.lookups import Lookups, with_lookups, with_lookups_async
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.client.schemas.typed.tree import class_names, tree_of
from barnabas.client.serializer import LookUpFirst

if TYPE_CHECKING:
    from typing_extensions import TypeVar

    T = TypeVar("T", default=Any)
else:
    from typing import TypeVar

    T = TypeVar("T")

_NOT_FOUND: Final = 404
_Key: TypeAlias = tuple[int | str, str, bool]
"""A schema's id, the topic, and whether it is for keys. Each context of a registry has its own ids."""


class SchemaDeserializer(RecordDeserializer[T], Generic[T]):
    """Reads Avro, JSON and Protobuf, by the id of the schema in each record."""

    @checked_constructor
    def __init__(
        self,
        registry: SchemaRegistry | str,
        type: type[T] | UnionType | None = None,
        *,
        schema: Schema | str | None = None,
        json_values: bool = False,
        bare_bytes: Literal["plain", "with_length"] | None = None,
    ) -> None:
        """Args:

        registry: the registry, or its address.
        type: a dataclass, a TypedDict, a msgspec Struct, a pydantic model or the class of a Protobuf message. Without
            one, you get dicts, and Protobuf's messages. In a union, the record's name chooses the class.
        schema: for Avro, the schema to read with, if it differs from the record's schema. It fills in defaults.
        json_values: return values for `json.dumps`. Dates, for example, are text.
        bare_bytes: if the whole Avro schema is a decimal, whether a first byte that could be a length is data
            ("plain"), or the length that the serializer wrote up to 0.3 ("with_length").
        """
        self._registry: Final = SchemaRegistry(registry) if isinstance(registry, str) else registry
        self._type: Final = type
        self._schema: Final = Schema(schema) if isinstance(schema, str) else schema
        self._to_json: Final = json_values
        self._bare_bytes: Final = bare_bytes
        self._formats: Final[dict[_Key, Format | Exception]] = {}
        self._unknown: Final[dict[_Key, SchemaRegistryError]] = {}
        self._kinds: Final[dict[str, set[str]]] = {}
        """The names of the values that each topic has had so far."""
        self._renamed: Final[dict[str, set[_Key]]] = {}
        """The schemas that are read as a class of another name, while each topic has one kind of event."""
        self._lookups: Final = Lookups()

    def __call__(self, data: bytes | None, topic: str, *, is_key: bool = False) -> T:
        """The key or value with these bytes, without a consumer. It blocks if it must ask the registry."""
        return with_lookups(partial(self.decode, data, ConsumerRecord(topic, 0, 0, 0, None, None, []), is_key=is_key))

    async def call_async(self, data: bytes | None, topic: str, *, is_key: bool = False) -> T:
        """The same as a call, for trio and asyncio."""
        record: ConsumerRecord = ConsumerRecord(topic, 0, 0, 0, None, None, [])
        return await with_lookups_async(partial(self.decode, data, record, is_key=is_key))

    def decode(self, data: bytes | None, record: ConsumerRecord, *, is_key: bool) -> T:
        """The key or value with these bytes, or None for None. The consumer calls this."""
        if data is None:
            return None  # type: ignore[return-value]  # a record without a value, whatever the type
        id, content = split(data, record.headers, is_key=is_key)
        key = (id, record.topic, is_key)
        format = self._formats.get(key)
        if format is None:
            if (error := self._unknown.pop(key, None)) is not None:  # fail only this record: it may be registered soon
                raise error
            raise LookUpFirst(partial(self._lookups.once, key, partial(self._look_up, key, record)))
        if isinstance(format, Exception):
            raise format.with_traceback(None)  # or it would grow with each record
        return format.decode_json(content) if self._to_json else format.decode(content)  # type: ignore[no-any-return]

    async def _look_up(self, key: _Key, record: ConsumerRecord) -> None:
        """ClientError if the registry cannot be asked now."""
        id, topic, is_key = key
        try:
            written = await written_with(self._registry, id, f"{topic}-{'key' if is_key else 'value'}")
        except SchemaRegistryError as error:
            if error.status != _NOT_FOUND:
                raise
            self._unknown[key] = error
            return
        reader = None if self._schema is None else await with_references(self._registry, self._schema)
        try:
            format = format_of(written, self._type, reader, self._bare_bytes)
        except ValueError as error:
            self._formats[key] = error
            return
        is_resolved = written.schema.type == "PROTOBUF" or (written.schema.type == "AVRO" and reader is not None)
        refusal = None if self._type is None or is_resolved else await self._refusal(key, written, record)
        self._formats[key] = refusal or format

    async def _refusal(self, key: _Key, written: WithReferences, record: ConsumerRecord) -> ValueError | None:
        """The error for the records of this schema, if they are events of another kind than the classes."""
        _, topic, is_key = key
        names, classes = kinds_in(written), class_names(tree_of(self._type))
        seen = set() if is_key else self._kinds.setdefault(topic, set())
        if not is_key and not names <= seen:
            seen |= names
            for each in self._renamed.pop(topic, ()):
                self._formats.pop(each, None)
        if not names or not classes or names.intersection(classes):
            return None
        if len(names) == len(classes) == 1 and (
            is_key or not await is_another_kind(self._registry, topic, min(names), classes[0], seen, _key_id(record))
        ):
            self._renamed.setdefault(topic, set()).add(key)
            return None
        return ValueError(f"it is {' or '.join(sorted(names))}, another kind of event than {' | '.join(classes)}")


def _key_id(record: ConsumerRecord) -> int | str | None:
    with suppress(ValueError):  # the key has no schema
        return split(record.key or b"", record.headers, is_key=True)[0]
    return None
