"""Deletes the oldest records of topics: first a plan to look at, then the deletion."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

from barnabas.client.admin import Admin
from barnabas.client.arguments.rules import instance_of
from barnabas.client.errors import ClientError, ConfigurationError
from barnabas.operations.arguments import Selection, selected
from barnabas.operations.offset_resets import Target, offsets_of, target_partitions
from barnabas.protocol.types import TopicPartition


@dataclass(frozen=True, slots=True)
class Trim:
    """The result for one partition: its log starts at `after` instead of `before`, or an error."""

    place: TopicPartition
    before: int
    after: int
    error: ClientError | None = None

    @property
    def offsets(self) -> int:
        """The number of offsets that are deleted. Some may have no record, such as those of transaction markers."""
        return self.after - self.before


async def plan_trim(admin: Admin, wanted: Selection, target: Target) -> list[Trim]:
    """The new start of each partition's log for this `target`. Nothing is deleted.

    `wanted` names topics, or some of their partitions: `"orders"` or `{"orders": [0, 2]}`.
    """
    target, wanted = instance_of(Target)(target, "target"), selected(wanted)
    if target.shift is not None or target.point == "current":
        raise ConfigurationError('a trim has no committed offsets, so its target cannot be a shift or "current"')
    if not wanted and not target.places:
        raise ConfigurationError("wanted must name the topics to trim")
    partitions = sorted(await target_partitions(admin, target, wanted, {}))
    before = await offsets_of(admin, Target("earliest"), partitions, {})
    after = await offsets_of(admin, target, partitions, {})
    return [Trim(it, before[it], max(after[it], before[it])) for it in partitions]


async def execute_trim(admin: Admin, trims: Sequence[Trim]) -> list[Trim]:
    """Delete the records, and say where each log starts now."""
    done = await admin.delete_records({each.place: each.after for each in trims if each.offsets})
    outcomes = [done.get(each.place, each.after) for each in trims]
    return [
        replace(each, error=outcome) if isinstance(outcome, ClientError) else replace(each, after=outcome)
        for each, outcome in zip(trims, outcomes, strict=True)
    ]
