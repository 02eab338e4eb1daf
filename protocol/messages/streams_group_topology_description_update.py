"""StreamsGroupTopologyDescriptionUpdate, API key 93. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

import msgspec

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.message import FieldFacts, RequestMessage, ResponseMessage, Struct


class StreamsGroupTopologyDescriptionUpdateRequest(RequestMessage, kw_only=True):
    """StreamsGroupTopologyDescriptionUpdateRequest: version 0, flexible from 0."""

    group_id: str = ""
    member_id: str = ""
    topology_epoch: int = 0
    topology_description: StreamsGroupTopologyDescriptionUpdateRequest.TopologyDescription = msgspec.field(default_factory=lambda: StreamsGroupTopologyDescriptionUpdateRequest.TopologyDescription())

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("group_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("member_id", "string", (0, 32767), None, None, -1, "", False, True),
        ("topology_epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("topology_description", "TopologyDescription", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupTopologyDescriptionUpdateRequest"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE

    class TopologyDescriptionNode(Struct, kw_only=True):
        """A struct of StreamsGroupTopologyDescriptionUpdateRequest."""

        name: str = ""
        node_type: int = 0
        source_topics: list[str] = []
        sink_topic: str | None = None
        stores: list[str] = []
        successors: list[str] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("node_type", "int8", (0, 32767), None, None, -1, 0, False, True),
            ("source_topics", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("sink_topic", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
            ("stores", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("successors", "[]string", (0, 32767), None, None, -1, (), False, True),
        )

    class TopologyDescriptionSubtopology(Struct, kw_only=True):
        """A struct of StreamsGroupTopologyDescriptionUpdateRequest."""

        subtopology_id: str = ""
        nodes: list[StreamsGroupTopologyDescriptionUpdateRequest.TopologyDescriptionNode] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("nodes", "[]TopologyDescriptionNode", (0, 32767), None, None, -1, (), False, True),
        )

    class TopologyDescriptionGlobalStore(Struct, kw_only=True):
        """A struct of StreamsGroupTopologyDescriptionUpdateRequest."""

        source: StreamsGroupTopologyDescriptionUpdateRequest.TopologyDescriptionNode = msgspec.field(default_factory=lambda: StreamsGroupTopologyDescriptionUpdateRequest.TopologyDescriptionNode())
        processor: StreamsGroupTopologyDescriptionUpdateRequest.TopologyDescriptionNode = msgspec.field(default_factory=lambda: StreamsGroupTopologyDescriptionUpdateRequest.TopologyDescriptionNode())

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("source", "TopologyDescriptionNode", (0, 32767), None, None, -1, (), False, True),
            ("processor", "TopologyDescriptionNode", (0, 32767), None, None, -1, (), False, True),
        )

    class TopologyDescription(Struct, kw_only=True):
        """A struct of StreamsGroupTopologyDescriptionUpdateRequest."""

        subtopologies: list[StreamsGroupTopologyDescriptionUpdateRequest.TopologyDescriptionSubtopology] = []
        global_stores: list[StreamsGroupTopologyDescriptionUpdateRequest.TopologyDescriptionGlobalStore] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopologies", "[]TopologyDescriptionSubtopology", (0, 32767), None, None, -1, (), False, True),
            ("global_stores", "[]TopologyDescriptionGlobalStore", (0, 32767), None, None, -1, (), False, True),
        )


class StreamsGroupTopologyDescriptionUpdateResponse(ResponseMessage, kw_only=True):
    """StreamsGroupTopologyDescriptionUpdateResponse: version 0, flexible from 0."""

    throttle_time_ms: int = 0
    error_code: int = 0
    error_message: str | None = None

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("throttle_time_ms", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("error_code", "int16", (0, 32767), None, None, -1, 0, False, True),
        ("error_message", "string", (0, 32767), (0, 32767), None, -1, None, False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupTopologyDescriptionUpdateResponse"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0
    API_KEY: ClassVar[ApiKey] = ApiKey.STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE
