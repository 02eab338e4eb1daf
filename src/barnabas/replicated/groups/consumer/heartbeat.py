"""ConsumerGroupHeartbeat (v0, v1): how members of the new protocol join, stay alive and leave (KIP-848).

    epoch 0         join, or come back after being fenced: with all of the member's data
    epoch > 0       stay alive; fields that have not changed since the last heartbeat may be left out (null, -1)
    epoch -1        leave
    epoch -2        leave for a while: a static member that comes back soon, under another member id

A response has the member's assignment if it has changed since the last response. It also has it if the member sends all
its data, because then the last response was probably lost. v1 added patterns, and member ids that clients generate.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import Any, Final

from msgspec.structs import replace

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)
from barnabas.replicated.groups.assignors.spec import Partitions
from barnabas.replicated.groups.consumer.context import REVOCATION, ConsumerContext
from barnabas.replicated.groups.consumer.group import ConsumerGroup
from barnabas.replicated.groups.consumer.member import (
    JOIN_EPOCH,
    LEAVE_EPOCH,
    LEAVE_STATIC_EPOCH,
    NONE_OWNED,
    ConsumerMember,
    Owned,
)
from barnabas.replicated.groups.consumer.members import check_not_full, known_static_member, replace_member
from barnabas.replicated.groups.consumer.reconciliation import owned_of
from barnabas.replicated.groups.consumer.records import current_record
from barnabas.replicated.groups.consumer.update import MemberUpdate
from barnabas.replicated.groups.draft import Draft
from barnabas.replicated.groups.group import Caller

_NOT_GIVEN: Final = -1
_UNSET: Final = {"assignor": None, "topic_names": frozenset[str](), "topic_regex": ""}


def check_heartbeat(request: ConsumerGroupHeartbeatRequest, version: int, assignors: Collection[str]) -> None:
    """Raises `WireError` for a request that is wrong for every group."""
    epoch = request.member_epoch
    if not request.member_id.strip() and (version >= 1 or epoch > 0 or epoch == LEAVE_EPOCH):
        raise _invalid("MemberId can't be empty.")
    for name, value in (
        ("GroupId", request.group_id),
        ("InstanceId", request.instance_id),
        ("RackId", request.rack_id),
    ):
        if value is not None and not value.strip():
            raise _invalid(f"{name} can't be empty.")
    if epoch == JOIN_EPOCH:
        _check_join(request)
    elif epoch == LEAVE_STATIC_EPOCH and request.instance_id is None:
        raise _invalid("InstanceId can't be null.")
    elif epoch < LEAVE_STATIC_EPOCH:
        raise _invalid("MemberEpoch is invalid.")
    if request.server_assignor is not None and request.server_assignor not in assignors:
        raise WireError(
            ErrorCode.UNSUPPORTED_ASSIGNOR,
            f"ServerAssignor {request.server_assignor} is not supported. Supported assignors: {', '.join(assignors)}.",
        )


def _check_join(request: ConsumerGroupHeartbeatRequest) -> None:
    if request.rebalance_timeout_ms == _NOT_GIVEN:
        raise _invalid("RebalanceTimeoutMs must be provided in first request.")
    if request.topic_partitions is None or request.topic_partitions:
        raise _invalid("TopicPartitions must be empty when (re-)joining.")
    if request.subscribed_topic_names is None and request.subscribed_topic_regex is None:
        raise _invalid("Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.")


class MemberHeartbeats:
    def __init__(self, context: ConsumerContext) -> None:
        self._context: Final = context

    def beat(
        self,
        group: ConsumerGroup,
        request: ConsumerGroupHeartbeatRequest,
        caller: Caller,
        draft: Draft,
    ) -> ConsumerGroupHeartbeatResponse:
        """A member joins or stays. Raises `WireError`."""
        context, draft.may_see = self._context, caller.may_see
        check_not_full(group, request.member_id, request.instance_id, context.config.max_size)
        owned = _owned(request)
        member = self._member(group, request, caller, owned, draft)
        update = MemberUpdate(context, group, member, _told(member, request, caller), draft)
        update.subscribe()
        after = update.reconcile(update.assign(), owned)
        config = context.config_of(group.id)
        context.heard_of(group.id, after.id, draft.now, config.session_timeout_ms.value)
        response = ConsumerGroupHeartbeatResponse(
            member_id=after.id, member_epoch=after.epoch, heartbeat_interval_ms=config.heartbeat_interval_ms.value
        )
        if request.member_epoch == JOIN_EPOCH or _is_full(request) or after.assigned != member.assigned:
            response.assignment = assignment_of(after.assigned)
        return response

    def _member(
        self,
        group: ConsumerGroup,
        request: ConsumerGroupHeartbeatRequest,
        caller: Caller,
        owned: Partitions | None,
        draft: Draft,
    ) -> ConsumerMember:
        """The member that sends the heartbeat, or a new one."""
        joins = request.member_epoch == JOIN_EPOCH
        member_id = request.member_id or self._context.new_id(caller.client_id)
        if request.instance_id is None:
            member = group.members.get(member_id) if joins else group.member(member_id)
            member = member or ConsumerMember(id=member_id)
        elif joins:
            member = self._joining_static_member(group, member_id, request.instance_id, draft)
        else:
            member = known_static_member(group, member_id, request.instance_id)
        _check_epoch(member, request.member_epoch, owned)
        return member

    def _joining_static_member(
        self, group: ConsumerGroup, member_id: str, instance_id: str, draft: Draft
    ) -> ConsumerMember:
        """The static member with a new instance id, or the successor of one that left for a while or spoke the classic
        protocol.
        """
        existing = group.static_member(instance_id)
        if existing is None:
            return group.members.get(member_id) or ConsumerMember(id=member_id)
        if not existing.uses_classic_protocol and existing.epoch != LEAVE_STATIC_EPOCH:
            raise WireError(
                ErrorCode.UNRELEASED_INSTANCE_ID,
                f"Static member {member_id} with instance id {instance_id} cannot join the group because the "
                f"instance id is owned by {existing.id} member.",
            )
        return replace_member(group, existing, member_id, draft)

    def leave(
        self,
        group: ConsumerGroup,
        request: ConsumerGroupHeartbeatRequest,
        fence: Callable[[ConsumerGroup, list[ConsumerMember], Draft], None],
        draft: Draft,
    ) -> ConsumerGroupHeartbeatResponse:
        """A member leaves, for good or for a while. Raises `WireError`."""
        response = ConsumerGroupHeartbeatResponse(member_id=request.member_id, member_epoch=request.member_epoch)
        if request.instance_id is None:
            member = group.member(request.member_id)
        else:
            member = known_static_member(group, request.member_id, request.instance_id)
        if request.instance_id is not None and request.member_epoch == LEAVE_STATIC_EPOCH:
            self._leave_for_a_while(group, member, draft)
        else:
            fence(group, [member], draft)
        return response

    def _leave_for_a_while(self, group: ConsumerGroup, member: ConsumerMember, draft: Draft) -> None:
        """The member keeps its partitions, and its successor gets them at once."""
        kept = {topic_id: dict.fromkeys(partitions, 0) for topic_id, partitions in member.assigned.items()}
        left = replace(member, epoch=LEAVE_STATIC_EPOCH, assigned=kept, revoking=NONE_OWNED)
        draft.records.append(current_record(group.id, left))
        self._context.deadlines.cancel((REVOCATION, group.id, member.id))


def _told(member: ConsumerMember, request: ConsumerGroupHeartbeatRequest, caller: Caller) -> ConsumerMember:
    """The member after its heartbeat, which shows that it speaks the new protocol. Returns the same object if nothing
    has changed.
    """
    names, timeout_ms = request.subscribed_topic_names, request.rebalance_timeout_ms
    told = {
        "instance_id": request.instance_id,
        "rack_id": request.rack_id,
        "rebalance_timeout_ms": None if timeout_ms == _NOT_GIVEN else timeout_ms,
        "assignor": request.server_assignor,
        "topic_names": None if names is None else frozenset(names),
        "topic_regex": request.subscribed_topic_regex,
        "client_id": caller.client_id,
        "client_host": caller.client_host,
    }
    news: dict[str, Any] = {
        name: value for name, value in told.items() if value is not None and value != getattr(member, name)
    }
    if request.member_epoch == JOIN_EPOCH:
        # A join has all of the member's data, so a static member inherits no choice from its predecessor.
        news |= {name: unset for name, unset in _UNSET.items() if told[name] is None and getattr(member, name)}
    if member.uses_classic_protocol:
        news["classic"] = None
    return replace(member, **news) if news else member


def _check_epoch(member: ConsumerMember, epoch: int, owned: Partitions | None) -> None:
    """A member may be one epoch behind, because the response with its new epoch may have been lost."""
    if epoch in (JOIN_EPOCH, member.epoch):
        return
    if epoch == member.previous_epoch and epoch < member.epoch and _is_within(owned, member.assigned):
        return
    compared = "greater" if epoch > member.epoch else "smaller"
    raise WireError(
        ErrorCode.FENCED_MEMBER_EPOCH,
        f"The consumer group member has a {compared} member epoch ({epoch}) than the one known by the group "
        f"coordinator ({member.epoch}). The member must abandon all its partitions and rejoin.",
    )


def _is_within(owned: Partitions | None, assigned: Owned) -> bool:
    if owned is None:
        return False
    return all(partitions <= assigned.get(topic_id, {}).keys() for topic_id, partitions in owned.items())


def _owned(request: ConsumerGroupHeartbeatRequest) -> Partitions | None:
    topics = request.topic_partitions
    return None if topics is None else owned_of((topic.topic_id, topic.partitions) for topic in topics)


def _is_full(request: ConsumerGroupHeartbeatRequest) -> bool:
    """Whether the heartbeat has all data of the member."""
    subscribes = request.subscribed_topic_names is not None or request.subscribed_topic_regex is not None
    return request.rebalance_timeout_ms != _NOT_GIVEN and subscribes and request.topic_partitions is not None


def assignment_of(assigned: Owned) -> ConsumerGroupHeartbeatResponse.Assignment:
    """The member's assignment, as the response gives it."""
    return ConsumerGroupHeartbeatResponse.Assignment(
        topic_partitions=[
            ConsumerGroupHeartbeatResponse.TopicPartitions(topic_id=topic_id, partitions=sorted(assigned[topic_id]))
            for topic_id in sorted(assigned)
        ]
    )


def _invalid(reason: str) -> WireError:
    return WireError(ErrorCode.INVALID_REQUEST, reason)
