"""Applies one member's request to its group, in five steps (KIP-848).

    subscription   store the member's data if it has changed
    patterns       match patterns against topics if they are new, or if it is time again
    epoch          raise the group's epoch if subscriptions, their topics or the assignor have changed
    target         compute a new target if the epoch was raised, but at most once in the assignment interval
    reconcile      move the member one step towards its target

Heartbeats do these steps, and so do the JoinGroups of classic members. Most heartbeats change nothing. Then each step
only compares a few values, however large the group is.
"""

from __future__ import annotations

from barnabas.replicated.groups.assignors import ASSIGNORS
from barnabas.replicated.groups.assignors.spec import Partitions
from barnabas.replicated.groups.consumer.context import REVOCATION, ConsumerContext
from barnabas.replicated.groups.consumer.group import ConsumerGroup
from barnabas.replicated.groups.consumer.member import ConsumerMember, MemberState
from barnabas.replicated.groups.consumer.patterns import Patterns, mean_the_same, patterns_after
from barnabas.replicated.groups.consumer.reconciliation import Target, reconcile
from barnabas.replicated.groups.consumer.records import (
    current_record,
    epoch_record,
    member_record,
    old_subscription_metadata_tombstone,
)
from barnabas.replicated.groups.consumer.subscription import SubscribedTopics
from barnabas.replicated.groups.consumer.target_assignment import new_target, target_records
from barnabas.replicated.groups.draft import Draft
from barnabas.replicated.groups.events import Rebalanced


class MemberUpdate:
    """`member` is the old state, and `updated` is the new one from the request. The steps change it
    further.
    """

    def __init__(
        self,
        context: ConsumerContext,
        group: ConsumerGroup,
        member: ConsumerMember,
        updated: ConsumerMember,
        draft: Draft,
    ) -> None:
        self._context = context
        self._group = group
        self._turn = draft
        self.member = member
        self.updated = updated
        self.epoch = group.epoch
        """The group's epoch after this request."""
        self._patterns: Patterns = group.patterns
        self._subscription_changed = False
        self._assignor = group.preferred_assignor(context.config.assignors, member.assignor, updated.assignor)

    def subscribe(self) -> None:
        """The first three steps."""
        member, updated = self.member, self.updated
        if updated != member:
            self._turn.records.append(member_record(self._group.id, updated))
        self._patterns = patterns_after(self._context, self._group, member, updated, self._turn)
        self._subscription_changed = (
            updated.topic_names != member.topic_names or updated.topic_regex != member.topic_regex
        )
        same_topics = mean_the_same(self._patterns, self._group.patterns)
        self._grow_epoch(must=self._subscription_changed or not same_topics or self._needs_other_assignor())

    def _needs_other_assignor(self) -> bool:
        """A target that is still to be computed gets the right assignor anyway."""
        group = self._group
        is_assigned = group.assignment_epoch >= group.epoch
        return is_assigned and self._assignor != group.assignor_in_use(self._context.config.assignors)

    def _grow_epoch(self, *, must: bool) -> None:
        group, records = self._group, self._turn.records
        if not must and not group.is_stale:
            return
        topics = group.topics_after([self.member], self.updated, self._patterns)
        metadata_hash = self._context.metadata_hash(topics)
        if must or metadata_hash != group.metadata_hash:
            self.epoch += 1
            records.append(epoch_record(group.id, self.epoch, metadata_hash))
            members = len(group.members) + (self.updated.id not in group.members)
            self._turn.tell(Rebalanced(group.id, group.type, self.epoch, members))
        else:
            group.is_stale = False
        if group.has_old_subscription_metadata:
            records.append(old_subscription_metadata_tombstone(group.id))

    def assign(self) -> Target:
        """The fourth step. Returns this member's target, which may not have changed."""
        group, config, now_ms = self._group, self._context.config_of(self._group.id), self._turn.now_ms
        is_due = may_assign(group.assignment_timestamp_ms, config.assignment_interval_ms.value, now_ms)
        if group.assignment_epoch >= self.epoch or not is_due:
            return Target(epoch=group.assignment_epoch, partitions=group.target_of(self.updated))
        target = new_target(group, self.updated, self._patterns, ASSIGNORS[self._assignor], self._context.image())
        self._turn.records += target_records(group, target, self._assignor, self.epoch, now_ms)
        return Target(epoch=self.epoch, partitions=target[self.updated.id])

    def reconcile(self, target: Target, still_owned: Partitions | None) -> ConsumerMember:
        """The fifth step. Returns the member after it."""
        context, group, member = self._context, self._group, self.updated
        if not self._subscription_changed and member.is_reconciled_to(target.epoch):
            return member
        after = reconcile(
            member,
            target,
            topics=SubscribedTopics.of(context.image(), member.topic_names, member.topic_regex, self._patterns),
            subscription_changed=self._subscription_changed,
            still_owned=still_owned,
            partition_epoch=group.partition_epoch,
        )
        if after != member:
            self._turn.records.append(current_record(group.id, after))
            if after.state is not MemberState.UNREVOKED_PARTITIONS:
                context.deadlines.cancel((REVOCATION, group.id, after.id))
            elif not after.uses_classic_protocol:
                context.await_revocation(group.id, after, self._turn.now)
        self.updated = after
        return after


def may_assign(last_ms: int, interval_ms: int, now_ms: int) -> bool:
    """Whether the assignment interval has passed since the last target. Always True if the interval is 0.

    If the last target seems to be from the future, its coordinator's clock was wrong, and the interval counts as
    passed.
    """
    return not last_ms or not interval_ms or not last_ms <= now_ms < last_ms + interval_ms
