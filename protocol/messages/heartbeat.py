"""Heartbeat, API key 12. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage


class HeartbeatRequest(RequestMessage, kw_only=True):
    """HeartbeatRequest: versions 0 to 4, flexible from 4."""

    group_id: str = ""
    generation_id: int = 0
    member_id: str = ""
    group_instance_id: str | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("generation_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("member_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("group_instance_id", "string", (3, 32767), (3, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "HeartbeatRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 4)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.HEARTBEAT


class HeartbeatResponse(ResponseMessage, kw_only=True):
    """HeartbeatResponse: versions 0 to 4, flexible from 4."""

    throttle_time_ms: int = 0
    error_code: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (1, 32767), None, None, -1, 0, True, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "HeartbeatResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 4)
    FLEXIBLE_FROM: ClassVar[int | None] = 4
    API_KEY: ClassVar[ApiKey] = ApiKey.HEARTBEAT
