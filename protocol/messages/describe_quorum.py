"""DescribeQuorum, API key 55. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class DescribeQuorumRequest(RequestMessage, kw_only=True):
    """DescribeQuorumRequest: versions 0 to 2, flexible from 0."""

    topics: list[DescribeQuorumRequest.TopicData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeQuorumRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_QUORUM

    class PartitionData(Struct, kw_only=True):
        """A struct of DescribeQuorumRequest."""

        partition_index: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of DescribeQuorumRequest."""

        topic_name: str = ""
        partitions: list[DescribeQuorumRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )


class DescribeQuorumResponse(ResponseMessage, kw_only=True):
    """DescribeQuorumResponse: versions 0 to 2, flexible from 0."""

    error_code: int = 0
    error_message: str | None = ""
    topics: list[DescribeQuorumResponse.TopicData] = []
    nodes: list[DescribeQuorumResponse.Node] = []
    policy_url: str = ""
    policy_trouble: str = ""
    policy_defaults: list[str] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (2, 32767), (2, 32767), None, -1, "", True, True),
        ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
        ("nodes", "[]Node", (2, 32767), None, None, -1, (), False, True),
        ("policy_url", "string", (0, 32767), None, (0, 32767), 10000, "", True, True),
        ("policy_trouble", "string", (0, 32767), None, (0, 32767), 10001, "", True, True),
        ("policy_defaults", "[]string", (0, 32767), None, (0, 32767), 10002, (), True, True),
    )
    NAME: ClassVar[str] = "DescribeQuorumResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_QUORUM

    class ReplicaState(Struct, kw_only=True):
        """A struct of DescribeQuorumResponse."""

        replica_id: int = 0
        replica_directory_id: bytes = ZERO_UUID
        log_end_offset: int = 0
        last_fetch_timestamp: int = -1
        last_caught_up_timestamp: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("replica_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replica_directory_id", "uuid", (2, 32767), None, None, -1, ZERO_UUID, False, True),
            ("log_end_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("last_fetch_timestamp", "int64", (1, 32767), None, None, -1, -1, True, True),
            ("last_caught_up_timestamp", "int64", (1, 32767), None, None, -1, -1, True, True),
        )

    class PartitionData(Struct, kw_only=True):
        """A struct of DescribeQuorumResponse."""

        partition_index: int = 0
        error_code: int = 0
        error_message: str | None = ""
        leader_id: int = 0
        leader_epoch: int = 0
        high_watermark: int = 0
        current_voters: list[DescribeQuorumResponse.ReplicaState] = []
        observers: list[DescribeQuorumResponse.ReplicaState] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (2, 32767), (2, 32767), None, -1, "", True, True),
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("high_watermark", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("current_voters", "[]ReplicaState", (0, 32767), None, None, -1, (), False, True),
            ("observers", "[]ReplicaState", (0, 32767), None, None, -1, (), False, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of DescribeQuorumResponse."""

        topic_name: str = ""
        partitions: list[DescribeQuorumResponse.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class Listener(Struct, kw_only=True):
        """A struct of DescribeQuorumResponse."""

        name: str = ""
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (2, 32767), None, None, -1, "", False, True),
            ("host", "string", (2, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (2, 32767), None, None, -1, 0, False, True),
        )

    class Node(Struct, kw_only=True):
        """A struct of DescribeQuorumResponse."""

        node_id: int = 0
        listeners: list[DescribeQuorumResponse.Listener] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("node_id", "int32", (2, 32767), None, None, -1, 0, False, True),
            ("listeners", "[]Listener", (2, 32767), None, None, -1, (), False, True),
        )
