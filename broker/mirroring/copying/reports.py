"""Sends the reports of mirrored partitions to the controller, many in one request.

A report counts only once the metadata shows it. The controller takes it only from the current leader, and only if it is
based on the current record. So a report can be repeated, and a late one does no harm.
"""

from __future__ import annotations

from itertools import islice
from typing import Final, cast

import trio

from barnabas.broker.channels.controller_channel import ControllerChannel, ControllerUnavailable
from barnabas.broker.mirroring.copying.partition_copy import PartitionCopy
from barnabas.metadata.mirror_records import MirrorPartitionRecord
from barnabas.protocol.messages.alter_mirror_partitions import (
    AlterMirrorPartitionsRequest,
    AlterMirrorPartitionsResponse,
)

_MAX_IN_REQUEST: Final = 500
_RETRY_SECONDS: Final = 0.2


class Reports:
    def __init__(self, controller: ControllerChannel, broker_id: int) -> None:
        self._controller: Final = controller
        self._broker_id: Final = broker_id
        self._due: dict[PartitionCopy, None] = {}
        self._more = trio.Event()

    def add(self, copy: PartitionCopy) -> None:
        """Send its report until the controller has taken it, or it has none any more."""
        self._due[copy] = None
        self._more.set()

    async def run(self) -> None:
        """Runs until it is cancelled."""
        while True:
            await self._more.wait()
            self._more = trio.Event()
            copies = list(islice(self._due, _MAX_IN_REQUEST))
            for copy in copies:
                del self._due[copy]
            refused = await self._send([copy for copy in copies if copy.is_leading])
            if refused:
                await trio.sleep(_RETRY_SECONDS)
            self._due.update(dict.fromkeys(refused))
            if self._due:
                self._more.set()

    async def _send(self, copies: list[PartitionCopy]) -> list[PartitionCopy]:
        """Returns those that were not taken."""
        parts = {copy: _part(copy.report, copy.leader_epoch) for copy in copies if copy.report is not None}
        if not parts:
            return []
        request = AlterMirrorPartitionsRequest(broker_id=self._broker_id, partitions=list(parts.values()))
        try:
            response = cast(AlterMirrorPartitionsResponse, await self._controller.send(request))
        except ControllerUnavailable:
            return list(parts)
        taken = {(each.topic_id, each.partition_index) for each in response.partitions if not each.error_code}
        return [copy for copy in parts if copy.partition.key not in taken]


def _part(report: MirrorPartitionRecord, leader_epoch: int) -> AlterMirrorPartitionsRequest.Partition:
    return AlterMirrorPartitionsRequest.Partition(
        topic_id=report.topic_id,
        partition_index=report.partition_id,
        leader_epoch=leader_epoch,
        version=report.version,
        source_epochs=[
            AlterMirrorPartitionsRequest.SourceEpoch(epoch=epoch, start_offset=start)
            for epoch, start in report.source_epochs
        ],
        stop_reason=report.stop_reason,
        stop_offset=report.stop_offset,
        stop_detail=report.stop_detail,
        end_offset=report.end_offset,
        sealed=report.sealed,
        caught_up_ms=report.caught_up_ms,
    )
