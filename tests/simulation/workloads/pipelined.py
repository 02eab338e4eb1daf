"""A producer that has several requests under way, like librdkafka's and Java's.

After an error it waits for the answers to all of them. Then it sends all that is left again, in order. So while a
broker refuses a batch for now, it must not take the next one, nor call it out of order. Some batches
expand enormously, so that a broker that checks records puts them aside. The next ones must not overtake them.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, Final, cast

import trio

from barnabas.client.cluster import LAST_VERSION_WITH_NAMES
from barnabas.client.cluster import Cluster as ClientCluster
from barnabas.client.errors import ClientError, check
from barnabas.client.network.connection import ConnectionLost
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.init_producer_id import InitProducerIdRequest, InitProducerIdResponse
from barnabas.protocol.messages.produce import ProduceRequest, ProduceResponse
from barnabas.protocol.records.builder import BatchBuilder
from barnabas.protocol.records.compression import Compression
from tests.simulation.history.operations import Place, Send
from tests.simulation.world.cluster import START_MS, Violation

if TYPE_CHECKING:
    from tests.simulation.workloads.clients import Workload

Answer = ProduceResponse.PartitionProduceResponse

_UNDER_WAY: Final = 5
_APART: Final = 0.005
"""Seconds between two requests, on average."""
_TOGETHER_CHANCE: Final = 0.5
"""That the requests leave at once, so that the broker may get them with one read."""
_PADDED_EVERY: Final = 12
_PADDING: Final = [("padding", bytes(70_000))]
_BACKOFF: Final = 0.1
_TIMEOUT_MS: Final = 5000
_NO_TIMEOUT: Final = 0x7FFFFFFF


async def produce(world: Workload, number: int, name: str, rng: random.Random, place: Place) -> None:
    """Write to one partition. No batch is given up, because it could still arrive after later ones."""
    async with world.client(number, name) as client:
        pipeline = _Pipeline(world, name, place, client)
        while pipeline.waiting or not world.stopping:
            if not pipeline.waiting:
                pipeline.fill()
            try:
                await pipeline.send_all(rng)
            except (ClientError, ConnectionLost) as error:
                if isinstance(error, ConnectionLost) and error.why.startswith("a response #"):
                    raise Violation(f"an answer is out of order: {error}") from None
                world.note(name, f"sends again: {error}")
                client.view.forget_leader(*place)
            if pipeline.waiting:
                await trio.sleep(rng.uniform(0, _BACKOFF))
            else:
                await world.pause(rng, world.load.pause)
    world.producer_ended()


class _Batch:
    """A record, which is a batch by itself."""

    def __init__(self, value: str, sequence: int, send: Send) -> None:
        self.value: Final = value
        self.sequence = sequence
        self.send: Final = send


class _Pipeline:
    """The batches that are not acknowledged, oldest first."""

    def __init__(self, world: Workload, name: str, place: Place, client: ClientCluster) -> None:
        self.waiting: list[_Batch] = []
        self._world: Final = world
        self._name: Final = name
        self._place: Final = place
        self._client: Final = client
        self._producer: tuple[int, int] | None = None
        """Id and epoch."""
        self._next_sequence = 0

    def fill(self) -> None:
        """As many new batches as may be under way."""
        sends = self._world.history.sends[self._place]
        for _ in range(_UNDER_WAY):
            value = f"{self._name}:{len(sends)}"
            send = sends[value] = Send(trio.current_time(), self._world.oldest_epoch(self._place))
            self.waiting.append(_Batch(value, self._next_sequence, send))
            self._next_sequence += 1

    async def send_all(self, rng: random.Random) -> None:
        """Send everything that waits, and hear of all of it. ClientError or ConnectionLost if some has no answer."""
        if self._producer is None:
            self._producer = await self._new_producer()
        connection = await self._client.to(await self._client.leader(*self._place))
        replies, together = [], rng.random() < _TOGETHER_CHANCE
        for batch in self.waiting:
            replies.append((batch, connection.send(self._request(batch, self._producer), LAST_VERSION_WITH_NAMES)))
            if not together:
                await trio.sleep(rng.expovariate(1 / _APART))
        before: Answer | None = None
        lost_before = False
        for batch, reply in replies:
            answer = cast(ProduceResponse, await reply.wait()).responses[0].partition_responses[0]
            lost_before |= self._answered(batch, answer, before)
            before = answer
        if lost_before:
            self._begin_anew()

    async def _new_producer(self) -> tuple[int, int]:
        request = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=_NO_TIMEOUT)
        response = await self._client.ask(request, InitProducerIdResponse)
        check(response.error_code, "producer id")
        return response.producer_id, response.producer_epoch

    def _request(self, batch: _Batch, producer: tuple[int, int]) -> ProduceRequest:
        topic, partition = self._place
        is_padded = batch.sequence % _PADDED_EVERY == 1
        builder = BatchBuilder(
            Compression.ZSTD if is_padded else Compression.NONE,
            producer_id=producer[0],
            producer_epoch=producer[1],
            base_sequence=batch.sequence,
        )
        timestamp = START_MS + int(batch.send.sent_at * 1000)
        builder.append(timestamp, None, batch.value.encode(), _PADDING if is_padded else ())
        data = ProduceRequest.PartitionProduceData(index=partition, records=builder.build())
        topics = [ProduceRequest.TopicProduceData(name=topic, partition_data=[data])]
        return ProduceRequest(acks=-1, timeout_ms=_TIMEOUT_MS, topic_data=topics)

    def _answered(self, batch: _Batch, answer: Answer, before: Answer | None) -> bool:
        """Whether the sequence has to begin anew. `before`: the answer to the batch before."""
        code = ErrorCode.of(answer.error_code)
        self._world.note(self._name, f"{batch.value}: {code.name} {answer.base_offset}")
        if code is ErrorCode.NONE:
            self._written(batch, answer.base_offset)
        elif code is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
            if before is not None and _was_refused_for_now(before):
                raise Violation(f"{batch.value} was called out of order, after the one before it was refused for now")
            if before is not None and not before.error_code and not self._world.history.expects_nothing:
                raise Violation(f"{batch.value} was called out of order, though the one before it was written")
            return batch is self.waiting[0]
        elif code is ErrorCode.INVALID_TIMESTAMP:  # a clock has jumped, and the record is given up
            self.waiting.remove(batch)
            return True
        elif code.retriable:
            self._client.view.forget_leader(*self._place)
        else:
            raise Violation(f"{batch.value} was refused: {code.name} {answer.error_message}")
        return False

    def _written(self, batch: _Batch, offset: int) -> None:
        self.waiting.remove(batch)
        batch.send.ended_at = trio.current_time()
        batch.send.offset = None if self._world.history.expects_nothing else offset
        self._world.done(self._name)

    def _begin_anew(self) -> None:
        """Go on with a higher epoch. Nothing that waits is in the log."""
        assert self._producer is not None
        self._producer = (self._producer[0], self._producer[1] + 1)
        for sequence, batch in enumerate(self.waiting):
            batch.sequence = sequence
        self._next_sequence = len(self.waiting)


def _was_refused_for_now(answer: Answer) -> bool:
    """Whether the batch was not appended, and has to come again."""
    return ErrorCode.of(answer.error_code).retriable and answer.base_offset < 0
