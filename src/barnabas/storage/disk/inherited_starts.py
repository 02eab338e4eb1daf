"""Checks start offsets that have no checksum, because Apache Kafka or an earlier release wrote them.

A start that is too high would delete records on all replicas. A log's first leader epoch begins at its start too, but
after a crash that file may lag. Then other replicas decide (`unconfirmed_start.py`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress

from barnabas.protocol.records.batch import ATTRIBUTES_OFFSET
from barnabas.storage.disk.checkpoint import (
    LEADER_EPOCHS,
    LOG_START_OFFSETS,
    CorruptCheckpoint,
    TopicPartition,
    parse_checkpoint,
    parse_offsets,
)
from barnabas.storage.disk.disk import Disk, StorageError
from barnabas.storage.disk.file_kinds import LOG_SUFFIX
from barnabas.storage.disk.unconfirmed_start import UNCONFIRMED_START


def inherited_starts(
    disk: Disk, folders: Iterable[tuple[str, str, int]], warn: Callable[[str], None], *, clean: bool
) -> dict[TopicPartition, int]:
    """The starts that count."""
    data = disk.read_file(LOG_START_OFFSETS) or b""
    witnesses = {(topic, index): _first_epoch_start(disk, folder) for folder, topic, index in folders}
    starts: dict[TopicPartition, int] = {}

    def doubt(found: str) -> None:
        warn(
            f"{disk.directory}/{LOG_START_OFFSETS} has {found}: the lower start counts, so deleted records may be back"
        )

    for topic, index, offset in parse_checkpoint(data):
        key = topic, int(index)
        if key in starts:
            doubt(f"two starts of {topic}-{index}")
        starts[key] = min(int(offset), starts.get(key, int(offset)))
    for key, found, line in _contradictions(data, witnesses):
        if _is_flipped(disk, key, starts.get(key, 0), witnesses[key], clean=clean):
            if clean:  # otherwise the line may be that of another log, whose epochs lag
                others = parse_offsets(data.replace(b"\n%s\n" % found, b"\n%s\n" % line, 1))
                starts = {each: min(offset, others[each]) for each, offset in starts.items() if each in others}
            doubt(f"{found.decode()!r}, and the leader epochs suggest {line.decode()!r}")
    unlisted = {_name(key) for key in witnesses.keys() - starts.keys()}
    for key, start in starts.items():
        if key not in witnesses:
            if not clean and not unlisted.isdisjoint(_flipped(_name(key))):
                doubt(f"a start of {key[0]}-{key[1]}, which is not here, and none of a log with a similar name")
        elif not (start or clean):
            doubt(f"a start of 0 for {key[0]}-{key[1]}, which usually gets no line")
    return starts


def _contradictions(
    data: bytes, witnesses: Mapping[TopicPartition, int]
) -> Iterator[tuple[TopicPartition, bytes, bytes]]:
    """The lines that are one bit away from what a log's epochs suggest: the log, the line, and the suggestion."""
    lines = set(data.split(b"\n")[2:])
    expected = {b"%s %d" % (_name(key), start): key for key, start in witnesses.items() if start}
    for line in sorted(expected.keys() - lines):
        if found := next((each for each in _flipped(line) if each in lines and each not in expected), None):
            yield expected[line], found, line


def _is_flipped(disk: Disk, key: TopicPartition, start: int, witness: int, *, clean: bool) -> bool:
    """Whether nothing else explains that a log's start and its first epoch's differ."""
    if start < witness:
        return True
    may_lag = not clean or disk.exists(f"{key[0]}-{key[1]}/{UNCONFIRMED_START}")
    return not (may_lag or _first_batch_holds(disk, _segment(key, witness), start - witness))


def one_bit_lower(start: int) -> list[int]:
    numbers = [int(each) for each in _flipped(b"%d" % start) if each.isdigit() and each == b"%d" % int(each)]
    return sorted(each for each in numbers if each < start)


def _flipped(text: bytes) -> Iterator[bytes]:
    return ((int.from_bytes(text) ^ 1 << bit).to_bytes(len(text)) for bit in range(8 * len(text)))


def _name(key: TopicPartition) -> bytes:
    return f"{key[0]} {key[1]}".encode()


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
