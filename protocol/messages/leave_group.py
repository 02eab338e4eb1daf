"""LeaveGroup, API key 13. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class LeaveGroupRequest(RequestMessage, kw_only=True):
    """LeaveGroupRequest: versions 0 to 5, flexible from 4."""

    group_id: str = ""
    member_id: str = ""
    members: list[LeaveGroupRequest.MemberIdentity] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("member_id", "string", (0, 2), None, None, -1, "", False, True),
        ("members", "[]MemberIdentity", (3, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "LeaveGroupRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.LEAVE_GROUP

    class MemberIdentity(Struct, kw_only=True):
        """A struct of LeaveGroupRequest."""

        member_id: str = ""
        group_instance_id: str | None = None
        reason: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("member_id", "string", (3, 32767), None, None, -1, "", False, True),
            ("group_instance_id", "string", (3, 32767), (3, 32767), None, -1, None, False, True),
            ("reason", "string", (5, 32767), (5, 32767), None, -1, None, True, True),
        )


class LeaveGroupResponse(ResponseMessage, kw_only=True):
    """LeaveGroupResponse: versions 0 to 5, flexible from 4."""

    throttle_time_ms: int = 0
    error_code: int = 0
    members: list[LeaveGroupResponse.MemberResponse] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (1, 32767), None, None, -1, 0, True, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("members", "[]MemberResponse", (3, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "LeaveGroupResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.LEAVE_GROUP

    class MemberResponse(Struct, kw_only=True):
        """A struct of LeaveGroupResponse."""

        member_id: str = ""
        group_instance_id: str | None = ""
        error_code: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("member_id", "string", (3, 32767), None, None, -1, "", False, True),
            ("group_instance_id", "string", (3, 32767), (3, 32767), None, -1, "", False, True),
            ("error_code", "int16", (3, 32767), None, None, -1, 0, False, True),
        )
