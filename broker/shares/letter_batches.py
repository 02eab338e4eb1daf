"""Builds the records of a dead-letter topic, with the headers of KIP-1191."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final

import msgspec

from barnabas.broker.shares.spans import Span
from barnabas.protocol.records.batch import CorruptRecords, Record, iter_batches
from barnabas.protocol.records.builder import BatchBuilder
from barnabas.storage.disk.disk import LogSlice

_REJECTED: Final = b"Offset rejected by client."
_TOO_OFTEN: Final = b"Offset delivery count exceeded the threshold."
_MISSING: Final = ("__barnabas.errors.record.missing", b"The record was deleted or corrupt before it could be copied.")
_RECORD_OVERHEAD: Final = 48
"""The most bytes that the lengths and deltas of a record and its headers take."""
_MAX_LETTERS: Final = 2000


class Source(msgspec.Struct, frozen=True):
    """Where the records come from."""

    group_id: str
    topic: str
    partition: int


class Letters(msgspec.Struct):
    """One batch for the dead-letter topic. It covers the source's offsets before `end`."""

    batch: bytearray
    count: int
    end: int
    without_copy: list[int]
    """Offsets whose key and value were wanted, but are gone or corrupt."""


def build_letters(
    source: Source,
    spans: Sequence[Span],
    first: int,
    records: LogSlice | None,
    *,
    copies: bool,
    max_bytes: int,
    now_ms: int,
) -> Letters:
    """Letters for the spans' offsets from `first` on, as many as fit. At least one, even if it is too large.

    May wait for the disk.
    `records` begins with the batch that has `first`. It is None if the log has no such records or none are wanted.
    """
    wanted = list(islice(_offsets(spans, first), _MAX_LETTERS))
    originals, read_to = ({}, wanted[-1][0] + 1) if records is None else _read(records, {each[0] for each in wanted})
    builder, letters = BatchBuilder(), Letters(bytearray(), 0, first, [])
    for offset, span in wanted:
        headers, original = _headers(source, offset, span), originals.get(offset)
        if copies and original is None:
            headers.append(_MISSING)
        size = _RECORD_OVERHEAD + sum(len(name) + len(value) for name, value in headers)
        copy_size = 0 if original is None else len(original.key or b"") + len(original.value or b"")
        fits = builder.size + size + copy_size <= max_bytes
        if builder.count and (offset >= read_to or not fits):
            break
        if original is not None:
            builder.append(now_ms, original.key, original.value, headers)
        else:
            builder.append(now_ms, None, None, headers)
            letters.without_copy += [offset] if copies else []
        letters.end = offset + 1
    letters.batch, letters.count = builder.build(), builder.count
    return letters


def _offsets(spans: Sequence[Span], first: int) -> Iterator[tuple[int, Span]]:
    return ((offset, span) for span in spans for offset in range(max(first, span.first), span.end))


def _read(records: LogSlice, offsets: set[int]) -> tuple[dict[int, Record], int]:
    """The records with these offsets, and the offset at which the reading ended."""
    found: dict[int, Record] = {}
    end, last = 0, max(offsets)
    try:
        for batch in iter_batches(records.read()):
            end = batch.next_offset
            if not batch.is_control and not offsets.isdisjoint(range(batch.base_offset, min(end, last + 1))):
                found.update((record.offset, record) for record in batch.records() if record.offset in offsets)
            if end > last:
                break
    except CorruptRecords:
        return found, end  # corruption may be why consumers failed; the letter says where the record is
    return found, end


def _headers(source: Source, offset: int, span: Span) -> list[tuple[str, bytes]]:
    return [
        ("__dlq.errors.topic", source.topic.encode()),
        ("__dlq.errors.partition", b"%d" % source.partition),
        ("__dlq.errors.offset", b"%d" % offset),
        ("__dlq.errors.group", source.group_id.encode()),
        ("__dlq.errors.delivery.count", b"%d" % span.deliveries),
        ("__dlq.errors.message", _REJECTED if span.is_rejected else _TOO_OFTEN),
    ]
