"""Brokers of some release of Apache Kafka that treat clients badly: every error that may pass, at any time, answers
that are late or lost, leaders and coordinators that move, logs that are cut. What is lost for good is noted.
"""

from __future__ import annotations

import math
import random
from collections import defaultdict
from collections.abc import Callable
from inspect import isawaitable
from typing import Any, Final

import trio

from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)
from barnabas.protocol.messages.describe_groups import DescribeGroupsRequest, DescribeGroupsResponse
from barnabas.protocol.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from barnabas.protocol.messages.heartbeat import HeartbeatResponse
from barnabas.protocol.messages.join_group import JoinGroupRequest, JoinGroupResponse
from barnabas.protocol.messages.leave_group import LeaveGroupResponse
from barnabas.protocol.messages.offset_commit import OffsetCommitRequest, OffsetCommitResponse
from barnabas.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchResponse
from barnabas.protocol.messages.offset_for_leader_epoch import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderEpochResponse,
)
from barnabas.protocol.messages.produce import ProduceResponse
from barnabas.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from barnabas.protocol.types import TopicPartition
from barnabas.server.requests.dispatch import Request
from tests.support.client.fake_brokers import FIRST_PORT, FakeCluster, FakePartition, topic_id_of
from tests.support.client.fake_group import FakeGroup
from tests.support.kafka.api_versions import EVERY

BROKERS: Final = 3
_TELLS_LEADERS: Final = 10
"""The first version of Produce that says who leads (KIP-951)."""
_KEEPS_ASSIGNMENTS: Final = 9
"""The first version of JoinGroup in which a static leader returns to its group as it was (KIP-814)."""
_ANSWERS_CLIENTS: Final = 3
"""The first version of OffsetForLeaderEpoch that clients may ask (KIP-320)."""
_ERROR_RATE: Final = 0.08
_LOSS_RATE: Final = 0.02
_LATE_RATE: Final = 0.03
_LATEST: Final = 3.0
"""Seconds before a request is looked at."""
_THROTTLE_RATE: Final = 0.02

_LEADER: Final = (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.KAFKA_STORAGE_ERROR)
_COORDINATOR: Final = (
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_COORDINATOR,
)
_REMOVED: Final = (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.ILLEGAL_GENERATION)
ERRORS: Final[dict[ApiKey, tuple[ErrorCode, ...]]] = {
    ApiKey.PRODUCE: (*_LEADER, ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.LEADER_NOT_AVAILABLE),
    ApiKey.FETCH: (*_LEADER, ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.OFFSET_NOT_AVAILABLE),
    ApiKey.LIST_OFFSETS: (*_LEADER, ErrorCode.LEADER_NOT_AVAILABLE, ErrorCode.OFFSET_NOT_AVAILABLE),
    ApiKey.METADATA: (ErrorCode.LEADER_NOT_AVAILABLE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    ApiKey.INIT_PRODUCER_ID: (ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_NOT_AVAILABLE),
    ApiKey.OFFSET_FOR_LEADER_EPOCH: _LEADER,
    ApiKey.FIND_COORDINATOR: (ErrorCode.COORDINATOR_NOT_AVAILABLE,),
    ApiKey.JOIN_GROUP: (*_COORDINATOR, ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.UNKNOWN_MEMBER_ID),
    ApiKey.SYNC_GROUP: (*_COORDINATOR, ErrorCode.REBALANCE_IN_PROGRESS, *_REMOVED),
    ApiKey.HEARTBEAT: (*_COORDINATOR, ErrorCode.REBALANCE_IN_PROGRESS, *_REMOVED),
    ApiKey.LEAVE_GROUP: _COORDINATOR,
    ApiKey.CONSUMER_GROUP_HEARTBEAT: (
        *_COORDINATOR,
        ErrorCode.UNKNOWN_SERVER_ERROR,
        ErrorCode.FENCED_MEMBER_EPOCH,
        ErrorCode.UNKNOWN_MEMBER_ID,
    ),
    ApiKey.OFFSET_COMMIT: (*_COORDINATOR, ErrorCode.REQUEST_TIMED_OUT),
    ApiKey.OFFSET_FETCH: _COORDINATOR,
    ApiKey.DESCRIBE_GROUPS: _COORDINATOR,
}
"""What each API may say though nothing is wrong for good."""
_ONLY_NEW_PROTOCOL: Final = {ApiKey.OFFSET_COMMIT, ApiKey.OFFSET_FETCH}


class UnkindBrokers(FakeCluster):
    """See the module's text."""

    def __init__(self, nursery: trio.Nursery, release: str, rng: random.Random) -> None:
        super().__init__(nursery, BROKERS, release=release)
        self.kind = False
        self.dead: TopicPartition | None = None
        """A partition that never gets a leader."""
        self.lost: set[tuple[TopicPartition, bytes]] = set()
        """Records that nobody can read any more."""
        self.cuts: dict[TopicPartition, list[int]] = defaultdict(list)
        """The leader epochs that began with an unclean election."""
        self.checks_epochs = True
        self.fetch_sessions = {} if rng.random() < 0.7 else None
        served = EVERY[release]
        self.tells_leaders = rng.random() < 0.5 and served[ApiKey.PRODUCE] >= _TELLS_LEADERS
        self.keeps_assignments = served[ApiKey.JOIN_GROUP] >= _KEEPS_ASSIGNMENTS
        self.can_tell_of_cuts = served[ApiKey.OFFSET_FOR_LEADER_EPOCH] >= _ANSWERS_CLIENTS
        self.violation: str | None = None
        """The first promise that was broken: a server survives whatever its handlers raise."""
        self._rng = rng
        self._muted: dict[Any, tuple[float, float]] = {}
        self._queues: dict[Any, trio.MemorySendChannel[tuple[Any, Request[Any]]]] = {}
        self.twist = self._fail_after_the_work
        self.gate = self._see
        self.on_answer = self._throttle
        self.more[ApiKey.OFFSET_FOR_LEADER_EPOCH] = self._where_epochs_end

    @property
    def all_run(self) -> bool:
        return len(self.running) == BROKERS

    @property
    def other_producer_ids(self) -> Callable[[int, Any], Any]:
        """What answers InitProducerId for producers without transactions."""
        return self._init_producer_id

    def be_kind(self) -> None:
        self.kind = True
        self.lost_answers.clear()

    @property
    def addresses(self) -> str:
        return ",".join(f"127.0.0.1:{FIRST_PORT + number}" for number in range(BROKERS))

    def _handler(self, broker: int, handle: Any) -> Any:
        """One request of a connection at a time, as Apache Kafka has it."""
        handler = super()._handler(broker, handle)

        def accept(request: Request[Any]) -> None:
            queue = self._queues.get(request.connection)
            if queue is None:
                queue, requests = trio.open_memory_channel(math.inf)
                self._queues[request.connection] = queue
                self._nursery.start_soon(self._work_through, requests)
            queue.send_nowait((handler, request))

        return accept

    async def _work_through(self, requests: trio.MemoryReceiveChannel[tuple[Any, Request[Any]]]) -> None:
        async for handler, request in requests:
            if self.happens(_LATE_RATE):
                await trio.sleep(self._rng.random() * _LATEST)
            if not request.connection.closed:
                await handler(request)

    async def stop(self, broker: int) -> None:
        """As FakeCluster: under this simulation's clock tasks are never all blocked."""
        self._scopes.pop(broker).cancel()
        await trio.sleep(0.01)

    def violated(self, what: str) -> None:
        self.violation = self.violation or f"{trio.current_time():.2f} s: {what}"

    def happens(self, rate: float) -> bool:
        return not self.kind and self._rng.random() < rate

    def up_to(self, most: float) -> float:
        """Some number of seconds."""
        return self._rng.random() * most

    def _refusal(self, key: ApiKey) -> ErrorCode:
        return self._rng.choice(ERRORS[key]) if self.happens(_ERROR_RATE) else ErrorCode.NONE

    def _see(self, request: Request[Any]) -> str | None:
        muted_until, since = self._muted.get(request.connection, (0.0, 0.0))
        if since + 0.01 < request.received_at < muted_until - 0.01:
            self.violated(f"{request} came {muted_until - request.received_at:.2f} s before the broker wanted it")
        if self.happens(_LOSS_RATE):
            self.lost_answers[request.body.API_KEY] += 1
        return None

    def _throttle(self, request: Request[Any], answer: Any) -> None:
        """A request that is read right after any answer may have waited since before the pause."""
        now = trio.current_time()
        muted_until, _ = self._muted.get(request.connection, (0.0, 0.0))
        if hasattr(answer, "throttle_time_ms") and self.happens(_THROTTLE_RATE):
            answer.throttle_time_ms = self._rng.randrange(100, 2000)
            muted_until = now + answer.throttle_time_ms / 1000
        self._muted[request.connection] = (muted_until, now)

    def _fail_after_the_work(self, answer: Any, version: int) -> None:
        """Batches are written, and the broker says that it does not know."""
        if isinstance(answer, ProduceResponse) and self.happens(_ERROR_RATE):
            for topic in answer.responses:
                for p in topic.partition_responses:
                    if not p.error_code:
                        p.error_code = self._rng.choice(
                            (ErrorCode.REQUEST_TIMED_OUT, ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND)
                        )

    def _where_epochs_end(self, broker: int, body: OffsetForLeaderEpochRequest) -> OffsetForLeaderEpochResponse:
        new = OffsetForLeaderEpochResponse
        topics = []
        for topic in body.topics:
            answers = []
            for asked in topic.partitions:
                found, code = self._find(broker, topic.topic, asked.partition)
                code = code or self._refusal(ApiKey.OFFSET_FOR_LEADER_EPOCH)
                code = code or self._epoch_error(found, asked.current_leader_epoch)
                later = [batch.base_offset for batch in found.batches if batch.leader_epoch > asked.leader_epoch]
                known = [batch.leader_epoch for batch in found.batches if batch.leader_epoch <= asked.leader_epoch]
                answers.append(
                    new.EpochEndOffset(
                        partition=asked.partition,
                        error_code=code,
                        leader_epoch=max(known, default=asked.leader_epoch),
                        end_offset=min(later, default=found.end),
                    )
                )
            topics.append(new.OffsetForLeaderTopicResult(topic=topic.topic, partitions=answers))
        return new(topics=topics)

    # What happens to partitions

    def places(self) -> list[TopicPartition]:
        """Those that a group reads."""
        return [
            (topic, number)
            for topic, partitions in self.topics.items()
            for number in partitions
            if not topic.startswith("__")
        ]

    def elect(self, place: TopicPartition, leader: int) -> None:
        """-1: nobody leads."""
        self.move(*place, leader)
        self.appended()

    def _forget(self, place: TopicPartition, batches: list[Any]) -> None:
        self.lost |= {(place, bytes(record.value or b"")) for batch in batches for record in batch.records()}

    def cut_end(self, place: TopicPartition, leader: int) -> None:
        """An unclean election: the new leader never had the last batches."""
        partition = self.topics[place[0]][place[1]]
        kept = self._rng.randrange(len(partition.batches) + 1)
        self._forget(place, partition.batches[kept:])
        partition.start = partition.batches[0].base_offset if partition.batches else partition.start
        del partition.batches[kept:]
        self.elect(place, leader)
        self.cuts[place].append(partition.epoch)

    def cut_begin(self, place: TopicPartition) -> None:
        """Retention: the oldest batches are gone."""
        partition = self.topics[place[0]][place[1]]
        gone = self._rng.randrange(len(partition.batches) + 1)
        if gone < len(partition.batches):
            self._forget(place, partition.batches[:gone])
            del partition.batches[:gone]
            partition.start = partition.batches[0].base_offset

    def delete(self, topic: str) -> None:
        """For good."""
        for number, partition in self.topics[topic].items():
            self._forget((topic, number), partition.batches)
        del self.topics[topic]
        self.appended()

    def add_partition(self, topic: str, leader: int) -> None:
        self.topics[topic][len(self.topics[topic])] = FakePartition(leader)


class MovingGroup(FakeGroup):
    """A coordinator that moves, and a group of one member whose leader's assignment counts, and stays while it is away.

    `on_commit` sees what is committed.
    """

    def __init__(self, brokers: UnkindBrokers, on_commit: Callable[[TopicPartition, int, int], None]) -> None:
        super().__init__(brokers)
        self.at = 1
        self._unkind = brokers
        self._on_commit = on_commit
        self._instance: str | None = None
        self._assignment = b""
        self._new_protocol = False
        self._told: dict[str, int] = {}
        brokers.more[ApiKey.DESCRIBE_GROUPS] = self._describe
        for key in ERRORS.keys() & brokers.more.keys() - {ApiKey.OFFSET_FOR_LEADER_EPOCH}:
            brokers.more[key] = self._unkindly(key, brokers.more[key])

    def _unkindly(self, key: ApiKey, handle: Callable[[int, Any], Any]) -> Callable[[int, Any], Any]:
        async def handler(broker: int, body: Any) -> Any:
            errors = ERRORS[key]
            if key in _ONLY_NEW_PROTOCOL and self._new_protocol and self._speaks_of_members(body):
                errors = (*errors, ErrorCode.STALE_MEMBER_EPOCH)
            if key != ApiKey.FIND_COORDINATOR and broker != self.at:
                return _refused(body, ErrorCode.NOT_COORDINATOR)
            if self._unkind.happens(_ERROR_RATE):
                return _refused(body, self._unkind._rng.choice(errors))
            answer = handle(broker, body)
            return await answer if isawaitable(answer) else answer

        return handler

    def _speaks_of_members(self, body: Any) -> bool:
        if isinstance(body, OffsetFetchRequest):
            return bool(body.groups[0].member_id)
        return bool(body.member_id)

    def _find(self, broker: int, body: FindCoordinatorRequest) -> FindCoordinatorResponse:
        found = super()._find(broker, body)
        for each in found.coordinators:
            each.node_id, each.port = self.at, FIRST_PORT - 1 + self.at
        return found

    def _join(self, broker: int, body: JoinGroupRequest) -> JoinGroupResponse:
        self._new_protocol = False
        returns = body.group_instance_id is not None and body.group_instance_id == self._instance and not body.member_id
        if returns and self._assignment and self._unkind.keeps_assignments:
            answer = super()._join(broker, body)
            answer.skip_assignment = True
            return answer
        self._instance, self._assignment = body.group_instance_id, b""
        return super()._join(broker, body)

    def _sync(self, broker: int, body: SyncGroupRequest) -> SyncGroupResponse:
        if code := self._check(body.member_id, body.generation_id):
            return SyncGroupResponse(error_code=code)
        if body.assignments:
            self._assignment = bytes(body.assignments[0].assignment)
        return SyncGroupResponse(assignment=self._assignment)

    def _check(self, member: str, epoch: int) -> ErrorCode:
        if self._new_protocol and member == self.member and epoch == self.epoch - 1:
            return ErrorCode.STALE_MEMBER_EPOCH
        return super()._check(member, epoch)

    def _beat(self, broker: int, body: ConsumerGroupHeartbeatRequest) -> ConsumerGroupHeartbeatResponse:
        new = ConsumerGroupHeartbeatResponse
        self._new_protocol = True
        if body.member_epoch < 0:
            self._go()
            return new(member_id=body.member_id, member_epoch=body.member_epoch)
        topics = {topic: len(partitions) for topic, partitions in self._unkind.topics.items()}
        if body.member_epoch == 0:
            self._enter(body.member_id)
        else:
            code = self._check(body.member_id, body.member_epoch)
            if code and code != ErrorCode.STALE_MEMBER_EPOCH:
                return new(error_code=ErrorCode.FENCED_MEMBER_EPOCH if code == ErrorCode.ILLEGAL_GENERATION else code)
            self.epoch += topics != self._told
        assignment = None
        if topics != self._told or body.subscribed_topic_names is not None:
            self._told = topics
            parts = [
                new.TopicPartitions(topic_id=topic_id_of(name), partitions=list(range(count)))
                for name, count in topics.items()
            ]
            assignment = new.Assignment(topic_partitions=parts)
        return new(member_id=body.member_id, member_epoch=self.epoch, heartbeat_interval_ms=1000, assignment=assignment)

    def _describe(self, broker: int, body: DescribeGroupsRequest) -> DescribeGroupsResponse:
        new = DescribeGroupsResponse
        member = new.DescribedGroupMember(member_id=self.member or "", member_assignment=self._assignment)
        return new(groups=[new.DescribedGroup(group_id=body.groups[0], members=[member])])

    def _commit(self, broker: int, body: OffsetCommitRequest) -> OffsetCommitResponse:
        answer = super()._commit(broker, body)
        for topic, asked in zip(answer.topics, body.topics, strict=True):
            for p, wanted in zip(topic.partitions, asked.partitions, strict=True):
                if not p.error_code:
                    place = (topic.name, p.partition_index)
                    self._on_commit(place, wanted.committed_offset, wanted.committed_leader_epoch)
        return answer


def _refused(body: Any, code: ErrorCode) -> Any:
    """The answer to a request of a group that is refused as a whole."""
    match body.API_KEY:
        case ApiKey.FIND_COORDINATOR:
            new = FindCoordinatorResponse
            return new(coordinators=[new.Coordinator(key=key, error_code=code) for key in body.coordinator_keys])
        case ApiKey.OFFSET_FETCH:
            group = OffsetFetchResponse.OffsetFetchResponseGroup(group_id=body.groups[0].group_id, error_code=code)
            return OffsetFetchResponse(groups=[group])
        case ApiKey.OFFSET_COMMIT:
            commit = OffsetCommitResponse
            topics = [
                commit.OffsetCommitResponseTopic(
                    name=topic.name,
                    partitions=[
                        commit.OffsetCommitResponsePartition(partition_index=p.partition_index, error_code=code)
                        for p in topic.partitions
                    ],
                )
                for topic in body.topics
            ]
            return commit(topics=topics)
        case ApiKey.DESCRIBE_GROUPS:
            described = DescribeGroupsResponse
            return described(groups=[described.DescribedGroup(group_id=body.groups[0], error_code=code)])
    answers: dict[ApiKey, Any] = {
        ApiKey.JOIN_GROUP: JoinGroupResponse,
        ApiKey.SYNC_GROUP: SyncGroupResponse,
        ApiKey.HEARTBEAT: HeartbeatResponse,
        ApiKey.LEAVE_GROUP: LeaveGroupResponse,
        ApiKey.CONSUMER_GROUP_HEARTBEAT: ConsumerGroupHeartbeatResponse,
    }
    return answers[body.API_KEY](error_code=code)
