"""StreamsGroupHeartbeat (v0, v1) of a member that joins or stays, in five steps.

    member      store the member's data if it has changed
    topology    store the first member's topology, compare later ones, and lay it over the cluster's topics
    epoch       raise the group's epoch if members, topics or the assignor's settings have changed
    target      compute a new target if the epoch was raised, but not in the initial delay or the assignment interval
    reconcile   move the member one step towards its target

Most heartbeats change nothing. Then each step only compares a few values, however large the group is. Everything that
can refuse the request comes before the first change of a deadline or of other state that is not durable.

A response has the member's tasks if they have changed. It also has them if the heartbeat shows that the member may have
missed a response: its epoch is old, or it names other tasks.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.create_topics import CreateTopicsRequest
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest as Request
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatResponse as Response
from barnabas.replicated.groups.consumer.member import JOIN_EPOCH
from barnabas.replicated.groups.consumer.update import may_assign
from barnabas.replicated.groups.draft import Draft
from barnabas.replicated.groups.events import Rebalanced
from barnabas.replicated.groups.group import Caller
from barnabas.replicated.groups.streams.checks import check_tasks_exist, invalid, offsets_by_task
from barnabas.replicated.groups.streams.context import StreamsContext
from barnabas.replicated.groups.streams.deadline_kinds import INITIAL_DELAY, TASK_REVOCATION
from barnabas.replicated.groups.streams.endpoints import checksum, information_epoch, partitions_by_endpoint
from barnabas.replicated.groups.streams.group import StreamsGroup
from barnabas.replicated.groups.streams.member import MemberState, StreamsMember, TaskOffsets
from barnabas.replicated.groups.streams.members import (
    after_heartbeat,
    check_epoch,
    joining_member,
    known_member,
    needs_new_target,
)
from barnabas.replicated.groups.streams.reconciliation import in_new_process, reconcile
from barnabas.replicated.groups.streams.records import (
    Basis,
    current_record,
    epoch_record,
    member_record,
    topology_record,
)
from barnabas.replicated.groups.streams.status import Status, StatusCode
from barnabas.replicated.groups.streams.target_assignment import candidate, new_target, record_target
from barnabas.replicated.groups.streams.tasks import NO_TASKS, Task, Tasks, listed, tasks_of
from barnabas.replicated.groups.streams.topology import Topology, summary

_TASK_OFFSET_INTERVAL_MS: Final = 60_000
_ACCEPTABLE_RECOVERY_LAG: Final = 10_000
"""Members use these two to decide when to report their task offsets. Apache Kafka has no public settings for them."""
_FIRST_VERSION_WITH_TAG_STATUS: Final = 1


class Beat(msgspec.Struct, frozen=True):
    """The response to a heartbeat, and the internal topics that the broker should create for its sender."""

    response: Response
    to_create: Sequence[CreateTopicsRequest.CreatableTopic] = ()


class Heartbeat:
    """One heartbeat. Making it does the first two steps and raises `WireError`, and `decide` does the others."""

    def __init__(
        self, context: StreamsContext, group: StreamsGroup, request: Request, caller: Caller, draft: Draft
    ) -> None:
        self._context = context
        self._group = group
        self._request = request
        self._caller = caller
        self._draft = draft
        self._config = context.config_of(group.id)
        self._statuses: list[Status] = []
        self._owned = _owned(request)
        if request.member_epoch == JOIN_EPOCH:
            self._before, self._known_as = joining_member(group, request, self._config.max_size, draft)
        else:
            self._before, self._known_as = known_member(group, request), request.member_id
            check_epoch(self._before, request.member_epoch, self._owned)
        self._member = after_heartbeat(self._before, request, caller)
        if self._member is not self._before:
            draft.records.append(member_record(group.id, self._member))
        self._topology = self._agree_on_topology()
        self._layout = context.layout_of(group, self._topology)
        if self._layout.problem is None:
            check_tasks_exist(request, self._layout.tasks)
        self._offsets = self._task_offsets()

    def _agree_on_topology(self) -> Topology:
        known, sent = self._group.topology, self._request.topology
        if sent is None:
            if known is None:
                raise WireError(ErrorCode.FENCED_MEMBER_EPOCH, "The group has no topology. The member must rejoin.")
            return known
        topology = Topology.sent(sent)
        if known is None:
            self._draft.records.append(topology_record(self._group.id, topology))
            return topology
        if topology.epoch < known.epoch:
            # The member will work with the group's topics, and the guard has only seen the member's own.
            if not all(map(self._caller.may_see, known.topics)):
                raise WireError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        elif not topology.is_same(known):
            raise invalid("Topology updates are not supported yet.")
        return known

    def _task_offsets(self) -> TaskOffsets:
        last, limit = self._context.offsets_of(self._group.id, self._member.id), self._config.max_tasks
        reached, ends = self._request.task_offsets, self._request.task_end_offsets
        return TaskOffsets(
            last.reached if reached is None else offsets_by_task(reached, self._topology, limit),
            last.ends if ends is None else offsets_by_task(ends, self._topology, limit),
        )

    def decide(self) -> Beat:
        """The last three steps."""
        context, group, member = self._context, self._group, self._member
        if member.topology_epoch < self._topology.epoch:
            self._report(
                StatusCode.STALE_TOPOLOGY,
                f"The member's topology epoch {member.topology_epoch} is behind the group's topology epoch "
                f"{self._topology.epoch}.",
            )
        after = self._reconcile(*self._target(self._group_epoch()))
        context.heard_of(group.id, member.id, self._config, self._draft.now)
        context.task_offsets[group.id, member.id] = self._offsets
        if self._request.shutdown_application and group.shutdown_by is None:
            group.shutdown_by = member.id
        self._report_problems()
        return Beat(self._response(after), self._layout.to_create)

    def _group_epoch(self) -> int:
        group, layout = self._group, self._layout
        ready_epoch = self._topology.epoch if layout.problem is None else -1
        basis = Basis(layout.metadata_hash, ready_epoch, self._config.for_assignor)
        is_new = self._known_as not in group.members
        if basis == group.basis and not is_new and not needs_new_target(self._before, self._member):
            return group.epoch
        self._draft.records.append(epoch_record(group.id, group.epoch + 1, basis))
        self._draft.tell(Rebalanced(group.id, group.type, group.epoch + 1, len(group.members) + is_new))
        return group.epoch + 1

    def _target(self, epoch: int) -> tuple[int, Tasks]:
        """The epoch of the assignment, and this member's part of it."""
        group, draft = self._group, self._draft
        last = group.assignment_epoch, group.target.get(self._known_as, NO_TASKS)
        if self._is_in_initial_delay():
            reason = "initial rebalance delay"
        elif group.assignment_epoch >= epoch:
            return last
        elif not may_assign(group.assignment_timestamp_ms, self._config.assignment_interval_ms.value, draft.now_ms):
            reason = "assignment interval"
        else:
            members = {
                other.id: candidate(other, group.target.get(other.id), self._context.offsets_of(group.id, other.id))
                for other in self._others()
            }
            members[self._member.id] = candidate(self._member, last[1], self._offsets)
            target = new_target(members, self._topology, self._layout, self._config)
            record_target(group, target, epoch, draft)
            return epoch, target[self._member.id]
        self._report(StatusCode.ASSIGNMENT_DELAYED, f"Assignment delayed due to the configured {reason}.")
        return last

    def _is_in_initial_delay(self) -> bool:
        deadlines, delay_ms = self._context.deadlines, self._config.initial_delay_ms.value
        key = INITIAL_DELAY, self._group.id, ""
        if self._group.is_empty and delay_ms and key not in deadlines:
            deadlines.set(key, self._draft.now + delay_ms / 1000)
        return key in deadlines

    def _others(self) -> Iterator[StreamsMember]:
        return (member for member in self._group.members.values() if member.id != self._known_as)

    def _other_holders(self, task: Task) -> Iterator[StreamsMember]:
        return (member for member in self._group.holders(task) if member.id != self._known_as)

    def _reconcile(self, epoch: int, target: Tasks) -> StreamsMember:
        group_id, member = self._group.id, self._member
        if self._request.member_epoch == JOIN_EPOCH and member.process_id != self._before.process_id:
            member = in_new_process(member, self._other_holders)
        after = reconcile(member, epoch, target, self._owned, self._other_holders)
        if after != self._member:
            self._draft.records.append(current_record(group_id, after))
            if after.state is MemberState.UNREVOKED_TASKS:
                self._context.await_revocation(group_id, after, self._draft.now)
            else:
                self._context.deadlines.cancel((TASK_REVOCATION, group_id, after.id))
        return after

    def _report(self, code: StatusCode, detail: str) -> None:
        self._statuses.append(code.because(detail))

    def _report_problems(self) -> None:
        if self._layout.problem is not None:
            self._report(*self._layout.problem)
        if self._group.shutdown_by is not None:
            self._report(
                StatusCode.SHUTDOWN_APPLICATION,
                f"Streams group member {summary([self._group.shutdown_by])} encountered a fatal error and requested a "
                "shutdown for the entire application.",
            )
        missing = [tag for tag in self._config.rack_tags if tag not in self._member.tags]
        if missing and self._caller.version >= _FIRST_VERSION_WITH_TAG_STATUS:
            self._report(
                StatusCode.MISSING_CLIENT_TAGS,
                f"Missing required client tags for rack-aware standby assignment: [{', '.join(missing)[:1000]}]. "
                "Configure them via 'client.tag.<tagKey>' in your Streams config.",
            )

    def _response(self, after: StreamsMember) -> Response:
        request, before, checksums = self._request, self._before, self._group.endpoint_checksums
        if after is not (recorded := self._group.members.get(self._known_as)):
            checksums += checksum(after) - checksum(recorded)
        response = Response(
            member_id=after.id,
            member_epoch=after.epoch,
            heartbeat_interval_ms=self._config.heartbeat_interval_ms.value,
            task_offset_interval_ms=_TASK_OFFSET_INTERVAL_MS,
            acceptable_recovery_lag=_ACCEPTABLE_RECOVERY_LAG,
            status=self._statuses,
            endpoint_information_epoch=information_epoch(checksums, self._layout),
        )
        may_not_know = request.member_epoch != before.epoch or self._owned not in (None, after.assigned)
        if request.member_epoch == JOIN_EPOCH or after.assigned != before.assigned or may_not_know:
            response.active_tasks = listed(after.assigned.active, Response.TaskIds)
            response.standby_tasks = listed(after.assigned.standby, Response.TaskIds)
            response.warmup_tasks = []
        if response.endpoint_information_epoch != request.endpoint_information_epoch:
            members = (*self._others(), after)
            response.partitions_by_user_endpoint = partitions_by_endpoint(members, self._topology, self._layout)
        return response


def _owned(request: Request) -> Tasks | None:
    if request.active_tasks is None:
        return None
    return tasks_of(request.active_tasks, request.standby_tasks or (), request.warmup_tasks or ())
