"""Avro, Protobuf and JSON Schema through the registry."""

import io
import json
import socket

import fastavro
import pytest

from barnabas.bridge.clients import patterns
from tests.cluster.bridge.test_producing import v3_path
from tests.support.bridge import Http, b64, new_name, running_bridge, values

AVRO = {
    "type": "record",
    "name": "Order",
    "fields": [
        {"name": "note", "type": ["null", "string"]},
        {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
        {"name": "ratio", "type": "double"},
    ],
}
ORDER = {"note": {"string": "tea"}, "at": 1000, "price": "12", "ratio": "NaN"}
CASES = {
    "avro": (json.dumps(AVRO), ORDER, {"note": 1}),
    "protobuf": ('syntax = "proto3"; message M { string a = 1; int32 b = 2; }', {"a": "x", "b": 0}, {"c": 1}),
    "jsonschema": ('{"type": "object", "properties": {"a": {"pattern": "^x"}}}', {"a": "x"}, {"a": "y"}),
}


@pytest.mark.parametrize("format", CASES)
def test_records_go_through_their_schema(cluster, bridge, topic, format):
    schema, good, bad = CASES[format]
    id = bridge.produce(topic, [{"value": good}], format, value_schema=schema).json["value_schema_id"]
    assert bridge.produce(topic, [{"value": good}], format, value_schema_id=id).status == 200
    assert bridge.ok("POST", v3_path(bridge, topic), {"value": {"data": good}})["value"]["schema_id"] == id
    assert bridge.produce(topic, [{"value": good}, {"value": bad}], format, value_schema_id=id).status == 422
    assert bridge.produce(topic, [{"key": good}], format, value_schema_id=id).json["error_code"] == 42201
    assert bridge.produce(topic, [{"key": good}], format, key_schema_id=id).json["error_code"] == 42205
    assert values(bridge.get(f"/topics/{topic}/records?format={format}")["records"]) == [good] * 3
    assert values(bridge.get(f"{bridge.consumer(new_name(), [topic], format=format)}/records"))[0] == good
    assert Http(cluster.schema_registry).get(f"/schemas/ids/{id}?includeSubjects=True")["subjects"] == [
        f"{topic}-value"
    ]


def test_avro_has_the_json_encoding_of_its_specification(cluster, bridge):
    cluster.create_topic(topic := new_name())
    bridge.produce(topic, [{"value": ORDER}], "avro", value_schema=json.dumps({**AVRO, "name": "Other"}))
    read = fastavro.schemaless_reader(io.BytesIO(cluster.values(topic)[0][5:]), AVRO)
    assert (read["note"], read["at"].timestamp(), str(read["price"])) == ("tea", 1, "125.94")


def test_v3_names_the_subject_after_the_record(bridge, topic):
    value = {"type": "AVRO", "schema": json.dumps({**AVRO, "name": "Third"}), "data": ORDER}
    body = {"value": {**value, "subject_name_strategy": "TOPIC_RECORD_NAME"}}
    assert bridge.ok("POST", v3_path(bridge, topic), body)["value"]["subject"] == f"{topic}-Third"


def test_an_unknown_schema_is_the_records_fault_and_an_outage_is_not(cluster, bridge, topic):
    bridge.produce(topic, [{"value": b64(b"\0\0\1\0\0a")}], "binary")
    [record] = bridge.get(f"/topics/{topic}/records?format=avro")["records"]
    assert ("value" in record, "schema 65536" in record["error"]) == (False, True)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}"
        with running_bridge(
            cluster.bootstrap, {"schema.registry.url": url, "kafka.request.timeout.ms": "1000"}
        ) as alone:
            assert alone.ask("GET", f"/topics/{topic}/records?format=avro").status == 503


def test_a_pattern_that_never_ends_is_refused(bridge, topic, monkeypatch):
    monkeypatch.setattr(patterns, "_SECONDS", 0.05)
    schema = json.dumps({"type": "string", "pattern": "^(a|a)*$"})
    reply = bridge.produce(topic, [{"value": "a" * 100 + "b"}], "jsonschema", value_schema=schema)
    assert "takes too long" in reply.json["message"]


def test_a_decimal_is_a_number_and_no_string_that_looks_like_one(cluster, bridge, topic):
    price = AVRO["fields"][2]["type"]
    schema = {
        "type": "record",
        "name": "Prices",
        "fields": [{"name": "all", "type": {"type": "array", "items": ["null", price]}}],
    }

    def produce(*prices):
        return bridge.produce(topic, [{"value": {"all": prices}}], "avro", value_schema=json.dumps(schema))

    for wrong, words in (
        ("123.45", "without quotes"),
        ({"bytes": "100"}, "without quotes"),
        (0.001, "scale"),
        (10**7, "9 digits"),
    ):
        assert words in produce(wrong).json["message"]
    assert produce(123.45, {"bytes": -1.28}, 1.28, 0, None, {"bytes": "\x01"}).status == 200
    (data,) = cluster.values(topic)
    found = fastavro.schemaless_reader(io.BytesIO(data[5:]), schema)["all"]
    assert list(map(str, found)) == ["123.45", "-1.28", "1.28", "0.00", "None", "0.01"]
