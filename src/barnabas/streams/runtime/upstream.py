"""Finds out when windows behind a repartition topic may close.

Several tasks write each partition of such a topic, and one can be far ahead of another in event time. So the reader
takes every record at once, but its windows follow a new timestamp only after these steps:

1. Ask where the application's inputs end.
2. Wait until the task of each input has committed that end, or has passed on that timestamp. An idle partition is at
   its end already. The task's stream time proves nothing: it also follows tables, and records that a filter drops.
3. Wait likewise for the ends of each repartition topic on the way. Their timestamps are mixed, and prove nothing.
4. Ask where the reader's own partitions end. The reader goes on to the timestamp when it has come that far.

All of this is read from the cluster. It does not matter where the other tasks run, or whether they do.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from math import inf
from typing import Final

import trio

from barnabas.client.admin import Admin
from barnabas.client.positions import OffsetAndMetadata, Place
from barnabas.streams.runtime.context import Context
from barnabas.streams.runtime.logs import log_ends
from barnabas.streams.runtime.waiting import Waiter
from barnabas.streams.task.checkpoint import Checkpoint
from barnabas.streams.task.pace import Clearance
from barnabas.streams.topology.topology import SubTopology

_FIRST_PAUSE, _LONGEST_PAUSE = 0.05, 1.0
_BETWEEN_ROUNDS: Final = 0.2
"""Seconds. Sessions and joins want a new time after almost every record."""


class Upstream(Waiter):
    """The tasks that feed the windows of one sub-topology."""

    def __init__(self, context: Context, part: SubTopology) -> None:
        super().__init__()
        self._context: Final = context
        self._part: Final = part
        self._not_before = -inf
        topology = context.program.topology
        self._group: Final = topology.application
        on_the_way = {topic for stage in part.stages for topic in stage}
        self._next_topics: Final = {
            topic: topology.repartitions_after(topic) & on_the_way
            for each in topology.sub_topologies
            if each.sources.keys().isdisjoint(topology.repartitions)
            for topic in each.sources
        }
        """Where each input's records go next. Only for tasks that read nothing but the application's inputs."""

    async def clear(self, times: Mapping[int, int]) -> dict[int, Clearance]:
        """`times` has the timestamp that each partition's windows wait for."""
        await trio.sleep_until(self._not_before)
        self._not_before = trio.current_time() + _BETWEEN_ROUNDS
        *earlier, own = self._part.stages
        for topics in earlier:
            await self._until_passed(await self._ends(self._places(topics)), max(times.values()))
        ends = await self._ends([place for place in self._places(own) if place[1] in times])
        return {
            partition: Clearance(time, {topic: ends[topic, partition] for topic in own if (topic, partition) in ends})
            for partition, time in times.items()
        }

    def _places(self, topics: Sequence[str]) -> list[Place]:
        return [(topic, number) for topic in topics for number in range(self._context.topics.counts[topic])]

    async def _ends(self, places: Sequence[Place]) -> dict[Place, int]:
        return await self.insist("the inputs' ends, to close windows", partial(log_ends, self._context.cluster, places))

    async def _until_passed(self, ends: Mapping[Place, int], time: int) -> None:
        ask, pause = partial(Admin(self._context.cluster).group_offsets, self._group), _FIRST_PAUSE
        what = "the committed offsets, to close windows"
        with self.waiting(what):
            while behind := self._behind(await Waiter().insist(what, ask), ends, time):
                self.waits_for = "the task of {}-{}, to close windows".format(*behind[0])
                await trio.sleep(pause)
                pause = min(1.5 * pause, _LONGEST_PAUSE)

    def _behind(self, offsets: Mapping[Place, OffsetAndMetadata], ends: Mapping[Place, int], time: int) -> list[Place]:
        def is_behind(place: Place) -> bool:
            at = offsets.get(place, OffsetAndMetadata(0))
            checkpoint = Checkpoint.newest([at.metadata])
            reached = min(map(checkpoint.newest_sent, self._next_topics.get(place[0], ())), default=-1)
            return at.offset < ends[place] and reached < time

        return sorted(filter(is_behind, ends))
