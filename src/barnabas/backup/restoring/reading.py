"""Reads what a plan must know from the backup: its point, and what only the records tell."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace

import trio

from barnabas.backup.format import Point, PointSummary, Topic, chunk_name
from barnabas.backup.restoring import services
from barnabas.backup.restoring.borrowing import Filling, History, absence, point_with, topic_ids
from barnabas.backup.restoring.plan import TopicPlan, Wanted, choose_point, link_name
from barnabas.backup.restoring.schemas import Comparison, SchemaId, registry_of
from barnabas.backup.store import Lost, Store
from barnabas.client.service_topics import WAITING_PREFIX, is_service_topic
from barnabas.operations.errors import InvalidInput
from barnabas.operations.tier.access import BucketFailed, for_all
from barnabas.protocol.records.batch import BATCH_OVERHEAD, MAX_TIMESTAMP_OFFSET, iter_batches
from barnabas.registry.state import State
from barnabas.service.own_topics import has_service_records
from barnabas.storage.bucket.errors import Missing


class Manifests:
    """Chooses among the points. A corrupt manifest of a point that is only looked at becomes one of the `remarks`."""

    def __init__(self, store: Store, points: Sequence[PointSummary]) -> None:
        self._store, self._points = store, points
        self.remarks: dict[int, str] = {}

    async def chosen(self, wanted: Wanted, unfinished_links: Collection[str]) -> Filling:
        """The point to restore, with what earlier points add to it."""
        summary, names = choose_point(self._points, wanted, unfinished_links), wanted.topics.keys()
        if names and wanted.point is None and link_name(summary, wanted) not in unfinished_links:
            summary = point_with(names, await self._history(names), summary.number, is_timed=wanted.at_ms is not None)
        point = await self._store.point(summary.number)
        if wanted.point is not None and (absent := names - topic_ids(point, names).keys()):
            raise InvalidInput(absence(min(absent), await self._history(names), point.number))
        filling = Filling(point, names)
        for each in reversed(self._points):
            if each.number < point.number and filling.is_open and (earlier := await self._other(each)) is not None:
                filling.take(earlier)
        return filling

    async def _history(self, names: Collection[str]) -> History:
        async def ids(summary: PointSummary) -> dict[str, str]:
            return {} if (point := await self._other(summary)) is None else topic_ids(point, names)

        return list(zip(self._points, await for_all(self._points, ids, at_once=4), strict=True))

    async def _other(self, summary: PointSummary) -> Point | None:
        try:
            return await self._store.point(summary.number)
        except Lost as error:
            self.remarks[summary.number] = f"point {summary.number} is passed over: {error}"
            return None


async def with_its_records(store: Store, topic: TopicPlan) -> TopicPlan:
    """Adds the age of its oldest record, and its amendments."""
    if not topic.is_restored:
        return topic
    times = await for_all(range(len(topic.source.partitions)), lambda n: _first_timestamp(store, topic.source, n))
    topic = replace(topic, oldest_ms=min((each for each in times if each >= 0), default=None))
    if not services.may_need_amending(topic.source):
        return topic
    try:
        values = await _latest_values(store, topic.source)
    except BucketFailed as error:
        return replace(topic, action="fail", reason=str(error))
    connectors = services.running_connectors(values)
    amendments = [*services.pauses(connectors), *services.without_topic_ids(values)]
    return replace(topic, amendments=amendments, paused_connectors=connectors)


async def _first_timestamp(store: Store, topic: Topic, number: int) -> int:
    """-1 if there is none. Retention deletes from the front, so no record expires before the first batch."""
    for chunk in topic.partitions[number].chunks[:1]:
        with suppress(Missing):  # the copy reports a missing chunk, and only this topic fails
            header = await store.bucket.get_range(chunk_name(topic.name, number, chunk), 0, BATCH_OVERHEAD)
            return int.from_bytes(header[MAX_TIMESTAMP_OFFSET : MAX_TIMESTAMP_OFFSET + 8], signed=True)
    return -1


async def _latest_values(store: Store, topic: Topic) -> dict[bytes, bytes]:
    """Connect's config topic may have any name, so the first records tell whether the rest is worth reading."""
    [partition] = topic.partitions
    latest = services.LatestValues(partition.start)
    is_known = services.is_status_topic(topic.name) or (is_service_topic(topic.name) and "config" in topic.name)
    for chunk in partition.chunks:
        for batch in iter_batches(await store.chunk(topic.name, 0, chunk)):
            if not is_known and batch.records_count and not batch.is_control:
                first = next(batch.columns())
                if not (is_known := has_service_records(first[2], first[3], offsets=False)):
                    return {}
            latest.add(batch)
        await trio.lowlevel.checkpoint()
    return latest.values


async def saved_registry(store: Store, topic: Topic) -> State:
    """`topic` is `_schemas`, of which registries use only the first partition."""
    latest = services.LatestValues(topic.partitions[0].start, prefixes=(b"",))
    for chunk in topic.partitions[0].chunks:
        for batch in iter_batches(await store.chunk(topic.name, 0, chunk)):
            latest.add(batch)
        await trio.lowlevel.checkpoint()
    return registry_of(latest.values.items())


async def with_its_schemas(store: Store, topic: TopicPlan, comparison: Comparison) -> TopicPlan:
    """Refuses a topic whose records the cluster's registry would misread."""
    if topic.action not in ("create", "replace") or not topic.size:
        return topic
    own = comparison.of_subjects(topic.source.name.removeprefix(WAITING_PREFIX))
    try:
        reason = comparison.refusal(own) or comparison.refusal(await _other_ids(store, topic.source, own, comparison))
    except BucketFailed as error:
        return replace(topic, action="fail", reason=str(error))
    return replace(topic, action="refuse", reason=reason) if reason else topic


async def _other_ids(store: Store, topic: Topic, own: set[SchemaId], comparison: Comparison) -> set[SchemaId]:
    """Reads each partition's newest chunk. If the subjects do not explain its ids, it reads on until a conflict."""
    found: set[SchemaId] = set()
    for number, partition in enumerate(topic.partitions):
        for chunk in reversed(partition.chunks):
            has_records = False
            for batch in iter_batches(await store.chunk(topic.name, number, chunk)):
                has_records |= bool(batch.records_count) and not batch.is_control
                found |= comparison.of_records(batch) - own
                await trio.lowlevel.checkpoint()
            if comparison.refusal(found):
                return found
            if has_records and not found:
                break
    return found
