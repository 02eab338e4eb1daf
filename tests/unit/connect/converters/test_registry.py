"""Avro, Protobuf and JSON Schema, with a registry in this process."""

import io
import itertools
import json
from datetime import UTC, datetime
from decimal import Decimal

import fastavro
import pytest

from barnabas.client import schemas
from barnabas.client.schemas.framing import prefix
from barnabas.connect import ConnectError, DataError, RetriableError, Schema, SettingError
from barnabas.connect.converters.registry import converter as registry_converter
from barnabas.testing.ports import claimed
from tests.support.connect.http_server import http_server
from tests.support.connect.samples import ADDRESS, ENVELOPE, EVERY_TYPE, INT32, ORDER, ROW, STRING, event, plugin
from tests.support.registry.registry_server import registry_in_thread

NAMES = ("AvroConverter", "JsonSchemaConverter", "ProtobufConverter")
_topics = (f"topic{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def url():
    with registry_in_thread() as address:
        yield address


@pytest.fixture
def registry(url):
    return schemas.SchemaRegistry(url).blocking


@pytest.fixture
def topic():
    return next(_topics)


@pytest.fixture
def make(url):
    return lambda name, config=None, **options: plugin(name, {"schema.registry.url": url, **(config or {})}, **options)


@pytest.mark.parametrize("name", NAMES)
def test_every_type_comes_back(make, topic, name):
    schema, value = make(name).decode(topic, make(name).encode(topic, EVERY_TYPE, ORDER))
    assert value == ORDER
    if name == "ProtobufConverter":  # there, any field is optional, and a nested type is named after the outer one
        assert [(field.type, field.logical) for field in schema.fields.values()] == [
            (field.type, field.logical) for field in EVERY_TYPE.fields.values()
        ]
    else:
        assert schema == EVERY_TYPE


@pytest.mark.parametrize("name", NAMES)
def test_a_change_event_and_its_tombstone_come_back(make, topic, name):
    converter, row = make(name), {"id": 1, "name": None, "state": "old"}
    assert converter.decode(topic, converter.encode(topic, ENVELOPE, event("c", after=row)))[1] == event("c", after=row)
    assert (converter.encode(topic, ROW, None), converter.decode(topic, None)) == (None, (None, None))


@pytest.mark.parametrize("name", NAMES)
def test_bad_values_and_bytes_are_faults_of_the_record(make, topic, name):
    converter = make(name)
    data = converter.encode(topic, ADDRESS, {"city": "Oslo"})
    for value in ({"city": 1}, {"city": "Oslo", "street": "x"}, {"city": "\ud800"}):
        with pytest.raises(DataError):
            converter.encode(topic, ADDRESS, value)
    with pytest.raises(DataError, match="no schema"):
        converter.encode(topic, None, {"city": "Oslo"})
    with pytest.raises(DataError, match="incompatible"):
        converter.encode(topic, ADDRESS.replace(fields={"city": INT32}), {"city": 1})
    for bad in (b"", b"{}", prefix(99_999) + b"x", data[:-2]):
        with pytest.raises(DataError):
            converter.decode(topic, bad)
    with pytest.raises(DataError, match="this converter is for"):
        make(NAMES[NAMES.index(name) - 1]).decode(topic, data)


def test_the_avro_schema_has_the_form_of_confluent(make, registry, topic):
    fields = {"state": ROW.fields["state"], "n": Schema("int8", optional=True), "price": Schema.decimal(2)}
    data = make("AvroConverter", is_key=True).encode(
        topic, Schema.struct(fields, name="a-b.Key"), {"price": Decimal(1)}
    )
    described = json.loads(registry.version(f"{topic}-key").schema.text)
    assert described == {
        "type": "record",
        "name": "Key",
        "namespace": "a_b",
        "fields": [
            {"name": "state", "type": [{"type": "string", "connect.default": "new"}, "null"], "default": "new"},
            {"name": "n", "type": ["null", {"type": "int", "connect.type": "int8"}], "default": None},
            {
                "name": "price",
                "type": {
                    "type": "bytes",
                    "scale": 2,
                    "precision": 64,
                    "logicalType": "decimal",
                    "connect.version": 1,
                    "connect.parameters": {"scale": "2"},
                    "connect.name": "org.apache.kafka.connect.data.Decimal",
                },
            },
        ],
        "connect.name": "a-b.Key",
    }
    assert fastavro.schemaless_reader(io.BytesIO(data[5:]), described) == {"state": "new", "n": None, "price": 1}


@pytest.mark.parametrize(
    ("schema", "value"),
    [
        (Schema("bytes"), b"raw"),
        (Schema.map(INT32, Schema.map(Schema.date(), STRING)), {1: {ORDER["day"]: "a"}}),
        (Schema.struct({"a": Schema.struct({"b": INT32}), "c": Schema.struct({})}), {"a": {"b": 1}, "c": {}}),
        (Schema.struct({"price": Schema.decimal(1, default=Decimal("-0.1"))}), {"price": Decimal("2.0")}),
        (ROW, {"id": 1, "name": None, "state": None}),
    ],
)
def test_avro_keeps_unusual_schemas(make, topic, schema, value):
    converter = make("AvroConverter", {"ignore.default.for.nullables": True})
    assert converter.decode(topic, converter.encode(topic, schema, value)) == (schema, value)


LATEST = {"use.latest.version": True, "auto.register.schemas": False}


def test_avro_of_other_writers_is_read_and_can_be_written(make, registry, topic):
    types = {
        "color": ["null", {"type": "enum", "name": "Color", "symbols": ["RED"]}],
        "either": ["null", "long", "string", "Color"],
        "money": {"type": "fixed", "name": "Money", "size": 4, "logicalType": "decimal", "precision": 6, "scale": 1},
        "micros": {"type": "long", "logicalType": "timestamp-micros"},
        "at": {"type": "long", "logicalType": "timestamp-millis"},
    }
    described = {"type": "record", "name": "R", "fields": [{"name": name, "type": of} for name, of in types.items()]}
    data = io.BytesIO()
    fastavro.schemaless_writer(
        data, described, {"color": "RED", "either": 5, "money": Decimal("-1.5"), "micros": 7, "at": 0}
    )
    data = prefix(registry.register(f"{topic}-value", schemas.Schema(json.dumps(described)))) + data.getvalue()
    schema, value = make("AvroConverter").decode(topic, data)
    assert value == {
        "color": "RED",
        "either": {"long": 5, "string": None, "Color": None},
        "money": Decimal("-1.5"),
        "micros": 7,
        "at": datetime(1970, 1, 1, tzinfo=UTC),
    }
    assert make("AvroConverter", LATEST).encode(topic, schema, value) == data


def test_a_recursive_avro_schema_is_refused(make, registry, topic):
    described = '{"type":"record","name":"Node","fields":[{"name":"next","type":["null","Node"]}]}'
    with pytest.raises(DataError, match="contains itself"):
        make("AvroConverter").decode(topic, prefix(registry.register(topic, schemas.Schema(described))) + b"\0")


def test_a_short_schema_that_stands_for_a_huge_one_is_refused(make, registry, topic):
    described = "int"
    for level in range(20):
        again = f"Level{level - 1}" if level else "int"
        fields = [{"name": "a", "type": described}, {"name": "b", "type": again}]
        described = {"type": "record", "name": f"Level{level}", "fields": fields}
    with pytest.raises(DataError, match="100,000 parts"):
        make("AvroConverter").decode(topic, prefix(registry.register(topic, schemas.Schema(json.dumps(described)))))


def test_protobuf_of_other_writers_is_read_and_can_be_written(make, registry, topic):
    text = """syntax = "proto3"; package shop;
        message Pay { enum Kind { CASH = 0; CARD = 1; } Kind kind = 1; uint64 n = 2;
            oneof by { string iban = 3; int32 card = 4; } }
        message Refund { repeated Pay of = 1; }"""
    head = prefix(registry.register(f"{topic}-value", schemas.Schema(text, "PROTOBUF")))
    pay = b"\x08\x01" + b"\x10\x07" + b"\x20\x00"
    expected = {"kind": "CARD", "n": 7, "by_0": {"iban": None, "card": 0}}
    schema, value = make("ProtobufConverter").decode(topic, head + b"\0" + pay)
    assert (schema.name, value) == ("shop.Pay", expected)
    assert make("ProtobufConverter", LATEST).encode(topic, None, value) == head + b"\0" + pay
    refund = head + b"\x02\x02" + b"\x0a" + bytes([len(pay)]) + pay
    assert make("ProtobufConverter").decode(topic, refund)[1] == {"of": [expected]}


@pytest.mark.parametrize(
    ("config", "back"), [({"optional.for.nullables": False}, 0), ({"wrapper.for.nullables": True}, None)]
)
def test_protobuf_has_other_ways_for_nulls(make, topic, config, back):
    converter = make("ProtobufConverter", config)
    zips = [
        converter.decode(topic, converter.encode(topic, ADDRESS, {"city": "", "zip": zip}))[1]["zip"]
        for zip in (None, 5)
    ]
    assert zips == [back, 5]


def test_json_schemas_of_other_writers_are_read(make, registry, topic):
    def read(described, value):
        id = registry.register(next(_topics), schemas.Schema(json.dumps(described), "JSON"))
        return make("JsonSchemaConverter").decode(topic, prefix(id) + json.dumps(value).encode())

    properties = {"id": {"$ref": "#/$defs/id"}, "tag": {"enum": ["a"]}, "n": {"type": ["number", "null"]}}
    described = {
        "type": "object",
        "properties": properties,
        "required": ["id", "n"],
        "$defs": {"id": {"type": "integer"}},
    }
    fields = {"id": Schema("int64"), "tag": STRING.replace(optional=True), "n": Schema("float64", optional=True)}
    assert read(described, {"id": 1}) == (Schema.struct(fields), {"id": 1, "tag": None, "n": None})
    for untyped in ({"type": ["string", "object"]}, {"type": "object", "properties": {"next": {"$ref": "#"}}}):
        assert read(untyped, {"next": {}}) == (None, {"next": {}})


def test_subjects_follow_the_strategy_and_registering_can_be_off(make, registry, topic):
    config = {"value.subject.name.strategy": "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy"}
    careful = make("AvroConverter", config | {"auto.register.schemas": False})
    with pytest.raises(DataError, match="not found"):
        careful.encode(topic, ADDRESS, ORDER["home"])
    assert make("AvroConverter", config).encode(topic, ADDRESS, ORDER["home"]) == careful.encode(
        topic, ADDRESS, ORDER["home"]
    )
    assert registry.subjects(f"{topic}-") == [f"{topic}-shop.Address"]


def test_a_registry_that_is_down_is_no_fault_of_the_record(monkeypatch):
    monkeypatch.setattr(registry_converter, "_REQUEST_SECONDS", 0.01)
    with claimed(1, 0) as port:
        converter = plugin("AvroConverter", {"schema.registry.url": f"http://127.0.0.1:{port}"})
        with pytest.raises(RetriableError):
            converter.decode("t", prefix(1))


def test_a_schema_with_rules_is_not_written_without_them(make, registry, topic):
    rule = {"name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT"}
    registry.register(f"{topic}-value", schemas.Schema('"string"', rule_set={"domainRules": [rule]}))
    with pytest.raises(ConnectError, match="rule"):
        make("AvroConverter", LATEST).encode(topic, STRING, "secret")


@pytest.mark.parametrize("config", [{"schema.registry.url": "ftp://x"}, {"use.latest.version": True}])
def test_a_wrong_setting_is_refused_by_name(make, config):
    with pytest.raises(SettingError) as caught:
        make("AvroConverter", config)
    assert [caught.value.name] == list(config)


@pytest.mark.parametrize(("is_enhanced", "branch"), [(False, "Card"), (True, "shop.Card")])
def test_an_avro_union_stays_one_and_an_enum_on_request(make, registry, topic, is_enhanced, branch):
    card = {"type": "record", "name": "Card", "fields": [{"name": "n", "type": "int"}]}
    color = {"type": "enum", "name": "Color", "symbols": ["RED", "BLUE"]}
    types = {"pay": ["null", "long", card], "color": color, "again": ["null", "Color"]}
    fields = [{"name": name, "type": of} for name, of in types.items()]
    described, data = {"type": "record", "name": "shop.R", "fields": fields}, io.BytesIO()
    fastavro.schemaless_writer(data, described, {"pay": {"n": 1}, "color": "BLUE", "again": "RED"})
    head = prefix(registry.register(f"{topic}-in", schemas.Schema(json.dumps(described))))
    converter = make("AvroConverter", {"enhanced.avro.schema.support": is_enhanced, "connect.meta.data": False})
    schema, value = converter.decode(topic, head + data.getvalue())
    assert value == {"pay": {"long": None, branch: {"n": 1}}, "color": "BLUE", "again": "RED"}
    assert converter.decode(topic, converter.encode(topic, schema, value))[1] == value
    pay, first, again = (field["type"] for field in json.loads(converter.describe(schema))["fields"])
    assert pay == ["null", "long", card | {"namespace": "shop"}]
    assert (first, again[1]) == ((color | {"namespace": "shop"}, "shop.Color") if is_enhanced else ("string", "string"))


@pytest.mark.parametrize(("type", "value"), [("string", "k"), ("int64", -7), ("boolean", False), ("bytes", b"\0")])
def test_a_single_value_is_one_of_protobufs_wrappers(make, registry, topic, type, value):
    converter = make("ProtobufConverter")
    assert converter.decode(topic, converter.encode(topic, Schema(type), value)) == (Schema(type), value)
    assert "package google.protobuf;" in registry.version(f"{topic}-value").schema.text


def test_repeated_entries_in_protobuf_are_a_map(make, registry, topic):
    text = """syntax = "proto3";
        message Row { repeated TagsEntry tags = 1; message TagsEntry { string key = 1; int32 value = 2; } }"""
    data = prefix(registry.register(f"{topic}-value", schemas.Schema(text, "PROTOBUF"))) + b"\0\n\x05\n\x01a\x10\x02"
    assert make("ProtobufConverter").decode(topic, data)[1] == {"tags": {"a": 2}}
    assert make("ProtobufConverter", LATEST).encode(topic, None, {"tags": {"a": 2}}) == data


@pytest.mark.parametrize(
    "more",
    [
        {"allOf": [{"properties": {"b": {"type": "integer"}}}]},
        {"patternProperties": {"^b": {"type": "integer"}}},
        {"properties": {"a": {"type": "integer", "default": ""}, "b": {"type": "integer"}}},
    ],
)
def test_no_declared_property_of_a_json_schema_is_lost(make, registry, topic, more):
    described = {"type": "object", "properties": {"a": {"type": "integer"}}} | more
    id = registry.register(topic, schemas.Schema(json.dumps(described), "JSON"))
    assert make("JsonSchemaConverter").decode(topic, prefix(id) + b'{"a":1,"b":2}')[1] == {"a": 1, "b": 2}


@pytest.mark.parametrize("data", [b"\0\xff\xff\xff\xff\1", bytes(8)])
def test_an_impossible_id_is_a_fault_of_the_record(make, topic, data):
    with pytest.raises(DataError, match="not written with a registry"):
        make("AvroConverter").decode(topic, data)


def test_a_single_decimal_goes_without_its_length_like_all_bytes(make, topic):
    data = make("AvroConverter").encode(topic, Schema.decimal(2), Decimal("5.50"))
    assert data[5:] == b"\x02\x26"
    assert make("AvroConverter").decode(topic, data)[1] == Decimal("5.50")


@pytest.mark.parametrize(
    ("status", "body"),
    [
        (404, "<html>no route</html>"),
        (404, '{"error_code": 404, "message": "HTTP 404 Not Found"}'),
        (401, '{"error_code": 401, "message": "Unauthorized"}'),
        (500, '{"error_code": 50001, "message": "Error in the backend data store"}'),
        (200, "<html>Log in</html>"),
        (200, "{}"),
    ],
)
def test_a_response_that_would_meet_any_record_is_no_fault_of_one(monkeypatch, status, body):
    monkeypatch.setattr(registry_converter, "_REQUEST_SECONDS", 0.2)
    with http_server() as server:
        server.answer = lambda request: (status, {}, body)
        converter = plugin("AvroConverter", {"schema.registry.url": server.url})
        with pytest.raises(ConnectError):
            converter.decode("t", prefix(1))
        with pytest.raises(ConnectError):
            converter.encode("t", ADDRESS, ORDER["home"])


@pytest.mark.parametrize("config", [{"auto.register.schemas": False}, LATEST])
def test_a_topics_missing_subject_is_no_fault_of_a_record_but_an_unknown_id_is(make, topic, config):
    with pytest.raises(ConnectError, match="not found"):
        make("AvroConverter", config).encode(topic, ADDRESS, ORDER["home"])
    with pytest.raises(DataError, match="not found"):
        make("AvroConverter", config).decode(topic, prefix(999_999))
