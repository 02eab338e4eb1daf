"""DescribeMirrorLinks, API key 20002. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class DescribeMirrorLinksRequest(RequestMessage, kw_only=True):
    """DescribeMirrorLinksRequest: version 0, flexible from 0."""

    links: list[str] | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("links", "[]string", (0, 32767), (0, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "DescribeMirrorLinksRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_MIRROR_LINKS


class DescribeMirrorLinksResponse(ResponseMessage, kw_only=True):
    """DescribeMirrorLinksResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = None
    cluster_id: str = ""
    metadata_offset: int = 0
    links: list[DescribeMirrorLinksResponse.Link] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("cluster_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("metadata_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        ("links", "[]Link", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "DescribeMirrorLinksResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.DESCRIBE_MIRROR_LINKS

    class Partition(Struct, kw_only=True):
        """A struct of DescribeMirrorLinksResponse."""

        partition_index: int = 0
        leader_id: int = -1
        stop_reason: int = 0
        stop_offset: int = -1
        stop_detail: str = ""
        end_offset: int = -1
        last_source_epoch: int = -1
        has_progress: bool = False
        source_end_offset: int = -1
        copied_offset: int = -1
        lag_records: int = -1
        lag_ms: int = -1
        ms_since_contact: int = -1
        open_transactions: int = 0
        problem: str = ""
        start_offset: int = -1
        source_start_offset: int = -1
        was_compacted: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition_index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_id", "int32", (0, 32767), None, None, -1, -1, False, True),
            ("stop_reason", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("stop_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("stop_detail", "string", (0, 32767), None, None, -1, "", False, True),
            ("end_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("last_source_epoch", "int32", (0, 32767), None, None, -1, -1, False, True),
            ("has_progress", "bool", (0, 32767), None, None, -1, False, False, True),
            ("source_end_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("copied_offset", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("lag_records", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("lag_ms", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("ms_since_contact", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("open_transactions", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("problem", "string", (0, 32767), None, None, -1, "", False, True),
            ("start_offset", "int64", (0, 32767), None, (0, 32767), 0, -1, True, True),
            ("source_start_offset", "int64", (0, 32767), None, (0, 32767), 1, -1, True, True),
            ("was_compacted", "bool", (0, 32767), None, (0, 32767), 2, False, True, True),
        )

    class Topic(Struct, kw_only=True):
        """A struct of DescribeMirrorLinksResponse."""

        name: str = ""
        topic_id: bytes = ZERO_UUID
        source_topic_id: bytes = ZERO_UUID
        state: int = 0
        partitions: list[DescribeMirrorLinksResponse.Partition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("source_topic_id", "uuid", (0, 32767), None, None, -1, ZERO_UUID, False, True),
            ("state", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("partitions", "[]Partition", (0, 32767), None, None, -1, (), False, True),
        )

    class Reader(Struct, kw_only=True):
        """A struct of DescribeMirrorLinksResponse."""

        group_id: str = ""
        topics: list[str] = []
        problem: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("topics", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("problem", "string", (0, 32767), None, None, -1, "", False, True),
        )

    class Link(Struct, kw_only=True):
        """A struct of DescribeMirrorLinksResponse."""

        name: str = ""
        bootstrap_servers: str = ""
        source_cluster_id: str = ""
        topic_patterns: list[str] = []
        excluded_topics: list[str] = []
        groups: list[str] = []
        acls: bool = False
        schemas: bool = False
        paused: bool = False
        throttle: int = 0
        replication_factor: int = 0
        sync_interval_ms: int = 0
        is_closing: bool = False
        follower_id: int = -1
        ms_since_sync: int = -1
        problems: list[str] = []
        topics: list[DescribeMirrorLinksResponse.Topic] = []
        knows_readers: bool = False
        left_behind: list[DescribeMirrorLinksResponse.Reader] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("bootstrap_servers", "string", (0, 32767), None, None, -1, "", False, True),
            ("source_cluster_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("topic_patterns", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("excluded_topics", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("groups", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("acls", "bool", (0, 32767), None, None, -1, False, False, True),
            ("schemas", "bool", (0, 32767), None, None, -1, False, False, True),
            ("paused", "bool", (0, 32767), None, None, -1, False, False, True),
            ("throttle", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("replication_factor", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("sync_interval_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("is_closing", "bool", (0, 32767), None, None, -1, False, False, True),
            ("follower_id", "int32", (0, 32767), None, None, -1, -1, False, True),
            ("ms_since_sync", "int64", (0, 32767), None, None, -1, -1, False, True),
            ("problems", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("topics", "[]Topic", (0, 32767), None, None, -1, (), False, True),
            ("knows_readers", "bool", (0, 32767), None, (0, 32767), 0, False, True, True),
            ("left_behind", "[]Reader", (0, 32767), None, (0, 32767), 1, (), True, True),
        )
