"""ControllerRegistration, API key 70. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import ZERO_UUID


class ControllerRegistrationRequest(RequestMessage, kw_only=True):
    """ControllerRegistrationRequest: version 0, flexible from 0."""

    controller_id: int = 0
    incarnation_id: bytes = ZERO_UUID
    zk_migration_ready: bool = False
    listeners: list[ControllerRegistrationRequest.Listener] = []
    features: list[ControllerRegistrationRequest.Feature] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("controller_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("incarnation_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
        ("zk_migration_ready", "bool", (0, 32767), None, None, -1, False, False, True),
        ("listeners", "[]Listener", (0, 32767), None, None, -1, (), False, True),
        ("features", "[]Feature", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "ControllerRegistrationRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.CONTROLLER_REGISTRATION

    class Listener(Struct, kw_only=True):
        """A struct of ControllerRegistrationRequest."""

        name: str = ""
        host: str = ""
        port: int = 0
        security_protocol: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (0, 32767), None, None, -1, 0, False, True),
            ("security_protocol", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class Feature(Struct, kw_only=True):
        """A struct of ControllerRegistrationRequest."""

        name: str = ""
        min_supported_version: int = 0
        max_supported_version: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("min_supported_version", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("max_supported_version", "int16", (0, 32767), None, None, -1, 0, False, True),
        )


class ControllerRegistrationResponse(ResponseMessage, kw_only=True):
    """ControllerRegistrationResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = ""

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
    )
    NAME: ClassVar[str] = "ControllerRegistrationResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.CONTROLLER_REGISTRATION
