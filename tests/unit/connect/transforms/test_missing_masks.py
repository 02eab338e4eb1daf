"""MaskField lets no record pass in which it may have missed its field."""

import pytest

from barnabas.connect.connectors.capture.schemas import HEARTBEAT
from barnabas.connect.data import DataError, Schema, SourceRecord
from barnabas.connect.transforms.fields import MaskField, MaskFieldSettings

ROW = {"after": {"email": "ada@example.org"}}


def masked(value, schema=None, **more):
    transform = MaskField(MaskFieldSettings.parse({"fields": "email", **more}))
    return transform.apply(SourceRecord("t", value, None, schema)).value


@pytest.mark.parametrize("schema", [None, Schema.struct({"after": Schema.struct({"email": Schema("string")})})])
def test_a_field_that_lies_deeper_makes_the_record_bad(schema):
    with pytest.raises(DataError, match="no field email"):
        masked(ROW, schema)
    assert masked(ROW, schema, **{"missing.fields": "ignore"})["after"] == ROW["after"]


def test_records_that_cannot_have_the_field_pass():
    assert masked({"ts_ms": 1}, HEARTBEAT) == {"ts_ms": 1}
    assert masked({"id": 1})["id"] == 1
