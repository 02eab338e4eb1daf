"""ConsumerGroupMemberMetadataValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

import msgspec

from barnabas.protocol.message import FieldFacts, Message, Struct


class ConsumerGroupMemberMetadataValue(Message, kw_only=True):
    """ConsumerGroupMemberMetadataValue: version 0, flexible from 0."""

    instance_id: str | None = ""
    rack_id: str | None = ""
    client_id: str = ""
    client_host: str = ""
    subscribed_topic_names: list[str] = []
    subscribed_topic_regex: str | None = ""
    rebalance_timeout_ms: int = -1
    server_assignor: str | None = ""
    classic_member_metadata: ConsumerGroupMemberMetadataValue.ClassicMemberMetadata | None = msgspec.field(default_factory=lambda: ConsumerGroupMemberMetadataValue.ClassicMemberMetadata())

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("instance_id", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("rack_id", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("client_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("client_host", "string", (0, 32767), None, None, -1, "", False, True),
        ("subscribed_topic_names", "[]string", (0, 32767), None, None, -1, (), False, True),
        ("subscribed_topic_regex", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("rebalance_timeout_ms", "int32", (0, 32767), None, None, -1, -1, False, True),
        ("server_assignor", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("classic_member_metadata", "ClassicMemberMetadata", (0, 32767), (0, 32767), (0, 32767), 0, (), False, True),
    )
    NAME: ClassVar[str] = "ConsumerGroupMemberMetadataValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class ClassicProtocol(Struct, kw_only=True):
        """A struct of ConsumerGroupMemberMetadataValue."""

        name: str = ""
        metadata: bytes = b""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("metadata", "bytes", (0, 32767), None, None, -1, b"", False, True),
        )

    class ClassicMemberMetadata(Struct, kw_only=True):
        """A struct of ConsumerGroupMemberMetadataValue."""

        session_timeout_ms: int = 0
        supported_protocols: list[ConsumerGroupMemberMetadataValue.ClassicProtocol] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("session_timeout_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("supported_protocols", "[]ClassicProtocol", (0, 32767), None, None, -1, (), False, True),
        )
