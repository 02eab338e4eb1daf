"""Gives groups their saved offsets and settings."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from barnabas.backup.format import Group
from barnabas.client.admin import GROUP, Admin
from barnabas.client.admin.concurrency import for_each
from barnabas.client.admin.share_groups import alter_share_group_offsets
from barnabas.client.coordinator import Coordinator, CoordinatorKind
from barnabas.client.errors import BrokerError, ClientError, raise_first
from barnabas.client.groups.committed import CommitFailed, commit
from barnabas.client.positions import OffsetAndMetadata
from barnabas.protocol.errors import ErrorCode


async def restore_offsets(admin: Admin, groups: Sequence[Group], topics: Collection[str]) -> dict[str, str]:
    """Commit the groups' offsets in these topics. Returns the groups that were not moved, each with the reason.

    A commit names no member, so the coordinator refuses it for a group that has any. Raises ClientError if another try
    could help.
    """
    by_name = {group.name: group for group in groups if any(each.topic in topics for each in group.offsets)}
    outcomes = await for_each(by_name, lambda name: _commit(admin, by_name[name], topics))
    refused: dict[str, str] = {}
    for name, error in outcomes.items():
        if isinstance(error, CommitFailed) or (
            isinstance(error, BrokerError) and error.code == ErrorCode.NON_EMPTY_GROUP
        ):
            refused[name] = "it has members"
        elif isinstance(error, BrokerError) and error.code == ErrorCode.GROUP_ID_NOT_FOUND:
            refused[name] = "the cluster has another type of group with this name"
        elif isinstance(error, ClientError):
            raise error
    return refused


async def _commit(admin: Admin, group: Group, topics: Collection[str]) -> None:
    offsets = {(each.topic, each.partition): each for each in group.offsets if each.topic in topics}
    if group.type.lower() == "share":
        starts = {tp: each.offset for tp, each in offsets.items()}
        finished = {tp: each.finished for tp, each in offsets.items()}
        outcomes = await alter_share_group_offsets(admin.cluster, group.name, starts, finished)
        errors = list[ClientError | None](outcomes.values())
    else:
        coordinator = Coordinator(admin.cluster, CoordinatorKind.GROUP, group.name, shares_connection=True)
        committed = {tp: OffsetAndMetadata(each.offset, each.metadata) for tp, each in offsets.items()}
        errors = list((await commit(coordinator, group.name, committed)).values())
    raise_first(errors)


async def restore_group_settings(admin: Admin, groups: Sequence[Group]) -> list[str]:
    """Set what the groups have not set themselves. Returns a sentence for each setting that the cluster refuses."""
    saved = {group.name: group.configs for group in groups if group.configs}
    refusals: list[str] = []
    for name, present in (await admin.describe_configs(GROUP, saved) if saved else {}).items():
        if isinstance(present, BrokerError):
            raise present
        for setting in sorted(saved[name].keys() - {each.name for each in present if each.source == "group"}):
            if error := (await admin.alter_configs(GROUP, {name: {setting: saved[name][setting]}}))[name]:
                refusals.append(f"the setting {setting} is left out: {error}")
    return refusals
