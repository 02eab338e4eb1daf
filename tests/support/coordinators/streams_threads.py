"""Topologies in a few words, and a member of a streams group that behaves as a thread of Kafka Streams does."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest as Request
from barnabas.replicated.groups.streams.group import StreamsGroup
from barnabas.replicated.groups.streams.tasks import NO_TASKS, Task, Tasks, listed, tasks_of


def part(
    name: str,
    *sources: str,
    reads: Mapping[str, int] | Iterable[str] = (),
    writes: Iterable[str] = (),
    stores: Iterable[str] = (),
    joined: bool = False,
) -> Request.Subtopology:
    """`reads` and `writes` are repartition topics. `reads` may fix partitions. `joined` copartitions all inputs."""
    fixed = reads if isinstance(reads, Mapping) else dict.fromkeys(reads, 0)
    everything = Request.CopartitionGroup(
        source_topics=list(range(len(sources))), repartition_source_topics=list(range(len(fixed)))
    )
    compact = [Request.KeyValue(key="cleanup.policy", value="compact")]
    return Request.Subtopology(
        subtopology_id=name,
        source_topics=list(sources),
        repartition_source_topics=[Request.TopicInfo(name=topic, partitions=count) for topic, count in fixed.items()],
        repartition_sink_topics=list(writes),
        state_changelog_topics=[Request.TopicInfo(name=topic, topic_configs=compact) for topic in stores],
        copartition_groups=[everything] if joined else [],
    )


def topology(*parts: Request.Subtopology, epoch: int = 0) -> Request.Topology:
    return Request.Topology(epoch=epoch, subtopologies=list(parts))


def owning(tasks: Tasks) -> dict[str, Any]:
    """The fields in which a heartbeat names its tasks."""
    return {
        "active_tasks": listed(tasks.active, Request.TaskIds),
        "standby_tasks": listed(tasks.standby, Request.TaskIds),
        "warmup_tasks": [],
    }


class StreamThread:
    """Does no I/O. It runs the tasks of an answer only after `catch_up`. `about` are fields of its first heartbeat."""

    def __init__(self, group: str, member_id: str, wanted: Request.Topology, **about: Any) -> None:
        self.id = member_id
        self.epoch = 0
        self.running = NO_TASKS
        self.told = NO_TASKS
        self.endpoints: list[Any] = []
        self._group = group
        self._about = {"topology": wanted, "process_id": member_id, "rebalance_timeout_ms": 30_000, **about}
        self._reported: Tasks | None = None
        self._has_news = False
        self._endpoint_epoch = -1

    @property
    def process_id(self) -> str:
        return str(self._about["process_id"])

    def request(self, **fields: Any) -> Request:
        """Its next heartbeat. That names its tasks only after a new assignment or a failure."""
        said: dict[str, Any] = {
            "group_id": self._group,
            "member_id": self.id,
            "member_epoch": self.epoch,
            "instance_id": self._about.get("instance_id"),
            "endpoint_information_epoch": self._endpoint_epoch,
        }
        if self.epoch == 0:
            said |= self._about
        if self.epoch == 0 or self._reported != self.running:
            said |= owning(self.running)
        self._reported = self.running
        return Request(**{**said, **fields})

    def hear(self, answer: Any) -> None:
        """None: the answer was lost."""
        if answer is None or answer.error_code:
            self._reported = None
            if answer is not None and answer.error_code in (ErrorCode.FENCED_MEMBER_EPOCH, ErrorCode.UNKNOWN_MEMBER_ID):
                self.give_up()
            return
        self.epoch, self._endpoint_epoch = answer.member_epoch, answer.endpoint_information_epoch
        if answer.active_tasks is not None:
            told = tasks_of(answer.active_tasks, answer.standby_tasks, answer.warmup_tasks)
            self._has_news |= told != self.told
            self.told = told
        if answer.partitions_by_user_endpoint is not None:
            self.endpoints = answer.partitions_by_user_endpoint

    def catch_up(self) -> None:
        """It confirms each new assignment, even if the next one has undone it before it could run."""
        self.running = self.told
        if self._has_news:
            self._reported, self._has_news = None, False

    def give_up(self) -> None:
        """It drops all tasks, and joins again."""
        self.epoch, self.running, self.told = 0, NO_TASKS, NO_TASKS


def check_holders(holders: Iterable[tuple[str, Tasks]]) -> None:
    """Of processes and the tasks of their threads: no task is active twice, and no process has a task twice."""
    active: Counter[Task] = Counter()
    copies: Counter[tuple[str, Task]] = Counter()
    for process_id, tasks in holders:
        active.update(tasks.active)
        copies.update((process_id, task) for task in tasks.active | tasks.standby)
    assert max(active.values(), default=1) == 1, f"two members run {max(sorted(active), key=active.__getitem__)}"
    assert max(copies.values(), default=1) == 1, (
        f"a process has two copies: {max(sorted(copies), key=copies.__getitem__)}"
    )


def check_group(group: StreamsGroup) -> None:
    """The same by what the coordinator has recorded. No epoch is ahead of the group's."""
    members = group.members.values()
    check_holders(
        (m.process_id, Tasks(m.assigned.active | m.revoking.active, m.assigned.standby | m.revoking.standby))
        for m in members
    )
    assert all(member.epoch <= group.assignment_epoch <= group.epoch for member in members), f"epochs of {group}"


def durable_state(group: StreamsGroup) -> tuple[Any, ...]:
    """All that a replay must bring back."""
    epochs = group.epoch, group.assignment_epoch, group.assignment_timestamp_ms, group.basis
    value = group.topology and group.topology.value
    return epochs, value, dict(group.members), dict(group.target), dict(group.static_members), group.endpoint_checksums
