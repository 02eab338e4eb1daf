"""Checks start offsets that have no checksum, because Apache Kafka or an earlier release wrote them.

A start that is too high would delete records on all replicas. A log's first leader epoch begins at its start too, but
after a crash that file may lag.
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
    """After a clean shutdown, the lower of two starts counts if they are one bit apart. Other doubts get a note."""
    lines = (disk.read_file(LOG_START_OFFSETS) or b"").split(b"\n")
    starts = parse_offsets(b"\n".join(lines))
    witnesses = {(topic, index): _first_epoch_start(disk, folder) for folder, topic, index in folders}
    expected = {f"{key[0]} {key[1]} {start}".encode(): key for key, start in witnesses.items() if start}
    strange, doubted = set(lines[2:]) - expected.keys(), set[TopicPartition]()
    for line in sorted(expected.keys() - set(lines)):
        key = expected[line]
        if (found := next((each for each in strange if differ_in_a_bit(each, line)), None)) is None:
            continue
        if clean and not _first_batch_holds(disk, _segment(key, witnesses[key]), starts.get(key, 0) - witnesses[key]):
            others = parse_offsets(b"\n".join(line if each == found else each for each in lines))
            starts = {each: min(offset, others[each]) for each, offset in starts.items() if each in others}
            notes.append(
                f"{disk.directory}/{LOG_START_OFFSETS} has {found.decode()!r}, and the leader epochs suggest"
                f" {line.decode()!r}: the lower start counts, so deleted records may be back"
            )
        else:
            doubted.add(key)
    if not clean:
        later = (key for key, start in starts.items() if start > witnesses.get(key, start))
        doubted.update(key for key in later if not disk.exists(_segment(key, starts[key])))
    if doubted:
        named = ", ".join(f"{key[0]}-{key[1]} at {starts.get(key, 0)}" for key in sorted(doubted))
        notes.append(
            f"{disk.directory}/{LOG_START_OFFSETS} has no checksum yet, and nothing confirms these starts, which is"
            f" usual after a crash: {named}. If another replica starts elsewhere, copy the partition from there before"
            " this broker leads it: stop this broker, and remove the folder"
        )
    return starts


def _segment(key: TopicPartition, base_offset: int) -> str:
    return f"{key[0]}-{key[1]}/{base_offset:020d}{LOG_SUFFIX}"


def _first_epoch_start(disk: Disk, folder: str) -> int:
    with suppress(StorageError, CorruptCheckpoint, ValueError):  # whoever opens this log meets the error again
        for _, start in parse_checkpoint(disk.read_file(f"{folder}/{LEADER_EPOCHS}") or b""):
            return int(start)
    return 0


def _first_batch_holds(disk: Disk, path: str, offset_delta: int) -> bool:
    """A follower copies the whole batch that has its leader's start, and the batch's epoch begins with it."""
    return disk.exists(path) and 0 < offset_delta <= int.from_bytes(disk.open(path).read(ATTRIBUTES_OFFSET + 2, 4))
