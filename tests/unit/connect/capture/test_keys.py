"""DDL on a key column must not move a row to another partition."""

from datetime import UTC, datetime
from decimal import Decimal

import pytest

from barnabas.connect.api import Offsets
from barnabas.connect.data import Schema, SourceRecord
from barnabas.connect.runtime.keys import KeySchemas

INT, LONG, DAY = Schema("int32"), Schema("int64"), datetime(2020, 1, 1, tzinfo=UTC)


def decimal(precision, scale):
    return Schema.decimal(scale, parameters={"connect.decimal.precision": str(precision)})


def enum(labels):
    return Schema("string", name="io.debezium.data.Enum", version=1, parameters={"allowed": labels})


@pytest.fixture(params=["running", "restarted"])
def write(request):
    stored, running = Offsets(), KeySchemas(Offsets())

    def write(schema, value, name="id"):
        record = SourceRecord("t", None, {name: value}, None, Schema.struct({name: schema}, name="t.Key"))
        changed = (running if request.param == "running" else KeySchemas(stored)).keep([record], stored)
        return "changed" if changed else record.key_schema.fields[name]

    return write


@pytest.mark.parametrize(
    ("old", "new", "value"),
    [
        (INT, INT.replace(default=0), 1),
        (INT, LONG, -(2**31)),
        (LONG.replace(default=0), INT, 1),
        (enum("a"), enum("a,b"), "a"),
        (decimal(3, 1).replace(default=Decimal("1.0")), decimal(5, 1), Decimal("99.9")),
        (Schema.timestamp(default=DAY), Schema.timestamp(optional=True), DAY),
    ],
)
def test_a_key_keeps_its_schema(write, old, new, value):
    assert write(old, value) == write(new, value) == old


@pytest.mark.parametrize(
    ("old", "new", "small", "large"),
    [
        (INT, LONG, 1, 2**31),
        (INT, INT.replace(optional=True), 1, None),
        (decimal(3, 1), decimal(5, 1), Decimal("0.0"), Decimal("100.0")),
    ],
)
def test_only_a_key_that_did_not_fit_takes_the_wider_schema(write, old, new, small, large):
    assert write(old, small) == old
    assert write(new, large) == write(new.replace(doc="later"), large) == new
    assert write(new, small) == old


@pytest.mark.parametrize(
    "key", [(Schema("string"), "1"), (decimal(4, 2), Decimal(1)), (decimal(3, 1), Decimal(1), "n")]
)
def test_another_meaning_is_told_once(write, key):
    write(decimal(3, 1), Decimal(1))
    assert [write(*key), write(*key)] == ["changed", key[0]]


def test_an_offset_from_before_the_schemas_leaves_the_keys_unknown():
    stored = Offsets()
    stored.set({"server": "shop"}, {"lsn": 1})
    for unknown in {"t"}, set():
        keys = KeySchemas(stored)
        keys.keep([SourceRecord("t", None, 1, None, INT)], stored)
        assert keys.unknown == unknown
