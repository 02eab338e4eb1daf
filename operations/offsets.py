"""Finds new offsets for a group, such as those of an hour ago, and commits them."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal

from barnabas.client.admin import Admin, GroupDescription
from barnabas.client.errors import BrokerError
from barnabas.client.offsets import ListedOffset, OffsetSpec, Place
from barnabas.operations.errors import NothingCommitted, OperationError
from barnabas.protocol.errors import ErrorCode

_EMPTY_STATES: Final = frozenset({"Empty", "Dead"})


@dataclass(frozen=True, slots=True)
class Target:
    """The new offsets: one of `point` (which may be a time in ms), `offset`, `shift`, or `places` with an offset for
    each partition.
    """

    point: OffsetSpec | Literal["current"] | None = None
    offset: int | None = None
    shift: int | None = None
    places: Mapping[Place, int] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class OffsetChange:
    """The change of one partition: from the committed offset (None: there is none) to the new one, or an error."""

    place: Place
    before: int | None
    after: int
    error: BrokerError | None = None


async def reset_offsets(
    admin: Admin, group: str, target: Target, wanted: Mapping[str, Collection[int]], *, execute: bool
) -> list[OffsetChange]:
    """The new offset of each partition. With `execute` they are set. OperationError while the group has members.

    `wanted` has the partitions of each topic; no partitions means all. With no topics, the group's own are reset.
    """
    await _check_unused(admin, group)
    committed = {place: known.offset for place, known in (await admin.group_offsets(group)).items()}
    places = await places_of(admin, target, wanted, committed)
    after = await offsets_of(admin, target, places, committed)
    refused = await admin.alter_group_offsets(group, after) if execute else {}
    return [OffsetChange(place, committed.get(place), after[place], refused.get(place)) for place in sorted(places)]


async def _check_unused(admin: Admin, group: str) -> None:
    described = (await admin.describe_groups([group]))[group]
    if isinstance(described, GroupDescription):
        if described.state not in _EMPTY_STATES:
            raise OperationError(
                f"group {group} is {described.state} with {len(described.members)} members; stop them first, "
                "because they would ignore the new offsets"
            )
    elif not isinstance(described, BrokerError) or described.code != ErrorCode.GROUP_ID_NOT_FOUND:
        raise described


async def places_of(
    admin: Admin, target: Target, wanted: Mapping[str, Collection[int]], committed: Mapping[Place, int]
) -> list[Place]:
    """The partitions to reset: those in the target, the requested ones, or those with committed offsets."""
    if target.places:
        return [place for place in target.places if is_wanted(place, wanted)]
    if not wanted:
        if not committed:
            raise NothingCommitted
        return list(committed)
    places: list[Place] = []
    for name, topic in (await admin.describe_topics(wanted)).items():
        if isinstance(topic, BrokerError):
            raise topic
        places += [(name, number) for number in wanted[name] or sorted(topic.partitions)]
    return places


async def offsets_of(
    admin: Admin, target: Target, places: Sequence[Place], committed: Mapping[Place, int]
) -> dict[Place, int]:
    """New offsets, within the logs."""
    begins = await _points(admin, places, "earliest")
    if target.point == "earliest":  # a new leader with too few replicas in sync does not tell its end
        return begins
    ends = await _points(admin, places, "latest")
    if isinstance(target.point, int):
        found = await _points(admin, places, target.point)
        return {place: found[place] if found[place] >= 0 else ends[place] for place in places}
    if target.point == "latest":
        return ends
    offsets: dict[Place, int] = {}
    for place in places:
        if target.places:
            offset = target.places[place]
        elif target.offset is not None:
            offset = target.offset
        elif place in committed:
            offset = committed[place] + (target.shift or 0)
        else:
            raise OperationError(f"the group has no committed offset of {place[0]}-{place[1]} to begin from")
        offsets[place] = min(max(offset, begins[place]), ends[place])
    return offsets


async def _points(admin: Admin, places: Sequence[Place], point: OffsetSpec) -> dict[Place, int]:
    offsets: dict[Place, int] = {}
    for place, found in (await admin.list_offsets(dict.fromkeys(places, point))).items():
        if not isinstance(found, ListedOffset):
            raise found
        offsets[place] = found.offset
    return offsets


def is_wanted(place: Place, wanted: Mapping[str, Collection[int]]) -> bool:
    """Whether a partition was asked for. An empty selection of topics or of partitions means all of them."""
    return not wanted or (place[0] in wanted and (not wanted[place[0]] or place[1] in wanted[place[0]]))
