"""FetchSnapshot, API key 59. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

import msgspec

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part, ZERO_UUID


class FetchSnapshotRequest(RequestMessage, kw_only=True):
    """FetchSnapshotRequest: versions 0 to 1, flexible from 0."""

    cluster_id: str | None = None
    replica_id: int = -1
    max_bytes: int = 2147483647
    topics: list[FetchSnapshotRequest.TopicSnapshot] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("cluster_id", "string", (0, 32767), (0, 32767), (0, 32767), 0, None, False, True),
        ("replica_id", "int32", (0, 32767), None, None, -1, -1, False, True),
        ("max_bytes", "int32", (0, 32767), None, None, -1, 2147483647, False, True),
        ("topics", "[]TopicSnapshot", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "FetchSnapshotRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.FETCH_SNAPSHOT

    class SnapshotId(Struct, kw_only=True):
        """A struct of FetchSnapshotRequest."""

        end_offset: int = 0
        epoch: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("end_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class PartitionSnapshot(Struct, kw_only=True):
        """A struct of FetchSnapshotRequest."""

        partition: int = 0
        current_leader_epoch: int = 0
        snapshot_id: FetchSnapshotRequest.SnapshotId = msgspec.field(default_factory=lambda: FetchSnapshotRequest.SnapshotId())
        position: int = 0
        replica_directory_id: bytes = ZERO_UUID

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("current_leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("snapshot_id", "SnapshotId", (0, 32767), None, None, -1, (), False, True),
            ("position", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("replica_directory_id", "uuid", (1, 32767), None, (1, 32767), 0, ZERO_UUID, True, True),
        )

    class TopicSnapshot(Struct, kw_only=True):
        """A struct of FetchSnapshotRequest."""

        name: str = ""
        partitions: list[FetchSnapshotRequest.PartitionSnapshot] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionSnapshot", (0, 32767), None, None, -1, (), False, True),
        )


class FetchSnapshotResponse(ResponseMessage, kw_only=True):
    """FetchSnapshotResponse: versions 0 to 1, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    topics: list[FetchSnapshotResponse.TopicSnapshot] = []
    node_endpoints: list[FetchSnapshotResponse.NodeEndpoint] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, True, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("topics", "[]TopicSnapshot", (0, 32767), None, None, -1, (), False, True),
        ("node_endpoints", "[]NodeEndpoint", (1, 32767), None, (1, 32767), 0, (), False, True),
    )
    NAME: ClassVar[str] = "FetchSnapshotResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.FETCH_SNAPSHOT

    class SnapshotId(Struct, kw_only=True):
        """A struct of FetchSnapshotResponse."""

        end_offset: int = 0
        epoch: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("end_offset", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class LeaderIdAndEpoch(Struct, kw_only=True):
        """A struct of FetchSnapshotResponse."""

        leader_id: int = 0
        leader_epoch: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("leader_id", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("leader_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        )

    class PartitionSnapshot(Struct, kw_only=True):
        """A struct of FetchSnapshotResponse."""

        index: int = 0
        error_code: int = 0
        snapshot_id: FetchSnapshotResponse.SnapshotId = msgspec.field(default_factory=lambda: FetchSnapshotResponse.SnapshotId())
        current_leader: FetchSnapshotResponse.LeaderIdAndEpoch = msgspec.field(default_factory=lambda: FetchSnapshotResponse.LeaderIdAndEpoch())
        size: int = 0
        position: int = 0
        unaligned_records: memoryview = memoryview(b"")

        if TYPE_CHECKING:  # decoded records are a memoryview, but any part can be sent

            def __init__(
                self,
                *,
                index: int = ...,
                error_code: int = ...,
                snapshot_id: FetchSnapshotResponse.SnapshotId = ...,
                current_leader: FetchSnapshotResponse.LeaderIdAndEpoch = ...,
                size: int = ...,
                position: int = ...,
                unaligned_records: Part = ...,
            ) -> None: ...

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("index", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("snapshot_id", "SnapshotId", (0, 32767), None, None, -1, (), False, True),
            ("current_leader", "LeaderIdAndEpoch", (0, 32767), None, (0, 32767), 0, (), False, True),
            ("size", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("position", "int64", (0, 32767), None, None, -1, 0, False, True),
            ("unaligned_records", "records", (0, 32767), None, None, -1, b"", False, True),
        )

    class TopicSnapshot(Struct, kw_only=True):
        """A struct of FetchSnapshotResponse."""

        name: str = ""
        partitions: list[FetchSnapshotResponse.PartitionSnapshot] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]PartitionSnapshot", (0, 32767), None, None, -1, (), False, True),
        )

    class NodeEndpoint(Struct, kw_only=True):
        """A struct of FetchSnapshotResponse."""

        node_id: int = 0
        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("node_id", "int32", (1, 32767), None, None, -1, 0, False, True),
            ("host", "string", (1, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (1, 32767), None, None, -1, 0, False, True),
        )
