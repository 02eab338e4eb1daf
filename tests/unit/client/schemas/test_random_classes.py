"""A value of a random class arrives equal, or is refused when it is sent. EXAMPLES=5000 searches for longer."""

import json
from dataclasses import field, make_dataclass
from random import Random

import pytest
from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass
from hypothesis import Phase, example, given, note, settings
from hypothesis import strategies as st

from barnabas.client.errors import ConfigurationError
from barnabas.client.schemas.formats import format_of, schema_of
from barnabas.client.schemas.schema import Schema, WithReferences
from tests.support.client.random_classes import FAMILIES, Classes

FORMATS = pytest.mark.parametrize("format", ["AVRO", "JSON"])
CLASSES = pytest.mark.parametrize("family", FAMILIES)
OTHER_TYPES = [
    ('"long"}', '"double"}'),
    ('"long"}', '{"type": "long", "logicalType": "timestamp-millis"}}'),
    ('"string"}', '{"type": "string", "logicalType": "uuid"}}'),
    ('"timestamp', '"local-timestamp'),
]


def seeded(test):
    few = settings(max_examples=max(1, settings().max_examples // 4), phases=[Phase.reuse, Phase.generate])
    return few(given(seed=st.integers(0, 2**64))(test))


def with_keys_of(arrived, sent):
    """What Avro may do to a TypedDict: drop undeclared keys, and fill in None."""
    if type(sent) is type(arrived) is list:
        return [with_keys_of(*pair) for pair in zip(arrived, sent, strict=True)]
    if not type(sent) is type(arrived) is dict:
        return sent
    kept = [name for name in sent if name in arrived or name in ("f0", "f1", "f2", "note")]
    return dict.fromkeys(arrived) | {name: with_keys_of(arrived.get(name), sent[name]) for name in kept}


def arrives_or_is_refused(schema, drawn):
    try:
        written = WithReferences(schema())
        writer, reader = format_of(written, drawn.hint), format_of(written, drawn.hint)
    except (ConfigurationError, ValueError):
        return
    note(written.schema.text)
    for _ in range(8):
        value = drawn.value()
        before = repr(value)
        try:
            data = writer.encode(value)
        except ValueError:
            pass
        else:
            arrived, is_open = reader.decode(data), written.schema.type == "AVRO" and issubclass(drawn.hint, dict)
            assert arrived == (with_keys_of(arrived, value) if is_open else value)
        assert repr(value) == before


@FORMATS
@CLASSES
@seeded
def test_a_value_that_fits_arrives_equal(format, family, seed):
    hint, draw = Classes(Random(seed), format, family, 0).record(2)
    codec = format_of(WithReferences(schema_of(format, hint)), hint)
    for value in (draw() for _ in range(3)):
        assert codec.decode(codec.encode(value)) == value


@FORMATS
@CLASSES
@seeded
@example(seed=1365)
@example(seed=17565)
@example(seed=12400597509652522999)
def test_any_value_arrives_equal_or_is_refused(format, family, seed):
    drawn = Classes(Random(seed), format, family, 0.1).record(2)
    arrives_or_is_refused(lambda: schema_of(format, drawn.hint), drawn)


@CLASSES
@seeded
def test_a_schema_of_the_users_changes_no_value(family, seed):
    random = Random(seed)
    drawn = Classes(random, "AVRO", family, 0).record(1)
    schema = json.loads(schema_of("AVRO", drawn.hint).text)
    if random.random() < 0.2:
        schema["fields"].pop()
    text = json.dumps(schema)
    for old, new in random.sample(OTHER_TYPES, 2):
        text = text.replace(old, new)
    arrives_or_is_refused(lambda: Schema(text), drawn)


@seeded
def test_a_reader_without_the_class_gets_a_new_fields_default(seed):
    classes = Classes(Random(seed), "AVRO", "dataclass", 0)
    hint, draw = classes.either(classes.scalar(0), classes.record(0))
    default = draw()
    if type(default).__hash__ is None:
        type(default).__hash__ = object.__hash__
    old, new = make_dataclass("Order", []), make_dataclass("Order", [("added", hint, field(default=default))])
    older, newer = (WithReferences(schema_of("AVRO", each)) for each in (old, new))
    assert format_of(older, None, newer).decode(b"") == format_of(newer).decode(format_of(newer, new).encode(new()))


PROTOBUF = {
    FieldDescriptorProto.TYPE_STRING: ["", "é\0"],
    FieldDescriptorProto.TYPE_BYTES: [b"\xff"],
    FieldDescriptorProto.TYPE_SINT64: [0, -(2**63)],
    FieldDescriptorProto.TYPE_UINT64: [2**64 - 1],
    FieldDescriptorProto.TYPE_FLOAT: [0.1, float("inf")],
    FieldDescriptorProto.TYPE_BOOL: [True],
}


def random_messages(random, prefix):
    """A value of each message of a random file."""
    file = FileDescriptorProto(name="a.proto", package="shop", syntax=random.choice(["proto2", "proto3"]))
    places, values = [("shop", file.message_type)], {}
    for index in range(random.randint(1, 5)):
        outer, siblings = random.choice(places)
        message, fields = siblings.add(name=f"{prefix}{index}"), {}
        for number in range(1, random.randint(2, 5)):
            kind, is_repeated = random.choice([*PROTOBUF]), random.random() < 0.3
            added = message.field.add(name=f"f{number}", number=number, type=kind, label=3 if is_repeated else 1)
            value = random.choice(PROTOBUF[kind])
            if values and random.random() < 0.3:
                added.type, (added.type_name, value) = added.TYPE_MESSAGE, random.choice([*values.items()])
            fields[added.name] = [value] * 2 if is_repeated else value
        places.append((f"{outer}.{message.name}", message.nested_type))
        values[f".{outer}.{message.name}"] = fields
    pool = DescriptorPool()
    pool.Add(file)
    return [GetMessageClass(pool.FindMessageTypeByName(name[1:]))(**fields) for name, fields in values.items()]


@seeded
def test_a_message_arrives_as_itself_or_is_refused(seed):
    random = Random(seed)
    own, foreign = random_messages(random, "M"), random_messages(random, "Other")
    kind = type(random.choice(own))
    written = WithReferences(schema_of("PROTOBUF", kind))
    for hint in (kind, None):
        writer = format_of(written, hint)
        for value in own + foreign:
            if type(value) is kind or (hint is None and value in own):
                assert format_of(written, type(value)).decode(writer.encode(value)) == value
                assert str(format_of(written).decode(writer.encode(value))) == str(value)
            else:
                with pytest.raises(ValueError, match="it is a "):
                    writer.encode(value)
