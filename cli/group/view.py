"""How groups are shown: the list, each with its members, and how far behind they are."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from barnabas.cli.terminal.output import error_json, show_each, show_failures, show_json, show_table
from barnabas.cli.terminal.wrapping import say
from barnabas.client.admin import Admin, GroupDescription, GroupListing, ShareOffset
from barnabas.client.errors import ClientError
from barnabas.client.offsets import ListedOffset, OffsetSpec, Place
from barnabas.operations.offset_resets import is_wanted
from barnabas.operations.snapshot import ELECTION_SECONDS


def show_list(groups: Sequence[GroupListing], *, as_json: bool) -> None:
    """Print a line for each group."""
    if as_json:
        show_json([{"group": g.group, "type": g.type, "state": g.state, "protocol": g.protocol_type} for g in groups])
        return
    show_table(["group", "type", "state", "protocol"], [[g.group, g.type, g.state, g.protocol_type] for g in groups])


def show_descriptions(groups: Mapping[str, GroupDescription | ClientError], *, as_json: bool) -> None:
    """Each group with its members; exits with 1 if one could not be described."""
    show_each(groups, key="group", facts=group_facts, show=show_description, as_json=as_json)


def show_description(group: GroupDescription) -> None:
    """Print a group's state and its members."""
    epoch = f", epoch {group.epoch}" if group.epoch >= 0 else ""
    assignor = f", assignor {group.assignor}" if group.assignor else ""
    say(f"group {group.group}: {group.state}, {group.type}{epoch}{assignor}, coordinator {group.coordinator}")
    if not group.members:
        say("no members")
        return
    show_table(
        ["member", "client", "host", "instance", "reads"],
        [
            [member.member_id, member.client_id, member.host, member.instance_id, places_text(member.assigned)]
            for member in group.members
        ],
    )


def group_facts(group: GroupDescription) -> dict[str, Any]:
    """The same for JSON."""
    return {
        "type": group.type,
        "state": group.state,
        "assignor": group.assignor,
        "epoch": group.epoch if group.epoch >= 0 else None,
        "coordinator": group.coordinator.id,
        "members": [
            {
                "member_id": member.member_id,
                "instance_id": member.instance_id,
                "client_id": member.client_id,
                "host": member.host,
                "partitions": [{"topic": t, "partition": n} for t, n in sorted(member.assigned)],
            }
            for member in group.members
        ],
    }


def places_text(places: Iterable[Place]) -> str:
    """`a:0,1 b:3` for partitions of topics."""
    numbers: dict[str, list[str]] = {}
    for topic, number in sorted(places):
        numbers.setdefault(topic, []).append(str(number))
    return " ".join(f"{topic}:{','.join(parts)}" for topic, parts in numbers.items())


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
    for group, described in (await admin.describe_groups(groups)).items():
        if isinstance(described, ClientError):
            lags.errors.append(described)
            continue
        if described.type == "share":
            await _add_share_lags(admin, group, wanted, lags)
            continue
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


def show_lags(lags: Lags, *, as_json: bool) -> None:
    """Print a line for each partition, and the sum of the known lags. Exits with 1 if a lag is unknown."""
    total = sum(lag.lag or 0 for lag in lags.partitions)
    if as_json:
        partitions = [_lag_json(lag) for lag in lags.partitions]
        show_json({"total": total, "partitions": partitions, "errors": [error_json(error) for error in lags.errors]})
    elif lags.partitions or not lags.errors:
        columns = ("group", "topic", "partition", "committed", "end", "lag", "member")
        show_table(columns, (_lag_row(lag) for lag in lags.partitions))
        say(f"total lag: {total}")
    show_failures(lags.errors)


def _lag_row(lag: Lag) -> Sequence[object]:
    numbers = ("-" if number is None else number for number in (lag.committed, lag.end, lag.lag))
    return lag.group, *lag.place, *numbers, lag.member


def _lag_json(lag: Lag) -> dict[str, Any]:
    return {
        "group": lag.group,
        "topic": lag.place[0],
        "partition": lag.place[1],
        "committed": lag.committed,
        "end": lag.end,
        "lag": lag.lag,
        "member_id": lag.member,
    }
