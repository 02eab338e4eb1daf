"""One change of a partition: its replicas, its leader, its ISR, and its eligible leader replicas (KIP-966).

Every change keeps these invariants:

- The leader is in the ISR, and the ISR is a subset of the replicas. If no member of the ISR may lead, there is no
  leader.
- Eligible leader replicas (ELR) have left the ISR but have every committed record. This is certain only while the high
  watermark cannot move, that is while the ISR is smaller than min.insync.replicas. When the ISR is large enough, the
  ELR becomes empty. No replica is in both.
- A replica that came back from an unclean shutdown may have lost its latest records, and is in neither. It counts as
  crashed for as long as it would have been in the ELR. Only its broker can tell whether it is still complete.
- A replica that has lost its log is in neither, and is not the last known leader. It counts as emptied until it is in
  sync again.
- A reassignment ends with the change that completes it. Removed replicas are in none of these lists, and the leader
  epoch grows, so that no leader counts on them.
- If the ELR is in use, the ISR may become empty. Otherwise the ISR keeps its last member, even if that cannot lead.

The leader is the first of these that may lead:

1. the current leader;
2. the first replica in the ISR, or if the ISR is empty, in the ELR;
3. the last known leader, if ISR and ELR are both empty, and if it is the only replica or the election is unclean.
   Otherwise the replicas compare their logs (`broker/repair/unclean_recovery.py`);
4. any replica, if unclean elections are allowed. An emptied one leads only if there is no other.

With 3 and 4 records may be lost. The new leader is then the whole ISR, and the partition is recovering until the leader
reports that it is not. The election is lossless if no other replica can have a committed record that the leader lacks.

The records themselves say when epochs grow, see `records.PartitionChangeRecord`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from enum import Enum
from typing import TypeVar

import msgspec
from msgspec.structs import replace

from barnabas.controller.partitions.reassignment_steps import completed
from barnabas.metadata.log_cuts import with_cut
from barnabas.metadata.records import (
    NO_LEADER,
    NO_LEADER_CHANGE,
    LeaderRecoveryState,
    PartitionChangeRecord,
)
from barnabas.metadata.replication_defaults import min_in_sync
from barnabas.metadata.topics import PartitionImage

_T = TypeVar("_T")


class Election(Enum):
    """How far an election may go."""

    PREFERRED = "preferred"
    """Like `ONLINE`, but the first replica takes over if it can."""
    ONLINE = "online"
    """Only replicas with every committed record, or the last known leader."""
    UNCLEAN = "unclean"
    """Any replica, rather than none."""


class Rules(msgspec.Struct, frozen=True):
    """The rules for the partition. `may_lead` says whether a broker can lead it; `min_isr` is the configured value."""

    may_lead: Callable[[int], bool]
    min_isr: int
    elr_enabled: bool
    election: Election = Election.ONLINE


class _InSync(msgspec.Struct, frozen=True):
    """The replicas in sync, in order of preference."""

    isr: tuple[int, ...]
    elr: tuple[int, ...]

    def holds_everything(self, broker_id: int) -> bool:
        return broker_id in (self.isr or self.elr)


def change_partition(
    partition: PartitionImage,
    rules: Rules,
    *,
    placed: PartitionImage | None = None,
    isr: Iterable[int] | None = None,
    recovery_state: int | None = None,
    unclean_shutdown: int | None = None,
    emptied: int | None = None,
    is_lossless: bool = False,
) -> PartitionChangeRecord | None:
    """The record that elects a leader if possible, and updates ISR and ELR. None if nothing changes.

    `placed` is the partition with its new replicas or directories. `isr` and `recovery_state` are new values, or None
    to keep the old ones. `unclean_shutdown` is a broker that lost its latest records, and `emptied` one that lost its
    whole log. `is_lossless` means that a comparison of the logs has found the only possible leader complete.
    """
    new_isr = partition.isr if isr is None else tuple(isr)
    corrupt = unclean_shutdown if emptied is None else emptied
    if corrupt is not None:
        new_isr = _without(new_isr, corrupt)
    placed = completed(placed or partition, new_isr)
    new_isr = _only(new_isr, placed.replicas)
    rules = replace(rules, min_isr=min_in_sync(rules.min_isr, placed.replicas, placed.adding_replicas))
    in_sync = _InSync(new_isr, _elr(placed, new_isr, rules, corrupt))
    leader, clean = _elect(placed, in_sync, rules)
    if leader != NO_LEADER and leader not in in_sync.isr:
        in_sync = _joined(in_sync, leader, clean, rules)
    elif not in_sync.isr and not rules.elr_enabled:
        in_sync = _InSync(_without(_only(partition.isr, placed.replicas), emptied), ())
    if not clean:
        recovery_state = LeaderRecoveryState.RECOVERING  # even if unchanged: warnings and metrics go by the record
    elif recovery_state == partition.leader_recovery_state:
        recovery_state = None
    last_known_elr = _without(_only(_last_known(placed, leader, in_sync, rules), placed.replicas), emptied)
    if not partition.blank and (not clean or corrupt in in_sync.isr):
        next_led = partition.leader_epoch + (2 if leader == NO_LEADER != partition.leader else 1)
        placed = replace(placed, cuts=with_cut(partition.cuts, next_led))
    if not clean and (is_lossless or partition.replicas == partition.last_known_elr == (leader,)):
        earlier = (epoch for epoch, _ in partition.past_cuts if epoch in partition.lossless_epochs)
        placed = replace(placed, lossless_epochs=(*earlier, partition.leader_epoch + 1))
    placed = replace(placed, crashed=_crashed(placed, in_sync, rules, emptied) if clean else ())
    change = _record(partition, placed, leader, in_sync, last_known_elr, recovery_state)
    return _with_emptied(placed, change, in_sync.isr, emptied)


def _with_emptied(
    partition: PartitionImage, change: PartitionChangeRecord | None, isr: tuple[int, ...], emptied: int | None
) -> PartitionChangeRecord | None:
    """The change, with an updated list of the replicas that lost their logs."""
    if emptied is None and not partition.emptied:
        return change
    left = {*partition.emptied, emptied}.difference(isr)
    after = tuple(broker_id for broker_id in partition.replicas if broker_id in left)
    if after == partition.emptied:
        return change
    return replace(
        change or PartitionChangeRecord(partition_id=partition.index, topic_id=partition.topic_id), emptied=after
    )


def _without(brokers: tuple[int, ...], left: int | None) -> tuple[int, ...]:
    return tuple(broker_id for broker_id in brokers if broker_id != left)


def _only(brokers: tuple[int, ...], replicas: tuple[int, ...]) -> tuple[int, ...]:
    return tuple(broker_id for broker_id in brokers if broker_id in replicas)


def _elr(
    partition: PartitionImage, isr: tuple[int, ...], rules: Rules, unclean_shutdown: int | None
) -> tuple[int, ...]:
    if not rules.elr_enabled or len(isr) >= rules.min_isr:
        return ()
    held_everything = set(partition.isr).union(partition.elr).difference(isr) - {unclean_shutdown}
    return tuple(broker_id for broker_id in partition.replicas if broker_id in held_everything)


def _crashed(partition: PartitionImage, in_sync: _InSync, rules: Rules, emptied: int | None) -> tuple[int, ...]:
    """A blank partition notes no emptied replicas, so it cannot tell them from crashed ones."""
    if not rules.elr_enabled or len(in_sync.isr) >= rules.min_isr or partition.blank:
        return ()
    held_everything = {*partition.isr, *partition.elr, *partition.crashed} - {*in_sync.isr, *in_sync.elr, emptied}
    return tuple(broker_id for broker_id in partition.replicas if broker_id in held_everything)


def _elect(partition: PartitionImage, in_sync: _InSync, rules: Rules) -> tuple[int, bool]:
    """The new leader, or `NO_LEADER` if none is possible, and whether it has every committed record."""
    candidates = list(partition.replicas)
    if rules.election is not Election.PREFERRED:
        candidates.insert(0, partition.leader)
    else:
        candidates.insert(1, partition.leader)
    for broker_id in candidates:
        if in_sync.holds_everything(broker_id) and rules.may_lead(broker_id):
            return broker_id, True
    is_compared = len(partition.replicas) > 1 and rules.election is not Election.UNCLEAN
    if rules.elr_enabled and not (in_sync.isr or in_sync.elr or is_compared) and len(partition.last_known_elr) == 1:
        last_leader = partition.last_known_elr[0]
        if last_leader in partition.replicas and rules.may_lead(last_leader):
            return last_leader, False
    if rules.election is Election.UNCLEAN:
        for broker_id in sorted(partition.replicas, key=partition.emptied.__contains__):
            if rules.may_lead(broker_id):
                return broker_id, False
    return NO_LEADER, True


def _joined(in_sync: _InSync, leader: int, clean: bool, rules: Rules) -> _InSync:
    """The leader was not in the ISR. It becomes the only member, and replicas that may miss its next commits are no
    longer eligible.
    """
    isr = (leader,)
    if not clean or len(isr) >= rules.min_isr:
        return _InSync(isr, ())
    return _InSync(isr, tuple(broker_id for broker_id in in_sync.elr if broker_id != leader))


def _last_known(partition: PartitionImage, leader: int, in_sync: _InSync, rules: Rules) -> tuple[int, ...]:
    """The last leader, remembered while the ISR is empty and there is no leader."""
    if leader != NO_LEADER or not rules.elr_enabled:
        return ()
    if not in_sync.isr and partition.leader != NO_LEADER:
        return (partition.leader,)
    return partition.last_known_elr


def _record(
    before: PartitionImage,
    placed: PartitionImage,
    leader: int,
    in_sync: _InSync,
    last_known_elr: tuple[int, ...],
    recovery_state: int | None,
) -> PartitionChangeRecord | None:
    gone = set(before.replicas).difference(placed.replicas)
    removed = tuple(sorted(gone.union(before.removed).difference(placed.replicas)))
    none = PartitionChangeRecord(partition_id=before.index, topic_id=before.topic_id)
    change = replace(
        none,
        isr=_news(before.isr, in_sync.isr),
        leader=leader if leader != before.leader or gone else NO_LEADER_CHANGE,
        replicas=_news(before.replicas, placed.replicas),
        removing_replicas=_news(before.removing_replicas, placed.removing_replicas),
        adding_replicas=_news(before.adding_replicas, placed.adding_replicas),
        leader_recovery_state=-1 if recovery_state is None else recovery_state,
        directories=_news(before.directories, placed.directories),
        elr=_news(before.elr, in_sync.elr),
        last_known_elr=_news(before.last_known_elr, last_known_elr),
        removed=_news(before.removed, removed),
        balancer_rate=_news(before.balancer_rate, placed.balancer_rate),
        emptied_epoch=_news(before.emptied_epoch, placed.emptied_epoch),
        crashed=_news(before.crashed if before.isr == in_sync.isr else (), placed.crashed),
        cuts=_news(before.cuts, placed.cuts),
        lossless_epochs=_news(before.lossless_epochs, placed.lossless_epochs),
        cancelled=_news(before.cancelled, placed.cancelled),
    )
    return None if change == none else change


def _news(before: _T, after: _T) -> _T | None:
    return None if after == before else after
