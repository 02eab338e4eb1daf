"""What a form needs to know about schemas: the messages that it can write, and a record's JSON for editing."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, cast

from barnabas.client.schemas.formats import format_of, written_with
from barnabas.client.schemas.rest import SchemaRegistry
from barnabas.client.schemas.schema import WithReferences
from barnabas.operations.records.json_text import json_of
from barnabas.operations.records.limits import in_thread

if TYPE_CHECKING:
    from barnabas.client.schemas.avro import AvroFormat
    from barnabas.client.schemas.protobuf import ProtobufFormat

_LONGEST_TEXT: Final = 64 * 1024 * 1024


async def messages_of(registry: SchemaRegistry, id: int, subject: str) -> list[str]:
    """The full names of a Protobuf schema's messages. Other schemas have none."""
    written = await written_with(registry, id, subject)
    return await in_thread(lambda: _protobuf(written).names) if written.schema.type == "PROTOBUF" else []


async def for_editing(registry: SchemaRegistry, id: int, subject: str, body: bytes) -> tuple[str | None, str]:
    """For data that a `Decoder` has accepted: other JSON if the decoded one is ambiguous, and the Protobuf message."""
    written = await written_with(registry, id, subject)
    if written.schema.type == "PROTOBUF":
        return None, await in_thread(lambda: _protobuf(written).name_in(body))
    if written.schema.type == "AVRO":
        return await in_thread(lambda: json_of(_exact_avro(written, body), _LONGEST_TEXT)), ""
    return None, ""


def _protobuf(written: WithReferences) -> ProtobufFormat:
    return cast("ProtobufFormat", format_of(written))


def _exact_avro(written: WithReferences, body: bytes) -> object:
    """A form writes a bare decimal as plain, so only that reading gives the same bytes again."""
    return cast("AvroFormat", format_of(written, bare_bytes="plain")).decode_exact_json(body)
