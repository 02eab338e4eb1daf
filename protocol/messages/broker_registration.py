"""BrokerRegistration, API key 62. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import ZERO_UUID


class BrokerRegistrationRequest(RequestMessage, kw_only=True):
    """BrokerRegistrationRequest: versions 0 to 4, flexible from 0."""

    broker_id: int = 0
    cluster_id: str = ""
    incarnation_id: bytes = ZERO_UUID
    listeners: list[BrokerRegistrationRequest.Listener] = []
    features: list[BrokerRegistrationRequest.Feature] = []
    rack: str | None = ""
    is_migrating_zk_broker: bool = False
    log_dirs: list[bytes] = []
    previous_broker_epoch: int = -1
    host_id: str = ""

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("broker_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("cluster_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("incarnation_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
        ("listeners", "[]Listener", (0, 32767), None, None, -1, (), False, True),
        ("features", "[]Feature", (0, 32767), None, None, -1, (), False, True),
        ("rack", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("is_migrating_zk_broker", "bool", (1, 32767), None, None, -1, False, False, True),
        ("log_dirs", "[]uuid", (2, 32767), None, None, -1, (), True, True),
        ("previous_broker_epoch", "int64", (3, 32767), None, None, -1, -1, True, True),
        ("host_id", "string", (0, 32767), None, (0, 32767), 10000, "", True, True),
    )
    NAME: ClassVar[str] = "BrokerRegistrationRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 4)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.BROKER_REGISTRATION

    class Listener(Struct, kw_only=True):
        """A struct of BrokerRegistrationRequest."""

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
        """A struct of BrokerRegistrationRequest."""

        name: str = ""
        min_supported_version: int = 0
        max_supported_version: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("min_supported_version", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("max_supported_version", "int16", (0, 32767), None, None, -1, 0, False, True),
        )


class BrokerRegistrationResponse(ResponseMessage, kw_only=True):
    """BrokerRegistrationResponse: versions 0 to 4, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    broker_epoch: int = -1

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("broker_epoch", "int64", (0, 32767), None, None, -1, -1, False, True),
    )
    NAME: ClassVar[str] = "BrokerRegistrationResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 4)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.BROKER_REGISTRATION
