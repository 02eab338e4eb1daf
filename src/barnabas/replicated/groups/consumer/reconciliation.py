"""Moves a member one step from its current assignment towards its target (KIP-848).

A step never takes anything from another member. In order:

1. The member must give back partitions that are not in its target. Until its heartbeat shows that it has given all of
   them back, it stays at its epoch, in state UNREVOKED_PARTITIONS, and gets nothing new.
2. Then it moves to the target's epoch, and gets the partitions that no member owns. If another member still owns some
   of its target, it is in state UNRELEASED_PARTITIONS and asks again with each heartbeat. Otherwise it is STABLE.

If the subscription has changed, topics that are no longer in it are taken away at once, even without a new target.
Otherwise the member could get partitions of topics that it has just left.

The step depends only on the member, its target, and the owners of partitions. The caller makes the record, and starts
or stops the member's revocation deadline.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable

import msgspec
from msgspec.structs import replace

from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.replicated.groups.assignors.spec import Partitions
from barnabas.replicated.groups.consumer.member import NONE_OWNED, ConsumerMember, MemberState, Owned


class Target(msgspec.Struct, frozen=True, kw_only=True):
    """The target of a member: the epoch of the assignment, and the member's part of it."""

    epoch: int
    partitions: Partitions


def reconcile(
    member: ConsumerMember,
    target: Target,
    *,
    topics: Container[bytes],
    subscription_changed: bool,
    still_owned: Partitions | None,
    partition_epoch: Callable[[bytes, int], int],
) -> ConsumerMember:
    """The member after one step. Returns the same object if there is nothing to do.

    `topics` are the ids of the subscribed topics. `still_owned` are the partitions that the heartbeat names, or None if
    it names none. `partition_epoch` is -1 for a partition without an owner. Raises `WireError` FENCED_MEMBER_EPOCH if
    this release does not know the member's state, until the member comes back without partitions.
    """
    step = _Step(member, target, topics, still_owned, partition_epoch)
    match member.state:
        case MemberState.STABLE if member.epoch == target.epoch:
            return step.leave_unsubscribed() if subscription_changed else member
        case MemberState.UNREVOKED_PARTITIONS if step.owns_any_of(member.revoking):
            return step.leave_unsubscribed() if subscription_changed else member
        case MemberState.UNKNOWN if still_owned is None or still_owned:
            raise WireError(
                ErrorCode.FENCED_MEMBER_EPOCH,
                "The consumer group member is in a unknown state. The member must abandon all its partitions and "
                "rejoin.",
            )
        case _:
            return step.advance()


class _Step(msgspec.Struct, frozen=True):
    member: ConsumerMember
    target: Target
    topics: Container[bytes]
    still_owned: Partitions | None
    partition_epoch: Callable[[bytes, int], int]

    def owns_any_of(self, owned: Owned) -> bool:
        """Whether the member has not yet reported that it has given all of this back."""
        if self.still_owned is None:
            return True
        return any(
            partition in owned.get(topic_id, ())
            for topic_id, partitions in self.still_owned.items()
            for partition in partitions
        )

    def leave_unsubscribed(self) -> ConsumerMember:
        """Give back the topics that are no longer in the subscription; nothing else changes."""
        member = self.member
        left = {topic_id: owned for topic_id, owned in member.assigned.items() if topic_id not in self.topics}
        if not left:
            return member
        kept = {topic_id: owned for topic_id, owned in member.assigned.items() if topic_id not in left}
        revoking = {**member.revoking}
        for topic_id, owned in left.items():
            revoking[topic_id] = {**revoking.get(topic_id, {}), **owned}
        if self.owns_any_of(revoking):
            return self._must_revoke(kept, revoking)
        return replace(member.at_epoch(member.epoch), assigned=kept)

    def advance(self) -> ConsumerMember:
        member, target = self.member, self.target
        wanted = {topic_id: found for topic_id, found in target.partitions.items() if topic_id in self.topics}
        kept: dict[bytes, dict[int, int]] = {}
        surplus: dict[bytes, dict[int, int]] = {}
        for topic_id, owned in member.assigned.items():
            for partition, epoch in owned.items():
                part = kept if partition in wanted.get(topic_id, ()) else surplus
                part.setdefault(topic_id, {})[partition] = epoch
        if surplus and self.owns_any_of(surplus):
            return self._must_revoke(kept, surplus)
        unreleased = False
        for topic_id, partitions in wanted.items():
            for partition in sorted(partitions - kept.get(topic_id, {}).keys()):
                if self._is_free(topic_id, partition):
                    kept.setdefault(topic_id, {})[partition] = target.epoch
                else:
                    unreleased = True
        return replace(
            member.at_epoch(target.epoch),
            state=MemberState.UNRELEASED_PARTITIONS if unreleased else MemberState.STABLE,
            assigned=kept,
            revoking=NONE_OWNED,
        )

    def _is_free(self, topic_id: bytes, partition: int) -> bool:
        """Whether no member owns it, or only this one, which was about to give it back."""
        return self.partition_epoch(topic_id, partition) == -1 or partition in self.member.revoking.get(topic_id, ())

    def _must_revoke(self, kept: Owned, revoking: Owned) -> ConsumerMember:
        member = self.member
        return replace(
            member.at_epoch(member.epoch),
            state=MemberState.UNREVOKED_PARTITIONS,
            assigned=kept,
            revoking=revoking,
        )


def owned_of(topic_partitions: Iterable[tuple[bytes, Iterable[int]]]) -> Partitions:
    """Build partitions from pairs of a topic's id and its partitions. A topic may occur twice."""
    owned: dict[bytes, frozenset[int]] = {}
    for topic_id, partitions in topic_partitions:
        owned[topic_id] = owned.get(topic_id, frozenset()).union(partitions)
    return {topic_id: partitions for topic_id, partitions in owned.items() if partitions}
