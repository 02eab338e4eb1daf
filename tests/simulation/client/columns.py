"""The same conversation, with clients that mix columns and single records.

It has these promises too:
- a partition has its records in the order of the calls, however they were sent;
- the offset that a receipt gives for a record is where the record is, unless the log was cut.
"""

from __future__ import annotations

from typing import Any

import trio

from barnabas.client import BrokerError, ClientError, ColumnsMetadata, Consumer, ConsumerRecord, Producer, TimedOut
from barnabas.client.producer import ColumnsReceipt, Receipt
from barnabas.protocol.errors import ErrorCode
from tests.simulation.client.conversation import TOPICS, Conversation, run_client_seed

_SMALL = 110
"""Bytes: brokers with this limit refuse a batch of more than a few records."""


class _InColumns:
    """A consumer whose lists of records were mostly read as columns."""

    def __init__(self, consumer: Consumer, conversation: Conversation) -> None:
        self._consumer, self._rng = consumer, conversation.rng

    def __getattr__(self, name: str) -> Any:
        return getattr(self._consumer, name)

    async def next_batch(self, most: int | None, wait: float | None) -> list[ConsumerRecord] | None:
        if self._rng.random() < 0.2:
            return await self._consumer.next_batch(most, wait)
        columns = await self._consumer.next_columns(self._rng.choice((1, 3, 100)))
        assert columns, "a group's records never end"
        rows = zip(columns.offsets, columns.timestamps, columns.keys, columns.values, strict=True)
        return [ConsumerRecord(columns.topic, columns.partition, *row, []) for row in rows]


class ColumnConversation(Conversation):
    """One seed."""

    async def run(self) -> None:
        await super().run()
        for topic, number in self.brokers.places():
            values = self.brokers.topics[topic][number].values()
            assert values == sorted(values), f"{topic}-{number} has its records in another order"

    async def _consume(self, consumer: Any, **how: Any) -> None:
        await super()._consume(_InColumns(consumer, self), **how)

    async def _write(self) -> None:
        rng, first = self.rng, 0
        self.brokers.max_batch_bytes = rng.choice((_SMALL, 1 << 20))
        async with (
            self._cluster(metadata_max_age=0.5) as cluster,
            Producer(
                cluster, delivery_timeout=40.0, batch_size=rng.choice((200, 16384)), buffer_memory=3000
            ) as producer,
            trio.open_nursery() as nursery,
        ):
            while not self.stopping.is_set():
                topic, count = rng.choice(TOPICS), rng.choice((1, 1, 4, 9))
                values, first = [b"%06d" % number for number in range(first, first + count)], first + count
                with trio.move_on_after(rng.random() * 5):
                    await self._begin(producer, nursery, topic, values)
                await trio.sleep(rng.choice((0, rng.random() * self.pause * 8)))

    async def _begin(self, producer: Producer, nursery: trio.Nursery, topic: str, values: list[bytes]) -> None:
        partition = self.rng.choice((None, 0, 1))
        keys = self.rng.choice((values, None))
        try:
            if self.rng.random() < 0.2:  # otherwise the records may have to wait for metadata
                await producer.cluster.topic(topic)
            if self.stopping.is_set():
                return  # there is a partition now that never gets a leader
            if len(values) == 1:
                nursery.start_soon(
                    self._follow_one, await producer.send_soon(topic, values[0], partition=partition or 0)
                )
            else:
                receipt = await producer.send_columns_soon(topic, values, keys=keys, partition=partition)
                self.ledger.under_way += 1
                nursery.start_soon(self._follow, receipt, topic, values)
        except TimedOut:
            return

    async def _follow_one(self, receipt: Receipt) -> None:
        try:
            await receipt.wait()
        except ClientError as error:
            if not self._is_excused(receipt._batch.topic, error):
                self.brokers.violated(f"a record failed: {error}")

    async def _follow(self, receipt: ColumnsReceipt, topic: str, values: list[bytes]) -> None:
        try:
            self._check(await receipt.wait(), values)
        except ClientError:
            if wrong := [error for error in receipt.errors().values() if not self._is_excused(topic, error)]:
                self.brokers.violated(f"columns for {topic} failed: {wrong[0]}")
        finally:
            self.ledger.under_way -= 1

    def _is_excused(self, topic: str, error: ClientError) -> bool:
        """After a cut, a producer cannot tell whether a batch that it has split was written before."""
        was_cut = any(cuts for place, cuts in self.brokers.cuts.items() if place[0] == topic)
        is_unsure = isinstance(error, BrokerError) and error.code == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
        return isinstance(error, TimedOut) or (is_unsure and was_cut and self.brokers.max_batch_bytes == _SMALL)

    def _check(self, sent: ColumnsMetadata, values: list[bytes]) -> None:
        for number, offset, value in zip(sent.partitions, sent.offsets, values, strict=True):
            place, partition = (sent.topic, number), self.brokers.topics[sent.topic][number]
            self.ledger.acknowledged.add((place, value))
            there = {record.offset: record.value for batch in partition.batches for record in batch.records()}
            if offset >= partition.start and not self.brokers.cuts[place] and there.get(offset) != value:
                self.brokers.violated(f"{place} does not have {value!r} at {offset}, as its receipt says")


def run_columns_seed(seed: int) -> None:
    """One conversation. AssertionError where a promise is broken."""
    run_client_seed(seed, ColumnConversation)
