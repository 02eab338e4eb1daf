"""ListGroups, API key 16. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class ListGroupsRequest(RequestMessage, kw_only=True):
    """ListGroupsRequest: versions 0 to 5, flexible from 3."""

    states_filter: list[str] = []
    types_filter: list[str] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("states_filter", "[]string", (4, 32767), None, None, -1, (), False, True),
        ("types_filter", "[]string", (5, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ListGroupsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 3
    API_KEY: ClassVar[ApiKey] = ApiKey.LIST_GROUPS


class ListGroupsResponse(ResponseMessage, kw_only=True):
    """ListGroupsResponse: versions 0 to 5, flexible from 3."""

    throttle_time_ms: int = 0
    error_code: int = 0
    groups: list[ListGroupsResponse.ListedGroup] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (1, 32767), None, None, -1, 0, True, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("groups", "[]ListedGroup", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ListGroupsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 3
    API_KEY: ClassVar[ApiKey] = ApiKey.LIST_GROUPS

    class ListedGroup(Struct, kw_only=True):
        """A struct of ListGroupsResponse."""

        group_id: str = ""
        protocol_type: str = ""
        group_state: str = ""
        group_type: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("protocol_type", "string", (0, 32767), None, None, -1, "", False, True),
            ("group_state", "string", (4, 32767), None, None, -1, "", True, True),
            ("group_type", "string", (5, 32767), None, None, -1, "", True, True),
        )
