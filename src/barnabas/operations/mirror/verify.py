"""Compares a link's topics with the source's, record by record, as `read_committed` consumers see them.

Each side compacts by itself. So in a compacted topic a record may be missing on one side if it is a tombstone, or if a
later record has its key.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final, TypeAlias

import trio

from barnabas.client.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import TimedOut
from barnabas.client.offsets import Place
from barnabas.client.positions import ConsumerRecord
from barnabas.operations.errors import OperationError
from barnabas.operations.mirror.completeness import gaps, is_known
from barnabas.operations.mirror.requests import compacted_among, reach_source
from barnabas.operations.mirror.status import LinkStatus, link_status, wait_for

Record: TypeAlias = ConsumerRecord[bytes | None, bytes | None]
_FIELDS: Final = ("key", "value", "headers", "timestamp")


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


class Comparison:
    """Takes the records of both sides in the order of their offsets. Pure.

    Records from `end` on are not compared. They only show which keys were written again.
    """

    def __init__(self, end: int, *, is_compacted: bool) -> None:
        self.same = 0
        self._end: Final = end
        self._is_compacted: Final = is_compacted
        self._first: tuple[int, str] | None = None
        self._unexplained: Final[dict[bytes | None, tuple[int, str]]] = {}

    def add(self, source: Record | None, copy: Record | None) -> None:
        """The records at the next offset. One of them may be missing."""
        record = source or copy
        assert record is not None
        self._unexplained.pop(record.key, None)
        if record.offset >= self._end:
            return
        if source is None or copy is None:
            found = record.offset, f"only the {'copy' if source is None else 'source'} has offset {record.offset}"
            if not self._is_compacted:
                self._first = self._first or found
            elif record.value is not None and record.key is not None:
                self._unexplained[record.key] = found
        elif differing := [name for name in _FIELDS if getattr(source, name) != getattr(copy, name)]:
            self._first = self._first or (record.offset, f"offset {record.offset} has another {differing[0]}")
        else:
            self.same += 1

    def is_done(self, offset: int) -> bool:
        """Whether records from this offset on can change nothing."""
        return self._first is not None or (offset >= self._end and not self._unexplained)

    @property
    def difference(self) -> str | None:
        """The first difference, once all records were added."""
        found = self._first or min(self._unexplained.values(), default=None)
        return None if found is None else found[1]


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
            place = (topic.name, each.index)
            if original is not None and each.index in original.partitions:
                found = await _compare(source, admin.cluster, place, each.end_offset, is_compacted)
                stop = None if each.stop is None else f"copying has stopped: {each.stop}"
                compared.append(replace(found, difference=found.difference or stop))
            elif topic.is_read_only or each.end_offset is not None:
                compared.append(Compared(*place, 0, 0, 0, "the source does not show this partition"))
        for index in range(len(topic.partitions), 0 if original is None else len(original.partitions)):
            compared.append(Compared(topic.name, index, 0, 0, 0, "only the source has this partition"))
    if not link.paused:
        with trio.move_on_after(admin.cluster.request_timeout):
            await wait_for(admin.cluster, link.name, is_known)
    link = await link_status(admin.cluster, link.name)
    return Verdict(compared, gaps(link, names, only_copied_groups=only_copied_groups))


class _Side:
    """The records of one partition in one cluster, one at a time."""

    def __init__(self, cluster: Cluster) -> None:
        self.consumer: Final[Consumer[bytes | None, bytes | None]] = Consumer(
            cluster, isolation_level="read_committed", auto_offset_reset="none"
        )
        self._waiting: Final[deque[Record]] = deque()
        self._has_ended = False

    async def first(self) -> Record | None:
        """The next record, which stays until `take`. None at the end."""
        if not self._waiting and not self._has_ended:
            timeout = self.consumer.cluster.request_timeout
            with trio.move_on_after(timeout) as scope:
                records = await self.consumer.next_batch()
                self._has_ended = records is None
                self._waiting.extend(records or ())
            if scope.cancelled_caught:
                raise TimedOut(f"no records came for {timeout:g} s")
        return self._waiting[0] if self._waiting else None

    def take(self, offset: int) -> Record | None:
        """The next record if it has this offset."""
        return self._waiting.popleft() if self._waiting and self._waiting[0].offset == offset else None


async def _compare(source: Cluster, here: Cluster, place: Place, sealed_at: int | None, is_compacted: bool) -> Compared:
    """The copy's end is read before the source's. A source that then ends before it has lost records.

    A writable topic must also have what the source got after the switch: a producer may have stayed behind.
    """
    sides = original, copy = _Side(source), _Side(here)
    async with original.consumer, copy.consumer:
        deleted = (await original.consumer.offsets({place: "earliest"}))[place]
        end = (await copy.consumer.offsets({place: "latest"}))[place] if sealed_at is None else sealed_at
        source_end = (await original.consumer.offsets({place: "latest"}))[place]
        copy_start = (await copy.consumer.offsets({place: "earliest"}))[place]
        source_start = (await original.consumer.offsets({place: "earliest"}))[place]
        start = max(copy_start, source_start)
        last = min(end, source_end) if sealed_at is None else source_end
        comparison = Comparison(last, is_compacted=is_compacted)
        if start < last:
            for side in sides:
                own_end = (await side.consumer.offsets({place: "latest"}))[place]
                await side.consumer.assign({place: min(start, own_end)}, stop_at_end=True)
            while heads := [head.offset for head in (await original.first(), await copy.first()) if head is not None]:
                offset = min(heads)
                if comparison.is_done(offset):
                    break
                comparison.add(original.take(offset), copy.take(offset))
    difference = comparison.difference
    if difference is not None and last > end:
        difference += f"; copying ended at {end}, and the source has gone on to {source_end}"
    if difference is None and source_end < end:
        difference = f"the source's committed records end at offset {source_end}, and the copy's at {end}"
    if difference is None and sealed_at is None and source_start < copy_start:
        difference = f"the source begins at offset {source_start}, and the copy only at {copy_start}"
    if difference is None and deleted > end:
        difference = f"the copy ends at offset {end}, and the source begins only at {deleted}"
    return Compared(*place, min(start, max(end, last)), max(end, last), comparison.same, difference)
