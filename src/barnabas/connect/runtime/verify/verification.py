"""Drives a comparison, and finds the records that were in flight."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import ExitStack
from typing import Final, cast

import trio

from barnabas.backoff import ExponentialBackoff
from barnabas.client.admin.admin import Admin
from barnabas.client.cluster import Cluster
from barnabas.client.consumer.consumer import Consumer
from barnabas.client.offsets import required_offsets
from barnabas.connect.api import TopicPartition
from barnabas.connect.api.comparison import Incomparable
from barnabas.connect.runtime.common_settings import SinkSettings
from barnabas.connect.runtime.offsets.table import OffsetStore
from barnabas.connect.runtime.plan import Plan
from barnabas.connect.runtime.services import Services
from barnabas.connect.runtime.threads import Runner
from barnabas.connect.runtime.verify.comparison import Comparison, Progress, Verdict, can_compare
from barnabas.connect.runtime.verify.harm import Harm, Mismatch, harm_of
from barnabas.protocol.acls import AclOperation
from barnabas.service.access.owners import OwnerRights
from barnabas.service.access.permissions import on_topic

Tell = Callable[[Progress], Awaitable[None]]
Hurry = Callable[[str], Awaitable[None]]
_POLL_SECONDS: Final = 0.5
_LONGEST_PAUSE: Final = 30.0


class Verification:
    def __init__(
        self, services: Services, sink: Plan, sources: Sequence[tuple[Plan, OffsetStore]], *, is_turn: bool
    ) -> None:
        """`is_turn` if the worker has begun it by itself."""
        if not (can_compare(sink) and isinstance(sink.common, SinkSettings)):
            raise ValueError(f"{sink.name} is neither an SQL sink nor one for Iceberg or ClickHouse")
        if not sources:
            raise ValueError(
                f"No connector that captures changes has written to the topics of {sink.name}. "
                "If one is about to, or the worker does not track topics, name it as the source"
            )
        self._services, self._sink, self._sources = services, sink, sources
        self._matches: Final = sink.common.reads
        self._forbidden: set[str] = set()
        self.sources: Final = [plan.name for plan, _ in sources]
        self._is_turn: Final = is_turn
        self._mismatches: Mapping[str, Mismatch] = {}
        self.put_off: Collection[str] = ()
        """The tables that `run` has left to the next turn."""

    def harms(self, keeping_rows: Collection[str]) -> dict[str, Harm]:
        """Of the tables that `run` has found different. Extra rows do no harm to those that are `keeping_rows`."""
        found = {table: harm_of(it, keeps_rows=table in keeping_rows) for table, it in self._mismatches.items()}
        return {table: harm for table, harm in found.items() if harm}

    async def run(
        self, tables: Sequence[str], most_keys: int, tell: Tell, is_running: Callable[[str], bool], hurry: Hurry
    ) -> list[Verdict]:
        """Raises whatever the connectors and the clients do."""
        comparison = Comparison(self._sink, lambda topic: topic not in self._forbidden and self._matches(topic))
        async with (
            self._services.runner(f"verify-{self._sink.name}") as thread,
            self._services.cluster(self._sink.consumer, f"connector-verify-{self._sink.name}") as cluster,
        ):
            self._mismatches, self.put_off = comparison.mismatches, comparison.put_off
            steps, ends = comparison.turn(tables) if self._is_turn else comparison.steps(tables), ExitStack()
            ends.callback(comparison.close)
            ends.callback(steps.close)
            try:
                committed = await Admin(cluster).group_offsets(self._sink.group)
                first = await self._first_offsets(cluster, thread)
                starts = {
                    partition: max(at, committed[partition].offset if partition in committed else 0)
                    for partition, at in first.items()
                }
                await thread.call(comparison.open, [(plan, await it.read(plan.name)) for plan, it in self._sources])
                while progress := await thread.call(next, steps, None):
                    await tell(progress)
                if comparison.has_doubts:
                    await self._wait_for_sources(comparison, tell, is_running, hurry)
                    await self._excuse(comparison, cluster, thread, starts, tell)
                return cast("list[Verdict]", await thread.call(comparison.verdicts, most_keys))
            finally:
                await thread.finish(ends.close)

    async def _first_offsets(self, cluster: Cluster, thread: Runner) -> dict[TopicPartition, int]:
        """Of the partitions that the sink reads. A pattern matches only the topics that its owner may read."""
        admin, sink = Admin(cluster), self._sink
        every = await admin.list_topics()
        topics = await thread.call(lambda: [each for each in every if self._matches(each.name)])
        wanted = (on_topic(AclOperation.READ, each.name) for each in topics)
        granted = {each.name for each in await OwnerRights(self._services.owners, sink.owner).granted(wanted)}
        for name in (each.name for each in topics):
            if name not in granted or self._services.settings.why_closed(name, to_write=False, trusted=sink.trusted):
                self._forbidden.add(name)
        partitions = [(it.name, number) for it in topics if it.name not in self._forbidden for number in it.partitions]
        return required_offsets(await admin.list_offsets(dict.fromkeys(partitions, "earliest")))

    async def _wait_for_sources(
        self, comparison: Comparison, tell: Tell, is_running: Callable[[str], bool], hurry: Hurry
    ) -> None:
        for plan, store in self._sources:
            hurry_at, backoff = trio.current_time(), ExponentialBackoff(2 * _POLL_SECONDS, _LONGEST_PAUSE)
            while not comparison.has_sent_all(plan.name, await store.read(plan.name)):
                if not is_running(plan.name):
                    raise Incomparable(f"rows differ, but {plan.name} is not running, so they may yet be on their way")
                if trio.current_time() >= hurry_at:
                    hurry_at = trio.current_time() + backoff.next()
                    await hurry(plan.name)
                await tell(Progress(f"waiting for {plan.name} to store its offset"))
                await trio.sleep(_POLL_SECONDS)

    async def _excuse(
        self, comparison: Comparison, cluster: Cluster, thread: Runner, starts: dict[TopicPartition, int], tell: Tell
    ) -> None:
        """It reads uncommitted records too, because another source's open transaction would hide later ones."""
        partitions = dict.fromkeys(await self._first_offsets(cluster, thread), 0)
        consumer: Consumer = Consumer(cluster, auto_offset_reset="none", isolation_level="read_uncommitted")
        async with consumer:
            await consumer.assign({partition: starts.get(partition, 0) for partition in partitions}, stop_at_end=True)
            count = 0
            async for columns in consumer.columns(self._sink.consumer.max_poll_records):
                await thread.call(comparison.excuse, columns)
                await tell(Progress("looking for rows in flight", count := count + len(columns)))
