"""DescribeGroups, API key 15. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class DescribeGroupsRequest(RequestMessage, kw_only=True):
    """DescribeGroupsRequest: versions 0 to 6, flexible from 5."""

    groups: list[str] = []
    include_authorized_operations: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("groups", "[]string", (0, 32767), None, None, -1, (), False, True),
        ("include_authorized_operations", "bool", (3, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "DescribeGroupsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 6)
    FLEXIBLE_FROM: ClassVar[int | None] = 5
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_GROUPS


class DescribeGroupsResponse(ResponseMessage, kw_only=True):
    """DescribeGroupsResponse: versions 0 to 6, flexible from 5."""

    throttle_time_ms: int = 0
    groups: list[DescribeGroupsResponse.DescribedGroup] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (1, 32767), None, None, -1, 0, True, True),
        ("groups", "[]DescribedGroup", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeGroupsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 6)
    FLEXIBLE_FROM: ClassVar[int | None] = 5
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_GROUPS

    class DescribedGroupMember(Struct, kw_only=True):
        """A struct of DescribeGroupsResponse."""

        member_id: str = ""
        group_instance_id: str | None = None
        client_id: str = ""
        client_host: str = ""
        member_metadata: bytes = b""
        member_assignment: bytes = b""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("member_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("group_instance_id", "string", (4, 32767), (4, 32767), None, -1, None, True, True),
            ("client_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("client_host", "string", (0, 32767), None, None, -1, "", False, True),
            ("member_metadata", "bytes", (0, 32767), None, None, -1, b"", False, True),
            ("member_assignment", "bytes", (0, 32767), None, None, -1, b"", False, True),
        )

    class DescribedGroup(Struct, kw_only=True):
        """A struct of DescribeGroupsResponse."""

        error_code: int = 0
        error_message: str | None = None
        group_id: str = ""
        group_state: str = ""
        protocol_type: str = ""
        protocol_data: str = ""
        members: list[DescribeGroupsResponse.DescribedGroupMember] = []
        authorized_operations: int = -2147483648

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (6, 32767), (6, 32767), None, -1, None, False, True),
            ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("group_state", "string", (0, 32767), None, None, -1, "", False, True),
            ("protocol_type", "string", (0, 32767), None, None, -1, "", False, True),
            ("protocol_data", "string", (0, 32767), None, None, -1, "", False, True),
            ("members", "[]DescribedGroupMember", (0, 32767), None, None, -1, (), False, True),
            ("authorized_operations", "int32", (3, 32767), None, None, -1, -2147483648, False, True),
        )
