"""A deserializer for keys and values whose schemas are in a registry, in any of its formats.

In each topic, the first record with a schema gets the schema from the registry. Later ones need no network.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, Generic, Literal, TypeAlias

from barnabas.client.deserializer import RecordDeserializer
from barnabas.client.errors import SchemaRegistryError
from barnabas.client.positions import ConsumerRecord
from barnabas.client.schemas.arguments import checked_constructor
from barnabas.client.schemas.formats import Format, format_of, with_references, written_with
from barnabas.client.schemas.framing import split
from barnabas.client.schemas.lookups import Lookups
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import Schema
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
        type: type[T] | None = None,
        *,
        schema: Schema | str | None = None,
        json_values: bool = False,
        bare_bytes: Literal["plain", "with_length"] | None = None,
    ) -> None:
        """Args:

        registry: the registry, or its address.
        type: a dataclass, a TypedDict, a msgspec Struct, a pydantic model or the class of a Protobuf message. Without
            one, you get dicts, and Protobuf's messages.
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
        self._lookups: Final = Lookups()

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
            raise LookUpFirst(partial(self._lookups.once, key, partial(self._look_up, key)))
        if isinstance(format, Exception):
            raise format
        return format.decode_json(content) if self._to_json else format.decode(content)  # type: ignore[no-any-return]

    async def _look_up(self, key: _Key) -> None:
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
            self._formats[key] = format_of(written, self._type, reader, self._bare_bytes)
        except ValueError as error:
            self._formats[key] = error
