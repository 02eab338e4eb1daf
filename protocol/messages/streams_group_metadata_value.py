"""StreamsGroupMetadataValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct


class StreamsGroupMetadataValue(Message, kw_only=True):
    """StreamsGroupMetadataValue: version 0, flexible from 0."""

    epoch: int = 0
    metadata_hash: int = 0
    validated_topology_epoch: int = -1
    last_assignment_configs: list[StreamsGroupMetadataValue.LastAssignmentConfig] | None = []
    stored_description_topology_epoch: int = -1
    failed_description_topology_epoch: int = -1

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("metadata_hash", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("validated_topology_epoch", "int32", (0, 32767), None, (0, 32767), 0, -1, False, True),
        ("last_assignment_configs", "[]LastAssignmentConfig", (0, 32767), (0, 32767), (0, 32767), 1, (), False, True),
        ("stored_description_topology_epoch", "int32", (0, 32767), None, (0, 32767), 2, -1, False, True),
        ("failed_description_topology_epoch", "int32", (0, 32767), None, (0, 32767), 3, -1, False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupMetadataValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class LastAssignmentConfig(Struct, kw_only=True):
        """A struct of StreamsGroupMetadataValue."""

        key: str = ""
        value: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("key", "string", (0, 32767), None, None, -1, "", False, True),
            ("value", "string", (0, 32767), None, None, -1, "", False, True),
        )
