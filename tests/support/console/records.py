"""Topics and schemas for the tests of the console's records."""

from __future__ import annotations

import json
from uuid import uuid4

import pytest

from barnabas.client import NewTopic
from barnabas.client.blocking import Admin, Producer
from barnabas.client.schemas import Schema, SchemaRegistry
from barnabas.console.records import browse, dead_letters, firsts, produce
from barnabas.operations.records import reader, writer_schemas

ORDER = {
    "type": "record",
    "name": "Order",
    "fields": [{"name": "id", "type": "long"}, {"name": "note", "type": "string"}],
}
BIG = 2**63 - 1
"""JavaScript and floats would round it."""


@pytest.fixture
def patient(monkeypatch):
    """On a slow machine a page would rightly end early, and show less than a test expects."""
    for module, name in (
        (browse, "STEP_SECONDS"),
        (browse, "_PAGE_SECONDS"),
        (dead_letters, "PAGE_SECONDS"),
        (firsts, "_SECONDS"),
        (produce, "REGISTRY_SECONDS"),
        (reader, "_TIMEOUT"),
        (writer_schemas, "_TIMEOUT"),
    ):
        monkeypatch.setattr(module, name, 120)


def new_topic(bootstrap, partitions=1, name="records", **settings):
    topic = f"{name}-{uuid4().hex[:6]}"
    with Admin(bootstrap) as admin:
        configs = {"retention.ms": "-1", **{key.replace("_", "."): str(value) for key, value in settings.items()}}
        assert not isinstance(admin.create_topics([NewTopic(topic, partitions, configs=configs)])[topic], Exception)
    return topic


def write(bootstrap, topic, records, **settings):
    """A record is a value, or the arguments of `send`."""
    with Producer(bootstrap, key_serializer=_bytes, value_serializer=_bytes, **settings) as producer:
        arguments = [each if isinstance(each, dict) else {"value": each} for each in records]
        receipts = [producer.send_soon(topic, **each) for each in arguments]
        return [receipt.wait().offset for receipt in receipts]


def _bytes(data):
    return data.encode() if isinstance(data, str) else data


def register(registry, subject, schema, type="AVRO", references=()):
    """Returns the bytes that go in front of data with this schema."""
    text = schema if isinstance(schema, str) else json.dumps(schema)
    return b"\0" + SchemaRegistry(registry).blocking.register(subject, Schema(text, type, references)).to_bytes(
        4, "big"
    )


def avro_order(note):
    """An ORDER with the id BIG, and a note of under 8 kB."""
    size = 2 * len(note.encode())
    return (
        b"\xfe" + b"\xff" * 8 + b"\1" + bytes([size] if size < 128 else [size & 127 | 128, size >> 7]) + note.encode()
    )


def dead_letter(source, cause, value, message="it failed"):
    facts = {
        "topic": source,
        "partition": "0",
        "offset": "0",
        "connector.name": "billing",
        "exception.class.name": cause,
        "exception.message": message,
        "exception.stacktrace": f"Traceback (most recent call last):\n{cause}: {message}",
    }
    return {"value": value, "headers": [(f"__connect.errors.{name}", text.encode()) for name, text in facts.items()]}
