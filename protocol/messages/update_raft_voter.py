"""UpdateRaftVoter, API key 82. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

import msgspec

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import ZERO_UUID


class UpdateRaftVoterRequest(RequestMessage, kw_only=True):
    """UpdateRaftVoterRequest: version 0, flexible from 0."""

    cluster_id: str | None = ""
    current_leader_epoch: int = 0
    voter_id: int = 0
    voter_directory_id: bytes = ZERO_UUID
    listeners: list[UpdateRaftVoterRequest.Listener] = []
    kraft_version_feature: UpdateRaftVoterRequest.KRaftVersionFeature = msgspec.field(default_factory=lambda: UpdateRaftVoterRequest.KRaftVersionFeature())

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("cluster_id", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("current_leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("voter_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("voter_directory_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
        ("listeners", "[]Listener", (0, 32767), None, None, -1, (), False, True),
        ("kraft_version_feature", "KRaftVersionFeature", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "UpdateRaftVoterRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.UPDATE_RAFT_VOTER

    class Listener(Struct, kw_only=True):
        """A struct of UpdateRaftVoterRequest."""

        name: str = ""
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (0, 32767), None, None, -1, 0, False, True),
        )

    class KRaftVersionFeature(Struct, kw_only=True):
        """A struct of UpdateRaftVoterRequest."""

        min_supported_version: int = 0
        max_supported_version: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("min_supported_version", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("max_supported_version", "int16", (0, 32767), None, None, -1, 0, False, True),
        )


class UpdateRaftVoterResponse(ResponseMessage, kw_only=True):
    """UpdateRaftVoterResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    current_leader: UpdateRaftVoterResponse.CurrentLeader = msgspec.field(default_factory=lambda: UpdateRaftVoterResponse.CurrentLeader())

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("current_leader", "CurrentLeader", (0, 32767), None, (0, 32767), 0, (), False, True),
    )
    NAME: ClassVar[str] = "UpdateRaftVoterResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.UPDATE_RAFT_VOTER

    class CurrentLeader(Struct, kw_only=True):
        """A struct of UpdateRaftVoterResponse."""

        leader_id: int = -1
        leader_epoch: int = -1
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("leader_id", "int32", (0, 32767), None, None, -1, -1, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, -1, False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "int32", (0, 32767), None, None, -1, 0, False, True),
        )
