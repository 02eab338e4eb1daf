"""LeaderChangeMessage. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct
from barnabas.protocol.types import ZERO_UUID


class LeaderChangeMessage(Message, kw_only=True):
    """LeaderChangeMessage: versions 0 to 1, flexible from 0."""

    version: int = 0
    leader_id: int = 0
    voters: list[LeaderChangeMessage.Voter] = []
    granting_voters: list[LeaderChangeMessage.Voter] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("version", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("voters", "[]Voter", (0, 32767), None, None, -1, (), False, True),
        ("granting_voters", "[]Voter", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "LeaderChangeMessage"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class Voter(Struct, kw_only=True):
        """A struct of LeaderChangeMessage."""

        voter_id: int = 0
        voter_directory_id: bytes = ZERO_UUID

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("voter_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("voter_directory_id", "uuid", (1, 32767), None, None, -1, ZERO_UUID, False, True),
        )
