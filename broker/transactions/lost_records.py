"""Tells the transaction coordinators that a partition has lost records, and ends its open transactions as they say.

A partition cannot know which transactions had records at the lost offsets, or which coordinator has a producer id. So
it tells all coordinators. Each aborts its ongoing transactions with that partition, and their commits fail. It responds
with those of the partition's open transactions that it has committed. The others can never be committed any more.

Until then, the partition refuses those producers' records and markers. They may belong to a later transaction, whose
outcome would then hold for this one too.

A coordinator whose own partition has lost its end serves nobody until it has retired all its producer ids. Their
producers abort, and go on with new ones.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final, cast

import trio

from barnabas.broker.channels.peer_channels import PeerUnavailable
from barnabas.broker.topics.internal_topics import TRANSACTIONS_TOPIC
from barnabas.protocol.messages.report_lost_records import ReportLostRecordsRequest, ReportLostRecordsResponse
from barnabas.protocol.messages.write_txn_markers import WriteTxnMarkersRequest

if TYPE_CHECKING:
    from barnabas.broker.context import BrokerContext
    from barnabas.broker.partitions.partition import Partition
    from barnabas.broker.transactions.marker_sender import MarkerSender
    from barnabas.storage.producers.state import ProducerState

_PAUSE: Final = 0.1


class _Report:
    def __init__(self, lost: ReportLostRecordsRequest.Partition, shards: set[int]) -> None:
        self.lost = lost
        self.shards = shards
        """The partitions of `__transaction_state` whose coordinators have yet to respond."""
        self.committed: set[int] = set()
        self.done = trio.Event()


class LostRecords:
    def __init__(self, context: BrokerContext, sender: MarkerSender, paused: set[int]) -> None:
        self._paused: Final = paused
        self._context: Final = context
        self._sender: Final = sender
        self._peers: Final = context.channels_to_brokers("losses")
        self._reports: Final[dict[_Report, None]] = {}
        self._is_sending = False

    async def report(self, topic: str, index: int, open_ones: Sequence[ProducerState]) -> set[int]:
        """Returns the ids of those producers whose open transaction is committed. Waits for every coordinator."""
        image, new = self._context.image(), ReportLostRecordsRequest
        coordinators = image.topics.by_name(TRANSACTIONS_TOPIC)
        if coordinators is None or topic == TRANSACTIONS_TOPIC:
            return set()
        producers = [new.Producer(producer_id=each.producer_id, producer_epoch=each.epoch) for each in open_ones]
        report = _Report(new.Partition(topic=topic, partition=index, open=producers), set(coordinators.partitions))
        self._reports[report] = None
        if not self._is_sending:
            self._is_sending = True
            self._context.spawn(self._send_all)
        try:
            await report.done.wait()
        finally:
            del self._reports[report]
        return report.committed

    async def _send_all(self) -> None:
        while shards := {shard for report in self._reports for shard in report.shards}:
            async with trio.open_nursery() as nursery:
                for shard in sorted(shards):
                    nursery.start_soon(self._send, shard)
            await trio.sleep(_PAUSE)
        self._is_sending = False

    async def _send(self, shard: int) -> None:
        reports = [each for each in self._reports if shard in each.shards]
        request = ReportLostRecordsRequest(coordinator=shard, partitions=[each.lost for each in reports])
        if (response := await self._ask(request)) is not None:
            for committed in response.committed:
                reports[committed.index].committed.add(committed.producer_id)
            for report in reports:
                report.shards.discard(shard)
                if not report.shards:
                    report.done.set()

    async def _ask(self, request: ReportLostRecordsRequest) -> ReportLostRecordsResponse | None:
        """None if the request must be repeated."""
        if (coordinators := self._context.image().topics.by_name(TRANSACTIONS_TOPIC)) is None:
            return ReportLostRecordsResponse()
        try:
            leader = coordinators.partitions[request.coordinator].leader
            response = cast(ReportLostRecordsResponse, await self._peers.request(leader, request))
        except PeerUnavailable:
            return None
        return None if response.error_code else response

    def end_transactions(
        self, partition: Partition, open_ones: Sequence[ProducerState], then: Callable[[list[ProducerState]], None]
    ) -> None:
        """For a leader. `then` gets the aborted ones once all have their markers, unless it stops leading first."""
        if partition.topic == TRANSACTIONS_TOPIC:
            if partition.index not in self._paused:
                self._paused.add(partition.index)
                self._context.spawn(self._fence_producers, partition.index, then)
        else:
            partition.log.producers.in_doubt.update(each.producer_id for each in open_ones)
            self._context.spawn(self._end, partition, partition.leader_epoch, open_ones, then)

    async def _fence_producers(self, shard: int, then: Callable[[list[ProducerState]], None]) -> None:
        """The request follows the coordinator if it moves."""
        own = ReportLostRecordsRequest.Partition(topic=TRANSACTIONS_TOPIC, partition=shard)
        request = ReportLostRecordsRequest(coordinator=shard, partitions=[own])
        while await self._ask(request) is None:  # noqa: ASYNC110 - another broker may have the coordinator
            await trio.sleep(_PAUSE)
        self._paused.remove(shard)
        then([])

    async def _end(
        self,
        partition: Partition,
        epoch: int,
        open_ones: Sequence[ProducerState],
        then: Callable[[list[ProducerState]], None],
    ) -> None:
        committed, producers = await self.report(partition.topic, partition.index, open_ones), partition.log.producers
        while partition.leader_epoch == epoch and not partition.error:
            for each in [each for each in open_ones if each.producer_id in producers.in_doubt]:
                producers.in_doubt.remove(each.producer_id)
                self._write_marker(partition, each, commits=each.producer_id in committed)
                if producers.in_transaction(each.producer_id, each.epoch):  # too few replicas are in sync yet
                    producers.in_doubt.add(each.producer_id)
            if not producers.in_doubt:
                then([each for each in open_ones if each.producer_id not in committed])
                return
            await trio.sleep(_PAUSE)

    def _write_marker(self, partition: Partition, producer: ProducerState, *, commits: bool) -> None:
        new = WriteTxnMarkersRequest
        marker = new.WritableTxnMarker(
            producer_id=producer.producer_id,
            producer_epoch=producer.epoch,
            transaction_result=commits,
            coordinator_epoch=max(producer.coordinator_epoch, 0),
            topics=[new.WritableTxnMarkerTopic(name=partition.topic, partition_indexes=[partition.index])],
        )
        self._sender.write_here(new(markers=[marker]), lambda _: None)
