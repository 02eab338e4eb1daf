"""ReadReplica, API key 20007. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import ZERO_UUID


class ReadReplicaRequest(RequestMessage, kw_only=True):
    """ReadReplicaRequest: version 0, flexible from 0."""

    topic_id: bytes = ZERO_UUID
    partition: int = 0
    offset: int = 0
    checks_only: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
        ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("checks_only", "bool", (0, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "ReadReplicaRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.READ_REPLICA


class ReadReplicaResponse(ResponseMessage, kw_only=True):
    """ReadReplicaResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    batches: bytes = b""
    next_offset: int = 0
    is_missing: bool = False
    log_start_offset: int = 0
    log_end_offset: int = 0
    last_epoch: int = 0
    reached: int = -1
    is_exact: bool = False
    waits_for: str = ""
    removed_below: int = 0
    syncs: bool = False
    epochs: list[ReadReplicaResponse.Epoch] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("batches", "bytes", (0, 32767), None, None, -1, b"", False, True),
        ("next_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("is_missing", "bool", (0, 32767), None, None, -1, False, False, True),
        ("log_start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("log_end_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("last_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("reached", "int64", (0, 32767), None, None, -1, -1, False, True),
        ("is_exact", "bool", (0, 32767), None, None, -1, False, False, True),
        ("waits_for", "string", (0, 32767), None, None, -1, "", False, True),
        ("removed_below", "int64", (0, 32767), None, (0, 32767), 0, 0, False, True),
        ("syncs", "bool", (0, 32767), None, (0, 32767), 1, False, False, True),
        ("epochs", "[]Epoch", (0, 32767), None, (0, 32767), 2, (), False, True),
    )
    NAME: ClassVar[str] = "ReadReplicaResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.READ_REPLICA

    class Epoch(Struct, kw_only=True):
        """A struct of ReadReplicaResponse."""

        leader_epoch: int = 0
        start_offset: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("start_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        )
