"""No serializer drops a key of the value."""

import json
from dataclasses import dataclass
from typing import TypedDict

import pydantic
import pytest

from barnabas.client.schemas.formats import format_of, schema_of
from barnabas.client.schemas.schema import Schema, WithReferences
from tests.unit.client.schemas.test_avro_values import array, record

LINE = {"type": "record", "name": "Line", "fields": [{"name": "discount", "type": "int", "default": 0}]}
TYPO = {"discont": 5}


def avro(type, hint=None):
    return format_of(WithReferences(Schema(json.dumps(type))), hint)


@pytest.mark.parametrize(
    ("type", "value", "path"),
    [
        (LINE, TYPO, "discont"),
        (LINE, {"discount": 1, "note": None}, "note"),
        (record("R", count="int"), {"cuont": 1}, "cuont"),
        (record("R", line=LINE), {"line": TYPO}, "line.discont"),
        (record("R", line=["null", LINE]), {"line": TYPO}, "line.discont"),
        (record("R", line=[record("Other", a="int"), LINE]), {"line": {"discount": 1, "b": 2}}, "line.b"),
        (record("R", lines=array(LINE)), {"lines": [{}, TYPO]}, "lines.1.discont"),
        (record("R", lines={"type": "map", "values": LINE}), {"lines": {"tea": TYPO}}, "lines.tea.discont"),
    ],
)
def test_avro_names_the_key(type, value, path):
    with pytest.raises(ValueError, match=f"^{path}: the schema has no such field"):
        avro(type).encode(value)


def test_avro_takes_the_branch_that_has_every_key():
    format = avro([LINE, {"type": "map", "values": "int"}])
    assert format.decode(format.encode(TYPO)) == TYPO


class Line(TypedDict, total=False):
    discount: int


class Order(TypedDict):
    lines: list[Line]


class Open(pydantic.BaseModel, extra="allow"):
    discount: int = 0


@pytest.mark.parametrize("language", ["AVRO", "JSON"])
@pytest.mark.parametrize(("hint", "value"), [(Line, TYPO), (Order, {"lines": [TYPO]}), (Open, Open(**TYPO))])
def test_a_class_does_not_hide_a_key(language, hint, value):
    format = format_of(WithReferences(schema_of(language, hint)), hint)
    with pytest.raises(ValueError, match="discont"):
        format.encode(value)


def test_a_class_with_a_field_that_the_schema_lacks():
    @dataclass
    class Line:
        discont: int = 0

    with pytest.raises(ValueError, match="discont"):
        avro(LINE, Line).encode(Line(5))


def test_json_for_avro_is_refused_as_commands_the_bridge_and_the_console_send_it():
    with pytest.raises(ValueError, match="has no field 'discont'"):
        avro(record("R", lines=array(["null", LINE]))).encode_json({"lines": [TYPO]})


def test_a_json_schema_that_allows_other_keys_keeps_them():
    schema = Schema('{"type": "object", "properties": {"discount": {"type": "integer"}}}', "JSON")
    assert json.loads(format_of(WithReferences(schema)).encode(TYPO)) == TYPO
