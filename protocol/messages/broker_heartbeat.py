"""BrokerHeartbeat, API key 63. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class BrokerHeartbeatRequest(RequestMessage, kw_only=True):
    """BrokerHeartbeatRequest: versions 0 to 2, flexible from 0."""

    broker_id: int = 0
    broker_epoch: int = -1
    current_metadata_offset: int = 0
    want_fence: bool = False
    want_shut_down: bool = False
    offline_log_dirs: list[bytes] = []
    cordoned_log_dirs: list[bytes] | None = None
    load: BrokerHeartbeatRequest.LoadPart | None = None
    written: list[BrokerHeartbeatRequest.Written] | None = None
    rooms: list[BrokerHeartbeatRequest.Room] = []
    buckets: list[BrokerHeartbeatRequest.Bucket] = []
    heard_peers: list[int] | None = None
    silent_peers: list[int] = []
    full_log_dirs: list[bytes] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("broker_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("broker_epoch", "int64", (0, 32767), None, None, -1, -1, False, True),
        ("current_metadata_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("want_fence", "bool", (0, 32767), None, None, -1, False, False, True),
        ("want_shut_down", "bool", (0, 32767), None, None, -1, False, False, True),
        ("offline_log_dirs", "[]uuid", (1, 32767), None, (1, 32767), 0, (), False, True),
        ("cordoned_log_dirs", "[]uuid", (2, 32767), (2, 32767), (2, 32767), 1, None, False, True),
        ("load", "LoadPart", (0, 32767), (0, 32767), (0, 32767), 10000, None, True, True),
        ("written", "[]Written", (0, 32767), (0, 32767), (0, 32767), 10001, None, True, True),
        ("rooms", "[]Room", (0, 32767), None, (0, 32767), 10002, (), True, True),
        ("buckets", "[]Bucket", (0, 32767), None, (0, 32767), 10003, (), True, True),
        ("heard_peers", "[]int32", (0, 32767), (0, 32767), (0, 32767), 10004, None, True, True),
        ("silent_peers", "[]int32", (0, 32767), None, (0, 32767), 10005, (), True, True),
        ("full_log_dirs", "[]uuid", (0, 32767), None, (0, 32767), 10006, (), True, True),
    )
    NAME: ClassVar[str] = "BrokerHeartbeatRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.BROKER_HEARTBEAT

    class PartitionLoad(Struct, kw_only=True):
        """A struct of BrokerHeartbeatRequest."""

        partition_index: int = 0
        size: int = 0
        rate: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("size", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("rate", "int64", (0, 32767), None, None, -1, 0, False, True),
        )

    class TopicLoad(Struct, kw_only=True):
        """A struct of BrokerHeartbeatRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[BrokerHeartbeatRequest.PartitionLoad] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionLoad", (0, 32767), None, None, -1, (), False, True),
        )

    class LoadPart(Struct, kw_only=True):
        """A struct of BrokerHeartbeatRequest."""

        start: int = 0
        total: int = 0
        capacity: int = 0
        topics: list[BrokerHeartbeatRequest.TopicLoad] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("start", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("total", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("capacity", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("topics", "[]TopicLoad", (0, 32767), None, None, -1, (), False, True),
        )

    class Written(Struct, kw_only=True):
        """A struct of BrokerHeartbeatRequest."""

        topic_id: bytes = ZERO_UUID
        partition_index: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class Room(Struct, kw_only=True):
        """A struct of BrokerHeartbeatRequest."""

        directory_id: bytes = ZERO_UUID
        size: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("directory_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("size", "int64", (0, 32767), None, None, -1, 0, False, True),
        )

    class Bucket(Struct, kw_only=True):
        """A struct of BrokerHeartbeatRequest."""

        topic_id: bytes = ZERO_UUID
        partition_index: int = 0
        url: str = ""
        sequence: int = 0
        last_epoch: int = -1
        end: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("url", "string", (0, 32767), None, None, -1, "", False, True),
            ("sequence", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("last_epoch", "int32", (0, 32767), None, None, -1, -1, False, True),
            ("end", "int64", (0, 32767), None, None, -1, 0, False, True),
        )


class BrokerHeartbeatResponse(ResponseMessage, kw_only=True):
    """BrokerHeartbeatResponse: versions 0 to 2, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    is_caught_up: bool = False
    is_fenced: bool = True
    should_shut_down: bool = False
    load_from: int = -1

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("is_caught_up", "bool", (0, 32767), None, None, -1, False, False, True),
        ("is_fenced", "bool", (0, 32767), None, None, -1, True, False, True),
        ("should_shut_down", "bool", (0, 32767), None, None, -1, False, False, True),
        ("load_from", "int32", (0, 32767), None, (0, 32767), 10000, -1, True, True),
    )
    NAME: ClassVar[str] = "BrokerHeartbeatResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.BROKER_HEARTBEAT
