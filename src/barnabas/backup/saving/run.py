"""One run: it adds a point to a backup, and removes the points that are too old.

    lock -> metadata backup -> groups' offsets -> topics -> the logs' ends -> chunks -> manifest -> catalog -> deletes

The offsets are read before the ends, so no group is ahead of its records. The write to the catalog makes the point.

The copy of a compacted log may have to go beyond its listed end. Such a log can be a connector's progress or a
changelog, which must not be ahead of the other logs. So the steps from the offsets to the chunks are then repeated.
"""

from __future__ import annotations

import re
import socket
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import trio
from msgspec.structs import replace

from barnabas.backup import format as stored
from barnabas.backup.format import Attachment, Group, Missing, Point, PointSummary, Topic
from barnabas.backup.saving import points
from barnabas.backup.saving.lock import LockedCatalog, locked, now_ms
from barnabas.backup.saving.logs import Logs
from barnabas.backup.saving.survey import Survey
from barnabas.backup.store import Store
from barnabas.client.admin import Admin
from barnabas.client.background import Background
from barnabas.operations.errors import OperationError
from barnabas.operations.events import Notice, Report, ignore
from barnabas.operations.metadata_backup.archive import Backup
from barnabas.operations.metadata_backup.files import FOLDER
from barnabas.operations.tier.access import BucketFailed, bucket_failures, sizes_in
from barnabas.operations.wording import listed_partitions

PROGRESS_SECONDS: Final = 10.0
_LAST_PROGRESS_SECONDS: Final = 15.0
_PASSES: Final = 4
"""A later pass reads only the newest records, which the cleaner has rarely reached."""


class OtherCluster(OperationError):
    """The backup is another cluster's. A new cluster's empty point must not become the newest by accident."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RunOptions:
    """`is_full`: continue nothing. `may_be_rebuilt`: refuse a cluster that has none of the backup's topics."""

    keep_ms: int | None = None
    excluded: re.Pattern[str] | None = None
    metadata_dir: str | None = None
    is_full: bool = False
    may_be_rebuilt: bool = False


@dataclass(frozen=True, slots=True)
class RunResult:
    """The new point, what it lacks, and the numbers of the points that were removed."""

    point: PointSummary
    missing: Sequence[Missing]
    removed: Sequence[int]


async def run_backup(admin: Admin, store: Store, options: RunOptions, report: Report = ignore) -> RunResult:
    """Raises AnotherRun, OtherCluster, BucketFailed or ClientError. Check the result for what is `missing`."""
    cluster_id = (await admin.describe_cluster()).cluster_id
    with bucket_failures():
        async with locked(store, report) as held:
            return await _Run(admin, store, held, options, report).run(cluster_id)


class _Run:
    def __init__(self, admin: Admin, store: Store, held: LockedCatalog, options: RunOptions, report: Report) -> None:
        self._admin, self._store, self._held, self._options = admin, store, held, options
        self._report, self._survey = report, Survey(admin, report)
        self._logs = Logs(store, held.run, self._survey, report)
        self._unreadable: list[Topic] = []
        """What earlier runs saved of the topics that this one cannot even describe."""

    async def run(self, cluster_id: str) -> RunResult:
        survey, logs, options = self._survey, self._logs, self._options
        point = Point(number=self._held.run, cluster_id=cluster_id, started_ms=now_ms(), finished_ms=0)
        old = await self._last_topics(cluster_id)
        sizes = await object_sizes(self._store)
        metadata = await self._save_metadata(cluster_id)
        acls, quotas = await survey.acls(), await survey.quotas()
        groups, passes = await self._pass(point, old, sizes), 1
        while logs.ahead and passes < _PASSES:
            groups, passes = await self._pass(point, (*logs.topics(), *self._unreadable), sizes), passes + 1
        if logs.ahead:
            self._report(Notice(f"compaction has put {listed_partitions(logs.ahead)} ahead of the rest of the point"))
        progress = await self._save_progress(point) if survey.missing else None
        saved = tuple(it for it in logs.topics() if logs.is_finished(it) and ("topic", it.name) not in survey.missing)
        point = replace(point, finished_ms=now_ms(), topics=saved, groups=tuple(points.within_records(groups, saved)))
        point = replace(point, acls=acls, quotas=quotas, missing=tuple(survey.missing.values()), metadata=metadata)
        result = await self._commit(point)
        if options.keep_ms is not None:
            try:
                with bucket_failures():
                    await self._delete_garbage(sizes, progress)
            except BucketFailed as error:
                raise BucketFailed(f"point {point.number} is saved, but old objects stay: {error}") from error
        return result

    async def _pass(self, point: Point, old: Sequence[Topic], sizes: Mapping[str, int]) -> list[Group]:
        """Read the groups, and then continue the `old` topics up to their present ends."""
        survey = self._survey
        groups = await survey.groups()
        topics = await survey.topics(self._options.excluded)
        names, known = {each.name for each in topics}, {each.id for each in old}
        self._unreadable = [each for each in old if ("topic", each.name) in survey.missing and each.name not in names]
        if self._options.may_be_rebuilt and known and known.isdisjoint(it.id for it in (*topics, *self._unreadable)):
            raise OtherCluster(f"this cluster has none of the topics in {self._store.url}, so it may be a new one")
        self._logs.plan(topics, {each.name: each for each in old}, sizes)
        bounds = await survey.bounds(self._logs.places())
        async with self._saving_progress(point):
            await self._logs.copy(self._admin.cluster, bounds)
        return groups

    async def _last_topics(self, cluster_id: str) -> Sequence[Topic]:
        catalog = self._held.catalog
        if self._options.is_full or (catalog.progress is None and not catalog.points):
            return ()
        if catalog.progress is None:
            last = await self._store.point(catalog.points[-1].number)
        else:
            last = await self._store.manifest(stored.progress_name(catalog.progress))
        if last.cluster_id != cluster_id:
            raise OtherCluster(
                f"{self._store.url} is the backup of cluster {last.cluster_id}, and this is {cluster_id}"
            )
        excluded = self._options.excluded
        return [topic for topic in last.topics if excluded is None or not excluded.fullmatch(topic.name)]

    async def _save_metadata(self, cluster_id: str) -> Attachment | None:
        if self._options.metadata_dir is None:
            return None
        listed = [each.strip() for each in self._options.metadata_dir.split(",")]
        directory = await trio.to_thread.run_sync(partial(max, listed, key=lambda it: Path(it, FOLDER).is_dir()))
        try:
            taken = await trio.to_thread.run_sync(Backup.take, directory)
            if taken.cluster_id != cluster_id:
                raise OperationError(f"{directory} belongs to cluster {taken.cluster_id}")
        except (OperationError, OSError) as error:
            self._survey.lacks("cluster", "the metadata backup", error)
            return None
        data = taken.encode()
        await self._store.bucket.put(stored.metadata_name(self._held.run), data)
        return Attachment(len(data), stored.checksum(data))

    @asynccontextmanager
    async def _saving_progress(self, point: Point) -> AsyncIterator[None]:
        async def now_and_then() -> None:
            added = 0
            while True:
                await trio.sleep(PROGRESS_SECONDS)
                if added != (added := self._logs.added):
                    await self._save_progress(point)

        try:
            async with Background() as nursery:
                nursery.start_soon(now_and_then)
                yield
        except BaseException:
            with trio.move_on_after(_LAST_PROGRESS_SECONDS, shield=True), suppress(OperationError), bucket_failures():
                await self._save_progress(point)
            raise

    async def _save_progress(self, point: Point) -> Point:
        progress = replace(point, topics=(*self._logs.topics(), *self._unreadable))
        await self._put(stored.progress_name(point.number), progress)
        await self._held.update(lambda catalog: replace(catalog, progress=point.number))
        return progress

    async def _put(self, name: str, point: Point) -> None:
        await self._store.bucket.put(name, await trio.to_thread.run_sync(stored.encode_point, point))

    async def _commit(self, point: Point) -> RunResult:
        """After an incomplete point the next run continues the progress, which also has the missing topics."""
        await self._put(stored.manifest_name(point.number), point)
        summary, before = points.summary_of(point, socket.gethostname(), self._logs.added), self._held.catalog.points
        kept = points.kept((*before, summary), self._options.keep_ms)
        progress = point.number if point.missing else None
        await self._held.update(lambda catalog: replace(catalog, points=kept, progress=progress))
        removed = {each.number for each in before} - {each.number for each in kept}
        return RunResult(summary, point.missing, sorted(removed))

    async def _delete_garbage(self, names: Iterable[str], progress: Point | None) -> None:
        """`names` were listed before this run wrote anything, so a run that has lost its lock harms no later one."""
        catalog = self._held.catalog
        needed = set(points.chunk_names(progress)) if progress is not None else set[str]()
        for each in (deciding := points.deciding(catalog.points)):
            needed.update(points.chunk_names(await self._store.point(each.number)))
        for each in catalog.points:
            needed.update((stored.manifest_name(each.number), stored.metadata_name(each.number)))
        await self._store.bucket.delete(points.garbage(names, needed, deciding[-1].number))


async def object_sizes(store: Store) -> dict[str, int]:
    """The size of each chunk and manifest, by its name."""
    folders = {folder: await sizes_in(store.bucket, folder) for folder in (stored.POINTS, stored.CHUNKS)}
    return {f"{folder}/{name}": size for folder, sizes in folders.items() for name, size in sizes.items()}
