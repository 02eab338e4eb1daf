"""A broker that asks the schema registry, with librdkafka and Confluent's serializer."""

from __future__ import annotations

from typing import Any

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from barnabas.testing import embedded, schema_registry
from barnabas.testing.ports import claimed

ORDER = """{"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]}"""


def test_a_broker_refuses_records_without_a_schema_of_their_topic() -> None:
    with claimed(1, 0) as port:
        settings = {"confluent.schema.registry.url": f"http://127.0.0.1:{port}"}
        with embedded(settings=settings) as bootstrap, schema_registry(bootstrap, port=port) as url:
            admin = AdminClient({"bootstrap.servers": bootstrap})
            topic = NewTopic("orders", 1, 1, config={"confluent.value.schema.validation": "true"})
            admin.create_topics([topic])["orders"].result()
            with SchemaRegistryClient({"url": url}) as client:
                serialize = AvroSerializer(client, ORDER)
                data = serialize({"item": "a book"}, SerializationContext("orders", MessageField.VALUE))
            producer, errors = Producer({"bootstrap.servers": bootstrap}), list[Any]()
            for value in (data, b"a book", data):
                producer.produce("orders", value, on_delivery=lambda error, _: errors.append(error))
                producer.flush()
            assert [error and error.name() for error in errors] == [None, "INVALID_RECORD", None]
