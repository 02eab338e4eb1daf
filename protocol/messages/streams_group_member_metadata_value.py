"""StreamsGroupMemberMetadataValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct


class StreamsGroupMemberMetadataValue(Message, kw_only=True):
    """StreamsGroupMemberMetadataValue: version 0, flexible from 0."""

    instance_id: str | None = ""
    rack_id: str | None = ""
    client_id: str = ""
    client_host: str = ""
    rebalance_timeout_ms: int = -1
    topology_epoch: int = 0
    process_id: str = ""
    user_endpoint: StreamsGroupMemberMetadataValue.Endpoint | None = None
    client_tags: list[StreamsGroupMemberMetadataValue.KeyValue] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("instance_id", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("rack_id", "string", (0, 32767), (0, 32767), None, -1, "", False, True),
        ("client_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("client_host", "string", (0, 32767), None, None, -1, "", False, True),
        ("rebalance_timeout_ms", "int32", (0, 32767), None, None, -1, -1, False, True),
        ("topology_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("process_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("user_endpoint", "Endpoint", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("client_tags", "[]KeyValue", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupMemberMetadataValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class Endpoint(Struct, kw_only=True):
        """A struct of StreamsGroupMemberMetadataValue."""

        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (0, 32767), None, None, -1, 0, False, True),
        )

    class KeyValue(Struct, kw_only=True):
        """A struct of StreamsGroupMemberMetadataValue."""

        key: str = ""
        value: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("key", "string", (0, 32767), None, None, -1, "", False, True),
            ("value", "string", (0, 32767), None, None, -1, "", False, True),
        )
