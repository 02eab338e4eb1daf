"""The topic in which each host reports, after each round that went well, what it has posted."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import msgspec

from barnabas.client.admin import Admin, NewTopic
from barnabas.client.consumer import Consumer
from barnabas.client.errors import BrokerError, ClientError
from barnabas.client.producer import Producer
from barnabas.operations.notify.rules import Report
from barnabas.operations.notify.settings import TOPIC
from barnabas.protocol.errors import ErrorCode

_CONFIGS: Final = {"cleanup.policy": "delete", "retention.ms": "3600000", "segment.ms": "3600000"}
"""Only the reports of the last few minutes count."""


async def read_reports(admin: Admin, count: int) -> list[Report]:
    """The reports among the last `count` records, the oldest first. Creates the topic. Raises ClientError."""
    tp = (TOPIC, 0)
    if (await admin.cluster.refresh([TOPIC])).topics[TOPIC].error == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
        created = (await admin.create_topics([NewTopic(TOPIC, 1, configs=_CONFIGS)]))[TOPIC]
        if isinstance(created, BrokerError) and created.code != ErrorCode.TOPIC_ALREADY_EXISTS:
            raise created
    if isinstance(end := (await admin.list_offsets({tp: "latest"}))[tp], ClientError):
        raise end
    reports: list[Report] = []
    # The start comes from the high watermark, and a foreign open transaction must not hide the reports.
    async with Consumer(admin.cluster, isolation_level="read_uncommitted", tracing=False) as consumer:
        await consumer.assign({tp: max(end.offset - count, 0)}, stop_at_end=True)
        async for columns in consumer.columns():
            for value in columns.values:
                with suppress(msgspec.DecodeError):  # a foreign record must not stop notifications
                    reports.append(msgspec.json.decode(value or b"", type=Report))
    return reports


async def write_report(admin: Admin, report: Report) -> None:
    """Raises ClientError. A duplicate is harmless, and a producer id for each round would pile up in the brokers."""
    producer: Producer[bytes, bytes] = Producer(admin.cluster, enable_idempotence=False, tracing=False)
    async with producer:
        await producer.send(TOPIC, msgspec.json.encode(report), partition=0)
