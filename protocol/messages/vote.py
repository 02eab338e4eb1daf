"""Vote, API key 52. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class VoteRequest(RequestMessage, kw_only=True):
    """VoteRequest: versions 0 to 2, flexible from 0."""

    cluster_id: str | None = None
    voter_id: int = -1
    topics: list[VoteRequest.TopicData] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("cluster_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("voter_id", "int32", (1, 32767), None, None, -1, -1, True, True),
        ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "VoteRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.VOTE

    class PartitionData(Struct, kw_only=True):
        """A struct of VoteRequest."""

        partition_index: int = 0
        replica_epoch: int = 0
        replica_id: int = 0
        replica_directory_id: bytes = ZERO_UUID
        voter_directory_id: bytes = ZERO_UUID
        last_offset_epoch: int = 0
        last_offset: int = 0
        pre_vote: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replica_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replica_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replica_directory_id", "uuid", (1, 32767), None, None, -1, ZERO_UUID, True, True),
            ("voter_directory_id", "uuid", (1, 32767), None, None, -1, ZERO_UUID, True, True),
            ("last_offset_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("last_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("pre_vote", "bool", (2, 32767), None, None, -1, False, False, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of VoteRequest."""

        topic_name: str = ""
        partitions: list[VoteRequest.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )


class VoteResponse(ResponseMessage, kw_only=True):
    """VoteResponse: versions 0 to 2, flexible from 0."""

    error_code: int = 0
    topics: list[VoteResponse.TopicData] = []
    node_endpoints: list[VoteResponse.NodeEndpoint] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("topics", "[]TopicData", (0, 32767), None, None, -1, (), False, True),
        ("node_endpoints", "[]NodeEndpoint", (1, 32767), None, (1, 32767), 0, (), False, True),
    )
    NAME: ClassVar[str] = "VoteResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.VOTE

    class PartitionData(Struct, kw_only=True):
        """A struct of VoteResponse."""

        partition_index: int = 0
        error_code: int = 0
        leader_id: int = 0
        leader_epoch: int = 0
        vote_granted: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("vote_granted", "bool", (0, 32767), None, None, -1, False, False, True),
        )

    class TopicData(Struct, kw_only=True):
        """A struct of VoteResponse."""

        topic_name: str = ""
        partitions: list[VoteResponse.PartitionData] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionData", (0, 32767), None, None, -1, (), False, True),
        )

    class NodeEndpoint(Struct, kw_only=True):
        """A struct of VoteResponse."""

        node_id: int = 0
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("node_id", "int32", (1, 32767), None, None, -1, 0, False, True),
            ("host", "string", (1, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (1, 32767), None, None, -1, 0, False, True),
        )
