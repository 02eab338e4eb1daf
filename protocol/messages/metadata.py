"""Metadata, API key 3. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class MetadataRequest(RequestMessage, kw_only=True):
    """MetadataRequest: versions 0 to 13, flexible from 9."""

    topics: list[MetadataRequest.MetadataRequestTopic] | None = []
    allow_auto_topic_creation: bool = True
    include_cluster_authorized_operations: bool = False
    include_topic_authorized_operations: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]MetadataRequestTopic", (0, 32767), (1, 32767), None, -1, (), False, True),
        ("allow_auto_topic_creation", "bool", (4, 32767), None, None, -1, True, False, True),
        ("include_cluster_authorized_operations", "bool", (8, 10), None, None, -1, False, False, True),
        ("include_topic_authorized_operations", "bool", (8, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "MetadataRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 13)
    FLEXIBLE_FROM: ClassVar[int | None] = 9
    API_KEY: ClassVar[ApiKey] = ApiKey.METADATA

    class MetadataRequestTopic(Struct, kw_only=True):
        """A struct of MetadataRequest."""

        topic_id: bytes = ZERO_UUID
        name: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic_id", "uuid", (10, 32767), None, None, -1, ZERO_UUID, True, True),
            ("name", "string", (0, 32767), (10, 32767), None, -1, "", False, True),
        )


class MetadataResponse(ResponseMessage, kw_only=True):
    """MetadataResponse: versions 0 to 13, flexible from 9."""

    throttle_time_ms: int = 0
    brokers: list[MetadataResponse.MetadataResponseBroker] = []
    cluster_id: str | None = None
    controller_id: int = -1
    topics: list[MetadataResponse.MetadataResponseTopic] = []
    cluster_authorized_operations: int = -2147483648
    error_code: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (3, 32767), None, None, -1, 0, True, True),
        ("brokers", "[]MetadataResponseBroker", (0, 32767), None, None, -1, (), False, True),
        ("cluster_id", "string", (2, 32767), (2, 32767), None, -1, None, True, True),
        ("controller_id", "int32", (1, 32767), None, None, -1, -1, True, True),
        ("topics", "[]MetadataResponseTopic", (0, 32767), None, None, -1, (), False, True),
        ("cluster_authorized_operations", "int32", (8, 10), None, None, -1, -2147483648, False, True),
        ("error_code", "int16", (13, 32767), None, None, -1, 0, True, True),
    )
    NAME: ClassVar[str] = "MetadataResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 13)
    FLEXIBLE_FROM: ClassVar[int | None] = 9
    API_KEY: ClassVar[ApiKey] = ApiKey.METADATA

    class MetadataResponseBroker(Struct, kw_only=True):
        """A struct of MetadataResponse."""

        node_id: int = 0
        host: str = ""
        port: int = 0
        rack: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("node_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("rack", "string", (1, 32767), (1, 32767), None, -1, None, True, True),
        )

    class MetadataResponsePartition(Struct, kw_only=True):
        """A struct of MetadataResponse."""

        error_code: int = 0
        partition_index: int = 0
        leader_id: int = 0
        leader_epoch: int = -1
        replica_nodes: list[int] = []
        isr_nodes: list[int] = []
        offline_replicas: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (7, 32767), None, None, -1, -1, True, True),
            ("replica_nodes", "[]int32", (0, 32767), None, None, -1, (), False, True),
            ("isr_nodes", "[]int32", (0, 32767), None, None, -1, (), False, True),
            ("offline_replicas", "[]int32", (5, 32767), None, None, -1, (), True, True),
        )

    class MetadataResponseTopic(Struct, kw_only=True):
        """A struct of MetadataResponse."""

        error_code: int = 0
        name: str | None = ""
        topic_id: bytes = ZERO_UUID
        is_internal: bool = False
        partitions: list[MetadataResponse.MetadataResponsePartition] = []
        topic_authorized_operations: int = -2147483648

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("name", "string", (0, 32767), (12, 32767), None, -1, "", False, True),
            ("topic_id", "uuid", (10, 32767), None, None, -1, ZERO_UUID, True, True),
            ("is_internal", "bool", (1, 32767), None, None, -1, False, True, True),
            ("partitions", "[]MetadataResponsePartition", (0, 32767), None, None, -1, (), False, True),
            ("topic_authorized_operations", "int32", (8, 32767), None, None, -1, -2147483648, False, True),
        )
