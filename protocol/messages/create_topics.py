"""CreateTopics, API key 19. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import ZERO_UUID


class CreateTopicsRequest(RequestMessage, kw_only=True):
    """CreateTopicsRequest: versions 2 to 7, flexible from 5."""

    topics: list[CreateTopicsRequest.CreatableTopic] = []
    timeout_ms: int = 60000
    validate_only: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]CreatableTopic", (0, 32767), None, None, -1, (), False, True),
        ("timeout_ms", "int32", (0, 32767), None, None, -1, 60000, False, True),
        ("validate_only", "bool", (1, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "CreateTopicsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (2, 7)
    FLEXIBLE_FROM: ClassVar[int | None] = 5
    API_KEY: ClassVar[ApiKey] = ApiKey.CREATE_TOPICS

    class CreatableReplicaAssignment(Struct, kw_only=True):
        """A struct of CreateTopicsRequest."""

        partition_index: int = 0
        broker_ids: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("broker_ids", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class CreatableTopicConfig(Struct, kw_only=True):
        """A struct of CreateTopicsRequest."""

        name: str = ""
        value: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("value", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )

    class CreatableTopic(Struct, kw_only=True):
        """A struct of CreateTopicsRequest."""

        name: str = ""
        num_partitions: int = 0
        replication_factor: int = 0
        assignments: list[CreateTopicsRequest.CreatableReplicaAssignment] = []
        configs: list[CreateTopicsRequest.CreatableTopicConfig] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("num_partitions", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replication_factor", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("assignments", "[]CreatableReplicaAssignment", (0, 32767), None, None, -1, (), False, True),
            ("configs", "[]CreatableTopicConfig", (0, 32767), None, None, -1, (), False, True),
        )


class CreateTopicsResponse(ResponseMessage, kw_only=True):
    """CreateTopicsResponse: versions 2 to 7, flexible from 5."""

    throttle_time_ms: int = 0
    topics: list[CreateTopicsResponse.CreatableTopicResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (2, 32767), None, None, -1, 0, True, True),
        ("topics", "[]CreatableTopicResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "CreateTopicsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (2, 7)
    FLEXIBLE_FROM: ClassVar[int | None] = 5
    API_KEY: ClassVar[ApiKey] = ApiKey.CREATE_TOPICS

    class CreatableTopicConfigs(Struct, kw_only=True):
        """A struct of CreateTopicsResponse."""

        name: str = ""
        value: str | None = ""
        read_only: bool = False
        config_source: int = -1
        is_sensitive: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (5, 32767), None, None, -1, "", False, True),
            ("value", "string", (5, 32767), (5, 32767), None, -1, "", False, True),
            ("read_only", "bool", (5, 32767), None, None, -1, False, False, True),
            ("config_source", "int8", (5, 32767), None, None, -1, -1, True, True),
            ("is_sensitive", "bool", (5, 32767), None, None, -1, False, False, True),
        )

    class CreatableTopicResult(Struct, kw_only=True):
        """A struct of CreateTopicsResponse."""

        name: str = ""
        topic_id: bytes = ZERO_UUID
        error_code: int = 0
        error_message: str | None = ""
        topic_config_error_code: int = 0
        num_partitions: int = -1
        replication_factor: int = -1
        configs: list[CreateTopicsResponse.CreatableTopicConfigs] | None = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("topic_id", "uuid", (7, 32767), None, None, -1, ZERO_UUID, True, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (1, 32767), (0, 32767), None, -1, "", True, True),
            ("topic_config_error_code", "int16", (5, 32767), None, (5, 32767), 0, 0, True, True),
            ("num_partitions", "int32", (5, 32767), None, None, -1, -1, True, True),
            ("replication_factor", "int16", (5, 32767), None, None, -1, -1, True, True),
            ("configs", "[]CreatableTopicConfigs", (5, 32767), (5, 32767), None, -1, (), True, True),
        )
