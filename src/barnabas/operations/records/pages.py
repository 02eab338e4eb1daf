"""Reads one page of records. A search is a page with a filter, which may end before it is full."""

from __future__ import annotations

import math
from collections.abc import AsyncGenerator, Mapping, Sequence
from typing import Protocol

import msgspec
import trio

from barnabas.operations.records.limits import release_large
from barnabas.operations.records.paging import Paging
from barnabas.operations.records.reader import TopicReader
from barnabas.operations.records.slices import Entry
from barnabas.protocol.messages.fetch import FetchResponse


class Sieve(Protocol):
    """Chooses records."""

    async def sift(self, entries: Sequence[Entry]) -> tuple[list[Entry], int]:
        """Look at the first few entries, at least one. Returns those that match, and how many were looked at."""
        ...


class RecordPage(msgspec.Struct, frozen=True):
    """`entries` are in the direction of travel. `left` is the part of each span that lies beyond them."""

    entries: list[Entry]
    left: dict[int, range]
    is_cut_short: bool
    """Whether the time or the bytes ran out before the page was complete."""


async def read_page(
    reader: TopicReader,
    spans: Mapping[int, range],
    size: int,
    *,
    backwards: bool = False,
    sieve: Sieve | None = None,
    seconds: float = math.inf,
    max_bytes: float = math.inf,
) -> RecordPage:
    """The first `size` records of the spans, or the last.

    After `seconds`, or `max_bytes` of fetches, it ends as soon as it has got anywhere.
    """
    paging = Paging(spans, size, backwards=backwards)
    deadline, byte_limit = trio.current_time() + seconds, reader.fetched_bytes + max_bytes
    has_moved = False

    def is_late() -> bool:
        return has_moved and trio.current_time() >= deadline

    async def look_at(number: int, span: range, answer: FetchResponse.PartitionData) -> None:
        nonlocal has_moved
        found = await reader.unpack(answer, span)
        if found is None or (entries := paging.candidates(number, span, found)) is None:
            return
        reached = span.start if backwards else found.end
        if sieve is not None:
            matches: list[Entry] = []
            done = 0
            while done < len(entries) and len(matches) <= size and not is_late():
                more, count = await sieve.sift(entries[done:])
                matches, done, has_moved = matches + more, done + count, True
            if done < len(entries):
                reached = entries[done].end if backwards else entries[done].offset
            entries = matches
        paging.take(number, entries, reached)
        has_moved = True

    while wanted := {number: span for number, span in paging.wanted().items() if number not in reader.troubles}:
        if is_late() or (has_moved and reader.fetched_bytes >= byte_limit):
            break
        for number, answer in (await reader.fetch(wanted)).items():
            if not is_late() and number in paging.wanted():
                await look_at(number, wanted[number], answer)
    return RecordPage(paging.entries, paging.left, is_cut_short=bool(wanted))


async def read_all(
    reader: TopicReader, spans: Mapping[int, range], sieve: Sieve | None
) -> AsyncGenerator[list[Entry], None]:
    """All records of the spans, a partition at a time. Raises the ClientError of one that cannot be read.

    Each list is emptied when the next is asked for, so that others get a turn with large records.
    """
    for number, span in spans.items():
        while span:
            answer = (await reader.fetch({number: span})).get(number)
            found = None if answer is None else await reader.unpack(answer, span)
            if number in reader.troubles:
                raise reader.troubles[number].again()
            if found is None:
                continue
            span, entries = range(found.end, span.stop), found.entries
            while entries:
                matches, count = (entries, len(entries)) if sieve is None else await sieve.sift(entries)
                entries = entries[count:]
                yield matches
                matches.clear()
            del answer, found
            release_large()
