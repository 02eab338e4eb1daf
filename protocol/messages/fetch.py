"""Fetch, API key 1. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

import msgspec

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class FetchRequest(RequestMessage, kw_only=True):
    """FetchRequest: versions 4 to 18, flexible from 12."""

    cluster_id: str | None = None
    replica_id: int = -1
    replica_state: FetchRequest.ReplicaState = msgspec.field(default_factory=lambda: FetchRequest.ReplicaState())
    max_wait_ms: int = 0
    min_bytes: int = 0
    max_bytes: int = 2147483647
    isolation_level: int = 0
    session_id: int = 0
    session_epoch: int = -1
    topics: list[FetchRequest.FetchTopic] = []
    forgotten_topics_data: list[FetchRequest.ForgottenTopic] = []
    rack_id: str = ""

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("cluster_id", "string", (12, 32767), (12, 32767), (12, 32767), 0, None, True, True),
        ("replica_id", "int32", (0, 14), None, None, -1, -1, False, True),
        ("replica_state", "ReplicaState", (15, 32767), None, (15, 32767), 1, (), False, True),
        ("max_wait_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("min_bytes", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("max_bytes", "int32", (3, 32767), None, None, -1, 2147483647, True, True),
        ("isolation_level", "int8", (4, 32767), None, None, -1, 0, True, True),
        ("session_id", "int32", (7, 32767), None, None, -1, 0, True, True),
        ("session_epoch", "int32", (7, 32767), None, None, -1, -1, True, True),
        ("topics", "[]FetchTopic", (0, 32767), None, None, -1, (), False, True),
        ("forgotten_topics_data", "[]ForgottenTopic", (7, 32767), None, None, -1, (), False, True),
        ("rack_id", "string", (11, 32767), None, None, -1, "", True, True),
    )
    NAME: ClassVar[str] = "FetchRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (4, 18)
    FLEXIBLE_FROM: ClassVar[int | None] = 12
    API_KEY: ClassVar[ApiKey] = ApiKey.FETCH

    class ReplicaState(Struct, kw_only=True):
        """A struct of FetchRequest."""

        replica_id: int = -1
        replica_epoch: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("replica_id", "int32", (15, 32767), None, None, -1, -1, False, True),
            ("replica_epoch", "int64", (15, 32767), None, None, -1, -1, False, True),
        )

    class FetchPartition(Struct, kw_only=True):
        """A struct of FetchRequest."""

        partition: int = 0
        current_leader_epoch: int = -1
        fetch_offset: int = 0
        last_fetched_epoch: int = -1
        log_start_offset: int = -1
        partition_max_bytes: int = 0
        replica_directory_id: bytes = ZERO_UUID
        high_watermark: int = 9223372036854775807

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("current_leader_epoch", "int32", (9, 32767), None, None, -1, -1, True, True),
            ("fetch_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("last_fetched_epoch", "int32", (12, 32767), None, None, -1, -1, False, True),
            ("log_start_offset", "int64", (5, 32767), None, None, -1, -1, True, True),
            ("partition_max_bytes", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replica_directory_id", "uuid", (17, 32767), None, (17, 32767), 0, ZERO_UUID, True, True),
            ("high_watermark", "int64", (18, 32767), None, (18, 32767), 1, 9223372036854775807, True, True),
        )

    class FetchTopic(Struct, kw_only=True):
        """A struct of FetchRequest."""

        topic: str = ""
        topic_id: bytes = ZERO_UUID
        partitions: list[FetchRequest.FetchPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 12), None, None, -1, "", True, True),
            ("topic_id", "uuid", (13, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partitions", "[]FetchPartition", (0, 32767), None, None, -1, (), False, True),
        )

    class ForgottenTopic(Struct, kw_only=True):
        """A struct of FetchRequest."""

        topic: str = ""
        topic_id: bytes = ZERO_UUID
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (7, 12), None, None, -1, "", True, True),
            ("topic_id", "uuid", (13, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partitions", "[]int32", (7, 32767), None, None, -1, (), False, True),
        )


class FetchResponse(ResponseMessage, kw_only=True):
    """FetchResponse: versions 4 to 18, flexible from 12."""

    throttle_time_ms: int = 0
    error_code: int = 0
    session_id: int = 0
    responses: list[FetchResponse.FetchableTopicResponse] = []
    node_endpoints: list[FetchResponse.NodeEndpoint] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (1, 32767), None, None, -1, 0, True, True),
        ("error_code", "int16", (7, 32767), None, None, -1, 0, True, True),
        ("session_id", "int32", (7, 32767), None, None, -1, 0, False, True),
        ("responses", "[]FetchableTopicResponse", (0, 32767), None, None, -1, (), False, True),
        ("node_endpoints", "[]NodeEndpoint", (16, 32767), None, (16, 32767), 0, (), False, True),
    )
    NAME: ClassVar[str] = "FetchResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (4, 18)
    FLEXIBLE_FROM: ClassVar[int | None] = 12
    API_KEY: ClassVar[ApiKey] = ApiKey.FETCH

    class EpochEndOffset(Struct, kw_only=True):
        """A struct of FetchResponse."""

        epoch: int = -1
        end_offset: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("epoch", "int32", (12, 32767), None, None, -1, -1, False, True),
            ("end_offset", "int64", (12, 32767), None, None, -1, -1, False, True),
        )

    class LeaderIdAndEpoch(Struct, kw_only=True):
        """A struct of FetchResponse."""

        leader_id: int = -1
        leader_epoch: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("leader_id", "int32", (12, 32767), None, None, -1, -1, False, True),
            ("leader_epoch", "int32", (12, 32767), None, None, -1, -1, False, True),
        )

    class SnapshotId(Struct, kw_only=True):
        """A struct of FetchResponse."""

        end_offset: int = -1
        epoch: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("end_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("epoch", "int32", (0, 32767), None, None, -1, -1, False, True),
        )

    class AbortedTransaction(Struct, kw_only=True):
        """A struct of FetchResponse."""

        producer_id: int = 0
        first_offset: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("producer_id", "int64", (4, 32767), None, None, -1, 0, False, True),
            ("first_offset", "int64", (4, 32767), None, None, -1, 0, False, True),
        )

    class PartitionData(Struct, kw_only=True):
        """A struct of FetchResponse."""

        partition_index: int = 0
        error_code: int = 0
        high_watermark: int = 0
        last_stable_offset: int = -1
        log_start_offset: int = -1
        diverging_epoch: FetchResponse.EpochEndOffset = msgspec.field(default_factory=lambda: FetchResponse.EpochEndOffset())
        current_leader: FetchResponse.LeaderIdAndEpoch = msgspec.field(default_factory=lambda: FetchResponse.LeaderIdAndEpoch())
        snapshot_id: FetchResponse.SnapshotId = msgspec.field(default_factory=lambda: FetchResponse.SnapshotId())
        aborted_transactions: list[FetchResponse.AbortedTransaction] | None = []
        preferred_read_replica: int = -1
        records: memoryview | None = None
        removed_below: int = 0
        appended_ms: int = 0

        if TYPE_CHECKING:  # decoded records are a memoryview, but any part can be sent

            def __init__(
                self,
                *,
                partition_index: int = ...,
                error_code: int = ...,
                high_watermark: int = ...,
                last_stable_offset: int = ...,
                log_start_offset: int = ...,
                diverging_epoch: FetchResponse.EpochEndOffset = ...,
                current_leader: FetchResponse.LeaderIdAndEpoch = ...,
                snapshot_id: FetchResponse.SnapshotId = ...,
                aborted_transactions: list[FetchResponse.AbortedTransaction] | None = ...,
                preferred_read_replica: int = ...,
                records: Part | None = ...,
                removed_below: int = ...,
                appended_ms: int = ...,
            ) -> None: ...

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("high_watermark", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("last_stable_offset", "int64", (4, 32767), None, None, -1, -1, True, True),
            ("log_start_offset", "int64", (5, 32767), None, None, -1, -1, True, True),
            ("diverging_epoch", "EpochEndOffset", (12, 32767), None, (12, 32767), 0, (), False, True),
            ("current_leader", "LeaderIdAndEpoch", (12, 32767), None, (12, 32767), 1, (), False, True),
            ("snapshot_id", "SnapshotId", (12, 32767), None, (12, 32767), 2, (), False, True),
            ("aborted_transactions", "[]AbortedTransaction", (4, 32767), (4, 32767), None, -1, (), True, True),
            ("preferred_read_replica", "int32", (11, 32767), None, None, -1, -1, False, True),
            ("records", "records", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("removed_below", "int64", (12, 32767), None, (12, 32767), 10001, 0, True, True),
            ("appended_ms", "int64", (12, 32767), None, (12, 32767), 10002, 0, True, True),
        )

    class FetchableTopicResponse(Struct, kw_only=True):
        """A struct of FetchResponse."""

        topic: str = ""
        topic_id: bytes = ZERO_UUID
        partitions: list[FetchResponse.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 12), None, None, -1, "", True, True),
            ("topic_id", "uuid", (13, 32767), None, None, -1, ZERO_UUID, True, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class NodeEndpoint(Struct, kw_only=True):
        """A struct of FetchResponse."""

        node_id: int = 0
        host: str = ""
        port: int = 0
        rack: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("node_id", "int32", (16, 32767), None, None, -1, 0, False, True),
            ("host", "string", (16, 32767), None, None, -1, "", False, True),
            ("port", "int32", (16, 32767), None, None, -1, 0, False, True),
            ("rack", "string", (16, 32767), (16, 32767), None, -1, None, False, True),
        )
