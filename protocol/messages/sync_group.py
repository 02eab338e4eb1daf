"""SyncGroup, API key 14. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class SyncGroupRequest(RequestMessage, kw_only=True):
    """SyncGroupRequest: versions 0 to 5, flexible from 4."""

    group_id: str = ""
    generation_id: int = 0
    member_id: str = ""
    group_instance_id: str | None = None
    protocol_type: str | None = None
    protocol_name: str | None = None
    assignments: list[SyncGroupRequest.SyncGroupRequestAssignment] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("generation_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("member_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("group_instance_id", "string", (3, 32767), (3, 32767), None, -1, None, False, True),
        ("protocol_type", "string", (5, 32767), (5, 32767), None, -1, None, True, True),
        ("protocol_name", "string", (5, 32767), (5, 32767), None, -1, None, True, True),
        ("assignments", "[]SyncGroupRequestAssignment", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "SyncGroupRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.SYNC_GROUP

    class SyncGroupRequestAssignment(Struct, kw_only=True):
        """A struct of SyncGroupRequest."""

        member_id: str = ""
        assignment: bytes = b""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("member_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("assignment", "bytes", (0, 32767), None, None, -1, b"", False, True),
        )


class SyncGroupResponse(ResponseMessage, kw_only=True):
    """SyncGroupResponse: versions 0 to 5, flexible from 4."""

    throttle_time_ms: int = 0
    error_code: int = 0
    protocol_type: str | None = None
    protocol_name: str | None = None
    assignment: bytes = b""

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (1, 32767), None, None, -1, 0, True, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("protocol_type", "string", (5, 32767), (5, 32767), None, -1, None, True, True),
        ("protocol_name", "string", (5, 32767), (5, 32767), None, -1, None, True, True),
        ("assignment", "bytes", (0, 32767), None, None, -1, b"", False, True),
    )
    NAME: ClassVar[str] = "SyncGroupResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.SYNC_GROUP
