"""How far groups are behind in each partition, asked from the cluster now."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from barnabas.client.admin import Admin, GroupDescription, ShareOffset
from barnabas.client.errors import ClientError
from barnabas.client.offsets import ListedOffset, OffsetSpec, Place
from barnabas.operations.offset_resets import is_wanted
from barnabas.operations.snapshot import ELECTION_SECONDS


@dataclass(frozen=True, slots=True)
class Lag:
    """One partition with its committed offset (None: nothing), its log end offset (None: unknown), and its consumer."""

    group: str
    place: Place
    committed: int | None
    end: int | None
    member: str | None
    unfinished: int | None = None
    """The lag of a share group, which may have finished records after its start offset."""

    @property
    def lag(self) -> int | None:
        """The number of offsets after the committed one, or None if that is unknown."""
        if self.unfinished is not None:
            return self.unfinished
        return None if self.committed is None or self.end is None else max(self.end - self.committed, 0)


@dataclass(slots=True)
class Lags:
    """The lags, and the groups or partitions that could not be examined."""

    partitions: list[Lag] = field(default_factory=list)
    errors: list[ClientError] = field(default_factory=list)


async def fetch_lags(admin: Admin, groups: Iterable[str], wanted: Mapping[str, Collection[int]]) -> Lags:
    """The lag in every partition that the groups read or have committed. `wanted` limits it (topic -> partitions, all
    if empty).
    """
    lags = Lags()
    for described in (await admin.describe_groups(groups)).values():
        if isinstance(described, ClientError):
            lags.errors.append(described)
        else:
            found = await lags_of(admin, described, wanted)
            lags.partitions += found.partitions
            lags.errors += found.errors
    return lags


async def lags_of(admin: Admin, described: GroupDescription, wanted: Mapping[str, Collection[int]]) -> Lags:
    """The same for one group that was just described."""
    group, lags = described.group, Lags()
    if described.type == "share":
        await _add_share_lags(admin, group, wanted, lags)
        return lags
    readers = {place: member.member_id for member in described.members for place in member.assigned}
    committed = await admin.group_offsets(group)
    places = sorted(place for place in {**committed, **readers} if is_wanted(place, wanted))
    points: dict[Place, OffsetSpec] = dict.fromkeys(places, "latest")
    ends = await admin.list_offsets(points, patience=ELECTION_SECONDS)
    for place in places:
        end, known = ends[place], committed.get(place)
        if not isinstance(end, ListedOffset):
            lags.errors.append(end)
        lags.partitions.append(
            Lag(
                group,
                place,
                None if known is None else known.offset,
                end.offset if isinstance(end, ListedOffset) else None,
                readers.get(place),
            )
        )
    return lags


async def _add_share_lags(admin: Admin, group: str, wanted: Mapping[str, Collection[int]], lags: Lags) -> None:
    """A share group's start offsets stand for committed ones. Its partitions have no single reader."""
    offsets = {place: at for place, at in (await admin.share_group_offsets(group)).items() if is_wanted(place, wanted)}
    points: dict[Place, OffsetSpec] = dict.fromkeys(offsets, "latest")
    ends = await admin.list_offsets(points, patience=ELECTION_SECONDS)
    for place, at in offsets.items():
        end = ends[place]
        lags.errors += [each for each in (at, end) if isinstance(each, ClientError)][:1]
        if isinstance(at, ShareOffset):
            end_offset = end.offset if isinstance(end, ListedOffset) else None
            lags.partitions.append(Lag(group, place, at.start_offset, end_offset, None, at.lag))
