"""Fills the gaps of a point from earlier points, and finds the point of a topic that the user has named. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final, TypeAlias

from msgspec.structs import replace

from barnabas.backup.format import Group, Missing, Offset, Point, PointSummary
from barnabas.client.service_topics import WAITING_PREFIX
from barnabas.operations.errors import InvalidInput
from barnabas.operations.wording import listed
from barnabas.server.mirror_selection import SCHEMAS_TOPIC

History: TypeAlias = Sequence[tuple[PointSummary, Mapping[str, str]]]
"""Points, oldest first, each with its `topic_ids`."""

RIGHTS: Final = ("ACLs", "quotas")
OF_GROUPS: Final = ("groups", "settings of groups")
"""These and `RIGHTS` are the names of a cluster's parts in `Point.missing`."""


@dataclass(frozen=True, slots=True)
class Borrowed:
    """What a point lacks, and the earlier point that gives it."""

    gap: Missing
    number: int
    finished_ms: int

    def __str__(self) -> str:
        name = f"the {self.gap.name}" if self.gap.kind == "cluster" else f"{self.gap.kind} {self.gap.name}"
        return f"point {self.number} of {utc_text(self.finished_ms)} stands in for {name} ({self.gap.reason})"


def utc_text(ms: int) -> str:
    return f"{datetime.fromtimestamp(ms // 1000, UTC):%F %T} UTC"


def topic_ids(point: Point, names: Collection[str]) -> dict[str, str]:
    """Those of these topics that existed at the point. The id is empty if its run could not read the topic."""
    unread = {each.name: "" for each in point.missing if each.kind == "topic" and each.name in names}
    return unread | {topic.name: topic.id for topic in point.topics if topic.name in names}


def point_with(names: Collection[str], history: History, latest: int, *, is_timed: bool) -> PointSummary:
    """The newest point up to number `latest` at which one of these topics existed.

    Raises InvalidInput if a name has had several topics. `is_timed`: the user's time chooses among them.
    """
    earlier = [(point, ids) for point, ids in history if point.number <= latest]
    for name in sorted(names):
        had = [(point, ids[name]) for point, ids in earlier if ids.get(name)]
        if not had:
            raise InvalidInput(absence(name, history, latest))
        # A restored cluster continues its backup, and has other ids for the same topics.
        newest = {id: point for point, id in had if point.cluster_id == had[-1][0].cluster_id}
        if len(newest) > 1 and not (is_timed and earlier[-1][1].get(name)):
            choices = (f"--point {each.number} ({utc_text(each.finished_ms)})" for each in newest.values())
            raise InvalidInput(
                f"{len(newest)} topics have had the name {name}, because it was deleted and created again. Choose "
                f"one by its last point: {listed(choices, most=len(newest))}"
            )
    return next(point for point, ids in reversed(earlier) if ids)


def absence(name: str, history: History, number: int) -> str:
    """Says that this point lacks the topic, and where else it is."""
    others = [point.number for point, ids in history if ids.get(name)]
    advice = f"the newest that has it is --point {others[-1]}" if others else "no point has it"
    return f"point {number} has no topic {name}: {advice}"


class Filling:
    """Give `take` the earlier points, newest first, while `is_open`. `point.missing` then has what none could give.

    `named` are the topics that the user has chosen. Only those are taken from before their deletion.
    """

    def __init__(self, point: Point, named: Collection[str]) -> None:
        self.point = point
        self.borrowed: Final[list[Borrowed]] = []
        self._named: Final = named
        needed = {*named, *(WAITING_PREFIX + name for name in named), SCHEMAS_TOPIC}
        deleted = sorted(set(named) - topic_ids(point, named).keys())
        self._open = [Missing("topic", name, f"it was deleted before point {point.number}") for name in deleted]
        for gap in point.missing:
            if gap.kind == "cluster":
                is_needed = gap.name in OF_GROUPS or (gap.name in RIGHTS and not named)
            else:
                is_needed = gap.kind == "group" or gap.name in needed or not named
            if is_needed:
                self._open.append(gap)

    @property
    def is_open(self) -> bool:
        return bool(self._open)

    def take(self, earlier: Point) -> None:
        unread = {(each.kind, each.name) for each in earlier.missing}
        if ("cluster", "groups") in unread:
            unread |= {(gap.kind, gap.name) for gap in self._open if gap.kind == "group"}
        gaps, self._open = self._open, []
        for gap in gaps:
            is_named = gap.kind == "topic" and gap.name in self._named
            if earlier.cluster_id != self.point.cluster_id and not is_named:
                continue
            if (gap.kind, gap.name) not in unread and (filled := _filled(self.point, gap, earlier)) is not None:
                self.point = replace(filled, missing=tuple(each for each in filled.missing if each != gap))
                self.borrowed.append(Borrowed(gap, earlier.number, earlier.finished_ms))
            elif (gap.kind, gap.name) in unread or is_named:
                self._open.append(gap)  # otherwise it did not exist then, and anything older was deleted


def _filled(point: Point, gap: Missing, earlier: Point) -> Point | None:
    """None if the earlier point does not have it either."""
    if gap.kind == "topic":
        return _with_topic(point, gap.name, earlier)
    if gap.kind == "group":
        groups = [each for each in earlier.groups if each.name == gap.name]
        return _with_groups(point, groups, earlier) if groups else None
    if gap.name in OF_GROUPS:
        return _with_groups(point, earlier.groups, earlier)
    return replace(point, acls=earlier.acls) if gap.name == "ACLs" else replace(point, quotas=earlier.quotas)


def _with_topic(point: Point, name: str, earlier: Point) -> Point | None:
    """It comes with its groups' offsets, and with its waiting topic unless the point has that."""
    if not any(topic.name == name for topic in earlier.topics):
        return None
    names = {name, WAITING_PREFIX + name} - {topic.name for topic in point.topics}
    topics = sorted((*point.topics, *(it for it in earlier.topics if it.name in names)), key=lambda it: it.name)
    groups = {each.name: each for each in point.groups}
    for old in earlier.groups:
        if offsets := tuple(each for each in old.offsets if each.topic in names):
            own = groups.get(old.name, replace(old, offsets=()))
            groups[old.name] = replace(own, type=own.type or old.type, offsets=own.offsets + offsets)
    return replace(point, topics=tuple(topics), groups=tuple(groups.values()))


def _with_groups(point: Point, old_groups: Iterable[Group], earlier: Point) -> Point:
    """An older offset makes a group read some records again. It means nothing in another topic of the same name."""
    ids = {topic.id for topic in earlier.topics}
    logs = {(it.name, number): log for it in point.topics if it.id in ids for number, log in enumerate(it.partitions)}
    groups = {each.name: each for each in point.groups}
    for old in old_groups:
        own = groups.get(old.name, replace(old, offsets=()))
        known = {(each.topic, each.partition) for each in own.offsets}
        added: list[Offset] = [
            each
            for each in old.offsets
            if (place := (each.topic, each.partition)) in logs and place not in known and each.offset <= logs[place].end
        ]
        kind, configs = own.type or old.type, own.configs or old.configs
        groups[old.name] = replace(own, type=kind, offsets=(*own.offsets, *added), configs=configs)
    return replace(point, groups=tuple(groups.values()))
