"""The moment that a point shows: the topics, the groups' offsets and the logs' ends, all between the same two commits.

The offsets are read before the ends, so no group is ahead of its records. An end is the high watermark. The last stable
offset would cut off all that has committed since the oldest open transaction began.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from barnabas.backup.format import Group, Topic
from barnabas.backup.saving.between_commits import has_transactions, read_between_commits
from barnabas.backup.saving.copying import Bounds
from barnabas.backup.saving.lock import now_ms
from barnabas.backup.saving.survey import Survey
from barnabas.client.cluster import Cluster
from barnabas.protocol.types import TopicPartition

_TRIES: Final = 3


class Moment(Struct, frozen=True):
    """`inexact` is that of `Point`."""

    topics: Sequence[Topic]
    groups: Sequence[Group]
    bounds: Mapping[TopicPartition, Bounds]
    inexact: str

    def strayed(self, copies: Iterable[Topic]) -> list[TopicPartition]:
        """The partitions whose finished copies no longer show this moment.

        The copy of a compacted log may have to go beyond its end. And a stream processor deletes the records of a
        repartition topic that it has processed since, though its saved offset still needs them.
        """
        saved = {(topic.name, number): each for topic in copies for number, each in enumerate(topic.partitions)}
        strayed = {tp for tp, each in saved.items() if each.end != self.bounds[tp].end}
        for offset in (each for group in self.groups for each in group.offsets):
            tp = offset.topic, offset.partition
            if tp in saved and self.bounds[tp].start <= offset.offset < saved[tp].start:
                strayed.add(tp)
        return sorted(strayed)


async def take_moment(cluster: Cluster, survey: Survey, excluded: re.Pattern[str] | None) -> Moment:
    """A partition that is created meanwhile may have a part of a transaction, so then this starts again."""
    moment, tries = await _take(cluster, survey, excluded), 1
    while not moment.inexact and await has_transactions(cluster) and await survey.has_more(moment.topics, excluded):
        if tries == _TRIES:
            return replace(moment, inexact="topics or partitions were created all through its run")
        moment, tries = await _take(cluster, survey, excluded), tries + 1
    return moment


async def _take(cluster: Cluster, survey: Survey, excluded: re.Pattern[str] | None) -> Moment:
    """Commits wait for `read`. So all else comes before it, and finds the partitions that cannot be read."""
    configs, queues = await survey.group_configs(), await survey.share_groups()
    topics = await survey.topics(excluded)
    places = [(topic.name, number) for topic in topics for number in range(len(topic.partitions))]
    time_ms, starts = now_ms(), await survey.listed(places, "earliest")
    readable = list(starts)

    async def read() -> tuple[list[Group], Mapping[TopicPartition, int]]:
        consumers, ends = await survey.consumer_groups(), await survey.listed(readable, "latest")
        readable[:] = ends  # a partition that has failed would outlast the next hold too
        return consumers, ends

    (consumers, ends), inexact = await read_between_commits(cluster, readable, read)
    groups = {name: Group(name=name, type="") for name in configs} | {it.name: it for it in (*queues, *consumers)}
    return Moment(
        topics,
        [replace(groups[name], configs=configs.get(name, {})) for name in sorted(groups)],
        {tp: Bounds(starts[tp], end, time_ms) for tp, end in ends.items()},
        inexact,
    )
