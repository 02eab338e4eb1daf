"""Finds, replaces and removes the members of groups, whichever protocol they speak."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Protocol, TypeVar

from msgspec.structs import replace

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.groups.consumer.context import ConsumerContext
from barnabas.replicated.groups.consumer.group import ConsumerGroup
from barnabas.replicated.groups.consumer.member import JOIN_EPOCH, NO_PARTITIONS, ConsumerMember
from barnabas.replicated.groups.consumer.records import (
    assignment_epoch_record,
    current_record,
    departure_records,
    epoch_record,
    member_record,
    pattern_tombstone,
    target_record,
)
from barnabas.replicated.groups.draft import Draft
from barnabas.replicated.groups.events import Rebalanced


class _Member(Protocol):
    @property
    def id(self) -> str: ...


_M_co = TypeVar("_M_co", bound=_Member, covariant=True)


class _Roster(Protocol[_M_co]):
    """A group with static members. Streams groups have the same rules for them."""

    @property
    def type(self) -> str: ...

    @property
    def members(self) -> Mapping[str, _M_co]: ...

    def static_member(self, instance_id: str | None) -> _M_co | None: ...


def check_not_full(group: _Roster[_Member], member_id: str, instance_id: str | None, max_size: int) -> None:
    """Raises `WireError` GROUP_MAX_SIZE_REACHED if the group is full. A static member that takes its old place is
    always let in.
    """
    known = member_id in group.members or (instance_id is not None and group.static_member(instance_id) is not None)
    if len(group.members) >= max_size and not known:
        raise WireError(
            ErrorCode.GROUP_MAX_SIZE_REACHED,
            f"The {group.type} group has reached its maximum capacity of {max_size} members.",
        )


def known_static_member(group: _Roster[_M_co], member_id: str, instance_id: str) -> _M_co:
    """The member with this instance id. Raises `WireError` if there is none, or if it has another member id."""
    member = group.static_member(instance_id)
    if member is None:
        raise WireError(ErrorCode.UNKNOWN_MEMBER_ID, f"Instance id {instance_id} is unknown.")
    check_not_fenced(member, member_id, instance_id)
    return member


def check_not_fenced(member: _Member, member_id: str, instance_id: str) -> None:
    """Raises `WireError` FENCED_INSTANCE_ID if another member has taken over the instance id."""
    if member.id != member_id:
        raise WireError(
            ErrorCode.FENCED_INSTANCE_ID,
            f"Static member {member_id} with instance id {instance_id} was fenced by member {member.id}.",
        )


def replace_member(group: ConsumerGroup, old: ConsumerMember, member_id: str, draft: Draft) -> ConsumerMember:
    """The static member under its new id, with everything that the old one had. The caller handles its pattern."""
    new = replace(old, id=member_id, epoch=JOIN_EPOCH, previous_epoch=JOIN_EPOCH)
    if member_id != old.id:
        draft.records += departure_records(group.id, old.id)
    draft.records += [
        member_record(group.id, new),
        target_record(group.id, member_id, group.target.get(old.id, NO_PARTITIONS)),
        current_record(group.id, new),
    ]
    return new


def remove_members(
    context: ConsumerContext, group: ConsumerGroup, members: Collection[ConsumerMember], draft: Draft
) -> None:
    """Remove these members from a group that stays a consumer group, and raise its epoch.

    If no member is left, nothing needs to be assigned, and the assignment gets the new epoch.
    """
    for member in members:
        draft.records += departure_records(group.id, member.id)
    for pattern in dict.fromkeys(member.topic_regex for member in members if member.topic_regex):
        if group.pattern_subscribers[pattern] == sum(member.topic_regex == pattern for member in members):
            draft.records.append(pattern_tombstone(group.id, pattern))
    metadata_hash = context.metadata_hash(group.topics_after(members))
    draft.records.append(epoch_record(group.id, group.epoch + 1, metadata_hash))
    if len(members) == len(group.members):
        draft.records.append(assignment_epoch_record(group.id, group.epoch + 1, 0))
    draft.tell(Rebalanced(group.id, group.type, group.epoch + 1, len(group.members) - len(members)))
