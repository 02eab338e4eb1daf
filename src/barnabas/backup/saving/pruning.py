"""Removes expired points, and the objects that nothing needs. A run does so before it writes, and after its point.

Only the catalog says what is needed, so it changes before any object goes. Only objects of this run or earlier ones go.
So a run that has lost its lock harms no later one.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress

from msgspec.structs import replace

from barnabas.backup.format import PointSummary, manifest_name, metadata_name, progress_name, run_of
from barnabas.backup.manifests import chunk_names
from barnabas.backup.saving import points
from barnabas.backup.saving.lock import LockedCatalog, now_ms
from barnabas.backup.saving.reserve import fill_reserve
from barnabas.backup.store import Lost, Store
from barnabas.operations.events import Notice, Report
from barnabas.operations.tier.access import BucketFailed, bucket_failures
from barnabas.storage.bucket.errors import Full


class Pruning:
    """`sizes` has the objects of earlier runs. The run takes out those that it finds corrupt."""

    def __init__(self, store: Store, held: LockedCatalog, keep_ms: int | None, sizes: Mapping[str, int]) -> None:
        self._store, self._held, self._keep_ms, self._sizes = store, held, keep_ms, sizes
        self._names = list(sizes)
        self._before = [each.number for each in held.catalog.points]

    @property
    def removed(self) -> list[int]:
        return sorted(set(self._before).difference(each.number for each in self._held.catalog.points))

    async def make_room(self, report: Report) -> None:
        if self._keep_ms is not None:
            kept = await self.kept(self._held.catalog.points, now_ms())
            if kept != self._held.catalog.points:
                await self._held.update(lambda catalog: replace(catalog, points=kept))
            try:
                await self._sweep()
            except BucketFailed as error:  # a new point matters more, and `finish` tries again
                report(Notice(f"Old objects stay for now: {error}.", is_warning=False))
        await fill_reserve(self._store, self._held.catalog)

    async def kept(self, present: Sequence[PointSummary], at_ms: int) -> tuple[PointSummary, ...]:
        """If the newest complete point has lost an object, the newest that has not stays too."""
        kept = set(points.kept(present, self._keep_ms, at_ms))
        if len(kept) < len(present):
            for each in reversed(present):
                if not each.missing and (each.number == self._held.run or await self._is_whole(each.number)):
                    kept.add(each)
                    break
        return tuple(each for each in present if each in kept)

    async def finish(self) -> None:
        if self._keep_ms is not None:
            try:
                await self._sweep()
            except BucketFailed as error:
                raise BucketFailed(f"point {self._held.run} is saved, but old objects stay: {error}") from error

    @asynccontextmanager
    async def giving_up_if_full(self) -> AsyncIterator[None]:
        """Unfinished work would keep the disk full, also once the user has trimmed or excluded its topics."""
        try:
            yield
        except Full as error:
            with suppress(BucketFailed), bucket_failures():  # the first error matters
                await self._held.update(lambda catalog: replace(catalog, progress=None))
                await self._delete(self._unfinished(await self._store.sizes()))
                await fill_reserve(self._store, self._held.catalog)
            raise BucketFailed(f"{error}; add room, keep the points for a shorter time, or exclude topics") from error

    async def _is_whole(self, number: int) -> bool:
        try:
            return points.is_whole(await self._store.point(number), self._sizes)
        except Lost:
            return False

    async def _sweep(self) -> None:
        catalog = self._held.catalog
        needed = {name(each.number) for each in catalog.points for name in (manifest_name, metadata_name)}
        deciding = points.deciding(catalog.points)
        manifests = [manifest_name(each.number) for each in deciding]
        if catalog.progress is not None:
            manifests.append(progress_name(catalog.progress))
        for name in manifests:
            try:
                needed.update((name, *chunk_names(await self._store.manifest(name))))
            except Lost:  # somebody may put it back, so its chunks stay until it expires
                needed.update(points.all_chunks(self._names))
        old = points.garbage(self._names, needed, deciding[-1].number) if deciding else []
        await self._delete([*old, *self._unfinished(name for name in self._names if name not in needed)])

    def _unfinished(self, names: Iterable[str]) -> list[str]:
        """The objects of the runs since the newest point."""
        newest = max((each.number for each in self._held.catalog.points), default=0)
        return [name for name in names if newest < (run_of(name) or 0) <= self._held.run]

    async def _delete(self, names: Collection[str]) -> None:
        """Manifests go first, so that none outlives its chunks."""
        if names:
            with bucket_failures():
                await self._store.bucket.delete(sorted(names, reverse=True))
            gone = set(names)
            self._names = [name for name in self._names if name not in gone]
