"""VotersRecord. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

import msgspec

from barnabas.protocol.message import FieldFacts, Message, Struct
from barnabas.protocol.types import ZERO_UUID


class VotersRecord(Message, kw_only=True):
    """VotersRecord: version 0, flexible from 0."""

    version: int = 0
    voters: list[VotersRecord.Voter] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("version", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("voters", "[]Voter", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "VotersRecord"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class Endpoint(Struct, kw_only=True):
        """A struct of VotersRecord."""

        name: str = ""
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (0, 32767), None, None, -1, 0, False, True),
        )

    class KRaftVersionFeature(Struct, kw_only=True):
        """A struct of VotersRecord."""

        min_supported_version: int = 0
        max_supported_version: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("min_supported_version", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("max_supported_version", "int16", (0, 32767), None, None, -1, 0, False, True),
        )

    class Voter(Struct, kw_only=True):
        """A struct of VotersRecord."""

        voter_id: int = 0
        voter_directory_id: bytes = ZERO_UUID
        endpoints: list[VotersRecord.Endpoint] = []
        kraft_version_feature: VotersRecord.KRaftVersionFeature = msgspec.field(default_factory=lambda: VotersRecord.KRaftVersionFeature())

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("voter_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("voter_directory_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("endpoints", "[]Endpoint", (0, 32767), None, None, -1, (), False, True),
            ("kraft_version_feature", "KRaftVersionFeature", (0, 32767), None, None, -1, (), False, True),
        )
