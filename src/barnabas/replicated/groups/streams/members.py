"""Finds, replaces and removes the members of streams groups."""

from __future__ import annotations

from typing import Any, Final

from msgspec.structs import replace

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.streams_group_heartbeat import StreamsGroupHeartbeatRequest as Request
from barnabas.replicated.groups.consumer.member import JOIN_EPOCH, LEAVE_STATIC_EPOCH
from barnabas.replicated.groups.consumer.members import check_not_full, known_static_member
from barnabas.replicated.groups.draft import Draft
from barnabas.replicated.groups.events import Rebalanced
from barnabas.replicated.groups.group import Caller
from barnabas.replicated.groups.streams.checks import invalid
from barnabas.replicated.groups.streams.group import StreamsGroup
from barnabas.replicated.groups.streams.member import StreamsMember
from barnabas.replicated.groups.streams.records import (
    assignment_epoch_record,
    current_record,
    departure_records,
    epoch_record,
    member_record,
    target_record,
)
from barnabas.replicated.groups.streams.tasks import NO_TASKS, Tasks

_NOT_GIVEN: Final = -1


def known_member(group: StreamsGroup, request: Request) -> StreamsMember:
    """The member that sends a heartbeat other than its first. Raises `WireError`."""
    if request.instance_id is None:
        return group.member(request.member_id)
    return known_static_member(group, request.member_id, request.instance_id)


def joining_member(group: StreamsGroup, request: Request, max_size: int, draft: Draft) -> tuple[StreamsMember, str]:
    """The member that joins, and the id under which the group knows it so far. Raises `WireError`.

    The successor of a static member takes over its tasks and its target.
    """
    member_id = request.member_id
    check_not_full(group, member_id, request.instance_id, max_size)
    old = group.static_member(request.instance_id)
    if old is None:
        return group.members.get(member_id) or StreamsMember(id=member_id), member_id
    if old.id == member_id and old.epoch != LEAVE_STATIC_EPOCH:  # it was fenced, or has lost the response to its join
        return old, member_id
    if old.epoch != LEAVE_STATIC_EPOCH:
        raise WireError(
            ErrorCode.UNRELEASED_INSTANCE_ID,
            f"Static member {member_id} with instance id {old.instance_id} cannot join the group because the "
            f"instance id is owned by {old.id} member.",
        )
    new = replace(old, id=member_id, epoch=JOIN_EPOCH, previous_epoch=JOIN_EPOCH)
    if member_id != old.id:
        if member_id in group.members:
            raise invalid(f"Member id {member_id} belongs to another member.")
        draft.records += departure_records(group.id, old.id)
    draft.records += [
        member_record(group.id, new),
        target_record(group.id, member_id, group.target.get(old.id, NO_TASKS)),
        current_record(group.id, new),
    ]
    return new, old.id


def check_epoch(member: StreamsMember, epoch: int, owned: Tasks | None) -> None:
    """A member may be one epoch behind, because the response with its new epoch may have been lost."""
    is_harmless = owned is not None and owned.is_within(member.assigned)
    if epoch == member.epoch or (epoch == member.previous_epoch and epoch < member.epoch and is_harmless):
        return
    compared = "greater" if epoch > member.epoch else "smaller"
    raise WireError(
        ErrorCode.FENCED_MEMBER_EPOCH,
        f"The streams group member has a {compared} member epoch ({epoch}) than the one known by the group "
        f"coordinator ({member.epoch}). The member must abandon all its partitions and rejoin.",
    )


def after_heartbeat(member: StreamsMember, request: Request, caller: Caller) -> StreamsMember:
    """The member with what its heartbeat says. Returns the same object if nothing has changed."""
    tags, endpoint, timeout_ms = request.client_tags, request.user_endpoint, request.rebalance_timeout_ms
    told = {
        "instance_id": request.instance_id,
        "rack_id": request.rack_id,
        "rebalance_timeout_ms": None if timeout_ms == _NOT_GIVEN else timeout_ms,
        "topology_epoch": None if request.topology is None else request.topology.epoch,
        "process_id": request.process_id,
        "endpoint": None if endpoint is None else (endpoint.host, endpoint.port),
        "tags": None if tags is None else {tag.key: tag.value for tag in tags},
        "client_id": caller.client_id,
        "client_host": caller.client_host,
    }
    news: dict[str, Any] = {
        name: value for name, value in told.items() if value is not None and value != getattr(member, name)
    }
    if request.member_epoch == JOIN_EPOCH and endpoint is None and member.endpoint is not None:
        news["endpoint"] = None
    return replace(member, **news) if news else member


def needs_new_target(old: StreamsMember, new: StreamsMember) -> bool:
    """A static member that restarts on another host causes no rebalance, unless the assignor could tell."""
    if new.instance_id is None:
        return new != old
    return any(getattr(old, name) != getattr(new, name) for name in ("topology_epoch", "rack_id", "tags", "process_id"))


def leave_for_a_while(group: StreamsGroup, member: StreamsMember, draft: Draft) -> None:
    """A static member keeps its tasks, and its successor gets them at once."""
    since = dict.fromkeys(member.assigned.active, JOIN_EPOCH)
    left = replace(member, epoch=LEAVE_STATIC_EPOCH, revoking=NO_TASKS, since=since)
    draft.records.append(current_record(group.id, left))


def remove_member(group: StreamsGroup, member: StreamsMember, draft: Draft) -> None:
    """Remove a member, and raise the group's epoch. If it was the last one, nothing is left to assign."""
    epoch, left = group.epoch + 1, len(group.members) - 1
    draft.records += [*departure_records(group.id, member.id), epoch_record(group.id, epoch, group.basis)]
    if not left:
        draft.records.append(assignment_epoch_record(group.id, epoch, 0))
    draft.tell(Rebalanced(group.id, group.type, epoch, left))
