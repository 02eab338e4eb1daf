"""One run: it adds a point to a backup, and removes the points that are too old.

    lock -> verifying -> deletes -> repairs -> metadata backup
         -> the moment -> chunks -> manifest -> catalog -> deletes

The write to the catalog makes the point.

The cluster may remove records of the moment before they are copied. The run then takes a later moment, and continues.
"""

from __future__ import annotations

import re
import socket
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import Final

import trio
from msgspec.structs import replace

from barnabas.backup import format as stored
from barnabas.backup.format import Attachment, Missing, Point, PointSummary, Topic
from barnabas.backup.manifests import summary_of
from barnabas.backup.saving import points
from barnabas.backup.saving.base import last_topics, refuse_if_rebuilt
from barnabas.backup.saving.lock import LockedCatalog, locked, now_ms
from barnabas.backup.saving.logs import Logs
from barnabas.backup.saving.moment import Moment, take_moment
from barnabas.backup.saving.pruning import Pruning
from barnabas.backup.saving.repair import Repairs
from barnabas.backup.saving.survey import Survey
from barnabas.backup.store import Store
from barnabas.client.admin import Admin
from barnabas.client.background import Background
from barnabas.operations.errors import OperationError
from barnabas.operations.events import Notice, Report, ignore
from barnabas.operations.metadata_backup.archive import Backup
from barnabas.operations.metadata_backup.files import FOLDER
from barnabas.operations.tier.access import bucket_failures
from barnabas.operations.wording import listed_partitions

PROGRESS_SECONDS: Final = 10.0
_LAST_PROGRESS_SECONDS: Final = 15.0
_PASSES: Final = 4
"""A later pass reads only the newest records, which the cleaner has rarely reached."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RunOptions:
    """`is_full`: continue nothing. `may_be_rebuilt`: refuse a cluster that has none of the backup's topics.

    `verify_within_runs`: verify and repair such a share of the chunks that so many runs cover them all.
    """

    keep_ms: int | None = None
    excluded: re.Pattern[str] | None = None
    metadata_dir: str | None = None
    is_full: bool = False
    may_be_rebuilt: bool = False
    verify_within_runs: int | None = None


@dataclass(frozen=True, slots=True)
class RunResult:
    """The new point, what it lacks, the numbers of the points that were removed, and what earlier points have lost."""

    point: PointSummary
    missing: Sequence[Missing]
    removed: Sequence[int]
    spoilt: Sequence[str]
    inexact_points: int
    """So many of the newest points are inexact."""


async def run_backup(admin: Admin, store: Store, options: RunOptions, report: Report = ignore) -> RunResult:
    """Raises AnotherRun, OtherCluster, BucketFailed or ClientError. Check the result for what is `missing`."""
    cluster_id = (await admin.describe_cluster()).cluster_id
    with bucket_failures():
        async with locked(store, report) as held:
            return await _Run(admin, store, held, options, report).run(cluster_id)


class _Run:
    def __init__(self, admin: Admin, store: Store, held: LockedCatalog, options: RunOptions, report: Report) -> None:
        self._admin, self._store, self._held, self._options = admin, store, held, options
        self._report, self._survey = report, Survey(admin)
        self._logs = Logs(store, held.run, self._survey, report)
        self._unreadable: list[Topic] = []
        """What earlier runs saved of the topics that this one cannot even describe."""

    async def run(self, cluster_id: str) -> RunResult:
        """A cluster that is refused changes nothing. Verifying comes first, as it shows which points must stay."""
        store, held, options, report = self._store, self._held, self._options, self._report
        old: Sequence[Topic] = ()
        if not options.is_full:
            old = await last_topics(store, held.catalog, cluster_id, options.excluded, report)
            if options.may_be_rebuilt:
                await refuse_if_rebuilt(store, held.catalog, self._survey, options.excluded)
        sizes = await store.sizes()
        pruning, repairs = Pruning(store, held, options.keep_ms, sizes), Repairs(store, sizes, report)
        if options.verify_within_runs is not None:
            await repairs.verify(old, held.run, options.verify_within_runs)
        async with pruning.giving_up_if_full():
            await pruning.make_room(report)
            spoilt = await repairs.save_again(self._admin.cluster)
            point = await self._take(cluster_id, old, sizes)
            summary = await self._commit(point, pruning)
        await pruning.finish()
        inexact = sum(1 for _ in takewhile(lambda it: it.is_inexact, reversed(held.catalog.points)))
        return RunResult(summary, point.missing, pruning.removed, spoilt, inexact)

    async def _take(self, cluster_id: str, old: Sequence[Topic], sizes: Mapping[str, int]) -> Point:
        survey, logs = self._survey, self._logs
        point = Point(number=self._held.run, cluster_id=cluster_id, started_ms=now_ms(), finished_ms=0)
        metadata = await self._save_metadata(cluster_id)
        acls, quotas = await survey.acls(), await survey.quotas()
        moment, passes = await self._pass(point, old, sizes), 1
        while (strayed := moment.strayed(self._saved())) and passes < _PASSES:
            moment, passes = await self._pass(point, (*logs.topics(), *self._unreadable), sizes), passes + 1
        inexact = moment.inexact
        if strayed and not inexact:
            inexact = f"records of {listed_partitions(strayed)} were compacted or deleted all through its run"
        if inexact:
            self._report(Notice(f"the point is inexact: {inexact}"))
        if survey.missing:
            await self._save_progress(point)
        saved = self._saved()
        groups = tuple(points.within_records(moment.groups, saved))
        point = replace(point, finished_ms=now_ms(), topics=saved, groups=groups, inexact=inexact)
        return replace(point, acls=acls, quotas=quotas, missing=tuple(survey.missing.values()), metadata=metadata)

    def _saved(self) -> tuple[Topic, ...]:
        logs, missing = self._logs, self._survey.missing
        return tuple(each for each in logs.topics() if logs.is_finished(each) and ("topic", each.name) not in missing)

    async def _pass(self, point: Point, old: Sequence[Topic], sizes: Mapping[str, int]) -> Moment:
        """Take a moment, and continue the `old` topics up to it."""
        survey = self._survey
        moment = await take_moment(self._admin.cluster, survey, self._options.excluded)
        names = {each.name for each in moment.topics}
        self._unreadable = [each for each in old if ("topic", each.name) in survey.missing and each.name not in names]
        self._logs.plan(moment.topics, {each.name: each for each in old}, sizes)
        async with self._saving_progress(point):
            await self._logs.copy(self._admin.cluster, moment.bounds)
        return moment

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

    async def _save_progress(self, point: Point) -> None:
        progress = replace(point, topics=(*self._logs.topics(), *self._unreadable))
        await self._put(stored.progress_name(point.number), progress)
        await self._held.update(lambda catalog: replace(catalog, progress=point.number))

    async def _put(self, name: str, point: Point) -> None:
        await self._store.bucket.put(name, await trio.to_thread.run_sync(stored.encode_point, point))

    async def _commit(self, point: Point, pruning: Pruning) -> PointSummary:
        """After an incomplete point the next run continues the progress, which also has the missing topics."""
        await self._put(stored.manifest_name(point.number), point)
        summary = summary_of(point, socket.gethostname(), self._logs.added)
        kept = await pruning.kept((*self._held.catalog.points, summary), point.finished_ms)
        progress = point.number if point.missing else None
        await self._held.update(lambda catalog: replace(catalog, points=kept, progress=progress))
        return summary
