"""The steps of a partition's reassignment: planned, completed, rolled back (KIP-455).

While replicas move, `replicas` has the target replicas first, and then those that will leave. `adding_replicas` are all
that were not there before the first plan. `removing_replicas` are all that leave when the last plan is complete. If an
earlier plan added a broker and a later one does not want it, the broker is in both lists, and leaves in any case. So
cancelling always restores the replicas from before the first plan, and completing always gives those of the last plan.

A plan is complete when all new replicas are in sync. If it reduces the number of replicas, all that stay must be in
sync, so that the last good copies are never removed.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from barnabas.metadata.records import DIRECTORY_MIGRATING
from barnabas.metadata.topics import PartitionImage


def planned(
    partition: PartitionImage, target: Sequence[int], directory_for: Callable[[int], bytes], balancer_rate: int = 0
) -> PartitionImage:
    """The partition at the start of its move to the replicas in `target`. `directory_for` returns a new replica's log
    directory. `balancer_rate` is nonzero if the balancer moves it.
    """
    before = original_replicas(partition)
    unwanted = set(partition.replicas).difference(target)
    added = set(target).difference(before) | unwanted.difference(before)
    replicas = (*target, *sorted(unwanted))
    held = _directories(partition)
    return replace(
        partition,
        replicas=replicas,
        directories=tuple(held[each] if each in held else directory_for(each) for each in replicas),
        adding_replicas=tuple(sorted(added)),
        removing_replicas=tuple(sorted(unwanted)),
        balancer_rate=balancer_rate if added or unwanted else 0,
        cancelled=False,
    )


def completed(partition: PartitionImage, isr: Sequence[int]) -> PartitionImage:
    """The partition after its reassignment, if this ISR completes it. Otherwise the partition does not change."""
    if not partition.is_reassigning:
        return partition
    staying = set(partition.replicas).difference(partition.removing_replicas)
    in_sync = staying.intersection(isr)
    arriving, leaving = arriving_replicas(partition), leaving_replicas(partition)
    needed = staying if len(arriving) < len(leaving) else arriving
    return _without(partition, partition.removing_replicas) if in_sync and in_sync.issuperset(needed) else partition


def taken_back(partition: PartitionImage) -> PartitionImage:
    """The partition with the replicas that it had before its reassignment."""
    return _without(partition, partition.adding_replicas)


def planned_factor(partition: PartitionImage) -> int:
    """How many replicas the partition has once its reassignment is complete."""
    return len(set(partition.replicas).difference(partition.removing_replicas))


def original_replicas(partition: PartitionImage) -> tuple[int, ...]:
    """The replicas without those that a reassignment adds."""
    return tuple(broker_id for broker_id in partition.replicas if broker_id not in partition.adding_replicas)


def arriving_replicas(partition: PartitionImage) -> tuple[int, ...]:
    """The new replicas that the last plan wants."""
    return tuple(each for each in partition.adding_replicas if each not in partition.removing_replicas)


def leaving_replicas(partition: PartitionImage) -> tuple[int, ...]:
    """The replicas from before the first plan that the last one does not want."""
    return tuple(each for each in partition.removing_replicas if each not in partition.adding_replicas)


def _without(partition: PartitionImage, leaving: Sequence[int]) -> PartitionImage:
    held = {each: directory for each, directory in _directories(partition).items() if each not in leaving}
    return replace(
        partition,
        replicas=tuple(held),
        directories=tuple(held.values()),
        adding_replicas=(),
        removing_replicas=(),
        balancer_rate=0,
    )


def _directories(partition: PartitionImage) -> dict[int, bytes]:
    """The log directory of each replica, in the order of the replicas."""
    return {each: partition.directory(each) or DIRECTORY_MIGRATING for each in partition.replicas}
