"""Moves a member of a streams group one step from its current tasks towards its target.

As in a consumer group, a step never takes anything from another member:

1. The member must give back tasks that are not in its target. Until its heartbeat shows that it has, it is in state
   UNREVOKED_TASKS, and gets no new task.
2. Then it moves to the target's epoch, and gets the tasks that are free. If it must wait for others, it is in state
   UNRELEASED_TASKS. Otherwise it is STABLE.

A task that only changes its role on this member is never closed in between, because a store in memory would be lost. An
active task becomes a standby at once. A standby stays one until the active task is free.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec.structs import replace

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.groups.streams.member import MemberState, StreamsMember
from barnabas.replicated.groups.streams.tasks import NO_TASKS, Task, Tasks


def reconcile(
    member: StreamsMember,
    target_epoch: int,
    target: Tasks,
    still_owned: Tasks | None,
    other_holders: Callable[[Task], Iterable[StreamsMember]],
) -> StreamsMember:
    """The member after one step. `still_owned` are the tasks that the heartbeat names, or None if it has no lists.

    Raises `WireError` FENCED_MEMBER_EPOCH if this release does not know the member's state, until the member comes back
    without tasks.
    """
    if member.is_reconciled_to(target_epoch):
        return member
    if member.state is MemberState.UNKNOWN and (still_owned is None or still_owned):
        raise WireError(
            ErrorCode.FENCED_MEMBER_EPOCH,
            "The streams group member is in a unknown state. The member must abandon all its tasks and rejoin.",
        )
    has_revoked = member.state is MemberState.UNREVOKED_TASKS
    if has_revoked and _still_holds(still_owned, member.revoking):
        return member

    def is_free(task: Task) -> bool:
        return not any(task in other.since or other.process_id == member.process_id for other in other_holders(task))

    def is_free_here(task: Task) -> bool:
        return all(other.process_id != member.process_id for other in other_holders(task))

    assigned = member.assigned
    active = assigned.active & target.active
    demoted = frozenset(filter(is_free_here, assigned.active & target.standby))
    standby = assigned.standby & (target.standby | target.active) | demoted
    surplus = Tasks(assigned.active - active, assigned.standby - standby)
    if surplus and _still_holds(still_owned, surplus):
        epoch = min(member.epoch + 1, target_epoch) if has_revoked else member.epoch
        return _moved(member, MemberState.UNREVOKED_TASKS, epoch, Tasks(active, standby), surplus)
    active = active.union(filter(is_free, target.active - active))
    reached = Tasks(active, standby.union(filter(is_free_here, target.standby - standby)) - active)
    state = MemberState.STABLE if reached == target else MemberState.UNRELEASED_TASKS
    return _moved(member, state, target_epoch, reached, NO_TASKS)


def in_new_process(member: StreamsMember, other_holders: Callable[[Task], Iterable[StreamsMember]]) -> StreamsMember:
    """A member that joins from another process runs nothing yet. It loses the tasks that others hold there."""
    active, standby = member.assigned.active, member.assigned.standby
    held = {task for task in active | standby if any(o.process_id == member.process_id for o in other_holders(task))}
    if not held:
        return member
    return _moved(member, MemberState.UNRELEASED_TASKS, member.epoch, Tasks(active - held, standby - held), NO_TASKS)


def _still_holds(still_owned: Tasks | None, tasks: Tasks) -> bool:
    return still_owned is None or still_owned.overlaps(tasks)


def _moved(member: StreamsMember, state: MemberState, epoch: int, assigned: Tasks, revoking: Tasks) -> StreamsMember:
    kept = member.assigned.active
    since = {task: member.since[task] if task in kept else epoch for task in assigned.active | revoking.active}
    return replace(
        member, state=state, epoch=epoch, previous_epoch=member.epoch, assigned=assigned, revoking=revoking, since=since
    )
