"""The Avro serializer writes a value so that it comes back with the same meaning, or refuses it."""

from __future__ import annotations

import json
from datetime import UTC, date, datetime
from decimal import Decimal
from uuid import UUID

import pytest

from barnabas.client.schemas.formats import format_of
from barnabas.client.schemas.schema import Schema, WithReferences

DAY = {"type": "int", "logicalType": "date"}
MOMENT = {"type": "long", "logicalType": "timestamp-micros"}
ID = {"type": "string", "logicalType": "uuid"}
MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2}
ENUM = {"type": "enum", "name": "E", "symbols": ["A"]}


def record(name, **types):
    return {"type": "record", "name": name, "fields": [{"name": each, "type": types[each]} for each in types]}


def array(items):
    return {"type": "array", "items": items}


def again(type, value):
    format = format_of(WithReferences(Schema(json.dumps(type))))
    return format.decode(format.encode(value))


@pytest.mark.parametrize(
    ("type", "value"),
    [
        ("int", 1.5),
        ("int", 2**31),
        ("long", Decimal("1.5")),
        ("long", float("nan")),
        ("float", 1e300),
        ("boolean", "false"),
        ("boolean", None),
        ("null", "text"),
        ("bytes", 5),
        (ID, ""),
        (array("string"), "abc"),
        (array("string"), {"a": "b"}),
        ({"type": "map", "values": "int"}, []),
        (["null", "double"], "1.5"),
        (["null", "int"], True),
    ],
)
def test_a_value_that_would_change_is_refused(type, value):
    with pytest.raises(ValueError, match=r"^.+ is not a valid \w+"):
        again(type, value)
    with pytest.raises(ValueError, match=r"^outer\.inner: .+ is not a valid \w+"):
        again(record("R", outer=["null", record("S", inner=type)]), {"outer": {"inner": value}})


@pytest.mark.parametrize(
    ("branches", "value"),
    [
        (["double", "long"], 2**60 + 1),
        (["float", "double"], 0.1),
        (["int", "long"], 2**40),
        (["int", "boolean"], True),
        ([DAY, "long"], 5),
        ([DAY, "string"], "2020-01-01"),
        ([DAY, MOMENT], datetime(2020, 1, 1, 5, tzinfo=UTC)),
        ([MOMENT, DAY], date(2020, 1, 1)),
        (["double", MONEY], Decimal("1.10")),
        ([ID, ENUM], "A"),
        ([ENUM, ID], UUID(int=1)),
        ([array("int"), "bytes"], b"ab"),
        ([array("string"), "string"], "ab"),
        ([record("A", a="int"), {"type": "map", "values": "int"}], {"a": 1, "b": 2}),
        ([record("A", a="int", b=["null", "int"]), record("B", a="int")], {"a": 1}),
        ([record("A", a="int"), record("B", a="string")], {"a": "x"}),
    ],
)
def test_a_union_takes_the_branch_that_keeps_the_value(branches, value):
    for order in (branches, branches[::-1]):
        assert repr(again(["null", *order], value)) == repr(value)


@pytest.mark.parametrize(
    ("type", "value", "read"),
    [
        ("int", 2.0, 2),
        ("boolean", 1, True),
        ("double", "1.5", 1.5),
        (["null", "double"], 1, 1.0),
        (["null", DAY], "2020-01-01", date(2020, 1, 1)),
        (["null", MOMENT], 0, datetime(1970, 1, 1, tzinfo=UTC)),
        (["null", array("int")], (1, 2), [1, 2]),
        (["long", "double"], ("double", 2**60 + 1), 2.0**60),
        ([record("A", a="long"), record("n.B", a="double")], {"-type": "n.B", "a": 2**60 + 1}, {"a": 2.0**60}),
        (record("R", a=["null", "int"]), {}, {"a": None}),
    ],
)
def test_conversions_that_users_rely_on(type, value, read):
    assert again(type, value) == read


def test_a_missing_field_is_named():
    with pytest.raises(ValueError, match=r"^a: it is missing"):
        again(record("R", a="boolean"), {})
