"""Clients of schema registries in Java and Go against ours: Confluent's, franz-go's and Apicurio's."""

from __future__ import annotations

import base64
import json
import random
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.api.quota_pb2 import MetricRule

from barnabas.registry import records
from barnabas.registry.formats import avro
from barnabas.testing import embedded, schema_registry
from tests.interop.clients import builds
from tests.interop.clients.kinds import JAVA
from tests.support.registry import avro_schemas


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with embedded() as bootstrap, schema_registry(bootstrap) as found:
        yield found


def answers(language: str, *command: str) -> dict[str, Any]:
    """What the program says."""
    if (missing := builds.missing(language)) is not None:
        pytest.skip(f"{language}: {missing}")
    directory = str(builds.build(language))
    done = subprocess.run([word.replace("{}", directory) for word in command], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    found: dict[str, Any] = json.loads(done.stdout)
    return found


def valid_avro(text: str) -> avro.AvroSchema | None:
    try:
        found = avro.parse(records.Schema(text), {}, False)
    except ValueError:
        return None
    return None if found.traits.flaw or found.traits.strict_flaw else found


@pytest.mark.costly
def test_avro_is_judged_as_java_judges_it(tmp_path: Path) -> None:
    """What is valid, which text is stored, and what is compatible."""
    rng, pairs = random.Random(1), []
    for _ in range(4000):
        first = avro_schemas.schema(rng)
        one, other = (avro_schemas.text(rng, each) for each in (first, avro_schemas.changed(rng, first)))
        pairs += [(one, other), (other, one)]
    (tmp_path / "pairs").write_text(json.dumps(pairs))
    verdicts = answers("java", *JAVA[:-1], "AvroJudge", str(tmp_path / "pairs"))["verdicts"]
    wrong = []
    for pair, java in zip(pairs, verdicts, strict=True):
        if "fields not set yet" in java.get("error", ""):
            continue  # Java crashes on a valid default that contains a record of an enclosing type
        reader, writer = map(valid_avro, pair)
        ours: dict[str, Any] = {} if reader is None else {"text": reader.schema.text.replace('".A"', '"A"')}
        if "text" in java:  # Java's text loses the dot of an alias without a namespace
            java["text"] = java["text"].replace('".A"', '"A"')
        if reader is not None and writer is not None and "reads" in java:
            ours["reads"] = not reader.cannot_read(writer, ("new", "old"))
        if ours != {name: each for name, each in java.items() if name != "error"}:
            wrong.append((pair, ours, java))
    assert sorted(wrong, key=lambda each: len(each[0][0]))[:5] == []
    for outcome in (None, True, False):
        assert sum(each.get("reads") is outcome for each in verdicts) > 200


def test_confluents_client_for_java(url: str) -> None:
    assert answers("java", *JAVA[:-1], "Registry", url) == {
        "ids differ": True,
        "id": True,
        "same": True,
        "references": 1,
        "latest": [True, 1, "AVRO"],
        "version": 1,
        "compatible": False,
        "reasons": True,
        "refused": 40901,
        "used": 42206,
        "level": "FULL",
        "level now": "FULL",
        "mode": "READWRITE",
        "versions": [1],
        "subjects": ["java-item"],
        "deleted": [1],
        "gone": [1],
        "missing": 40403,
    }


def test_franz_go_writes_what_confluents_deserializer_reads(url: str) -> None:
    found = answers("go", "{}/registry", url)
    data = base64.b64decode(found.pop("data"))
    assert found == {
        "back": {"item": "a book"},
        "types": 3,
        "versions": [1, 2],
        "text": '{"type":"object","properties":{"item":{"type":"string"}},"additionalProperties":false}',
        "found": 1,
        "latest": True,
        "subjects": ["franz-value"],
        "compatible": False,
        "reasons": True,
        "refused": 40901,
        "level": "NONE",
        "mode": "READWRITE",
        "deleted": [1, 2],
    }
    with SchemaRegistryClient({"url": url}) as client:
        value = SerializationContext("franz", MessageField.VALUE)
        assert JSONDeserializer(None, schema_registry_client=client)(data, value) == {"item": "a book"}


def test_apicurios_serializers(url: str) -> None:
    with SchemaRegistryClient({"url": url}) as client:
        value = SerializationContext("foreign", MessageField.VALUE)
        text = '{"type":"record","name":"Note","fields":[{"name":"text","type":"string"}]}'
        foreign = AvroSerializer(client, text)({"text": "hello"}, value)
        schema = '{"type":"object","properties":{"item":{"type":"string"}}}'
        client.register_schema("json-value", Schema(schema, "JSON"))
        found = answers("java", *JAVA[:-1], "Apicurio", f"{url}/apis/registry/v3", base64.b64encode(foreign).decode())
        names = ("avro", "found", "group", "older", "json", "protobuf")
        data = {name: base64.b64decode(found.pop(name)) for name in names}
        assert "is incompatible" in found.pop("refused")
        assert found == {
            "avro back": True,
            "foreign": '{"text": "hello"}',
            "found back": True,
            "group back": True,
            "older back": True,
            "json back": True,
            "protobuf back": True,
        }
        read = AvroDeserializer(client)
        assert read(data["avro"], value) == {"item": {"name": "tea"}, "count": 2}
        assert read(data["found"], value) == {"item": {"name": "tea"}, "count": 3}
        assert read(data["group"], value) == {"item": {"name": "tea"}, "count": 4}
        assert read(data["older"], value) == {"item": {"name": "tea"}, "count": 5}
        assert JSONDeserializer(None, schema_registry_client=client)(data["json"], value) == {"item": "tea"}
        protobuf = ProtobufDeserializer(MetricRule, {"use.deprecated.format": False}, client)
        assert protobuf(data["protobuf"], value) == MetricRule(selector="tea", metric_costs={"price": 3})
        assert {"avro-value", "shop.Item", "shop:group-value", "shop:shop.Item"} < set(client.get_subjects())
