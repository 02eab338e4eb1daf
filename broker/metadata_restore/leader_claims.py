"""Finds the leader of a partition when the metadata is older than the logs, after controllers were restored from a
backup.

Such metadata has old leaders, in-sync replicas and leader epochs. If brokers believed it, a replica that missed
acknowledged records could lead, and the others would truncate these records. A leader epoch would also be used twice,
and different logs would look equal. So a broker that notices this holds back all its replicas. They are *in doubt*:
they neither lead nor follow. The broker asks the other replicas where their logs end. The replica with the best log
claims the partition, in a leader epoch that no log knows, and the others follow it.

These rules hold:

- The best log has the latest epoch. If several have it, the longest one is best.
- Every replica must respond. Any one may have records alone, because `min.insync.replicas` may have been lower since
  the backup. Only an operator gives a replica up, by unregistering its broker. The backup's
  `unclean.leader.election.enable` does not count, because it may be outdated too.
- A replica that says that it is not in doubt does not say where its log ends. Perhaps its broker has not noticed the
  restore yet. So its response only counts after a long time.
- A replica that is empty, or whose broker knew nothing newer than the backup, does not overrule the metadata alone.
- A replica that has lost its log claims only after an unclean election.
- A claimed epoch is higher than all others by `LEAP`. A replica that starts later can tell from this that the partition
  was claimed, and follows the leader. The epochs in the backup count too, because they may come from older claims.
- A replica that is not in doubt may have records in epochs that others have too. Before it follows a leader that was
  chosen in this way, it truncates them (`agreed_offsets.py`).
- A leader may not be in doubt, because its broker was down since before the backup. It is not believed while it is
  alone. If another replica is in sync with it and is not in doubt either for a long time, the two continue unchanged.
  This log may have other records in the same epochs, so it is quarantined, and the leader's is copied.
"""

from __future__ import annotations

from collections.abc import Container, Mapping
from enum import Enum
from typing import Final, NamedTuple, Protocol

LEAP: Final = 1_000_000
"""Twice the number of leader epochs that a partition could ever reach through elections."""


def is_claimed(leader_epoch: int, latest_epoch: int) -> bool:
    """Whether the partition was claimed since the log got its latest epoch.

    The replica that claimed the partition may have known fewer epochs than this log.
    """
    return leader_epoch >= latest_epoch + LEAP // 2


class LogEnd(NamedTuple):
    """The end of a replica's log. The larger one has more acknowledged records."""

    epoch: int
    offset: int

    def __str__(self) -> str:
        return f"{self.offset} in leader epoch {self.epoch}"


class DoubtfulState(Protocol):
    """The state of the partition in the metadata."""

    @property
    def leader(self) -> int: ...
    @property
    def leader_epoch(self) -> int: ...
    @property
    def replicas(self) -> tuple[int, ...]: ...
    @property
    def isr(self) -> tuple[int, ...]: ...
    @property
    def emptied(self) -> tuple[int, ...]: ...


class Verdict(Enum):
    """The next step of a replica in doubt."""

    BELIEVE = "believe the metadata"
    BEGIN_ANEW = "believe the metadata, and copy the leader's log from its beginning"
    CLAIM = "claim the leadership"
    WAIT = "ask again"


def judge(
    state: DoubtfulState,
    broker_id: int,
    own_end: LogEnd,
    others: Mapping[int, LogEnd | None],
    *,
    awaited: Container[int],
    may_wait: bool,
    knew_more: bool = True,
    restored_epoch: int = 0,
) -> Verdict:
    """`others`: the replicas that responded, with the ends of their logs, or None if they are not in doubt.
    `awaited`: the brokers that no operator has given up. `may_wait`: there is still time to wait for any replica.
    `knew_more`: the broker knew newer metadata. `restored_epoch`: the highest leader epoch in the backup.
    """
    if is_claimed(state.leader_epoch, max(own_end.epoch, restored_epoch)):
        return Verdict.BELIEVE
    is_empty = own_end.offset == 0
    may_be_ahead = (knew_more and not is_empty) or own_end.epoch > state.leader_epoch
    if _has_sure_leader(state, others, alone=is_empty or not may_be_ahead):
        if may_wait and not is_empty:
            return Verdict.WAIT
        return Verdict.BEGIN_ANEW if may_be_ahead else Verdict.BELIEVE
    ends = {broker_id: own_end, **{other: end for other, end in others.items() if end is not None}}
    missing = set(state.replicas).difference(ends, others)
    if (may_wait and len(ends) < len(state.replicas)) or any(each in awaited for each in missing):
        return Verdict.WAIT
    if is_empty and broker_id not in state.isr and (broker_id in state.emptied or (missing and not others)):
        return Verdict.WAIT
    if broker_id != max(ends, key=lambda each: (ends[each], each == state.leader, each not in state.emptied, -each)):
        return Verdict.WAIT
    doubts_alone = bool(others) and len(ends) == 1
    return Verdict.BELIEVE if doubts_alone and not may_be_ahead and state.leader != broker_id else Verdict.CLAIM


def _has_sure_leader(state: DoubtfulState, others: Mapping[int, LogEnd | None], *, alone: bool) -> bool:
    """Whether the leader is free of doubt. Unless it may be `alone`, another in-sync replica must be too."""
    sure = {broker_id for broker_id, end in others.items() if end is None}
    return state.leader in sure and (alone or len(sure.intersection(state.isr)) > 1)


def epoch_to_claim(
    state: DoubtfulState, own_end: LogEnd, others: Mapping[int, LogEnd | None], restored_epoch: int = 0
) -> int:
    """A leader epoch far beyond all that any replica knows."""
    known = [end.epoch for end in others.values() if end is not None]
    return max(state.leader_epoch, own_end.epoch, restored_epoch, *known) + LEAP
