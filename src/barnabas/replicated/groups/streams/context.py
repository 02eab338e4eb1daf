"""The context that all decisions on streams groups share: configuration, cluster metadata, and what is not durable."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from barnabas.metadata.image import MetadataImage
from barnabas.metadata.records import ResourceType
from barnabas.replicated.groups.consumer.context import DeadlineKey
from barnabas.replicated.groups.deadlines import Deadlines
from barnabas.replicated.groups.streams.deadline_kinds import OF_STREAMS_MEMBER, STREAMS_SESSION, TASK_REVOCATION
from barnabas.replicated.groups.streams.group import StreamsGroup
from barnabas.replicated.groups.streams.layout import Layout, lay_out, metadata_hash
from barnabas.replicated.groups.streams.member import StreamsMember, TaskOffsets
from barnabas.replicated.groups.streams.topology import Topology
from barnabas.replicated.groups.streams_config import StreamsConfig

_NO_OFFSETS: Final = TaskOffsets()


class StreamsContext:
    """`image` is the newest metadata."""

    def __init__(
        self, config: StreamsConfig, image: Callable[[], MetadataImage], deadlines: Deadlines[DeadlineKey]
    ) -> None:
        self.config: Final = config
        self.deadlines: Final = deadlines
        self.task_offsets: Final[dict[tuple[str, str], TaskOffsets]] = {}
        """By group and member. An entry lasts as long as the member's session."""
        self._image: Final = image

    def config_of(self, group_id: str) -> StreamsConfig:
        """The configuration of one group."""
        configs = self._image().configs
        config = self.config.of_broker(configs.of_broker(self.config.broker_id), configs.of_all_brokers())
        return config.of_group(configs.of(ResourceType.GROUP, group_id))

    def layout_of(self, group: StreamsGroup, topology: Topology) -> Layout:
        """The layout of the group's topology, computed anew only if its topics have changed. Raises `WireError`."""
        image = self._image()
        if group.layout is None or topology is not group.topology:
            layout = lay_out(topology, image, self.config.max_tasks)
        else:
            offset, layout = group.layout
            if offset != image.offset and layout.metadata_hash != metadata_hash(topology, image):
                layout = lay_out(topology, image, self.config.max_tasks)
        if topology is group.topology:
            group.layout = image.offset, layout
        return layout

    def offsets_of(self, group_id: str, member_id: str) -> TaskOffsets:
        """What the member has last reported to this coordinator."""
        return self.task_offsets.get((group_id, member_id), _NO_OFFSETS)

    def heard_of(self, group_id: str, member_id: str, config: StreamsConfig, now: float) -> None:
        """The member has made contact: restart its session."""
        self.deadlines.set((STREAMS_SESSION, group_id, member_id), now + config.session_timeout_ms.value / 1000)

    def await_revocation(self, group_id: str, member: StreamsMember, now: float) -> None:
        """Start the deadline for the member to give back tasks."""
        self.deadlines.set((TASK_REVOCATION, group_id, member.id), now + member.rebalance_timeout_ms / 1000)

    def forget(self, group_id: str, member_id: str) -> None:
        """The member is gone."""
        self.task_offsets.pop((group_id, member_id), None)
        for what in OF_STREAMS_MEMBER:
            self.deadlines.cancel((what, group_id, member_id))
