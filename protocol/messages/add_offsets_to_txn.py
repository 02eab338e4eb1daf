"""AddOffsetsToTxn, API key 25. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage


class AddOffsetsToTxnRequest(RequestMessage, kw_only=True):
    """AddOffsetsToTxnRequest: versions 0 to 4, flexible from 3."""

    transactional_id: str = ""
    producer_id: int = 0
    producer_epoch: int = 0
    group_id: str = ""

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("transactional_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("producer_epoch", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
    )
    NAME: ClassVar[str] = "AddOffsetsToTxnRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 4)
    FLEXIBLE_FROM: ClassVar[int | None] = 3
    API_KEY: ClassVar[ApiKey] = ApiKey.ADD_OFFSETS_TO_TXN


class AddOffsetsToTxnResponse(ResponseMessage, kw_only=True):
    """AddOffsetsToTxnResponse: versions 0 to 4, flexible from 3."""

    throttle_time_ms: int = 0
    error_code: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "AddOffsetsToTxnResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 4)
    FLEXIBLE_FROM: ClassVar[int | None] = 3
    API_KEY: ClassVar[ApiKey] = ApiKey.ADD_OFFSETS_TO_TXN
