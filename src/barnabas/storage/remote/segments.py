"""A partition's remote segments in the order of their offsets, as a tree with its top in the head.

A *run* is a tuple of entries, each starting where the one before ends. An entry is a segment, or a reference to a page,
which is an immutable object with a run of its own. References sum up what lies below them, so a search by offset or
time reads one page for each level. A million segments need four levels.

All functions take the pages that their caller has read, and raise `PageNeeded` for one that is missing.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Mapping
from typing import Final, TypeAlias

import msgspec
from msgspec.structs import replace

from barnabas.storage.remote.names import Unique, index_key, log_key, page_key

PAGE_ENTRIES: Final = 32
_KEPT_ENTRIES: Final = 8
"""A head has this many entries more than a page before it gives some to a page."""


class RemoteSegment(msgspec.Struct, frozen=True, array_like=True, tag="segment"):
    """A segment in the bucket, and the offsets that readers get from it. Its objects may have others too."""

    name: Unique
    start: int
    """Above the segment's base offset if an earlier upload has the first batches, or they were deleted."""
    end: int
    """Exclusive."""
    bytes: int
    """Of the batches from `start` to `end`. An estimate if the segment was cut."""
    max_timestamp: int
    """No record of the object is later. The time of the segment's creation if no record has a timestamp."""
    log_size: int
    index_size: int
    is_cut: bool = False
    """Whether the object goes on after `end`, with batches that must not be served. Another entry owns the objects."""
    appended_ms: int = 0
    """See `Segment.appended_ms`."""

    @property
    def level(self) -> int:
        return 0

    @property
    def count(self) -> int:
        return 1

    @property
    def log_key(self) -> str:
        return log_key(self.name)

    @property
    def index_key(self) -> str:
        return index_key(self.name)


class PageReference(msgspec.Struct, frozen=True, array_like=True, tag="page"):
    """A page, and the sums of the segments below it."""

    name: Unique
    start: int
    end: int
    bytes: int
    max_timestamp: int
    level: int
    """1 for a page of segments."""
    count: int
    """Of segments."""
    appended_ms: int = 0

    @property
    def key(self) -> str:
        return page_key(self.name)


Entry: TypeAlias = RemoteSegment | PageReference
Run: TypeAlias = tuple[Entry, ...]


class Page(msgspec.Struct, frozen=True):
    """The content of an object in `pages/`."""

    entries: Run


Pages: TypeAlias = Mapping[str, Page]
"""By the name in their references."""


class PageNeeded(Exception):
    """Read this page, add it to the pages, and call the function again."""

    def __init__(self, reference: PageReference) -> None:
        super().__init__(reference.key)
        self.reference = reference


def entries_of(reference: PageReference, pages: Pages) -> Run:
    """The run in a page."""
    page = pages.get(reference.name)
    if page is None:
        raise PageNeeded(reference)
    return page.entries


def reference_to(name: str, entries: Run) -> PageReference:
    """The reference to a page with these entries."""
    return PageReference(
        name,
        entries[0].start,
        entries[-1].end,
        sum(entry.bytes for entry in entries),
        max(entry.max_timestamp for entry in entries),
        max(entry.level for entry in entries) + 1,
        sum(entry.count for entry in entries),
        max(entry.appended_ms for entry in entries),
    )


# Searching


def after(run: Run, offset: int) -> Run:
    """The entries that end after `offset`."""
    return run[bisect_right(run, offset, key=_end) :]


def segments_from(run: Run, offset: int, pages: Pages, timestamp: int | None = None) -> Iterator[RemoteSegment]:
    """The segments that end after `offset`, in order. With a `timestamp`, only those that may have a record so late."""
    for entry in after(run, offset):
        if timestamp is not None and entry.max_timestamp < timestamp:
            continue
        if isinstance(entry, RemoteSegment):
            yield entry
        else:
            yield from segments_from(entries_of(entry, pages), offset, pages, timestamp)


def aged_from(entry: Entry) -> int:
    """The time from which retention counts the age of its youngest segment."""
    return max(entry.max_timestamp, entry.appended_ms)


def first_unexpired(run: Run, offset: int, pages: Pages, oldest_ms: int) -> RemoteSegment | None:
    """The first segment that ends after `offset`, and whose age counts from `oldest_ms` or later."""
    for entry in after(run, offset):
        if aged_from(entry) >= oldest_ms:
            if isinstance(entry, RemoteSegment):
                return entry
            if (found := first_unexpired(entries_of(entry, pages), offset, pages, oldest_ms)) is not None:
                return found
    return None


def _end(entry: Entry) -> int:
    return entry.end


# Changing


def open_at(run: Run, offset: int, pages: Pages) -> tuple[Run, list[str]]:
    """Replace the pages that `offset` lies inside by their entries. Also returns the keys of these pages."""
    opened: list[str] = []
    while True:
        number = bisect_right(run, offset, key=_end)
        entry = run[number] if number < len(run) else None
        if not isinstance(entry, PageReference) or entry.start >= offset:
            return run, opened
        run = (*run[:number], *entries_of(entry, pages), *run[number + 1 :])
        opened.append(entry.key)


def split(run: Run, offset: int, pages: Pages) -> tuple[Run, Run, list[str]]:
    """The run before `offset`, the run from there on, and the keys of pages that neither needs any more.

    If the offset lies inside a segment, both runs get a part of it. The upper part owns the objects.
    """
    run, opened = open_at(run, offset, pages)
    upper = after(run, offset)
    lower = run[: len(run) - len(upper)]
    if upper and isinstance(both := upper[0], RemoteSegment) and both.start < offset:
        below = both.bytes * (offset - both.start) // (both.end - both.start)
        lower = (*lower, replace(both, end=offset, bytes=below, is_cut=True))
        upper = (replace(both, start=offset, bytes=both.bytes - below), *upper[1:])
    return lower, upper, opened


def drop_before(run: Run, offset: int, pages: Pages, limit: int) -> tuple[Run, list[str]]:
    """Drop entries that end at `offset` or before, until about `limit` objects are free. Also returns their keys.

    The run then begins with a segment, so that retention needs no page to see that nothing more has expired.
    """
    freed: list[str] = []
    while run and run[0].start <= offset and len(freed) < limit:
        first = run[0]
        if isinstance(first, RemoteSegment):
            if first.end > offset:
                break
            run = run[1:]
            freed += () if first.is_cut else (first.log_key, first.index_key)
        else:
            run = (*entries_of(first, pages), *run[1:])
            freed.append(first.key)
    return run, freed


def full_page(run: Run) -> slice | None:
    """The entries that should go into a new page, if there are too many neighbours of one level."""
    first = highest = 0
    for number, entry in enumerate(run):
        if entry.level != run[first].level:
            highest, first = max(highest, run[first].level), number
        if number + 1 - first == PAGE_ENTRIES + _KEPT_ENTRIES:
            # Retention opens the oldest page. If that had just been written, each segment would cost a page.
            start = first if highest > entry.level else first + _KEPT_ENTRIES
            return slice(start, start + PAGE_ENTRIES)
    return None
