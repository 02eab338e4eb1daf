"""Checks start offsets that have no checksum, because Apache Kafka or an earlier release wrote them.

A log's first leader epoch begins at its start too. The two files may differ on a sound disk, so only a difference of
one bit counts.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from barnabas.protocol.records.batch import ATTRIBUTES_OFFSET
from barnabas.storage.disk.checkpoint import (
    LEADER_EPOCHS,
    LOG_START_OFFSETS,
    CorruptCheckpoint,
    TopicPartition,
    differ_in_a_bit,
    parse_checkpoint,
    parse_offsets,
)
from barnabas.storage.disk.disk import Disk, StorageError
from barnabas.storage.disk.file_kinds import LOG_SUFFIX


def inherited_starts(
    disk: Disk, folders: Iterable[tuple[str, str, int]], notes: list[str], *, clean: bool
) -> dict[TopicPartition, int]:
    """A start that is too high would delete records on all replicas, so the lower of two counts.

    After a crash the epochs may lag, and a difference only gets a note.
    """
    lines = (disk.read_file(LOG_START_OFFSETS) or b"").split(b"\n")
    starts = parse_offsets(b"\n".join(lines))
    expected = {
        f"{topic} {partition} {start}".encode(): (folder, start)
        for folder, topic, partition in folders
        if (start := _first_epoch_start(disk, folder))
    }
    strange = set(lines[2:]) - expected.keys()
    for line in sorted(expected.keys() - set(lines)):
        folder, start = expected[line]
        found = next((each for each in strange if differ_in_a_bit(each, line)), None)
        if found is None:
            continue
        is_certain = clean and not _first_batch_holds(disk, folder, start, int(found.split()[-1]))
        notes.append(
            f"{disk.directory}/{LOG_START_OFFSETS} has {found.decode()!r}, but the leader epochs of {folder} begin at"
            f" {start}; the {'lower start' if is_certain else 'checkpoint'} counts. If another replica starts"
            " elsewhere and is complete, stop this broker and remove the folder"
        )
        if is_certain:
            others = parse_offsets(b"\n".join(line if each == found else each for each in lines))
            starts = {key: min(offset, others[key]) for key, offset in starts.items() if key in others}
    return starts


def _first_epoch_start(disk: Disk, folder: str) -> int:
    with suppress(StorageError, CorruptCheckpoint, ValueError):  # whoever opens this log meets the error again
        for _, start in parse_checkpoint(disk.read_file(f"{folder}/{LEADER_EPOCHS}") or b""):
            return int(start)
    return 0


def _first_batch_holds(disk: Disk, folder: str, base_offset: int, offset: int) -> bool:
    """A follower copies the whole batch that has its leader's start, and the batch's epoch begins with it."""
    path = f"{folder}/{base_offset:020d}{LOG_SUFFIX}"
    if not disk.exists(path):
        return False
    last_offset_delta = int.from_bytes(disk.open(path).read(ATTRIBUTES_OFFSET + 2, 4))
    return base_offset < offset <= base_offset + last_offset_delta
