"""The tagged fields that Barnabas adds to Kafka's messages."""

import json
from importlib.resources import files
from pathlib import Path

import msgspec
import pytest

from barnabas.protocol import codec
from barnabas.protocol.messages import message_class
from barnabas.protocol.schema import load_own_tags

RELEASED = json.loads(Path(__file__).with_name("released_tags.json").read_text())
"""Messages with a value in every tag, and the bytes that a release wrote for them. Never change one."""
RETIRED = {"FetchResponse.PartitionData": [10_000], "DescribeLogDirsResponse": [10_007]}
"""Released tags that no field has any more. Their numbers are never used again."""


def kafkas_fields(of):
    for field in of["fields"] + of.get("commonStructs", []):
        yield field
        if "fields" in field:
            yield from kafkas_fields(field)


def built(root, cls, values):
    def value(kind, given):
        if kind.startswith("[]"):
            return [value(kind[2:], each) for each in given]
        if isinstance(given, dict):
            return built(root, getattr(root, kind), given)
        return msgspec.convert(given, bytes) if kind == "uuid" else given

    kinds = {name: kind for name, kind, *_ in cls.FIELDS}
    return cls(**{name: value(kinds[name], given) for name, given in values.items()})


@pytest.mark.parametrize(("name", "version", "values", "written"), RELEASED, ids=[each[0] for each in RELEASED])
def test_released_tags_keep_their_bytes(name, version, values, written):
    cls, data = message_class(name), bytes.fromhex(written)
    message = built(cls, cls, values)
    assert codec.encode(message, version) == data
    assert codec.decode(cls, version, data) == (message, len(data))


def test_they_stay_apart_from_kafkas_fields():
    kafkas = json.loads((files("barnabas.protocol") / "schema" / "messages.json").read_text())
    assert max(field.get("tag", 0) for message in kafkas for field in kafkas_fields(message)) < 10_000
    in_responses = {field["name"] for each in kafkas if each["type"] == "response" for field in kafkas_fields(each)}
    for place, tags in load_own_tags().items():
        numbers = sorted([*(tag["tag"] for tag in tags), *RETIRED.get(place, ())])
        assert numbers == list(range(10_000, 10_000 + len(numbers))), place
        if "Response" in place:
            assert not in_responses & {tag["name"] for tag in tags}, "the comparison with Kafka skips ours by name"
