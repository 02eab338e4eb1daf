"""SyncMirrorLink, API key 20004. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class SyncMirrorLinkRequest(RequestMessage, kw_only=True):
    """SyncMirrorLinkRequest: version 0, flexible from 0."""

    link: str = ""
    inspects: bool = False
    timeout_ms: int = 0

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("link", "string", (0, 32767), None, None, -1, "", False, True),
        ("inspects", "bool", (0, 32767), None, None, -1, False, False, True),
        ("timeout_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
    )
    NAME: ClassVar[str] = "SyncMirrorLinkRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.SYNC_MIRROR_LINK


class SyncMirrorLinkResponse(ResponseMessage, kw_only=True):
    """SyncMirrorLinkResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = None
    problems: list[str] = []
    partitions: list[SyncMirrorLinkResponse.Partition] = []
    groups: list[SyncMirrorLinkResponse.Group] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("problems", "[]string", (0, 32767), None, None, -1, (), False, True),
        ("partitions", "[]Partition", (0, 32767), None, None, -1, (), False, True),
        ("groups", "[]Group", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "SyncMirrorLinkResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.SYNC_MIRROR_LINK

    class Producer(Struct, kw_only=True):
        """A struct of SyncMirrorLinkResponse."""

        producer_id: int = 0
        last_timestamp: int = 0
        is_in_transaction: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("producer_id", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("last_timestamp", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("is_in_transaction", "bool", (0, 32767), None, None, -1, False, False, True),
        )

    class Partition(Struct, kw_only=True):
        """A struct of SyncMirrorLinkResponse."""

        topic: str = ""
        partition_index: int = 0
        end_offset: int = -1
        stable_offset: int = -1
        producers: list[SyncMirrorLinkResponse.Producer] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("end_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("stable_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("producers", "[]Producer", (0, 32767), None, None, -1, (), False, True),
        )

    class Offset(Struct, kw_only=True):
        """A struct of SyncMirrorLinkResponse."""

        topic: str = ""
        partition_index: int = 0
        source_offset: int = 0
        local_offset: int = -1

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("source_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("local_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
        )

    class Group(Struct, kw_only=True):
        """A struct of SyncMirrorLinkResponse."""

        group_id: str = ""
        is_active_at_source: bool = False
        is_active_here: bool = False
        offsets: list[SyncMirrorLinkResponse.Offset] = []
        is_share: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("is_active_at_source", "bool", (0, 32767), None, None, -1, False, False, True),
            ("is_active_here", "bool", (0, 32767), None, None, -1, False, False, True),
            ("offsets", "[]Offset", (0, 32767), None, None, -1, (), False, True),
            ("is_share", "bool", (0, 32767), None, (0, 32767), 0, False, True, True),
        )
