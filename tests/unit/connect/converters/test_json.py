"""JsonConverter writes what Java's would, reads it back, and refuses what does not fit."""

import math
from datetime import datetime
from decimal import Decimal

import pytest
from hypothesis import given
from hypothesis import strategies as st

from barnabas.connect import DataError, Schema, SettingError
from tests.support.connect.samples import ADDRESS, EVERY_TYPE, INT32, ORDER, ROW, STRING, plugin

JSON = plugin("JsonConverter")
BARE = plugin("JsonConverter", {"schemas.enable": False})


@pytest.mark.parametrize("decimals", ["base64", "numeric"])
def test_every_type_comes_back(decimals):
    data = plugin("JsonConverter", {"decimal.format": decimals}).encode("t", EVERY_TYPE, ORDER)
    converter = plugin("JsonConverter")
    assert converter.decode("t", data) == converter.decode("t", data) == (EVERY_TYPE, ORDER)


def test_the_envelope_has_the_bytes_of_java():
    assert JSON.encode("t", ADDRESS, {"city": "Oslo"}) == (
        b'{"schema":{"type":"struct","fields":[{"type":"string","optional":false,"field":"city"},'
        b'{"type":"int32","optional":true,"field":"zip"}],"optional":false,"name":"shop.Address"},'
        b'"payload":{"city":"Oslo","zip":null}}'
    )
    assert JSON.encode("t", None, 1) == b'{"schema":null,"payload":1}'
    assert (JSON.encode("t", None, None), JSON.decode("t", None)) == (None, (None, None))


@pytest.mark.parametrize(
    ("schema", "value", "data"),
    [
        (None, [1e7, 0.5, 1e-4, math.inf], b'[1.0E7,0.5,1.0E-4,"Infinity"]'),
        (None, {1: "a"}, b'[[1,"a"]]'),
        (STRING, "\x1f😀é\\u001f", '"\\u001F\\uD83D\\uDE00é\\\\u001f"'.encode()),
        (Schema("float32"), 0.10000000149011612, b"0.1"),
        (Schema("float64"), 3, b"3.0"),
        (Schema.decimal(2), Decimal("1.5"), b'"AJY="'),
        (Schema.timestamp(), datetime(1969, 12, 31, 23, 59, 59, 999_000), b"-1"),
        (ADDRESS, {"zip": 1, "city": "a"}, b'{"city":"a","zip":1}'),
        (ROW, {"id": 1}, b'{"id":1,"name":null,"state":"new"}'),
        (ROW, None, b"null"),
    ],
)
def test_a_value_is_spelled_as_in_java(schema, value, data):
    assert BARE.encode("t", schema, value) == data


@given(st.floats(), st.text(), st.integers().map(lambda number: Decimal(f"{number}e-3")), st.text())
def test_any_number_text_and_field_name_comes_back(number, text, decimal, name):
    schema = Schema.struct({"a": Schema("float64"), "b": STRING, "c": Schema.decimal(3), f"_{name}": INT32})
    value = {"a": number, "b": text, "c": decimal, f"_{name}": 1}
    read_schema, read = JSON.decode("t", JSON.encode("t", schema, value))
    assert (read_schema, repr(read)) == (schema, repr(value))


@pytest.mark.parametrize("converter", [JSON, BARE])
def test_a_field_name_may_have_any_letters(converter):
    name = "größe".encode().decode()  # a new object, of which Python has cached nothing
    assert converter.decode("t", converter.encode("t", Schema.struct({name: INT32}), {name: 1}))[1] == {name: 1}


def test_nulls_may_stay_null():
    exact = plugin("JsonConverter", {"replace.null.with.default": False})
    data = exact.encode("t", ROW, {"id": 1})
    as_java = plugin("JsonConverter", {"replace.null.with.default": True})
    assert [each.decode("t", data)[1]["state"] for each in (exact, JSON, as_java)] == [None, None, "new"]
    with pytest.raises(DataError, match="required"):
        exact.encode("t", Schema("int8", default=1), None)


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ({"tiny": 128}, r"\$.tiny"),
        ({"number": True}, r"\$.number"),
        ({"name": None}, r"\$.name"),
        ({"name": "\ud800"}, "surrogate"),
        ({"raw": "AP8="}, r"\$.raw"),
        ({"home": {"city": 1}}, r"\$.home.city"),
        ({"price": Decimal("0.001")}, "scale of 2"),
        ({"price": Decimal("1e999999999")}, "digits at most"),
        ({"price": Decimal("NaN")}, "finite"),
        ({"day": datetime(2026, 1, 1)}, "date"),
        ({"extra": 1}, "'extra', which its schema lacks"),
    ],
)
def test_a_value_that_does_not_fit_its_schema_is_refused(change, said):
    with pytest.raises(DataError, match=said):
        JSON.encode("t", EVERY_TYPE, ORDER | change)


def envelope(schema, payload):
    return f'{{"schema":{schema},"payload":{payload}}}'.encode()


INT = '{"type":"int32"}'
DECIMAL = '{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}}'


@pytest.mark.parametrize(
    ("data", "said"),
    [
        (b'{"id":1}', "set schemas.enable=false"),
        (envelope(INT, '1,"more":2'), "additional fields"),
        (b"", "not JSON"),
        (envelope(INT, "1")[:-1], "not JSON"),
        (envelope("null", "[" * 100_000), "not JSON"),
        (b'{"schema":null,"payload":"\xff"}', "not JSON"),
        (envelope(INT, '"many"'), "does not fit"),
        (envelope(INT, "null"), "does not fit"),
        (envelope('{"type":"int"}', "1"), "not a type"),
        (envelope('{"type":"array"}', "[]"), "not a valid schema"),
        (envelope('{"type":"struct","fields":[{"type":"int8"}]}', "{}"), "not a valid schema"),
        (envelope(DECIMAL.replace("scale", "size"), "1"), "scale"),
        (envelope(DECIMAL, '"*"'), "base64"),
        (envelope(DECIMAL, "null"), "base64"),
        (envelope('{"type":"int64","name":"org.apache.kafka.connect.data.Timestamp"}', 2**62), "years"),
    ],
    ids=lambda each: str(each)[-40:],
)
def test_bad_bytes_are_refused_also_after_good_ones(data, said):
    assert JSON.decode("t", envelope(INT, 1)) == (INT32, 1)
    with pytest.raises(DataError, match=said):
        JSON.decode("t", data)


def test_a_schema_may_be_a_hundred_deep():
    def nested(depth):
        return envelope(
            '{"type":"struct","fields":[' * depth + '{"type":"int8"' + ',"field":"a"}]' * depth + "}",
            '{"a":' * depth + "1" + "}" * depth,
        )

    assert JSON.decode("t", JSON.encode("t", *JSON.decode("t", nested(99)))) == JSON.decode("t", nested(99))
    with pytest.raises(DataError, match="100 deep"):
        JSON.decode("t", nested(100))


def test_an_envelope_may_have_any_order_and_spacing():
    assert JSON.decode("t", b' { "payload": 1.0, "schema": {"type": "int32"} }\n') == (INT32, 1)


def test_a_schema_in_the_settings_reads_plain_json():
    assert plugin("JsonConverter", {"schema.content": INT}).decode("t", b"5") == (INT32, 5)
    with pytest.raises(SettingError, match=r"schema\.content"):
        plugin("JsonConverter", {"schema.content": "{}"})
