"""ShareFetch, API key 78. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

import msgspec

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class ShareFetchRequest(RequestMessage, kw_only=True):
    """ShareFetchRequest: versions 1 to 2, flexible from 0."""

    group_id: str | None = None
    member_id: str | None = ""
    share_session_epoch: int = 0
    max_wait_ms: int = 0
    min_bytes: int = 0
    max_bytes: int = 2147483647
    max_records: int = 0
    batch_size: int = 0
    share_acquire_mode: int = 0
    is_renew_ack: bool = False
    topics: list[ShareFetchRequest.FetchTopic] = []
    forgotten_topics_data: list[ShareFetchRequest.ForgottenTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("member_id", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("share_session_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("max_wait_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("min_bytes", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("max_bytes", "int32", (0, 32767), None, None, -1, 2147483647, False, True),
        ("max_records", "int32", (1, 32767), None, None, -1, 0, False, True),
        ("batch_size", "int32", (1, 32767), None, None, -1, 0, False, True),
        ("share_acquire_mode", "int8", (2, 32767), None, None, -1, 0, True, True),
        ("is_renew_ack", "bool", (2, 32767), None, None, -1, False, False, True),
        ("topics", "[]FetchTopic", (0, 32767), None, None, -1, (), False, True),
        ("forgotten_topics_data", "[]ForgottenTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ShareFetchRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.SHARE_FETCH

    class AcknowledgementBatch(Struct, kw_only=True):
        """A struct of ShareFetchRequest."""

        first_offset: int = 0
        last_offset: int = 0
        acknowledge_types: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("first_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("last_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("acknowledge_types", "[]int8", (0, 32767), None, None, -1, (), False, True),
        )

    class FetchPartition(Struct, kw_only=True):
        """A struct of ShareFetchRequest."""

        partition_index: int = 0
        partition_max_bytes: int = 0
        acknowledgement_batches: list[ShareFetchRequest.AcknowledgementBatch] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("partition_max_bytes", "int32", (0, 0), None, None, -1, 0, False, True),
            ("acknowledgement_batches", "[]AcknowledgementBatch", (0, 32767), None, None, -1, (), False, True),
        )

    class FetchTopic(Struct, kw_only=True):
        """A struct of ShareFetchRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[ShareFetchRequest.FetchPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]FetchPartition", (0, 32767), None, None, -1, (), False, True),
        )

    class ForgottenTopic(Struct, kw_only=True):
        """A struct of ShareFetchRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )


class ShareFetchResponse(ResponseMessage, kw_only=True):
    """ShareFetchResponse: versions 1 to 2, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = None
    acquisition_lock_timeout_ms: int = 0
    responses: list[ShareFetchResponse.ShareFetchableTopicResponse] = []
    node_endpoints: list[ShareFetchResponse.NodeEndpoint] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("acquisition_lock_timeout_ms", "int32", (1, 32767), None, None, -1, 0, False, True),
        ("responses", "[]ShareFetchableTopicResponse", (0, 32767), None, None, -1, (), False, True),
        ("node_endpoints", "[]NodeEndpoint", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ShareFetchResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.SHARE_FETCH

    class LeaderIdAndEpoch(Struct, kw_only=True):
        """A struct of ShareFetchResponse."""

        leader_id: int = 0
        leader_epoch: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class AcquiredRecords(Struct, kw_only=True):
        """A struct of ShareFetchResponse."""

        first_offset: int = 0
        last_offset: int = 0
        delivery_count: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("first_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("last_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("delivery_count", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class PartitionData(Struct, kw_only=True):
        """A struct of ShareFetchResponse."""

        partition_index: int = 0
        error_code: int = 0
        error_message: str | None = None
        acknowledge_error_code: int = 0
        acknowledge_error_message: str | None = None
        current_leader: ShareFetchResponse.LeaderIdAndEpoch = msgspec.field(default_factory=lambda: ShareFetchResponse.LeaderIdAndEpoch())
        records: memoryview = memoryview(b"")
        acquired_records: list[ShareFetchResponse.AcquiredRecords] = []

        if TYPE_CHECKING:  # decoded records are a memoryview, but any part can be sent

            def __init__(
                self,
                *,
                partition_index: int = ...,
                error_code: int = ...,
                error_message: str | None = ...,
                acknowledge_error_code: int = ...,
                acknowledge_error_message: str | None = ...,
                current_leader: ShareFetchResponse.LeaderIdAndEpoch = ...,
                records: Part = ...,
                acquired_records: list[ShareFetchResponse.AcquiredRecords] = ...,
            ) -> None: ...

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("acknowledge_error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("acknowledge_error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("current_leader", "LeaderIdAndEpoch", (0, 32767), None, None, -1, (), False, True),
            ("records", "records", (0, 32767), None, None, -1, b"", False, True),
            ("acquired_records", "[]AcquiredRecords", (0, 32767), None, None, -1, (), False, True),
        )

    class ShareFetchableTopicResponse(Struct, kw_only=True):
        """A struct of ShareFetchResponse."""

        topic_id: bytes = ZERO_UUID
        partitions: list[ShareFetchResponse.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class NodeEndpoint(Struct, kw_only=True):
        """A struct of ShareFetchResponse."""

        node_id: int = 0
        host: str = ""
        port: int = 0
        rack: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("node_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("rack", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        )
