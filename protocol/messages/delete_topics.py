"""DeleteTopics, API key 20. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import ZERO_UUID


class DeleteTopicsRequest(RequestMessage, kw_only=True):
    """DeleteTopicsRequest: versions 1 to 6, flexible from 4."""

    topics: list[DeleteTopicsRequest.DeleteTopicState] = []
    topic_names: list[str] = []
    timeout_ms: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topics", "[]DeleteTopicState", (6, 32767), None, None, -1, (), False, True),
        ("topic_names", "[]string", (0, 5), None, None, -1, (), True, True),
        ("timeout_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "DeleteTopicsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 6)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.DELETE_TOPICS

    class DeleteTopicState(Struct, kw_only=True):
        """A struct of DeleteTopicsRequest."""

        name: str | None = None
        topic_id: bytes = ZERO_UUID

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (6, 32767), (6, 32767), None, -1, None, False, True),
            ("topic_id", "uuid", (6, 32767), None, None, -1, ZERO_UUID, False, True),
        )


class DeleteTopicsResponse(ResponseMessage, kw_only=True):
    """DeleteTopicsResponse: versions 1 to 6, flexible from 4."""

    throttle_time_ms: int = 0
    responses: list[DeleteTopicsResponse.DeletableTopicResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (1, 32767), None, None, -1, 0, True, True),
        ("responses", "[]DeletableTopicResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DeleteTopicsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (1, 6)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.DELETE_TOPICS

    class DeletableTopicResult(Struct, kw_only=True):
        """A struct of DeleteTopicsResponse."""

        name: str | None = ""
        topic_id: bytes = ZERO_UUID
        error_code: int = 0
        error_message: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), (6, 32767), None, -1, "", False, True),
            ("topic_id", "uuid", (6, 32767), None, None, -1, ZERO_UUID, True, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (5, 32767), (5, 32767), None, -1, None, True, True),
        )
