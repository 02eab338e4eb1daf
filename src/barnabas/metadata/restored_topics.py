"""The settings of a topic that `barnabas tier restore` is filling.

The command creates the topic with them, and removes them when every replica goes on from the copied records. Until then
no replica leads or follows, so no client can write to the topic or take it for empty.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from barnabas.protocol.errors import ErrorCode, WireError

RESTORE_SOURCE: Final = "barnabas.restore.source"
"""`<cluster id>/<topic id>` of the original. Only the command reads the value: a broker reads only its own topics."""
RESTORE_LEADER_EPOCH: Final = "barnabas.restore.leader.epoch"
"""The first leader epoch of the partitions. Clients and followers need it to be above the epochs of all records."""
RESTORE_EPOCH_MARGIN: Final = 10_000
"""Clients ignore a leader whose epoch is below one that they have seen. The old cluster may have held elections that
the bucket does not show."""
RESTORE_SETTINGS: Final[tuple[str, ...]] = (RESTORE_SOURCE, RESTORE_LEADER_EPOCH)


def is_being_restored(settings: Mapping[str, str]) -> bool:
    """Whether the replicas of a topic with these settings take no role. Then none can join the ISR, or move."""
    return RESTORE_SOURCE in settings


def first_leader_epoch(settings: Mapping[str, str]) -> int:
    """The leader epoch in which the partitions of a new topic with these valid settings begin."""
    return int(settings.get(RESTORE_LEADER_EPOCH, "0")) if settings.get(RESTORE_SOURCE, "").strip() else 0


def check_restore_settings(settings: Mapping[str, str], *, is_tiered: bool) -> None:
    """Raises INVALID_CONFIG unless a restore could use these settings. Any other topic would be held back for ever."""
    if not is_tiered and RESTORE_SOURCE in settings:
        raise WireError(ErrorCode.INVALID_CONFIG, f"{RESTORE_SOURCE} needs remote.storage.enable=true.")
    if not settings.keys().isdisjoint(RESTORE_SETTINGS) and not settings.get(RESTORE_SOURCE, "").strip():
        raise WireError(ErrorCode.INVALID_CONFIG, f"A topic that is being restored needs {RESTORE_SOURCE}.")


def check_restore_change(before: Mapping[str, str], after: Mapping[str, str]) -> None:
    """Raises INVALID_CONFIG unless the settings stay or go. A topic that is in use must never be held back."""
    for name in RESTORE_SETTINGS:
        if name in after and after[name] != before.get(name):
            raise WireError(ErrorCode.INVALID_CONFIG, f"{name} can only be set when a topic is created.")
