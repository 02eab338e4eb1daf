"""A sample of a schema in any format."""

from __future__ import annotations

from datetime import datetime
from typing import Any

from barnabas.client.schemas.formats import format_of
from barnabas.client.schemas.schema import WithReferences
from barnabas.operations.records.samples.avro import avro_sample
from barnabas.operations.records.samples.protobuf import protobuf_sample
from barnabas.schemas.avro.parser import parse_avro


def sample_of(written: WithReferences, message: str, now: datetime) -> Any:
    """`message` is the full name of a Protobuf message, by default the schema's first."""
    text, references = written.texts
    if written.schema.type == "AVRO":
        return avro_sample(parse_avro(text, list(references.values())).type, now)
    if written.schema.type == "PROTOBUF":
        format: Any = format_of(written)
        return protobuf_sample(format.class_of(message or format.name).DESCRIPTOR, now)
    from barnabas.operations.records.samples.json_schema import JsonSampler  # noqa: PLC0415 - needs an extra
    from barnabas.schemas.json.documents import read_schema  # noqa: PLC0415

    return JsonSampler(read_schema(text), {name: read_schema(each) for name, each in references.items()}, now).sample()
