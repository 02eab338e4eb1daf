"""The compiled reader and writer, beside fastavro."""

import json
from contextlib import suppress
from io import BytesIO
from random import Random

import fastavro
import pytest

from barnabas.schemas.avro.bounds import is_unbounded
from barnabas.schemas.avro.parser import parse_avro
from barnabas.schemas.avro.reading import reader
from barnabas.schemas.avro.resolving import logical_of
from barnabas.schemas.avro.writing import writer
from tests.unit.schemas.test_agreement import CASES, nested
from tests.unit.sql.formats.topics import record


def parsed(schema):
    return parse_avro(json.dumps(schema), []).type


def by_fastavro(schema, value):
    fastavro.schemaless_writer(data := BytesIO(), schema, value)
    return data.getvalue()


@pytest.mark.parametrize("seed", range(5))
def test_whole_data_is_written_back_and_damaged_data_raises_only_value_errors(seed):
    random = Random(seed)
    for case in (nested("AVRO", each, random) for each in CASES["AVRO"]):
        data, read = by_fastavro(case.type, case.python), reader(parsed(case.type))
        assert writer(parsed(case.type), is_strict=True)(read(data)) == data
        for end in range(len(data)):
            with pytest.raises(ValueError, match=r"does not fit|decode"):
                read(data[:end])
            with suppress(ValueError):
                read(data[:end] + random.randbytes(4) + data[end:])


@pytest.mark.parametrize("width", [200, 400])
def test_wide_records_and_unions(width):
    union = [{"type": "fixed", "name": f"F{size}", "size": size} for size in range(1, 71)]
    schema = record("R", **{f"f{at}": ["null", "string"] for at in range(width)}, last=union)
    value = {f"f{at}": "x" * at or None for at in range(width)}
    data, value["last"] = by_fastavro(schema, value | {"last": bytes(70)}), {"F70": bytes(70)}
    assert (reader(parsed(schema))(data), writer(parsed(schema))(value)) == (value, data)


def test_blocks_with_their_sizes():
    assert reader(parsed({"type": "array", "items": "int"}))(b"\3\4\2\4" + b"\2\6\0") == [1, 2, 3]


def test_records_that_multiply_without_taking_bytes_are_counted():
    type = {"type": "record", "name": "R0", "fields": []}
    for depth in range(40):
        fields = [{"name": "a", "type": type}, {"name": "b", "type": f"R{depth}"}]
        type = {"type": "record", "name": f"R{depth + 1}", "fields": fields}
    assert is_unbounded(parse_avro(json.dumps(type), []).type)


def test_only_twelve_fixed_bytes_are_a_duration():
    types = ({"type": "fixed", "name": "D", "size": size, "logicalType": "duration"} for size in (12, 8))
    assert [bool(logical_of(parse_avro(json.dumps(each), []).type)) for each in types] == [True, False]
