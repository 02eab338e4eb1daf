"""The task that follows one link's source, in regular passes and when a command asks for one."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Final

import msgspec
import trio

from barnabas.broker.channels.controller_channel import ControllerChannel, ControllerUnavailable
from barnabas.broker.context import BrokerContext
from barnabas.broker.mirroring.following.groups import GroupCopier, GroupState, Memory
from barnabas.broker.mirroring.following.left_behind import Reader, hidden_waiting_topics, left_behind
from barnabas.broker.mirroring.following.topics import TopicCopier, is_same_topic
from barnabas.broker.mirroring.source import source_cluster
from barnabas.client.admin.transactions import describe_producers
from barnabas.client.cluster import Cluster
from barnabas.client.errors import BrokerError, ClientError, ConfigurationError
from barnabas.client.metadata import TopicView
from barnabas.client.network.connection import ConnectionLost
from barnabas.client.offsets import list_offsets
from barnabas.metadata.mirror_records import MirrorLinkRecord, MirrorState, StopReason
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.sync_mirror_link import SyncMirrorLinkResponse
from barnabas.protocol.types import TopicPartition
from barnabas.runtime.logging import get_logger
from barnabas.server.mirror_selection import Selection

log = get_logger(__name__)

_TIMEOUT: Final = 15.0
_LEADER_TIMEOUT: Final = 2.0
_SURVEY_SECONDS: Final = 60.0
_MAX_PROBLEMS: Final = 50
_LONGEST_PROBLEM: Final = 1000
_FAILURES: Final = (ClientError, ConnectionLost, ControllerUnavailable, WireError)
_Response = SyncMirrorLinkResponse


class _Session(msgspec.Struct, frozen=True):
    source: Cluster
    topics: TopicCopier
    groups: GroupCopier
    selection: Selection


class Follower:
    """Lives as long as the link's record stays the same, and this broker is the one to follow it."""

    def __init__(self, context: BrokerContext, link: MirrorLinkRecord, controller: ControllerChannel) -> None:
        self.link: Final = link
        self.problems: list[str] = []
        """What the last pass could not do."""
        self.synced_at: float | None = None
        """When the last pass began that read the source's topics and groups."""
        self.left_behind: list[Reader] | None = None
        """The source's readers that the link does not copy. None before the first poll."""
        self._hidden: list[str] = []
        self._surveyed: set[TopicPartition] | None = None
        self._next_survey = 0.0
        self._context: Final = context
        self._controller: Final = controller
        self._scope: Final = trio.CancelScope()
        self._one_pass: Final = trio.Lock()
        self._started: Final = trio.Event()
        self._session: _Session | None = None
        self._topics: dict[str, TopicView] = {}
        """The source's topics in the last pass."""
        self._memory = Memory()

    def succeed(self, before: Follower) -> None:
        """Keep what was known before the link was changed, paused or resumed."""
        if before.link.link_id == self.link.link_id and not before.link.is_closing:
            self._memory, self.synced_at = before._memory, before.synced_at
            if before.link.groups == self.link.groups:
                self.left_behind = before.left_behind

    def stop(self) -> None:
        """End the task."""
        self._scope.cancel()

    async def run(self) -> None:
        """Follow the source until `stop`."""
        link, context = self.link, self._context
        try:
            source, here = self._clients()
        except ConfigurationError as error:
            self._report([f"the link's settings cannot be used: {error}"])
            self._started.set()
            return
        selection = Selection(link.topics, link.excluded_topics, link.groups, schemas=link.schemas)
        self._session = _Session(
            source,
            TopicCopier(link, source, selection, context.cache, self._controller),
            GroupCopier(source, here, selection, self._followed, self._memory),
            selection,
        )
        async with source, here:
            self._started.set()
            with self._scope:
                while self._is_following:
                    await self.sync()
                    await trio.sleep(link.sync_interval_ms / 1000)
                await trio.sleep_forever()

    @property
    def _is_following(self) -> bool:
        return not (self.link.paused or self.link.is_closing or self._scope.cancel_called)

    def _clients(self) -> tuple[Cluster, Cluster]:
        context = self._context
        client_id = f"broker-{context.broker_id}-mirror-{self.link.name}"
        own = context.address_of(context.broker_id)
        if own is None:
            raise ConfigurationError(f"this broker has no listener {context.inter_broker_listener}")
        source = source_cluster(self.link, context.environment.network, context.rng, client_id, _TIMEOUT)
        here = Cluster(
            (own.host, own.port),
            client_id=client_id,
            request_timeout=_TIMEOUT,
            network=context.to_brokers,
            rng=context.rng,
        )
        return source, here

    async def sync(self, *, inspects: bool = False) -> SyncMirrorLinkResponse:
        """One pass. With `inspects`, the response also has the source's ends and producers, and the groups."""
        await self._started.wait()
        session = self._session
        if session is None:
            return _Response(problems=list(self.problems))
        async with self._one_pass:
            response = _Response()
            with _collecting_problems(response.problems, "the source cannot be read"):
                await self._pass(session, response, inspects=inspects)
            worst_first = sorted(
                dict.fromkeys(response.problems),
                key=lambda text: (text.startswith("setting "), text.startswith("topic ")),
            )
            response.problems = [text[:_LONGEST_PROBLEM] for text in worst_first[:_MAX_PROBLEMS]]
            if self._is_following:
                self._report(response.problems)
            return response

    async def _pass(self, session: _Session, response: SyncMirrorLinkResponse, *, inspects: bool) -> None:
        began, link, problems = trio.current_time(), self.link, response.problems
        view = await session.source.refresh(None)
        if link.source_cluster_id not in ("", view.cluster_id):
            text = f"It is cluster {view.cluster_id}, and the link was made for {link.source_cluster_id}."
            raise BrokerError(ErrorCode.INCONSISTENT_CLUSTER_ID, link.bootstrap_servers, text)
        self._topics = {name: topic for name, topic in view.topics.items() if topic.partitions and not topic.error}
        if self._is_following:
            with _collecting_problems(problems, "topics are not followed"):
                await session.topics.copy_topics(self._topics, problems)
            if link.acls:
                with _collecting_problems(problems, "ACLs are not copied"):
                    await session.topics.copy_acls()
        groups: list[GroupState] = []
        if link.groups and not (link.paused or link.is_closing):
            with _collecting_problems(problems, "offsets are not copied"):
                groups = await session.groups.copy(problems, require_stable=inspects)
                self.synced_at = began
        elif self._is_following:
            self.synced_at = began
        if self._is_following:
            with _collecting_problems(problems, "waiting topics may be hidden"):
                await self._survey(session, is_urgent=inspects)
            problems += self._hidden
        if inspects:
            response.groups = [_described(group) for group in groups]
            response.partitions = await self._inspect(session.source, problems)

    async def _survey(self, session: _Session, *, is_urgent: bool) -> None:
        """A source may have far more groups than the link copies, so they are not read in every pass."""
        partitions = set(self._followed())
        if is_urgent or partitions != self._surveyed or trio.current_time() >= self._next_survey:
            self.left_behind = await left_behind(session.source, session.selection, partitions)
            self._hidden = await hidden_waiting_topics(session.source, {topic for topic, _ in partitions})
            self._surveyed, self._next_survey = partitions, trio.current_time() + _SURVEY_SECONDS

    def _followed(self) -> dict[TopicPartition, int]:
        """After a divergence, the source's offsets stand for other records than the same offsets here."""
        if self._scope.cancel_called:
            return {}
        image = self._context.image()
        return {
            (topic.name, index): topic.partitions[index].cut_epoch
            for mirrored in image.mirrors.topics_of(self.link.name)
            if mirrored.state in (MirrorState.COPYING, MirrorState.PROMOTING)
            for topic in [image.topics.by_id[mirrored.topic_id]]
            if topic.name in self._topics and is_same_topic(mirrored, self._topics[topic.name], image)
            for index in range(len(topic))
            for state in [image.mirrors.partition(topic.id, index)]
            if state.stop_reason != StopReason.DIVERGED and state.end_offset < 0
        }

    async def _inspect(self, source: Cluster, problems: list[str]) -> list[SyncMirrorLinkResponse.Partition]:
        """All partitions that the source has of the link's topics, also those that have no copy yet."""
        image = self._context.image()
        names = sorted(image.topics.by_id[each.topic_id].name for each in image.mirrors.topics_of(self.link.name))
        topic_partitions = [
            (name, index) for name in names if name in self._topics for index in self._topics[name].partitions
        ]
        stable = await _ends(source, topic_partitions, problems, read_committed=True)
        ends = await _ends(source, topic_partitions, problems, read_committed=False)
        producers = await describe_producers(source, ends)
        partitions: list[SyncMirrorLinkResponse.Partition] = []
        for topic_partition in topic_partitions:
            partition = _Response.Partition(
                topic=topic_partition[0],
                partition_index=topic_partition[1],
                end_offset=ends.get(topic_partition, -1),
                stable_offset=stable.get(topic_partition, -1),
            )
            known = producers.get(topic_partition, [])
            if not isinstance(known, ClientError):  # they only explain a wait, and not every source names them
                partition.producers = [
                    _Response.Producer(
                        producer_id=each.producer_id,
                        last_timestamp=each.last_timestamp_ms,
                        is_in_transaction=each.transaction_start is not None,
                    )
                    for each in known
                ]
            partitions.append(partition)
        return partitions

    def _report(self, problems: list[str]) -> None:
        if problems and not self.problems:
            log.warning("mirror link cannot follow its source", link=self.link.name, reason=problems[0])
        elif self.problems and not problems:
            log.info("mirror link follows its source again", link=self.link.name)
        self.problems = list(problems)


@contextmanager
def _collecting_problems(problems: list[str], consequence: str) -> Iterator[None]:
    try:
        yield
    except _FAILURES as error:
        problems.append(f"{consequence}: {error}")


async def _ends(
    source: Cluster, partitions: Iterable[TopicPartition], problems: list[str], *, read_committed: bool
) -> dict[TopicPartition, int]:
    wanted = await list_offsets(
        source, dict.fromkeys(partitions, "latest"), read_committed=read_committed, timeout_seconds=_LEADER_TIMEOUT
    )
    problems += (
        f"the source does not name an end: {each}" for each in wanted.values() if isinstance(each, ClientError)
    )
    return {
        topic_partition: each.offset for topic_partition, each in wanted.items() if not isinstance(each, ClientError)
    }


def _described(group: GroupState) -> SyncMirrorLinkResponse.Group:
    return _Response.Group(
        group_id=group.name,
        is_share=group.is_share,
        is_active_at_source=group.is_active_at_source,
        is_active_here=group.is_active_here,
        offsets=[
            _Response.Offset(
                topic=topic_partition[0],
                partition_index=topic_partition[1],
                source_offset=committed.offset,
                local_offset=group.here[topic_partition].offset if topic_partition in group.here else -1,
            )
            for topic_partition, committed in sorted(group.source.items())
        ],
    )
