"""AlterShareGroupOffsets (v0): sets where a share group without members starts. This creates the group if needed."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from barnabas.broker.handlers.share_groups.share_requests import check_group
from barnabas.broker.parts import BrokerParts
from barnabas.protocol.errors import ErrorCode, WireError
from barnabas.protocol.messages.alter_share_group_offsets import (
    AlterShareGroupOffsetsRequest,
    AlterShareGroupOffsetsResponse,
)
from barnabas.protocol.types import ZERO_UUID
from barnabas.server.requests.dispatch import Handler

if TYPE_CHECKING:
    from barnabas.server.requests.dispatch import Request

_Topic = AlterShareGroupOffsetsResponse.AlterShareGroupOffsetsResponseTopic
_Partition = AlterShareGroupOffsetsResponse.AlterShareGroupOffsetsResponsePartition
_UNKNOWN: Final = WireError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION.text)


def make_handler(parts: BrokerParts) -> Handler:
    return AlterShareGroupOffsetsHandler(parts).handle


class AlterShareGroupOffsetsHandler:
    def __init__(self, parts: BrokerParts) -> None:
        self._image: Final = parts.image
        self._offsets: Final = parts.share_offsets

    async def handle(self, request: Request[AlterShareGroupOffsetsRequest]) -> None:
        """If a partition is named twice, its last offset counts."""
        body, image = request.body, self._image()
        known = {
            (topic.id, partition.partition_index): partition
            for asked in body.topics
            if (topic := image.topics.by_name(asked.topic_name)) is not None
            for partition in asked.partitions
            if 0 <= partition.partition_index < len(topic)
        }
        offsets = {place: each.start_offset for place, each in known.items()}
        finished = {place: tuple(each.finished) for place, each in known.items()}
        try:
            check_group(body.group_id)
            outcomes = await self._offsets.alter(body.group_id, offsets, finished)
        except WireError as refused:
            request.reply(
                AlterShareGroupOffsetsResponse(
                    error_code=refused.code, error_message=refused.message or refused.code.text
                )
            )
            return
        response = AlterShareGroupOffsetsResponse()
        for asked in body.topics:
            part = _Topic(topic_name=asked.topic_name, topic_id=image.topics.ids.get(asked.topic_name, ZERO_UUID))
            for index in (partition.partition_index for partition in asked.partitions):
                part.partitions.append(_partition(index, outcomes.get((part.topic_id, index), _UNKNOWN)))
            response.responses.append(part)
        request.reply(response)


def _partition(index: int, error: WireError | None) -> _Partition:
    if error is None:
        return _Partition(partition_index=index)
    return _Partition(partition_index=index, error_code=error.code, error_message=error.message or error.code.text)
