"""The schemas of Protobuf's classes, and its format."""

from __future__ import annotations

import base64
from typing import Any

from google.protobuf.descriptor import FileDescriptor

from barnabas.client.errors import ConfigurationError
from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.schemas.protobuf.messages import Messages


def schema_of(hint: Any) -> Schema:
    """The schema of the file that defines this message class, without its imports."""
    if not hasattr(hint, "DESCRIPTOR"):
        raise ConfigurationError(f"{hint!r} is not the class of a Protobuf message: use Avro or JSON for other classes")
    return file_schema(hint.DESCRIPTOR.file)


def file_schema(file: FileDescriptor) -> Schema:
    """A compiled file, as registries take it."""
    return Schema(base64.b64encode(file.serialized_pb).decode(), "PROTOBUF")


class ProtobufFormat(Messages):
    """See `barnabas.client.schemas.formats.Format`. `hint` is the class of a message."""

    def __init__(self, written: WithReferences, hint: Any = None, reader: WithReferences | None = None) -> None:
        super().__init__(*written.texts, hint)
