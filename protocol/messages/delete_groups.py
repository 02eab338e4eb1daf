"""DeleteGroups, API key 42. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class DeleteGroupsRequest(RequestMessage, kw_only=True):
    """DeleteGroupsRequest: versions 0 to 3, flexible from 2."""

    groups_names: list[str] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("groups_names", "[]string", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DeleteGroupsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DELETE_GROUPS


class DeleteGroupsResponse(ResponseMessage, kw_only=True):
    """DeleteGroupsResponse: versions 0 to 3, flexible from 2."""

    throttle_time_ms: int = 0
    results: list[DeleteGroupsResponse.DeletableGroupResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("results", "[]DeletableGroupResult", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DeleteGroupsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 3)
    FLEXIBLE_FROM: ClassVar[int | None] = 2
    API_KEY: ClassVar[ApiKey] = ApiKey.DELETE_GROUPS

    class DeletableGroupResult(Struct, kw_only=True):
        """A struct of DeleteGroupsResponse."""

        group_id: str = ""
        error_code: int = 0
        error_message: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (3, 32767), (3, 32767), None, -1, None, True, True),
        )
