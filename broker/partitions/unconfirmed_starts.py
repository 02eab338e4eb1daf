"""Keeps an inherited start from changing another copy (`storage/disk/unconfirmed_start.py`).

Copies whose starts differ look the same whether a bit has flipped in one, or the other has missed a trim. So a leader
only offers such a start. The copy with the earlier records gives them up if retention allows that. Otherwise it keeps
them and reports a dispute, until somebody trims again or removes the wrong copy.

Most functions raise StorageError.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.unconfirmed_start import UnconfirmedStart
from barnabas.storage.log.retention import has_expired_before, is_full_from

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition

log = get_logger("barnabas.broker.log_loading")


class DisputedStart(WireError):
    def __init__(self, reason: str) -> None:
        super().__init__(ErrorCode.KAFKA_STORAGE_ERROR, reason)


# As the leader


def offer_start(partition: Partition, follower: int, start: int, end: int, now_ms: int) -> int:
    """Hear where a follower's log starts and ends. Returns the offer, or -1 if the leader's start is certain."""
    doubt, role = _doubt(partition), partition.leader
    if doubt is None or role is None or follower not in role.followers:
        return -1
    # Nobody can trim an internal topic, and its earlier records do no harm.
    start, is_internal = max(start, 0), partition.topic in INTERNAL_TOPICS
    doubt.hear(follower, start, end, has_all_trims=is_internal or follower in (*role.isr.committed, *role.elr))
    role.start_offset = doubt.required
    is_tiered = partition.log.config.remote_storage_enable
    if not (is_internal or is_tiered):  # a bucket corrects a low start
        _weigh_rival(partition, doubt, doubt.rival(role.followers), now_ms)
    if _settle(partition, doubt) or (is_internal and end < doubt.offset):
        return -1
    must_keep = is_internal or (is_tiered and not doubt.bucket_agrees and start < end)
    return min(start, doubt.offset) if must_keep else doubt.offset


def start_for_followers(partition: Partition) -> int:
    doubt = _doubt(partition)
    return partition.log.log_start_offset if doubt is None else doubt.trimmed


def check_reader(partition: Partition, offset: int) -> None:
    """Raises DisputedStart."""
    if (doubt := _doubt(partition)) is not None and doubt.offset <= offset < doubt.refused_before:
        raise DisputedStart(f"other replicas have deleted the records before {doubt.refused_before}")


def compare_with_bucket(partition: Partition, kept: range) -> None:
    """`kept` are the bucket's offsets that have not expired. Raises DisputedStart."""
    if (doubt := _doubt(partition)) is None or partition.leader is None:
        return
    doubt.bucket_agrees = not kept or kept.start >= doubt.offset
    doubt.has_witness |= kept.start == doubt.offset
    if not _settle(partition, doubt) and not doubt.bucket_agrees:
        raise DisputedStart(
            _dispute(partition, "the bucket", kept.start, f"broker {partition.broker_id}", doubt.offset)
        )


def accept_trim(partition: Partition, start: int) -> None:
    """Followers must hear of a trim, even if the leader's start does not move."""
    doubt, role = _doubt(partition), partition.leader
    if doubt is None or role is None:
        return
    if start == doubt.offset:
        _confirm(partition, "a trim", start)
    elif doubt.trimmed < start < doubt.offset:
        doubt.trimmed = start
        role.start_offset = doubt.required
        partition.readers.tell_all()


def _weigh_rival(partition: Partition, doubt: UnconfirmedStart, rival: int | None, now_ms: int) -> None:
    own = partition.log
    if rival is None or rival > own.log_end_offset or has_expired_before(own, rival, now_ms):
        doubt.refused_before, own.start_dispute = 0, None
        return
    doubt.refused_before = rival
    if not doubt.is_stored:
        doubt.write(own.disk, own.directory)
    _report(partition, "its followers", rival)


def _settle(partition: Partition, doubt: UnconfirmedStart) -> bool:
    own, role = partition.log, partition.leader
    assert role is not None
    if doubt.is_confirmed(role.followers, is_tiered=own.config.remote_storage_enable):
        _confirm(partition, "all copies", doubt.offset)
    elif not doubt.refused_before and is_full_from(own, doubt.offset):
        _confirm(partition, "retention.bytes", doubt.offset)
    return own.unconfirmed_start is None


# As a follower


def start_to_follow(partition: Partition, certain: int, offered: int, now_ms: int) -> int:
    """Before which offset this follower deletes its records."""
    share_doubt(partition, offered)
    return max(certain, offered) if may_take(partition, offered, now_ms) else certain


def may_take(partition: Partition, offered: int, now_ms: int) -> bool:
    own = partition.log
    if offered <= own.log_start_offset or has_expired_before(own, offered, now_ms):
        own.start_dispute = None
        return True
    _report(partition, f"broker {partition.leader_id}", offered)
    return False


def share_doubt(partition: Partition, offered: int) -> None:
    """A replica that has copied such a start must not spread it either."""
    own = partition.log
    if 0 < offered == own.log_start_offset and _doubt(partition) is None:
        doubt = UnconfirmedStart(offered)
        doubt.write(own.disk, own.directory)
        own.unconfirmed_start = doubt


def check_own_start(partition: Partition, certain: int, offered: int, now_ms: int) -> bool:
    """Returns whether the log begins anew, so that the fetched records do not fit it."""
    doubt, own, role, start = _doubt(partition), partition.log, partition.follower, max(certain, offered)
    if doubt is None or start < 0:
        return False
    doubt.refused_before, facts = 0, {"topic": partition.topic, "partition": partition.index, "start": start}
    if start >= doubt.offset:
        doubt.admitted = None
        if offered < 0 and start == doubt.offset and {*role.isr, partition.broker_id} >= set(role.replicas):
            _confirm(partition, f"broker {role.leader_id}", start)
    elif offered < 0 and own.confirmed_start <= start:
        _confirm(partition, f"broker {role.leader_id}", start)
    elif not (own.size or doubt.is_applied):
        log.warning("an emptied log is copied again", **facts)
        partition.restart_at(start, now_ms)
        return True
    else:
        if doubt.admitted is None:
            advice = "retention can explain that; `barnabas topic verify` shows whether records are missing here"
            log.warning("the leader starts before an inherited start", **facts, inherited=doubt.offset, advice=advice)
        doubt.admitted = start
    return False


# In both roles


def check_movable(partition: Partition) -> None:
    """A move between disks would drop the records that the start hides. Raises DisputedStart."""
    if (doubt := _doubt(partition)) is not None and not doubt.is_applied:
        reason = f"its inherited start is unconfirmed. If it is right, run {_trim_command(partition, doubt.offset)}"
        log.error("replica not moved", replica=f"{partition.topic}-{partition.index}", reason=reason)
        raise DisputedStart(reason)


def _doubt(partition: Partition) -> UnconfirmedStart | None:
    """It ends when the start moves."""
    own = partition.log
    if own.unconfirmed_start is not None and own.unconfirmed_start.offset != own.log_start_offset:
        own.unconfirmed_start = None
    return own.unconfirmed_start


def _dispute(partition: Partition, earlier: str, start: int, later: str, later_start: int) -> str:
    return (
        f"{partition.topic}-{partition.index}: {earlier} starts at {start}, and {later} at {later_start}. If you had"
        f" deleted those records, run {_trim_command(partition, later_start)}. Otherwise see the upgrade notes"
    )


def _trim_command(partition: Partition, offset: int) -> str:
    return f"`barnabas topic trim {partition.topic}:{partition.index} --to-offset {offset}`"


def _report(partition: Partition, other: str, later_start: int) -> None:
    own = partition.log
    reason = _dispute(partition, f"broker {partition.broker_id}", own.log_start_offset, other, later_start)
    if reason != own.start_dispute:
        log.error("an inherited start is disputed", reason=reason)
    own.start_dispute = reason


def _confirm(partition: Partition, witness: str, start: int) -> None:
    facts = {"topic": partition.topic, "partition": partition.index, "start": start, "witness": witness}
    if start < (before := partition.log.log_start_offset):
        advice = f"if you had deleted the records before {before}, delete them again"
        log.warning("an inherited start goes back", **facts, before=before, advice=advice)
    elif start:
        log.info("an inherited start is confirmed", **facts)
    partition.log.confirm_start(start)
    if partition.leader is not None:
        partition.leader.start_offset = start
        partition.readers.tell_all()
