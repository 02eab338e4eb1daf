"""Opens a bucket for an operation, and reads its listings, heads and pages."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final, TypeVar

import trio

from barnabas.operations.errors import InvalidInput, OperationError
from barnabas.runtime.async_bucket import AsyncBucket, open_async_bucket
from barnabas.storage.bucket.bucket import LARGEST_PAGE, PAGE
from barnabas.storage.bucket.errors import BucketError, Missing
from barnabas.storage.bucket.location import BucketLocation, LocationError
from barnabas.storage.remote.documents import CorruptObject, decode
from barnabas.storage.remote.head import Head, History
from barnabas.storage.remote.names import HEAD
from barnabas.storage.remote.segments import Entry, Page, PageReference, RemoteSegment

K = TypeVar("K")
T = TypeVar("T")

_AT_ONCE: Final = 16


class BucketFailed(OperationError):
    """The store failed or refused a request, or an object that the operation needs is missing or corrupt."""


def open_bucket(url: str, options: Mapping[str, str] | None = None) -> AsyncBucket:
    """The bucket at `url`, which is the brokers' `barnabas.remote.storage.url`. Opening it sends no request.

    `options` are the brokers' other `barnabas.remote.storage.` settings without that prefix, such as `endpoint`.
    """
    try:
        location = BucketLocation(url, dict(options or {}))
        location.check_installed()
    except LocationError as error:
        raise InvalidInput(f"the bucket's {error}") from None
    with bucket_failures():
        return open_async_bucket(location)


@contextmanager
def bucket_failures() -> Iterator[None]:
    """Turn the errors of stores and formats into `BucketFailed`."""
    try:
        yield
    except (BucketError, CorruptObject) as error:
        raise BucketFailed(str(error)) from error


async def for_all(items: Sequence[K], work: Callable[[K], Awaitable[T]], *, at_once: int = _AT_ONCE) -> list[T]:
    """The results in the order of the items. The first failure ends all work, and is raised by itself."""
    results: dict[int, T] = {}
    failures: list[Exception] = []
    waiting = iter(enumerate(items))

    async def worker() -> None:
        try:
            for number, item in waiting:
                results[number] = await work(item)
        except (BucketError, CorruptObject, OSError) as error:
            failures.append(error)
            nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        for _ in range(min(at_once, len(items))):
            nursery.start_soon(worker)
    if failures:
        raise failures.pop(0)
    return [results[number] for number in range(len(items))]


async def sizes_in(bucket: AsyncBucket, folder: str) -> dict[str, int]:
    """The size of each object below the folder, by its name relative to the folder."""
    found: dict[str, int] = {}
    after, limit = "", PAGE
    while True:
        page = await bucket.objects(folder, after, limit)
        found |= {each.name[len(folder) + 1 :]: each.size for each in page}
        if len(page) < limit:
            return found
        after, limit = page[-1].name, min(limit * 4, LARGEST_PAGE)


async def folders_in(bucket: AsyncBucket, folder: str) -> list[str]:
    """The last part of the name of each folder in this one."""
    found: list[str] = []
    while True:
        page = await bucket.folders(folder, found[-1] if found else "", LARGEST_PAGE)
        found += page
        if len(page) < LARGEST_PAGE:
            return [name.rpartition("/")[2] for name in found]


async def read_document(bucket: AsyncBucket, name: str, kind: type[T]) -> T | None:
    """A head, a page or a topic's description. None if it does not exist. Raises CorruptObject."""
    try:
        return decode((await bucket.get(name)).data, kind, name)
    except Missing:
        return None


async def read_head(bucket: AsyncBucket, folder: str) -> Head | None:
    """The head of the partition in this folder."""
    return await read_document(bucket, f"{folder}/{HEAD}", Head)


@dataclass(slots=True)
class Unfolded:
    """A history with all of its pages read."""

    history: History
    entries: list[Entry] = field(default_factory=list)
    """In order. They are segments, except for the pages that could not be read."""
    pages: list[str] = field(default_factory=list)
    """The keys of all pages."""
    unreadable: dict[str, CorruptObject | Missing] = field(default_factory=dict)
    """By the page's key."""

    @property
    def retained(self) -> list[RemoteSegment]:
        """The segments that readers may need. The others only wait for their deletion."""
        return [each for each in self.entries if isinstance(each, RemoteSegment) and each.end > self.history.start]


async def unfold(bucket: AsyncBucket, folder: str, head: Head) -> list[Unfolded]:
    """The partition's log, followed by what was set aside."""
    return [await _unfold(bucket, folder, history) for history in (head.log, *head.set_aside)]


async def _unfold(bucket: AsyncBucket, folder: str, history: History) -> Unfolded:
    found = Unfolded(history, list(history.entries))
    seen: set[str] = set()

    async def opened(entry: Entry) -> Sequence[Entry]:
        if not isinstance(entry, PageReference) or entry.key in found.unreadable:
            return (entry,)
        name = f"{folder}/{entry.key}"
        try:
            if entry.key in seen:
                raise CorruptObject(name, "it is listed twice")
            seen.add(entry.key)
            return decode((await bucket.get(name)).data, Page, name).entries
        except (Missing, CorruptObject) as error:
            found.unreadable[entry.key] = error.with_traceback(None)
            return (entry,)

    while any(isinstance(each, PageReference) and each.key not in found.unreadable for each in found.entries):
        found.entries = [entry for run in await for_all(found.entries, opened) for entry in run]
    found.pages = sorted(seen)
    return found
