"""ShareAcknowledge, API key 79. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

import msgspec

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class ShareAcknowledgeRequest(RequestMessage, kw_only=True):
    """ShareAcknowledgeRequest: versions 1 to 2, flexible from 0."""

    group_id: str | None = None
    member_id: str | None = ""
    share_session_epoch: int = 0
    is_renew_ack: bool = False
    topics: list[ShareAcknowledgeRequest.AcknowledgeTopic] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("member_id", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("share_session_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("is_renew_ack", "bool", (2, 32767), None, None, -1, False, False, True),
        ("topics", "[]AcknowledgeTopic", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ShareAcknowledgeRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.SHARE_ACKNOWLEDGE

    class AcknowledgementBatch(Struct, kw_only=True):
        """A struct of ShareAcknowledgeRequest."""

        first_offset: int = 0
        last_offset: int = 0
        acknowledge_types: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("first_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("last_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("acknowledge_types", "[]int8", (0, 32767), None, None, -1, (), False, True),
        )

    class AcknowledgePartition(Struct, kw_only=True):
        """A struct of ShareAcknowledgeRequest."""

        partition_index: int = 0
        acknowledgement_batches: list[ShareAcknowledgeRequest.AcknowledgementBatch] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("acknowledgement_batches", "[]AcknowledgementBatch", (0, 32767), None, None, -1, (), False, True),
        )

    class AcknowledgeTopic(Struct, kw_only=True):
        """A struct of ShareAcknowledgeRequest."""

        topic_id: bytes = ZERO_UUID
        partitions: list[ShareAcknowledgeRequest.AcknowledgePartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]AcknowledgePartition", (0, 32767), None, None, -1, (), False, True),
        )


class ShareAcknowledgeResponse(ResponseMessage, kw_only=True):
    """ShareAcknowledgeResponse: versions 1 to 2, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = None
    acquisition_lock_timeout_ms: int = 0
    responses: list[ShareAcknowledgeResponse.ShareAcknowledgeTopicResponse] = []
    node_endpoints: list[ShareAcknowledgeResponse.NodeEndpoint] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("acquisition_lock_timeout_ms", "int32", (2, 32767), None, None, -1, 0, True, True),
        ("responses", "[]ShareAcknowledgeTopicResponse", (0, 32767), None, None, -1, (), False, True),
        ("node_endpoints", "[]NodeEndpoint", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ShareAcknowledgeResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.SHARE_ACKNOWLEDGE

    class LeaderIdAndEpoch(Struct, kw_only=True):
        """A struct of ShareAcknowledgeResponse."""

        leader_id: int = 0
        leader_epoch: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class PartitionData(Struct, kw_only=True):
        """A struct of ShareAcknowledgeResponse."""

        partition_index: int = 0
        error_code: int = 0
        error_message: str | None = None
        current_leader: ShareAcknowledgeResponse.LeaderIdAndEpoch = msgspec.field(default_factory=lambda: ShareAcknowledgeResponse.LeaderIdAndEpoch())

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("current_leader", "LeaderIdAndEpoch", (0, 32767), None, None, -1, (), False, True),
        )

    class ShareAcknowledgeTopicResponse(Struct, kw_only=True):
        """A struct of ShareAcknowledgeResponse."""

        topic_id: bytes = ZERO_UUID
        partitions: list[ShareAcknowledgeResponse.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class NodeEndpoint(Struct, kw_only=True):
        """A struct of ShareAcknowledgeResponse."""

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
