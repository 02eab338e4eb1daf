"""HoldCommits, API key 20010. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage


class HoldCommitsRequest(RequestMessage, kw_only=True):
    """HoldCommitsRequest: version 0, flexible from 0."""

    release: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("release", "int64", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "HoldCommitsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.HOLD_COMMITS


class HoldCommitsResponse(ResponseMessage, kw_only=True):
    """HoldCommitsResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    hold: int = 0
    coordinators: list[int] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("hold", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("coordinators", "[]int32", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "HoldCommitsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.HOLD_COMMITS
