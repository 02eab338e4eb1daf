"""Avro, Protobuf and JSON Schema through a schema registry, with the client's serializers.

These serdes never wait. If they lack a schema they raise SchemaNotLookedUp, and the runtime asks the registry.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final, TypeVar

from barnabas.client import schemas
from barnabas.client.errors import SchemaRegistryError
from barnabas.client.look_up import LookUpFirst
from barnabas.client.positions import ConsumerRecord
from barnabas.client.schemas.framing import split
from barnabas.streams.errors import SchemaNotLookedUp
from barnabas.streams.serdes.python import PYTHON, PYTHON_KEY
from barnabas.streams.serdes.serde import Serde

if TYPE_CHECKING:
    from barnabas.client.deserializer import RecordDeserializer
    from barnabas.client.serializer import TopicSerializer

T = TypeVar("T")

_MAX_UNKNOWN: Final = 100_000


def avro(registry: schemas.SchemaRegistry | str, type: type[T] | None = None, **options: Any) -> Serde[T]:
    """Avro, as this class or else as dicts. `options` are those of `AvroSerializer`."""
    return _serde("avro", schemas.AvroSerializer, registry, type, options)


def json_schema(registry: schemas.SchemaRegistry | str, type: type[T] | None = None, **options: Any) -> Serde[T]:
    """JSON with a registered schema, as this class or else as dicts. `options` are those of `JsonSerializer`."""
    return _serde("json schema", schemas.JsonSerializer, registry, type, options)


def protobuf(registry: schemas.SchemaRegistry | str, type: type[T], **options: Any) -> Serde[T]:
    """Protobuf, as messages of this class. `options` are those of `ProtobufSerializer`."""
    return _serde("protobuf", schemas.ProtobufSerializer, registry, type, options)


def without_registry(serde: Serde[Any], *, is_key: bool) -> Serde[Any]:
    """For tests: the format of the stores in the place of a registered schema. Other formats stay."""
    return serde.for_store(is_key=is_key) if isinstance(serde, _RegistrySerde) else serde


def _serde(name: str, writer: Callable[..., Any], registry: Any, type: Any, options: dict[str, Any]) -> Serde[Any]:
    registry = schemas.SchemaRegistry(registry) if isinstance(registry, str) else registry
    if type is None and "schema" not in options:
        options = {"use_latest_version": True} | options
    shared = {name: options[name] for name in ("json_values", "bare_bytes") if name in options}
    reader = schemas.SchemaDeserializer(registry, type, **shared)
    return _RegistrySerde(name, writer(registry, type, **options), reader, type or Any)


class _RegistrySerde(Serde[T]):
    """The topic names the subject, so this works only once `for_topic` has given it one."""

    def __init__(
        self,
        name: str,
        writer: TopicSerializer[T],
        reader: RecordDeserializer[T],
        kind: object,
        topic: str = "",
        is_key: bool = False,
    ) -> None:
        super().__init__(name, self._encode, self._decode)
        self._type = kind
        self._writer: Final = writer
        self._reader: Final = reader
        self._is_key: Final = is_key
        self._record: Final[ConsumerRecord] = ConsumerRecord(topic, 0, 0, 0, None, None, [])
        self._unknown: Final[dict[int | str, SchemaRegistryError]] = {}
        self._misses: Final[Counter[int | str]] = Counter()

    def for_topic(self, topic: str, *, is_key: bool) -> Serde[T]:
        return _RegistrySerde(self.name, self._writer, self._reader, self._type, topic, is_key)

    def for_store(self, *, is_key: bool) -> Serde[Any]:
        return PYTHON_KEY if is_key else PYTHON

    def _encode(self, value: T) -> bytes:
        try:
            return self._writer.encode(value, self._record.topic, is_key=self._is_key) or b""
        except LookUpFirst as missing:
            raise SchemaNotLookedUp(missing.look_up) from None

    def _decode(self, data: bytes) -> T:
        if self._unknown:
            self._refuse_unknown(split(data, (), is_key=self._is_key)[0])
        try:
            return self._reader.decode(data, self._record, is_key=self._is_key)
        except LookUpFirst as missing:
            if isinstance(id := split(data, (), is_key=self._is_key)[0], int) and id >= 1 << 31:
                raise ValueError(f"no schema can have the id {id}") from None
            raise SchemaNotLookedUp(missing.look_up) from None
        except SchemaRegistryError as error:
            if len(self._unknown) >= _MAX_UNKNOWN:
                self._unknown.clear()
                self._misses.clear()
            self._unknown[split(data, (), is_key=self._is_key)[0]] = error.again()
            raise

    def _refuse_unknown(self, id: int | str) -> None:
        """A task decodes its whole batch again after a look-up, so a look-up for each such record would never end.

        The schema may yet appear, so the registry is asked again whenever the number of refused records has doubled.
        """
        if id in self._unknown:
            self._misses[id] += 1
            if self._misses[id].bit_count() > 1:
                raise self._unknown[id].again()
            del self._unknown[id]
