"""Protobuf's defaults, and the records of coordinators."""

from __future__ import annotations

import base64
import json

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from barnabas.client.schemas.schema import Schema, WithReferences
from barnabas.operations.records.contents import Decoder
from barnabas.operations.records.limits import Limits
from barnabas.operations.records.slices import Batch, Entry
from barnabas.operations.records.writer_schemas import WriterSchemas, prepared

COMMIT = b"\0\1\0\7billing\0\6orders\0\0\0\2"
AT_42 = b"\0\3" + (42).to_bytes(8) + b"\xff" * 4 + b"\0\0" + (1000).to_bytes(8)


def protobuf(*fields):
    numbered = [{"number": number, **each} for number, each in enumerate(fields, 1)]
    message = {"name": "M", "field": numbered, "oneof_decl": [{"name": "one"}]}
    message["field"].append({"name": "chosen", "number": 999, "type": "TYPE_INT32", "oneof_index": 0})
    file = FileDescriptorProto(syntax="proto3", message_type=[message])
    return prepared(WithReferences(Schema(base64.b64encode(file.SerializeToString()).decode(), "PROTOBUF"))).decode


def test_protobufs_defaults_are_values_unless_the_field_has_presence():
    scalars = [{"name": name, "type": f"TYPE_{name.upper()}"} for name in ("bool", "int32", "string")]
    decode = protobuf(*scalars, {"name": "inner", "type": "TYPE_MESSAGE", "type_name": ".M"})
    assert decode(b"\0") == {"bool": False, "int32": 0, "string": ""}
    assert list(decode(b"\0\x1a\1x")) == ["bool", "int32", "string"]


def test_defaults_cannot_fill_the_memory():
    many = {"name": "many", "type": "TYPE_MESSAGE", "type_name": ".M", "label": "LABEL_REPEATED"}
    decode = protobuf(many, *({"name": f"f{number}", "type": "TYPE_BOOL"} for number in range(500)))
    with pytest.raises(ValueError, match="too many values"):
        decode(b"\0" + b"\x0a\0" * 3000)


async def offsets(key, value):
    decoder = Decoder("__consumer_offsets", WriterSchemas(None), Limits())
    entry = Entry(0, 0, 1, 0, key, value, [], Batch(False, False, -1, 0))
    return (await decoder.each([entry], lambda each: (decoder.key(each), decoder.value(each))))[0]


async def test_a_commit_and_a_group_are_decoded():
    key, value = await offsets(COMMIT, AT_42)
    assert json.loads(key.text) == {"type": "OffsetCommit", "group": "billing", "topic": "orders", "partition": 2}
    assert json.loads(value.text)["offset"] == 42
    key, value = await offsets(b"\0\2\0\1g", b"\0\0\0\x08consumer\0\0\0\5\xff\xff\xff\xff\0\0\0\0")
    assert (json.loads(key.text)["type"], json.loads(value.text)["generation"]) == ("GroupMetadata", 5)


@pytest.mark.parametrize(
    ("key", "value", "kinds"),
    [
        (COMMIT, None, ["json", "null"]),
        (COMMIT, AT_42[:5], ["json", "hex"]),
        (b"\0\x63", AT_42, ["hex", "hex"]),
        (b"\0\2\0\1\xff", AT_42, ["hex", "hex"]),
        (None, AT_42, ["null", "hex"]),
    ],
)
async def test_other_records_of_the_offsets_topic_stay_readable(key, value, kinds):
    contents = await offsets(key, value)
    assert [each.kind for each in contents] == kinds
    assert all(each.note for each in contents if each.kind == "hex")
