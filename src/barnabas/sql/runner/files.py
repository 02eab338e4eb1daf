"""The JSON files of a test, in the layout of ksqlDB's test runner. Fractions are read as exact decimals."""

from __future__ import annotations

import re
from decimal import Decimal, InvalidOperation
from typing import Annotated, Any, Final, TypeVar

import msgspec
from msgspec import UNSET, UnsetType

from barnabas.sql.errors import did_you_mean

T = TypeVar("T")
Millis = Annotated[int, msgspec.Meta(ge=-(2**63), le=2**63 - 1)]

_STRING_OR_COMMENT: Final = re.compile(rb'("(?:[^"\\]++|\\.)*+")|//[^\n]*+|/\*.*?\*/', re.DOTALL)
_encode: Final = msgspec.json.Encoder(decimal_format="number").encode


class FileError(Exception):
    """A test's file is malformed, or does not fit the statements."""


class Window(msgspec.Struct, forbid_unknown_fields=True):
    start: Millis
    end: Millis
    type: str = "time"


class Header(msgspec.Struct, rename="upper", forbid_unknown_fields=True):
    """The value is written in Base64."""

    key: str
    value: bytes | None = None


class Record(msgspec.Struct, omit_defaults=True):
    topic: str
    key: Any = UNSET
    value: Any = UNSET
    timestamp: Millis | UnsetType = UNSET
    window: Window | None = None
    headers: list[Header] | UnsetType = UNSET


class _Expected(Record, forbid_unknown_fields=True):
    """What it leaves UNSET is not compared, so a misspelt field must not pass."""


class TopicDescription(msgspec.Struct, rename="camel"):
    """A topic that exists before the statements run. A schema is JSON, or the text of a `.proto` file."""

    name: str
    partitions: Annotated[int, msgspec.Meta(ge=1)] = 1
    key_format: str | None = None
    key_schema: Any = None
    key_schema_id: int | None = None
    value_format: str | None = None
    value_schema: Any = None
    value_schema_id: int | None = None


class Inputs(msgspec.Struct):
    inputs: list[Record]
    topics: list[TopicDescription] = []
    warnings: list[str] = []


class _Outputs(msgspec.Struct):
    outputs: list[_Expected]


def read_inputs(data: bytes) -> Inputs:
    """ksqlDB's runner ignores unknown fields, so here they are only warned of."""
    found = _read(data, Inputs)
    found.warnings = [
        f"input {number}: the field {name} means nothing.{did_you_mean(name, Record.__struct_fields__)}"
        for number, record in enumerate(_read(data, dict[str, Any])["inputs"], 1)
        for name in record
        if name not in Record.__struct_fields__
    ]
    return found


def read_outputs(data: bytes) -> list[Record]:
    return [*_read(data, _Outputs).outputs]


def _read(data: bytes, kind: type[T]) -> T:
    text = _STRING_OR_COMMENT.sub(lambda found: found[1] or b" " * len(found[0]), data.removeprefix(b"\xef\xbb\xbf"))
    try:
        return msgspec.json.Decoder(kind, float_hook=Decimal).decode(text)
    except (msgspec.MsgspecError, UnicodeError, RecursionError, InvalidOperation) as error:
        raise FileError(str(error)) from None


def as_json(value: object) -> bytes:
    return _encode(value)


def outputs_as_json(records: list[Record]) -> str:
    """With a line for each record."""
    lines = ",\n".join(f"  {msgspec.json.format(as_json(record), indent=0).decode()}" for record in records)
    return f'{{"outputs": [\n{lines}\n]}}' if records else '{"outputs": []}'
