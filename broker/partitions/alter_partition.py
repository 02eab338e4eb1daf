"""Sends ISR changes to the controller (AlterPartition, KIP-497).

Only one request is sent at a time. Changes that come meanwhile go out together in the next one. So a partition has at
most one change under way, and its leader makes no second one before the first is answered.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import islice
from typing import Protocol

import trio

from barnabas.broker.channels.controller_channel import ControllerChannel, ControllerUnavailable
from barnabas.broker.partitions.isr import IsrChange
from barnabas.protocol.errors import ErrorCode
from barnabas.protocol.messages.alter_partition import AlterPartitionRequest, AlterPartitionResponse
from barnabas.runtime.logging import get_logger

log = get_logger(__name__)

_VERSION = 3
_RECOVERED = 0
_MAX_CHANGES = 256
"""In one request. The controller takes a request in one turn, and so does every broker that learns of it."""


class AlterPartitionReceiver(Protocol):
    """Gets the result of each ISR change."""

    def isr_change_committed(
        self, change: IsrChange, leader_epoch: int, partition_epoch: int, isr: Iterable[int]
    ) -> None:
        """The controller has committed the change. This is the partition's state now."""
        ...

    def isr_change_failed(self, change: IsrChange, error: ErrorCode) -> None:
        """The controller refused the change, or its result is unknown (NETWORK_EXCEPTION)."""
        ...


class AlterPartitionSender:
    def __init__(
        self,
        channel: ControllerChannel,
        broker_id: int,
        broker_epoch: Callable[[], int],
        receiver: AlterPartitionReceiver,
    ) -> None:
        self._channel = channel
        self._broker_id = broker_id
        self._broker_epoch = broker_epoch
        self._receiver = receiver
        self._gathered: dict[tuple[bytes, int], IsrChange] = {}
        self._wake = trio.Event()

    def submit(self, change: IsrChange) -> None:
        """Send this change. A newer change of the same partition replaces one that has not been sent yet."""
        self._gathered[change.topic_id, change.index] = change
        self._wake.set()

    async def run(self) -> None:
        """Send the submitted changes, for ever."""
        while True:
            await self._wake.wait()
            self._wake = trio.Event()
            while keys := list(islice(self._gathered, _MAX_CHANGES)):
                await self._send([self._gathered.pop(key) for key in keys])

    async def _send(self, changes: list[IsrChange]) -> None:
        try:
            response = await self._channel.send(self._request(changes), _VERSION)
        except ControllerUnavailable as error:
            log.warning("ISR changes could not be sent", partitions=len(changes), reason=str(error))
            self._fail(changes, ErrorCode.NETWORK_EXCEPTION)
            return
        assert isinstance(response, AlterPartitionResponse)
        if response.error_code:
            error_code = ErrorCode.of(response.error_code)
            log.warning("ISR changes were refused", partitions=len(changes), error=error_code.name)
            self._fail(changes, error_code)
            return
        self._tell(changes, response)

    def _request(self, changes: list[IsrChange]) -> AlterPartitionRequest:
        topics: dict[bytes, AlterPartitionRequest.TopicData] = {}
        for change in changes:
            topic = topics.setdefault(change.topic_id, AlterPartitionRequest.TopicData(topic_id=change.topic_id))
            topic.partitions.append(
                AlterPartitionRequest.PartitionData(
                    partition_index=change.index,
                    leader_epoch=change.leader_epoch,
                    new_isr_with_epochs=[
                        AlterPartitionRequest.BrokerState(broker_id=broker_id, broker_epoch=epoch)
                        for broker_id, epoch in change.isr
                    ],
                    leader_recovery_state=_RECOVERED,
                    partition_epoch=change.partition_epoch,
                )
            )
        return AlterPartitionRequest(
            broker_id=self._broker_id, broker_epoch=self._broker_epoch(), topics=list(topics.values())
        )

    def _tell(self, changes: list[IsrChange], response: AlterPartitionResponse) -> None:
        responses = {
            (topic.topic_id, partition.partition_index): partition
            for topic in response.topics
            for partition in topic.partitions
        }
        for change in changes:
            part = responses.get((change.topic_id, change.index))
            if part is None:
                self._receiver.isr_change_failed(change, ErrorCode.UNKNOWN_SERVER_ERROR)
            elif part.error_code:
                self._receiver.isr_change_failed(change, ErrorCode.of(part.error_code))
            else:
                self._receiver.isr_change_committed(change, part.leader_epoch, part.partition_epoch, part.isr)

    def _fail(self, changes: list[IsrChange], error: ErrorCode) -> None:
        for change in changes:
            self._receiver.isr_change_failed(change, error)
