"""What backups and restores tell the doctor. It is in a topic, so the doctor needs no key of the bucket."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

import msgspec
import trio

from barnabas.client.admin import Admin, NewTopic
from barnabas.client.consumer import Consumer
from barnabas.client.errors import BrokerError, TimedOut
from barnabas.client.producer import Producer
from barnabas.protocol.errors import ErrorCode

LINK_PREFIX: Final = "restore-"
"""Of the mirror link through which a restore copies."""
TOPIC: Final = "_barnabas-backup"
"""An ACL that lets somebody write to it tells the doctor that the cluster should have a backup."""
_CONFIGS: Final = {"cleanup.policy": "compact", "segment.ms": "86400000"}
_RETENTION_KEY: Final = b"retention/"
_ORIGIN_KEY: Final = b"origin"


class Outcome(msgspec.Struct, frozen=True):
    """How a run ended. `interval_ms` is how often the timer starts one."""

    time_ms: int
    host: str
    interval_ms: int
    error: str | None = None
    inexact_points: int = 0
    """So many of the newest points are inexact."""


class RaisedRetention(msgspec.Struct, frozen=True):
    """The limits that a restore has raised in a topic, each with its original value and its new one."""

    time_ms: int
    topic: str
    topic_id: str
    limits: dict[str, tuple[int, int]]


class Origin(msgspec.Struct, frozen=True):
    """The cluster whose whole backup was restored into this one, and that backup's newest point at the time."""

    cluster_id: str
    newest_point: int


class BackupStatus(msgspec.Struct):
    """The last run that succeeded, and the last that has failed since. `is_expected`: a run should have ended."""

    success: Outcome | None = None
    failure: Outcome | None = None
    raised: dict[str, RaisedRetention] = {}
    is_expected: bool = False
    origin: Origin | None = None


async def write_outcome(admin: Admin, outcome: Outcome) -> None:
    """Raises ClientError."""
    await _write(admin, {b"success" if outcome.error is None else b"failure": outcome})


async def write_raised(admin: Admin, raised: Iterable[RaisedRetention]) -> None:
    """Raises ClientError."""
    await _write(admin, {_RETENTION_KEY + each.topic.encode(): each for each in raised})


async def write_origin(admin: Admin, origin: Origin) -> None:
    """Raises ClientError."""
    await _write(admin, {_ORIGIN_KEY: origin})


async def _write(admin: Admin, records: Mapping[bytes, msgspec.Struct]) -> None:
    if isinstance((await admin.describe_topics([TOPIC]))[TOPIC], BrokerError):
        created = (await admin.create_topics([NewTopic(TOPIC, partitions=1, configs=_CONFIGS)]))[TOPIC]
        if isinstance(created, BrokerError) and created.code != ErrorCode.TOPIC_ALREADY_EXISTS:
            raise created
    async with Producer(admin.cluster) as producer:
        for key, value in records.items():
            await producer.send(TOPIC, msgspec.json.encode(value), key=key, partition=0)


async def read_status(admin: Admin) -> BackupStatus:
    """Raises ClientError."""
    status, found = BackupStatus(), (await admin.describe_topics([TOPIC]))[TOPIC]
    if isinstance(found, BrokerError):
        if found.code != ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            raise found
        return status
    with trio.move_on_after(admin.cluster.request_timeout):
        async with Consumer(admin.cluster) as consumer:
            await consumer.assign({(TOPIC, 0): "earliest"}, stop_at_end=True)
            async for record in consumer:
                with suppress(msgspec.DecodeError):  # another program's record says nothing about backups
                    if (record.key or b"").startswith(_RETENTION_KEY):
                        raised = msgspec.json.decode(record.value or b"", type=RaisedRetention)
                        status.raised[raised.topic] = raised
                    elif record.key == _ORIGIN_KEY:
                        status.origin = msgspec.json.decode(record.value or b"", type=Origin)
                    else:
                        last = msgspec.json.decode(record.value or b"", type=Outcome)
                        status.success, status.failure = (last, None) if last.error is None else (status.success, last)
                        status.is_expected = True
        return status
    raise TimedOut(f"topic {TOPIC}: no records came for {admin.cluster.request_timeout:g} s")
