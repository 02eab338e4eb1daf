"""The bytes of the formats that need no registry, and the options and columns that each format takes."""

import json
import math
from decimal import Decimal

import pytest
import trio
from hypothesis import given, settings
from hypothesis import strategies as st

from barnabas.sql.dialect import KSQLDB
from barnabas.sql.errors import SqlError
from barnabas.sql.formats import Format, check_columns, formats_of, store_codec
from barnabas.sql.types.inexact import inexact_results
from tests.unit.sql.formats.columns import EVERY_ROW, EVERY_TYPE, SCALAR_ROW, SCALARS, columns
from tests.unit.sql.formats.topics import codec, infer

JSON, DELIMITED, KAFKA = Format("JSON"), Format("DELIMITED"), Format("KAFKA")


def values(format, text, **options):
    return codec(format, columns(text), is_key=False, **options)


def test_only_the_dialect_of_ksqldb_cuts_a_fraction_off_and_loses_empty_text():
    assert values(JSON, "x INT", dialect=KSQLDB).decode(b'{"x": -1.9}') == (-1,)
    old, new = values(DELIMITED, "n INT, t STRING", dialect=KSQLDB), values(DELIMITED, "n INT, t STRING")
    assert old.decode(b'1,""') == old.decode(old.encode((1, ""))) == (1, None)
    assert [new.decode(new.encode(row)) for row in [(1, ""), (None, None)]] == [(1, ""), (None, None)]
    assert new.decode(b"10.0,") == (10, None)
    with pytest.raises(ValueError, match=r"N: 19\.99 has a fraction"):
        new.decode(b"19.99,")


def test_json_of_every_type():
    serde = codec(JSON, EVERY_TYPE, is_key=False)
    data = serde.encode(EVERY_ROW)
    assert data.decode() == (
        '{"B":true,"I":-7,"L":4611686018427387904,"D":0.25,"S":"blå","Y":"AP8=","N":-12345678901234567890.0123456780,'
        '"DAY":-3,"T":61001,"AT":-1,"A":[12.8,-12.8],"M":{"k":1},"R":{"X":1.5,"Q":{"Z":"eg=="}}}'
    )
    assert [repr(serde.decode(data)) for _ in range(2)] == [repr(EVERY_ROW)] * 2


@pytest.mark.parametrize(
    ("type", "text", "value"),
    [
        ("INT", '"49"', 49),
        ("INT", "10.0", 10),
        ("INT", '"1e1"', 10),
        ("INT", '""', None),
        ("DOUBLE", '""', None),
        ("DECIMAL(4, 2)", '""', None),
        ("DOUBLE", "3", 3.0),
        ("DOUBLE", '"-Infinity"', -math.inf),
        ("DECIMAL(4, 2)", '"1.5"', Decimal("1.50")),
        ("STRING", "1.10", "1.10"),
        ("STRING", '{"a": [true]}', '{"a":[true]}'),
        ("TIMESTAMP", '"1970-01-01T01:00:00.001+01:00"', 1),
        ("STRUCT<a INT, b INT>", '{"a": 1, "c": 2}', {"A": 1, "B": None}),
        ("MAP<STRING, STRING>", '{"a": 1, "A": null}', {"a": "1", "A": None}),
    ],
)
def test_json_is_converted_to_the_type_of_the_column(type, text, value):
    serde = values(JSON, f"x {type}")
    assert [repr(serde.decode(f'{{"x": {text}}}'.encode())) for _ in range(2)] == [repr((value,))] * 2


@pytest.mark.parametrize(
    ("type", "data", "why"),
    [
        ("INT", b'{"x": 2147483648}', "X: 2147483648 does not fit into INTEGER"),
        ("BIGINT", b'{"x": 1e999999}', "does not fit"),
        ("INT", b'{"x": 19.99}', "X: 19.99 has a fraction"),
        ("ARRAY<BIGINT>", b'{"x": ["-0.5"]}', "X: -0.5 has a fraction"),
        ("DATE", b'{"x": 1.5}', "X: 1.5 has a fraction"),
        ("DATE", b'{"x": "2026-25-12"}', "X: "),
        ("DOUBLE", b'{"x": 1e400}', "X: 1E.400 does not fit into DOUBLE"),
        ("BOOLEAN", b'{"x": "maybe"}', "X: a string cannot be read as BOOLEAN"),
        ("INT", b'{"x": true}', "a boolean cannot be read as INTEGER"),
        ("TIME", b'{"x": 86400000}', "does not fit into TIME"),
        ("DECIMAL(4, 2)", b'{"x": 1.005}', "more digits after the point"),
        ("BYTES", b'{"x": "*"}', "not Base64"),
        ("ARRAY<INT>", b'{"x": {}}', "an object cannot be read as ARRAY<INTEGER>"),
        ("INT", b"[1]", "an array cannot be read as an object"),
        ("INT", b"", "not JSON"),
        ("STRING", b'{"x": "\xff"}', "not JSON"),
        ("INT", b"\0\0\0\0\1{}", "starts like AVRO"),
        ("STRING", b'{"x": 1e9999999999999999999999}', "not JSON"),
    ],
)
def test_json_that_does_not_fit(type, data, why):
    serde = values(JSON, f"x {type}")
    serde.decode(b'{"x": null}')
    with pytest.raises(ValueError, match=why):
        serde.decode(data)


def test_a_name_matches_exactly_or_else_first_in_any_case():
    serde = values(JSON, 'id INT, `a"b` INT')
    assert serde.decode(b'{"id": 1, "Id": 2}') == (1, None)
    assert serde.decode(b'{"id": 1, "ID": 2, "a\\"b": 3}') == (2, 3)
    assert serde.encode((1, 2)) == b'{"ID":1,"a\\"b":2}'


def test_a_column_that_is_not_needed_is_not_converted():
    serde = values(JSON, "a INT, b INT, c INT", needed={"B"})
    assert [serde.decode(b'{"a": "\xff", "b": 2, "c": 3}') for _ in range(2)] == [(None, 2, None)] * 2


RECORDS = st.dictionaries(
    st.sampled_from(["a", "A", "b", "B", "c", "other"]),
    st.sampled_from([None, 1, 2**40, 1.5, "7", "x", True, [1], [None, "2"], {"k": 1}]),
)


@settings(max_examples=40, deadline=None, derandomize=True)
@given(st.lists(RECORDS, max_size=8))
def test_what_a_decoder_has_seen_before_changes_no_row(records):
    def outcome(serde, record):
        try:
            return repr(serde.decode(json.dumps(record).encode()))
        except ValueError as error:
            return str(error)

    text = "a INT, b ARRAY<DOUBLE>, c DECIMAL(3, 1)"
    used = values(JSON, text)
    for record in records * 2:
        assert outcome(used, record) == outcome(values(JSON, text), record)


def test_json_has_strings_for_numbers_that_are_not_finite_and_no_exponent_in_decimals():
    assert values(JSON, "a DOUBLE, b ARRAY<DOUBLE>").encode((math.nan, [math.inf])) == b'{"A":"NaN","B":["Infinity"]}'
    assert values(JSON, "a DECIMAL(9, 9)").encode((Decimal("0E-9"),)) == b'{"A":0.000000000}'


@inexact_results("ksqldb")
def test_json_writes_the_null_key_of_a_map_as_a_string():
    assert values(JSON, "m MAP<STRING, INT>").encode(({None: 1},)) == b'{"M":{"null":1}}'


def test_one_key_column_is_bare_and_one_value_column_is_wrapped():
    one, two = columns("a INT"), columns("a INT, b INT")
    assert codec(JSON, one, is_key=True).encode((1,)) == b"1"
    assert codec(JSON, two, is_key=True).encode((1, None)) == b'{"A":1,"B":null}'
    assert codec(JSON, one, is_key=False).encode((None,)) == b'{"A":null}'
    bare = codec(Format("JSON", wrap=False), one, is_key=False)
    assert (bare.encode((None,)), bare.decode(b"null"), bare.decode(b"5")) == (None, None, (5,))
    assert codec(Format("NONE"), (), is_key=True).decode(b"anything") is None


def test_delimited_of_every_type():
    serde = values(DELIMITED, SCALARS)
    data = "true,-7,4611686018427387904,0.25,blå,AP8=,-12345678901234567890.0123456780,-3,61001,-1".encode()
    assert (serde.encode(SCALAR_ROW), serde.decode(data)) == (data, SCALAR_ROW)


@pytest.mark.parametrize(
    ("row", "line"),
    [
        ((None, None), "|"),
        (("a|b", 'say "hi"'), '"a|b"|"say ""hi"""'),
        (("-1", "-1"), '"-1"|-1'),
        (("a,b", "two\nlines"), 'a,b|"two\nlines"'),
        (("a ", " b"), '"a "|" b"'),
    ],
)
def test_delimited_quotes(row, line):
    serde = values(Format("DELIMITED", delimiter="|"), "a STRING, b STRING")
    assert (serde.encode(row), serde.decode(f"{line}\r\n".encode())) == (line.encode(), row)


@pytest.mark.parametrize(
    ("data", "why"),
    [(b"1", "1 fields, but there are 2"), (b'1,"2', "not closed"), (b"1,2\n3,4", "neither"), (b"1,x", "B: 'x' is not")],
)
def test_delimited_that_does_not_fit(data, why):
    with pytest.raises(ValueError, match=why):
        values(DELIMITED, "a INT, b INT").decode(data)


@pytest.mark.parametrize(
    ("type", "value", "data"),
    [
        ("INT", -2, "fffffffe"),
        ("BIGINT", 1, "0000000000000001"),
        ("DOUBLE", 1.0, "3ff0000000000000"),
        ("STRING", "", ""),
    ],
)
def test_kafka(type, value, data):
    serde = values(KAFKA, f"a {type}")
    assert (serde.encode((value,)).hex(), serde.decode(bytes.fromhex(data)), serde.encode((None,))) == (
        data,
        (value,),
        None,
    )


def test_kafka_converts_nothing():
    with pytest.raises(ValueError, match="a KAFKA BIGINT has 8 bytes, but this has 4"):
        values(KAFKA, "a BIGINT").decode(bytes(4))


def test_protobuf_without_a_registry():
    assert values(Format("PROTOBUF_NOSR"), "a INT, b STRING").encode((150, "x")).hex() == "089601120178"
    serde = codec(Format("PROTOBUF_NOSR"), EVERY_TYPE, is_key=False)
    assert serde.decode(serde.encode(EVERY_ROW)) == EVERY_ROW


@pytest.mark.parametrize(("nullable", "row"), [(None, (0, 0)), ("OPTIONAL", (None, 0)), ("WRAPPER", (None, 0))])
def test_nulls_in_protobuf(nullable, row):
    serde = values(Format("PROTOBUF_NOSR", nullable=nullable), "a INT, b INT")
    assert serde.decode(serde.encode((None, 0))) == row


def test_stored_rows_come_back_exactly_also_after_a_column_was_added():
    data = store_codec(EVERY_TYPE).encode(EVERY_ROW)
    assert repr(store_codec(EVERY_TYPE).decode(data)) == repr(EVERY_ROW)
    assert store_codec(EVERY_TYPE + columns("more INT")).decode(data) == (*EVERY_ROW, None)


def test_a_result_inherits_formats_but_no_schema_and_no_wrapping():
    source = Format("DELIMITED", delimiter=";"), Format("AVRO", wrap=False, schema_id=3)
    assert formats_of({}, *source) == (source[0], Format("AVRO"))
    assert formats_of({"FORMAT": "json"}, *source) == (JSON, JSON)
    assert formats_of({"KEY_DELIMITER": "tab", "VALUE_SCHEMA_ID": "7"}, *source) == (
        Format("DELIMITED", delimiter="\t"),
        Format("AVRO", schema_id=7),
    )


@pytest.mark.parametrize(
    ("properties", "why"),
    [
        ({}, "needs VALUE_FORMAT or FORMAT"),
        ({"FORMAT": "JSON", "KEY_FORMAT": "JSON"}, "cannot stand beside KEY_FORMAT"),
        ({"VALUE_FORMAT": "JSNO"}, "Did you mean JSON"),
        ({"FORMAT": "NONE"}, "only for keys"),
        ({"FORMAT": "JSON", "VALUE_DELIMITER": ";"}, "only for DELIMITED"),
        ({"FORMAT": "JSON", "KEY_SCHEMA_ID": 1}, "the key format is JSON"),
        ({"FORMAT": "DELIMITED", "VALUE_DELIMITER": "::"}, "one character"),
        ({"FORMAT": "AVRO", "VALUE_SCHEMA_ID": -1}, "id of a schema"),
        ({"FORMAT": "AVRO", "VALUE_AVRO_SCHEMA_FULL_NAME": " "}, "a name such as"),
        ({"FORMAT": "PROTOBUF", "KEY_PROTOBUF_NULLABLE_REPRESENTATION": "x"}, "'OPTIONAL' or 'WRAPPER'"),
        ({"FORMAT": "JSON", "WRAP_SINGLE_VALUE": 1}, "true or false"),
    ],
)
def test_properties_that_are_refused(properties, why):
    with pytest.raises(SqlError, match=why):
        formats_of(properties, KAFKA)


@pytest.mark.parametrize(
    ("format", "text", "is_key", "why"),
    [
        (Format("NONE"), "a INT", True, "holds no columns"),
        (KAFKA, "a INT, b INT", True, "holds one column"),
        (KAFKA, "a BOOLEAN", False, "KAFKA holds only"),
        (DELIMITED, "a ARRAY<INT>", False, "no arrays"),
        (JSON, "a STRUCT<m MAP<STRING, INT>>", True, "a key cannot hold a map"),
        (JSON, "a ARRAY<MAP<INT, INT>>", False, "keys of a map are strings"),
        (Format("JSON", wrap=True), "a INT, b INT", False, "for one value column"),
        (Format("PROTOBUF", wrap=False), "a INT", False, "does not allow WRAP_SINGLE_VALUE=false"),
        (Format("PROTOBUF"), "a ARRAY<ARRAY<INT>>", False, "a struct between"),
        (Format("AVRO"), "a STRUCT<`x y` INT>", False, "a field named `x y`"),
        (Format("AVRO"), "`a.b` INT, `a-b` INT", False, "would be named a_b"),
    ],
)
def test_columns_that_are_refused(format, text, is_key, why):
    with pytest.raises(SqlError, match=why):
        check_columns(format, columns(text), is_key=is_key)


def test_columns_from_a_sample_of_json():
    sample = [
        b'{"id": 1, "fare": 2, "to": {"lat": 1.5}, "tags": [], "odd": 1, "rowtime": 4}',
        b'{"Id": 2, "fare": 2.5, "to": null, "tags": [true], "odd": "x", "extra": {}}',
        b"broken",
        None,
    ]
    key, found = trio.run(infer, None, "t", [b"a", None], sample, [(each, "here") for each in sample])
    assert (key.format, key.columns, found.format) == (KAFKA, columns("rowkey STRING"), JSON)
    assert [path for path, _ in found.doubts] == [("ID",), ("ODD",), ("EXTRA",), ("ROWTIME",)]
    assert found.columns == columns(
        "id BIGINT, fare DOUBLE, to STRUCT<lat DOUBLE>, tags ARRAY<BOOLEAN>, odd STRING, `rowtime` BIGINT, "
        "extra MAP<STRING, STRING>"
    )


@pytest.mark.parametrize(
    ("sample", "format", "type"),
    [
        ([], KAFKA, "STRING"),
        ([b"GET /", b"7"], KAFKA, "STRING"),
        ([b"7", b"8"], Format("JSON", wrap=False), "BIGINT"),
        ([bytes(4)], KAFKA, "INT"),
        ([bytes(8)], KAFKA, "BIGINT"),
        ([b"\xff"], KAFKA, "BYTES"),
    ],
)
def test_other_samples_give_one_column(sample, format, type):
    _, found = trio.run(infer, None, "t", [], sample, [(each, "here") for each in sample])
    assert (found.format, found.columns) == (format, columns(f"rowval {type}"))
