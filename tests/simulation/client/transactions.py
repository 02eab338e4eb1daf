"""A coordinator of one transactional id, in the first protocol, and an application that uses it alone."""

from __future__ import annotations

import random
from typing import Any

import trio

from barnabas.client import ClientError, Producer
from barnabas.client.cluster import Cluster
from barnabas.client.errors import TimedOut
from barnabas.client.producer.transactions import ProducerFenced, TransactionAborted
from barnabas.protocol.api_keys import ApiKey
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.add_partitions_to_txn import AddPartitionsToTxnRequest, AddPartitionsToTxnResponse
from barnabas.protocol.messages.end_txn import EndTxnRequest, EndTxnResponse
from barnabas.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from tests.simulation.client.brokers import UnkindBrokers

TOPIC = "__payments"
"""Consumers by pattern leave it out."""
PRODUCER_ID = 7
_HANG_RATE = 0.1
_LOADING_RATE = 0.2
_HANG_SECONDS = 6.0
"""Longer than clients wait for an answer."""
_MARKING_SECONDS = 0.3
"""At most, for the markers of a transaction that has ended."""


class Transactions:
    """As Apache Kafka: to ask for an epoch while a transaction is open aborts it, by an epoch that nobody is told."""

    def __init__(self, brokers: UnkindBrokers) -> None:
        self._epoch = self._last_epoch = -1
        self._open = False
        self._committed: bool | None = None
        self._marked_at = 0.0
        self._brokers = brokers
        self._others = brokers.other_producer_ids
        brokers.more |= {
            ApiKey.INIT_PRODUCER_ID: self._initialise,
            ApiKey.ADD_PARTITIONS_TO_TXN: self._add,
            ApiKey.END_TXN: self._end,
        }

    async def _initialise(self, broker: int, body: InitProducerIdRequest) -> InitProducerIdResponse:
        if body.transactional_id is None:
            return await self._others(broker, body)
        if body.producer_epoch not in (-1, self._epoch, self._last_epoch):
            return InitProducerIdResponse(error_code=ErrorCode.PRODUCER_FENCED)
        if self._open:
            self._open, self._committed, self._last_epoch = False, False, -1
            self._epoch += 1
            return InitProducerIdResponse(error_code=ErrorCode.CONCURRENT_TRANSACTIONS)
        if body.producer_epoch == -1 or body.producer_epoch == self._epoch:  # otherwise the last answer was lost
            self._last_epoch, self._epoch, self._committed = self._epoch, self._epoch + 1, None
        return InitProducerIdResponse(producer_id=PRODUCER_ID, producer_epoch=self._epoch)

    def _add(self, broker: int, body: AddPartitionsToTxnRequest) -> AddPartitionsToTxnResponse:
        new = AddPartitionsToTxnResponse
        fenced = body.v3_and_below_producer_epoch != self._epoch
        if not fenced and trio.current_time() < self._marked_at:
            code = ErrorCode.CONCURRENT_TRANSACTIONS
        elif self._brokers.happens(_LOADING_RATE):
            code = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        else:
            self._open = self._open or not fenced
            code = ErrorCode.PRODUCER_FENCED if fenced else ErrorCode.NONE
        topics = [
            new.AddPartitionsToTxnTopicResult(
                name=topic.name,
                results_by_partition=[
                    new.AddPartitionsToTxnPartitionResult(partition_index=n, partition_error_code=code)
                    for n in topic.partitions
                ],
            )
            for topic in body.v3_and_below_topics
        ]
        return new(results_by_topic_v3_and_below=topics)

    async def _end(self, broker: int, body: EndTxnRequest) -> EndTxnResponse:
        if self._brokers.happens(_HANG_RATE):
            await trio.sleep(_HANG_SECONDS)
            return EndTxnResponse(error_code=ErrorCode.COORDINATOR_NOT_AVAILABLE)
        if body.producer_epoch != self._epoch:
            return EndTxnResponse(error_code=ErrorCode.PRODUCER_FENCED)
        if self._open:
            self._open, self._committed = False, body.committed
            self._marked_at = trio.current_time() + self._brokers.up_to(_MARKING_SECONDS)
        return EndTxnResponse(error_code=0 if self._committed == body.committed else ErrorCode.INVALID_TXN_STATE)


async def transact(brokers: UnkindBrokers, cluster: Cluster, rng: random.Random) -> None:
    """Transactions, some of them given up. Nobody else has the id, so this producer is never fenced."""
    async with cluster, Producer(cluster, transactional_id="payer", delivery_timeout=8.0) as producer:
        while brokers.violation is None:
            await trio.sleep(rng.random())
            try:
                await _one(producer, rng)
            except ProducerFenced as error:
                brokers.violated(f"a lone producer was told: {error}")
            except (TransactionAborted, TimedOut, ZeroDivisionError):
                continue
            except ClientError as error:
                brokers.violated(f"a transaction ended with {error}")


async def _one(producer: Producer[Any, Any], rng: random.Random) -> None:
    await producer.begin_transaction()
    try:
        with trio.move_on_after(rng.random() * 3):
            await producer.send(TOPIC, b"x", partition=0)
            _ = 1 / rng.randrange(3)
            await producer.send_soon(TOPIC, b"y", partition=1)
            _ = 1 / rng.randrange(3)  # while it is under way
    except (ClientError, ZeroDivisionError):
        await producer.abort_transaction()
        raise
    while True:
        try:
            await producer.commit_transaction()
            return
        except TimedOut:
            continue  # nobody knows, so it is asked for again
