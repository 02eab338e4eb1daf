"""The state of mirror links, put together from the responses of all brokers."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import trio

from barnabas.client.admin.concurrency import for_each
from barnabas.client.cluster import Cluster
from barnabas.client.delays.records import target_of
from barnabas.client.errors import BrokerError, ClientError, TimedOut, check
from barnabas.metadata.mirror_records import MirrorState, StopReason
from barnabas.operations.errors import OperationError
from barnabas.operations.wording import listed
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.describe_mirror_links import DescribeMirrorLinksRequest, DescribeMirrorLinksResponse

_TIMEOUT: Final = 5.0
"""Seconds after which a silent broker is left out."""
_PAUSE: Final = 0.1
_STALE_SECONDS: Final = 3.0
_Response = DescribeMirrorLinksResponse


class NoMirrorLinks(OperationError):
    """The cluster does not know the requests for mirror links."""


@dataclass(frozen=True, slots=True)
class Stop:
    """Why a partition waits for an operator."""

    reason: int
    offset: int
    detail: str

    @property
    def name(self) -> str:
        """The reason for programs, such as `diverged`."""
        return word_of(StopReason(self.reason)) if self.reason in tuple(StopReason) else f"reason-{self.reason}"

    def __str__(self) -> str:
        return self.detail or f"{self.name} at offset {self.offset}"


@dataclass(frozen=True, slots=True, kw_only=True)
class PartitionStatus:
    """None stands for unknown. `end_offset` is where the source's records end after a promotion or a failover."""

    index: int
    leader: int
    stop: Stop | None
    end_offset: int | None
    last_source_epoch: int | None
    start_offset: int | None = None
    source_start_offset: int | None = None
    source_end_offset: int | None = None
    copied_offset: int | None = None
    lag_records: int | None = None
    lag_seconds: float | None = None
    seconds_since_contact: float | None = None
    open_transactions: int = 0
    was_compacted: bool = False
    problem: str = ""

    @property
    def may_lag_more(self) -> bool:
        """Whether `lag_records` rests on an old response of the source."""
        return self.lag_records is not None and (self.seconds_since_contact or 0) > _STALE_SECONDS


@dataclass(frozen=True, slots=True)
class TopicStatus:
    """A topic of a link."""

    name: str
    topic_id: bytes
    source_topic_id: bytes
    state: MirrorState
    partitions: Sequence[PartitionStatus]

    @property
    def is_read_only(self) -> bool:
        """Whether only the link may write to it."""
        return self.state != MirrorState.WRITABLE

    @property
    def stopped(self) -> list[tuple[int, Stop]]:
        """The partitions that wait for an operator."""
        return [(each.index, each.stop) for each in self.partitions if each.stop is not None and self.is_read_only]

    @property
    def lag_records(self) -> int | None:
        """None if the lag of any partition is unknown."""
        lags = [each.lag_records for each in self.partitions if each.lag_records is not None]
        return sum(lags) if len(lags) == len(self.partitions) else None

    @property
    def may_lag_more(self) -> bool:
        """Whether `lag_records` rests on an old response of the source."""
        return self.lag_records is not None and any(each.may_lag_more for each in self.partitions)

    @property
    def lag_seconds(self) -> float | None:
        """That of the partition which is furthest behind."""
        return max((each.lag_seconds for each in self.partitions if each.lag_seconds is not None), default=None)


@dataclass(frozen=True, slots=True)
class Reader:
    """A group of the source that reads these topics. With a `problem` it stands for groups that cannot be seen."""

    group: str
    topics: Sequence[str]
    problem: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class LinkStatus:
    """A link without its credentials. `problems` are those of following topics, settings, groups and ACLs."""

    name: str
    bootstrap: str
    source_cluster_id: str
    topic_patterns: Sequence[str]
    excluded_topics: Sequence[str]
    group_patterns: Sequence[str]
    acls: bool
    schemas: bool
    paused: bool
    throttle: int | None
    replication_factor: int | None
    sync_interval: float
    is_closing: bool
    follower: int
    seconds_since_sync: float | None
    problems: Sequence[str]
    topics: Sequence[TopicStatus]
    left_behind: Sequence[Reader] | None = None
    """The readers that the link does not copy. None if no broker has looked."""

    @property
    def copies(self) -> list[TopicStatus]:
        """The topics that are still read-only."""
        return [topic for topic in self.topics if topic.is_read_only]

    @property
    def state(self) -> str:
        """`copying`, `paused`, `stopped` (some partition is), `ending` or `ended`."""
        if self.is_closing and not self.copies:
            return "ended"
        if any(topic.stopped for topic in self.topics):
            return "stopped"
        return "ending" if self.is_closing else "paused" if self.paused else "copying"

    @property
    def lag_records(self) -> int | None:
        """None if the lag of any read-only topic is unknown."""
        lags = [topic.lag_records for topic in self.copies if topic.lag_records is not None]
        return sum(lags) if len(lags) == len(self.copies) else None

    @property
    def lag_seconds(self) -> float | None:
        """That of the topic which is furthest behind."""
        return max((topic.lag_seconds for topic in self.copies if topic.lag_seconds is not None), default=None)

    @property
    def may_lag_more(self) -> bool:
        """Whether `lag_records` rests on an old response of the source."""
        return self.lag_records is not None and any(topic.may_lag_more for topic in self.copies)

    def state_of(self, topic: TopicStatus) -> str:
        """`copying`, `paused`, `stopped`, `promoting`, `failing-over` or `writable`."""
        if topic.stopped and topic.state != MirrorState.FAILING_OVER:
            return "stopped"
        return "paused" if self.paused and topic.state == MirrorState.COPYING else word_of(topic.state)

    def chosen(self, names: Sequence[str]) -> list[TopicStatus]:
        """These topics with their waiting topics, or all if there are no names.

        Raises OperationError for a topic that the link does not have.
        """
        if unknown := sorted(set(names) - {topic.name for topic in self.topics}):
            raise OperationError(f"mirror link {self.name} has no topic {listed(unknown)}")
        return [topic for topic in self.topics if is_among(topic.name, names)]

    def troubles(self) -> Iterator[str]:
        """The link's problems, and then each problem of its partitions with the partitions that have it."""
        yield from self.problems
        writable = {topic.name for topic in self.topics if not topic.is_read_only}
        for topic in self.topics:
            if topic.state == MirrorState.COPYING and (target := target_of(topic.name)) in writable:
                yield (
                    f"{target} is writable, but its delayed records still arrive at the source: "
                    f"run `barnabas mirror promote {self.name} {target}`"
                )
        places: dict[str, list[str]] = {}
        for topic in self.copies:
            for each in topic.partitions:
                if problem := ("it has no leader" if each.leader < 0 else "" if each.stop else each.problem):
                    places.setdefault(problem, []).append(f"{topic.name}-{each.index}")
        yield from (f"{listed(names, most=3)}: {problem}" for problem, names in places.items())


def is_among(topic: str, names: Sequence[str]) -> bool:
    """No names stand for all topics, and a target's name also stands for its waiting topic."""
    return not names or topic in names or target_of(topic) in names


def word_of(value: MirrorState | StopReason) -> str:
    """`failing-over`, `topic-replaced`."""
    return value.name.lower().replace("_", "-")


async def list_links(
    cluster: Cluster, name: str | None = None, *, as_all_know: bool = False, brokers: Sequence[int] = ()
) -> list[LinkStatus]:
    """All links, or the one with this name if it exists. Raises NoMirrorLinks and ClientError.

    The states are the newest that any broker knows. With `as_all_know` they are the oldest. `brokers`: ask only
    these, and only once.
    """
    request = DescribeMirrorLinksRequest(links=None if name is None else [name])

    async def ask(broker: int) -> DescribeMirrorLinksResponse:
        with trio.move_on_after(_TIMEOUT):
            response = await cluster.ask(request, _Response, broker=broker)
            check(response.error_code, "mirror links", response.error_message)
            return response
        raise TimedOut(f"broker {broker}: no answer within {_TIMEOUT:g} s")

    backoff = cluster.backoff("mirror links")
    while True:
        outcomes = await for_each(brokers or sorted((await cluster.refresh()).nodes), ask)
        responses = {broker: each for broker, each in outcomes.items() if not isinstance(each, ClientError)}
        if responses:
            base = (min if as_all_know else max)(responses.values(), key=lambda each: each.metadata_offset)
            return [_link(link, responses) for link in base.links]
        error = next(iter(outcomes.values()), None)
        if isinstance(error, BrokerError) and error.code == ErrorCode.UNSUPPORTED_VERSION:
            raise NoMirrorLinks("this cluster has no mirror links: it is not Barnabas")
        if isinstance(error, ClientError) and (brokers or not error.retriable):
            raise error.again()
        await backoff.wait(error or "no broker is live")


async def link_status(cluster: Cluster, name: str) -> LinkStatus:
    """Raises OperationError if there is no such link."""
    for link in await list_links(cluster, name):
        return link
    raise OperationError(f"there is no mirror link {name}; `barnabas mirror status` shows the links")


async def wait_for(cluster: Cluster, name: str, is_reached: Callable[[LinkStatus], bool]) -> LinkStatus:
    """Wait until every broker that responds knows the link in this state. The caller limits the time."""
    while True:
        for link in await list_links(cluster, name, as_all_know=True):
            if is_reached(link):
                return link
        await trio.sleep(_PAUSE)


def _link(link: DescribeMirrorLinksResponse.Link, responses: Mapping[int, DescribeMirrorLinksResponse]) -> LinkStatus:
    views = {
        broker: each for broker, response in responses.items() for each in response.links if each.name == link.name
    }
    led = {
        (broker, topic.topic_id, each.partition_index): each
        for broker, view in views.items()
        for topic in view.topics
        for each in topic.partitions
        if each.has_progress
    }
    followed = views.get(link.follower_id)
    topics = [
        TopicStatus(
            topic.name,
            topic.topic_id,
            topic.source_topic_id,
            MirrorState(topic.state),
            [
                _partition(each, led.get((each.leader_id, topic.topic_id, each.partition_index)))
                for each in topic.partitions
            ],
        )
        for topic in sorted(link.topics, key=lambda topic: topic.name)
    ]
    return LinkStatus(
        name=link.name,
        bootstrap=link.bootstrap_servers,
        source_cluster_id=link.source_cluster_id,
        topic_patterns=link.topic_patterns,
        excluded_topics=link.excluded_topics,
        group_patterns=link.groups,
        acls=link.acls,
        schemas=link.schemas,
        paused=link.paused,
        throttle=link.throttle or None,
        replication_factor=_known(link.replication_factor),
        sync_interval=link.sync_interval_ms / 1000,
        is_closing=link.is_closing,
        follower=link.follower_id,
        seconds_since_sync=None if followed is None else _seconds(followed.ms_since_sync),
        problems=["the broker that follows the source does not answer"] if followed is None else followed.problems,
        topics=topics,
        left_behind=[Reader(each.group_id, each.topics, each.problem) for each in followed.left_behind]
        if followed is not None and followed.knows_readers
        else None,
    )


def _partition(
    state: DescribeMirrorLinksResponse.Partition, led: DescribeMirrorLinksResponse.Partition | None
) -> PartitionStatus:
    led = led or _Response.Partition()
    return PartitionStatus(
        index=state.partition_index,
        leader=state.leader_id,
        stop=Stop(state.stop_reason, state.stop_offset, state.stop_detail) if state.stop_reason else None,
        end_offset=_known(state.end_offset),
        last_source_epoch=_known(state.last_source_epoch),
        start_offset=_known(led.start_offset),
        source_start_offset=_known(led.source_start_offset),
        source_end_offset=_known(led.source_end_offset),
        copied_offset=_known(led.copied_offset),
        lag_records=_known(led.lag_records),
        lag_seconds=_seconds(led.lag_ms),
        seconds_since_contact=_seconds(led.ms_since_contact),
        open_transactions=led.open_transactions,
        was_compacted=led.was_compacted,
        problem=led.problem,
    )


def _known(number: int) -> int | None:
    return None if number < 0 else number


def _seconds(ms: int) -> float | None:
    return None if ms < 0 else ms / 1000
