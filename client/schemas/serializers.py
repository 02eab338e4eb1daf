"""Serializers for keys and values whose schemas are in a registry.

The first record for a topic registers the schema, or looks it up. Later ones need no network.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from types import UnionType
from typing import TYPE_CHECKING, Any, ClassVar, Final, Generic, Literal, TypeAlias

from barnabas.client.errors import ConfigurationError, SchemaRegistryError, SerializationError
from barnabas.client.schemas.arguments import checked_constructor
from barnabas.client.schemas.formats import (
    Format,
    format_of,
    schema_of,
    with_references,
    written_with,
)
from barnabas.client.schemas.framing import prefix
from barnabas.client.schemas.lookups import Lookups, with_lookups, with_lookups_async
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import Reference, Schema, WithReferences
from barnabas.client.schemas.typed.avro_derived import avro_schema
from barnabas.client.schemas.typed.tree import Either, tree_of
from barnabas.client.serializer import LookUpFirst, TopicSerializer
from barnabas.schemas.protobuf.names import is_built_in

if TYPE_CHECKING:
    from typing_extensions import TypeVar

    T = TypeVar("T", default=Any)
else:
    from typing import TypeVar

    T = TypeVar("T")

_NO_SCHEMA: Final = "give a type or a schema, or turn on use_latest_version"
Strategy: TypeAlias = Literal["topic", "record", "topic_record"]


class SchemaSerializer(TopicSerializer[T], Generic[T]):
    """Writes with a schema of any format. The format-specific serializers can also derive the schema from a type."""

    format: ClassVar[str | None] = None

    @checked_constructor
    def __init__(
        self,
        registry: SchemaRegistry | str,
        type: type[T] | UnionType | None = None,
        *,
        schema: Schema | str | None = None,
        auto_register_schemas: bool | None = None,
        use_latest_version: bool = False,
        normalize_schemas: bool = False,
        subject_name_strategy: Strategy = "topic",
        json_values: bool = False,
        bare_bytes: Literal["plain", "with_length"] | None = None,
    ) -> None:
        """Args, named as Confluent's settings:

        registry: the registry, or its address.
        type: a dataclass, a TypedDict, a msgspec Struct or a pydantic model, or a union of them. Without one, values
            are dicts if there is a schema. Without either, each value's own class gives its schema.
        schema: by default, it is derived from the type.
        auto_register_schemas: register the schema if the subject does not have it. On by default. If off, it must be
            registered already.
        use_latest_version: write with the subject's latest schema. Turns off `auto_register_schemas`.
        normalize_schemas: let the registry bring schemas into a normal form, so that it finds equal ones.
        subject_name_strategy: the subject is "topic" (orders-value), "record" (the schema's own name) or "topic_record"
            (orders-Order).
        json_values: values are as `json.loads` returns them. Dates, for example, are text.
        bare_bytes: if the whole Avro schema is a decimal, the form that the topic's records have. By default "plain",
            as Confluent's serializers write it. See `SchemaDeserializer`.
        """
        if subject_name_strategy not in ("topic", "record", "topic_record"):
            raise ConfigurationError(
                f'subject_name_strategy={subject_name_strategy!r}; it is "topic", "record" or "topic_record"'
            )
        if auto_register_schemas and use_latest_version:
            raise ConfigurationError("auto_register_schemas and use_latest_version cannot both be on")
        if self.format is None and (type is not None or isinstance(schema, str)):
            raise ConfigurationError("use AvroSerializer, JsonSerializer or ProtobufSerializer")
        self._is_derived: Final = schema is None and type is not None
        if self._is_derived:
            schema = schema_of(str(self.format), type)
        elif isinstance(schema, str):
            schema = Schema(schema, str(self.format))
        self._takes_any: Final = schema is None and not use_latest_version
        if self._takes_any and (self.format is None or json_values):
            raise ConfigurationError(_NO_SCHEMA)
        is_split = self._is_derived and subject_name_strategy != "topic" and self.format != "PROTOBUF"
        self._members: Final = _members(type) if is_split else []
        """The classes of a union, if each has a subject of its own."""
        self._classes: Final[dict[str, Any]] = {}
        """The class that has each subject, if the values' classes give the schemas."""
        self._registry: Final = SchemaRegistry(registry) if isinstance(registry, str) else registry
        self._type: Final = type
        self._schema: Final = schema
        self._registers: Final = auto_register_schemas is None or auto_register_schemas
        self._uses_latest: Final = use_latest_version
        self._normalizes: Final = normalize_schemas
        self._strategy: Final = subject_name_strategy
        self._from_json: Final = json_values
        self._bare_bytes: Final = bare_bytes
        self._encoders: Final[dict[tuple[str, bool, Any], Callable[[T], bytes]]] = {}
        self._lookups: Final = Lookups()

    def __call__(self, value: T | None, topic: str, *, is_key: bool = False) -> bytes | None:
        """The bytes of a key or value, without a producer. It blocks if it must ask the registry."""
        return with_lookups(partial(self.encode, value, topic, is_key=is_key))

    async def call_async(self, value: T | None, topic: str, *, is_key: bool = False) -> bytes | None:
        """The same as a call, for trio and asyncio."""
        return await with_lookups_async(partial(self.encode, value, topic, is_key=is_key))

    def encode(self, value: T | None, topic: str, *, is_key: bool) -> bytes | None:
        """The bytes of a key or value, or None for None. The producer calls this."""
        if value is None:
            return None
        of_value: Any = value.__class__ if self._takes_any or self._members else None
        key = (topic, is_key, of_value)
        encoder = self._encoders.get(key)
        if encoder is None:
            raise LookUpFirst(partial(self._lookups.once, key, partial(self._look_up, *key)))
        return encoder(value)

    async def _look_up(self, topic: str, is_key: bool, of_value: Any) -> None:
        """`of_value`: the value's class, if that gives the schema. Raises ClientError."""
        kind, schema = (self._type, self._schema) if of_value is None else (of_value, self._schema_of(of_value))
        own = None if schema is None else await self._own(kind, schema)
        # Only the registry can compile the text of a Protobuf schema.
        is_text = kind is None and own is not None and own.schema.type == "PROTOBUF"
        format = None if own is None or is_text else self._format(own, kind)
        subject = self._subject(topic, is_key, None if format is None else format.name)
        if of_value is not None:
            self._claim(subject, of_value)
        if own is None or self._uses_latest:
            version = await self._registry.version(subject)
            id, registered, format = version.id, version.schema, None
        elif earlier := await self._with_fewer_defaults(subject, own.schema, kind):
            (id, registered), format = earlier, None
        elif self._registers:
            id = await self._registry.register(subject, own.schema, normalize=self._normalizes)
            registered = await self._registry.schema(id, subject=subject)  # it may have inherited rules
        else:
            version = await self._registry.look_up(subject, own.schema, normalize=self._normalizes)
            id, registered = version.id, version.schema
        check_rules(subject, registered)
        if format is None:
            format = self._format(await written_with(self._registry, id, subject), kind)
        encode = format.encode_json if self._from_json else format.encode
        self._encoders[topic, is_key, of_value] = partial(_encode, prefix(id), encode, subject)

    def _schema_of(self, kind: type) -> Schema:
        if self._members and kind not in self._members:
            raise SerializationError(
                f"a {kind.__name__} is not a {' | '.join(each.__name__ for each in self._members)}"
            )
        if issubclass(kind, dict):
            raise ConfigurationError(f"a dict does not say what its schema is: {_NO_SCHEMA}")
        return schema_of(str(self.format), kind)

    def _claim(self, subject: str, kind: type) -> None:
        """The registry would take a second class for a new version of the first."""
        if (first := self._classes.setdefault(subject, kind)).__name__ != kind.__name__:
            raise ConfigurationError(
                f"{subject} is the subject of {first.__name__}. To send {kind.__name__} to the same topic, give the"
                ' serializer subject_name_strategy="topic_record", or a union of the classes'
            )

    async def _with_fewer_defaults(self, subject: str, own: Schema, kind: Any) -> tuple[int, Schema] | None:
        """The class's Avro schema as earlier releases derived it, with its id, if the subject has that.

        A new id would move keys to other partitions, and the producer may not be allowed to register one.
        """
        if not (self._is_derived or self._takes_any) or own.type != "AVRO":
            return None
        earlier = Schema(avro_schema(kind, only_simple_defaults=True))
        if earlier == own:
            return None
        try:
            version = await self._registry.look_up(subject, earlier, normalize=self._normalizes)
        except SchemaRegistryError as error:
            if error.status not in (HTTPStatus.NOT_FOUND, HTTPStatus.UNPROCESSABLE_ENTITY):
                raise
            return None
        return version.id, version.schema

    async def _own(self, kind: Any, schema: Schema) -> WithReferences:
        """The schema that was given, or that of the type."""
        return await with_references(self._registry, schema)

    def _format(self, written: WithReferences, kind: Any) -> Format:
        if self.format not in (None, written.schema.type):
            raise ConfigurationError(
                f"the schema is of type {written.schema.type}, and this serializer writes {self.format}"
            )
        try:
            return format_of(written, kind, bare_bytes=self._bare_bytes)
        except ValueError as error:
            raise ConfigurationError(str(error)) from None

    def _subject(self, topic: str, is_key: bool, name: str | None) -> str:
        if self._strategy == "topic":
            return f"{topic}-{'key' if is_key else 'value'}"
        if name is None:
            raise ConfigurationError(f'subject_name_strategy="{self._strategy}" needs a schema with a name')
        return name if self._strategy == "record" else f"{topic}-{name}"


class AvroSerializer(SchemaSerializer[T]):
    """Writes dataclasses, Structs, pydantic models and dicts in Avro."""

    format = "AVRO"


class JsonSerializer(SchemaSerializer[T]):
    """Writes dataclasses, Structs, pydantic models and dicts in JSON, and checks them against a JSON Schema."""

    format = "JSON"


class ProtobufSerializer(SchemaSerializer[T]):
    """Writes Protobuf's messages. The type is the class of the message. It also registers the files that are imported,
    each under its name.
    """

    format = "PROTOBUF"

    async def _own(self, kind: Any, schema: Schema) -> WithReferences:
        if kind is None:
            return await super()._own(kind, schema)
        if self._uses_latest:
            return WithReferences(schema)
        return WithReferences(replace(schema, references=await self._imported(kind.DESCRIPTOR.file)))

    async def _imported(self, file: Any) -> tuple[Reference, ...]:
        from barnabas.client.schemas.protobuf import file_schema  # noqa: PLC0415 - the extra `registry`

        found = []
        for each in file.dependencies:
            if not is_built_in(each.name):
                schema = replace(file_schema(each), references=await self._imported(each))
                if self._registers:
                    await self._registry.register(each.name, schema, normalize=self._normalizes)
                version = await self._registry.look_up(each.name, schema, normalize=self._normalizes)
                found.append(Reference(each.name, each.name, version.version))
        return tuple(found)


def _members(hint: Any) -> list[type]:
    tree = tree_of(hint)
    return [each.kind for each in tree.members] if isinstance(tree, Either) else []


def _encode(head: bytes, encode: Callable[[Any], bytes], subject: str, value: Any) -> bytes:
    try:
        return head + encode(value)
    except Exception as error:
        raise SerializationError(f"{subject}: the value does not fit the schema: {error}") from error


def check_rules(subject: str, schema: Schema) -> None:
    """Rules may say that fields must be encrypted, so they cannot be ignored."""
    rules = schema.rule_set or {}
    listed = [each for kind in ("domainRules", "encodingRules") for each in rules.get(kind) or ()]
    if found := [each for each in listed if not each.get("disabled") and each.get("mode") != "READ"]:
        raise ConfigurationError(
            f"{subject} has the rule {found[0].get('name')!r}, and this client cannot carry out rules"
        )
