"""Chooses the files to merge. Pure.

Small files merge with those of about their own size, so a row is rewritten only a few times. A file is also rewritten
once half of its rows are deleted, which costs no more than those deletes did.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Set
from typing import Final

from pyiceberg.manifest import DataFile

ROUND_BYTES: Final = 64 << 20
"""A round begins no further merge after it has read so much. It leaves larger files alone."""
_TIER_BITS: Final = 3
_AT_ONCE: Final = 1 << _TIER_BITS
_SMALL_BYTES: Final = 4 << 20
_SMALL_ROWS: Final = _AT_ONCE**5
_TINY_ROWS: Final = _AT_ONCE**2


def by_partition(files: Iterable[DataFile]) -> Iterable[list[DataFile]]:
    groups = defaultdict(list)
    for file in files:
        groups[file.spec_id, file.partition].append(file)
    return groups.values()


def data_to_merge(
    live: Mapping[str, DataFile], deleted: Mapping[str, Counter[str]], full: Set[str]
) -> Iterator[list[DataFile]]:
    dead = Counter[str]()
    for counts in deleted.values():
        dead.update(counts)
    data = {file for path, file in live.items() if path not in deleted and file.file_size_in_bytes <= ROUND_BYTES}
    hollow = {file for file in data if 2 * dead[file.file_path] >= file.record_count >= _TINY_ROWS}
    yield from crowded(file for file in data - hollow if file.file_path not in full)
    yield from ([file] for file in hollow)


def crowded(files: Iterable[DataFile]) -> Iterator[list[DataFile]]:
    small = (it for it in files if it.file_size_in_bytes < _SMALL_BYTES and it.record_count < _SMALL_ROWS)
    for neighbours in by_partition(small):
        tiers = defaultdict(list)
        for file in neighbours:
            tiers[(max(file.record_count, _TINY_ROWS).bit_length() - 1) // _TIER_BITS].append(file)
        yield from (tier[: 2 * _AT_ONCE] for tier in tiers.values() if len(tier) >= _AT_ONCE)


def one_round(groups: Iterable[list[DataFile]]) -> Iterator[list[DataFile]]:
    size = 0
    for group in groups:
        yield group
        if (size := size + sum(file.file_size_in_bytes for file in group)) >= ROUND_BYTES:
            return
