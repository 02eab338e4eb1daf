"""Feeds the copartition check with sample keys that other instances have processed, or this one before it started."""

from __future__ import annotations

from functools import partial
from typing import Final

import trio

from barnabas.client.cluster import Cluster
from barnabas.client.consumer import Consumer
from barnabas.client.errors import ClientError
from barnabas.client.retries import next_round
from barnabas.protocol.types import TopicPartition
from barnabas.streams.runtime.checks.continuity import offsets_of
from barnabas.streams.runtime.context import Context
from barnabas.streams.runtime.environment import Worker
from barnabas.streams.runtime.waiting import log
from barnabas.streams.task.copartition_check import CopartitionCheck

OFFSETS: Final = 500
_FIRST_PAUSE, _LONGEST_PAUSE = 2.0, 30.0


async def take_samples(context: Context, copartition_check: CopartitionCheck) -> None:
    """Once, and then only while keys are not where murmur2 puts them. Raises MisplacedKeys."""
    program, pause, told = context.program, _FIRST_PAUSE, ""
    unseen: dict[TopicPartition, int] | None = None
    while True:
        try:
            await trio.sleep_until(next_round(trio.current_time(), pause))
        finally:
            if copartition_check.warning != told:
                log.warning("%s", told := copartition_check.warning)
        if not (topics := copartition_check.topics if unseen is None else copartition_check.doubtful):
            continue
        pause = min(round(1.5 * pause), _LONGEST_PAUSE)
        partitions = [(topic, number) for topic in topics for number in range(context.topics.counts[topic])]
        try:
            if unseen is None:
                unseen = dict(await program.first_offsets()) if program.first_offsets else {}
            for tp, end in (await offsets_of(context.cluster, program.topology.application, partitions)).items():
                # What the application has skipped at its first start does it no harm.
                first = unseen.get(tp, end if program.settings.auto_offset_reset == "latest" else 0)
                if first < end:
                    await show(context.cluster, context.worker, copartition_check, tp, max(first, end - OFFSETS), end)
                unseen[tp] = end
        except ClientError as error:
            log.warning("the keys of other instances were not checked this time: %s", error)


async def show(
    cluster: Cluster, worker: Worker, copartition_check: CopartitionCheck, tp: TopicPartition, start: int, end: int
) -> None:
    """Raises MisplacedKeys and ClientError."""
    async with Consumer[bytes | None, bytes | None](cluster, tracing=False) as consumer:
        await consumer.assign({tp: start}, stop_at_end=True)
        while start < end and (records := await consumer.next_columns(end - start)) is not None:
            await worker.run(partial(copartition_check.see, records))
            start = records.offsets[-1] + 1
