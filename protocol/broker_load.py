"""Barnabas' additions to BrokerHeartbeat: a broker tells the controller how large and how busy its partitions are.

The controller's balancer needs this. It asks in the answer to a heartbeat, and the next heartbeat has the load. A
broker may lead 10,000 partitions, so it sends them in parts, one with each heartbeat:

    answer     load_from=0        load_from=1000       load_from=-1: no more for now
    heartbeat          partitions 0-999     partitions 1000-1420, complete

A heartbeat also names the blank partitions that have got their first record (`broker/partitions/first_records.py`), and
says how much room each log directory has for more replicas.

These are tagged fields with numbers far above those that Apache Kafka gives out. A node that does not know them skips
them: an older broker sends no load, and an older controller never asks for it.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, ClassVar, Final

from barnabas.protocol.message import MAX_VERSION, FieldFacts, ResponseMessage, Struct
from barnabas.protocol.messages.broker_heartbeat import BrokerHeartbeatRequest, BrokerHeartbeatResponse

NOTHING_WANTED: Final = -1
_ALL: Final = (0, MAX_VERSION)
_FIRST_TAG: Final = 10_000


class HeartbeatAnswer(BrokerHeartbeatResponse):
    """See the module. `load_from` is the index of the first partition that the next heartbeat should have."""

    __slots__ = ("load_from",)
    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        *BrokerHeartbeatResponse.FIELDS,
        ("load_from", "int32", _ALL, None, _ALL, _FIRST_TAG, NOTHING_WANTED, True, True),
    )

    def __init__(self, *, load_from: int = NOTHING_WANTED, **fields: Any) -> None:
        super().__init__(**fields)
        self.load_from = load_from


class Heartbeat(BrokerHeartbeatRequest):
    """See the module. `load` is None if the controller did not ask for it. `written` is None from older brokers."""

    __slots__ = ("load", "rooms", "written")
    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        *BrokerHeartbeatRequest.FIELDS,
        ("load", "LoadPart", _ALL, _ALL, _ALL, _FIRST_TAG, None, True, True),
        ("written", "[]Written", _ALL, _ALL, _ALL, _FIRST_TAG + 1, None, True, True),
        ("rooms", "[]Room", _ALL, None, _ALL, _FIRST_TAG + 2, (), True, True),
    )
    ANSWER: ClassVar[type[ResponseMessage] | None] = HeartbeatAnswer

    class PartitionLoad(Struct):
        """The size of a partition's log in bytes, and how many bytes a second are written to it."""

        __slots__ = ("partition_index", "rate", "size")
        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", _ALL, None, None, -1, 0, False, True),
            ("size", "int64", _ALL, None, None, -1, 0, False, True),
            ("rate", "int64", _ALL, None, None, -1, 0, False, True),
        )

        def __init__(self, *, partition_index: int = 0, size: int = 0, rate: int = 0) -> None:
            self.partition_index = partition_index
            self.size = size
            self.rate = rate

    class TopicLoad(Struct):
        """Partitions of one topic."""

        __slots__ = ("partitions", "topic_id")
        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", _ALL, None, None, -1, bytes(16), False, True),
            ("partitions", "[]PartitionLoad", _ALL, None, None, -1, (), False, True),
        )

        def __init__(self, *, topic_id: bytes = bytes(16), partitions: Iterable[Heartbeat.PartitionLoad] = ()) -> None:
            self.topic_id = topic_id
            self.partitions = list(partitions)

    class LoadPart(Struct):
        """One part of the load of a broker's partitions. `start` is the index of its first partition, out of `total`.

        `capacity`: the size in bytes of the disks that hold the broker's log directories.
        """

        __slots__ = ("capacity", "start", "topics", "total")
        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("start", "int32", _ALL, None, None, -1, 0, False, True),
            ("total", "int32", _ALL, None, None, -1, 0, False, True),
            ("capacity", "int64", _ALL, None, None, -1, 0, False, True),
            ("topics", "[]TopicLoad", _ALL, None, None, -1, (), False, True),
        )

        def __init__(
            self, *, start: int = 0, total: int = 0, capacity: int = 0, topics: Iterable[Heartbeat.TopicLoad] = ()
        ) -> None:
            self.start = start
            self.total = total
            self.capacity = capacity
            self.topics = list(topics)

    class Room(Struct):
        """The bytes that more replicas may take in a log directory."""

        __slots__ = ("directory_id", "size")
        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("directory_id", "uuid", _ALL, None, None, -1, bytes(16), False, True),
            ("size", "int64", _ALL, None, None, -1, 0, False, True),
        )

        def __init__(self, *, directory_id: bytes = bytes(16), size: int = 0) -> None:
            self.directory_id = directory_id
            self.size = size

    class Written(Struct):
        """A partition that has records, although the metadata says that it is blank."""

        __slots__ = ("partition_index", "topic_id")
        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", _ALL, None, None, -1, bytes(16), False, True),
            ("partition_index", "int32", _ALL, None, None, -1, 0, False, True),
        )

        def __init__(self, *, topic_id: bytes = bytes(16), partition_index: int = 0) -> None:
            self.topic_id = topic_id
            self.partition_index = partition_index

    def __init__(
        self,
        *,
        load: LoadPart | None = None,
        written: list[Written] | None = None,
        rooms: Iterable[Room] = (),
        **fields: Any,
    ) -> None:
        super().__init__(**fields)
        self.written = written
        self.rooms = list(rooms)
        self.load = load
