"""Reads schemas from files."""

from __future__ import annotations

import json
from collections.abc import Sequence
from enum import Enum
from pathlib import Path
from typing import Final

from barnabas.cli.failures import CommandError, UsageError
from barnabas.client.errors import SchemaRegistryError
from barnabas.client.schemas.schema import Reference, Schema
from barnabas.operations.errors import InvalidInput
from barnabas.operations.schemas.texts import parse_reference
from barnabas.schemas.avro.parser import without_comments

_TYPES: Final = {".avsc": "AVRO", ".json": "JSON", ".proto": "PROTOBUF"}
_INVALID: Final = 42201
_INCOMPATIBLE: Final = 40901


class SchemaType(Enum):
    """The types of schemas."""

    AVRO = "avro"
    JSON = "json"
    PROTOBUF = "protobuf"


def read_schema(path: Path, kind: SchemaType | None, references: Sequence[str]) -> Schema:
    """Read the schema in a file. If that fails, CommandError gives the line and names the option that helps."""
    found = _TYPES.get(path.suffix.lower()) if kind is None else kind.name
    if found is None:
        raise UsageError(f"{path}: files of schemas end in {', '.join(_TYPES)}; for others, give --type")
    try:
        text = path.read_text("utf-8-sig")
        if found != "PROTOBUF":
            json.loads(without_comments(text) if found == "AVRO" else text)
    except json.JSONDecodeError as error:
        raise CommandError(f"{path}, line {error.lineno}, column {error.colno}: {error.msg}") from None
    except RecursionError:
        raise CommandError(f"{path}: it is nested too deeply") from None
    except UnicodeDecodeError:
        raise CommandError(f"{path} is not UTF-8 text; save it as UTF-8") from None
    return Schema(text, found, tuple(map(_reference, references)))


def explained(error: SchemaRegistryError, path: Path, subject: str) -> Exception:
    """The error to show the user when the registry refuses the schema in this file."""
    if error.code == _INCOMPATIBLE:
        text = f"{path} may not be the next version of {subject}"
        return CommandError(f"{text}; `barnabas schema check {subject} {path}` says why")
    if error.code != _INVALID:
        return error
    text = str(error).removeprefix("schema registry: ").removesuffix(f" ({_INVALID})")
    return CommandError(f"{path}: {text.partition('details: ')[2] or text}")


def _reference(text: str) -> Reference:
    """From `NAME=SUBJECT:VERSION`."""
    try:
        return parse_reference(text, "--reference")
    except InvalidInput as error:
        raise UsageError(str(error)) from None
