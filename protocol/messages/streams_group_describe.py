"""StreamsGroupDescribe, API key 89. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

import msgspec

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class StreamsGroupDescribeRequest(RequestMessage, kw_only=True):
    """StreamsGroupDescribeRequest: versions 0 to 1, flexible from 0."""

    group_ids: list[str] = []
    include_authorized_operations: bool = False
    include_topology_description: bool = False

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_ids", "[]string", (0, 32767), None, None, -1, (), False, True),
        ("include_authorized_operations", "bool", (0, 32767), None, None, -1, False, False, True),
        ("include_topology_description", "bool", (1, 32767), None, None, -1, False, False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupDescribeRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.STREAMS_GROUP_DESCRIBE


class StreamsGroupDescribeResponse(ResponseMessage, kw_only=True):
    """StreamsGroupDescribeResponse: versions 0 to 1, flexible from 0."""

    throttle_time_ms: int = 0
    groups: list[StreamsGroupDescribeResponse.DescribedGroup] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("groups", "[]DescribedGroup", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupDescribeResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 1)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.STREAMS_GROUP_DESCRIBE

    class KeyValue(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        key: str = ""
        value: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("key", "string", (0, 32767), None, None, -1, "", False, True),
            ("value", "string", (0, 32767), None, None, -1, "", False, True),
        )

    class TopicInfo(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        name: str = ""
        partitions: int = 0
        replication_factor: int = 0
        topic_configs: list[StreamsGroupDescribeResponse.KeyValue] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replication_factor", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("topic_configs", "[]KeyValue", (0, 32767), None, None, -1, (), False, True),
        )

    class Subtopology(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        subtopology_id: str = ""
        source_topics: list[str] = []
        repartition_sink_topics: list[str] = []
        state_changelog_topics: list[StreamsGroupDescribeResponse.TopicInfo] = []
        repartition_source_topics: list[StreamsGroupDescribeResponse.TopicInfo] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("source_topics", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("repartition_sink_topics", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("state_changelog_topics", "[]TopicInfo", (0, 32767), None, None, -1, (), False, True),
            ("repartition_source_topics", "[]TopicInfo", (0, 32767), None, None, -1, (), False, True),
        )

    class Topology(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        epoch: int = 0
        subtopologies: list[StreamsGroupDescribeResponse.Subtopology] | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("subtopologies", "[]Subtopology", (0, 32767), (0, 32767), None, -1, None, False, True),
        )

    class Endpoint(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        host: str = ""
        port: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("host", "string", (0, 32767), None, None, -1, "", False, True),
            ("port", "uint16", (0, 32767), None, None, -1, 0, False, True),
        )

    class TaskOffset(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        subtopology_id: str = ""
        partition: int = 0
        offset: int = 0

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("partition", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("offset", "int64", (0, 32767), None, None, -1, 0, False, True),
        )

    class TaskIds(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        subtopology_id: str = ""
        partitions: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "[]int32", (0, 32767), None, None, -1, (), False, True),
        )

    class Assignment(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        active_tasks: list[StreamsGroupDescribeResponse.TaskIds] = []
        standby_tasks: list[StreamsGroupDescribeResponse.TaskIds] = []
        warmup_tasks: list[StreamsGroupDescribeResponse.TaskIds] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("active_tasks", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
            ("standby_tasks", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
            ("warmup_tasks", "[]TaskIds", (0, 32767), None, None, -1, (), False, True),
        )

    class Member(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        member_id: str = ""
        member_epoch: int = 0
        instance_id: str | None = None
        rack_id: str | None = None
        client_id: str = ""
        client_host: str = ""
        topology_epoch: int = 0
        process_id: str = ""
        user_endpoint: StreamsGroupDescribeResponse.Endpoint | None = None
        client_tags: list[StreamsGroupDescribeResponse.KeyValue] = []
        task_offsets: list[StreamsGroupDescribeResponse.TaskOffset] = []
        task_end_offsets: list[StreamsGroupDescribeResponse.TaskOffset] = []
        assignment: StreamsGroupDescribeResponse.Assignment = msgspec.field(default_factory=lambda: StreamsGroupDescribeResponse.Assignment())
        target_assignment: StreamsGroupDescribeResponse.Assignment = msgspec.field(default_factory=lambda: StreamsGroupDescribeResponse.Assignment())
        is_classic: bool = False

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("member_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("member_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("instance_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("rack_id", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("client_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("client_host", "string", (0, 32767), None, None, -1, "", False, True),
            ("topology_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("process_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("user_endpoint", "Endpoint", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("client_tags", "[]KeyValue", (0, 32767), None, None, -1, (), False, True),
            ("task_offsets", "[]TaskOffset", (0, 32767), None, None, -1, (), False, True),
            ("task_end_offsets", "[]TaskOffset", (0, 32767), None, None, -1, (), False, True),
            ("assignment", "Assignment", (0, 32767), None, None, -1, (), False, True),
            ("target_assignment", "Assignment", (0, 32767), None, None, -1, (), False, True),
            ("is_classic", "bool", (0, 32767), None, None, -1, False, False, True),
        )

    class TopologyDescriptionNode(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        name: str = ""
        node_type: int = 0
        source_topics: list[str] = []
        sink_topic: str | None = None
        stores: list[str] = []
        successors: list[str] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (1, 32767), None, None, -1, "", False, True),
            ("node_type", "int8", (1, 32767), None, None, -1, 0, False, True),
            ("source_topics", "[]string", (1, 32767), None, None, -1, (), False, True),
            ("sink_topic", "string", (1, 32767), (1, 32767), None, -1, None, False, True),
            ("stores", "[]string", (1, 32767), None, None, -1, (), False, True),
            ("successors", "[]string", (1, 32767), None, None, -1, (), False, True),
        )

    class TopologyDescriptionSubtopology(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        subtopology_id: str = ""
        nodes: list[StreamsGroupDescribeResponse.TopologyDescriptionNode] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (1, 32767), None, None, -1, "", False, True),
            ("nodes", "[]TopologyDescriptionNode", (1, 32767), None, None, -1, (), False, True),
        )

    class TopologyDescriptionGlobalStore(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        source: StreamsGroupDescribeResponse.TopologyDescriptionNode = msgspec.field(default_factory=lambda: StreamsGroupDescribeResponse.TopologyDescriptionNode())
        processor: StreamsGroupDescribeResponse.TopologyDescriptionNode = msgspec.field(default_factory=lambda: StreamsGroupDescribeResponse.TopologyDescriptionNode())

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("source", "TopologyDescriptionNode", (1, 32767), None, None, -1, (), False, True),
            ("processor", "TopologyDescriptionNode", (1, 32767), None, None, -1, (), False, True),
        )

    class TopologyDescription(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        subtopologies: list[StreamsGroupDescribeResponse.TopologyDescriptionSubtopology] = []
        global_stores: list[StreamsGroupDescribeResponse.TopologyDescriptionGlobalStore] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopologies", "[]TopologyDescriptionSubtopology", (1, 32767), None, None, -1, (), False, True),
            ("global_stores", "[]TopologyDescriptionGlobalStore", (1, 32767), None, None, -1, (), False, True),
        )

    class DescribedGroup(Struct, kw_only=True):
        """A struct of StreamsGroupDescribeResponse."""

        error_code: int = 0
        error_message: str | None = None
        group_id: str = ""
        group_state: str = ""
        group_epoch: int = 0
        assignment_epoch: int = 0
        topology: StreamsGroupDescribeResponse.Topology | None = None
        members: list[StreamsGroupDescribeResponse.Member] = []
        authorized_operations: int = -2147483648
        topology_description: StreamsGroupDescribeResponse.TopologyDescription | None = None
        topology_description_status: int = 0
        assignor_name: str | None = None

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("group_state", "string", (0, 32767), None, None, -1, "", False, True),
            ("group_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("assignment_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("topology", "Topology", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("members", "[]Member", (0, 32767), None, None, -1, (), False, True),
            ("authorized_operations", "int32", (0, 32767), None, None, -1, -2147483648, False, True),
            ("topology_description", "TopologyDescription", (1, 32767), (1, 32767), None, -1, None, False, True),
            ("topology_description_status", "int8", (1, 32767), None, None, -1, 0, False, True),
            ("assignor_name", "string", (1, 32767), (1, 32767), None, -1, None, True, True),
        )
