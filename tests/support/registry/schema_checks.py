"""What a broker says to a record whose schema does not exist, on a topic that wants one."""

from __future__ import annotations

from typing import Any

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.workloads.producer import SETTLE_SECONDS

_UNKNOWN_SCHEMA = b"\0\0\0\0\7data"


def produced_without_schema(client: dict[str, str]) -> str | None:
    """The error's name. The broker must ask its registry for this one. Makes the topic `checked`."""
    topic = NewTopic("checked", 1, 1, config={"confluent.value.schema.validation": "true"})
    admin = AdminClient(client)
    admin.create_topics([topic])["checked"].result()
    errors: list[Any] = []
    producer = Producer({**client, "retries": 0})
    producer.produce("checked", _UNKNOWN_SCHEMA, on_delivery=lambda error, _: errors.append(error and error.name()))
    assert producer.flush(SETTLE_SECONDS) == 0
    return errors[0]
