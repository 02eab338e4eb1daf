"""AddRaftVoter, API key 80. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import ZERO_UUID


class AddRaftVoterRequest(RequestMessage, kw_only=True):
    """AddRaftVoterRequest: versions 0 to 1, flexible from 0."""

    cluster_id: str | None = ""
    timeout_ms: int = 0
    voter_id: int = 0
    voter_directory_id: bytes = ZERO_UUID
    listeners: list[AddRaftVoterRequest.Listener] = []
    ack_when_committed: bool = True

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("cluster_id", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("timeout_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("voter_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("voter_directory_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
        ("listeners", "[]Listener", (0, 32767), None, None, -1, (), False, True),
        ("ack_when_committed", "bool", (1, 32767), None, None, -1, True, False, True),
    )
    NAME: ClassVar[str] = "AddRaftVoterRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ADD_RAFT_VOTER

    class Listener(Struct, kw_only=True):
        """A struct of AddRaftVoterRequest."""

        name: str = ""
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (0, 32767), None, None, -1, 0, False, True),
        )


class AddRaftVoterResponse(ResponseMessage, kw_only=True):
    """AddRaftVoterResponse: versions 0 to 1, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = ""

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, "", True, True),
    )
    NAME: ClassVar[str] = "AddRaftVoterResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.ADD_RAFT_VOTER
