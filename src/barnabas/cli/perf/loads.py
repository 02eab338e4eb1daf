"""The loads: producing, consuming, both at once, and transactions. Each returns what it measured.

A record's latency runs from sending to acknowledgement. The records of a partition are acknowledged in order, so each
partition has one task that waits for them. A slow partition therefore does not add to the latencies of others. The
number of records in flight is limited, because otherwise the latencies would measure a queue in this process.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

import trio

from barnabas.cli.connection.session import find_topic
from barnabas.cli.failures import CommandError
from barnabas.cli.perf.measures import Measured, Pace
from barnabas.cli.terminal.progress import Progress
from barnabas.client.consumer import Consumer
from barnabas.client.producer import Producer, Receipt

_VALUES_BYTES: Final = 4 << 20
"""Distinct values are generated up to this many bytes in total. After that they repeat."""
_RECORDS_BETWEEN_CHECKPOINTS: Final = 32
_MARK_BYTES: Final = 8


@dataclass(frozen=True, slots=True)
class Plan:
    """The plan of a load: this many records of this size to or from a topic, at `rate` a second (0: as fast as
    possible).
    """

    topic: str
    records: int
    record_bytes: int = 1000
    rate: float = 0.0
    under_way_bytes: int = 32 << 20


def make_values(record_bytes: int, seed: int = 1) -> Sequence[bytes]:
    """Values of letters that compress a little, as text does; the same for the same size."""
    rng = random.Random(seed)
    letters = bytes(range(ord("A"), ord("Z") + 1))
    count = max(1, min(1000, _VALUES_BYTES // record_bytes))
    return [bytes(rng.choices(letters, k=record_bytes)) for _ in range(count)]


class Window:
    """Limits the amount in flight. A caller that would exceed the limit waits."""

    def __init__(self, limit: int) -> None:
        self._limit: Final = limit
        self._used = 0
        self._freed = trio.lowlevel.ParkingLot()

    async def take(self, amount: int) -> None:
        """Wait until there is room. An amount above the limit is admitted when nothing else is in flight."""
        while self._used and self._used + amount > self._limit:
            await self._freed.park()
        self._used += amount

    def give_back(self, amount: int) -> None:
        """Release an amount that is no longer in flight."""
        self._used -= amount
        self._freed.unpark()


async def produce(producer: Producer[Any, Any], plan: Plan, batch_bytes: int, progress: Progress) -> Measured:
    """Send all records, a batch's worth to each partition in turn. Raises ClientError at the first failure."""
    partitions = sorted((await find_topic(producer.cluster, plan.topic)).partitions)
    values = make_values(plan.record_bytes)
    measured, window = Measured(), Window(plan.under_way_bytes)
    times, began = measured.timed("latency"), trio.current_time()
    pace = Pace(plan.rate, began)
    at_once = max(1, batch_bytes // plan.record_bytes)

    async def wait(receipts: trio.MemoryReceiveChannel[tuple[float, Receipt]]) -> None:
        async for sent, receipt in receipts:
            await receipt.wait()
            times.add(trio.current_time() - sent)
            window.give_back(plan.record_bytes)
            progress(times.count)

    async with trio.open_nursery() as nursery:
        queues = [trio.open_memory_channel[tuple[float, Receipt]](plan.records) for _ in partitions]
        for _, receipts in queues:
            nursery.start_soon(wait, receipts)
        for number in range(plan.records):
            await _keep_pace(pace, number)
            await window.take(plan.record_bytes)
            place = number // at_once % len(partitions)
            sent = trio.current_time()
            value = values[number % len(values)]
            receipt = await producer.send_soon(plan.topic, value, partition=partitions[place])
            queues[place][0].send_nowait((sent, receipt))
        for queue, _ in queues:
            queue.close()
        await producer.flush()
    _finish(measured, times.count, plan, began)
    return measured


async def _keep_pace(pace: Pace, number: int) -> None:
    if (due := pace.due(number)) > trio.current_time():
        await trio.sleep_until(due)
    elif not number % _RECORDS_BETWEEN_CHECKPOINTS:
        await trio.lowlevel.checkpoint()


def _finish(measured: Measured, records: int, plan: Plan, began: float) -> None:
    measured.records, measured.bytes = records, records * plan.record_bytes
    measured.seconds = trio.current_time() - began


async def consume(consumer: Consumer[Any, Any], plan: Plan, timeout_seconds: float, progress: Progress) -> Measured:
    """Read the planned number of records from the beginning, or all of them. Raises CommandError if no record arrives
    for `timeout_seconds`.
    """
    partitions = (await find_topic(consumer.cluster, plan.topic)).partitions
    await consumer.assign({(plan.topic, number): "earliest" for number in partitions}, stop_at_end=True)
    measured = Measured()
    times, began = measured.timed("wait for a batch"), trio.current_time()
    while measured.records < plan.records:
        asked, batch = trio.current_time(), None
        with trio.move_on_after(timeout_seconds) as scope:
            batch = await consumer.next_batch()
        if scope.cancelled_caught:
            raise CommandError(
                f"no record of {plan.topic} arrived for {timeout_seconds:g} s; "
                f"`barnabas topic describe {plan.topic}` shows "
                "whether its partitions have leaders"
            )
        if batch is None:
            break
        times.add(trio.current_time() - asked)
        measured.records += len(batch)
        measured.bytes += sum(len(record.value or b"") + len(record.key or b"") for record in batch)
        await _keep_pace(Pace(plan.rate, began), measured.records)
        progress(measured.records)
    measured.seconds = trio.current_time() - began
    return measured


async def end_to_end(
    producer: Producer[Any, Any], consumer: Consumer[Any, Any], plan: Plan, timeout_seconds: float, progress: Progress
) -> Measured:
    """Send at a steady pace, and time each record until a waiting consumer receives it.

    Other producers' records are skipped. Raises CommandError if a record does not arrive within `timeout_seconds`.
    """
    partitions = sorted((await find_topic(producer.cluster, plan.topic)).partitions)
    await consumer.assign({(plan.topic, number): "latest" for number in partitions})
    run = random.randbytes(_MARK_BYTES)
    value = make_values(plan.record_bytes)[0]
    sent: dict[bytes, float] = {}
    measured, began = Measured(), trio.current_time()
    arrival, written = measured.timed("latency"), measured.timed("acknowledged")

    async def send(number: int) -> None:
        key = run + number.to_bytes(_MARK_BYTES, "big")
        at = sent[key] = trio.current_time()
        await producer.send(plan.topic, value, key=key, partition=partitions[number % len(partitions)])
        written.add(trio.current_time() - at)

    async def send_all() -> None:
        async with trio.open_nursery() as sending:
            for number in range(plan.records):
                await _keep_pace(Pace(plan.rate, began), number)
                sending.start_soon(send, number)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(send_all)
        while arrival.count < plan.records:
            record = None
            with trio.move_on_after(timeout_seconds):
                record = await anext(consumer)
            if record is None:
                nursery.cancel_scope.cancel()
                break
            if (at := sent.pop(bytes(record.key or b""), None)) is not None:
                arrival.add(trio.current_time() - at)
                progress(arrival.count)
    if arrival.count < plan.records:
        raise CommandError(
            f"{plan.records - arrival.count} of {plan.records} records did not come back within {timeout_seconds:g} s"
        )
    _finish(measured, arrival.count, plan, began)
    return measured


async def transactions(producer: Producer[Any, Any], plan: Plan, a_transaction: int, progress: Progress) -> Measured:
    """Send transactions of `a_transaction` records, one after another, and time each commit. Raises ClientError."""
    await find_topic(producer.cluster, plan.topic)
    values = make_values(plan.record_bytes)
    measured = Measured(transactions=0)
    commits, wholes, began = measured.timed("commit"), measured.timed("transaction"), trio.current_time()
    pace, number = Pace(plan.rate, began), 0
    while number < plan.records:
        count = min(a_transaction, plan.records - number)
        opened = trio.current_time()
        async with producer.transaction():
            for each in range(number, number + count):
                await _keep_pace(pace, each)
                await producer.send_soon(plan.topic, values[each % len(values)])
            sent = trio.current_time()
        ended = trio.current_time()
        commits.add(ended - sent)
        wholes.add(ended - opened)
        number += count
        measured.transactions = commits.count
        progress(number)
    _finish(measured, number, plan, began)
    return measured
