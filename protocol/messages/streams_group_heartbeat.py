"""StreamsGroupHeartbeat, API key 88. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

import msgspec

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct
from barnabas.protocol.types import Part


class StreamsGroupHeartbeatRequest(RequestMessage, kw_only=True):
    """StreamsGroupHeartbeatRequest: versions 0 to 1, flexible from 0."""

    group_id: str = ""
    member_id: str = ""
    member_epoch: int = 0
    endpoint_information_epoch: int = 0
    instance_id: str | None = None
    rack_id: str | None = None
    rebalance_timeout_ms: int = -1
    topology: StreamsGroupHeartbeatRequest.Topology | None = None
    active_tasks: list[StreamsGroupHeartbeatRequest.TaskIds] | None = None
    standby_tasks: list[StreamsGroupHeartbeatRequest.TaskIds] | None = None
    warmup_tasks: list[StreamsGroupHeartbeatRequest.TaskIds] | None = None
    process_id: str | None = None
    user_endpoint: StreamsGroupHeartbeatRequest.Endpoint | None = None
    client_tags: list[StreamsGroupHeartbeatRequest.KeyValue] | None = None
    task_offsets: list[StreamsGroupHeartbeatRequest.TaskOffset] | None = None
    task_end_offsets: list[StreamsGroupHeartbeatRequest.TaskOffset] | None = None
    shutdown_application: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("member_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("member_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("endpoint_information_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("instance_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("rack_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("rebalance_timeout_ms", "int32", (0, 32767), None, None, -1, -1, False, True),
        ("topology", "Topology", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("active_tasks", "[]TaskIds", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("standby_tasks", "[]TaskIds", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("warmup_tasks", "[]TaskIds", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("process_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("user_endpoint", "Endpoint", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("client_tags", "[]KeyValue", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("task_offsets", "[]TaskOffset", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("task_end_offsets", "[]TaskOffset", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("shutdown_application", "bool", (0, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupHeartbeatRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.STREAMS_GROUP_HEARTBEAT

    class KeyValue(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatRequest."""

        key: str = ""
        value: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("key", "string", (0, 32767), None, None, -1, "", False, True),
            ("value", "string", (0, 32767), None, None, -1, "", False, True),
        )

    class TopicInfo(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatRequest."""

        name: str = ""
        partitions: int = 0
        replication_factor: int = 0
        topic_configs: list[StreamsGroupHeartbeatRequest.KeyValue] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replication_factor", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("topic_configs", "[]KeyValue", (0, 32767), None, None, -1, (), False, True),
        )

    class CopartitionGroup(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatRequest."""

        source_topics: list[int] = []
        source_topic_regex: list[int] = []
        repartition_source_topics: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("source_topics", "[]int16", (0, 32767), None, None, -1, (), False, True),
            ("source_topic_regex", "[]int16", (0, 32767), None, None, -1, (), False, True),
            ("repartition_source_topics", "[]int16", (0, 32767), None, None, -1, (), False, True),
        )

    class Subtopology(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatRequest."""

        subtopology_id: str = ""
        source_topics: list[str] = []
        source_topic_regex: list[str] = []
        state_changelog_topics: list[StreamsGroupHeartbeatRequest.TopicInfo] = []
        repartition_sink_topics: list[str] = []
        repartition_source_topics: list[StreamsGroupHeartbeatRequest.TopicInfo] = []
        copartition_groups: list[StreamsGroupHeartbeatRequest.CopartitionGroup] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("source_topics", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("source_topic_regex", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("state_changelog_topics", "[]TopicInfo", (0, 32767), None, None, -1, (), False, True),
            ("repartition_sink_topics", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("repartition_source_topics", "[]TopicInfo", (0, 32767), None, None, -1, (), False, True),
            ("copartition_groups", "[]CopartitionGroup", (0, 32767), None, None, -1, (), False, True),
        )

    class Topology(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatRequest."""

        epoch: int = 0
        subtopologies: list[StreamsGroupHeartbeatRequest.Subtopology] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("subtopologies", "[]Subtopology", (0, 32767), None, None, -1, (), False, True),
        )

    class TaskIds(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatRequest."""

        subtopology_id: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class Endpoint(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatRequest."""

        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (0, 32767), None, None, -1, 0, False, True),
        )

    class TaskOffset(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatRequest."""

        subtopology_id: str = ""
        partition: int = 0
        offset: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        )


class StreamsGroupHeartbeatResponse(ResponseMessage, kw_only=True):
    """StreamsGroupHeartbeatResponse: versions 0 to 1, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = None
    member_id: str = ""
    member_epoch: int = 0
    heartbeat_interval_ms: int = 0
    acceptable_recovery_lag_legacy: int = 0
    task_offset_interval_ms: int = 0
    acceptable_recovery_lag: int = -1
    status: list[StreamsGroupHeartbeatResponse.Status] | None = []
    active_tasks: list[StreamsGroupHeartbeatResponse.TaskIds] | None = None
    standby_tasks: list[StreamsGroupHeartbeatResponse.TaskIds] | None = None
    warmup_tasks: list[StreamsGroupHeartbeatResponse.TaskIds] | None = None
    topology_description_required: bool = False
    endpoint_information_epoch: int = 0
    partitions_by_user_endpoint: list[StreamsGroupHeartbeatResponse.EndpointToPartitions] | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("member_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("member_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("heartbeat_interval_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("acceptable_recovery_lag_legacy", "int32", (0, 0), None, None, -1, 0, False, True),
        ("task_offset_interval_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("acceptable_recovery_lag", "int64", (1, 32767), None, None, -1, -1, True, True),
        ("status", "[]Status", (0, 32767), (0, 32767), None, -1, (), False, True),
        ("active_tasks", "[]TaskIds", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("standby_tasks", "[]TaskIds", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("warmup_tasks", "[]TaskIds", (0, 32767), (0, 32767), None, -1, None, False, True),
        ("topology_description_required", "bool", (1, 32767), None, None, -1, False, False, True),
        ("endpoint_information_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("partitions_by_user_endpoint", "[]EndpointToPartitions", (0, 32767), (0, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupHeartbeatResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.STREAMS_GROUP_HEARTBEAT

    class Status(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatResponse."""

        status_code: int = 0
        status_detail: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("status_code", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("status_detail", "string", (0, 32767), None, None, -1, "", False, True),
        )

    class TaskIds(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatResponse."""

        subtopology_id: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class Endpoint(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatResponse."""

        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (0, 32767), None, None, -1, 0, False, True),
        )

    class TopicPartition(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatResponse."""

        topic: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("topic", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class EndpointToPartitions(Struct, kw_only=True):
        """A struct of StreamsGroupHeartbeatResponse."""

        user_endpoint: StreamsGroupHeartbeatResponse.Endpoint = msgspec.field(default_factory=lambda: StreamsGroupHeartbeatResponse.Endpoint())
        active_partitions: list[StreamsGroupHeartbeatResponse.TopicPartition] = []
        standby_partitions: list[StreamsGroupHeartbeatResponse.TopicPartition] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("user_endpoint", "Endpoint", (0, 32767), None, None, -1, (), False, True),
            ("active_partitions", "[]TopicPartition", (0, 32767), None, None, -1, (), False, True),
            ("standby_partitions", "[]TopicPartition", (0, 32767), None, None, -1, (), False, True),
        )
