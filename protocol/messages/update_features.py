"""UpdateFeatures, API key 57. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class UpdateFeaturesRequest(RequestMessage, kw_only=True):
    """UpdateFeaturesRequest: versions 0 to 2, flexible from 0."""

    timeout_ms: int = 60000
    feature_updates: list[UpdateFeaturesRequest.FeatureUpdateKey] = []
    validate_only: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("timeout_ms", "int32", (0, 32767), None, None, -1, 60000, False, True),
        ("feature_updates", "[]FeatureUpdateKey", (0, 32767), None, None, -1, (), False, True),
        ("validate_only", "bool", (1, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "UpdateFeaturesRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.UPDATE_FEATURES

    class FeatureUpdateKey(Struct, kw_only=True):
        """A struct of UpdateFeaturesRequest."""

        feature: str = ""
        max_version_level: int = 0
        allow_downgrade: bool = False
        upgrade_type: int = 1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("feature", "string", (0, 32767), None, None, -1, "", False, True),
            ("max_version_level", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("allow_downgrade", "bool", (0, 0), None, None, -1, False, False, True),
            ("upgrade_type", "int8", (1, 32767), None, None, -1, 1, False, True),
        )


class UpdateFeaturesResponse(ResponseMessage, kw_only=True):
    """UpdateFeaturesResponse: versions 0 to 2, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = ""
    results: list[UpdateFeaturesResponse.UpdatableFeatureResult] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("results", "[]UpdatableFeatureResult", (0, 1), None, None, -1, (), True, True),
    )
    NAME: ClassVar[str] = "UpdateFeaturesResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 2)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.UPDATE_FEATURES

    class UpdatableFeatureResult(Struct, kw_only=True):
        """A struct of UpdateFeaturesResponse."""

        feature: str = ""
        error_code: int = 0
        error_message: str | None = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("feature", "string", (0, 32767), None, None, -1, "", False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        )
