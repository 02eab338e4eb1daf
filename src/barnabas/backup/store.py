"""Opens a backup, and reads its points and chunks. Everything that it returns has passed its checksum."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Final, TypeVar
from urllib.parse import quote

import trio

from barnabas.backup.format import (
    CATALOG,
    CHUNKS,
    POINTS,
    Catalog,
    Chunk,
    FormatError,
    Point,
    PointSummary,
    checksum,
    chunk_name,
    decode_catalog,
    decode_point,
    manifest_name,
    run_of,
)
from barnabas.backup.manifests import is_continued_by, summary_of
from barnabas.operations.errors import InvalidInput
from barnabas.operations.tier.access import BucketFailed, bucket_failures, open_bucket, sizes_in
from barnabas.runtime.async_bucket import AsyncBucket
from barnabas.storage.bucket.errors import Missing

T = TypeVar("T")


class Lost(BucketFailed):
    """The bucket works, but an object is missing or corrupt."""


@contextmanager
def _reading() -> Iterator[None]:
    with bucket_failures():
        try:
            yield
        except Missing as error:
            raise Lost(str(error)) from error


def as_url(place: str) -> str:
    """The URL of a bucket as it is, or that of a folder. Raises InvalidInput."""
    if not place:
        raise InvalidInput("the backup's URL is empty: name a folder, or a bucket as in s3://bucket/prefix")
    if "://" in place:
        return place
    path = os.path.expanduser(place)
    if ":" in path.partition("/")[0] or path.startswith("~"):  # not quoted, because it may have a password
        raise InvalidInput(
            "the backup's URL is neither a bucket, as in s3://bucket/prefix, nor a folder on this machine. "
            "Mount another machine's folder first. If you do mean a folder with this name, put ./ before it"
        )
    return "file://" + quote(os.path.abspath(path))


def open_store(place: str, options: Mapping[str, str] | None = None) -> Store:
    """The backup at a URL or in a folder. `options` are the bucket's, such as `endpoint`. This sends no request."""
    return Store(open_bucket(as_url(place), options))


class Store:
    """A backup. Its methods raise `BucketFailed` if the bucket fails. That is `Lost` for a bad object."""

    def __init__(self, bucket: AsyncBucket) -> None:
        self.bucket: Final = bucket
        self.url: Final = bucket.url

    async def catalog(self) -> tuple[Catalog, str] | None:
        """The catalog and its version. None if there is no backup here."""
        with bucket_failures():
            try:
                stored = await self.bucket.get(CATALOG)
            except Missing:
                return None
        return await self._decoded(CATALOG, decode_catalog, stored.data), stored.version

    async def points(self) -> tuple[PointSummary, ...]:
        """Oldest first. Raises InvalidInput if there is no backup here."""
        found = await self.catalog()
        catalog = await self.rebuilt_catalog() if found is None else found[0]
        if catalog is None:
            raise InvalidInput(f"there is no backup at {self.url}: it has no {CATALOG}")
        return catalog.points

    async def rebuilt_catalog(self) -> Catalog | None:
        """What the manifests say, for a backup that has lost its catalog. None if no manifest can be read."""
        with bucket_failures():
            if not await self.bucket.objects(POINTS, limit=1):
                return None
        runs = {name: run for name in await self.sizes() if (run := run_of(name)) is not None}
        points: list[PointSummary] = []
        later: Point | None = None
        for number in sorted((run for name, run in runs.items() if name == manifest_name(run)), reverse=True):
            try:
                point = await self.point(number)
            except Lost:
                continue
            if later is None or point.missing or is_continued_by(point, later):  # or its run died before its end
                points.append(summary_of(point, "", 0))
                later = point
        # The lost catalog may have given the next number to a run that has written nothing yet.
        return Catalog(last_run=max(runs.values()) + 1, points=tuple(reversed(points))) if points else None

    async def sizes(self) -> dict[str, int]:
        """The size of each chunk and manifest, by its name."""
        with bucket_failures():
            folders = {folder: await sizes_in(self.bucket, folder) for folder in (POINTS, CHUNKS)}
        return {f"{folder}/{name}": size for folder, sizes in folders.items() for name, size in sizes.items()}

    async def point(self, number: int) -> Point:
        """The manifest of one of `points`."""
        return await self.manifest(manifest_name(number))

    async def manifest(self, name: str) -> Point:
        """The manifest with this object name."""
        with _reading():
            stored = await self.bucket.get(name)
        return await self._decoded(name, decode_point, stored.data)

    async def chunk(self, topic: str, partition: int, chunk: Chunk) -> bytes:
        """All batches of a chunk: about 8 MiB, or one larger batch."""
        return await self.checked(chunk_name(topic, partition, chunk), chunk.size, chunk.checksum)

    async def checked(self, name: str, size: int, expected: str) -> bytes:
        """An object that must have this size and checksum."""
        with _reading():
            data = await self.bucket.get_range(name, 0, size + 1)
        if len(data) != size or checksum(data) != expected:
            raise Lost(f"{self.url}/{name}: it is corrupt: its size or checksum is wrong")
        return data

    async def _decoded(self, name: str, decode: Callable[[bytes], T], data: bytes) -> T:
        try:
            return await trio.to_thread.run_sync(decode, data)
        except FormatError as error:
            raise Lost(f"{self.url}/{name}: {error}") from None
