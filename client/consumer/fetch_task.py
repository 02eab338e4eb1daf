"""Sends the Fetch requests that `fetcher` plans, ahead of the user's reads."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from math import ceil
from typing import Final

import msgspec
import trio

from barnabas.client.cluster import LAST_VERSION_WITH_NAMES, Cluster
from barnabas.client.consumer.fetch_session import SESSION_ERRORS, FetchPlan, FetchSession, SessionPartitionKey, Wanted
from barnabas.client.consumer.fetcher import Fetching, OffsetReset, Position
from barnabas.client.consumer.leader_epochs import LastRead, ask_where_epochs_end
from barnabas.client.errors import ClientError
from barnabas.client.metadata import Node, nodes_of
from barnabas.client.network.connection import ClientConnection, ConnectionLost
from barnabas.client.offsets import ListedOffset, OffsetSpec, ask_for_offsets
from barnabas.client.positions import UNKNOWN, EpochEnd
from barnabas.client.retries import next_round
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.fetch import FetchRequest, FetchResponse
from barnabas.protocol.types import ZERO_UUID, TopicPartition

_log: Final = logging.getLogger("barnabas.client")
_OFFSETS_TIMEOUT: Final = 5.0
"""After this many seconds a hanging leader no longer delays the partitions of others."""
_EMPTY_BEFORE_REST: Final = 10


class FetchConfig(msgspec.Struct, frozen=True):
    """Settings of the requests. Sizes are in bytes."""

    reset_to: OffsetReset
    min_bytes: int
    max_wait_ms: int
    max_bytes: int
    max_partition_bytes: int
    read_committed: bool
    rack: str


class FetchTask:
    """`arrived` is called when there may be something to read."""

    def __init__(self, config: FetchConfig, cluster: Cluster, fetching: Fetching, arrived: Callable[[], None]) -> None:
        self._config: Final = config
        self._cluster: Final = cluster
        self._fetching: Final = fetching
        self._arrived: Final = arrived
        self._sessions: Final[dict[int, FetchSession]] = {}
        """By node id."""
        # A broker responds to the requests of a connection in order, and a fetch waits for new records. On a shared
        # connection everything else would wait for that, including a producer's acknowledgements.
        self._purpose: Final = cluster.own_purpose("fetch")
        self._work = trio.Event()
        """Set when `Fetching.drain` may return more. Each round of `run` makes a new one before it drains."""
        self.wait_at_rest = 0.0
        """If set, a broker may keep a fetch for this many seconds while no other partition is likely to join it."""
        self.on_reset: Callable[[TopicPartition, int, int], None] | None = None
        """Gets the partition, an offset that is not in its log, and the offset at which reading resumes."""
        self._empty: Final[dict[int, tuple[set[Position], int]]] = {}
        """By node: the partitions of its last fetch, and how often in a row they had no records."""
        self._resting: Final[dict[int, ClientConnection]] = {}

    def wake(self) -> None:
        """There may be something to fetch."""
        self._work.set()

    async def run(self, nursery: trio.Nursery) -> None:
        """Runs until cancelled. The fetches are tasks of `nursery`."""
        while True:
            self._work = trio.Event()
            now = trio.current_time()
            work = self._fetching.drain(self._cluster.view, now)
            for node, positions in work.fetches.items():
                nursery.start_soon(self._fetch, node, positions, work.is_poll)
            for node_id in sorted(work.awaited):
                self._empty.pop(node_id, None)
                if (connection := self._resting.pop(node_id, None)) is not None:
                    connection.close("another partition is wanted")  # nothing else ends a fetch early
            if work.leaderless:
                nursery.start_soon(self._find_leaders, work.leaderless)
            if work.resets:
                nursery.start_soon(self._reset, work.resets)
            for node, positions in work.checks.items():
                nursery.start_soon(self._check, node, positions)
            for position, why in work.troubles:
                _log.warning("%s cannot be read now; trying again: %s", position, why)
            for position in work.replaced:
                _log.warning("%s-%d: the topic was deleted and created again", *position.topic_partition)
                self._arrived()
            with trio.move_on_at(self._fetching.next_deadline(now)):
                await self._work.wait()

    def _progress(self) -> None:
        """The core's state has changed: there may be more to do, and records to read."""
        self._work.set()
        self._arrived()

    async def _fetch(self, node: Node, positions: list[Position], is_poll: bool) -> None:
        session = self._sessions.setdefault(node.id, FetchSession())
        try:
            responses, response = await self._ask(node, session, positions, is_poll)
        except ConnectionLost:
            session.lost()
            view = self._cluster.view
            self._fetching.failed(node, positions, trio.current_time())
            self._forget_leaders(p for p in positions if view.leader(p.topic, p.partition) == node)
        except ClientError as error:
            session.lost()
            self._fetching.failed(node, positions, trio.current_time(), error)
        else:
            redirected = self._learn_leaders(responses, response)
            now = trio.current_time()
            self._forget_leaders(self._fetching.fetched(node, positions, responses, now, redirected=redirected))
            unheard = (responses.get(it.topic_partition) for it in positions if it.log_offsets[1] < 0)
            if any(it is not None and not it.error_code and it.high_watermark < 0 for it in unheard):
                session.lost()  # a session does not repeat the end of a partition that was assigned anew
        self._progress()

    async def _ask(
        self, node: Node, session: FetchSession, positions: list[Position], is_poll: bool
    ) -> tuple[dict[TopicPartition, FetchResponse.PartitionData], FetchResponse]:
        """The broker's response for each partition. Asks again if only the session was refused."""
        wanted = self._wanted(positions)
        by_id = all(topic_id != ZERO_UUID for _, topic_id, _ in wanted)
        connection = await self._cluster.to(node, purpose=self._purpose)
        version = None if by_id else LAST_VERSION_WITH_NAMES

        async def ask() -> tuple[FetchPlan, FetchResponse]:
            plan = session.plan(wanted, by_id=by_id)
            response = await self._send(node, connection, self._request(plan), version, positions, is_poll)
            if response.error_code:
                session.refused(response.error_code)
            else:
                session.on_response(response.session_id)
            return plan, response

        plan, response = await ask()
        if response.error_code in SESSION_ERRORS:
            plan, response = await ask()
        return _by_partition(plan, wanted, response), response

    async def _send(
        self,
        node: Node,
        connection: ClientConnection,
        request: FetchRequest,
        version: int | None,
        positions: list[Position],
        is_poll: bool,
    ) -> FetchResponse:
        last, count = self._empty.pop(node.id, (None, 0))
        if is_poll:
            request.max_wait_ms = count = 0
        elif last != set(positions):
            count = 0
        elif count >= _EMPTY_BEFORE_REST or not any(it.is_suspended or it.attempts for it in self._fetching.positions):
            now = trio.current_time()
            request.max_wait_ms = max(request.max_wait_ms, ceil(1000 * (next_round(now, self.wait_at_rest) - now)))
            self._resting[node.id] = connection
        try:
            response = await self._cluster.request(connection, request, FetchResponse, version)
        finally:
            self._resting.pop(node.id, None)
        has_records = any(p.records for topic in response.responses for p in topic.partitions)
        if not is_poll:  # a poll leaves out the busy topics, so its empty response says nothing about them
            self._cluster.silence.fetched(connection, has_records=has_records)
        if self.wait_at_rest and request.min_bytes <= 1:  # otherwise a longer wait would delay records
            self._empty[node.id] = set(positions), 0 if has_records else count + 1
        return response

    def _wanted(self, positions: Iterable[Position]) -> dict[SessionPartitionKey, Wanted]:
        view = self._cluster.view
        return {
            (p.topic, view.topic_id(p.topic), p.partition): Wanted(
                p.fetch_offset, view.leader_epoch(p.topic, p.partition)
            )
            for p in positions
        }

    def _request(self, plan: FetchPlan) -> FetchRequest:
        """Without a session the broker serves partitions in this order, so a topic may appear more than once."""
        topics: list[FetchRequest.FetchTopic] = []
        for (name, topic_id, number), wanted in plan.named.items():
            if not topics or topics[-1].topic != name:
                topics.append(FetchRequest.FetchTopic(topic=name, topic_id=topic_id))
            partition = FetchRequest.FetchPartition(
                partition=number,
                current_leader_epoch=wanted.leader_epoch,
                fetch_offset=wanted.offset,
                partition_max_bytes=self._config.max_partition_bytes,
            )
            topics[-1].partitions.append(partition)
        forgotten: dict[tuple[str, bytes], list[int]] = {}
        for name, topic_id, number in plan.forgotten:
            forgotten.setdefault((name, topic_id), []).append(number)
        return FetchRequest(
            max_wait_ms=self._config.max_wait_ms,
            min_bytes=self._config.min_bytes,
            max_bytes=self._config.max_bytes,
            isolation_level=int(self._config.read_committed),
            session_id=plan.session_id,
            session_epoch=plan.session_epoch,
            topics=topics,
            forgotten_topics_data=[
                FetchRequest.ForgottenTopic(topic=name, topic_id=topic_id, partitions=numbers)
                for (name, topic_id), numbers in forgotten.items()
            ],
            rack_id=self._config.rack,
        )

    def end_sessions(self) -> None:
        """Ask the brokers to drop the fetch sessions, and retire their connections. Does not wait for responses."""
        for node_id, session in self._sessions.items():
            plan = session.end()
            node = self._cluster.view.nodes.get(node_id)
            connection = None if node is None else self._cluster.connected(node, purpose=self._purpose)
            if connection is None:
                continue
            if plan is not None:
                with suppress(ConnectionLost):
                    connection.send(self._request(plan))
            connection.retire()

    def _learn_leaders(
        self, responses: Mapping[TopicPartition, FetchResponse.PartitionData], response: FetchResponse
    ) -> set[TopicPartition]:
        """The partitions for which the broker names another leader, or itself in a later epoch (KIP-951)."""
        nodes = nodes_of(response.node_endpoints)
        learn = self._cluster.view.learn_leader
        return {
            (topic, number)
            for (topic, number), result in responses.items()
            if result.error_code
            and learn(topic, number, result.current_leader.leader_id, result.current_leader.leader_epoch, nodes)
        }

    def _forget_leaders(self, positions: Iterable[Position]) -> None:
        for position in positions:
            self._cluster.view.forget_leader(position.topic, position.partition)

    async def _find_leaders(self, positions: list[Position]) -> None:
        try:
            await self._cluster.refresh({position.topic for position in positions})
        except ClientError as error:
            for position in positions:
                self._fetching.lookup_failed(position, error, trio.current_time())
        else:
            self._fetching.leaders_found(positions, self._cluster.view, trio.current_time())
        self._progress()

    async def _reset(self, positions: list[Position]) -> None:
        reset_to = self._config.reset_to
        wanted: dict[TopicPartition, OffsetSpec] = {}
        for position in positions:
            point = position.reset_to or reset_to
            assert point != "none"
            wanted[position.topic_partition] = point
        found = await ask_for_offsets(
            self._cluster, wanted, read_committed=self._config.read_committed, timeout_seconds=_OFFSETS_TIMEOUT
        )
        in_log = await self._which_are_in_log(positions, found)
        for position in positions:
            match found[position.topic_partition]:
                case ListedOffset() if position in in_log:
                    self._forget_leaders([position])
                    self._fetching.is_in_log(position, trio.current_time())
                case ListedOffset(offset, _, leader_epoch):
                    if position.fetch_offset != UNKNOWN and self._fetching.reads(position):
                        missed = max(offset - position.fetch_offset, 0)
                        self._fetching.counts.missed += missed
                        loss = f"; {missed} offsets were never read" if missed else ""
                        _log.warning("%s is not in the log; resuming at %s, %d%s", position, reset_to, offset, loss)
                        if self.on_reset is not None:
                            self.on_reset(position.topic_partition, position.fetch_offset, offset)
                    self._fetching.reset(position, offset, leader_epoch)
                case ClientError() as error:
                    self._fetching.lookup_failed(position, error, trio.current_time())
        self._progress()

    async def _which_are_in_log(
        self, positions: Iterable[Position], found: Mapping[TopicPartition, ListedOffset | ClientError]
    ) -> list[Position]:
        """The positions whose offset is in the leader's log, although a broker reported it out of range.

        A host name may resolve to the wrong broker, whose replica may be new and still empty. Only positions with a
        leader epoch count, because a log may also have lost records and grown again since.
        """
        doubtful = [position for position in positions if position.fetch_epoch >= 0]
        if not doubtful:
            return []
        other_end: OffsetSpec = "latest" if self._config.reset_to == "earliest" else "earliest"
        others = await ask_for_offsets(
            self._cluster,
            {position.topic_partition: other_end for position in doubtful},
            read_committed=False,  # an offset behind an open transaction is in the log too
            timeout_seconds=_OFFSETS_TIMEOUT,
        )
        in_log: list[Position] = []
        for position in doubtful:
            match found[position.topic_partition], others[position.topic_partition]:
                case ListedOffset(one), ListedOffset(other) if (
                    min(one, other) <= position.fetch_offset <= max(one, other)
                ):
                    in_log.append(position)
        return in_log

    async def _check(self, leader: Node, positions: list[Position]) -> None:
        asked = {
            position.topic_partition: (self._cluster.view.leader_epoch(*position.topic_partition), position)
            for position in positions
        }
        last = {tp: LastRead(epoch, position.fetch_epoch) for tp, (epoch, position) in asked.items()}
        found = await ask_where_epochs_end(self._cluster, leader, last)
        for tp, (leader_epoch, position) in asked.items():
            match found[tp]:
                case EpochEnd() as end:
                    was = str(position)
                    if self._fetching.checked(position, leader_epoch, end):
                        _log.warning(
                            "%s: records from %d on were lost by an unclean election; resuming there", was, end.offset
                        )
                case ClientError() as error:
                    if error.retriable:
                        self._cluster.view.forget_leader(*tp)
                    self._fetching.lookup_failed(position, error, trio.current_time())
        self._progress()


def _by_partition(
    plan: FetchPlan, wanted: Mapping[SessionPartitionKey, Wanted], response: FetchResponse
) -> dict[TopicPartition, FetchResponse.PartitionData]:
    """The responses by partition. In an incremental response, missing partitions have no news."""
    new = FetchResponse.PartitionData
    if response.error_code != ErrorCode.NONE:
        return {(topic, number): new(error_code=response.error_code) for topic, _, number in wanted}
    names = {topic_id: topic for topic, topic_id, _ in wanted}
    responses = {} if plan.full else {(topic, number): new(high_watermark=-1) for topic, _, number in wanted}
    for topic in response.responses:
        name = topic.topic or names.get(topic.topic_id, "")
        responses.update(((name, p.partition_index), p) for p in topic.partitions)
    return responses
