"""Bugs of what makes room: retention and compaction."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, Final

from barnabas.broker.cleanup import compaction
from barnabas.broker.expiry_clock import ExpiryClock
from barnabas.broker.partitions.leader import LeaderRole
from barnabas.broker.partitions.partition import Partition
from barnabas.broker.repair import replica_repair
from barnabas.protocol.records.batch import RecordBatch
from barnabas.protocol.records.key_table import KeyTable
from barnabas.storage.compaction import cleaner, offset_map
from barnabas.storage.compaction.record_filter import BatchFilter, _empty
from barnabas.storage.compaction.transactions import CleanedTransactions
from barnabas.storage.log import retention
from barnabas.storage.log.segment_swap import SWAP_SUFFIX, CleanedSegment
from barnabas.storage.segments.segment import Segment
from tests.simulation.mutants.mutant import Mutant, Patch, always, nothing, wrapped
from tests.simulation.scripted.hosts import wrong_clocks
from tests.simulation.workloads.cleaning import CleaningLoad
from tests.simulation.workloads.ledger import LedgerLoad

_LOAD: Final = CleaningLoad(
    partitions=2,
    aging={"segment.ms": "500", "retention.ms": "3000"},
    keyed={
        "cleanup.policy": "compact",
        "segment.ms": "500",
        "min.cleanable.dirty.ratio": "0.01",
        "delete.retention.ms": "2000",
        "min.compaction.lag.ms": "0",
    },
    keys=5,
    settings={"log.retention.check.interval.ms": 200, "log.cleaner.backoff.ms": 100},
    pause=0.1,
)
_BY_SIZE: Final = replace(_LOAD, aging={"segment.ms": "300", "retention.bytes": "0"})
_LONG: Final = replace(_LOAD, aging={"segment.ms": "500", "retention.ms": "600000"})
"""Only a clock that is hours ahead makes anything go."""
_TRIMMED: Final = replace(_LOAD, aging={"segment.ms": "500", "retention.ms": "600000"}, trim_pause=0.1)
_LEDGER: Final = LedgerLoad(
    writers=3,
    keys=4,
    length=4.0,
    configs={
        "cleanup.policy": "compact",
        "segment.ms": "300",
        "min.cleanable.dirty.ratio": "0.01",
        "delete.retention.ms": "500",
    },
    settings={
        "transaction.state.log.num.partitions": 1,
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": 200,
    },
)
_SEED: Final = 1
"""Each bug shows itself in this run."""
_BEHIND: Final = {"replica.lag.time.max.ms": 30000, **_LOAD.settings}
"""Followers that are cut off hold up the high watermark, and nothing else."""


class _FirstOffsets(KeyTable):
    def _put_all(self, keys: Any, offsets: Any) -> bool:
        return False

    def _put(self, key: bytes, offset: int) -> bool:
        self._offsets.setdefault(key, offset)
        return True

    def _are_last(self, keys: Any, offsets: Any) -> bytearray:
        return bytearray(offset <= self._offsets.get(key, offset) for key, offset in zip(keys, offsets, strict=True))


def _survey_everything(
    original: Callable[..., Any], log: Any, cleaned_offset: int | None, stable_offset: int, now_ms: int
) -> Any:
    return original(log, cleaned_offset, log.log_end_offset, now_ms)


def _all(segments: Sequence[Segment], high_watermark: int, end_offset: int) -> int:
    return len(segments) - (not segments[-1].size)


def _by_first_timestamp(segments: Sequence[Segment], config: Any, high: int, end: int, now_ms: int) -> int:
    count = 0
    for segment in segments[: retention._replicated(segments, high, end)]:
        if now_ms - segment.read_first_timestamp() <= config.retention_ms:
            break
        count += 1
    return count


def _start_alone(self: Partition, leader_log_start_offset: int) -> int:
    return self.log.log_start_offset


def _delete_first(self: CleanedSegment, old: Sequence[Segment]) -> list[str]:
    deleted = [path for segment in old for path in segment.mark_deleted()]
    self.segment.change_suffix(SWAP_SUFFIX, log_last=True)
    self.segment.change_suffix("")
    return deleted


def _clean_markers_at_once(
    original: Callable[..., Any], kept: BatchFilter, batch: RecordBatch, *, discard: bool, keep_empty: bool
) -> Any:
    if batch.is_control:
        return _empty(batch) if keep_empty else None
    return original(kept, batch, discard=discard, keep_empty=keep_empty)


def _leave_gaps(original: Callable[..., Any], copying: Any, batches: Any, is_last: bool) -> None:
    original(copying, batches, False)


def _need_no_marker(original: Callable[..., Any], transactions: CleanedTransactions, batch: RecordBatch) -> bool:
    original(transactions, batch)
    return True


def _go_on(self: cleaner.Cleaning, group: Sequence[Segment] = ()) -> None:
    if self.is_stale or len(self._still_there(group)) < len(group):
        raise cleaner.CleaningAborted("the log is another")


def _transactions(name: str, *patches: Patch, **more: Any) -> Mutant:
    return _cleaning(name, *patches, cleaning=replace(_LOAD, ledger=_LEDGER), settings=_LEDGER.settings, **more)


def _cleaning(name: str, *patches: Patch, **more: Any) -> Mutant:
    settings = {**_LOAD.settings, **more.pop("settings", {})}
    return Mutant(
        name,
        patches,
        seed=more.pop("seed", _SEED),
        extras=("cleaning",),
        load={"cleaning": more.pop("cleaning", _LOAD)},
        settings=settings,
        **more,
    )


async def _store_nothing(*_: object) -> None:
    pass


MUTANTS: Final = (
    Mutant(
        "a broker believes any clock at its start",
        (Patch(ExpiryClock, "keep_stored", _store_nothing),),
        promise="a wrong clock has deleted",
        seed=1,
        in_ci=True,
        alone=wrong_clocks.run,
    ),
    _cleaning(
        "compaction keeps a key's first record",
        Patch(offset_map, "KeyTable", _FirstOffsets),
        promise="the last record of .* was cleaned away",
    ),
    _cleaning(
        "compaction does not wait for the high watermark",
        wrapped(compaction, "survey", _survey_everything),
        promise="was cleaned up to",
        seed=6,
        settings=_BEHIND,
    ),
    _cleaning(
        "compaction takes the old segments away before the new one counts",
        Patch(CleanedSegment, "replace", _delete_first),
        promise="keyed-0: the last record of .* is gone|is in sync with keyed-0, but ends at",
        seed=5,
        kinds=("crash within compaction",),
        synced=True,
        circumstances=(Patch(replica_repair, "may_patch", always),),  # or the repair waits, and no check sees the log
    ),
    _cleaning(
        "compaction leaves gaps between segments",
        wrapped(cleaner._Copying, "some", _leave_gaps),
        Patch(cleaner, "group_segments", lambda segments, *_: [[each] for each in segments]),
        promise="and what is left does not",
    ),
    _cleaning(
        "retention does not wait for the high watermark",
        Patch(retention, "_replicated", _all),
        promise="begins at .*, beyond the high watermark",
        settings=_BEHIND,
        cleaning=_BY_SIZE,
        replicas=(3, 2),
    ),
    _cleaning(
        "retention goes by a segment's first record",
        Patch(retention, "_by_age", _by_first_timestamp),
        promise="begins at .*, and nothing allows that",
    ),
    _cleaning(
        "a follower does not begin where its leader's log begins",
        Patch(Partition, "start_as_follower", _start_alone),
        promise="begins at .*, and its leader's log at",
        kinds=("clock jump",),
        cleaning=_LONG,
    ),
    _cleaning(
        "a deletion of records is confirmed without the followers",
        Patch(LeaderRole, "low_watermark", property(lambda role: role.start_offset)),
        promise="may lead .* was deleted",
        cleaning=_TRIMMED,
    ),
    _transactions(
        "compaction drops markers at once",
        wrapped(BatchFilter, "clean", _clean_markers_at_once),
        promise="the marker at .* is gone",
    ),
    _transactions(
        "compaction drops markers while records of their transactions remain",
        wrapped(CleanedTransactions, "is_needless", _need_no_marker),
        promise="is to go, and its transaction is there",
    ),
    _transactions(
        "compaction forgets the last sequences of producers",
        Patch(cleaner._Copying, "_is_last_of_producer", nothing),
        promise="nothing says any more that the last batch",
    ),
    _cleaning(
        "compaction goes on under another policy",
        Patch(cleaner.Cleaning, "_go_on", _go_on),
        promise="is not to be compacted any more",
        cleaning=replace(_LOAD, policy_pause=0.2, keyed=_LOAD.keyed | {"segment.ms": "100"}),
    ),
)
