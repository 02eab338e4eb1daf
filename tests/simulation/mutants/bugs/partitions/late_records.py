"""Bugs of the age of records whose timestamps were old at their append."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from barnabas.broker.partitions.partition import Partition
from barnabas.storage.log.append_times import AppendTimes
from barnabas.storage.log.partition_log import PartitionLog
from barnabas.storage.log.segment_slice import SegmentSlice
from barnabas.storage.remote import segments
from tests.simulation.mutants.mutant import Mutant, Patch, nothing, wrapped
from tests.simulation.scripted.disks import late_records as stories

_EARLY: Final = "late records are deleted early"
_LONG: Final = "late records stay too long"


def _bug(name: str, patch: Patch, promise: str, story: Callable[[int], None]) -> Mutant:
    return Mutant(f"late records: {name}", (patch,), 1, promise=promise, alone=story)


def _unsynced(original, log, appended_ms, now_ms):
    before = log._new_files
    original(log, appended_ms, now_ms)
    log._new_files = before


def _anew(original, log, appended_ms, now_ms):
    original(log, now_ms, now_ms)


def _by_itself(replica, now_ms):
    return replica.log.retained_from(replica.high_watermark, now_ms)


def _without_a_time(original, log, old, new):
    original(log, old, new)
    new.appended_ms = 0


MUTANTS: Final = (
    _bug(
        "only their timestamps count", Patch(PartitionLog, "late_append_ms", nothing), _EARLY, stories.nothing_happens
    ),
    _bug("a restart forgets their append", Patch(AppendTimes, "restore", nothing), _EARLY, stories.a_restart),
    _bug(
        "the journal acknowledges them before their time is durable",
        wrapped(PartitionLog, "_note_append", _unsynced),
        _EARLY,
        stories.power_cuts_after_more_records,
    ),
    _bug("a follower does not learn their time", Patch(SegmentSlice, "appended_ms", 0), _EARLY, stories.a_reassignment),
    _bug("a copy begins anew", wrapped(PartitionLog, "_note_append", _anew), _LONG, stories.a_move_between_directories),
    _bug(
        "a follower deletes what its leader keeps",
        Patch(Partition, "retained_from", _by_itself),
        _EARLY,
        stories.a_follower_whose_clock_is_ahead,
    ),
    _bug(
        "compaction forgets their append",
        wrapped(PartitionLog, "replace_segments", _without_a_time),
        _EARLY,
        stories.compaction,
    ),
    _bug(
        "the bucket goes by their timestamps",
        Patch(segments, "aged_from", lambda entry: entry.max_timestamp),
        _EARLY,
        stories.only_the_bucket_has_them,
    ),
)
