"""Values of records as JSON, for topics whose schemas are in a registry."""

from __future__ import annotations

from pathlib import Path

from barnabas.cli.connection.access import Access
from barnabas.cli.schema.files import read_schema
from barnabas.cli.schema.session import open_registry
from barnabas.client.errors import SerializationError
from barnabas.client.schemas.deserializer import SchemaDeserializer
from barnabas.client.schemas.serializers import SchemaSerializer
from barnabas.client.serializer import TopicSerializer
from barnabas.protocol.types import Buffer
from barnabas.schemas.avro.bare import Form
from barnabas.schemas.json.numbers import read_exactly

LATEST = "latest"


class JsonSerializer(TopicSerializer[Buffer | None]):
    """Takes the text of a value."""

    def __init__(self, schema: str, url: str | None, access: Access, bare_bytes: Form | None) -> None:
        """`schema`: a file, or `latest` for the one that the topic has."""
        own = None if schema == LATEST else read_schema(Path(schema), None, ())
        registry = open_registry(url, access)
        self._below = SchemaSerializer(
            registry, schema=own, use_latest_version=own is None, json_values=True, bare_bytes=bare_bytes
        )

    def encode(self, value: Buffer | None, topic: str, *, is_key: bool) -> bytes | None:
        try:
            found = None if value is None else read_exactly(bytes(value))
        except (ValueError, RecursionError) as error:
            raise SerializationError(f"the value is not JSON: {error}") from None
        return self._below.encode(found, topic, is_key=is_key)


def json_deserializer(url: str | None, access: Access, bare_bytes: Form | None) -> SchemaDeserializer:
    """Returns values for `json.dumps`."""
    return SchemaDeserializer(open_registry(url, access), json_values=True, bare_bytes=bare_bytes)
