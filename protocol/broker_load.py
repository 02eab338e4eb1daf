"""Barnabas' additions to BrokerHeartbeat: a broker tells the controller how large and how busy its partitions are.

The controller's balancer needs this. It asks in the answer to a heartbeat, and the next heartbeat has the load. A
broker may lead 10,000 partitions, so it sends them in parts, one with each heartbeat:

    answer     load_from=0        load_from=1000       load_from=-1: no more for now
    heartbeat          partitions 0-999     partitions 1000-1420, complete

A heartbeat also names the blank partitions that have got their first record (`broker/partitions/first_records.py`), and
says how much room each log directory has for more replicas, and in which bucket a partition has its records. It
names the replication peers that the broker hears, and those that are silent (`broker/lifecycle/witness.py`).

These are tagged fields with numbers far above those that Apache Kafka gives out. A node that does not know them skips
them: an older broker sends no load, and an older controller never asks for it.
"""

from __future__ import annotations

from typing import ClassVar, Final

import msgspec

from barnabas.protocol.message import MAX_VERSION, FieldFacts, ResponseMessage, Struct
from barnabas.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse
from barnabas.protocol.types import ZERO_UUID

NOTHING_WANTED: Final = -1
_ALL: Final = (0, MAX_VERSION)
_FIRST_TAG: Final = 10_000


class HeartbeatAnswer(BrokerHeartbeatResponse, kw_only=True):
    """See the module. `load_from` is the index of the first partition that the next heartbeat should have."""

    load_from: int = NOTHING_WANTED

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        *BrokerHeartbeatResponse.FIELDS,
        ("load_from", "int32", _ALL, None, _ALL, _FIRST_TAG, NOTHING_WANTED, True, True),
    )


class Heartbeat(BrokerHeartbeatRequest, kw_only=True):
    """See the module. `load` is None if the controller did not ask for it. `written` is None from older brokers."""

    load: Heartbeat.LoadPart | None = None
    written: list[Heartbeat.Written] | None = None
    rooms: list[Heartbeat.Room] = msgspec.field(default_factory=list)
    buckets: list[Heartbeat.Bucket] = msgspec.field(default_factory=list)
    heard_peers: list[int] | None = None
    silent_peers: list[int] = msgspec.field(default_factory=list)

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        *BrokerHeartbeatRequest.FIELDS,
        ("load", "LoadPart", _ALL, _ALL, _ALL, _FIRST_TAG, None, True, True),
        ("written", "[]Written", _ALL, _ALL, _ALL, _FIRST_TAG + 1, None, True, True),
        ("rooms", "[]Room", _ALL, None, _ALL, _FIRST_TAG + 2, (), True, True),
        ("buckets", "[]Bucket", _ALL, None, _ALL, _FIRST_TAG + 3, (), True, True),
        ("heard_peers", "[]int32", _ALL, _ALL, _ALL, _FIRST_TAG + 4, None, True, True),
        ("silent_peers", "[]int32", _ALL, None, _ALL, _FIRST_TAG + 5, (), True, True),
    )
    ANSWER: ClassVar[type[ResponseMessage] | None] = HeartbeatAnswer

    class PartitionLoad(Struct, kw_only=True):
        """The size of a partition's log in bytes, and how many bytes a second are written to it."""

        partition_index: int = 0
        size: int = 0
        rate: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", _ALL, None, None, -1, 0, False, True),
            ("size", "int64", _ALL, None, None, -1, 0, False, True),
            ("rate", "int64", _ALL, None, None, -1, 0, False, True),
        )

    class TopicLoad(Struct, kw_only=True):
        """Partitions of one topic."""

        topic_id: bytes = ZERO_UUID
        partitions: list[Heartbeat.PartitionLoad] = msgspec.field(default_factory=list)

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", _ALL, None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionLoad", _ALL, None, None, -1, (), False, True),
        )

    class LoadPart(Struct, kw_only=True):
        """One part of the load of a broker's partitions. `start` is the index of its first partition, out of `total`.

        `capacity`: the size in bytes of the disks that hold the broker's log directories.
        """

        start: int = 0
        total: int = 0
        capacity: int = 0
        topics: list[Heartbeat.TopicLoad] = msgspec.field(default_factory=list)

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("start", "int32", _ALL, None, None, -1, 0, False, True),
            ("total", "int32", _ALL, None, None, -1, 0, False, True),
            ("capacity", "int64", _ALL, None, None, -1, 0, False, True),
            ("topics", "[]TopicLoad", _ALL, None, None, -1, (), False, True),
        )

    class Room(Struct, kw_only=True):
        """The bytes that more replicas may take in a log directory."""

        directory_id: bytes = ZERO_UUID
        size: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("directory_id", "uuid", _ALL, None, None, -1, ZERO_UUID, False, True),
            ("size", "int64", _ALL, None, None, -1, 0, False, True),
        )

    class Written(Struct, kw_only=True):
        """A partition that has records, although the metadata says that it is blank."""

        topic_id: bytes = ZERO_UUID
        partition_index: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", _ALL, None, None, -1, ZERO_UUID, False, True),
            ("partition_index", "int32", _ALL, None, None, -1, 0, False, True),
        )

    class Bucket(Struct, kw_only=True):
        """A partition whose bucket or uploads are not those that the metadata names."""

        topic_id: bytes = ZERO_UUID
        partition_index: int = 0
        url: str = ""
        sequence: int = 0
        last_epoch: int = -1
        end: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", _ALL, None, None, -1, ZERO_UUID, False, True),
            ("partition_index", "int32", _ALL, None, None, -1, 0, False, True),
            ("url", "string", _ALL, None, None, -1, "", False, True),
            ("sequence", "int64", _ALL, None, None, -1, 0, False, True),
            ("last_epoch", "int32", _ALL, None, None, -1, -1, False, True),
            ("end", "int64", _ALL, None, None, -1, 0, False, True),
        )
