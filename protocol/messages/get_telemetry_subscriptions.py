"""GetTelemetrySubscriptions, API key 71. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage
from barnabas.protocol.types import ZERO_UUID


class GetTelemetrySubscriptionsRequest(RequestMessage, kw_only=True):
    """GetTelemetrySubscriptionsRequest: version 0, flexible from 0."""

    client_instance_id: bytes = ZERO_UUID

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("client_instance_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
    )
    NAME: ClassVar[str] = "GetTelemetrySubscriptionsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.GET_TELEMETRY_SUBSCRIPTIONS


class GetTelemetrySubscriptionsResponse(ResponseMessage, kw_only=True):
    """GetTelemetrySubscriptionsResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    client_instance_id: bytes = ZERO_UUID
    subscription_id: int = 0
    accepted_compression_types: list[int] = []
    push_interval_ms: int = 0
    telemetry_max_bytes: int = 0
    delta_temporality: bool = False
    requested_metrics: list[str] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("client_instance_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
        ("subscription_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("accepted_compression_types", "[]int8", (0, 32767), None, None, -1, (), False, True),
        ("push_interval_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("telemetry_max_bytes", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("delta_temporality", "bool", (0, 32767), None, None, -1, False, False, True),
        ("requested_metrics", "[]string", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "GetTelemetrySubscriptionsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.GET_TELEMETRY_SUBSCRIPTIONS
