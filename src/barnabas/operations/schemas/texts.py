"""Schemas and their references as people read and write them."""

from __future__ import annotations

from typing import Final

from barnabas.client.schemas.schema import Reference, Schema
from barnabas.operations.errors import InvalidInput
from barnabas.operations.records.json_text import laid_out, parse_json

_LATEST: Final = ("latest", "-1")


def readable(schema: Schema) -> str:
    """The text, with JSON in several lines."""
    if schema.type == "PROTOBUF":
        return schema.text.rstrip("\n")
    try:
        parse_json(schema.text)
    except ValueError:
        return schema.text
    return laid_out(schema.text, indented=True)


def parse_reference(text: str, what: str) -> Reference:
    """From `NAME=SUBJECT:VERSION`. InvalidInput names `what` is wrong."""
    name, equals, place = text.rpartition("=")
    subject, colon, version = place.rpartition(":")
    is_version = (version.isdecimal() and len(version) <= 10) or version in _LATEST
    if not (equals and colon and name and subject and is_version):
        raise InvalidInput(f"{what} {text!r} is not NAME=SUBJECT:VERSION, such as Item=items-value:1")
    return Reference(name, subject, -1 if version in _LATEST else int(version))
