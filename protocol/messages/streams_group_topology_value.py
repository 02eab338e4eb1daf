"""StreamsGroupTopologyValue. Written by barnabas.protocol.generate: do not edit."""

from __future__ import annotations

from typing import ClassVar

from barnabas.protocol.message import FieldFacts, Message, Struct


class StreamsGroupTopologyValue(Message, kw_only=True):
    """StreamsGroupTopologyValue: version 0, flexible from 0."""

    epoch: int = 0
    subtopologies: list[StreamsGroupTopologyValue.Subtopology] = []

    FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
        ("epoch", "int32", (0, 32767), None, None, -1, 0, False, True),
        ("subtopologies", "[]Subtopology", (0, 32767), None, None, -1, (), False, True),
    )
    NAME: ClassVar[str] = "StreamsGroupTopologyValue"
    VERSIONS: ClassVar[tuple[int, int]] = (0, 0)
    FLEXIBLE_FROM: ClassVar[int | None] = 0

    class TopicConfig(Struct, kw_only=True):
        """A struct of StreamsGroupTopologyValue."""

        key: str = ""
        value: str = ""

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("key", "string", (0, 32767), None, None, -1, "", False, True),
            ("value", "string", (0, 32767), None, None, -1, "", False, True),
        )

    class TopicInfo(Struct, kw_only=True):
        """A struct of StreamsGroupTopologyValue."""

        name: str = ""
        partitions: int = 0
        replication_factor: int = 0
        topic_configs: list[StreamsGroupTopologyValue.TopicConfig] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("name", "string", (0, 32767), None, None, -1, "", False, True),
            ("partitions", "int32", (0, 32767), None, None, -1, 0, False, True),
            ("replication_factor", "int16", (0, 32767), None, None, -1, 0, False, True),
            ("topic_configs", "[]TopicConfig", (0, 32767), None, None, -1, (), False, True),
        )

    class CopartitionGroup(Struct, kw_only=True):
        """A struct of StreamsGroupTopologyValue."""

        source_topics: list[int] = []
        source_topic_regex: list[int] = []
        repartition_source_topics: list[int] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("source_topics", "[]int16", (0, 32767), None, None, -1, (), False, True),
            ("source_topic_regex", "[]int16", (0, 32767), None, None, -1, (), False, True),
            ("repartition_source_topics", "[]int16", (0, 32767), None, None, -1, (), False, True),
        )

    class Subtopology(Struct, kw_only=True):
        """A struct of StreamsGroupTopologyValue."""

        subtopology_id: str = ""
        source_topics: list[str] = []
        source_topic_regex: list[str] = []
        state_changelog_topics: list[StreamsGroupTopologyValue.TopicInfo] = []
        repartition_sink_topics: list[str] = []
        repartition_source_topics: list[StreamsGroupTopologyValue.TopicInfo] = []
        copartition_groups: list[StreamsGroupTopologyValue.CopartitionGroup] = []

        FIELDS: ClassVar[tuple[FieldFacts, ...]] = (
            ("subtopology_id", "string", (0, 32767), None, None, -1, "", False, True),
            ("source_topics", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("source_topic_regex", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("state_changelog_topics", "[]TopicInfo", (0, 32767), None, None, -1, (), False, True),
            ("repartition_sink_topics", "[]string", (0, 32767), None, None, -1, (), False, True),
            ("repartition_source_topics", "[]TopicInfo", (0, 32767), None, None, -1, (), False, True),
            ("copartition_groups", "[]CopartitionGroup", (0, 32767), None, None, -1, (), False, True),
        )
