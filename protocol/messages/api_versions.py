"""ApiVersions, API key 18. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class ApiVersionsRequest(RequestMessage, kw_only=True):
    """ApiVersionsRequest: versions 0 to 5, flexible from 3."""

    client_software_name: str = ""
    client_software_version: str = ""
    cluster_id: str | None = None
    node_id: int = -1

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("client_software_name", "string", (3, 32767), None, None, -1, "", True, True),
        ("client_software_version", "string", (3, 32767), None, None, -1, "", True, True),
        ("cluster_id", "string", (5, 32767), (5, 32767), None, -1, None, True, True),
        ("node_id", "int32", (5, 32767), None, None, -1, -1, True, True),
    )
    NAME: ClassVar[str] = "ApiVersionsRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 3
    API_KEY: ClassVar[ApiKey] = ApiKey.API_VERSIONS


class ApiVersionsResponse(ResponseMessage, kw_only=True):
    """ApiVersionsResponse: versions 0 to 5, flexible from 3."""

    error_code: int = 0
    api_keys: list[ApiVersionsResponse.ApiVersion] = []
    throttle_time_ms: int = 0
    supported_features: list[ApiVersionsResponse.SupportedFeatureKey] = []
    finalized_features_epoch: int = -1
    finalized_features: list[ApiVersionsResponse.FinalizedFeatureKey] = []
    zk_migration_ready: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("api_keys", "[]ApiVersion", (0, 32767), None, None, -1, (), False, True),
        ("throttle_time_ms", "int32", (1, 32767), None, None, -1, 0, True, True),
        ("supported_features", "[]SupportedFeatureKey", (3, 32767), None, (3, 32767), 0, (), True, True),
        ("finalized_features_epoch", "int64", (3, 32767), None, (3, 32767), 1, -1, True, True),
        ("finalized_features", "[]FinalizedFeatureKey", (3, 32767), None, (3, 32767), 2, (), True, True),
        ("zk_migration_ready", "bool", (3, 32767), None, (3, 32767), 3, False, True, True),
    )
    NAME: ClassVar[str] = "ApiVersionsResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 5)
    FLEXIBLE_FROM: ClassVar[int | None] = 3
    API_KEY: ClassVar[ApiKey] = ApiKey.API_VERSIONS

    class ApiVersion(Struct, kw_only=True):
        """A struct of ApiVersionsResponse."""

        api_key: int = 0
        min_version: int = 0
        max_version: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("api_key", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("min_version", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("max_version", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class SupportedFeatureKey(Struct, kw_only=True):
        """A struct of ApiVersionsResponse."""

        name: str = ""
        min_version: int = 0
        max_version: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (3, 32767), None, None, -1, "", False, True),
            ("min_version", "int16", (3, 32767), None, None, -1, 0, False, True),
            ("max_version", "int16", (3, 32767), None, None, -1, 0, False, True),
        )

    class FinalizedFeatureKey(Struct, kw_only=True):
        """A struct of ApiVersionsResponse."""

        name: str = ""
        max_version_level: int = 0
        min_version_level: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (3, 32767), None, None, -1, "", False, True),
            ("max_version_level", "int16", (3, 32767), None, None, -1, 0, False, True),
            ("min_version_level", "int16", (3, 32767), None, None, -1, 0, False, True),
        )
