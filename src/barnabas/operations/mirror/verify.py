"""Compares a link's topics with the source's, record by record, as `read_committed` consumers see them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

import trio

from barnabas.client.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import TimedOut
from barnabas.operations.comparison import Comparison, Record, read_both
from barnabas.operations.errors import OperationError
from barnabas.operations.mirror.completeness import gaps, is_known
from barnabas.operations.mirror.requests import compacted_among, reach_source
from barnabas.operations.mirror.status import LinkStatus, link_status, wait_for
from barnabas.protocol.types import TopicPartition


@dataclass(frozen=True, slots=True)
class Compared:
    """One partition. `records` were the same between the offsets `start` and `end`. `difference` is the first one."""

    topic: str
    partition: int
    start: int
    end: int
    records: int
    difference: str | None = None


@dataclass(frozen=True, slots=True)
class Verdict:
    """What the records have shown, and the findings of `completeness.py`."""

    compared: Sequence[Compared]
    gaps: Sequence[str]

    @property
    def passes(self) -> bool:
        return not self.gaps and not any(each.difference for each in self.compared)


async def verify(
    admin: Admin, source: Cluster, link: LinkStatus, names: Sequence[str] = (), *, only_copied_groups: bool = False
) -> Verdict:
    """Read these topics, or all, on both sides. Records that only lag, or that retention has deleted, do not count."""
    await reach_source(source)
    view = await source.refresh(None)
    if link.source_cluster_id not in ("", view.cluster_id):
        raise OperationError(f"that is cluster {view.cluster_id}, and the link copies from {link.source_cluster_id}")
    compared: list[Compared] = []
    for topic in link.chosen(names):
        original = view.topics.get(topic.name)
        is_compacted = bool(await compacted_among(admin, [topic.name]))
        for each in topic.partitions:
            tp = (topic.name, each.index)
            if original is not None and each.index in original.partitions:
                found = await _compare(source, admin.cluster, tp, each.end_offset, is_compacted)
                stop = None if each.stop is None else f"copying has stopped: {each.stop}"
                compared.append(replace(found, difference=found.difference or stop))
            elif topic.is_read_only or each.end_offset is not None:
                compared.append(Compared(*tp, 0, 0, 0, "the source does not show this partition"))
        for index in range(len(topic.partitions), 0 if original is None else len(original.partitions)):
            compared.append(Compared(topic.name, index, 0, 0, 0, "only the source has this partition"))
    if not link.paused:
        with trio.move_on_after(admin.cluster.request_timeout):
            await wait_for(admin.cluster, link.name, is_known)
    link = await link_status(admin.cluster, link.name)
    return Verdict(compared, gaps(link, names, only_copied_groups=only_copied_groups))


def _consumer(cluster: Cluster) -> Consumer[bytes | None, bytes | None]:
    return Consumer(cluster, auto_offset_reset="none")


async def _read(consumer: Consumer[bytes | None, bytes | None]) -> Sequence[Record] | None:
    with trio.move_on_after(timeout := consumer.cluster.request_timeout):
        return await consumer.next_batch()
    raise TimedOut(f"no records came for {timeout:g} s")


async def _compare(
    source: Cluster, here: Cluster, tp: TopicPartition, sealed_at: int | None, is_compacted: bool
) -> Compared:
    """The copy's end is read before the source's. A source that then ends before it has lost records.

    A writable topic must also have what the source got after the switch: a producer may have stayed behind.
    """
    sides = original, copy = _consumer(source), _consumer(here)
    async with original, copy:
        deleted = (await original.offsets({tp: "earliest"}))[tp]
        end = (await copy.offsets({tp: "latest"}))[tp] if sealed_at is None else sealed_at
        source_end = (await original.offsets({tp: "latest"}))[tp]
        copy_start = (await copy.offsets({tp: "earliest"}))[tp]
        source_start = (await original.offsets({tp: "earliest"}))[tp]
        start = max(copy_start, source_start)
        last = min(end, source_end) if sealed_at is None else source_end
        comparison = Comparison(last, is_compacted=is_compacted)
        for _ in comparison.readings() if start < last else ():
            first = max([(await side.offsets({tp: "earliest"}))[tp] for side in sides])  # retention goes on
            for side in sides:
                own_end = (await side.offsets({tp: "latest"}))[tp]
                await side.assign({tp: min(first, own_end)}, stop_at_end=True)
            await read_both(comparison, partial(_read, original), partial(_read, copy))
    difference = comparison.difference
    if difference is not None and last > end:
        difference += f"; copying ended at {end}, and the source has gone on to {source_end}"
    if difference is None and source_end < end:
        difference = f"the source's committed records end at offset {source_end}, and the copy's at {end}"
    if difference is None and sealed_at is None and source_start < copy_start:
        difference = f"the source begins at offset {source_start}, and the copy only at {copy_start}"
    if difference is None and deleted > end:
        difference = f"the copy ends at offset {end}, and the source begins only at {deleted}"
    return Compared(*tp, min(start, max(end, last)), max(end, last), comparison.same, difference)
