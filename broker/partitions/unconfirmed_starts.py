"""Keeps an inherited start from changing another copy (`storage/disk/unconfirmed_start.py`).

Copies whose starts differ look the same whether a bit has flipped in one, or the other has missed a trim. So a leader
only offers such a start. The copy with the earlier records gives them up if retention allows that. Otherwise it keeps
them and reports a dispute, until somebody trims again or removes the wrong copy.

Most functions raise StorageError.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING, Final

from barnabas.metadata.topic_names import INTERNAL_TOPICS
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.runtime.logging import get_logger
from barnabas.storage.disk.disk import StorageError
from barnabas.storage.disk.reserve import NO_ROOM
from barnabas.storage.disk.unconfirmed_start import StartDispute, UnconfirmedStart
from barnabas.storage.log.expired_records import has_expired_before, is_full_from

if TYPE_CHECKING:
    from barnabas.broker.partitions.partition import Partition

log = get_logger("barnabas.broker.log_loading")

_PATIENCE_MS: Final = 10_000
_RECHECK_MS: Final = 5_000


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
    if not (is_internal or is_tiered or partition.mirror):  # a bucket or a source corrects a low start
        _weigh_rival(partition, doubt, doubt.rival(role.followers), now_ms)
    if _settle(partition, doubt) or (is_internal and end < doubt.offset):
        return -1
    if start < doubt.required:
        _warn_of_waiting(partition, doubt, follower, now_ms)
    must_keep = is_internal or (is_tiered and not doubt.bucket_agrees and start < end)
    return min(start, doubt.offset) if must_keep else doubt.offset


def start_for_followers(partition: Partition) -> int:
    doubt = _doubt(partition)
    return partition.log.log_start_offset if doubt is None else doubt.trimmed


def offer_to_mirror(partition: Partition) -> int:
    doubt = _doubt(partition)
    return -1 if doubt is None or not doubt.offset else doubt.offset


def check_reader(partition: Partition, offset: int) -> None:
    """Raises DisputedStart."""
    doubt, role = _doubt(partition), partition.leader
    if doubt and role and doubt.offset <= offset < doubt.refused_before and doubt.rival(role.followers):
        raise DisputedStart(f"other replicas have deleted the records before {doubt.refused_before}")


def compare_with_bucket(partition: Partition, kept: range, *, is_full: bool) -> None:
    """`kept` are the bucket's offsets that have not expired. `is_full`: both tiers reach `retention.bytes`.

    Raises DisputedStart.
    """
    if (doubt := _doubt(partition)) is None or partition.leader is None:
        return
    doubt.bucket_agrees = not kept or kept.start >= doubt.offset
    doubt.has_witness |= kept.start == doubt.offset
    if is_full and doubt.bucket_agrees:
        _confirm(partition, "retention.bytes")
    elif not (_settle(partition, doubt) or doubt.bucket_agrees):
        leader = f"broker {partition.broker_id}"
        doubt.bucket_dispute = _reason(partition, "the bucket", kept.start, leader, doubt.offset)
        raise DisputedStart(doubt.bucket_dispute)


def ends_doubt(partition: Partition, start: int) -> bool:
    """Such a trim only repeats an earlier one, so the topic's present policy does not matter."""
    doubt = _doubt(partition)
    return doubt is not None and start > 0 and start in (doubt.offset, doubt.refused_before)


def accept_trim(partition: Partition, start: int) -> None:
    """Followers must hear of a trim, even if the leader's start does not move."""
    doubt, role = _doubt(partition), partition.leader
    if doubt is None or role is None:
        return
    if start == doubt.offset:
        _confirm(partition, "a trim")
    elif doubt.trimmed < start < doubt.offset:
        doubt.trimmed = start
        role.start_offset = doubt.required
        partition.readers.tell_all()


def _weigh_rival(partition: Partition, doubt: UnconfirmedStart, rival: int | None, now_ms: int) -> None:
    if rival is None or rival > partition.log.log_end_offset or may_take(partition, rival, now_ms, "a follower"):
        doubt.refused_before, partition.log.start_dispute = 0, None
    else:
        doubt.refused_before = rival
        _store(partition, doubt)


def _warn_of_waiting(partition: Partition, doubt: UnconfirmedStart, follower: int, now_ms: int) -> None:
    if now_ms >= doubt.warn_at_ms.setdefault(follower, now_ms + _PATIENCE_MS):
        doubt.warn_at_ms[follower] = inf
        reason = _reason(partition, f"broker {follower}", doubt.starts[follower], "its leader", doubt.offset)
        log.warning("a follower waits at an inherited start", reason=reason, advice="upgrade it first if it runs 0.3")


def _settle(partition: Partition, doubt: UnconfirmedStart) -> bool:
    own, role = partition.log, partition.leader
    assert role is not None
    if doubt.is_confirmed(role.followers, is_tiered=own.config.remote_storage_enable):
        _confirm(partition, "all copies")
    elif not doubt.refused_before and is_full_from(own, doubt.offset):
        _confirm(partition, "retention.bytes")
    return own.unconfirmed_start is None


# As a follower


def start_to_follow(partition: Partition, certain: int, offered: int, now_ms: int) -> int:
    """Before which offset this follower deletes its records. It never brings any back."""
    share_doubt(partition, offered)
    doubt, role, start = _doubt(partition), partition.follower, max(certain, offered)
    leader = f"broker {role.leader_id}"
    if doubt is not None and 0 <= start < doubt.offset:
        reason = _reason(partition, leader, start, f"broker {partition.broker_id}", doubt.offset)
        if not (doubt.is_applied or partition.topic in INTERNAL_TOPICS):
            _report(partition, StartDispute(reason, doubt.offset, now_ms))
        elif doubt.admitted is None:
            advice = "retention can explain that; `barnabas topic verify` shows whether records are missing"
            log.warning("the leader starts before an inherited start", reason=reason, advice=advice)
        doubt.admitted = start
        return certain
    if doubt is not None:
        doubt.admitted = None
        if offered < 0 and start == doubt.offset and {*role.isr, partition.broker_id} >= set(role.replicas):
            _confirm(partition, leader)
    return start if may_take(partition, offered, now_ms, leader) else certain


def share_doubt(partition: Partition, offered: int) -> None:
    """A replica that has copied such a start must not spread it either."""
    own = partition.log
    if 0 < offered == own.log_start_offset:
        own.unconfirmed_start = _doubt(partition) or UnconfirmedStart(offered)
        _store(partition, own.unconfirmed_start)


def copy_again(partition: Partition, start: int, now_ms: int) -> bool:
    """Returns whether a log that its start had emptied begins anew, so that the fetched records do not fit it."""
    doubt = _doubt(partition)
    if doubt is None or doubt.is_applied or partition.log.size or not 0 <= start < doubt.offset:
        return False
    log.warning("an emptied log is copied again", topic=partition.topic, partition=partition.index, start=start)
    partition.restart_at(start, now_ms)
    return True


# In both roles


def may_take(partition: Partition, start: int, now_ms: int, other: str) -> bool:
    """Whether retention explains the unconfirmed start of another copy. If not, this one disputes it."""
    own, known = partition.log, partition.log.start_dispute
    if known is not None and own.log_start_offset < start == known.start and 0 <= now_ms - known.at_ms < _RECHECK_MS:
        return False
    guards_bucket = partition.leader is not None and own.has_remote_part
    if start <= own.log_start_offset or (not guards_bucket and has_expired_before(own, start, now_ms)):
        own.start_dispute = None
        return True
    reason = _reason(partition, f"broker {partition.broker_id}", own.log_start_offset, other, start)
    _report(partition, StartDispute(reason, start, now_ms))
    return False


def dispute_of(partition: Partition, now_ms: int, *, is_upgrading: bool) -> str | None:
    """For an operator. Only the leader has the records that show whether a follower starts too late."""
    own, role, doubt, name = partition.log, partition.leader, _doubt(partition), f"broker {partition.broker_id}"
    if own.start_dispute is not None and (role is None or doubt or partition.mirror):
        return own.start_dispute.reason
    if doubt and role and doubt.bucket_dispute and not doubt.bucket_agrees:
        return doubt.bucket_dispute
    if doubt and doubt.has_segments_aside:
        return f"{own.directory}: all records of {name} were before its start. {_advice(partition, doubt.offset)}"
    if role is not None and is_upgrading and partition.topic not in INTERNAL_TOPICS:
        for each in role.followers.values():
            if each.log_start_offset > own.log_start_offset and not has_expired_before(
                own, each.log_start_offset, now_ms
            ):
                return _reason(partition, name, own.log_start_offset, f"broker {each.broker_id}", each.log_start_offset)
    return None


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


def _reason(partition: Partition, earlier: str, start: int, later: str, later_start: int) -> str:
    starts = f"{earlier} starts at {start}, and {later} at {later_start}"
    return f"{partition.topic}-{partition.index}: {starts}. {_advice(partition, later_start)}"


def _advice(partition: Partition, start: int) -> str:
    return f"If you had deleted those records, run {_trim_command(partition, start)}. Otherwise see the upgrade notes"


def _trim_command(partition: Partition, offset: int) -> str:
    where = "" if partition.mirror is None else " at the source"
    return f"`barnabas topic trim {partition.topic}:{partition.index} --to-offset {offset}`{where}"


def _report(partition: Partition, dispute: StartDispute) -> None:
    known, partition.log.start_dispute = partition.log.start_dispute, dispute
    if known is None or known.reason != dispute.reason:
        log.error("an inherited start is disputed", reason=dispute.reason)


def _store(partition: Partition, doubt: UnconfirmedStart) -> None:
    """Without room or files, the next fetch tries again."""
    try:
        if not doubt.is_stored:
            doubt.write(partition.log.disk, partition.log.directory)
    except StorageError as error:
        if not (error.is_shortage or error.errno in NO_ROOM):
            raise


def _confirm(partition: Partition, witness: str) -> None:
    if start := partition.log.log_start_offset:
        facts = {"topic": partition.topic, "partition": partition.index, "start": start, "witness": witness}
        log.info("an inherited start is confirmed", **facts)
    partition.log.confirm_start()
    if partition.leader is not None:
        partition.leader.start_offset = start
        partition.readers.tell_all()
