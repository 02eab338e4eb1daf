"""The groups' series under kafka_exporter's names (`server/dashboards/names.py`)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from barnabas.replicated.groups.classic.group import ClassicGroup
from barnabas.replicated.groups.consumer.group import ConsumerGroup
from barnabas.replicated.groups.streams.group import StreamsGroup
from barnabas.server.dashboards import names
from barnabas.server.dashboards.facts import Progress
from barnabas.server.dashboards.series import write

if TYPE_CHECKING:
    from barnabas.broker.coordinators.coordinators import Coordinators
    from barnabas.broker.groups.lag import GroupLags
    from barnabas.replicated.groups.machine import GroupCoordinator
    from barnabas.runtime.monitoring.metrics import Lines


def write_groups(groups: Coordinators[GroupCoordinator], lags: GroupLags, lines: Lines) -> Iterator[None]:
    """The last measurement may have groups that were deleted since, or have moved. They are left out."""
    measured = lags.committed
    for shard in list(groups.shards()):
        for group in list(shard.machine.groups.values()):
            if isinstance(group, ClassicGroup | ConsumerGroup | StreamsGroup):
                write(lines, names.GROUP, len(group.members), group.id)
            yield
            for topic, partitions in measured.get(group.id, {}).items():
                for index, offset, lag in partitions:
                    write(lines, names.GROUP_PARTITION, Progress(offset, lag), group.id, topic, index)
                    yield
                _, offsets, behind = zip(*partitions, strict=True)
                write(lines, names.GROUP_TOPIC, Progress(sum(offsets), sum(behind)), group.id, topic)
