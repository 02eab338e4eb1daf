"""Polls the committed offsets and end offsets from which a `Survey` computes watermarks, wherever the earlier tasks
run.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from math import inf
from typing import Final, TypeAlias

import trio
from msgspec.structs import replace

from barnabas.client.cluster import Cluster
from barnabas.client.coordinator import Coordinator, CoordinatorKind
from barnabas.client.errors import ClientError
from barnabas.client.groups.committed import fetch_committed
from barnabas.protocol.types import TopicPartition
from barnabas.streams.errors import StreamsError
from barnabas.streams.runtime.logs import log_ends
from barnabas.streams.runtime.waiting import LONG_WAIT, Waiter
from barnabas.streams.state.timed import latest_time, present_time
from barnabas.streams.status import read_status
from barnabas.streams.task.quiet import Quiet
from barnabas.streams.task.watermark import Need, Watermark
from barnabas.streams.topology.description import Description, describe
from barnabas.streams.topology.topology import SubTopology, Topology
from barnabas.streams.watermark.survey import Offsets, Survey
from barnabas.streams.watermark.writers import Route, Writer, route_to, writers_in

FindWriters: TypeAlias = Callable[[Collection[str]], Awaitable[Sequence[Writer]]]
"""Gives the other applications' writers before these topics. Raises ClientError and StreamsError."""

_GAPS: Final = {"records": 0.025, "windows": 0.2, "quiet": 1.0}
"""The least seconds between two polls. Sessions and joins want a new time after almost every record."""
_FIRST_PAUSE, _LONGEST_PAUSE = 0.1, 2.0
_LONGEST_SLACK, _MARGIN = 0.1, 0.005
_STATUS_LASTS: Final = 30.0


class WatermarkPoller:
    """What the cluster says. Without `find_writers`, it follows each source's `written_by`."""

    def __init__(
        self, cluster: Cluster, topology: Topology, counts: Mapping[str, int], find_writers: FindWriters | None
    ) -> None:
        self._cluster: Final = cluster
        self.application: Final = topology.application
        self._counts: Final = dict(counts)
        self._internal: Final = frozenset(topology.repartitions)
        self._description: Final = describe(topology)
        self._own: Final = writers_in(self._description)
        self._find_writers: Final = find_writers or self._named_writers
        self._others: Final[dict[str, tuple[float, Description]]] = {}
        self._coordinators: Final[dict[str, Coordinator]] = {}

    async def route(self, part: SubTopology) -> Route:
        own = route_to(self.application, part.timing.mixed, part.sources, self._own)
        others = await self._find_writers(part.timing.mixed.union(*(writer.inputs for writer in own)))
        return route_to(self.application, part.timing.mixed, part.sources, [*self._own, *others]) if others else own

    async def count(self, topic: str) -> int:
        return self._counts.get(topic) or len((await self._cluster.topic(topic)).partitions)

    async def have_grown(self, counts: Mapping[str, int]) -> bool:
        """Whether one of these topics has more partitions by now. Producers find those before the tasks do."""
        if not (topics := counts.keys() - self._internal):
            return False
        views = (await self._cluster.refresh(topics)).topics
        grown = {it: count for it in topics if (count := len(views[it].partitions)) > counts[it]}
        self._counts.update({it: count for it, count in grown.items() if it in self._counts})
        return bool(grown)

    async def offsets(self, application: str) -> Offsets:
        new = Coordinator(self._cluster, CoordinatorKind.GROUP, application, shares_connection=True)
        coordinator = self._coordinators.setdefault(application, new)
        return await fetch_committed(coordinator, application, None, require_stable=False)

    async def ends(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        return await log_ends(self._cluster, partitions)

    async def _named_writers(self, topics: Collection[str]) -> list[Writer]:
        found, pending = list[Writer](), [(self._description, topic) for topic in sorted(topics)]
        while pending:
            reader, topic = pending.pop()
            names = [name for step in reader.steps if step.topic == topic for name in step.written_by]
            for name in sorted({*names, reader.application} - {self.application}):
                description = await self._described(name)
                writers = [writer for writer in writers_in(description) if writer.topic == topic]
                if not writers and name in names:
                    raise StreamsError(f"the application {name} has no step that names {topic} as its output")
                pending += [(description, each) for it in writers if it not in found for each in sorted(it.awaited)]
                found += [writer for writer in writers if writer not in found]
        return found

    async def _described(self, name: str) -> Description:
        if name not in self._others or trio.current_time() > self._others[name][0]:
            status = await read_status(self._cluster, name)
            if status is None or status.deployment is None:
                raise StreamsError(f"the application {name} has not started yet")
            if not status.deployment.first_counts:  # it does not say which results it holds, or which keys it moves
                raise StreamsError(f"the application {name} has not run since release 0.3: start it once")
            self._others[name] = trio.current_time() + _STATUS_LASTS, status.deployment.description
        return self._others[name][1]


class Watermarks(Waiter):
    """Those of one sub-topology. Keep `needs` up to date, and `look` when it is due. Times are trio's."""

    def __init__(
        self,
        poller: WatermarkPoller,
        part: SubTopology,
        quiet_after: float,
        max_idle: float,
        clock: Callable[[], float],
        max_ahead: float | None,
    ) -> None:
        super().__init__()
        self._poller: Final = poller
        self._part: Final = part
        self._max_idle: Final = max_idle if part.timing.mixed else 0.0
        self._clock: Final = clock
        self._max_ahead: Final = max_ahead
        self._quiet: Final = Quiet(quiet_after)
        self.needs: Mapping[int, Need] = {}
        """By partition."""
        self.trouble = ""
        """Why the last poll has failed."""
        self._survey: Survey | None = None
        self._latest: Survey | None = None
        self._began = 0.0
        self._counts: dict[str, int] = {}
        self._served: Mapping[int, Need] = {}
        self._found: dict[int, Watermark] = {}
        self._polled_at, self._pause = -inf, _FIRST_PAUSE
        self._took = 0.0

    @property
    def is_stuck(self) -> bool:
        """Whether an earlier task has been behind for long enough to be news."""
        return self._survey is not None and trio.current_time() > self._began + LONG_WAIT

    @property
    def due_at(self) -> float:
        if not self.needs:
            return inf
        gap = min(_GAPS[need.reason] for need in self.needs.values())
        has_news = not self.trouble and any(self._served.get(number) != need for number, need in self.needs.items())
        return self._polled_at + (gap if has_news else max(gap, self._pause))

    def due_before(self, commit_at: float) -> float:
        """Plain inputs need only one poll for a commit that is near: just in time for it."""
        if self._part.timing.mixed or commit_at > trio.current_time() + _LONGEST_SLACK + _MARGIN:
            return self.due_at
        return max(self.due_at, commit_at - 2 * self._took - _MARGIN)

    async def poll(self) -> dict[int, Watermark]:
        """By partition. Nothing if the cluster cannot tell: the tasks then go on waiting."""
        self._served, self._polled_at, was_open = self.needs, trio.current_time(), self._survey is not None
        try:
            with self.waiting("the brokers, to find the watermark"):
                found, self.trouble = await self._poll(), ""
        except (ClientError, StreamsError) as error:
            found, self.trouble = {}, f"the watermark, but {error}"
        news = {number: replace(it, clock=0) for number, it in found.items()}
        self._pause = min(1.5 * self._pause, _LONGEST_PAUSE) if news == self._found else _FIRST_PAUSE
        self._found, self._took = news, trio.current_time() - self._polled_at
        if was_open and self._survey is None and any(need.reason == "records" for need in self._served.values()):
            self._polled_at = -inf  # the records that came during the survey have waited long enough
        return found

    async def _poll(self) -> dict[int, Watermark]:
        poller, part = self._poller, self._part
        route, survey, delay = await poller.route(part), self._survey, 0.0
        wanted = {number: need.time for number, need in self._served.items()}
        if survey is None or survey.route != route:
            topics = sorted({*part.sources, *(topic for writer in route for topic in writer.inputs)})
            counts = {topic: await poller.count(topic) for topic in topics}
            cut = await self._cut(_topic_partitions(part.sources, counts)) if part.timing.gated else {}
            clock = present_time(self._clock(), self._max_ahead)
            survey = self._survey = Survey(poller.application, part, route, counts, cut, wanted, clock, self._quiet)
            if self._latest is not None:
                survey.follow(self._latest)
            self._latest, self._counts, self._began, delay = survey, counts, trio.current_time(), self._max_idle
        groups = {writer.application for writer in route} | ({poller.application} if part.timing.following else set())
        offsets = {name: await poller.offsets(name) for name in sorted(groups)}
        if delay:
            await trio.sleep(delay)
        ends = await poller.ends(_topic_partitions(self._counts, self._counts))
        if await poller.have_grown({topic: self._counts[topic] for writer in route for topic in writer.inputs}):
            self._survey = None
            return {}
        found = survey.update(offsets, ends, latest_time(self._clock(), self._max_ahead), wanted, trio.current_time())
        if survey.is_complete:
            self._survey = None
        return found

    async def _cut(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        if self._part.timing.mixed:
            return await self._poller.ends(partitions)
        known = {(topic, number): end for number, need in self._served.items() for topic, end in need.cut.items()}
        return dict.fromkeys(partitions, 0) | known


def _topic_partitions(topics: Collection[str], counts: Mapping[str, int]) -> list[TopicPartition]:
    return [(topic, number) for topic in topics for number in range(counts[topic])]
