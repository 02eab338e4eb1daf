"""confluent-kafka's registry client and its serializers against our registry."""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import trio
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from opentelemetry.proto.common.v1.common_pb2 import KeyValue

from barnabas.client import Cluster, ConfigurationError, UndecodableRecord
from barnabas.client.admin import TOPIC
from barnabas.client.blocking import Admin, Consumer, Producer
from barnabas.client.schemas import JsonSerializer, SchemaDeserializer, SchemaRegistry
from barnabas.registry.process import ensure_topic
from barnabas.registry.settings import RegistrySettings
from barnabas.testing import schema_registry
from barnabas.testing.running import Kafka
from tests.support.cli.command_harness import run_command
from tests.support.registry.foreign_schemas import CONFLUENT
from tests.support.waiting import eventually

ORDER = """{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]}"""
VALUE = SerializationContext("orders", MessageField.VALUE)


Connect = Callable[[str], SchemaRegistryClient]


@pytest.fixture
def connect() -> Iterator[Connect]:
    with ExitStack() as clients:
        yield lambda url: clients.enter_context(SchemaRegistryClient({"url": url}))


@pytest.fixture
def url(barnabas: Kafka) -> Iterator[str]:
    """A registry that stores its schemas in the cluster, unlike the fixture's own."""
    with schema_registry(barnabas.bootstrap) as found:
        yield found


@pytest.fixture
def client(url: str, connect: Connect) -> SchemaRegistryClient:
    return connect(url)


def test_avro_values_find_their_schema(client: SchemaRegistryClient) -> None:
    order = {"item": "a book"}
    data = AvroSerializer(client, ORDER)(order, VALUE)
    assert data is not None
    assert data[:5] == b"\0\0\0\0\1"
    assert AvroDeserializer(client)(data, VALUE) == order
    assert client.get_subjects() == ["orders-value"]


def test_json_values_find_their_schema(client: SchemaRegistryClient) -> None:
    schema = '{"title": "Order", "type": "object", "properties": {"item": {"type": "string"}}}'
    order = {"item": "a book"}
    data = JSONSerializer(schema, client)(order, VALUE)
    assert data is not None
    assert JSONDeserializer(None, schema_registry_client=client)(data, VALUE) == order


def test_protobuf_values_find_their_schema(client: SchemaRegistryClient, connect: Connect, url: str) -> None:
    pair = KeyValue(key="item")
    data = ProtobufSerializer(KeyValue, client, {"use.deprecated.format": False})(pair, VALUE)
    assert data is not None
    reader = connect(url)
    assert ProtobufDeserializer(KeyValue, {"use.deprecated.format": False}, reader)(data, VALUE) == pair
    assert "message KeyValue {" in reader.get_latest_version("orders-value").schema.schema_str


@dataclass
class Sale:
    item: str
    price: float | None = None


def test_our_blocking_clients_write_and_read_dataclasses(barnabas: Kafka) -> None:
    sales = [Sale("a book"), Sale("tea", 3.5)]
    registry = SchemaRegistry(barnabas.schema_registry)
    with Producer(barnabas.bootstrap, value_serializer=JsonSerializer(registry, Sale)) as producer:
        for sale in sales:
            producer.send_soon("sales", sale)
    with Consumer(barnabas.bootstrap, value_deserializer=SchemaDeserializer(registry, Sale)) as consumer:
        consumer.assign({("sales", 0): "earliest"}, stop_at_end=True)
        assert [record.value for record in consumer] == sales
    assert registry.blocking.version("sales-value").schema.type == "JSON"


def test_the_pages_examples_work(barnabas: Kafka, capsys: pytest.CaptureFixture[str]) -> None:
    page = (Path(__file__).parents[3] / "docs" / "applications" / "schema-registry.md").read_text()
    program, dead_letters, _ = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    for name, address in {"BOOTSTRAP": barnabas.bootstrap, "REGISTRY": barnabas.schema_registry}.items():
        program = re.sub(f'^{name} = ".*"', f'{name} = "{address}"', program, flags=re.MULTILINE)
    names: dict[str, Any] = {"__name__": __name__}
    exec(compile(program, "schema-registry.md", "exec"), names)
    assert capsys.readouterr().out == "tea 3.5\n"
    with Producer(barnabas.bootstrap) as producer:
        producer.send("typed-orders", b"plain", key=b"k")
    names |= {"UndecodableRecord": UndecodableRecord, "deserializer": SchemaDeserializer(barnabas.schema_registry)}
    code = compile(dead_letters, "schema-registry.md", "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)

    async def run() -> None:
        await eval(code, names)

    trio.run(run)
    assert capsys.readouterr().out == "{'item': 'tea', 'price': 3.5, 'note': None}\n"
    with Consumer(barnabas.bootstrap) as consumer:
        consumer.assign({("dead-letters", 0): "earliest"}, stop_at_end=True)
        [dead] = consumer
    assert (dead.key, dead.value) == (b"k", b"plain")


def test_commands_write_and_read_json_with_schemas(
    barnabas: Kafka, capfdbinary: pytest.CaptureFixture[bytes], tmp_path: Path
) -> None:
    run = partial(run_command, capfdbinary, tmp_path / "stdin")
    at = ("--bootstrap", barnabas.bootstrap, "--registry", barnabas.schema_registry)
    file = tmp_path / "order.avsc"
    file.write_text(
        """{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"},
        {"name": "day", "type": ["null", {"type": "int", "logicalType": "date"}], "default": null}]}"""
    )
    first, second = b'{"item": "tea", "day": "2026-12-24"}\n', b'{"item": "t\xc3\xa9", "day": null}\n'
    assert run("produce", "lines", "--schema", str(file), *at, stdin=first + b" \r\n\n").err == ""
    assert run("produce", "lines", "--schema", "latest", *at, stdin=b'{"item": "t\xc3\xa9"}\n').err == ""
    assert run("consume", "lines", "--schema", *at).output == first + second
    lines = run("consume", "lines", "--schema", "--json", *at).output
    assert [json.loads(line)["value"]["item"] for line in lines.splitlines()] == ["tea", "té"]
    assert run("produce", "lines", "--schema", "latest", "--json", *at, stdin=lines).err == ""
    assert run("consume", "lines", "--schema", *at).output == (first + second) * 2
    where = ("consume", "lines", "--where", "day IS NULL", "--max-records", "1")
    assert run(*where, "--schema", *at).output == second
    assert "Try --schema" in run(*where, *at[:2]).err
    for line, reason in ((b"tea", "the value is not JSON"), (b'{"itm": "tea"}', "Order, which has no field 'itm'")):
        result = run("produce", "lines", "--schema", "latest", *at, stdin=first + line)
        assert result.code == 1
        assert result.err.startswith("barnabas: line 2: ")
        assert reason in result.err
    run("produce", "lines", "--bootstrap", barnabas.bootstrap, stdin=b"plain")
    result = run("consume", "lines", "--schema", *at)
    assert (result.code, result.output) == (1, (first + second) * 2 + first * 2)
    assert "lines-0, offset 6: " in result.err
    run("produce", "lines", "--json", *at[:2], stdin=b'{"value": null}')
    assert run("consume", "lines", "--where", "ROWVALUE IS NULL", *at[:2]).output == b"null\n"


def test_the_client_manages_subjects(client: SchemaRegistryClient) -> None:
    item = Schema('{"type": "record", "name": "Item", "fields": []}', "AVRO")
    assert client.register_schema("item", item) == 1
    order = '{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "Item"}]}'
    referring = Schema(order, "AVRO", [SchemaReference("Item", "item", 1)])
    assert client.register_schema("order", referring) == 2
    assert client.get_schema(2).references == [SchemaReference("Item", "item", 1)]
    assert client.lookup_schema("order", referring).version == 1
    assert client.get_latest_version("order").schema_id == 2
    assert client.get_version("item", 1).schema.schema_type == "AVRO"
    assert client.get_referenced_by("item", 1) == [2]
    assert client.set_compatibility("item", "FULL")["compatibility"] == "FULL"
    assert client.get_compatibility("item") == "FULL"
    assert not client.test_compatibility("item", Schema('"int"', "AVRO"))
    with pytest.raises(SchemaRegistryError) as refused:
        client.register_schema("item", Schema('"int"', "AVRO"))
    assert (refused.value.http_status_code, refused.value.error_code) == (409, 40901)
    assert client.delete_subject("order") == [1]
    assert client.delete_subject("order", permanent=True) == [1]
    assert client.get_contexts() == ["."]


def test_nodes_of_one_registry_never_give_out_an_id_twice(barnabas: Kafka, url: str, connect: Connect) -> None:
    with schema_registry(barnabas.bootstrap) as second, schema_registry(barnabas.bootstrap) as third:
        urls = [url, second, third]
        clients = [connect(url) for url in urls]

        def register(number: int) -> tuple[int, str]:
            text = f'{{"type":"enum","name":"E{number}","symbols":["A"]}}'
            return clients[number % 3].register_schema(f"s{number}", Schema(text, "AVRO")), text

        with ThreadPoolExecutor(6) as threads:
            found: dict[int, Any] = dict(threads.map(register, range(18)))
        assert sorted(found) == list(range(1, 19))
        for other in map(connect, urls):  # the first clients have the schemas in memory
            assert {id: other.get_schema(id).schema_str for id in found} == found


def test_a_registry_that_starts_again_goes_on(barnabas: Kafka, connect: Connect) -> None:
    with schema_registry(barnabas.bootstrap) as url:
        connect(url).register_schema("a", Schema('"int"', "AVRO"))
    with schema_registry(barnabas.bootstrap) as url:
        again = connect(url)
        assert again.get_latest_version("a").schema_id == 1
        assert again.register_schema("a", Schema('"long"', "AVRO")) == 2


async def test_schemas_are_never_kept_in_a_topic_that_forgets(barnabas: Kafka) -> None:
    async with Cluster(barnabas.bootstrap) as cluster:
        for name in ("_schemas", "orders"):
            barnabas.create_topic(name)
        with pytest.raises(ConfigurationError, match=r"orders must have cleanup\.policy=compact"):
            await ensure_topic(cluster, RegistrySettings(barnabas.bootstrap, topic="orders"))
        await ensure_topic(cluster, RegistrySettings(barnabas.bootstrap))
    with Admin(barnabas.bootstrap) as admin:
        eventually(lambda: "compact" in [it.value for it in admin.describe_configs(TOPIC, ["_schemas"])["_schemas"]])


def test_the_topic_of_another_registry_is_read(barnabas: Kafka, connect: Connect) -> None:
    with Producer(barnabas.bootstrap) as producer:
        for key, value in CONFLUENT:
            producer.send("_schemas", None if value is None else value.encode(), key=key.encode())
    with schema_registry(barnabas.bootstrap) as url:
        client = connect(url)
        assert client.get_subjects() == [":.eu:orders-value", "box", "item", "orders-value"]
        assert client.get_schema(4).references == [SchemaReference("item.proto", "item", 1)]
        assert client.register_schema("new", Schema('"double"', "AVRO")) == 11
