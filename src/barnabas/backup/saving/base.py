"""Finds what a run continues: the progress of the last run, or else the newest point."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from barnabas.backup.format import Catalog, Point, Topic, manifest_name, progress_name
from barnabas.backup.saving.survey import Survey
from barnabas.backup.store import Lost, Store
from barnabas.operations.errors import OperationError
from barnabas.operations.events import Notice, Report


class OtherCluster(OperationError):
    """The backup is another cluster's. A new cluster's empty point must not become the newest by accident."""


async def last_topics(
    store: Store, catalog: Catalog, cluster_id: str, excluded: re.Pattern[str] | None, report: Report
) -> Sequence[Topic]:
    """An older point is no base, because `points.deciding` needs each point to continue the one before it."""
    for name in _manifests(catalog)[: 1 + (catalog.progress is not None)]:
        try:
            last = await store.manifest(name)
        except Lost as error:
            is_point = bool(catalog.points) and name == manifest_name(catalog.points[-1].number)
            if is_point:
                _check_cluster(store, catalog.points[-1].cluster_id, cluster_id)
            report(Notice(f"{error}, so {'all' if is_point else 'its'} records are saved again"))
        else:
            _check_cluster(store, last.cluster_id, cluster_id)
            return _without(excluded, last)
    return ()


async def refuse_if_rebuilt(store: Store, catalog: Catalog, survey: Survey, excluded: re.Pattern[str] | None) -> None:
    """Raises OtherCluster if the cluster has none of the topics of the newest manifest that can be read."""
    for name in _manifests(catalog):
        try:
            known = _without(excluded, await store.manifest(name))
        except Lost:
            continue
        ids = {topic.id for topic in await survey.topics(excluded)} if known else set[str]()
        if known and not any(topic.id in ids or ("topic", topic.name) in survey.missing for topic in known):
            raise OtherCluster(f"this cluster has none of the topics in {store.url}, so it may be a new one")
        return


def _manifests(catalog: Catalog) -> list[str]:
    """Newest first."""
    progress: Iterable[str] = () if catalog.progress is None else (progress_name(catalog.progress),)
    return [*progress, *(manifest_name(each.number) for each in reversed(catalog.points))]


def _without(excluded: re.Pattern[str] | None, point: Point) -> list[Topic]:
    return [topic for topic in point.topics if excluded is None or not excluded.fullmatch(topic.name)]


def _check_cluster(store: Store, saved: str, present: str) -> None:
    if saved != present:
        raise OtherCluster(f"{store.url} is the backup of cluster {saved}, and this is {present}")
